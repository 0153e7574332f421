/* Reads in a cluster of nodes that are only pretended, but hold real memtables and read them with
 * storage's own merge. Replicas have seen different mutations; answers are cut anywhere, come in
 * any order, late, or not at all. What the sink gets has to be what one node that saw everything
 * would give: wherever the level of the writes and that of the read overlap, and whatever gets lost
 * on the way. */
/* Tiers: quick, and long with sanitizers. */
#include "server/coord/latency.h"
#include "server/coord/read_priv.h"
#include "server/coord/window.h"
#include "tests/aborts.h"
#include "tests/unit/coord/read_world.h"

#include "cql/data/consistency.h"
#include "storage/store.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct sender asker; /* replies are given back by hand here */
static struct coord_sources *sources;
static bool in_one_chunk, is_unvoted;
static uint32_t chunks; /* of the read at hand */

/* --- The sink --------------------------------------------------------------------------------- */

static void put_line(struct buf *out, struct bytes pk, struct bytes ck, bool is_static,
                     struct bytes row_body)
{
    struct row r;
    struct cell c;
    assert_int_equal(row_decode(row_body, &r), OK);
    assert_true(deletion_is_none(r.deletion));
    buf_printf(out, "%.*s %s%.*s m%ld/%d", BYTES_FMT(pk), is_static ? "static" : "", BYTES_FMT(ck),
               r.marker.timestamp == TIMESTAMP_NONE ? -1 : (long)r.marker.timestamp, r.marker.ttl);
    for (struct cell_iter it = row_cells(&r); cell_next(&it, &c);) {
        assert_true(cell_is_live(&c, NOW_S));
        buf_printf(out, " %u@%ld=%.*s", c.column_id, (long)c.timestamp, BYTES_FMT(c.value));
    }
    buf_put_str(out, "\n");
}

static void keep_position(struct world *w, struct bytes pk, struct bytes ck, uint32_t rows)
{
    memcpy(w->last_pk, pk.p, pk.n);
    if (ck.n)
        memcpy(w->last_ck, ck.p, ck.n);
    w->last = (struct read_position){.set = true,
                                     .pk = bytes_of(w->last_pk, pk.n),
                                     .rows_begun = true,
                                     .ck = bytes_of(w->last_ck, ck.n),
                                     .partition_rows = rows};
}

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct world *w = ctx;
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    bool left = false;
    assert_false(w->told_last);
    assert_true(++chunks == 1 || !in_one_chunk);
    while (w->wanted && result_next(&it, &pk, &ops)) {
        uint32_t rows = w->last.set && bytes_equal(w->last.pk, pk) ? w->last.partition_rows : 0;
        for (struct op op;;) {
            if (cur_at_end(&ops))
                return ERR_CORRUPT;
            TRY(op_next(&ops, &op));
            if (op.kind == OP_END)
                break;
            assert_true(op.kind == OP_ROW || op.kind == OP_STATIC_ROW);
            if (op.kind == OP_ROW && w->wanted == 0) {
                left = true;
                continue;
            }
            put_line(&w->text, pk, op.kind == OP_ROW ? op.ck : BYTES_NULL, op.kind == OP_STATIC_ROW,
                     op.body);
            if (op.kind != OP_ROW)
                continue;
            if (w->wanted != UINT32_MAX)
                w->wanted--;
            keep_position(w, pk, op.ck, ++rows);
        }
        result_leave(&it, &ops);
    }
    if (!more && !left && cur_at_end(&it.cur))
        w->told_last = true;
    if (w->wanted == 0)
        *want_more = false;
    return OK;
}

static uint32_t rows_wanted(void *ctx)
{
    return ((struct world *)ctx)->wanted;
}

static uint32_t early_ends;

static bool ends_at(void *ctx, const struct read_position *passed)
{
    struct world *w = ctx;
    if (!w->crawls || !(passed->rows_begun || passed->partition_done) || below(w, 3) == 0)
        return false;
    keep_position(w, passed->pk, passed->ck, passed->partition_rows);
    w->last.partition_done = passed->partition_done;
    w->wanted = 0;
    early_ends++;
    return true;
}

static void sort_lines(struct buf *b)
{
    struct bytes lines[256];
    size_t n = 0;
    for (size_t at = 0, i = 0; i < b->n; i++)
        if (b->p[i] == '\n') {
            lines[n++] = bytes_of(b->p + at, i + 1 - at);
            at = i + 1;
        }
    for (size_t i = 1; i < n; i++)
        for (size_t k = i; k > 0 && bytes_compare(lines[k - 1], lines[k]) > 0; k--) {
            struct bytes x = lines[k];
            lines[k] = lines[k - 1];
            lines[k - 1] = x;
        }
    struct buf sorted = {0};
    for (size_t i = 0; i < n; i++)
        buf_put_bytes(&sorted, lines[i]);
    buf_free(b);
    *b = sorted;
}

/* What one node that has everything gives. */
static void expected_text(struct world *w, const struct read_command *cmd, struct buf *out)
{
    struct read_position pos = {0};
    struct read_budget budget = {
        .rows_max = UINT32_MAX, .bytes_max = SIZE_MAX, .scanned_max = UINT32_MAX};
    struct buf result = {0};
    bool more;
    uint64_t seq;
    assert_int_equal(
        read_memtable(w->everything, cmd, &pos, &budget, &w->arena, &result, &more, &seq), OK);
    struct buf kept = w->text;
    struct read_position last = w->last;
    uint32_t wanted = w->wanted;
    w->text = (struct buf){0};
    w->wanted = UINT32_MAX;
    w->last.set = w->told_last = false;
    bool want;
    assert_int_equal(consume(w, buf_bytes(&result), true, &want), OK);
    *out = w->text;
    w->text = kept;
    w->last = last;
    w->wanted = wanted;
    w->told_last = true;
    buf_free(&result);
}

/* --- The run ---------------------------------------------------------------------------------- */

static void fly(struct world *w)
{
    for (struct message *m; (m = message_pop(&w->out)) != NULL;) {
        assert_true(w->flying_count < FLYING_MAX);
        w->flying[w->flying_count++] = m;
    }
}

/* Moves what is held back to the end, and returns how many others there are. */
static uint32_t count_answerable(struct world *w)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->flying_count; i++) {
        struct message *m = w->flying[i];
        if (world_holds_back(w, m))
            continue;
        w->flying[i] = w->flying[count];
        w->flying[count++] = m;
    }
    return count;
}

/* Until nothing is out. Progress is told as coord_read.h says. */
static err_t run(struct world *w, struct coord_read *r, struct fail *fail)
{
    enum coord_progress p = coord_read_progress(r);
    bool decided = p != COORD_WAIT;
    fly(w);
    for (uint32_t steps = 0; p != COORD_ENDED; steps++) {
        if (steps > 20000)
            fail_msg("seed %lu: it does not end", (unsigned long)w->seed);
        w->env.now.mono.us += below(w, 2000);
        struct mono_us d = coord_read_deadline(r);
        uint32_t answerable = decided ? w->flying_count : count_answerable(w);
        if (coord_read_asks(r)) {
            const struct coord_decision last = {
                .is_known = below(w, 4) > 0, .us = 1 + below(w, 2), .proposer = 1};
            p = coord_read_told(r, &last, &w->out);
            fly(w);
        } else if (d.us <= w->env.now.mono.us || answerable == 0) {
            if (answerable == 0) {
                assert_true(d.us != MONO_NEVER.us); /* else it waits for nothing */
                w->env.now.mono = d;
            }
            uint32_t before = w->flying_count;
            p = coord_read_tick(r, &w->out);
            fly(w);
            w->speculated += w->flying_count > before;
        } else {
            uint32_t i = below(w, answerable);
            struct message *m = w->flying[i];
            w->flying[i] = w->flying[--w->flying_count];
            assert_ptr_equal(m->sender, &asker);
            assert_ptr_equal(coord_read_of(m), r);
            err_t err = world_serve(w, m);
            struct message_queue reply = {0};
            message_reply(&reply, m, err);
            p = coord_read_reply(r, message_pop(&reply), &w->out);
            fly(w);
        }
        coord_read_check_invariants(r);
        if (p == COORD_DECIDED)
            assert_false(decided);
        decided |= p != COORD_WAIT;
    }
    if (w->flying_count)
        fail_msg("seed %lu: it ends while %u messages are out", (unsigned long)w->seed,
                 w->flying_count);
    *fail = (struct fail){.arena = &w->arena};
    err_t err = coord_read_err(r, fail);
    coord_read_end(r);
    return err;
}

static struct coord_read *start(struct world *w, uint16_t cl, const struct read_command *cmd,
                                const struct read_position *position)
{
    struct coord_read_options o = {
        .env = &w->env,
        .cl = cl,
        .command = cmd,
        .position = position,
        .whole = {.rows_max = in_one_chunk ? w->wanted : 0,
                  .bytes_max = COORD_WHOLE_BYTES_MAX,
                  .can_ask = in_one_chunk,
                  .is_unvoted = is_unvoted,
                  .decided = {.is_known = true, .us = 1, .proposer = 1}},
        .sink = {w, consume, rows_wanted, w->any_order, .ends_at = ends_at},
        .deadline = {w->env.now.mono.us + 60000000},
        .arena = &w->arena,
        .sender = &asker,
        .spares = &w->spares,
        .sources = sources,
    };
    w->told_last = false;
    chunks = 0;
    return coord_read_start(&o, &w->out);
}

static struct slice whole[] = {{{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}}};
static struct slice pieces[] = {{{(const uint8_t *)"b", 1}, {(const uint8_t *)"e", 1}},
                                {{(const uint8_t *)"h", 1}, {(const uint8_t *)"k", 1}}};

static void random_command(struct world *w, struct read_command *c, struct bytes *keys)
{
    *c = (struct read_command){.table = &w->table,
                               .now_s = NOW_S,
                               .slices = whole,
                               .slices_count = 1,
                               .reversed = below(w, 2),
                               .want_static = below(w, 2),
                               .static_only = below(w, 8) == 0,
                               .partition_limit = below(w, 3) ? 0 : 1 + below(w, 3)};
    if (below(w, 3) == 0) {
        c->slices = pieces;
        c->slices_count = 2;
    }
    c->is_range = below(w, 2);
    if (c->is_range) {
        c->start = below(w, 2) ? TOKEN_MIN : token_of_key(w->pks[below(w, PKS)]);
        c->end = below(w, 2) ? TOKEN_MAX : token_of_key(w->pks[below(w, PKS)]);
        c->start_inclusive = below(w, 2);
        c->end_exclusive = c->end.value != INT64_MAX && below(w, 2);
        return;
    }
    uint32_t from = below(w, PKS);
    c->keys = keys;
    c->keys_count = 1 + below(w, 4);
    for (uint32_t i = 0; i < c->keys_count; i++)
        keys[i] = w->pks[(from + 3 * i) % PKS];
}

static void random_policy(struct world *w)
{
    static const struct retry_policy policies[] = {{.kind = RETRY_NEVER},
                                                   {.kind = RETRY_ALWAYS},
                                                   {.kind = RETRY_FIXED, .fixed_ms = 3},
                                                   {.kind = RETRY_PERCENTILE, .percentile = 50}};
    w->table.options.speculative = policies[below(w, 4)];
    w->table.options.read_repair = bytes_str(below(w, 4) ? "BLOCKING" : "NONE");
}

static void expect_text(struct world *w, const struct read_command *c)
{
    struct buf want = {0};
    expected_text(w, c, &want);
    if (w->any_order) {
        sort_lines(&want);
        sort_lines(&w->text);
    }
    if (!bytes_equal(buf_bytes(&want), buf_bytes(&w->text))) {
        print_error("expected:\n%.*s", BYTES_FMT(buf_bytes(&want)));
        print_error("got:\n%.*s", BYTES_FMT(buf_bytes(&w->text)));
        fail_msg("seed %lu: range %d reversed %d static %d/%d limit %u", (unsigned long)w->seed,
                 c->is_range, c->reversed, c->want_static, c->static_only, c->partition_limit);
    }
    buf_free(&want);
}

/* Levels of which the sets of a write and a read always meet. */
static const uint16_t overlapping[][2] = {{CL_ONE, CL_ALL},
                                          {CL_ALL, CL_ONE},
                                          {CL_QUORUM, CL_QUORUM},
                                          {CL_ALL, CL_LOCAL_ONE},
                                          {CL_EACH_QUORUM, CL_LOCAL_QUORUM},
                                          {CL_QUORUM, CL_ALL},
                                          {CL_LOCAL_QUORUM, CL_EACH_QUORUM}};
enum { OVERLAPPING = sizeof overlapping / sizeof *overlapping };

struct seen {
    uint32_t whole, failed, repairs, digests, scans, speculated;
};

static void note(const struct world *w, struct seen *s)
{
    s->repairs += w->repairs;
    s->digests += w->digests;
    s->scans += w->scans;
    s->speculated += w->speculated;
}

/* Pages of any size, put together. */
static err_t read_all(struct world *w, uint16_t cl, const struct read_command *c, bool paged,
                      struct fail *fail)
{
    struct read_position from = {0};
    w->text.n = 0;
    w->last.set = false;
    do {
        w->wanted = paged ? 1 + below(w, 5) : UINT32_MAX;
        struct coord_read *r = start(w, cl, c, &from);
        err_t err = run(w, r, fail);
        if (err != OK)
            return err;
        from = w->last;
        if (c->static_only)
            from.partition_done = true;
    } while (!w->told_last && w->wanted == 0);
    assert_true(w->told_last);
    return OK;
}

static void gives_what_one_node_would(void **state)
{
    (void)state;
    struct seen s = {0};
    for (uint64_t seed = 0; seed < 3000; seed++) {
        struct world w;
        struct bytes keys[PKS];
        struct read_command c;
        struct fail fail;
        world_init(&w, seed);
        const uint16_t *cl = overlapping[below(&w, OVERLAPPING)];
        world_write(&w, cl[0], 1 + below(&w, 60), false);
        random_policy(&w);
        random_command(&w, &c, keys);
        w.cut = below(&w, 3) ? 1 + below(&w, 4) : 0;
        bool paged = below(&w, 2);
        w.any_order = !paged && c.is_range && below(&w, 2);
        in_one_chunk = !c.is_range && c.keys_count == 1 && c.partition_limit == 0;
        if (in_one_chunk)
            w.cut = 0;
        is_unvoted = in_one_chunk && below(&w, 2);
        err_t err = read_all(&w, cl[1], &c, paged, &fail);
        in_one_chunk = is_unvoted = false;
        if (err != OK)
            fail_msg("seed %lu: %s %.*s", (unsigned long)seed, err_name(err),
                     BYTES_FMT(fail.message));
        expect_text(&w, &c);
        if (bytes_equal_str(w.table.options.read_repair, "NONE"))
            assert_int_equal(w.repairs, 0);
        note(&w, &s);
        world_free(&w);
    }
    assert_true(s.repairs > 200 && s.digests > 200 && s.scans > 200 && s.speculated > 20);
}

/* Pages, and the chunks of nodes, end where a shard has found nothing. No row is lost or repeated
 * for that. */
static void goes_on_after_an_end_among_dead_rows(void **state)
{
    (void)state;
    for (uint64_t seed = 20000; seed < 22000; seed++) {
        struct world w;
        struct bytes keys[PKS];
        struct read_command c;
        struct fail fail;
        world_init(&w, seed);
        const uint16_t *cl = overlapping[below(&w, OVERLAPPING)];
        world_write(&w, cl[0], 1 + below(&w, 60), false);
        random_policy(&w);
        random_command(&w, &c, keys);
        c.static_only = false;
        w.crawls = true;
        assert_int_equal(read_all(&w, cl[1], &c, true, &fail), OK);
        expect_text(&w, &c);
        world_free(&w);
    }
    assert_true(early_ends > 200);
}

/* What is lost, late or damaged may cost the answer, never its truth. */
static void never_lies_when_things_go_wrong(void **state)
{
    (void)state;
    struct seen s = {0};
    for (uint64_t seed = 10000; seed < 13000; seed++) {
        struct world w;
        struct bytes keys[PKS];
        struct read_command c;
        struct fail fail = {0};
        world_init(&w, seed);
        const uint16_t *cl = overlapping[below(&w, OVERLAPPING)];
        world_write(&w, cl[0], 1 + below(&w, 60), false);
        random_policy(&w);
        random_command(&w, &c, keys);
        w.cut = below(&w, 3) ? 1 + below(&w, 4) : 0;
        w.lost = 1 + below(&w, 14);
        w.corrupt = below(&w, 6);
        for (uint32_t i = 1; i < w.nodes_count; i++)
            w.members[i].up = below(&w, 8) > 0;
        world_set_view(&w, 6);
        err_t err = read_all(&w, cl[1], &c, below(&w, 2), &fail);
        if (err == OK) {
            expect_text(&w, &c);
            s.whole += w.failures > 0;
        } else {
            s.failed++;
            if (err == ERR_READ_TIMEOUT || err == ERR_READ_FAILURE) {
                assert_true(w.failures > 0);
                assert_true(fail.received < fail.required || err == ERR_READ_FAILURE);
                assert_true(fail.message.n > 0 && fail.consistency == cl[1]);
            } else {
                assert_int_equal(err, ERR_UNAVAILABLE);
            }
        }
        note(&w, &s);
        world_free(&w);
    }
    if (s.whole < 150 || s.failed < 100 || s.repairs < 100)
        fail_msg("%u whole, %u failed, %u repairs", s.whole, s.failed, s.repairs);
}

/* Timestamps of all cells in a text, by their place: nothing that was seen once may be older
 * later. */
static int64_t timestamp_in(const struct buf *text, uint32_t pk, uint32_t ck, uint32_t column,
                            const struct world *w)
{
    char place[32], cell[16];
    struct bytes key = ck_of(ck);
    snprintf(place, sizeof place, "%.*s %.*s m", BYTES_FMT(w->pks[pk]), BYTES_FMT(key));
    snprintf(cell, sizeof cell, " %u@", column);
    const char *line = text->n ? strstr((const char *)text->p, place) : NULL;
    const char *end = line ? strchr(line, '\n') : NULL;
    const char *at = line ? strstr(line, cell) : NULL;
    return at && at < end ? strtol(at + strlen(cell), NULL, 10) : 0;
}

/* Of three replicas one cannot be mended, as it is full, gone or silent: the other two are read,
 * and have all. */
static void does_without_a_replica_that_is_not_mended(void **state)
{
    (void)state;
    uint32_t repaired = 0;
    for (uint64_t seed = 30000; seed < 30300; seed++) {
        struct world w;
        struct fail fail;
        world_init(&w, seed);
        struct read_command c = {.table = &w.table,
                                 .now_s = NOW_S,
                                 .slices = whole,
                                 .slices_count = 1,
                                 .is_range = seed % 2,
                                 .start = TOKEN_MIN,
                                 .end = TOKEN_MAX,
                                 .keys = w.pks,
                                 .keys_count = PKS};
        if (replication_factor_total(&w.ks.replication) > 2) {
            world_write(&w, CL_QUORUM, 1 + below(&w, 40), true);
            w.cut = below(&w, 2) ? 1 + below(&w, 4) : 0;
            *(seed % 4 < 2 ? &w.full : &w.silent) = 1u << below(&w, w.nodes_count);
            w.table.options.speculative =
                (struct retry_policy){.kind = RETRY_FIXED, .fixed_ms = 50};
            if (read_all(&w, CL_QUORUM, &c, false, &fail) != OK)
                fail_msg("seed %lu: %.*s", (unsigned long)seed, BYTES_FMT(fail.message));
            struct buf first = w.text;
            w.text = (struct buf){0};
            repaired += w.repairs;
            w.full = w.silent = 0;
            assert_int_equal(read_all(&w, CL_ALL, &c, false, &fail), OK);
            assert_true(bytes_equal(buf_bytes(&first), buf_bytes(&w.text)));
            buf_free(&first);
        }
        world_free(&w);
    }
    assert_true(repaired > 100);
}

/* All replicas but one are silent: each is asked in turn, not only the first spare. */
static void read_with_one_answering(struct retry_policy policy)
{
    uint32_t twice = 0;
    for (uint64_t seed = 31000; seed < 31200; seed++) {
        struct world w;
        struct fail fail;
        world_init(&w, seed);
        struct read_command c = read_command_of_partition(&w.table, w.pks, NOW_S);
        if ((uint32_t)replication_factor_total(&w.ks.replication) == w.nodes_count) {
            w.mute = ~(1u << below(&w, w.nodes_count));
            w.table.options.speculative = policy;
            assert_int_equal(read_all(&w, CL_ONE, &c, false, &fail), OK);
            twice += w.speculated > 1;
        }
        world_free(&w);
    }
    assert_true(twice > 0);
}

static void speculates_until_one_answers(void **state)
{
    (void)state;
    read_with_one_answering((struct retry_policy){.kind = RETRY_FIXED, .fixed_ms = 50});
    read_with_one_answering((struct retry_policy){.kind = RETRY_ALWAYS});
}

/* All ranges move, and nothing has been copied yet. Whoever is silent or fails, a read at ONE does
 * not miss what was written at ALL. */
static void does_not_believe_a_new_replica_alone(void **state)
{
    (void)state;
    uint32_t answered = 0;
    for (uint64_t seed = 32000; seed < 32600; seed++) {
        struct world w;
        struct fail fail;
        world_init(&w, seed);
        struct read_command c = {.table = &w.table,
                                 .now_s = NOW_S,
                                 .slices = whole,
                                 .slices_count = 1,
                                 .is_range = seed % 2,
                                 .start = TOKEN_MIN,
                                 .end = TOKEN_MAX,
                                 .keys = w.pks,
                                 .keys_count = PKS};
        world_write(&w, CL_ALL, 20, true);
        assert_int_equal(read_all(&w, CL_ONE, &c, false, &fail), OK);
        struct buf first = w.text;
        w.text = (struct buf){0};
        w.moves = true;
        world_set_view(&w, 6);
        w.table.options.speculative = (struct retry_policy){
            .kind = seed % 4 < 2 ? RETRY_FIXED : RETRY_ALWAYS, .fixed_ms = 50};
        if (w.table.options.speculative.kind == RETRY_FIXED)
            w.mute = 1u << below(&w, w.nodes_count);
        else
            w.lost = 20;
        err_t err = read_all(&w, CL_ONE, &c, false, &fail);
        if (err == OK ? !bytes_equal(buf_bytes(&first), buf_bytes(&w.text)) : w.mute != 0)
            fail_msg("seed %lu: %s", (unsigned long)seed, err_name(err));
        answered += err == OK;
        buf_free(&first);
        world_free(&w);
    }
    assert_true(answered > 400);
}

/* What a quorum has been told by a read with blocking repair, no later one contradicts, though the
 * writes themselves reached who knows whom. */
static void is_monotonic_after_a_blocking_repair(void **state)
{
    (void)state;
    uint32_t repaired = 0, seen = 0;
    for (uint64_t seed = 20000; seed < 20600; seed++) {
        struct world w;
        struct fail fail;
        world_init(&w, seed);
        world_write(&w, CL_ONE, 1 + below(&w, 40), true);
        w.cut = below(&w, 2) ? 1 + below(&w, 4) : 0;
        struct read_command c = {.table = &w.table,
                                 .now_s = NOW_S,
                                 .slices = whole,
                                 .slices_count = 1,
                                 .is_range = seed % 2,
                                 .start = TOKEN_MIN,
                                 .end = TOKEN_MAX,
                                 .keys = w.pks,
                                 .keys_count = PKS};
        struct buf before = {0};
        for (int round = 0; round < 4; round++) {
            /* Whoever is down now, others answer. */
            w.lost = round ? 0 : below(&w, 4);
            uint32_t down = 1 + below(&w, w.nodes_count - 1);
            for (uint32_t i = 1; i < w.nodes_count; i++)
                w.members[i].up = i != down;
            world_set_view(&w, 6 + (uint64_t)round);
            err_t err = read_all(&w, CL_QUORUM, &c, false, &fail);
            if (err != OK)
                continue;
            buf_u8(&w.text, 0);
            for (uint32_t p = 0; p < PKS; p++)
                for (uint32_t k = 0; k < CKS; k++)
                    for (uint32_t column = 1; column <= 3; column++) {
                        int64_t was = timestamp_in(&before, p, k, column, &w),
                                is = timestamp_in(&w.text, p, k, column, &w);
                        seen += was > 0;
                        if (is < was)
                            fail_msg("seed %lu, round %d: %ld after %ld", (unsigned long)seed,
                                     round, (long)is, (long)was);
                    }
            buf_free(&before);
            before = w.text;
            w.text = (struct buf){0};
        }
        repaired += w.repairs;
        buf_free(&before);
        world_free(&w);
    }
    assert_true(repaired > 300 && seen > 3000);
}

/* --- What is told ----------------------------------------------------------------------------- */

static void read_first_key(struct world *w, struct read_command *c)
{
    *c = (struct read_command){.table = &w->table,
                               .now_s = NOW_S,
                               .slices = whole,
                               .slices_count = 1,
                               .keys = w->pks,
                               .keys_count = 1};
    w->wanted = UINT32_MAX;
}

/* Three nodes, three replicas, the same row everywhere. */
static void three(struct world *w, struct read_command *c)
{
    uint64_t seed = 0;
    for (world_init(w, seed); w->nodes_count < 3 || w->ks.replication.factor != 3;
         world_init(w, ++seed))
        world_free(w);
    w->nodes_count = 3;
    world_set_view(w, 6);
    world_write(w, CL_ALL, 30, true);
    read_first_key(w, c);
}

static struct message *hold_oldest(struct world *w)
{
    assert_true(w->flying_count > 0);
    struct message *m = w->flying[0];
    memmove(w->flying, w->flying + 1, --w->flying_count * sizeof *w->flying);
    return m;
}

/* Answers the oldest message, with err, after meeting so many tombstones. */
static enum coord_progress answer_with(struct world *w, struct coord_read *r, err_t err,
                                       uint64_t tombstones)
{
    fly(w);
    struct message *m = hold_oldest(w);
    if (err == OK)
        err = world_serve(w, m);
    if (m->verb == VERB_READ)
        container_of(m, struct message_read, head)->tombstones = tombstones;
    struct message_queue reply = {0};
    message_reply(&reply, m, err);
    enum coord_progress p = coord_read_reply(r, message_pop(&reply), &w->out);
    fly(w);
    return p;
}

static enum coord_progress answer(struct world *w, struct coord_read *r, err_t err)
{
    return answer_with(w, r, err, 0);
}

/* A decision that a node has written. */
static void decide(struct world *w, uint32_t node, uint32_t ck, int64_t timestamp)
{
    world_write_cell(w, node, 0, ck, timestamp, bytes_str("new"));
}

static void three_free(struct world *w, uint32_t nodes)
{
    for (uint32_t i = w->nodes_count; i < nodes; i++)
        for (int s = 0; s < SHARDS; s++)
            memtable_free(w->nodes[i].memtables[s]);
    world_free(w);
}

static uint32_t nodes_made(const struct world *w)
{
    uint32_t n = 0;
    while (n < NODES_MAX && w->nodes[n].memtables[0])
        n++;
    return n;
}

/* One replica was read before two decisions, the other one has missed the first of them.
 * However often they are asked, they have met so many tombstones as in one answer. */
static void shows_one_moment(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    struct fail fail = {0};
    struct coord_limits limits = {.tombstones_max = 100};
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    w.env.limits = &limits;
    in_one_chunk = true;
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    fly(&w);
    assert_int_equal(w.flying_count, 2);
    uint32_t early = w.flying[0]->node ? w.flying[0]->node - 1 : 0,
             late = w.flying[1]->node ? w.flying[1]->node - 1 : 0;
    decide(&w, late, 1, 902);
    while (!coord_read_asks(r))
        assert_int_equal(answer_with(&w, r, OK, 60), COORD_WAIT);
    assert_int_equal(chunks, 0);
    decide(&w, early, 0, 901);
    const struct coord_decision last = {.is_known = true, .us = 2, .proposer = 1};
    assert_int_equal(coord_read_told(r, &last, &w.out), COORD_WAIT);
    for (enum coord_progress p = COORD_WAIT; p != COORD_ENDED;)
        p = coord_read_asks(r) ? coord_read_told(r, &last, &w.out) : answer_with(&w, r, OK, 60);
    in_one_chunk = false;
    assert_int_equal(coord_read_err(r, &fail), OK);
    assert_int_equal(coord_read_tombstones(r), 60);
    coord_read_end(r);
    buf_u8(&w.text, 0);
    assert_non_null(strstr((const char *)w.text.p, "1@901=new"));
    assert_non_null(strstr((const char *)w.text.p, "1@902=new"));
    three_free(&w, made);
}

static void three_speculating(struct world *w, struct read_command *c, bool always)
{
    three(w, c);
    w->table.options.speculative =
        (struct retry_policy){.kind = always ? RETRY_ALWAYS : RETRY_FIXED, .fixed_ms = 50};
}

/* The member marks a response as overloaded. With is_full, its window admits no further read. */
static void overload(struct world *w, const struct read_command *c, member_number member,
                     bool is_full)
{
    const struct window_key to = {.member = member};
    struct message_read m = {.command = c,
                             .load = {.is_told = true, .is_marked = true, .shards = 1}};
    window_answered(&w->env, to, &m);
    while (is_full && window_admits(&w->env, to, c->table))
        window_asked(&w->env, to, &m);
}

static void asks_an_overloaded_replica_when_another_hangs(void **state)
{
    (void)state;
    static const struct read_position from;
    for (int i = 0; i < 8; i++) {
        struct world w;
        struct read_command c;
        struct fail fail;
        three_speculating(&w, &c, i / 2 % 2);
        latency_sample(w.env.latency, 2, 100); /* member 3 becomes the spare */
        latency_sample(w.env.latency, 3, 1000);
        bool both_are_overloaded = i / 4;
        if (both_are_overloaded)
            overload(&w, &c, 2, false);
        overload(&w, &c, 3, i % 2);
        struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
        fly(&w);
        assert_int_equal(w.flying_count, 2);
        assert_int_equal(w.flying[1]->node, 2);
        w.mute = 1u << 1;
        assert_int_equal(run(&w, r, &fail), OK);
        /* If the silent replica is overloaded too, the read first waits for the overload to end. */
        assert_int_equal(window_is_open(&w.env, (struct window_key){.member = 3}),
                         !both_are_overloaded);
        windows_free(&w.env);
        three_free(&w, nodes_made(&w));
    }
}

static void replaces_a_replica_that_hangs_after_its_digest(void **state)
{
    (void)state;
    static const struct read_position from;
    for (int i = 0; i < 2; i++) {
        struct world w;
        struct read_command c;
        struct fail fail;
        three_speculating(&w, &c, i);
        decide(&w, 0, 0, 900);
        struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
        assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        member_number differing = w.flying[0]->node;
        assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        w.mute = 1u << (differing - 1);
        assert_int_equal(run(&w, r, &fail), OK);
        three_free(&w, nodes_made(&w));
    }
}

/* Nodes 0 and 2 are in this datacenter, and have so many of the three replicas. Starts a SERIAL
 * read whose merged answer is discarded, as the nodes of `ahead` keep getting updates. */
static struct coord_read *outrun_read(struct world *w, struct read_command *c, int32_t local,
                                      uint32_t ahead)
{
    static const struct read_position from;
    uint64_t seed = 0;
    for (world_init(w, seed);
         w->nodes_count != 4 || w->dcs[0].factor != local || w->dcs[1].factor != 3 - local;
         world_init(w, ++seed))
        world_free(w);
    w->table.options.speculative = (struct retry_policy){.kind = RETRY_FIXED, .fixed_ms = 50};
    read_first_key(w, c);
    in_one_chunk = true;
    struct coord_read *r = start(w, CL_QUORUM, c, &from);
    for (int64_t timestamp = 900; !coord_read_asks(r); timestamp++) {
        for (uint32_t left = ahead; left; left &= left - 1)
            decide(w, (uint32_t)__builtin_ctz(left), 0, timestamp);
        assert_int_equal(answer_with(w, r, OK, 0), COORD_WAIT);
    }
    const struct coord_decision last = {.is_known = true, .us = 2, .proposer = 1};
    assert_int_equal(coord_read_told(r, &last, &w->out), COORD_WAIT);
    in_one_chunk = false;
    fly(w);
    return r;
}

static void a_read_that_is_outrun_asks_replicas_that_are_close_together(void **state)
{
    (void)state;
    enum { HERE = 1 << 0 | 1 << 2, THERE = 1 << 1 | 1 << 3 };
    static const struct {
        int32_t local;
        uint32_t ahead, asked, mute;
    } cases[] = {{1, THERE, THERE, 0}, {1, THERE, THERE, 1 << 3}, {2, 1 << 2, HERE, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct world w;
        struct read_command c;
        struct fail fail;
        struct coord_read *r = outrun_read(&w, &c, cases[i].local, cases[i].ahead);
        uint32_t asked = 0;
        for (uint32_t k = 0; k < w.flying_count; k++)
            asked |= 1u << (w.flying[k]->node ? w.flying[k]->node - 1 : 0);
        assert_int_equal(asked, cases[i].asked);
        w.mute = cases[i].mute;
        assert_int_equal(run(&w, r, &fail), OK);
        world_free(&w);
    }
}

/* Nobody has looked whether something is decided, as there were no votes. So the caller is asked
 * even where all replicas agree, and again if it could not look; what it finds is read. */
static void asks_where_nobody_voted_yet(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    struct fail fail = {0};
    const struct coord_decision last = {.is_known = true, .us = 2, .proposer = 1};
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    in_one_chunk = is_unvoted = true;
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    in_one_chunk = is_unvoted = false;
    for (int i = 0; i < 2; i++) {
        while (!coord_read_asks(r))
            assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        assert_int_equal(chunks, 0);
        assert_int_equal(coord_read_told(r, i ? &last : NULL, &w.out), COORD_WAIT);
    }
    for (uint32_t node = 0; node < 3; node++)
        decide(&w, node, 0, 901);
    while (answer(&w, r, OK) != COORD_ENDED)
        assert_false(coord_read_asks(r));
    assert_int_equal(coord_read_err(r, &fail), OK);
    coord_read_end(r);
    buf_u8(&w.text, 0);
    assert_non_null(strstr((const char *)w.text.p, "1@901=new"));
    three_free(&w, made);
}

static void tells_how_it_failed(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    struct fail fail;
    three(&w, &c);
    uint32_t made = nodes_made(&w);

    /* Two are lost, with the third asked in between: a timeout. */
    fail = (struct fail){.arena = &w.arena};
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    fly(&w);
    assert_int_equal(w.flying_count, 2);
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    assert_int_equal(answer(&w, r, ERR_LOST), COORD_WAIT);
    assert_int_equal(w.flying_count, 1);
    assert_int_equal(answer(&w, r, ERR_TIMED_OUT), COORD_ENDED);
    assert_int_equal(coord_read_err(r, &fail), ERR_READ_TIMEOUT);
    assert_int_equal(fail.received, 1);
    assert_int_equal(fail.required, 2);
    assert_true(fail.data_present);
    assert_string_equal(arena_cstr(&w.arena, fail.message),
                        "Operation timed out - received only 1 responses.");
    coord_read_end(r);

    /* A damaged value is a failure, and named. */
    fail = (struct fail){.arena = &w.arena};
    r = start(&w, CL_ALL, &c, &from);
    assert_int_equal(answer(&w, r, ERR_CORRUPT), COORD_DECIDED);
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    assert_int_equal(answer(&w, r, OK), COORD_ENDED);
    assert_int_equal(coord_read_err(r, &fail), ERR_READ_FAILURE);
    assert_int_equal(fail.received, 0);
    assert_int_equal(fail.required, 3);
    assert_int_equal(fail.failures_count, 1);
    assert_int_equal(fail.failures[0].reason, FAILURE_UNKNOWN);
    assert_non_null(strstr(arena_cstr(&w.arena, fail.message),
                           "1 failures: UNKNOWN from /127.0.0.1:7000 (bytes from disk"));
    assert_memory_equal(fail.failures[0].address, w.members[0].internode.ip, 4);
    assert_false(fail.data_present);
    coord_read_end(r);

    /* Time is up. */
    fail = (struct fail){.arena = &w.arena};
    r = start(&w, CL_QUORUM, &c, &from);
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    coord_read_timeout(r, &fail);
    assert_int_equal(fail.err, ERR_READ_TIMEOUT);
    assert_int_equal(fail.received, 1);
    assert_int_equal(fail.required, 2);
    assert_int_equal(answer(&w, r, OK), COORD_ENDED);
    coord_read_end(r);

    /* Too few alive: nothing is sent. */
    fail = (struct fail){.arena = &w.arena};
    w.members[1].up = w.members[2].up = false;
    world_set_view(&w, 7);
    r = start(&w, CL_QUORUM, &c, &from);
    assert_null(w.out.head);
    assert_int_equal(coord_read_progress(r), COORD_ENDED);
    assert_int_equal(coord_read_err(r, &fail), ERR_UNAVAILABLE);
    assert_int_equal(fail.required, 2);
    assert_int_equal(fail.alive, 1);
    coord_read_end(r);
    three_free(&w, made);
}

/* Enough replicas have answered, but the answer with the data was damaged. Drivers try again if
 * they hear that it is so. */
static void says_that_only_the_data_is_missing(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    struct fail fail = {.arena = &w.arena};
    w.table.options.speculative = (struct retry_policy){.kind = RETRY_FIXED, .fixed_ms = 3};
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    w.corrupt = 100;
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    w.corrupt = 0;
    w.env.now.mono = coord_read_deadline(r); /* the second is slow, and a third is asked */
    assert_int_equal(coord_read_tick(r, &w.out), COORD_WAIT);
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    assert_int_equal(coord_read_timeout(r, &fail), ERR_READ_TIMEOUT);
    assert_int_equal(fail.received, 2);
    assert_int_equal(fail.required, 2);
    assert_false(fail.data_present);
    while (w.flying_count)
        (void)answer(&w, r, OK);
    coord_read_end(r);
    three_free(&w, made);
}

/* Who has not answered is passed over. It gets a copy now and then that nobody waits for, and
 * whose answer counts for nothing but that it is back. */
static void probes_who_is_silent(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    struct latency_question unanswered;
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    w.table.options.speculative.kind = RETRY_NEVER;
    latency_asked(w.env.latency, &unanswered, 1, false, w.env.now.mono);
    w.env.now.mono.us += 100 * 1000;
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    fly(&w);
    assert_int_equal(w.flying_count, 3);
    assert_int_equal(w.flying[2]->node, 0);
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    assert_int_equal(answer(&w, r, OK), COORD_DECIDED);
    assert_int_equal(answer(&w, r, ERR_CORRUPT), COORD_ENDED);
    assert_int_equal(coord_read_err(r, NULL), OK);
    coord_read_end(r);
    assert_false(latency_wants_probe(w.env.latency, 1, w.env.now.mono));
    latency_answered(w.env.latency, &unanswered, OK, w.env.now.mono);
    three_free(&w, made);
}

/* Advances the clock to the read's next timer, which must exist. */
static void tick(struct world *w, struct coord_read *r)
{
    w->env.now.mono = coord_read_deadline(r);
    assert_true(w->env.now.mono.us != MONO_NEVER.us);
    assert_int_equal(coord_read_tick(r, &w->out), COORD_WAIT);
    fly(w);
}

static enum coord_progress answer_no_entries(struct world *w, struct coord_read *r,
                                             struct message *m)
{
    struct message_queue reply = {0};
    container_of(m, struct message_read, head)->more = false;
    message_reply(&reply, m, OK);
    return coord_read_reply(r, message_pop(&reply), &w->out);
}

/* A listing at QUORUM has asked this node and one peer. Answers the first request, and returns the
 * second. */
static struct message *hold_listing_at_peer(struct world *w, struct coord_read *r)
{
    fly(w);
    assert_int_equal(w->flying_count, 2);
    assert_int_equal(answer_no_entries(w, r, hold_oldest(w)), COORD_WAIT);
    return hold_oldest(w);
}

/* Starts a listing at QUORUM that prefers member 2 to member 3 in all ranges. */
static struct coord_read *start_listing(struct world *w)
{
    static const struct read_position from;
    static struct read_command c;
    static struct table view;
    static const struct find entries;
    three_speculating(w, &c, false);
    world_set_view(w, 7);
    latency_sample(w->env.latency, 2, 100);
    latency_sample(w->env.latency, 3, 1000);
    view = w->table;
    view.base = &w->table;
    c.table = &view;
    c.find = &entries;
    return start(w, CL_QUORUM, &c, &from);
}

static void a_view_does_not_return_to_a_node_that_has_failed(void **state)
{
    (void)state;
    struct world w;
    struct message_queue reply = {0};
    struct coord_read *r = start_listing(&w);
    struct message *failing = hold_listing_at_peer(&w, r);
    tick(&w, r);
    struct message *slow = hold_listing_at_peer(&w, r);
    message_reply(&reply, failing, ERR_IO);
    assert_int_equal(coord_read_reply(r, message_pop(&reply), &w.out), COORD_WAIT);
    tick(&w, r);
    assert_int_equal(w.flying_count, 0);
    assert_int_equal(answer_no_entries(&w, r, slow), COORD_ENDED);
    assert_int_equal(coord_read_err(r, NULL), OK);
    coord_read_end(r);
    three_free(&w, nodes_made(&w));
}

static enum coord_progress reply_with(struct world *w, struct coord_read *r, struct message *m,
                                      err_t err)
{
    struct message_queue reply = {0};
    message_reply(&reply, m, err);
    return coord_read_reply(r, message_pop(&reply), &w->out);
}

static void a_listing_asks_another_node_after_an_error(void **state)
{
    (void)state;
    for (int all_fail = 0; all_fail < 2; all_fail++) {
        struct world w;
        struct coord_read *r = start_listing(&w);
        assert_int_equal(reply_with(&w, r, hold_listing_at_peer(&w, r), ERR_UNINDEXED), COORD_WAIT);
        struct message *other = hold_listing_at_peer(&w, r);
        assert_int_equal(other->node, 3);
        assert_int_equal(all_fail ? reply_with(&w, r, other, ERR_UNINDEXED)
                                  : answer_no_entries(&w, r, other),
                         COORD_ENDED);
        assert_int_equal(coord_read_err(r, &(struct fail){.arena = &w.arena}) != OK, all_fail);
        coord_read_end(r);
        three_free(&w, nodes_made(&w));
    }
}

static void a_listing_waits_for_a_newer_view(void **state)
{
    (void)state;
    for (int view_comes = 0; view_comes < 2; view_comes++) {
        struct world w;
        struct coord_read *r = start_listing(&w);
        assert_int_equal(reply_with(&w, r, hold_listing_at_peer(&w, r), ERR_STALE_EPOCH),
                         COORD_WAIT);
        struct message *wait = message_pop(&w.out);
        assert_true(wait->verb == VERB_AWAIT && wait->epoch == 8 && w.out.head == NULL);
        if (view_comes) {
            world_set_view(&w, 8);
            assert_int_equal(reply_with(&w, r, wait, OK), COORD_WAIT);
            struct message *again = hold_listing_at_peer(&w, r);
            assert_true(again->node == 2 && again->epoch == 8); /* it has not failed */
            assert_int_equal(answer_no_entries(&w, r, again), COORD_ENDED);
        } else {
            assert_int_equal(reply_with(&w, r, wait, ERR_TIMED_OUT), COORD_ENDED);
        }
        assert_int_equal(coord_read_err(r, &(struct fail){.arena = &w.arena}) == OK, view_comes);
        coord_read_end(r);
        three_free(&w, nodes_made(&w));
    }
}

static void a_view_returns_to_a_slow_node_when_another_hangs(void **state)
{
    (void)state;
    struct world w;
    struct coord_read *r = start_listing(&w);
    int64_t began_us = w.env.now.mono.us;
    struct message *slow = hold_listing_at_peer(&w, r);
    tick(&w, r);
    struct message *hanging = hold_listing_at_peer(&w, r);
    tick(&w, r);
    assert_int_equal(w.flying_count, 0); /* both peers are silent */

    int64_t slow_us = w.env.now.mono.us - began_us;
    assert_int_equal(answer_no_entries(&w, r, slow), COORD_WAIT);
    /* The other peer may only be equally slow. */
    assert_true(coord_read_deadline(r).us > w.env.now.mono.us + slow_us);
    tick(&w, r);
    struct message *again = hold_listing_at_peer(&w, r);
    assert_int_equal(again->node, 2);
    assert_int_equal(answer_no_entries(&w, r, again), COORD_DECIDED);
    assert_int_equal(answer_no_entries(&w, r, hanging), COORD_ENDED);
    assert_int_equal(coord_read_err(r, NULL), OK);
    coord_read_end(r);
    three_free(&w, nodes_made(&w));
}

/* One replica is slow, and the repair of the one that was asked in its place hangs. The read waits
 * for the repair while the slow replica is silent, and uses that replica once it has answered. */
static void returns_to_a_slow_replica_when_a_repair_hangs(void **state)
{
    (void)state;
    for (uint32_t silent_ticks = 0; silent_ticks < 3; silent_ticks++) {
        struct world w;
        struct read_command c;
        struct read_position from = {0};
        three(&w, &c);
        uint32_t made = nodes_made(&w);
        w.table.options.speculative = (struct retry_policy){.kind = RETRY_FIXED, .fixed_ms = 50};
        decide(&w, 0, 0, 100);
        struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
        assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        struct message *slow = hold_oldest(&w);
        tick(&w, r);
        while (w.flying[0]->verb != VERB_WRITE)
            assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        struct message *repair = hold_oldest(&w);
        assert_int_not_equal(repair->node, slow->node);
        for (uint32_t i = 0; i < silent_ticks; i++)
            tick(&w, r);
        assert_int_equal(w.flying_count, 0);
        w.flying[w.flying_count++] = slow;
        assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        tick(&w, r);
        for (enum coord_progress p = COORD_WAIT; p == COORD_WAIT; p = answer(&w, r, OK))
            assert_true(w.flying_count > 0 && w.flying[0]->node != repair->node);
        w.flying[w.flying_count++] = repair;
        while (w.flying_count)
            answer(&w, r, ERR_TIMED_OUT);
        assert_int_equal(coord_read_err(r, NULL), OK);
        coord_read_end(r);
        three_free(&w, made);
    }
}

/* Starts a read at QUORUM of a key for which only this node has the newest row. */
static struct coord_read *start_differing(struct world *w, const struct read_command *c)
{
    static const struct read_position from;
    w->table.options.speculative = (struct retry_policy){.kind = RETRY_FIXED, .fixed_ms = 50};
    decide(w, 0, 0, 100);
    return start(w, CL_QUORUM, c, &from);
}

/* Answers reads until a repair is sent, and holds that back. */
static struct message *hold_repair(struct world *w, struct coord_read *r)
{
    for (fly(w); w->flying[0]->verb != VERB_WRITE;)
        assert_int_equal(answer(w, r, OK), COORD_WAIT);
    return hold_oldest(w);
}

/* The read must succeed without the message that hangs. */
static void finish_without(struct world *w, struct coord_read *r, struct message *hanging)
{
    for (enum coord_progress p = COORD_WAIT; p == COORD_WAIT; p = answer(w, r, OK))
        assert_true(w->flying_count > 0 && w->flying[0]->node != hanging->node);
    w->flying[w->flying_count++] = hanging;
    while (w->flying_count)
        answer(w, r, ERR_TIMED_OUT);
    assert_int_equal(coord_read_err(r, NULL), OK);
    coord_read_end(r);
}

/* Other reads have been so slow that the dynamic snitch finds nothing wrong with a replica that
 * hangs. The read knows better, and stays with its slow repair. */
static void does_not_return_to_a_replica_that_has_not_answered(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    for (uint32_t i = 0; i < 3000; i++)
        latency_sample(w.env.latency, 99, 20 * 1000 * 1000);
    struct coord_read *r = start_differing(&w, &c);
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    struct message *hanging = hold_oldest(&w);
    tick(&w, r);
    struct message *repair = hold_repair(&w, r);
    for (int i = 0; i < 3; i++) {
        tick(&w, r);
        assert_int_equal(w.flying_count, 0);
    }
    w.flying[w.flying_count++] = repair;
    finish_without(&w, r, hanging);
    three_free(&w, made);
}

/* A repeated read would be planned with the newest view, in which the third replica is down. */
static void does_not_leave_a_repair_for_a_replica_that_has_gone_down(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    struct coord_read *r = start_differing(&w, &c);
    struct message *repair = hold_repair(&w, r);
    w.members[w.members[1].number == repair->node ? 2 : 1].up = false;
    world_set_view(&w, 6);
    tick(&w, r);
    assert_int_equal(w.flying_count, 0);
    w.flying[w.flying_count++] = repair;
    assert_int_equal(answer(&w, r, OK), COORD_ENDED);
    assert_int_equal(coord_read_err(r, NULL), OK);
    coord_read_end(r);
    three_free(&w, made);
}

/* A repair is slow, and the replica that is read instead hangs. The read returns to the first
 * replica once its repair has succeeded, and not before. */
static void returns_to_a_replica_whose_slow_repair_has_succeeded(void **state)
{
    (void)state;
    for (uint32_t slow_ticks = 0; slow_ticks < 3; slow_ticks++) {
        struct world w;
        struct read_command c;
        three(&w, &c);
        uint32_t made = nodes_made(&w);
        struct coord_read *r = start_differing(&w, &c);
        struct message *repair = hold_repair(&w, r);
        tick(&w, r);
        assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        struct message *hanging = hold_oldest(&w);
        assert_int_not_equal(hanging->node, repair->node);
        for (uint32_t i = 0; i < slow_ticks; i++)
            tick(&w, r);
        assert_int_equal(w.flying_count, 0);
        w.flying[w.flying_count++] = repair;
        assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        tick(&w, r);
        finish_without(&w, r, hanging);
        three_free(&w, made);
    }
}

/* A repair is slow, and the repair of the replica that is read instead fails. The read returns to
 * the slow replica. */
static void returns_to_a_slow_replica_when_a_repair_fails(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    struct coord_read *r = start_differing(&w, &c);
    struct message *slow = hold_repair(&w, r);
    tick(&w, r);
    struct message *failing = hold_repair(&w, r);
    assert_int_not_equal(failing->node, slow->node);
    w.flying[w.flying_count++] = failing;
    assert_int_equal(answer(&w, r, ERR_DISK_FULL), COORD_WAIT);
    w.flying[w.flying_count++] = slow;
    while (w.flying_count)
        answer(&w, r, OK);
    assert_int_equal(coord_read_err(r, NULL), OK);
    coord_read_end(r);
    three_free(&w, made);
}

/* A replica with too many tombstones is replaced while there is another; with none left the client
 * hears why. */
static void gives_up_on_tombstones(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    struct fail fail;
    struct coord_limits limits = {.tombstones_max = 100, .tombstones_warn = 10};
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    w.env.limits = &limits;

    fail = (struct fail){.arena = &w.arena};
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    assert_int_equal(answer_with(&w, r, OK, 100), COORD_WAIT);
    assert_int_equal(answer_with(&w, r, OK, 101), COORD_WAIT);
    assert_int_equal(w.flying_count, 1);
    assert_int_equal(answer_with(&w, r, OK, 7), COORD_ENDED);
    assert_int_equal(coord_read_err(r, &fail), OK);
    assert_int_equal(coord_read_tombstones(r), 101);
    coord_read_end(r);

    r = start(&w, CL_QUORUM, &c, &from);
    assert_int_equal(answer_with(&w, r, OK, 0), COORD_WAIT);
    assert_int_equal(answer_with(&w, r, OK, 1000), COORD_WAIT);
    assert_int_equal(answer(&w, r, ERR_TOMBSTONES), COORD_ENDED); /* a scan says so itself */
    assert_int_equal(coord_read_err(r, &fail), ERR_READ_FAILURE);
    assert_int_equal(fail.failures_count, 2);
    assert_int_equal(fail.failures[0].reason, FAILURE_TOO_MANY_TOMBSTONES);
    assert_int_equal(fail.failures[1].reason, FAILURE_TOO_MANY_TOMBSTONES);
    assert_non_null(
        strstr(arena_cstr(&w.arena, fail.message), "2 failures: READ_TOO_MANY_TOMBSTONES from /"));
    coord_read_end(r);

    limits.tombstones_max = 0; /* off */
    r = start(&w, CL_ONE, &c, &from);
    assert_int_equal(answer_with(&w, r, OK, 1000000), COORD_ENDED);
    assert_int_equal(coord_read_err(r, &fail), OK);
    coord_read_end(r);
    three_free(&w, made);
}

/* A view that is too old is told of; with the newer one the same is asked again, as often as that
 * happens. */
static void asks_again_under_a_newer_view(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    struct fail fail = {0};
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    fly(&w);
    for (uint64_t epoch = 9; epoch < 12; epoch++) {
        struct message *m = w.flying[0];
        assert_int_equal(m->epoch, w.env.view->epoch);
        assert_int_equal(answer(&w, r, ERR_STALE_EPOCH), COORD_WAIT);
        assert_int_equal(w.flying_count, 2); /* one of the first time, which is no longer wanted */
        assert_int_equal(coord_read_tick(r, &w.out), COORD_WAIT);
        assert_null(w.out.head);
        assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        assert_int_equal(w.flying_count, 1);
        assert_int_equal(w.flying[0]->verb, VERB_AWAIT);
        world_set_view(&w, epoch);
        assert_int_equal(answer(&w, r, OK), COORD_WAIT);
        assert_int_equal(w.flying_count, 2);
    }
    assert_int_equal(run(&w, r, &fail), OK);
    expect_text(&w, &c);
    three_free(&w, made);
}

/* Who answered only what was asked anew is no source of the answer. */
static void names_its_sources(void **state)
{
    (void)state;
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    struct fail fail = {0};
    struct coord_sources found = {0};
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    sources = &found;
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    fly(&w);
    member_number first = w.flying[0]->node;
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    assert_int_equal(answer(&w, r, ERR_STALE_EPOCH), COORD_WAIT);
    assert_false(found.any);
    world_set_view(&w, 9);
    assert_int_equal(answer(&w, r, OK), COORD_WAIT);
    while (coord_read_progress(r) != COORD_ENDED)
        (void)answer(&w, r, w.flying[0]->node == first ? ERR_IO : OK);
    assert_int_equal(coord_read_err(r, &fail), OK);
    assert_true(found.any);
    assert_int_equal(found.count, 2);
    for (uint16_t i = 0; i < found.count; i++)
        assert_int_not_equal(found.members[i], first ? first : view_self(w.env.view)->number);
    coord_read_end(r);
    sources = NULL;
    three_free(&w, made);
}

/* More ranges than are read at a time: the others wait, go on in their order, and hold nothing once
 * they are given up. */
static void reads_ranges_in_turn(void **state)
{
    (void)state;
    enum { ASKED = 200 };
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    struct coord_read *all[ASKED];
    bool ended[ASKED] = {false};
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    c.is_range = true;
    c.start = TOKEN_MIN;
    c.end = TOKEN_MAX;
    w.wanted = 0; /* nothing is taken: a read ends with its first answer */
    for (int i = 0; i < ASKED; i++)
        all[i] = start(&w, CL_ONE, &c, &from);
    uint32_t running = w.env.own_ranges.running;
    assert_true(running > 1 && running < ASKED);
    assert_int_equal(running + w.env.ranges_waiting, ASKED);
    struct fail fail = {.arena = &w.arena};
    coord_read_timeout(all[ASKED - 1], &fail); /* it has waited for too long */
    assert_int_equal(fail.err, ERR_READ_TIMEOUT);
    assert_int_equal(coord_read_progress(all[ASKED - 1]), COORD_ENDED);
    for (int left = ASKED - 1, next = 0; left > 0;) {
        struct message *m = message_pop(&w.out);
        for (int i = 0; m == NULL && i < ASKED - 1; i++)
            if (!ended[i] && coord_read_tick(all[i], &w.out) == COORD_WAIT)
                m = w.out.head;
        if (m && m == w.out.head)
            m = message_pop(&w.out);
        assert_non_null(m);
        struct coord_read *r = coord_read_of(m);
        assert_ptr_equal(r, all[next++]);
        struct message_queue reply = {0};
        w.told_last = false;
        message_reply(&reply, m, world_serve(&w, m));
        assert_int_equal(coord_read_reply(r, message_pop(&reply), &w.out), COORD_ENDED);
        ended[next - 1] = true;
        left--;
        assert_true(w.env.own_ranges.running <= running);
    }
    assert_int_equal(w.env.own_ranges.running + w.env.ranges_waiting, 0);
    for (int i = 0; i < ASKED; i++)
        coord_read_end(all[i]);
    three_free(&w, made);
}

/* How often all that is on the way is waited for. */
static uint32_t round_trips(struct world *w, uint16_t cl, const struct read_command *c,
                            uint32_t rows_wanted)
{
    struct read_position from = {0};
    struct fail fail = {.arena = &w->arena};
    uint32_t n = 0;
    w->wanted = rows_wanted;
    w->told_last = false;
    struct coord_read *r = start(w, cl, c, &from);
    for (fly(w); w->flying_count; n++)
        for (uint32_t left = w->flying_count; left; left--)
            answer(w, r, OK);
    assert_int_equal(coord_read_err(r, &fail), OK);
    coord_read_end(r);
    w->text.n = 0;
    w->last.set = false;
    return n;
}

/* Six nodes, with two replicas in each of two datacenters, and some rows. */
static void two_datacenters(struct world *w)
{
    uint64_t seed = 0;
    for (world_init(w, seed); w->nodes_count < 6 || w->ks.replication.dcs_count != 2 ||
                              w->dcs[0].factor != 2 || w->dcs[1].factor != 2;
         world_init(w, ++seed))
        world_free(w);
    world_write(w, CL_ALL, 30, true);
}

/* Where other datacenters are asked, the distance is paid once or twice, not once for each window
 * of keys or ranges. */
static void distance_is_paid_once(void **state)
{
    (void)state;
    enum { KEYS = 60 };
    struct world w;
    two_datacenters(&w);
    w.uncut = true;
    struct bytes keys[KEYS];
    for (uint32_t i = 0; i < KEYS; i++)
        keys[i] = arena_printf(&w.arena, "%u", i);
    struct read_command c = {.table = &w.table,
                             .now_s = NOW_S,
                             .slices = whole,
                             .slices_count = 1,
                             .keys = keys,
                             .keys_count = KEYS};
    assert_int_equal(round_trips(&w, CL_QUORUM, &c, UINT32_MAX), 1);
    assert_int_equal(round_trips(&w, CL_LOCAL_QUORUM, &c, UINT32_MAX), 4);
    c = (struct read_command){.table = &w.table,
                              .now_s = NOW_S,
                              .slices = whole,
                              .slices_count = 1,
                              .is_range = true,
                              .start = TOKEN_MIN,
                              .end = TOKEN_MAX};
    assert_in_range(round_trips(&w, CL_QUORUM, &c, 5000), 1, 2);
    assert_int_equal(round_trips(&w, CL_QUORUM, &c, UINT32_MAX), 1);
    world_free(&w);
}

static void many_ranges(struct world *w)
{
    uint64_t seed = 0;
    for (world_init(w, seed); w->nodes_count < 6 || w->ks.replication.factor != 2;
         world_init(w, ++seed))
        world_free(w);
    w->moves = w->uncut = true; /* two sets of tokens split the ring into more ranges */
    world_set_view(w, 6);
}

/* The first range nearly fills the page and all others are empty. They are not read one by one. */
static void empty_ranges_are_read_concurrently(void **state)
{
    (void)state;
    struct world w;
    many_ranges(&w);
    for (uint32_t i = 0; i < w.nodes_count * CKS; i++)
        decide(&w, i / CKS, i % CKS, 1);
    struct read_command c = read_command_of_table(&w.table, NOW_S);
    c.start.value = token_of_key(w.pks[0]).value - 1;
    assert_in_range(round_trips(&w, CL_QUORUM, &c, CKS + 1), 2, 8);
    assert_true(w.scans > 50);
    world_free(&w);
}

static void fewer_ranges_are_read_at_once_after_a_large_row(void **state)
{
    (void)state;
    static uint8_t large[1 << 20];
    uint32_t trips[2];
    for (size_t is_large = 0; is_large < 2; is_large++) {
        struct world w;
        many_ranges(&w);
        for (uint32_t i = 0; i < w.nodes_count; i++)
            world_write_cell(&w, i, 0, 0, 1, bytes_of(large, is_large ? sizeof large : 1));
        struct read_command c = read_command_of_table(&w.table, NOW_S);
        c.start.value = token_of_key(w.pks[0]).value - 1;
        trips[is_large] = round_trips(&w, CL_QUORUM, &c, 1000);
        world_free(&w);
    }
    /* The number doubles with each round trip, until it is as before. */
    assert_in_range(trips[1], trips[0] + 2, trips[0] + 6);
}

/* Far ranges are asked for small chunks, many at once. If the first one went on in such chunks, a
 * page of large rows would cost a round trip for each row. */
static void the_first_range_goes_on_in_large_chunks(void **state)
{
    (void)state;
    struct world w;
    struct read_position from = {0};
    size_t least_bytes = SIZE_MAX, most_bytes = 0;
    two_datacenters(&w);
    struct read_command c = read_command_of_table(&w.table, NOW_S);
    w.cut = 1;
    w.wanted = UINT32_MAX;
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    for (fly(&w); w.flying_count; answer(&w, r, OK)) {
        size_t bytes = container_of(w.flying[0], struct message_read, head)->budget.bytes_max;
        least_bytes = bytes < least_bytes ? bytes : least_bytes;
        most_bytes = bytes > most_bytes ? bytes : most_bytes;
    }
    assert_int_equal(coord_read_err(r, NULL), OK);
    assert_true(least_bytes < 64 * 1024 && most_bytes >= 512 * 1024);
    coord_read_end(r);
    world_free(&w);
}

/* A silent replica is replaced by one of its own datacenter. */
static void speculates_at_each_quorum(void **state)
{
    (void)state;
    uint32_t helped = 0;
    for (uint32_t mute = 0; mute < NODES_MAX; mute++) {
        struct world w;
        struct fail fail;
        two_datacenters(&w);
        w.dcs[0].factor = w.dcs[1].factor = 3;
        world_set_view(&w, 6);
        struct read_command c = read_command_of_partition(&w.table, w.pks, NOW_S);
        w.mute = 1u << mute;
        w.table.options.read_repair = bytes_str("NONE");
        w.table.options.speculative = (struct retry_policy){.kind = RETRY_FIXED, .fixed_ms = 50};
        assert_int_equal(read_all(&w, CL_EACH_QUORUM, &c, false, &fail), OK);
        assert_in_range(w.speculated, 0, 1);
        helped += w.speculated;
        world_free(&w);
    }
    assert_true(helped > 0);
}

/* All of it takes many times what one question may. */
static void goes_on_while_replicas_answer(void **state)
{
    (void)state;
    enum { STEP_US = 15000000, PATIENCE_US = 60000000 };
    struct world w;
    struct read_command c;
    struct read_position from = {0};
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    c.is_range = true;
    c.start = TOKEN_MIN;
    c.end = TOKEN_MAX;
    w.cut = 1;
    int64_t began_us = w.env.now.mono.us;
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    for (enum coord_progress p = COORD_WAIT; p != COORD_ENDED;) {
        struct message *m = message_pop(&w.out);
        struct message_queue reply = {0};
        if (m == NULL) {
            p = coord_read_tick(r, &w.out);
            continue;
        }
        assert_true(m->node == 0 || m->deadline.us > w.env.now.mono.us);
        message_reply(&reply, m, world_serve(&w, m));
        w.env.now.mono.us += STEP_US;
        coord_read_extend(r, (struct mono_us){w.env.now.mono.us + PATIENCE_US});
        p = coord_read_reply(r, message_pop(&reply), &w.out);
    }
    struct fail fail = {.arena = &w.arena};
    assert_int_equal(coord_read_err(r, &fail), OK);
    assert_true(w.env.now.mono.us - began_us > 3 * PATIENCE_US);
    coord_read_end(r);
    three_free(&w, made);
}

/* Leaves more overdue calls in the plan than a read at QUORUM has messages. */
static void forget_overdue_calls(struct plan_call call)
{
    for (int i = 0; i < 3; i++) {
        call.is_overdue = false;
        replica_plan_record(&call, PLAN_OVERDUE, call.sent);
    }
}

static void broken_invariants_are_found(void **state)
{
    (void)state;
    static const struct read_position from;
    struct world w;
    struct read_command c;
    three(&w, &c);
    uint32_t made = nodes_made(&w);
    struct coord_read *r = start(&w, CL_QUORUM, &c, &from);
    fly(&w);
    struct message *first = hold_oldest(&w), *second = hold_oldest(&w);
    struct unit *u = container_of(first, struct contact, message.head)->unit;
    assert_check_finds(coord_read_check_invariants(r), u->acked = u->asked);
    assert_check_finds(coord_read_check_invariants(r), u->failed = u->asked);
    assert_check_finds(coord_read_check_invariants(r), u->phase = UNIT_READY);
    assert_check_finds(coord_read_check_invariants(r), u->out--);
    assert_check_finds(coord_read_check_invariants(r), forget_overdue_calls(u->contacts->call));
    coord_read_cancel(r);
    assert_int_equal(answer_no_entries(&w, r, first), COORD_WAIT);
    assert_int_equal(answer_no_entries(&w, r, second), COORD_ENDED);
    coord_read_end(r);
    three_free(&w, made);
}

/* --- Read-ahead ------------------------------------------------------------------------------- */

enum { NAMED_MAX = 200 };

/* Reads the first row of each key. The world has few partitions, so the keys repeat. */
static struct read_command named_rows(struct world *w, uint32_t count)
{
    static struct bytes keys[NAMED_MAX];
    static struct slice slices[NAMED_MAX];
    static uint32_t key_slices[NAMED_MAX + 1];
    for (uint32_t i = 0; i < count; i++) {
        keys[i] = w->pks[i % PKS];
        slices[i] = (struct slice){ck_of(0), bytes_str("c")};
        key_slices[i + 1] = i + 1;
    }
    return (struct read_command){.table = &w->table,
                                 .now_s = NOW_S,
                                 .keys = keys,
                                 .keys_count = count,
                                 .slices = slices,
                                 .slices_count = count,
                                 .key_slices = key_slices};
}

static void reading_ahead_gives_the_same_rows(void **state)
{
    (void)state;
    uint32_t postponed = 0;
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct world w;
        struct fail fail;
        struct read_position from = {0};
        world_init(&w, seed);
        world_set_view(&w, 5);
        const uint16_t *cl = overlapping[below(&w, OVERLAPPING)];
        world_write(&w, cl[0], 100, false);
        random_policy(&w);
        w.any_order = below(&w, 2);
        w.lost = below(&w, 3) == 0;
        w.wanted = UINT32_MAX;
        struct read_command c = named_rows(&w, 1 + below(&w, NAMED_MAX));
        struct coord_read *r = start(&w, cl[1], &c, &from);
        for (struct message *m = w.out.head; m && seed % 2; m = m->next) {
            struct message_read *x = container_of(m, struct message_read, head);
            if (x->ahead_bytes_max && below(&w, 3) == 0)
                x->ahead_bytes_max = 1;
        }
        c.slices_count = 1; /* the model applies all slices to every key */
        if (run(&w, r, &fail) == OK)
            expect_text(&w, &c);
        else
            assert_true(w.failures > 0);
        postponed += table_metrics_of(&w.env.tables, w.table.slot)->read_ahead_after.us != 0;
        assert_int_equal(w.env.reads_ahead, 0);
        world_free(&w);
    }
    assert_true(postponed > 50);
}

/* Runs a read at LOCAL_ONE, and returns how many keys it has requested before the first reply. */
static uint32_t keys_at_once(struct world *w, const struct read_command *c, uint32_t wanted)
{
    struct fail fail;
    struct read_position from = {0};
    w->table.options.speculative.kind = RETRY_NEVER;
    w->wanted = wanted;
    w->reads = 0;
    w->text.n = 0;
    latency_free(w->env.latency); /* no probes */
    w->env.latency = NULL;
    struct coord_read *r = start(w, CL_LOCAL_ONE, c, &from);
    fly(w);
    uint32_t count = w->flying_count;
    assert_int_equal(run(w, r, &fail), OK);
    return count;
}

static void write_first_rows(struct world *w, int64_t timestamp, struct bytes value)
{
    for (uint32_t i = 0; i < w->nodes_count * PKS; i++)
        world_write_cell(w, i / PKS, i % PKS, 0, timestamp, value);
}

static void read_ahead_is_bounded(void **state)
{
    (void)state;
    static const uint8_t large[40000];
    struct world w;
    world_init(&w, 1);
    write_first_rows(&w, 1, bytes_str("small"));
    struct read_command c = named_rows(&w, NAMED_MAX), partitions = c;
    partitions.key_slices = NULL;
    partitions.slices_count = 1;
    world_set_view(&w, 5);
    assert_int_equal(keys_at_once(&w, &c, 1000), AHEAD_WINDOW);
    assert_int_equal(keys_at_once(&w, &partitions, 1000), KEYS_WINDOW);
    assert_int_equal(keys_at_once(&w, &c, 50), 50);
    assert_true(w.reads <= 50 + KEYS_WINDOW);
    w.env.reads_ahead = AHEAD_READS_MAX;
    assert_int_equal(keys_at_once(&w, &c, 1000), KEYS_WINDOW);
    w.env.reads_ahead = 0;

    /* All keys that are read ahead are refused once. Later queries do not try for a while. */
    write_first_rows(&w, 2, bytes_of(large, sizeof large));
    assert_int_equal(keys_at_once(&w, &c, 1000), AHEAD_WINDOW);
    assert_int_equal(w.reads, NAMED_MAX + AHEAD_WINDOW - 1);
    assert_int_equal(w.wanted, 1000 - NAMED_MAX);
    assert_int_equal(keys_at_once(&w, &c, 1000), KEYS_WINDOW);
    w.env.now.mono.us += 60 * 1000 * 1000;
    assert_int_equal(keys_at_once(&w, &c, 1000), AHEAD_WINDOW);
    world_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(goes_on_while_replicas_answer),
        cmocka_unit_test(gives_what_one_node_would),
        cmocka_unit_test(goes_on_after_an_end_among_dead_rows),
        cmocka_unit_test(never_lies_when_things_go_wrong),
        cmocka_unit_test(is_monotonic_after_a_blocking_repair),
        cmocka_unit_test(does_without_a_replica_that_is_not_mended),
        cmocka_unit_test(speculates_until_one_answers),
        cmocka_unit_test(asks_an_overloaded_replica_when_another_hangs),
        cmocka_unit_test(replaces_a_replica_that_hangs_after_its_digest),
        cmocka_unit_test(does_not_believe_a_new_replica_alone),
        cmocka_unit_test(shows_one_moment),
        cmocka_unit_test(a_read_that_is_outrun_asks_replicas_that_are_close_together),
        cmocka_unit_test(asks_where_nobody_voted_yet),
        cmocka_unit_test(tells_how_it_failed),
        cmocka_unit_test(says_that_only_the_data_is_missing),
        cmocka_unit_test(probes_who_is_silent),
        cmocka_unit_test(a_view_does_not_return_to_a_node_that_has_failed),
        cmocka_unit_test(a_listing_asks_another_node_after_an_error),
        cmocka_unit_test(a_listing_waits_for_a_newer_view),
        cmocka_unit_test(a_view_returns_to_a_slow_node_when_another_hangs),
        cmocka_unit_test(returns_to_a_slow_replica_when_a_repair_hangs),
        cmocka_unit_test(does_not_return_to_a_replica_that_has_not_answered),
        cmocka_unit_test(does_not_leave_a_repair_for_a_replica_that_has_gone_down),
        cmocka_unit_test(returns_to_a_replica_whose_slow_repair_has_succeeded),
        cmocka_unit_test(returns_to_a_slow_replica_when_a_repair_fails),
        cmocka_unit_test(gives_up_on_tombstones),
        cmocka_unit_test(asks_again_under_a_newer_view),
        cmocka_unit_test(names_its_sources),
        cmocka_unit_test(reads_ranges_in_turn),
        cmocka_unit_test(distance_is_paid_once),
        cmocka_unit_test(empty_ranges_are_read_concurrently),
        cmocka_unit_test(fewer_ranges_are_read_at_once_after_a_large_row),
        cmocka_unit_test(the_first_range_goes_on_in_large_chunks),
        cmocka_unit_test(speculates_at_each_quorum),
        cmocka_unit_test(reading_ahead_gives_the_same_rows),
        cmocka_unit_test(read_ahead_is_bounded),
        cmocka_unit_test(broken_invariants_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
