/* See layout.h. */
#include "storage/blocks/layout.h"

enum {
    PLANE_ROWS_MIN = 8,
    /* A read of one row pays for all of its piece: planes have a row for so many of its bytes. */
    PLANE_ROW_BYTES = 32,
    WIDTH_MAX = 255,
    /* Rows that tell how much of a payload is worth planes. */
    WIDTH_SAMPLE = 16,
    /* So many bytes at the end of payloads of one length are in the planes, whatever they are. */
    NUMBER_BYTES = 12,
    /* Keys begin with a token: who shares so much is of the same partition. */
    TOKEN_BYTES = 8,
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

static struct layout choose_rows(const struct block_entry *e, size_t count, size_t bytes)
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

/* Returns how many of the entries can be in planes together. A long partition has its own. */
static size_t count_alike(const struct block_entry *e, size_t count, size_t piece_bytes)
{
    size_t n = 1, bytes = e->payload_n, rows = piece_bytes / PLANE_ROW_BYTES;
    size_t bytes_max = 2 * piece_bytes + PLANE_ROWS_MIN * NUMBER_BYTES;
    bool is_one_partition = true;
    rows = rows < PLANE_ROWS_MIN ? PLANE_ROWS_MIN : rows < PLANE_ROWS_MAX ? rows : PLANE_ROWS_MAX;
    if (count > rows + rows / 4 || count > PLANE_ROWS_MAX)
        count = rows;
    for (; n < count && e[n].key_n == e->key_n && e[n].state == ENTRY_GOOD; n++) {
        bool is_other = memcmp(e[n].key, e->key, TOKEN_BYTES) != 0;
        bytes += e[n].payload_n;
        if (bytes > bytes_max || (is_other && is_one_partition && n >= PLANE_ROWS_MIN))
            break;
        is_one_partition &= !is_other;
    }
    return n;
}

/* Planes go on while a quarter of the bytes are in most rows as in the one before, as in cells of
 * numbers. What follows is text, which differences would only spoil. */
static size_t find_width(const struct block_entry *e, size_t count)
{
    size_t least = e->payload_n, most = least;
    size_t sample = count < WIDTH_SAMPLE ? count : WIDTH_SAMPLE;
    for (size_t i = 1; i < count; i++) {
        least = e[i].payload_n < least ? e[i].payload_n : least;
        most = e[i].payload_n > most ? e[i].payload_n : most;
    }
    size_t width = 0;
    for (int at = 0, score = 0, best = 0; (size_t)at < least && at < WIDTH_MAX; at++) {
        size_t same = 0;
        for (size_t i = 1; i < sample; i++)
            same += e[i].payload[at] == e[i - 1].payload[at];
        score += 2 * same >= sample ? 3 : -1;
        if (score > best) {
            best = score;
            width = (size_t)at + 1;
        }
    }
    return least == most && most <= WIDTH_MAX && most - width <= NUMBER_BYTES ? most : width;
}

static void note_differences(uint8_t *differs, const uint8_t *a, const uint8_t *b, size_t n)
{
    size_t i = 0;
    for (; i + 8 <= n; i += 8) {
        uint64_t x, y, z;
        memcpy(&x, a + i, 8);
        memcpy(&y, b + i, 8);
        memcpy(&z, differs + i, 8);
        z |= x ^ y;
        memcpy(differs + i, &z, 8);
    }
    for (; i < n; i++)
        differs[i] |= a[i] ^ b[i];
}

/* Sets differs[i] where place i, of key and payload, is not the same in all. Returns how many such
 * places there are. */
static size_t find_planes(const struct block_entry *e, size_t count, size_t width, uint8_t *differs)
{
    size_t planes = 0;
    memset(differs, 0, e->key_n + width);
    for (size_t i = 1; i < count; i++) {
        note_differences(differs, e->key, e[i].key, e->key_n);
        note_differences(differs + e->key_n, e->payload, e[i].payload, width);
    }
    for (size_t i = 0; i < e->key_n + width; i++)
        planes += differs[i] != 0;
    return planes;
}

static bool choose_planes(const struct block_entry *e, size_t count, size_t bytes,
                          struct layout *out)
{
    uint8_t differs[PLACES_MAX];
    if (e->state != ENTRY_GOOD || e->key_n < TOKEN_BYTES)
        return false;
    size_t n = count_alike(e, count, bytes);
    if (n < PLANE_ROWS_MIN)
        return false;
    struct layout l = {.in_planes = true, .width = find_width(e, n)};
    size_t planes = find_planes(e, n, l.width, differs), laid = 0;
    size_t most = n == count ? bytes + bytes / 3 : bytes;
    for (; l.count < n && laid < most; l.count++) {
        laid += planes + 1 + e[l.count].payload_n - l.width;
        l.rows_bytes += row_bytes(e, l.count);
    }
    *out = l;
    return l.count >= PLANE_ROWS_MIN && laid + e->key_n + l.width <= l.rows_bytes;
}

struct layout layout_choose(const struct block_entry *e, size_t count, size_t bytes,
                            bool may_be_planes)
{
    struct layout l;
    return may_be_planes && choose_planes(e, count, bytes, &l) ? l : choose_rows(e, count, bytes);
}

/* --- Rows ------------------------------------------------------------------------------------- */

static void put_rows(const struct block_entry *e, size_t count, struct bytes before,
                     struct buf *out)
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

/* --- Planes ----------------------------------------------------------------------------------- */

static void put_plane(const struct block_entry *e, size_t count, size_t place, uint8_t *to)
{
    if (place < e->key_n) {
        for (size_t i = 1; i < count; i++)
            *to++ = e[i].key[place] - e[i - 1].key[place];
        return;
    }
    place -= e->key_n;
    for (size_t i = 1; i < count; i++)
        *to++ = e[i].payload[place] - e[i - 1].payload[place];
}

static void put_planes(const struct block_entry *e, size_t count, size_t width, struct bytes bound,
                       struct buf *out)
{
    uint8_t differs[PLACES_MAX];
    size_t places = e->key_n + width, shared = layout_shared(bound, entry_key(e));
    bool has_rests = false;
    find_planes(e, count, width, differs);
    for (size_t i = 0; i < count; i++)
        has_rests |= e[i].payload_n > width;
    buf_varint(out, shared);
    buf_lstr(out, bytes_skip(entry_key(e), shared));
    buf_varint(out, width << 1 | has_rests);
    buf_put(out, e->payload, width);
    uint8_t *bits = memset(buf_extend(out, (places + 7) / 8), 0, (places + 7) / 8);
    for (size_t i = 0; i < places; i++)
        bits[i / 8] |= (uint8_t)((differs[i] != 0) << i % 8);
    for (size_t i = 0; i < places; i++)
        if (differs[i])
            put_plane(e, count, i, buf_extend(out, count - 1));
    for (size_t i = 0; i < count && has_rests; i++)
        buf_varint(out, e[i].payload_n - width);
    for (size_t i = 0; i < count && has_rests; i++)
        buf_put(out, e[i].payload + width, e[i].payload_n - width);
}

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

void layout_put(const struct layout *l, const struct block_entry *e, struct bytes bound,
                struct buf *out)
{
    if (l->in_planes)
        put_planes(e, l->count, l->width, bound, out);
    else
        put_rows(e, l->count, bound, out);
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
