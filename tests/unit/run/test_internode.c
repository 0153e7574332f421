// Two nodes' connections over real sockets, on one loop: a question and its answer, a hello for
// another lane, strangers, nobody there, stopping.
#include "tests/unit/run/internode_ends.h"

#include "server/run/socket_address.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static void test_question_and_answer(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        struct message_bytes m;
        ask(&m, ends[1].self.address, "hello");
        assert_ptr_equal(wait_for_reply(), &m.head);
        assert_int_equal(m.head.err, OK);
        assert_true(bytes_equal_str(buf_bytes(&m.reply), "you said hello"));
        ask_free(&m);
    }
    assert_int_equal(ends[1].adopted, 1); // one connection for all
    assert_int_equal(ends[1].lane_asked, LINK_LANE_CONTROL);
}

// More than sockets hold, both ways.
static void test_long_messages(void **state)
{
    (void)state;
    enum { COUNT = 5, BYTES = 6 << 20 };
    for (int i = 0; i < COUNT; i++) {
        struct message_bytes m = {.head = {.from = ENDPOINT_TEST,
                                           .to = ENDPOINT_CONTROL,
                                           .verb = VERB_METADATA,
                                           .needs_reply = true,
                                           .node = NODE_BY_ADDRESS,
                                           .deadline = {now.mono.us + 20 * SECOND}},
                                  .to_address = ends[1].self.address};
        memset(buf_extend(&m.request, BYTES), i, BYTES);
        send_message(&m.head);
        assert_ptr_equal(wait_for_reply(), &m.head);
        assert_int_equal(m.head.err, OK);
        assert_int_equal(m.reply.n, 9 + BYTES);
        assert_int_equal(m.reply.p[9 + BYTES - 1], i);
        ask_free(&m);
    }
}

static void test_nobody_there(void **state)
{
    (void)state;
    struct message_bytes m;
    struct lane_dialled told;
    struct address gone = ends[1].self.address;
    internode_listener_free(ends[1].listener);
    ends[1].listener = NULL;
    ask(&m, gone, "hello");
    assert_ptr_equal(wait_for_reply(), &m.head);
    assert_int_equal(m.head.err, ERR_LOST);
    assert_true(lane_next_dialled(internode_lane(ends[0].internode), &told));
    assert_true(address_equal(told.address, gone));
    assert_int_equal(told.outcome, DIAL_REFUSED);
    assert_false(lane_next_dialled(internode_lane(ends[0].internode), &told));
    ask_free(&m);
}

// What a stranger says costs him his connection; one that says nothing does not stand in the way.
static void test_strangers(void **state)
{
    (void)state;
    struct sockaddr_storage a;
    socklen_t size = socket_address(ends[1].self.address, &a);
    int silent = socket(AF_INET, SOCK_STREAM, 0), loud = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(silent, (struct sockaddr *)&a, size), 0);
    assert_int_equal(connect(loud, (struct sockaddr *)&a, size), 0);
    assert_int_equal(send(loud, "GET / HTTP/1.1\r\n\r\n", 18, MSG_NOSIGNAL), 18);
    struct message_bytes m;
    ask(&m, ends[1].self.address, "hello");
    assert_ptr_equal(wait_for_reply(), &m.head);
    assert_int_equal(m.head.err, OK);
    ask_free(&m);
    ssize_t n = -1;
    char c;
    for (int i = 0; i < 1000 && n < 0; i++) {
        turn();
        n = recv(loud, &c, 1, MSG_DONTWAIT);
        if (n < 0 && errno == ECONNRESET)
            n = 0;
    }
    assert_int_equal(n, 0);
    assert_int_equal(ends[1].adopted, 1);
    close(silent);
    close(loud);
}

// Hundreds that say nothing, or only the beginning of a hello, make room for each other, and a node
// gets in.
static void check_crowd(struct bytes said)
{
    enum { CROWD = 200 };
    struct sockaddr_storage a;
    socklen_t size = socket_address(ends[1].self.address, &a);
    int fds[CROWD], open = 0;
    for (int i = 0; i < CROWD; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(fds[i], (struct sockaddr *)&a, size), 0);
        assert_int_equal(send(fds[i], said.p, said.n, MSG_NOSIGNAL), said.n);
        turn();
    }
    struct message_bytes m;
    ask(&m, ends[1].self.address, "hello");
    assert_ptr_equal(wait_for_reply(), &m.head);
    assert_int_equal(m.head.err, OK);
    ask_free(&m);
    for (int i = 0; i < CROWD; i++) {
        char c;
        open += recv(fds[i], &c, 1, MSG_DONTWAIT) < 0 && errno == EAGAIN;
        close(fds[i]);
    }
    assert_in_range(open, 0, NEWCOMERS_MAX);
}

static void test_a_silent_crowd(void **state)
{
    (void)state;
    check_crowd(BYTES_NULL);
}

static void test_a_crowd_that_stops_halfway(void **state)
{
    (void)state;
    static const uint8_t head[LINK_HELLO_HEAD] = {'H', 'E', 'L', 'N', LINK_VERSION, 0, 0xff, 0xff};
    check_crowd(bytes_of(head, sizeof head));
}

static void test_stop(void **state)
{
    (void)state;
    struct message_bytes m, after;
    ask(&m, ends[1].self.address, "hello");
    internode_stop(ends[0].internode);
    assert_ptr_equal(wait_for_reply(), &m.head);
    assert_int_equal(m.head.err, ERR_LOST);
    ask(&after, ends[1].self.address, "hello");
    assert_ptr_equal(wait_for_reply(), &after.head);
    assert_int_equal(after.head.err, ERR_LOST);
    ask_free(&m);
    ask_free(&after);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_question_and_answer, setup, teardown),
        cmocka_unit_test_setup_teardown(test_long_messages, setup, teardown),
        cmocka_unit_test_setup_teardown(test_nobody_there, setup, teardown),
        cmocka_unit_test_setup_teardown(test_strangers, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_silent_crowd, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_crowd_that_stops_halfway, setup, teardown),
        cmocka_unit_test_setup_teardown(test_stop, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
