/* See layout.h. */
#include "storage/blocks/layout.h"

enum {
    WIDTH_MAX = 255,
    PLACES_MAX = ENTRY_KEY_MAX + WIDTH_MAX,
    STRIDE_MIN = 4,
    STRIDE_MAX = 32,
    STRIDE_SAMPLE = 128,
};

size_t layout_shared(struct bytes a, struct bytes b)
{
    size_t n = a.n < b.n ? a.n : b.n, i = 0;
    for (; i + 8 <= n; i += 8) {
        uint64_t differ = load_le64(a.p + i) ^ load_le64(b.p + i);
        if (differ)
            return i + (size_t)__builtin_ctzll(differ) / 8;
    }
    while (i < n && a.p[i] == b.p[i])
        i++;
    return i;
}

/* --- Choosing --------------------------------------------------------------------------------- */

static size_t row_bytes(const struct block_entry *e, size_t i)
{
    size_t shared = i ? layout_shared(entry_key(&e[i - 1]), entry_key(&e[i])) : 0;
    return 3 + e[i].key_n - shared + e[i].payload_n;
}

size_t layout_rows_bytes(const struct block_entry *e, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += row_bytes(e, i);
    return bytes;
}

struct layout layout_choose(const struct block_entry *e, size_t count, size_t bytes)
{
    struct layout l = {0}, all = {0};
    for (; all.count < count && all.rows_bytes <= bytes + bytes / 3; all.count++) {
        if (all.rows_bytes <= bytes)
            l = all;
        all.rows_bytes += row_bytes(e, all.count);
    }
    if (all.rows_bytes <= bytes + bytes / 3)
        return all;
    return l.count ? l : (struct layout){.count = 1, .rows_bytes = row_bytes(e, 0)};
}

/* --- Rows ------------------------------------------------------------------------------------- */

void layout_put(const struct block_entry *e, size_t count, struct bytes before, struct buf *out)
{
    for (const struct block_entry *end = e + count; e < end; before = entry_key(e++)) {
        size_t shared = layout_shared(before, entry_key(e));
        buf_varint(out, shared);
        buf_varint(out, e->key_n - shared);
        buf_varint(out, (uint64_t)e->payload_n << 1 | (e->state == ENTRY_MARKED));
        buf_put(out, e->key + shared, e->key_n - shared);
        buf_put(out, e->payload, e->payload_n);
    }
}

static bool take_rows(const struct layout_reader *r, struct bytes laid)
{
    struct cur c = cur_of(laid);
    struct bytes before = r->bound;
    uint8_t *key = r->made;
    size_t left = r->bytes;
    for (struct block_entry *e = r->entries, *end = e + r->count; e < end; e++) {
        uint64_t shared = cur_varint(&c), own = cur_varint(&c), size = cur_varint(&c);
        uint64_t payload_n = size >> 1;
        if (shared > before.n || own > ENTRY_KEY_MAX - shared || payload_n > cur_left(&c) ||
            own + payload_n > cur_left(&c) || shared + own + payload_n > left)
            return false;
        /* Copies of one length take no call and no branch. */
        if (shared <= LAYOUT_SLACK && e != r->entries)
            memmove(key, before.p, LAYOUT_SLACK);
        else
            memcpy(key, before.p, shared);
        if (own <= LAYOUT_SLACK && cur_left(&c) >= LAYOUT_SLACK)
            memcpy(key + shared, c.p, LAYOUT_SLACK);
        else
            memcpy(key + shared, c.p, own);
        *e = (struct block_entry){key, c.p + own, (uint32_t)payload_n, (uint16_t)(shared + own),
                                  size & 1};
        before = entry_key(e);
        key += e->key_n;
        c.p += own + payload_n;
        left -= e->key_n + payload_n;
    }
    return cur_ok(&c) && cur_at_end(&c) && left == 0;
}

/* --- Planes, which are only read -------------------------------------------------------------- */

/* Makes each row, its payload behind its key, as a copy of the first one with its own rest. */
static bool take_rests(const struct layout_reader *r, struct bytes first, size_t key_n,
                       bool has_rests, struct cur *c, uint8_t **rows)
{
    size_t left = r->bytes, width = first.n - key_n;
    uint8_t *at = r->made;
    for (size_t i = 0; i < r->count; i++) {
        uint64_t rest = has_rests ? cur_varint(c) : 0;
        if (rest > left || first.n > left - rest)
            return false;
        /* Copies of one length take no call; both sides have room for what is too much. */
        for (size_t k = 0; k < first.n; k += LAYOUT_SLACK)
            memcpy(at + k, first.p + k, LAYOUT_SLACK);
        rows[i] = at;
        r->entries[i] = (struct block_entry){at, at + key_n, (uint32_t)(width + rest),
                                             (uint16_t)key_n, ENTRY_GOOD};
        at += first.n + rest;
        left -= first.n + rest;
    }
    for (size_t i = 0; i < r->count && has_rests; i++) {
        struct bytes rest = cur_take(c, r->entries[i].payload_n - width);
        if (rest.n)
            memcpy(rows[i] + first.n, rest.p, rest.n);
    }
    return cur_ok(c) && cur_at_end(c) && left == 0;
}

static bool take_planes(const struct layout_reader *r, struct bytes laid)
{
    uint8_t first[PLACES_MAX + LAYOUT_SLACK], *rows[PLANE_ROWS_MAX];
    struct cur c = cur_of(laid);
    uint64_t shared = cur_varint(&c);
    struct bytes own = cur_lstr(&c);
    uint64_t size = cur_varint(&c);
    struct bytes payload = cur_take(&c, size >> 1);
    if (!cur_ok(&c) || shared > r->bound.n || shared + own.n > ENTRY_KEY_MAX ||
        payload.n > WIDTH_MAX || r->count < 2 || r->count > PLANE_ROWS_MAX)
        return false;
    size_t key_n = shared + own.n, places = key_n + payload.n, planes_count = 0, count = r->count;
    memcpy(first, r->bound.p, shared);
    memcpy(first + shared, own.p, own.n);
    memcpy(first + key_n, payload.p, payload.n);
    struct bytes bits = cur_take(&c, (places + 7) / 8);
    uint16_t planes[PLACES_MAX + 8];
    for (size_t i = 0; i < bits.n; i++)
        for (unsigned set = bits.p[i]; set; set &= set - 1)
            planes[planes_count++] = (uint16_t)(8 * i + (unsigned)__builtin_ctz(set));
    const uint8_t *plane = cur_take(&c, planes_count * (count - 1)).p;
    if (!cur_ok(&c) || (planes_count && planes[planes_count - 1] >= places) ||
        !take_rests(r, bytes_of(first, places), key_n, size & 1, &c, rows))
        return false;
    /* Four planes at a time share the look at where a row is. */
    size_t k = 0, step = count - 1;
    for (; k + 4 <= planes_count; k += 4, plane += 4 * step) {
        size_t a = planes[k], b = planes[k + 1], x = planes[k + 2], y = planes[k + 3];
        uint8_t at_a = first[a], at_b = first[b], at_x = first[x], at_y = first[y];
        for (size_t i = 0; i < step; i++) {
            uint8_t *row = rows[i + 1];
            row[a] = at_a += plane[i];
            row[b] = at_b += plane[i + step];
            row[x] = at_x += plane[i + 2 * step];
            row[y] = at_y += plane[i + 3 * step];
        }
    }
    for (; k < planes_count; k++, plane += step) {
        size_t place = planes[k];
        uint8_t value = first[place];
        for (size_t i = 0; i < step; i++)
            rows[i + 1][place] = value += plane[i];
    }
    return true;
}

bool layout_take(const struct layout_reader *r, bool in_planes, struct bytes laid)
{
    return in_planes ? take_planes(r, laid) : take_rows(r, laid);
}

/* --- Strides ---------------------------------------------------------------------------------- */

uint8_t layout_find_stride(struct bytes laid)
{
    uint8_t best = 0, best_same = STRIDE_SAMPLE / 2;
    if (laid.n < 4 * STRIDE_SAMPLE)
        return 0;
    const uint8_t *sample = laid.p + laid.n / 4;
    for (uint8_t stride = STRIDE_MIN; stride <= STRIDE_MAX; stride++) {
        uint8_t same = 0;
        for (size_t i = 0; i < STRIDE_SAMPLE; i++)
            same += sample[i] == sample[i + stride];
        /* A multiple of the period is as good, but for chance. */
        if (same > best_same + (best ? STRIDE_SAMPLE / 16 : 0)) {
            best = stride;
            best_same = same;
        }
    }
    return best;
}

void layout_shuffle(struct bytes in, uint8_t stride, struct buf *out)
{
    uint8_t *to = buf_extend(out, in.n), before = 0;
    for (size_t first = 0; first < stride; first++)
        for (size_t i = first; i < in.n; before = in.p[i], i += stride)
            *to++ = in.p[i] - before;
}

void layout_unshuffle(struct bytes in, uint8_t stride, struct buf *out)
{
    uint8_t *to = buf_extend(out, in.n), value = 0;
    const uint8_t *from = in.p;
    for (size_t first = 0; first < stride; first++)
#pragma GCC unroll 4
        for (size_t i = first; i < in.n; i += stride)
            to[i] = value += *from++;
}
