/* The links of a thread and what is sent on them: see lane.h. What peers ask is lane_serve.c's. */
#include "server/internode/lane.h"

#include "server/cluster/metadata/metadata.h"
#include "server/internode/lane_priv.h"
#include "server/internode/trace_wire.h"

#include <stdlib.h>

enum {
    ACCEPTED_MAX = 4 * MEMBERS_MAX,
    DIALLED_MAX = 2 * MEMBERS_MAX,
    TIMEOUT_US_DEFAULT = 10 * 1000 * 1000,
    BEHIND_AGAIN_US = 1000 * 1000,
    BACKOFF_US_MIN = 50 * 1000,
    BACKOFF_US_MAX = 2 * 1000 * 1000,
    /* Answers to a peer that asked much may pile up to so many times the queue of requests; at one
     * time already its link is not read. */
    ANSWERS_FACTOR = 4,
};

static struct mono_us earlier(struct mono_us a, struct mono_us b)
{
    return a.us < b.us ? a : b;
}

struct lane *lane_new(const struct lane_options *o)
{
    struct lane *l = xcalloc(1, sizeof *l);
    l->o = *o;
    size_t share = o->received_bytes_max ? o->received_bytes_max : SIZE_MAX;
    l->input = (struct quota){.share_bytes = share, .reserve = o->input_reserve};
    l->serving = (struct quota){.share_bytes = share, .reserve = o->serving_reserve};
    if (l->o.piece_bytes_max == 0)
        l->o.piece_bytes_max = LINK_REQUEST_MAX / 4;
    l->self = *o->self;
    l->links_due = l->held_due = MONO_NEVER;
    list_init(&l->peers);
    list_init(&l->dials);
    list_init(&l->outputs);
    list_init(&l->orphans);
    list_init(&l->spares);
    list_init(&l->held);
    pending_init(&l->pending);
    prng_init(&l->random, o->seed);
    l->by_address.seed = prng_u64(&l->random);
    return l;
}

/* --- Links ------------------------------------------------------------------------------------ */

static struct link_options link_options(struct lane *l, size_t queue_bytes_max)
{
    return (struct link_options){
        .self = &l->self,
        .lane = l->o.is_control ? LINK_LANE_CONTROL : (uint16_t)(l->o.endpoint - ENDPOINT_LANE),
        .queue_bytes_max = queue_bytes_max + l->o.reserve_bytes_max,
        .handshake_us = l->o.connect_us,
        .backoff_us_min = BACKOFF_US_MIN,
        .backoff_us_max = BACKOFF_US_MAX,
        .seed = prng_u64(&l->random),
    };
}

static struct peer *peer_new(struct lane *l, struct link *link)
{
    struct peer *p = xcalloc(1, sizeof *p);
    p->link = link;
    link_set_owner(link, p);
    list_init(&p->dial);
    list_init(&p->output);
    list_init(&p->serving);
    list_push_back(&l->peers, &p->all);
    l->stats.links++;
    return p;
}

static void peer_free(struct lane *l, struct peer *p)
{
    ensure(p->pending.first == 0);
    serve_orphan(l, p);
    list_remove(&p->all);
    list_remove(&p->dial);
    list_remove(&p->output);
    quota_set(&l->input, l->input.bytes - p->input_bytes);
    if (p->accepted)
        l->accepted_count--;
    else if (!p->is_retired)
        map_del(&l->by_address, bytes_of(&p->key, sizeof p->key));
    if (p->dialled.outcome)
        l->dialled_count--;
    l->stats.links--;
    l->stats.bytes_sent += link_bytes_sent(p->link);
    link_free(p->link);
    free(p);
}

void lane_free(struct lane *l)
{
    if (l == NULL)
        return;
    ensure(l->pending.count == 0);
    list_for_each_safe(it, tmp, &l->peers) peer_free(l, container_of(it, struct peer, all));
    serve_free_all(l);
    pending_free(&l->pending);
    map_free(&l->by_address);
    free(l->by_number);
    if (l->view)
        view_unref(l->view);
    free(l);
}

static void note_deadline(struct lane *l, const struct peer *p)
{
    l->links_due = earlier(l->links_due, link_deadline(p->link));
}

void lane_touch_output(struct lane *l, struct peer *p)
{
    if (list_empty(&p->output))
        list_push_back(&l->outputs, &p->output);
}

static void dial(struct lane *l, struct peer *p)
{
    if (link_state(p->link) != LINK_IDLE || l->shut)
        return;
    p->probe = false;
    if (list_empty(&p->dial))
        list_push_back(&l->dials, &p->dial);
}

/* Every byte of an address that says nothing is 0, so that equal ones are equal as bytes. */
static struct address normalise(struct address a)
{
    struct address n = {.ip_bytes = a.ip_bytes, .port = a.port};
    memcpy(n.ip, a.ip, a.ip_bytes <= sizeof n.ip ? a.ip_bytes : sizeof n.ip);
    return n;
}

static struct peer *find_peer(const struct lane *l, struct address a)
{
    struct address key = normalise(a);
    return map_get(&l->by_address, bytes_of(&key, sizeof key));
}

/* What the view says of who lives there. Control talks to whoever answers: gossip and metadata say
 * themselves who speaks. */
static void instruct_peer(const struct lane *l, struct peer *p)
{
    static const struct uuid none;
    bool far = p->member && !p->member->is_local_dc;
    link_set_compress(p->link, l->o.compress == LANE_COMPRESS_ALL ||
                                   (l->o.compress == LANE_COMPRESS_DC && far));
    link_set_misses_member(p->link, p->member && l->has_tables);
    link_expect(p->link, p->member && !l->o.is_control ? p->member->host_id : none);
}

static const struct member *member_at(const struct view *v, struct address a)
{
    const struct member *found = NULL;
    for (uint32_t i = 0; v && i < v->members_count; i++)
        if (address_equal(v->members[i].internode, a) && (found == NULL || v->members[i].up))
            found = &v->members[i];
    return found;
}

static struct peer *peer_at(struct lane *l, struct address a)
{
    struct peer *p = find_peer(l, a);
    /* Nobody talks to himself: that would be refused. */
    if (p || address_is_none(a) || address_equal(a, l->self.address) ||
        l->by_address.count >= DIALLED_MAX)
        return p;
    struct link_options o = link_options(l, l->o.queue_bytes_max);
    p = peer_new(l, link_new(&o, a));
    p->key = normalise(a);
    map_put(&l->by_address, bytes_of(&p->key, sizeof p->key), p);
    p->member = member_at(l->view, a);
    instruct_peer(l, p);
    return p;
}

struct peer *lane_peer_of_member(struct lane *l, member_number number)
{
    if (number < l->by_number_count && l->by_number[number])
        return l->by_number[number];
    const struct member *m = l->view ? view_member(l->view, number) : NULL;
    struct peer *p = m ? peer_at(l, m->internode) : NULL;
    if (p == NULL)
        return NULL;
    if (number >= l->by_number_count) {
        uint32_t n = number + 16u;
        l->by_number = xrealloc(l->by_number, n * sizeof *l->by_number);
        memset(l->by_number + l->by_number_count, 0,
               (n - l->by_number_count) * sizeof *l->by_number);
        l->by_number_count = n;
    }
    l->by_number[number] = p;
    return p;
}

/* --- Sending ---------------------------------------------------------------------------------- */

static void free_one_way(struct message *m)
{
    if (wire_verbs[m->verb].body == BODY_ONE_WAY || wire_verbs[m->verb].body == BODY_BYTES)
        message_bytes_free(container_of(m, struct message_bytes, head));
    else
        message_free(m);
}

static void give_back(struct lane *l, struct message *m, err_t err, struct message_queue *out)
{
    switch (err) {
    case ERR_TIMED_OUT: l->stats.expired++; break;
    case ERR_LOST: l->stats.lost++; break;
    case ERR_OVERLOADED: l->stats.overloaded++; break;
    default: break;
    }
    if (err == ERR_TIMED_OUT || err == ERR_LOST || err == ERR_OVERLOADED)
        l->stats.dropped[m->verb]++;
    if (m->needs_reply)
        message_reply(out, m, err);
    else
        free_one_way(m);
}

static struct mono_us deadline_of(const struct message *m, struct now now)
{
    return m->deadline.us ? m->deadline : (struct mono_us){now.mono.us + TIMEOUT_US_DEFAULT};
}

static enum wire_kind kind_of(const struct message *m)
{
    uint8_t to = wire_verbs[m->verb].to;
    if (!m->needs_reply)
        return WIRE_ONE_WAY;
    if (m->trace)
        return WIRE_TRACED_REQUEST;
    bool is_work = to == TO_MUTATION || to == TO_READER || to == TO_COUNTER;
    return is_work ? WIRE_LIMITED_REQUEST : WIRE_REQUEST;
}

/* Who asks for no replicas has no epoch of its own. */
__attribute__((always_inline)) static inline void
put_request_head(struct lane *l, struct now now, const struct peer *p, struct buf *b,
                 const struct message *m, enum wire_kind kind, struct mono_us deadline, uint64_t id)
{
    buf_u8(b, kind);
    buf_u8(b, wire_verbs[m->verb].number);
    buf_varint(b, m->epoch ? m->epoch : lane_epoch(l));
    if (!m->needs_reply)
        return;
    buf_be64(b, id);
    buf_varint(b, (uint64_t)(deadline.us - now.mono.us + 999) / 1000);
    if (kind != WIRE_LIMITED_REQUEST && kind != WIRE_BATCH_REQUEST)
        return;
    buf_be64(b, link_clock_moment(&p->clock, deadline, now.mono));
    bool may_be_refused = false;
    uint32_t role = ROLE_NOBODY;
    if (wire_verbs[m->verb].body == BODY_READ) {
        const struct message_read *r = container_of(m, struct message_read, head);
        may_be_refused = r->may_be_refused;
        role = r->role;
    } else if (m->verb == VERB_WRITE) {
        role = container_of(m, struct message_write, head)->role;
    }
    bool has_role = role != ROLE_NOBODY;
    buf_u8(b, (may_be_refused ? WIRE_MAY_BE_REFUSED : 0) | (has_role ? WIRE_HAS_ROLE : 0));
    if (has_role)
        buf_varint(b, role);
}

void lane_put_batch_head(struct lane *l, struct now now, const struct peer *p, struct buf *b,
                         const struct message *m, uint64_t id)
{
    put_request_head(l, now, p, b, m, WIRE_BATCH_REQUEST, m->deadline, id);
}

/* The ids of those that the receiver is to forward to: each comes back on its own. */
static void add_forwards(struct lane *l, struct now now, struct peer *p,
                         const struct message_write *w, struct mono_us deadline, uint64_t *ids)
{
    for (uint16_t i = 0; i < w->forward_count; i++) {
        struct mono_us d = w->forward[i]->head.deadline;
        if (d.us == 0 || pending_is_late(d, now))
            d = deadline;
        w->forward[i]->head.came = now.mono;
        ids[i] = pending_add(&l->pending, &w->forward[i]->head, &p->pending, d, now);
    }
}

static size_t queue_capacity(const struct lane *l, const struct peer *p)
{
    return l->o.queue_bytes_max * (p->accepted ? ANSWERS_FACTOR : 1);
}

/* What the links queue beyond their own capacity. */
static size_t reserve_used(const struct lane *l)
{
    size_t used = 0;
    list_for_each(it, &l->peers)
    {
        const struct peer *p = container_of(it, struct peer, all);
        size_t queued = link_queued_bytes(p->link), own = queue_capacity(l, p);
        used += queued > own ? queued - own : 0;
    }
    return used;
}

struct buf *lane_begin_message(struct lane *l, struct peer *p, struct mono_us deadline,
                               size_t bytes_expected)
{
    if (link_queued_bytes(p->link) >= queue_capacity(l, p) &&
        reserve_used(l) >= l->o.reserve_together_max)
        return NULL;
    return link_begin_message(p->link, deadline, bytes_expected);
}

void lane_request_queued(struct lane *l, struct peer *p)
{
    l->stats.sent++;
    if (link_state(p->link) == LINK_OPEN)
        lane_touch_output(l, p);
    else
        dial(l, p);
}

static err_t send_on(struct lane *l, struct now now, struct peer *p, struct message *m)
{
    struct mono_us deadline = deadline_of(m, now);
    uint64_t forward_ids[FORWARDS_MAX], id = 0;
    const struct message_write *w =
        m->verb == VERB_WRITE ? container_of(m, struct message_write, head) : NULL;
    ensure(wire_verbs[m->verb].number && (!w || w->forward_count <= FORWARDS_MAX));
    if (pending_is_late(deadline, now))
        return ERR_TIMED_OUT;
    if (l->shut || link_state(p->link) == LINK_WAIT || link_state(p->link) == LINK_CLOSED)
        return ERR_LOST;
    struct buf *b = lane_begin_message(l, p, deadline, wire_request_bytes(m));
    if (b == NULL)
        return ERR_OVERLOADED;
    if (m->needs_reply)
        id = pending_add(&l->pending, m, &p->pending, deadline, now);
    m->came = now.mono;
    put_request_head(l, now, p, b, m, kind_of(m), deadline, id);
    if (w) {
        add_forwards(l, now, p, w, deadline, forward_ids);
        wire_put_write(b, w, forward_ids);
    } else if (wire_verbs[m->verb].body == BODY_READ) {
        wire_put_read(b, container_of(m, struct message_read, head));
    } else {
        buf_put_bytes(b, buf_bytes(&container_of(m, struct message_bytes, head)->request));
    }
    if (!link_end_message(p->link)) {
        if (m->needs_reply)
            pending_remove(&l->pending, id);
        for (uint16_t i = 0; w && i < w->forward_count; i++)
            pending_remove(&l->pending, forward_ids[i]);
        return ERR_INVALID;
    }
    lane_request_queued(l, p);
    return OK;
}

/* What a repair writes may be larger than a message: then it goes in pieces, each when the one
 * before is answered. */
static err_t send_write(struct lane *l, struct now now, struct peer *p, struct message_write *w)
{
    struct bytes whole = w->mutation;
    struct buf piece = {0};
    w->has_more = false;
    if (!write_kind_is_copy(w->kind) || whole.n <= l->o.piece_bytes_max || w->forward_count)
        return send_on(l, now, p, &w->head);
    err_t err = mutation_cut(whole, l->o.piece_bytes_max, &w->cut, &piece, &w->has_more);
    w->mutation = buf_bytes(&piece);
    if (err == OK)
        err = send_on(l, now, p, &w->head);
    w->mutation = whole;
    buf_free(&piece);
    return err;
}

/* A member of the view that judges the request may have left since: a newer view, which the shard
 * has in a moment, says who has its part. */
static err_t not_there(const struct lane *l, const struct message *m)
{
    bool has_left = m->node != NODE_BY_ADDRESS && l->view && m->epoch && m->epoch < l->view->epoch;
    return has_left ? ERR_STALE_EPOCH : ERR_LOST;
}

/* Prefers an open link that this node has dialled, then the newest that the peer shares. */
static struct peer *peer_for(struct lane *l, const struct message_bytes *m)
{
    static const struct uuid none;
    struct peer *ours = find_peer(l, m->to_address);
    if (uuid_equal(&m->shares_with, &none) || (ours && link_state(ours->link) == LINK_OPEN))
        return peer_at(l, m->to_address);
    for (struct list *it = l->peers.prev; it != &l->peers; it = it->prev) {
        struct peer *p = container_of(it, struct peer, all);
        struct uuid id = link_peer_id(p->link);
        if (p->has_gossiped && !p->is_retired && link_state(p->link) == LINK_OPEN &&
            uuid_equal(&id, &m->shares_with) && address_equal(link_peer(p->link), m->to_address)) {
            p->is_used = true;
            return p;
        }
    }
    return peer_at(l, m->to_address);
}

void lane_send(struct lane *l, struct now now, struct message *m, struct message_queue *out)
{
    ensure(m->node != 0 && !m->is_reply);
    struct message_write *w =
        m->verb == VERB_WRITE ? container_of(m, struct message_write, head) : NULL;
    struct peer *p = m->node == NODE_BY_ADDRESS
                         ? peer_for(l, container_of(m, struct message_bytes, head))
                         : lane_peer_of_member(l, m->node);
    err_t err;
    if (w) {
        w->cut = (struct mutation_cut){0};
        w->piece_us = m->deadline.us ? m->deadline.us - now.mono.us : 0;
    }
    if (p == NULL)
        err = not_there(l, m);
    else
        err = w ? send_write(l, now, p, w) : send_on(l, now, p, m);
    if (err == OK && !m->needs_reply)
        free_one_way(m);
    if (err == OK)
        return;
    m->is_unsent = true;
    for (uint16_t i = 0; w && i < w->forward_count; i++)
        give_back(l, &w->forward[i]->head, err, out);
    give_back(l, m, err, out);
}

/* --- What comes ------------------------------------------------------------------------------- */

void lane_tell_behind(struct lane *l, struct now now, struct peer *p, uint64_t epoch,
                      struct message_queue *out)
{
    if (epoch <= p->behind_epoch && now.mono.us < p->behind_until.us)
        return;
    p->behind_epoch = epoch;
    p->behind_until.us = now.mono.us + BEHIND_AGAIN_US;
    struct message_behind *m = xcalloc(1, sizeof *m);
    m->head = (struct message){.from = l->o.endpoint, .to = ENDPOINT_CONTROL, .verb = VERB_BEHIND};
    m->peer = link_peer(p->link);
    m->epoch = epoch;
    message_push(out, &m->head);
}

/* Who writes for a client asks what the write lost to, and frees it (coord_write_loss()). */
static err_t read_write_reply(struct message_write *w, struct bytes body)
{
    return w->kind == WRITE_CLIENT || w->kind == WRITE_BATCH ? wire_get_loss(body, &w->loss) : OK;
}

static err_t read_reply_body(struct message *m, struct bytes body)
{
    switch (wire_verbs[m->verb].body) {
    case BODY_READ: return wire_get_read_reply(body, container_of(m, struct message_read, head));
    case BODY_WRITE: return read_write_reply(container_of(m, struct message_write, head), body);
    case BODY_BYTES:
        buf_put_bytes(&container_of(m, struct message_bytes, head)->reply, body);
        return OK;
    default: return body.n == 0 ? OK : ERR_CORRUPT;
    }
}

/* What a marked reply says before its body. */
static bool take_marks(struct now now, struct peer *p, struct message *m, struct cur *c)
{
    struct read_load load;
    uint64_t there_us = cur_be64(c);
    if (!wire_get_load(c, &load))
        return false;
    link_clock_take(&p->clock, there_us, m->came, now.mono);
    if (wire_verbs[m->verb].body == BODY_READ)
        container_of(m, struct message_read, head)->load = load;
    return true;
}

static bool take_reply(struct lane *l, struct now now, struct peer *p, uint8_t verb, uint64_t epoch,
                       enum wire_kind kind, struct cur *c, struct message_queue *out)
{
    uint64_t id = cur_be64(c);
    err_t err = wire_err_decode(cur_u8(c));
    if (!cur_ok(c))
        return false;
    if (epoch > lane_epoch(l))
        lane_tell_behind(l, now, p, epoch, out);
    struct message *m = pending_find(&l->pending, id, &p->pending);
    /* it was given back before, out of time */
    if (m == NULL)
        return true;
    if (m->verb != verb ||
        (kind == WIRE_TRACED_REPLY && !trace_wire_get(c, m->trace, now.mono, m->node)) ||
        (kind == WIRE_MARKED_REPLY && !take_marks(now, p, m, c)))
        return false;
    pending_remove(&l->pending, id);
    bool sound = true;
    if (err == OK) {
        err = read_reply_body(m, cur_take(c, cur_left(c)));
        sound = err == OK;
    }
    if (err == OK && verb == VERB_WRITE) {
        struct message_write *w = container_of(m, struct message_write, head);
        if (w->has_more && w->piece_us)
            m->deadline.us = now.mono.us + w->piece_us;
        if (w->has_more && (err = send_write(l, now, p, w)) == OK)
            return true;
    }
    give_back(l, m, err, out);
    return sound;
}

static bool take_message(struct lane *l, struct now now, struct peer *p, struct bytes message,
                         struct message_queue *out)
{
    struct cur c = cur_of(message);
    uint8_t kind = cur_u8(&c), verb = wire_verb_decode(cur_u8(&c));
    uint64_t epoch = cur_varint(&c);
    if (!cur_ok(&c) || verb == VERB_COUNT)
        return false;
    l->stats.received++;
    /* Only who dialled asks, except for gossip and metadata on a shared link. */
    bool is_mutual = (verb == VERB_GOSSIP || verb == VERB_METADATA) && link_is_shared(p->link);
    bool may_ask = p->accepted || (is_mutual && (kind == WIRE_REQUEST || kind == WIRE_ONE_WAY));
    /* The peer must not keep a retired link busy, because its key may have been dropped. */
    if (!p->accepted && may_ask && p->is_retired)
        return true;
    switch (kind) {
    case WIRE_REQUEST:
    case WIRE_TRACED_REQUEST:
    case WIRE_LIMITED_REQUEST:
    case WIRE_BATCH_REQUEST: return may_ask && serve_request(l, now, p, verb, epoch, kind, &c, out);
    case WIRE_ONE_WAY:
        p->has_gossiped = p->accepted && is_mutual;
        return may_ask && serve_one_way(l, p, verb, &c, out);
    case WIRE_REPLY:
    case WIRE_TRACED_REPLY:
    case WIRE_MARKED_REPLY:
        return (!p->accepted || is_mutual) && take_reply(l, now, p, verb, epoch, kind, &c, out);
    default: return false;
    }
}

/* By the present view. */
static void look_who_dialled(const struct lane *l, struct peer *p)
{
    struct uuid id = link_peer_id(p->link);
    const struct member *m = l->view ? view_member(l->view, p->dialler) : NULL;
    if (l->view && (m == NULL || !uuid_equal(&m->host_id, &id)))
        m = view_member_by_id(l->view, &id);
    p->dialler = m ? m->number : MEMBER_NONE;
    p->is_stranger = l->view && view_self(l->view) && (m == NULL || m->is_dead || m->is_too_old);
}

static void note_dialled(struct lane *l, struct peer *p, enum dial_outcome outcome)
{
    if (!l->o.is_control || p->is_retired)
        return;
    l->dialled_count += p->dialled.outcome == DIAL_NONE;
    p->dialled = (struct lane_dialled){link_peer(p->link), outcome, link_peer_id(p->link)};
}

/* If links wait to be dialled, the deadline brings the driver back for the next one. */
static void end_opening(struct lane *l, struct now now, struct peer *p)
{
    if (!p->is_opening)
        return;
    p->is_opening = false;
    if (l->opening_count-- == LANE_OPENING_MAX && !list_empty(&l->dials))
        l->links_due = earlier(l->links_due, now.mono);
}

/* The handshake is done, or has failed. */
static void state_changed(struct lane *l, struct now now, struct peer *p)
{
    lane_touch_output(l, p);
    if (link_state(p->link) != LINK_OPEN)
        return;
    if (!p->accepted) {
        p->ends_well = true;
        end_opening(l, now, p);
        note_dialled(l, p, DIAL_OPENED);
        return;
    }
    look_who_dialled(l, p);
    /* Who dials us lives: do not wait to dial it. */
    struct peer *ours = find_peer(l, link_peer(p->link));
    if (ours)
        link_end_wait(ours->link);
}

static void note_input(struct lane *l, struct peer *p)
{
    size_t n = link_input_bytes(p->link);
    quota_set(&l->input, l->input.bytes + n - p->input_bytes);
    p->input_bytes = n;
}

/* Idle buffers are freed before the lane borrows, because other lanes could not reclaim them. */
static bool has_room_for_input(struct lane *l, struct peer *p)
{
    if (!p->accepted)
        return true;
    note_input(l, p);
    if (l->input.bytes <= l->input.share_bytes)
        return true;
    list_for_each(it, &l->peers)
    {
        struct peer *other = container_of(it, struct peer, all);
        if (!other->accepted)
            continue;
        link_trim(other->link);
        note_input(l, other);
    }
    if (quota_allows(&l->input, 0))
        return true;
    l->stats.overloaded++;
    link_close(p->link, "peers are sending too much data at once");
    return false;
}

bool lane_receive(struct lane *l, struct now now, struct link *link, struct bytes in,
                  struct message_queue *out)
{
    struct peer *p = link_owner(link);
    l->stats.bytes_received += in.n;
    while (in.n) {
        enum link_state before = link_state(link);
        if (link_receive(link, now, &in) != OK)
            return false;
        if (link_state(link) != before)
            state_changed(l, now, p);
        struct bytes message;
        while (link_next_message(link, &message)) {
            if (!take_message(l, now, p, message, out)) {
                link_close(link, "a malformed message");
                return false;
            }
        }
        if (link_is_corrupt(link) || !has_room_for_input(l, p))
            return false;
    }
    return true;
}

bool lane_wants_input(const struct lane *l, const struct link *link)
{
    const struct peer *p = link_owner(link);
    return !(p->is_retired && p->accepted) && serve_wants_input(l, p);
}

/* --- The driver's side ------------------------------------------------------------------------ */

struct link *lane_next_dial(struct lane *l, struct now now)
{
    while (!list_empty(&l->dials) && l->opening_count < LANE_OPENING_MAX && !l->shut) {
        struct peer *p = container_of(l->dials.next, struct peer, dial);
        list_remove(&p->dial);
        if (link_state(p->link) != LINK_IDLE)
            continue;
        link_dial(p->link, now);
        note_deadline(l, p);
        p->taken = p->is_opening = true;
        l->opening_count++;
        return p->link;
    }
    return NULL;
}

struct link *lane_accept(struct lane *l, struct now now)
{
    if (l->shut || l->accepted_count >= ACCEPTED_MAX)
        return NULL;
    struct link_options o = link_options(l, l->o.queue_bytes_max * ANSWERS_FACTOR);
    /* The last ones are for saying so. */
    struct peer *p =
        peer_new(l, link_accept(&o, now, l->accepted_count >= ACCEPTED_MAX - ACCEPTED_MAX / 64));
    p->accepted = p->taken = true;
    l->accepted_count++;
    note_deadline(l, p);
    return p->link;
}

void lane_connected(struct lane *l, struct now now, struct link *link)
{
    struct peer *p = link_owner(link);
    if (link_state(link) == LINK_DIAL)
        link_connected(link, now);
    note_deadline(l, p);
    lane_touch_output(l, p);
}

/* A peer's connection has gone: if its process has, dialling it says so at once, which is sooner
 * than its silence does. Control's lane asks. */
static void probe_later(struct lane *l, struct peer *p)
{
    if (!l->o.is_control || p == NULL || l->shut)
        return;
    if (link_state(p->link) == LINK_WAIT)
        p->probe = true;
    else
        dial(l, p);
}

/* In a large cluster control has no connection of its own with most members, by which it would
 * notice that one is gone. */
static void tell_broken(struct lane *l, const struct peer *p, struct message_queue *out)
{
    if (l->o.is_control || l->shut || p->member == NULL || !p->member->up ||
        l->view->members_count <= MEMBERS_FEW)
        return;
    struct message_broken *m = xcalloc(1, sizeof *m);
    m->head = (struct message){.from = l->o.endpoint, .to = ENDPOINT_CONTROL, .verb = VERB_BROKEN};
    m->peer = link_peer(p->link);
    message_push(out, &m->head);
}

void lane_broke(struct lane *l, struct now now, struct link *link, bool refused,
                struct message_queue *out)
{
    struct peer *p = link_owner(link);
    bool was_open = link_state(link) == LINK_OPEN;
    struct peer *ours = p->accepted || p->is_retired ? find_peer(l, link_peer(link)) : p;
    if (p->is_used && !l->shut) /* it may have been the only link with that node */
        ours = peer_at(l, link_peer(link));
    if (!address_is_none(link_elsewhere(link).address) &&
        (p->accepted || !l->elsewhere.has_dialled))
        l->elsewhere = link_elsewhere(link);
    p->driver = NULL;
    p->taken = false;
    end_opening(l, now, p);
    p->clock = (struct link_clock){0};
    list_remove(&p->output);
    list_remove(&p->dial);
    link_broke(link, now);
    for (struct message *m; (m = pending_take_of_link(&l->pending, &p->pending));)
        give_back(l, m, ERR_LOST, out);
    if (p->accepted || p->is_retired) {
        peer_free(l, p);
    } else {
        serve_orphan(l, p);
        note_deadline(l, p);
        tell_broken(l, p, out);
        if (link_refusal(link) == LINK_REFUSED_TWIN)
            note_dialled(l, p, DIAL_TWIN);
        else if (refused || !p->ends_well)
            note_dialled(l, p, refused ? DIAL_REFUSED : DIAL_FAILED);
        p->ends_well = false;
    }
    if (was_open)
        probe_later(l, ours);
}

void lane_retire(struct lane *l, struct link *link)
{
    struct peer *p = link_owner(link);
    bool is_replaced = !p->accepted && !p->is_retired;
    p->is_retired = true;
    if (!is_replaced)
        return;
    map_del(&l->by_address, bytes_of(&p->key, sizeof p->key));
    if (l->by_number_count)
        memset(l->by_number, 0, l->by_number_count * sizeof *l->by_number);
    struct peer *next = peer_at(l, link_peer(link));
    if (next)
        dial(l, next);
}

bool lane_is_done_with(const struct link *link)
{
    const struct peer *p = link_owner(link);
    return p->is_retired && p->pending.first == 0 && list_empty(&p->serving) &&
           link_queued_bytes(link) == 0;
}

void lane_set_driver(struct link *link, void *driver)
{
    ((struct peer *)link_owner(link))->driver = driver;
}

void *lane_driver(const struct link *link)
{
    return ((struct peer *)link_owner(link))->driver;
}

struct link *lane_next_output(struct lane *l)
{
    if (list_empty(&l->outputs))
        return NULL;
    struct peer *p = container_of(l->outputs.next, struct peer, output);
    list_remove(&p->output);
    return p->link;
}

/* A link that is no longer wanted: its driver closes it; without one it is broken here and now. */
static void close_link(struct lane *l, struct now now, struct peer *p, const char *why,
                       struct message_queue *out)
{
    if (why) {
        link_close(p->link, why);
        p->ends_well = true;
    }
    if (p->taken)
        lane_touch_output(l, p);
    else
        lane_broke(l, now, p->link, false, out);
}

void lane_tick(struct lane *l, struct now now, struct message_queue *out)
{
    for (struct message *m; (m = pending_take_late(&l->pending, now));)
        give_back(l, m, ERR_TIMED_OUT, out);
    serve_tick(l, now);
    if (now.mono.us < l->links_due.us)
        return;
    l->links_due = MONO_NEVER;
    list_for_each_safe(it, tmp, &l->peers)
    {
        struct peer *p = container_of(it, struct peer, all);
        bool was_closed = link_state(p->link) == LINK_CLOSED;
        link_tick(p->link, now);
        if (link_state(p->link) == LINK_CLOSED && !was_closed)
            close_link(l, now, p, NULL, out);
        else if (p->probe)
            dial(l, p);
    }
    list_for_each(it, &l->peers) note_deadline(l, container_of(it, struct peer, all));
}

struct mono_us lane_deadline(const struct lane *l)
{
    return earlier(earlier(pending_deadline(&l->pending), l->held_due), l->links_due);
}

bool lane_next_dialled(struct lane *l, struct lane_dialled *out)
{
    if (l->dialled_count == 0)
        return false;
    list_for_each(it, &l->peers)
    {
        struct peer *p = container_of(it, struct peer, all);
        if (p->dialled.outcome == DIAL_NONE)
            continue;
        *out = p->dialled;
        p->dialled.outcome = DIAL_NONE;
        l->dialled_count--;
        return true;
    }
    return false;
}

bool lane_next_elsewhere(struct lane *l, struct elsewhere *out)
{
    *out = l->elsewhere;
    l->elsewhere = (struct elsewhere){0};
    return !address_is_none(out->address);
}

bool lane_has_news(const struct lane *l)
{
    return l->dialled_count || !address_is_none(l->elsewhere.address);
}

void lane_stats(const struct lane *l, struct lane_stats *out)
{
    *out = l->stats;
    out->pending = l->pending.count;
    out->serving = l->serving_count;
    out->received_bytes = l->serving.bytes + l->input.bytes;
    out->queued_bytes = 0;
    list_for_each(it, &l->peers)
    {
        const struct link *link = container_of(it, struct peer, all)->link;
        out->queued_bytes += link_queued_bytes(link);
        out->bytes_sent += link_bytes_sent(link);
    }
}

/* --- Views ------------------------------------------------------------------------------------ */

static bool was_up(const struct view *v, const struct member *m)
{
    const struct member *was = v ? view_member(v, m->number) : NULL;
    return was && was->up;
}

static bool is_another(const struct peer *p)
{
    struct uuid id = link_peer_id(p->link);
    return !uuid_equal(&id, &p->member->host_id);
}

/* What is sent to a node that is down may be stuck in the connection (see review_peer()), so this
 * node does not use a link that it has opened before it speaks there again. */
static void review_accepted(struct lane *l, struct peer *p, const struct view *before)
{
    look_who_dialled(l, p);
    const struct member *m = view_member(l->view, p->dialler);
    if (m && !m->up && was_up(before, m))
        p->has_gossiped = p->is_used = false;
}

/* A link as the new view has it. */
static void review_peer(struct lane *l, struct now now, struct peer *p, const struct view *before,
                        struct message_queue *out)
{
    const struct member *m = p->member;
    enum link_state state = link_state(p->link);
    bool is_waiting = !list_empty(&p->dial);
    if (m == NULL && state == LINK_IDLE && !is_waiting && !p->probe && !p->dialled.outcome) {
        peer_free(l, p);
        return;
    }
    instruct_peer(l, p);
    if (m == NULL)
        return;
    if (m->up && !was_up(before, m))
        link_end_wait(p->link);
    /* What was sent to a node that is down would be sent again and again by the system, ever more
     * seldom, and hold up what comes when it is back. Gossip dials anew to find out that it is. */
    if (!m->up && was_up(before, m) &&
        (state == LINK_OPEN || state == LINK_HELLO || state == LINK_DIAL || is_waiting))
        close_link(l, now, p, "the node is down", out);
    else if (!l->o.is_control && state == LINK_OPEN && is_another(p))
        close_link(l, now, p, "a different node now has this address", out);
}

/* Of two members at one address, as when one replaces the other, the one that is up. */
static void find_members(struct lane *l)
{
    list_for_each(it, &l->peers) container_of(it, struct peer, all)->member = NULL;
    for (uint32_t i = 0; i < l->view->members_count; i++) {
        const struct member *m = &l->view->members[i];
        struct peer *p = find_peer(l, m->internode);
        if (p && (p->member == NULL || m->up))
            p->member = m;
    }
}

/* No client waits for a connection while a new cluster has no tables, and it may be large by the
 * time that it has some. */
static bool dials_all(const struct view *v)
{
    return v && v->members_count <= MEMBERS_FEW && metadata_schema_holds_data(v->schema);
}

/* Members that have come up are dialled at once: connecting takes three times as long as a request
 * that finds a connection. Of a large cluster only those are that were talked to before. */
static void meet(struct lane *l, const struct view *before)
{
    const struct view *v = l->view;
    bool to_all = dials_all(v);
    if (l->o.is_control && v->members_count > MEMBERS_FEW) /* gossip limits its own connections */
        return;
    before = to_all && !dials_all(before) ? NULL : before;
    for (uint32_t i = 0; to_all && i < v->members_count; i++)
        if (i != v->self && v->members[i].up && !was_up(before, &v->members[i]))
            peer_at(l, v->members[i].internode);
    list_for_each(it, &l->peers)
    {
        struct peer *p = container_of(it, struct peer, all);
        if (p->member && p->member->up && !was_up(before, p->member))
            dial(l, p);
    }
}

void lane_set_view(struct lane *l, struct now now, struct view *v, struct message_queue *out)
{
    struct view *before = l->view;
    l->view = view_ref(v);
    l->has_tables = l->o.is_control && metadata_schema_holds_data(v->schema);
    l->self.cluster_id = v->cluster_id;
    l->self.number = view_self(v) ? view_self(v)->number : MEMBER_NONE;
    if (l->by_number_count)
        memset(l->by_number, 0, l->by_number_count * sizeof *l->by_number);
    find_members(l);
    list_for_each_safe(it, tmp, &l->peers)
    {
        struct peer *p = container_of(it, struct peer, all);
        if (p->accepted)
            review_accepted(l, p, before);
        else
            review_peer(l, now, p, before, out);
    }
    if (!l->shut)
        meet(l, before);
    if (before)
        view_unref(before);
    serve_held(l, now, out);
}

void lane_shut(struct lane *l, struct now now, struct message_queue *out)
{
    l->shut = true;
    list_for_each_safe(it, tmp, &l->peers)
    {
        struct peer *p = container_of(it, struct peer, all);
        for (struct message *m; (m = pending_take_of_link(&l->pending, &p->pending));)
            give_back(l, m, ERR_LOST, out);
        p->probe = false;
        if (p->taken)
            close_link(l, now, p, "this node is stopping", out);
    }
}
