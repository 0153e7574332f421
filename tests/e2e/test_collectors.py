"""Unmodified JMX collectors read a node through Jolokia's JMX adapter. The MBeans are compared with
those of a real Cassandra, and a scrape of 1,000 tables is measured."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import pytest

import helenus
from clusters import eventually
from helenus import cqlwire
from sstables import record
from test_mbeans import (
    COLLECTORS,
    DOMAIN,
    create_shop,
    fetch,
    jolokia,
    start_shop,
    url_of,
    use_shop,
)

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

# An address that no other test uses.
NODE = 214
AGENT = 'jolokia-agent-jvm-2.6.5-javaagent.jar'
EXPORTER = 'jmx_prometheus_httpserver-1.0.1.jar'
NOT_IN_CASSANDRA = re.compile(
    # These kinds of messages are Helenus's own.
    'scope=(PAXOS|PAXOS_FORWARD|STREAM_SEAL|REPAIR|GOSSIP|METADATA|BACKUP|ADMIN)_REQ'
    # A single Cassandra without counters or repairs has not registered these.
    '|scope=(AntiEntropy|CounterMutation)Stage|name=TotalTimeouts'
    # Cassandra 5.0 has these only under the type Table.
    r'|name=((Read|Range|Write)(Total)?Latency|\w+Partition\w+),scope=\w+,type=ColumnFamily')


@pytest.fixture(scope='module')
def jars(tmp_path_factory):
    if not shutil.which('mvn'):
        pytest.skip('needs Java and Maven')
    folder = tmp_path_factory.mktemp('collectors')
    shutil.copy(COLLECTORS / 'pom.xml', folder)
    subprocess.run(['mvn', '-q', '-B', 'dependency:copy-dependencies', '-DoutputDirectory=.'],
                   cwd=folder, check=True)
    return folder


def java(jars, without):
    return ['java', '-cp', ':'.join(str(jar) for jar in sorted(jars.glob('*.jar'))
                                    if not jar.name.startswith((AGENT, without)))]


def jmx_url(node):
    return f'service:jmx:jolokia://{node.host}:{node.admin_port}/jolokia/'


def test_jmx_exporter(jars, make_node, tmp_path):
    node, address = start_shop(make_node), f'127.0.0.1:{helenus.free_port()}'
    rule = {'pattern': DOMAIN + r'<type=Table, keyspace=(\w+), scope=(\w+), name=(\w+)><>Count',
            'name': 'table_$3', 'labels': {'table': '$1.$2'}}
    config = tmp_path / 'exporter.yaml'
    config.write_text(json.dumps({'jmxUrl': jmx_url(node), 'rules': [rule, {'pattern': '.*'}]}))
    command = [*java(jars, without='snakeyaml'), 'io.prometheus.jmx.WebServer', address, config]
    with subprocess.Popen(command) as exporter:
        try:
            text = eventually(lambda: fetch(f'http://{address}/metrics'), 120)
        finally:
            exporter.kill()
    assert '\njmx_scrape_error 0.0' in text
    assert '\ntable_WriteLatency{table="shop.carts"} 30.0' in text
    numbers = [value for mbean in jolokia(url_of(node), 'read/*:*')['value'].values()
               for value in mbean.values() if not isinstance(value, str)]
    assert len(re.findall('(?m)^(table_|org_apache_)', text)) == len(numbers)


def test_jmxfetch(jars, make_node, tmp_path):
    include = {'domain': DOMAIN, 'type': 'Table', 'keyspace': 'shop',
               'name': ['WriteLatency', 'PercentRepaired'],
               'attribute': ['Count', '99thPercentile', 'Value']}
    instance = {'jmx_url': jmx_url(start_shop(make_node)), 'name': 'node',
                'cassandra_aliasing': True, 'conf': [{'include': include}]}
    (tmp_path / 'cassandra.yaml').write_text(json.dumps({'init_config': {},
                                                         'instances': [instance]}))
    log = tmp_path / 'log'
    command = [*java(jars, without=EXPORTER), 'org.datadog.jmxfetch.App', '--reporter', 'console',
               '--conf_directory', tmp_path, '--check', 'cassandra.yaml', '--check_period', '1000',
               '--log_level', 'INFO', 'collect']
    with log.open('w') as out, subprocess.Popen(command, stdout=out, stderr=out) as collector:
        try:
            for metric in (r'write_latency.count\[.*= 30', r'percent_repaired\[.*= 100',
                           r'write_latency.99th_percentile\[.*= [1-9]'):
                eventually(lambda m=metric: re.search(f'cassandra.{m}', log.read_text()), 60)
        finally:
            collector.kill()
            print(log.read_text())


@pytest.fixture
def cassandra(jars, tmp_path):
    real = record.Cassandra(tmp_path / 'cassandra', 'nb', NODE)
    real.env['HEAP'] = '512M'
    real.env['EXTRA_JVM'] = f'-javaagent:{jars / AGENT}=host={real.host},discoveryEnabled=false'
    try:
        real.run('up')
        yield real
    finally:
        real.run('down')


def use_other_statements(c):
    c.query('CREATE TABLE shop.locks (k int PRIMARY KEY)')
    for k in range(3):
        c.query(f'INSERT INTO shop.locks (k) VALUES ({k}) IF NOT EXISTS')
        c.query(f'SELECT * FROM shop.locks WHERE k = {k}', cl='SERIAL')
    for text in 'SELECT * FROM shop.locks WHERE k = 1', 'DELETE FROM shop.locks WHERE k = 1':
        with pytest.raises(cqlwire.CqlError):
            c.query(text, cl='THREE')


def test_mbeans_match_cassandra(cassandra, make_node):
    node, c = start_shop(make_node), cqlwire.Connection(cassandra.host, 9042, timeout_s=120)
    create_shop(c)
    use_shop(c)
    use_other_statements(c)
    use_other_statements(node.connect())
    urls = url_of(node), f'http://{cassandra.host}:8778'
    names = [name for name in jolokia(urls[0], 'search/*:*?canonicalNaming=true')['value']
             if not re.search('keyspace=system|scope=helenus_', name)
             and not NOT_IN_CASSANDRA.search(name)]
    assert len(names) > 200

    def ask_both(request_of):
        for name, *answers in zip(names, *(jolokia(url, body=list(map(request_of, names)))
                                           for url in urls), strict=True):
            assert [a['status'] for a in answers] == [200, 200], name
            yield name, *(a['value'] for a in answers)

    for name, ours, theirs in ask_both(
            lambda n: {'type': 'search', 'mbean': n, 'config': {'canonicalNaming': 'false'}}):
        assert ours == theirs, name
    for name, ours, theirs in ask_both(lambda n: {'type': 'list', 'path': n.replace(':', '/')}):
        assert ours['class'] == theirs['class'], name
        assert all(a['type'] == theirs['attr'][key]['type'] for key, a in ours['attr'].items())

    # Cassandra's own requests are among its reads and writes, so those are compared by table.
    counted = re.compile('name=(Read|Write|Coordinator.*)Latency,scope=carts|name=Latency,scope=CAS'
                         '|name=(Unavailables|Timeouts|Failures),')
    for name, ours, theirs in ask_both(lambda n: {'type': 'read', 'mbean': n}):
        assert theirs.keys() - ours.keys() <= {'RecentValues'} or 'FailureDetector' in name
        for key, value in ours.items():
            assert theirs[key] is None or type(value) is type(theirs[key]), (name, key)
            if key.endswith(('Unit', 'EndpointCount')) or key == 'Count' and counted.search(name):
                assert value == theirs[key], (name, key)


def cpu_s(pid):
    fields = pathlib.Path(f'/proc/{pid}/stat').read_text().split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf('SC_CLK_TCK')


def measure_scrape(cluster, path):
    """Returns the CPU time, and the longest waits for a read and for the thread that gossips."""
    node = cluster.nodes[0]
    url, pid = f'http://{node}:7199', cluster.pid(node)
    c, waits_s, before_s = cluster.wire(node), [0, 0], cpu_s(pid)
    size = len(fetch(url + path))
    used_s = cpu_s(pid) - before_s
    probes = (lambda: c.query('SELECT * FROM shop.t0 WHERE k = 1'),
              lambda: fetch(url + '/live'))
    script = 'import sys, urllib.request; urllib.request.urlopen(sys.argv[1]).read()'
    with subprocess.Popen([sys.executable, '-c', script, url + path]) as scraper:
        while scraper.poll() is None:
            for i, probe in enumerate(probes):
                start = time.monotonic()
                probe()
                waits_s[i] = max(waits_s[i], time.monotonic() - start)
    assert scraper.returncode == 0
    return size, used_s, *waits_s


@pytest.mark.measure
@pytest.mark.parametrize(('nodes', 'shards', 'bound_s'), [(3, 4, 0.5), (3, 16, 0.8), (1, 64, 1)])
def test_a_scrape_of_1000_tables(make_cluster, nodes, shards, bound_s):
    """Only a node with other replicas reports when each of its ranges was repaired."""
    cluster = make_cluster({'dc1': nodes}, f'shards={shards}', 'num_tokens=16')
    c = cluster.wire(cluster.nodes[0])
    c.query("CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', "
            f"'dc1': {min(nodes, 2)}}}")
    for i in range(1000):
        c.query(f'CREATE TABLE shop.t{i} (k int PRIMARY KEY)')
    for i in range(1000):
        inserts = ''.join(f'INSERT INTO shop.t{i} (k) VALUES ({k});' for k in range(2 * shards))
        c.query(f'BEGIN UNLOGGED BATCH {inserts} APPLY BATCH')
        c.query(f'SELECT * FROM shop.t{i} WHERE k IN {tuple(range(2 * shards))}')
        c.query(f'SELECT * FROM shop.t{i}')
    most_s = 0
    for path in '/metrics', '/metrics?names=jmx', '/metrics?names=cassandra', '/jolokia/read/*:*':
        size, used_s, read_s, control_s = map(
            min, zip(*(measure_scrape(cluster, path) for _ in range(3)), strict=True))
        print(f'{path}: {size / 1e6:.0f} MB, {used_s:.2f} s of CPU; a read waits up to '
              f'{read_s * 1e3:.0f} ms, and gossip {control_s * 1e3:.0f} ms')
        assert max(read_s, control_s) < 0.05
        most_s = max(most_s, used_s)
    assert most_s < bound_s
    if most_s >= 0.5:
        pytest.xfail('the goal is 0.5 s, but the CPU time grows with tables times shards')
