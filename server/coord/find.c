/* A secondary index query that asks several replicas.
 *
 * A row that one replica found may be out of date, while the newer version on another replica does
 * not match and was not found there. A chunk therefore takes two rounds. First, each replica lists
 * the rows that it finds. Together these are all rows that can match, because one of the replicas
 * has the newest value of each cell. These rows are then read normally: with tombstones, merging
 * and read repair. A row that was deleted, or now has another value, is dropped when the whole
 * WHERE clause is checked.
 *
 * With several conditions, one replica may have the new value of one and another replica that of
 * the other. So all list the rows of the same leading condition, and say for each which probed
 * conditions they lack. A row is left out only if all replicas have listed it, and all lack the
 * same condition. If that leaves out nearly a whole chunk, the condition that has denied the most
 * rows leads the next one.
 *
 * Replicas list most entries without reading their rows. Once a listed row has turned out to be
 * dead, they read each, because they pass dead rows faster than two rounds do. */
#include "server/coord/read_priv.h"

#include "cql/schema/index.h"

#include <stdlib.h>

/* A list of which fewer rows are left out, for each row that is kept, is worth its cost. */
enum { DENIED_PER_KEPT = 8 };
/* The rows of a list: at least, and of all units together. */
enum { LIST_ROWS_MIN = 128, LIST_ROWS_MAX = 1024 };
/* The bytes of a list with denied rows. After each, another condition may lead. */
enum { PROBED_BYTES_MAX = 32 * 1024 };

struct found {
    struct arena arena;
    /* What the unit reads, while its command is of the rows that were found. */
    struct read_command range;
    /* Behind the partitions that were found. */
    bool more;
    struct read_position end;
    size_t rows; /* that were listed */
    bool has_met_dead;
};

void unit_fit_find(struct unit *u)
{
    u->find = *u->command.find;
    u->find.or_fail = !u->lone;
    u->command.find = &u->find;
}

/* Each list of a range of terms costs all its entries, so those are longer. */
void unit_limit_list(struct unit *u)
{
    uint64_t rows = u->find.ranges_count ? CHUNK_ROWS_MAX : LIST_ROWS_MAX;
    rows = u->find.conditions || !u->r->o.command->is_range ? rows / u->r->concurrency : 0;
    u->budget.rows_max = (uint32_t)min_u64(u->budget.rows_max, max_u64(rows, LIST_ROWS_MIN));
    if (find_probed(&u->find))
        u->budget.bytes_max = min_u64(u->budget.bytes_max, PROBED_BYTES_MAX);
}

/* With a limit of tombstones, the outcome must not depend on which rows the replicas have read. */
bool unit_trusts_entries(const struct unit *u)
{
    return find_lists(&u->find) && !(u->found && u->found->has_met_dead) &&
           !too_many_tombstones(&u->r->o, UINT64_MAX);
}

void unit_search_key(struct unit *u)
{
    u->command = read_command_in_key(&u->command);
    u->command.find = u->r->o.command->find;
    u->keyed = false;
}

void unit_find_refused(struct unit *u)
{
    if (find_drop_leading(&u->find))
        return;
    u->command.find = NULL;
    const struct read_command *c = u->r->o.command;
    for (size_t key = 0; !c->is_range && key < c->keys_count; key++) {
        if (!bytes_equal(u->position.pk, c->keys[key]))
            continue;
        u->command = read_command_of_key(c, key);
        u->command.find = NULL;
        u->keyed = u->is_refused = true;
    }
}

/* --- What the replicas have listed ------------------------------------------------------------ */

/* A row, or a partition that is listed without rows. It points into an answer. */
struct listed {
    struct token token;
    struct bytes pk, ck;
    bool is_row;
    uint8_t denied_by; /* a set of conditions */
};

struct found_list {
    struct listed *items;
    size_t count, cap;
    size_t answers; /* that it is made of */
    bool is_sorted;
};

static int by_place(const void *pa, const void *pb)
{
    const struct listed *a = pa, *b = pb;
    int c = partition_compare(a->token, a->pk, b->token, b->pk);
    return c ? c : a->is_row != b->is_row ? a->is_row - b->is_row : bytes_compare(a->ck, b->ck);
}

static bool same_partition(const struct listed *a, const struct listed *b)
{
    return a->token.value == b->token.value && bytes_equal(a->pk, b->pk);
}

/* Returns the last place that a chunk with this end covers. */
static struct listed place_of(const struct read_position *p)
{
    return (struct listed){token_of_key(p->pk), p->pk, p->partition_done ? slice_all.upper : p->ck,
                           p->partition_done || p->rows_begun, 0};
}

/* Returns the least place at which an answer ended early; NULL: none did. */
static const struct read_position *least_end(const struct read_command *c,
                                             const struct replica_answer *answers, size_t count)
{
    const struct read_position *least = NULL;
    for (size_t i = 0; i < count; i++)
        if (answers[i].more &&
            (least == NULL || read_position_compare(c, &answers[i].end, least) < 0))
            least = &answers[i].end;
    return least;
}

static void add(struct found_list *l, const struct listed *item)
{
    if (l->count == l->cap) {
        l->cap = l->cap ? 2 * l->cap : 256;
        l->items = xrealloc(l->items, l->cap * sizeof *l->items);
    }
    l->is_sorted &= l->count == 0 || by_place(&l->items[l->count - 1], item) < 0;
    l->items[l->count++] = *item;
}

/* Adds what an answer lists, up to `end` if that is not NULL. */
static err_t collect(const struct find *find, struct bytes answer, const struct listed *end,
                     struct found_list *l)
{
    struct listed item = {0};
    struct result_ops it = result_ops(answer);
    l->answers++;
    while (result_next_op(&it)) {
        if (it.pk.p != item.pk.p)
            item = (struct listed){token_of_key(it.pk), it.pk, bytes_str(""), false, 0};
        if (it.op.kind == OP_ROW) {
            item.ck = it.op.ck;
            item.is_row = true;
            item.denied_by = find_lists(find) && it.op.body.n ? it.op.body.p[0] : 0;
        } else if (it.op.kind != OP_END || item.is_row) {
            continue;
        }
        if (end && by_place(&item, end) > 0)
            break;
        add(l, &item);
    }
    return it.err;
}

/* Makes one sorted list of the answers. They are usually equal, and then one stands for all. */
static err_t collect_all(const struct find *find, const struct replica_answer *answers,
                         size_t count, const struct read_position *end, struct found_list *l)
{
    struct listed last = end ? place_of(end) : (struct listed){0};
    for (size_t i = 0; i < count; i++)
        if (i == 0 || !bytes_equal(answers[i].result, answers[0].result))
            TRY(collect(find, answers[i].result, end ? &last : NULL, l));
    if (!l->is_sorted)
        qsort(l->items, l->count, sizeof *l->items, by_place);
    return OK;
}

/* Leaves each row once, and none that all answers deny for the same condition. denials: how many
 * rows each condition has taken out. */
static void drop_denied(const struct find *find, struct found_list *l, size_t *denials)
{
    size_t kept = 0;
    for (size_t i = 0, next; i < l->count; i = next) {
        unsigned by = l->items[i].denied_by & find_probed(find);
        for (next = i + 1; next < l->count && by_place(&l->items[i], &l->items[next]) == 0; next++)
            by &= l->items[next].denied_by;
        if (by == 0 || next - i < l->answers)
            l->items[kept++] = l->items[i];
        else
            for (; by; by &= by - 1)
                denials[__builtin_ctz(by)]++;
    }
    l->count = kept;
}

static void choose_leading(struct find *find, const size_t *denials, size_t kept)
{
    unsigned best = 0;
    for (unsigned i = 1; i < FIND_CONDITIONS_MAX; i++)
        best = denials[i] > denials[best] ? i : best;
    if (denials[best] > DENIED_PER_KEPT * kept)
        *find = find_led_by(find, best);
}

/* --- The read of these rows ------------------------------------------------------------------- */

/* True if the rows that were found do not say which ones are to be read. With a limit a replica
 * names the first ones of a partition, and those may be deleted elsewhere. */
static bool finds_partitions(const struct read_command *c, const struct found_list *l)
{
    const struct table *t = c->table;
    if (c->partition_limit || t->ck_count == 0)
        return true;
    for (size_t i = 0; i < l->count; i++)
        if (l->items[i].is_row && l->items[i].ck.n == 0)
            return true;
    for (size_t i = 0; i < t->indexes_count; i++)
        if (t->indexes[i].slot == c->find->slot)
            return table_column_by_id(t, t->indexes[i].column_id)->kind == COLUMN_STATIC;
    return true;
}

static struct read_position position_at(const struct listed *at, bool is_behind, struct arena *a)
{
    return (struct read_position){.set = true,
                                  .pk = arena_dup(a, at->pk),
                                  .partition_done = is_behind,
                                  .rows_begun = !is_behind,
                                  .ck = is_behind ? BYTES_NULL : arena_dup(a, at->ck)};
}

/* The list is complete up to `last`. Sets where the chunk ends, and makes the list fit that. A
 * partition in which it ends is read even without rows, because later chunks lack its static row.
 * If the rows do not say where, that partition is left to the next chunk, or is read whole. */
static void end_at(struct unit *u, struct listed last, struct found_list *l, bool *whole)
{
    struct found *f = u->found;
    bool is_last_row = last.is_row && f->range.table->ck_count == 0;
    bool is_inside = !is_last_row && !bytes_equal(last.ck, slice_all.upper);
    bool by_rows = is_inside && !*whole && last.is_row;
    if (is_inside && !by_rows) {
        while (l->count && same_partition(&l->items[l->count - 1], &last))
            l->count--;
        is_inside = l->count == 0;
        *whole |= is_inside;
        last = is_inside ? last : l->items[l->count - 1];
    }
    if (is_inside && (l->count == 0 || !same_partition(&l->items[l->count - 1], &last)))
        add(l, &(struct listed){last.token, last.pk, bytes_str(""), false, 0});
    f->end = position_at(&last, !by_rows, &f->arena);
}

/* Makes u's command read the partitions of the list, or only its rows. */
static void read_listed(struct unit *u, const struct found_list *l, bool whole)
{
    struct read_command *c = &u->command;
    struct arena *a = &u->found->arena;
    struct bytes *keys = arena_array(a, struct bytes, l->count);
    struct slice *slices = arena_array(a, struct slice, whole ? 0 : l->count);
    uint32_t *starts = arena_array(a, uint32_t, l->count + 1), count = 0;
    u->found->rows = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        const struct listed *x = &l->items[i];
        u->found->rows += x->is_row;
        if (i == 0 || !same_partition(x - 1, x)) {
            starts[count] = i;
            keys[count++] = arena_dup(a, x->pk);
        }
        if (whole)
            continue;
        slices[i] = slice_of_row(a, x->ck);
        if (!x->is_row)
            slices[i].upper.n = 0;
    }
    starts[count] = (uint32_t)l->count;
    c->find = NULL;
    c->is_range = false;
    c->keys = keys;
    c->keys_count = count;
    if (whole || count == 0)
        return;
    c->slices = slices;
    c->slices_count = l->count;
    c->key_slices = starts;
}

static void take_list(struct unit *u, struct found_list *l, const struct read_position *end)
{
    struct found *f = u->found;
    size_t denials[FIND_CONDITIONS_MAX] = {0};
    size_t most = 2 * max_u64(u->budget.rows_max, LIST_ROWS_MIN);
    drop_denied(&u->find, l, denials);
    bool whole = finds_partitions(&u->command, l), is_cut = l->count > most;
    f->range = u->command;
    f->more = end || is_cut;
    if (end && !is_cut)
        choose_leading(&u->find, denials, l->count);
    l->count = is_cut ? most : l->count;
    if (f->more)
        end_at(u, is_cut ? l->items[most - 1] : place_of(end), l, &whole);
    /* The chunk's position must be one of the keys. */
    if (u->position.set && l->count && !bytes_equal(u->position.pk, l->items[0].pk)) {
        struct listed first = {token_of_key(u->position.pk), u->position.pk, bytes_str(""), false,
                               0};
        add(l, &first);
        memmove(l->items + 1, l->items, (l->count - 1) * sizeof *l->items);
        l->items[0] = first;
    }
    read_listed(u, l, whole);
}

err_t unit_found(struct unit *u, const struct replica_answer *answers, size_t count)
{
    if (u->found == NULL) {
        u->found = xcalloc(1, sizeof *u->found);
        arena_init(&u->found->arena, 0);
    }
    if (u->out == 0)
        arena_reset(&u->found->arena);
    const struct read_position *end = least_end(&u->command, answers, count);
    struct found_list l = {.is_sorted = true};
    err_t err = collect_all(&u->find, answers, count, end, &l);
    if (err == OK)
        take_list(u, &l, end);
    free(l.items);
    return err;
}

bool unit_found_end(struct unit *u, const struct read_position **end)
{
    size_t live = 0;
    for (struct result_ops it = result_ops(buf_bytes(&u->chunk)); result_next_row(&it);)
        live++;
    u->found->has_met_dead |= live < u->found->rows;
    u->command = u->found->range;
    *end = &u->found->end;
    return u->found->more;
}

void unit_found_free(struct unit *u)
{
    if (u->found == NULL)
        return;
    arena_free(&u->found->arena);
    free(u->found);
    u->found = NULL;
}
