"""Careless clients on one port stop neither the node nor the clients of another port."""

import contextlib
import os
import random
import resource
import socket

import pytest

import dynamo
import helenus
from clusters import eventually
from dynamo import S, create, post
from test_admin_crowded import memory_bytes
from test_dynamodb_http import MIB, open_socket, read_response, request


def start(make_node, *options):
    node = make_node(*options)
    node.url = dynamo.open_port(node)
    return node.start()


def get(url, path):
    with contextlib.closing(dynamo.connect(url)) as connection:
        connection.request('GET', path)
        response = connection.getresponse()
        return response.status, response.read().decode()


def is_closed(s):
    try:
        return s.recv(1, socket.MSG_PEEK) == b''
    except ConnectionError:
        return True


@pytest.mark.sanitized
def test_descriptors_are_reserved_for_the_node(make_node):
    node = start(make_node, '--commitlog-segment-size', '1MiB')
    c = node.connect()
    c.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE k.t (p int PRIMARY KEY, v blob)')
    pid, idle = node.process.pid, open_socket(node)
    idle.settimeout(30)  # it would stay for a minute
    idle.sendall(request('ListTables', {}))
    with idle.makefile('rb') as file:
        read_response(file)
    limit = 2 * (len(os.listdir(f'/proc/{pid}/fd')) + 20)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (limit, limit))
    with idle, contextlib.ExitStack() as crowd:

        def is_full():
            for _ in range(limit // 2):
                crowd.enter_context(open_socket(node))
                crowd.enter_context(socket.create_connection((node.host, node.port), 60))
            return 'file descriptors' in get(f'http://{node.host}:{node.admin_port}', '/health')[1]

        eventually(is_full, pause_s=1)
        for p in range(30):  # several new segments of the commit log
            c.query(f'INSERT INTO k.t (p, v) VALUES ({p}, ?)', [random.randbytes(100_000)])
        assert is_closed(idle)


def test_connections_without_a_login_are_ended_on_all_ports(make_node):
    """Those of both ports count together."""
    if helenus.raise_open_files() < 1200:
        pytest.skip('this process may open too few files')
    node = start(make_node, '--authenticator', 'PasswordAuthenticator', '--shards', '1')
    with contextlib.ExitStack() as crowd:
        first = crowd.enter_context(open_socket(node))
        first.sendall(b'GET / HTTP/1.1\r\nHost: test\r\n\r\n')
        with first.makefile('rb') as file:
            read_response(file)
        for _ in range(1000):
            crowd.enter_context(socket.create_connection((node.host, node.port), 60))
        first.settimeout(30)  # an idle connection of a known client stays for a minute
        assert is_closed(first)


@pytest.mark.slow
@pytest.mark.unsanitized('it limits memory')
def test_answers_that_nobody_reads_are_freed_under_a_memory_cap(make_node):
    node = start(make_node, '--native-transport-max-request-data-in-flight', '32MiB', '--shards', '2')
    db = dynamo.client(node.url)
    table = create(db, types={'p': 'S'})
    keys = [{'p': S(str(k))} for k in range(40)]
    for key in keys:
        db.put_item(TableName=table, Item={**key, 'v': S(random.randbytes(195_000).hex())})
    cap = memory_bytes(node, 'VmData') + 700 * MIB
    resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (cap, cap))
    batch = request('BatchGetItem', {'RequestItems': {table: {'Keys': keys}}})
    with contextlib.ExitStack() as crowd:
        sockets = [crowd.enter_context(open_socket(node)) for _ in range(100)]
        for s in sockets:  # all at once
            s.sendall(batch)
        for s in sockets:
            is_closed(s)
        for _ in range(10):  # one at a time, so that their answers are large
            s = crowd.enter_context(open_socket(node))
            s.sendall(batch)
            is_closed(s)
        # It needs half of the memory. A response that is not read is given up only after 30 s.
        eventually(lambda: post(node.url, 'ListTables', b'{}'.ljust(4 * MIB))[0] == 200, 20,
                   pause_s=0.2)


@pytest.mark.slow
def test_the_check_for_load_balancers_follows_ready(make_cluster):
    cluster = make_cluster({'dc1': 2}, f'dynamodb_port={dynamo.PORT}')
    first, other = cluster.nodes
    url = dynamo.url_of(first)
    eventually(lambda: get(url, '/') == (200, 'ok\n'))
    cluster.stop(other)
    eventually(lambda: get(url, '/') == (503, 'not ready\n'))
