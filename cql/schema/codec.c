/* The schema as flat bytes: what a node keeps on disk and sends to others. The records of a
 * snapshot (shared_list.h) have their part of it ready.
 *
 *     schema   = version(1) epoch next_slot { keyspace }          each record and field body has its length in front
 *     keyspace = { tag length body }
 *
 * An even tag is optional: who does not know it keeps its bytes (`extra`) and writes them again. An
 * odd tag is mandatory: who does not know it refuses the whole. Built-in keyspaces are not written,
 * but for the replication of those that are replicated, as users may alter that, and for the tables
 * that were truncated. Bytes may come from anywhere, so decode checks everything that
 * schema_finish() and the look-ups rely on, and reports ERR_CORRUPT. */
#include "cql/base/map.h"
#include "cql/schema/index.h"
#include "cql/schema/options/replication_priv.h"

#define FORMAT_VERSION 1
#define NAME_BYTES_MAX 65535
#define FIELDS_MAX     32768

enum {
    KS_NAME = 1,
    KS_REPLICATION = 3,
    KS_FLAGS = 5,
    KS_TYPE = 7,
    KS_TABLE = 9,
    KS_ASKED = 11,
    KS_VOTES = 13, /* of the replication in force, then of the one asked for */
    KS_VIEW = 15,
    KS_FUNCTION = 17,
    KS_AGGREGATE = 19,
    KS_TRUNCATED = 21, /* a built-in table, and its incarnation */
    KS_NOTES = 23,
    KS_SPARES = 25
};
enum {
    TABLE_NAME = 1,
    TABLE_ID = 3,
    TABLE_STORAGE = 5,
    TABLE_FLAGS = 7,
    TABLE_COLUMN = 9,
    TABLE_DROPPED = 11,
    TABLE_NEXT_COLUMN_ID = 13,
    TABLE_OPTIONS = 15,
    TABLE_INDEX = 17,
    TABLE_MASKS = 19,
    TABLE_NOTES = 21
};
enum { FLAG_DURABLE_WRITES = 1 };
/* STATICS_IN_ROWS is about storage: it is no part of the version. */
enum { FLAG_COUNTER = 1, FLAG_COMPACT = 2, FLAG_STATICS_IN_ROWS = 4 };
enum { CODE_EMPTY = 0xF0, CODE_VECTOR = 0xF1, CODE_CUSTOM = 0xF2 };

/* On disk a type is its protocol id; those without one have a code of ours. */
static uint8_t code_of(enum type_id id)
{
    switch (id) {
    case TYPE_EMPTY: return CODE_EMPTY;
    case TYPE_VECTOR: return CODE_VECTOR;
    case TYPE_CUSTOM: return CODE_CUSTOM;
    default: break;
    }
    static const uint8_t codes[] = {
#define X(name, cql, protocol_id, length, class_name) [TYPE_##name] = protocol_id,
#include "cql/types/types.def"
#undef X
    };
    return codes[id];
}

static bool type_of_code(uint8_t code, enum type_id *id)
{
    for (int i = 0; i < TYPE_COUNT; i++)
        if (code_of((enum type_id)i) == code) {
            *id = (enum type_id)i;
            return true;
        }
    return false;
}

static void put_type(struct buf *b, const struct type *t)
{
    buf_u8(b, code_of(t->id));
    buf_u8(b, t->frozen);
    switch (t->id) {
    case TYPE_LIST:
    case TYPE_SET:
    case TYPE_MAP: break;
    case TYPE_VECTOR: buf_varint(b, t->dimension); break;
    case TYPE_TUPLE: buf_varint(b, t->params_count); break;
    case TYPE_UDT:
        buf_lstr(b, t->keyspace);
        buf_lstr(b, t->name);
        buf_varint(b, t->params_count);
        for (size_t i = 0; i < t->params_count; i++)
            buf_lstr(b, t->field_names[i]);
        break;
    case TYPE_CUSTOM: buf_lstr(b, t->name); return;
    default: return;
    }
    for (size_t i = 0; i < t->params_count; i++)
        put_type(b, t->params[i]);
}

/* A field whose body was built in *body, which is emptied. */
static void put_field(struct buf *b, uint64_t tag, struct buf *body)
{
    buf_varint(b, tag);
    buf_lstr(b, buf_bytes(body));
    body->n = 0;
}

static void put_bytes_field(struct buf *b, uint64_t tag, struct bytes v)
{
    buf_varint(b, tag);
    buf_lstr(b, v);
}

static void put_int_field(struct buf *b, uint64_t tag, int64_t v)
{
    buf_varint(b, tag);
    size_t at = b->n;
    buf_u8(b, 0);
    buf_zigzag(b, v);
    b->p[at] = (uint8_t)(b->n - at - 1);
}

static void put_double_field(struct buf *b, uint64_t tag, double v)
{
    uint64_t bits;
    memcpy(&bits, &v, sizeof bits);
    buf_varint(b, tag);
    buf_u8(b, sizeof bits);
    buf_be64(b, bits);
}

static void put_map(struct buf *b, const struct option_map *m)
{
    buf_varint(b, m->count);
    for (size_t i = 0; i < m->count; i++) {
        buf_lstr(b, m->items[i].key);
        buf_lstr(b, m->items[i].value);
    }
}

static void put_map_field(struct buf *b, uint64_t tag, const struct option_map *m)
{
    struct buf body = {0};
    put_map(&body, m);
    put_field(b, tag, &body);
    buf_free(&body);
}

/* Every table option: X(tag, kind, member). All are optional: one that is absent has Cassandra's
 * default. */
#define TABLE_OPTIONS_LIST(X)               \
    X(2, bytes, additional_write_policy)    \
    X(4, int, allow_auto_snapshot)          \
    X(6, int, incremental_backups)          \
    X(8, int, cdc)                          \
    X(10, double, bloom_filter_fp_chance)   \
    X(12, double, crc_check_chance)         \
    X(14, map, caching)                     \
    X(16, map, compaction)                  \
    X(18, map, compression)                 \
    X(20, map, extensions)                  \
    X(22, bytes, comment)                   \
    X(24, bytes, memtable)                  \
    X(26, bytes, read_repair)               \
    X(28, bytes, speculative_retry)         \
    X(30, int, default_time_to_live)        \
    X(32, int, gc_grace_seconds)            \
    X(34, int, memtable_flush_period_in_ms) \
    X(36, int, min_index_interval)          \
    X(38, int, max_index_interval)

#define put_int_option(b, tag, v)    put_int_field(b, tag, v)
#define put_double_option(b, tag, v) put_double_field(b, tag, v)
#define put_bytes_option(b, tag, v)  put_bytes_field(b, tag, v)
#define put_map_option(b, tag, v)    put_map_field(b, tag, &(v))

static void put_options(struct buf *b, const struct table_options *o)
{
#define X(tag, kind, member) put_##kind##_option(b, tag, o->member);
    TABLE_OPTIONS_LIST(X)
#undef X
}

static void put_column(struct buf *b, const struct column *c)
{
    buf_lstr(b, c->name);
    buf_u8(b, (uint8_t)c->kind);
    buf_u8(b, c->desc);
    buf_varint(b, c->position);
    buf_varint(b, c->id);
    put_type(b, c->type);
}

static void put_dropped(struct buf *b, const struct dropped_column *d)
{
    buf_lstr(b, d->name);
    buf_u8(b, (uint8_t)d->kind);
    buf_zigzag(b, d->dropped_us);
    buf_varint(b, d->id);
    put_type(b, d->type);
}

static void put_index(struct buf *b, const struct index *x)
{
    buf_lstr(b, x->name);
    buf_u8(b, x->is_custom);
    put_map(b, &x->options);
}

static void put_table(struct buf *b, const struct table *t)
{
    struct buf body = {0};
    put_bytes_field(b, TABLE_NAME, t->name);
    put_bytes_field(b, TABLE_ID, bytes_of(t->id.b, sizeof t->id.b));
    buf_varint(&body, t->slot);
    buf_varint(&body, t->incarnation);
    for (size_t i = 0; i < t->lists_count; i++)
        buf_varint(&body, t->indexes[i].slot);
    put_field(b, TABLE_STORAGE, &body);
    buf_varint(&body, (t->is_counter ? FLAG_COUNTER : 0) | (t->is_compact ? FLAG_COMPACT : 0) |
                          (t->statics_in_rows ? FLAG_STATICS_IN_ROWS : 0));
    put_field(b, TABLE_FLAGS, &body);
    buf_varint(&body, t->next_column_id);
    put_field(b, TABLE_NEXT_COLUMN_ID, &body);
    for (size_t i = 0; i < t->columns_count; i++) {
        put_column(&body, &t->columns[i]);
        put_field(b, TABLE_COLUMN, &body);
    }
    for (size_t i = 0; i < t->dropped_count; i++) {
        put_dropped(&body, &t->dropped[i]);
        put_field(b, TABLE_DROPPED, &body);
    }
    put_options(&body, &t->options);
    put_field(b, TABLE_OPTIONS, &body);
    for (size_t i = 0; i < t->lists_count; i++) {
        put_index(&body, &t->indexes[i]);
        put_field(b, TABLE_INDEX, &body);
    }
    if (t->has_masks) {
        masks_encode(t, &body);
        put_field(b, TABLE_MASKS, &body);
    }
    if (t->notes.count)
        put_map_field(b, TABLE_NOTES, &t->notes);
    buf_put_bytes(b, t->extra);
    buf_free(&body);
}

bool schema_keyspace_is_encoded(const struct keyspace *ks)
{
    return !ks->is_system || ks->replication.class != REPLICATION_LOCAL;
}

void schema_encode_keyspace(const struct keyspace *ks, struct buf *out)
{
    struct buf body = {0};
    put_bytes_field(out, KS_NAME, ks->name);
    put_map_field(out, KS_REPLICATION, &ks->replication.options);
    /* Not at the end: the splice of a patch that brings it would begin behind the record. */
    if (ks->asked.options.count)
        put_map_field(out, KS_ASKED, &ks->asked.options);
    if (ks->spares_epoch) {
        buf_varint(&body, ks->spares_epoch);
        put_field(out, KS_SPARES, &body);
    }
    if (ks->replication.votes.count + ks->asked.votes.count) {
        put_map(&body, &ks->replication.votes);
        put_map(&body, &ks->asked.votes);
        put_field(out, KS_VOTES, &body);
    }
    if (ks->notes.count)
        put_map_field(out, KS_NOTES, &ks->notes);
    buf_varint(&body, ks->durable_writes ? FLAG_DURABLE_WRITES : 0);
    put_field(out, KS_FLAGS, &body);
    buf_free(&body);
}

void schema_encode_type(const struct user_type *ut, struct buf *out)
{
    struct buf body = {0};
    buf_lstr(&body, ut->name);
    put_type(&body, ut->type);
    if (ut->notes.count)
        put_map(&body, &ut->notes);
    put_field(out, KS_TYPE, &body);
    buf_free(&body);
}

void schema_encode_function(const struct user_function *f, struct buf *out)
{
    struct buf body = {0};
    user_function_encode(f, &body);
    put_field(out, f->is_aggregate ? KS_AGGREGATE : KS_FUNCTION, &body);
    buf_free(&body);
}

void schema_encode_view(const struct mview *v, struct buf *out)
{
    struct buf body = {0};
    mview_encode(v, &body);
    put_field(out, KS_VIEW, &body);
    buf_free(&body);
}

void schema_put_options(struct buf *out, const struct table_options *o)
{
    put_options(out, o);
}

void schema_put_type(struct buf *out, const struct type *t)
{
    put_type(out, t);
}

void schema_encode_table(const struct table *t, struct buf *out)
{
    struct buf body = {0};
    put_table(&body, t);
    put_field(out, KS_TABLE, &body);
    buf_free(&body);
}

void schema_encode_truncated(const struct table *t, struct buf *out)
{
    struct buf body = {0};
    buf_lstr(&body, t->name);
    buf_varint(&body, t->incarnation);
    put_field(out, KS_TRUNCATED, &body);
    buf_free(&body);
}

void schema_encode_header(uint64_t epoch, uint64_t next_slot, struct buf *out)
{
    buf_u8(out, FORMAT_VERSION);
    buf_varint(out, epoch);
    buf_varint(out, next_slot);
}

void schema_encode(const struct schema *s, struct buf *out)
{
    const struct keyspace *ks;
    const struct schema_record *r;
    schema_encode_header(s->epoch, s->next_slot, out);
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));) {
        struct shared_range all = schema_range(s, ks->name, RECORD_KEYSPACE, RECORD_END);
        if (!schema_keyspace_is_encoded(ks))
            continue;
        size_t n = shared_extent(all).n;
        buf_reserve(out, n + 10);
        buf_varint(out, n);
        while ((r = shared_next(&all)))
            buf_put_bytes(out, r->field);
    }
}

/* --- Text: what the version is of ------------------------------------------------------------- */

/* The next field of a record; false at its end. */
static bool next_field(struct cur *c, uint64_t *tag, struct bytes *body, bool *bad)
{
    if (cur_at_end(c))
        return false;
    *tag = cur_varint(c);
    *body = cur_lstr(c);
    *bad = !cur_ok(c);
    return !*bad;
}

void schema_put_text_of_table(struct bytes field, struct buf *out)
{
    struct cur c = cur_of(field);
    uint64_t tag = cur_varint(&c);
    struct bytes body = cur_lstr(&c);
    bool bad;
    struct buf text = {0};
    buf_reserve(&text, body.n);
    c = cur_of(body);
    for (const uint8_t *at = c.p; next_field(&c, &tag, &body, &bad); at = c.p) {
        if (tag == TABLE_STORAGE)
            continue;
        if (tag == TABLE_FLAGS) { /* the rest is as it is */
            put_bytes_field(&text, tag, bytes_of(&(uint8_t){body.p[0] & ~FLAG_STATICS_IN_ROWS}, 1));
            buf_put(&text, c.p, cur_left(&c));
            break;
        }
        buf_put(&text, at, (size_t)(c.p - at));
    }
    put_field(out, KS_TABLE, &text);
    buf_free(&text);
}

/* --- Reading --------------------------------------------------------------------------------- */

struct reader {
    struct schema *s;
    struct arena *a; /* of what is read, until it is sealed */
    struct fail *fail;
};

static err_t corrupt(struct reader *r, const char *what)
{
    return fail_set(r->fail, ERR_CORRUPT, "The schema does not decode: %s", what);
}

static err_t read_name(struct reader *r, struct cur *c, struct bytes *out)
{
    struct bytes name = cur_lstr(c);
    if (!cur_ok(c) || name.n == 0 || name.n > NAME_BYTES_MAX)
        return corrupt(r, "bad name");
    *out = arena_dup(r->a, name);
    return OK;
}

static err_t read_type(struct reader *r, struct cur *c, unsigned depth, const struct type **out);

static err_t read_params(struct reader *r, struct cur *c, unsigned depth, size_t count,
                         const struct type ***out)
{
    /* Each type takes two bytes at least, so the count is bounded by what is there. */
    if (count == 0 || count > FIELDS_MAX || count > cur_left(c))
        return corrupt(r, "bad number of types");
    *out = arena_array(r->a, const struct type *, count);
    for (size_t i = 0; i < count; i++)
        TRY(read_type(r, c, depth + 1, &(*out)[i]));
    return OK;
}

static err_t read_udt(struct reader *r, struct cur *c, unsigned depth, bool frozen,
                      const struct type **out)
{
    struct bytes keyspace, name;
    TRY(read_name(r, c, &keyspace));
    TRY(read_name(r, c, &name));
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || count == 0 || count > FIELDS_MAX || count > cur_left(c))
        return corrupt(r, "bad user type");
    struct bytes *names = arena_array(r->a, struct bytes, count);
    for (size_t i = 0; i < count; i++)
        TRY(read_name(r, c, &names[i]));
    const struct type **params;
    TRY(read_params(r, c, depth, (size_t)count, &params));
    *out = type_udt(r->a, keyspace, name, names, params, (uint16_t)count, frozen);
    return OK;
}

static err_t read_type(struct reader *r, struct cur *c, unsigned depth, const struct type **out)
{
    if (depth > TYPE_DEPTH_MAX)
        return corrupt(r, "types nest too deep");
    uint8_t code = cur_u8(c);
    uint8_t frozen = cur_u8(c);
    enum type_id id;
    if (!cur_ok(c) || frozen > 1 || !type_of_code(code, &id))
        return corrupt(r, "unknown type");
    const struct type **params;
    switch (id) {
    case TYPE_LIST:
    case TYPE_SET:
        TRY(read_params(r, c, depth, 1, &params));
        *out = (id == TYPE_LIST ? type_list : type_set)(r->a, params[0], frozen);
        return OK;
    case TYPE_MAP:
        TRY(read_params(r, c, depth, 2, &params));
        *out = type_map(r->a, params[0], params[1], frozen);
        return OK;
    case TYPE_TUPLE: {
        uint64_t count = cur_varint(c);
        if (!cur_ok(c) || count > FIELDS_MAX)
            return corrupt(r, "bad tuple");
        TRY(read_params(r, c, depth, (size_t)count, &params));
        *out = type_tuple(r->a, params, (uint16_t)count);
        return OK;
    }
    case TYPE_VECTOR: {
        uint64_t dimension = cur_varint(c);
        if (!cur_ok(c) || dimension == 0 || dimension > INT32_MAX)
            return corrupt(r, "bad vector");
        TRY(read_params(r, c, depth, 1, &params));
        *out = type_vector(r->a, params[0], (uint32_t)dimension);
        return OK;
    }
    case TYPE_UDT: return read_udt(r, c, depth, frozen, out);
    case TYPE_CUSTOM: {
        struct type *t = arena_new(r->a, struct type);
        t->id = TYPE_CUSTOM;
        TRY(read_name(r, c, &t->name));
        *out = t;
        return OK;
    }
    default: *out = type_native(id); return OK;
    }
}

err_t schema_read_type(struct cur *c, struct arena *a, const struct type **out, struct fail *fail)
{
    return read_type(&(struct reader){.a = a, .fail = fail}, c, 0, out);
}

static err_t take_map(struct reader *r, struct cur *c, struct option_map *out)
{
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || count > cur_left(c))
        return corrupt(r, "bad map of options");
    *out = (struct option_map){arena_array(r->a, struct option_pair, count), (size_t)count};
    for (size_t i = 0; i < count; i++) {
        struct bytes key = cur_lstr(c), value = cur_lstr(c);
        if (!cur_ok(c))
            return corrupt(r, "bad map of options");
        if (i > 0 && bytes_compare(out->items[i - 1].key, key) >= 0)
            return corrupt(r, "map of options is not sorted");
        out->items[i] = (struct option_pair){arena_dup(r->a, key), arena_dup(r->a, value)};
    }
    return OK;
}

static err_t read_map(struct reader *r, struct bytes body, struct option_map *out)
{
    struct cur c = cur_of(body);
    TRY(take_map(r, &c, out));
    return cur_at_end(&c) ? OK : corrupt(r, "bad map of options");
}

/* Keeps a field that this version does not know, if it may be unknown. */
static err_t unknown_field(struct reader *r, uint64_t tag, struct bytes body, struct buf *extra)
{
    if (tag & 1)
        return corrupt(r, "a field of a newer version that must be understood");
    if (extra->arena == NULL)
        *extra = buf_in(r->a);
    buf_varint(extra, tag);
    buf_lstr(extra, body);
    return OK;
}

static err_t read_int(struct reader *r, struct bytes body, int64_t min, int64_t max, int64_t *out)
{
    struct cur c = cur_of(body);
    *out = cur_zigzag(&c);
    if (!cur_ok(&c) || !cur_at_end(&c) || *out < min || *out > max)
        return corrupt(r, "bad number in table options");
    return OK;
}

static err_t read_int_option(struct reader *r, struct bytes body, int32_t *out)
{
    int64_t v;
    TRY(read_int(r, body, INT32_MIN, INT32_MAX, &v));
    *out = (int32_t)v;
    return OK;
}

static err_t read_bool_option(struct reader *r, struct bytes body, bool *out)
{
    int64_t v;
    TRY(read_int(r, body, 0, 1, &v));
    *out = v != 0;
    return OK;
}

static err_t read_double_option(struct reader *r, struct bytes body, double *out)
{
    if (body.n != 8)
        return corrupt(r, "bad number in table options");
    uint64_t bits = load_be64(body.p);
    memcpy(out, &bits, sizeof *out);
    return OK;
}

static err_t read_bytes_option(struct reader *r, struct bytes body, struct bytes *out)
{
    *out = arena_dup(r->a, body);
    return OK;
}

#define read_int_or_bool(r, body, out) \
    _Generic((out), bool *: read_bool_option, int32_t *: read_int_option)(r, body, out)
#define read_option_int(r, body, out)    read_int_or_bool(r, body, out)
#define read_option_double(r, body, out) read_double_option(r, body, out)
#define read_option_bytes(r, body, out)  read_bytes_option(r, body, out)
#define read_option_map(r, body, out)    read_map(r, body, out)

static err_t read_options(struct reader *r, struct bytes record, struct table_options *o)
{
    struct cur c = cur_of(record);
    uint64_t tag;
    struct bytes body;
    bool bad = false;
    while (next_field(&c, &tag, &body, &bad)) {
        switch (tag) {
#define X(number, kind, member) \
    case number: TRY(read_option_##kind(r, body, &o->member)); break;
            TABLE_OPTIONS_LIST(X)
#undef X
        default:
            if (tag & 1)
                return corrupt(r, "an option of a newer version that must be understood");
        }
    }
    return bad ? corrupt(r, "bad table options") : OK;
}

err_t schema_read_options(struct bytes b, struct arena *a, struct table_options *out,
                          struct fail *fail)
{
    *out = table_options_default(a);
    return read_options(&(struct reader){.a = a, .fail = fail}, b, out);
}

static err_t read_column(struct reader *r, struct table *t, struct bytes body)
{
    struct cur c = cur_of(body);
    struct column *column = &t->columns[t->columns_count];
    TRY(read_name(r, &c, &column->name));
    uint8_t kind = cur_u8(&c), desc = cur_u8(&c);
    uint64_t position = cur_varint(&c), id = cur_varint(&c);
    if (!cur_ok(&c) || kind > COLUMN_REGULAR || desc > 1 || position > UINT16_MAX ||
        id > UINT32_MAX)
        return corrupt(r, "bad column");
    column->kind = (enum column_kind)kind;
    column->desc = desc;
    column->position = (uint16_t)position;
    column->id = (uint32_t)id;
    TRY(read_type(r, &c, 0, &column->type));
    if (!cur_at_end(&c))
        return corrupt(r, "bad column");
    t->columns_count++;
    return OK;
}

static err_t read_dropped(struct reader *r, struct table *t, struct bytes body)
{
    struct cur c = cur_of(body);
    struct dropped_column *d = &t->dropped[t->dropped_count];
    TRY(read_name(r, &c, &d->name));
    uint8_t kind = cur_u8(&c);
    d->dropped_us = cur_zigzag(&c);
    uint64_t id = cur_varint(&c);
    if (!cur_ok(&c) || kind > COLUMN_REGULAR || id > UINT32_MAX)
        return corrupt(r, "bad dropped column");
    d->kind = (enum column_kind)kind;
    d->id = (uint32_t)id;
    TRY(read_type(r, &c, 0, &d->type));
    if (!cur_at_end(&c))
        return corrupt(r, "bad dropped column");
    t->dropped_count++;
    return OK;
}

static err_t read_index(struct reader *r, struct table *t, struct bytes body)
{
    struct cur c = cur_of(body);
    struct index *x = &t->indexes[t->lists_count];
    TRY(read_name(r, &c, &x->name));
    uint8_t is_custom = cur_u8(&c);
    if (!cur_ok(&c) || is_custom > 1)
        return corrupt(r, "bad index");
    x->is_custom = is_custom;
    TRY(read_map(r, bytes_of(c.p, cur_left(&c)), &x->options));
    t->lists_count++;
    return OK;
}

/* Their slots stand with that of the table, in the same order. */
static err_t check_indexes(struct reader *r, struct table *t, struct cur slots)
{
    for (size_t i = 0; i < t->lists_count; i++) {
        struct index *x = &t->indexes[i];
        uint64_t slot = cur_varint(&slots);
        if (!cur_ok(&slots) || slot < SCHEMA_SLOT_USER_FIRST || slot >= r->s->next_slot)
            return corrupt(r, "bad slot of an index");
        x->slot = (uint32_t)slot;
        if (!index_read(t, x))
            return corrupt(r, "an index of a kind that is not known");
        bool of_view = x->engine == INDEX_VIEW, after_views = i > t->indexes_count;
        if ((i > 0 && of_view == after_views &&
             bytes_compare(t->indexes[i - 1].name, x->name) >= 0) ||
            (after_views && !of_view))
            return corrupt(r, "indexes are not in order");
        t->indexes_count += !of_view;
    }
    return OK;
}

/* What schema_finish() and every user of a table relies on. */
static err_t check_table(struct reader *r, struct table *t)
{
    if (t->name.n == 0)
        return corrupt(r, "table without a name");
    if (t->next_column_id > SCHEMA_COLUMN_ID_MAX)
        return corrupt(r, "too many columns");
    if (t->slot < SCHEMA_SLOT_USER_FIRST || t->slot >= r->s->next_slot)
        return corrupt(r, "bad slot");
    uint16_t pk = 0, ck = 0;
    uint8_t *seen = arena_array(r->a, uint8_t, (size_t)t->next_column_id + 1);
    struct map names = {0};
    err_t err = OK;
    for (size_t i = 0; i < t->columns_count && err == OK; i++) {
        const struct column *c = &t->columns[i];
        if (c->id == 0 || c->id >= t->next_column_id || seen[c->id]++)
            err = corrupt(r, "column ids are not unique");
        else if (map_put(&names, c->name, t))
            err = corrupt(r, "two columns of one name");
        pk += c->kind == COLUMN_PARTITION_KEY;
        ck += c->kind == COLUMN_CLUSTERING;
    }
    map_free(&names);
    TRY(err);
    if (pk == 0)
        return corrupt(r, "table without a partition key");
    uint8_t *positions = arena_array(r->a, uint8_t, (size_t)pk + ck);
    for (size_t i = 0; i < t->columns_count; i++) {
        const struct column *c = &t->columns[i];
        if (c->kind > COLUMN_CLUSTERING)
            continue;
        size_t count = c->kind == COLUMN_PARTITION_KEY ? pk : ck;
        if (c->position >= count ||
            positions[(c->kind == COLUMN_CLUSTERING ? pk : 0) + c->position]++)
            return corrupt(r, "positions of key columns");
        if (type_is_multicell(c->type))
            return corrupt(r, "a key column of several cells");
    }
    return OK;
}

/* How many fields of the tag a record has. */
static size_t count_fields(struct bytes record, uint64_t wanted)
{
    struct cur c = cur_of(record);
    uint64_t tag;
    struct bytes body;
    bool bad;
    size_t count = 0;
    while (next_field(&c, &tag, &body, &bad))
        count += tag == wanted;
    return count;
}

/* What stands behind the table's own slot and incarnation. */
static struct cur index_slots(struct bytes record)
{
    struct cur c = cur_of(record), found = cur_of(BYTES_NULL);
    uint64_t tag;
    struct bytes body;
    bool bad;
    while (next_field(&c, &tag, &body, &bad)) {
        if (tag != TABLE_STORAGE)
            continue;
        found = cur_of(body);
        cur_varint(&found);
        cur_varint(&found);
    }
    return found;
}

static err_t read_table_field(struct reader *r, struct table *t, uint64_t tag, struct bytes body,
                              struct buf *extra)
{
    struct cur c = cur_of(body);
    switch (tag) {
    case TABLE_NAME:
        if (body.n == 0 || body.n > NAME_BYTES_MAX)
            return corrupt(r, "bad name");
        t->name = arena_dup(r->a, body);
        return OK;
    case TABLE_ID:
        if (body.n != sizeof t->id.b)
            return corrupt(r, "bad table id");
        memcpy(t->id.b, body.p, sizeof t->id.b);
        return OK;
    case TABLE_STORAGE: {
        uint64_t slot = cur_varint(&c);
        t->incarnation = cur_varint(&c);
        if (!cur_ok(&c) || slot > UINT32_MAX)
            return corrupt(r, "bad slot");
        t->slot = (uint32_t)slot;
        return OK;
    }
    case TABLE_FLAGS: {
        uint64_t flags = cur_varint(&c);
        if (!cur_ok(&c) || flags & ~(uint64_t)(FLAG_COUNTER | FLAG_COMPACT | FLAG_STATICS_IN_ROWS))
            return corrupt(r, "bad table flags");
        t->is_counter = flags & FLAG_COUNTER;
        t->is_compact = flags & FLAG_COMPACT;
        t->statics_in_rows = flags & FLAG_STATICS_IN_ROWS;
        return OK;
    }
    case TABLE_NEXT_COLUMN_ID: {
        uint64_t id = cur_varint(&c);
        if (!cur_ok(&c) || id > SCHEMA_COLUMN_ID_MAX)
            return corrupt(r, "bad column id");
        t->next_column_id = (uint32_t)id;
        return OK;
    }
    case TABLE_COLUMN: return read_column(r, t, body);
    case TABLE_DROPPED: return read_dropped(r, t, body);
    case TABLE_OPTIONS: return read_options(r, body, &t->options);
    case TABLE_INDEX: return read_index(r, t, body);
    case TABLE_NOTES: return read_map(r, body, &t->notes);
    case TABLE_MASKS: return masks_decode(body, r->a, t, r->fail);
    default: return unknown_field(r, tag, body, extra);
    }
}

static err_t read_table(struct reader *r, const struct keyspace *ks, struct bytes record)
{
    struct table *t = arena_new(r->a, struct table);
    t->keyspace = ks->name;
    t->options = table_options_default(r->a);
    size_t columns_count = count_fields(record, TABLE_COLUMN);
    if (columns_count >= UINT16_MAX)
        return corrupt(r, "too many columns");
    t->columns = arena_array(r->a, struct column, columns_count);
    t->dropped = arena_array(r->a, struct dropped_column, count_fields(record, TABLE_DROPPED));
    t->indexes = arena_array(r->a, struct index, count_fields(record, TABLE_INDEX));
    struct cur c = cur_of(record);
    uint64_t tag;
    struct bytes body;
    bool bad = false;
    struct buf extra = {0};
    while (next_field(&c, &tag, &body, &bad))
        TRY(read_table_field(r, t, tag, body, &extra));
    if (bad)
        return corrupt(r, "bad table");
    t->extra = extra.arena ? buf_bytes(&extra) : BYTES_NULL;
    TRY(check_table(r, t));
    TRY(check_indexes(r, t, index_slots(record)));
    if (schema_table(r->s, ks->name, t->name) || schema_table_by_id(r->s, &t->id))
        return corrupt(r, "two tables of one name or id");
    schema_seal_table(r->s, t);
    return OK;
}

static err_t read_user_type(struct reader *r, const struct keyspace *ks, struct bytes body)
{
    struct cur c = cur_of(body);
    struct user_type *ut = arena_new(r->a, struct user_type);
    ut->keyspace = ks->name;
    TRY(read_name(r, &c, &ut->name));
    TRY(read_type(r, &c, 0, &ut->type));
    if (!cur_at_end(&c))
        TRY(take_map(r, &c, &ut->notes));
    if (!cur_at_end(&c) || ut->type->id != TYPE_UDT || !bytes_equal(ut->type->name, ut->name))
        return corrupt(r, "bad user type");
    if (schema_type(r->s, ks->name, ut->name))
        return corrupt(r, "two types of one name");
    schema_seal_type(r->s, ut);
    return OK;
}

static err_t read_replication(struct reader *r, struct bytes body, struct replication *out)
{
    TRY(read_map(r, body, &out->options));
    return replication_parse(r->a, out, NULL) == OK ? OK : corrupt(r, "bad replication");
}

static err_t read_votes(struct reader *r, struct bytes body, struct keyspace *ks)
{
    struct cur c = cur_of(body);
    struct option_map in_force, asked;
    TRY(take_map(r, &c, &in_force));
    TRY(take_map(r, &c, &asked));
    if (!cur_at_end(&c) || replication_set_votes(r->a, &in_force, &ks->replication, NULL) != OK ||
        replication_set_votes(r->a, &asked, &ks->asked, NULL) != OK)
        return corrupt(r, "bad votes");
    return OK;
}

static err_t read_view(struct reader *r, const struct keyspace *ks, struct bytes body)
{
    struct mview v;
    TRY(mview_decode(body, r->a, &v, r->fail));
    v.keyspace = ks->name;
    if (shared_list_get(&r->s->items, (struct record_key){ks->name, RECORD_VIEW, v.name}))
        return corrupt(r, "two views of one name");
    schema_seal_view(r->s, &v);
    return OK;
}

static err_t read_function(struct reader *r, const struct keyspace *ks, bool is_aggregate,
                           struct bytes body)
{
    struct user_function f;
    TRY(user_function_decode(body, is_aggregate, r->a, &f, r->fail));
    f.keyspace = ks->name;
    const struct user_function *whole = user_function_copy(r->a, &f);
    if (shared_list_get(&r->s->items,
                        (struct record_key){ks->name, RECORD_FUNCTION, whole->signature}))
        return corrupt(r, "two functions of one signature");
    schema_seal_function(r->s, whole);
    return OK;
}

static err_t read_keyspace_field(struct reader *r, struct keyspace *ks, uint64_t tag,
                                 struct bytes body, struct buf *extra)
{
    struct cur c = cur_of(body);
    switch (tag) {
    case KS_NAME: return bytes_equal(body, ks->name) ? OK : corrupt(r, "two names of a keyspace");
    case KS_REPLICATION: return read_replication(r, body, &ks->replication);
    case KS_ASKED: return read_replication(r, body, &ks->asked);
    case KS_NOTES: return read_map(r, body, &ks->notes);
    case KS_VOTES: return read_votes(r, body, ks);
    case KS_SPARES:
        ks->spares_epoch = cur_varint(&c);
        return cur_ok(&c) && ks->spares_epoch ? OK : corrupt(r, "bad epoch of spares");
    case KS_FLAGS: {
        uint64_t flags = cur_varint(&c);
        if (!cur_ok(&c) || flags & ~(uint64_t)FLAG_DURABLE_WRITES)
            return corrupt(r, "bad keyspace flags");
        ks->durable_writes = flags & FLAG_DURABLE_WRITES;
        return OK;
    }
    case KS_TYPE: return ks->is_system ? corrupt(r, "a type in a system keyspace") : OK;
    case KS_TABLE: return ks->is_system ? corrupt(r, "a table in a system keyspace") : OK;
    case KS_VIEW: return ks->is_system ? corrupt(r, "a view in a system keyspace") : OK;
    case KS_FUNCTION:
    case KS_AGGREGATE: return ks->is_system ? corrupt(r, "a function in a system keyspace") : OK;
    case KS_TRUNCATED:
        return ks->is_system ? OK : corrupt(r, "a truncated table that is not built in");
    default: return unknown_field(r, tag, body, extra);
    }
}

/* The fields of the keyspace itself. */
static err_t read_keyspace(struct reader *r, const struct schema_fields *f)
{
    const struct keyspace *was = schema_keyspace(r->s, f->keyspace);
    struct keyspace ks = {.name = f->keyspace};
    if (was)
        ks = *was;
    if (f->has_head) {
        ks.replication = ks.asked = (struct replication){0};
        ks.spares_epoch = 0;
        ks.notes = (struct option_map){0};
    }
    struct cur c = cur_of(f->fields);
    uint64_t tag;
    struct bytes body;
    bool bad = false;
    struct buf extra = {0};
    while (next_field(&c, &tag, &body, &bad)) {
        bool is_head = tag == KS_NAME || tag == KS_REPLICATION || tag == KS_FLAGS ||
                       tag == KS_ASKED || tag == KS_VOTES || tag == KS_NOTES || tag == KS_SPARES;
        bool is_part = tag == KS_TYPE || tag == KS_TABLE || tag == KS_FUNCTION ||
                       tag == KS_AGGREGATE || tag == KS_VIEW || tag == KS_TRUNCATED;
        if (is_head ? !f->has_head : !is_part && !f->has_tail)
            return corrupt(r, "a field in the wrong place");
        TRY(read_keyspace_field(r, &ks, tag, body, &extra));
    }
    if (bad)
        return corrupt(r, "bad keyspace");
    if (f->has_tail)
        ks.extra = extra.arena ? buf_bytes(&extra) : BYTES_NULL;
    if (!ks.replication.options.count)
        return corrupt(r, "keyspace without replication");
    if ((ks.is_system && ks.replication.class == REPLICATION_LOCAL) ||
        (ks.asked.options.count && ks.asked.class == REPLICATION_LOCAL) ||
        (ks.spares_epoch && !ks.asked.options.count))
        return corrupt(r, "bad replication");
    if (f->has_head || !bytes_equal(was->extra, ks.extra))
        schema_seal_keyspace(r->s, &ks);
    return OK;
}

static err_t read_truncated(struct reader *r, const struct keyspace *ks, struct bytes body)
{
    struct cur c = cur_of(body);
    struct bytes name = cur_lstr(&c);
    uint64_t incarnation = cur_varint(&c);
    const struct table *was = cur_ok(&c) ? schema_table(r->s, ks->name, name) : NULL;
    if (was == NULL || incarnation == 0 || !cur_at_end(&c))
        return corrupt(r, "bad truncated table");
    struct table t = *was;
    t.incarnation = incarnation;
    schema_seal_table(r->s, &t);
    return OK;
}

/* Takes a table over from the schema before, if it has the same bytes there; most of what is sent
 * again between two changes is such. */
static bool keep_table(struct reader *r, const struct schema *before, struct bytes keyspace,
                       struct bytes body, struct bytes field)
{
    struct cur c = cur_of(body);
    bool has_name = cur_varint(&c) == TABLE_NAME;
    struct bytes name = cur_lstr(&c);
    if (before == NULL || !has_name || !cur_ok(&c) || schema_table(r->s, keyspace, name))
        return false;
    struct schema_record *was =
        shared_list_get(&before->items, (struct record_key){keyspace, RECORD_TABLE, name});
    if (was == NULL || !bytes_equal(was->field, field) ||
        schema_table_by_id(r->s, &((const struct table *)was->item)->id))
        return false;
    schema_put_table(r->s, was);
    return true;
}

err_t schema_read_fields(struct schema *s, const struct schema *before,
                         const struct schema_fields *f, struct fail *fail)
{
    struct arena a;
    arena_init(&a, 0);
    struct reader r = {s, &a, fail};
    struct cur c = cur_of(f->fields);
    uint64_t tag;
    struct bytes body;
    bool bad = false;
    err_t err = read_keyspace(&r, f);
    const struct keyspace *ks = err == OK ? schema_keyspace(s, f->keyspace) : NULL;
    for (const uint8_t *at = c.p; err == OK && next_field(&c, &tag, &body, &bad); at = c.p) {
        if (tag == KS_TYPE)
            err = read_user_type(&r, ks, body);
        else if (tag == KS_FUNCTION || tag == KS_AGGREGATE)
            err = read_function(&r, ks, tag == KS_AGGREGATE, body);
        else if (tag == KS_TRUNCATED)
            err = read_truncated(&r, ks, body);
        else if (tag == KS_VIEW)
            err = read_view(&r, ks, body);
        else if (tag == KS_TABLE &&
                 !keep_table(&r, before, ks->name, body, bytes_of(at, (size_t)(c.p - at))))
            err = read_table(&r, ks, body);
        arena_reset(&a);
    }
    arena_free(&a);
    return err;
}

static size_t count_slot_in(const struct table *t, uint32_t slot)
{
    size_t count = t->slot == slot;
    for (size_t i = 0; i < t->lists_count; i++)
        count += t->indexes[i].slot == slot;
    return count;
}

/* Counts the tables and indexes of that slot. */
static size_t count_slot(const struct schema *s, uint32_t slot)
{
    const struct table *t;
    size_t count = 0;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        count += count_slot_in(t, slot);
    return count;
}

/* was: what had the slot before, if it was in use then, or NULL. */
static bool slot_is_free(const struct schema *before, const struct schema *s,
                         const struct table *was, const struct table *is, const uint32_t *slot,
                         struct map *fresh)
{
    if (*slot == 0 || (was && count_slot_in(was, *slot) == 1 && count_slot_in(is, *slot) == 1))
        return true;
    if (*slot < before->next_slot)
        return count_slot(s, *slot) == 1;
    return map_put(fresh, bytes_of(slot, sizeof *slot), (void *)(uintptr_t)1) == NULL;
}

/* A new table has a slot that none had before, and others keep theirs: only what is neither takes a
 * look at all tables. */
err_t schema_check_slots(const struct schema *before, const struct schema *s, struct fail *fail)
{
    struct shared_range from = shared_list_all(&before->items), to = shared_list_all(&s->items);
    struct schema_record *was, *is;
    struct map fresh = {0};
    bool unique = true;
    while (unique && shared_next_change(&from, &to, &was, &is)) {
        if (is == NULL || is->key.kind != RECORD_TABLE)
            continue;
        const struct table *a = was ? was->item : NULL, *b = is->item;
        unique = slot_is_free(before, s, a, b, &b->slot, &fresh);
        for (size_t i = 0; i < b->lists_count && unique; i++)
            unique = slot_is_free(before, s, a, b, &b->indexes[i].slot, &fresh);
    }
    map_free(&fresh);
    return unique ? OK : corrupt(&(struct reader){.fail = fail}, "two tables of one slot");
}

/* Each view must fit its base table. Only keyspaces that are not the same are looked at. */
err_t schema_check_views(const struct schema *before, const struct schema *s, struct fail *fail)
{
    struct shared_range from = shared_list_all(&before->items), to = shared_list_all(&s->items);
    struct schema_record *was, *is;
    struct bytes last = BYTES_NULL;
    struct arena a;
    err_t err = OK;
    arena_init(&a, 0);
    while (err == OK && shared_next_change(&from, &to, &was, &is)) {
        struct bytes name = (is ? is : was)->key.keyspace;
        if (last.p && bytes_equal(last, name))
            continue;
        last = name;
        struct shared_range views = schema_range(s, name, RECORD_VIEW, RECORD_REST);
        for (const struct schema_record *v; err == OK && (v = shared_next(&views));) {
            if (mview_table(s, v->item, &a) == NULL)
                err = corrupt(&(struct reader){.fail = fail}, "a view that does not fit its table");
            arena_reset(&a);
        }
    }
    arena_free(&a);
    return err;
}

/* The name comes first in a record: tables and types refer to it. */
static err_t read_name_of_keyspace(struct reader *r, struct bytes record, struct bytes *name)
{
    struct cur c = cur_of(record);
    uint64_t tag;
    bool bad;
    if (!next_field(&c, &tag, name, &bad) || tag != KS_NAME || name->n == 0 ||
        name->n > NAME_BYTES_MAX)
        return corrupt(r, "keyspace without a name");
    return OK;
}

/* Of the built-in keyspaces one record may come, with another replication. */
static err_t check_keyspace_is_new(struct reader *r, const struct schema *initial,
                                   struct bytes name)
{
    const struct keyspace *builtin = schema_keyspace(initial, name),
                          *ks = schema_keyspace(r->s, name);
    if (builtin ? builtin != ks || !schema_keyspace_is_encoded(builtin) : ks != NULL)
        return corrupt(r, "two keyspaces of one name");
    return OK;
}

static err_t read_schema(struct reader *r, const struct schema *initial, struct bytes b)
{
    struct cur c = cur_of(b);
    if (cur_u8(&c) != FORMAT_VERSION)
        return corrupt(r, "unknown format version");
    r->s->epoch = cur_varint(&c);
    uint64_t next_slot = cur_varint(&c);
    if (!cur_ok(&c) || next_slot < SCHEMA_SLOT_USER_FIRST || next_slot > SCHEMA_SLOTS_MAX)
        return corrupt(r, "bad header");
    r->s->next_slot = (uint32_t)next_slot;
    while (!cur_at_end(&c)) {
        struct schema_fields f = {.fields = cur_lstr(&c), .has_head = true, .has_tail = true};
        if (!cur_ok(&c))
            return corrupt(r, "cut off");
        TRY(read_name_of_keyspace(r, f.fields, &f.keyspace));
        TRY(check_keyspace_is_new(r, initial, f.keyspace));
        TRY(schema_read_fields(r->s, NULL, &f, r->fail));
    }
    TRY(schema_check_slots(initial, r->s, r->fail));
    return schema_check_views(initial, r->s, r->fail);
}

err_t schema_decode(struct bytes b, struct schema **out, struct fail *fail)
{
    struct schema *initial = schema_initial(), *s = schema_clone(initial);
    struct reader r = {.s = s, .fail = fail};
    err_t err = read_schema(&r, initial, b);
    schema_unref(initial);
    if (err != OK) {
        schema_unref(s);
        return err;
    }
    schema_finish(s);
    *out = s;
    return OK;
}
