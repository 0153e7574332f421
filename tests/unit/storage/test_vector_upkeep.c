/* An approximate vector index on a node that takes single steps: its recall, what its searches
 * cost, and when it is tuned and built again. Each topic's rows are in a partition of their own. */
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/storage/vector_node.h"

#include "cql/base/order.h"
#include "storage/vectors/search.h"
#include "storage/vectors/tuning.h"

enum { ROWS = 8000, DIMENSION = 32, TOPICS = 40, SEARCHES = 100, ROUNDS_MAX = 50000 };
enum { PAUSE_US = 1000 * 1000 * 1000 };

static struct vector_node n;
/* The model: the centers of its topics, and how much the lengths of its vectors vary. */
static float centers[TOPICS][DIMENSION], stretch;
static struct stored {
    uint8_t value[4 * DIMENSION];
    bool is_live;
} rows[ROWS];

/* --- The node --------------------------------------------------------------------------------- */

static void step_threads(void)
{
    pass_time(&n, 1000);
    for (enum vector_lane lane = 0; lane < VECTOR_LANES; lane++)
        step_task(&n, lane);
    each_shard(s, &n)
    {
        step_follow(&n, s);
        step_runs(s);
        step_flush(&n, s, false);
        step_walk(&n, s, false);
    }
}

static struct vector_sets sets(void)
{
    return store_vector_sets(n.shards->node.store, table_in(n.schema)->indexes->entries);
}

static struct generation *current(void)
{
    return sets().current->generation;
}

static bool is_busy(void)
{
    bool has_task = false;
    for (enum vector_lane lane = 0; lane < VECTOR_LANES; lane++)
        has_task |= n.lanes[lane].task != NULL;
    return has_task || sets().current == NULL || sets().successor ||
           !(generation_totals(current()).all & SHARD_IS_SEARCHABLE);
}

/* A lane is free for one round between two tasks. */
static void settle(void)
{
    for (int rounds = 0, idle = 0; idle < 3; rounds++) {
        assert_in_range(rounds, 0, ROUNDS_MAX);
        step_threads();
        idle = is_busy() ? 0 : idle + 1;
    }
}

/* --- Rows ------------------------------------------------------------------------------------- */

static float any_number(void)
{
    return (float)draw(&n, 2001) / 1000 - 1;
}

static void choose_model(float shift)
{
    for (int topic = 0; topic < TOPICS; topic++)
        for (int i = 0; i < DIMENSION; i++)
            centers[topic][i] = any_number() + shift;
}

static void embed(uint32_t topic, float *floats)
{
    float length = 1 + stretch * any_number();
    for (int i = 0; i < DIMENSION; i++)
        floats[i] = length * (centers[topic][i] + 0.6f * any_number());
}

static struct bytes pk_of(uint32_t topic)
{
    return arena_printf(&n.arena, "%u", topic);
}

static void write_row(uint32_t row, bool is_live)
{
    const struct table *t = table_in(n.schema);
    struct bytes pk = pk_of(row % TOPICS);
    struct buf body = {0}, m = {0};
    struct row_builder b;
    float floats[DIMENSION];
    uint8_t ck[4];
    uint64_t seq;
    pass_time(&n, 1);
    embed(row % TOPICS, floats);
    for (size_t i = 0; i < DIMENSION; i++) {
        uint32_t bits;
        memcpy(&bits, &floats[i], sizeof bits);
        store_be32(rows[row].value + 4 * i, bits);
    }
    rows[row].is_live = is_live;
    struct cell c = {.column_id = column_id(t, "v1"),
                     .timestamp = n.now.wall.us,
                     .flags = is_live ? 0 : CELL_TOMBSTONE,
                     .local_deletion_s = is_live ? LOCAL_DELETION_NEVER : wall_s(n.now.wall),
                     .value = is_live ? bytes_of(rows[row].value, sizeof rows->value) : BYTES_NULL};
    row_begin(&b, &body, c.timestamp, (struct liveness){c.timestamp, 0, LOCAL_DELETION_NEVER, NULL},
              DELETION_NONE);
    row_put_cell(&b, &c);
    store_be32(ck, row);
    mutation_begin(&m, t, n.now.wall, pk);
    op_put_row(&m, bytes_of(ck, sizeof ck), buf_bytes(&body));
    check_ok(store_write(shard_of(&n, pk)->node.store, buf_bytes(&m), true, &seq), NULL, "write");
    buf_free(&body);
    buf_free(&m);
}

static void write_rows(uint32_t first, uint32_t end, bool are_live)
{
    for (uint32_t row = first; row < end; row++)
        write_row(row, are_live);
    each_shard(s, &n) node_sync(&s->node);
}

static void use_schema(struct schema *schema)
{
    schema_unref(n.schema);
    n.schema = schema;
}

/* Starts a node whose index is trained on all rows, and tuned. */
static void begin(const char *similarity, float lengths_vary, uint64_t seed)
{
    vector_node_init(&n, seed);
    n.policy = vector_policy_default(0);
    n.policy.pack_entries = 256;
    n.policy.exact_vectors = ROWS / 16;
    n.policy.refresh_pause_us = PAUSE_US;
    stretch = lengths_vary;
    choose_model(0);
    use_schema(schema_with_table(&n, DIMENSION));
    use_schema(schema_with_index(&n, similarity, 1));
    open_stores(&n);
    start(&n);
    settle();
    write_rows(0, ROWS, true);
    settle();
    pass_time(&n, 2000000);
    settle();
    assert_true(current()->reaches[SEARCH_PLAIN] > 0);
}

/* --- Searches --------------------------------------------------------------------------------- */

struct outcome {
    uint64_t found, scanned;
};

/* Returns the similarity of the last true neighbor. topic: TOPICS for all rows. */
static float least_of_neighbors(const struct probe *probe, uint32_t topic, struct arena *a)
{
    struct least best = least_in(a, NEIGHBORS);
    for (uint32_t row = 0; row < ROWS; row++)
        if (rows[row].is_live && (topic == TOPICS || row % TOPICS == topic))
            least_add(&best, -similarity_to(probe, bytes_of(rows[row].value, sizeof rows->value)),
                      row);
    least_trim(&best);
    return -best.limit;
}

/* Does what a shard and a coordinator do. Returns false if more candidates are needed. */
static bool search_once(const struct nearest *q, float least, struct outcome *out)
{
    struct generation *g = current();
    enum search_kind kind = search_kind_of(q);
    struct vector_search *s = vector_search_begin(
        sets().current, q, search_effort(g->recall, g->reaches[kind], g->lists_scanned[kind]));
    g->shards[0].searches++;
    if (g->wanted_kinds >> kind & 1)
        generation_offer(g, offered_new(kind, q));
    for (bool done = false; !done;)
        check_ok(vector_search_step(s, 5, true, &done), NULL, "search");
    struct candidates c = vector_search_result(s);
    uint64_t found = 0;
    size_t i = 0;
    for (struct bytes pk, ck; i < c.count && c.items[i].bound >= least; i++) {
        check_ok(row_key_read(c.items[i].key, &pk, &ck), NULL, "key");
        const struct stored *r = &rows[load_be32(ck.p)];
        found +=
            r->is_live && similarity_to(&q->probe, bytes_of(r->value, sizeof r->value)) >= least;
    }
    bool is_certain = i < c.count || !c.more;
    out->found += is_certain ? found : 0;
    out->scanned += vector_search_scanned(s);
    vector_search_free(s);
    return is_certain;
}

static struct outcome search(int count, bool is_restricted)
{
    struct outcome out = {0};
    struct arena a;
    float floats[DIMENSION];
    arena_init(&a, 0);
    for (int i = 0; i < count; i++) {
        uint32_t topic = is_restricted ? (uint32_t)draw(&n, TOPICS) : TOPICS;
        embed((uint32_t)draw(&n, TOPICS), floats);
        struct nearest q = nearest_of_all(
            probe_of(current()->book.space.similarity, floats, DIMENSION), NEIGHBORS);
        if (is_restricted)
            q.first = q.last = token_of_key(pk_of(topic));
        for (float least = least_of_neighbors(&q.probe, topic, &a); !search_once(&q, least, &out);)
            q.wanted *= NEAREST_GROWTH;
    }
    arena_free(&a);
    return out;
}

/* Returns how many codes the searches have scanned. */
static uint64_t check_recall(bool is_restricted)
{
    struct outcome out = search(SEARCHES, is_restricted);
    assert_in_range(out.found, SEARCHES * NEIGHBORS * 95 / 100, SEARCHES * NEIGHBORS);
    return out.scanned;
}

/* --- The tests -------------------------------------------------------------------------------- */

/* The vectors differ in length. */
static void each_similarity_has_its_recall_and_scans_little(void **state)
{
    static const char *const similarities[] = {"cosine", "dot_product", "euclidean"};
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        begin(similarities[i], 0.4f, 1);
        assert_in_range(check_recall(false), 1, SEARCHES * ROWS / 10);
        check_recall(true);
        vector_node_free(&n);
    }
}

/* Most queries are about other topics, whose lists come first. */
static void a_search_of_a_partition_skips_the_lists_without_its_rows(void **state)
{
    (void)state;
    begin("cosine", 0, 1);
    struct prng random = n.random;
    struct outcome first = search(SEARCHES, true);
    n.random = random;
    assert_int_equal(search(SEARCHES, true).found, first.found);
    assert_in_range(check_recall(true), 1, SEARCHES * 3 * CODEBOOK_COPIES_MAX * ROWS / TOPICS);
    vector_node_free(&n);
}

/* The reach that suits one query, such as a probe's, is too small for most others. */
static void a_query_that_is_repeated_does_not_lower_the_recall_of_others(void **state)
{
    (void)state;
    begin("cosine", 0, 1);
    struct prng random = n.random;
    for (int i = 0; i < TUNING_SAMPLES; i++) {
        n.random = random;
        pass_time(&n, 10 * 1000 * 1000);
        step_look(&n);
        search(1, false);
        settle();
    }
    check_recall(false);
    vector_node_free(&n);
}

/* Its layout had 128 samples of ten list numbers and three counts, and then their number. */
static void an_earlier_tuning_is_ignored_and_measured_again(void **state)
{
    struct {
        struct {
            uint32_t depths[10];
            uint8_t count, tried, found, padding;
        } samples[128];
        uint64_t added;
    } earlier = {.added = 128};
    struct cache_directory directory;
    struct cache_name name;
    (void)state;
    for (int i = 0; i < 128; i++)
        earlier.samples[i] =
            (typeof(*earlier.samples)){{1, 1, 1, 1, 1, 1, 1, 1, 1, 2}, 10, 10, 9, 0};
    begin("cosine", 0, 1);
    uint64_t id = current()->id;
    snprintf(name.text, sizeof name.text, "%016llx.tuning", (unsigned long long)id);
    crash(&n, false);
    cache_directory_init(&directory, disk_sim_disk(n.disk), DIRECTORY);
    check_ok(cache_file_save(&directory, &name, bytes_of(&earlier, sizeof earlier)), NULL, "save");
    cache_directory_free(&directory);
    open_stores(&n);
    start(&n);
    step_look(&n);
    assert_true(current()->reaches[SEARCH_PLAIN] == 0);
    assert_int_equal(search(SEARCHES, false).found, SEARCHES * NEIGHBORS);
    settle();
    assert_true(current()->id == id && current()->reaches[SEARCH_PLAIN] > 0);
    check_recall(false);
    vector_node_free(&n);
}

/* One search of each round is measured. Returns true if the generation was replaced meanwhile. */
static bool search_for_a_while(int rounds, int searches)
{
    uint64_t id = current()->id;
    for (int i = 0; i < rounds && current()->id == id; i++) {
        pass_time(&n, 10 * 1000 * 1000);
        step_look(&n);
        search(searches, false);
        settle();
    }
    return current()->id != id;
}

static void deletions_cause_a_refresh_also_in_the_pause_after_one(void **state)
{
    (void)state;
    begin("cosine", 0, 1);
    assert_false(search_for_a_while(5, SEARCHES));
    write_rows(0, ROWS / 2, false);
    assert_true(search_for_a_while(20, SEARCHES));
    write_rows(ROWS / 2, ROWS * 7 / 8, false);
    check_recall(false);
    assert_true(search_for_a_while(20, SEARCHES));
    assert_int_equal(generation_totals(current()).entries, ROWS / 8);
    check_recall(false);
    vector_node_free(&n);
}

static void a_successor_is_tuned_while_searches_wait_to_be_measured(void **state)
{
    (void)state;
    begin("cosine", 0, 1);
    uint64_t id = current()->id;
    each_shard(s, &n) store_rebuild_index(s->node.store, table_in(n.schema)->indexes->slot);
    for (int rounds = 0; current()->id == id; rounds++) {
        struct bytes value = bytes_of(rows->value, sizeof rows->value);
        assert_in_range(rounds, 0, ROUNDS_MAX);
        generation_offer(current(), offered_of_row(&current()->book.space, value));
        step_threads();
    }
    vector_node_free(&n);
}

/* The entries double, which is 28 times 2.5 %. */
static void writes_are_measured_as_the_index_grows(void **state)
{
    enum { STEPS = 200 };
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        uint32_t offers = 0;
        begin("cosine", 0, seed);
        for (uint32_t step = 0; step < STEPS; step++) {
            write_rows(ROWS * step / STEPS, ROWS * (step + 1) / STEPS, true);
            offers += current()->offered != NULL;
            settle();
        }
        assert_in_range(offers, 14, 42);
        vector_node_free(&n);
    }
}

/* The upkeep keeps pace with the writes, so it may train a successor on vectors of both models. */
static void change_model_slowly(uint64_t seed)
{
    enum { STEPS = 100 };
    begin("cosine", 0, seed);
    write_rows(0, ROWS / 4, true);
    settle();
    choose_model(0);
    for (uint32_t step = 0; step < STEPS; step++) {
        write_rows(ROWS * step / STEPS, ROWS * (step + 1) / STEPS, true);
        pass_time(&n, PAUSE_US);
        settle();
    }
    while (search_for_a_while(SEARCHES, 1))
        continue;
    uint64_t scanned = check_recall(false);
    each_shard(s, &n) store_rebuild_index(s->node.store, table_in(n.schema)->indexes->slot);
    assert_true(search_for_a_while(1, 1));
    assert_in_range(scanned, 1, 2 * check_recall(false));
    vector_node_free(&n);
}

static void a_slow_change_of_the_model_ends_with_lists_that_fit(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3; seed++)
        change_model_slowly(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_similarity_has_its_recall_and_scans_little),
        cmocka_unit_test(a_search_of_a_partition_skips_the_lists_without_its_rows),
        cmocka_unit_test(a_query_that_is_repeated_does_not_lower_the_recall_of_others),
        cmocka_unit_test(an_earlier_tuning_is_ignored_and_measured_again),
        cmocka_unit_test(deletions_cause_a_refresh_also_in_the_pause_after_one),
        cmocka_unit_test(a_successor_is_tuned_while_searches_wait_to_be_measured),
        cmocka_unit_test(writes_are_measured_as_the_index_grows),
        cmocka_unit_test(a_slow_change_of_the_model_ends_with_lists_that_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
