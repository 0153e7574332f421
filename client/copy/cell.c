/* See cell.h. Quotes do what no text could: what stands in them is no null and no mark of the
 * file's, though it may look like one. */
#include "client/copy/cell.h"

/* The other types can begin with a sign, but then they are numbers, dates or durations. */
static bool is_free_text(const struct type *t)
{
    return t->id == TYPE_TEXT || t->id == TYPE_ASCII || t->id == TYPE_CUSTOM;
}

void cell_write(const struct format_options *o, const struct csv_dialect *d, const struct type *t,
                struct bytes v, bool first, struct buf *scratch, struct buf *out)
{
    scratch->n = 0;
    buf_u8(scratch, '\'');
    format_append(o, t, v, scratch);
    struct bytes cell = bytes_skip(buf_bytes(scratch), 1);
    if (d->escapes_formulas && !bytes_is_null(v) && is_free_text(t) && csv_is_formula(cell))
        cell = buf_bytes(scratch);
    bool quoted = !bytes_is_null(v) && bytes_equal(cell, o->null_text);
    csv_write_field(d, cell, quoted || (first && csv_is_mark(cell)), out);
}
