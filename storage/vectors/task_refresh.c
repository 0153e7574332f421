/* The task that makes a generation. The first one of an index has a single list. For a successor,
 * it draws keys from the current generation, has their rows read, and trains a codebook on these.
 * The shards fill the generation once it is published (storage/index/index_vectors.c). */
#include "storage/vectors/upkeep_priv.h"

#include "cql/base/heap.h"
#include "cql/base/order.h"
#include "storage/vectors/training.h"

/* A refresh is due when the entries have grown so many times. It must also have a new entry for so
 * many of the rows that it scans. */
enum { GROWTH = 4, ROWS_PER_ENTRY_MAX = 16 };
/* Lists for each square root of the vectors, in an approximate and in an exact index. */
enum { LISTS_PER_ROOT = 8, EXACT_LISTS_PER_ROOT = 2 };
enum { LOAD_PAUSE_US = 1500 * 1000 };
enum { BATCH_ROWS = 256, KEYS_PER_US = 100 };

struct drawn {
    struct token token;
    size_t at, bytes; /* in the keys */
};

enum refresh_stage { REFRESH_DRAWS, REFRESH_READS, REFRESH_TRAINS };

struct refresh {
    struct vector_task task; /* its generation is the new one */
    enum refresh_stage stage;
    /* Of the current generation, if there is one. The set is released when the keys are drawn. */
    struct vector_set *source;
    struct generation_totals totals;
    uint64_t trained_before;
    uint32_t lists, copies, wanted;

    struct prng random;
    size_t segment;
    struct segment_cursor cursor;
    struct buf keys;
    struct drawn *drawn;
    size_t count, next;

    /* How many of the keys had a vector. */
    uint64_t found;
    struct training *training;
};

/* --- Drawing keys, on a job's thread ---------------------------------------------------------- */

static bool draws_all(const struct refresh *r)
{
    return r->wanted >= r->totals.entries;
}

/* An entry is offered once for each of its copies. */
static void offer(struct refresh *r, struct bytes key, uint32_t copies)
{
    struct bytes pk, ck;
    size_t cap = (size_t)CODEBOOK_COPIES_MAX * r->wanted;
    if ((!draws_all(r) && prng_below(&r->random, r->totals.entries * copies) >= r->wanted) ||
        r->count == cap || r->keys.n > r->task.upkeep->policy.memory_bytes / 2 ||
        row_key_read(key, &pk, &ck) != OK)
        return;
    r->drawn[r->count++] = (struct drawn){token_of_key(pk), r->keys.n, key.n};
    buf_put_bytes(&r->keys, key);
}

static struct bytes key_of(const struct refresh *r, const struct drawn *d)
{
    return bytes_of(r->keys.p + d->at, d->bytes);
}

static int by_place(const void *a, const void *b, void *refresh)
{
    const struct drawn *x = a, *y = b;
    int order = order_i64(&x->token.value, &y->token.value);
    return order ? order : bytes_compare(key_of(refresh, x), key_of(refresh, y));
}

static void end_drawing(struct refresh *r)
{
    size_t kept = 0;
    for (uint32_t i = 0; i < r->source->generation->shards_count; i++) {
        struct tail_place at = r->source->tails[i];
        for (const struct tail_entry *e; (e = tail_next(&at));)
            offer(r, tail_entry_key(e), 1);
    }
    qsort_r(r->drawn, r->count, sizeof *r->drawn, by_place, r);
    for (size_t i = 0; i < r->count; i++)
        if (kept == 0 || by_place(&r->drawn[kept - 1], &r->drawn[i], r) != 0)
            r->drawn[kept++] = r->drawn[i];
    r->count = kept;
}

static err_t draw(struct refresh *r, int64_t budget_us, bool *done)
{
    const struct codebook *book = &r->source->generation->book;
    struct segment_block b;
    for (int64_t work = 0; work < budget_us * KEYS_PER_US && !*done; work += CODE_LANES) {
        if (r->cursor.code < r->cursor.end) {
            TRY(segment_next(&r->cursor, true, &b));
            for (uint32_t lane = b.first; lane < b.end; lane++)
                offer(r, segment_key(&b, lane), book->copies);
        } else if (r->segment < r->source->segments_count) {
            r->cursor =
                segment_cursor(r->source->segments[r->segment++], 0, codebook_uncoded_list(book));
        } else {
            end_drawing(r);
            *done = true;
        }
    }
    return OK;
}

static err_t step(struct vector_task *t, int64_t budget_us, bool *done)
{
    struct refresh *r = (struct refresh *)t;
    if (r->stage == REFRESH_DRAWS)
        return draw(r, budget_us, done);
    *done = training_step(r->training, budget_us, &t->generation->book);
    return *done ? generation_save(&t->upkeep->directory, t->generation) : OK;
}

/* --- Reading the rows ------------------------------------------------------------------------- */

static void take(struct vector_task *t, struct bytes pk, struct bytes ck, struct bytes value)
{
    struct refresh *r = (struct refresh *)t;
    r->found++;
    if (r->copies == 1 || !upkeep_is_held_out(t->generation, pk, ck))
        training_add(r->training, value);
}

static bool read_more(struct refresh *r)
{
    row_batch_clear(&r->task.batch, BATCH_ROWS, &r->task.arena);
    while (r->next < r->count && r->task.batch.count < BATCH_ROWS)
        task_add_row(&r->task, key_of(r, &r->drawn[r->next++]));
    return r->task.batch.count > 0;
}

static void begin_training(struct refresh *r)
{
    uint64_t live =
        draws_all(r) || r->count == 0 ? r->found : r->totals.entries * r->found / r->count;
    r->task.generation->trained = min_u64(live, upkeep_vectors(r->totals));
    r->stage = REFRESH_TRAINS;
    training_begin(r->training, r->lists, r->copies);
}

/* --- The task --------------------------------------------------------------------------------- */

static void install(struct refresh *r, struct kept_index *x)
{
    struct vector_upkeep *u = r->task.upkeep;
    struct generation *g = r->task.generation;
    struct kept_generation *k = kept_generation_new(vector_set_of_segments(g, NULL, 0));
    if (x->current && 2 * g->trained < 3 * r->trained_before)
        x->refresh_due.us = u->now.us + u->policy.refresh_pause_us;
    *(x->current ? &x->successor : &x->current) = k;
    upkeep_publish(u);
}

/* The index may have been dropped since the task began, or may have got a first generation anew. */
static bool is_wanted(const struct kept_index *x, const struct generation *g)
{
    return x && (x->current == NULL ||
                 (kept_generation(x->current)->order < g->order && x->successor == NULL &&
                  generation_totals(kept_generation(x->current)).all & SHARD_IS_COMPLETE));
}

static enum task_need next(struct vector_task *t, err_t err)
{
    struct refresh *r = (struct refresh *)t;
    struct kept_index *x = upkeep_find_index(t->upkeep, t->generation);
    if (!is_wanted(x, t->generation))
        err = ERR_CANCELLED;
    if (!t->has_begun && err == OK)
        return TASK_WORKS;
    if (r->stage == REFRESH_DRAWS && err == ERR_CORRUPT)
        r->source->generation->is_broken = true;
    if (r->stage == REFRESH_DRAWS && err == OK) {
        vector_set_unref(r->source);
        r->source = NULL;
        r->stage = REFRESH_READS;
    }
    /* Rows that cannot be read are left out of the sample. */
    if (r->stage == REFRESH_READS && err != ERR_CANCELLED) {
        if (read_more(r))
            return TASK_READS;
        begin_training(r);
        return TASK_WORKS;
    }
    if (err == OK)
        install(r, x);
    else if (r->stage == REFRESH_TRAINS)
        upkeep_trash(t->upkeep, t->generation, codebook_name(t->generation), NULL);
    task_report(t, err);
    return TASK_HAS_ENDED;
}

static void refresh_free(struct vector_task *t)
{
    struct refresh *r = (struct refresh *)t;
    vector_set_unref(r->source);
    buf_free(&r->keys);
    free(r->drawn);
    training_free(r->training);
}

static struct refresh *refresh_new(struct vector_upkeep *u, struct kept_index *x, uint32_t wanted)
{
    static const struct task_calls calls = {next, step, take, refresh_free};
    struct generation *g = generation_new(x->index, prng_u64(&u->random), u->shards);
    struct refresh *r = task_new(u, &calls, sizeof *r, x, g);
    g->order = ++u->last_order;
    r->copies = 1;
    r->wanted = wanted;
    r->training = training_new(x->index->similarity, index_column(x->index)->type->dimension, g->id,
                               wanted + wanted / 8);
    generation_unref(g);
    return r;
}

struct vector_task *task_create(struct vector_upkeep *u, struct kept_index *x)
{
    struct refresh *r = refresh_new(u, x, 0);
    begin_training(r);
    return &r->task;
}

/* Coding for a single list is cheap. So the first training waits for the end of a load that nobody
 * searches, and each row is then coded once. */
static bool awaits_load(const struct vector_upkeep *u, const struct kept_generation *k,
                        struct generation_totals t)
{
    return kept_generation(k)->trained == 0 && t.searches == 0 &&
           u->now.us - k->packed.us < LOAD_PAUSE_US;
}

/* Waste needs no pause: searches have already spent what the refresh costs, and go on doing so. */
static bool is_due(const struct vector_upkeep *u, const struct kept_index *x,
                   struct generation_totals t)
{
    uint64_t trained = kept_generation(x->current)->trained;
    bool has_grown = t.entries >= u->policy.train_entries && t.entries >= GROWTH * trained &&
                     t.entries * ROWS_PER_ENTRY_MAX >= t.rows && !awaits_load(u, x->current, t);
    bool is_wasteful = x->current->wasted_rows >= t.rows + u->policy.exact_vectors;
    bool is_unfit = upkeep_has_new_vectors(kept_generation(x->current)) &&
                    tuning_is_costly(&x->current->tuning, SEARCH_OF_ROW);
    return t.any & SHARD_WANTS_SUCCESSOR || is_wasteful ||
           ((has_grown || is_unfit) && u->now.us >= x->refresh_due.us);
}

struct vector_task *task_refresh(struct vector_upkeep *u, struct kept_index *x,
                                 struct kept_generation *k)
{
    const struct generation *g = kept_generation(k);
    struct generation_totals t = generation_totals(g);
    if (x->successor || !(t.all & SHARD_IS_COMPLETE) || !is_due(u, x, t))
        return NULL;
    /* The generation must serve until the vectors have grown again. */
    bool is_exact = g->recall == 1 || GROWTH * upkeep_vectors(t) < u->policy.exact_vectors;
    uint64_t lists = (uint64_t)((is_exact ? EXACT_LISTS_PER_ROOT : LISTS_PER_ROOT) *
                                sqrt((double)upkeep_vectors(t)));
    uint64_t wanted = min_u64(TRAINING_VECTORS_PER_LIST * lists,
                              u->policy.memory_bytes / 2 / g->book.space.width);
    struct refresh *r = refresh_new(u, x, (uint32_t)min_u64(wanted, t.entries));
    r->source = vector_set_ref(k->set);
    r->totals = t;
    r->trained_before = g->trained;
    r->lists = (uint32_t)lists;
    r->copies = is_exact ? 1 : CODEBOOK_COPIES_MAX;
    r->drawn = xmalloc(((size_t)CODEBOOK_COPIES_MAX * r->wanted + 1) * sizeof *r->drawn);
    prng_init(&r->random, r->task.generation->id);
    return &r->task;
}
