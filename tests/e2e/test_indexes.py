"""Queries by an index give what a scan gives, whatever was written and wherever it lies."""

import contextlib
import random
import types
import urllib.request

import admin
import clusters
import helenus
import pytest

KEYSPACE = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': %d}"
TABLE = ('CREATE TABLE k.%s (p int, q text, c int, s text static, v int, w text, m map<text, int>, '
         'l set<int>, PRIMARY KEY ((p, q), c))')
INDEXES = ('v', 's', 'c', 'q', 'keys(m)', 'entries(m)', 'l')
CONDITIONS = ([f'v = {i}' for i in range(8)] + [f"s = '{x}'" for x in 'xyz']
              + [f'c = {i}' for i in range(0, 20, 3)] + ["q = 'a'", "q = 'a' AND v = 3"]
              + [f"m CONTAINS KEY '{x}'" for x in 'xyz'] + ["m['x'] = 1", "m['y'] = 2"]
              + [f'l CONTAINS {i}' for i in range(5)]
              + ['v = 3 AND c > 7', 'v = 1 AND l CONTAINS 2']
              + ['v > 5', 'v >= 2 AND v < 4', 'v <= 1 AND c > 15', 'v IN (1, 6)',
                 'v IN (2, 2, null)', "s > 'x'", "s IN ('x', 'z') AND v = 2", 'c > 16',
                 'c IN (1, 5) AND v > 3', 'v > 6 AND v < 2'])


class Twins:
    """A table with indexes, and one without that gets the same writes."""

    def __init__(self, connection, seed):
        self.c, self.random = connection, random.Random(seed)

    def write(self, count, level='ONE'):
        r = self.random
        for _ in range(count):
            p, q, c = r.randrange(6), r.choice('ab'), r.randrange(20)
            at = f"p = {p} AND q = '{q}'"
            row = f'{at} AND c = {c}'
            kinds = [
                f"INSERT INTO k.%s (p, q, c, v, w) VALUES ({p}, '{q}', {c}, {r.randrange(8)}, 'x')",
                f"UPDATE k.%s SET v = {r.randrange(8)}, m['{r.choice('xyz')}'] = {r.randrange(3)} "
                f'WHERE {row}',
                f'UPDATE k.%s SET l = l + {{{r.randrange(5)}}} WHERE {row}',
                f'UPDATE k.%s SET l = l - {{{r.randrange(5)}}} WHERE {row}',
                f"UPDATE k.%s SET s = '{r.choice('xyz')}' WHERE {at}",
                f"DELETE m['{r.choice('xyz')}'] FROM k.%s WHERE {row}",
                f'DELETE v FROM k.%s WHERE {row}',
                f'DELETE FROM k.%s WHERE {row}']
            if r.random() < 0.1:
                kinds = [f'DELETE FROM k.%s WHERE {at} AND c > {c}', f'DELETE FROM k.%s WHERE {at}']
            text = r.choice(kinds)
            for table in ('t', 'twin'):
                self.c.query(text % table, cl=level)

    def rows(self, table, condition, level, page):
        rows, state = [], None
        while True:
            got = self.c.query(f'SELECT * FROM k.{table} WHERE {condition} ALLOW FILTERING',
                               cl=level, page_size=page, paging_state=state)
            rows += got.rows
            state = got.paging_state
            if not state:
                return rows

    def check(self, level='ONE'):
        """Compares all conditions; returns how many rows they found."""
        found = 0
        for condition in CONDITIONS:
            page = self.random.choice((2, 7, 5000))
            got = self.rows('t', condition, level, page)
            assert got == self.rows('twin', condition, level, 5000), (condition, page)
            found += len(got)
        return found


@pytest.mark.slow
def test_as_a_scan(make_node):
    """In memory, flushed, over a kill, with indexes that were made before, between and after."""
    node = make_node()
    node.start()
    c = node.connect()
    c.query(KEYSPACE % 1)
    c.query(TABLE % 't')
    c.query(TABLE % 'twin')
    twins = Twins(c, 1)
    for i, target in enumerate(INDEXES):
        if i == 2:
            twins.write(300)
        if i == 4:
            admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='k')
        c.query(f'CREATE INDEX ON k.t ({target})')
    assert twins.check() > 100
    twins.write(300)
    assert twins.check() > 100
    node.kill()
    node.start()
    twins.c = node.connect()
    assert twins.check() > 100
    twins.write(100)
    admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='k')
    assert twins.check() > 100
    twins.c.query('TRUNCATE k.t')
    assert twins.c.query('SELECT * FROM k.t WHERE v = 3').rows == []


@pytest.mark.slow
def test_replicas_that_differ(make_cluster):
    """What a quorum holds is found, and nothing that one replica has of before."""
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false')
    nodes = cluster.of('dc1')
    c = cluster.wire(nodes[1])
    c.query(KEYSPACE % 3)
    for table in ('t', 'twin', 'empty'):
        c.query(TABLE % table)
    for target in INDEXES:
        c.query(f'CREATE INDEX ON k.t ({target})')
    c.query('CREATE TABLE k.limited (p int, a int, b int, PRIMARY KEY (p, a, b))')
    c.query('CREATE INDEX ON k.limited (a)')
    c.query('INSERT INTO k.limited (p, a, b) VALUES (1, 5, 1)', cl='ALL')
    twins = Twins(c, 3)
    twins.write(200, 'QUORUM')
    for down, change in ((nodes[2], 'INSERT INTO k.limited (p, a, b) VALUES (1, 5, 2)'),
                         (nodes[0], 'DELETE FROM k.limited WHERE p = 1 AND a = 5 AND b = 1')):
        cluster.kill(down)
        c.query(change, cl='QUORUM')
        twins.write(200, 'QUORUM')
        cluster.start(down)
        clusters.eventually(lambda: c.query('SELECT * FROM k.empty', cl='ALL'), 30, 'all nodes')
        for node in nodes:
            twins.c = cluster.wire(node)
            assert twins.check('QUORUM') > 20
        twins.c = c
    assert twins.check('ALL') > 20
    # The first node still has the deleted row, and the last one has not got the other.
    cluster.kill(nodes[1])
    found = cluster.wire(nodes[0]).query('SELECT b FROM k.limited WHERE a = 5 PER PARTITION LIMIT 1',
                                         cl='QUORUM')
    assert found.rows == [[b'\0\0\0\2']]


def rows_read(node):
    with urllib.request.urlopen(f'http://{node.host}:{node.admin_port}/metrics') as answer:
        return sum(int(float(line.split()[-1])) for line in answer.read().decode().splitlines()
                   if line.startswith('helenus_rows_read_total'))


def check_partition(c, read=lambda: 0, level='ONE'):
    """Few rows of a long partition have the value, or most; pages begin anywhere."""
    for condition, expected, most in (
            ('v = 7', [7, 1007, 2007, 3007, 4007], 800), ('w = 1', range(0, 5000), 16000),
            ('v = 7 AND c > 3000', [3007, 4007], 800), ('v = 7 AND c < 3000', [7, 1007, 2007], 800),
            ('v = 7 AND c IN (1007, 1008)', [1007], 800), ('v = 7000', [], 800)):
        for page in (2, 5000):
            if page == 2 and len(expected) > 100:
                continue
            before, rows, state = read(), [], None
            while True:
                got = c.query(f'SELECT c FROM k.long WHERE p = 1 AND {condition} ALLOW FILTERING',
                              cl=level, page_size=page, paging_state=state)
                rows += [int.from_bytes(row[0], 'big') for row in got.rows]
                state = got.paging_state
                if not state:
                    break
            assert rows == list(expected), (condition, page)
            assert read() - before < most, (condition, page)


def check_nearest(c, level='ONE'):
    nearest = c.query('SELECT c FROM k.long WHERE p = 1 ORDER BY e ANN OF [3000, 0] LIMIT 3',
                      cl=level).rows
    assert sorted(int.from_bytes(row[0], 'big') for row in nearest) == [2999, 3000, 3001]


def make_partition(c, level='ONE', has_vector_index=True):
    c.query('CREATE TABLE k.long (p int, c int, v int, w int, e vector<float, 2>, '
            'PRIMARY KEY (p, c))')
    c.query('CREATE INDEX ON k.long (v)')
    c.query('CREATE INDEX ON k.long (w)')
    if has_vector_index:
        c.query("CREATE INDEX ON k.long (e) USING 'sai' WITH OPTIONS = "
                "{'similarity_function': 'euclidean'}")
    for p in (1, 2):
        for i in range(0, 5000, 100):
            c.query('BEGIN UNLOGGED BATCH ' + ' '.join(
                f'INSERT INTO k.long (p, c, v, w, e) VALUES ({p}, {n}, {n % 1000}, 1, [{n}, 0]);'
                for n in range(i, i + 100)) + ' APPLY BATCH', cl=level)


def test_in_one_partition(make_node):
    node = make_node().start()
    c = node.connect()
    c.query(KEYSPACE % 1)
    make_partition(c, has_vector_index=False)  # its training would add to the rows that are read
    for _ in range(2):
        check_partition(c, lambda: rows_read(node))
        admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='k')


def test_nearest_in_one_partition(make_node):
    node = make_node().start()
    c = node.connect()
    c.query(KEYSPACE % 1)
    make_partition(c)
    for _ in range(2):
        check_nearest(c)
        admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='k')


def test_in_one_partition_of_a_cluster(make_cluster):
    """One replica has not heard of a change, and it may be any that is asked."""
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false')
    nodes = cluster.of('dc1')
    c = cluster.wire(nodes[0])
    c.query(KEYSPACE % 3)
    make_partition(c, 'ALL')
    c.query('UPDATE k.long SET v = 7 WHERE p = 1 AND c IN (1008, 2008)', cl='ALL')
    cluster.kill(nodes[2])
    c.query('UPDATE k.long SET v = 8 WHERE p = 1 AND c IN (1008, 2008)', cl='QUORUM')
    cluster.start(nodes[2])
    clusters.eventually(lambda: c.query('SELECT p FROM k.long LIMIT 1', cl='ALL'), 30, 'all nodes')
    for node in nodes:
        check_partition(cluster.wire(node), level='QUORUM')
        check_nearest(cluster.wire(node), 'QUORUM')


def test_rebuild_index(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    c.query(KEYSPACE % 1)
    c.query(TABLE % 't')
    c.query(TABLE % 'twin')
    for target in INDEXES:
        c.query(f'CREATE INDEX ON k.t ({target})')
    twins = Twins(c, 7)
    twins.write(200)
    a = admin.Admin(node.host, node.directory, node.admin_port)
    a.post('flush', keyspace='k')
    assert a.post('rebuild_index', keyspace='k', table='t', indexes=['t_v_idx', 't_s_idx']) == {}
    assert twins.check() > 50
    with pytest.raises(admin.Refused, match='no index nosuch'):
        a.post('rebuild_index', keyspace='k', table='t', indexes=['nosuch'])


def test_conditions_that_no_replica_has_together(make_cluster):
    """One has the new a, another one the new b."""
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false')
    nodes = cluster.of('dc1')
    c = cluster.wire(nodes[0])
    c.query(KEYSPACE % 3)
    c.query("CREATE TABLE k.t (k int PRIMARY KEY, a int, b int) WITH read_repair = 'NONE'")
    c.query('CREATE INDEX ON k.t (a)')
    c.query('CREATE INDEX ON k.t (b)')
    c.query('INSERT INTO k.t (k, a, b) VALUES (1, 0, 0)', cl='ALL')
    for writer, change in ((0, 'a = 1'), (1, 'b = 2')):
        others = [n for n in nodes if n is not nodes[writer]]
        for other in others:
            cluster.kill(other)
        cluster.wire(nodes[writer]).query(f'UPDATE k.t SET {change} WHERE k = 1', cl='ONE')
        for other in others:
            cluster.start(other)
    c = cluster.wire(nodes[2])
    query = 'SELECT k FROM k.t WHERE a = 1 AND b = 2 ALLOW FILTERING'
    rows = clusters.eventually(lambda: c.query(query, cl='ALL').rows, 30, 'the row')
    assert rows == [[b'\0\0\0\1']]


def test_rows_that_live_by_a_cell(node):
    """Their markers have expired, and an index on a key column still finds them."""
    c = node.start().connect()
    c.query(KEYSPACE % 1)
    c.query('CREATE TABLE k.t (k int, c int, v int, PRIMARY KEY (k, c))')
    c.query('CREATE INDEX ON k.t (c)')
    c.query('INSERT INTO k.t (k, c) VALUES (1, 5) USING TTL 1')
    c.query('INSERT INTO k.t (k, c) VALUES (2, 5) USING TTL 1')
    c.query('UPDATE k.t SET v = 1 WHERE k = 1 AND c = 5')
    found = clusters.eventually(
        lambda: [r for r in [c.query('SELECT k FROM k.t WHERE c = 5').rows] if len(r) < 2], 30,
        'the end of a row')
    assert found == [[[b'\0\0\0\1']]]
    admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='k')
    assert c.query('SELECT k FROM k.t WHERE c = 5').rows == [[b'\0\0\0\1']]


@pytest.mark.slow
def test_a_replica_that_was_never_heard_from_does_not_turn_a_search_into_a_scan(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'auto_repair={enabled: false}')
    first, second, _ = cluster.nodes
    wire = cluster.wire(first)
    wire.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 3}")
    wire.query('CREATE TABLE k.t (k int PRIMARY KEY, v int)')
    wire.query("CREATE INDEX ON k.t (v) USING 'sai'")
    for k in range(500):
        wire.query(f'INSERT INTO k.t (k, v) VALUES ({k}, {k})', cl='ALL')
    cluster.stop(*cluster.nodes)
    cluster.start(first, second)
    node, wire = types.SimpleNamespace(host=first, admin_port=7199), cluster.wire(first)

    def reads_few():
        before = rows_read(node)
        with contextlib.suppress(helenus.cqlwire.CqlError):  # It may not see its peer yet.
            found = wire.query('SELECT k FROM k.t WHERE v >= 5 AND v < 8', cl='QUORUM')
            return len(found.rows) == 3 and rows_read(node) - before < 100
        return False
    clusters.eventually(reads_few)
