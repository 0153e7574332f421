"""Much at once, and large answers, on an idle cluster: everything is answered, late if need be,
never with a failure."""

import collections

import pytest

from cassandra import ConsistencyLevel
from cassandra.query import SimpleStatement

from test_admin import metrics, total


@pytest.fixture(scope='module')
def shared(make_shared_cluster):
    """Three nodes in one datacenter, with a keyspace of one replica and one of three."""
    cluster = make_shared_cluster({'dc': 3})
    s = cluster.session(cluster.nodes[0])
    for factor in (1, 3):
        s.execute(f"CREATE KEYSPACE r{factor} WITH replication = "
                  f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
        s.execute(f'CREATE TABLE r{factor}.t (k int PRIMARY KEY, v int)')
        s.execute(f'CREATE TABLE r{factor}.large (k int, c int, v text, PRIMARY KEY (k, c))')
    cluster.agree()
    for factor in (1, 3):
        insert = s.prepare(f'INSERT INTO r{factor}.t (k, v) VALUES (?, ?)')
        insert.consistency_level = ConsistencyLevel.ALL
        for f in [s.execute_async(insert, (k, k % 3)) for k in range(30)]:
            f.result()
    return cluster, s


def outcomes(futures):
    """How often each number of rows, or each failure, came."""
    out = collections.Counter()
    for f in futures:
        try:
            out[len(list(f.result()))] += 1
        except Exception as e:
            out[f'{type(e).__name__}: {e}'] += 1
    return out


@pytest.mark.parametrize('factor', [1, 3])
@pytest.mark.parametrize('what, rows', [('SELECT * FROM t', 30), ('SELECT count(*) FROM t', 1),
                                        ('SELECT k FROM t WHERE v = 0 ALLOW FILTERING', 10),
                                        (f'SELECT k FROM t WHERE k IN '
                                         f'({", ".join(map(str, range(60)))})', 30)])
@pytest.mark.long
def test_many_at_once(shared, factor, what, rows):
    s = shared[1]
    text = what.replace('FROM t', f'FROM r{factor}.t')
    assert outcomes([s.execute_async(text) for _ in range(600)]) == {rows: 600}


@pytest.mark.slow
@pytest.mark.parametrize('factor', [1, 3])
def test_large_rows_make_short_pages(shared, factor):
    """20 MB at the drivers' usual page size: in pages of a few MB each, and nothing is lost."""
    s, table = shared[1], f'r{factor}.large'
    insert = s.prepare(f'INSERT INTO {table} (k, c, v) VALUES (?, ?, ?)')
    insert.consistency_level = ConsistencyLevel.ALL
    keys, each, value = 4, 50, 'x' * 100_000
    for k in range(keys):
        for f in [s.execute_async(insert, (k, c, value)) for c in range(each)]:
            f.result()
    everything = {(k, c) for k in range(keys) for c in range(each)}
    for where in ('', ' WHERE k = 2', ' WHERE k IN (3, 0, 1)'):
        wanted = {x for x in everything if not where or (x[0] == 2) == ('=' in where)}
        for level in (ConsistencyLevel.ONE, ConsistencyLevel.QUORUM):
            result = s.execute(SimpleStatement(f'SELECT * FROM {table}{where}', fetch_size=5000,
                                               consistency_level=level))
            pages = [list(result.current_rows)]
            while result.has_more_pages:
                result.fetch_next_page()
                pages.append(list(result.current_rows))
            rows = [r for page in pages for r in page]
            assert len(rows) == len(wanted) and {(r.k, r.c) for r in rows} == wanted
            assert all(r.v == value for r in rows)
            assert max(map(len, pages)) <= 60 and len(pages) <= len(wanted) / 10
    assert s.execute(f'SELECT count(*) FROM {table}').one()[0] == len(everything)
    assert s.execute(f'SELECT max(c) FROM {table}').one()[0] == each - 1
    assert len(list(s.execute(f'SELECT k, count(v) FROM {table} GROUP BY k'))) == keys


@pytest.mark.long
def test_more_than_fits(make_cluster):
    """Uploads of four times what requests may take, and schema changes, all at once: they wait, on
    the connections that they came by."""
    cluster = make_cluster({'dc': 3}, 'native_transport_max_request_data_in_flight=32MiB',
                           'write_request_timeout=20s', 'request_timeout=60s')
    first = cluster.nodes[0]
    s = cluster.session(first)
    s.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 2}")
    s.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v text)')
    cluster.agree()
    insert = s.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    sessions = [s] + [cluster.session(first) for _ in range(3)]
    value = 'x' * 1_000_000
    assert outcomes([sessions[k % 4].execute_async(insert, (k, value)) for k in range(130)]) == {
        0: 130}
    assert outcomes([sessions[k % 4].execute_async('SELECT * FROM ks.t WHERE k = %s', (k,))
                     for k in range(130)]) == {1: 130}
    assert len(list(s.execute('SELECT * FROM ks.t'))) == 130
    assert outcomes([s.execute_async(f'CREATE TABLE ks.t{i} (k int PRIMARY KEY)')
                     for i in range(100)]) == {0: 100}


@pytest.mark.slow
def test_a_node_dies_meanwhile(make_cluster):
    """With replicas left nobody notices: whatever was asked of the dead node is asked of others."""
    cluster = make_cluster({'dc': 3})
    s = cluster.session(cluster.nodes[0])
    s.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 3}")
    s.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.agree()
    insert = s.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    insert.consistency_level = ConsistencyLevel.ALL
    for k in range(30):
        s.execute(insert, (k, k))
    insert.consistency_level = ConsistencyLevel.QUORUM
    scan = SimpleStatement('SELECT * FROM ks.t', consistency_level=ConsistencyLevel.QUORUM)
    scans, writes = [], []
    for i in range(1500):
        scans.append(s.execute_async(scan))
        writes.append(s.execute_async(insert, (i % 30, i)))
        if i == 300:
            cluster.kill(cluster.nodes[2])
    assert outcomes(scans) == {30: 1500}
    assert outcomes(writes) == {0: 1500}


@pytest.mark.slow
def test_held_scans_are_counted(shared):
    cluster, s = shared
    held = [lambda name=name: sum(total(metrics(n, 7199), name) for n in cluster.nodes)
            for name in ('helenus_scans_held', 'helenus_scans_held_total')]
    before = held[1]()
    assert set(outcomes([s.execute_async('SELECT * FROM r1.t') for _ in range(1000)])) == {30}
    assert held[0]() == 0 and held[1]() > before
