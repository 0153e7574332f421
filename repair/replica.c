/* A participant of repair sessions. See replica.h.
 *
 * A session here is its lease, its ranges, its long tasks, each known by the highest
 * round that was begun and done, and the cut-off it holds purges at. The order in which a
 * coordinator may ask is not written down twice: what must be done first is refused with ERR_BUSY
 * (begins it) or ERR_INVALID. */
#include "repair/replica.h"

#include "cql/types/value.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum { FLUSHED_PARENTS = 32 };

struct task {
    uint64_t begun, done;
    bool running;
    err_t err; /* of the last that is done */
};

struct member {
    struct repair_replica_session s;
    uint64_t incarnation;
    struct repair_range *ranges; /* ascending, disjoint */
    size_t ranges_count;
    bool full, all_replicas, with_others;
    bool holds, ended;
    int64_t cutoff_s, frozen_s;
    struct mono_us lease; /* until then; 0: it is given up */
    struct task flush, check, settle, erase;
};

struct repair_replica {
    struct repair_replica_options o;
    struct member **members;
    size_t count;
    struct member *gone; /* whose ask to release was given out last */
    struct arena arena;  /* of the request at hand */
    repair_horizon_of *horizon_of;
    void *horizon_ctx;
    /* The last parents of CURRENT_SUMS for which this node has flushed, as a ring. */
    struct uuid flushed[FLUSHED_PARENTS];
    size_t flushed_count;
};

struct repair_replica *repair_replica_new(const struct repair_replica_options *o)
{
    struct repair_replica *r = xcalloc(1, sizeof *r);
    ensure(o->sessions_max > 0);
    r->o = *o;
    r->members = xcalloc(o->sessions_max, sizeof *r->members);
    arena_init(&r->arena, 0);
    return r;
}

static void member_free(struct member *m)
{
    if (m)
        free(m->ranges);
    free(m);
}

void repair_replica_free(struct repair_replica *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < r->count; i++)
        member_free(r->members[i]);
    member_free(r->gone);
    free(r->members);
    arena_free(&r->arena);
    free(r);
}

void repair_replica_set_horizons(struct repair_replica *r, repair_horizon_of *of, void *ctx)
{
    r->horizon_of = of;
    r->horizon_ctx = ctx;
}

static struct member *find_member(const struct repair_replica *r, const struct uuid *id)
{
    for (size_t i = 0; i < r->count; i++)
        if (uuid_equal(&r->members[i]->s.id, id) && !r->members[i]->ended)
            return r->members[i];
    return NULL;
}

static bool overlap(const struct member *m, const struct repair_range *ranges, size_t count)
{
    for (size_t i = 0, k = 0; i < m->ranges_count && k < count;) {
        const struct repair_range *a = &m->ranges[i], *b = &ranges[k];
        if (a->after.value < b->to.value && b->after.value < a->to.value)
            return true;
        if (a->to.value < b->to.value)
            i++;
        else
            k++;
    }
    return false;
}

/* Do the session's ranges have all of (after, to]. A range that touches the next counts as one with
 * it. */
static bool covers(const struct member *m, struct token after, struct token to)
{
    for (size_t i = 0; i < m->ranges_count; i++) {
        const struct repair_range *r = &m->ranges[i];
        if (r->after.value <= after.value && after.value < r->to.value) {
            if (to.value <= r->to.value)
                return true;
            after = r->to;
        }
    }
    return false;
}

static bool covers_all(const struct member *m, const struct repair_message *of)
{
    for (size_t i = 0; i < of->ranges_count; i++)
        if (!covers(m, of->ranges[i].after, of->ranges[i].to))
            return false;
    return true;
}

/* --- Asks ------------------------------------------------------------------------------------- */

static void ask_begin(const struct member *m, enum repair_ask_kind kind, struct repair_ask *ask)
{
    *ask = (struct repair_ask){.kind = kind,
                               .session = m->s.id,
                               .table_id = m->s.table_id,
                               .incarnation = m->incarnation,
                               .ranges = m->ranges,
                               .ranges_count = m->ranges_count,
                               .horizon_s = m->cutoff_s,
                               .frozen_s = m->frozen_s,
                               .all_replicas = m->all_replicas,
                               .with_others = m->with_others};
    if (kind == ASK_TAKE) {
        ask->ranges = NULL;
        ask->ranges_count = 0;
    }
}

static enum repair_step refuse(err_t *err, err_t why)
{
    *err = why;
    return REPLICA_REPLY;
}

/* Is that round of a flush or check done; else begins it, or waits for the one that runs. */
static enum repair_step poll(struct member *m, struct task *t, uint64_t round,
                             enum repair_ask_kind kind, struct repair_ask *ask, err_t *err)
{
    if (!t->running && t->done >= round)
        return refuse(err, t->err);
    *err = ERR_BUSY;
    if (t->running)
        return REPLICA_REPLY;
    t->running = true;
    t->begun = round;
    ask_begin(m, kind, ask);
    return REPLICA_START;
}

/* --- Requests --------------------------------------------------------------------------------- */

static err_t table_check(const struct schema *schema, const struct repair_message *m)
{
    const struct table *t = schema_table_by_id(schema, &m->table_id);
    /* A schema that is on its way here will come. */
    if (t == NULL || t->incarnation < m->incarnation ||
        t->options.gc_grace_seconds != m->gc_grace_s)
        return ERR_BUSY;
    if (t->incarnation > m->incarnation)
        return ERR_STALE;
    return table_is_local(t) ? ERR_INVALID : OK;
}

static struct member *member_new(const struct repair_message *m, uint16_t from, struct now now)
{
    struct member *x = xcalloc(1, sizeof *x);
    *x = (struct member){.s = {.id = m->session,
                               .parent = m->parent,
                               .table_id = m->table_id,
                               .coordinator = from,
                               .began = now.mono,
                               .preview = m->preview},
                         .incarnation = m->incarnation,
                         .ranges_count = m->ranges_count,
                         .full = m->full,
                         .all_replicas = m->all_replicas && !m->preview,
                         .with_others = m->with_others,
                         .cutoff_s = INT64_MIN};
    x->ranges = xmalloc(m->ranges_count * sizeof *x->ranges);
    memcpy(x->ranges, m->ranges, m->ranges_count * sizeof *x->ranges);
    return x;
}

bool repair_replica_is_busy(const struct repair_replica *r, const struct uuid *table_id,
                            const struct repair_range *ranges, size_t count)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->members[i]->lease.us && uuid_equal(&r->members[i]->s.table_id, table_id) &&
            overlap(r->members[i], ranges, count))
            return true;
    return false;
}

/* Sessions are named by time UUIDs, whose second half a process draws when it starts. Whoever names
 * them in another way since has forgotten the former ones. What is late on the network ends
 * nothing. */
static void end_former_life(struct repair_replica *r, uint16_t coordinator, const struct uuid *id)
{
    int64_t ticks = uuid_ticks(bytes_of(id->b, sizeof id->b));
    for (size_t i = 0; i < r->count; i++) {
        struct member *m = r->members[i];
        if (m->s.coordinator == coordinator && memcmp(m->s.id.b + 8, id->b + 8, 8) != 0 &&
            uuid_ticks(bytes_of(m->s.id.b, sizeof m->s.id.b)) < ticks) {
            m->ended = true;
            m->lease.us = 0;
        }
    }
}

/* Nothing is purged from here on, until the cut-off is agreed on. */
static enum repair_step prepare(struct repair_replica *r, struct now now, uint16_t from,
                                const struct schema *schema, const struct repair_message *m,
                                struct repair_ask *ask, err_t *err)
{
    struct member *x = find_member(r, &m->session);
    if (x != NULL && x->s.coordinator != from)
        return refuse(err, ERR_INVALID);
    if (x == NULL) {
        err_t wrong = table_check(schema, m);
        if (wrong != OK)
            return refuse(err, wrong);
        end_former_life(r, from, &m->session);
        if (repair_replica_is_busy(r, &m->table_id, m->ranges, m->ranges_count))
            return refuse(err, ERR_OVERLAPS);
        if (r->count == r->o.sessions_max)
            return refuse(err, ERR_OVERLOADED);
        x = member_new(m, from, now);
        r->members[r->count++] = x;
    }
    x->lease.us = now.mono.us + r->o.lease_us;
    /* Asked once more */
    if (x->holds)
        return refuse(err, OK);
    ask_begin(x, ASK_HOLD, ask);
    ask->asks_grid = m->asks_grid;
    return REPLICA_ASK;
}

/* The least horizon of the ranges. A higher one that some of them may have says nothing of the
 * others: what lies behind it may be missing there, and must be compared before the fact that this
 * session becomes lets it go. */
static int64_t horizon(const struct repair_replica *r, const struct member *m,
                       const struct schema *schema)
{
    const struct table *t = schema_table_by_id(schema, &m->s.table_id);
    int64_t least = INT64_MAX, frozen_s;
    if (t == NULL || r->horizon_of == NULL)
        return INT64_MIN;
    for (size_t i = 0; i < m->ranges_count; i++) {
        int64_t h =
            r->horizon_of(r->horizon_ctx, t, m->ranges[i].after, m->ranges[i].to, &frozen_s);
        least = h < least ? h : least;
    }
    return least;
}

static enum repair_step flush(struct repair_replica *r, struct now now, struct member *x,
                              const struct schema *schema, uint64_t round, struct repair_ask *ask,
                              err_t *err, struct buf *reply)
{
    if (x->flush.begun == 0)
        x->frozen_s = wall_s(now.wall); /* before it */
    enum repair_step step = poll(x, &x->flush, round, ASK_FLUSH, ask, err);
    if (step == REPLICA_REPLY && *err == OK)
        repair_put_flushed(reply, horizon(r, x, schema), x->frozen_s);
    return step;
}

static enum repair_step hold(struct member *x, int64_t cutoff_s, struct repair_ask *ask, err_t *err)
{
    if (x->flush.done == 0)
        return refuse(err, ERR_INVALID);
    if (x->full && (x->check.running || x->check.done == 0))
        return poll(x, &x->check, 1, ASK_CHECK, ask, err);
    if (x->full && x->check.err != OK)
        return refuse(err, x->check.err);
    if (x->holds)
        return refuse(err, cutoff_s == x->cutoff_s ? OK : ERR_INVALID);
    x->holds = true;
    x->cutoff_s = cutoff_s;
    ask_begin(x, ASK_HOLD, ask);
    return REPLICA_ASK;
}

static enum repair_step check(struct member *x, const struct repair_message *m,
                              struct repair_ask *ask, err_t *err)
{
    if (!covers_all(x, m))
        return refuse(err, ERR_INVALID);
    enum repair_step step = poll(x, &x->check, m->round, ASK_CHECK, ask, err);
    if (step == REPLICA_START) {
        ask->ranges = m->ranges;
        ask->ranges_count = m->ranges_count;
    }
    return step;
}

/* t: the session's table, or NULL if it is gone. */
static enum repair_step end(struct now now, struct member *x, const struct table *t,
                            const struct repair_message *m, struct repair_ask *ask, err_t *err)
{
    bool counts = m->well && x->holds && x->all_replicas;
    x->ended = true;
    x->lease = now.mono; /* repair_replica_expired() lets go of the rest */
    if (!counts)
        return refuse(err, OK);
    ask_begin(x, ASK_REPAIRED, ask);
    ask->frozen_s = m->frozen_s < x->frozen_s ? m->frozen_s : x->frozen_s;
    if (m->is_whole && t)
        ask->keyspace_id = horizon_keyspace_id(t->keyspace);
    ask->is_whole = m->is_whole && t;
    ask->began = x->s.began;
    return REPLICA_ASK;
}

static enum repair_step for_paxos(struct member *x, const struct repair_message *m,
                                  struct repair_ask *ask, err_t *err)
{
    if (x->s.preview || (m->kind != REPAIR_FLOORS && !x->holds))
        return refuse(err, ERR_INVALID);
    if (m->kind == REPAIR_ERASE)
        return poll(x, &x->erase, 1, ASK_ERASE, ask, err);
    if (m->kind == REPAIR_FLOORS) {
        ask_begin(x, ASK_FLOORS, ask);
        ask->floors = m->floors;
        return REPLICA_ASK;
    }
    enum repair_step step = poll(x, &x->settle, 1, ASK_SETTLE, ask, err);
    ask->floor_s = m->cutoff_s;
    return step;
}

/* What reads and heals: only once it is agreed what counts. */
static enum repair_step content(struct member *x, const struct repair_message *m,
                                struct repair_ask *ask, err_t *err)
{
    static const enum repair_ask_kind asks[] = {[REPAIR_SUMS] = ASK_SUMS,
                                                [REPAIR_ENTRIES] = ASK_ENTRIES,
                                                [REPAIR_ROWS] = ASK_ROWS,
                                                [REPAIR_HEAL] = ASK_HEAL,
                                                [REPAIR_LEAVES] = ASK_LEAVES,
                                                [REPAIR_TAKE] = ASK_TAKE,
                                                [REPAIR_TABLES] = ASK_TABLES,
                                                [REPAIR_DAMAGE] = ASK_DAMAGE,
                                                [REPAIR_RANGE_SUMS] = ASK_RANGE_SUMS,
                                                [REPAIR_RECENT_ENTRIES] = ASK_ENTRIES};
    bool within = true;
    bool writes = m->kind == REPAIR_HEAL || m->kind == REPAIR_TAKE;
    bool has_ranges = m->ranges_count > 0;
    if (!x->holds || (writes && x->s.preview))
        return refuse(err, ERR_INVALID);
    if (m->kind == REPAIR_SUMS)
        within = covers(x, m->bounds[0], m->bounds[m->bounds_count - 1]);
    else if (has_ranges)
        within = covers_all(x, m);
    else if (m->kind == REPAIR_TABLES)
        within = x->with_others;
    else if (m->kind != REPAIR_TAKE && m->kind != REPAIR_DAMAGE)
        within = m->token.value > INT64_MIN && covers(x, token_before(m->token), m->token);
    if (!within)
        return refuse(err, ERR_INVALID);
    ask_begin(x, asks[m->kind], ask);
    ask->bounds = m->bounds;
    ask->bounds_count = m->bounds_count;
    ask->tables = m->tables;
    ask->tables_count = m->tables_count;
    if (has_ranges) {
        ask->ranges = m->ranges;
        ask->ranges_count = m->ranges_count;
        ask->after = m->ranges[0].after;
        ask->to = m->ranges[m->ranges_count - 1].to;
    }
    ask->recent = m->recent;
    ask->has_failed = m->has_failed;
    ask->position = m->position;
    ask->bytes_max = m->bytes_max;
    ask->pk = m->pk;
    ask->token = m->token;
    ask->keys = m->keys_list;
    ask->keys_count = m->keys_count;
    ask->mutations = m->mutations;
    ask->receiver = m->receiver;
    return REPLICA_ASK;
}

static bool has_flushed_for(const struct repair_replica *r, const struct uuid *parent)
{
    for (size_t i = 0; i < r->flushed_count && i < FLUSHED_PARENTS; i++)
        if (uuid_equal(&r->flushed[i], parent))
            return true;
    return false;
}

void repair_replica_flushed(struct repair_replica *r, const struct uuid *parent)
{
    if (!has_flushed_for(r, parent))
        r->flushed[r->flushed_count++ % FLUSHED_PARENTS] = *parent;
}

/* It holds no purge and excludes no session: a sum that changes meanwhile merely differs. */
static enum repair_step current_sums(const struct repair_replica *r, const struct repair_message *m,
                                     struct repair_ask *ask)
{
    *ask = (struct repair_ask){.kind = ASK_FLUSH,
                               .session = m->session,
                               .table_id = m->table_id,
                               .incarnation = m->incarnation,
                               .ranges = m->ranges,
                               .ranges_count = m->ranges_count,
                               .horizon_s = m->cutoff_s,
                               .is_sessionless = true,
                               .skips_flush = has_flushed_for(r, &m->parent),
                               .parent = m->parent};
    return REPLICA_ASK;
}

enum repair_step repair_replica_request(struct repair_replica *r, struct now now, uint16_t from,
                                        const struct schema *schema, struct bytes request,
                                        struct repair_ask *ask, err_t *err, struct buf *reply)
{
    struct repair_message m;
    arena_reset(&r->arena);
    *err = OK;
    if (repair_message_decode(request, &r->arena, &m) != OK)
        return refuse(err, ERR_CORRUPT);
    if (m.kind == REPAIR_PREPARE)
        return prepare(r, now, from, schema, &m, ask, err);
    if (m.kind == REPAIR_CURRENT_SUMS)
        return current_sums(r, &m, ask);
    struct member *x = find_member(r, &m.session);
    /* To end what is not there is no mistake: it was ended before, or its lease was over. */
    if (x == NULL || x->s.coordinator != from)
        return refuse(err, m.kind == REPAIR_END && x == NULL ? OK : ERR_NOT_FOUND);
    x->lease.us = now.mono.us + r->o.lease_us;
    const struct table *t = schema_table_by_id(schema, &x->s.table_id);
    if (m.kind != REPAIR_END && (t == NULL || t->incarnation != x->incarnation))
        return refuse(err, t == NULL ? ERR_NOT_FOUND : ERR_STALE);
    switch (m.kind) {
    case REPAIR_FLUSH: return flush(r, now, x, schema, m.round, ask, err, reply);
    case REPAIR_HOLD: return hold(x, m.cutoff_s, ask, err);
    case REPAIR_CHECK: return check(x, &m, ask, err);
    case REPAIR_END: return end(now, x, t, &m, ask, err);
    case REPAIR_FLOORS:
    case REPAIR_SETTLE:
    case REPAIR_ERASE: return for_paxos(x, &m, ask, err);
    default: return content(x, &m, ask, err);
    }
}

void repair_replica_answer(const struct repair_ask *ask, const struct repair_answer *a,
                           struct buf *reply)
{
    if (a->err != OK)
        return;
    switch (ask->kind) {
    case ASK_HOLD: repair_put_prepared(reply, a->lacks, a->grid_bits); break;
    case ASK_SUMS:
    case ASK_RANGE_SUMS:
    case ASK_TABLES: repair_put_sums(reply, a->sums, repair_ask_sums(ask)); break;
    case ASK_ENTRIES: repair_put_entries(reply, a->more, a->position, a->bytes); break;
    case ASK_DAMAGE:
    case ASK_FLOORS: buf_put_bytes(reply, a->bytes); break;
    case ASK_ROWS: repair_put_rows(reply, a->done, a->bytes); break;
    case ASK_LEAVES: repair_put_leaves(reply, a->more, a->position, a->done, a->bytes); break;
    default: break;
    }
}

void repair_replica_finished(struct repair_replica *r, const struct uuid *session,
                             enum repair_ask_kind kind, err_t err)
{
    struct member *x = find_member(r, session);
    if (x == NULL)
        return;
    if (kind == ASK_HOLD) {
        x->holds = x->holds && err == OK;
        return;
    }
    struct task *t = kind == ASK_FLUSH    ? &x->flush
                     : kind == ASK_CHECK  ? &x->check
                     : kind == ASK_SETTLE ? &x->settle
                     : kind == ASK_ERASE  ? &x->erase
                                          : NULL;
    if (t == NULL || !t->running)
        return;
    t->running = false;
    t->done = t->begun;
    t->err = err;
}

/* --- Leases ----------------------------------------------------------------------------------- */

void repair_replica_lost(struct repair_replica *r, uint16_t coordinator, struct mono_us since)
{
    for (size_t i = 0; i < r->count; i++) {
        struct member *m = r->members[i];
        if (m->s.coordinator == coordinator && m->lease.us - r->o.lease_us < since.us)
            m->lease.us = 0;
    }
}

bool repair_replica_expired(struct repair_replica *r, struct now now, struct repair_ask *ask)
{
    member_free(r->gone);
    r->gone = NULL;
    for (size_t i = 0; i < r->count; i++) {
        struct member *m = r->members[i];
        if (m->lease.us > now.mono.us)
            continue;
        r->members[i] = r->members[--r->count];
        r->gone = m;
        ask_begin(m, ASK_RELEASE, ask);
        return true;
    }
    return false;
}

struct mono_us repair_replica_deadline(const struct repair_replica *r)
{
    struct mono_us due = MONO_NEVER;
    for (size_t i = 0; i < r->count; i++)
        if (r->members[i]->lease.us < due.us)
            due = r->members[i]->lease;
    return due;
}

size_t repair_replica_list(const struct repair_replica *r, struct repair_replica_session *out,
                           size_t max)
{
    size_t n = 0;
    for (size_t i = 0; i < r->count && n < max; i++)
        if (!r->members[i]->ended)
            out[n++] = r->members[i]->s;
    return n;
}
