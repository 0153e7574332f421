/* The task that measures one search. It finds the true neighbors by scanning far more lists than a
 * search does, and reading rows. It then searches as a client would. The results tune the index
 * (tuning.h), and the rows that turn out to be gone count towards the next refresh.
 *
 * A search for many rows is measured on a part of all rows, which a hash picks. So it reads no more
 * than any other. */
#include "storage/vectors/upkeep_priv.h"

#include "cql/base/hash.h"
#include "cql/base/heap.h"
#include "cql/base/order.h"

enum { BATCH_ROWS = 32 };
/* Lower than for a client's exact search, which would read several times as many rows. */
#define TRUTH_SIGMAS 2.5f

struct neighbor {
    float similarity;
    struct buf key, value;
};

struct measure {
    struct vector_task task;
    struct vector_set *set;
    struct offered *query;
    /* One in so many rows counts. */
    uint32_t period;
    /* Of a client's search now. Its reach is 0 if that is not known yet. */
    struct search_effort effort;

    /* The search that is under way: first for the truth, and then as it is tuned. */
    struct nearest question;
    struct vector_search *search;
    struct candidates candidates;
    bool has_truth;

    size_t next;
    /* The best first. The vector of a row is its own nearest neighbor, so it needs one more. */
    struct neighbor best[NEIGHBORS + 2];
    uint32_t count, wanted;
    uint64_t rows_asked, rows_found, rows_wasted;
    struct tuning_sample sample;
};

static err_t step(struct vector_task *t, int64_t budget_us, bool *done)
{
    struct measure *m = (struct measure *)t;
    TRY(vector_search_step(m->search, budget_us, true, done));
    if (*done)
        m->candidates = vector_search_result(m->search);
    return OK;
}

static void take(struct vector_task *t, struct bytes pk, struct bytes ck, struct bytes value)
{
    struct measure *m = (struct measure *)t;
    float similarity = similarity_to(&m->question.probe, value);
    struct neighbor n = m->best[m->count];
    uint32_t at = m->count;
    m->rows_found++;
    if (!vector_is_rankable(value, m->question.probe.similarity) ||
        (at == m->wanted && similarity <= m->best[at - 1].similarity))
        return;
    n.similarity = similarity;
    n.key.n = n.value.n = 0;
    row_key_put(&n.key, pk, ck);
    buf_put_bytes(&n.value, value);
    for (; at > 0 && m->best[at - 1].similarity < similarity; at--)
        m->best[at] = m->best[at - 1];
    m->best[at] = n;
    m->count += m->count < m->wanted;
}

/* --- The result ------------------------------------------------------------------------------- */

static uint32_t first_neighbor(const struct measure *m)
{
    return m->query->kind == SEARCH_OF_ROW;
}

/* True if the candidate, and all after it, are less similar than the last neighbor. */
static bool is_beyond(const struct measure *m, size_t candidate)
{
    return m->count == m->wanted &&
           m->candidates.items[candidate].bound < m->best[m->count - 1].similarity;
}

/* Returns the place of a neighbor among the candidates that a client would read, or -1. */
static ptrdiff_t place_of(const struct measure *m, const struct neighbor *n)
{
    for (size_t i = 0; i < m->candidates.count && !is_beyond(m, i); i++)
        if (bytes_equal(m->candidates.items[i].key, buf_bytes(&n->key)))
            return (ptrdiff_t)i;
    return -1;
}

/* A neighbor has no place if its bound was too low, which no reach would mend. */
static void note_truth(struct measure *m)
{
    for (uint32_t i = first_neighbor(m); i < m->count; i++) {
        ptrdiff_t place = place_of(m, &m->best[i]);
        m->sample.reaches[m->sample.count++] = place < 0 ? 0 : m->candidates.reaches[place];
    }
    bool was_repeated = m->question.wanted > m->query->question.wanted;
    m->rows_wasted = m->rows_asked - (was_repeated ? 0 : m->rows_found);
    m->has_truth = true;
}

static void note_tuned(struct measure *m)
{
    const struct generation *g = m->task.generation;
    for (uint32_t i = first_neighbor(m); i < m->count; i++)
        m->sample.found += place_of(m, &m->best[i]) >= 0;
    m->sample.lists = vector_search_lists(m->search);
    double vectors = (double)upkeep_vectors(generation_totals(g)) + 1;
    m->sample.share = (float)((double)vector_search_scanned(m->search) /
                              (g->book.copies * sqrt(vectors * (double)(g->trained + 1))));
}

/* Searches are costly if they are unlike the rows, or if the lists do not fit the rows. A search
 * for the vector of a neighbor tells which. */
static void try_neighbor(const struct measure *m, const struct kept_generation *k)
{
    struct generation *g = m->task.generation;
    if (m->count && upkeep_has_new_vectors(g) && tuning_is_costly(&k->tuning, m->query->kind))
        generation_offer(g, offered_of_row(&g->book.space, buf_bytes(&m->best[0].value)));
}

/* A client's search reads about a third of the rows that this one does. */
static void take_result(struct measure *m, struct kept_generation *k)
{
    const struct generation *g = m->task.generation;
    uint64_t searches = generation_totals(g).searches;
    if (g->book.copies > 1 && m->sample.count) {
        tuning_add(&k->tuning, m->query->kind, &m->sample);
        upkeep_tune(k, m->query->kind);
    }
    if (m->query->kind == SEARCH_OF_ROW)
        return;
    k->wasted_rows += (searches - k->searches) * m->rows_wasted * m->period / 3;
    k->searches = searches;
    try_neighbor(m, k);
}

/* --- The task --------------------------------------------------------------------------------- */

static bool read_more(struct measure *m)
{
    row_batch_clear(&m->task.batch, BATCH_ROWS, &m->task.arena);
    for (; m->next < m->candidates.count && m->task.batch.count < BATCH_ROWS &&
           !is_beyond(m, m->next);
         m->next++) {
        struct bytes key = m->candidates.items[m->next].key;
        if (hash_bytes(key, m->task.generation->id) % m->period == 0)
            task_add_row(&m->task, key);
    }
    m->rows_asked += m->task.batch.count;
    return m->task.batch.count > 0;
}

static enum task_need begin_search(struct measure *m, uint32_t wanted)
{
    struct search_effort truth = {.reach = m->effort.reach > 0 ? m->effort.reach : INFINITY,
                                  .sigmas = TRUTH_SIGMAS,
                                  .lists = m->effort.lists,
                                  .overshoots = true};
    vector_search_free(m->search);
    m->question.wanted = wanted;
    m->search = vector_search_begin(m->set, &m->question, m->has_truth ? m->effort : truth);
    m->next = 0;
    m->count = m->has_truth ? m->count : 0;
    return m->search ? TASK_WORKS : TASK_HAS_ENDED;
}

/* True if a coordinator would ask for more candidates. */
static bool needs_more(const struct measure *m)
{
    return m->candidates.more && !is_beyond(m, m->candidates.count - 1) &&
           m->question.wanted * NEAREST_GROWTH <= NEAREST_WANTED_MAX;
}

static enum task_need next(struct vector_task *t, err_t err)
{
    struct measure *m = (struct measure *)t;
    if (err != OK)
        return TASK_HAS_ENDED;
    if (!t->has_begun)
        return begin_search(m, m->query->question.wanted);
    if (!m->has_truth && read_more(m))
        return TASK_READS;
    if (needs_more(m))
        return begin_search(m, m->question.wanted * NEAREST_GROWTH);
    if (m->has_truth) {
        note_tuned(m);
    } else {
        note_truth(m);
        if (m->effort.reach > 0)
            return begin_search(m, m->query->question.wanted);
    }
    take_result(m, upkeep_find(t->upkeep, t->generation));
    return TASK_HAS_ENDED;
}

static void measure_free(struct vector_task *t)
{
    struct measure *m = (struct measure *)t;
    struct kept_generation *k = upkeep_find(t->upkeep, t->generation);
    if (k)
        k->is_measuring = false;
    vector_search_free(m->search);
    vector_set_unref(m->set);
    for (size_t i = 0; i < sizeof m->best / sizeof *m->best; i++) {
        buf_free(&m->best[i].value);
        buf_free(&m->best[i].key);
    }
    offered_free(m->query);
}

struct vector_task *task_measure(struct vector_upkeep *u, struct kept_index *x,
                                 struct kept_generation *k)
{
    static const struct task_calls calls = {next, step, take, measure_free};
    struct generation *g = kept_generation(k);
    bool is_complete = generation_totals(g).all & SHARD_IS_COMPLETE;
    struct offered *query = is_complete ? atomic_exchange(&g->offered, NULL) : NULL;
    if (query == NULL)
        return NULL;
    struct measure *m = task_new(u, &calls, sizeof *m, x, g);
    m->set = vector_set_ref(k->set);
    m->query = query;
    m->wanted = NEIGHBORS + first_neighbor(m);
    query->question.wanted = (uint32_t)max_u64(query->question.wanted, m->wanted);
    m->question = query->question;
    m->period = m->question.wanted / NEIGHBORS;
    struct tuned tuned = upkeep_tuned(u, k, query->kind);
    m->effort = search_effort(g->recall, tuned.reach, tuned.lists);
    k->measure_began = u->now;
    k->is_measuring = true;
    g->wanted_kinds = 0;
    return &m->task;
}
