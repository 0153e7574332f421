"""What drivers see of a cluster: peers, tokens, events; where they send requests; and what nodes
that come, go and move do to that."""

import contextlib
import re
import subprocess
import threading
import time

import pytest

import admin
import clusters
import cqlwire
import helenus

pytestmark = pytest.mark.timeout(300)


@pytest.mark.measure
def test_six_nodes_at_once(make_cluster):
    """Six nodes ready within 1.5 s and 110 MB."""
    best = None
    for _ in range(3):
        cluster = make_cluster()
        took = float(cluster.created.split(' nodes ready in ')[1].split(' s')[0])
        memory = sum(cluster.rss_bytes(n) for n in cluster.nodes) / 1e6
        best = min(best or took, took)
        print(f'six nodes ready in {took:.2f} s, {memory:.0f} MB')
        assert memory < 110
        cluster.kill()
        if best <= 1.5:
            break
    assert best <= 1.5


def test_each_seed_names_itself_first(make_cluster):
    """New nodes that are started together are one cluster, in whatever order they list the seeds."""
    cluster = make_cluster({'dc1': 3}, start=False)
    for node in cluster.nodes:
        path = cluster.directory / node / 'helenus.yaml'
        others = [n for n in cluster.nodes if n != node]
        text, n = re.subn(r"seeds: '.*'", f"seeds: '{','.join([node, *others])}'", path.read_text())
        assert n == 1
        path.write_text(text)
    cluster.start()
    cluster.agree()
    assert all(len(cluster.peers_of(n)) == 2 for n in cluster.nodes)


def test_all_start_again_and_the_seeds_are_gone(make_cluster):
    """They know each other from before."""
    cluster = make_cluster({'dc1': 4}, 'auto_repair.enabled=false')
    gone, *rest = cluster.nodes
    for node in rest:
        path = cluster.directory / node / 'helenus.yaml'
        text, n = re.subn(r"seeds: '.*'", f"seeds: '{gone}'", path.read_text())
        assert n == 1
        path.write_text(text)
    cluster.decommission(gone)
    cluster.kill(*rest)
    cluster.start(*rest)
    for node in rest:
        clusters.eventually(lambda node=node: len(cluster.peers_of(node)) == 2, 30,
                            f'{node} knowing the others')


@pytest.mark.slow
def test_peers_are_the_others(make_cluster):
    cluster = make_cluster(racks=2)
    seen = {}
    for n in cluster.nodes:
        c = cluster.wire(n)
        [own] = c.query('SELECT host_id, data_center, rack, tokens, broadcast_address, '
                        'rpc_address FROM system.local').rows
        peers = c.query('SELECT peer, data_center, rack, host_id, tokens, rpc_address, '
                        'schema_version FROM system.peers').rows
        assert len(peers) == 5
        assert len(c.query('SELECT peer FROM system.peers_v2').rows) == 5
        c.close()
        packed = bytes(map(int, n.split('.')))
        assert bytes(own[4]) == bytes(own[5]) == packed
        assert bytes(own[1]).decode() == cluster.datacenters[n] and bytes(
            own[2]).decode() == cluster.racks[n]
        for peer in peers:
            address = '.'.join(map(str, bytes(peer[0])))
            assert address != n and bytes(peer[1]).decode() == cluster.datacenters[address]
            assert bytes(peer[2]).decode() == cluster.racks[address] and bytes(peer[5]) == bytes(
                peer[0])
            seen.setdefault(address, set()).add((bytes(peer[3]), bytes(peer[4])))
        seen.setdefault(n, set()).add((bytes(own[0]), bytes(own[3])))
    # All tell the same of each.
    assert set(seen) == set(cluster.nodes) and all(len(told) == 1 for told in seen.values())
    assert len({host for told in seen.values() for host, _ in told}) == 6


def test_driver_knows_the_ring(cluster):
    session = cluster.aware('us-east', remote=3)
    metadata = session.cluster.metadata
    hosts = {h.address: h for h in metadata.all_hosts()}
    assert set(hosts) == set(cluster.nodes)
    assert all(hosts[n].datacenter == cluster.datacenters[n] and hosts[n].rack == cluster.racks[n]
               for n in cluster.nodes)
    assert len(metadata.token_map.ring) == 6 * 16
    cluster.keyspace(session, 'ks', us_east=2, eu_west=1)
    clusters.eventually(lambda: 'ks' in metadata.keyspaces, 10)
    for k in range(50):
        replicas = metadata.get_replicas('ks', k.to_bytes(4, 'big'))
        assert sorted(cluster.datacenters[r.address]
                      for r in replicas) == ['eu-west', 'us-east', 'us-east']


@pytest.mark.slow
def test_an_evenly_spread_ring(make_cluster):
    """Its first token is the least there is, which also stands for both ends of the ring."""
    cluster = make_cluster({'dc1': 3}, 'num_tokens=1', start=False)
    tokens = [-2**63 + i * (2**64 // 3) for i in range(3)]
    for node, token in zip(cluster.nodes, tokens, strict=True):
        with open(cluster.directory / node / 'helenus.yaml', 'a') as f:
            f.write(f'initial_token: {token}\n')
    cluster.start()
    session = cluster.aware('dc1')
    ring = session.cluster.metadata.token_map.ring
    assert [t.value for t in ring] == tokens
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    cluster.agree()
    insert = session.prepare('INSERT INTO ks.t (k) VALUES (?)')
    for k in range(300):
        session.execute(insert, (k,))
    assert {r.k for r in session.execute('SELECT k FROM ks.t')} == set(range(300))
    # As Spark and its like read: each range of the ring by itself, the last one ends at the least.
    found = []
    for after, to in zip([tokens[-1], *tokens], tokens):
        rows = list(session.execute('SELECT k FROM ks.t WHERE token(k) > %s AND token(k) <= %s',
                                    (after, to)))
        assert 50 < len(rows) < 150
        found += [r.k for r in rows]
    assert sorted(found) == list(range(300))
    # Each node has its third and no more, and the driver knows whose it is.
    clusters.eventually(lambda: 'ks' in session.cluster.metadata.keyspaces, 10)
    owners = [session.cluster.metadata.get_replicas('ks', k.to_bytes(4, 'big')) for k in range(300)]
    assert all(len(o) == 1 for o in owners)
    for node, token in zip(cluster.nodes, tokens, strict=True):
        told = subprocess.run([str(helenus.binary().parent / 'nodetool'), '-h', node, 'ring', 'ks'],
                              capture_output=True, text=True, check=True).stdout
        assert any(line.startswith(node) and line.split()[-1] == str(token)
                   for line in told.splitlines()), told
    done = subprocess.run([str(helenus.binary().parent / 'nodetool'), '-h', cluster.nodes[0],
                           'repair', '-full', 'ks'], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    cluster.kill()
    cluster.start()
    assert {r.k for r in cluster.session(cluster.nodes[1]).execute('SELECT k FROM ks.t')} == set(
        range(300))


@pytest.mark.slow
def test_requests_go_to_a_replica_nearby(cluster):
    """TokenAware over DCAwareRoundRobin: the coordinator is a replica of the driver's datacenter;
    with that dead, one of the other's."""
    session = cluster.aware('us-east', remote=3)
    cluster.keyspace(session, 'ks', us_east=1, eu_west=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.agree()
    clusters.eventually(lambda: 'ks' in session.cluster.metadata.keyspaces, 10)
    insert = session.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    read = session.prepare('SELECT v FROM ks.t WHERE k = ?')
    for k in range(60):
        for statement, values in ((insert, (k, k)), (read, (k,))):
            future = session.execute_async(statement.bind(values))
            future.result()
            coordinator = future.coordinator_host
            assert coordinator.datacenter == 'us-east'
            assert coordinator in session.cluster.metadata.get_replicas('ks', k.to_bytes(4, 'big'))
    cluster.kill(*cluster.of('us-east'))
    import cassandra
    insert.consistency_level = read.consistency_level = cassandra.ConsistencyLevel.ONE

    def elsewhere():
        future = session.execute_async(read.bind((1,)))
        assert list(future.result()) == [(1,)]
        return future.coordinator_host.datacenter == 'eu-west'
    clusters.eventually(elsewhere, 30, 'going to the other datacenter')


class Events:
    """What a raw connection to a node is told: told is a list of (kind, change, address). refused
    has the addresses that took no connection the moment they were said to be UP."""

    def __init__(self, cluster, node):
        self.told, self.refused, self.port = [], [], cluster.port
        self.c = cluster.wire(node, 4)
        self.c.register('STATUS_CHANGE', 'TOPOLOGY_CHANGE')
        self.c.sock.settimeout(None)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        with contextlib.suppress(Exception):
            while True:
                _, _, _, opcode, body = self.c.receive()
                if opcode == cqlwire.OP['EVENT']:
                    r = cqlwire.Reader(body)
                    kind, change = r.string(), r.string()
                    address = '.'.join(map(str, r.take(r.byte())))
                    if change == 'UP':
                        self.try_out(address)
                    self.told.append((kind, change, address))

    def try_out(self, address):
        try:
            cqlwire.Connection(address, self.port, 4).close()
        except OSError:
            self.refused.append(address)


@pytest.mark.slow
def test_events_of_nodes(make_cluster):
    """STATUS_CHANGE DOWN when a node dies, UP when it is back; each once, from a node that lives.
    """
    cluster = make_cluster({'dc1': 3})
    events = Events(cluster, cluster.nodes[0])
    told = events.told
    victim = cluster.nodes[2]
    cluster.kill(victim)
    clusters.eventually(lambda: ('STATUS_CHANGE', 'DOWN', victim) in told, 15, 'the event')
    cluster.start(victim)
    clusters.eventually(lambda: ('STATUS_CHANGE', 'UP', victim) in told, 15, 'the event')
    time.sleep(1)
    assert [t for t in told if t[2] == victim and t[0] == 'STATUS_CHANGE'] == [
        ('STATUS_CHANGE', 'DOWN', victim), ('STATUS_CHANGE', 'UP', victim)]
    cluster.pause(victim)
    clusters.eventually(lambda: told.count(('STATUS_CHANGE', 'DOWN', victim)) == 2, 20,
                        'the event of a silent node')
    cluster.resume(victim)
    clusters.eventually(lambda: told.count(('STATUS_CHANGE', 'UP', victim)) == 2, 20,
                        'the event of its return')
    assert events.refused == []


@pytest.mark.slow
def test_a_decommission_is_not_announced_as_an_outage(make_cluster):
    cluster = make_cluster({'dc1': 1}, 'num_tokens=4')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    told = Events(cluster, cluster.nodes[0]).told
    (node,) = cluster.add('dc1:1')
    clusters.eventually(lambda: ('STATUS_CHANGE', 'UP', node) in told, 60, 'the new node')
    told.clear()
    cluster.expected_dead.add(node)
    cluster.run('nodetool', node, 'decommission', '--force')
    clusters.eventually(lambda: len(told) >= 2, 60, 'the events')
    assert [change for _, change, _ in told] == ['REMOVED_NODE', 'DOWN']


def test_events_say_who_takes_clients(make_cluster):
    """disablebinary and enablebinary are DOWN and UP to the clients of all others, though the node
    lives on; whoever hears UP can connect. Its own clients hear DOWN before they are let go."""
    cluster = make_cluster({'dc1': 3})
    victim = cluster.nodes[2]
    events = [Events(cluster, n) for n in cluster.nodes[:2]]
    node = admin.Admin(victim, cluster.directory / victim / 'data')
    own = Events(cluster, victim)
    for command, change in 3 * (('disablebinary', 'DOWN'), ('enablebinary', 'UP')):
        node.post(command)
        for e in events:
            clusters.eventually(lambda e=e, change=change: [
                c for _, c, address in e.told if address == victim][-1:] == [change], 10,
                f'{change} of the node')
    for e in events:
        assert e.refused == [] and e.told.count(('STATUS_CHANGE', 'DOWN', victim)) == 3
    clusters.eventually(lambda: own.told[-1:] == [('STATUS_CHANGE', 'DOWN', victim)], 10,
                        'DOWN of the node itself')


def run_by_hand(cluster, node, *options):
    """The node's helenusd with other options than its helenus.yaml has."""
    log = open(cluster.directory / node / 'helenusd.log', 'ab')
    process = subprocess.Popen([str(helenus.binary()), '--config',
                                str(cluster.directory / node / 'helenus.yaml'), *options],
                               stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                               start_new_session=True)
    log.close()
    return process


def test_restart_with_a_new_address(make_cluster):
    """The same host id elsewhere: the others find it there, its data and tokens stay, drivers are
    told."""
    cluster = make_cluster({'dc1': 3})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    for k in range(30):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k, v) VALUES ({k}, {k})', 'ALL'))
    moved = cluster.nodes[2]
    c = cluster.wire(moved)
    before = [bytes(v) for v in c.query('SELECT host_id, tokens FROM system.local').rows[0]]
    c.close()
    told = Events(cluster, cluster.nodes[0]).told
    cluster.stop(moved)
    elsewhere = moved.rpartition('.')[0] + '.200'
    process = run_by_hand(cluster, moved, '--listen-address', elsewhere, '--rpc-address', elsewhere)
    try:
        def there():
            c = cqlwire.Connection(elsewhere, cluster.port, 5)
            try:
                return [bytes(v)
                        for v in c.query('SELECT host_id, tokens FROM system.local').rows[0]]
            finally:
                c.close()
        assert clusters.eventually(there, 30, 'serving at the new address') == before

        def known(node):
            return {'.'.join(map(str, bytes(r[0]))) for r in cluster.peers_of(node)}
        for n in cluster.nodes[:2]:
            clusters.eventually(lambda n=n: known(n) == {*cluster.nodes[:2], elsewhere} - {n}, 30,
                                'the others knowing')
        # All three are replicas that answer.
        clusters.eventually(lambda: session.execute(clusters.statement('INSERT INTO ks.t (k, v) '
                                                                       'VALUES (99, 1)',
                                                                       'ALL')) is not None, 30)
        for k in range(30):
            assert list(session.execute(clusters.statement(f'SELECT v FROM ks.t WHERE k = {k}',
                                                           'ALL'))) == [(k,)]
        clusters.eventually(lambda: elsewhere in {address for _, _, address in told}, 15,
                            f'events of the new address; there are {told}')
    finally:
        clusters.terminate(process)


@pytest.mark.slow
def test_strangers_are_refused(make_cluster, tmp_path):
    """A node of another cluster name that is given our seeds and key does not get in, and says
    why."""
    cluster = make_cluster({'dc1': 2})
    key = cluster.directory / cluster.nodes[0] / 'data' / 'internode.key'
    log = tmp_path / 'stranger.log'
    address = cluster.nodes[0].rpartition('.')[0] + '.99'
    with open(log, 'ab') as out:
        process = subprocess.Popen([str(helenus.binary()), '--directory',
                                    str(tmp_path / 'stranger'), '--cluster-name', 'another',
                                    '--listen-address', address, '--rpc-address', address,
                                    '--seeds', cluster.nodes[0], '--internode-key-file', str(key)],
                                   stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                   start_new_session=True)
    try:
        clusters.eventually(lambda: 'another' in log.read_text() or process.poll() is not None, 20,
                            'a word about it')
        time.sleep(2)
        assert all(len(cluster.peers_of(n)) == 1 for n in cluster.nodes)
        print(log.read_text()[-500:])
    finally:
        clusters.terminate(process)
