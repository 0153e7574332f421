/* The table option `siblings`: the columns that keep values which were written without knowledge of
 * each other (cql/plan/context.h). It is our own, and is kept in extensions as "siblings": format
 * version 1, then the id of each such column, be32. Ids last: a column that is dropped and made
 * again still has the cells that it had, and keeps siblings as before. */
#include "cql/base/ascii.h"
#include "cql/schema/notes.h"
#include "cql/schema/options/options_priv.h"

enum { VERSION = 1, ID_BYTES = 4 };

static struct bytes ids_of(const struct option_map *extensions)
{
    struct bytes v = option_map_get_str(extensions, "siblings");
    if (v.n < 1 || v.p[0] != VERSION || (v.n - 1) % ID_BYTES)
        return BYTES_NULL;
    return bytes_skip(v, 1);
}

void siblings_read(struct table *t)
{
    struct bytes ids = ids_of(&t->options.extensions);
    t->has_siblings = false;
    for (size_t i = 0; i < ids.n; i += ID_BYTES) {
        const struct column *c = table_column_by_id(t, load_be32(ids.p + i));
        if (c == NULL || c->kind != COLUMN_REGULAR || type_is_multicell(c->type))
            continue;
        t->columns[c->index].keeps_siblings = t->has_siblings = true;
    }
}

/* Takes the first of the names that are parted by commas. */
static struct bytes next_name(struct bytes *text)
{
    const uint8_t *comma = memchr(text->p, ',', text->n);
    size_t n = comma ? (size_t)(comma - text->p) : text->n;
    struct bytes name = ascii_trim(bytes_of(text->p, n), " ");
    *text = bytes_skip(*text, comma ? n + 1 : n);
    return name;
}

static err_t find_column(const struct table *t, struct bytes name, const struct column **out,
                         struct fail *fail)
{
    *out = NULL;
    for (uint16_t i = 0; i < t->columns_count && *out == NULL; i++)
        if (bytes_equal(t->columns[i].name, name))
            *out = &t->columns[i];
    if (*out == NULL)
        return fail_set(fail, ERR_CONFIG,
                        "Invalid value '%.*s' for option 'siblings': table %.*s.%.*s has no such "
                        "column",
                        BYTES_FMT(name), BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if ((*out)->kind != COLUMN_REGULAR || type_is_multicell((*out)->type) || t->is_counter ||
        t->is_compact)
        return fail_set(fail, ERR_CONFIG,
                        "Column %.*s cannot keep siblings: only regular columns with one value "
                        "can, such as a frozen collection; no counters, and no columns of a "
                        "COMPACT STORAGE table",
                        BYTES_FMT(name));
    if (note_get(&t->notes, NOTE_CONSTRAINTS, (*out)->id).p)
        return fail_set(
            fail, ERR_INVALID,
            "Constraints on columns that keep siblings are not implemented yet (column %.*s)",
            BYTES_FMT(name));
    return OK;
}

static bool has_id(struct bytes ids, uint32_t id)
{
    for (size_t i = 0; i < ids.n; i += ID_BYTES)
        if (load_be32(ids.p + i) == id)
            return true;
    return false;
}

err_t siblings_apply(struct arena *a, const struct schema_properties *p, struct table *t,
                     struct fail *fail)
{
    struct bytes text, before = ids_of(&t->options.extensions);
    TRY(properties_text(p, "siblings", &text, fail));
    if (!text.p)
        return OK;
    struct buf value = buf_in(a);
    buf_u8(&value, VERSION);
    while (text.n) {
        const struct column *c;
        TRY(find_column(t, next_name(&text), &c, fail));
        if (!has_id(bytes_skip(buf_bytes(&value), 1), c->id))
            buf_be32(&value, c->id);
    }
    struct bytes ids = bytes_skip(buf_bytes(&value), 1);
    for (uint16_t i = 0; i < t->columns_count; i++) {
        const struct column *c = &t->columns[i];
        if (has_id(before, c->id) && !has_id(ids, c->id))
            return fail_set(fail, ERR_CONFIG,
                            "Column %.*s keeps siblings, and that cannot be undone: name it in "
                            "option 'siblings', or drop it",
                            BYTES_FMT(c->name));
    }
    for (size_t i = 0; i < before.n; i += ID_BYTES) /* of dropped columns, which may come again */
        if (!has_id(ids, load_be32(before.p + i))) {
            buf_be32(&value, load_be32(before.p + i));
            ids = bytes_skip(buf_bytes(&value), 1);
        }
    if (ids.n)
        option_map_put(a, &t->options.extensions, bytes_str("siblings"), buf_bytes(&value));
    return OK;
}

void siblings_print(const struct table *t, struct buf *out)
{
    struct buf names = {0};
    for (uint16_t i = 0; i < t->columns_count; i++) {
        if (!t->columns[i].keeps_siblings)
            continue;
        buf_put_str(&names, names.n ? ", " : "");
        buf_put_bytes(&names, t->columns[i].name);
    }
    if (t->has_siblings)
        buf_put_quoted(out, '\'', buf_bytes(&names));
    buf_free(&names);
}
