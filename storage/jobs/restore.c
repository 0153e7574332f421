/* See restore.h. */
#include "storage/jobs/restore.h"

#include "storage/cursor.h"
#include "storage/jobs/dump.h"
#include "storage/jobs/restore_map.h"
#include "storage/jobs/saved_runs.h"
#include "storage/store_priv.h"

#include <stdlib.h>

enum { CHUNK_BYTES = 64 * 1024, CHUNK_ROWS = 1000 };

struct restore {
    struct store *to, *from;
    const struct table *was;
    struct uuid id; /* of the table of now */
    uint64_t incarnation;
    struct restore_map map;
    const struct token_set *tokens;
    bool is_kept, has_left_out;
    struct cursor cursor;
    struct buf chunk; /* the wanted partitions of the cursor's chunk */
    struct buf mutation;
    size_t written; /* of the chunk */
    bool more;      /* there may be another chunk */
    uint64_t rows;
};

/* Writes what of the chunk is left, a partition at a time. */
static err_t write_chunk(struct restore *r, const struct table *t, struct now now, uint64_t *seq,
                         struct fail *fail)
{
    struct result_iter it = result_iter(bytes_skip(buf_bytes(&r->chunk), r->written));
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        uint64_t rows = 0;
        r->mutation.n = 0;
        TRY(restore_map_put(&r->map, t, now.wall, pk, &ops, &r->mutation, &rows, fail));
        result_leave(&it, &ops);
        TRY(store_write_as(
            r->to, buf_bytes(&r->mutation),
            (struct write_options){WRITE_CLASS_REPEATED, true, SOURCE_SNAPSHOT, now.wall}, seq,
            NULL));
        r->written = (size_t)(it.cur.p - r->chunk.p);
        r->rows += rows;
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static err_t select_partitions(struct restore *r)
{
    struct result_iter it = result_iter(buf_bytes(&r->cursor.chunk));
    struct bytes pk;
    struct cur ops;
    for (const uint8_t *start = it.cur.p; result_next(&it, &pk, &ops); start = it.cur.p) {
        TRY(result_skip(&it, &ops));
        if (r->tokens == NULL || token_set_has(r->tokens, token_of_key(pk)))
            buf_put(&r->chunk, start, (size_t)(it.cur.p - start));
        else
            r->has_left_out = true;
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static err_t read_chunk(struct restore *r, struct now now)
{
    struct read_command c = read_command_of_table(r->was, wall_s(now.wall));
    struct read_budget budget = {
        .rows_max = CHUNK_ROWS, .bytes_max = CHUNK_BYTES, .scanned_max = 2 * CHUNK_ROWS};
    c.want_static = c.with_tombstones = true;
    r->written = r->chunk.n = 0;
    cursor_aim(&r->cursor, r->from, c, budget, 1);
    if (cursor_next_chunk(&r->cursor))
        r->more = r->cursor.more;
    TRY(r->cursor.err);
    return select_partitions(r);
}

/* Once the store may release the table, a flush can empty it at any time. A read would take that
 * for the end of the rows. */
static err_t check_kept(const struct restore *r, struct fail *fail)
{
    const struct level_table *record = store_kept_record(r->to, r->was);
    if (record && record_is_kept(&r->to->keep, &r->to->pending, record))
        return OK;
    return fail_set(fail, ERR_NOT_FOUND,
                    "the snapshot of %.*s.%.*s was deleted while it was being restored",
                    BYTES_FMT(r->was->keyspace), BYTES_FMT(r->was->name));
}

static err_t begin_step(struct restore *r, struct now now, const struct table **table_out,
                        struct fail *fail)
{
    *table_out = schema_live_table(r->to->schema, &r->id, r->incarnation);
    if (*table_out == NULL)
        return ERR_NOT_FOUND;
    if (r->written < r->chunk.n || !r->more)
        return OK;
    if (r->is_kept)
        TRY(check_kept(r, fail));
    return read_chunk(r, now);
}

err_t store_restore_step(struct restore *r, struct now now, uint64_t *seq, bool *done,
                         struct fail *fail)
{
    const struct table *t;
    *done = false;
    TRY(begin_step(r, now, &t, fail));
    TRY(write_chunk(r, t, now, seq, fail));
    *done = !r->more;
    return OK;
}

err_t store_restore_take(struct restore *r, struct now now, struct bytes *rows_out, bool *done,
                         struct fail *fail)
{
    const struct table *t;
    *done = false;
    TRY(begin_step(r, now, &t, fail));
    *rows_out = bytes_skip(buf_bytes(&r->chunk), r->written);
    r->written = r->chunk.n;
    *done = !r->more && rows_out->n == 0;
    return OK;
}

const struct restore_map *store_restore_map(const struct restore *r)
{
    return &r->map;
}

bool store_restore_has_left_out(const struct restore *r)
{
    return r->has_left_out;
}

uint64_t store_restore_rows(const struct restore *r)
{
    return r->rows;
}

static err_t open_source(struct store *s, struct restore_source source, const struct table *t,
                         struct store **out, struct fail *fail)
{
    if (source.directory == NULL)
        return store_open_kept(s, t, out, fail);
    if (source.is_dump)
        return dump_open(source.directory, s->options.shard, t, out, fail);
    struct store_options o = {.shard = s->options.shard,
                              .directory = source.directory,
                              .map_bytes = kv_map_bytes(s->env),
                              .memtable_bytes_max = CHUNK_BYTES};
    TRY(store_open(&o, out, fail));
    return source.has_runs ? saved_runs_open(*out, t, source.directory, fail) : OK;
}

err_t store_restore_begin(struct store *s, struct restore_source source, struct schema *was,
                          const struct table *from, const struct table *t, struct restore **out,
                          struct fail *fail)
{
    struct restore *r = xcalloc(1, sizeof *r);
    *r = (struct restore){.to = s,
                          .was = from,
                          .id = t->id,
                          .incarnation = t->incarnation,
                          .tokens = source.tokens,
                          .is_kept = source.directory == NULL,
                          .more = true};
    err_t err = restore_map_init(&r->map, from, t, fail);
    if (err == OK)
        err = open_source(s, source, from, &r->from, fail);
    if (err != OK) {
        store_restore_end(r);
        return err;
    }
    store_set_schema(r->from, was);
    *out = r;
    return OK;
}

void store_restore_end(struct restore *r)
{
    if (r == NULL)
        return;
    store_close(r->from);
    cursor_close(&r->cursor);
    buf_free(&r->chunk);
    buf_free(&r->mutation);
    restore_map_free(&r->map);
    free(r);
}
