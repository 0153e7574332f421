/* Rows of the tables that describe the schema. Cassandra writes them as mutations; the columns that
 * it leaves out (cdc while CDC is off, memtable, allow_auto_snapshot and incremental_backups with
 * their defaults) are null here too. */
#include "cql/schema/describe/vtables.h"

#include "cql/schema/cdc.h"
#include "cql/schema/compact.h"
#include "cql/schema/index.h"
#include "cql/schema/notes.h"
#include "cql/schema/purge_records.h"
#include "cql/schema/schema_priv.h"
#include "cql/types/value.h"

#include <stdlib.h>

struct rows {
    const struct schema *s;
    const struct table *t;
    void (*row)(void *ctx, const struct table *t, const struct bytes *values);
    void *ctx;
    struct arena arena; /* of one row */
    struct bytes *values;
    const struct keyspace *ks;
    struct bytes name; /* of the table or type that is wanted; null: all */
};

static void begin(struct rows *r)
{
    arena_reset(&r->arena);
    r->values = arena_array(&r->arena, struct bytes, r->t->columns_count);
}

static void set(struct rows *r, const char *column, struct bytes value)
{
    const struct column *c = table_column(r->t, bytes_str(column));
    ensure(c != NULL);
    r->values[c->index] = value.p ? value : bytes_str("");
}

static void set_str(struct rows *r, const char *column, const char *value)
{
    set(r, column, bytes_str(value));
}

static void set_int(struct rows *r, const char *column, int32_t value)
{
    set(r, column, value_of_i32(&r->arena, value));
}

static void set_double(struct rows *r, const char *column, double value)
{
    set(r, column, value_of_double(&r->arena, value));
}

static void set_bool(struct rows *r, const char *column, bool value)
{
    set(r, column, value_of_bool(&r->arena, value));
}

static void set_map(struct rows *r, const char *column, const struct option_map *m)
{
    struct buf b = buf_in(&r->arena);
    collection_begin(&b, (uint32_t)m->count);
    for (size_t i = 0; i < m->count; i++) {
        value_put(&b, m->items[i].key);
        value_put(&b, m->items[i].value);
    }
    set(r, column, buf_bytes(&b));
}

static void set_extensions(struct rows *r, const struct option_map *all)
{
    struct option_map shown = {0};
    for (size_t i = 0; i < all->count; i++)
        if (!extension_is_purge_record(all->items[i].key))
            option_map_put(&r->arena, &shown, all->items[i].key, all->items[i].value);
    set_map(r, "extensions", &shown);
}

static void set_texts(struct rows *r, const char *column, const struct bytes *texts, size_t count)
{
    struct buf b = buf_in(&r->arena);
    collection_begin(&b, (uint32_t)count);
    for (size_t i = 0; i < count; i++)
        value_put(&b, texts[i]);
    set(r, column, buf_bytes(&b));
}

static void end(struct rows *r)
{
    r->row(r->ctx, r->t, r->values);
}

static const char *kind_name(enum column_kind kind)
{
    static const char *const names[] = {"partition_key", "clustering", "static", "regular"};
    return names[kind];
}

/* --- Keyspaces, types ------------------------------------------------------------------------- */

static void keyspace_row(struct rows *r)
{
    begin(r);
    set(r, "keyspace_name", r->ks->name);
    set_bool(r, "durable_writes", r->ks->durable_writes);
    set_map(r, "replication", &keyspace_shown_replication(r->ks)->options);
    end(r);
}

static void virtual_keyspace_row(struct rows *r)
{
    begin(r);
    set(r, "keyspace_name", r->ks->name);
    end(r);
}

static void type_row(struct rows *r, const struct user_type *ut)
{
    begin(r);
    set(r, "keyspace_name", r->ks->name);
    set(r, "type_name", ut->name);
    set_texts(r, "field_names", ut->type->field_names, ut->type->params_count);
    struct bytes *types = arena_array(&r->arena, struct bytes, ut->type->params_count);
    for (size_t i = 0; i < ut->type->params_count; i++)
        types[i] = type_name(ut->type->params[i], &r->arena);
    set_texts(r, "field_types", types, ut->type->params_count);
    end(r);
}

static void types(struct rows *r)
{
    const struct user_type *ut = r->name.p ? schema_type(r->s, r->ks->name, r->name) : NULL;
    if (ut)
        type_row(r, ut);
    for (size_t i = 0; r->name.p == NULL && (ut = schema_next_type(r->s, r->ks, &i));)
        type_row(r, ut);
}

/* --- Functions and aggregates ----------------------------------------------------------------- */

static void function_row(struct rows *r, const struct user_function *f)
{
    begin(r);
    set(r, "keyspace_name", r->ks->name);
    set(r, f->is_aggregate ? "aggregate_name" : "function_name", f->name);
    set_texts(r, "argument_types", f->arg_texts, f->args_count);
    set(r, "return_type", type_name(f->returns, &r->arena));
    if (f->is_aggregate) {
        struct buf initcond = buf_in(&r->arena);
        set(r, "state_func", f->sfunc);
        set(r, "state_type", type_name(f->state, &r->arena));
        if (f->finalfunc.p)
            set(r, "final_func", f->finalfunc);
        if (f->initcond.p) {
            type_to_literal(f->state, f->initcond, &initcond);
            set(r, "initcond", buf_bytes(&initcond));
        }
    } else {
        set_texts(r, "argument_names", f->arg_names, f->args_count);
        set(r, "body", f->body);
        set_bool(r, "called_on_null_input", f->called_on_null_input);
        set(r, "language", f->language);
    }
    end(r);
}

static void each_function(struct rows *r, bool aggregates)
{
    const struct user_function *f;
    for (size_t i = 0; (f = schema_next_function(r->s, r->ks, &i));)
        if (f->is_aggregate == aggregates && (r->name.p == NULL || bytes_equal(f->name, r->name)))
            function_row(r, f);
}

static void functions(struct rows *r)
{
    each_function(r, false);
}

static void aggregates(struct rows *r)
{
    each_function(r, true);
}

/* --- Tables and columns ----------------------------------------------------------------------- */

/* Flags of the storage format that Cassandra derives from COMPACT STORAGE. A set, so sorted. */
static void set_flags(struct rows *r, const struct table *t)
{
    struct bytes flags[3];
    size_t count = 0;
    if (!t->is_compact || t->ck_count > 1)
        flags[count++] = bytes_str("compound");
    if (t->is_counter)
        flags[count++] = bytes_str("counter");
    if (t->is_compact && t->ck_count > 0)
        flags[count++] = bytes_str("dense");
    set_texts(r, "flags", flags, count);
}

/* The columns that system_schema.tables and views have for options. */
static void set_options(struct rows *r, const struct table_options *o)
{
    set(r, "additional_write_policy", o->additional_write_policy);
    if (!o->allow_auto_snapshot)
        set_bool(r, "allow_auto_snapshot", false);
    set_double(r, "bloom_filter_fp_chance", o->bloom_filter_fp_chance);
    set_map(r, "caching", &o->caching);
    set(r, "comment", o->comment);
    set_map(r, "compaction", &o->compaction);
    set_map(r, "compression", &o->compression);
    set_double(r, "crc_check_chance", o->crc_check_chance);
    set_double(r, "dclocal_read_repair_chance", 0); /* for drivers' sake */
    set_int(r, "default_time_to_live", o->default_time_to_live);
    set_extensions(r, &o->extensions);
    set_int(r, "gc_grace_seconds", o->gc_grace_seconds);
    if (!o->incremental_backups)
        set_bool(r, "incremental_backups", false);
    set_int(r, "max_index_interval", o->max_index_interval);
    set_int(r, "memtable_flush_period_in_ms", o->memtable_flush_period_in_ms);
    set_int(r, "min_index_interval", o->min_index_interval);
    set(r, "read_repair", o->read_repair);
    set_double(r, "read_repair_chance", 0);
    set(r, "speculative_retry", o->speculative_retry);
}

static void table_row(struct rows *r, const struct table *t)
{
    begin(r);
    set(r, "keyspace_name", t->keyspace);
    set(r, "table_name", t->name);
    set(r, "id", bytes_of(t->id.b, sizeof t->id.b));
    set_flags(r, t);
    set_options(r, &t->options);
    end(r);
}

static void view_row(struct rows *r, const struct mview *v)
{
    begin(r);
    struct buf where = buf_in(&r->arena);
    set(r, "keyspace_name", v->keyspace);
    set(r, "view_name", v->name);
    set(r, "id", bytes_of(v->id.b, sizeof v->id.b));
    set(r, "base_table_id", bytes_of(v->base_id.b, sizeof v->base_id.b));
    set(r, "base_table_name", v->base);
    set_bool(r, "include_all_columns", v->all_columns);
    mview_put_where(v, schema_table(r->s, v->keyspace, v->base), false, &where);
    set(r, "where_clause", buf_bytes(&where));
    set_options(r, &v->options);
    end(r);
}

static void views(struct rows *r)
{
    const struct mview *v;
    for (size_t i = 0; (v = schema_next_view(r->s, r->ks, &i));)
        if (r->name.p == NULL || bytes_equal(v->name, r->name))
            view_row(r, v);
}

/* A view is whole as soon as it is there. */
static void built_views(struct rows *r)
{
    const struct mview *v;
    for (size_t i = 0; (v = schema_next_view(r->s, r->ks, &i));) {
        begin(r);
        set(r, "keyspace_name", v->keyspace);
        set(r, "view_name", v->name);
        set_bool(r, "status_replicated", true);
        end(r);
    }
}

static void virtual_table_row(struct rows *r, const struct table *t)
{
    begin(r);
    set(r, "keyspace_name", t->keyspace);
    set(r, "table_name", t->name);
    set(r, "comment", t->options.comment);
    end(r);
}

/* Cassandra keeps the columns of a static compact table in the static row. */
static const char *kind_of(const struct table *t, enum column_kind kind)
{
    return kind_name(kind == COLUMN_REGULAR && table_is_static_compact(t) ? COLUMN_STATIC : kind);
}

static void column_row(struct rows *r, const struct table *t, const struct column *c,
                       const char *kind)
{
    bool is_key = c->kind == COLUMN_PARTITION_KEY || c->kind == COLUMN_CLUSTERING;
    begin(r);
    set(r, "keyspace_name", t->keyspace);
    set(r, "table_name", t->name);
    set(r, "column_name", c->name);
    set_str(r, "clustering_order",
            c->kind != COLUMN_CLUSTERING ? "none"
            : c->desc                    ? "desc"
                                         : "asc");
    set(r, "column_name_bytes", c->name);
    set_str(r, "kind", kind);
    set_int(r, "position", is_key ? c->position : -1);
    set(r, "type", type_name(c->type, &r->arena));
    end(r);
}

static int by_name(const void *a, const void *b)
{
    return bytes_compare((*(const struct column *const *)a)->name,
                         (*(const struct column *const *)b)->name);
}

/* By name, as column_name is a clustering column. */
static void column_rows(struct rows *r, const struct table *t)
{
    struct arena a;
    struct column hidden[COMPACT_HIDDEN_MAX];
    arena_init(&a, 0);
    size_t count = t->columns_count, hidden_count = compact_hidden_columns(t, &a, hidden);
    const struct column **sorted = arena_array(&a, const struct column *, count + hidden_count);
    for (size_t i = 0; i < t->columns_count; i++)
        sorted[i] = &t->columns[i];
    for (size_t i = 0; i < hidden_count; i++)
        sorted[count++] = &hidden[i];
    qsort(sorted, count, sizeof *sorted, by_name);
    for (size_t i = 0; i < count; i++) {
        bool is_own = sorted[i] >= t->columns && sorted[i] < t->columns + t->columns_count;
        column_row(r, t, sorted[i],
                   is_own ? kind_of(t, sorted[i]->kind) : kind_name(sorted[i]->kind));
    }
    arena_free(&a);
}

static void dropped_column_rows(struct rows *r, const struct table *t)
{
    for (size_t i = 0; i < t->dropped_count; i++) {
        const struct dropped_column *d = &t->dropped[i];
        begin(r);
        set(r, "keyspace_name", t->keyspace);
        set(r, "table_name", t->name);
        set(r, "column_name", d->name);
        set(r, "dropped_time", value_of_i64(&r->arena, d->dropped_us / 1000));
        set_str(r, "kind", kind_of(t, d->kind));
        set(r, "type", type_name(d->type, &r->arena));
        end(r);
    }
}

/* --- All -------------------------------------------------------------------------------------- */

static bool is_listed(const struct rows *r, const struct table *t)
{
    return !t->is_hidden || (r->s->marks & SCHEMA_HAS_CHANGES && table_tells_streams(t));
}

static void each_table(struct rows *r, void (*rows)(struct rows *, const struct table *))
{
    const struct table *t = r->name.p ? schema_table(r->s, r->ks->name, r->name) : NULL;
    if (t && is_listed(r, t))
        rows(r, t);
    for (size_t i = 0; r->name.p == NULL && (t = schema_next_table(r->s, r->ks, &i));)
        if (is_listed(r, t))
            rows(r, t);
}

static void tables(struct rows *r)
{
    each_table(r, table_row);
}

static void virtual_tables(struct rows *r)
{
    each_table(r, virtual_table_row);
}

static void each_table_or_view(struct rows *r, void (*rows)(struct rows *, const struct table *))
{
    each_table(r, rows);
    const struct mview *v;
    for (size_t i = 0; r->s->marks & SCHEMA_HAS_VIEWS && (v = schema_next_view(r->s, r->ks, &i));) {
        struct arena a;
        if (r->name.p && !bytes_equal(v->name, r->name))
            continue;
        arena_init(&a, 0);
        const struct table *t = mview_table(r->s, v, &a);
        if (t)
            rows(r, t);
        arena_free(&a);
    }
}

static void columns(struct rows *r)
{
    each_table_or_view(r, column_rows);
}

static void dropped_columns(struct rows *r)
{
    each_table(r, dropped_column_rows);
}

static void index_rows(struct rows *r, const struct table *t)
{
    for (size_t i = 0; i < t->indexes_count; i++) {
        const struct index *x = &t->indexes[i];
        begin(r);
        set(r, "keyspace_name", t->keyspace);
        set(r, "table_name", t->name);
        set(r, "index_name", x->name);
        set_str(r, "kind", x->is_custom ? "CUSTOM" : "COMPOSITES");
        struct option_map options = index_shown_options(x, &r->arena);
        set_map(r, "options", &options);
        end(r);
    }
}

static void indexes(struct rows *r)
{
    each_table(r, index_rows);
}

static void mask_rows(struct rows *r, const struct table *t)
{
    struct arena a;
    arena_init(&a, 0);
    const struct column **sorted =
        arena_array(&a, const struct column *, (size_t)t->columns_count + 1);
    size_t count = 0;
    for (uint16_t i = 0; i < t->columns_count; i++)
        if (t->columns[i].mask)
            sorted[count++] = &t->columns[i];
    qsort(sorted, count, sizeof *sorted, by_name);
    for (size_t i = 0; i < count; i++) {
        const struct column_mask *m = sorted[i]->mask;
        struct bytes lists[3][MASK_ARGS_MAX]; /* nulls, types, values */
        begin(r);
        for (uint16_t k = 0; k < m->args_count; k++) {
            struct bytes value = m->args[k].value;
            struct buf text = buf_in(&r->arena);
            if (!bytes_is_null(value))
                type_to_text(m->args[k].type, value, &text);
            lists[0][k] = value_of_bool(&r->arena, bytes_is_null(value));
            lists[1][k] = type_name(m->args[k].type, &r->arena);
            lists[2][k] = buf_bytes(&text);
        }
        set(r, "keyspace_name", t->keyspace);
        set(r, "table_name", t->name);
        set(r, "column_name", sorted[i]->name);
        set_texts(r, "function_argument_nulls", lists[0], m->args_count);
        set_texts(r, "function_argument_types", lists[1], m->args_count);
        set_texts(r, "function_argument_values", lists[2], m->args_count);
        set(r, "function_keyspace", m->is_users ? t->keyspace : bytes_str("system"));
        set(r, "function_name", m->function);
        end(r);
    }
    arena_free(&a);
}

static void column_masks(struct rows *r)
{
    if (r->s->marks & SCHEMA_HAS_MASKS)
        each_table_or_view(r, mask_rows);
}

/* names: of the table, the column, the type and the field. */
static void note_row(struct rows *r, const char *what, const struct bytes names[4],
                     struct bytes text)
{
    static const char *const columns[] = {"table_name", "column_name", "udt_name", "field_name"};
    if (text.n == 0)
        return;
    begin(r);
    set_str(r, "object_type", what);
    set(r, "keyspace_name", r->ks->name);
    for (int i = 0; i < 4; i++)
        set(r, columns[i], names[i]);
    r->values[r->t->columns_count - 1] = text;
    end(r);
}

static void note_rows(struct rows *r, enum note_kind kind)
{
    const struct table *t;
    const struct user_type *ut;
    if (r->ks->is_system)
        return;
    note_row(r, "KEYSPACE", (struct bytes[4]){0}, note_get(&r->ks->notes, kind, NOTE_ITSELF));
    for (size_t i = 0; (t = schema_next_table(r->s, r->ks, &i));) {
        if (t->is_hidden)
            continue;
        note_row(r, "TABLE", (struct bytes[4]){t->name},
                 kind == NOTE_COMMENT ? t->options.comment
                                      : note_get(&t->notes, kind, NOTE_ITSELF));
        for (uint16_t k = 0; k < t->columns_count; k++)
            note_row(r, "COLUMN", (struct bytes[4]){t->name, t->columns[k].name},
                     note_get(&t->notes, kind, t->columns[k].id));
    }
    for (size_t i = 0; (ut = schema_next_type(r->s, r->ks, &i));) {
        note_row(r, "UDT", (struct bytes[4]){[2] = ut->name},
                 note_get(&ut->notes, kind, NOTE_ITSELF));
        for (uint16_t k = 0; k < ut->type->params_count; k++)
            note_row(r, "FIELD", (struct bytes[4]){[2] = ut->name, ut->type->field_names[k]},
                     note_get(&ut->notes, kind, k + 1u));
    }
}

static void comments(struct rows *r)
{
    note_rows(r, NOTE_COMMENT);
}

static void labels(struct rows *r)
{
    note_rows(r, NOTE_LABEL);
}

static void log_row(struct rows *r, const struct table *t)
{
    if (t->kind != TABLE_KIND_CHANGE_LOG)
        return;
    begin(r);
    set(r, "keyspace_name", t->keyspace);
    set(r, "table_name", t->name);
    set_str(r, "partitioner", "com.scylladb.dht.CDCPartitioner");
    end(r);
}

static void logs(struct rows *r)
{
    if (r->s->marks & SCHEMA_HAS_CHANGES)
        each_table(r, log_row);
}

static void nothing(struct rows *r)
{
    (void)r;
}

static const struct schema_source {
    const char *keyspace, *table;
    bool of_virtual;
    void (*rows)(struct rows *); /* of r->ks */
} sources[] = {
    {"system_schema", "keyspaces", false, keyspace_row},
    {"system_schema", "tables", false, tables},
    {"system_schema", "columns", false, columns},
    {"system_schema", "dropped_columns", false, dropped_columns},
    {"system_schema", "types", false, types},
    {"system_schema", "column_masks", false, column_masks},
    {"system_schema", "scylla_tables", false, logs},
    {"system_schema", "triggers", false, nothing},
    {"system_schema", "views", false, views},
    {"system", "built_views", false, built_views},
    {"system_schema", "indexes", false, indexes},
    {"system_schema", "functions", false, functions},
    {"system_schema", "aggregates", false, aggregates},
    {"system_views", "schema_comments", false, comments},
    {"system_views", "schema_security_labels", false, labels},
    {"system_virtual_schema", "keyspaces", true, virtual_keyspace_row},
    {"system_virtual_schema", "tables", true, virtual_tables},
    {"system_virtual_schema", "columns", true, columns},
};

static const struct schema_source *source_of(const struct table *t)
{
    for (size_t i = 0; i < sizeof sources / sizeof *sources; i++)
        if (bytes_equal_str(t->keyspace, sources[i].keyspace) &&
            bytes_equal_str(t->name, sources[i].table))
            return &sources[i];
    return NULL;
}

bool vtable_is_schema(const struct table *t)
{
    return source_of(t) != NULL;
}

void vtable_rows(const struct schema *s, const struct table *t, struct bytes keyspace,
                 struct bytes name,
                 void (*row)(void *ctx, const struct table *t, const struct bytes *values),
                 void *ctx)
{
    const struct schema_source *source = source_of(t);
    ensure(source != NULL);
    struct rows r = {.s = s, .t = t, .row = row, .ctx = ctx, .name = name};
    arena_init(&r.arena, 0);
    size_t i = 0;
    r.ks = keyspace.p ? schema_keyspace(s, keyspace) : schema_next_keyspace(s, &i);
    while (r.ks) {
        if (r.ks->is_virtual == source->of_virtual)
            source->rows(&r);
        r.ks = keyspace.p ? NULL : schema_next_keyspace(s, &i);
    }
    arena_free(&r.arena);
}
