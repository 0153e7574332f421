/* See facts.h. */
#include "tests/sim/facts.h"

enum { SHOWN_BYTES_MAX = 40 };

/* Of types only the outermost one is kept. */
static void copy_columns(struct answer_rows *rows, const struct result_metadata *m, struct arena *a)
{
    rows->columns_count = m->columns_count;
    rows->columns = arena_array(a, struct result_column, m->columns_count);
    rows->values = buf_in(a);
    for (uint32_t i = 0; i < m->columns_count; i++) {
        struct type *type = arena_new(a, struct type);
        *type = (struct type){.id = m->columns[i].type->id};
        rows->columns[i] =
            (struct result_column){.name = arena_dup(a, m->columns[i].name), .type = type};
    }
}

void answer_rows_add(struct answer_rows *rows, struct response *page, struct arena *a)
{
    if (rows->columns == NULL)
        copy_columns(rows, &page->metadata, a);
    ensure(page->metadata.columns_count == rows->columns_count);
    for (uint64_t i = 0; i < (uint64_t)page->rows_count * rows->columns_count; i++) {
        struct bytes value = wire_bytes(&page->rows);
        value = bytes_is_null(value) ? value : arena_dup(a, value);
        buf_put(&rows->values, &value, sizeof value);
    }
    rows->count += page->rows_count;
}

int answer_column(const struct answer_rows *rows, const char *prefix, struct bytes name)
{
    size_t n = strlen(prefix);
    for (uint32_t i = 0; i < rows->columns_count; i++) {
        struct bytes own = rows->columns[i].name;
        if (own.n >= n && memcmp(own.p, prefix, n) == 0 && bytes_equal(bytes_skip(own, n), name))
            return (int)i;
    }
    return -1;
}

struct bytes answer_value(const struct answer_rows *rows, uint32_t row, int column)
{
    struct bytes value = BYTES_NULL;
    if (column >= 0)
        memcpy(&value,
               rows->values.p + ((size_t)row * rows->columns_count + (size_t)column) * sizeof value,
               sizeof value);
    return value;
}

/* --- Facts ------------------------------------------------------------------------------------ */

/* A long value is told by its beginning and a hash. */
static void put_hex(struct buf *out, struct bytes b)
{
    uint64_t hash = b.n;
    for (size_t i = 0; i < b.n; i++) {
        hash = (hash ^ b.p[i]) * 0x100000001b3;
        if (i < SHOWN_BYTES_MAX)
            buf_printf(out, "%02x", b.p[i]);
    }
    if (b.n > SHOWN_BYTES_MAX)
        buf_printf(out, "..%016llx", (unsigned long long)hash);
}

void facts_add(struct map *facts, struct arena *a, struct bytes key, struct bytes column,
               struct bytes element, struct bytes value)
{
    struct buf text = buf_in(a);
    buf_printf(&text, "row%.*s%s%.*s", BYTES_FMT(key), column.n ? ", " : "", BYTES_FMT(column));
    buf_printf(&text, "%s", element.n ? " at " : "");
    put_hex(&text, element);
    buf_printf(&text, "%s", value.n ? ": " : "");
    put_hex(&text, value);
    map_put(facts, buf_bytes(&text), facts);
}

/* Takes the first name from a list of them. */
static struct bytes take_name(const char **list)
{
    struct bytes name = bytes_of(*list, strcspn(*list, ","));
    *list += name.n + strspn(*list + name.n, ", ");
    return name;
}

struct bytes facts_key(const struct sim_table_kind *k, const struct answer_rows *rows, uint32_t row,
                       struct arena *a)
{
    struct buf text = buf_in(a);
    for (const char *list = k->key; *list;) {
        buf_printf(&text, " ");
        put_hex(&text, answer_value(rows, row, answer_column(rows, "", take_name(&list))));
    }
    return buf_bytes(&text);
}

bool facts_is_key(const struct sim_table_kind *k, struct bytes column)
{
    for (const char *list = k->key; *list;)
        if (bytes_equal(take_name(&list), column))
            return true;
    return false;
}

void facts_of_row(struct map *facts, const struct sim_table_kind *k, const struct answer_rows *rows,
                  uint32_t row, struct arena *a)
{
    struct bytes key = facts_key(k, rows, row, a), none = bytes_str("");
    facts_add(facts, a, key, none, none, none);
    for (uint32_t i = 0; i < rows->columns_count; i++) {
        const struct result_column *column = &rows->columns[i];
        struct bytes value = answer_value(rows, row, (int)i);
        if (bytes_is_null(value) || facts_is_key(k, column->name))
            continue;
        if (!type_is_collection(column->type)) {
            facts_add(facts, a, key, column->name, none, value);
            continue;
        }
        /* The models' lists have no element twice, and are taken as sets. */
        struct cur c = cur_of(value);
        for (uint32_t left = cur_be32(&c); left > 0; left--) {
            struct bytes element = wire_bytes(&c);
            facts_add(facts, a, key, column->name, element,
                      column->type->id == TYPE_MAP ? wire_bytes(&c) : none);
        }
    }
}

struct bytes facts_first_missing(const struct map *some, const struct map *all)
{
    struct map_slot *fact;
    for (size_t i = 0; (fact = map_next(some, &i));)
        if (map_get(all, fact->key) == NULL)
            return fact->key;
    return BYTES_NULL;
}
