/* See export.h. item_action_apply() evaluates the condition. */
#include "cql/item/export.h"

#include "cql/types/json_tree.h"

const struct json *item_record_key(const struct json *record)
{
    const struct json *item = json_get(record, "Item");
    return item ? item : json_get(record, "Keys");
}

static err_t read_as(enum item_action_kind kind, const struct json *attributes,
                     const struct item_key_schema *key, struct arena *a, struct item_action *out,
                     struct fail *fail)
{
    struct json *parameters = json_new(a, JSON_MAP);
    json_set(a, parameters, kind == ITEM_PUT ? "Item" : "Key", attributes);
    TRY(item_action_read(kind, parameters, a, out, fail));
    return item_action_bind(out, (struct item_keys){key, 1}, a, fail);
}

static err_t read_change(const struct json *record, const struct item_key_schema *key,
                         struct arena *a, struct item_action *out, struct fail *fail)
{
    const struct json *old = json_get(record, "OldImage"), *new = json_get(record, "NewImage");
    TRY(read_as(ITEM_DELETE, json_get(record, "Keys"), key, a, out, fail));
    if (new) {
        struct item_action named = *out;
        TRY(read_as(ITEM_PUT, new, key, a, out, fail));
        for (size_t i = 0; i < key->count; i++)
            if (!bytes_equal(out->key[i], named.key[i]))
                return fail_set(fail, ERR_INVALID, "NewImage has another key than Keys");
    }
    if (old) {
        struct item_value item;
        struct buf text = buf_in(a);
        TRY(item_read(old, a, &item, fail));
        item_put(&text, &item);
        out->old_image = buf_bytes(&text);
    }
    return OK;
}

err_t item_record_read(const struct json *record, const struct item_key_schema *key, uint8_t rules,
                       struct arena *a, struct item_action *out, struct fail *fail)
{
    const struct json *item = json_get(record, "Item");
    if (item_record_key(record) == NULL)
        return fail_set(fail, ERR_INVALID, "The record has neither Item nor Keys");
    err_t err =
        item ? read_as(ITEM_PUT, item, key, a, out, fail) : read_change(record, key, a, out, fail);
    out->parameters = record;
    out->import = ITEM_IS_IMPORTED | rules;
    return err == OK ? OK : (fail->err = ERR_INVALID);
}
