/* Changes to one partition joined into one mutation.
 *
 * A request usually makes one change, and its mutation is written at once. A batch's changes are
 * sorted by table, partition, kind and clustering key; rows that meet are merged as replicas would
 * merge them, so a batch costs a replica no more than its outcome. */
#include "cql/plan/write/modify_priv.h"

#include "cql/data/counter.h"
#include "cql/data/reconcile.h"

err_t modify_refuse_bytes(struct exec_env *env)
{
    return fail_set(env->fail, ERR_INVALID, "The statement changes more than %zu bytes",
                    MODIFY_BYTES_MAX);
}

err_t modify_changes_add(struct modify_changes *l, struct exec_env *env,
                         const struct modify_change *change)
{
    l->bytes +=
        64 + change->pk.n + change->lower.n + change->upper.n + change->ck.n + change->body.n;
    if (l->bytes > MODIFY_BYTES_MAX)
        return modify_refuse_bytes(env);
    if (l->count == l->cap) {
        size_t cap = l->cap ? l->cap * 2 : 2;
        struct modify_change *items = arena_alloc(env->arena, cap * sizeof *items);
        if (l->count)
            memcpy(items, l->items, l->count * sizeof *items);
        l->items = items;
        l->cap = cap;
    }
    l->items[l->count] = *change;
    l->items[l->count].index = l->count;
    l->count++;
    return OK;
}

static int compare_partition(const struct modify_change *a, const struct modify_change *b)
{
    int by_table = memcmp(a->table->id.b, b->table->id.b, sizeof a->table->id.b);
    return by_table ? by_table : bytes_compare(a->pk, b->pk);
}

static int compare_changes(const void *pa, const void *pb)
{
    const struct modify_change *a = pa, *b = pb;
    int order = compare_partition(a, b);
    if (order == 0)
        order = (a->kind > b->kind) - (a->kind < b->kind);
    if (order == 0 && a->kind == OP_RANGE_TOMBSTONE)
        order = bytes_compare(a->lower, b->lower);
    if (order == 0 && a->kind == OP_ROW)
        order = bytes_compare(a->ck, b->ck);
    return order ? order : (a->index > b->index) - (a->index < b->index);
}

/* Do a and b, neighbours in order, become one op. */
static bool joinable(const struct modify_change *a, const struct modify_change *b)
{
    return a->kind == b->kind && (a->kind == OP_PARTITION_DELETION || a->kind == OP_STATIC_ROW ||
                                  (a->kind == OP_ROW && bytes_equal(a->ck, b->ck)));
}

static err_t join(struct modify_change *a, const struct modify_change *b, struct arena *arena)
{
    if (a->kind == OP_PARTITION_DELETION) {
        a->deletion = deletion_max(a->deletion, b->deletion);
        return OK;
    }
    a->is_joined = true;
    struct buf body = buf_in(arena);
    buf_reserve(&body, a->body.n + b->body.n + 16);
    bool empty;
    TRY(a->table->is_counter ? counter_join(a->body, b->body, &body)
                             : row_merge(a->body, b->body, DELETION_NONE, &body, &empty));
    a->body = buf_bytes(&body);
    return OK;
}

/* What the path of a cell counts for: the value that it is made of. */
static size_t path_bytes(const struct column *c, struct bytes path, struct arena *arena)
{
    struct cur cur = cur_of(path);
    struct bytes key;
    if (c == NULL || path.n == 0 || c->type->id == TYPE_UDT)
        return path.n;
    const struct type *type =
        c->type->id == TYPE_LIST ? type_native(TYPE_TIMEUUID) : c->type->params[0];
    return type_key_decode(type, false, &cur, arena, &key) == OK ? key.n : path.n;
}

/* What the cells of a row count for after some of them gave way to others. */
static err_t cells_bytes(const struct modify_change *change, struct arena *arena, size_t *out)
{
    struct row row;
    struct cell cell;
    uint32_t last = UINT32_MAX;
    TRY(row_decode(change->body, &row));
    struct cell_iter it = row_cells(&row);
    for (*out = 0; cell_next(&it, &cell); last = cell.column_id) {
        bool is_complex = cell.flags & (CELL_COMPLEX_DELETION | CELL_HAS_PATH);
        if (is_complex && cell.column_id != last)
            *out += MODIFY_DATA_COMPLEX;
        if (cell.flags & CELL_COMPLEX_DELETION)
            continue;
        const struct column *c = table_column_by_id(change->table, cell.column_id);
        bool is_delta = (cell.flags & CELL_COUNTER) && !(cell.flags & CELL_TOMBSTONE);
        *out += MODIFY_DATA_CELL + cell.value.n + path_bytes(c, cell.path, arena) +
                (is_delta ? MODIFY_DATA_COUNTER : 0);
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static void put_change(struct buf *out, const struct modify_change *c)
{
    switch (c->kind) {
    case OP_PARTITION_DELETION: op_put_partition_deletion(out, c->deletion); break;
    case OP_STATIC_ROW: op_put_static_row(out, c->body); break;
    case OP_RANGE_TOMBSTONE: op_put_range_tombstone(out, c->lower, c->upper, c->deletion); break;
    case OP_ROW: op_put_row(out, c->ck, c->body); break;
    case OP_END: break;
    }
}

/* The mutation of count changes of one partition. */
static err_t build(const struct modify_change *changes, size_t count, struct exec_env *env,
                   struct built_mutation *built)
{
    const struct modify_change *first = &changes[0];
    size_t bytes = 64 + first->pk.n, data_bytes = MODIFY_DATA_PARTITION;
    for (size_t i = 0; i < count; i++) {
        bytes += 64 + changes[i].lower.n + changes[i].upper.n + changes[i].ck.n + changes[i].body.n;
        size_t cells = changes[i].cells_bytes;
        if (changes[i].is_joined)
            TRY(cells_bytes(&changes[i], env->arena, &cells));
        data_bytes += changes[i].row_bytes + cells;
    }
    struct buf out = buf_in(env->arena);
    out.p = arena_alloc(env->arena, bytes);
    out.cap = bytes;
    struct token token = mutation_begin(&out, first->table, env->now.wall, first->pk);
    for (size_t i = 0; i < count; i++)
        put_change(&out, &changes[i]);
    *built = (struct built_mutation){
        .table = first->table,
        .token = token,
        .bytes = buf_bytes(&out),
        .data_bytes = data_bytes,
    };
    return OK;
}

/* A group of changes and when its first one appeared. */
struct group {
    size_t start, count, index;
};

static int compare_groups(const void *pa, const void *pb)
{
    const struct group *a = pa, *b = pb;
    return (a->index > b->index) - (a->index < b->index);
}

/* Sorts, joins rows that meet, and finds the groups of one partition each. */
static err_t group_changes(struct modify_changes *l, struct arena *arena, struct group **groups_out,
                           size_t *count_out)
{
    size_t in_order = 1; /* as the rows of a series mostly are */
    while (in_order < l->count && compare_changes(&l->items[in_order - 1], &l->items[in_order]) < 0)
        in_order++;
    if (in_order < l->count)
        qsort(l->items, l->count, sizeof *l->items, compare_changes);
    struct group *groups = arena_array(arena, struct group, l->count);
    size_t groups_count = 0, kept = 0;
    for (size_t i = 0; i < l->count; i++) {
        struct modify_change *c = &l->items[i];
        struct group *g = groups_count ? &groups[groups_count - 1] : NULL;
        if (g == NULL || compare_partition(&l->items[g->start], c) != 0) {
            groups[groups_count++] = (struct group){kept, 1, c->index};
            l->items[kept++] = *c;
            continue;
        }
        if (c->index < g->index)
            g->index = c->index;
        if (joinable(&l->items[kept - 1], c)) {
            TRY(join(&l->items[kept - 1], c, arena));
            continue;
        }
        l->items[kept++] = *c;
        g->count++;
    }
    l->count = kept;
    qsort(groups, groups_count, sizeof *groups, compare_groups);
    *groups_out = groups;
    *count_out = groups_count;
    return OK;
}

err_t modify_merge(struct modify_changes *l, struct exec_env *env, struct built_mutation **out,
                   size_t *count)
{
    *count = 0;
    *out = arena_array(env->arena, struct built_mutation, l->count + 1);
    if (l->count == 0)
        return OK;
    if (l->count == 1) {
        *count = 1;
        return build(&l->items[0], 1, env, &(*out)[0]);
    }
    struct group *groups;
    size_t groups_count;
    TRY(group_changes(l, env->arena, &groups, &groups_count));
    for (size_t i = 0; i < groups_count; i++)
        TRY(build(&l->items[groups[i].start], groups[i].count, env, &(*out)[(*count)++]));
    return OK;
}
