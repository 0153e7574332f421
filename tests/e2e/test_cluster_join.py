"""Nodes join a cluster that holds data, while clients read and write: no request fails because of
it, and nothing that was written or deleted is missed."""

import re
import threading
import time

import pytest

import clusters
from test_nodetool import nodetool

pytestmark = pytest.mark.timeout(300)

ROWS = 400


class Load(threading.Thread):
    """Writes rows from `first` on, and reads each back, at QUORUM, until it is stopped."""

    def __init__(self, session, first):
        super().__init__(daemon=True)
        self.session = session
        self.first = self.next = first
        self.errors = []
        self.stopping = threading.Event()

    def run(self):
        insert = self.session.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
        read = self.session.prepare('SELECT v FROM ks.t WHERE k = ?')
        insert.consistency_level = read.consistency_level = clusters.ConsistencyLevel.QUORUM
        while not self.stopping.is_set():
            k = self.next
            try:
                self.session.execute(insert, (k, k))
                if list(self.session.execute(read, (k,))) != [(k,)]:
                    self.errors.append(f'{k} is missed')
            except Exception as e:
                self.errors.append(f'{k}: {e!r}')
            self.next += 1

    def start(self):
        """Returns when the load is under way."""
        super().start()
        clusters.eventually(lambda: self.next > self.first + 10, 60, 'the first writes')

    def stop(self):
        self.stopping.set()
        self.join()
        assert not self.errors, (len(self.errors), self.errors[:5])
        return range(self.first, self.next)


@pytest.fixture
def three_of_five(make_cluster):
    """Five nodes of which three run, and hold rows; every tenth is deleted."""
    cluster = make_cluster({'dc1': 5}, 'num_tokens=8', start=False)
    cluster.expected_dead |= set(cluster.nodes[3:])
    cluster.start(*cluster.nodes[:3])
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=3)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.agree(cluster.nodes[:3])
    for k in range(ROWS):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k, v) VALUES ({k}, {k})', 'ALL'))
    for k in range(0, ROWS, 10):
        session.execute(clusters.statement(f'DELETE FROM ks.t WHERE k = {k}', 'QUORUM'))
    return cluster, session


def check_rows(session, written):
    expected = {k for k in range(ROWS) if k % 10} | set(written)
    for level in 'ALL', 'ONE':
        rows = session.execute(clusters.statement('SELECT k, v FROM ks.t', level))
        assert {k for k, v in rows if k == v} == expected, level


def is_member_of(cluster, others):
    return lambda: all(len(cluster.peers_of(n)) == others for n in cluster.nodes[:others + 1])


@pytest.mark.slow
def test_two_join_at_once_under_load(three_of_five):
    cluster, session = three_of_five
    load = Load(session, ROWS)
    load.start()
    cluster.start(*cluster.nodes[3:])
    clusters.eventually(is_member_of(cluster, 4), 60, 'five members')
    written = load.stop()
    assert len(written) > 10
    check_rows(session, written)
    # Each new node is a replica, and holds what it should.
    for node in cluster.nodes[3:]:
        check_rows(cluster.session(node), written)


@pytest.mark.slow
def test_a_node_is_killed_while_it_joins(three_of_five):
    cluster, session = three_of_five
    load = Load(session, ROWS)
    load.start()
    late = cluster.nodes[3]
    for _ in range(3):
        starting = threading.Thread(target=lambda: cluster.run('start', late, check=False))
        starting.start()
        clusters.eventually(lambda: cluster.alive(late), 20, 'a process')
        cluster.kill(late)
        starting.join()
    cluster.start(late)
    clusters.eventually(is_member_of(cluster, 3), 60, 'four members')
    check_rows(session, load.stop())


def replicate(session, factor):
    session.execute("ALTER KEYSPACE ks WITH replication = "
                    f"{{'class': 'NetworkTopologyStrategy', 'dc1': {factor}}}")


def delete_and_forget(cluster, session, keys):
    """Deletes rows, and has their replicas forget that."""
    session.execute("ALTER TABLE ks.t WITH gc_grace_seconds = 0 "
                    "AND tombstone_gc = {'mode': 'immediate'}")
    for k in keys:
        session.execute(clusters.statement(f'DELETE FROM ks.t WHERE k = {k}', 'ALL'))
    deleted = time.time()
    clusters.eventually(lambda: time.time() > deleted + 2)  # not in the very second
    for node in cluster.nodes[:4]:
        nodetool(node, 'flush')
        nodetool(node, 'garbagecollect')


@pytest.mark.slow
def test_ranges_come_back(three_of_five):
    """What a node gave up to one that joined does not return with the ranges, though it was deleted
    since, and the deletion forgotten; not either if the node is killed meanwhile."""
    cluster, session = three_of_five
    cluster.start(cluster.nodes[3])
    clusters.eventually(is_member_of(cluster, 3), 60, 'four members')
    delete_and_forget(cluster, session, range(1, ROWS, 10))
    replicate(session, 4)
    late = cluster.nodes[1]
    cluster.kill(late)
    cluster.start(late)
    expected = {k for k in range(ROWS) if k % 10 > 1}
    for node in cluster.nodes[:4]:
        reader = cluster.session(node)

        def rows(level):
            found = reader.execute(clusters.statement('SELECT k FROM ks.t', level))
            return {k for k, in found}
        clusters.eventually(lambda: rows('ALL') == expected, 30, f'{node} sees what is there')
        assert rows('ONE') <= expected


@pytest.mark.slow
def test_cleanup(three_of_five):
    """It drops at once what ALTER KEYSPACE has taken from the node, which goes by itself else."""
    cluster, session = three_of_five
    members = cluster.nodes[:3]
    assert 'ks.typo' in nodetool(members[0], 'cleanup', 'ks', 't', 'typo', status=1)
    assert nodetool(members[0], 'cleanup') == 'Dropped 0 partitions that belong to other nodes\n'
    replicate(session, 1)
    cluster.moved(members)
    for node in members:
        assert re.match(r'Dropped \d+ partitions', nodetool(node, 'cleanup', 'ks', 't'))
        assert 'Dropped 0 partitions' in nodetool(node, 'cleanup', 'ks')
    check_rows(session, [])


@pytest.mark.slow
def test_what_a_join_waits_for(three_of_five):
    """A node that gives up ranges is down: all that tells of the cluster says who waits for whom."""
    cluster, session = three_of_five
    first, down, late = cluster.nodes[0], cluster.nodes[2], cluster.nodes[3]
    cluster.kill(down)
    cluster.run('start', '--timeout', '1', late, check=False)

    def words():
        return nodetool(first, 'health', status=1)
    clusters.eventually(lambda: f'{late}:7000 is joining: waits for {down}:7000' in words(), 60,
                        'the join waiting', pause_s=0.5)
    assert 'start that node, or remove it' in words().lower()
    assert re.search(rf'UJ  {late} .* \?  ', nodetool(first, 'status'))
    assert re.search(r'Joining: 1\n', nodetool(first, 'describecluster'))
    assert nodetool(late, 'netstats').startswith('Mode: JOINING\n')
    assert re.search(r'Bootstrap state +: IN_PROGRESS', nodetool(late, 'info'))
    cluster.start(down)
    assert nodetool(late, 'bootstrap', 'resume').startswith('Resuming bootstrap\n')
    clusters.eventually(is_member_of(cluster, 3), 60, 'four members')
    assert 'already bootstrapped' in nodetool(late, 'bootstrap', 'resume')
    check_rows(session, [])
