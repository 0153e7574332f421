/* What helenus-migrate and a node read of a DynamoDB export: the manifests, a record, the output of
 * describe-table and the state file. Each input is given to all of them. */
#include "cql/item/export.h"
#include "tools/migrate/dynamodb/described.h"
#include "tools/migrate/dynamodb/order.h"

static void read_manifests(struct bytes text, struct arena *a, struct fail *fail)
{
    struct table_export e = {.items_count = 1};
    struct listed_files files;
    struct exports ordered;
    if (manifest_read_files(text, &e, a, &files, fail) == OK)
        for (size_t i = 0; i < files.count; i++)
            ensure(*files.at[i].name != '.' && strchr(files.at[i].name, '/') == NULL);
    if (manifest_read_summary(text, a, &e, fail) != OK)
        return;
    e.folder = "folder";
    if (order_exports((struct exports){&e, 1}, &(struct position){0}, false, &ordered, fail) == OK)
        ensure(ordered.count == 1 && !e.is_incremental);
}

/* Applying a record a second time succeeds, and changes nothing. */
static void read_record(struct bytes text, struct arena *a, struct fail *fail)
{
    const struct item_key_schema key = {
        .attributes = {{bytes_str("p"), ITEM_S}}, .hash_count = 1, .count = 1};
    const struct item_keys keys = {&key, 1};
    const struct json *j;
    struct json_error error;
    struct item_action action;
    struct item_outcome once, twice;
    if (!json_parse_strict(text, text.n, a, &j, &error) ||
        item_record_read(j, &key, 0, a, &action, fail) != OK)
        return;
    ensure(item_action_apply(&action, keys, action.old_image, a, &once) == OK);
    ensure(item_action_apply(&action, keys, once.text, a, &twice) == OK);
    ensure(once.reason == ITEM_ACCEPTED && twice.reason == ITEM_ACCEPTED);
    ensure(bytes_equal(once.text, twice.text));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_of(data, size), identity = bytes_str("i");
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct buf out = buf_in(&a);
    struct described described;
    struct position position;
    read_manifests(text, &a, &fail);
    read_record(text, &a, &fail);
    (void)manifest_has_checksum(text, text);
    if (position_parse(text, identity, &a, &position)) {
        position_print(&position, identity, &out);
        ensure(position_parse(buf_bytes(&out), identity, &a, &position));
    }
    if (described_read(text, BYTES_NULL, 1, &a, &described, &fail) == OK)
        item_table_put_cql(&described.table, true, &out);
    arena_free(&a);
    return 0;
}
