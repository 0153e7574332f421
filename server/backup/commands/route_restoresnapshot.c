/* nodetool restoresnapshot: creates the tables that are missing, and has each shard write its part
 * of the snapshot back. */
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_check.h"
#include "server/backup/commands/route_snapshot.h"
#include "server/backup/commands/statements.h"

/* r->kept: {"manifests": […], "tables": [names that were restored], "warnings": […], "made":
 * [names], "created": of the statements, "found": the wanted tables and their keyspaces, as
 * keys} */
struct restoring {
    size_t next, statement;       /* of the manifests, and of the statements */
    struct statements statements; /* that make the missing tables */
    json_int_t rows;
    uint32_t shortfalls; /* things that are not restored, each of which has a warning */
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

/* Checks a wanted table of the manifest, and notes the statements that create it if it is missing.
 * The snapshot's schema is read into *was unless it has been. */
static err_t plan_table(struct admin_request *r, const json_t *m, const char *name,
                        struct schema **was, struct fail *fail)
{
    struct restoring *x = r->state;
    json_t *found = json_object_get(r->kept, "found");
    if (*was == NULL) {
        struct bytes bytes;
        TRY(files(r)->schema(ctx_of(r), text_at(m, "directory"), &r->arena, &bytes, fail));
        TRY(schema_decode(bytes, was, fail));
    }
    const struct table *t = admin_find_table(*was, name);
    bool exists = admin_find_table(x->statements.is, name) != NULL;
    if (t == NULL || (!exists && (t->is_system || t->is_hidden)))
        return fail_set(fail, ERR_NOT_FOUND, "%s does not contain the definition of the table %s",
                        text_at(m, "directory"), name);
    TRY(restore_check_table(r, t, name, json_object_get(r->kept, "warnings"), &x->shortfalls,
                            fail));
    json_object_set_new(found, name, json_true());
    json_object_set_new(found, arena_cstr(&r->arena, t->keyspace), json_true());
    if (exists)
        return OK;
    x->statements.was = *was;
    statements_add_table(&x->statements, t, t->keyspace, t->name);
    statements_add_views(&x->statements, t, t->keyspace);
    json_array_append_new(json_object_get(r->kept, "made"), json_string(name));
    return OK;
}

/* The tables of a manifest that are wanted; NULL after a refusal. */
static json_t *tables_to_restore(struct admin_request *r, const json_t *m)
{
    struct fail fail = {.arena = &r->arena};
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
        const char *name = text_at(t, "table");
        if (!snapshot_is_asked(r, name))
            continue;
        err_t err = plan_table(r, m, name, &was, &fail);
        if (err != OK) {
            admin_refuse_err(r, err, fail.message);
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
        admin_answer(r, json_pack("{s:O,s:O,s:I,s:I,s:O}", "made", json_object_get(r->kept, "made"),
                                  "tables", json_object_get(r->kept, "tables"), "rows", x->rows,
                                  "shortfalls", (json_int_t)x->shortfalls, "warnings",
                                  json_object_get(r->kept, "warnings")));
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

static void omit(struct admin_request *r, const char *what, struct bytes why)
{
    ((struct restoring *)r->state)->shortfalls++;
    json_array_append_new(
        json_object_get(r->kept, "warnings"),
        json_of(arena_printf(&r->arena, "%s could not be restored: %.*s", what, BYTES_FMT(why))));
}

static void make_next(struct admin_request *r)
{
    struct restoring *x = r->state;
    const struct restore_statement *last = statements_at(&x->statements, x->statement - 1);
    const struct restore_statement *next = statements_at(&x->statements, x->statement++);
    if (last && last->purpose && r->answers[0].head.err != OK)
        omit(r, last->purpose, r->answers[0].fail.message);
    else if (last && admin_refuse_failed(r))
        return;
    if (next == NULL) {
        restore_next(r);
        return;
    }
    admin_ask_shard(r, 0, ADMIN_BACKUP_SCHEMA, NULL, make_next);
    r->answers[0].data = bytes_of(&next->change, sizeof next->change);
}

/* A keyspace without tables to take leaves no trace in a snapshot, so it may be named. */
static bool has_nothing_to_take(const struct schema *s, const char *keyspace)
{
    const struct keyspace *ks = schema_keyspace(s, bytes_str(keyspace));
    return ks && (ks->is_system || schema_next_table(s, ks, &(size_t){0}) == NULL);
}

static err_t check_found(struct admin_request *r, const char *argument, struct fail *fail)
{
    const char *const *names;
    size_t count = admin_list(r, argument, &names);
    for (size_t i = 0; i < count; i++)
        if (!json_object_get(json_object_get(r->kept, "found"), names[i]) &&
            !has_nothing_to_take(r->admin->control->view->schema, names[i]))
            return fail_set(fail, ERR_NOT_FOUND,
                            "%s is not among the selected %s of the snapshot %s on this node, so "
                            "nothing was restored",
                            names[i], argument, admin_text(r, "tag"));
    return OK;
}

static err_t check_plan(struct admin_request *r, const char *tag, bool is_known, struct fail *fail)
{
    struct restoring *x = r->state;
    err_t err = files(r)->check_listed(ctx_of(r), tag, fail);
    if (!is_known)
        return err != OK ? err : fail_set(fail, ERR_NOT_FOUND, "Snapshot %s does not exist", tag);
    if (err != OK)
        omit(r, "a directory of the snapshot", fail->message);
    TRY(check_found(r, "keyspaces", fail));
    TRY(check_found(r, "tables", fail));
    if (r->admin->node->access.authorizes && statements_at(&x->statements, 0))
        json_array_append_new(
            json_object_get(r->kept, "warnings"),
            json_string(
                "a snapshot contains no permissions: grant them again on what was created"));
    return permissions_check_statements(r, &x->statements, fail);
}

/* Of the snapshots of that tag; false after a refusal. */
static bool find_wanted(struct admin_request *r, const char *tag)
{
    json_t *all = files(r)->list(ctx_of(r)), *m, *t;
    json_t *manifests = json_array(), *names = json_array(), *warnings = json_array();
    size_t i, k;
    bool known = false;
    r->kept = json_pack("{s:o,s:o,s:o,s:[],s:{},s:{}}", "manifests", manifests, "tables", names,
                        "warnings", warnings, "made", "created", "found");
    ((struct restoring *)r->state)->statements =
        (struct statements){.arena = &r->arena,
                            .is = r->admin->control->view->schema,
                            .are_views_optional = true,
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
    struct fail fail = {.arena = &r->arena};
    err_t err = r->answered ? OK : check_plan(r, tag, known, &fail);
    if (err != OK)
        admin_refuse_err(r, err, fail.message);
    return !r->answered;
}

/* POST {"tag", "keyspaces": […], "tables": ["keyspace.table"]} → {"tables": [those of which there
 * was something], "made": [those that were not there], "rows", "shortfalls", "warnings": [texts]}:
 * writes what the snapshot has into this node's shards, with the timestamps of then. */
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
