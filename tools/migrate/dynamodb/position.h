/* How far a table has been imported, and the text of the state file that records it. Pure.
 *
 *   {"format": "helenus-migrate 2 dynamodb", "table": identity in hexadecimal digits,
 *    "source": …, "reached_ms": …, "begun_ms": …, "manifest": in hexadecimal digits,
 *    "left_out": …, "left_out_bytes": …, "limit_ms": …, "done": […], "owed": [[…], …]}
 *
 * Version 1 has no "owed". */
#ifndef TOOLS_MIGRATE_DYNAMODB_POSITION_H
#define TOOLS_MIGRATE_DYNAMODB_POSITION_H

#include "cql/base/buf.h"

/* In place of a number of records: the whole file is in the table, and its count was right. */
#define FILE_IS_DONE INT64_MAX
enum { LIMIT_MS_MAX = 3600 * 1000 };

struct position {
    struct bytes source; /* the tableId of the exports; null before the first */
    int64_t reached_ms;  /* the end of the last export that is complete, or 0 */
    /* The export that has been begun: its end, or 0, and the MD5 of its list of files. The table
     * has the first done[i] records of file i, except those in owed[i]. */
    int64_t begun_ms;
    struct bytes manifest;
    int64_t *done;
    /* For each file, the ascending numbers of the records that were refused or not answered, as
     * int64_t. A negative one is owed no longer. No other record is sent twice, because a client
     * may have deleted its item meanwhile. */
    struct buf *owed;
    size_t files_count;
    /* The items on which --leave-out has given up, and the bytes of their lines (refusals.h). */
    int64_t left_out, left_out_bytes;
    /* Unanswered records may be written for so long after the run's end; 0: there are none. */
    int64_t limit_ms;
};

/* Sets done and owed for files of which nothing has been imported. */
void position_begin_files(struct position *p, size_t count, struct arena *a);
static inline size_t position_owed_count(const struct position *p, size_t file)
{
    return p->owed[file].n / sizeof(int64_t);
}
static inline int64_t *position_owed(const struct position *p, size_t file)
{
    return (void *)p->owed[file].p;
}

/* `identity` is that of the table at TO, which changes if it is truncated or created again. */
void position_print(const struct position *p, struct bytes identity, struct buf *out);
/* Gives an empty position if the text is about another identity. Returns false if it is not a state
 * file. *out points into the text and into a. */
bool position_parse(struct bytes text, struct bytes identity, struct arena *a,
                    struct position *out) MUST_USE;
/* Returns bytes in the form that `manifest` has. */
struct bytes position_digits(struct bytes b, struct arena *a);

#endif
