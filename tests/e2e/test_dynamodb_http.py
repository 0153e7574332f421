"""The HTTP side of DynamoDB's API, and input beyond its limits."""

import json
import re
import select
import socket
import urllib.parse
import zlib

import pytest

import clusters
import dynamo
from dynamo import N, S, create, post

MIB = 1 << 20


@pytest.fixture(scope='module')
def node():
    with dynamo.own_node() as node:
        node.table = create(dynamo.client(node.url))
        yield node


def open_socket(node):
    url = urllib.parse.urlsplit(node.url)
    return socket.create_connection((url.hostname, url.port), timeout=60)


def request(operation, parameters, length=None):
    body = json.dumps(parameters).encode()
    headers = dynamo.headers_of(operation) | {'Host': 'test', 'Content-Length': length or len(body)}
    head = ''.join(f'{name}: {value}\r\n' for name, value in headers.items())
    return f'POST / HTTP/1.1\r\n{head}\r\n'.encode() + body


def read_response(file):
    status = int(file.readline().split()[1])
    headers = dict(line.decode().lower().strip().split(': ')
                   for line in iter(file.readline, b'\r\n'))
    body = file.read(int(headers['content-length']))
    assert headers['date'].endswith(' gmt')
    assert int(headers['x-amz-crc32']) == zlib.crc32(body)
    return status, body


def test_the_port_is_off_by_default(make_node):
    rows = make_node().start().connect().query(
        "SELECT value FROM system_views.settings WHERE name = 'dynamodb_port'").rows
    assert [tuple(row) for row in rows] == [(b'0',)]


@pytest.mark.sanitized
def test_pipelined_requests_are_answered_in_order(node):
    key = {'p': S('pipelined'), 's': N(0)}
    update = request('UpdateItem', {'TableName': node.table, 'Key': key, 'ReturnValues': 'ALL_NEW',
                                    'UpdateExpression': 'ADD n :n', **dynamo.values(n=N(1))})
    with open_socket(node) as s, s.makefile('rb') as file:
        s.sendall(update * 50 + b'GET / HTTP/1.1\r\nHost: test\r\n\r\n')
        for n in range(1, 51):
            assert json.loads(read_response(file)[1])['Attributes']['n'] == N(n)
        assert read_response(file)[0] == 200


@pytest.mark.sanitized
def test_a_client_may_leave_at_any_time(node):
    puts = [{'PutRequest': {'Item': {'p': S(f'left{i}'), 's': N(0)}}} for i in range(25)]
    whole = request('BatchWriteItem', {'RequestItems': {node.table: puts}})
    for length in [*range(1, len(whole), 97), *[len(whole)] * 30]:
        with open_socket(node) as s:
            s.sendall(whole[:length])
    db = dynamo.client(node.url)
    clusters.eventually(lambda: 'Item' in db.get_item(TableName=node.table,
                                                      Key=puts[-1]['PutRequest']['Item']))


@pytest.mark.sanitized
@pytest.mark.parametrize('sent, status', [
    (request('ListTables', {}, 16 * MIB + 1), 413),
    (b'POST / HTTP/1.1\r\nHost: test\r\nTransfer-Encoding: chunked\r\n\r\n', 411),
    (b'DELETE / HTTP/1.1\r\nHost: test\r\n\r\n', 404),
    (b'POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 2\r\n\r\n{}', 400),
    (b'\x04\0\0\0\x05\0\0\0\0', 400),
    (request('ListTables', {}).replace(b'Host: test\r\n', b''), 400),
    (request('ListTables', {}).replace(b'Host: test', b'Host: page.example'), 403),
    (request('ListTables', {}).replace(b'Host:', b'Origin: http://page.example\r\nHost:'), 403),
], ids=['large', 'chunked', 'method', 'unsigned', 'cql', 'no_host', 'host', 'origin'])
def test_refused_requests(node, sent, status):
    with open_socket(node) as s, s.makefile('rb') as file:
        s.sendall(sent)
        got, body = read_response(file)
        assert got == status and '__type' in json.loads(body)


@pytest.mark.sanitized
@pytest.mark.parametrize('body', [b'', b'[]', b'{"TableName":', b'{"TableName":"\xff"}', b'{} {}',
                                  b'{"TableName":5}', b'[' * 100_000],
                         ids=lambda body: repr(body[:20]))
def test_bodies_that_are_not_requests(node, body):
    status, said = post(node.url, 'DescribeTable', body)
    assert status == 400 and said['__type'].endswith('#SerializationException')


def repeated(part):
    return b','.join([part] * ((16 * MIB - 1000) // (len(part) + 1)))


LARGE = {
    'values': ('ListTables', lambda: b'{"x":[%s]}' % repeated(b'0'), '2500000 JSON values'),
    'list': ('PutItem', lambda: b'{"TableName":"abc","Item":{"a":{"L":[%s]}}}'
             % repeated(b'{"NULL":true}'), 'Item size has exceeded'),
    'set': ('PutItem', lambda: b'{"TableName":"abc","Item":{"a":{"NS":[%s]}}}'
            % repeated(b'"1e125"'), 'more than 128 MiB'),
    'numbers': ('PutItem', lambda: b'{"TableName":"abc","Item":{"a":{"L":[%s]}}}'
                % repeated(b'{"N":"1e125"}'), 'more than 128 MiB'),
    'keys': ('BatchGetItem', lambda: b'{"RequestItems":{"abc":{"Keys":[%s]}}}'
             % repeated(b'{"p":{"S":"abcdefghij"}}'), 'less than or equal to 100'),
    'tables': ('BatchGetItem', lambda: b'{"RequestItems":{%s}}'
               % repeated(b'"abc":{"Keys":[{"p":{"S":"a"}}]}'), '2500000 JSON values'),
    'definitions': ('CreateTable', lambda: b'{"TableName":"abc","BillingMode":"PAY_PER_REQUEST",'
                    b'"KeySchema":[{"AttributeName":"p","KeyType":"HASH"}],"AttributeDefinitions":'
                    b'[%s]}' % repeated(b'{"AttributeName":"p","AttributeType":"S"}'),
                    'AttributeDefinitions'),
    'indexes': ('CreateTable', lambda: b'{"TableName":"abc","BillingMode":"PAY_PER_REQUEST",'
                b'"KeySchema":[{"AttributeName":"p","KeyType":"HASH"}],"AttributeDefinitions":[],'
                b'"GlobalSecondaryIndexes":[%s]}' % repeated(
                    b'{"IndexName":"abc","Projection":{},"KeySchema":[{"AttributeName":"p",'
                    b'"KeyType":"HASH"}]}'), 'limit of 20'),
}


@pytest.mark.unsanitized('it measures memory')
@pytest.mark.parametrize('case', LARGE)
@pytest.mark.slow
def test_the_largest_bodies_are_refused_in_bounded_memory(make_node, case):
    operation, body, message = LARGE[case]
    node = make_node()
    url = dynamo.open_port(node)
    node.start()
    status, said = post(url, operation, body())
    assert status == 400 and re.search(message, json.dumps(said)), said
    with open(f'/proc/{node.process.pid}/status') as file:
        assert int(re.search(r'VmHWM:\s+(\d+)', file.read())[1]) << 10 < 256 * MIB


@pytest.mark.sanitized
def test_announced_bodies_are_throttled_when_memory_is_short(make_node):
    node = make_node('--native-transport-max-request-data-in-flight', '64MiB', '--shards', '1')
    node.url = dynamo.open_port(node)
    node.start()
    sockets = [open_socket(node) for _ in range(3)]
    for s in sockets:
        s.sendall(request('ListTables', {}, 15 * MIB))
    (refused, *_), _, _ = select.select(sockets, [], [], 60)
    with refused.makefile('rb') as file:
        assert b'ThrottlingException' in read_response(file)[1]
    for s in sockets:
        s.close()
    clusters.eventually(lambda: post(node.url, 'ListTables', b'{}'.ljust(15 * MIB))[0] == 200)
