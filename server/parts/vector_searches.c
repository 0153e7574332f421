/* See vector_searches.h. */
#include "server/parts/vector_searches.h"

#include "cql/base/list.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"
#include "server/shard/vector_figures.h"
#include "storage/vectors/search.h"

#include <stdlib.h>

enum { SLICE_US = 1000, FOLLOW_US = 10 * 1000 };
/* A search that waits for the disk looks again after so long. After COLD_PATIENCE_US without any
 * progress it blocks the thread, and so meets any I/O error. */
enum { POLL_US = 200 };
/* The gate limits the searches that take turns, but not those that wait for the disk. Each takes
 * memory, so further ones wait before they begin. */
enum { BEGUN_MAX = 32 };

struct running {
    struct sender sender;
    struct vector_searches *all;
    /* In one of the lists of `all`. */
    struct list link;
    struct message_read *message;
    struct message_slice slice;
    /* NULL until it has begun. */
    struct vector_search *search;
    /* When it last made progress. */
    struct mono_us advanced;
};

struct vector_searches {
    struct part part;
    struct shard *shard;
    struct list in_gate, waiting_for_disk, waiting_to_begin;
    uint32_t begun;
    struct mono_us poll_due, follow_due;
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
    enum search_kind kind = search_kind_of(question);
    struct search_effort effort =
        search_effort(g->recall, g->reaches[kind], g->lists_scanned[kind]);
    struct vector_search *search = vector_search_begin(set, question, effort);
    atomic_fetch_add_explicit(&g->shards[s->id].searches, 1, memory_order_relaxed);
    if (search && g->wanted_kinds >> kind & 1)
        generation_offer(g, offered_new(kind, question));
    return search;
}

static bool is_late(const struct shard *s, const struct message *m)
{
    return s->is_drained || (m->deadline.us && m->deadline.us <= s->host.now.mono.us);
}

static void move_to(struct list *list, struct running *r)
{
    list_remove(&r->link);
    list_push_back(list, &r->link);
}

static void ask_for_slice(struct running *r, bool may_be_refused)
{
    struct shard *s = r->all->shard;
    r->slice = (struct message_slice){.head = {.sender = &r->sender,
                                               .from = s->id,
                                               .to = s->id,
                                               .verb = VERB_SLICE,
                                               .needs_reply = true,
                                               .deadline = r->message->head.deadline},
                                      .role = r->message->role,
                                      .may_be_refused = may_be_refused};
    move_to(&r->all->in_gate, r);
    message_push(&s->out, &r->slice.head);
}

static void end(struct running *r, err_t err)
{
    struct vector_searches *v = r->all;
    message_reply(&v->shard->out, &r->message->head, err == ERR_CORRUPT ? ERR_UNINDEXED : err);
    if (r->search) {
        vector_search_free(r->search);
        v->begun--;
    }
    list_remove(&r->link);
    free(r);
    if (v->begun < BEGUN_MAX && !list_empty(&v->waiting_to_begin))
        ask_for_slice(container_of(v->waiting_to_begin.next, struct running, link), false);
}

static void advance(struct running *r)
{
    struct vector_searches *v = r->all;
    struct shard *s = v->shard;
    struct mono_us now = s->host.now.mono;
    bool done = false, may_wait = s->cold.is_off || now.us - r->advanced.us >= COLD_PATIENCE_US;
    uint64_t scanned = vector_search_scanned(r->search);
    err_t err = vector_search_step(r->search, SLICE_US, may_wait, &done);
    if (err == OK || vector_search_scanned(r->search) > scanned)
        r->advanced = now;
    if (done)
        put_candidates(r->message, vector_search_result(r->search));
    if (done || (err != OK && err != ERR_WOULD_BLOCK)) {
        end(r, err);
    } else if (err == OK) {
        ask_for_slice(r, false);
    } else {
        if (list_empty(&v->waiting_for_disk))
            v->poll_due.us = now.us + POLL_US;
        move_to(&v->waiting_for_disk, r);
    }
}

static void slice_has_come(struct sender *sender, struct message *m)
{
    struct running *r = container_of(sender, struct running, sender);
    struct vector_searches *v = r->all;
    struct shard *s = v->shard;
    if (is_late(s, m)) {
        end(r, ERR_TIMED_OUT);
    } else if (m->err != OK) {
        end(r, m->err);
    } else if (r->search) {
        advance(r);
    } else if (v->begun == BEGUN_MAX) {
        move_to(&v->waiting_to_begin, r);
    } else if ((r->search = begin(s, r->message->command)) == NULL) {
        end(r, ERR_UNINDEXED);
    } else {
        v->begun++;
        r->advanced = s->host.now.mono;
        advance(r);
    }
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
    enum search_kind worst = g->worst_kind;
    f->stage = g->is_broken || !(totals.all & SHARD_IS_COMPLETE) ? VECTORS_BUILDING
               : !(totals.all & SHARD_IS_SEARCHABLE)             ? VECTORS_INCOMPLETE
               : sets.successor                                  ? VECTORS_REFRESHING
                                                                 : VECTORS_READY;
    f->is_exact = g->reaches[worst] == 0 || f->stage < VECTORS_READY;
    f->measured_recall = f->is_exact ? 1 : (double)g->measured_recall;
    f->measured_neighbors = g->measured_neighbors;
    f->measured_kind = search_kind_text(worst);
    f->lists = g->book.centroids.count;
    f->lists_scanned = f->is_exact ? f->lists : g->lists_scanned[worst];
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
    struct running *r = xcalloc(1, sizeof *r);
    r->sender.reply = slice_has_come;
    r->all = v;
    r->message = container_of(m, struct message_read, head);
    list_init(&r->link);
    ask_for_slice(r, true);
    return true;
}

static void tick(struct part *p)
{
    struct vector_searches *v = searches_of(p);
    struct shard *s = v->shard;
    while (v->poll_due.us <= s->host.now.mono.us && !list_empty(&v->waiting_for_disk))
        ask_for_slice(container_of(v->waiting_for_disk.next, struct running, link), false);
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
    bool polls = !list_empty(&v->waiting_for_disk) && v->poll_due.us < v->follow_due.us;
    return polls ? v->poll_due : v->follow_due;
}

static bool is_idle(const struct part *p)
{
    const struct vector_searches *v = searches_of(p);
    return list_empty(&v->in_gate) && list_empty(&v->waiting_for_disk) &&
           list_empty(&v->waiting_to_begin);
}

static void vector_searches_free(struct part *p)
{
    ensure(is_idle(p));
    free(searches_of(p));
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
    list_init(&v->in_gate);
    list_init(&v->waiting_for_disk);
    list_init(&v->waiting_to_begin);
    /* The start may have found that the store lacks rows, which no search may miss. */
    (void)store_follow_vectors(s->store);
    shard_add_part(s, &v->part);
}
