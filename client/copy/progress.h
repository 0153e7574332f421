/* How far a COPY is: the progress line and the times of retries, as arithmetic on
 * times that are passed in. */
#ifndef CLIENT_COPY_PROGRESS_H
#define CLIENT_COPY_PROGRESS_H

#include "cql/base/buf.h"
#include "cql/base/prng.h"
#include "cql/base/time.h"

struct copy_meter {
    struct mono_us start, checkpoint;
    int64_t interval_us;
    uint64_t total, since; /* rows at the checkpoint; rows since then */
    double rate;           /* rows a second, each interval's averaged with the one before */
};
void copy_meter_init(struct copy_meter *m, struct mono_us now, double interval_s);
static inline void copy_meter_add(struct copy_meter *m, uint64_t rows)
{
    m->since += rows;
}
/* Is the interval over and something new? Then the rates are those of now. */
bool copy_meter_due(struct copy_meter *m, struct mono_us now);
/* Takes what came since the checkpoint in. */
void copy_meter_update(struct copy_meter *m, struct mono_us now);
/* "Processed: 5 rows; Rate:      10 rows/s; Avg. rate:      10 rows/s" */
void copy_meter_print(const struct copy_meter *m, struct mono_us now, struct buf *out);

/* "0.112 seconds", "1 minute and 30.163 seconds", "1 hour, 2 minutes, and 0.500 seconds". */
void copy_interval_print(int64_t us, struct buf *out);

/* Before retry number `attempt` (1 …): a random time up to 100 ms × 2^attempt, at most 10 s. */
int64_t copy_backoff_us(struct prng *r, unsigned attempt);

#endif
