/* The figures of tables, for /metrics, the MBeans, tablestats and system_views.
 *
 * ADMIN_TABLE_FIGURES asks a shard for them. Its `data` is an array of table ids, and its `number`
 * is a mask of the parts that are wanted. In the reply, `data` is an array with the result of
 * table_figures_pack() for each table. The figures of an unknown table are zero. */
#ifndef SERVER_SHARD_TABLE_FIGURES_H
#define SERVER_SHARD_TABLE_FIGURES_H

#include "server/coord/table_metrics.h"
#include "server/shard/admin_call.h"
#include "storage/sample.h"

enum table_figure {
#define FIGURE(name, ...) FIGURE_##name,
#include "server/coord/table_figures.def"
    TABLE_FIGURES
};

enum figure_parts {
    FIGURES_COUNTS = 1 << 0,
    FIGURES_RECENT = 1 << 1,  /* the reads of the last five minutes */
    FIGURES_FLUSHES = 1 << 2, /* of the shard, whose tables are flushed together */
    FIGURES_SPREADS = 1 << 3,
    FIGURES_MEMTABLES = 1 << 4,
    /* Only samples read stored rows. A wide one has more partitions, but fewer rows of each. */
    FIGURES_SAMPLE = 1 << 5,
    FIGURES_WIDE_SAMPLE = 1 << 6,
    FIGURES_LARGE_SAMPLE = 1 << 7,
    FIGURES_ANY_SAMPLE = FIGURES_SAMPLE | FIGURES_WIDE_SAMPLE | FIGURES_LARGE_SAMPLE,
    /* A table that cannot be sampled counts as unknown, instead of failing the call. */
    FIGURES_IF_READABLE = 1 << 8,
    FIGURES_RATES = 1 << 9, /* per_second of the latencies that are asked for */
    /* Shift this left by an enum table_latency. */
    FIGURES_LATENCY = 1 << 10,
    FIGURES_LATENCIES = (FIGURES_LATENCY << TABLE_LATENCIES) - FIGURES_LATENCY,
};

/* One value for each sampled partition. */
struct sampled_sizes {
    uint64_t *ascending;
    size_t count;
};

/* The figures of all shards together. Parts that were not asked for are zero. */
struct table_figures {
    uint64_t numbers[TABLE_FIGURES];
    struct store_spread rows, tombstones, runs_searched;
    struct histogram latencies[TABLE_LATENCIES];
    double per_second[TABLE_LATENCIES];
    struct sampled_sizes partition_bytes, partition_cells;
};

/* What one shard knows about a table. */
struct figure_sources {
    struct store_table_stats store;
    struct store_table_spreads spreads;
    const struct table_metrics *metrics; /* never NULL */
    double per_second[TABLE_LATENCIES];
    uint64_t disk_bytes, flushes, flushes_active;
    struct table_sample sample;
};

/* Appends the wanted parts to out, in a form that leaves out zeros. */
void table_figures_pack(const struct figure_sources *x, unsigned parts, struct buf *out);
/* Sets *out to the figures of the table that had this index in the question. Answers with an error
 * are skipped. The sampled sizes are allocated in a. */
void table_figures_sum(const struct gather *answers, size_t table, struct arena *a,
                       struct table_figures *out);
/* Combines two arrays of numbers as table_figures.def says. */
void table_numbers_add(uint64_t into[TABLE_FIGURES], const uint64_t from[TABLE_FIGURES]);
/* Adds the figures of another table, except for its sampled sizes. */
void table_figures_add(struct table_figures *into, const struct table_figures *from);
/* Returns the quantile q, from 0 to 1, or 0 if nothing was sampled. */
uint64_t sampled_quantile(const struct sampled_sizes *x, double q);

#endif
