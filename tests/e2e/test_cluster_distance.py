"""Two datacenters 80 ms apart, in network namespaces: ordinary work pays for the distance once, a
cut line costs local clients nothing, and both sides have everything soon after it is mended.
Figures with -rP. What is asserted leaves room for a machine that does other things."""

import json
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import clusters
import helenus
import cqlwire  # noqa: I001 (helenus puts it on the path)

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
DISTANCE_MS = 80
TWO = {'us': 3, 'eu': 3}
QUORUM, LOCAL_QUORUM, LOCAL_ONE = 'QUORUM', 'LOCAL_QUORUM', 'LOCAL_ONE'


class Side:
    """A client on the machine of one node."""

    def __init__(self, machines, node):
        self.machines = machines
        self.node = node
        with machines.inside(node):
            self.wire = cqlwire.Connection(machines.addresses[node], 9042, 5, timeout_s=60)

    def run(self, text, level=LOCAL_ONE):
        return self.wire.query(text, cl=level)

    def ms(self, text, level=LOCAL_ONE):
        begun = time.monotonic()
        self.run(text, level)
        return (time.monotonic() - begun) * 1000

    def program(self, name, *words, **options):
        """A program on that machine, under way."""
        return subprocess.Popen(
            ['ip', 'netns', 'exec', self.machines.space(self.node),
             str(helenus.binary().with_name(name)), *[str(w) for w in words]],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options)

    def nodetool(self, *words):
        tool = self.program('nodetool', *words)
        out, err = tool.communicate(timeout=300)
        assert tool.returncode == 0, out + err
        return out


def median(values):
    return statistics.median(list(values))


@pytest.fixture
def sides(make_machines):
    m = make_machines(TWO, '--ignore-missed-writes', 'true', distance_ms=DISTANCE_MS)
    return m, [Side(m, i) for i in range(6)]


def make_keyspace(side, *tables):
    side.run("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'us': 3, "
             "'eu': 3}")
    for name in tables:
        side.run(f'CREATE TABLE ks.{name} (k int PRIMARY KEY, v text)')


@pytest.mark.unsanitized('measures time')
def test_requests_pay_for_the_distance_once(sides):
    m, clients = sides
    near, far = clients[0], clients[3]
    make_keyspace(near, 't')
    for k in range(200):
        near.run(f"INSERT INTO ks.t (k, v) VALUES ({k}, 'x')", QUORUM)
    keys = ', '.join(str(k) for k in range(60))
    figures = {
        'QUORUM write': median(near.ms("INSERT INTO ks.t (k, v) VALUES (1, 'y')", QUORUM)
                               for _ in range(9)),
        'LOCAL_QUORUM write': median(near.ms("INSERT INTO ks.t (k, v) VALUES (1, 'y')",
                                             LOCAL_QUORUM) for _ in range(9)),
        '60 keys at QUORUM': median(near.ms(f'SELECT * FROM ks.t WHERE k IN ({keys})', QUORUM)
                                    for _ in range(5)),
        'scan at QUORUM': median(near.ms('SELECT * FROM ks.t', QUORUM) for _ in range(5)),
        'CREATE TABLE, us': median(near.ms(f'CREATE TABLE ks.u{i} (k int PRIMARY KEY)')
                                   for i in range(5)),
        'CREATE TABLE, eu': median(far.ms(f'CREATE TABLE ks.e{i} (k int PRIMARY KEY)')
                                   for i in range(5)),
    }
    for what, ms in figures.items():
        print(f'{what}: {ms:.0f} ms')
    assert figures['LOCAL_QUORUM write'] < DISTANCE_MS / 2
    assert figures['QUORUM write'] < 1.5 * DISTANCE_MS
    assert figures['60 keys at QUORUM'] < 2.5 * DISTANCE_MS
    assert figures['scan at QUORUM'] < 2.5 * DISTANCE_MS
    assert figures['CREATE TABLE, us'] < 2.5 * DISTANCE_MS
    assert figures['CREATE TABLE, eu'] < 2.5 * DISTANCE_MS


@pytest.mark.unsanitized('measures time')
def test_schema_changes_take_turns(sides):
    """Those who are far from the voters are not kept waiting by those who are near."""
    m, clients = sides
    make_keyspace(clients[0], 't')
    until = time.monotonic() + 15
    made = {0: 0, 1: 0, 3: 0}

    def change(node):
        while time.monotonic() < until:
            clients[node].run(f'CREATE TABLE ks.n{node}_{made[node]} (k int PRIMARY KEY)')
            made[node] += 1
    with ThreadPoolExecutor(len(made)) as pool:
        list(pool.map(change, made))
    print('tables made in 15 s, by node:', made)
    assert min(made.values()) >= 5


def rows_of(side, table):
    """How many the node itself has."""
    return int.from_bytes(side.run(f'SELECT COUNT(*) FROM {table}').rows[0][0], 'big')


def load(clients, table, rate, seconds):
    """Writes through all nodes of a datacenter, under way: when the line is cut the minority of the
    voters could not make the table any more."""
    hosts = ','.join(c.machines.addresses[c.node] for c in clients)
    process = clients[0].program(
        'helenus-stress', 'write', '--host', hosts, '--table', table, '--consistency',
        'LOCAL_QUORUM', '--replication', "{'class': 'NetworkTopologyStrategy', 'us': 3, 'eu': 3}", '--rate',
        rate, '--duration', f'{seconds}s', '--max-errors', 0, '--json', '-', '-i', 0)
    clusters.eventually(lambda: rows_of(clients[0], f'stress.{table}'), 30, 'the load having begun')
    return process


def result(process):
    """Of a load, when it is over; nothing may have been refused."""
    out, err = process.communicate(timeout=300)
    assert out, err
    r = json.loads(out)
    assert r['errors'] == r['overloaded'] == 0, err
    return r


def until_equal(clients, *tables):
    """Mends the line; how long it takes until all nodes have the same and no hint waits."""
    clients[0].machines.cut_apart(False)
    begun = time.monotonic()

    def equal():
        counts = {tuple(rows_of(c, f'stress.{t}') for t in tables) for c in clients}
        return len(counts) == 1 and all('any pending' in c.nodetool('listpendinghints')
                                        for c in clients)
    clusters.eventually(equal, 120, 'both sides being equal', pause_s=0.2)
    return time.monotonic() - begun


def test_a_lost_datacenter_refuses_no_write(sides):
    """All that it had not answered becomes hints while clients write on."""
    m, clients = sides
    busy = load(clients[:3], 'a', 3000, 15)
    m.cut_apart()
    r = result(busy)
    print(f"3,000 writes/s while the far side is declared down: none refused, p99 "
          f"{r['latency_us']['p99'] / 1000:.0f} ms")
    print(f'equal {until_equal(clients, "a"):.1f} s after the line was mended')


@pytest.mark.unsanitized('measures time')
def test_both_sides_are_equal_soon(sides):
    """After a cut of a minute in which both were written to."""
    m, clients = sides
    loads = [load(clients[:3], 'a', 500, 60), load(clients[3:], 'b', 500, 60)]
    m.cut_apart()
    for one in loads:
        result(one)
    took = until_equal(clients, 'a', 'b')
    print(f'equal {took:.1f} s after the line was mended')
    assert took < 30


@pytest.mark.unsanitized('measures time')
def test_repair_of_scattered_rows(sides):
    """A thousand rows that one far node lacks."""
    m, clients = sides
    make_keyspace(clients[0], 't')
    for k in range(5000):
        clients[0].run(f"INSERT INTO ks.t (k, v) VALUES ({k}, 'x')", LOCAL_QUORUM)
    for c in clients:
        c.nodetool('disablehandoff')
    for i in range(5):
        m.cut(i, 5)
    clusters.eventually(lambda: 'DN' in clients[0].nodetool('status'), 30, 'noticing the cut')
    for k in range(5000, 6000):
        clients[0].run(f"INSERT INTO ks.t (k, v) VALUES ({k}, 'x')", LOCAL_QUORUM)
    m.heal()
    clusters.eventually(lambda: 'DN' not in clients[0].nodetool('status'), 60, 'all being up')
    begun = time.monotonic()
    clients[0].nodetool('repair', 'ks')
    took = time.monotonic() - begun
    print(f'1,000 rows repaired in {took:.1f} s')
    assert rows_of(clients[5], 'ks.t') == 6000
    assert took < 6
