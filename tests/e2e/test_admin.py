"""The admin interface of real processes: who may ask, hostile HTTP, metrics as Prometheus reads
them, health with a node down, the data of the web dashboard."""

import http.client
import json
import socket
import stat

import pytest
from prometheus_client.parser import text_string_to_metric_families

import clusters
import helenus


def ask(node, path, method='GET', headers=None, body=None, host=None, port=None):
    """(status, body) of one request."""
    c = http.client.HTTPConnection(host or node.host, port or node.admin_port, timeout=10)
    try:
        c.request(method, path, body=body, headers=headers or {})
        answer = c.getresponse()
        return answer.status, answer.read()
    finally:
        c.close()


def metric_families(host, port):
    status, body = ask(None, '/metrics', host=host, port=port)
    assert status == 200
    return list(text_string_to_metric_families(body.decode()))


def metrics(host, port):
    return {(s.name, tuple(sorted(s.labels.items()))): s.value for f in metric_families(host, port)
            for s in f.samples}


def total(values, name, **labels):
    return sum(v for (n, l), v in values.items() if n == name and set(labels.items()) <= set(l))


@pytest.fixture(scope='module')
def one(tmp_path_factory):
    node = helenus.Node(tmp_path_factory.mktemp('admin') / 'node')
    yield node.start()
    node.terminate()
    assert node.problems() is None


def test_reading_needs_no_token_and_changing_does(one):
    status, body = ask(one, '/api/v1/version')
    assert status == 200 and json.loads(body)['release_version'] == '5.0.0'
    path = one.directory / 'admin.token'
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    token = path.read_text().strip()
    assert len(token) == 64
    change = '/api/v1/settraceprobability?value=0.5'
    for headers in ({}, {'Authorization': 'Bearer ' + '0' * 64},
                    {'Authorization': f'Basic {token}'}, {'Authorization': f'Bearer {token}0'}):
        status, body = ask(one, change, 'POST', headers)
        assert status == 401 and 'admin.token' in json.loads(body)['error'], headers
    good = {'Authorization': f'Bearer {token}'}
    assert ask(one, change, 'GET', good)[0] == 405
    assert ask(one, '/api/v1/version', 'POST', good)[0] == 405
    assert ask(one, '/api/v1/nosuch', 'POST', good, b'{}')[0] == 404
    assert ask(one, '/api/v1/nosuch', 'POST', good, b'[1')[0] == 400


def test_foreign_hosts_and_origins_are_refused(one):
    own = f'127.0.0.1:{one.admin_port}'
    for host, status in ((own, 200), (f'localhost:{one.admin_port}', 200), ('127.0.0.1', 200),
                         ('evil.example', 403),
                         (f'evil.example:{one.admin_port}', 403), ('127.0.0.1:1', 403),
                         (f'127.0.0.1.evil.example:{one.admin_port}', 403),
                         ('', 403), ('[::1]', 403), (f'127.0.0.1:{one.admin_port}x', 403)):
        assert ask(one, '/metrics', headers={'Host': host})[0] == status, host
    for origin, status in ((f'http://{own}', 200), ('http://evil.example', 403), ('null', 403),
                           (f'https://{own}', 403)):
        assert ask(one, '/health', headers={'Origin': origin})[0] == status, origin


# What clients send of themselves, {} being the node's address and port.
CLIENTS = {
    'curl --http2': 'GET /health HTTP/1.1\r\nHost: {}\r\nUser-Agent: curl/7.88.1\r\nAccept: */*\r\n'
                    'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n'
                    'HTTP2-Settings: AAMAAABkAAQCAAAAAAIAAAAA\r\n\r\n',
    "Java's HttpClient": 'GET /health HTTP/1.1\r\nConnection: Upgrade, HTTP2-Settings\r\n'
                         'Content-Length: 0\r\nHost: {}\r\n'
                         'HTTP2-Settings: AAEAAEAAAAIAAAABAAMAAABkAAQBAAAAAAUAAEAA\r\n'
                         'Upgrade: h2c\r\nUser-Agent: Java-http-client/17.0.15\r\n\r\n',
    'curl --proxy': 'GET http://{}/health HTTP/1.1\r\nHost: {}\r\nUser-Agent: curl/7.88.1\r\n'
                    'Accept: */*\r\nProxy-Connection: Keep-Alive\r\n\r\n',
    'Prometheus': 'GET /metrics HTTP/1.1\r\nHost: {}\r\nUser-Agent: Prometheus/2.53.0\r\n'
                  'Accept: application/openmetrics-text;version=1.0.0;q=0.5,'
                  'text/plain;version=0.0.4;q=0.3,*/*;q=0.2\r\nAccept-Encoding: gzip\r\n'
                  'X-Prometheus-Scrape-Timeout-Seconds: 10\r\n\r\n',
    'HAProxy': 'GET /health HTTP/1.0\r\n\r\n',
    'ab': 'GET /health HTTP/1.0\r\nConnection: Keep-Alive\r\nHost: {}\r\nUser-Agent: '
          'ApacheBench/2.3\r\nAccept: */*\r\n\r\n',
}


@pytest.mark.parametrize('client', CLIENTS)
def test_clients_are_answered(one, client):
    own = f'127.0.0.1:{one.admin_port}'
    with socket.create_connection((one.host, one.admin_port), 10) as s:
        s.sendall(CLIENTS[client].replace('{}', own).encode())
        answer = http.client.HTTPResponse(s)
        answer.begin()
        assert answer.status == 200 and answer.read(), answer.headers


def test_names_of_the_option(tmp_path):
    node = helenus.Node(tmp_path / 'node', ['--admin-hosts', 'db1.example,proxy.example:8080'])
    node.start()
    try:
        for host, status in (('db1.example', 200), (f'DB1.example:{node.admin_port}', 200),
                             ('db1.example:1', 403), ('proxy.example:8080', 200),
                             ('proxy.example', 403), ('db2.example', 403), ('localhost', 200)):
            assert ask(node, '/health', headers={'Host': host})[0] == status, host
    finally:
        node.terminate()


def raw(node, data, limit_s=5):
    """What comes back for these bytes, until the end or a silence."""
    with socket.create_connection((node.host, node.admin_port), limit_s) as s:
        s.settimeout(limit_s)
        answer = b''
        try:
            s.sendall(data)
            while chunk := s.recv(65536):
                answer += chunk
        except (TimeoutError, ConnectionError):
            pass
    return answer


@pytest.mark.parametrize('data, status', [
    (b'\x16\x03\x01\x02\x00\x01', b' 400 '),
    (b'GET / FTP/1.1\r\n\r\n', b' 400 '),
    (b'GET / HTTP/1.1\r\n\r\n', b' 400 '),
    (b'DELETE / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n', b' 405 '),
    (b'GET /' + b'a' * 20000 + b' HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n', b' 431 '),
    (b'GET / HTTP/1.1\r\n' + b'A: b\r\n' * 10000 + b'\r\n', b' 431 '),
    (b'GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nHost: 127.0.0.1\r\n\r\n', b' 400 '),
    (b'GET /api/v1/version?a=%zz HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n',
     b' 400 '),
    (b'GET /api/v1/version?a=%00 HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n',
     b' 400 '),
    (b'GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n', b' 400 '),
])
def test_hostile_requests_are_answered_and_closed(one, data, status):
    answer = raw(one, data)
    assert status in answer.split(b'\r\n')[0] + b' ', answer[:200]
    assert ask(one, '/api/v1/version')[0] == 200


def test_too_long_bodies_are_refused(one):
    token = (one.directory / 'admin.token').read_text().strip()
    head = f'POST /api/v1/flush HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {token}\r\n'.encode()
    assert b' 413 ' in raw(one, head + b'Content-Length: 999999999\r\n\r\n')[:30]
    chunks = b'Transfer-Encoding: chunked\r\n\r\n' + (b'8000\r\n' + b'x' * 0x8000 + b'\r\n') * 20
    for _ in range(20):  # the answer is not lost, though the client goes on sending
        assert b' 413 ' in raw(one, head + chunks)[:30]
    assert ask(one, '/api/v1/version')[0] == 200


def test_requests_in_a_row_on_one_connection(one):
    request = f'GET /api/v1/version HTTP/1.1\r\nHost: 127.0.0.1:{one.admin_port}\r\n\r\n'.encode()
    answer = raw(one, request * 20 + request.replace(b'\r\n\r\n', b'\r\nConnection: close\r\n\r\n'))
    assert answer.count(b'HTTP/1.1 200 OK') == 21


def test_idle_connections_give_way(one):
    idle = [socket.create_connection((one.host, one.admin_port)) for _ in range(100)]
    try:
        assert ask(one, '/api/v1/version')[0] == 200
    finally:
        for s in idle:
            s.close()


def test_requests_are_counted(one):
    c = one.connect()
    c.query("CREATE KEYSPACE IF NOT EXISTS admin_ks WITH replication = {'class': "
            "'SimpleStrategy', 'replication_factor': 1}")
    c.query('CREATE TABLE IF NOT EXISTS admin_ks.t (k int PRIMARY KEY, v int)')
    before = metrics(one.host, one.admin_port)
    for i in range(30):
        c.query(f'INSERT INTO admin_ks.t (k, v) VALUES ({i}, 1)')
    for i in range(20):
        c.query(f'SELECT v FROM admin_ks.t WHERE k = {i}')
    c.query('SELECT * FROM admin_ks.t')
    c.query('BEGIN BATCH INSERT INTO admin_ks.t (k, v) VALUES (1, 2); INSERT INTO admin_ks.t (k, '
            'v) VALUES (2, 2); APPLY BATCH')
    after = metrics(one.host, one.admin_port)

    def grown(name, **labels):
        return total(after, name, **labels) - total(before, name, **labels)
    for kind, count in (('write', 30), ('read', 20), ('range', 1), ('batch', 1)):
        assert grown('helenus_coordinator_latency_seconds_count', kind=kind) == count
        assert grown('helenus_coordinator_latency_seconds_bucket', kind=kind, le='+Inf') == count
        assert 0 < grown('helenus_coordinator_latency_seconds_sum', kind=kind) < 10 * count
        assert grown('helenus_requests_total', kind=kind) == count
    assert grown('helenus_replica_latency_seconds_count', kind='write') >= 32
    assert grown('helenus_replica_latency_seconds_count', kind='read') >= 20
    assert grown('helenus_table_writes_total', keyspace='admin_ks', table='t') >= 32
    assert grown('helenus_commitlog_latency_seconds_count') > 0
    assert total(after, 'helenus_request_failures_total') == total(
        before, 'helenus_request_failures_total')
    assert total(after, 'helenus_members',
                 state='up') == 1 and total(after, 'helenus_client_connections') >= 1
    assert total(after, 'process_resident_memory_bytes') > 1 << 20


# What an operator looks for, by the parser's names: counters without their _total.
LOOKED_FOR = '''
    coordinator_latency_seconds replica_latency_seconds commitlog_latency_seconds requests
    request_failures quorum_success_ratio read_repair_ratio read_repairs digest_mismatches
    speculative_retries hints_pending hints_oldest_seconds hints_stored hints_delivered
    dropped_messages repair_last_success_timestamp_seconds repair_longest_unrepaired_seconds
    repair_bytes_compared repair_bytes_moved repair_rows_differing repair_rows_moved
    repair_rows_healed repair_sessions repair_sessions_failed repair_sessions_active
    autorepair_ranges tombstones_scanned table_tombstones_scanned table_tombstones_purged
    table_version_conflicts memtable_bytes commitlog_bytes level_bytes table_bytes
    mailbox_messages corrupt_values member_up clock_behind_seconds schema_agreement
    disk_free_bytes'''.split()


def test_every_metric_is_there_and_explained(one):
    families = {f.name: f for f in metric_families(one.host, one.admin_port)}
    assert [n for n in LOOKED_FOR if f'helenus_{n}' not in families] == []
    assert [n for n, f in families.items() if len(f.documentation) < 10
            or f.type not in ('counter', 'gauge', 'histogram')] == []
    for f in families.values():
        seen = [(s.name, tuple(sorted(s.labels.items()))) for s in f.samples]
        assert len(seen) == len(set(seen)), f.name
        if f.type == 'histogram':
            for labels in {tuple(sorted((k, v) for k, v in s.labels.items() if k != 'le'))
                           for s in f.samples}:
                counts = [s.value for s in f.samples if s.name.endswith('_bucket')
                          and set(labels) <= set(s.labels.items())]
                assert counts == sorted(counts) and len(counts) > 10


@pytest.mark.slow
def test_health_and_metrics_of_a_cluster(make_cluster):
    cluster = make_cluster({'dc1': 3})
    address, other = cluster.nodes[0], cluster.nodes[2]

    def health():
        status, body = ask(None, '/health', host=address, port=7199)
        answer = json.loads(body)
        assert (status == 503) == (answer['status'] == 'error')
        return answer
    clusters.eventually(lambda: health()['status'] == 'ok', 20, 'good health')
    session = cluster.session(address)
    cluster.keyspace(session, 'ks', )
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.kill(other)
    answer = clusters.eventually(lambda: [i for i in health()['items'] if i['name']
                                          == 'node_unreachable'], 30, 'a word about the dead node')
    assert other in answer[0]['text'] and answer[0]['action'] and health()['status'] == 'warn'
    for i in range(50):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k, v) VALUES ({i}, 1)', 'QUORUM'))
    clusters.eventually(lambda: total(metrics(address, 7199), 'helenus_hints_stored_total') > 0, 10,
                        'hints')
    clusters.eventually(lambda: total(metrics(address, 7199), 'helenus_hints_pending') > 0, 20,
                        'hints that wait')
    values = metrics(address, 7199)
    assert total(values, 'helenus_members', state='down') == 1
    assert total(values, 'helenus_requests_total', kind='write', consistency='QUORUM') >= 50
    assert all(abs(v) < 5 for (n, _), v in values.items() if n == 'helenus_clock_behind_seconds')
    with pytest.raises(Exception):
        session.execute(clusters.statement('SELECT * FROM ks.t WHERE k = 1', 'ALL'))
    assert total(metrics(address, 7199), 'helenus_request_failures_total', consistency='ALL',
                 error='unavailable') >= 1
    cluster.start(other)
    clusters.eventually(lambda: total(metrics(address, 7199), 'helenus_hints_delivered_total') > 0,
                        30, 'delivered hints')
    clusters.eventually(lambda: health()['status'] == 'ok', 30, 'good health again')


def api(address, command, port=7199):
    status, body = ask(None, f'/api/v1/{command}', host=address, port=port)
    assert status == 200
    return json.loads(body)


def be_slow(session, table):
    """A read of very many keys, with a name that is markup and values that are secrets."""
    keys = ', '.join(map(str, range(770001, 773000)))
    session.execute(f'SELECT v AS "<img src=x>" FROM {table} WHERE k IN ({keys})')


def slow_queries(address, port=7199):
    return [q for shard in api(address, 'activity', port)['shards'] for q in shard['slow']
            if 'img' in q['text']]


def test_ownership_is_given_for_each_replication(make_cluster):
    cluster = make_cluster({'dc1': 2})
    address = cluster.nodes[0]
    session = cluster.session(address)
    for name, factor in ('one', 1), ('two', 2), ('two_again', 2):
        session.execute(f"CREATE KEYSPACE {name} WITH replication = {{'class': 'SimpleStrategy', "
                        f"'replication_factor': {factor}}}")
    ownership = api(address, 'overview')['ownership']
    assert sorted(round(sum(k['owns'])) for k in ownership) == [100, 200]
    session.execute('DROP KEYSPACE one')
    assert [m['owns'] for m in api(address, 'overview')['members']] == pytest.approx([100, 100])


def test_slow_queries_and_clients_are_told_without_values(make_node, driver):
    node = make_node('--slow-query-log-timeout', '1ms')
    node.start()
    session = driver(on=node)
    session.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 1}")
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')

    def noted():
        be_slow(session, 'ks.t')
        return slow_queries(node.host, node.admin_port)
    clusters.eventually(noted, 30, 'a slow query')
    query = slow_queries(node.host, node.admin_port)[0]
    assert query['text'].startswith('SELECT v AS "<img src=x>" FROM ks.t WHERE k IN (?, ?, ')
    assert len(query['text']) < 100 and '77' not in query['text'] and query['max_us'] > 1000
    clients = [c for shard in api(node.host, 'activity', node.admin_port)['shards']
               for c in shard['clients'] if 'Python' in c['driver_name']]
    assert {c['address'] for c in clients} == {'127.0.0.1'}
    assert sum(c['connections'] for c in clients) >= 2
    tables = {(ks, name): reads for ks, name, reads, *_ in
              api(node.host, 'overview', node.admin_port)['tables']}
    assert tables['ks', 't'] > 0
