"""A node knows who it is: copies of data directories never displace the running members, and
clone_as makes them a cluster of their own. A first seed that has lost its disk does not go on
serving an empty cluster."""

import pathlib
import shutil
import signal
import subprocess

import pytest

import admin
import clusters
import helenus
from test_cluster_topology import run_by_hand

ROWS = 20


def fill(cluster, **factors):
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', **factors)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    for k in range(ROWS):
        clusters.eventually(lambda k=k: insert(cluster, cluster.nodes[0], k), 60, 'a write')
    session.cluster.shutdown()


def query(cluster, node, text):
    connection = cluster.wire(node)
    try:
        return connection.query(text)
    finally:
        connection.close()


def insert(cluster, node, k):
    query(cluster, node, f'INSERT INTO ks.t (k) VALUES ({k}) USING CONSISTENCY ALL')
    return True


def has_rows(cluster, node, count, level='ALL'):
    clusters.eventually(
        lambda: len(query(cluster, node, f'SELECT k FROM ks.t USING CONSISTENCY {level}').rows)
        == count, 60, f'{count} rows through {node}')


def peers(cluster, node):
    return {'.'.join(map(str, bytes(row[0]))) for row in cluster.peers_of(node)}


class Copy:
    """A copy of a running node's data directory, which runs at an address of its own."""

    def __init__(self, cluster, node, directory):
        self.config = cluster.directory / node / 'helenus.yaml'
        self.address = f'{cluster.base}.200.{node.rpartition(".")[2]}'
        self.directory = directory / f'copy-{node}'
        self.log = pathlib.Path(f'{self.directory}.log')
        self.process = None
        cluster.pause(node)
        subprocess.run(['cp', '-a', '--sparse=always', cluster.directory / node / 'data',
                        self.directory], check=True)
        cluster.resume(node)

    def start(self, seed, *options):
        with self.log.open('wb') as log:
            self.process = subprocess.Popen(
                [helenus.binary(), '--config', self.config, '--directory', self.directory,
                 '--listen-address', self.address, '--rpc-address', self.address, '--seeds', seed,
                 *options], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(120) == 0

    def refusal(self):
        """Waits until it has ended by itself without having served, and returns its log."""
        assert self.process.wait(120) > 0
        text = self.log.read_text()
        assert 'serving CQL' not in text
        return text


@pytest.fixture
def copy_of(tmp_path):
    copies = []

    def make(cluster, node):
        copies.append(Copy(cluster, node, tmp_path))
        return copies[-1]
    yield make
    for copy in copies:
        if copy.process:
            clusters.terminate(copy.process)


@pytest.mark.sanitized
def test_copies_of_a_running_cluster_stop(make_cluster, copy_of):
    cluster = make_cluster({'dc1': 3}, 'internode_tcp_connect_timeout=60s')
    fill(cluster)
    copies = [copy_of(cluster, node) for node in cluster.nodes]
    for copy in copies:
        copy.start(copies[0].address)
    for copy, node in zip(copies, cluster.nodes):
        assert f"uses this node's host id, at {node}:" in copy.refusal()
    has_rows(cluster, cluster.nodes[0], ROWS)
    assert peers(cluster, cluster.nodes[0]) == set(cluster.nodes[1:])

    # A service manager starts the copy again, at a moment when the original is down.
    cluster.kill(cluster.nodes[2])
    copies[2].start(cluster.nodes[0])
    assert f'is a copy of that of the node at {cluster.nodes[2]}:' in copies[2].refusal()

    # The refusal names clone_as, which works on such a copy.
    copies[2].start(copies[2].address, '--clone-as', 'staging')
    has_rows(cluster, copies[2].address, ROWS, 'ONE')


@pytest.mark.slow
def test_a_member_that_was_moved_does_not_take_its_place_back(make_cluster, copy_of):
    """The old machine boots again. Its address has not changed, so only its peers can tell it."""
    cluster = make_cluster({'dc1': 2})
    stays, old = cluster.nodes
    fill(cluster)
    moved = copy_of(cluster, old)
    cluster.kill(old)
    moved.start(stays, '--rolled-back-start', 'allow')

    def has_moved():
        if moved.process.poll() is not None:  # the original wrote a mark after it was copied
            moved.start(stays, '--rolled-back-start', 'allow')
        return peers(cluster, stays) == {moved.address} and insert(cluster, moved.address, ROWS)
    clusters.eventually(has_moved, 60, 'the move')

    again = subprocess.run([helenus.binary(), '--config', moved.config], stdin=subprocess.DEVNULL,
                           capture_output=True, text=True, timeout=120)
    assert again.returncode == 1 and f"host id, at {moved.address}:" in again.stderr
    has_rows(cluster, moved.address, ROWS + 1)
    clusters.eventually(lambda: peers(cluster, stays) == {moved.address}, 60, 'its new address')


@pytest.mark.slow
@pytest.mark.sanitized
def test_clones_form_a_cluster_of_their_own(make_cluster, copy_of):
    cluster = make_cluster({'dc1': 3})
    fill(cluster)
    copies = [copy_of(cluster, node) for node in cluster.nodes]
    seed = copies[0].address
    name = admin.Admin(cluster.nodes[0], cluster.directory).get('info')['cluster_name']
    copies[0].start(seed, '--clone-as', name)
    assert 'has that name already' in copies[0].refusal()

    for copy in copies:
        copy.start(seed, '--clone-as', 'staging')
    has_rows(cluster, seed, ROWS)
    # A replica answers reads a moment before it takes clients, and only then is it a peer.
    clusters.eventually(lambda: peers(cluster, seed) == {copy.address for copy in copies[1:]}, 60,
                        'the clones being peers')
    clusters.eventually(lambda: insert(cluster, seed, ROWS), 60, 'a write to the clone')
    clusters.eventually(lambda: query(cluster, seed, 'CREATE TABLE IF NOT EXISTS ks.u '
                                                     '(k int PRIMARY KEY)'), 60, 'a new table')

    def cluster_id(node, directory):
        nodes = admin.Admin(node, directory).get('gossipinfo')['nodes']
        (only,) = {v['value'] for n in nodes for v in n['values'] if v['name'] == 'CLUSTER_ID'}
        return only
    assert cluster_id(seed, copies[0].directory) != cluster_id(cluster.nodes[0], cluster.directory)

    # The option may stay, or give way to cluster_name.
    for copy, option in (copies[1], '--clone-as'), (copies[2], '--cluster-name'):
        copy.stop()
        copy.start(seed, option, 'staging')
    has_rows(cluster, copies[2].address, ROWS + 1)
    has_rows(cluster, cluster.nodes[0], ROWS)
    assert peers(cluster, cluster.nodes[0]) == set(cluster.nodes[1:])
    assert not any('staging' in cluster.log_text(node) for node in cluster.nodes)


def health(cluster, node):
    items = admin.Admin(node, cluster.directory).get('health')['items']
    return {item['name']: item for item in items}


def refuses_clients(cluster, node):
    try:
        cluster.wire(node).close()
    except ConnectionRefusedError:
        return True
    return False


@pytest.mark.sanitized
def test_the_only_seed_has_lost_its_disk(make_cluster):
    cluster = make_cluster({'dc1': 3})
    seed, *others = cluster.nodes
    fill(cluster)
    data = cluster.directory / seed / 'data'
    key = (data / 'internode.key').read_bytes()

    def start_empty(*options, may_create=False):
        shutil.rmtree(data)
        data.mkdir()
        if may_create:
            (data / 'create-cluster').touch()
        (data / 'internode.key').touch(0o600)
        (data / 'internode.key').write_bytes(key)
        return run_by_hand(cluster, seed, '--seeds', seed, *options)

    cluster.kill(seed)
    process = start_empty(may_create=True)
    try:
        item = clusters.eventually(lambda: health(cluster, seed)['other_cluster'], 60)
        assert item['status'] == 'error' and 'replace_address_first_boot' in item['action']
        clusters.eventually(lambda: refuses_clients(cluster, seed), 60, 'a closed port')
        with pytest.raises(admin.Refused, match='wrong cluster'):
            admin.Admin(seed, data).post('enablebinary')
        for node in others:
            item = clusters.eventually(lambda node=node: health(cluster, node)['other_cluster'], 60)
            assert f'{seed}:' in item['text']
            has_rows(cluster, node, ROWS, 'QUORUM')
        clusters.terminate(process)

        process = start_empty('--replace-address-first-boot', seed)
        has_rows(cluster, seed, ROWS)
        for node in cluster.nodes:
            clusters.eventually(lambda node=node: 'other_cluster' not in health(cluster, node), 60)
            clusters.eventually(lambda node=node: len(cluster.peers_of(node)) == 2, 60)
    finally:
        clusters.terminate(process)


def test_a_newcomer_does_not_stop_a_single_node(make_cluster, tmp_path):
    """The newcomer has founded a cluster and made a table before it dials its other seed."""
    cluster = make_cluster({'dc1': 1})
    (real,) = cluster.nodes
    fill(cluster)
    cluster.stop(real)
    new = f'{cluster.base}.200.1'
    (tmp_path / 'new').mkdir()
    (tmp_path / 'new/create-cluster').touch()
    process = run_by_hand(cluster, real, '--directory', tmp_path / 'new', '--listen-address', new,
                          '--rpc-address', new, '--seeds', f'{new},{real}', '--internode-key-file',
                          cluster.directory / real / 'data' / 'internode.key')
    try:
        clusters.eventually(lambda: query(
            cluster, new, "CREATE KEYSPACE IF NOT EXISTS ks WITH replication = "
                          "{'class': 'SimpleStrategy', 'replication_factor': 1}"), 60)
        query(cluster, new, 'CREATE TABLE ks.t (k int PRIMARY KEY)')
        cluster.start(real)
        for node in real, new:
            item = clusters.eventually(lambda node=node: health(cluster, node)['other_cluster'], 60)
            assert item['status'] == 'warn'
        has_rows(cluster, real, ROWS)
    finally:
        clusters.terminate(process)
