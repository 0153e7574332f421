#include "tests/unit/repair/repair_cluster.h"

#include "cql/data/atom_hash.h"
#include "cql/data/reconcile.h"
#include "cql/schema/change.h"
#include "storage/level/entry_times.h"
#include "storage/token_map.h"
#include "tests/unit/data/mutation_result.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum event_kind { EVENT_REQUEST, EVENT_REPLY, EVENT_TASK };

struct cluster_event {
    enum event_kind kind;
    int64_t at_us;
    size_t session, replica;
    uint32_t slot;
    bool is_write;
    err_t err;
    struct buf body;
    /* TASK */
    struct uuid id;
    enum repair_ask_kind task;
    struct repair_range *ranges;
    size_t ranges_count;
};

/* --- Partitions ------------------------------------------------------------------------------- */

static size_t lower_bound(const struct cluster_replica *r, struct token token, struct bytes pk)
{
    size_t low = 0, high = r->count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        const struct cluster_partition *p = &r->parts[mid];
        if (partition_compare(p->token, p->pk, token, pk) < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

static struct cluster_partition *part_find(const struct cluster_replica *r, struct bytes pk)
{
    struct token t = token_of_key(pk);
    size_t i = lower_bound(r, t, pk);
    return i < r->count && bytes_equal(r->parts[i].pk, pk) ? &r->parts[i] : NULL;
}

static void set_slice(struct cluster_partition *p, struct buf slice)
{
    buf_free(&p->slice);
    p->slice = slice;
    struct result_iter it = result_iter(buf_bytes(&slice));
    struct cur ops;
    if (slice.n)
        assert_true(result_next(&it, &p->pk, &ops));
}

static void part_remove(struct cluster_replica *r, struct cluster_partition *p)
{
    buf_free(&p->slice);
    size_t i = (size_t)(p - r->parts);
    memmove(p, p + 1, (r->count - i - 1) * sizeof *p);
    r->count--;
}

static void apply_slice(struct cluster *w, struct cluster_replica *r, struct bytes pk,
                        struct bytes slice)
{
    struct token token = token_of_key(pk);
    size_t i = lower_bound(r, token, pk);
    if (i == r->count || !bytes_equal(r->parts[i].pk, pk)) {
        if (r->count == r->cap) {
            r->cap = r->cap ? 2 * r->cap : 64;
            r->parts = realloc(r->parts, r->cap * sizeof *r->parts);
            assert_non_null(r->parts);
        }
        memmove(&r->parts[i + 1], &r->parts[i], (r->count - i) * sizeof *r->parts);
        r->count++;
        r->parts[i] = (struct cluster_partition){.token = token};
    }
    struct bytes both[] = {buf_bytes(&r->parts[i].slice), slice};
    struct buf merged = {0};
    assert_int_equal(result_merge(both, 2, &w->cmd, &merged), OK);
    set_slice(&r->parts[i], merged);
    if (r->leaf_valid)
        r->leaf_valid[tree_leaf(token)] = 0;
    if (merged.n == 0)
        part_remove(r, &r->parts[i]);
}

void cluster_flush(struct cluster *w, size_t replica)
{
    struct cluster_replica *r = &w->replicas[replica];
    for (size_t i = 0; i < r->mem_count; i++) {
        struct buf slice = {0};
        struct bytes pk = put_mutation_result(buf_bytes(&r->mem[i]), &slice);
        apply_slice(w, r, pk, buf_bytes(&slice));
        buf_free(&slice);
        buf_free(&r->mem[i]);
    }
    r->mem_count = 0;
}

static void write_to(struct cluster *w, struct cluster_replica *r, struct bytes mutation)
{
    (void)w;
    if ((r->mem_count & (r->mem_count - 1)) == 0)
        r->mem = realloc(r->mem, (2 * r->mem_count + 1) * sizeof *r->mem);
    assert_non_null(r->mem);
    r->mem[r->mem_count] = (struct buf){0};
    buf_put_bytes(&r->mem[r->mem_count++], mutation);
}

void cluster_put(struct cluster *w, size_t replica, struct bytes pk, struct bytes ops, bool flushed)
{
    struct buf m = {0};
    mutation_begin(&m, w->table, w->now.wall, pk);
    buf_put_bytes(&m, ops);
    write_to(w, &w->replicas[replica], buf_bytes(&m));
    if (flushed)
        cluster_flush(w, replica);
    buf_free(&m);
}

/* --- Random data ------------------------------------------------------------------------------ */

static uint64_t below(struct cluster *w, uint64_t n)
{
    return prng_below(&w->random, n);
}

static int64_t now_s(const struct cluster *w)
{
    return wall_s(w->now.wall);
}

static int64_t random_timestamp(struct cluster *w)
{
    return w->now.wall.us - (int64_t)below(w, 50);
}

static struct deletion random_deletion(struct cluster *w)
{
    return (struct deletion){random_timestamp(w), now_s(w) - (int64_t)below(w, 3)};
}

static void random_cell(struct cluster *w, struct row_builder *b, uint32_t column, bool path)
{
    static const char *const paths[] = {"p", "q", "r"};
    static const char *const values[] = {"", "x", "xy", "a longer value"};
    struct cell c = {.column_id = column,
                     .timestamp = random_timestamp(w),
                     .local_deletion_s = LOCAL_DELETION_NEVER};
    if (path) {
        c.flags |= CELL_HAS_PATH;
        c.path = bytes_str(paths[below(w, 3)]);
    }
    uint64_t kind = below(w, 6);
    if (kind == 0) {
        c.flags |= CELL_TOMBSTONE;
        c.local_deletion_s = now_s(w) - (int64_t)below(w, 3);
    } else {
        c.value = bytes_str(values[below(w, 4)]);
        if (below(w, 3) == 0) {
            c.flags |= CELL_FORM;
            c.form = bytes_str("\x03");
        }
        if (kind == 1) {
            c.flags |= CELL_EXPIRING;
            c.ttl = 10 + (int32_t)below(w, 100);
            c.local_deletion_s = now_s(w) - 2 + (int64_t)below(w, 4);
        }
    }
    row_put_cell(b, &c);
}

static void random_body(struct cluster *w, struct buf *out)
{
    struct row_builder b;
    struct liveness marker = LIVENESS_NONE;
    uint64_t kind = below(w, 9);
    if (kind == 0) {
        row_begin(&b, out, random_timestamp(w), LIVENESS_NONE, random_deletion(w));
        return;
    }
    if (kind == 1) {
        struct deletion d = random_deletion(w);
        row_begin(&b, out, random_timestamp(w), LIVENESS_NONE, DELETION_NONE);
        row_put_cell(&b, &(struct cell){.column_id = 9,
                                        .flags = CELL_COMPLEX_DELETION,
                                        .timestamp = d.timestamp,
                                        .local_deletion_s = d.local_deletion_s});
        return;
    }
    if (kind < 5)
        marker.timestamp = random_timestamp(w);
    if (kind == 3)
        marker.form = (const uint8_t *)"\1\3";
    if (kind == 2) {
        marker.ttl = 10 + (int32_t)below(w, 100);
        marker.local_deletion_s = now_s(w) - 2 + (int64_t)below(w, 4);
    }
    row_begin(&b, out, random_timestamp(w), marker, DELETION_NONE);
    random_cell(w, &b, 4 + (uint32_t)below(w, 3), false);
    if (below(w, 3) == 0)
        random_cell(w, &b, 9, true);
}

static void random_ops(struct cluster *w, struct buf *out)
{
    static const char *const bounds[] = {"", "a", "b", "c", "d", "e", "f", "g", "\xff"};
    struct buf body = {0};
    uint64_t kind = below(w, 12);
    if (kind == 0) {
        op_put_partition_deletion(out, random_deletion(w));
    } else if (kind < 3) {
        random_body(w, &body);
        op_put_static_row(out, buf_bytes(&body));
    } else if (kind < 5) {
        uint64_t lower = below(w, 8), upper = lower + 1 + below(w, 8 - lower);
        op_put_range_tombstone(out, bytes_str(bounds[lower]), bytes_str(bounds[upper]),
                               random_deletion(w));
    } else {
        char ck[8];
        snprintf(ck, sizeof ck, "%c%u", 'a' + (char)below(w, 7), (unsigned)below(w, 3));
        random_body(w, &body);
        op_put_row(out, bytes_str(ck), buf_bytes(&body));
    }
    buf_free(&body);
}

static void expect_also(struct cluster *w, struct bytes pk, struct bytes ops)
{
    struct buf slice = {0}, merged = {0};
    result_begin_partition(&slice, pk);
    buf_put_bytes(&slice, ops);
    op_put_end(&slice);
    struct bytes both[] = {buf_bytes(&w->expected), buf_bytes(&slice)};
    assert_int_equal(result_merge(both, 2, &w->cmd, &merged), OK);
    buf_free(&w->expected);
    w->expected = merged;
    buf_free(&slice);
}

void cluster_random_write(struct cluster *w, uint32_t percent, bool flushed)
{
    struct buf ops = {0};
    char pk[16];
    /* A few partitions have much, many a little. */
    snprintf(pk, sizeof pk, "key%u", (unsigned)below(w, below(w, 3) ? 8 : 200));
    random_ops(w, &ops);
    bool any = false;
    for (size_t i = 0; i < w->replicas_count; i++)
        if (below(w, 100) < percent || (!any && i + 1 == w->replicas_count)) {
            cluster_put(w, i, bytes_str(pk), buf_bytes(&ops), flushed);
            any = true;
        }
    if (w->track)
        expect_also(w, bytes_str(pk), buf_bytes(&ops));
    if (w->keeps_writes) {
        buf_lstr(&w->kept, bytes_str(pk));
        buf_lstr(&w->kept, buf_bytes(&ops));
    }
    buf_free(&ops);
}

void cluster_deliver_kept(struct cluster *w)
{
    for (struct cur c = cur_of(buf_bytes(&w->kept)); !cur_at_end(&c);) {
        struct bytes pk = cur_lstr(&c), ops = cur_lstr(&c);
        for (size_t i = 0; i < w->replicas_count; i++)
            cluster_put(w, i, pk, ops, true);
    }
    buf_free(&w->kept);
}

void cluster_random_fill(struct cluster *w, size_t mutations, uint32_t percent)
{
    for (size_t i = 0; i < mutations; i++)
        cluster_random_write(w, percent, below(w, 2));
}

/* --- What a shard is asked -------------------------------------------------------------------- */

static bool damaged(const struct cluster_replica *r, struct bytes pk, uint8_t kind, struct bytes ck)
{
    for (size_t i = 0; i < r->damage_count; i++) {
        const struct cluster_damage *d = &r->damage[i];
        if (d->kind == kind && bytes_equal(buf_bytes(&d->pk), pk) &&
            bytes_equal(buf_bytes(&d->ck), ck))
            return true;
    }
    return false;
}

static uint8_t kind_of(const struct op *op, struct bytes *ck)
{
    *ck = bytes_of("", 0);
    switch (op->kind) {
    case OP_PARTITION_DELETION: return LEVEL_HEADER;
    case OP_STATIC_ROW: return LEVEL_STATIC;
    case OP_RANGE_TOMBSTONE: *ck = op->lower; return LEVEL_RANGE;
    default: *ck = op->ck; return LEVEL_ROW;
    }
}

/* The sum of an entry's atoms behind the horizon; false: it has none. */
static bool op_sum(const struct cluster *w, struct bytes pk, const struct op *op, int64_t horizon_s,
                   struct tree_sum *out)
{
    struct bucket_sums sums = {.rule = table_buckets(w->table)};
    struct bytes ck;
    uint8_t kind = kind_of(op, &ck);
    struct atom_partition p = atom_partition_of(&w->table->id, pk);
    struct atom_entry e = atom_entry_of(&p, kind, ck);
    if (op->kind == OP_PARTITION_DELETION)
        atom_sum_deletion(&sums, &e, op->deletion, BYTES_NULL, false);
    else if (op->kind == OP_RANGE_TOMBSTONE)
        atom_sum_deletion(&sums, &e, op->deletion, op->upper, false);
    else
        assert_int_equal(atom_sum_body(&sums, &e, op->body, false, NULL, NULL), OK);
    *out = (struct tree_sum){0};
    bool any = bucket_sums_total(&sums, horizon_s, out);
    bucket_sums_free(&sums);
    return any;
}

typedef void visit(void *ctx, const struct tree_entry *e, const struct op *op, struct tree_sum sum);

/* Visits damaged entries of the partition behind `after` and before `before` (either may be
 * NULL). */
static void visit_damaged(struct cluster_replica *r, struct bytes pk,
                          const struct tree_entry *after, const struct tree_entry *before,
                          visit *to, void *ctx)
{
    struct tree_entry last, least;
    bool has_last = after != NULL, found;
    if (after)
        last = *after;
    do {
        found = false;
        for (size_t i = 0; i < r->damage_count; i++) {
            struct cluster_damage *d = &r->damage[i];
            struct tree_entry e = {.token = token_of_key(pk),
                                   .pk = pk,
                                   .kind = d->kind,
                                   .damaged = true,
                                   .ck = buf_bytes(&d->ck)};
            if (!bytes_equal(buf_bytes(&d->pk), pk) ||
                (has_last && tree_entry_compare(&e, &last) <= 0) ||
                (before && tree_entry_compare(&e, before) >= 0) ||
                (found && tree_entry_compare(&e, &least) >= 0))
                continue;
            least = e;
            found = true;
        }
        if (found)
            to(ctx, &least, NULL, (struct tree_sum){.low = 1000 + r->member, .high = r->member});
        last = least;
        has_last = true;
    } while (found);
}

/* Entries of one partition, damaged ones among them, in order. */
static void visit_partition(struct cluster *w, struct cluster_replica *r, size_t index,
                            int64_t horizon_s, visit *to, void *ctx)
{
    const struct cluster_partition *p = &r->parts[index];
    struct result_iter it = result_iter(buf_bytes(&p->slice));
    struct tree_entry last;
    bool has_last = false;
    struct bytes pk;
    struct cur ops;
    struct op op;
    assert_true(result_next(&it, &pk, &ops));
    while (op_next(&ops, &op) == OK && op.kind != OP_END) {
        struct tree_entry e = {.token = p->token, .pk = p->pk};
        struct tree_sum sum;
        e.kind = kind_of(&op, &e.ck);
        visit_damaged(r, p->pk, has_last ? &last : NULL, &e, to, ctx);
        e.damaged = damaged(r, p->pk, e.kind, e.ck);
        bool any = op_sum(w, p->pk, &op, horizon_s, &sum);
        e.hash = tree_entry_hash(sum, ALL_ENTRIES);
        if (e.damaged) {
            e.hash = 0;
            sum = (struct tree_sum){.low = 1000 + r->member, .high = r->member};
        }
        if (any || e.damaged)
            to(ctx, &e, &op, sum);
        last = e;
        has_last = true;
    }
    visit_damaged(r, p->pk, has_last ? &last : NULL, NULL, to, ctx);
}

static void visit_range(struct cluster *w, struct cluster_replica *r, struct token after,
                        struct token to, int64_t horizon_s, visit *visit_one, void *ctx)
{
    size_t i = lower_bound(r, (struct token){after.value + 1}, bytes_of("", 0));
    for (; i < r->count && r->parts[i].token.value <= to.value; i++)
        visit_partition(w, r, i, horizon_s, visit_one, ctx);
}

static void add_sum(void *ctx, const struct tree_entry *e, const struct op *op, struct tree_sum sum)
{
    (void)e;
    (void)op;
    tree_sum_add(ctx, sum);
}

static struct tree_sum leaf_sum(struct cluster *w, struct cluster_replica *r, uint32_t leaf,
                                int64_t horizon_s)
{
    if (r->leaf == NULL) {
        r->leaf = calloc(TREE_LEAVES, sizeof *r->leaf);
        r->leaf_valid = calloc(TREE_LEAVES, 1);
    }
    if (r->sums_horizon_s != horizon_s)
        memset(r->leaf_valid, 0, TREE_LEAVES);
    r->sums_horizon_s = horizon_s;
    if (!r->leaf_valid[leaf]) {
        r->leaf[leaf] = (struct tree_sum){0};
        visit_range(w, r, tree_leaf_after(leaf), tree_leaf_last(leaf), horizon_s, add_sum,
                    &r->leaf[leaf]);
        r->leaf_valid[leaf] = 1;
    }
    struct tree_sum s = r->leaf[leaf];
    if (r->leaf_wrong)
        tree_sum_add(&s, (struct tree_sum){.low = r->leaf_wrong[leaf]});
    return s;
}

static struct tree_sum range_sum(struct cluster *w, struct cluster_replica *r, struct token after,
                                 struct token to, int64_t horizon_s)
{
    struct tree_sum sum = {0};
    size_t next = lower_bound(r, after, bytes_of("", 0));
    while (after.value < to.value) {
        while (next < r->count && r->parts[next].token.value <= after.value)
            next++;
        /* Empty leaves add nothing, and most are empty. */
        if (r->leaf_wrong == NULL) {
            if (next == r->count || r->parts[next].token.value > to.value)
                break;
            struct token before = tree_leaf_after(tree_leaf(r->parts[next].token));
            after = before.value > after.value ? before : after;
        }
        uint32_t leaf = tree_leaf((struct token){after.value + 1});
        struct token last = tree_leaf_last(leaf);
        if (after.value == tree_leaf_after(leaf).value && last.value <= to.value) {
            tree_sum_add(&sum, leaf_sum(w, r, leaf, horizon_s));
        } else {
            last = last.value < to.value ? last : to;
            visit_range(w, r, after, last, horizon_s, add_sum, &sum);
        }
        after = last;
    }
    return sum;
}

static bool is_recent(const struct tree_entry *e, const struct op *op, int64_t since_us)
{
    if (e->damaged)
        return false;
    return since_us <= (e->kind == LEVEL_HEADER || e->kind == LEVEL_RANGE
                            ? op->deletion.timestamp
                            : entry_stamp((enum level_kind)e->kind, op->body));
}

struct listing {
    int64_t since_us;
    struct prng *misses; /* if set, it leaves out entries at random */
    struct buf *out;
    size_t bytes_max;
    struct tree_entry last, from;
    bool any, has_from, more;
    struct buf *position;
};

static void list_entry(void *ctx, const struct tree_entry *e, const struct op *op,
                       struct tree_sum sum)
{
    struct listing *l = ctx;
    struct tree_entry recent = *e;
    if (l->since_us && !is_recent(e, op, l->since_us))
        return;
    recent.hash = sum.low;
    e = l->since_us ? &recent : e;
    if (l->misses && prng_below(l->misses, 4) == 0)
        return;
    if (l->more || (l->has_from && tree_entry_compare(e, &l->from) <= 0))
        return;
    if (l->any && l->out->n >= l->bytes_max) {
        l->more = true;
        tree_entry_put(l->position, NULL, &l->last);
        return;
    }
    tree_entry_put(l->out, l->any ? &l->last : NULL, e);
    l->last = *e;
    l->any = true;
}

static void ask_entries(struct cluster *w, struct cluster_replica *r, const struct repair_ask *ask,
                        struct repair_answer *a, struct buf *out, struct buf *position)
{
    struct listing l = {.since_us = ask->recent.since_us,
                        .misses = ask->recent.leaps && w->leaps_miss ? &w->random : NULL,
                        .out = out,
                        .bytes_max = ask->bytes_max,
                        .position = position};
    struct token after = ask->after;
    if (ask->position.n) {
        struct tree_entry_iter it = {.cur = cur_of(ask->position)};
        l.has_from = tree_entry_next(&it, &l.from);
        if (!l.has_from) {
            a->err = ERR_CORRUPT;
            return;
        }
        after.value = l.from.token.value - 1;
    }
    for (size_t i = 0; i < ask->ranges_count && !l.more; i++) {
        const struct repair_range *x = &ask->ranges[i];
        struct token from = x->after.value > after.value ? x->after : after;
        struct token to = {x->to.value - (w->forgets_last_token && i + 1 == ask->ranges_count)};
        if (from.value < to.value)
            visit_range(w, r, from, to, ask->horizon_s, list_entry, &l);
    }
    a->more = l.more;
    a->bytes = buf_bytes(out);
    a->position = buf_bytes(position);
}

struct fetch {
    struct cluster *w;
    const struct tree_entry *key;
    int64_t horizon_s;
    struct buf *out;
    bool found;
};

static void clean_body(struct cluster *w, struct bytes body, int64_t horizon_s, struct buf *out,
                       bool *empty)
{
    struct row_filter f = {
        .now_s = now_s(w), .horizon_s = horizon_s, .buckets = table_buckets(w->table)};
    assert_int_equal(row_clean(body, &f, out, empty), OK);
}

static void fetch_entry(void *ctx, const struct tree_entry *e, const struct op *op,
                        struct tree_sum sum)
{
    struct fetch *f = ctx;
    (void)sum;
    if (e->damaged || tree_entry_compare(e, f->key) != 0 ||
        (f->w->sends_no_tombstones && (e->kind == LEVEL_HEADER || e->kind == LEVEL_RANGE)))
        return;
    struct buf body = {0};
    bool empty;
    f->found = true;
    switch (op->kind) {
    case OP_PARTITION_DELETION: op_put_partition_deletion(f->out, op->deletion); break;
    case OP_RANGE_TOMBSTONE:
        op_put_range_tombstone(f->out, op->lower, op->upper, op->deletion);
        break;
    default:
        clean_body(f->w, op->body, f->horizon_s, &body, &empty);
        assert_false(empty);
        if (op->kind == OP_ROW)
            op_put_row(f->out, op->ck, buf_bytes(&body));
        else
            op_put_static_row(f->out, buf_bytes(&body));
    }
    buf_free(&body);
}

static void ask_rows(struct cluster *w, struct cluster_replica *r, const struct repair_ask *ask,
                     struct repair_answer *a, struct buf *out)
{
    const struct cluster_partition *p = part_find(r, ask->pk);
    while (a->done < ask->keys_count && (a->done == 0 || out->n < ask->bytes_max)) {
        struct fetch f = {w, &ask->keys[a->done], ask->horizon_s, out, false};
        if (p)
            visit_partition(w, r, (size_t)(p - r->parts), ask->horizon_s, fetch_entry, &f);
        if (!f.found)
            op_put_end(out);
        a->done++;
    }
    a->bytes = buf_bytes(out);
}

/* As shards have it: one part after another, of which the second has nothing. */
enum { PARTS = 5, EMPTY_PART = 1 };

static uint16_t part_of(struct token t)
{
    uint16_t part = (uint16_t)((uint64_t)t.value % (PARTS - 1));
    return part < EMPTY_PART ? part : part + 1;
}

struct bulk {
    uint16_t part;
    struct cluster *w;
    int64_t horizon_s;
    struct repair_answer *a;
    size_t bytes_max;
    struct tree_entry from, last;
    bool has_from;
    struct buf *out;
};

/* A mutation each. */
static void bulk_entry(void *ctx, const struct tree_entry *e, const struct op *op,
                       struct tree_sum sum)
{
    struct bulk *b = ctx;
    if (b->a->more || part_of(e->token) != b->part ||
        (b->has_from && tree_entry_compare(e, &b->from) <= 0))
        return;
    if (b->out->n >= b->bytes_max) {
        b->a->more = true;
        return;
    }
    if (e->damaged) {
        b->a->err = ERR_CORRUPT;
        return;
    }
    struct fetch f = {b->w, e, b->horizon_s, b->out, false};
    size_t start = b->out->n;
    buf_be32(b->out, 0);
    mutation_begin(b->out, b->w->table, b->w->now.wall, e->pk);
    fetch_entry(&f, e, op, sum);
    store_be32(b->out->p + start, (uint32_t)(b->out->n - start - 4));
    b->last = *e;
    b->a->done++;
}

static void ask_leaves(struct cluster *w, struct cluster_replica *r, const struct repair_ask *ask,
                       struct repair_answer *a, struct buf *out, struct buf *position)
{
    enum { ANSWER_BYTES = 32 << 10 }; /* so that small tables take several answers */
    size_t bytes_max = ask->bytes_max < ANSWER_BYTES ? ask->bytes_max : ANSWER_BYTES;
    struct bulk b = {
        .w = w, .horizon_s = ask->horizon_s, .a = a, .bytes_max = bytes_max, .out = out};
    struct cur c = cur_of(ask->position);
    b.part = c.p == c.end ? 0 : cur_be16(&c);
    b.part += b.part == EMPTY_PART;
    struct tree_entry_iter it = {.cur = c};
    b.has_from = tree_entry_next(&it, &b.from);
    for (size_t i = 0; i < ask->ranges_count && !a->more; i++)
        visit_range(w, r, ask->ranges[i].after, ask->ranges[i].to, ask->horizon_s, bulk_entry, &b);
    uint16_t next = b.part + 1;
    next += next == EMPTY_PART;
    if (a->more) {
        buf_be16(position, b.part);
        tree_entry_put(position, NULL, &b.last);
    } else if (next < PARTS) {
        a->more = true;
        buf_be16(position, next);
    }
    a->bytes = buf_bytes(out);
    a->position = buf_bytes(position);
}

static void ask_take(struct cluster *w, struct cluster_replica *r, const struct repair_ask *ask,
                     struct repair_answer *a)
{
    struct cur c = cur_of(ask->mutations);
    while (!cur_at_end(&c) && a->err == OK) {
        struct bytes one = cur_take(&c, cur_be32(&c));
        a->err = cur_ok(&c) ? mutation_validate(one) : ERR_CORRUPT;
        if (a->err == OK)
            write_to(w, r, one);
    }
}

static void ask_heal(struct cluster_replica *r, const struct repair_ask *ask)
{
    for (size_t k = 0; k < ask->keys_count; k++)
        for (size_t i = 0; i < r->damage_count; i++) {
            struct cluster_damage *d = &r->damage[i];
            if (d->kind != ask->keys[k].kind || !bytes_equal(buf_bytes(&d->pk), ask->pk) ||
                !bytes_equal(buf_bytes(&d->ck), ask->keys[k].ck))
                continue;
            buf_free(&d->pk);
            buf_free(&d->ck);
            *d = r->damage[--r->damage_count];
            r->heals++;
            break;
        }
    if (r->leaf_valid)
        r->leaf_valid[tree_leaf(ask->token)] = 0;
}

static void ask(struct cluster *w, struct cluster_replica *r, const struct repair_ask *ask,
                struct repair_answer *a, struct buf *bytes, struct buf *position,
                struct tree_sum *sums)
{
    *a = (struct repair_answer){.err = OK};
    if (w->on_ask)
        w->on_ask(w, (size_t)(r - w->replicas), ask);
    r->asked[ask->kind]++;
    switch (ask->kind) {
    case ASK_SUMS:
        for (size_t i = 0; i + 1 < ask->bounds_count; i++)
            sums[i] = range_sum(w, r, ask->bounds[i], ask->bounds[i + 1], ask->horizon_s);
        a->sums = sums;
        break;
    case ASK_RANGE_SUMS:
        for (size_t i = 0; i < ask->ranges_count; i++)
            sums[i] = range_sum(w, r, ask->ranges[i].after, ask->ranges[i].to, ask->horizon_s);
        a->sums = sums;
        break;
    case ASK_ENTRIES: ask_entries(w, r, ask, a, bytes, position); break;
    case ASK_ROWS: ask_rows(w, r, ask, a, bytes); break;
    case ASK_LEAVES: ask_leaves(w, r, ask, a, bytes, position); break;
    case ASK_TAKE: ask_take(w, r, ask, a); break;
    case ASK_HEAL: ask_heal(r, ask); break;
    case ASK_HOLD: r->holds++; break;
    case ASK_REPAIRED:
        if (r->has_full_disk)
            a->err = ERR_DISK_FULL;
        else
            r->frozen_fact_s = ask->frozen_s;
        break;
    case ASK_RELEASE: r->holds = 0; break;
    case ASK_DAMAGE: {
        struct token_set hole = token_set_of((struct token){0}, (struct token){r->has_late_hole});
        for (int i = 0; i < 3; i++)
            token_set_put(bytes, &hole);
        token_set_free(&hole);
        a->bytes = buf_bytes(bytes);
        break;
    }
    default: fail_msg("an ask of kind %d takes long", ask->kind);
    }
}

/* --- Damage, purge ---------------------------------------------------------------------------- */

struct nth {
    uint64_t left;
    bool found;
    struct tree_entry e;
};

static void count_down(void *ctx, const struct tree_entry *e, const struct op *op,
                       struct tree_sum sum)
{
    struct nth *n = ctx;
    (void)op;
    (void)sum;
    if (n->left-- == 0) {
        n->e = *e;
        n->found = true;
    }
}

static void drop_entry(struct cluster_replica *r, const struct tree_entry *e)
{
    struct cluster_partition *p = part_find(r, e->pk);
    struct result_iter it = result_iter(buf_bytes(&p->slice));
    struct buf slice = {0};
    struct bytes pk, ck;
    struct cur ops;
    struct op op;
    assert_true(result_next(&it, &pk, &ops));
    result_begin_partition(&slice, pk);
    for (const uint8_t *from = ops.p; op_next(&ops, &op) == OK && op.kind != OP_END; from = ops.p)
        if (kind_of(&op, &ck) != e->kind || !bytes_equal(ck, e->ck))
            buf_put(&slice, from, (size_t)(ops.p - from));
    op_put_end(&slice);
    set_slice(p, slice);
}

/* What was under the key is gone; the key says that it is damaged. */
bool cluster_damage(struct cluster *w, size_t replica, uint64_t nth)
{
    struct cluster_replica *r = &w->replicas[replica];
    struct nth n = {.left = UINT64_MAX};
    visit_range(w, r, TOKEN_MIN, TOKEN_MAX, INT64_MIN, count_down, &n);
    uint64_t count = UINT64_MAX - n.left;
    if (count == 0)
        return false;
    n = (struct nth){.left = nth % count};
    visit_range(w, r, TOKEN_MIN, TOKEN_MAX, INT64_MIN, count_down, &n);
    assert_true(n.found);
    if (n.e.damaged)
        return true;
    if ((r->damage_count & (r->damage_count - 1)) == 0)
        r->damage = realloc(r->damage, (2 * r->damage_count + 1) * sizeof *r->damage);
    struct cluster_damage *d = &r->damage[r->damage_count++];
    *d = (struct cluster_damage){.kind = n.e.kind};
    buf_put_bytes(&d->pk, n.e.pk);
    buf_put_bytes(&d->ck, n.e.ck);
    if (r->leaf_valid)
        r->leaf_valid[tree_leaf(n.e.token)] = 0;
    n.e.ck = buf_bytes(&d->ck);
    n.e.pk = buf_bytes(&d->pk);
    drop_entry(r, &n.e);
    return true;
}

size_t cluster_damaged(const struct cluster *w)
{
    size_t n = 0;
    for (size_t i = 0; i < w->replicas_count; i++)
        n += w->replicas[i].damage_count;
    return n;
}

void cluster_purge(struct cluster *w, size_t replica, int64_t horizon_s)
{
    struct cluster_replica *r = &w->replicas[replica];
    for (size_t i = 0; i < r->count; i++) {
        struct cluster_partition *p = &r->parts[i];
        struct result_iter it = result_iter(buf_bytes(&p->slice));
        struct buf slice = {0}, body = {0};
        struct bytes pk;
        struct cur ops;
        struct op op;
        bool any = false;
        assert_true(result_next(&it, &pk, &ops));
        result_begin_partition(&slice, pk);
        while (op_next(&ops, &op) == OK && op.kind != OP_END) {
            size_t before = slice.n;
            bool empty;
            body.n = 0;
            if (op.kind == OP_ROW || op.kind == OP_STATIC_ROW) {
                clean_body(w, op.body, horizon_s, &body, &empty);
                if (!empty && op.kind == OP_ROW)
                    op_put_row(&slice, op.ck, buf_bytes(&body));
                else if (!empty)
                    op_put_static_row(&slice, buf_bytes(&body));
            } else if (!bucket_is_purgeable(op.deletion.local_deletion_s, 0,
                                            table_buckets(w->table), horizon_s)) {
                if (op.kind == OP_RANGE_TOMBSTONE)
                    op_put_range_tombstone(&slice, op.lower, op.upper, op.deletion);
                else
                    op_put_partition_deletion(&slice, op.deletion);
            }
            any |= slice.n > before;
        }
        op_put_end(&slice);
        buf_free(&body);
        if (r->leaf_valid)
            r->leaf_valid[tree_leaf(p->token)] = 0;
        if (any) {
            set_slice(p, slice);
        } else {
            buf_free(&slice);
            part_remove(r, p);
            i--;
        }
    }
}

/* --- Messages --------------------------------------------------------------------------------- */

static int64_t latency(struct cluster *w)
{
    return 1 + (int64_t)below(w, (uint64_t)w->latency_us_max);
}

/* To a replica of another datacenter, and back from there. */
static int64_t way(struct cluster *w, size_t session, size_t replica)
{
    return latency(w) + (w->far[session % w->replicas_count] != w->far[replica] ? w->far_us : 0);
}

static struct cluster_event *event_new(struct cluster *w, enum event_kind kind, int64_t in_us)
{
    if (w->events_count == w->events_cap) {
        w->events_cap = w->events_cap ? 2 * w->events_cap : 64;
        w->events = realloc(w->events, w->events_cap * sizeof *w->events);
        assert_non_null(w->events);
    }
    struct cluster_event *e = &w->events[w->events_count++];
    *e = (struct cluster_event){.kind = kind, .at_us = w->now.mono.us + in_us};
    return e;
}

static size_t replica_of(const struct cluster *w, uint16_t member)
{
    for (size_t i = 0; i < w->replicas_count; i++)
        if (w->replicas[i].member == member)
            return i;
    fail_msg("no member %u", member);
    return 0;
}

static void reply_later(struct cluster *w, const struct cluster_event *to, int64_t in_us, err_t err,
                        struct bytes body)
{
    struct cluster_event *e = event_new(w, EVENT_REPLY, in_us);
    e->session = to->session;
    e->slot = to->slot;
    e->replica = to->replica;
    e->err = err;
    if (err == OK)
        buf_put_bytes(&e->body, body);
}

static void begin_task(struct cluster *w, size_t replica, const struct repair_ask *a)
{
    struct cluster_event *e = event_new(w, EVENT_TASK, 1 + (int64_t)below(w, 50000));
    e->replica = replica;
    e->id = a->session;
    e->task = a->kind;
    e->ranges_count = a->ranges_count;
    e->ranges = malloc((a->ranges_count + 1) * sizeof *e->ranges);
    if (a->ranges_count)
        memcpy(e->ranges, a->ranges, a->ranges_count * sizeof *e->ranges);
}

static void deliver(struct cluster *w, struct cluster_event *e)
{
    struct cluster_replica *r = &w->replicas[e->replica];
    struct repair_ask a;
    struct buf reply = {0}, bytes = {0}, position = {0};
    struct tree_sum sums[REPAIR_SUMS_MAX];
    err_t err = OK;
    int64_t back = way(w, e->session, e->replica);
    w->delivered++;
    if (w->on_message)
        w->on_message(w);
    if (r->down || prng_below(&w->random, 1000) < w->loss_permille) {
        reply_later(w, e, r->down ? 1000 : back, ERR_LOST, BYTES_NULL);
        return;
    }
    if (e->is_write) {
        assert_int_equal(mutation_validate(buf_bytes(&e->body)), OK);
        write_to(w, r, buf_bytes(&e->body));
        reply_later(w, e, back, OK, BYTES_NULL);
        return;
    }
    uint16_t from = w->replicas[e->session % w->replicas_count].member;
    enum repair_step step = repair_replica_request(r->machine, w->now, from, w->schema,
                                                   buf_bytes(&e->body), &a, &err, &reply);
    if (step == REPLICA_START)
        begin_task(w, e->replica, &a);
    if (step == REPLICA_ASK) {
        struct repair_answer answer;
        ask(w, r, &a, &answer, &bytes, &position, sums);
        repair_replica_answer(&a, &answer, &reply);
        err = answer.err;
    }
    if (w->mangle && err == OK)
        w->mangle(w, e->replica, step == REPLICA_ASK ? a.kind : ASK_FLUSH, &reply);
    reply_later(w, e, back, err, buf_bytes(&reply));
    buf_free(&reply);
    buf_free(&bytes);
    buf_free(&position);
}

static void task_done(struct cluster *w, struct cluster_event *e)
{
    struct cluster_replica *r = &w->replicas[e->replica];
    if (!r->down) {
        if (e->task == ASK_FLUSH) {
            cluster_flush(w, e->replica);
            r->flushes++;
        } else {
            r->checks++;
            for (size_t i = 0; i < e->ranges_count && r->leaf_wrong; i++)
                for (uint32_t l = tree_leaf((struct token){e->ranges[i].after.value + 1});
                     l <= tree_leaf(e->ranges[i].to); l++)
                    r->leaf_wrong[l] = 0;
        }
        repair_replica_finished(r->machine, &e->id, e->task, OK);
    }
    free(e->ranges);
}

/* A restore to a time would include a later write whose copy claims to be older. */
static void expect_created_now(const struct cluster *w, struct bytes mutation)
{
    struct mutation m;
    assert_int_equal(mutation_decode(mutation, &m), OK);
    assert_int_equal(m.created.us, w->now.wall.us);
}

static void send_all(struct cluster *w, size_t session)
{
    struct cluster_session *s = &w->sessions[session];
    struct repair_request q;
    if (s->machine == NULL || s->over)
        return;
    while (repair_session_next(s->machine, w->now, &q)) {
        struct cluster_event *e = event_new(w, EVENT_REQUEST, 0);
        e->session = session;
        e->slot = q.slot;
        e->replica = replica_of(w, q.participant);
        e->is_write = q.is_write;
        if (q.is_write)
            expect_created_now(w, q.body);
        buf_put_bytes(&e->body, q.body);
        e->at_us = w->now.mono.us + way(w, session, e->replica);
        s->requests++;
        if (e->replica != session % w->replicas_count)
            s->request_bytes += q.body.n;
    }
    if (repair_session_is_over(s->machine)) {
        s->over = true;
        repair_session_outcome(s->machine, &s->outcome);
    }
}

static void release_expired(struct cluster *w)
{
    struct repair_ask a;
    struct repair_answer answer;
    for (size_t i = 0; i < w->replicas_count; i++)
        while (repair_replica_expired(w->replicas[i].machine, w->now, &a))
            ask(w, &w->replicas[i], &a, &answer, NULL, NULL, NULL);
}

static int64_t next_us(const struct cluster *w)
{
    int64_t at = INT64_MAX;
    for (size_t i = 0; i < w->events_count; i++)
        if (w->events[i].at_us < at)
            at = w->events[i].at_us;
    for (size_t i = 0; i < w->sessions_count; i++)
        if (w->sessions[i].machine && !w->sessions[i].over) {
            int64_t d = repair_session_deadline(w->sessions[i].machine).us;
            at = d < at ? d : at;
        }
    for (size_t i = 0; i < w->replicas_count; i++) {
        int64_t d = repair_replica_deadline(w->replicas[i].machine).us;
        at = d < at ? d : at;
    }
    return at;
}

bool cluster_step(struct cluster *w)
{
    for (size_t i = 0; i < w->sessions_count; i++)
        send_all(w, i);
    release_expired(w);
    int64_t at = next_us(w);
    if (at == INT64_MAX)
        return false;
    if (at > w->now.mono.us) {
        w->now.wall.us += at - w->now.mono.us;
        w->now.mono.us = at;
    }
    for (size_t i = 0; i < w->events_count; i++)
        if (w->events[i].at_us <= w->now.mono.us) {
            struct cluster_event e = w->events[i];
            w->events[i] = w->events[--w->events_count];
            if (e.kind == EVENT_REQUEST) {
                deliver(w, &e);
            } else if (e.kind == EVENT_TASK) {
                task_done(w, &e);
            } else {
                struct cluster_session *s = &w->sessions[e.session];
                if (e.replica != e.session % w->replicas_count)
                    s->reply_bytes += e.body.n;
                repair_session_reply(s->machine, w->now, e.slot, e.err, buf_bytes(&e.body));
            }
            buf_free(&e.body);
            break;
        }
    return true;
}

static bool all_over(const struct cluster *w)
{
    for (size_t i = 0; i < w->sessions_count; i++)
        if (w->sessions[i].machine && !w->sessions[i].over)
            return false;
    return true;
}

void cluster_run(struct cluster *w)
{
    for (uint64_t steps = 0; !all_over(w); steps++) {
        if (steps > w->steps_max)
            fail_msg("it does not end");
        if (!cluster_step(w) && !all_over(w))
            fail_msg("a session waits for nothing");
    }
}

/* --- The cluster ------------------------------------------------------------------------------ */

static void make_table(struct cluster *w)
{
    struct fail f = {.arena = &w->arena};
    struct bytes dc = bytes_str("dc1");
    struct schema_env env = {.datacenters = &dc, .datacenters_count = 1, .nodes_count = 3};
    struct option_pair pairs[] = {{bytes_str("class"), bytes_str("SimpleStrategy")},
                                  {bytes_str("replication_factor"), bytes_str("3")}};
    struct schema_property property = {
        .name = bytes_str("replication"), .is_map = true, .map = {pairs, 2}};
    struct schema_properties with = {&property, 1};
    struct schema_change change = {0};
    struct schema *s = schema_initial();
    assert_int_equal(schema_create_keyspace(s, bytes_str("ks"), false, &with, &env, &change, &f),
                     OK);
    schema_unref(s);
    s = change.schema;
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {
        {bytes_str("p"), blob, false},
        {bytes_str("c"), blob, false},
        {bytes_str("s"), blob, true},
        {bytes_str("v1"), blob, false},
        {bytes_str("v2"), blob, false},
        {bytes_str("m"), type_map(&w->arena, blob, blob, false), false},
    };
    struct bytes pk = bytes_str("p"), ck = bytes_str("c");
    char gc_grace[16];
    snprintf(gc_grace, sizeof gc_grace, "%d", CLUSTER_GC_GRACE_S);
    struct schema_property grace = {.name = bytes_str("gc_grace_seconds"),
                                    .text = bytes_str(gc_grace)};
    struct schema_table_def def = {.keyspace = bytes_str("ks"),
                                   .name = bytes_str("t"),
                                   .columns = columns,
                                   .columns_count = 6,
                                   .pk = &pk,
                                   .pk_count = 1,
                                   .ck = &ck,
                                   .ck_count = 1,
                                   .with = {&grace, 1}};
    env.new_table_id = (struct uuid){{0xAB, 1}};
    change = (struct schema_change){0};
    assert_int_equal(schema_create_table(s, &def, &env, &change, &f), OK);
    schema_unref(s);
    w->schema = change.schema;
    w->table = schema_table(w->schema, bytes_str("ks"), bytes_str("t"));
    w->cmd = (struct read_command){.table = w->table, .is_range = true};
}

static int64_t horizon_of(void *ctx, const struct table *t, struct token after, struct token to,
                          int64_t *frozen_s)
{
    const struct cluster_replica *r = ctx;
    (void)t;
    (void)after;
    (void)to;
    *frozen_s = INT64_MIN;
    return r->horizon_s;
}

void cluster_restart(struct cluster *w, size_t replica)
{
    struct cluster_replica *r = &w->replicas[replica];
    repair_replica_free(r->machine);
    r->machine = repair_replica_new(
        &(struct repair_replica_options){.lease_us = 60000000, .sessions_max = 4});
    repair_replica_set_horizons(r->machine, horizon_of, r);
    r->holds = 0;
    r->down = false;
}

void cluster_init(struct cluster *w, uint64_t seed, size_t replicas)
{
    *w = (struct cluster){.now = {{1000000}, {1700000000ll * 1000000}},
                          .replicas_count = replicas,
                          .latency_us_max = 2000,
                          .steps_max = 2000000,
                          .track = true};
    prng_init(&w->random, seed);
    arena_init(&w->arena, 0);
    make_table(w);
    for (size_t i = 0; i < replicas; i++) {
        w->replicas[i].member = (uint16_t)(7 + 3 * i);
        w->replicas[i].horizon_s = INT64_MIN;
        cluster_restart(w, i);
    }
}

void cluster_session_free(struct cluster *w, size_t session)
{
    repair_session_free(w->sessions[session].machine);
    w->sessions[session].machine = NULL;
}

/* Its coordinator is gone: what comes back reaches nobody. */
void cluster_session_forget(struct cluster *w, size_t session)
{
    for (size_t i = 0; i < w->events_count;) {
        struct cluster_event *e = &w->events[i];
        if (e->kind != EVENT_TASK && e->session == session) {
            buf_free(&e->body);
            *e = w->events[--w->events_count];
        } else {
            i++;
        }
    }
    cluster_session_free(w, session);
}

void cluster_fill(struct cluster *w, size_t replica, struct bytes pk, struct bytes ops)
{
    (void)w;
    struct cluster_replica *r = &w->replicas[replica];
    if (r->count == r->cap) {
        r->cap = r->cap ? 2 * r->cap : 1024;
        r->parts = realloc(r->parts, r->cap * sizeof *r->parts);
        assert_non_null(r->parts);
    }
    struct buf slice = {0};
    struct cluster_partition *p = &r->parts[r->count++];
    *p = (struct cluster_partition){.token = token_of_key(pk)};
    result_begin_partition(&slice, pk);
    buf_put_bytes(&slice, ops);
    op_put_end(&slice);
    set_slice(p, slice);
}

static int part_compare(const void *a, const void *b)
{
    const struct cluster_partition *x = a, *y = b;
    return partition_compare(x->token, x->pk, y->token, y->pk);
}

void cluster_sort(struct cluster *w)
{
    for (size_t i = 0; i < w->replicas_count; i++)
        qsort(w->replicas[i].parts, w->replicas[i].count, sizeof *w->replicas[i].parts,
              part_compare);
}

void cluster_free(struct cluster *w)
{
    for (size_t i = 0; i < w->sessions_count; i++)
        cluster_session_free(w, i);
    for (size_t i = 0; i < w->events_count; i++) {
        buf_free(&w->events[i].body);
        free(w->events[i].ranges);
    }
    free(w->events);
    for (size_t i = 0; i < w->replicas_count; i++) {
        struct cluster_replica *r = &w->replicas[i];
        repair_replica_free(r->machine);
        for (size_t k = 0; k < r->count; k++)
            buf_free(&r->parts[k].slice);
        for (size_t k = 0; k < r->mem_count; k++)
            buf_free(&r->mem[k]);
        for (size_t k = 0; k < r->damage_count; k++) {
            buf_free(&r->damage[k].pk);
            buf_free(&r->damage[k].ck);
        }
        free(r->parts);
        free(r->mem);
        free(r->damage);
        free(r->leaf);
        free(r->leaf_valid);
        free(r->leaf_wrong);
    }
    buf_free(&w->expected);
    schema_unref(w->schema);
    arena_free(&w->arena);
}

struct repair_session_options cluster_options(struct cluster *w)
{
    static const struct repair_range all = {TOKEN_MIN, TOKEN_MAX};
    struct repair_session_options o = {.schema = w->schema,
                                       .table = w->table,
                                       .ranges = &all,
                                       .ranges_count = 1,
                                       .participants_count = w->replicas_count,
                                       .all_replicas = true,
                                       .incremental = true,
                                       .memory_max = 1 << 20,
                                       .request_us = 10000000};
    store_be64(o.id.b, prng_u64(&w->random));
    store_be64(o.parent.b, prng_u64(&w->random));
    o.leaf_entries = o.id.b[0] % 4 * 40u;
    /* Up to two hints, among the timestamps of random writes. */
    for (int i = 0; i < o.id.b[1] % 3; i++)
        o.since_us[i] = (i ? o.since_us[0] : w->now.wall.us) - o.id.b[2 + i] % 40;
    return o;
}

size_t cluster_begin(struct cluster *w, const struct repair_session_options *o)
{
    assert_true(w->sessions_count < CLUSTER_SESSIONS);
    size_t index = w->sessions_count++;
    struct repair_session_options own = *o;
    uint16_t participants[CLUSTER_REPLICAS];
    for (size_t i = 0; i < w->replicas_count; i++)
        participants[i] = w->replicas[(index + i) % w->replicas_count].member;
    if (own.participants == NULL)
        own.participants = participants;
    w->sessions[index] =
        (struct cluster_session){.machine = repair_session_new(&own), .options = *o};
    return index;
}

struct repair_outcome cluster_repair(struct cluster *w, const struct repair_session_options *o)
{
    w->sessions_count = 0;
    size_t i = cluster_begin(w, o);
    cluster_run(w);
    struct repair_outcome out = w->sessions[i].outcome;
    cluster_session_free(w, i);
    return out;
}

static void content_sum(struct cluster *w, struct bytes result, struct tree_sum *sum)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    struct op op;
    struct tree_sum one;
    while (result_next(&it, &pk, &ops)) {
        while (op_next(&ops, &op) == OK && op.kind != OP_END) {
            (void)op_sum(w, pk, &op, INT64_MIN, &one);
            tree_sum_add(sum, one);
        }
        result_leave(&it, &ops);
    }
    assert_false(it.cur.bad);
}

/* For the eye: every entry. */
static void print_content(struct cluster *w, const char *name, struct bytes result)
{
    struct result_iter it = result_iter(result);
    struct bytes pk, ck;
    struct cur ops;
    struct op op;
    struct tree_sum one;
    while (result_next(&it, &pk, &ops)) {
        while (op_next(&ops, &op) == OK && op.kind != OP_END) {
            (void)op_sum(w, pk, &op, INT64_MIN, &one);
            uint8_t kind = kind_of(&op, &ck);
            printf("%s: %.*s %u %.*s", name, BYTES_FMT(pk), kind, BYTES_FMT(ck));
            if (op.kind == OP_RANGE_TOMBSTONE)
                printf("..%.*s", BYTES_FMT(op.upper));
            if (op.kind == OP_RANGE_TOMBSTONE || op.kind == OP_PARTITION_DELETION)
                printf(" %ld %ld", (long)op.deletion.timestamp % 1000,
                       (long)op.deletion.local_deletion_s % 1000);
            printf(" %lx\n", (unsigned long)one.low);
        }
        result_leave(&it, &ops);
    }
}

static bool compare_all(struct cluster *w)
{
    struct tree_sum sums[CLUSTER_REPLICAS + 1] = {0};
    bool same = true;
    for (size_t i = 0; i < w->replicas_count; i++) {
        cluster_flush(w, i);
        for (size_t k = 0; k < w->replicas[i].count; k++)
            content_sum(w, buf_bytes(&w->replicas[i].parts[k].slice), &sums[i]);
        same &= tree_sum_equal(sums[0], sums[i]);
    }
    if (w->track)
        content_sum(w, buf_bytes(&w->expected), &sums[CLUSTER_REPLICAS]);
    bool good = same && (!w->track || tree_sum_equal(sums[0], sums[CLUSTER_REPLICAS]));
    if (!good && getenv("CLUSTER_PRINT")) {
        for (size_t i = 0; i < w->replicas_count; i++)
            for (size_t k = 0; k < w->replicas[i].count; k++) {
                char name[24];
                snprintf(name, sizeof name, "%zu", i);
                print_content(w, name, buf_bytes(&w->replicas[i].parts[k].slice));
            }
        print_content(w, "all", buf_bytes(&w->expected));
    }
    return good;
}

bool cluster_is_equal(struct cluster *w)
{
    return compare_all(w);
}

void cluster_expect_equal(struct cluster *w)
{
    assert_true(compare_all(w));
}
