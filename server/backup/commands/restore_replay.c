/* See restore_replay.h. */
#include "server/backup/commands/restore_replay.h"

#include "server/backup/documents/restorable.h"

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
    if (saved && saved->incarnation == t->incarnation)
        t->files = saved->files;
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
        if (!backup_takes_table(t))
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
    if (!ks->durable_writes)
        job_warn(j, "%.*s has durable_writes = false, so its rows are those of the last backup",
                 BYTES_FMT(ks->name));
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

struct feed_source restore_replay_source(const struct survey *v, struct job *j,
                                         const struct restore_plan *p)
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
    }
    return replay->targets_count ? source : (struct feed_source){0};
}
