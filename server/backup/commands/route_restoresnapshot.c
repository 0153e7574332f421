/* nodetool restoresnapshot: creates the tables that are missing, and has each shard write its part
 * of the snapshot back. */
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/route_snapshot.h"
#include "server/backup/commands/statements.h"

/* r->kept: {"manifests": […], "tables": [names that were restored], "warnings": […], "made":
 * [names], "created": of the statements} */
struct restoring {
    size_t next, statement;       /* of the manifests, and of the statements */
    struct statements statements; /* that make the missing tables */
    json_int_t rows;
};

void snapshot_warn_of_age(const struct admin *a, const char *what, int64_t created_ms,
                          const char *table, json_t *warnings)
{
    const char *dot = strchr(table, '.');
    const struct table *t = schema_table(
        a->control->view->schema, bytes_of(table, (size_t)(dot - table)), bytes_str(dot + 1));
    if (t == NULL || t->options.tombstone_gc.mode == TOMBSTONE_GC_DISABLED)
        return;
    long long grace_s = t->options.gc_grace_seconds;
    if (t->options.tombstone_gc.mode == TOMBSTONE_GC_IMMEDIATE)
        json_array_append_new(
            warnings, json_sprintf("%s keeps no tombstones (tombstone_gc is immediate), so rows "
                                   "that were deleted since the %s was made may have reappeared",
                                   table, what));
    else if (created_ms <= a->now.wall.us / 1000 - grace_s * 1000)
        json_array_append_new(
            warnings, json_sprintf("the %s is older than gc_grace_seconds of %s (%lld), so rows "
                                   "that were deleted since it was made may have reappeared",
                                   what, table, grace_s));
}

/* Notes what makes a table that is not there, by the snapshot's schema, which is read into *was
 * unless it has been. False after a refusal. */
static bool note_missing(struct admin_request *r, const json_t *m, const char *name,
                         struct schema **was)
{
    struct fail fail = {.arena = &r->arena};
    struct bytes bytes = BYTES_NULL;
    err_t err =
        *was ? OK : files(r)->schema(ctx_of(r), text_at(m, "directory"), &r->arena, &bytes, &fail);
    if (err == OK && *was == NULL)
        err = schema_decode(bytes, was, &fail);
    if (err != OK) {
        admin_refuse_err(r, err, fail.message);
        return false;
    }
    const char *dot = strchr(name, '.');
    const struct table *t =
        schema_table(*was, bytes_of(name, (size_t)(dot - name)), bytes_str(dot + 1));
    if (t == NULL || t->is_system || t->is_hidden) {
        admin_refuse(r, 404, "table %s does not exist, and %s does not contain its definition",
                     name, text_at(m, "directory"));
        return false;
    }
    struct statements *s = &((struct restoring *)r->state)->statements;
    s->was = *was;
    statements_add_table(s, t, t->keyspace, t->name);
    json_array_append_new(json_object_get(r->kept, "made"), json_string(name));
    return true;
}

/* The tables of a manifest that are wanted; NULL after a refusal. */
static json_t *tables_to_restore(struct admin_request *r, const json_t *m)
{
    const struct schema *s = r->admin->control->view->schema;
    const struct topology *now = &r->admin->node->topology;
    json_t *list = json_array(), *t;
    struct schema *was = NULL;
    size_t i;
    json_int_t version = number_at(m, "version");
    if (version != SNAPSHOT_WITHOUT_DUMPS && version != SNAPSHOT_WITH_DUMPS)
        admin_refuse(r, 409, "%s has version %lld of the format, which this program cannot read",
                     text_at(m, "directory"), (long long)version);
    else if (number_at(m, "shards") != now->shards || number_at(m, "ignore_msb") != now->ignore_msb)
        admin_refuse(r, 409,
                     "%s was made by a node with a different shard layout: this node has %u shards "
                     "and ignores %u token bits",
                     text_at(m, "directory"), now->shards, now->ignore_msb);
    if (r->answered) {
        json_decref(list);
        return NULL;
    }
    json_array_foreach(json_object_get(m, "tables"), i, t)
    {
        const char *name = text_at(t, "table"), *dot = strchr(name, '.');
        if (!snapshot_is_asked(r, name))
            continue;
        if (schema_table(s, bytes_of(name, (size_t)(dot - name)), bytes_str(dot + 1)) == NULL &&
            !note_missing(r, m, name, &was)) {
            json_decref(list);
            list = NULL;
            break;
        }
        if (json_array_size(json_object_get(t, "shards")) == 0)
            continue;
        json_t *entry =
            json_pack("{s:s,s:O,s:O*}", "table", name, "shards", json_object_get(t, "shards"),
                      "dumped", json_object_get(t, "dumped"));
        if (!json_is_true(json_object_get(m, "kept")))
            json_object_set(entry, "directory", json_object_get(m, "directory"));
        json_array_append_new(list, entry);
    }
    if (was)
        schema_unref(was);
    return list;
}

static void restore_next(struct admin_request *r);

static void restored(struct admin_request *r)
{
    struct restoring *x = r->state;
    if (admin_refuse_failed(r))
        return;
    x->rows += admin_sum(r, "rows");
    x->next++;
    restore_next(r);
}

static void restore_next(struct admin_request *r)
{
    const struct restoring *x = r->state;
    const json_t *m = json_array_get(json_object_get(r->kept, "manifests"), x->next);
    struct fail fail = {.arena = &r->arena};
    struct bytes schema;
    if (m == NULL) {
        admin_answer(r, json_pack("{s:O,s:O,s:I,s:O}", "made", json_object_get(r->kept, "made"),
                                  "tables", json_object_get(r->kept, "tables"), "rows", x->rows,
                                  "warnings", json_object_get(r->kept, "warnings")));
        return;
    }
    err_t err = files(r)->schema(ctx_of(r), text_at(m, "directory"), &r->arena, &schema, &fail);
    if (err != OK) {
        admin_refuse_err(r, err, fail.message);
        return;
    }
    admin_ask_shards(r, ADMIN_RESTORE,
                     json_pack("{s:o,s:O}", "schema", json_of_hex(schema), "tables",
                               json_object_get(m, "wanted")),
                     restored);
}

static void make_next(struct admin_request *r)
{
    struct restoring *x = r->state;
    const struct restore_statement *last = statements_at(&x->statements, x->statement - 1);
    const struct restore_statement *next = statements_at(&x->statements, x->statement++);
    if (last && last->purpose && r->answers[0].head.err != OK)
        json_array_append_new(json_object_get(r->kept, "warnings"),
                              json_sprintf("%s could not be restored", last->purpose));
    else if (last && admin_refuse_failed(r))
        return;
    if (next == NULL) {
        restore_next(r);
        return;
    }
    admin_ask_shard(r, 0, ADMIN_BACKUP_SCHEMA, NULL, make_next);
    r->answers[0].data = bytes_of(&next->change, sizeof next->change);
}

/* Of the snapshots of that tag; false after a refusal. */
static bool find_wanted(struct admin_request *r, const char *tag)
{
    json_t *all = files(r)->list(ctx_of(r)), *m, *t;
    json_t *manifests = json_array(), *names = json_array(), *warnings = json_array();
    size_t i, k;
    bool known = false;
    r->kept = json_pack("{s:o,s:o,s:o,s:[],s:{}}", "manifests", manifests, "tables", names,
                        "warnings", warnings, "made", "created");
    ((struct restoring *)r->state)->statements =
        (struct statements){.arena = &r->arena,
                            .is = r->admin->control->view->schema,
                            .created = json_object_get(r->kept, "created")};
    json_array_foreach(all, i, m)
    {
        if (strcmp(text_at(m, "tag"), tag) != 0)
            continue;
        known = true;
        json_t *wanted = tables_to_restore(r, m);
        if (wanted == NULL)
            break;
        json_array_foreach(wanted, k, t)
        {
            json_array_append(names, json_object_get(t, "table"));
            snapshot_warn_of_age(r->admin, "snapshot", number_at(m, "created_ms"),
                                 text_at(t, "table"), warnings);
        }
        json_object_set_new(m, "wanted", wanted);
        if (json_array_size(wanted))
            json_array_append(manifests, m);
    }
    json_decref(all);
    if (!known)
        admin_refuse(r, 404, "Snapshot %s does not exist", tag);
    return !r->answered;
}

/* POST {"tag", "keyspaces": […], "tables": ["keyspace.table"]} → {"tables": [those of which there
 * was something], "made": [those that were not there], "rows", "warnings": [texts]}: writes what
 * the snapshot has into this node's shards, with the timestamps of then. */
void route_restoresnapshot(struct admin_request *r)
{
    const char *tag = admin_text(r, "tag");
    if (!snapshot_has_files(r))
        return;
    if (tag == NULL) {
        admin_refuse(r, 400, "Specify snapshot name");
        return;
    }
    r->state = arena_new(&r->arena, struct restoring);
    if (find_wanted(r, tag))
        make_next(r);
}
