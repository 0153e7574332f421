"""The manual's "Move without downtime", from a real Cassandra 5.0, while an application writes.

The application sends each write to both clusters. If HELENUS_ZDM_PROXY is the path of the program
zdm-proxy, the test also runs with an application that talks only to that proxy.
"""

import concurrent.futures
import contextlib
import os
import random
import shutil
import socket
import subprocess
import threading
import time

import pytest

import clusters
import helenus
from sstables import record
from sstables.importing import ONE, migrate, run

import cqlwire  # isort: skip (helenus.py finds it)

# An address that no other test uses.
NODE = 212
ZDM_PROXY = os.environ.get('HELENUS_ZDM_PROXY')
ROWS = 'SELECT k, c, v, writetime(v), s, writetime(s), m, writetime(m) FROM shop.t'


@pytest.fixture
def cassandra(tmp_path):
    if not shutil.which('mvn'):
        pytest.skip('needs Java and Maven')
    source = record.Cassandra(tmp_path / 'cassandra', 'nb', NODE)
    source.env['HEAP'] = '512M'
    try:
        source.run('up')
        yield source
    finally:
        source.run('down')


def connect(host, port=9042):
    return cqlwire.Connection(host, port, version=4, timeout_s=120)


@contextlib.contextmanager
def directly(cassandra, node):
    yield [connect(cassandra.host), node.connect()]


@contextlib.contextmanager
def through_zdm_proxy(cassandra, node):
    port = helenus.free_port()
    settings = {'ORIGIN_CONTACT_POINTS': cassandra.host, 'ORIGIN_PORT': 9042,
                'TARGET_CONTACT_POINTS': node.host, 'TARGET_PORT': node.port,
                'ORIGIN_USERNAME': '', 'ORIGIN_PASSWORD': '',
                'TARGET_USERNAME': '', 'TARGET_PASSWORD': '',
                'PROXY_LISTEN_ADDRESS': '127.0.0.1', 'PROXY_LISTEN_PORT': port,
                'METRICS_ADDRESS': '127.0.0.1', 'METRICS_PORT': helenus.free_port()}

    def listens():
        with socket.socket() as s:
            return s.connect_ex(('127.0.0.1', port)) == 0

    with subprocess.Popen([ZDM_PROXY], env={f'ZDM_{k}': str(v) for k, v in settings.items()}) as p:
        try:
            clusters.eventually(listens)
            yield [connect('127.0.0.1', port)]
        finally:
            p.kill()


def write(connections, r, keys):
    k, c, n = r.choice(keys), r.randrange(5), r.randrange(9)
    using, row = f'USING TIMESTAMP {time.time_ns() // 1000}', f'WHERE k = {k} AND c = {c}'
    statement = r.choice([
        f'INSERT INTO shop.t (k, c, v, s) VALUES ({k}, {c}, {n}, {{{n}}}) {using}',
        f'UPDATE shop.t {using} AND TTL 90000 SET v = {n}, m[{n}] = {c} {row}',
        f'UPDATE shop.t {using} SET s = s + {{{n}}}, m = m - {{{n}}} {row}',
        f'UPDATE shop.t {using} SET s = {{{n}}}, v = null {row}',
        f'DELETE FROM shop.t {using} {row}',
        f'DELETE FROM shop.t {using} WHERE k = {k} AND c > {n}'])
    for connection in connections:
        connection.query(statement)


@contextlib.contextmanager
def application(connections, r):
    """Keeps writing to half of the old partitions, and to new ones."""
    stop = threading.Event()

    def work():
        while not stop.is_set():
            write(connections, r, range(500, 1500))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writing = pool.submit(work)
        try:
            yield
        finally:
            stop.set()
        writing.result()


@pytest.mark.long
@pytest.mark.timeout(1200)
@pytest.mark.parametrize('to_both', [directly, through_zdm_proxy] if ZDM_PROXY else [directly])
def test_move_without_downtime(cassandra, make_node, tmp_path, monkeypatch, to_both):
    monkeypatch.setenv('XDG_STATE_HOME', str(tmp_path / 'state'))
    source, node, r = connect(cassandra.host), make_node().start(), random.Random(1)
    ends = cassandra.host, f'{node.host}:{node.port}'
    source.query(f'CREATE KEYSPACE shop WITH replication = {ONE}')
    source.query('CREATE TABLE shop.t (k int, c int, v int, s set<int>, m map<int, int>, '
                 'PRIMARY KEY (k, c))')
    source.query('CREATE TABLE shop.n (k int PRIMARY KEY, hits counter)')
    source.query('CREATE TABLE shop.purged (k int PRIMARY KEY) WITH gc_grace_seconds = 0')
    source.query('INSERT INTO shop.purged (k) VALUES (1)')
    count = 'UPDATE shop.n SET hits = hits + 3 WHERE k = 1'
    source.query(count)
    for _ in range(4000):
        write([source], r, range(1000))

    run('helenus-migrate', '--schema-only', *ends)

    # No snapshot will know of this deletion.
    source.query('DELETE FROM shop.purged WHERE k = 1')
    cassandra.run('nodetool', 'flush', 'shop')

    def is_purged():
        cassandra.run('nodetool', 'compact', 'shop', 'purged')
        return not list(cassandra.data.glob('shop/purged-*/*-Data.db'))

    clusters.eventually(is_purged)

    with to_both(cassandra, node) as connections, application(connections, r):
        cassandra.run('nodetool', 'snapshot', '-t', 'move', 'shop')
        assert 'missing at TO' in run('helenus-migrate', '--verify', *ends, status=1)
        migrate(node, cassandra.data, '--tag', 'move')
        # Counters are updated only in Cassandra, and are imported again while they are paused.
        source.query(count)
        cassandra.run('nodetool', 'snapshot', '-t', 'counters', '-kt', 'shop.n')
        migrate(node, cassandra.data, '--tag', 'counters')

    run('helenus-migrate', '--verify', '--allow-changed-expiry', *ends)
    target = node.connect()
    for query in ROWS, 'SELECT * FROM shop.n':
        assert target.query(query).rows == source.query(query).rows != []
    assert not target.query('SELECT * FROM shop.purged').rows
