"""The full query log, and its replay by helenus-stress."""

import json
import struct
import subprocess
import time

import pytest

import admin
import clusters
import test_stress
from helenus import cqlwire
from test_snapshots import nodetool

SCHEMA = ("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy'}", 'USE ks',
          'CREATE TABLE t (k int PRIMARY KEY, v text)',
          'CREATE TABLE c (k int PRIMARY KEY, n counter)')
OPTION = '--full-query-logging-options.'
READ = 'SELECT key FROM system.local'


def number(n):
    return struct.pack('>i', n)


def with_schema(node):
    c = node.connect()
    for statement in SCHEMA:
        c.query(statement)
    return c


def records(directory):
    return [line.split('|') for file in sorted(directory.iterdir())
            for line in file.read_text('ascii').splitlines()]


def replay(node, *words, status=0):
    done = subprocess.run(test_stress.command(node, 'replay', *words), capture_output=True,
                          text=True, timeout=120)
    assert done.returncode == status, done.stderr
    return json.loads(done.stdout) if done.stdout else done.stderr


def test_a_replay_repeats_the_requests(make_node, tmp_path):
    source, target = make_node().start(), make_node().start()
    nodetool(source, 'enablefullquerylog', '--path', tmp_path / 'a')
    nodetool(target, 'enablefullquerylog', '--path', tmp_path / 'b')
    c = with_schema(source)
    insert = c.prepare('INSERT INTO t (k, v) VALUES (:k, :v)')
    c.query("INSERT INTO t (k, v)\nVALUES (0, 'a|b %7c \x1b é')", cl='QUORUM')
    for k, v in enumerate((b'x', b'', None, cqlwire.UNSET, b'y' * 300_000), 1):
        c.execute(insert, [number(k), v], timestamp=k)
    c.execute(insert, [b'named', number(6)], names=['v', 'k'])
    c.batch([(insert, [number(7), b'p']), ('DELETE FROM t WHERE k = ?', [number(1)])], cl='ALL')
    c.batch([('UPDATE c SET n = n + 2 WHERE k = 1', [])], kind=2)
    c.batch([], kind=1)
    c.query("UPDATE t SET v = 'no' WHERE k = 9 IF EXISTS", serial='LOCAL_SERIAL')
    c.query('ALTER TABLE t ADD w int')
    c.query('USE system')
    c.execute(insert, [number(8), b'prepared in ks'])
    c.query('SELECT v FROM t WHERE k = 0', keyspace='ks', now_in_seconds=1000)
    state = None
    while state := c.query('SELECT k FROM ks.t', page_size=3, paging_state=state).paging_state:
        pass
    nodetool(source, 'disablefullquerylog')
    c.query(READ)
    logged = records(tmp_path / 'a')
    assert [x[2] for x in logged[-3:]] == ['READ', 'NEXT_PAGE', 'NEXT_PAGE']
    assert logged[4][2:-1] == ['WRITE', 'ONE', '', '1', '-1', '-1', 'prepared', 'ks',
                               'INSERT INTO t (k, v) VALUES (:k, :v)', '0x00000001,0x78']

    failed = replay(target, tmp_path / 'a', '--max-errors', 3, status=1)
    assert (failed['skipped_ddl'], failed['errors'], failed['operations']) == (3, 3, 0)
    assert list(failed['errors_by_code']) == ['INVALID']
    assert replay(target, tmp_path / 'a', '--replay-ddl-statements')['operations'] == len(logged)
    assert [x[2:-1] for x in records(tmp_path / 'b')] == [x[2:-1] for x in logged]
    for query in ('SELECT k, v, writetime(v) FROM ks.t', 'SELECT * FROM ks.c'):
        assert target.connect().query(query).rows == c.query(query).rows != []
    # The replay ends although it adds to the log that it reads. That log has the two queries
    # above, and four schema changes.
    assert replay(target, tmp_path / 'b', '--unordered')['operations'] == len(logged) - 2


def test_logs_are_merged_by_time(make_node, tmp_path):
    nodes = [make_node().start() for _ in range(3)]
    sessions = [with_schema(node) for node in nodes]
    logs = [tmp_path / 'a', tmp_path / 'b']
    for node, log in zip(nodes, logs):
        nodetool(node, 'enablefullquerylog', '--path', log)
    for i in range(40):
        sessions[i % 2].query(f"UPDATE t SET v = '{i + 1}' WHERE k = 0 IF v = '{i}'")
    sessions[2].query("UPDATE t SET v = '0' WHERE k = 0")
    replay(nodes[2], *logs, '-c', 4)
    assert sessions[2].query("UPDATE t SET v = '' WHERE k = 0 IF v = '40'").rows[0][0] == b'\1'

    time.sleep(0.2)  # the pause is part of the recording
    sessions[0].query(READ)
    assert replay(nodes[2], logs[0], '--pace', 50)['elapsed_s'] >= 0.4
    assert replay(nodes[2], logs[0], '-n', 5)['operations'] == 5
    damaged = tmp_path / 'damaged'
    damaged.write_text('\n'.join(map('|'.join, records(logs[1]))).replace("'2'", "'7'")[:-3])
    result = replay(nodes[2], damaged, status=1)
    assert (result['operations'], result['damaged_lines']) == (18, 2)
    assert 'given twice' in replay(nodes[2], logs[0], logs[0], status=3)
    assert 'has no files' in replay(nodes[2], tmp_path, status=3)
    assert 'not for replay' in replay(nodes[2], logs[0], '--consistency', 'ALL', status=2)


def test_no_password_is_logged(make_node):
    node = make_node('--authenticator', 'PasswordAuthenticator', OPTION + 'log-dir', 'fql').start()
    nodetool(node, 'enablefullquerylog')
    c = node.connect(login=('cassandra', 'cassandra'))
    c.query("/* SELECT */ CREATE ROLE a WITH PASSWORD = 'secret'")
    c.execute(c.prepare("CREATE USER u WITH PASSWORD $$secret$$"))
    hashed = b'$2a$04$' + b'e' * 53
    c.query(f"CREATE ROLE b WITH HASHED PASSWORD = '{hashed.decode()}'")
    c.query('SELECT role FROM system_auth.roles WHERE salted_hash = ? ALLOW FILTERING', [hashed])
    for text, values in (("CREATE ROLE c WITH PASWORD = 'secret'", []),
                         ('ALTER ROLE a WITH PASSWORD = ?', [b'secret']),
                         (READ + "; ALTER ROLE a WITH PASSWORD = 'secret'", []),
                         ("UPDATE system_auth.roles SET salted_hash = ? WHERE role = 'a'",
                          [hashed])):
        with pytest.raises(cqlwire.CqlError):
            c.query(text, values)
        with pytest.raises(cqlwire.CqlError):
            c.batch([(text, values)])
    c.query(READ)
    assert [x[10] for x in records(node.directory / 'fql')] == [READ]


def test_options_size_limit_and_reset(make_node, tmp_path):
    node, log = make_node().start(), tmp_path / 'log'
    enable = ('enablefullquerylog', '--path', log)
    nodetool(node, 'resetfullquerylog')
    assert 'log_dir' in nodetool(node, 'enablefullquerylog', status=1)
    for *words, said in (('--path', 'here', 'absolute'), ('--path', log / 'a/b', 'No such file'),
                         ('--roll-cycle', 'WEEKLY', 'HOURLY'), ('--blocking', 'x', 'true or false'),
                         ('--max-log-size', '0', 'max-log-size'),
                         ('--archive-command', 'true', 'allow_nodetool_archive_command')):
        assert said in nodetool(node, *enable, *words, status=1)
    nodetool(node, *enable, '--max-log-size', '8000', '--roll-cycle', 'DAILY')
    assert 'already' in nodetool(node, *enable, status=1)
    assert nodetool(node, 'getfullquerylog').split()[:11] == (
        f'enabled true log_dir {log} archive_command roll_cycle DAILY block true '
        'max_log_size 8000').split()
    others = {log / name for name in ('notes', 'queries-mine.log', 'audit-20200101.log',
                                      'queries-20200101-000000.000000.log.gz')}
    for file in others:
        file.touch()
    c = node.connect()
    for i in range(1, 301):
        c.query(f'{READ} LIMIT {i}')
    own = [file.stat() for file in set(log.iterdir()) - others]
    assert 5000 < sum(s.st_size for s in own) < 8200
    assert {s.st_mode & 0o777 for s in own} == {0o600}
    assert records(log)[-1][10].endswith('LIMIT 300')
    nodetool(node, 'resetfullquerylog')
    c.query(READ)
    assert set(log.iterdir()) == others


@pytest.mark.parametrize('blocking', ['true', 'false'])
def test_a_full_queue(make_node, tmp_path, blocking):
    node, log = make_node().start(), tmp_path / 'log'
    c = node.connect(4)
    nodetool(node, 'enablefullquerylog', '--path', log, '--max-queue-weight', '1', '--blocking',
             blocking)
    body = cqlwire.long_string(READ) + c.params('ONE')
    c.sock.sendall(b''.join(cqlwire.envelope(4, cqlwire.OP['QUERY'], body, i) for i in range(100)))
    for _ in range(100):
        c.receive()
    lost = admin.Admin(node.host, node.directory, node.admin_port).get('getfullquerylog')['lost']
    assert len(records(log)) + lost == 100 and (lost == 0) == (blocking == 'true')


@pytest.mark.slow
def test_the_last_file_is_archived(make_node, tmp_path):
    node = make_node(OPTION + 'allow-nodetool-archive-command', 'true').start()
    log, kept = tmp_path / 'log', tmp_path / 'kept'
    kept.mkdir()
    nodetool(node, 'enablefullquerylog', '--path', log, '--archive-command', f'mv %path {kept}')
    node.connect().query(READ)
    nodetool(node, 'disablefullquerylog')
    clusters.eventually(lambda: not list(log.iterdir()), 60)
    assert [x[10] for x in records(kept)] == [READ]
