"""Materialized views equal the query over their base, after any change, page by page; and are there
after a kill."""

import random
import time
import urllib.request

import admin
import cqlwire
import pytest
from clusters import eventually

ON = ('--materialized-views-enabled', 'true')


def i32(n):
    return n.to_bytes(4, 'big', signed=True)


def number(b):
    return None if b is None else int.from_bytes(b, 'big', signed=True)


def paged(c, text, page_size):
    """All rows, in pages of that size at most."""
    rows, state = [], None
    while True:
        r = c.query(text, page_size=page_size, paging_state=state)
        assert len(r.rows) <= page_size
        rows += r.rows
        state = r.paging_state
        if not state:
            return [tuple(map(number, row)) for row in rows]


@pytest.mark.slow
def test_views_equal_their_base(make_node):
    node = make_node(*ON).start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c int, v int, w int, x int, PRIMARY KEY (k, c))')
    c.query('CREATE MATERIALIZED VIEW ks.by_v AS SELECT k, c, v, w FROM ks.t WHERE v IS NOT NULL '
            'AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, c, k) '
            'WITH CLUSTERING ORDER BY (c DESC, k ASC)')
    c.query('CREATE MATERIALIZED VIEW ks.some AS SELECT * FROM ks.t WHERE k > 2 AND c IN (1, 3, 5) '
            'AND w IS NOT NULL PRIMARY KEY ((c, k))')
    r = random.Random(5)
    for step in range(6):
        for _ in range(150):
            k, row = r.randrange(8), r.randrange(8)
            where = f'WHERE k = {k} AND c = {row}'
            c.query(r.choice([
                f'INSERT INTO ks.t (k, c, v, w) VALUES ({k}, {row}, {r.randrange(4)}, {r.randrange(9)})',
                f'UPDATE ks.t SET v = {r.randrange(4)} {where}', f'UPDATE ks.t SET x = 1 {where}',
                f'DELETE v FROM ks.t {where}', f'DELETE w FROM ks.t {where}',
                f'DELETE FROM ks.t {where}']))
        if step in (1, 4):
            admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='ks')
        if step == 3:
            node.kill()
            node.start()
            c = node.connect()
        base = paged(c, 'SELECT k, c, v, w FROM ks.t', 1000)
        with_v = [row for row in base if row[2] is not None]
        for page_size in (3, 1000):
            got = paged(c, 'SELECT k, c, v, w FROM ks.by_v', page_size)
            assert sorted(got, key=str) == sorted(with_v, key=str)
            some = paged(c, 'SELECT k, c, v, w FROM ks.some', page_size)
            assert sorted(some, key=str) == sorted(
                (row for row in base if row[0] > 2 and row[1] in (1, 3, 5) and row[3] is not None),
                key=str)
            one = sorted((row for row in with_v if row[2] == 1), key=lambda row: (-row[1], row[0]))
            assert paged(c, 'SELECT k, c, v, w FROM ks.by_v WHERE v = 1', page_size) == one
            assert paged(c, 'SELECT k, c, v, w FROM ks.by_v WHERE v = 1 ORDER BY c ASC',
                         page_size) == one[::-1]
            assert paged(c, 'SELECT k, c, v, w FROM ks.by_v WHERE v = 1 AND c > 2 AND c <= 6',
                         page_size) == [row for row in one if 2 < row[1] <= 6]
            assert paged(c, 'SELECT k, c, v, w FROM ks.by_v WHERE w = 5 ALLOW FILTERING',
                         page_size) == [row for row in got if row[3] == 5]
        assert number(c.query('SELECT count(*) FROM ks.by_v').rows[0][0]) == len(with_v)
        assert len(c.query('SELECT k FROM ks.by_v LIMIT 7').rows) == min(7, len(with_v))
    with pytest.raises(cqlwire.CqlError) as e:
        c.query('UPDATE ks.by_v SET w = 1 WHERE v = 1 AND c = 1 AND k = 1')
    assert e.value.message == 'Cannot directly modify a materialized view'


def rows_read(node):
    with urllib.request.urlopen(f'http://{node.host}:{node.admin_port}/metrics') as answer:
        return sum(int(float(line.split()[-1])) for line in answer.read().decode().splitlines()
                   if line.startswith('helenus_rows_read_total'))


def test_a_page_costs_what_it_shows(make_node):
    """In memory, stored, and of a view that is made when the rows are there."""
    node = make_node(*ON).start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    view = ('CREATE MATERIALIZED VIEW ks.{} AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT '
            'NULL PRIMARY KEY (v, k)')
    c.query(view.format('before'))
    for k in range(0, 4000, 100):
        c.query('BEGIN UNLOGGED BATCH ' + ' '.join(
            f'INSERT INTO ks.t (k, v) VALUES ({n}, {n % 500});' for n in range(k, k + 100))
            + ' APPLY BATCH')
    for name in ('before', 'after'):
        if name == 'after':
            c.query(view.format('after'))
            admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='ks')

        def is_cheap(name=name):
            before = rows_read(node)
            got = c.query(f'SELECT k FROM ks.{name} WHERE v = 7 ORDER BY k DESC LIMIT 3').rows
            assert [number(row[0]) for row in got] == [3507, 3007, 2507]
            assert len(c.query(f'SELECT k FROM ks.{name}', page_size=10).rows) == 10
            return rows_read(node) - before < 500
        eventually(is_cheap, 30, f'cheap pages of the view {name}')
        status = admin.Admin(node.host, node.directory, node.admin_port).get(
            'viewbuildstatus', keyspace='ks', view=name)
        assert [n['status'] for n in status['nodes']] == ['SUCCESS']


def test_times_are_those_of_the_base(make_node):
    c = make_node(*ON).start().connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int, l list<int>)')
    c.query('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS '
            'NOT NULL PRIMARY KEY (v, k)')
    c.query('INSERT INTO ks.t (k, v, l) VALUES (1, 2, [3, 4]) USING TIMESTAMP 1000 AND TTL 5000')
    now = int(time.time())
    of_view, of_base = (
        c.query(f'SELECT writetime(l), ttl(l), l FROM {source}', now_in_seconds=now).rows[0]
        for source in ('ks.by_v WHERE v = 2', 'ks.t WHERE k = 1'))
    assert of_view == of_base


def test_an_index_on_the_base(make_node):
    """It forbids the view nothing, whichever came first."""
    c = make_node(*ON).start().connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, a int, b int, v int, PRIMARY KEY (k, a, b))')
    c.query('INSERT INTO ks.t (k, a, b, v) VALUES (1, 3, 5, 7)')
    c.query('INSERT INTO ks.t (k, a, b, v) VALUES (1, 3, 6, 7)')
    view = ('CREATE MATERIALIZED VIEW ks.{} AS SELECT * FROM ks.t WHERE k IN (1, 2) AND a IS NOT '
            'NULL AND b = 5 AND v IS NOT NULL PRIMARY KEY (v, k, a, b)')
    c.query(view.format('before'))
    c.query('CREATE INDEX ON ks.t (b)')
    c.query(view.format('after'))
    for name in ('before', 'after'):
        assert paged(c, f'SELECT v, k, a, b FROM ks.{name}', 10) == [(7, 1, 3, 5)]


def test_values_too_long_for_a_key(make_node):
    """No partition has such a key: the row is in no view, and the others are there."""
    c = make_node(*ON).start().connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v text)')
    for name, key in (('one', 'v, k'), ('two', '(v, k)')):
        c.query(f'CREATE MATERIALIZED VIEW ks.{name} AS SELECT * FROM ks.t WHERE v IS NOT NULL AND '
                f'k IS NOT NULL PRIMARY KEY ({key})')
    c.query(f"INSERT INTO ks.t (k, v) VALUES (1, '{'x' * 70000}')")
    c.query("INSERT INTO ks.t (k, v) VALUES (2, 'y')")
    for name in ('one', 'two'):
        assert paged(c, f'SELECT k FROM ks.{name}', 1) == [(2,)]


def test_keys_that_compare_equal(make_node):
    """The partitions 1.5 and 1.50 are two, though a clustering column has one place for both."""
    node = make_node(*ON).start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k decimal PRIMARY KEY, v int, w int)')
    c.query('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS '
            'NOT NULL PRIMARY KEY (v, k) WITH CLUSTERING ORDER BY (k DESC)')
    for w, k in enumerate(('1.5', '-2.50', '1.50', '3')):
        c.query(f'INSERT INTO ks.t (k, v, w) VALUES ({k}, 1, {w})')
    for _ in range(2):
        for where in ('', ' WHERE v = 1'):
            rows = paged(c, f'SELECT w FROM ks.by_v{where}', 10)
            assert rows[0] == (3,) and rows[3] == (1,) and sorted(rows) == [(0,), (1,), (2,), (3,)]
        admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='ks')


def test_no_views_of_siblings(make_node):
    c = make_node(*ON).start().connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    view = ('CREATE MATERIALIZED VIEW ks.by_{0} AS SELECT * FROM ks.{0} WHERE v IS NOT NULL AND k '
            'IS NOT NULL PRIMARY KEY (v, k)')
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int, w int)')
    c.query("CREATE TABLE ks.s (k int PRIMARY KEY, v int, w int) WITH siblings = 'w'")
    c.query(view.format('t'))
    for refused in (view.format('s'), "ALTER TABLE ks.t WITH siblings = 'w'",
                    "ALTER MATERIALIZED VIEW ks.by_t WITH siblings = 'w'"):
        with pytest.raises(cqlwire.CqlError, match='siblings'):
            c.query(refused)


@pytest.mark.long
def test_a_view_in_a_cluster(make_cluster):
    """At QUORUM a view has what was acknowledged at QUORUM, whichever replica is down."""
    cluster = make_cluster({'dc1': 3}, 'materialized_views_enabled=true')
    session = cluster.session(cluster.nodes[0])
    session.execute("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', "
                    "'dc1': 3}")
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL '
                    'AND k IS NOT NULL PRIMARY KEY (v, k)')
    for k in range(50):
        session.execute(f'INSERT INTO ks.t (k, v) VALUES ({k}, 1) USING CONSISTENCY QUORUM')
    cluster.kill(cluster.nodes[2])
    for k in range(0, 50, 2):
        session.execute(f'UPDATE ks.t USING CONSISTENCY QUORUM SET v = 2 WHERE k = {k}')
    cluster.start(cluster.nodes[2])
    cluster.kill(cluster.nodes[1])
    for v in (1, 2):
        rows = eventually(lambda v=v: list(session.execute(
            f'SELECT k FROM ks.by_v WHERE v = {v} USING CONSISTENCY QUORUM')))
        assert [row.k for row in rows] == [k for k in range(50) if k % 2 == (v == 1)]


@pytest.mark.long
def test_pages_of_large_rows(make_node):
    """A page that is full ends early: of a view, an index, a scan, the nearest vectors."""
    node = make_node(*ON).start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int, e vector<float, 2>, x text)')
    c.query('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS '
            'NOT NULL PRIMARY KEY (v, k)')
    c.query('CREATE INDEX ON ks.t (v)')
    c.query("CREATE INDEX ON ks.t (e) USING 'sai'")
    text = 'x' * 100000
    for k in range(700):
        c.query(f"INSERT INTO ks.t (k, v, e, x) VALUES ({k}, 1, [1, {k}], '{text}')")
    for query in ('ks.by_v WHERE v = 1', 'ks.by_v', 'ks.by_v WHERE k >= 0 ALLOW FILTERING',
                  'ks.t WHERE v = 1', 'ks.t'):
        keys, state, pages = [], None, 0
        while state or not pages:
            r = c.query(f'SELECT k, x FROM {query}', page_size=5000, paging_state=state)
            assert sum(len(row[1]) for row in r.rows) < 5 << 20
            keys += [number(row[0]) for row in r.rows]
            state = r.paging_state
            pages += 1
        assert sorted(keys) == list(range(700))
        assert pages < 25
    nearest = c.query('SELECT k, x FROM ks.t ORDER BY e ANN OF [1, 0] LIMIT 50', page_size=5000)
    assert [number(row[0]) for row in nearest.rows] == list(range(50))
    assert number(c.query('SELECT max(k) FROM ks.by_v').rows[0][0]) == 699


def test_a_filter_costs_a_scan(make_node):
    """Of a view, or one of its partitions, when few rows match; and so does a count."""
    node = make_node(*ON).start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c int, v int, w int, PRIMARY KEY (k, c))')
    c.query('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS '
            'NOT NULL AND c IS NOT NULL PRIMARY KEY (v, c, k)')
    for k in range(0, 20000, 200):
        c.query('BEGIN UNLOGGED BATCH ' + ' '.join(
            f'INSERT INTO ks.t (k, c, v, w) VALUES ({n // 3}, {n}, {n % 2}, {n % 5000});'
            for n in range(k, k + 200)) + ' APPLY BATCH')
    for query, expected in (
            ('c FROM ks.by_v WHERE w = 7 ALLOW FILTERING', [7, 5007, 10007, 15007]),
            ('c FROM ks.by_v WHERE v = 1 AND w = 7 ALLOW FILTERING', [7, 5007, 10007, 15007]),
            ('count(*) FROM ks.by_v WHERE v = 1', [10000]), ('count(*) FROM ks.by_v', [20000])):
        before = rows_read(node)
        assert sorted(number(row[0]) for row in
                      c.query(f'SELECT {query}', page_size=5000).rows) == expected
        assert rows_read(node) - before < 50000


def test_a_page_ends_between_places(make_node):
    """1.5 and 1.50 are two rows with one place in the view: no page begins between them."""
    c = make_node(*ON).start().connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k decimal PRIMARY KEY, v int, w int)')
    c.query('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS '
            'NOT NULL PRIMARY KEY (v, k)')
    for w, k in enumerate(('0', '1.5', '1.50', '1.500', '2')):
        c.query(f'INSERT INTO ks.t (k, v, w) VALUES ({k}, 1, {w})')
    for where in ('', ' WHERE v = 1'):
        for page_size in (1, 2, 3):
            rows, state = [], None
            while state or not rows:
                r = c.query(f'SELECT w FROM ks.by_v{where}', page_size=page_size,
                            paging_state=state)
                rows += [number(row[0]) for row in r.rows]
                state = r.paging_state
            assert sorted(rows) == [0, 1, 2, 3, 4]


def test_pages_through_the_empty_key(make_node):
    """Cassandra has these rows too, and fails where a page ends among them."""
    node = make_node(*ON).start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v text)')
    c.query('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL '
            'AND k IS NOT NULL PRIMARY KEY (v, k)')
    c.batch([(f"INSERT INTO ks.t (k, v) VALUES ({k}, '{'x' * (k >= 5)}')", []) for k in range(200)],
            kind=1)
    for page_size in (1, 2, 5, 1000):
        assert paged(c, 'SELECT k FROM ks.by_v LIMIT 9', page_size) == [(k,) for k in range(9)]
    a = admin.Admin(node.host, node.directory, node.admin_port)
    assert a.post('rebuild_index', keyspace='ks', table='t', indexes=['by_v']) == {}
    assert paged(c, 'SELECT DISTINCT v FROM ks.by_v', 1) == [(0,), (ord('x'),)]


def test_each_node_tells_that_a_view_is_built(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'materialized_views_enabled=true')
    c = cluster.wire(cluster.nodes[0])
    create = ('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL '
              'AND k IS NOT NULL PRIMARY KEY (v, k)')

    def status():
        return c.query("SELECT status FROM system_distributed.view_build_status WHERE "
                       "keyspace_name = 'ks' AND view_name = 'by_v'", cl='TWO').rows

    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 2}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    for drop in ('DROP MATERIALIZED VIEW ks.by_v', 'DROP KEYSPACE ks'):
        c.query(create)
        eventually(lambda: status() == [[b'SUCCESS']] * 2)
        c.query(drop)
        eventually(lambda: status() == [])
