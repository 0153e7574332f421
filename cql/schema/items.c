/* Reads tables of items and the computed keys of their views: see items.h. */
#include "cql/schema/items.h"

#include "cql/schema/outdated.h"
#include "cql/schema/schema_priv.h"

const char *items_key_column(const struct item_table *t, const struct item_key_schema *key,
                             size_t place)
{
    static const char *const own[] = {"pk", "sk"};
    static const char *const computed[2 * ITEM_KEY_HALF_MAX] = {"key1", "key2", "key3", "key4",
                                                                "key5", "key6", "key7", "key8"};
    int in_table = item_key_place(item_table_key(t), key->attributes[place].name);
    return in_table >= 0 ? own[in_table] : computed[place];
}

static bool is_column(const struct column *c, const char *name, enum type_id type)
{
    return bytes_equal_str(c->name, name) && c->type->id == type && !c->desc && c->mask == NULL;
}

static bool has_columns(const struct table *t, const struct item_table *definition)
{
    const struct item_key_schema *key = item_table_key(definition);
    if (t->pk_count != 1 || t->ck_count != key->count - 1 || t->columns_count != key->count + 2 ||
        t->static_count || t->is_compact || t->statics_in_rows)
        return false;
    for (size_t i = 0; i < key->count; i++)
        if (!is_column(&t->columns[i], items_key_column(definition, key, i),
                       item_column_type(key->attributes[i].type)))
            return false;
    return is_column(items_text_column(t), "item", TYPE_TEXT) &&
           is_column(items_size_column(t), "size", TYPE_INT);
}

err_t items_read(const struct table *t, struct arena *a, const struct item_table **out,
                 struct fail *fail)
{
    struct item_table *definition = arena_new(a, struct item_table);
    TRY(item_table_parse(option_map_get_str(&t->options.extensions, ITEMS_OPTION), t->name, a,
                         definition, fail));
    if (!has_columns(t, definition))
        return fail_set(fail, ERR_INVALID,
                        "A table with the option " ITEMS_OPTION " must have exactly the columns "
                        "pk, sk (if it has a sort key), item text and size int, with the key types "
                        "of its definition");
    /* Otherwise UpdateTable could not lift the protection. */
    definition->is_protected &= items_are_served(t);
    *out = definition;
    return OK;
}

bool table_replaces_stream(const struct table *was, const struct table *is)
{
    return was->items && items_have_stream(is) &&
           (was->items->stream_begins_us != is->items->stream_begins_us ||
            was->items->stream_tag != is->items->stream_tag);
}

bool table_ends_ttl(const struct table *was, const struct table *is)
{
    return was->items && was->items->ttl_attribute.n &&
           !(is->items && bytes_equal(is->items->ttl_attribute, was->items->ttl_attribute));
}

void computed_key_put(struct buf *list, const struct computed_key *k)
{
    buf_be32(list, k->id);
    buf_lstr(list, k->name);
    buf_lstr(list, k->attribute.name);
    buf_u8(list, (uint8_t)k->attribute.type);
    buf_be16(list, k->bytes_max);
}

bool view_computed_key(const struct index *view, uint32_t id, struct computed_key *out)
{
    if (view == NULL || view->computed.n == 0)
        return false;
    for (struct cur c = cur_of(view->computed); !cur_at_end(&c);) {
        out->id = cur_be32(&c);
        out->name = cur_lstr(&c);
        out->attribute.name = cur_lstr(&c);
        out->attribute.type = cur_u8(&c);
        out->bytes_max = cur_be16(&c);
        if (out->id == id)
            return cur_ok(&c) && out->attribute.type <= ITEM_B;
    }
    return false;
}

struct bytes items_deleting_mark(const struct table *t)
{
    return option_map_get_str(&t->options.extensions, ITEMS_DELETING);
}
