/* See vector_searches.h. */
#include "server/parts/vector_searches.h"

#include "server/shard/admin_call.h"
#include "server/shard/shard.h"
#include "server/shard/vector_figures.h"
#include "storage/vectors/search.h"

#include <stdlib.h>

enum { SLICE_US = 1000, FOLLOW_US = 10 * 1000 };
/* A search that waits for the disk looks again after so long. After COLD_PATIENCE_US without any
 * progress it blocks the thread, and so meets any I/O error. */
enum { POLL_US = 200 };
/* Further searches wait, because each takes memory. */
enum { SEARCHES_MAX = 16 };

struct running {
    struct message_read *message;
    struct vector_search *search;
    /* When it may go on, and when it last did. */
    struct mono_us due, advanced;
};

struct vector_searches {
    struct part part;
    struct shard *shard;
    struct running running[SEARCHES_MAX];
    uint32_t count, next;
    struct message_queue waiting;
    struct mono_us follow_due;
};

static struct vector_searches *searches_of(const struct part *p)
{
    return container_of(p, struct vector_searches, part);
}

/* --- One search ------------------------------------------------------------------------------- */

static void put_candidates(struct message_read *m, struct candidates found)
{
    struct buf row = {0};
    size_t i = 0;
    if (found.count)
        result_begin_partition(&m->result, m->command->keys[0]);
    for (; i < found.count && (i == 0 || m->result.n < m->budget.bytes_max); i++) {
        row.n = 0;
        candidate_put(&row, found.items[i]);
        op_put_row(&m->result, buf_bytes(&row), bytes_str(""));
    }
    if (found.count)
        op_put_end(&m->result);
    m->more = found.more || i < found.count;
    m->position = (struct read_position){.set = true,
                                         .pk = m->command->keys[0],
                                         .rows_begun = true,
                                         .ck = arena_dup(&m->arena, buf_bytes(&row))};
    buf_free(&row);
}

static struct vector_search *begin(struct shard *s, const struct read_command *c)
{
    const struct nearest *question = c->find->nearest;
    struct vector_set *set = store_vector_sets(s->store, c->table).current;
    struct generation *g = set ? set->generation : NULL;
    if (g == NULL || g->is_broken || !(generation_totals(g).all & SHARD_IS_SEARCHABLE))
        return NULL;
    struct vector_search *search =
        vector_search_begin(set, question, search_effort(g->recall, g->probes));
    atomic_fetch_add_explicit(&g->shards[s->id].searches, 1, memory_order_relaxed);
    if (search && g->wants_query)
        generation_offer(g, question->probe.floats, false);
    return search;
}

static bool is_late(const struct shard *s, const struct message *m)
{
    return s->is_drained || (m->deadline.us && m->deadline.us <= s->host.now.mono.us);
}

/* Runs one slice. Returns true if the search has ended, and is answered. */
static bool advance(struct shard *s, struct running *r)
{
    struct mono_us now = s->host.now.mono;
    bool done = false, may_wait = s->cold.is_off || now.us - r->advanced.us >= COLD_PATIENCE_US;
    uint64_t scanned = vector_search_scanned(r->search);
    err_t err = is_late(s, &r->message->head)
                    ? ERR_TIMED_OUT
                    : vector_search_step(r->search, SLICE_US, may_wait, &done);
    if (err == OK || vector_search_scanned(r->search) > scanned)
        r->advanced = now;
    r->due.us = err == ERR_WOULD_BLOCK ? now.us + POLL_US : now.us;
    if (!done && (err == OK || err == ERR_WOULD_BLOCK))
        return false;
    if (done)
        put_candidates(r->message, vector_search_result(r->search));
    vector_search_free(r->search);
    message_reply(&s->out, &r->message->head, err == ERR_CORRUPT ? ERR_UNINDEXED : err);
    return true;
}

static void start(struct vector_searches *v, struct message *m)
{
    struct shard *s = v->shard;
    struct message_read *read = container_of(m, struct message_read, head);
    struct running r = {.message = read, .advanced = s->host.now.mono};
    if (is_late(s, m))
        message_reply(&s->out, m, ERR_TIMED_OUT);
    else if ((r.search = begin(s, read->command)) == NULL)
        message_reply(&s->out, m, ERR_UNINDEXED);
    else if (!advance(s, &r))
        v->running[v->count++] = r;
}

/* --- Figures ---------------------------------------------------------------------------------- */

/* A codebook takes about as much on disk as in memory. */
static uint64_t disk_bytes(const struct vector_set *set)
{
    if (set == NULL)
        return 0;
    uint64_t bytes = codebook_bytes(&set->generation->book);
    for (size_t i = 0; i < set->segments_count; i++)
        bytes += set->segments[i]->file.mapping.n;
    return bytes;
}

static void describe_sets(struct vector_sets sets, struct vector_figures *f)
{
    const struct generation *g = sets.current->generation;
    struct generation_totals totals = generation_totals(g);
    uint32_t probes = g->probes;
    f->stage = g->is_broken || !(totals.all & SHARD_IS_COMPLETE) ? VECTORS_BUILDING
               : !(totals.all & SHARD_IS_SEARCHABLE)             ? VECTORS_INCOMPLETE
               : sets.successor                                  ? VECTORS_REFRESHING
                                                                 : VECTORS_READY;
    f->is_exact = probes == 0 || f->stage < VECTORS_READY;
    f->measured_recall = f->is_exact ? 1 : (double)g->measured_recall;
    f->lists = g->book.centroids.count;
    f->lists_scanned = f->is_exact ? f->lists : probes;
    f->entries = totals.entries;
    f->disk_bytes = disk_bytes(sets.current) + disk_bytes(sets.successor);
}

static struct vector_figures figures_of(struct shard *s, const struct table *t,
                                        const struct index *x, struct arena *a)
{
    struct vector_sets sets = store_vector_sets(s->store, x->entries);
    struct vector_figures f = {.keyspace = arena_dup(a, t->keyspace),
                               .table = arena_dup(a, t->name),
                               .name = arena_dup(a, x->name),
                               .stage =
                                   index_has_codes(t, x) ? VECTORS_BUILDING : VECTORS_UNSUPPORTED,
                               .is_exact = true,
                               .wanted_recall = (double)x->recall,
                               .measured_recall = 1,
                               .failure = store_vectors_failure(s->store)};
    if (sets.current)
        describe_sets(sets, &f);
    return f;
}

static bool answer_admin(struct part *p, struct message_admin *m)
{
    struct shard *s = searches_of(p)->shard;
    const struct table *t;
    if (m->call != ADMIN_VECTORS)
        return false;
    struct buf all = buf_in(&m->arena);
    for (size_t i = 0; (t = schema_next_table(s->host.coord.view->schema, NULL, &i));)
        for (const struct index *x = t->indexes; x < t->indexes + t->indexes_count; x++)
            if (index_is_of_vectors(t, x)) {
                struct vector_figures f = figures_of(s, t, x, &m->arena);
                buf_put(&all, &f, sizeof f);
            }
    m->data = buf_bytes(&all);
    message_reply(&s->out, &m->head, OK);
    return true;
}

/* --- The part --------------------------------------------------------------------------------- */

static bool take_message(struct part *p, struct message *m)
{
    struct vector_searches *v = searches_of(p);
    if (m->verb != VERB_NEAREST)
        return false;
    if (v->count == SEARCHES_MAX || v->waiting.head)
        message_push(&v->waiting, m);
    else
        start(v, m);
    return true;
}

/* The searches that are due take turns, with one slice in each call. */
static void tick(struct part *p)
{
    struct vector_searches *v = searches_of(p);
    struct shard *s = v->shard;
    for (uint32_t left = v->count; left > 0; left--) {
        struct running *r = &v->running[v->next++ % v->count];
        if (r->due.us > s->host.now.mono.us)
            continue;
        if (advance(s, r))
            *r = v->running[--v->count];
        break;
    }
    if (v->count < SEARCHES_MAX && v->waiting.head)
        start(v, message_pop(&v->waiting));
    bool is_busy = store_follow_vectors(s->store) && !s->is_drained;
    v->follow_due = is_busy ? (struct mono_us){s->host.now.mono.us + FOLLOW_US} : MONO_NEVER;
}

static void view_changed(struct part *p)
{
    struct vector_searches *v = searches_of(p);
    v->follow_due = v->shard->host.now.mono;
}

static struct mono_us deadline(const struct part *p)
{
    const struct vector_searches *v = searches_of(p);
    struct mono_us due =
        v->waiting.head && v->count < SEARCHES_MAX ? (struct mono_us){0} : v->follow_due;
    for (uint32_t i = 0; i < v->count; i++)
        due = v->running[i].due.us < due.us ? v->running[i].due : due;
    return due;
}

static bool is_idle(const struct part *p)
{
    const struct vector_searches *v = searches_of(p);
    return v->count == 0 && v->waiting.head == NULL;
}

static void vector_searches_free(struct part *p)
{
    struct vector_searches *v = searches_of(p);
    for (uint32_t i = 0; i < v->count; i++)
        vector_search_free(v->running[i].search);
    free(v);
}

static const struct part_calls calls = {.message = take_message,
                                        .admin = answer_admin,
                                        .view_changed = view_changed,
                                        .tick = tick,
                                        .deadline = deadline,
                                        .is_idle = is_idle,
                                        .free = vector_searches_free};

void vector_searches_new(struct shard *s)
{
    struct vector_searches *v = xcalloc(1, sizeof *v);
    v->part.calls = &calls;
    v->shard = s;
    v->follow_due = MONO_NEVER;
    /* The start may have found that the store lacks rows, which no search may miss. */
    (void)store_follow_vectors(s->store);
    shard_add_part(s, &v->part);
}
