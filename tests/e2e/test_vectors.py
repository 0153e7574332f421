"""ORDER BY … ANN OF gives what sorting all rows by their similarity gives: over flushes, a kill and
conditions, and where replicas differ. The files of the index survive restarts, are built again if
they are damaged, and go with the data."""

import heapq
import json
import math
import os
import pathlib
import random
import re
import shutil
import struct
import subprocess
import urllib.request

import pytest

import admin
import clusters
import cqlwire
from test_nodetool import program as nodetool_program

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

    def check(self, level='ONE', condition='', limits=(1, 10, 70), at_least=100):
        for limit in limits:
            asked = self.vector()
            found = self.c.query(f'SELECT p, c FROM k.t {condition} ORDER BY v ANN OF ? '
                                 f'LIMIT {limit}', [asked], cl=level).rows
            rows = self.c.query(f'SELECT p, c, similarity_{self.similarity}(v, ?) FROM k.t '
                                f'{condition}', [asked], cl=level).rows
            alike = {(p, c): struct.unpack('>f', s)[0] for p, c, s in rows if s}
            assert len(alike) >= at_least and len({*map(tuple, found)}) == len(found)
            assert [alike[p, c] for p, c in found] == sorted(alike.values(), reverse=True)[:limit]


def metric(node, name):
    with urllib.request.urlopen(f'http://{node.host}:{node.admin_port}/metrics') as answer:
        text = answer.read().decode()
    return float(re.search(f'^{re.escape(name)} (.*)', text, re.M)[1])


def rows_read(node):
    return metric(node, 'helenus_table_rows_read_total{keyspace="k",table="t"}')


def number(n):
    return struct.pack('>i', n)


def api(node):
    return admin.Admin(node.host, node.directory, node.admin_port)


def nodetool(node, *words):
    done = subprocess.run([nodetool_program(), '-h', node.host, '-p', str(node.admin_port), *words],
                          capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done
    return done.stdout


def figures(node):
    """Returns what tablestats has about the vector index of k.t."""
    table, = api(node).get('tablestats', name='k.t')['keyspaces'][0]['tables']
    index, = table['vector_indexes'].values()
    return index


def health(node):
    """Returns the items about vector indexes."""
    return {i['name']: i for i in api(node).get('health')['items'] if 'vector' in i['name']}


def folder(node):
    return pathlib.Path(node.directory) / 'vectors'


def files(node, pattern='*'):
    return set(folder(node).glob(pattern))


def settled(node):
    """Waits until the index is trained, and the files of its predecessors are gone."""
    def is_settled():
        index = figures(node)
        return (index['state'] == 'ready' and index['lists'] > 1 and
                len(files(node, '*.codebook')) == 1)
    clusters.eventually(is_settled, 30, 'a trained index')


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
        api(node).post('flush', keyspace='k')
        points.check()
        points.write(500)
        node.kill()
        node.start()
        c = points.c = node.connect()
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
def test_conditions_and_large_results(make_node):
    """A common condition is checked on the nearest rows, and a rare one uses its own index."""
    node = make_node('--shards=2').start()
    c = node.connect()
    c.query(KEYSPACE % 1)
    points = Points(c, 'cosine')
    insert = c.prepare('INSERT INTO k.t (p, c, w, v) VALUES (?, ?, ?, ?)')
    for first in range(0, 40000, 100):  # the partition 0 has a quarter of the rows
        p = max(first // 100 - 99, 0)
        c.batch([(insert, [number(p), number(row), number(kind_of(row)), points.vector()])
                 for row in range(first, first + 100)], kind=1)
    api(node).post('flush', keyspace='k')
    settled(node)
    asked = points.vector()

    def cost(condition):
        before = rows_read(node)
        c.query(f'SELECT p FROM k.t {condition} ORDER BY v ANN OF ? LIMIT 10', [asked])
        return rows_read(node) - before

    for condition in ('', 'WHERE w = 1', 'WHERE w > 0', 'WHERE w = 2', 'WHERE w = 3', 'WHERE p = 0',
                      'WHERE p = 0 AND c > 5000', 'WHERE p = 0 AND w = 1', 'WHERE p = 7',
                      'WHERE token(p) < 0'):
        # The node reads rows too, when it measures a search.
        clusters.eventually(lambda condition=condition: cost(condition) < 3000, 10, condition)
        points.check(condition=condition, limits=(10, 1000), at_least=40)
    assert c.query('SELECT p FROM k.t WHERE w = 9 ORDER BY v ANN OF ? LIMIT 5', [asked]).rows == []


def kind_of(row):
    """Returns 1 for half of the rows, 2 for 5 %, and 3 for 0.1 %."""
    return 1 if row % 2 else 2 if row % 20 == 0 else 3 if row % 1000 == 2 else 0


class Rows:
    """A table with one row in each partition, and a copy of its vectors."""

    def __init__(self, node, count, options='', dimension=DIMENSION):
        self.node, self.c, self.dimension = node, node.connect(), dimension
        self.random, self.vectors = random.Random(1), {}
        self.c.query(KEYSPACE % 1)
        self.c.query(f'CREATE TABLE k.t (p text PRIMARY KEY, v vector<float, {dimension}>) '
                     'WITH gc_grace_seconds = 0')
        self.c.query("CREATE INDEX x ON k.t (v) USING 'sai' WITH OPTIONS = "
                     f"{{'similarity_function': 'euclidean'{options}}}")
        self.write(count)

    def vector(self):
        return struct.pack(f'>{self.dimension}f',
                           *(self.random.random() for _ in range(self.dimension)))

    def write(self, count, vector=None):
        """Returns the last key."""
        insert = self.c.prepare('INSERT INTO k.t (p, v) VALUES (?, ?)')
        rows = [[b'key-%07d' % (len(self.vectors) + i), vector or self.vector()]
                for i in range(count)]
        for first in range(0, count, 100):
            self.c.batch([(insert, row) for row in rows[first:first + 100]], kind=1)
        self.vectors.update(rows)
        return rows[-1][0]

    def restart(self):
        self.c = self.node.start().connect()

    def search(self, vector, limit=10):
        found = self.c.query(f'SELECT p FROM k.t ORDER BY v ANN OF ? LIMIT {limit}', [vector])
        return [key for key, in found.rows]

    def nearest(self, vectors, limit=10):
        """Yields the true results of searches."""
        unpack = struct.Struct(f'>{self.dimension}f').unpack
        points = {key: unpack(vector) for key, vector in self.vectors.items()}
        for asked in map(unpack, vectors):
            yield heapq.nsmallest(limit, points, key=lambda k, a=asked: math.dist(a, points[k]))

    def recall(self, searches=3):
        asked = [self.vector() for _ in range(searches)]
        return sum(len(set(self.search(vector)) & set(truth))
                   for vector, truth in zip(asked, self.nearest(asked))) / (10 * searches)

    def assert_indexed(self):
        """Searches give the right results, and read few rows."""
        before = rows_read(self.node)
        assert self.recall() == 1
        assert rows_read(self.node) - before < len(self.vectors)


@pytest.fixture
def rows(make_node):
    """Has a segment, and a codebook that is trained on all rows, so that no refresh is due."""
    made = Rows(make_node('--shards=2').start(), 6000)
    nodetool(made.node, 'rebuild_index', 'k', 't', 'x')
    settled(made.node)
    codebook, = files(made.node, '*.codebook')
    clusters.eventually(lambda: files(made.node, codebook.stem + '*.segment'), 30, 'a segment')
    return made


@pytest.mark.sanitized
def test_a_restart_keeps_the_index(rows):
    node, codebook = rows.node, files(rows.node, '*.codebook')
    for stop, flushes in (node.kill, False), (node.terminate, False), (node.kill, True):
        if flushes:
            rows.write(100)
            api(node).post('flush', keyspace='k')
        last = rows.write(100)
        stop()
        rows.restart()
        assert figures(node)['state'] == 'ready'
        assert rows.search(rows.vectors[last], 1) == [last]
        rows.assert_indexed()
        assert files(node, '*.codebook') == codebook


def flip_a_bit(path):
    content = bytearray(path.read_bytes())
    content[len(content) // 3] ^= 1
    path.write_bytes(content)


@pytest.mark.slow
@pytest.mark.parametrize('pattern, damage', [
    ('', shutil.rmtree), ('*.codebook', flip_a_bit), ('*.segment', flip_a_bit),
    ('*.segment', pathlib.Path.unlink), ('*.segment', lambda path: os.truncate(path, 1000))],
    ids=['no_folder', 'bad_codebook', 'bad_segment', 'no_segment', 'cut_segment'])
def test_damaged_files_are_built_again(rows, pattern, damage):
    node, codebook = rows.node, files(rows.node, '*.codebook')
    # Until a shard has seen the segment, its flushes store the segment's entries too.
    node.terminate()
    rows.restart()
    rows.write(100)
    api(node).post('flush', keyspace='k')
    node.terminate()
    for path in files(node, pattern) if pattern else [folder(node)]:
        damage(path)
    rows.restart()
    assert rows.recall() == 1
    clusters.eventually(lambda: not files(node, '*.codebook') & codebook, 30, 'a new index')
    settled(node)
    rows.assert_indexed()


@pytest.mark.slow
def test_files_that_cannot_be_written(make_node):
    node = make_node().start()
    folder(node).write_text('a file in the place of the folder')
    rows = Rows(node, 5000)
    clusters.eventually(lambda: 'vector_files' in health(node), 30, 'the warning')
    assert health(node)['vector_index_unused']['status'] == 'warn'
    assert figures(node)['state'] == 'building'
    assert rows.recall() == 1
    folder(node).unlink()
    settled(node)
    clusters.eventually(lambda: not health(node), 30, 'no warning')
    rows.assert_indexed()


@pytest.mark.slow
def test_garbagecollect_erases_the_keys_of_deleted_rows(rows):
    def stored():
        return b''.join(path.read_bytes() for path in files(rows.node))

    gone = re.search(rb'key-\d{7}', clusters.eventually(stored))[0]  # files may vanish meanwhile
    rows.c.query('DELETE FROM k.t WHERE p = ?', [gone])
    assert gone not in rows.search(rows.vectors.pop(gone))
    nodetool(rows.node, 'garbagecollect', 'k', 't')
    assert gone not in clusters.eventually(stored)
    rows.assert_indexed()


def test_rebuild_index(rows):
    old = files(rows.node)
    nodetool(rows.node, 'rebuild_index', 'k', 't', 'x')
    assert not files(rows.node) & old
    assert figures(rows.node)['state'] == 'ready'
    rows.assert_indexed()


@pytest.mark.slow
@pytest.mark.parametrize('statement', ['TRUNCATE k.t', 'DROP INDEX k.x', 'DROP TABLE k.t',
                                       'DROP KEYSPACE k'])
def test_files_go_with_the_data(rows, statement):
    old = files(rows.node)
    rows.c.query(statement)
    clusters.eventually(lambda: not files(rows.node) & old, 30, 'no old files')
    assert statement.startswith('TRUNCATE') or not files(rows.node)


def test_tablestats_and_metrics(rows):
    node = rows.node
    rows.c.query('CREATE TABLE k.plain (p int PRIMARY KEY)')
    rows.c.query('CREATE TABLE k.long (p int PRIMARY KEY, v vector<float, 8193>)')
    rows.c.query("CREATE INDEX y ON k.long (v) USING 'sai'")
    assert re.search(r'\t\tVector index: x\n\t\t\tState: ready\n\t\t\tSearches: exact\n'
                     r'\t\t\tWanted recall: 0.95\n\t\t\tMeasured recall: 1.000\n'
                     r'\t\t\tEntries: 6\d\d\d\n\t\t\tLists: (\d+)\n'
                     r'\t\t\tLists scanned per search: \1\n\t\t\tSpace used: [\d.]+ KiB\n\n',
                     nodetool(node, 'tablestats', '-H', 'k.t'))
    assert 'ector' not in nodetool(node, 'tablestats', 'k.plain')
    assert re.search(r'wanted_recall: 0.95\n', nodetool(node, 'tablestats', '-F', 'yaml', 'k'))
    tables = json.loads(nodetool(node, 'tablestats', '-F', 'json', 'k'))['k']['tables']
    assert 'vector_indexes' not in tables['plain']
    assert tables['long']['vector_indexes']['y']['state'] == 'unsupported'
    assert tables['t']['vector_indexes']['x']['exact'] is True
    assert [item['status'] for item in health(node).values()] == ['ok']  # the note about y
    labels = '{keyspace="k",table="t",index="x"}'
    assert metric(node, 'helenus_vector_index_recall' + labels) == 1
    clusters.eventually(lambda: metric(node, 'helenus_vector_index_disk_bytes' + labels) ==
                        pytest.approx(sum(path.stat().st_size for path in files(node)), rel=0.1),
                        10, 'the size of the files')


@pytest.mark.parametrize('similarity', ['cosine', 'dot_product', 'euclidean'])
def test_vectors_that_cannot_be_ranked(make_node, similarity):
    """Those from before the index are no results, and cost a search nothing."""
    node = make_node('--shards=2').start()
    c = node.connect()
    flawed = {'[NaN, 1]': r'non-finite value at vector\[0\]=NaN',
              '[1, -Infinity]': r'non-finite value at vector\[1\]=-Infinity',
              '[2e17, 1]': r'Out-of-bounds value at vector\[0\]=.*E17'}
    if similarity == 'cosine':
        flawed['[0, -0.0]'] = flawed['[1e-30, 0]'] = 'Zero vectors'
    c.query(KEYSPACE % 1)
    c.query('CREATE TABLE k.t (p int, c int, v vector<float, 2>, PRIMARY KEY (p, c))')
    for i, vector in enumerate(['[1, 1]', '[-1, -1]', *flawed]):
        c.query(f'INSERT INTO k.t (p, c, v) VALUES (0, {i}, {vector})')
    c.query(INDEXES[0] % similarity)
    clusters.eventually(lambda: figures(node)['state'] == 'ready', 30, 'the index')
    assert figures(node)['entries'] == 2
    for where in '', 'WHERE p = 0':
        assert [row[0] for row in c.query(
            f'SELECT c, similarity_{similarity}(v, [1, 1]) FROM k.t {where} '
            'ORDER BY v ANN OF [1, 1] LIMIT 9').rows] == [number(0), number(1)]
    for vector, why in flawed.items():
        for statement in (f'INSERT INTO k.t (p, c, v) VALUES (1, 0, {vector})',
                          f'UPDATE k.t SET v = {vector} WHERE p = 0 AND c = 0 IF EXISTS',
                          f'SELECT c FROM k.t ORDER BY v ANN OF {vector} LIMIT 1'):
            with pytest.raises(cqlwire.CqlError, match=why):
                c.query(statement)


@pytest.mark.slow
@pytest.mark.parametrize('equal', [3000, 70000])
def test_many_equal_vectors(rows, equal):
    """The larger number exceeds the candidates that a node returns."""
    vector = rows.vector()
    rows.write(equal, vector)
    near = struct.pack('>f', struct.unpack_from('>f', vector)[0] + 0.01) + vector[4:]
    other = rows.write(1, near)
    for limit in 1, 10, 1000:
        found = rows.search(vector, limit)
        assert len(set(found)) == limit and {rows.vectors[key] for key in found} == {vector}
        assert rows.search(near, limit)[0] == other


@pytest.mark.slow
@pytest.mark.unsanitized('it takes too long')
@pytest.mark.parametrize('wanted', [0.95, 1])
def test_the_recall_of_a_large_index(make_node, wanted):
    node = make_node('--shards=2').start()
    rows = Rows(node, 120000, ", 'recall': '1'" if wanted == 1 else '', dimension=8)
    nodetool(node, 'rebuild_index', 'k', 't', 'x')  # trains it now, on all rows
    shown = figures(node)
    assert (shown['wanted_recall'], shown['exact']) == (wanted, wanted == 1)
    assert rows.recall(20) >= (1 if wanted == 1 else 0.9)
    if wanted == 1:
        assert not health(node)
        return
    assert shown['lists_scanned'] < shown['lists'] / 10 and 0.92 < shown['measured_recall'] <= 1
    assert health(node)['vector_recall']['status'] == 'ok'
    assert 'k.x has a measured recall of ' in nodetool(node, 'health')
    last = rows.write(1)
    node.kill()
    rows.restart()
    assert rows.search(rows.vectors[last], 1) == [last]
    clusters.eventually(lambda: not figures(node)['exact'], 5, 'the tuning from before')
