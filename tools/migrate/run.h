/* A whole run: what its threads share, and the main thread, which hands out ranges, watches FROM's
 * latency, says how far the run is and writes that down. */
#ifndef TOOLS_MIGRATE_RUN_H
#define TOOLS_MIGRATE_RUN_H

#include "tools/migrate/pace.h"
#include "tools/migrate/refusals.h"
#include "tools/migrate/schema.h"
#include "tools/migrate/state.h"

#include <stdio.h>

enum { FAILURE_BYTES = 400 };

struct job {
    const struct table *table;
    struct state_table *state;
    uint32_t taken, done; /* ranges */
    bool small;           /* one reader goes through all ranges at once */
    /* How far an interrupted run had come in each range. */
    int64_t resumed_at[STATE_RANGES];
    const char *baseline; /* its directory; NULL with --verify */
    bool is_partial;      /* TO may have copied rows that the baseline lacks */
    bool was_empty;       /* at TO, when the run began */
    /* The interrupted run kept no baseline. What TO lacks of the rest counts as never copied. */
    bool resumes_version_1;
};

struct totals {
    uint64_t rows;     /* read at FROM */
    uint64_t written;  /* rows that were missing at TO or older */
    uint64_t extra;    /* where TO has what FROM has not */
    uint64_t newer;    /* where TO has something later, which stays */
    uint64_t left;     /* rows that were listed because they could not be copied */
    uint64_t doubtful; /* rows whose expiry is unknown, which are not copied */
};

struct run {
    const struct migrate_options *options;
    const struct server *servers[SIDES];
    _Atomic bool stop;
    struct pace pace;
    const char *state_path; /* NULL with --verify */
    int64_t started_us;     /* wall clock */

    pthread_mutex_t lock; /* of what follows */
    struct job *jobs;
    uint32_t jobs_count, workers;
    bool resumed;  /* a part was copied by the run before */
    bool revisits; /* the rest is done, and that part is being compared again */
    struct totals totals;
    struct refusals refusals;
    char failure[FAILURE_BYTES]; /* why the run cannot go on, "" */
    bool line;                   /* the terminal shows a line of progress */
};

/* Does what o says and returns the exit status (see --help). */
int migrate_run(const struct migrate_options *o);

/* The next range that nobody has, up to the token *last; false: there is none. */
bool run_take(struct run *r, struct job **job, uint32_t *range, int64_t *last);
/* All from the start of the range up to token is at TO; adds totals and clears them. */
void run_reached(struct run *r, struct job *job, uint32_t range, int64_t token,
                 struct totals *totals);
/* A line for people on f, which is stdout or stderr. */
void run_say(struct run *r, FILE *f, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Ends the run. */
void run_fail(struct run *r, struct bytes why);
/* Takes a failure and its text, and counts it. If it may pass, it waits the longer the more tries
 * there were and returns true; else, and after too many, it ends the run. */
bool run_try_again(struct run *r, uint32_t *tries, err_t err, struct bytes why);
/* A thread calls this last. */
void run_leave(struct run *r);

/* Runs work(shared) on --threads threads, until all have left. Meanwhile it calls each_second(), at
 * once for the second 0. */
void run_threads(struct run *r, void *(*work)(void *), void *shared,
                 void (*each_second)(void *context, int64_t second), void *context);
/* Shows a line of progress, if that second is one for it. */
void run_say_progress(struct run *r, int64_t second, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
