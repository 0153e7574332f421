/* Ranges that a node gave up as another one joined: what it held of them does not return with them,
 * whatever happens in between; what comes later stays. */
#include "server/cluster/metadata/change.h"
#include "server/parts/ranges_given_up.h"
#include "server/shard/admin_call.h"
#include "tests/unit/node/world.h"
#include "tests/wrap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { ROWS = 100, MOMENT_US = 20 * 1000, MOMENTS_MAX = 1000 };
#define THEIRS 4000000000000000000 /* the other node's token: it gets what is behind our last one */
#define OURS   1000

/* LEAVING: the other node is about to go, and we get back what it has. */
enum shown { ALONE, JOINING, JOINED, LEAVING };

static void remote(struct world *w, struct message *m)
{
    message_reply(&w->queue, m, ERR_TIMED_OUT);
}

static struct view *view_of(struct world *w, enum shown what, uint64_t epoch)
{
    static const struct token theirs[] = {{THEIRS}};
    const struct view *now = control_view(w->machines.control);
    struct member members[] = {now->members[0],
                               {.number = 2,
                                .host_id = {{9, 9}},
                                .dc = now->members[0].dc,
                                .rack = bytes_str("rack2"),
                                .internode = {.ip = {127, 0, 0, 2}, .ip_bytes = 4, .port = 7000},
                                .up = true,
                                .is_joining = what == JOINING}};
    const struct token *tokens[] = {w->node.own_tokens, theirs};
    uint32_t before[] = {w->node.own_tokens_count, what == JOINED || what == LEAVING};
    uint32_t after[] = {w->node.own_tokens_count, what != LEAVING};
    struct view_input in = {.epoch = epoch,
                            .schema = now->schema,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = before,
                            .members_count = what == ALONE ? 1 : 2};
    if (what == JOINING || what == LEAVING) {
        in.next_tokens = tokens;
        in.next_tokens_count = after;
        in.changes = (struct view_changes){
            .step = CHANGE_BOTH, .step_epoch = epoch, .since_epoch = epoch, .since_s = 1};
    }
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    return v;
}

static void show(struct world *w, enum shown what, uint64_t epoch)
{
    world_show(w, view_of(w, what, epoch));
}

static bool was_given(int32_t key)
{
    uint8_t pk[4];
    store_be32(pk, (uint32_t)key);
    int64_t t = token_of_key(bytes_of(pk, sizeof pk)).value;
    return t > OURS && t <= THEIRS;
}

static uint32_t kept_rows(void)
{
    uint32_t n = 0;
    for (int32_t i = 0; i < ROWS; i++)
        n += !was_given(i);
    assert_in_range(n, 1, ROWS - 1);
    return n;
}

static void begin(struct world *w, struct client *c)
{
    world_start(w);
    w->remote = remote;
    client_open(c, w, 1, 4);
    client_query(c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 1}");
    client_query(c, "CREATE TABLE k.t (a int PRIMARY KEY)");
    for (int i = 0; i < ROWS; i++) {
        char text[64];
        snprintf(text, sizeof text, "INSERT INTO k.t (a) VALUES (%d)", i);
        client_query(c, text);
    }
}

static void end(struct world *w, struct client *c)
{
    client_close(c);
    world_stop(w);
}

static bool is_wary(const struct world *w)
{
    bool wary = false;
    for (int i = 0; i < WORLD_SHARDS; i++)
        wary |= shard_is_fenced(&w->shards[i]);
    return wary;
}

/* Until all that came back is emptied. */
static void settle(struct world *w)
{
    for (int i = 0; is_wary(w); i++) {
        assert_true(i < MOMENTS_MAX);
        world_advance(w, MOMENT_US);
    }
}

static uint32_t rows(struct client *c)
{
    struct answer a = client_query(c, "SELECT a FROM k.t");
    return answer_rows(&a);
}

static void test_come_back(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w, &c);
    show(&w, JOINING, 100);
    show(&w, JOINED, 101);
    assert_false(is_wary(&w));
    show(&w, ALONE, 102);
    assert_true(is_wary(&w));
    int32_t given = 0;
    while (!was_given(given))
        given++;
    char text[64];
    snprintf(text, sizeof text, "INSERT INTO k.t (a) VALUES (%d)", given);
    client_query_send(&c, text);
    assert_false(client_receive(&c).arrived); /* it waits, and is not emptied with the rest */
    settle(&w);
    assert_int_equal(client_receive(&c).e.opcode, OPCODE_RESULT);
    assert_int_equal(rows(&c), kept_rows() + 1);
    show(&w, ALONE, 103);
    settle(&w);
    assert_int_equal(rows(&c), kept_rows() + 1);
    end(&w, &c);
}

/* Power fails at each step; the node starts alone, and so has everything again. */
static void test_power_loss(void **state)
{
    (void)state;
    for (int step = 0; step < 4; step++) {
        struct world w;
        struct client c;
        begin(&w, &c);
        show(&w, JOINING, 100);
        if (step > 0)
            show(&w, JOINED, 101);
        if (step > 1)
            show(&w, ALONE, 102);
        if (step > 2)
            settle(&w);
        client_close(&c);
        world_power_loss(&w, 7);
        settle(&w);
        client_open(&c, &w, 1, 4);
        assert_int_equal(rows(&c), step > 0 ? kept_rows() : ROWS); /* 0: nobody has joined */
        end(&w, &c);
    }
}

/* Nobody has seen to it that others have the rows: they stay. */
static void test_taken_without_a_join(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w, &c);
    show(&w, JOINED, 101);
    show(&w, ALONE, 102);
    assert_false(is_wary(&w));
    assert_int_equal(rows(&c), ROWS);
    /* The same if the change is given up on the way. */
    show(&w, JOINING, 103);
    show(&w, ALONE, 104);
    assert_false(is_wary(&w));
    assert_int_equal(rows(&c), ROWS);
    end(&w, &c);
}

/* What was copied from a node that stays after all is not taken for good later: rows of it may have
 * been deleted meanwhile, and that forgotten. */
static void test_copied_in_vain(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w, &c);
    show(&w, JOINED, 101); /* the rows are as if they were copied */
    show(&w, LEAVING, 102);
    show(&w, ALONE, 103);
    assert_false(is_wary(&w));
    assert_int_equal(rows(&c), ROWS);
    show(&w, JOINED, 104);
    show(&w, LEAVING, 105);
    show(&w, JOINED, 106);
    show(&w, LEAVING, 107);
    assert_true(is_wary(&w));
    settle(&w);
    show(&w, ALONE, 108);
    assert_int_equal(rows(&c), kept_rows());
    end(&w, &c);
}

/* The other node has joined while this one was down. When that leaves again, what is still here of
 * its ranges goes before they are copied. */
static void test_given_up_while_down(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w, &c);
    show(&w, JOINED, 101);
    struct view *copying = view_of(&w, JOINED, 102);
    copying->changes = (struct view_changes){
        .step = CHANGE_COPY, .step_epoch = 102, .since_epoch = 102, .since_s = 1};
    copying->next = view_of(&w, LEAVING, 102);
    world_show(&w, copying);
    assert_true(is_wary(&w));
    settle(&w);
    show(&w, ALONE, 103);
    assert_int_equal(rows(&c), kept_rows());
    end(&w, &c);
}

static bool disk_fails;

WRAPS(store_state_put);
err_t __wrap_store_state_put(struct store *s, struct bytes key, struct bytes value)
{
    return disk_fails ? ERR_IO : __real_store_state_put(s, key, value);
}

static void cleanup_ended(struct sender *sender, struct message *m)
{
    (void)sender;
    json_decref(container_of(m, struct message_admin, head)->result);
}

/* Sends `nodetool cleanup` to shard 0, and gives it time to finish. */
static void clean_up(struct world *w, struct message_admin *m)
{
    static struct sender sender = {.reply = cleanup_ended};
    *m =
        (struct message_admin){.head = {.sender = &sender, .verb = VERB_ADMIN, .needs_reply = true},
                               .call = ADMIN_CLEANUP,
                               .fail.arena = &w->arena};
    message_push(&w->queue, &m->head);
    for (int i = 0; i < MOMENTS_MAX && !m->head.is_reply; i++)
        world_advance(w, MOMENT_US);
}

/* A shard that cannot save its state holds back LWTs and counter updates. The retry must not wait
 * for the next walk, whether the last one has ended or is about to end. */
static void test_a_failed_save_is_retried_soon(void **state)
{
    (void)state;
    for (int is_walking = 0; is_walking < 2; is_walking++) {
        struct world w;
        struct client c;
        struct message_admin first, second, failing;
        begin(&w, &c);
        show(&w, JOINED, 101);
        clean_up(&w, &first); /* the second one then needs no flush */
        w.jobs_stuck = is_walking;
        clean_up(&w, &second);
        assert_int_equal(second.head.is_reply, !is_walking);
        disk_fails = true;
        clean_up(&w, &failing);
        disk_fails = w.jobs_stuck = false;
        assert_int_equal(failing.head.err, ERR_SERVER);
        assert_true(is_wary(&w));
        settle(&w);
        assert_true(second.head.is_reply);
        end(&w, &c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_given_up_while_down),
        cmocka_unit_test(test_come_back),
        cmocka_unit_test(test_copied_in_vain),
        cmocka_unit_test(test_power_loss),
        cmocka_unit_test(test_taken_without_a_join),
        cmocka_unit_test(test_a_failed_save_is_retried_soon),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
