/* See cas_wire.h. */
#include "server/execute/cas_wire.h"

#include "cql/base/md5.h"
#include "cql/item/export.h"
#include "cql/plan/write/round_calls.h"
#include "cql/schema/items.h"
#include "server/execute/checks.h"
#include "server/execute/execute_priv.h"
#include "server/execute/own_statements.h"

/* Of larger rows only the error is told. The client's node then reads them in a round of its
 * own. */
enum { TOLD_ROWS_BYTES_MAX = 1 << 20 };
enum { ARENA_BYTES = 4096, PARTS_MAX = 65535 };
enum { IS_READ = 1, IS_MASKED = 2, HAS_CHECKS = 8, HAS_NOW = 16, HAS_CALLS = 32 };
enum { IS_OF_ITEMS = 64, HAS_RECEIPT = 128 };
enum { STEP_WANTS_IMAGES = 1, STEP_IS_EXPIRY = 2 };
/* A node that does not know imports refuses such a kind. It would ignore a flag. */
enum { KIND_OF_RECORD = 128 };
enum { VALUE_NULL, VALUE_UNSET, VALUE_BYTES };
enum {
    OUTCOME_ANSWER,
    OUTCOME_LATE,
    OUTCOME_REFUSED,
    OUTCOME_WARNED,
    OUTCOME_FAILED,
    OUTCOME_LONG
};
/* The errors of OUTCOME_FAILED, by their numbers there. */
static const err_t failures[] = {ERR_FUNCTION_FAILURE, ERR_READ_SIZE, ERR_TOMBSTONES};
enum { FAILURES = sizeof failures / sizeof *failures };

/* --- Operations ------------------------------------------------------------------------------- */

static void put_value(struct buf *out, struct bytes v)
{
    bool is_unset = bytes_is_unset(v), is_null = bytes_is_null(v);
    buf_varint(out, is_unset ? VALUE_UNSET : is_null ? VALUE_NULL : v.n + VALUE_BYTES);
    if (!is_unset && !is_null)
        buf_put_bytes(out, v);
}

static struct bytes get_value(struct cur *c)
{
    uint64_t kind = cur_varint(c);
    if (kind == VALUE_UNSET)
        return bytes_unset();
    return kind == VALUE_NULL ? BYTES_NULL : cur_take(c, kind - VALUE_BYTES);
}

/* Sums up what must be the same where it is judged, of an operation on transactional tables: its
 * partitions, and the columns that its client is told. Returns false for any other one. */
static bool sum_up(const struct cas_run *run, const struct statement *first, uint8_t sum[16])
{
    const struct transaction_partition *p;
    size_t count = transaction_partitions(run, &p);
    struct buf all = {0};
    if (count == 0 || (count == 1 && !table_is_transactional(p->table)))
        return false;
    for (size_t i = 0; i < count; i++) {
        buf_put(&all, p[i].table->id.b, sizeof p[i].table->id.b);
        buf_varint(&all, p[i].table->incarnation);
        buf_lstr(&all, p[i].key);
    }
    columns_put(&all, first->result, first->result_count, PROTOCOL_VERSION_MAX);
    md5(buf_bytes(&all), sum);
    buf_free(&all);
    return true;
}

static void put_table(struct buf *out, const struct table *t)
{
    buf_put(out, t->id.b, sizeof t->id.b);
    buf_varint(out, t->incarnation);
}

/* Returns NULL if this node does not have that incarnation of the table. */
static const struct table *take_table(const struct execute_host *h, struct cur *in)
{
    struct bytes bytes = cur_take(in, sizeof(struct uuid));
    uint64_t incarnation = cur_varint(in);
    struct uuid id;
    if (!cur_ok(in))
        return NULL;
    memcpy(id.b, bytes.p, sizeof id.b);
    return schema_live_table(h->schema, &id, incarnation);
}

static void put_steps(struct buf *out, const struct item_step *steps, size_t count)
{
    struct buf json = {0};
    buf_varint(out, count);
    for (const struct item_step *s = steps; s < steps + count; s++) {
        put_table(out, s->table);
        buf_u8(out, s->action.import ? KIND_OF_RECORD | s->action.import : (uint8_t)s->action.kind);
        buf_u8(out,
               (s->wants_images ? STEP_WANTS_IMAGES : 0) | (s->is_expiry ? STEP_IS_EXPIRY : 0));
        json.n = 0;
        json_put_canonical(&json, s->action.parameters);
        buf_lstr(out, buf_bytes(&json));
    }
    buf_free(&json);
}

void cas_put(struct buf *out, const struct message_cas *c, struct bytes dc)
{
    const struct modify_part *parts = c->parts;
    const struct exec_env *env = c->env;
    const struct item_step *steps = NULL;
    size_t steps_count = c->run ? items_steps(c->run, &steps) : 0;
    const struct round_calls *calls = parts ? transaction_calls(c->run) : NULL;
    buf_be64(out, (uint64_t)c->token.value);
    buf_u8(out, (uint8_t)((c->run ? 0 : IS_READ) | (steps ? IS_OF_ITEMS : 0) |
                          (env->masks ? IS_MASKED : 0) | (c->has_receipt ? HAS_RECEIPT : 0) |
                          (c->run && env->guard ? HAS_CHECKS : 0) | (calls ? HAS_CALLS : 0) |
                          (env->is_now_given ? HAS_NOW : 0)));
    buf_u8(out, (uint8_t)c->serial);
    buf_u8(out, (uint8_t)c->commit);
    buf_u8(out, env->protocol_version);
    buf_u8(out, (uint8_t)c->batch);
    buf_lstr(out, dc);
    put_table(out, c->table);
    buf_lstr(out, c->key);
    if (c->run == NULL)
        return;
    if (env->guard)
        checks_put(out, checks_of_guard(env->guard));
    if (calls) {
        struct buf record = {0};
        round_calls_put(calls, &record);
        buf_lstr(out, buf_bytes(&record));
        buf_free(&record);
    }
    buf_zigzag(out, env->now_s);
    buf_zigzag(out, env->timestamp_us);
    if (steps) {
        put_steps(out, steps, steps_count);
        if (c->has_receipt)
            buf_put(out, c->receipt.b, sizeof c->receipt.b);
        if (c->attempt)
            buf_u8(out, c->attempt);
        return;
    }
    buf_varint(out, c->parts_count);
    for (size_t i = 0; i < c->parts_count; i++) {
        put_value(out, parts[i].statement->keyspace);
        buf_lstr(out, parts[i].statement->ast->text);
        buf_varint(out, parts[i].values_count);
        for (uint16_t k = 0; k < parts[i].values_count; k++)
            put_value(out, parts[i].values[k]);
    }
    uint8_t sum[16];
    if (sum_up(c->run, parts[0].statement, sum))
        buf_put(out, sum, sizeof sum);
}

/* Drivers prepare their statements on every node, so it is mostly there. */
static err_t find_statement(struct execute_host *h, struct bytes keyspace, struct bytes text,
                            struct message_cas *c, struct statement **out)
{
    uint8_t id[16];
    prepared_id(keyspace, text, id);
    struct prepared *p = map_get(&h->prepared, bytes_of(id, sizeof id));
    if (p == NULL || !bytes_equal(p->text, text) || !prepared_refresh(h, p))
        return statement_compile(text, h->schema, keyspace, h->zones, out, &c->fail) == OK
                   ? OK
                   : ERR_NOT_FOUND; /* it was compiled elsewhere, with another schema */
    *out = statement_ref(p->statement);
    return OK;
}

static err_t take_part(struct execute_host *h, struct cur *in, enum modify_batch batch,
                       struct message_cas *c, struct modify_part *part)
{
    struct bytes keyspace = get_value(in);
    struct bytes text = cur_lstr(in);
    struct statement *s;
    uint64_t count = cur_varint(in);
    if (!cur_ok(in) || count > UINT16_MAX || count > cur_left(in) || bytes_is_unset(keyspace))
        return ERR_CORRUPT;
    TRY(find_statement(h, keyspace, text, c, &s));
    c->statements[c->statements_count++] = s;
    bool is_whole = s->kind == STATEMENT_BATCH || s->kind == STATEMENT_TRANSACTION;
    bool is_part = s->kind == STATEMENT_MODIFY || (is_whole && batch == MODIFY_ALONE);
    if (!is_part || s->counts || s->binds_count != count)
        return ERR_CORRUPT;
    struct bytes *values = arena_array(&c->memory, struct bytes, count + 1);
    for (uint64_t i = 0; i < count; i++)
        values[i] = get_value(in);
    *part = (struct modify_part){s, values, (uint16_t)count};
    return cur_ok(in) ? OK : ERR_CORRUPT;
}

static bool has_partition(const struct message_cas *c)
{
    const struct transaction_partition *p;
    size_t count = transaction_partitions(c->run, &p);
    for (size_t i = 0; i < count; i++)
        if (p[i].table == c->table && bytes_equal(p[i].key, c->key))
            return true;
    return false;
}

static err_t take_update(struct execute_host *h, struct cur *in, enum modify_batch batch,
                         struct exec_env *env, struct message_cas *c)
{
    struct bytes calls = c->takes_rows ? cur_lstr(in) : bytes_str("");
    env->now_s = cur_zigzag(in);
    env->timestamp_us = cur_zigzag(in);
    uint64_t count = cur_varint(in);
    if (!cur_ok(in) || count == 0 || count > PARTS_MAX || count > cur_left(in) ||
        batch > MODIFY_BATCH_UNLOGGED || (batch == MODIFY_ALONE && count > 1))
        return ERR_CORRUPT;
    struct modify_part *parts = arena_array(&c->memory, struct modify_part, count);
    c->statements = arena_array(&c->memory, struct statement *, count);
    for (uint64_t i = 0; i < count; i++)
        TRY(take_part(h, in, batch, c, &parts[i]));
    uint8_t own[16];
    struct bytes sum = cur_take(in, cur_left(in));
    if ((sum.n && sum.n != sizeof own) || (sum.n == 0 && !cas_is_wanted(parts, count)))
        return ERR_CORRUPT;
    env->values = parts[0].values;
    env->values_count = parts[0].values_count;
    if (cas_begin(parts, count, batch, env, calls, &c->run) != OK)
        return ERR_NOT_FOUND;
    size_t own_bytes = sum_up(c->run, parts[0].statement, own) ? sizeof own : 0;
    return has_partition(c) && bytes_equal(sum, bytes_of(own, own_bytes)) ? OK : ERR_NOT_FOUND;
}

static err_t take_action(uint8_t kind, const struct json *parameters, struct arena *a,
                         struct item_step *s, struct fail *fail)
{
    const struct item_table *t = s->table->items;
    if (kind & KIND_OF_RECORD)
        return item_record_read(parameters, item_table_key(t), kind - KIND_OF_RECORD, a, &s->action,
                                fail);
    TRY(item_action_read(kind, parameters, a, &s->action, fail));
    return item_action_bind(&s->action, t->keys, a, fail);
}

/* An error of the action means that the table has other indexes here. */
static err_t take_step(struct execute_host *h, struct cur *in, struct message_cas *c,
                       struct item_step *s)
{
    const struct json *parameters;
    struct json_error error;
    struct statement *statement;
    struct fail fail = {.arena = &c->memory};
    s->table = take_table(h, in);
    uint8_t kind = cur_u8(in), flags = cur_u8(in);
    s->wants_images = flags & STEP_WANTS_IMAGES;
    s->is_expiry = flags & STEP_IS_EXPIRY;
    struct bytes text = cur_lstr(in);
    if (!cur_ok(in) || (kind >= ITEM_ACTION_KINDS && kind < KIND_OF_RECORD) ||
        !json_parse_strict(text, ITEM_REQUEST_VALUES_MAX, &c->memory, &parameters, &error))
        return ERR_CORRUPT;
    if (s->table == NULL || s->table->items == NULL ||
        take_action(kind, parameters, &c->memory, s, &fail) != OK ||
        own_statement_of_action(h, s->table, s->action.kind, &statement, &fail) != OK)
        return ERR_NOT_FOUND;
    s->statement = c->statements[c->statements_count++] = statement_ref(statement);
    return OK;
}

static err_t take_items(struct execute_host *h, struct cur *in, struct exec_env *env,
                        struct message_cas *c)
{
    env->now_s = cur_zigzag(in);
    env->timestamp_us = cur_zigzag(in);
    uint64_t count = cur_varint(in);
    if (!cur_ok(in) || count == 0 || count > TRANSACTION_PARTITIONS_MAX)
        return ERR_CORRUPT;
    struct item_step *steps = arena_array(&c->memory, struct item_step, count);
    c->statements = arena_array(&c->memory, struct statement *, count);
    for (uint64_t i = 0; i < count; i++)
        TRY(take_step(h, in, c, &steps[i]));
    struct bytes receipt = cur_take(in, c->has_receipt ? sizeof c->receipt.b : 0);
    c->attempt = c->has_receipt && !cur_at_end(in) ? cur_u8(in) : 0;
    if (!cur_ok(in) || !cur_at_end(in) || (c->has_receipt && count > 1) ||
        c->attempt > CAS_ATTEMPT_MAX)
        return ERR_CORRUPT;
    if (c->has_receipt)
        memcpy(c->receipt.b, receipt.p, receipt.n);
    return items_begin(steps, count, env, &c->run) == OK && has_partition(c) ? OK : ERR_NOT_FOUND;
}

err_t cas_take(struct execute_host *h, struct bytes b, struct message_cas *c)
{
    arena_init(&c->memory, ARENA_BYTES);
    arena_init(&c->answer, ARENA_BYTES);
    c->fail.arena = &c->memory;
    struct cur in = cur_of(arena_dup(&c->memory, b));
    c->token.value = (int64_t)cur_be64(&in);
    uint8_t flags = cur_u8(&in);
    c->serial = cur_u8(&in);
    c->commit = cur_u8(&in);
    uint8_t version = cur_u8(&in), batch = cur_u8(&in);
    c->dc = cur_lstr(&in);
    c->table = take_table(h, &in);
    c->key = cur_lstr(&in);
    if (!cur_ok(&in) || version < PROTOCOL_VERSION_MIN || version > PROTOCOL_VERSION_MAX ||
        !level_is_serial(c->serial) || c->commit >= CL_COUNT || c->key.n == 0 ||
        c->key.n > MUTATION_PK_MAX || token_of_key(c->key).value != c->token.value)
        return ERR_CORRUPT;
    if (c->table == NULL || table_is_local(c->table))
        return ERR_NOT_FOUND;
    c->schema = schema_ref(h->schema);
    c->version = version;
    c->takes_rows = (flags & HAS_CALLS) != 0;
    c->has_receipt = (flags & HAS_RECEIPT) != 0;
    if (c->has_receipt && (flags & (IS_READ | IS_OF_ITEMS)) != IS_OF_ITEMS)
        return ERR_CORRUPT;
    if (flags & IS_READ)
        return cur_at_end(&in) ? OK : ERR_CORRUPT;
    struct exec_env env = {.now = h->now,
                           .random = &h->random,
                           .timeuuid = &h->timeuuid,
                           .arena = &c->memory,
                           .protocol_version = version,
                           .batch_limits = &h->limits->batches,
                           .function_limits = &h->limits->functions,
                           .is_now_given = (flags & HAS_NOW) != 0,
                           .masks = (flags & IS_MASKED) != 0,
                           .fail = &c->fail};
    if (flags & HAS_CHECKS) {
        struct checks *checks = arena_new(&c->memory, struct checks);
        if (!checks_take(&in, checks))
            return ERR_CORRUPT;
        env.guard = &checks->guard;
        env.batch_limits = &checks->batches;
    }
    return flags & IS_OF_ITEMS ? take_items(h, &in, &env, c)
                               : take_update(h, &in, (enum modify_batch)batch, &env, c);
}

void cas_forget(struct message_cas *c)
{
    for (size_t i = 0; i < c->statements_count; i++)
        statement_unref(c->statements[i]);
    if (c->schema)
        schema_unref(c->schema);
    arena_free(&c->memory);
    arena_free(&c->answer);
}

/* --- Outcomes --------------------------------------------------------------------------------- */

static bool put_failure(struct buf *out, const struct fail *f)
{
    uint8_t number = 0;
    while (number < FAILURES && failures[number] != f->err)
        number++;
    if (number == FAILURES)
        return false;
    buf_u8(out, OUTCOME_FAILED);
    buf_u8(out, number);
    buf_lstr(out, f->message);
    buf_lstr(out, f->keyspace);
    buf_lstr(out, f->name);
    buf_be16(out, f->args_count);
    for (uint16_t i = 0; i < f->args_count; i++)
        buf_lstr(out, f->args[i]);
    return true;
}

static err_t take_failure(struct cur *in, struct fail *f)
{
    uint8_t number = cur_u8(in);
    struct bytes message = cur_lstr(in), keyspace = cur_lstr(in), name = cur_lstr(in);
    uint16_t count = cur_be16(in);
    if (number >= FAILURES || count > cur_left(in))
        return ERR_CORRUPT;
    struct bytes *args = arena_array(f->arena, struct bytes, count + 1u);
    for (uint16_t i = 0; i < count; i++)
        args[i] = arena_dup(f->arena, cur_lstr(in));
    if (!cur_ok(in) || !cur_at_end(in))
        return ERR_CORRUPT;
    f->keyspace = arena_dup(f->arena, keyspace);
    f->name = arena_dup(f->arena, name);
    f->args = args;
    f->args_count = count;
    return fail_set(f, failures[number], "%.*s", BYTES_FMT(message));
}

static bool take_warnings(struct cur *in, struct buf *out)
{
    struct bytes all = cur_lstr(in);
    struct cur each = cur_of(all);
    while (cur_ok(&each) && !cur_at_end(&each))
        (void)cur_take(&each, cur_be32(&each));
    buf_put_bytes(out, all);
    return cur_ok(&each);
}

bool cas_put_outcome(struct buf *out, const struct message_cas *c, err_t err)
{
    const struct cas_verdict *v = &c->verdict;
    /* Only this outcome carries the stage. After a bare error the client's node would run the
     * operation again. */
    if (err == ERR_TIMED_OUT || (err != OK && c->stage != CAS_NOTHING_DONE)) {
        buf_u8(out, OUTCOME_LATE);
        buf_u8(out, (uint8_t)c->stage);
        if (c->contentions)
            buf_be16(out, c->contentions);
        return true;
    }
    if (err == ERR_INVALID && c->fail.err == err) {
        buf_u8(out, OUTCOME_REFUSED);
        buf_put_bytes(out, c->fail.message);
        return true;
    }
    struct bytes rows = err == ERR_LONG_CALLS && c->takes_rows
                            ? round_calls_rows(transaction_calls(c->run))
                            : BYTES_NULL;
    if (!bytes_is_null(rows) && rows.n <= TOLD_ROWS_BYTES_MAX) {
        buf_u8(out, OUTCOME_LONG);
        buf_put_bytes(out, rows);
        return true;
    }
    if (err != OK)
        return c->fail.err == err && put_failure(out, &c->fail);
    struct buf specs = {0};
    bool warns = v->warnings.n > 0;
    columns_put(&specs, v->columns, v->columns_count, c->version);
    buf_u8(out, warns ? OUTCOME_WARNED : OUTCOME_ANSWER);
    if (warns)
        buf_lstr(out, buf_bytes(&v->warnings));
    buf_be16(out, v->columns_count);
    buf_be32(out, v->rows_count);
    buf_lstr(out, buf_bytes(&specs));
    buf_put_bytes(out, buf_bytes(&v->rows));
    buf_free(&specs);
    return true;
}

err_t cas_take_outcome(struct bytes b, struct message_cas *c)
{
    struct cur in = cur_of(b);
    struct cas_verdict *v = &c->verdict;
    uint8_t kind = cur_u8(&in), stage;
    *v = (struct cas_verdict){.warnings = buf_in(&c->answer)};
    switch (kind) {
    case OUTCOME_LATE:
        stage = cur_u8(&in);
        c->contentions = cur_left(&in) ? cur_be16(&in) : 0;
        if (!cur_ok(&in) || stage > CAS_COMMIT_LATE)
            return ERR_CORRUPT;
        c->stage = (enum cas_stage)stage;
        return ERR_TIMED_OUT;
    case OUTCOME_REFUSED: {
        struct bytes why = cur_take(&in, cur_left(&in));
        return fail_set(&c->fail, ERR_INVALID, "%.*s", BYTES_FMT(why));
    }
    case OUTCOME_FAILED: return take_failure(&in, &c->fail);
    case OUTCOME_LONG: {
        struct round_calls *calls = c->run ? transaction_calls(c->run) : NULL;
        return calls && round_calls_take_rows(calls, cur_take(&in, cur_left(&in))) ? ERR_LONG_CALLS
                                                                                   : ERR_CORRUPT;
    }
    case OUTCOME_WARNED:
        if (!take_warnings(&in, &v->warnings))
            return ERR_CORRUPT;
        break;
    case OUTCOME_ANSWER: break;
    default: return ERR_CORRUPT;
    }
    v->columns_count = cur_be16(&in);
    v->rows_count = cur_be32(&in);
    c->specs = arena_dup(&c->answer, cur_lstr(&in));
    v->rows = buf_in(&c->answer);
    buf_put_bytes(&v->rows, cur_take(&in, cur_left(&in)));
    return cur_ok(&in) ? OK : ERR_CORRUPT;
}
