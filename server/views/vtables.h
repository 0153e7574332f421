/* Tables that are not stored but made: system.*, system_schema.*, system_virtual_schema.*,
 * system_views.*. Their rows are put in a memtable when first read after a change, and read from it
 * like any table's, so WHERE, slices, paging and functions all work. */
#ifndef SERVER_VIEWS_VTABLES_H
#define SERVER_VIEWS_VTABLES_H

struct shard;

/* Adds the part to a shard. */
void vtables_new(struct shard *s);

#endif
