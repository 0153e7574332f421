/* Backups of the cluster: one node asks its shards for all rows of all tables, which they read as a
 * client would, and writes them into a directory; or gives them rows of it to write to all
 * replicas. Files are the driver's (server/backup/files/backups.h), rows the shards'
 * (server/backup/rows/backup.h). A piece is under way at a time, each with the next shard, so that
 * clients feel little of it. Files are written and read aside, as the directory may be a mount that
 * hangs.
 *
 * A manifest: {"version": 1, "created_ms", "cluster", "product", "schema": [{"keyspace",
 * "statement"}], "tables": [{"table": "keyspace.table", "id", "rows", "bytes", "pieces":
 * [names]}]}. Its schema is that of the end, as ids of columns are never given again: so it tells
 * of all that was read, also of a table that was altered meanwhile. */
#include "cql/data/consistency.h"
#include "cql/schema/describe/describe.h"
#include "cql/types/calendar.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/pace.h"
#include "server/backup/rows/backup.h"

enum { TAG_BYTES_MAX = 200, MANIFEST_VERSION = 1 };

static const char *text(const json_t *o, const char *key)
{
    return json_string_value(json_object_get(o, key));
}

static admin_route piece_came, keep_piece, piece_kept, backup_ended, backups_listed, schema_came,
    restore_next, piece_read, write_piece, backup_removed;

static bool is_of_backup(const struct admin_request *r)
{
    admin_route *const own[] = {piece_came,  keep_piece,   piece_kept, backup_ended, backups_listed,
                                schema_came, restore_next, piece_read, write_piece};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        if (r->then == own[i])
            return true;
    return false;
}

/* --- Files ------------------------------------------------------------------------------------ */

/* One thing that is done with files, and what came of it. Only the thread that does it touches it
 * meanwhile. */
struct file_work {
    enum file_task { FILE_PUT, FILE_END, FILE_LIST, FILE_SCHEMA, FILE_GET, FILE_REMOVE } task;
    const struct admin_backups *files;
    const char *directory, *tag;
    const json_t *manifest; /* END */
    struct bytes cql;       /* END */
    struct bytes bytes;     /* PUT: rows; END: the schema; of SCHEMA what was read */
    const char *name;       /* GET: the piece */
    struct buf *rows;       /* GET: what was read */
    char piece[65];         /* PUT */
    bool written;           /* PUT */
    json_t *backups;        /* LIST */
    uint64_t removed;       /* REMOVE */
    err_t err;
    struct fail fail;
    struct arena arena; /* of fail and of what was read */
};

static void do_files(void *arg)
{
    struct file_work *w = arg;
    const struct admin_backups *f = w->files;
    w->err = OK;
    switch (w->task) {
    case FILE_PUT: w->err = f->put(w->directory, w->bytes, w->piece, &w->written, &w->fail); return;
    case FILE_END:
        w->err = f->end(w->directory, w->tag, w->manifest, w->cql, w->bytes, &w->fail);
        return;
    case FILE_LIST: w->backups = f->list(w->directory); return;
    case FILE_SCHEMA:
        w->err = f->schema(w->directory, w->tag, &w->arena, &w->bytes, &w->fail);
        return;
    case FILE_GET: w->err = f->get(w->directory, w->name, w->rows, &w->fail); return;
    case FILE_REMOVE: w->err = f->remove(w->directory, w->tag, &w->removed, &w->fail); return;
    }
}

/* What the task needs is set in w. */
static void start_files(struct admin_request *r, struct file_work *w, enum file_task task,
                        admin_route *then)
{
    w->task = task;
    w->files = r->admin->options.driver->backups;
    arena_free(&w->arena);
    w->fail = (struct fail){.arena = &w->arena};
    admin_do_aside(r, do_files, w, then);
}

/* Whether a backup is being removed, or else made or restored. What nobody waits for any more is at
 * work until its files are. */
static bool is_at_work(const struct admin *a, bool removing)
{
    list_for_each(it, &a->requests)
    {
        const struct admin_request *r = container_of(it, struct admin_request, item);
        if (r->asked.missing && (removing ? r->then == backup_removed : is_of_backup(r)))
            return true;
    }
    return false;
}

/* False after a refusal: pieces that are found now may be gone in a moment. */
static bool begin_work(struct admin_request *r)
{
    bool removing = is_at_work(r->admin, true);
    if (removing)
        admin_refuse(r, 409, "a backup is being removed: try again when that has finished");
    return !removing;
}

/* False after a refusal, as the work has failed, or nobody waits for it any more. */
static bool files_went_well(struct admin_request *r, const struct file_work *w)
{
    if (r->done && w->err != OK)
        admin_refuse_err(r, w->err, w->fail.message);
    return r->done && w->err == OK;
}

/* --- What is asked for ------------------------------------------------------------------------ */

struct asked {
    const char *directory, *tag; /* tag: NULL when not given */
    enum consistency cl;
};

/* False after a refusal. */
static bool take_arguments(struct admin_request *r, struct asked *out)
{
    const struct admin_driver *d = r->admin->options.driver;
    const char *cl = admin_text(r, "consistency");
    out->directory = admin_text(r, "directory");
    out->tag = admin_text(r, "tag");
    out->cl = CL_QUORUM;
    if (d == NULL || d->backups == NULL)
        admin_refuse(r, 501, "this node cannot write backups");
    else if (out->directory == NULL || *out->directory != '/')
        admin_refuse(r, 400, "the directory must be an absolute path on the node's machine");
    else if (out->tag && (*out->tag == 0 || *out->tag == '.' || strchr(out->tag, '/') ||
                          strcmp(out->tag, "pieces") == 0 || strlen(out->tag) > TAG_BYTES_MAX))
        admin_refuse(r, 400, "a tag must not contain /, begin with a dot, or be \"pieces\"");
    else if (cl && !consistency_parse(bytes_str(cl), &out->cl))
        admin_refuse(r, 400, "%s is not a consistency level", cl);
    return !r->answered;
}

static bool is_asked(struct admin_request *r, struct bytes keyspace)
{
    const char *const *names;
    size_t count = admin_list(r, "keyspaces", &names);
    for (size_t i = 0; i < count; i++)
        if (bytes_equal_str(keyspace, names[i]))
            return true;
    return count == 0;
}

static struct bytes keyspace_of(const char *table)
{
    return bytes_of(table, (size_t)(strchr(table, '.') - table));
}

/* What replicas have voted on (cql/schema/rounds.h) is of this cluster, and of now; so are the
 * streams of a log of changes. */
static bool is_users(const struct table *t)
{
    return !t->is_system && !t->is_virtual && !t->is_hidden && !t->is_log;
}

/* --- The schema ------------------------------------------------------------------------------- */

static void add_statement(json_t *list, struct bytes keyspace, struct buf *statement,
                          struct buf *cql)
{
    json_array_append_new(list, json_pack("{s:o,s:o}", "keyspace", json_of(keyspace), "statement",
                                          json_of(buf_bytes(statement))));
    buf_put_bytes(cql, buf_bytes(statement));
    buf_put_str(cql, "\n\n");
    statement->n = 0;
}

static void add_table(const struct table *t, struct buf *b, json_t *list, struct buf *cql)
{
    if (t->is_compact)
        describe_compact_table(t, b);
    else
        describe_table(t, false, b);
    add_statement(list, t->keyspace, b, cql);
    for (size_t i = 0; i < t->indexes_count; i++) {
        describe_index(t, &t->indexes[i], b);
        add_statement(list, t->keyspace, b, cql);
    }
}

/* Each after what it is made of. */
static void add_keyspace(const struct schema *s, const struct keyspace *ks, struct arena *a,
                         json_t *list, struct buf *cql)
{
    size_t types_count;
    const struct user_type **types = describe_types_order(s, ks, a, &types_count);
    const struct user_function *f;
    const struct table *t;
    const struct mview *v;
    struct buf b = buf_in(a);
    describe_keyspace(ks, &b);
    add_statement(list, ks->name, &b, cql);
    for (size_t i = 0; i < types_count; i++) {
        describe_type(types[i], &b);
        add_statement(list, ks->name, &b, cql);
    }
    for (int aggregates = 0; aggregates < 2; aggregates++)
        for (size_t i = 0; (f = schema_next_function(s, ks, &i));)
            if (f->is_aggregate == aggregates) {
                describe_function(f, &b);
                add_statement(list, ks->name, &b, cql);
            }
    for (size_t i = 0; (t = schema_next_table(s, ks, &i));)
        if (is_users(t))
            add_table(t, &b, list, cql);
    for (size_t i = 0; (v = schema_next_view(s, ks, &i));) {
        describe_view(s, v, &b);
        add_statement(list, ks->name, &b, cql);
    }
}

static bool uses_type(const struct table *t, const struct user_type *type)
{
    for (uint16_t i = 0; i < t->columns_count; i++)
        if (type_references_udt(t->columns[i].type, t->keyspace, type->name))
            return true;
    return false;
}

void backup_add_statements(const struct schema *s, const struct table *t, struct arena *a,
                           json_t *list)
{
    size_t count;
    const struct user_type **types = describe_types_order(s, t->ks, a, &count);
    struct buf b = buf_in(a), cql = buf_in(a);
    describe_keyspace(t->ks, &b);
    add_statement(list, t->keyspace, &b, &cql);
    for (size_t i = 0; i < count; i++)
        if (uses_type(t, types[i])) {
            describe_type(types[i], &b);
            add_statement(list, t->keyspace, &b, &cql);
        }
    add_table(t, &b, list, &cql);
}

static json_t *make_statements(struct admin_request *r, struct buf *cql)
{
    const struct schema *s = r->admin->control->view->schema;
    json_t *statements = json_array();
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));)
        if (!ks->is_system && !ks->is_virtual && is_asked(r, ks->name))
            add_keyspace(s, ks, &r->arena, statements, cql);
    return statements;
}

/* --- backup ----------------------------------------------------------------------------------- */

/* r->kept is the manifest. */
struct backing {
    struct asked asked;
    struct file_work work;
    struct buf cql, schema; /* at the end */
    size_t next;            /* of the manifest's tables */
    struct backup_read piece;
    uint16_t shard;
    json_int_t rows, bytes, pieces, written, written_bytes;
};

static json_t *table_at(const struct admin_request *r, size_t i)
{
    return json_array_get(json_object_get(r->kept, "tables"), i);
}

static void ask_piece(struct admin_request *r)
{
    struct backing *x = r->state;
    x->piece.table = text(table_at(r, x->next), "table");
    x->piece.cl = (uint16_t)x->asked.cl;
    x->shard = (uint16_t)((x->shard + 1) % r->admin->node->topology.shards);
    admin_ask_shard(r, x->shard, ADMIN_BACKUP_READ, NULL, piece_came);
    r->answers[0].data = bytes_of(&x->piece, sizeof x->piece);
}

static void add_to(json_t *o, const char *key, json_int_t n)
{
    json_object_set_new(o, key, json_integer(json_integer_value(json_object_get(o, key)) + n));
}

static void next_piece(struct admin_request *r, bool goes_on, bool more);

static void keep_piece(struct admin_request *r)
{
    struct backing *x = r->state;
    x->work.bytes = buf_bytes(&x->piece.rows);
    start_files(r, &x->work, FILE_PUT, piece_kept);
}

static void piece_kept(struct admin_request *r)
{
    struct backing *x = r->state;
    bool well = files_went_well(r, &x->work);
    if (well) {
        json_t *t = table_at(r, x->next);
        json_int_t bytes = (json_int_t)x->piece.rows.n;
        json_array_append_new(json_object_get(t, "pieces"), json_string(x->work.piece));
        add_to(t, "rows", (json_int_t)x->piece.rows_count);
        add_to(t, "bytes", bytes);
        x->rows += (json_int_t)x->piece.rows_count;
        x->bytes += bytes;
        x->pieces++;
        x->written += x->work.written;
        x->written_bytes += x->work.written ? bytes : 0;
    }
    next_piece(r, well, x->piece.more);
}

/* Tables that were dropped meanwhile, and perhaps made again, are no part of it. */
static bool was_dropped(const struct admin_request *r, const json_t *entry)
{
    const char *name = text(entry, "table");
    const struct table *t = schema_table(r->admin->control->view->schema, keyspace_of(name),
                                         bytes_str(strchr(name, '.') + 1));
    json_t *id = t ? json_of_uuid(&t->id) : NULL;
    bool is_it = json_equal(id, json_object_get(entry, "id"));
    json_decref(id);
    return !is_it;
}

static void leave_out_dropped(struct admin_request *r)
{
    json_t *tables = json_object_get(r->kept, "tables");
    for (size_t i = json_array_size(tables); i-- > 0;)
        if (was_dropped(r, json_array_get(tables, i)))
            json_array_remove(tables, i);
}

static void free_backing(struct backing *x)
{
    backup_read_free(&x->piece);
    x->piece = (struct backup_read){0};
    arena_free(&x->work.arena);
}

static void backup_ended(struct admin_request *r)
{
    struct backing *x = r->state;
    if (files_went_well(r, &x->work))
        admin_answer(r, json_pack("{s:s,s:s,s:I,s:I,s:I,s:I,s:I,s:I}", "directory",
                                  x->asked.directory, "tag", x->asked.tag, "tables",
                                  (json_int_t)json_array_size(json_object_get(r->kept, "tables")),
                                  "rows", x->rows, "bytes", x->bytes, "pieces", x->pieces,
                                  "written", x->written, "written_bytes", x->written_bytes));
    free_backing(x);
}

static void end_backup(struct admin_request *r)
{
    struct backing *x = r->state;
    x->cql = x->schema = buf_in(&r->arena);
    leave_out_dropped(r);
    json_object_set_new(r->kept, "schema", make_statements(r, &x->cql));
    schema_encode(r->admin->control->view->schema, &x->schema);
    x->work.tag = x->asked.tag;
    x->work.manifest = r->kept;
    x->work.cql = buf_bytes(&x->cql);
    x->work.bytes = buf_bytes(&x->schema);
    start_files(r, &x->work, FILE_END, backup_ended);
}

static void piece_came(struct admin_request *r)
{
    struct backing *x = r->state;
    bool dropped = was_dropped(r, table_at(r, x->next));
    bool goes_on = r->done && (dropped || !admin_refuse_failed(r));
    if (goes_on && !dropped && x->piece.rows.n)
        backup_pace_take(r, x->piece.rows.n, keep_piece);
    else
        next_piece(r, goes_on, !dropped && x->piece.more);
}

/* more: of the table. */
static void next_piece(struct admin_request *r, bool goes_on, bool more)
{
    struct backing *x = r->state;
    if (!goes_on) {
        free_backing(x);
        return;
    }
    if (!more) {
        backup_read_free(&x->piece);
        x->piece = (struct backup_read){0};
        x->next++;
    }
    if (table_at(r, x->next))
        ask_piece(r);
    else
        end_backup(r);
}

static json_t *make_manifest(struct admin_request *r)
{
    const struct schema *s = r->admin->control->view->schema;
    json_t *tables = json_array();
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        if (is_users(t) && is_asked(r, t->keyspace))
            json_array_append_new(
                tables, json_pack("{s:o,s:o,s:i,s:i,s:[]}", "table",
                                  json_of(arena_printf(&r->arena, "%.*s.%.*s",
                                                       BYTES_FMT(t->keyspace), BYTES_FMT(t->name))),
                                  "id", json_of_uuid(&t->id), "rows", 0, "bytes", 0, "pieces"));
    return json_pack("{s:i,s:I,s:o,s:o,s:o}", "version", MANIFEST_VERSION, "created_ms",
                     (json_int_t)(r->admin->now.wall.us / 1000), "cluster",
                     json_of(r->admin->node->cluster_name), "product",
                     json_of(r->admin->node->product_version), "tables", tables);
}

/* "2026-01-31T12.30.59.123Z" */
static const char *tag_of_now(struct admin_request *r)
{
    struct buf b = buf_in(&r->arena);
    timestamp_print(r->admin->now.wall.us / 1000, &b);
    for (size_t i = 0; i < b.n; i++)
        if (b.p[i] == ':' || b.p[i] == ' ')
            b.p[i] = '.';
    return arena_cstr(&r->arena, buf_bytes(&b));
}

/* POST {"directory", "tag": or the time, "keyspaces": […], "consistency": or QUORUM} →
 * {"directory", "tag", "tables", "rows", "bytes", "pieces", "written": of these, "written_bytes"}:
 * the others were there from a backup before. */
void route_backup(struct admin_request *r)
{
    struct backing *x = arena_new(&r->arena, struct backing);
    const char *const *names;
    if (!take_arguments(r, &x->asked) || !begin_work(r))
        return;
    x->work.directory = x->asked.directory;
    size_t count = admin_list(r, "keyspaces", &names);
    for (size_t i = 0; i < count; i++) {
        const struct keyspace *ks =
            schema_keyspace(r->admin->control->view->schema, bytes_str(names[i]));
        if (ks == NULL || ks->is_system || ks->is_virtual) {
            admin_refuse(r, ks ? 400 : 404,
                         ks ? "Keyspace %s is a system keyspace: only user tables can be backed up"
                            : "Keyspace %s does not exist",
                         names[i]);
            return;
        }
    }
    if (x->asked.tag == NULL)
        x->asked.tag = tag_of_now(r);
    r->kept = make_manifest(r);
    r->state = x;
    r->goes_on = true; /* to free the piece, should nobody wait any more */
    if (table_at(r, 0))
        ask_piece(r);
    else
        end_backup(r);
}

/* --- restorebackup ---------------------------------------------------------------------------- */

/* r->kept is the manifest, without what is not asked for. */
struct restoring_backup {
    struct asked asked;
    struct file_work work;
    struct schema *was;
    size_t statement, table, piece;
    struct backup_schema change;
    struct backup_write write;
    struct buf rows;
    uint16_t shard;
    json_int_t rows_count;
};

static void let_go(struct restoring_backup *x)
{
    arena_free(&x->work.arena);
    buf_free(&x->rows);
    if (x->was)
        schema_unref(x->was);
    x->was = NULL;
}

static void stop(struct admin_request *r, err_t err, struct bytes message)
{
    let_go(r->state);
    if (err != OK)
        admin_refuse_err(r, err, message);
}

static void ask_to_restore(struct admin_request *r, enum admin_call_kind call, struct bytes data)
{
    struct restoring_backup *x = r->state;
    x->shard = (uint16_t)((x->shard + 1) % r->admin->node->topology.shards);
    admin_ask_shard(r, x->shard, call, NULL, restore_next);
    r->answers[0].data = data;
}

/* The next piece into x->rows; false if there is none left. */
static bool find_piece(struct admin_request *r)
{
    struct restoring_backup *x = r->state;
    for (json_t *t; (t = table_at(r, x->table)); x->table++, x->piece = 0)
        if (x->piece < json_array_size(json_object_get(t, "pieces")))
            return true;
    return false;
}

static void write_piece(struct admin_request *r)
{
    struct restoring_backup *x = r->state;
    x->write.rows = buf_bytes(&x->rows);
    if (r->done)
        ask_to_restore(r, ADMIN_BACKUP_WRITE, bytes_of(&x->write, sizeof x->write));
    else
        let_go(x);
}

static void piece_read(struct admin_request *r)
{
    struct restoring_backup *x = r->state;
    if (files_went_well(r, &x->work))
        backup_pace_take(r, x->rows.n, write_piece);
    else
        let_go(x);
}

static void read_piece(struct admin_request *r)
{
    struct restoring_backup *x = r->state;
    const json_t *t = table_at(r, x->table);
    const char *name = text(t, "table");
    x->write = (struct backup_write){.table = name, .cl = (uint16_t)x->asked.cl};
    x->write.was = schema_table(x->was, keyspace_of(name), bytes_str(strchr(name, '.') + 1));
    if (x->write.was == NULL || !is_users(x->write.was)) {
        stop(r, ERR_CORRUPT,
             arena_printf(&r->arena, "the backup's schema does not contain the table %s", name));
        return;
    }
    x->rows.n = 0;
    x->work.rows = &x->rows;
    x->work.name = json_string_value(json_array_get(json_object_get(t, "pieces"), x->piece++));
    start_files(r, &x->work, FILE_GET, piece_read);
}

struct bytes backup_unless_there(struct admin_request *r, const char *statement)
{
    size_t words = strcspn(statement, " ");
    for (bool more = true; more && statement[words];) {
        const char *word = statement + words + 1;
        more = strncmp(word, "MATERIALIZED ", 13) == 0 || strncmp(word, "CUSTOM ", 7) == 0;
        words += 1 + strcspn(word, " ");
    }
    return arena_printf(&r->arena, "%.*s IF NOT EXISTS%s", (int)words, statement,
                        statement + words);
}

static json_t *warnings_of_age(struct admin_request *r)
{
    int64_t created_ms = json_integer_value(json_object_get(r->kept, "created_ms"));
    json_t *warnings = json_array(), *t;
    for (size_t i = 0; (t = table_at(r, i)); i++)
        if (json_array_size(json_object_get(t, "pieces")))
            snapshot_warn_of_age(r->admin, "backup", created_ms, text(t, "table"), warnings);
    return warnings;
}

static void restore_next(struct admin_request *r)
{
    struct restoring_backup *x = r->state;
    if (r->done == NULL || (r->answers_count && admin_refuse_failed(r))) {
        stop(r, OK, BYTES_NULL);
        return;
    }
    x->rows_count += (json_int_t)x->write.rows_count;
    x->write.rows_count = 0;
    const json_t *change = json_array_get(json_object_get(r->kept, "schema"), x->statement);
    if (change) {
        x->statement++;
        x->change.statement = backup_unless_there(r, text(change, "statement"));
        ask_to_restore(r, ADMIN_BACKUP_SCHEMA, bytes_of(&x->change, sizeof x->change));
        return;
    }
    if (!find_piece(r)) {
        let_go(x);
        admin_answer(r, json_pack("{s:s,s:s,s:I,s:I,s:o}", "directory", x->asked.directory, "tag",
                                  x->asked.tag, "tables", (json_int_t)x->table, "rows",
                                  x->rows_count, "warnings", warnings_of_age(r)));
        return;
    }
    read_piece(r);
}

static bool is_table_name(const char *s)
{
    const char *dot = s ? strchr(s, '.') : NULL;
    return dot && dot != s && dot[1];
}

/* Leaves only the keyspaces that are asked for. False: somebody has written something else. */
static bool sift(struct admin_request *r, json_t *manifest)
{
    json_t *schema = json_array(), *tables = json_array(), *v;
    size_t i;
    bool sound = json_integer_value(json_object_get(manifest, "version")) == MANIFEST_VERSION;
    json_array_foreach(json_object_get(manifest, "schema"), i, v)
    {
        sound &= text(v, "keyspace") && text(v, "statement");
        if (sound && is_asked(r, bytes_str(text(v, "keyspace"))))
            json_array_append(schema, v);
    }
    json_array_foreach(json_object_get(manifest, "tables"), i, v)
    {
        sound &= is_table_name(text(v, "table"));
        if (sound && is_asked(r, keyspace_of(text(v, "table"))))
            json_array_append(tables, v);
    }
    r->kept = json_pack("{s:o,s:o,s:I}", "schema", schema, "tables", tables, "created_ms",
                        json_integer_value(json_object_get(manifest, "created_ms")));
    return sound;
}

/* A keyspace that is asked for and not in the backup, or NULL. */
static const char *find_missing(struct admin_request *r)
{
    const char *const *names;
    size_t count = admin_list(r, "keyspaces", &names), k;
    json_t *v;
    for (size_t i = 0; i < count; i++) {
        bool found = false;
        json_array_foreach(json_object_get(r->kept, "schema"), k, v)
        {
            found |= strcmp(text(v, "keyspace"), names[i]) == 0;
        }
        if (!found)
            return names[i];
    }
    return NULL;
}

/* The backup of that tag, or the newest; NULL after a refusal. */
static json_t *find_backup(struct admin_request *r, const json_t *all, struct asked *asked)
{
    json_t *m, *found = NULL;
    size_t i;
    json_array_foreach((json_t *)all, i, m)
    {
        if (asked->tag == NULL || strcmp(text(m, "tag"), asked->tag) == 0)
            found = m;
    }
    if (found == NULL)
        admin_refuse(r, 404, "there is no backup%s%s in %s", asked->tag ? " " : "",
                     asked->tag ? asked->tag : "", asked->directory);
    else
        asked->tag = arena_cstr(&r->arena, bytes_str(text(found, "tag")));
    return found;
}

static void schema_came(struct admin_request *r)
{
    struct restoring_backup *x = r->state;
    if (!files_went_well(r, &x->work)) {
        let_go(x);
        return;
    }
    struct fail fail = {.arena = &r->arena};
    err_t err = schema_decode(x->work.bytes, &x->was, &fail);
    if (err != OK)
        stop(r, err, fail.message);
    else
        restore_next(r);
}

/* False after a refusal. */
static bool choose_backup(struct admin_request *r, const json_t *all)
{
    struct restoring_backup *x = r->state;
    json_t *manifest = find_backup(r, all, &x->asked);
    if (manifest == NULL)
        return false;
    if (!sift(r, manifest)) {
        admin_refuse(r, 409, "%s/%s/manifest.json cannot be read by this version of Helenus",
                     x->asked.directory, x->asked.tag);
        return false;
    }
    const char *missing = find_missing(r);
    if (missing)
        admin_refuse(r, 404, "there is no keyspace %s in %s/%s", missing, x->asked.directory,
                     x->asked.tag);
    return missing == NULL;
}

static void backups_listed(struct admin_request *r)
{
    struct restoring_backup *x = r->state;
    bool chosen = r->done && choose_backup(r, x->work.backups);
    json_decref(x->work.backups);
    if (!chosen) {
        let_go(x);
        return;
    }
    x->work.tag = x->asked.tag;
    start_files(r, &x->work, FILE_SCHEMA, schema_came);
}

/* POST {"directory", "tag": or the newest, "keyspaces": […], "consistency": or QUORUM} →
 * {"directory", "tag", "tables", "rows", "warnings": [texts]}: makes what of the schema is missing,
 * and writes the rows with the timestamps that they had. */
void route_restorebackup(struct admin_request *r)
{
    struct restoring_backup *x = arena_new(&r->arena, struct restoring_backup);
    if (!take_arguments(r, &x->asked) || !begin_work(r))
        return;
    x->work.directory = x->asked.directory;
    r->state = x;
    r->goes_on = true;
    start_files(r, &x->work, FILE_LIST, backups_listed);
}

/* --- clearbackup ------------------------------------------------------------------------------ */

static void backup_removed(struct admin_request *r)
{
    struct file_work *w = r->state;
    if (files_went_well(r, w))
        admin_answer(r, json_pack("{s:I}", "pieces", (json_int_t)w->removed));
    arena_free(&w->arena);
}

/* POST {"directory", "tag"} → {"pieces": removed, as no other backup has them} */
void route_clearbackup(struct admin_request *r)
{
    struct asked asked;
    struct file_work *w = arena_new(&r->arena, struct file_work);
    if (!take_arguments(r, &asked))
        return;
    if (asked.tag == NULL) {
        admin_refuse(r, 400, "the tag of a backup is required");
        return;
    }
    /* The pieces of a backup that is being made are in no manifest yet. */
    if (is_at_work(r->admin, false)) {
        admin_refuse(r, 409,
                     "a backup or restore is running and needs the backup's files: try again when "
                     "it has finished");
        return;
    }
    w->directory = asked.directory;
    w->tag = asked.tag;
    r->state = w;
    r->goes_on = true;
    start_files(r, w, FILE_REMOVE, backup_removed);
}
