/* Requests and replies of VERB_REPAIR to bytes and back. See wire.h.
 *
 * A list of bounds is count varint, the first be64, then each as a varint: how many leaves further
 * the leaf is that it ends, shifted left; or 1 and be64 for one that is no leaf's end. Ranges are a
 * list of bounds with the gaps in it: count of bounds, bounds, and a range is what lies between an
 * even one and the next. */
#include "repair/wire.h"

/* --- Bounds ----------------------------------------------------------------------------------- */

static void put_bound(struct buf *out, struct token before, struct token t)
{
    uint32_t leaf = tree_leaf(t);
    if (tree_leaf_last(leaf).value == t.value) {
        buf_varint(out, (uint64_t)(leaf - tree_leaf(before)) << 1);
    } else {
        buf_varint(out, 1);
        buf_be64(out, (uint64_t)t.value);
    }
}

static struct token cur_bound(struct cur *c, struct token before)
{
    uint64_t v = cur_varint(c);
    if (v & 1) {
        if (v != 1)
            c->bad = true;
        return (struct token){(int64_t)cur_be64(c)};
    }
    uint64_t leaf = (v >> 1) + tree_leaf(before);
    if ((v >> 1) >> TREE_LEAF_BITS || leaf >> TREE_LEAF_BITS) {
        c->bad = true;
        return TOKEN_MIN;
    }
    return tree_leaf_last((uint32_t)leaf);
}

static void put_bounds(struct buf *out, const struct token *bounds, size_t count)
{
    buf_varint(out, count);
    buf_be64(out, (uint64_t)bounds[0].value);
    for (size_t i = 1; i < count; i++)
        put_bound(out, bounds[i - 1], bounds[i]);
}

/* At least two, ascending; equal ones where `gaps`: an odd one and the next may touch. */
static struct token *cur_bounds(struct cur *c, struct arena *a, size_t max, bool gaps,
                                size_t *count_out)
{
    uint64_t count = cur_varint(c);
    if (count < 2 || count > max || (gaps && count % 2)) {
        c->bad = true;
        return NULL;
    }
    /* A bound takes a byte at least. */
    if (count > cur_left(c)) {
        c->bad = true;
        return NULL;
    }
    struct token *bounds = arena_array(a, struct token, count);
    bounds[0] = (struct token){(int64_t)cur_be64(c)};
    for (size_t i = 1; i < count && cur_ok(c); i++) {
        bounds[i] = cur_bound(c, bounds[i - 1]);
        if (bounds[i].value < bounds[i - 1].value ||
            (bounds[i].value == bounds[i - 1].value && !(gaps && i % 2 == 0)))
            c->bad = true;
    }
    *count_out = count;
    return bounds;
}

static void put_ranges(struct buf *out, const struct repair_range *ranges, size_t count)
{
    buf_varint(out, 2 * count);
    for (size_t i = 0; i < count; i++) {
        if (i == 0)
            buf_be64(out, (uint64_t)ranges[0].after.value);
        else
            put_bound(out, ranges[i - 1].to, ranges[i].after);
        put_bound(out, ranges[i].after, ranges[i].to);
    }
}

static void cur_ranges(struct cur *c, struct arena *a, struct repair_message *m)
{
    size_t count = 0;
    struct token *bounds = cur_bounds(c, a, 2 * REPAIR_RANGES_MAX, true, &count);
    if (!cur_ok(c))
        return;
    struct repair_range *ranges = arena_array(a, struct repair_range, count / 2);
    for (size_t i = 0; i < count / 2; i++)
        ranges[i] = (struct repair_range){bounds[2 * i], bounds[2 * i + 1]};
    m->ranges = ranges;
    m->ranges_count = count / 2;
}

/* --- Requests --------------------------------------------------------------------------------- */

/* Of PREPARE, and of END. */
enum { FLAG_FULL = 1, FLAG_PREVIEW = 2, FLAG_ALL = 4, FLAG_OTHERS = 8, FLAG_GRID = 16 };
enum { FLAG_WELL = 1, FLAG_WHOLE = 2 };

static void put_entries(struct buf *out, const struct repair_message *m)
{
    buf_varint(out, m->bytes_max);
    buf_lstr(out, m->position);
    put_ranges(out, m->ranges, m->ranges_count);
}

static void put_leaves(struct buf *out, const struct repair_message *m)
{
    put_entries(out, m);
    if (m->receiver.shards == 0)
        return;
    buf_be16(out, m->receiver.shards);
    buf_u8(out, m->receiver.ignore_msb);
}

static void put_subject(struct buf *out, const struct repair_message *m)
{
    buf_put(out, m->parent.b, sizeof m->parent.b);
    buf_put(out, m->table_id.b, sizeof m->table_id.b);
    buf_varint(out, m->incarnation);
}

void repair_message_put(struct buf *out, const struct repair_message *m)
{
    buf_u8(out, (uint8_t)m->kind);
    buf_put(out, m->session.b, sizeof m->session.b);
    switch (m->kind) {
    case REPAIR_PREPARE:
        put_subject(out, m);
        buf_varint(out, (uint64_t)m->gc_grace_s);
        buf_u8(out, (uint8_t)((m->full ? FLAG_FULL : 0) | (m->preview ? FLAG_PREVIEW : 0) |
                              (m->all_replicas ? FLAG_ALL : 0) |
                              (m->with_others ? FLAG_OTHERS : 0) | (m->asks_grid ? FLAG_GRID : 0)));
        put_ranges(out, m->ranges, m->ranges_count);
        break;
    case REPAIR_FLUSH: buf_varint(out, m->round); break;
    case REPAIR_DAMAGE: buf_u8(out, m->has_failed); break;
    case REPAIR_FLOORS: buf_put_bytes(out, m->floors); break;
    case REPAIR_ERASE: break;
    case REPAIR_SETTLE:
    case REPAIR_HOLD: buf_zigzag(out, m->cutoff_s); break;
    case REPAIR_TABLES:
        buf_varint(out, m->tables_count);
        for (size_t i = 0; i < m->tables_count; i++) {
            buf_put(out, m->tables[i].id.b, sizeof m->tables[i].id.b);
            buf_varint(out, m->tables[i].incarnation);
        }
        break;
    case REPAIR_SUMS: put_bounds(out, m->bounds, m->bounds_count); break;
    case REPAIR_TAKE: buf_put_bytes(out, m->mutations); break;
    case REPAIR_LEAVES: put_leaves(out, m); break;
    case REPAIR_CURRENT_SUMS:
        put_subject(out, m);
        buf_zigzag(out, m->cutoff_s);
        __attribute__((fallthrough));
    case REPAIR_RANGE_SUMS: put_ranges(out, m->ranges, m->ranges_count); break;
    case REPAIR_RECENT_ENTRIES:
        buf_varint(out, (uint64_t)m->recent.since_us);
        buf_u8(out, m->recent.leaps);
        __attribute__((fallthrough));
    case REPAIR_ENTRIES: put_entries(out, m); break;
    case REPAIR_ROWS: buf_varint(out, m->bytes_max); __attribute__((fallthrough));
    case REPAIR_HEAL:
        buf_lstr(out, m->pk);
        buf_put_bytes(out, m->keys);
        break;
    case REPAIR_CHECK:
        buf_varint(out, m->round);
        put_ranges(out, m->ranges, m->ranges_count);
        break;
    case REPAIR_END:
        buf_u8(out, (uint8_t)((m->well ? FLAG_WELL : 0) | (m->is_whole ? FLAG_WHOLE : 0)));
        buf_zigzag(out, m->frozen_s);
        break;
    }
}

static void cur_uuid(struct cur *c, struct uuid *out)
{
    struct bytes b = cur_take(c, sizeof out->b);
    if (b.p)
        memcpy(out->b, b.p, sizeof out->b);
}

static void cur_subject(struct cur *c, struct repair_message *m)
{
    cur_uuid(c, &m->parent);
    cur_uuid(c, &m->table_id);
    m->incarnation = cur_varint(c);
}

static void cur_prepare(struct cur *c, struct arena *a, struct repair_message *m)
{
    cur_subject(c, m);
    uint64_t gc_grace = cur_varint(c);
    uint8_t flags = cur_u8(c);
    if (gc_grace > INT32_MAX ||
        flags > (FLAG_FULL | FLAG_PREVIEW | FLAG_ALL | FLAG_OTHERS | FLAG_GRID))
        c->bad = true;
    m->gc_grace_s = (int32_t)gc_grace;
    m->full = flags & FLAG_FULL;
    m->preview = flags & FLAG_PREVIEW;
    m->all_replicas = flags & FLAG_ALL;
    m->with_others = flags & FLAG_OTHERS;
    m->asks_grid = flags & FLAG_GRID;
    cur_ranges(c, a, m);
}

static void cur_tables(struct cur *c, struct arena *a, struct repair_message *m)
{
    uint64_t count = cur_varint(c);
    if (count == 0 || count > REPAIR_TABLES_MAX) {
        c->bad = true;
        return;
    }
    struct repair_table *tables = arena_array(a, struct repair_table, count);
    for (size_t i = 0; i < count; i++) {
        cur_uuid(c, &tables[i].id);
        tables[i].incarnation = cur_varint(c);
    }
    m->tables = tables;
    m->tables_count = count;
}

/* The keys of one partition, ascending, to the end. */
static void cur_keys(struct cur *c, struct arena *a, struct repair_message *m)
{
    m->pk = cur_lstr(c);
    if (m->pk.n == 0 || m->pk.n > MUTATION_PK_MAX) {
        c->bad = true;
        return;
    }
    m->token = token_of_key(m->pk);
    m->keys = cur_take(c, cur_left(c));
    struct tree_entry_iter it = {.cur = cur_of(m->keys)};
    struct tree_entry *list = NULL, e;
    size_t count = 0, cap = 0;
    while (!c->bad && tree_entry_next(&it, &e)) {
        if (count == REPAIR_KEYS_MAX || !bytes_equal(e.pk, m->pk) ||
            (count && tree_entry_compare(&list[count - 1], &e) >= 0)) {
            c->bad = true;
            break;
        }
        if (count == cap) {
            cap = cap ? 2 * cap : 16;
            struct tree_entry *all = arena_array(a, struct tree_entry, cap);
            if (count)
                memcpy(all, list, count * sizeof *list);
            list = all;
        }
        list[count++] = e;
    }
    if (it.cur.bad || count == 0)
        c->bad = true;
    m->keys_list = list;
    m->keys_count = count;
}

static void cur_entries(struct cur *c, struct arena *a, struct repair_message *m)
{
    m->bytes_max = cur_varint(c);
    m->position = cur_lstr(c);
    if (m->position.n > REPAIR_POSITION_MAX)
        c->bad = true;
    cur_ranges(c, a, m);
}

static void cur_leaves(struct cur *c, struct arena *a, struct repair_message *m)
{
    cur_entries(c, a, m);
    if (cur_at_end(c))
        return;
    m->receiver.shards = cur_be16(c);
    m->receiver.ignore_msb = cur_u8(c);
    c->bad |= m->receiver.shards == 0 || m->receiver.ignore_msb >= 64;
}

static void cur_recency(struct cur *c, struct repair_message *m)
{
    int64_t since_us = (int64_t)cur_varint(c);
    uint8_t leaps = cur_u8(c);
    c->bad |= since_us <= 0 || leaps > 1;
    m->recent = (struct recency){since_us, leaps};
}

err_t repair_message_decode(struct bytes b, struct arena *a, struct repair_message *out)
{
    struct cur c = cur_of(b);
    *out = (struct repair_message){.kind = (enum repair_kind)cur_u8(&c)};
    cur_uuid(&c, &out->session);
    uint8_t flags;
    switch (out->kind) {
    case REPAIR_PREPARE: cur_prepare(&c, a, out); break;
    case REPAIR_FLUSH: out->round = cur_varint(&c); break;
    case REPAIR_DAMAGE:
        flags = cur_u8(&c);
        out->has_failed = flags;
        c.bad |= flags > 1;
        break;
    case REPAIR_FLOORS: out->floors = cur_take(&c, cur_left(&c)); break;
    case REPAIR_ERASE: break;
    case REPAIR_SETTLE:
    case REPAIR_HOLD: out->cutoff_s = cur_zigzag(&c); break;
    case REPAIR_TABLES: cur_tables(&c, a, out); break;
    case REPAIR_SUMS:
        out->bounds = cur_bounds(&c, a, REPAIR_SUMS_MAX + 1, false, &out->bounds_count);
        break;
    case REPAIR_TAKE: out->mutations = cur_take(&c, cur_left(&c)); break;
    case REPAIR_LEAVES: cur_leaves(&c, a, out); break;
    case REPAIR_CURRENT_SUMS:
        cur_subject(&c, out);
        out->cutoff_s = cur_zigzag(&c);
        __attribute__((fallthrough));
    case REPAIR_RANGE_SUMS:
        cur_ranges(&c, a, out);
        c.bad |= out->ranges_count > REPAIR_SUMS_MAX;
        break;
    case REPAIR_RECENT_ENTRIES: cur_recency(&c, out); __attribute__((fallthrough));
    case REPAIR_ENTRIES: cur_entries(&c, a, out); break;
    case REPAIR_ROWS: out->bytes_max = cur_varint(&c); __attribute__((fallthrough));
    case REPAIR_HEAL: cur_keys(&c, a, out); break;
    case REPAIR_CHECK:
        out->round = cur_varint(&c);
        cur_ranges(&c, a, out);
        break;
    case REPAIR_END:
        flags = cur_u8(&c);
        if (flags > (FLAG_WELL | FLAG_WHOLE))
            c.bad = true;
        out->well = flags & FLAG_WELL;
        out->is_whole = flags & FLAG_WHOLE;
        out->frozen_s = cur_zigzag(&c);
        break;
    default: return ERR_CORRUPT;
    }
    if (out->bytes_max > REPAIR_CHUNK_MAX)
        return ERR_CORRUPT;
    return cur_ok(&c) && cur_at_end(&c) ? OK : ERR_CORRUPT;
}

/* --- Replies ---------------------------------------------------------------------------------- */

void repair_put_prepared(struct buf *out, bool lacks, uint8_t grid_bits)
{
    if (lacks || grid_bits)
        buf_u8(out, (uint8_t)(grid_bits << 1 | lacks));
}

err_t repair_prepared_decode(struct bytes b, bool *lacks, uint8_t *grid_bits)
{
    uint8_t both = b.n ? b.p[0] : 0;
    *lacks = both & 1;
    *grid_bits = both >> 1;
    return b.n <= 1 && *grid_bits <= TREE_LEAF_BITS ? OK : ERR_CORRUPT;
}

void repair_put_flushed(struct buf *out, int64_t horizon_s, int64_t frozen_s)
{
    buf_zigzag(out, horizon_s);
    buf_zigzag(out, frozen_s);
}

err_t repair_flushed_decode(struct bytes b, int64_t *horizon_s, int64_t *frozen_s)
{
    struct cur c = cur_of(b);
    *horizon_s = cur_zigzag(&c);
    *frozen_s = cur_zigzag(&c);
    return cur_ok(&c) && cur_at_end(&c) ? OK : ERR_CORRUPT;
}

void repair_put_sums(struct buf *out, const struct tree_sum *sums, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_be64(out, sums[i].high);
        buf_be64(out, sums[i].low);
    }
}

err_t repair_sums_decode(struct bytes b, struct tree_sum *sums, size_t count)
{
    if (b.n != 16 * count)
        return ERR_CORRUPT;
    for (size_t i = 0; i < count; i++)
        sums[i] =
            (struct tree_sum){.high = load_be64(b.p + 16 * i), .low = load_be64(b.p + 16 * i + 8)};
    return OK;
}

void repair_put_entries(struct buf *out, bool more, struct bytes position, struct bytes entries)
{
    buf_u8(out, more);
    buf_lstr(out, position);
    buf_put_bytes(out, entries);
}

err_t repair_entries_decode(struct bytes b, bool *more, struct bytes *position,
                            struct bytes *entries)
{
    struct cur c = cur_of(b);
    uint8_t flag = cur_u8(&c);
    *more = flag;
    *position = cur_lstr(&c);
    *entries = cur_take(&c, cur_left(&c));
    return cur_ok(&c) && flag <= 1 && position->n <= REPAIR_POSITION_MAX ? OK : ERR_CORRUPT;
}

void repair_put_rows(struct buf *out, size_t done, struct bytes operations)
{
    buf_varint(out, done);
    buf_put_bytes(out, operations);
}

err_t repair_rows_decode(struct bytes b, size_t count, size_t *done, struct bytes *operations)
{
    struct cur c = cur_of(b);
    uint64_t n = cur_varint(&c);
    *operations = cur_take(&c, cur_left(&c));
    *done = n;
    return cur_ok(&c) && n >= 1 && n <= count ? OK : ERR_CORRUPT;
}

void repair_put_leaves(struct buf *out, bool more, struct bytes position, size_t rows,
                       struct bytes mutations)
{
    buf_u8(out, more);
    buf_lstr(out, position);
    buf_varint(out, rows);
    buf_put_bytes(out, mutations);
}

err_t repair_leaves_decode(struct bytes b, bool *more, struct bytes *position, size_t *rows,
                           struct bytes *mutations)
{
    struct cur c = cur_of(b);
    uint8_t flag = cur_u8(&c);
    *more = flag;
    *position = cur_lstr(&c);
    *rows = cur_varint(&c);
    *mutations = cur_take(&c, cur_left(&c));
    return cur_ok(&c) && flag <= 1 && position->n <= REPAIR_POSITION_MAX ? OK : ERR_CORRUPT;
}
