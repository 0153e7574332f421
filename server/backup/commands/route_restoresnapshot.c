/* nodetool restoresnapshot: creates the tables that are missing, and has each shard write its part
 * of the snapshot back (struct snapshot_route). */
#include "server/admin/admin_priv.h"
#include "server/admin/commands/directories.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_check.h"
#include "server/backup/commands/restore_purges.h"
#include "server/backup/commands/route_snapshot.h"
#include "server/backup/commands/statements.h"

struct restoring {
    struct snapshot_list manifests; /* with the wanted tag */
    /* One question for each directory of the snapshot that has wanted rows. */
    struct question {
        struct snapshot_restore asked;
        const struct snapshot_manifest *manifest;
    } *questions;
    size_t questions_count;
    size_t next, statement;       /* of the questions, and of the statements */
    struct statements statements; /* that make the missing tables */
    struct buf copies;            /* a struct restored_copy for each table with rows */
    struct names found;           /* the wanted tables and their keyspaces */
    bool is_unflushed;            /* of any question */
    enum consistency cl;
    int64_t began_ms;
    bool has_sent; /* rows to other nodes */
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

static struct restored_copies copies_of(const struct restoring *x)
{
    return (struct restored_copies){(void *)x->copies.p,
                                    x->copies.n / sizeof(struct restored_copy)};
}

/* True if the keyspace has the replicas that it had when the snapshot was taken. */
static bool has_same_ranges(struct admin_request *r, const struct snapshot_manifest *m,
                            struct bytes keyspace)
{
    const struct snapshot_ranges *then = snapshot_manifest_ranges(m, keyspace);
    return then &&
           then->digest ==
               snapshot_ranges_of(control_view(r->admin->control), keyspace, &r->arena).digest;
}

static void add_copy(struct admin_request *r, const struct snapshot_manifest *m,
                     const struct snapshot_table *entry, const struct table *saved, bool exists)
{
    struct restoring *x = r->state;
    struct restored_copy copy = {.table = entry->name,
                                 .source = SOURCE_SNAPSHOT,
                                 .created_ms = m->created_ms,
                                 .began_ms = x->began_ms};
    restore_purges_compare(r, saved, &copy);
    copy.is_local = exists && !copy.is_of_target && has_same_ranges(r, m, saved->keyspace);
    buf_put(&x->copies, &copy, sizeof copy);
}

/* Checks a wanted table of the manifest, and notes the statements that create it if it is missing.
 * The snapshot's schema is read into *was unless it has been. */
static err_t plan_table(struct admin_request *r, const struct snapshot_manifest *m,
                        const struct snapshot_table *entry, struct schema **was, struct fail *fail)
{
    struct restoring *x = r->state;
    const char *name = entry->name;
    TRY(snapshot_read_schema(r, m, was, fail));
    const struct table *t = admin_find_table(*was, name);
    bool exists = admin_find_table(x->statements.is, name) != NULL;
    if (t == NULL || (!exists && !table_traits(t)->is_in_backups))
        return fail_set(fail, ERR_NOT_FOUND, "%s does not contain the definition of the table %s",
                        m->directory, name);
    TRY(restore_check_table(r, t, name, x->warnings, &x->shortfalls, fail));
    names_add(&x->found, bytes_str(name));
    names_add(&x->found, t->keyspace);
    if (entry->shards.count && !t->is_system) /* even a new cluster has written to those */
        add_copy(r, m, entry, t, exists);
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
    if (m->version > SNAPSHOT_WITH_RUNS)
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
        err = plan_table(r, m, &wanted.items[i], &was, fail);
    if (was)
        schema_unref(was);
    TRY(err);
    snapshot_tables_remove_empty(&wanted);
    snapshot_tables_for_each (t, &wanted)
        json_array_append_new(x->tables, json_string(t->name));
    x->is_unflushed |= wanted.count && m->is_unflushed;
    if (wanted.count)
        x->questions[x->questions_count++] =
            (struct question){.manifest = m,
                              .asked = {.directory = m->directory,
                                        .is_kept = m->is_kept,
                                        .is_unflushed = m->is_unflushed,
                                        .tables = wanted}};
    return OK;
}

/* The shards may write the rows themselves, without pointers. */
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
    admin_answer(r, json_pack("{s:b,s:O,s:O,s:I,s:I,s:O}", "sent", x->has_sent, "made", x->made,
                              "tables", x->tables, "rows", x->rows, "shortfalls",
                              (json_int_t)x->shortfalls, "warnings", x->warnings));
}

static struct bytes keyspace_of(const struct snapshot_table *t)
{
    return bytes_of(t->name, strcspn(t->name, "."));
}

static bool is_system(const struct view *v, struct bytes keyspace)
{
    const struct keyspace *ks = schema_keyspace(v->schema, keyspace);
    return ks && ks->is_system;
}

/* If the snapshot has no record of its ranges, the present ones stand in. This node is a replica of
 * all such rows, so their restore does not have to depend on other nodes. */
static void choose_routes(struct admin_request *r, struct question *q)
{
    const struct restoring *x = r->state;
    const struct view *v = control_view(r->admin->control);
    bool takes_all = admin_flag(r, "all_ranges");
    struct snapshot_ranges *now = NULL;
    struct snapshot_route *route = q->asked.routes =
        arena_array(&r->arena, struct snapshot_route, q->asked.tables.count);
    snapshot_tables_for_each (t, &q->asked.tables) {
        const struct snapshot_ranges *then = snapshot_manifest_ranges(q->manifest, keyspace_of(t));
        if (then == NULL && (now == NULL || !bytes_equal_str(keyspace_of(t), now->keyspace))) {
            now = arena_new(&r->arena, struct snapshot_ranges);
            *now = snapshot_ranges_of(v, keyspace_of(t), &r->arena);
        }
        bool needs_level = then || takes_all || admin_text(r, "consistency");
        route->cl = needs_level && !is_system(v, keyspace_of(t)) ? (uint16_t)x->cl : CL_ONE;
        if (!takes_all) {
            route->tokens = then ? &then->tokens : &now->tokens;
            route->digest = then ? then->digest : 0;
        }
        route++;
    }
}

static void report_routes(struct admin_request *r, const struct question *q)
{
    struct restoring *x = r->state;
    struct names left_out = names_in(&r->arena);
    for (size_t i = 0; i < q->asked.tables.count; i++) {
        const struct snapshot_table *t = &q->asked.tables.items[i];
        x->has_sent |= q->asked.routes[i].has_sent;
        if (q->asked.routes[i].has_left_out &&
            !is_system(control_view(r->admin->control), keyspace_of(t)))
            names_add(&left_out, bytes_str(t->name));
    }
    if (left_out.count == 0)
        return;
    x->shortfalls += q->manifest->ranges_count == 0;
    json_array_append_new(
        x->warnings,
        json_sprintf("some rows of %s were left out, because %s", names_text(&left_out, &r->arena),
                     q->manifest->ranges_count
                         ? "the node had given up their token ranges before the snapshot"
                         : "this node does not replicate them, and the snapshot is from a release "
                           "that did not record its token ranges. If the ranges have moved since "
                           "the snapshot, run the command again with --all-ranges"));
}

static void report_purges(struct admin_request *r)
{
    struct restoring *x = r->state;
    struct restored_copies copies = copies_of(x);
    for (size_t i = 0; i < copies.count; i++) {
        const char *warning = restore_purges_warning(r, &copies.items[i]);
        if (warning == NULL)
            continue;
        json_array_append_new(x->warnings, json_string(warning));
        x->shortfalls += !admin_flag(r, ALLOW_REAPPEARING);
    }
}

/* True if the node replicates tokens now that the snapshot does not cover. */
static bool has_gained(struct admin_request *r, const struct snapshot_ranges *then)
{
    struct snapshot_ranges now =
        snapshot_ranges_of(control_view(r->admin->control), bytes_str(then->keyspace), &r->arena);
    struct token_set gained = token_set_combine(TOKENS_OF_FIRST_ALONE, &now.tokens, &then->tokens);
    bool has_any = gained.count > 0;
    token_set_free(&gained);
    return has_any;
}

/* Running the command on every node does not reach the snapshots of nodes that have left. */
static void report_departed(struct admin_request *r, const struct snapshot_manifest *m)
{
    struct restoring *x = r->state;
    const struct view *v = control_view(r->admin->control);
    struct names departed = names_in(&r->arena), keyspaces = names_in(&r->arena);
    struct uuid id;
    names_for_each (peer, &m->peers)
        if (uuid_parse(bytes_str(peer), id.b) && view_member_by_id(v, &id) == NULL)
            names_add(&departed, bytes_str(peer));
    for (size_t i = 0; i < m->ranges_count; i++) {
        const struct snapshot_ranges *then = &m->ranges[i];
        struct bytes name = bytes_str(then->keyspace);
        if (departed.count > then->replicas_count / 2 && names_have(&x->found, name) &&
            !is_system(v, name) && has_gained(r, then))
            names_add(&keyspaces, name);
    }
    if (keyspaces.count == 0)
        return;
    x->shortfalls++;
    json_array_append_new(
        x->warnings,
        json_sprintf("rows of %s may be only in the snapshots of nodes that are no longer in the "
                     "cluster: %s. Unless you have done so, copy their snapshots to any node and "
                     "restore them there, or restore a cluster backup",
                     names_text(&keyspaces, &r->arena), names_text(&departed, &r->arena)));
}

static void restore_next(struct admin_request *r);

static void restored(struct admin_request *r)
{
    struct restoring *x = r->state;
    if (admin_refuse_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++)
        x->rows += (json_int_t)r->answers[i].number;
    report_routes(r, &x->questions[x->next++]);
    restore_next(r);
}

static void restore_next(struct admin_request *r)
{
    const struct restoring *x = r->state;
    struct fail fail = {.arena = &r->arena};
    if (x->next == x->questions_count) {
        report_purges(r);
        snapshot_list_for_each (m, &x->manifests)
            report_departed(r, m);
        /* A view may have got a directory in the meantime. */
        directories_hold(r, is_restored, answer);
        return;
    }
    choose_routes(r, &x->questions[x->next]);
    struct snapshot_restore *question = &x->questions[x->next].asked;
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
    err_t err = OK;
    x->manifests.items = arena_array(&r->arena, struct snapshot_manifest, all.count);
    x->questions = arena_array(&r->arena, struct question, all.count);
    snapshot_list_for_each (m, &all) {
        if (err != OK || strcmp(m->tag, tag) != 0)
            continue;
        x->manifests.items[x->manifests.count++] = *m;
        if (!check_manifest(r, m))
            return false;
        err = plan_manifest(r, m, &fail);
    }
    if (err == OK)
        err = check_plan(r, tag, x->manifests.count > 0, &fail);
    if (err != OK)
        admin_refuse_err(r, err, fail.message);
    return err == OK;
}

static void check_purges(struct admin_request *r)
{
    struct restoring *x = r->state;
    struct fail fail = {.arena = &r->arena};
    if (restore_purges_check(r, copies_of(x), &fail) != OK)
        admin_refuse_err(r, fail.err, fail.message);
    else if (x->is_unflushed)
        restore_unflushed(r);
    else
        make_next(r);
}

/* POST {"tag", "keyspaces": […], "tables": ["keyspace.table"], "consistency", "all_ranges",
 * "allow_reappearing_rows", "allow_unmasked_values"} → {"tables": [those that had rows], "made":
 * [those that were created], "rows", "sent": true if rows went to all of their replicas,
 * "shortfalls", "warnings": [texts]} */
void route_restoresnapshot(struct admin_request *r)
{
    const char *tag = admin_text(r, "tag"), *level = admin_text(r, "consistency");
    enum consistency cl = CL_QUORUM;
    if (!snapshot_has_files(r))
        return;
    if (tag == NULL)
        admin_refuse(r, 400, "Specify snapshot name");
    else if (level && (!consistency_parse(bytes_str(level), &cl) || level_is_serial(cl)))
        admin_refuse(r, 400, "%s is not a consistency level for writes", level);
    else if (view_self(control_view(r->admin->control)) == NULL)
        admin_refuse(
            r, 409,
            "this node is not a member of the cluster: restore the snapshot on one that is");
    if (r->answered)
        return;
    struct restoring *x = arena_new(&r->arena, struct restoring);
    *x = (struct restoring){.statements = {.arena = &r->arena,
                                           .is = control_view(r->admin->control)->schema,
                                           .are_views_optional = true,
                                           .created = json_object()},
                            .cl = cl,
                            .began_ms = snapshot_now_ms(r->admin),
                            .copies = buf_in(&r->arena),
                            .found = names_in(&r->arena),
                            .tables = json_array(),
                            .made = json_array(),
                            .warnings = json_array()};
    x->statements.warnings = x->warnings;
    r->state = x;
    r->clean_up = restoring_free;
    if (find_wanted(r, tag))
        restore_purges_ask(r, copies_of(x), check_purges);
}
