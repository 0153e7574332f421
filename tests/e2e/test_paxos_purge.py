"""Repair, DROP and TRUNCATE purge Paxos state, and its floors stay with their ranges."""

import json
import random
import re
import time

import pytest
from cassandra import ConsistencyLevel
from cassandra.concurrent import execute_concurrent_with_args

import helenus
from clusters import eventually
from test_admin import metrics, total
from test_erasure import GONE, KEPT, files_with, wait_until_purgeable
from test_nodetool import nodetool
from test_old_directory import extracted
from test_snapshots import nodetool as on_node

pytestmark = pytest.mark.timeout(600)
AT_ONCE = 'paxos_purge_grace_period=0s'
MANUAL = 'auto_repair.enabled=false'
SMALL = 'num_tokens=2', 'shards=2', 'commitlog_segment_size=1MiB', 'disk_reserve=0MiB'


def load(cluster, table, count, condition='IF NOT EXISTS', mark=KEPT, options=''):
    session, rng = cluster.session(cluster.nodes[0]), random.Random(1)
    session.execute(f'CREATE TABLE {table} (k int PRIMARY KEY, v blob) {options}')
    cluster.agree()
    insert = session.prepare(f'INSERT INTO {table} (k, v) VALUES (?, ?) {condition}')
    insert.consistency_level = ConsistencyLevel.ALL
    rows = [(k, mark.encode() + rng.randbytes(1000)) for k in range(count)]
    execute_concurrent_with_args(session, insert, rows, concurrency=8)
    for node in cluster.nodes if condition else []:  # first votes are recorded in the background
        eventually(lambda node=node: 'paxos_state_bytes' in stats(node))


def make(make_cluster, nodes, *settings):
    cluster = make_cluster({'dc1': nodes}, *SMALL, 'write_request_timeout=20s',
                           'cas_contention_timeout=20s', *settings)
    cluster.keyspace(cluster.session(cluster.nodes[0]), 'ks', dc1=nodes)
    return cluster


def stats(node):
    return json.loads(nodetool(node, 'tablestats', '-F', 'json', 'ks'))['ks']


def votes(node):
    """The metric also counts the tombstones of erased votes, which a flush may leave behind."""
    nodetool(node, 'flush')
    nodetool(node, 'garbagecollect', 'ks')
    return total(metrics(node, 7199), 'helenus_table_rows', keyspace='ks', table='helenus_rounds')


def test_replicas_store_the_same_state_whether_or_not_they_voted(make_cluster):
    cluster = make(make_cluster, 3, MANUAL)
    load(cluster, 'ks.voted', 100)
    nodetool(cluster.nodes[0], 'repair', '--paxos-only', 'ks')
    assert 'no rows differed' in cluster.run('log', cluster.nodes[0])


@pytest.mark.slow
@pytest.mark.sanitized
def test_repair_frees_the_space(make_cluster):
    cluster = make(make_cluster, 3, AT_ONCE, MANUAL)
    node = cluster.nodes[0]
    assert 'no Paxos state' in nodetool(node, 'repair', '--paxos-only', 'ks')
    # Otherwise the nodes raise the floor by themselves, for the tombstones of a repaired table.
    no_purges = "WITH tombstone_gc = {'mode': 'disabled'}"
    load(cluster, 'ks.plain', 600, '', options=no_purges)
    load(cluster, 'ks.voted', 600, options=no_purges)
    wait_until_purgeable()
    nodetool(node, 'repair', '--skip-paxos', 'ks')
    assert votes(node) == 600
    assert total(metrics(node, 7199), 'helenus_paxos_state_bytes', keyspace='ks') > 600_000
    assert re.search(r'Paxos state size: [\d.]+ [KM]iB\n\tPaxos floor age: never purged',
                     nodetool(node, 'tablestats', '-H', 'ks.voted'))
    began = time.time()
    nodetool(node, 'repair', '--paxos-only')
    for each in cluster.nodes:
        nodetool(each, 'compact')
        ks = stats(each)
        used = {name: int(t['space_used_live']) for name, t in ks['tables'].items()}
        assert used['voted'] + ks['paxos_state_bytes'] <= 1.05 * used['plain']
        age_s = total(metrics(each, 7199), 'helenus_paxos_floor_age_seconds', keyspace='ks')
        assert 0 <= ks['paxos_floor_age_seconds'] <= age_s < time.time() - began + 2
    assert not cluster.session(node).execute(
        'INSERT INTO ks.voted (k) VALUES (1) IF NOT EXISTS').was_applied
    assert votes(node) == 0


@pytest.mark.slow
def test_drop_and_truncate(make_cluster):
    cluster = make(make_cluster, 2, MANUAL, 'auto_snapshot=false')
    for statement, table in ('TRUNCATE', 'ks.a'), ('DROP TABLE', 'ks.b'):
        load(cluster, table, 50, mark=GONE)
        assert votes(cluster.nodes[0]) == 50 and files_with(cluster.directory, GONE)
        cluster.session(cluster.nodes[0]).execute(f'{statement} {table}')
        eventually(lambda: not any(map(votes, cluster.nodes)), 120, 'the purge', pause_s=0.5)
    for node in cluster.nodes:
        nodetool(node, 'compact')
    assert files_with(cluster.directory, GONE) == []


@pytest.mark.long
def test_large_state_is_purged_without_automatic_repair(make_cluster):
    cluster = make(make_cluster, 2, AT_ONCE, MANUAL)
    load(cluster, 'ks.voted', 80_000, options="WITH tombstone_gc = {'mode': 'disabled'}")
    eventually(lambda: votes(cluster.nodes[0]) < 40_000, 120, 'the purge', pause_s=5)
    assert len(cluster.wire(cluster.nodes[0]).query('SELECT k FROM ks.voted').rows) == 80_000


@pytest.mark.slow
@pytest.mark.parametrize('nodes, tables', [(1, 1), (2, 1), (2, 34)])
def test_automatic_repair(make_cluster, nodes, tables):
    """A keyspace with more than 32 tables is repaired as a whole."""
    cluster = make(make_cluster, nodes, AT_ONCE, MANUAL)
    query = cluster.wire(cluster.nodes[0]).query
    for i in range(tables):
        query(f"CREATE TABLE ks.t{i} (k int PRIMARY KEY) WITH transactional_mode = 'full'")
    cluster.agree()
    query('BEGIN TRANSACTION INSERT INTO ks.t0 (k) VALUES (1); INSERT INTO ks.t0 (k) VALUES (2); '
          'COMMIT TRANSACTION', cl='ALL')
    assert all(map(votes, cluster.nodes))
    wait_until_purgeable()
    for node in cluster.nodes:
        for setting in ('initial_scheduler_delay 0s', 'repair_task_min_duration 0s',
                        'repair_check_interval 1s', 'min_repair_interval 2s', 'enabled true'):
            nodetool(node, 'setautorepairconfig', *setting.split())
    eventually(lambda: not any(map(votes, cluster.nodes)), 180, 'the purge', pause_s=0.5)
    assert len(query('SELECT * FROM ks.t0').rows) == 2


@pytest.mark.slow
def test_floors_outlast_kills_joins_and_rebuilds(make_cluster):
    cluster = make(make_cluster, 2, AT_ONCE, MANUAL)
    first, second = cluster.nodes
    load(cluster, 'ks.t', 20)
    nodetool(first, 'repair', 'ks', 't')
    nodetool(second, 'flush')
    cluster.kill(first, second)
    damaged = min((cluster.directory / second).glob('data/shards/*/data.mdb'))
    damaged.write_bytes(bytes(8192) + damaged.read_bytes()[8192:])
    cluster.start(first, second)
    eventually(lambda: 'it answers reads again' in cluster.log_text(second), 120, 'the rebuild')
    cluster.add('dc1:1')
    cluster.moved()
    assert all('paxos_floor_age_seconds' in stats(node) for node in cluster.nodes)


def test_state_of_an_earlier_release(make_node, tmp_path):
    """Release 1c597a3c has written it: see directories/record_votes.py."""
    directory = extracted(helenus.HERE / 'directories' / 'paxos-v4.tar.gz', tmp_path) / 'data'
    node = make_node('--shards', '1', '--cluster-name', 'recorded', '--disk-reserve', '0MiB',
                     '--commitlog-segment-size', '1MiB', directory_of_node=directory).start()
    on_node(node, 'compact')
    assert files_with(directory, GONE)
    eventually(lambda: 'Repair completed' in on_node(node, 'repair', 'ks'), 60, 'the new feature')
    on_node(node, 'compact')
    assert files_with(directory, GONE) == []
    assert node.connect().query('SELECT v FROM ks.kept').rows == [[KEPT.encode()]] * 50
