"""A backup does not read rows that have not changed, and never mistakes changed ones for them."""

import itertools
import json
import re
import secrets
import time

import pytest
from cassandra.concurrent import execute_concurrent_with_args

import clusters
from test_backup import digest, load, nodetool
from test_backup_s3 import LOCATION, make, mock, own_environment  # noqa: F401
from test_backup_trust import flip, one  # noqa: F401

pytestmark = pytest.mark.timeout(600)
copies = (f'ks.copy{i}' for i in itertools.count())


def unread(node, location, *words):
    """Takes a backup, and returns the part of its bytes that it has not read."""
    said = nodetool(node, 'backup', *words, str(location))
    found = re.search(r'(\d+) bytes have not changed', said)
    return int(found[1]) / int(re.search(r'(\d+) bytes;', said)[1]) if found else 0


def check_restore(node, session, location, *words, read=digest):
    copy = next(copies)
    nodetool(node, 'restorebackup', *words, '--into', copy, str(location), 'ks.t')
    assert read(session, copy) == read(session, 'ks.t')
    session.execute(f'DROP TABLE {copy}')


def everything(session, table):
    return sorted(hash(repr(row)) for row in session.execute(f'SELECT * FROM {table}'))


def test_each_change_is_found(one, tmp_path):  # noqa: F811
    node, session = one
    load(session, 'ks.t', 5)
    assert unread(node, tmp_path) == 0
    for change in ('INSERT INTO ks.t (k, v) VALUES (-1, 0x01)',
                   'INSERT INTO ks.t (k, v) VALUES (-2, 0x01) USING TTL 5000',
                   'DELETE FROM ks.t WHERE k = 1', 'DELETE v FROM ks.t WHERE k = 2',
                   'UPDATE ks.t SET v = 0x02 WHERE k = 3 IF EXISTS'):
        session.execute(change)
        assert unread(node, tmp_path) == 0, change
        assert unread(node, tmp_path) == 1, change
    check_restore(node, session, tmp_path, read=everything)
    session.execute('TRUNCATE ks.t')
    assert ' 0 rows' in nodetool(node, 'backup', str(tmp_path))


def test_dropped_columns_and_expiry(one, tmp_path):  # noqa: F811
    node, session = one
    load(session, 'ks.t', 5)
    assert unread(node, tmp_path) == 0
    session.execute('ALTER TABLE ks.t ADD w int')
    assert unread(node, tmp_path) == 1
    session.execute('INSERT INTO ks.t (k, w) VALUES (-1, 1) USING TTL 3')
    unread(node, tmp_path)
    clusters.eventually(lambda: not list(session.execute('SELECT k FROM ks.t WHERE k = -1')))
    assert ' 200 rows' in nodetool(node, 'backup', str(tmp_path))
    assert unread(node, tmp_path) == 1
    session.execute('UPDATE ks.t SET w = 1 WHERE k = 1')
    unread(node, tmp_path)
    session.execute('ALTER TABLE ks.t DROP w')
    session.execute('ALTER TABLE ks.t ADD w int')
    assert unread(node, tmp_path) == 0
    check_restore(node, session, tmp_path, read=everything)


def test_a_purged_deletion_is_found(one, tmp_path):  # noqa: F811
    node, session = one
    load(session, 'ks.t', 5)
    session.execute('ALTER TABLE ks.t WITH gc_grace_seconds = 0')
    unread(node, tmp_path)
    session.execute('DELETE FROM ks.t WHERE k = 1')
    deleted = time.time()
    clusters.eventually(lambda: time.time() > deleted + 2)
    nodetool(node, 'garbagecollect', 'ks')
    assert unread(node, tmp_path) == 0
    check_restore(node, session, tmp_path)


@pytest.mark.sanitized
def test_all_kinds_of_atoms_are_summed(one, tmp_path):  # noqa: F811
    node, session = one
    session.execute('CREATE TABLE ks.t (k int, c int, s int static, l list<int>, v blob, '
                    'PRIMARY KEY (k, c))')
    session.execute('CREATE TABLE ks.n (k blob PRIMARY KEY, n counter)')
    count = session.prepare('UPDATE ks.n SET n = n + 1 WHERE k = ?')
    for i in range(200):
        session.execute(count, [bytes([i // 2]) * 50_000])
    # The wide partition takes several chunks, which cut its range tombstone.
    session.execute('DELETE FROM ks.t WHERE k = 0')
    session.execute('DELETE FROM ks.t WHERE k = 0 AND c > 5')
    insert = session.prepare('INSERT INTO ks.t (k, c, s, l, v) VALUES (?, ?, 1, [1, 2], ?)')
    rows = [(0, c, bytes(100)) for c in range(4500)]
    rows += [(k, 0, bytes(50_000)) for k in range(1, 200)]
    execute_concurrent_with_args(session, insert, rows, 32)
    for k in range(1, 200, 3):
        session.execute(f'DELETE FROM ks.t WHERE k = {k}' + ' AND c = 0' * (k % 2))
    assert unread(node, tmp_path) == 0
    assert unread(node, tmp_path) == 1
    check_restore(node, session, tmp_path, read=everything)


def test_pieces_are_checked_and_kept(one, tmp_path):  # noqa: F811
    node, session = one
    load(session, 'ks.t', 5)
    unread(node, tmp_path, '-t', 'a')
    assert unread(node, tmp_path, '-t', 'b') == 1
    nodetool(node, 'clearbackup', '-t', 'a', str(tmp_path))
    assert unread(node, tmp_path, '-t', 'c') == 1

    [section] = json.loads((tmp_path / 'c/manifest.json').read_text())['tables'][0]['sections']
    piece = max(tmp_path.glob('pieces/*/*'), key=lambda p: p.stat().st_size)
    for lost in piece, next(tmp_path.glob(f'pieces/*/{section["list"]}')):
        lost.unlink()
        assert '; %d of ' % (lost == piece) in nodetool(node, 'backup', str(tmp_path))
        assert lost.exists()
    flip(piece, 100)
    assert sum(unread(node, tmp_path) for _ in range(12)) == 11
    nodetool(node, 'verifybackup', str(tmp_path))

    unread(node, tmp_path, '-t', 'last')
    nodetool(node, 'clearbackup', '-t', 'last', str(tmp_path))
    assert unread(node, tmp_path) == 0
    check_restore(node, session, tmp_path)


def test_a_stale_replica_hides_no_write(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'auto_repair.enabled=false')
    a, b, stale = cluster.nodes
    session = cluster.session(a)
    cluster.keyspace(session, 'ks')
    load(session, 'ks.t', 24)
    unread(a, tmp_path)
    assert unread(b, tmp_path) > 0.7
    cluster.stop(stale)
    for k in range(30):
        session.execute(clusters.statement(f'DELETE FROM ks.t WHERE k = {k}', 'QUORUM'))
    cluster.start(stale)
    cluster.stop(b)
    clusters.eventually(lambda: nodetool(stale, 'status').count('\nUN') == 2)
    assert unread(stale, tmp_path) == 0
    check_restore(a, session, tmp_path)


def test_encrypted_in_s3(make, mock, tmp_path):  # noqa: F811
    _, node, session = make(mock.url, megabytes=5)
    (tmp_path / 'key').write_text(secrets.token_hex(32))
    key = '--key-file', str(tmp_path / 'key')
    assert unread(node, LOCATION, *key) == 0
    assert unread(node, LOCATION, *key) == 1
    check_restore(node, session, LOCATION, *key)
