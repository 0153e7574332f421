// Clusters of gossip machines in virtual time: how soon they agree, whom they hold for dead, and
// that what is old never wins.
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/cluster/gossip_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

// Sanitizers slow the machines down: what looks for rare events in long times is left to the plain
// build.
#ifdef HELENUS_SANITIZED
enum { HOUR_S = 600, SEEDS = 2 };
#else
enum { HOUR_S = 3600, SEEDS = 5 };
#endif

// Processes 0 … count - 1 of host ids and places 1 … count, started within spread_us.
static void start_all(struct world *w, int count, int64_t spread_us)
{
    for (int i = 0; i < count; i++) {
        world_start(w, i + 1, i + 1, 1000);
        world_run(w, spread_us / count);
    }
}

static void begin(struct world *w, uint64_t seed, int count)
{
    world_init(w, seed);
    start_all(w, count, 300 * MS);
    assert_true(world_settle(w, 60ll * SECOND) >= 0);
}

static struct gossip *machine(struct world *w, int i)
{
    return w->processes[i].g;
}

static const struct uuid *id_of(struct world *w, int i)
{
    return &w->processes[i].host_id;
}

static bool is_up(struct world *w, int at, int of)
{
    return gossip_is_up(machine(w, at), id_of(w, of));
}

// The latest moment at which somebody held process `of` for up (-1: still), counted from since_us.
static int64_t down_after(struct world *w, int of, int64_t since_us)
{
    int64_t last_us = 0;
    uint8_t k = id_of(w, of)->b[15];
    for (int i = 0; i < w->count; i++) {
        struct process *p = &w->processes[i];
        if (p->g == NULL || i == of)
            continue;
        if (p->up[k])
            return -1;
        if (p->down_at[k] - since_us > last_us)
            last_us = p->down_at[k] - since_us;
    }
    return last_us;
}

static int ups_of(struct world *w, int of)
{
    int count = 0;
    for (int i = 0; i < w->count; i++)
        count += w->processes[i].ups[id_of(w, of)->b[15]];
    return count;
}

/* --- Agreement -------------------------------------------------------------------------------- */

static void check_agreement(int count, unsigned loss_percent, int64_t limit_us)
{
    int64_t worst_us = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w;
        world_init(&w, seed);
        w.loss_percent = loss_percent;
        start_all(&w, count, 100 * MS);
        int64_t us = world_settle(&w, limit_us);
        assert_true(us >= 0);
        if (us > worst_us)
            worst_us = us;
        assert_int_equal(world_downs(&w), 0);
        world_free(&w);
    }
    printf("%d nodes, %u %% lost: agree %lld ms after the last one's start\n", count, loss_percent,
           (long long)(worst_us / MS));
}

static void test_agree(void **state)
{
    (void)state;
    check_agreement(1, 0, 0);
    check_agreement(2, 0, 200 * MS);
    check_agreement(3, 0, 300 * MS);
    check_agreement(6, 0, 600 * MS);
    check_agreement(6, 20, 3000 * MS);
    check_agreement(24, 0, 2000 * MS);
    check_agreement(48, 0, 2500 * MS);
    check_agreement(48, 20, 5000 * MS);
}

// A node that starts while the seeds do not answer yet is not held up by its first try.
static void test_seeds_come_late(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 7);
    world_start(&w, 3, 3, 1000);
    world_run(&w, 730 * MS);
    world_start(&w, 1, 1, 1000);
    assert_in_range(world_settle(&w, SECOND), 0, 120 * MS);
    world_free(&w);
}

static void test_announcement_spreads(void **state)
{
    (void)state;
    static const struct {
        int count;
        unsigned loss_percent;
        int64_t limit_us;
    } cases[] = {{2, 0, 5 * MS},
                 {6, 0, 10 * MS},
                 {16, 0, 10 * MS},
                 {48, 0, 4 * SECOND},
                 {48, 20, 6 * SECOND}};
    for (size_t c = 0; c < sizeof cases / sizeof cases[0]; c++) {
        struct world w;
        begin(&w, c + 1, cases[c].count);
        w.loss_percent = cases[c].loss_percent;
        world_run(&w, 10 * SECOND);
        gossip_announce(machine(&w, 1), GOSSIP_EPOCH, bytes_str("12345678"));
        assert_false(world_agrees(&w) && cases[c].count > 1);
        // The driver asks for the deadline after the call.
        int64_t us = world_settle(&w, cases[c].limit_us);
        assert_in_range(us, 0, cases[c].limit_us + 5 * MS);
        world_free(&w);
    }
}

// Announcing much and often changes nothing in what is thought of a node's heartbeats.
static void test_many_announcements(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 3, 4);
    for (uint32_t i = 0; i < 3000; i++) {
        uint8_t load[8];
        store_be64(load, i);
        gossip_announce(machine(&w, 0), GOSSIP_LOAD, bytes_of(load, 8));
        world_run(&w, 3 * MS);
    }
    assert_true(gossip_mean_interval_us(machine(&w, 1), id_of(&w, 0)) > 300 * MS);
    w.loss_percent = 50;
    world_run(&w, 30 * SECOND);
    assert_int_equal(world_downs(&w), 0);
    // The same value again is not sent.
    w.loss_percent = 0;
    world_run(&w, 3 * SECOND);
    uint64_t sent = w.messages_sent;
    gossip_announce(machine(&w, 0), GOSSIP_DC, bytes_str("us-east"));
    assert_true(gossip_deadline(machine(&w, 0)).us > w.now_us);
    world_run(&w, 1 * MS);
    assert_in_range(w.messages_sent - sent, 0, 12);
    world_free(&w);
}

/* --- Life and death --------------------------------------------------------------------------- */

static void test_killed(void **state)
{
    (void)state;
    static const int counts[] = {2, 3, 6, 24};
    for (size_t c = 0; c < 4; c++)
        for (uint64_t seed = 1; seed <= SEEDS; seed++) {
            struct world w;
            begin(&w, seed, counts[c]);
            w.delay_us_max = 50 * MS;
            w.loss_percent = 10;
            world_run(&w, 10 * SECOND + (int64_t)prng_below(&w.random, SECOND));
            int64_t since_us = w.now_us;
            int ups = ups_of(&w, 1);
            world_kill(&w, 1, true);
            world_run(&w, 1 * SECOND);
            assert_in_range(down_after(&w, 1, since_us), 0, SECOND);
            // What is still told of it through others does not wake it.
            world_run(&w, 60ll * SECOND);
            assert_int_equal(ups_of(&w, 1), ups);
            assert_int_equal(world_downs(&w), counts[c] - 1);
            world_free(&w);
        }
}

static void test_silent(void **state)
{
    (void)state;
    static const int counts[] = {2, 3, 6, 24, 48};
    int64_t worst_us = 0, best_us = INT64_MAX;
    for (size_t c = 0; c < 5; c++)
        for (uint64_t seed = 1; seed <= SEEDS; seed++) {
            struct world w;
            begin(&w, seed, counts[c]);
            w.loss_percent = seed % 2 ? 20 : 0;
            world_run(&w, 20 * SECOND + (int64_t)prng_below(&w.random, SECOND));
            int64_t since_us = w.now_us;
            world_kill(&w, 1, false);
            world_run(&w, 20ll * SECOND);
            int64_t us = down_after(&w, 1, since_us);
            assert_in_range(us, 6 * SECOND, 10 * SECOND);
            worst_us = us > worst_us ? us : worst_us;
            best_us = us < best_us ? us : best_us;
            assert_int_equal(world_downs(&w), counts[c] - 1);
            world_free(&w);
        }
    printf("a silent node is down for all after %lld to %lld ms\n", (long long)(best_us / MS),
           (long long)(worst_us / MS));
}

static void check_nobody_convicted(int count, unsigned loss_percent, int64_t seconds)
{
    struct world w;
    begin(&w, (uint64_t)count, count);
    w.loss_percent = loss_percent;
    w.double_percent = 2;
    w.delay_us_max = 300 * MS;
    world_run(&w, seconds * SECOND);
    assert_int_equal(world_downs(&w), 0);
    assert_true(world_settle(&w, 30ll * SECOND) >= 0);
    world_free(&w);
}

static void test_loss_convicts_nobody(void **state)
{
    (void)state;
    check_nobody_convicted(2, 20, 6 * HOUR_S);
    check_nobody_convicted(3, 20, 4 * HOUR_S);
    check_nobody_convicted(6, 20, 2 * HOUR_S);
    check_nobody_convicted(12, 30, HOUR_S);
    check_nobody_convicted(40, 20, HOUR_S / 6);
}

static void refuse_from_0(struct world *w, int64_t us)
{
    for (int64_t end_us = w->now_us + us; w->now_us < end_us; world_run(w, 500 * MS)) {
        gossip_unreached(machine(w, 0), world_now(w), w->processes[2].address);
        world_drain(w, 0);
    }
}

// Node 0 hears from 2 and cannot connect to it: down once, and up when it can again.
static void test_one_direction(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 3, 4);
    world_run(&w, 5 * SECOND);
    const struct uuid *id = &w.processes[2].host_id;
    int ups = w.processes[0].ups[id->b[15]];
    w.processes[0].side = w.processes[1].side = 1;
    w.partitioned = w.one_way = true;
    refuse_from_0(&w, 60 * SECOND);
    assert_int_equal(w.processes[0].ups[id->b[15]], ups);
    assert_false(is_up(&w, 0, 2));
    assert_true(gossip_is_one_way(machine(&w, 0), id));
    w.partitioned = false;
    assert_in_range(world_settle(&w, 5 * SECOND), 0, 3 * SECOND);
    assert_false(gossip_is_one_way(machine(&w, 0), id));
    world_kill(&w, 2, true); // the dead are not reached either, which is no news
    refuse_from_0(&w, 3 * SECOND);
    assert_false(gossip_is_one_way(machine(&w, 0), id));
    world_free(&w);
}

static void test_who_falls_again_is_told_of_later(void **state)
{
    (void)state;
    static const int64_t waits_s[] = {0, 2, 4, 8, 16, 32, 60, 60, 0};
    struct world w;
    begin(&w, 3, 4);
    for (size_t i = 0; i < sizeof waits_s / sizeof *waits_s; i++) {
        const struct uuid *id = &w.processes[2].host_id;
        world_run(&w, (i == 8 ? 601 : 5) * (int64_t)SECOND);
        refuse_from_0(&w, 1);
        assert_true(world_settle(&w, 3 * SECOND) >= 0);
        int64_t at_us = gossip_steady_at(machine(&w, 0), id).us;
        assert_int_equal(at_us ? at_us - w.processes[0].up_at[id->b[15]] : 0, waits_s[i] * SECOND);
    }
    world_free(&w);
}

// Its machine has lost its power, and says nothing. Who takes its address is not taken for it.
static void test_another_at_its_address(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 3, 4);
    world_run(&w, 5 * SECOND);
    struct uuid dead = w.processes[2].host_id;
    world_kill(&w, 2, false);
    int next = world_start(&w, 9, w.processes[2].address.ip[3], 1);
    world_run(&w, SECOND);
    assert_true(is_up(&w, 0, next) && is_up(&w, next, 0));
    for (int i = 0; i <= next; i++)
        assert_false(i != 2 && gossip_is_up(machine(&w, i), &dead));
    world_free(&w);
}

// Heard of through others only, a node that was up stays so; one that was not up is not, as it
// cannot be reached.
static void test_heard_through_others(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 5, 4);
    world_run(&w, 5 * SECOND);
    gossip_unreached(machine(&w, 0), world_now(&w), w.processes[3].address);
    assert_false(is_up(&w, 0, 3));
    world_drain(&w, 0);
    // It lives: asked, it answers with its next heartbeat.
    assert_in_range(world_settle(&w, 3 * SECOND), 0, 1100 * MS);
    // Its own messages to 0, and those of 0 to it, are lost from now on: told by 1 and 2 of its
    // heartbeats.
    int downs = w.processes[0].downs_count;
    for (int i = 0; i < 4 * 120; i++) {
        world_run(&w, 250 * MS);
        for (size_t k = 0; k < w.packets_count; k++) {
            struct packet *p = &w.packets[k];
            if ((p->from == 0 && p->to == 3) || (p->from == 3 && p->to == 0))
                p->message.n = 0, p->is_refusal = true, p->reply_to = world_address(99);
        }
    }
    assert_int_equal(w.processes[0].downs_count, downs);
    world_free(&w);
}

static void test_shut_down(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 6, 24);
    world_run(&w, 5 * SECOND);
    int64_t since_us = w.now_us;
    int ups = ups_of(&w, 2);
    gossip_shut_down(machine(&w, 2), world_now(&w));
    world_drain(&w, 2);
    world_run(&w, 20 * MS);
    assert_in_range(down_after(&w, 2, since_us), 0, 20 * MS);
    assert_true(gossip_deadline(machine(&w, 2)).us == MONO_NEVER.us);
    world_run(&w, 30ll * SECOND);
    world_kill(&w, 2, true);
    world_run(&w, 30ll * SECOND);
    assert_int_equal(ups_of(&w, 2), ups);
    assert_int_equal(world_downs(&w), 23);
    world_free(&w);
}

static void test_disabled_and_enabled(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 7, 6);
    world_run(&w, 5 * SECOND);
    int64_t since_us = w.now_us;
    gossip_enable(machine(&w, 2), world_now(&w), false);
    assert_false(gossip_is_enabled(machine(&w, 2)));
    world_drain(&w, 2);
    world_run(&w, 100ll * SECOND);
    assert_in_range(down_after(&w, 2, since_us), 0, 20 * MS);
    // It judges nobody meanwhile.
    assert_int_equal(w.processes[2].downs_count, 0);
    gossip_announce(machine(&w, 2), GOSSIP_STATUS, bytes_str("JOINING"));
    gossip_enable(machine(&w, 2), world_now(&w), true);
    assert_in_range(world_settle(&w, 2 * SECOND), 0, SECOND);
    assert_true(
        bytes_equal_str(gossip_value(machine(&w, 0), id_of(&w, 2), GOSSIP_STATUS), "JOINING"));
    world_run(&w, 30ll * SECOND);
    assert_int_equal(w.processes[2].downs_count, 0);
    assert_int_equal(world_downs(&w), 5);
    world_free(&w);
}

static void test_pause(void **state)
{
    (void)state;
    static const int64_t pauses_s[] = {1, 3, 4, 6, 60, 600};
    for (size_t i = 0; i < 6; i++) {
        struct world w;
        begin(&w, i + 1, 6);
        world_run(&w, 30 * SECOND);
        world_pause(&w, 2, true);
        world_run(&w, pauses_s[i] * SECOND);
        world_pause(&w, 2, false);
        assert_in_range(world_settle(&w, 5 * SECOND), 0, 2 * SECOND);
        world_run(&w, 30 * SECOND);
        assert_int_equal(w.processes[2].downs_count, 0);
        assert_int_equal(world_downs(&w), pauses_s[i] >= 60 ? 5 : world_downs(&w));
        assert_true(pauses_s[i] > 4 || world_downs(&w) == 0);
        world_free(&w);
    }
}

static void test_partition_heals(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w;
        begin(&w, seed, 12);
        world_run(&w, 10 * SECOND);
        int64_t since_us = w.now_us;
        for (int i = 0; i < 12; i++)
            w.processes[i].side = i % 3 == 0;
        w.partitioned = true;
        w.one_way = seed % 2;
        world_run(&w, 5 * SECOND);
        gossip_announce(machine(&w, 3), GOSSIP_RACK, bytes_str("r1"));
        gossip_announce(machine(&w, 4), GOSSIP_RACK, bytes_str("r2"));
        world_run(&w, 60ll * SECOND);
        for (int i = 0; i < 12 && !w.one_way; i++)
            for (int j = 0; j < 12; j++) {
                assert_int_equal(is_up(&w, i, j), (i % 3 == 0) == (j % 3 == 0));
                if (!is_up(&w, i, j))
                    assert_true(w.processes[i].down_at[j + 1] - since_us <= 10 * SECOND);
            }
        w.partitioned = false;
        int64_t us = world_settle(&w, 30 * SECOND);
        assert_in_range(us, 0, 6 * SECOND);
        world_free(&w);
    }
}

// With no seed left, those who hold each other for dead still try.
static void test_heals_without_seeds(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 17, 4);
    world_kill(&w, 0, false);
    world_kill(&w, 1, false);
    w.processes[3].side = 1;
    w.partitioned = true;
    world_run(&w, 60 * SECOND);
    assert_false(is_up(&w, 2, 3));
    assert_false(is_up(&w, 3, 2));
    w.partitioned = false;
    assert_in_range(world_settle(&w, 20 * SECOND), 0, 5 * SECOND);
    world_free(&w);
}

// All start again, and the seeds are gone for good.
static void test_starts_again_without_seeds(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 19);
    for (int i = 3; i < 6; i++)
        w.last[w.last_count++] = world_address(i);
    for (int i = 3; i < 6; i++)
        world_start(&w, i, i, 1000);
    assert_in_range(world_settle(&w, 20 * SECOND), 0, 2 * SECOND);
    world_free(&w);
}

/* --- Generations ------------------------------------------------------------------------------ */

static void test_restart_elsewhere(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w;
        begin(&w, seed, 8);
        w.keeps = true;
        world_run(&w, 10 * SECOND);
        // So late a version that the next life does not come to it soon.
        gossip_announce(machine(&w, 4), GOSSIP_RACK, bytes_str("of the former life"));
        world_run(&w, 2 * SECOND);
        world_kill(&w, 4, seed % 2);
        world_run(&w, 400 * MS);
        w.keeps = false;
        int place = seed % 3 ? 55 : 5, again = world_start(&w, 5, place, 1001);
        // A process that vanished silently keeps its place until it is found down.
        assert_in_range(world_settle(&w, 15 * SECOND), 0,
                        seed % 2 || place == 5 ? 2500 * MS : 10 * SECOND);
        // All that was ever said of the former life, by it and by others, is said once more.
        world_replay(&w);
        world_run(&w, 30 * SECOND);
        assert_true(world_agrees(&w));
        for (int i = 0; i < 8; i++) {
            if (i == 4)
                continue;
            assert_true(
                address_equal(gossip_address(machine(&w, i), id_of(&w, 4)), world_address(place)));
            assert_int_equal(w.processes[i].restarts[5], 1);
            assert_int_equal(w.processes[i].conflicts[5], 0);
        }
        assert_int_equal(w.processes[again].conflicts[5], 0);
        assert_int_equal(w.processes[again].downs_count, 0);
        world_free(&w);
    }
}

// Doubled and late messages of one life neither bring old values back nor wake the dead.
static void test_old_words(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 16, 6);
    w.keeps = true;
    for (uint32_t i = 0; i < 20; i++) {
        uint8_t load[8];
        store_be64(load, i);
        gossip_announce(machine(&w, 1), GOSSIP_LOAD, bytes_of(load, 8));
        world_run(&w, 300 * MS);
    }
    world_replay(&w);
    world_run(&w, 5 * SECOND);
    assert_true(world_agrees(&w));
    world_kill(&w, 1, true);
    world_run(&w, SECOND);
    int ups = ups_of(&w, 1);
    w.keeps = false;
    world_replay(&w);
    world_run(&w, 5 * SECOND);
    assert_int_equal(ups_of(&w, 1), ups);
    world_free(&w);
}

// A value that the former life announced and the new one does not is gone.
static void test_restart_drops_values(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 9, 3);
    gossip_announce(machine(&w, 2), GOSSIP_RPC_READY, bytes_str("1"));
    assert_true(world_settle(&w, SECOND) >= 0);
    world_kill(&w, 2, true);
    world_start(&w, 3, 3, 1001);
    assert_true(world_settle(&w, 3 * SECOND) >= 0);
    assert_null(gossip_value(machine(&w, 0), id_of(&w, 2), GOSSIP_RPC_READY).p);
    world_free(&w);
}

// A directory that was put back: the node comes with a generation that the others have seen the end
// of.
static void check_lost_generation(uint32_t generation)
{
    struct world w;
    begin(&w, 10, 6);
    world_run(&w, 5 * SECOND);
    world_kill(&w, 4, true);
    world_run(&w, 20 * SECOND);
    int again = world_start(&w, 5, 5, generation);
    assert_in_range(world_settle(&w, 10 * SECOND), 0, 5 * SECOND);
    assert_int_equal(gossip_generation(machine(&w, again)), 1001);
    world_free(&w);
}

static void test_lost_generation(void **state)
{
    (void)state;
    check_lost_generation(500);
    check_lost_generation(1000);
}

static void assert_known_at(struct world *w, int host, int place)
{
    for (int i = 0; i < 6; i++) {
        if (i == host)
            continue;
        assert_true(
            address_equal(gossip_address(machine(w, i), id_of(w, host)), world_address(place)));
        assert_true(is_up(w, i, host));
    }
}

// The process that runs stays, whatever generation the second one has.
static void check_two_of_one_id(uint64_t seed, uint32_t generation)
{
    struct world w;
    begin(&w, seed, 6);
    world_run(&w, 5 * SECOND);
    int other = world_start(&w, 5, 55, generation);
    world_run(&w, SECOND);
    assert_true(address_equal(gossip_rival(machine(&w, other), world_now(&w)), world_address(5)));
    world_run(&w, 5 * SECOND);
    assert_int_equal(w.processes[other].conflicts[5], 1);
    world_run(&w, 20 * SECOND);
    assert_known_at(&w, 4, 5);
    int told = 0;
    for (int i = 0; i < 6; i++) {
        assert_in_range(w.processes[i].conflicts[5], 0, i == 4 ? 0 : 1);
        assert_int_equal(w.processes[i].downs_count, 0);
        told += w.processes[i].conflicts[5];
    }
    assert_true(told > 0);
    world_free(&w);
}

static void test_two_of_one_id(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        check_two_of_one_id(seed, 2000);
        check_two_of_one_id(seed, 1000);
        check_two_of_one_id(seed, 900);
    }
}

// A process hangs for so long that another takes its place. When it wakes up it is the one to go,
// whether the other still runs or not.
static void check_replaced_while_paused(uint64_t seed, bool other_runs)
{
    struct world w;
    begin(&w, seed, 6);
    world_pause(&w, 4, true);
    int other = world_start(&w, 5, 55, 2000);
    world_run(&w, 15 * SECOND);
    assert_known_at(&w, 4, 55);
    if (!other_runs)
        world_kill(&w, other, true);
    world_run(&w, 15 * SECOND);
    world_pause(&w, 4, false);
    world_run(&w, 2 * SECOND);
    assert_int_equal(w.processes[4].conflicts[5], 1);
    assert_int_equal(w.processes[other].conflicts[5], 0);
    world_free(&w);
}

static void test_replaced_while_paused(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        check_replaced_while_paused(seed, seed % 2);
}

// One peer is cut off with a copy, and accepts it. That peer can neither stop the member, nor stay
// with the copy when that is gone.
static void test_one_peer_accepts_a_copy(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w;
        begin(&w, seed, 6);
        int other = world_start(&w, 5, 55, 2000);
        w.processes[0].side = w.processes[other].side = 1;
        w.partitioned = true;
        world_run(&w, 20 * SECOND);
        assert_true(address_equal(gossip_address(machine(&w, 0), id_of(&w, 4)), world_address(55)));
        w.partitioned = false;
        world_run(&w, 30 * SECOND);
        assert_int_equal(w.processes[other].conflicts[5], 1);
        world_kill(&w, other, true);
        assert_true(world_settle(&w, 60 * SECOND) >= 0);
        assert_known_at(&w, 4, 5);
        assert_int_equal(w.processes[4].conflicts[5], 0);
        world_free(&w);
    }
}

enum { NOW_S = 1700000000, YEAR_S = 365 * 86400 };

// A node that has stored a generation years ahead is heard, start after start, also by one that
// begins after it, and when its directory is put back to before that.
static void test_generation_of_another_age(void **state)
{
    (void)state;
    const uint32_t ahead = NOW_S + 2 * YEAR_S;
    struct world w;
    int node = 4;
    begin(&w, 12, 6);
    for (uint32_t i = 0; i < 2; i++) {
        world_kill(&w, node, true);
        node = world_start(&w, 5, 5, ahead + i);
        assert_in_range(world_settle(&w, 10 * SECOND), 0, 5 * SECOND);
    }
    world_kill(&w, 3, true);
    world_start(&w, 4, 4, NOW_S);
    assert_in_range(world_settle(&w, 10 * SECOND), 0, 5 * SECOND);
    world_kill(&w, node, true);
    node = world_start(&w, 5, 5, NOW_S);
    assert_in_range(world_settle(&w, 10 * SECOND), 0, 5 * SECOND);
    assert_int_equal(gossip_generation(machine(&w, node)), ahead + 2);
    world_free(&w);
}

static uint32_t next_generation(uint32_t last, int64_t now_s)
{
    return gossip_next_generation(last, (struct wall_us){now_s * SECOND});
}

static void test_next_generation(void **state)
{
    (void)state;
    assert_int_equal(next_generation(0, NOW_S), NOW_S);
    assert_int_equal(next_generation(NOW_S, NOW_S), NOW_S + 1);
    assert_int_equal(next_generation(NOW_S, NOW_S + 7200), NOW_S + 7200);
    // Clocks that are wrong.
    assert_int_equal(next_generation(NOW_S, NOW_S + YEAR_S), NOW_S + 1);
    assert_int_equal(next_generation(NOW_S, NOW_S - YEAR_S), NOW_S + 1);
    assert_int_equal(next_generation(NOW_S + 2 * YEAR_S, NOW_S), NOW_S + 2 * YEAR_S + 1);
    assert_int_equal(next_generation(0, 0), 1);
    assert_int_equal(next_generation(0, -5), 1);
    assert_int_equal(next_generation(0, UINT32_MAX), 1);
}

static void test_wall_clock_jumps(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 13);
    for (int i = 1; i <= 6; i++)
        world_start(&w, i, i, 1700000000);
    assert_true(world_settle(&w, 10ll * SECOND) >= 0);
    for (int i = 0; i < 100; i++) {
        w.wall_offset_us = (int64_t)prng_below(&w.random, 4000000000ull) * SECOND;
        world_run(&w, 3 * SECOND);
    }
    w.wall_offset_us = 0;
    world_run(&w, 60 * SECOND);
    assert_int_equal(world_downs(&w), 0);
    world_free(&w);
}

static void test_forget(void **state)
{
    (void)state;
    struct world w;
    begin(&w, 14, 6);
    w.keeps = true;
    world_run(&w, 10 * SECOND);
    world_kill(&w, 4, true);
    world_run(&w, 2 * SECOND);
    // Not all at one moment: those who still know it tell the others of it.
    for (int i = 0; i < 6; i++) {
        if (i == 4)
            continue;
        gossip_forget(machine(&w, i), id_of(&w, 4));
        w.processes[i].up[5] = false;
        world_run(&w, 2 * SECOND);
    }
    world_replay(&w);
    world_run(&w, 20 * SECOND);
    for (int i = 0; i < 6; i++) {
        if (i == 4)
            continue;
        assert_int_equal(gossip_nodes_count(machine(&w, i)), 5);
        assert_int_equal(w.processes[i].news[5], 1);
        assert_null(gossip_value(machine(&w, i), id_of(&w, 4), GOSSIP_DC).p);
    }
    gossip_forget(machine(&w, 0), id_of(&w, 0));
    assert_int_equal(gossip_nodes_count(machine(&w, 0)), 5);
    world_start(&w, 5, 5, 1001);
    assert_true(world_settle(&w, 5 * SECOND) >= 0);
    assert_int_equal(w.processes[0].news[5], 2);
    world_free(&w);
}

static void test_same_seed_same_history(void **state)
{
    (void)state;
    uint64_t traces[2];
    for (int i = 0; i < 2; i++) {
        struct world w;
        begin(&w, 15, 10);
        w.loss_percent = 30;
        world_run(&w, 60 * SECOND);
        traces[i] = w.trace;
        world_free(&w);
    }
    assert_true(traces[0] == traces[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_agree),
        cmocka_unit_test(test_seeds_come_late),
        cmocka_unit_test(test_announcement_spreads),
        cmocka_unit_test(test_many_announcements),
        cmocka_unit_test(test_killed),
        cmocka_unit_test(test_silent),
        cmocka_unit_test(test_loss_convicts_nobody),
        cmocka_unit_test(test_heard_through_others),
        cmocka_unit_test(test_one_direction),
        cmocka_unit_test(test_who_falls_again_is_told_of_later),
        cmocka_unit_test(test_another_at_its_address),
        cmocka_unit_test(test_shut_down),
        cmocka_unit_test(test_disabled_and_enabled),
        cmocka_unit_test(test_pause),
        cmocka_unit_test(test_partition_heals),
        cmocka_unit_test(test_heals_without_seeds),
        cmocka_unit_test(test_starts_again_without_seeds),
        cmocka_unit_test(test_restart_elsewhere),
        cmocka_unit_test(test_old_words),
        cmocka_unit_test(test_restart_drops_values),
        cmocka_unit_test(test_lost_generation),
        cmocka_unit_test(test_two_of_one_id),
        cmocka_unit_test(test_replaced_while_paused),
        cmocka_unit_test(test_one_peer_accepts_a_copy),
        cmocka_unit_test(test_generation_of_another_age),
        cmocka_unit_test(test_next_generation),
        cmocka_unit_test(test_wall_clock_jumps),
        cmocka_unit_test(test_forget),
        cmocka_unit_test(test_same_seed_same_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
