/* Was this node rolled back: its directory put back from an older copy, so that it lacks writes
 * that it has acknowledged, and still has what was deleted since.
 *
 * A member writes down a mark every minute, ever higher (the second of its wall clock where that
 * goes on), and then tells it to the members that come after it by number, which write it down too.
 * When it starts it first asks them what they know: a higher mark than its own disk's comes from a
 * life that its disk does not remember. Only when all of them that are up have answered does it go
 * on to new marks, so that who was rolled back is so still after another start.
 *
 *     on disk "metadata/mark"  = mark(be64)                                         this node's
 *             "metadata/marks" = { host_id(16) mark(be64) }                         of others */
#include "server/cluster/metadata/metadata_priv.h"

#include <stdio.h>

enum { MARK_US = 60 * 1000 * 1000, HOLDERS_MAX = 8, TRIES_MAX = 3, RECORD_BYTES = 24 };

/* --- Who keeps this node's ------------------------------------------------------------------- */

/* The k-th member that does; NULL: there are no more. */
static struct host *holder_at(struct metadata *m, uint32_t k)
{
    const struct metadata_state *s = m->state;
    const struct metadata_member *self = s ? metadata_state_member_by_id(s, &m->o.host_id) : NULL;
    if (self == NULL || k >= HOLDERS_MAX || k + 1 >= s->members_count)
        return NULL;
    size_t at = ((size_t)(self - s->members) + 1 + k) % s->members_count;
    return metadata_host_get(m, &s->members[at].host_id);
}

bool metadata_marks_are_checked(struct metadata *m)
{
    struct host *h;
    for (uint32_t k = 0; !m->marks.is_checked && (h = holder_at(m, k)); k++)
        if (h->up && !h->mark_heard)
            return false;
    return !m->marks.rolled_back;
}

/* mark 0: only asks. */
static void send(struct metadata *m, struct host *h, uint64_t mark)
{
    struct metadata_request r = {.kind = REQ_MARK,
                                 .cluster_id = m->state->cluster_id,
                                 .from = metadata_self(m),
                                 .epoch = mark};
    struct buf b = {0};
    metadata_wire_put_request(&r, &b);
    struct pending *p = metadata_send_request(m, FOR_MARK, h->address, &b, m->o.attempt_us);
    if (p == NULL)
        return;
    p->host_id = h->id;
    p->base = mark;
    h->mark_asked |= mark == 0;
}

/* True for a new node whose holders change as others join, so that its requests may open
 * connections in vain. A node that may have been rolled back cannot wait. */
static bool can_wait(const struct metadata *m)
{
    return m->state->members_count > HOLDERS_MAX + 1 && m->marks.is_checked && m->marks.loaded == 0;
}

/* Where many join at once, those after a member are others in a moment. */
void metadata_marks_join(struct metadata *m)
{
    if (can_wait(m))
        m->marks.asks_from = metadata_after_us(m, MARK_US);
}

void metadata_marks_ask(struct metadata *m)
{
    struct host *h;
    for (uint32_t k = 0; metadata_is_due(m, m->marks.asks_from) && (h = holder_at(m, k)); k++) {
        if (!h->up || h->mark_heard || h->mark_asked || address_is_none(h->address))
            continue;
        send(m, h, 0);
        if (can_wait(m))
            m->marks.asks_from = metadata_after_us(m, MARK_US / HOLDERS_MAX);
    }
}

/* --- Marks ----------------------------------------------------------------------------------- */

/* Durable before anybody hears of it. */
static void advance(struct metadata *m)
{
    struct marks *k = &m->marks;
    uint8_t b[8];
    uint64_t now_s = m->now.wall.us > 0 ? (uint64_t)m->now.wall.us / 1000000 : 0;
    uint64_t next = now_s > k->own ? now_s : k->own + 1;
    store_be64(b, next);
    if (metadata_persist(m, "metadata/mark", bytes_of(b, sizeof b)) != OK)
        return;
    k->own = next;
    k->first = k->first ? k->first : next;
    struct host *h;
    for (uint32_t i = 0; (h = holder_at(m, i)); i++)
        if (h->up && h->mark_heard)
            send(m, h, next);
}

static void keep_others(struct metadata *m)
{
    struct buf b = {0};
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct host *h = metadata_host_get(m, &m->state->members[i].host_id);
        if (h->mark == 0)
            continue;
        buf_put(&b, h->id.b, sizeof h->id.b);
        buf_be64(&b, h->mark);
    }
    if (metadata_persist(m, "metadata/marks", buf_bytes(&b)) == OK)
        m->marks.others_changed = false;
    buf_free(&b);
}

err_t metadata_marks_erase(struct metadata *m)
{
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&m->hosts, &i));)
        ((struct host *)slot->value)->mark = 0;
    return metadata_persist(m, "metadata/marks", bytes_str(""));
}

void metadata_marks_tick(struct metadata *m)
{
    metadata_marks_ask(m);
    if (!metadata_is_due(m, m->marks.due))
        return;
    m->marks.due = metadata_after_us(m, MARK_US);
    if (m->state == NULL)
        return;
    bool anyone = false;
    struct host *h;
    for (uint32_t k = 0; (h = holder_at(m, k)); k++)
        anyone |= h->mark_heard;
    if (anyone && metadata_marks_are_checked(m) && !m->marks.rolled_back)
        advance(m);
    if (m->marks.others_changed)
        keep_others(m);
}

struct mono_us metadata_marks_deadline(const struct metadata *m)
{
    return m->state && m->state->members_count > 1 ? m->marks.due : MONO_NEVER;
}

void metadata_marks_answer(struct metadata *m, const struct metadata_request *r,
                           struct metadata_answer *out)
{
    const struct metadata_member *member =
        m->state ? metadata_state_member(m->state, r->from) : NULL;
    *out = (struct metadata_answer){.status = ANS_KNOWS};
    if (member == NULL)
        return;
    struct host *h = metadata_host_get(m, &member->host_id);
    out->epoch = h->mark;
    /* Whatever this node's clock says: marks stay ahead for good once their owner's was. */
    if (r->epoch > h->mark && r->epoch <= INT64_MAX) {
        h->mark = r->epoch;
        m->marks.others_changed = true;
    }
}

static void tell_rolled_back(struct metadata *m, uint64_t known)
{
    m->marks.rolled_back = true;
    struct event *e = metadata_event_add(m, METADATA_ROLLED_BACK);
    e->e.err = ERR_CORRUPT;
    e->e.mark = known;
    char by[40] = "";
    if (m->marks.loaded && known <= (uint64_t)wall_s(m->now.wall)) /* else marks are no times */
        snprintf(by, sizeof by, " by %llu s", (unsigned long long)(known - m->marks.loaded));
    metadata_event_text(e,
                        "this node was rolled back: its data directory was restored from an older "
                        "copy, and other nodes have seen a state of it that is newer%s",
                        by);
}

/* True if a mark that another node knows is of a former life. Those of this one come back when
 * another node answers at the address of the one that was asked, as its machine was given a new
 * disk. */
static bool is_forgotten(const struct marks *k, uint64_t mark)
{
    return mark > k->loaded && (k->first == 0 || mark < k->first || mark > k->own);
}

void metadata_marks_reply(struct metadata *m, const struct pending *p,
                          const struct metadata_answer *w)
{
    struct host *h = metadata_host_get(m, &p->host_id);
    if (p->base != 0 || h->mark_heard)
        return;
    h->mark_asked = false;
    if (w && w->status == ANS_KNOWS) {
        h->mark_heard = true;
        if (is_forgotten(&m->marks, w->epoch) && !m->marks.rolled_back)
            tell_rolled_back(m, w->epoch);
    } else if (++h->mark_tries == TRIES_MAX) {
        h->mark_heard = true; /* it lives and does not answer: of an older version */
    }
    m->marks.is_checked |= metadata_marks_are_checked(m);
    if (m->marks.is_checked && m->marks.own == m->marks.loaded) /* the first of this life */
        m->marks.due = m->now.mono;
    metadata_marks_ask(m);
}

/* --- Start ----------------------------------------------------------------------------------- */

err_t metadata_marks_load(struct metadata *m, struct bytes own, struct bytes others,
                          struct fail *fail)
{
    if ((own.n != 0 && own.n != 8) || others.n % RECORD_BYTES ||
        others.n / RECORD_BYTES > MEMBERS_MAX)
        return fail_set(fail, ERR_CORRUPT, "The metadata log on disk is damaged: bad marks");
    m->marks.own = m->marks.loaded = own.n ? load_be64(own.p) : 0;
    m->marks.is_checked = m->state == NULL; /* there is nothing that it could have forgotten */
    for (; others.n; others = bytes_skip(others, RECORD_BYTES)) {
        struct uuid id;
        memcpy(id.b, others.p, sizeof id.b);
        metadata_host_get(m, &id)->mark = load_be64(others.p + sizeof id.b);
    }
    return OK;
}
