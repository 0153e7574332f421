/* Removes snapshots, for clearsnapshot and when they expire. A snapshot is first moved to the
 * trash, and its files are then deleted on another thread. */
#include "cql/types/calendar.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/route_snapshot.h"
#include "server/control/node_events.h"

#include <errno.h>
#include <stdio.h>

enum { RETRY_MS = 60 * 1000, SNAPSHOT_LOOK_MS = 3600 * 1000 };

void snapshot_log_deletion(struct admin *a, const char *tag, const char *what)
{
    char text[EVENT_TEXT_BYTES];
    snprintf(text, sizeof text, "snapshot %s %s", tag, what);
    node_events_add_always(control_node_events(a->control), a->now, EVENT_DELETION, EVENT_INFO,
                           text);
}

static void empty_trash(void *arg)
{
    const struct admin_request *r = arg;
    struct fail *fail = r->state, own = {.arena = fail->arena};
    if (files(r)->empty_trash(ctx_of(r), &own) != OK && fail->err == OK)
        *fail = own;
}

static void trash_emptied(struct admin_request *r)
{
    const struct fail *fail = r->state;
    if (fail->err == OK)
        admin_answer_done(r);
    else
        admin_refuse_err(r, fail->err, fail->message);
}

/* The files are deleted aside, because gossip must go on meanwhile. A stopping node leaves them to
 * its next start. */
void snapshot_end_removal(struct admin_request *r, err_t err, struct bytes message)
{
    struct fail *fail = r->state = arena_new(&r->arena, struct fail);
    fail->arena = &r->arena;
    if (err != OK)
        fail_set(fail, err, "%.*s", BYTES_FMT(message));
    if (!r->admin->is_stopping && files(r)->has_trash(ctx_of(r), &r->arena))
        admin_do_aside(r, empty_trash, r, trash_emptied);
    else
        trash_emptied(r);
}

/* --- clearsnapshot ---------------------------------------------------------------------------- */

/* Of one snapshot the tables of the keyspaces asked for; all of it when none is left. */
static err_t clear(struct admin_request *r, const struct snapshot_manifest *m, struct fail *fail)
{
    struct snapshot_manifest part = *m;
    part.tables = snapshot_asked_tables(r, m);
    if (part.tables.count == m->tables.count) {
        TRY(files(r)->remove(ctx_of(r), m->directory, fail));
        snapshot_log_deletion(r->admin, m->tag, "was deleted by clearsnapshot");
    } else if (part.tables.count) {
        TRY(files(r)->remove_tables(ctx_of(r), &part, fail));
        snapshot_log_deletion(r->admin, m->tag, "was deleted in part by clearsnapshot");
    }
    return OK;
}

static void removal_told(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        snapshot_end_removal(r, OK, BYTES_NULL);
}

static void cleared(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    if (files(r)->check_listed(ctx_of(r), admin_text(r, "tag"), &fail) != OK)
        snapshot_end_removal(
            r, ERR_ALREADY_EXISTS, /* a conflict */
            arena_printf(&r->arena, "%.*s, so that directory was not cleared: delete it by hand",
                         BYTES_FMT(fail.message)));
    else
        removal_told(r);
}

/* POST {"tag" or "all", "keyspaces": […], "older_than": "1h", "older_than_timestamp":
 * "2022-12-03T10:15:30Z"}. What is not there is no error, as in Cassandra. */
void route_clearsnapshot(struct admin_request *r)
{
    const char *tag = admin_text(r, "tag"), *older = admin_text(r, "older_than"),
               *before = admin_text(r, "older_than_timestamp");
    int64_t age_ms, limit_ms = INT64_MAX;
    struct fail fail = {.arena = &r->arena};
    if (!snapshot_has_files(r) || (older && !snapshot_parse_duration(r, older, &age_ms)))
        return;
    if (older)
        limit_ms = snapshot_now_ms(r->admin) - age_ms;
    if (older && before) {
        admin_refuse(r, 400, "Specify only one of --older-than or --older-than-timestamp");
        return;
    }
    if (before && !timestamp_parse(bytes_str(before), NULL, &limit_ms)) {
        admin_refuse(r, 400,
                     "older_than_timestamp: a time such as 2022-12-03T10:15:30Z is expected");
        return;
    }
    if (!tag && !older && !before && !admin_flag(r, "all")) {
        admin_refuse(r, 400, "Specify snapshot name or --all");
        return;
    }
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    err_t err = snapshot_clear_pending(r, tag, limit_ms, &fail);
    if (err == OK && all.error && all.error != ENOTDIR) /* a plain file has nothing to clear */
        err = fail_set(&fail, ERR_IO, SNAPSHOT_PARTIAL_TEXT, strerror(all.error));
    snapshot_list_for_each (m, &all)
        if (err == OK && (tag == NULL || strcmp(tag, m->tag) == 0) && m->created_ms < limit_ms)
            err = clear(r, m, &fail);
    r->goes_on = true;
    if (err != OK)
        snapshot_end_removal(r, err, fail.message);
    else
        admin_tell_kept(r, cleared);
}

/* --- Expiry ----------------------------------------------------------------------------------- */

/* How soon an expired snapshot is looked at again if it cannot be deleted yet. */
enum { POSTPONED_MS = 1000 };

static void expired_done(void *ctx, struct admin_request *r)
{
    (void)ctx;
    admin_request_free(r);
}

static void tell_expired(struct admin *a)
{
    struct admin_request *r = admin_request_new(a);
    r->args = json_object();
    r->done = expired_done;
    admin_tell_kept(r, removal_told);
}

void admin_expire_snapshots(struct admin *a)
{
    const struct admin_driver *d = a->options.driver;
    int64_t next_ms = SNAPSHOT_LOOK_MS; /* clocks may be set */
    struct arena arena;
    arena_init(&arena, 0);
    struct snapshot_list all = snapshot_list_all(a, &arena);
    bool any = a->kept_is_untold && !all.error;
    if (all.error)
        next_ms = RETRY_MS;
    admin_note_kept(a, &all, &arena); /* for the first time after the start */
    snapshot_list_for_each (m, &all) {
        if (m->expires_ms == 0)
            continue;
        struct fail fail = {.arena = &arena};
        int64_t left_ms = m->expires_ms - snapshot_now_ms(a);
        if (left_ms <= 0 &&
            (control_time_is_unsure(a->control) || snapshot_is_being_restored(a, m)))
            left_ms = POSTPONED_MS;
        any |= left_ms <= 0;
        if (left_ms <= 0 && d->snapshots->remove(a->options.ctx, m->directory, &fail) != OK)
            left_ms = RETRY_MS;
        else if (left_ms <= 0)
            snapshot_log_deletion(a, m->tag, "has expired, and was deleted");
        if (left_ms > 0 && left_ms < next_ms)
            next_ms = left_ms;
    }
    a->snapshot_due.us = a->now.mono.us + next_ms * 1000;
    if (any || (d && d->snapshots && d->snapshots->has_trash(a->options.ctx, &arena)))
        tell_expired(a);
    arena_free(&arena);
}
