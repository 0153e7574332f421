/* The tasks that write segments. A *pack* takes the tails, together with the newest segments while
 * these are small. A *merge* takes larger ones. Either stops at a segment that is several times
 * larger than all that it has taken, so the number of segments grows with the logarithm of the
 * entries, and so does the number of times that an entry is copied. */
#include "storage/vectors/upkeep_priv.h"

#include "cql/base/heap.h"

/* A segment is taken unless it is more than so many times larger. */
enum { SIZE_RATIO = 3 };
/* In multiples of policy.pack_entries: the most that a pack takes of the tails, and with its
 * segments. */
enum { PACK_TAILS_MAX = 64, PACK_SEGMENTS_MAX = 8 };
enum { IDLE_PACK_PARTS = 8, IDLE_PACK_US = 1000 * 1000 };
/* A tail is packed sooner if its entries are larger than this on average. */
enum { ENTRY_BYTES = 512 };

struct merge {
    struct vector_task task;
    struct cache_name name;
    struct segment **inputs;
    size_t count;
    /* References to where the tails that it packs begin and end; NULL for a merge. */
    struct tail_place *from, *to;
    struct coverage *shards;
    struct segment_writer *writer;
    struct segment *output;
};

static uint64_t entries_of(const struct segment *s, uint32_t shards)
{
    uint64_t entries = 0;
    for (uint32_t i = 0; i < shards; i++)
        entries += s->shards[i].to - s->shards[i].from;
    return entries;
}

/* --- On a job's thread ------------------------------------------------------------------------ */

static void take_tails(struct merge *m, struct segment_inputs *in)
{
    uint64_t share = PACK_TAILS_MAX * m->task.upkeep->policy.pack_entries;
    struct buf entries = {0};
    for (uint32_t i = 0; i < in->shards_count; i++) {
        struct tail_place at = m->from[i];
        const struct tail_entry *e;
        while (at.number - m->from[i].number <= share / in->shards_count && (e = tail_next(&at))) {
            buf_put(&entries, (const void *)&e, sizeof(struct tail_entry *));
            m->shards[i].seq = e->seq > m->shards[i].seq ? e->seq : m->shards[i].seq;
        }
        m->to[i] = tail_ref(at);
        m->shards[i].to = at.number;
    }
    in->entries = (const struct tail_entry **)(void *)entries.p;
    in->entries_count = entries.n / sizeof(struct tail_entry *);
}

static err_t step(struct vector_task *t, int64_t budget_us, bool *done)
{
    struct merge *m = (struct merge *)t;
    if (m->writer == NULL) {
        struct segment_inputs in = {.book = &t->generation->book,
                                    .segments = m->inputs,
                                    .segments_count = m->count,
                                    .shards = m->shards,
                                    .shards_count = t->generation->shards_count};
        if (m->from)
            take_tails(m, &in);
        m->writer = segment_writer_new(&t->upkeep->directory, &m->name, &in);
    }
    err_t err = segment_writer_step(m->writer, budget_us, &m->output);
    *done = m->output != NULL;
    return err;
}

/* --- The result ------------------------------------------------------------------------------- */

/* The other lane may have changed the set since the task began, but not around its inputs. */
static void install(struct merge *m, struct kept_generation *k)
{
    struct vector_set *old = k->set;
    struct segment **all = arena_array(&m->task.arena, struct segment *, old->segments_count + 1);
    size_t count = 0, i = 0;
    for (; i < old->segments_count && !(m->count && old->segments[i] == m->inputs[0]); i++)
        all[count++] = old->segments[i];
    all[count++] = m->output;
    for (i += m->count; i < old->segments_count; i++)
        all[count++] = old->segments[i];
    k->set = vector_set_new(old->generation, all, count, m->to ? m->to : old->tails);
    vector_set_unref(old);
    for (i = 0; i < m->count; i++)
        upkeep_trash(m->task.upkeep, m->task.generation, m->inputs[i]->file.name,
                     segment_ref(m->inputs[i]));
    upkeep_publish(m->task.upkeep);
}

static bool has_room(const struct merge *m)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < m->count; i++)
        bytes += m->inputs[i]->file.mapping.n;
    return m->from || m->task.upkeep->room == NULL ||
           bytes < room_spare_bytes(m->task.upkeep->room);
}

static enum task_need next(struct vector_task *t, err_t err)
{
    struct merge *m = (struct merge *)t;
    struct kept_generation *k = upkeep_find(t->upkeep, t->generation);
    if (!t->has_begun && err == OK && (err = has_room(m) ? OK : ERR_DISK_FULL) == OK)
        return TASK_WORKS;
    if (k)
        k->claims[t->lane] = (struct claim){0};
    if (k && err == OK)
        install(m, k);
    else if (m->writer) /* the file may have got its name */
        upkeep_trash(t->upkeep, t->generation, m->name, m->output ? segment_ref(m->output) : NULL);
    task_report(t, err);
    return TASK_HAS_ENDED;
}

static void merge_free(struct vector_task *t)
{
    struct merge *m = (struct merge *)t;
    segment_writer_free(m->writer);
    segment_unref(m->output);
    for (size_t i = 0; i < m->count; i++)
        segment_unref(m->inputs[i]);
    for (uint32_t i = 0; m->from && i < t->generation->shards_count; i++) {
        tail_unref(m->from[i]);
        tail_unref(m->to[i]);
    }
}

/* --- What is due ------------------------------------------------------------------------------ */

/* Begins a task whose inputs are the segments from `first` up to `end`. */
static struct merge *merge_new(struct vector_upkeep *u, struct kept_index *x,
                               struct kept_generation *k, size_t first, size_t end,
                               enum vector_lane lane)
{
    static const struct task_calls calls = {next, step, NULL, merge_free};
    struct segment *const *all = k->set->segments;
    struct merge *m = task_new(u, &calls, sizeof *m, x, kept_generation(k));
    m->name = segment_name(m->task.generation, k->serial++);
    m->inputs = arena_array(&m->task.arena, struct segment *, end - first);
    while (m->count < end - first) {
        m->inputs[m->count] = segment_ref(all[first + m->count]);
        m->count++;
    }
    m->shards = arena_array(&m->task.arena, struct coverage, u->shards);
    for (uint32_t i = 0; end && i < u->shards; i++) {
        m->shards[i] = all[end - 1]->shards[i];
        m->shards[i].from = first ? all[first - 1]->shards[i].to : 0;
    }
    if (m->count)
        k->claims[lane] = (struct claim){all[first], all[end - 1]};
    return m;
}

/* Returns the first of the segments before `end` that go together with so many newer entries. */
static size_t extend(const struct kept_generation *k, size_t end, uint64_t entries, uint64_t most,
                     enum vector_lane other)
{
    for (; end > 0 && k->set->segments[end - 1] != k->claims[other].last; end--) {
        uint64_t more = entries_of(k->set->segments[end - 1], kept_generation(k)->shards_count);
        if (more > SIZE_RATIO * entries || entries + more > most)
            break;
        entries += more;
    }
    return end;
}

struct vector_task *task_pack(struct vector_upkeep *u, struct kept_index *x,
                              struct kept_generation *k)
{
    struct generation_totals tails = generation_totals(kept_generation(k));
    for (uint32_t i = 0; i < u->shards; i++) {
        tails.entries -= k->set->tails[i].number;
        tails.bytes -= k->set->tails[i].bytes;
    }
    uint64_t enough = u->policy.pack_entries;
    if (u->now.us - k->packed.us >= IDLE_PACK_US)
        enough = 1 + enough / IDLE_PACK_PARTS;
    /* A shard publishes its numbers after its entries, so a pack may be ahead of them. */
    if ((int64_t)tails.entries < (int64_t)enough &&
        ((int64_t)tails.entries <= 0 || (int64_t)tails.bytes < (int64_t)enough * ENTRY_BYTES))
        return NULL;
    size_t end = k->set->segments_count;
    size_t first =
        extend(k, end, tails.entries, PACK_SEGMENTS_MAX * u->policy.pack_entries, LANE_MERGE);
    struct merge *m = merge_new(u, x, k, first, end, LANE_PACK);
    m->from = arena_array(&m->task.arena, struct tail_place, u->shards);
    m->to = arena_array(&m->task.arena, struct tail_place, u->shards);
    for (uint32_t i = 0; i < u->shards; i++)
        m->from[i] = tail_ref(k->set->tails[i]);
    k->packed = u->now;
    return &m->task;
}

struct vector_task *task_merge(struct vector_upkeep *u, struct kept_index *x,
                               struct kept_generation *k)
{
    const struct vector_set *set = k->set;
    size_t end = 0;
    while (end < set->segments_count && set->segments[end] != k->claims[LANE_PACK].first)
        end++;
    /* Merging a generation that is about to go, or is still being built, would be in vain. */
    if (x->successor &&
        (k == x->current || !(generation_totals(set->generation).all & SHARD_IS_COMPLETE)) &&
        end < 2 * PACK_SEGMENTS_MAX)
        return NULL;
    for (; end > 1; end--) {
        uint64_t entries = entries_of(set->segments[end - 1], u->shards);
        size_t first = extend(k, end - 1, entries, UINT64_MAX, LANE_PACK);
        if (first < end - 1)
            return &merge_new(u, x, k, first, end, LANE_MERGE)->task;
    }
    return NULL;
}
