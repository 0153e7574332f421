/* nodetool restoresnapshot: creates the tables that are missing, and has each shard write its part
 * of the snapshot back. */
#include "server/admin/admin_priv.h"
#include "server/admin/directories.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_check.h"
#include "server/backup/commands/route_snapshot.h"
#include "server/backup/commands/statements.h"

struct restoring {
    /* One question for each directory of the snapshot that has wanted rows. */
    struct snapshot_restore *questions;
    size_t questions_count;
    size_t next, statement;       /* of the questions, and of the statements */
    struct statements statements; /* that make the missing tables */
    struct names found;           /* the wanted tables and their keyspaces */
    bool is_unflushed;            /* of any question */
    /* The members of the answer. */
    json_t *tables, *made, *warnings;
    json_int_t rows;
    uint32_t shortfalls; /* things that are not restored, each of which has a warning */
};

static void restoring_free(struct admin_request *r)
{
    struct restoring *x = r->state;
    json_decref(x->statements.created);
    json_decref(x->tables);
    json_decref(x->made);
    json_decref(x->warnings);
}

void snapshot_warn_of_age(const struct admin *a, const char *what, int64_t created_ms,
                          const char *table, json_t *warnings)
{
    const char *dot = strchr(table, '.');
    const struct table *t =
        schema_table(control_view(a->control)->schema, bytes_of(table, (size_t)(dot - table)),
                     bytes_str(dot + 1));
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
static err_t plan_table(struct admin_request *r, const struct snapshot_manifest *m,
                        const char *name, struct schema **was, struct fail *fail)
{
    struct restoring *x = r->state;
    if (*was == NULL) {
        struct bytes bytes;
        TRY(files(r)->schema(m->directory, &r->arena, &bytes, fail));
        TRY(schema_decode(bytes, was, fail));
    }
    const struct table *t = admin_find_table(*was, name);
    bool exists = admin_find_table(x->statements.is, name) != NULL;
    if (t == NULL || (!exists && (t->is_system || t->is_hidden)))
        return fail_set(fail, ERR_NOT_FOUND, "%s does not contain the definition of the table %s",
                        m->directory, name);
    TRY(restore_check_table(r, t, name, x->warnings, &x->shortfalls, fail));
    names_add(&x->found, bytes_str(name));
    names_add(&x->found, t->keyspace);
    if (exists)
        return OK;
    x->statements.was = *was;
    statements_add_table(&x->statements, t, t->keyspace, t->name);
    statements_add_views(&x->statements, t, t->keyspace);
    json_array_append_new(x->made, json_string(name));
    return OK;
}

/* Returns false after a refusal. */
static bool check_manifest(struct admin_request *r, const struct snapshot_manifest *m)
{
    const struct topology *now = &r->admin->node->topology;
    if (m->version > SNAPSHOT_WITH_DUMPS)
        admin_refuse(r, 409, "%s has version %lld of the format, which this program cannot read",
                     m->directory, (long long)m->version);
    else if (m->bad_key)
        admin_refuse(r, 409, "%s/manifest.json is damaged: \"%s\" is missing or malformed",
                     m->directory, m->bad_key);
    else if (m->shards_count != now->shards || m->ignore_msb != now->ignore_msb)
        admin_refuse(r, 409,
                     "%s was made by a node with a different shard layout: this node has %u shards "
                     "and ignores %u token bits",
                     m->directory, now->shards, now->ignore_msb);
    return !r->answered;
}

/* Checks the wanted tables of a manifest, and adds a question if any of them has rows. */
static err_t plan_manifest(struct admin_request *r, const struct snapshot_manifest *m,
                           struct fail *fail)
{
    struct restoring *x = r->state;
    struct snapshot_tables wanted = snapshot_asked_tables(r, m);
    struct schema *was = NULL;
    err_t err = OK;
    for (size_t i = 0; err == OK && i < wanted.count; i++)
        err = plan_table(r, m, wanted.items[i].name, &was, fail);
    if (was)
        schema_unref(was);
    TRY(err);
    snapshot_tables_remove_empty(&wanted);
    snapshot_tables_for_each (t, &wanted) {
        json_array_append_new(x->tables, json_string(t->name));
        snapshot_warn_of_age(r->admin, "snapshot", m->created_ms, t->name, x->warnings);
    }
    x->is_unflushed |= wanted.count && m->is_unflushed;
    if (wanted.count)
        x->questions[x->questions_count++] =
            (struct snapshot_restore){.directory = m->directory,
                                      .is_kept = m->is_kept,
                                      .is_unflushed = m->is_unflushed,
                                      .tables = wanted};
    return OK;
}

/* The shards write the rows themselves, without pointers. */
static bool is_restored(struct admin_request *r, const struct table *base, const struct index *view)
{
    const struct restoring *x = r->state;
    (void)view;
    return names_have(&x->found, arena_printf(&r->arena, "%.*s.%.*s", BYTES_FMT(base->keyspace),
                                              BYTES_FMT(base->name)));
}

static void answer(struct admin_request *r)
{
    const struct restoring *x = r->state;
    admin_answer(r, json_pack("{s:O,s:O,s:I,s:I,s:O}", "made", x->made, "tables", x->tables, "rows",
                              x->rows, "shortfalls", (json_int_t)x->shortfalls, "warnings",
                              x->warnings));
}

static void restore_next(struct admin_request *r);

static void restored(struct admin_request *r)
{
    struct restoring *x = r->state;
    if (admin_refuse_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++)
        x->rows += (json_int_t)r->answers[i].number;
    x->next++;
    restore_next(r);
}

static void restore_next(struct admin_request *r)
{
    const struct restoring *x = r->state;
    struct fail fail = {.arena = &r->arena};
    if (x->next == x->questions_count) {
        /* A view may have got a directory in the meantime. */
        directories_hold(r, is_restored, answer);
        return;
    }
    struct snapshot_restore *question = &x->questions[x->next];
    err_t err = files(r)->schema(question->directory, &r->arena, &question->schema, &fail);
    if (err != OK) {
        admin_refuse_err(r, err, fail.message);
        return;
    }
    snapshot_ask_shards(r, ADMIN_RESTORE, bytes_of(question, sizeof *question), restored);
}

static void omit(struct admin_request *r, const char *what, struct bytes why)
{
    struct restoring *x = r->state;
    x->shortfalls++;
    json_array_append_new(
        x->warnings,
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
        directories_hold(r, is_restored, restore_next);
        return;
    }
    admin_ask_shard(r, 0, ADMIN_BACKUP_SCHEMA, NULL, make_next);
    r->answers[0].data = bytes_of(&next->change, sizeof next->change);
}

/* The flush that the snapshot did not wait for may still be adding rows to it. */
static void restore_unflushed(struct admin_request *r)
{
    struct restoring *x = r->state;
    x->shortfalls++;
    json_array_append_new(x->warnings, json_string(SNAPSHOT_UNFLUSHED_TEXT));
    admin_ask_shards(r, ADMIN_FLUSH, NULL, make_next);
}

/* A keyspace without tables to take leaves no trace in a snapshot, so it may be named. */
static bool has_nothing_to_take(const struct schema *s, const char *keyspace)
{
    const struct keyspace *ks = schema_keyspace(s, bytes_str(keyspace));
    return ks && (ks->is_system || schema_next_table(s, ks, &(size_t){0}) == NULL);
}

static err_t check_found(struct admin_request *r, const char *argument, struct fail *fail)
{
    const struct restoring *x = r->state;
    const char *const *names;
    size_t count = admin_list(r, argument, &names);
    for (size_t i = 0; i < count; i++)
        if (!names_have(&x->found, bytes_str(names[i])) &&
            !has_nothing_to_take(control_view(r->admin->control)->schema, names[i]))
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
            x->warnings,
            json_string(
                "a snapshot contains no permissions: grant them again on what was created"));
    return permissions_check_statements(r, &x->statements, fail);
}

/* Of the snapshots of that tag; false after a refusal. */
static bool find_wanted(struct admin_request *r, const char *tag)
{
    struct restoring *x = r->state;
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    struct fail fail = {.arena = &r->arena};
    bool known = false;
    err_t err = OK;
    x->questions = arena_array(&r->arena, struct snapshot_restore, all.count);
    snapshot_list_for_each (m, &all) {
        if (err != OK || strcmp(m->tag, tag) != 0)
            continue;
        known = true;
        if (!check_manifest(r, m))
            return false;
        err = plan_manifest(r, m, &fail);
    }
    if (err == OK)
        err = check_plan(r, tag, known, &fail);
    if (err != OK)
        admin_refuse_err(r, err, fail.message);
    return err == OK;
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
    struct restoring *x = arena_new(&r->arena, struct restoring);
    *x = (struct restoring){.statements = {.arena = &r->arena,
                                           .is = control_view(r->admin->control)->schema,
                                           .are_views_optional = true,
                                           .created = json_object()},
                            .found = names_in(&r->arena),
                            .tables = json_array(),
                            .made = json_array(),
                            .warnings = json_array()};
    r->state = x;
    r->clean_up = restoring_free;
    if (!find_wanted(r, tag))
        return;
    if (x->is_unflushed)
        restore_unflushed(r);
    else
        make_next(r);
}
