/* How long a replay of the commit log would take, from the costs of its records (log_cost.h).
 *
 * The sum follows what server/node/replay.c does. The segments are replayed one after another, and
 * one is read while the one before it is applied. Each shard belongs to one thread, so a segment
 * takes as long as its busiest thread: writes to a single partition gain nothing from more cores.
 * A shard's records count until all of those in the segment are flushed. */
#include "storage/log/commitlog_priv.h"

uint64_t commitlog_segment_ns(const struct commitlog *l, const struct segment *s)
{
    uint32_t threads = l->options.replay_threads;
    uint64_t busiest_ns = 0;
    for (uint32_t first = 0; first < threads; first++) {
        uint64_t ns = 0;
        for (uint32_t i = first; i < l->options.shards; i += threads)
            ns += s->apply_ns[i];
        busiest_ns = ns > busiest_ns ? ns : busiest_ns;
    }
    uint64_t cpu_ns = s->scan_ns + busiest_ns, disk_ns = log_cost_read_ns(s->end);
    return cpu_ns > disk_ns ? cpu_ns : disk_ns;
}

void commitlog_time_add(struct segment *s, uint32_t shard, struct log_cost cost)
{
    s->scan_ns += cost.scan_ns;
    s->apply_ns[shard] += cost.apply_ns;
}

void commitlog_time_sum(struct commitlog *l, const uint64_t *flushed_seq)
{
    l->older_ns = 0;
    for (size_t i = 0; i < l->segments_count; i++) {
        struct segment *s = &l->segments[i];
        for (uint32_t k = 0; flushed_seq && k < l->options.shards; k++)
            if (s->last_seq[k] <= flushed_seq[k])
                s->apply_ns[k] = 0;
        if (i + 1 < l->segments_count)
            l->older_ns += commitlog_segment_ns(l, s);
    }
}

bool commitlog_time_ends_segment(const struct commitlog *l)
{
    const struct segment *s = &l->segments[l->segments_count - 1];
    return l->options.replay_us_max && s->end > LOG_HEADER_BYTES &&
           commitlog_segment_ns(l, s) / 1000 > (uint64_t)l->options.replay_us_max / 2;
}

int64_t commitlog_replay_us(const struct commitlog *l)
{
    if (l->segments_count == 0)
        return 0;
    return (int64_t)((l->older_ns + commitlog_segment_ns(l, &l->segments[l->segments_count - 1])) /
                     1000);
}
