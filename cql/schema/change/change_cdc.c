/* Logs follow their base tables (cdc.h). This is done behind whatever statement has changed tables,
 * in one place: a log in use gets its columns anew from what its base table has by then. */
#include "cql/schema/cdc.h"
#include "cql/schema/change/change_priv.h"
#include "cql/schema/compact.h"

#include <stdlib.h>

enum {
    /* Hints of log rows are kept, and repairs come, by gc_grace_seconds. It is their ttl within
     * these bounds: the usual time for which hints are made, and the usual default. */
    GRACE_S_MIN = 3 * 3600,
    GRACE_S_MAX = 864000,
};

/* --- Columns ---------------------------------------------------------------------------------- */

static struct bytes name_of(struct arena *a, struct bytes name, enum cdc_aspect aspect)
{
    static const char *const prefixes[] = {"", "cdc$deleted_", "cdc$deleted_elements_"};
    struct buf b = buf_in(a);
    buf_put_str(&b, prefixes[aspect]);
    buf_put_bytes(&b, name);
    return buf_bytes(&b);
}

/* Returns NULL if the log has no such column for one of that kind and type. */
static const struct type *type_of(struct arena *a, enum column_kind kind, const struct type *t,
                                  enum cdc_aspect aspect)
{
    if (aspect == CDC_DELETED)
        return kind >= COLUMN_STATIC ? type_native(TYPE_BOOLEAN) : NULL;
    if (!type_is_multicell(t))
        return aspect == CDC_VALUE ? t : NULL;
    const struct type *key = t->id == TYPE_LIST  ? type_native(TYPE_TIMEUUID)
                             : t->id == TYPE_UDT ? type_native(TYPE_SMALLINT)
                                                 : t->params[0];
    if (aspect == CDC_DELETED_ELEMENTS)
        return type_set(a, key, true);
    return t->id == TYPE_LIST ? type_map(a, key, t->params[0], true) : type_freeze(a, t);
}

static void put_own_columns(struct table *log)
{
    static const struct {
        const char *name;
        enum type_id type;
        enum column_kind kind;
    } own[] = {{"cdc$stream_id", TYPE_BLOB, COLUMN_PARTITION_KEY},
               {"cdc$time", TYPE_TIMEUUID, COLUMN_CLUSTERING},
               {"cdc$batch_seq_no", TYPE_INT, COLUMN_CLUSTERING},
               {"cdc$operation", TYPE_TINYINT, COLUMN_REGULAR},
               {"cdc$ttl", TYPE_BIGINT, COLUMN_REGULAR},
               {"cdc$end_of_batch", TYPE_BOOLEAN, COLUMN_REGULAR}};
    for (uint32_t id = CDC_COLUMN_STREAM_ID; id < CDC_COLUMNS_END; id++)
        log->columns[log->columns_count++] = (struct column){.name = bytes_str(own[id - 1].name),
                                                             .type = type_native(own[id - 1].type),
                                                             .kind = own[id - 1].kind,
                                                             .position = id == CDC_COLUMN_SEQUENCE,
                                                             .id = id};
}

static void put_columns(struct arena *a, struct table *log, const struct table *base)
{
    log->columns = arena_array(a, struct column, cdc_column_id(base->columns_count + 1u, 0));
    log->columns_count = 0;
    put_own_columns(log);
    for (const struct column *c = base->columns; c < base->columns + base->columns_count; c++)
        for (enum cdc_aspect x = 0; x < CDC_ASPECTS && !column_is_hidden(base, c); x++) {
            const struct type *type = type_of(a, c->kind, c->type, x);
            if (type)
                log->columns[log->columns_count++] = (struct column){.name = name_of(a, c->name, x),
                                                                     .type = type,
                                                                     .kind = COLUMN_REGULAR,
                                                                     .id = cdc_column_id(c->id, x)};
        }
}

static int by_name(const void *a, const void *b)
{
    return bytes_compare(((const struct dropped_column *)a)->name,
                         ((const struct dropped_column *)b)->name);
}

static void put_dropped(struct arena *a, struct table *log, const struct table *base)
{
    log->dropped = arena_array(a, struct dropped_column, CDC_ASPECTS * base->dropped_count);
    log->dropped_count = 0;
    for (size_t i = 0; i < base->dropped_count; i++)
        for (enum cdc_aspect x = 0; x < CDC_ASPECTS; x++) {
            const struct dropped_column *d = &base->dropped[i];
            const struct type *type = type_of(a, d->kind, d->type, x);
            if (type)
                log->dropped[log->dropped_count++] =
                    (struct dropped_column){name_of(a, d->name, x), type, COLUMN_REGULAR,
                                            d->dropped_us, cdc_column_id(d->id, x)};
        }
    qsort(log->dropped, log->dropped_count, sizeof *log->dropped, by_name);
}

/* --- Which tables can have a log -------------------------------------------------------------- */

static err_t refuse(const struct table *t, const char *why, struct fail *fail)
{
    return fail_set(fail, ERR_INVALID, "Cannot create CDC log for table %.*s.%.*s. %s",
                    BYTES_FMT(t->keyspace), BYTES_FMT(t->name), why);
}

/* True if the name could be that of another column of the log. */
static bool is_reserved(struct bytes name)
{
    return bytes_starts_with(name, bytes_str("cdc$"));
}

static err_t check_columns(const struct table *t, struct arena *a, struct fail *fail)
{
    struct bytes elements = bytes_str("elements_");
    if (cdc_column_id(t->columns_count + 1u, 0) > TABLE_COLUMNS_MAX ||
        cdc_column_id(t->next_column_id, 0) > SCHEMA_COLUMN_ID_MAX)
        return refuse(t, "Its log would have too many columns", fail);
    for (size_t i = 0; i < t->dropped_count; i++)
        if (is_reserved(t->dropped[i].name))
            return refuse(t, "It has had a column whose name begins with cdc$", fail);
    for (const struct column *c = t->columns; c < t->columns + t->columns_count; c++) {
        const struct type *value = type_of(a, c->kind, c->type, CDC_VALUE);
        const struct column *twin = bytes_starts_with(c->name, elements)
                                        ? table_column(t, bytes_skip(c->name, elements.n))
                                        : NULL;
        if (is_reserved(c->name))
            return refuse(t, "Names of columns that begin with cdc$ are those of the log", fail);
        if (twin && type_is_multicell(twin->type) && c->kind >= COLUMN_STATIC)
            return refuse(t,
                          "A collection c and a column elements_c would both have the column "
                          "cdc$deleted_elements_c",
                          fail);
        TRY(schema_check_type_size(value, fail));
    }
    return OK;
}

static err_t check_base(const struct table *t, struct arena *a, struct fail *fail)
{
    if (t->is_counter)
        return refuse(t, "Counter support not implemented: the log has no form for it", fail);
    if (t->has_siblings)
        return refuse(t, "The log has no form for columns that keep siblings", fail);
    return check_columns(t, a, fail);
}

/* --- A new log -------------------------------------------------------------------------------- */

/* ScyllaDB's, but that expired rows go at once by tombstone_gc, and not by gc_grace_seconds. */
static struct table_options first_options(struct arena *a, const struct table *base)
{
    struct table_options o = table_options_default(a);
    int64_t ttl_s = base->options.changes.ttl_s, window_s = (ttl_s + 23) / 24;
    o.comment =
        arena_printf(a, "CDC log for %.*s.%.*s", BYTES_FMT(base->keyspace), BYTES_FMT(base->name));
    option_map_put_str(a, &o.caching, "keys", "NONE");
    o.tombstone_gc.mode = TOMBSTONE_GC_IMMEDIATE;
    tombstone_gc_write(a, &o.extensions, o.tombstone_gc);
    if (ttl_s == 0)
        return o;
    o.gc_grace_seconds = ttl_s < GRACE_S_MIN   ? GRACE_S_MIN
                         : ttl_s > GRACE_S_MAX ? GRACE_S_MAX
                                               : (int32_t)ttl_s;
    option_map_put_str(a, &o.compaction, "class",
                       "org.apache.cassandra.db.compaction.TimeWindowCompactionStrategy");
    option_map_put_str(a, &o.compaction, "compaction_window_unit", "MINUTES");
    option_map_put(a, &o.compaction, bytes_str("compaction_window_size"),
                   arena_printf(a, "%lld", (long long)(window_s + 59) / 60));
    option_map_put(a, &o.compaction, bytes_str("expired_sstable_check_frequency_seconds"),
                   arena_printf(a, "%lld", (long long)(window_s > 1 ? window_s / 2 : 1)));
    return o;
}

static err_t add_log(const struct schema *s, struct schema *next, const struct table *base,
                     struct table **out, struct fail *fail)
{
    struct arena *a = &next->arena;
    struct table *log = *out = arena_new(a, struct table);
    log->keyspace = base->keyspace;
    log->name = arena_printf(a, "%.*s" CDC_LOG_SUFFIX, BYTES_FMT(base->name));
    log->id = cdc_other_id(base->id);
    if (schema_table(s, log->keyspace, log->name) || schema_view(s, log->keyspace, log->name) ||
        schema_table_by_id(s, &log->id))
        return refuse(base, "Another table has the name or the id that the log needs", fail);
    TRY(change_check_table_name(log->keyspace, log->name, fail));
    TRY(change_take_slot(s, next, &log->slot, fail));
    /* An earlier log of this table has had the same id. */
    log->incarnation = (uint64_t)log->slot << 32;
    log->options = first_options(a, base);
    schema_add_table(next, log);
    return OK;
}

/* --- Following -------------------------------------------------------------------------------- */

static err_t follow_base(const struct schema *s, struct schema *next, const struct table *base,
                         struct fail *fail)
{
    struct arena *a = &next->arena;
    const struct table *was = cdc_log_of(s, base);
    struct table *log = was ? schema_edit_table(next, was) : NULL;
    if (!base->options.changes.enabled) {
        cdc_mark_log(a, log, base->has_masks || was->logs_masked);
        return OK;
    }
    TRY(check_base(base, a, fail));
    if (log == NULL)
        TRY(add_log(s, next, base, &log, fail));
    cdc_mark_log(a, log, base->has_masks);
    put_columns(a, log, base);
    put_dropped(a, log, base);
    if (log->next_column_id < cdc_column_id(base->next_column_id, 0))
        log->next_column_id = cdc_column_id(base->next_column_id, 0);
    return OK;
}

/* A statement has changed the log itself. `is` is NULL if it was dropped. */
static err_t check_log(const struct schema *s, const struct table *was, const struct table *is,
                       struct fail *fail)
{
    struct uuid id = cdc_other_id(was->id);
    const struct table *base = schema_table_by_id(s, &id);
    if (is == NULL && base && base->options.changes.enabled)
        return fail_set(fail, ERR_UNAUTHORIZED,
                        "Cannot DROP the CDC log %.*s.%.*s while its table writes to it: first "
                        "ALTER TABLE %.*s WITH cdc = {'enabled': false}",
                        BYTES_FMT(was->keyspace), BYTES_FMT(was->name), BYTES_FMT(base->name));
    if (is == NULL)
        return OK;
    bool same = is->columns_count == was->columns_count && !is->has_masks && !is->has_siblings;
    for (uint16_t i = 0; same && i < is->columns_count; i++)
        same = bytes_equal(is->columns[i].name, was->columns[i].name);
    const char *what = !same                          ? "has the columns of its table"
                       : is->lists_count              ? "can have no indexes and no views"
                       : is->options.changes.is_given ? "can have no log"
                                                      : NULL;
    return what ? fail_set(fail, ERR_INVALID, "%.*s.%.*s is a CDC log: it %s",
                           BYTES_FMT(is->keyspace), BYTES_FMT(is->name), what)
                : OK;
}

err_t cdc_follow_tables(const struct schema *before, const struct schema *after,
                        struct schema_change *step, struct fail *fail)
{
    struct schema_changes changes = schema_changes(before, after);
    const struct table *was, *is;
    struct schema *next = NULL;
    err_t err = OK;
    *step = (struct schema_change){0};
    while (err == OK && schema_next_change(&changes, &was, &is)) {
        const struct table *log = cdc_log_of(after, is ? is : was);
        if (was && was->kind == TABLE_KIND_CHANGE_LOG) {
            err = check_log(after, was, is, fail);
        } else if (log || (is && is->options.changes.enabled)) {
            next = next ? next : schema_clone(after);
            if (is)
                err = follow_base(after, next, is, fail);
            else
                schema_remove(next, log->keyspace, RECORD_TABLE, log->name);
        }
    }
    if (err != OK) {
        schema_unref(next);
    } else if (next) {
        schema_finish(next);
        step->schema = next;
    }
    return err;
}
