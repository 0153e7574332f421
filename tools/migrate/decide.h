/* The rule that decides whether a run copies a value. Pure.
 *
 * No run may leave a value that neither cluster had, or undo a write of TO's clients. Write times
 * alone cannot ensure that, because CQL shows neither deletions nor who incremented a counter. Each
 * side is therefore compared with the baseline, which is what the earlier runs left:
 *
 *   changed at FROM   changed at TO
 *   yes               no              TO gets FROM's whole value
 *   no                yes             TO keeps its value
 *   yes               yes             undecided, except that the later of two single cells wins
 *
 * A row with an undecided value is left alone and listed. So is a row that was deleted at FROM.
 * With --mirror the user declares that TO has no clients, so FROM's value counts and rows are
 * deleted. */
#ifndef TOOLS_MIGRATE_DECIDE_H
#define TOOLS_MIGRATE_DECIDE_H

#include <stdbool.h>

struct facts {
    enum subject {
        SUBJECT_ROW,  /* the existence of the row */
        SUBJECT_CELL, /* a column with one cell, whose write time FROM reports */
        SUBJECT_COUNTER,
        SUBJECT_OTHER, /* a collection or user type, or a value without a write time */
    } subject;
    bool is_at_from, is_at_to, is_equal;
    bool from_changed, to_changed;
    /* The baseline is missing, so both sides were compared with null. What TO lacks may then have
     * been copied and deleted. */
    bool is_unknown;
    /* If a client has deleted the value at TO, that deletion also hides the copy. */
    bool yields_to_deletion;
    /* TO has a write time that would hide the copy, or a part of it. */
    bool is_blocked;
    /* The run has --mirror, and no client has written the value at TO since it began. */
    bool mirrors;
    /* An interrupted attempt may have written the value without recording it. */
    bool repeats;
};

enum decision { COPY, KEEP, UNDECIDED };

/* COPY of equal values only brings their write times and TTLs up to date. */
enum decision decide(const struct facts *f);

#endif
