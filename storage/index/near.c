/* The search for the rows whose vectors are most like a given one, in a store.
 *
 * It answers as a read of the range does, in the order of the rows and chunk by chunk, but gives
 * only rows that are as like as the asker wants (struct near). He raises that with what he gets, so
 * each chunk gives fewer: of N rows some k * log(N / k) in all. What is known of a stretch of rows
 * (vectors.h) says which of them to look at. The others are read one after another, and are known
 * then. Either way each row is looked at as the store has it now. */
#include "cql/base/order.h"
#include "cql/data/terms.h"
#include "storage/store_priv.h"

#include <math.h>
#include <stdlib.h>

/* What is looked at, in codes: a chunk takes a millisecond or two. */
enum { WORK_OF_ROW = 25, WORK_OF_LOOK = 100, WORK_OF_PASSING = 20 };
/* Where more than one in so many codes is to be looked at, all rows are read in their order. */
enum { LOOKS_SHARE = 8 };
/* Bounds of what is read at a time: whole rows, which may be large. */
enum { LOOKS_AT_ONCE = 16, ROWS_AT_ONCE = 128, STRETCH_BYTES = 4 << 20, AT_ONCE_BYTES = 512 << 10 };

struct search {
    struct store *store;
    const struct read_command *cmd;
    const struct near *near;
    struct vector_list *list;
    struct read_position *pos;
    const struct read_budget *budget;
    struct arena *arena; /* the caller's: of *pos */
    struct buf *out;
    size_t out_start;
    uint64_t seq_used, work;
    uint32_t rows;
    struct read_sources sources;
    /* Keys (entry_put_rest()): from where on rows are to be looked at, and where the range ends. */
    struct buf at, end;
    /* The partition that is being put into out; null: none. */
    struct buf open;
    bool is_open;
    /* Rows as they were read, and how they are taken: up to a key (null: all), and to be known. */
    struct buf read;
    struct bytes upper;
    bool learns;
    /* The key of the last row that was taken, or null; whether upper was reached, and whether the
     * answer was full before. */
    struct bytes last;
    bool has_ended, is_cut;
    /* What lives as long as the rows. */
    struct arena scratch;
    struct vector_row *found;
    size_t found_count, found_cap;
    size_t taken; /* rows, with vectors and without */
};

/* --- The answer ------------------------------------------------------------------------------- */

static void close_partition(struct search *x)
{
    if (x->is_open)
        op_put_end(x->out);
    x->is_open = false;
}

static void put_row(struct search *x, struct token token, struct bytes pk, const struct op *row)
{
    if (!x->is_open || !bytes_equal(buf_bytes(&x->open), pk)) {
        close_partition(x);
        if (x->budget->marks) {
            struct read_mark *m = (void *)buf_extend(x->budget->marks, sizeof *m);
            *m = (struct read_mark){.token = token, .at = (uint32_t)(x->out->n - x->out_start)};
        }
        result_begin_partition(x->out, pk);
        x->open.n = 0;
        buf_put_bytes(&x->open, pk);
        x->is_open = true;
    }
    op_put_row(x->out, row->ck, x->cmd->bodies_unneeded ? bytes_str("") : row->body);
    x->rows++;
}

static bool is_full(const struct search *x)
{
    return x->rows >= x->budget->rows_max || x->work >= x->budget->scanned_max ||
           x->out->n - x->out_start >= x->budget->bytes_max;
}

/* The value of the vector in a live row, or null. */
static err_t vector_in(const struct search *x, struct bytes body, struct bytes *out)
{
    struct row row;
    struct cell c;
    *out = BYTES_NULL;
    TRY(row_decode(body, &row));
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &c) && c.column_id <= x->list->column_id)
        if (c.column_id == x->list->column_id &&
            !(c.flags & (CELL_TOMBSTONE | CELL_COMPLEX_DELETION)))
            *out = c.value;
    if (out->n != (size_t)4 * x->list->dimension)
        *out = BYTES_NULL;
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static bool is_wanted(const struct search *x, struct bytes ck)
{
    for (size_t i = 0; i < x->cmd->slices_count; i++)
        if (bytes_compare(x->cmd->slices[i].lower, ck) <= 0 &&
            bytes_compare(ck, x->cmd->slices[i].upper) < 0)
            return true;
    return false;
}

/* The caller is to go on behind this row. */
static err_t note_place(struct search *x, struct bytes key)
{
    struct token token;
    struct bytes pk, ck;
    TRY(entry_read(key, &token, &pk, &ck));
    *x->pos = (struct read_position){.set = true,
                                     .pk = arena_dup(x->arena, pk),
                                     .partition_done = x->cmd->table->ck_count == 0,
                                     .rows_begun = true,
                                     .ck = arena_dup(x->arena, ck)};
    return OK;
}

/* --- Reading ---------------------------------------------------------------------------------- */

static err_t read_rows(struct search *x, const struct read_command *cmd,
                       struct read_position *position, uint32_t rows_max, bool *more)
{
    uint64_t seq;
    /* What is not learnt from is read again if the answer has no room for it. */
    size_t bytes_max = rows_max > ROWS_AT_ONCE ? STRETCH_BYTES : AT_ONCE_BYTES;
    struct read_budget budget = {.rows_max = rows_max,
                                 .bytes_max = cmd->is_range ? bytes_max : SIZE_MAX,
                                 .scanned_max = cmd->is_range ? 3 * VECTORS_ROWS : UINT32_MAX,
                                 .leaves_cold = x->budget->leaves_cold};
    x->read.n = 0;
    arena_reset(&x->scratch);
    TRY(store_read_sources(x->store, &x->sources, cmd, position, &budget, &x->scratch, &x->read,
                           more, &seq));
    x->seq_used = seq > x->seq_used ? seq : x->seq_used;
    return OK;
}

static struct bytes key_of(struct search *x, struct token token, struct bytes pk, struct bytes ck)
{
    struct buf key = buf_in(&x->scratch);
    entry_put_rest(&key, token, pk, ck);
    return buf_bytes(&key);
}

static void note_found(struct search *x, struct bytes key, struct bytes value)
{
    if (x->found_count == x->found_cap) {
        x->found_cap = x->found_cap ? 2 * x->found_cap : VECTORS_ROWS;
        x->found = xrealloc(x->found, x->found_cap * sizeof *x->found);
    }
    x->found[x->found_count++] = (struct vector_row){key, value};
}

/* Takes the rows of one partition, but for those from x->upper on: notes their vectors, if it is to
 * learn, else gives on what is near. */
static err_t take_partition(struct search *x, struct bytes pk, struct cur *ops, float least)
{
    struct token token = token_of_key(pk);
    struct op op;
    for (;;) {
        struct bytes value;
        TRY(op_next(ops, &op));
        if (op.kind == OP_END)
            return OK;
        if (op.kind != OP_ROW)
            continue;
        struct bytes key = key_of(x, token, pk, op.ck);
        x->has_ended = !bytes_is_null(x->upper) && bytes_compare(key, x->upper) >= 0;
        bool is_first = bytes_is_null(x->upper) || bytes_is_null(x->last);
        x->is_cut =
            !is_first && (x->learns ? arena_bytes(&x->scratch) > STRETCH_BYTES : is_full(x));
        if (x->has_ended || x->is_cut)
            return OK;
        x->last = key;
        TRY(vector_in(x, op.body, &value));
        x->taken++;
        if (x->learns && !bytes_is_null(value))
            note_found(x, key, value);
        if (x->learns)
            continue;
        x->work += WORK_OF_ROW;
        if (!bytes_is_null(value) && !x->near->learns && is_wanted(x, op.ck) &&
            !(similarity_to(&x->near->probe, value) < least))
            put_row(x, token, pk, &op);
    }
}

/* Takes what was read. */
static err_t take_rows(struct search *x)
{
    float least = near_least(x->near);
    struct result_iter it = result_iter(buf_bytes(&x->read));
    struct bytes pk;
    struct cur ops;
    least -= 1e-5f * (1 + fabsf(least)); /* sums of other machines may end in other digits */
    x->last = BYTES_NULL;
    x->has_ended = x->is_cut = false;
    x->found_count = x->taken = 0;
    while (!x->has_ended && !x->is_cut && result_next(&it, &pk, &ops)) {
        TRY(take_partition(x, pk, &ops, least));
        if (!x->has_ended && !x->is_cut)
            result_leave(&it, &ops);
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static void go_to(struct search *x, struct bytes key)
{
    x->at.n = 0;
    buf_put_bytes(&x->at, key);
}

/* The least key behind a place. */
static struct bytes key_behind(struct arena *a, const struct read_position *p)
{
    struct buf key = buf_in(a);
    entry_put_rest(&key, token_of_key(p->pk), p->pk, p->partition_done ? slice_all.upper : p->ck);
    if (!p->partition_done && p->rows_begun)
        buf_u8(&key, 0);
    return buf_bytes(&key);
}

static struct bytes next_key(struct search *x, struct bytes key)
{
    struct buf next = buf_in(&x->scratch);
    buf_put_bytes(&next, key);
    buf_u8(&next, 0);
    return buf_bytes(&next);
}

/* Makes known what was read, if it is worth it and there is memory. */
static err_t learn(struct search *x, const struct read_position *behind, bool more, bool *known)
{
    *known = false;
    x->learns = true;
    TRY(take_rows(x));
    x->learns = false;
    if (x->taken < VECTORS_ROWS_MIN)
        return OK;
    struct bytes to = x->upper;
    if (x->is_cut)
        to = next_key(x, x->last);
    else if (more && !x->has_ended)
        to = key_behind(&x->scratch, behind);
    *known = vectors_learn(&x->store->vectors, x->list, buf_bytes(&x->at), to, x->last, x->found,
                           x->found_count, x->cmd->now_s);
    /* Otherwise the caller takes these rows, and needs the chunk's budget to get past them. */
    x->work += *known ? x->taken * WORK_OF_ROW : 0;
    return OK;
}

/* Reads rows up to a key one after another. If room is not 0, it reads so many. They are known
 * then, if that can be, and nothing else is done. */
static err_t read_stretch(struct search *x, struct bytes upper, uint32_t room)
{
    struct read_command cmd = *x->cmd;
    struct read_position position = *x->pos;
    bool more, known;
    cmd.find = NULL;
    cmd.bodies_unneeded = false;
    cmd.slices = &slice_all;
    cmd.slices_count = 1;
    if (token_load(upper.p).value < cmd.end.value) {
        cmd.end = token_load(upper.p);
        cmd.end_exclusive = upper.n == 8;
    }
    TRY(read_rows(x, &cmd, &position, room ? room : ROWS_AT_ONCE, &more));
    x->upper = upper;
    if (room) {
        TRY(learn(x, &position, more, &known));
        if (known)
            return OK;
    }
    x->work += WORK_OF_ROW;
    TRY(take_rows(x));
    if (!bytes_is_null(x->last))
        TRY(note_place(x, x->last));
    if (x->is_cut) {
        go_to(x, key_behind(&x->scratch, x->pos));
    } else if (more && !x->has_ended) {
        position.pk = arena_dup(x->arena, position.pk);
        position.ck = arena_dup(x->arena, position.ck);
        *x->pos = position;
        go_to(x, key_behind(&x->scratch, x->pos));
    } else {
        go_to(x, upper);
    }
    return OK;
}

/* --- What is known ---------------------------------------------------------------------------- */

/* The keys of rows that may be near, within bounds, each once. */
static size_t pick(struct search *x, const struct vector_part *part, struct bytes upper,
                   struct bytes *keys)
{
    uint32_t *numbers = xmalloc((part->count + 1) * sizeof *numbers);
    uint32_t count = vectors_search(x->list, part, &x->near->probe, near_least(x->near), numbers);
    size_t picked = 0, kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct bytes key = vector_key(part, numbers[i]);
        if (bytes_compare(key, buf_bytes(&x->at)) >= 0 && bytes_compare(key, upper) < 0)
            keys[picked++] = key;
    }
    free(numbers);
    if (picked > 1)
        qsort(keys, picked, sizeof *keys, order_bytes);
    for (size_t i = 0; i < picked; i++)
        if (kept == 0 || !bytes_equal(keys[kept - 1], keys[i]))
            keys[kept++] = keys[i];
    return kept;
}

/* Looks at rows of one partition: the first of the keys. *count: how many these were. */
static err_t look_at_rows(struct search *x, const struct bytes *keys, size_t *count)
{
    struct read_command cmd = *x->cmd;
    struct read_position from = {0};
    struct token token;
    struct bytes pk, ck, other;
    size_t n = 0;
    bool more;
    struct arena a;
    arena_init(&a, 0);
    struct slice *slices = arena_array(&a, struct slice, *count);
    err_t err = entry_read(keys[0], &token, &pk, &ck);
    for (; err == OK && n < *count; n++) {
        struct buf behind = buf_in(&a);
        err = entry_read(keys[n], &token, &other, &ck);
        if (err != OK || !bytes_equal(other, pk))
            break;
        buf_put_bytes(&behind, ck);
        buf_u8(&behind, 0);
        slices[n] = (struct slice){ck, buf_bytes(&behind)};
    }
    cmd.find = NULL;
    cmd.bodies_unneeded = cmd.is_range = false;
    cmd.keys = &pk;
    cmd.keys_count = 1;
    cmd.slices = slices;
    cmd.slices_count = *count = n;
    if (err == OK)
        err = read_rows(x, &cmd, &from, UINT32_MAX, &more);
    x->upper = BYTES_NULL;
    if (err == OK)
        err = take_rows(x);
    if (err == OK)
        err = note_place(x, keys[n - 1]);
    x->work += n * WORK_OF_LOOK;
    arena_free(&a);
    return err;
}

static err_t search_part(struct search *x, const struct vector_part *part)
{
    struct bytes upper = buf_bytes(&part->to);
    if (bytes_compare(upper, buf_bytes(&x->end)) > 0)
        upper = buf_bytes(&x->end);
    if (part->now_s > x->cmd->now_s && !x->near->learns)
        return read_stretch(x, upper, 0);
    if (bytes_compare(buf_bytes(&x->at), buf_bytes(&part->last)) > 0) {
        go_to(x, upper);
        return OK;
    }
    struct bytes *keys = xmalloc((part->count + 1) * sizeof *keys);
    size_t count = x->near->learns ? 0 : pick(x, part, upper, keys), i = 0;
    x->work += x->near->learns ? WORK_OF_PASSING : part->count;
    if (count * LOOKS_SHARE > part->count) {
        free(keys);
        return read_stretch(x, upper, 0);
    }
    err_t err = OK;
    while (err == OK && i < count && !(i && is_full(x))) {
        size_t n = count - i < LOOKS_AT_ONCE ? count - i : LOOKS_AT_ONCE;
        err = look_at_rows(x, keys + i, &n);
        i += n;
    }
    free(keys);
    if (err != OK)
        return err;
    if (i < count) {
        go_to(x, key_behind(&x->scratch, x->pos));
        return OK;
    }
    if (bytes_compare(buf_bytes(&part->last), upper) < 0)
        TRY(note_place(x, buf_bytes(&part->last)));
    go_to(x, upper);
    return OK;
}

/* --- The search ------------------------------------------------------------------------------- */

/* Puts a key that stands before all of a token, or behind all: before those of the next one. */
static void put_bound(struct buf *out, struct token token, bool behind)
{
    bool is_last = behind && token.value == INT64_MAX;
    token.value += behind && !is_last;
    token_store(token, buf_extend(out, 8));
    if (is_last)
        memset(buf_extend(out, 3), 0xFF, 3);
}

static void begin(struct search *x)
{
    const struct read_command *cmd = x->cmd;
    if (x->pos->set)
        go_to(x, key_behind(&x->scratch, x->pos));
    else
        put_bound(&x->at, cmd->start, !cmd->start_inclusive);
    put_bound(&x->end, cmd->end, !cmd->end_exclusive);
}

static bool has_moved(const struct search *x, const struct read_position *first)
{
    return x->pos->set && (!first->set || x->pos->pk.p != first->pk.p);
}

static err_t search(struct search *x, bool *more)
{
    struct read_position first = *x->pos;
    begin(x);
    *more = false;
    while (bytes_compare(buf_bytes(&x->at), buf_bytes(&x->end)) < 0) {
        if (has_moved(x, &first) && is_full(x)) {
            *more = true;
            break;
        }
        const struct vector_part *next, *part = vectors_part(x->list, buf_bytes(&x->at), &next);
        uint32_t room = part ? 0 : vectors_make_room(&x->store->vectors, x->list);
        if (x->near->learns && !part && room == 0)
            break;
        struct bytes upper = buf_bytes(&x->end);
        if (next && bytes_compare(buf_bytes(&next->from), upper) < 0)
            upper = buf_bytes(&next->from);
        err_t err = part ? search_part(x, part) : read_stretch(x, upper, room);
        /* Each row may be on another cold page, so the chunk ends with what it has. */
        if ((*more = err == ERR_WOULD_BLOCK && has_moved(x, &first)))
            break;
        TRY(err);
    }
    close_partition(x);
    return OK;
}

static const struct index *index_of(const struct store *s, const struct read_command *cmd,
                                    const struct near *near)
{
    const struct table *t = s->schema ? schema_table_by_id(s->schema, &cmd->table->id) : NULL;
    const struct probe *p = &near->probe;
    /* What cannot be computed with is compared with each row. */
    if (t == NULL || t->incarnation != cmd->table->incarnation || !(p->squares < 1e30f) ||
        (p->similarity == SIMILARITY_COSINE && p->squares < 1e-30f))
        return NULL;
    for (size_t i = 0; i < t->indexes_count; i++) {
        const struct index *x = &t->indexes[i];
        const struct column *c = table_column_by_id(t, x->column_id);
        if (x->slot == near->slot && index_is_of_vectors(t, x) && c->kind == COLUMN_REGULAR &&
            c->type->dimension == p->dimension && x->similarity == p->similarity)
            return x;
    }
    return NULL;
}

err_t store_near(struct store *s, const struct read_command *cmd, const struct near *near,
                 struct read_position *pos, const struct read_budget *budget, struct arena *a,
                 struct buf *out, bool *more, uint64_t *seq_used)
{
    const struct index *index = index_of(s, cmd, near);
    if (index == NULL || !cmd->is_range || cmd->reversed || cmd->with_tombstones ||
        cmd->want_static || cmd->static_only || cmd->partition_limit || cmd->table->statics_in_rows)
        return ERR_UNINDEXED;
    struct search x = {.store = s,
                       .cmd = cmd,
                       .near = near,
                       .list = vectors_of(&s->vectors, cmd->table, index),
                       .pos = pos,
                       .budget = budget,
                       .arena = a,
                       .out = out,
                       .out_start = out->n};
    struct read_position from = *pos;
    size_t marks = budget->marks ? budget->marks->n : 0;
    arena_init(&x.scratch, 64 << 10);
    if (!near->learns)
        x.list->used_s = cmd->now_s;
    err_t err = search(&x, more);
    *seq_used = x.seq_used;
    if (s->has_writer || err != OK)
        store_reader_reset(s);
    if (err == OK) {
        x.sources.scanned = x.work;
        store_count_read(s, cmd->table, &x.sources);
    } else { /* a page is cold, or a read of all rows will find the damage */
        out->n = x.out_start;
        *pos = from;
        if (budget->marks)
            budget->marks->n = marks;
    }
    arena_free(&x.scratch);
    buf_free(&x.at);
    buf_free(&x.end);
    buf_free(&x.open);
    buf_free(&x.read);
    free(x.found);
    return err == OK || err == ERR_WOULD_BLOCK ? err : ERR_UNINDEXED;
}

void store_vectors_write(struct store *s, const struct table *t, const struct mutation *m)
{
    struct cur c = cur_of(m->ops);
    struct op op;
    struct buf key = {0};
    for (size_t i = 0; i < s->vectors.count; i++) {
        struct vector_list *l = s->vectors.lists[i];
        const struct column *column = table_column_by_id(t, l->column_id);
        bool is_ours = false;
        for (size_t k = 0; k < t->indexes_count; k++)
            is_ours |= t->indexes[k].slot == l->slot;
        if (!is_ours || column == NULL || l->incarnation != t->incarnation)
            continue;
        struct search x = {.list = l};
        for (c = cur_of(m->ops); op_next(&c, &op) == OK && op.kind != OP_END;) {
            struct bytes value;
            if (op.kind != OP_ROW || vector_in(&x, op.body, &value) != OK || bytes_is_null(value))
                continue;
            key.n = 0;
            entry_put_rest(&key, m->token, m->pk, op.ck);
            vectors_write(&s->vectors, l, buf_bytes(&key), value);
        }
    }
    buf_free(&key);
}
