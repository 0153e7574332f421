/* See run_times.h. */
#include "storage/runs/run_times.h"

#define KEY bytes_str("times")
enum { BYTES = 24 };

static void add_atom(struct run_times *t, int64_t timestamp, int64_t deletion_s)
{
    if (timestamp == TIMESTAMP_NONE)
        return;
    t->least_us = timestamp < t->least_us ? timestamp : t->least_us;
    t->first_deletion_s = deletion_s < t->first_deletion_s ? deletion_s : t->first_deletion_s;
    t->last_deletion_s = deletion_s > t->last_deletion_s ? deletion_s : t->last_deletion_s;
}

static err_t add_body(struct run_times *t, struct bytes body)
{
    enum { MORTAL = CELL_TOMBSTONE | CELL_EXPIRING | CELL_COMPLEX_DELETION };
    struct row row;
    struct cell c;
    TRY(row_decode(body, &row));
    add_atom(t, row.marker.timestamp, row.marker.local_deletion_s);
    add_atom(t, row.deletion.timestamp, row.deletion.local_deletion_s);
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &c))
        add_atom(t, c.timestamp, c.flags & MORTAL ? c.local_deletion_s : LOCAL_DELETION_NEVER);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

void run_times_add(struct run_times *t, enum level_kind kind, struct bytes payload)
{
    struct deletion d = DELETION_NONE;
    if ((kind == LEVEL_HEADER || kind == LEVEL_RANGE ? level_deletion_decode(kind, payload, &d)
                                                     : add_body(t, payload)) != OK)
        *t = RUN_TIMES_UNKNOWN;
    add_atom(t, d.timestamp, d.local_deletion_s);
}

err_t run_times_put(struct kv_txn *draft, const struct run_times *t)
{
    uint8_t value[BYTES];
    store_be64(value, (uint64_t)t->least_us);
    store_be64(value + 8, (uint64_t)t->first_deletion_s);
    store_be64(value + 16, (uint64_t)t->last_deletion_s);
    TRY(kv_slot_create(draft, LEVEL_META_SLOT));
    return level_meta_put(draft, KEY, bytes_of(value, sizeof value));
}

struct run_times run_times_get(struct kv_env *file)
{
    struct run_times t = RUN_TIMES_UNKNOWN;
    struct kv_txn *txn;
    struct bytes b;
    if (kv_reader_new(file, &txn) != OK)
        return t;
    if (kv_reader_renew(txn) == OK && level_meta_get(txn, KEY, &b) == OK && b.n == BYTES)
        t = (struct run_times){(int64_t)load_be64(b.p), (int64_t)load_be64(b.p + 8),
                               (int64_t)load_be64(b.p + 16)};
    kv_reader_free(txn);
    return t;
}
