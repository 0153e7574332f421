/* nodetool restorebackup: chooses a backup (restore_source.h), checks that all its pieces exist,
 * creates what is missing of the schema, and has the nodes write the pieces. For a moment they then
 * replay the archived commit logs.
 *
 * The location may be read-only, so the job keeps its progress in the node's own state. When the
 * same command is run again after a failure, it goes on from there. */
#include "cql/base/base64.h"
#include "cql/base/sha256.h"
#include "cql/schema/expiry.h"
#include "cql/types/calendar.h"
#include "server/admin/admin_priv.h"
#include "server/admin/command_log.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/feed.h"
#include "server/backup/commands/restore_purges.h"
#include "server/backup/commands/restore_replay.h"
#include "server/backup/commands/restore_source.h"

#define PROGRESS_KEY "backup/restore"

struct restoring {
    struct restore_source source;
    struct restore_progress progress;
    struct restore_plan plan;
    struct restored_copies copies; /* those that could bring deleted rows back */
    int64_t began_ms;              /* of this attempt */
    size_t statement;
    struct feed feed;
    bool may_uncover; /* in the reply of any step */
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

static void reset_progress(struct restore_progress *p, const char *command, const char *source)
{
    json_decref(p->created);
    *p = (struct restore_progress){.command = command, .source = source};
}

/* A restore that needs empty tables keeps its choice, because they are no longer empty. Any other
 * chooses again, and may find a newer backup. */
static void load_progress(struct job *j)
{
    struct restoring *x = j->state;
    struct restore_progress *p = &x->progress;
    struct buf args = {0};
    json_t *relevant = json_copy(j->request->args);
    json_object_del(relevant, "consistency");
    json_object_del(relevant, ALLOW_REAPPEARING);
    json_object_del(relevant, "grants");
    json_put(&args, relevant, JSON_COMPACT);
    json_decref(relevant);
    const char *command = digest_of(j, &args);
    if (!job_state_load(j->admin, PROGRESS_KEY, restore_progress_members, j->arena, p) ||
        strcmp(p->command, command) != 0)
        reset_progress(p, command, "");
    if (p->targets && (p->choice.at_ms || x->source.when != RESTORE_DEFAULT))
        x->source.earlier = &p->choice;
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
static const char *digest_of_targets(struct job *j, uint32_t *generation)
{
    const struct restoring *x = j->state;
    const struct control *c = j->admin->control;
    struct buf text = {0};
    for (size_t i = 0; i < x->plan.count; i++) {
        const struct restore_target *target = &x->plan.targets[i];
        const struct table *t = backup_find_table(control_view(c)->schema, &target->table);
        bool is_synced =
            t->ks->durable_writes && control_options(c)->node->sync_mode != SYNC_PERIODIC;
        codec_write(backup_table_members, &target->table, &text);
        codec_write(restore_map_members, &target->map, &text);
        buf_be64(&text, t->incarnation);
        if (!is_synced)
            *generation = control_options(c)->generation;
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

static void warn_of_reappearing(struct job *j, const char *text)
{
    job_warn(j, "%s", text);
    j->shortfalls += !admin_flag(j->request, ALLOW_REAPPEARING);
}

static bool take_reply(struct job *j, struct job_task *t, const struct step_reply *reply)
{
    struct restoring *x = j->state;
    x->replayed += reply->kind == STEP_REPLAY ? reply->rows : 0;
    if (reply->may_uncover && !x->may_uncover)
        warn_of_reappearing(
            j, (const char *)arena_printf(
                   j->arena,
                   "deleted rows may have reappeared, because a restore or an import wrote old "
                   "rows while the base %s was taken, and their tombstones may have been purged. "
                   "To avoid that, name an earlier base with -t, and give --time",
                   j->io.tag)
                   .p);
    x->may_uncover |= reply->may_uncover;
    return feed_take_reply(j, t, reply);
}

static void report_purges(struct job *j)
{
    const struct restoring *x = j->state;
    for (size_t i = 0; x->source.choice.at_ms && i < x->plan.count; i++) {
        const struct restore_target *target = &x->plan.targets[i];
        const struct table *t =
            backup_find_table(control_view(j->admin->control)->schema, &target->table);
        const char *outlasted =
            restore_purges_outlasted(j->request, t, SOURCE_BACKUP, target->renewed_ms);
        if (outlasted)
            job_fall_short(j, "%s", outlasted);
    }
    for (size_t i = 0; i < x->copies.count; i++) {
        const char *warning = restore_purges_warning(j->request, &x->copies.items[i]);
        if (warning)
            warn_of_reappearing(j, warning);
    }
}

static void end_work(struct job *j)
{
    struct restoring *x = j->state;
    if (j->err != OK) {
        save_position(j);
        j->why = arena_printf(
            j->arena,
            "%.*s. The restore is incomplete: the same command continues it, but only on this node",
            BYTES_FMT(j->why));
        job_end(j, NULL);
        return;
    }
    report_purges(j);
    if (x->plan.count && j->bytes + x->feed.skipped == 0)
        restore_source_check_older(&x->source, j);
    job_state_save(j->admin, PROGRESS_KEY, restore_progress_members, NULL);
    const struct manifest_head *head = &x->source.manifest.head;
    job_end(j, json_pack("{s:s,s:s,s:s*,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "tag", j->io.tag, "cluster",
                         head->cluster.name, "cluster_id", head->cluster.id, "created_ms",
                         (json_int_t)head->created_ms, "at_ms", (json_int_t)x->source.choice.at_ms,
                         "tables", (json_int_t)x->plan.count, "rows", (json_int_t)j->rows,
                         "replayed", (json_int_t)x->replayed, "skipped",
                         (json_int_t)x->feed.skipped, "omitted", x->omitted));
}

/* The archive may have grown since an earlier attempt, so all of it is replayed again. */
static uint64_t count_skipped(struct job *j)
{
    struct restoring *x = j->state;
    struct restore_progress *p = &x->progress;
    uint32_t generation = 0;
    const char *targets = digest_of_targets(j, &generation);
    bool are_same = p->targets && strcmp(p->targets, targets) == 0;
    uint64_t all = feed_total(&x->feed),
             done = are_same && p->generation == generation && p->cl == j->cl ? p->done : 0;
    if (!are_same && x->source.earlier && x->source.when == RESTORE_DEFAULT) {
        job_state_save(j->admin, PROGRESS_KEY, restore_progress_members, NULL);
        job_fail(j, ERR_ALREADY_EXISTS,
                 "the tables have changed since an interrupted restore, so it cannot be continued: "
                 "run the command again to start a new one");
    }
    if (!are_same && x->source.earlier)
        job_fail(j, ERR_ALREADY_EXISTS,
                 "the tables have changed since an interrupted restore: TRUNCATE or drop them, and "
                 "run the command again");
    if (!are_same)
        p->began_ms = j->admin->now.wall.us / 1000;
    p->targets = targets;
    p->generation = generation;
    p->cl = j->cl;
    return done < all ? done : all;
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
                                           .at_ms = x->source.choice.at_ms,
                                           .map = p->targets[i].map}};
    x->feed = (struct feed){.sources = sources, .sources_count = p->count};
    x->feed.skipped = count_skipped(j);
    for (size_t i = 0; i < p->count; i++)
        p->targets[i].renewed_ms = restore_purges_renewed_ms(
            backup_find_table(control_view(j->admin->control)->schema, &p->targets[i].table),
            x->progress.began_ms);
    if (x->source.choice.at_ms)
        sources[x->feed.sources_count++] =
            restore_replay_source(&x->source.survey, j, p, x->source.base_schema);
}

static void begin_rows(struct job *j)
{
    struct restoring *x = j->state;
    restore_plan_map(&x->plan, j);
    if (!job_has_failed(j))
        make_feed(j);
    if (job_end_if_failed(j))
        return;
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
    } else if (s->change.about_roles) {
        command_log_access(j->request, s->purpose);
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

static void checked(struct job *j)
{
    if (backup_is_damage(j->io.err))
        job_fail(j, ERR_CORRUPT, "%.*s, so nothing was restored: see nodetool verifybackup",
                 BYTES_FMT(j->io.fail.message));
    begin_statements(j);
}

/* A restore to a given time is meant to undo later deletions. One that goes on soon after an
 * interruption finds its own rows in the tables. */
static void list_copies(struct job *j)
{
    struct restoring *x = j->state;
    int64_t at_ms = x->source.choice.at_ms;
    bool goes_on = x->progress.targets &&
                   x->began_ms - x->progress.began_ms < TABLE_LOADED_DELETIONS_KEPT_S * 1000ll;
    x->copies.items = arena_array(j->arena, struct restored_copy, x->plan.count + 1);
    for (size_t i = 0; x->source.when != RESTORE_AT && i < x->plan.count; i++) {
        const struct restore_target *target = &x->plan.targets[i];
        bool is_replayed = at_ms && target->was->ks->durable_writes;
        if (!is_replayed && x->plan.tables[i].files.count == 0)
            continue;
        struct restored_copy *copy = &x->copies.items[x->copies.count++];
        *copy = (struct restored_copy){.table = target->table.name,
                                       .source = SOURCE_BACKUP,
                                       .created_ms =
                                           is_replayed ? at_ms : x->source.manifest.head.created_ms,
                                       .began_ms = x->began_ms};
        restore_purges_compare(j->request, target->was, copy);
        copy->is_first = goes_on && !copy->is_of_target;
        copy->resumed_ms = copy->is_first ? x->progress.began_ms : 0;
    }
}

static void check_purges(struct admin_request *r)
{
    struct job *j = r->state;
    struct restoring *x = j->state;
    struct fail fail = {.arena = j->arena};
    if (restore_purges_check(r, x->copies, &fail) != OK)
        job_fail(j, fail.err, "%.*s", BYTES_FMT(fail.message));
    j->io.check = (struct io_check){x->plan.tables, x->plan.count};
    if (!job_end_if_failed(j))
        job_do(j, IO_CHECK, "checking that all files are there", checked);
}

static void opened(struct job *j)
{
    struct restoring *x = j->state;
    struct restore_progress *p = &x->progress;
    const char *source = digest_of_source(j, &x->source.manifest);
    if (strcmp(p->source, source) != 0 && x->source.earlier == NULL)
        reset_progress(p, p->command, source);
    else if (strcmp(p->source, source) != 0)
        p->done = 0;
    p->source = source;
    p->choice = x->source.choice;
    p->created = p->created ? p->created : json_object();
    j->io.err = restore_plan_open(&x->plan, &x->source.manifest, &j->io);
    if (job_end_if_failed(j))
        return;
    restore_plan_make(&x->plan, j, json_incref(p->created), &x->source.survey, p->choice.at_ms);
    restore_source_check_keyspaces(&x->source, j, x->plan.was);
    if (j->err == OK && p->choice.at_ms)
        restore_replay_check_gaps(&x->source.survey, j, &x->plan);
    restore_advice_add_to_failure(&x->source, j);
    if (job_end_if_failed(j))
        return;
    list_copies(j);
    restore_purges_ask(j->request, x->copies, check_purges);
}

static void free_restoring(struct job *j)
{
    struct restoring *x = j->state;
    feed_free(&x->feed);
    restore_plan_free(&x->plan);
    restore_source_free(&x->source);
    json_decref(x->progress.created);
}

/* A time without a zone would silently be taken as UTC, and be hours off. */
static bool parse_time(const char *text, int64_t *ms)
{
    const char *clock = strchr(text, ':');
    return clock && strpbrk(clock, "Z+-") && timestamp_parse(bytes_str(text), NULL, ms) && *ms > 0;
}

/* POST {"directory", "tag": or the newest, "keyspaces": [names, or "keyspace.table"],
 * "consistency": or QUORUM, "key_file", "into": a new name, "replication", "roles", "cluster",
 * "time": or "latest", "allow_reappearing_rows", "allow_unmasked_values",
 * "allow_missing_columns", "grants": "backup" or "none"} → {"directory", "tag",
 * "cluster", "cluster_id", "created_ms": when the backup began, "at_ms": the moment or 0, "tables",
 * "rows", "replayed": rows of the logs, "skipped": pieces that an earlier attempt has written,
 * "omitted": comments, roles or grants that could not be restored, "nodes", "warnings": [texts],
 * "shortfalls"} */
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
    enum restore_when when = time == NULL                  ? RESTORE_DEFAULT
                             : strcmp(time, "latest") == 0 ? RESTORE_LATEST
                                                           : RESTORE_AT;
    if (when == RESTORE_AT && !parse_time(time, &at_ms))
        admin_refuse(
            r, 400,
            "--time takes \"latest\", or a time with its zone, such as 2027-01-05T14:03:00Z");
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
    x->source = (struct restore_source){.when = when, .asked_ms = at_ms};
    x->began_ms = r->admin->now.wall.us / 1000;
    load_progress(j);
    restore_source_open(&x->source, j, opened);
}
