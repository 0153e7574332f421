/* See restore_replay.h. */
#include "server/backup/commands/restore_replay.h"

#include "cql/schema/purged.h"
#include "server/backup/documents/restorable.h"

/* A write that was created so long before a base began is taken to be complete by then. The margin
 * is shorter if the replayed logs do not reach back that far. */
enum { IN_FLIGHT_MS_MAX = 30 * 1000, IN_FLIGHT_MS_MIN = 2 * 1000 };

static struct map index_tables(const struct manifest *m)
{
    struct map by_id = {0};
    for (size_t i = 0; i < m->tables_count; i++)
        map_put(&by_id, bytes_of(m->tables[i].table.id.b, sizeof(struct uuid)), &m->tables[i]);
    return by_id;
}

static void take_files(struct manifest_table *t, const struct map *by_id)
{
    const struct manifest_table *saved =
        map_get(by_id, bytes_of(t->table.id.b, sizeof(struct uuid)));
    if (saved && saved->incarnation == t->incarnation) {
        t->files = saved->files;
        t->is_in_base = true;
    }
}

/* A table that was truncated or created since the base began has all its rows in the log. */
err_t restore_replay_make_manifest(struct manifest *m, const struct cluster_state *state,
                                   struct fail *fail)
{
    struct buf tables = buf_in(&m->arena);
    struct schema *s;
    const struct table *t;
    TRY(schema_decode(state->schema, &s, fail));
    struct map of_base = index_tables(m);
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));) {
        if (!table_traits(t)->is_in_backups)
            continue;
        struct manifest_table entry = {.table = backup_table_of(t, &m->arena),
                                       .incarnation = t->incarnation};
        take_files(&entry, &of_base);
        buf_put(&tables, &entry, sizeof entry);
    }
    schema_unref(s);
    map_free(&of_base);
    m->tables = (void *)tables.p;
    m->tables_count = tables.n / sizeof *m->tables;
    m->head.keyspaces = state->keyspaces;
    m->schema = state->schema;
    m->roles = state->roles;
    return OK;
}

void restore_replay_prefer_newer(struct manifest *m, const struct manifest *newer,
                                 const struct cluster_state *state)
{
    struct map of_newer = index_tables(newer);
    for (size_t i = 0; i < m->tables_count; i++) {
        const char *name = m->tables[i].table.name;
        if (!cluster_state_logs(state, bytes_of(name, strcspn(name, "."))))
            take_files(&m->tables[i], &of_newer);
    }
    map_free(&of_newer);
}

static void check_keyspace(const struct survey *v, struct job *j, const struct keyspace *ks)
{
    if (!ks->durable_writes) {
        const char *time = admin_text(j->request, "time");
        job_warn(j, "%.*s has durable_writes = false, so its rows are those of the last backup%s",
                 BYTES_FMT(ks->name), time ? "" : ". To accept that, give --time latest");
        j->shortfalls += time == NULL || strcmp(time, "latest") != 0;
    }
    for (size_t i = 0; i < v->gaps_count; i++) {
        const struct archive_gap *gap = &v->gaps[i];
        if (*gap->keyspace ? !bytes_equal_str(ks->name, gap->keyspace) : !ks->durable_writes)
            continue;
        const char *from = backup_time_text(j->arena, gap->span.from_ms),
                   *to = backup_time_text(j->arena, gap->span.to_ms);
        if (gap->is_total)
            job_fail(j, ERR_NOT_FOUND,
                     "for a part of %.*s, no replica's commit log is archived from %s to %s: "
                     "nodetool listbackups shows the times that can be restored",
                     BYTES_FMT(ks->name), from, to);
        else
            job_fall_short(
                j,
                "for a part of %.*s, the commit logs of most replicas are not archived from %s "
                "to %s, so writes of that time may be missing",
                BYTES_FMT(ks->name), from, to);
    }
}

void restore_replay_check_gaps(const struct survey *v, struct job *j, const struct restore_plan *p)
{
    const struct keyspace *last = NULL;
    for (size_t i = 0; i < p->count; i++) {
        const struct table *table = p->targets[i].was;
        if (table->ks != last)
            check_keyspace(v, j, last = table->ks);
    }
}

/* Returns the earliest time of creation, up to most_ms, from which on the base has each tombstone
 * that hides a write. */
static int64_t first_safe_ms(const struct table *t, int64_t token, const struct manifest *base,
                             int64_t most_ms)
{
    int64_t least_ms = 0;
    while (least_ms < most_ms) {
        int64_t ms = least_ms + (most_ms - least_ms) / 2;
        struct old_data data = {
            .source = SOURCE_ARCHIVED_LOG, .token = token, .created = {ms * 1000}};
        if (purge_may_uncover(t, &data, (struct wall_us){base->head.finished_ms * 1000}) ==
            PURGE_NONE)
            most_ms = ms;
        else
            least_ms = ms + 1;
    }
    return least_ms;
}

/* Only writes that the base has seen can be left out. Later ones have their tombstones in the log.
 * The table is that of the base, because later purges have not changed the base. */
static struct replay_limits find_limits(const struct survey *v, const struct manifest *base,
                                        const struct table *t, struct arena *a)
{
    int64_t seen_ms = base->head.created_ms - IN_FLIGHT_MS_MAX, unforced = 0;
    if (seen_ms < v->chunks_since_ms)
        seen_ms = v->chunks_since_ms;
    if (seen_ms > base->head.created_ms - IN_FLIGHT_MS_MIN)
        seen_ms = base->head.created_ms - IN_FLIGHT_MS_MIN;
    while (table_forced_purge(t, unforced).fence_s != INT64_MIN)
        unforced++;
    struct replay_limits limits = {.before_ms = first_safe_ms(t, unforced, base, seen_ms),
                                   .tokens =
                                       arena_array(a, struct token_limit, table_forced_count(t)),
                                   .seen_ms = seen_ms,
                                   .base_end_ms = base->head.finished_ms + BASE_MARGIN_MS};
    for (size_t i = 0; i < table_forced_count(t); i++) {
        struct forced_purge p = table_forced_at(t, i);
        int64_t most_ms = seen_ms;
        if (base->follows_purges && most_ms < p.fence_s * 1000)
            most_ms = p.fence_s * 1000;
        struct token_limit limit = {p.token, first_safe_ms(t, p.token, base, most_ms)};
        if (limit.before_ms > limits.before_ms)
            limits.tokens[limits.tokens_count++] = limit;
    }
    return limits;
}

struct feed_source restore_replay_source(const struct survey *v, struct job *j,
                                         const struct restore_plan *p, const struct schema *base)
{
    struct replay_target *targets = arena_array(j->arena, struct replay_target, p->count);
    struct feed_source source = feed_source_of_archive(v);
    struct step_replay *replay = &source.work.replay;
    replay->targets = targets;
    for (size_t i = 0; i < p->count; i++) {
        const struct restore_target *to = &p->targets[i];
        targets[replay->targets_count++] =
            (struct replay_target){.source_id = uuid_text(to->was->id.b, j->arena),
                                   .incarnation = to->was->incarnation,
                                   .is_transactional = table_is_transactional(to->was),
                                   .table = to->table,
                                   .map = to->map};
        const struct table *t = schema_table_by_id(base, &to->was->id);
        if (t && p->tables[i].is_in_base)
            targets[i].limits = find_limits(v, p->manifest, t, j->arena);
    }
    return replay->targets_count ? source : (struct feed_source){0};
}
