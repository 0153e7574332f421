"""How keys were written is kept where equal values can be written in several ways: 1.50 comes
back as 1.50. Of two that wrote one row the newer shows, on every replica, whatever order they came
in."""

import decimal
import json
import random
import struct
import subprocess

import pytest

import admin
import clusters
from test_copy import ours_path
from test_old_directory import DIRECTORIES, differences, extracted
from test_snapshots import nodetool

OLD = DIRECTORIES[0].parent / 'keys-v1.tar.gz'


def digits(value):
    """A decimal's bytes as text, with the zeros that it has."""
    scale, = struct.unpack('>i', value[:4])
    return str(decimal.Decimal(int.from_bytes(value[4:], 'big', signed=True)).scaleb(-scale))


def elements(value):
    """Those of a set<decimal>."""
    count, at, found = int.from_bytes(value[:4], 'big'), 4, []
    for _ in range(count):
        n = int.from_bytes(value[at:at + 4], 'big')
        found.append(digits(value[at + 4:at + 4 + n]))
        at += 4 + n
    return found


def shown(c, query='SELECT c, s FROM {} WHERE k = 0', table='ks.t'):
    return [(digits(row[0]), elements(row[1]) if row[1] else None)
            for row in c.query(query.format(table)).rows]


@pytest.fixture
def own(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c decimal, v int, w int, s set<decimal>, PRIMARY KEY (k, '
            'c))')
    return node, c


@pytest.mark.slow
def test_the_newest_shows(own):
    _, c = own

    def insert(text, timestamp, more=''):
        c.query(f'INSERT INTO ks.t (k, c, v) VALUES (0, {text}, 1) USING TIMESTAMP {timestamp} '
                f'{more}')
        return shown(c)[0][0]
    assert insert('1.50', 10) == '1.50'
    assert insert('1.500', 20) == '1.500'
    assert insert('1.50000', 15) == '1.500'
    assert insert('1.5', 30) == '1.5'
    c.query('UPDATE ks.t USING TIMESTAMP 40 SET w = 1 WHERE k = 0 AND c = 1.5000')
    assert shown(c) == [('1.5000', None)]
    # What it was written with goes with it.
    c.query('DELETE w FROM ks.t USING TIMESTAMP 50 WHERE k = 0 AND c = 1.5')
    assert shown(c) == [('1.5', None)]
    # Expiry is in whole seconds, so a TTL of 1 may end before the row is read back.
    assert insert('1.50', 60, 'AND TTL 4') == '1.50'
    clusters.eventually(lambda: shown(c) == [], 10, 'the end of the row')
    # What outlives it shows again.
    insert('2.0', 10)
    c.query('UPDATE ks.t USING TIMESTAMP 70 AND TTL 1 SET w = 1 WHERE k = 0 AND c = 2.00')
    assert shown(c) in ([('2.00', None)], [('2.0', None)])
    clusters.eventually(lambda: shown(c) == [('2.0', None)], 10, 'the end of the cell')
    c.query('DELETE FROM ks.t USING TIMESTAMP 80 WHERE k = 0 AND c = 2')
    assert shown(c) == []
    assert insert('2', 90) == '2'


def test_it_is_kept(own, tmp_path):
    """By the log, flushes, compaction, snapshots, and COPY."""
    node, c = own
    keys = ['-10', '0.00', '1.50', '2', '1E+3']
    for i, key in enumerate(keys):
        c.query(f'INSERT INTO ks.t (k, c, v, s) VALUES (0, {key}, {i}, {{{key}, 7.0}})')
    wanted = shown(c)
    assert [key for key, _ in wanted] == keys
    assert all(set(s) == {key, '7.0'} for key, s in wanted)
    node.kill()
    node.start()
    c = node.connect()
    assert shown(c) == wanted
    nodetool(node, 'flush')
    nodetool(node, 'compact')
    assert shown(c) == wanted
    c.query('UPDATE ks.t SET w = 1 WHERE k = 0 AND c = 1.500')
    nodetool(node, 'snapshot', '-t', 'one')
    wanted = shown(c)
    assert [key for key, _ in wanted] == ['-10', '0.00', '1.500', '2', '1E+3']
    c.query('TRUNCATE ks.t')
    nodetool(node, 'restoresnapshot', '-t', 'one')
    assert shown(c) == wanted
    file = tmp_path / 'rows.csv'
    subprocess.run([ours_path(), node.host, str(node.port), '-e',
                    f"COPY ks.t TO '{file}'; TRUNCATE ks.t; COPY ks.t FROM '{file}'"], check=True,
                   cwd=tmp_path, timeout=60)
    assert shown(c) == wanted
    # Whoever pages by one row meets each once.
    rows, state = [], None
    while True:
        answer = c.query('SELECT c FROM ks.t WHERE k = 0', page_size=1, paging_state=state)
        rows += [digits(row[0]) for row in answer.rows]
        state = answer.paging_state
        if state is None:
            break
    assert rows == [key for key, _ in wanted]


def test_a_view_shows_what_its_table_does(make_node):
    """Also where a clustering column is the view's partition key, which compares by value there."""
    node = make_node('--materialized-views-enabled', 'true')
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c decimal, v int, s set<decimal>, PRIMARY KEY (k, c))')
    c.query('CREATE MATERIALIZED VIEW ks.by_c AS SELECT * FROM ks.t WHERE k IS NOT NULL AND c IS '
            'NOT NULL AND v IS NOT NULL PRIMARY KEY (c, v, k)')
    for k, key in enumerate(['1.50', '10', '1.5', '1.500']):
        c.query(f'INSERT INTO ks.t (k, c, v, s) VALUES ({k}, {key}, {k}, {{{key}}})')
    c.query('UPDATE ks.t SET s = s + {2.0} WHERE k = 2 AND c = 1.50000')
    for restart in False, True:
        if restart:
            assert node.terminate() == 0
            node.start()
            c = node.connect()
        for asked in '1.5', '1.50', '1.50000':
            assert shown(c, f'SELECT c, s FROM {{}} WHERE c = {asked}', 'ks.by_c') == [
                ('1.50', ['1.50']), ('1.50000', ['1.5', '2.0']), ('1.500', ['1.500'])]
        assert shown(c, 'SELECT c, s FROM {} WHERE c IN (10.0, 1E+1)', 'ks.by_c') == [
            ('10', ['10'])]
        assert len(shown(c, 'SELECT c, s FROM {}', 'ks.by_c')) == 4
        # A partition has one token, however its rows are written.
        tokens = {row[0] for row in c.query('SELECT token(c) FROM ks.by_c WHERE c = 1.5').rows}
        assert len(tokens) == 1
        assert len(shown(c, 'SELECT c, s FROM {} WHERE token(c) = token(1.500)', 'ks.by_c')) == 3


def test_an_old_directory_goes_on(make_node, tmp_path):
    """What was lost is lost; what is written shows as it was written."""
    extracted(OLD, tmp_path)
    node = make_node('--cluster-name', 'recorded', directory_of_node=tmp_path / 'data')
    node.start()
    c = node.connect()
    answers = json.loads((tmp_path / 'answers.json').read_text())
    assert sum(len(a['rows']) for a in answers) == 20
    assert not differences(c, answers)
    lost = ['-7', '0', '1.5', '2.25', '1E+1']
    for k in 0, 1:
        assert [key for key, _ in shown(c, f'SELECT c, s FROM {{}} WHERE k = {k}',
                                        'ks.keys')] == lost
    c.query('INSERT INTO ks.keys (k, c, s) VALUES (0, 1.50, {4.0})')
    c.query('UPDATE ks.keys SET v = 2 WHERE k = 0 AND c = 10.0')
    c.query('UPDATE ks.counts SET n = n + 1 WHERE k = 0 AND c = 0.00')
    wanted = ['-7', '0', '1.50', '2.25', '10.0']
    for restart in 'after a kill', 'after a flush', 'in the end':
        found = shown(c, table='ks.keys')
        assert [key for key, _ in found] == wanted, restart
        assert found[2] == ('1.50', ['4.0'])
        counts = c.query('SELECT c, n FROM ks.counts WHERE k = 0').rows
        assert [(digits(key), int.from_bytes(n, 'big')) for key, n in counts] == [
            ('-7', 1), ('0.00', 2), ('1.5', 1), ('2.25', 1), ('1E+1', 1)]
        if restart == 'after a kill':
            node.kill()
        else:
            assert node.terminate() == 0
        node.start()
        c = node.connect()


@pytest.mark.timeout(300)
@pytest.mark.parametrize('by', ['hints', 'repair', 'reads'])
@pytest.mark.long
def test_replicas_show_the_same(make_cluster, by):
    """Each of three replicas got its own writes first, of the same rows with other digits."""
    cluster = make_cluster({'dc1': 3}, 'dynamic_snitch=false', 'auto_repair.enabled=false',
                           f'hinted_handoff_enabled={str(by == "hints").lower()}')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int, c decimal, v int, s set<decimal>, PRIMARY KEY (k, '
                    "c)) WITH speculative_retry = 'NEVER'")
    cluster.agree()
    session.cluster.shutdown()
    r = random.Random(1)
    newest = {}
    for turn, node in enumerate(cluster.nodes):
        others = [n for n in cluster.nodes if n != node]
        cluster.kill(*others)
        c = cluster.wire(node)
        for c_value in range(20):
            timestamp = 1 + r.randrange(100) * 3 + turn
            text = f'{c_value}.' + '0' * (1 + turn) if r.randrange(4) else str(c_value)
            c.query(f'INSERT INTO ks.t (k, c, v, s) VALUES (0, {text}, {turn}, {{{text}}}) USING '
                    f'CONSISTENCY ONE AND TIMESTAMP {timestamp}')
            newest[c_value] = max(newest.get(c_value, (0, '')), (timestamp, text))
        c.close()
        cluster.start(*others)
        for n in cluster.nodes:
            cluster.sees(n, 'ks.t')
    wanted = [(text, [text]) for _, (_, text) in sorted(newest.items())]

    def all_show():
        found = []
        for node in cluster.nodes:
            c = cluster.wire(node)
            found.append(shown(c, 'SELECT c, s FROM {} WHERE k = 0 USING CONSISTENCY ONE'))
            c.close()
        return found
    if by == 'repair':
        assert all_show() != [wanted] * 3  # there is something to mend
        node = cluster.nodes[1]
        admin.Admin(node, cluster.directory / node / 'data').repair('ks', ['t'], incremental=False)
    elif by == 'reads':
        c = cluster.wire(cluster.nodes[0])
        c.query('SELECT * FROM ks.t WHERE k = 0', cl='ALL')
        c.close()
    clusters.eventually(lambda: all_show() == [wanted] * 3, 60, 'the same digits on all replicas')
