/* What a run found, as lines for people and as JSON. Pure: appends to buffers. */
#ifndef TOOLS_STRESS_REPORT_H
#define TOOLS_STRESS_REPORT_H

#include "tools/stress/process.h"
#include "tools/stress/tally.h"

struct report_interval {
    double end_s, seconds; /* since the start of the run (warm-up included); its length */
    bool counts;           /* false: of the warm-up */
    uint64_t operations, rows, errors, overloaded;
    uint64_t p50_ns, p99_ns, most_ns;
};

struct report_process {
    int32_t pid;
    bool seen; /* it was there at the start and at the end */
    struct process_sample start, end;
    uint64_t resident_most_bytes;
};

struct report {
    const struct stress_options *options;
    const struct tally *tally; /* what counts */
    double elapsed_s, client_cpu_s;
    uint64_t late;                                      /* open loop: due and never started */
    uint64_t skipped_ddl, skipped_pages, damaged_lines; /* of a replay */
    bool interrupted;
    const char *failure; /* why the run ended early, or NULL */
    const char *messages[TALLY_ERRORS];
    const struct report_process *processes;
    uint32_t processes_count;
    const struct report_interval *intervals;
    size_t intervals_count;
};

/* Of reads and writes together, ns. */
struct report_interval report_interval_of(const struct tally *t, double end_s, double seconds,
                                          bool counts);
void report_put_interval(const struct report_interval *i, bool heading, struct buf *out);
void report_put_text(const struct report *r, struct buf *out);
void report_put_json(const struct report *r, struct buf *out);
/* Rows that --verify found wrong or missing, a scan or count that does not add up included. */
uint64_t report_wrong(const struct report *r);
/* 0 or 1. */
int report_status(const struct report *r);

#endif
