/* A node's vector index against its rows, while flushes, walks and the tasks of the upkeep take
 * single steps between writes, changes of the schema, faults and crashes.
 *
 * - While all shards say that a generation is searchable, each vector has its entry there, and an
 *   exact search equals a sorted scan. So does a search without the index (store_read_near()).
 * - Only a fault or a change of the schema ends that. A crash alone does not.
 * - In the end, a garbagecollect leaves one generation on disk, without the keys of deleted rows.
 *
 * Each rule has a planted bug that this must find. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/storage/vector_node.h"

#include "storage/vectors/search.h"
#include "tests/wrap.h"

#include <math.h>

enum { STEPS = 1500, SETTLE_ROUNDS = 5000, PKS = 12, BEST_MAX = 20, DIMENSION_MAX = 1100 };
enum { SEEDS = 48, PLANT_SEEDS = 2000 };
/* The partitions that are deleted in the end have keys that begin so. */
#define DOOMED "doomed"

static enum plant {
    NO_PLANT,
    TAILS_NOT_RECORDED,
    TAILS_RECORDED_AFTER_ROWS,
    START_TRUSTS_SEGMENTS,
    SEQ_NOT_SYNCED,
    SEQ_OF_INCOMPLETE_SHARD,
    LOST_RECORDS_IGNORED,
    SEARCH_SKIPS_TAILS,
    SEGMENT_NOT_SYNCED,
    SUCCESSOR_MISSES_WRITES,
    SUCCESSOR_TAKES_OVER_EARLY,
    LACKING_SHARD_SEARCHED,
    PLANTS
} plant;

/* --- Planted bugs ----------------------------------------------------------------------------- */

/* True during the call in which the planted bug takes effect. */
static bool is_inside;

WRAPS(vectors_record_put);
err_t __wrap_vectors_record_put(struct kv_txn *txn, struct bytes record)
{
    struct bytes stored;
    bool is_skipped = plant == TAILS_NOT_RECORDED
                          ? store_state_get_in(txn, bytes_str("vectors"), &stored) == OK
                          : plant == TAILS_RECORDED_AFTER_ROWS && !is_inside;
    return is_skipped ? OK : __real_vectors_record_put(txn, record);
}

WRAPS(index_flush_end);
err_t __wrap_index_flush_end(const struct index_flush *f, struct kv_txn *txn,
                             struct catalogue *tables)
{
    is_inside = plant == TAILS_RECORDED_AFTER_ROWS;
    err_t err = is_inside ? index_flush_begin(f, txn, tables) : OK;
    is_inside = false;
    return err != OK ? err : __real_index_flush_end(f, txn, tables);
}

WRAPS(store_can_resume_vectors);
bool __wrap_store_can_resume_vectors(struct store *s, const struct index *x,
                                     const struct vector_set *set)
{
    struct arena a;
    struct bytes record;
    arena_init(&a, 0);
    bool is_recorded = store_state_get(s, bytes_str("vectors"), &a, &record) == OK &&
                       record.n >= 8 && load_be64(record.p) == set->generation->id;
    arena_free(&a);
    return __real_store_can_resume_vectors(s, x, set) ||
           (plant == START_TRUSTS_SEGMENTS && is_recorded);
}

WRAPS(vectors_write);
void __wrap_vectors_write(struct store *s, struct index_status *status, const struct index *x,
                          const struct mutation *m, uint64_t seq)
{
    struct vector_part *incomplete =
        plant == SEQ_OF_INCOMPLETE_SHARD ? vectors_incomplete(status) : NULL;
    size_t hidden = plant == SUCCESSOR_MISSES_WRITES && status->vectors->count == 2;
    uint64_t synced_seq = s->synced_seq;
    s->synced_seq = plant == SEQ_NOT_SYNCED ? s->seq : synced_seq;
    status->vectors->count -= hidden;
    if (incomplete)
        incomplete->is_complete = true;
    __real_vectors_write(s, status, x, m, seq);
    if (incomplete)
        incomplete->is_complete = false;
    status->vectors->count += hidden;
    s->synced_seq = synced_seq;
}

WRAPS(vector_upkeep_replayed);
void __wrap_vector_upkeep_replayed(struct vector_upkeep *u, struct store *const *stores)
{
    if (plant != LOST_RECORDS_IGNORED)
        __real_vector_upkeep_replayed(u, stores);
}

WRAPS(tail_next);
const struct tail_entry *__wrap_tail_next(struct tail_place *p)
{
    return plant == SEARCH_SKIPS_TAILS && is_inside ? NULL : __real_tail_next(p);
}

static err_t skip_sync(struct disk_file *f)
{
    (void)f;
    return OK;
}

WRAPS(cache_writer_end);
err_t __wrap_cache_writer_end(struct cache_writer *w)
{
    struct disk *disk = w->directory->disk;
    const struct disk_ops *real = disk->ops;
    struct disk_ops bent = *real;
    bent.sync = skip_sync;
    disk->ops = plant == SEGMENT_NOT_SYNCED ? &bent : real;
    err_t err = __real_cache_writer_end(w);
    disk->ops = real;
    return err;
}

WRAPS(generation_totals);
struct generation_totals __wrap_generation_totals(const struct generation *g)
{
    struct generation_totals t = __real_generation_totals(g);
    t.all |= plant == SUCCESSOR_TAKES_OVER_EARLY ? t.any & SHARD_IS_DURABLE : 0;
    return t;
}

WRAPS(store_lacks);
bool __wrap_store_lacks(const struct store *s, const struct table *t)
{
    return __real_store_lacks(s, t) && !(plant == LACKING_SHARD_SEARCHED && is_inside);
}

WRAPS(vectors_publish);
void __wrap_vectors_publish(struct store *s, const struct index_status *x)
{
    is_inside = plant == LACKING_SHARD_SEARCHED;
    __real_vectors_publish(s, x);
    is_inside = false;
}

/* --- The world -------------------------------------------------------------------------------- */

struct world {
    struct vector_node n;
    uint32_t dimension;
    const char *similarity;
    uint8_t indexes_made;
    /* True if the disk may fail, or has lost or damaged a file, and if tails are limited. */
    bool has_faults;
    /* True if the index was searchable when last seen, and nothing may have ended that since. */
    bool must_be_searchable;
    /* NULL, or the first rule that was broken. */
    const char *fault;
};

static struct {
    uint64_t in_segments, during_refresh, resumed;
} reached;

static void expect(struct world *w, bool holds, const char *otherwise)
{
    w->fault = w->fault || holds ? w->fault : otherwise;
}

static struct vector_shard *any_shard(struct world *w)
{
    return &w->n.shards[draw(&w->n, w->n.count)];
}

/* --- The schema ------------------------------------------------------------------------------- */

/* Each shard takes it at a step of its own. */
static void change_schema(struct world *w, struct schema *schema)
{
    schema_unref(w->n.schema);
    w->n.schema = schema;
    w->must_be_searchable = false;
}

static void create_table(struct world *w)
{
    change_schema(w, schema_with_table(&w->n, w->dimension));
}

static void create_index(struct world *w)
{
    change_schema(w, schema_with_index(&w->n, w->similarity, ++w->indexes_made));
}

static void drop_index(struct world *w)
{
    struct fail f = {.arena = &w->n.arena};
    struct schema_change change = {0};
    check_ok(schema_drop_index(w->n.schema, bytes_str("ks"), bytes_str("x"), false, &change, &f),
             &f, "drop");
    change_schema(w, change.schema);
}

static void truncate_table(struct world *w)
{
    struct fail f = {.arena = &w->n.arena};
    struct schema *schema;
    check_ok(schema_truncate_table(w->n.schema, &table_in(w->n.schema)->id, &schema, &f), &f,
             "truncate");
    change_schema(w, schema);
}

static bool has_index(const struct world *w)
{
    return table_in(w->n.schema)->indexes_count > 0;
}

/* --- Writes ----------------------------------------------------------------------------------- */

static struct bytes random_vector(struct world *w, uint8_t *out)
{
    float center = (float)draw(&w->n, 5) * 3;
    for (uint32_t i = 0; i < w->dimension; i++) {
        float x = ((float)draw(&w->n, 2000) - 900) / 100 + (i % 2 ? center : -center);
        uint32_t bits;
        memcpy(&bits, &x, sizeof bits);
        store_be32(out + (size_t)4 * i, bits);
    }
    return bytes_of(out, (size_t)4 * w->dimension);
}

static void put_row(struct world *w, const struct table *t, struct buf *ops, uint32_t ck)
{
    uint8_t value[4 * DIMENSION_MAX], key[2];
    struct buf body = {0};
    struct row_builder b;
    int64_t ts = w->n.now.wall.us - (int64_t)draw(&w->n, 2000000);
    uint64_t what = draw(&w->n, 10);
    struct cell c = {.column_id = column_id(t, "v1"),
                     .timestamp = ts,
                     .local_deletion_s = LOCAL_DELETION_NEVER,
                     .value = random_vector(w, value)};
    if (what == 0) {
        c.flags = CELL_TOMBSTONE;
        c.local_deletion_s = wall_s(w->n.now.wall);
        c.value = BYTES_NULL;
    } else if (what == 1) {
        c.flags = CELL_EXPIRING;
        c.ttl = 5;
        c.local_deletion_s = wall_s(w->n.now.wall) + 5;
    }
    row_begin(&b, &body, ts, (struct liveness){ts, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    row_put_cell(&b, &c);
    store_be16(key, (uint16_t)ck);
    op_put_row(ops, bytes_of(key, 2), buf_bytes(&body));
    buf_free(&body);
}

static const char *const pks[PKS] = {DOOMED "1", DOOMED "2", DOOMED "3", "d",  "ee", "ff",
                                     "g",        "h",        "ii",       "jj", "k",  "lll"};

static struct bytes random_pk(struct world *w)
{
    return bytes_str(pks[draw(&w->n, PKS)]);
}

enum way { LOGGED, UNLOGGED, STREAMED };

/* Frees the operations. */
static void write_ops(struct world *w, struct bytes pk, struct buf *ops, enum way way)
{
    struct node *shard = &shard_of(&w->n, pk)->node;
    struct buf m = {0};
    uint64_t seq;
    mutation_begin(&m, table_in(shard->schema), w->n.now.wall, pk);
    buf_put_bytes(&m, buf_bytes(ops));
    err_t err = way == STREAMED ? store_write_copied(shard->store, buf_bytes(&m))
                                : store_write(shard->store, buf_bytes(&m), way == LOGGED, &seq);
    if (err != ERR_OVERLOADED)
        check_ok(err, NULL, "write");
    buf_free(&m);
    buf_free(ops);
}

static void put_deletion(struct world *w, struct buf *ops)
{
    op_put_partition_deletion(ops, (struct deletion){w->n.now.wall.us, wall_s(w->n.now.wall)});
}

static void write_some(struct world *w)
{
    struct buf ops = {0};
    uint32_t ck = (uint32_t)draw(&w->n, 60);
    uint64_t way = draw(&w->n, 10), rows = 1 + draw(&w->n, draw(&w->n, 8) ? 4 : 40);
    if (draw(&w->n, 25) == 0)
        put_deletion(w, &ops);
    else
        while (rows--)
            put_row(w, table_in(w->n.schema), &ops, ck += 1 + (uint32_t)draw(&w->n, 2));
    write_ops(w, random_pk(w), &ops, way < 8 ? LOGGED : way == 8 ? UNLOGGED : STREAMED);
}

/* --- Searches --------------------------------------------------------------------------------- */

struct best {
    float items[BEST_MAX]; /* descending */
    uint32_t count, max;
};

static void take(struct best *best, float similarity)
{
    uint32_t at = best->count;
    while (at > 0 && best->items[at - 1] < similarity)
        at--;
    if (at == best->max)
        return;
    best->count += best->count < best->max;
    memmove(&best->items[at + 1], &best->items[at], (best->count - at - 1) * sizeof *best->items);
    best->items[at] = similarity;
}

static bool are_equal(const struct best *a, const struct best *b)
{
    return a->count == b->count && memcmp(a->items, b->items, a->count * sizeof *a->items) == 0;
}

/* Takes the rows of a result. If `only` is not NULL, it takes only those whose keys are in it. */
static void take_rows(struct best *best, const struct index *x, const struct probe *probe,
                      struct bytes result, const struct map *only)
{
    struct buf key = {0};
    for (struct result_ops it = result_ops(result); result_next_row(&it);) {
        struct vector_cells cells = vector_cells_of(index_column(x), it.op.body);
        struct bytes value;
        key.n = 0;
        row_key_put(&key, it.pk, it.op.ck);
        if (vector_cells_next(&cells, &value) && vector_is_rankable(value, x->similarity) &&
            (only == NULL || map_get(only, buf_bytes(&key))))
            take(best, similarity_to(probe, value));
    }
    buf_free(&key);
}

static struct probe random_probe(struct world *w, const struct index *x, float *floats)
{
    uint8_t value[4 * DIMENSION_MAX];
    vector_floats(random_vector(w, value), floats);
    return probe_of(x->similarity, floats, w->dimension);
}

/* Takes the rows of one list of candidates. Returns true if no other row can be a result. */
static bool search_once(struct world *w, struct vector_set *set, const struct index *x,
                        const struct nearest *q, struct bytes rows, struct best *found)
{
    struct vector_search *search = vector_search_begin(set, q, search_effort(1, 0, 0));
    struct map keys = {0};
    err_t err = OK;
    is_inside = plant == SEARCH_SKIPS_TAILS;
    for (bool done = false; !done && err == OK;)
        err = vector_search_step(search, 1 + (int64_t)draw(&w->n, 20), true, &done);
    is_inside = false;
    struct candidates c = vector_search_result(search);
    for (size_t i = 0; i < c.count; i++)
        map_put(&keys, c.items[i].key, &keys);
    found->count = 0;
    take_rows(found, x, &q->probe, rows, &keys);
    bool is_certain =
        err != OK || !c.more ||
        (found->count == found->max && c.items[c.count - 1].bound < found->items[found->max - 1]);
    map_free(&keys);
    vector_search_free(search);
    return is_certain;
}

static void check_search(struct world *w, struct vector_set *set, const struct index *x,
                         struct bytes rows)
{
    float floats[DIMENSION_MAX];
    struct best all = {.max = 1 + (uint32_t)draw(&w->n, BEST_MAX)}, found = all;
    struct nearest q = {random_probe(w, x, floats), all.max, TOKEN_MIN, TOKEN_MAX, &slice_all, 1};
    take_rows(&all, x, &q.probe, rows, NULL);
    while (!search_once(w, set, x, &q, rows, &found))
        q.wanted *= NEAREST_GROWTH;
    expect(w, set->generation->is_broken || are_equal(&all, &found),
           "an exact search differs from a scan");
}

/* Returns the sets that a search on some shard would use. */
static struct vector_sets sets_of(struct world *w, const struct index **x)
{
    struct node *shard = &any_shard(w)->node;
    const struct table *t = table_in(shard->schema);
    *x = t->indexes;
    return t->indexes_count ? store_vector_sets(shard->store, t->indexes->entries)
                            : (struct vector_sets){0};
}

static bool all_say(const struct vector_set *set, uint32_t flags)
{
    return set && !set->generation->is_broken &&
           (__real_generation_totals(set->generation).all & flags) == flags;
}

static bool schemas_agree(struct world *w)
{
    each_shard(s, &w->n) if (s->node.schema != w->n.schema) return false;
    return true;
}

static bool check_searchable(struct world *w)
{
    const struct index *x;
    bool is_searchable = all_say(sets_of(w, &x).current, SHARD_IS_SEARCHABLE);
    expect(w, is_searchable || !w->must_be_searchable, "the index has stopped being searchable");
    w->must_be_searchable = is_searchable && !w->has_faults && schemas_agree(w);
    return is_searchable;
}

static void check_index(struct world *w)
{
    const struct index *x;
    struct vector_sets sets = sets_of(w, &x);
    struct buf rows = {0};
    struct arena a;
    if (!all_say(sets.current, SHARD_IS_SEARCHABLE))
        return;
    arena_init(&a, 0);
    each_shard(s, &w->n)
    {
        err_t err = vector_rows_read(s->node.store, table_in(s->node.schema), wall_s(w->n.now.wall),
                                     &a, &rows);
        expect(w, err == OK, "the index is searchable, and a shard lacks rows");
    }
    expect(w, vector_entries_missing(sets.current, x, buf_bytes(&rows), &a) == 0,
           "a vector has no entry");
    check_search(w, sets.current, x, buf_bytes(&rows));
    reached.in_segments += sets.current->segments_count > 1;
    reached.during_refresh += sets.successor != NULL;
    buf_free(&rows);
    arena_free(&a);
}

/* Raises the threshold after each chunk, as ORDER BY … ANN OF does. */
static void read_in_chunks(struct world *w, struct store *store, const struct read_command *cmd,
                           struct near *near, struct best *best)
{
    struct arena a;
    struct buf out = {0};
    struct read_position pos = {0};
    uint64_t seq;
    arena_init(&a, 0);
    for (bool more = true; more; out.n = 0) {
        struct read_budget budget = {.rows_max = 1 + (uint32_t)draw(&w->n, 50),
                                     .bytes_max = SIZE_MAX,
                                     .scanned_max = 1 + (uint32_t)draw(&w->n, 200)};
        check_ok(store_read(store, cmd, &pos, &budget, &a, &out, &more, &seq), NULL, "read");
        take_rows(best, cmd->table->indexes, &near->probe, buf_bytes(&out), NULL);
        if (cmd->find && best->count == best->max)
            near_set_least(near, best->items[best->count - 1]);
    }
    buf_free(&out);
    arena_free(&a);
}

static void check_read_near(struct world *w)
{
    struct node *shard = &any_shard(w)->node;
    const struct table *t = table_in(shard->schema);
    float floats[DIMENSION_MAX];
    uint8_t lower[2], upper[2];
    if (t->indexes_count == 0 || store_is_rebuilding(shard->store))
        return;
    struct near near = {.slot = t->indexes->slot, .probe = random_probe(w, t->indexes, floats)};
    struct find find = {.slot = near.slot, .near = &near};
    struct slice part = {bytes_of(lower, 2), bytes_of(upper, 2)};
    struct read_command cmd = read_command_of_table(t, wall_s(w->n.now.wall));
    struct best all = {.max = 1 + (uint32_t)draw(&w->n, BEST_MAX)}, found = all;
    store_be16(lower, (uint16_t)draw(&w->n, 30));
    store_be16(upper, (uint16_t)(30 + draw(&w->n, 60)));
    cmd.slices = draw(&w->n, 4) ? cmd.slices : &part;
    cmd.start = draw(&w->n, 3) ? cmd.start : token_of_key(random_pk(w));
    cmd.end = draw(&w->n, 3) ? cmd.end : token_of_key(random_pk(w));
    read_in_chunks(w, shard->store, &cmd, &near, &all);
    near_set_least(&near, -INFINITY);
    cmd.find = &find;
    read_in_chunks(w, shard->store, &cmd, &near, &found);
    expect(w, are_equal(&all, &found), "a search without the index differs from a scan");
}

/* --- Files ------------------------------------------------------------------------------------ */

struct files {
    struct arena *arena;
    struct buf paths; /* of char * */
};

static void add_file(void *ctx, const char *name)
{
    struct files *f = ctx;
    const char *path = arena_cstr(f->arena, arena_printf(f->arena, DIRECTORY "/%s", name));
    buf_put(&f->paths, (const void *)&path, sizeof path);
}

static size_t list_files(struct world *w, char ***paths_out)
{
    struct disk *d = disk_sim_disk(w->n.disk);
    struct files f = {&w->n.arena, buf_in(&w->n.arena)};
    check_ok(d->ops->list(d, DIRECTORY, add_file, &f), NULL, "list");
    *paths_out = (char **)(void *)f.paths.p;
    return f.paths.n / sizeof(char *);
}

/* --- Faults ----------------------------------------------------------------------------------- */

static void damage_file(struct world *w)
{
    struct disk *d = disk_sim_disk(w->n.disk);
    char **paths;
    size_t count = list_files(w, &paths);
    if (count == 0)
        return;
    const char *path = paths[draw(&w->n, count)];
    struct bytes held = disk_sim_content(w->n.disk, path);
    if (held.n && draw(&w->n, 2))
        ((uint8_t *)(uintptr_t)held.p)[draw(&w->n, held.n)] ^= 1;
    else
        check_ok(d->ops->unlink(d, path), NULL, "unlink");
}

/* The shard cannot tell that from a crash before these writes, and uses their numbers again. */
static void lose_end_of_log(struct world *w, struct node *shard)
{
    for (uint64_t left = 1 + draw(&w->n, 30);
         left && shard->log_count &&
         shard->log[shard->log_count - 1].seq > store_flushed_seq(shard->store);
         left--)
        buf_free(&shard->log[--shard->log_count].mutation);
}

static void fail_disk(struct world *w)
{
    bool is_full = draw(&w->n, 3) == 0;
    disk_sim_fail_at(w->n.disk, disk_sim_operations(w->n.disk) + draw(&w->n, 12),
                     is_full ? ERR_DISK_FULL : ERR_IO, is_full);
}

static void heal_disk(struct world *w)
{
    disk_sim_fail_at(w->n.disk, UINT64_MAX, OK, false);
}

/* The real limit is too large for a test. A later state has it again. */
static void limit_tails(struct world *w)
{
    any_shard(w)->node.store->indexes->vector_state->tail_bytes_max = draw(&w->n, 500);
}

static void restart(struct world *w)
{
    enum { DAMAGES_FILE, LOSES_LOG, LOSES_LEVEL, FAILS_AT_START, KINDS };
    struct fail f = {.arena = &w->n.arena};
    const struct index *x;
    uint64_t kind = w->has_faults ? draw(&w->n, KINDS + 2) : KINDS;
    bool must_resume = !w->has_faults && schemas_agree(w);
    each_shard(s, &w->n)(void) store_follow_vectors(s->node.store);
    must_resume &= all_say(sets_of(w, &x).current, SHARD_IS_SEARCHABLE | SHARD_IS_DURABLE);
    crash(&w->n, draw(&w->n, 2));
    for (int i = 0; kind == DAMAGES_FILE && i < 2; i++)
        damage_file(w);
    if (kind == LOSES_LEVEL)
        check_ok(kv_set_aside(any_shard(w)->node.directory, wall_s(w->n.now.wall), &f), &f, "loss");
    open_stores(&w->n);
    if (kind == LOSES_LOG)
        lose_end_of_log(w, &any_shard(w)->node);
    if (kind == FAILS_AT_START)
        fail_disk(w);
    start(&w->n);
    w->must_be_searchable = false;
    bool has_resumed = check_searchable(w);
    expect(w, has_resumed || !must_resume, "a start builds the index again without need");
    reached.resumed += has_resumed;
    check_index(w);
}

/* --- Histories -------------------------------------------------------------------------------- */

static void end_rebuild(struct vector_shard *s)
{
    if (store_is_rebuilding(s->node.store) && !store_is_busy(s->node.store))
        check_ok(store_rebuilt(s->node.store, NULL, 0), NULL, "rebuilt");
}

static void rebuild_index(struct vector_shard *s)
{
    const struct table *t = table_in(s->node.schema);
    if (t->indexes_count)
        store_rebuild_index(s->node.store, t->indexes->slot);
}

static void step_seldom(struct world *w, struct vector_shard *s)
{
    uint64_t what = draw(&w->n, 100);
    if (what < 22)
        restart(w);
    else if (what < 25)
        truncate_table(w);
    else if (what < 50 && !has_index(w))
        create_index(w);
    else if (what < 29)
        drop_index(w);
    else if (what < 40)
        rebuild_index(s);
    else if (what < 46 && s->flush)
        end_flush(s, ERR_IO);
    else if (what < 60)
        check_read_near(w);
    else if (what < 75)
        end_rebuild(s);
    else if (what < 85)
        heal_disk(w);
    else if (what < 94 && w->has_faults)
        fail_disk(w);
    else if (w->has_faults)
        limit_tails(w);
}

static void step(struct world *w)
{
    struct vector_shard *s = any_shard(w);
    uint64_t what = draw(&w->n, 100);
    pass_time(&w->n, (int64_t)draw(&w->n, 100000));
    if (what < 14)
        write_some(w);
    else if (what < 20)
        node_sync(&s->node);
    else if (what < 32)
        step_follow(&w->n, s);
    else if (what < 33 && s->flush)
        restart(w);
    else if (what < 47)
        step_flush(&w->n, s, draw(&w->n, 12) == 0);
    else if (what < 62)
        step_walk(&w->n, s, draw(&w->n, 30) == 0);
    else if (what < 64)
        step_runs(s);
    else if (what < 92)
        step_task(&w->n, (enum vector_lane)draw(&w->n, VECTOR_LANES));
    else if (what < 94)
        check_index(w);
    else if (what < 96)
        (void)check_searchable(w);
    else
        step_seldom(w, s);
}

/* Gives each thread a step. A walk goes on until it has the number in `walks`. */
static void step_all(struct world *w, const uint64_t *walks)
{
    pass_time(&w->n, 100000);
    for (enum vector_lane lane = 0; lane < VECTOR_LANES; lane++)
        step_task(&w->n, lane);
    each_shard(s, &w->n)
    {
        bool is_asked = store_walk_numbers(s->node.store).last_completed < walks[s - w->n.shards];
        step_follow(&w->n, s);
        if (s->walk)
            end_turn_of_walk(s);
        end_rebuild(s);
        step_runs(s);
        step_flush(&w->n, s, false);
        step_walk(&w->n, s, is_asked);
    }
}

static bool have_walked(struct world *w, const uint64_t *walks)
{
    each_shard(s, &w->n)
    {
        if (store_walk_numbers(s->node.store).last_completed < walks[s - w->n.shards])
            return false;
    }
    return true;
}

static bool is_settled(struct world *w)
{
    const struct index *x;
    char **paths;
    struct vector_sets sets = sets_of(w, &x);
    size_t count = list_files(w, &paths), used = 0;
    for (size_t i = 0; i < count; i++)
        used += strstr(paths[i], ".tuning") == NULL;
    each_shard(s, &w->n) if (store_index_work(s->node.store) != INDEX_WORK_NONE) return false;
    return schemas_agree(w) && all_say(sets.current, SHARD_IS_SEARCHABLE) && !sets.successor &&
           used == 1 + sets.current->segments_count && count <= used + 1;
}

static void settle(struct world *w)
{
    const uint64_t no_walks[SHARDS_MAX] = {0};
    int rounds = 0;
    do
        step_all(w, no_walks);
    while (!is_settled(w) && ++rounds < SETTLE_ROUNDS);
    expect(w, rounds < SETTLE_ROUNDS, "the index is not completed, or other files stay beside it");
    check_index(w);
}

static bool is_doomed_in(struct bytes b)
{
    return b.n && memmem(b.p, b.n, DOOMED, strlen(DOOMED));
}

static void delete_doomed(struct world *w)
{
    pass_time(&w->n, 1);
    for (size_t i = 0; is_doomed_in(bytes_str(pks[i])); i++) {
        struct buf ops = {0};
        put_deletion(w, &ops);
        write_ops(w, bytes_str(pks[i]), &ops, LOGGED);
    }
}

/* Does what `nodetool garbagecollect` does. Returns false if that reports an error. */
static bool collect_garbage(struct world *w)
{
    uint64_t walks[SHARDS_MAX];
    each_shard(s, &w->n)
    {
        if (s->walk)
            end_turn_of_walk(s);
        flush_all(&w->n, s);
        node_sweep(&s->node);
        store_renew(s->node.store, RENEW_DICTIONARIES);
        store_purge_rewind(s->node.store);
        walks[s - w->n.shards] = store_walk_numbers(s->node.store).last_begun + 1;
    }
    w->n.walk_has_failed = false;
    for (int rounds = 0; !have_walked(w, walks) && rounds < SETTLE_ROUNDS; rounds++)
        step_all(w, walks);
    expect(w, have_walked(w, walks), "garbagecollect does not end");
    return !w->n.walk_has_failed;
}

static void check_keys_are_gone(struct world *w)
{
    struct bytes record;
    char **paths;
    for (size_t i = list_files(w, &paths); i-- > 0;)
        expect(w, !is_doomed_in(disk_sim_content(w->n.disk, paths[i])),
               "a file has the key of a deleted row after garbagecollect");
    each_shard(s, &w->n)
    {
        if (store_state_get(s->node.store, bytes_str("vectors"), &w->n.arena, &record) == OK)
            expect(w, !is_doomed_in(record),
                   "the record has the key of a deleted row after garbagecollect");
    }
}

static void check_erasure(struct world *w)
{
    enum { TRIES = 100 };
    delete_doomed(w);
    for (int tries = 0; w->fault == NULL && !collect_garbage(w); tries++)
        expect(w, w->has_faults && tries < TRIES, "garbagecollect fails");
    check_keys_are_gone(w);
}

/* Makes a node that is down, and has the table. */
static void world_init(struct world *w, uint64_t seed)
{
    static const char *const similarities[] = {"cosine", "dot_product", "euclidean"};
    static const uint32_t dimensions[] = {2, 9, 70, 9, 33, 5, 9, 2, 70, 9, DIMENSION_MAX};
    *w = (struct world){.dimension = dimensions[seed % (sizeof dimensions / sizeof *dimensions)],
                        .similarity = similarities[seed % 3]};
    vector_node_init(&w->n, seed);
    create_table(w);
}

/* Returns NULL, or what went wrong. */
static const char *run(uint64_t seed)
{
    struct world w;
    world_init(&w, seed);
    w.has_faults = draw(&w.n, 2);
    if (draw(&w.n, 2))
        create_index(&w);
    open_stores(&w.n);
    start(&w.n);
    for (uint32_t i = 0; i < (w.dimension == DIMENSION_MAX ? STEPS / 4 : STEPS) && !w.fault; i++)
        step(&w);
    heal_disk(&w);
    if (!has_index(&w))
        create_index(&w);
    if (w.fault == NULL && draw(&w.n, 2))
        settle(&w);
    each_shard(s, &w.n) step_follow(&w.n, s);
    if (w.fault == NULL && plant == NO_PLANT)
        check_erasure(&w);
    if (w.fault == NULL)
        settle(&w);
    vector_node_free(&w.n);
    return w.fault;
}

static void test_index_has_all_rows(void **state)
{
    (void)state;
    const char *one = getenv("SEED"), *many = getenv("SEEDS"), *fault;
    uint64_t first = one ? strtoull(one, NULL, 10) : 1, failed = 0;
    uint64_t count = many ? strtoull(many, NULL, 10) : one ? 1 : SEEDS;
    for (uint64_t seed = first; seed < first + count; seed++)
        if ((fault = run(seed))) {
            print_error("seed %llu: %s\n", (unsigned long long)seed, fault);
            failed++;
        }
    assert_int_equal(failed, 0);
    assert_true(count < SEEDS ||
                (reached.in_segments && reached.during_refresh && reached.resumed));
}

/* --- Histories that chance seldom makes ------------------------------------------------------- */

/* Starts a node that packs every entry. It has no index yet. */
static struct vector_shard *begin_history(struct world *w)
{
    world_init(w, 1);
    w->n.policy.pack_entries = 1;
    w->n.policy.train_entries = UINT64_MAX;
    open_stores(&w->n);
    start(&w->n);
    return shard_of(&w->n, bytes_str(pks[0]));
}

/* Writes the first rows of the first partition, and syncs the log. */
static void write_rows(struct world *w, uint32_t count, enum way way)
{
    struct buf ops = {0};
    pass_time(&w->n, 3000000);
    for (uint32_t ck = 0; ck < count; ck++)
        put_row(w, table_in(w->n.schema), &ops, ck);
    write_ops(w, bytes_str(pks[0]), &ops, way);
    node_sync(&shard_of(&w->n, bytes_str(pks[0]))->node);
}

static void kill_and_start(struct vector_node *n)
{
    crash(n, false);
    open_stores(n);
    start(n);
}

static void pack(struct world *w)
{
    do
        step_task(&w->n, LANE_PACK);
    while (w->n.lanes[LANE_PACK].task);
}

static void end_history(struct world *w)
{
    settle(w);
    vector_node_free(&w->n);
    if (w->fault)
        fail_msg("%s", w->fault);
}

/* A tenth of the rows have no vector, and another tenth expire. */
static void test_a_build_leaves_out_expired_vectors(void **state)
{
    (void)state;
    for (int64_t waited_s = 10; waited_s <= 100; waited_s += 90) {
        struct world w;
        const struct index *x;
        begin_history(&w);
        write_rows(&w, 2000, LOGGED);
        pass_time(&w.n, waited_s * 1000000);
        create_index(&w);
        settle(&w);
        uint64_t expected = waited_s < 60 ? 1800 : 1600;
        assert_in_range(generation_totals(sets_of(&w, &x).current->generation).entries,
                        expected - 70, expected + 70);
        end_history(&w);
    }
}

static void test_lost_data_file_uncovers_old_vectors(void **state)
{
    (void)state;
    struct world w;
    struct vector_shard *s = begin_history(&w);
    struct fail f = {.arena = &w.n.arena};
    write_rows(&w, 20, LOGGED);
    write_rows(&w, 20, UNLOGGED);
    create_index(&w);
    settle(&w);
    write_rows(&w, 5, LOGGED);
    pack(&w);
    crash(&w.n, false);
    check_ok(kv_set_aside(s->node.directory, wall_s(w.n.now.wall), &f), &f, "loss");
    open_stores(&w.n);
    start(&w.n);
    end_history(&w);
}

static void test_record_covers_writes_that_the_log_has_lost(void **state)
{
    (void)state;
    struct world w;
    struct vector_shard *s = begin_history(&w);
    struct fail f = {.arena = &w.n.arena};
    struct bytes record;
    bool done;
    create_index(&w);
    settle(&w);
    for (int i = 0; i < 3; i++)
        write_rows(&w, 3000, LOGGED);
    s->flush = store_flush_begin(s->node.store, w.n.now);
    for (int i = 0; i < 2; i++)
        check_ok(flush_job_step(s->flush, 0, &done, &f), &f, "flush");
    assert_false(done);
    crash(&w.n, false);
    open_stores(&w.n);
    assert_int_equal(store_state_get(s->node.store, bytes_str("vectors"), &w.n.arena, &record), OK);
    while (s->node.log_count)
        lose_end_of_log(&w, &s->node);
    start(&w.n);
    for (int i = 0; i < 1000; i++)
        pack(&w);
    for (uint32_t rows = 30; rows > 0; rows -= 10)
        write_rows(&w, rows, LOGGED);
    kill_and_start(&w.n);
    end_history(&w);
}

static void test_write_leaves_generation_during_its_build(void **state)
{
    (void)state;
    struct world w;
    struct vector_shard *s = begin_history(&w);
    write_rows(&w, 20, LOGGED);
    flush_all(&w.n, s);
    create_index(&w);
    each_shard(each, &w.n) step_follow(&w.n, each);
    pack(&w);
    step_follow(&w.n, s);
    assert_int_equal(store_index_work(s->node.store), INDEX_WORK_BUILD);
    s->node.store->indexes->vector_state->tail_bytes_max = 0;
    write_rows(&w, 20, LOGGED);
    step_walk(&w.n, s, true);
    end_history(&w);
}

/* No write follows the DROP INDEX, so the flush of garbagecollect has no rows. */
static void test_dropped_index_leaves_no_keys(void **state)
{
    (void)state;
    for (int restarts = 0; restarts < 2; restarts++) {
        struct world w;
        begin_history(&w);
        w.n.policy.pack_entries = 1000;
        create_index(&w);
        kill_and_start(&w.n);
        settle(&w);
        write_rows(&w, 20, LOGGED);
        delete_doomed(&w);
        each_shard(s, &w.n) flush_all(&w.n, s);
        drop_index(&w);
        if (restarts) {
            kill_and_start(&w.n);
        }
        each_shard(s, &w.n) step_follow(&w.n, s);
        assert_true(collect_garbage(&w));
        check_keys_are_gone(&w);
        create_index(&w);
        end_history(&w);
    }
}

/* The disk fails from one operation on, during a start and the pack after it. */
static void test_disk_errors_leave_no_files(void **state)
{
    (void)state;
    for (uint64_t operation = 0; operation < 30; operation++) {
        struct world w;
        begin_history(&w);
        w.has_faults = true;
        create_index(&w);
        settle(&w);
        write_rows(&w, 20, LOGGED);
        pack(&w);
        crash(&w.n, false);
        open_stores(&w.n);
        disk_sim_fail_at(w.n.disk, disk_sim_operations(w.n.disk) + operation, ERR_IO, true);
        start(&w.n);
        pack(&w);
        heal_disk(&w);
        check_erasure(&w);
        end_history(&w);
    }
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    if (getenv("SEED"))
        skip();
    for (plant = NO_PLANT + 1; plant < PLANTS; plant++) {
        const char *fault;
        int seed = 1;
        while ((fault = run((uint64_t)seed)) == NULL)
            if (++seed > PLANT_SEEDS)
                fail_msg("plant %d was not found", plant);
        print_message("plant %d, seed %d: %s\n", plant, seed, fault);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_index_has_all_rows),
        cmocka_unit_test(test_a_build_leaves_out_expired_vectors),
        cmocka_unit_test(test_lost_data_file_uncovers_old_vectors),
        cmocka_unit_test(test_record_covers_writes_that_the_log_has_lost),
        cmocka_unit_test(test_write_leaves_generation_during_its_build),
        cmocka_unit_test(test_dropped_index_leaves_no_keys),
        cmocka_unit_test(test_disk_errors_leave_no_files),
        cmocka_unit_test(test_planted_bugs_are_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
