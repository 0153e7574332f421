// Streams lie where the tokens that they log do; their keys; generations and attached mutations as
// bytes.
#include "cql/base/prng.h"
#include "cql/data/attached.h"
#include "cql/data/streams.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static uint32_t range_of(const struct stream_generation *g, struct token t)
{
    uint32_t i = 0;
    while (i < g->ranges_count && g->ends[i].value < t.value)
        i++;
    return i % g->ranges_count;
}

static void check_token(const struct stream_generation *g, struct token t)
{
    uint8_t key[STREAM_ID_BYTES], id[STREAM_ID_BYTES], listed[STREAM_ID_BYTES];
    uint32_t shard = token_shard(t, g->shards, g->ignore_msb);
    stream_key_for(g, t, key);
    struct token of_stream = token_of_key(bytes_of(key, sizeof key));
    assert_int_equal(range_of(g, of_stream), range_of(g, t));
    assert_int_equal(token_shard(of_stream, g->shards, g->ignore_msb), shard);
    stream_id_of_key(bytes_of(key, sizeof key), id);
    stream_id_of(g, range_of(g, t), shard, listed);
    assert_memory_equal(id, listed, sizeof id);
    assert_int_equal(load_be64(id), (uint64_t)of_stream.value);
    assert_int_equal(load_be64(id + 8) & 0x3ffffff, range_of(g, t) << 4 | 1);
}

static void a_stream_has_the_range_and_the_shard_of_its_tokens(void **state)
{
    struct prng r;
    prng_init(&r, 42);
    (void)state;
    for (int round = 0; round < 300; round++) {
        struct token ends[8];
        struct stream_generation g = {round, 1 + (uint32_t)prng_below(&r, 48),
                                      (uint32_t)prng_below(&r, 13), ends,
                                      1 + (uint32_t)prng_below(&r, 8)};
        // Ranges of all sizes, the first of which may end at the least token.
        uint64_t at = UINT64_C(1) << 63;
        for (uint32_t i = 0; i < g.ranges_count; i++) {
            at += (prng_u64(&r) >> (4 + prng_below(&r, 60))) + (i > 0);
            ends[i].value = (int64_t)at;
        }
        for (uint32_t i = 0; i < g.ranges_count; i++) {
            if (ends[i].value != INT64_MIN)
                check_token(&g, ends[i]);
            check_token(&g, (struct token){ends[i].value + 1});
            check_token(&g, (struct token){(int64_t)(prng_u64(&r) | 1)});
        }
        check_token(&g, TOKEN_MAX);
    }
}

static void generations_are_found_by_time_and_survive_as_bytes(void **state)
{
    const struct token ends[] = {{-5}, {7}};
    struct stream_generation g = {1000, 16, 8, ends, 2};
    struct buf b = {0};
    (void)state;
    struct streams *one = streams_add(NULL, 0, &g);
    assert_null(streams_add(one, 0, &g));
    g.begins_ms = 2000;
    assert_null(streams_add(one, 2, &g));
    struct streams *two = streams_add(one, 0, &g);
    streams_put(&b, two);
    for (size_t n = 0; n < b.n; n++) {
        struct cur cut = cur_of(bytes_of(b.p, n));
        assert_null(streams_read(&cut));
    }
    struct cur c = cur_of(buf_bytes(&b));
    struct streams *read = streams_read(&c);
    assert_null(streams_at(read, 999999));
    assert_int_equal(streams_at(read, 1999999)->begins_ms, 1000);
    assert_int_equal(streams_at(read, 2000000)->ends[1].value, 7);
    streams_unref(one);
    streams_unref(two);
    streams_unref(read);
    buf_free(&b);
}

static void what_is_attached_is_checked_and_has_nothing_attached(void **state)
{
    struct arena a;
    arena_init(&a, 0);
    struct buf plain = buf_in(&a), list = buf_in(&a), both = buf_in(&a), bare = buf_in(&a),
               nested = buf_in(&a);
    (void)state;
    mutation_begin(&plain, &(struct table){0}, (struct wall_us){1}, bytes_str("key"));
    op_put_partition_deletion(&plain, (struct deletion){1, 1});
    buf_lstr(&list, buf_bytes(&plain));
    attached_put(&both, buf_bytes(&plain), buf_bytes(&list));
    assert_int_equal(mutation_validate(buf_bytes(&both)), OK);
    assert_true(bytes_equal(attached_list(buf_bytes(&both)), buf_bytes(&list)));
    attached_put(&bare, buf_bytes(&both), bytes_str(""));
    assert_true(bytes_equal(buf_bytes(&bare), buf_bytes(&plain)));
    for (size_t n = 1; n < list.n; n++) {
        bare.n = 0;
        attached_put(&bare, buf_bytes(&plain), bytes_of(list.p, n));
        assert_int_equal(mutation_validate(buf_bytes(&bare)), ERR_CORRUPT);
    }
    list.n = 0;
    buf_lstr(&list, buf_bytes(&both));
    attached_put(&nested, buf_bytes(&plain), buf_bytes(&list));
    assert_int_equal(mutation_validate(buf_bytes(&nested)), ERR_CORRUPT);
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stream_has_the_range_and_the_shard_of_its_tokens),
        cmocka_unit_test(generations_are_found_by_time_and_survive_as_bytes),
        cmocka_unit_test(what_is_attached_is_checked_and_has_nothing_attached),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
