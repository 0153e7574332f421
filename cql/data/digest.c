/* The digest of an answer. See digest.h.
 *
 * Everything is hashed as fixed-width numbers and strings behind their lengths, so no two contents
 * run together. Keys of partitions and rows are hashed with their first atom that counts: one that
 * holds nothing but what may be purged is as good as absent.
 *
 * What a small answer gives is gathered and hashed in one piece, which costs a fraction of hashing
 * it bit by bit, and says the same. */
#include "cql/data/digest.h"

#include "cql/data/bucket.h"

#define XXH_INLINE_ALL /* the state lies on the stack, and a shared library may have another one */
#include <xxhash.h>

enum atom {
    ATOM_PARTITION = 1,
    ATOM_PARTITION_DELETION,
    ATOM_STATIC,
    ATOM_RANGE,
    ATOM_ROW,
    ATOM_MARKER,
    ATOM_ROW_DELETION,
    ATOM_CELL,
    ATOM_END,
    ATOM_FORM
};

enum { GATHERED_MAX = 4096 };

struct hasher {
    XXH3_state_t *state; /* has what came before `gathered`; untouched while there is nothing */
    bool has_state;
    size_t gathered_n;
    uint8_t gathered[GATHERED_MAX];
    int64_t horizon_s;
    struct bucket_rule buckets;
    struct bytes pk, ck;
    bool pk_put, row_put, is_static;
};

static void hash_gathered(struct hasher *h)
{
    if (!h->has_state)
        (void)XXH3_128bits_reset(h->state);
    h->has_state = true;
    (void)XXH3_128bits_update(h->state, h->gathered, h->gathered_n);
    h->gathered_n = 0;
}

static inline void hash_put(struct hasher *h, const void *p, size_t n)
{
    if (n > GATHERED_MAX - h->gathered_n)
        hash_gathered(h);
    if (n > GATHERED_MAX) {
        (void)XXH3_128bits_update(h->state, p, n);
    } else if (n) {
        memcpy(h->gathered + h->gathered_n, p, n);
        h->gathered_n += n;
    }
}

static XXH128_hash_t hash_end(struct hasher *h)
{
    if (!h->has_state)
        return XXH3_128bits(h->gathered, h->gathered_n);
    hash_gathered(h);
    return XXH3_128bits_digest(h->state);
}

/* A few numbers behind a kind. */
static inline void put_numbers(struct hasher *h, enum atom kind, const int64_t *numbers,
                               size_t count)
{
    if (8 + 8 * count > GATHERED_MAX - h->gathered_n)
        hash_gathered(h);
    uint8_t *b = h->gathered + h->gathered_n;
    h->gathered_n += 8 + 8 * count;
    store_be64(b, (uint64_t)kind);
    for (size_t i = 0; i < count; i++)
        store_be64(b + 8 + 8 * i, (uint64_t)numbers[i]);
}

static void put_string(struct hasher *h, enum atom kind, struct bytes s)
{
    put_numbers(h, kind, (int64_t[]){(int64_t)s.n}, 1);
    hash_put(h, s.p, s.n);
}

static bool counts(const struct hasher *h, int64_t local_deletion_s, int32_t ttl_s)
{
    return !bucket_is_purgeable(local_deletion_s, ttl_s, h->buckets, h->horizon_s);
}

static void need_partition(struct hasher *h)
{
    if (!h->pk_put)
        put_string(h, ATOM_PARTITION, h->pk);
    h->pk_put = true;
}

static void need_row(struct hasher *h)
{
    if (h->row_put)
        return;
    need_partition(h);
    put_string(h, h->is_static ? ATOM_STATIC : ATOM_ROW, h->ck);
    h->row_put = true;
}

static void put_cell(struct hasher *h, const struct cell *c)
{
    if (!counts(h, c->local_deletion_s, c->ttl))
        return;
    need_row(h);
    int64_t numbers[] = {(int64_t)(((uint64_t)c->column_id << 8) | c->flags),
                         c->timestamp,
                         c->ttl,
                         c->local_deletion_s,
                         (int64_t)c->path.n,
                         (int64_t)c->value.n};
    put_numbers(h, ATOM_CELL, numbers, 6);
    if (c->flags & CELL_FORM)
        put_string(h, ATOM_FORM, c->form);
    hash_put(h, c->path.p, c->path.n);
    hash_put(h, c->value.p, c->value.n);
}

static err_t put_body(struct hasher *h, struct bytes ck, struct bytes body, bool is_static)
{
    struct row r;
    TRY(row_decode(body, &r));
    h->ck = ck;
    h->is_static = is_static;
    h->row_put = false;
    if (r.marker.timestamp != TIMESTAMP_NONE &&
        counts(h, r.marker.local_deletion_s, r.marker.ttl)) {
        need_row(h);
        put_numbers(h, ATOM_MARKER,
                    (int64_t[]){r.marker.timestamp, r.marker.ttl, r.marker.local_deletion_s}, 3);
        if (r.marker.form)
            put_string(h, ATOM_FORM, liveness_form(r.marker));
    }
    if (!deletion_is_none(r.deletion) && counts(h, r.deletion.local_deletion_s, 0)) {
        need_row(h);
        put_numbers(h, ATOM_ROW_DELETION,
                    (int64_t[]){r.deletion.timestamp, r.deletion.local_deletion_s}, 2);
    }
    struct cell_iter it = row_cells(&r);
    struct cell c;
    while (cell_next(&it, &c))
        put_cell(h, &c);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static err_t put_partition(struct hasher *h, struct cur *ops)
{
    struct deletion partition = DELETION_NONE;
    struct op op;
    for (;;) {
        /* Cut: there is no OP_END */
        if (cur_at_end(ops))
            return ERR_CORRUPT;
        TRY(op_next(ops, &op));
        switch (op.kind) {
        case OP_END: return OK;
        case OP_PARTITION_DELETION:
            partition = op.deletion;
            if (!counts(h, op.deletion.local_deletion_s, 0))
                break;
            need_partition(h);
            put_numbers(h, ATOM_PARTITION_DELETION,
                        (int64_t[]){op.deletion.timestamp, op.deletion.local_deletion_s}, 2);
            break;
        case OP_STATIC_ROW: TRY(put_body(h, BYTES_NULL, op.body, true)); break;
        case OP_RANGE_TOMBSTONE:
            /* What the partition's covers may have been left out. */
            if (!counts(h, op.deletion.local_deletion_s, 0) ||
                !deletion_supersedes(op.deletion, partition))
                break;
            need_partition(h);
            put_string(h, ATOM_RANGE, op.lower);
            put_string(h, ATOM_RANGE, op.upper);
            put_numbers(h, ATOM_RANGE,
                        (int64_t[]){op.deletion.timestamp, op.deletion.local_deletion_s}, 2);
            break;
        case OP_ROW: TRY(put_body(h, op.ck, op.body, false)); break;
        }
    }
}

static void put_end(struct hasher *h, const struct read_position *end)
{
    if (end == NULL) {
        put_numbers(h, ATOM_END, (int64_t[]){0}, 1);
        return;
    }
    put_string(h, ATOM_END, end->pk);
    put_numbers(h, ATOM_END, (int64_t[]){1, end->partition_done, end->rows_begun}, 3);
    if (end->rows_begun && !end->partition_done)
        put_string(h, ATOM_END, end->ck);
}

err_t result_digest(struct bytes result, const struct read_position *end, int64_t horizon_s,
                    struct bucket_rule buckets, uint8_t out[DIGEST_BYTES])
{
    XXH3_state_t state;
    XXH3_INITSTATE(&state);
    struct hasher h; /* but for what is gathered */
    h.state = &state;
    h.has_state = false;
    h.gathered_n = 0;
    h.horizon_s = horizon_s;
    h.buckets = buckets;
    struct result_iter it = result_iter(result);
    struct cur ops;
    while (result_next(&it, &h.pk, &ops)) {
        h.pk_put = false;
        TRY(put_partition(&h, &ops));
        result_leave(&it, &ops);
    }
    if (it.cur.bad)
        return ERR_CORRUPT;
    put_end(&h, end);
    XXH128_canonical_t c;
    XXH128_canonicalFromHash(&c, hash_end(&h));
    memcpy(out, c.digest, DIGEST_BYTES);
    return OK;
}
