/* The steps of a summing job, which computes the corrections (corrections.h) that some leaves lack.
 * It has the turn to write the level, and keeps that until the leaf in hand is done. */
#ifndef STORAGE_RUNS_RUN_SUMS_H
#define STORAGE_RUNS_RUN_SUMS_H

#include "storage/runs/corrections.h"
#include "storage/runs/run_delta.h"

struct run_job;

/* It is zeroed at first. */
struct run_sums {
    /* The leaf in hand: the runs that it still lacks, and the corrections of the others. */
    uint32_t leaf;
    uint64_t lacking;
    uint64_t basis;
    struct buf corrections;
    struct run_delta delta;
    /* The leaves that are done. */
    uint32_t leaves;
    /* Unless it is empty, the job has ended because these tokens must be swept first. */
    struct token_span to_sweep;
};
void run_sums_free(struct run_sums *s);

/* Runs one transaction, and moves j->place behind the leaves that are done. */
err_t run_sums_step(struct run_job *j, uint64_t work_max) MUST_USE;

#endif
