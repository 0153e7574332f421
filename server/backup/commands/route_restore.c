/* nodetool restorebackup: opens the backup, checks that all its pieces exist, creates what is
 * missing of the schema, and has the nodes write the pieces. With a time they
 * then replay the archived commit logs (restore_time.h).
 *
 * The location may be read-only, so the job keeps its progress in the node's own state.
 * When the same command is run again after a failure, it goes on from there. */
#include "cql/base/base64.h"
#include "cql/base/sha256.h"
#include "cql/types/calendar.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/feed.h"
#include "server/backup/commands/restore_time.h"
#include "server/backup/documents/progress.h"

#define PROGRESS_KEY "backup/restore"

struct restoring {
    struct catalog catalog;
    struct manifest manifest;
    struct restore_progress progress;
    struct restore_plan plan;
    struct restore_time time; /* at_ms is 0 without one */
    size_t statement;
    struct feed feed;
    struct mono_us progress_due;
    uint64_t replayed;  /* rows of the commit logs, counted once for each replica */
    json_int_t omitted; /* statements that failed, but are not needed for the rows */
};

/* --- Progress --------------------------------------------------------------------------------- */

/* Frees the text. */
static const char *digest_of(struct job *j, struct buf *text)
{
    uint8_t digest[SHA256_BYTES];
    char *digits = arena_array(j->arena, char, base64_digits_for(sizeof digest) + 1);
    sha256(buf_bytes(text), digest);
    buf_free(text);
    base64_encode(BASE64_STANDARD, bytes_of(digest, sizeof digest), digits);
    return digits;
}

static const char *digest_of_source(struct job *j, const struct manifest *m)
{
    struct buf text = {0};
    buf_lstr(&text, m->schema);
    for (size_t i = 0; i < m->tables_count; i++) {
        buf_lstr(&text, buf_bytes(&m->tables[i].files.pieces.packed));
        buf_lstr(&text, buf_bytes(&m->tables[i].files.lists.packed));
    }
    return digest_of(j, &text);
}

static void load_progress(struct job *j)
{
    struct restoring *x = j->state;
    struct restore_progress *p = &x->progress;
    struct buf args = {0};
    json_put(&args, j->request->args, JSON_COMPACT);
    const char *command = digest_of(j, &args), *source = digest_of_source(j, &x->manifest);
    if (job_state_load(j->admin, PROGRESS_KEY, restore_progress_members, j->arena, p) &&
        strcmp(p->command, command) == 0 && strcmp(p->source, source) == 0)
        return;
    json_decref(p->created);
    *p = (struct restore_progress){.command = command, .source = source};
}

static void forget_progress(struct job *j)
{
    job_state_save(j->admin, PROGRESS_KEY, restore_progress_members, NULL);
}

/* If it cannot be saved, a repeated restore only does more than it needs to. */
static void save_progress(struct job *j)
{
    struct restoring *x = j->state;
    job_state_save(j->admin, PROGRESS_KEY, restore_progress_members, &x->progress);
    x->progress_due.us = j->admin->now.mono.us + RECORD_PERIOD_MS * 1000ll;
}

static void save_position(struct job *j)
{
    struct restoring *x = j->state;
    x->progress.done = feed_first_undone(&x->feed, j);
    save_progress(j);
}

/* Pieces are skipped only if their rows are certainly still there: not after DROP or TRUNCATE, and
 * not after a restart if acknowledged writes may have been unsynced. */
static const char *digest_of_targets(struct job *j)
{
    const struct restoring *x = j->state;
    const struct control *c = j->admin->control;
    struct buf text = {0};
    for (size_t i = 0; i < x->plan.count; i++) {
        const struct restore_target *target = &x->plan.targets[i];
        const struct table *t = backup_find_table(c->view->schema, &target->table);
        bool is_synced = t->ks->durable_writes && c->node->sync_mode != SYNC_PERIODIC;
        codec_write(backup_table_members, &target->table, &text);
        codec_write(restore_map_members, &target->map, &text);
        buf_be64(&text, t->incarnation);
        buf_be64(&text, is_synced ? 0 : c->options.generation);
    }
    return digest_of(j, &text);
}

/* --- Rows ------------------------------------------------------------------------------------- */

static bool prepare(struct job *j)
{
    struct restoring *x = j->state;
    if (j->admin->now.mono.us >= x->progress_due.us)
        save_position(j);
    return feed_add_tasks(&x->feed, j, job_work);
}

static bool take_reply(struct job *j, struct job_task *t, const struct step_reply *reply)
{
    struct restoring *x = j->state;
    x->replayed += reply->kind == STEP_REPLAY ? reply->rows : 0;
    return feed_take_reply(j, t, reply);
}

/* See backup_write.renews_deletions. */
static void warn_if_purged(struct job *j, const char *name)
{
    const struct restoring *x = j->state;
    const struct table *t = admin_find_table(j->admin->control->view->schema, name);
    int64_t began_ms = x->progress.began_ms, now_ms = j->admin->now.wall.us / 1000;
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
    if (j->err != OK) {
        save_position(j);
        j->why =
            arena_printf(j->arena, "%.*s. The restore is incomplete: the same command continues it",
                         BYTES_FMT(j->why));
        job_end(j, NULL);
        return;
    }
    for (size_t i = 0; i < x->plan.count; i++) {
        const char *name = x->plan.targets[i].table.name;
        if (x->time.at_ms)
            warn_if_purged(j, name);
        else if (x->plan.tables[i].files.count)
            snapshot_warn_of_age(j->admin, "backup", x->manifest.head.created_ms, name,
                                 j->warnings);
    }
    forget_progress(j);
    job_end(j, json_pack("{s:s,s:I,s:I,s:I,s:I,s:I}", "tag", j->io.tag, "tables",
                         (json_int_t)x->plan.count, "rows", (json_int_t)j->rows, "replayed",
                         (json_int_t)x->replayed, "skipped", (json_int_t)x->feed.skipped, "omitted",
                         x->omitted));
}

/* The archive may have grown since an earlier attempt, so all of it is replayed again. */
static uint64_t count_skipped(struct job *j)
{
    struct restoring *x = j->state;
    struct restore_progress *p = &x->progress;
    const char *targets = digest_of_targets(j);
    uint64_t all = feed_total(&x->feed);
    if (p->targets && strcmp(p->targets, targets) == 0)
        return p->done < all ? p->done : all;
    if (p->targets && x->time.at_ms) {
        job_fail(j, ERR_ALREADY_EXISTS,
                 "the tables have changed since an interrupted restore: TRUNCATE or drop them, and "
                 "run the command again");
        forget_progress(j);
    }
    p->targets = targets;
    p->began_ms = j->admin->now.wall.us / 1000;
    return 0;
}

static void make_feed(struct job *j)
{
    struct restoring *x = j->state;
    const struct restore_plan *p = &x->plan;
    struct feed_source *sources = arena_array(j->arena, struct feed_source, p->count + 1);
    for (size_t i = 0; i < p->count; i++)
        sources[i] = (struct feed_source){p->tables[i].files,
                                          {.kind = STEP_RESTORE,
                                           .table = p->targets[i].table,
                                           .at_ms = x->time.at_ms,
                                           .map = p->targets[i].map}};
    x->feed = (struct feed){.sources = sources, .sources_count = p->count};
    x->feed.skipped = count_skipped(j);
    if (x->time.at_ms)
        sources[x->feed.sources_count++] = restore_time_replay(&x->time, j, p);
}

static void begin_rows(struct job *j)
{
    struct restoring *x = j->state;
    restore_plan_map(&x->plan, j);
    if (!job_has_failed(j))
        make_feed(j);
    if (j->err != OK) {
        job_end(j, NULL);
        return;
    }
    json_decref(x->progress.created);
    x->progress.created = NULL;
    j->total = (double)feed_total(&x->feed);
    j->done = 0;
    j->phase = "writing rows";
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
    if (!job_has_failed(j))
        save_progress(j);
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
    if (x->time.at_ms && x->progress.targets == NULL)
        restore_time_check_empty(&x->time, j, &x->plan, begin_statements);
    else
        begin_statements(j);
}

static void opened(struct job *j)
{
    struct restoring *x = j->state;
    if (!job_has_failed(j))
        j->io.err = restore_plan_open(&x->plan, &x->manifest, &j->io);
    if (!job_has_failed(j)) {
        load_progress(j);
        if (x->progress.created == NULL)
            x->progress.created = json_object();
        restore_plan_make(&x->plan, j, json_incref(x->progress.created));
    }
    if (j->err == OK && x->time.at_ms)
        restore_time_check_gaps(&x->time, j, &x->plan);
    j->io.check = (struct io_check){x->plan.tables, x->plan.count};
    if (job_has_failed(j))
        job_end(j, NULL);
    else
        job_do(j, IO_CHECK, "checking that all files are there", checked);
}

static void open_backup(struct job *j)
{
    j->io.manifest = &((struct restoring *)j->state)->manifest;
    job_do(j, IO_OPEN, "starting", opened);
}

/* An older backup is never restored in the place of a damaged one without being asked for. */
static void listed(struct job *j)
{
    (void)job_has_failed(j);
    catalog_for_each (b, j->io.catalog) {
        if (b->state == BACKUP_COMPLETE)
            j->io.tag = b->tag;
        else if (b->problem)
            job_fail(j, ERR_CORRUPT,
                     "%s, so it is not known which backup is the newest: name one with -t",
                     b->problem);
    }
    if (j->io.tag == NULL)
        job_fail(j, ERR_NOT_FOUND, "there is no backup in %s", j->io.place.location);
    if (j->err != OK)
        job_end(j, NULL);
    else
        open_backup(j);
}

static void free_restoring(struct job *j)
{
    struct restoring *x = j->state;
    feed_free(&x->feed);
    restore_plan_free(&x->plan);
    restore_time_free(&x->time);
    arena_free(&x->catalog.arena);
    manifest_free(&x->manifest);
    json_decref(x->progress.created);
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
    if (j == NULL)
        return;
    struct restoring *x = j->state;
    x->time =
        (struct restore_time){.at_ms = at_ms, .catalog = &x->catalog, .manifest = &x->manifest};
    j->io.catalog = &x->catalog;
    if (at_ms)
        restore_time_open(&x->time, j, opened);
    else if (j->io.tag)
        open_backup(j);
    else
        job_do(j, IO_CATALOG, "starting", listed);
}
