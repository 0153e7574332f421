/* See gate_line.h. */
#include "server/shard/gate_line.h"

enum {
    TARGET_US = 60 * 1000,
    TARGET_WORKS = 4,
    PATIENCE_US_MIN = 20 * 1000,
    /* Reads that are never refused add to the work of the next one that may be. So do long
     * requests that take turns: the work of all of them is noted when the first one has ended. */
    REQUEST_WORK_US_MAX = 1000 * 1000,
    LONG_WORK_US_MAX = 10 * REQUEST_WORK_US_MAX,
    /* An interval is so long, and has so many reads: a process that was stopped for a while finds
     * reads that have waited for long, but is through with them at once. */
    STANDING_US = 200 * 1000,
    STANDING_READS = 8,
    /* Likewise for growth, which must be seen in two intervals: a burst ends within one. */
    GROWING_US = 50 * 1000,
    GROWING_READS = 4,
    OVER_US_MAX = 10 * 1000 * 1000,
    CALM_US = 1000 * 1000,
    CALM_TARGETS = 10,
};

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t own_limit_us(const struct message *m, int64_t limit_us)
{
    return larger(m->deadline.us - m->came.us, limit_us);
}

/* The wait that a line tolerates while it is not over. */
static int64_t patience_us(const struct gate_line *l, int64_t limit_us)
{
    if (l->is_of_long)
        return larger(limit_us / 2, PATIENCE_US_MIN);
    return larger(larger(limit_us / READ_TARGET_PARTS, TARGET_WORKS * l->mean_work_us),
                  PATIENCE_US_MIN);
}

static int64_t target_us(const struct gate_line *l, const struct message *m, int64_t limit_us)
{
    int64_t own_us = own_limit_us(m, limit_us), most_us = patience_us(l, own_us);
    double scaled_us = (double)TARGET_US * (double)own_us / (double)larger(limit_us, 1);
    if (scaled_us >= (double)most_us)
        return most_us;
    int64_t us = larger((int64_t)scaled_us, TARGET_WORKS * l->mean_work_us);
    return us < most_us ? us : most_us;
}

static int64_t longest_us(int64_t target)
{
    return target + target / 2;
}

static bool is_late(const struct message *m, struct mono_us now)
{
    return m->deadline.us && m->deadline.us <= now.us;
}

static void put_off_calm(struct gate_line *l, struct mono_us now, int64_t target)
{
    l->calm_at.us = now.us + larger(CALM_US, CALM_TARGETS * target);
}

static void begin_overload(struct gate_line *l, struct mono_us now, int64_t target)
{
    l->over_until.us = now.us + OVER_US_MAX;
    l->above_count = 0;
    put_off_calm(l, now, target);
}

void gate_line_put(struct gate_line *l, struct message *m, bool may_be_refused)
{
    if (may_be_refused && l->fresh.head == NULL)
        l->interval_began.us = 0;
    message_push(may_be_refused ? &l->fresh : &l->begun, m);
    /* A burst may come here gradually, from another line. */
    l->interval_came += may_be_refused && m->came.us + GROWING_US / 2 >= l->interval_began.us;
}

static void begin_interval(struct gate_line *l, struct mono_us now, bool has_grown)
{
    l->interval_began = now;
    l->interval_came = l->interval_left = 0;
    l->has_grown = has_grown;
}

/* A scan has a message for each shard and replica, so a few scans would look like a crowd. */
static bool is_of_range(const struct message *m)
{
    const struct message_read *r = message_as_read(m);
    return r && r->command->is_range;
}

void gate_line_watch(struct gate_line *l, struct mono_us now, int64_t limit_us)
{
    const struct message *first = l->fresh.head;
    int64_t target = first ? target_us(l, first, limit_us) : 0;
    if (first == NULL || now.us - first->came.us <= target || gate_line_is_over(l, now) ||
        (l->is_of_long && is_of_range(first))) {
        l->interval_began.us = 0;
        return;
    }
    if (l->interval_began.us == 0)
        begin_interval(l, now, false);
    if (now.us - l->interval_began.us < GROWING_US || l->interval_left < GROWING_READS)
        return;
    int64_t growth = (int64_t)l->interval_came - l->interval_left;
    bool grows = growth >= larger(l->interval_left / 2, GROWING_READS);
    if (grows && l->has_grown)
        begin_overload(l, now, target);
    begin_interval(l, now, grows);
}

/* The head start is bounded, so that requests with many reads do not keep all else out. */
bool gate_line_fresh_is_next(const struct gate_line *l, struct mono_us now, int64_t limit_us)
{
    const struct message *fresh = l->fresh.head, *begun = l->begun.head;
    if (fresh == NULL || begun == NULL)
        return fresh != NULL;
    int64_t start_us = gate_line_is_over(l, now) ? longest_us(target_us(l, fresh, limit_us)) : 0;
    return fresh->came.us < begun->came.us - start_us;
}

bool gate_line_has_overdue(const struct gate_line *l, struct mono_us now, int64_t limit_us)
{
    const struct message *m = l->fresh.head;
    return is_late(m, now) || (gate_line_is_over(l, now) &&
                               now.us - m->came.us > longest_us(target_us(l, m, limit_us)));
}

struct message *gate_line_take_fresh(struct gate_line *l)
{
    l->interval_left++;
    return message_pop(&l->fresh);
}

/* Notes a wait. True if the waits have been too long for a whole interval. */
static bool stands(struct gate_line *l, const struct message *m, struct mono_us now,
                   int64_t limit_us)
{
    int64_t waited_us = now.us - m->came.us;
    if (waited_us <= patience_us(l, limit_us)) {
        l->above_count = 0;
        return false;
    }
    if (l->above_count == 0 || m->came.us > l->above_last.us) { /* the line was empty since */
        l->above_since = now;
        l->above_count = 0;
    }
    l->above_last = now;
    l->above_count += l->above_count < STANDING_READS;
    return l->above_count == STANDING_READS && now.us - l->above_since.us >= STANDING_US &&
           waited_us > patience_us(l, own_limit_us(m, limit_us));
}

enum gate_verdict gate_judge(struct gate_line *l, const struct message *m, bool may_be_refused,
                             struct mono_us now, int64_t limit_us)
{
    if (is_late(m, now))
        return GATE_LATE;
    if (!may_be_refused)
        return GATE_SERVE;
    bool is_over = gate_line_is_over(l, now);
    if (!is_over && !stands(l, m, now, limit_us))
        return GATE_SERVE;
    int64_t waited_us = now.us - m->came.us, target = target_us(l, m, limit_us);
    if (!is_over)
        begin_overload(l, now, target);
    if (waited_us <= target)
        return GATE_SERVE;
    put_off_calm(l, now, target);
    return waited_us <= longest_us(target) ? GATE_MARK : GATE_REFUSE;
}

void gate_line_worked(struct gate_line *l, int64_t us, bool begins_request)
{
    l->work_us += us;
    if (!begins_request)
        return;
    int64_t most_us = l->is_of_long ? LONG_WORK_US_MAX : REQUEST_WORK_US_MAX;
    int64_t work_us = l->work_us < most_us ? l->work_us : most_us;
    l->mean_work_us += (work_us - l->mean_work_us) / 8;
    l->work_us = 0;
}
