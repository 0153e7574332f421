"""Tables that log their changes, in ScyllaDB's layout: the option, the rows of each kind of write,
what its libraries ask for, who may read, tools. test_changes_long.py has the libraries."""

import concurrent.futures
import contextlib
import datetime
import json
import re
import subprocess
import time
import uuid

import pytest
from cassandra import ConsistencyLevel, InvalidRequest, Unauthorized
from cassandra.protocol import ConfigurationException
from cassandra.query import dict_factory
from cassandra.util import min_uuid_from_time, unix_time_from_uuid1, uuid_from_time

import access_cells
import helenus
from clusters import eventually, statement
from test_access import FEATURES, PASSWORDS, closed, connect
from test_backup import nodetool
from test_migrate import keyspace as make_keyspace, pair  # noqa: F401

pytestmark = pytest.mark.sanitized

ON = "cdc = {'enabled': true}"
LOG = 't_scylla_cdc_log'
(PRE, UPDATE, INSERT, DELETE, PARTITION, FROM, AFTER, THROUGH, UNTIL, POST) = range(10)
TIMES = "system_distributed.cdc_generation_timestamps WHERE key = 'timestamps'"
STREAMS = 'SELECT streams FROM system_distributed.cdc_streams_descriptions_v2 WHERE time = ?'


def rows(session, text, *values, level='ONE'):
    """As dictionaries: cdc$time is no name for a field of a tuple."""
    profile = session.execution_profile_clone_update(
        next(iter(session.cluster.profile_manager.profiles)), row_factory=dict_factory)
    query = session.prepare(text).bind(values) if values else statement(text)
    query.consistency_level = getattr(ConsistencyLevel, level)
    return list(session.execute(query, execution_profile=profile))


def told(session, write):
    """The rows that a write adds to the log: (operation, what is not null but for cdc$…)."""
    session.execute(f'TRUNCATE {LOG}')
    session.execute(write)
    found, number = [], 0
    for row in rows(session, f'SELECT * FROM {LOG}'):
        assert row.pop('cdc$batch_seq_no') == number
        number = 0 if row.pop('cdc$end_of_batch') else number + 1
        del row['cdc$stream_id'], row['cdc$time']
        found.append((row.pop('cdc$operation'),
                      {k.removeprefix('cdc$'): v for k, v in row.items() if v is not None}))
    assert number == 0
    return found


def test_delta_rows(cql):
    cql.execute('CREATE TYPE u (a int, b text, c int)')
    cql.execute('CREATE TABLE t (p int, c int, d text, v int, w int, st int static, s set<int>, '
                f'm map<text, int>, l list<int>, u u, PRIMARY KEY (p, c, d)) WITH {ON}')
    row, key = "WHERE p = 1 AND c = 2 AND d = 'x'", {'p': 1, 'c': 2, 'd': 'x'}
    insert = "INSERT INTO t (p, c, d, {}) VALUES (1, 2, 'x', {})".format
    for write, expected in [
        ("INSERT INTO t (p, c, d) VALUES (1, 2, 'x')", [(INSERT, key)]),
        (insert('v, w', '3, null'), [(INSERT, key | {'v': 3, 'deleted_w': True})]),
        (insert('st, v', '4, 3'), [(UPDATE, {'p': 1, 'st': 4}), (INSERT, key | {'v': 3})]),
        (insert('s', '{1}'), [(INSERT, key | {'s': {1}, 'deleted_s': True})]),
        (insert('s', '{1}') + ' USING TTL 9',
         [(INSERT, key | {'ttl': 9}), (UPDATE, key | {'deleted_s': True}),
          (UPDATE, key | {'s': {1}, 'ttl': 9})]),
        (f'UPDATE t USING TTL 5 SET v = 0, w = null {row}',
         [(UPDATE, key | {'deleted_w': True}), (UPDATE, key | {'v': 0, 'ttl': 5})]),
        (f"UPDATE t SET s = s + {{2, 1}}, m['a'] = null, m['b'] = 7 {row}",
         [(UPDATE, key | {'s': {1, 2}, 'm': {'b': 7}, 'deleted_elements_m': {'a'}})]),
        (f'UPDATE t SET s = s - {{2}} {row}', [(UPDATE, key | {'deleted_elements_s': {2}})]),
        (f"UPDATE t SET u.b = 'z', u.c = null {row}",
         [(UPDATE, key | {'u': (None, 'z', None), 'deleted_elements_u': {2}})]),
        (f'DELETE v, s FROM t {row}',
         [(UPDATE, key | {'deleted_v': True}), (UPDATE, key | {'deleted_s': True})]),
        (f'UPDATE t SET v = 8 {row} IF w = 1', []),
        (f'UPDATE t SET v = 8 {row} IF w = null', [(UPDATE, key | {'v': 8})]),
        (f'DELETE FROM t {row}', [(DELETE, key)]),
        ('DELETE FROM t WHERE p = 1 AND c > 1 AND c <= 5',
         [(AFTER, {'p': 1, 'c': 1}), (THROUGH, {'p': 1, 'c': 5})]),
        ('DELETE FROM t WHERE p = 1 AND c < 255', [(FROM, {'p': 1}), (UNTIL, {'p': 1, 'c': 255})]),
        ('DELETE FROM t WHERE p = 1 AND c >= 255',
         [(FROM, {'p': 1, 'c': 255}), (THROUGH, {'p': 1})]),
        ("DELETE FROM t WHERE p = 1 AND c = 2 AND d > 'x'",
         [(AFTER, key), (THROUGH, {'p': 1, 'c': 2})]),
        ('DELETE FROM t WHERE p = 1', [(PARTITION, {'p': 1})]),
        (f"BEGIN BATCH DELETE FROM t WHERE p = 1 AND c = 0 AND d = ''; UPDATE t SET v = 1 {row}; "
         "INSERT INTO t (p, c, d) VALUES (1, 3, ''); APPLY BATCH",
         [(INSERT, {'p': 1, 'c': 3, 'd': ''}), (UPDATE, key | {'v': 1}),
          (DELETE, {'p': 1, 'c': 0, 'd': ''})]),
    ]:
        assert told(cql, write) == expected, write
    (_, appended), = told(cql, f'UPDATE t SET l = l + [5, 6] {row}')
    assert list(appended['l'].values()) == [5, 6]
    assert told(cql, f'DELETE l[0] FROM t {row}') == [
        (UPDATE, key | {'deleted_elements_l': {next(iter(appended['l']))}})]
    cql.execute("ALTER TABLE t WITH cdc = {'enabled': true, 'delta': 'keys'}")
    assert told(cql, insert('v', 1) + ' USING TTL 3') == [(INSERT, key | {'ttl': 3})]


def test_images(cql):
    cql.execute('CREATE TABLE t (p int, c decimal, v int, w int, s set<int>, st int static, '
                "PRIMARY KEY (p, c)) WITH cdc = {'enabled': 1, 'preimage': 1, 'postimage': 1}")
    row, key = 'WHERE p = 1 AND c = 2', {'p': 1, 'c': 2}
    first = key | {'v': 1, 's': {1}}
    assert told(cql, f'UPDATE t SET v = 1, s = s + {{1}} {row}') == [(UPDATE, first), (POST, first)]
    assert told(cql, f'UPDATE t USING CONSISTENCY ANY SET w = 2, s = {{3}} {row}') == [
        (PRE, key | {'deleted_w': True, 's': {1}}),
        (UPDATE, key | {'w': 2, 's': {3}, 'deleted_s': True}),
        (POST, key | {'v': 1, 'w': 2, 's': {3}})]
    assert told(cql, f'UPDATE t SET v = null {row} IF w = 2') == [
        (PRE, key | {'v': 1}), (UPDATE, key | {'deleted_v': True}),
        (POST, key | {'w': 2, 's': {3}})]
    cql.execute('UPDATE t SET st = 1 WHERE p = 1')
    assert told(cql, 'UPDATE t SET st = 2 WHERE p = 1') == [
        (PRE, {'p': 1, 'st': 1}), (UPDATE, {'p': 1, 'st': 2}), (POST, {'p': 1, 'st': 2})]
    at = time.time_ns() // 1000
    assert told(cql, f'BEGIN BATCH UPDATE t USING TIMESTAMP {at + 1} SET v = 5 {row}; '
                f'DELETE FROM t USING TIMESTAMP {at} WHERE p = 1 AND c > 0; APPLY BATCH')[2:] == [
        (UPDATE, key | {'v': 5}), (POST, key | {'v': 5})]
    cql.execute("ALTER TABLE t WITH cdc = {'enabled': true, 'preimage': 'full'}")
    whole = (PRE, key | {'v': 5, 'deleted_w': True, 'deleted_s': True})
    assert told(cql, f'UPDATE t SET v = 5 {row}') == [whole, (UPDATE, key | {'v': 5})]
    assert told(cql, f'DELETE FROM t {row}') == [whole, (DELETE, key)]
    assert str(told(cql, 'INSERT INTO t (p, c) VALUES (1, 1.50)')[0][1]['c']) == '1.50'
    cql.execute('DROP TABLE t')
    cql.execute('CREATE TABLE t (p int, q int, v int, PRIMARY KEY ((p, q))) '
                "WITH cdc = {'enabled': true, 'preimage': true}")
    cql.execute('INSERT INTO t (p, q, v) VALUES (1, 2, 3)')
    assert told(cql, 'DELETE FROM t WHERE p = 1 AND q = 2') == [
        (PRE, {'p': 1, 'q': 2, 'v': 3}), (PARTITION, {'p': 1, 'q': 2})]


def test_transactions(cql):
    cql.execute("CREATE TABLE t (p int PRIMARY KEY, v int) WITH transactional_mode = 'full' AND "
                "cdc = {'enabled': true, 'preimage': true, 'postimage': true}")
    move = ('BEGIN TRANSACTION LET a = (SELECT v FROM t WHERE p = 1); IF a.v >= 5 THEN '
            'UPDATE t SET v -= 5 WHERE p = 1; UPDATE t SET v += 5 WHERE p = 2; END IF '
            'COMMIT TRANSACTION')
    assert told(cql, 'INSERT INTO t (p, v) VALUES (2, 0)')[0] == (INSERT, {'p': 2, 'v': 0})
    cql.execute('INSERT INTO t (p, v) VALUES (1, 105)')
    assert sorted(told(cql, move), key=lambda row: row[1]['p']) == [
        (operation, {'p': p, 'v': v}) for p, was, now in [(1, 105, 100), (2, 0, 5)]
        for operation, v in [(PRE, was), (UPDATE, now), (POST, now)]]
    cql.execute(f'TRUNCATE {LOG}')
    for answer in [cql.execute_async(move) for _ in range(25)]:  # many are decided together
        answer.result()
    assert [r['v'] for r in rows(cql, f'SELECT * FROM {LOG}') if r['p'] == 1] == [
        v for was in range(100, 0, -5) for v in (was, was - 5, was - 5)]


def test_times(cql):
    cql.execute("CREATE TABLE t (p int PRIMARY KEY, v int) WITH cdc = {'enabled': true, 'ttl': 70}")
    at = time.time_ns() // 1000
    for v in 1, 1, 2:  # what is sent again is logged once
        cql.execute(f'INSERT INTO t (p, v) VALUES (1, {v}) USING TIMESTAMP {at}')
    found = cql.execute(f'SELECT "cdc$time" AS t, writetime(v) AS w, ttl(v) AS l FROM {LOG}').all()
    assert [((r.t.time - 0x01B21DD213814000) // 10, r.w) for r in found] == [(at, at)] * 2
    assert all(0 < r.l <= 70 for r in found)
    for wrong, why in (at + 3600_000_000, 'ahead of'), (1, 'before the present generation'):
        with pytest.raises(InvalidRequest, match=why):
            cql.execute(f'INSERT INTO t (p) VALUES (2) USING TIMESTAMP {wrong}')
    with pytest.raises(InvalidRequest, match='25 s old.*earlier attempt'):
        cql.execute(f'INSERT INTO t (p) VALUES (2) USING TIMESTAMP {at - 26_000_000}')
    for seconds, why in (-26, '25 s old.*earlier attempt'), (55, 'ahead of'):
        with pytest.raises(InvalidRequest, match=why):
            cql.execute('INSERT INTO t (p) VALUES (2) USING REQUEST_ID %s',
                        [uuid_from_time(time.time() + seconds)])
    cql.execute('INSERT INTO t (p) VALUES (2) USING REQUEST_ID %s', [uuid_from_time(time.time())])


def test_a_write_that_is_sent_again_is_logged_once(server, cql, keyspace):
    cql.execute(f'CREATE TABLE t (p int, c int, v int, s set<int>, PRIMARY KEY (p, c)) WITH {ON}')
    at = time.time_ns() // 1000
    using = f'{keyspace}.t USING TIMESTAMP {at}'
    writes = [f'UPDATE {using}{ttl} SET {change} WHERE p = 1 AND c = {c}' for c in (1, 2)
              for ttl, change in [(' AND TTL 100', 'v = 1'), (' AND TTL 100', 'v = 2'),
                                  (' AND TTL 200', 'v = 1'), ('', 'v = null'), ('', 's = {1}'),
                                  ('', 's = {2}'), ('', 's -= {1}'), ('', 's -= {2}')]]
    writes += [f'DELETE FROM {using} WHERE p = 1{rows}'
               for rows in ('', ' AND c = 1', ' AND c = 2', ' AND c > 1', ' AND c > 2')]
    with contextlib.closing(server.connect(5)) as wire:
        for later_s in 0, 2:
            for text in writes:
                wire.query(text, now_in_seconds=at // 1000000 + later_s)
    assert len({r['cdc$time'] for r in rows(cql, f'SELECT * FROM {LOG}')}) == len(writes)


def test_the_log_follows_its_table(cql, keyspace):
    def columns():
        return {r.column_name: r.type for r in cql.execute(
            'SELECT * FROM system_schema.columns WHERE keyspace_name = %s AND table_name = %s',
            (keyspace, LOG)) if not re.match(r'cdc\$[^d]', r.column_name)}

    cql.execute('CREATE TABLE t (p int PRIMARY KEY, l list<text>) WITH cdc = false')
    assert not columns()
    cql.execute(f'ALTER TABLE t WITH {ON}')
    assert columns() == {'p': 'int', 'l': 'frozen<map<timeuuid, text>>', 'cdc$deleted_l': 'boolean',
                         'cdc$deleted_elements_l': 'frozen<set<timeuuid>>'}
    for change in 'ADD v int', 'DROP l', 'RENAME p TO k':
        cql.execute(f'ALTER TABLE t {change}')
    assert columns() == {'k': 'int', 'v': 'int', 'cdc$deleted_v': 'boolean'}
    cql.execute('INSERT INTO t (k, v) VALUES (1, 1)')
    for change in 'ALTER TABLE t DROP v', 'ALTER TABLE t ADD v int', 'TRUNCATE t':
        cql.execute(change)
    assert cql.execute(f'SELECT k, v FROM {LOG}').all() == [(1, None)]
    for text, error, words in [
        ("ALTER TABLE t WITH cdc = {'ttl': 5}", InvalidRequest, 'requires specifying "enabled"'),
        ("ALTER TABLE t WITH cdc = {'x': 1}", ConfigurationException, 'Invalid CDC option: x'),
        ("ALTER TABLE t WITH cdc = {'ttl': -1}", ConfigurationException, 'ttl must be >= 0'),
        ("ALTER TABLE t WITH cdc = {'delta': 1}", ConfigurationException, 'option "delta": 1'),
        ('ALTER TABLE t ADD "cdc$ttl" int', InvalidRequest, 'those of the log'),
        ('ALTER TABLE t ADD (s set<int>, elements_s int)', InvalidRequest, 'would both have'),
        (f'CREATE TABLE n (k int PRIMARY KEY, n counter) WITH {ON}', InvalidRequest, 'Counter'),
        (f'ALTER TABLE {LOG} WITH {ON}', InvalidRequest, 'can have no log'),
        (f'ALTER TABLE {LOG} DROP v', InvalidRequest, 'has the columns of its table'),
        (f'CREATE INDEX ON {LOG} (v)', InvalidRequest, 'no indexes'),
        (f'CREATE TABLE n LIKE {LOG}', InvalidRequest, 'on a CDC log'),
        (f'DELETE FROM {LOG} WHERE "cdc$stream_id" = 0x00', InvalidRequest, 'Cannot directly'),
        (f'DROP TABLE {LOG}', Unauthorized, 'while its table writes to it'),
    ]:
        with pytest.raises(error, match=words):
            cql.execute(text)

    cql.execute(f"ALTER TABLE {LOG} WITH comment = 'mine'")
    described = [r.create_statement for r in cql.execute(f'DESCRIBE KEYSPACE {keyspace}')]
    assert ("AND cdc = {'delta': 'full', 'enabled': 'true', 'postimage': 'false', "
            "'preimage': 'false', 'ttl': '86400'}") in described[1] and len(described) == 3
    assert cql.execute(f'DESCRIBE TABLE {LOG}').one().create_statement.startswith('/* Do NOT')
    cql.execute("ALTER TABLE t WITH cdc = {'enabled': false}")
    assert told(cql, 'INSERT INTO t (k) VALUES (1)') == []
    cql.execute(f'DROP TABLE {LOG}')
    cql.execute(f'ALTER TABLE t WITH {ON}')
    assert told(cql, 'INSERT INTO t (k) VALUES (1)') == [(INSERT, {'k': 1})]
    cql.execute('DROP TABLE t')
    assert not columns()
    for text in described[1:]:
        cql.execute(text)
    assert [r.create_statement for r in cql.execute(f'DESCRIBE KEYSPACE {keyspace}')] == described
    cql.execute('CREATE TABLE n_scylla_cdc_log (k int PRIMARY KEY)')
    with pytest.raises(InvalidRequest, match='Another table has the name'):
        cql.execute(f'CREATE TABLE n (k int PRIMARY KEY) WITH {ON}')


def read_as_java(session, table, level='ONE'):
    """The queries of scylla-cdc-java, which the Kafka connector runs, in their order: generation
    after generation, each stream by itself for the time of its generation."""
    def after(begins):
        return rows(session, 'SELECT min(time) FROM system_distributed.cdc_generation_timestamps '
                    "WHERE key='timestamps' AND time>?", begins,
                    level='QUORUM')[0]['system.min(time)']

    def seconds(moment):
        return moment.replace(tzinfo=datetime.UTC).timestamp()

    window = session.prepare(f'SELECT * FROM {table}_scylla_cdc_log WHERE "cdc$stream_id"=? AND '
                             '"cdc$time">? AND "cdc$time"<=?')
    window.consistency_level = getattr(ConsistencyLevel, level)
    profile = session.execution_profile_clone_update(
        next(iter(session.cluster.profile_manager.profiles)), row_factory=dict_factory)
    found, begins = [], after(0)
    while begins:
        ends = after(begins)
        bounds = (min_uuid_from_time(seconds(begins)),
                  min_uuid_from_time(seconds(ends) if ends else time.time() + 9))
        asked = [session.execute_async(window, (stream, *bounds), execution_profile=profile)
                 for r in rows(session, STREAMS, begins, level='QUORUM') for stream in r['streams']]
        found += [row for answer in asked for row in answer.result()]
        begins = ends
    return found


def test_what_the_libraries_ask(driver, keyspace):
    cql = driver(protocol_version=4)
    cql.set_keyspace(keyspace)
    cql.execute(f'CREATE TABLE t (p int PRIMARY KEY) WITH {ON}')
    for p in range(40):
        cql.execute(f'INSERT INTO t (p) VALUES ({p})')
    of_table = f"WHERE keyspace_name = '{keyspace}' AND table_name ="
    kept = cql.execute(f"SELECT extensions FROM system_schema.tables {of_table} 't'").one()[0]
    assert kept['cdc'].hex() == (
        '050000000500000064656c74610400000066756c6c07000000656e61626c6564040000007472756509000000'
        '706f7374696d6167650500000066616c736508000000707265696d6167650500000066616c736503000000'
        '74746c050000003836343030')
    assert cql.execute(f"SELECT partitioner FROM system_schema.scylla_tables {of_table} '{LOG}'"
                       ).one()[0] == 'com.scylladb.dht.CDCPartitioner'
    assert {'cdc_generation_timestamps', 'cdc_streams_descriptions_v2'} == {
        r[0] for r in cql.execute("SELECT table_name FROM system_schema.tables WHERE "
                                  "keyspace_name = 'system_distributed'") if 'cdc' in r[0]}
    found = read_as_java(cql, 't')
    assert sorted(r['p'] for r in found) == list(range(40))
    assert abs(unix_time_from_uuid1(found[0]['cdc$time']) - time.time()) < 600

    begins = rows(cql, f'SELECT time FROM {TIMES} AND time <= ? ORDER BY time DESC LIMIT 1',
                  datetime.datetime(2200, 1, 1))[0]['time']
    ids = [stream for r in rows(cql, STREAMS, begins) for stream in r['streams']]
    assert len(ids) == len(set(ids)) and all(i[15] & 15 == 1 for i in ids)
    paged = cql.prepare(f'SELECT p, "cdc$stream_id" AS id, token("cdc$stream_id") AS t FROM {LOG} '
                        'WHERE "cdc$stream_id" IN ? AND "cdc$time" > ? BYPASS CACHE')
    paged.fetch_size = 7
    found = cql.execute(paged, ([*ids, b'short'], uuid.UUID(int=0, version=1))).all()
    assert len(found) == 40
    assert all(r.t == int.from_bytes(r.id[:8], 'big', signed=True) for r in found)


def test_who_may_read_a_log(make_node):
    node = make_node(*PASSWORDS, *FEATURES).start()
    root, t = connect(node), f'{access_cells.KS}.logged'
    access_cells.prepare(root)
    root.execute(f'CREATE TABLE {t} (k int PRIMARY KEY, v text)')
    root.execute(f'GRANT ALTER ON {t} TO access_user')
    user, read = connect(node, 'access_user', 'user'), f'SELECT v FROM {t}_scylla_cdc_log'
    user.execute(f'ALTER TABLE {t} WITH {ON}')  # which does not make the log his
    root.execute(f"INSERT INTO {t} (k, v) VALUES (1, 'secret')")
    assert user.execute(f'SELECT time FROM {TIMES}').one()
    with pytest.raises(Unauthorized, match=f'no SELECT permission on <table {t}>'):
        user.execute(read)
    root.execute(f'GRANT SELECT ON {t} TO access_user')
    prepared = user.prepare(read)
    assert user.execute(prepared).one().v == 'secret'
    root.execute(f'ALTER TABLE {t} ALTER v MASKED WITH DEFAULT')
    with pytest.raises(Unauthorized, match='no UNMASK permission'):
        user.execute(prepared)
    closed(user)
    closed(root)


def test_follow_in_the_shell(server, cql, keyspace):
    def shell(*words):
        return subprocess.Popen([helenus.binary().with_name('cqlsh'), server.host, str(server.port),
                                 *words], text=True, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT)

    cql.execute('CREATE TABLE t (p int PRIMARY KEY, v text, s set<int>)')
    assert 'has no change log' in shell('-e', f'FOLLOW {keyspace}.t').communicate(timeout=60)[0]
    cql.execute(f'ALTER TABLE t WITH {ON}')
    lines = shell('-e', f'FOLLOW {keyspace}.t LIMIT 3')
    objects = shell('-k', keyspace, '--output', 'json', '-e', 'FOLLOW t LIMIT 1')
    try:
        assert all('Following' in s.stdout.readline() for s in (lines, objects))
        cql.execute("INSERT INTO t (p, v) VALUES (1, 'a\033b')")
        assert lines.stdout.readline().endswith(' insert p=1 v=a\\x1bb\n')
        cql.execute('UPDATE t SET v = null, s = s - {2} WHERE p = 1')
        cql.execute('DELETE FROM t WHERE p = 1')
        assert [line.split(' ', 2)[2] for line in lines.stdout.read().splitlines()] == [
            'update s-={2} v=null p=1', 'delete p=1']
        assert json.loads(objects.communicate(timeout=60)[0])['v'] == 'a\033b'
    finally:
        for s in lines, objects:
            s.kill()
            s.wait()


def test_a_move_leaves_the_log_behind(pair, driver):  # noqa: F811
    source, target = driver(on=pair.source), driver(on=pair.target)
    make_keyspace(source, 'k')
    source.execute(f'CREATE TABLE t (p int PRIMARY KEY) WITH {ON}')
    source.execute('CREATE TABLE no_scylla_cdc_log (p int PRIMARY KEY)')
    for table in 't', 'no_scylla_cdc_log':
        source.execute(f'INSERT INTO {table} (p) VALUES (1)')
    assert "ALTER TABLE ... WITH cdc = {'delta': 'full'," in pair.run('k', status=1).stderr
    pair.run('--leave-out', 'k')
    for table in 't', 'no_scylla_cdc_log':
        assert target.execute(f'SELECT p FROM k.{table}').all() == [(1,)]
    assert target.execute("SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'k'"
                          ).all() == [('no_scylla_cdc_log',), ('t',)]


@pytest.mark.slow
def test_kills_backups_and_a_log_that_cleans_itself(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 1})
    node, = cluster.nodes
    session = cluster.session(node)
    cluster.keyspace(session, 'k')
    session.execute(f'CREATE TABLE k.t (p int PRIMARY KEY) WITH {ON}')
    session.execute("CREATE TABLE k.short (p int PRIMARY KEY) WITH cdc = {'enabled': 1, 'ttl': 1}")
    for text in ('INSERT INTO k.t (p) VALUES (1)', 'TRUNCATE k.t', 'INSERT INTO k.t (p) VALUES (2)',
                 'INSERT INTO k.short (p) VALUES (1)'):
        session.execute(text)
    cluster.kill()
    cluster.start()
    session = cluster.session(node)
    assert sorted(r['p'] for r in read_as_java(session, 'k.t')) == [1, 2]
    eventually(lambda: not session.execute('SELECT p FROM k.short_scylla_cdc_log').all())
    nodetool(node, 'backup', str(tmp_path / 'backup'))
    nodetool(node, 'snapshot', '-t', 'kept', 'k')
    for restore in ('restorebackup', str(tmp_path / 'backup')), ('restoresnapshot', '-t', 'kept'):
        session.execute('DROP TABLE k.t')
        nodetool(node, *restore)
        session.execute('INSERT INTO k.t (p) VALUES (3)')
        assert sorted(session.execute('SELECT p FROM k.t')) == [(2,), (3,)]
        assert session.execute(f'SELECT p FROM k.{LOG}').all() == [(3,)]


@pytest.mark.slow
def test_streams_follow_the_ring(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'cdc_generation_delay=2s', 'num_tokens=2', 'shards=2')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'k', dc1=2)
    session.execute(f'CREATE TABLE k.t (p int, c int, PRIMARY KEY (p, c)) WITH {ON}')
    cluster.agree()
    written = []

    def write(p, condition=''):
        c = len(written)
        written.append((p, c))
        return session.execute_async(statement(
            f'INSERT INTO k.t (p, c) VALUES ({p}, {c}) {condition}', 'QUORUM'))

    def has_second_generation():
        newest = session.execute(f'SELECT time FROM {TIMES}').all()
        return len(newest) == 2 and (newest[0].time.replace(tzinfo=datetime.UTC)
                                     < datetime.datetime.now(datetime.UTC))

    write(0, 'IF NOT EXISTS').result()
    for answer in [write(0, 'IF NOT EXISTS') for _ in range(20)]:  # decided together
        answer.result()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        joined = pool.submit(cluster.add, 'dc1:1')
        eventually(lambda: (write(len(written)).result(), joined.done())[1]
                   and has_second_generation(), 120)
        joined.result()
    for p in range(20):
        write(p).result()
    found = read_as_java(session, 'k.t', 'QUORUM')
    assert sorted((r['p'], r['c']) for r in found) == sorted(written)
