/* One execution of what is judged in rounds: see transaction.h.
 *
 * The new cells of a partition get a timestamp above all that was met in the rows that were read
 * there (and in the static row where that is written): so whatever clocks said before, what was
 * applied is seen. List elements are appended behind those that are there, and prepended before
 * them, likewise. */
#include "cql/item/table.h"
#include "cql/plan/write/transaction_priv.h"

#include "cql/base/map.h"
#include "cql/data/attached.h"
#include "cql/plan/read/select_priv.h"
#include "cql/plan/write/round_calls.h"
#include "cql/types/value.h"

#include <stdlib.h>

size_t transaction_partitions(const struct cas_run *r, const struct transaction_partition **out)
{
    *out = r->partitions;
    return r->count;
}

bool transaction_may_write(const struct cas_run *r)
{
    return r->modify->works_count > 0;
}

const struct table *cas_table(const struct cas_run *r)
{
    return r->partitions[0].table;
}

const struct read_command *cas_command(const struct cas_run *r)
{
    return &r->partitions[0].command;
}

const struct read_command *cas_first_command(const struct cas_run *r)
{
    return &r->first;
}

/* --- Partitions, and what to read in them ----------------------------------------------------- */

err_t transaction_touch(struct cas_run *r, const struct table *t, struct bytes key,
                        struct touched **out)
{
    struct token token = token_of_key(key);
    for (size_t i = 0; i < r->count; i++) {
        const struct transaction_partition *p = &r->partitions[i];
        *out = &r->touched[i];
        if (p->token.value == token.value && p->table == t && bytes_equal(p->key, key))
            return OK;
    }
    if (r->count == r->cap)
        return fail_set(r->env.fail, ERR_INVALID,
                        "A transaction, or a write of tables with a transactional_mode, may touch "
                        "at most %d partitions",
                        TRANSACTION_PARTITIONS_MAX);
    struct transaction_partition *p = &r->partitions[r->count];
    *p = (struct transaction_partition){.table = t, .key = key, .token = token};
    p->command = (struct read_command){.table = t,
                                       .now_s = r->env.now_s,
                                       .keys = &p->key,
                                       .keys_count = 1,
                                       .want_static = t->static_count > 0,
                                       .with_tombstones = true};
    *out = &r->touched[r->count++];
    (*out)->partition = p;
    (*out)->writes = (struct modify_run){.env = &r->env, .answers = &(*out)->existing};
    return OK;
}

void *array_with_room(void *items, size_t count, size_t *cap, size_t size, struct arena *a)
{
    if (count < *cap)
        return items;
    *cap = count ? 2 * count : 1;
    void *more = arena_alloc(a, *cap * size);
    return count ? memcpy(more, items, count * size) : more;
}

static err_t count_named(struct cas_run *r)
{
    if (++r->named <= MODIFY_ROWS_MAX)
        return OK;
    return fail_set(r->env.fail, ERR_INVALID, "The statement names more than %d rows",
                    MODIFY_ROWS_MAX);
}

err_t transaction_want(struct cas_run *r, struct touched *p, struct slice slice)
{
    size_t *count = &p->partition->command.slices_count;
    TRY(count_named(r));
    p->slices = array_with_room(p->slices, *count, &p->slices_cap, sizeof slice, r->env.arena);
    p->slices[(*count)++] = slice;
    return OK;
}

static int compare_slices(const void *a, const void *b)
{
    return bytes_compare(((const struct slice *)a)->lower, ((const struct slice *)b)->lower);
}

size_t transaction_join_slices(struct slice *slices, size_t count)
{
    size_t kept = 0;
    if (count > 1)
        qsort(slices, count, sizeof *slices, compare_slices);
    for (size_t i = 0; i < count; i++) {
        struct slice *last = kept ? &slices[kept - 1] : NULL;
        if (last == NULL || bytes_compare(slices[i].lower, last->upper) >= 0)
            slices[kept++] = slices[i];
        else if (bytes_compare(slices[i].upper, last->upper) > 0)
            last->upper = slices[i].upper;
    }
    return kept;
}

void transaction_finish_command(struct touched *p)
{
    /* Nothing but the static row: no row's key is below this one. */
    static const uint8_t least = LEAST_CLUSTERING;
    static const struct slice no_row = {{(const uint8_t *)"", 0}, {&least, 1}};
    struct read_command *c = &p->partition->command;
    c->slices = c->slices_count ? p->slices : &no_row;
    c->slices_count = c->slices_count ? transaction_join_slices(p->slices, c->slices_count) : 1;
}

static bool extends_lists(const struct modify_ops *ops)
{
    for (size_t i = 0; i < ops->count; i++) {
        const struct modify_op *op = &ops->items[i];
        if ((op->kind == MODIFY_OP_ADD || op->kind == MODIFY_OP_PREPEND) &&
            op->column->type->id == TYPE_LIST)
            return true;
    }
    return false;
}

static bool any_computes(const struct modify_ops *ops)
{
    for (size_t i = 0; i < ops->count; i++)
        if (modify_op_computes(&ops->items[i]))
            return true;
    return false;
}

/* A deletion of many rows must be newer than each of them, where transactions promise that. */
static err_t want_deleted(struct cas_run *r, struct touched *p, const struct work *w)
{
    const struct modify *m = w->modify;
    if (m->kind != MODIFY_DELETE || !table_is_transactional(m->table))
        return OK;
    for (size_t i = 0; i < w->slices_count; i++)
        if (bytes_compare(w->slices[i].lower, w->slices[i].upper) < 0)
            TRY(transaction_want(r, p, w->slices[i]));
    if (m->where->ck_count || m->regular.count || m->statics.count)
        return OK;
    p->writes_static = true;
    return transaction_want(r, p, slice_all);
}

err_t transaction_add_write(struct cas_run *r, const struct work *all, size_t key)
{
    const struct modify *m = all->modify;
    struct arena *a = r->env.arena;
    struct touched *p;
    TRY(transaction_touch(r, m->table, all->keys[key], &p));
    struct modify_run *writes = &p->writes;
    writes->works =
        array_with_room(writes->works, writes->works_count, &p->works_cap, sizeof *all, a);
    struct work *w = &writes->works[writes->works_count++];
    *w = *all;
    w->keys = &p->partition->key;
    w->keys_count = all->keys_count > 0;
    w->reads_first = 0;
    w->is_timed = w->timestamp != r->env.timestamp_us;
    if (r->transaction && m->json == NULL) {
        w->env.values = r->values;
        w->env.values_count += r->transaction->values_count;
    }
    p->partition->is_written = true;
    p->writes_static |= m->statics.count > 0;
    p->extends_lists |= extends_lists(&m->regular) || extends_lists(&m->statics);
    p->computes |= any_computes(&m->regular) || any_computes(&m->statics);
    if (w->cks_count == 0) /* it takes room as a row does */
        TRY(count_named(r));
    for (size_t i = 0; i < w->cks_count; i++)
        TRY(transaction_want(r, p, (struct slice){w->cks[i], modify_bound_after(w->cks[i], a)}));
    return want_deleted(r, p, w);
}

/* The statement and the operation that write a column of a row. */
struct writer {
    const struct work *work;
    const struct modify_op *op;
};

/* All statements of a run see the rows as they were, and have one timestamp. So of two that write
 * one column, one is lost. A batch allows that for given values, as in Cassandra. The operations of
 * one statement build on each other. */
static err_t check_second_writer(const struct cas_run *r, const struct writer *first,
                                 const struct writer *second)
{
    if (first->work == second->work)
        return OK;
    if (r->transaction)
        return fail_set(r->env.fail, ERR_INVALID,
                        "Transaction contains multiple updates to the same key and fields");
    if (modify_op_computes(first->op) || modify_op_computes(second->op))
        return fail_set(r->env.fail, ERR_INVALID,
                        "Column %.*s of one row is updated twice, and one of the updates computes "
                        "the new value from the old one. Combine them into one update",
                        BYTES_FMT(first->op->column->name));
    return OK;
}

/* Notes in `set` that w writes these columns of a row; ck is null for the static one. */
static err_t claim(struct cas_run *r, struct map *set, const struct work *w, struct bytes ck,
                   const struct modify_ops *ops)
{
    for (size_t i = 0; i < ops->count; i++) {
        struct buf place = buf_in(r->env.arena);
        struct writer *writer = arena_new(r->env.arena, struct writer);
        *writer = (struct writer){w, &ops->items[i]};
        buf_reserve(&place, ck.n + 4);
        buf_be32(&place, ops->items[i].column->id);
        buf_put_bytes(&place, ck);
        const struct writer *before = map_put(set, buf_bytes(&place), writer);
        if (before)
            TRY(check_second_writer(r, before, writer));
        r->claimed_bytes += place.cap + 64;
        if (r->claimed_bytes > MODIFY_BYTES_MAX)
            return modify_refuse_bytes(&r->env);
    }
    return OK;
}

static err_t check_overlaps(struct cas_run *r, struct touched *p)
{
    struct map set = {0};
    err_t err = OK;
    for (size_t i = 0; i < p->writes.works_count && err == OK; i++) {
        struct work *w = &p->writes.works[i];
        err = claim(r, &set, w, bytes_str(""), &w->modify->statics);
        for (size_t k = 0; k < w->cks_count && err == OK; k++)
            err = claim(r, &set, w, w->cks[k], &w->modify->regular);
    }
    map_free(&set);
    return err;
}

void transaction_reserve(struct cas_run *r, size_t partitions)
{
    r->cap = partitions < TRANSACTION_PARTITIONS_MAX ? partitions : TRANSACTION_PARTITIONS_MAX;
    r->partitions = arena_alloc(r->env.arena, r->cap * sizeof *r->partitions);
    r->touched = arena_array(r->env.arena, struct touched, r->cap);
}

/* Returns how many partitions the statements may touch. */
static size_t most_partitions(const struct cas_run *r, const struct statement *s)
{
    size_t most = 0;
    for (size_t i = 0; i < r->modify->works_count; i++)
        most += r->modify->works[i].keys_count ? r->modify->works[i].keys_count : 1;
    for (size_t i = 0; r->transaction && i < s->selects_count; i++)
        most += s->selects[i]->select->where->pk_has_in ? TRANSACTION_PARTITIONS_MAX : 1;
    return most;
}

static err_t find_partitions(struct cas_run *r)
{
    for (size_t i = 0; i < r->modify->works_count; i++) {
        const struct work *w = &r->modify->works[i];
        /* With an IF a statement has one key, also where it names no row. */
        size_t keys = r->is_conditional ? 1 : w->keys_count;
        for (size_t k = 0; k < keys; k++)
            TRY(transaction_add_write(r, w, k));
    }
    if (r->transaction)
        TRY(transaction_begin_reads(r));
    for (size_t i = 0; i < r->count; i++) {
        transaction_finish_command(&r->touched[i]);
        if (r->touched[i].writes.works_count > 1 && (r->transaction || r->touched[i].computes))
            TRY(check_overlaps(r, &r->touched[i]));
    }
    return OK;
}

err_t cas_begin(const struct modify_part *parts, size_t count, enum modify_batch batch,
                const struct exec_env *env, struct bytes calls, struct cas_run **out)
{
    struct cas_run *r = arena_new(env->arena, struct cas_run);
    const struct statement *s = parts[0].statement;
    r->env = *env;
    r->is_batch = batch != MODIFY_ALONE || s->kind == STATEMENT_BATCH;
    for (size_t i = 0; i < count; i++)
        r->is_conditional |= parts[i].statement->is_conditional;
    if (modify_calls_functions(parts, count))
        r->calls = round_calls_new(&r->env, calls);
    TRY(modify_begin(parts, count, batch, &r->env, &r->modify));
    r->transaction = s->transaction;
    if (r->transaction) {
        r->env.values = parts[0].values;
        r->env.values_count = parts[0].values_count;
        r->values = arena_array(env->arena, struct bytes,
                                (size_t)s->binds_count + r->transaction->values_count + 1);
        for (uint16_t i = 0; i < s->binds_count; i++)
            r->values[i] = parts[0].values[i];
    }
    if (r->is_conditional)
        TRY(conditions_check_keys(r));
    transaction_reserve(r, most_partitions(r, s));
    TRY(find_partitions(r));
    if (r->is_conditional) {
        TRY(conditions_begin(r));
        cas_find_pick(r);
        r->first = r->partitions[0].command;
        r->first.with_tombstones = r->first.want_static = false;
        r->first.slices = &slice_all;
        r->first.slices_count = 1;
    }
    *out = r;
    return OK;
}

struct round_calls *transaction_calls(const struct cas_run *r)
{
    return r->calls;
}

/* --- What was read ---------------------------------------------------------------------------- */

static void meet(struct touched *p, int64_t timestamp)
{
    if (timestamp > p->newest)
        p->newest = timestamp;
}

/* Raises newest_ticks to the time at which a list's element was added. */
static err_t meet_element(struct touched *p, const struct cell *cell, struct arena *a)
{
    const struct column *c = table_column_by_id(p->partition->table, cell->column_id);
    struct cur path = cur_of(cell->path);
    struct bytes uuid;
    if (c == NULL || c->type->id != TYPE_LIST || !(cell->flags & CELL_HAS_PATH))
        return OK;
    TRY(type_key_decode(type_native(TYPE_TIMEUUID), false, &path, a, &uuid));
    if (uuid.n == 16 && modify_element_ticks(uuid) > p->newest_ticks)
        p->newest_ticks = modify_element_ticks(uuid);
    return OK;
}

static err_t meet_body(struct touched *p, struct bytes body, struct arena *a)
{
    struct row row;
    struct cell cell;
    TRY(row_decode(body, &row));
    meet(p, row.marker.timestamp);
    meet(p, row.deletion.timestamp);
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &cell)) {
        meet(p, cell.timestamp);
        if (p->extends_lists)
            TRY(meet_element(p, &cell, a));
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* Was the row asked for? Others come where several operations are judged together. */
static bool is_named(const struct read_command *c, struct bytes ck)
{
    size_t low = 0, high = c->slices_count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        const struct slice *s = &c->slices[mid];
        if (bytes_compare(ck, s->lower) < 0)
            high = mid;
        else if (bytes_compare(ck, s->upper) >= 0)
            low = mid + 1;
        else
            return true;
    }
    return false;
}

static err_t take_ops(struct touched *p, struct cur *ops, struct arena *a)
{
    struct existing_rows *rows = &p->existing;
    struct op op;
    size_t cap = 0;
    for (;;) {
        TRY(op_next(ops, &op));
        switch (op.kind) {
        case OP_END: return OK;
        case OP_PARTITION_DELETION:
        case OP_RANGE_TOMBSTONE: meet(p, op.deletion.timestamp); break;
        case OP_STATIC_ROW:
            rows->static_body = op.body;
            if (p->writes_static)
                TRY(meet_body(p, op.body, a));
            break;
        case OP_ROW:
            if (!is_named(&p->partition->command, op.ck))
                break;
            TRY(meet_body(p, op.body, a));
            rows->items = array_with_room(rows->items, rows->count, &cap, sizeof *rows->items, a);
            rows->items[rows->count++] = (struct existing_row){op.ck, op.body};
            break;
        }
    }
}

static err_t take_rows(struct touched *p, struct bytes result, struct arena *a)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    p->existing = (struct existing_rows){.static_body = BYTES_NULL};
    p->newest = TIMESTAMP_NONE;
    p->newest_ticks = INT64_MIN;
    if (!result_next(&it, &pk, &ops))
        return it.cur.bad ? ERR_CORRUPT : OK;
    return bytes_equal(pk, p->partition->key) ? take_ops(p, &ops, a) : ERR_CORRUPT;
}

/* --- Mutations -------------------------------------------------------------------------------- */

/* True if a DELETE spares what its conditional batch or transaction writes. In Cassandra, those of
 * partitions and ranges do, and in transactional tables all do. */
static bool spares_writes(const struct modify *m)
{
    if (m->kind != MODIFY_DELETE)
        return false;
    bool is_range = m->where->ck_count == 0 || !restrict_names_rows(m->where);
    return table_is_transactional(m->table) ||
           (is_range && m->regular.count + m->statics.count == 0);
}

static err_t set_timestamp(const struct cas_run *r, const struct touched *p, int64_t earliest_us,
                           struct work *w)
{
    if (w->is_timed)
        return OK;
    if (p->newest == INT64_MAX)
        return fail_set(
            r->env.fail, ERR_INVALID,
            "Nothing can be newer than what the row has: its timestamp is the last one");
    w->timestamp = p->newest >= r->env.timestamp_us ? p->newest + 1 : r->env.timestamp_us;
    /* Who follows a log must find a deletion, too, behind what it has met. */
    if (w->modify->table->options.changes.enabled && w->timestamp < INT64_MAX &&
        w->timestamp == p->newest + 1)
        w->timestamp++;
    if (r->is_conditional || r->transaction)
        w->timestamp -= spares_writes(w->modify);
    const struct item_table *items = w->modify->table->items;
    if (items && items->stream_view_type.n && items->stream_begins_us > earliest_us)
        earliest_us = items->stream_begins_us;
    if (w->timestamp < earliest_us)
        w->timestamp = earliest_us;
    w->nulls_yield = r->is_conditional && p->writes.works_count > 1 &&
                     w->modify->kind != MODIFY_DELETE && table_is_transactional(w->modify->table);
    return OK;
}

static err_t build(struct cas_run *r, struct touched *p, const struct cas_moment *m,
                   struct built_mutation *out)
{
    struct timeuuid_gen gen = *m->timeuuid;
    struct built_mutation *built;
    size_t count;
    bool is_of_nodes = true; /* the node that judges is not told if it was the driver's */
    if (p->newest_ticks > gen.last_ticks)
        gen.last_ticks = p->newest_ticks;
    for (size_t i = 0; i < p->writes.works_count; i++) {
        struct work *w = &p->writes.works[i];
        TRY(set_timestamp(r, p, m->earliest_us, w));
        is_of_nodes &= !w->is_timed;
        w->env.now = m->now;
        w->env.now_s = r->env.now_s;
        w->env.random = m->random;
        w->env.timeuuid = &gen;
        w->env.arena = m->arena;
        w->env.warnings = r->env.warnings;
    }
    r->env.has_timestamps_of_nodes = is_of_nodes;
    TRY(modify_build(&p->writes, &built, &count));
    if (p->newest_ticks <= m->timeuuid->last_ticks) /* else it is ahead of the clock */
        m->timeuuid->last_ticks = gen.last_ticks;
    ensure(count <= 1);
    if (count)
        *out = built[0];
    return OK;
}

static err_t build_all(struct cas_run *r, const struct cas_moment *m,
                       struct built_mutation *mutations, struct cas_verdict *v)
{
    size_t bytes = 0;
    for (size_t i = 0; i < r->count; i++) {
        if (r->touched[i].writes.works_count)
            TRY(build(r, &r->touched[i], m, &mutations[i]));
        bytes += mutations[i].bytes.n;
        if (bytes > MODIFY_BYTES_MAX)
            return modify_refuse_bytes(&r->env);
        if (!attached_any(mutations[i].bytes))
            continue;
        if (v->logged == NULL)
            v->logged = arena_array(m->arena, struct built_mutation, r->count);
        v->logged[v->logged_count++] = mutations[i];
    }
    if (r->modify->batch != MODIFY_ALONE)
        TRY(modify_check_batch_size(mutations, r->count, r->modify->batch, &r->env));
    return OK;
}

static err_t judge(struct cas_run *r, const struct cas_moment *m, const struct bytes *rows,
                   struct built_mutation *mutations, struct cas_verdict *out)
{
    *out = (struct cas_verdict){.applied = true};
    r->env.now = m->now;
    if (m->time_s && !r->env.is_now_given)
        r->env.now_s = r->first.now_s = m->time_s;
    r->env.random = m->random;
    r->env.timeuuid = m->timeuuid;
    r->env.logs = m->logs;
    r->env.arena = m->arena;
    out->warnings = buf_in(m->arena);
    r->env.warnings = &out->warnings;
    for (size_t i = 0; i < r->count; i++) {
        mutations[i] = (struct built_mutation){0};
        TRY(take_rows(&r->touched[i], rows[i], m->arena));
    }
    if (r->transaction)
        TRY(transaction_judge_reads(r, out));
    else if (r->is_conditional)
        TRY(conditions_judge(r, m->arena, out));
    else if (r->items)
        TRY(items_judge(r, out));
    if (m->rows != CAS_ROWS_WHOLE)
        TRY(conditions_check_pick(r, m->rows == CAS_ROWS_MERGED, out));
    return out->applied && !out->wants_whole ? build_all(r, m, mutations, out) : OK;
}

err_t transaction_judge(struct cas_run *r, const struct cas_moment *m, const struct bytes *rows,
                        struct built_mutation *mutations, struct cas_verdict *out)
{
    struct round_calls *calls = r->calls;
    if (calls == NULL)
        return judge(r, m, rows, mutations, out);
    round_calls_judge(calls);
    err_t err = judge(r, m, rows, mutations, out);
    /* Once it may have been proposed, it must not be begun again. */
    calls->may_block |= err == OK && out->applied;
    if (err != ERR_LONG_CALLS)
        return err;
    calls->rows.n = 0;
    for (size_t i = 0; i < r->count; i++)
        buf_lstr(&calls->rows, rows[i]);
    return err;
}

err_t transaction_rehearse(struct cas_run *r, const struct cas_moment *m,
                           struct func_slices *slices)
{
    struct bytes *rows = arena_array(m->arena, struct bytes, r->count + 1);
    struct built_mutation *mutations = arena_array(m->arena, struct built_mutation, r->count + 1);
    struct cur kept = cur_of(buf_bytes(&r->calls->rows));
    for (size_t i = 0; i < r->count; i++)
        rows[i] = cur_lstr(&kept);
    if (!cur_ok(&kept))
        return ERR_CORRUPT;
    /* Judging works on a copy of the generator, which must not be written back after a pause. */
    struct cas_moment own = *m;
    own.timeuuid = arena_new(m->arena, struct timeuuid_gen);
    *own.timeuuid = *m->timeuuid;
    round_calls_rehearse(r->calls, slices);
    return judge(r, &own, rows, mutations, arena_new(m->arena, struct cas_verdict));
}

err_t cas_judge(struct cas_run *r, const struct cas_moment *m, struct bytes rows,
                struct cas_verdict *out)
{
    ensure(r->count == 1);
    return transaction_judge(r, m, &rows, &out->mutation, out);
}
