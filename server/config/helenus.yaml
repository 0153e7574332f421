# Example configuration for Helenus. Use it with `helenusd --config FILE`. Options on the command
# line override this file.
#
# Only `directory` (or --directory) is required. Names, values and units are those of Cassandra's
# cassandra.yaml, and older names such as read_request_timeout_in_ms are also accepted. To list all
# options, run `helenusd --directory DIR --print-config`.

# The data directory.
# directory: /var/lib/helenus

# The name must be the same on all nodes of the cluster.
cluster_name: Test Cluster

# The location of this node. GossipingPropertyFileSnitch reads it from cassandra-rackdc.properties
# (dc=..., rack=...) in the directory of this file, but data_center and rack take precedence if they
# are set here or on the command line.
endpoint_snitch: SimpleSnitch
data_center: datacenter1
rack: rack1

# The nodes that a new node contacts to join the cluster, as ADDRESS or ADDRESS:PORT. The first seed
# creates the cluster. Use the same list on every node. A node without seeds creates its own
# cluster. Cassandra's seed_provider is also accepted.
# seeds: 127.0.0.1,127.0.0.2

# Addresses or host names for other nodes (listen_address) and for clients (rpc_address). Without
# authentication, a non-loopback rpc_address requires allow_open_access. All nodes must have the
# same internode.key in their data directory (see internode_key_file).
listen_address: 127.0.0.1
storage_port: 7000
# broadcast_address: 192.0.2.1
rpc_address: 127.0.0.1
# broadcast_rpc_address: 192.0.2.1
# allow_open_access: true
native_transport_port: 9042
native_shard_aware_transport_port: 19042

# TLS for client connections. The keystore is a PKCS#12 file, or a PEM file with the private key
# followed by its certificate chain. The node reloads the file within a minute after it changes.
# client_encryption_options:
#   enabled: true        # or optional: true, for clients with and without TLS on the same port
#   keystore: /etc/helenus/server.pem
#   keystore_password: secret

# The admin interface serves nodetool, the metrics and the status page. Clients can always reach it
# by its address. List any other host names, such as those in Prometheus targets, in admin_hosts.
# admin_port: 7199
# admin_address: 127.0.0.1
# admin_hosts: [db1.example.org]

# With group or batch, a write is acknowledged after it has been synced to disk, and the writes that
# arrive during one sync share the next sync. With periodic, a write is acknowledged immediately and
# synced every commitlog_sync_period, so a power failure can lose the writes of that period.
commitlog_sync: group
# commitlog_sync_period: 10s
commitlog_segment_size: 32MiB

# Writes stay in the memtables and the commit log until one of these limits causes a flush. Larger
# limits reduce the disk I/O per write. By default, the memtables get 1/8 of the memory (512MiB to
# 2GiB, or to 4GiB with 16 cores, but at most 1/4 of the memory), and the commit log gets twice as
# much (at most 1/4 of the disk, but at least 1GiB).
# memtable_heap_space: 2GiB
# commitlog_total_space: 4GiB

# These options apply only to a new data directory. By default it gets one shard for each core, and
# at least 16.
# shards: 16
num_tokens: 16
allocate_tokens_for_local_replication_factor: 3
# initial_token: -9223372036854775808

# Request timeouts.
read_request_timeout: 5s
range_request_timeout: 10s
write_request_timeout: 2s
truncate_request_timeout: 60s

# Hinted handoff stores the writes that a replica has missed, and delivers them when it is back.
hinted_handoff_enabled: true
max_hint_window: 3h
hinted_handoff_throttle: 1MiB
# hinted_handoff_disabled_datacenters: [DC2]

# Internode communication. With a higher phi_convict_threshold (5 to 16), it takes longer to mark an
# unresponsive node as down.
internode_compression: dc
phi_convict_threshold: 8
dynamic_snitch: true
dynamic_snitch_badness_threshold: 1.0

# Limits for clients.
native_transport_max_frame_size: 16MiB
# native_transport_max_request_data_in_flight: 256MiB
native_transport_max_concurrent_connections: -1

log_level: info
