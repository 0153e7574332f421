/* The purge: a slow walk over the level, one LMDB transaction a step (store.h has the contract,
 * merge.h the purge of a partition). On its way it makes what tables lack: entries of indexes,
 * hash trees, and blocks as they should be (chores.h). Some walks end with a scrub (scrub.h). When
 * much has expired, the walk is interrupted by an early pass (early_purge.h). */
#include "storage/jobs/flush_priv.h"

#include "storage/jobs/chores.h"
#include "storage/jobs/early_purge.h"
#include "storage/jobs/kept.h"
#include "storage/jobs/large.h"
#include "storage/jobs/leaf_check.h"
#include "storage/jobs/patching.h"
#include "storage/jobs/purge_state.h"
#include "storage/jobs/scrub.h"
#include "storage/jobs/table_merge.h"

#include <stdlib.h>

/* Of a step that builds an index, as each has to be synced. */
enum { BUILD_SCALE = 4 };
enum { SCRUB_STEP_BYTES = 4 << 20 };

/* Nothing tells that an index lacks an entry, and a few stale entries start no refresh. So indexes
 * are refreshed after so many walks. A walk over a large shard takes days. */
enum { WALKS_OF_REFRESH = 64, LARGE_WALKS_OF_REFRESH = 4, LARGE_GIB = 4 };

/* A walk over much data takes hours, longer than some processes live. So its place outlives them,
 * as of at most so long ago, and the next process begins there. What a short walk does is done
 * again instead: nothing is written for it. Versions that do not know the place begin at the first
 * table. */
enum { PLACE_KEPT_US = 300 * 1000000, PLACE_BYTES = 16 };
#define PLACE_KEY "purge/place"

#define MORTAL_KEY "purge/mortal"

/* Less that may have expired is not worth a walk before its time. */
enum { MORTAL_BYTES_MIN = 4 << 20 };
/* An early pass begins when one of so many parts of the level can be purged. */
enum { MORTAL_PARTS = 8 };

struct purge_job {
    struct store *store;
    struct schema *schema;     /* while running */
    struct horizons *horizons; /* likewise */
    struct table_counters counters;
    bool has_passed_tables, finished;
    int64_t wall_s, now_s;   /* the latter is store_purge_time_s() */
    struct catalogue tables; /* copies */
    /* Where it began: it goes to the last table, and from the first one on to there. */
    struct purge_place from;
    bool in_second_part;
    bool has_begun; /* with some table */
    uint32_t at;    /* slot */
    bool has_position;
    struct token token;
    struct buf pk; /* of the partition in hand, or the last one done */
    bool in_partition;
    struct merge_position position;
    uint64_t changed;
    struct leaf_check build; /* of a tree that is not there */
    uint64_t heals;          /* of the store, when its leaf in hand was begun */
    struct large_list large;
    struct buf kept;
    /* As of the turn's begin. `indexes` is NULL unless builds have the turn. */
    enum index_work index_work;
    err_t blocked_by; /* the reason for INDEX_WORK_BLOCKED */
    struct index_turn *indexes;
    uint32_t walk; /* how often a walk was at the last table */
    struct mono_us now, place_kept;
    struct chores_asks asks;
    enum store_renewal renewal; /* of each table, when it is purged */
    struct scrub scrub;
    /* The time as of which the walk began to purge all tables. */
    int64_t begun_s;
    /* True while the early pass has the steps. */
    bool is_early;
    struct early_purge early;
};

/* Where the process before was, if it told; a place that makes no sense is none. */
static struct purge_place place_load(struct store *s)
{
    struct purge_place p = {.token = TOKEN_MIN};
    struct arena a;
    struct bytes value;
    arena_init(&a, 0);
    if (store_state_get(s, bytes_str(PLACE_KEY), &a, &value) == OK && value.n == PLACE_BYTES)
        p = (struct purge_place){.walk = load_be32(value.p),
                                 .slot = load_be32(value.p + 4),
                                 .token = {(int64_t)load_be64(value.p + 8)}};
    arena_free(&a);
    return p;
}

/* Returns where the next walk begins. */
static struct purge_place first_place(struct store *s)
{
    if (!s->purge->place_is_known)
        s->purge->place = place_load(s);
    s->purge->place_is_known = true;
    return s->purge->place;
}

/* The token from which on the table in hand is still to be gone over. */
static struct token token_at(const struct purge_job *j)
{
    if (j->has_position)
        return j->token;
    return !j->in_second_part && j->at == j->from.slot ? j->from.token : TOKEN_MIN;
}

static err_t place_keep(const struct purge_job *j, struct kv_txn *txn)
{
    uint8_t value[PLACE_BYTES];
    store_be32(value, j->walk);
    store_be32(value + 4, j->at);
    store_be64(value + 8, (uint64_t)token_at(j).value);
    return store_state_put_in(txn, bytes_str(PLACE_KEY), bytes_of(value, sizeof value));
}

static bool all_is_merged(const struct store *s)
{
    return memtable_is_empty(s->active) && !s->frozen && s->copied.n == 0;
}

/* A tombstone may cover what is in the memtable only. Those that could be purged when all older
 * writes had been flushed may go: what came since and is older still was refused. */
int64_t store_purge_time_s(const struct store *s, int64_t now_s)
{
    return all_is_merged(s) ? now_s : s->merged_s;
}

/* Returns the expired bytes that are worth an early pass. */
static uint64_t bytes_worth_pass(const struct store *s)
{
    uint64_t bytes = s->purge->stored_bytes / MORTAL_PARTS;
    return bytes > MORTAL_BYTES_MIN ? bytes : MORTAL_BYTES_MIN;
}

/* The threshold is below that of an early pass, so that the sweep comes first and saves the pass if
 * it rewrites the level anyway. If the pass came first, it has removed its bytes from the
 * estimate. */
bool store_expiry_wants_sweep(const struct store *s, const struct run_list *l, int64_t now_s)
{
    const struct mortal *m = &s->purge->mortal;
    int64_t since_s = l->runs[0].made_s, early_s = s->purge->early_s;
    return (since_s < early_s && early_s <= now_s) ||
           mortal_due_bytes(m, now_s) >= mortal_due_bytes(m, since_s) + bytes_worth_pass(s) / 3 * 2;
}

/* True if an early pass as of that time would purge enough. */
static bool much_has_expired(const struct store *s, int64_t time_s)
{
    return mortal_due_bytes(&s->purge->mortal, time_s) >= bytes_worth_pass(s);
}

bool store_wants_walk(struct store *s, struct now now)
{
    if (chores_are_wanted(s) || store_indexes_want_walk(s) || s->purge->is_early)
        return true;
    if (s->purge->awaits_indexes)
        return store_index_work(s) != INDEX_WORK_WAITING;
    if (s->purge->mortal.count == 0 || !much_has_expired(s, wall_s(now.wall)))
        return false;
    if (much_has_expired(s, store_purge_time_s(s, wall_s(now.wall))))
        return true;
    if (!s->frozen) /* it has expired since the last flush */
        store_flush_for_purge(s);
    return false;
}

static void begin_early_pass(struct store *s, struct purge_job *j)
{
    if (j->is_early || s->purge->is_rewound || !much_has_expired(s, j->now_s))
        return;
    s->purge->early_s = j->wall_s;
    mortal_remove_due(&s->purge->mortal, j->now_s);
    early_purge_enter(&j->early, 0);
    s->purge->is_early = j->is_early = true;
}

struct purge_job *store_purge_begin(struct store *s, struct now now, int64_t lag_s)
{
    struct purge_job *j = s->purge->job;
    if (!s->schema || store_is_busy(s))
        return NULL;
    if (!j) {
        s->purge->job = j = xcalloc(1, sizeof *j);
        j->store = s;
        j->large.is_whole = true;
        s->purge->numbers.last_begun++;
        j->from = first_place(s);
        j->at = j->from.slot;
        j->walk = j->from.walk;
        j->place_kept = now.mono;
        j->renewal = s->purge->renewal;
        s->purge->renewal = RENEW_NOTHING;
        s->purge->at = j->from;
        j->begun_s = store_purge_time_s(s, wall_s(now.wall));
        if (now.mono.us < s->purge->scrub_due.us)
            j->scrub.part = SCRUB_DONE;
        else
            s->purge->scrub_due.us = now.mono.us + (int64_t)SCRUB_PERIOD_S * 1000000;
    }
    j->asks = s->purge->asks;
    s->purge->asks = (struct chores_asks){0};
    s->purge->anew_out = j->asks.slots.n > 0;
    if (!s->purge->needs_upkeep)
        j->asks.looked_at = UINT32_MAX;
    j->now = now.mono;
    j->large.bounds = s->large.bounds;
    j->schema = schema_ref(s->schema);
    j->horizons = flush_horizons(s);
    j->wall_s = wall_s(now.wall);
    /* Queries wait for a new index. A refresh waits for the upkeep of blocks, as a purge does. */
    j->index_work = store_index_work(s);
    j->blocked_by = s->disk_pressures ? ERR_DISK_FULL : s->runs.throttle.job_err;
    if (j->blocked_by == OK)
        j->blocked_by = store_vectors_failure(s);
    if (j->index_work >= (s->purge->needs_upkeep ? INDEX_WORK_BUILD : INDEX_WORK_REFRESH))
        j->indexes = index_turn_begin(s, j->index_work, horizon_of_expiry(j->horizons, j->wall_s));
    j->now_s = store_purge_time_s(s, wall_s(now.wall));
    begin_early_pass(s, j);
    if (!all_is_merged(s) && !j->has_begun && s->merged_s <= wall_s(now.wall) - lag_s)
        store_flush_for_purge(s); /* one flush a walk, between its steps */
    catalogue_copy(&j->tables, &s->tables);
    store_take_turn(s);
    return j;
}

uint64_t store_take_rewritten(struct store *s)
{
    uint64_t pages = s->purge->pages_rewritten;
    s->purge->pages_rewritten = 0;
    return pages;
}

bool purge_job_keeps_turn(const struct purge_job *j)
{
    return j->build.in_leaf;
}

bool purge_job_is_waiting(const struct purge_job *j)
{
    return j->store->purge->awaits_indexes && j->index_work == INDEX_WORK_WAITING && !j->is_early;
}

static void purge_job_free(struct purge_job *j)
{
    if (!j)
        return;
    table_counters_free(&j->counters);
    large_cut(&j->large, 0);
    catalogue_free(&j->tables);
    leaf_check_free(&j->build);
    early_purge_free(&j->early);
    buf_free(&j->kept);
    buf_free(&j->pk);
    buf_free(&j->position.ck);
    buf_free(&j->asks.slots);
    free(j);
}

struct purge_state *purge_state_new(void)
{
    return xcalloc(1, sizeof(struct purge_state));
}

void purge_state_free(struct purge_state *p)
{
    purge_job_free(p->job);
    buf_free(&p->kept);
    buf_free(&p->asks.slots);
    free(p);
}

void store_add_mortal(struct store *s, const struct mortal *m)
{
    mortal_add_all(&s->purge->mortal, m);
}

err_t store_mortal_put(const struct store *s, const struct mortal *more, struct kv_txn *txn)
{
    struct mortal all = s->purge->mortal;
    struct buf b = {0};
    mortal_add_all(&all, more);
    for (size_t i = 0; i < all.count; i++) {
        buf_be64(&b, (uint64_t)all.groups[i].due_s);
        buf_be64(&b, all.groups[i].bytes);
    }
    err_t err = store_state_put_in(txn, bytes_str(MORTAL_KEY), b.n ? buf_bytes(&b) : bytes_str(""));
    buf_free(&b);
    return err;
}

void store_mortal_load(struct store *s)
{
    struct arena a;
    struct bytes value;
    arena_init(&a, 0);
    if (store_state_get(s, bytes_str(MORTAL_KEY), &a, &value) == OK)
        for (; value.n >= 16; value = bytes_skip(value, 16))
            mortal_add(&s->purge->mortal, (int64_t)load_be64(value.p), load_be64(value.p + 8));
    arena_free(&a);
}

void store_remove_mortal(struct store *s, uint64_t bytes, int64_t now_s)
{
    mortal_remove(&s->purge->mortal, bytes, now_s);
}

bool store_walk_awaits_indexes(const struct store *s)
{
    return s->purge->awaits_indexes;
}

static void await_indexes(struct store *s, struct purge_job *j)
{
    uint32_t walks =
        s->purge->stored_bytes >> 30 < LARGE_GIB ? WALKS_OF_REFRESH : LARGE_WALKS_OF_REFRESH;
    if (j->renewal != RENEW_NOTHING || j->walk % walks == 0)
        store_refresh_indexes(s, NULL, j->renewal);
    s->purge->awaits_indexes = true;
}

static void end_walk(struct store *s)
{
    s->purge->awaits_indexes = s->purge->is_early = s->purge->is_rewound = false;
    purge_job_free(s->purge->job);
    s->purge->job = NULL;
}

err_t store_purge_end(struct store *s, struct purge_job *j)
{
    ensure(s->purge->job == j);
    if (j->scrub.damaged_index)
        store_rebuild_index(s, j->scrub.damaged_index);
    if (j->scrub.damaged_run) /* a sweep is then due at once */
        j->scrub.damaged_run->is_damaged = true;
    j->scrub.damaged_run = NULL;
    s->purge->pages_rewritten += j->scrub.rewritten;
    j->scrub.rewritten = j->scrub.damaged_index = 0;
    store_give_turn(s);
    flush_counters_take(s, &j->counters);
    large_move(&s->large, &j->large);
    schema_unref(j->schema);
    horizons_free(j->horizons);
    catalogue_free(&j->tables);
    leaf_check_restart(&j->build);
    chores_give_back(s, &j->asks);
    s->purge->at = (struct purge_place){.slot = j->at, .token = token_at(j)};
    s->purge->is_early = j->is_early;
    /* Counts as committed, whatever the last step did. */
    err_t err = store_tables_load(s);
    index_turn_end(j->indexes);
    j->indexes = NULL;
    if (j->has_passed_tables && !s->purge->awaits_indexes)
        await_indexes(s, j);
    if (j->finished) {
        mortal_remove_due(&s->purge->mortal, j->begun_s);
        s->purge->place.walk = j->walk;
        s->purge->numbers.last_completed = s->purge->numbers.last_begun;
        s->purge->kept.n = 0;
        buf_put_bytes(&s->purge->kept, buf_bytes(&j->kept));
        end_walk(s);
    }
    store_indexes_look(s);
    return err;
}

void store_purge_rewind(struct store *s)
{
    struct purge_job *j = s->purge->job;
    ensure(!store_is_busy(s));
    uint32_t walk = j ? j->walk : first_place(s).walk;
    if (j && j->scrub.part != SCRUB_DONE)
        s->purge->scrub_due.us = 0; /* the next walk takes over the daily scrub */
    s->purge->place = (struct purge_place){.walk = walk, .token = TOKEN_MIN};
    end_walk(s);
    s->purge->is_rewound = true;
}

struct walk_numbers store_walk_numbers(const struct store *s)
{
    return s->purge->numbers;
}

struct purge_progress store_purge_progress(const struct store *s)
{
    struct purge_progress p = store_index_progress(s);
    for (uint32_t i = 0; s->purge->job && i < s->tables.cap; i++) {
        const struct level_table *t = s->tables.by_slot[i];
        const struct table *table = t ? flush_live_table(s->schema, t) : NULL;
        if (table && t->blocks.repacks)
            return (struct purge_progress){table->base ? table->base : table, WALK_REPACKS,
                                           t->blocks.repacked};
        if (table && t->filter.state >= FILTER_BUILDING)
            return (struct purge_progress){table->base ? table->base : table, WALK_BUILDS_FILTER,
                                           (uint8_t)t->filter.progress};
        if (table == NULL || table->base || p.table || i < s->purge->at.slot)
            continue;
        p.table = table;
        if (i == s->purge->at.slot)
            p.parts = (uint8_t)(tree_leaf(s->purge->at.token) / (TREE_LEAVES / PURGE_PARTS));
    }
    return p;
}

/* The partition to go on with. ERR_NOT_FOUND: the table is done. */
static err_t purge_next(struct purge_job *j, const struct level_view *v,
                        struct level_partition *out)
{
    bool found;
    if (!j->in_partition)
        return purge_find_partition(v, token_at(j),
                                    j->has_position ? buf_bytes(&j->pk) : BYTES_NULL, out);
    out->token = j->token;
    out->pk = buf_bytes(&j->pk);
    return level_prefix_find(v, j->token, out->pk, &out->prefix, &found);
}

/* True if the walk is back where it began, with this partition of the table at hand. */
static bool is_round(const struct purge_job *j, struct token next)
{
    return j->in_second_part &&
           (j->at > j->from.slot || (j->at == j->from.slot && next.value >= j->from.token.value));
}

static struct merge_rules rules_of(struct purge_job *j, const struct table *table)
{
    struct merge_rules rules = flush_rules(table, j->wall_s, &j->counters);
    rules.merged_s = j->now_s;
    rules.runs = catalogue_runs(&j->tables, table);
    return rules;
}

static err_t purge_table(struct purge_job *j, struct level_writer *w, const struct table *table,
                         uint64_t work_max, uint64_t *work, bool *table_done)
{
    struct merge_rules rules = rules_of(j, table);
    rules.measures = true;
    kv_cursor_walks(w->view.map.kv);
    while (merge_has_room(w, *work, work_max)) {
        struct level_partition p;
        err_t err = purge_next(j, &w->view, &p);
        if (err == ERR_NOT_FOUND || (err == OK && !j->in_partition && is_round(j, p.token))) {
            *table_done = true;
            return OK;
        }
        TRY(err);
        if (!j->in_partition) {
            j->token = p.token;
            j->pk.n = 0;
            buf_put_bytes(&j->pk, p.pk);
            j->in_partition = j->has_position = true;
            j->position.phase = MERGE_BEGIN;
        }
        p.pk = buf_bytes(&j->pk);
        bool done;
        rules.horizon_s =
            horizon_for_purge(j->horizons, table, p.token, rules.merged_s, rules.now_s);
        TRY(purge_partition(w, &rules, &p, &j->position, work_max, work, &done));
        if (done) {
            j->in_partition = false;
            large_note(&j->large, table, p.pk, &j->position.extent);
            kept_add_partition(&j->kept, j->horizons, &rules, p.token, &j->position.extent);
        }
    }
    return OK;
}

/* Before it is purged a table gets a hash tree, if it is of a directory of before or its
 * buckets have changed. */
static err_t build_tree(struct purge_job *j, struct level_writer *w, const struct table *table,
                        uint64_t work_max)
{
    struct leaf_check *c = &j->build;
    uint64_t puts = c->puts, heals = __atomic_load_n(&j->store->heals, __ATOMIC_RELAXED);
    if (!c->in_leaf || heals != j->heals) {
        leaf_check_restart(c);
        c->leaf = w->table->tree_leaves;
        j->heals = heals;
    }
    c->to =
        c->in_leaf ? c->leaf + 1 : TREE_LEAVES; /* a turn ends with the leaf that it was kept for */
    err_t err = leaf_check_some(c, w, table, work_max);
    j->changed += c->puts - puts;
    return err;
}

/* Goes on with a table, in a transaction. */
static err_t purge_in(struct purge_job *j, struct kv_txn *txn, struct level_table *t,
                      const struct table *table, uint64_t work_max, uint64_t *work,
                      bool *table_done)
{
    struct table_merge m = {.rules = {.table = table, .buckets = table_buckets(table)}};
    m.runs = &j->tables.runs;
    bool builds = !level_table_has_tree(t, table);
    err_t err = table_merge_begin(&m, j->store, txn, t);
    if (err == OK && builds)
        err = build_tree(j, &m.w, table, work_max);
    else if (err == OK && j->is_early)
        err = early_purge_table(&j->early, &m.w, rules_of(j, table), j->horizons, work_max, work,
                                table_done);
    else if (err == OK)
        err = purge_table(j, &m.w, table, work_max, work, table_done);
    chores_take_damage(&j->asks, m.w.view.map.memory);
    TRY(table_merge_end(&m, txn, err));
    j->changed += m.w.puts + m.tree.puts;
    if (!*table_done || j->is_early || !chores_purged(t, table, j->renewal, j->now_s))
        return OK;
    j->changed++;
    return level_table_put(txn, t);
}

/* Returns the table of a record if the purge is to visit it, or NULL. */
static const struct table *table_to_purge(const struct purge_job *j, const struct level_table *t)
{
    const struct table *table = t ? flush_live_table(j->schema, t) : NULL;
    return table && table->incarnation == t->incarnation && table->base == NULL ? table : NULL;
}

/* The table to go on with, from the one in hand on; NULL: there is none in this part of the
 * walk. */
static const struct table *next_table(struct purge_job *j, struct level_table **stored)
{
    for (; j->at < j->tables.cap && !is_round(j, TOKEN_MIN); j->at++) {
        const struct table *table = table_to_purge(j, *stored = j->tables.by_slot[j->at]);
        if (table)
            return table;
    }
    return NULL;
}

/* Goes on with the table in hand, and with those behind it while the transaction has room. */
static err_t purge_tables(struct purge_job *j, struct kv_txn *txn, uint64_t work_max)
{
    struct level_table *t;
    const struct table *table;
    for (uint64_t work = 0; work < work_max && (table = next_table(j, &t)); work += TABLE_WORK) {
        bool table_done = false;
        uint64_t before = j->changed;
        TRY(purge_in(j, txn, t, table, work_max, &work, &table_done));
        if (!table_done)
            break;
        j->at++;
        j->has_position = j->in_partition = false;
        if (j->changed != before)
            j->asks.looked_at = 0;
    }
    return OK;
}

/* Continues the early pass while the transaction has room. */
static err_t purge_early(struct purge_job *j, struct kv_txn *txn, uint64_t work_max)
{
    for (uint64_t work = 0; work < work_max && j->early.slot < j->tables.cap;) {
        struct level_table *t = j->tables.by_slot[j->early.slot];
        const struct table *table = table_to_purge(j, t);
        bool table_done = table == NULL;
        if (table)
            TRY(purge_in(j, txn, t, table, work_max, &work, &table_done));
        if (!table_done)
            break;
        work += table ? TABLE_WORK : 0;
        early_purge_enter(&j->early, j->early.slot + 1);
    }
    j->is_early = j->early.slot < j->tables.cap;
    return OK;
}

/* A blocked build fails the walk but does not keep it from ending, since the next one may free the
 * space that the build needs. */
static err_t finish_walk(struct purge_job *j, bool *done)
{
    if (j->scrub.part != SCRUB_DONE)
        TRY(scrub_step(&j->scrub, j->store->env, j->schema, &j->tables, SCRUB_STEP_BYTES));
    if (j->scrub.part != SCRUB_DONE)
        return OK;
    bool has_asked = j->store->purge->awaits_indexes || !(j->schema->marks & SCHEMA_HAS_INDEXES);
    j->has_passed_tables = true;
    *done = j->finished = has_asked && j->index_work <= INDEX_WORK_BLOCKED;
    return *done && j->index_work == INDEX_WORK_BLOCKED ? j->blocked_by : OK;
}

static err_t purge_step(struct purge_job *j, uint64_t work_max, bool *done)
{
    struct level_table *t = NULL;
    const struct table *table = NULL;
    *done = false;
    if (!purge_job_keeps_turn(j))
        TRY(patch_damaged_pages(j->store, j->schema, &j->tables));
    if (j->indexes)
        return index_turn_step(j->indexes, &j->tables, j->now_s, BUILD_SCALE * work_max);
    bool kept_up = false;
    if (!purge_job_keeps_turn(j))
        TRY(chores_step(j->store, j->schema, &j->tables, &j->asks, j->now_s,
                        BUILD_SCALE * work_max * WORK_BYTES, &kept_up));
    if (kept_up)
        return OK;
    table = next_table(j, &t);
    if (table == NULL && !j->in_second_part) {
        j->in_second_part = true;
        j->at = 0;
        j->walk++;
        table = next_table(j, &t);
    }
    if (table == NULL && !j->is_early)
        return finish_walk(j, done);
    j->has_begun = true;
    struct kv_txn *txn;
    TRY(kv_write_begin(j->store->env, &txn));
    uint64_t before = j->changed;
    err_t err = j->is_early ? purge_early(j, txn, work_max) : purge_tables(j, txn, work_max);
    bool keeps_place = j->now.us - j->place_kept.us >= PLACE_KEPT_US;
    if (err == OK && keeps_place)
        err = place_keep(j, txn);
    if (err == OK && keeps_place)
        j->place_kept = j->now;
    /* Nothing is to be synced */
    if (err != OK || (j->changed == before && !keeps_place))
        kv_write_abort(txn);
    else
        err = kv_write_commit(txn);
    return err;
}

err_t purge_job_step(struct purge_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    /* A failed step has changed nothing in the level but may have moved the position: then some is
     * purged by the next walk. */
    reserve_lend(j->store->options.reserve, RESERVE_FOR_JOB);
    err_t err = purge_step(j, walk_work_max(&j->tables, budget_us), done);
    reserve_take_back(j->store->options.reserve);
    if (err != OK)
        return fail_set(fail, err, "purge of shard %u: %s: %s", j->store->options.shard,
                        err_name(err), kv_error_text(j->store->env));
    return OK;
}
