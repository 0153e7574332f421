/* The views of tables of items follow their definitions (items.h). Like change logs, they are
 * adjusted in one place, after whatever statement has changed a table. */
#include "cql/schema/change/change_priv.h"
#include "cql/schema/items.h"
#include "cql/schema/kept_logs.h"
#include "cql/schema/options/options_priv.h"

/* A table of items has at most four columns, and never gets another. */
enum { COMPUTED_ID_FIRST = 16 };
/* Tokens only expire, so no deletion needs the usual grace period. Hints are made for this long. */
enum { TOKENS_GRACE_S = 3 * 3600 };

/* A series of changes. */
struct steps {
    const struct schema *now;
    struct schema *made; /* NULL, or `now` with one reference */
};

static void take(struct steps *s, struct schema *next)
{
    schema_unref(s->made);
    s->now = s->made = next;
}

static struct uuid derive_id(const struct schema_env *env, struct bytes name, struct arena *a)
{
    struct buf b = buf_in(a);
    buf_put(&b, env->new_table_id.b, sizeof env->new_table_id.b);
    buf_put_bytes(&b, name);
    return uuid_of_name(buf_bytes(&b));
}

/* --- Views ------------------------------------------------------------------------------------ */

static struct mview view_of(const struct table *t, const struct item_index *x, struct arena *a)
{
    const struct item_key_schema *key = x->key, *own = item_table_key(t->items);
    struct buf computed = buf_in(a);
    struct mview v = {.keyspace = t->keyspace,
                      .name = x->view,
                      .base_id = t->id,
                      .base = t->name,
                      .all_columns = true,
                      .columns = arena_array(a, struct mview_column, key->count + own->count),
                      .pk_count = key->hash_count,
                      .relations = arena_new(a, struct mview_relation),
                      .relations_count = 1};
    for (uint32_t i = 0; i < key->count; i++) {
        struct bytes name = bytes_str(items_key_column(t->items, key, i));
        const struct column *c = table_column(t, name);
        struct computed_key k = {COMPUTED_ID_FIRST + i, name, key->attributes[i],
                                 (uint16_t)item_key_bytes_max(key, i)};
        if (c == NULL)
            computed_key_put(&computed, &k);
        v.columns[v.columns_count++].id = c ? c->id : k.id;
    }
    for (size_t i = 0; i < own->count; i++)
        if (item_key_place(key, own->attributes[i].name) < 0)
            v.columns[v.columns_count++].id = t->columns[i].id;
    v.ck_count = v.columns_count - v.pk_count;
    v.computed = buf_bytes(&computed);
    *v.relations = (struct mview_relation){.columns = &t->columns[0].id,
                                           .columns_count = 1,
                                           .is_not_null = true,
                                           .rest = bytes_str(" IS NOT NULL")};
    return v;
}

static err_t add_view(struct steps *s, const struct table *t, const struct item_index *x,
                      const struct schema_env *env, struct fail *fail)
{
    struct mview v = view_of(t, x, fail->arena);
    struct schema_env own = {.now = env->now, .new_table_id = derive_id(env, v.name, fail->arena)};
    struct schema_change step;
    if (schema_table(s->now, v.keyspace, v.name) || schema_view(s->now, v.keyspace, v.name) ||
        s->now->next_slot >= SCHEMA_SLOTS_MAX)
        return fail_set(fail, ERR_INVALID, "Cannot create the view %.*s for the index %.*s",
                        BYTES_FMT(v.name), BYTES_FMT(x->key->index));
    TRY(schema_create_view(s->now, &v, &(struct schema_properties){0}, &own, &step, fail));
    take(s, step.schema);
    return OK;
}

/* Drops the views of t that are not in the definition, which may be NULL. */
static void drop_views(struct steps *s, const struct table *t, const struct item_table *definition)
{
    for (size_t i = t->indexes_count; i < t->lists_count; i++) {
        const struct mview *v = schema_view(s->now, t->keyspace, t->indexes[i].name);
        struct schema_change step;
        bool is_kept = v == NULL;
        for (size_t k = 0; definition && k < definition->indexes_count; k++)
            is_kept |= bytes_equal(definition->indexes[k].view, t->indexes[i].name);
        if (is_kept)
            continue;
        schema_drop_view(s->now, v, &step);
        take(s, step.schema);
    }
}

static err_t mark_deleting(const struct schema *s, const struct table *t,
                           const struct schema_env *env, struct schema_change *change,
                           struct fail *fail)
{
    TRY(change_check_unprotected(t, fail));
    struct schema *next = schema_clone(s);
    struct bytes mark = bytes_of(env->new_table_id.b, sizeof env->new_table_id.b);
    option_map_put(&next->arena, &schema_edit_table(next, t)->options.extensions,
                   bytes_str(ITEMS_DELETING), arena_dup(&next->arena, mark));
    change_done(s, next, SCHEMA_DROPPED, SCHEMA_TARGET_TABLE, t->keyspace, t->name, change);
    return OK;
}

err_t items_refuse_deleting(const struct table *t, struct fail *fail)
{
    return fail_set(fail, ERR_INVALID, "%.*s.%.*s is being deleted", BYTES_FMT(t->keyspace),
                    BYTES_FMT(t->name));
}

err_t items_drop_table(const struct schema *before, const struct table *t,
                       const struct schema_env *env, struct schema_change *change,
                       struct fail *fail)
{
    struct steps s = {.now = before};
    struct schema *kept;
    TRY(schema_keep_log(before, t, env, &kept, fail));
    if (kept && env->defers_drops) {
        schema_unref(kept);
        return mark_deleting(before, t, env, change, fail);
    }
    if (kept)
        take(&s, kept);
    drop_views(&s, t, NULL);
    err_t err = schema_drop_table(s.now, t, change, fail);
    schema_unref(s.made);
    return err;
}

err_t change_check_unprotected(const struct table *t, struct fail *fail)
{
    if (t->items == NULL || !t->items->is_protected)
        return OK;
    err_t err = fail_set(fail, ERR_INVALID,
                         "%.*s.%.*s is protected against deletion: set DeletionProtectionEnabled "
                         "to false with UpdateTable first",
                         BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (fail)
        fail->name = t->name;
    return err;
}

/* --- Request tokens --------------------------------------------------------------------------- */

static err_t fill_tokens_table(const struct schema *s, struct schema *next, struct table *t,
                               struct fail *fail)
{
    static const char definition[] =
        "{\"AttributeDefinitions\":[{\"AttributeName\":\"bucket\",\"AttributeType\":\"N\"},"
        "{\"AttributeName\":\"token\",\"AttributeType\":\"S\"}],"
        "\"KeySchema\":[{\"AttributeName\":\"bucket\",\"KeyType\":\"HASH\"},"
        "{\"AttributeName\":\"token\",\"KeyType\":\"RANGE\"}]}";
    static const struct {
        const char *name;
        enum type_id type;
        enum column_kind kind;
    } columns[] = {{"pk", TYPE_DECIMAL, COLUMN_PARTITION_KEY},
                   {"sk", TYPE_TEXT, COLUMN_CLUSTERING},
                   {"item", TYPE_TEXT, COLUMN_REGULAR},
                   {"size", TYPE_INT, COLUMN_REGULAR}};
    const struct schema_property with[] = {
        {.name = bytes_str(ITEMS_OPTION), .text = bytes_str(definition)},
        {.name = bytes_str("transactional_mode"), .text = bytes_str("mixed_reads")}};
    struct arena *a = &next->arena;
    for (size_t i = 0; i < sizeof columns / sizeof *columns; i++)
        table_add_column(next, t,
                         (struct column){.name = bytes_str(columns[i].name),
                                         .type = type_native(columns[i].type),
                                         .kind = columns[i].kind});
    t->options = table_options_default(a);
    t->options.default_time_to_live = ITEMS_TOKEN_TTL_S;
    t->options.gc_grace_seconds = TOKENS_GRACE_S;
    tombstone_gc_write(a, &t->options.extensions,
                       (struct tombstone_gc){.mode = TOMBSTONE_GC_TIMEOUT});
    TRY(own_options_apply(a, &(struct schema_properties){with, 2}, true, &t->options, fail));
    return change_take_slot(s, next, &t->slot, fail);
}

static err_t add_tokens_table(struct steps *s, struct bytes keyspace, const struct schema_env *env,
                              struct fail *fail)
{
    struct schema *next = schema_clone(s->now);
    struct table *t = arena_new(&next->arena, struct table);
    t->keyspace = keyspace;
    t->name = bytes_str(ITEMS_TOKENS_TABLE);
    t->id = derive_id(env, t->name, &next->arena);
    err_t err = fill_tokens_table(s->now, next, t, fail);
    if (err != OK) {
        schema_unref(next);
        return err;
    }
    schema_add_table(next, t);
    schema_finish(next);
    take(s, next);
    return OK;
}

/* --- Following -------------------------------------------------------------------------------- */

static struct bytes stored_definition(const struct table *t)
{
    return option_map_get_str(&t->options.extensions, ITEMS_OPTION);
}

const struct items_basis *items_basis_of(const struct table *t, struct arena *a)
{
    struct items_basis *basis = arena_new(a, struct items_basis);
    *basis = (struct items_basis){t->id, arena_dup(a, t->name), arena_dup(a, stored_definition(t))};
    return basis;
}

err_t items_check_basis(const struct schema *s, const struct items_basis *basis, struct fail *fail)
{
    const struct table *t = basis ? schema_table_by_id(s, &basis->id) : NULL;
    if (basis == NULL || (t && bytes_equal(t->name, basis->name) &&
                          bytes_equal(stored_definition(t), basis->definition)))
        return OK;
    return fail_set(fail, ERR_ALREADY_EXISTS, "The table %.*s was changed or deleted meanwhile",
                    BYTES_FMT(basis->name));
}

static bool has_same_key(const struct item_table *a, const struct item_table *b)
{
    const struct item_key_schema *x = item_table_key(a), *y = item_table_key(b);
    bool is_same = x->count == y->count;
    for (size_t i = 0; is_same && i < x->count; i++)
        is_same = bytes_equal(x->attributes[i].name, y->attributes[i].name);
    return is_same;
}

static const char *find_obstacle(const struct table *was, const struct table *is)
{
    const struct cdc_option *log = &is->options.changes;
    if (was && was->items == NULL)
        return "can get the option " ITEMS_OPTION " only when it is created";
    if (was && !has_same_key(was->items, is->items))
        return "cannot change its key";
    if (!table_is_transactional(is))
        return "needs a transactional_mode";
    if (is->options.default_time_to_live || gc_traits(&is->options)->limits_ttl)
        return "cannot have CQL's TTL: use UpdateTimeToLive";
    if (items_have_stream(is) &&
        (!log->enabled || log->keys_only || log->preimage != CDC_PREIMAGE_FULL))
        return "needs a change log with full preimages while its stream is enabled";
    return NULL;
}

static err_t check_table(const struct table *was, const struct table *is, bool sets_options,
                         struct fail *fail)
{
    const struct item_table *unused;
    const char *obstacle = "has only the columns and indexes of its definition: use UpdateTable";
    if (sets_options && is->items == NULL)
        TRY(items_read(is, fail->arena, &unused, fail));
    if (sets_options && is->items)
        obstacle = find_obstacle(was, is);
    if (obstacle)
        return fail_set(fail, ERR_INVALID, "%.*s.%.*s is a table of DynamoDB's API, and %s",
                        BYTES_FMT(is->keyspace), BYTES_FMT(is->name), obstacle);
    if (was && !bytes_equal(stored_definition(was), stored_definition(is)) &&
        (uint64_t)is->items->revision != (uint64_t)was->items->revision + 1) {
        fail->keyspace = was->keyspace;
        fail->name = was->name;
        return fail_set(fail, ERR_ALREADY_EXISTS,
                        "The definition of %.*s.%.*s has changed meanwhile, and has Revision %lld",
                        BYTES_FMT(was->keyspace), BYTES_FMT(was->name),
                        (long long)was->items->revision);
    }
    return OK;
}

static err_t follow_table(struct steps *s, const struct table *t, const struct schema_env *env,
                          struct fail *fail)
{
    drop_views(s, t, t->items);
    for (size_t i = 0; i < t->items->indexes_count; i++)
        if (table_view_entries(t, t->items->indexes[i].view) == NULL)
            TRY(add_view(s, t, &t->items->indexes[i], env, fail));
    if (schema_table(s->now, t->keyspace, bytes_str(ITEMS_TOKENS_TABLE)) == NULL)
        TRY(add_tokens_table(s, t->keyspace, env, fail));
    return OK;
}

static err_t renew_stream(struct steps *s, const struct uuid *id, const struct schema_env *env,
                          struct fail *fail)
{
    struct schema *next;
    TRY(schema_renew_stream(s->now, schema_table_by_id(s->now, id), env, &next, fail));
    if (next)
        take(s, next);
    return OK;
}

err_t items_follow_tables(const struct schema *before, const struct schema *after,
                          bool sets_options, const struct schema_env *env,
                          struct schema_change *step, struct fail *fail)
{
    struct schema_changes changes = schema_changes(before, after);
    struct steps s = {.now = after};
    const struct table *was, *is;
    err_t err = OK;
    while (err == OK && schema_next_change(&changes, &was, &is)) {
        if (is == NULL || (bytes_is_null(stored_definition(is)) && !(was && was->items)))
            continue;
        if (was && is->is_deleting) {
            if (bytes_equal(items_deleting_mark(was), items_deleting_mark(is)))
                err = items_refuse_deleting(was, fail);
            continue;
        }
        err = check_table(was, is, sets_options, fail);
        if (err == OK)
            err = follow_table(&s, is, env, fail);
        if (err == OK && was == NULL)
            err = renew_stream(&s, &is->id, env, fail);
    }
    if (err != OK)
        schema_unref(s.made);
    *step = (struct schema_change){.schema = err == OK ? s.made : NULL};
    return err;
}
