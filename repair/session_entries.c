/* Which entries of the leaves that differ, differ: a chunk of every participant at a time, merged
 * in the order of entries. A lane does it for some leaves in a row; several lanes go on at once, so
 * that one answer that takes long does not hold up all.
 *
 * Keys that not all have alike become works (session_rows.c), one a partition. A leaf whose sums
 * differed and none of whose entries does is suspect: its stored sums are not those of its entries
 * (or a write was under way), so the participants recompute it in the end. */
#include "repair/session_priv.h"

#include <stdlib.h>

static void stream_free(struct stream *st)
{
    buf_free(&st->chunk);
    buf_free(&st->position);
    buf_free(&st->pk);
    buf_free(&st->ck);
}

static void lane_free(struct repair_session *s, struct lane *l)
{
    for (size_t p = 0; l->streams && p < s->parts_count; p++)
        stream_free(&l->streams[p]);
    free(l->streams);
    free(l->unlisted);
    *l = (struct lane){.pk = l->pk, .carry = l->carry};
}

void entries_free(struct repair_session *s)
{
    for (size_t i = 0; i < LANES_MAX; i++) {
        lane_free(s, &s->lanes[i]);
        buf_free(&s->lanes[i].pk);
        buf_free(&s->lanes[i].carry);
    }
}

void entries_begin(struct repair_session *s)
{
    s->leaf_next = 0;
}

bool entries_done(const struct repair_session *s)
{
    for (size_t i = 0; i < s->lanes_count; i++)
        if (s->lanes[i].used)
            return false;
    return s->leaf_next == s->leaves.count;
}

/* Takes the next leaves. */
static void lane_begin(struct repair_session *s, struct lane *l)
{
    /* Few enough that every lane gets some, and as many as that takes: each run of them costs a
     * round trip at least. */
    size_t max = s->leaves.count / s->lanes_count + 1;
    if (max > LANE_LEAVES)
        max = LANE_LEAVES;
    if (max * s->span_entries > LANE_ENTRIES)
        max = s->span_entries < LANE_ENTRIES ? LANE_ENTRIES / s->span_entries : 1;
    size_t left = s->leaves.count - s->leaf_next, end = s->leaf_next + (left < max ? left : max);
    *l = (struct lane){.used = true,
                       .leaf = s->leaf_next,
                       .leaf_end = end,
                       .after = s->leaves.items[s->leaf_next].after,
                       .to = s->leaves.items[end - 1].to,
                       .filling = NONE,
                       .pk = l->pk,
                       .carry = l->carry};
    l->streams = xcalloc(s->parts_count, sizeof *l->streams);
    for (size_t p = 0; p < s->parts_count; p++)
        l->streams[p].more = true;
    s->leaf_next = end;
    if (s->recent.since_us)
        recent_ask_sums(s, l);
}

/* --- One participant's entries ---------------------------------------------------------------- */

static void keep(struct buf *to, struct bytes *b)
{
    to->n = 0;
    buf_put_bytes(to, *b);
    *b = buf_bytes(to);
}

static void stream_ask(struct repair_session *s, struct lane *l, size_t part)
{
    struct stream *st = &l->streams[part];
    if (st->any) {
        keep(&st->pk, &st->last.pk);
        keep(&st->ck, &st->last.ck);
    }
    st->out = true;
    repair_session_send(s, OWNER_ENTRIES, part, (uint32_t)(l - s->lanes),
                        &(struct repair_message){.kind = s->recent.since_us ? REPAIR_RECENT_ENTRIES
                                                                            : REPAIR_ENTRIES,
                                                 .recent = s->recent,
                                                 .ranges = s->leaves.items + l->leaf,
                                                 .ranges_count = l->leaf_end - l->leaf,
                                                 .position = buf_bytes(&st->position),
                                                 .bytes_max = s->chunk_bytes});
}

void entries_reply(struct repair_session *s, uint32_t lane, size_t part, struct bytes body)
{
    struct stream *st = &s->lanes[lane].streams[part];
    struct bytes position, entries;
    bool more;
    st->out = false;
    s->progress.bytes_compared += body.n;
    if (repair_entries_decode(body, &more, &position, &entries) != OK ||
        body.n > 2 * s->chunk_bytes + 2 * (size_t)REPAIR_POSITION_MAX ||
        (more && bytes_equal(position, buf_bytes(&st->position)))) {
        repair_session_fail(s, part, ERR_CORRUPT, "sent malformed entries");
        return;
    }
    st->more = more;
    st->position.n = 0;
    buf_put_bytes(&st->position, position);
    st->chunk.n = 0;
    buf_put_bytes(&st->chunk, entries);
    st->it = (struct tree_entry_iter){.cur = cur_of(buf_bytes(&st->chunk))};
}

/* Moves to the next entry of the chunk, if there is one. */
static bool stream_next(struct repair_session *s, struct lane *l, size_t part)
{
    struct stream *st = &l->streams[part];
    st->has = tree_entry_next(&st->it, &st->cur);
    bool bad = st->it.cur.bad;
    if (st->has) {
        bad |= st->cur.token.value <= l->after.value || st->cur.token.value > l->to.value;
        bad |= st->cur.pk.n == 0 || (st->cur.damaged && s->recent.since_us);
        bad |= st->any && tree_entry_compare(&st->last, &st->cur) >= 0;
        st->last = st->cur;
        st->any = true;
    }
    if (bad)
        repair_session_fail(s, part, ERR_CORRUPT, "sent malformed entries");
    return !bad;
}

/* --- All of them ------------------------------------------------------------------------------ */

/* Every participant stands on an entry or is at its end; else it is asked, or an answer was bad. */
static bool lane_ready(struct repair_session *s, struct lane *l)
{
    bool ready = l->sums_out == 0;
    for (size_t p = 0; p < s->parts_count; p++) {
        struct stream *st = &l->streams[p];
        if (st->has)
            continue;
        if (st->out) {
            ready = false;
        } else if (!cur_at_end(&st->it.cur)) {
            if (!stream_next(s, l, p))
                return false;
        } else if (st->more) {
            stream_ask(s, l, p);
            ready = false;
        }
    }
    return ready;
}

static const struct tree_entry *lane_least(const struct repair_session *s, const struct lane *l)
{
    const struct tree_entry *least = NULL;
    for (size_t p = 0; p < s->parts_count; p++) {
        const struct stream *st = &l->streams[p];
        if (st->has && (!least || tree_entry_compare(&st->cur, least) < 0))
            least = &st->cur;
    }
    return least;
}

/* What each has of the least entry; true when not all have the same. */
static bool lane_differs(const struct repair_session *s, const struct lane *l,
                         const struct tree_entry *least, int8_t *from)
{
    bool differs = false;
    for (size_t p = 0; p < s->parts_count; p++) {
        const struct stream *st = &l->streams[p];
        from[p] = FROM_NOBODY;
        if (st->has && tree_entry_compare(&st->cur, least) == 0) {
            from[p] = FROM_DAMAGED;
            if (!st->cur.damaged) {
                size_t q = 0;
                while (q < p && (from[q] < 0 || l->streams[q].cur.hash != st->cur.hash))
                    q++;
                from[p] = (int8_t)(q == p ? (int)p : from[q]);
            }
        }
        differs |= from[p] != from[0] || from[p] == FROM_DAMAGED;
    }
    return differs;
}

/* Leaves that lie before the token (NULL: all) are through. */
static void lane_leaves(struct repair_session *s, struct lane *l, const struct token *t)
{
    while (l->leaf < l->leaf_end && (!t || s->leaves.items[l->leaf].to.value < t->value)) {
        bool is_settled = !s->recent.since_us || recent_end_leaf(s, l);
        s->pass.leaves += is_settled ? 1 : l->leaf_differs ? 0.5 : 0;
        if (!s->recent.since_us && !l->leaf_differs) {
            struct repair_range *leaf = &s->leaves.items[l->leaf];
            struct spans *list = &s->suspects;
            struct repair_range *last = list->count ? &list->items[list->count - 1] : NULL;
            if (last && last->to.value == leaf->after.value)
                last->to = leaf->to;
            else
                spans_add(list, leaf->after, leaf->to);
        }
        l->leaf_differs = false;
        l->leaf++;
    }
}

static void lane_launch(struct repair_session *s, struct lane *l)
{
    if (l->filling != NONE)
        work_start(s, l->filling);
    l->filling = NONE;
}

/* Puts the least entry into a work; false: there is no room now. */
static bool lane_put(struct repair_session *s, struct lane *l, const struct tree_entry *least,
                     const int8_t *from)
{
    if (l->filling != NONE) {
        const struct work *w = &s->works[l->filling];
        if (work_is_full(w) || !bytes_equal(w->pk, least->pk))
            lane_launch(s, l);
    }
    if (l->filling == NONE)
        l->filling = work_new(s, (uint32_t)(l - s->lanes), least);
    if (l->filling == NONE)
        return false;
    work_add(s, l->filling, least->kind, least->ck, from);
    l->leaf_differs = true;
    return true;
}

static void lane_pump(struct repair_session *s, struct lane *l)
{
    int8_t from[REPAIR_PARTICIPANTS_MAX];
    if (l->waits && l->waits_at == s->works_moved)
        return;
    l->waits = false;
    while (!s->tired && lane_ready(s, l)) {
        const struct tree_entry *least = lane_least(s, l);
        if (least == NULL) {
            lane_launch(s, l);
            lane_leaves(s, l, NULL);
            lane_free(s, l);
            return;
        }
        lane_leaves(s, l, &least->token);
        if (lane_differs(s, l, least, from) && !lane_put(s, l, least, from)) {
            l->waits = true; /* until a work ends */
            l->waits_at = s->works_moved;
            return;
        }
        struct tree_entry done = *least;
        for (size_t p = 0; p < s->parts_count; p++) {
            struct stream *st = &l->streams[p];
            if (!st->has || tree_entry_compare(&st->cur, &done) != 0)
                continue;
            st->has = false;
            if (s->recent.since_us)
                recent_note_listed(s, l, p, st->cur.hash);
        }
        repair_session_spend(s, 1);
    }
}

void entries_pump(struct repair_session *s)
{
    for (size_t i = 0; i < s->lanes_count; i++) {
        struct lane *l = &s->lanes[i];
        bool some = true;
        while (some && s->phase == PHASE_ROWS) {
            if (!l->used && s->leaf_next < s->leaves.count)
                lane_begin(s, l);
            some = l->used;
            if (some)
                lane_pump(s, l);
            some = some && !l->used; /* through: the next leaves */
        }
    }
}
