"""Schema changes in a cluster: one history whoever is asked, a majority needed for it, and none for
reads and writes."""

import threading

import pytest
from cassandra import AlreadyExists

import clusters

pytestmark = pytest.mark.timeout(300)


def tables(cluster, node, keyspace='ks'):
    c = cluster.wire(node)
    try:
        return {bytes(r[0]).decode()
                for r in c.query(f"SELECT table_name FROM system_schema.tables WHERE "
                                 f"keyspace_name = '{keyspace}'").rows}
    finally:
        c.close()


@pytest.mark.slow
def test_change_is_seen_everywhere(cluster):
    """As soon as the answer is there, whichever node is asked next."""
    sessions = {n: cluster.session(n) for n in cluster.nodes}
    cluster.keyspace(sessions[cluster.nodes[0]], 'ks')
    for i, n in enumerate(cluster.nodes):
        sessions[n].execute(f'CREATE TABLE ks.t{i} (k int PRIMARY KEY, v int)')
        cluster.agree(limit_s=10)
        for m in cluster.nodes:
            sessions[m].execute(f'INSERT INTO ks.t{i} (k, v) VALUES (1, 2)')
            assert list(sessions[m].execute(clusters.statement(f'SELECT v FROM ks.t{i} WHERE k = 1',
                                                               'QUORUM'))) == [(2,)]
    assert {frozenset(tables(cluster, n))
            for n in cluster.nodes} == {frozenset(f't{i}' for i in range(6))}


@pytest.mark.slow
def test_concurrent_changes_do_not_fork(cluster):
    """All nodes create and drop at the same time, the same names and others: one of each CREATE
    succeeds, and all nodes agree afterwards."""
    sessions = {n: cluster.session(n) for n in cluster.nodes}
    cluster.keyspace(sessions[cluster.nodes[0]], 'ks')
    cluster.agree()
    created, failures, lock = [], [], threading.Lock()
    start = threading.Barrier(len(cluster.nodes))

    def work(number, node):
        session = sessions[node]
        for i in range(8):
            start.wait(60)
            for name, text in ((f'same_{i}',
                                f'CREATE TABLE ks.same_{i} (k int PRIMARY KEY, v{number} int)'),
                               (f'own_{number}_{i}',
                                f'CREATE TABLE ks.own_{number}_{i} (k int PRIMARY KEY)')):
                try:
                    session.execute(text)
                    with lock:
                        created.append(name)
                except AlreadyExists:
                    pass
                except Exception as e:
                    with lock:
                        failures.append(f'{text} at {node}: {e!r}')
    threads = [threading.Thread(target=work, args=(i, n)) for i, n in enumerate(cluster.nodes)]
    for t in threads:
        t.start()
    for t in threads:
        t.join(200)
    assert not failures, failures[:5]
    cluster.agree()
    wanted = {f'same_{i}' for i in range(8)} | {f'own_{k}_{i}' for k in range(len(cluster.nodes))
                                                for i in range(8)}
    assert sorted(created) == sorted(wanted)
    shapes = set()
    for n in cluster.nodes:
        assert tables(cluster, n) == wanted
        c = cluster.wire(n)
        rows = c.query("SELECT table_name, column_name, position FROM system_schema.columns WHERE "
                       "keyspace_name = 'ks'").rows
        shapes.add(tuple(tuple(bytes(v) if v is not None else None for v in r) for r in rows))
        rows = c.query(
            "SELECT table_name, id FROM system_schema.tables WHERE keyspace_name = 'ks'").rows
        shapes.add(('ids',) + tuple((bytes(r[0]), bytes(r[1])) for r in rows))
        c.close()
    assert len(shapes) == 2, 'nodes have different tables'


@pytest.mark.slow
def test_minority_cannot_change_but_serves(make_cluster):
    cluster = make_cluster({'dc1': 3})
    first, second, third = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.agree()
    cluster.kill(second, third)
    cluster.sees(first, 'ks.t')
    with pytest.raises(Exception) as caught:
        session.execute('CREATE TABLE ks.refused (k int PRIMARY KEY)', timeout=60)
    print(f'DDL in a minority: {caught.value!r}')
    assert 'OperationTimedOut' not in repr(caught.value), 'the server must answer'
    text = str(caught.value).lower()
    assert 'majority' in text or 'voters' in text or 'quorum' in text, text
    session.execute('INSERT INTO ks.t (k, v) VALUES (1, 1)')
    assert list(session.execute('SELECT v FROM ks.t WHERE k = 1')) == [(1,)]
    assert tables(cluster, first) == {'t'}
    cluster.start(second)
    clusters.eventually(lambda: session.execute('CREATE TABLE IF NOT EXISTS ks.later (k int '
                                                'PRIMARY KEY)') is not None, 30,
                                                'DDL with a majority')
    cluster.agree([first, second])
    cluster.start(third)
    cluster.agree()
    for n in cluster.nodes:
        assert tables(cluster, n) >= {'t', 'later'}


@pytest.mark.slow
def test_node_that_was_away_catches_up(cluster):
    """Before it serves: what it is asked first is answered under the new schema."""
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute('CREATE TABLE ks.doomed (k int PRIMARY KEY)')
    cluster.agree()
    away = cluster.nodes[5]
    cluster.kill(away)
    session.execute('ALTER TABLE ks.t ADD w int')
    session.execute('DROP TABLE ks.doomed')
    session.execute('CREATE TABLE ks.fresh (k int PRIMARY KEY)')
    session.execute('INSERT INTO ks.t (k, v, w) VALUES (1, 2, 3)')
    cluster.start(away)
    back = cluster.session(away)
    assert list(back.execute(clusters.statement('SELECT v, w FROM ks.t WHERE k = 1',
                                                'QUORUM'))) == [(2, 3)]
    assert tables(cluster, away) == {'t', 'fresh'}
    cluster.agree(limit_s=10)


def test_restarts_keep_the_schema(make_cluster):
    cluster = make_cluster({'dc1': 3})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute(clusters.statement('INSERT INTO ks.t (k, v) VALUES (1, 1)', 'ALL'))
    cluster.agree()
    version = cluster.schema_version(cluster.nodes[0])
    cluster.kill()
    cluster.start()
    cluster.agree()
    assert cluster.schema_version(cluster.nodes[1]) == version
    assert list(cluster.session(cluster.nodes[2]).execute(clusters.statement('SELECT v FROM ks.t '
                                                                             'WHERE k = 1',
                                                                             'ALL'))) == [(1,)]


@pytest.mark.slow
def test_truncate_reaches_all_or_fails(make_cluster):
    cluster = make_cluster({'dc1': 3})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH read_repair = 'NONE'")
    for k in range(50):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k, v) VALUES ({k}, 1)', 'ALL'))
    session.execute('TRUNCATE ks.t')
    for n in cluster.nodes:
        own = cluster.session(n)
        assert not [k for k in range(50) if list(own.execute(f'SELECT v FROM ks.t WHERE k = {k}'))]
    session.execute(clusters.statement('INSERT INTO ks.t (k, v) VALUES (1, 1)', 'ALL'))
    cluster.kill(cluster.nodes[2])
    cluster.sees(cluster.nodes[0], 'ks.t')
    with pytest.raises(Exception) as caught:
        session.execute('TRUNCATE ks.t', timeout=100)
    print(f'TRUNCATE with a node down: {caught.value!r}')
    assert 'OperationTimedOut' not in repr(caught.value)
