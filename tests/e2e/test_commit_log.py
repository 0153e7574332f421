"""The compressed commit log: what a node writes is what storage/FORMAT.md says, it comes back after
a crash, its damage is counted exactly, and it waits for its feature."""

import collections
import pathlib
import struct

import lz4.block
import pytest

from test_lost_files import RECOVER, SMALL, create, flip, refusal, segments
from test_old_directory import extracted

pytestmark = pytest.mark.sanitized

MUTATION, MARK, BUNDLE = 1, 2, 3
Record = collections.namedtuple('Record', 'path offset kind shard seq mutations')


def split(laid):
    at = 0
    while at < len(laid):
        n = shift = 0
        while True:
            n, shift, at = n | (laid[at] & 0x7F) << shift, shift + 7, at + 1
            if laid[at - 1] < 0x80:
                break
        yield laid[at:at + n]
        at += n
    assert at == len(laid)


def records(directory):
    """Of segments that were not reused, so that zeros follow their records."""
    for path in segments(directory):
        data, at = path.read_bytes(), 512
        while at + 20 <= len(data) and data[at + 8]:
            length, kind, shard, seq = struct.unpack_from('>IBxHQ', data, at + 4)
            content = data[at + 20:at + 20 + length]
            if kind == BUNDLE:
                assert version(path) == 2
                laid = lz4.block.decompress(content[4:], int.from_bytes(content[:4]))
                yield Record(path, at, kind, shard, seq, list(split(laid)))
            elif kind != MARK:
                yield Record(path, at, kind, shard, seq, [content])
            at += (20 + length + 7) // 8 * 8


def version(path):
    return int.from_bytes(path.read_bytes()[8:12])


def bundles(node):
    return [r for r in records(node.directory) if r.kind == BUNDLE]


def value(k):
    return b'%06d;' % k * 20


def write(c, keys):
    insert = c.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    for at in range(0, len(keys), 20):
        c.batch([(insert, [k.to_bytes(4), value(k)]) for k in keys[at:at + 20]], kind=1)


def keys_of(node):
    rows = node.connect().query('SELECT k, v FROM ks.t', page_size=10**6).rows
    assert all(v == value(int.from_bytes(k)) for k, v in rows)
    return {int.from_bytes(k) for k, _ in rows}


def filled(node, count):
    create(node.start().connect())
    write(node.connect(), range(count))
    node.kill()
    return node


@pytest.mark.parametrize('sync', ['group', 'periodic'])
def test_bundles_hold_every_write(make_node, sync):
    node = filled(make_node(*SMALL, '--commitlog-sync', sync), 1000)
    last, found = collections.Counter(), b''
    for r in records(node.directory):
        assert r.seq == last[r.shard] + 1
        last[r.shard] += len(r.mutations)
        found += b''.join(r.mutations)
    assert all(value(k) in found for k in range(1000))
    assert sum(len(p.read_bytes().rstrip(b'\0')) for p in segments(node.directory)) < len(found) / 2
    node.options += ['--commitlog-compression', 'NoopCompressor']
    assert keys_of(node.start()) == set(range(1000))


def test_compression_can_be_turned_off(make_node):
    node = filled(make_node(*SMALL, '--commitlog-compression', 'NoopCompressor'), 200)
    assert not bundles(node)


def test_single_small_writes_are_not_compressed(make_node):
    node = filled(make_node(*SMALL), 0)
    c = node.start().connect()
    for k in range(50):
        write(c, [k])
    assert not bundles(node)


def test_a_damaged_bundle_loses_its_writes_and_no_others(make_node):
    node = filled(make_node(*SMALL), 1000)
    r = next(r for r in bundles(node)[10:] if len(r.mutations) > 1)
    lost = {k for k in range(1000) if any(value(k) in m for m in r.mutations)}
    flip(r.path, r.offset + 40)
    assert f'. {len(lost)} writes are lost, in 1 of 2 shards' in refusal(node)
    node.options += RECOVER
    assert keys_of(node.start()) == set(range(1000)) - lost


@pytest.mark.slow
def test_a_segment_that_expands_hugely_is_replayed(make_node):
    """The replay has several parts in each segment, which its threads apply."""
    node = make_node('--shards', '2', '--loops', '2', '--disk-reserve', '0MiB').start()
    c = node.connect()
    create(c)
    insert = c.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    rows = [[k.to_bytes(4), value(k) * 100] for k in range(3000)]
    for row in rows:
        c.batch([(insert, row)], kind=1)
    node.kill()
    assert len(segments(node.directory)) == 1
    c = node.start().connect()
    for k, (_, v) in enumerate(rows):
        assert c.query(f'SELECT v FROM ks.t WHERE k = {k}').rows == [[v]]


def test_bundles_follow_segments_of_version_1(make_node, tmp_path):
    data = extracted(pathlib.Path(__file__).parent / 'directories/v3.tar.gz', tmp_path) / 'data'
    assert {version(p) for p in segments(data)} == {1}
    node = make_node('--cluster-name', 'recorded', directory_of_node=data)
    c = node.start().connect()
    for i in range(5):
        c.query(f"UPDATE packed.orders SET note = '{'y' * 2000}' WHERE k = 77 AND c = {i}")
    node.kill()
    assert version(segments(data)[-1]) == 2 and bundles(node)
    notes = node.start().connect().query('SELECT note FROM packed.orders WHERE k = 77').rows
    assert notes == [[b'y' * 2000]] * 5
