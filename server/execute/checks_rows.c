/* The checks of what an execution has read and built: see checks.h. They use nothing but their
 * thresholds and the exec_env, so they run on any shard of any node. */
#include "server/execute/checks.h"

#include "cql/data/mutation.h"
#include "cql/plan/mask.h"
#include "cql/plan/read/select.h"
#include "cql/schema/index.h"
#include "cql/types/value.h"

/* --- Reads ------------------------------------------------------------------------------------ */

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

static struct bytes answer_text(const struct table *t, const struct read_command *c,
                                int64_t threshold, bool fails, struct arena *a)
{
    struct buf out = buf_in(a);
    buf_printf(&out, "Read on table %.*s.%.*s has exceeded the size %s threshold of ",
               BYTES_FMT(t->keyspace), BYTES_FMT(t->name), fails ? "failure" : "warning");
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

/* As Cassandra's WarningsSnapshot says it; of the query that it renders, the part that tells
 * where. */
struct bytes checks_bytes_text(const struct table *t, const struct read_command *c, size_t nodes,
                               uint64_t bytes, bool fails, struct arena *a)
{
    struct buf text = buf_in(a);
    buf_printf(&text, "%zu nodes loaded over %llu bytes and %s query SELECT * FROM %.*s.%.*s",
               nodes, (unsigned long long)bytes,
               fails ? "aborted the" : "issued local read size warnings for",
               BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (c && !c->is_range && c->keys_count == 1)
        buf_printf(&text, "; token %lld", (long long)token_of_key(c->keys[0]).value);
    buf_printf(&text, " (see local_read_size_%s_threshold)", fails ? "fail" : "warn");
    return buf_bytes(&text);
}

/* As Cassandra says it: of several partitions the one with the most is named. */
static struct bytes tombstones_text(const struct read_extent *x, bool fails, struct arena *a)
{
    struct buf text = buf_in(a);
    buf_printf(&text, "Read %u live rows and %llu tombstone cells for query ", x->rows,
               (unsigned long long)x->tombstones);
    select_put_text(x->run, x->token, &text);
    buf_printf(&text, " (see tombstone_%s_threshold)", fails ? "failure" : "warn");
    return buf_bytes(&text);
}

static bool exceeds(const struct guardrail_thresholds *t, uint64_t value, bool *fails)
{
    *fails = t->fail > 0 && value > (uint64_t)t->fail;
    return *fails || (t->warn > 0 && value > (uint64_t)t->warn);
}

static err_t tell(struct exec_env *env, err_t err, bool fails, struct bytes text)
{
    if (fails)
        return fail_set(env->fail, err, "%.*s", BYTES_FMT(text));
    value_put(env->warnings, text);
    return OK;
}

/* exec_guard.read */
static err_t check_read(const struct exec_guard *g, struct exec_env *env,
                        const struct read_extent *x)
{
    const struct guardrail_thresholds *all = checks_of_guard(g)->thresholds,
                                      *answer = &all[CHECKED_ANSWER_BYTES];
    const struct read_command *c = select_asked(x->run);
    const struct table *t = x->statement->table;
    struct arena *a = env->arena;
    bool fails;
    if (t->kind != TABLE_KIND_VIRTUAL && exceeds(answer, x->answer_bytes, &fails))
        TRY(tell(env, ERR_READ_SIZE, fails,
                 answer_text(t, c, fails ? answer->fail : answer->warn, fails, a)));
    if (exceeds(&all[CHECKED_TOMBSTONES], x->tombstones, &fails))
        TRY(tell(env, ERR_TOMBSTONES, fails, tombstones_text(x, fails, a)));
    if (exceeds(&all[CHECKED_READ_BYTES], x->read_bytes, &fails))
        TRY(tell(env, ERR_READ_SIZE, fails, checks_bytes_text(t, c, 1, x->read_bytes, fails, a)));
    return OK;
}

/* --- Writes ----------------------------------------------------------------------------------- */

/* A mutation being checked. */
struct written {
    const struct checks *checks;
    struct exec_env *env;
    const struct table *table;
    /* What it has of the column at hand. */
    const struct column *column;
    int64_t items, bytes;
};

static err_t check(const struct written *w, enum checked what, int64_t value)
{
    static const enum guardrail_bound bounds[CHECKED_OF_WRITES] = {
        [CHECKED_VALUE_BYTES] = GUARD_COLUMN_VALUE_SIZE,
        [CHECKED_COLLECTION_ITEMS] = GUARD_ITEMS_PER_COLLECTION,
        [CHECKED_COLLECTION_BYTES] = GUARD_COLLECTION_SIZE,
        [CHECKED_STRING_TERM_BYTES] = GUARD_SAI_STRING_TERM_SIZE,
        [CHECKED_FROZEN_TERM_BYTES] = GUARD_SAI_FROZEN_TERM_SIZE,
        [CHECKED_VECTOR_TERM_BYTES] = GUARD_SAI_VECTOR_TERM_SIZE,
    };
    const struct guardrail_thresholds *t = &w->checks->thresholds[what];
    bool fails;
    if (!exceeds(t, (uint64_t)value, &fails))
        return OK;
    /* The value may have been computed from the stored one. */
    struct guardrail_blanks b = {.what = w->column->name,
                                 .value = value,
                                 .threshold = fails ? t->fail : t->warn,
                                 .warns = !fails,
                                 .is_masked = mask_hides(w->column, w->env)};
    return tell(w->env, ERR_INVALID, fails, guardrails_text(bounds[what], &b, w->env->arena));
}

static err_t end_column(struct written *w)
{
    if (w->column && type_is_collection(w->column->type)) {
        TRY(check(w, CHECKED_COLLECTION_ITEMS, w->items));
        TRY(check(w, CHECKED_COLLECTION_BYTES, w->bytes));
    }
    w->column = NULL;
    w->items = w->bytes = 0;
    return OK;
}

static bool may_be_long(const struct type *t)
{
    return t->id == TYPE_TEXT || t->id == TYPE_ASCII || t->params_count != 0;
}

bool checks_has_terms(const struct table *t)
{
    for (size_t i = 0; i < t->indexes_count; i++) {
        const struct column *c = table_column_by_id(t, t->indexes[i].column_id);
        if (t->indexes[i].engine == INDEX_SAI && c && may_be_long(c->type))
            return true;
    }
    return false;
}

static err_t check_term(const struct written *w, struct bytes value)
{
    const struct table *t = w->table;
    const struct type *type = w->column->type;
    bool is_frozen = type->params_count && !type_is_multicell(type);
    enum checked what = type->id == TYPE_VECTOR ? CHECKED_VECTOR_TERM_BYTES
                        : is_frozen             ? CHECKED_FROZEN_TERM_BYTES
                                                : CHECKED_STRING_TERM_BYTES;
    for (size_t i = 0; may_be_long(type) && i < t->indexes_count; i++)
        if (t->indexes[i].column_id == w->column->id && t->indexes[i].engine == INDEX_SAI)
            return check(w, what, (int64_t)value.n);
    return OK;
}

static err_t check_body(struct written *w, struct bytes body)
{
    struct row row;
    struct cell cell;
    TRY(row_decode(body, &row));
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &cell)) {
        const struct column *c = table_column_by_id(w->table, cell.column_id);
        if (c == NULL || cell.flags & CELL_COMPLEX_DELETION)
            continue;
        if (c != w->column)
            TRY(end_column(w));
        w->column = c;
        size_t path = c->type->id == TYPE_LIST ? sizeof(struct uuid) : cell.path.n;
        if (cell.path.n == 0 || path < cell.value.n)
            path = cell.value.n;
        TRY(check(w, CHECKED_VALUE_BYTES, (int64_t)path));
        TRY(check_term(w, cell.value));
        bool is_whole = !type_is_multicell(c->type) && cell.value.n >= 4;
        w->items += is_whole ? load_be32(cell.value.p) : 1;
        w->bytes += (int64_t)(cell.path.n + cell.value.n);
    }
    return end_column(w);
}

/* exec_guard.write */
static err_t check_mutation(const struct exec_guard *g, struct exec_env *env, const struct table *t,
                            struct bytes mutation)
{
    struct written w = {.checks = checks_of_guard(g), .env = env, .table = t};
    struct mutation m;
    struct op op;
    TRY(mutation_decode(mutation, &m));
    struct cur ops = cur_of(m.ops);
    while (!cur_at_end(&ops)) {
        TRY(op_next(&ops, &op));
        if (op.kind == OP_STATIC_ROW || op.kind == OP_ROW)
            TRY(check_body(&w, op.body));
    }
    return OK;
}

struct checks checks_none(void)
{
    return (struct checks){.guard = {.read = check_read, .write = check_mutation}};
}

/* --- For another node ------------------------------------------------------------------------- */

void checks_put(struct buf *out, const struct checks *c)
{
    for (int i = 0; i < CHECKED_COUNT; i++) {
        buf_zigzag(out, c->thresholds[i].warn);
        buf_zigzag(out, c->thresholds[i].fail);
    }
    buf_zigzag(out, c->batches.bytes_warn);
    buf_zigzag(out, c->batches.bytes_max);
    buf_zigzag(out, c->batches.unlogged_partitions_warn);
}

bool checks_take(struct cur *in, struct checks *out)
{
    *out = checks_none();
    for (int i = 0; i < CHECKED_COUNT; i++) {
        out->thresholds[i].warn = cur_zigzag(in);
        out->thresholds[i].fail = cur_zigzag(in);
    }
    out->batches.bytes_warn = cur_zigzag(in);
    out->batches.bytes_max = cur_zigzag(in);
    out->batches.unlogged_partitions_warn = cur_zigzag(in);
    return cur_ok(in) && out->batches.bytes_warn >= 0; /* a size is reduced by it */
}
