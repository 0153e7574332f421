/* Hints and batches as rows: see local.h. */
#include "repair/local.h"

#include "cql/types/key.h"
#include "cql/types/value.h"

enum { MESSAGE_VERSION = 1 };
/* Ticks of 100 ns between 1582-10-15, from which version 1 UUIDs count, and 1970-01-01. */
#define TICKS_1970 INT64_C(0x01B21DD213814000)

const struct table *local_hints_table(const struct schema *s)
{
    return schema_table(s, bytes_str("system"), bytes_str("hints"));
}

const struct table *local_batches_table(const struct schema *s)
{
    return schema_table(s, bytes_str("system"), bytes_str("batches"));
}

static uint32_t column_id(const struct table *t, const char *name)
{
    const struct column *c = table_column(t, bytes_str(name));
    ensure(c != NULL);
    return c->id;
}

struct wall_us local_id_time(const uint8_t *id)
{
    uint64_t ticks = (uint64_t)(load_be16(id + 6) & 0x0fff) << 48 |
                     (uint64_t)load_be16(id + 4) << 32 | load_be32(id);
    return (struct wall_us){((int64_t)ticks - TICKS_1970) / 10};
}

/* --- Hints ------------------------------------------------------------------------------------ */

void hint_put(struct buf *out, const struct table *hints, const struct hint *h, struct arena *a)
{
    uint8_t version[4];
    struct buf key = buf_in(a), body = buf_in(a);
    buf_reserve(&body, h->mutation.n + 64);
    store_be32(version, MESSAGE_VERSION);
    type_key_encode(table_ck(hints, 0)->type, bytes_of(h->id, LOCAL_ID_BYTES), false, &key);
    type_key_encode(table_ck(hints, 1)->type, bytes_of(version, 4), false, &key);
    struct row_builder b;
    row_begin(&b, &body, h->created.us, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = column_id(hints, "mutation"),
                                    .flags = CELL_EXPIRING,
                                    .ttl = h->ttl_s,
                                    .timestamp = h->created.us,
                                    .local_deletion_s = wall_s(h->created) + h->ttl_s,
                                    .value = h->mutation});
    mutation_begin(out, hints, h->created, bytes_of(h->target.b, 16));
    op_put_row(out, buf_bytes(&key), buf_bytes(&body));
}

err_t hint_of_row(const struct table *hints, struct bytes body, struct bytes *mutation,
                  int64_t *timestamp)
{
    struct row row;
    TRY(row_decode(body, &row));
    struct cell_iter it = row_cells(&row);
    struct cell c;
    uint32_t id = column_id(hints, "mutation");
    while (cell_next(&it, &c)) {
        if (c.column_id != id || c.flags & (CELL_TOMBSTONE | CELL_COMPLEX_DELETION))
            continue;
        *mutation = c.value;
        *timestamp = c.timestamp;
        return OK;
    }
    return ERR_CORRUPT;
}

err_t hint_id_of_row(const struct table *hints, struct bytes ck, uint8_t *id)
{
    struct arena a;
    struct cur c = cur_of(ck);
    struct bytes value = BYTES_NULL;
    arena_init(&a, 0);
    err_t err = type_key_decode(table_ck(hints, 0)->type, false, &c, &a, &value);
    if (err == OK && value.n != LOCAL_ID_BYTES)
        err = ERR_CORRUPT;
    if (err == OK)
        memcpy(id, value.p, value.n);
    arena_free(&a);
    return err;
}

void hint_put_removal(struct buf *out, const struct table *hints, const struct uuid *target,
                      struct bytes first, struct bytes last, int64_t timestamp, struct wall_us now,
                      struct arena *a)
{
    struct buf upper = buf_in(a);
    buf_put_bytes(&upper, last);
    buf_u8(&upper, 0xFF);
    mutation_begin(out, hints, now, bytes_of(target->b, 16));
    op_put_range_tombstone(
        out, first, buf_bytes(&upper),
        (struct deletion){.timestamp = timestamp, .local_deletion_s = wall_s(now)});
}

void hint_put_removal_all(struct buf *out, const struct table *hints, const struct uuid *target,
                          int64_t timestamp, struct wall_us now)
{
    mutation_begin(out, hints, now, bytes_of(target->b, 16));
    op_put_partition_deletion(
        out, (struct deletion){.timestamp = timestamp, .local_deletion_s = wall_s(now)});
}

/* --- Batches ---------------------------------------------------------------------------------- */

/* When a batch's row is written and when it is taken out, by the batch's own id: so whoever takes
 * it out, with whatever clock, wins. */
static int64_t batch_timestamp(const uint8_t *id)
{
    return local_id_time(id).us;
}

static void put_mutations(struct row_builder *b, uint32_t column, const struct bytes *mutations,
                          size_t count, int64_t timestamp, struct arena *a)
{
    for (size_t i = 0; i < count; i++) {
        uint8_t uuid[16];
        struct buf key = buf_in(a);
        uuid_of_ticks((int64_t)i, 0x8000010000000000, uuid);
        type_key_encode(type_native(TYPE_TIMEUUID), bytes_of(uuid, 16), false, &key);
        row_put_cell(b, &(struct cell){.column_id = column,
                                       .flags = CELL_HAS_PATH,
                                       .timestamp = timestamp,
                                       .path = buf_bytes(&key),
                                       .value = mutations[i]});
    }
}

void batch_put(struct buf *out, const struct table *batches, const uint8_t *id,
               const struct bytes *mutations, size_t count, struct wall_us now, struct arena *a)
{
    struct buf body = buf_in(a);
    int64_t timestamp = batch_timestamp(id);
    uint32_t list = column_id(batches, "mutations"), version = column_id(batches, "version");
    uint8_t number[4];
    store_be32(number, MESSAGE_VERSION);
    struct cell cell = {
        .column_id = version, .timestamp = timestamp, .value = bytes_of(number, sizeof number)};
    struct row_builder b;
    row_begin(&b, &body, timestamp, (struct liveness){timestamp, 0, LOCAL_DELETION_NEVER, NULL},
              DELETION_NONE);
    if (version < list)
        row_put_cell(&b, &cell);
    put_mutations(&b, list, mutations, count, timestamp, a);
    if (version > list)
        row_put_cell(&b, &cell);
    mutation_begin(out, batches, now, bytes_of(id, LOCAL_ID_BYTES));
    op_put_row(out, bytes_str(""), buf_bytes(&body));
}

void batch_put_removal(struct buf *out, const struct table *batches, const uint8_t *id,
                       struct wall_us now)
{
    mutation_begin(out, batches, now, bytes_of(id, LOCAL_ID_BYTES));
    op_put_partition_deletion(
        out, (struct deletion){.timestamp = batch_timestamp(id), .local_deletion_s = wall_s(now)});
}

err_t batch_of_row(const struct table *batches, struct bytes body, struct buf *out)
{
    struct row row;
    TRY(row_decode(body, &row));
    struct cell_iter it = row_cells(&row);
    struct cell c;
    uint32_t list = column_id(batches, "mutations"), version = column_id(batches, "version");
    bool known = false;
    while (cell_next(&it, &c)) {
        if (c.flags & (CELL_TOMBSTONE | CELL_COMPLEX_DELETION))
            continue;
        if (c.column_id == version) {
            known = c.value.n == 4 && load_be32(c.value.p) == MESSAGE_VERSION;
        } else if (c.column_id == list) {
            TRY(mutation_validate(c.value));
            buf_put(out, &c.value, sizeof c.value);
        }
    }
    return it.cur.bad || !known ? ERR_CORRUPT : OK;
}
