/* Virtual tables (*made tables*), whose rows are computed instead of stored: system.*,
 * system_schema.*, system_virtual_schema.*, system_views.*. The rows are put into a memtable on the
 * first read after a change, and are read from it like those of any other table. WHERE, slices,
 * paging and functions therefore all work. */
#ifndef SERVER_VIEWS_VTABLES_H
#define SERVER_VIEWS_VTABLES_H

struct shard;

/* Adds the part to a shard. */
void vtables_new(struct shard *s);

#endif
