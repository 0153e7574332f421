/* See columns.h. */
#include "server/execute/columns.h"

bool columns_share_table(const struct column_spec *specs, uint16_t count)
{
    for (uint16_t i = 1; i < count; i++)
        if (!bytes_equal(specs[i].table, specs[0].table) ||
            !bytes_equal(specs[i].keyspace, specs[0].keyspace))
            return false;
    return count > 0;
}

void columns_put(struct buf *out, const struct column_spec *specs, uint16_t count, uint8_t version)
{
    bool global = columns_share_table(specs, count);
    if (global) {
        wire_put_string(out, specs[0].keyspace);
        wire_put_string(out, specs[0].table);
    }
    for (uint16_t i = 0; i < count; i++) {
        if (!global) {
            wire_put_string(out, specs[i].keyspace);
            wire_put_string(out, specs[i].table);
        }
        wire_put_string(out, specs[i].name);
        wire_put_type(out, specs[i].type, version);
    }
}
