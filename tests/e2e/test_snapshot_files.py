"""What a snapshot costs: small tables share a file, and a large one shares its blocks with the live
file where the file system has reflinks."""

import contextlib
import itertools
import os
import pathlib
import random
import shutil
import struct
import subprocess
import tempfile
import threading

import pytest

import clusters
from test_old_directory import DIRECTORIES, extracted
from test_snapshots import content, directory_of, fill, nodetool

pytestmark = pytest.mark.timeout(300)
ROWS, ROW_BYTES = 2000, 10_000


def files_below(path):
    return [f for f in path.rglob('*') if f.is_file()]


def fill_blobs(c, rows, seed, key=lambda i: i):
    c.query('CREATE TABLE IF NOT EXISTS ks.blobs (k int, c int, v blob, PRIMARY KEY (k, c))')
    insert, values = c.prepare('INSERT INTO ks.blobs (k, c, v) VALUES (?, ?, ?)'), random.Random(seed)
    for i in range(rows):
        c.execute(insert, [struct.pack('>i', key(i)), struct.pack('>i', i),
                           values.randbytes(values.choice([50, 3000, 3 * ROW_BYTES]))])


def blobs(c):
    return sorted(map(tuple, c.query('SELECT k, c, v FROM ks.blobs').rows))


def put_back(tag, node, other):
    """Copies the directories of single tables, as a script for Cassandra does."""
    for place in node.directory.glob(f'*/*/snapshots/{tag}'):
        shutil.copytree(place, other.directory / place.relative_to(node.directory))


def test_the_files_follow_the_data_and_not_the_shards(make_node):
    node = make_node('--shards', '8').start()
    c = node.connect()
    tables = [f't{i}' for i in range(20)]
    fill(c, tables=tables, rows=300)
    before = [content(c, f'ks.{t}') for t in tables]
    nodetool(node, 'snapshot', '-t', 'many', 'ks')
    files = files_below(directory_of(node, 'many') / 'ks')
    assert len(files) == len(tables)
    assert sum(f.stat().st_size for f in files) < 200 * 300 * len(tables)
    c.query('DROP KEYSPACE ks')
    assert f': {300 * len(tables)} rows' in nodetool(node, 'restoresnapshot', '-t', 'many')
    assert [content(c, f'ks.{t}') for t in tables] == before
    assert len(files_below(directory_of(node, 'many') / 'ks')) == len(tables)


def test_a_table_is_large_on_one_shard_and_small_on_the_others(make_node):
    node, other = (make_node('--shards', '4').start() for _ in range(2))
    c = node.connect()
    fill(c, tables=())
    fill_blobs(c, 400, 1, key=lambda i: max(0, i - 370))
    nodetool(node, 'snapshot', '-t', 'mixed', 'ks')
    names = [f.name for f in files_below(directory_of(node, 'mixed') / 'ks')]
    assert names.count('data.mdb') == names.count('shards.dump') == 1
    put_back('mixed', node, other)
    nodetool(other, 'restoresnapshot', '-t', 'mixed')
    assert blobs(other.connect()) == blobs(c)


def test_a_damaged_dump_is_named(make_node):
    node = make_node('--shards', '2').start()
    c = node.connect()
    fill(c, tables=('t', 'u'), rows=200)
    before = content(c)
    nodetool(node, 'snapshot', '-t', 'hurt', 'ks')
    c.query('TRUNCATE ks.t')
    path, of_other = (directory_of(node, 'hurt') / 'ks' / t / 'shards.dump' for t in 'tu')
    good = path.read_bytes()
    flipped = [good[:i] + bytes([good[i] ^ 1]) + good[i + 1:]
               for i in [*range(12), len(good) // 2, len(good) - 1]]
    for bad in [*flipped, b'', good[:5], good[:-1], bytes(len(good)), of_other.read_bytes()]:
        path.write_bytes(bad)
        assert f'{path} is damaged' in nodetool(node, 'restoresnapshot', '-t', 'hurt', status=1)
    path.unlink()
    assert f'cannot open {path}' in nodetool(node, 'restoresnapshot', '-t', 'hurt', status=1)
    path.write_bytes(good)
    nodetool(node, 'restoresnapshot', '-t', 'hurt')
    assert content(c) == before


@pytest.fixture(params=['xfs', pytest.param('btrfs', marks=pytest.mark.long)])
def with_reflinks(request):
    """A new file system in an image file."""
    if os.environ.get('HELENUS_E2E_HOST') or os.geteuid() != 0:
        pytest.skip('needs root, and a process of its own')
    with tempfile.TemporaryDirectory(prefix='helenus-reflinks.') as top:
        image, mounted = pathlib.Path(top) / 'image', pathlib.Path(top) / 'mounted'
        mounted.mkdir()
        image.touch()
        os.truncate(image, 2 << 30)
        subprocess.run([f'mkfs.{request.param}', '-q', image], check=True, capture_output=True)
        if subprocess.run(['mount', '-o', 'loop', image, mounted], capture_output=True).returncode:
            pytest.skip(f'this machine does not let us mount {request.param}')
        try:
            yield mounted
        finally:
            clusters.eventually(lambda: subprocess.run(['umount', mounted]).returncode == 0, 30)


def used_bytes(path):
    subprocess.run(['sync', '--file-system', path], check=True)
    s = os.statvfs(path)
    return (s.f_blocks - s.f_bfree) * s.f_frsize


@contextlib.contextmanager
def batches_are_flushed(node):
    """Rewrites all rows of a partition in one batch, again and again, and flushes."""
    stop, failures = threading.Event(), []

    def write():
        c = node.connect()
        try:
            for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                c.query('BEGIN BATCH ' + ' '.join(
                    f'INSERT INTO ks.blobs (k, c, v) VALUES (-1, {i}, 0x{f"{n:016x}" * 100});'
                    for i in range(5)) + ' APPLY BATCH')
                nodetool(node, 'flush')
        except Exception as e:
            failures.append(e)
    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    assert not failures


@pytest.mark.slow
@pytest.mark.parametrize('is_old', [False, True])
def test_shared_blocks_have_nothing_of_other_tables(make_node, with_reflinks, is_old):
    """A file that the previous release has written, or may write again, is copied."""
    if is_old:
        extracted(DIRECTORIES[0].with_name('v-77b1b329.tar.gz'), with_reflinks)
    options = ('--hold-new-formats', 'true') if is_old else ('--shards', '1')
    node = make_node('--cluster-name', 'recorded', '--commitlog-sync', 'periodic', *options,
                     directory_of_node=with_reflinks / 'data')
    try:
        c = node.start().connect()
        c.query("CREATE KEYSPACE two WITH replication = {'class': 'SimpleStrategy', "
                "'replication_factor': 1}")
        values = random.Random(1)
        for table in 'secret', 'shown':
            c.query(f'CREATE TABLE two.{table} (k int PRIMARY KEY, v text) '
                    "WITH compression = {'enabled': false}")
        for turn in range(6):
            for table, size in ('secret', 100), ('shown', 3000):
                insert = c.prepare(f'INSERT INTO two.{table} (k, v) VALUES (?, ?)')
                for k in range(turn * 600, (turn + 1) * 600):
                    text = values.randbytes(values.randrange(size)).hex() + table.upper()
                    c.execute(insert, [struct.pack('>i', k), text.encode()])
            nodetool(node, 'flush')

        def is_shared(tag):
            used = used_bytes(with_reflinks)
            nodetool(node, 'snapshot', '-t', tag, '-kt', 'two.shown')
            data = b''.join(file.read_bytes() for file in files_below(directory_of(node, tag)))
            assert b'SHOWN' in data and b'SECRET' not in data
            is_small = used_bytes(with_reflinks) - used < 4 << 20
            nodetool(node, 'clearsnapshot', '-t', tag)  # or the next one would link it
            return is_small

        assert is_shared('first') != is_old
        nodetool(node, 'compact')
        assert is_shared('held') != is_old
        nodetool(node, 'releaseformats')
        nodetool(node, 'compact')
        assert is_shared('released')
    finally:
        node.terminate()


@pytest.mark.slow
def test_a_large_table_shares_its_blocks(make_node, with_reflinks):
    options = '--shards', '2', '--commitlog-sync', 'periodic'
    node = make_node(*options, directory_of_node=with_reflinks / 'node')
    other = make_node(*options).start()
    try:
        c = node.start().connect()
        fill(c, rows=0)
        fill_blobs(c, ROWS, 1)
        nodetool(node, 'flush')
        c.query("INSERT INTO ks.t (k, c, v) VALUES (1, 1, 'of another table')")
        nodetool(node, 'flush')
        before, used = blobs(c), used_bytes(with_reflinks)
        nodetool(node, 'snapshot', '-t', 'shared', '-kt', 'ks.blobs')
        assert used_bytes(with_reflinks) - used < ROWS * ROW_BYTES / 10
        files = files_below(directory_of(node, 'shared') / 'ks')
        assert sum(f.stat().st_size for f in files) > ROWS * ROW_BYTES
        assert not any(b'of another table' in f.read_bytes() for f in files)

        with batches_are_flushed(node):
            for i in range(3):
                nodetool(node, 'snapshot', '-t', f'busy{i}', '-kt', 'ks.blobs')
        fill_blobs(c, ROWS // 2, 2)
        nodetool(node, 'compact')
        for tag in 'shared', 'busy1', 'busy2':
            c.query('TRUNCATE ks.blobs')
            nodetool(node, 'restoresnapshot', '-t', tag)
            restored = blobs(c)
            assert restored[:len(before)] == before
            batch = [v for _, _, v in restored[len(before):]]
            assert batch == batch[:1] * 5

        put_back('shared', node, other)
        nodetool(other, 'restoresnapshot', '-t', 'shared')
        assert blobs(other.connect()) == before

        node.terminate()
        node.options += ['--snapshot-reflinks', 'false']
        node.start()
        nodetool(node, 'flush')
        nodetool(node, 'snapshot', '-t', 'copied', '-kt', 'ks.blobs')
        for f in directory_of(node, 'copied').rglob('data.mdb'):
            assert f.stat().st_size <= f.stat().st_blocks * 512, 'a copy has no holes'
    finally:
        node.kill()
