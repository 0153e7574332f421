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
    json_decref(t->base);
    json_decref(t->survey);
    backup_read_free(&t->read);
}

/* --- The base and the archive ----------------------------------------------------------------- */

/* A table that was truncated or created since the base began has all its rows in the log. */
static json_t *entry_of(struct job *j, const struct table *table, const json_t *of_base)
{
    json_t *id = json_of_uuid(&table->id);
    const json_t *entry = json_object_get(of_base, json_string_value(id));
    json_decref(id);
    if (entry && (uint64_t)number_at(entry, "incarnation") == table->incarnation)
        return json_copy((json_t *)entry);
    return json_pack("{s:o,s:[],s:[]}", "table",
                     json_of(arena_printf(j->arena, "%.*s.%.*s", BYTES_FMT(table->keyspace),
                                          BYTES_FMT(table->name))),
                     "pieces", "lists");
}

static err_t make_manifest(struct restore_time *t, struct job *j)
{
    json_t *of_base = json_object(), *tables = json_array(), *entry;
    struct schema *s = NULL;
    const struct table *table;
    size_t i;
    json_array_foreach(json_object_get(t->base, "tables"), i, entry)
    {
        if (text_at(entry, "id"))
            json_object_set(of_base, text_at(entry, "id"), entry);
    }
    err_t err = schema_decode(buf_bytes(&j->io.schema), &s, &j->io.fail);
    for (i = 0; err == OK && (table = schema_next_table(s, NULL, &i));)
        if (backup_takes_table(table))
            json_array_append_new(tables, entry_of(j, table, of_base));
    if (err == OK)
        schema_unref(s);
    json_decref(of_base);
    json_decref(j->io.result);
    j->io.result = json_pack("{s:O,s:o}", "keyspaces", json_object_get(t->survey, "keyspaces"),
                             "tables", tables);
    return err;
}

static bool is_still_being_sent(const struct restore_time *t, const struct job *j)
{
    const json_t *gaps = json_object_get(j->io.result, "gaps");
    for (size_t i = 0; i < json_array_size(gaps); i++)
        if (number_at(json_array_get(gaps, i), "to_ms") == j->io.archive.to_ms)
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
    t->survey = json_incref(j->io.result);
    if (j->err == OK)
        j->io.err = make_manifest(t, j);
    t->then(j);
}

static void survey(struct job *j)
{
    job_do(j, IO_ARCHIVE_SURVEY, NULL, surveyed);
}

static void base_opened(struct job *j)
{
    struct restore_time *t = j->prelude;
    t->base = json_incref(j->io.result);
    j->io.archive = (struct backup_archive){.cluster = text_at(t->base, "cluster_id"),
                                            .from_ms = number_at(t->base, "created_ms"),
                                            .to_ms = t->at_ms + SETTLE_MS,
                                            .at_ms = t->at_ms};
    if (!job_has_failed(j) && !backup_is_archive_name(j->io.archive.cluster))
        job_fail(j, ERR_CORRUPT, "the backup %s does not name its cluster", j->io.tag);
    j->phase = "reading the list of archived commit logs";
    if (j->err != OK)
        t->then(j);
    else
        survey(j);
}

/* An older base serves too, so one that cannot be read is passed over. */
static void listed(struct job *j)
{
    struct restore_time *t = j->prelude;
    json_t *backups = job_has_failed(j) ? NULL : j->io.result, *b;
    const char *asked = j->io.tag;
    size_t i;
    j->io.tag = NULL;
    json_array_foreach(backups, i, b)
    {
        if (backup_is_base(b) && number_at(b, "finished_ms") <= t->at_ms - BASE_MARGIN_MS &&
            (asked == NULL || strcmp(asked, text_at(b, "tag")) == 0))
            j->io.tag = arena_cstr(j->arena, bytes_str(text_at(b, "tag")));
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
    job_do(j, IO_CATALOG, "starting", listed);
}

/* --- Checks ----------------------------------------------------------------------------------- */

static void check_keyspace(const struct restore_time *t, struct job *j, const struct keyspace *ks)
{
    const json_t *gaps = json_object_get(t->survey, "gaps");
    if (!ks->durable_writes)
        job_warn(j, "%.*s has durable_writes = false, so its rows are those of the base backup %s",
                 BYTES_FMT(ks->name), j->io.tag);
    for (size_t i = 0; i < json_array_size(gaps); i++) {
        const json_t *gap = json_array_get(gaps, i);
        if (!bytes_equal_str(ks->name, text_at(gap, "keyspace")))
            continue;
        const char *from = restore_time_text(j->arena, number_at(gap, "from_ms")),
                   *to = restore_time_text(j->arena, number_at(gap, "to_ms"));
        if (json_is_true(json_object_get(gap, "is_total")))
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
    for (size_t i = 0; i < json_array_size(p->tables); i++) {
        const struct table *table =
            admin_find_table(p->was, text_at(json_array_get(p->tables, i), "table"));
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
    const char *name = text_at(json_array_get(t->tables, t->table++), "into");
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
    for (const json_t *entry; !job_has_failed(j) && (entry = json_array_get(t->tables, t->table));
         t->table++) {
        const struct table *table =
            admin_find_table(j->admin->control->view->schema, text_at(entry, "into"));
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

void restore_time_check_empty(struct restore_time *t, struct job *j, const json_t *tables,
                              job_function *then)
{
    t->tables = tables;
    t->then = then;
    j->phase = "checking that the tables are empty";
    check_next(j);
}

/* --- The replay ------------------------------------------------------------------------------- */

static void check_columns(struct job *j, const struct table *was, const json_t *step)
{
    const json_t *columns = json_object_get(json_object_get(step, "map"), "columns");
    for (uint16_t i = 0; i < was->columns_count; i++)
        if (json_integer_value(json_array_get(columns, was->columns[i].id)) == 0)
            job_fail(j, ERR_INVALID,
                     "%s lacks the column %.*s that it had at that time: drop the table first, or "
                     "use --into",
                     text_at(step, "table"), BYTES_FMT(was->columns[i].name));
}

json_t *restore_time_replay(const struct restore_time *t, struct job *j,
                            const struct restore_plan *p)
{
    json_t *targets = json_object(), *chunks = json_object_get(t->survey, "chunks"), *entry;
    size_t i;
    json_array_foreach(p->tables, i, entry)
    {
        const struct table *was = admin_find_table(p->was, text_at(entry, "table"));
        json_t *target = json_copy(json_object_get(entry, "step")), *id = json_of_uuid(&was->id);
        check_columns(j, was, target);
        json_object_set_new(json_object_get(entry, "step"), "at_ms", json_integer(t->at_ms));
        json_object_set_new(target, "incarnation", json_integer((json_int_t)was->incarnation));
        json_object_set_new(target, "is_transactional", json_boolean(table_is_transactional(was)));
        json_object_set_new(targets, json_string_value(id), target);
        json_decref(id);
    }
    return json_pack("{s:O,s:[],s:I,s:{s:s,s:s,s:s,s:I,s:o}}", "pieces", chunks, "lists", "files",
                     (json_int_t)json_array_size(chunks), "step", "kind", "replay", "table",
                     "the commit log", "cluster_id", j->io.archive.cluster, "at_ms",
                     (json_int_t)t->at_ms, "targets", targets);
}
