/* Passes over recent entries. What a replica has missed is nearly always recent, and storage finds
 * recent entries without unpacking the others (storage/repair_view.h). So the leaves that differ
 * get one pass for each timestamp in the session's options, and only those that still differ get a
 * last pass over all their entries.
 *
 * A pass lists and repairs the recent entries of its leaves. It subtracts their hashes from each
 * participant's sum of the leaf. If the remainders are equal, the participants agree in all that
 * they did not list, and the leaf is done, even if clients keep writing to it. This holds whichever
 * entries a participant lists, so neither timestamps nor leaps can hide a difference. The other
 * leaves are flushed and compared again, because a missed overwrite or deletion also makes the
 * remainders differ.
 *
 * So does a flush between the sum and the list. Therefore a lane asks for both at once.
 *
 * The pass over all entries is repeated for the leaves in which a range tombstone has changed while
 * it was repaired. */
#include "repair/session_priv.h"

#include <stdlib.h>

static size_t hints_count(const struct repair_session *s)
{
    size_t count = 0;
    while (count < REPAIR_HINTS_MAX && s->o.since_us[count] && !s->o.preview)
        count++;
    return count;
}

void recent_begin_pass(struct repair_session *s)
{
    if (s->passes_done < hints_count(s))
        s->recent = (struct recency){s->o.since_us[s->passes_done], .leaps = s->passes_done == 0};
}

static uint64_t *unlisted_of(const struct repair_session *s, const struct lane *l, size_t leaf)
{
    return l->unlisted + (leaf - l->first_leaf) * s->parts_count;
}

void recent_ask_sums(struct repair_session *s, struct lane *l)
{
    struct repair_message m = {.kind = REPAIR_RANGE_SUMS,
                               .ranges = s->leaves.items + l->leaf,
                               .ranges_count = l->leaf_end - l->leaf};
    l->unlisted = xcalloc(m.ranges_count * s->parts_count, sizeof *l->unlisted);
    l->first_leaf = l->leaf;
    for (; l->sums_out < s->parts_count; l->sums_out++)
        repair_session_send(s, OWNER_LANE_SUMS, l->sums_out, (uint32_t)(l - s->lanes), &m);
}

void recent_sums_reply(struct repair_session *s, uint32_t lane, size_t part, struct bytes body)
{
    struct lane *l = &s->lanes[lane];
    struct tree_sum sums[LANE_LEAVES];
    s->progress.bytes_compared += body.n;
    if (repair_sums_decode(body, sums, l->leaf_end - l->first_leaf) != OK) {
        repair_session_fail(s, part, ERR_CORRUPT, "sent malformed hashes");
        return;
    }
    for (size_t leaf = l->first_leaf; leaf < l->leaf_end; leaf++)
        unlisted_of(s, l, leaf)[part] = sums[leaf - l->first_leaf].low;
    l->sums_out--;
}

void recent_note_listed(const struct repair_session *s, struct lane *l, size_t part, uint64_t hash)
{
    unlisted_of(s, l, l->leaf)[part] -= hash;
}

bool recent_end_leaf(struct repair_session *s, const struct lane *l)
{
    const uint64_t *unlisted = unlisted_of(s, l, l->leaf);
    const struct repair_range *leaf = &s->leaves.items[l->leaf];
    size_t equal = 1;
    while (equal < s->parts_count && unlisted[equal] == unlisted[0])
        equal++;
    if (equal < s->parts_count)
        spans_add(&s->unsettled, leaf->after, leaf->to);
    return equal == s->parts_count;
}

void recent_repeat_leaf(struct repair_session *s, struct token token)
{
    size_t at = ranges_find(s->leaves.items, s->leaves.count, token);
    ensure(at < s->leaves.count); /* a lane takes no entry behind its leaves */
    spans_add(&s->unsettled, s->leaves.items[at].after, s->leaves.items[at].to);
}

bool recent_end_pass(struct repair_session *s)
{
    s->repaired_share = recent_progress(s);
    s->pass = (struct pass_progress){0};
    if (s->unsettled.count == 0)
        return false;
    spans_sort(&s->unsettled);
    s->leaves.count = 0;
    for (const struct repair_range *x = s->unsettled.items, *end = x + s->unsettled.count; x < end;
         x++)
        if (x + 1 == end || x[1].to.value != x->to.value)
            spans_add(&s->leaves, x->after, x->to);
    s->unsettled.count = 0;
    s->passes_done++;
    s->recent = ALL_ENTRIES;
    return true;
}

/* Listing runs ahead of the rows, by as many as the works hold. */
void recent_note_progress(struct repair_session *s)
{
    struct pass_progress *p = &s->pass;
    double listed = s->leaves.count ? p->leaves / (double)s->leaves.count : 0;
    double share = p->found ? listed * (double)p->merged / (double)p->found : listed;
    if (share > p->share)
        p->share = share;
}

double recent_progress(const struct repair_session *s)
{
    double before = s->repaired_share < 1 ? s->repaired_share : 1;
    return before + (1 - before) * s->pass.share;
}
