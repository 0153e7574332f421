/* See query_record.h. Every field ends with a bar, except the checksum, which is the last. */
#include "cql/wire/query_record.h"

#include "cql/base/ascii.h"
#include "cql/base/hash.h"

#include <errno.h>
#include <stdlib.h>

static const char *const kinds[QUERY_RECORD_KINDS] = {
    "LOGGED_BATCH", "UNLOGGED_BATCH", "COUNTER_BATCH", "WRITE", "READ", "NEXT_PAGE", "DDL"};
static const char *const forms[] = {"simple", "prepared"};
static const char *const levels[] = {
#define X(name, number) [number] = #name,
#include "cql/data/consistency.def"
#undef X
};
enum { LEVELS = sizeof levels / sizeof *levels, NO_LEVEL = 0xFFFF, CHECKSUM_DIGITS = 8 };
/* No real time is later, and differences of such times fit in nanoseconds. */
#define TIME_US_MAX (INT64_MAX / 1000)

/* --- Writing ---------------------------------------------------------------------------------- */

static void put_hex(struct buf *out, struct bytes b)
{
    uint8_t *to = buf_extend(out, 2 * b.n);
    for (size_t i = 0; i < b.n; i++) {
        *to++ = (uint8_t)"0123456789abcdef"[b.p[i] >> 4];
        *to++ = (uint8_t)"0123456789abcdef"[b.p[i] & 15];
    }
}

/* The result is printable ASCII, so a client cannot forge a field or control a terminal. */
static void put_text(struct buf *out, struct bytes text)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        bool is_plain = c >= ' ' && c <= '~' && c != '|' && c != '%';
        buf_u8(out, is_plain ? c : '%');
        if (!is_plain)
            put_hex(out, bytes_of(&c, 1));
    }
    buf_u8(out, '|');
}

static void put_statement(struct buf *out, const struct recorded_statement *s)
{
    put_text(out, bytes_str(forms[s->is_prepared]));
    put_text(out, s->keyspace);
    put_text(out, s->text);
    for (uint16_t i = 0; i < s->values_count; i++) {
        struct bytes v = s->values[i];
        if (i)
            buf_u8(out, ',');
        buf_put_str(out, bytes_is_unset(v) ? "unset" : bytes_is_null(v) ? "null" : "0x");
        if (!bytes_is_unset(v))
            put_hex(out, v);
    }
    buf_u8(out, '|');
}

static const char *level_name(uint16_t cl)
{
    return cl < LEVELS ? levels[cl] : "";
}

void query_record_put(struct buf *out, const struct query_record *r)
{
    const struct query_params *p = &r->params;
    size_t start = out->n;
    uint8_t checksum[4];
    buf_printf(out, "%lld|%lld|%s|%s|%s|%lld|%lld|%d|", (long long)r->answered_us,
               (long long)r->duration_us, kinds[r->kind], level_name(p->consistency),
               level_name(p->serial_consistency), (long long)p->timestamp_us,
               p->has_now ? (long long)p->now_s : -1, p->page_size);
    for (uint16_t i = 0; i < r->count; i++)
        put_statement(out, &r->statements[i]);
    store_be32(checksum, crc32c(0, out->p + start, out->n - start));
    put_hex(out, bytes_of(checksum, sizeof checksum));
    buf_u8(out, '\n');
}

/* --- Parsing ---------------------------------------------------------------------------------- */

/* Takes the bytes before the separator, or all that are left. */
static struct bytes take_until(struct cur *c, char separator)
{
    const uint8_t *end = cur_need(c, 1) ? memchr(c->p, separator, cur_left(c)) : NULL;
    struct bytes field = cur_take(c, end ? (size_t)(end - c->p) : cur_left(c));
    cur_take(c, end != NULL);
    return field;
}

static bool take_if(struct cur *c, char wanted)
{
    return cur_left(c) && *c->p == wanted && cur_u8(c);
}

static size_t count_of(const struct cur *c, char wanted)
{
    size_t count = 0;
    for (size_t i = 0; i < cur_left(c); i++)
        count += c->p[i] == wanted;
    return count;
}

static int64_t take_number(struct cur *c, int64_t least, int64_t most, struct arena *a)
{
    char *text = arena_cstr(a, take_until(c, '|')), *end;
    errno = 0;
    int64_t n = strtoll(text, &end, 10);
    c->bad |= errno || end == text || *end || n < least || n > most;
    return n;
}

static uint16_t take_name(struct cur *c, const char *const *names, uint16_t count)
{
    struct bytes field = take_until(c, '|');
    for (uint16_t i = 0; i < count; i++)
        if (bytes_equal_str(field, names[i]))
            return i;
    c->bad = true;
    return 0;
}

static uint16_t take_level(struct cur *c)
{
    return take_if(c, '|') ? NO_LEVEL : take_name(c, levels, LEVELS);
}

static uint8_t take_hex_byte(struct cur *c)
{
    int high = hex_digit(cur_u8(c)), low = hex_digit(cur_u8(c));
    c->bad |= high < 0 || low < 0;
    return (uint8_t)(high * 16 + low);
}

/* Decodes hexadecimal digits, or else text with escapes. */
static struct bytes decode(struct bytes field, bool is_hex, struct arena *a, bool *is_bad)
{
    struct cur c = cur_of(field);
    uint8_t *out = arena_alloc(a, field.n + 1);
    size_t n = 0;
    while (cur_ok(&c) && cur_left(&c))
        out[n++] = is_hex || take_if(&c, '%') ? take_hex_byte(&c) : cur_u8(&c);
    *is_bad |= !cur_ok(&c);
    return bytes_of(out, n);
}

static struct bytes take_value(struct cur *c, struct arena *a)
{
    struct bytes field = take_until(c, ',');
    if (bytes_starts_with(field, bytes_str("0x")))
        return decode(bytes_skip(field, 2), true, a, &c->bad);
    if (bytes_equal_str(field, "unset"))
        return bytes_unset();
    c->bad |= !bytes_equal_str(field, "null");
    return BYTES_NULL;
}

static void take_statement(struct cur *c, struct arena *a, struct recorded_statement *out)
{
    out->is_prepared = take_name(c, forms, 2);
    if (!take_if(c, '|'))
        out->keyspace = decode(take_until(c, '|'), false, a, &c->bad);
    out->text = decode(take_until(c, '|'), false, a, &c->bad);
    struct cur list = cur_of(take_until(c, '|'));
    size_t count = cur_left(&list) ? count_of(&list, ',') + 1 : 0;
    out->values_count = (uint16_t)count;
    struct bytes *values = arena_array(a, struct bytes, out->values_count);
    for (uint16_t i = 0; i < out->values_count; i++)
        values[i] = take_value(&list, a);
    out->values = values;
    c->bad |= count > UINT16_MAX || !cur_ok(&list);
}

bool query_record_is_intact(struct bytes line)
{
    if (line.n <= CHECKSUM_DIGITS)
        return false;
    struct cur c = cur_of(bytes_skip(line, line.n - CHECKSUM_DIGITS));
    uint32_t checksum = 0;
    for (int i = 0; i < CHECKSUM_DIGITS / 2; i++)
        checksum = checksum << 8 | take_hex_byte(&c);
    return cur_ok(&c) && checksum == crc32c(0, line.p, line.n - CHECKSUM_DIGITS);
}

bool query_record_parse(struct bytes line, struct arena *a, struct query_record *out)
{
    if (!query_record_is_intact(line))
        return false;
    struct cur c = cur_of(bytes_of(line.p, line.n - CHECKSUM_DIGITS));
    *out = (struct query_record){.params.has_timestamp = true};
    out->answered_us = take_number(&c, 0, TIME_US_MAX, a);
    out->duration_us = take_number(&c, 0, TIME_US_MAX, a);
    out->kind = take_name(&c, kinds, QUERY_RECORD_KINDS);
    out->params.consistency = take_level(&c);
    out->params.serial_consistency = take_level(&c);
    out->params.timestamp_us = take_number(&c, INT64_MIN, INT64_MAX, a);
    int64_t now_s = take_number(&c, -1, UINT32_MAX, a);
    out->params.has_now = now_s >= 0;
    out->params.now_s = (uint32_t)now_s;
    out->params.page_size = (int32_t)take_number(&c, INT32_MIN, INT32_MAX, a);
    out->count = query_record_is_batch(out) ? (uint16_t)(count_of(&c, '|') / 4) : 1;
    out->statements = arena_array(a, struct recorded_statement, out->count);
    for (uint16_t i = 0; i < out->count && cur_ok(&c); i++)
        take_statement(&c, a, &out->statements[i]);
    return cur_ok(&c) && cur_at_end(&c);
}
