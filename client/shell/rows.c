/* See rows.h. */
#include "client/shell/rows.h"

#include "client/copy/cell.h"

static const char *const names[] = {"TABLE", "CSV", "JSON"};

const char *output_name(enum output o)
{
    return names[o];
}

bool output_parse(struct bytes name, enum output *out)
{
    for (enum output o = OUTPUT_TABLE; o <= OUTPUT_JSON; o++)
        if (bytes_equal_nocase(name, bytes_str(names[o]))) {
            *out = o;
            return true;
        }
    return false;
}

void rows_as_csv(const struct response *r, bool with_heading, struct arena *a, struct buf *out)
{
    static const struct csv_dialect dialect = {.delimiter = {{','}, 1}, .quote = {{'"'}, 1}};
    const struct result_column *columns = r->metadata.columns;
    uint32_t count = r->metadata.columns_count;
    struct format_options o = format_options_default();
    o.csv = o.exact = o.exact_floats = o.exact_doubles = true;
    o.null_text = bytes_str("");
    for (uint32_t i = 0; with_heading && i < count; i++) {
        csv_write_field(&dialect, columns[i].name, false, out);
        buf_u8(out, i + 1 < count ? ',' : '\n');
    }
    struct bytes *values = arena_array(a, struct bytes, count + 1);
    struct buf scratch = buf_in(a);
    struct cur rows = r->rows;
    for (uint32_t n = 0; n < r->rows_count && row_next(&rows, count, values); n++)
        for (uint32_t i = 0; i < count; i++) {
            cell_write(&o, &dialect, columns[i].type, values[i], false, &scratch, out);
            buf_u8(out, i + 1 < count ? ',' : '\n');
        }
}

static void put_json(const struct type *t, struct bytes v, struct buf *out)
{
    if (bytes_is_null(v))
        buf_put_str(out, "null");
    else
        type_to_json(type_validate(t, v, NULL) == OK ? t : type_native(TYPE_BLOB), v, out);
}

void rows_as_json(const struct response *r, struct arena *a, struct buf *out)
{
    const struct result_column *columns = r->metadata.columns;
    uint32_t count = r->metadata.columns_count;
    struct bytes *values = arena_array(a, struct bytes, count + 1);
    struct cur rows = r->rows;
    for (uint32_t n = 0; n < r->rows_count && row_next(&rows, count, values); n++) {
        buf_u8(out, '{');
        for (uint32_t i = 0; i < count; i++) {
            buf_put_str(out, i ? ", " : "");
            put_json(type_native(TYPE_TEXT), columns[i].name, out);
            buf_put_str(out, ": ");
            put_json(columns[i].type, values[i], out);
        }
        buf_put_str(out, "}\n");
    }
}
