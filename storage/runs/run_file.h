/* The open files of a store's runs, and readers of them.
 *
 * The files follow the catalogue: store_runs_look() opens those that it lists, and *retires* the
 * others. Only a run job closes and removes a retired file, and a store has one such job at a time.
 * So a job may use the files of the list that it has copied without holding a reference. */
#ifndef STORAGE_RUNS_RUN_FILE_H
#define STORAGE_RUNS_RUN_FILE_H

#include "cql/data/read.h"
#include "storage/runs/run_list.h"
#include "storage/runs/run_times.h"

enum { RUN_NAME_BYTES = 48 };

/* What one thread needs to read a run. It is zeroed at first. */
struct run_reader {
    const struct run *run;
    struct level_view view;
    struct bytes filter;
};

struct run_file {
    uint64_t first, last;
    char name[RUN_NAME_BYTES];
    /* NULL if it could not be opened; then err is what kv_immutable_open() has returned. */
    struct kv_env *env;
    err_t err;
    struct bytes filter;
    struct run_times times;
    /* The shard's. */
    struct run_reader reader;
    bool is_listed;
    /* True once a job has found it damaged. */
    bool is_damaged;
    /* Atomic. True if this process has flushed it, and no repair has summed it since. */
    bool is_unrepaired;
};

/* Returns a file that is not open. */
struct run_file *run_file_new(uint64_t first, uint64_t last);
/* Closes and frees it. directory: NULL, or where it is to be removed from. */
void run_file_free(struct run_file *f, const char *directory);
/* True if reads of it fail, or have failed, because it is damaged or missing. */
bool run_file_is_damaged(struct run_file *f);

/* Makes r read the run, whose file is set; that is the same file as in an earlier call. Returns the
 * file's error, or ERR_CORRUPT. */
err_t run_reader_begin(struct run_reader *r, const struct run *run, uint64_t hash_seed) MUST_USE;
/* Lets go of what r has unpacked, and ages its knowledge of cached pages. */
void run_reader_renew(struct run_reader *r);
void run_reader_end(struct run_reader *r);

/* Sets *out to false if the run is sure to have nothing of the token. May return
 * ERR_WOULD_BLOCK. */
err_t run_reader_may_have(const struct run_reader *r, struct token token, bool *out) MUST_USE;
/* A quick test for the shard's thread, which needs no reader: true if the run's filter excludes the
 * token. With leaves_cold it is false unless that part of the filter is known to be in memory. */
bool run_excludes(const struct run *r, struct token token, bool leaves_cold);
/* Returns the least timestamp that live or hidden runs may have at a token, or INT64_MAX. l may be
 * NULL. It is for the thread that has the turn to write the level. */
int64_t runs_least_us(const struct run_list *l, struct token token);
/* False if the run is void in all that the command reads from pos on, or its clustering keys are
 * outside the command's slices. */
bool run_concerns(const struct run *r, const struct read_command *cmd,
                  const struct read_position *pos);
/* True if the command reads any of these tokens from pos on. */
bool read_meets_tokens(const struct read_command *cmd, const struct read_position *pos,
                       const struct token_set *tokens);

#endif
