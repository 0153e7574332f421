/* Mutations and partition keys to bytes and back, and the check of bytes that others made. */
#include "cql/data/mutation.h"

#include "cql/data/attached.h"
#include "cql/data/row_check.h"

bool mutation_deletes_at_large(const struct mutation *m)
{
    struct op op;
    for (struct cur c = cur_of(m->ops); !cur_at_end(&c) && op_next(&c, &op) == OK;)
        if (op.kind == OP_PARTITION_DELETION || op.kind == OP_RANGE_TOMBSTONE)
            return true;
    return false;
}

int partition_compare(struct token a_token, struct bytes a_pk, struct token b_token,
                      struct bytes b_pk)
{
    if (a_token.value != b_token.value)
        return a_token.value < b_token.value ? -1 : 1;
    if (a_pk.n != b_pk.n)
        return a_pk.n < b_pk.n ? -1 : 1;
    return bytes_compare(a_pk, b_pk);
}

struct token mutation_begin(struct buf *out, const struct table *t, struct wall_us created,
                            struct bytes pk)
{
    struct token token = token_of_key(pk);
    buf_reserve(out, 64 + pk.n);
    buf_u8(out, MUTATION_VERSION);
    buf_u8(out, 0); /* no mandatory extensions */
    buf_u8(out, 0); /* no optional ones */
    buf_put(out, t->id.b, sizeof t->id.b);
    buf_varint(out, t->incarnation);
    buf_be64(out, (uint64_t)created.us);
    buf_be64(out, (uint64_t)token.value);
    buf_lstr(out, pk);
    return token;
}

void mutation_put_noted(struct buf *out, struct bytes mutation, enum mutation_note note)
{
    struct cur c = cur_of(mutation);
    buf_reserve(out, mutation.n + 16);
    buf_u8(out, cur_u8(&c));
    buf_lstr(out, cur_lstr(&c));
    cur_lstr(&c);
    buf_lstr(out, bytes_of(&(uint8_t){(uint8_t)note}, 1));
    buf_put(out, c.p, cur_left(&c));
}

enum mutation_note mutation_note_of(struct bytes mutation)
{
    struct cur c = cur_of(mutation);
    cur_u8(&c);
    cur_lstr(&c);
    struct bytes optional = cur_lstr(&c);
    return optional.n ? optional.p[0] : MUTATION_UNNOTED;
}

void mutation_set_created(uint8_t *mutation, size_t bytes, struct wall_us created)
{
    struct cur c = cur_of(bytes_of(mutation + 1, bytes - 1));
    cur_lstr(&c);
    cur_lstr(&c);
    cur_take(&c, sizeof(struct uuid));
    cur_varint(&c);
    ensure(cur_need(&c, 8));
    store_be64(mutation + (c.p - mutation), (uint64_t)created.us);
}

err_t mutation_decode(struct bytes b, struct mutation *out)
{
    struct cur c = cur_of(b);
    if (cur_u8(&c) != MUTATION_VERSION)
        return ERR_CORRUPT;
    struct bytes mandatory = cur_lstr(&c);
    cur_lstr(&c); /* optional extensions */
    if (mandatory.n && *mandatory.p != ATTACHED_TAG)
        return ERR_CORRUPT;
    struct bytes id = cur_take(&c, sizeof out->table_id.b);
    if (id.p)
        memcpy(out->table_id.b, id.p, sizeof out->table_id.b);
    out->incarnation = cur_varint(&c);
    out->created.us = (int64_t)cur_be64(&c);
    out->token.value = (int64_t)cur_be64(&c);
    out->pk = cur_lstr(&c);
    out->ops = (struct bytes){c.p, cur_left(&c)};
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}

static err_t op_validate(const struct op *op, bool is_update)
{
    switch (op->kind) {
    case OP_ROW:
        if (op->ck.n > MUTATION_CK_MAX)
            return ERR_CORRUPT;
        return body_validate(op->body, is_update);
    case OP_STATIC_ROW: return body_validate(op->body, is_update);
    case OP_RANGE_TOMBSTONE:
        if (op->lower.n > MUTATION_CK_MAX || op->upper.n > MUTATION_CK_MAX)
            return ERR_CORRUPT;
        return bytes_compare(op->lower, op->upper) < 0 ? OK : ERR_CORRUPT;
    case OP_PARTITION_DELETION: return OK;
    default: return ERR_CORRUPT; /* an OP_END before the end */
    }
}

static err_t validate(struct bytes b, bool is_update)
{
    struct mutation m;
    TRY(mutation_decode(b, &m));
    if (m.pk.n == 0 || m.pk.n > MUTATION_PK_MAX)
        return ERR_CORRUPT;
    if (token_of_key(m.pk).value != m.token.value)
        return ERR_CORRUPT;
    struct cur c = cur_of(m.ops);
    struct op op;
    while (!cur_at_end(&c)) {
        TRY(op_next(&c, &op));
        TRY(op_validate(&op, is_update));
    }
    return OK;
}

static err_t validate_attached(struct bytes list)
{
    for (struct cur c = cur_of(list); !cur_at_end(&c);) {
        struct bytes one = cur_lstr(&c);
        if (!cur_ok(&c) || validate(one, false) != OK || attached_any(one))
            return ERR_CORRUPT;
    }
    return OK;
}

err_t mutation_validate(struct bytes b)
{
    TRY(validate(b, false));
    return attached_any(b) ? validate_attached(attached_list(b)) : OK;
}

err_t mutation_validate_update(struct bytes b)
{
    TRY(validate(b, true));
    return attached_any(b) ? ERR_CORRUPT : OK;
}

/* --- In pieces -------------------------------------------------------------------------------- */

/* Some cells of a row, the first with its marker and deletion. *more: it has others. */
static err_t cut_row(const struct op *op, size_t bytes_max, size_t *cells, struct buf *out,
                     bool *more)
{
    struct row r;
    struct cell cell;
    struct row_builder b;
    struct buf body = {0};
    TRY(row_decode(op->body, &r));
    struct cell_iter it = {cur_of(bytes_skip(r.cells, *cells)), r.base_timestamp};
    const uint8_t *from = it.cur.p;
    row_begin(&b, &body, r.base_timestamp, *cells ? LIVENESS_NONE : r.marker,
              *cells ? DELETION_NONE : r.deletion);
    while ((size_t)(it.cur.p - from) < bytes_max && cell_next(&it, &cell))
        ;
    *more = !cur_at_end(&it.cur);
    *cells += (size_t)(it.cur.p - from);
    buf_put(&body, from, (size_t)(it.cur.p - from));
    if (op->kind == OP_ROW)
        op_put_row(out, op->ck, buf_bytes(&body));
    else
        op_put_static_row(out, buf_bytes(&body));
    buf_free(&body);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

err_t mutation_cut(struct bytes mutation, size_t bytes_max, struct mutation_cut *at,
                   struct buf *out, bool *more)
{
    struct mutation m;
    struct op op;
    TRY(mutation_decode(mutation, &m));
    buf_put(out, mutation.p, mutation.n - m.ops.n);
    size_t start = out->n;
    struct cur c = cur_of(bytes_skip(m.ops, at->ops));
    *more = true;
    while (!cur_at_end(&c) && out->n - start < bytes_max) {
        size_t room = bytes_max - (out->n - start);
        const uint8_t *from = c.p;
        TRY(op_next(&c, &op));
        size_t n = (size_t)(c.p - from);
        bool is_row = op.kind == OP_ROW || op.kind == OP_STATIC_ROW, rest = false;
        if (at->cells || (is_row && n > room))
            TRY(cut_row(&op, room, &at->cells, out, &rest));
        else
            buf_put(out, from, n);
        if (rest)
            return OK;
        at->ops += n;
        at->cells = 0;
    }
    *more = !cur_at_end(&c);
    return OK;
}

void pk_encode(struct buf *out, const struct bytes *components, uint16_t count)
{
    if (count == 1) {
        buf_put_bytes(out, components[0]);
        return;
    }
    for (uint16_t i = 0; i < count; i++) {
        ensure(components[i].n <= UINT16_MAX); /* the planner's check of key lengths comes first */
        buf_be16(out, (uint16_t)components[i].n);
        buf_put_bytes(out, components[i]);
        buf_u8(out, 0);
    }
}

bool pk_decode(struct bytes pk, uint16_t count, struct bytes *components)
{
    if (count == 1) {
        components[0] = pk;
        return true;
    }
    struct cur c = cur_of(pk);
    for (uint16_t i = 0; i < count; i++) {
        components[i] = cur_take(&c, cur_be16(&c));
        if (cur_u8(&c) != 0)
            return false;
    }
    return cur_ok(&c) && cur_at_end(&c);
}
