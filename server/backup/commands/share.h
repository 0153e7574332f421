/* The token ranges of a table that one task of a backup has still to read, and their division among
 * more tasks.
 *
 * A task's first step reads one piece, which tells how large the table is. A large table gets a
 * grid of equal token ranges, and each further task reads about one cell of it. The grid depends on
 * the rows and on the size of the cluster, but not on timing or on the number of cores, so an
 * unchanged table gives the same pieces again. */
#ifndef SERVER_BACKUP_COMMANDS_SHARE_H
#define SERVER_BACKUP_COMMANDS_SHARE_H

#include "server/backup/documents/manifest.h"

struct share {
    /* Its ranges are a part of `ranges`. */
    struct backup_share left;
    bool is_measured;
    /* The ring has 2 to this power of cells. */
    uint8_t grid_bits;
    /* NULL, or the section of an earlier backup with these ranges, while it may be reused. */
    const struct backup_section *earlier;
    /* The section that is being read, if the task's work has a sum. */
    struct backup_section section;
    struct names pieces;
    struct backup_range ranges[];
};

/* Returns a copy that is not measured. */
struct share *share_new(const struct backup_share *left);
/* s may be NULL. */
void share_free(struct share *s);
/* Returns which part of the ring is still to be read. */
double share_part_left(const struct share *s);
/* Takes the result of a step that has read so many bytes. `left` is an end of the share. */
void share_advance(struct share *s, const struct backup_share *left, uint64_t bytes,
                   uint32_t nodes_count);
/* Shortens the share to about one cell, and returns the rest. NULL: there is no rest. */
struct share *share_split(struct share *s);

#endif
