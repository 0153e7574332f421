/* What changes to tables mean for those WITH COMPACT STORAGE, and the end of it. See compact.h. */
#include "cql/schema/change/change_priv.h"
#include "cql/schema/compact.h"

void change_add_dense_value(struct schema *next, struct table *t)
{
    struct column hidden[COMPACT_HIDDEN_MAX];
    t->pk_count = t->ck_count = 0; /* otherwise counted when the schema is finished */
    for (size_t i = 0; i < t->columns_count; i++) {
        t->pk_count += t->columns[i].kind == COLUMN_PARTITION_KEY;
        t->ck_count += t->columns[i].kind == COLUMN_CLUSTERING;
    }
    if (table_is_dense(t) && compact_hidden_columns(t, &next->arena, hidden))
        table_add_column(next, t, hidden[0]);
}

err_t change_check_compact_drop(const struct table *t, struct bytes name, struct fail *fail)
{
    struct arena a;
    struct column hidden[COMPACT_HIDDEN_MAX];
    err_t err = OK;
    if (!t->is_compact)
        return OK;
    const struct column *value = table_dense_value(t);
    arena_init(&a, 0);
    size_t count = compact_hidden_columns(t, &a, hidden);
    for (size_t i = 0; i < count && err == OK; i++)
        if (bytes_equal(hidden[i].name, name) && hidden[i].kind == COLUMN_CLUSTERING)
            err =
                fail_set(fail, ERR_INVALID, "Cannot drop PRIMARY KEY column %.*s", BYTES_FMT(name));
        else if (bytes_equal(hidden[i].name, name))
            value = &hidden[i];
    /* Cassandra answers with an exception of Java's. */
    if (err == OK && value && bytes_equal(value->name, name))
        err = fail_set(fail, ERR_INVALID,
                       "Cannot drop column %.*s: the rows of a COMPACT STORAGE table exist by it",
                       BYTES_FMT(name));
    arena_free(&a);
    return err;
}

/* Their data stays in the row that the partition had: see compact.h. */
static void make_static(struct table *t)
{
    for (size_t i = 0; i < t->columns_count; i++)
        if (t->columns[i].kind == COLUMN_REGULAR)
            t->columns[i].kind = COLUMN_STATIC;
    for (size_t i = 0; i < t->dropped_count; i++)
        if (t->dropped[i].kind == COLUMN_REGULAR)
            t->dropped[i].kind = COLUMN_STATIC;
    t->statics_in_rows = true;
}

err_t schema_drop_compact_storage(const struct schema *s, const struct table *t,
                                  struct schema_change *change, struct fail *fail)
{
    struct column hidden[COMPACT_HIDDEN_MAX];
    *change = (struct schema_change){0};
    if (!t->is_compact)
        return fail_set(fail, ERR_INVALID,
                        "Cannot DROP COMPACT STORAGE on table without COMPACT STORAGE");
    struct schema *next = schema_clone(s);
    struct table *copy = schema_edit_table(next, t);
    size_t count = compact_hidden_columns(t, &next->arena, hidden);
    if (table_is_static_compact(t))
        make_static(copy);
    for (size_t i = 0; i < count; i++)
        table_add_column(next, copy, hidden[i]);
    copy->is_compact = false;
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_TABLE, t->keyspace, t->name, change);
    return OK;
}
