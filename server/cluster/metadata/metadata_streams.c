/* Generations of streams in the metadata log (cql/data/streams.h).
 *
 *     STREAMS = forgotten generation          so many of the oldest go as the new one comes
 *
 * The first comes before the first table that logs its changes, and has begun by then. Another one
 * is proposed when the members' tokens or shards are not those of the newest; it begins so much
 * later that readers hear of it in time. No change of membership waits for that: until then some
 * writes have other replicas than their streams, and cost more (server/shard/attached.h). */
#include "cql/data/streams.h"
#include "server/cluster/metadata/metadata_priv.h"

#include <stdlib.h>

enum {
    LOOK_US = 1000 * 1000,
    /* The first one takes the writes of clients whose clocks are behind by so much. */
    FIRST_AGE_MS = 60 * 1000,
    /* One that has ended is kept for as long as rows of any log live, and so long at least. */
    KEPT_S_MIN = 86400,
};

err_t metadata_apply_streams(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    struct arena a;
    struct streams *next = NULL;
    arena_init(&a, 0);
    uint64_t forgotten = cur_varint(c);
    struct stream_generation g = stream_generation_read(c, &a);
    if (cur_ok(c) && cur_at_end(c) && forgotten < UINT32_MAX && s->features >= FEATURE_CHANGES)
        next = streams_add(s->streams, (uint32_t)forgotten, &g);
    arena_free(&a);
    if (next == NULL)
        return fail_set(fail, ERR_CORRUPT, "The metadata entry does not fit: bad streams");
    streams_unref(s->streams);
    s->streams = next;
    return OK;
}

static int by_value(const void *a, const void *b)
{
    const struct token *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

/* A generation for the tokens of all members, also of those that still join. */
static struct stream_generation generation_of(const struct metadata *m, struct arena *a)
{
    const struct metadata_state *s = m->state;
    struct buf all = buf_in(a);
    for (uint32_t i = 0; i < s->members_count; i++)
        buf_put(&all, s->members[i].tokens, s->members[i].tokens_count * sizeof(struct token));
    struct token *ends = (void *)all.p;
    uint32_t count = 0;
    qsort(ends, all.n / sizeof *ends, sizeof *ends, by_value);
    for (size_t i = 0; i < all.n / sizeof *ends && count < STREAMS_RANGES_MAX; i++)
        if (count == 0 || ends[i].value != ends[count - 1].value)
            ends[count++] = ends[i];
    return (struct stream_generation){.shards = m->streams.shards ? m->streams.shards : 1,
                                      .ignore_msb = m->streams.ignore_msb,
                                      .ends = ends,
                                      .ranges_count = count};
}

/* True if the newest generation has begun, and is not for the members of now. */
static bool is_outdated(const struct metadata *m)
{
    const struct streams *all = m->state->streams;
    const struct stream_generation *had = &all->generations[all->count - 1];
    struct arena a;
    if (had->begins_ms * 1000 > m->now.wall.us)
        return false;
    arena_init(&a, 0);
    struct stream_generation g = generation_of(m, &a);
    bool fits = g.ranges_count == had->ranges_count &&
                memcmp(g.ends, had->ends, g.ranges_count * sizeof *g.ends) == 0 &&
                (g.ignore_msb != had->ignore_msb || had->shards % g.shards == 0);
    arena_free(&a);
    return !fits;
}

/* How many of the oldest generations no log has rows of any more. */
static uint32_t count_forgotten(const struct metadata *m)
{
    const struct streams *all = m->state->streams;
    const struct table *t;
    int64_t kept_s = KEPT_S_MIN;
    for (size_t i = 0; (t = schema_next_table(m->state->schema, NULL, &i));) {
        const struct cdc_option *o = &t->options.changes;
        if (o->is_given && (o->ttl_s == 0 || o->ttl_s > kept_s))
            kept_s = o->ttl_s ? o->ttl_s : INT32_MAX;
    }
    uint32_t n = all->count == STREAMS_GENERATIONS_MAX;
    while (n + 1 < all->count &&
           all->generations[n + 1].begins_ms / 1000 + kept_s < wall_s(m->now.wall))
        n++;
    return n;
}

static void put_entry(struct metadata *m, struct proposal *p)
{
    struct stream_generation g = generation_of(m, &p->arena);
    bool is_first = m->state->streams == NULL;
    int64_t now_ms = m->now.wall.us / 1000;
    g.begins_ms = !is_first               ? now_ms + m->streams.delay_us / 1000 + 1
                  : now_ms > FIRST_AGE_MS ? now_ms - FIRST_AGE_MS
                                          : 0;
    p->value.n = 0;
    metadata_entry_begin(&p->value, METADATA_STREAMS, metadata_self(m), prng_u64(&m->random));
    buf_varint(&p->value, is_first ? 0 : count_forgotten(m));
    stream_generation_put(&p->value, &g);
}

void metadata_streams_first(struct metadata *m, struct proposal *p, const struct schema *next)
{
    if (m->state->streams || !(next->marks & SCHEMA_HAS_CHANGES))
        return;
    p->opens_gate = true;
    put_entry(m, p);
}

void metadata_streams_make(struct metadata *m, struct proposal *p, bool *done)
{
    *done = !is_outdated(m);
    if (!*done)
        put_entry(m, p);
}

void metadata_set_streams(struct metadata *m, struct metadata_streams rules)
{
    m->streams = rules;
}

void metadata_streams_tick(struct metadata *m)
{
    if (m->state == NULL || m->state->streams == NULL || m->now.mono.us < m->streams_due.us)
        return;
    m->streams_due = metadata_after_us(m, LOOK_US);
    if (m->queue_count == 0 && metadata_is_first_voter(m) && is_outdated(m))
        metadata_proposal_add(m, metadata_proposal_new(m, METADATA_STREAMS));
}
