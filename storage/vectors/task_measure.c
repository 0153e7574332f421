/* The task that measures one search. It finds the true neighbors of a vector by scanning far more
 * lists than a search does, and reading rows. Their lists tune the index (tuning.h), and the
 * rows that turn out to be gone count towards the next refresh. */
#include "storage/vectors/upkeep_priv.h"

#include "cql/base/heap.h"
#include "cql/base/order.h"

enum { BATCH_ROWS = 32 };
/* Lower than for a client's exact search, which would read several times as many rows. */
#define TRUTH_SIGMAS 2.5f
/* Once the index is tuned, the truth is in so many times its lists, but for a thousandth. */
enum { TRUTH_PROBES_TIMES = 16 };

struct neighbor {
    float similarity;
    struct buf key, value;
};

struct measure {
    struct vector_task task;
    struct vector_set *set;
    struct offered *query;
    struct nearest question;
    /* The search as it is tuned now, or NULL; and the one for the truth. */
    struct vector_search *tuned, *full;
    bool is_tuned_done;
    uint32_t truth_probes;
    struct least ranked;

    struct candidates candidates;
    size_t next;
    /* The best first. The vector of a row is its own nearest neighbor, so it needs one more. */
    struct neighbor best[PROBES_ROWS + 2];
    uint32_t count, wanted;
    uint64_t rows_asked, rows_found;
};

static err_t step(struct vector_task *t, int64_t budget_us, bool *done)
{
    struct measure *m = (struct measure *)t;
    if (m->tuned && !m->is_tuned_done)
        return vector_search_step(m->tuned, budget_us, true, &m->is_tuned_done);
    TRY(vector_search_step(m->full, budget_us, true, done));
    const struct codebook *b = &t->generation->book;
    struct codebook_query q;
    if (*done)
        m->candidates = vector_search_result(m->full);
    if (*done && b->copies > 1 && m->ranked.count == 0 &&
        codebook_query(b, &m->question.probe, &t->arena, &q))
        m->ranked = codebook_rank(&q, b->centroids.count, &t->arena);
    return OK;
}

static void take(struct vector_task *t, struct bytes pk, struct bytes ck, struct bytes value)
{
    struct measure *m = (struct measure *)t;
    float similarity = similarity_to(&m->question.probe, value);
    struct neighbor n = m->best[m->count];
    uint32_t at = m->count;
    m->rows_found++;
    if (isnan(similarity) || (at == m->wanted && similarity <= m->best[at - 1].similarity))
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

static uint32_t depth_of(const struct measure *m, const struct coded *c)
{
    for (uint32_t i = 0; i < m->ranked.count; i++)
        for (uint32_t copy = 0; copy < c->count; copy++)
            if (m->ranked.items[i].id == c->lists[copy])
                return i + 1;
    return 1;
}

/* True if the tuned search has a candidate that may be as similar as the last neighbor. */
static bool has_found(const struct measure *m, struct candidates tuned, struct bytes key)
{
    for (size_t i = 0; i < tuned.count && tuned.items[i].bound >= m->best[m->count - 1].similarity;
         i++)
        if (bytes_equal(tuned.items[i].key, key))
            return true;
    return false;
}

static void add_sample(struct measure *m, struct kept_generation *k)
{
    struct tuning_sample s = {0};
    struct candidates tuned = m->tuned ? vector_search_result(m->tuned) : (struct candidates){0};
    for (uint32_t i = m->query->is_stored; i < m->count; i++) {
        struct coded c =
            codebook_code(&m->task.generation->book, buf_bytes(&m->best[i].value), &m->task.arena);
        s.depths[s.count++] = depth_of(m, &c);
        s.tried += m->tuned != NULL;
        s.found += has_found(m, tuned, buf_bytes(&m->best[i].key));
    }
    if (s.count)
        tuning_add(&k->tuning, &s);
    k->probes = tuning_probes(&k->tuning, m->task.generation->recall);
}

/* A client's search reads about a third of the rows that this one does. */
static void take_result(struct measure *m, struct kept_generation *k)
{
    const struct generation *g = m->task.generation;
    uint64_t searches = generation_totals(g).searches;
    uint64_t wasted = m->rows_asked - (m->question.wanted > m->wanted ? 0 : m->rows_found);
    if (g->book.copies > 1)
        add_sample(m, k);
    if (!m->query->is_stored) {
        k->wasted_rows += (searches - k->searches) * wasted / 3;
        k->searches = searches;
    }
}

/* --- The task --------------------------------------------------------------------------------- */

static bool is_certain(const struct measure *m)
{
    return m->next < m->candidates.count && m->count == m->wanted &&
           m->candidates.items[m->next].bound <= m->best[m->count - 1].similarity;
}

static bool read_more(struct measure *m)
{
    row_batch_clear(&m->task.batch, BATCH_ROWS, &m->task.arena);
    while (m->next < m->candidates.count && m->task.batch.count < BATCH_ROWS && !is_certain(m))
        task_add_row(&m->task, m->candidates.items[m->next++].key);
    m->rows_asked += m->task.batch.count;
    return m->task.batch.count > 0;
}

static bool begin_search(struct measure *m)
{
    vector_search_free(m->full);
    m->full = vector_search_begin(m->set, &m->question,
                                  (struct search_effort){m->truth_probes, TRUTH_SIGMAS});
    m->next = m->count = 0;
    return m->full != NULL;
}

static enum task_need next(struct vector_task *t, err_t err)
{
    struct measure *m = (struct measure *)t;
    if (err != OK)
        return TASK_HAS_ENDED;
    if (!t->has_begun)
        return begin_search(m) ? TASK_WORKS : TASK_HAS_ENDED;
    if (read_more(m))
        return TASK_READS;
    if (!is_certain(m) && m->candidates.more &&
        m->question.wanted * NEAREST_GROWTH <= NEAREST_WANTED_MAX) {
        m->question.wanted *= NEAREST_GROWTH;
        return begin_search(m) ? TASK_WORKS : TASK_HAS_ENDED;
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
    vector_search_free(m->tuned);
    vector_search_free(m->full);
    vector_set_unref(m->set);
    for (size_t i = 0; i < sizeof m->best / sizeof *m->best; i++) {
        buf_free(&m->best[i].value);
        buf_free(&m->best[i].key);
    }
    free(m->query);
}

static struct offered *take_query(struct kept_generation *k)
{
    struct generation *g = kept_generation(k);
    size_t bytes = g->book.space.dimension * sizeof(float);
    if (k->queries.n == 0)
        return atomic_exchange(&g->offered, NULL);
    struct offered *o = xmalloc(sizeof *o + bytes);
    o->is_stored = true;
    memcpy(o->floats, k->queries.p + (k->queries.n -= bytes), bytes);
    if (k->queries.n == 0)
        buf_free(&k->queries);
    return o;
}

struct vector_task *task_measure(struct vector_upkeep *u, struct kept_index *x,
                                 struct kept_generation *k)
{
    static const struct task_calls calls = {next, step, take, measure_free};
    struct generation *g = kept_generation(k);
    struct offered *query = generation_totals(g).all & SHARD_IS_COMPLETE ? take_query(k) : NULL;
    if (query == NULL)
        return NULL;
    struct measure *m = task_new(u, &calls, sizeof *m, x, g);
    m->set = vector_set_ref(k->set);
    m->query = query;
    m->wanted = PROBES_ROWS + query->is_stored;
    m->question =
        (struct nearest){probe_of(g->book.space.similarity, query->floats, g->book.space.dimension),
                         m->wanted,
                         TOKEN_MIN,
                         TOKEN_MAX,
                         &slice_all,
                         1};
    if (k->tuning.added >= u->policy.samples / 4 && k->probes)
        m->tuned = vector_search_begin(m->set, &m->question, search_effort(g->recall, k->probes));
    m->truth_probes = m->tuned ? TRUTH_PROBES_TIMES * k->probes : 0;
    k->measure_began = u->now;
    k->is_measuring = true;
    g->wants_query = false;
    return &m->task;
}
