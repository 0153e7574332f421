/* The steps of a vector index, whose entries go into a generation of the node (index_vectors.c).
 * Its build begins when the shard finds a new generation.
 *
 *   AWAIT ──▶ FLUSH_ROWS ──▶ SCAN ──▶ AWAIT ──▶ NONE */
#include "storage/index/index_priv.h"

#include <stdlib.h>

static void open_index(struct store *s, struct index_status *status, const struct index *x,
                       bool is_stored)
{
    (void)x, (void)is_stored;
    status->vectors = xcalloc(1, sizeof *status->vectors);
    status->leaves = TREE_LEAVES;
    s->indexes->vector_indexes++;
}

static void close_index(struct store *s, struct index_status *x)
{
    s->indexes->has_stale_record |= x->vectors->recorded_count || x->vectors->in_flush_count;
    vectors_leave_all(s, x);
    s->indexes->vector_indexes--;
    free(x->vectors);
}

static void close_store(struct store *s)
{
    vector_state_unref(s->indexes->vector_state);
}

static void write_rows(struct store *s, struct index_status *status, const struct index *x,
                       const struct mutation *m, uint64_t seq, size_t *bytes_left)
{
    (void)bytes_left;
    vectors_write(s, status, x, m, seq);
}

/* --- When to build ---------------------------------------------------------------------------- */

static void begin_generation(struct store *s, struct index_status *x)
{
    bool in_memory, in_level;
    store_holds(s, index_status_table(s, x)->base, &in_memory, &in_level);
    x->leaves = vectors_are_built(x) ? TREE_LEAVES : 0;
    x->vectors->built_id = vectors_incomplete(x)->set->generation->id;
    x->vectors->is_fresh = true;
    index_build_begin_scan(s, x);
    if (!in_memory && !in_level)
        index_build_advance(s, x);
}

static bool has_built_generation(const struct shard_vectors *v)
{
    for (size_t i = 0; i < v->count; i++)
        if (v->parts[i].set->generation->id == v->built_id)
            return true;
    return false;
}

/* The renewal is still owed, and a step that is under way comes to nothing. */
static void abandon_generation(struct store *s, struct index_status *x)
{
    x->wants_refresh |= x->build.renewal != RENEW_NOTHING;
    x->renewal = x->build.renewal > x->renewal ? x->build.renewal : x->renewal;
    x->vectors->built_id = 0;
    index_build_free(&x->build);
    x->build = (struct index_build){.phase = BUILD_AWAIT, .stamp = ++s->indexes->stamp};
}

static void look(struct store *s, struct index_status *x)
{
    struct index_build *b = &x->build;
    if (s->indexes->vector_state == NULL)
        return;
    if (vectors_follow(s, x))
        begin_generation(s, x);
    else if (b->phase != BUILD_NONE && !has_built_generation(x->vectors) && x->vectors->built_id)
        abandon_generation(s, x);
    x->leaves = vectors_are_built(x) ? TREE_LEAVES : 0;
    if (b->phase == BUILD_NONE || b->phase == BUILD_AWAIT)
        b->phase = vectors_are_settled(s, x) ? BUILD_NONE : BUILD_AWAIT;
    if (b->phase == BUILD_NONE)
        b->renewal = RENEW_NOTHING;
    s->indexes->wants_flush |= vectors_want_flush(s, x);
    vectors_publish(s, x);
}

/* A refresh is one of all shards, so it serves the walks of all. */
static void refresh(struct store *s, struct index_status *x, enum store_renewal renewal)
{
    (void)s;
    if (renewal == RENEW_NOTHING && x->vectors->is_fresh)
        x->vectors->is_fresh = false;
    else
        index_want_refresh(x, renewal);
}

/* Any renewal makes a new generation, and lasts until the old one is erased. */
static void rebuild(struct store *s, struct index_status *x)
{
    refresh(s, x, RENEW_DICTIONARIES);
}

/* --- Building --------------------------------------------------------------------------------- */

static enum index_work awaits(const struct store *s, const struct index_status *x,
                              bool flush_has_failed)
{
    if (x->build.phase == BUILD_AWAIT || vectors_build_must_wait(s, x))
        return flush_has_failed || store_vectors_failure(s) != OK ? INDEX_WORK_BLOCKED
                                                                  : INDEX_WORK_WAITING;
    /* If a write has left the generation, the next look abandons the build. */
    return vectors_incomplete(x) ? INDEX_WORK_NONE : INDEX_WORK_WAITING;
}

static void scan_begin(const struct index_status *x, struct index_scan *scan)
{
    scan->target = generation_ref(vectors_incomplete(x)->set->generation);
}

static size_t scan_row(struct index_scan *x, struct token token, struct bytes pk,
                       const struct op *row, struct arena *scratch)
{
    (void)token;
    if (row->kind == OP_ROW)
        vectors_put_row(&x->ops, x->target, x->index, pk, row, 0, x->expired_s, scratch);
    return 0;
}

/* The old entries of a damaged row cannot be kept, so it gets new ones without codes. */
static void scan_damaged(struct index_scan *x, struct bytes pk, struct bytes ck)
{
    struct arena scratch;
    arena_init(&scratch, 0);
    vectors_put_row(&x->ops, x->target, x->index, pk, &(struct op){.ck = ck}, 0, INT64_MIN,
                    &scratch);
    arena_free(&scratch);
}

static bool scan_take(struct store *s, struct index_status *x, const struct index_scan *scan)
{
    struct vector_part *p = vectors_incomplete(x);
    if (p) /* else a write has just left the generation */
        vectors_append(s, p, buf_bytes(&scan->ops));
    return p != NULL;
}

static void scan_end(struct index_scan *x)
{
    generation_unref(x->target);
}

static void advance(struct store *s, struct index_status *x)
{
    (void)s;
    ensure(x->build.phase == BUILD_SCAN);
    vectors_incomplete(x)->is_complete = true;
    x->build.phase = BUILD_AWAIT;
}

/* --- Flushes ---------------------------------------------------------------------------------- */

/* Returns the length of the record, followed by the record. */
static void *flush_new(struct store *s, const struct memtable *m)
{
    struct index_status *x;
    struct buf out = {0};
    if (m == NULL)
        return NULL;
    buf_be64(&out, 0);
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));)
        if (x->vectors)
            vectors_record(s, x, &out);
    store_be64(out.p, out.n - 8);
    return out.p;
}

static err_t flush_begin(const void *flush, struct kv_txn *txn, struct catalogue *tables)
{
    (void)tables;
    return vectors_record_put(txn, bytes_of((const uint8_t *)flush + 8, load_be64(flush)));
}

const struct index_calls vector_calls = {.builds_afresh = true,
                                         .open = open_index,
                                         .close = close_index,
                                         .close_store = close_store,
                                         .write = write_rows,
                                         .look = look,
                                         .refresh = refresh,
                                         .rebuild = rebuild,
                                         .awaits = awaits,
                                         .scan_begin = scan_begin,
                                         .scan_row = scan_row,
                                         .scan_damaged = scan_damaged,
                                         .scan_take = scan_take,
                                         .scan_end = scan_end,
                                         .advance = advance,
                                         .flush_new = flush_new,
                                         .flush_begin = flush_begin,
                                         .flushed = vectors_flushed};
