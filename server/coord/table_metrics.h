/* What a shard counts of one table besides what its storage does (store_table_stats()): how long
 * requests for it took here, as a replica and as their coordinator, and how often the coordinator
 * asked another replica because one was slow. Each kind of latency takes 2 KiB, from its first use
 * on until the table is dropped. Thread: the shard's. */
#ifndef SERVER_COORD_TABLE_METRICS_H
#define SERVER_COORD_TABLE_METRICS_H

#include "server/coord/metrics.h"

enum table_latency {
    /* As a replica. */
    TABLE_READ,
    TABLE_SCAN,
    TABLE_WRITE,
    /* From a client's request to its answer. */
    TABLE_COORD_READ,
    TABLE_COORD_SCAN,
    TABLE_COORD_WRITE,
    TABLE_LATENCIES
};

struct table_metrics {
    /* NULL: nothing was measured. */
    struct histogram *latencies[TABLE_LATENCIES];
    /* Their counts when this period began, and the one before. */
    uint64_t began[TABLE_LATENCIES], before[TABLE_LATENCIES];
#define FIGURE(...)
#define SHARD_COUNTER(name, ...) uint64_t name;
#include "server/coord/table_figures.def"
    /* What a read of a key, and of a range, has lately cost replicas that were behind. */
    uint32_t work_us[2];
    /* What its reads have cost this shard since it is overloaded. */
    uint64_t over_work_us;
    /* Its keys are not read ahead before then, as it has large rows (read_ahead.c). */
    struct mono_us read_ahead_after;
    /* 0, or its rows are large: only the last of so many more SERIAL reads asks voters for one. */
    uint8_t rowless_looks;
    bool is_dropped;
};

/* Those of all tables, by their slots. A zeroed one is empty. */
struct tables_metrics {
    struct table_metrics **by_slot;
    uint32_t cap;
    /* When this period began, and the one before. */
    struct mono_us began, before;
};

/* Returns the table's metrics, never NULL. They stay where they are. */
struct table_metrics *table_metrics_of(struct tables_metrics *m, uint32_t slot);
struct histogram *table_latency_new(struct tables_metrics *m, uint32_t slot,
                                    enum table_latency kind);
/* Returns where latencies of that kind are counted, never NULL. It stays where it is. */
static inline struct histogram *table_latency(struct tables_metrics *m, uint32_t slot,
                                              enum table_latency kind)
{
    const struct table_metrics *t = slot < m->cap ? m->by_slot[slot] : NULL;
    struct histogram *h = t ? t->latencies[kind] : NULL;
    return __builtin_expect(h != NULL, 1) ? h : table_latency_new(m, slot, kind);
}
/* Returns that table's, or NULL if nothing was counted. */
static inline const struct table_metrics *table_metrics_find(const struct tables_metrics *m,
                                                             uint32_t slot)
{
    return slot < m->cap ? m->by_slot[slot] : NULL;
}
/* Begins another period, for rates. With is_quiet nobody holds a pointer to a latency: then what is
 * of dropped tables is freed. */
void tables_metrics_begin_period(struct tables_metrics *m, struct mono_us now, bool is_quiet);
/* Returns how many there were a second, in this period and the one before. */
double table_latency_rate(const struct tables_metrics *m, uint32_t slot, enum table_latency kind,
                          struct mono_us now);
/* Forgets a dropped table, by and by. */
void table_metrics_drop(struct tables_metrics *m, uint32_t slot);
void tables_metrics_free(struct tables_metrics *m);

#endif
