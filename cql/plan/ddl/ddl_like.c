/* CREATE TABLE … LIKE: the statements that DESCRIBE gives for the source are run under the new
 * name, so that the copy goes through every check of a table, and has all that a restored one
 * would. */
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl_priv.h"
#include "cql/schema/describe/describe.h"
#include "cql/schema/notes.h"

static err_t find_source(struct ddl *d, const struct ast_qualified_name *n,
                         const struct table **out)
{
    struct bytes keyspace, name = n->name.text;
    TRY(plan_keyspace_of(n, d->keyspace, &keyspace, d->fail));
    const struct keyspace *ks = schema_keyspace(d->schema, keyspace);
    if (ks == NULL || ks->is_system)
        return fail_set(d->fail, ERR_INVALID, "Source Keyspace '%.*s' doesn't exist",
                        BYTES_FMT(keyspace));
    if (schema_view(d->schema, keyspace, name))
        return fail_set(d->fail, ERR_INVALID,
                        "Cannot use CREATE TABLE LIKE on a materialized view '%.*s.%.*s'.",
                        BYTES_FMT(keyspace), BYTES_FMT(name));
    *out = schema_table(d->schema, keyspace, name);
    if (*out && (*out)->kind == TABLE_KIND_CHANGE_LOG)
        return fail_set(d->fail, ERR_INVALID,
                        "Cannot use CREATE TABLE LIKE on a CDC log '%.*s.%.*s'.",
                        BYTES_FMT(keyspace), BYTES_FMT(name));
    if (*out == NULL || (*out)->is_hidden)
        return fail_set(d->fail, ERR_INVALID, "Source Table '%.*s.%.*s' doesn't exist",
                        BYTES_FMT(keyspace), BYTES_FMT(name));
    return OK;
}

static bool same_fields(const struct type *a, const struct type *b, struct arena *arena)
{
    bool same = a->params_count == b->params_count;
    for (uint16_t i = 0; same && i < a->params_count; i++)
        same = bytes_equal(a->field_names[i], b->field_names[i]) &&
               bytes_equal(type_name(a->params[i], arena), type_name(b->params[i], arena));
    return same;
}

/* The source's user types must be in the new table's keyspace too, with the same fields. */
static err_t check_types(struct ddl *d, const struct table *source, struct bytes keyspace)
{
    struct buf missing = buf_in(d->arena);
    const struct user_type *ut;
    for (size_t i = 0; (ut = schema_next_type(d->schema, source->ks, &i));) {
        const struct user_type *there = schema_type(d->schema, keyspace, ut->name);
        bool is_used = false;
        for (uint16_t k = 0; there != ut && k < source->columns_count; k++)
            is_used |= type_references_udt(source->columns[k].type, ut->keyspace, ut->name);
        if (is_used && there == NULL)
            buf_printf(&missing, "%s%.*s", missing.n ? ", " : "", BYTES_FMT(ut->name));
        else if (is_used && !same_fields(ut->type, there->type, d->arena))
            return fail_set(d->fail, ERR_INVALID,
                            "UDT %.*s has other fields in target keyspace '%.*s'.",
                            BYTES_FMT(ut->name), BYTES_FMT(keyspace));
    }
    if (missing.n == 0)
        return OK;
    return fail_set(d->fail, ERR_INVALID, "UDTs %.*s do not exist in target keyspace '%.*s'.",
                    BYTES_FMT(buf_bytes(&missing)), BYTES_FMT(keyspace));
}

static bool has_property(const struct ast_properties *with, struct bytes name)
{
    for (size_t i = 0; i < with->items_count; i++)
        if (bytes_equal(with->items[i].name.text, name))
            return true;
    return false;
}

static err_t copy_table(struct ddl *d, const struct table *source,
                        const struct ast_create_table *ct)
{
    struct buf text = buf_in(d->arena);
    struct ast_statement *described;
    if (has_property(&ct->with, bytes_str("id")))
        return fail_set(d->fail, ERR_CONFIG, "Cannot alter table id.");
    if (source->is_compact)
        describe_compact_table(source, &text);
    else
        describe_table(source, false, &text);
    TRY(cql_parse(buf_bytes(&text), d->arena, &described, d->fail));
    const struct ast_properties *had = &described->create_table.with;
    struct ast_create_table copy = described->create_table;
    copy.name = ct->name;
    copy.if_not_exists = ct->if_not_exists;
    copy.with.items =
        arena_array(d->arena, struct ast_property, had->items_count + ct->with.items_count);
    copy.with.items_count = 0;
    for (size_t i = 0; i < had->items_count; i++)
        if (!has_property(&ct->with, had->items[i].name.text))
            copy.with.items[copy.with.items_count++] = had->items[i];
    for (size_t i = 0; i < ct->with.items_count; i++)
        copy.with.items[copy.with.items_count++] = ct->with.items[i];
    return ddl_create_table(d, &copy);
}

static void copy_notes(struct ddl *d, const struct table *source, enum note_kind kind)
{
    const struct schema_event *made = &d->change->event;
    const struct table *t = schema_table(d->change->schema, made->keyspace, made->name);
    struct note *notes = arena_array(d->arena, struct note, source->columns_count + 1u);
    struct schema_change step;
    size_t count = 0;
    notes[count++] = (struct note){kind, NOTE_ITSELF, note_get(&source->notes, kind, NOTE_ITSELF)};
    for (uint16_t i = 0; i < source->columns_count; i++) {
        const struct column *was = &source->columns[i], *is = table_column(t, was->name);
        if (is)
            notes[count++] = (struct note){kind, is->id, note_get(&source->notes, kind, was->id)};
    }
    schema_note_table(d->change->schema, t, notes, count, &step);
    ddl_take_step(d, &step);
}

/* Returns null for a name that the server had made: it makes another. */
static struct bytes index_name(struct ddl *d, const struct table *source, const struct index *x)
{
    struct bytes column = table_column_by_id(source, x->column_id)->name, name = x->name;
    const struct table *of;
    if (bytes_starts_with(name, arena_printf(d->arena, "%.*s_%.*s_idx", BYTES_FMT(source->name),
                                             BYTES_FMT(column))))
        return BYTES_NULL;
    for (unsigned i = 1; schema_index(d->change->schema, d->change->event.keyspace, name, &of); i++)
        name = arena_printf(d->arena, "%.*s_%u", BYTES_FMT(x->name), i);
    return name;
}

static err_t copy_index(struct ddl *d, const struct table *source, const struct index *x,
                        const struct ast_qualified_name *table)
{
    struct buf text = buf_in(d->arena);
    struct ast_statement *described;
    struct schema_change step = {0};
    struct ddl further = *d;
    further.schema = d->change->schema;
    further.change = &step;
    describe_index(source, x, &text);
    TRY(cql_parse(buf_bytes(&text), d->arena, &described, d->fail));
    struct ast_create_index copy = described->create_index;
    copy.table = *table;
    copy.name.text = index_name(d, source, x);
    if (!x->is_custom) /* whatever default_secondary_index says */
        copy.using_class = bytes_str("legacy_local_table");
    TRY(ddl_create_index(&further, &copy));
    ddl_take_step(d, &step);
    return OK;
}

err_t ddl_create_like(struct ddl *d, const struct ast_create_table *ct)
{
    const struct table *source = NULL;
    struct bytes keyspace;
    TRY(plan_keyspace_of(&ct->name, d->keyspace, &keyspace, d->fail));
    TRY(find_source(d, &ct->like, &source));
    if (schema_keyspace(d->schema, keyspace) == NULL)
        return fail_set(d->fail, ERR_INVALID, "Target Keyspace '%.*s' doesn't exist",
                        BYTES_FMT(keyspace));
    TRY(check_types(d, source, keyspace));
    TRY(copy_table(d, source, ct));
    if (d->change->schema == NULL)
        return OK;
    if (ct->with_comments)
        copy_notes(d, source, NOTE_COMMENT);
    if (ct->with_labels)
        copy_notes(d, source, NOTE_LABEL);
    err_t err = OK;
    for (size_t i = 0; ct->with_indexes && i < source->indexes_count && err == OK; i++)
        err = copy_index(d, source, &source->indexes[i], &ct->name);
    return err == OK ? OK : ddl_give_up(d, err);
}
