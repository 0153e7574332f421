"""helenus-migrate copies from a running Cassandra 3.11, which has no DESCRIBE and speaks version 4
of the protocol at most. It needs Maven, and the Java 8 of tools/setup --tier long."""

import shutil

import pytest

from sstables import record, record_old
from sstables.importing import run
from test_migrate_changes import check_every_pair_of_writes

# An address that no other test uses.
NODE = 211


@pytest.fixture
def cassandra(tmp_path):
    if not (record.ROOT / 'build/java8/bin/java').exists() or not shutil.which('mvn'):
        pytest.skip('needs Java 8 and Maven')
    source = record.Cassandra(tmp_path / 'cassandra', 'me', NODE, release='3.11.17')
    source.env['HEAP'] = '512M'
    try:
        source.run('up')
        yield source
    finally:
        source.run('down')


@pytest.mark.long
def test_copy_from_cassandra_3_11(cassandra, make_node, tmp_path):
    source = record_old.connect(cassandra, 'me')
    # Left out: cells that expire during the test, and rows that lack a clustering value.
    for statement in (s for turn in range(3) for s in record_old.statements(turn, 'me')):
        if 'TTL 1 ' not in statement + ' ' and 'dense (k, a, v)' not in statement:
            source.query(statement)
    source.query('CREATE FUNCTION plus (a int, "B" int) RETURNS NULL ON NULL INPUT RETURNS int '
                 "LANGUAGE java AS 'return a + 1 /* it''s */;'")
    source.query('CREATE AGGREGATE tally (int) SFUNC plus STYPE int INITCOND 0')
    node = make_node('--materialized-views-enabled', 'true',
                     '--user-defined-functions-enabled', 'true').start()

    ends = '--state', tmp_path / 'state', cassandra.host, f'{node.host}:{node.port}'

    def copy(*words):
        return run('helenus-migrate', '--allow-changed-expiry', *words, *ends)

    assert 'the TTL of its collections' in run('helenus-migrate', *ends, status=1)
    assert 'read_repair_chance are left out' in copy()
    target = node.connect()
    target.query('USE me')
    assert record_old.all_rows(target, 'me') == record_old.all_rows(source, 'me')
    for query in ('SELECT k, writetime(z), writetime(l) FROM typed', 'SELECT tally(x) FROM thin',
                  'SELECT * FROM by_v', 'SELECT p, a, b FROM churn WHERE v = 1',
                  'SELECT table_name, comment, gc_grace_seconds, flags FROM system_schema.tables '
                  "WHERE keyspace_name = 'me'"):
        assert target.query(query).rows == source.query(query).rows != [], query

    source.query('DELETE FROM thin WHERE k = 0')
    source.query('UPDATE thin_n SET a = a - 3 WHERE k = 0')
    source.query("UPDATE untyped SET zs = {2, 3}, z = 9 WHERE k = 1")
    copy('--mirror')
    assert record_old.all_rows(target, 'me') == record_old.all_rows(source, 'me')
    copy('--verify')


@pytest.mark.long
def test_the_last_run_keeps_the_collections_of_the_targets_clients(cassandra, make_node, tmp_path):
    source = record_old.connect(cassandra, 'me')
    source.query('CREATE TABLE t (k int PRIMARY KEY, v int, l list<int>, s set<int>, '
                 'm map<int, int>, f frozen<list<int>>)')
    for k in range(6):
        source.query(f'INSERT INTO t (k, v, l, s, m, f) VALUES ({k}, 0, [1, 2], {{1, 2}}, '
                     '{1: 1, 2: 2}, [1])')
    node = make_node().start()

    def copy(*words, state='state', status=0):
        return run('helenus-migrate', '--state', tmp_path / state, '--allow-changed-expiry', *words,
                   cassandra.host, f'{node.host}:{node.port}', status=status)

    def rows(server):
        found = server.query('SELECT k, v, l, s, m, f FROM me.t').rows
        return {int.from_bytes(row[0], 'big'): row for row in found}

    assert 'no earlier run' not in copy()
    target = node.connect()
    change = 'UPDATE me.t SET l = l + [{0}], s = s + {{{0}}}, m[1] = {0}, f = [{0}] WHERE k = {1}'
    source.query(change.format(3, 0))
    copy()
    assert rows(target) == rows(source)
    source.query('DELETE FROM t WHERE k = 5')
    copy('--mirror')
    assert rows(target) == rows(source)

    # Some clients have switched, and others still write to the source.
    target.query(change.format(4, 1))
    target.query('DELETE FROM me.t WHERE k = 2')
    target.query('UPDATE me.t SET l = null, s = s - {1}, m = {7: 7}, f = null WHERE k = 3')
    source.query(change.format(5, 4))
    source.query('INSERT INTO t (k, l) VALUES (5, [5])')
    expected = rows(target) | {k: rows(source)[k] for k in (4, 5)}
    assert 'no earlier run' not in copy()
    assert rows(target) == expected
    assert 'me.t k = 2: ' in copy(state='lost', status=1)
    assert rows(target) == expected
    source.query('DROP TABLE t')
    check_every_pair_of_writes(source, target, copy)
