/* Reads full query logs, merged by the times of their records. The records of one path keep their
 * order. A file is read only as far as it reached at the start, because a replay may add to it. */
#ifndef TOOLS_STRESS_LOGS_H
#define TOOLS_STRESS_LOGS_H

#include "cql/wire/query_record.h"

struct logs {
    struct log_reader *readers;
    uint32_t count;
    uint64_t bytes, bytes_read; /* a pipe counts only in the latter */
    uint64_t damaged;           /* lines that were skipped; the first few are reported on stderr */
    size_t line_bytes_max;      /* Only this much of a line is kept, so a longer one is damaged. */
    struct fail *fail;
};

/* Each path is a file, a pipe, or the directory of one node's log. The result lives in the arena of
 * `fail`, which also describes later errors. It must be closed even after an error. */
err_t logs_open(const char *const *paths, uint32_t count, struct logs *out,
                struct fail *fail) MUST_USE;
/* Parses the next record into a. ERR_NOT_FOUND: there is none. */
err_t logs_next(struct logs *l, struct arena *a, struct query_record *out) MUST_USE;
void logs_close(struct logs *l);

#endif
