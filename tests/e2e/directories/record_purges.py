#!/usr/bin/env python3
"""Records three nodes that have purged tombstones in every way, for test_old_purges.py.

    export HELENUSD=$PWD/build/release/bin/helenusd
    unshare -n sh -c 'ip link set lo up; tests/e2e/directories/record_purges.py purges-v6'

Row 1 of each table was deleted and purged, and row 2 is alive. The first node has a snapshot from
before the deletions, and an open Paxos proposal that writes row 1 of ks.voted. The clock is two
years behind. The script needs nftables, and a network namespace of its own."""

import contextlib
import pathlib
import subprocess
import tempfile
import time

from record_cluster import SETTINGS, clusters
from record_runs import faults, main

import cqlwire

LASTING = 2_000_000_000
GRACES = {'voted': 300, 'lowered': LASTING, 'forced': LASTING}


def leave_proposal(cluster, first):
    """PREPARE is small and passes. ACCEPT is large, and reaches only the first node."""
    subprocess.run(['nft', 'table ip t { chain in { type filter hook input priority 0; '
                    f'ip saddr {first} ip daddr != 127.0.0.1 ip length > 9000 drop; }}; }}'],
                   check=True)
    with contextlib.suppress(cqlwire.CqlError):
        cluster.wire(first).query(f"UPDATE ks.voted SET v = '{'x' * 20000}' WHERE p = 1 IF EXISTS")
    cluster.kill()
    subprocess.run(['nft', 'delete table ip t'], check=True)


def write_and_purge(cluster, clock):
    first = cluster.nodes[0]

    def start(later_s):
        clock.set(clock_ahead_s=later_s - 2 * 365 * 86400)
        cluster.start(env=clock.environment)
        return cluster.wire(first).query

    query = start(0)
    query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
          "'replication_factor': 3}")
    for table, grace in GRACES.items():
        query(f'CREATE TABLE ks.{table} (p int PRIMARY KEY, v text) WITH gc_grace_seconds = {grace} '
              "AND tombstone_gc = {'propagation_delay_in_seconds': 1}")
        for p in 1, 2:
            query(f'INSERT INTO ks.{table} (p) VALUES ({p}) IF NOT EXISTS', cl='ALL')
    cluster.run('nodetool', first, 'snapshot', '-t', 'before', 'ks')
    cluster.run('nodetool', first, 'repair', 'ks')
    leave_proposal(cluster, first)
    query = start(0)
    for table in GRACES:
        query(f'DELETE FROM ks.{table} WHERE p = 1', cl='ALL')
    cluster.stop()
    query = start(1000)
    query('ALTER TABLE ks.lowered WITH gc_grace_seconds = 1')
    cluster.run('nodetool', first, 'repair', '--skip-paxos', 'ks')
    print(cluster.run('nodetool', first, 'forcecompact', 'ks', 'forced', '1'))
    time.sleep(2)  # that version does not wait for the other replicas
    for node in cluster.nodes:
        print(cluster.run('nodetool', node, 'garbagecollect'))
    query(f'ALTER TABLE ks.lowered WITH gc_grace_seconds = {LASTING}')
    cluster.kill()


def record(directory):
    settings = (*SETTINGS, 'auto_repair.enabled=false', 'internode_compression=none',
                'disk_reserve=0MiB')
    with tempfile.TemporaryDirectory() as scratch:
        cluster = clusters.Cluster(pathlib.Path(scratch) / 'cluster0', {'dc1': 3}, settings,
                                   start=False)
        try:
            write_and_purge(cluster, faults.Faults(pathlib.Path(scratch)))
            directory.mkdir()
            for number, node in enumerate(cluster.nodes, 1):
                (cluster.directory / node / 'data').rename(directory / str(number))
        finally:
            cluster.remove()


if __name__ == '__main__':
    main(record)
