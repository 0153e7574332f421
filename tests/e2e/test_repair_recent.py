"""Repair compares recent writes first, and still finds those with old timestamps."""

import re
import time
import urllib.request

import pytest

from admin import Admin
from clusters import eventually
from sstables.importing import run

SERIES, ROWS = 4, 1000


def bytes_compared(node):
    with urllib.request.urlopen(f'http://{node}:7199/metrics', timeout=30) as answer:
        return int(re.search(r'^helenus_repair_bytes_compared_total\S* (\d+)',
                             answer.read().decode(), re.M)[1])


def insert(wire, rows, using=''):
    for s in range(SERIES):
        for first in rows[::100]:
            wire.query('BEGIN UNLOGGED BATCH ' + using + ''.join(
                f' INSERT INTO ks.t (s, at) VALUES ({s}, {at});'
                for at in range(first, min(first + 100, rows.stop))) + 'APPLY BATCH', cl='ONE')


@pytest.mark.sanitized
def test_missed_and_backdated_writes(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'hinted_handoff_enabled=false',
                           'auto_repair={enabled: false}')
    first, second = cluster.nodes
    wire = cluster.wire(first)
    wire.query("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', "
               "'dc1': 2}")
    wire.query('CREATE TABLE ks.t (s int, at int, PRIMARY KEY (s, at))')
    cluster.agree()
    yesterday = int(time.time() - 86400) * 1_000_000
    insert(wire, range(ROWS), f'USING TIMESTAMP {yesterday}')

    def repair():
        """Returns the bytes of hashes for each row of the table."""
        eventually(lambda: all(run('nodetool', '-h', node, 'status').count('\nUN') == 2
                               for node in cluster.nodes))
        before = bytes_compared(first)
        run('nodetool', '-h', first, 'repair', 'ks')
        return (bytes_compared(first) - before) / (SERIES * ROWS)

    repair()
    cluster.stop(second)
    eventually(lambda: 'node_unreachable' in str(
        Admin(first, cluster.directory / first / 'data').get('health')))
    insert(wire, range(ROWS, ROWS + 10))
    wire.query('DELETE FROM ks.t WHERE s = 0 AND at = 0', cl='ONE')
    cluster.start(second)
    assert repair() < 4

    cluster.stop(second)
    insert(wire, range(ROWS + 10, ROWS + 20), 'USING TIMESTAMP 5')
    wire.query(f'DELETE FROM ks.t USING TIMESTAMP {yesterday} WHERE s = 1 AND at = 0', cl='ONE')
    cluster.start(second)
    assert repair() > 20
    cluster.stop(first)
    rows = cluster.wire(second).query('SELECT at FROM ks.t', cl='ONE').rows
    assert len(rows) == SERIES * (ROWS + 20) - 2
