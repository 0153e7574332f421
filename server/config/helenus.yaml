# An example of a configuration of Helenus. `helenusd --config FILE` reads it; options of the command line win over it.
#
# Nothing here is required but `directory` (or --directory). Names, values and units are those of Cassandra's cassandra.yaml; older names
# (read_request_timeout_in_ms) are taken too. `helenusd --directory DIR --print-config` prints every option there is.

# directory: /var/lib/helenus
cluster_name: Test Cluster

# Where the node stands. With GossipingPropertyFileSnitch, cassandra-rackdc.properties beside this file says it (dc=…, rack=…); data_center and
# rack given here or on the command line win over it.
endpoint_snitch: SimpleSnitch
data_center: datacenter1
rack: rack1

# Nodes that a new node asks to be let in, with or without a port; the first one founds the cluster. The same list on every node. Without it
# the node founds a cluster of its own. Cassandra's seed_provider is taken too.
# seeds: 127.0.0.1,127.0.0.2

# Addresses: host names are resolved. While there is no authentication, an address that is not loopback needs allow_open_access.
# Other nodes must have the same internode.key (internode_key_file) in their data directory.
listen_address: 127.0.0.1
storage_port: 7000
# broadcast_address: 192.0.2.1
rpc_address: 127.0.0.1
# broadcast_rpc_address: 192.0.2.1
# allow_open_access: true
native_transport_port: 9042
native_shard_aware_transport_port: 19042

# TLS with clients. The keystore is PKCS#12, or PEM: the private key, then its certificates. When it changes it is read again within a minute.
# client_encryption_options:
#   enabled: true        # or optional: true, for clients with and without TLS on the same port
#   keystore: /etc/helenus/server.pem
#   keystore_password: secret

# nodetool, metrics and a page. Clients may call it by its address; other names, as in Prometheus's targets, stand in admin_hosts.
# admin_port: 7199
# admin_address: 127.0.0.1
# admin_hosts: [db1.example.org]

# group, batch: a write is answered when it is on disk; all that arrive during one sync share the next. periodic: answered before, synced
# every commitlog_sync_period; a power failure may lose that much.
commitlog_sync: group
# commitlog_sync_period: 10s
commitlog_segment_size: 32MiB

# Rows are kept in memory, and in the log, until so much has come together: the more, the less is written to disk for each. By default
# an eighth of the memory, from 512MiB to 2GiB, and twice that of log, if that is at most a quarter of the disk.
# memtable_heap_space: 2GiB
# commitlog_total_space: 4GiB

# Of a new directory only.
shards: 16
num_tokens: 16
allocate_tokens_for_local_replication_factor: 3
# initial_token: -9223372036854775808

read_request_timeout: 5s
range_request_timeout: 10s
write_request_timeout: 2s
truncate_request_timeout: 60s

# Writes that a replica missed are kept for it (hints), and given to it when it is back.
hinted_handoff_enabled: true
max_hint_window: 3h
hinted_handoff_throttle: 1MiB
# hinted_handoff_disabled_datacenters: [DC2]

# Between nodes. A higher phi_convict_threshold (5 … 16) takes longer to call a silent node down.
internode_compression: dc
phi_convict_threshold: 8
dynamic_snitch: true
dynamic_snitch_badness_threshold: 1.0

native_transport_max_frame_size: 16MiB
native_transport_max_request_data_in_flight: 256MiB
native_transport_max_concurrent_connections: -1

log_level: info
