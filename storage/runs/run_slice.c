/* See run_slice.h. */
#include "storage/runs/run_slice.h"

#include "storage/store_priv.h"

enum { BYTES_OF_ROW = 1024 }; /* a slice ends earlier if its rows are larger on average */

void run_place_copy(struct run_place *to, const struct run_place *from)
{
    struct buf pk = to->pk, ck = to->ck;
    pk.n = ck.n = 0;
    buf_put_bytes(&pk, buf_bytes(&from->pk));
    buf_put_bytes(&ck, buf_bytes(&from->ck));
    *to = *from;
    to->pk = pk;
    to->ck = ck;
}

void run_place_free(struct run_place *p)
{
    buf_free(&p->pk);
    buf_free(&p->ck);
}

void run_slices_drop(struct run_slices *s)
{
    if (s->memtable)
        memtable_free(s->memtable);
    s->memtable = NULL;
}

void run_slices_free(struct run_slices *s)
{
    run_slices_drop(s);
    for (size_t i = 0; i < RUNS_MAX; i++)
        run_reader_end(&s->readers[i]);
    read_scratch_free(&s->scratch);
    buf_free(&s->chunk);
    buf_free(&s->walk.position.ck);
    arena_free(&s->arena);
}

/* Returns the table as it is stored: a reader of this one sees the cells of dropped columns, and
 * gets no row as a static one. */
static struct table as_stored(const struct table *t)
{
    struct table stored = *t;
    stored.dropped_count = 0;
    stored.statics_in_rows = false;
    return stored;
}

static bool is_input(const struct run_slices *s, const struct run *r)
{
    return r->first >= s->first && r->last <= s->last;
}

/* The list may have lost runs since the last call, so a reader may have another one's file. */
static err_t begin_reader(struct run_slices *s, size_t at)
{
    struct run_reader *r = &s->readers[at];
    const struct run *run = &s->list->runs[at];
    if (r->filter.p != run->file->filter.p)
        run_reader_end(r);
    TRY(run_reader_begin(r, run, s->hash_seed));
    kv_cursor_walks(r->view.map.kv);
    return OK;
}

/* Reads so many rows into s->chunk. only: NULL, or the one input that is read. */
static err_t read_chunk(struct run_slices *s, const struct run *only, const struct run_place *from,
                        struct token to, uint32_t rows, struct read_position *pos, bool *more)
{
    const struct run_reader *readers[RUNS_MAX];
    struct table table = as_stored(s->table);
    struct read_command cmd = read_command_of_table(&table, 0);
    struct read_sources sources = {.runs = readers, .scratch = &s->scratch};
    struct read_budget budget = {.rows_max = rows,
                                 .bytes_max = (size_t)rows * BYTES_OF_ROW,
                                 .scanned_max = rows > 1 ? 2 * rows : 1,
                                 .horizon_s = INT64_MIN};
    uint64_t seq;
    cmd.start = from->done;
    cmd.end = to;
    cmd.start_inclusive = from->done.value == INT64_MIN; /* the token of an index's entries */
    cmd.want_static = cmd.with_tombstones = true;
    *pos = (struct read_position){0};
    if (from->in_token)
        *pos = (struct read_position){.set = true,
                                      .pk = buf_bytes(&from->pk),
                                      .partition_done = from->partition_done,
                                      .rows_begun = from->rows_begun,
                                      .ck = from->ck.n ? buf_bytes(&from->ck) : bytes_str("")};
    for (size_t i = 0; i < s->list->count; i++) {
        const struct run *r = &s->list->runs[i];
        if (!is_input(s, r) || (only && r != only) || !run_concerns(r, &cmd, pos))
            continue;
        TRY(begin_reader(s, i));
        readers[sources.runs_count++] = &s->readers[i];
    }
    s->chunk.n = 0;
    arena_reset(&s->arena);
    return read_sources(&sources, &cmd, pos, &budget, &s->arena, &s->chunk, more, &seq);
}

static err_t apply_chunk(struct run_slices *s)
{
    struct table table = as_stored(s->table);
    struct result_iter it = result_iter(buf_bytes(&s->chunk));
    struct mutation m = {.incarnation = table.incarnation};
    struct cur ops;
    s->memtable = memtable_new();
    s->bytes += s->chunk.n;
    while (result_next(&it, &m.pk, &ops)) {
        m.token = token_of_key(m.pk);
        m.ops = bytes_of(ops.p, cur_left(&ops));
        TRY(memtable_apply(s->memtable, &table, &m, 0));
        TRY(result_skip(&it, &ops));
    }
    memtable_walk_begin(&s->walk, s->memtable, table.slot);
    return OK;
}

static void move_place(struct run_place *place, const struct read_position *pos)
{
    place->done = token_of_key(pos->pk);
    place->done.value -= place->done.value > INT64_MIN;
    place->in_token = true;
    place->partition_done = pos->partition_done;
    place->rows_begun = pos->rows_begun;
    place->pk.n = place->ck.n = 0;
    buf_put_bytes(&place->pk, pos->pk);
    buf_put_bytes(&place->ck, pos->ck);
}

err_t run_slices_next(struct run_slices *s, struct run_place *place, struct token to)
{
    struct read_position pos;
    bool more;
    for (;;) {
        uint32_t rows = s->careful_rows ? s->careful_rows : s->rows_max;
        err_t err = read_chunk(s, NULL, place, to, rows, &pos, &more);
        if (err == OK && (err = apply_chunk(s)) == OK)
            break;
        run_slices_drop(s);
        if (err != ERR_CORRUPT || rows == 1)
            return err;
        s->careful_rows = rows / 2;
    }
    if (more) {
        move_place(place, &pos);
    } else {
        place->done = to;
        place->in_token = false;
    }
    return OK;
}

/* --- Damage ----------------------------------------------------------------------------------- */

static bool is_readable(struct run_slices *s, const struct run *r, const struct run_place *from,
                        struct token to)
{
    struct read_position pos;
    bool more;
    return read_chunk(s, r, from, to, 1, &pos, &more) != ERR_CORRUPT;
}

/* Returns a token above `after` behind which the run can be read, or `to`. A search that doubles
 * its step finds one, and a binary search brings it close to the damage. */
static struct token end_of_damage(struct run_slices *s, const struct run *r, struct token after,
                                  struct token to)
{
    uint64_t bad = 0, good = (uint64_t)to.value - (uint64_t)after.value;
    for (uint64_t step = 1; good - bad > 1;) {
        uint64_t at = bad + (step < (good - bad) / 2 ? step : (good - bad) / 2);
        struct run_place from = {.done = {(int64_t)((uint64_t)after.value + at)}};
        if (is_readable(s, r, &from, to)) {
            good = at;
        } else {
            bad = at;
            step = at;
        }
    }
    return (struct token){(int64_t)((uint64_t)after.value + good)};
}

struct run_damage run_slices_find_damage(struct run_slices *s, const struct run_place *place,
                                         struct token to)
{
    struct run_damage d = {.lost = {place->done, place->done}};
    s->careful_rows = 0;
    /* If each input can be read alone, what they have cannot be merged: all count as damaged. */
    for (int takes_all = 0; d.lost.to.value == d.lost.after.value; takes_all++)
        for (size_t i = 0; i < s->list->count; i++) {
            const struct run *r = &s->list->runs[i];
            bool is_damaged = is_input(s, r) && (takes_all || !is_readable(s, r, place, to));
            struct token limit = takes_all ? to : TOKEN_MAX;
            d.ends[i] = is_damaged ? end_of_damage(s, r, place->done, limit) : place->done;
            d.lost.to = d.ends[i].value > d.lost.to.value ? d.ends[i] : d.lost.to;
        }
    return d;
}
