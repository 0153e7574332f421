/* The file that is to be the commit log's next segment. Some step of a thread beside the log's
 * makes it, and writes all of it once with zeros: so the log neither waits for a new file, nor do
 * its syncs have to store which blocks are written. Its name is not part of the log yet. */
#ifndef STORAGE_LOG_COMMITLOG_NEXT_H
#define STORAGE_LOG_COMMITLOG_NEXT_H

#include "storage/log/disk_direct.h"
#include "storage/log/log_record.h"

enum { LOG_PATH_BYTES = 1024 + 64 };

/* Of a step. Who takes it out of ASKED does with the file what it likes. The state only decides who
 * that is: the other fields are published by the messages that ask for the step and answer it. */
enum next_state { NEXT_IDLE, NEXT_ASKED, NEXT_RUNS };

struct commitlog_next {
    enum next_state state; /* atomic */
    struct disk *disk;
    struct disk_file *file; /* NULL: there is none */
    char path[LOG_PATH_BYTES];
    uint64_t bytes, filled; /* the blocks of the first `filled` have been written once */
    /* Of the segment to be. */
    struct log_segment_header header;
    /* There is no file of that name yet; else it is the spare one of this number. */
    bool is_new;
    uint64_t spare;
    bool is_direct; /* as in commitlog_options */
};

/* Writes the header and syncs the file. */
err_t commitlog_write_header(struct disk *d, struct disk_file *f,
                             const struct log_segment_header *h) MUST_USE;
/* Closes and removes the file, if there is one. */
void commitlog_next_discard(struct commitlog_next *n);

#endif
