/* Reads columns: see columns.h. No byte is trusted.
 *
 * Each key or payload is built in a slot of its own, one field after another. A slot is longer than
 * its contents can be, so that short copies can have a fixed length and write too much. */
#include "storage/blocks/columns_priv.h"

enum { SLACK = 32 };

struct lead {
    uint8_t b[LEAD_BYTES_MAX];
    size_t n;
};

struct joiner {
    struct cur cur;
    /* The entries that are wanted, among all of the piece, and how far each has been written. */
    struct numbers_part wanted;
    uint8_t *ends[COLUMN_ROWS_MAX];
    /* The same among the entries to which fields apply now. If those are not all, `at` points to
     * some_ends, and `places` says where each of these belongs in `ends`. */
    struct numbers_part part;
    uint8_t **at, *some_ends[COLUMN_ROWS_MAX];
    uint8_t places[COLUMN_ROWS_MAX];
    /* This many bytes have been written behind each pointer of `at`. */
    size_t written;
    /* Every slot has room for at least this many more bytes. */
    size_t room;
    struct lead last_lead;
};

static inline bool use_room(struct joiner *j, size_t bytes)
{
    if (bytes > j->room)
        return false;
    j->room -= bytes;
    j->written += bytes;
    return true;
}

/* Copies bytes of the input, and may write up to LEAD_BYTES_MAX bytes too many. */
static inline void copy_input(uint8_t *to, struct bytes from, const uint8_t *input_end)
{
    if (from.n <= LEAD_BYTES_MAX && input_end - from.p >= LEAD_BYTES_MAX)
        memcpy(to, from.p, LEAD_BYTES_MAX);
    else
        memcpy(to, from.p, from.n);
}

static inline bool take_lead(struct joiner *j, unsigned head, struct lead *out)
{
    if (head & HAS_NEXT_LEAD) {
        j->last_lead.b[0]++;
        *out = j->last_lead;
        return !(head & HAS_LEAD);
    }
    *out = (struct lead){0};
    if (!(head & HAS_LEAD))
        return true;
    struct bytes bytes = cur_lstr(&j->cur);
    if (!cur_ok(&j->cur) || bytes.n > LEAD_BYTES_MAX)
        return false;
    copy_input(out->b, bytes, j->cur.end);
    out->n = bytes.n;
    if (bytes.n > 1)
        j->last_lead = *out;
    return true;
}

/* --- Fields ----------------------------------------------------------------------------------- */

static bool join_constant(struct joiner *j, struct bytes constant)
{
    size_t offset = j->written;
    if (!use_room(j, constant.n))
        return false;
    for (size_t done = 0; done < constant.n; done += SLACK) {
        uint8_t chunk[SLACK] = {0};
        memcpy(chunk, constant.p + done, constant.n - done < SLACK ? constant.n - done : SLACK);
#pragma GCC unroll 4
        for (uint8_t **at = j->at, **end = at + j->part.count; at < end; at++)
            memcpy(*at + offset + done, chunk, SLACK);
    }
    return true;
}

/* Returns the groups of seven bits of a number, each in a byte of its own. */
static inline uint64_t spread(uint64_t x)
{
    x = (x & 0x000000000FFFFFFF) | (x & 0x00FFFFFFF0000000) << 4;
    x += (x & 0x0FFFC0000FFFC000) * 3;
    return x + (x & 0x3F803F803F803F80);
}

static inline size_t number_width(enum field_kind family, unsigned detail)
{
    return family == FIELD_DOUBLE ? 8 : family == FIELD_FLOAT ? 4 : detail + 1;
}

/* Writes a number of a field, and up to seven bytes too many. */
static inline __attribute__((always_inline)) void store_number(uint8_t *to, enum field_kind family,
                                                               unsigned detail, uint64_t v)
{
    size_t unused_bits = 64 - 8 * number_width(family, detail);
    if (family == FIELD_VARINT)
        store_le64(to, spread(v) | UINT64_C(0x0080808080808080) >> unused_bits);
    else if (family == FIELD_INTEGER)
        store_be64(to, v << unused_bits);
    else
        store_be64(to, decimal_bits(v, detail, number_width(family, detail)) << unused_bits);
}

/* Speeds up a read of one row of many numbers. It joins the fields that follow, as long as they are
 * of this kind and have the next lead, and numbers_take_one() can read them. */
static inline __attribute__((always_inline)) void
join_like_numbers(struct joiner *j, enum field_kind family, unsigned detail)
{
    const uint8_t *p = j->cur.p, *end = j->cur.end, *next;
    const size_t total = j->part.total, index = j->part.first, lead_n = j->last_lead.n;
    const size_t step = lead_n + number_width(family, detail);
    uint8_t *begin = *j->at + j->written, *to = begin, *limit = begin + j->room;
    uint8_t lead[LEAD_BYTES_MAX], first = j->last_lead.b[0];
    uint64_t value;
    memcpy(lead, j->last_lead.b, sizeof lead);
    for (; p < end && *p == (HAS_NEXT_LEAD | (family + detail)) && step <= (size_t)(limit - to) &&
           (next = numbers_take_one(p + 1, end, total, index, &value));
         p = next, to += step) {
        memcpy(to, lead, sizeof lead);
        *to = ++first;
        store_number(to + lead_n, family, detail, value);
    }
    j->cur.p = p;
    j->last_lead.b[0] = first;
    use_room(j, (size_t)(to - begin));
}

/* This is inlined for each family of kinds, so that its loop has no branch. */
static inline __attribute__((always_inline)) bool
join_numbers(struct joiner *j, enum field_kind family, unsigned detail, const struct lead *lead)
{
    uint64_t values[COLUMN_ROWS_MAX];
    size_t lead_at = j->written, number_at = lead_at + lead->n;
    if (!use_room(j, lead->n + number_width(family, detail)) ||
        !numbers_take(&j->cur, &j->part, values))
        return false;
    const struct lead bytes = *lead;
    uint8_t *const *at = j->at;
#pragma GCC unroll 4
    for (size_t i = 0, count = j->part.count; i < count; i++) {
        uint8_t *to = at[i];
        memcpy(to + lead_at, bytes.b, sizeof bytes.b);
        store_number(to + number_at, family, detail, values[i]);
    }
    if (family != FIELD_VARINT && j->part.count == 1)
        join_like_numbers(j, family, detail);
    return true;
}

static bool join_copy(struct joiner *j, size_t width, const struct lead *lead)
{
    size_t lead_at = j->written, copy_at = lead_at + lead->n;
    uint64_t distance = cur_varint(&j->cur);
    if (distance < lead->n + width || distance > copy_at || !use_room(j, lead->n + width))
        return false;
    const struct lead bytes = *lead;
    for (uint8_t **at = j->at, **end = at + j->part.count; at < end; at++) {
        uint8_t *to = *at;
        uint64_t word = load_le64(to + copy_at - distance);
        memcpy(to + lead_at, bytes.b, sizeof bytes.b);
        store_le64(to + copy_at, word);
    }
    return true;
}

/* Reads `count` texts, and returns the length of the longest one. */
static size_t take_texts(struct cur *input, size_t count, bool keeps_length, struct bytes *out)
{
    struct cur c = *input;
    size_t longest = 0;
    for (size_t i = 0; i < count; i++) {
        const uint8_t *begin = c.p;
        struct bytes text = cur_lstr(&c);
        out[i] = keeps_length ? bytes_of(begin, (size_t)(c.p - begin)) : text;
        longest = out[i].n > longest ? out[i].n : longest;
    }
    *input = c;
    return longest;
}

static bool join_texts(struct joiner *j, unsigned detail, const struct lead *lead)
{
    struct bytes texts[COLUMN_ROWS_MAX];
    uint64_t indexes[COLUMN_ROWS_MAX];
    bool has_palette = detail & TEXT_HAS_PALETTE;
    size_t count = has_palette ? cur_u8(&j->cur) : j->part.total, lead_at = j->written;
    if (has_palette && (count > PALETTE_MAX || !numbers_take(&j->cur, &j->part, indexes)))
        return false;
    size_t longest = take_texts(&j->cur, count, detail & TEXT_KEEPS_LENGTH, texts);
    if (!cur_ok(&j->cur) || !use_room(j, lead->n + longest))
        return false;
    const struct lead bytes = *lead;
    const uint8_t *input_end = j->cur.end;
    uint8_t **at = j->at;
    for (size_t i = 0, first = j->part.first, n = j->part.count; i < n; i++) {
        uint64_t index = has_palette ? indexes[i] : first + i;
        if (index >= count)
            return false;
        uint8_t *to = at[i] + lead_at;
        struct bytes text = texts[index];
        at[i] = to + bytes.n + text.n;
        memcpy(to, bytes.b, sizeof bytes.b);
        copy_input(to + bytes.n, text, input_end);
    }
    j->written = 0;
    return true;
}

/* Lets the next fields apply to all entries. */
static void select_all(struct joiner *j)
{
    for (size_t i = 0; i < j->part.count; i++)
        j->ends[j->at == j->ends ? i : j->places[i]] = j->at[i] + j->written;
    j->part = j->wanted;
    j->at = j->ends;
    j->written = 0;
}

static bool select_some(struct joiner *j)
{
    struct bytes mask = cur_take(&j->cur, (j->wanted.total + 7) / 8);
    if (!cur_ok(&j->cur))
        return false;
    select_all(j);
    struct numbers_part part = {0};
    for (size_t i = 0; i < j->wanted.total; i++) {
        if (!(mask.p[i / 8] >> i % 8 & 1))
            continue;
        size_t place = i - j->wanted.first;
        part.total++;
        part.first += i < j->wanted.first;
        if (place < j->wanted.count) {
            j->places[part.count] = (uint8_t)place;
            j->some_ends[part.count++] = j->ends[place];
        }
    }
    j->part = part;
    j->at = j->some_ends;
    return true;
}

/* Handles a field of any kind but FIELD_END. */
static inline bool join_field(struct joiner *j, unsigned kind, const struct lead *lead)
{
    if (kind < FIELD_VARINT)
        return join_numbers(j, FIELD_INTEGER, kind - FIELD_INTEGER, lead);
    if (kind < FIELD_COPY)
        return join_numbers(j, FIELD_VARINT, kind - FIELD_VARINT, lead);
    if (kind < FIELD_DOUBLE)
        return join_copy(j, kind - FIELD_COPY + 1, lead);
    if (kind < FIELD_FLOAT)
        return join_numbers(j, FIELD_DOUBLE, kind - FIELD_DOUBLE, lead);
    if (kind < FIELD_TEXT)
        return join_numbers(j, FIELD_FLOAT, kind - FIELD_FLOAT, lead);
    if (kind < FIELD_CONSTANT)
        return join_texts(j, kind - FIELD_TEXT, lead);
    if (lead->n)
        return false;
    if (kind == FIELD_CONSTANT)
        return join_constant(j, cur_lstr(&j->cur));
    if (kind == FIELD_ALL_ENTRIES)
        select_all(j);
    return kind == FIELD_ALL_ENTRIES || (kind == FIELD_SOME_ENTRIES && select_some(j));
}

/* --- Keys and payloads ------------------------------------------------------------------------ */

static void joiner_begin(struct joiner *j, struct bytes fields, struct numbers_part wanted,
                         uint8_t *slots, size_t width)
{
    j->cur = cur_of(fields);
    j->wanted = j->part = wanted;
    j->at = j->ends;
    j->written = 0;
    j->room = width;
    j->last_lead = (struct lead){0};
    slots += wanted.first * (width + SLACK);
#pragma GCC unroll 4
    for (size_t i = 0; i < wanted.count; i++, slots += width + SLACK)
        j->ends[i] = slots;
}

/* Handles all fields up to FIELD_END. Each wanted entry then ends `written` bytes behind its
 * pointer in `ends`. */
static bool join_fields(struct joiner *j)
{
    for (unsigned head; (head = cur_u8(&j->cur)) != FIELD_END;) {
        struct lead lead;
        if (!cur_ok(&j->cur) || !take_lead(j, head, &lead) ||
            !join_field(j, head & FIELD_KIND_MASK, &lead))
            return false;
    }
    if (j->at != j->ends)
        select_all(j);
    return true;
}

bool columns_take_keys(struct bytes laid, struct bytes bound, struct block_entry *entries,
                       size_t count, struct buf *made, struct column_payloads *out)
{
    uint8_t prefix[ENTRY_KEY_MAX];
    struct cur c = cur_of(laid);
    uint64_t shared = cur_varint(&c);
    struct bytes own = cur_lstr(&c);
    uint64_t key_width = cur_varint(&c), width = cur_varint(&c);
    if (!cur_ok(&c) || shared > bound.n || shared + own.n > ENTRY_KEY_MAX || count == 0 ||
        count > COLUMN_ROWS_MAX || key_width > ENTRY_KEY_MAX || width > COLUMNS_AREA_MAX ||
        count * (key_width + width) > COLUMNS_AREA_MAX)
        return false;
    memcpy(prefix, bound.p, shared);
    memcpy(prefix + shared, own.p, own.n);
    made->n = 0;
    uint8_t *slot = buf_extend(made, count * (key_width + SLACK + width + SLACK));
    struct joiner j;
    joiner_begin(&j, cur_take(&c, cur_left(&c)), (struct numbers_part){count, 0, count}, slot,
                 key_width);
    if (!join_constant(&j, bytes_of(prefix, shared + own.n)) || !join_fields(&j))
        return false;
#pragma GCC unroll 4
    for (size_t i = 0, written = j.written; i < count; i++, slot += key_width + SLACK)
        entries[i] = (struct block_entry){slot, slot, 0, (uint16_t)(j.ends[i] + written - slot),
                                          ENTRY_PENDING};
    *out = (struct column_payloads){cur_take(&j.cur, cur_left(&j.cur)), slot, width, count};
    return true;
}

bool columns_take_payloads(const struct column_payloads *p, size_t first, size_t end,
                           struct block_entry *entries)
{
    struct joiner j;
    joiner_begin(&j, p->fields, (struct numbers_part){p->count, first, end - first}, p->slots,
                 p->width);
    if (!join_fields(&j) || !cur_at_end(&j.cur))
        return false;
    size_t slot_bytes = p->width + SLACK, written = j.written;
    const uint8_t *slot = p->slots + first * slot_bytes;
    entries += first;
#pragma GCC unroll 4
    for (size_t i = 0; i < end - first; i++, slot += slot_bytes) {
        entries[i].payload_n = (uint32_t)(j.ends[i] + written - slot);
        entries[i].payload = slot;
        entries[i].state = ENTRY_GOOD;
    }
    return true;
}
