/* Operations as bytes: see workload.h. */
#include "tools/stress/workload.h"

enum { GENERATION_DIGITS = 4, GENERATIONS = 1 << 24, GENERATION_VALUE_MIN = 8 };

/* --- Statements ------------------------------------------------------------------------------- */

static bool is_factor(const char *text)
{
    return strspn(text, "0123456789") == strlen(text);
}

void workload_put_create_keyspace(const struct stress_options *o, struct buf *out)
{
    buf_printf(out, "CREATE KEYSPACE IF NOT EXISTS %s WITH replication = ", o->keyspace);
    if (is_factor(o->replication))
        buf_printf(out, "{'class': 'SimpleStrategy', 'replication_factor': %s}", o->replication);
    else
        buf_put_str(out, o->replication);
}

static void put_table(const struct stress_options *o, struct buf *out)
{
    buf_printf(out, "%s.%s", o->keyspace, o->table);
}

/* "v0, v1", each behind text. */
static void put_columns(const struct stress_options *o, struct buf *out)
{
    for (uint64_t i = 0; i < o->columns; i++)
        buf_printf(out, "%sv%llu", i ? ", " : "", (unsigned long long)i);
}

void workload_put_create_table(const struct stress_options *o, struct buf *out)
{
    buf_put_str(out, "CREATE TABLE IF NOT EXISTS ");
    put_table(o, out);
    buf_put_str(out, o->rows > 1 ? " (k bigint, c bigint" : " (k bigint");
    for (uint64_t i = 0; i < o->columns; i++)
        buf_printf(out, ", v%llu %s", (unsigned long long)i,
                   stress_has_counters(o)         ? "counter"
                   : o->value_type == STRESS_TEXT ? "text"
                                                  : "blob");
    buf_put_str(out, o->rows > 1 ? ", PRIMARY KEY (k, c))" : ", PRIMARY KEY (k))");
    if (o->with)
        buf_printf(out, " WITH %s", o->with);
}

void workload_put_drop(const struct stress_options *o, struct buf *out)
{
    buf_printf(out, "DROP KEYSPACE IF EXISTS %s", o->keyspace);
}

bool workload_uses(const struct stress_options *o, enum statement s)
{
    switch (o->command) {
    case STRESS_WRITE:
    case STRESS_COUNTER_WRITE:
    case STRESS_LWT:
    case STRESS_OVERWRITE: return s == STATEMENT_WRITE;
    case STRESS_COUNTER_READ:
    case STRESS_READ: return s == STATEMENT_READ;
    case STRESS_MIXED: return s == STATEMENT_WRITE || s == STATEMENT_READ;
    case STRESS_SLICE: return s == STATEMENT_SLICE;
    case STRESS_SCAN: return s == STATEMENT_SCAN;
    case STRESS_COUNT: return s == STATEMENT_COUNT;
    default: return false;
    }
}

/* What restricts a scan or a count. */
static void put_where_walk(const struct stress_options *o, struct buf *out)
{
    if (o->partition != UINT64_MAX)
        buf_put_str(out, " WHERE k = ?");
    else if (o->ranges > 1)
        buf_put_str(out, " WHERE token(k) >= ? AND token(k) <= ?");
}

/* An UPDATE names its values before the key. */
static bool is_update(const struct stress_options *o)
{
    return o->command == STRESS_LWT || o->command == STRESS_COUNTER_WRITE;
}

static void put_update(const struct stress_options *o, struct buf *out)
{
    buf_put_str(out, "UPDATE ");
    put_table(o, out);
    for (uint64_t i = 0; i < o->columns; i++) {
        buf_printf(out, "%s v%llu = ", i ? "," : " SET", (unsigned long long)i);
        if (stress_has_counters(o))
            buf_printf(out, "v%llu + ", (unsigned long long)i);
        buf_u8(out, '?');
    }
    buf_put_str(out, o->rows > 1 ? " WHERE k = ? AND c = ?" : " WHERE k = ?");
    if (o->command == STRESS_LWT)
        buf_put_str(out, " IF EXISTS");
}

void workload_put_statement(const struct stress_options *o, enum statement s, struct buf *out)
{
    bool clustered = o->rows > 1;
    switch (s) {
    case STATEMENT_WRITE:
        if (is_update(o)) {
            put_update(o, out);
            break;
        }
        buf_put_str(out, "INSERT INTO ");
        put_table(o, out);
        buf_put_str(out, clustered ? " (k, c, " : " (k, ");
        put_columns(o, out);
        buf_put_str(out, clustered ? ") VALUES (?, ?" : ") VALUES (?");
        for (uint64_t i = 0; i < o->columns; i++)
            buf_put_str(out, ", ?");
        buf_put_str(out, o->conditional ? ") IF NOT EXISTS" : ")");
        break;
    case STATEMENT_READ:
    case STATEMENT_SLICE:
    case STATEMENT_SCAN:
        buf_put_str(out, s == STATEMENT_READ    ? "SELECT "
                         : s == STATEMENT_SLICE ? "SELECT c, "
                         : clustered            ? "SELECT k, c, "
                                                : "SELECT k, ");
        put_columns(o, out);
        buf_put_str(out, " FROM ");
        put_table(o, out);
        if (s == STATEMENT_READ)
            buf_put_str(out, clustered ? " WHERE k = ? AND c = ?" : " WHERE k = ?");
        else if (s == STATEMENT_SLICE)
            buf_printf(out, " WHERE k = ? AND c >= ? LIMIT %llu",
                       (unsigned long long)o->slice_rows);
        else
            put_where_walk(o, out);
        break;
    default:
        buf_put_str(out, "SELECT COUNT(*) FROM ");
        put_table(o, out);
        put_where_walk(o, out);
    }
}

static uint16_t values_count(const struct stress_options *o, enum statement s)
{
    bool clustered = o->rows > 1;
    switch (s) {
    case STATEMENT_WRITE: return (uint16_t)(o->columns + (clustered ? 2 : 1));
    case STATEMENT_READ: return clustered ? 2 : 1;
    case STATEMENT_SLICE: return 2;
    default: return o->partition != UINT64_MAX ? 1 : o->ranges > 1 ? 2 : 0;
    }
}

err_t workload_prepared(const struct stress_options *o, enum statement s, uint8_t version,
                        const struct response *r, struct prepared *out, struct fail *fail)
{
    uint16_t count = values_count(o, s);
    if (r->opcode != OPCODE_RESULT || r->kind != RESULT_PREPARED ||
        r->metadata.columns_count != count || r->prepared_id.n > 64 || r->result_metadata_id.n > 64)
        return fail_set(fail, ERR_PROTOCOL, "the answer to PREPARE is not what was asked for");
    struct buf b = {.p = out->front, .cap = sizeof out->front};
    wire_put_short_bytes(&b, r->prepared_id);
    if (version >= 5)
        wire_put_short_bytes(&b, r->result_metadata_id);
    buf_be16(&b, (uint16_t)o->consistency);
    uint32_t flags = (count ? QUERY_VALUES : 0) | (s == STATEMENT_WRITE ? 0 : QUERY_SKIP_METADATA) |
                     (s == STATEMENT_SCAN ? QUERY_PAGE_SIZE : 0);
    out->flags_at = (uint16_t)b.n;
    out->flags_bytes = version >= 5 ? 4 : 1;
    if (version >= 5)
        buf_be32(&b, flags);
    else
        buf_u8(&b, (uint8_t)flags);
    if (count)
        buf_be16(&b, count);
    out->front_bytes = (uint16_t)b.n;
    return OK;
}

/* --- Operations ------------------------------------------------------------------------------- */

uint64_t workload_units(const struct stress_options *o)
{
    return o->command == STRESS_SCAN || o->command == STRESS_COUNT ? o->ranges : 1;
}

static uint32_t generation_of(const struct stress_options *o, uint64_t index)
{
    return 1 + (uint32_t)(mix64(mix64(index ^ 0x6e65777665727369u) ^ o->seed) % (GENERATIONS - 1));
}

struct operation workload_operation(const struct stress_options *o, uint64_t index)
{
    struct operation op = {.statement = STATEMENT_READ};
    const struct distribution *d = &o->distribution;
    uint64_t dice = mix64(mix64(index ^ 0x726f77736f666b79u) ^ o->seed);
    if (o->command == STRESS_SCAN || o->command == STRESS_COUNT) {
        op.statement = o->command == STRESS_SCAN ? STATEMENT_SCAN : STATEMENT_COUNT;
        op.range = index % o->ranges;
        op.key = o->partition;
        return op;
    }
    if (d->kind == DISTRIBUTION_SEQUENTIAL) { /* all rows of a partition, then the next one's */
        op.key = o->keys.first + distribution_pick(d, index / o->rows);
        op.row = index % o->rows;
    } else {
        op.key = o->keys.first + distribution_pick(d, index);
        op.row = d->kind == DISTRIBUTION_SERIES ? d->first_row + index / d->items % o->rows
                                                : scale64(dice, o->rows);
    }
    switch (o->command) {
    case STRESS_WRITE:
    case STRESS_COUNTER_WRITE: op.statement = STATEMENT_WRITE; break;
    case STRESS_LWT:
    case STRESS_OVERWRITE: op.statement = STATEMENT_WRITE; break;
    case STRESS_MIXED:
        if (mix64(dice) % (o->ratio.reads + o->ratio.writes) >= o->ratio.reads)
            op.statement = STATEMENT_WRITE;
        break;
    case STRESS_SLICE:
        op.statement = STATEMENT_SLICE;
        op.row = scale64(dice, o->rows - o->slice_rows + 1);
        break;
    default: break;
    }
    if (op.statement == STATEMENT_WRITE && o->command != STRESS_WRITE)
        op.generation = generation_of(o, index);
    return op;
}

bool workload_key(const struct operation *op, const struct stress_options *o, uint8_t key[8])
{
    if (op->statement >= STATEMENT_SCAN && o->partition == UINT64_MAX)
        return false;
    store_be64(key, op->key);
    return true;
}

/* --- Values ----------------------------------------------------------------------------------- */

static uint64_t value_seed(uint64_t key, uint64_t row, uint64_t column)
{
    return mix64(mix64(key * 0x9e3779b97f4a7c15u + row) + column);
}

static size_t value_bytes(const struct stress_options *o, uint64_t seed)
{
    const struct stress_span *s = &o->value_size;
    return (size_t)(s->first == s->last ? s->first
                                        : s->first + scale64(seed, s->last - s->first + 1));
}

/* Fills p[0 … n). Text: each byte one of '0' … 'o', which is ASCII. */
static void value_fill(uint8_t *p, size_t n, uint64_t seed, uint32_t generation, bool text)
{
    uint64_t x = seed ^ ((uint64_t)generation << 40);
    size_t i = 0;
    while (i < n) {
        x = x * 6364136223846793005u + 1442695040888963407u;
        uint64_t word = x ^ (x >> 29);
        if (text)
            word = (word & 0x3f3f3f3f3f3f3f3fu) + 0x3030303030303030u;
        size_t part = n - i < 8 ? n - i : 8;
        if (part == 8)
            store_le64(p + i, word);
        else
            memcpy(p + i, &word, part);
        i += part;
    }
    /* The generation stands in front of the value, so that a reader can tell which one it holds. */
    if (n >= GENERATION_VALUE_MIN)
        for (int d = 0; d < GENERATION_DIGITS; d++)
            p[d] = (uint8_t)('0' + (generation >> (6 * d) & 63));
}

void workload_put_value(const struct stress_options *o, uint64_t key, uint64_t row, uint64_t column,
                        uint32_t generation, struct buf *out)
{
    uint64_t seed = value_seed(key, row, column);
    size_t n = value_bytes(o, seed);
    uint8_t *p = buf_extend(out, 4 + n);
    store_be32(p, (uint32_t)n);
    value_fill(p + 4, n, seed, n < GENERATION_VALUE_MIN ? 0 : generation,
               o->value_type == STRESS_TEXT);
}

static void put_bigint(struct buf *out, uint64_t v)
{
    uint8_t *p = buf_extend(out, 12);
    store_be32(p, 8);
    store_be64(p + 4, v);
}

/* The first token of range i of n: i × 2^64 / n above the least. */
static uint64_t range_first(uint64_t i, uint64_t n)
{
    return (uint64_t)(((unsigned __int128)i << 64) / n) ^ (1ull << 63);
}

static void put_new_values(const struct stress_options *o, const struct operation *op,
                           struct buf *out)
{
    for (uint64_t i = 0; i < o->columns; i++)
        if (o->command == STRESS_COUNTER_WRITE)
            put_bigint(out, 1);
        else
            workload_put_value(o, op->key, op->row, i, op->generation, out);
}

void workload_put_execute(const struct stress_options *o, const struct prepared *p,
                          const struct operation *op, struct bytes paging_state, struct buf *out)
{
    size_t at = out->n;
    buf_put(out, p->front, p->front_bytes);
    switch (op->statement) {
    case STATEMENT_WRITE:
    case STATEMENT_READ:
    case STATEMENT_SLICE:
        if (is_update(o))
            put_new_values(o, op, out);
        put_bigint(out, op->key);
        if (o->rows > 1 || op->statement == STATEMENT_SLICE)
            put_bigint(out, op->row);
        if (op->statement == STATEMENT_WRITE && !is_update(o))
            put_new_values(o, op, out);
        return;
    default: break;
    }
    if (o->partition != UINT64_MAX)
        put_bigint(out, op->key);
    else if (o->ranges > 1) {
        put_bigint(out, range_first(op->range, o->ranges));
        put_bigint(out, op->range + 1 == o->ranges ? (uint64_t)INT64_MAX
                                                   : range_first(op->range + 1, o->ranges) - 1);
    }
    if (op->statement == STATEMENT_SCAN)
        buf_be32(out, (uint32_t)o->page_size);
    if (!bytes_is_null(paging_state)) {
        out->p[at + p->flags_at + p->flags_bytes - 1] |= QUERY_PAGING_STATE;
        wire_put_bytes(out, paging_state);
    }
}

/* --- Answers ---------------------------------------------------------------------------------- */

err_t workload_read_rows(const struct envelope *e, struct bytes body, struct arena *a,
                         struct rows_answer *out, struct fail *fail)
{
    enum { EXTRAS = ENVELOPE_TRACING | ENVELOPE_WARNING | ENVELOPE_PAYLOAD };
    struct cur c = cur_of(body);
    *out = (struct rows_answer){0};
    if (e->opcode == OPCODE_RESULT && !(e->flags & EXTRAS) && cur_be32(&c) == RESULT_ROWS) {
        uint32_t flags = cur_be32(&c);
        out->columns = cur_be32(&c);
        if (flags & METADATA_HAS_MORE_PAGES)
            out->paging_state = wire_bytes(&c);
        if ((flags & METADATA_NO_METADATA) && !(flags & METADATA_CHANGED)) {
            out->count = cur_be32(&c);
            out->cells = c;
            if (cur_ok(&c))
                return OK;
            return fail_set(fail, ERR_PROTOCOL, "a ROWS result that ends too early");
        }
    }
    struct response r;
    TRY(response_decode(e, body, a, &r, fail));
    if (r.opcode != OPCODE_RESULT || r.kind != RESULT_ROWS)
        return fail_set(fail, ERR_PROTOCOL, "the answer to a SELECT has no rows");
    *out = (struct rows_answer){.count = r.rows_count,
                                .columns = r.metadata.columns_count,
                                .paging_state = r.metadata.paging_state,
                                .cells = r.rows};
    return OK;
}

static bool value_right(const struct stress_options *o, struct bytes v, uint64_t key, uint64_t row,
                        uint64_t column, struct buf *scratch)
{
    uint32_t generation = 0;
    if (bytes_is_null(v))
        return false;
    if (v.n >= GENERATION_VALUE_MIN)
        for (int d = 0; d < GENERATION_DIGITS; d++) {
            uint32_t digit = (uint32_t)v.p[d] - '0';
            if (digit > 63)
                return false;
            generation |= digit << (6 * d);
        }
    scratch->n = 0;
    workload_put_value(o, key, row, column, generation, scratch);
    return bytes_equal(bytes_skip(buf_bytes(scratch), 4), v);
}

/* A bigint cell in first … first + count - 1. */
static bool read_bigint(struct cur *c, uint64_t first, uint64_t count, uint64_t *out)
{
    struct bytes v = wire_bytes(c);
    if (bytes_is_null(v) || v.n != 8)
        return false;
    *out = load_be64(v.p);
    return *out - first < count;
}

static bool row_right(const struct stress_options *o, const struct operation *op, uint64_t nth,
                      struct cur *c, struct buf *scratch)
{
    uint64_t key = op->key, row = op->row;
    bool right = true;
    if (op->statement == STATEMENT_SCAN) {
        uint64_t items = o->keys.last - o->keys.first + 1;
        right = read_bigint(c, o->keys.first, items, &key);
        right = right && (op->key == UINT64_MAX || key == op->key);
        if (o->rows > 1)
            right = read_bigint(c, 0, o->rows, &row) && right;
    } else if (op->statement == STATEMENT_SLICE)
        right = read_bigint(c, op->row + nth, 1, &row);
    for (uint64_t i = 0; i < o->columns; i++) {
        struct bytes v = wire_bytes(c);
        right = right && (stress_has_counters(o) ? !bytes_is_null(v) && v.n == 8
                                                 : value_right(o, v, key, row, i, scratch));
    }
    return right && cur_ok(c);
}

void workload_check(const struct stress_options *o, const struct operation *op,
                    const struct rows_answer *rows, struct buf *scratch, struct check *out)
{
    struct cur c = rows->cells;
    out->rows += rows->count;
    if (op->statement == STATEMENT_COUNT) {
        struct bytes v = wire_bytes(&c);
        if (rows->count == 1 && !bytes_is_null(v) && v.n == 8)
            out->total += load_be64(v.p);
        else
            out->wrong++;
        return;
    }
    if (op->statement != STATEMENT_SCAN) {
        uint64_t wanted = op->statement == STATEMENT_SLICE ? o->slice_rows : 1;
        if (rows->count < wanted)
            out->missing += wanted - rows->count;
        else
            out->wrong += rows->count - wanted;
    }
    for (uint64_t i = 0; i < rows->count; i++) {
        if (!row_right(o, op, i, &c, scratch))
            out->wrong++;
        if (!cur_ok(&c)) { /* the rest is not there at all */
            out->wrong += rows->count - i - 1;
            return;
        }
    }
}
