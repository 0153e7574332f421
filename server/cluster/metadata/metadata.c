/* The metadata log's machine: what goes in and out of it. metadata_priv.h shows how a change goes
 * its way. */
#include "server/cluster/metadata/metadata_priv.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

bool metadata_is_due(const struct metadata *m, struct mono_us t)
{
    return t.us <= m->now.mono.us;
}

struct mono_us metadata_after_us(const struct metadata *m, int64_t us)
{
    return m->now.mono.us > INT64_MAX - us ? MONO_NEVER : (struct mono_us){m->now.mono.us + us};
}

err_t metadata_persist(struct metadata *m, const char *key, struct bytes value)
{
    return m->o.persist(m->o.persist_ctx, bytes_str(key), value);
}

/* --- Hosts ----------------------------------------------------------------------------------- */

struct host *metadata_host_find(const struct metadata *m, const struct uuid *id)
{
    return map_get(&m->hosts, bytes_of(id->b, sizeof id->b));
}

struct host *metadata_host_get(struct metadata *m, const struct uuid *id)
{
    struct host *h = metadata_host_find(m, id);
    if (h)
        return h;
    h = xcalloc(1, sizeof *h);
    h->id = *id;
    h->down_since = m->now.mono;
    map_put(&m->hosts, bytes_of(h->id.b, sizeof h->id.b), h);
    return h;
}

struct address metadata_member_address(struct metadata *m, const struct uuid *id)
{
    return metadata_host_get(m, id)->address;
}

/* Gossip believes anybody: of nodes that are no members no more are remembered than there could
 * be. */
static bool is_room_for_host(const struct metadata *m, const struct uuid *id)
{
    return m->hosts.count < 2 * MEMBERS_MAX || metadata_host_find(m, id) ||
           (m->state && metadata_state_member_by_id(m->state, id));
}

void metadata_set_address(struct metadata *m, const struct uuid *host_id, struct address a, bool up)
{
    if (!is_room_for_host(m, host_id))
        return;
    struct host *h = metadata_host_get(m, host_id);
    if (h->up && !up)
        h->down_since = m->now.mono;
    bool comes = !h->up && up;
    if (comes) {
        h->up_since = m->now.mono;
        h->lend_again.us = 0;
    }
    h->address = h->last_address = a;
    h->up = up;
    if (comes)
        metadata_marks_ask(m);
}

void metadata_set_last_address(struct metadata *m, const struct uuid *host_id, struct address a)
{
    if (is_room_for_host(m, host_id))
        metadata_host_get(m, host_id)->last_address = a;
}

/* --- Events ---------------------------------------------------------------------------------- */

struct event *metadata_event_add(struct metadata *m, enum metadata_event_kind kind)
{
    /* Who takes APPLIED looks at the newest state: one is as good as many. */
    if (kind == METADATA_APPLIED && !list_empty(&m->events)) {
        struct event *last = container_of(m->events.prev, struct event, link);
        if (last->e.kind == METADATA_APPLIED)
            return last;
    }
    struct event *e = xcalloc(1, sizeof *e);
    e->e.kind = kind;
    list_push_back(&m->events, &e->link);
    return e;
}

void metadata_event_text(struct event *e, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    ensure(n >= 0);
    e->text.n = 0;
    char *p = (char *)buf_extend(&e->text, (size_t)n + 1);
    va_start(args, fmt);
    vsnprintf(p, (size_t)n + 1, fmt, args);
    va_end(args);
    e->text.n--;
    e->e.message = buf_bytes(&e->text);
}

static void event_free(struct event *e)
{
    if (e)
        buf_free(&e->text);
    free(e);
}

bool metadata_next_event(struct metadata *m, struct metadata_event *out)
{
    event_free(m->event_taken);
    m->event_taken = NULL;
    if (list_empty(&m->events))
        return false;
    m->event_taken = container_of(m->events.next, struct event, link);
    list_remove(&m->event_taken->link);
    *out = m->event_taken->e;
    return true;
}

/* --- Requests to others ---------------------------------------------------------------------- */

struct pending *metadata_send_request(struct metadata *m, enum send_purpose purpose,
                                      struct address to, struct buf *request, int64_t timeout_us)
{
    struct buf b = *request;
    *request = (struct buf){0};
    if (m->pending_count >= PENDING_MAX) {
        buf_free(&b);
        return NULL;
    }
    struct pending *p = xcalloc(1, sizeof *p);
    p->id = ++m->next_id;
    p->purpose = purpose;
    p->to = to;
    p->request = b;
    p->deadline = metadata_after_us(m, timeout_us);
    list_push_back(&m->unsent, &p->link);
    m->pending_count++;
    return p;
}

static void pending_free(struct metadata *m, struct pending *p)
{
    list_remove(&p->link);
    m->pending_count--;
    buf_free(&p->request);
    free(p);
}

bool metadata_next_send(struct metadata *m, struct metadata_send *out)
{
    buf_free(&m->sending);
    m->sending = (struct buf){0};
    if (list_empty(&m->unsent))
        return false;
    struct pending *p = container_of(m->unsent.next, struct pending, link);
    list_remove(&p->link);
    list_push_back(&m->sent, &p->link);
    m->sending = p->request;
    p->request = (struct buf){0};
    *out = (struct metadata_send){p->id, p->to, p->deadline, buf_bytes(&m->sending)};
    return true;
}

static bool is_of_attempt(const struct metadata *m, const struct pending *p)
{
    return m->state && p->attempt == m->attempt.number;
}

static void voted(struct metadata *m, const struct pending *p, const struct metadata_answer *w)
{
    if (!is_of_attempt(m, p))
        return;
    struct attempt *t = &m->attempt;
    if (w)
        metadata_attempt_answer(m, p->voter, p->for_what, w);
    else if (t->phase == p->for_what && t->said[p->voter] == SAID_NOTHING)
        t->said[p->voter] = SAID_NO;
}

/* The member says what epoch it has come to. */
static void told(struct metadata *m, const struct pending *p, const struct metadata_answer *w)
{
    enum { TRIES_MAX = 8 };
    bool answered = w && w->status == ANS_AT && m->state;
    if (answered && w->epoch < m->state->epoch && w->epoch != p->base && p->tries < TRIES_MAX) {
        struct pending *again = metadata_tell(m, &p->host_id, w->epoch);
        if (again) {
            again->tries = (uint8_t)(p->tries + 1);
            again->attempt = p->attempt;
            again->voter = p->voter;
            again->has_voter = p->has_voter;
            return;
        }
    }
    if (!p->has_voter || !is_of_attempt(m, p))
        return;
    if (answered && w->epoch >= m->state->epoch)
        metadata_attempt_ask_again(m, p->voter);
    else if (m->attempt.said[p->voter] == SAID_NOTHING)
        m->attempt.said[p->voter] = SAID_NO;
}

static void answered(struct metadata *m, struct pending *p, const struct metadata_answer *w)
{
    switch (p->purpose) {
    case FOR_VOTE: voted(m, p, w); break;
    case FOR_LENDING: metadata_lend_reply(m, p, w); break;
    case FOR_TELLING: told(m, p, w); break;
    case FOR_FETCH: metadata_fetch_reply(m, p, w); break;
    case FOR_JOIN: metadata_join_reply(m, w); break;
    case FOR_MARK: metadata_marks_reply(m, p, w); break;
    case FOR_SURVEY:
    case FOR_SURVEY_NEWS: metadata_recover_reply(m, p, w); break;
    }
    pending_free(m, p);
    metadata_drive(m);
}

static struct pending *find_sent(const struct metadata *m, uint64_t id)
{
    list_for_each(it, &m->sent)
    {
        struct pending *p = container_of(it, struct pending, link);
        if (p->id == id)
            return p;
    }
    return NULL;
}

void metadata_reply(struct metadata *m, struct now now, uint64_t id, err_t err, struct bytes reply)
{
    m->now = now;
    struct pending *p = find_sent(m, id);
    /* too late */
    if (p == NULL)
        return;
    struct metadata_answer w;
    bool is_good = err == OK && metadata_wire_read_answer(reply, &w) == OK;
    answered(m, p, is_good ? &w : NULL);
}

static struct pending *find_due(const struct metadata *m, const struct list *l)
{
    list_for_each(it, l)
    {
        struct pending *p = container_of(it, struct pending, link);
        if (metadata_is_due(m, p->deadline))
            return p;
    }
    return NULL;
}

/* What nobody answers: the driver should have said so. */
static void expire(struct metadata *m, const struct list *l)
{
    for (struct pending *p; (p = find_due(m, l));)
        answered(m, p, NULL);
}

/* --- Requests of others ---------------------------------------------------------------------- */

static bool is_of_other_cluster(const struct metadata *m, const struct metadata_request *r)
{
    return m->state && r->kind != REQ_JOIN && !uuid_equal(&r->cluster_id, &m->state->cluster_id);
}

static void answer_request(struct metadata *m, const struct metadata_request *r,
                           struct metadata_answer *w, struct buf *scratch)
{
    if (is_of_other_cluster(m, r)) {
        *w = (struct metadata_answer){.status = ANS_REFUSED,
                                      .text = bytes_str("this node belongs to another cluster")};
        return;
    }
    uint64_t epoch = m->state ? m->state->epoch : 0;
    switch (r->kind) {
    case REQ_LEARN: {
        /* A failure shows in the epoch. */
        err_t err = metadata_log_learn(m, &r->news);
        (void)err;
        *w = (struct metadata_answer){.status = ANS_AT, .epoch = m->state ? m->state->epoch : 0};
        return;
    }
    case REQ_FETCH:
        *w = (struct metadata_answer){.status = ANS_AT, .epoch = epoch};
        if (epoch > r->epoch) {
            w->status = ANS_NEWS;
            w->news = metadata_log_news(m, r->epoch, scratch);
        }
        return;
    case REQ_SURVEY: metadata_recover_answer(m, w); return;
    case REQ_MARK: metadata_marks_answer(m, r, w); return;
    case REQ_LEND: metadata_borrow(m, r, scratch, w); return;
    default: metadata_acceptor_answer(m, r, scratch, w);
    }
}

err_t metadata_request(struct metadata *m, struct now now, struct bytes request, struct buf *reply,
                       uint64_t *later)
{
    m->now = now;
    *later = 0;
    struct arena arena;
    arena_init(&arena, 1024);
    struct metadata_request r;
    struct buf scratch = {0};
    err_t err = metadata_wire_read_request(request, &arena, &r);
    if (err == OK && r.kind == REQ_JOIN) {
        metadata_join_request(m, &r, reply, later);
    } else if (err == OK) {
        struct metadata_answer w;
        answer_request(m, &r, &w, &scratch);
        metadata_wire_put_answer(&w, reply);
    }
    buf_free(&scratch);
    arena_free(&arena);
    metadata_drive(m);
    return err;
}

/* --- What the node wants --------------------------------------------------------------------- */

const struct metadata_state *metadata_current(const struct metadata *m)
{
    return m->state;
}

member_number metadata_self(const struct metadata *m)
{
    const struct metadata_member *self =
        m->state ? metadata_state_member_by_id(m->state, &m->o.host_id) : NULL;
    return self ? self->number : MEMBER_NONE;
}

struct uuid metadata_uuid_of(uint64_t high, uint64_t low)
{
    struct uuid id;
    store_be64(id.b, high);
    store_be64(id.b + 8, low);
    id.b[6] = (uint8_t)((id.b[6] & 0x0f) | 0x40);
    id.b[8] = (uint8_t)((id.b[8] & 0x3f) | 0x80);
    return id;
}

err_t metadata_found(struct metadata *m, struct now now, struct bytes dc, struct bytes rack,
                     const struct token *tokens, uint32_t tokens_count, struct fail *fail)
{
    m->now = now;
    ensure(m->state == NULL);
    if (!metadata_name_is_sound(dc) || !metadata_name_is_sound(rack) ||
        !metadata_name_is_sound(m->o.cluster_name))
        return fail_set(fail, ERR_INVALID,
                        "cluster, datacenter and rack names must be 1 to %d bytes long",
                        METADATA_NAME_MAX);
    if (!metadata_tokens_are_sound(tokens, tokens_count))
        return fail_set(fail, ERR_INVALID, "a node must have 1 to %d distinct tokens",
                        METADATA_TOKENS_MAX);
    struct metadata_member self = {.host_id = m->o.host_id,
                                   .dc = dc,
                                   .rack = rack,
                                   .tokens = tokens,
                                   .tokens_count = tokens_count};
    bool is_new = m->found_schema == NULL;
    uint64_t high = prng_u64(&m->random);
    struct uuid cluster_id = metadata_uuid_of(high, prng_u64(&m->random));
    struct buf b = {0};
    metadata_entry_begin(&b, METADATA_FOUND, 1, prng_u64(&m->random));
    metadata_entry_found(&b, &cluster_id, m->o.cluster_name, &self, m->found_schema);
    err_t err = metadata_log_commit(m, buf_bytes(&b), NULL, fail);
    if (err == OK) { /* A new cluster has no version to go back to. */
        b.n = 0;
        metadata_entry_begin(&b, METADATA_FEATURES, 1, prng_u64(&m->random));
        metadata_entry_features(&b, is_new ? m->o.features : FEATURES_FLOOR);
        err = metadata_log_commit(m, buf_bytes(&b), NULL, fail);
    }
    buf_free(&b);
    return err;
}

static void fail_proposal(struct metadata *m, void *tag, err_t err, const char *text)
{
    struct event *e = metadata_event_add(m, METADATA_OUTCOME);
    e->e.tag = tag;
    e->e.err = err;
    metadata_event_text(e, "%s", text);
}

void metadata_propose(struct metadata *m, struct now now, struct metadata_proposal proposal)
{
    m->now = now;
    if (m->state == NULL) {
        fail_proposal(m, proposal.tag, ERR_BOOTSTRAPPING,
                      "metadata change not possible: this node has not joined the cluster yet");
        return;
    }
    if (m->queue_count >= METADATA_PROPOSALS_MAX) {
        fail_proposal(m, proposal.tag, ERR_OVERLOADED,
                      "metadata change not possible: too many changes are already queued");
        return;
    }
    struct proposal *p = metadata_proposal_new(m, METADATA_SCHEMA);
    p->schema = proposal;
    p->is_asked = true;
    metadata_proposal_add(m, p);
    metadata_drive(m);
}

void metadata_tick(struct metadata *m, struct now now)
{
    m->now = now;
    expire(m, &m->unsent);
    expire(m, &m->sent);
    metadata_proposals_expire(m);
    metadata_join_tick(m);
    metadata_voters_tick(m);
    metadata_streams_tick(m);
    metadata_features_tick(m);
    metadata_marks_tick(m);
    metadata_fetch_tick(m);
    metadata_drive(m);
}

static void earlier(struct mono_us t, struct mono_us *least)
{
    if (t.us < least->us)
        *least = t;
}

struct mono_us metadata_deadline(const struct metadata *m)
{
    struct mono_us least = m->state ? m->voters_check : MONO_NEVER;
    if (m->state)
        earlier(metadata_proposals_deadline(m), &least);
    earlier(metadata_marks_deadline(m), &least);
    earlier(metadata_fetch_deadline(m), &least);
    if (m->joining.is_active && !m->joining.is_asked && m->joining.seeds_count)
        earlier(m->joining.again, &least);
    list_for_each(it, &m->unsent) earlier(container_of(it, struct pending, link)->deadline, &least);
    list_for_each(it, &m->sent) earlier(container_of(it, struct pending, link)->deadline, &least);
    return least;
}

/* --- Life ------------------------------------------------------------------------------------ */

err_t metadata_open(const struct metadata_options *o,
                    err_t (*load)(void *ctx, struct bytes key, struct arena *a,
                                  struct bytes *value),
                    void *load_ctx, struct schema *schema, struct metadata **out, struct fail *fail)
{
    ensure(o->attempt_us > 0 && o->proposal_us > 0 && o->voter_down_us > 0);
    struct metadata *m = xcalloc(1, sizeof *m);
    m->o = *o;
    arena_init(&m->arena, 256);
    arena_init(&m->joining.arena, 256);
    m->o.cluster_name = arena_dup(&m->arena, o->cluster_name);
    prng_init(&m->random, o->seed);
    list_init(&m->queue);
    list_init(&m->unsent);
    list_init(&m->sent);
    list_init(&m->events);
    m->acceptor.since = MONO_NEVER;
    if (schema)
        m->found_schema = schema_ref(schema);
    err_t err = metadata_log_load(m, load, load_ctx, fail);
    if (err != OK) {
        metadata_free(m);
        return err;
    }
    *out = m;
    return OK;
}

void metadata_free(struct metadata *m)
{
    metadata_proposals_free(m);
    list_for_each_safe(it, tmp, &m->unsent) pending_free(m, container_of(it, struct pending, link));
    list_for_each_safe(it2, tmp2, &m->sent)
        pending_free(m, container_of(it2, struct pending, link));
    list_for_each_safe(it3, tmp3, &m->events) event_free(container_of(it3, struct event, link));
    event_free(m->event_taken);
    buf_free(&m->sending);
    buf_free(&m->recovery.value);
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&m->hosts, &i));)
        free(slot->value);
    map_free(&m->hosts);
    metadata_acceptor_forget(m);
    metadata_join_free(m);
    metadata_log_free(m);
    schema_unref(m->found_schema);
    arena_free(&m->arena);
    free(m);
}
