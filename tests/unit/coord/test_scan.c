/* VERB_SCAN at its receiver: how many chunks are read at a time, and how much is read for one. */
#include "tests/unit/coord/read_world.h"

#include "cql/data/consistency.h"
#include "storage/store.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ASKED = 2000, LATE = 7 }; /* every seventh has little time */

static struct slice whole[] = {{{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}}};

struct many {
    struct world w;
    struct read_command command;
    struct message_read *all;
    struct message_queue out;
    size_t answered, late, most, bytes_read;
    struct message *last;
};

static void ask(struct many *x, struct scans *s)
{
    for (size_t i = 0; i < ASKED; i++) {
        struct message_read *m = &x->all[i];
        m->head = (struct message){.verb = VERB_SCAN, .needs_reply = true};
        m->head.deadline.us = x->w.env.now.mono.us + (i % LATE ? 60000000 : 5);
        m->command = &x->command;
        m->budget =
            (struct read_budget){.rows_max = 1000, .bytes_max = 1 << 20, .scanned_max = UINT32_MAX};
        arena_init(&m->arena, 0);
        scan_start(s, m);
    }
}

/* Answers come in the order in which they were asked for; those that had too little time may end
 * before. */
static void take_answer(struct many *x, struct message *m)
{
    x->answered++;
    if (m->err == ERR_TIMED_OUT) {
        x->late++;
        return;
    }
    assert_int_equal(m->err, OK);
    assert_true(x->last < m);
    x->last = m;
    const struct message_read *answer = message_as_read(m);
    assert_true(answer->result.n > 0 || answer->position.set);
}

static void serve(struct many *x, struct scans *s)
{
    for (struct message *m; (m = message_pop(&x->out)) != NULL;) {
        if (m->is_reply) {
            take_answer(x, m);
            continue;
        }
        struct message_read *part = container_of(m, struct message_read, head);
        uint64_t seq;
        x->w.env.now.mono.us++;
        x->w.nodes[0].env.now = x->w.env.now;
        err_t err = read_memtable(x->w.nodes[0].memtables[m->to], part->command, &part->position,
                                  &part->budget, &part->arena, &part->result, &part->more, &seq);
        x->bytes_read += part->result.n;
        struct message_queue reply = {0};
        message_reply(&reply, m, err);
        message_returned(message_pop(&reply));
        if (s->count > x->most)
            x->most = s->count;
    }
}

static void what_has_no_room_waits_for_its_turn(void **state)
{
    (void)state;
    struct many x = {0};
    struct scans *s = &x.w.nodes[0].scans;
    world_init(&x.w, 1);
    s->out = &x.out;
    world_write(&x.w, CL_ALL, 100, true);
    x.w.nodes[0].env.now = x.w.env.now;
    x.command = (struct read_command){.table = &x.w.table,
                                      .now_s = NOW_S,
                                      .slices = whole,
                                      .slices_count = 1,
                                      .is_range = true,
                                      .start = TOKEN_MIN,
                                      .end = TOKEN_MAX};
    x.all = calloc(ASKED, sizeof *x.all);
    ask(&x, s);
    assert_true(s->count > 0 && s->waiting_count > 0);
    assert_int_equal(s->count + s->waiting_count, ASKED);
    serve(&x, s);
    assert_int_equal(x.answered, ASKED);
    assert_true(x.late > 0 && x.late <= (ASKED + LATE - 1) / LATE);
    assert_true(x.most <= 256); /* memory of chunks stays bounded */
    assert_int_equal(s->count + s->waiting_count, 0);
    assert_null(s->waiting.head);
    for (size_t i = 0; i < ASKED; i++) {
        buf_free(&x.all[i].result);
        buf_free(&x.all[i].marks);
        arena_free(&x.all[i].arena);
    }
    free(x.all);
    world_free(&x.w);
}

/* Reads all of node 0 in chunks. Returns the bytes of these. */
static size_t scan_in_chunks(struct many *x, size_t chunk_bytes, uint32_t rows_wanted)
{
    struct scans *s = &x->w.nodes[0].scans;
    struct message_read m = {.command = &x->command};
    size_t bytes = 0;
    uint32_t rows = 0;
    s->out = &x->out;
    arena_init(&m.arena, 0);
    do {
        m.head = (struct message){.verb = VERB_SCAN, .needs_reply = true};
        m.budget =
            (struct read_budget){.rows_max = 4096, .bytes_max = chunk_bytes, .scanned_max = 32768};
        m.result.n = 0;
        x->last = NULL;
        scan_start(s, &m);
        serve(x, s);
        assert_true(!m.more || m.result.n >= chunk_bytes);
        bytes += m.result.n;
        struct result_iter it = result_iter(buf_bytes(&m.result));
        struct bytes pk, last = BYTES_NULL;
        for (struct cur ops; result_next(&it, &pk, &ops); last = pk) {
            assert_false(bytes_equal(pk, last));
            assert_int_equal(result_skip(&it, &ops), OK);
        }
        for (struct result_ops ops = result_ops(buf_bytes(&m.result)); result_next_row(&ops);)
            rows++;
    } while (m.more);
    assert_int_equal(rows, rows_wanted);
    buf_free(&m.result);
    arena_free(&m.arena);
    return bytes;
}

static void chunks_are_full_and_little_is_read_in_vain(void **state)
{
    (void)state;
    static const uint8_t value[2000];
    struct many x = {0};
    world_init(&x.w, 1);
    for (uint32_t key = 0; key < PKS; key++)
        for (uint32_t ck = 0; ck < CKS; ck++)
            world_write_cell(&x.w, 0, key, ck, 1, bytes_of(value, sizeof value));
    x.command = read_command_of_table(&x.w.table, NOW_S);
    for (size_t rows = CKS; rows < 4 * CKS; rows++) {
        x.bytes_read = 0;
        size_t bytes = scan_in_chunks(&x, rows * sizeof value, PKS * CKS);
        assert_in_range(x.bytes_read, bytes, 2 * bytes);
    }
    world_free(&x.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_has_no_room_waits_for_its_turn),
        cmocka_unit_test(chunks_are_full_and_little_is_read_in_vain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
