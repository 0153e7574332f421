"""Rows that many writes have made larger than a request between nodes may be (64 MiB): they reach
other nodes in pieces, and clients read them column by column."""

import pytest

import clusters
from test_nodetool import nodetool

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

PIECES = 18
PIECE = 4 << 20
# One read goes over all of the row, several times, and the machine may do other things.
SETTINGS = ('num_tokens=8', 'hinted_handoff_enabled=false', 'auto_repair.enabled=false',
            'read_request_timeout=60s', 'write_request_timeout=60s')


def value(i):
    return bytes([65 + i]) * PIECE


def write(cluster, node):
    session = cluster.session(node)
    put = session.prepare('UPDATE ks.t SET m[?] = ? WHERE k = 1')
    for i in range(PIECES):
        session.execute(put, (i, value(i)))


def check(cluster, node, level='ONE'):
    wire = cluster.wire(node, version=4, timeout_s=120)
    for first in range(0, PIECES, 6):
        of = range(first, min(first + 6, PIECES))
        rows = wire.query(f'SELECT {", ".join(f"m[{i}]" for i in of)} FROM ks.t WHERE k = 1',
                          cl=level, page_size=100).rows
        assert [len(r) for r in rows] == [len(of)]
        assert all(bytes(x) == value(i) for i, x in zip(of, rows[0])), (node, first)
    wire.close()


@pytest.fixture
def two_of_three(make_cluster):
    """Three nodes of which two run."""
    cluster = make_cluster({'dc1': 3}, *SETTINGS, start=False)
    cluster.expected_dead |= {cluster.nodes[2]}
    cluster.start(*cluster.nodes[:2])
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=2)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, m map<int, blob>)')
    cluster.agree(cluster.nodes[:2])
    return cluster


@pytest.mark.parametrize('how', ['repair', 'read repair'])
def test_a_replica_gets_what_it_missed(two_of_three, how):
    cluster = two_of_three
    here, there = cluster.nodes[:2]
    cluster.kill(there)
    write(cluster, here)
    cluster.start(there)
    session = cluster.session(here)
    clusters.eventually(lambda: not list(session.execute(clusters.statement(
        'SELECT k FROM ks.t WHERE k = 2', 'ALL'))), 60, 'both replicas')
    if how == 'repair':
        nodetool(here, 'repair', '-full', 'ks')
    else:
        check(cluster, here, 'ALL')
    cluster.kill(here)
    check(cluster, there)


def test_a_node_joins(two_of_three):
    cluster = two_of_three
    write(cluster, cluster.nodes[0])
    cluster.start(cluster.nodes[2])
    cluster.moved()
    cluster.session(cluster.nodes[0]).execute(
        "ALTER KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3}")
    cluster.moved()
    cluster.kill(*cluster.nodes[:2])
    check(cluster, cluster.nodes[2])


def test_a_write_as_large_as_a_request_may_be(make_cluster):
    """It reaches the other replica, also as a hint."""
    cluster = make_cluster({'dc1': 2}, 'native_transport_max_frame_size=64MiB',
                           'hinted_handoff_throttle=0KiB', 'auto_repair.enabled=false',
                           'read_request_timeout=60s', 'write_request_timeout=60s')
    here, there = cluster.nodes
    session, large = cluster.session(here), bytes(50 << 20)
    cluster.keyspace(session, 'ks', dc1=2)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    cluster.agree(cluster.nodes)
    wire = cluster.wire(here, version=4, timeout_s=120)
    wire.query('UPDATE ks.t SET v = ? WHERE k = 1', [large], cl='ALL')
    cluster.kill(there)
    wire.query('UPDATE ks.t SET v = ? WHERE k = 2', [large])
    cluster.start(there)
    clusters.eventually(lambda: 'does not have any' in cluster.run('nodetool', here,
                                                                   'listpendinghints'), 120)
    cluster.kill(here)
    wire = cluster.wire(there, version=4, timeout_s=120)
    for k in (1, 2):
        is_whole = wire.query(f'SELECT v FROM ks.t WHERE k = {k}').rows == [[large]]
        assert is_whole, k
