/* See table_kind.h. */
#include "cql/schema/table_kind.h"

#include "cql/schema/directory.h"
#include "cql/schema/items.h"
#include "cql/schema/rounds.h"
#include "cql/schema/schema_priv.h"

_Static_assert(TABLE_KIND_USER == 0, "a table whose kind is not given starts as a user's table");

/* The macro names each column, so that a row which lacks one does not compile. */
const struct table_traits table_kinds[TABLE_KINDS_END] = {
#define X(kind, test, name, phrase, visible, written, derived, counted, snapshots, backups, \
          imports, purges, repaired, vanish, catches, bars)                                 \
    {name,    phrase,  visible, written,  derived, counted, snapshots,                      \
     backups, imports, purges,  repaired, vanish,  catches, bars},
#include "cql/schema/table_kinds.def"
#undef X
};

static bool name_contains(const struct table *t, const char *text)
{
    return memmem(t->name.p, t->name.n, text, strlen(text)) != NULL;
}

/* Is it made as ROUNDS_COLUMNS says: else a user had that name first. */
static bool has_rounds(const struct table *t)
{
    static const struct {
        const char *name;
        enum type_id type;
    } columns[] = {{"key", TYPE_BLOB},
                   {"table_id", TYPE_UUID},
                   {"accepted", TYPE_BLOB},
                   {"committed", TYPE_BLOB},
                   {"promised", TYPE_BLOB}};
    size_t count = sizeof columns / sizeof *columns;
    bool is =
        t->columns_count == count && t->pk_count == 1 && t->ck_count == 1 && t->static_count == 0;
    for (size_t i = 0; is && i < count; i++)
        is = bytes_equal_str(t->columns[i].name, columns[i].name) &&
             t->columns[i].type->id == columns[i].type;
    return is;
}

enum table_kind table_find_kind(const struct table *t)
{
    enum { GIVEN = false };
    if (t->kind != TABLE_KIND_USER)
        return t->kind;
#define X(kind, test, ...) \
    if (test)              \
        return TABLE_KIND_##kind;
#include "cql/schema/table_kinds.def"
#undef X
    return TABLE_KIND_USER;
}
