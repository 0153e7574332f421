/* Single histories of the metadata log: what must happen, where test_metadata.c looks for what must
 * not. */
#include "cql/schema/change.h"
#include "cql/schema/notes.h"
#include "tests/aborts.h"
#include "tests/unit/cluster/metadata_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct cluster w;

static void assert_sound(void)
{
    if (w.violations)
        fail_msg("%s", w.violation);
}

static const struct metadata_state *state_of(int i)
{
    return metadata_current(w.machines[i].m);
}

static void begin(uint64_t seed, int count)
{
    cluster_init(&w, seed, count);
    for (int i = 0; i < count; i++)
        machine_start(&w.machines[i]);
}

static void make_cluster(uint64_t seed, int count)
{
    begin(seed, count);
    machine_found(&w.machines[0]);
    for (int i = 1; i < count; i++)
        machine_join(&w.machines[i]);
    assert_true(cluster_run(&w, 60 * SECOND, cluster_is_settled));
    assert_true(count < 2 || w.epoch_max == (uint64_t)count + 1); /* one entry has the features */
    assert_sound();
}

static void end(void)
{
    assert_sound();
    cluster_free(&w);
}

/* Waits for the outcome. */
static const struct wish *wish(int i, const char *name)
{
    const struct wish *made = machine_wish(&w.machines[i], name);
    cluster_run(&w, 11 * SECOND, cluster_has_no_open_wish);
    return made;
}

static void check_same_states(void)
{
    struct buf a = {0}, b = {0};
    metadata_state_encode(state_of(0), &a);
    for (int i = 1; i < w.count; i++) {
        b.n = 0;
        metadata_state_encode(state_of(i), &b);
        assert_true(bytes_equal(buf_bytes(&a), buf_bytes(&b)));
    }
    buf_free(&a);
    buf_free(&b);
}

/* --- Founding and joining --------------------------------------------------------------------- */

static void test_all_start_at_once(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        begin(seed, 7);
        for (int i = 1; i < 7; i++)
            machine_join(&w.machines[i]); /* before there is anything to join */
        cluster_run(&w, SECOND / 5, NULL);
        for (int i = 1; i < 7; i++)
            assert_null(state_of(i));
        machine_found(&w.machines[0]);
        int64_t begun = w.now.mono.us;
        assert_true(cluster_run(&w, 10 * SECOND, cluster_is_settled));
        assert_true(w.now.mono.us - begun < 3 * SECOND);
        const struct metadata_state *s = state_of(0);
        assert_int_equal(s->epoch, 8);
        assert_int_equal(s->voters_count, 5);
        for (uint32_t i = 0; i < 7; i++) {
            assert_int_equal(s->members[i].number, i + 1);
            assert_int_equal(s->members[i].tokens_count, 4);
            assert_int_equal(s->members[i].joined_epoch, i ? i + 2 : 1);
        }
        for (int i = 0; i < 7; i++)
            assert_true(w.machines[i].joined && !w.machines[i].was_refused);
        check_same_states();
        end();
    }
}

static void test_a_retry_joins_once(void **state)
{
    (void)state;
    make_cluster(1, 3);
    machine_kill(&w.machines[2]);
    /* Its disk is gone, but its host id was kept: it gets what it had. */
    struct machine *x = &w.machines[2];
    const struct metadata_member before = state_of(0)->members[2];
    struct disk empty = {0};
    machine_put_back(x, &empty);
    machine_start(x);
    assert_true(cluster_run(&w, 10 * SECOND, cluster_is_settled));
    assert_int_equal(state_of(0)->epoch, 4);
    const struct metadata_member *after = metadata_state_member_by_id(state_of(2), &x->id);
    assert_int_equal(after->number, before.number);
    assert_memory_equal(after->tokens, before.tokens, 4 * sizeof *after->tokens);
    end();
}

/* A node that is a member asks to be let in, as after a restart: it is told what is new. */
static void test_a_member_joins_again(void **state)
{
    (void)state;
    make_cluster(2, 3);
    w.with_gossip = false;
    machine_kill(&w.machines[2]);
    assert_int_equal(wish(0, "a")->outcome, WISH_OK);
    machine_start(&w.machines[2]);
    w.machines[2].joined = false;
    machine_join(&w.machines[2]);
    assert_true(cluster_run(&w, SECOND, cluster_is_settled));
    cluster_run(&w, SECOND, NULL);
    assert_true(w.machines[2].joined);
    end();
}

static void check_refused(struct machine *x, const char *text)
{
    machine_start(x);
    machine_join(x);
    cluster_run(&w, 5 * SECOND, NULL);
    assert_true(x->was_refused);
    assert_non_null(strstr(x->refused_text, text));
    assert_null(metadata_current(x->m));
}

/* A cluster whose last machine has not started. */
static void make_all_but_last(int count)
{
    cluster_init(&w, 3, count);
    for (int i = 0; i < count - 1; i++)
        machine_start(&w.machines[i]);
    machine_found(&w.machines[0]);
    for (int i = 1; i < count - 1; i++)
        machine_join(&w.machines[i]);
    cluster_run(&w, 5 * SECOND, NULL);
}

static void test_refused_to_join(void **state)
{
    (void)state;
    make_all_but_last(3);
    w.machines[2].cluster_name = "other";
    check_refused(&w.machines[2], "this cluster is named \"test\", not \"other\"");
    end();

    make_all_but_last(3);
    struct token taken[4];
    for (int i = 0; i < 4; i++)
        taken[i].value = i;
    taken[1] = state_of(0)->members[0].tokens[2];
    w.machines[2].initial_tokens = taken;
    check_refused(&w.machines[2], "of initial_token is already in use");
    taken[1] = taken[2];
    machine_kill(&w.machines[2]);
    w.machines[2].was_refused = false;
    check_refused(&w.machines[2], "contains a token twice");
    taken[1].value = -5;
    machine_kill(&w.machines[2]);
    machine_start(&w.machines[2]);
    machine_join(&w.machines[2]);
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
    assert_int_equal(state_of(0)->members[2].tokens[0].value, -5);
    assert_int_equal(state_of(0)->members[2].tokens[3].value, 3);
    end();

    make_cluster(4, 3);
    machine_kill(&w.machines[2]);
    w.machines[2].rack = bytes_str("elsewhere");
    machine_start(&w.machines[2]);
    machine_join(&w.machines[2]);
    cluster_run(&w, 5 * SECOND, NULL);
    assert_true(w.machines[2].was_refused);
    assert_non_null(strstr(w.machines[2].refused_text, "this node is already a member in "
                                                       "datacenter dc1, rack r3"));
    end();
}

static struct schema *user_schema(bool with_table)
{
    begin(5, 1);
    machine_found(&w.machines[0]);
    assert_int_equal(wish(0, with_table ? "data" : "empty")->outcome, WISH_OK);
    struct schema *s = schema_ref(state_of(0)->schema);
    end();
    return s;
}

/* A directory made before there was a log keeps its schema when it founds, and is not lost by
 * joining. */
static void test_an_older_directory(void **state)
{
    (void)state;
    struct schema *s = user_schema(true);
    cluster_init(&w, 6, 2);
    w.machines[0].schema = s;
    machine_start(&w.machines[0]);
    machine_found(&w.machines[0]);
    assert_memory_equal(&state_of(0)->schema->version, &s->version, sizeof s->version);
    assert_int_equal(state_of(0)->schema->next_slot, s->next_slot);
    machine_kill(&w.machines[0]);
    machine_start(&w.machines[0]);
    assert_memory_equal(&state_of(0)->schema->version, &s->version, sizeof s->version);
    end();

    cluster_init(&w, 7, 2);
    machine_start(&w.machines[0]);
    machine_found(&w.machines[0]);
    w.machines[1].schema = s;
    check_refused(&w.machines[1], "this directory holds user data, which would be lost");
    end();
    schema_unref(s);
}

static void test_two_clusters_of_one_name(void **state)
{
    (void)state;
    begin(8, 2);
    machine_found(&w.machines[0]);
    machine_found(&w.machines[1]);
    memset(w.epochs, 0, sizeof w.epochs);
    w.violations = 0; /* two founders: just what the checks look for */
    assert_memory_not_equal(&state_of(0)->cluster_id, &state_of(1)->cluster_id,
                            sizeof(struct uuid));
    metadata_catch_up(w.machines[1].m, w.now, w.machines[0].address, 99);
    struct metadata_send s;
    assert_true(metadata_next_send(w.machines[1].m, &s));
    struct buf reply = {0};
    uint64_t later;
    assert_int_equal(metadata_request(w.machines[0].m, w.now, s.request, &reply, &later), OK);
    struct metadata_answer a;
    assert_int_equal(metadata_wire_read_answer(buf_bytes(&reply), &a), OK);
    assert_int_equal(a.status, ANS_REFUSED);
    buf_free(&reply);
    cluster_free(&w);
}

/* --- Changing --------------------------------------------------------------------------------- */

static void test_followers_hear_at_once(void **state)
{
    (void)state;
    make_cluster(9, 6);
    w.with_gossip = false; /* by the commit itself */
    w.delay_us = 1000;
    const struct wish *a = wish(4, "a");
    assert_int_equal(a->outcome, WISH_OK);
    assert_true(a->ended - a->begun < SECOND); /* two rounds; one packet in twenty is late */
    assert_true(cluster_run(&w, SECOND / 10, cluster_is_settled));
    check_same_states();
    end();
}

/* Takes the next request of a machine, which must go to that one. */
static struct metadata_send assert_asks(struct metadata *m, int peer)
{
    struct metadata_send s;
    assert_true(metadata_next_send(m, &s));
    assert_true(address_equal(s.to, w.machines[peer].address));
    return s;
}

/* A node that lags hears of three peers that are ahead, each of them once. The first is silent and
 * the second fails. */
static void test_catching_up_depends_on_no_single_peer(void **state)
{
    (void)state;
    struct metadata_send s;
    struct buf reply = {0};
    uint64_t later;
    make_cluster(9, 4);
    w.with_gossip = false;
    cluster_cut(&w, (const bool[MACHINES_MAX]){[3] = true});
    assert_int_equal(wish(0, "a")->outcome, WISH_OK);
    cluster_run(&w, 5 * SECOND, NULL);
    struct metadata *m = w.machines[3].m;
    uint64_t epoch = state_of(0)->epoch;
    int64_t begun_us = w.now.mono.us;
    assert_true(state_of(3)->epoch < epoch);
    metadata_catch_up(m, w.now, w.machines[2].address, epoch);
    assert_asks(m, 2);
    metadata_catch_up(m, w.now, w.machines[0].address, epoch);
    metadata_catch_up(m, w.now, w.machines[1].address, epoch);
    metadata_catch_up(m, w.now, w.machines[2].address, epoch);
    assert_false(metadata_next_send(m, &s));
    while (metadata_deadline(m).us <= begun_us + SECOND / 4) {
        w.now.mono = metadata_deadline(m);
        metadata_tick(m, w.now);
    }
    metadata_reply(m, w.now, assert_asks(m, 1).id, ERR_LOST, BYTES_NULL);
    s = assert_asks(m, 0);
    assert_int_equal(metadata_request(w.machines[0].m, w.now, s.request, &reply, &later), OK);
    metadata_reply(m, w.now, s.id, OK, buf_bytes(&reply));
    assert_int_equal(state_of(3)->epoch, epoch);
    assert_false(metadata_next_send(m, &s));
    buf_free(&reply);
    end();
}

static void test_an_only_voter_writes_once(void **state)
{
    (void)state;
    begin(10, 1);
    machine_found(&w.machines[0]);
    uint64_t writes = w.machines[0].writes;
    int64_t now = w.now.mono.us;
    assert_int_equal(writes, 2);
    for (int i = 0; i < 20; i++) {
        char name[16];
        snprintf(name, sizeof name, "k%d", i);
        assert_int_equal(wish(0, name)->outcome, WISH_OK);
    }
    assert_int_equal(w.machines[0].writes - writes, 20);
    assert_int_equal(w.now.mono.us, now);
    assert_int_equal(w.messages, 0);
    end();
}

static void test_one_name_two_nodes(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 30; seed++) {
        make_cluster(seed, 5);
        for (int i = 0; i < 5; i++)
            machine_wish(&w.machines[i], "a");
        assert_true(cluster_run(&w, 10 * SECOND, cluster_has_no_open_wish));
        int made = 0;
        for (int i = 0; i < 5; i++) {
            made += w.wishes[i].outcome == WISH_OK;
            assert_true(w.wishes[i].outcome == WISH_OK || w.wishes[i].outcome == WISH_EXISTS);
        }
        assert_int_equal(made, 1);
        end();
    }
}

static void test_minority(void **state)
{
    (void)state;
    make_cluster(11, 5);
    bool side[MACHINES_MAX] = {true, false, false, false, true};
    w.with_gossip = false; /* it does not know yet that the others are gone */
    cluster_cut(&w, side);
    const struct wish *a = wish(0, "minority");
    assert_int_equal(a->outcome, WISH_NOT_MADE);
    assert_int_equal(a->err, ERR_UNAVAILABLE);
    assert_int_equal(a->required, 3);
    assert_true(a->answered < 3);
    assert_string_equal(a->text,
                        "metadata change not possible: it needs 3 of 5 metadata voters, but voters "
                        "127.0.0.3:7000, 127.0.0.2:7000 and 127.0.0.4:7000 did not answer");
    assert_true(a->ended - a->begun <= 10 * SECOND);
    assert_int_equal(wish(1, "majority")->outcome, WISH_OK);
    cluster_run(&w, SECOND / 10, NULL);
    assert_int_equal(state_of(0)->epoch, 6);
    assert_int_equal(state_of(3)->epoch, 7);
    /* Once it is known who is down it fails after one attempt. */
    w.with_gossip = true;
    cluster_run(&w, 2 * SECOND, NULL);
    a = wish(4, "minority");
    assert_int_equal(a->outcome, WISH_NOT_MADE);
    assert_true(a->ended - a->begun <= 3 * SECOND);
    cluster_heal(&w);
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
    assert_int_equal(wish(4, "minority")->outcome, WISH_OK);
    cluster_check_wishes(&w);
    end();
}

/* The voters accepted, and the proposer never heard: it says that it does not know. The change is
 * put through later. */
static void test_unknown_outcome(void **state)
{
    (void)state;
    make_cluster(12, 3);
    w.with_gossip = false;
    w.delay_us = 1;
    struct wish *a = machine_wish(&w.machines[2], "a");
    for (int i = 0; i < 200 && a->outcome == WISH_OPEN && !w.machines[0].m->acceptor.accepted.round;
         i++)
        cluster_run(&w, 1, NULL);
    assert_true(w.machines[0].m->acceptor.accepted.round);
    /* Acceptance is on its way back, and is lost. */
    w.cut[0][2] = w.cut[1][2] = true;
    w.cut[2][0] = w.cut[2][1] = true;
    cluster_run(&w, 11 * SECOND, cluster_has_no_open_wish);
    assert_int_equal(a->outcome, WISH_UNKNOWN);
    assert_int_equal(a->err, ERR_WRITE_TIMEOUT);
    assert_non_null(
        strstr(a->text, "its outcome is unknown: it may have been made, or may still be made"));
    /* Those who accepted finish it by themselves. */
    cluster_run(&w, 10 * SECOND, NULL);
    assert_non_null(schema_keyspace(state_of(0)->schema, bytes_str("a")));
    assert_non_null(schema_keyspace(state_of(1)->schema, bytes_str("a")));
    end();
}

static void test_too_many_and_too_early(void **state)
{
    (void)state;
    begin(13, 1);
    struct wish *a = machine_wish(&w.machines[0], "a");
    assert_int_equal(a->err, ERR_BOOTSTRAPPING);
    end();
    make_cluster(14, 3);
    bool side[MACHINES_MAX] = {true};
    cluster_cut(&w, side);
    for (int i = 0; i < METADATA_PROPOSALS_MAX; i++)
        assert_int_equal(machine_wish(&w.machines[0], "a")->outcome, WISH_OPEN);
    assert_int_equal(machine_wish(&w.machines[0], "a")->err, ERR_OVERLOADED);
    assert_true(cluster_run(&w, 11 * SECOND, cluster_has_no_open_wish));
    end();
}

/* Gossip tells of whoever says that it is there. */
static void test_more_hosts_than_there_can_be(void **state)
{
    (void)state;
    make_cluster(15, 2);
    struct metadata *m = w.machines[0].m;
    struct address a = {.ip = {10, 0, 0, 1}, .ip_bytes = 4, .port = 7000};
    for (uint32_t i = 0; i < 5 * MEMBERS_MAX; i++) {
        struct uuid id = {{0xEE}};
        store_be32(id.b + 12, i);
        metadata_set_address(m, &id, a, i % 2);
        metadata_set_room(m, &id, 1, 1);
    }
    assert_in_range(m->hosts.count, MEMBERS_MAX, 2 * MEMBERS_MAX);
    metadata_set_address(m, &w.machines[1].id, a, true);
    struct address known = metadata_member_address(m, &w.machines[1].id);
    assert_true(address_equal(known, a));
    end();
}

static void test_full_disk(void **state)
{
    (void)state;
    make_cluster(15, 3);
    /* A voter's: the others are enough. The proposer's: it says so. */
    w.machines[1].disk_is_full = true;
    assert_int_equal(wish(0, "a")->outcome, WISH_OK);
    w.machines[1].disk_is_full = false;
    w.machines[0].disk_is_full = true;
    const struct wish *a = wish(0, "b");
    assert_true(a->outcome == WISH_NOT_MADE || a->outcome == WISH_BROKEN);
    assert_true(a->text[0]);
    w.machines[0].disk_is_full = false;
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
    assert_int_equal(wish(0, "c")->outcome, WISH_OK);
    end();

    begin(16, 1);
    machine_found(&w.machines[0]);
    w.machines[0].disk_is_full = true;
    a = wish(0, "a");
    assert_int_equal(a->outcome, WISH_BROKEN);
    assert_non_null(strstr(a->text, "no space left on the disk"));
    assert_int_equal(state_of(0)->epoch, 2);
    w.machines[0].disk_is_full = false;
    cluster_run(&w, SECOND, NULL);
    assert_int_equal(wish(0, "a")->outcome, WISH_OK);
    end();
}

/* --- Behind ----------------------------------------------------------------------------------- */

static void many_changes(int i, int count)
{
    for (int k = 0; k < count; k++) {
        char name[16];
        snprintf(name, sizeof name, "m%d", (int)w.wishes_count);
        assert_int_equal(wish(i, name)->outcome, WISH_OK);
    }
}

static void test_far_behind(void **state)
{
    (void)state;
    make_cluster(17, 3);
    machine_kill(&w.machines[2]);
    w.machines[2].back_at = INT64_MAX;
    many_changes(0, 50); /* entries */
    machine_start(&w.machines[2]);
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
    assert_int_equal(w.machines[2].m->kept_count, 50); /* it joined by a snapshot */
    check_same_states();
    /* Behind all that is kept: the whole state. */
    machine_kill(&w.machines[2]);
    many_changes(0, KEPT_MAX + 5);
    assert_int_equal(w.machines[0].m->kept_count, KEPT_MAX);
    machine_start(&w.machines[2]);
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
    assert_int_equal(w.machines[2].m->kept_count, 0);
    check_same_states();
    /* All start from their disks. */
    for (int i = 0; i < 3; i++) {
        machine_kill(&w.machines[i]);
        machine_start(&w.machines[i]);
    }
    assert_true(cluster_is_settled(&w));
    check_same_states();
    assert_int_equal(wish(2, "last")->outcome, WISH_OK);
    end();
}

/* A voter that lacks entries is told them before it promises; here nobody tells it but the
 * proposer. */
static void test_a_voter_that_is_behind(void **state)
{
    (void)state;
    make_cluster(18, 3);
    w.with_gossip = false;
    bool side[MACHINES_MAX] = {false, false, true};
    cluster_cut(&w, side);
    assert_int_equal(wish(0, "a")->outcome, WISH_OK);
    assert_int_equal(wish(0, "b")->outcome, WISH_OK);
    cluster_heal(&w);
    machine_kill(&w.machines[1]);
    w.machines[1].back_at = INT64_MAX;
    assert_int_equal(state_of(2)->epoch, 4);
    assert_int_equal(wish(0, "c")->outcome, WISH_OK); /* needs the third */
    cluster_run(&w, SECOND / 10, NULL);
    assert_int_equal(state_of(2)->epoch, 7);
    end();
}

static void test_a_proposer_that_is_behind(void **state)
{
    (void)state;
    make_cluster(19, 3);
    w.with_gossip = false;
    bool side[MACHINES_MAX] = {false, false, true};
    cluster_cut(&w, side);
    assert_int_equal(wish(0, "a")->outcome, WISH_OK);
    assert_int_equal(wish(1, "b")->outcome, WISH_OK);
    cluster_heal(&w);
    assert_int_equal(wish(2, "a")->outcome, WISH_EXISTS); /* on the newest, not on what it knew */
    assert_int_equal(wish(2, "c")->outcome, WISH_OK);
    assert_int_equal(state_of(2)->epoch, 7);
    end();
}

static void test_dead_voter(void **state)
{
    (void)state;
    make_cluster(20, 6);
    assert_int_equal(state_of(0)->voters_count, 5);
    assert_int_equal(state_of(0)->voters[1], 2);
    int dead = 0;
    while (w.machines[dead].m == NULL || metadata_self(w.machines[dead].m) != 2)
        dead++;
    machine_kill(&w.machines[dead]);
    w.machines[dead].back_at = INT64_MAX;
    cluster_run(&w, 590ll * SECOND, NULL);
    int alive = dead == 0 ? 1 : 0;
    assert_int_equal(state_of(alive)->epoch, 7);
    cluster_run(&w, 120ll * SECOND, NULL);
    const struct metadata_state *s = state_of(alive);
    assert_int_equal(s->epoch, 8);
    assert_int_equal(s->voters_count, 5);
    assert_int_equal(s->avoided_count, 1);
    assert_int_equal(s->avoided[0], 2);
    for (uint8_t i = 0; i < s->voters_count; i++)
        assert_int_not_equal(s->voters[i], 2);
    machine_start(&w.machines[dead]);
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
    cluster_run(&w, 700ll * SECOND, NULL);
    assert_int_equal(state_of(alive)->epoch, 8); /* and that was all */
    end();
}

/* --- Joining a cluster that holds data -------------------------------------------------------- */

static void propose_step(int i, enum change_step step)
{
    const struct changes *q = &state_of(i)->changes;
    struct change_plan p = {.step = step, .changed_epoch = q->changed_epoch, .wall_s = 1700000000};
    for (; p.count < q->count; p.count++)
        p.ids[p.count] = q->items[p.count].id;
    metadata_propose_step(w.machines[i].m, w.now, &p);
    cluster_run(&w, SECOND, NULL);
}

static void join_with_data(void)
{
    make_all_but_last(4);
    assert_int_equal(wish(0, "data")->outcome, WISH_OK);
    machine_start(&w.machines[3]);
    machine_join(&w.machines[3]);
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
}

/* The new member has its number and tokens at once, and counts from DONE on. */
static void test_joining_with_data(void **state)
{
    (void)state;
    join_with_data();
    assert_true(w.machines[3].joined && !w.machines[3].was_refused);
    member_number joining = metadata_self(w.machines[3].m);
    assert_int_equal(joining, 4);
    assert_false(change_counts_before(&state_of(0)->changes, joining));
    propose_step(1, CHANGE_BOTH); /* nothing was copied yet: it does not fit */
    assert_int_equal(state_of(0)->changes.step, CHANGE_WAITING);
    propose_step(1, CHANGE_COPY);
    propose_step(2, CHANGE_BOTH);
    check_same_states();
    /* From its disk too. */
    machine_kill(&w.machines[3]);
    machine_start(&w.machines[3]);
    assert_int_equal(state_of(3)->changes.step, CHANGE_BOTH);
    propose_step(0, CHANGE_DONE);
    assert_int_equal(state_of(3)->changes.count, 0);
    check_same_states();
    assert_int_equal(wish(3, "by_the_new_one")->outcome, WISH_OK);
    end();
}

/* A node that cannot be let in now asks on, and says why. */
static void test_says_why_it_waits(void **state)
{
    (void)state;
    make_all_but_last(4);
    machine_kill(&w.machines[1]);
    machine_kill(&w.machines[2]);
    machine_start(&w.machines[3]);
    machine_join(&w.machines[3]);
    cluster_run(&w, 60 * SECOND, NULL);
    assert_false(w.machines[3].joined);
    assert_non_null(strstr(w.machines[3].told_text,
                           "it needs 2 of 3 metadata voters, but voters 127.0.0.3:7000 and "
                           "127.0.0.2:7000 are down"));
    machine_start(&w.machines[1]);
    machine_start(&w.machines[2]);
    assert_true(cluster_run(&w, 60 * SECOND, cluster_is_settled));
    assert_true(w.machines[3].joined);
    end();
}

/* At the address of a member that has just died, before anybody has noticed. */
static void test_replacing_at_once(void **state)
{
    (void)state;
    make_all_but_last(4);
    struct machine *dead = &w.machines[2], *x = &w.machines[3];
    x->replaces = dead->address;
    check_refused(x, "Cannot replace a live node");
    machine_kill(x);
    machine_kill(dead);
    w.with_gossip = x->was_refused = false;
    dead->address = x->address;
    x->address = x->replaces;
    machine_start(x);
    machine_join(x);
    cluster_run(&w, 10 * SECOND, NULL);
    assert_false(x->was_refused || x->joined);
    assert_non_null(strstr(x->told_text, "is not marked as down yet"));
    for (int i = 0; i < 2; i++)
        metadata_set_address(w.machines[i].m, &dead->id, x->address, false);
    cluster_run(&w, 10 * SECOND, NULL);
    assert_true(x->joined);
    end();
}

/* The only one of its datacenter has 40 GiB, so it would get 20. */
static void test_joining_with_a_small_disk(void **state)
{
    (void)state;
    const uint64_t gib = 1 << 30;
    make_all_but_last(4);
    assert_int_equal(wish(0, "data")->outcome, WISH_OK);
    for (int i = 0; i < 3; i++)
        w.machines[i].stored_bytes = 40 * gib;
    w.machines[3].free_bytes = 19 * gib;
    cluster_run(&w, SECOND, NULL);
    check_refused(&w.machines[3], "it would receive about 20.0 GiB, and 19.0 GiB are free");
    assert_int_equal(state_of(0)->members_count, 3);
    machine_kill(&w.machines[3]);
    cluster_run(&w, SECOND, NULL);
    w.machines[3].was_refused = false;
    w.machines[3].free_bytes = 21 * gib;
    machine_start(&w.machines[3]);
    machine_join(&w.machines[3]);
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
    end();
}

/* The other one of its datacenter would get all. */
static void test_leaving_others_with_small_disks(void **state)
{
    (void)state;
    const uint64_t gib = 1 << 30;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    make_cluster(3, 3);
    for (int i = 0; i < 3; i++)
        w.machines[i].stored_bytes = 40 * gib;
    w.machines[1].free_bytes = gib;
    w.machines[2].free_bytes = 40 * gib;
    cluster_run(&w, SECOND, NULL);
    const struct metadata_member *first = &state_of(0)->members[0];
    assert_int_equal(metadata_check_room_without(w.machines[0].m, first, &fail), OK);
    w.machines[2].free_bytes = 39 * gib;
    cluster_run(&w, SECOND, NULL);
    assert_int_equal(metadata_check_room_without(w.machines[0].m, first, &fail), ERR_INVALID);
    assert_non_null(strstr(arena_cstr(&a, fail.message),
                           "it would receive about 40.0 GiB, and 39.0 GiB are free"));
    /* Of three replicas it has one already. */
    assert_int_equal(wish(0, "data")->outcome, WISH_OK);
    first = &state_of(0)->members[0];
    assert_int_equal(metadata_check_room_without(w.machines[0].m, first, &fail), OK);
    arena_free(&a);
    end();
}

/* Of five nodes three have each row; with five replicas each gets two fifths of all besides. */
static void test_more_replicas_on_small_disks(void **state)
{
    (void)state;
    const uint64_t gib = 1 << 30;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct replication five = {.class = REPLICATION_SIMPLE, .factor = 5}, one = five;
    one.factor = 1;
    make_cluster(5, 5);
    assert_int_equal(wish(0, "data")->outcome, WISH_OK);
    for (int i = 0; i < 5; i++)
        w.machines[i].free_bytes = 100 * gib;
    cluster_run(&w, SECOND, NULL);
    struct metadata *m = w.machines[0].m;
    const struct keyspace *ks = schema_keyspace(state_of(0)->schema, bytes_str("data"));
    double had[5] = {0}, gains[5] = {0};
    metadata_place_shares(state_of(0), ks, &five, NULL, had, gains);
    for (int i = 0; i < 5; i++)
        assert_true(had[i] + gains[i] > 0.999 && had[i] + gains[i] < 1.001);
    /* All that there is takes 100 GiB. */
    uint64_t bytes = (uint64_t)(had[0] * 100 * (double)gib);
    assert_int_equal(metadata_check_room_placed(m, ks, &five, bytes, &fail), OK);
    double gain =
        gains[metadata_state_member_by_id(state_of(0), &w.machines[3].id) - state_of(0)->members];
    w.machines[3].free_bytes = (uint64_t)(gain * 99 * (double)gib);
    cluster_run(&w, SECOND, NULL);
    assert_int_equal(metadata_check_room_placed(m, ks, &five, bytes, &fail), ERR_INVALID);
    assert_non_null(
        strstr(arena_cstr(&a, fail.message), "The disk of 127.0.0.4:7000 is too small"));
    assert_int_equal(metadata_check_room_placed(m, ks, &one, bytes, &fail), OK);
    assert_int_equal(metadata_check_room_placed(m, ks, &five, 1 << 20, &fail), OK);
    assert_int_equal(metadata_check_room_placed(m, ks, &five, 0, &fail), OK); /* nobody knows */
    arena_free(&a);
    end();
}

static void test_joining_is_given_up(void **state)
{
    (void)state;
    join_with_data();
    propose_step(0, CHANGE_COPY);
    metadata_propose_cancel(w.machines[0].m, w.now, state_of(0)->changes.items[0].id);
    cluster_run(&w, 2 * SECOND, NULL);
    assert_int_equal(state_of(0)->members_count, 3);
    assert_int_equal(state_of(0)->changes.count, 0);
    assert_true(w.machines[3].was_refused);
    assert_non_null(strstr(w.machines[3].refused_text, "has cancelled this node's bootstrap"));
    /* It hears the same when it starts again. */
    machine_kill(&w.machines[3]);
    w.machines[3].was_refused = false;
    machine_start(&w.machines[3]);
    cluster_run(&w, 2 * SECOND, NULL);
    assert_true(w.machines[3].was_refused);
    end();
}

/* --- Leaving, and being removed --------------------------------------------------------------- */

static void ask(int i, enum change_kind kind, member_number member)
{
    metadata_propose_asked(w.machines[i].m, w.now, METADATA_CHANGE,
                           &(struct change){.kind = kind, .member = member});
    cluster_run(&w, 2 * SECOND, NULL);
}

static void make_with_data(int count)
{
    make_all_but_last(count + 1);
    assert_int_equal(wish(0, "data")->outcome, WISH_OK);
}

/* Who leaves votes no more, and is a member until DONE. */
static void test_leaving(void **state)
{
    (void)state;
    make_with_data(3);
    member_number leaving = metadata_self(w.machines[2].m);
    assert_int_equal(state_of(0)->voters_count, 3);
    ask(2, CHANGE_LEAVE, leaving);
    ask(1, CHANGE_LEAVE, leaving); /* that changes nothing */
    assert_int_equal(state_of(0)->changes.count, 1);
    assert_int_equal(state_of(0)->voters_count, 1);
    assert_int_not_equal(state_of(0)->voters[0], leaving);
    propose_step(0, CHANGE_COPY);
    propose_step(0, CHANGE_BOTH);
    propose_step(0, CHANGE_DONE);
    assert_int_equal(state_of(0)->members_count, 2);
    assert_null(metadata_state_member(state_of(0), leaving));
    cluster_run(&w, 2 * SECOND, NULL);
    assert_true(w.machines[2].was_refused); /* it has heard that it is out */
    end();
}

/* The last one that stays cannot go; who was to leave may die on the way. */
static void test_removed(void **state)
{
    (void)state;
    make_with_data(3);
    member_number dead = metadata_self(w.machines[2].m);
    ask(2, CHANGE_LEAVE, dead);
    propose_step(0, CHANGE_COPY);
    machine_kill(&w.machines[2]);
    w.machines[2].back_at = INT64_MAX;
    cluster_run(&w, 5 * SECOND, NULL);
    uint64_t since = state_of(0)->changes.since_epoch;
    ask(0, CHANGE_REMOVE, dead);
    assert_int_equal(state_of(0)->changes.count, 1);
    assert_int_equal(state_of(0)->changes.items[0].kind, CHANGE_REMOVE);
    assert_int_equal(state_of(0)->changes.step, CHANGE_COPY); /* what was copied stays good */
    assert_int_equal(state_of(0)->changes.since_epoch, since);
    ask(0, CHANGE_LEAVE, metadata_self(w.machines[1].m));
    ask(0, CHANGE_LEAVE, metadata_self(w.machines[0].m));
    assert_int_equal(state_of(0)->changes.count, 2);
    end();
}

static void ask_move(int i, struct token target)
{
    struct change move = {
        .kind = CHANGE_MOVE, .member = metadata_self(w.machines[i].m), .token = target};
    cluster_run(&w, SECOND, NULL);
    metadata_propose_asked(w.machines[i].m, w.now, METADATA_CHANGE, &move);
    cluster_run(&w, 2 * SECOND, NULL);
}

/* A move needs disk space, reserves its target, and leaves the voters as they are. */
static void test_moving(void **state)
{
    (void)state;
    begin(5, 5);
    for (int i = 0; i < 5; i++) {
        w.machines[i].num_tokens = 1;
        (i ? machine_join : machine_found)(&w.machines[i]);
    }
    assert_true(cluster_run(&w, 60 * SECOND, cluster_is_settled));
    assert_int_equal(wish(0, "data")->outcome, WISH_OK);
    uint8_t voters = state_of(0)->voters_count;
    struct token old = state_of(0)->members[0].tokens[0], target = {old.value ^ INT64_MIN ^ 12345};
    for (int i = 0; i < 5; i++) {
        w.machines[i].stored_bytes = 100ull << 30;
        w.machines[i].free_bytes = 1ull << 30;
    }
    ask_move(0, target);
    assert_int_equal(state_of(0)->changes.count, 0);
    for (int i = 0; i < 5; i++)
        w.machines[i].free_bytes = 500ull << 30;
    ask_move(0, target);
    ask_move(1, target);
    ask_move(1, old);
    assert_int_equal(state_of(0)->changes.count, 1);
    assert_int_equal(state_of(0)->voters_count, voters);
    propose_step(0, CHANGE_COPY);
    propose_step(0, CHANGE_BOTH);
    assert_int_equal(state_of(0)->members[0].tokens[0].value, old.value);
    propose_step(0, CHANGE_DONE);
    assert_int_equal(state_of(0)->members[0].tokens[0].value, target.value);
    ask_move(1, old);
    assert_int_equal(state_of(0)->changes.count, 1);
    check_same_states();
    end();
}

/* --- Features --------------------------------------------------------------------------------- */

static void restart_with(int i, uint32_t features, bool holds)
{
    machine_kill(&w.machines[i]);
    w.machines[i].features = features;
    w.machines[i].holds = holds;
    machine_start(&w.machines[i]);
    cluster_run(&w, 60 * SECOND, NULL);
}

/* Three members and a fourth machine, all of the previous release. */
static void begin_old(uint64_t seed)
{
    cluster_init(&w, seed, 4);
    for (int i = 0; i < 4; i++)
        w.machines[i].features = FEATURES_FLOOR;
    for (int i = 0; i < 3; i++) {
        machine_start(&w.machines[i]);
        (i ? machine_join : machine_found)(&w.machines[i]);
    }
    cluster_run(&w, 5 * SECOND, NULL);
}

static void assert_not_in_force(const char *why)
{
    static char names[8][16];
    static int used;
    snprintf(names[used], sizeof *names, "data_new%d", used);
    const struct wish *a = wish(0, names[used++]);
    assert_int_equal(a->err, ERR_INVALID);
    assert_non_null(strstr(a->text, why));
    assert_int_equal(state_of(0)->features, FEATURES_FLOOR);
    assert_int_equal(w.machines[0].features_kept, FEATURES_FLOOR);
}

static void test_a_new_cluster_has_all_features(void **state)
{
    (void)state;
    begin(59, 1);
    machine_found(&w.machines[0]);
    assert_int_equal(state_of(0)->features, FEATURES_NEXT);
    end();
}

/* Features take effect by themselves, when all members know them and none holds them. */
static void test_an_upgrade(void **state)
{
    (void)state;
    begin_old(60);
    restart_with(0, FEATURES_NEXT, false);
    restart_with(1, FEATURES_NEXT, false);
    assert_not_in_force("127.0.0.3:7000 runs an older version of Helenus");
    assert_int_equal(wish(0, "old")->outcome, WISH_OK);
    machine_kill(&w.machines[2]);
    w.machines[2].back_at = INT64_MAX;
    cluster_run(&w, 60 * SECOND, NULL);
    assert_not_in_force("127.0.0.3:7000 is down and may run an older version");
    w.machines[2].features = FEATURES_NEXT;
    w.machines[2].holds = true;
    machine_start(&w.machines[2]);
    cluster_run(&w, 60 * SECOND, NULL);
    assert_not_in_force("hold_new_formats is set");
    restart_with(2, FEATURES_NEXT, false);
    assert_int_equal(state_of(2)->features, FEATURES_NEXT);
    assert_int_equal(wish(1, "data_new")->outcome, WISH_OK);
    check_refused(&w.machines[3],
                  "this cluster uses features that only newer versions of Helenus support");
    assert_sound();

    /* Nor can a directory be taken back. */
    machine_kill(&w.machines[2]);
    w.machines[2].features = FEATURES_FLOOR;
    machine_start(&w.machines[2]);
    assert_null(w.machines[2].m);
    assert_non_null(strstr(w.violation, "need a newer version of Helenus"));
    cluster_free(&w);
}

/* A request overrides a hold, but not an older member. */
static void test_features_that_are_asked_for(void **state)
{
    (void)state;
    begin_old(62);
    for (int i = 0; i < 3; i++) {
        restart_with(i, FEATURES_NEXT, true);
        metadata_propose_asked(w.machines[0].m, w.now, METADATA_FEATURES,
                               &(struct change){.id = FEATURES_NEXT});
        cluster_run(&w, 2 * SECOND, NULL);
        assert_int_equal(state_of(i)->features, i < 2 ? FEATURES_FLOOR : FEATURES_NEXT);
    }
    end();
}

static void check_fields(struct bytes b, const char *more, size_t more_bytes, err_t expected)
{
    struct buf with = {0}, again = {0};
    struct metadata_state *s;
    buf_put_bytes(&with, b);
    buf_put(&with, more, more_bytes);
    assert_int_equal(metadata_state_decode(buf_bytes(&with), &s, NULL), expected);
    if (expected == OK) {
        metadata_state_encode(s, &again);
        assert_true(bytes_equal(buf_bytes(&with), buf_bytes(&again)));
        metadata_state_unref(s);
    }
    buf_free(&with);
    buf_free(&again);
}

/* A newer version's optional field is kept; its mandatory field is refused. */
static void test_fields_of_a_newer_version(void **state)
{
    (void)state;
    begin(61, 1);
    machine_found(&w.machines[0]);
    assert_int_equal(wish(0, "data_new")->outcome, WISH_OK);
    struct buf b = {0};
    metadata_state_encode(state_of(0), &b);
    check_fields(buf_bytes(&b), "", 0, OK);
    check_fields(buf_bytes(&b), "\x08\x02xy\x0a\x00", 6, OK);
    check_fields(buf_bytes(&b), "\x63\x02xy", 4, ERR_CONFIG);
    check_fields(buf_bytes(&b), "\x06\x02xy", 4, ERR_CORRUPT); /* out of order */
    check_fields(buf_bytes(&b), "\x08\x03xy", 4, ERR_CORRUPT);
    buf_free(&b);
    end();
}

/* --- Recovery --------------------------------------------------------------------------------- */

static void kill_for_good(int i)
{
    machine_kill(&w.machines[i]);
    w.machines[i].back_at = INT64_MAX;
}

static bool has_recovered(struct cluster *c)
{
    for (int i = 0; i < c->count; i++)
        if (c->machines[i].m && metadata_is_recovering(c->machines[i].m))
            return false;
    return true;
}

static void recover(int i, bool force)
{
    int before = w.machines[i].recoveries;
    machine_recover(&w.machines[i], force);
    assert_true(cluster_run(&w, 10 * SECOND, has_recovered));
    assert_int_equal(w.machines[i].recoveries, before + 1);
}

static int number_of_machine(int i)
{
    return metadata_self(w.machines[i].m);
}

static void test_recover(void **state)
{
    (void)state;
    make_cluster(30, 5);
    assert_int_equal(wish(0, "data")->outcome, WISH_OK);
    assert_true(cluster_run(&w, 5 * SECOND, cluster_is_settled));
    uint64_t entries = epoch_entry(state_of(3)->epoch);
    uint32_t next_column =
        schema_table(state_of(3)->schema, bytes_str("data"), bytes_str("t"))->next_column_id;
    recover(3, false);
    assert_int_equal(w.machines[3].recovery_err, ERR_INVALID);
    assert_string_equal(w.machines[3].recovery_text,
                        "5 of the 5 voters of the metadata log answer, which is a majority: there "
                        "is nothing to recover");
    for (int i = 0; i < 3; i++)
        kill_for_good(i);
    cluster_run(&w, 2 * SECOND, NULL);
    assert_int_equal(wish(3, "lost")->outcome, WISH_NOT_MADE);
    recover(3, false);
    assert_int_equal(w.machines[3].recovery_err, OK);
    assert_string_equal(w.machines[3].recovery_text, "generation 1 of the metadata log begins with "
                                                     "2 of 5 members, 1 of them voters");
    cluster_run(&w, SECOND, NULL);
    const struct metadata_state *s = state_of(4);
    assert_int_equal(epoch_generation(s->epoch), 1);
    assert_int_equal(epoch_begun_by(s->epoch), number_of_machine(3));
    assert_int_equal(epoch_entry(s->epoch), entries + 1);
    /* The dead may have added columns that nobody here knows. */
    assert_in_range(schema_table(s->schema, bytes_str("data"), bytes_str("t"))->next_column_id,
                    next_column + 32, next_column + 32 * 32);
    assert_int_equal(s->avoided_count, 3);
    assert_non_null(strstr(w.machines[4].told_text, "following generation 1 of the metadata log"));
    assert_int_equal(wish(4, "after")->outcome, WISH_OK);
    /* From their disks too. */
    for (int i = 3; i < 5; i++) {
        machine_kill(&w.machines[i]);
        machine_start(&w.machines[i]);
    }
    cluster_run(&w, 2 * SECOND, NULL);
    assert_int_equal(wish(3, "restarted")->outcome, WISH_OK);
    /* The dead were not: they follow, and in time there are five voters again. */
    for (int i = 0; i < 3; i++)
        machine_start(&w.machines[i]);
    assert_true(cluster_run(&w, 10 * SECOND, cluster_is_settled));
    check_same_states();
    assert_int_equal(state_of(0)->voters_count, 1);
    assert_null(strstr(w.machines[0].told_text, "lost"));
    assert_int_equal(wish(0, "all")->outcome, WISH_OK);
    cluster_run(&w, 300ll * SECOND, NULL);
    assert_int_equal(state_of(0)->voters_count, 5);
    assert_int_equal(state_of(0)->avoided_count, 0);
    cluster_check_wishes(&w);
    end();
}

/* Whoever is asked takes over what others have more of; also a change that only one of the living
 * accepted. */
static void test_recover_takes_the_newest(void **state)
{
    (void)state;
    make_cluster(31, 5);
    w.with_gossip = false;
    bool side[MACHINES_MAX] = {false, false, false, false, true};
    cluster_cut(&w, side);
    assert_int_equal(wish(0, "a")->outcome, WISH_OK);
    cluster_run(&w, SECOND, NULL);
    assert_int_equal(state_of(3)->epoch, 7);
    /* Machine 0 decides b with the votes of 1, 2 and 3, and all but 3 are gone before anybody hears
     * of it. */
    w.delay_us = 1;
    struct wish *b = machine_wish(&w.machines[0], "b");
    for (int i = 0; i < 2000 && !w.machines[3].m->acceptor.accepted.round; i++)
        cluster_run(&w, 1, NULL);
    assert_true(w.machines[3].m->acceptor.accepted.round);
    assert_int_equal(state_of(3)->epoch, 7);
    (void)b;
    for (int i = 0; i < 3; i++)
        kill_for_good(i);
    cluster_heal(&w);
    assert_int_equal(state_of(4)->epoch, 6);
    recover(4, false);
    assert_int_equal(w.machines[4].recovery_err, OK);
    const struct metadata_state *s = state_of(4);
    assert_int_equal(epoch_entry(s->epoch), 9);
    assert_non_null(schema_keyspace(s->schema, bytes_str("a")));
    assert_non_null(schema_keyspace(s->schema, bytes_str("b")));
    end();
}

/* Each side of a cut takes the other for dead, with force: one generation wins, and who followed
 * the other is told what that costs. */
static void test_recover_on_both_sides(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        make_cluster(40 + seed, 5);
        bool side[MACHINES_MAX] = {true, false, true, false, false};
        cluster_cut(&w, side);
        cluster_run(&w, 2 * SECOND, NULL);
        machine_recover(&w.machines[0], false);
        machine_recover(&w.machines[4], true);
        assert_true(cluster_run(&w, 10 * SECOND, has_recovered));
        assert_int_equal(w.machines[0].recovery_err, OK);
        assert_int_equal(w.machines[4].recovery_err, OK);
        cluster_run(&w, SECOND, NULL);
        assert_int_equal(wish(2, "left")->outcome, WISH_OK);
        assert_int_equal(wish(2, "left2")->outcome, WISH_OK);
        assert_int_equal(wish(1, "right")->outcome, WISH_OK);
        bool left_wins = number_of_machine(0) > number_of_machine(4);
        cluster_heal(&w);
        assert_true(cluster_run(&w, 10 * SECOND, cluster_is_settled));
        check_same_states();
        const struct schema *s = state_of(0)->schema;
        assert_int_equal(schema_keyspace(s, bytes_str("left")) != NULL, left_wins);
        assert_int_equal(schema_keyspace(s, bytes_str("right")) != NULL, !left_wins);
        for (int i = 0; i < 5; i++)
            assert_int_equal(strstr(w.machines[i].told_text, "are lost") != NULL,
                             side[i] != left_wins);
        assert_int_equal(wish(3, "both")->outcome, WISH_OK);
        end();
    }
}

/* The old voters are back among themselves before they hear of the recovery: they go on, and are
 * overruled when they meet the others. */
static void test_a_majority_left_behind(void **state)
{
    (void)state;
    make_cluster(32, 5);
    bool side[MACHINES_MAX] = {true, true, true, false, false};
    cluster_cut(&w, side);
    cluster_run(&w, 2 * SECOND, NULL);
    recover(4, false);
    assert_int_equal(w.machines[4].recovery_err, OK);
    for (int i = 0; i < 9; i++) {
        char name[16];
        snprintf(name, sizeof name, "old%d", i);
        assert_int_equal(wish(0, name)->outcome, WISH_OK);
    }
    assert_int_equal(wish(4, "new")->outcome, WISH_OK);
    w.with_gossip = false; /* a proposal alone finds out */
    cluster_heal(&w);
    assert_int_equal(wish(0, "new")->outcome, WISH_EXISTS);
    w.with_gossip = true;
    assert_true(cluster_run(&w, 10 * SECOND, cluster_is_settled));
    assert_null(schema_keyspace(state_of(1)->schema, bytes_str("old0")));
    assert_non_null(strstr(w.machines[1].told_text, "(up to entry 15 of generation 0)"));
    end();
}

static void test_generations_of_a_state(void **state)
{
    (void)state;
    uint64_t one = 1ull << 48 | 2ull << 32, other = 1ull << 48 | 5ull << 32,
             two = 2ull << 48 | 1ull << 32;
    struct metadata_state s = {.epoch = two | 60,
                               .generations = {{one | 44, 43}, {two | 50, one | 49}},
                               .generations_count = 2};
    const struct {
        uint64_t epoch;
        bool follows;
    } cases[] = {{1, true},        {43, true},        {44, false},         {one | 44, true},
                 {one | 49, true}, {one | 50, false}, {other | 45, false}, {two | 50, true},
                 {two | 60, true}, {two | 61, false}, {other | 70, false}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(metadata_state_follows(&s, cases[i].epoch), cases[i].follows);
}

/* Five voters, two of them dead for long: three voters bear another loss. */
static void test_fewer_voters(void **state)
{
    (void)state;
    make_cluster(33, 5);
    kill_for_good(1);
    kill_for_good(2);
    cluster_run(&w, 800ll * SECOND, NULL);
    assert_int_equal(state_of(0)->voters_count, 3);
    kill_for_good(3);
    cluster_run(&w, 2 * SECOND, NULL);
    assert_int_equal(wish(4, "a")->outcome, WISH_OK);
    for (int i = 1; i < 4; i++)
        machine_start(&w.machines[i]);
    cluster_run(&w, 300ll * SECOND, NULL);
    assert_true(cluster_is_settled(&w));
    assert_int_equal(state_of(0)->voters_count, 5);
    end();
}

/* --- Rolled back ------------------------------------------------------------------------------ */

static bool is_told(struct cluster *c)
{
    return c->machines[2].rolled_back;
}

/* Who is asked may have been told already: by another host id, at the same address. */
static void test_a_mark_of_this_life(void **state)
{
    (void)state;
    make_cluster(33, 3);
    cluster_run(&w, 100 * SECOND, NULL);
    struct metadata *m = w.machines[0].m;
    struct pending p = {.host_id = {{99}}};
    struct metadata_answer answer = {.status = ANS_KNOWS, .epoch = m->marks.own};
    assert_true(m->marks.own > m->marks.loaded);
    metadata_marks_reply(m, &p, &answer);
    assert_false(m->marks.rolled_back);
    end();
}

static void test_rolled_back(void **state)
{
    (void)state;
    make_cluster(50, 5);
    cluster_run(&w, 90ll * SECOND, NULL);
    struct machine *x = &w.machines[2];
    struct disk copy = machine_copy_disk(x);
    cluster_run(&w, 130ll * SECOND, NULL);
    /* A start is none, nor are all at once. */
    for (int i = 0; i < 5; i++)
        machine_kill(&w.machines[i]);
    for (int i = 0; i < 5; i++)
        machine_start(&w.machines[i]);
    cluster_run(&w, 130ll * SECOND, NULL);
    assert_int_equal(x->rolled_back, 0);
    /* What others know of it outlives their own starts. */
    for (int i = 0; i < 5; i++)
        machine_kill(&w.machines[i]);
    machine_put_back(x, &copy);
    machine_start(x);
    cluster_run(&w, 20ll * SECOND, NULL); /* nobody is there who could know */
    assert_int_equal(x->rolled_back, 0);
    machine_start(&w.machines[4]);
    assert_true(cluster_run(&w, 5 * SECOND, is_told));
    assert_in_range(x->rolled_back, 1700000000 + 220, 1700000000 + 400);
    /* It stays so, start after start, until its disk knows as much. */
    for (int i = 0; i < 3; i++) {
        uint64_t mark = x->rolled_back;
        machine_kill(x);
        x->rolled_back = 0;
        machine_start(x);
        assert_true(cluster_run(&w, 5 * SECOND, is_told));
        assert_int_equal(x->rolled_back, mark);
    }
    machine_kill(x);
    for (size_t i = 0; i < x->disk.count; i++)
        if (strcmp(x->disk.items[i].key, "metadata/mark") == 0)
            store_be64(x->disk.items[i].value.p, (uint64_t)wall_s(w.now.wall));
    x->rolled_back = 0;
    machine_start(x);
    for (int i = 0; i < 5; i++)
        if (w.machines[i].m == NULL)
            machine_start(&w.machines[i]);
    cluster_run(&w, 130ll * SECOND, NULL);
    assert_int_equal(x->rolled_back, 0);
    assert_true(metadata_marks_are_checked(x->m));
    end();
}

/* Marks stay ahead when a clock was, for one start. Others keep them all the same. */
static void test_rolled_back_after_a_wrong_clock(void **state)
{
    (void)state;
    make_cluster(51, 3);
    cluster_run(&w, 90ll * SECOND, NULL);
    struct machine *x = &w.machines[2];
    machine_kill(x);
    for (size_t i = 0; i < x->disk.count; i++)
        if (strcmp(x->disk.items[i].key, "metadata/mark") == 0)
            store_be64(x->disk.items[i].value.p, (uint64_t)wall_s(w.now.wall) + 2 * 365 * 86400);
    machine_start(x);
    cluster_run(&w, 90ll * SECOND, NULL);
    struct disk copy = machine_copy_disk(x);
    cluster_run(&w, 130ll * SECOND, NULL);
    assert_int_equal(x->rolled_back, 0);
    machine_kill(x);
    machine_put_back(x, &copy);
    machine_start(x);
    assert_true(cluster_run(&w, 5 * SECOND, is_told));
    end();
}

/* --- Bytes ------------------------------------------------------------------------------------ */

static void test_state_bytes(void **state)
{
    (void)state;
    make_cluster(21, 5);
    assert_int_equal(wish(0, "data")->outcome, WISH_OK);
    struct buf b = {0}, again = {0};
    struct metadata_state *s;
    metadata_state_encode(state_of(0), &b);
    assert_int_equal(metadata_state_decode(buf_bytes(&b), &s, NULL), OK);
    metadata_state_encode(s, &again);
    assert_true(bytes_equal(buf_bytes(&b), buf_bytes(&again)));
    metadata_state_unref(s);
    size_t refused = 0;
    for (int i = 0; i < 3000; i++) {
        size_t n = i % 3 ? b.n : prng_below(&w.random, b.n);
        uint8_t *exact = malloc(n ? n : 1);
        memcpy(exact, b.p, n);
        if (n && i % 3)
            exact[prng_below(&w.random, i % 2 ? n : (n < 300 ? n : 300))] =
                (uint8_t)prng_u64(&w.random);
        if (metadata_state_decode(bytes_of(exact, n), &s, NULL) == OK)
            metadata_state_unref(s);
        else
            refused++;
        free(exact);
    }
    assert_true(refused > 1200);
    buf_free(&b);
    buf_free(&again);
    end();
}

static void test_another_name_on_disk(void **state)
{
    (void)state;
    begin(22, 1);
    machine_found(&w.machines[0]);
    machine_kill(&w.machines[0]);
    w.machines[0].cluster_name = "renamed";
    machine_start(&w.machines[0]);
    assert_null(w.machines[0].m);
    assert_non_null(strstr(w.violation, "The cluster is named \"test\" on disk and \"renamed\" in "
                                        "the configuration"));
    cluster_free(&w);
}

static void test_broken_invariants_are_found(void **state)
{
    (void)state;
    make_cluster(1, 3);
    struct metadata *m = w.machines[0].m;
    struct acceptor *a = &m->acceptor;
    a->epoch = m->state->epoch + 1;
    a->promised.round = 2;
    assert_check_finds(metadata_acceptor_check_invariants(m), a->epoch--);
    assert_check_finds(metadata_acceptor_check_invariants(m), a->accepted.round = 1);
    assert_check_finds(metadata_acceptor_check_invariants(m), a->outcome = m->state);
    a->accepted.round = 1;
    buf_u8(&a->value, 0);
    assert_check_finds(metadata_acceptor_check_invariants(m), a->accepted.round = 3);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_start_at_once),
        cmocka_unit_test(test_a_retry_joins_once),
        cmocka_unit_test(test_a_member_joins_again),
        cmocka_unit_test(test_refused_to_join),
        cmocka_unit_test(test_an_older_directory),
        cmocka_unit_test(test_two_clusters_of_one_name),
        cmocka_unit_test(test_followers_hear_at_once),
        cmocka_unit_test(test_catching_up_depends_on_no_single_peer),
        cmocka_unit_test(test_an_only_voter_writes_once),
        cmocka_unit_test(test_one_name_two_nodes),
        cmocka_unit_test(test_minority),
        cmocka_unit_test(test_unknown_outcome),
        cmocka_unit_test(test_too_many_and_too_early),
        cmocka_unit_test(test_more_hosts_than_there_can_be),
        cmocka_unit_test(test_full_disk),
        cmocka_unit_test(test_far_behind),
        cmocka_unit_test(test_a_voter_that_is_behind),
        cmocka_unit_test(test_a_proposer_that_is_behind),
        cmocka_unit_test(test_dead_voter),
        cmocka_unit_test(test_joining_with_data),
        cmocka_unit_test(test_says_why_it_waits),
        cmocka_unit_test(test_replacing_at_once),
        cmocka_unit_test(test_joining_with_a_small_disk),
        cmocka_unit_test(test_leaving_others_with_small_disks),
        cmocka_unit_test(test_more_replicas_on_small_disks),
        cmocka_unit_test(test_joining_is_given_up),
        cmocka_unit_test(test_leaving),
        cmocka_unit_test(test_removed),
        cmocka_unit_test(test_moving),
        cmocka_unit_test(test_an_upgrade),
        cmocka_unit_test(test_a_new_cluster_has_all_features),
        cmocka_unit_test(test_features_that_are_asked_for),
        cmocka_unit_test(test_fields_of_a_newer_version),
        cmocka_unit_test(test_recover),
        cmocka_unit_test(test_recover_takes_the_newest),
        cmocka_unit_test(test_recover_on_both_sides),
        cmocka_unit_test(test_a_majority_left_behind),
        cmocka_unit_test(test_generations_of_a_state),
        cmocka_unit_test(test_fewer_voters),
        cmocka_unit_test(test_a_mark_of_this_life),
        cmocka_unit_test(test_rolled_back),
        cmocka_unit_test(test_rolled_back_after_a_wrong_clock),
        cmocka_unit_test(test_state_bytes),
        cmocka_unit_test(test_another_name_on_disk),
        cmocka_unit_test(test_broken_invariants_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
