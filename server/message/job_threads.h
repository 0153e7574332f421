/* The threads that run a node's background jobs (server/node/jobs.h). They are numbered in the
 * order of the members below, and thread i has the endpoint ENDPOINT_JOBS + i. */
#ifndef SERVER_MESSAGE_JOB_THREADS_H
#define SERVER_MESSAGE_JOB_THREADS_H

#include <stdint.h>

/* The most flush threads, and the most merge threads. */
enum { JOB_THREADS_MAX = 128 };
enum { THREAD_NAME_BYTES = 16 };

struct job_threads {
    /* These run flushes, purges, checks and copies. There is at least one. */
    uint8_t flush;
    /* These compact and sweep sorted runs. There is at least one. */
    uint8_t merge;
    /* 1 if the commit log has a thread for its syncs and segments. If it is 0, the first flush
     * thread does that work. */
    uint8_t log;
};

static inline uint32_t job_threads_count(struct job_threads t)
{
    return (uint32_t)t.flush + t.merge + t.log;
}

/* Returns the number of the thread that works for the commit log. */
static inline uint32_t job_thread_of_log(struct job_threads t)
{
    return t.log ? (uint32_t)t.flush + t.merge : 0;
}

/* Writes the name that top -H and the metrics show for a thread, and returns text. */
const char *job_thread_name(struct job_threads t, uint32_t index, char text[THREAD_NAME_BYTES]);

#endif
