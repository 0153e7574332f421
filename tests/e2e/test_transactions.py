"""Transactions as users meet them, and tables with a transactional_mode. What each statement
answers is in tests/golden/cassandra6; here is what Cassandra is silent on or does otherwise."""

import re
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from cassandra import InvalidRequest, Unauthorized, Unavailable
from cassandra.protocol import ConfigurationException
from cassandra.query import BatchStatement, BatchType

import test_audit
from clusters import eventually, statement
from pages import MANUAL, block, blocks, follow_cqlsh
from test_access import closed, connect

from cqlwire import CqlError  # isort: skip (helenus puts it on the path)

pytestmark = pytest.mark.sanitized

FULL = "WITH transactional_mode = 'full'"


def txn(body):
    return f'BEGIN TRANSACTION {body} COMMIT TRANSACTION'


def rows(session, text, *values):
    return [tuple(r) for r in session.execute(text, values)]


def refused(session, says, text, kind=InvalidRequest):
    with pytest.raises(kind, match=re.escape(says)):
        session.execute(text)


@pytest.fixture
def tables(cql):
    cql.execute(f'CREATE TABLE a (k int PRIMARY KEY, n int, m map<text, int>) {FULL}')
    cql.execute('CREATE TABLE r (k int, c int, s int STATIC, v int, PRIMARY KEY (k, c)) '
                "WITH transactional_mode = 'mixed_reads'")
    return cql


def test_the_option(cql):
    def described():
        return cql.execute('DESCRIBE TABLE t').one().create_statement
    cql.execute(f'CREATE TABLE t (k int PRIMARY KEY, v int) {FULL}')
    text = described()
    assert "transactional_mode = 'full'" in text and 'extensions = {}' in text
    cql.execute('DROP TABLE t')
    cql.execute(text)
    assert described() == text
    read = cql.prepare(txn('SELECT v FROM t WHERE k = ?;'))
    assert rows(cql, read, 1) == []
    cql.execute("ALTER TABLE t WITH transactional_mode = 'off'")
    assert 'transactional' not in described()
    refused(cql, 'disabled on table', read.bind([1]))
    refused(cql, "only 'off', 'mixed_reads' and 'full'",
            "ALTER TABLE t WITH transactional_mode = 'often'", ConfigurationException)
    for what, rest in (('Counters', 'counter) WITH'), ('Siblings', "int) WITH siblings = 'v' AND"),
                       ('Sloppy quorums', 'int) WITH sloppy_quorum = true AND')):
        refused(cql, f'{what} are not supported with Accord',
                f"CREATE TABLE u (k int PRIMARY KEY, v {rest} transactional_mode = 'full'")
    with pytest.raises((InvalidRequest, Unauthorized)):
        cql.execute(f'ALTER TABLE system_traces.events {FULL}')


def test_what_cassandra_fails_at(tables):
    cql = tables
    cql.execute("INSERT INTO a (k, n, m) VALUES (1, 5, {'x': 7})")
    cql.execute('INSERT INTO r (k, s) VALUES (1, 3)')
    let = 'LET x = (SELECT * FROM a WHERE k = 1);'
    for test in ('x.n = null', 'x.n != null', "x.m['y'] != 1", 'x.n < null'):
        cql.execute(txn(f'{let} IF {test} THEN DELETE FROM a WHERE k = 1; END IF'))
    element = cql.prepare(txn(f'{let} SELECT x.m[?] AS e; IF x.m[?] = 7 THEN '
                              'UPDATE a SET n = n + x.n WHERE k = 1; END IF'))
    assert cql.execute(element, ['x', 'x']).one().e == 7
    refused(cql, 'Invalid null value for map element access', element.bind([None, 'x']))
    cql.execute(txn('LET y = (SELECT s FROM r WHERE k = 1 LIMIT 1); IF y.s = 3 THEN '
                    'UPDATE r SET s += 1 WHERE k = 1; UPDATE a SET n += 1 WHERE k IN (1, 2); END IF'))
    assert rows(cql, 'SELECT k, n FROM a') + rows(cql, 'SELECT s FROM r') == [(1, 11), (4,)]
    assert rows(cql, txn('SELECT * FROM a WHERE k IN ();')) == []
    refused(cql, 'USING of their own', txn('DELETE FROM a USING TIMEOUT 1s WHERE k = 1;'))
    refused(cql, 'can only name references', txn(f'{let} SELECT x.n + 1;'))


def test_limits(tables):
    cql = tables

    def lets(count, what='n FROM a WHERE k = 1'):
        return txn(''.join(f'LET x{i} = (SELECT {what});' for i in range(count)) + 'SELECT x0.k;')
    assert rows(cql, lets(1024, 'k FROM a WHERE k = 1')) == [(None,)]
    refused(cql, 'at most 1024 LETs', lets(1025))
    refused(cql, 'at most 65535 columns', lets(1024, 'k, ' * 63 + 'k FROM a WHERE k = 1'))
    cql.execute(cql.prepare('INSERT INTO a (k, m) VALUES (1, ?)'), [{'x' * 60000 + str(i): i
                                                                   for i in range(5)}])
    refused(cql, 'at most 64 MiB', lets(250, '* FROM a WHERE k = 1'))
    refused(cql, 'read at most 256 MiB', lets(1000, 'k FROM a WHERE k = 1'))


def test_time(tables):
    """A table's TTL holds, drivers' timestamps do not, and no clock hides a write."""
    cql = tables
    cql.execute('ALTER TABLE a WITH default_time_to_live = 1000')
    cql.cluster.timestamp_generator = lambda: 5
    cql.execute('INSERT INTO a (k, n) VALUES (1, 1)')
    cql.execute(txn('INSERT INTO a (k, n) VALUES (2, 1);'))
    for written, ttl in rows(cql, 'SELECT writetime(n), ttl(n) FROM a WHERE k IN (1, 2)'):
        assert abs(written / 1e6 - time.time()) < 600 and 0 < ttl <= 1000
    tomorrow = time.time_ns() // 1000 + 86400_000_000
    cql.execute(f'INSERT INTO r (k, c, v) VALUES (1, 1, 1) USING TIMESTAMP {tomorrow}')
    cql.execute('UPDATE r SET v = 2 WHERE k = 1 AND c = 1')
    assert rows(cql, 'SELECT v FROM r') == [(2,)]
    cql.execute('DELETE FROM r WHERE k = 1')
    assert rows(cql, 'SELECT v FROM r') == []


def test_no_addition_is_lost(tables):
    cql, row = tables, 'WHERE k = 1 AND c = 1'

    def batch(*updates):
        return f"BEGIN BATCH {''.join(f'UPDATE r SET {u};' for u in updates)} APPLY BATCH"
    cql.execute('INSERT INTO r (k, c, s, v) VALUES (1, 1, 100, 100)')
    for updates in [(f'v -= 30 {row} IF v >= 30', f'v += 30 {row} IF v >= 0'),
                    (f'v = 1 {row}', f'v += 30 {row} IF EXISTS'),
                    (f'v += 30 {row} IF EXISTS', f'v = null {row}'),
                    (f's -= 30, v = 1 {row} IF EXISTS', 's += 30 WHERE k = 1 IF s > 0')]:
        refused(cql, 'is updated twice', batch(*updates))
    cql.execute(batch(f'v += 1, s -= 1 {row} IF EXISTS', 'v = 5 WHERE k = 1 AND c = 2',
                      'v = 6 WHERE k = 1 AND c = 2'))
    assert rows(cql, 'SELECT s, v FROM r') == [(99, 101), (99, 6)]
    cql.execute(f'UPDATE r SET v -= 1, v -= 2 {row} IF EXISTS')
    cql.execute(txn(f'UPDATE r SET v -= 10, v -= 20 {row}; UPDATE r SET s += 1 WHERE k = 1;'))
    assert rows(cql, f'SELECT s, v FROM r {row}') == [(100, 68)]


def test_batches(tables):
    cql = tables
    cql.execute('CREATE TABLE plain (k int PRIMARY KEY, v int)')
    for kind in (BatchType.LOGGED, BatchType.UNLOGGED):
        batch = BatchStatement(kind)
        batch.add(cql.prepare('INSERT INTO a (k, n) VALUES (?, ?)'), (1, 1))
        batch.add('INSERT INTO a (k, n) VALUES (2, 2)')
        batch.add(f'INSERT INTO plain (k, v) VALUES ({kind.value}, 3)')
        assert cql.execute(batch).current_rows == []
    assert rows(cql, 'SELECT count(*) FROM plain') == [(2,)]

    def conditional(*items):
        return rows(cql, f'BEGIN BATCH {"; ".join(items)} APPLY BATCH')
    first, entry = 'UPDATE a SET n = 10 WHERE k = 1 IF n = 1', 'INSERT INTO r (k, c) VALUES (1, 1)'
    assert conditional(first, 'UPDATE a SET n = 20 WHERE k = 2 IF n = 0', entry) == [
        (False, 1, 1), (False, 2, 2)]
    assert conditional('DELETE FROM a WHERE k = 3 IF EXISTS',
                       f'{entry} IF NOT EXISTS') == [(False,)]
    assert rows(cql, 'SELECT * FROM r') == []
    assert conditional(first, 'UPDATE a SET n = 20 WHERE k = 2 IF n = 2', entry) == [(True,)]
    assert rows(cql, 'SELECT n FROM a WHERE k IN (1, 2)') == [(10,), (20,)]
    assert rows(cql, 'SELECT k, c FROM r') == [(1, 1)]
    refused(cql, 'cannot span multiple tables',
            f'BEGIN BATCH {first}; DELETE FROM plain WHERE k = 1 APPLY BATCH')
    refused(cql, 'at most 128 partitions', f'DELETE FROM a WHERE k IN {tuple(range(129))}')
    refused(cql, 'Batch too large', 'BEGIN BATCH ' + ''.join(
        f"UPDATE a SET m['{'x' * 30000}'] = 1 WHERE k = {k};" for k in (1, 2)) + 'APPLY BATCH')
    batch = BatchStatement()
    batch.add(txn('DELETE FROM a WHERE k = 1;'))
    refused(cql, 'Invalid statement in batch', batch)


@pytest.mark.parametrize('version', [3, 4, 5])
def test_prepared_ones_follow_their_tables(server, keyspace, version):
    c = server.connect(version)
    c.query(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY, v int) {FULL}')
    text = txn(f'SELECT * FROM {keyspace}.t WHERE k = ?; '
               f'INSERT INTO {keyspace}.t (k, v) VALUES (?, 7);')
    prepared, key = c.prepare(text), struct.pack('>i', 1)
    assert [column[2] for column in prepared.columns] == ['k', 'v']
    assert prepared.pk_indexes == ([1] if version > 3 else [])
    c.execute(prepared, [key, key])
    answer = c.execute(prepared, [key, key], skip_metadata=True)
    assert answer.no_metadata and answer.rows == [[key, struct.pack('>i', 7)]]
    c.query(f'ALTER TABLE {keyspace}.t ADD w int')
    with pytest.raises(CqlError, match='Unprepared'):
        c.execute(prepared, [key, key], skip_metadata=True)
    assert len(c.execute(c.prepare(text), [key, key]).rows[0]) == 3
    c.close()


def test_who_may_do_what(make_node):
    node = make_node(*test_audit.AUDITED, '--dynamic-data-masking-enabled',
                     '--audit-logging-options.included-keyspaces', 'k',
                     '--allow-filtering-enabled', 'false',
                     '--column-value-size-fail-threshold', '20B').start()
    root = connect(node)
    for name in 'kl':
        root.execute(f"CREATE KEYSPACE {name} WITH replication = "
                     "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    for text in (f'CREATE TABLE k.s (k int PRIMARY KEY, n int, pin text MASKED WITH DEFAULT) {FULL}',
                 f'CREATE TABLE l.t (k int PRIMARY KEY, v text) {FULL}',
                 "INSERT INTO k.s (k, n, pin) VALUES (1, 1, '1234')",
                 "CREATE ROLE anna WITH LOGIN = true AND PASSWORD = 'anna'"):
        root.execute(text)
    anna = connect(node, 'anna')
    let = 'LET x = (SELECT * FROM k.s WHERE k = 1);'
    shown = txn(f"{let} SELECT x.pin; IF x.n = 1 THEN UPDATE l.t SET v = 'a' WHERE k = 1; END IF")
    copied = txn(f'{let} UPDATE l.t SET v = x.pin WHERE k = 1;')
    refused(anna, 'no SELECT permission on <table k.s>', shown, Unauthorized)
    root.execute('GRANT SELECT ON k.s TO anna')
    refused(anna, 'no MODIFY permission on <table l.t>', shown, Unauthorized)
    root.execute('GRANT MODIFY ON l.t TO anna')
    assert rows(anna, shown) == rows(anna, txn('SELECT pin FROM k.s WHERE k = 1;')) == [('****',)]
    assert ('TRANSACTION', 'TRANSACTION', 'k', None, shown) in test_audit.seen(node, 'anna')
    for text in (copied, txn(f"{let} IF x.pin > '1' THEN DELETE FROM l.t WHERE k = 1; END IF")):
        refused(anna, 'no UNMASK permission on <table k.s>', text, Unauthorized)
    root.execute('GRANT UNMASK ON k.s TO anna')
    anna.execute(copied)
    assert rows(anna, shown) == [('1234',)]
    refused(anna, 'allow_filtering violated',
            txn('SELECT * FROM k.s WHERE k = 1 AND n = 1 ALLOW FILTERING;'))
    refused(anna, 'column_value_size violated', f"UPDATE l.t SET v = '{'x' * 21}' WHERE k = 1")
    refused(anna, 'column_value_size violated',
            anna.prepare(txn('UPDATE l.t SET v = ? WHERE k = 1;')).bind(['x' * 21]))
    closed(anna)
    closed(root)


def test_they_can_be_turned_off(make_node):
    c = make_node('--accord.enabled', 'false').start().connect()
    c.query("CREATE KEYSPACE k WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    c.query(f'CREATE TABLE k.t (k int PRIMARY KEY) {FULL}')
    c.query('INSERT INTO k.t (k) VALUES (1)')
    with pytest.raises(CqlError, match='See accord.enabled'):
        c.query(txn('DELETE FROM k.t WHERE k = 1;'))
    assert len(c.query('SELECT * FROM k.t').rows) == 1
    c.close()


def follow_the_page(cluster, tmp_path):
    """cqlsh shows what the page does, and its program moves money."""
    page = (MANUAL / 'transactions.md').read_text()
    for session in blocks(page, 'cqlsh> '):
        follow_cqlsh(session, cluster, tmp_path)
    program = block(page, 'from cassandra').replace("'127.0.2.1'", repr(cluster.of('eu-west')[0]))
    done = subprocess.run([sys.executable, '-c', program], capture_output=True, text=True,
                          timeout=60)
    assert done.stdout == block(page, 'moved'), done.stderr


@pytest.mark.slow
def test_two_datacenters(make_cluster, tmp_path):
    cluster = make_cluster({'us-east': 2, 'eu-west': 1})
    (first, second), far = cluster.of('us-east'), cluster.of('eu-west')[0]
    session = cluster.session(first)
    cluster.keyspace(session, 'bank')
    follow_the_page(cluster, tmp_path)

    def total(s):
        return sum(r.balance for r in s.execute(
            txn("SELECT balance FROM bank.accounts WHERE name IN ('ada', 'bob');")))

    def move(s, payer, payee):
        for _ in range(20):
            s.execute(txn(f"UPDATE bank.accounts SET balance -= 1 WHERE name = '{payer}'; "
                          f"UPDATE bank.accounts SET balance += 1 WHERE name = '{payee}';"))
            assert total(s) == 120
    with ThreadPoolExecutor() as pool:
        for done in [pool.submit(move, session, 'ada', 'bob'),
                     pool.submit(move, cluster.session(far), 'bob', 'ada')]:
            done.result()

    # `full` wants a majority whatever is asked for; `mixed_reads` obeys, but for its rounds.
    session.execute('CREATE TABLE bank.mixed (k int PRIMARY KEY) '
                    "WITH transactional_mode = 'mixed_reads'")
    cluster.agree()
    cluster.kill(far)
    cluster.sees(first, 'bank.mixed')
    session.execute(statement("UPDATE bank.accounts SET balance = 1 WHERE name = 'cy'", 'ALL'))
    assert total(session) == 120
    refused(session, 'ALL', statement('INSERT INTO bank.mixed (k) VALUES (1)', 'ALL'), Unavailable)
    cluster.kill(second)
    cluster.sees(first, 'bank.mixed')
    assert rows(session, 'SELECT * FROM bank.mixed WHERE k = 1') == []
    for text, level in (('INSERT INTO bank.mixed (k) VALUES (1)', 'SERIAL'),
                        ("SELECT * FROM bank.accounts WHERE name = 'ada'", 'SERIAL'),
                        ('SELECT * FROM bank.accounts', 'QUORUM'),
                        (txn('SELECT * FROM bank.mixed WHERE k = 1;'), 'SERIAL')):
        refused(session, f"'consistency': '{level}'", text, Unavailable)
    cluster.start(second)
    assert eventually(lambda: total(session)) == 120


@pytest.mark.long
def test_what_a_late_one_is_told(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'cas_contention_timeout=300ms', 'read_request_timeout=1s')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'k')
    session.execute("CREATE TABLE k.t (k int PRIMARY KEY) WITH transactional_mode = 'mixed_reads'")
    both = 'DELETE FROM k.t WHERE k = 1; DELETE FROM k.t WHERE k = 2;'
    session.execute(txn(both))
    cluster.agree()
    c = cluster.wire(cluster.nodes[0])

    def told(text, level='ONE'):
        with pytest.raises(CqlError) as e:
            c.query(text, cl=level)
        return str(e.value).split(':')[0], dict(e.value.fields).get('write_type')
    cluster.pause(cluster.nodes[2])
    assert told(txn(both), 'ALL') == ('WriteTimeout', 'SIMPLE')
    assert told(f'BEGIN BATCH {both} APPLY BATCH', 'ALL') == ('WriteTimeout', 'BATCH')
    cluster.resume(cluster.nodes[2])
    eventually(lambda: c.query(txn(both), cl='ALL'))
    cluster.pause(*cluster.nodes[1:])
    assert told(txn(both)) == ('WriteTimeout', 'CAS')
    assert told(f'BEGIN BATCH {both} APPLY BATCH') == ('WriteTimeout', 'BATCH_LOG')
    assert told(txn('SELECT * FROM k.t WHERE k IN (1, 2);')) == ('ReadTimeout', None)
    cluster.resume()
    c.close()
