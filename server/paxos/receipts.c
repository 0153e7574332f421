/* See receipts.h. */
#include "server/paxos/receipts.h"

#include "cql/data/attached.h"
#include "cql/data/streams.h"
#include "cql/schema/items.h"
#include "server/paxos/cells.h"

/* Returns a key with that token, so that the receipts lie in the shard of their partition. The
 * partition's own key could be one of those that the shard uses in system.paxos. */
static struct bytes key_of(struct token token, struct arena *a)
{
    uint8_t hash[STREAM_ID_BYTES] = {0};
    store_be64(hash, (uint64_t)token.value);
    return stream_key_of_id(bytes_of(hash, sizeof hash), arena_alloc(a, sizeof hash));
}

struct read_command receipt_command(const struct schema *s, struct token token,
                                    const struct uuid *id, struct arena *a)
{
    const struct table *t = cells_own_table(s);
    struct bytes *key = arena_new(a, struct bytes);
    *key = key_of(token, a);
    return cells_command(t, key, cells_state_ck(t, id, a), a);
}

/* Returns null if the row has no answer. */
static struct bytes answer_of(struct bytes body)
{
    struct row row;
    struct cell cell;
    if (row_decode(body, &row) != OK)
        return BYTES_NULL;
    struct cell_iter cells = row_cells(&row);
    return cell_next(&cells, &cell) && cell.value.n ? cell.value : BYTES_NULL;
}

err_t receipt_put_found(struct buf *found, const struct uuid *id, struct bytes rows)
{
    struct result_ops it = result_ops(rows);
    struct bytes answer = result_next_row(&it) ? answer_of(it.op.body) : BYTES_NULL;
    if (answer.n) {
        buf_put(found, id->b, sizeof id->b);
        buf_lstr(found, answer);
    }
    return it.err;
}

static struct bytes search_found(struct bytes found, const struct uuid *id)
{
    for (struct cur c = cur_of(found); cur_ok(&c) && !cur_at_end(&c);) {
        struct bytes other = cur_take(&c, sizeof id->b), answer = cur_lstr(&c);
        if (cur_ok(&c) && bytes_equal(other, bytes_of(id->b, sizeof id->b)))
            return answer;
    }
    return BYTES_NULL;
}

static struct bytes search_attached(const struct table *t, struct bytes attached,
                                    struct message_cas *c)
{
    struct bytes ck = cells_state_ck(t, &c->receipt, &c->answer), bytes;
    struct mutation m;
    struct op op;
    for (struct cur list = cur_of(attached); attached_next(&list, &bytes, &m);) {
        struct cur ops = cur_of(m.ops);
        if (uuid_equal(&m.table_id, &t->id) && op_next(&ops, &op) == OK && op.kind == OP_ROW &&
            bytes_equal(op.ck, ck))
            return answer_of(op.body);
    }
    return BYTES_NULL;
}

bool receipt_recall(const struct schema *s, struct message_cas *c, struct bytes found,
                    struct bytes attached)
{
    struct bytes answer = search_found(found, &c->receipt);
    if (answer.n == 0 && attached.n)
        answer = search_attached(cells_own_table(s), attached, c);
    if (answer.n == 0)
        return false;
    c->verdict = (struct cas_verdict){.applied = true,
                                      .rows = buf_in(&c->answer),
                                      .rows_count = 1,
                                      .warnings = buf_in(&c->answer)};
    buf_put_bytes(&c->verdict.rows, answer);
    return true;
}

void receipt_attach(const struct execute_host *h, struct message_cas *c)
{
    struct bytes *mutation = &c->verdict.mutation.bytes;
    if (!c->verdict.applied || mutation->n == 0)
        return;
    const struct table *t = cells_own_table(h->schema);
    struct arena *a = &c->answer;
    struct buf body = buf_in(a), receipt = buf_in(a), list = buf_in(a), whole = buf_in(a);
    struct cell cell = cells_make(t, "proposal", h->now.wall.us, buf_bytes(&c->verdict.rows));
    struct row_builder b;
    cell.flags = CELL_EXPIRING;
    cell.ttl = ITEMS_TOKEN_TTL_S;
    cell.local_deletion_s = wall_s(h->now.wall) + cell.ttl;
    row_begin(&b, &body, cell.timestamp, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &cell);
    mutation_begin(&receipt, t, h->now.wall, key_of(c->token, a));
    op_put_row(&receipt, cells_state_ck(t, &c->receipt, a), buf_bytes(&body));
    buf_put_bytes(&list, attached_list(*mutation));
    buf_lstr(&list, buf_bytes(&receipt));
    attached_put(&whole, *mutation, buf_bytes(&list));
    *mutation = buf_bytes(&whole);
}
