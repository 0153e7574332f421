/* nodetool import and refresh: Cassandra's SSTables on this node's machine are read aside
 * (server/backup/files/sstables.h), and the shards write their pieces to all replicas, as they do a
 * backup's (server/backup/rows/backup.h).
 *
 * nodetool asks for the files, and then for one after the other. A request works for about two
 * seconds and says how far it came; the next one goes on there. So the node keeps nothing between
 * two of them, and whoever asks can show progress, and stop. */
#include "cql/data/consistency.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/pace.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_check.h"
#include "server/backup/commands/restore_purges.h"
#include "server/backup/commands/sstable_work.h"
#include "server/backup/rows/backup.h"

enum { WORK_US = 2 * 1000 * 1000 };

static const struct table *take_table(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    const char *keyspace = admin_text(r, "keyspace"), *name = admin_text(r, "table");
    const struct table *t = keyspace && name ? schema_table(control_view(r->admin->control)->schema,
                                                            bytes_str(keyspace), bytes_str(name))
                                             : NULL;
    if (keyspace == NULL || name == NULL)
        admin_refuse(r, 400, "keyspace and table are required");
    else if (t == NULL)
        admin_refuse(r, 404, "Unknown keyspace/cf pair (%s.%s)", keyspace, name);
    else if (!table_traits(t)->takes_imports)
        admin_refuse(r, 400, "%s.%s is %s", keyspace, name, table_traits(t)->phrase);
    else if (d == NULL || d->sstables == NULL)
        admin_refuse(r, 501, "this node cannot read SSTables");
    return r->answered || !permissions_allow_import(r, t) ? NULL : t;
}

static bool is_absolute(struct admin_request *r, const char *path)
{
    if (path == NULL || *path != '/')
        admin_refuse(r, 400, "%s is not an absolute path on the node's machine",
                     path ? path : "that");
    return !r->answered;
}

/* --- Which files there are -------------------------------------------------------------------- */

/* An SSTable knows none of this cluster's deletions, so its oldest write stands for its age. */
static struct restored_copy copy_of(struct admin_request *r, const struct table *t,
                                    int64_t least_timestamp, int64_t began_ms)
{
    int64_t least_ms = least_timestamp / 1000;
    return (struct restored_copy){.table = backup_table_of(t, &r->arena).name,
                                  .source = SOURCE_IMPORT,
                                  .created_ms = least_ms < began_ms ? least_ms : began_ms,
                                  .began_ms = began_ms};
}

struct listing {
    struct sstable_search search;
    struct restored_copy copy;
};

static void free_listing(struct admin_request *r)
{
    struct listing *l = r->state;
    json_decref(l->search.found);
    json_decref(l->search.notes);
    arena_free(&l->search.arena);
}

static void answer_listing(struct admin_request *r)
{
    const struct listing *l = r->state;
    const struct sstable_search *x = &l->search;
    if (x->err != OK)
        admin_refuse_err(r, x->err, x->fail.message);
    else
        admin_answer(r, json_pack("{s:O,s:O,s:o,s:b}", "files", x->found, "notes", x->notes,
                                  "place", json_of(bytes_str(x->place ? x->place : "")), "first",
                                  l->copy.is_first));
}

static err_t check_masks(struct admin_request *r, struct listing *l, struct fail *fail)
{
    const struct table *t =
        admin_find_table(control_view(r->admin->control)->schema, l->copy.table);
    names_for_each (name, &l->search.masked) {
        const struct column *c = t ? table_column(t, bytes_str(name)) : NULL;
        if (c && c->mask == NULL)
            TRY(restore_check_unmasked(r, t, c->name, fail));
    }
    return OK;
}

/* Leftovers are deleted by a second search, so that a refusal changes no file. */
static void check_listing(struct admin_request *r)
{
    struct listing *l = r->state;
    struct fail fail = {.arena = &r->arena};
    if (check_masks(r, l, &fail) != OK ||
        restore_purges_check(r, (struct restored_copies){&l->copy, 1}, &fail) != OK) {
        admin_refuse_err(r, fail.err, fail.message);
    } else if (admin_flag(r, "remove")) {
        json_decref(l->search.found);
        json_decref(l->search.notes);
        l->search.removes_leftovers = true;
        admin_do_aside(r, r->admin->options.driver->sstables->find, &l->search, answer_listing);
    } else {
        answer_listing(r);
    }
}

static void listed(struct admin_request *r)
{
    struct listing *l = r->state;
    if (l->search.err != OK) {
        answer_listing(r);
        return;
    }
    const struct table *t = take_table(r);
    if (t == NULL)
        return;
    l->copy = copy_of(r, t, l->search.least_timestamp, r->admin->now.wall.us / 1000);
    l->copy.is_first = json_array_size(l->search.found) == 0;
    restore_purges_ask(r, (struct restored_copies){&l->copy, 1}, check_listing);
}

/* POST {"keyspace", "table", "directories": […], or none for the table's own, "remove": delete what
 * Cassandra's start would delete, "allow_reappearing_rows", "allow_unmasked_values"} → {"files":
 * [paths of Data.db], "notes": [lines about what is skipped], "place": the table's own directory,
 * "first": see struct restored_copy} */
void route_sstables(struct admin_request *r)
{
    const struct table *t = take_table(r);
    struct listing *l = arena_new(&r->arena, struct listing);
    struct sstable_search *x = &l->search;
    if (t == NULL)
        return;
    x->directories_count = admin_list(r, "directories", &x->directories);
    for (size_t i = 0; i < x->directories_count; i++)
        if (!is_absolute(r, x->directories[i]))
            return;
    const struct admin_options *o = &r->admin->options;
    x->data_directory = o->driver->directory(o->ctx);
    x->keyspace = admin_text(r, "keyspace");
    x->table = admin_text(r, "table");
    x->id = t->id;
    arena_init(&x->arena, 0);
    x->fail.arena = &x->arena;
    r->state = l;
    r->clean_up = free_listing;
    admin_do_aside(r, o->driver->sstables->find, x, listed);
}

static void answer_check(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    if (restore_purges_check(r, (struct restored_copies){r->state, 1}, &fail) != OK)
        buf_put_bytes(&r->body, fail.message);
    admin_answer_text(r, 200, "text/plain");
}

/* GET {"keyspace", "table", "oldest_us"} → why SSTables with writes from that time on are refused,
 * as text. It is empty if they are not. See execute_import_check(). */
void route_canimport(struct admin_request *r)
{
    int64_t oldest_us;
    const struct table *t = take_table(r);
    if (t == NULL || !admin_number(r, "oldest_us", 0, INT64_MIN, INT64_MAX, &oldest_us))
        return;
    struct restored_copy *copy = r->state = arena_new(&r->arena, struct restored_copy);
    *copy = copy_of(r, t, oldest_us, r->admin->now.wall.us / 1000);
    restore_purges_ask(r, (struct restored_copies){copy, 1}, answer_check);
}

/* --- One file --------------------------------------------------------------------------------- */

struct importing {
    struct sstable_work file;
    struct uuid table;
    bool only_checks, removes;
    struct mono_us until;
    uint64_t began_at;
    int64_t began_ms; /* of the import of all files */
    struct backup_write writes[SSTABLE_WORK_PIECES];
    uint16_t shard;
    struct bytes warning;
};

static void do_with_file(struct admin_request *r, enum sstable_task task, admin_route *then)
{
    struct importing *x = r->state;
    x->file.task = task;
    admin_do_aside(r, r->admin->options.driver->sstables->work, &x->file, then);
}

static void closed(struct admin_request *r)
{
    (void)r;
}

static struct restored_copy copy_of_file(struct admin_request *r, const struct table *t)
{
    const struct importing *x = r->state;
    struct restored_copy copy = copy_of(r, t, x->file.least_timestamp, x->began_ms);
    copy.is_first = admin_flag(r, "first");
    return copy;
}

static void report_purges(struct admin_request *r, json_t *answer)
{
    const struct importing *x = r->state;
    const struct table *t = schema_table_by_id(control_view(r->admin->control)->schema, &x->table);
    if (t == NULL || x->only_checks || x->file.position == x->began_at)
        return;
    struct restored_copy copy = copy_of_file(r, t);
    json_object_update_new(
        answer, json_pack("{s:s*,s:s*}", "purged", restore_purges_warning(r, &copy), "outlasted",
                          restore_purges_outlasted(r, t, SOURCE_IMPORT,
                                                   restore_purges_renewed_ms(t, x->began_ms))));
}

/* Answers, unless that is done, and lets the file go. */
static void end(struct admin_request *r, struct bytes problem)
{
    struct importing *x = r->state;
    const struct sstable_work *f = &x->file;
    json_t *answer = json_pack("{s:I,s:I,s:I,s:o,s:o}", "position", (json_int_t)f->position,
                               "length", (json_int_t)f->length, "rows", (json_int_t)f->rows,
                               "problem", json_of(problem), "warning", json_of(x->warning));
    report_purges(r, answer);
    do_with_file(r, SSTABLE_CLOSE, closed);
    if (r->done && !r->answered)
        admin_answer(r, answer);
    else
        json_decref(answer);
}

static void end_well(struct admin_request *r)
{
    end(r, bytes_str(""));
}

static void removed(struct admin_request *r)
{
    struct importing *x = r->state;
    if (x->file.err != OK)
        x->warning = x->file.fail.message;
    end_well(r);
}

static void flushed(struct admin_request *r)
{
    if (r->done && !admin_refuse_failed(r))
        do_with_file(r, SSTABLE_REMOVE, removed);
    else
        end_well(r);
}

static admin_route pieces_read;

static void pieces_written(struct admin_request *r)
{
    struct importing *x = r->state;
    for (uint32_t i = 0; i < r->answers_count; i++) {
        const struct message_admin *m = &r->answers[i];
        const char *warning = json_string_value(json_object_get(m->result, "warning"));
        if (m->head.err == ERR_INVALID) {
            end(r, m->fail.message);
            return;
        }
        if (warning && x->warning.n == 0)
            x->warning = arena_dup(&r->arena, bytes_str(warning));
    }
    bool is_whole = x->file.position == x->file.length;
    bool has_worked = r->admin->now.mono.us > x->until.us && x->file.position > x->began_at;
    if (r->done == NULL || admin_refuse_failed(r) || (has_worked && !is_whole))
        end_well(r);
    else if (!is_whole)
        do_with_file(r, SSTABLE_READ, pieces_read);
    else if (x->removes) /* not before its rows are on the disk, however the log is synced */
        admin_ask_shards(r, ADMIN_FLUSH, NULL, flushed);
    else
        end_well(r);
}

static void write_pieces(struct admin_request *r)
{
    struct importing *x = r->state;
    uint16_t shards[SSTABLE_WORK_PIECES];
    if (r->done == NULL || x->file.err != OK || x->file.pieces_count == 0) {
        end(r, x->file.err != OK ? x->file.fail.message : bytes_str(""));
        return;
    }
    for (uint32_t i = 0; i < x->file.pieces_count; i++)
        shards[i] = x->shard = (uint16_t)((x->shard + 1) % r->admin->node->topology.shards);
    admin_ask(r, shards, x->file.pieces_count, ADMIN_BACKUP_WRITE, NULL, pieces_written);
    for (uint32_t i = 0; i < x->file.pieces_count; i++) {
        x->writes[i] = (struct backup_write){.table = x->table,
                                             .cl = CL_LOCAL_QUORUM,
                                             .rows = buf_bytes(&x->file.pieces[i]),
                                             .only_checks = x->only_checks};
        r->answers[i].data = bytes_of(&x->writes[i], sizeof x->writes[i]);
    }
}

static void pieces_read(struct admin_request *r)
{
    struct importing *x = r->state;
    size_t bytes = 0;
    for (uint32_t i = 0; i < x->file.pieces_count; i++)
        bytes += x->file.pieces[i].n;
    if (r->done == NULL || bytes == 0 || x->file.err != OK || x->only_checks ||
        backup_pace_allows(r, bytes, MONO_NEVER, pieces_read))
        write_pieces(r);
}

/* Tombstones may have been purged since the files were listed. */
static void first_pieces_read(struct admin_request *r)
{
    struct importing *x = r->state;
    const struct table *t = schema_table_by_id(control_view(r->admin->control)->schema, &x->table);
    struct fail fail = {.arena = &r->arena};
    if (t && r->done && x->file.err == OK && x->began_at == 0 && !x->only_checks) {
        struct restored_copy copy = copy_of_file(r, t);
        if (restore_purges_check(r, (struct restored_copies){&copy, 1}, &fail) != OK) {
            admin_refuse_err(r, fail.err, fail.message);
            end_well(r);
            return;
        }
    }
    pieces_read(r);
}

/* POST {"keyspace", "table", "file": the path of a Data.db, "position": where to go on, "verify":
 * check the whole file's checksum first, "check": write nothing, "remove": the files once all is
 * written, "only_file": the import has no other file, "running_ms": since the import began,
 * "first": as the listing has said, "allow_reappearing_rows"} →
 * {"position": reached, "length": at which it ends, "rows": of this request, "problem": why the
 * file cannot be imported, or "", "warning", and possibly "purged" and "outlasted": see
 * restore_purges.h}. What fails in the cluster is an error. */
void route_import(struct admin_request *r)
{
    struct importing *x = arena_new(&r->arena, struct importing);
    int64_t position, running_ms, now_ms = r->admin->now.wall.us / 1000;
    const struct table *t = take_table(r);
    x->file.path = admin_text(r, "file");
    if (t == NULL || !is_absolute(r, x->file.path) ||
        !admin_number(r, "position", 0, 0, INT64_MAX, &position) ||
        !admin_number(r, "running_ms", 0, 0, now_ms, &running_ms))
        return;
    x->table = t->id;
    x->began_ms = now_ms - running_ms;
    x->began_at = x->file.position = (uint64_t)position;
    x->file.verifies = admin_flag(r, "verify");
    x->file.is_only_file = admin_flag(r, "only_file");
    x->only_checks = admin_flag(r, "check");
    x->removes = admin_flag(r, "remove") && !x->only_checks;
    x->until.us = r->admin->now.mono.us + WORK_US;
    x->warning = bytes_str("");
    r->state = x;
    r->goes_on = true;
    do_with_file(r, SSTABLE_READ, first_pieces_read);
}
