/* One execution of INSERT, UPDATE, DELETE or BATCH.
 *
 *   modify_begin()  for each statement: keys, clustering keys or ranges, timestamp, TTL; the reads
 *                   that list operations need
 *   modify_build()  for each key and row: operations → cells → body; all changes → mutations
 *                   (modify_merge.c)
 *
 * The usual statement names one row by single values: then keys are taken from their terms without
 * the machinery of restrictions, and body and mutation are each written once into memory of the
 * right size. All memory is in env->arena. */
#include "cql/plan/context.h"
#include "cql/plan/write/constraint.h"
#include "cql/plan/write/request_id.h"

#include "cql/base/order.h"
#include "cql/schema/compact.h"
#include "cql/schema/expiry.h"
#include "cql/types/key.h"
#include "cql/types/key_form.h"
#include "cql/types/value.h"

/* --- Keys ------------------------------------------------------------------------------------- */

static err_t check_key_value(struct exec_env *env, const struct column *c, struct bytes v)
{
    if (bytes_is_null(v))
        return fail_set(env->fail, ERR_INVALID, "Invalid null value in condition for column %.*s",
                        BYTES_FMT(c->name));
    if (bytes_is_unset(v))
        return fail_set(env->fail, ERR_INVALID, "Invalid unset value for column %.*s",
                        BYTES_FMT(c->name));
    return OK;
}

static err_t check_key_bytes(struct exec_env *env, size_t n)
{
    if (n > MUTATION_PK_MAX)
        return fail_set(env->fail, ERR_INVALID, "Key length of %zu is longer than maximum of %d", n,
                        MUTATION_PK_MAX);
    return OK;
}

/* The partition key of single values: components of a composite carry three bytes each of
 * framing. */
static err_t eval_single_pk(struct work *w)
{
    const struct table *t = w->modify->table;
    struct exec_env *env = &w->env;
    struct bytes one,
        *components = t->pk_count == 1 ? &one : arena_array(env->arena, struct bytes, t->pk_count);
    size_t total = t->pk_count == 1 ? 0 : (size_t)3 * t->pk_count;
    for (uint16_t i = 0; i < t->pk_count; i++) {
        TRY(term_eval(w->modify->pk_terms[i], env, &components[i]));
        TRY(check_key_value(env, table_pk(t, i), components[i]));
        total += components[i].n;
    }
    if (total == 0)
        return fail_set(env->fail, ERR_INVALID, "Key may not be empty");
    TRY(check_key_bytes(env, total));
    w->keys = arena_array(env->arena, struct bytes, 1);
    w->keys_count = 1;
    if (t->pk_count == 1) {
        w->keys[0] = components[0];
        return OK;
    }
    struct buf key = buf_in(env->arena);
    buf_reserve(&key, total);
    pk_encode(&key, components, t->pk_count);
    w->keys[0] = buf_bytes(&key);
    return OK;
}

/* Whether it must be said how the clustering keys were written. */
static bool has_forms(const struct work *w)
{
    return w->modify->table->has_forms && w->modify->kind != MODIFY_DELETE;
}

/* Of the single row whose values are given. */
static void put_forms(struct work *w, const struct bytes *values)
{
    const struct table *t = w->modify->table;
    struct buf forms = buf_in(w->env.arena);
    for (uint16_t i = 0; i < t->ck_count; i++)
        key_form_put(table_ck(t, i)->type, values[i], &forms);
    w->ck_forms = arena_new(w->env.arena, struct bytes);
    w->ck_forms[0] = key_forms_trimmed(buf_bytes(&forms));
}

static err_t eval_single_ck(struct work *w)
{
    const struct table *t = w->modify->table;
    struct exec_env *env = &w->env;
    struct buf key = buf_in(env->arena);
    struct bytes *written = __builtin_expect(has_forms(w), 0)
                                ? arena_array(env->arena, struct bytes, t->ck_count)
                                : NULL;
    size_t total = 0;
    for (uint16_t i = 0; i < t->ck_count; i++) {
        struct bytes v;
        const struct column *c = table_ck(t, i);
        TRY(term_eval(w->modify->ck_terms[i], env, &v));
        TRY(check_key_value(env, c, v));
        total += v.n;
        TRY(check_key_bytes(env, total));
        buf_reserve(&key, v.n + 16);
        type_key_encode(c->type, v, c->desc, &key);
        if (written)
            written[i] = v;
    }
    if (written)
        put_forms(w, written);
    w->cks = arena_array(env->arena, struct bytes, 1);
    w->cks[0] = buf_bytes(&key);
    w->cks_count = 1;
    w->ck_bytes = total;
    return OK;
}

/* Rows, ranges or nothing but the partition and its static row. */
static err_t eval_clusterings(struct work *w)
{
    const struct modify *m = w->modify;
    if (m->table->ck_count > 0 && m->where->ck_count == 0)
        return OK;
    if (m->ck_terms)
        return eval_single_ck(w);
    if (m->kind == MODIFY_DELETE && !restrict_names_rows(m->where))
        return restrict_eval_slices(m->where, &w->env, &w->slices, &w->slices_count);
    return restrict_eval_clusterings(m->where, &w->env, &w->cks, has_forms(w) ? &w->ck_forms : NULL,
                                     &w->cks_count);
}

/* --- USING ------------------------------------------------------------------------------------ */

/* A timestamp term's value over *timestamp; unset leaves it. */
static err_t eval_timestamp(const struct term *t, struct exec_env *env, int64_t *timestamp)
{
    struct bytes v;
    if (t == NULL)
        return OK;
    TRY(term_eval(t, env, &v));
    if (bytes_is_unset(v))
        return OK;
    if (v.n != 8)
        return fail_set(env->fail, ERR_INVALID, "Invalid null value of timestamp");
    *timestamp = value_i64(v);
    return OK;
}

static err_t check_timestamp(struct exec_env *env, int64_t timestamp)
{
    if (timestamp == TIMESTAMP_NONE)
        return fail_set(env->fail, ERR_INVALID, "Out of bound timestamp, must be in [%lld, %lld]",
                        (long long)(INT64_MIN + 1), (long long)INT64_MAX);
    return OK;
}

static err_t eval_ttl(struct work *w)
{
    struct exec_env *env = &w->env;
    struct bytes v;
    w->ttl = table_default_ttl(w->modify->table);
    if (w->modify->kind == MODIFY_DELETE || w->modify->ttl == NULL)
        return OK;
    TRY(term_eval(w->modify->ttl, env, &v));
    if (bytes_is_unset(v))
        return OK;
    w->ttl = v.n == 4 ? value_i32(v) : 0; /* null and empty: no TTL, not even the table's */
    if (w->ttl < 0)
        return fail_set(env->fail, ERR_INVALID, "A TTL must be greater or equal to 0, but was %d",
                        w->ttl);
    if (w->ttl > MODIFY_TTL_MAX)
        return fail_set(env->fail, ERR_INVALID, "ttl is too large. requested (%d) maximum (%d)",
                        w->ttl, MODIFY_TTL_MAX);
    return OK;
}

/* --- Beginning -------------------------------------------------------------------------------- */

static bool needs_read(const struct modify *m)
{
    return m->regular.needs_read || m->statics.needs_read;
}

struct bytes modify_bound_after(struct bytes prefix, struct arena *a)
{
    uint8_t *p = arena_alloc(a, prefix.n + 1);
    if (prefix.n)
        memcpy(p, prefix.p, prefix.n);
    p[prefix.n] = 0xFF;
    return bytes_of(p, prefix.n + 1);
}

/* A read of the rows (and static row) whose lists must be known, for each key. */
static void add_reads(struct modify_run *r, struct work *w)
{
    const struct modify *m = w->modify;
    struct arena *a = w->env.arena;
    bool rows = m->regular.needs_read && w->cks_count;
    size_t slices_count = rows ? w->cks_count : 1;
    struct slice *slices = arena_array(a, struct slice, slices_count);
    slices[0] = (struct slice){bytes_str(""), modify_bound_after(BYTES_NULL, a)};
    for (size_t i = 0; rows && i < w->cks_count; i++)
        slices[i] = (struct slice){w->cks[i], modify_bound_after(w->cks[i], a)};
    w->reads_first = r->reads_count;
    for (size_t i = 0; i < w->keys_count; i++) {
        if (r->reads_count == r->reads_cap) {
            size_t cap = r->reads_cap ? r->reads_cap * 2 : w->keys_count;
            struct read_command *reads = arena_array(a, struct read_command, cap);
            if (r->reads_count)
                memcpy(reads, r->reads, r->reads_count * sizeof *reads);
            r->reads = reads;
            r->reads_cap = cap;
        }
        r->reads[r->reads_count++] = (struct read_command){
            .table = m->table,
            .now_s = w->env.now_s,
            .keys = &w->keys[i],
            .keys_count = 1,
            .slices = slices,
            .slices_count = slices_count,
            .static_only = !rows,
            .want_static = m->statics.needs_read,
        };
    }
}

static err_t begin_work(struct modify_run *r, struct work *w)
{
    const struct modify *m = w->modify;
    struct exec_env *env = &w->env;
    if (m->json)
        TRY(modify_json_begin(m->json, env));
    TRY(m->pk_terms ? eval_single_pk(w)
                    : restrict_eval_keys(m->where, env, &w->keys, &w->keys_count));
    TRY(eval_clusterings(w));
    bool nothing = m->where->ck_count > 0 && w->cks_count == 0 && w->slices_count == 0;
    if (nothing)
        w->keys_count = 0;
    TRY(eval_timestamp(m->timestamp, env, &w->timestamp));
    TRY(eval_ttl(w));
    if (!table_takes_ttl(m->table, w->ttl) && m->kind != MODIFY_DELETE)
        TRY(table_refuse_ttl(m->table, w->ttl, env->fail));
    TRY(check_timestamp(env, w->timestamp));
    if (w->keys_count == 0)
        return OK;
    if (m->kind == MODIFY_DELETE && m->regular.count && w->cks_count == 0)
        return fail_set(env->fail, ERR_INVALID,
                        "Range deletions are not supported for specific columns");
    if (m->kind == MODIFY_DELETE && m->statics.count && w->slices_count)
        return fail_set(env->fail, ERR_INVALID,
                        "Range deletions are not supported for specific columns");
    size_t rows = w->cks_count + w->slices_count;
    if (rows > MODIFY_ROWS_MAX / w->keys_count)
        return fail_set(env->fail, ERR_INVALID, "The statement names more than %d rows",
                        MODIFY_ROWS_MAX);
    if (__builtin_expect(m->constraints != NULL, 0))
        TRY(constraints_check_keys(m, env));
    if (needs_read(m))
        add_reads(r, w);
    return m->context ? context_eval(m, env, &w->context) : OK;
}

static size_t count_modifies(const struct modify_part *parts, size_t count)
{
    size_t n = 0;
    for (size_t i = 0; i < count; i++)
        n += parts[i].statement->modifies_count;
    return n;
}

static err_t check_parts(const struct modify_part *parts, size_t count, enum modify_batch batch,
                         struct exec_env *env)
{
    for (size_t i = 0; i < count; i++) {
        const struct statement *s = parts[i].statement;
        if (batch != MODIFY_ALONE && s->kind != STATEMENT_MODIFY)
            return fail_set(env->fail, ERR_INVALID,
                            "Invalid statement in batch: only UPDATE, INSERT and DELETE statements "
                            "are allowed.");
        if (batch != MODIFY_ALONE && s->request_id)
            return fail_set(env->fail, ERR_INVALID,
                            "Request id must be set on the BATCH rather than on individual "
                            "statements: send it as the payload 'request-id'");
        ensure(s->kind >= STATEMENT_MODIFY && s->kind <= STATEMENT_TRANSACTION);
        if (parts[i].values_count != s->binds_count)
            return fail_set(
                env->fail, ERR_INVALID, "%s were %u markers(?) in CQL but %u bound variables",
                batch == MODIFY_ALONE ? "there" : "There", s->binds_count, parts[i].values_count);
    }
    return OK;
}

static err_t eval_batch_timestamp(const struct modify_part *part, const struct exec_env *env,
                                  int64_t *timestamp)
{
    struct exec_env part_env = *env;
    part_env.values = part->values;
    part_env.values_count = part->values_count;
    return eval_timestamp(part->statement->batch_timestamp, &part_env, timestamp);
}

static err_t begin_part(struct modify_run *r, const struct modify_part *part, struct exec_env *env)
{
    int64_t timestamp = env->timestamp_us;
    if (__builtin_expect(part->statement->batch_timestamp != NULL, 0)) {
        r->is_timed = true;
        TRY(eval_batch_timestamp(part, env, &timestamp));
    }
    for (uint16_t i = 0; i < part->statement->modifies_count; i++) {
        struct work *w = &r->works[r->works_count++]; /* zeroed */
        w->modify = part->statement->modifies[i];
        w->env = *env;
        w->env.values = part->values;
        w->env.values_count = part->values_count;
        w->timestamp = timestamp;
        env->has_timestamps_of_nodes &= !r->is_timed && !w->modify->timestamp;
        TRY(begin_work(r, w));
    }
    return OK;
}

err_t modify_begin(const struct modify_part *parts, size_t count, enum modify_batch batch,
                   struct exec_env *env, struct modify_run **out)
{
    struct modify_run *r = arena_new(env->arena, struct modify_run);
    TRY(check_parts(parts, count, batch, env));
    if (count && (env->request_id.p || parts[0].statement->request_id))
        TRY(request_id_follow(parts, count, env));
    r->env = env;
    r->batch = batch;
    size_t works = count_modifies(parts, count);
    r->works = arena_array(env->arena, struct work, works ? works : 1);
    if (batch != MODIFY_ALONE) {
        struct modify **modifies = arena_array(env->arena, struct modify *, works + 1);
        for (size_t i = 0, n = 0; i < count; i++)
            modifies[n++] = parts[i].statement->modifies[0];
        TRY(modify_check_batch(modifies, works, batch, false, env->fail));
    } else if (count == 1 && parts[0].statement->kind == STATEMENT_BATCH) {
        r->batch = MODIFY_BATCH_LOGGED + (enum modify_batch)parts[0].statement->batch_type;
    }
    for (size_t i = 0; i < count; i++)
        TRY(begin_part(r, &parts[i], env));
    if (r->reads_count)
        r->answers = arena_array(env->arena, struct existing_rows, r->reads_count);
    *out = r;
    return OK;
}

static bool reads_list(const struct modify_ops *ops)
{
    for (size_t i = 0; ops->needs_read && i < ops->count; i++)
        if (ops->items[i].kind == MODIFY_OP_REMOVE_VALUES ||
            ops->items[i].kind == MODIFY_OP_SET_INDEX ||
            ops->items[i].kind == MODIFY_OP_DELETE_INDEX)
            return true;
    return false;
}

bool modify_target(const struct modify_run *r, size_t index, struct modify_target *out)
{
    if (index >= r->works_count)
        return false;
    const struct work *w = &r->works[index];
    const struct modify *m = w->modify;
    *out = (struct modify_target){.table = m->table,
                                  .keys = w->keys,
                                  .keys_count = w->keys_count,
                                  .timestamp = w->timestamp,
                                  .is_timed = m->timestamp || r->is_timed,
                                  .deletes = m->kind == MODIFY_DELETE,
                                  .reads_list = reads_list(&m->regular) || reads_list(&m->statics)};
    return true;
}

/* --- Reads ------------------------------------------------------------------------------------ */

size_t modify_reads(const struct modify_run *r, const struct read_command **commands)
{
    *commands = r->reads;
    return r->reads_count;
}

bool modify_is_later(const struct modify_run *r, int64_t timestamp)
{
    for (size_t i = 0; i < r->works_count; i++)
        if (r->works[i].timestamp > timestamp)
            return true;
    return false;
}

bool modify_is_timed(const struct modify_run *r)
{
    for (size_t i = 0; i < r->works_count; i++)
        if (r->works[i].modify->timestamp)
            return true;
    return r->is_timed;
}

static err_t keep_rows(struct existing_rows *rows, struct cur *ops, struct arena *a)
{
    struct op op;
    size_t cap = 0;
    for (;;) {
        TRY(op_next(ops, &op));
        if (op.kind == OP_END)
            return OK;
        if (op.kind == OP_STATIC_ROW)
            rows->static_body = op.body;
        if (op.kind != OP_ROW)
            continue;
        if (rows->count == cap) {
            cap = cap ? cap * 2 : 4;
            struct existing_row *items = arena_array(a, struct existing_row, cap);
            if (rows->count)
                memcpy(items, rows->items, rows->count * sizeof *items);
            rows->items = items;
        }
        rows->items[rows->count++] = (struct existing_row){op.ck, op.body};
    }
}

err_t modify_read_answer(struct modify_run *r, size_t index, struct bytes result)
{
    ensure(index < r->reads_count);
    struct existing_rows *rows = &r->answers[index];
    *rows = (struct existing_rows){0};
    struct result_iter it = result_iter(arena_dup(r->env->arena, result));
    struct bytes pk;
    struct cur ops;
    if (!result_next(&it, &pk, &ops))
        return it.cur.bad ? ERR_CORRUPT : OK;
    return keep_rows(rows, &ops, r->env->arena);
}

size_t existing_rows_from(const struct existing_rows *rows, struct bytes ck)
{
    return order_lower_bound(rows->items, rows->count, sizeof *rows->items, ck);
}

struct bytes modify_existing_row(const struct existing_rows *rows, struct bytes ck)
{
    size_t i = existing_rows_from(rows, ck);
    return i < rows->count && bytes_equal(rows->items[i].ck, ck) ? rows->items[i].body : BYTES_NULL;
}

/* --- Building --------------------------------------------------------------------------------- */

static struct bytes body_of(const struct work *w, const struct modify_cells *cells,
                            struct liveness marker, struct deletion deletion)
{
    struct buf body = buf_in(w->env.arena);
    size_t bytes = modify_cells_bytes(cells);
    body.p = arena_alloc(w->env.arena, bytes);
    body.cap = bytes;
    struct row_builder b;
    row_begin(&b, &body, w->timestamp, marker, deletion);
    for (size_t i = 0; i < cells->count; i++)
        row_put_cell(&b, &cells->items[i]);
    return buf_bytes(&body);
}

static struct liveness marker_of(const struct work *w)
{
    if (w->modify->kind != MODIFY_INSERT)
        return LIVENESS_NONE;
    return (struct liveness){
        .timestamp = w->timestamp,
        .ttl = w->ttl,
        .local_deletion_s = w->ttl ? w->env.now_s + w->ttl : LOCAL_DELETION_NEVER,
    };
}

struct builder {
    bool logs; /* some table logs its changes */
    struct modify_changes changes;
    struct modify_cells cells;
};

/* What Cassandra checks of each row of a dense table. */
static err_t check_dense_row(struct work *w, struct bytes ck)
{
    const struct modify *m = w->modify;
    const struct table *t = m->table;
    const struct column *value = table_dense_value(t);
    uint8_t empty = table_ck(t, 0)->desc ? (uint8_t)~KEY_EMPTY : KEY_EMPTY;
    if (t->ck_count == 1 && ck.n == 1 && ck.p[0] == empty)
        return fail_set(w->env.fail, ERR_INVALID, "Invalid empty or null value for column %.*s",
                        BYTES_FMT(table_ck(t, 0)->name));
    if (m->kind == MODIFY_INSERT && m->regular.count == 0 && value)
        return fail_set(w->env.fail, ERR_INVALID,
                        "Column %.*s is mandatory for this COMPACT STORAGE table",
                        BYTES_FMT(value->name));
    return OK;
}

/* Rows of COMPACT STORAGE tables exist by their cells. Those of an older version, which have
 * markers, shall do so too once they are written again: so where the last cell may go, by a null or
 * its TTL, there is a marker that goes with it and takes the place of the old one. */
static struct liveness compact_marker(const struct work *w, const struct modify_cells *cells)
{
    size_t live = 0;
    const struct table *t = w->modify->table;
    const struct column *value = table_dense_value(t);
    /* there are no cells: see compact.h */
    if (table_is_dense(t) && !value)
        return marker_of(w);
    /* No row of such a table ever had a marker */
    if (value && column_is_hidden(t, value))
        return LIVENESS_NONE;
    for (size_t i = 0; i < cells->count; i++)
        live += !(cells->items[i].flags & CELL_TOMBSTONE);
    if (cells->count == 0 || (live && w->ttl == 0))
        return LIVENESS_NONE;
    /* A null wins over a value with the same timestamp, so its marker must win too. A change log
     * would report an earlier marker as a separate change. */
    bool yields = live && !t->options.changes.enabled && w->timestamp - 1 != TIMESTAMP_NONE;
    return (struct liveness){
        .timestamp = w->timestamp - yields,
        .ttl = live ? w->ttl : 1,
        .local_deletion_s = w->env.now_s + (live ? w->ttl : 0),
    };
}

static const uint8_t *as_lstr(struct bytes v, struct arena *a)
{
    struct buf b = buf_in(a);
    buf_lstr(&b, v);
    return b.p;
}

/* The change of one row (or of the static row when ck is null): nothing when there is nothing to
 * say. */
static err_t build_row(struct builder *b, struct work *w, struct bytes pk, struct bytes ck,
                       struct bytes form, struct bytes existing)
{
    const struct modify *m = w->modify;
    bool is_static = bytes_is_null(ck);
    const struct modify_ops *ops = is_static ? &m->statics : &m->regular;
    struct liveness marker = is_static ? LIVENESS_NONE : marker_of(w);
    struct deletion deletion = DELETION_NONE;
    if (m->kind == MODIFY_DELETE && ops->count == 0)
        deletion = (struct deletion){w->timestamp, w->env.now_s};
    b->cells.existing = existing;
    b->cells.row_form = form;
    if (m->context && !is_static)
        TRY(context_check_row(&w->context, m->table, pk, ck, &w->env));
    if (table_is_dense(m->table))
        TRY(check_dense_row(w, ck));
    TRY(modify_cells_eval(&b->cells, ops));
    if (__builtin_expect(m->constraints != NULL, 0))
        TRY(constraints_check_cells(m, ops, &b->cells));
    if (__builtin_expect(w->nulls_yield, 0))
        modify_cells_backdate_nulls(&b->cells);
    if (m->table->is_compact)
        marker = compact_marker(w, &b->cells);
    if (__builtin_expect(form.n > 0, 0))
        marker.form = as_lstr(form, w->env.arena);
    /* Cassandra counts an empty static row with every partition */
    size_t row_bytes = is_static ? 0 : MODIFY_DATA_ROW + w->ck_bytes;
    if (b->cells.count == 0 && marker.timestamp == TIMESTAMP_NONE && deletion_is_none(deletion))
        return OK;
    return modify_changes_add(&b->changes, &w->env,
                              &(struct modify_change){
                                  .table = m->table,
                                  .pk = pk,
                                  .kind = is_static ? OP_STATIC_ROW : OP_ROW,
                                  .ck = ck,
                                  .body = body_of(w, &b->cells, marker, deletion),
                                  .row_bytes = row_bytes,
                                  .cells_bytes = b->cells.data_bytes,
                              });
}

/* DELETE of the partition or of ranges in it. */
static err_t build_deletions(struct builder *b, struct work *w, struct bytes pk)
{
    struct modify_change change = {
        .table = w->modify->table,
        .pk = pk,
        .kind = OP_PARTITION_DELETION,
        .deletion = {w->timestamp, w->env.now_s},
    };
    if (w->modify->where->ck_count == 0)
        return modify_changes_add(&b->changes, &w->env, &change);
    change.kind = OP_RANGE_TOMBSTONE;
    for (size_t i = 0; i < w->slices_count; i++) {
        change.lower = w->slices[i].lower;
        change.upper = w->slices[i].upper;
        change.row_bytes = MODIFY_DATA_RANGE + change.lower.n + change.upper.n;
        if (bytes_compare(change.lower, change.upper) < 0)
            TRY(modify_changes_add(&b->changes, &w->env, &change));
    }
    return OK;
}

static err_t build_partition(struct builder *b, struct work *w, struct bytes pk,
                             const struct existing_rows *existing)
{
    const struct modify *m = w->modify;
    bool whole = m->kind == MODIFY_DELETE && m->regular.count == 0 && m->statics.count == 0;
    if (whole && m->where->ck_count == 0)
        return build_deletions(b, w, pk);
    if (w->slices_count)
        return build_deletions(b, w, pk);
    bool rows = m->kind == MODIFY_INSERT || m->regular.count || whole;
    for (size_t i = 0; rows && i < w->cks_count; i++)
        TRY(build_row(b, w, pk, w->cks[i], w->ck_forms ? w->ck_forms[i] : BYTES_NULL,
                      existing ? modify_existing_row(existing, w->cks[i]) : BYTES_NULL));
    /* Once for each row that is named, so that lists and counters grow as often: as in Cassandra */
    size_t times = w->cks_count ? w->cks_count : 1;
    for (size_t i = 0; m->statics.count && i < times; i++)
        TRY(build_row(b, w, pk, BYTES_NULL, BYTES_NULL,
                      existing ? existing->static_body : BYTES_NULL));
    return OK;
}

static err_t build_work(struct modify_run *r, struct builder *b, struct work *w)
{
    b->cells.arena = w->env.arena;
    b->cells.env = &w->env;
    b->cells.timestamp = w->timestamp;
    b->cells.ttl = w->ttl;
    b->cells.context = &w->context;
    b->logs |= w->modify->table->options.changes.enabled;
    bool reads = needs_read(w->modify);
    for (size_t i = 0; i < w->keys_count; i++)
        TRY(build_partition(b, w, w->keys[i], reads ? &r->answers[w->reads_first + i] : NULL));
    return OK;
}

err_t modify_build(struct modify_run *r, struct built_mutation **out, size_t *count)
{
    struct builder b = {0};
    for (size_t i = 0; i < r->works_count; i++)
        TRY(build_work(r, &b, &r->works[i]));
    TRY(modify_merge(&b.changes, r->env, out, count));
    for (size_t i = 0; r->env->guard && i < *count; i++)
        TRY(r->env->guard->write(r->env->guard, r->env, (*out)[i].table, (*out)[i].bytes));
    if (__builtin_expect(b.logs, 0))
        TRY(modify_log(r, *out, *count));
    if (r->batch == MODIFY_ALONE)
        return OK;
    struct modify **modifies = arena_array(r->env->arena, struct modify *, r->works_count + 1);
    for (size_t i = 0; i < r->works_count; i++)
        modifies[i] = (struct modify *)r->works[i].modify;
    modify_warn_gc_grace(modifies, r->works_count, r->batch, r->env);
    return modify_check_batch_size(*out, *count, r->batch, r->env);
}
