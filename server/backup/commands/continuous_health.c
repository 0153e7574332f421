/* The state of the continuous backup in the whole cluster, for health, metrics and backupstatus.
 * Each node tells the others by gossip how far it has come, so no request to the store is
 * needed. */
#include "server/backup/commands/continuous.h"

#include "server/admin/route_tools.h"

enum { BEHIND_MS = 120 * 1000, PROBLEM_BYTES_MAX = 400 };
/* In a large cluster, gossip holds a report back for up to so long for each node. */
enum { GOSSIP_MS_PER_NODE = 250 };

static int64_t later_of(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* --- This node -------------------------------------------------------------------------------- */

static const char *own_problem(const struct continuous *c, struct arena *a)
{
    if (c->log.problem || c->bases.problem)
        return json_string_value(c->log.problem ? c->log.problem : c->bases.problem);
    if (c->left_out.count)
        return (const char *)arena_printf(
                   a, "the newest base backup lacks the keyspaces that were unavailable: %s",
                   names_text(&c->left_out, a))
            .p;
    if (c->progress.gap_ms > c->progress.base_ms)
        return "a part of the commit log was not archived, and no base backup has been completed "
               "since then";
    return NULL;
}

static struct archive_report own_report(const struct continuous *c, struct arena *a)
{
    const struct archive_progress *p = &c->progress;
    return (struct archive_report){.setting_id = c->setting->id,
                                   .covered_ms =
                                       p->gap_ms > p->base_ms ? p->gap_began_ms : p->from_ms,
                                   .base_ms = p->base_ms,
                                   .earliest_ms = p->earliest_ms,
                                   .log_bytes = p->log_bytes,
                                   .problem = own_problem(c, a)};
}

void continuous_announce(struct continuous *c)
{
    if (c->setting == NULL || c->admin->is_stopping)
        return;
    struct arena a;
    arena_init(&a, 0);
    struct archive_report report = own_report(c, &a);
    struct buf text = buf_in(&a);
    if (report.problem)
        report.problem =
            (const char *)arena_printf(&a, "%.*s", PROBLEM_BYTES_MAX, report.problem).p;
    codec_write(archive_report_members, &report, &text);
    gossip_announce(control_gossip(c->admin->control), GOSSIP_BACKUP, buf_bytes(&text));
    arena_free(&a);
}

/* --- The cluster ------------------------------------------------------------------------------ */

/* A node that is up and has never reported has just begun, and is assumed to be current. */
static struct archive_report report_of(const struct continuous *c, const struct member *m,
                                       struct arena *a)
{
    struct bytes text = gossip_value(control_gossip(c->admin->control), &m->host_id, GOSSIP_BACKUP);
    struct archive_report report = {0};
    if (text.n && codec_read(archive_report_members, text, a, &report) &&
        strcmp(report.setting_id, c->setting->id) == 0)
        return report;
    return (struct archive_report){.covered_ms =
                                       m->up && text.n == 0 ? c->admin->now.wall.us / 1000 : 0};
}

/* A node that has not learned of the base yet still counts from an older one. */
uint64_t continuous_log_bytes(const struct continuous *c)
{
    const struct view *v = control_view(c->admin->control);
    struct arena a = {0};
    uint64_t bytes = c->progress.log_bytes;
    for (uint32_t i = 0; i < v->members_count; i++) {
        struct archive_report report = report_of(c, &v->members[i], &a);
        bytes += i != v->self && report.base_ms == c->progress.base_ms ? report.log_bytes : 0;
    }
    arena_free(&a);
    return bytes;
}

int64_t continuous_earliest_ms(const struct continuous *c)
{
    const struct view *v = control_view(c->admin->control);
    struct arena a = {0};
    int64_t ms = c->progress.earliest_ms;
    for (uint32_t i = 0; i < v->members_count; i++)
        if (i != v->self)
            ms = later_of(ms, report_of(c, &v->members[i], &a).earliest_ms);
    arena_free(&a);
    return ms;
}

/* Returns up to when enough of these replicas have archived their logs. */
static int64_t covered_by(const uint16_t *replicas, uint16_t count, const int64_t *covered_ms)
{
    int64_t best_ms = count ? 0 : INT64_MAX;
    for (uint16_t i = 0; i < count; i++) {
        size_t covering = 0;
        for (uint16_t k = 0; k < count; k++)
            covering += covered_ms[replicas[k]] >= covered_ms[replicas[i]];
        if (archive_has_quorum_writes(covering, count))
            best_ms = later_of(best_ms, covered_ms[replicas[i]]);
    }
    return best_ms;
}

/* Lowers *ms to the time up to which all keyspaces are covered. Returns the keyspace that is
 * furthest behind, or NULL if none lowers it. */
static const struct keyspace *find_last_keyspace(const struct view *v, const int64_t *covered_ms,
                                                 int64_t *ms)
{
    const struct placement *seen = NULL;
    const struct keyspace *ks, *last = NULL;
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        const struct placement *p = continuous_logged_placement(v, ks);
        if (p == NULL || p == seen)
            continue;
        seen = p;
        for (uint32_t k = 0; k < p->ring->tokens_count; k++) {
            int64_t range_ms =
                covered_by(p->nodes + (size_t)k * p->width, p->counts[k], covered_ms);
            last = range_ms < *ms ? ks : last;
            *ms = range_ms < *ms ? range_ms : *ms;
        }
    }
    return last;
}

static bool has_awaited_node_left(struct continuous *c, const struct view *v, struct arena *a)
{
    struct names members = names_in(a), down = names_in(a);
    int64_t *covers = arena_array(a, int64_t, v->members_count);
    for (uint32_t i = 0; i < v->members_count; i++) {
        struct bytes id = bytes_str(uuid_text(v->members[i].host_id.b, a));
        covers[i] = v->members[i].up;
        names_add(&members, id);
        if (!v->members[i].up)
            names_add(&down, id);
    }
    bool has_left = !names_have_all(&members, &c->awaited);
    /* Its ranges move some epochs before it leaves, so it stays awaited until it is up again. */
    bool is_short = (c->awaited.count && !has_left && names_have_all(&down, &c->awaited)) ||
                    find_last_keyspace(v, covers, &(int64_t){1});
    names_free(&c->awaited);
    if (is_short)
        names_add_all(&c->awaited, &down);
    return has_left;
}

static bool has_keyspace_become_durable(struct continuous *c, const struct view *v)
{
    struct names before = c->unlogged;
    const struct keyspace *ks;
    bool has_become = false;
    c->unlogged = (struct names){0};
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        has_become |= ks->durable_writes && names_have(&before, ks->name);
        if (backup_bypasses_log(v->schema, ks))
            names_add(&c->unlogged, ks->name);
    }
    names_free(&before);
    return has_become;
}

bool continuous_is_broken_by_epoch(struct continuous *c)
{
    const struct view *v = control_view(c->admin->control);
    struct arena a;
    arena_init(&a, 0);
    bool has_left = has_awaited_node_left(c, v, &a);
    arena_free(&a);
    return has_keyspace_become_durable(c, v) || has_left;
}

static const char *problem_of_age(const struct continuous *c, const struct keyspace *last,
                                  int64_t restorable_ms, struct arena *a)
{
    const struct admin *admin = c->admin;
    int64_t now_ms = admin->now.wall.us / 1000, sent_ms = c->progress.from_ms;
    if (sent_ms && now_ms - sent_ms > BEHIND_MS)
        return (const char *)arena_printf(a,
                                          "the commit log of the last %lld s is not archived yet",
                                          (long long)(now_ms - sent_ms) / 1000)
            .p;
    if (last && now_ms - restorable_ms >
                    BEHIND_MS + GOSSIP_MS_PER_NODE * control_view(admin->control)->members_count)
        return (const char *)arena_printf(
                   a,
                   "the last %lld s of the keyspace %.*s cannot be restored, because too few of "
                   "its replicas have archived their commit logs",
                   (long long)(now_ms - restorable_ms) / 1000, BYTES_FMT(last->name))
            .p;
    return NULL;
}

/* Another node may have removed the bases from before the time that is kept. */
static struct recovery_window window_of(const struct continuous *c, int64_t latest_ms)
{
    int64_t keep_s = c->setting->keep_s, earliest_ms = continuous_earliest_ms(c),
            from_ms = later_of(earliest_ms, c->admin->now.wall.us / 1000 - keep_s * 1000);
    return earliest_ms && from_ms <= latest_ms
               ? (struct recovery_window){keep_s, from_ms, latest_ms}
               : (struct recovery_window){.keep_s = keep_s};
}

bool continuous_health(const struct admin *a, struct arena *arena, struct continuous_health *out)
{
    const struct continuous *c = a->continuous;
    const struct view *v = control_view(a->control);
    if (c == NULL)
        return false;
    struct archive_report own = own_report(c, arena);
    int64_t *covered_ms = arena_array(arena, int64_t, v->members_count),
            all_ms = a->now.wall.us / 1000;
    *out = (struct continuous_health){.setting = c->setting, .problem = own.problem};
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        struct archive_report report = i == v->self ? own : report_of(c, m, arena);
        char address[ADDRESS_TEXT_MAX];
        covered_ms[i] = report.covered_ms;
        out->base_ms = later_of(out->base_ms, report.base_ms);
        if (out->problem || report.problem == NULL || !m->up)
            continue;
        address_format(m->internode, address);
        out->problem = (const char *)arena_printf(arena, "on %s, %s", address, report.problem).p;
    }
    const struct keyspace *last = find_last_keyspace(v, covered_ms, &all_ms);
    int64_t moment_ms = later_of(all_ms - SETTLE_MS, out->base_ms);
    out->restorable_ms = out->base_ms ? moment_ms : 0;
    out->window = window_of(c, all_ms - SETTLE_MS);
    if (out->problem == NULL)
        out->problem = problem_of_age(c, last, later_of(moment_ms, c->setting->since_ms), arena);
    return true;
}

json_t *continuous_status(const struct admin *a, struct arena *arena)
{
    const struct continuous *c = a->continuous;
    struct continuous_health h;
    if (!continuous_health(a, arena, &h))
        return json_null();
    return json_pack("{s:s,s:I,s:I,s:b,s:I,s:I,s:I,s:I,s:s*}", "directory", c->setting->location,
                     "keep_s", (json_int_t)c->setting->keep_s, "base_interval_s",
                     (json_int_t)c->setting->base_interval_s, "by_volume",
                     (int)c->setting->by_volume, "sent_ms", (json_int_t)c->progress.from_ms,
                     "unsent_bytes", c->unsent_bytes, "restorable_ms", (json_int_t)h.restorable_ms,
                     "base_ms", (json_int_t)h.base_ms, "problem", h.problem);
}

struct bytes admin_recovery_window(struct admin *a, struct now now, struct arena *arena)
{
    struct continuous_health *h = arena_new(arena, struct continuous_health);
    a->now = now;
    return continuous_health(a, arena, h) ? bytes_of(&h->window, sizeof h->window) : BYTES_NULL;
}
