"""nodetool against real nodes: what it prints, what its switches do, how fast it answers, how it
fails."""

import contextlib
import os
import pathlib
import re
import select
import socket
import statistics
import subprocess
import threading
import time

import pytest
from cassandra.cluster import NoHostAvailable

import clusters
import helenus

pytestmark = pytest.mark.timeout(300)
# What a user waits for, start of the program included. Twenty times as much where a sanitizer
# watches, or the machine is busy with other tests.
ANSWER_S = 0.020


def program():
    named = os.environ.get('NODETOOL')
    path = pathlib.Path(named) if named else helenus.binary().parent / 'nodetool'
    assert os.access(path, os.X_OK), path
    return str(path)


def nodetool(host, *words, status=0):
    done = subprocess.run([program(), '-h', host, *words], capture_output=True, text=True,
                          timeout=180)
    assert done.returncode == status, (words, done.returncode, done.stdout, done.stderr)
    return done.stdout if status == 0 else done.stdout + done.stderr


@pytest.fixture
def three(make_cluster):
    """Two datacenters, of two nodes and one."""
    return make_cluster({'dc1': 2, 'dc2': 1}, 'auto_repair.enabled=false')


def lines_of(text, pattern):
    return [m.groups() for m in re.finditer(pattern, text, re.M)]


def test_status_shows_every_node(three):
    first, second, third = three.nodes
    session = three.session(first)
    three.keyspace(session, 'ks')
    text = clusters.eventually(lambda: (t := nodetool(first, 'status', 'ks')).count('KiB') == 3
                               and t, 20, 'loads')
    rows = lines_of(text, r'^(\w\w)  (\S+) +(\S+ \w+) +(\d+) +(\S+) +([0-9a-f-]{36})  (\S+) *$')
    assert [r[0] for r in rows] == ['UN'] * 3
    assert sorted(r[1] for r in rows) == sorted(three.nodes)
    assert {r[4] for r in rows} == {'100.0%'}
    assert text.startswith('Datacenter: dc1\n===============\nStatus=Up/Down\n|/ '
                           'State=Normal/Leaving/Joining/Moving\n--  Address ')
    assert 'does not exist' in nodetool(first, 'status', 'nosuch', status=1)
    three.kill(third)
    clusters.eventually(lambda: f'DN  {third}' in nodetool(first, 'status', 'ks'), 20,
                        'a node down')
    described = nodetool(first, 'describecluster')
    assert f'UNREACHABLE: [{third}]' in described and '\tdc2 #Nodes: 1 #Down: 1\n' in described
    assert '\tks -> Replication class: NetworkTopologyStrategy {dc1=2, dc2=1}\n' in described
    assert nodetool(first, 'ring', 'ks').count('100.00%') == 16 * 3
    assert third in nodetool(first, 'failuredetector')


def test_endpoints_are_those_that_hold_the_row(three):
    first = three.nodes[0]
    session = three.session(first)
    three.keyspace(session, 'ks', dc1=1, dc2=1)
    session.execute('CREATE TABLE ks.t (a int, b text, v int, PRIMARY KEY ((a, b)))')
    told = nodetool(first, 'getendpoints', 'ks', 't', '7:x').split()
    tokens = session.execute("SELECT token(a, b) AS t FROM ks.t WHERE a = 7 AND b = 'x'").one()
    session.execute(clusters.statement("INSERT INTO ks.t (a, b, v) VALUES (7, 'x', 1)", 'ALL'))
    token = session.execute("SELECT token(a, b) AS t FROM ks.t WHERE a = 7 AND b = 'x'").one().t
    assert tokens is None and len(told) == 2
    for start, end, endpoints in lines_of(nodetool(first, 'describering', 'ks'),
                                          r'start_token:(-?\d+), end_token:(-?\d+), '
                                          r'endpoints:\[([^]]*)\]'):
        start, end = int(start), int(end)
        if start < token <= end or (start >= end and (token > start or token <= end)):
            assert endpoints.split(', ') == told
            break
    else:
        pytest.fail(f'no range holds {token}')
    assert "Unknown keyspace 'nosuch'" in nodetool(first, 'getendpoints', 'nosuch', 't', '1',
                                                   status=1)
    assert "Unknown table 'nosuch'" in nodetool(first, 'getendpoints', 'ks', 'nosuch', '1',
                                                status=1)


def test_binary_is_off_and_on(three):
    first = three.nodes[0]
    session = three.session(first)
    assert re.search(r'^/\S+ +false .* 1? ?\d+ ', nodetool(first, 'clientstats', '--all'), re.M)
    nodetool(first, 'disablebinary')
    assert nodetool(first, 'statusbinary') == 'not running\n'
    with pytest.raises(Exception):
        session.execute('SELECT key FROM system.local')
    session.cluster.shutdown()
    with pytest.raises(NoHostAvailable):
        three.session(first)
    # A connection is closed when its client has taken the last answer, which is looked at in turns.
    clusters.eventually(lambda: 'Total connected clients: 0\n' in nodetool(first, 'clientstats'))
    nodetool(first, 'enablebinary')
    for _ in range(10):  # who was told can connect at once
        socket.create_connection((first, 9042), 10).close()
        nodetool(first, 'disablebinary')
        nodetool(first, 'enablebinary')
    assert nodetool(first, 'statusbinary') == 'running\n'
    assert three.session(first).execute('SELECT key FROM system.local').one().key == 'local'


def test_gossip_off_is_seen_by_others(three):
    first, second, _ = three.nodes
    nodetool(first, 'disablegossip')
    assert nodetool(first, 'statusgossip') == 'not running\n'
    clusters.eventually(lambda: f'DN  {first}' in nodetool(second, 'status'), 20,
                        'the silent node down')
    nodetool(first, 'enablegossip')
    clusters.eventually(lambda: f'UN  {first}' in nodetool(second, 'status'), 20,
                        'the node up again')
    assert 'STATUS:' in nodetool(second, 'gossipinfo')


@pytest.mark.slow
def test_hints_wait_while_paused(three):
    first, second, _ = three.nodes
    session = three.session(first)
    three.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    three.agree()
    assert nodetool(first, 'listpendinghints') == 'This node does not have any pending hints\n'
    three.kill(second)
    clusters.eventually(lambda: f'DN  {second}' in nodetool(first, 'status'), 20, 'a node down')

    def write(k):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k, v) VALUES ({k}, 1)', 'ONE'))

    nodetool(first, 'disablehintsfordc', 'dc1')
    assert 'Data center dc1 is disabled' in nodetool(first, 'statushandoff')
    write(0)
    nodetool(first, 'enablehintsfordc', 'dc1')
    nodetool(first, 'disablehandoff')
    assert 'not running' in nodetool(first, 'statushandoff')
    write(1)
    nodetool(first, 'enablehandoff')
    nodetool(first, 'pausehandoff')
    for k in range(10, 15):
        write(k)
    row = rf'^([0-9a-f-]{{36}}) {re.escape(second)} \S+ +dc1 +(\w+) +(\d+) '
    hints = clusters.eventually(lambda: lines_of(nodetool(first, 'listpendinghints'), row), 20,
                                'hints')
    assert hints[0][1:] == ('DOWN',
                            '5'), 'those of the writes while hints were disabled are not there'
    table = session.execute('SELECT * FROM system_views.pending_hints').all()
    assert [(str(r.host_id), r.status) for r in table] == [(hints[0][0], 'DOWN')]
    three.start(second)
    clusters.eventually(lambda: f'UN  {second}' in nodetool(first, 'status'), 20,
                        'the node up again')
    time.sleep(1.5)  # long enough for hints that are not held back
    assert lines_of(nodetool(first, 'listpendinghints'), row)[0][2] == '5'
    nodetool(first, 'resumehandoff')
    clusters.eventually(lambda: 'any pending' in nodetool(first, 'listpendinghints'), 30,
                        'hints delivered')


def test_truncatehints(three):
    first, second, third = three.nodes
    session = three.session(first)
    three.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    three.agree()
    three.kill(second, third)
    clusters.eventually(lambda: nodetool(first, 'status').count('DN  ') == 2, 20, 'two nodes down')
    session.execute(clusters.statement('INSERT INTO ks.t (k, v) VALUES (1, 1)', 'ONE'))
    clusters.eventually(lambda: len(nodetool(first, 'listpendinghints').splitlines()) == 4, 20,
                        'hints for two')
    nodetool(first, 'truncatehints', third)
    left = nodetool(first, 'listpendinghints')
    assert second in left and third not in left
    nodetool(first, 'truncatehints')
    assert 'any pending' in nodetool(first, 'listpendinghints')
    assert 'not a node of this cluster' in nodetool(first, 'truncatehints', '192.0.2.1', status=1)


def test_settings_act(three, measured):
    first, second, third = three.nodes
    session = three.session(first)
    three.keyspace(session, 'ks')
    session.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH speculative_retry = 'NEVER'")
    three.agree()
    nodetool(first, 'settimeout', 'read', '300')
    assert nodetool(first, 'gettimeout', 'read') == 'Current timeout for type read: 300 ms\n'
    nodetool(first, 'sethintedhandoffthrottlekb', '2048')
    nodetool(first, 'disablehandoff')
    shown = dict(session.execute('SELECT name, value FROM system_views.settings'))
    assert shown['read_request_timeout'] == '300ms' and shown['read_request_timeout_in_ms'] == '300'
    assert shown['hinted_handoff_throttle'] == '2048KiB'
    assert shown['hinted_handoff_enabled'] == 'false'
    assert shown['write_request_timeout'] == '2000ms'
    nodetool(first, 'enablehandoff')
    three.pause(third)
    try:
        began = time.monotonic()
        with pytest.raises(Exception) as e:
            session.execute(clusters.statement('SELECT * FROM ks.t WHERE k = 1', 'ALL'), timeout=60)
        assert not measured or time.monotonic() - began < 3, e.value
    finally:
        three.resume(third)
    nodetool(first, 'settraceprobability', '1')
    assert nodetool(first, 'gettraceprobability') == 'Current trace probability: 1.0\n'
    session.execute('SELECT * FROM ks.t WHERE k = 2')
    nodetool(first, 'settraceprobability', '0')
    clusters.eventually(lambda: session.execute(
        'SELECT count(*) FROM system_traces.sessions').one()[0] > 0, 20, 'a trace')
    nodetool(first, 'setlogginglevel', 'hints', 'DEBUG')
    assert re.search(r'^hints +DEBUG$', nodetool(first, 'getlogginglevels'), re.M)
    nodetool(first, 'setlogginglevel')
    assert 'hints' not in nodetool(first, 'getlogginglevels')
    nodetool(first, 'setmaxhintwindow', '60000')
    assert nodetool(first, 'getmaxhintwindow') == 'Current max hint window: 60000 ms\n'
    for words in (['settimeout', 'nosuch', '1'], ['settimeout', 'read', '-1'],
                  ['settimeout', 'read', 'x'], ['setlogginglevel', 'hints', 'loud'],
                  ['settraceprobability', '2']):
        nodetool(first, *words, status=1)


def test_the_log_tells_what_it_is_told_to(three):
    first = three.nodes[0]
    line = 'closing client connections'
    nodetool(first, 'setlogginglevel', 'admin', 'WARN')
    nodetool(first, 'disablebinary')
    nodetool(first, 'enablebinary')
    assert line not in three.log_text(first)
    nodetool(first, 'setlogginglevel', 'admin')
    nodetool(first, 'disablebinary')
    assert line in three.log_text(first)


def test_repair_and_counters(three):
    first = three.nodes[0]
    session = three.session(first)
    three.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute('INSERT INTO ks.t (k, v) VALUES (1, 1)')
    session.execute('SELECT * FROM ks.t WHERE k = 1')
    nodetool(first, 'flush', 'ks', 't')
    assert 'Unknown keyspace/cf pair (ks.nosuch)' in nodetool(first, 'flush', 'ks', 'nosuch',
                                                              status=1)
    said = nodetool(first, 'repair', '-full', 'ks', 't').splitlines()
    assert all(re.match(r'\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\] ', line) for line in said)
    assert 'Starting repair command #1' in said[0] and 'Repair command #1 finished' in said[-1]
    assert 'Keyspace [nosuch] does not exist' in nodetool(first, 'repair', 'nosuch', status=1)
    assert nodetool(first, 'repair_admin') == 'no sessions\n'
    assert 'FINALIZED' in nodetool(first, 'repair_admin', 'list', '-a')
    stats = nodetool(first, 'tablestats', 'ks.t')
    assert int(re.search(r'Local write count: (\d+)', stats).group(1)) >= 1
    assert re.search(r'Local read latency: \d+\.\d{3} ms',
                     stats) and re.search(r'Space used \(live\): [1-9]', stats)
    assert 'NaN' not in stats and 'Percent repaired: 100.0' in stats
    assert 'Number of partitions (estimate): 1\n' in stats
    assert re.search(r'Percent Repaired +: \d+\.\d%', nodetool(first, 'info'))
    histograms = nodetool(first, 'tablehistograms', 'ks', 't')
    assert histograms.startswith('ks/t histograms\n') and re.search(r'^Max( +[1-9][\d.]*){2} '
                                                                    r'+0.00 +[1-9]\d* +1$',
                                                                    histograms, re.M), histograms
    assert nodetool(first, 'tablehistograms').count(' histograms\n') > 8
    assert 'Unknown table' in nodetool(first, 'tablehistograms', 'ks.nosuch', status=1)
    assert re.search(r'^ReadStage +0 +0 +[1-9]', nodetool(first, 'tpstats'), re.M)
    assert re.search(r'^Small messages +n/a +\d+ +[1-9]\d* +\d+$', nodetool(first, 'netstats'),
                     re.M)
    assert re.search(r'^99% +[1-9]', nodetool(first, 'proxyhistograms'), re.M)
    assert re.search(r'^MUTATION_REQ +0 ', nodetool(first, 'tpstats'), re.M)


@pytest.mark.slow
def test_every_command_answers_soon(three):
    first = three.nodes[0]
    factor = 20 if helenus.sanitized(helenus.binary()) else 5
    commands = ['status', 'info', 'version', 'ring', 'describecluster', 'gossipinfo',
                'failuredetector', 'statusbinary', 'statusgossip', 'statushandoff',
                'netstats', 'tpstats', 'tablestats', 'proxyhistograms', 'compactionstats',
                'getlogginglevels', 'clientstats', 'listpendinghints',
                'gettraceprobability', 'getseeds', 'checktokenmetadata', 'pausehandoff',
                'resumehandoff', 'help']
    for command in commands:
        taken = []
        for _ in range(5):
            began = time.monotonic()
            nodetool(first, command)
            taken.append(time.monotonic() - began)
        assert statistics.median(taken) < ANSWER_S * factor, (command, taken)


def test_failures_are_one_line(three):
    first = three.nodes[0]
    port = helenus.free_port()
    assert nodetool('127.0.0.1', '-p', str(port), 'status', status=1) == \
        f"nodetool: Failed to connect to '127.0.0.1:{port}' - ConnectException: 'Connection refused (Connection refused)'.\n"
    assert 'UnknownHostException' in nodetool('no.such.host.invalid', 'status', status=1)
    assert nodetool(first, 'nosuchcommand', status=1) == \
        "nodetool: Found unexpected parameters: [nosuchcommand]\nSee 'nodetool help' or 'nodetool help <command>'.\n"
    assert nodetool(first, 'enableauditlog', status=1).count('\n') == 1
    nodetool(first, '-pw', 'f' * 64, 'disablegossip', status=1)
    assert nodetool(first, 'statusgossip') == 'running\n', 'a wrong token changes nothing'


class Relay:
    """Listens on a port of 127.0.0.1 as a stranger might, and passes on what nodetool and the node
    say to each other, having put the node's own name in."""

    def __init__(self, node):
        self.node, self.heard = node, b''
        self.listener = socket.create_server(('127.0.0.1', 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                with client, socket.create_connection((self.node.host, self.node.admin_port)) as s:
                    self.pass_on(client, s)

    def pass_on(self, client, node):
        while True:
            for ready in select.select([client, node], [], [])[0]:
                data = ready.recv(65536)
                if not data:
                    return
                if ready is client:
                    self.heard += data
                    node.sendall(data.replace(b'Host: 127.0.0.1', b'Host: 127.0.1.1'))
                else:
                    client.sendall(data)


def test_the_token_is_not_sent(tmp_path):
    node = helenus.Node(tmp_path / 'node', host='127.0.1.1')
    node.start()
    relay = Relay(node)
    here, there = ['-p', str(node.admin_port)], ['-p', str(relay.port)]
    token = (node.directory / 'admin.token').read_text().strip()
    try:
        nodetool('127.0.1.1', *here, 'settraceprobability', '0.5')
        said = nodetool('127.0.0.1', *there, 'settraceprobability', '1', status=1)
        assert 'the proof of the admin token is invalid' in said
        assert b'POST /api/v1/settraceprobability' in relay.heard
        assert token.encode() not in relay.heard
        assert '0.5' in nodetool('127.0.0.1', *there, 'gettraceprobability')
        # Whoever gives the token himself says whom he trusts.
        nodetool('127.0.0.1', *there, '-pw', token, 'settraceprobability', '0.25')
        nodetool('127.0.0.1', *there, '-pwf', str(node.directory / 'admin.token'),
                 'settraceprobability', '0.75')
        assert '0.75' in nodetool('127.0.1.1', *here, 'gettraceprobability')
    finally:
        relay.listener.close()
        node.terminate()


@pytest.mark.parametrize('name, words', [
    ('nodetool', ['help']), ('cqlsh', ['--help']), ('helenus-cluster', ['--help']),
    ('helenus-migrate', ['--help']), ('helenus-stress', ['--help'])])
def test_output_that_is_lost_is_an_error(name, words):
    """Of each program that prints, as a script would have it go into a file."""
    with open('/dev/full', 'w') as full:
        done = subprocess.run([pathlib.Path(program()).with_name(name), *words], stdout=full,
                              stderr=subprocess.PIPE, text=True, timeout=60)
    assert done.returncode and 'the output is incomplete' in done.stderr, done


@pytest.mark.long
def test_long_work_is_waited_for():
    """Nothing is heard of the node for longer than a question may take."""
    def answer():
        for delay_s, body in (0, b'{"placing": []}'), (121, b'{"partitions": 5}'):
            client, _ = listener.accept()
            with client:
                client.recv(65536)
                time.sleep(delay_s)
                client.sendall(b'HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s'
                               % (len(body), body))
    with socket.create_server(('127.0.0.1', 0)) as listener:
        threading.Thread(target=answer, daemon=True).start()
        assert 'Dropped 5 partitions' in nodetool(
            '127.0.0.1', '-p', str(listener.getsockname()[1]), '-pw', 'f' * 64, 'cleanup')


def test_drain_and_stop(three):
    first, second, _ = three.nodes
    session = three.session(first)
    three.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute(clusters.statement('INSERT INTO ks.t (k, v) VALUES (1, 1)', 'ALL'))
    session.cluster.shutdown()
    nodetool(first, 'drain')
    assert nodetool(first, 'netstats').startswith('Mode: DRAINED\n')
    assert nodetool(first, 'statusbinary') == 'not running\n'
    nodetool(first, 'enablebinary', status=1)
    clusters.eventually(lambda: f'DN  {first}' in nodetool(second, 'status'), 20,
                        'the drained node down')
    three.expected_dead.add(first)
    assert nodetool(first, 'stopdaemon') == 'Cassandra has shutdown.\n'
    clusters.eventually(lambda: not three.alive(first), 30, 'the end of the node')
    three.start(first)
    clusters.eventually(lambda: three.session(first).execute(
        clusters.statement('SELECT v FROM ks.t WHERE k = 1', 'ONE')).one().v == 1, 30,
                        'the row after the restart')
