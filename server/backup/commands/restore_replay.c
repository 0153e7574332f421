/* See restore_replay.h. */
#include "server/backup/commands/restore_replay.h"

#include "server/backup/documents/restorable.h"

/* A table that was truncated or created since the base began has all its rows in the log. */
err_t restore_replay_make_manifest(struct manifest *m, const struct cluster_state *state,
                                   struct fail *fail)
{
    struct buf tables = buf_in(&m->arena);
    struct map of_base = {0};
    struct schema *s;
    const struct table *t;
    TRY(schema_decode(state->schema, &s, fail));
    for (size_t i = 0; i < m->tables_count; i++)
        map_put(&of_base, bytes_of(m->tables[i].table.id.b, sizeof(struct uuid)), &m->tables[i]);
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));) {
        if (!backup_takes_table(t))
            continue;
        const struct manifest_table *saved = map_get(&of_base, bytes_of(t->id.b, sizeof t->id.b));
        struct manifest_table entry = {.table = backup_table_of(t, &m->arena)};
        if (saved && saved->incarnation == t->incarnation)
            entry.files = saved->files;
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

static void check_keyspace(const struct survey *v, struct job *j, const struct keyspace *ks)
{
    if (!ks->durable_writes)
        job_warn(j, "%.*s has durable_writes = false, so its rows are those of the base backup %s",
                 BYTES_FMT(ks->name), j->io.tag);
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
                                         const struct restore_plan *p, const struct names *merged)
{
    struct replay_target *targets = arena_array(j->arena, struct replay_target, p->count);
    struct feed_source source = feed_source_of_archive(v);
    struct step_replay *replay = &source.work.replay;
    replay->targets = targets;
    for (size_t i = 0; i < p->count; i++) {
        const struct restore_target *to = &p->targets[i];
        if (!names_have(merged, bytes_str(to->table.name)))
            targets[replay->targets_count++] =
                (struct replay_target){.source_id = uuid_text(to->was->id.b, j->arena),
                                       .incarnation = to->was->incarnation,
                                       .is_transactional = table_is_transactional(to->was),
                                       .table = to->table,
                                       .map = to->map};
    }
    return replay->targets_count ? source : (struct feed_source){0};
}
