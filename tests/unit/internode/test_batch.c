/* Read batches: which reads share a request, and that each of them comes back exactly once. */
#include "server/internode/lane_codec.h"
#include "server/internode/link_queue.h"
#include "tests/unit/internode/world.h"

enum { ALL = 0xF, SECOND = 1000000, ASKS_MAX = 300 };

static struct world w;
static struct ask asks[ASKS_MAX];
static uint32_t asks_count;

/* Node 0 asks. */
static void begin(const struct lane_options *o)
{
    world_init(&w, 1, 4, o);
    world_set_views(&w, 5, ALL, ALL);
}

/* The reads have different keys, slices and options. */
static void add_reads(int to, uint32_t count)
{
    for (; count; count--, asks_count++) {
        struct ask *a = &asks[asks_count];
        ask_read(&w, a, to, VERB_READ, 21, asks_count % 2, SECOND);
        store_be32(a->key_bytes.p, asks_count);
        a->slice.lower = a->key;
        a->read.horizon_s = asks_count;
        a->read.ahead_bytes_max = asks_count;
        a->head.is_batchable = true;
    }
}

/* Returns the number of requests. */
static uint64_t send_reads(void)
{
    struct message_queue q = {0};
    struct lane_stats before, after;
    lane_stats(w.nodes[0].lane, &before);
    for (uint32_t i = 0; i < asks_count; i++)
        message_push(&q, &asks[i].head);
    for (struct message *m; (m = message_pop(&q));) {
        lane_send_batch(w.nodes[0].lane, w.now, m, &q, &w.nodes[0].in);
        for (m = q.head; m && m->next;)
            m = m->next;
        assert_ptr_equal(q.tail, m);
    }
    lane_stats(w.nodes[0].lane, &after);
    return after.sent - before.sent;
}

static void expect_replies(err_t err)
{
    world_run(&w, 5000);
    for (uint32_t i = 0; i < asks_count; i++) {
        assert_int_equal(asks[i].back, 1);
        assert_int_equal(asks[i].head.err, err);
        assert_int_equal(asks[i].read.horizon_s, i); /* the world's shards echo it */
        ask_free(&asks[i]);
    }
    asks_count = 0;
}

static void one_request_for_each_node(void **state)
{
    (void)state;
    begin(NULL);
    for (int i = 0; i < 30; i++)
        add_reads(1 + i % 3, 1);
    w.faults.answer = 1;
    assert_int_equal(send_reads(), 3);
    world_run(&w, 1000);
    assert_non_null(w.nodes[1].serving.head);
    for (struct message *m = w.nodes[1].serving.head; m; m = m->next) {
        const struct message_read *r = message_as_read(m);
        assert_int_equal(r->ahead_bytes_max, r->horizon_s);
        assert_true(bytes_equal(r->command->keys[0], asks[r->horizon_s].key));
        assert_true(bytes_equal(r->command->slices[0].lower, asks[r->horizon_s].key));
    }
    w.faults.answer = 0;
    expect_replies(OK);
    add_reads(1, ASKS_MAX);
    assert_int_equal(send_reads(), ASKS_MAX / WIRE_BATCH_READS_MAX + 1);
    expect_replies(OK);
    world_end(&w);
}

static void different_reads_are_sent_separately(void **state)
{
    (void)state;
    begin(NULL);
    add_reads(1, 10);
    asks[1].head.epoch = 5;
    asks[2].head.deadline.us++;
    asks[3].head.trace = &asks[3].trace;
    asks[4].read.may_be_refused = true;
    asks[5].read.role = 7;
    asks[6].command.with_tombstones = true;
    asks[7].command.partition_limit = 1;
    asks[9].head.part = &w;
    assert_int_equal(send_reads(), 9);
    expect_replies(OK);
    world_end(&w);
}

static void every_read_gets_the_error(void **state)
{
    (void)state;
    begin(&(struct lane_options){.received_bytes_max = 40000});
    add_reads(1, 100);
    send_reads();
    expect_replies(ERR_OVERLOADED);

    w.is_over = true;
    add_reads(1, 2);
    asks[0].read.may_be_refused = asks[1].read.may_be_refused = true;
    send_reads();
    expect_replies(ERR_BUSY);
    assert_true(asks[1].read.load.is_marked);

    world_set_view(&w, 1, 6, 7, ALL);
    add_reads(1, 5);
    send_reads();
    expect_replies(ERR_STALE_EPOCH);

    w.faults.answer = 1;
    add_reads(2, 5);
    send_reads();
    world_run(&w, 1000);
    world_break_all(&w);
    expect_replies(ERR_LOST);
    add_reads(2, 5);
    assert_int_equal(send_reads(), 0); /* the link waits to reconnect */
    expect_replies(ERR_LOST);
    world_end(&w);
}

static void a_batch_waits_for_its_epoch(void **state)
{
    (void)state;
    begin(NULL);
    world_set_view(&w, 0, 6, ALL, ALL);
    add_reads(1, 5);
    send_reads();
    world_run(&w, 5000);
    assert_int_equal(asks[4].back, 0);
    world_set_view(&w, 1, 6, ALL, ALL);
    expect_replies(OK);
    world_end(&w);
}

/* Gives node 1 a batch in which one byte is changed, or which ends there if `flip` is 0. Returns
 * false if the batch is not that long. */
static bool damage(size_t at, uint8_t flip)
{
    begin(NULL);
    add_reads(1, 1);
    send_reads();
    expect_replies(OK);
    add_reads(1, 3);
    send_reads();
    struct link *link = lane_next_output(w.nodes[0].lane);
    struct world_pipe *pipe = lane_driver(link);
    struct buf frame = {0};
    struct message_queue lent = {0};
    uint32_t count = 0;
    buf_put_bytes(&frame, link_output(link, w.now));
    at += FRAME_HEADER + MESSAGE_HEADER;
    bool is_inside = at < frame.n;
    if (is_inside) {
        frame.p[at] ^= flip;
        frame.n = flip ? frame.n : at;
    }
    store_be32(frame.p + FRAME_HEADER, (uint32_t)frame.n - FRAME_HEADER - MESSAGE_HEADER);
    frame_put_header(frame.p, 0, bytes_skip(buf_bytes(&frame), FRAME_HEADER));
    assert_true(lane_receive(w.nodes[1].lane, w.now, pipe->ends[1], buf_bytes(&frame), &lent) ||
                is_inside);
    world_break_all(&w);
    for (struct message *m; (m = message_pop(&lent));) {
        count += m->needs_reply;
        if (m->needs_reply)
            message_reply(&w.nodes[1].in, m, ERR_IO);
        else
            message_push(&w.nodes[1].in, m);
    }
    assert_true(is_inside ? count == 0 || (flip && count == 3) : count == 3);
    buf_free(&frame);
    expect_replies(ERR_LOST);
    world_end(&w);
    return is_inside;
}

static void a_damaged_batch_is_served_whole_or_not_at_all(void **state)
{
    (void)state;
    static const uint8_t flips[] = {0, 1, 2, 0x80, 0xFF};
    for (size_t i = 0; i < sizeof flips; i++)
        for (size_t at = 0; damage(at, flips[i]);)
            at++;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_request_for_each_node),
        cmocka_unit_test(different_reads_are_sent_separately),
        cmocka_unit_test(every_read_gets_the_error),
        cmocka_unit_test(a_batch_waits_for_its_epoch),
        cmocka_unit_test(a_damaged_batch_is_served_whole_or_not_at_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
