"""nodetool backup, restorebackup, clearbackup: a cluster's rows in a directory, and back into a
cluster of another size. See also test_backup_trust.py, test_backup_cluster.py and
test_backup_s3.py."""

import os
import pathlib
import random
import subprocess
import time
import zlib

import pytest
from cassandra import ConsistencyLevel
from cassandra.concurrent import execute_concurrent_with_args

import clusters
import helenus

pytestmark = pytest.mark.timeout(600)


def nodetool(address, *words, status=0):
    done = subprocess.run([str(helenus.binary().parent / 'nodetool'), '-h', address, *words],
                          capture_output=True, text=True, timeout=300)
    assert done.returncode == status, (words, done.returncode, done.stdout, done.stderr)
    return done.stdout + done.stderr


def begin_nodetool(address, *words):
    return subprocess.Popen([str(helenus.binary().parent / 'nodetool'), '-h', address, *words],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def pieces(directory):
    return {p.name for p in pathlib.Path(directory, 'pieces').glob('*/*') if not p.suffix}


def load(session, table, megabytes):
    """Creates a table of about so many pieces."""
    session.execute(f'CREATE TABLE {table} (k int PRIMARY KEY, v blob)')
    insert = session.prepare(f'INSERT INTO {table} (k, v) VALUES (?, ?)')
    insert.consistency_level = ConsistencyLevel.ALL
    noise = random.Random(1)
    execute_concurrent_with_args(
        session, insert, [(k, noise.randbytes(25_000)) for k in range(40 * megabytes)], 8)


def digest(session, table):
    rows = session.execute(
        clusters.statement(f'SELECT k, v, writetime(v) FROM {table}', 'QUORUM', fetch_size=100))
    return sorted((k, zlib.crc32(v), at) for k, v, at in rows)


def fill(cluster, session):
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TYPE ks.u (x int, y text)')
    session.execute('CREATE TABLE ks.t (k int, c int, v text, s text static, l list<int>, '
                    'm map<text, int>, u u, gone int, PRIMARY KEY (k, c))')
    session.execute('ALTER TABLE ks.t DROP gone')
    session.execute('ALTER TABLE ks.t ADD late text')
    session.execute('CREATE TABLE ks.n (k int PRIMARY KEY, n counter)')
    session.execute('CREATE TABLE ks.big (k int, c int, v blob, PRIMARY KEY (k, c))')
    cluster.agree()
    for i in range(200):
        session.execute('INSERT INTO ks.t (k, c, v, s, l, m, u, late) VALUES (%s, %s, %s, %s, '
                        "[1, 2, 3], {'a': 1}, {x: 1, y: 'z'}, 'late') USING TIMESTAMP 5",
                        (i // 10, i % 10, f'v{i}', 'x' * i))
        session.execute('UPDATE ks.n SET n = n + 1 WHERE k = %s', (i % 7,))
    # Nothing but its key. What was voted on it is no part of a backup.
    assert session.execute('INSERT INTO ks.t (k, c) VALUES (1000, 1) IF NOT EXISTS').was_applied
    session.execute("INSERT INTO ks.t (k, c, v) VALUES (1000, 2, 'ends') USING TTL 50000")
    session.execute('DELETE FROM ks.t WHERE k = 3 AND c = 3')
    for i in range(100):
        session.execute('DELETE FROM ks.t WHERE k = 2000 AND c = %s', (i,))
    # A partition that takes several pieces, and a value larger than one
    for i in range(24):
        session.execute('INSERT INTO ks.big (k, c, v) VALUES (1, %s, %s)',
                        (i, os.urandom(500_000)))
    session.execute('INSERT INTO ks.big (k, c, v) VALUES (2, 0, %s)', (os.urandom(2_000_000),))


def content(session):
    rows = [r for k in [*range(20), 1000]
            for r in session.execute('SELECT k, c, v, s, l, m, u, late, writetime(v) FROM ks.t '
                                     'WHERE k = %s', (k,))]
    return (sorted(map(repr, rows)), sorted(map(tuple, session.execute('SELECT * FROM ks.n'))),
            sorted((r.k, r.c, hash(r.v)) for r in session.execute('SELECT k, c, v FROM ks.big')))


@pytest.mark.long
def test_into_a_cluster_of_another_size(make_cluster, tmp_path):
    # A backup reads what it meets, however many tombstones that are.
    three = make_cluster({'dc1': 3}, 'tombstone_failure_threshold=80')
    session = three.session(three.nodes[0])
    fill(three, session)
    directory = str(tmp_path / 'backups')

    assert '0 of ' not in nodetool(three.nodes[0], 'backup', '-t', 'first', directory)
    first = pieces(directory)
    assert len(first) >= 4
    # Nothing has changed: nothing is written again, whichever node is asked, and wherever the rows
    # are.
    nodetool(three.nodes[0], 'flush')
    three.kill(three.nodes[2])
    three.start(three.nodes[2])
    assert '; 0 of ' in nodetool(three.nodes[1], 'backup', '-t', 'second', directory)
    session.execute("UPDATE ks.t SET v = 'changed' WHERE k = 5 AND c = 5")
    assert '; 1 of ' in nodetool(three.nodes[2], 'backup', '-t', 'third', directory, 'ks')
    assert len(pieces(directory) - first) == 1
    expected = content(session)

    one = make_cluster({'dc1': 1}, 'shards=3')
    assert 'Restored 3 tables' in nodetool(one.nodes[0], 'restorebackup', '-cl', 'ONE', directory)
    restored = one.session(one.nodes[0])
    assert content(restored) == expected
    assert restored.execute('SELECT ttl(v) FROM ks.t WHERE k = 1000 AND c = 2').one()[0] > 40000
    restored.execute('UPDATE ks.n SET n = n + 1000 WHERE k = 1')
    assert restored.execute('SELECT n FROM ks.n WHERE k = 1').one()[0] == 1029

    # What was written since is newer, and stays.
    session.execute('TRUNCATE ks.big')
    session.execute("UPDATE ks.t SET v = 'newer' WHERE k = 7 AND c = 7")
    nodetool(three.nodes[0], 'restorebackup', '-t', 'first', directory)
    now = content(session)
    assert now[1:] == expected[1:]
    assert session.execute('SELECT v FROM ks.t WHERE k = 7 AND c = 7').one()[0] == 'newer'

    assert '1 files' in nodetool(three.nodes[0], 'clearbackup', '-t', 'third', directory)
    assert pieces(directory) == first


@pytest.mark.slow
def test_a_row_beyond_one_write(make_cluster, tmp_path):
    """Many writes have made it larger than one may be."""
    cluster = make_cluster({'dc1': 1}, 'write_request_timeout=60s')
    node, directory = cluster.nodes[0], str(tmp_path / 'backups')
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, m map<int, blob>)')
    for i in range(18):
        session.execute('UPDATE ks.t SET m[%s] = %s WHERE k = 1', (i, bytes(1 << 20)))
    nodetool(node, 'backup', directory)
    session.execute('TRUNCATE ks.t')
    nodetool(node, 'restorebackup', '-cl', 'ONE', directory)
    assert len(session.execute('SELECT m FROM ks.t WHERE k = 1').one()[0]) == 18


def test_the_whole_schema_returns(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 1}, 'materialized_views_enabled=true',
                           'user_defined_functions_enabled=true')
    node = cluster.nodes[0]
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    for text in (
            'CREATE TABLE ks.t (k int PRIMARY KEY, v int, w text)',
            'CREATE INDEX by_v ON ks.t (v)',
            "CREATE CUSTOM INDEX by_w ON ks.t (w) USING 'StorageAttachedIndex'",
            'CREATE MATERIALIZED VIEW ks.views AS SELECT * FROM ks.t WHERE v IS NOT NULL '
            'AND k IS NOT NULL PRIMARY KEY (v, k)',
            'CREATE FUNCTION ks.plus (s int, a int) CALLED ON NULL INPUT RETURNS int '
            "LANGUAGE java AS 'return s + a;'",
            'CREATE AGGREGATE ks.total (int) SFUNC plus STYPE int INITCOND 0',
            'CREATE TABLE ks.flat (k int PRIMARY KEY, a int, b int) WITH COMPACT STORAGE',
            'CREATE TABLE ks.dense (k int, c int, v int, PRIMARY KEY (k, c)) WITH COMPACT STORAGE',
            'CREATE TABLE ks.keys (k int, c int, PRIMARY KEY (k, c)) WITH COMPACT STORAGE '
            'AND CLUSTERING ORDER BY (c DESC)',
            "INSERT INTO ks.t (k, v, w) VALUES (1, 2, 'x')",
            'INSERT INTO ks.flat (k, a) VALUES (1, 2)',
            'INSERT INTO ks.dense (k, c, v) VALUES (1, 2, 3)',
            'INSERT INTO ks.keys (k, c) VALUES (1, 2)'):
        session.execute(text)

    def everything():
        texts = [r.create_statement for r in session.execute('DESCRIBE KEYSPACE ks')]
        return texts, [tuple(session.execute(f'SELECT * FROM ks.{rows}').one()) for rows in (
            't', 't WHERE v = 2', "t WHERE w = 'x'", 'views', 'flat', 'dense', 'keys')]

    before = everything()
    nodetool(node, 'backup', str(tmp_path))
    nodetool(node, 'restorebackup', str(tmp_path))  # all of it is there
    session.execute('DROP KEYSPACE ks')
    assert 'Restored 4 tables' in nodetool(node, 'restorebackup', str(tmp_path))
    assert everything() == before


@pytest.mark.slow
def test_a_schema_that_changes_meanwhile(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 1})
    node = cluster.nodes[0]
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    for name in ('a', 'b', 'c'):
        session.execute(f'CREATE TABLE ks.{name} (k int PRIMARY KEY, v blob)')
        session.execute(f'INSERT INTO ks.{name} (k, v) VALUES (1, 0x01)')
    for k in range(60):
        session.execute('INSERT INTO ks.a (k, v) VALUES (%s, %s)', (k, os.urandom(1_000_000)))
    backup = begin_nodetool(node, 'backup', str(tmp_path))
    clusters.eventually(lambda: pieces(tmp_path))
    session.execute('DROP TABLE ks.c')
    session.execute('ALTER TABLE ks.b ADD late text')
    session.execute("INSERT INTO ks.b (k, late) VALUES (1, 'late')")
    assert backup.wait(300) == 0
    session.execute('DROP KEYSPACE ks')
    nodetool(node, 'restorebackup', str(tmp_path))
    assert session.execute('SELECT k, v FROM ks.b').one() == (1, b'\1')
    assert session.execute('SELECT count(*) FROM ks.a').one()[0] == 60


@pytest.mark.slow
def test_throughput_is_limited(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 1}, 'backup_throughput=1B/s')
    node, directory = cluster.nodes[0], str(tmp_path / 'backups')
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    for i in range(3):  # a piece each
        session.execute(f'CREATE TABLE ks.t{i} (k int PRIMARY KEY, v blob)')
        session.execute(f'INSERT INTO ks.t{i} (k, v) VALUES (1, %s)', (os.urandom(1 << 19),))

    def begin_backup(until_pieces):
        process = begin_nodetool(node, 'backup', '-t', 'slow', directory)
        deadline = time.monotonic() + 60
        while len(pieces(directory)) < until_pieces:
            assert time.monotonic() < deadline
            time.sleep(0.05)
        with pytest.raises(subprocess.TimeoutExpired):
            process.wait(0.5)
        return process

    # The second piece would wait for days: its backup is still at work, and can be interrupted.
    backup = begin_backup(1)
    assert len(pieces(directory)) == 1
    assert 'is running' in nodetool(node, 'clearbackup', '-t', 'slow', directory, status=1)
    backup.kill()
    backup.wait()
    clusters.eventually(lambda: 'No backup command' in nodetool(node, 'backupstatus'))
    # A new limit holds for a backup that waits.
    backup = begin_backup(1)
    nodetool(node, 'setbackupthroughput', '0')
    assert backup.wait(60) == 0

    for command in ('backup', 'restorebackup'):
        nodetool(node, 'setbackupthroughput', '1')
        began = time.monotonic()
        nodetool(node, command, '-cl', 'ONE', directory)
        assert time.monotonic() - began >= 1  # the third piece follows 1 MiB
    assert 'is running' not in nodetool(node, 'clearbackup', '-t', 'slow', directory)


def test_what_is_refused(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 1})
    node = cluster.nodes[0]
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute('INSERT INTO ks.t (k, v) VALUES (1, 1)')
    directory = tmp_path / 'backups'
    assert 'absolute path' in nodetool(node, 'backup', 'relative', status=1)
    assert 'Keyspace nosuch does not exist' in nodetool(node, 'backup', str(directory), 'nosuch',
                                                        status=1)
    assert "is a system keyspace" in nodetool(node, 'backup', str(directory), 'system_auth',
                                              status=1)
    assert 'is not a consistency level' in nodetool(node, 'backup', '-cl', 'SOME', str(directory),
                                                 status=1)
    assert 'there is no backup in' in nodetool(node, 'restorebackup', str(directory), status=1)
    nodetool(node, 'backup', '-t', 'a', str(directory))
    assert 'there is no keyspace typo in' in nodetool(node, 'restorebackup', str(directory), 'typo',
                                                      status=1)
    assert 'already exists' in nodetool(node, 'backup', '-t', 'a', str(directory), status=1)
    (piece,) = directory.glob('pieces/*/*')
    whole = piece.read_bytes()
    piece.write_bytes(whole[:-1] + bytes([whole[-1] ^ 7]))
    assert 'is damaged' in nodetool(node, 'restorebackup', str(directory), status=1)
    assert '1 of 1 files' in nodetool(node, 'backup', '-t', 'b', str(directory))
    assert 'Restored 1 tables' in nodetool(node, 'restorebackup', str(directory))
    manifest = directory / 'b' / 'manifest.json'
    manifest.write_text(manifest.read_text().replace('ks.t', '../../etc'))
    assert 'name one with -t' in nodetool(node, 'restorebackup', str(directory), status=1)
    assert clusters.eventually(lambda: session.execute('SELECT v FROM ks.t').one()[0] == 1)


@pytest.mark.slow
def test_files_that_hang_hold_up_nobody(make_cluster, tmp_path):
    """A pipe that nobody writes into takes as long to open as a file on a mount that hangs."""
    cluster = make_cluster({'dc1': 2})
    one, other = cluster.nodes
    nodetool(one, 'backup', '-t', 'whole', str(tmp_path))
    (tmp_path / 'hangs').mkdir()
    os.mkfifo(tmp_path / 'hangs/manifest.json')
    program = str(helenus.binary().parent / 'nodetool')
    waits = subprocess.Popen([program, '-h', one, 'backup', str(tmp_path)])
    try:
        # Longer than it takes the other node to miss this one
        end = time.monotonic() + 6
        while time.monotonic() < end:
            assert all(nodetool(n, 'status').count('\nUN ') == 2 for n in (one, other))
            time.sleep(0.2)
        assert waits.poll() is None
        said = nodetool(one, 'clearbackup', '-t', 'whole', str(tmp_path), status=1)
        assert 'backup or restore is running' in said
        with open(tmp_path / 'hangs/manifest.json', 'w'):
            pass
        assert waits.wait(60) == 0
    finally:
        waits.kill()
        waits.wait()
    # A node ends although files hang, for which it has a thread of its own.
    threads = pathlib.Path(f'/proc/{cluster.pid(one)}/task')
    before = len(list(threads.iterdir()))
    waits = subprocess.Popen([program, '-h', one, 'restorebackup', str(tmp_path)],
                             stderr=subprocess.DEVNULL)
    clusters.eventually(lambda: len(list(threads.iterdir())) > before, 20, 'a restore')
    cluster.stop()
    waits.wait(60)
