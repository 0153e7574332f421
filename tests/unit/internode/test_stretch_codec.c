/* Dead stretches in a read and in its reply: they arrive as they were sent, and no damaged byte
 * makes a list of them that is out of order. */
#include "cql/data/stretch.h"
#include "server/internode/lane_codec.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static err_t carry_request(struct stretch_ask ask, bool is_scan, struct stretch_ask *out,
                           struct arena *a)
{
    struct schema *schema = schema_initial();
    const struct table *t = schema_table(schema, bytes_str("system"), bytes_str("hints"));
    struct bytes key = bytes_str("key");
    struct read_command command = read_command_of_partition(t, &key, 1);
    struct message_read sent = {.command = &command, .budget.stretch = ask}, got = {0};
    struct buf body = buf_in(a);
    wire_put_read(&body, &sent);
    err_t err = wire_get_read(buf_bytes(&body), is_scan, schema, a, &got);
    *out = got.budget.stretch;
    schema_unref(schema);
    return err;
}

static void requests(void **state)
{
    (void)state;
    const struct stretch_ask good[] = {
        {0}, {.level = STRETCH_FIRST}, {.level = 2}, {STRETCH_LAST, bytes_str("bound"), NULL}};
    struct stretch_ask got;
    struct arena a;
    arena_init(&a, 0);
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        assert_int_equal(carry_request(good[i], false, &got, &a), OK);
        assert_int_equal(got.level, good[i].level);
        assert_int_equal(bytes_is_null(got.bound), bytes_is_null(good[i].bound));
        assert_true(bytes_equal(got.bound, good[i].bound));
    }
    assert_int_equal(carry_request(good[1], true, &got, &a), ERR_CORRUPT);
    assert_int_equal(
        carry_request((struct stretch_ask){.level = STRETCH_LAST + 1}, false, &got, &a),
        ERR_CORRUPT);
    arena_free(&a);
}

/* wanted: NULL, or the list that must arrive. */
static err_t take_reply(struct bytes body, uint8_t level, const struct buf *wanted)
{
    struct message_read got = {.budget.stretch.level = level};
    arena_init(&got.arena, 0);
    err_t err = wire_get_read_reply(body, &got);
    assert_int_equal(stretches_validate(got.stretches), OK);
    assert_true(wanted == NULL || bytes_equal(got.stretches, buf_bytes(wanted)));
    arena_free(&got.arena);
    buf_free(&got.result);
    return err;
}

static void replies(void **state)
{
    (void)state;
    struct buf list = {0}, body = {0};
    stretch_put(&list, &(struct stretch){{bytes_str(""), bytes_str("c")}, {1, 2}});
    stretch_put(&list, &(struct stretch){{bytes_str("d"), bytes_str("f")}, {3, 4}});
    wire_put_read_reply(&body, &(struct message_read){.stretches = buf_bytes(&list)});
    assert_int_equal(take_reply(buf_bytes(&body), STRETCH_FIRST, &list), OK);
    assert_int_equal(take_reply(buf_bytes(&body), 0, NULL), ERR_CORRUPT);
    for (size_t i = 0; i < body.n; i++) {
        assert_int_equal(take_reply(bytes_of(body.p, i), STRETCH_FIRST, NULL), ERR_CORRUPT);
        for (int bit = 0; bit < 8; bit++) {
            body.p[i] ^= (uint8_t)(1 << bit);
            take_reply(buf_bytes(&body), STRETCH_FIRST, NULL);
            body.p[i] ^= (uint8_t)(1 << bit);
        }
    }
    stretch_put(&list, &(struct stretch){{bytes_str("e"), bytes_str("g")}, {5, 6}});
    assert_int_equal(stretches_validate(buf_bytes(&list)), ERR_CORRUPT);
    buf_free(&list);
    buf_free(&body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(requests), cmocka_unit_test(replies)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
