/* See hint_sizes.h. */
#include "server/parts/hint_sizes.h"

#include "repair/local.h"

enum {
    STEP_BYTES = 1 << 20,
    STEP_ROWS = 4000,
    /* The pause after a pass is this long for each of its steps. */
    PAUSE_US = 2 * 1000 * 1000,
    /* Between the steps of the first pass, before which there is no count at all. */
    FIRST_STEP_US = 20 * 1000,
};

void hint_sizes_free(struct hint_sizes *z)
{
    cursor_close(&z->cursor);
}

void hint_sizes_take_out(struct hint_sizes *z, member_number member, struct hint_amount amount)
{
    hint_amount_add(&z->shard->host.coord, member,
                    (struct hint_amount){-amount.count, -amount.bytes});
    /* Deliveries begin with the oldest hints, as a pass does. */
    if (member == z->member && z->found.count >= amount.count)
        z->found =
            (struct hint_amount){z->found.count - amount.count, z->found.bytes - amount.bytes};
}

static const struct member *next_member(const struct hint_sizes *z, const struct coord_env *e)
{
    const struct member *next = NULL;
    for (uint32_t i = 0; i < e->view->members_count; i++) {
        const struct member *m = &e->view->members[i];
        if (m->number >= z->member && (next == NULL || m->number < next->number) &&
            (!e->has_measured_hints || hint_amount_of(e, m->number).count))
            next = m;
    }
    return next;
}

static void move_to(struct hint_sizes *z, uint32_t member)
{
    cursor_close(&z->cursor);
    z->member = member;
    z->found = (struct hint_amount){0};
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
            z->found =
                (struct hint_amount){z->found.count + 1, z->found.bytes + (int64_t)mutation.n};
    if (z->cursor.err == OK &&
        (!z->cursor.more || z->found.count > hint_amount_of(e, m->number).count))
        hint_amount_set(e, m->number, z->found);
    if (z->cursor.err == OK && z->cursor.more)
        return true;
    bool has_hints = z->found.count > 0;
    move_to(z, m->number + 1u);
    return has_hints;
}

void hint_sizes_step(struct hint_sizes *z)
{
    struct coord_env *e = &z->shard->host.coord;
    if (e->now.mono.us < z->due.us)
        return;
    z->steps++;
    z->due.us = e->now.mono.us + FIRST_STEP_US;
    for (const struct member *m; (m = next_member(z, e));)
        if (measure(z, e, m))
            return;
    z->due.us = e->now.mono.us + (int64_t)z->steps * PAUSE_US;
    e->has_measured_hints = true;
    z->steps = 0;
    move_to(z, 0);
}

struct mono_us hint_sizes_deadline(const struct hint_sizes *z)
{
    return z->steps && !z->shard->host.coord.has_measured_hints ? z->due : MONO_NEVER;
}
