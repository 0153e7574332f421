/* Rows of entries that differ: fetched from one participant of each version, merged, and what a
 * participant lacks of the merge is written to it.
 *
 * What each has of a partition's differing entries is put together as the answer of a read
 * (cql/data/read.h), so merging them and finding what one lacks is what read repair does:
 * result_merge(), result_diff(). What is sent are the atoms that are missing, with the times they
 * were written at.
 *
 * A work is one partition's keys, or the next 512 of them. Works of different partitions go on at
 * once, as many as memory allows; those of one follow each other, so that tombstones of earlier
 * ones (`carry`), which all have by then, cover its later rows. */
#include "repair/session_priv.h"

#include "cql/base/rate.h"
#include "cql/data/read.h"
#include "cql/data/result_diff.h"
#include "storage/level/level.h"

#include <stdlib.h>

enum {
    /* Of one participant's slice: a mutation has no more, but for the last row. */
    WRITE_BYTES = 128 << 10,
    ROWS_BYTES_MIN = 8 << 10,
    ROW_ROOM_MIN = 512,
    ROWS_BYTES_MAX = 64 << 10,
    WORK_BYTES_MAX = 32 << 10, /* of keys */
    CARRY_MAX = 32 << 10,
    /* Timers are too coarse to throttle each small row. */
    THROTTLE_AHEAD_US = 1000,
    /* About the least that an answer has. */
    PREPAID_BYTES = 64
};

/* --- Works ------------------------------------------------------------------------------------ */

static void set_add(struct work_set *set, size_t work)
{
    set->words[work / 64] |= (uint64_t)1 << work % 64;
}

static void set_remove(struct work_set *set, size_t work)
{
    set->words[work / 64] &= ~((uint64_t)1 << work % 64);
}

/* Returns the first work that is in the set, or that is not; NONE if there is none. */
static uint32_t set_first(const struct work_set *set, bool is_in)
{
    for (uint32_t k = 0; k < WORKS_MAX / 64; k++) {
        uint64_t word = is_in ? set->words[k] : ~set->words[k];
        if (word)
            return k * 64 + (uint32_t)__builtin_ctzll(word);
    }
    return NONE;
}

static void work_free(struct repair_session *s, struct work *w)
{
    for (size_t p = 0; w->sources && p < s->parts_count; p++) {
        buf_free(&w->sources[p].rows);
        buf_free(&w->sources[p].slice);
    }
    free(w->sources);
    free(w->keys);
    buf_free(&w->carry);
    arena_free(&w->arena);
    s->rows_reserved -= w->reserved;
    s->works_moved++;
    s->works_busy -= w->state == WORK_ROWS || w->state == WORK_WRITING;
    set_remove(&s->works_used, (size_t)(w - s->works));
    set_remove(&s->works_stalled, (size_t)(w - s->works));
    *w = (struct work){0};
}

static void work_wake(struct repair_session *s, const struct work *w)
{
    set_add(&s->works_due, (size_t)(w - s->works));
}

void works_free(struct repair_session *s)
{
    for (size_t i = 0; i < WORKS_MAX; i++)
        if (s->works[i].state != WORK_FREE)
            work_free(s, &s->works[i]);
}

/* One row of every participant may be larger than this; more is only asked for when these are
 * used. */
static size_t rows_bytes(const struct work *w)
{
    size_t n = w->count * 256;
    return n < ROWS_BYTES_MIN ? ROWS_BYTES_MIN : n > ROWS_BYTES_MAX ? ROWS_BYTES_MAX : n;
}

/* Memory for so many rows of every participant, by what rows took lately: small ones are to travel
 * together. Rows come twice: as answers, and as what each has. */
static size_t rows_room(const struct repair_session *s, size_t count, size_t max)
{
    size_t n = 2 * s->row_bytes * count;
    return 2 * s->parts_count * (n < ROW_ROOM_MIN ? ROW_ROOM_MIN : n > max ? max : n);
}

uint32_t work_new(struct repair_session *s, uint32_t lane, const struct tree_entry *first)
{
    struct lane *l = &s->lanes[lane];
    uint32_t found = set_first(&s->works_used, false);
    size_t reserved = rows_room(s, 1, ROWS_BYTES_MIN);
    /* Lanes have different tokens, so no other work can be of that partition. */
    if (bytes_equal(s->works[l->newest].pk, first->pk))
        return NONE;
    if (found == NONE || (s->rows_reserved && s->rows_reserved + reserved > s->rows_max))
        return NONE;
    struct work *w = &s->works[found];
    *w = (struct work){.state = WORK_FILLING, .lane = lane, .token = first->token};
    set_add(&s->works_used, found);
    l->newest = found;
    arena_init(&w->arena, 0);
    w->pk = arena_dup(&w->arena, first->pk);
    w->reserved = reserved;
    s->rows_reserved += reserved;
    if (l->carry.n && bytes_equal(buf_bytes(&l->pk), w->pk))
        buf_put_bytes(&w->carry, buf_bytes(&l->carry));
    return found;
}

void work_add(struct repair_session *s, uint32_t work, uint8_t kind, struct bytes ck,
              const int8_t *from)
{
    struct work *w = &s->works[work];
    if (w->count == w->cap) {
        w->cap = w->cap ? 2 * w->cap : 4;
        w->keys = xrealloc(w->keys, w->cap * sizeof *w->keys);
    }
    int8_t *own = arena_alloc(&w->arena, s->parts_count);
    memcpy(own, from, s->parts_count);
    size_t hashes_count = kind == LEVEL_RANGE ? s->parts_count : 0;
    uint64_t *hashes = hashes_count ? arena_array(&w->arena, uint64_t, hashes_count) : NULL;
    for (size_t p = 0; p < hashes_count; p++)
        hashes[p] = s->lanes[w->lane].streams[p].cur.hash;
    w->keys[w->count++] = (struct work_key){kind, arena_dup(&w->arena, ck), own, hashes};
    s->pass.found++;
    w->bytes += sizeof *w->keys + s->parts_count + ck.n + hashes_count * sizeof *hashes;
}

bool work_is_full(const struct work *w)
{
    return w->count == WORK_KEYS_MAX || w->bytes >= WORK_BYTES_MAX;
}

void work_start(struct repair_session *s, uint32_t work)
{
    struct work *w = &s->works[work];
    s->progress.rows_differed += w->count;
    if (s->o.preview) {
        work_free(s, w);
        return;
    }
    size_t room = rows_room(s, w->count, rows_bytes(w)) + w->bytes;
    if (room > w->reserved) {
        s->rows_reserved += room - w->reserved;
        w->reserved = room;
    }
    w->sources = xcalloc(s->parts_count, sizeof *w->sources);
    w->state = WORK_ROWS;
    s->works_busy++;
    work_wake(s, w);
}

/* --- Fetching --------------------------------------------------------------------------------- */

void repair_session_throttle(struct repair_session *s, struct now now, size_t bytes)
{
    size_t prepaid = bytes < s->prepaid_bytes ? bytes : s->prepaid_bytes;
    s->prepaid_bytes -= prepaid;
    if (bytes > prepaid)
        s->throttled = rate_take(s->throttled, now.mono, bytes - prepaid, s->bytes_per_s);
}

/* A part of each answer counts as soon as it is asked for. Otherwise all works would ask at the
 * same moment, and clients would wait behind these bursts. */
static void prepay(struct repair_session *s, struct now now)
{
    size_t due = ++s->row_asks_out * PREPAID_BYTES;
    if (due <= s->prepaid_bytes)
        return;
    s->throttled = rate_take(s->throttled, now.mono, due - s->prepaid_bytes, s->bytes_per_s);
    s->prepaid_bytes = due;
}

void repair_session_set_rate(struct repair_session *s, int64_t bytes_per_s)
{
    s->bytes_per_s = bytes_per_s;
}

static bool is_source(const struct work *w, size_t key, size_t part)
{
    return w->keys[key].from[part] == (int)part;
}

/* Asks for the participant's next keys; false: it is source of no more. */
static bool source_ask(struct repair_session *s, struct now now, struct work *w, size_t part)
{
    struct row_source *src = &w->sources[part];
    struct buf keys = {0};
    struct tree_entry last, e;
    bool any = false;
    for (size_t i = src->asked; i < w->count; i++) {
        if (!is_source(w, i, part))
            continue;
        e = (struct tree_entry){
            .token = w->token, .pk = w->pk, .kind = w->keys[i].kind, .ck = w->keys[i].ck};
        tree_entry_put(&keys, any ? &last : NULL, &e);
        last = e;
        any = true;
    }
    if (any) {
        src->out = true;
        prepay(s, now);
        repair_session_send(s, OWNER_ROWS, part, (uint32_t)(w - s->works),
                            &(struct repair_message){.kind = REPAIR_ROWS,
                                                     .bytes_max = rows_bytes(w),
                                                     .pk = w->pk,
                                                     .keys = buf_bytes(&keys)});
    }
    buf_free(&keys);
    return any;
}

/* Are these good operations, one for each of the next `done` keys. Bodies are checked as a
 * mutation's are. */
static bool rows_valid(const struct repair_session *s, const struct work *w, size_t part,
                       size_t done, struct bytes operations)
{
    static const uint8_t op_of_kind[] = {[LEVEL_HEADER] = OP_PARTITION_DELETION,
                                         [LEVEL_STATIC] = OP_STATIC_ROW,
                                         [LEVEL_RANGE] = OP_RANGE_TOMBSTONE,
                                         [LEVEL_ROW] = OP_ROW};
    struct cur c = cur_of(operations);
    struct buf mutation = {0};
    mutation_begin(&mutation, s->o.table, (struct wall_us){0}, w->pk);
    size_t i = w->sources[part].asked;
    bool good = true;
    for (; good && done; i++) {
        if (!is_source(w, i, part))
            continue;
        done--;
        struct op op;
        const uint8_t *from = c.p;
        if (cur_at_end(&c) || op_next(&c, &op) != OK) {
            good = false;
        } else if (op.kind != OP_END) {
            const struct work_key *key = &w->keys[i];
            good = op.kind == op_of_kind[key->kind];
            if (op.kind == OP_ROW)
                good &= bytes_equal(op.ck, key->ck);
            else if (op.kind == OP_RANGE_TOMBSTONE)
                good &= bytes_equal(op.lower, key->ck);
            buf_put(&mutation, from, (size_t)(c.p - from));
        }
    }
    good = good && cur_at_end(&c) && mutation_validate(buf_bytes(&mutation)) == OK;
    buf_free(&mutation);
    return good;
}

void rows_reply(struct repair_session *s, struct now now, uint32_t work, size_t part,
                struct bytes body)
{
    struct work *w = &s->works[work];
    struct row_source *src = &w->sources[part];
    struct bytes operations;
    size_t left = 0, done;
    src->out = false;
    s->row_asks_out--;
    work_wake(s, w);
    for (size_t i = src->asked; i < w->count; i++)
        left += is_source(w, i, part);
    if (repair_rows_decode(body, left, &done, &operations) != OK ||
        !rows_valid(s, w, part, done, operations)) {
        repair_session_fail(s, part, ERR_CORRUPT, "sent malformed rows");
        return;
    }
    if (part != 0) {
        s->progress.bytes_moved += operations.n;
        repair_session_throttle(s, now, operations.n);
    }
    s->row_bytes = s->row_bytes - s->row_bytes / 8 + operations.n / done / 8;
    src->rows.n = 0;
    buf_put_bytes(&src->rows, operations);
    src->cur = cur_of(buf_bytes(&src->rows));
    src->have = done;
    for (size_t i = src->asked; done; i++) {
        done -= is_source(w, i, part);
        src->asked = i + 1;
    }
}

static bool is_throttled(const struct repair_session *s, struct now now)
{
    return s->throttled.us > now.mono.us + THROTTLE_AHEAD_US;
}

/* Every source of the key has it; those that have nothing are asked, if the throttle allows. */
static bool key_ready(struct repair_session *s, struct now now, struct work *w)
{
    bool ready = true;
    for (size_t p = 0; p < s->parts_count; p++) {
        struct row_source *src = &w->sources[p];
        if (!is_source(w, w->at, p) || src->have)
            continue;
        ready = false;
        if (src->out)
            continue;
        if (is_throttled(s, now))
            set_add(&s->works_stalled, (size_t)(w - s->works));
        else
            ensure(source_ask(s, now, w, p));
    }
    return ready;
}

/* A range tombstone is stored under its lower bound. If a newer one cuts it after it was listed,
 * its remainder has a key that was not listed. Any other entry keeps its key. */
static bool was_cut(const struct repair_session *s, const struct work *w, size_t part,
                    const struct op *op)
{
    const struct work_key *key = &w->keys[w->at];
    if (key->kind != LEVEL_RANGE || op->kind == OP_END)
        return key->kind == LEVEL_RANGE;
    struct atom_partition partition = atom_partition_of(&s->o.table->id, w->pk);
    struct atom_entry entry = atom_entry_of(&partition, LEVEL_RANGE, key->ck);
    struct bucket_sums sums = {.rule = table_buckets(s->o.table)};
    struct tree_sum sum = {0};
    atom_sum_deletion(&sums, &entry, op->deletion, op->upper, false);
    (void)bucket_sums_total(&sums, INT64_MIN, &sum);
    bucket_sums_free(&sums);
    return tree_entry_hash(sum, s->recent) != key->hashes[part];
}

/* Puts what each participant has of the key under way to its slice. */
static void key_take(struct repair_session *s, struct work *w)
{
    const struct work_key *key = &w->keys[w->at];
    for (size_t p = 0; p < s->parts_count; p++) {
        struct row_source *src = &w->sources[p];
        if (!is_source(w, w->at, p))
            continue;
        struct op op;
        const uint8_t *from = src->cur.p;
        ensure(op_next(&src->cur, &op) == OK); /* rows_valid() has seen it */
        src->have--;
        if (was_cut(s, w, p, &op))
            recent_repeat_leaf(s, w->token);
        for (size_t q = 0; q < s->parts_count && op.kind != OP_END; q++)
            if (key->from[q] == (int)p)
                buf_put(&w->sources[q].slice, from, (size_t)(src->cur.p - from));
    }
}

/* --- Writing ---------------------------------------------------------------------------------- */

static void slices_begin(struct repair_session *s, struct work *w)
{
    for (size_t p = 0; p < s->parts_count; p++) {
        struct buf *slice = &w->sources[p].slice;
        slice->n = 0;
        result_begin_partition(slice, w->pk);
        buf_put_bytes(slice, buf_bytes(&w->carry));
        w->sources[p].slice_head = slice->n;
    }
    w->written_from = w->at;
}

static bool slices_full(const struct repair_session *s, const struct work *w)
{
    for (size_t p = 0; p < s->parts_count; p++)
        if (w->sources[p].slice.n - w->sources[p].slice_head >= WRITE_BYTES)
            return true;
    return false;
}

/* The tombstones of what was merged cover what comes later of this partition. */
static void work_carry(struct work *w, struct bytes merged)
{
    struct result_iter it = result_iter(merged);
    struct bytes pk;
    struct cur ops;
    struct op op = {.kind = OP_END};
    w->carry.n = 0;
    if (!result_next(&it, &pk, &ops))
        return;
    while (op_next(&ops, &op) == OK && op.kind != OP_END && op.kind != OP_ROW) {
        if (op.kind == OP_PARTITION_DELETION)
            op_put_partition_deletion(&w->carry, op.deletion);
        else if (op.kind == OP_RANGE_TOMBSTONE)
            op_put_range_tombstone(&w->carry, op.lower, op.upper, op.deletion);
    }
    if (w->carry.n > CARRY_MAX)
        w->carry.n = 0;
}

static uint64_t operations_count(struct bytes mutation)
{
    struct mutation m;
    struct op op;
    uint64_t n = 0;
    if (mutation_decode(mutation, &m) != OK)
        return 0;
    for (struct cur c = cur_of(m.ops); !cur_at_end(&c) && op_next(&c, &op) == OK;)
        n++;
    return n;
}

static void write_send(struct repair_session *s, struct now now, struct work *w, size_t part,
                       struct bytes mutation)
{
    struct slot *slot = repair_session_slot(s, OWNER_WRITE, part, (uint32_t)(w - s->works));
    buf_put_bytes(&slot->body, mutation);
    slot->is_write = true;
    slot->token = w->token;
    w->writes_out++;
    s->parts[part].wrote = true;
    s->progress.rows_moved += operations_count(mutation);
    if (part != 0) {
        s->progress.bytes_moved += mutation.n;
        repair_session_throttle(s, now, mutation.n);
    }
}

/* Merges the slices, and sends each participant what it lacks. */
static void work_write(struct repair_session *s, struct now now, struct work *w)
{
    struct bytes slices[REPAIR_PARTICIPANTS_MAX];
    struct read_command cmd = {.table = s->o.table, .is_range = true};
    struct buf merged = {0}, mutation = {0};
    for (size_t p = 0; p < s->parts_count; p++) {
        struct row_source *src = &w->sources[p];
        op_put_end(&src->slice);
        bool any = w->carry.n || src->slice.n > src->slice_head + 1;
        slices[p] = any ? buf_bytes(&src->slice) : bytes_of("", 0);
    }
    err_t err = result_merge(slices, s->parts_count, &cmd, &merged);
    w->state = WORK_WRITING;
    for (size_t p = 0; err == OK && p < s->parts_count; p++) {
        mutation.n = 0;
        err = result_diff(&cmd, now.wall, buf_bytes(&merged), slices[p], &mutation);
        if (err == OK && mutation.n && !s->parts[p].is_full)
            write_send(s, now, w, p, buf_bytes(&mutation));
    }
    if (err == OK)
        work_carry(w, buf_bytes(&merged));
    else
        repair_session_fail(s, SIZE_MAX, err, "rows could not be merged");
    buf_free(&mutation);
    buf_free(&merged);
}

void write_reply(struct repair_session *s, uint32_t work, size_t part)
{
    (void)part;
    s->works[work].writes_out--;
    work_wake(s, &s->works[work]);
}

/* --- Damage ----------------------------------------------------------------------------------- */

static void heal_put(struct repair_session *s, const struct work *w, size_t part, struct bytes keys,
                     size_t count)
{
    struct heal *h = xmalloc(sizeof *h + w->pk.n + keys.n);
    *h = (struct heal){.part = (uint16_t)part, .count = count};
    memcpy(h->bytes, w->pk.p, w->pk.n);
    memcpy(h->bytes + w->pk.n, keys.p, keys.n);
    h->pk = bytes_of(h->bytes, w->pk.n);
    h->keys = bytes_of(h->bytes + w->pk.n, keys.n);
    if (s->heals_count == s->heals_cap) {
        s->heals_cap = s->heals_cap ? 2 * s->heals_cap : 16;
        s->heals = xrealloc(s->heals, s->heals_cap * sizeof *s->heals);
    }
    s->heals[s->heals_count++] = h;
    s->heal_bytes += sizeof *h + w->pk.n + keys.n;
    /* Flushed before it is healed, whether or not it lacked something */
    s->parts[part].wrote = true;
}

/* Is there anyone but damaged owners who says what the entry is: also that it is not there. */
static bool is_known(const struct repair_session *s, const struct work_key *key, bool *is_lost)
{
    bool absent = false, has = false;
    for (size_t p = 0; p < s->parts_count; p++) {
        has |= key->from[p] >= 0;
        absent |= key->from[p] == FROM_NOBODY;
    }
    *is_lost = !has;
    return has || absent;
}

/* The keys just written: damaged ones are to be healed where they are. */
static void work_heal(struct repair_session *s, struct work *w)
{
    struct buf keys = {0};
    for (size_t p = 0; p < s->parts_count; p++) {
        struct tree_entry last, e;
        size_t count = 0;
        keys.n = 0;
        for (size_t i = w->written_from; i < w->at; i++) {
            const struct work_key *key = &w->keys[i];
            bool is_lost;
            if (key->from[p] != FROM_DAMAGED || !is_known(s, key, &is_lost))
                continue;
            e = (struct tree_entry){
                .token = w->token, .pk = w->pk, .kind = key->kind, .ck = key->ck};
            tree_entry_put(&keys, count ? &last : NULL, &e);
            last = e;
            count++;
        }
        if (count)
            heal_put(s, w, p, buf_bytes(&keys), count);
    }
    for (size_t i = w->written_from; i < w->at; i++) {
        bool is_lost;
        (void)is_known(s, &w->keys[i], &is_lost);
        s->lost += is_lost;
    }
    buf_free(&keys);
}

void heals_free(struct repair_session *s)
{
    for (size_t i = 0; i < s->heals_count; i++)
        free(s->heals[i]);
    free(s->heals);
    s->heals = NULL;
    s->heals_count = s->heals_cap = s->heals_at = s->heals_done = s->heal_bytes = 0;
}

void heals_pump(struct repair_session *s)
{
    while (s->heals_at < s->heals_count && s->heals_at - s->heals_done < HEALS_WINDOW) {
        const struct heal *h = s->heals[s->heals_at++];
        s->progress.rows_healed += h->count;
        repair_session_send(
            s, OWNER_HEAL, h->part, 0,
            &(struct repair_message){.kind = REPAIR_HEAL, .pk = h->pk, .keys = h->keys});
    }
    if (s->heals_done < s->heals_count)
        return;
    heals_free(s);
    repair_session_advance(s);
}

/* --- Going on --------------------------------------------------------------------------------- */

static void work_end(struct repair_session *s, struct work *w)
{
    struct lane *l = &s->lanes[w->lane];
    l->pk.n = l->carry.n = 0;
    if (w->carry.n) {
        buf_put_bytes(&l->pk, w->pk);
        buf_put_bytes(&l->carry, buf_bytes(&w->carry));
    }
    work_free(s, w);
}

static void work_pump(struct repair_session *s, struct now now, struct work *w)
{
    while (s->phase == PHASE_ROWS && !s->tired) {
        if (w->state == WORK_WRITING) {
            if (w->writes_out)
                return;
            work_heal(s, w);
            if (w->at == w->count) {
                work_end(s, w);
                return;
            }
            w->state = WORK_ROWS;
            w->begun = false;
        }
        if (!w->begun)
            slices_begin(s, w);
        w->begun = true;
        while (w->at < w->count && !slices_full(s, w)) {
            if (!key_ready(s, now, w))
                return;
            key_take(s, w);
            w->at++;
            s->pass.merged++;
            repair_session_spend(s, ENTRIES_PER_ROW);
        }
        work_write(s, now, w);
    }
    work_wake(s, w);
}

/* Goes on with those to whom something has come, and then with as many stalled ones as the throttle
 * allows. */
static void works_pump(struct repair_session *s, struct now now)
{
    while (s->phase == PHASE_ROWS && !s->tired) {
        uint32_t i = set_first(&s->works_due, true);
        if (i == NONE && !is_throttled(s, now))
            i = set_first(&s->works_stalled, true);
        if (i == NONE)
            break;
        set_remove(&s->works_due, i);
        set_remove(&s->works_stalled, i);
        if (s->works[i].state == WORK_ROWS || s->works[i].state == WORK_WRITING)
            work_pump(s, now, &s->works[i]);
    }
    s->throttle_waits = set_first(&s->works_stalled, true) != NONE;
}

void rows_pump(struct repair_session *s, struct now now)
{
    bool heal = false;
    /* Works that end make room for others. */
    for (uint64_t before = UINT64_MAX; before != s->works_moved && s->phase == PHASE_ROWS;) {
        before = s->works_moved;
        heal = s->heal_bytes > s->o.memory_max / 4;
        if (!heal)
            entries_pump(s);
        works_pump(s, now);
    }
    recent_note_progress(s);
    if (s->phase == PHASE_ROWS && s->works_busy == 0 && (heal || entries_done(s)))
        repair_session_advance(s);
}
