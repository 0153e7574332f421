/* A repair session's phases, its requests and what it says in the end. See session.h;
 * session_sums.c, session_entries.c and session_rows.c do the work between.
 *
 * A phase is a step that every participant must have done (asked again while it is busy), or sums,
 * or rows. Each request is a slot; there are as many as can ever be out, so none is waited for. The
 * first failure ends everything: what is out is waited for, nothing but END is sent. */
#include "repair/session_priv.h"

#include "cql/base/backoff.h"
#include "cql/schema/rounds.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    ALIVE_US = 15000000, /* a quarter of a lease */
    ATTEMPTS_MAX = 3,
    PASSES_MAX = 32,
    LANE_BYTES_MIN = 64 << 10,
    CHUNK_MIN = 4 << 10,
    /* of a leaf's part: they cost about as much to send as the sums that spare them */
    PART_ENTRIES = 12,
    LEAF_PARTS_MAX = 32,
    MEMORY_DEFAULT = 4 << 20,
    SLOT_KEEP = 4 << 10 /* bytes of a request's buffer that wait for the next */
};
/* The pauses before a busy participant is asked again, and before a failed request is repeated. */
static const struct backoff when_busy = {.first_us = 2000, .max_us = 1000000, .is_gentle = true};
static const struct backoff when_failed = {.first_us = 400000, .max_us = 800000};
/* How long a participant may say that it is busy: with PREPARE until it knows the schema; with a
 * flush or check of much data. */
static const int64_t prepare_us_max = 10 * 1000000ll, busy_us_max = 3 * 3600 * 1000000ll;

static int range_compare(const void *a, const void *b)
{
    const struct repair_range *x = a, *y = b;
    return (x->after.value > y->after.value) - (x->after.value < y->after.value);
}

/* Sorts; those that touch or overlap become one. Returns how many are left. */
static size_t ranges_join(struct repair_range *ranges, size_t count)
{
    size_t kept = 0;
    qsort(ranges, count, sizeof *ranges, range_compare);
    for (size_t i = 0; i < count; i++) {
        ensure(ranges[i].after.value < ranges[i].to.value);
        if (kept && ranges[i].after.value <= ranges[kept - 1].to.value) {
            if (ranges[i].to.value > ranges[kept - 1].to.value)
                ranges[kept - 1].to = ranges[i].to;
        } else {
            ranges[kept++] = ranges[i];
        }
    }
    return kept;
}

static void *copy(const void *p, size_t n)
{
    void *c = xmalloc(n);
    memcpy(c, p, n);
    return c;
}

/* Room for lanes and works in what memory there is: half for entries, half for rows. */
static void budget(struct repair_session *s)
{
    size_t half = s->o.memory_max / 2, n = s->parts_count;
    size_t lanes = s->o.is_gentle ? 1 : half / (n * LANE_BYTES_MIN);
    s->lanes_count = lanes < 1 ? 1 : lanes > LANES_MAX ? LANES_MAX : lanes;
    s->chunk_bytes = (s->o.is_gentle ? n * LANE_BYTES_MIN : half) / (s->lanes_count * n * 2);
    if (s->chunk_bytes < CHUNK_MIN)
        s->chunk_bytes = CHUNK_MIN;
    if (s->chunk_bytes > REPAIR_CHUNK_MAX)
        s->chunk_bytes = REPAIR_CHUNK_MAX;
    s->rows_max = half;
    s->row_bytes = 4 << 10;
}

struct repair_session *repair_session_new(const struct repair_session_options *o)
{
    ensure(o->ranges_count > 0 && o->ranges_count <= REPAIR_RANGES_MAX);
    ensure(o->participants_count > 0 && o->participants_count <= REPAIR_PARTICIPANTS_MAX);
    struct repair_session *s = xcalloc(1, sizeof *s);
    s->o = *o;
    s->o.schema = schema_ref((struct schema *)o->schema);
    struct repair_range *ranges = copy(o->ranges, o->ranges_count * sizeof *ranges);
    s->o.ranges_count = ranges_join(ranges, o->ranges_count);
    s->o.ranges = ranges;
    s->o.participants = NULL;
    s->o.others = NULL;
    s->others = xcalloc(o->others_count + 1, sizeof *s->others);
    ensure(o->others_count <= REPAIR_TABLES_MAX);
    for (size_t i = 0; i < o->others_count; i++) {
        s->others[i] = (struct repair_table){o->others[i]->id, o->others[i]->incarnation};
        s->outcome.agrees[i] = !table_is_rounds(o->others[i]); /* its floors need a session */
    }
    if (s->o.memory_max == 0)
        s->o.memory_max = MEMORY_DEFAULT;
    s->outcome.grid_bits = o->grid_bits;
    ensure(!(o->has_few_rows && o->all_replicas));
    s->in_bulk = !o->preview && o->participants_count == 2;
    s->leaf_parts = o->leaf_entries / PART_ENTRIES;
    if (s->leaf_parts > LEAF_PARTS_MAX)
        s->leaf_parts = LEAF_PARTS_MAX;
    s->parts_count = o->participants_count;
    s->parts = xcalloc(s->parts_count, sizeof *s->parts);
    for (size_t i = 0; i < s->parts_count; i++)
        s->parts[i] = (struct part){.member = o->participants[i], .horizon_s = INT64_MIN};
    budget(s);
    size_t each = 4 + SUMS_WINDOW + 2 * LANES_MAX + WORKS_MAX;
    s->slots_count = each * s->parts_count + HEALS_WINDOW;
    s->slots = xmalloc(s->slots_count * sizeof *s->slots);
    for (size_t i = 0; i < s->o.ranges_count; i++)
        s->progress.leaves_compared +=
            tree_leaf(ranges[i].to) - tree_leaf((struct token){ranges[i].after.value + 1}) + 1;
    repair_session_begin_phase(s, PHASE_PREPARE);
    return s;
}

void repair_session_free(struct repair_session *s)
{
    if (s == NULL)
        return;
    sums_free(s);
    leaves_free(s);
    entries_free(s);
    works_free(s);
    heals_free(s);
    for (size_t i = 0; i < s->slots_used; i++)
        buf_free(&s->slots[i].body);
    spans_free(&s->level);
    spans_free(&s->below);
    spans_free(&s->leaves);
    spans_free(&s->suspects);
    spans_free(&s->unsettled);
    token_times_free(&s->floors.times);
    buf_free(&s->floors_sent);
    for (size_t i = 0; i < s->parts_count; i++) {
        token_set_free(&s->parts[i].lost);
        token_set_free(&s->parts[i].holes);
        token_set_free(&s->parts[i].hidden);
    }
    free(s->slots);
    free(s->parts);
    free(s->others);
    free(s->others_sums);
    free((void *)s->o.ranges);
    schema_unref((struct schema *)s->o.schema);
    free(s);
}

/* --- What it says ----------------------------------------------------------------------------- */

static const char *const phase_names[] = {
    [PHASE_PREPARE] = "preparing",
    [PHASE_FLOORS] = "reading Paxos floors",
    [PHASE_FENCE] = "storing Paxos floors",
    [PHASE_FLUSH] = "flushing",
    [PHASE_HOLD] = "agreeing on which tombstones are purged",
    [PHASE_TABLES] = "comparing other tables",
    [PHASE_SUMS] = "comparing Merkle trees",
    [PHASE_LEAVES] = "streaming ranges that are missing entirely",
    [PHASE_FLUSH_AGAIN] = "flushing writes that were in flight",
    [PHASE_SUMS_AGAIN] = "comparing Merkle trees again",
    [PHASE_PARTS] = "comparing parts of leaves",
    [PHASE_ROWS] = "comparing rows",
    [PHASE_FLUSH_ROWS] = "flushing repaired rows",
    [PHASE_HEAL] = "restoring damaged rows",
    [PHASE_CHECK] = "checking Merkle trees",
    [PHASE_DAMAGE] = "comparing damaged ranges",
    [PHASE_REFILL_FAILED] = "refilling damaged ranges",
    [PHASE_SETTLE] = "finishing old Paxos rounds",
    [PHASE_CONFIRM] = "confirming the new Paxos floor",
    [PHASE_RAISE] = "raising the Paxos floor",
    [PHASE_ERASE] = "deleting old Paxos state",
    [PHASE_END] = "recording the repair",
    [PHASE_OVER] = "over",
};

void repair_session_progress(const struct repair_session *s, struct repair_progress *out)
{
    *out = s->progress;
    /* The phases from SUMS to HEAL can repeat, so only what they have repaired counts. */
    if (s->phase < PHASE_SUMS)
        out->percent = s->phase > PHASE_FLUSH ? 5 : 0;
    else if (s->phase <= PHASE_HEAL)
        out->percent = (uint16_t)(10 + 85 * recent_progress(s));
    else
        out->percent = s->phase == PHASE_OVER ? 100 : 97;
}

void repair_session_outcome(const struct repair_session *s, struct repair_outcome *out)
{
    *out = s->outcome;
    repair_session_progress(s, &out->progress);
    out->frozen_s = s->frozen_s;
    for (size_t i = 0; i < s->parts_count; i++) {
        out->lacking |= (uint64_t)s->parts[i].lacks << i;
        out->full |= (uint64_t)s->parts[i].is_full << i;
    }
    if (!s->failed && s->lost)
        snprintf(out->text, sizeof out->text,
                 "%llu damaged rows were lost: no replica has a readable version of them",
                 (unsigned long long)s->lost);
}

/* --- Ending ----------------------------------------------------------------------------------- */

static void note_failure(struct repair_session *s, size_t part, err_t err, const char *text)
{
    s->failed = true;
    s->outcome.err = err;
    s->outcome.participant = part == SIZE_MAX ? 0 : s->parts[part].member;
    snprintf(s->outcome.text, sizeof s->outcome.text, "%s while %s", text, phase_names[s->phase]);
}

void repair_session_fail(struct repair_session *s, size_t part, err_t err, const char *text)
{
    if (s->failed || s->phase >= PHASE_END)
        return;
    note_failure(s, part, err, text);
    for (size_t i = 0; i < s->slots_used; i++)
        if (s->slots[i].state == SLOT_READY) {
            s->slots[i].state = SLOT_FREE;
            s->slots_out--;
        }
    s->slots_ready = 0;
    repair_session_begin_phase(s, PHASE_END);
}

void repair_session_cancel(struct repair_session *s)
{
    repair_session_fail(s, SIZE_MAX, ERR_CANCELLED, "cancelled");
}

bool repair_session_is_over(const struct repair_session *s)
{
    return s->phase == PHASE_OVER && s->slots_out == 0;
}

/* --- Slots ------------------------------------------------------------------------------------ */

struct slot *repair_session_slot(struct repair_session *s, enum slot_owner owner, size_t part,
                                 uint32_t index)
{
    size_t i = s->slot_hint;
    for (size_t tried = 0; i < s->slots_used && s->slots[i].state != SLOT_FREE; tried++) {
        ensure(tried < s->slots_count);
        i = i + 1 < s->slots_count ? i + 1 : 0;
    }
    if (i == s->slots_used) /* they are taken in order at first: few sessions need many */
        s->slots[s->slots_used++] = (struct slot){0};
    s->slot_hint = i + 1 < s->slots_count ? i + 1 : 0;
    s->ready_from = i < s->ready_from ? i : s->ready_from;
    struct slot *slot = &s->slots[i];
    struct buf body = slot->body;
    body.n = 0;
    *slot = (struct slot){
        .state = SLOT_READY, .owner = owner, .part = (uint16_t)part, .index = index, .body = body};
    s->slots_out++;
    s->slots_ready++;
    return slot;
}

struct slot *repair_session_send(struct repair_session *s, enum slot_owner owner, size_t part,
                                 uint32_t index, struct repair_message *m)
{
    struct slot *slot = repair_session_slot(s, owner, part, index);
    m->session = s->o.id;
    repair_message_put(&slot->body, m);
    return slot;
}

/* --- Hidden rows ------------------------------------------------------------------------------ */

/* A recorded repair lets its participants close their holes, and delete the rows that they hide. A
 * write at QUORUM may be on only two replicas. So the repair must not count if one replica hides
 * rows where another one lacks rows. Damage that the session itself has met counts too, so this is
 * asked at its end. */
static bool may_refill(const struct repair_session *s)
{
    for (size_t i = 0; s->o.all_replicas && !s->o.preview && i < s->parts_count; i++)
        if (s->parts[i].lacks)
            return true;
    return false;
}

/* A range that moves must not count a replica as whole whose damage the session itself has met. */
static void note_late_damage(struct repair_session *s)
{
    for (struct part *p = s->parts; p < s->parts + s->parts_count; p++)
        for (size_t i = 0; i < s->o.ranges_count; i++) {
            struct token_span next;
            p->lacks |= token_set_next(&p->holes, s->o.ranges[i].after, &next) &&
                        next.after.value < s->o.ranges[i].to.value;
        }
}

static err_t take_damage(struct part *p, struct bytes body)
{
    struct cur c = cur_of(body);
    struct token_set *const sets[] = {&p->lost, &p->holes, &p->hidden};
    while (cur_ok(&c) && !cur_at_end(&c))
        for (size_t i = 0; i < sizeof sets / sizeof *sets; i++) {
            struct token_set tokens = {0};
            token_set_read(&c, &tokens);
            token_set_change(TOKENS_OF_EITHER, sets[i], &tokens);
            token_set_free(&tokens);
        }
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}

static bool lacks_any(const struct repair_session *s, size_t part, const struct token_set *tokens)
{
    if (s->o.without_damage >> part & 1)
        return tokens->count && s->parts[part].lacks;
    return token_sets_overlap(tokens, &s->parts[part].lost);
}

/* Holes at tokens that all replicas lack are kept like hidden rows. Otherwise the replicas would
 * close each other's holes, and answer that the lost rows do not exist. */
static void keep_common_holes(struct repair_session *s)
{
    if (s->parts_count < 2 || s->o.table->ks->is_system || table_is_rounds(s->o.table))
        return;
    for (struct part *p = s->parts; p < s->parts + s->parts_count; p++) {
        for (size_t i = 0; i < s->parts_count; i++)
            token_set_change(TOKENS_OF_BOTH, &p->holes, &s->parts[i].lost);
        token_set_change(TOKENS_OF_EITHER, &p->hidden, &p->holes);
    }
}

/* Leaves `hidden` only to the participants that cannot be refilled. True if there is one. */
static bool refill_fails(struct repair_session *s)
{
    struct token_set ranges = {0};
    bool any = false;
    keep_common_holes(s);
    for (size_t i = 0; i < s->o.ranges_count; i++)
        token_set_add(&ranges, s->o.ranges[i].after, s->o.ranges[i].to);
    for (size_t i = 0; i < s->parts_count; i++) {
        struct token_set *hidden = &s->parts[i].hidden;
        bool fails = false;
        token_set_change(TOKENS_OF_BOTH, hidden, &ranges);
        for (size_t k = 0; k < s->parts_count; k++)
            fails |= k != i && lacks_any(s, k, hidden);
        if (!fails)
            token_set_free(hidden);
        any |= fails;
    }
    token_set_free(&ranges);
    return any;
}

static void fail_refill(struct repair_session *s)
{
    size_t part = 0;
    while (s->parts[part].hidden.count == 0)
        part++;
    repair_session_fail(s, part, ERR_CORRUPT,
                        "is damaged in a range in which another replica is damaged too, and needs "
                        "'nodetool scrub -s'; this was found");
}

/* --- Steps ------------------------------------------------------------------------------------ */

static bool takes_part(const struct repair_session *s, const struct part *p, enum phase phase)
{
    if (phase == PHASE_END)
        return p->prepared;
    if (phase == PHASE_FLUSH_ROWS)
        return p->wrote;
    if (phase == PHASE_DAMAGE)
        return (may_refill(s) || s->o.hands_over) && !(s->o.without_damage >> (p - s->parts) & 1);
    if (phase == PHASE_REFILL_FAILED)
        return p->hidden.count > 0;
    return phase != PHASE_TABLES || s->o.others_count > 0;
}

void repair_session_begin_phase(struct repair_session *s, enum phase phase)
{
    s->phase = phase;
    bool any = false;
    if (phase == PHASE_FLUSH || phase == PHASE_FLUSH_AGAIN || phase == PHASE_FLUSH_ROWS ||
        phase == PHASE_CHECK)
        s->round++;
    for (size_t i = 0; i < s->parts_count; i++) {
        struct part *p = &s->parts[i];
        bool takes = takes_part(s, p, phase);
        p->step = takes ? ASK_TODO : ASK_NONE;
        p->due = (struct mono_us){0};
        p->since = (struct mono_us){INT64_MIN};
        p->backoff_us = when_busy.first_us;
        any |= takes;
    }
    if (!any)
        repair_session_advance(s);
}

static size_t suspects_now(const struct repair_session *s)
{
    size_t left = s->suspects.count - s->suspects_at;
    return left < REPAIR_RANGES_MAX ? left : REPAIR_RANGES_MAX;
}

static void step_message(const struct repair_session *s, struct repair_message *m)
{
    const struct repair_session_options *o = &s->o;
    switch (s->phase) {
    case PHASE_PREPARE:
        *m = (struct repair_message){.kind = REPAIR_PREPARE,
                                     .parent = o->parent,
                                     .table_id = o->table->id,
                                     .incarnation = o->table->incarnation,
                                     .gc_grace_s = o->table->options.gc_grace_seconds,
                                     .full = o->full,
                                     .preview = o->preview,
                                     .all_replicas = o->all_replicas,
                                     .with_others = o->others_count > 0,
                                     .asks_grid = o->asks_grid,
                                     .ranges = o->ranges,
                                     .ranges_count = o->ranges_count};
        break;
    case PHASE_FLOORS:
    case PHASE_FENCE:
    case PHASE_CONFIRM:
    case PHASE_RAISE:
        *m = (struct repair_message){.kind = REPAIR_FLOORS, .floors = buf_bytes(&s->floors_sent)};
        break;
    case PHASE_SETTLE:
        *m = (struct repair_message){.kind = REPAIR_SETTLE, .cutoff_s = s->outcome.floor_s};
        break;
    case PHASE_DAMAGE:
    case PHASE_REFILL_FAILED:
        *m = (struct repair_message){.kind = REPAIR_DAMAGE,
                                     .has_failed = s->phase == PHASE_REFILL_FAILED};
        break;
    case PHASE_ERASE: *m = (struct repair_message){.kind = REPAIR_ERASE}; break;
    case PHASE_HOLD:
        *m = (struct repair_message){.kind = REPAIR_HOLD, .cutoff_s = s->cutoff_s};
        break;
    case PHASE_TABLES:
        *m = (struct repair_message){
            .kind = REPAIR_TABLES, .tables = s->others, .tables_count = o->others_count};
        break;
    case PHASE_CHECK:
        *m = (struct repair_message){.kind = REPAIR_CHECK,
                                     .round = s->round,
                                     .ranges = s->suspects.items + s->suspects_at,
                                     .ranges_count = suspects_now(s)};
        break;
    case PHASE_END:
        *m = (struct repair_message){
            .kind = REPAIR_END, .well = !s->failed, .frozen_s = s->frozen_s};
        m->is_whole = o->is_whole;
        if (m->is_whole && o->whole_frozen_s < m->frozen_s)
            m->frozen_s = o->whole_frozen_s;
        break;
    default: *m = (struct repair_message){.kind = REPAIR_FLUSH, .round = s->round}; break;
    }
}

static void step_pump(struct repair_session *s, struct now now)
{
    for (size_t i = 0; i < s->parts_count; i++) {
        struct part *p = &s->parts[i];
        if (p->step != ASK_TODO || p->due.us > now.mono.us)
            continue;
        /* It must not be overtaken: a PREPARE behind END would stay until its lease ends. */
        if (s->phase == PHASE_END && p->out)
            continue;
        if (p->since.us == INT64_MIN)
            p->since = now.mono;
        if (s->phase == PHASE_PREPARE)
            p->prepared = true;
        p->step = ASK_OUT;
        struct repair_message m;
        step_message(s, &m);
        repair_session_send(s, OWNER_PHASE, i, (uint32_t)s->phase, &m);
    }
}

static bool is_flush(enum phase phase)
{
    return phase == PHASE_FLUSH || phase == PHASE_FLUSH_AGAIN || phase == PHASE_FLUSH_ROWS;
}

static void step_busy(struct repair_session *s, struct now now, size_t part)
{
    struct part *p = &s->parts[part];
    int64_t max = s->phase == PHASE_PREPARE ? prepare_us_max : busy_us_max;
    if (now.mono.us - p->since.us > max) {
        repair_session_fail(s, part, ERR_TIMED_OUT, "was not ready in time");
        return;
    }
    p->step = ASK_TODO;
    p->due.us = now.mono.us + p->backoff_us;
    p->backoff_us = backoff_next_us(when_busy, p->backoff_us);
}

static err_t take_prepared(struct repair_session *s, struct part *p, struct bytes body)
{
    uint8_t grid_bits;
    TRY(repair_prepared_decode(body, &p->lacks, &grid_bits));
    if (grid_bits > s->outcome.grid_bits)
        s->outcome.grid_bits = grid_bits;
    return OK;
}

static err_t take_flushed(struct repair_session *s, struct part *p, struct bytes body)
{
    int64_t horizon_s, frozen_s;
    TRY(repair_flushed_decode(body, &horizon_s, &frozen_s));
    p->round = s->round;
    p->wrote = false;
    if (s->phase == PHASE_FLUSH) {
        p->horizon_s = horizon_s;
        p->frozen_s = frozen_s;
    }
    return OK;
}

static err_t compare_others(struct repair_session *s, struct bytes body)
{
    struct tree_sum sums[REPAIR_TABLES_MAX];
    TRY(repair_sums_decode(body, sums, s->o.others_count));
    s->progress.bytes_compared += body.n;
    if (s->others_sums == NULL)
        s->others_sums = copy(sums, s->o.others_count * sizeof *sums);
    for (size_t i = 0; i < s->o.others_count; i++)
        s->outcome.agrees[i] &= tree_sum_equal(sums[i], s->others_sums[i]);
    return OK;
}

static void step_done(struct repair_session *s, size_t part, struct bytes body)
{
    struct part *p = &s->parts[part];
    err_t err = s->phase == PHASE_PREPARE  ? take_prepared(s, p, body)
                : is_flush(s->phase)       ? take_flushed(s, p, body)
                : s->phase == PHASE_FLOORS ? floors_reply(s, p, body)
                : s->phase == PHASE_TABLES ? compare_others(s, body)
                : s->phase == PHASE_DAMAGE ? take_damage(p, body)
                                           : OK;
    if (err != OK) {
        repair_session_fail(s, part, ERR_CORRUPT, "sent a malformed response");
        return;
    }
    p->step = ASK_DONE;
    for (size_t i = 0; i < s->parts_count; i++)
        if (s->parts[i].step == ASK_TODO || s->parts[i].step == ASK_OUT)
            return;
    repair_session_advance(s);
}

static void agree(struct repair_session *s)
{
    s->cutoff_s = s->parts[0].horizon_s;
    s->frozen_s = s->parts[0].frozen_s;
    for (size_t i = 1; i < s->parts_count; i++) {
        const struct part *p = &s->parts[i];
        if (p->horizon_s > s->cutoff_s)
            s->cutoff_s = p->horizon_s;
        if (p->frozen_s < s->frozen_s)
            s->frozen_s = p->frozen_s;
    }
}

static void check_or_end(struct repair_session *s)
{
    struct spans *list = &s->suspects;
    if (list->count)
        list->count = ranges_join(list->items, list->count);
    if (!s->o.preview && suspects_now(s))
        repair_session_begin_phase(s, PHASE_CHECK);
    else
        floors_settle_or_end(s);
}

static void begin_sums(struct repair_session *s, enum phase phase, struct spans *of)
{
    struct spans list = *of;
    *of = (struct spans){0};
    s->phase = phase;
    sums_begin(s, &list, phase == PHASE_SUMS_AGAIN);
    spans_free(&list);
}

static void begin_rows(struct repair_session *s)
{
    s->phase = PHASE_ROWS;
    entries_begin(s);
}

/* Recent entries are few, and not worth a look at parts. */
static void begin_pass(struct repair_session *s)
{
    if (s->passes_done == 0)
        s->progress.leaves_differed = s->leaves.count;
    recent_begin_pass(s);
    bool divides = s->leaf_parts > 1 && s->recent.since_us == 0;
    s->span_entries = s->o.leaf_entries / (divides ? s->leaf_parts : 1);
    if (divides)
        begin_sums(s, PHASE_PARTS, &s->leaves);
    else
        begin_rows(s);
}

/* Ends a pass. Returns false if it was the last one, and the caller is to go on. */
static bool repeats_pass(struct repair_session *s)
{
    if (!recent_end_pass(s))
        return false;
    if (s->passes_done < PASSES_MAX)
        repair_session_begin_phase(s, PHASE_FLUSH_AGAIN);
    else
        repair_session_fail(s, SIZE_MAX, ERR_BUSY, "range tombstones kept changing");
    return true;
}

/* In bulk first, as the flush behind it is needed for the others anyway. That flush lets the leaves
 * drop out that differ only by writes in flight. It can cost a pass over the table, which is not
 * worth it if the leaves are known to differ. */
static void copy_or_go_on(struct repair_session *s)
{
    if (s->empty.count) {
        s->phase = PHASE_LEAVES;
        leaves_begin(s);
    } else if (s->leaves.count && s->o.is_behind && !s->o.preview) {
        begin_pass(s);
    } else if (s->leaves.count) {
        repair_session_begin_phase(s, PHASE_FLUSH_AGAIN);
    } else {
        floors_settle_or_end(s);
    }
}

static void compare_all(struct repair_session *s)
{
    struct spans ranges = {0};
    for (size_t i = 0; i < s->o.ranges_count; i++)
        spans_add(&ranges, s->o.ranges[i].after, s->o.ranges[i].to);
    begin_sums(s, PHASE_SUMS, &ranges);
}

/* The phase is through. */
void repair_session_advance(struct repair_session *s)
{
    switch (s->phase) {
    case PHASE_PREPARE:
        if (s->outcome.grid_bits > s->o.grid_bits)
            repair_session_fail(s, SIZE_MAX, ERR_FULL, "found too much data for one session");
        else
            repair_session_begin_phase(
                s, table_is_rounds(s->o.table) && !s->o.preview ? PHASE_FLOORS : PHASE_FLUSH);
        break;
    case PHASE_FLOORS: floors_begin_fence(s); break;
    case PHASE_FENCE: repair_session_begin_phase(s, PHASE_FLUSH); break;
    case PHASE_FLUSH:
        agree(s);
        repair_session_begin_phase(s, PHASE_HOLD);
        break;
    case PHASE_HOLD: repair_session_begin_phase(s, PHASE_TABLES); break;
    case PHASE_TABLES: compare_all(s); break;
    case PHASE_SUMS: copy_or_go_on(s); break;
    case PHASE_LEAVES:
        if (s->in_bulk)
            s->empty.count = 0;
        repair_session_begin_phase(s, s->leaves.count || s->empty.count ? PHASE_FLUSH_AGAIN
                                                                        : PHASE_FLUSH_ROWS);
        break;
    case PHASE_FLUSH_AGAIN:
        if (s->empty.count) { /* some of it could not be copied */
            s->empty.count = 0;
            compare_all(s);
        } else {
            begin_sums(s, PHASE_SUMS_AGAIN, &s->leaves);
        }
        break;
    case PHASE_SUMS_AGAIN:
        if (s->leaves.count == 0)
            check_or_end(s);
        else
            begin_pass(s);
        break;
    case PHASE_PARTS:
        sums_suspect(s);
        begin_rows(s);
        break;
    case PHASE_ROWS:
        if (s->heals_count || !repeats_pass(s))
            repair_session_begin_phase(s, PHASE_FLUSH_ROWS);
        break;
    case PHASE_FLUSH_ROWS: s->phase = PHASE_HEAL; break;
    case PHASE_HEAL:
        if (!entries_done(s))
            s->phase = PHASE_ROWS;
        else if (!repeats_pass(s))
            check_or_end(s);
        break;
    case PHASE_CHECK:
        s->suspects_at += suspects_now(s);
        check_or_end(s);
        break;
    case PHASE_DAMAGE:
        note_late_damage(s);
        repair_session_begin_phase(s, may_refill(s) && refill_fails(s) ? PHASE_REFILL_FAILED
                                                                       : PHASE_END);
        break;
    case PHASE_REFILL_FAILED: fail_refill(s); break;
    case PHASE_SETTLE: repair_session_begin_phase(s, PHASE_CONFIRM); break;
    case PHASE_CONFIRM: floors_begin_raise(s); break;
    case PHASE_RAISE: repair_session_begin_phase(s, PHASE_ERASE); break;
    case PHASE_ERASE: repair_session_begin_phase(s, PHASE_END); break;
    case PHASE_END: s->phase = PHASE_OVER; break;
    case PHASE_OVER: break;
    }
}

/* Participants that were told nothing for long would let go. */
static void keep_alive(struct repair_session *s, struct now now)
{
    if (s->phase < PHASE_FLUSH || s->phase >= PHASE_END)
        return;
    for (size_t i = 0; i < s->parts_count; i++) {
        struct part *p = &s->parts[i];
        if (p->round == 0 || p->alive_out || now.mono.us - p->said.us < ALIVE_US)
            continue;
        p->alive_out = true;
        repair_session_send(s, OWNER_ALIVE, i, 0,
                            &(struct repair_message){.kind = REPAIR_FLUSH, .round = p->round});
    }
}

static void pump(struct repair_session *s, struct now now)
{
    for (enum phase before = PHASE_OVER; before != s->phase;) {
        before = s->phase;
        if (s->phase == PHASE_SUMS || s->phase == PHASE_SUMS_AGAIN || s->phase == PHASE_PARTS) {
            sums_pump(s);
        } else if (s->phase == PHASE_LEAVES) {
            leaves_pump(s, now);
        } else if (s->phase == PHASE_ROWS) {
            rows_pump(s, now);
        } else if (s->phase == PHASE_HEAL) {
            heals_pump(s);
        } else if (s->phase != PHASE_OVER) {
            step_pump(s, now);
        }
    }
    keep_alive(s, now);
}

/* --- The driver's side ------------------------------------------------------------------------ */

static bool send_ready(struct repair_session *s, struct now now, struct repair_request *out)
{
    size_t ready = s->slots_ready;
    bool first = true;
    for (size_t i = s->ready_from; i < s->slots_used && ready; i++) {
        struct slot *slot = &s->slots[i];
        if (slot->state != SLOT_READY)
            continue;
        ready--;
        if (first)
            s->ready_from = i;
        first = false;
        if (slot->due.us > now.mono.us)
            continue;
        slot->state = SLOT_OUT;
        s->slots_ready--;
        s->parts[slot->part].out++;
        s->parts[slot->part].said = now.mono;
        *out = (struct repair_request){.slot = (uint32_t)i,
                                       .participant = s->parts[slot->part].member,
                                       .is_write = slot->is_write,
                                       .token = slot->token,
                                       .body = buf_bytes(&slot->body),
                                       .deadline = {now.mono.us + s->o.request_us}};
        return true;
    }
    return false;
}

void repair_session_spend(struct repair_session *s, uint32_t entries)
{
    s->spent += entries;
    s->tired = s->spent >= TURN_ENTRIES;
}

bool repair_session_next(struct repair_session *s, struct now now, struct repair_request *out)
{
    if (send_ready(s, now, out))
        return true;
    if (!s->tired) {
        pump(s, now);
        if (send_ready(s, now, out))
            return true;
    }
    s->more = s->tired;
    s->tired = false;
    s->spent = 0;
    return false;
}

struct mono_us repair_session_deadline(const struct repair_session *s)
{
    struct mono_us due = MONO_NEVER;
    if (s->more)
        return (struct mono_us){0};
    size_t ready = s->slots_ready;
    for (size_t i = s->ready_from; i < s->slots_used && ready; i++) {
        if (s->slots[i].state != SLOT_READY)
            continue;
        ready--;
        if (s->slots[i].due.us < due.us)
            due = s->slots[i].due;
    }
    for (size_t i = 0; i < s->parts_count; i++) {
        const struct part *p = &s->parts[i];
        if (p->step == ASK_TODO && p->due.us < due.us && !(s->phase == PHASE_END && p->out))
            due = p->due;
        if (s->phase >= PHASE_FLUSH && s->phase < PHASE_END && p->round && !p->alive_out &&
            p->said.us + ALIVE_US < due.us)
            due.us = p->said.us + ALIVE_US;
    }
    bool moves = s->phase == PHASE_ROWS || s->phase == PHASE_LEAVES;
    if (moves && s->throttle_waits && s->throttled.us < due.us)
        due = s->throttled;
    return due;
}

static const char *error_text(err_t err)
{
    switch (err) {
    case ERR_LOST: return "died";
    case ERR_TIMED_OUT: return "did not answer in time";
    case ERR_OVERLAPS: return "is already running another repair of some of these ranges";
    case ERR_NOT_FOUND:
        return "no longer knows this repair (it was restarted, or the session timed out) or does "
               "not know this table";
    case ERR_STALE: return "has truncated the table";
    case ERR_OVERLOADED: return "is overloaded";
    case ERR_DISK_FULL: return "has no space left on its disk";
    case ERR_IO: return "cannot read or write its disk";
    case ERR_CORRUPT: return "found corrupt data";
    case ERR_BUSY: return "was not ready in time";
    case ERR_UNAVAILABLE:
        return "could not finish a transaction, because replicas of its partitions did not answer";
    case ERR_FULL:
        return "would exceed its limit of 65536 Paxos floors in this keyspace (repair wider "
               "ranges)";
    case ERR_INVALID:
        return "has a row that exceeds the maximum size of an internode response (280 MiB)";
    default: return "failed";
    }
}

static bool may_come_later(err_t err)
{
    return err == ERR_TIMED_OUT || err == ERR_OVERLOADED || err == ERR_BUSY ||
           err == ERR_WOULD_BLOCK;
}

static void slot_free(struct repair_session *s, struct slot *slot)
{
    slot->state = SLOT_FREE;
    s->slots_out--;
    if (slot->body.cap > SLOT_KEEP)
        buf_free(&slot->body);
}

/* Every request may be repeated: none does anything a second time. */
static bool again(struct repair_session *s, struct now now, struct slot *slot, err_t err)
{
    if (s->failed || !may_come_later(err) || ++slot->attempts == ATTEMPTS_MAX)
        return false;
    slot->state = SLOT_READY;
    s->slots_ready++;
    size_t index = (size_t)(slot - s->slots);
    s->ready_from = index < s->ready_from ? index : s->ready_from;
    slot->due.us = now.mono.us + backoff_after_us(when_failed, slot->attempts - 1);
    return true;
}

static void phase_reply(struct repair_session *s, struct now now, size_t part, enum phase of,
                        err_t err, struct bytes body)
{
    /* of a phase that failure ended */
    if (of != s->phase || s->parts[part].step != ASK_OUT)
        return;
    if (s->phase == PHASE_END) {
        /* One that did not hear of the end lets go when its lease ends. One that has refused to
         * record the repair keeps its tombstones, and counts the range as unrepaired. */
        if (!s->failed && err != OK && err != ERR_LOST && !may_come_later(err))
            note_failure(s, part, err, error_text(err));
        step_done(s, part, body);
    } else if (err == ERR_BUSY) {
        step_busy(s, now, part);
    } else if (err != OK) {
        repair_session_fail(s, part, err, error_text(err));
    } else {
        step_done(s, part, body);
    }
}

void repair_session_reply(struct repair_session *s, struct now now, uint32_t index, err_t err,
                          struct bytes body)
{
    ensure(index < s->slots_count && s->slots[index].state == SLOT_OUT);
    struct slot *slot = &s->slots[index];
    size_t part = slot->part;
    s->parts[part].out--;
    enum slot_owner owner = slot->owner;
    uint32_t of = slot->index;
    bool busy_step = owner == OWNER_PHASE && err == ERR_BUSY;
    if (err != OK && !busy_step && again(s, now, slot, err))
        return;
    slot_free(s, slot);
    if (owner == OWNER_ALIVE)
        s->parts[part].alive_out = false;
    if (owner == OWNER_PHASE) {
        phase_reply(s, now, part, (enum phase)of, err, body);
        return;
    }
    if (s->failed)
        return;
    if (owner == OWNER_LEAVES && err == ERR_CORRUPT) {
        leaves_unreadable(s, of);
        return;
    }
    if (owner == OWNER_TAKE && err == ERR_CORRUPT)
        part = 1; /* who sent it */
    if (err == ERR_DISK_FULL && s->o.spares_full && (owner == OWNER_WRITE || owner == OWNER_TAKE)) {
        s->parts[part].is_full = true;
        err = OK;
    }
    if (err != OK) {
        repair_session_fail(s, part, err, error_text(err));
        return;
    }
    switch (owner) {
    case OWNER_SUMS: sums_reply(s, of, part, body); break;
    case OWNER_LANE_SUMS: recent_sums_reply(s, of, part, body); break;
    case OWNER_ENTRIES: entries_reply(s, of, part, body); break;
    case OWNER_ROWS: rows_reply(s, now, of, part, body); break;
    case OWNER_WRITE: write_reply(s, of, part); break;
    case OWNER_HEAL: s->heals_done++; break;
    case OWNER_LEAVES: leaves_reply(s, now, of, body); break;
    case OWNER_TAKE: leaves_taken(s, of); break;
    default: break;
    }
}
