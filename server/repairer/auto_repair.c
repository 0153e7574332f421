/* Automatic repair's driver: see auto_repair.h.
 *
 * A session is a command of the repairer for the unit's table, or all of its keyspace, and its
 * ranges. What it came to is
 * read from this node's own record, which the session left at its end: so a restart knows it, and
 * one that was not recorded counts as not done. */
#include "server/repairer/auto_repair.h"

#include "cql/schema/rounds.h"
#include "server/cluster/metadata/change.h"
#include "server/repairer/client_latency.h"
#include "server/repairer/repair_plan.h"
#include "server/repairer/repairer.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum {
    LATENCY_US = 1000 * 1000,           /* between two looks at what clients' requests took, */
    LATENCY_QUIET_US = 5 * 1000 * 1000, /* and while nothing is repaired */
    LEASE_US = 60 * 1000 * 1000,        /* of a permit */
    RETRY_US = 10 * 1000 * 1000,        /* between two asks for one */
    REQUEST_US = 5 * 1000 * 1000,       /* of a permit's request */
    MISSED_US = 500 * 1000,             /* between two looks at missed writes */
    RATE_LEAST = 64 * 1024,
    STATE_BYTES_MAX = 8192,
    /* So long the next plan waits, for each unit of the last one and each table that it saw. */
    PLAN_UNIT_US = 100,
    PLAN_TABLE_US = 10,
};

static const char state_key[] = "auto_repair";

/* A session that this node has begun. */
struct run {
    struct run *next;
    struct auto_repair *a;
    uint64_t key;
    uint32_t number; /* of the repairer's command */
};

/* A permit's request on its way. */
struct permit_ask {
    uint32_t id;
    struct message_bytes message;
};

struct auto_repair {
    struct part part;
    struct sender permits_sender, latency_sender;
    struct shard *shard;
    struct repairer *repairer;
    struct auto_repair_settings settings;
    struct buf changed; /* "name=value\n" of what the operator changed; kept in the node's state */
    bool paused, moving;
    int64_t since_s;           /* automatic repair was first on here */
    struct schedule *schedule; /* NULL: this node is no member yet */
    uint64_t epoch;            /* of the view that the units are of */
    struct mono_us plan_due;   /* not before then are they made again */
    struct auto_repair_plan plan;
    struct arena arena; /* of the plan */
    struct map by_key;  /* key → struct auto_repair_unit */
    struct run *runs;
    uint32_t asks_out;
    struct mono_us refresh_due, latency_due, missed_due;
    struct client_latency latency;
};

static struct auto_repair *of_part(const struct part *p)
{
    return container_of(p, struct auto_repair, part);
}

static struct coord_env *env_of(const struct auto_repair *a)
{
    return &a->shard->host.coord;
}

static struct now now_of(const struct auto_repair *a)
{
    return env_of(a)->now;
}

/* --- What is kept ----------------------------------------------------------------------------- */

static err_t keep_state(const struct auto_repair *a)
{
    struct buf b = {0};
    buf_printf(&b, "since=%lld\npaused=%d\n", (long long)a->since_s, a->paused);
    buf_put_bytes(&b, buf_bytes(&a->changed));
    err_t err = store_state_put(a->shard->store, bytes_str(state_key), buf_bytes(&b));
    buf_free(&b);
    return err;
}

static bool next_line(struct bytes *text, struct bytes *name, struct bytes *value)
{
    const uint8_t *end = text->n ? memchr(text->p, '\n', text->n) : NULL;
    if (end == NULL)
        return false;
    struct bytes line = bytes_of(text->p, (size_t)(end - text->p));
    *text = bytes_skip(*text, line.n + 1);
    const uint8_t *equals = memchr(line.p, '=', line.n);
    size_t n = equals ? (size_t)(equals - line.p) : line.n;
    *name = bytes_of(line.p, n);
    *value = equals ? bytes_skip(line, n + 1) : bytes_str("");
    return true;
}

/* Replaces what was changed under that name. */
static void note_changed(struct auto_repair *a, struct bytes changed_name, struct bytes changed_to)
{
    struct buf kept = {0};
    struct bytes text = buf_bytes(&a->changed), name, value;
    while (next_line(&text, &name, &value))
        if (!bytes_equal(name, changed_name))
            buf_printf(&kept, "%.*s=%.*s\n", BYTES_FMT(name), BYTES_FMT(value));
    buf_printf(&kept, "%.*s=%.*s\n", BYTES_FMT(changed_name), BYTES_FMT(changed_to));
    buf_free(&a->changed);
    a->changed = kept;
}

static int64_t number_in(struct bytes text)
{
    int64_t n = 0;
    for (size_t i = 0; i < text.n && i < 18 && text.p[i] >= '0' && text.p[i] <= '9'; i++)
        n = n * 10 + (text.p[i] - '0');
    return n;
}

/* A setting that a newer release has kept and this one does not know is passed over, and kept. */
static void load_state(struct auto_repair *a)
{
    struct arena arena;
    struct bytes text, name, value;
    arena_init(&arena, 0);
    err_t err = store_state_get(a->shard->store, bytes_str(state_key), &arena, &text);
    while (err == OK && next_line(&text, &name, &value)) {
        if (bytes_equal_str(name, "since")) {
            a->since_s = number_in(value);
        } else if (bytes_equal_str(name, "paused")) {
            a->paused = number_in(value) != 0;
        } else {
            err_t unknown = auto_repair_setting_set(&a->settings, name, value, NULL, NULL);
            (void)unknown;
            note_changed(a, name, value);
        }
    }
    arena_free(&arena);
}

/* Without it a table that was never repaired would begin to wait anew at each start. Returns
 * whether this is the first one, for certain. */
static bool keep_since(struct auto_repair *a)
{
    if (a->since_s)
        return false;
    a->since_s = wall_s(now_of(a).wall);
    return keep_state(a) == OK; /* a disk that is full: the next start tries again */
}

/* --- Settings --------------------------------------------------------------------------------- */

static struct schedule_options options_of(const struct auto_repair *a)
{
    const struct auto_repair_settings *s = &a->settings;
    struct schedule_options o = {
        .enabled = s->enabled != 0 && !a->shard->is_drained,
        .sessions_max = (uint32_t)s->threads,
        .permits_count = (uint32_t)s->parallel_count,
        .permits_percent = (uint32_t)s->parallel_percent,
        .interval_s = s->min_interval_s,
        .interval_least_s = s->check_interval_s,
        .start_delay_us = s->start_delay_s * 1000000,
        .look_us = s->check_interval_s * 1000000,
        .pace_us = s->task_min_s * 1000000,
        .backoff_us = s->retry_backoff_s * 1000000,
        .backoff_us_max = 3600ll * 1000000,
        .retries_max = (uint32_t)s->max_retries,
        .session_us = s->session_timeout_s * 1000000,
        .bytes_per_s = s->throughput,
        .rate_least = RATE_LEAST,
        .latency_factor = (double)s->latency_factor_tenths / 10,
    };
    err_t err = windows_parse(bytes_str(s->windows), &o.windows, NULL);
    ensure(err == OK); /* checked when it was set */
    return o;
}

const struct auto_repair_settings *auto_repair_settings(const struct auto_repair *a)
{
    return &a->settings;
}

/* What runs goes on as fast as it may now. */
static void tell_rate(struct auto_repair *a)
{
    for (const struct run *x = a->runs; x; x = x->next)
        repairer_set_rate(a->repairer, x->number, schedule_rate(a->schedule));
}

static void make_plan(struct auto_repair *a);

err_t auto_repair_change(struct auto_repair *a, struct bytes name, struct bytes value,
                         struct fail *fail)
{
    struct auto_repair_settings fresh = a->settings;
    const char *first = NULL;
    TRY(auto_repair_setting_set(&fresh, name, value, &first, fail));
    bool dcs = strcmp(fresh.ignore_dcs, a->settings.ignore_dcs) != 0;
    a->settings = fresh;
    note_changed(a, bytes_str(first), value);
    if (a->schedule) {
        struct schedule_options o = options_of(a);
        schedule_set_options(a->schedule, &o);
        tell_rate(a);
        if (dcs)
            make_plan(a);
    }
    err_t err = a->changed.n > STATE_BYTES_MAX ? ERR_FULL : keep_state(a);
    return err == OK
               ? OK
               : fail_set(fail, err,
                          "the setting was changed, but could not be saved for the next start: %s",
                          err_name(err));
}

/* While nodes join, the ranges that they get are for them: a table can have one repair at a
 * time. */
static bool members_change(const struct auto_repair *a)
{
    return env_of(a)->view->changes.step != CHANGE_WAITING;
}

static bool is_paused(struct auto_repair *a)
{
    return a->paused || members_change(a);
}

err_t auto_repair_pause(struct auto_repair *a, bool paused)
{
    a->paused = paused;
    if (a->schedule)
        schedule_pause(a->schedule, is_paused(a));
    return keep_state(a);
}

/* --- Units ------------------------------------------------------------------------------------ */

static struct auto_repair_unit *unit_of(const struct auto_repair *a, uint64_t key)
{
    return map_get(&a->by_key, bytes_of(&key, sizeof key));
}

/* When all of a unit's ranges of a table were last repaired with all replicas, as this node has it
 * on record; with NULL, of its keyspace as a whole. INT64_MIN: never. */
static int64_t frozen_of(const struct auto_repair *a, const struct auto_repair_unit *u,
                         const struct table *t)
{
    const struct horizons *h = a->shard->horizons;
    int64_t least = INT64_MAX;
    for (const struct repair_range *x = u->ranges; x < u->ranges + u->ranges_count; x++) {
        int64_t frozen_s;
        if (t)
            frozen_s = horizon_repaired_s(h, t, x->after, x->to);
        else
            frozen_s = horizon_frozen_s(h, &u->table_id, x->after, x->to);
        least = frozen_s < least ? frozen_s : least;
    }
    return least;
}

/* Likewise of the unit, INT64_MIN also if its table is gone. A keyspace may have been repaired
 * table by table since it was last repaired as a whole, as nodetool repair does it. */
static int64_t repaired_s(const struct auto_repair *a, const struct auto_repair_unit *u)
{
    const struct schema *schema = env_of(a)->view->schema;
    const struct table *t = schema_table_by_id(schema, &u->table_id);
    const struct keyspace *ks = u->is_whole ? schema_keyspace(schema, u->keyspace) : NULL;
    int64_t recorded_s = t || ks ? frozen_of(a, u, t) : INT64_MIN, least = INT64_MAX;
    for (size_t i = 0; ks && (t = schema_next_table(schema, ks, &i));) {
        if (table_is_reserved(t))
            continue;
        int64_t frozen_s = frozen_of(a, u, t);
        if (frozen_s <= recorded_s)
            return recorded_s;
        least = frozen_s < least ? frozen_s : least;
    }
    return least == INT64_MAX ? recorded_s : least;
}

static int64_t plan_pause_us(const struct auto_repair *a)
{
    return (int64_t)(a->plan.count * PLAN_UNIT_US + a->plan.tables * PLAN_TABLE_US);
}

static void tell_members(struct auto_repair *a)
{
    const struct view *v = env_of(a)->view;
    struct permits_member *all = xcalloc(v->members_count, sizeof *all);
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        bool is_spared = member_has(m, TROUBLE_STUCK) || member_has(m, TROUBLE_OVER);
        all[i] = (struct permits_member){m->number, m->up && !is_spared};
    }
    schedule_set_members(a->schedule, all, v->members_count);
    free(all);
}

static void make_plan(struct auto_repair *a)
{
    const struct view *v = env_of(a)->view;
    map_free(&a->by_key);
    a->by_key = (struct map){0};
    arena_reset(&a->arena);
    auto_repair_plan_make(v, a->settings.ignore_dcs, a->since_s, true, &a->arena, &a->plan);
    a->epoch = v->epoch;
    schedule_units_begin(a->schedule);
    for (size_t i = 0; i < a->plan.count; i++) {
        struct auto_repair_unit *u = &a->plan.units[i];
        a->plan.of_schedule[i].repaired_s = repaired_s(a, u);
        map_put(&a->by_key, bytes_of(&u->key, sizeof u->key), u);
        schedule_unit_put(a->schedule, &a->plan.of_schedule[i]);
    }
    schedule_units_end(a->schedule);
    a->plan_due.us = now_of(a).mono.us + plan_pause_us(a);
}

void auto_repair_refresh(struct auto_repair *a)
{
    for (size_t i = 0; i < a->plan.count; i++)
        schedule_unit_repaired(a->schedule, a->plan.units[i].key, repaired_s(a, &a->plan.units[i]));
    a->refresh_due.us = now_of(a).mono.us + a->settings.check_interval_s * 1000000;
}

static bool may_have_missed(const struct view *v, const struct auto_repair_unit *u)
{
    const struct missed_writes *m = &v->catch_up.missed;
    if (u->replicas_count < 2 || !(m->keyspaces & missed_keyspace(u->keyspace)))
        return false;
    const struct table *t = schema_table_by_id(v->schema, &u->table_id);
    return u->is_whole || (t && table_catches_up(t));
}

/* Makes the units of the present round due, and tells control when none lacks writes any more. Any
 * repair with all replicas counts, whoever has started it. */
static void follow_missed(struct auto_repair *a)
{
    const struct view *v = env_of(a)->view;
    bool is_repaired = true;
    a->missed_due.us = now_of(a).mono.us + MISSED_US + plan_pause_us(a);
    for (size_t i = 0; i < a->plan.count; i++) {
        const struct auto_repair_unit *u = &a->plan.units[i];
        if (!may_have_missed(v, u))
            continue;
        schedule_unit_repaired(a->schedule, u->key, repaired_s(a, u));
        /* The schedule decides, because it remembers the repairs from before a TRUNCATE. */
        is_repaired &= !schedule_is_news(a->schedule, u->key, v->catch_up.missed.until_s + 1);
        schedule_unit_missed(a->schedule, u->key, v->catch_up.round_until_s);
    }
    if (!is_repaired)
        return;
    struct message_caught_up *m = xmalloc(sizeof *m);
    *m = (struct message_caught_up){
        {.from = a->shard->id, .to = ENDPOINT_CONTROL, .verb = VERB_CAUGHT_UP}, v->catch_up.missed};
    message_push(&a->shard->out, &m->head);
}

static void become_member(struct auto_repair *a, const struct member *self)
{
    struct schedule_options o = options_of(a);
    struct permits_options p = {.self = self->number,
                                .lease_us = LEASE_US,
                                .retry_us = RETRY_US,
                                .request_us = REQUEST_US,
                                .fresh = keep_since(a),
                                .seed = prng_u64(env_of(a)->random)};
    a->schedule = schedule_new(&o, &p, now_of(a));
    schedule_pause(a->schedule, is_paused(a));
    tell_members(a);
    make_plan(a);
}

static void view_changed(struct part *p)
{
    struct auto_repair *a = of_part(p);
    const struct view *v = env_of(a)->view;
    const struct member *self = view_self(v);
    if (self == NULL || a->shard->is_drained)
        return;
    if (a->schedule == NULL) {
        become_member(a, self);
        return;
    }
    tell_members(a);
    schedule_pause(a->schedule, is_paused(a));
    if (members_change(a) && !a->moving)
        a->latency_due = now_of(a).mono; /* the last look at quiet times */
    a->moving = members_change(a);
    if (a->epoch != v->epoch && now_of(a).mono.us >= a->plan_due.us)
        make_plan(a);
}

/* --- Sessions --------------------------------------------------------------------------------- */

static void run_free(struct run *x)
{
    struct run **at = &x->a->runs;
    while (*at != x)
        at = &(*at)->next;
    *at = x->next;
    free(x);
}

static void ended(struct auto_repair *a, uint64_t key, err_t err, const char *why)
{
    const struct auto_repair_unit *u = unit_of(a, key);
    schedule_ended(a->schedule, now_of(a), key, err, u ? repaired_s(a, u) : INT64_MIN, why);
}

static void command_over(void *ctx, const struct repair_command_info *info)
{
    struct run *x = ctx;
    struct auto_repair *a = x->a;
    char why[160];
    snprintf(why, sizeof why, "%.*s", BYTES_FMT(info->error));
    ended(a, x->key,
          info->state == REPAIR_COMMAND_COMPLETED ? OK
          : info->err                             ? info->err
                                                  : ERR_CANCELLED,
          why);
    run_free(x);
}

static void piece_repaired(void *ctx)
{
    const struct run *x = ctx;
    schedule_went_on(x->a->schedule, now_of(x->a), x->key);
}

static void refused(struct run *x, err_t err, const struct fail *fail, struct bytes skipped)
{
    char why[160];
    struct bytes text = fail->message.n ? fail->message : skipped;
    snprintf(why, sizeof why, "%.*s", BYTES_FMT(text));
    ended(x->a, x->key, err, why);
    run_free(x);
}

static void start(struct auto_repair *a, uint64_t key, bool forced)
{
    const struct auto_repair_unit *u = unit_of(a, key);
    struct arena arena;
    int64_t before = u ? repaired_s(a, u) : INT64_MIN;
    if (u == NULL) {
        ended(a, key, ERR_NOT_FOUND, "the table no longer exists");
        return;
    }
    if (!forced && schedule_is_news(a->schedule, key, before)) {
        schedule_unneeded(a->schedule, now_of(a), key, before);
        return;
    }
    if (repairer_is_busy(a->repairer, &u->table_id, u->ranges, u->ranges_count)) {
        schedule_put_off(a->schedule, now_of(a), key);
        return;
    }
    struct run *x = xcalloc(1, sizeof *x);
    *x = (struct run){.next = a->runs, .a = a, .key = key};
    a->runs = x;
    a->latency_due = now_of(a).mono;
    arena_init(&arena, 0);
    struct repair_options o;
    repair_options_init(&o, &arena);
    struct bytes table = u->table;
    o.incremental = true;
    const struct keyspace *ks = schema_keyspace(env_of(a)->view->schema, u->keyspace);
    o.paxos_only = u->is_rounds && ks && !view_is_copying(env_of(a)->view, ks);
    o.repair_paxos = u->is_whole || u->is_rounds;
    o.tables = (struct repair_names){.items = &table, .count = !u->is_whole};
    o.ranges = u->ranges;
    o.ranges_count = u->ranges_count;
    struct repairer_command c = {.keyspace = u->keyspace,
                                 .options = &o,
                                 .automatic = true,
                                 .is_whole = u->is_whole,
                                 .bytes_per_s = schedule_rate(a->schedule),
                                 .has_own_pace = true,
                                 .fresh_s =
                                     forced ? 0 : schedule_fresh_s(a->schedule, now_of(a), key),
                                 .goes_on = piece_repaired,
                                 .over = command_over,
                                 .ctx = x};
    struct fail fail = {.arena = &arena};
    struct bytes skipped;
    struct uuid id;
    uint32_t number = 0;
    err_t err = repairer_start(a->repairer, &c, &number, &id, &skipped, &fail);
    if (err != OK || number == 0)
        refused(x, err ? err : ERR_NOT_FOUND, &fail, skipped);
    else
        x->number = number;
    arena_free(&arena);
}

static void cancel(struct auto_repair *a, uint64_t key)
{
    for (struct run *x = a->runs; x; x = x->next)
        if (x->key == key) {
            /* It may have ended meanwhile: then we are told of that. */
            err_t err = repairer_cancel(a->repairer, x->number);
            (void)err;
            return;
        }
}

/* --- Permits ---------------------------------------------------------------------------------- */

bool auto_repair_serves(const struct message *m)
{
    const struct buf *b =
        &container_of((struct message *)(uintptr_t)m, struct message_bytes, head)->request;
    return b->n > 0 && b->p[0] == AUTO_REPAIR_REQUEST;
}

static void send_asks(struct auto_repair *a)
{
    struct permits_send s;
    while (permits_next_send(schedule_permits(a->schedule), now_of(a), &s)) {
        struct permit_ask *x = xcalloc(1, sizeof *x);
        x->id = s.id;
        x->message.head = (struct message){.sender = &a->permits_sender,
                                           .from = a->shard->id,
                                           .verb = VERB_REPAIR,
                                           .node = s.to,
                                           .needs_reply = true,
                                           .deadline = s.deadline};
        buf_u8(&x->message.request, AUTO_REPAIR_REQUEST);
        buf_put(&x->message.request, s.request, sizeof s.request);
        a->asks_out++;
        message_push(&a->shard->out, &x->message.head);
    }
}

static void pump(struct auto_repair *a)
{
    struct schedule_action x;
    while (schedule_next(a->schedule, now_of(a), &x)) {
        if (x.kind == SCHEDULE_START)
            start(a, x.key, x.forced);
        else
            cancel(a, x.key);
    }
    send_asks(a);
}

/* The scheduler's deadline does not tell when a permit has been granted or lost. */
static void permit_reply(struct sender *sender, struct message *m)
{
    struct auto_repair *a = container_of(sender, struct auto_repair, permits_sender);
    struct permit_ask *x =
        container_of(container_of(m, struct message_bytes, head), struct permit_ask, message);
    a->asks_out--;
    permits_reply(schedule_permits(a->schedule), now_of(a), x->id, m->err,
                  buf_bytes(&x->message.reply));
    buf_free(&x->message.request);
    buf_free(&x->message.reply);
    free(x);
    if (!a->shard->is_drained)
        pump(a);
}

static bool message(struct part *p, struct message *m)
{
    struct auto_repair *a = of_part(p);
    if (m->verb != VERB_REPAIR || !auto_repair_serves(m))
        return false;
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    err_t err = a->schedule == NULL
                    ? ERR_BOOTSTRAPPING
                    : permits_request(schedule_permits(a->schedule), now_of(a), b->from_member,
                                      bytes_skip(buf_bytes(&b->request), 1), &b->reply);
    message_reply(&a->shard->out, m, err);
    return true;
}

/* --- Time ------------------------------------------------------------------------------------- */

/* Rows are moved by repairs of this node, or by a change of members. */
static bool is_moving(const struct auto_repair *a)
{
    return repairer_is_active(a->repairer) || members_change(a);
}

static void look_at_latency(struct auto_repair *a)
{
    client_latency_ask(&a->latency, a->shard, &a->latency_sender);
    a->latency_due.us = now_of(a).mono.us + (is_moving(a) ? LATENCY_US : LATENCY_QUIET_US);
}

static void latency_reply(struct sender *sender, struct message *m)
{
    struct auto_repair *a = container_of(sender, struct auto_repair, latency_sender);
    struct histogram lately;
    (void)m;
    if (!client_latency_reply(&a->latency, &lately) || a->schedule == NULL)
        return;
    int64_t rate = schedule_rate(a->schedule),
            p99_us = (int64_t)histogram_quantile_us(&lately, 0.99);
    repairer_note_latency(a->repairer, p99_us, lately.count, !is_moving(a));
    if (job_pace_note_latency(a->shard->node->job_pace, p99_us, lately.count, !is_moving(a)))
        a->latency_due.us = now_of(a).mono.us + LATENCY_US;
    if (!members_change(a))
        schedule_latency(a->schedule, p99_us, lately.count);
    if (rate != schedule_rate(a->schedule))
        tell_rate(a);
}

static void tick(struct part *p)
{
    struct auto_repair *a = of_part(p);
    struct mono_us now = now_of(a).mono;
    /* the view that the shard began with */
    if (a->schedule == NULL)
        view_changed(p);
    if (a->schedule == NULL || a->shard->is_drained)
        return;
    if (a->epoch != env_of(a)->view->epoch && now.us >= a->plan_due.us)
        make_plan(a);
    if (now.us >= a->latency_due.us)
        look_at_latency(a);
    if (now.us >= a->refresh_due.us)
        auto_repair_refresh(a);
    if (env_of(a)->view->catch_up.missed.since_us && a->epoch == env_of(a)->view->epoch &&
        !members_change(a) && now.us >= a->missed_due.us)
        follow_missed(a);
    if (now.us >= schedule_deadline(a->schedule).us)
        pump(a);
}

static struct mono_us deadline(const struct part *p)
{
    const struct auto_repair *a = of_part(p);
    if (a->schedule == NULL || a->shard->is_drained)
        return MONO_NEVER;
    struct mono_us d = schedule_deadline(a->schedule);
    if (a->epoch != env_of(a)->view->epoch && a->plan_due.us < d.us)
        d = a->plan_due;
    /* Latency is of interest while something runs, and otherwise looked at when the shard takes a
     * turn anyway. */
    struct mono_us look = is_moving(a) ? a->latency_due : MONO_NEVER, now = now_of(a).mono;
    if (look.us < d.us)
        d = look;
    return d.us < now.us ? now : d;
}

/* --- Start and end ---------------------------------------------------------------------------- */

static bool is_idle(const struct part *p)
{
    const struct auto_repair *a = of_part(p);
    return a->asks_out == 0 && a->runs == NULL && a->latency.asked.missing == 0;
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    if (!auto_repair_stats(of_part(p), &out->schedule))
        out->schedule = (struct schedule_stats){0};
}

static void free_part(struct part *p)
{
    struct auto_repair *a = of_part(p);
    ensure(is_idle(p));
    if (a->schedule)
        schedule_free(a->schedule);
    map_free(&a->by_key);
    arena_free(&a->arena);
    buf_free(&a->changed);
    free(a);
}

static bool admin(struct part *p, struct message_admin *m)
{
    return auto_repair_admin(of_part(p), of_part(p)->shard, m);
}

static const struct part_calls auto_repair_calls = {.message = message,
                                                    .admin = admin,
                                                    .view_changed = view_changed,
                                                    .tick = tick,
                                                    .deadline = deadline,
                                                    .is_idle = is_idle,
                                                    .metrics = metrics,
                                                    .free = free_part};

void auto_repair_new(struct shard *s, struct repairer *r)
{
    struct auto_repair *a = xcalloc(1, sizeof *a);
    a->part.calls = &auto_repair_calls;
    a->permits_sender.reply = permit_reply;
    a->latency_sender.reply = latency_reply;
    a->shard = s;
    a->repairer = r;
    arena_init(&a->arena, 0);
    if (s->node->auto_repair)
        a->settings = *s->node->auto_repair;
    else
        auto_repair_settings_init(&a->settings);
    load_state(a);
    shard_add_part(s, &a->part);
}

struct auto_repair *auto_repair_of(const struct shard *s)
{
    const struct part *p = shard_part(s, &auto_repair_calls);
    return p ? of_part(p) : NULL;
}

/* --- What is shown ---------------------------------------------------------------------------- */

/* Forces the units of a table, or of all. One that has none of its own is part of those of its
 * keyspace. */
static size_t force(struct auto_repair *a, const struct keyspace *ks, struct bytes table,
                    enum schedule_forcing which)
{
    struct uuid whole = horizon_keyspace_id(ks->name);
    const struct table *t;
    size_t count = 0;
    for (size_t i = 0; (t = schema_next_table(env_of(a)->view->schema, ks, &i));)
        if (table.n == 0 || bytes_equal(t->name, table))
            count += schedule_force(a->schedule, &t->id, which);
    return table.n && count ? count : count + schedule_force(a->schedule, &whole, which);
}

err_t auto_repair_force(struct auto_repair *a, struct bytes keyspace, struct bytes table,
                        enum schedule_forcing which, size_t *count, struct fail *fail)
{
    const struct schema *schema = env_of(a)->view->schema;
    const struct keyspace *ks = keyspace.n ? schema_keyspace(schema, keyspace) : NULL;
    *count = 0;
    if (a->schedule == NULL)
        return fail_set(fail, ERR_BOOTSTRAPPING, "This node has not joined its cluster yet");
    if (keyspace.n && ks == NULL)
        return fail_set(fail, ERR_NOT_FOUND, "Keyspace [%.*s] does not exist.",
                        BYTES_FMT(keyspace));
    if (ks && table.n && schema_table(schema, keyspace, table) == NULL)
        return fail_set(fail, ERR_NOT_FOUND, "Unknown keyspace/cf pair (%.*s.%.*s)",
                        BYTES_FMT(keyspace), BYTES_FMT(table));
    *count = ks ? force(a, ks, table, which) : schedule_force(a->schedule, NULL, which);
    return OK;
}

bool auto_repair_stats(const struct auto_repair *a, struct schedule_stats *out)
{
    *out = (struct schedule_stats){.enabled = a->settings.enabled != 0, .paused = a->paused};
    if (a->schedule == NULL)
        return false;
    schedule_stats(a->schedule, now_of(a), out);
    return true;
}

int64_t auto_repair_born_s(const struct auto_repair *a, const struct table *t)
{
    int64_t created_s = auto_repair_created_s(t);
    if (a->schedule == NULL || !table_traits(t)->is_repaired ||
        (table_is_rounds(t) && replication_factor_total(&t->ks->replication) == 1 &&
         view_is_copying(env_of(a)->view, t->ks)))
        return wall_s(now_of(a).wall); /* nothing is scheduled for it */
    return created_s > a->since_s ? created_s : a->since_s;
}

struct listing {
    const struct auto_repair *a;
    void (*each)(void *ctx, const struct auto_repair_unit *u, const struct schedule_shown *x);
    void *ctx;
};

static void list_one(void *ctx, const struct schedule_shown *x)
{
    const struct listing *l = ctx;
    const struct auto_repair_unit *u = unit_of(l->a, x->key);
    if (u)
        l->each(l->ctx, u, x);
}

void auto_repair_list(const struct auto_repair *a,
                      void (*each)(void *ctx, const struct auto_repair_unit *u,
                                   const struct schedule_shown *x),
                      void *ctx)
{
    struct listing l = {a, each, ctx};
    if (a->schedule)
        schedule_list(a->schedule, now_of(a), list_one, &l);
}
