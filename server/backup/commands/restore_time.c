/* See restore_time.h. */
#include "server/backup/commands/restore_time.h"

#include "cql/types/calendar.h"
#include "server/admin/route_tools.h"

enum {
    /* A restore to a recent time waits for two rounds of sending the logs, and this much more. */
    RECENT_MS = SETTLE_MS + 10 * 1000,
    WAIT_US = 1000 * 1000,
};

const char *restore_time_text(struct arena *a, int64_t ms)
{
    struct buf text = buf_in(a);
    timestamp_print(ms, &text);
    return arena_cstr(a, buf_bytes(&text));
}

void restore_time_free(struct restore_time *t)
{
    arena_free(&t->survey.arena);
    backup_read_free(&t->read);
}

/* --- The base and the archive ----------------------------------------------------------------- */

/* Turns the manifest of the base into that of the moment. A table that was truncated or created
 * since the base began has all its rows in the log. */
static err_t make_manifest(struct manifest *m, const struct cluster_state *state, struct fail *fail)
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

static bool is_still_being_sent(const struct restore_time *t, const struct job *j)
{
    for (size_t i = 0; i < t->survey.gaps_count; i++)
        if (t->survey.gaps[i].span.to_ms == t->survey.asked.span.to_ms)
            return (j->admin->now.wall.us - 2 * j->admin->options.log_interval_us) / 1000 <
                   t->at_ms + RECENT_MS;
    return false;
}

static job_function survey;

static void surveyed(struct job *j)
{
    struct restore_time *t = j->prelude;
    if (!job_has_failed(j) && is_still_being_sent(t, j)) {
        j->phase = "waiting until the commit log of that time is archived";
        job_pause(j, WAIT_US, survey);
        return;
    }
    if (j->err == OK)
        j->io.err = make_manifest(t->manifest, &t->survey.state, &j->io.fail);
    t->then(j);
}

static void survey(struct job *j)
{
    job_do(j, IO_ARCHIVE_SURVEY, NULL, surveyed);
}

static void base_opened(struct job *j)
{
    struct restore_time *t = j->prelude;
    const struct manifest_head *base = &t->manifest->head;
    t->survey.asked = (struct survey_question){
        base->cluster.id, {base->created_ms, t->at_ms + SETTLE_MS}, t->at_ms};
    j->io.survey = &t->survey;
    j->phase = "reading the list of archived commit logs";
    if (job_has_failed(j))
        t->then(j);
    else
        survey(j);
}

/* An older base serves too, so one that cannot be read is passed over. */
static void listed(struct job *j)
{
    struct restore_time *t = j->prelude;
    const char *asked = j->io.tag;
    (void)job_has_failed(j);
    j->io.tag = NULL;
    j->io.manifest = t->manifest;
    catalog_for_each (b, t->catalog) {
        if (catalog_is_base_of(b, b->head.cluster.id) &&
            b->head.finished_ms <= t->at_ms - BASE_MARGIN_MS &&
            (asked == NULL || strcmp(asked, b->tag) == 0))
            j->io.tag = b->tag;
    }
    if (j->io.tag == NULL)
        job_fail(j, ERR_NOT_FOUND,
                 "%s has no base%s%s of a continuous backup that ended before %s: nodetool "
                 "listbackups shows the times that can be restored",
                 j->io.place.location, asked ? " " : "", asked ? asked : "",
                 restore_time_text(j->arena, t->at_ms - BASE_MARGIN_MS));
    if (j->err != OK)
        t->then(j);
    else
        job_do(j, IO_OPEN, NULL, base_opened);
}

void restore_time_open(struct restore_time *t, struct job *j, job_function *then)
{
    j->prelude = t;
    t->then = then;
    j->io.catalog = t->catalog;
    job_do(j, IO_CATALOG, "starting", listed);
}

/* --- Checks ----------------------------------------------------------------------------------- */

static void check_keyspace(const struct restore_time *t, struct job *j, const struct keyspace *ks)
{
    if (!ks->durable_writes)
        job_warn(j, "%.*s has durable_writes = false, so its rows are those of the base backup %s",
                 BYTES_FMT(ks->name), j->io.tag);
    for (size_t i = 0; i < t->survey.gaps_count; i++) {
        const struct archive_gap *gap = &t->survey.gaps[i];
        if (!bytes_equal_str(ks->name, gap->keyspace))
            continue;
        const char *from = restore_time_text(j->arena, gap->span.from_ms),
                   *to = restore_time_text(j->arena, gap->span.to_ms);
        if (gap->is_total)
            job_fail(j, ERR_NOT_FOUND,
                     "for a part of %.*s, no replica's commit log is archived from %s to %s: "
                     "nodetool listbackups shows the times that can be restored",
                     BYTES_FMT(ks->name), from, to);
        else
            job_warn(
                j,
                "for a part of %.*s, the commit logs of most replicas are not archived from %s "
                "to %s, so writes of that time may be missing",
                BYTES_FMT(ks->name), from, to);
    }
}

void restore_time_check_gaps(const struct restore_time *t, struct job *j,
                             const struct restore_plan *p)
{
    const struct keyspace *last = NULL;
    for (size_t i = 0; i < p->count; i++) {
        const struct table *table = p->targets[i].was;
        if (table->ks != last)
            check_keyspace(t, j, last = table->ks);
    }
}

static void check_next(struct job *j);

static void table_read(struct admin_request *r)
{
    struct job *j = r->state;
    struct restore_time *t = j->prelude;
    const struct message_admin *m = &r->answers[0];
    const char *name = t->plan->targets[t->table++].table.name;
    if (m->head.err != OK)
        job_fail(j, ERR_UNAVAILABLE, "cannot check that %s is empty: %.*s", name,
                 BYTES_FMT(m->fail.message));
    else if (t->read.rows.n)
        job_fail(j, ERR_ALREADY_EXISTS,
                 "%s has rows or tombstones, which would win over the restored rows: restore it "
                 "under another name with --into, or TRUNCATE it first",
                 name);
    check_next(j);
}

static void check_next(struct job *j)
{
    static const struct backup_range all = {{INT64_MIN}, {INT64_MAX}};
    struct restore_time *t = j->prelude;
    for (; !job_has_failed(j) && t->table < t->plan->count; t->table++) {
        const struct table *table = admin_find_table(j->admin->control->view->schema,
                                                     t->plan->targets[t->table].table.name);
        if (table == NULL || !backup_takes_table(table))
            continue;
        backup_read_free(&t->read);
        t->read = (struct backup_read){.table = table->id,
                                       .cl = j->cl == CL_ANY ? CL_ONE : (uint16_t)j->cl,
                                       .keeps_tombstones = true,
                                       .ranges = &all,
                                       .ranges_count = 1};
        admin_ask_shard(j->request, 0, ADMIN_BACKUP_READ, NULL, table_read);
        j->request->answers[0].data = bytes_of(&t->read, sizeof t->read);
        return;
    }
    t->then(j);
}

void restore_time_check_empty(struct restore_time *t, struct job *j, const struct restore_plan *p,
                              job_function *then)
{
    t->plan = p;
    t->then = then;
    j->phase = "checking that the tables are empty";
    check_next(j);
}

/* --- The replay ------------------------------------------------------------------------------- */

static void check_columns(struct job *j, const struct restore_target *t)
{
    for (uint16_t i = 0; i < t->was->columns_count; i++)
        if (t->map.columns[t->was->columns[i].id] == 0)
            job_fail(j, ERR_INVALID,
                     "%s lacks the column %.*s that it had at that time: drop the table first, or "
                     "use --into",
                     t->table.name, BYTES_FMT(t->was->columns[i].name));
}

struct feed_source restore_time_replay(const struct restore_time *t, struct job *j,
                                       const struct restore_plan *p)
{
    struct replay_target *targets = arena_array(j->arena, struct replay_target, p->count);
    for (size_t i = 0; i < p->count; i++) {
        const struct restore_target *to = &p->targets[i];
        check_columns(j, to);
        targets[i] = (struct replay_target){.source_id = uuid_text(to->was->id.b, j->arena),
                                            .incarnation = to->was->incarnation,
                                            .is_transactional = table_is_transactional(to->was),
                                            .table = to->table,
                                            .map = to->map};
    }
    struct feed_source replay = feed_source_of_archive(&t->survey);
    replay.work.replay.targets = targets;
    replay.work.replay.targets_count = p->count;
    return replay;
}
