/* See hint_sizes.h. */
#include "server/parts/hint_sizes.h"

#include "repair/local.h"
#include "server/coord/hint_limit.h"

#include <stdlib.h>

enum {
    STEP_BYTES = 1 << 20,
    STEP_ROWS = 4000,
    /* The pause after a pass is this long for each of its steps. */
    PAUSE_US = 2 * 1000 * 1000,
};

void hint_sizes_init(struct hint_sizes *z, struct shard *s)
{
    z->shard = s;
    if (s->node->coord_limits.hint_bytes)
        s->host.coord.hint_bytes = xcalloc(UINT16_MAX + 1, sizeof(int64_t));
}

void hint_sizes_free(struct hint_sizes *z)
{
    cursor_close(&z->cursor);
    free(z->shard->host.coord.hint_bytes);
    z->shard->host.coord.hint_bytes = NULL;
}

static const struct member *next_member(const struct hint_sizes *z, const struct coord_env *e)
{
    const struct member *next = NULL;
    for (uint32_t i = 0; i < e->view->members_count; i++) {
        const struct member *m = &e->view->members[i];
        if (m->number >= z->member && (next == NULL || m->number < next->number) &&
            (!z->has_passed || e->limits->hint_bytes[m->number] > e->limits->hint_bytes_max / 2))
            next = m;
    }
    return next;
}

static void move_to(struct hint_sizes *z, uint32_t member)
{
    cursor_close(&z->cursor);
    z->member = member;
    z->bytes = 0;
}

/* Reads one chunk. Returns false if the member has no hints. */
static bool measure(struct hint_sizes *z, struct coord_env *e, const struct member *m)
{
    const struct table *hints = local_hints_table(e->view->schema);
    struct bytes key = bytes_of(m->host_id.b, sizeof m->host_id.b), mutation;
    struct read_budget budget = {
        .rows_max = STEP_ROWS, .bytes_max = STEP_BYTES, .scanned_max = STEP_ROWS};
    if (m->number != z->member)
        move_to(z, m->number);
    cursor_aim(&z->cursor, z->shard->store,
               read_command_of_partition(hints, &key, wall_s(e->now.wall)), budget, 1);
    while (cursor_next(&z->cursor))
        if (hint_of_row(hints, z->cursor.row.op.body, &mutation, &(int64_t){0}) == OK)
            z->bytes += (int64_t)mutation.n;
    if (z->cursor.err == OK && z->cursor.more)
        return true;
    if (z->cursor.err == OK)
        hint_limit_set(e, m->number, z->bytes);
    bool has_hints = z->bytes > 0;
    move_to(z, m->number + 1u);
    return has_hints;
}

void hint_sizes_step(struct hint_sizes *z)
{
    struct coord_env *e = &z->shard->host.coord;
    if (e->hint_bytes == NULL || e->now.mono.us < z->due.us)
        return;
    z->steps++;
    for (const struct member *m; (m = next_member(z, e));)
        if (measure(z, e, m))
            return;
    z->due.us = e->now.mono.us + (int64_t)z->steps * PAUSE_US;
    z->has_passed = true;
    z->steps = 0;
    move_to(z, 0);
}
