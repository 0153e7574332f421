"""A cluster of more nodes than keep connections with each other: it is made, gets a table, is
restarted node by node under load, and grows by a fifth at once; it has nodes of an earlier
version; it is starved of CPU time; one of its nodes cannot be reached. And a keyspace of many
tables is repaired.

    HELENUS_NODES=100 HELENUS_TABLES=500 pytest -m long -rP tests/e2e/test_cluster_many.py

prints the figures of the manual. No time is asserted: a loaded machine may take any."""

import contextlib
import os
import pathlib
import re
import time

import pytest

import admin
import clusters
import helenus
import kube
from test_cluster_join import Load
from test_cluster_upgrade import earlier  # noqa: F401

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

NODES = int(os.environ.get('HELENUS_NODES', 40))
TABLES = int(os.environ.get('HELENUS_TABLES', 100))


def cpu_s(cluster):
    """What the nodes that run have used."""
    rows = [pathlib.Path(f'/proc/{cluster.pid(n)}/stat').read_text().rpartition(')')[2].split()
            for n in cluster.nodes]
    return sum(int(r[11]) + int(r[12]) for r in rows) / os.sysconf('SC_CLK_TCK')


def sockets(cluster, node):
    count = 0
    for path in pathlib.Path(f'/proc/{cluster.pid(node)}/fd').iterdir():
        try:
            count += os.readlink(path).startswith('socket')
        except FileNotFoundError:
            pass
    return count


class Phase:
    """Prints how long its block took."""

    def __init__(self, what):
        self.what = what

    def __enter__(self):
        self.began = time.monotonic()

    def __exit__(self, *_):
        print(f'{self.what}: {time.monotonic() - self.began:.2f} s', flush=True)


def test_many_nodes(make_cluster):
    with Phase(f'{NODES} nodes are made'):
        cluster = make_cluster({'a': NODES // 2, 'b': NODES // 2}, timeout_s=280)
    resident = sum(map(cluster.rss_bytes, cluster.nodes)) / NODES
    held = sorted(sockets(cluster, n) for n in cluster.nodes)[NODES // 2]
    print(f'{cpu_s(cluster):.1f} s of CPU, {resident / 1e6:.1f} MB and {held} sockets a node')
    assert held < 80  # with all others they would be four for each

    first = cluster.nodes[0]
    session = cluster.session(first)
    cluster.keyspace(session, 'ks', a=3, b=3)
    with Phase('a table is created, and the driver sees that all agree'):
        result = session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    assert result.response_future.is_schema_agreed
    assert len({cluster.schema_version(n) for n in cluster.nodes}) == 1

    load = Load(session, 0)
    load.start()
    with Phase('each other node is restarted'):
        for node in cluster.nodes[1:]:
            cluster.run('restart', '--timeout', '280', node)
    with Phase(f'{NODES // 5} nodes join'):
        added = cluster.add(f'a:{NODES // 10}', f'b:{NODES // 10}')
    cluster.kill(cluster.nodes[3])
    later = load.next + 200
    clusters.eventually(lambda: load.next > later, 120, 'requests beside a dead node')
    written = load.stop()
    print(f'{2 * len(written)} requests meanwhile, of which none failed')

    rows = cluster.session(added[-1]).execute(
        clusters.statement('SELECT k FROM ks.t', 'LOCAL_QUORUM'))
    assert {k for k, in rows} == set(written)


@contextlib.contextmanager
def cpu_quota(cluster):
    """Puts the nodes into a control group, and yields a function that gives them so many cores."""
    groups = kube.own_cgroups()
    parent = next((path for kind, path in groups.items() if 'cpu' in kind.split(',')),
                  groups.get(''))
    if parent is None or not os.access(parent, os.W_OK):
        pytest.skip('no control group can be made')
    group = parent / f'helenus-{os.getpid()}-starved'
    group.mkdir()
    quota = group / ('cpu.max' if '' in groups else 'cpu.cfs_quota_us')
    try:
        if not quota.exists():
            pytest.skip('control groups do not limit CPU time here')
        for node in cluster.nodes:
            (group / 'cgroup.procs').write_text(str(cluster.pid(node)))
        yield lambda cores: quota.write_text(str(max(1000, int(cores * 100000))))
    finally:
        for pid in (group / 'cgroup.procs').read_text().split():
            (parent / 'cgroup.procs').write_text(pid)
        group.rmdir()


def marked_down(cluster):
    """How often nodes have marked each other down, and how many of those marks are in force."""
    text = ''.join(map(cluster.log_text, cluster.nodes))
    downs = len(re.findall(r'\) is down$', text, re.M))
    return downs, downs - len(re.findall(r'\) is up again$', text, re.M))


@pytest.mark.unsanitized('it rations CPU time')
def test_starved(make_cluster):
    """100 nodes get half of the CPU time that they need when idle, and then five times as much.
    Without a limit on new connections, the handshakes alone would keep them down for good."""
    cluster = make_cluster({'a': 50, 'b': 50}, timeout_s=280)
    print(f'creating 100 nodes: {cpu_s(cluster):.1f} s of CPU')
    time.sleep(10)  # they meet their neighbours
    before_s = cpu_s(cluster)
    time.sleep(5)
    idle = (cpu_s(cluster) - before_s) / 5
    before = sum(sockets(cluster, n) for n in cluster.nodes)
    with cpu_quota(cluster) as give:
        give(idle / 2)
        time.sleep(40)
        give(5 * idle)
        began = calm_since = time.monotonic()
        last = None
        while time.monotonic() < calm_since + 20:
            assert calm_since < began + 90, f'marks, and those in force: {last}'
            now = marked_down(cluster)
            if now != last or now[1]:
                last, calm_since = now, time.monotonic()
            time.sleep(1)
    opened = (sum(sockets(cluster, n) for n in cluster.nodes) - before) // 2
    print(f'idle: {idle:.2f} cores; {last[0]} marks of nodes as down, none after '
          f'{calm_since - began:.0f} s; {opened} more connections')
    assert opened < 2000


def test_a_link_of_one_direction(make_cluster):
    """A node listens at another address than it tells. Its gossip is answered on its own
    connections, but every node that has a request for it finds that it is down."""
    cluster = make_cluster({'a': 20}, 'num_tokens=4', timeout_s=280)
    seed, other, hidden = cluster.nodes[0], cluster.nodes[10], cluster.nodes[-1]
    session = cluster.session(other)
    cluster.keyspace(session, 'ks', a=3)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    path = cluster.directory / hidden / 'helenus.yaml'
    was = path.read_text()
    path.write_text(was.replace(f'listen_address: {hidden}',
                                f'listen_address: {hidden}3\nbroadcast_address: {hidden}'))
    cluster.stop(hidden)
    cluster.run('start', '--timeout', '1', hidden, check=False)

    def is_found_by(node):
        for k in range(50):
            session.execute(clusters.statement(f'INSERT INTO ks.t (k, v) VALUES ({k}, 0)'))
        return f'{hidden}:7000 is not reachable' in cluster.log_text(node)
    for node in seed, other:
        clusters.eventually(lambda n=node: is_found_by(n), 60, pause_s=0.2)
    cluster.stop(hidden)
    path.write_text(was)
    cluster.start(hidden)
    clusters.eventually(lambda: session.execute(
        clusters.statement('SELECT COUNT(*) FROM ks.t', 'ALL')).one()[0] == 50)


def test_with_earlier_nodes(make_cluster, earlier):  # noqa: F811
    """Every second node gets this program. Among so many, nodes gossip in another way."""
    cluster = make_cluster({'a': 20}, 'num_tokens=4', timeout_s=280, program=earlier)
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', a=3)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    load = Load(session, 0)
    load.start()
    cluster.use(helenus.binary())
    for node in cluster.nodes[1::2]:
        cluster.run('restart', '--timeout', '280', node)
    for i in 0, 1:
        cluster.session(cluster.nodes[i]).execute(f'CREATE TABLE ks.u{i} (k int PRIMARY KEY)')
        cluster.agree()
    time.sleep(12)  # whom heartbeats do not reach is down by then
    written = load.stop()
    assert written
    for node in cluster.nodes[:2]:
        rows = cluster.session(node).execute(clusters.statement('SELECT k, v FROM ks.t', 'ALL'))
        assert sorted(rows) == [(k, k) for k in written]


def test_many_tables(make_cluster):
    """Each node's part of a keyspace is repaired with one repair for each set of replicas."""
    cluster = make_cluster({'a': 6}, 'num_tokens=256')
    first = cluster.nodes[0]
    cluster.keyspace(cluster.session(first), 'ks', a=3)
    wire = cluster.wire(first)
    for i in range(TABLES):
        wire.query(f'CREATE TABLE ks.t{i} (k int PRIMARY KEY, v int)')
    for i in range(10 * TABLES):
        wire.query(f'INSERT INTO ks.t{i // 10} (k, v) VALUES ({i}, 0)')
    wire.close()
    api = admin.Admin(first, cluster.directory / first / 'data')

    def units():
        return api.get('autorepairstatus', units='true', keyspace='ks')['units']
    clusters.eventually(lambda: {u['table'] for u in units()} == {'*'}, what='units of all tables')
    before_s = cpu_s(cluster)
    with Phase(f'all ranges that a node has of {TABLES} tables are repaired'):
        assert 1 <= api.post('autorepair', action='force', keyspace='ks')['units'] <= 10
        clusters.eventually(lambda: all(u['repaired_at'] for u in units()), 1500, pause_s=0.2)
    resident = max(map(cluster.rss_bytes, cluster.nodes))
    print(f'{cpu_s(cluster) - before_s:.1f} s of CPU, at most {resident / 1e6:.0f} MB a node')
