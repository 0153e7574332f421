/* The admin machine over a node that is only pretended: a real control that has founded a cluster
 * alone, and shards and threads that answer what the test says. For the tests of routes and of
 * HTTP, and for the fuzzer. */
#ifndef TESTS_UNIT_ADMIN_PRETENDED_H
#define TESTS_UNIT_ADMIN_PRETENDED_H

#include "server/admin/admin.h"
#include "server/admin/http.h"
#include "server/backup/commands/backup_io.h"
#include "server/backup/documents/snapshot_manifest.h"
#include "server/node/turn.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/table_figures.h"
#include "server/shard/vector_figures.h"

#include <stdlib.h>

#define UNUSED __attribute__((unused))

enum { PRETENDED_SHARDS = 4 };

struct pretended {
    struct message_queue aside; /* work that is done, to be replied to */
    struct node node;
    struct control *control;
    struct admin admin;
    struct http_server server;
    struct now now;
    struct arena arena;
    struct admin_process process;
    struct admin_driver driver;
    uint32_t stops;    /* so often the node was told to end */
    uint32_t rests;    /* and that it can do without what it keeps for work */
    int64_t tls_end_s; /* 0: there is no TLS */
    /* What shards and threads answer. */
    err_t err;
    const char *answers[ADMIN_CALLS]; /* JSON; NULL: {} */
    struct shard_metrics metrics;     /* of all shards together */
    struct thread_metrics thread;
    struct vector_figures vectors;
    struct figure_sources figures; /* of each table on each shard */
    /* What was asked. */
    uint32_t questions, rounds; /* rounds: how often something was asked and waited for */
    bool holds;                 /* nothing is answered for now */
};

UNUSED static err_t pretended_persist(void *ctx, struct bytes key, struct bytes value)
{
    (void)ctx;
    (void)key;
    (void)value;
    return OK;
}

UNUSED static err_t pretended_load(void *ctx, struct bytes key, struct arena *a,
                                   struct bytes *value)
{
    (void)ctx;
    (void)key;
    (void)a;
    *value = BYTES_NULL;
    return OK;
}

UNUSED static void pretended_process(void *ctx, struct admin_process *out)
{
    *out = ((struct pretended *)ctx)->process;
}

UNUSED static void pretended_serve(void *ctx, bool on, bool force)
{
    (void)ctx;
    (void)on;
    (void)force;
}

UNUSED static void pretended_stop(void *ctx)
{
    ((struct pretended *)ctx)->stops++;
}

UNUSED static void pretended_rest(void *ctx)
{
    ((struct pretended *)ctx)->rests++;
}

UNUSED static bool pretended_set_level(void *ctx, const char *component, const char *level)
{
    (void)ctx;
    (void)component;
    return level == NULL || strcmp(level, "LOUD") != 0;
}

UNUSED static json_t *pretended_levels(void *ctx)
{
    (void)ctx;
    return json_pack("[{s:s,s:s}]", "name", "root", "level", "INFO");
}

UNUSED static const char *pretended_directory(void *ctx)
{
    (void)ctx;
    return "/var/lib/helenus";
}

UNUSED static void pretended_change_query_log(void *work)
{
    (void)work;
}

UNUSED static uint64_t pretended_queries_lost(void)
{
    return 0;
}

UNUSED static int64_t pretended_tls_end(void *ctx)
{
    int64_t end_s = ((struct pretended *)ctx)->tls_end_s;
    return end_s ? end_s : INT64_MAX;
}

UNUSED static err_t pretended_reload_tls(void *ctx, struct fail *fail)
{
    bool has_tls = ((struct pretended *)ctx)->tls_end_s != 0;
    return has_tls ? OK : fail_set(fail, ERR_INVALID, "there is no TLS");
}

/* Snapshots that are all gone at once. */
UNUSED static err_t pretended_snapshot(void *ctx, const char *tag,
                                       const struct snapshot_tables *tables, const char **out,
                                       struct fail *fail)
{
    (void)ctx;
    (void)tag;
    (void)tables;
    (void)fail;
    *out = "/var/lib/helenus/snapshots/one";
    return OK;
}

UNUSED static err_t pretended_snapshot_end(void *ctx, const char *directory,
                                           const struct snapshot_manifest *manifest,
                                           struct bytes cql, struct bytes schema, const char **out,
                                           struct fail *fail)
{
    (void)manifest;
    (void)cql;
    (void)schema;
    return pretended_snapshot(ctx, directory, NULL, out, fail);
}

UNUSED static err_t pretended_snapshot_remove(void *ctx, const char *directory, struct fail *fail)
{
    (void)ctx;
    (void)directory;
    (void)fail;
    return OK;
}

UNUSED static err_t pretended_places_sync(void *ctx, const struct snapshot_manifest *manifest,
                                          struct fail *fail)
{
    (void)manifest;
    return pretended_snapshot_remove(ctx, "", fail);
}

UNUSED static err_t pretended_dumps_sync(const char *directory, struct fail *fail)
{
    return pretended_snapshot_remove(NULL, directory, fail);
}

UNUSED static bool pretended_has_trash(void *ctx, struct arena *a)
{
    (void)ctx;
    (void)a;
    return false;
}

UNUSED static struct snapshot_list pretended_snapshots(void *ctx, struct arena *a)
{
    (void)ctx;
    (void)a;
    return (struct snapshot_list){0};
}

/* A location that takes everything, and has nothing. */
UNUSED static void pretended_backups(void *arg)
{
    struct backup_io *io = arg;
    bool needs_backup = io->task == IO_OPEN || io->task == IO_REMOVE || io->task == IO_RESUME;
    io->err = needs_backup ? fail_set(&io->fail, ERR_NOT_FOUND, "there is no backup") : OK;
}

/* The reply comes when those of the shards do. */
UNUSED static void pretended_aside(void *ctx, void (*work)(void *arg), void *arg, struct message *m)
{
    struct pretended *p = ctx;
    work(arg);
    message_push(&p->aside, m);
}

#define PRETENDED_TOKEN "c0ffee"

UNUSED static void pretended_begin(struct pretended *p)
{
    static const struct token own_tokens[] = {{-1000}, {1000}};
    static const struct admin_snapshots snapshots = {.begin = pretended_snapshot,
                                                     .end = pretended_snapshot_end,
                                                     .sync_dumps = pretended_dumps_sync,
                                                     .sync_places = pretended_places_sync,
                                                     .remove = pretended_snapshot_remove,
                                                     .has_trash = pretended_has_trash,
                                                     .check_listed = pretended_snapshot_remove,
                                                     .list = pretended_snapshots};
    static const char *const hosts[] = {"127.0.0.1",    "localhost",          "[::1]",
                                        "node.example", "proxy.example:8080", NULL};
    *p = (struct pretended){.now = {{5000000}, {1700000000000000}}};
    arena_init(&p->arena, 0);
    p->node = (struct node){
        .job_threads = {.flush = 1, .merge = 1},
        .topology = {.shards = PRETENDED_SHARDS,
                     .ignore_msb = 8,
                     .local_dc = bytes_str("datacenter1")},
        .coord_limits = {.max_hint_window_us = 3 * 3600 * 1000000ll},
        .cluster_name = bytes_str("pretended"),
        .data_center = bytes_str("datacenter1"),
        .rack = bytes_str("rack1"),
        .release_version = bytes_str("5.0.0"),
        .product_version = bytes_str("1.2.3"),
        .broadcast_address = bytes_of("\x7f\0\0\1", 4),
        .storage_port = 7000,
        .internode = {.ip = {127, 0, 0, 1}, .ip_bytes = 4, .port = 7000},
        .own_tokens = own_tokens,
        .own_tokens_count = 2,
    };
    p->node.host_id.b[0] = 1;
    struct control_options co = {.node = &p->node,
                                 .generation = 1700000000,
                                 .gossip_interval_us = 500000,
                                 .phi_threshold = 8,
                                 .trust = INTERNODE_CLOSED,
                                 .lanes = 2,
                                 .seed = 5,
                                 .persist = pretended_persist,
                                 .load = pretended_load};
    struct fail fail = {.arena = &p->arena};
    p->control = control_new();
    err_t err = control_init(p->control, &co, NULL, p->now, &fail);
    ensure(err == OK && control_is_ready(p->control));
    control_serve(p->control, p->now, true);
    p->driver = (struct admin_driver){.aside = pretended_aside,
                                      .serve_clients = pretended_serve,
                                      .stop = pretended_stop,
                                      .rest = pretended_rest,
                                      .set_log_level = pretended_set_level,
                                      .log_levels = pretended_levels,
                                      .directory = pretended_directory,
                                      .reload_tls = pretended_reload_tls,
                                      .tls_end_s = pretended_tls_end,
                                      .snapshots = &snapshots,
                                      .change_query_log = pretended_change_query_log,
                                      .queries_lost = pretended_queries_lost,
                                      .backups = pretended_backups};
    struct admin_options ao = {.control = p->control,
                               .lanes = 2,
                               .memory_bytes = 4ull << 30,
                               .process = pretended_process,
                               .driver = &p->driver,
                               .query_log = {.directory = "queries",
                                             .archive_command = "",
                                             .bytes_max = 1,
                                             .waiting_bytes_max = 1},
                               .ctx = p};
    admin_init(&p->admin, &ao, p->now);
    p->server = (struct http_server){
        .admin = &p->admin, .token = PRETENDED_TOKEN, .hosts = {.names = hosts, .port = 7199}};
}

/* A shard's, or thread's. */
UNUSED static void pretended_answer(struct pretended *p, struct message_admin *m)
{
    if (p->err != OK) {
        fail_set(&m->fail, p->err, "shard %u does not want to", m->head.to);
        return;
    }
    if (m->call == ADMIN_HOLDS) {
        size_t count = ((const struct snapshot_tables *)(const void *)m->data.p)->count;
        struct snapshot_holding *none = arena_array(&m->arena, struct snapshot_holding, count);
        m->data = bytes_of(none, count * sizeof *none);
    }
    if (m->call == ADMIN_METRICS) {
        struct thread_metrics *x = arena_new(&m->arena, struct thread_metrics);
        *x = p->thread;
        x->shards = m->head.to == ENDPOINT_LANE ? &p->metrics : NULL; /* of the only loop */
        m->data = bytes_of(x, sizeof *x);
    } else if (m->call == ADMIN_VECTORS) {
        m->data = bytes_of(&p->vectors, sizeof p->vectors);
    } else if (m->call == ADMIN_TABLE_FIGURES) {
        size_t count = m->data.n / sizeof(struct uuid);
        struct bytes *x = arena_array(&m->arena, struct bytes, count);
        struct buf packed = buf_in(&m->arena);
        if (p->figures.metrics)
            table_figures_pack(&p->figures, (unsigned)m->number, &packed);
        for (size_t i = 0; i < count; i++)
            x[i] = buf_bytes(&packed);
        m->data = bytes_of(x, count * sizeof *x);
    } else {
        const char *text = p->answers[m->call] ? p->answers[m->call] : "{}";
        m->result = json_loads(text, JSON_DECODE_ANY, NULL);
        ensure(m->result != NULL);
    }
}

/* Answers everything that is asked, until nothing is. */
UNUSED static void pretended_pump(struct pretended *p)
{
    while (!p->holds && (p->admin.out.head || p->aside.head)) {
        struct message_queue asked = p->admin.out, answered = {0};
        for (struct message *m; (m = message_pop(&p->aside));)
            message_reply(&answered, m, OK);
        p->admin.out = (struct message_queue){0};
        p->rounds += asked.head != NULL;
        for (struct message *m; (m = message_pop(&asked)); p->questions++) {
            if (m->verb == VERB_RELAY) { /* this node stands in for all others */
                message_push(&answered, m);
                continue;
            }
            pretended_answer(p, container_of(m, struct message_admin, head));
            message_reply(&answered, m, p->err);
        }
        for (struct message *m; (m = message_pop(&answered));)
            admin_message(&p->admin, p->now, m);
    }
    /* Views for shards and lanes that are not there. */
    for (struct message *m; (m = message_pop(control_out(p->control)));) {
        if (!m->needs_reply) {
            message_free(m);
            continue;
        }
        struct message_queue back = {0};
        message_reply(&back, m, OK);
        control_message(p->control, p->now, message_pop(&back));
    }
}

UNUSED static void pretended_end(struct pretended *p)
{
    p->holds = false;
    pretended_pump(p);
    admin_free(&p->admin);
    control_free(p->control);
    arena_free(&p->arena);
}

#endif
