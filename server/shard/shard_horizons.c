/* Decides which tombstones a shard may purge, by deriving horizons from the records of repairs. */
#include "cql/schema/rounds.h"
#include "repair/record.h"
#include "server/cluster/metadata/change.h"
#include "server/shard/shard_priv.h"
#include "storage/cursor.h"
#include "storage/horizon.h"

static int64_t horizon_of(const void *ctx, const struct table *t, struct token token, int64_t now_s)
{
    return horizon_at(ctx, t, token, now_s);
}

static int64_t repaired_of(const void *ctx, const struct table *t, struct token token)
{
    /* No key has the least token. */
    return horizon_repaired_s(ctx, t, (struct token){token.value - (token.value > INT64_MIN)},
                              token);
}

/* What this shard has recorded, from its own store. A row that cannot be read is as if it were not
 * there: then less is purged. */
static void load_records(struct shard *s, const struct schema *schema)
{
    const struct table *t = repair_records_table(schema);
    struct read_budget budget = {.rows_max = 4096, .bytes_max = 1 << 20, .scanned_max = UINT32_MAX};
    struct cursor c = {0};
    cursor_aim(&c, s->store, read_command_of_table(t, 0), budget, CURSOR_ALL);
    while (t && cursor_next_chunk(&c))
        c.err = repair_records_load(s->records, t, buf_bytes(&c.chunk));
    cursor_close(&c);
    repair_records_teach(s->records, schema, s->horizons);
}

err_t shard_record_repaired(struct shard *s, const struct repair_fact *facts, size_t count,
                            uint64_t *seq)
{
    const struct table *t = repair_records_table(s->host.schema);
    /* Full memtables must not refuse it, because the whole repair would have to be repeated. */
    const struct write_options how = {WRITE_CLASS_CONTINUED, .log = true, .source = SOURCE_NEW};
    struct buf mutation = {0};
    err_t err = t ? OK : ERR_NOT_FOUND;
    *seq = 0;
    for (size_t i = 0; i < count && err == OK; i++) {
        uint64_t one = 0;
        mutation.n = 0;
        repair_records_put(s->records, t, &facts[i], s->host.now.wall, &mutation);
        if (mutation.n)
            err = store_write_as(s->store, buf_bytes(&mutation), how, &one, NULL);
        if (one > *seq)
            *seq = one;
        if (err == OK)
            horizons_repaired(s->horizons, &facts[i].table_id, facts[i].after, facts[i].to,
                              facts[i].frozen_s);
    }
    buf_free(&mutation);
    return err;
}

/* True if some were dropped or truncated. */
static bool loses_tables(struct shard *s, const struct schema *schema)
{
    struct schema_changes c = schema_changes(s->host.schema, schema);
    const struct table *was, *is;
    bool any = false;
    while (schema_next_change(&c, &was, &is)) {
        if (was && (is == NULL || is->slot != was->slot))
            table_metrics_drop(&s->host.coord.tables, was->slot);
        any |= was && table_is_lost(was, is);
        const struct table *any_of_both = is ? is : was;
        if (table_is_rounds(any_of_both)) /* the keyspace may be back already, with another one */
            horizons_set_votes(s->horizons, any_of_both->keyspace,
                               rounds_in_use(schema, any_of_both->keyspace));
    }
    return any;
}

/* What was repaired of tables that are dropped or truncated says nothing any more. */
static void forget_records(struct shard *s, const struct schema *schema)
{
    const struct table *t = repair_records_table(schema);
    struct buf mutation = {0};
    if (!loses_tables(s, schema))
        return;
    horizons_forget(s->horizons, s->host.schema); /* what it is asked about first it knows then */
    while (t && repair_records_forget(s->records, t, schema, s->host.now.wall, &mutation)) {
        uint64_t seq;
        /* A fact that stays in the store is of an incarnation that is gone, and not believed. */
        err_t err = store_write(s->store, buf_bytes(&mutation), true, &seq);
        (void)err;
        mutation.n = 0;
    }
    buf_free(&mutation);
    horizons_forget(s->horizons, schema);
}

/* Tells the store what a view means for it. While members change nothing is forgotten that a node
 * may lack which copies ranges. Nor is anything by a clock that may be years ahead. */
static void tell_store(struct shard *s, const struct view *v)
{
    store_allow_file_version(s->store, features_file_version(v->features));
    store_expect_rollback(s->store, v->features < FEATURE_HIDDEN_ROWS);
    horizons_doubt_clock(s->horizons, v->changes.time_is_unsure);
    horizons_stand(s->horizons, v->changes.since_epoch      ? v->changes.since_s
                                : v->changes.time_is_unsure ? 0
                                                            : INT64_MAX);
}

void shard_horizons_init(struct shard *s, const struct view *view)
{
    s->horizons = horizons_new();
    const struct table *t;
    for (size_t i = 0; view->schema->marks & SCHEMA_HAS_ROUNDS &&
                       (t = schema_next_table(view->schema, NULL, &i)) != NULL;)
        if (table_is_rounds(t) && !table_is_reserved(t))
            horizons_set_votes(s->horizons, t->keyspace, t);
    s->records = repair_records_new();
    store_set_horizons(s->store, s->horizons);
    s->host.coord.horizon_at = horizon_of;
    s->host.coord.repaired_at = repaired_of;
    s->host.coord.horizon_ctx = s->horizons;
    load_records(s, view->schema);
    tell_store(s, view);
}

void shard_horizons_free(struct shard *s)
{
    horizons_free(s->horizons);
    repair_records_free(s->records);
}

void shard_horizons_follow(struct shard *s, const struct view *view)
{
    if (view->schema != s->host.schema)
        forget_records(s, view->schema);
    tell_store(s, view);
}
