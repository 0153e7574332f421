"""Queries of many keys send one request to each node, and not one for each key and replica."""

import pytest

from clusters import eventually, statement
from test_admin import metrics, total

KEYS = range(100)
BY_KEYS = f'SELECT k, v FROM ks.t WHERE k IN ({", ".join(map(str, KEYS))})'
BY_VIEW = 'SELECT k, v FROM ks.by_g WHERE g = 1'


@pytest.fixture
def nodes(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'materialized_views_enabled=true',
                           'hinted_handoff_enabled=false')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, g int, v text)')
    session.execute('CREATE MATERIALIZED VIEW ks.by_g AS SELECT * FROM ks.t '
                    'WHERE g IS NOT NULL AND k IS NOT NULL PRIMARY KEY (g, k)')
    return cluster, session


def write(session, level, value_of):
    rows = [(k, value_of(k)) for k in KEYS]
    for row in rows:
        session.execute(statement('INSERT INTO ks.t (k, g, v) VALUES (%s, 1, %s)', level), row)
    return rows


def read(session, query, level):
    return [tuple(row) for row in session.execute(statement(query, level))]


@pytest.mark.slow
def test_one_request_for_each_node(nodes):
    cluster, session = nodes
    rows = write(session, 'ALL', str)

    def sent():
        return total(metrics(cluster.nodes[0], 7199), 'helenus_internode_messages_sent_total')

    def requests(query):
        before = sent()
        assert read(session, query, 'ALL') == rows
        return sent() - before

    # The metric also counts gossip, so a query is repeated until none comes in between.
    eventually(lambda: requests(BY_KEYS) == 2, what='one request for each other node')
    # A view first lists its entries.
    eventually(lambda: requests(BY_VIEW) <= 4, what='two requests for each other node')


def test_large_rows_among_small_ones(nodes):
    _, session = nodes
    rows = write(session, 'ALL', lambda k: str(k) * (50_000 if k % 3 == 2 else 1))
    for query in BY_KEYS, BY_VIEW:
        assert read(session, query, 'QUORUM') == rows


def test_a_dead_replica_is_replaced_and_a_stale_one_repaired(nodes):
    cluster, session = nodes
    stale = cluster.nodes[2]
    rows = write(session, 'ALL', str)
    cluster.kill(stale)
    assert read(session, BY_KEYS, 'QUORUM') == rows
    rows = write(session, 'QUORUM', lambda k: f'new {k}')
    cluster.start(stale)
    eventually(lambda: read(session, 'SELECT k FROM ks.t WHERE k = -1', 'ALL') == [])
    assert read(session, BY_KEYS, 'ALL') == rows
    cluster.kill(*cluster.nodes[:2])
    assert read(cluster.session(stale), BY_KEYS, 'ONE') == rows
