/* What one participant has and this one has nothing of, copied in bulk: no entries are compared and
 * no versions merged. Some lanes go on at once, each through one part (shard) of the other
 * participant after another: it asks for the next mutations while the last ones are written here.
 * So what comes for a shard of this node mostly ascends, and its pages are filled one by one.
 *
 * That nothing is here was said by the sums, so it is true of what was flushed. What has come since
 * is merged with, as by any write, and so are the rows of a node that has few. */
#include "repair/session_priv.h"

#include "storage/stream_piece.h"

enum {
    LEAVES_BYTES = 128 << 10, /* of an answer */
    SLOW_BYTES = 32 << 10,    /* of an answer, if the rate allows few of the larger ones */
    SLOW_RATE = 32 * LEAVES_BYTES,
    TAKES_MAX = 2, /* of a lane, not written yet */
    LANES_MIN = 2, /* so that one shard works while another's answer travels */
};

static bool lane_is_done(const struct leaves_lane *l)
{
    return !l->used || (!l->more && !l->asks && l->takes == 0);
}

static bool lanes_are_done(const struct repair_session *s)
{
    for (size_t i = 0; i < s->leaves_lanes_count; i++)
        if (!lane_is_done(&s->leaves_lanes[i]))
            return false;
    return true;
}

/* The next ranges, as many as one request has. */
static void group_begin(struct repair_session *s)
{
    size_t left = s->empty.count - s->empty_next;
    s->empty_first = s->empty_next;
    s->empty_next += left < REPAIR_RANGES_MAX ? left : REPAIR_RANGES_MAX;
    s->source_part = 0;
    s->source_part_is_known = true;
    s->source_parts_end = left == 0;
}

/* Goes on with the first part that no lane has. Which one that is the participant says: it passes
 * over those that have nothing of the ranges. */
static void lane_begin(struct repair_session *s, struct leaves_lane *l)
{
    l->used = false;
    if (s->source_parts_end || !s->source_part_is_known)
        return;
    *l = (struct leaves_lane){.used = true, .more = true, .position = l->position};
    l->position.n = 0;
    buf_be16(&l->position, (uint16_t)s->source_part);
    s->source_part_is_known = false;
}

void leaves_begin(struct repair_session *s)
{
    /* What is asked for, and what is being written. */
    s->leaves_lanes_count = s->o.memory_max / ((1 + TAKES_MAX) * LEAVES_BYTES);
    if (s->leaves_lanes_count > LEAVES_LANES_MAX)
        s->leaves_lanes_count = LEAVES_LANES_MAX;
    if (s->leaves_lanes_count < LANES_MIN || s->o.is_gentle)
        s->leaves_lanes_count = LANES_MIN;
    s->differing_share = repair_ranges_share(s->empty.items, s->empty.count) +
                         repair_ranges_share(s->leaves.items, s->leaves.count);
    s->empty_next = 0;
    group_begin(s);
    for (size_t i = 0; i < LEAVES_LANES_MAX; i++)
        s->leaves_lanes[i].used = false;
}

void leaves_free(struct repair_session *s)
{
    for (size_t i = 0; i < LEAVES_LANES_MAX; i++)
        buf_free(&s->leaves_lanes[i].position);
    spans_free(&s->empty);
}

static void lane_pump(struct repair_session *s, struct now now, size_t lane)
{
    struct leaves_lane *l = &s->leaves_lanes[lane];
    if (lane_is_done(l))
        lane_begin(s, l);
    if (!l->more || l->asks || l->takes == TAKES_MAX)
        return;
    if (s->throttled.us > now.mono.us) {
        s->throttle_waits = true;
        return;
    }
    bool is_slow = s->bytes_per_s > 0 && s->bytes_per_s < SLOW_RATE;
    l->asks = true;
    repair_session_send(s, OWNER_LEAVES, 1, (uint32_t)lane,
                        &(struct repair_message){.kind = REPAIR_LEAVES,
                                                 .ranges = s->empty.items + s->empty_first,
                                                 .ranges_count = s->empty_next - s->empty_first,
                                                 .position = buf_bytes(&l->position),
                                                 .receiver = s->o.receiver,
                                                 .bytes_max = is_slow ? SLOW_BYTES : LEAVES_BYTES});
}

void leaves_pump(struct repair_session *s, struct now now)
{
    s->throttle_waits = false;
    for (size_t i = 0; i < s->leaves_lanes_count; i++)
        lane_pump(s, now, i);
    if (!lanes_are_done(s))
        return;
    if (!s->in_bulk || s->empty_next == s->empty.count) {
        repair_session_advance(s);
        return;
    }
    group_begin(s);
    lane_pump(s, now, 0);
}

/* True if one range has both tokens. The ranges ascend. */
static bool is_within(const struct repair_session *s, struct token first, struct token last)
{
    const struct repair_range *ranges = s->empty.items + s->empty_first;
    size_t count = s->empty_next - s->empty_first, at = ranges_find(ranges, count, last);
    return at < count && ranges[at].after.value < first.value;
}

static bool is_asked_for(const struct repair_session *s, struct bytes item, struct token *last_out)
{
    struct stream_piece p;
    struct mutation m;
    if (item_is_piece(item))
        return s->o.receiver.shards && stream_piece_decode(item, &p) == OK &&
               is_within(s, p.first, *last_out = p.last);
    return mutation_decode(item, &m) == OK && uuid_equal(&m.table_id, &s->o.table->id) &&
           m.incarnation == s->o.table->incarnation && is_within(s, m.token, *last_out = m.token);
}

/* True if the items are of the table and the ranges. The shard that writes them checks the rest.
 * If there are any, *last_out gets the last token. */
static bool are_asked_for(const struct repair_session *s, struct bytes items,
                          struct token *last_out)
{
    for (struct cur c = cur_of(items); !cur_at_end(&c);) {
        struct bytes item = cur_take(&c, cur_be32(&c));
        if (!cur_ok(&c) || !is_asked_for(s, item, last_out))
            return false;
    }
    return true;
}

/* Each part has rows all over the ranges, in the order of their tokens. The participant is assumed
 * to have as many parts as this node has shards. */
static void note_progress(struct repair_session *s, struct leaves_lane *l, struct token last)
{
    const struct repair_range *ranges = s->empty.items + s->empty_first;
    size_t at = ranges_find(ranges, s->empty_next - s->empty_first, last);
    double passed = repair_ranges_share(ranges, at) +
                    repair_ranges_share(&(struct repair_range){ranges[at].after, last}, 1);
    s->repaired_share += (passed - (passed < l->passed ? 0 : l->passed)) /
                         (s->o.receiver.shards ? s->o.receiver.shards : 1) / s->differing_share;
    l->passed = passed;
}

/* Where the lane goes on, or that it does not: another one has that part. */
static void lane_move(struct repair_session *s, struct leaves_lane *l, bool more,
                      struct bytes position)
{
    uint32_t part = more ? load_be16(position.p) : 0;
    bool is_last = !l->part_is_known; /* no lane has a later part */
    l->more = more;
    if (!more) {
        s->source_parts_end = true;
        return;
    }
    if (position.n == 2 && !is_last && (part < s->source_part || !s->source_part_is_known)) {
        l->more = false;
        return;
    }
    if (part >= s->source_part)
        s->source_part = part + 1;
    s->source_part_is_known |= is_last;
    l->part_is_known = true;
    l->position.n = 0;
    buf_put_bytes(&l->position, position);
}

void leaves_reply(struct repair_session *s, struct now now, uint32_t lane, struct bytes body)
{
    struct leaves_lane *l = &s->leaves_lanes[lane];
    struct bytes position, mutations;
    struct token last = {0};
    size_t rows;
    bool more;
    l->asks = false;
    if (repair_leaves_decode(body, &more, &position, &rows, &mutations) != OK ||
        (more && (position.n < 2 || bytes_equal(position, buf_bytes(&l->position)))) ||
        !are_asked_for(s, mutations, &last)) {
        repair_session_fail(s, 1, ERR_CORRUPT, "sent malformed rows");
        return;
    }
    lane_move(s, l, more, position);
    if (mutations.n == 0)
        return;
    note_progress(s, l, last);
    s->progress.rows_differed += rows;
    s->progress.rows_moved += rows;
    s->progress.bytes_moved += mutations.n;
    repair_session_throttle(s, now, mutations.n);
    l->takes++;
    s->parts[0].wrote = true;
    repair_session_send(s, OWNER_TAKE, 0, lane,
                        &(struct repair_message){.kind = REPAIR_TAKE, .mutations = mutations});
}

void leaves_taken(struct repair_session *s, uint32_t lane)
{
    s->leaves_lanes[lane].takes--;
}

/* The other lanes end what they have begun, with the same ranges. */
void leaves_unreadable(struct repair_session *s, uint32_t lane)
{
    s->leaves_lanes[lane].asks = s->leaves_lanes[lane].more = false;
    s->source_parts_end = true;
    s->in_bulk = false;
}
