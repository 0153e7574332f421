#include "tests/unit/data/history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct bytes ck_at(int i)
{
    static const char *const cks[] = {"", "b", "d", "f", "h", "j"};
    return bytes_str(cks[i]);
}

static struct bytes bound_at(int i)
{
    static const char *const bounds[] = {"", "a", "b", "c", "d", "e", "f", "g", "\xff"};
    return bytes_str(bounds[i]);
}

static int below(struct history *h, int n)
{
    return (int)prng_below(&h->random, (uint64_t)n);
}

static int64_t random_timestamp(struct history *h)
{
    return 1 + below(h, 12);
}

static struct deletion random_deletion(struct history *h)
{
    return (struct deletion){random_timestamp(h), 50 + below(h, 3)};
}

static void random_cell(struct history *h, struct row_builder *b, uint32_t column, int path)
{
    static const char *const paths[] = {"p", "q", "r"};
    static const char *const values[] = {"", "x", "xy", "z"};
    struct cell c = {.column_id = column,
                     .timestamp = random_timestamp(h),
                     .local_deletion_s = LOCAL_DELETION_NEVER};
    if (path >= 0) {
        c.flags |= CELL_HAS_PATH;
        c.path = bytes_str(paths[path]);
    }
    int kind = below(h, 6);
    if (kind == 0) {
        c.flags |= CELL_TOMBSTONE;
        c.local_deletion_s = 50 + below(h, 3);
    } else {
        c.value = bytes_str(values[below(h, 4)]);
        if (below(h, 3) == 0) {
            c.flags |= CELL_FORM;
            c.form = bytes_str("\x03");
        }
        if (kind == 1) {
            c.flags |= CELL_EXPIRING;
            c.ttl = 10 + below(h, 2);
            c.local_deletion_s = HISTORY_NOW_S - 2 + below(h, 4);
        }
    }
    row_put_cell(b, &c);
}

// A body as a client's statement makes it: columns 1, 2 are simple, 3 is a collection.
static void random_body(struct history *h, struct buf *out)
{
    struct row_builder b;
    struct liveness marker = LIVENESS_NONE;
    int kind = below(h, 8);
    if (kind == 0) {
        row_begin(&b, out, random_timestamp(h), LIVENESS_NONE, random_deletion(h));
        return;
    }
    if (kind < 4) {
        marker.timestamp = random_timestamp(h);
        if (kind == 2)
            marker.form = (const uint8_t *)"\1\3";
        if (kind == 1) {
            marker.ttl = 10 + below(h, 2);
            marker.local_deletion_s = HISTORY_NOW_S - 2 + below(h, 4);
        }
    }
    row_begin(&b, out, random_timestamp(h), marker, DELETION_NONE);
    bool any = marker.timestamp != TIMESTAMP_NONE;
    for (uint32_t column = 1; column <= 2; column++)
        if (below(h, 2)) {
            random_cell(h, &b, column, -1);
            any = true;
        }
    if (below(h, 5) == 0) {
        struct deletion d = random_deletion(h);
        row_put_cell(&b, &(struct cell){.column_id = 3,
                                        .flags = CELL_COMPLEX_DELETION,
                                        .timestamp = d.timestamp,
                                        .local_deletion_s = d.local_deletion_s});
    } else {
        for (int path = 0; path < 3; path++)
            if (below(h, 3) == 0)
                random_cell(h, &b, 3, path);
    }
    if (!any)
        random_cell(h, &b, 4, -1);
}

static void random_mutation(struct history *h, struct buf *out)
{
    struct buf body = {0};
    result_begin_partition(out, h->keys[below(h, HISTORY_PKS)]);
    int kind = below(h, 12);
    if (kind == 0)
        op_put_partition_deletion(out, random_deletion(h));
    if (kind == 1) {
        random_body(h, &body);
        op_put_static_row(out, buf_bytes(&body));
    }
    if (kind == 2 || kind == 3) {
        int lower = below(h, 8), upper = lower + 1 + below(h, 8 - lower);
        op_put_range_tombstone(out, bound_at(lower), bound_at(upper), random_deletion(h));
    }
    if (kind > 3) {
        random_body(h, &body);
        op_put_row(out, ck_at(below(h, 6)), buf_bytes(&body));
    }
    op_put_end(out);
    buf_free(&body);
}

static int by_token(const void *a, const void *b)
{
    const struct bytes *x = a, *y = b;
    return partition_compare(token_of_key(*x), *x, token_of_key(*y), *y);
}

// What an answer holds is canonical, and a builder's row need not be: merged with nothing under a
// deletion that covers nothing.
void history_apply(struct history *h, uint32_t replica, struct bytes result)
{
    struct buf merged = {0};
    struct bytes both[] = {buf_bytes(&h->replicas[replica]), result};
    assert_int_equal(result_merge(both, 2, &h->cmd, &merged), OK);
    buf_free(&h->replicas[replica]);
    h->replicas[replica] = merged;
}

void history_init(struct history *h, uint64_t seed)
{
    static const char *const names[HISTORY_PKS] = {"one", "two", "three"};
    *h = (struct history){.table.options.gc_grace_seconds = 864000};
    prng_init(&h->random, seed);
    for (int i = 0; i < HISTORY_PKS; i++)
        h->keys[i] = bytes_str(names[i]);
    qsort(h->keys, HISTORY_PKS, sizeof *h->keys, by_token);
    h->cmd = (struct read_command){.table = &h->table,
                                   .now_s = HISTORY_NOW_S,
                                   .is_range = true,
                                   .start = TOKEN_MIN,
                                   .end = TOKEN_MAX,
                                   .want_static = true,
                                   .with_tombstones = true};
    h->replicas_count = 2 + (uint32_t)below(h, HISTORY_REPLICAS - 1);
    enum { MUTATIONS_MAX = 24 };
    struct buf mutations[MUTATIONS_MAX] = {0};
    int count = 1 + below(h, MUTATIONS_MAX), loss = below(h, 4);
    for (int i = 0; i < count; i++)
        random_mutation(h, &mutations[i]);
    for (uint32_t k = 0; k < h->replicas_count; k++) {
        int order[MUTATIONS_MAX];
        for (int i = 0; i < count; i++) {
            int at = below(h, i + 1);
            order[i] = order[at];
            order[at] = i;
        }
        for (int i = 0; i < count; i++)
            if (below(h, 10) >= loss)
                history_apply(h, k, buf_bytes(&mutations[order[i]]));
    }
    for (int i = 0; i < count; i++)
        buf_free(&mutations[i]);
}

void history_free(struct history *h)
{
    for (uint32_t i = 0; i < HISTORY_REPLICAS; i++)
        buf_free(&h->replicas[i]);
}

void history_merge_all(struct history *h, struct buf *out)
{
    struct bytes all[HISTORY_REPLICAS];
    for (uint32_t i = 0; i < h->replicas_count; i++)
        all[i] = buf_bytes(&h->replicas[i]);
    assert_int_equal(result_merge(all, h->replicas_count, &h->cmd, out), OK);
}

static void print_bytes(const char *name, struct bytes b, struct buf *out)
{
    buf_printf(out, "%s'", name);
    for (size_t i = 0; i < b.n; i++)
        buf_printf(out, b.p[i] >= ' ' && b.p[i] < 127 ? "%c" : "\\x%02x", b.p[i]);
    buf_put_str(out, "' ");
}

static void print_body(struct bytes body, struct buf *out)
{
    struct row r;
    struct cell c;
    assert_int_equal(row_decode(body, &r), OK);
    if (r.marker.timestamp != TIMESTAMP_NONE)
        buf_printf(out, "marker %ld/%d/%ld ", (long)r.marker.timestamp, r.marker.ttl,
                   (long)r.marker.local_deletion_s);
    if (!deletion_is_none(r.deletion))
        buf_printf(out, "deletion %ld/%ld ", (long)r.deletion.timestamp,
                   (long)r.deletion.local_deletion_s);
    for (struct cell_iter it = row_cells(&r); cell_next(&it, &c);) {
        buf_printf(out, "[%u %d %ld %d %ld ", c.column_id, c.flags, (long)c.timestamp, c.ttl,
                   (long)c.local_deletion_s);
        print_bytes("", c.path, out);
        print_bytes("", c.value, out);
        buf_put_str(out, "] ");
    }
}

void history_print(struct bytes result, struct buf *out)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        print_bytes("partition ", pk, out);
        struct deletion deleted = DELETION_NONE;
        for (struct op op;;) {
            assert_int_equal(op_next(&ops, &op), OK);
            if (op.kind == OP_END)
                break;
            if (op.kind == OP_PARTITION_DELETION)
                deleted = op.deletion;
            // Of no effect, and storage's answers leave it out.
            if (op.kind == OP_RANGE_TOMBSTONE && !deletion_supersedes(op.deletion, deleted))
                continue;
            buf_put_str(out, "\n  ");
            if (op.kind == OP_PARTITION_DELETION || op.kind == OP_RANGE_TOMBSTONE) {
                buf_printf(out, "deleted %ld/%ld ", (long)op.deletion.timestamp,
                           (long)op.deletion.local_deletion_s);
                print_bytes("", op.kind == OP_RANGE_TOMBSTONE ? op.lower : BYTES_NULL, out);
                print_bytes("", op.kind == OP_RANGE_TOMBSTONE ? op.upper : BYTES_NULL, out);
            } else {
                if (op.kind == OP_ROW)
                    print_bytes("", op.ck, out);
                print_body(op.body, out);
            }
        }
        buf_put_str(out, "\n");
        result_leave(&it, &ops);
    }
    assert_false(it.cur.bad);
}
