/* Takes the damaged pages that a reader or a job has met out of a store's level. What a page costs
 * depends on its tree:
 *
 *   a table               its rows become a hole, which repair closes (holes.c)
 *   an index or a view    the next read or scrub of these entries has it built again
 *   a table that is kept  a restore of it fails
 *   the hash trees        the next walk computes the lost leaves again
 *   the meta slot         the whole file: store_is_damaged()
 *
 * A flush calls this when it meets such a page, and a walk begins at once for any other. */
#ifndef STORAGE_JOBS_PATCHING_H
#define STORAGE_JOBS_PATCHING_H

#include "storage/catalogue.h"

/* Does nothing unless store_has_damaged_page(). The caller has the turn to write, but no
 * transaction. `tables` are its own records, and stay equal to the committed ones. ERR_CORRUPT: the
 * file cannot be kept. After ERR_DISK_FULL or ERR_BUSY a later call goes on. */
err_t patch_damaged_pages(const struct store *s, const struct schema *schema,
                          struct catalogue *tables) MUST_USE;

#endif
