/* Stores the records of missed writes, and passes each to its replica: see missed-writes.md.
 *
 *   GOSSIP_MISSED  = own record, { record about another member }
 *   control/missed = version(1), round_until_s(4), round_s(4), pause_s(4), lstr(GOSSIP_MISSED),
 *                    { record of a member for which hints are kept } */
#include "server/control/control_priv.h"

#include <stdlib.h>

#define KEY "control/missed"

enum {
    FORMAT_VERSION = 2,
    REVIEW_US = 500 * 1000,
    ANNOUNCED_BYTES_MAX = GOSSIP_VALUE_MAX / 2,
    /* A hint can be this old when its shard first reports it. */
    KEPT_LATE_S = 3,
    /* A keeper's last gossip omits the hints of its last seconds, and it is found down later. */
    UNTOLD_US = 30 * 1000 * 1000,
};

static void add_now(struct control *c, struct missed_list *l, member_number member,
                    uint64_t keyspaces)
{
    missed_add(l, &(struct missed_writes){member, keyspaces, c->now.wall.us, wall_s(c->now.wall)});
}

static int64_t since_s(const struct missed_writes *x)
{
    return wall_s((struct wall_us){x->since_us});
}

/* Sets *own to the member's own record, and returns a cursor at its records about others. */
static struct cur announced_by(const struct control *c, const struct member *m,
                               struct missed_writes *own)
{
    struct cur in = cur_of(gossip_value(c->gossip, &m->host_id, GOSSIP_MISSED));
    if (!missed_read(&in, own))
        *own = (struct missed_writes){0};
    return in;
}

/* --- Hints that are lost after they were stored ----------------------------------------------- */

/* A hint expires unnoticed after its table's gc_grace_seconds. */
static uint64_t keyspaces_expired_after(const struct schema *s, int64_t age_s)
{
    const struct table *t;
    uint64_t keyspaces = 0;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        if (table_catches_up(t) && t->options.gc_grace_seconds > 0 &&
            t->options.gc_grace_seconds <= age_s)
            keyspaces |= missed_keyspace(t->keyspace);
    return keyspaces;
}

static void note_kept(struct control *c, member_number member)
{
    if (missed_find(&c->missed.kept, member) == NULL)
        add_now(c, &c->missed.kept, member, 0);
}

static void follow_kept(struct control *c, const struct message_keeps *m)
{
    struct missed_list *kept = &c->missed.kept;
    for (uint16_t i = 0; i < m->count; i++)
        note_kept(c, m->members[i]);
    /* Hints can expire before their shard has listed the member. */
    for (uint32_t i = 0; i < m->news.tallies.count; i++)
        if (m->news.tallies.items[i].counts[FATE_STORED])
            note_kept(c, m->news.tallies.items[i].member);
    for (uint32_t i = kept->count; i-- > 0;) {
        struct missed_writes lost = kept->items[i];
        lost.until_s = wall_s(c->now.wall);
        lost.keyspaces = m->news.has_damage ? MISSED_ALL_KEYSPACES : 0;
        if (keeps_none_for(c, lost.member)) {
            kept->items[i] = kept->items[--kept->count];
            lost.keyspaces |= keyspaces_expired_after(c->view->schema,
                                                      lost.until_s - since_s(&lost) + KEPT_LATE_S);
        }
        const struct member *member = view_member(c->view, lost.member);
        if (lost.keyspaces == 0 || member == NULL)
            continue;
        missed_add(&c->missed.others, &lost);
        control_log(c, EVENT_HINTS, EVENT_WARN, "hints for %s may have %s",
                    member_name(member).text,
                    m->news.has_damage ? "been lost in a damaged file" : "expired");
    }
}

static bool may_have_had_hints(const struct member *m, const struct member *keeper)
{
    return m->lacks_lost_hints ||
           (!keeper->up && m->unwell_at.us && m->unwell_at.us > keeper->down_since.us - UNTOLD_US);
}

/* A member that is gone has taken its records with it, and its hints too if it was dead. A node
 * that was away, or has never heard from that member, cannot know whether some were for itself. */
static void suspect_after_removal(struct control *c, const struct view *was,
                                  const struct member *gone)
{
    const struct member *self = view_self(was);
    if (!control_is_ready(c) || gone->version.n == 0)
        add_now(c, &c->missed.others, self->number, MISSED_ALL_KEYSPACES);
    for (const struct member *m = was->members; m < was->members + was->members_count; m++)
        if (may_have_had_hints(m, gone) || (!m->up && control_is_ready(c)))
            add_now(c, &c->missed.others, m->number, MISSED_ALL_KEYSPACES);
}

void missed_note_view(struct control *c, const struct view *was, struct view *is)
{
    is->catch_up = c->missed.own;
    c->missed.has_news |= was == NULL || was->epoch != is->epoch;
    if (was == NULL || was->epoch == is->epoch || !view_self(was) || view_self(was)->is_joining)
        return;
    for (const struct member *m = was->members; m < was->members + was->members_count; m++)
        if (!m->is_joining && view_member(is, m->number) == NULL)
            suspect_after_removal(c, was, m);
}

/* --- Passing records on ----------------------------------------------------------------------- */

/* A record is kept until its member announces one that covers it. */
static void drop_taken(struct control *c, int64_t now_s)
{
    struct missed_list *l = &c->missed.others;
    for (uint32_t i = l->count; i-- > 0;) {
        struct missed_writes *x = &l->items[i], own = {0};
        const struct member *m = view_member(c->view, x->member);
        missed_end_by(x, now_s);
        if (m == view_self(c->view))
            catch_up_take(&c->missed.own, x, now_s);
        else if (m)
            announced_by(c, m, &own);
        if (m == NULL || m == view_self(c->view) || missed_covers(&own, x))
            *x = l->items[--l->count];
    }
}

static void take_announced(struct control *c, int64_t now_s)
{
    const struct view *v = c->view;
    struct missed_writes all = {0}, x;
    for (uint32_t i = 0; i < v->members_count; i++)
        for (struct cur in = announced_by(c, &v->members[i], &x); missed_read(&in, &x);)
            if (x.member == view_self(v)->number && x.since_us)
                missed_merge(&all, &x);
    catch_up_take(&c->missed.own, &all, now_s);
}

/* The end of a record is left out while its member is down, so that the value does not change with
 * every second of an outage. Members that are up come first, because the size is limited. */
static void put_others(const struct control *c, bool are_up, size_t bytes_max, struct buf *out)
{
    for (uint32_t i = 0; i < c->missed.others.count && out->n < bytes_max; i++) {
        struct missed_writes x = c->missed.others.items[i];
        x.until_s = are_up ? x.until_s : since_s(&x);
        if (view_member(c->view, x.member)->up == are_up)
            missed_put(out, &x);
    }
}

static struct bytes encode_records(const struct control *c, size_t bytes_max, struct arena *a)
{
    struct buf out = buf_in(a);
    if (c->missed.own.missed.until_s || c->missed.others.count)
        missed_put(&out, &c->missed.own.missed);
    put_others(c, true, bytes_max, &out);
    put_others(c, false, bytes_max, &out);
    return buf_bytes(&out);
}

/* If the disk is full, the next review tries again. */
static void save(struct control *c, struct arena *a)
{
    struct buf out = buf_in(a), *saved = &c->missed.saved;
    struct bytes records = encode_records(c, SIZE_MAX, a);
    if (records.n == 0 && c->missed.kept.count == 0 && saved->n == 0)
        return;
    buf_u8(&out, FORMAT_VERSION);
    buf_be32(&out, (uint32_t)c->missed.own.round_until_s);
    buf_be32(&out, (uint32_t)c->missed.own.round_s);
    buf_be32(&out, (uint32_t)c->missed.own.pause_s);
    buf_lstr(&out, records);
    for (uint32_t i = 0; i < c->missed.kept.count; i++)
        missed_put(&out, &c->missed.kept.items[i]);
    if (bytes_equal(buf_bytes(&out), buf_bytes(saved)) ||
        c->options.persist(c->options.ctx, bytes_str(KEY), buf_bytes(&out)) != OK)
        return;
    saved->n = 0;
    buf_put_bytes(saved, buf_bytes(&out));
}

static void review(struct control *c)
{
    struct catch_up *own = &c->missed.own;
    struct arena a;
    int64_t now_s = wall_s(c->now.wall);
    bool was_behind = own->missed.since_us;
    c->missed.due.us = c->now.mono.us + REVIEW_US;
    if (c->view == NULL || view_self(c->view) == NULL)
        return;
    drop_taken(c, now_s);
    if (c->missed.has_news || own->missed.until_s)
        take_announced(c, now_s);
    c->missed.has_news = false;
    if (c->options.ignores_missed_writes) { /* Other nodes still get their acknowledgement. */
        c->missed.others.count = 0;
        catch_up_repaired(own, &own->missed);
    }
    catch_up_tick(own, now_s);
    if (own->missed.since_us && !was_behind)
        control_log(c, EVENT_HINTS, EVENT_WARN,
                    "this node may lack writes of the last %lld s, for which there are no hints; "
                    "its repair is due in %lld s",
                    (long long)(now_s - since_s(&own->missed)), (long long)(own->round_s - now_s));
    arena_init(&a, 0);
    save(c, &a);
    struct bytes records = encode_records(c, ANNOUNCED_BYTES_MAX, &a);
    if (!bytes_equal(records, gossip_value(c->gossip, &c->node->host_id, GOSSIP_MISSED))) {
        gossip_announce(c->gossip, GOSSIP_MISSED, records);
        c->view_is_old = true;
    }
    c->view_is_old |= own->round_until_s != c->view->catch_up.round_until_s;
    arena_free(&a);
}

/* --- What control calls ----------------------------------------------------------------------- */

void missed_tick(struct control *c)
{
    if (c->now.mono.us >= c->missed.due.us)
        review(c);
}

void missed_take(struct control *c, const struct message_keeps *m)
{
    for (uint32_t i = 0; i < m->news.missed.count; i++)
        missed_add(&c->missed.others, &m->news.missed.items[i]);
    follow_kept(c, m);
    review(c);
}

void missed_repaired(struct control *c, const struct missed_writes *repaired)
{
    bool was_behind = c->missed.own.missed.since_us;
    catch_up_repaired(&c->missed.own, repaired);
    if (was_behind && c->missed.own.missed.since_us == 0)
        control_log(c, EVENT_HINTS, EVENT_INFO,
                    "this node has been repaired, and no longer lacks writes");
    review(c);
}

void missed_note_member(const struct control *c, struct member *m)
{
    struct missed_writes own = c->missed.own.missed;
    const struct missed_writes *untold = missed_find(&c->missed.others, m->number);
    if (!control_is_self(c, &m->host_id))
        announced_by(c, m, &own);
    m->missed_since_s = since_s(&own);
    if (untold)
        missed_merge(&own, untold);
    m->first_missed.us = own.since_us;
}

int64_t control_missed_since_s(const struct control *c, const struct member *m)
{
    const struct missed_writes *x = missed_find(&c->missed.others, m->number);
    return m->missed_since_s || x == NULL ? m->missed_since_s : since_s(x);
}

void missed_load(struct control *c)
{
    struct catch_up *own = &c->missed.own;
    struct missed_writes x;
    struct arena a;
    struct bytes value;
    arena_init(&a, 0);
    if (c->options.load(c->options.ctx, bytes_str(KEY), &a, &value) == OK && value.n &&
        *value.p == FORMAT_VERSION) {
        struct cur in = cur_of(bytes_skip(value, 1));
        buf_put_bytes(&c->missed.saved, value);
        own->round_until_s = cur_be32(&in);
        own->round_s = cur_be32(&in);
        own->pause_s = cur_be32(&in);
        struct cur records = cur_of(cur_lstr(&in));
        if (missed_read(&records, &x))
            own->missed = x;
        while (missed_read(&records, &x)) {
            x.until_s = wall_s(c->now.wall); /* see put_others() */
            missed_add(&c->missed.others, &x);
        }
        while (missed_read(&in, &x))
            missed_add(&c->missed.kept, &x);
    }
    arena_free(&a);
}

void missed_free(struct control *c)
{
    free(c->missed.others.items);
    free(c->missed.kept.items);
    buf_free(&c->missed.saved);
}
