/* Writes columns: see columns.h.
 *
 * The writer walks through all entries side by side. Each step takes some bytes from every selected
 * entry, and never more than it has left. The result is therefore exact for any bytes, and the
 * encoding of rows only decides how small it is. */
#include "cql/data/row.h"
#include "storage/blocks/columns_priv.h"

enum {
    /* A piece has one entry for this many of its nominal bytes. A read makes all of its keys. */
    ROW_BYTES = 25,
    /* The payloads of a piece have this many times its nominal bytes, unless they are wide. */
    PAYLOAD_TIMES = 4,
    /* Keys begin with a token. Keys that share it are taken to be of one partition. */
    TOKEN_BYTES = 8,
    /* Values of one length are cut into numbers if they have at most this many bytes, as a UUID
     * has. Longer ones are texts. */
    CUT_VALUE_BYTES_MAX = 16,
};

/* The varints that the cells of a row often have in common with each other and with its marker. */
enum role { ROLE_TIME, ROLE_DELTA, ROLE_TTL, ROLE_EXPIRY, ROLES };

struct splitter {
    struct buf *out;
    /* What is left of each entry. For the selected ones that is in `rests` instead. */
    size_t entries_count;
    struct bytes all[COLUMN_ROWS_MAX];
    /* The entries to which fields apply now, and their places in `all`. The first `taken` bytes of
     * each rest are done. */
    size_t count, taken;
    struct bytes rests[COLUMN_ROWS_MAX];
    uint8_t places[COLUMN_ROWS_MAX];
    /* At least this many of the next bytes are the same in all selected entries. */
    size_t same;
    /* This many of the last bytes that were taken are the same in all, and are not written yet. */
    size_t lead_n;
    uint8_t last_lead[LEAD_BYTES_MAX];
    size_t last_lead_n;
    /* 0, or the value of `taken` behind the last varint in each role. */
    size_t role_ends[ROLES];
    /* The sum of the greatest lengths of all fields so far. */
    size_t width;
};

static inline const uint8_t *next_of(const struct splitter *s, size_t i)
{
    return s->rests[i].p + s->taken;
}

static inline struct bytes rest_of(const struct splitter *s, size_t i)
{
    return bytes_of(next_of(s, i), s->rests[i].n - s->taken);
}

/* True if all selected entries have the same next n bytes. */
static bool are_same(struct splitter *s, size_t n)
{
    if (s->same >= n)
        return true;
    struct bytes first = rest_of(s, 0);
    for (size_t i = 1; i < s->count && first.n > s->same; i++)
        first.n = layout_shared(first, rest_of(s, i));
    s->same = first.n;
    return s->same >= n;
}

static void advance(struct splitter *s, size_t n)
{
    s->taken += n;
    s->width += n;
    s->same -= n < s->same ? n : s->same;
}

/* Makes `taken` 0, before the entries advance by different lengths. */
static void settle(struct splitter *s)
{
    for (size_t i = 0; i < s->count; i++)
        s->rests[i] = rest_of(s, i);
    s->taken = s->same = 0;
    memset(s->role_ends, 0, sizeof s->role_ends);
}

/* --- Leads ------------------------------------------------------------------------------------ */

static void take_same(struct splitter *s, size_t n)
{
    s->lead_n += n;
    advance(s, n);
}

static struct bytes lead_of(const struct splitter *s)
{
    return bytes_of(next_of(s, 0) - s->lead_n, s->lead_n);
}

static bool is_next_lead(const struct splitter *s)
{
    struct bytes lead = lead_of(s);
    return lead.n > 1 && lead.n == s->last_lead_n && lead.p[0] == (uint8_t)(s->last_lead[0] + 1) &&
           memcmp(lead.p + 1, s->last_lead + 1, lead.n - 1) == 0;
}

static void put_lead_alone(struct splitter *s)
{
    if (s->lead_n == 0)
        return;
    buf_u8(s->out, FIELD_CONSTANT);
    buf_lstr(s->out, lead_of(s));
    s->lead_n = 0;
}

/* Appends the first byte of a field, and its lead. */
static void begin_field(struct splitter *s, unsigned kind)
{
    if (s->lead_n > LEAD_BYTES_MAX)
        put_lead_alone(s);
    struct bytes lead = lead_of(s);
    unsigned how = lead.n == 0 ? 0 : is_next_lead(s) ? HAS_NEXT_LEAD : HAS_LEAD;
    buf_u8(s->out, (uint8_t)(kind | how));
    if (how == HAS_LEAD)
        buf_lstr(s->out, lead);
    if (lead.n > 1)
        memcpy(s->last_lead, lead.p, s->last_lead_n = lead.n);
    s->lead_n = 0;
}

/* --- Selecting entries ------------------------------------------------------------------------ */

/* Brings `all` up to date. */
static void gather(struct splitter *s)
{
    for (size_t i = 0; i < s->count; i++)
        s->all[s->places[i]] = rest_of(s, i);
}

/* Lets the next fields apply to the entries that are marked. Returns false, and changes nothing, if
 * none is. */
static bool select_marked(struct splitter *s, const bool *is_marked)
{
    size_t count = 0;
    bool is_as_before = true;
    for (size_t i = 0; i < s->entries_count; i++)
        count += is_marked[i];
    for (size_t i = 0; i < s->count; i++)
        is_as_before &= is_marked[s->places[i]];
    if (count == 0 || (count == s->count && is_as_before))
        return count > 0;
    put_lead_alone(s);
    settle(s);
    gather(s);
    uint8_t mask[COLUMN_ROWS_MAX / 8] = {0};
    s->count = 0;
    for (size_t i = 0; i < s->entries_count; i++) {
        if (!is_marked[i])
            continue;
        mask[i / 8] |= (uint8_t)(1 << i % 8);
        s->places[s->count] = (uint8_t)i;
        s->rests[s->count++] = s->all[i];
    }
    bool is_all = count == s->entries_count;
    buf_u8(s->out, is_all ? FIELD_ALL_ENTRIES : FIELD_SOME_ENTRIES);
    buf_put(s->out, mask, is_all ? 0 : (s->entries_count + 7) / 8);
    return true;
}

/* --- Fields ----------------------------------------------------------------------------------- */

/* Finds the different texts, and the index of each text among them. Returns how many there are, or
 * 0 if they are too many for a palette. */
static size_t find_palette(const struct bytes *texts, size_t count, struct bytes *palette,
                           uint64_t *indexes)
{
    size_t used = 0, most = count / 2 < PALETTE_MAX ? count / 2 : PALETTE_MAX;
    for (size_t i = 0, k; i < count; i++) {
        for (k = 0; k < used && !bytes_equal(palette[k], texts[i]);)
            k++;
        if (k == most)
            return 0;
        palette[k] = texts[i];
        used += k == used;
        indexes[i] = k;
    }
    return used;
}

/* Takes texts[i] from each selected entry. are_lstrs: each text begins with its own length. */
static void put_texts(struct splitter *s, const struct bytes *texts, bool are_lstrs)
{
    struct bytes palette[PALETTE_MAX];
    uint64_t indexes[COLUMN_ROWS_MAX];
    size_t used = find_palette(texts, s->count, palette, indexes), longest = 0;
    begin_field(s,
                FIELD_TEXT + (are_lstrs ? TEXT_KEEPS_LENGTH : 0) + (used ? TEXT_HAS_PALETTE : 0));
    if (used) {
        buf_u8(s->out, (uint8_t)used);
        numbers_put(indexes, s->count, s->out);
    }
    for (size_t i = 0; i < (used ? used : s->count); i++) {
        struct bytes text = used ? palette[i] : texts[i];
        if (!are_lstrs)
            buf_varint(s->out, text.n);
        buf_put_bytes(s->out, text);
        longest = text.n > longest ? text.n : longest;
    }
    settle(s);
    for (size_t i = 0; i < s->count; i++)
        s->rests[i] = bytes_skip(s->rests[i], texts[i].n);
    s->width += longest;
}

/* Takes all that is left of each selected entry. */
static void put_rests(struct splitter *s)
{
    struct bytes texts[COLUMN_ROWS_MAX];
    for (size_t i = 0; i < s->count; i++)
        texts[i] = rest_of(s, i);
    put_texts(s, texts, false);
}

/* Returns the first n bytes, 1 to 8, with the first one as the lowest. */
static inline uint64_t load_first(struct bytes b, size_t n)
{
    uint64_t word = 0;
    if (b.n >= 8)
        return load_le64(b.p) & UINT64_MAX >> (64 - 8 * n);
    for (size_t i = 0; i < n; i++)
        word |= (uint64_t)b.p[i] << 8 * i;
    return word;
}

/* Takes a big-endian number of 1 to 8 bytes, which each selected entry must have. is_value: it is a
 * whole value, so it may be signed or a float. */
static void put_number(struct splitter *s, size_t n, bool is_value)
{
    uint64_t values[COLUMN_ROWS_MAX], integers[COLUMN_ROWS_MAX];
    unsigned places;
    for (size_t i = 0; i < s->count; i++)
        values[i] = __builtin_bswap64(load_first(rest_of(s, i), n)) >> (64 - 8 * n);
    if (is_value && (n == 4 || n == 8) && decimals_find(values, s->count, n, &places, integers)) {
        begin_field(s, (n == 8 ? FIELD_DOUBLE : FIELD_FLOAT) + places);
        numbers_put(integers, s->count, s->out);
    } else {
        uint64_t sign = is_value ? UINT64_C(1) << (8 * n - 1) : 0;
        for (size_t i = 0; i < s->count; i++)
            values[i] = (values[i] ^ sign) - sign;
        begin_field(s, FIELD_INTEGER + (unsigned)n - 1);
        numbers_put(values, s->count, s->out);
    }
    advance(s, n);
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

/* Takes up to ENTRY_KEY_MAX bytes of unknown structure, which each selected entry must have. Each
 * stretch of bytes that differ becomes numbers, and a long one is cut from its end. */
static void put_stretches(struct splitter *s, size_t n)
{
    uint8_t differs[ENTRY_KEY_MAX];
    memset(differs, 0, n);
    for (size_t i = 1; i < s->count; i++)
        note_differences(differs, next_of(s, 0), next_of(s, i), n);
    for (size_t at = 0, length; at < n; at += length) {
        for (length = 0; at + length < n && differs[at + length];)
            length++;
        if (length)
            put_number(s, length = (length - 1) % 8 + 1, false);
        else
            take_same(s, length = 1);
    }
}

/* Returns the length of the varint with which the bytes begin, or 0 if it has no end within eight
 * bytes. */
static inline size_t varint_length(struct bytes b)
{
    size_t n = b.n < 8 ? b.n : 8;
    uint64_t ends = n ? ~load_first(b, n) & UINT64_C(0x8080808080808080) >> (64 - 8 * n) : 0;
    return ends ? (size_t)__builtin_ctzll(ends) / 8 + 1 : 0;
}

static bool all_have_copy(const struct splitter *s, size_t n, size_t distance)
{
    for (size_t i = 0; i < s->count; i++)
        if (rest_of(s, i).n < n || memcmp(next_of(s, i), next_of(s, i) - distance, n) != 0)
            return false;
    return true;
}

/* Reads the next varint of each selected entry. Returns false unless they all have n bytes. */
static bool load_varints(const struct splitter *s, size_t n, uint64_t *out)
{
    for (size_t i = 0; i < s->count; i++) {
        struct bytes rest = rest_of(s, i);
        struct cur c = cur_of(rest);
        out[i] = cur_wide_varint(&c);
        if (!cur_ok(&c) || c.p != rest.p + n)
            return false;
    }
    return true;
}

/* Takes varints of different lengths, as texts. */
static void put_uneven_varints(struct splitter *s)
{
    struct bytes texts[COLUMN_ROWS_MAX];
    for (size_t i = 0; i < s->count; i++) {
        struct cur c = cur_of(texts[i] = rest_of(s, i));
        cur_skip_varint(&c);
        texts[i].n -= cur_left(&c);
    }
    put_texts(s, texts, false);
}

static void put_varint(struct splitter *s, enum role role)
{
    uint64_t values[COLUMN_ROWS_MAX];
    size_t n = varint_length(rest_of(s, 0)), last_end = s->role_ends[role];
    if (n && are_same(s, n)) {
        take_same(s, n);
        return;
    }
    if (n && last_end >= n && all_have_copy(s, n, s->taken - last_end + n)) {
        begin_field(s, FIELD_COPY + (unsigned)n - 1);
        buf_varint(s->out, s->taken - last_end + n);
    } else if (n && load_varints(s, n, values)) {
        begin_field(s, FIELD_VARINT + (unsigned)n - 1);
        numbers_put(values, s->count, s->out);
    } else {
        put_uneven_varints(s);
        return;
    }
    advance(s, n);
    s->role_ends[role] = s->taken;
}

static bool all_have(const struct splitter *s, size_t n)
{
    for (size_t i = 0; i < s->count; i++)
        if (rest_of(s, i).n < n)
            return false;
    return true;
}

/* Takes values that all have n bytes, behind their length. */
static void put_values(struct splitter *s, size_t n)
{
    /* In a row of many numbers, a constant one would break the sequence of leads. */
    if (are_same(s, n) && !((n == 4 || n == 8) && is_next_lead(s)))
        take_same(s, n);
    else if (n <= 8)
        put_number(s, n, true);
    else
        put_stretches(s, n);
}

static void put_lstr(struct splitter *s)
{
    struct bytes texts[COLUMN_ROWS_MAX], first = rest_of(s, 0);
    if (are_same(s, 1) && *first.p <= CUT_VALUE_BYTES_MAX && all_have(s, 1u + *first.p)) {
        take_same(s, 1);
        put_values(s, *first.p);
        return;
    }
    for (size_t i = 0; i < s->count; i++) {
        struct cur c = cur_of(texts[i] = rest_of(s, i));
        cur_lstr(&c);
        texts[i].n -= cur_left(&c);
        if (!cur_ok(&c)) {
            put_rests(s);
            return;
        }
    }
    if (are_same(s, texts[0].n))
        take_same(s, texts[0].n);
    else
        put_texts(s, texts, true);
}

/* --- Keys and rows ---------------------------------------------------------------------------- */

static void splitter_begin(struct splitter *s, const struct block_entry *e, size_t count,
                           bool of_keys)
{
    s->entries_count = s->count = count;
    s->taken = s->same = s->lead_n = s->last_lead_n = s->width = 0;
    memset(s->role_ends, 0, sizeof s->role_ends);
    for (size_t i = 0; i < count; i++) {
        s->rests[i] = of_keys ? entry_key(&e[i]) : entry_payload(&e[i]);
        s->places[i] = (uint8_t)i;
    }
}

static void splitter_end(struct splitter *s)
{
    put_lead_alone(s);
    buf_u8(s->out, FIELD_END);
}

/* Most keys of a piece usually have one length. The others may be those of a static row or of a
 * deletion, which come first in a partition. */
static void put_keys(struct splitter *s, const struct block_entry *e)
{
    bool is_usual[COLUMN_ROWS_MAX], is_unusual[COLUMN_ROWS_MAX];
    size_t count = s->entries_count, usual_n = e[count / 2].key_n, usual_count = 0;
    for (size_t i = 0; i < count; i++) {
        usual_count += is_usual[i] = e[i].key_n == usual_n;
        is_unusual[i] = !is_usual[i];
    }
    if (4 * usual_count >= 3 * count) {
        size_t n = usual_n - s->taken;
        select_marked(s, is_usual);
        put_stretches(s, n);
        if (select_marked(s, is_unusual))
            put_rests(s);
        return;
    }
    if (s->taken < TOKEN_BYTES && all_have(s, TOKEN_BYTES - s->taken))
        put_number(s, TOKEN_BYTES - s->taken, false);
    put_rests(s);
}

/* Selects the rows that have one of the flags. With no flags, it selects all but empty payloads. */
static bool select_rows(struct splitter *s, const struct block_entry *e, bool are_alike,
                        uint8_t flags)
{
    bool is_marked[COLUMN_ROWS_MAX];
    if (are_alike)
        return flags == 0 || *e->payload & flags;
    for (size_t i = 0; i < s->entries_count; i++)
        is_marked[i] = e[i].payload_n && (flags == 0 || *e[i].payload & flags);
    return select_marked(s, is_marked);
}

static void put_row_heads(struct splitter *s, const struct block_entry *e)
{
    bool are_alike = are_same(s, 1);
    if (!select_rows(s, e, are_alike, 0))
        return;
    put_values(s, 1);
    put_varint(s, ROLE_TIME);
    if (select_rows(s, e, are_alike, ROW_MARKER))
        put_varint(s, ROLE_DELTA);
    if (select_rows(s, e, are_alike, ROW_MARKER_EXPIRING)) {
        put_varint(s, ROLE_TTL);
        put_varint(s, ROLE_EXPIRY);
    }
    if (select_rows(s, e, are_alike, ROW_MARKER_FORM))
        put_lstr(s);
    if (select_rows(s, e, are_alike, ROW_DELETION)) {
        put_varint(s, ROLE_DELTA);
        put_varint(s, ROLE_EXPIRY);
    }
}

/* Returns the length of the column id and the flags with which a cell begins, or 0 if the bytes do
 * not begin so. */
static size_t cell_name_length(struct bytes b)
{
    size_t n = varint_length(b);
    return n && n <= 5 && n < b.n ? n + 1 : 0;
}

/* Selects the rows whose next cell has the least column id, and the same flags. Returns false if
 * no row has another cell. */
static bool select_cells(struct splitter *s)
{
    uint64_t names[COLUMN_ROWS_MAX], least = UINT64_MAX;
    bool is_marked[COLUMN_ROWS_MAX];
    size_t n = cell_name_length(rest_of(s, 0));
    if (s->count == s->entries_count && n && are_same(s, n))
        return true;
    gather(s);
    for (size_t i = 0; i < s->entries_count; i++) {
        n = cell_name_length(s->all[i]);
        names[i] = n ? __builtin_bswap64(load_first(s->all[i], n)) >> (64 - 8 * n) : UINT64_MAX;
        least = names[i] < least ? names[i] : least;
    }
    for (size_t i = 0; i < s->entries_count; i++)
        is_marked[i] = names[i] == least;
    return least != UINT64_MAX && select_marked(s, is_marked);
}

static void put_cell(struct splitter *s)
{
    size_t n = cell_name_length(rest_of(s, 0));
    uint8_t flags = next_of(s, 0)[n - 1];
    bool is_deletion = flags & (CELL_TOMBSTONE | CELL_COMPLEX_DELETION);
    take_same(s, n);
    put_varint(s, ROLE_DELTA);
    if (flags & CELL_EXPIRING)
        put_varint(s, ROLE_TTL);
    if (flags & CELL_EXPIRING || is_deletion)
        put_varint(s, ROLE_EXPIRY);
    if (flags & CELL_FORM)
        put_lstr(s);
    if (flags & CELL_HAS_PATH)
        put_lstr(s);
    if (!is_deletion)
        put_lstr(s);
}

/* Returns false as soon as the output exceeds bytes_max. */
static bool put_payloads(struct splitter *s, const struct block_entry *e, size_t bytes_max)
{
    bool has_rest[COLUMN_ROWS_MAX];
    put_row_heads(s, e);
    while (select_cells(s)) {
        put_cell(s);
        if (s->out->n > bytes_max)
            return false;
    }
    for (size_t i = 0; i < s->entries_count; i++)
        has_rest[i] = s->all[i].n > 0;
    if (select_marked(s, has_rest))
        put_rests(s);
    return true;
}

/* --- Pieces ----------------------------------------------------------------------------------- */

/* Lays out exactly these entries. The result is empty if they would be no smaller than rows. */
static struct layout lay_out(const struct block_entry *e, size_t count, struct buf *fields)
{
    struct layout l = {.count = count, .rows_bytes = layout_rows_bytes(e, count)};
    struct splitter s;
    s.out = fields;
    fields->n = 0;
    splitter_begin(&s, e, count, true);
    are_same(&s, ENTRY_KEY_MAX);
    advance(&s, l.prefix_n = s.same);
    put_keys(&s, e);
    splitter_end(&s);
    l.key_width = s.width;
    splitter_begin(&s, e, count, false);
    if (l.key_width > ENTRY_KEY_MAX || !put_payloads(&s, e, l.rows_bytes))
        return (struct layout){0};
    splitter_end(&s);
    l.payload_width = s.width;
    l.fields = buf_bytes(fields);
    return count * (l.key_width + l.payload_width) <= COLUMNS_AREA_MAX ? l : (struct layout){0};
}

/* Returns how many entries to try. A long partition gets pieces of its own, and its last piece may
 * be a quarter longer, so that no short one follows. */
static size_t count_candidates(const struct block_entry *e, size_t count, size_t bytes)
{
    size_t usual = bytes / ROW_BYTES, n = 0, of_partition = 0, payload_bytes = 0;
    usual = usual < COLUMN_ROWS_MIN ? COLUMN_ROWS_MIN : usual;
    usual = usual > COLUMN_ROWS_MAX / 5 * 4 ? COLUMN_ROWS_MAX / 5 * 4 : usual;
    size_t most = usual + usual / 4;
    for (; n < count && n <= most && e[n].state == ENTRY_GOOD && e[n].key_n >= TOKEN_BYTES; n++) {
        payload_bytes += e[n].payload_n;
        if (n >= COLUMN_ROWS_MIN && count - n >= COLUMN_ROWS_MIN &&
            payload_bytes > PAYLOAD_TIMES * bytes)
            break;
        of_partition += memcmp(e[n].key, e->key, TOKEN_BYTES) == 0;
    }
    n = of_partition >= COLUMN_ROWS_MIN ? of_partition : n;
    return n > most ? usual : n;
}

bool columns_may_take(const struct block_entry *e, size_t count, size_t bytes)
{
    return count >= COLUMN_ROWS_MIN || (count > 1 && layout_rows_bytes(e, count) > bytes);
}

struct layout columns_choose(const struct block_entry *e, size_t count, size_t bytes,
                             struct buf *fields)
{
    size_t least =
        columns_may_take(e, count, bytes) && count < COLUMN_ROWS_MIN ? count : COLUMN_ROWS_MIN;
    /* Texts stay as long as they are, and a read has to decompress all of them. */
    for (size_t n = count_candidates(e, count, bytes); n >= least; n = n * bytes / fields->n) {
        struct layout l = lay_out(e, n, fields);
        if (l.count == 0 || fields->n <= bytes + bytes / 3)
            return l;
    }
    return (struct layout){0};
}

bool columns_are_wide(const struct layout *l, size_t bytes)
{
    return l->count >= COLUMN_ROWS_MIN &&
           l->rows_bytes / l->count > PAYLOAD_TIMES * bytes / COLUMN_ROWS_MIN;
}

void columns_put_entries(const struct layout *l, const struct block_entry *e, struct bytes bound,
                         struct buf *out)
{
    struct bytes prefix = bytes_of(e->key, l->prefix_n);
    size_t shared = layout_shared(bound, prefix);
    buf_varint(out, shared);
    buf_lstr(out, bytes_skip(prefix, shared));
    buf_varint(out, l->key_width);
    buf_varint(out, l->payload_width);
    buf_put_bytes(out, l->fields);
}
