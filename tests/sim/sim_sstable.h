/* Stands in for the reader of Cassandra's files. Every path names the same SSTable, which has one
 * row of a table (p int, c int, v text, PRIMARY KEY (p, c)). */
#ifndef TESTS_SIM_SIM_SSTABLE_H
#define TESTS_SIM_SIM_SSTABLE_H

#include "server/backup/commands/sstable_work.h"

struct sim_sstable_row {
    uint32_t p, c;
    const char *v; /* borrowed; shorter than 100 bytes */
    int64_t timestamp_us;
};
void sim_sstable_set(struct sim_sstable_row row);

extern const struct admin_sstables sim_sstables;

#endif
