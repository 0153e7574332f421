/* CSV and cells: the first byte picks the dialect, the second how much is there at once and the
 * type that cells are read as. A record that is written must be read back as it was; any text must
 * be read or refused without harm, the same however it is cut. */
#include "client/copy/convert.h"
#include "client/copy/csv.h"
#include "client/copy/statement.h"

#include <stdlib.h>

#define REQUIRE(x)   \
    do {             \
        if (!(x))    \
            abort(); \
    } while (0)

static const struct csv_dialect dialects[] = {
    {{",", 1}, {"\"", 1}, {"\\", 1}, false},
    {{",", 1}, {"\"", 1}, {"", 0}, false},
    {{"\xc2\xa7", 2}, {"'", 1}, {"\\", 1}, false},
    {{"\t", 1}, {"\xe2\x82\xac", 3}, {"", 0}, false},
};

static void check_written(const struct csv_dialect *d, const struct csv_reader *r)
{
    struct buf line = {0};
    struct csv_reader again;
    size_t used;
    if (r->fields_count == 0)
        return;
    csv_write(d, r->fields, r->quoted, r->fields_count, &line);
    csv_reader_init(&again, d);
    REQUIRE(csv_read(&again, buf_bytes(&line), true, &used));
    REQUIRE(used == line.n && again.fields_count == r->fields_count);
    REQUIRE(again.flaw == CSV_SOUND);
    for (uint32_t i = 0; i < r->fields_count; i++)
        REQUIRE(bytes_equal(again.fields[i], r->fields[i]));
    csv_reader_free(&again);
    buf_free(&line);
}

static const struct type *some_type(unsigned pick, struct arena *a)
{
    if (pick < TYPE_LIST)
        return type_native((enum type_id)pick);
    const struct type *text = type_native(TYPE_TEXT), *number = type_native(TYPE_INT);
    const struct type **fields = arena_array(a, const struct type *, 2);
    struct bytes *names = arena_array(a, struct bytes, 2);
    names[0] = bytes_str("a");
    names[1] = bytes_str("b");
    fields[0] = type_list(a, number, true);
    fields[1] = text;
    switch (pick % 6) {
    case 0: return type_map(a, text, type_set(a, type_native(TYPE_TIMESTAMP), true), true);
    case 1: return type_tuple(a, fields, 2);
    case 2: return type_udt(a, bytes_str("k"), bytes_str("t"), names, fields, 2, true);
    case 3: return type_vector(a, number, 2);
    case 4: return type_vector(a, text, 2);
    default: return type_list(a, type_list(a, type_native(TYPE_DECIMAL), true), true);
    }
}

static void check_cell(const struct type *t, struct bytes cell, struct arena *a)
{
    struct convert c = {.null_text = bytes_str(""),
                        .decimal_sep = bytes_str(","),
                        .thousands_sep = bytes_str("."),
                        .bool_true = bytes_str("yes"),
                        .bool_false = bytes_str("no"),
                        .text_escapes = cell.n & 2,
                        .timestamp_format = bytes_str("%Y-%m-%d %I:%M:%S.%f %p%z")};
    struct fail fail = {.arena = a};
    struct buf out = buf_in(a);
    bool null;
    if (convert_cell(&c, t, cell, cell.n & 1, a, &out, &null, &fail) != OK)
        REQUIRE(fail.message.n != 0 && out.n == 0);
    else if (null)
        REQUIRE(out.n == 0);
}

/* Fields in <>, so that two readings can be compared. */
static void read_all(const struct csv_dialect *d, struct bytes in, size_t step,
                     const struct type *t, struct buf *out)
{
    struct csv_reader r;
    struct arena a;
    size_t visible = step < in.n ? step : in.n, at = 0, used;
    csv_reader_init(&r, d);
    arena_init(&a, 0);
    while (at < in.n) {
        if (!csv_read(&r, bytes_of(in.p + at, visible - at), visible == in.n, &used)) {
            REQUIRE(visible < in.n);
            visible = visible + step < in.n ? visible + step : in.n;
            continue;
        }
        REQUIRE(used > 0 && used <= visible - at);
        at += used;
        check_written(d, &r);
        for (uint32_t i = 0; i < r.fields_count; i++) {
            buf_printf(out, "<%zu>", r.fields[i].n);
            buf_put_bytes(out, r.fields[i]);
            check_cell(t, r.fields[i], &a);
        }
        buf_u8(out, '|');
        arena_reset(&a);
    }
    arena_free(&a);
    csv_reader_free(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    const struct csv_dialect *d = &dialects[data[0] % 4];
    struct bytes in = bytes_of(data + 2, size - 2);
    struct buf whole = {0}, pieces = {0};
    struct arena a;
    arena_init(&a, 0);
    const struct type *t = some_type(data[1] % 30, &a);
    read_all(d, in, in.n + 1, t, &whole);
    if (in.n < 4096) {
        read_all(d, in, 1 + data[0] / 4, t, &pieces);
        REQUIRE(bytes_equal(buf_bytes(&whole), buf_bytes(&pieces)));
    }
    struct copy_statement s;
    struct copy_options o;
    struct fail fail = {.arena = &a};
    if (copy_statement_parse(in, &a, &s, &fail) == OK)
        (void)!copy_options_parse(s.settings, s.settings_count, s.from, &a, &o, &fail);
    buf_free(&whole);
    buf_free(&pieces);
    arena_free(&a);
    return 0;
}
