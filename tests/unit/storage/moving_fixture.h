/* Moves the rows of the table "t" from one node to another, and gives up ranges. */
#ifndef TESTS_UNIT_STORAGE_MOVING_FIXTURE_H
#define TESTS_UNIT_STORAGE_MOVING_FIXTURE_H

#include "tests/unit/storage/fixture.h"

#include "storage/jobs/emptying.h"
#include "storage/stream_piece.h"
#include "storage/stream_take.h"

UNUSED static const struct token_owner owns_all = {0};

/* Appends the items of (after, to], which it asks for in small parts. Returns their rows. */
UNUSED static size_t items_of(struct node *n, struct token after, struct token to,
                              int64_t horizon_s, struct stream_receiver receiver, struct buf *out)
{
    struct tree_position pos = {0};
    size_t rows = 0;
    for (bool more = true; more;)
        check_ok(store_tree_stream(n->store, node_find(n, "t"), after, to, horizon_s, n->now.wall,
                                   receiver, 3000, &pos, out, &rows, &more),
                 NULL, "stream");
    tree_position_free(&pos);
    return rows;
}

/* Writes what was copied in the smallest steps. The job fails after steps_max of them. */
UNUSED static void flush_copied(struct node *n, size_t steps_max)
{
    struct fail f = {.arena = &n->arena};
    struct flush_job *j = store_flush_copied(n->store, n->now);
    bool done = false;
    for (; j && !done && steps_max; steps_max--)
        check_ok(flush_job_step(j, 0, &done, &f), &f, "flush");
    if (j)
        store_flush_end(n->store, j, done ? OK : ERR_IO);
}

/* Returns how many pieces had to be converted to mutations. */
UNUSED static size_t take_items(struct node *n, struct bytes items)
{
    struct piece_taker taker = {0};
    size_t converted = 0;
    for (struct cur c = cur_of(items); !cur_at_end(&c);) {
        struct bytes item = cur_take(&c, cur_be32(&c));
        err_t err;
        while ((err = item_is_piece(item) ? store_take_piece(n->store, node_find(n, "t"), item,
                                                             &owns_all, n->now.wall, &taker)
                                          : store_write_copied(n->store, item)) == ERR_OVERLOADED)
            flush_copied(n, SIZE_MAX);
        check_ok(err, NULL, "take");
        if (item_is_piece(item) && taker.mutations.n)
            converted += 1 + take_items(n, buf_bytes(&taker.mutations));
    }
    piece_taker_free(&taker);
    return converted;
}

UNUSED static void empty_range(struct node *n, struct token after, struct token to)
{
    struct fail f = {.arena = &n->arena};
    struct token_map tokens = {0};
    token_map_set(&tokens, bytes_str("ks"), token_set_of(after, to));
    struct emptying *e = emptying_new(n->store);
    for (bool done = false; !done;) {
        assert_true(emptying_begin(e, &tokens));
        check_ok(emptying_step(e, 0, &done, &f), &f, "emptying");
        check_ok(emptying_end(e), NULL, "end");
    }
    emptying_free(e);
    assert_false(store_has_tokens(n->store, &tokens, &(bool){0}));
    token_map_free(&tokens);
}

#endif
