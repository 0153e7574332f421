/* An estimate of the time that records take to replay. It lets the commit log limit the duration
 * of a start after a crash, which its size alone does not: a byte of small rows takes ten times as
 * long as a byte of a large value. The estimate depends only on the records and the schema, and
 * reads no clock. tools/measure/commit_log.py compares it with real starts. Pure functions. */
#ifndef STORAGE_LOG_LOG_COST_H
#define STORAGE_LOG_LOG_COST_H

#include "cql/schema/schema.h"

struct log_cost {
    /* To find and check the records. One thread does this, also for those that are flushed. */
    uint64_t scan_ns;
    /* To write them to the memtable, on the thread of their shard. */
    uint64_t apply_ns;
};

/* Adds the cost of a mutation, which may be any bytes. With a NULL schema no table has an index. */
void log_cost_add(struct log_cost *c, const struct schema *schema, struct bytes mutation);
/* Returns the cost of a batch that log_record_put() has made. */
struct log_cost log_cost_of_batch(const struct schema *schema, struct bytes batch);
/* Returns the time to read so many bytes of a segment from the disk. */
uint64_t log_cost_read_ns(uint64_t bytes);

#endif
