/* The admin interface of a node, as server/run drives it. The files of backups and snapshots are
 * real ones in the run's directory. Work on them takes a random time. For backups it sometimes
 * fails as an object store does that cannot be reached. */
#include "server/admin/admin.h"
#include "server/backup/commands/backup_io.h"
#include "server/backup/files/backups.h"
#include "server/backup/files/snapshots.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_sstable.h"

#include <stdlib.h>

struct sim_admin {
    struct admin admin;
    struct sender sender;
    struct sim_node *node;
    /* The work that is under way aside, each in the `part` of its message. */
    struct message_queue aside;
    struct list commands; /* that are running */
};

static struct sim_thread *thread_of(const struct sim_admin *a)
{
    return sim_thread_of(a->node, ENDPOINT_CONTROL);
}

static void carry(struct sim_admin *a)
{
    sim_node_route(thread_of(a), &a->admin.out);
    sim_thread_wake_soon(thread_of(a));
}

/* --- Work aside ------------------------------------------------------------------------------- */

struct aside_work {
    void (*run)(void *arg);
    void *arg;
};

static void finish_work(struct sim_admin *a, bool is_reached)
{
    struct message *m = message_pop(&a->aside);
    struct aside_work *work = m->part;
    if (is_reached || work->run != backups_work) {
        work->run(work->arg);
    } else {
        struct backup_io *io = work->arg;
        io->err = fail_set(&io->fail, ERR_TIMED_OUT, "cannot reach the store");
    }
    free(work);
    message_reply(&a->admin.out, m, OK);
    carry(a);
}

static bool is_stalled(const struct sim *s, const struct aside_work *work)
{
    return s->stalls_backups && work->run == backups_work &&
           ((const struct backup_io *)work->arg)->task == IO_BEGIN;
}

static void work_is_due(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    if (!n->up || n->life != life)
        return;
    if (is_stalled(s, n->admin->aside.head->part)) {
        message_push(&n->admin->aside, message_pop(&n->admin->aside));
        sim_in(s, 200000, work_is_due, n, life);
        return;
    }
    finish_work(n->admin, s->phase != SIM_RUN || !sim_chance(&s->faults, 2));
}

static void aside(void *ctx, void (*work)(void *arg), void *arg, struct message *m)
{
    struct sim_admin *a = ctx;
    struct sim *s = a->node->sim;
    if (a->node->ghost) { /* a snapshot goes on without its client */
        ensure(work != backups_work);
        message_reply(&a->admin.out, m, OK);
        return;
    }
    struct aside_work *w = m->part = xmalloc(sizeof *w);
    *w = (struct aside_work){work, arg};
    message_push(&a->aside, m);
    sim_in(s, sim_between(&s->schedule, 100, sim_chance(&s->schedule, 15) ? 2500000 : 50000),
           work_is_due, a->node, a->node->life);
}

/* --- The files of snapshots ------------------------------------------------------------------- */

static const char *directory_of(const struct sim_admin *a)
{
    return a->node->directory;
}

/* A killed process neither completes nor removes a snapshot. Its next start finds the remains. */
static err_t check_alive(const struct sim_admin *a, struct fail *fail)
{
    return a->node->ghost ? fail_set(fail, ERR_CANCELLED, "the node was killed") : OK;
}

static err_t files_begin(void *ctx, const char *tag, const struct snapshot_tables *tables,
                         const char **out, struct fail *fail)
{
    TRY(check_alive(ctx, fail));
    if (((struct sim_admin *)ctx)->node->fails_snapshots)
        return fail_set(fail, ERR_IO, "the directory cannot be made");
    return snapshots_begin(directory_of(ctx), tag, tables, out, fail);
}

static err_t files_end(void *ctx, const char *path, const struct snapshot_manifest *manifest,
                       struct bytes cql, struct bytes schema, const char **out, struct fail *fail)
{
    TRY(check_alive(ctx, fail));
    return snapshots_end(directory_of(ctx), path, manifest, cql, schema, out, fail);
}

static err_t files_sync_places(void *ctx, const struct snapshot_manifest *manifest,
                               struct fail *fail)
{
    return snapshots_sync_places(directory_of(ctx), manifest, fail);
}

static err_t files_remove(void *ctx, const char *path, struct fail *fail)
{
    TRY(check_alive(ctx, fail));
    return snapshots_remove(directory_of(ctx), path, fail);
}

static err_t files_supersede(void *ctx, const char *path, struct fail *fail)
{
    TRY(check_alive(ctx, fail));
    return snapshots_supersede(path, fail);
}

static bool files_have_trash(void *ctx, struct arena *a)
{
    return snapshots_have_trash(directory_of(ctx), a);
}

static err_t files_empty_trash(void *ctx, struct fail *fail)
{
    return snapshots_empty_trash(directory_of(ctx), fail);
}

static struct snapshot_list files_list(void *ctx, struct arena *a)
{
    return snapshots_list(directory_of(ctx), a);
}

static err_t files_check_listed(void *ctx, const char *tag, struct fail *fail)
{
    return snapshots_check_listed(directory_of(ctx), tag, fail);
}

static const struct admin_snapshots snapshot_files = {
    .begin = files_begin,
    .end = files_end,
    .sync_dumps = snapshots_sync_dumps,
    .sync_places = files_sync_places,
    .remove = files_remove,
    .supersede = files_supersede,
    .has_trash = files_have_trash,
    .empty_trash = files_empty_trash,
    .list = files_list,
    .check_listed = files_check_listed,
    .schema = snapshots_schema,
};

/* --- The life of a node ----------------------------------------------------------------------- */

static void take_message(struct sender *sender, struct message *m)
{
    struct sim_admin *a = container_of(sender, struct sim_admin, sender);
    admin_message(&a->admin, thread_of(a)->turn.now, m);
    turn_route(&thread_of(a)->turn, &a->admin.out);
}

void sim_admin_start(struct sim_node *n)
{
    static const struct admin_driver driver = {.aside = aside,
                                               .snapshots = &snapshot_files,
                                               .backups = backups_work,
                                               .sstables = &sim_sstables};
    snapshots_sweep(n->directory);
    struct sim_admin *a = n->admin = xcalloc(1, sizeof *a);
    a->node = n;
    list_init(&a->commands);
    a->sender.reply = take_message;
    n->machines.admin = &a->sender;
    admin_init(&a->admin,
               &(struct admin_options){.control = n->machines.control,
                                       .lanes = (uint16_t)(n->machines.loops_count + 1),
                                       .memory_bytes = 4ull << 30,
                                       .sender = &a->sender,
                                       .driver = &driver,
                                       .ctx = a,
                                       .log_directory = "log",
                                       .log_disk = disk_sim_disk(n->disk),
                                       .log_interval_us = 1000000},
               sim_node_now(n));
    /* Samples, the load and the expiry of snapshots are no part of the simulation. */
    a->admin.hour_due = a->admin.load_due = a->admin.snapshot_due = MONO_NEVER;
}

void sim_admin_turn(struct sim_node *n)
{
    struct sim_admin *a = n->admin;
    if (a == NULL)
        return;
    struct turn *t = &thread_of(a)->turn;
    admin_see_to_backup(&a->admin, t->now);
    if (admin_deadline(&a->admin).us <= t->now.mono.us)
        admin_tick(&a->admin, t->now);
    turn_route(t, &a->admin.out);
    turn_wake_at(t, admin_deadline(&a->admin));
}

struct mono_us sim_admin_deadline(const struct sim_node *n)
{
    return n->admin ? admin_deadline(&n->admin->admin) : MONO_NEVER;
}

/* A file that was being written may have been completed, or not. */
void sim_admin_stop(struct sim_node *n)
{
    if (n->admin == NULL)
        return;
    admin_stop(&n->admin->admin);
    while (!list_empty(&n->admin->commands))
        sim_admin_interrupt(container_of(n->admin->commands.next, struct sim_command, link));
    while (n->admin->aside.head)
        finish_work(n->admin, sim_chance(&n->sim->faults, 50));
}

bool sim_admin_is_quiet(const struct sim_node *n)
{
    return n->admin == NULL || list_empty(&n->admin->admin.requests);
}

void sim_admin_free(struct sim_node *n)
{
    if (n->admin)
        admin_free(&n->admin->admin);
    free(n->admin);
    n->admin = NULL;
}

/* --- Commands --------------------------------------------------------------------------------- */

static void end_command(struct sim_command *c, uint32_t status, const char *answer)
{
    struct admin_request *r = c->request;
    c->request = NULL;
    list_remove(&c->link);
    c->done(c, status, answer);
    admin_request_free(r);
}

static void answered(void *ctx, struct admin_request *r)
{
    buf_u8(&r->body, 0);
    end_command(ctx, r->status, (const char *)r->body.p);
}

bool sim_admin_takes_commands(const struct sim_node *n)
{
    return n->up && !n->is_gone && !n->lets_go && control_is_ready(n->machines.control) &&
           n->paused_until <= n->sim->now_us;
}

void sim_admin_post(struct sim_command *c, json_t *args)
{
    struct sim_admin *a = c->node->admin;
    struct admin_request *r = c->request = admin_request_new(&a->admin);
    c->began_us = c->node->sim->now_us;
    list_push_back(&a->commands, &c->link);
    r->method = c->only_reads ? ADMIN_METHOD_GET : ADMIN_METHOD_POST;
    r->args = args;
    r->done = answered;
    r->ctx = c;
    admin_begin(r, sim_node_now(c->node), bytes_str(c->name));
    carry(a);
}

void sim_admin_post_text(struct sim_command *c, const char *args)
{
    sim_admin_post(c, json_loads(args, 0, NULL));
}

void sim_admin_interrupt(struct sim_command *c)
{
    end_command(c, 0, "{}");
    carry(c->node->admin);
}
