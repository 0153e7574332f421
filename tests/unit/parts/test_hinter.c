/* Hints delivered and batches replayed by a whole node that believes it has a neighbour; the
 * neighbour is a function of the test. */
/* Tiers: quick, and long with sanitizers. */
#include "cql/base/list.h"
#include "cql/types/value.h"
#include "repair/hints.h"
#include "repair/local.h"
#include "server/cluster/metadata/change.h"
#include "server/parts/batch_replay.h"
#include "server/parts/hinter.h"
#include "server/shard/admin_metrics.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000 * 1000, SEEN_MAX = 4096 };

struct neighbour {
    err_t answer;
    uint32_t fail_next; /* so many are lost first */
    int64_t ahead_us;   /* its clock, if not 0: it refuses what is too old by that */
    struct message *held[SEEN_MAX];
    uint32_t held_count;
    bool hold;
    uint32_t seen_count, kinds[8];
    uint32_t distinct; /* different mutations that were accepted */
    uint64_t hashes[SEEN_MAX];
};

static uint64_t hash_of(struct bytes b)
{
    uint64_t h = 14695981039346656037u;
    for (size_t i = 0; i < b.n; i++)
        h = (h ^ b.p[i]) * 1099511628211u;
    return h;
}

static void answer(struct world *w, struct message *m)
{
    struct neighbour *n = w->remote_ctx;
    struct message_write *x = container_of(m, struct message_write, head);
    err_t err = n->fail_next ? ERR_LOST : n->answer;
    n->fail_next -= n->fail_next > 0;
    if (n->ahead_us && hint_is_useless(control_view(w->machines.control)->schema, x->mutation,
                                       (struct wall_us){w->now.wall.us + n->ahead_us}))
        err = ERR_STALE;
    if (err == OK) {
        assert_int_equal(mutation_validate(x->mutation), OK);
        uint64_t h = hash_of(x->mutation);
        bool known = false;
        for (uint32_t i = 0; i < n->distinct; i++)
            known |= n->hashes[i] == h;
        if (!known)
            n->hashes[n->distinct++] = h;
    }
    message_reply(&w->queue, m, err);
}

static void remote(struct world *w, struct message *m)
{
    struct neighbour *n = w->remote_ctx;
    assert_int_equal(m->verb, VERB_WRITE);
    assert_int_equal(m->to, ENDPOINT_TOKEN);
    assert_int_equal(m->node, 2);
    n->seen_count++;
    n->kinds[container_of(m, struct message_write, head)->kind]++;
    if (n->hold)
        n->held[n->held_count++] = m;
    else
        answer(w, m);
}

static void let_go(struct world *w, struct neighbour *n)
{
    n->hold = false;
    for (uint32_t i = 0; i < n->held_count; i++)
        answer(w, n->held[i]);
    n->held_count = 0;
    world_pump(w);
}

static void begin(struct world *w, struct client *c, struct neighbour *n)
{
    world_start(w);
    *n = (struct neighbour){.answer = OK};
    w->remote = remote;
    w->remote_ctx = n;
    client_open(c, w, 1, 4);
    client_query(c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 2}");
    client_query(c, "CREATE TABLE k.t (a int PRIMARY KEY, b text)");
    client_query(c, "CREATE TABLE k.short (a int PRIMARY KEY, b text) WITH gc_grace_seconds = 60");
}

static void insert(struct client *c, const char *table, int a)
{
    char text[128];
    snprintf(text, sizeof text, "INSERT INTO k.%s (a, b) VALUES (%d, 'x')", table, a);
    client_query(c, text);
}

static void advance(struct world *w, int64_t us)
{
    for (; us > 0; us -= SECOND / 10)
        world_advance(w, SECOND / 10);
}

static struct hinter_stats stats_of(struct world *w)
{
    struct hinter_stats all = {0};
    for (int i = 0; i < WORLD_SHARDS; i++) {
        struct shard_metrics metrics;
        shard_metrics_take(&w->shards[i], &metrics);
        struct hinter_stats s = metrics.hints;
        all.hints_delivered += s.hints_delivered;
        all.hints_dropped += s.hints_dropped;
        all.batches_replayed += s.batches_replayed;
        all.targets += s.targets;
    }
    return all;
}

/* Hints outlive a power loss; they are delivered once the neighbour is back, lost answers or not,
 * and then they are gone. */
static void test_delivery(void **state)
{
    (void)state;
    enum { ROWS = 500 };
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                .max_hint_window_us = 10800ll * SECOND,
                                                .hints_in_progress_max = 1000};
    world_show_neighbour(&w, false);
    for (int i = 0; i < ROWS; i++)
        insert(&c, "t", i);
    assert_int_equal(n.seen_count, 0);
    client_close(&c);
    world_power_loss(&w, 3);
    world_show_neighbour(&w, false);
    advance(&w, 5 * SECOND);
    assert_int_equal(n.seen_count, 0);
    assert_true(stats_of(&w).targets > 0);
    n.fail_next = 3;
    world_show_neighbour(&w, true);
    advance(&w, 60 * SECOND);
    assert_int_equal(n.distinct, ROWS);
    assert_int_equal(n.kinds[WRITE_HINT], n.seen_count);
    assert_true(n.seen_count < ROWS + 3 * 64 + 1);
    assert_int_equal(stats_of(&w).targets, 0);
    uint32_t seen = n.seen_count;
    client_open(&c, &w, 1, 4);
    client_close(&c);
    world_power_loss(&w, 4);
    world_show_neighbour(&w, true);
    advance(&w, 60 * SECOND);
    /* What was taken out may have been forgotten with the unsynced end of the log, no more. */
    assert_true(n.seen_count <= seen + 64 * WORLD_SHARDS);
    world_stop(&w);
}

/* In periodic mode writes are answered before they are synced; a hint is synced at once. */
static void test_hints_are_synced(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    w.node.sync_mode = SYNC_PERIODIC;
    w.node.sync_period_us = 10 * SECOND;
    w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                .max_hint_window_us = 10800ll * SECOND,
                                                .hints_in_progress_max = 1000};
    world_show_neighbour(&w, true);
    uint64_t synced = store_synced_seq(w.shards[1].store);
    for (int i = 0; i < 40; i++)
        insert(&c, "t", i);
    assert_int_equal(n.kinds[WRITE_CLIENT], 40);
    assert_int_equal(store_synced_seq(w.shards[1].store), synced);
    world_show_neighbour(&w, false);
    insert(&c, "t", 41);
    assert_true(store_synced_seq(w.shards[1].store) > synced);
    client_close(&c);
    world_stop(&w);
}

static void test_late_hints_are_dropped(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                .max_hint_window_us = 10800ll * SECOND,
                                                .hints_in_progress_max = 1000};
    world_show_neighbour(&w, false);
    for (int i = 0; i < 20; i++)
        insert(&c, i % 2 ? "t" : "short", i);
    advance(&w, 61 * SECOND);
    world_show_neighbour(&w, true);
    advance(&w, 10 * SECOND);
    assert_int_equal(n.distinct, 10);
    client_close(&c);
    world_stop(&w);
}

/* Hints of k.short and k.t in turn, for a neighbour that comes back with its clock ahead. */
static void begin_ahead(struct world *w, struct client *c, struct neighbour *n, int rows)
{
    begin(w, c, n);
    w->node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                 .max_hint_window_us = 10800ll * SECOND,
                                                 .hints_in_progress_max = 1000};
    world_show_neighbour(w, false);
    for (int i = 0; i < rows; i++)
        insert(c, i % 2 ? "t" : "short", i);
    n->ahead_us = 7200ll * SECOND;
    world_show_neighbour(w, true);
    advance(w, 20 * SECOND);
}

/* What it calls too old waits until its clock is right, and holds up nothing else. */
static void test_clock_of_the_target_is_ahead(void **state)
{
    (void)state;
    enum { ROWS = 400 };
    struct world w;
    struct client c;
    struct neighbour n;
    begin_ahead(&w, &c, &n, ROWS);
    assert_int_equal(n.distinct, ROWS / 2);
    assert_int_equal(stats_of(&w).hints_delivered, ROWS / 2);
    assert_int_equal(stats_of(&w).hints_dropped, 0);
    assert_in_range(n.seen_count, ROWS, ROWS / 2 * 12); /* once in two seconds */
    n.ahead_us = 0;
    advance(&w, 3 * SECOND);
    assert_int_equal(n.distinct, ROWS);
    assert_int_equal(stats_of(&w).targets, 0);
    client_close(&c);
    world_stop(&w);
}

/* It waits for no longer than the sender finds it young. */
static void test_clock_of_the_target_stays_ahead(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin_ahead(&w, &c, &n, 20);
    assert_true(stats_of(&w).targets > 0);
    advance(&w, 45 * SECOND);
    assert_int_equal(n.distinct, 10);
    assert_int_equal(stats_of(&w).targets, 0);
    client_close(&c);
    world_stop(&w);
}

/* Where deletions go at once each hint is too old, by any clock. */
static void test_immediate_purge(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin_ahead(&w, &c, &n, 20);
    client_query(&c, "ALTER TABLE k.short WITH tombstone_gc = {'mode': 'immediate'}");
    world_show_neighbour(&w, true);
    advance(&w, 3 * SECOND);
    assert_int_equal(stats_of(&w).targets, 0);
    client_close(&c);
    world_stop(&w);
}

/* The receiver refuses what is older than gc_grace, whoever sends it. */
static void test_receiver_refuses(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    const struct table *t =
        schema_table(control_view(w.machines.control)->schema, bytes_str("k"), bytes_str("short"));
    for (int late = 0; late < 2; late++)
        for (uint8_t kind = WRITE_CLIENT; kind <= WRITE_LOCAL; kind++) {
            struct buf b = {0};
            mutation_begin(&b, t, (struct wall_us){w.now.wall.us - (60 + late) * (int64_t)SECOND},
                           bytes_of("\0\0\0\7", 4));
            struct message_write m = {.head = {.verb = VERB_WRITE, .needs_reply = true},
                                      .mutation = buf_bytes(&b),
                                      .log = false,
                                      .kind = kind};
            struct shard *s = &w.shards[0];
            shard_begin_turn(s, w.now);
            shard_message(s, &m.head);
            assert_ptr_equal(message_pop(&s->out), &m.head);
            bool refused = late && (kind == WRITE_HINT || kind == WRITE_BATCH);
            assert_int_equal(m.head.err, refused ? ERR_STALE : OK);
            buf_free(&b);
        }
    client_close(&c);
    world_stop(&w);
}

static void forget_answer(struct world *w, struct message *m)
{
    (void)w;
    assert_int_equal(m->err, OK);
}

/* Has each shard keep a write of its own for the neighbour. */
static void keep_writes(struct world *w, struct message_write kept[WORLD_SHARDS])
{
    const struct table *t =
        schema_table(control_view(w->machines.control)->schema, bytes_str("k"), bytes_str("t"));
    w->answered = forget_answer;
    for (uint8_t i = 0; i < WORLD_SHARDS; i++) {
        struct buf b = buf_in(&w->arena);
        mutation_begin(&b, t, w->now.wall,
                       arena_dup(&w->arena, bytes_of((uint8_t[]){0, 1, 0, i}, 4)));
        kept[i] = (struct message_write){
            .head = {.from = ENDPOINT_LANE, .to = i, .verb = VERB_WRITE, .needs_reply = true},
            .mutation = buf_bytes(&b),
            .log = true,
            .kind = WRITE_KEEP,
            .keeps_for = 2};
        message_push(&w->queue, &kept[i].head);
    }
    world_pump(w);
}

/* A write is kept for a replica while hints for it are on their way, which are taken out afterwards
 * as one range: it stays, and is delivered, also when it is looked for before they are back. */
static void test_kept_meanwhile(void **state)
{
    (void)state;
    enum { ROWS = 40 };
    for (int looks = 0; looks < 2; looks++) {
        struct world w;
        struct client c;
        struct neighbour n;
        struct message_write kept[WORLD_SHARDS];
        begin(&w, &c, &n);
        w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                    .max_hint_window_us = 10800ll * SECOND,
                                                    .hints_in_progress_max = 1000};
        world_show_neighbour(&w, false);
        for (int i = 0; i < ROWS; i++)
            insert(&c, "t", i);
        n.hold = true;
        world_show_neighbour(&w, true);
        advance(&w, 5 * SECOND);
        assert_true(n.held_count > 0);
        keep_writes(&w, kept);
        if (looks)
            advance(&w, 5 * SECOND);
        let_go(&w, &n);
        advance(&w, 60 * SECOND);
        assert_int_equal(n.distinct, ROWS + WORLD_SHARDS);
        client_close(&c);
        world_stop(&w);
    }
}

/* The clock is set back while the node is down: new hints are not taken for some of the older ones
 * that are just on their way. */
static void test_clock_set_back(void **state)
{
    (void)state;
    enum { ROWS = 40 };
    struct world w;
    struct client c;
    struct neighbour n;
    struct message_write kept[WORLD_SHARDS];
    begin(&w, &c, &n);
    w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                .max_hint_window_us = 10800ll * SECOND,
                                                .hints_in_progress_max = 1000};
    world_show_neighbour(&w, false);
    for (int i = 0; i < ROWS; i++) {
        insert(&c, "t", i);
        advance(&w, SECOND);
    }
    client_close(&c);
    w.now.wall.us -= ROWS / 2 * (int64_t)SECOND;
    world_power_loss(&w, 3);
    n.hold = true;
    world_show_neighbour(&w, true);
    advance(&w, 5 * SECOND);
    assert_true(n.held_count > 0);
    keep_writes(&w, kept);
    let_go(&w, &n);
    advance(&w, 60 * SECOND);
    assert_int_equal(n.distinct, ROWS + WORLD_SHARDS);
    world_stop(&w);
}

/* Hints seem expired to a node that starts with its clock ahead, until that is put right. */
static void test_own_clock_is_put_right(void **state)
{
    (void)state;
    const int64_t years_us = 2 * 365 * 86400ll * SECOND;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                .max_hint_window_us = 10800ll * SECOND,
                                                .hints_in_progress_max = 1000};
    world_show_neighbour(&w, false);
    for (int i = 0; i < 10; i++)
        insert(&c, "t", i);
    client_close(&c);
    w.now.wall.us += years_us;
    world_power_loss(&w, 3);
    world_show_neighbour(&w, true);
    advance(&w, 5 * SECOND);
    assert_int_equal(n.seen_count, 0);
    w.now.wall.us -= years_us;
    advance(&w, 5 * SECOND);
    assert_int_equal(n.distinct, 10);
    world_stop(&w);
}

/* A life whose clock was years ahead has delivered its later hints, and not its first: new ones do
 * not land among those that it took out. */
static void test_own_clock_was_ahead(void **state)
{
    (void)state;
    const int64_t years_us = 2 * 365 * 86400ll * SECOND;
    struct world w;
    struct client c;
    struct neighbour n;
    struct message_write kept[WORLD_SHARDS];
    begin(&w, &c, &n);
    w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                .max_hint_window_us = 10800ll * SECOND,
                                                .hints_in_progress_max = 1000};
    w.now.wall.us += years_us;
    world_show_neighbour(&w, false);
    for (int i = 0; i < 10; i++)
        insert(&c, i ? "t" : "short", i);
    n.ahead_us = 7200ll * SECOND;
    world_show_neighbour(&w, true);
    advance(&w, 5 * SECOND);
    assert_int_equal(n.distinct, 9);
    for (int i = 10; i < 40; i++) /* syncs what was taken out */
        insert(&c, "t", i);
    client_close(&c);
    w.now.wall.us -= years_us;
    world_power_loss(&w, 3);
    n = (struct neighbour){.answer = OK, .hold = true};
    world_show_neighbour(&w, true);
    advance(&w, 5 * SECOND);
    assert_int_equal(n.held_count, 1);
    for (int i = 0; i < 3; i++, w.now.wall.us++)
        keep_writes(&w, kept);
    let_go(&w, &n);
    advance(&w, 10 * SECOND);
    assert_int_equal(n.distinct, 1 + 3 * WORLD_SHARDS);
    world_stop(&w);
}

/* Puts hints for a node into the first shard, which is to look for them. */
static void put_hints_of(struct world *w, struct uuid target, int count, const char *table,
                         int64_t age_us)
{
    const struct schema *s = control_view(w->machines.control)->schema;
    const struct table *hints = local_hints_table(s),
                       *t = schema_table(s, bytes_str("k"), bytes_str(table));
    struct coord_env *e = &w->shards[0].host.coord;
    for (int i = 0; i < count; i++) {
        struct buf m = buf_in(&w->arena), b = buf_in(&w->arena);
        uint8_t id[16], pk[4];
        uint64_t seq;
        store_be32(pk, (uint32_t)i);
        mutation_begin(&m, t, (struct wall_us){w->now.wall.us - age_us}, bytes_of(pk, sizeof pk));
        coord_hint_id(e, id);
        hint_put(&b, hints,
                 &(struct hint){.target = target,
                                .id = id,
                                .mutation = buf_bytes(&m),
                                .created = w->now.wall,
                                .ttl_s = 3600},
                 &w->arena);
        assert_int_equal(store_write(w->shards[0].store, buf_bytes(&b), true, &seq), OK);
        e->hints_stored++;
    }
    world_pump(w);
}

static void put_hints(struct world *w, struct uuid target, int count)
{
    put_hints_of(w, target, count, "t", 0);
}

/* Hints for a node that was removed are for those that are replicas now, and soon with them. */
static void test_removed(void **state)
{
    (void)state;
    enum { ROWS = 1000 };
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    world_show_neighbour(&w, true);
    put_hints(&w, (struct uuid){{7, 7}}, ROWS);
    advance(&w, 60 * SECOND);
    assert_int_equal(stats_of(&w).targets, 0);
    assert_int_equal(n.distinct, ROWS);
    client_close(&c);
    world_stop(&w);
}

/* Hints become batches a few seconds before their grace period ends. They arrive, whenever the next
 * walk over the batchlog would have been. */
static void test_hints_do_not_grow_old_as_batches(void **state)
{
    (void)state;
    enum { ROWS = 1000 };
    for (int phase_s = 0; phase_s < 10; phase_s += 3) {
        struct world w;
        struct client c;
        struct neighbour n;
        begin(&w, &c, &n);
        world_show_neighbour(&w, true);
        advance(&w, (11 + phase_s) * SECOND);
        /* They wait another 30 s, because their node is no member. */
        put_hints_of(&w, (struct uuid){{7, 7}}, ROWS, "short", 27 * SECOND);
        advance(&w, 60 * SECOND);
        assert_int_equal(n.distinct, ROWS);
        assert_int_equal(n.kinds[WRITE_BATCH], ROWS);
        client_close(&c);
        world_stop(&w);
    }
}

static void begin_id(const struct world *w, int i, uint8_t *id)
{
    uuid_of_ticks(w->now.wall.us * 10 + 0x01B21DD213814000 + i, 0x8000010000000000, id);
}

/* Puts a batch of two rows into the batchlog, as another node's coordinator would. Column b of each
 * row has that value, unless it is null. */
static void leave_batch_with(struct world *w, const char *table, struct bytes value)
{
    const struct schema *s = control_view(w->machines.control)->schema;
    const struct table *t = schema_table(s, bytes_str("k"), bytes_str(table));
    struct bytes mutations[2];
    for (uint8_t i = 0; i < 2; i++) {
        struct buf b = buf_in(&w->arena), body = buf_in(&w->arena);
        mutation_begin(&b, t, w->now.wall,
                       arena_dup(&w->arena, bytes_of((uint8_t[]){0, 0, 1, i}, 4)));
        struct row_builder row;
        row_begin(&row, &body, w->now.wall.us,
                  (struct liveness){w->now.wall.us, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
        struct cell cell = {.column_id = table_column(t, bytes_str("b"))->id,
                            .timestamp = w->now.wall.us,
                            .local_deletion_s = LOCAL_DELETION_NEVER,
                            .value = value};
        if (!bytes_is_null(value))
            row_put_cell(&row, &cell);
        op_put_row(&b, bytes_str(""), buf_bytes(&body));
        mutations[i] = buf_bytes(&b);
    }
    uint8_t id[16];
    begin_id(w, 0, id);
    struct buf b = buf_in(&w->arena);
    batch_put(&b, local_batches_table(s), id, mutations, 2, w->now.wall, &w->arena);
    uint16_t shard = topology_shard(&w->node.topology, token_of_key(bytes_of(id, 16)));
    uint64_t seq;
    assert_int_equal(store_write(w->shards[shard].store, buf_bytes(&b), true, &seq), OK);
    world_pump(w);
}

static void leave_batch(struct world *w, const char *table)
{
    leave_batch_with(w, table, BYTES_NULL);
}

static uint32_t rows(struct client *c, const char *query)
{
    struct answer a = client_query(c, query);
    return answer_rows(&a);
}

/* The node's clock is a year ahead, and the neighbour's is right. */
static void test_no_batch_is_too_old_by_an_unsure_time(void **state)
{
    (void)state;
    const int64_t year_us = 365 * 86400ll * SECOND;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    leave_batch(&w, "t");
    const struct view *own = control_view(w.machines.control);
    struct view *v = world_neighbour(&w, true, own->schema, own->epoch + 1);
    v->changes.time_is_unsure = true;
    w.now.wall.us += year_us;
    n.ahead_us = -year_us;
    world_show(&w, v);
    advance(&w, 30 * SECOND);
    assert_int_equal(n.distinct, 2);
    client_close(&c);
    world_stop(&w);
}

static void test_replay(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    world_show_neighbour(&w, true);
    advance(&w, 11 * SECOND); /* past the first walk */
    leave_batch(&w, "t");
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 1);
    advance(&w, 3 * SECOND); /* its coordinator may be at it still */
    assert_int_equal(n.seen_count, 0);
    n.hold = true;
    advance(&w, 15 * SECOND);
    assert_int_equal(n.kinds[WRITE_BATCH], 2);
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 1);
    let_go(&w, &n);
    assert_int_equal(n.distinct, 2);
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 0);
    assert_int_equal(rows(&c, "SELECT * FROM k.t"), 2);
    assert_int_equal(stats_of(&w).batches_replayed, 1);
    /* Whom it does not reach it leaves hints, whatever the limits say. */
    n = (struct neighbour){.answer = ERR_TIMED_OUT};
    leave_batch(&w, "t");
    advance(&w, 20 * SECOND);
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 0);
    n.answer = OK;
    advance(&w, 60 * SECOND);
    assert_int_equal(n.kinds[WRITE_HINT] > 0, true);
    assert_int_equal(n.distinct, 2);
    /* A coordinator whose clock was a day ahead has left one. */
    n = (struct neighbour){.answer = OK};
    w.now.wall.us += 86400 * (int64_t)SECOND;
    leave_batch(&w, "t");
    w.now.wall.us -= 86400 * (int64_t)SECOND;
    advance(&w, 20 * SECOND);
    assert_int_equal(n.distinct, 2);
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 0);
    /* One whose table's gc_grace is over is of no use any more. */
    n = (struct neighbour){.answer = OK};
    w.now.wall.us -= 61 * (int64_t)SECOND;
    leave_batch(&w, "short");
    w.now.wall.us += 61 * (int64_t)SECOND;
    advance(&w, 20 * SECOND);
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 0);
    assert_int_equal(n.seen_count, 0);
    client_close(&c);
    world_stop(&w);
}

/* Shows the neighbour in a view that shares no table with those before it. */
static void show_anew(struct world *w, uint64_t epochs_later)
{
    const struct view *v = control_view(w->machines.control);
    struct buf b = buf_in(&w->arena);
    struct schema *s;
    schema_encode(v->schema, &b);
    assert_int_equal(schema_decode(buf_bytes(&b), &s, NULL), OK);
    world_show(w, world_neighbour(w, true, s, v->epoch + epochs_later));
    schema_unref(s);
}

/* It goes on under a newer view, and still looks at its tables: the sanitizer sees if they went. */
static void test_replay_outlasts_its_view(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    show_anew(&w, 1);
    advance(&w, 11 * SECOND);
    leave_batch(&w, "t");
    n.hold = true;
    advance(&w, 18 * SECOND);
    assert_int_equal(n.held_count, 2);
    show_anew(&w, 2);
    message_reply(&w.queue, n.held[--n.held_count], ERR_STALE_EPOCH);
    world_pump(&w);
    n.answer = ERR_TIMED_OUT;
    let_go(&w, &n);
    n.answer = OK;
    advance(&w, 60 * SECOND);
    assert_int_equal(n.distinct, 2);
    client_close(&c);
    world_stop(&w);
}

/* Has all shards note their missed writes in `news`, where no hinter takes them away. */
static void divert_news(struct world *w, struct hint_news *news)
{
    *news = (struct hint_news){0};
    for (int i = 0; i < WORLD_SHARDS; i++)
        w->shards[i].host.coord.hint_news = news;
}

/* Checks that just so many members have a record, the neighbour among them, and forgets these. */
static void expect_missed(struct hint_news *news, uint32_t members, uint64_t keyspaces)
{
    assert_int_equal(news->missed.count, members);
    assert_true(members == 0 || missed_find(&news->missed, 2));
    for (uint32_t i = 0; i < members; i++)
        assert_int_equal(news->missed.items[i].keyspaces, keyspaces);
    free(news->missed.items);
    news->missed = (struct missed_list){0};
}

/* The replicas that may lack a mutation which is given up are repaired. */
static void test_batches_given_up_leave_records(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    struct hint_news news;
    uint64_t k = missed_keyspace(bytes_str("k"));
    begin(&w, &c, &n);
    world_show_neighbour(&w, true);
    divert_news(&w, &news);
    leave_batch(&w, "short");
    advance(&w, 20 * SECOND);
    assert_int_equal(n.distinct, 2);
    expect_missed(&news, 0, 0);

    /* It is too old when the walk finds it. */
    w.now.wall.us -= 61 * (int64_t)SECOND;
    int64_t written_us = w.now.wall.us;
    leave_batch(&w, "short");
    w.now.wall.us += 61 * (int64_t)SECOND;
    advance(&w, 20 * SECOND);
    assert_int_equal(news.missed.count, 2);
    assert_int_equal(news.missed.items[0].since_us, written_us);
    expect_missed(&news, 2, k);

    /* It becomes too old on its way. */
    n.hold = true;
    leave_batch(&w, "short");
    advance(&w, 61 * SECOND);
    n.answer = ERR_STALE;
    let_go(&w, &n);
    expect_missed(&news, 1, k);

    n.answer = ERR_INVALID;
    leave_batch(&w, "t");
    advance(&w, 20 * SECOND);
    expect_missed(&news, 1, k);
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 0);
    client_close(&c);
    world_stop(&w);
}

/* Puts a batch whose mutation cannot be decoded into the batchlog. */
static void leave_unreadable_batch(struct world *w)
{
    const struct table *t = local_batches_table(control_view(w->machines.control)->schema);
    struct bytes garbage = bytes_str("garbage");
    struct buf b = buf_in(&w->arena);
    uint8_t id[16];
    uint64_t seq;
    begin_id(w, 0, id);
    batch_put(&b, t, id, &garbage, 1, w->now.wall, &w->arena);
    uint16_t shard = topology_shard(&w->node.topology, token_of_key(bytes_of(id, 16)));
    assert_int_equal(store_write(w->shards[shard].store, buf_bytes(&b), true, &seq), OK);
    world_pump(w);
}

static void show_leaving(struct world *w)
{
    const struct view *now = control_view(w->machines.control);
    struct view *v = world_neighbour(w, true, now->schema, now->epoch + 1);
    v->members[v->self].is_leaving = true;
    v->members[v->self].takes_clients = false;
    v->changes = (struct view_changes){
        .step = CHANGE_BOTH, .step_epoch = v->epoch, .since_epoch = v->epoch, .since_s = 1};
    world_show(w, v);
}

/* Any member may lack any part of such a batch, whether the replay or the handover meets it. */
static void test_unreadable_batch_leaves_records(void **state)
{
    (void)state;
    for (int leaves = 0; leaves < 2; leaves++) {
        struct world w;
        struct client c;
        struct neighbour n;
        struct hint_news news;
        begin(&w, &c, &n);
        client_close(&c);
        world_show_neighbour(&w, true);
        divert_news(&w, &news);
        leave_unreadable_batch(&w);
        if (leaves)
            show_leaving(&w);
        advance(&w, (leaves ? 2 : 20) * SECOND);
        expect_missed(&news, 2, MISSED_ALL_KEYSPACES);
        world_stop(&w);
    }
}

/* A damaged batch is given up, and keeps no other from being replayed. */
static void test_damaged_batch(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    struct shard_metrics metrics;
    struct hint_news news;
    uint8_t id[16], token[8];
    begin(&w, &c, &n);
    world_show_neighbour(&w, true);
    advance(&w, 11 * SECOND);
    begin_id(&w, 0, id);
    uint16_t shard = topology_shard(&w.node.topology, token_of_key(bytes_of(id, 16)));
    store_be64(token, (uint64_t)token_of_key(bytes_of((uint8_t[]){0, 0, 1, 0}, 4)).value);
    leave_batch(&w, "t");
    client_close(&c);
    world_damage(&w, shard, bytes_of(token, sizeof token)); /* of the batch's first mutation */
    divert_news(&w, &news);
    world_show_neighbour(&w, true);
    client_open(&c, &w, 1, 4);
    advance(&w, 2 * SECOND);
    shard_metrics_take(&w.shards[shard], &metrics);
    assert_int_equal(metrics.own_entries_dropped, 1);
    expect_missed(&news, 2, MISSED_ALL_KEYSPACES);
    for (int i = 0; i < 20; i++) {
        leave_batch(&w, "t");
        advance(&w, SECOND / 10);
    }
    advance(&w, 30 * SECOND);
    assert_int_equal(stats_of(&w).batches_replayed, 20);
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 0);
    client_close(&c);
    world_stop(&w);
}

/* A keeper does not give a batch up on the word of a replica whose clock is ahead. */
static void test_replay_to_a_clock_ahead(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin_ahead(&w, &c, &n, 0);
    leave_batch(&w, "short");
    advance(&w, 20 * SECOND);
    assert_int_equal(n.kinds[WRITE_BATCH], 2);
    assert_int_equal(n.distinct, 0);
    n.ahead_us = 0;
    advance(&w, 3 * SECOND);
    assert_int_equal(n.distinct, 2);
    client_close(&c);
    world_stop(&w);
}

/* Returns how many batches the node replays at once while its neighbour does not answer. */
static uint32_t replayed_at_once(uint32_t batches, struct bytes value)
{
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    world_show_neighbour(&w, true);
    advance(&w, 11 * SECOND); /* past the first walk */
    for (uint32_t i = 0; i < batches; i++, w.now.wall.us++)
        leave_batch_with(&w, "t", value);
    n.hold = true;
    advance(&w, 25 * SECOND); /* a second walk is due meanwhile */
    uint32_t at_once = n.held_count / 2;
    let_go(&w, &n); /* the others follow without waiting for a tick */
    assert_int_equal(stats_of(&w).batches_replayed, batches);
    assert_int_equal(n.kinds[WRITE_BATCH], 2 * batches);
    client_close(&c);
    world_stop(&w);
    return at_once;
}

/* One batch for each round trip to another datacenter would never catch up with the clients. */
static void test_replays_are_concurrent_and_bounded(void **state)
{
    (void)state;
    enum { SMALL_A_SHARD = BATCH_REPLAY_MUTATIONS_MAX / 2, LARGE_A_SHARD = 8 };
    static uint8_t large[BATCH_REPLAY_BYTES_MAX / LARGE_A_SHARD / 2];
    memset(large, 'x', sizeof large);
    assert_int_equal(replayed_at_once(100, BYTES_NULL), 100);
    assert_int_equal(replayed_at_once(3 * WORLD_SHARDS * SMALL_A_SHARD / 2, BYTES_NULL),
                     WORLD_SHARDS * SMALL_A_SHARD);
    assert_int_equal(
        replayed_at_once(2 * WORLD_SHARDS * LARGE_A_SHARD, bytes_of(large, sizeof large)),
        WORLD_SHARDS * LARGE_A_SHARD);
}

/* Writes batches, or their removals, to the first shard until it is overloaded. Returns the bytes
 * that it has taken. */
static size_t write_until_overloaded(struct world *w, bool removes)
{
    const struct table *t = local_batches_table(control_view(w->machines.control)->schema);
    struct buf b = {0};
    size_t taken = 0;
    err_t err = OK;
    for (int i = 0; err == OK && taken < 64 << 20; i++) {
        uint8_t id[16];
        uint64_t seq;
        begin_id(w, i, id);
        b.n = 0;
        if (removes)
            batch_put_removal(&b, t, id, w->now.wall);
        else
            batch_put(&b, t, id, NULL, 0, w->now.wall, &w->arena);
        err = store_write(w->shards[0].store, buf_bytes(&b), true, &seq);
        taken += err == OK ? b.n : 0;
    }
    buf_free(&b);
    assert_int_equal(err, ERR_OVERLOADED);
    return taken;
}

/* A batch whose removal is refused is replayed again, which adds to the overload. */
static void test_overloaded_store_takes_removals(void **state)
{
    (void)state;
    struct world w;
    world_start(&w);
    for (int flush = 0; flush < 2; flush++) {
        assert_true(write_until_overloaded(&w, false) > 0);
        assert_in_range(write_until_overloaded(&w, true), (1 << 20) - 100, 1 << 20);
        assert_int_equal(write_until_overloaded(&w, false), 0);
        advance(&w, SECOND);
    }
    world_stop(&w);
}

/* Delivered hints that a full disk has kept are removed later, though no new hint is stored. */
static void test_refused_removal_is_repeated(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                .max_hint_window_us = 10800ll * SECOND,
                                                .hints_in_progress_max = 1000};
    world_show_neighbour(&w, false);
    insert(&c, "t", 1);
    advance(&w, 5 * SECOND);
    for (int k = 0; k < WORLD_SHARDS; k++)
        store_set_log_disk_full(w.shards[k].store, true);
    world_show_neighbour(&w, true);
    advance(&w, 5 * SECOND);
    assert_int_equal(n.distinct, 1);
    assert_int_equal(stats_of(&w).targets, 1);
    for (int k = 0; k < WORLD_SHARDS; k++)
        store_set_log_disk_full(w.shards[k].store, false);
    advance(&w, 5 * SECOND);
    assert_int_equal(stats_of(&w).targets, 0);
    client_close(&c);
    world_stop(&w);
}

/* Returns how many looks a shard needs to replay a batch behind so many that have ended. */
static int looks_among(int ended)
{
    enum { LOOK_US = SECOND / 20 };
    struct world w;
    struct client c;
    struct neighbour n;
    int looks = 0;
    begin(&w, &c, &n);
    world_show_neighbour(&w, true);
    advance(&w, 11 * SECOND); /* past the first walk */
    uint8_t id[16];
    begin_id(&w, 0, id);
    struct token of_batch = token_of_key(bytes_of(id, 16));
    for (int i = 1; ended > 0; i++) {
        struct buf b = {0};
        uint64_t seq;
        begin_id(&w, i, id);
        if (token_of_key(bytes_of(id, 16)).value >= of_batch.value)
            continue;
        ended--;
        batch_put_removal(&b, local_batches_table(control_view(w.machines.control)->schema), id,
                          w.now.wall);
        for (int k = 0; k < WORLD_SHARDS; k++)
            assert_int_equal(store_write(w.shards[k].store, buf_bytes(&b), true, &seq), OK);
        buf_free(&b);
    }
    leave_batch(&w, "t");
    for (; n.seen_count == 0 && looks < 1000; looks++)
        world_advance(&w, LOOK_US);
    client_close(&c);
    world_stop(&w);
    return looks;
}

/* Batches that have ended are dead rows for some time. However many there are, a look goes over
 * some of them only, as clients wait for its end. */
static void test_many_ended(void **state)
{
    (void)state;
    enum { ENDED = 20000, A_LOOK_MAX = 4000 };
    int alone = looks_among(0), among = looks_among(ENDED);
    assert_in_range(among, alone + 1, 999);
    assert_true(among - alone >= ENDED / A_LOOK_MAX);
}

/* A node that leaves has batches which their coordinators did not end, and perhaps no other node
 * has: it hands them to one that stays, and tries again when that does not take them. */
static void test_batches_are_handed_over(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    leave_batch(&w, "t");
    client_close(&c);
    n.fail_next = 2;
    show_leaving(&w);
    advance(&w, 5 * SECOND);
    assert_int_equal(n.kinds[WRITE_LOCAL], 3);
    assert_int_equal(n.distinct, 1);
    client_open(&c, &w, 1, 4);
    assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 0);
    client_close(&c);
    world_stop(&w);
}

/* Of a node that is alone: a logged batch over several shards is there as a whole, or not at all,
 * whenever the power fails. */
static void test_alone_all_or_nothing(void **state)
{
    (void)state;
    bool seen[2] = {false};
    for (uint64_t seed = 0; seed < 24; seed++) {
        struct world w;
        struct client c;
        struct neighbour n;
        begin(&w, &c, &n);
        client_query(&c, "ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                         "'replication_factor': 1}");
        advance(&w, 11 * SECOND);
        w.log_stuck = true;
        client_query_send(&c,
                          "BEGIN BATCH INSERT INTO k.t (a, b) VALUES (1, 'x'); INSERT INTO k.t "
                          "(a, b) VALUES (2, 'x'); INSERT INTO k.t (a, b) VALUES (3, 'x'); INSERT "
                          "INTO k.t (a, b) VALUES (4, 'x'); INSERT INTO k.t (a, b) VALUES (5, "
                          "'x'); APPLY BATCH");
        assert_false(client_receive(&c).arrived);
        /* The log takes a few steps, then the power goes. */
        for (uint64_t i = 0; i < seed % 4; i++) {
            struct message *m = message_pop(&w.log_queue);
            if (m == NULL)
                break;
            w.log_stuck = false;
            log_writer_message(&w.machines.log_writer, m);
            log_writer_end_turn(&w.machines.log_writer, w.now);
            for (struct message *x; (x = message_pop(&w.machines.log_writer.out));)
                message_push(&w.queue, x);
            w.log_stuck = true;
            world_pump(&w);
        }
        client_close(&c);
        world_power_loss(&w, seed);
        advance(&w, SECOND);
        client_open(&c, &w, 0, 4);
        uint32_t count = rows(&c, "SELECT * FROM k.t");
        assert_true(count == 0 || count == 5);
        seen[count == 5] = true;
        assert_int_equal(rows(&c, "SELECT version FROM system.batches"), 0);
        client_close(&c);
        world_stop(&w);
    }
    assert_true(seen[0] && seen[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_delivery),
        cmocka_unit_test(test_late_hints_are_dropped),
        cmocka_unit_test(test_receiver_refuses),
        cmocka_unit_test(test_no_batch_is_too_old_by_an_unsure_time),
        cmocka_unit_test(test_replay),
        cmocka_unit_test(test_replay_outlasts_its_view),
        cmocka_unit_test(test_hints_are_synced),
        cmocka_unit_test(test_alone_all_or_nothing),
        cmocka_unit_test(test_kept_meanwhile),
        cmocka_unit_test(test_damaged_batch),
        cmocka_unit_test(test_batches_given_up_leave_records),
        cmocka_unit_test(test_unreadable_batch_leaves_records),
        cmocka_unit_test(test_batches_are_handed_over),
        cmocka_unit_test(test_clock_set_back),
        cmocka_unit_test(test_removed),
        cmocka_unit_test(test_hints_do_not_grow_old_as_batches),
        cmocka_unit_test(test_many_ended),
        cmocka_unit_test(test_overloaded_store_takes_removals),
        cmocka_unit_test(test_refused_removal_is_repeated),
        cmocka_unit_test(test_replays_are_concurrent_and_bounded),
        cmocka_unit_test(test_clock_of_the_target_is_ahead),
        cmocka_unit_test(test_clock_of_the_target_stays_ahead),
        cmocka_unit_test(test_immediate_purge),
        cmocka_unit_test(test_own_clock_was_ahead),
        cmocka_unit_test(test_own_clock_is_put_right),
        cmocka_unit_test(test_replay_to_a_clock_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
