/* See cursor.h. */
#include "storage/cursor.h"

enum { POSITION_ARENA_BYTES = 512 };

void cursor_aim(struct cursor *c, struct store *s, struct read_command command,
                struct read_budget budget, uint32_t chunks_max)
{
    for (int i = 0; i < 2 && c->store == NULL; i++)
        arena_init(&c->arenas[i], POSITION_ARENA_BYTES);
    c->store = s;
    c->command = command;
    c->budget = budget;
    c->chunks_left = chunks_max;
    c->chunk.n = 0;
    c->row = result_ops(BYTES_NULL);
    c->more = true;
    c->seq = 0;
    c->err = OK;
}

bool cursor_next_chunk(struct cursor *c)
{
    if (c->err != OK || !c->more || c->chunks_left == 0)
        return false;
    struct arena *a = &c->arenas[c->side ^= 1];
    uint64_t seq = 0;
    arena_reset(a);
    if (c->at.set) { /* a read need not move it */
        c->at.pk = arena_dup(a, c->at.pk);
        c->at.ck = arena_dup(a, c->at.ck);
    }
    c->chunks_left -= c->chunks_left != CURSOR_ALL;
    c->chunk.n = 0;
    c->err = store_read(c->store, &c->command, &c->at, &c->budget, a, &c->chunk, &c->more, &seq);
    if (c->err != OK)
        c->chunk.n = 0;
    c->seq = seq > c->seq ? seq : c->seq;
    c->row = result_ops(buf_bytes(&c->chunk));
    return c->err == OK;
}

bool cursor_next(struct cursor *c)
{
    while (!result_next_row(&c->row)) {
        if (c->row.err != OK)
            c->err = c->row.err;
        if (!cursor_next_chunk(c))
            return false;
    }
    return true;
}

void cursor_rewind(struct cursor *c)
{
    c->at = (struct read_position){0};
}

void cursor_seek(struct cursor *c, struct read_position at)
{
    c->at = at;
    c->at.pk = arena_dup(&c->arenas[c->side], at.pk);
    c->at.ck = arena_dup(&c->arenas[c->side], at.ck);
}

err_t cursor_close(struct cursor *c)
{
    err_t err = c->err;
    buf_free(&c->chunk);
    for (int i = 0; i < 2 && c->store; i++)
        arena_free(&c->arenas[i]);
    *c = (struct cursor){0};
    return err;
}
