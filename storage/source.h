/* One place that a read merges: a memtable, a run, or the level. The read (read.c) need not know
 * which.
 *
 * A source is led to a partition, by its key or in the order of partition_compare(), and then gives
 * what it has of it: deletion, static row, range tombstones, and the rows of a slice one by one.
 * A partition's key is valid until the source is led to another one, a row until it has given two
 * more or begins another slice, and all else until the next call.
 *
 * The level, like a run, applied its own tombstones to its rows when these were stored; a memtable
 * did not. So whoever reads from a memtable applies the tombstones of all sources to the rows of
 * all sources.
 *
 * Included by the files of a read only. The thread is the store's. */
#ifndef STORAGE_SOURCE_H
#define STORAGE_SOURCE_H

#include "cql/data/read.h"
#include "storage/level/level.h"
#include "storage/memory/memtable.h"
#include "storage/runs/run_file.h"

struct source {
    const struct read_command *cmd;
    /* Exactly one of the two is set. */
    const struct memtable *memtable;
    const struct level_view *level;
    /* NULL, or the run that `level` is the view of. */
    const struct run_reader *run;
    /* Only for a run: false as long as its filter has excluded every key of the read. */
    bool was_searched;
    /* Its own, for large rows; set by who has made the source. */
    struct body_scratch *scratch;

    /* In a range read: false at the end of the table. */
    bool has_partition;
    /* True if the source has a part of the partition that the read has in hand. */
    bool in;
    /* The partition that the source stands on. */
    struct memtable_cursor cursor;
    struct memtable_partition mem;
    struct level_partition stored;

    /* The next row of the slice; seq is 0 in the level. A large one has a null body. */
    bool has_row;
    struct memtable_row row;
    struct memtable_rows rows;
    struct level_iter iter;
};

/* Returns false if the memtable has nothing of the command's table; then s is not to be used. */
bool source_of_memtable(struct source *s, const struct memtable *m, const struct read_command *cmd);
void source_of_level(struct source *s, const struct level_view *v, const struct read_command *cmd);
/* The source passes over the tokens at which the run is void. */
void source_of_run(struct source *s, const struct run_reader *r, const struct read_command *cmd);
/* Frees what the source holds, not the source. */
void source_end(struct source *s);

/* --- Partitions. All may return ERR_CORRUPT or ERR_IO. --- */

/* Leads the source to a partition by its key and sets s->in. */
err_t source_find(struct source *s, struct token token, struct bytes pk) MUST_USE;
/* Leads the source to the first partition at or behind (token, pk), or strictly behind it if after
 * is set, and sets s->has_partition. A null pk stands before all keys of the token. */
err_t source_seek(struct source *s, struct token token, struct bytes pk, bool after) MUST_USE;
/* source_next_partition() of the level. */
err_t source_next_stored(struct source *s, bool lone) MUST_USE;
/* Leads the source on and sets s->has_partition. lone: of the partition that it leaves nothing was
 * read but source_lone_row(), which returned OK. */
static inline err_t source_next_partition(struct source *s, bool lone)
{
    if (s->level)
        return source_next_stored(s, lone);
    s->has_partition = memtable_next(&s->cursor, &s->mem);
    return OK;
}

/* The partition that the source stands on in a range read. */
static inline struct token source_key(const struct source *s, struct bytes *pk)
{
    *pk = s->memtable ? s->mem.pk : s->stored.pk;
    return s->memtable ? s->mem.token : s->stored.token;
}

/* --- The partition that the source stands on. All may return ERR_CORRUPT or ERR_IO. --- */

/* Returns the row of a partition that holds one row and nothing else. ERR_NOT_FOUND: it holds
 * something else, the row is large, or only a longer look would tell. */
err_t source_lone_row(const struct source *s, struct memtable_row *row) MUST_USE;
/* Returns the partition's deletion, or DELETION_NONE. *seq is the highest log sequence number of
 * all that the partition has beside its rows, 0 in the level. */
err_t source_deletion(const struct source *s, struct deletion *out, uint64_t *seq) MUST_USE;
/* Returns the static row, without clustering key, or ERR_NOT_FOUND. */
err_t source_static_row(const struct source *s, struct memtable_row *out) MUST_USE;
/* Returns the deletion of the range tombstone that covers ck, or DELETION_NONE. */
err_t source_range_at(const struct source *s, struct bytes ck, struct deletion *out) MUST_USE;
/* Adds to list the range tombstones that reach into [lower, upper), in the order of the read, but
 * not many more than max. *last: null if these are all, else the lower bound of the last one. */
err_t source_ranges(const struct source *s, struct bytes lower, struct bytes upper, size_t max,
                    struct arena *a, struct range_list *list, struct bytes *last) MUST_USE;

/* True if range tombstones of this source may cover its own rows. */
static inline bool source_covers_itself(const struct source *s)
{
    return s->memtable && s->mem.ranges->count > 0;
}

/* Stands before the rows with lower <= ck < upper and takes the first, as source_next_row(). The
 * bounds must stay valid while rows are taken. */
err_t source_begin_rows(struct source *s, struct bytes lower, struct bytes upper) MUST_USE;
/* source_next_row() of the level, where it has to move its cursor. */
err_t source_next_searched(struct source *s) MUST_USE;
/* Sets s->row, or clears s->has_row at the end of the slice. */
MUST_USE static inline err_t source_next_row(struct source *s)
{
    struct level_entry e;
    if (s->memtable)
        s->has_row = memtable_rows_next(&s->rows, &s->row);
    else if (level_iter_step(&s->iter, &e))
        s->row = (struct memtable_row){.ck = e.ck, .body = e.payload};
    else
        return source_next_searched(s);
    return OK;
}

/* True if s->row has no body, as it is not read before somebody says how much of it he wants. */
static inline bool source_row_is_large(const struct source *s)
{
    return bytes_is_null(s->row.body);
}
/* Returns the body of s->row, large or not, which is valid until the next call. With a pick it is
 * the header and those cells, and may say nothing. */
err_t source_body(struct source *s, const struct row_pick *pick, struct bytes *out) MUST_USE;
/* True if that costs less without the pick. */
bool source_is_cheaper_whole(const struct source *s, const struct row_pick *pick);

#endif
