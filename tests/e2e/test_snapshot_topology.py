"""A snapshot's rows reach their replicas, however these have changed since it was taken."""

import json
import re
import shutil

import pytest

import clusters
from test_backup import begin_nodetool, nodetool

pytestmark = [pytest.mark.timeout(300), pytest.mark.slow]
KEYS = list(range(200))
SENT = 'sent to their current replicas'


class Ring:
    """A cluster whose table ks.t has been filled, saved as the snapshot `s`, and truncated."""

    def __init__(self, make_cluster, nodes, replicas, *settings):
        self.cluster = make_cluster({'dc1': nodes}, 'auto_repair.enabled=false', *settings)
        self.nodes = list(self.cluster.nodes)
        self.session = self.cluster.session(self.nodes[0])
        self.cluster.keyspace(self.session, 'ks', dc1=replicas)
        self.session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v text)')
        for k in KEYS:  # several chunks for each shard
            self.session.execute(clusters.statement(
                f"INSERT INTO ks.t (k, v) VALUES ({k}, '{'v' * 3000}')", 'ALL'))
        for node in self.nodes:
            nodetool(node, 'snapshot', '-t', 's', 'ks')
        self.session.execute('TRUNCATE ks.t')

    def keys(self, level='ALL'):
        return sorted(k for k, in self.session.execute(
            clusters.statement('SELECT k FROM ks.t', level)))

    def replicate(self, replicas):
        self.session.execute("ALTER KEYSPACE ks WITH replication = "
                             f"{{'class': 'NetworkTopologyStrategy', 'dc1': {replicas}}}")
        self.cluster.moved()

    def snapshot(self, node, tag='s'):
        return next(p for p in (self.cluster.directory / node).rglob(f'snapshots/{tag}')
                    if (p / 'ks').exists())

    def set_ranges(self, node, ranges):
        path = self.snapshot(node) / 'manifest.json'
        manifest = json.loads(path.read_text()) | {'ranges': ranges}
        manifest.pop('crc32c', None)
        path.write_text(json.dumps(manifest))


def restore(node, *words, status=0):
    return nodetool(node, 'restoresnapshot', '-t', 's', *words, status=status)


def test_after_and_during_a_move(make_cluster):
    ring = Ring(make_cluster, 2, 1, 'num_tokens=1')
    nodetool(ring.nodes[0], 'move', '4000000000000000000')
    ring.cluster.moved()
    for node in ring.nodes:  # one of them may have had no rows
        if tag := re.search(r'truncated-\S+', nodetool(node, 'listsnapshots')):
            nodetool(node, 'restoresnapshot', '-t', tag[0], '--local')
    assert ring.keys() == KEYS

    ring.session.execute('TRUNCATE ks.t')
    with begin_nodetool(ring.nodes[0], 'move', '8000000000000000000') as move:
        restore(ring.nodes[1])
        said, _ = move.communicate(timeout=120)
    assert move.returncode == 0, said
    assert ring.keys() == KEYS


def test_after_a_join(make_cluster):
    ring = Ring(make_cluster, 1, 1)
    first, = ring.nodes
    ring.cluster.add('dc1:1')
    ring.cluster.moved()
    assert f'{len(KEYS)} rows' in restore(first)
    assert ring.keys() == KEYS
    nodetool(first, 'snapshot', '-t', 'own', 'ks')
    assert 'left out' not in nodetool(first, 'restoresnapshot', '-t', 'own', '--local')

    # The snapshot is made to look as if it had rows of ranges that were given up before it.
    ring.session.execute('TRUNCATE ks.t')
    own = json.loads((ring.snapshot(first, 'own') / 'manifest.json').read_text())
    ring.set_ranges(first, own['ranges'])
    assert 'had given up their token ranges' in restore(first, status=2)
    own_keys = ring.keys()
    assert 0 < len(own_keys) < len(KEYS)

    # Earlier releases recorded no ranges.
    ring.session.execute('TRUNCATE ks.t')
    ring.set_ranges(first, None)
    assert '--all-ranges' in restore(first, status=2)
    assert ring.keys() == own_keys
    restore(first, '--all-ranges')
    assert ring.keys() == KEYS


def test_after_a_replication_change(make_cluster):
    ring = Ring(make_cluster, 2, 1)
    first, second = ring.nodes
    ring.replicate(2)
    assert SENT in restore(second)
    ring.cluster.stop(second)
    ring.cluster.sees(first, 'ks.t')
    assert ring.keys('ONE') == KEYS
    assert 'with -cl' in restore(first, status=1)
    assert 'may be missing' in restore(first, '-cl', 'ONE', status=2)
    assert 'not a consistency level' in restore(first, '-cl', 'SERIAL', status=1)


def test_a_node_has_left_with_its_snapshot(make_cluster, tmp_path):
    ring = Ring(make_cluster, 3, 1)
    first, second, third = ring.nodes
    saved = shutil.copytree(ring.snapshot(third), tmp_path / 'saved')
    ring.cluster.expected_dead.add(third)
    nodetool(third, 'decommission', '--force')
    ring.cluster.moved()
    assert 'no longer in the cluster' in restore(first, status=2)
    assert len(ring.keys()) < len(KEYS)
    shutil.copytree(saved, ring.snapshot(second).with_name('s~2'))
    restore(first)
    assert ring.keys() == KEYS


def test_a_node_stops_while_it_sends_rows(make_cluster):
    ring = Ring(make_cluster, 2, 1)
    first, second = ring.nodes
    ring.replicate(2)
    ring.cluster.pause(first)
    with begin_nodetool(second, 'restoresnapshot', '-t', 's', '--local') as restoring:
        clusters.eventually(lambda: 'Restore' in nodetool(second, 'compactionstats'))
        with begin_nodetool(second, 'drain') as drain:
            clusters.eventually(lambda: 'DRAIN' in nodetool(second, 'netstats'))
            ring.cluster.resume(first)
            assert drain.wait(60) == 0
        restoring.wait(60)
    assert ring.cluster.alive(second)
    ring.cluster.stop(second)
    ring.cluster.start(second)
    for node in ring.nodes:
        ring.cluster.sees(node, 'ks.t')
    restore(first)
    assert ring.keys() == KEYS


def automatic(node):
    return re.search(r'^dropped-\S+', nodetool(node, 'listsnapshots'), re.M)[0]


def test_a_node_that_is_down_stops_the_restore_before_it_begins(make_cluster):
    ring = Ring(make_cluster, 3, 3)
    first, second, third = ring.nodes
    nodetool(third, 'clearsnapshot', '-t', 's')
    restore(first)
    nodetool(second, 'clearsnapshot', '-t', 's')
    assert 'too few replicas of ks.t' in restore(first, status=1)
    ring.cluster.stop(third)
    ring.cluster.sees(first, 'ks.t')
    ring.cluster.wire(first).query('DROP TABLE ks.t')
    words = 'restoresnapshot', '-t', automatic(first)
    assert 'nothing was restored' in nodetool(first, *words, status=1)
    assert not ring.cluster.wire(first).query(
        "SELECT id FROM system_schema.tables WHERE keyspace_name = 'ks'").rows
    assert f'{third}: it is down' in nodetool(first, *words, '-cl', 'QUORUM')
    assert len(ring.cluster.wire(first).query('SELECT k FROM ks.t', cl='QUORUM').rows) == len(KEYS)


def test_a_keyspace_whose_tables_had_rows_on_different_nodes(make_cluster):
    ring = Ring(make_cluster, 2, 1)
    first, second = ring.nodes
    restore(first)
    c = ring.cluster.wire(first)
    for node in ring.nodes:
        k = next(k for k in KEYS if nodetool(first, 'getendpoints', 'ks', 't', str(k)).split()
                 == [node])
        c.query(f'CREATE TABLE ks.{"u" if node == first else "v"} (k int PRIMARY KEY)')
        c.query(f'INSERT INTO ks.{"u" if node == first else "v"} (k) VALUES ({k})')
    c.query('DROP KEYSPACE ks')
    words = 'restoresnapshot', '-t', automatic(first)
    nodetool(first, *words)
    assert [len(c.query(f'SELECT k FROM ks.{t}').rows) for t in 'tuv'] == [len(KEYS), 1, 1]
    nodetool(second, 'clearsnapshot', '--all')
    assert 'may be missing' in nodetool(first, *words, status=2)


def test_unrelated_snapshots_with_one_tag(make_cluster):
    ring = Ring(make_cluster, 2, 2)
    first, second = ring.nodes
    path = ring.snapshot(second) / 'manifest.json'
    text = path.read_text()
    manifest = json.loads(text)
    del manifest['crc32c']
    path.write_text(json.dumps(manifest | {'created_ms': manifest['created_ms'] - 7200_000}))
    assert 'more than an hour apart' in restore(first, status=1)
    path.write_text(text)

    nodetool(first, 'clearsnapshot', '-t', 's')
    nodetool(first, 'snapshot', '-t', 's', 'ks')
    said = restore(first, status=1)
    assert all(words in said for words in ('dropped or truncated', first, second, '--local'))
    assert ring.keys() == []
    restore(second, '--local')
    assert ring.keys() == KEYS
