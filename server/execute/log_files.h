/* The options that the audit log and the full query log have in common. */
#ifndef SERVER_EXECUTE_LOG_FILES_H
#define SERVER_EXECUTE_LOG_FILES_H

#include <stdbool.h>
#include <stdint.h>

enum roll_cycle { ROLL_MINUTELY, ROLL_HOURLY, ROLL_DAILY, ROLL_CYCLES };

struct log_files {
    const char *directory; /* relative to the data directory, or absolute */
    enum roll_cycle cycle;
    /* Of all files. The oldest are deleted above it, unless there is an archive command. */
    int64_t bytes_max;
    const char *archive_command; /* may be empty */
    int64_t archive_retries_max;
    /* block and max_queue_weight: they limit the lines that wait on a shard. */
    bool block;
    int64_t waiting_bytes_max;
};

#endif
