/* Schema statements: dispatch, keyspaces, types, and what does not exist yet. Tables are in
 * ddl_table.c, indexes in ddl_index.c. */
#include "cql/plan/ddl/ddl_priv.h"
#include "cql/plan/type_resolve.h"
#include "cql/schema/automatic_replication.h"
#include "cql/schema/cdc.h"
#include "cql/schema/expiry.h"
#include "cql/schema/items.h"

bool plan_is_ddl(enum ast_statement_kind kind)
{
    return kind >= AST_CREATE_KEYSPACE && kind <= AST_DROP_TRIGGER;
}

err_t plan_keyspace_of(const struct ast_qualified_name *name, struct bytes keyspace,
                       struct bytes *out, struct fail *fail)
{
    *out = ast_name_present(name->keyspace) ? name->keyspace.text : keyspace;
    if (out->p)
        return OK;
    return fail_set(
        fail, ERR_INVALID,
        "No keyspace has been specified. USE a keyspace, or explicitly specify keyspace.tablename");
}

static int compare_pairs(const struct option_pair *a, const struct option_pair *b)
{
    return bytes_compare(a->key, b->key);
}

/* A map's entries by key; of equal keys the last counts, as in a Java map. */
static struct option_map sorted_map(struct arena *a, const struct ast_property *p)
{
    struct option_map m = {arena_array(a, struct option_pair, p->entries_count), 0};
    for (size_t i = 0; i < p->entries_count; i++) {
        struct option_pair pair = {p->entries[i].key.text, p->entries[i].value.text};
        size_t at = 0;
        while (at < m.count && compare_pairs(&m.items[at], &pair) < 0)
            at++;
        if (at == m.count || compare_pairs(&m.items[at], &pair) != 0) {
            memmove(m.items + at + 1, m.items + at, (m.count - at) * sizeof *m.items);
            m.count++;
        }
        m.items[at] = pair;
    }
    return m;
}

/* Far more than there are options and sub-options, and little enough to sort by insertion. */
#define PROPERTIES_MAX 256

/* Options of Cassandra 6 that tune its own way of ordering transactions. Its DESCRIBE prints them
 * for every table and keyspace, so the values that ask for nothing are taken, and *is_void is
 * set. */
static err_t check_transactional(const struct ast_property *p, bool *is_void, struct fail *fail)
{
    static const struct {
        const char *name, *value;
    } defaults[] = {{"fast_path", "keyspace"},
                    {"fast_path", "simple"},
                    {"transactional_migration_from", "none"}};
    bool is_one = false;
    *is_void = false;
    for (size_t i = 0; i < sizeof defaults / sizeof *defaults; i++) {
        if (!bytes_equal_str(p->name.text, defaults[i].name))
            continue;
        is_one = true;
        *is_void |= !p->is_map && bytes_equal_nocase(p->value.text, bytes_str(defaults[i].value));
    }
    if (!is_one || *is_void)
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "%.*s can only have its default: transactions have one path here, and nothing "
                    "has to migrate",
                    BYTES_FMT(p->name.text));
}

err_t ddl_properties(struct ddl *d, const struct ast_properties *with,
                     struct schema_properties *out)
{
    struct schema_property *items =
        arena_array(d->arena, struct schema_property, with->items_count);
    if (with->items_count > PROPERTIES_MAX)
        return fail_set(d->fail, ERR_INVALID, "A statement may have at most %d properties",
                        PROPERTIES_MAX);
    size_t count = 0;
    for (size_t i = 0; i < with->items_count; i++) {
        const struct ast_property *p = &with->items[i];
        bool is_void;
        TRY(check_transactional(p, &is_void, d->fail));
        items[count] = (struct schema_property){
            .name = p->name.text, .text = p->value.text, .is_map = p->is_map};
        if (p->entries_count > PROPERTIES_MAX)
            return fail_set(d->fail, ERR_INVALID, "A property may have at most %d entries",
                            PROPERTIES_MAX);
        if (p->is_map)
            items[count].map = sorted_map(d->arena, p);
        count += !is_void;
    }
    *out = (struct schema_properties){items, count};
    return OK;
}

void ddl_take_step(struct ddl *d, const struct schema_change *step)
{
    if (step->schema == NULL)
        return;
    schema_unref(d->change->schema);
    d->change->schema = step->schema;
}

err_t ddl_give_up(struct ddl *d, err_t err)
{
    schema_unref(d->change->schema);
    d->change->schema = NULL;
    return err;
}

/* --- Keyspaces -------------------------------------------------------------------------------- */

static err_t keyspace_statement(struct ddl *d, const struct ast_statement *st)
{
    const struct ast_keyspace *k = &st->keyspace;
    struct schema_properties with;
    struct schema_change step;
    if (st->kind == AST_DROP_KEYSPACE)
        return schema_drop_keyspace(d->schema, k->name.text, k->if_exists, d->change, d->fail);
    TRY(ddl_properties(d, &k->with, &with));
    bool is_automatic =
        st->kind == AST_CREATE_KEYSPACE && automatic_replication_is_default(&with, d->env);
    TRY(automatic_replication_take(&with, d->arena, &is_automatic, d->fail));
    TRY((st->kind == AST_CREATE_KEYSPACE ? schema_create_keyspace : schema_alter_keyspace)(
        d->schema, k->name.text, k->if_exists, &with, d->env, d->change, d->fail));
    /* An ALTER that changes nothing else still sets this option. */
    const struct schema *next = d->change->schema ? d->change->schema : d->schema;
    if (next == d->schema &&
        (st->kind == AST_CREATE_KEYSPACE || schema_keyspace(next, k->name.text) == NULL))
        return OK;
    err_t err = automatic_replication_set(next, k->name.text, is_automatic, &step, d->fail);
    if (err != OK)
        return ddl_give_up(d, err);
    if (next == d->schema && step.schema)
        *d->change = step;
    else
        ddl_take_step(d, &step);
    return OK;
}

/* --- Types ------------------------------------------------------------------------------------ */

static err_t check_field_type(struct ddl *d, const struct ast_type *type)
{
    if (plan_raw_type_is_counter(type))
        return fail_set(d->fail, ERR_INVALID, "A user type cannot contain counters");
    if (type->kind == AST_TYPE_USER)
        return fail_set(d->fail, ERR_INVALID, "A user type cannot contain non-frozen UDTs");
    return OK;
}

static err_t create_type(struct ddl *d, const struct ast_create_type *ct)
{
    struct bytes keyspace, name = ct->name.name.text;
    bool exists;
    TRY(plan_keyspace_of(&ct->name, d->keyspace, &keyspace, d->fail));
    TRY(schema_type_create_begin(d->schema, keyspace, name, ct->if_not_exists, &exists, d->fail));
    if (exists)
        return OK;
    struct bytes *names = arena_array(d->arena, struct bytes, ct->fields_count);
    const struct type **types = arena_array(d->arena, const struct type *, ct->fields_count);
    struct map seen = {0};
    err_t err = OK;
    for (size_t i = 0; i < ct->fields_count && err == OK; i++) {
        names[i] = ct->fields[i].name.text;
        if (map_put(&seen, names[i], &names[i]))
            err = fail_set(d->fail, ERR_INVALID, "Duplicate field name '%.*s' in type '%.*s'",
                           BYTES_FMT(names[i]), BYTES_FMT(name));
    }
    map_free(&seen);
    TRY(err);
    for (size_t i = 0; i < ct->fields_count; i++)
        TRY(check_field_type(d, ct->fields[i].type));
    for (size_t i = 0; i < ct->fields_count; i++)
        TRY(plan_resolve_type(ct->fields[i].type, d->schema, keyspace, d->arena, &types[i],
                              d->fail));
    return schema_create_type(d->schema, keyspace, name, names, types, ct->fields_count, d->change,
                              d->fail);
}

static err_t add_field(struct ddl *d, const struct ast_alter_type *at, const struct user_type *ut)
{
    TRY(check_field_type(d, at->field.type));
    struct bytes name = at->field.name.text;
    for (size_t i = 0; i < ut->type->params_count; i++)
        if (bytes_equal(ut->type->field_names[i], name))
            return at->if_field ? OK
                                : fail_set(d->fail, ERR_INVALID,
                                           "Cannot add field %.*s to type %.*s.%.*s: a field with "
                                           "name %.*s already exists",
                                           BYTES_FMT(name), BYTES_FMT(ut->keyspace),
                                           BYTES_FMT(ut->name), BYTES_FMT(name));
    const struct type *type;
    TRY(plan_resolve_type(at->field.type, d->schema, ut->keyspace, d->arena, &type, d->fail));
    struct buf raw = buf_in(d->arena);
    plan_print_raw_type(at->field.type, ut->keyspace, &raw);
    return schema_add_field(d->schema, ut, name, type, buf_bytes(&raw), d->change, d->fail);
}

static struct schema_rename *renames_of(struct ddl *d, const struct ast_rename *renames,
                                        size_t count)
{
    struct schema_rename *out = arena_array(d->arena, struct schema_rename, count);
    for (size_t i = 0; i < count; i++)
        out[i] = (struct schema_rename){renames[i].from.text, renames[i].to.text};
    return out;
}

static err_t alter_type(struct ddl *d, const struct ast_alter_type *at)
{
    struct bytes keyspace;
    const struct user_type *ut;
    TRY(plan_keyspace_of(&at->name, d->keyspace, &keyspace, d->fail));
    TRY(schema_type_to_change(d->schema, keyspace, at->name.name.text, at->if_exists, "ALTER", &ut,
                              d->fail));
    if (!ut)
        return OK;
    switch (at->kind) {
    case AST_ALTER_TYPE_ADD: return add_field(d, at, ut);
    case AST_ALTER_TYPE_RENAME:
        return schema_rename_fields(d->schema, ut, renames_of(d, at->renames, at->renames_count),
                                    at->renames_count, at->if_field, d->change, d->fail);
    case AST_ALTER_TYPE_TYPE:
        return fail_set(d->fail, ERR_INVALID, "Altering field types is no longer supported");
    }
    ensure(!"a kind of ALTER TYPE");
    return ERR_SERVER;
}

static err_t drop_type(struct ddl *d, const struct ast_drop *drop)
{
    struct bytes keyspace;
    const struct user_type *ut;
    TRY(plan_keyspace_of(&drop->name, d->keyspace, &keyspace, d->fail));
    TRY(schema_type_to_change(d->schema, keyspace, drop->name.name.text, drop->if_exists, "DROP",
                              &ut, d->fail));
    return ut ? schema_drop_type(d->schema, ut, d->change, d->fail) : OK;
}

/* --- What does not exist yet ------------------------------------------------------------------ */

static err_t absent_trigger(struct ddl *d, const struct ast_trigger *t)
{
    struct bytes keyspace;
    TRY(plan_keyspace_of(&t->table, d->keyspace, &keyspace, d->fail));
    if (t->if_exists)
        return OK;
    return fail_set(d->fail, ERR_INVALID, "Trigger '%.*s' on '%.*s.%.*s' doesn't exist",
                    BYTES_FMT(t->name.text), BYTES_FMT(keyspace), BYTES_FMT(t->table.name.text));
}

err_t plan_unimplemented(const struct ast_statement *st, struct fail *fail)
{
    if (st->kind >= AST_CREATE_ROLE && st->kind <= AST_LIST_USERS)
        return fail_set(fail, ERR_UNAUTHORIZED,
                        "You have to be logged in and not anonymous to perform this request");
    return fail_set(fail, ERR_INVALID, "%s is not implemented yet", ast_statement_text(st->kind));
}

/* --- Entry ------------------------------------------------------------------------------------ */

static err_t run_statement(struct ddl d, const struct ast_statement *st)
{
    if (d.schema->marks & SCHEMA_HAS_VIEWS &&
        (st->kind == AST_CREATE_TABLE || st->kind == AST_ALTER_TABLE || st->kind == AST_DROP_TABLE))
        TRY(ddl_check_views(&d, st));
    switch (st->kind) {
    case AST_CREATE_KEYSPACE:
    case AST_ALTER_KEYSPACE:
    case AST_DROP_KEYSPACE: return keyspace_statement(&d, st);
    case AST_CREATE_TABLE:
        return ast_name_present(st->create_table.like.name)
                   ? ddl_create_like(&d, &st->create_table)
                   : ddl_create_table(&d, &st->create_table);
    case AST_COMMENT:
    case AST_SECURITY_LABEL: return ddl_note(&d, st);
    case AST_ALTER_TABLE: return ddl_alter_table(&d, &st->alter_table);
    case AST_DROP_TABLE: return ddl_drop_table(&d, &st->drop);
    case AST_CREATE_TYPE: return create_type(&d, &st->create_type);
    case AST_ALTER_TYPE: return alter_type(&d, &st->alter_type);
    case AST_DROP_TYPE: return drop_type(&d, &st->drop);
    case AST_CREATE_INDEX: return ddl_create_index(&d, &st->create_index);
    case AST_DROP_INDEX: return ddl_drop_index(&d, &st->drop);
    case AST_CREATE_VIEW:
    case AST_ALTER_VIEW:
    case AST_DROP_VIEW: return ddl_view(&d, st);
    case AST_CREATE_FUNCTION:
    case AST_CREATE_AGGREGATE:
    case AST_DROP_FUNCTION:
    case AST_DROP_AGGREGATE:
    case AST_CREATE_TRIGGER: return ddl_function(&d, st);
    case AST_DROP_TRIGGER: return absent_trigger(&d, &st->trigger);
    default: return plan_unimplemented(st, d.fail);
    }
}

static bool sets_expiry(const struct ast_properties *with)
{
    for (size_t i = 0; i < with->items_count; i++) {
        struct bytes name = with->items[i].name.text;
        if (bytes_equal_str(name, "default_time_to_live") ||
            bytes_equal_str(name, "gc_grace_seconds") || bytes_equal_str(name, "tombstone_gc"))
            return true;
    }
    return false;
}

/* Cassandra's compaction reduces expired values to tombstones. Here they stay whole until they are
 * purged, because the Merkle trees hash them. */
static void warn_of_short_ttl(struct ddl *d, const struct ast_properties *with)
{
    enum { GRACE_IN_TTLS_MIN = 3 };
    const struct schema_event *e = &d->change->event;
    const struct table *t = schema_table(d->change->schema, e->keyspace, e->name);
    if (d->env->warnings == NULL || t == NULL || !sets_expiry(with))
        return;
    long long ttl_s = t->options.default_time_to_live, grace_s = t->options.gc_grace_seconds;
    const struct gc_traits *gc = gc_traits(&t->options);
    if (ttl_s == 0 || grace_s < GRACE_IN_TTLS_MIN * ttl_s || !gc->has_grace || gc->limits_ttl ||
        table_never_purges(t))
        return;
    value_put(d->env->warnings,
              arena_printf(
                  d->arena,
                  "Values keep their whole size for gc_grace_seconds (%lld), even if they expire "
                  "sooner. With default_time_to_live = %lld and steady inserts, %.*s.%.*s "
                  "will need at least %lld times the disk space of its live data. Set "
                  "tombstone_gc = {'mode': 'ttl'} if no value needs a longer TTL, or "
                  "lower gc_grace_seconds",
                  grace_s, ttl_s, BYTES_FMT(t->keyspace), BYTES_FMT(t->name), grace_s / ttl_s));
}

static void warn_of_unproven_limit(struct ddl *d, const struct ast_properties *with)
{
    const struct schema_event *e = &d->change->event;
    const struct table *t = schema_table(d->change->schema, e->keyspace, e->name);
    if (d->env->warnings && t && sets_expiry(with) && ttl_limit_of(&t->options) &&
        t->purged.ttl.proven_s == 0)
        value_put(d->env->warnings,
                  arena_printf(d->arena,
                               "%.*s.%.*s refuses longer TTLs from now on, but is purged as in the "
                               "mode 'repair' until its stored data is known to obey the limit. "
                               "That takes a repair and at least twice its gc_grace_seconds (%d), "
                               "so consider lowering that. nodetool health shows the progress",
                               BYTES_FMT(t->keyspace), BYTES_FMT(t->name),
                               t->options.gc_grace_seconds));
}

static void warn_of_lost_hints(struct ddl *d, const struct ast_properties *with)
{
    const struct schema_event *e = &d->change->event;
    const struct table *t = schema_table(d->change->schema, e->keyspace, e->name);
    struct old_data hint = {SOURCE_HINT, ANY_TOKEN, .created = {d->env->now.us - 1}};
    if (d->env->warnings && t && sets_expiry(with) &&
        purge_may_uncover(t, &hint, d->env->now) == PURGE_IMMEDIATE)
        value_put(d->env->warnings,
                  arena_printf(d->arena,
                               "%.*s.%.*s accepts no hints and no replayed batches, because its "
                               "tombstone_gc mode is immediate. A replica that misses a write gets "
                               "it only by repair. If all its data has a TTL, use the mode 'ttl'",
                               BYTES_FMT(t->keyspace), BYTES_FMT(t->name)));
}

static err_t follow_items(struct ddl *d, const struct ast_statement *st)
{
    struct schema_change step;
    bool sets_options =
        st->kind == AST_CREATE_TABLE || st->kind == AST_ALTER_VIEW || st->kind == AST_COMMENT ||
        st->kind == AST_SECURITY_LABEL ||
        (st->kind == AST_ALTER_TABLE && st->alter_table.kind == AST_ALTER_TABLE_WITH);
    err_t err =
        items_follow_tables(d->schema, d->change->schema, sets_options, d->env, &step, d->fail);
    ddl_take_step(d, &step);
    return err == OK ? OK : ddl_give_up(d, err);
}

err_t plan_ddl(const struct ast_statement *st, const struct schema *schema, struct bytes keyspace,
               const struct schema_env *env, struct arena *arena, struct schema_change *change,
               struct fail *fail)
{
    struct ddl d = {schema, keyspace, env, arena, change, fail, 0};
    struct schema_change logs;
    *change = (struct schema_change){0};
    TRY(run_statement(d, st));
    if (change->schema == NULL || change->event.target != SCHEMA_TARGET_TABLE)
        return OK;
    if (st->kind == AST_CREATE_TABLE || st->kind == AST_ALTER_TABLE) {
        const struct ast_properties *with =
            st->kind == AST_CREATE_TABLE ? &st->create_table.with : &st->alter_table.with;
        warn_of_short_ttl(&d, with);
        warn_of_unproven_limit(&d, with);
        warn_of_lost_hints(&d, with);
    }
    if (change->schema->marks & SCHEMA_HAS_ITEMS)
        TRY(follow_items(&d, st));
    if (!(change->schema->marks & SCHEMA_HAS_CHANGES) && !(schema->marks & SCHEMA_HAS_CHANGES))
        return OK;
    err_t err = cdc_follow_tables(schema, change->schema, &logs, fail);
    ddl_take_step(&d, &logs);
    return err == OK ? OK : ddl_give_up(&d, err);
}

err_t plan_truncate_table(const struct ast_statement *st, const struct schema *schema,
                          struct bytes keyspace, const struct table **out, struct fail *fail)
{
    struct bytes name = st->truncate.name.text;
    TRY(plan_keyspace_of(&st->truncate, keyspace, &keyspace, fail));
    const struct keyspace *ks = schema_keyspace(schema, keyspace);
    if (!ks)
        return fail_set(fail, ERR_INVALID, "keyspace %.*s does not exist", BYTES_FMT(keyspace));
    *out = schema_table(schema, keyspace, name);
    if (*out && !table_traits(*out)->is_visible)
        *out = NULL;
    if (!*out && schema_view(schema, keyspace, name))
        return fail_set(fail, ERR_INVALID,
                        "Cannot TRUNCATE materialized view directly; must truncate base table "
                        "instead");
    if (!*out)
        return fail_set(fail, ERR_INVALID, "table %.*s does not exist", BYTES_FMT(name));
    if (ks->is_virtual)
        return fail_set(fail, ERR_INVALID, "Truncation is not supported by table %.*s.%.*s",
                        BYTES_FMT(keyspace), BYTES_FMT(name));
    if (ks->is_system && (ks->replication.class == REPLICATION_LOCAL || ks->is_access))
        return fail_set(fail, ERR_UNAUTHORIZED, "%.*s keyspace is not user-modifiable.",
                        BYTES_FMT(keyspace));
    return OK;
}
