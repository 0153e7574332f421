"""Demanding statements are charged what they hold, and do not exhaust a node's memory."""

import cqlwire
import pytest

from test_admin_crowded import memory_bytes

MIB = 1 << 20
UNPREPARED = 0x2500


def select(first, count):
    return f'SELECT v FROM k.t WHERE k IN ({",".join(map(str, range(first, first + count)))})'


@pytest.fixture
def small(make_node):
    node = make_node('--prepared-statements-cache-size=2MiB', '--read-request-timeout=60s',
                     '--native-transport-max-request-data-in-flight=8MiB').start()
    c = node.connect()
    c.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy'}")
    c.query('CREATE TABLE k.t (k int PRIMARY KEY, v text)')
    return node


def test_the_cache_of_prepared_statements_counts_bytes(small):
    c = small.connect()
    prepared = [c.prepare(select(i, 500)) for i in range(50)]
    c.execute(prepared[-1])
    with pytest.raises(cqlwire.CqlError) as refusal:
        c.execute(prepared[0])
    assert refusal.value.code == UNPREPARED
    with pytest.raises(cqlwire.CqlError, match='prepared_statements_cache_size'):
        c.prepare(select(0, 20000))
    c.execute(prepared[-1])


def test_statements_past_a_limit_are_refused(small):
    c = small.connect()
    with pytest.raises(cqlwire.CqlError, match='more than 1000000 names'):
        c.query(f'SELECT v FROM k.t WHERE k IN ({"1," * 500000}1)')
    with pytest.raises(cqlwire.CqlError, match='native_transport_max_request_data_in_flight'):
        c.batch([('DELETE FROM k.t WHERE k = 1', [])] * 20000)


@pytest.mark.unsanitized('it measures memory')
def test_unprepared_requests_wait_for_the_memory_of_their_statements(small):
    before, each = memory_bytes(small, 'VmHWM'), 256
    clients = [small.connect(4) for _ in range(4)]
    body = cqlwire.long_string(select(0, 500)) + clients[0].params('ONE')
    for c in clients:
        for stream in range(each):
            c.send(cqlwire.OP['QUERY'], body, stream)
    for c in clients:
        for _ in range(each):
            c.receive()
    assert memory_bytes(small, 'VmHWM') - before < 64 * MIB
