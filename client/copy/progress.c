/* The arithmetic of progress.h: no clock is read here. */
#include "client/copy/progress.h"

#include "cql/base/backoff.h"

void copy_meter_init(struct copy_meter *m, struct mono_us now, double interval_s)
{
    *m = (struct copy_meter){
        .start = now, .checkpoint = now, .interval_us = (int64_t)(interval_s * 1e6)};
}

void copy_meter_update(struct copy_meter *m, struct mono_us now)
{
    int64_t us = now.us - m->checkpoint.us;
    if (us > 0) {
        double rate = (double)m->since * 1e6 / (double)us;
        m->rate = m->rate == 0 ? rate : (m->rate + rate) / 2;
    }
    m->checkpoint = now;
    m->total += m->since;
    m->since = 0;
}

bool copy_meter_due(struct copy_meter *m, struct mono_us now)
{
    if (m->since == 0 || now.us - m->checkpoint.us < m->interval_us)
        return false;
    copy_meter_update(m, now);
    return true;
}

void copy_meter_print(const struct copy_meter *m, struct mono_us now, struct buf *out)
{
    int64_t us = now.us - m->start.us;
    double average = us > 0 ? (double)m->total * 1e6 / (double)us : 0;
    buf_printf(out, "Processed: %llu rows; Rate: %7.0f rows/s; Avg. rate: %7.0f rows/s",
               (unsigned long long)m->total, m->rate, average);
}

void copy_interval_print(int64_t us, struct buf *out)
{
    static const struct {
        int64_t seconds;
        const char *name;
    } units[] = {{86400, "day"}, {3600, "hour"}, {60, "minute"}};
    int64_t seconds = us / 1000000;
    unsigned parts = 0;
    for (int i = 0; i < 3; i++) {
        int64_t n = seconds / units[i].seconds;
        seconds %= units[i].seconds;
        if (n == 0)
            continue;
        buf_printf(out, "%s%lld %s%s", parts ? ", " : "", (long long)n, units[i].name,
                   n > 1 ? "s" : "");
        parts++;
    }
    buf_printf(out, "%s%.3f seconds",
               parts > 1 ? ", and "
               : parts   ? " and "
                         : "",
               (double)seconds + (double)(us % 1000000) / 1e6);
}

int64_t copy_backoff_us(struct prng *r, unsigned attempt)
{
    int64_t most =
        backoff_after_us((struct backoff){.first_us = 100000, .max_us = 10000000}, attempt);
    return 1 + (int64_t)prng_below(r, (uint64_t)most);
}
