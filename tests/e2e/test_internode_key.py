"""The key by which the nodes of a cluster know each other: who is let in, and how a cluster without
one gets it while it serves."""

import shutil
import socket
import subprocess
import threading

import pytest
from cassandra.policies import RetryPolicy

import admin
import clusters
import helenus
from test_nodetool import nodetool
from test_old_directory import DIRECTORIES, extracted


def key_of(cluster, node):
    return cluster.directory / node / 'data' / 'internode.key'


def health(cluster, node):
    port = 7199
    found = admin.Admin(node, cluster.directory / node / 'data', port).get('health')
    return {i['name'] for i in found['items']}


def stranger(cluster, directory, *options):
    """Starts a node that knows the cluster's name and seeds; its output is read as text."""
    address = cluster.nodes[0].rpartition('.')[0] + '.99'
    name = cluster.run('status').split()[0]
    command = [str(helenus.binary()), '--directory', str(directory), '--cluster-name', name,
               '--data-center', 'dc1', '--listen-address', address, '--rpc-address', address,
               '--seeds', cluster.nodes[0], *options]
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, start_new_session=True)


def test_who_lacks_the_key_stays_out(make_cluster, tmp_path):
    """History 9: nor does an option of Cassandra's let a stranger in, who says where he stands or
    speaks TLS."""
    cluster = make_cluster({'dc1': 2}, 'server_encryption_options.internode_encryption=dc',
                           'server_encryption_options.require_client_auth=false')
    assert len({key_of(cluster, n).read_bytes() for n in cluster.nodes}) == 1
    process = stranger(cluster, tmp_path / 'a')
    assert process.wait(30) != 0 and 'Copy it from a node of the cluster' in process.stdout.read()
    # One with a key of his own (that of a cluster which he founded), and one who wants no TLS.
    founder = subprocess.Popen([str(helenus.binary()), '--directory', str(tmp_path / 'b'),
                                '--listen-address', '127.0.0.1', '--storage-port',
                                str(helenus.free_port()), '--native-transport-port',
                                str(helenus.free_port()), '--admin-port', '0'],
                               stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL, start_new_session=True)
    clusters.eventually((tmp_path / 'b' / 'internode.key').exists)
    clusters.terminate(founder)
    for options in (('--internode-key-file', str(tmp_path / 'b' / 'internode.key')),
                    ('--server-encryption-options.optional', 'true')):
        process = stranger(cluster, tmp_path / options[0].strip('-'), *options)
        lines = []
        reader = threading.Thread(target=lambda p=process, out=lines: out.extend(p.stdout))
        reader.start()
        clusters.eventually(lambda out=lines: any('internode.key' in line and 'failed' in line
                                                  for line in out), 20, 'a word about the key')
        assert all(len(cluster.peers_of(n)) == 1 for n in cluster.nodes)
        clusters.terminate(process)
        reader.join(10)
    assert 'do both nodes have the same internode.key?' in cluster.log_text(cluster.nodes[0])


@pytest.mark.parametrize('resets', [False, True])
def test_a_peer_that_stops_is_not_blamed_on_the_key(make_node, resets):
    """The seed ends the connection in the middle of the TLS handshake, as a node does that is
    stopped or killed at that moment."""
    founder = make_node('--shards', '1').start()
    assert founder.terminate() == 0
    with socket.create_server(('127.0.0.1', 0)) as seed:
        seed.settimeout(30)
        node = make_node('--shards', '1', '--seeds', f'127.0.0.1:{seed.getsockname()[1]}',
                         '--internode-key-file', str(founder.directory / 'internode.key'))
        node.start(wait=False)
        with seed.accept()[0] as connection:
            connection.recv(1 if resets else 65536)  # unread bytes make close() send a reset
        clusters.eventually(lambda: 'the connection with' in node.log_text())
    assert 'the peer closed it before the handshake was complete' in node.log_text()
    assert 'internode.key?' not in node.log_text()


@pytest.mark.parametrize('count', [3, pytest.param(6, marks=pytest.mark.long)])
@pytest.mark.slow
def test_from_clear_to_tls_under_load(make_cluster, count):
    """Nodes without a key get it one by one; no request fails, and in the end nobody is taken
    without TLS."""
    cluster = make_cluster({'dc1': count}, 'server_encryption_options.optional=true', start=False)
    first, others = cluster.nodes[0], cluster.nodes[1:]
    for node in others:
        with open(cluster.directory / node / 'helenus.yaml', 'a') as f:
            f.write(f'internode_key_file: {cluster.directory / node / "key"}\n')
    cluster.start()
    assert 'nodes_without_tls' in health(cluster, first)
    session = cluster.aware('dc1', retry=RetryPolicy())
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    write = session.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    read = session.prepare('SELECT v FROM ks.t WHERE k = ?')
    write.consistency_level = read.consistency_level = clusters.ConsistencyLevel.QUORUM
    write.is_idempotent = read.is_idempotent = True
    stop, failures, done = threading.Event(), [], [0]

    def load():
        while not stop.is_set():
            try:
                session.execute(write, (done[0] % 100, done[0]))
                assert session.execute(read, (done[0] % 100,)).one().v == done[0]
                done[0] += 1
            except Exception as e:
                failures.append(e)

    thread = threading.Thread(target=load)
    thread.start()
    try:
        for node in others:  # each has the key, then wants TLS
            shutil.copy(key_of(cluster, first), cluster.directory / node / 'key')
        for option in ('true', 'false'):
            for node in cluster.nodes:
                path = cluster.directory / node / 'helenus.yaml'
                path.write_text(path.read_text().replace(
                    'server_encryption_options.optional: true',
                    f'server_encryption_options.optional: {option}'))
                cluster.stop(node)
                cluster.start(node)
                cluster.reached_by(session)
        clusters.eventually(lambda: done[0] > 100 or failures, 60)
    finally:
        stop.set()
        thread.join(60)
    assert not failures, failures[:3]
    for node in cluster.nodes:
        clusters.eventually(lambda n=node: 'nodes_without_tls' not in health(cluster, n), 20)
    with socket.create_connection((first, 7000), 10) as s:
        s.sendall(b'HELN\x01\x00\xff\xff\x00\x00' + b'\x00' * 4)
        assert s.recv(100) == b''


@pytest.mark.slow
def test_a_replaced_key_cuts_no_request(make_cluster, make_node):
    cluster = make_cluster({'dc1': 2}, 'num_tokens=4', 'write_request_timeout=30s')
    old = key_of(cluster, cluster.nodes[0]).read_bytes()
    new = (make_node().start().directory / 'internode.key').read_bytes()
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    stop, failures, done = threading.Event(), [], [0]

    def load():
        while not stop.is_set():
            for f in [session.execute_async(clusters.statement(
                    f'INSERT INTO ks.t (k) VALUES ({k})', 'ALL')) for k in range(16)]:
                try:
                    f.result()
                except Exception as e:
                    failures.append(e)
            done[0] += 1

    thread = threading.Thread(target=load)
    thread.start()
    try:
        for keys in old + new, new + old, new, new + old, old + new, old:
            for node in cluster.nodes:
                key_of(cluster, node).write_bytes(keys)
                nodetool(node, 'reloadssl')
                clusters.eventually(lambda then=done[0] + 2: done[0] >= then, 60, pause_s=0.005)
    finally:
        stop.set()
        thread.join(60)
    assert not failures, failures[:3]


def test_a_directory_of_before_there_were_keys(make_node, tmp_path):
    """Its node draws the key, as it is the first of its seeds, and is alone: so all have one."""
    extracted(DIRECTORIES[0], tmp_path)
    node = make_node('--cluster-name', 'recorded', directory_of_node=tmp_path / 'data').start()
    assert (tmp_path / 'data' / 'internode.key').exists()
    about = admin.Admin(node.host, node.directory, node.admin_port)
    clusters.eventually(lambda: "'TLS'" in str(about.get('gossipinfo')), 10)


def test_a_damaged_key_is_refused(make_node):
    node = make_node('--shards', '1').start()
    assert node.terminate() == 0
    path = node.directory / 'internode.key'
    text = bytearray(path.read_bytes())
    at = text.rindex(b'-----END') - 20  # in the signature, which nothing else looks at
    at -= text[at] == ord('\n')
    text[at] = ord('A' if text[at] != ord('A') else 'B')
    path.write_bytes(text)
    with pytest.raises(RuntimeError, match='no damaged certificate'):
        node.start()


def test_an_emptied_first_seed_creates_no_second_cluster(make_node):
    node = make_node().start()
    node.terminate()
    for entry in node.directory.iterdir():
        if entry.name != 'internode.key':
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
    for starts in 1, 2:  # the second start finds the files of the first
        node.start(wait=False)
        clusters.eventually(lambda n=starts: node.log_text().count('does not create') == n)
        node.kill()
    (node.directory / 'create-cluster').touch()
    node.start()
    clusters.eventually(lambda: not (node.directory / 'create-cluster').exists())
