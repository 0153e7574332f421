/* What the admin interface has the server do besides asking its shards: take clients or not, end,
 * tell more or less in its log. On control's thread. */
#include "server/backup/files/backups.h"
#include "server/backup/files/snapshots.h"
#include "server/backup/files/sstables.h"
#include "server/objects/s3/http_client.h"
#include "server/os/log.h"
#include "server/run/admin_http.h"
#include "server/run/aside.h"
#include "server/run/at_rest.h"
#include "server/run/internode.h"
#include "server/run/internode_keys.h"
#include "server/run/request_log_archive.h"
#include "server/run/thread.h"

#include <signal.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* Shard i < loops is on loop i. */
static void serve_clients(void *ctx, bool on, bool force)
{
    struct server *s = ctx;
    struct turn *turn = &server_thread_of(s, ENDPOINT_CONTROL)->turn;
    struct message_queue q = {0};
    /* Clients are told before they are let go. */
    turn_route(turn, control_out(s->machines.control));
    log_info("admin", on ? "accepting client connections again"
                         : "closing client connections and accepting no new ones");
    for (uint32_t i = 0; i < s->machines.loops_count; i++) {
        struct message_serve *m = xcalloc(1, sizeof *m);
        m->head = (struct message){.from = ENDPOINT_CONTROL,
                                   .to = (uint16_t)i,
                                   .verb = VERB_SERVE,
                                   .needs_reply = on && i == 0};
        m->on = on;
        m->force = force;
        message_push(&q, &m->head);
    }
    turn_route(turn, &q);
}

static void aside(void *ctx, void (*work)(void *arg), void *arg, struct message *m)
{
    aside_run(server_thread_of(ctx, ENDPOINT_CONTROL), work, arg, m);
}

static void say(void *ctx, bool is_error, const char *text)
{
    (void)ctx;
    if (is_error)
        log_error("admin", "%s", text);
    else
        log_warn("admin", "%s", text);
}

static void inform(void *ctx, const char *text)
{
    (void)ctx;
    log_info("admin", "%s", text);
}

/* main() waits for the signal. */
static void stop(void *ctx)
{
    (void)ctx;
    log_info("admin", "shutdown requested");
    kill(getpid(), SIGTERM);
}

/* LOG_AS_ALL - 1: none of that name. Java's finer and coarser ones count as the nearest of ours. */
static int level_of(const char *name)
{
    static const struct {
        const char *name;
        int level;
    } known[] = {{"OFF", LOG_OFF},         {"ERROR", LOG_LEVEL_ERROR}, {"WARN", LOG_LEVEL_WARN},
                 {"INFO", LOG_LEVEL_INFO}, {"DEBUG", LOG_LEVEL_DEBUG}, {"TRACE", LOG_LEVEL_DEBUG},
                 {"ALL", LOG_LEVEL_DEBUG}};
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (strcasecmp(name, known[i].name) == 0)
            return known[i].level;
    return LOG_AS_ALL - 1;
}

static void reset_components(void)
{
    char name[LOG_NAME_MAX + 1];
    while (log_get_component(0, name) != LOG_AS_ALL)
        (void)log_set_component(name, LOG_AS_ALL);
}

static void rest(void *ctx)
{
    (void)ctx;
    http_close_idle();
    at_rest_give_back();
}

static bool set_log_level(void *ctx, const char *component, const char *level)
{
    const struct server *s = ctx;
    int value = level ? level_of(level) : LOG_AS_ALL;
    bool root = component && strcasecmp(component, "root") == 0;
    if (value < LOG_AS_ALL)
        return false;
    if (component == NULL)
        reset_components();
    if (component && !root)
        return log_set_component(component, value);
    log_set_level(value == LOG_AS_ALL ? s->config->log_level : (enum log_level)value);
    return true;
}

static json_t *log_levels(void *ctx)
{
    (void)ctx;
    char name[LOG_NAME_MAX + 1];
    json_t *list = json_array();
    json_array_append_new(
        list, json_pack("{s:s,s:s}", "name", "ROOT", "level", log_level_name(log_get_level())));
    int level;
    for (size_t i = 0; (level = log_get_component(i, name)) != LOG_AS_ALL; i++)
        json_array_append_new(list,
                              json_pack("{s:s,s:s}", "name", name, "level", log_level_name(level)));
    return list;
}

static const char *directory(void *ctx)
{
    return ((struct server *)ctx)->directory;
}

/* --- TLS -------------------------------------------------------------------------------------- */

static err_t reload_tls(void *ctx, struct fail *fail)
{
    struct server *s = ctx;
    if (internode_keys_trust(s->keys) != INTERNODE_OPEN)
        TRY(internode_keys_reload(s->keys, fail));
    if (s->tls)
        TRY(tls_files_reload(s->tls, fail));
    return admin_http_reload_tls(s->admin_http, fail);
}

static int64_t tls_end_s(void *ctx)
{
    const struct server *s = ctx;
    return s->tls ? tls_files_end_s(s->tls) : INT64_MAX;
}

/* --- Snapshots -------------------------------------------------------------------------------- */

/* What is dropped on a full disk is kept too, and that takes a few small files. */
static struct reserve *share_of(void *ctx)
{
    return room_share(((struct server *)ctx)->room, SHARE_STATE);
}

static err_t snapshot_begin(void *ctx, const char *tag, const struct snapshot_tables *tables,
                            const char **out, struct fail *fail)
{
    reserve_lend(share_of(ctx), RESERVE_FOR_SNAPSHOT);
    err_t err = snapshots_begin(directory(ctx), tag, tables, out, fail);
    reserve_take_back(share_of(ctx));
    return err;
}

static err_t snapshot_end(void *ctx, const char *path, const struct snapshot_manifest *manifest,
                          struct bytes cql, struct bytes schema, const char **out,
                          struct fail *fail)
{
    reserve_lend(share_of(ctx), RESERVE_FOR_SNAPSHOT);
    err_t err = snapshots_end(directory(ctx), path, manifest, cql, schema, out, fail);
    reserve_take_back(share_of(ctx));
    return err;
}

static err_t snapshot_sync_places(void *ctx, const struct snapshot_manifest *manifest,
                                  struct fail *fail)
{
    return snapshots_sync_places(directory(ctx), manifest, fail);
}

static err_t snapshot_remove(void *ctx, const char *path, struct fail *fail)
{
    return snapshots_remove(directory(ctx), path, fail);
}

static err_t snapshot_supersede(void *ctx, const char *path, struct fail *fail)
{
    (void)ctx;
    return snapshots_supersede(path, fail);
}

static err_t snapshot_remove_tables(void *ctx, const struct snapshot_manifest *part,
                                    struct fail *fail)
{
    return snapshots_remove_tables(directory(ctx), part, fail);
}

static bool snapshot_has_trash(void *ctx, struct arena *a)
{
    return snapshots_have_trash(directory(ctx), a);
}

static err_t snapshot_empty_trash(void *ctx, struct fail *fail)
{
    return snapshots_empty_trash(directory(ctx), fail);
}

static struct snapshot_list snapshot_list(void *ctx, struct arena *a)
{
    return snapshots_list(directory(ctx), a);
}

static err_t snapshot_check_listed(void *ctx, const char *tag, struct fail *fail)
{
    return snapshots_check_listed(directory(ctx), tag, fail);
}

static const struct admin_snapshots admin_snapshots = {
    .begin = snapshot_begin,
    .end = snapshot_end,
    .sync_dumps = snapshots_sync_dumps,
    .sync_places = snapshot_sync_places,
    .remove = snapshot_remove,
    .supersede = snapshot_supersede,
    .remove_tables = snapshot_remove_tables,
    .has_trash = snapshot_has_trash,
    .empty_trash = snapshot_empty_trash,
    .list = snapshot_list,
    .check_listed = snapshot_check_listed,
    .schema = snapshots_schema,
};

static void change_query_log(void *work)
{
    struct admin_query_log_work *w = work;
    request_log_change_queries(w, directory(w->ctx));
    if (w->change == QUERY_LOG_ENABLE && w->error == 0 && *w->files.archive_command)
        request_log_archive_start(QUERY_LOG);
}

static uint64_t queries_lost(void)
{
    return request_log_lost(QUERY_LOG);
}

static int64_t round_trip_us(void *ctx, member_number peer)
{
    struct server *s = ctx;
    const struct member *m = view_member(control_view(s->admin.control), peer);
    const struct internode *n = server_thread_of(s, ENDPOINT_CONTROL)->internode;
    return m && n ? internode_round_trip_us(n, &m->host_id) : -1;
}

const struct admin_driver server_admin_driver = {
    .aside = aside,
    .serve_clients = serve_clients,
    .say = say,
    .inform = inform,
    .stop = stop,
    .rest = rest,
    .set_log_level = set_log_level,
    .log_levels = log_levels,
    .directory = directory,
    .reload_tls = reload_tls,
    .tls_end_s = tls_end_s,
    .snapshots = &admin_snapshots,
    .backups = backups_work,
    .change_query_log = change_query_log,
    .queries_lost = queries_lost,
    .round_trip_us = round_trip_us,
    .sstables = &server_sstables,
};
