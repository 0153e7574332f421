/* Purge horizons of one shard: see horizon.h.
 *
 * Of each table that was repaired, the ranges of tokens with the freeze of the last repair, as
 * sorted intervals that do not touch unless they say something else. A later fact is laid over what
 * is there, so of every token the latest freeze counts. There are at most INTERVALS_MAX a table:
 * then the two neighbours whose freezes are closest become one, with the earlier freeze, which only
 * purges later. */
#include "storage/horizon.h"

#include "cql/base/arena.h"
#include "cql/schema/expiry.h"
#include "cql/schema/rounds.h"

#include <stdlib.h>

/* CLOCKS_S: how far the clocks of nodes may be apart. */
enum { INTERVALS_MAX = 16384, CLOCKS_S = 3600 };

struct facts {
    struct uuid table_id;
    bool has_incarnation;
    uint64_t incarnation; /* of the schema that knew the table first */
    struct token_times freezes;
};

/* The Paxos state of a keyspace. */
struct votes {
    struct uuid rounds_id;
    int64_t floored_s; /* as in struct purge_records */
    bool is_reserved;
};

struct hold {
    struct uuid session, table_id;
    struct token after, to;
    int64_t horizon_s;
};

struct horizons {
    /* By the table's id: struct facts. later: what froze since horizons stand. */
    struct map tables, later;
    /* By the id of a table of rounds: struct facts, whose times are floors. */
    struct map floors;
    bool has_keyspaces; /* some of the ids are, or were, those of keyspaces */
    int64_t since_s;    /* INT64_MAX: they do not stand */
    bool is_clock_unsure;
    struct map voting; /* by a keyspace's name: struct votes. Both are in `names` */
    struct arena names;
    struct hold *holds;
    size_t holds_count, holds_cap;
};

struct horizons *horizons_new(void)
{
    struct horizons *h = xcalloc(1, sizeof *h);
    h->since_s = INT64_MAX;
    arena_init(&h->names, 256);
    return h;
}

static void facts_free(struct facts *f)
{
    token_times_free(&f->freezes);
    free(f);
}

static void tables_free(struct map *tables)
{
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(tables, &i));)
        facts_free(slot->value);
    map_free(tables);
    *tables = (struct map){0};
}

void horizons_free(struct horizons *h)
{
    if (h == NULL)
        return;
    tables_free(&h->tables);
    tables_free(&h->later);
    tables_free(&h->floors);
    map_free(&h->voting);
    arena_free(&h->names);
    free(h->holds);
    free(h);
}

static struct bytes id_bytes(const struct uuid *id)
{
    return bytes_of(id->b, sizeof id->b);
}

static void tables_copy(const struct map *tables, struct map *copy)
{
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(tables, &i));) {
        const struct facts *from = slot->value;
        struct facts *f = xmalloc(sizeof *f);
        *f = *from;
        f->freezes = (struct token_times){0};
        token_times_append_range(&f->freezes, &from->freezes, TOKEN_MIN, TOKEN_MAX);
        map_put(copy, id_bytes(&f->table_id), f);
    }
}

static void put_votes(struct horizons *h, struct bytes keyspace, struct votes votes)
{
    struct votes *kept = map_get(&h->voting, keyspace);
    if (kept == NULL) {
        kept = arena_new(&h->names, struct votes);
        map_put(&h->voting, arena_dup(&h->names, keyspace), kept);
    }
    *kept = votes;
}

void horizons_set_votes(struct horizons *h, struct bytes keyspace, const struct table *rounds)
{
    if (rounds)
        put_votes(h, keyspace,
                  (struct votes){rounds->id, rounds->purged.floored_s, table_is_reserved(rounds)});
    else
        map_del(&h->voting, keyspace);
}

struct horizons *horizons_copy(const struct horizons *h)
{
    struct horizons *copy = horizons_new();
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&h->voting, &i));)
        put_votes(copy, slot->key, *(const struct votes *)slot->value);
    copy->since_s = h->since_s;
    copy->is_clock_unsure = h->is_clock_unsure;
    copy->has_keyspaces = h->has_keyspaces;
    tables_copy(&h->tables, &copy->tables);
    tables_copy(&h->later, &copy->later);
    tables_copy(&h->floors, &copy->floors);
    if (h->holds_count) {
        copy->holds = xmalloc(h->holds_count * sizeof *h->holds);
        memcpy(copy->holds, h->holds, h->holds_count * sizeof *h->holds);
        copy->holds_count = copy->holds_cap = h->holds_count;
    }
    return copy;
}

/* --- Facts ------------------------------------------------------------------------------------ */

/* Such an id is this, and the token of the name. */
static const char keyspace_mark[8] = {'k', 'e', 'y', 's', 'p', 'a', 'c', 'e'};

static bool is_keyspace_id(const struct uuid *id)
{
    return memcmp(id->b, keyspace_mark, sizeof keyspace_mark) == 0;
}

struct uuid horizon_keyspace_id(struct bytes keyspace)
{
    struct uuid id;
    memcpy(id.b, keyspace_mark, sizeof keyspace_mark);
    store_be64(id.b + sizeof keyspace_mark, (uint64_t)token_of_key(keyspace).value);
    return id;
}

bool horizon_is_of_keyspace(const struct schema *schema, const struct uuid *id)
{
    const struct keyspace *ks;
    for (size_t i = 0; is_keyspace_id(id) && (ks = schema_next_keyspace(schema, &i));) {
        struct uuid its = horizon_keyspace_id(ks->name);
        if (uuid_equal(&its, id))
            return true;
    }
    return false;
}

static int64_t less(int64_t a, int64_t b)
{
    int64_t r;
    return __builtin_sub_overflow(a, b, &r) ? INT64_MIN : r;
}

/* Joins neighbours until there are few enough. What lies between two of them that do not touch was
 * never repaired, and stays so. */
static void bound(struct token_times *f)
{
    while (f->count > INTERVALS_MAX) {
        size_t best = f->count;
        uint64_t least = UINT64_MAX;
        for (size_t i = 0; i + 1 < f->count; i++) {
            int64_t a = f->items[i].time_s, b = f->items[i + 1].time_s;
            uint64_t apart = a < b ? (uint64_t)b - (uint64_t)a : (uint64_t)a - (uint64_t)b;
            if (f->items[i].to.value == f->items[i + 1].after.value && apart < least) {
                least = apart;
                best = i;
            }
        }
        if (best == f->count) { /* none touch: one is forgotten */
            f->count--;
            return;
        }
        struct token_time *x = &f->items[best];
        if (x[1].time_s < x[0].time_s)
            x[0].time_s = x[1].time_s;
        x[0].to = x[1].to;
        memmove(x + 1, x + 2, (f->count - best - 2) * sizeof *x);
        f->count--;
    }
}

static struct token_times *times_of(struct map *tables, const struct uuid *table_id)
{
    struct facts *f = map_get(tables, id_bytes(table_id));
    if (f == NULL) {
        f = xcalloc(1, sizeof *f);
        f->table_id = *table_id;
        map_put(tables, id_bytes(&f->table_id), f);
    }
    return &f->freezes;
}

static void add_fact(struct map *tables, const struct uuid *table_id, struct token_time x)
{
    struct token_times *freezes = times_of(tables, table_id);
    token_times_raise(freezes, &x, 1);
    bound(freezes);
}

void horizons_raise_floors(struct horizons *h, const struct table *rounds,
                           const struct token_times *floors)
{
    token_times_raise(times_of(&h->floors, &rounds->id), floors->items, floors->count);
}

void horizons_repaired(struct horizons *h, const struct uuid *table_id, struct token after,
                       struct token to, int64_t frozen_s)
{
    h->has_keyspaces |= is_keyspace_id(table_id);
    if (after.value < to.value)
        add_fact(h->since_s == INT64_MAX ? &h->tables : &h->later, table_id,
                 (struct token_time){after, to, frozen_s});
}

/* Facts that froze at that time or later go from one to the other. */
static void move_facts(struct map *from, struct map *to, int64_t since_s)
{
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(from, &i));) {
        struct facts *f = slot->value;
        struct token_times *t = &f->freezes;
        size_t left = 0;
        for (size_t k = 0; k < t->count; k++)
            if (t->items[k].time_s >= since_s)
                add_fact(to, &f->table_id, t->items[k]);
            else
                t->items[left++] = t->items[k];
        t->count = left;
    }
}

void horizons_stand(struct horizons *h, int64_t since_s)
{
    if (since_s == h->since_s)
        return;
    h->since_s = since_s;
    if (since_s == INT64_MAX) {
        move_facts(&h->later, &h->tables, INT64_MIN);
        tables_free(&h->later);
    } else {
        move_facts(&h->tables, &h->later, less(since_s, CLOCKS_S));
    }
}

void horizons_doubt_clock(struct horizons *h, bool is_unsure)
{
    h->is_clock_unsure = is_unsure;
}

static void tables_forget(struct map *tables, const struct schema *schema)
{
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(tables, &i));) {
        struct facts *f = slot->value;
        const struct table *t = schema_table_by_id(schema, &f->table_id);
        if (t && !f->has_incarnation) {
            f->has_incarnation = true;
            f->incarnation = t->incarnation;
        }
        if (t ? f->incarnation == t->incarnation : horizon_is_of_keyspace(schema, &f->table_id))
            continue;
        map_del(tables, id_bytes(&f->table_id));
        facts_free(f);
    }
}

void horizons_forget(struct horizons *h, const struct schema *schema)
{
    tables_forget(&h->tables, schema);
    tables_forget(&h->later, schema);
    tables_forget(&h->floors, schema);
}

/* --- Holds ------------------------------------------------------------------------------------ */

void horizons_hold(struct horizons *h, const struct uuid *session, const struct uuid *table_id,
                   struct token after, struct token to, int64_t horizon_s)
{
    if (h->holds_count == h->holds_cap) {
        h->holds_cap = h->holds_cap ? 2 * h->holds_cap : 8;
        h->holds = xrealloc(h->holds, h->holds_cap * sizeof *h->holds);
    }
    h->holds[h->holds_count++] = (struct hold){*session, *table_id, after, to, horizon_s};
}

bool horizons_are_held(const struct horizons *h, const struct uuid *table_id)
{
    for (size_t i = 0; i < h->holds_count; i++)
        if (uuid_equal(&h->holds[i].table_id, table_id))
            return true;
    return false;
}

void horizons_release(struct horizons *h, const struct uuid *session)
{
    size_t kept = 0;
    for (size_t i = 0; i < h->holds_count; i++)
        if (!uuid_equal(&h->holds[i].session, session))
            h->holds[kept++] = h->holds[i];
    h->holds_count = kept;
}

/* --- Horizons --------------------------------------------------------------------------------- */

/* In system_traces, which has no grace either, nothing is ever deleted: it expires, on all replicas
 * alike. */
static bool only_expires(const struct table *t)
{
    return t->ks->is_system && t->options.gc_grace_seconds == 0;
}

bool table_purges_by_time(const struct table *t)
{
    return !table_gc_goes_by_repair(t) || table_is_local(t) || only_expires(t) ||
           replication_factor_total(&t->ks->replication) <= 1;
}

/* Of votes only witnesses of transactions are deleted, one for each, and one that comes back does
 * no harm. */
static bool goes_by_time(const struct table *t)
{
    return table_purges_by_time(t) || table_is_rounds(t);
}

static int64_t horizon_by_clock(const struct table *t, int64_t now_s)
{
    if (!goes_by_time(t))
        return INT64_MIN;
    if (table_is_rounds(t) || !gc_traits(&t->options)->has_grace)
        return now_s;
    return table_never_purges(t) ? INT64_MIN : less(now_s, t->options.gc_grace_seconds);
}

/* Of a table that acts by time. */
static int64_t horizon_by_time(const struct horizons *h, const struct table *t, int64_t now_s)
{
    return horizon_by_clock(t, now_s > h->since_s && !table_is_local(t) ? h->since_s : now_s);
}

static int64_t horizon_by_repair(const struct table *t, int64_t frozen_s)
{
    if (frozen_s == INT64_MIN)
        return INT64_MIN;
    return less(less(frozen_s, t->options.gc_grace_seconds),
                t->options.tombstone_gc.propagation_delay_s);
}

static int64_t horizon_by_mode(const struct horizons *h, const struct table *t, int64_t frozen_s,
                               int64_t now_s)
{
    return t->ks->spares_epoch ? INT64_MIN
           : goes_by_time(t)   ? horizon_by_time(h, t, now_s)
                               : horizon_by_repair(t, frozen_s);
}

int64_t horizon_of_anyone(const struct table *t, int64_t now_s)
{
    return goes_by_time(t) ? horizon_by_clock(t, now_s) : horizon_by_repair(t, now_s);
}

/* The earliest freeze that is recorded in a range under an id, INT64_MIN if some of it has none. */
static int64_t least_freeze_of(const struct map *tables, const struct uuid *id, struct token after,
                               struct token to)
{
    const struct facts *f = map_get(tables, id_bytes(id));
    return f ? token_times_least(&f->freezes, after, to) : INT64_MIN;
}

/* Returns the Paxos state that may write rows which the table's tombstones hide, or NULL. */
static const struct votes *votes_of(const struct horizons *h, const struct table *t)
{
    return __builtin_expect(h->voting.count == 0, 1) || t->kind == TABLE_KIND_CHANGE_LOG
               ? NULL
               : map_get(&h->voting, t->keyspace);
}

static bool goes_by_floor(const struct votes *v, const struct table *t)
{
    return v && (v->floored_s || v->is_reserved) && !table_is_rounds(t);
}

/* A proposal above the floor may carry one that is not late yet. */
static int64_t floor_margin_s(const struct table *t)
{
    return ROUNDS_LATE_S + purge_skew_s(t);
}

/* Returns the highest horizon that Paxos allows in (after, to]. */
static int64_t paxos_limit(const struct horizons *h, const struct table *t, struct token after,
                           struct token to, int64_t now_s)
{
    const struct votes *v = votes_of(h, t);
    if (v == NULL)
        return INT64_MAX;
    if (!goes_by_floor(v, t) || now_s < v->floored_s)
        return less(now_s, ROUNDS_AGAIN_S + ROUNDS_CLOCKS_S);
    /* The metadata log may have recorded the first use long ago, without this node. */
    if (v->is_reserved)
        return INT64_MIN;
    int64_t floor_s = least_freeze_of(&h->floors, &v->rounds_id, after, to);
    if (!floor_limits_purges(floor_s, v->floored_s)) {
        int64_t reached_s = v->floored_s - ROUNDS_AGAIN_S - ROUNDS_CLOCKS_S;
        return reached_s > 0 ? reached_s : INT64_MIN;
    }
    /* A purge does not see what was written after now_s. Only late writes bring their
     * tombstones. */
    int64_t merged_s = now_s - ROUNDS_LATE_S;
    return (floor_s < merged_s ? floor_s : merged_s) - floor_margin_s(t);
}

/* Lowers the horizon of a token to that limit. */
static int64_t within(const struct horizons *h, const struct table *t, struct token token,
                      int64_t horizon_s, int64_t now_s)
{
    int64_t limit_s = paxos_limit(h, t, token_before(token), token, now_s);
    return horizon_s < limit_s ? horizon_s : limit_s;
}

/* By the repairs of the table, or by those of its keyspace if that is later. */
static int64_t least_freeze(const struct horizons *h, const struct map *tables,
                            const struct table *t, struct token after, struct token to)
{
    int64_t own = least_freeze_of(tables, &t->id, after, to);
    if (!h->has_keyspaces)
        return own;
    struct uuid id = horizon_keyspace_id(t->keyspace);
    int64_t of_all = least_freeze_of(tables, &id, after, to);
    return of_all > own ? of_all : own;
}

static int64_t horizon_of_token(const struct horizons *h, const struct table *t, struct token token,
                                int64_t now_s)
{
    bool has_facts = h->tables.count && token.value != INT64_MIN && !goes_by_time(t);
    return horizon_by_mode(
        h, t, has_facts ? least_freeze(h, &h->tables, t, token_before(token), token) : INT64_MIN,
        now_s);
}

int64_t horizon_of_expiry(const struct horizons *h, int64_t now_s)
{
    enum { CLOCKS_DIFFER_S = 60 };
    return h->is_clock_unsure ? INT64_MIN : now_s - CLOCKS_DIFFER_S;
}

/* Raises a horizon to what is outlived. That depends on nothing but the clock. */
static int64_t or_outlived(const struct horizons *h, const struct table *t, int64_t horizon_s,
                           int64_t now_s)
{
    int64_t outlived_s = table_outlived_s(t, now_s);
    return outlived_s > horizon_s && !h->is_clock_unsure ? outlived_s : horizon_s;
}

static int64_t horizon_by_grace(const struct horizons *h, const struct table *t, struct token token,
                                int64_t now_s)
{
    return within(h, t, token, horizon_of_token(h, t, token, now_s), now_s);
}

int64_t horizon_at(const struct horizons *h, const struct table *t, struct token token,
                   int64_t now_s)
{
    return or_outlived(h, t, horizon_by_grace(h, t, token, now_s), now_s);
}

static int64_t below_holds(const struct horizons *h, const struct table *t, struct token token,
                           int64_t horizon_s)
{
    for (size_t i = 0; i < h->holds_count; i++) {
        const struct hold *x = &h->holds[i];
        if (x->horizon_s < horizon_s && token.value > x->after.value &&
            token.value <= x->to.value && uuid_equal(&x->table_id, &t->id))
            horizon_s = x->horizon_s;
    }
    return horizon_s;
}

/* True if a write from before the grace period, such as an old hint, may be in a memtable. */
static bool awaits_merge(const struct table *t, int64_t merged_s)
{
    return merged_s == INT64_MIN || (t->purged.shortened_s && merged_s < t->purged.shortened_s);
}

int64_t horizon_for_purge(const struct horizons *h, const struct table *t, struct token token,
                          int64_t merged_s, int64_t now_s)
{
    int64_t horizon_s =
        awaits_merge(t, merged_s) ? INT64_MIN : horizon_by_grace(h, t, token, merged_s);
    return below_holds(h, t, token, or_outlived(h, t, horizon_s, now_s));
}

int64_t horizon_forced(const struct horizons *h, const struct table *t, struct token token,
                       int64_t forced_s, int64_t now_s)
{
    if (h->since_s != INT64_MAX || t->ks->spares_epoch)
        return INT64_MIN;
    return below_holds(h, t, token, within(h, t, token, forced_s, now_s));
}

bool horizon_is_held(const struct horizons *h, const struct table *t, struct token token)
{
    return below_holds(h, t, token, INT64_MAX) != INT64_MAX;
}

static struct kept_cause kept_until(enum kept_reason reason, int64_t gone_s, int64_t wait_s)
{
    return (struct kept_cause){reason, gone_s < INT64_MAX - wait_s ? gone_s + wait_s : INT64_MAX};
}

struct kept_cause horizon_why_limited(const struct horizons *h, const struct table *t,
                                      struct token token, int64_t gone_s, int64_t now_s)
{
    if ((h->since_s != INT64_MAX && !table_is_local(t)) || t->ks->spares_epoch)
        return (struct kept_cause){KEPT_STANDING, 0};
    if (within(h, t, token, gone_s, now_s) < gone_s)
        return goes_by_floor(votes_of(h, t), t)
                   ? kept_until(KEPT_FLOOR, gone_s, floor_margin_s(t))
                   : kept_until(KEPT_VOTES, gone_s, ROUNDS_AGAIN_S + ROUNDS_CLOCKS_S);
    return (struct kept_cause){horizon_is_held(h, t, token) ? KEPT_HELD : KEPT_RECENT, 0};
}

struct kept_cause horizon_why_kept(const struct horizons *h, const struct table *t,
                                   struct token token, int64_t gone_s, bool is_lapsed,
                                   int64_t now_s)
{
    int64_t frozen_s = INT64_MIN;
    if (table_never_purges(t))
        return (struct kept_cause){KEPT_DISABLED, 0};
    if (t->purged.ttl.proven_s && table_outlived_s(t, now_s) < gone_s)
        return kept_until(KEPT_TTL, gone_s, table_outlived_after_s(t));
    if (t->purged.ttl.proven_s)
        return (struct kept_cause){h->is_clock_unsure             ? KEPT_STANDING
                                   : horizon_is_held(h, t, token) ? KEPT_HELD
                                                                  : KEPT_RECENT,
                                   0};
    if (goes_by_time(t) && horizon_by_clock(t, now_s) < gone_s)
        return kept_until(KEPT_GRACE, gone_s, -horizon_by_clock(t, 0));
    if (token.value > INT64_MIN)
        frozen_s = horizon_repaired_s(h, t, token_before(token), token);
    if (!goes_by_time(t) && horizon_by_repair(t, frozen_s) < gone_s)
        return kept_until(is_lapsed ? KEPT_REPAIR : KEPT_GRACE_REPAIR, gone_s,
                          -horizon_by_repair(t, 0));
    return horizon_why_limited(h, t, token, gone_s, now_s);
}

int64_t horizon_repaired_s(const struct horizons *h, const struct table *t, struct token after,
                           struct token to)
{
    int64_t least = least_freeze(h, &h->tables, t, after, to);
    int64_t later = least_freeze(h, &h->later, t, after, to);
    return later > least ? later : least;
}

int64_t horizon_of_range(const struct horizons *h, const struct table *t, struct token after,
                         struct token to, int64_t now_s, int64_t *frozen_s)
{
    int64_t least = least_freeze(h, &h->tables, t, after, to);
    if (frozen_s)
        *frozen_s = horizon_repaired_s(h, t, after, to);
    int64_t horizon_s = horizon_by_mode(h, t, least, now_s);
    int64_t limit_s = paxos_limit(h, t, after, to, now_s);
    return or_outlived(h, t, horizon_s < limit_s ? horizon_s : limit_s, now_s);
}

bool horizon_has_passed(const struct horizons *h, const struct table *t, struct token after,
                        struct token to, int64_t merged_s, int64_t time_s)
{
    return !awaits_merge(t, merged_s) && horizon_of_range(h, t, after, to, merged_s, NULL) > time_s;
}

bool horizon_waits_for_floor(const struct horizons *h, const struct table *t, struct token after,
                             struct token to, int64_t now_s)
{
    const struct uuid ids[] = {t->id, horizon_keyspace_id(t->keyspace)};
    int64_t frozen_s = INT64_MIN;
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
        const struct facts *f = map_get(&h->tables, id_bytes(&ids[i]));
        int64_t latest_s = f ? token_times_greatest(&f->freezes, after, to) : INT64_MIN;
        frozen_s = latest_s > frozen_s ? latest_s : frozen_s;
    }
    return goes_by_floor(votes_of(h, t), t) &&
           paxos_limit(h, t, after, to, now_s) < horizon_by_mode(h, t, frozen_s, now_s);
}

bool horizon_forced_waits(const struct horizons *h, const struct table *t, struct token token,
                          int64_t now_s)
{
    int64_t forced_s = table_forced_purge(t, token.value).horizon_s;
    return goes_by_floor(votes_of(h, t), t) && within(h, t, token, forced_s, now_s) < forced_s;
}

int64_t horizon_frozen_s(const struct horizons *h, const struct uuid *id, struct token after,
                         struct token to)
{
    int64_t least = least_freeze_of(&h->tables, id, after, to);
    int64_t later = least_freeze_of(&h->later, id, after, to);
    return later > least ? later : least;
}
