"""ORDER BY … ANN OF gives what sorting all rows by their similarity gives: over flushes, a kill and
conditions, and where replicas differ."""

import random
import re
import struct
import urllib.request

import pytest

import admin
import clusters

DIMENSION = 12
KEYSPACE = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': %d}"
TABLE = (f'CREATE TABLE k.t (p int, c int, w int, v vector<float, {DIMENSION}>, '
         'PRIMARY KEY (p, c))')
INDEXES = ("CREATE INDEX ON k.t (v) USING 'sai' WITH OPTIONS = {'similarity_function': '%s'}",
           "CREATE INDEX ON k.t (w) USING 'sai'")


class Points:
    """Rows with vectors around a few centres."""

    def __init__(self, connection, similarity, seed=1):
        self.c, self.similarity, self.random = connection, similarity, random.Random(seed)
        self.c.query(TABLE)
        self.c.query(INDEXES[0] % similarity)
        self.c.query(INDEXES[1])

    def vector(self):
        centre = self.random.randrange(4)
        return struct.pack(f'>{DIMENSION}f', *(self.random.gauss(i % 4 == centre, 0.5)
                                               for i in range(DIMENSION)))

    def write(self, count, level='ONE'):
        insert = self.c.prepare('INSERT INTO k.t (p, c, w, v) VALUES (?, ?, ?, ?)')
        for _ in range(0, count, 50):
            self.c.batch([(insert, [struct.pack('>i', self.random.randrange(40)),
                                    struct.pack('>i', self.random.randrange(100)),
                                    struct.pack('>i', self.random.randrange(5)), self.vector()])
                          for _ in range(50)], kind=1, cl=level)

    def delete(self, count, level='ONE'):
        for _ in range(count):
            row = f'p = {self.random.randrange(40)} AND c = {self.random.randrange(100)}'
            self.c.query(f'DELETE {self.random.choice(("", "v"))} FROM k.t WHERE {row}', cl=level)

    def check(self, level='ONE', condition=''):
        for limit in (1, 10, 70):
            asked = self.vector()
            found = self.c.query(f'SELECT p, c FROM k.t {condition} ORDER BY v ANN OF ? '
                                 f'LIMIT {limit}', [asked], cl=level).rows
            rows = self.c.query(f'SELECT p, c, similarity_{self.similarity}(v, ?) FROM k.t '
                                f'{condition}', [asked], cl=level).rows
            rows = [r for r in rows if r[2]]
            rows.sort(key=lambda r: -struct.unpack('>f', r[2])[0])
            assert len(rows) > 100
            assert found == [r[:2] for r in rows[:limit]]


def metric(node, name):
    with urllib.request.urlopen(f'http://{node.host}:{node.admin_port}/metrics') as answer:
        text = answer.read().decode()
    return float(re.search(f'^{re.escape(name)} (.*)', text, re.M)[1])


def known_bytes(node):
    return metric(node, 'helenus_vector_index_bytes')


@pytest.mark.slow
def test_as_sorted_rows(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    c.query(KEYSPACE % 1)
    for similarity in ('cosine', 'euclidean', 'dot_product'):
        points = Points(c, similarity)
        points.write(3000)
        points.check()
        points.write(500)
        points.delete(50)
        points.check()
        points.check(condition='WHERE w = 3')
        points.check(condition='WHERE token(p) > 0')
        admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='k')
        points.check()
        points.write(500)
        node.kill()
        node.start()
        c = points.c = node.connect()
        clusters.eventually(lambda: known_bytes(node) > 0, 30, 'vectors that are read ahead')
        points.check()
        c.query('TRUNCATE k.t')
        assert c.query('SELECT p FROM k.t ORDER BY v ANN OF ? LIMIT 3', [points.vector()]).rows == []
        points.write(600)
        points.check()
        c.query('DROP TABLE k.t')


@pytest.mark.slow
def test_replicas_that_differ(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false')
    nodes = cluster.of('dc1')
    c = cluster.wire(nodes[1])
    c.query(KEYSPACE % 3)
    c.query('CREATE TABLE k.empty (p int PRIMARY KEY)')
    points = Points(c, 'cosine')
    points.write(2000, 'QUORUM')
    points.check('QUORUM')
    for down in (nodes[2], nodes[0]):
        cluster.kill(down)
        points.write(500, 'QUORUM')
        points.delete(100, 'QUORUM')
        cluster.start(down)
        clusters.eventually(lambda: c.query('SELECT * FROM k.empty', cl='ALL'), 30, 'all nodes')
        for node in nodes:
            points.c = cluster.wire(node)
            points.check('QUORUM')
        points.c = c
    points.check('ALL')
    points.check('QUORUM', 'WHERE w = 2')


@pytest.mark.slow
@pytest.mark.parametrize('mib, key_bytes', [(0, 4), (1, 4), (1, 500)])
def test_a_search_without_memory_reads_each_row_about_once(make_node, mib, key_bytes):
    rows = 5000 if key_bytes > 4 else 30000
    node = make_node('--shards=1', f'--vector-index-memory={mib}MiB').start()
    c, draw = node.connect(), random.Random(1)
    c.query(KEYSPACE % 1)
    c.query('CREATE TABLE k.t (p int, c blob, v vector<float, 12>, PRIMARY KEY (p, c))')
    c.query(INDEXES[0] % 'euclidean')
    insert = c.prepare('INSERT INTO k.t (p, c, v) VALUES (0, ?, ?)')
    points = [[i.to_bytes(4, 'big') * (key_bytes // 4),
               struct.pack('>12f', *(draw.random() for _ in range(12)))] for i in range(rows)]
    for i in range(0, rows, 50):
        c.batch([(insert, point) for point in points[i:i + 50]], kind=1)
    name = 'helenus_table_rows_read_total{keyspace="k",table="t"}'
    for key, vector in draw.sample(points, 3):
        before = metric(node, name)
        assert c.query('SELECT c FROM k.t ORDER BY v ANN OF ? LIMIT 1', [vector]).rows == [[key]]
        assert metric(node, name) - before < 3 * rows
    assert known_bytes(node) < (mib + 0.1) * 2 ** 20


@pytest.mark.slow
def test_rows_read_for_a_condition(make_node):
    """A common condition is checked on the nearest rows, and a rare one uses its own index. With
    one shard, the counts do not depend on the timing of threads."""
    node = make_node('--shards=1').start()
    c = node.connect()
    c.query(KEYSPACE % 1)
    points = Points(c, 'cosine')
    insert = c.prepare('INSERT INTO k.t (p, c, w, v) VALUES (?, ?, ?, ?)')
    for p in range(400):
        w = 1 if p % 2 else 2 if p % 40 == 0 else 0
        c.batch([(insert, [*(struct.pack('>i', n) for n in (p, row, w)), points.vector()])
                 for row in range(100)], kind=1)
    admin.Admin(node.host, node.directory, node.admin_port).post('flush', keyspace='k')
    asked = points.vector()

    def rows_read(condition):
        name = 'helenus_table_rows_read_total{keyspace="k",table="t"}'
        before = metric(node, name)
        c.query(f'SELECT p FROM k.t {condition} ORDER BY v ANN OF ? LIMIT 10', [asked])
        return metric(node, name) - before

    rows_read('')  # loads the vector index
    clusters.eventually(lambda: rows_read('WHERE w = 2') == 1000, 30, 'the index of w')
    for condition in 'WHERE w = 1', 'WHERE w > 0':  # at least 20,000 rows
        assert rows_read(condition) < 1500
        points.check(condition=condition)
