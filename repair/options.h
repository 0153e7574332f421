/* What `nodetool repair` asks for and what it prints meanwhile, with Cassandra 5.0's option names,
 * words and order, so that scripts that read them go on working. Pure: parses, checks, prints; who
 * the replicas are and what runs is server/repairer/repairer.h. */
#ifndef REPAIR_OPTIONS_H
#define REPAIR_OPTIONS_H

#include "cql/base/buf.h"
#include "cql/schema/schema.h"
#include "repair/session.h"

enum repair_parallelism { REPAIR_SEQUENTIAL, REPAIR_PARALLEL, REPAIR_DC_PARALLEL };
/* NONE: move rows. The others count what differs and move nothing; REPAIRED (-vd) says "in sync" or
 * not of what is repaired: here of everything. */
enum repair_preview {
    REPAIR_PREVIEW_NONE,
    REPAIR_PREVIEW_ALL,
    REPAIR_PREVIEW_UNREPAIRED,
    REPAIR_PREVIEW_REPAIRED
};
enum { REPAIR_JOB_THREADS_MAX = 4, REPAIR_OPTION_RANGES_MAX = 4096, REPAIR_OPTION_LIST_MAX = 1024 };

struct repair_names {
    struct bytes *items; /* in the options' arena */
    size_t count;
};

struct repair_options {
    struct arena *arena; /* everything here lives in it */
    enum repair_parallelism parallelism;
    enum repair_preview preview;
    bool primary_range, incremental, trace, pull, force, optimise_streams,
        ignore_unreplicated_keyspaces, repair_paxos, paxos_only;
    int job_threads;
    struct repair_names tables, dcs, hosts;
    /* Asked for with -st and -et, or none: what this node replicates */
    struct repair_range *ranges;
    size_t ranges_count; /* a range over the end of the ring is two */
};

/* As when no option is given: parallel, full (incremental is what nodetool asks for), paxos too. */
void repair_options_init(struct repair_options *o, struct arena *a);
/* One entry of the options map: parallelism (sequential, parallel, dc_parallel), primaryRange,
 * incremental, jobThreads, ranges ("a:b,c:d"), columnFamilies, dataCenters, hosts
 * (comma-separated), trace, pullRepair, forceRepair, previewKind (NONE, ALL, UNREPAIRED, REPAIRED),
 * optimiseStreams, ignoreUnreplicatedKeyspaces, repairPaxos, paxosOnly, sub_range_repair (ignored:
 * ranges say it). ERR_INVALID, fail in Cassandra's words; of an unknown name too. */
err_t repair_options_set(struct repair_options *o, struct bytes name, struct bytes value,
                         struct fail *fail) MUST_USE;
/* Options that exclude each other. local_dc: of this node; -pr goes with -dc of just that
 * (-local). */
err_t repair_options_check(const struct repair_options *o, struct bytes local_dc,
                           struct fail *fail) MUST_USE;
/* Gives the named tables of the schema's ks, or all if none is named, ascending by name, in the
 * arena. repair_paxos adds the table of rounds, and paxos_only leaves out all others.
 * ERR_INVALID "Unknown keyspace/cf pair (ks.t)". */
err_t repair_options_tables(const struct repair_options *o, const struct schema *schema,
                            const struct keyspace *ks, const struct table ***out, size_t *count,
                            struct fail *fail) MUST_USE;
/* What of `mine` (ascending, disjoint: what this node replicates, or its primary ranges) is to be
 * repaired: all of it, or the ranges asked for, each of which must lie in it. ERR_INVALID with
 * Cassandra's words where it does not. With ignore_unreplicated_keyspaces, a range that lies
 * entirely outside `mine` is left out instead. */
err_t repair_options_ranges(const struct repair_options *o, const struct keyspace *ks,
                            const struct repair_range *mine, size_t mine_count,
                            struct repair_range **out, size_t *count, struct fail *fail) MUST_USE;

/* --- Lines; each is appended without time and newline ----------------------------------------- */

/* How many ranges a reader sees: the parts before and behind the end of the ring count as one. */
size_t repair_ranges_shown(const struct repair_range *ranges, size_t count);
/* "[(1,2], (5,-7]]" */
void repair_put_ranges(struct buf *out, const struct repair_range *ranges, size_t count);

void repair_put_starting(struct buf *out, uint32_t command, const struct uuid *parent,
                         struct bytes keyspace, const struct repair_options *o,
                         size_t ranges_shown);
/* percent < 0: none is printed. why: NULL, or what it failed with. */
void repair_put_session_ended(struct buf *out, const struct uuid *session,
                              const struct repair_range *ranges, size_t count, const char *why,
                              int percent);
/* All sessions are over. in_sync: of a preview. failed: how many sessions. */
void repair_put_result(struct buf *out, const struct repair_options *o, bool in_sync,
                       size_t failed);
/* The same of a preview on its own: "Repaired data is in sync", "Previewed data was in sync", … */
void repair_put_preview(struct buf *out, const struct repair_options *o, bool in_sync);
/* "Repair command #1 finished in 0 seconds", or "… finished with error" behind
 * repair_put_command_failed(). */
void repair_put_command_ended(struct buf *out, uint32_t command, int64_t took_s, bool failed);
void repair_put_command_failed(struct buf *out, uint32_t command, struct bytes why);

/* Where there is nothing to do. */
void repair_put_unreplicated(struct buf *out, struct bytes keyspace);
void repair_put_nothing(struct buf *out, const struct repair_range *ranges, size_t count,
                        struct bytes keyspace);
/* Why it cannot be begun; address as "127.0.0.23:7000". */
void repair_put_not_alive(struct buf *out, struct bytes address);
void repair_put_no_neighbours(struct buf *out, struct bytes self, struct bytes neighbours,
                              struct bytes hosts);

#endif
