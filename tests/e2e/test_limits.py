"""Many connections, slow readers and much work at once do not grow or stop the server."""

import concurrent.futures
import random
import resource
import select
import signal
import socket
import struct
import threading
import time

import pytest

import cqlwire
import helenus
from clusters import eventually
from cqlwire import OP


@pytest.mark.slow
def test_ten_thousand_idle_connections(make_node):
    """Held at once, each answers; memory per connection stays small, and all of it comes back."""
    n = 10_000
    if helenus.raise_open_files() * 7 // 8 < n + 200:
        pytest.skip(f'this process may open {resource.getrlimit(resource.RLIMIT_NOFILE)[0]} files '
                    f'only')
    node = make_node()
    node.start()
    if 'unlimited' not in open(f'/proc/{node.process.pid}/limits').read():
        for line in open(f'/proc/{node.process.pid}/limits'):
            if line.startswith('Max open files'):
                assert int(line.split()[3]) > n, 'the server did not raise its limit of open files'
    before = node.rss_bytes()
    startup = cqlwire.envelope(4, OP['STARTUP'],
                               cqlwire.Connection.string_map({'CQL_VERSION': '3.0.0'}))
    sockets = []
    started = time.monotonic()
    try:
        for i in range(n):
            # From several loopback addresses: one has not many more than 28,000 ports.
            s = socket.create_connection((node.host, node.port), 30,
                                         source_address=(f'127.0.0.{1 + i % 4}', 0))
            s.sendall(startup)
            sockets.append(s)
        for s in sockets:
            data = b''
            while len(data) < 9:
                part = s.recv(9 - len(data))
                assert part, 'the server closed a connection'
                data += part
            assert data[4] == OP['READY']
        held = node.rss_bytes()
        print(f'{n} connections in {time.monotonic() - started:.1f} s, {(held - before) / n:.0f} '
              f'bytes each, '
              f'resident {held >> 20} MiB')
        query = cqlwire.envelope(4, OP['QUERY'], cqlwire.long_string('SELECT key FROM system.local')
                                 + b'\0\1\0')
        for s in sockets[::100]:
            s.sendall(query)
            assert s.recv(100)[4] == OP['RESULT']
        c = node.connect()
        clients = c.query('SELECT count(*) FROM system_views.clients').rows
        assert int.from_bytes(clients[0][0], 'big') >= n
        if not helenus.sanitized(node.program):
            assert (held - before) / n < 20_000
    finally:
        for s in sockets:
            s.close()
    limit = time.monotonic() + 30
    while True:
        left = int.from_bytes(c.query('SELECT count(*) FROM system_views.clients').rows[0][0],
                              'big')
        if left < 10:
            break
        assert time.monotonic() < limit, f'{left} connections are left'
        time.sleep(0.1)


@pytest.mark.parametrize('version, large', [(4, 1000), (4, 300_000), (5, 300_000)])
@pytest.mark.long
def test_reader_that_is_always_behind(make_node, version, large):
    """Its output is never empty, and yet what it was sent is let go. Large answers, which go out
    as they were made, keep their place among small ones."""
    node = make_node('--native-transport-max-output-size=8MiB')  # more than a socket takes
    node.start()
    c = node.connect(version)
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    values = [random.Random(1).randbytes(n) for n in (100_000, large)]
    for k, value in enumerate(values):
        c.query(f'INSERT INTO ks.t (k, v) VALUES ({k}, ?)', [value])
    c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)

    def ask(stream):
        text = cqlwire.long_string(f'SELECT v FROM ks.t WHERE k = {stream % 2}')
        c.send(OP['QUERY'], text + c.params('ONE'), stream)

    for stream in range(1000):
        ask(stream)
    before, peak, taken = node.rss_bytes(), 0, 0
    while taken < 300 << 20:
        _, _, stream, _, body = c.receive()
        assert body.endswith(values[stream % 2])
        ask(stream)
        taken += len(body)
        peak = max(peak, node.rss_bytes())
    assert peak - before < 100 << 20 or helenus.sanitized(node.program)


@pytest.mark.parametrize('rows, row_bytes, requests', [(1000, 1024, 250), (20, 1 << 20, 100)])
@pytest.mark.slow
def test_slow_reader_does_not_grow_the_server(make_node, rows, row_bytes, requests):
    """Clients that ask for gigabytes of answers and read nothing are held back or closed; others
    are served."""
    node = make_node()
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    p = c.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    for i in range(rows):
        c.execute(p, [i.to_bytes(4, 'big'), bytes(row_bytes)])
    before = node.rss_bytes()
    slow = []
    stop = threading.Event()
    body = cqlwire.long_string('SELECT * FROM ks.t') + b'\0\1\0'
    request = b''.join(cqlwire.envelope(4, OP['QUERY'], body, stream) for stream in range(requests))

    def push(s):
        with s:
            s.settimeout(0.5)
            view = memoryview(request)
            while not stop.is_set() and view:
                try:
                    view = view[s.send(view):]
                except (TimeoutError, OSError):
                    stop.wait(0.2)
            stop.wait()

    for _ in range(8):
        d = node.connect(4)
        d.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        thread = threading.Thread(target=push, args=(d.sock,))
        thread.start()
        slow.append(thread)
    peak = served = refused = 0
    try:
        end = time.monotonic() + 8
        while time.monotonic() < end:
            peak = max(peak, node.rss_bytes())
            try:
                served += len(c.query('SELECT k FROM ks.t WHERE k = 1').rows)
            # it may be too busy with the others for a while, and then says so
            except cqlwire.CqlError as e:
                assert e.code in (0x1001, 0x1200), e
                refused += 1
            time.sleep(0.05)
    finally:
        stop.set()
        for thread in slow:
            thread.join()
    print(f'resident {before >> 20} MiB before, {peak >> 20} MiB at most; unread answers would be '
          f'{8 * requests * rows * row_bytes >> 20} MiB; '
          f'another client was served {served} times and refused {refused}')
    assert served
    limit_s = time.monotonic() + 20
    while True:
        try:
            assert len(c.query('SELECT k FROM ks.t').rows) == rows
            break
        except cqlwire.CqlError as e:
            assert time.monotonic() < limit_s, e
    # A few answers a connection may be under way, whatever their size.
    answer = rows * row_bytes
    limit = before + 8 * 6 * answer + (64 << 20)
    assert peak < limit or helenus.sanitized(node.program) and peak < 4 * limit


def test_many_requests_at_once(server, keyspace):
    """Thousands of requests in flight from several connections are all answered, or refused as too
    many."""
    c = server.connect()
    c.query(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY, v int)')
    insert = cqlwire.long_string(f'INSERT INTO {keyspace}.t (k, v) VALUES (?, ?)')
    connections = [server.connect(4) for _ in range(8)]
    refused = 0
    for round_ in range(5):
        for n, d in enumerate(connections):
            data = b''
            for i in range(1000):
                k = (round_ * 8 + n) * 1000 + i
                body = insert + b'\0\1\1\0\2' + cqlwire.value(k.to_bytes(4, 'big')) + cqlwire.value(
                    k.to_bytes(4, 'big'))
                data += cqlwire.envelope(4, OP['QUERY'], body, i)
            threading.Thread(target=d.sock.sendall, args=(data,)).start()
        for d in connections:
            seen = set()
            for _ in range(1000):
                _, _, stream, opcode, body = d.receive()
                seen.add(stream)
                if opcode == OP['ERROR']:
                    code, = struct.unpack('>i', body[:4])
                    assert code == 0x1001 or not server.controlled and code == 0x1100
                    refused += 1
            assert seen == set(range(1000))
    count = int.from_bytes(c.query(f'SELECT count(*) FROM {keyspace}.t').rows[0][0], 'big')
    assert count == 40_000 - refused if server.controlled else count >= 40_000 - refused


@pytest.mark.slow
def test_large_writes_follow_the_frame_size(make_node):
    c = make_node('--native-transport-max-frame-size', '18MiB', '--write-request-timeout',
                  '60s').start().connect(4, timeout_s=120)
    c.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE k.t (k int PRIMARY KEY, a blob, b blob)')
    c.query('UPDATE k.t SET a = ? WHERE k = 1', [bytes(17 << 20)])
    for columns, size in (('a = :v', 19 << 20), ('a = :v, b = :v', 10 << 20)):
        with pytest.raises(cqlwire.CqlError) as e:
            c.query(f'UPDATE k.t SET {columns} WHERE k = 1', [bytes(size)], names=['v'])
        assert 'native_transport_max_frame_size' in e.value.message


@pytest.mark.long
def test_scans_do_not_hold_a_large_row_of_every_shard(make_node):
    """16 scans would hold 16 rows of 1 MB each, although a page has only a few."""
    node = make_node('--shards=16', '--native-transport-max-request-data-in-flight=32MiB')
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c int, s int STATIC, v blob, PRIMARY KEY (k, c))')
    for k in range(200):
        c.query(f'INSERT INTO ks.t (k, c, s, v) VALUES ({k}, 0, {k}, ?)',
                [bytes([k]) * (1_000_000 if k % 2 else 10)])
    expected = [(k, k, bytes([k[3]]) * (1_000_000 if k[3] % 2 else 10))
                for k, in c.query('SELECT k FROM ks.t').rows]
    assert len(expected) == 200

    def scan(d, rows):
        state, seen = None, 0
        while seen < rows:
            page = eventually(lambda state=state: d.query(  # a busy machine may refuse some
                'SELECT k, s, v FROM ks.t', page_size=100, paging_state=state))
            assert page.rows and page.paging_state or seen + len(page.rows) == len(expected)
            assert [tuple(row) for row in page.rows] == expected[seen:seen + len(page.rows)]
            state, seen = page.paging_state, seen + len(page.rows)

    scan(c, len(expected))
    before = peak = node.rss_bytes()
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        scans = [pool.submit(scan, node.connect(), 20) for _ in range(16)]
        while concurrent.futures.wait(scans, timeout=0.01).not_done:
            peak = max(peak, node.rss_bytes())
    for done in scans:
        done.result()
    print(f'resident {before >> 20} MiB before, {peak >> 20} MiB at most')
    assert peak - before < 128 << 20 or helenus.sanitized(node.program)


@pytest.mark.slow
def test_many_new_connections_ask_for_large_rows(make_node):
    """Their requests are admitted before the size of the answers is known, and they read nothing.
    The results that exceed three times the memory limit are refused."""
    node = make_node('--native-transport-max-request-data-in-flight=16MiB')
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    value = random.Random(1).randbytes(6 << 20)  # more than a socket takes
    c.query('INSERT INTO ks.t (k, v) VALUES (0, ?)', [value])
    clients = [node.connect(4) for _ in range(60)]
    node.process.send_signal(signal.SIGSTOP)  # so that all requests arrive in one turn
    for d in clients:
        d.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        text = cqlwire.long_string('SELECT v FROM ks.t WHERE k = 0')
        d.send(OP['QUERY'], text + d.params('ONE'), 0)
    node.process.send_signal(signal.SIGCONT)
    for d in clients:
        assert select.select([d.sock], [], [], 60)[0], 'no answer has begun'
    bodies = [d.receive()[4] for d in clients]
    served = sum(body.endswith(value) for body in bodies)
    assert 0 < served < 45  # a part of each is in its socket, and does not count
    assert any(b'native_transport_max_request_data_in_flight' in body[:300] for body in bodies)
    assert c.query('SELECT v FROM ks.t WHERE k = 0').rows[0][0] == value
