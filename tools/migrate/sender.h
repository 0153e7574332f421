/* A thread that sends SSTables to TO, one after the other, each in pieces (cql/sstable/piece.h) of
 * which a few are under way at a time. */
#ifndef TOOLS_MIGRATE_SENDER_H
#define TOOLS_MIGRATE_SENDER_H

#include "tools/migrate/found.h"
#include "tools/migrate/run.h"

#define POSITION_DONE UINT64_MAX

/* One SSTable. All but `file` is under the run's lock. */
struct parcel {
    const struct found_file *file;
    /* All of its data before this is at TO (cql/sstable/reader.h); POSITION_DONE: all. */
    uint64_t position;
    double share; /* the same from 0 to 1 */
    bool has_failed;
    bool has_refusals; /* its position is then not saved, so that the next run sends it again */
};

struct sending {
    struct run *run;
    struct parcel *parcels;
    size_t count, taken; /* taken is under the run's lock */
    int64_t started_ns;
    bool lists_refusals; /* TO can do that */
    int64_t began_s;     /* the wall time of the first of the runs that this one resumes */
    bool has_warned;     /* that this was long ago */
};

/* The function of a thread: takes parcels until none is left or the run ends. A file that cannot be
 * sent is named. */
void *sender_work(void *sending);

#endif
