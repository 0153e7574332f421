/* See row_batch.h. */
#include "cql/data/row_batch.h"

#include <stdlib.h>

struct batch_row {
    struct token token;
    size_t at; /* in the batch's bytes */
    uint32_t pk_bytes, ck_bytes;
};

void row_batch_clear(struct row_batch *b, size_t cap, struct arena *a)
{
    if (b->cap == 0)
        b->bytes = buf_in(a);
    b->count = b->bytes.n = 0;
    if (cap <= b->cap)
        return;
    b->cap = cap;
    b->rows = arena_array(a, struct batch_row, cap);
    b->keys = arena_array(a, struct bytes, cap);
    b->slices = arena_array(a, struct slice, cap);
    b->key_slices = arena_array(a, uint32_t, cap + 1);
}

void row_batch_add(struct row_batch *b, const struct table *t, struct token token, struct bytes pk,
                   struct bytes ck)
{
    ensure(b->count < b->cap);
    b->rows[b->count++] = (struct batch_row){token, b->bytes.n, (uint32_t)pk.n, (uint32_t)ck.n};
    buf_put_bytes(&b->bytes, pk);
    buf_put_bytes(&b->bytes, ck);
    /* With this byte, the clustering key is the end of the row's slice. */
    buf_u8(&b->bytes, t->ck_count ? 0 : 0xFF);
}

static struct bytes row_pk(const struct row_batch *b, const struct batch_row *row)
{
    return bytes_of(b->bytes.p + row->at, row->pk_bytes);
}

static struct bytes row_ck(const struct row_batch *b, const struct batch_row *row)
{
    return bytes_of(b->bytes.p + row->at + row->pk_bytes, row->ck_bytes);
}

static int compare(const void *pa, const void *pb, void *batch)
{
    const struct batch_row *a = pa, *b = pb;
    int c = partition_compare(a->token, row_pk(batch, a), b->token, row_pk(batch, b));
    return c ? c : bytes_compare(row_ck(batch, a), row_ck(batch, b));
}

void row_batch_command(struct row_batch *b, struct read_command *c)
{
    size_t keys = 0, slices = 0;
    if (b->count > 1)
        qsort_r(b->rows, b->count, sizeof *b->rows, compare, b);
    for (size_t i = 0; i < b->count; i++) {
        struct bytes pk = row_pk(b, &b->rows[i]), ck = row_ck(b, &b->rows[i]);
        if (i && compare(&b->rows[i - 1], &b->rows[i], b) == 0)
            continue;
        if (keys == 0 || !bytes_equal(b->keys[keys - 1], pk)) {
            b->key_slices[keys] = (uint32_t)slices;
            b->keys[keys++] = pk;
        }
        b->slices[slices++] = (struct slice){ck, bytes_of(ck.p, ck.n + 1)};
    }
    b->key_slices[keys] = (uint32_t)slices;
    c->is_range = false;
    c->find = NULL;
    c->keys = b->keys;
    c->keys_count = keys;
    c->slices = b->slices;
    c->slices_count = slices;
    c->key_slices = b->key_slices;
}
