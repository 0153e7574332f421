"""kill -9 in the middle of a load: after the restart everything acknowledged is there. And how fast
and small it is."""

import contextlib
import os
import pathlib
import random
import re
import statistics
import struct
import threading
import time

import pytest

import cqlwire
import helenus
from cqlwire import OP

NOTHING = None


class Load:
    """One connection with many requests in flight; knows what each key must hold.

    At most one request a key is in flight, so after a crash a key holds what was acknowledged
    last or what was in flight: `acknowledged[k]` or one of `in_flight[k]`.
    """
    KEYS = 3000

    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.acknowledged = {}   # key -> (version, value) or NOTHING
        self.in_flight = {}      # key -> list of what it may hold beside that
        self.version = 0
        self.done = 0

    @staticmethod
    def key_bytes(k):
        return struct.pack('>i', k)

    def body(self, text, values):
        return cqlwire.long_string(text) + b'\0\1\1' + struct.pack('>H', len(values)) + b''.join(
            map(cqlwire.value, values))

    def next_request(self, k):
        """A request's body and what its keys hold when it is done."""
        self.version += 1
        dice = self.rng.random()
        version = struct.pack('>q', self.version)
        if dice < 0.1:
            return self.body('DELETE FROM ks.t WHERE p = ? AND k = ?',
                             [struct.pack('>i', k % 7), self.key_bytes(k)]), {k: NOTHING}
        value = self.rng.randbytes(self.rng.choice((0, 10, 100, 1000)))
        insert = 'INSERT INTO ks.t (p, k, version, value) VALUES (?, ?, ?, ?)'
        values = [struct.pack('>i', k % 7), self.key_bytes(k), version, value]
        return self.body(insert, values), {k: (self.version, value)}

    def run(self, node, stop):
        """Writes until the connection breaks or it is told to stop."""
        c = node.connect(4)
        c.sock.settimeout(60)
        free = list(range(self.KEYS))
        self.rng.shuffle(free)
        waiting = {}
        stream = 0
        try:
            while True:
                while len(waiting) < 64 and not stop.is_set():
                    k = free.pop(self.rng.randrange(len(free)))
                    body, effect = self.next_request(k)
                    stream = (stream + 1) % 30_000
                    waiting[stream] = effect
                    for key, what in effect.items():
                        self.in_flight.setdefault(key, []).append(what)
                    c.send(OP['QUERY'], body, stream)
                if not waiting:
                    break
                _, _, answered, opcode, body = c.receive()
                effect = waiting.pop(answered)
                for key, what in effect.items():
                    free.append(key)
                    if opcode == OP['RESULT']:
                        self.acknowledged[key] = what
                        self.in_flight[key] = []
                        self.done += 1
                    # an error says nothing about what was written: it stays possible
        except (ConnectionError, OSError):
            pass
        finally:
            c.close()

    def check(self, node):
        """Every key holds what was acknowledged, or what was in flight; then that is what it is
        known to hold."""
        c = node.connect(4)
        found, state = {}, None
        while True:
            r = c.query('SELECT k, version, value FROM ks.t', page_size=2000, paging_state=state)
            for k, version, value in r.rows:
                found[struct.unpack('>i', k)[0]] = (struct.unpack('>q', version)[0], value)
            state = r.paging_state
            if state is None:
                break
        c.close()
        wrong = []
        for k in range(self.KEYS):
            allowed = [self.acknowledged.get(k, NOTHING), *self.in_flight.get(k, [])]
            if found.get(k, NOTHING) not in allowed:
                wrong.append((k, found.get(k, NOTHING) and found[k][0],
                              [a and a[0] for a in allowed]))
            self.acknowledged[k] = found.get(k, NOTHING)
            self.in_flight[k] = []
        assert not wrong, f'{len(wrong)} of {self.KEYS} keys are wrong: (key, version found, versions allowed) {wrong[:10]}'


def small_memtable(program):
    """Options that make flushes happen during a short test."""
    help_text = helenus.help_text(program)
    for option in ('--memtable-heap-space', '--memtable-space', '--memtable-size'):
        if option in help_text:
            return (option, '4MiB')
    return ()


def kill_loop(node, rounds, seed, shortest_s=0.05, longest_s=0.6):
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (p int, k int, version bigint, value blob, PRIMARY KEY (p, k))')
    c.close()
    rng = random.Random(seed)
    load = Load(seed)
    starts = []
    for round_ in range(rounds):
        stop = threading.Event()
        thread = threading.Thread(target=load.run, args=(node, stop))
        thread.start()
        time.sleep(rng.uniform(shortest_s, longest_s))
        if round_ % 10 == 9:
            stop.set()
            thread.join()
            assert node.terminate() == 0
        else:
            node.kill()
            thread.join()
        node.start()
        starts.append(node.started_s)
        load.check(node)
    print(f'{rounds} rounds, {load.done} acknowledged writes, restart '
          f'{statistics.median(starts) * 1000:.0f} ms in the middle, '
          f'{max(starts) * 1000:.0f} ms at most')
    assert load.done > rounds * 20


def takes_direct_writes(directory):
    path = directory / 'direct'
    try:
        os.close(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_DIRECT))
    except OSError:
        return False
    finally:
        path.unlink(missing_ok=True)
    return True


def writes_log_directly(node):
    process = pathlib.Path(f'/proc/{node.process.pid}')
    flags = []
    for fd in (process / 'fd').iterdir():
        with contextlib.suppress(FileNotFoundError):
            if re.search(r'commitlog-\d+\.log$', os.readlink(fd)):
                info = (process / 'fdinfo' / fd.name).read_text()
                flags.append(int(re.search(r'flags:\s*(\d+)', info)[1], 8))
    assert flags
    return all(f & os.O_DIRECT for f in flags)


@pytest.mark.parametrize('sync, access, is_direct', [
    ('group', None, True), ('batch', 'standard', False), ('periodic', 'direct', False)])
def test_kill_loop(make_node, sync, access, is_direct):
    """Killing the process loses nothing in any mode: what was given to the system stays (only power
    loss differs)."""
    program = helenus.binary()
    # Where syncs go on in the background, most kills are to meet one, or a segment begun early.
    often = ['--commitlog-sync-period', '5ms', '--commitlog-segment-size', '1MiB']
    node = make_node('--commitlog-sync', sync, *small_memtable(str(program)),
                     *(['--commitlog-disk-access-mode', access] if access else []),
                     *(often if sync == 'periodic' else []))
    kill_loop(node, 12 if sync == 'group' else 4, 1)
    node.connect().query('INSERT INTO ks.t (p, k) VALUES (0, -1)')
    assert writes_log_directly(node) == (is_direct and takes_direct_writes(node.directory.parent))


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize('seed', [10, 11])
def test_kill_loop_long(make_node, seed):
    kill_loop(make_node(*small_memtable(str(helenus.binary()))), 120, seed, longest_s=1.5)


def test_kill_during_schema_changes(make_node):
    """A schema change that was acknowledged is there after the kill; one under way is there or not,
    never half."""
    node = make_node()
    node.start()
    node.connect().query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                         "'replication_factor': 1}")
    rng = random.Random(3)
    acknowledged, attempted = set(), set()
    for round_ in range(6):

        def change(first=round_ * 1000):
            c = node.connect(4)
            try:
                for i in range(first, first + 1000):
                    attempted.add(f't{i}')
                    c.query(f'CREATE TABLE ks.t{i} (p int, c text, v{i} int, PRIMARY KEY (p, c))')
                    c.query(f"INSERT INTO ks.t{i} (p, c, v{i}) VALUES (1, 'x', {i})")
                    acknowledged.add(f't{i}')
                    if i % 5 == 4:
                        attempted.discard(f't{i}')
                        acknowledged.discard(f't{i}')
                        c.query(f'DROP TABLE ks.t{i}')
            except (ConnectionError, OSError):
                pass

        thread = threading.Thread(target=change)
        thread.start()
        time.sleep(rng.uniform(0.05, 0.4))
        node.kill()
        thread.join()
        node.start()
        c = node.connect()
        tables = {r[0].decode() for r in c.query("SELECT table_name FROM system_schema.tables "
                                                 "WHERE keyspace_name = 'ks'").rows}
        assert acknowledged <= tables
        assert len(tables - attempted) <= round_ + 1, 'a dropped table is back'
        for t in acknowledged:
            assert c.query(f'SELECT v{t[1:]} FROM ks.{t}').rows == [[struct.pack('>i', int(t[1:]))]]
        acknowledged |= tables & attempted
        acknowledged = {t for t in acknowledged if c.query(f'SELECT v{t[1:]} FROM ks.{t}').rows}
        c.close()


def test_kill_during_batches_keeps_them_whole_in_a_partition(make_node):
    """The rows of one partition in one batch come together."""
    node = make_node()
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (p int, c int, v int, PRIMARY KEY (p, c))')
    acknowledged = {}
    for round_ in range(6):
        def write():
            d = node.connect(4)
            p = d.prepare('INSERT INTO ks.t (p, c, v) VALUES (?, ?, ?)')
            version = round_ * 100_000
            try:
                while True:
                    version += 1
                    part = version % 10
                    d.batch([(p, [struct.pack('>i', x) for x in (part, i, version)])
                             for i in range(20)], kind=version % 2)
                    acknowledged[part] = version
            except (ConnectionError, OSError):
                pass
        thread = threading.Thread(target=write)
        thread.start()
        time.sleep(0.2)
        node.kill()
        thread.join()
        node.start()
        c = node.connect()
        for part, version in acknowledged.items():
            values = {struct.unpack('>i', r[0])[0]
                      for r in c.query(f'SELECT v FROM ks.t WHERE p = {part}').rows}
            assert len(values) == 1 and values.pop() >= version


def test_truncate_and_drop_outlive_a_kill(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    for t in 'abc':
        c.query(f'CREATE TABLE ks.{t} (k int PRIMARY KEY, v int)')
        for k in range(50):
            c.query(f'INSERT INTO ks.{t} (k, v) VALUES ({k}, 1)')
    c.query('TRUNCATE ks.a')
    c.query('INSERT INTO ks.a (k, v) VALUES (1000, 5)')
    c.query('DROP TABLE ks.b')
    c.query('CREATE TABLE ks.b (k int PRIMARY KEY, other text)')
    c.query('ALTER TABLE ks.c DROP v')
    c.query('ALTER TABLE ks.c ADD v int')
    for _ in range(2):
        node.kill()
        node.start()
        c = node.connect()
        assert c.query('SELECT k, v FROM ks.a').rows == [[struct.pack('>i', 1000),
                                                          struct.pack('>i', 5)]]
        assert c.query('SELECT * FROM ks.b').rows == []
        rows = c.query('SELECT k, v FROM ks.c').rows
        assert len(rows) == 50 and all(r[1] is None for r in rows)


def fill(node, n, size=100):
    c = node.connect(4)
    c.query("CREATE KEYSPACE IF NOT EXISTS ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE IF NOT EXISTS ks.rows (k int PRIMARY KEY, v blob)')
    p = c.prepare('INSERT INTO ks.rows (k, v) VALUES (?, ?)')
    value = bytes(range(size % 256)) * (size // max(1, size % 256) + 1)
    sent = received = 0
    while received < n:
        while sent < n and sent - received < 256:
            body = cqlwire.string(p.query_id) + b'\0\1\1\0\2' + cqlwire.value(
                struct.pack('>i', sent)) + cqlwire.value(value[:size])
            c.send(OP['EXECUTE'], body, sent % 30_000)
            sent += 1
        _, _, _, opcode, body = c.receive()
        assert opcode == OP['RESULT'], body
        received += 1
    c.close()


def rests(node, most=12e6):
    """What the node has in memory once it has let go what its start took."""
    limit = time.monotonic() + 30
    time.sleep(0.3)
    while node.rss_bytes() > most and time.monotonic() < limit:
        time.sleep(0.1)
    return node.rss_bytes()


@pytest.mark.long  # it needs the machine to itself
def test_start_times_and_size(make_node):
    """Launch to first answered query: 60 ms empty, 200 ms after a kill with 100,000 rows; 12 MB
    resident when idle.

    The best of several starts counts: what else the machine does is not the server's fault.
    """
    timed = not helenus.sanitized(helenus.binary())
    empty = []
    while len(empty) < 5 or timed and min(empty) > 0.060 and len(empty) < 20:
        node = make_node()
        empty.append(node.first_answer())
        rss = rests(node) if timed else node.rss_bytes()
        node.kill()
    print(f'empty directory: first answer after {min(empty) * 1000:.0f} ms at best, '
          f'{statistics.median(empty) * 1000:.0f} ms in '
          f'the middle of {len(empty)}; resident {rss / 1e6:.1f} MB')
    node.first_answer()
    started = time.monotonic()
    fill(node, 100_000)
    print(f'100,000 rows written in {time.monotonic() - started:.1f} s')
    node.kill()
    again = []
    while len(again) < 3 or timed and min(again) > 0.200 and len(again) < 15:
        again.append(node.first_answer())
        loaded_rss = node.rss_bytes()
        node.kill()
    print(f'after a kill with 100,000 rows: first answer after '
          f'{", ".join(f"{s * 1000:.0f}" for s in again)} ms; '
          f'resident {loaded_rss / 1e6:.1f} MB')
    node.start()
    c = node.connect()
    assert struct.unpack('>q', c.query('SELECT count(*) FROM ks.rows').rows[0][0])[0] == 100_000
    if timed:
        assert min(empty) <= 0.060
        assert min(again) <= 0.200
        assert rss <= 12e6


@pytest.mark.slow
def test_memory_is_bounded_under_writes(make_node):
    """Half a gigabyte of writes does not stay in memory."""
    node = make_node()
    node.start()
    peak = 0
    stop = threading.Event()

    def watch():
        nonlocal peak
        while not stop.wait(0.05):
            peak = max(peak, node.rss_bytes())

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        fill(node, 25_000, 20_000)
    finally:
        stop.set()
        thread.join()
    print(f'resident {peak >> 20} MiB at most while 500 MB were written')
    c = node.connect()
    assert struct.unpack('>q', c.query('SELECT count(*) FROM ks.rows').rows[0][0])[0] == 25_000
    if not helenus.sanitized(node.program):
        assert peak < 1 << 30


def test_a_lone_write_waits_for_the_disk_only(make_node):
    """One client, one write at a time: each costs a sync of the log, not the wait for a timer."""
    node = make_node()
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY)')
    p = c.prepare('INSERT INTO ks.t (k) VALUES (?)')
    times, syncs = [], []
    with open(node.directory.with_name('sync'), 'wb', buffering=0) as f:
        for k in range(60):
            started = time.monotonic()
            c.execute(p, [struct.pack('>i', k)])
            times.append(time.monotonic() - started)
            f.write(bytes(512))
            started = time.monotonic()
            os.fdatasync(f.fileno())
            syncs.append(time.monotonic() - started)
    write, sync = statistics.median(times), statistics.median(syncs)
    print(f'a lone write {write * 1000:.2f} ms, a sync of the disk {sync * 1000:.2f} ms')
    if not helenus.sanitized(node.program):
        assert write < 0.03 + 4 * sync
