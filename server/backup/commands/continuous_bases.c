/* Takes a base backup when the newest is older than the interval, or than a gap in this node's
 * archive, or when the logs since then are half as large as it is. It removes the bases that have
 * expired. Every node does this, but they wait in the order of their numbers, so the later ones
 * find the work done.
 *
 * A base leaves out the keyspaces that are unavailable. The next one is due as soon as all are
 * available again. */
#include "server/backup/commands/continuous.h"

#include "server/admin/route_tools.h"
#include "server/coord/replicas.h"

enum { TURN_US = 1000 * 1000, STAGGER_US = 5 * 1000 * 1000, RETRY_US = 30 * 1000 * 1000 };
enum { LOOK_MS_MAX = 3600 * 1000, LOOK_MS_MIN = 3000 };
/* However small the tables are, the volume of the logs causes at most so many of the kept bases.
 * That is one an hour in 14 days. */
enum { BASES_BY_VOLUME_MAX = 336 };

static admin_route wait_for_turn;

static int64_t interval_ms(const struct continuous *c)
{
    return c->setting->base_interval_s * 1000;
}

/* Returns the least time between two bases that are due by volume. */
static int64_t spacing_ms(const struct continuous *c)
{
    int64_t ms = c->setting->keep_s * 1000 / BASES_BY_VOLUME_MAX;
    return ms > LOOK_MS_MIN ? ms : LOOK_MS_MIN;
}

/* An operator may remove the bases meanwhile, so there is a look at least every hour. */
static int64_t look_ms(const struct continuous *c)
{
    return c->setting->by_volume && spacing_ms(c) < LOOK_MS_MAX ? spacing_ms(c) : LOOK_MS_MAX;
}

static void look_again(struct continuous *c, int64_t us)
{
    c->bases_due.us = c->admin->now.mono.us + us;
    admin_sleep(c->bases.request, c->admin->now.mono, wait_for_turn);
}

static void retry_later(struct continuous *c)
{
    int64_t us = (interval_ms(c) < look_ms(c) ? interval_ms(c) : look_ms(c)) * 1000;
    look_again(c, us < RETRY_US ? us : RETRY_US);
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

bool continuous_is_unavailable(const struct admin *a, struct bytes keyspace, enum consistency cl)
{
    struct view *v = control_view(a->control);
    const struct coord_env env = {.view = v, .topology = &a->node->topology};
    const struct keyspace *ks = schema_keyspace(v->schema, keyspace);
    if (ks == NULL || ks->is_system || ks->is_virtual ||
        !schema_next_table(v->schema, ks, &(size_t){0}))
        return false;
    for (uint32_t i = 0; i < v->ring->tokens_count; i++) {
        struct replicas all;
        replicas_of(&env, ks, v->ring->tokens[i].token, &all);
        if (!level_reached((uint16_t)cl, &all, replicas_up(&all), false))
            return true;
    }
    return false;
}

/* All keyspaces must be available. Otherwise two nodes that see different ones, as they do at a
 * local level, would take bases in turn for ever. */
static bool can_complete_base(const struct continuous *c)
{
    const struct keyspace *ks;
    for (size_t i = 0; c->left_out.count &&
                       (ks = schema_next_keyspace(control_view(c->admin->control)->schema, &i));)
        if (continuous_is_unavailable(c->admin, ks->name, c->setting->cl))
            return false;
    return c->left_out.count > 0;
}

/* The base is newer than any that was noted before. */
static void note_base(struct continuous *c, const struct manifest_head *base)
{
    struct archive_progress *p = &c->progress;
    names_free(&c->left_out);
    names_add_all(&c->left_out, &base->left_out);
    if (base->left_out.count)
        return;
    if (p->earliest_ms == 0 || p->base_ms < p->gap_ms)
        p->earliest_ms = base->finished_ms + BASE_MARGIN_MS;
    p->base_ms = base->created_ms;
}

/* known_ms: the base that the node knew before it noted some. */
static void restart_count(struct continuous *c, int64_t known_ms)
{
    if (c->progress.base_ms != known_ms)
        c->progress.log_bytes = 0;
    continuous_announce(c);
}

void continuous_note_base(struct admin *a, const char *location, const struct manifest_head *base)
{
    struct continuous *c = a->continuous;
    if (c == NULL || strcmp(location, c->setting->location) != 0 ||
        base->created_ms < c->setting->since_ms || base->created_ms < c->progress.base_ms)
        return;
    int64_t known_ms = c->progress.base_ms;
    if (c->progress.earliest_ms == 0) /* it has not listed the bases that others have taken */
        c->progress.earliest_ms = continuous_earliest_ms(c);
    note_base(c, base);
    restart_count(c, known_ms);
}

/* Returns the newest complete base of the present setting, or NULL. */
static const struct catalog_entry *note_bases(struct continuous *c, int64_t now_ms,
                                              bool *is_running)
{
    const struct catalog_entry *newest = NULL;
    int64_t known_ms = c->progress.base_ms;
    names_free(&c->left_out);
    c->progress.base_ms = c->progress.earliest_ms = 0;
    catalog_for_each (b, &c->catalog) {
        if (!b->head.is_base || strcmp(b->head.cluster.id, c->setting->cluster_id) != 0)
            continue;
        *is_running |= b->state == BACKUP_RUNNING;
        if (b->state != BACKUP_COMPLETE || b->head.created_ms < c->setting->since_ms ||
            b->head.created_ms > now_ms + STAGGER_US / 1000)
            continue;
        newest = b;
        note_base(c, &b->head);
    }
    restart_count(c, known_ms);
    return newest;
}

/* The nodes count from the newest base with all keyspaces. If a later one lacks some, another
 * would lack them too. */
static bool is_due_by_volume(const struct continuous *c, const struct catalog_entry *base,
                             int64_t now_ms)
{
    return c->setting->by_volume && base->head.created_ms == c->progress.base_ms &&
           base->head.created_ms <= now_ms - spacing_ms(c) &&
           continuous_log_bytes(c) > base->totals.bytes / 2;
}

static void decide(struct continuous *c)
{
    int64_t now_ms = c->admin->now.wall.us / 1000;
    bool is_running = false;
    const struct catalog_entry *base = note_bases(c, now_ms, &is_running);
    int64_t base_ms = base ? base->head.created_ms : 0;
    bool is_due = base_ms <= now_ms - interval_ms(c) || base_ms < c->progress.gap_ms ||
                  base == NULL || can_complete_base(c) || is_due_by_volume(c, base, now_ms);
    const struct catalog_entry *expired = catalog_expired_base(&c->catalog, c->setting->cluster_id,
                                                               now_ms - c->setting->keep_s * 1000);
    if (is_running || control_time_is_unsure(c->admin->control)) {
        retry_later(c);
    } else if (expired && !(is_due && c->command_failed)) {
        run_command(c, "clearbackup", "tag", json_string(expired->tag));
    } else if (is_due) {
        run_command(c, "backup", "base", json_true());
    } else {
        continuous_set_problem(c, &c->bases, NULL);
        int64_t left_ms = base_ms + interval_ms(c) - now_ms;
        look_again(c, (left_ms < look_ms(c) ? left_ms : look_ms(c)) * 1000);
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
    if (c->bases_due.us > a->now.mono.us + RETRY_US && can_complete_base(c))
        c->bases_due = a->now.mono;
    if (!control_is_ready(a->control) || c->log.problem || c->is_lost ||
        a->now.wall.us / 1000 < c->progress.gap_ms || !list_empty(&c->states))
        c->bases_due.us =
            c->bases_due.us > a->now.mono.us ? c->bases_due.us : a->now.mono.us + TURN_US;
    if (a->now.mono.us < c->bases_due.us + rank(control_view(a->control)) * STAGGER_US)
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
