/* One thread of a run. It goes through a token range of both sides at a time, row beside row, and
 * writes to TO what diff.h finds, with many writes under way. When anything fails it waits,
 * connects again and goes on behind the last partition that is surely at TO: what was written twice
 * is found equal then.
 *
 * If its writes may not have had the intended effect, it reads the range again and lists the rows
 * that still differ. */
#ifndef TOOLS_MIGRATE_WORKER_H
#define TOOLS_MIGRATE_WORKER_H

#include "tools/migrate/run.h"

struct worker;

struct worker *worker_start(struct run *run, uint32_t number);
/* Waits until no range is left or the run stops. */
void worker_join(struct worker *w);

#endif
