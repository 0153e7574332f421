/* See receipts.h. */
#include "server/paxos/receipts.h"

#include "cql/data/attached.h"
#include "cql/data/streams.h"
#include "cql/schema/items.h"
#include "cql/types/value.h"
#include "server/paxos/cells.h"

enum { HAS_ATTEMPT = CAS_ATTEMPT_MAX + 1 };

/* Returns a key with that token, so that the receipts have the replicas and the shard of their
 * partition. The partition's own key could be one that their table uses for something else. */
static struct bytes key_of(struct token token, struct arena *a)
{
    uint8_t hash[STREAM_ID_BYTES] = {0};
    store_be64(hash, (uint64_t)token.value);
    return stream_key_of_id(bytes_of(hash, sizeof hash), arena_alloc(a, sizeof hash));
}

static const struct table *tokens_table(const struct schema *s, struct bytes keyspace)
{
    const struct table *t = schema_table(s, keyspace, bytes_str(ITEMS_TOKENS_TABLE));
    return t && t->kind == TABLE_KIND_TOKENS ? t : NULL;
}

/* In the table of request tokens the id is text, which no client's token can be in that partition.
 */
static struct bytes ck_of(const struct table *t, const struct uuid *id, struct arena *a)
{
    if (table_is_local(t))
        return cells_state_ck(t, id, a);
    struct buf text = buf_in(a), ck = buf_in(a);
    uuid_print(id->b, &text);
    type_key_encode(table_ck(t, 0)->type, buf_bytes(&text), false, &ck);
    return buf_bytes(&ck);
}

size_t receipt_commands(const struct schema *s, struct bytes keyspace, struct token token,
                        const struct uuid *id, struct arena *a, struct read_command *out)
{
    const struct table *tables[RECEIPT_PLACES] = {cells_own_table(s), tokens_table(s, keyspace)};
    struct bytes *key = arena_new(a, struct bytes);
    size_t count = 0;
    *key = key_of(token, a);
    for (; count < RECEIPT_PLACES && tables[count]; count++)
        out[count] = cells_command(tables[count], key, ck_of(tables[count], id, a), a);
    return count;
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

static struct bytes search_attached(const struct schema *s, struct bytes attached,
                                    struct message_cas *c)
{
    struct bytes bytes;
    struct mutation m;
    struct op op;
    for (struct cur list = cur_of(attached); attached_next(&list, &bytes, &m);) {
        struct cur ops = cur_of(m.ops);
        const struct table *t = schema_table_by_id(s, &m.table_id);
        if (t && (t == cells_own_table(s) || t->kind == TABLE_KIND_TOKENS) &&
            op_next(&ops, &op) == OK && op.kind == OP_ROW &&
            bytes_equal(op.ck, ck_of(t, &c->receipt, &c->answer)))
            return answer_of(op.body);
    }
    return BYTES_NULL;
}

bool receipt_recall(const struct schema *s, struct message_cas *c, struct bytes found,
                    struct bytes attached)
{
    struct bytes answer = search_found(found, &c->receipt);
    if (answer.n == 0 && attached.n)
        answer = search_attached(s, attached, c);
    if (answer.n == 0 || answer.p[0] == (HAS_ATTEMPT | c->attempt))
        return false;
    if (answer.p[0] & HAS_ATTEMPT)
        answer = bytes_skip(answer, 1);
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
    const struct table *tokens = h->coord.view->features >= FEATURE_SPARES
                                     ? tokens_table(h->schema, c->table->keyspace)
                                     : NULL;
    const struct table *t = tokens ? tokens : cells_own_table(h->schema);
    struct arena *a = &c->answer;
    struct buf body = buf_in(a), receipt = buf_in(a), list = buf_in(a), whole = buf_in(a);
    struct buf answer = buf_in(a);
    if (c->attempt)
        buf_u8(&answer, HAS_ATTEMPT | c->attempt);
    buf_put_bytes(&answer, buf_bytes(&c->verdict.rows));
    struct cell cell =
        cells_make(t, tokens ? "item" : "proposal", h->now.wall.us, buf_bytes(&answer));
    struct row_builder b;
    cell.flags = CELL_EXPIRING;
    cell.ttl = ITEMS_TOKEN_TTL_S;
    cell.local_deletion_s = wall_s(h->now.wall) + cell.ttl;
    row_begin(&b, &body, cell.timestamp, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &cell);
    mutation_begin(&receipt, t, h->now.wall, key_of(c->token, a));
    op_put_row(&receipt, ck_of(t, &c->receipt, a), buf_bytes(&body));
    buf_put_bytes(&list, attached_list(*mutation));
    buf_lstr(&list, buf_bytes(&receipt));
    attached_put(&whole, *mutation, buf_bytes(&list));
    *mutation = buf_bytes(&whole);
}
