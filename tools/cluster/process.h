/* Processes of nodes: started, known again, signalled. A process id alone may be another's by now:
 * a process is known by its id, the moment it started and the boot of the machine. One thread. */
#ifndef TOOLS_CLUSTER_PROCESS_H
#define TOOLS_CLUSTER_PROCESS_H

#include "cql/base/buf.h"

#include <sys/types.h>

enum { PROCESS_BOOT_BYTES = 40 };

struct process_id {
    int32_t pid;                   /* 0: none */
    uint64_t start_ticks;          /* since boot, field 22 of /proc/PID/stat */
    char boot[PROCESS_BOOT_BYTES]; /* /proc/sys/kernel/random/boot_id */
};

enum process_state {
    PROCESS_GONE, /* never was, has ended, or the id is another process' by now */
    PROCESS_RUNS,
    PROCESS_PAUSED,
};
struct process_sample {
    enum process_state state;
    bool is_ending; /* its first thread has ended, the others are about to */
    uint64_t resident_bytes;
    int64_t started_s; /* wall clock */
};
void process_look(const struct process_id *id, struct process_sample *out);
/* Returns a number that grows while the process streams or flushes data, and hardly ever while it
 * only gossips. It is 0 if the system does not tell. */
uint64_t process_progress(const struct process_id *id);
/* True when none of its threads runs: after SIGSTOP some do for a moment, long enough to answer. */
bool process_is_still(const struct process_id *id);

/* One line: "1234 567890 b0d1…". ERR_CORRUPT. */
void process_put(const struct process_id *id, struct buf *out);
err_t process_parse(struct bytes text, struct process_id *out) MUST_USE;

/* Starts program with the file config, its output added to log, in a session of its own. What it is
 * goes into record (a file) before the program begins, so that no node is ever lost from sight.
 * ERR_IO. */
err_t process_start(const char *program, const char *config, const char *log, const char *record,
                    struct process_id *out, struct fail *fail) MUST_USE;
/* Only to the very process that is meant; false when it is gone. */
bool process_signal(const struct process_id *id, int signal);

/* "process 1234 (helenusd)": who listens on address:port, or ""; so far as this user may know. */
void process_put_listener(const char *address, uint16_t port, struct buf *out);
/* Directories D of "--config D/helenus.yaml" among the command lines of running processes, each
 * ended by a 0. */
void process_put_config_directories(struct buf *out);

#endif
