/* COMMENT ON and SECURITY LABEL ON. A label is kept and shown, and permits or forbids nothing. */
#include "cql/func/func.h"
#include "cql/plan/ddl/ddl_priv.h"
#include "cql/schema/notes.h"

/* Characters: the defaults of Cassandra 6. */
enum { COMMENT_LENGTH_MAX = 128, LABEL_LENGTH_MAX = 48 };

static const char *name_of(enum note_kind kind)
{
    return kind == NOTE_COMMENT ? "comment" : "security label";
}

static err_t check_text(struct note n, struct fail *fail)
{
    size_t length = func_text_length(n.text),
           most = n.kind == NOTE_COMMENT ? COMMENT_LENGTH_MAX : LABEL_LENGTH_MAX;
    if (n.text.p && n.text.n == 0)
        return fail_set(fail, ERR_INVALID, "Cannot set %s to empty string", name_of(n.kind));
    if (length > most)
        return fail_set(fail, ERR_INVALID, "%s length (%zu) exceeds maximum allowed length (%zu)",
                        name_of(n.kind), length, most);
    return OK;
}

static err_t note_table(struct ddl *d, const struct ast_note *ast, struct bytes keyspace,
                        struct note n)
{
    struct bytes name = ast->name.name.text;
    const struct table *t;
    if (schema_view(d->schema, keyspace, name))
        return fail_set(d->fail, ERR_INVALID, "Cannot set %s on non-regular table '%.*s.%.*s'",
                        name_of(n.kind), BYTES_FMT(keyspace), BYTES_FMT(name));
    TRY(schema_table_to_change(d->schema, keyspace, name, false, "ALTER", &t, d->fail));
    if (ast->target == AST_NOTE_COLUMN) {
        const struct column *c = table_column(t, ast->part.text);
        if (c == NULL)
            return fail_set(d->fail, ERR_INVALID,
                            "Column '%.*s' doesn't exist in table '%.*s.%.*s'",
                            BYTES_FMT(ast->part.text), BYTES_FMT(keyspace), BYTES_FMT(name));
        n.part = c->id;
    } else if (n.kind == NOTE_COMMENT) {
        struct schema_property comment = {.name = bytes_str("comment"),
                                          .text = n.text.p ? n.text : bytes_str("")};
        return schema_alter_table_options(d->schema, t, &(struct schema_properties){&comment, 1},
                                          d->env->now, d->change, d->fail);
    }
    schema_note_table(d->schema, t, &n, 1, d->change);
    return OK;
}

static err_t note_type(struct ddl *d, const struct ast_note *ast, struct bytes keyspace,
                       struct note n)
{
    struct bytes name = ast->name.name.text;
    const struct user_type *ut = schema_type(d->schema, keyspace, name);
    if (ut == NULL)
        return fail_set(d->fail, ERR_INVALID, "Type '%.*s.%.*s' doesn't exist", BYTES_FMT(keyspace),
                        BYTES_FMT(name));
    for (uint16_t i = 0; ast->target == AST_NOTE_FIELD && i < ut->type->params_count; i++)
        if (bytes_equal(ut->type->field_names[i], ast->part.text))
            n.part = i + 1u;
    if (ast->target == AST_NOTE_FIELD && n.part == NOTE_ITSELF)
        return fail_set(d->fail, ERR_INVALID, "Field '%.*s' doesn't exist in type '%.*s.%.*s'",
                        BYTES_FMT(ast->part.text), BYTES_FMT(keyspace), BYTES_FMT(name));
    schema_note_type(d->schema, ut, n, d->change);
    return OK;
}

err_t ddl_note(struct ddl *d, const struct ast_statement *st)
{
    const struct ast_note *ast = &st->note;
    struct note n = {st->kind == AST_COMMENT ? NOTE_COMMENT : NOTE_LABEL, NOTE_ITSELF, ast->text};
    struct bytes keyspace;
    TRY(plan_keyspace_of(&ast->name, d->keyspace, &keyspace, d->fail));
    TRY(check_text(n, d->fail));
    const struct keyspace *ks = schema_keyspace(d->schema, keyspace);
    if (ks == NULL)
        return fail_set(d->fail, ERR_INVALID, "Keyspace '%.*s' doesn't exist", BYTES_FMT(keyspace));
    if (ks->is_system)
        return fail_set(d->fail, ERR_UNAUTHORIZED, "%.*s keyspace is not user-modifiable.",
                        BYTES_FMT(keyspace));
    if (ast_name_present(ast->provider) && d->env->warnings)
        value_put(d->env->warnings, arena_printf(d->arena,
                                                 "Provider functionality not implemented. Provider "
                                                 "'%.*s' will not be loaded or invoked.",
                                                 BYTES_FMT(ast->provider.text)));
    if (ast->target != AST_NOTE_KEYSPACE)
        return ast->target < AST_NOTE_TYPE ? note_table(d, ast, keyspace, n)
                                           : note_type(d, ast, keyspace, n);
    schema_note_keyspace(d->schema, ks, n, d->change);
    return OK;
}
