"""Space on a disk: what frees it needs none, nobody waits for a full member, copies go beside
flushes, and files give it back. Disks are file systems of their own (root only)."""

import concurrent.futures
import contextlib
import errno
import os
import random
import shutil
import struct
import subprocess
import time

import pytest

import admin
import clusters
import cqlwire
from test_snapshots import nodetool

SMALL = ('--shards', '2', '--commitlog-segment-size', '2MiB', '--commitlog-total-space', '8MiB')
KEYSPACE = ("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': %d}")


@pytest.fixture
def mount():
    """Mounts so many MiB at a path. Name it before the fixtures that start processes."""
    mounted = []

    def at(path, mib):
        path.mkdir(parents=True, exist_ok=True)
        if os.geteuid() or subprocess.run(
                ['mount', '-t', 'tmpfs', '-o', f'size={mib}m', 'helenus-test', path],
                capture_output=True).returncode:
            pytest.skip('this machine does not let us mount')
        mounted.append(path)
        return path

    yield at
    for path in mounted:
        subprocess.run(['umount', '--lazy', path], capture_output=True)
        for empty in (path, *list(path.parents)[:3]):
            if 'helenus-e2e.' in str(empty):
                with contextlib.suppress(OSError):
                    empty.rmdir()


def fill_up(disk):
    """As another program would."""
    with open(disk / 'filler', 'ab', buffering=0) as f, pytest.raises(OSError) as full:
        while True:
            f.write(bytes(1 << 16))
    assert full.value.errno == errno.ENOSPC


def reserve_bytes(node):
    return sum(share.stat().st_size for share in (node.directory / 'reserve').iterdir())


def start(node):
    c = node.start().connect()
    c.query(KEYSPACE % 1)
    for table in ('big', 'small'):
        c.query(f'CREATE TABLE ks.{table} (k int PRIMARY KEY, v blob)')
    return c


def write(c, table, keys, size=50_000):
    """Returns how many rows were taken before one was refused for want of space."""
    insert = c.prepare(f'INSERT INTO ks.{table} (k, v) VALUES (?, ?)')
    values = random.Random(1)
    for taken, k in enumerate(keys):
        try:
            c.execute(insert, [struct.pack('>i', k), values.randbytes(size)])
        except cqlwire.CqlError as e:
            if 'space' not in e.message and e.code != 0x1100:  # it has waited for a flush
                raise
            return taken
    return len(keys)


def write_all(c, table, keys, size=50_000):
    """However often they are refused at first."""
    def goes_on():
        nonlocal keys
        keys = keys[write(c, table, keys, size):]
        return not keys
    clusters.eventually(goes_on, 120, 'writes')


def keys_of(c, table):
    return {struct.unpack('>i', row[0])[0] for row in c.query(f'SELECT k FROM ks.{table}').rows}


def item(node, name):
    items = admin.Admin(node.host, node.directory, node.admin_port).get('health')['items']
    return next((i['text'] for i in items if i['name'] == name), None)


def until_full(c, node):
    """Writes ks.big until no flush brings room any more, and returns how many rows it has."""
    rows = 0
    while True:
        rows += write(c, 'big', range(rows, rows + 20))
        assert rows < 5000
        if item(node, 'disk_full'):
            nodetool(node, 'flush')
            if item(node, 'disk_full'):
                return rows


@pytest.mark.slow
def test_a_disk_that_the_node_has_filled(mount, make_node):
    """All that it took is flushed; a dropped table is kept until its snapshot is cleared."""
    node = make_node(*SMALL)
    mount(node.directory, 56)
    c = start(node)
    rows = until_full(c, node)
    assert rows * 50_000 > 12 << 20
    assert keys_of(c, 'big') >= set(range(rows))
    fill_up(node.directory)
    c.query('DROP TABLE ks.big')

    def names_what_is_kept():
        fill_up(node.directory)  # the log gives up files that it can spare
        return 'tables hold' in item(node, 'disk_full')

    clusters.eventually(names_what_is_kept, 60, 'what is kept')
    nodetool(node, 'clearsnapshot', '--all')
    write_all(c, 'small', range(100), 1000)
    clusters.eventually(lambda: 'writes are accepted again' in node.log_text(), 60, 'the end')
    assert 'writes are refused: the disk is full' in node.log_text()
    node.kill()
    assert keys_of(node.start().connect(), 'small') == set(range(100))


@pytest.mark.slow
def test_indexes_on_a_full_disk(mount, make_node):
    """A purge refreshes an index without free space. A new index waits until there is some."""
    node = make_node(*SMALL, '--auto-snapshot', 'false')
    mount(node.directory, 96)
    c = start(node)
    c.query('CREATE INDEX ON ks.small (v)')
    write_all(c, 'big', range(100))
    for size in 200, 201:
        write_all(c, 'small', range(1500), size)
    nodetool(node, 'flush')
    whole = reserve_bytes(node)

    def is_full_beside_the_reserve():
        """The filler takes what a job has borrowed at that moment, and has to give it back."""
        filler = node.directory / 'filler'
        fill_up(node.directory)
        if lent := max(0, whole - reserve_bytes(node)):
            os.truncate(filler, filler.stat().st_size - lent)
            clusters.eventually(lambda: reserve_bytes(node) >= whole, 60, 'the reserve')
        return not lent and item(node, 'disk_full')

    clusters.eventually(is_full_beside_the_reserve, 60, 'full')
    nodetool(node, 'garbagecollect')
    c.query('CREATE INDEX ON ks.big (v)')
    (value,), = c.query('SELECT v FROM ks.big WHERE k = 7').rows
    assert len(c.query(f'SELECT k FROM ks.big WHERE v = 0x{value.hex()}').rows) == 1
    fill_up(node.directory)
    with contextlib.suppress(AssertionError):  # it fails unless the last one has freed enough
        nodetool(node, 'garbagecollect')
    (node.directory / 'filler').unlink()
    clusters.eventually(lambda: len(c.query('SELECT * FROM system."IndexInfo"').rows) == 2, 60,
                        'the build')


def test_a_disk_that_another_program_has_filled(mount, make_node):
    """No flush fits. The node stops, starts and serves; TRUNCATE makes room for its memtables."""
    node = make_node(*SMALL, '--auto-snapshot', 'false')
    mount(node.directory, 96)
    c = start(node)
    write_all(c, 'big', range(600))
    nodetool(node, 'flush')
    write_all(c, 'small', range(100, 200))
    fill_up(node.directory)
    for stop in (node.terminate, node.kill):
        assert stop() in (0, -9)
        fill_up(node.directory)
        c = node.start().connect()
        assert keys_of(c, 'small') == set(range(100, 200))
    c.query('TRUNCATE ks.big')
    write_all(c, 'small', range(100), 1000)
    write_all(c, 'small', range(200, 220))
    node.kill()
    assert keys_of(node.start().connect(), 'small') == set(range(220))


def test_a_large_schema_changes_on_a_full_disk(mount, make_node):
    """Every 32nd change stores the whole schema, which here takes about 4 MB."""
    node = make_node(*SMALL, '--auto-snapshot', 'false')
    mount(node.directory, 160)
    c = start(node)
    for i in range(64):
        c.query(f"CREATE TABLE ks.t{i} (k int PRIMARY KEY) WITH comment = '{'x' * 60_000}'")
    fill_up(node.directory)
    node.kill()
    c = node.start().connect()
    for i in range(40):
        fill_up(node.directory)
        c.query(f'TRUNCATE ks.t{i}')
    c.query('DROP TABLE ks.big')


@pytest.mark.long
def test_the_log_goes_on_in_its_own_files(mount, make_node):
    """Rows that are overwritten need no more room, however much is logged."""
    node = make_node(*SMALL[:4], '--auto-snapshot', 'false')
    mount(node.directory, 128)
    c = start(node)
    write_all(c, 'big', range(1000))
    nodetool(node, 'flush')
    c.query('DROP TABLE ks.big')
    fill_up(node.directory)
    for _ in range(20):
        write_all(c, 'small', range(100))
    assert keys_of(c, 'small') == set(range(100))


@pytest.mark.slow
def test_a_join_beside_a_full_member(mount, make_cluster):
    """The member has missed writes, which it cannot take, and has some that it has not flushed."""
    cluster = make_cluster({'dc1': 3}, 'shards=2', 'commitlog_segment_size=2MiB', 'num_tokens=4',
                           start=False)
    full = cluster.nodes[2]
    home = cluster.directory / full
    aside = home.rename(home.with_name('aside'))
    shutil.copytree(aside, mount(home, 64), dirs_exist_ok=True)
    shutil.rmtree(aside)
    (home / 'helenusd.log').symlink_to(cluster.directory / 'full.log')
    cluster.start()
    session = cluster.session(cluster.nodes[0])
    session.execute(KEYSPACE % 3)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    cluster.agree()

    def insert(keys, level):
        for k in keys:
            session.execute(clusters.statement(f'INSERT INTO ks.t (k) VALUES ({k})', level))

    clusters.eventually(lambda: insert(range(50), 'ALL') is None, 60, 'writes at ALL')
    fill_up(home)
    clusters.eventually(lambda: 'writes are refused' in cluster.log_text(full), 60, 'a full disk')
    clusters.eventually(lambda: insert(range(50, 100), 'QUORUM') is None, 60, 'writes')
    session.execute('CREATE TABLE ks.u (k int PRIMARY KEY)')
    new, = cluster.add('dc1:1')
    cluster.moved()
    for node in (new, full):  # which asks itself, and cannot be mended
        session = cluster.session(node)
        found = clusters.eventually(lambda s=session: list(
            s.execute(clusters.statement('SELECT k FROM ks.t', 'QUORUM'))), 60, 'a read')
        assert {row.k for row in found} == set(range(100))


def file_mib(node):
    return (node.directory / 'shards/000/data.mdb').stat().st_size >> 20


@pytest.mark.long
def test_a_file_gives_space_back(make_node):
    node = make_node('--shards', '1', '--auto-snapshot', 'false', '--auto-compact-after', '0s')
    c = start(node)
    write_all(c, 'big', range(600), 500_000)
    write_all(c, 'small', range(100))
    nodetool(node, 'flush')
    c.query('DROP TABLE ks.big')
    time.sleep(5)
    assert file_mib(node) > 280
    node.terminate()
    node.options[-1] = '1s'
    c = node.start().connect()
    clusters.eventually(lambda: 'has been compacted' in node.log_text(), 60, 'a compaction')
    assert file_mib(node) < 10 and keys_of(c, 'small') == set(range(100))


@pytest.mark.long
def test_all_shards_get_the_space_that_one_has_freed(mount, make_node):
    """One shard holds all of the truncated table. The disk has no room for a copy of its file."""
    node = make_node(*SMALL, '--auto-snapshot', 'false')
    mount(node.directory, 500)
    c = start(node)
    c.query('CREATE TABLE ks.wide (p int, k int, v blob, PRIMARY KEY (p, k))')
    insert, values = c.prepare('INSERT INTO ks.wide (p, k, v) VALUES (0, ?, ?)'), random.Random(1)
    for k in range(600):
        c.execute(insert, [struct.pack('>i', k), values.randbytes(500_000)])
    write_all(c, 'small', range(10), 1000)
    nodetool(node, 'flush')

    def is_full():
        fill_up(node.directory)  # the log gives up files that it can spare
        return item(node, 'disk_full')

    clusters.eventually(is_full, 60, 'a full disk')
    fill_up(node.directory)
    c.query('TRUNCATE ks.wide')
    write_all(c, 'small', range(10, 1000))
    node.kill()
    assert keys_of(node.start().connect(), 'small') == set(range(1000))


@pytest.mark.long
@pytest.mark.unsanitized('measures time')
def test_writes_do_not_wait_for_large_jobs(make_node):
    """Memtables hold a fraction of a second of the load, so writers would wait for the job."""
    node = make_node('--shards', '1', '--auto-snapshot', 'false', '--memtable-heap-space', '16MiB')
    c = start(node)
    write_all(c, 'big', range(1200), 500_000)
    nodetool(node, 'flush')
    writer = node.connect()
    insert, value = writer.prepare('INSERT INTO ks.small (k, v) VALUES (?, ?)'), os.urandom(10_000)
    written = 0

    def beside(job):
        nonlocal written
        took = []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            running, began = pool.submit(job), time.monotonic()
            while not running.done():
                before = time.monotonic()
                writer.execute(insert, [struct.pack('>i', written % 4000), value])
                took.append(time.monotonic() - before)
                written += 1
            running.result()
        return time.monotonic() - began, sorted(took)[len(took) * 99 // 100], max(took)

    def drop():
        c.query('DROP TABLE ks.big')
        nodetool(node, 'compact')  # it begins when the table is emptied

    quiet = beside(lambda: time.sleep(5))
    for name, job in (('snapshot', lambda: nodetool(node, 'snapshot', '-t', 'a', 'ks')),
                      ('compact', lambda: nodetool(node, 'compact')), ('drop', drop)):
        seconds, p99, worst = beside(job)
        print(f'{name}: {seconds:.1f} s; p99 {p99 * 1000:.1f} ms (quiet: {quiet[1] * 1000:.1f}), '
              f'worst {worst * 1000:.0f} ms (quiet: {quiet[2] * 1000:.0f})')
        assert worst < max(seconds / 3, 2 * quiet[2])
    assert keys_of(c, 'small') == set(range(min(written, 4000)))
