/* See vectors_ahead.h. */
#include "server/parts/vectors_ahead.h"

#include "cql/schema/index.h"
#include "server/shard/shard.h"
#include "storage/cursor.h"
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
    struct cursor cursor; /* where the next step goes on */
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

/* Reads some rows that are not known yet. True if there may be others. What cannot be read is told
 * to who asks for it. */
static bool learn(struct vectors_ahead *l)
{
    const struct index *x = &l->table->indexes[l->index];
    struct near near = {
        .probe = {.similarity = x->similarity,
                  .dimension = table_column_by_id(l->table, x->column_id)->type->dimension,
                  .squares = 1},
        .slot = x->slot,
        .is_first = true,
        .learns = true};
    struct find find = {.slot = x->slot, .near = &near, .or_fail = true};
    struct read_command c = read_command_of_table(l->table, wall_s(l->shard->host.now.wall));
    struct read_budget budget = {.rows_max = 1, .bytes_max = 1, .scanned_max = STEP_WORK};
    c.find = &find;
    cursor_aim(&l->cursor, l->shard->store, c, budget, 1);
    return cursor_next_chunk(&l->cursor) && l->cursor.more;
}

static void tick(struct part *p)
{
    struct vectors_ahead *l = vectors_ahead_of(p);
    struct mono_us now = l->shard->host.now.mono;
    if (l->schema == NULL || now.us < l->due.us)
        return;
    l->due.us = now.us + STEP_US;
    if ((l->schema->marks & SCHEMA_HAS_INDEXES) == 0 || !find_index(l)) {
        l->due.us = now.us + PASS_US;
        l->next = 0;
        return;
    }
    if (learn(l))
        return;
    cursor_close(&l->cursor);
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
    cursor_rewind(&l->cursor);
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
    cursor_close(&l->cursor);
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
    struct vectors_ahead *l = xcalloc(1, sizeof *l);
    l->part.calls = &calls;
    l->shard = s;
    shard_add_part(s, &l->part);
}
