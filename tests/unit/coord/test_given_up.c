/* Requests under way while a range changes its replicas, and a node that was to get it goes: there
 * is no fault, so they succeed. Replicas are nodes 0 and 1; 2 is to take the place of 1. */
#include "cql/base/list.h"
#include "cql/data/bucket.h"
#include "cql/data/consistency.h"
#include "cql/data/digest.h"
#include "tests/unit/coord/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static struct sender asker;
static const struct token next[] = {{1000}, {3000}, {2000}};

enum { OUT_MAX = 16, COMER = 2 };
struct run {
    struct cluster c;
    struct coord_write w;
    struct coord_read *r; /* NULL: it is a write */
    struct coord_spares spares;
    struct message_queue out;
    struct message *lent[OUT_MAX];
    uint32_t lent_count;
    struct fail fail;
};

static void begin(struct run *r)
{
    *r = (struct run){0};
    cluster_init(&r->c, "dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 2");
    r->c.next_tokens = next;
    cluster_set_up(&r->c, 7);
    r->fail.arena = &r->c.arena;
}

static void end(struct run *r)
{
    assert_int_equal(r->lent_count, 0);
    if (r->r)
        coord_read_end(r->r);
    else
        coord_write_end(&r->w);
    coord_spares_free(&r->spares);
    cluster_free(&r->c);
}

static void take_out(struct run *r)
{
    for (struct message *m; (m = message_pop(&r->out));) {
        assert_true(r->lent_count < OUT_MAX);
        r->lent[r->lent_count++] = m;
    }
}

static void start_write(struct run *r)
{
    begin(r);
    struct coord_mutation *mutation = arena_new(&r->c.arena, struct coord_mutation);
    *mutation = cluster_mutation(&r->c, 1);
    struct coord_write_options o = {.env = &r->c.env,
                                    .cl = CL_QUORUM,
                                    .type = "SIMPLE",
                                    .mutations = mutation,
                                    .count = 1,
                                    .deadline = {5000000},
                                    .arena = &r->c.arena,
                                    .sender = &asker};
    assert_int_equal(coord_write_start(&r->w, &o, &r->out, &r->fail), OK);
    take_out(r);
    assert_int_equal(r->lent_count, 3);
}

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    (void)ctx;
    (void)more;
    (void)want_more;
    assert_int_equal(result.n, 0);
    return OK;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return 10;
}

static void start_read(struct run *r)
{
    static const struct read_position first;
    static const struct slice whole = {{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}};
    static const struct bytes key = {(const uint8_t *)"k", 1};
    begin(r);
    struct read_command *command = arena_new(&r->c.arena, struct read_command);
    *command = (struct read_command){
        .table = r->c.table, .keys = &key, .keys_count = 1, .slices = &whole, .slices_count = 1};
    struct coord_read_options o = {.env = &r->c.env,
                                   .cl = CL_QUORUM,
                                   .command = command,
                                   .position = &first,
                                   .sink = {.consume = consume, .rows_wanted = rows_wanted},
                                   .deadline = {5000000},
                                   .arena = &r->c.arena,
                                   .sender = &asker,
                                   .spares = &r->spares};
    r->r = coord_read_start(&o, &r->out);
    take_out(r);
    assert_int_equal(r->lent_count, 3);
}

/* A replica that has no rows says so. */
static void fill_in(const struct run *r, struct message_read *m)
{
    if (m->digest_wanted)
        assert_int_equal(
            result_digest(BYTES_NULL, NULL, m->horizon_s, table_buckets(r->c.table), m->digest),
            OK);
}

static enum coord_progress answer(struct run *r, uint32_t which, err_t err)
{
    struct message *m = r->lent[which];
    r->lent[which] = r->lent[--r->lent_count];
    if (m->verb == VERB_READ && err == OK)
        fill_in(r, container_of(m, struct message_read, head));
    m->is_reply = true;
    m->err = err;
    enum coord_progress p =
        r->r ? coord_read_reply(r->r, m, &r->out) : coord_write_reply(&r->w, m, &r->out);
    take_out(r);
    return p;
}

/* The message that waits for a newer view, or the one to a node. */
static uint32_t find(const struct run *r, bool awaits, uint32_t node)
{
    for (uint32_t i = 0; i < r->lent_count; i++)
        if (awaits ? r->lent[i]->verb == VERB_AWAIT
                   : r->lent[i]->verb != VERB_AWAIT && r->lent[i]->node == (node ? node + 1 : 0))
            return i;
    return UINT32_MAX;
}

static err_t outcome(struct run *r)
{
    return r->r ? coord_read_err(r->r, &r->fail) : coord_write_err(&r->w, &r->fail);
}

static void answer_all(struct run *r)
{
    while (r->lent_count)
        (void)answer(r, 0, OK);
}

static void (*const starts[])(struct run *) = {start_write, start_read};
enum { KINDS = sizeof starts / sizeof *starts };

/* Its answer is lost before this node hears that the change is given up. */
static void the_newer_view_judges(void **state)
{
    (void)state;
    for (int kind = 0; kind < KINDS; kind++)
        for (int is_first = 0; is_first < 2; is_first++) {
            struct run r;
            starts[kind](&r);
            for (uint32_t node = 0; node < 2 && !is_first; node++)
                assert_int_equal(answer(&r, find(&r, false, node), OK), COORD_WAIT);
            assert_int_equal(answer(&r, find(&r, false, COMER), ERR_LOST), COORD_WAIT);
            uint32_t await = find(&r, true, 0);
            assert_int_not_equal(await, UINT32_MAX);
            assert_int_equal(r.lent[await]->epoch, r.c.env.view->epoch + 1);
            r.c.next_tokens = NULL;
            cluster_set_up(&r.c, 3);
            (void)answer(&r, await, OK);
            answer_all(&r);
            assert_int_equal(outcome(&r), OK);
            end(&r);
        }
}

/* The errors of nodes that have gone do not count, even if this node is now alone. */
static void the_last_node_judges_alone(void **state)
{
    (void)state;
    struct run r;
    start_write(&r);
    for (uint32_t node = 0; node < 2; node++)
        assert_int_equal(answer(&r, find(&r, false, node), OK), COORD_WAIT);
    assert_int_equal(answer(&r, find(&r, false, COMER), ERR_LOST), COORD_WAIT);
    struct cluster alone;
    cluster_init(&alone, "dc1/r1", "SimpleStrategy replication_factor 1");
    struct schema *before = r.c.schema;
    r.c.schema = alone.schema;
    r.c.next_tokens = NULL;
    r.c.members_count = 1;
    cluster_set_up(&r.c, 1);
    r.c.schema = before;
    (void)answer(&r, find(&r, true, 0), OK);
    answer_all(&r);
    assert_int_equal(outcome(&r), OK);
    end(&r);
    cluster_free(&alone);
}

/* Node 1 takes the write as it leaves. The write's next view is some changes later, when node 1 has
 * the range again, and has emptied it. Its answer may arrive before or after that view. */
static void an_answer_from_before_a_range_was_emptied_does_not_count(void **state)
{
    (void)state;
    for (int is_late = 0; is_late < 2; is_late++) {
        struct run r;
        start_write(&r);
        assert_int_equal(answer(&r, find(&r, false, 0), OK), COORD_WAIT);
        if (!is_late)
            assert_int_equal(answer(&r, find(&r, false, 1), OK), COORD_WAIT);
        r.c.next_tokens = NULL;
        r.c.epoch += 2;
        cluster_set_up(&r.c, 7);
        assert_int_equal(answer(&r, find(&r, false, COMER), ERR_STALE_EPOCH), COORD_WAIT);
        if (is_late)
            assert_int_equal(answer(&r, find(&r, false, 1), OK), COORD_WAIT);
        assert_int_equal(r.lent_count, 1);
        assert_int_equal(r.lent[0]->epoch, r.c.epoch);
        (void)answer(&r, find(&r, false, 1), OK);
        assert_int_equal(outcome(&r), OK);
        end(&r);
    }
}

/* Any entry of the log makes a newer view: while both sets count by that one, too, it is no
 * answer. */
static void a_view_that_says_the_same_is_not_enough(void **state)
{
    (void)state;
    struct run r;
    start_write(&r);
    for (uint32_t node = 0; node < 2; node++)
        assert_int_equal(answer(&r, find(&r, false, node), OK), COORD_WAIT);
    assert_int_equal(answer(&r, find(&r, false, COMER), ERR_LOST), COORD_WAIT);
    for (int i = 0; i < 3; i++) {
        cluster_set_up(&r.c, i == 1 ? 3 : 7);
        assert_int_equal(answer(&r, find(&r, true, 0), OK), COORD_WAIT);
    }
    r.c.next_tokens = NULL;
    cluster_set_up(&r.c, 3);
    (void)answer(&r, find(&r, true, 0), OK);
    assert_int_equal(outcome(&r), OK);
    answer_all(&r);
    end(&r);
}

/* Nobody has given the change up: the node has failed. */
static void no_newer_view_comes(void **state)
{
    (void)state;
    static const err_t errs[] = {ERR_WRITE_TIMEOUT, ERR_READ_TIMEOUT};
    for (int kind = 0; kind < KINDS; kind++) {
        struct run r;
        starts[kind](&r);
        for (uint32_t node = 0; node < 2; node++)
            assert_int_equal(answer(&r, find(&r, false, node), OK), COORD_WAIT);
        assert_int_equal(answer(&r, find(&r, false, COMER), ERR_LOST), COORD_WAIT);
        (void)answer(&r, find(&r, true, 0), ERR_TIMED_OUT);
        assert_int_equal(outcome(&r), errs[kind]);
        assert_int_equal(r.fail.required, 2);
        assert_int_equal(r.fail.received, 1);
        answer_all(&r);
        end(&r);
    }
}

/* Who says that it has failed is still there. */
static void a_refusal_is_no_silence(void **state)
{
    (void)state;
    static const err_t errs[] = {ERR_WRITE_FAILURE, ERR_READ_FAILURE};
    for (int kind = 0; kind < KINDS; kind++) {
        struct run r;
        starts[kind](&r);
        (void)answer(&r, find(&r, false, COMER), ERR_IO);
        assert_int_equal(find(&r, true, 0), UINT32_MAX);
        assert_int_equal(outcome(&r), errs[kind]);
        answer_all(&r);
        end(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_newer_view_judges),
        cmocka_unit_test(the_last_node_judges_alone),
        cmocka_unit_test(an_answer_from_before_a_range_was_emptied_does_not_count),
        cmocka_unit_test(a_view_that_says_the_same_is_not_enough),
        cmocka_unit_test(no_newer_view_comes),
        cmocka_unit_test(a_refusal_is_no_silence),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
