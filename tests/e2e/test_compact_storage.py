"""Tables WITH COMPACT STORAGE across restarts, flushes, nodes and versions; what single statements
answer is in tests/golden/compact_storage.cql."""

import json
import random
import subprocess

import pytest

import admin
import clusters
from test_copy import ours_path
from test_old_directory import DIRECTORIES, differences, extracted
from test_snapshots import nodetool

RELEASED = DIRECTORIES[0].parent / 'compact-v1.tar.gz'


def rows(c, query):
    """Numbers have four bytes, texts here fewer."""
    return sorted((tuple(v if v is None else int.from_bytes(v, 'big') if len(v) == 4 else v.decode()
                         for v in row)
                   for row in c.query(query).rows), key=repr)


@pytest.fixture
def released(make_node, tmp_path):
    """Tables of the released version: their rows have markers. k of 0, 3, 6, …: without a value."""
    extracted(RELEASED, tmp_path)
    node = make_node('--cluster-name', 'recorded', directory_of_node=tmp_path / 'data')
    node.start()
    return node, json.loads((tmp_path / 'answers.json').read_text())


def test_released_rows_stay(released):
    node, answers = released
    for _ in range(2):
        c = node.connect()
        assert not differences(c, answers)
        c.close()
        assert node.terminate() == 0
        node.start()


def test_released_rows_exist_by_their_cells_once_written(released):
    """A null, or a TTL that ends, takes the last value; the old marker does not keep the row."""
    node, _ = released
    c = node.connect()
    for k in 1, 11:  # flushed, in the log
        c.query(f'UPDATE ks.flat SET a = null WHERE k = {k}')
        assert rows(c, f'SELECT * FROM ks.flat WHERE k = {k}') == [(k, None, k)]
        c.query(f'UPDATE ks.flat SET b = null WHERE k = {k}')
        c.query(f"UPDATE ks.dense SET v = null WHERE k = {k} AND c = {k} AND d = 'x'")
        c.query(f"INSERT INTO ks.dense (k, c, d, v) VALUES ({k}, {k}, 'y', 1) USING TTL 1")
        c.query(f'INSERT INTO ks.dense (k, c, v) VALUES ({k}, {k}, 7)')
        c.query(f"DELETE FROM ks.keys WHERE k = {k} AND c = {k} AND d = 'x'")
        c.query(f'INSERT INTO ks.keys (k, c) VALUES ({k}, {k})')
    for k in 2, 12:
        c.query(f'INSERT INTO ks.flat (k, a, b) VALUES ({k}, 1, 1) USING TTL 1')

    def ended():
        return not rows(c, 'SELECT * FROM ks.flat WHERE k IN (2, 12)')

    clusters.eventually(ended, 10, 'the end of the TTL')
    for _ in range(2):
        c = node.connect()
        assert rows(c, 'SELECT * FROM ks.flat WHERE k IN (1, 2, 3, 11, 12)') == [(3, None, None)]
        for k in 1, 11:
            assert rows(c, f'SELECT * FROM ks.dense WHERE k = {k}') == [(k, k, 'z', k),
                                                                        (k, k, None, 7)]
            assert rows(c, f'SELECT * FROM ks.keys WHERE k = {k}') == [(k, k, 'y'), (k, k, 'z'),
                                                                       (k, k, None)]
        c.close()
        assert node.terminate() == 0
        node.start()


def test_released_tables_drop_compact_storage(released):
    node, _ = released
    c = node.connect()
    for table in 'flat', 'dense', 'keys':
        c.query(f'ALTER TABLE ks.{table} DROP COMPACT STORAGE')
    for k in 1, 11:
        c.query(f'UPDATE ks.flat SET a = 100 WHERE k = {k}')
        c.query(f"INSERT INTO ks.flat (k, column1, value) VALUES ({k}, 'c', 0x61)")
    for _ in range(2):
        c = node.connect()
        assert rows(c, 'SELECT k, column1, a, b, value FROM ks.flat') == sorted(
            [(k, 'c', 100, k, 'a') if k in (1, 11) else (k, None, k, k, None) for k in range(20)
             if k % 3], key=repr)
        assert rows(c, 'SELECT * FROM ks.dense WHERE k = 1') == [(1, 1, d, 1) for d in 'xyz']
        assert rows(c, 'SELECT * FROM ks.keys WHERE k = 1') == [(1, 1, d, None) for d in 'xyz']
        c.close()
        assert node.terminate() == 0
        node.start()


# --- DROP COMPACT STORAGE against a table that always had static columns

TWINS = 'dropped', 'native'


def random_statement(rng, number, compact):
    """With its own timestamp, so that both tables get the same. compact: what can be said before
    the table has its hidden columns."""
    k, name = rng.randrange(6), rng.choice('abcd')
    at = f'USING TIMESTAMP {rng.randrange(number, number + 20) + 1}'
    always = [f'UPDATE {{}} {at} SET a = {number} WHERE k = {k}',
              f'UPDATE {{}} {at} SET a = {number}, b = null WHERE k = {k}',
              f'DELETE b FROM {{}} {at} WHERE k = {k}',
              f'INSERT INTO {{}} (k, b) VALUES ({k}, {number}) {at}']
    later = [f"INSERT INTO {{}} (k, column1, value) VALUES ({k}, '{name}', 0x61) {at}",
             f"INSERT INTO {{}} (k, column1, a, value) VALUES ({k}, '{name}', {number}, 0x62) {at}",
             f"DELETE FROM {{}} {at} WHERE k = {k} AND column1 = '{name}'",
             f"DELETE FROM {{}} {at} WHERE k = {k} AND column1 <= '{name}'",
             f"DELETE FROM {{}} {at} WHERE k = {k} AND column1 > '{name}'"]
    rare = [f'DELETE FROM {{}} {at} WHERE k = {k}']
    return rng.choice(rare if rng.random() < 0.05 else always if compact else always + later)


QUESTIONS = ['SELECT k, column1, a, b, value, writetime(a) FROM {}',
             'SELECT DISTINCT k, a, b FROM {}', 'SELECT COUNT(*) FROM {}',
             'SELECT k, b FROM {} PER PARTITION LIMIT 1', 'SELECT k, column1, value FROM {}',
             *(f'SELECT * FROM {{}} WHERE k = {k}{rest}' for k in range(6) for rest in (
                 '', ' ORDER BY column1 DESC', " AND column1 = 'b'", " AND column1 < 'c'",
                 " AND column1 >= 'b' ORDER BY column1 DESC LIMIT 1"))]


def pages(c, query, page_size, level='ONE'):
    found, state = [], None
    while True:
        answer = c.query(query, page_size=page_size, paging_state=state, cl=level)
        found += answer.rows
        state = answer.paging_state
        if state is None:
            return found


def check_twins(c, what, level='ONE'):
    for question in QUESTIONS:
        for page_size in None, 1, 3:
            dropped, native = (pages(c, question.format(f'ks.{t}'), page_size, level)
                               for t in TWINS)
            assert dropped == native, (what, question, page_size)


def make_twins(c, factor=1):
    c.query(f"CREATE KEYSPACE ks WITH replication = "
            f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
    c.query('CREATE TABLE ks.dropped (k int PRIMARY KEY, a int, b int) WITH COMPACT STORAGE')
    c.query('CREATE TABLE ks.native (k int, column1 text, a int static, b int static, value blob, '
            'PRIMARY KEY (k, column1))')


def write_twins(c, rng, numbers, compact, level='ONE'):
    for number in numbers:
        statement = random_statement(rng, number, compact)
        for table in TWINS:
            c.query(statement.format(f'ks.{table}'), cl=level)


@pytest.mark.parametrize('seed', range(3))
@pytest.mark.long
def test_dropped_columns_are_static(make_node, seed):
    """Whatever part of the data lies in memtable, log and level, and whenever it was written."""
    rng = random.Random(seed)
    node = make_node('--shards', '2')
    node.start()
    c = node.connect()
    make_twins(c)
    write_twins(c, rng, range(0, 40), True)
    if rng.random() < 0.5:
        c.close()
        assert node.terminate() == 0
        node.start()
        c = node.connect()
        write_twins(c, rng, range(40, 60), True)
    c.query('ALTER TABLE ks.dropped DROP COMPACT STORAGE')
    check_twins(c, 'at once')
    for start in range(100, 340, 60):
        write_twins(c, rng, range(start, start + 60), False)
        check_twins(c, start)
        c.close()
        if start % 120 == 100:
            node.terminate()
        else:
            node.kill()
        node.start()
        c = node.connect()
        check_twins(c, f'{start}, started again')


@pytest.mark.parametrize('by', ['reads', 'repair'])
@pytest.mark.slow
def test_replicas_agree_about_dropped_columns(make_cluster, by):
    """A replica that was away gets what it missed."""
    rng = random.Random(7)
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false',
                           'auto_repair.enabled=false')
    first, _, third = cluster.nodes
    c = cluster.wire(first)
    make_twins(c, 3)
    cluster.agree()
    write_twins(c, rng, range(0, 40), True, 'ALL')
    c.query('ALTER TABLE ks.dropped DROP COMPACT STORAGE')
    cluster.agree()
    write_twins(c, rng, range(40, 100), False, 'ALL')
    cluster.expected_dead |= {third}
    cluster.kill(third)
    write_twins(c, rng, range(100, 160), False, 'QUORUM')
    check_twins(c, 'one is away', 'QUORUM')
    cluster.start(third)
    clusters.eventually(lambda: c.query('SELECT * FROM ks.native', cl='ALL'), 30, 'all replicas')
    if by == 'repair':
        done = admin.Admin(first, cluster.directory / first / 'data').repair('ks')
        assert done['state'] == 'completed', done
    else:
        check_twins(c, 'all are there', 'ALL')
    check_twins(cluster.wire(third), 'what the third has by itself')


def test_a_snapshot_from_before_is_taken_back(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    make_twins(c)
    c.query('CREATE TABLE ks.keys (k int, c int, d text, PRIMARY KEY (k, c, d)) WITH COMPACT '
            'STORAGE')
    write_twins(c, random.Random(1), range(40), True)
    c.query('INSERT INTO ks.keys (k, c) VALUES (1, 1)')
    nodetool(node, 'snapshot', '-t', 'compact', 'ks')
    c.query('ALTER TABLE ks.dropped DROP COMPACT STORAGE')
    for table in 'dropped', 'keys':
        c.query(f'TRUNCATE ks.{table}')
        assert rows(c, f'SELECT * FROM ks.{table}') == []
    nodetool(node, 'restoresnapshot', '-t', 'compact')
    check_twins(c, 'restored')
    assert rows(c, 'SELECT * FROM ks.keys') == [(1, 1, None)]


def test_copy_leaves_hidden_columns_out(server, keyspace, tmp_path):
    c = server.connect()
    c.query(f'CREATE TABLE {keyspace}.flat (k int PRIMARY KEY, a int, b int) WITH COMPACT STORAGE')
    c.query(f'CREATE TABLE {keyspace}.keys (k int, c int, d int, PRIMARY KEY (k, c, d)) WITH '
            f'COMPACT STORAGE')
    c.query(f'INSERT INTO {keyspace}.flat (k, a) VALUES (1, 2)')
    c.query(f'INSERT INTO {keyspace}.keys (k, c, d) VALUES (1, 2, 3)')
    for table, line in ('flat', '1,2,'), ('keys', '1,2,3'):
        file, before = tmp_path / table, rows(c, f'SELECT * FROM {keyspace}.{table}')
        subprocess.run([ours_path(), server.host, str(server.port), '-e',
                        f"COPY {keyspace}.{table} TO '{file}'; TRUNCATE {keyspace}.{table}; "
                        f"COPY {keyspace}.{table} FROM '{file}'"], check=True, cwd=tmp_path,
                        timeout=60)
        assert file.read_text().split() == [line]
        assert rows(c, f'SELECT * FROM {keyspace}.{table}') == before
