/* Takes a base backup when the newest is older than the interval, or than a gap in this node's
 * archive, and removes the bases that have expired. Every node does this, but they wait in the
 * order of their numbers, so the later ones find the work done. */
#include "server/backup/commands/continuous.h"

#include "server/admin/route_tools.h"

enum { TURN_US = 1000 * 1000, STAGGER_US = 5 * 1000 * 1000, RETRY_US = 30 * 1000 * 1000 };
enum { LOOK_MS_MAX = 3600 * 1000 };

static admin_route wait_for_turn;

static int64_t interval_ms(const struct continuous *c)
{
    return c->setting->base_interval_s * 1000;
}

static void look_again(struct continuous *c, int64_t us)
{
    c->bases_due.us = c->admin->now.mono.us + us;
    admin_sleep(c->bases.request, c->admin->now.mono, wait_for_turn);
}

static void retry_later(struct continuous *c)
{
    look_again(c, interval_ms(c) * 1000 < RETRY_US ? interval_ms(c) * 1000 : RETRY_US);
}

/* --- Commands --------------------------------------------------------------------------------- */

/* A conflict says that another command is using the location, which is no problem. */
static void command_done(void *ctx, struct admin_request *r)
{
    struct continuous *c = ctx;
    json_t *answer = json_loadb((const char *)r->body.p, r->body.n, 0, NULL);
    const char *error = text_at(answer, "error");
    if (r->status != 409)
        continuous_set_problem(
            c, &c->bases,
            error ? json_sprintf("a base backup could not be taken or removed: %s", error) : NULL);
    c->command_failed = error != NULL;
    c->command = NULL;
    json_decref(answer);
    admin_request_free(r);
    admin_wake(c->bases.request);
}

static void wait_for_command(struct admin_request *r)
{
    struct continuous *c = r->state;
    if (c->command && (c->setting == NULL || r->admin->is_stopping))
        admin_request_free(c->command); /* which stops a backup */
    if (continuous_has_ended(c, &c->bases))
        return;
    if (c->command)
        admin_sleep(r, MONO_NEVER, wait_for_command);
    else if (c->command_failed)
        retry_later(c);
    else
        look_again(c, 0);
}

static void run_command(struct continuous *c, const char *command, const char *key, json_t *value)
{
    struct admin_request *r = c->command = admin_request_new(c->admin);
    r->method = ADMIN_METHOD_POST;
    r->args = codec_encode(backup_setting_members, c->setting);
    json_object_set_new(r->args, key, value);
    r->done = command_done;
    r->ctx = c;
    admin_sleep(c->bases.request, MONO_NEVER, wait_for_command);
    admin_begin(r, c->admin->now, bytes_str(command));
}

/* --- Deciding --------------------------------------------------------------------------------- */

static bool is_base_in(const struct continuous *c, const struct catalog_entry *b,
                       enum backup_state state)
{
    return b->state == state && b->head.is_base &&
           strcmp(b->head.cluster.id, c->setting->cluster_id) == 0;
}

/* A base has expired when a later one serves all times that are to be kept. An interrupted one is
 * kept, so that its files are reused, until a later one is complete. */
static const char *find_expired(const struct continuous *c)
{
    int64_t kept_ms = c->admin->now.wall.us / 1000 - c->setting->keep_s * 1000;
    const struct catalog_entry *oldest = NULL;
    catalog_for_each (b, &c->catalog) {
        if (is_base_in(c, b, BACKUP_INTERRUPTED) && b->head.created_ms < c->base_ms)
            return b->tag;
        if (!is_base_in(c, b, BACKUP_COMPLETE))
            continue;
        if (oldest && b->head.finished_ms <= kept_ms - BASE_MARGIN_MS)
            return oldest->tag;
        oldest = oldest ? oldest : b;
    }
    return NULL;
}

static void decide(struct continuous *c)
{
    int64_t now_ms = c->admin->now.wall.us / 1000;
    bool is_running = false;
    c->base_ms = 0;
    catalog_for_each (b, &c->catalog) {
        is_running |= is_base_in(c, b, BACKUP_RUNNING);
        if (is_base_in(c, b, BACKUP_COMPLETE) && b->head.created_ms <= now_ms + STAGGER_US / 1000)
            c->base_ms = b->head.created_ms;
    }
    bool is_due = c->base_ms <= now_ms - interval_ms(c) || c->base_ms < c->progress.gap_ms ||
                  c->base_ms < c->setting->since_ms;
    const char *expired = find_expired(c);
    if (is_running) {
        retry_later(c);
    } else if (expired && !(is_due && c->command_failed)) {
        run_command(c, "clearbackup", "tag", json_string(expired));
    } else if (is_due) {
        run_command(c, "backup", "base", json_true());
    } else {
        continuous_set_problem(c, &c->bases, NULL);
        /* An operator may remove the bases meanwhile. */
        int64_t left_ms = c->base_ms + interval_ms(c) - now_ms;
        look_again(c, (left_ms < LOOK_MS_MAX ? left_ms : LOOK_MS_MAX) * 1000);
    }
}

static void listed(struct admin_request *r)
{
    struct continuous *c = r->state;
    struct backup_io *io = &c->bases.io;
    if (continuous_has_ended(c, &c->bases))
        return;
    if (io->err == OK) {
        decide(c);
        return;
    }
    continuous_set_problem(
        c, &c->bases,
        json_of(arena_printf(&io->arena, "the base backups cannot be listed: %.*s",
                             BYTES_FMT(io->fail.message))));
    retry_later(c);
}

/* Returns how many members that are up come before this one. */
static int64_t rank(const struct view *v)
{
    int64_t count = 0;
    for (uint32_t i = 0; i < v->members_count && i != v->self; i++)
        count += v->members[i].up;
    return count;
}

/* A node that cannot send its log may not see the location of the others. */
static void wait_for_turn(struct admin_request *r)
{
    struct continuous *c = r->state;
    const struct admin *a = r->admin;
    if (continuous_has_ended(c, &c->bases))
        return;
    if (!a->control->ready || c->log.problem || c->is_lost ||
        a->now.wall.us / 1000 < c->progress.gap_ms || !list_empty(&c->states))
        c->bases_due.us =
            c->bases_due.us > a->now.mono.us ? c->bases_due.us : a->now.mono.us + TURN_US;
    if (a->now.mono.us < c->bases_due.us + rank(a->control->view) * STAGGER_US)
        admin_sleep(r, (struct mono_us){a->now.mono.us + TURN_US}, wait_for_turn);
    else
        continuous_do(c, &c->bases, IO_CATALOG, listed);
}

/* The command that has turned the backup on takes the first base. */
void continuous_bases_begin(struct continuous *c)
{
    c->bases.io.catalog = &c->catalog;
    retry_later(c);
}
