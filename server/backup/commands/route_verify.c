/* nodetool verifybackup: has the nodes read and decode every piece of one backup, or of all and
 * of their archives. A piece that several backups share is read once, unless it is bad. */
#include "server/admin/route_tools.h"
#include "server/backup/commands/feed.h"
#include "server/backup/commands/restore_plan.h"
#include "server/backup/documents/restorable.h"

enum { PROBLEMS_MAX = 1000 };

struct verifying {
    struct catalog catalog;
    /* The job goes through the catalog twice: for the backups, and then for the archives. */
    size_t next;
    json_t *reports;
    size_t problems_count; /* of all backups */
    struct name_set intact;
    bool has_bad_pieces;

    /* The backup or archive that is being read. */
    struct report {
        const char *tag; /* NULL: there is none */
        const char *unreadable;
        uint64_t files, problems_count;
        json_t *problems;
    } report;
    struct manifest manifest;
    struct survey survey;
    struct feed feed;
};

static void add_problem(struct job *j, const char *table, struct bytes problem)
{
    struct verifying *x = j->state;
    x->report.problems_count++;
    if (x->problems_count++ < PROBLEMS_MAX)
        json_array_append_new(x->report.problems,
                              json_pack("{s:s*,s:o}", "table", table, "problem", json_of(problem)));
}

static void begin_report(struct verifying *x, const char *tag)
{
    x->report = (struct report){.tag = tag, .problems = json_array()};
}

static void end_report(struct verifying *x)
{
    const struct report *p = &x->report;
    if (p->tag)
        json_array_append_new(x->reports,
                              json_pack("{s:o,s:o*,s:I,s:I,s:o}", "tag", json_of(bytes_str(p->tag)),
                                        "unreadable",
                                        p->unreadable ? json_of(bytes_str(p->unreadable)) : NULL,
                                        "files", (json_int_t)p->files, "problems_count",
                                        (json_int_t)p->problems_count, "problems", p->problems));
    x->report = (struct report){0};
}

/* Other errors say nothing about the backup, and fail the job. */
static void note_damage(struct job *j, const char *table)
{
    if (!backup_is_damage(j->io.err))
        return;
    add_problem(j, table, j->io.fail.message);
    j->io.err = OK;
}

/* --- Pieces ----------------------------------------------------------------------------------- */

static void list_read(struct job *j)
{
    struct verifying *x = j->state;
    note_damage(j, x->feed.sources[x->feed.source].work.table.name);
    job_work(j);
}

static bool prepare(struct job *j)
{
    return feed_add_tasks(&((struct verifying *)j->state)->feed, j, list_read);
}

static const char *problem_of(const struct step_reply *reply, const char *file)
{
    for (size_t i = 0; i < reply->problems_count; i++)
        if (strcmp(reply->problems[i].file, file) == 0)
            return reply->problems[i].text;
    return NULL;
}

static bool take_reply(struct job *j, struct job_task *t, const struct step_reply *reply)
{
    struct verifying *x = j->state;
    bool are_pieces = t->work.kind == STEP_VERIFY;
    const char *name = NULL;
    for (uint64_t i = 0; i < reply->done; i++) {
        const char *problem = problem_of(reply, name = names_next(&t->work.files, name));
        x->has_bad_pieces |= problem && are_pieces;
        if (problem)
            add_problem(j, are_pieces ? t->work.table.name : NULL, bytes_str(problem));
        else if (are_pieces)
            name_set_add(&x->intact, name);
    }
    return feed_take_reply(j, t, reply);
}

/* --- Backups ---------------------------------------------------------------------------------- */

static void read_files(struct job *j, struct feed feed)
{
    struct verifying *x = j->state;
    x->feed = feed;
    x->report.files = feed_total(&feed);
    j->total = (double)x->report.files;
    j->done = 0;
    job_work(j);
}

/* No document names the chunks, so a missing one shows only as a gap. A gap before the newest base
 * costs only old moments, and one that is still open is usually the part that has not been sent
 * yet. */
static void note_gap(struct job *j, const struct archive_gap *gap)
{
    const struct verifying *x = j->state;
    const struct survey_question *q = &x->survey.asked;
    struct restore_scope all = {.catalog = &x->catalog, .cluster = {"", q->cluster_id}};
    bool is_open = restorable_is_open(&x->survey, gap);
    if (is_open &&
        gap->span.from_ms >= x->survey.last_write_ms - restorable_usual_lag_ms(&x->survey))
        return;
    if (gap->is_total) /* a total gap lies within another */
        return;
    struct restore_scope one = restorable_narrow(&all, gap->keyspace, j->arena);
    const struct catalog_entry *base = restorable_base_for(&one, CODEC_TIME_MS_MAX);
    struct bytes text =
        arena_printf(j->arena, "the commit logs of %s from %s to %s are missing", gap->keyspace,
                     backup_time_text(j->arena, gap->span.from_ms),
                     is_open ? "the end" : backup_time_text(j->arena, gap->span.to_ms));
    if (base && base->head.created_ms >= gap->span.to_ms)
        job_warn(j, "%.*s, but there is a later base", BYTES_FMT(text));
    else
        add_problem(j, NULL, text);
}

static void surveyed(struct job *j)
{
    struct verifying *x = j->state;
    struct feed_source *source = arena_new(j->arena, struct feed_source);
    *source = feed_source_of_archive(&x->survey);
    if (j->io.err == OK && restorable_lacks_logs(&x->survey, j->admin->now.wall.us / 1000))
        add_problem(j, NULL, bytes_str("all commit logs are missing"));
    for (size_t i = 0; i < x->survey.gaps_count; i++)
        note_gap(j, &x->survey.gaps[i]);
    note_damage(j, NULL);
    read_files(j, (struct feed){.sources = source, .sources_count = 1});
}

static void verify_archive(struct job *j, const struct catalog_entry *base)
{
    struct verifying *x = j->state;
    begin_report(x, (const char *)arena_printf(j->arena, "archive/%s", base->head.cluster.id).p);
    x->survey.asked = (struct survey_question){.cluster_id = base->head.cluster.id,
                                               .span = {base->head.created_ms, CODEC_TIME_MS_MAX},
                                               .at_ms = CODEC_TIME_MS_MAX};
    j->io.tag = base->tag;
    job_survey(j, &x->survey, surveyed);
}

static void opened(struct job *j)
{
    struct verifying *x = j->state;
    struct manifest *m = &x->manifest;
    struct restore_plan plan = {0};
    if (j->io.err == OK) {
        j->io.err = restore_plan_open(&plan, m, &j->io);
        restore_plan_free(&plan);
    }
    if (j->io.err == ERR_NOT_FOUND && m->version == 0)
        (void)job_has_failed(j); /* there is no such backup */
    note_damage(j, NULL);
    struct feed_source *sources = arena_array(&m->arena, struct feed_source, m->tables_count);
    for (size_t i = 0; i < m->tables_count; i++)
        sources[i] = (struct feed_source){m->tables[i].files,
                                          {.kind = STEP_VERIFY, .table = m->tables[i].table}};
    read_files(j, (struct feed){.sources = sources,
                                .sources_count = m->tables_count,
                                .left_out = &x->intact});
}

static void verify_backup(struct job *j, const char *tag)
{
    struct verifying *x = j->state;
    begin_report(x, tag);
    j->io.tag = tag;
    j->io.manifest = &x->manifest;
    job_do(j, IO_OPEN, "reading files", opened);
}

static void report_unreadable(struct job *j, const struct catalog_entry *b)
{
    struct verifying *x = j->state;
    if (!backup_is_damage(b->err)) {
        job_fall_short(j, "%s could not be verified: %s", b->tag, b->problem);
        return;
    }
    begin_report(x, b->tag);
    x->report.unreadable = b->problem;
    add_problem(j, NULL, bytes_str(b->problem));
    end_report(x);
}

static void answer(struct job *j)
{
    const struct verifying *x = j->state;
    if (j->io.err != OK && x->has_bad_pieces)
        job_warn(j,
                 "the next backup may reuse the damaged files, because the damage could not be "
                 "noted: %.*s",
                 BYTES_FMT(j->io.fail.message));
    job_end(j, json_pack("{s:O}", "backups", x->reports));
}

static void verify_next(struct job *j)
{
    struct verifying *x = j->state;
    const struct catalog *c = &x->catalog;
    end_report(x);
    while (!job_has_failed(j) && x->next < 2 * c->count) {
        bool wants_archive = x->next >= c->count;
        const struct catalog_entry *b = &c->entries[x->next++ % c->count];
        if (wants_archive && b == catalog_oldest_base(c, b->head.cluster.id)) {
            verify_archive(j, b);
            return;
        }
        if (!wants_archive && b->state == BACKUP_COMPLETE) {
            verify_backup(j, b->tag);
            return;
        }
        if (!wants_archive && b->state == BACKUP_UNREADABLE)
            report_unreadable(j, b);
    }
    if (json_array_size(x->reports) == 0 && j->shortfalls == 0)
        job_fail(j, ERR_NOT_FOUND, "there is no backup in %s", j->io.place.location);
    j->io.is_damaged = x->has_bad_pieces;
    /* One intact backup says nothing about the others. */
    if (j->err == OK && (x->has_bad_pieces || (c->count && j->shortfalls == 0)))
        job_do(j, IO_NOTE_DAMAGE, NULL, answer);
    else
        answer(j);
}

static void free_verifying(struct job *j)
{
    struct verifying *x = j->state;
    feed_free(&x->feed);
    name_set_free(&x->intact);
    json_decref(x->reports);
    json_decref(x->report.problems);
    manifest_free(&x->manifest);
    arena_free(&x->catalog.arena);
    arena_free(&x->survey.arena);
}

/* POST {"directory", "tag": or all backups, "key_file"} → {"directory", "backups": [{"tag",
 * "files", "problems_count", "problems": [{"table", "problem"}]}], "nodes", "warnings"} */
void route_verifybackup(struct admin_request *r)
{
    static const struct job_calls calls = {.command = "verifybackup",
                                           .prepare = prepare,
                                           .take_reply = take_reply,
                                           .end_work = verify_next,
                                           .free = free_verifying};
    struct job *j = job_new(r, &calls, sizeof(struct verifying));
    if (j == NULL)
        return;
    struct verifying *x = j->state;
    x->reports = json_array();
    /* Another node may have its own copy at the same path, which says nothing about this one. */
    j->works_alone = !location_scheme(j->io.place.location)->is_shared;
    if (j->io.tag) {
        verify_backup(j, j->io.tag);
    } else {
        j->io.catalog = &x->catalog;
        job_do(j, IO_CATALOG, "starting", verify_next);
    }
}
