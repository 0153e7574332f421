/* nodetool backup. Each table is divided into one task for each node: the token ranges of which
 * that node is the first replica. The pieces therefore do not depend on which node was asked, or on
 * which nodes are up.
 *
 * The job keeps a record, which becomes the manifest in the end (server/backup/FORMAT.md). Its
 * schema is that of the end. Ids of columns are never given again, so it describes all that was
 * read, also of a table that was altered meanwhile. */
#include "cql/types/calendar.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/route_continuous.h"
#include "server/backup/commands/statements.h"
#include "server/backup/commands/step.h"
#include "server/coord/replicas.h"

enum {
    /* The names of a table's pieces move into a list when there are this many, and when the table
     * is complete and has more than the manifest should name itself. */
    LIST_PIECES = 1024,
    INLINE_PIECES_MAX = 32,
    COMMIT_PAUSE_US = 1000 * 1000,
    EPOCH_WAITS_MAX = 60,
};

struct backing {
    json_t *record;
    size_t next;     /* the first table that has no tasks yet */
    size_t unlisted; /* the first table that may still need a list */
    json_t *listed;  /* the table whose list is being written */
    struct mono_us record_due;
    uint32_t epoch_waits;
    json_int_t written, written_bytes;
};

static json_t *tables_of(const struct job *j)
{
    return json_object_get(((const struct backing *)j->state)->record, "tables");
}

static bool was_dropped(const struct job *j, const json_t *table)
{
    return backup_find_table(j->admin->control->view->schema, table) == NULL;
}

/* --- Tasks ------------------------------------------------------------------------------------ */

/* Returns the index of the member that is to read the range which ends at a token. */
static uint32_t owner_of(const struct job *j, const struct view *v, const struct placement *p,
                         struct token to)
{
    uint16_t count;
    const uint16_t *replicas = placement_replicas(p, to, &count);
    for (uint16_t i = 0; i < count; i++)
        if (v->members[replicas[i]].is_local_dc || !level_is_local(j->cl))
            return replicas[i];
    return 0;
}

static void add_range(json_t *ranges, struct token after, struct token to)
{
    json_t *last = json_array_get(ranges, json_array_size(ranges) - 1);
    if (last && json_integer_value(json_array_get(last, 1)) == after.value)
        json_array_set_new(last, 1, json_integer(to.value));
    else
        json_array_append_new(ranges,
                              json_pack("[II]", (json_int_t)after.value, (json_int_t)to.value));
}

/* Returns [{"ranges"}], one for each node that owns some. */
static json_t *divide(const struct job *j, const struct table *t)
{
    const struct view *v = j->admin->control->view;
    const struct placement *p = view_keyspace(v, t->keyspace)->placement;
    json_t *shares = json_array(), **of_member = xcalloc(v->members_count + 1, sizeof *of_member);
    struct token after, to;
    for (uint32_t i = 0; p && i <= p->ring->tokens_count; i++) {
        if (!ring_piece(p->ring, i, &after, &to))
            continue;
        json_t **ranges = &of_member[owner_of(j, v, p, to)];
        if (*ranges == NULL)
            json_array_append_new(shares, json_pack("{s:o}", "ranges", *ranges = json_array()));
        add_range(*ranges, after, to);
    }
    free(of_member);
    return shares;
}

/* Returns which part of the ring a share has still to read. */
static double part_left(const json_t *share)
{
    const json_t *ranges = json_object_get(share, "ranges"),
                 *at = json_object_get(share, "position");
    double tokens = 0;
    for (size_t i = 0; i < json_array_size(ranges); i++) {
        const json_t *range = json_array_get(ranges, i);
        json_int_t after = i == 0 && json_is_object(at)
                               ? number_at(at, "token")
                               : json_integer_value(json_array_get(range, 0));
        tokens += (double)json_integer_value(json_array_get(range, 1)) - (double)after;
    }
    return tokens / 0x1p64;
}

/* A task's step is the very object that stands in the member "left" of its table, so the record is
 * always up to date. */
static void add_tasks(struct job *j, size_t index)
{
    json_t *table = json_array_get(tables_of(j), index), *share;
    const struct table *t = backup_find_table(j->admin->control->view->schema, table);
    size_t i;
    if (t == NULL || json_object_get(table, "left") == NULL)
        json_object_set_new(table, "left", t ? divide(j, t) : json_array());
    j->done++;
    json_array_foreach(json_object_get(table, "left"), i, share)
    {
        json_object_set(share, "table", json_object_get(table, "table"));
        json_object_set(share, "id", json_object_get(table, "id"));
        j->done -= part_left(share);
        job_add_task(j, json_incref(share), index);
    }
}

static bool take_reply(struct job *j, struct job_task *t, const json_t *reply)
{
    struct backing *x = j->state;
    json_t *table = json_array_get(tables_of(j), t->index), *left = json_object_get(table, "left");
    json_t *ranges = json_object_get(reply, "ranges"), *pieces = json_object_get(reply, "pieces");
    j->done += part_left(t->step);
    if (backup_step_are_ranges(ranges) && backup_are_names(pieces)) {
        json_object_set(t->step, "ranges", ranges);
        json_object_set(t->step, "position", json_object_get(reply, "position"));
        json_array_extend(json_object_get(table, "pieces"), pieces);
        add_at(table, "files", (json_int_t)json_array_size(pieces));
        add_at(table, "rows", number_at(reply, "rows"));
        add_at(table, "bytes", number_at(reply, "bytes"));
        x->written = wrapping_sum(x->written, number_at(reply, "written"));
        x->written_bytes = wrapping_sum(x->written_bytes, number_at(reply, "written_bytes"));
    }
    if (json_array_size(json_object_get(t->step, "ranges")) && !was_dropped(j, table)) {
        j->done -= part_left(t->step);
        return false;
    }
    for (size_t i = json_array_size(left); i-- > 0;)
        if (json_array_get(left, i) == t->step)
            json_array_remove(left, i);
    return true;
}

/* --- Lists and the record --------------------------------------------------------------------- */

/* No reply was taken meanwhile, so the list has all of the table's names. */
static void list_stored(struct job *j)
{
    struct backing *x = j->state;
    if (j->io.err == OK) {
        json_array_append_new(json_object_get(x->listed, "lists"), json_string(j->io.name));
        json_array_clear(json_object_get(x->listed, "pieces"));
    }
    job_work(j);
}

static bool store_list(struct job *j)
{
    struct backing *x = j->state;
    for (size_t i = x->unlisted; i < x->next; i++) {
        json_t *table = json_array_get(tables_of(j), i), *pieces = json_object_get(table, "pieces");
        bool is_complete = json_array_size(json_object_get(table, "left")) == 0;
        if (json_array_size(pieces) > (is_complete ? INLINE_PIECES_MAX : LIST_PIECES - 1)) {
            x->listed = table;
            j->io.bytes.n = 0;
            json_put(&j->io.bytes, pieces, JSON_COMPACT);
            job_do(j, IO_PUT, NULL, list_stored);
            return true;
        }
        x->unlisted += is_complete && i == x->unlisted;
    }
    return false;
}

/* The record serves only for resuming, so the backup goes on while the store is away. */
static void recorded(struct job *j)
{
    struct backing *x = j->state;
    x->record_due.us = j->admin->now.mono.us + RECORD_PERIOD_MS * 1000ll;
    if (j->io.err == ERR_TIMED_OUT)
        j->io.err = OK;
    job_work(j);
}

static bool prepare(struct job *j)
{
    struct backing *x = j->state;
    while (job_wants_tasks(j) && x->next < json_array_size(tables_of(j)))
        add_tasks(j, x->next++);
    if (store_list(j))
        return true;
    if (j->admin->now.mono.us < x->record_due.us)
        return false;
    job_do(j, IO_RECORD, NULL, recorded);
    return true;
}

/* --- The end ---------------------------------------------------------------------------------- */

static void stopped(struct job *j)
{
    if (admin_flag(j->request, "continuous") || admin_flag(j->request, "base")) {
        j->why =
            arena_printf(j->arena, "%.*s. The continuous backup is on, and the cluster tries again",
                         BYTES_FMT(j->why));
        job_end(j, NULL);
        return;
    }
    j->why = arena_printf(j->arena,
                          "%.*s. The backup %s is incomplete: nodetool backup --resume "
                          "continues it",
                          BYTES_FMT(j->why), j->io.tag);
    job_end(j, NULL);
}

static void stop(struct job *j)
{
    struct backing *x = j->state;
    json_object_set_new(x->record, "stopped", json_true());
    job_do(j, IO_RECORD, "stopping", stopped);
}

static json_int_t sum_of(const json_t *tables, const char *key)
{
    json_int_t sum = 0;
    for (size_t i = 0; i < json_array_size(tables); i++)
        sum = wrapping_sum(sum, number_at(json_array_get(tables, i), key));
    return sum;
}

static job_function end_work;

static void committed(struct job *j)
{
    const struct backing *x = j->state;
    const json_t *tables = tables_of(j);
    err_t err = j->io.err;
    if (err == ERR_BUSY) {
        j->io.err = OK;
        j->phase = "waiting for the removal of another backup";
        job_pause(j, COMMIT_PAUSE_US, end_work);
    } else if (err == ERR_CORRUPT) {
        job_fail(j, err, "%.*s: make a new backup", BYTES_FMT(j->io.fail.message));
        job_end(j, NULL);
    } else if (err == ERR_ALREADY_EXISTS && job_has_failed(j)) {
        job_end(j, NULL);
    } else if (err != OK && job_has_failed(j)) {
        stop(j);
    } else {
        job_end(j, json_pack("{s:s,s:I,s:I,s:I,s:I,s:I,s:I}", "tag", j->io.tag, "tables",
                             (json_int_t)json_array_size(tables), "rows", sum_of(tables, "rows"),
                             "bytes", sum_of(tables, "bytes"), "pieces", sum_of(tables, "files"),
                             "written", x->written, "written_bytes", x->written_bytes));
    }
}

static bool is_asked(const json_t *asked, struct bytes keyspace)
{
    for (size_t i = 0; i < json_array_size(asked); i++) {
        const char *name = json_string_value(json_array_get(asked, i));
        if (name && bytes_equal_str(keyspace, name))
            return true;
    }
    return json_array_size(asked) == 0;
}

static void describe_schema(struct job *j, const struct view *v)
{
    struct backing *x = j->state;
    struct statements s = {.arena = j->arena, .was = v->schema, .created = json_object()};
    json_t *keyspaces = json_array();
    const struct keyspace *ks;
    const struct restore_statement *statement;
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        if (ks->is_system || ks->is_virtual ||
            !is_asked(json_object_get(x->record, "asked"), ks->name))
            continue;
        json_array_append_new(keyspaces, json_of(ks->name));
        statements_add_keyspace(&s, ks, ks->name);
    }
    json_object_set_new(x->record, "keyspaces", keyspaces);
    json_decref(s.created);
    j->io.cql.n = j->io.schema.n = j->io.roles.n = 0;
    for (size_t i = 0; (statement = statements_at(&s, i)); i++) {
        buf_put_bytes(&j->io.cql, statement->change.statement);
        buf_put_str(&j->io.cql, "\n\n");
    }
    schema_encode(v->schema, &j->io.schema);
    if (v->access)
        access_encode(v->access, &j->io.roles);
}

static void end_work(struct job *j)
{
    struct backing *x = j->state;
    const struct view *v = j->admin->control->view;
    json_t *tables = tables_of(j);
    /* Another node may have read columns of which this one has not heard yet. */
    if (v->epoch < j->epoch && ++x->epoch_waits > EPOCH_WAITS_MAX)
        job_fail(j, ERR_UNAVAILABLE, "this node has not caught up with the schema of the others");
    if (job_has_failed(j)) {
        stop(j);
        return;
    }
    if (v->epoch < j->epoch) {
        job_pause(j, COMMIT_PAUSE_US, end_work);
        return;
    }
    for (size_t i = json_array_size(tables); i-- > 0;)
        if (was_dropped(j, json_array_get(tables, i)))
            json_array_remove(tables, i);
    describe_schema(j, v);
    json_object_set_new(x->record, "finished_ms", json_integer(j->admin->now.wall.us / 1000));
    job_do(j, IO_COMMIT, "checking that all files are there", committed);
}

/* --- The beginning ---------------------------------------------------------------------------- */

static void begun(struct job *j)
{
    struct backing *x = j->state;
    if (j->io.err != OK && job_has_failed(j)) {
        job_end(j, NULL);
        return;
    }
    j->io.json = x->record;
    j->phase = "copying rows";
    j->total = (double)json_array_size(tables_of(j));
    job_set_kind(j, "backup");
    json_object_set(j->common, "keeps_tombstones", json_object_get(x->record, "is_base"));
    recorded(j);
}

static bool has_sound_shares(const json_t *tables)
{
    for (size_t i = 0; i < json_array_size(tables); i++) {
        const json_t *left = json_object_get(json_array_get(tables, i), "left");
        for (size_t k = 0; k < json_array_size(left); k++)
            if (!backup_step_are_ranges(json_object_get(json_array_get(left, k), "ranges")))
                return false;
    }
    return true;
}

/* Tables that were created since the backup began would be restored as empty, so they are added. */
static void add_new_tables(struct job *j)
{
    const struct backing *x = j->state;
    const struct schema *s = j->admin->control->view->schema;
    json_t *tables = tables_of(j), *known = json_object(), *entry;
    const struct table *t;
    size_t i;
    json_array_foreach(tables, i, entry)
    {
        if (!was_dropped(j, entry))
            json_object_set_new(known, text_at(entry, "table"), json_true());
    }
    for (i = 0; (t = schema_next_table(s, NULL, &i));) {
        if (!backup_takes_table(t) || !is_asked(json_object_get(x->record, "asked"), t->keyspace))
            continue;
        const char *name = (const char *)arena_printf(j->arena, "%.*s.%.*s", BYTES_FMT(t->keyspace),
                                                      BYTES_FMT(t->name))
                               .p;
        if (json_object_get(known, name) == NULL)
            json_array_append_new(tables, json_pack("{s:s,s:o,s:I,s:i,s:i,s:i,s:[],s:[]}", "table",
                                                    name, "id", json_of_uuid(&t->id), "incarnation",
                                                    (json_int_t)t->incarnation, "rows", 0, "bytes",
                                                    0, "files", 0, "pieces", "lists"));
    }
    json_decref(known);
}

static void resumed(struct job *j)
{
    struct backing *x = j->state;
    x->record = json_incref(j->io.result);
    const char *level = text_at(x->record, "consistency");
    json_t *cluster = json_of_uuid(&j->admin->control->view->cluster_id);
    bool is_ours = json_equal(cluster, json_object_get(x->record, "cluster_id"));
    json_decref(cluster);
    if (j->io.err == OK && (!is_ours || !has_sound_shares(tables_of(j)) || level == NULL ||
                            !consistency_parse(bytes_str(level), &j->cl)))
        job_fail(j, ERR_INVALID, "the interrupted backup %s is not of this cluster",
                 text_at(x->record, "tag"));
    if (job_has_failed(j)) {
        job_end(j, NULL);
        return;
    }
    j->io.tag = text_at(x->record, "tag");
    j->rows = sum_of(tables_of(j), "rows");
    j->bytes = sum_of(tables_of(j), "bytes");
    add_new_tables(j);
    begun(j);
}

/* "2026-01-31T12.30.59.123Z" */
static const char *tag_of_now(struct job *j)
{
    struct buf b = buf_in(j->arena);
    timestamp_print(j->admin->now.wall.us / 1000, &b);
    for (size_t i = 0; i < b.n; i++)
        if (b.p[i] == ':' || b.p[i] == ' ')
            b.p[i] = '.';
    return arena_cstr(j->arena, buf_bytes(&b));
}

/* A base has tombstones, or else a write that reached a replica late would be replayed although it
 * had been deleted. */
static void begin_anew(struct job *j)
{
    const char *const *keyspaces;
    size_t count = admin_list(j->request, "keyspaces", &keyspaces);
    bool is_base = admin_flag(j->request, "continuous") || admin_flag(j->request, "base");
    struct backing *x = j->state;
    const struct admin *a = j->admin;
    json_t *asked = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(asked, json_string(keyspaces[i]));
    j->io.tag = j->io.tag ? j->io.tag : tag_of_now(j);
    j->io.json = x->record = json_pack(
        "{s:i,s:s,s:I,s:o,s:o,s:o,s:s,s:o,s:[],s:[]}", "version", MANIFEST_VERSION, "tag",
        j->io.tag, "created_ms", (json_int_t)(a->now.wall.us / 1000), "cluster",
        json_of(a->node->cluster_name), "cluster_id", json_of_uuid(&a->control->view->cluster_id),
        "product", json_of(a->node->product_version), "consistency", consistency_name(j->cl),
        "asked", asked, "keyspaces", "tables");
    if (is_base)
        json_object_set_new(x->record, "is_base", json_true());
    j->needs_all = is_base;
    j->io.run = job_new_id(j);
    add_new_tables(j);
    job_do(j, IO_BEGIN, "starting", begun);
}

static void free_backing(struct job *j)
{
    json_decref(((struct backing *)j->state)->record);
}

static bool check_keyspaces(struct admin_request *r, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count && !r->answered; i++) {
        const struct keyspace *ks =
            schema_keyspace(r->admin->control->view->schema, bytes_str(names[i]));
        if (ks == NULL)
            admin_refuse(r, 404, "Keyspace %s does not exist", names[i]);
        else if (ks->is_system || ks->is_virtual)
            admin_refuse(r, 400,
                         "Keyspace %s is a system keyspace: only user tables can be backed up",
                         names[i]);
    }
    return !r->answered;
}

/* POST {"directory", "tag": or the time, "keyspaces": […], "consistency": or QUORUM, "key_file",
 * "resume"; "continuous", "keep", "base_interval"; "base": it is one of a continuous backup} →
 * {"directory", "tag", "tables", "rows", "bytes", "pieces", "written": how many of these were new,
 * "written_bytes", "nodes", "warnings"} */
void route_backup(struct admin_request *r)
{
    static const struct job_calls calls = {.command = "backup",
                                           .prepare = prepare,
                                           .take_reply = take_reply,
                                           .end_work = end_work,
                                           .free = free_backing};
    const char *const *names;
    size_t count = admin_list(r, "keyspaces", &names);
    bool resumes = admin_flag(r, "resume");
    if (resumes && (count || admin_text(r, "consistency"))) {
        admin_refuse(r, 400, "a resumed backup keeps its keyspaces and its consistency level");
        return;
    }
    if (!continuous_check_arguments(r))
        return;
    struct job *j =
        check_keyspaces(r, names, count) ? job_new(r, &calls, sizeof(struct backing)) : NULL;
    if (j == NULL)
        return;
    if (resumes) {
        j->io.run = job_new_id(j);
        job_do(j, IO_RESUME, "starting", resumed);
    } else if (admin_flag(r, "continuous")) {
        continuous_turn_on(j, begin_anew);
    } else {
        begin_anew(j);
    }
}
