/* nodetool restorebackup: opens the backup, checks that all its pieces exist, creates what is
 * missing of the schema, and has the nodes write the pieces. With a time they
 * then replay the archived commit logs (restore_time.h).
 *
 * The location may be read-only, so the job keeps its progress in the node's own state:
 *
 *   {"command": a digest of the backup and the arguments, "created": what the statements create,
 *    while they run, "targets": a digest of the tables that are written, "done": pieces,
 *    "began_ms": when the first of them was written}
 *
 * When the same command is run again after a failure, it goes on from there. */
#include "cql/base/sha256.h"
#include "cql/types/calendar.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/feed.h"
#include "server/backup/commands/restore_time.h"

#define PROGRESS_KEY "backup/restore"

struct restoring {
    json_t *manifest, *progress;
    struct restore_plan plan;
    struct restore_time time; /* at_ms is 0 without one */
    size_t statement;
    json_t *fed; /* the tables of the plan, and the replay */
    struct feed feed;
    struct mono_us progress_due;
    json_int_t replayed; /* rows of the commit logs, counted once for each replica */
    json_int_t omitted;  /* statements that failed, but are not needed for the rows */
};

/* --- Progress --------------------------------------------------------------------------------- */

/* Takes over the reference. */
static json_t *digest_of(json_t *v)
{
    uint8_t digest[SHA256_BYTES];
    struct buf text = {0};
    json_put(&text, v, JSON_COMPACT);
    sha256(buf_bytes(&text), digest);
    buf_free(&text);
    json_decref(v);
    return json_of_hex(bytes_of(digest, sizeof digest));
}

static void load_progress(struct job *j)
{
    struct restoring *x = j->state;
    json_t *command = digest_of(json_pack("[OO]", j->request->args, x->manifest));
    x->progress = job_state_load(j->admin, PROGRESS_KEY);
    if (!json_equal(json_object_get(x->progress, "command"), command)) {
        json_decref(x->progress);
        x->progress = json_pack("{s:O}", "command", command);
    }
    json_decref(command);
}

/* If it cannot be saved, a repeated restore only does more than it needs to. */
static void save_progress(struct job *j)
{
    struct restoring *x = j->state;
    job_state_save(j->admin, PROGRESS_KEY, x->progress);
    x->progress_due.us = j->admin->now.mono.us + RECORD_PERIOD_MS * 1000ll;
}

static void save_position(struct job *j)
{
    struct restoring *x = j->state;
    json_object_set_new(x->progress, "done",
                        json_integer((json_int_t)feed_first_undone(&x->feed, j)));
    save_progress(j);
}

/* Pieces are skipped only if their rows are certainly still there: not after DROP or TRUNCATE, and
 * not after a restart if acknowledged writes may have been unsynced. */
static json_t *digest_of_targets(struct job *j)
{
    const struct restoring *x = j->state;
    const struct control *c = j->admin->control;
    json_t *all = json_array(), *entry;
    size_t i;
    json_array_foreach(x->plan.tables, i, entry)
    {
        json_t *step = json_object_get(entry, "step");
        const struct table *t = backup_find_table(c->view->schema, step);
        bool is_synced = t->ks->durable_writes && c->node->sync_mode != SYNC_PERIODIC;
        json_array_append_new(all, json_pack("[OII]", step, (json_int_t)t->incarnation,
                                             (json_int_t)(is_synced ? 0 : c->options.generation)));
    }
    return digest_of(all);
}

/* --- Rows ------------------------------------------------------------------------------------- */

static void list_read(struct job *j)
{
    struct restoring *x = j->state;
    feed_take_list(&x->feed, j);
    job_work(j);
}

static bool prepare(struct job *j)
{
    struct restoring *x = j->state;
    if (j->admin->now.mono.us >= x->progress_due.us)
        save_position(j);
    return feed_add_tasks(&x->feed, j, list_read);
}

static bool take_reply(struct job *j, struct job_task *t, const json_t *reply)
{
    struct restoring *x = j->state;
    x->replayed = wrapping_sum(x->replayed, number_at(reply, "replayed"));
    return feed_take_reply(j, t, reply);
}

/* See backup_write.renews_deletions. */
static void warn_if_purged(struct job *j, const char *name)
{
    const struct restoring *x = j->state;
    const struct table *t = admin_find_table(j->admin->control->view->schema, name);
    int64_t began_ms = number_at(x->progress, "began_ms"), now_ms = j->admin->now.wall.us / 1000;
    if (t && began_ms < now_ms - TABLE_LOADED_DELETIONS_KEPT_S * 1000ll &&
        began_ms < now_ms - table_grace_us(t) / 1000)
        job_warn(j,
                 "the restore has taken longer than a day and than gc_grace_seconds of %s, so "
                 "deleted rows may have reappeared",
                 name);
}

static void end_work(struct job *j)
{
    struct restoring *x = j->state;
    json_t *entry;
    size_t i;
    if (j->err != OK) {
        save_position(j);
        j->why =
            arena_printf(j->arena, "%.*s. The restore is incomplete: the same command continues it",
                         BYTES_FMT(j->why));
        job_end(j, NULL);
        return;
    }
    json_array_foreach(x->plan.tables, i, entry)
    {
        if (x->time.at_ms)
            warn_if_purged(j, text_at(entry, "into"));
        else if (number_at(entry, "files"))
            snapshot_warn_of_age(j->admin, "backup", number_at(x->manifest, "created_ms"),
                                 text_at(entry, "into"), j->warnings);
    }
    json_object_clear(x->progress);
    save_progress(j);
    job_end(j,
            json_pack("{s:s,s:I,s:I,s:I,s:I,s:I}", "tag", j->io.tag, "tables",
                      (json_int_t)json_array_size(x->plan.tables), "rows", j->rows, "replayed",
                      x->replayed, "skipped", (json_int_t)x->feed.skipped, "omitted", x->omitted));
}

/* The archive may have grown since an earlier attempt, so all of it is replayed again. */
static uint64_t count_skipped(struct job *j)
{
    struct restoring *x = j->state;
    json_t *targets = digest_of_targets(j), *earlier = json_object_get(x->progress, "targets");
    bool goes_on = json_equal(targets, earlier);
    double done = (double)number_at(x->progress, "done"), all = feed_total(x->plan.tables);
    if (earlier && !goes_on && x->time.at_ms) {
        job_fail(j, ERR_ALREADY_EXISTS,
                 "the tables have changed since an interrupted restore: TRUNCATE or drop them, and "
                 "run the command again");
        json_object_clear(x->progress);
        save_progress(j);
    }
    json_object_set_new(x->progress, "targets", targets);
    if (!goes_on)
        json_object_set_new(x->progress, "began_ms", json_integer(j->admin->now.wall.us / 1000));
    return goes_on && done > 0 && all > 0 ? (uint64_t)(done < all ? done : all) : 0;
}

static void begin_rows(struct job *j)
{
    struct restoring *x = j->state;
    restore_plan_map(&x->plan, j);
    x->fed = json_copy(x->plan.tables);
    if (!job_has_failed(j) && x->time.at_ms)
        json_array_append_new(x->fed, restore_time_replay(&x->time, j, &x->plan));
    if (j->err == OK)
        x->feed = (struct feed){.tables = x->fed, .skipped = count_skipped(j)};
    if (j->err != OK) {
        job_end(j, NULL);
        return;
    }
    json_object_del(x->progress, "created");
    j->total = feed_total(x->fed);
    j->done = 0;
    j->phase = "writing rows";
    job_set_kind(j, "restore");
    save_position(j);
    job_work(j);
}

/* --- The schema ------------------------------------------------------------------------------- */

static void run_statement(struct job *j);

static void statement_done(struct admin_request *r)
{
    struct job *j = r->state;
    struct restoring *x = j->state;
    const struct restore_statement *s = statements_at(&x->plan.statements, x->statement++);
    const struct message_admin *m = &r->answers[0];
    err_t err = m->head.err;
    struct bytes why = m->fail.message.n ? m->fail.message : bytes_str(err_text(err));
    if (err != OK && s->purpose && (err == ERR_INVALID || err == ERR_CONFIG)) {
        job_warn(j, "%s could not be restored: %.*s", s->purpose, BYTES_FMT(why));
        x->omitted++;
    } else if (err != OK) {
        job_fail(j, err, "%.*s", BYTES_FMT(why));
    }
    j->done++;
    run_statement(j);
}

static void run_statement(struct job *j)
{
    struct restoring *x = j->state;
    const struct restore_statement *s = statements_at(&x->plan.statements, x->statement);
    if (job_has_failed(j)) {
        job_end(j, NULL);
    } else if (s == NULL) {
        begin_rows(j);
    } else {
        admin_ask_shard(j->request, 0, ADMIN_BACKUP_SCHEMA, NULL, statement_done);
        j->request->answers[0].data = bytes_of(&s->change, sizeof s->change);
    }
}

static void begin_statements(struct job *j)
{
    struct restoring *x = j->state;
    if (!job_has_failed(j)) {
        json_object_set(x->progress, "created", x->plan.statements.created);
        save_progress(j);
    }
    j->phase = "creating the schema";
    while (statements_at(&x->plan.statements, (size_t)j->total))
        j->total++;
    run_statement(j);
}

/* --- The beginning ---------------------------------------------------------------------------- */

/* The rows that an earlier attempt of the same command has written are no obstacle. */
static void checked(struct job *j)
{
    struct restoring *x = j->state;
    if (j->io.err == ERR_CORRUPT || j->io.err == ERR_NOT_FOUND)
        job_fail(j, ERR_CORRUPT, "%.*s, so nothing was restored: see nodetool verifybackup",
                 BYTES_FMT(j->io.fail.message));
    if (x->time.at_ms && json_object_get(x->progress, "targets") == NULL)
        restore_time_check_empty(&x->time, j, x->plan.tables, begin_statements);
    else
        begin_statements(j);
}

static void opened(struct job *j)
{
    struct restoring *x = j->state;
    if (!job_has_failed(j))
        j->io.err = restore_plan_open(&x->plan, &j->io, &j->io.fail);
    if (!job_has_failed(j)) {
        x->manifest = json_incref(j->io.result);
        load_progress(j);
        json_t *created = json_object_get(x->progress, "created");
        restore_plan_make(&x->plan, j, x->manifest,
                          json_is_object(created) ? json_incref(created) : json_object());
    }
    if (j->err == OK && x->time.at_ms)
        restore_time_check_gaps(&x->time, j, &x->plan);
    j->io.json = x->plan.tables;
    if (job_has_failed(j))
        job_end(j, NULL);
    else
        job_do(j, IO_CHECK, "checking that all files are there", checked);
}

/* An older backup is never restored in the place of a damaged one without being asked for. */
static void listed(struct job *j)
{
    json_t *backups = job_has_failed(j) ? NULL : j->io.result, *backup;
    size_t i;
    json_array_foreach(backups, i, backup)
    {
        if (strcmp(text_at(backup, "state"), "complete") == 0)
            j->io.tag = arena_cstr(j->arena, bytes_str(text_at(backup, "tag")));
        else if (text_at(backup, "problem"))
            job_fail(j, ERR_CORRUPT,
                     "%s, so it is not known which backup is the newest: name one with -t",
                     text_at(backup, "problem"));
    }
    if (j->io.tag == NULL)
        job_fail(j, ERR_NOT_FOUND, "there is no backup in %s", j->io.place.location);
    if (j->err != OK)
        job_end(j, NULL);
    else
        job_do(j, IO_OPEN, NULL, opened);
}

static void free_restoring(struct job *j)
{
    struct restoring *x = j->state;
    feed_free(&x->feed);
    restore_plan_free(&x->plan);
    restore_time_free(&x->time);
    json_decref(x->fed);
    json_decref(x->manifest);
    json_decref(x->progress);
}

/* A time without a zone would silently be taken as UTC, and be hours off. */
static bool parse_time(const char *text, int64_t *ms)
{
    const char *clock = strchr(text, ':');
    return clock && strpbrk(clock, "Z+-") && timestamp_parse(bytes_str(text), NULL, ms) && *ms > 0;
}

/* POST {"directory", "tag": or the newest, "keyspaces": [names, or "keyspace.table"],
 * "consistency": or QUORUM, "key_file", "into": a new name, "replication", "roles", "time"} →
 * {"directory", "tag", "tables", "rows", "replayed": rows of the logs, "skipped": pieces that an
 * earlier attempt has written, "omitted": comments, roles or grants that could not be restored,
 * "nodes", "warnings": [texts]} */
void route_restorebackup(struct admin_request *r)
{
    static const struct job_calls calls = {.command = "restorebackup",
                                           .outlives_client = true,
                                           .prepare = prepare,
                                           .take_reply = take_reply,
                                           .end_work = end_work,
                                           .free = free_restoring};
    const char *const *names, *time = admin_text(r, "time");
    int64_t at_ms = 0;
    if (time && !parse_time(time, &at_ms))
        admin_refuse(r, 400, "--time takes a time with its zone, such as 2027-01-05T14:03:00Z");
    else if (at_ms > r->admin->now.wall.us / 1000 + SETTLE_MS)
        admin_refuse(r, 400, "%s is in the future", time);
    else if (admin_text(r, "into") && admin_list(r, "keyspaces", &names) != 1)
        admin_refuse(r, 400, "--into needs exactly one keyspace or table to restore");
    else if (admin_flag(r, "roles") && r->is_restricted)
        admin_refuse(r, 403, "Only superusers can restore roles");
    struct job *j = r->answered ? NULL : job_new(r, &calls, sizeof(struct restoring));
    struct restoring *x = j ? j->state : NULL;
    if (j && (x->time.at_ms = at_ms) != 0)
        restore_time_open(&x->time, j, opened);
    else if (j)
        job_do(j, j->io.tag ? IO_OPEN : IO_CATALOG, "starting", j->io.tag ? opened : listed);
}
