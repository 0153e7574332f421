/* A walk over the entries of a level merged with its runs (merged.h), in the manner of
 * storage/level/entry_scan.h. What only the level has is returned as it is, damaged or not. Other
 * damage ends the walk with ERR_CORRUPT. */
#ifndef STORAGE_RUNS_MERGED_SCAN_H
#define STORAGE_RUNS_MERGED_SCAN_H

#include "storage/level/entry_scan.h"
#include "storage/runs/merged.h"

/* A walk over one source that leaves out the tokens at which it is void. It is zeroed at first. */
struct source_scan {
    struct entry_scan scan;
    const struct level_view *view;
    /* NULL for the level. */
    const struct run *run;
    /* Where the walk ends, and where its present stretch of live tokens does. */
    struct token to, live_to;
    struct recency recent;
    bool is_live;
    /* For a merged walk: `entry` is the next one, or is to be replaced by it. */
    bool has_entry, is_taken;
    struct scan_entry entry;
};
/* Begins behind an entry, which need not be stored, or behind all of its token if its pk is null.
 * Its bytes are copied. */
void source_scan_begin(struct source_scan *s, const struct merged_view *v, size_t source,
                       const struct scan_entry *behind, struct token to);
/* Sets s->entry, or returns ERR_NOT_FOUND. */
err_t source_scan_next(struct source_scan *s) MUST_USE;

/* It is zeroed at first. */
struct merged_scan {
    const struct merged_view *view;
    struct source_scan *sources;
    size_t count;
    struct merged_partition partition;
    bool in_partition, is_new, is_recent;
    /* The walk has begun inside the partition `first`, behind that entry. */
    bool resumes;
    struct scan_entry first;
    /* The next range tombstone is looked for from here. */
    bool in_ranges;
    struct bytes ranges_from;
    /* True if the last entry came from the level as it is, and no run has a tombstone around it. */
    bool is_of_level;
};
/* Begins as source_scan_begin() does, but `behind` must stay until the first entry is taken. If
 * only recent entries are wanted, the walk may leave out others. */
void merged_scan_begin(struct merged_scan *s, const struct merged_view *v,
                       const struct scan_entry *behind, struct token to, struct recency recent);
/* Returns the next entry, or ERR_NOT_FOUND at the end. So that each call does little, it also
 * returns the keys of which nothing is left, as SCAN_GONE. */
err_t merged_scan_next(struct merged_scan *s, struct scan_entry *out) MUST_USE;
/* True if the last entry, and all that follow it up to `last`, are the level's own. The caller may
 * then pass them with the level's cursor. */
bool merged_scan_is_of_level(const struct merged_scan *s, const struct scan_entry *last);
/* Returns how many pieces were skipped as not recent. */
uint64_t merged_scan_skipped(const struct merged_scan *s);
void merged_scan_end(struct merged_scan *s);

#endif
