/* From a mutation to the rows of the log, in ScyllaDB's layout
 * (tools/manual/change-data-capture.md).
 *
 * The mutation is taken apart into atoms, which are sorted by time, kind, row and TTL. Those of one
 * time are a *group*, with one cdc$time: its preimages, a delta row for each run of atoms that
 * agree in all four, its postimages. Groups of one generation are one mutation of the log.
 *
 * The rest of cdc$time is a hash of what is told: so a write that is sent again with its timestamp
 * writes the same rows again. */
#include "cql/plan/write/change_log.h"

#include "cql/base/hash.h"
#include "cql/base/order.h"
#include "cql/data/attached.h"
#include "cql/data/reconcile.h"
#include "cql/schema/cdc.h"
#include "cql/schema/compact.h"
#include "cql/schema/items.h"
#include "cql/types/key_form.h"
#include "cql/types/value.h"

#include <stdlib.h>

enum {
    /* How far a client's timestamp may be ahead of the clock, or behind the present generation. */
    LEEWAY_US = 5 * 1000 * 1000,
    /* The libraries read each stretch of time once, when it is so old. */
    CONFIDENCE_US = 30 * 1000 * 1000,
    /* A write needs time to reach its replicas, and the clock of a reader may be ahead. */
    AGE_US_MAX = CONFIDENCE_US - LEEWAY_US,
};

/* In the order of the rows of a group. */
enum atom_kind { ATOM_STATIC, ATOM_INSERT, ATOM_UPDATE, ATOM_ROW, ATOM_RANGE, ATOM_PARTITION };

/* A cell, or without one (its column_id is 0) a marker or a deletion. */
struct atom {
    int64_t time;
    enum atom_kind kind;
    uint32_t op, index;
    int32_t ttl;
    struct cell cell;
};

struct log_cell {
    uint32_t id;
    struct bytes value;
};

struct logging {
    const struct table *table, *log;
    const struct cdc_option *option;
    const struct change_before *before;
    struct exec_env *env;
    struct arena *arena;
    struct mutation base;
    struct bytes *pk;
    struct buf ops; /* struct op each */
    uint64_t hash;
    /* What the groups so far have deleted at large, for images. */
    struct deletion deletion;
    struct range_list ranges;
    /* The group, and its row that is not written yet, as nobody knows whether it is the last. */
    int64_t time;
    uint32_t rows;
    enum cdc_operation operation;
    int32_t ttl;
    struct buf cells; /* struct log_cell each */
    uint8_t cell_head[24];
    size_t cell_head_bytes;
    /* The mutation of the generation, the list of those before it, and the bytes both may have. */
    const struct stream_generation *generation;
    struct buf ck, body, mutation, list;
    size_t room;
};

#define ITEMS(b, type) ((type *)(void *)(b).p)
#define COUNT(b, type) ((b).n / sizeof(type))

static const uint8_t yes = 1;

/* --- Atoms ------------------------------------------------------------------------------------ */

static struct atom *add_atom(struct buf *atoms, int64_t time, enum atom_kind kind, uint32_t op)
{
    uint32_t index = (uint32_t)COUNT(*atoms, struct atom);
    struct atom *x = (void *)buf_extend(atoms, sizeof *x);
    x->time = time;
    x->kind = kind;
    x->op = op;
    x->index = index;
    x->ttl = 0;
    x->cell.column_id = 0;
    return x;
}

static err_t add_atoms_of_row(struct buf *atoms, const struct op *op, uint32_t index)
{
    struct row row;
    struct cell c;
    TRY(row_decode(op->body, &row));
    if (row.marker.timestamp != TIMESTAMP_NONE)
        add_atom(atoms, row.marker.timestamp, ATOM_INSERT, index)->ttl = row.marker.ttl;
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &c)) {
        int32_t ttl = c.flags & CELL_EXPIRING ? c.ttl : 0;
        /* Elements that expire come behind the deletion of their collection, which does not. */
        bool is_inserted = attached_time_of(&c) == row.marker.timestamp && ttl == row.marker.ttl &&
                           !(ttl && c.flags & CELL_HAS_PATH);
        enum atom_kind kind = op->kind == OP_STATIC_ROW ? ATOM_STATIC
                              : is_inserted             ? ATOM_INSERT
                                                        : ATOM_UPDATE;
        struct atom *x = add_atom(atoms, attached_time_of(&c), kind, index);
        x->ttl = ttl;
        x->cell = c;
    }
    if (!deletion_is_none(row.deletion))
        add_atom(atoms, row.deletion.timestamp, ATOM_ROW, index);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* 0 if the two belong to one delta row. */
static int compare_deltas(const struct atom *a, const struct atom *b)
{
    if (a->time != b->time)
        return a->time < b->time ? -1 : 1;
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    if (a->op != b->op)
        return a->op < b->op ? -1 : 1;
    return (a->ttl > b->ttl) - (a->ttl < b->ttl);
}

static int compare_atoms(const void *pa, const void *pb)
{
    const struct atom *a = pa, *b = pb;
    int order = compare_deltas(a, b);
    return order ? order : (a->index > b->index) - (a->index < b->index);
}

static err_t take_apart(struct logging *l, struct buf *atoms)
{
    uint32_t index = 0;
    for (struct cur c = cur_of(l->base.ops); !cur_at_end(&c); index++) {
        struct op *op = (void *)buf_extend(&l->ops, sizeof *op);
        TRY(op_next(&c, op));
        if (op->kind == OP_ROW || op->kind == OP_STATIC_ROW)
            TRY(add_atoms_of_row(atoms, op, index));
        else
            add_atom(atoms, op->deletion.timestamp,
                     op->kind == OP_RANGE_TOMBSTONE ? ATOM_RANGE : ATOM_PARTITION, index);
    }
    struct atom *all = ITEMS(*atoms, struct atom);
    size_t count = COUNT(*atoms, struct atom), sorted = 1;
    while (sorted < count && compare_deltas(&all[sorted - 1], &all[sorted]) <= 0)
        sorted++;
    if (sorted < count)
        qsort(all, count, sizeof *all, compare_atoms);
    return OK;
}

static uint64_t hash_atom(const struct op *op, const struct atom *x, uint64_t hash)
{
    const struct cell *c = &x->cell;
    int64_t numbers[] = {x->time, x->kind, x->ttl, c->column_id, c->column_id ? c->flags : 0};
    hash = hash_bytes(bytes_of(numbers, sizeof numbers), hash);
    if (op->kind == OP_ROW)
        hash = hash_bytes(op->ck, hash);
    if (op->kind == OP_RANGE_TOMBSTONE)
        hash = hash_bytes(op->upper, hash_bytes(op->lower, hash));
    return c->column_id ? hash_bytes(c->value, hash_bytes(c->path, hash)) : hash;
}

/* Hashes what the mutation says. The bytes of a deletion or a TTL also have the second in which the
 * statement came, which differs when it is sent again: then the atoms are hashed without that. */
static uint64_t hash_change(const struct logging *l, const struct atom *first,
                            const struct atom *end)
{
    uint64_t hash = (uint64_t)l->base.token.value;
    const struct atom *x = first;
    while (x < end && x->kind < ATOM_ROW && x->ttl == 0 &&
           (x->cell.column_id == 0 || cell_is_live(&x->cell, 0)))
        x++;
    if (x == end)
        return hash_bytes(l->base.ops, hash);
    for (x = first; x < end; x++)
        hash = hash_atom(&ITEMS(l->ops, struct op)[x->op], x, hash);
    return hash;
}

/* --- Rows of the log -------------------------------------------------------------------------- */

static void set(struct logging *l, const struct column *c, enum cdc_aspect aspect, struct bytes v)
{
    *(struct log_cell *)(void *)buf_extend(&l->cells, sizeof(struct log_cell)) =
        (struct log_cell){cdc_column_id(c->id, aspect), v};
}

static int compare_cells(const void *pa, const void *pb)
{
    const struct log_cell *a = pa, *b = pb;
    return order_unsigned(a->id, b->id);
}

/* The cells of all rows are alike but for column and value: what stands between the two is encoded
 * once, as that of a cell with a small id and an empty value. */
static void find_cell_head(struct logging *l)
{
    struct row_builder b = {.out = &l->body};
    row_put_cell(&b, &(struct cell){.flags = l->option->ttl_s ? CELL_EXPIRING : 0,
                                    .ttl = l->option->ttl_s,
                                    .local_deletion_s = l->env->now_s + l->option->ttl_s});
    l->cell_head_bytes = l->body.n - 2;
    memcpy(l->cell_head, l->body.p + 1, sizeof l->cell_head);
}

static inline void put_cell(struct logging *l, uint32_t id, struct bytes value)
{
    struct buf *out = &l->body;
    buf_reserve(out, 20 + sizeof l->cell_head + value.n);
    buf_varint(out, id);
    memcpy(out->p + out->n, l->cell_head, sizeof l->cell_head);
    out->n = (size_t)(lstr_store(out->p + out->n + l->cell_head_bytes, value) - out->p);
}

static void put_body(struct logging *l, bool is_last)
{
    struct log_cell *cells = ITEMS(l->cells, struct log_cell);
    size_t count = COUNT(l->cells, struct log_cell), sorted = 1;
    uint8_t operation = (uint8_t)l->operation, ttl[8];
    struct row_builder b;
    while (sorted < count && cells[sorted - 1].id < cells[sorted].id)
        sorted++;
    if (sorted < count)
        qsort(cells, count, sizeof *cells, compare_cells);
    store_be64(ttl, (uint64_t)l->ttl);
    row_begin(&b, &l->body, l->time, LIVENESS_NONE, DELETION_NONE);
    put_cell(l, CDC_COLUMN_OPERATION, bytes_of(&operation, 1));
    if (l->ttl)
        put_cell(l, CDC_COLUMN_TTL, bytes_of(ttl, sizeof ttl));
    if (is_last)
        put_cell(l, CDC_COLUMN_END, bytes_of(&yes, 1));
    for (size_t i = 0; i < count; i++)
        put_cell(l, cells[i].id, cells[i].value);
}

static err_t end_row(struct logging *l, bool is_last)
{
    uint8_t time[16], number[4];
    l->ck.n = l->body.n = 0;
    const struct item_table *items = l->table->items;
    uuid_of_ticks(uuid_ticks_of_us(l->time) + (items ? items->stream_tag : 0),
                  l->hash >> 2 | UINT64_C(1) << 63, time);
    store_be32(number, l->rows - 1);
    type_key_encode(type_native(TYPE_TIMEUUID), bytes_of(time, sizeof time), false, &l->ck);
    type_key_encode(type_native(TYPE_INT), bytes_of(number, sizeof number), false, &l->ck);
    put_body(l, is_last);
    if (l->list.n + l->mutation.n + l->body.n > l->room)
        return fail_set(l->env->fail, ERR_INVALID,
                        "The statement makes more than %zu bytes of rows in CDC logs",
                        MODIFY_BYTES_MAX);
    op_put_row(&l->mutation, buf_bytes(&l->ck), buf_bytes(&l->body));
    return OK;
}

/* Begins a row with the partition key, and with the clustering columns that ck has: it may be a
 * bound. forms tells how these were written. */
static err_t begin_row(struct logging *l, enum cdc_operation operation, struct bytes ck,
                       struct bytes forms)
{
    const struct table *t = l->table;
    struct cur key = cur_of(ck), form = cur_of(forms);
    if (l->rows)
        TRY(end_row(l, false));
    l->rows++;
    l->operation = operation;
    l->ttl = 0;
    l->cells.n = 0;
    for (uint16_t i = 0; i < t->pk_count; i++)
        set(l, table_pk(t, i), CDC_VALUE, l->pk[i]);
    for (uint16_t i = 0; i < t->ck_count && cur_left(&key); i++) {
        const struct column *c = table_ck(t, i);
        struct bytes v;
        if (*key.p == 0xFF || *key.p == LEAST_CLUSTERING)
            break;
        TRY(type_key_decode(c->type, c->desc, &key, l->arena, &v));
        if (cur_left(&form))
            TRY(key_form_take(c->type, &form, l->arena, &v));
        set(l, c, CDC_VALUE, v);
    }
    return OK;
}

/* How the clustering key of a row was written: see cql/data/row.h. */
static struct bytes forms_of(struct bytes body)
{
    struct row row;
    struct cell c;
    if (row_decode(body, &row) != OK)
        return BYTES_NULL;
    if (row.marker.form)
        return liveness_form(row.marker);
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &c);) {
        struct cur forms = cur_of(cell_form(&c));
        if (cur_left(&forms) && c.flags & CELL_HAS_PATH)
            key_form_skip(&forms);
        if (cur_left(&forms))
            return bytes_of(forms.p, cur_left(&forms));
    }
    return BYTES_NULL;
}

static err_t begin_row_of(struct logging *l, enum cdc_operation operation, const struct op *op)
{
    if (op->kind != OP_ROW)
        return begin_row(l, operation, BYTES_NULL, BYTES_NULL);
    return begin_row(l, operation, op->ck, l->table->has_forms ? forms_of(op->body) : BYTES_NULL);
}

/* --- Columns ---------------------------------------------------------------------------------- */

/* What names an element in the log: its key, the time UUID of its place, its field's number. */
static err_t key_of(struct logging *l, const struct type *t, const struct cell *c,
                    struct bytes *out)
{
    struct cur path = cur_of(c->path), form = cur_of(cell_form(c));
    *out = c->path;
    if (t->id == TYPE_UDT)
        return c->path.n == 2 ? OK : ERR_CORRUPT;
    if (t->id == TYPE_LIST)
        return type_key_decode(type_native(TYPE_TIMEUUID), false, &path, l->arena, out);
    TRY(type_key_decode(t->params[0], false, &path, l->arena, out));
    return cur_left(&form) ? key_form_take(t->params[0], &form, l->arena, out) : OK;
}

/* Counts one more element of a frozen collection, which begins with it. */
static void add_element(struct buf *collection, struct bytes key)
{
    if (collection->n == 0)
        collection_begin(collection, 0);
    store_be32(collection->p, load_be32(collection->p) + 1);
    value_put(collection, key);
}

static err_t set_elements(struct logging *l, const struct column *column, const struct atom *x,
                          const struct atom *end)
{
    const struct type *t = column->type;
    struct buf value = buf_in(l->arena), removed = buf_in(l->arena);
    uint32_t fields = 0;
    for (; x < end; x++) {
        struct bytes key;
        if (x->cell.flags & CELL_COMPLEX_DELETION) {
            set(l, column, CDC_DELETED, bytes_of(&yes, 1));
            continue;
        }
        TRY(key_of(l, t, &x->cell, &key));
        if (x->cell.flags & CELL_TOMBSTONE) {
            add_element(&removed, key);
            continue;
        }
        if (t->id != TYPE_UDT)
            add_element(&value, key);
        while (t->id == TYPE_UDT && fields++ < load_be16(key.p))
            value_put(&value, BYTES_NULL);
        if (t->id != TYPE_SET)
            value_put(&value, x->cell.value);
    }
    while (t->id == TYPE_UDT && fields++ < t->params_count)
        value_put(&value, BYTES_NULL);
    if (value.n)
        set(l, column, CDC_VALUE, buf_bytes(&value));
    if (removed.n)
        set(l, column, CDC_DELETED_ELEMENTS, buf_bytes(&removed));
    return OK;
}

/* Gives the row the columns of these atoms, which are in the order of cells. */
static err_t set_columns(struct logging *l, const struct atom *x, const struct atom *end)
{
    for (const struct atom *next; x < end; x = next) {
        const struct column *c = table_column_by_id(l->table, x->cell.column_id);
        for (next = x + 1; next < end && next->cell.column_id == x->cell.column_id;)
            next++;
        if (c == NULL || column_is_hidden(l->table, c))
            continue;
        if (type_is_multicell(c->type))
            TRY(set_elements(l, c, x, next));
        else if (x->cell.flags & CELL_TOMBSTONE)
            set(l, c, CDC_DELETED, bytes_of(&yes, 1));
        else
            set(l, c, CDC_VALUE, x->cell.value);
    }
    return OK;
}

/* --- Deltas ----------------------------------------------------------------------------------- */

/* True if a bound lies behind all keys that begin with its columns. */
static bool is_behind(const struct table *t, struct bytes bound)
{
    struct cur c = cur_of(bound);
    for (uint16_t i = 0; i < t->ck_count && cur_left(&c) && *c.p != 0xFF; i++)
        if (type_key_skip(table_ck(t, i)->type, table_ck(t, i)->desc, &c) != OK)
            return false;
    return cur_left(&c) && *c.p == 0xFF;
}

static err_t put_delta(struct logging *l, const struct atom *x, const struct atom *end)
{
    static const enum cdc_operation operations[] = {[ATOM_STATIC] = CDC_UPDATE,
                                                    [ATOM_INSERT] = CDC_INSERT,
                                                    [ATOM_UPDATE] = CDC_UPDATE,
                                                    [ATOM_ROW] = CDC_ROW_DELETE,
                                                    [ATOM_PARTITION] = CDC_PARTITION_DELETE};
    const struct op *op = &ITEMS(l->ops, struct op)[x->op];
    if (x->kind == ATOM_RANGE) {
        TRY(begin_row(l, is_behind(l->table, op->lower) ? CDC_FROM_EXCLUSIVE : CDC_FROM_INCLUSIVE,
                      op->lower, BYTES_NULL));
        return begin_row(l, is_behind(l->table, op->upper) ? CDC_TO_INCLUSIVE : CDC_TO_EXCLUSIVE,
                         op->upper, BYTES_NULL);
    }
    bool is_partition = x->kind == ATOM_ROW && l->table->ck_count == 0;
    enum cdc_operation operation = is_partition ? CDC_PARTITION_DELETE : operations[x->kind];
    if (l->env->deletes_expired)
        operation = operation == CDC_ROW_DELETE ? CDC_EXPIRED_ROW : CDC_EXPIRED_PARTITION;
    TRY(begin_row_of(l, operation, op));
    l->ttl = x->ttl;
    return l->option->keys_only ? OK : set_columns(l, x, end);
}

/* --- Images ----------------------------------------------------------------------------------- */

static struct bytes body_before(const struct logging *l, const struct op *op)
{
    struct bytes ck = op->kind == OP_ROW          ? op->ck
                      : op->kind == OP_STATIC_ROW ? BYTES_NULL
                                                  : bytes_str("");
    return l->before->body(l->before->ctx, l->table, l->base.pk, ck);
}

/* What the mutation does to a row up to a time. */
static err_t body_until(struct logging *l, const struct op *op, int64_t time, struct bytes *out)
{
    struct buf body = buf_in(l->arena);
    struct row row = {.marker = LIVENESS_NONE, .deletion = DELETION_NONE};
    struct row_builder b;
    struct cell c;
    if (op->kind != OP_PARTITION_DELETION)
        TRY(row_decode(op->body, &row));
    row_begin(&b, &body, time, row.marker.timestamp <= time ? row.marker : LIVENESS_NONE,
              row.deletion.timestamp <= time ? row.deletion : DELETION_NONE);
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &c);)
        if (attached_time_of(&c) <= time)
            row_put_cell(&b, &c);
    *out = buf_bytes(&body);
    return OK;
}

/* Appends the cells that are alive in a row at a time, as atoms. *exists: the row is alive. */
static err_t find_state(struct logging *l, const struct op *op, int64_t time, struct buf *atoms,
                        bool *exists)
{
    struct buf merged = buf_in(l->arena);
    struct deletion covering = l->deletion;
    struct bytes change;
    struct row row;
    struct cell c;
    bool is_empty;
    *exists = false;
    if (op->kind == OP_ROW)
        covering = deletion_max(covering, range_list_at(&l->ranges, op->ck));
    TRY(body_until(l, op, time, &change));
    TRY(row_merge(change, body_before(l, op), covering, &merged, &is_empty));
    if (is_empty)
        return OK;
    TRY(row_decode(buf_bytes(&merged), &row));
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &c);) {
        const struct column *column = table_column_by_id(l->table, c.column_id);
        if (column && c.timestamp > column->dropped_us && cell_is_live(&c, l->env->now_s))
            add_atom(atoms, time, ATOM_UPDATE, 0)->cell = c;
    }
    *exists = atoms->n || (row.marker.timestamp != TIMESTAMP_NONE &&
                           (row.marker.ttl == 0 || row.marker.local_deletion_s > l->env->now_s));
    return OK;
}

/* x to end are the group's atoms of the row. Columns that were null are told as deleted. */
static err_t put_preimage(struct logging *l, const struct op *op, const struct atom *x,
                          const struct atom *end)
{
    const struct table *t = l->table;
    struct buf state = buf_in(l->arena);
    bool exists, all = l->option->preimage == CDC_PREIMAGE_FULL;
    TRY(find_state(l, op, l->time - 1, &state, &exists));
    if (!exists)
        return OK;
    enum { UNTOUCHED, TOUCHED, TOLD };
    uint8_t *columns = arena_array(l->arena, uint8_t, t->columns_count);
    for (; x < end; x++) {
        const struct column *c = table_column_by_id(t, x->cell.column_id);
        all |= x->kind >= ATOM_ROW;
        if (c)
            columns[c->index] = TOUCHED;
    }
    struct atom *cells = ITEMS(state, struct atom);
    size_t kept = 0;
    for (size_t i = 0; i < COUNT(state, struct atom); i++) {
        uint8_t *column = &columns[table_column_by_id(t, cells[i].cell.column_id)->index];
        if (all || *column != UNTOUCHED) {
            *column = TOLD;
            cells[kept++] = cells[i];
        }
    }
    TRY(begin_row_of(l, CDC_PREIMAGE, op));
    enum column_kind kind = op->kind == OP_STATIC_ROW ? COLUMN_STATIC : COLUMN_REGULAR;
    for (const struct column *c = t->columns; c < t->columns + t->columns_count; c++)
        if (c->kind == kind && columns[c->index] != TOLD && (all || columns[c->index] == TOUCHED) &&
            !column_is_hidden(t, c))
            set(l, c, CDC_DELETED, bytes_of(&yes, 1));
    return kept ? set_columns(l, cells, cells + kept) : OK;
}

static err_t put_postimage(struct logging *l, const struct op *op, const struct atom *x,
                           const struct atom *end)
{
    struct buf state = buf_in(l->arena);
    bool exists;
    for (; x < end; x++)
        if (x->kind >= ATOM_ROW)
            return OK;
    TRY(find_state(l, op, l->time, &state, &exists));
    TRY(begin_row_of(l, CDC_POSTIMAGE, op));
    const struct atom *cells = ITEMS(state, struct atom);
    return state.n ? set_columns(l, cells, cells + COUNT(state, struct atom)) : OK;
}

static int compare_ops(const void *pa, const void *pb)
{
    const struct atom *a = pa, *b = pb;
    return (a->op > b->op) - (a->op < b->op);
}

/* Returns those atoms of a group that change single rows, row by row. Without clustering columns a
 * partition is one. */
static struct buf atoms_by_row(struct logging *l, const struct atom *x, const struct atom *end)
{
    struct buf rows = buf_in(l->arena);
    buf_reserve(&rows, (size_t)(end - x) * sizeof *x);
    for (; x < end; x++) {
        struct atom copy = *x;
        if (l->table->ck_count == 0)
            copy.op = (uint32_t)COUNT(l->ops, struct op) - 1;
        if (l->table->ck_count == 0 || x->kind <= ATOM_ROW)
            buf_put(&rows, &copy, sizeof copy);
    }
    qsort(rows.p, COUNT(rows, struct atom), sizeof *x, compare_ops);
    return rows;
}

static err_t put_images(struct logging *l, struct buf rows,
                        err_t (*put)(struct logging *l, const struct op *op, const struct atom *x,
                                     const struct atom *end))
{
    const struct atom *x = ITEMS(rows, struct atom), *end = x + COUNT(rows, struct atom), *next;
    for (; x < end; x = next) {
        for (next = x + 1; next < end && next->op == x->op;)
            next++;
        TRY(put(l, &ITEMS(l->ops, struct op)[x->op], x, next));
    }
    return OK;
}

static void note_deletions(struct logging *l, const struct atom *x, const struct atom *end)
{
    for (; x < end; x++) {
        const struct op *op = &ITEMS(l->ops, struct op)[x->op];
        if (x->kind == ATOM_PARTITION)
            l->deletion = op->deletion;
        if (x->kind == ATOM_RANGE)
            range_list_add(&l->ranges, l->arena,
                           (struct range_tombstone){op->lower, op->upper, op->deletion});
    }
}

/* A write that is sent again may meet other rows: its images are told apart from the first. */
static void hash_rows_before(struct logging *l)
{
    for (size_t i = 0; i < COUNT(l->ops, struct op); i++) {
        struct bytes body = body_before(l, &ITEMS(l->ops, struct op)[i]);
        if (body.n)
            l->hash = hash_bytes(body, l->hash);
    }
}

/* --- Groups ----------------------------------------------------------------------------------- */

/* With a request id, `now` is the time of that id, but readers go by the clock. */
static int64_t clock_us(const struct logging *l)
{
    return l->env->now.wall.us + l->env->request_age_us;
}

static err_t refuse_time(const struct logging *l, const char *why)
{
    return fail_set(
        l->env->fail, ERR_INVALID,
        "cdc: a write to %.*s.%.*s has the timestamp %lld, which is %s: readers of its "
        "change log would miss the change. %sIs the client's clock right?",
        BYTES_FMT(l->table->keyspace), BYTES_FMT(l->table->name), (long long)l->time, why,
        l->time < clock_us(l) ? "An earlier attempt of this write may have been applied. " : "");
}

static void end_mutation(struct logging *l)
{
    if (l->mutation.n)
        buf_lstr(&l->list, buf_bytes(&l->mutation));
    l->mutation.n = 0;
}

static err_t begin_group(struct logging *l, int64_t time)
{
    const struct streams *streams = l->env->logs->streams;
    const struct stream_generation *g = streams_at(streams, time);
    int64_t now_us = clock_us(l);
    int64_t leeway_us = l->env->has_timestamps_of_nodes ? NODES_APART_S * 1000000 : LEEWAY_US;
    uint8_t key[STREAM_ID_BYTES];
    l->time = time;
    l->rows = 0;
    if (time > now_us + leeway_us)
        return refuse_time(l, leeway_us == LEEWAY_US
                                  ? "more than 5 s ahead of the server's clock"
                                  : "more than 25 s ahead of the server's clock");
    if (g == NULL || (time < now_us - leeway_us && g != streams_at(streams, now_us)))
        return refuse_time(l, "before the present generation of streams");
    if (time < now_us - AGE_US_MAX && !l->env->has_timestamps_of_nodes)
        return refuse_time(l, "more than 25 s old");
    if (g == l->generation)
        return OK;
    end_mutation(l);
    l->generation = g;
    stream_key_for(g, l->base.token, key);
    mutation_begin(&l->mutation, l->log, l->base.created, bytes_of(key, sizeof key));
    return OK;
}

static err_t put_group(struct logging *l, const struct atom *first, const struct atom *end)
{
    struct buf rows = {0};
    TRY(begin_group(l, first->time));
    if (cdc_has_images(l->table))
        rows = atoms_by_row(l, first, end);
    if (l->option->preimage != CDC_PREIMAGE_NONE)
        TRY(put_images(l, rows, put_preimage));
    for (const struct atom *x = first, *next; x < end; x = next) {
        for (next = x + 1; next < end && compare_deltas(x, next) == 0;)
            next++;
        TRY(put_delta(l, x, next));
    }
    if (cdc_has_images(l->table))
        note_deletions(l, first, end);
    if (l->option->postimage)
        TRY(put_images(l, rows, put_postimage));
    return end_row(l, true);
}

/* Where the buffers begin. Most changes need no more. */
struct scratch {
    struct op ops[2];
    struct atom atoms[12];
    struct log_cell cells[16];
    struct bytes pk[4];
    uint8_t ck[64], body[1024], mutation[1024], list[1024];
};
#define BUF_OF(a, array) ((struct buf){.p = (void *)(array), .cap = sizeof(array), .arena = (a)})

static err_t begin(struct logging *l, struct bytes mutation, struct scratch *s)
{
    struct arena *a = l->arena;
    size_t pk_bytes = l->table->pk_count * sizeof *l->pk;
    TRY(mutation_decode(mutation, &l->base));
    l->pk = pk_bytes <= sizeof s->pk ? s->pk : arena_alloc(a, pk_bytes);
    if (!pk_decode(l->base.pk, l->table->pk_count, l->pk))
        return ERR_CORRUPT;
    l->ops = BUF_OF(a, s->ops);
    l->cells = BUF_OF(a, s->cells);
    l->ck = BUF_OF(a, s->ck);
    l->body = BUF_OF(a, s->body);
    l->mutation = BUF_OF(a, s->mutation);
    l->list = BUF_OF(a, s->list);
    find_cell_head(l);
    return OK;
}

err_t change_log_attach(struct built_mutation *m, const struct change_before *before, size_t *room,
                        struct exec_env *env)
{
    struct logging l = {.table = m->table,
                        .log = cdc_log_of(env->logs->schema, m->table),
                        .option = &m->table->options.changes,
                        .before = before,
                        .env = env,
                        .arena = env->arena,
                        .deletion = DELETION_NONE,
                        .room = *room};
    struct scratch scratch;
    struct buf atoms = BUF_OF(env->arena, scratch.atoms), out = buf_in(env->arena);
    if (l.log == NULL) /* it was dropped while the statement ran */
        return OK;
    TRY(begin(&l, m->bytes, &scratch));
    TRY(take_apart(&l, &atoms));
    const struct atom *x = ITEMS(atoms, struct atom), *end = x + COUNT(atoms, struct atom), *next;
    l.hash = hash_change(&l, x, end);
    if (cdc_has_images(m->table))
        hash_rows_before(&l);
    for (; x < end; x = next) {
        for (next = x + 1; next < end && next->time == x->time;)
            next++;
        TRY(put_group(&l, x, next));
    }
    end_mutation(&l);
    *room -= l.list.n < *room ? l.list.n : *room;
    attached_put(&out, m->bytes, buf_bytes(&l.list));
    m->bytes = buf_bytes(&out);
    return OK;
}
