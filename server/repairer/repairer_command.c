/* Commands: what `nodetool repair` of one keyspace starts, its sessions one after another (or -j at
 * a time), and what it says meanwhile, in Cassandra's words. See repairer.h. */
#include "server/repairer/repairer_priv.h"

#include "storage/horizon.h"

#include <stdlib.h>

enum {
    LINES_BYTES_MAX = 512 * 1024,
    ERROR_BYTES_MAX = 1024,
    /* Sessions of one command at a time: a session takes some round trips, in which it mostly
     * waits. */
    MOVE_SESSIONS = 8,
    FAR_SESSIONS = 4,
    WHOLE_SESSIONS = 8,
    WHOLE_FAR_SESSIONS = 32,
    /* Further tables of a session, times its ranges: their sums are one answer, which must not be
     * late. */
    OTHERS_RANGES_MAX = 32 * 1024,
    SESSION_MEMORY_MAX = 4 * 1024 * 1024,
    /* With other datacenters: what a round trip holds. */
    FAR_SESSION_MEMORY_MAX = 16 * 1024 * 1024,
    /* Before a session is begun again whose ranges another repair had: a quarter of the time that
     * the command has waited, within these bounds. */
    AGAIN_US_MIN = 2 * 1000 * 1000,
    AGAIN_US_MAX = 15 * 1000 * 1000,
    /* A command to which nothing else happens for so long has failed. */
    WAIT_US_MAX = 600 * 1000 * 1000,
};

struct line {
    struct wall_us at;
    enum repair_line_kind kind;
    struct buf text; /* malloc'ed */
};

/* Cassandra's session: a group, all of its tables. */
struct group_state {
    struct uuid id;                  /* of its first session: what lines call it by */
    size_t tables_left, tables_done; /* done: without a failure */
    uint64_t bytes_moved;            /* by sessions that have ended */
    char *why;                       /* malloc'ed; NULL: none of its sessions has failed */
};

/* A group and a table (a *unit*), from the piece behind that token on. */
struct late_unit {
    size_t unit;
    struct token after;
};

struct command {
    struct list item;
    struct repairer *repairer;
    uint32_t number;
    struct uuid id;
    struct arena arena;
    struct repair_options options;
    struct bytes keyspace;
    struct view *view; /* reference: the plan points into it */
    struct repair_plan plan;
    struct group_state *groups;
    size_t next, ended, failed; /* of groups × tables */
    /* Sessions whose ranges another repair had, and those of tables that were found to differ: they
     * are begun from `again` on. */
    struct buf late; /* of struct late_unit; malloc'ed */
    struct mono_us again;
    struct mono_us went_on; /* when a session that met no other repair ended last */
    uint32_t running;
    bool automatic, has_own_pace, cancelled;
    enum move_kind move;
    bool moves;  /* it is part of a change of membership, of which no history is kept */
    bool is_far; /* some of those who take part are in other datacenters */
    /* As struct repairer_command has it; no history is kept of its sessions. And their earliest
     * freeze. */
    bool is_whole;
    int64_t frozen_s;
    int64_t bytes_per_s, fresh_s, floor_age_s, floor_s;
    struct wall_us equal_until;
    bool has_few_rows;
    enum repair_command_state state;
    err_t err;
    char error[ERROR_BYTES_MAX];
    struct now began, finished;
    struct repair_progress done; /* of the sessions that have ended */
    struct line *lines;          /* from number lines_first on */
    uint64_t lines_first, lines_count;
    size_t lines_room, lines_bytes;
    void (*over)(void *ctx, const struct repair_command_info *info);
    void (*goes_on)(void *ctx);
    void *ctx;
};

const struct repair_plan *command_plan(const struct command *c)
{
    return &c->plan;
}

const struct repair_options *command_options(const struct command *c)
{
    return &c->options;
}

const struct view *command_view(const struct command *c)
{
    return c->view;
}

enum move_kind command_move(const struct command *c)
{
    return c->move;
}

struct wall_us command_equal_until(const struct command *c)
{
    return c->equal_until;
}

bool command_has_few_rows(const struct command *c)
{
    return c->has_few_rows;
}

int64_t command_floor_age_s(const struct command *c)
{
    return c->floor_age_s ? c->floor_age_s : c->repairer->shard->node->paxos_grace_s;
}

struct uuid command_id(const struct command *c)
{
    return c->id;
}

struct bytes command_keyspace(const struct command *c)
{
    return c->keyspace;
}

static size_t units(const struct command *c)
{
    return c->plan.groups_count * c->plan.tables_count;
}

bool command_is_whole(const struct command *c, bool *is_last, int64_t *frozen_s)
{
    *is_last = c->ended + 1 == units(c) && c->failed == 0;
    *frozen_s = c->frozen_s;
    return c->is_whole;
}

static struct now now_of(const struct command *c)
{
    return repairer_env(c->repairer)->now;
}

/* --- What it says ----------------------------------------------------------------------------- */

static void forget_lines(struct command *c, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        c->lines_bytes -= c->lines[i].text.n;
        buf_free(&c->lines[i].text);
    }
    c->lines_count -= count;
    c->lines_first += count;
    if (c->lines_count)
        memmove(c->lines, c->lines + count, c->lines_count * sizeof *c->lines);
}

/* text is taken over. The oldest lines go when there is no room. */
static void say(struct command *c, enum repair_line_kind kind, struct buf *text)
{
    if (c->lines_count == c->lines_room) {
        c->lines_room = c->lines_room ? 2 * c->lines_room : 8;
        c->lines = xrealloc(c->lines, c->lines_room * sizeof *c->lines);
    }
    c->lines[c->lines_count++] = (struct line){now_of(c).wall, kind, *text};
    c->lines_bytes += text->n;
    *text = (struct buf){0};
    size_t drop = 0, bytes = c->lines_bytes;
    while (drop + 1 < c->lines_count && bytes > LINES_BYTES_MAX)
        bytes -= c->lines[drop++].text.n;
    forget_lines(c, drop);
}

static void say_text(struct command *c, enum repair_line_kind kind, const char *text)
{
    struct buf b = {0};
    buf_put_str(&b, text);
    say(c, kind, &b);
}

static void say_group_ended(struct command *c, size_t group)
{
    const struct repair_group *g = &c->plan.groups[group];
    const struct group_state *s = &c->groups[group];
    struct buf b = {0};
    repair_put_session_ended(&b, &s->id, g->ranges, g->ranges_count, s->why,
                             s->why ? -1 : (int)(100 * c->ended / units(c)));
    say(c, s->why ? REPAIR_LINE_ERROR : REPAIR_LINE_PROGRESS, &b);
}

/* --- Its end ---------------------------------------------------------------------------------- */

static void progress_add(struct repair_progress *sum, const struct repair_progress *p)
{
    sum->leaves_compared += p->leaves_compared;
    sum->leaves_differed += p->leaves_differed;
    sum->rows_differed += p->rows_differed;
    sum->rows_moved += p->rows_moved;
    sum->rows_healed += p->rows_healed;
    sum->bytes_compared += p->bytes_compared;
    sum->bytes_moved += p->bytes_moved;
}

static void info_of(const struct command *c, struct repair_command_info *out)
{
    bool all = c->plan.groups_count > 0;
    *out = (struct repair_command_info){
        .number = c->number,
        .id = c->id,
        .keyspace = c->keyspace,
        .options = &c->options,
        .plan = &c->plan,
        .view = c->view,
        .state = c->state,
        .automatic = c->automatic,
        .moves = c->moves,
        .err = c->err,
        .error = bytes_str(c->error),
        .began = c->began,
        .ended = c->finished,
        .tables_count = c->plan.tables_count,
        .ranges_count = c->plan.ranges_shown,
        .sessions_count = units(c),
        .sessions_ended = c->ended,
        .sessions_failed = c->failed,
        .progress = c->done,
        .floor_s = c->floor_s,
        .lines = c->lines_first + c->lines_count,
    };
    for (size_t i = 0; i < c->plan.groups_count; i++)
        all = all && c->plan.groups[i].all_replicas;
    out->all_replicas = all && c->options.preview == REPAIR_PREVIEW_NONE;
    /* A large table counts by the part of the ring that its ended sessions have passed, and by how
     * far the running one is with its part. */
    double ended = (double)c->ended;
    list_for_each(it, &c->repairer->sessions)
    {
        const struct repair_run *x = container_of(it, const struct repair_run, item);
        struct repair_progress p;
        if (x->command != c)
            continue;
        repair_session_progress(x->machine, &p);
        progress_add(&out->progress, &p);
        ended += repair_ranges_share(&(struct repair_range){TOKEN_MIN, x->after}, 1) +
                 repair_ranges_share(&(struct repair_range){x->after, x->end}, 1) * p.percent / 100;
    }
    out->progress.percent =
        (uint16_t)(out->sessions_count ? 100 * ended / (double)out->sessions_count : 100);
}

/* The first thing that went wrong is what it is said to have failed with. */
static void note_error(struct command *c, err_t err, const char *text)
{
    if (c->err != OK)
        return;
    c->err = err;
    snprintf(c->error, sizeof c->error, "%s", text);
}

static void say_end(struct command *c)
{
    struct buf b = {0};
    bool failed = c->state != REPAIR_COMMAND_COMPLETED;
    if (failed)
        repair_put_command_failed(&b, c->number, bytes_str(c->error));
    else
        repair_put_result(&b, &c->options, c->done.rows_differed == 0, c->failed);
    say(c, failed ? REPAIR_LINE_ERROR : REPAIR_LINE_SUCCESS, &b);
    repair_put_command_ended(&b, c->number, (now_of(c).mono.us - c->began.mono.us) / 1000000,
                             failed);
    say(c, REPAIR_LINE_COMPLETE, &b);
}

static void command_end(struct command *c)
{
    struct repairer *r = c->repairer;
    c->finished = now_of(c);
    c->state = c->cancelled   ? REPAIR_COMMAND_CANCELLED
               : c->err != OK ? REPAIR_COMMAND_FAILED
                              : REPAIR_COMMAND_COMPLETED;
    say_end(c);
    r->late_count -= (uint32_t)(c->late.n / sizeof(struct late_unit));
    c->late.n = 0;
    r->active_count--;
    r->stats.commands_failed += c->err != OK;
    if (!c->moves)
        history_command_ended(r->history, c, c->err != OK ? c->error : NULL);
    struct repair_command_info info;
    info_of(c, &info);
    repairer_log_result(r, &info);
    if (c->over)
        c->over(c->ctx, &info);
}

/* --- Its sessions ----------------------------------------------------------------------------- */

/* True if the table was dropped or emptied since the plan was made. */
static bool is_gone(const struct command *c, size_t table)
{
    const struct table *t = c->plan.tables[table];
    return !schema_live_table(repairer_env(c->repairer)->view->schema, &t->id, t->incarnation);
}

/* While members change nothing need be moved of such a table. What is written after it was emptied
 * is judged by a view that knows of the change. Nor does it fail the repair of a whole keyspace.
 * The directory of a view never fails a repair in this way, because the cluster drops it
 * unasked. */
static bool is_needless(const struct command *c, size_t table)
{
    return (c->moves || c->is_whole || table_traits(c->plan.tables[table])->may_vanish) &&
           is_gone(c, table);
}

/* Of a table that is gone, or a replica that is down by now: why it cannot be begun. */
static bool is_out_of_date(const struct command *c, size_t group, size_t table, char *why,
                           size_t why_bytes)
{
    const struct view *v = repairer_env(c->repairer)->view;
    const struct table *t = c->plan.tables[table];
    if (is_gone(c, table)) {
        snprintf(why, why_bytes,
                 "Table %.*s.%.*s was dropped or truncated while it was being repaired",
                 BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        return true;
    }
    const struct repair_group *g = &c->plan.groups[group];
    for (size_t i = 1; i < g->participants_count; i++) {
        const struct member *m = view_member(v, g->participants[i]);
        if (m && m->up)
            continue;
        char address[ADDRESS_TEXT_MAX] = "a node that has left";
        struct buf b = {0};
        if (m)
            address_format(m->internode, address);
        repair_put_not_alive(&b, bytes_str(address));
        snprintf(why, why_bytes, "%.*s", BYTES_FMT(buf_bytes(&b)));
        buf_free(&b);
        return true;
    }
    return false;
}

static void unit_ended(struct command *c, size_t group, err_t err, const char *why)
{
    struct group_state *s = &c->groups[group];
    c->ended++;
    if (err != OK) {
        c->failed++;
        c->repairer->stats.sessions_failed++;
        note_error(c, err, why);
        if (s->why == NULL)
            s->why = strdup(why);
    }
    s->tables_done += err == OK;
    if (--s->tables_left == 0)
        say_group_ended(c, group);
}

/* How many sessions run at a time. Operators bound the load with job threads, which a session
 * hardly is while it waits for another datacenter. */
static uint32_t sessions_max(const struct command *c)
{
    uint32_t threads = c->options.job_threads > 0 ? (uint32_t)c->options.job_threads : 1;
    if (c->moves)
        return MOVE_SESSIONS;
    if (c->is_whole)
        return c->is_far ? WHOLE_FAR_SESSIONS : WHOLE_SESSIONS;
    bool waits = c->is_far && !c->automatic && c->options.parallelism == REPAIR_PARALLEL;
    return waits && threads < FAR_SESSIONS ? FAR_SESSIONS : threads;
}

int64_t command_session_rate(const struct command *c)
{
    int64_t of_node = c->repairer->shard->stream_bytes_per_s;
    /* Without any limit, the clients' latency sets one. */
    bool is_paced = c->moves || (of_node == 0 && !c->has_own_pace);
    int64_t own = is_paced ? c->repairer->pace.rate : c->bytes_per_s;
    int64_t far = c->is_far ? c->repairer->shard->inter_dc_bytes_per_s : 0;
    if (far && (of_node == 0 || far < of_node))
        of_node = far;
    int64_t share = of_node ? of_node / c->repairer->sessions_count + 1 : 0;
    if (own)
        own = own / c->running + 1;
    return share == 0 || (own && own < share) ? own : share;
}

/* How many of the next tables a session takes along: of a whole keyspace, all but the last. */
static size_t others_to_compare(const struct command *c)
{
    if (!c->is_whole || c->next == units(c))
        return 0;
    const struct repair_group *g = &c->plan.groups[0];
    size_t left = units(c) - c->next - 1, most = OTHERS_RANGES_MAX / g->ranges_count;
    most = most < REPAIR_TABLES_MAX ? most : REPAIR_TABLES_MAX;
    return left < most ? left : most;
}

/* True if an attempt that was interrupted has repaired the piece. The last table of a whole
 * keyspace records its pieces for all tables, so it leaves none out. */
static bool is_fresh(struct command *c, size_t unit, const struct repair_piece *p)
{
    const struct repair_range *x = (const struct repair_range *)(void *)p->ranges.p;
    const struct table *t = c->plan.tables[unit % c->plan.tables_count];
    int64_t least_s = INT64_MAX, frozen_s;
    if (c->fresh_s == 0 || (c->is_whole && unit + 1 == units(c)))
        return false;
    for (size_t i = 0; i < p->ranges.n / sizeof *x; i++) {
        frozen_s = horizon_repaired_s(c->repairer->shard->horizons, t, x[i].after, x[i].to);
        least_s = frozen_s < least_s ? frozen_s : least_s;
    }
    if (least_s > c->fresh_s && least_s < c->frozen_s)
        c->frozen_s = least_s;
    return least_s > c->fresh_s;
}

/* Returns the next piece to repair, on that grid or on a finer one that this node needs. */
static struct repair_piece next_piece(struct command *c, size_t unit, struct token after,
                                      uint8_t grid_bits)
{
    const struct repair_group *g = &c->plan.groups[unit / c->plan.tables_count];
    const struct table *t = c->plan.tables[unit % c->plan.tables_count];
    uint8_t own_bits = repairer_grid_bits(c->repairer, &t->id, g->ranges, g->ranges_count);
    for (;;) {
        struct repair_piece p =
            repair_plan_piece(g, after, own_bits > grid_bits ? own_bits : grid_bits);
        if (p.end.value == INT64_MAX || !is_fresh(c, unit, &p))
            return p;
        after = p.end;
        buf_free(&p.ranges);
    }
}

/* is_next: the units behind it are not begun yet. A session takes these along only if it has all of
 * the group. */
static struct repair_run *begin_piece(struct command *c, size_t unit, struct token after,
                                      uint8_t grid_bits, bool is_next)
{
    struct repair_piece piece = next_piece(c, unit, after, grid_bits);
    size_t others = is_next && !piece.is_part ? others_to_compare(c) : 0;
    struct repair_run *x = repair_run_start(c->repairer, c, unit / c->plan.tables_count,
                                            unit % c->plan.tables_count, others, &piece);
    buf_free(&piece.ranges);
    x->after = after;
    x->first_id = x->id;
    c->next += others;
    c->running++;
    return x;
}

static void begin_unit(struct command *c, size_t unit, struct token after, bool is_next)
{
    struct repairer *r = c->repairer;
    size_t group = unit / c->plan.tables_count, table = unit % c->plan.tables_count;
    char why[256];
    bool needless = is_needless(c, table);
    if (needless || is_out_of_date(c, group, table, why, sizeof why)) {
        if (table == 0)
            coord_timeuuid(repairer_env(r), c->groups[group].id.b);
        unit_ended(c, group, needless ? OK : ERR_UNAVAILABLE, why);
        return;
    }
    const struct repair_run *x = begin_piece(c, unit, after, 0, is_next);
    if (table == 0)
        c->groups[group].id = x->id;
    if (!c->moves && !c->is_whole)
        history_session_began(r->history, c, group, table, &x->id);
}

static void begin_late_unit(struct command *c)
{
    struct late_unit late;
    c->late.n -= sizeof late;
    c->repairer->late_count--;
    memcpy(&late, c->late.p + c->late.n, sizeof late);
    begin_unit(c, late.unit, late.after, false);
}

static void add_late_unit(struct command *c, size_t unit, struct token after)
{
    buf_put(&c->late, &(struct late_unit){unit, after}, sizeof(struct late_unit));
    c->repairer->late_count++;
}

/* The last session of a whole keyspace waits for all others. */
static bool has_next(const struct command *c)
{
    return c->next < units(c) && (!c->is_whole || c->next + 1 < units(c) || c->ended == c->next);
}

/* Begins what may begin; ends the command when nothing is left. */
static void advance(struct command *c)
{
    if (c->state != REPAIR_COMMAND_RUNNING)
        return;
    bool stops = c->cancelled || c->repairer->shard->is_drained;
    while (c->running < sessions_max(c) && has_next(c) && !stops)
        begin_unit(c, c->next++, TOKEN_MIN, true);
    while (c->running < sessions_max(c) && c->late.n && c->again.us <= now_of(c).mono.us && !stops)
        begin_late_unit(c);
    if (c->running == 0 && ((c->next == units(c) && c->late.n == 0) || stops))
        command_end(c);
}

/* The mover answers a failure by starting the keyspace again, which compares all that it has moved
 * so far. So in the middle of a large table, only the piece is repeated where that may help. */
static bool move_waits(struct token after, err_t err)
{
    bool may_pass =
        err == ERR_OVERLAPS || err == ERR_TIMED_OUT || err == ERR_OVERLOADED || err == ERR_LOST;
    return err == ERR_STALE || err == ERR_NOT_FOUND || (may_pass && after.value != INT64_MIN);
}

/* An operator's repair waits until another one, mostly an automatic one, is not in its way any
 * more; so does that of a whole keyspace. The others are begun again by those who want them.
 * What moves while members change waits where others know already that its table is gone, and so
 * does the repair of a directory. */
static bool comes_later(struct command *c, size_t unit, struct token after, err_t err,
                        const char *why)
{
    struct mono_us now = now_of(c).mono;
    bool waits =
        c->moves ? move_waits(after, err) : err == ERR_OVERLAPS && (!c->automatic || c->is_whole);
    waits |= table_traits(c->plan.tables[unit % c->plan.tables_count])->may_vanish &&
             move_waits(TOKEN_MIN, err);
    if (err != ERR_OVERLAPS && !waits)
        c->went_on = now;
    int64_t waited_us = now.us - c->went_on.us;
    if (!waits || c->cancelled || waited_us > WAIT_US_MAX)
        return false;
    if (c->again.us == 0) {
        struct buf b = {0};
        buf_printf(&b, "Waits, as %s", why);
        say(c, REPAIR_LINE_NOTIFICATION, &b);
    }
    add_late_unit(c, unit, after);
    int64_t us = waited_us < 4 * AGAIN_US_MIN   ? AGAIN_US_MIN
                 : waited_us < 4 * AGAIN_US_MAX ? waited_us / 4
                                                : AGAIN_US_MAX;
    /* Without jitter, two repairs that have refused each other would do so again for ever. */
    us -= (int64_t)prng_below(&c->repairer->shard->host.random, (uint64_t)us / 2);
    c->again.us = now.us + us;
    return true;
}

struct mono_us commands_deadline(const struct repairer *r)
{
    struct mono_us due = MONO_NEVER;
    if (r->late_count == 0)
        return due;
    list_for_each(it, &r->commands)
    {
        const struct command *c = container_of(it, const struct command, item);
        if (c->state == REPAIR_COMMAND_RUNNING && c->late.n && c->running < sessions_max(c) &&
            c->again.us < due.us)
            due = c->again;
    }
    return due;
}

void commands_tick(struct repairer *r)
{
    if (r->late_count == 0)
        return;
    list_for_each_safe(it, tmp, &r->commands)
    {
        struct command *c = container_of(it, struct command, item);
        if (c->late.n && c->again.us <= now_of(c).mono.us)
            advance(c);
    }
}

/* What went wrong, and where. */
static void outcome_text(const struct command *c, const struct repair_outcome *o, char *text,
                         size_t text_bytes)
{
    const struct member *m =
        o->participant ? view_member(repairer_env(c->repairer)->view, o->participant) : NULL;
    char address[ADDRESS_TEXT_MAX];
    if (m)
        address_format(m->internode, address);
    snprintf(text, text_bytes, "%s%s%s%s", m ? "Endpoint /" : "", m ? address : "", m ? " " : "",
             o->text[0] ? o->text : err_name(o->err));
}

void command_session_over(struct command *c, struct repair_run *x,
                          const struct repair_outcome *outcome)
{
    struct repairer *r = c->repairer;
    err_t err = outcome->err;
    char text[sizeof outcome->text + ADDRESS_TEXT_MAX + 16];
    outcome_text(c, outcome, text, sizeof text);
    const char *why = x->why ? x->why : text;
    if (err == OK && outcome->text[0]) /* what could not be healed */
        say_text(c, REPAIR_LINE_NOTIFICATION, outcome->text);
    if (err == OK && (r->shard->is_drained || x->why))
        err = ERR_CANCELLED;
    if (!c->cancelled && !r->shard->is_drained && is_needless(c, x->table))
        err = OK;
    if (err == OK && c->move == MOVE_SYNC &&
        !move_plan_counts(c->view, c->plan.ks, &c->plan.groups[x->group], outcome->lacking,
                          outcome->full)) {
        err = ERR_UNAVAILABLE;
        why = outcome->full
                  ? "A replica that needs rows has no space left on its disk"
                  : "A replica has lost rows whose only other copies may be on absent or leaving "
                    "replicas";
    }
    if (err == OK && c->options.paxos_only && outcome->lacking && !c->automatic) {
        err = ERR_UNAVAILABLE;
        why = "Paxos state cannot be purged until a replica's damaged data has been restored";
    }
    if (err == OK && outcome->floor_s < c->floor_s)
        c->floor_s = outcome->floor_s;
    progress_add(&c->done, &outcome->progress);
    c->groups[x->group].bytes_moved += outcome->progress.bytes_moved;
    progress_add(&r->stats.moved, &outcome->progress);
    if (outcome->err == OK && outcome->frozen_s < c->frozen_s)
        c->frozen_s = outcome->frozen_s;
    c->running--;
    size_t unit = x->group * c->plan.tables_count + x->table;
    for (size_t i = 0; i < x->others; i++)
        if (outcome->err == OK && outcome->agrees[i])
            unit_ended(c, x->group, OK, NULL);
        else
            add_late_unit(c, unit + 1 + i, TOKEN_MIN);
    if (err == ERR_FULL && outcome->grid_bits > x->grid_bits && x->why == NULL) {
        begin_piece(c, unit, x->after, outcome->grid_bits, false)->first_id = x->first_id;
        return;
    }
    if (err == OK && outcome->err == OK && x->end.value != INT64_MAX) {
        c->went_on = now_of(c).mono;
        begin_piece(c, unit, x->end, x->grid_bits, false)->first_id = x->first_id;
        if (c->goes_on)
            c->goes_on(c->ctx);
        return;
    }
    if (!c->moves && !c->is_whole)
        history_session_ended(r->history, c, x->table, &x->first_id, err != OK ? why : NULL);
    if (!comes_later(c, unit, x->after, err, why))
        unit_ended(c, x->group, err, why);
    advance(c);
}

/* why: static. */
static void stop(struct command *c, err_t err, const char *why)
{
    struct repairer *r = c->repairer;
    if (c->state != REPAIR_COMMAND_RUNNING || c->cancelled)
        return;
    c->cancelled = true;
    note_error(c, err, why);
    list_for_each(it, &r->sessions)
    {
        struct repair_run *x = container_of(it, struct repair_run, item);
        if (x->command == c && x->why == NULL)
            repair_run_cancel(x, why);
    }
    advance(c);
}

/* --- Start ------------------------------------------------------------------------------------ */

static struct repair_names copy_names(struct arena *a, const struct repair_names *n)
{
    struct repair_names out = {.items = arena_array(a, struct bytes, n->count), .count = n->count};
    for (size_t i = 0; i < n->count; i++)
        out.items[i] = arena_dup(a, n->items[i]);
    return out;
}

static void copy_options(struct arena *a, const struct repair_options *o,
                         struct repair_options *out)
{
    *out = *o;
    out->arena = a;
    out->tables = copy_names(a, &o->tables);
    out->dcs = copy_names(a, &o->dcs);
    out->hosts = copy_names(a, &o->hosts);
    out->ranges = arena_array(a, struct repair_range, o->ranges_count);
    if (o->ranges_count)
        memcpy(out->ranges, o->ranges, o->ranges_count * sizeof *o->ranges);
}

static void command_free(struct command *c)
{
    struct repairer *r = c->repairer;
    list_remove(&c->item);
    r->commands_count--;
    forget_lines(c, c->lines_count);
    free(c->lines);
    buf_free(&c->late);
    for (size_t i = 0; i < c->plan.groups_count; i++)
        free(c->groups[i].why);
    view_unref(c->view);
    arena_free(&c->arena);
    free(c);
}

/* The oldest that have ended are forgotten. */
void commands_trim(struct repairer *r)
{
    uint32_t seen[2] = {0};
    list_for_each_safe(it, tmp, &r->commands)
    {
        struct command *c = container_of(it, struct command, item);
        if (++seen[c->automatic] > REPAIR_COMMANDS_KEPT && c->state != REPAIR_COMMAND_RUNNING)
            command_free(c);
    }
}

static struct command *command_new(struct repairer *r, const struct repairer_command *q)
{
    struct command *c = xcalloc(1, sizeof *c);
    arena_init(&c->arena, 0);
    c->repairer = r;
    c->view = view_ref(repairer_env(r)->view);
    copy_options(&c->arena, q->options, &c->options);
    c->keyspace = arena_dup(&c->arena, q->keyspace);
    c->automatic = q->automatic;
    c->move = q->move;
    c->moves = q->move != MOVE_NONE;
    c->bytes_per_s = q->bytes_per_s;
    c->has_own_pace = q->has_own_pace;
    c->fresh_s = q->fresh_s;
    c->equal_until = q->equal_until;
    c->has_few_rows = q->has_few_rows;
    c->floor_age_s = q->floor_age_s;
    c->floor_s = INT64_MAX;
    c->over = q->over;
    c->goes_on = q->goes_on;
    c->ctx = q->ctx;
    c->began = repairer_env(r)->now;
    c->went_on = c->began.mono;
    c->frozen_s = wall_s(c->began.wall);
    coord_timeuuid(repairer_env(r), c->id.b);
    list_push_front(&r->commands, &c->item);
    r->commands_count++;
    return c;
}

static void say_start(struct command *c)
{
    struct buf b = {0};
    c->number = ++c->repairer->last_number;
    c->repairer->stats.commands++;
    repair_put_starting(&b, c->number, &c->id, c->keyspace, &c->options, c->plan.ranges_shown);
    say(c, REPAIR_LINE_START, &b);
}

/* A replica is down: as in Cassandra it was a command, which has failed. */
static void begin_failed(struct command *c, err_t err, const struct fail *fail)
{
    c->repairer->active_count++;
    say_start(c);
    char text[ERROR_BYTES_MAX];
    snprintf(text, sizeof text, "%.*s", BYTES_FMT(fail->message));
    note_error(c, err, text);
    c->plan.groups_count = 0;
    c->over = NULL;
    history_command_began(c->repairer->history, c);
    command_end(c);
}

static bool group_is_far(const struct command *c, const struct repair_group *g)
{
    for (size_t i = 0; i < g->participants_count; i++) {
        const struct member *m = view_member(c->view, g->participants[i]);
        if (m && !m->is_local_dc)
            return true;
    }
    return false;
}

size_t command_session_memory(const struct command *c, size_t group)
{
    bool is_far = group_is_far(c, &c->plan.groups[group]);
    return is_far && !c->is_whole && !c->moves ? FAR_SESSION_MEMORY_MAX : SESSION_MEMORY_MAX;
}

bool command_is_gentle(const struct command *c, size_t group)
{
    return c->moves && !group_is_far(c, &c->plan.groups[group]);
}

err_t repairer_start(struct repairer *r, const struct repairer_command *q, uint32_t *number,
                     struct uuid *id, struct bytes *skipped, struct fail *fail)
{
    *number = 0;
    *skipped = BYTES_NULL;
    if (r->shard->is_drained)
        return fail_set(fail, ERR_UNAVAILABLE, "The node is shutting down");
    if (r->active_count >= REPAIR_COMMANDS_ACTIVE_MAX)
        return fail_set(fail, ERR_OVERLOADED, "%u repair commands are already running",
                        r->active_count);
    struct command *c = command_new(r, q);
    err_t err = q->move == MOVE_NONE
                    ? repair_plan_make(c->view, c->keyspace, &c->options, &c->plan, fail)
                    : move_plan_make(c->view, c->keyspace, q->move, &c->arena, &c->plan, fail);
    if (err == ERR_UNAVAILABLE && fail && q->move == MOVE_NONE) {
        begin_failed(c, err, fail);
        *number = c->number;
        *id = c->id;
        return err;
    }
    if (err != OK || c->plan.groups_count == 0) {
        *skipped = arena_dup(q->options->arena, c->plan.skipped);
        c->plan.groups_count = 0;
        command_free(c);
        return err;
    }
    c->groups = arena_array(&c->arena, struct group_state, c->plan.groups_count);
    for (size_t i = 0; i < c->plan.groups_count; i++) {
        c->groups[i].tables_left = c->plan.tables_count;
        c->is_far |= group_is_far(c, &c->plan.groups[i]);
    }
    c->is_whole = q->is_whole && c->plan.groups_count == 1;
    r->active_count++;
    say_start(c);
    *number = c->number;
    *id = c->id;
    if (!c->moves)
        history_command_began(r->history, c);
    advance(c);
    ensure(c->state == REPAIR_COMMAND_RUNNING); /* nothing is out of date by the view of the plan */
    return OK;
}

/* --- Looking at them, cancelling -------------------------------------------------------------- */

static struct command *find_command(const struct repairer *r, uint32_t number)
{
    list_for_each(it, &r->commands)
    {
        struct command *c = container_of(it, struct command, item);
        if (c->number == number)
            return c;
    }
    return NULL;
}

bool repairer_info(const struct repairer *r, uint32_t number, struct repair_command_info *out)
{
    const struct command *c = find_command(r, number);
    if (c)
        info_of(c, out);
    return c != NULL;
}

bool repairer_group_info(const struct repairer *r, uint32_t number, size_t group,
                         size_t *tables_done, uint64_t *bytes_moved)
{
    const struct command *c = find_command(r, number);
    if (c == NULL || group >= c->plan.groups_count)
        return false;
    *tables_done = c->groups[group].tables_done;
    *bytes_moved = c->groups[group].bytes_moved;
    list_for_each(it, &r->sessions)
    {
        const struct repair_run *x = container_of(it, const struct repair_run, item);
        struct repair_progress p;
        if (x->command != c || x->group != group)
            continue;
        repair_session_progress(x->machine, &p);
        *bytes_moved += p.bytes_moved;
    }
    return true;
}

bool repairer_list(const struct repairer *r, uint32_t *number, struct repair_command_info *out)
{
    list_for_each(it, &r->commands)
    {
        const struct command *c = container_of(it, struct command, item);
        if (c->number >= *number)
            continue;
        *number = c->number;
        info_of(c, out);
        return true;
    }
    return false;
}

bool repairer_line(const struct repairer *r, uint32_t number, uint64_t n, struct repair_line *out,
                   bool *forgotten)
{
    const struct command *c = find_command(r, number);
    *forgotten = c && n < c->lines_first;
    if (c == NULL || *forgotten || n >= c->lines_first + c->lines_count)
        return false;
    const struct line *l = &c->lines[n - c->lines_first];
    *out = (struct repair_line){l->at, l->kind, buf_bytes(&l->text)};
    return true;
}

void repairer_set_rate(struct repairer *r, uint32_t number, int64_t bytes_per_s)
{
    struct command *c = find_command(r, number);
    if (c)
        c->bytes_per_s = bytes_per_s;
}

err_t repairer_cancel(struct repairer *r, uint32_t number)
{
    struct command *c = find_command(r, number);
    if (c == NULL || c->state != REPAIR_COMMAND_RUNNING)
        return ERR_NOT_FOUND;
    say_text(c, REPAIR_LINE_NOTIFICATION, "Cancelled by an operator");
    stop(c, ERR_CANCELLED, "The repair was cancelled");
    return OK;
}

/* --- The cluster changes ---------------------------------------------------------------------- */

static bool has_moved(const struct command *c, const struct view *v)
{
    const struct view_keyspace *k = view_keyspace(v, c->keyspace);
    return k == NULL || k->placement == NULL || k->placed_epoch > c->view->epoch;
}

void commands_view_changed(struct repairer *r)
{
    const struct view *v = repairer_env(r)->view;
    list_for_each(it, &r->commands)
    {
        struct command *c = container_of(it, struct command, item);
        if (c->state == REPAIR_COMMAND_RUNNING && has_moved(c, v))
            stop(c, ERR_STALE_EPOCH,
                 "The keyspace was dropped or its replicas changed while it was being repaired: "
                 "repair it again");
    }
    list_for_each(it, &r->sessions)
    {
        struct repair_run *x = container_of(it, struct repair_run, item);
        if (x->why == NULL && is_gone(x->command, x->table))
            repair_run_cancel(x, "The table was dropped or truncated while it was being repaired");
    }
}

void commands_drain(struct repairer *r)
{
    list_for_each(it, &r->commands)
        stop(container_of(it, struct command, item), ERR_CANCELLED, "The node is shutting down");
}

void commands_free(struct repairer *r)
{
    while (!list_empty(&r->commands))
        command_free(container_of(r->commands.next, struct command, item));
}
