/* See items.h. A step that writes is one part of the run. Its INSERT gets the new item as a bound
 * value when the step is judged, and a step that changes nothing is left without a partition.
 *
 *   result = reason u8, old size be32, new size be32, message, returned, old item, new item
 *
 * The last four are values of the native protocol. */
#include "cql/plan/write/items.h"

#include "cql/plan/write/transaction_priv.h"
#include "cql/schema/items.h"
#include "cql/types/json_tree.h"
#include "cql/types/key.h"

struct step_state {
    struct touched *partition;
    struct bytes ck;
    size_t work;            /* of a write: its place in partition->writes */
    struct bytes values[4]; /* the key, the item and its size */
};

struct item_run {
    const struct item_step *steps;
    struct step_state *states;
    size_t count;
};

void item_step_put_statement(const struct table *t, enum item_action_kind kind, struct buf *out)
{
    bool inserts = kind == ITEM_PUT || kind == ITEM_UPDATE;
    buf_put_str(out, inserts               ? "INSERT INTO "
                     : kind == ITEM_DELETE ? "DELETE FROM "
                                           : "SELECT item, size FROM ");
    buf_put_quoted(out, '"', t->keyspace);
    buf_u8(out, '.');
    buf_put_quoted(out, '"', t->name);
    if (inserts)
        buf_put_str(out, t->ck_count ? " (pk, sk, item, size) VALUES (?, ?, ?, ?)"
                                     : " (pk, item, size) VALUES (?, ?, ?)");
    else
        buf_put_str(out, t->ck_count ? " WHERE pk = ? AND sk = ?" : " WHERE pk = ?");
}

/* --- Beginning -------------------------------------------------------------------------------- */

static err_t place_step(struct cas_run *r, size_t index, size_t *next_work)
{
    const struct item_step *s = &r->items->steps[index];
    struct step_state *states = r->items->states, *x = &states[index];
    struct buf ck = buf_in(r->env.arena);
    if (s->table->ck_count)
        type_key_encode(table_ck(s->table, 0)->type, s->action.key[1], false, &ck);
    x->ck = buf_bytes(&ck);
    TRY(transaction_touch(r, s->table, s->action.key[0], &x->partition));
    for (size_t i = 0; i < index; i++)
        if (states[i].partition == x->partition && bytes_equal(states[i].ck, x->ck))
            return fail_set(r->env.fail, ERR_INVALID,
                            "Transaction request cannot include multiple operations on one item");
    if (!item_step_writes(s))
        return transaction_want(r, x->partition,
                                (struct slice){x->ck, modify_bound_after(x->ck, r->env.arena)});
    x->work = x->partition->writes.works_count;
    return transaction_add_write(r, &r->modify->works[(*next_work)++], 0);
}

err_t items_begin(const struct item_step *steps, size_t count, const struct exec_env *env,
                  struct cas_run **out)
{
    struct arena *a = env->arena;
    struct cas_run *r = arena_new(a, struct cas_run);
    struct modify_part *parts = arena_array(a, struct modify_part, count);
    size_t parts_count = 0, next_work = 0;
    r->env = *env;
    r->env.deletes_expired = steps[0].is_expiry;
    r->items = arena_new(a, struct item_run);
    *r->items = (struct item_run){steps, arena_array(a, struct step_state, count), count};
    for (size_t i = 0; i < count; i++) {
        struct bytes *values = r->items->states[i].values;
        memcpy(values, steps[i].action.key, sizeof steps[i].action.key);
        if (item_step_writes(&steps[i]))
            parts[parts_count++] =
                (struct modify_part){steps[i].statement, values, steps[i].statement->binds_count};
    }
    TRY(modify_begin(parts, parts_count, MODIFY_ALONE, &r->env, &r->modify));
    transaction_reserve(r, count);
    for (size_t i = 0; i < count; i++)
        TRY(place_step(r, i, &next_work));
    for (size_t i = 0; i < r->count; i++)
        transaction_finish_command(&r->touched[i]);
    *out = r;
    return OK;
}

size_t items_steps(const struct cas_run *r, const struct item_step **steps_out)
{
    *steps_out = r->items ? r->items->steps : NULL;
    return r->items ? r->items->count : 0;
}

bool transaction_is_expiry(const struct cas_run *r)
{
    return r && r->env.deletes_expired;
}

bool transaction_outlives_ttl(const struct cas_run *r, const struct schema *s)
{
    if (!transaction_is_expiry(r))
        return false;
    const struct item_step *step = r->items->steps;
    const struct table *t = schema_table_by_id(s, &step->table->id);
    const struct json *names = json_get(step->action.parameters, "ExpressionAttributeNames");
    return t == NULL || t->items == NULL ||
           !bytes_equal(t->items->ttl_attribute, json_get_text(names, ITEM_EXPIRY_NAME));
}

/* --- Judging ---------------------------------------------------------------------------------- */

static err_t find_old_item(const struct table *t, struct bytes body, int64_t now_s,
                           struct item_result *out)
{
    struct row row;
    struct cell cell;
    if (bytes_is_null(body))
        return OK;
    TRY(row_decode(body, &row));
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &cell)) {
        if (!cell_is_live(&cell, now_s))
            continue;
        if (cell.column_id == items_text_column(t)->id)
            out->old_item = cell.value;
        else if (cell.column_id == items_size_column(t)->id && cell.value.n == 4)
            out->old_size = load_be32(cell.value.p);
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static void put_result(struct buf *rows, const struct item_result *x, bool with_images)
{
    buf_u8(rows, (uint8_t)x->reason);
    buf_be32(rows, x->old_size);
    buf_be32(rows, x->new_size);
    value_put(rows, x->message);
    value_put(rows, x->returned);
    value_put(rows, with_images ? x->old_item : BYTES_NULL);
    value_put(rows, with_images ? x->new_item : BYTES_NULL);
}

bool item_result_read(struct cur *rows, struct item_result *out)
{
    out->reason = cur_u8(rows);
    out->old_size = cur_be32(rows);
    out->new_size = cur_be32(rows);
    out->message = value_take(rows);
    out->returned = value_take(rows);
    out->old_item = value_take(rows);
    out->new_item = value_take(rows);
    return cur_ok(rows) && out->reason <= ITEM_REFUSED;
}

static err_t find_old_of_step(const struct cas_run *r, size_t index, struct item_result *out)
{
    const struct step_state *state = &r->items->states[index];
    return find_old_item(r->items->steps[index].table,
                         modify_existing_row(&state->partition->existing, state->ck), r->env.now_s,
                         out);
}

/* Adds to *grown_bytes by how much the step makes its item larger. */
static err_t judge_step(struct cas_run *r, size_t index, struct cas_verdict *v, size_t *grown_bytes)
{
    const struct item_step *s = &r->items->steps[index];
    struct step_state *state = &r->items->states[index];
    struct arena *a = r->env.arena;
    struct item_result x = {0};
    struct item_outcome o;
    TRY(find_old_of_step(r, index, &x));
    TRY(item_action_apply(&s->action, s->table->items->keys, x.old_item, a, &o));
    bool changes = !bytes_equal(o.text, x.old_item);
    x.reason = o.reason;
    x.message = o.message;
    x.returned = o.returned;
    x.new_item = o.text;
    x.new_size = !changes ? x.old_size : o.text.n ? (uint32_t)o.size : 0;
    if (x.new_size > x.old_size && s->table->kind != TABLE_KIND_TOKENS)
        *grown_bytes += x.new_size - x.old_size;
    put_result(&v->rows, &x, s->wants_images);
    v->rows_count++;
    v->applied &= o.reason == ITEM_ACCEPTED;
    if (!item_step_writes(s))
        return OK;
    state->partition->writes.works[state->work].keys_count = changes;
    state->values[1 + s->table->ck_count] = o.text;
    state->values[2 + s->table->ck_count] = value_of_i32(a, (int32_t)x.new_size);
    return OK;
}

/* Each item counts towards the limit with its size before or after, whichever is larger. The stored
 * sizes are added up first, so that too large a transaction parses and builds nothing. A stored
 * request token lifts the limit: the retry of a committed transaction writes nothing, and must not
 * be told that it failed. */
err_t items_judge(struct cas_run *r, struct cas_verdict *v)
{
    const struct item_run *run = r->items;
    size_t bytes = 0, bytes_max = ITEM_TRANSACTION_BYTES_MAX;
    v->rows = buf_in(r->env.arena);
    for (size_t i = 0; run->count > 1 && i < run->count; i++) {
        struct item_result x = {0};
        TRY(find_old_of_step(r, i, &x));
        bytes += x.old_size;
        if (x.old_item.n && run->steps[i].table->kind == TABLE_KIND_TOKENS)
            bytes_max = SIZE_MAX;
    }
    for (size_t i = 0; i < run->count && bytes <= bytes_max; i++)
        TRY(judge_step(r, i, v, &bytes));
    if (bytes <= bytes_max)
        return OK;
    return fail_set(r->env.fail, ERR_INVALID, "Transaction %s cannot be larger than 4 MB",
                    run->steps[0].action.kind == ITEM_GET ? "response" : "request");
}
