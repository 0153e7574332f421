/* Strict JSON, and items in DynamoDB JSON. Canonical texts must read back as what was written. */
#include "cql/item/key.h"

static const struct json *parse(struct bytes text, struct arena *a)
{
    const struct json *j;
    struct json_error error;
    return json_parse_strict(text, text.n, a, &j, &error) ? j : NULL;
}

static void check_json(const struct json *j, struct arena *a)
{
    struct buf once = buf_in(a), twice = buf_in(a);
    json_put_canonical(&once, j);
    ensure((j = parse(buf_bytes(&once), a)));
    json_put_canonical(&twice, j);
    ensure(bytes_equal(buf_bytes(&once), buf_bytes(&twice)));
}

static void check_scalar(struct bytes text, const struct item_member *m, struct arena *a)
{
    struct item_value v;
    ensure(item_load_scalar(text, m->name, m->value.type, a, &v));
    ensure(item_value_equal(&v, &m->value));
    ensure(item_of_column_value(v.type, item_column_value(&v, a), a, &v));
    ensure(item_value_equal(&v, &m->value));
}

static bool keeps_all(const void *ctx, struct bytes quoted)
{
    (void)ctx;
    (void)quoted;
    return true;
}

static void check_kept(struct bytes text, struct arena *a)
{
    struct buf kept = buf_in(a);
    ensure(!item_text_keep(text, keeps_all, NULL, &kept) || kept.n == text.n);
}

static void check_item(const struct item_value *item, struct arena *a)
{
    struct buf once = buf_in(a), twice = buf_in(a);
    struct item_value loaded;
    item_put(&once, item);
    ensure(item_load(buf_bytes(&once), a, &loaded) == OK);
    ensure(item_value_equal(item, &loaded) && item_size(item) == item_size(&loaded));
    item_put(&twice, &loaded);
    ensure(bytes_equal(buf_bytes(&once), buf_bytes(&twice)));
    for (size_t i = 0; i < item->count; i++)
        if (item->members[i].value.type <= ITEM_B)
            check_scalar(buf_bytes(&once), &item->members[i], a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct item_value item;
    item_load_scalar(bytes_of(data, size), bytes_str("n"), ITEM_N, &a, &item);
    check_kept(bytes_of(data, size), &a);
    item_of_column_value(ITEM_N, bytes_of(data, size), &a, &item);
    const struct json *j = parse(bytes_of(data, size), &a);
    if (j)
        check_json(j, &a);
    if (j && item_read(j, &a, &item, &fail) == OK)
        check_item(&item, &a);
    arena_free(&a);
    return 0;
}
