/* nodetool restoresnapshot. The node that gets the command relays two steps to all nodes:
 *
 *   canrestore: each checks its snapshot ─▶ this node creates the missing tables ─▶ restorepart:
 *   each has its shards send the rows to all of their replicas (struct snapshot_route)
 *
 * All three plan in the same way, from their own snapshots. A replica may have no snapshot or a
 * partial one, so no node relies on the others' for their copies.
 *
 * The automatic snapshots of one statement have different tags on different nodes. The steps
 * therefore get the argument "kept", {"keyspace.table": "id/incarnation"}, to find them. */
#include "server/admin/admin_priv.h"
#include "server/admin/command_log.h"
#include "server/admin/commands/directories.h"
#include "server/admin/relay.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_check.h"
#include "server/backup/commands/restore_purges.h"
#include "server/backup/commands/route_snapshot.h"
#include "server/backup/commands/snapshot_coverage.h"
#include "server/backup/documents/restorable.h"

#include <stdlib.h>

/* Snapshots with one tag count as one if they were taken within this time. */
enum { SPREAD_MS_MAX = 3600 * 1000 };

struct restoring {
    /* One question for each directory of the snapshot that has wanted rows. */
    struct question {
        struct snapshot_restore asked;
        const struct snapshot_manifest *manifest;
    } *questions;
    size_t questions_count;
    size_t next, statement;       /* of the questions, and of the statements */
    struct statements statements; /* that make the missing tables */
    struct restore_drops drops;
    admin_route *after_statements;
    struct buf copies; /* a struct restored_copy for each table with rows */
    bool is_unflushed; /* of any question */
    /* The grants on a table that is created are unknown, or are in the snapshot but outdated. */
    bool lacks_grants, withholds_grants;
    enum consistency cl;
    int64_t began_ms;
    json_int_t checked_count; /* of the snapshots that canrestore has found */
    /* The arguments of the steps. Their "first" has the tables that had never been written to, and
     * their "judged" those whose later masks have been looked for. */
    json_t *step_args;
    /* See restorepart_merge(). */
    json_t *answer;
};

static void restoring_free(struct admin_request *r)
{
    struct restoring *x = r->state;
    json_decref(x->statements.created);
    json_decref(x->statements.warnings);
    restore_drops_free(&x->drops);
    json_decref(x->step_args);
    json_decref(x->answer);
}

bool snapshot_is_being_restored(struct admin *a, const struct snapshot_manifest *m)
{
    list_for_each(it, &a->requests)
    {
        const struct admin_request *r = container_of(it, struct admin_request, item);
        const struct restoring *x = r->clean_up == restoring_free && !r->answered ? r->state : NULL;
        for (size_t i = 0; x && i < x->questions_count; i++)
            if (strcmp(x->questions[i].manifest->directory, m->directory) == 0)
                return true;
    }
    return false;
}

/* --- The answer ------------------------------------------------------------------------------- */

/* The answer of a step has counts: "rows", "snapshots", "sent" and "shortfalls", each of which has
 * a warning. It has sets, which are objects: "tables" with rows, "made", "warnings", "first", and
 * "found", the wanted tables and their keyspaces. "parts" is for snapshot_coverage.h, and
 * "origins" for refuse_mixed(). */
void restorepart_merge(json_t *sum, json_t *answer)
{
    const char *name;
    json_t *value;
    json_object_foreach(answer, name, value)
    {
        if (json_is_object(value))
            json_object_update(json_member(sum, name, json_object), value);
        else if (json_is_array(value))
            json_array_extend(json_member(sum, name, json_array), value);
        else
            add_number(sum, name, json_integer_value(value));
    }
}

static void note(struct restoring *x, const char *set, struct bytes text)
{
    json_object_setn_new(json_member(x->answer, set, json_object), (const char *)text.p, text.n,
                         json_true());
}

static bool has(const json_t *object, const char *set, const char *text)
{
    return json_object_get(json_object_get(object, set), text) != NULL;
}

static void warn(struct restoring *x, struct bytes text, bool falls_short)
{
    json_array_append_new(x->statements.warnings, json_of(text));
    add_number(x->answer, "shortfalls", falls_short);
}

static void omit(struct admin_request *r, const char *what, struct bytes why)
{
    warn(r->state, arena_printf(&r->arena, "%s could not be restored: %.*s", what, BYTES_FMT(why)),
         true);
}

static json_t *complete_answer(struct restoring *x)
{
    const json_t *warnings = x->statements.warnings;
    for (size_t i = 0; i < json_array_size(warnings); i++)
        note(x, "warnings", bytes_str(json_string_value(json_array_get(warnings, i))));
    return x->answer;
}

/* --- The plan --------------------------------------------------------------------------------- */

static bool is_step(const struct admin_request *r)
{
    return r->command->is_internal;
}

static bool is_system(const struct view *v, struct bytes keyspace)
{
    const struct keyspace *ks = schema_keyspace(v->schema, keyspace);
    return ks && ks->is_system;
}

static const char *identity_of(struct admin_request *r, struct uuid id, uint64_t incarnation)
{
    return (const char *)arena_printf(&r->arena, "%s/%llu", uuid_text(id.b, &r->arena),
                                      (unsigned long long)incarnation)
        .p;
}

static struct restored_copies copies_of(const struct restoring *x)
{
    return (struct restored_copies){(void *)x->copies.p,
                                    x->copies.n / sizeof(struct restored_copy)};
}

static void add_copy(struct admin_request *r, const struct snapshot_manifest *m,
                     const struct snapshot_table *entry, const struct table *saved)
{
    struct restoring *x = r->state;
    struct restored_copy copy = {.table = entry->name,
                                 .source = SOURCE_SNAPSHOT,
                                 .created_ms = m->created_ms,
                                 .began_ms = x->began_ms,
                                 .is_first = has(x->step_args, "first", entry->name)};
    restore_purges_compare(r, saved, &copy);
    buf_put(&x->copies, &copy, sizeof copy);
}

static void note_origin(struct admin_request *r, const struct snapshot_manifest *m,
                        const struct snapshot_table *t)
{
    const struct restoring *x = r->state;
    json_array_append_new(json_member(x->answer, "origins", json_array),
                          json_pack("{s:s,s:s,s:I,s:o}", "table", t->name, "identity",
                                    identity_of(r, t->id, t->incarnation), "created_ms",
                                    (json_int_t)m->created_ms, "address",
                                    json_of_ip(r->admin->node->internode)));
}

/* True if this node has to find out whether the table has got masks since the snapshot. For its own
 * tables the node that relays a step has done that, and it may know more of the DROP. */
static bool may_be_outdated(struct admin_request *r, const struct snapshot_manifest *m,
                            const struct table *t, const char *name)
{
    struct restoring *x = r->state;
    const struct view *v = control_view(r->admin->control);
    if (has(x->step_args, "judged", name))
        return false;
    if (m->cluster_id)
        return strcmp(m->cluster_id, uuid_text(v->cluster_id.b, &r->arena)) == 0;
    /* An earlier release has recorded no cluster, and no grants at a DROP. */
    return !restore_drops_is_last(&x->drops, m, t);
}

/* True if this node creates all that a dropped keyspace had, and not only single tables. */
static bool creates_keyspace(struct admin_request *r, const struct snapshot_manifest *m)
{
    const char *const *tables;
    return m->drops_keyspace && !is_step(r) && admin_list(r, "tables", &tables) == 0;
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
    x->statements.was = *was;
    x->drops.is_copy_outdated = may_be_outdated(r, m, t, name);
    TRY(restore_check_table(r, &x->statements, t, name, fail));
    note(x, "found", bytes_str(name));
    note(x, "found", t->keyspace);
    if (!m->is_kept && !t->is_system)
        note_origin(r, m, entry);
    if (entry->shards.count && !t->is_system) /* even a new cluster has written to those */
        add_copy(r, m, entry, t);
    if (exists)
        return OK;
    bool has_keyspace = schema_keyspace(x->statements.is, t->keyspace) != NULL;
    x->lacks_grants |=
        !restore_drops_find(&x->drops, *was, t->keyspace, has_keyspace ? t->name : BYTES_NULL);
    x->withholds_grants |=
        m->grants_count && !restore_drops_find(&x->drops, *was, t->keyspace, t->name);
    if (!creates_keyspace(r, m)) {
        statements_add_table(&x->statements, t, t->keyspace, t->name);
        statements_add_views(&x->statements, t, t->keyspace);
    }
    note(x, "made", bytes_str(name));
    return OK;
}

/* Notes by which tables the other nodes find their automatic snapshots of the same statement. Of a
 * dropped keyspace, they may have tables of which this node had no rows. */
static err_t note_kept(struct admin_request *r, const struct snapshot_manifest *m,
                       struct schema **was, struct fail *fail)
{
    const struct restoring *x = r->state;
    json_t *kept = json_member(x->step_args, "kept", json_object);
    const struct table *t;
    snapshot_tables_for_each (own, &m->tables)
        json_object_set_new(kept, own->name,
                            json_string(identity_of(r, own->id, own->incarnation)));
    TRY(snapshot_read_schema(r, m, was, fail));
    for (size_t i = 0; (t = schema_next_table(*was, NULL, &i));)
        if (snapshot_is_of_dropped_keyspace(m, t->keyspace) &&
            !permissions_original_of(x->statements.is, t))
            json_object_set_new(kept, backup_table_of(t, &r->arena).name,
                                json_string(identity_of(r, t->id, t->incarnation)));
    return OK;
}

/* Plans the wanted tables of a dropped keyspace of which this node had no rows, and whatever else
 * the keyspace had. */
static err_t plan_keyspace(struct admin_request *r, const struct snapshot_manifest *m,
                           struct schema *was, const struct keyspace *ks, struct fail *fail)
{
    struct restoring *x = r->state;
    const struct table *t;
    bool is_wanted = false;
    for (size_t i = 0; (t = schema_next_table(was, ks, &i));) {
        struct snapshot_table entry = snapshot_table_new(r, t);
        if (!table_traits(t)->is_in_backups || !snapshot_is_asked(r, entry.name))
            continue;
        is_wanted = true;
        if (!has(x->answer, "found", entry.name))
            TRY(plan_table(r, m, &entry, &was, fail));
        /* A node that has skipped entries records no grants, and ignores that option. */
        if (!t->options.allow_auto_snapshot && m->has_grants)
            warn(x,
                 arena_printf(&r->arena,
                              "the snapshot has no rows of %s, which had allow_auto_snapshot = "
                              "false",
                              entry.name),
                 true);
    }
    if (is_wanted && creates_keyspace(r, m))
        statements_add_keyspace(&x->statements, ks, ks->name);
    return OK;
}

/* If the snapshot has no record of its ranges, the present ones stand in. */
static struct snapshot_ranges ranges_of(struct admin_request *r, const struct snapshot_manifest *m,
                                        struct bytes keyspace)
{
    static struct token_span all = {{INT64_MIN}, {INT64_MAX}};
    const struct snapshot_ranges *then = snapshot_manifest_ranges(m, keyspace);
    struct snapshot_ranges ranges =
        then ? *then : snapshot_ranges_of(control_view(r->admin->control), keyspace, &r->arena);
    if (then == NULL && admin_flag(r, "all_ranges"))
        ranges.tokens = (struct token_set){.spans = &all, .count = 1};
    return ranges;
}

static void note_parts(struct admin_request *r, const struct snapshot_manifest *m)
{
    const struct restoring *x = r->state;
    struct names keyspaces = names_in(&r->arena);
    snapshot_tables_for_each (t, &m->tables) {
        struct bytes keyspace = snapshot_table_keyspace(t);
        if (names_have(&keyspaces, keyspace))
            continue;
        names_add(&keyspaces, keyspace);
        struct snapshot_ranges ranges = ranges_of(r, m, keyspace);
        json_array_append_new(json_member(x->answer, "parts", json_array),
                              snapshot_coverage_part(m, &ranges));
    }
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
    const struct view *v = control_view(r->admin->control);
    err_t err = m->is_kept && !is_step(r) ? note_kept(r, m, &was, fail) : OK;
    for (size_t i = 0; err == OK && i < wanted.count; i++)
        err = plan_table(r, m, &wanted.items[i], &was, fail);
    const struct keyspace *ks;
    bool has_more = m->drops_keyspace && !is_step(r);
    for (size_t i = 0; err == OK && has_more && (ks = schema_next_keyspace(was, &i));)
        if (snapshot_is_of_dropped_keyspace(m, ks->name))
            err = plan_keyspace(r, m, was, ks, fail);
    if (err == OK && was)
        statements_add_access(&x->statements, NULL, v->access, false);
    if (was)
        schema_unref(was);
    TRY(err);
    snapshot_tables_remove_empty(&wanted);
    snapshot_tables_for_each (t, &wanted)
        note(x, "tables", bytes_str(t->name));
    add_number(x->answer, "snapshots", 1);
    note_parts(r, m);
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

/* Removes the tables that are not of the statement whose snapshots the step is to restore. */
static void keep_tables_of_statement(struct admin_request *r, struct snapshot_manifest *m,
                                     const json_t *kept)
{
    size_t count = 0;
    snapshot_tables_for_each (t, &m->tables) {
        const char *wanted = m->is_kept ? text_at(kept, t->name) : NULL;
        if (wanted && strcmp(wanted, identity_of(r, t->id, t->incarnation)) == 0)
            m->tables.items[count++] = *t;
    }
    m->tables.count = count;
}

static err_t check_plan(struct admin_request *r, const char *tag, struct fail *fail)
{
    struct restoring *x = r->state;
    err_t err = files(r)->check_listed(ctx_of(r), tag, fail);
    if (!is_step(r) && number_at(x->answer, "snapshots") == 0)
        return err != OK ? err : fail_set(fail, ERR_NOT_FOUND, "Snapshot %s does not exist", tag);
    if (err != OK)
        omit(r, "a directory of the snapshot", fail->message);
    if (r->admin->node->access.authorizes && x->withholds_grants)
        warn(x,
             bytes_str("the permissions in the snapshot were not restored, because a table of the "
                       "same name was dropped later: grant them again"),
             true);
    else if (r->admin->node->access.authorizes && x->lacks_grants)
        warn(x,
             bytes_str("the permissions on what was created are not all known: grant them again"),
             false);
    TRY(permissions_check_statements(r, &x->statements, fail));
    return x->statements.conflict ? fail_set(fail, ERR_ALREADY_EXISTS, "%s", x->statements.conflict)
                                  : OK;
}

/* Returns false after a refusal. */
static bool plan(struct admin_request *r, const char *tag)
{
    struct restoring *x = r->state;
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    const json_t *kept = is_step(r) ? json_object_get(r->args, "kept") : NULL;
    struct fail fail = {.arena = &r->arena};
    err_t err = OK;
    x->questions = arena_array(&r->arena, struct question, all.count);
    snapshot_list_for_each (m, &all) {
        if (kept)
            keep_tables_of_statement(r, m, kept);
        if (err != OK || (kept ? m->tables.count == 0 : strcmp(m->tag, tag) != 0))
            continue;
        if (!check_manifest(r, m))
            return false;
        err = plan_manifest(r, m, &fail);
    }
    if (err == OK)
        err = check_plan(r, tag, &fail);
    if (err != OK)
        admin_refuse_err(r, err, fail.message);
    return err == OK;
}

/* Begins the command or a step. Returns false after a refusal. */
static bool begin(struct admin_request *r)
{
    const char *tag = admin_text(r, "tag"), *level = admin_text(r, "consistency");
    enum consistency cl = CL_ALL;
    if (!snapshot_has_files(r))
        return false;
    if (tag == NULL)
        admin_refuse(r, 400, "Specify snapshot name");
    else if (level && (!consistency_parse(bytes_str(level), &cl) || level_is_serial(cl)))
        admin_refuse(r, 400, "%s is not a consistency level for writes", level);
    else if (view_self(control_view(r->admin->control)) == NULL)
        admin_refuse(
            r, 409,
            "this node is not a member of the cluster: restore the snapshot on one that is");
    if (r->answered)
        return false;
    struct restoring *x = arena_new(&r->arena, struct restoring);
    *x = (struct restoring){.statements = {.arena = &r->arena,
                                           .is = control_view(r->admin->control)->schema,
                                           .drops = &x->drops,
                                           .are_views_optional = true,
                                           .warnings = json_array(),
                                           .created = json_object()},
                            .drops = {.request = r},
                            .cl = cl,
                            .began_ms = snapshot_now_ms(r->admin),
                            .copies = buf_in(&r->arena),
                            .step_args = json_copy(r->args),
                            .answer = json_object()};
    r->state = x;
    r->clean_up = restoring_free;
    if (!is_step(r)) {
        json_object_del(x->step_args, "kept");
        json_object_del(x->step_args, "first");
        json_object_del(x->step_args, "judged");
        json_object_set_new(x->step_args, "began_ms", json_integer(x->began_ms));
    }
    x->began_ms = number_at(x->step_args, "began_ms");
    return plan(r, tag);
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
    else if (last && last->change.about_roles)
        command_log_access(r, last->purpose);
    if (next == NULL) {
        x->after_statements(r);
        return;
    }
    admin_ask_shard(r, 0, ADMIN_BACKUP_SCHEMA, NULL, make_next);
    r->answers[0].data = bytes_of(&next->change, sizeof next->change);
}

/* --- The step canrestore ---------------------------------------------------------------------- */

static void check_purges(struct admin_request *r)
{
    struct restoring *x = r->state;
    struct restored_copies copies = copies_of(x);
    struct fail fail = {.arena = &r->arena};
    if (restore_purges_check(r, copies, &fail) != OK)
        return admin_refuse_err(r, fail.err, fail.message);
    for (size_t i = 0; i < copies.count; i++)
        if (copies.items[i].is_first)
            note(x, "first", bytes_str(copies.items[i].table));
    admin_answer(r, json_incref(x->answer));
}

void route_canrestore(struct admin_request *r)
{
    if (begin(r))
        restore_purges_ask(r, copies_of(r->state), check_purges);
}

/* --- The step restorepart --------------------------------------------------------------------- */

/* The shards may write the rows themselves, without pointers. */
static bool is_restored(struct admin_request *r, const struct table *base, const struct index *view)
{
    const struct restoring *x = r->state;
    (void)view;
    return has(x->answer, "found", backup_table_of(base, &r->arena).name);
}

static void answer_step(struct admin_request *r)
{
    admin_answer(r, json_incref(complete_answer(r->state)));
}

/* Only the single replica of its ranges may keep the rows to itself. */
static void choose_routes(struct admin_request *r, struct question *q)
{
    const struct restoring *x = r->state;
    const struct view *v = control_view(r->admin->control);
    struct snapshot_ranges *ranges = NULL;
    struct snapshot_route *route = q->asked.routes =
        arena_array(&r->arena, struct snapshot_route, q->asked.tables.count);
    snapshot_tables_for_each (t, &q->asked.tables) {
        struct bytes keyspace = snapshot_table_keyspace(t);
        if (ranges == NULL || !bytes_equal_str(keyspace, ranges->keyspace)) {
            ranges = arena_new(&r->arena, struct snapshot_ranges);
            *ranges = ranges_of(r, q->manifest, keyspace);
        }
        route->cl = is_system(v, keyspace) ? CL_ONE : (uint16_t)x->cl;
        if (!admin_flag(r, "all_ranges")) {
            route->tokens = &ranges->tokens;
            route->digest = ranges->replicas_count == 1 ? ranges->digest : 0;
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
        add_number(x->answer, "sent", q->asked.routes[i].has_sent);
        if (q->asked.routes[i].has_left_out &&
            !is_system(control_view(r->admin->control), snapshot_table_keyspace(t)))
            names_add(&left_out, bytes_str(t->name));
    }
    if (left_out.count == 0)
        return;
    warn(x,
         arena_printf(&r->arena, "some rows of %s were left out, because %s",
                      names_text(&left_out, &r->arena),
                      q->manifest->ranges_count
                          ? "their node had given up their token ranges before the snapshot"
                          : "their node does not replicate them, and the snapshot is from a "
                            "release that did not record its token ranges. If the ranges have "
                            "moved since the snapshot, run the command again with --all-ranges"),
         q->manifest->ranges_count == 0);
}

static void report_purges(struct admin_request *r)
{
    struct restored_copies copies = copies_of(r->state);
    for (size_t i = 0; i < copies.count; i++) {
        const char *warning = restore_purges_warning(r, &copies.items[i]);
        if (warning)
            warn(r->state, bytes_str(warning), !admin_flag(r, ALLOW_REAPPEARING));
    }
}

static void restore_next(struct admin_request *r);

static void restored(struct admin_request *r)
{
    struct restoring *x = r->state;
    if (admin_refuse_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++)
        add_number(x->answer, "rows", (json_int_t)r->answers[i].number);
    report_routes(r, &x->questions[x->next++]);
    restore_next(r);
}

static void restore_next(struct admin_request *r)
{
    const struct restoring *x = r->state;
    struct fail fail = {.arena = &r->arena};
    if (x->next == x->questions_count) {
        report_purges(r);
        /* A view may have got a directory in the meantime. */
        directories_hold(r, is_restored, answer_step);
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

static void begin_rows(struct admin_request *r)
{
    directories_hold(r, is_restored, restore_next);
}

/* The flush that a snapshot did not wait for may still be adding rows to it. */
void route_restorepart(struct admin_request *r)
{
    if (!begin(r))
        return;
    struct restoring *x = r->state;
    x->after_statements = begin_rows;
    if (!x->is_unflushed)
        return make_next(r);
    warn(x, bytes_str(SNAPSHOT_UNFLUSHED_TEXT), true);
    admin_ask_shards(r, ADMIN_FLUSH, NULL, make_next);
}

/* --- The command ------------------------------------------------------------------------------ */

static void ask_nodes(struct admin_request *r, const char *step, admin_route *then)
{
    const struct restoring *x = r->state;
    relay_ask(r, step, admin_flag(r, "local") ? RELAY_TO_SELF : RELAY_TO_ALL,
              json_incref(x->step_args), then);
}

/* Returns true after a refusal. A lower level accepts that nodes are down. */
static bool refuse_failures(struct admin_request *r, const char *outcome)
{
    const struct restoring *x = r->state;
    const char *failures = relay_failures(r, true), *advice = "";
    if (failures && strstr(failures, RELAY_UNKNOWN_COMMAND))
        advice = ". Until all nodes are upgraded, run the command on each node with --local";
    if (failures == NULL && x->cl == CL_ALL) {
        failures = relay_failures(r, false);
        advice = ". To go on without these nodes, give a lower consistency level with -cl";
    }
    if (failures)
        admin_refuse_err(r, ERR_UNAVAILABLE,
                         arena_printf(&r->arena, "%s: %s%s", outcome, failures, advice));
    return failures != NULL;
}

/* Returns the tables among those "found" in the answer whose coverage is that or worse. */
static struct names covered_at_best(struct admin_request *r, const json_t *answer,
                                    enum snapshot_coverage best)
{
    struct names partial = names_in(&r->arena);
    const char *name;
    json_t *value;
    json_object_foreach(json_object_get(answer, "found"), name, value)
    {
        const char *dot = strchr(name, '.');
        if (dot &&
            !is_system(control_view(r->admin->control), bytes_of(name, (size_t)(dot - name))) &&
            snapshot_coverage_of(json_object_get(relay_sum(r), "parts"), name) >= best)
            names_add(&partial, bytes_str(name));
    }
    return partial;
}

/* An automatic snapshot is not refused, because nodes without rows take none. Returns true after a
 * refusal. */
static bool refuse_stale(struct admin_request *r)
{
    const struct restoring *x = r->state;
    struct names stale = covered_at_best(r, relay_sum(r), COVERAGE_MAY_BE_STALE);
    if (stale.count && !json_object_get(x->step_args, "kept"))
        admin_refuse_err(
            r, ERR_INVALID,
            arena_printf(&r->arena,
                         "nothing was restored: too few replicas of %s have the snapshot, so it "
                         "may lack writes and deletions that were acknowledged at QUORUM. To "
                         "accept that, run the command with --local on each node that has it",
                         names_text(&stale, &r->arena)));
    return r->answered;
}

static void report_coverage(struct admin_request *r)
{
    struct restoring *x = r->state;
    struct names partial = covered_at_best(r, x->answer, COVERAGE_HAS_GAPS);
    if (partial.count)
        warn(x,
             arena_printf(&r->arena,
                          "rows of %s may be missing, because too few replicas of some token "
                          "ranges have the snapshot. The others are down, are no longer in the "
                          "cluster, have cleared it, or took none%s",
                          names_text(&partial, &r->arena),
                          json_object_get(x->step_args, "kept") ? " because they had no rows" : ""),
             true);
}

static json_t *list_of(const json_t *answer, const char *set)
{
    json_t *list = json_array(), *value;
    const char *text;
    json_object_foreach(json_object_get(answer, set), text, value)
        json_array_append_new(list, json_string(text));
    return list;
}

static void nodes_restored(struct admin_request *r)
{
    struct restoring *x = r->state;
    if (refuse_failures(r, "the restore is incomplete"))
        return;
    const char *skipped = relay_failures(r, false);
    if (skipped)
        warn(x,
             arena_printf(&r->arena,
                          "some nodes were skipped (%s). Run the command again when they are back",
                          skipped),
             false);
    json_object_del(x->answer, "snapshots");
    restorepart_merge(x->answer, (json_t *)relay_sum(r));
    if (number_at(x->answer, "snapshots") < x->checked_count)
        warn(x, bytes_str("a snapshot was deleted, or its node went down, before it was restored"),
             true);
    if (!admin_flag(r, "local"))
        report_coverage(r);
    const json_t *a = complete_answer(x);
    admin_answer(r, json_pack("{s:b,s:o,s:o,s:I,s:I,s:I,s:o}", "sent", number_at(a, "sent") > 0,
                              "made", list_of(a, "made"), "tables", list_of(a, "tables"), "rows",
                              number_at(a, "rows"), "snapshots", number_at(a, "snapshots"),
                              "shortfalls", number_at(a, "shortfalls"), "warnings",
                              list_of(a, "warnings")));
}

static void restore_on_nodes(struct admin_request *r)
{
    ask_nodes(r, "restorepart", nodes_restored);
}

/* A keyspace without tables to take leaves no trace in a snapshot, so it may be named. */
static bool has_nothing_to_take(const struct schema *s, const char *keyspace)
{
    const struct keyspace *ks = schema_keyspace(s, bytes_str(keyspace));
    return ks && (ks->is_system || schema_next_table(s, ks, &(size_t){0}) == NULL);
}

/* Returns true after a refusal. */
static bool refuse_unknown(struct admin_request *r, const char *argument)
{
    const char *const *names;
    size_t count = admin_list(r, argument, &names);
    for (size_t i = 0; i < count && !r->answered; i++)
        if (!has(relay_sum(r), "found", names[i]) &&
            !has_nothing_to_take(control_view(r->admin->control)->schema, names[i]))
            admin_refuse(r, 404,
                         "%s is not among the selected %s of the snapshot %s, so nothing was "
                         "restored",
                         names[i], argument, admin_text(r, "tag"));
    return r->answered;
}

/* Returns why two snapshots of a table do not belong together, or NULL. */
static const char *mismatch_of(const json_t *a, const json_t *b)
{
    if (!json_equal(json_object_get(a, "identity"), json_object_get(b, "identity")))
        return "the table was dropped or truncated between them";
    return llabs(number_at(a, "created_ms") - number_at(b, "created_ms")) > SPREAD_MS_MAX
               ? "they were taken more than an hour apart"
               : NULL;
}

/* Each node chooses its own tags, so one tag may name unrelated snapshots. Returns true after a
 * refusal. */
static bool refuse_mixed(struct admin_request *r)
{
    const json_t *all = json_object_get(relay_sum(r), "origins");
    json_t *oldest = json_object(), *origin;
    size_t i;
    json_array_foreach(all, i, origin)
    {
        const json_t *other = json_object_get(oldest, text_at(origin, "table"));
        if (other == NULL || number_at(origin, "created_ms") < number_at(other, "created_ms"))
            json_object_set(oldest, text_at(origin, "table"), origin);
    }
    json_array_foreach(all, i, origin)
    {
        const json_t *other = json_object_get(oldest, text_at(origin, "table"));
        const char *why = other ? mismatch_of(other, origin) : NULL;
        if (why && !r->answered)
            admin_refuse(r, 409,
                         "nothing was restored: the snapshots %s of %s on %s (%s) and on %s (%s) "
                         "do not belong together, because %s. Clear the wrong one, or restore "
                         "each one that you want on its node with --local",
                         admin_text(r, "tag"), text_at(origin, "table"), text_at(other, "address"),
                         backup_time_text(&r->arena, number_at(other, "created_ms")),
                         text_at(origin, "address"),
                         backup_time_text(&r->arena, number_at(origin, "created_ms")), why);
    }
    json_decref(oldest);
    return r->answered;
}

static void note_judged(struct admin_request *r, const json_t *answer)
{
    const struct restoring *x = r->state;
    json_object_update(json_member(x->step_args, "judged", json_object),
                       json_object_get(answer, "found"));
}

static void nodes_checked(struct admin_request *r)
{
    struct restoring *x = r->state;
    if (refuse_failures(r, "nothing was restored") || refuse_unknown(r, "keyspaces") ||
        refuse_unknown(r, "tables"))
        return;
    if (!admin_flag(r, "local") && (refuse_mixed(r) || refuse_stale(r)))
        return;
    json_t *first = json_object_get(relay_sum(r), "first");
    if (first)
        json_object_set(x->step_args, "first", first);
    note_judged(r, relay_sum(r));
    x->checked_count = number_at(relay_sum(r), "snapshots");
    x->after_statements = restore_on_nodes;
    make_next(r);
}

/* POST {"tag", "keyspaces": […], "tables": ["keyspace.table"], "consistency": or ALL, "local": only
 * this node's snapshot, "all_ranges", "allow_reappearing_rows", "allow_unmasked_values",
 * "allow_missing_columns"} → {"tables": [those that had rows], "made": [those that were created],
 * "rows": in all snapshots, "snapshots": their number, "sent": true if rows went to other nodes,
 * "shortfalls", "warnings": [texts]} */
void route_restoresnapshot(struct admin_request *r)
{
    if (!begin(r))
        return;
    const struct restoring *x = r->state;
    note_judged(r, x->answer);
    ask_nodes(r, "canrestore", nodes_checked);
}
