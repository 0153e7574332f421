/* Passes over recent entries. What a replica has missed is nearly always recent, and storage finds
 * recent entries without unpacking the others (storage/repair_view.h). So the leaves that differ
 * get one pass for each timestamp in the session's options, and only those that still differ get a
 * last pass over all their entries.
 *
 * A pass first compares each leaf's sum less its recent entries (PHASE_OLDER). It then lists and
 * repairs the recent entries of all its leaves. A leaf whose older sums were equal is done, even if
 * clients keep writing to it. The others are flushed and compared again, because a missed overwrite
 * or deletion also makes the older sums differ.
 *
 * The order matters. An entry can become recent at any moment, but never the reverse. So an entry
 * that the older sums leave out is listed afterwards, whatever its timestamps are. */
#include "repair/session_priv.h"

static size_t hints_count(const struct repair_session *s)
{
    size_t count = 0;
    while (count < REPAIR_HINTS_MAX && s->o.since_us[count] && !s->o.preview)
        count++;
    return count;
}

void recent_begin_pass(struct repair_session *s)
{
    s->since_us = s->passes_done < hints_count(s) ? s->o.since_us[s->passes_done] : 0;
}

static void exchange(struct spans *a, struct spans *b)
{
    struct spans was = *a;
    *a = *b;
    *b = was;
}

void recent_take_older(struct repair_session *s)
{
    exchange(&s->unsettled, &s->leaves);
    exchange(&s->leaves, &s->level);
}

bool recent_end_pass(struct repair_session *s)
{
    if (s->unsettled.count == 0)
        return false;
    exchange(&s->leaves, &s->unsettled);
    s->unsettled.count = 0;
    s->passes_done++;
    s->since_us = 0;
    return true;
}

/* Each pass but the last takes half of what is left. */
double recent_progress(const struct repair_session *s, double done)
{
    double left = 1.0 / (1u << s->passes_done);
    return 1 - left + left * done / (s->since_us ? 2 : 1);
}
