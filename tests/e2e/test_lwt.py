"""Conditional updates: what drivers and their object mapper make of them, and that no update is
lost or applied twice, whoever competes and whenever the node dies."""

import struct
import threading
import time
import uuid

import pytest
from cassandra import InvalidRequest
from cassandra.query import BatchStatement

import cqlwire


def int4(n):
    return struct.pack('>i', n)


def test_was_applied(cql):
    cql.execute('CREATE TABLE t (k int PRIMARY KEY, v int)')
    insert = cql.prepare('INSERT INTO t (k, v) VALUES (?, ?) IF NOT EXISTS')
    update = cql.prepare('UPDATE t SET v = ? WHERE k = ? IF v = ?')
    assert cql.execute(insert, (1, 1)).was_applied
    refused = cql.execute(insert, (1, 2))
    assert not refused.was_applied
    assert refused.one() == (False, 1, 1)
    assert cql.execute(update, (2, 1, 1)).was_applied
    assert cql.execute(update, (2, 1, 1)).one() == (False, 2)
    batch = BatchStatement()
    batch.add(update, (3, 1, 2))
    batch.add('UPDATE t SET v = 4 WHERE k = 1')
    assert cql.execute(batch).was_applied
    assert not cql.execute(batch).was_applied
    assert cql.execute('SELECT v FROM t WHERE k = 1').one() == (4,)


def test_request_ids_are_refused_by_name(cql):
    cql.execute('CREATE TABLE t (k int PRIMARY KEY, v int)')
    some = uuid.uuid1()
    refused = pytest.raises(InvalidRequest, match='REQUEST_ID for IF is not implemented yet')
    with refused:
        cql.execute(f'UPDATE t USING REQUEST_ID {some} SET v = 1 WHERE k = 1 IF v = 2')
    with refused:
        cql.execute('INSERT INTO t (k) VALUES (1) IF NOT EXISTS',
                    custom_payload={'request-id': some.bytes})


def test_other_values_under_the_key_of_request_ids_are_left_alone(cql):
    cql.execute('CREATE TABLE t (k int PRIMARY KEY, v int)')
    for k, value in enumerate((b'order-17', b'', uuid.uuid4().bytes, str(uuid.uuid1()).encode())):
        for text in (f'INSERT INTO t (k, v) VALUES ({k}, 1)',
                     f'UPDATE t SET v = 2 WHERE k = {k} IF v = 1'):
            answer = cql.execute_async(text, custom_payload={'request-id': value})
            answer.result()
            assert not answer.custom_payload
    assert [row.v for row in cql.execute('SELECT v FROM t')] == [2] * 4


def test_object_mapper(server, keyspace, cql):
    from cassandra.cqlengine import columns, connection, query
    from cassandra.cqlengine.models import Model

    class Account(Model):
        __keyspace__ = keyspace
        __table_name__ = 'account'
        id = columns.Integer(primary_key=True)
        owner = columns.Text()

    cql.execute('CREATE TABLE account (id int PRIMARY KEY, owner text)')
    connection.setup([server.host], keyspace, port=server.port, protocol_version=5)
    try:
        Account.if_not_exists().create(id=1, owner='a')
        with pytest.raises(query.LWTException) as e:
            Account.if_not_exists().create(id=1, owner='b')
        assert e.value.existing == {'[applied]': False, 'id': 1, 'owner': 'a'}
        Account.objects(id=1).iff(owner='a').update(owner='c')
        with pytest.raises(query.LWTException) as e:
            Account.objects(id=1).iff(owner='a').update(owner='d')
        assert e.value.existing == {'[applied]': False, 'owner': 'c'}
        with pytest.raises(query.LWTException):
            Account.objects(id=2).if_exists().update(owner='d')
    finally:
        connection.unregister_connection('default')


def test_what_was_applied_is_seen_whatever_the_clocks_said(server, keyspace):
    """The old cell is from tomorrow, or a deletion is."""
    c = server.connect(5)
    c.query(f'CREATE TABLE {keyspace}.t (k int, c int, v int, l list<int>, PRIMARY KEY (k, c))')
    tomorrow = int((time.time() + 86400) * 1e6)
    c.query(f'INSERT INTO {keyspace}.t (k, c, v) VALUES (1, 1, 1) USING TIMESTAMP {tomorrow}')
    for deletion in ('k = 2', 'k = 3 AND c > 0', 'k = 4 AND c = 1'):
        c.query(f'DELETE FROM {keyspace}.t USING TIMESTAMP {tomorrow} WHERE {deletion}')

    def applied(text):
        return c.query(text).rows[0][0] == b'\1'

    assert applied(f'UPDATE {keyspace}.t SET v = 2 WHERE k = 1 AND c = 1 IF v = 1')
    for k in (2, 3, 4):
        insert = f'INSERT INTO {keyspace}.t (k, c, v) VALUES ({k}, 1, 2) IF NOT EXISTS'
        assert applied(insert) and not applied(insert)
    assert [c.query(f'SELECT v FROM {keyspace}.t WHERE k = {k}').rows for k in (1, 2, 3, 4)] == [
        [[int4(2)]]] * 4
    for i in range(5):
        assert applied(f'UPDATE {keyspace}.t SET l = l + [{i}] WHERE k = 1 AND c = 1 IF v = 2')
    rows = c.query(f'SELECT l FROM {keyspace}.t WHERE k = 1').rows
    assert rows == [[struct.pack('>' + 'i' * 11, 5, *sum(((4, i) for i in range(5)), ()))]]


def test_unset_and_null_values(server, keyspace):
    c = server.connect(5)
    c.query(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY, v int)')
    p = c.prepare(f'UPDATE {keyspace}.t SET v = 1 WHERE k = 1 IF v = ?')
    with pytest.raises(cqlwire.CqlError) as e:
        c.execute(p, [cqlwire.UNSET])
    assert (e.value.code, e.value.message) == (0x2200, "Invalid 'unset' value in condition")
    assert c.execute(p, [None]).rows == [[b'\1']]


@pytest.mark.slow
def test_all_compete_and_each_value_has_one_successor(cql):
    """Many clients raise a counter by conditions, on one key and on others of its partition."""
    cql.execute('CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))')
    cql.execute('INSERT INTO t (k, c, v) VALUES (1, 1, 0)')
    update = cql.prepare('UPDATE t SET v = ? WHERE k = 1 AND c = 1 IF v = ?')
    wins = []

    def compete():
        seen = 0
        while seen < 300:
            answer = cql.execute(update, (seen + 1, seen)).one()
            if answer[0]:
                wins.append(seen + 1)
                seen += 1
            else:
                assert answer[1] > seen
                seen = answer[1]

    threads = [threading.Thread(target=compete) for _ in range(8)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert sorted(wins) == list(range(1, 301))
    assert cql.execute('SELECT v FROM t WHERE k = 1').one() == (300,)


@pytest.mark.parametrize('sync', ['group', 'periodic'])
@pytest.mark.slow
def test_kill_9_loses_and_doubles_nothing(make_node, sync):
    """Each client appends its own elements to one list. After each kill what was acknowledged is
    there once, in the order of the acknowledgements, and what was refused is not."""
    node = make_node('--commitlog_sync', sync) if sync != 'group' else make_node()
    node.start()
    c = node.connect(5)
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, n int, l list<int>)')
    c.query('INSERT INTO ks.t (k, n, l) VALUES (1, 0, [])')
    applied, refused, unknown = [], set(), set()
    lock = threading.Lock()

    def append(first, until):
        c = node.connect(5)
        x = first
        try:
            p = c.prepare('UPDATE ks.t SET l = l + ?, n = ? WHERE k = 1 IF n = ?')
            n = 0
            while time.monotonic() < until:
                unknown.add(x)
                rows = c.execute(p, [int4(1) + int4(4) + int4(x), int4(n + 1), int4(n)]).rows
                unknown.discard(x)
                if rows[0][0] == b'\1':
                    n += 1
                    with lock:
                        applied.append((n, x))
                else:
                    refused.add(x)
                    n = struct.unpack('>i', rows[0][1])[0]
                x += 10
        except (OSError, EOFError):
            pass

    for turn in range(3):
        until = time.monotonic() + 0.6
        threads = [threading.Thread(target=append, args=(turn * 1000000 + i, until + 5))
                   for i in range(6)]
        for t in threads:
            t.start()
        while time.monotonic() < until:
            time.sleep(0.01)
        node.kill()
        for t in threads:
            t.join()
        node.start()
        n, elements = node.connect(5).query('SELECT n, l FROM ks.t WHERE k = 1').rows[0]
        values = struct.unpack('>i' + 'ii' * ((len(elements) - 4) // 8), elements)[2::2]
        assert len(set(values)) == len(values) == struct.unpack('>i', n)[0]
        assert not refused & set(values)
        assert set(values) <= {x for _, x in applied} | unknown
        for n, x in applied:
            assert values[n - 1] == x
    assert len(applied) > 100
