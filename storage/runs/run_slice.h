/* How compactions and sweeps read runs: in *slices* of a few hundred rows, each merged by the
 * ordinary read path, with all its tombstones, into a small memtable. The job then writes that
 * memtable as a flush does. Thread: the job's. */
#ifndef STORAGE_RUNS_RUN_SLICE_H
#define STORAGE_RUNS_RUN_SLICE_H

#include "storage/jobs/table_merge.h"
#include "storage/read_row.h"
#include "storage/runs/run_file.h"

/* Where a job is in the runs. At first `done` is TOKEN_MIN, and the rest is zero. */
struct run_place {
    /* All tokens up to this one are read. */
    struct token done;
    /* True if the read stopped in or behind the partition pk, whose token is the next one. */
    bool in_token;
    bool partition_done, rows_begun;
    struct buf pk, ck;
};
void run_place_copy(struct run_place *to, const struct run_place *from);
void run_place_free(struct run_place *p);

struct run_slices {
    /* Set by the caller, who also initializes the arena; the rest is zero. The inputs are the runs
     * of `list` from flush `first` to flush `last`. */
    const struct table *table;
    struct run_list *list;
    uint64_t first, last, hash_seed;
    uint32_t rows_max;

    /* The slice in hand, or NULL; and how far it is written. */
    struct memtable *memtable;
    struct memtable_walk walk;
    /* Of all slices so far. */
    uint64_t bytes;

    struct run_reader readers[RUNS_MAX];
    struct read_scratch scratch;
    struct buf chunk;
    struct arena arena;
    /* Not 0 while a damaged place is being approached: so many rows at a time. */
    uint32_t careful_rows;
};
void run_slices_free(struct run_slices *s);

/* Reads the next slice, which may be empty, from *place on and up to the token `to`, and moves
 * *place behind it. ERR_CORRUPT: the very next row of some input cannot be read. */
err_t run_slices_next(struct run_slices *s, struct run_place *place, struct token to) MUST_USE;
/* Frees the slice in hand. */
void run_slices_drop(struct run_slices *s);

/* What cannot be read from a place on. */
struct run_damage {
    /* All tokens at which rows may be lost. */
    struct token_span lost;
    /* For each run of the list, the token behind which it can be read again; lost.after if it is
     * not damaged there. */
    struct token ends[RUNS_MAX];
};
/* After ERR_CORRUPT: finds the damage from *place on. It may end behind `to`: a repair sweeps one
 * leaf at a time, and each loss costs a hidden run. */
struct run_damage run_slices_find_damage(struct run_slices *s, const struct run_place *place,
                                         struct token to);

#endif
