/* See vectors_ahead.h. */
#include "server/parts/vectors_ahead.h"

#include "cql/schema/index.h"
#include "server/shard/shard.h"
#include "storage/store.h"

#include <stdlib.h>

/* Between two steps, of which each takes a millisecond or two; and between two passes. */
enum { STEP_US = 8 * 1000, PASS_US = 60 * 1000 * 1000 };
/* Of a read: known rows are passed over, and the first ones that are not are read. */
enum { STEP_WORK = 2000 };

struct vectors_ahead {
    struct part part;
    struct shard *shard;
    struct mono_us due;
    /* What is gone over: the schema, of which the tables before `next` are done; the table in hand
     * (NULL: none), and its index. */
    const struct schema *schema;
    size_t next, index;
    const struct table *table;
    /* Where the next step goes on, and its memory. */
    struct read_position position;
    struct buf pk, ck;
    struct arena arena;
};

static struct vectors_ahead *vectors_ahead_of(const struct part *p)
{
    return container_of(p, struct vectors_ahead, part);
}

/* Leads to the next index of vectors. False: there is none. */
static bool find_index(struct vectors_ahead *l)
{
    for (;;) {
        for (; l->table && l->index < l->table->indexes_count; l->index++)
            if (index_is_of_vectors(l->table, &l->table->indexes[l->index]))
                return true;
        l->index = 0;
        l->table = schema_next_table(l->schema, NULL, &l->next);
        if (l->table == NULL)
            return false;
    }
}

/* Reads some rows that are not known yet. *more: there may be others. */
static err_t learn(struct vectors_ahead *l, bool *more)
{
    static const uint8_t top[1] = {0xFF};
    const struct slice all = {bytes_str(""), bytes_of(top, 1)};
    const struct index *x = &l->table->indexes[l->index];
    struct near near = {
        .probe = {.similarity = x->similarity,
                  .dimension = table_column_by_id(l->table, x->column_id)->type->dimension,
                  .squares = 1},
        .slot = x->slot,
        .is_first = true,
        .learns = true};
    struct find find = {.slot = x->slot, .near = &near, .or_fail = true};
    struct read_command c = {.table = l->table,
                             .find = &find,
                             .now_s = wall_s(l->shard->host.now.wall),
                             .is_range = true,
                             .start_inclusive = true,
                             .start = TOKEN_MIN,
                             .end = TOKEN_MAX,
                             .slices = &all,
                             .slices_count = 1};
    struct read_budget budget = {.rows_max = 1, .bytes_max = 1, .scanned_max = STEP_WORK};
    struct buf none = {0};
    uint64_t seq;
    err_t err =
        store_read(l->shard->store, &c, &l->position, &budget, &l->arena, &none, more, &seq);
    buf_free(&none);
    return err;
}

static void keep_position(struct vectors_ahead *l)
{
    l->pk.n = l->ck.n = 0;
    buf_put_bytes(&l->pk, l->position.pk);
    buf_put_bytes(&l->ck, l->position.ck);
    l->position.pk = buf_bytes(&l->pk);
    l->position.ck = buf_bytes(&l->ck);
    arena_reset(&l->arena);
}

static void tick(struct part *p)
{
    struct vectors_ahead *l = vectors_ahead_of(p);
    struct mono_us now = l->shard->host.now.mono;
    bool more = false;
    if (l->schema == NULL || now.us < l->due.us)
        return;
    l->due.us = now.us + STEP_US;
    if ((l->schema->marks & SCHEMA_HAS_INDEXES) == 0 || !find_index(l)) {
        l->due.us = now.us + PASS_US;
        l->next = 0;
        return;
    }
    /* What cannot be read is told to who asks for it. */
    if (learn(l, &more) == OK && more) {
        keep_position(l);
        return;
    }
    l->position = (struct read_position){0};
    l->index++;
}

static void view_changed(struct part *p)
{
    struct vectors_ahead *l = vectors_ahead_of(p);
    if (l->schema == l->shard->host.schema)
        return;
    l->schema = l->shard->host.schema;
    l->table = NULL;
    l->next = l->index = 0;
    l->position = (struct read_position){0};
    l->due = l->shard->host.now.mono;
}

static struct mono_us deadline(const struct part *p)
{
    const struct vectors_ahead *l = vectors_ahead_of(p);
    return l->schema ? l->due : MONO_NEVER;
}

static bool is_idle(const struct part *p)
{
    (void)p;
    return true;
}

static void drain(struct part *p)
{
    vectors_ahead_of(p)->schema = NULL;
}

static void vectors_ahead_free(struct part *p)
{
    struct vectors_ahead *l = vectors_ahead_of(p);
    buf_free(&l->pk);
    buf_free(&l->ck);
    arena_free(&l->arena);
    free(l);
}

static const struct part_calls calls = {.view_changed = view_changed,
                                        .tick = tick,
                                        .deadline = deadline,
                                        .drain = drain,
                                        .is_idle = is_idle,
                                        .free = vectors_ahead_free};

void vectors_ahead_new(struct shard *s)
{
    struct vectors_ahead *l = calloc(1, sizeof *l);
    ensure(l != NULL);
    l->part.calls = &calls;
    l->shard = s;
    arena_init(&l->arena, 0);
    shard_add_part(s, &l->part);
}
