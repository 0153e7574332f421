/* CREATE and DROP INDEX: what the syntax tree says, for cql/schema/change.h. */
#include "cql/plan/ddl/ddl_priv.h"

/* Far more than any index has, and few enough to be compared with each other. */
#define TARGETS_MAX 64

err_t ddl_create_index(struct ddl *d, const struct ast_create_index *ci)
{
    static const enum index_target targets[] = {
        [AST_INDEX_TARGET_SIMPLE] = INDEX_VALUE, [AST_INDEX_TARGET_VALUES] = INDEX_VALUES,
        [AST_INDEX_TARGET_KEYS] = INDEX_KEYS,    [AST_INDEX_TARGET_ENTRIES] = INDEX_ENTRIES,
        [AST_INDEX_TARGET_FULL] = INDEX_FULL,
    };
    struct schema_index_def def = {.table = ci->table.name.text,
                                   .is_custom = ci->custom,
                                   .if_not_exists = ci->if_not_exists,
                                   .class_name = ci->using_class,
                                   .targets_count = ci->targets_count};
    TRY(plan_keyspace_of(&ci->table, d->keyspace, &def.keyspace, d->fail));
    if (ast_name_present(ci->name))
        def.name = ci->name.text;
    if (ci->targets_count > TARGETS_MAX)
        return fail_set(d->fail, ERR_INVALID, "An index may have at most %d columns", TARGETS_MAX);
    struct schema_index_target *out =
        arena_array(d->arena, struct schema_index_target, ci->targets_count);
    for (size_t i = 0; i < ci->targets_count; i++)
        out[i] =
            (struct schema_index_target){ci->targets[i].column.text, targets[ci->targets[i].kind]};
    def.targets = out;
    TRY(ddl_properties(d, &ci->with, &def.with));
    return schema_create_index(d->schema, &def, d->env, d->change, d->fail);
}

err_t ddl_drop_index(struct ddl *d, const struct ast_drop *drop)
{
    struct bytes keyspace;
    TRY(plan_keyspace_of(&drop->name, d->keyspace, &keyspace, d->fail));
    return schema_drop_index(d->schema, keyspace, drop->name.name.text, drop->if_exists, d->change,
                             d->fail);
}
