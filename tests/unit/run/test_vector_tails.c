/* The tails and states of a vector index with real threads. Shards append entries and read all
 * tails, while the upkeep publishes states whose tails begin later. A reader must see whole entries
 * without a gap, and at least those that their shard has announced. The sanitizers also check when
 * chunks and states are freed. */
#include "cql/base/heap.h"
#include "storage/vectors/generation.h"

#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SHARDS = 3, ENTRIES = 60000, ENTRIES_PER_READ = 200, KEY_BYTES_MAX = 90 };

struct worker {
    pthread_t thread;
    uint32_t shard;
    struct vector_state *state;
};

static struct generation *generation;

static void append(struct tail_place *end)
{
    struct {
        struct tail_entry head;
        uint8_t key[KEY_BYTES_MAX + 8];
    } e = {.head = {.seq = end->number, .key_bytes = end->number % KEY_BYTES_MAX}};
    memset(e.key, (uint8_t)end->number, e.head.key_bytes);
    tail_append(end, &e.head);
}

/* Returns the end. cmocka's assertions do not work on other threads. */
static struct tail_place read_tail(const struct vector_set *set, uint32_t shard)
{
    uint64_t announced = generation->shards[shard].entries;
    struct tail_place at = set->tails[shard];
    for (const struct tail_entry *e; (e = tail_next(&at));) {
        struct bytes key = tail_entry_key(e);
        ensure(e->seq == at.number - 1 && key.n == e->seq % KEY_BYTES_MAX);
        for (size_t i = 0; i < key.n; i++)
            ensure(key.p[i] == (uint8_t)e->seq);
    }
    ensure(at.number >= announced);
    return at;
}

static void *run_shard(void *arg)
{
    struct worker *w = arg;
    struct tail_place end = tail_ref(w->state->indexes->current->tails[w->shard]);
    while (end.number < ENTRIES) {
        append(&end);
        generation->shards[w->shard].entries = end.number;
        if (end.number % ENTRIES_PER_READ)
            continue;
        /* A search keeps its set after the shard has left the state. */
        struct vector_set *set = vector_set_ref(w->state->indexes->current);
        sched_yield();
        vector_state_advance(&w->state);
        for (uint32_t shard = 0; shard < SHARDS; shard++)
            read_tail(set, shard);
        vector_set_unref(set);
        uint8_t value[sizeof(float)] = {(uint8_t)w->shard};
        generation_offer(generation, offered_of_row(&generation->book.space, bytes_of(value, 4)));
    }
    tail_unref(end);
    vector_state_unref(w->state);
    return NULL;
}

static struct vector_state *state_of(struct vector_set *set)
{
    struct vector_state *s = xcalloc(1, sizeof *s + sizeof *s->indexes);
    s->refs = 1;
    s->count = 1;
    s->indexes->current = set;
    return s;
}

/* Publishes a state without the entries so far, as after packing. Returns their number. */
static uint64_t pack(struct vector_state **state)
{
    struct tail_place ends[SHARDS];
    uint64_t entries = 0;
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        ends[shard] = read_tail((*state)->indexes->current, shard);
        entries += ends[shard].number;
    }
    (*state)->next = state_of(vector_set_new(generation, NULL, 0, ends));
    assert_true(vector_state_advance(state));
    return entries;
}

static void readers_see_every_entry(void **unused)
{
    static struct table entries;
    struct worker workers[SHARDS];
    (void)unused;
    generation = generation_new(&(struct index){.entries = &entries}, 1, SHARDS);
    space_init(&generation->book.space, SIMILARITY_COSINE, 1, 1);
    struct vector_state *state = state_of(vector_set_of_segments(generation, NULL, 0));
    for (uint32_t i = 0; i < SHARDS; i++) {
        workers[i] = (struct worker){.shard = i, .state = vector_state_ref(state)};
        assert_int_equal(pthread_create(&workers[i].thread, NULL, run_shard, &workers[i]), 0);
    }
    while (pack(&state) < SHARDS * ENTRIES) {
        struct offered *o = atomic_exchange(&generation->offered, NULL);
        assert_true(o == NULL || (o->kind == SEARCH_OF_ROW && *o->question.probe.floats < SHARDS));
        offered_free(o);
        sched_yield();
    }
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_int_equal(pthread_join(workers[i].thread, NULL), 0);
    vector_state_unref(state);
    assert_int_equal(generation->refs, 1); /* all states and sets are freed */
    generation_unref(generation);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(readers_see_every_entry)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
