/* The configuration: the defaults, below helenus.yaml, below the command line. An option is a row
 * of options.def, which also names the field that it sets here. */
#ifndef SERVER_CONFIG_CONFIG_H
#define SERVER_CONFIG_CONFIG_H

#include "server/config/config_types.h"
#include "server/config/seeds.h"
#include "server/control/control.h"
#include "server/internode/lane.h"
#include "server/objects/s3_options.h"
#include "server/os/log.h"
#include "server/parts/partition_denylist.h"
#include "server/repairer/auto_repair.h"

struct config {
    const char *directory;
    const char *cluster_name, *data_center, *rack;
    const char *snitch; /* without its package */
    /* Addresses are numbers, as text. Nodes and clients are told the broadcast ones, which are
     * never wildcards. */
    const char *listen_address, *rpc_address;
    const char *broadcast_address, *broadcast_rpc_address;
    const char *admin_address;
    /* Further names by which clients may call the admin interface. */
    const struct bytes *admin_hosts;
    size_t admin_hosts_count;
    /* What nodes and clients are told, with the ports. */
    struct address internode_address, native_address;
    uint16_t native_transport_port, storage_port;
    /* NULL: the data directory's. */
    const char *internode_key_file;
    bool internode_optional;
    /* 0: there is no such port. */
    uint16_t native_shard_aware_transport_port, dynamodb_port, admin_port;
    struct execute_access access;
    /* Of the first superuser; the last two may be NULL. */
    const char *superuser_name, *superuser_hash, *superuser_password_file;
    struct audit_options audit;
    struct log_files query_log;
    bool nodetool_may_archive; /* allow_nodetool_archive_command of the full query log */
    /* With clients. */
    struct tls_options tls;

    /* For a new directory. */
    uint32_t shards, shards_ignore_msb;

    /* What the node's machines go by, as far as an operator says it. The memory of requests is
     * request_memory_bytes, of which each shard has a part. */
    struct control_options control;
    struct lane_options lane;
    struct commitlog_options log;
    struct request_limits limits;
    struct coord_limits coord_limits;
    struct auto_repair_settings auto_repair;
    struct denylist_options denylist;
    /* 0: there is no bound. */
    int64_t stream_bytes_per_s, inter_dc_bytes_per_s, hints_bytes_per_s;
    /* How fast compactions and sweeps may read runs; 0: there is no limit. */
    int64_t compaction_bytes_per_s;
    size_t request_memory_bytes;

    /* The numbers of threads that are asked for: see config_loops() and config_job_threads(). */
    uint32_t loops;
    int64_t flush_writers, compactors;
    bool allow_open_access, allow_stale_start, recover_lost_files;
    enum rolled_back_start rolled_back_start;
    /* What the process could use of its machine when it started. */
    uint64_t memory_bytes;
    /* Of the whole node; each shard has a part. */
    size_t memtable_bytes;
    size_t vector_index_bytes;
    /* The address space of each shard's LMDB. */
    size_t level_map_bytes; /* 0: by the size of the disk */
    /* Negative: it goes by shards and disk. */
    int64_t reserve_bytes;
    /* Negative: a shard's share of the memory. */
    int64_t runs_from_bytes;
    size_t repair_session_bytes;
    int64_t paxos_grace_s;
    struct top_options top_partitions;
    bool compacts_from_start;
    /* 0: files are compacted only when asked. */
    int64_t auto_compact_us;
    enum sync_mode commitlog_sync;
    int64_t commitlog_sync_period_us, commitlog_lag_block_us;
    bool compresses_log;
    /* Of clients. 0: there is no bound. */
    uint32_t connections_max, connections_per_ip_max;
    /* What control.seeds was resolved from, and whether some of them are host names. */
    struct seed_names seed_names;
    bool has_named_seeds;
    bool prefer_local, listen_on_broadcast_address;
    uint16_t probe_port; /* 0: none */
    bool auto_snapshot, snapshot_reflinks;
    /* 0: such a snapshot is kept until it is cleared. */
    int64_t auto_snapshot_ttl_us;
    struct s3_options s3;
    int64_t backup_log_interval_us;
    enum log_level log_level;
    enum log_format log_format;
    /* Every option in the order of options.def, and then their other names. */
    const struct setting *settings;
    size_t settings_count;
};

/* Reads the command line, and below it the file that it names. The strings of *out live in a. Sets
 * *exit_now if --help, --version or --print-config was served on stdout. ERR_CONFIG comes with a
 * line for each mistake: file, line, option, what is allowed. ERR_UNAVAILABLE: no name server has
 * answered for a name that is needed. Also sets the log's level and node, and warns there of
 * options that are accepted without effect. */
err_t config_load(int argc, char **argv, struct arena *a, struct config *out, bool *exit_now,
                  struct fail *fail) MUST_USE;

/* These return the threads of a node whose data directory has so many shards. */
uint32_t config_loops(const struct config *c, uint32_t shards);
struct job_threads config_job_threads(const struct config *c, uint32_t shards);
/* Returns the rows of system_views.settings, in a: a copy of c->settings, with the shards of the
 * data directory and the threads that follow from them. */
const struct setting *config_settings_in_force(const struct config *c, const struct topology *t,
                                               struct arena *a);

#endif
