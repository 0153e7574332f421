/* Changes the setting of the continuous backup in the metadata log. */
#include "server/backup/commands/route_continuous.h"

#include "cql/base/amount.h"
#include "server/admin/relay.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/continuous.h"
#include "server/backup/documents/restorable.h"
#include "server/backup/rows/backup.h"

enum {
    DAY_S = 86400,
    KEEP_DEFAULT_S = 14 * DAY_S,
    POLL_US = 20 * 1000,
    DECISION_US = 30 * 1000 * 1000,
    /* The first base begins so long after the decision, when the other nodes have heard of it. */
    SPREAD_US = 2 * 1000 * 1000,
    HURRY_US = 250 * 1000,
    /* So long may it take until this node hears how far the others have sent their logs. */
    REPORTS_US = 10 * 1000 * 1000,
    REPORTS_US_PER_NODE = 250 * 1000,
};

/* A proposal of a setting. */
struct proposing {
    struct bytes setting;
    uint32_t asked; /* control's count before it */
    struct mono_us began;
};

static void propose(struct admin *a, struct proposing *p, struct bytes setting)
{
    *p = (struct proposing){setting, control_asked(a->control)->count, a->now.mono};
    control_ask_backup(a->control, a->now, setting);
}

/* ERR_BUSY: it is not decided yet. */
static err_t outcome_of(const struct admin *a, const struct proposing *p, struct bytes *why)
{
    const struct control *c = a->control;
    *why = bytes_str("the metadata log has not decided on the setting: see nodetool backupstatus");
    if (bytes_equal(metadata_current(control_metadata(c))->backup, p->setting))
        return OK;
    if (control_asked(c)->count != p->asked && control_asked(c)->err != OK) {
        *why = buf_bytes(&control_asked(c)->text);
        return control_asked(c)->err == ERR_INVALID ? ERR_INVALID : ERR_UNAVAILABLE;
    }
    return a->is_stopping || a->now.mono.us > p->began.us + DECISION_US ? ERR_UNAVAILABLE
                                                                        : ERR_BUSY;
}

static bool is_member(struct admin_request *r)
{
    if (!control_is_ready(r->admin->control))
        admin_refuse(r, 409, "this node is not a member of the cluster yet");
    return !r->answered;
}

/* --- Turning it on ---------------------------------------------------------------------------- */

/* Returns 0 if the argument is malformed. */
static int64_t seconds_of(struct admin_request *r, const char *name, int64_t fallback)
{
    const char *text = admin_text(r, name);
    int64_t s = fallback;
    if (text && !amount_parse(bytes_str(text), amount_unit("s"), NULL, 1000000, &s))
        return 0;
    return s > 0 && s <= INT32_MAX ? s : 0;
}

bool continuous_check_arguments(struct admin_request *r)
{
    const char *const *keyspaces;
    bool is_continuous = admin_flag(r, "continuous");
    if (!is_continuous && (admin_text(r, "keep") || admin_text(r, "base_interval")))
        admin_refuse(r, 400, "--keep and --base-interval need --continuous");
    else if (!seconds_of(r, "keep", 1) || !seconds_of(r, "base_interval", 1))
        admin_refuse(r, 400,
                     "--keep and --base-interval take a number and s, m, h or d, such as 14d");
    else if ((is_continuous || admin_flag(r, "base")) &&
             (admin_list(r, "keyspaces", &keyspaces) || admin_flag(r, "resume")))
        admin_refuse(r, 400, "a continuous backup is of all keyspaces, and takes no --resume");
    return !r->answered && (!is_continuous || is_member(r));
}

struct turning_on {
    struct proposing proposing;
    job_function *then;
    bool is_new;
    int64_t since_ms;
    struct mono_us decided;
};

static void warn_of_keyspaces(struct job *j)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(control_view(j->admin->control)->schema, &i));)
        if (!ks->is_system && !ks->is_virtual && !ks->durable_writes)
            job_warn(j, "%.*s has durable_writes = false, so it gets only base backups",
                     BYTES_FMT(ks->name));
}

static void await_setting(struct job *j)
{
    struct turning_on *x = j->prelude;
    const struct admin *a = j->admin;
    struct bytes why;
    err_t err = outcome_of(a, &x->proposing, &why);
    if (err != OK && err != ERR_BUSY)
        job_fail(j, err, "%.*s", BYTES_FMT(why));
    if (job_end_if_failed(j))
        return;
    if (err != OK || !continuous_is_sending(a, j->io.run))
        x->decided = a->now.mono;
    bool has_others = control_view(a->control)->members_count > 1;
    if (a->now.mono.us <= x->decided.us + (x->is_new && has_others ? SPREAD_US : 0)) {
        job_pause(j, POLL_US, await_setting);
        return;
    }
    warn_of_keyspaces(j);
    x->then(j);
}

/* The archive goes on without a break if the location and the key stay the same. */
static void choose_id(struct job *j)
{
    struct turning_on *x = j->prelude;
    const struct backup_setting *old = continuous_setting(j->admin, j->arena);
    const char *key_file = j->io.place.key_file;
    x->is_new = old == NULL || strcmp(old->location, j->io.place.location) != 0 ||
                strcmp(key_file ? key_file : "", old->key_file ? old->key_file : "") != 0;
    j->io.run = x->is_new ? job_new_id(j) : old->id;
    x->since_ms = x->is_new ? j->admin->now.wall.us / 1000 : old->since_ms;
    if (old && x->is_new)
        job_warn(j, "the continuous backup to %s has ended", old->location);
}

static void archive_begun(struct job *j)
{
    struct turning_on *x = j->prelude;
    const struct backup_io *io = &j->io;
    int64_t keep_s = seconds_of(j->request, "keep", KEEP_DEFAULT_S);
    struct buf text = buf_in(j->arena);
    if (job_end_if_failed(j))
        return;
    struct backup_setting setting = {.id = io->run,
                                     .since_ms = x->since_ms,
                                     .cluster_id = job_cluster_id(j),
                                     .location = io->place.location,
                                     .key_file = io->place.key_file,
                                     .key_id = io->key_id,
                                     .cl = j->cl,
                                     .keep_s = keep_s,
                                     .base_interval_s =
                                         seconds_of(j->request, "base_interval", keep_s),
                                     .by_volume = admin_text(j->request, "base_interval") == NULL};
    codec_write(backup_setting_members, &setting, &text);
    propose(j->admin, &x->proposing, buf_bytes(&text));
    await_setting(j);
}

/* A second cluster is not refused, because it may be the successor of a lost one. A location that
 * cannot be read is reported by the next task. */
static void listed(struct job *j)
{
    struct backup_cluster *all;
    const char *own_id = job_cluster_id(j);
    size_t count = restorable_clusters(j->io.catalog, j->arena, &all);
    for (size_t i = 0; i < count; i++)
        if (all[i].id && strcmp(all[i].id, own_id) != 0)
            job_warn(j,
                     "%s also has backups of the cluster %s (\"%s\"). This cluster never deletes "
                     "them, and a restore needs --cluster",
                     j->io.place.location, all[i].id, all[i].name);
    if (j->io.err == ERR_TIMED_OUT && job_end_if_failed(j))
        return;
    j->io.send.cluster_id = own_id;
    choose_id(j);
    job_do(j, IO_ARCHIVE_BEGIN, NULL, archive_begun);
}

void continuous_turn_on(struct job *j, struct catalog *scratch, job_function *then)
{
    struct turning_on *x = j->prelude = arena_new(j->arena, struct turning_on);
    x->then = then;
    j->io.catalog = scratch;
    job_do(j, IO_CATALOG, "turning the continuous backup on", listed);
}

/* --- Turning it off --------------------------------------------------------------------------- */

/* Returns a warning for each keyspace whose newest writes the wait has not saved. */
static json_t *list_unlogged(struct admin_request *r)
{
    const struct schema *s = control_view(r->admin->control)->schema;
    const struct keyspace *ks;
    json_t *warnings = json_array();
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));)
        if (backup_bypasses_log(s, ks))
            json_array_append_new(warnings,
                                  json_sprintf("%.*s has durable_writes = false, so its writes "
                                               "since the last backup are not saved",
                                               BYTES_FMT(ks->name)));
    return warnings;
}

static void await_end(struct admin_request *r)
{
    struct bytes why;
    err_t err = outcome_of(r->admin, r->state, &why);
    if (err == ERR_BUSY)
        admin_sleep(r, (struct mono_us){r->admin->now.mono.us + POLL_US}, await_end);
    else if (err != OK)
        admin_refuse_err(r, err, why);
    else
        admin_answer(r, r->kept ? json_pack("{s:O}", "warnings", r->kept) : json_object());
}

static void propose_end(struct admin_request *r)
{
    propose(r->admin, r->state = arena_new(&r->arena, struct proposing), bytes_str(""));
    await_end(r);
}

/* The wait for the archive to have all writes from before a request. */
struct tail {
    int64_t moment_ms; /* which must become restorable */
    struct mono_us deadline;
};

static struct tail *tail_new(struct admin_request *r)
{
    struct tail *x = r->state = arena_new(&r->arena, struct tail);
    x->moment_ms = r->admin->now.wall.us / 1000 + BASE_MARGIN_MS;
    return x;
}

static void await_sent(struct admin_request *r)
{
    const struct tail *x = r->state;
    if (continuous_hurry(r->admin) >= x->moment_ms + SETTLE_MS)
        admin_answer(r, json_object());
    else
        admin_sleep(r, (struct mono_us){r->admin->now.mono.us + HURRY_US}, await_sent);
}

/* GET → {}, when this node has sent as much of its log as a restore of the present moment needs, or
 * has failed to. */
void route_sendlog(struct admin_request *r)
{
    const struct admin *a = r->admin;
    tail_new(r);
    int64_t wait_us = admin_is_archiving(a) ? (BASE_MARGIN_MS + SETTLE_MS) * 1000 : 0;
    admin_sleep(r, (struct mono_us){a->now.mono.us + wait_us}, await_sent);
}

static void await_restorable(struct admin_request *r)
{
    const struct tail *x = r->state;
    const struct admin *a = r->admin;
    struct continuous_health h;
    if (!continuous_health(a, &r->arena, &h) || h.restorable_ms >= x->moment_ms)
        propose_end(r);
    else if (a->now.mono.us < x->deadline.us && !a->is_stopping)
        admin_sleep(r, (struct mono_us){a->now.mono.us + HURRY_US}, await_restorable);
    else
        admin_refuse(r, 503,
                     "the continuous backup stays on, because it lacks the newest writes. Try "
                     "again, or give them up with --force. The cause: %s",
                     h.problem    ? h.problem
                     : !h.base_ms ? "its first base is not complete"
                                  : "too few replicas have archived their commit logs");
}

/* A node of an earlier release sends its log at its usual time. */
static void logs_sent(struct admin_request *r)
{
    struct tail *x = r->state;
    const struct admin *a = r->admin;
    x->deadline.us = a->now.mono.us + REPORTS_US +
                     REPORTS_US_PER_NODE * (int64_t)control_view(a->control)->members_count +
                     (relay_failures(r, true) ? a->options.log_interval_us : 0);
    await_restorable(r);
}

/* POST {"force": do not wait for the newest writes} → {"warnings": [texts], each about writes
 * that are not saved}. The backups and the archive stay. */
void route_disablecontinuousbackup(struct admin_request *r)
{
    if (!is_member(r))
        return;
    if (admin_flag(r, "force") || continuous_setting(r->admin, &r->arena) == NULL)
        return propose_end(r);
    tail_new(r);
    r->kept = list_unlogged(r);
    relay_ask(r, "sendlog", RELAY_TO_ALL, json_object(), logs_sent);
}
