/* See window.h. */
#include "server/coord/window.h"

#include <stdlib.h>

enum {
    WINDOWS_MAX = 128, /* of more shards that are over the gates take care */
    OPEN_US = 400 * 1000,
    FIRST_PARTS = 8,
    LIMIT_US_MIN = 1000,
    STEP_PARTS = 5,
    WORK_US_UNKNOWN = 1000,
};

struct window {
    member_number member;
    bool is_range;
    uint32_t role;
    /* Of keys: how that node divides its tokens, and which of its shards this is. */
    uint8_t ignore_msb;
    uint16_t shards, shard;
    int64_t limit_us, owed_us;
    /* It is open until then. Its place is free once nothing is owed either. */
    struct mono_us until;
};

static bool is_open(const struct coord_env *e, const struct window *w)
{
    return e->now.mono.us < w->until.us;
}

static bool is_free(const struct coord_env *e, const struct window *w)
{
    return !is_open(e, w) && w->owed_us == 0;
}

static struct window *find(struct coord_env *e, struct window_key to)
{
    while (e->windows_count && is_free(e, &e->windows[e->windows_count - 1]))
        e->windows_count--;
    for (uint32_t i = 0; i < e->windows_count; i++) {
        struct window *w = &e->windows[i];
        if (w->member == to.member && w->is_range == to.is_range && w->role == to.role &&
            is_open(e, w) &&
            (to.is_range || token_shard(to.token, w->shards, w->ignore_msb) == w->shard))
            return w;
    }
    return NULL;
}

/* It begins with a part of the shard's target, which a marked read has just waited for: others ask
 * that shard, too, and it has work for a while. */
static void open_window(struct coord_env *e, struct window_key to, const struct message_read *m)
{
    uint32_t i = 0;
    while (i < e->windows_count && !is_free(e, &e->windows[i]))
        i++;
    if (i == WINDOWS_MAX)
        return;
    if (e->windows == NULL)
        e->windows = xcalloc(WINDOWS_MAX, sizeof *e->windows);
    e->windows_count += i == e->windows_count;
    int64_t limit_us =
        (m->head.deadline.us - e->now.mono.us) / (READ_TARGET_PARTS - 1) / FIRST_PARTS;
    e->windows[i] = (struct window){
        .member = to.member,
        .is_range = to.is_range,
        .role = to.role,
        .ignore_msb = m->load.ignore_msb,
        .shards = m->load.shards,
        .shard = (uint16_t)token_shard(to.token, m->load.shards, m->load.ignore_msb),
        .limit_us = limit_us > LIMIT_US_MIN ? limit_us : LIMIT_US_MIN,
        .until = {e->now.mono.us + OPEN_US}};
}

static uint32_t cost_us(const struct coord_env *e, const struct table *t, bool is_range)
{
    const struct table_metrics *x = table_metrics_find(&e->tables, t->slot);
    return x && x->work_us[is_range] ? x->work_us[is_range] : WORK_US_UNKNOWN;
}

static void learn_cost(struct coord_env *e, const struct message_read *m, bool is_range)
{
    uint32_t *mean = &table_metrics_of(&e->tables, m->command->table->slot)->work_us[is_range];
    *mean = *mean ? (3 * *mean + m->load.work_us + 3) / 4 : m->load.work_us;
}

bool window_is_open(struct coord_env *e, struct window_key to)
{
    return find(e, to) != NULL;
}

bool window_admits(struct coord_env *e, struct window_key to, const struct table *t)
{
    struct window *w = find(e, to);
    if (w == NULL)
        return true;
    int64_t us = cost_us(e, t, to.is_range), half_us = w->limit_us / 2;
    if (w->owed_us + (us < half_us ? us : half_us) <= w->limit_us)
        return true;
    if (to.is_range)
        w->until.us = e->now.mono.us + OPEN_US;
    return false;
}

void window_asked(struct coord_env *e, struct window_key to, struct message_read *m)
{
    m->window = find(e, to);
    if (m->window == NULL)
        return;
    m->owed_us = cost_us(e, m->command->table, to.is_range);
    m->window->owed_us += m->owed_us;
}

/* A limit that is not used does not grow. */
static void adjust(struct window *w, const struct message_read *m)
{
    int64_t step_us = (m->owed_us + STEP_PARTS - 1) / STEP_PARTS;
    if (m->head.err == ERR_BUSY || m->head.err == ERR_TIMED_OUT)
        w->limit_us -= m->owed_us;
    else if (m->load.is_marked)
        w->limit_us -= step_us;
    else if (m->head.err == OK && 2 * w->owed_us >= w->limit_us)
        w->limit_us += step_us;
    if (w->limit_us < LIMIT_US_MIN)
        w->limit_us = LIMIT_US_MIN;
}

/* What cannot be refused has gone past the line, and says nothing of it. */
void window_answered(struct coord_env *e, struct window_key to, struct message_read *m)
{
    if (m->load.work_us && m->may_be_refused)
        learn_cost(e, m, to.is_range);
    if (m->window) {
        if (m->may_be_refused)
            adjust(m->window, m);
        m->window->owed_us -= m->owed_us;
    }
    if (m->load.is_marked) {
        struct window *w = find(e, to);
        if (w)
            w->until.us = e->now.mono.us + OPEN_US;
        else
            open_window(e, to, m);
    }
    m->window = NULL;
    m->load = (struct read_load){0};
}

void windows_free(struct coord_env *e)
{
    free(e->windows);
    e->windows = NULL;
    e->windows_count = 0;
}
