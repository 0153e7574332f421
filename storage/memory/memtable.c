/* The memtable: tables → partitions → rows, each level ordered, over one arena. See memtable.h.
 *
 * A partition of one row, the usual case of a key-value table, is two allocations: the partition
 * with its key, the row with its clustering key and body behind one another. What few partitions
 * have (deletion, static row, range tombstones) hangs off a pointer. */
#include "storage/memory/memtable.h"

#include <stdlib.h>

struct row_item {
    struct tree_item item;
    struct body body;
    uint64_t seq;
    uint8_t key[]; /* clustering key, then the first body */
};

/* What only some partitions have. */
struct partition_extra {
    struct deletion deletion;
    struct body static_row; /* n == 0: none */
    struct range_list ranges;
    uint64_t seq;
};

struct memtable_entry {
    struct tree_item item;
    struct tree rows;
    struct token token;
    struct partition_extra *extra; /* NULL: none */
    uint8_t key[];                 /* pk */
};

struct table_content {
    uint32_t slot;
    struct uuid id;
    uint64_t incarnation;
    struct tree partitions;
    size_t applied_bytes;
};

struct memtable {
    struct arena arena;
    struct tree_memory nodes;
    struct table_content *tables;          /* by slot */
    size_t tables_count, tables_cap, last; /* last: index of the table last written */
    struct body_memory bodies;
    size_t entries;
    bool applied;
};

static const struct tree_rules partition_rules = {offsetof(struct memtable_entry, key), true};
static const struct tree_rules row_rules = {offsetof(struct row_item, key), false};
static const struct range_list no_ranges = {0};

struct memtable *memtable_new(void)
{
    struct memtable *m = xcalloc(1, sizeof *m);
    arena_init(&m->arena, 0);
    m->nodes.arena = m->bodies.arena = &m->arena;
    return m;
}

void memtable_take_huge(struct memtable *m, void *(*take)(void))
{
    m->arena.take_huge = take;
}

void memtable_free(struct memtable *m)
{
    if (m == NULL)
        return;
    arena_free(&m->arena);
    body_memory_free(&m->bodies);
    free(m->tables);
    free(m);
}

size_t memtable_bytes(const struct memtable *m)
{
    return arena_bytes(&m->arena) + body_memory_bytes(&m->bodies) +
           m->tables_cap * sizeof *m->tables;
}

bool memtable_is_empty(const struct memtable *m)
{
    return !m->applied;
}

size_t memtable_entries(const struct memtable *m)
{
    return m->entries;
}

/* --- Tables ----------------------------------------------------------------------------------- */

/* The first table with a slot >= slot. */
static size_t table_search(const struct memtable *m, uint32_t slot)
{
    size_t low = 0, high = m->tables_count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        if (m->tables[mid].slot < slot)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

static const struct table_content *table_get(const struct memtable *m, uint32_t slot)
{
    size_t i = table_search(m, slot);
    return i < m->tables_count && m->tables[i].slot == slot ? &m->tables[i] : NULL;
}

/* The table's content, made when there is none; NULL when the mutation is of an older
 * incarnation. */
static struct table_content *table_for(struct memtable *m, const struct table *t,
                                       uint64_t incarnation)
{
    size_t i = m->last;
    if (i >= m->tables_count || m->tables[i].slot != t->slot)
        i = table_search(m, t->slot);
    m->last = i;
    if (i < m->tables_count && m->tables[i].slot == t->slot) {
        struct table_content *c = &m->tables[i];
        if (c->incarnation > incarnation)
            return NULL;
        if (c->incarnation < incarnation)
            c->partitions = (struct tree){0};
        c->incarnation = incarnation;
        return c;
    }
    if (m->tables_count == m->tables_cap) {
        m->tables_cap = m->tables_cap ? m->tables_cap * 2 : 4;
        m->tables = xrealloc(m->tables, m->tables_cap * sizeof *m->tables);
    }
    memmove(&m->tables[i + 1], &m->tables[i], (m->tables_count - i) * sizeof *m->tables);
    m->tables_count++;
    m->tables[i] = (struct table_content){.slot = t->slot, .id = t->id, .incarnation = incarnation};
    return &m->tables[i];
}

void memtable_drop_table(struct memtable *m, uint32_t slot)
{
    size_t i = table_search(m, slot);
    if (i == m->tables_count || m->tables[i].slot != slot)
        return;
    m->tables_count--;
    memmove(&m->tables[i], &m->tables[i + 1], (m->tables_count - i) * sizeof *m->tables);
}

void memtable_move_table(struct memtable *m, uint32_t slot, uint32_t to)
{
    ensure(to > slot && table_get(m, to) == NULL);
    if (table_get(m, slot) == NULL)
        return;
    size_t i = table_search(m, slot), k = table_search(m, to) - 1;
    struct table_content moved = m->tables[i];
    moved.slot = to;
    memmove(&m->tables[i], &m->tables[i + 1], (k - i) * sizeof *m->tables);
    m->tables[k] = moved;
}

static struct memtable_table table_view(const struct table_content *c)
{
    return (struct memtable_table){c->slot, c->id, c->incarnation, c->partitions.count,
                                   c->applied_bytes};
}

bool memtable_table_next(const struct memtable *m, size_t *i, struct memtable_table *out)
{
    if (*i >= m->tables_count)
        return false;
    *out = table_view(&m->tables[(*i)++]);
    return true;
}

bool memtable_table_find(const struct memtable *m, uint32_t slot, struct memtable_table *out)
{
    const struct table_content *c = table_get(m, slot);
    if (c)
        *out = table_view(c);
    return c != NULL;
}

/* --- Writing ---------------------------------------------------------------------------------- */

static uint64_t token_prefix(struct token t)
{
    return (uint64_t)t.value ^ (1ull << 63);
}

static struct memtable_entry *partition_for(struct memtable *m, struct table_content *c,
                                            struct token token, struct bytes pk)
{
    struct tree_path path;
    struct memtable_entry *e =
        tree_locate(&c->partitions, &partition_rules, token_prefix(token), pk, &path);
    if (e)
        return e;
    e = body_memory_take(&m->bodies, sizeof *e + pk.n);
    *e = (struct memtable_entry){.item.key_n = (uint32_t)pk.n, .token = token};
    if (pk.n)
        memcpy(e->key, pk.p, pk.n);
    tree_insert(&c->partitions, &partition_rules, &m->nodes, &path, e);
    m->entries++;
    return e;
}

static err_t row_add(struct memtable *m, struct memtable_entry *e, const struct op *op,
                     uint64_t seq, struct body_conflicts *conflicts)
{
    if (op->ck.n > MUTATION_CK_MAX || op->body.n > BODY_BYTES_MAX)
        return ERR_CORRUPT;
    struct tree_path path;
    struct row_item *row = tree_locate(&e->rows, &row_rules, 0, op->ck, &path);
    if (row) {
        if (seq > row->seq)
            row->seq = seq;
        return body_merge(&m->bodies, &row->body, op->body, conflicts);
    }
    bool says_nothing;
    TRY(row_says_nothing(op->body, &says_nothing));
    if (says_nothing)
        return OK;
    bool is_small = op->body.n < BODY_LARGE_BYTES;
    size_t size = (sizeof *row + op->ck.n + (is_small ? op->body.n : 0) + 15) & ~(size_t)15;
    row = body_memory_take(&m->bodies, size);
    row->item.key_n = (uint32_t)op->ck.n;
    row->seq = seq;
    if (op->ck.n)
        memcpy(row->key, op->ck.p, op->ck.n);
    row->body = (struct body){0};
    if (is_small)
        row->body = (struct body){.p = memcpy(row->key + op->ck.n, op->body.p, op->body.n),
                                  .n = (uint32_t)op->body.n,
                                  .cap = (uint32_t)(size - sizeof *row - op->ck.n)};
    else
        TRY(body_merge(&m->bodies, &row->body, op->body, NULL));
    tree_insert(&e->rows, &row_rules, &m->nodes, &path, row);
    m->entries++;
    return OK;
}

static struct partition_extra *extra_for(struct memtable *m, struct memtable_entry *e, uint64_t seq)
{
    if (e->extra == NULL) {
        e->extra = body_memory_take(&m->bodies, sizeof *e->extra);
        *e->extra = (struct partition_extra){.deletion = DELETION_NONE};
    }
    if (seq > e->extra->seq)
        e->extra->seq = seq;
    return e->extra;
}

/* A deletion of the partition, or of a range, that is newer than a row which comes now. */
static void note_covered(const struct partition_extra *x, const struct op *op,
                         struct body_conflicts *conflicts)
{
    struct row_loss loss;
    struct deletion by = deletion_max(x->deletion, range_list_at(&x->ranges, op->ck));
    if (row_is_covered(by, op->body, &loss) && conflicts->count++ == 0)
        conflicts->loss = loss;
}

static err_t op_apply(struct memtable *m, struct memtable_entry *e, const struct op *op,
                      uint64_t seq, struct memtable_counts *counts)
{
    struct body_conflicts *conflicts = counts ? &counts->conflicts : NULL;
    if (counts)
        counts->rows += op->kind == OP_ROW || op->kind == OP_STATIC_ROW;
    if (op->kind == OP_ROW) {
        if (__builtin_expect(e->extra != NULL, 0) && counts)
            note_covered(e->extra, op, conflicts);
        return row_add(m, e, op, seq, conflicts);
    }
    struct partition_extra *x = extra_for(m, e, seq);
    size_t ranges = x->ranges.count;
    switch (op->kind) {
    case OP_PARTITION_DELETION:
        if (deletion_supersedes(op->deletion, x->deletion)) {
            x->deletion = op->deletion;
            range_list_cover(&x->ranges, x->deletion);
        }
        break;
    case OP_RANGE_TOMBSTONE:
        if (op->lower.n > MUTATION_CK_MAX || op->upper.n > MUTATION_CK_MAX)
            return ERR_CORRUPT;
        if (deletion_supersedes(op->deletion, x->deletion))
            range_list_add(&x->ranges, &m->arena,
                           (struct range_tombstone){op->lower, op->upper, op->deletion});
        break;
    case OP_STATIC_ROW: return body_merge(&m->bodies, &x->static_row, op->body, conflicts);
    default: return ERR_CORRUPT;
    }
    m->entries = m->entries - ranges + x->ranges.count;
    return OK;
}

/* Of a table whose static row is the row with the empty clustering key (cql/schema/compact.h): the
 * op as it is stored. False: it says nothing. */
static bool op_to_rows(struct op *op)
{
    static const uint8_t floor = LEAST_CLUSTERING;
    if (op->kind == OP_STATIC_ROW) {
        op->kind = OP_ROW;
        op->ck = bytes_str("");
    }
    if (op->kind == OP_RANGE_TOMBSTONE && op->lower.n == 0) /* covers rows, not the static one */
        op->lower = bytes_of(&floor, 1);
    return op->kind != OP_RANGE_TOMBSTONE || bytes_compare(op->lower, op->upper) < 0;
}

err_t memtable_apply(struct memtable *m, const struct table *t, const struct mutation *mutation,
                     uint64_t seq)
{
    return memtable_apply_counted(m, t, mutation, seq, NULL);
}

err_t memtable_apply_counted(struct memtable *m, const struct table *t,
                             const struct mutation *mutation, uint64_t seq,
                             struct memtable_counts *counts)
{
    if (mutation->pk.n > MUTATION_PK_MAX)
        return ERR_CORRUPT;
    struct table_content *c = table_for(m, t, mutation->incarnation);
    m->applied = true;
    if (c == NULL)
        return OK;
    c->applied_bytes += mutation->pk.n + mutation->ops.n;
    struct memtable_entry *e = NULL;
    struct cur cur = cur_of(mutation->ops);
    struct op op;
    for (;;) {
        TRY(op_next(&cur, &op));
        if (op.kind == OP_END)
            return OK;
        if (__builtin_expect(t->statics_in_rows, 0) && !op_to_rows(&op))
            continue;
        if (e == NULL)
            e = partition_for(m, c, mutation->token, mutation->pk);
        TRY(op_apply(m, e, &op, seq, counts));
    }
}

/* --- Reading ---------------------------------------------------------------------------------- */

static void partition_view(const struct memtable_entry *e, struct memtable_partition *out)
{
    const struct partition_extra *x = e->extra;
    *out = (struct memtable_partition){
        .token = e->token,
        .pk = bytes_of(e->key, e->item.key_n),
        .deletion = x ? x->deletion : DELETION_NONE,
        .ranges = x ? &x->ranges : &no_ranges,
        .seq = x ? x->seq : 0,
        .rows_count = e->rows.count,
        .entry = e,
    };
}

bool memtable_ahead(const struct memtable *m, uint32_t slot, struct token token,
                    struct tree_ahead *out)
{
    const struct table_content *c = table_get(m, slot);
    *out = c ? tree_ahead_begin(&c->partitions, token_prefix(token)) : (struct tree_ahead){0};
    return out->steps > 0;
}

bool memtable_find(const struct memtable *m, uint32_t slot, struct token token, struct bytes pk,
                   struct memtable_partition *out)
{
    const struct table_content *c = table_get(m, slot);
    if (c == NULL)
        return false;
    struct tree_path path;
    const struct memtable_entry *e =
        tree_locate(&c->partitions, &partition_rules, token_prefix(token), pk, &path);
    if (e)
        partition_view(e, out);
    return e != NULL;
}

void memtable_seek_partition(const struct memtable *m, uint32_t slot, struct token token,
                             struct bytes pk, bool after, struct memtable_cursor *cursor)
{
    const struct table_content *c = table_get(m, slot);
    cursor->pos = (struct tree_pos){0};
    if (c)
        cursor->pos = tree_seek(&c->partitions, &partition_rules, token_prefix(token), pk, after);
}

void memtable_seek(const struct memtable *m, uint32_t slot, struct token token,
                   struct memtable_cursor *cursor)
{
    memtable_seek_partition(m, slot, token, BYTES_NULL, false, cursor);
}

bool memtable_next(struct memtable_cursor *cursor, struct memtable_partition *out)
{
    const struct memtable_entry *e = tree_next(&cursor->pos);
    if (e)
        partition_view(e, out);
    return e != NULL;
}

static struct memtable_row body_view(const struct body *b, struct bytes ck, uint64_t seq)
{
    const struct layer *layers = body_layers(b);
    return (struct memtable_row){ck, layers ? BYTES_NULL : bytes_of(b->p, b->n), seq, layers};
}

static void row_view(const struct row_item *row, struct memtable_row *out)
{
    *out = body_view(&row->body, bytes_of(row->key, row->item.key_n), row->seq);
}

bool memtable_static_row(const struct memtable_partition *p, struct memtable_row *out)
{
    const struct partition_extra *x = p->entry->extra;
    if (x == NULL || x->static_row.n == 0)
        return false;
    *out = body_view(&x->static_row, BYTES_NULL, x->seq);
    return true;
}

bool memtable_lone_row(const struct memtable_partition *p, struct memtable_row *out)
{
    const struct memtable_entry *e = p->entry;
    if (e->rows.count != 1 || e->extra || e->rows.height != 0)
        return false;
    row_view(e->rows.root, out);
    return true;
}

void memtable_rows_begin(const struct memtable_partition *p, struct bytes lower, struct bytes upper,
                         bool reversed, struct memtable_rows *it)
{
    struct bytes start = reversed ? upper : lower;
    it->reversed = reversed;
    it->bound = reversed ? lower : upper;
    it->pos = tree_seek(&p->entry->rows, &row_rules, 0, start, false);
}

bool memtable_rows_next(struct memtable_rows *it, struct memtable_row *out)
{
    const struct row_item *row = it->reversed ? tree_prev(&it->pos) : tree_next(&it->pos);
    if (row == NULL)
        return false;
    int c = bytes_compare(bytes_of(row->key, row->item.key_n), it->bound);
    if (it->reversed ? c < 0 : c >= 0) {
        it->pos = (struct tree_pos){0}; /* stays at the end however often it is asked */
        return false;
    }
    row_view(row, out);
    return true;
}

bool memtable_row_find(const struct memtable_partition *p, struct bytes ck,
                       struct memtable_row *out)
{
    struct tree_path path;
    const struct row_item *row = tree_locate(&p->entry->rows, &row_rules, 0, ck, &path);
    if (row)
        row_view(row, out);
    return row != NULL;
}
