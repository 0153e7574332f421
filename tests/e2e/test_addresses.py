"""Nodes in places where addresses change: seeds by name, probes, replacement by host id, and
private addresses."""

import re
import subprocess
import sys
import urllib.error
import urllib.request

import pytest

import admin
import clusters
import helenus
import rooms
from test_snapshots import fill

pytestmark = pytest.mark.timeout(300)
SMALL = '--shards', '1', '--num-tokens', '4'


def needs_namespaces():
    if problem := rooms.why_not():
        pytest.skip(problem)


def wrapped(path, namespaces, script):
    """Returns a helenusd that runs the script in namespaces of its own first."""
    path.write_text(f"#!/bin/sh\nexec unshare {namespaces} sh -c '{script} && exec \"$@\"' sh "
                    f'{helenus.binary()} "$@"\n')
    path.chmod(0o755)
    return path


class Site:
    """Nodes with one key and one storage port, at the addresses of one base."""

    def __init__(self, make_node, directory):
        self.make_node, self.directory = make_node, directory
        self.base, self.port = clusters.free_base(), helenus.free_port()
        self.key, self.program = directory / 'key', None
        subprocess.run(['sh', '-ec', 'openssl req -x509 -newkey ed25519 -nodes -subj /CN=helenus '
                        '-keyout key -out cert; cat cert >> key'], cwd=directory, check=True,
                       capture_output=True)

    def at(self, number):
        return f'{self.base}.1.{number}'

    def has_own_names(self):
        needs_namespaces()
        files = {'hosts': '', 'nsswitch.conf': 'hosts: files\n', 'host.conf': 'multi on\n'}
        for name, text in files.items():
            (self.directory / name).write_text(text)
        self.program = wrapped(self.directory / 'helenusd', '-m', ' && '.join(
            f'mount --bind {self.directory / name} /etc/{name}' for name in files))

    def name(self, name, *numbers):
        (self.directory / 'hosts').write_text(''.join(f'{self.at(n)} {name}\n' for n in numbers))

    def node(self, number, seeds, *options):
        node = self.make_node('--internode-key-file', str(self.key), '--seeds', seeds, *SMALL,
                              *options, host=self.at(number), program=self.program)
        node.storage_port = self.port
        return node


@pytest.fixture
def site(make_node, tmp_path):
    return Site(make_node, tmp_path)


def probe(node, path, port=None):
    try:
        with urllib.request.urlopen(f'http://{node.host}:{port or node.admin_port}{path}',
                                    timeout=30) as answer:
            return answer.status
    except urllib.error.HTTPError as e:
        return e.code


def versions(node):
    c = node.connect()
    try:
        return c.query('SELECT up, version FROM system_views.node_versions').rows
    finally:
        c.close()


def wait_for_cluster(*nodes):
    clusters.eventually(lambda: all([up for up, _ in versions(n)] == [b'\x01'] * len(nodes)
                                    and probe(n, '/ready') == 200 for n in nodes),
                        90, 'one cluster', 0.1)


@pytest.mark.slow
def test_one_name_for_all_nodes_whose_addresses_change(site):
    site.has_own_names()
    nodes = []
    for order in (3, 1, 2), (2, 3, 1), (1, 2, 3):
        site.name('all', *order)
        nodes.append(site.node(order[0], 'all').start(wait=False))
        clusters.eventually(lambda: probe(nodes[-1], '/live') == 200)
    wait_for_cluster(*nodes)
    fill(nodes[0].connect(), rows=10)

    site.name('all')
    for node in nodes:
        node.terminate()
    for number, node in enumerate(nodes, 11):
        node.host = site.at(number)
        node.start()
    assert [(probe(n, '/live'), probe(n, '/ready')) for n in nodes] == [(200, 503)] * 3
    site.name('all', 13, 12, 11)
    wait_for_cluster(*nodes)
    assert len(nodes[1].connect().query('SELECT * FROM ks.t').rows) == 10


@pytest.mark.slow
def test_new_nodes_wait_for_the_name_of_the_first_seed(site):
    site.has_own_names()
    nodes = [site.node(n, 'first').start(wait=False) for n in (1, 2)]
    for node in nodes:
        clusters.eventually(lambda n=node: 'no name of a seed has an address' in n.log_text())
        assert (probe(node, '/live'), probe(node, '/ready')) == (200, 503)
    site.name('first', 2)
    wait_for_cluster(*nodes)


@pytest.mark.slow
def test_a_first_seed_that_may_not_create_a_cluster_waits_for_one(site):
    seeds = f'{site.at(1)},{site.at(2)}'
    first = site.node(1, seeds, '--create-cluster', 'false').start(wait=False)
    clusters.eventually(lambda: 'none of its seeds answers' in first.log_text())
    assert probe(first, '/ready') == 503
    wait_for_cluster(first, site.node(2, site.at(2)).start())


@pytest.mark.slow
def test_a_dead_node_is_replaced_by_its_host_id(site):
    first, second, third = (site.node(n, site.at(1)).start() for n in (1, 2, 3))
    c = first.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 3}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY)')
    c.query('INSERT INTO ks.t (k) VALUES (1) USING CONSISTENCY ALL')
    host_id = admin.Admin(third.host, third.directory, third.admin_port).get('info')['id']

    def refusal(replaced):
        node = site.node(4, site.at(1), '--replace-address-first-boot', replaced)
        with pytest.raises(RuntimeError):
            node.start()
        return node.log_text()
    assert f'Cannot replace a live node: {host_id}' in refusal(host_id)
    assert 'no member has this host id' in refusal('1' * 8 + '-1111' * 3 + '-' + '1' * 12)
    third.terminate()
    clusters.eventually(lambda: all([b'\x00' in (up for up, _ in versions(n))
                                     for n in (first, second)]))
    new = site.node(5, site.at(1), '--replace-address-first-boot', host_id).start(wait=False)
    wait_for_cluster(first, second, new)
    first.terminate()
    second.terminate()
    assert len(new.connect().query('SELECT * FROM ks.t USING CONSISTENCY ONE').rows) == 1


def test_prefer_local_needs_no_public_address(site):
    """Nobody listens at the public addresses, as behind a NAT that does not route back."""
    nodes = [site.node(n, site.at(1), '--broadcast-address', site.at(100 + n), '--prefer-local',
                       'true').start(wait=n == 1) for n in (1, 2, 3)]
    wait_for_cluster(*nodes)
    fill(nodes[1].connect(), rows=100)
    peers = nodes[0].connect().query('SELECT peer, preferred_ip FROM system.peers_v2').rows
    assert sorted((peer[3], preferred[3]) for peer, preferred in peers) == [(102, 2), (103, 3)]
    assert len(nodes[2].connect().query('SELECT * FROM ks.t').rows) == 100


def test_gossipinfo_is_text_and_shows_the_listen_address(site):
    first = site.node(1, site.at(1)).start()
    fill(first.connect(), rows=1)
    second = site.node(2, site.at(1), '--broadcast-address', site.at(102), '--prefer-local', 'true',
                       '--listen-on-broadcast-address', 'true').start()
    wait_for_cluster(first, second)
    nodes = admin.Admin(second.host, second.directory, second.admin_port).get('gossipinfo')['nodes']
    states = {n['address']: {v['name']: v['value'] for v in n['values']} for n in nodes}
    joined = states[f'{site.at(102)}:{site.port}']
    assert joined['INTERNAL_ADDRESS_AND_PORT'] == f'{site.at(2)}:{site.port}'
    assert re.fullmatch(r'epoch \d+ done, \d+ bytes', joined['MOVES'])
    for state in states.values():
        assert all(value.isascii() and value.isprintable() for value in state.values()), state


def test_other_datacenters_are_reached_at_their_public_addresses(site):
    nodes = [site.node(n, site.at(101), '--broadcast-address', site.at(100 + n), '--prefer-local',
                       'true', '--listen-on-broadcast-address', 'true', '--data-center',
                       f'dc{n}').start() for n in (1, 2)]
    wait_for_cluster(*nodes)
    sockets = subprocess.run(['ss', '-Htn', 'state', 'established', f'sport = :{site.port}'],
                             capture_output=True, text=True, check=True).stdout
    assert {line.split()[2] for line in sockets.splitlines()} == {
        f'{site.at(n)}:{site.port}' for n in (101, 102)}


ASK = """
import http.client, sys
for port, path in zip(sys.argv[2::2], sys.argv[3::2]):
    c = http.client.HTTPConnection(sys.argv[1], int(port), source_address=('192.0.2.9', 0)
                                   if sys.argv[1] != '127.0.0.1' else None)
    c.request('GET', path)
    print(c.getresponse().status)
"""


def test_probes_need_no_password_and_open_nothing_else(make_node, tmp_path):
    needs_namespaces()
    program = wrapped(tmp_path / 'helenusd', '-n', 'ip link set lo up && ip address add '
                      '192.0.2.1/32 dev lo && ip address add 192.0.2.9/32 dev lo')
    node = make_node(*SMALL, '--authenticator', 'PasswordAuthenticator', '--admin-address',
                     '192.0.2.1', '--probe-port', '7198', program=program).start()

    def inside(*command):
        return subprocess.run(['nsenter', '-t', str(node.process.pid), '-n', *map(str, command)],
                              capture_output=True, text=True, check=True).stdout

    def statuses(host, port, *paths):
        return list(map(int, inside(sys.executable, '-c', ASK, host,
                                    *(w for path in paths for w in (port, path))).split()))
    paths = '/live', '/ready', '/health', '/metrics', '/api/v1/tokenfile', '/ready/../health'
    assert statuses('192.0.2.1', 7198, *paths) == [200, 200, 404, 404, 404, 404]
    assert statuses('192.0.2.1', node.admin_port, *paths) == [200, 200, 401, 401, 401, 401]
    assert statuses('127.0.0.1', node.admin_port, '/health') == [200]
    inside(helenus.binary().parent / 'nodetool', '-p', node.admin_port, 'drain')
    assert statuses('192.0.2.1', 7198, '/live', '/ready') == [200, 503]


def test_the_version_has_the_commit(site):
    node = site.node(1, site.at(1)).start()
    version = subprocess.run([helenus.binary(), '--version'], capture_output=True, text=True,
                             check=True).stdout.split()[1]
    commit = r'\+git\d{12}\.[0-9a-f]{8,}' if (helenus.ROOT / '.git').exists() else ''
    assert re.fullmatch(r'\d+\.\d+\.\d+' + commit, version)
    assert [tuple(row) for row in versions(node)] == [(b'\x01', version.encode())]
    assert node.connect().query('SELECT release_version FROM system.local').rows[0][0] == b'5.0.0'
