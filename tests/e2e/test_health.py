"""Health agrees with what clients get."""

import json
import urllib.error
import urllib.request

import pytest
from cassandra import ConsistencyLevel, Unavailable
from cassandra.query import BatchStatement, SimpleStatement

from clusters import eventually


def ask(node, path):
    """Returns the HTTP status and the body."""
    try:
        with urllib.request.urlopen(f'http://{node}:7199{path}', timeout=30) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as e:
        return e.code, e.read()


def problems(node, name):
    items = json.loads(ask(node, '/health')[1])['items']
    return [f'{item["status"]}: {item["text"]}' for item in items if item['name'] == name]


def status(node):
    return json.loads(ask(node, '/health')[1])['status']


def refused(session, statement, level=ConsistencyLevel.LOCAL_QUORUM):
    if isinstance(statement, str):
        statement = SimpleStatement(statement)
    statement.consistency_level = level
    with pytest.raises(Unavailable):
        session.execute(statement)


def test_every_kind_of_request_is_reported(make_cluster):
    """All nodes are up, and the client is in a datacenter without replicas."""
    cluster = make_cluster({'a': 1, 'b': 1})
    near, far = cluster.nodes
    session = cluster.session(far)
    cluster.keyspace(session, 'k', a=1)
    cluster.keyspace(session, 'fine', a=1, b=1)
    session.execute('CREATE TABLE k.t (id int PRIMARY KEY)')
    session.execute('CREATE TABLE k.c (id int PRIMARY KEY, n counter)')
    session.execute('CREATE TABLE fine.t (id int PRIMARY KEY)')
    eventually(lambda: status(far) == 'ok')
    refused(session, 'SELECT * FROM k.t WHERE id = 1')
    assert status(far) == 'ok'

    inserts = [f'INSERT INTO {keyspace}.t (id) VALUES (1)' for keyspace in ('fine', 'k', 'fine')]
    batch = BatchStatement()
    batch.add_all(inserts, [()] * len(inserts))
    for statement in ('SELECT * FROM k.t', inserts[1], f'{inserts[1]} IF NOT EXISTS', batch,
                      f'BEGIN BATCH {"; ".join(inserts)}; APPLY BATCH',
                      'UPDATE k.c SET n = n + 1 WHERE id = 1'):
        refused(session, statement)
    assert problems(far, 'requests_unavailable') == [
        'warn: 7 LOCAL_QUORUM requests to keyspace k failed as Unavailable on this node '
        "(replicas: 1 required, 0 alive): the keyspace has no replicas in this node's "
        'datacenter, b']
    assert b'helenus_health{item="requests_unavailable"} 1' in ask(far, '/metrics')[1]
    assert status(near) == 'ok'


@pytest.mark.slow
def test_a_lost_local_quorum_is_an_error_until_it_is_back(make_cluster):
    cluster = make_cluster({'a': 3, 'b': 3})
    first, *others = cluster.of('a')
    session = cluster.session(first)
    cluster.keyspace(session, 'k')
    session.execute('CREATE TABLE k.t (id int PRIMARY KEY)')
    cluster.agree()
    cluster.stop(*others)
    for node in first, cluster.of('b')[0]:
        eventually(lambda node=node: any(
            text.startswith('error') and '2 of the 3 nodes of datacenter a are down' in text
            for text in problems(node, 'quorum_at_risk')))
        assert [ask(node, path)[0] for path in ('/health?strict', '/health', '/ready', '/live')
                ] == [503, 200, 200, 200]
    for _ in range(3):
        refused(session, 'SELECT * FROM k.t WHERE id = 1')
    assert '(replicas: 2 required, 1 alive): nodes are down' in problems(
        first, 'requests_unavailable')[0]
    cluster.start(*others)
    eventually(lambda: status(first) == 'ok', 60)
