/* The scheduler of a node: see schedule.h. */
#include "repair/schedule.h"

#include "cql/base/backoff.h"
#include "cql/base/map.h"
#include "cql/base/prng.h"
#include "repair/pace.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    GRACE_NONE_S = 2 * 86400, /* tables with gc_grace_seconds 0 wait for nothing but space */
    RANK_PART = 16,           /* of an interval: between one replica's turn and the next one's */
    SESSIONS_MAX = 64,
};

struct unit {
    struct schedule_unit u;
    uint64_t key; /* of the map */
    size_t at;    /* in schedule.units */
    uint16_t *replicas;
    bool kept, gone, forced, running;
    bool withdrawn; /* the operator has cancelled the forced session that runs */
    enum { GOES_ON, LATE, NO_PERMIT, UNWANTED } cancelled; /* why, of what runs */
    uint32_t permit;
    int64_t missed_s; /* see schedule_unit_missed() */
    int64_t began_us, not_before_us;
    uint32_t failures, excluded; /* in a row */
    int64_t began_s, ended_s;
    int64_t began_before_s; /* the session before the one that runs */
    uint64_t sessions, failed;
    char text[160];
};

struct schedule {
    struct schedule_options o;
    struct permits *permits;
    struct prng random;
    uint16_t self;
    struct mono_us started;
    struct map by_key;
    struct unit **units;
    /* Of each unit the wall second from which on it may be begun; INT64_MIN: it is forced;
     * INT64_MAX: not at all. There are many units, and mostly none is due. */
    int64_t *turns;
    size_t count, cap;
    struct permits_member *members;
    size_t members_count;
    uint32_t wants[SESSIONS_MAX]; /* permits asked for, of no unit yet */
    uint32_t wants_count, running;
    struct unit *runs[SESSIONS_MAX]; /* `running` of them */
    bool paused;
    bool moved;       /* something happened since the last look */
    int64_t look_us;  /* the next look */
    int64_t paced_us; /* no start before */
    struct pace pace; /* nothing is begun while it is held */
    struct schedule_stats counters;
};

struct schedule *schedule_new(const struct schedule_options *o, const struct permits_options *p,
                              struct now now)
{
    struct schedule *s = xcalloc(1, sizeof *s);
    s->permits = permits_new(p, now);
    prng_init(&s->random, p->seed ^ 0x5c4ed);
    s->self = p->self;
    s->started = now.mono;
    schedule_set_options(s, o);
    return s;
}

static void unit_free(struct schedule *s, struct unit *u)
{
    map_del(&s->by_key, bytes_of(&u->key, sizeof u->key));
    free(u->replicas);
    free(u);
}

void schedule_free(struct schedule *s)
{
    for (size_t i = 0; i < s->count; i++)
        unit_free(s, s->units[i]);
    map_free(&s->by_key);
    permits_free(s->permits);
    free(s->units);
    free(s->turns);
    free(s->members);
    free(s);
}

struct permits *schedule_permits(struct schedule *s)
{
    return s->permits;
}

static void tell_permits(struct schedule *s)
{
    uint64_t slots = (uint64_t)s->members_count * s->o.permits_percent / 100;
    if (slots < s->o.permits_count)
        slots = s->o.permits_count;
    if (slots < 1)
        slots = 1;
    if (s->members_count)
        permits_set_members(s->permits, s->members, s->members_count,
                            slots < PERMIT_SLOTS_MAX ? (uint32_t)slots : PERMIT_SLOTS_MAX);
}

static void note_turn(struct schedule *s, struct unit *u);

void schedule_set_options(struct schedule *s, const struct schedule_options *o)
{
    s->o = *o;
    if (s->o.sessions_max > SESSIONS_MAX)
        s->o.sessions_max = SESSIONS_MAX;
    s->pace = (struct pace){.most = o->bytes_per_s,
                            .least = o->rate_least,
                            .factor = o->latency_factor,
                            .rate = o->bytes_per_s,
                            .quiet_p99_us = s->pace.quiet_p99_us};
    s->moved = true;
    for (size_t i = 0; i < s->count; i++)
        note_turn(s, s->units[i]);
    tell_permits(s);
}

void schedule_set_members(struct schedule *s, const struct permits_member *members, size_t count)
{
    struct permits_member *all = xmalloc((count ? count : 1) * sizeof *all);
    if (count)
        memcpy(all, members, count * sizeof *all);
    free(s->members);
    s->members = all;
    s->members_count = count;
    s->moved = true;
    tell_permits(s);
}

/* --- Units ------------------------------------------------------------------------------------ */

static struct unit *unit_of(const struct schedule *s, uint64_t key)
{
    return map_get(&s->by_key, bytes_of(&key, sizeof key));
}

void schedule_units_begin(struct schedule *s)
{
    for (size_t i = 0; i < s->count; i++)
        s->units[i]->kept = false;
}

static struct unit *unit_add(struct schedule *s, uint64_t key)
{
    if (s->count == s->cap) {
        s->cap = s->cap ? 2 * s->cap : 64;
        s->units = xrealloc(s->units, s->cap * sizeof(struct unit *));
        s->turns = xrealloc(s->turns, s->cap * sizeof *s->turns);
    }
    struct unit *u = xcalloc(1, sizeof *u);
    u->key = key;
    u->at = s->count;
    s->units[s->count++] = u;
    map_put(&s->by_key, bytes_of(&u->key, sizeof u->key), u);
    return u;
}

void schedule_unit_put(struct schedule *s, const struct schedule_unit *u)
{
    struct unit *x = unit_of(s, u->key);
    if (x == NULL)
        x = unit_add(s, u->key);
    size_t bytes = u->replicas_count * sizeof *x->replicas;
    free(x->replicas);
    x->replicas = xmalloc(bytes ? bytes : 1);
    if (bytes)
        memcpy(x->replicas, u->replicas, bytes);
    int64_t repaired_s =
        x->u.key == u->key && x->u.repaired_s > u->repaired_s ? x->u.repaired_s : u->repaired_s;
    x->u = *u;
    x->u.replicas = x->replicas;
    x->u.repaired_s = repaired_s;
    x->kept = true;
    x->gone = false;
    note_turn(s, x);
}

void schedule_units_end(struct schedule *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++) {
        struct unit *u = s->units[i];
        u->gone = !u->kept;
        if (u->gone && !u->running) {
            unit_free(s, u);
            continue;
        }
        s->turns[kept] = u->gone ? INT64_MAX : s->turns[i];
        u->at = kept;
        s->units[kept++] = u;
    }
    s->count = kept;
    s->moved = true;
}

void schedule_unit_repaired(struct schedule *s, uint64_t key, int64_t repaired_s)
{
    struct unit *u = unit_of(s, key);
    if (u && repaired_s > u->u.repaired_s) {
        u->u.repaired_s = repaired_s;
        note_turn(s, u);
        s->moved = true;
    }
}

void schedule_unit_missed(struct schedule *s, uint64_t key, int64_t until_s)
{
    struct unit *u = unit_of(s, key);
    if (u && u->missed_s != until_s) {
        u->missed_s = until_s;
        u->not_before_us = 0;
        note_turn(s, u);
        s->moved = true;
    }
}

/* --- When ------------------------------------------------------------------------------------- */

static bool is_up(const struct schedule *s, uint16_t number)
{
    size_t low = 0, high = s->members_count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        if (s->members[mid].number < number)
            low = mid + 1;
        else
            high = mid;
    }
    return low < s->members_count && s->members[low].number == number &&
           (s->members[low].up || number == s->self);
}

static bool all_up(const struct schedule *s, const struct unit *u)
{
    for (size_t i = 0; i < u->u.replicas_count; i++)
        if (!is_up(s, u->u.replicas[i]))
            return false;
    return true;
}

int64_t schedule_grace_s(int64_t gc_grace_s)
{
    return gc_grace_s > 0 ? gc_grace_s : GRACE_NONE_S;
}

static int64_t grace_of(const struct unit *u)
{
    return schedule_grace_s(u->u.gc_grace_s);
}

static int64_t interval_of(const struct schedule *s, const struct unit *u)
{
    int64_t interval = grace_of(u) / 2;
    if (s->o.interval_s > 0 && s->o.interval_s < interval)
        interval = s->o.interval_s;
    if (interval < s->o.interval_least_s)
        interval = s->o.interval_least_s;
    return interval < 1 ? 1 : interval;
}

/* Since when it is not repaired. */
static int64_t base_of(const struct unit *u)
{
    return u->u.repaired_s == INT64_MIN ? u->u.born_s : u->u.repaired_s;
}

/* 0 … 65535, the same on every node. */
static int64_t lot(uint64_t key, int64_t salt)
{
    uint64_t x = key ^ ((uint64_t)salt * 0x9e3779b97f4a7c15ull);
    x = (x ^ x >> 31) * 0xbf58476d1ce4e5b9ull;
    return (int64_t)((x ^ x >> 29) * 0x94d049bb133111ebull >> 48);
}

static bool has_missed(const struct unit *u)
{
    return u->missed_s && u->u.repaired_s <= u->missed_s;
}

static int64_t due_of(const struct schedule *s, const struct unit *u)
{
    int64_t interval = interval_of(s, u);
    if (has_missed(u))
        return u->missed_s + 1;
    if (u->u.repaired_s == INT64_MIN)
        return u->u.born_s + (int64_t)((double)interval * (double)lot(u->u.key, 0) / 65536);
    return u->u.repaired_s + interval -
           (int64_t)((double)interval / 4 * (double)lot(u->u.key, u->u.repaired_s) / 65536);
}

/* When this node begins it. INT64_MAX: never. */
static int64_t turn_of(const struct schedule *s, const struct unit *u)
{
    if (u->u.rank == SCHEDULE_NO_DUTY)
        return INT64_MAX;
    return due_of(s, u) + (has_missed(u) ? 0 : interval_of(s, u) / RANK_PART * u->u.rank);
}

static bool is_overdue(const struct schedule *s, const struct unit *u, int64_t now_s)
{
    int64_t limit = grace_of(u), twice = 2 * interval_of(s, u);
    if (limit < twice)
        limit = twice;
    return u->u.enabled && now_s - base_of(u) > limit;
}

/* To be called when anything has changed that this goes by. */
static void note_turn(struct schedule *s, struct unit *u)
{
    bool may_be_begun = u->u.enabled && !u->running && !u->gone;
    s->turns[u->at] = !may_be_begun ? INT64_MAX : u->forced ? INT64_MIN : turn_of(s, u);
}

/* Of one whose turn it is. */
static bool is_startable(const struct schedule *s, const struct unit *u, struct now now, bool open)
{
    bool is_delayed = now.mono.us < s->started.us + s->o.start_delay_us && !has_missed(u);
    return ((open && !is_delayed) || u->forced) && u->not_before_us <= now.mono.us && all_up(s, u);
}

/* Sorts as the units are to be begun. A later rank is less late, so that replicas of many late
 * units do not all begin with the same one. */
static uint32_t urgency_of(const struct schedule *s, const struct unit *u, struct now now)
{
    int64_t now_s = wall_s(now.wall), interval = interval_of(s, u);
    int64_t rank = u->u.rank == SCHEDULE_NO_DUTY ? 0 : u->u.rank * (interval / RANK_PART);
    if (u->forced)
        return 3u << 30;
    if (has_missed(u)) { /* above all that is overdue; the longest unrepaired first */
        int64_t age_s = now_s - base_of(u);
        return (2u << 30) + 1000000001 +
               (uint32_t)(age_s < 0         ? 0
                          : age_s < 1 << 26 ? age_s
                                            : 1 << 26);
    }
    if (is_overdue(s, u, now_s)) {
        double over = (double)(now_s - rank - base_of(u)) * 1000 / (double)grace_of(u);
        return 2u << 30 | (uint32_t)(over < 0 ? 0 : over < 1e9 ? over : 1e9);
    }
    double late = (double)(now_s - rank - due_of(s, u)) * 16384 / (double)interval;
    int32_t priority = u->u.priority < 0 ? 0 : u->u.priority > 1023 ? 1023 : u->u.priority;
    return 1u << 30 | (uint32_t)priority << 16 |
           (uint32_t)(late < 0       ? 0
                      : late < 65535 ? late
                                     : 65535);
}

static struct unit *best_unit(const struct schedule *s, struct now now, bool open, size_t *count)
{
    struct unit *best = NULL;
    uint32_t most = 0;
    int64_t now_s = wall_s(now.wall);
    *count = 0;
    for (size_t i = 0; i < s->count; i++) {
        struct unit *u = s->units[i];
        if (s->turns[i] > now_s || !is_startable(s, u, now, open))
            continue;
        uint32_t urgency = urgency_of(s, u, now);
        if (best == NULL || urgency > most || (urgency == most && u->u.key < best->u.key)) {
            best = u;
            most = urgency;
        }
        ++*count;
    }
    return best;
}

/* --- What to do ------------------------------------------------------------------------------- */

static bool may_begin(const struct schedule *s)
{
    return s->o.enabled && !s->paused && !s->pace.held;
}

static bool cancel_one(struct schedule *s, struct now now, struct schedule_action *out)
{
    for (uint32_t i = 0; i < s->running; i++) {
        struct unit *u = s->runs[i];
        if (u->cancelled != GOES_ON)
            continue;
        if (permits_state(s->permits, u->permit) == PERMIT_LOST)
            u->cancelled = NO_PERMIT;
        else if (u->gone || !u->u.enabled || u->withdrawn)
            u->cancelled = UNWANTED;
        else if (s->o.session_us > 0 && now.mono.us - u->began_us >= s->o.session_us)
            u->cancelled = LATE;
        else
            continue;
        *out = (struct schedule_action){.kind = SCHEDULE_CANCEL, .key = u->u.key};
        s->counters.cancelled++;
        return true;
    }
    return false;
}

static void drop_want(struct schedule *s, struct now now, uint32_t i)
{
    permits_release(s->permits, now, s->wants[i]);
    s->wants[i] = s->wants[--s->wants_count];
}

static void begin_unit(struct schedule *s, struct now now, struct unit *u, uint32_t permit,
                       struct schedule_action *out)
{
    *out = (struct schedule_action){.kind = SCHEDULE_START, .key = u->u.key, .forced = u->forced};
    u->running = true;
    u->cancelled = GOES_ON;
    u->permit = permit;
    u->began_us = now.mono.us;
    u->began_before_s = u->began_s;
    u->began_s = wall_s(now.wall);
    u->sessions++;
    s->runs[s->running++] = u;
    note_turn(s, u);
    s->counters.started++;
    s->paced_us = now.mono.us + s->o.pace_us;
}

/* Begins a unit with a permit that has come. */
static bool start_one(struct schedule *s, struct now now, struct unit *best,
                      struct schedule_action *out)
{
    for (uint32_t i = 0; i < s->wants_count; i++) {
        if (permits_state(s->permits, s->wants[i]) != PERMIT_HELD)
            continue;
        uint32_t permit = s->wants[i];
        s->wants[i] = s->wants[--s->wants_count];
        begin_unit(s, now, best, permit, out);
        return true;
    }
    return false;
}

static void drop_lost_wants(struct schedule *s, struct now now)
{
    for (uint32_t i = s->wants_count; i-- > 0;)
        if (permits_state(s->permits, s->wants[i]) == PERMIT_LOST)
            drop_want(s, now, i);
}

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* When the clock alone makes something startable. */
static int64_t next_look_us(const struct schedule *s, struct now now)
{
    int64_t at = s->o.look_us;
    int64_t now_s = wall_s(now.wall);
    for (size_t i = 0; i < s->count; i++) {
        int64_t turn = s->turns[i];
        if (turn == INT64_MAX || (turn > now_s && turn - now_s > at / 1000000))
            continue;
        int64_t wait = turn <= now_s ? 0 : (turn - now_s) * 1000000;
        int64_t backoff = s->units[i]->not_before_us - now.mono.us;
        if (backoff > wait)
            wait = backoff;
        if (wait > 0)
            at = least(at, wait);
    }
    at = least(at, windows_change_us(&s->o.windows, now.wall));
    int64_t delayed = s->started.us + s->o.start_delay_us - now.mono.us;
    if (delayed > 0)
        at = least(at, delayed);
    return now.mono.us + (at < 1 ? 1 : at);
}

static bool look_for_action(struct schedule *s, struct now now, struct schedule_action *out)
{
    size_t startable = 0;
    struct unit *best =
        may_begin(s) ? best_unit(s, now, windows_open(&s->o.windows, now.wall), &startable) : NULL;
    size_t room = s->o.sessions_max > s->running ? s->o.sessions_max - s->running : 0;
    size_t wanted = startable < room ? startable : room;
    drop_lost_wants(s, now);
    while (s->wants_count > wanted)
        drop_want(s, now, s->wants_count - 1);
    bool paced = now.mono.us < s->paced_us && !(best && (best->forced || has_missed(best)));
    if (best && !paced) {
        uint32_t urgency = urgency_of(s, best, now);
        for (uint32_t i = 0; i < s->wants_count; i++)
            permits_set_urgency(s->permits, s->wants[i], urgency);
        while (s->wants_count < wanted)
            s->wants[s->wants_count++] = permits_want(s->permits, now, urgency);
        if (start_one(s, now, best, out))
            return true;
    }
    s->look_us = next_look_us(s, now);
    if (best && paced)
        s->look_us = least(s->look_us, s->paced_us);
    s->moved = false;
    return false;
}

bool schedule_is_news(const struct schedule *s, uint64_t key, int64_t repaired_s)
{
    const struct unit *u = unit_of(s, key);
    return u && repaired_s > u->u.repaired_s;
}

bool schedule_next(struct schedule *s, struct now now, struct schedule_action *out)
{
    if (s->members_count == 0)
        return false;
    permits_tick(s->permits, now);
    if (cancel_one(s, now, out))
        return true;
    bool permits_moved = false;
    for (uint32_t i = 0; i < s->wants_count; i++)
        permits_moved |= permits_state(s->permits, s->wants[i]) != PERMIT_WANTED;
    if (!s->moved && !permits_moved && now.mono.us < s->look_us)
        return false;
    return look_for_action(s, now, out);
}

struct mono_us schedule_deadline(const struct schedule *s)
{
    struct mono_us d = permits_deadline(s->permits);
    if (s->members_count == 0)
        return d;
    if (s->moved)
        return (struct mono_us){INT64_MIN};
    d.us = least(d.us, s->look_us);
    for (uint32_t i = 0; i < s->running; i++) {
        const struct unit *u = s->runs[i];
        if (u->cancelled == GOES_ON && s->o.session_us > 0)
            d.us = least(d.us, u->began_us + s->o.session_us);
    }
    return d;
}

/* --- How it ended ----------------------------------------------------------------------------- */

static int64_t backoff_of(struct schedule *s, const struct unit *u)
{
    struct backoff b = {.first_us = s->o.backoff_us, .max_us = s->o.backoff_us_max};
    uint32_t times = u->failures > u->excluded ? u->failures : u->excluded;
    int64_t us =
        u->failures > s->o.retries_max ? b.max_us : backoff_after_us(b, times ? times - 1 : 0);
    /* A table whose gc_grace_seconds is short is not kept waiting for long. */
    int64_t part = interval_of(s, u) * 1000000 / 8;
    if (us > part)
        us = part > s->o.backoff_us ? part : s->o.backoff_us;
    return us * 3 / 4 + (int64_t)prng_below(&s->random, (uint64_t)us / 2 + 1);
}

static bool is_excluded(err_t err)
{
    return err == ERR_OVERLAPS || err == ERR_BUSY || err == ERR_OVERLOADED;
}

static void run_over(struct schedule *s, struct now now, struct unit *u)
{
    permits_release(s->permits, now, u->permit);
    u->running = u->withdrawn = false;
    u->cancelled = GOES_ON;
    u->permit = 0;
    for (uint32_t i = 0; i < s->running; i++)
        if (s->runs[i] == u)
            s->runs[i] = s->runs[--s->running];
    s->moved = true;
}

/* Its session is over: it waits for its next turn, unless it is gone. */
static void unit_rests(struct schedule *s, struct unit *u)
{
    if (!u->gone) {
        note_turn(s, u);
        return;
    }
    struct unit *last = s->units[--s->count];
    s->units[u->at] = last;
    s->turns[u->at] = s->turns[s->count];
    last->at = u->at;
    unit_free(s, u);
}

void schedule_went_on(struct schedule *s, struct now now, uint64_t key)
{
    struct unit *u = unit_of(s, key);
    ensure(u != NULL && u->running);
    u->began_us = now.mono.us;
}

/* A unit is due after three quarters of its interval at the earliest, so its oldest part is never
 * fresh then. */
int64_t schedule_fresh_s(const struct schedule *s, struct now now, uint64_t key)
{
    const struct unit *u = unit_of(s, key);
    int64_t fresh_s = wall_s(now.wall) - interval_of(s, u) / 4;
    return has_missed(u) && u->missed_s > fresh_s ? u->missed_s : fresh_s;
}

static struct unit *not_begun(struct schedule *s, struct now now, uint64_t key)
{
    struct unit *u = unit_of(s, key);
    ensure(u != NULL && u->running);
    run_over(s, now, u);
    u->began_s = u->began_before_s;
    u->sessions--;
    s->counters.started--;
    s->paced_us = now.mono.us;
    return u;
}

void schedule_unneeded(struct schedule *s, struct now now, uint64_t key, int64_t repaired_s)
{
    struct unit *u = not_begun(s, now, key);
    u->failures = u->excluded = 0;
    u->text[0] = 0;
    if (repaired_s > u->u.repaired_s)
        u->u.repaired_s = repaired_s;
    unit_rests(s, u);
}

void schedule_put_off(struct schedule *s, struct now now, uint64_t key)
{
    struct unit *u = not_begun(s, now, key);
    u->excluded++;
    u->not_before_us = now.mono.us + backoff_of(s, u);
    s->counters.excluded++;
    unit_rests(s, u);
}

void schedule_ended(struct schedule *s, struct now now, uint64_t key, err_t err, int64_t repaired_s,
                    const char *text)
{
    struct unit *u = unit_of(s, key);
    ensure(u != NULL && u->running);
    bool own_doing = u->cancelled == NO_PERMIT || u->cancelled == UNWANTED;
    run_over(s, now, u);
    u->ended_s = wall_s(now.wall);
    u->excluded = is_excluded(err) ? u->excluded + 1 : 0;
    if (err == OK) {
        u->failures = 0;
        u->forced = false;
        if (repaired_s > u->u.repaired_s)
            u->u.repaired_s = repaired_s;
        u->text[0] = 0;
        s->counters.succeeded++;
    } else if (is_excluded(err) || own_doing) {
        s->counters.excluded += is_excluded(err);
    } else {
        u->failures++;
        u->failed++;
        snprintf(u->text, sizeof u->text, "%s", text && *text ? text : err_name(err));
        s->counters.failed++;
    }
    u->not_before_us = now.mono.us + backoff_of(s, u);
    unit_rests(s, u);
}

void schedule_pause(struct schedule *s, bool paused)
{
    s->paused = paused;
    s->moved = true;
}

size_t schedule_force(struct schedule *s, const struct uuid *table_id, enum schedule_forcing which)
{
    size_t count = 0;
    for (size_t i = 0; i < s->count; i++) {
        struct unit *u = s->units[i];
        if (u->gone || !u->u.enabled ||
            (table_id && memcmp(&u->u.table_id, table_id, sizeof *table_id)))
            continue;
        if (which == SCHEDULE_FORCE_NONE ? !u->forced
                                         : which == SCHEDULE_FORCE_PRIMARY && u->u.rank != 0)
            continue;
        u->forced = which != SCHEDULE_FORCE_NONE;
        u->withdrawn = u->running && !u->forced;
        u->not_before_us = 0;
        note_turn(s, u);
        count++;
    }
    s->moved = true;
    return count;
}

/* --- Sparing the clients ---------------------------------------------------------------------- */

void schedule_latency(struct schedule *s, int64_t p99_us, uint64_t requests)
{
    s->moved |= s->running == 0 && s->pace.held;
    pace_note(&s->pace, p99_us, requests, s->running == 0);
}

int64_t schedule_rate(const struct schedule *s)
{
    return s->pace.rate;
}

/* --- What is shown ---------------------------------------------------------------------------- */

const char *schedule_state_name(enum schedule_state state)
{
    static const char *const names[] = {"waiting",     "due",          "running",
                                        "backing_off", "replica_down", "disabled"};
    return names[state];
}

static enum schedule_state state_of(const struct schedule *s, const struct unit *u, struct now now)
{
    if (!u->u.enabled)
        return SCHEDULE_DISABLED;
    if (u->running)
        return SCHEDULE_RUNNING;
    if (!u->forced && due_of(s, u) > wall_s(now.wall))
        return SCHEDULE_WAITING;
    if (!all_up(s, u))
        return SCHEDULE_REPLICA_DOWN;
    return u->failures && u->not_before_us > now.mono.us ? SCHEDULE_BACKING_OFF : SCHEDULE_DUE;
}

void schedule_list(const struct schedule *s, struct now now,
                   void (*each)(void *ctx, const struct schedule_shown *u), void *ctx)
{
    int64_t now_s = wall_s(now.wall);
    for (size_t i = 0; i < s->count; i++) {
        const struct unit *u = s->units[i];
        if (u->gone)
            continue;
        struct schedule_shown x = {
            .key = u->u.key,
            .state = state_of(s, u, now),
            .overdue = is_overdue(s, u, now_s),
            .forced = u->forced,
            .due_s = u->u.enabled ? turn_of(s, u) : INT64_MAX,
            .repaired_s = u->u.repaired_s,
            .born_s = u->u.born_s,
            .age_s = now_s - base_of(u),
            .began_s = u->began_s,
            .ended_s = u->ended_s,
            .failures = u->failures,
            .sessions = u->sessions,
            .failed = u->failed,
            .text = u->text,
            .priority = u->u.priority,
            .rank = u->u.rank,
            .replicas = u->u.replicas,
            .replicas_count = u->u.replicas_count,
        };
        each(ctx, &x);
    }
}

void schedule_stats(const struct schedule *s, struct now now, struct schedule_stats *out)
{
    *out = s->counters;
    for (size_t i = 0; i < s->count; i++) {
        const struct unit *u = s->units[i];
        if (u->gone)
            continue;
        enum schedule_state state = state_of(s, u, now);
        out->units++;
        out->disabled += state == SCHEDULE_DISABLED;
        out->due += state == SCHEDULE_DUE;
        out->backing_off += state == SCHEDULE_BACKING_OFF;
        out->replica_down += state == SCHEDULE_REPLICA_DOWN;
        out->overdue += is_overdue(s, u, wall_s(now.wall));
        int64_t age = wall_s(now.wall) - base_of(u);
        if (state != SCHEDULE_DISABLED && age > out->oldest_age_s)
            out->oldest_age_s = age;
    }
    out->running = s->running;
    out->permits_held = s->running;
    for (uint32_t i = 0; i < s->wants_count; i++)
        out->permits_held += permits_state(s->permits, s->wants[i]) == PERMIT_HELD;
    out->permits_wanted = s->running + s->wants_count - out->permits_held;
    out->enabled = s->o.enabled;
    out->paused = s->paused;
    out->in_window = windows_open(&s->o.windows, now.wall);
    out->held_by_latency = s->pace.held;
    out->rate = s->pace.rate;
    out->quiet_p99_us = (int64_t)s->pace.quiet_p99_us;
}
