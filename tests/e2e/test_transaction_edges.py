"""Transactions and change logs where they meet clocks that differ, replicas that were away, schema
changes and full disks."""

import contextlib
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import eventually
from faults import Faults
from test_changes import ON
from test_full_disk import small_disk  # noqa: F401
from test_transactions import FULL, txn

from cqlwire import CqlError  # isort: skip (helenus puts it on the path)

MIXED = "WITH transactional_mode = 'mixed_reads'"
UNMENDED = 'hinted_handoff_enabled=false', 'auto_repair.enabled=false'
KEYS = range(12)  # enough for each node to lead some
WRITE_FAILURE = 0x1500


def ask(cluster, node, text, **options):
    """The rows of a statement, whose columns are integers or booleans."""
    with contextlib.closing(cluster.wire(node)) as wire:
        return [tuple(v and int.from_bytes(v, 'big') for v in row)
                for row in wire.query(text, **options).rows or []]


def ask_until_answered(cluster, node, text, **options):
    return eventually(lambda: [ask(cluster, node, text, **options)])[0]


def create(cluster, *tables, factor=3):
    ask(cluster, cluster.nodes[0], "CREATE KEYSPACE ks WITH replication = {'class': "
        f"'SimpleStrategy', 'replication_factor': {factor}}}")
    for table in tables:
        ask(cluster, cluster.nodes[0], f'CREATE TABLE ks.{table}')
    cluster.agree()


# --- Clocks ---


@pytest.fixture
def skewed(make_cluster, tmp_path):
    """Three nodes, and the faults of the last one, whose clock is 8 s ahead."""
    cluster, faults = make_cluster({'dc1': 3}, start=False), Faults(tmp_path)
    faults.set(clock_ahead_s=8)
    cluster.start(*cluster.nodes[:2])
    cluster.start(cluster.nodes[2], env=faults.environment)
    return cluster, faults


@pytest.mark.parametrize('factor', [1, 3])
@pytest.mark.slow
def test_what_was_seen_expired_stays_expired(skewed, factor):
    cluster, _ = skewed
    behind, _, ahead = cluster.nodes
    create(cluster, f't (k int PRIMARY KEY, v int, w int) {MIXED}', factor=factor)
    ways = [lambda n, k: ask(cluster, n, txn(f'SELECT v FROM ks.t WHERE k = {k};')) == [(1,)],
            lambda n, k: ask(cluster, n, f'SELECT v FROM ks.t WHERE k = {k}', cl='SERIAL')
            == [(1,)],
            lambda n, k: ask(cluster, n, f'UPDATE ks.t SET w = 1 WHERE k = {k} IF v = 2')
            == [(0, 1)]]
    keys = range(len(ways) * len(KEYS))
    for k in keys:
        ask(cluster, behind, f'INSERT INTO ks.t (k, v) VALUES ({k}, 1) USING TTL 7', cl='ALL')
    expired = [k for k in keys if not ways[k % len(ways)](ahead, k)]
    assert expired
    for node in cluster.nodes:
        assert [k for k in expired for is_alive in ways if is_alive(node, k)] == []


@pytest.mark.slow
def test_a_clock_that_is_ahead_changes_no_order(skewed):
    cluster, _ = skewed
    behind, _, ahead = cluster.nodes
    create(cluster, f't (k int PRIMARY KEY, front list<int>, back list<int>) {FULL} AND {ON}')
    for k in KEYS:
        for v, node in enumerate([ahead, behind, ahead, behind]):
            ask(cluster, node, txn(f'UPDATE ks.t SET front = [{v}] + front, back = back + [{v}] '
                                   f'WHERE k = {k};'))
    found = cluster.session(behind).execute('SELECT front, back FROM ks.t')
    assert [tuple(r) for r in found] == [([3, 2, 1, 0], [0, 1, 2, 3])] * len(KEYS)


@pytest.mark.slow
def test_a_clock_that_is_set_back_refuses_no_logged_write(skewed):
    cluster, faults = skewed
    create(cluster, f't (k int PRIMARY KEY) WITH {ON}')
    with contextlib.closing(cluster.wire(cluster.nodes[2])) as wire:
        wire.query('INSERT INTO ks.t (k) VALUES (0)', cl='ALL')
        faults.set(clock_ahead_s=0)
        clock = 'SELECT toUnixTimestamp(currentTimestamp()) FROM system.local'
        eventually(lambda: ask(cluster, cluster.nodes[2], clock)[0][0] < (time.time() + 1) * 1000)
        wire.query('INSERT INTO ks.t (k) VALUES (1)', cl='ALL')
        with pytest.raises(CqlError, match='more than 5 s ahead'):
            wire.query('INSERT INTO ks.t (k) VALUES (2) USING TIMESTAMP '
                       f'{int(time.time() + 20) * 1_000_000}')
        assert len(wire.query('SELECT k FROM ks.t_scylla_cdc_log').rows) == 2


# --- Replicas that differ ---


@pytest.mark.slow
def test_a_replica_learns_a_decision_that_is_too_old_to_write_again(make_cluster, tmp_path):
    cluster, faults = make_cluster({'dc1': 3}, *UNMENDED), Faults(tmp_path)
    first, second, late = cluster.nodes
    create(cluster, f'a (k int PRIMARY KEY) {MIXED} AND gc_grace_seconds = 0',
           f'b (k int PRIMARY KEY) {MIXED}')
    both = txn('INSERT INTO ks.a (k) VALUES ({0}); INSERT INTO ks.b (k) VALUES ({0});')
    ask(cluster, first, both.format(0), cl='ALL')
    cluster.stop(late)
    ask_until_answered(cluster, first, both.format(1), cl='QUORUM')
    cluster.stop(first, second)
    faults.set(clock_ahead_s=700)
    cluster.start(second, late, env=faults.environment)
    look = txn('LET a = (SELECT k FROM ks.a WHERE k = 1); LET b = (SELECT k FROM ks.b WHERE k = 1);'
               'SELECT a.k, b.k;')
    assert ask_until_answered(cluster, second, look) == [(1, 1)]
    cluster.stop(second)
    for table in 'ab':
        assert ask_until_answered(cluster, late, f'SELECT k FROM ks.{table} WHERE k = 1') == [(1,)]


@pytest.fixture
def differing(make_cluster):
    """Three nodes, of which only the first has the second write to a table with a log."""
    cluster = make_cluster({'dc1': 3}, *UNMENDED)
    first, *others = cluster.nodes
    create(cluster, f't (k int PRIMARY KEY, v int) WITH {ON}')
    ask(cluster, first, 'INSERT INTO ks.t (k, v) VALUES (1, 100)', cl='ALL')
    cluster.stop(*others)
    ask(cluster, first, 'UPDATE ks.t SET v = 50 WHERE k = 1')
    cluster.start(*others)
    for node in cluster.nodes:
        ask_until_answered(cluster, node, 'SELECT k FROM ks.t WHERE k = 2', cl='ALL')
    return cluster


def test_what_a_transaction_has_read_stays_read(differing):
    first, second, third = differing.nodes
    read = txn('SELECT v FROM ks.t WHERE k = 1;')
    ask(differing, first, f'ALTER TABLE ks.t {FULL}')
    differing.stop(third)
    assert ask_until_answered(differing, second, read) == [(50,)]
    differing.stop(first)
    differing.start(third)
    assert ask_until_answered(differing, second, read) == [(50,)]


@pytest.mark.parametrize('rows', ['WHERE k = 1', ''])
@pytest.mark.slow
def test_a_read_repair_brings_the_rows_of_the_log(differing, rows):
    first, second, _ = differing.nodes
    assert ask(differing, second, f'SELECT v FROM ks.t {rows}', cl='ALL') == [(50,)]
    differing.stop(first)
    assert ask_until_answered(differing, second, 'SELECT v FROM ks.t_scylla_cdc_log',
                              cl='QUORUM') == [(100,), (50,)]


# --- A coordinator that has not heard of a schema change ---


def write_through_a_late_node(cluster, changes, writes):
    """The writes begin after the changes have returned, and meet a node that was frozen meanwhile.
    Returns the keys of those that were acknowledged."""
    first, _, late = cluster.nodes
    wires = [cluster.wire(late) for _ in writes]
    cluster.pause(late)
    for text in changes:
        ask(cluster, first, text)

    def write(k):
        with contextlib.closing(wires[k]):
            try:
                return wires[k].query(writes[k].format(k=k), cl='QUORUM')
            except CqlError as e:
                return e
    with ThreadPoolExecutor(len(writes)) as pool:
        answers = pool.map(write, range(len(writes)))
        cluster.resume(late)
        answers = list(answers)
    cluster.agree()
    return {(k,) for k, answer in enumerate(answers) if not isinstance(answer, CqlError)}


PLAIN = 'INSERT INTO ks.t (k) VALUES ({k})'
WRITES = [PLAIN, f'{PLAIN} IF NOT EXISTS',
          f'BEGIN BATCH {PLAIN}; DELETE FROM ks.other WHERE k = 0; APPLY BATCH'] * 4


@pytest.mark.parametrize('mode', ['off', 'mixed_reads'])
@pytest.mark.slow
def test_no_write_after_alter_misses_the_log(make_cluster, mode):
    cluster = make_cluster({'dc1': 3})
    create(cluster, *(f"{name} (k int PRIMARY KEY) WITH transactional_mode = '{mode}'"
                      for name in ('t', 'other')))
    done = write_through_a_late_node(cluster, [f'ALTER TABLE ks.t WITH {ON}'], WRITES)
    assert mode != 'off' or (0,) in done, 'a plain write is planned again'
    assert done <= set(ask_until_answered(cluster, cluster.nodes[0],
                                          'SELECT k FROM ks.t_scylla_cdc_log', cl='ALL'))


@pytest.mark.slow
def test_no_write_is_acknowledged_into_a_dropped_table(make_cluster):
    cluster = make_cluster({'dc1': 3})
    create(cluster, 't (k int PRIMARY KEY)', 'other (k int PRIMARY KEY)')
    done = write_through_a_late_node(
        cluster, ['DROP TABLE ks.t', 'CREATE TABLE ks.t (k int PRIMARY KEY)'], WRITES)
    assert done <= set(ask_until_answered(cluster, cluster.nodes[0], 'SELECT k FROM ks.t',
                                          cl='ALL'))


@pytest.mark.slow
def test_one_datacenter_decides_nothing_after_the_mode_is_set(make_cluster):
    cluster = make_cluster({'dc1': 1, 'dc2': 3})
    first, away, informed, late = cluster.nodes
    cluster.keyspace(cluster.session(first), 'ks')
    update = 'UPDATE ks.t SET v = 1 WHERE k = {} IF v = null'
    levels = {'cl': 'LOCAL_QUORUM', 'serial': 'LOCAL_SERIAL'}
    ask(cluster, first, 'CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.agree()
    assert ask_until_answered(cluster, late, update.format(0), **levels)
    cluster.agree()
    with contextlib.closing(cluster.wire(late)) as wire, ThreadPoolExecutor() as pool:
        cluster.pause(late)
        ask(cluster, first, f'ALTER TABLE ks.t {FULL}')
        cluster.agree([first, informed])
        cluster.kill(first, away)
        answer = pool.submit(wire.query, update.format(1), **levels)
        cluster.resume(late)
        with pytest.raises(CqlError, match='Unavailable|Timeout'):
            answer.result()


def test_a_change_warns_of_a_quorum_that_may_not_know(make_cluster):
    cluster = make_cluster({'dc1': 3})
    create(cluster, 't (k int PRIMARY KEY)', factor=1)
    cluster.stop(cluster.nodes[2])
    with contextlib.closing(cluster.wire(cluster.nodes[0])) as wire:
        assert not wire.query("ALTER TABLE ks.t WITH comment = 'x'").warnings
        for text in f'ALTER TABLE ks.t WITH {ON}', 'DROP TABLE ks.t':
            assert '1 of the nodes did not confirm' in wire.query(text).warnings[0]


# --- Full disks ---


@pytest.mark.parametrize('write', [
    'UPDATE ks.t SET v = 0 WHERE k = {0}',
    txn('UPDATE ks.t SET v = 0 WHERE k = {0}; UPDATE ks.t SET v = 0 WHERE k = {1};')])
@pytest.mark.slow
def test_reads_go_on_and_writes_name_the_disk(small_disk, make_cluster, write):  # noqa: F811
    cluster = make_cluster({'dc1': 3}, under=small_disk)
    first = cluster.nodes[0]
    create(cluster, f't (k int PRIMARY KEY, v int) {FULL}', 'plain (k uuid PRIMARY KEY, v blob)')
    for k in KEYS:
        ask(cluster, first, f'INSERT INTO ks.t (k, v) VALUES ({k}, 0)', cl='ALL')

    def fill():
        """Nodes give room back now and then, and their files have free pages."""
        with open(small_disk / 'filler', 'ab', buffering=0) as f, contextlib.suppress(OSError):
            while f.write(bytes(1 << 20)):
                pass
        with contextlib.suppress(CqlError):
            ask(cluster, first, 'INSERT INTO ks.plain (k, v) VALUES (uuid(), ?)',
                values=[os.urandom(100_000)])

    def is_refused(k):
        """A write that meets a shard just as it runs out of room may time out instead."""
        try:
            ask(cluster, first, write.format(k, (k + 1) % len(KEYS)))
        except CqlError as e:
            if e.code == WRITE_FAILURE and 'no space left' in e.message:
                return True
        fill()
    for k in KEYS:
        eventually(lambda k=k: is_refused(k), 60, pause_s=0)
        for node in cluster.nodes:
            assert ask(cluster, node, f'SELECT v FROM ks.t WHERE k = {k}') == [(0,)]
    (small_disk / 'filler').unlink()
    ask_until_answered(cluster, first, 'UPDATE ks.t SET v = 1 WHERE k = 0')
    assert ask(cluster, first, 'SELECT v FROM ks.t WHERE k = 0') == [(1,)]
