/* Guardrails on what an execution asks for or writes: see guardrails.h. What a conditional update
 * writes is judged by its bound values, as it is built elsewhere, after a vote. */
#include "server/session/guardrails.h"

#include "cql/data/mutation.h"
#include "cql/schema/index.h"
#include "cql/types/value.h"
#include "server/session/rates.h"
#include "server/session/session_priv.h"

#include <string.h>

/* --- Reads ------------------------------------------------------------------------------------ */

err_t guardrails_read(struct request *r, const struct read_command *c, int32_t page_size)
{
    const struct statement *s = r->statement;
    struct bytes level = bytes_str(consistency_name((enum consistency)r->consistency));
    struct select_shape shape = select_shape(s);
    if (!guardrails_hold(r) || s->table->is_virtual || s->table->is_system)
        return OK;
    TRY(guardrails_values(r, GUARD_READ_LEVELS, &level, 1));
    if (page_size > 0)
        TRY(guardrails_bound(r, GUARD_PAGE_SIZE, s->table->name, page_size));
    if (shape.keys_in)
        TRY(guardrails_bound(r, GUARD_PARTITION_KEYS_IN_SELECT, s->table->name,
                             (int64_t)c->keys_count));
    if (shape.keys_in)
        TRY(guardrails_bound(r, GUARD_IN_SELECT_CARTESIAN_PRODUCT, bytes_str("partition key"),
                             (int64_t)c->keys_count));
    if (shape.clusterings_in)
        TRY(guardrails_bound(r, GUARD_IN_SELECT_CARTESIAN_PRODUCT, bytes_str("clustering key"),
                             (int64_t)c->slices_count));
    bool is_one = r->consistency == CL_ONE || r->consistency == CL_LOCAL_ONE;
    if (shape.values_filtered > 1 && !is_one)
        TRY(guardrails_flag(r, GUARD_INTERSECT_FILTERING, BYTES_NULL));
    return shape.uses_index && c->is_range
               ? guardrails_flag(r, GUARD_UNRESTRICTED_INDEX, BYTES_NULL)
               : OK;
}

static void put_grouped(struct buf *out, int64_t n)
{
    if (n >= 1000) {
        put_grouped(out, n / 1000);
        buf_printf(out, ",%03d", (int)(n % 1000));
    } else {
        buf_printf(out, "%d", (int)n);
    }
}

void read_put_range(const struct read_command *c, struct buf *out)
{
    buf_printf(out, "token range: %c%lld, %lld%c", c->start_inclusive ? '[' : '(',
               (long long)c->start.value, (long long)c->end.value, c->end_exclusive ? ')' : ']');
}

static struct bytes size_text(struct request *r, const struct read_command *c, const char *kind,
                              int64_t threshold)
{
    const struct table *t = r->statement->table;
    struct buf out = buf_in(&r->arena);
    buf_printf(&out, "Read on table %.*s.%.*s has exceeded the size %s threshold of ",
               BYTES_FMT(t->keyspace), BYTES_FMT(t->name), kind);
    put_grouped(&out, threshold);
    buf_put_str(&out, " bytes with ");
    if (c->is_range) {
        read_put_range(c, &out);
        return buf_bytes(&out);
    }
    buf_put_str(&out, c->keys_count == 1 ? "token: " : "tokens: [");
    for (size_t i = 0; i < c->keys_count; i++)
        buf_printf(&out, "%s%lld", i ? ", " : "", (long long)token_of_key(c->keys[i]).value);
    if (c->keys_count != 1)
        buf_u8(&out, ']');
    return buf_bytes(&out);
}

/* Of what drivers know of failures, this node itself is the one that failed. */
static err_t refuse_rows(struct request *r, struct bytes text)
{
    struct fail_replica *self = arena_new(&r->arena, struct fail_replica);
    struct bytes address = r->host->address;
    self->address_bytes = (uint8_t)(address.n <= sizeof self->address ? address.n : 0);
    if (self->address_bytes)
        memcpy(self->address, address.p, self->address_bytes);
    self->reason = FAILURE_READ_SIZE;
    value_put(&r->warnings, text);
    r->fail.consistency = r->consistency;
    r->fail.required = r->fail.failures_count = 1;
    r->fail.failures = self;
    r->fail.data_present = true;
    return fail_set(&r->fail, ERR_READ_FAILURE, "%.*s", BYTES_FMT(text));
}

err_t guardrails_rows(struct request *r, const struct read_command *c)
{
    const struct guardrails *g = r->host->access->guardrails;
    int64_t bytes = (int64_t)r->rows.n;
    if (c == NULL || r->statement->table->is_virtual)
        return OK;
    if (g->rows_fail && bytes > g->rows_fail)
        return refuse_rows(r, size_text(r, c, "failure", g->rows_fail));
    if (g->rows_warn && bytes > g->rows_warn)
        value_put(&r->warnings, size_text(r, c, "warning", g->rows_warn));
    return OK;
}

/* --- What replicas gave ----------------------------------------------------------------------- */

/* As Cassandra's WarningsSnapshot says it; of the query that it renders, the part that tells
 * where. */
static struct bytes bytes_text(struct request *r, size_t nodes, const char *did, const char *option)
{
    const struct read_command *c = r->run ? select_command(r->run) : NULL;
    const struct table *t = r->statement->table;
    struct buf text = buf_in(&r->arena);
    buf_printf(&text, "%zu nodes loaded over %llu bytes and %s query SELECT * FROM %.*s.%.*s",
               nodes, (unsigned long long)coord_read_rows_bytes(r->read), did,
               BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (c && !c->is_range && c->keys_count == 1)
        buf_printf(&text, "; token %lld", (long long)token_of_key(c->keys[0]).value);
    buf_printf(&text, " (see %s)", option);
    return buf_bytes(&text);
}

void guardrails_warn_of_bytes(struct request *r)
{
    const struct coord_limits *l = r->host->coord.limits;
    if (__builtin_expect(l && l->read_bytes_warn > 0, 0) &&
        coord_read_rows_bytes(r->read) > (uint64_t)l->read_bytes_warn)
        value_put(&r->warnings, bytes_text(r, 1, "issued local read size warnings for",
                                           "local_read_size_warn_threshold"));
}

void guardrails_tell_of_bytes(struct request *r)
{
    size_t nodes = 0;
    for (int32_t i = 0; i < r->fail.failures_count; i++)
        nodes += r->fail.failures[i].reason == FAILURE_READ_SIZE;
    if (nodes == 0 || r->read == NULL || r->statement == NULL || r->statement->table == NULL)
        return;
    r->fail.message = bytes_text(r, nodes, "aborted the", "local_read_size_fail_threshold");
    value_put(&r->warnings, r->fail.message);
}

/* --- Writes ----------------------------------------------------------------------------------- */

/* What a mutation brings of one column. */
struct sum {
    const struct column *column;
    int64_t count, bytes;
};

static err_t end_column(struct request *r, struct sum *s)
{
    if (s->column && type_is_collection(s->column->type)) {
        TRY(guardrails_bound(r, GUARD_ITEMS_PER_COLLECTION, s->column->name, s->count));
        TRY(guardrails_bound(r, GUARD_COLLECTION_SIZE, s->column->name, s->bytes));
    }
    *s = (struct sum){0};
    return OK;
}

/* True if a column has a SAI index whose terms may be long. */
static bool has_terms(const struct table *t, const struct column *c)
{
    bool may_be_long =
        c->type->id == TYPE_TEXT || c->type->id == TYPE_ASCII || c->type->params_count != 0;
    for (size_t i = 0; may_be_long && i < t->indexes_count; i++)
        if (t->indexes[i].column_id == c->id && t->indexes[i].engine == INDEX_SAI)
            return true;
    return false;
}

static err_t check_term(struct request *r, const struct table *t, const struct column *c,
                        struct bytes value)
{
    bool is_frozen = c->type->params_count && !type_is_multicell(c->type);
    enum guardrail_bound bound = c->type->id == TYPE_VECTOR ? GUARD_SAI_VECTOR_TERM_SIZE
                                 : is_frozen                ? GUARD_SAI_FROZEN_TERM_SIZE
                                                            : GUARD_SAI_STRING_TERM_SIZE;
    return has_terms(t, c) ? guardrails_bound(r, bound, c->name, (int64_t)value.n) : OK;
}

static bool any_has_terms(const struct table *t)
{
    for (size_t i = 0; t->indexes_count && i < t->columns_count; i++)
        if (has_terms(t, &t->columns[i]))
            return true;
    return false;
}

static err_t check_body(struct request *r, const struct table *t, struct bytes body, bool is_timed)
{
    struct row row;
    struct cell cell;
    struct sum sum = {0};
    TRY(row_decode(body, &row));
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &cell)) {
        const struct column *c = table_column_by_id(t, cell.column_id);
        if (c == NULL || cell.flags & CELL_COMPLEX_DELETION)
            continue;
        if (is_timed) {
            TRY(guardrails_bound(r, GUARD_MAXIMUM_TIMESTAMP, t->name, cell.timestamp));
            TRY(guardrails_bound(r, GUARD_MINIMUM_TIMESTAMP, t->name, cell.timestamp));
            is_timed = false;
        }
        if (c != sum.column)
            TRY(end_column(r, &sum));
        size_t path = c->type->id == TYPE_LIST ? sizeof(struct uuid) : cell.path.n;
        if (cell.path.n == 0 || path < cell.value.n)
            path = cell.value.n;
        TRY(guardrails_bound(r, GUARD_COLUMN_VALUE_SIZE, c->name, (int64_t)path));
        TRY(check_term(r, t, c, cell.value));
        bool is_whole = !type_is_multicell(c->type) && cell.value.n >= 4;
        sum.column = c;
        sum.count += is_whole ? load_be32(cell.value.p) : 1;
        sum.bytes += (int64_t)(cell.path.n + cell.value.n);
    }
    return end_column(r, &sum);
}

/* Of all its replicas, live or not. Who writes much is warned every half hour. */
static err_t check_disks(struct request *r, const struct table *t, struct token token)
{
    const struct view *v = r->host->coord.view;
    struct session_uses *uses = r->host->access->uses;
    struct replicas all;
    enum disk_usage worst = DISK_UNKNOWN;
    replicas_of(&r->host->coord, t->ks, token, &all);
    for (uint16_t i = 0; i < all.count; i++)
        if (v->members[all.nodes[i]].disk > worst)
            worst = v->members[all.nodes[i]].disk;
    if (worst == DISK_FULL)
        return fail_set(&r->fail, ERR_INVALID,
                        "Guardrail replica_disk_usage violated: Write request failed because disk "
                        "usage exceeds failure threshold");
    if (worst == DISK_STUFFED && (uses == NULL || session_uses_warn(uses, r->host->now.mono)))
        value_put(&r->warnings,
                  bytes_str("Guardrail replica_disk_usage violated: Replica disk usage exceeds "
                            "warning threshold"));
    return OK;
}

err_t guardrails_disks(struct request *r, const struct transaction_partition *p)
{
    const struct session_access *a = r->host->access;
    bool holds = r->host->coord.view->has_full_disks && a && a->guardrails && guardrails_hold(r);
    return holds ? check_disks(r, p->table, p->token) : OK;
}

/* exec_env.guard */
static err_t guard_mutation(void *ctx, const struct table *t, struct bytes mutation, bool is_timed)
{
    struct request *r = ctx;
    struct mutation m;
    struct op op;
    const struct guardrails *g = r->host->access->guardrails;
    bool has_full_disks = r->host->coord.view->has_full_disks;
    if ((!g->looks_into_writes && !has_full_disks && !any_has_terms(t)) || !guardrails_hold(r))
        return OK;
    TRY(mutation_decode(mutation, &m));
    if (has_full_disks)
        TRY(check_disks(r, t, token_of_key(m.pk)));
    struct cur ops = cur_of(m.ops);
    while (!cur_at_end(&ops)) {
        TRY(op_next(&ops, &op));
        if (op.kind == OP_STATIC_ROW || op.kind == OP_ROW)
            TRY(check_body(r, t, op.body, is_timed));
    }
    return OK;
}

static err_t check_values(struct request *r)
{
    const struct statement *s = r->statement;
    for (uint16_t i = 0; s && i < s->binds_count && i < r->env.values_count; i++) {
        struct bytes value = r->env.values[i];
        const struct type *type = s->binds[i].type;
        const struct column *c = s->table ? table_column(s->table, s->binds[i].name) : NULL;
        TRY(guardrails_bound(r, GUARD_COLUMN_VALUE_SIZE, s->binds[i].name, (int64_t)value.n));
        if (c)
            TRY(check_term(r, s->table, c, value));
        if (!type_is_collection(type) || value.n < 4)
            continue;
        TRY(guardrails_bound(r, GUARD_ITEMS_PER_COLLECTION, s->binds[i].name, load_be32(value.p)));
        TRY(guardrails_bound(r, GUARD_COLLECTION_SIZE, s->binds[i].name, (int64_t)value.n));
    }
    return OK;
}

err_t guardrails_write(struct request *r, uint16_t serial_consistency)
{
    struct bytes levels[] = {
        bytes_str(consistency_name((enum consistency)r->consistency)),
        bytes_str(consistency_name(
            serial_consistency == CL_UNSET ? CL_SERIAL : (enum consistency)serial_consistency))};
    const struct read_command *reads;
    if (r->host->access == NULL || r->host->access->guardrails == NULL)
        return OK;
    if (guardrails_any(r) && guardrails_hold(r)) {
        TRY(guardrails_values(r, GUARD_WRITE_LEVELS, levels, 2));
        if (r->modify && modify_reads(r->modify, &reads))
            TRY(guardrails_flag(r, GUARD_READ_BEFORE_WRITE, BYTES_NULL));
    }
    if (r->modify == NULL)
        return guardrails_hold(r) ? check_values(r) : OK;
    r->env.guard = guard_mutation;
    r->env.guard_ctx = r;
    return OK;
}
