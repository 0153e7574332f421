/* A thread that imports data files of one export, one after the other, with many records under way.
 * An export has each key once, so its files need no order. */
#ifndef TOOLS_MIGRATE_DYNAMODB_LOADER_H
#define TOOLS_MIGRATE_DYNAMODB_LOADER_H

#include "tools/migrate/dynamodb/manifest.h"
#include "tools/migrate/dynamodb/position.h"
#include "tools/migrate/dynamodb/target.h"
#include "tools/migrate/run.h"

struct loading {
    struct run *run;
    const struct target *target;
    const struct table_export *export;
    struct listed_files files;
    struct bytes head;   /* of target_head() */
    const char *scratch; /* the directory for downloads */
    int64_t limit_ms;    /* after it is sent, in which a record may be written */

    /* These are under the run's lock. position->done stays before a file's first refused record. */
    struct position *position;
    size_t taken;           /* files */
    size_t ended, failed;   /* files that were read to their ends; that could not be */
    uint64_t records_count; /* that are dealt with, also by earlier runs */
    uint32_t turn;          /* of TO's hosts */
    int64_t doubt_ns;       /* until when a record without an answer may be written */
};

/* The function of a thread: takes files until none is left or the run ends. It names a file that it
 * cannot read. */
void *loader_work(void *loading);

#endif
