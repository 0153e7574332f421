/* nodetool verifybackup: has the nodes read and decode every piece of one backup, or of all and
 * of their archives. A piece that several backups share is read once, unless it is bad. */
#include "server/admin/route_tools.h"
#include "server/backup/commands/feed.h"
#include "server/backup/commands/restore_plan.h"

enum { PROBLEMS_MAX = 1000 };

struct verifying {
    /* [{"tag", "files", "problems_count", "problems": [{"table", "problem"}]}] */
    json_t *backups;
    size_t next;
    json_t *manifest;
    struct feed feed;
    struct name_set intact;
    size_t problems_count; /* of all backups */
};

static void add_problem(struct job *j, const char *table, struct bytes problem)
{
    struct verifying *x = j->state;
    json_t *backup = json_array_get(x->backups, x->next - 1);
    add_at(backup, "problems_count", 1);
    if (x->problems_count++ < PROBLEMS_MAX)
        json_array_append_new(json_object_get(backup, "problems"),
                              json_pack("{s:s*,s:o}", "table", table, "problem", json_of(problem)));
}

/* Other errors say nothing about the backup, and fail the job. */
static void note_damage(struct job *j, const char *table)
{
    if (j->io.err != ERR_CORRUPT && j->io.err != ERR_NOT_FOUND)
        return;
    add_problem(j, table, j->io.fail.message);
    j->io.err = OK;
}

/* --- Pieces ----------------------------------------------------------------------------------- */

static void list_read(struct job *j)
{
    struct verifying *x = j->state;
    feed_take_list(&x->feed, j);
    note_damage(j, text_at(json_array_get(x->feed.tables, x->feed.table), "table"));
    job_work(j);
}

static bool prepare(struct job *j)
{
    return feed_add_tasks(&((struct verifying *)j->state)->feed, j, list_read);
}

static bool take_reply(struct job *j, struct job_task *t, const json_t *reply)
{
    struct verifying *x = j->state;
    const json_t *pieces = json_object_get(t->step, "pieces");
    for (size_t i = 0; i < json_array_size(pieces) && (json_int_t)i < number_at(reply, "done");
         i++) {
        const char *name = json_string_value(json_array_get(pieces, i)),
                   *problem = text_at(json_object_get(reply, "problems"), name);
        if (problem)
            add_problem(j, text_at(t->step, "table"), bytes_str(problem));
        else if (backup_is_digits(name, PIECE_NAME_BYTES))
            name_set_add(&x->intact, name);
    }
    return feed_take_reply(j, t, reply);
}

/* --- Backups ---------------------------------------------------------------------------------- */

static job_function open_next;

static void read_files(struct job *j, json_t *tables, struct name_set *left_out)
{
    struct verifying *x = j->state;
    x->feed = (struct feed){.tables = tables, .left_out = left_out};
    j->total = feed_total(tables);
    j->done = 0;
    add_at(json_array_get(x->backups, x->next - 1), "files", (json_int_t)j->total);
    job_set_kind(j, "verify");
    job_work(j);
}

static void surveyed(struct job *j)
{
    struct verifying *x = j->state;
    json_t *chunks = json_object_get(j->io.result, "chunks");
    note_damage(j, NULL);
    json_decref(x->manifest);
    x->manifest =
        json_pack("[{s:o,s:I,s:{s:s,s:s}}]", "pieces", chunks ? json_incref(chunks) : json_array(),
                  "files", (json_int_t)json_array_size(chunks), "step", "kind", "replay",
                  "cluster_id", j->io.archive.cluster);
    read_files(j, x->manifest, NULL);
}

static void survey(struct job *j, const json_t *base)
{
    int64_t now_ms = j->admin->now.wall.us / 1000;
    j->io.tag = text_at(base, "tag");
    j->io.archive = (struct backup_archive){.cluster = text_at(base, "cluster_id"),
                                            .from_ms = number_at(base, "created_ms"),
                                            .to_ms = now_ms,
                                            .at_ms = now_ms};
    job_do(j, IO_ARCHIVE_SURVEY, "reading the archived commit logs", surveyed);
}

static void opened(struct job *j)
{
    struct verifying *x = j->state;
    struct restore_plan plan = {0};
    if (j->io.err == OK) {
        j->io.err = restore_plan_open(&plan, &j->io, &j->io.fail);
        restore_plan_free(&plan);
    }
    if (j->io.err == ERR_NOT_FOUND && j->io.result == NULL)
        (void)job_has_failed(j); /* there is no such backup */
    note_damage(j, NULL);
    json_decref(x->manifest);
    x->manifest = json_incref(j->io.result);
    json_t *tables = json_object_get(x->manifest, "tables"), *table;
    size_t i;
    json_array_foreach(tables, i, table)
    {
        json_object_set_new(table, "step", json_pack("{s:s}", "table", text_at(table, "table")));
    }
    read_files(j, tables, &x->intact);
}

static void open_next(struct job *j)
{
    struct verifying *x = j->state;
    json_t *backup;
    while (!job_has_failed(j) && (backup = json_array_get(x->backups, x->next++))) {
        j->io.tag = text_at(backup, "tag");
        if (text_at(backup, "unreadable")) {
            add_problem(j, NULL, bytes_str(text_at(backup, "unreadable")));
            continue;
        }
        if (json_object_get(backup, "base"))
            survey(j, json_object_get(backup, "base"));
        else
            job_do(j, IO_OPEN, "reading files", opened);
        return;
    }
    job_end(j, json_pack("{s:O}", "backups", x->backups));
}

static void add_backup(struct job *j, const char *tag, const char *unreadable)
{
    json_array_append_new(((struct verifying *)j->state)->backups,
                          json_pack("{s:s,s:s*,s:i,s:i,s:[]}", "tag", tag, "unreadable", unreadable,
                                    "files", 0, "problems_count", 0, "problems"));
}

/* The archive of a cluster is needed from its oldest base on. */
static void add_archives(struct job *j, const json_t *listed)
{
    json_t *backups = ((struct verifying *)j->state)->backups, *base;
    json_t *bases = backup_oldest_bases(listed);
    size_t i;
    json_array_foreach(bases, i, base)
    {
        const char *cluster = text_at(base, "cluster_id");
        add_backup(j, (const char *)arena_printf(j->arena, "archive/%s", cluster).p, NULL);
        json_object_set(json_array_get(backups, json_array_size(backups) - 1), "base", base);
    }
    json_decref(bases);
}

static void listed(struct job *j)
{
    struct verifying *x = j->state;
    json_t *backup;
    size_t i;
    json_array_foreach(j->io.result, i, backup)
    {
        if (strcmp(text_at(backup, "state"), "complete") == 0 || text_at(backup, "problem"))
            add_backup(j, text_at(backup, "tag"), text_at(backup, "problem"));
    }
    add_archives(j, j->io.result);
    if (!job_has_failed(j) && json_array_size(x->backups) == 0)
        job_fail(j, ERR_NOT_FOUND, "there is no backup in %s", j->io.place.location);
    open_next(j);
}

static void free_verifying(struct job *j)
{
    struct verifying *x = j->state;
    feed_free(&x->feed);
    name_set_free(&x->intact);
    json_decref(x->backups);
    json_decref(x->manifest);
}

/* POST {"directory", "tag": or all backups, "key_file"} → {"directory", "backups": [{"tag",
 * "files", "problems_count", "problems": [{"table", "problem"}]}], "nodes", "warnings"} */
void route_verifybackup(struct admin_request *r)
{
    static const struct job_calls calls = {.command = "verifybackup",
                                           .prepare = prepare,
                                           .take_reply = take_reply,
                                           .end_work = open_next,
                                           .free = free_verifying};
    struct job *j = job_new(r, &calls, sizeof(struct verifying));
    if (j == NULL)
        return;
    ((struct verifying *)j->state)->backups = json_array();
    /* Another node may have its own copy at the same path, which says nothing about this one. */
    j->works_alone = !backup_is_in_s3(j->io.place.location);
    if (j->io.tag) {
        add_backup(j, j->io.tag, NULL);
        open_next(j);
    } else {
        job_do(j, IO_CATALOG, "starting", listed);
    }
}
