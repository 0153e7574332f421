/* See rounds.h. */
#include "cql/schema/rounds.h"

#include "cql/schema/schema_priv.h"

void rounds_put_creation(struct bytes keyspace, struct buf *out)
{
    buf_put_str(out, "CREATE TABLE IF NOT EXISTS ");
    buf_put_quoted(out, '"', keyspace);
    buf_put_str(out, "." ROUNDS_TABLE " (" ROUNDS_COLUMNS
                     ") WITH comment = '" ROUNDS_COMMENT_RESERVED "'");
}

struct schema *schema_release_rounds(const struct schema *s, struct bytes keyspace)
{
    const struct table *rounds = rounds_of(s, keyspace), *t;
    if (rounds == NULL || !table_is_reserved(rounds))
        return NULL;
    for (size_t i = 0; (t = schema_next_table(s, schema_keyspace(s, keyspace), &i));)
        if (t != rounds)
            return NULL;
    struct schema *next = schema_clone(s);
    schema_remove(next, keyspace, RECORD_TABLE, rounds->name);
    schema_finish(next);
    return next;
}
