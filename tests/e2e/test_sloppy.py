"""Sloppy quorums: writes are taken while most replicas of a key are down, and are not lost."""

import json

import pytest
from cassandra import Unavailable

from clusters import eventually, statement


def ask(session, text, level='QUORUM', payload=None):
    """Rows, warnings and the report, which comes unasked where the quorum was sloppy."""
    answer = session.execute_async(statement(text, level), custom_payload=payload)
    rows = list(answer.result())
    report = (answer.custom_payload or {}).get('report')
    return rows, answer.warnings or [], json.loads(report) if report else None


def replicas(session, table, key):
    report = ask(session, f'SELECT * FROM {table} WHERE k = {key}', 'ALL', {'report': b''})[2]
    return {a['node'] for a in report['answers']}


def test_orders_are_taken(make_cluster):
    cluster = make_cluster({'dc1': 5})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'k', dc1=3)
    session.execute('CREATE TABLE k.orders (k int PRIMARY KEY, v int) WITH sloppy_quorum = true')
    assert 'AND sloppy_quorum = true' in session.execute(
        'DESCRIBE TABLE k.orders').one().create_statement
    cluster.agree()
    homes = replicas(session, 'k.orders', 1)
    others = [n for n in cluster.nodes if n not in homes]
    assert ask(session, 'INSERT INTO k.orders (k, v) VALUES (1, 0)')[1:] == ([], None)

    session = cluster.session(others[0])
    dead = sorted(homes)[:2]
    left, = homes - set(dead)
    cluster.kill(*dead)

    def take():
        _, warnings, report = ask(session, 'INSERT INTO k.orders (k, v) VALUES (1, 1)')
        return report and len(report['kept']) == 2 and (warnings, report)
    warnings, report = eventually(take)
    assert (report['rule'], sorted(report['kept'])) == ('sloppy', dead)
    assert report['stand_ins']  # one is enough for the quorum, and the other may be slower
    assert {s['node'] for s in report['stand_ins']} <= set(others)
    assert sorted(warnings) == sorted(f"{s['node']} keeps this write for {s['for']}, which is down"
                                      for s in report['stand_ins'])
    rows, warnings, report = ask(session, 'SELECT v FROM k.orders WHERE k = 1')
    assert (rows[0].v, report['rule'], report['contains']) == (1, 'sloppy', None)
    assert 'this answer may lack writes' in warnings[0]
    for text in ('INSERT INTO k.orders (k, v) VALUES (1, 2) USING CONSISTENCY STRICT_QUORUM',
                 'SELECT v FROM k.orders WHERE k = 1 USING CONSISTENCY STRICT_QUORUM',
                 'INSERT INTO k.orders (k, v) VALUES (1, 2) IF NOT EXISTS'):
        with pytest.raises(Unavailable):
            ask(session, text)

    # who comes back lacks the write, and does not hide it
    cluster.start(*dead)
    for _ in range(50):
        assert ask(session, 'SELECT v FROM k.orders WHERE k = 1')[0][0].v == 1
    for node in dead:
        mine = cluster.session(node)
        eventually(lambda s=mine: ask(s, 'SELECT v FROM k.orders WHERE k = 1', 'ONE')[0][0].v == 1,
                   what=f'{node} has what was kept for it')
    cluster.kill(left)
    eventually(lambda: ask(session, 'SELECT v FROM k.orders WHERE k = 1 '
                           'USING CONSISTENCY STRICT_QUORUM')[0][0].v == 1)


@pytest.mark.slow
def test_votes_of_the_home_region(make_cluster):
    cluster = make_cluster({'us-east': 3, 'eu-west': 3})
    home, far = cluster.of('us-east'), cluster.of('eu-west')
    session = cluster.session(home[0])
    answer = session.execute_async(
        "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'us-east': 3, "
        "'eu-west': 3} AND quorum = {'us-east': 4, 'eu-west': 1}")
    answer.result()
    assert 'Datacenter us-east of keyspace k is a quorum by itself' in answer.warnings[0]
    session.execute('CREATE TABLE k.t (k int PRIMARY KEY, v int)')
    cluster.agree()

    def asked(node):
        report = ask(cluster.session(node), 'SELECT v FROM k.t WHERE k = 1', 'QUORUM',
                     {'report': b''})[2]
        return {a['node'] for a in report['answers']}

    ask(session, 'INSERT INTO k.t (k, v) VALUES (1, 1)')
    assert len(asked(home[0])) == 2 and asked(home[0]) <= set(home)
    assert len(asked(far[0])) == 2 and asked(far[0]) <= set(home)  # no more than it must

    # other votes come into force as other replicas do
    session.execute("ALTER KEYSPACE k WITH quorum = {'us-east': 1, 'eu-west': 1}")
    cluster.moved()
    assert len(asked(home[0])) == 4
    assert "AND quorum = {'eu-west': '1', 'us-east': '1'}" in session.execute(
        'DESCRIBE KEYSPACE k').one().create_statement
    cluster.kill(*home[:2])
    cluster.sees(far[0], 'k.t')
    assert ask(cluster.session(far[0]), 'SELECT v FROM k.t WHERE k = 1')[0][0].v == 1  # 4 of 6
