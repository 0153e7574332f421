"""A full disk: writes are refused with a clear error, reads go on, and writes again when space
returns. So it is with a shard that has reached level_map_size."""

import contextlib
import os
import pathlib
import re
import struct
import subprocess
import tempfile
import time

import pytest

import clusters
import cqlwire
from test_snapshots import nodetool

SIZE_MIB = 320


@pytest.fixture
def small_disk():
    """A file system of its own, SIZE_MIB large."""
    if os.environ.get('HELENUS_E2E_HOST'):
        pytest.skip('needs a process of its own')
    if os.geteuid() != 0:
        pytest.skip('only root may mount')
    with tempfile.TemporaryDirectory(prefix='helenus-disk.') as path:
        if subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={SIZE_MIB}m', 'helenus-test', path],
                          capture_output=True).returncode:
            pytest.skip('this machine does not let us mount')
        try:
            yield pathlib.Path(path)
        finally:
            for _ in range(50):
                if subprocess.run(['umount', path], capture_output=True).returncode == 0:
                    break
                time.sleep(0.1)


@pytest.mark.slow
def test_full_disk(make_node, small_disk):
    node = make_node(directory_of_node=small_disk / 'node')
    node.log = pathlib.Path(tempfile.gettempdir()) / f'helenus-full-disk-{os.getpid()}.log'
    try:
        node.start()
        c = node.connect()
        c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                "'replication_factor': 1}")
        c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
        p = c.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
        filler = small_disk / 'filler'
        free = os.statvfs(small_disk)
        room = free.f_bavail * free.f_frsize
        assert room > 100 << 20, f'an empty node takes {(SIZE_MIB << 20) - room} bytes'
        filler.write_bytes(bytes(room - (40 << 20)))
        acknowledged, error = [], None
        for k in range(40_000):
            try:
                c.execute(p, [struct.pack('>i', k), os.urandom(20_000)])
                acknowledged.append(k)
            except cqlwire.CqlError as e:
                error = e
                break
        assert error, f'{len(acknowledged)} rows of 20 kB went onto a disk with 40 MB of room'
        print(f'refused after {len(acknowledged)} rows: {error}')
        assert error.code in (0x0000, 0x1001, 0x1500, 0x1100, 0x2200)
        assert 'disk' in error.message.lower() or 'space' in error.message.lower()
        assert node.alive(), node.log_tail()

        def check_reads():
            d = node.connect()
            s = d.prepare('SELECT k FROM ks.t WHERE k = ?')
            for k in acknowledged[::50] + acknowledged[-3:]:
                assert d.execute(s, [struct.pack('>i', k)]).rows, k
            d.close()

        for _ in range(20):  # of the same shard: others may have free pages left
            with pytest.raises(cqlwire.CqlError):
                c.execute(p, [struct.pack('>i', len(acknowledged)), os.urandom(500_000)])
        check_reads()
        filler.unlink()
        limit = time.monotonic() + 30
        while True:
            try:
                c.execute(p, [struct.pack('>i', 1_000_000), b'again'])
                break
            except cqlwire.CqlError as e:
                assert time.monotonic() < limit, f'writes are still refused: {e}'
                time.sleep(0.2)
        acknowledged.append(1_000_000)
        check_reads()
        node.kill()
        node.start()
        check_reads()
    finally:
        node.kill()
        node.log.unlink(missing_ok=True)


def test_start_on_a_full_disk(make_node, small_disk):
    """It either serves reads or says in one line why not; with space it starts with everything."""
    node = make_node(directory_of_node=small_disk / 'node')
    node.log = pathlib.Path(tempfile.gettempdir()) / f'helenus-full-disk-{os.getpid()}.log'
    try:
        node.start()
        c = node.connect()
        c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                "'replication_factor': 1}")
        c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
        for k in range(100):
            c.query(f'INSERT INTO ks.t (k, v) VALUES ({k}, 0x{"ab" * 1000})')
        node.kill()
        free = os.statvfs(small_disk)
        filler = small_disk / 'filler'
        filler.write_bytes(bytes(free.f_bavail * free.f_frsize))
        try:
            node.start()
            assert len(node.connect().query('SELECT k FROM ks.t').rows) == 100
            node.kill()
        except RuntimeError as e:
            assert 'space' in str(e).lower() or 'disk' in str(e).lower(), e
        filler.unlink()
        node.start()
        assert len(node.connect().query('SELECT k FROM ks.t').rows) == 100
    finally:
        node.kill()
        node.log.unlink(missing_ok=True)


@pytest.mark.slow
def test_clearsnapshot_gives_up_rows_that_cannot_be_flushed(make_node):
    node = make_node('--shards', '1', '--memtable-heap-space', '256MiB',
                     '--level-map-size', '1GiB')
    c = node.start().connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    insert = c.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    for k in range(40):
        c.execute(insert, [struct.pack('>i', k), os.urandom(500_000)])
    node.kill()
    node.options[-1] = '16MiB'
    c = node.start().connect()
    c.query('TRUNCATE ks.t')
    tag = re.search(r'(truncated-\S+) has not been written: .*flushed',
                    nodetool(node, 'health', status=1))[1]
    nodetool(node, 'clearsnapshot', '-t', tag)

    def takes_writes():
        with contextlib.suppress(cqlwire.CqlError):
            return c.query('INSERT INTO ks.t (k) VALUES (-1)') or True

    clusters.eventually(takes_writes, 60, 'a write')
    nodetool(node, 'flush')
    assert len(c.query('SELECT k FROM ks.t').rows) == 1


@pytest.mark.parametrize('way', ['TRUNCATE ks.big', 'DROP TABLE ks.big', 'clearsnapshot'])
@pytest.mark.slow
def test_full_level(make_node, way):
    """What frees pages brings writes back, and nothing that was acknowledged is lost."""
    node = make_node('--shards', '1', '--memtable-heap-space', '256MiB',
                     '--level-map-size', '1GiB')
    c = node.start().connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")

    def fill(table, rows):
        c.query(f'CREATE TABLE ks.{table} (k int PRIMARY KEY, v blob)')
        insert = c.prepare(f'INSERT INTO ks.{table} (k, v) VALUES (?, ?)')
        for k in range(rows):
            c.execute(insert, [struct.pack('>i', k), os.urandom(500_000)])

    def takes_writes():
        try:
            c.query('INSERT INTO ks.other (k) VALUES (-1)')
        except cqlwire.CqlError as e:
            assert 'space' in e.message, e
            return False
        return True

    fill('big', 24)
    nodetool(node, 'flush')
    if way == 'clearsnapshot':
        c.query('DROP TABLE ks.big')
    else:
        c.query('ALTER TABLE ks.big WITH allow_auto_snapshot = false')
    fill('other', 16)
    node.kill()  # a shard takes no more than it has room for, so the room is taken from it
    node.options[-1] = '16MiB'
    c = node.start().connect()
    assert 'space' in nodetool(node, 'flush', status=1)
    assert not takes_writes()
    assert 'shard 0 has reached level_map_size' in nodetool(node, 'health', status=1)
    if way == 'clearsnapshot':
        assert node.terminate() == 0  # what finds no room is left to the log
        c = node.start().connect()
        assert 'space' in nodetool(node, 'flush', status=1)
        nodetool(node, 'clearsnapshot', '--all')
    else:
        c.query(way)
    clusters.eventually(takes_writes, 60, 'a write')
    nodetool(node, 'flush')
    node.kill()
    assert len(node.start().connect().query('SELECT k FROM ks.other').rows) == 17
