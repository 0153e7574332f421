"""Cassandra's MBeans under the names of its exporters, and through Jolokia."""

import concurrent.futures
import json
import pathlib
import re
import socket
import urllib.error
import urllib.request

import pytest

import admin
from clusters import eventually

pytestmark = pytest.mark.sanitized

COLLECTORS = pathlib.Path(__file__).parent / 'collectors'
DOMAIN = 'org.apache.cassandra.metrics'
WRITES = f'{DOMAIN}:keyspace=shop,name=WriteLatency,scope=carts,type=Table'


def url_of(node):
    return f'http://{node.host}:{node.admin_port}'


def fetch(url, body=None):
    data = None if body is None else json.dumps(body).encode()
    headers = {'Content-Type': 'application/json'} if data else {}
    with urllib.request.urlopen(urllib.request.Request(url, data, headers), timeout=120) as answer:
        return answer.read().decode()


def jolokia(url, path='', body=None):
    return json.loads(fetch(f'{url}/jolokia/{path}', body))


def create_shop(c):
    c.query("CREATE KEYSPACE shop WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    c.query('CREATE TABLE shop.carts (k int, c int, v text, PRIMARY KEY (k, c))')


def use_shop(c):
    for k in range(30):
        c.query(f"INSERT INTO shop.carts (k, c, v) VALUES ({k}, 0, 'some text')")
    for k in range(20):
        c.query(f'SELECT * FROM shop.carts WHERE k = {k}')
    c.query('SELECT * FROM shop.carts')


def start_shop(make_node):
    node = make_node('--shards', '2', '--min-tracked-partition-size', '1B').start()
    create_shop(node.connect())
    use_shop(node.connect())
    admin.Admin(node.host, node.directory, node.admin_port).post('flush')
    return node


def test_public_dashboards_find_their_series(make_node):
    url = url_of(start_shop(make_node))
    eventually(lambda: 'maxpartitionsize{' in fetch(f'{url}/metrics?names=jmx'))
    sections = re.findall(r'(?m)^\[(\w+)] (.*)\n((?:.+\n)+)',
                          (COLLECTORS / 'queries.txt').read_text())
    assert len(sections) == 3
    for naming, prefix, lines in sections:
        text, queries = fetch(f'{url}/metrics?names={naming}'), dict.fromkeys('+-0', 0)
        for state, count, series in map(str.split, lines.splitlines()):
            assert bool(re.search(f'(?m)^{prefix}{series}', text)) == (state == '+'), series
            queries[state] += int(count)
        print(naming, queries)
        assert queries['+'] >= 0.8 * (queries['+'] + queries['-'])


def test_the_namings_agree(make_node):
    url = url_of(start_shop(make_node))
    text = fetch(f'{url}/metrics?names=cassandra')
    series = [line.rsplit(' ', 1)[0] for line in text.splitlines()]
    assert len(series) == len(set(series))

    def value(pattern):
        found, = re.findall(f'(?m)^cassandra_{pattern}.*}} (.*)', text)
        return float(found)

    us = value('stats.*:carts:writelatency:99thpercentile')
    assert us > 0
    for family in ('table_writelatency_seconds%s{.*"carts"',
                   'keyspace_writelatency_seconds%s{.*"shop"',
                   'table_operation_latency_seconds%s{.*"carts".*"write"'):
        assert value(family % '_count') == 30
        assert value(family % '' + ',quantile="0.99"') == pytest.approx(us / 1e6)
    assert value('client_request_latency_seconds_count.*"range_read"') == 1
    assert value('table_estimated_partitions{.*"carts"') == 30
    assert value('table_estimated_columns{.*"carts".*"0.5"') == 1
    assert value('table_repaired_ratio{.*"carts"') == 1


def test_jolokia_reads(make_node):
    node = start_shop(make_node)
    url = url_of(node)

    def get(path):
        return jolokia(url, path)['value']

    assert get('') == get('version') and get('')['protocol'] == '7.2'
    assert get(f'read/{WRITES}/Count') == get(f'?p=/read/{WRITES}/Co!unt') == 30
    assert get(f'read/{WRITES}/Count,DurationUnit') == {'Count': 30, 'DurationUnit': 'microseconds'}
    assert get(f'read/{WRITES}/Count,Other?ignoreErrors=true') == {'Count': 30}
    everything = get(f'read/{WRITES}').keys()
    assert get(f'read/{WRITES}/*').keys() == everything > {'Count', 'Mean'}
    for names, wanted in ('Count,Mean', {'Count', 'Mean'}), ([None], everything), ([], everything):
        answer = jolokia(url, body={'type': 'read', 'mbean': WRITES, 'attribute': names})
        assert answer['value'].keys() == wanted
    assert get('read/*:name=W*Latency,scope=ca%3Fts,*/Max').keys() == {
        WRITES, WRITES.replace('Table', 'ColumnFamily')}
    assert get(f'search/{WRITES}') == [
        f'{DOMAIN}:type=Table,keyspace=shop,scope=carts,name=WriteLatency']
    assert get('search/*:type=Table') == get('search/*:other=*,*') == []
    assert get('list?maxDepth=1') == {DOMAIN: 1, 'org.apache.cassandra.net': 1}
    assert get(f'list/{WRITES.replace(":", "/")}/attr/Count/type') == 'long'

    listed = {f'{domain}:{keys}': about['attr'].keys()
              for domain, mbeans in get('list').items() for keys, about in mbeans.items()
              if 'keyspace=system' not in keys}
    answers = jolokia(url, 'read', [{'type': 'READ', 'mbean': name} for name in listed])
    assert {a['request']['mbean']: a['value'].keys() for a in answers} == listed

    node.connect().query('DROP KEYSPACE shop')
    eventually(lambda: get('search/*:keyspace=shop,*') == [])


def test_jolokia_refuses(make_node):
    url = url_of(start_shop(make_node))
    read = {'type': 'read', 'mbean': WRITES}
    cases = [({**read, 'type': 'write'}, 403), ({**read, 'type': 'exec'}, 403),
             ({**read, 'target': {'url': url}}, 403), ({**read, 'path': 'x'}, 400),
             ({**read, 'attribute': ['Count', 1]}, 404), ({**read, 'attribute': 'Value'}, 404),
             ({**read, 'mbean': 'java.lang:type="Mémoire"'}, 404), (read, 200), (7, 400), ({}, 400),
             ({'type': 'list', 'path': 'other!'}, 404),
             *(({**read, 'mbean': name}, 400) for name in ('', 'a:', 'a:b', 'a:b=c,', 'a:=', 5))]
    answers = jolokia(url, body=[request for request, _ in cases])
    assert [(a['request'], a['status']) for a in answers] == cases
    assert 'callback' in jolokia(url, 'version?callback=f')['error']

    slow = {'type': 'search', 'mbean': '*:*,type=' + '*' * 250_000}
    for body, limit in (([read] * 1001, '1000 requests'), ([{'type': 'list'}] * 1000, '64 MiB'),
                        (slow, 'comparisons')):
        with pytest.raises(urllib.error.HTTPError) as refusal:
            jolokia(url, body=body)
        assert refusal.value.code == 413 and limit in json.load(refusal.value)['error']
    assert jolokia(url, '../api/v1/drain', {})['status'] == 400


def test_scrapers_take_turns_and_may_hang_up(make_node):
    node = start_shop(make_node)

    def scrape(_):
        with socket.create_connection((node.host, node.admin_port)) as s:
            s.sendall(b'GET /metrics?names=cassandra HTTP/1.0\r\n\r\n')
        return jolokia(url_of(node), f'read/{WRITES}/Count')['value']

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert set(pool.map(scrape, range(24))) == {30}
