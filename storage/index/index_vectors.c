/* A shard's part of the node's vector indexes (storage/vectors/README.md). The shard joins each
 * generation that it finds in the node's state, fills it with a build, and appends the entries of
 * its writes to the tail. Each flush stores the tails in the *record*, so that a row in the level
 * always has its entries on disk. */
#include "storage/index/index_priv.h"

#include "cql/base/hash.h"
#include "cql/base/order.h"
#include "cql/data/nearest.h"

#define RECORD_KEY "vectors"

/* A tail that is larger is left out of the record, and must be built again after a restart. The
 * second limit holds after a flush has found the disk full. */
enum { RECORD_BYTES_MAX = 16 << 20, SCARCE_RECORD_BYTES_MAX = 64 << 10 };
/* A build waits while the tail is larger. */
enum { BUILD_TAIL_BYTES_MAX = 4 << 20 };
enum { RECORD_HEAD_BYTES = 24 };

static struct generation *generation_of(const struct vector_part *p)
{
    return p->set->generation;
}

static struct generation_shard *own(const struct store *s, const struct vector_part *p)
{
    return &generation_of(p)->shards[s->options.shard];
}

static uint64_t tail_bytes(const struct store *s, const struct vector_part *p)
{
    return p->end.bytes - p->set->tails[s->options.shard].bytes;
}

#define each_part(p, x)                               \
    for (struct vector_part *p = (x)->vectors->parts; \
         p < (x)->vectors->parts + (x)->vectors->count; p++)

/* --- Joining and leaving ---------------------------------------------------------------------- */

static struct vector_part *join(struct store *s, struct index_status *x, struct vector_set *set)
{
    struct vector_part *p = &x->vectors->parts[x->vectors->count++];
    *p = (struct vector_part){.set = vector_set_ref(set),
                              .end = tail_ref(set->tails[s->options.shard]),
                              .covered_seq = vector_set_coverage(set, s->options.shard).seq};
    return p;
}

/* From now on the shard's writes are not in the generation, so nobody may search it. */
static void leave(struct store *s, struct index_status *x, struct vector_part *p)
{
    struct vector_part *last = &x->vectors->parts[--x->vectors->count];
    own(s, p)->flags = 0;
    tail_unref(p->end);
    vector_set_unref(p->set);
    *p = *last;
}

void vectors_leave_all(struct store *s, struct index_status *x)
{
    while (x->vectors->count)
        leave(s, x, x->vectors->parts);
}

static struct vector_part *part_of(const struct index_status *x, const struct generation *g)
{
    each_part(p, x) if (generation_of(p) == g) return p;
    return NULL;
}

static bool is_usable(const struct vector_set *set)
{
    return set && !set->generation->is_broken;
}

bool vectors_follow(struct store *s, struct index_status *x)
{
    struct vector_sets sets = vector_state_find(s->indexes->vector_state, index_status_table(s, x));
    struct vector_set *wanted[] = {sets.current, sets.successor};
    bool has_joined = false;
    for (size_t i = x->vectors->count; i-- > 0;) {
        struct vector_part *p = &x->vectors->parts[i];
        bool is_wanted = false;
        for (size_t k = 0; k < 2; k++)
            is_wanted |= is_usable(wanted[k]) && wanted[k]->generation == generation_of(p);
        if (!is_wanted)
            leave(s, x, p);
    }
    for (size_t k = 0; k < 2; k++) {
        if (!is_usable(wanted[k]))
            continue;
        struct vector_part *p = part_of(x, wanted[k]->generation);
        has_joined |= p == NULL;
        p = p ? p : join(s, x, wanted[k]);
        if (p->set == wanted[k])
            continue;
        vector_set_unref(p->set);
        p->set = vector_set_ref(wanted[k]);
    }
    return has_joined;
}

struct vector_part *vectors_incomplete(const struct index_status *x)
{
    each_part(p, x) if (!p->is_complete) return p;
    return NULL;
}

bool vectors_are_built(const struct index_status *x)
{
    each_part(p, x) if (p->is_complete) return true;
    return false;
}

/* --- What the shard publishes ----------------------------------------------------------------- */

static bool level_has_rows(const struct store *s, const struct table *t)
{
    bool in_memory, in_level;
    store_holds(s, t, &in_memory, &in_level);
    return in_level;
}

static bool is_durable(const struct store *s, const struct index_status *x,
                       const struct vector_part *p)
{
    const struct table *t = index_status_table(s, x)->base;
    bool may_need_record =
        level_has_rows(s, t) || (!p->is_in_flush && store_memtable_holds(s->frozen, t));
    return p->is_complete && (p->is_recorded || !may_need_record);
}

static uint64_t rows_in(const struct memtable *m, const struct index *index)
{
    const struct table *t = index->entries->base;
    struct memtable_table in;
    if (!store_memtable_holds(m, t) || !memtable_table_find(m, t->slot, &in))
        return 0;
    return t->ck_count ? min_u64(memtable_entries(m), in.applied_bytes / sizeof(float) /
                                                          index_column(index)->type->dimension)
                       : in.partitions_count;
}

void vectors_publish(struct store *s, const struct index_status *x)
{
    const struct index *index = index_of_entries(index_status_table(s, x));
    const struct table *t = index->entries->base;
    uint64_t rows =
        catalogue_rows(&s->tables, t) + rows_in(s->active, index) + rows_in(s->frozen, index);
    bool has_all_rows = !store_lacks(s, t) && !store_has_holes(s, t);
    each_part(p, x)
    {
        own(s, p)->rows = rows;
        own(s, p)->flags = (p->is_complete ? SHARD_IS_COMPLETE : 0u) |
                           (is_durable(s, x, p) ? SHARD_IS_DURABLE : 0u) |
                           (p->is_complete && has_all_rows ? SHARD_IS_SEARCHABLE : 0u) |
                           (x->wants_refresh ? SHARD_WANTS_SUCCESSOR : 0u);
    }
}

/* --- Entries ---------------------------------------------------------------------------------- */

void vectors_put_row(struct buf *out, const struct generation *g, const struct index *x,
                     struct bytes pk, const struct op *row, uint64_t seq, int64_t expired_s,
                     struct arena *scratch)
{
    struct vector_cells cells = vector_cells_of(index_column(x), row->body);
    cells.now_s = expired_s;
    struct bytes value = BYTES_NULL;
    for (bool is_damaged = bytes_is_null(row->body);
         is_damaged || vector_cells_next(&cells, &value); is_damaged = false) {
        struct buf key = buf_in(scratch);
        struct coded coded = codebook_code(&g->book, value, scratch);
        row_key_put(&key, pk, row->ck);
        /* Every search would read such a row in vain. */
        if (coded.lists[0] != codebook_uncoded_list(&g->book) || is_damaged ||
            vector_is_rankable(value, x->similarity))
            tail_entry_put(out, &g->book, &coded, buf_bytes(&key), seq);
        arena_reset(scratch);
    }
}

void vectors_append(struct store *s, struct vector_part *p, struct bytes entries)
{
    uint64_t rows = atomic_load_explicit(&own(s, p)->rows, memory_order_relaxed);
    for (const struct tail_entry *e; (e = tail_entry_take(&entries, &generation_of(p)->book));
         rows++)
        tail_append(&p->end, e);
    /* Each counts as a new row until vectors_publish() knows better. */
    atomic_store_explicit(&own(s, p)->rows, rows, memory_order_relaxed);
    atomic_store_explicit(&own(s, p)->entries, p->end.number, memory_order_relaxed);
    atomic_store_explicit(&own(s, p)->bytes, p->end.bytes, memory_order_relaxed);
}

bool vectors_build_must_wait(const struct store *s, const struct index_status *x)
{
    const struct vector_part *p = vectors_incomplete(x);
    return p && tail_bytes(s, p) > BUILD_TAIL_BYTES_MAX;
}

/* Searches alone would show too late that new rows are unlike the old ones. */
static void offer_row(struct generation *g, const struct index *x, const struct op *row)
{
    struct vector_cells cells = vector_cells_of(index_column(x), row->body);
    struct bytes value;
    if (vector_cells_next(&cells, &value))
        generation_offer(g, offered_of_row(&g->book.space, value));
}

/* Returns false if the tail has grown too long, because it cannot be packed. */
static bool write_part(struct store *s, struct vector_part *p, const struct index *x,
                       const struct mutation *m)
{
    struct index_state *state = s->indexes;
    struct generation *g = generation_of(p);
    uint64_t period = atomic_load_explicit(&g->offer_period, memory_order_relaxed);
    struct op op;
    for (struct cur c = cur_of(m->ops); op_next(&c, &op) == OK && op.kind != OP_END;) {
        if (op.kind != OP_ROW)
            continue;
        if (tail_bytes(s, p) > state->vector_state->tail_bytes_max)
            return false;
        vectors_put_row(&state->ops, g, x, m->pk, &op, p->is_complete ? s->synced_seq : 0,
                        INT64_MIN, &state->scratch);
        vectors_append(s, p, buf_bytes(&state->ops));
        /* The period grows with the entries, so their numbers would keep in step with it. */
        struct bytes number = bytes_of(&p->end.number, sizeof p->end.number);
        if (period && state->ops.n && hash_bytes(number, g->id + s->options.shard) % period == 0)
            offer_row(g, x, &op);
        state->ops.n = 0;
    }
    return true;
}

void vectors_write(struct store *s, struct index_status *status, const struct index *x,
                   const struct mutation *m, uint64_t seq)
{
    for (size_t i = status->vectors->count; i-- > 0;) {
        struct vector_part *p = &status->vectors->parts[i];
        if ((seq && seq <= p->covered_seq) || write_part(s, p, x, m))
            continue;
        generation_of(p)->is_broken = true;
        leave(s, status, p);
    }
}

/* --- The record ------------------------------------------------------------------------------- */

static bool can_record(const struct store *s, const struct vector_part *p)
{
    return p->is_complete &&
           tail_bytes(s, p) <= (store_has_pressure(s, DISK_FAILED_FLUSH) ? SCARCE_RECORD_BYTES_MAX
                                                                         : RECORD_BYTES_MAX);
}

/* A start compares only the segments' sequence numbers with the commit log, which may have lost
 * records. A stored entry therefore covers no write. */
static void record_entry(struct buf *out, const struct tail_entry *e)
{
    struct tail_entry head = *e;
    head.seq = 0;
    buf_put(out, &head, sizeof head);
    buf_put(out, e + 1, tail_entry_bytes(e) - sizeof head);
}

void vectors_record(struct store *s, struct index_status *x, struct buf *out)
{
    x->vectors->in_flush_count = 0;
    each_part(p, x)
    {
        struct tail_place at = p->set->tails[s->options.shard];
        if (!(p->is_in_flush = can_record(s, p)))
            continue;
        x->vectors->in_flush_count++;
        buf_be64(out, generation_of(p)->id);
        buf_be64(out, at.number);
        buf_be64(out, tail_bytes(s, p));
        for (const struct tail_entry *e; (e = tail_next(&at));)
            record_entry(out, e);
    }
}

err_t vectors_record_put(struct kv_txn *txn, struct bytes record)
{
    struct bytes stored;
    err_t err = store_state_get_in(txn, bytes_str(RECORD_KEY), &stored);
    if (err == OK ? bytes_equal(stored, record) : err == ERR_NOT_FOUND && record.n == 0)
        return OK;
    return store_state_put_in(txn, bytes_str(RECORD_KEY), record);
}

void vectors_flushed(struct index_status *x)
{
    x->vectors->recorded_count = x->vectors->in_flush_count;
    each_part(p, x) p->is_recorded = p->is_in_flush;
}

/* True if nothing but the newest generation is on disk. */
static bool has_erased(const struct index_status *x)
{
    const struct vector_part *p = x->vectors->parts;
    return x->vectors->count == 1 && generation_of(p)->is_alone &&
           x->vectors->recorded_count <= p->is_recorded;
}

bool vectors_are_settled(const struct store *s, const struct index_status *x)
{
    bool is_settled = x->vectors->count > 0 && x->renewal == RENEW_NOTHING &&
                      (x->build.renewal == RENEW_NOTHING || has_erased(x));
    each_part(p, x) is_settled &= is_durable(s, x, p);
    return is_settled;
}

bool vectors_want_flush(const struct store *s, const struct index_status *x)
{
    const struct shard_vectors *v = x->vectors;
    bool wants = x->build.renewal != RENEW_NOTHING && v->count == 1 &&
                 v->recorded_count > v->parts->is_recorded;
    each_part(p, x) wants |= can_record(s, p) && !is_durable(s, x, p);
    return wants && s->frozen == NULL;
}

/* --- Starting --------------------------------------------------------------------------------- */

/* The tail of one generation in the record. */
struct recorded_tail {
    uint64_t id, first_number;
    struct bytes entries;
};

/* The tails are in the scratch arena. Returns ERR_NOT_FOUND if there is no record. */
static err_t read_record(struct store *s, struct buf *tails_out)
{
    struct bytes record;
    arena_reset(&s->indexes->scratch);
    *tails_out = buf_in(&s->indexes->scratch);
    TRY(store_state_get(s, bytes_str(RECORD_KEY), &s->indexes->scratch, &record));
    for (struct cur c = cur_of(record); cur_left(&c) >= RECORD_HEAD_BYTES;) {
        struct recorded_tail t;
        t.id = cur_be64(&c);
        t.first_number = cur_be64(&c);
        t.entries = cur_take(&c, cur_be64(&c));
        if (!cur_ok(&c))
            return ERR_CORRUPT;
        buf_put(tails_out, &t, sizeof t);
    }
    return OK;
}

/* Gives the recorded entries that the set's segments lack. Returns ERR_NOT_FOUND if the record has
 * nothing of the generation, and ERR_CORRUPT if entries are missing in between. */
static err_t find_unpacked(const struct store *s, const struct buf *tails,
                           const struct vector_set *set, struct bytes *out)
{
    uint64_t packed = vector_set_coverage(set, s->options.shard).to;
    for (size_t i = 0; i < tails->n / sizeof(struct recorded_tail); i++) {
        struct recorded_tail t = ((const struct recorded_tail *)(const void *)tails->p)[i];
        if (t.id != set->generation->id)
            continue;
        if (t.first_number > packed || (uintptr_t)t.entries.p % 8)
            return ERR_CORRUPT;
        *out = t.entries;
        for (uint64_t number = t.first_number; tail_entry_take(&t.entries, &set->generation->book);)
            *out = number++ < packed ? t.entries : *out;
        return t.entries.n == 0 ? OK : ERR_CORRUPT;
    }
    return ERR_NOT_FOUND;
}

/* Without a record, the commit log must have all rows. If the data file was lost, the log may bring
 * back a vector that has no entry, because it had been overwritten when the generation was
 * built. */
bool store_can_resume_vectors(struct store *s, const struct index *x, const struct vector_set *set)
{
    struct buf tails;
    struct bytes entries;
    err_t err = read_record(s, &tails);
    if (err == OK)
        err = find_unpacked(s, &tails, set, &entries);
    return err == OK || (err == ERR_NOT_FOUND && !level_has_rows(s, x->entries->base) &&
                         !store_is_rebuilding(s));
}

void store_resume_vectors(struct store *s, struct vector_state *state)
{
    struct index_status *x;
    struct buf tails;
    struct bytes entries;
    s->indexes->vector_state = vector_state_ref(state);
    err_t err = read_record(s, &tails);
    size_t unused = tails.n / sizeof(struct recorded_tail);
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));) {
        struct vector_set *set = vector_state_find(state, index_status_table(s, x)).current;
        if (set == NULL)
            continue;
        struct vector_part *p = join(s, x, set);
        p->is_complete = true;
        p->is_recorded = find_unpacked(s, &tails, set, &entries) == OK;
        x->vectors->recorded_count = p->is_recorded;
        if (p->is_recorded)
            vectors_append(s, p, entries);
        unused -= p->is_recorded;
    }
    s->indexes->has_stale_record = unused > 0 || err == ERR_CORRUPT;
    arena_reset(&s->indexes->scratch);
    store_indexes_look(s);
}

/* --- For the server --------------------------------------------------------------------------- */

struct vector_sets store_vector_sets(struct store *s, const struct table *entries)
{
    struct vector_state **state = &s->indexes->vector_state;
    if (*state && vector_state_advance(state))
        store_indexes_look(s);
    return *state ? vector_state_find(*state, entries) : (struct vector_sets){0};
}

bool store_follow_vectors(struct store *s)
{
    struct index_state *state = s->indexes;
    if (state->vector_state)
        (void)vector_state_advance(&state->vector_state);
    if (state->vector_indexes == 0)
        return false;
    store_indexes_look(s);
    return state->phases && store_vectors_failure(s) == OK;
}

err_t store_vectors_failure(const struct store *s)
{
    return s->indexes->vector_state ? s->indexes->vector_state->failure : OK;
}
