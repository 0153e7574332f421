"""More than a node can serve: it says OVERLOADED soon, keeps its memory, and is itself again at
once; a flush stalls nobody.

The load comes from helenus-stress. Figures are printed (-rP); bounds are wide, as the machine
may be busy with other things.
"""

import concurrent.futures
import pathlib
import threading
import time

import pytest

import cqlwire
import helenus
from test_snapshots import nodetool
from test_stress import program, stress

MIB = 1 << 20


def anonymous_bytes(pid):
    """Memory of its own: without the pages of its files that the system keeps mapped."""
    for line in pathlib.Path(f'/proc/{pid}/status').read_text().split('\n'):
        if line.startswith('RssAnon:'):
            return int(line.split()[1]) * 1024
    raise ValueError('no RssAnon')


class Watch:
    """The most anonymous memory that a node had while it was watched."""

    def __init__(self, pid):
        self.pid, self.first, self.most = pid, anonymous_bytes(pid), 0

    def look(self):
        while not self.ended.wait(0.02):
            self.most = max(self.most, anonymous_bytes(self.pid))

    def __enter__(self):
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.look)
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()

    def grown(self):
        return max(0, self.most - self.first)


def plain(node):
    return not helenus.sanitized(node.program) and not helenus.sanitized(program())


@pytest.mark.parametrize('command', ['read', 'overwrite'])
@pytest.mark.long
def test_ten_times_what_it_can_serve(make_node, command):
    limit = 32 * MIB
    node = make_node('--native-transport-max-request-data-in-flight', f'{limit // MIB}MiB',
                     '--loops', '2')  # each loop has buffers of its own, beside the limit
    node.start()
    keys = ('--keys', 50_000)
    stress(node, 'write', *keys, '-f', 128)
    can = stress(node, command, *keys, '-f', 128, '--duration', '1500ms')['operations_per_s']
    many = ('-c', 64, '-f', 512, '--allow-overloaded', '--max-errors', 0)
    with Watch(node.process.pid) as memory:
        r = stress(node, command, *keys, *many, '--rate', int(10 * can), '--duration', '3s')
    # At once, and at a rate that it can serve.
    after = stress(node, command, *keys, '--rate', 500, '--duration', '1s')
    print(f'{command}: can {can:.0f}/s, asked for {10 * can:.0f}/s: answered '
          f'{r["operations_per_s"]:.0f}/s and '
          f'{r["overloaded"]} OVERLOADED, p99 {r["overloaded_us"]["p99"] / 1000:.0f} ms; memory '
          f'grew by '
          f'{memory.grown() / MIB:.0f} MiB; afterwards p99 '
          f'{after["latency_us"]["p99"] / 1000:.1f} ms')
    assert r['errors'] == 0 and r['overloaded'] > 0
    assert after['overloaded'] == 0 and after['operations'] == 500
    if plain(node):
        assert r['operations_per_s'] > can / 10
        assert r['overloaded_us']['p99'] < 2e6
        assert memory.grown() < 4 * limit
        assert after['latency_us']['p99'] < 0.5e6
    # What was acknowledged under load is what is read.
    assert stress(node, 'read', *keys, '-n', 20_000, '--verify')['verify_failures'] == 0


@pytest.mark.slow
def test_memory_stays_under_its_bounds(make_node):
    """Writes faster than flushes can be: memtables stop growing, whatever arrives."""
    memtables, requests = 48 * MIB, 32 * MIB
    node = make_node('--memtable-heap-space', f'{memtables // MIB}MiB',
                     '--native-transport-max-request-data-in-flight', f'{requests // MIB}MiB')
    node.start()
    table = ('--keys', 100_000, '-s', '900..1100')
    stress(node, 'setup')
    with Watch(node.process.pid) as memory:
        r = stress(node, 'overwrite', *table, '-c', 16, '-f', 512, '--duration', '8s',
                   '--allow-overloaded',
                   '--max-errors', 0)
    print(f'{r["operations"]} writes of 1 kB, {r["overloaded"]} OVERLOADED; memory grew by '
          f'{memory.grown() / MIB:.0f} MiB')
    assert r['errors'] == 0
    if plain(node):
        assert r['operations'] * 1000 > memtables  # there was something to flush
        # Besides: requests kept for reuse, and the pages of its largest transaction, which LMDB
        # keeps for each shard.
        assert memory.grown() < memtables + requests + 192 * MIB
    # Memtables that are full take writes again when their flushes are over.
    limit = time.monotonic() + 10
    while stress(node, 'overwrite', *table, '--rate', 200, '--duration', '500ms',
                 '--allow-overloaded')['overloaded']:
        assert time.monotonic() < limit


@pytest.mark.long
@pytest.mark.parametrize('command', ['read', 'overwrite'])
def test_flush_of_a_million_cells(make_node, command):
    """A level of a million rows takes a million new cells while 32 requests are in flight."""
    node = make_node('--memtable-heap-space', '1024MiB')
    node.start()
    keys = ('--keys', 1_000_000)
    load = (command, *keys, '-f', 32)
    stress(node, 'write', *keys, '-f', 128)
    node.terminate()  # all of it is in the level then
    node.start()
    stress(node, 'overwrite', *keys, '-f', 128, '-d', 'sequential', '-n', 1_000_000)
    quiet = stress(node, *load, '--duration', '5s')
    c = node.connect()
    c.query('ALTER TABLE stress.data WITH memtable_flush_period_in_ms = 300')
    flushing = stress(node, *load, '--duration', '5s')
    c.query('ALTER TABLE stress.data WITH memtable_flush_period_in_ms = 0')
    before, during = quiet['latency_us']['p99'], flushing['latency_us']['p99']
    print(f'{command}: p99 {before / 1000:.2f} ms quiet, {during / 1000:.2f} ms with a flush '
          f'({during / before:.1f} x); '
          f'{quiet["operations_per_s"]:.0f}/s and {flushing["operations_per_s"]:.0f}/s')
    assert flushing['errors'] == flushing['overloaded'] == 0
    if plain(node):
        # Three times is the aim; what is below 20 ms is the disk of a busy machine.
        assert during < max(3 * before, 20e3)


@pytest.mark.long
def test_writes_go_on_while_everything_is_flushed(make_node):
    """All memtables are frozen at once, and take seconds to be written: writes are let in
    meanwhile, none waits for the end."""
    node = make_node('--memtable-heap-space', '128MiB')
    node.start()
    # Under a sanitizer, 5 million keys do not load within the time limit, and a tenth of them
    # are enough for flushes of more than a second.
    keys = ('--keys', 5_000_000 if plain(node) else 500_000, '-f', 128)
    stress(node, 'write', *keys)
    flushes = []

    def flush():
        for _ in range(3):
            time.sleep(3)
            start = time.monotonic()
            nodetool(node, 'flush')
            flushes.append(time.monotonic() - start)

    thread = threading.Thread(target=flush)
    thread.start()
    r = stress(node, 'overwrite', *keys, '--duration', '25s')
    thread.join()
    longest = r['latency_us']['max'] / 1e6
    print(f'flushes of {", ".join(f"{s:.1f}" for s in flushes)} s; longest write {longest:.2f} s')
    assert len(flushes) == 3 and max(flushes) > 1
    if plain(node):
        assert longest < max(flushes) / 2
    assert r['errors'] == r['overloaded'] == 0


def test_a_scan_over_large_rows_counts_each_tombstone_once(make_node):
    """Large rows that a shard has read ahead of their turn are dropped, and read again."""
    c = make_node('--shards', '4', '--tombstone-warn-threshold', '1',
                  '--native-transport-max-request-data-in-flight', '8MiB').start().connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c int, gone int, v text, PRIMARY KEY (k, c))')
    for k in range(60):
        c.query(f'UPDATE ks.t SET gone = null WHERE k = {k} AND c = 0')
        c.query(f'UPDATE ks.t SET v = ? WHERE k = {k} AND c = 1', [b'x' * (1 if k % 10 else 300_000)])
    [warning] = c.query('SELECT v FROM ks.t').warnings
    assert ' 60 tombstone cells' in warning


@pytest.mark.slow
def test_large_rows_do_not_pile_up_while_a_replica_is_silent(make_cluster):
    """Each read holds its row until the other replica has sent a digest."""
    cluster = make_cluster({'dc1': 2}, 'native_transport_max_request_data_in_flight=16MiB',
                           'num_tokens=8', 'read_request_timeout=1s')
    here, silent = cluster.nodes
    c = cluster.wire(here)
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 2}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    cluster.moved()
    c.query('INSERT INTO ks.t (k, v) VALUES (1, ?)', [bytes(MIB)], cl='ALL')
    read = 'SELECT v FROM ks.t WHERE k = 1'

    def ask(connection):
        for stream in range(32):
            connection.send(cqlwire.OP['QUERY'],
                            cqlwire.long_string(read) + connection.params('ALL'), stream)
        return {connection.receive()[3] for _ in range(32)}

    connections = [cluster.wire(here, version=4, timeout_s=120) for _ in range(16)]
    cluster.pause(silent)
    with Watch(cluster.pid(here)) as memory, concurrent.futures.ThreadPoolExecutor(16) as pool:
        assert all(opcodes == {cqlwire.OP['ERROR']} for opcodes in pool.map(ask, connections))
    print(f'memory grew by {memory.grown() / MIB:.0f} MiB')
    if not helenus.sanitized(helenus.binary()):
        assert memory.grown() < 100 * MIB
