"""What a joining node receives: whole pieces where it can, and the same rows in any case."""

import random
import re

import pytest

import clusters
from directories.record_pieces import float64, int32, int64
from test_admin import metrics, total
from test_nodetool import nodetool

QUESTIONS = ['SELECT k, c, v, writetime(v) FROM ks.series', 'SELECT * FROM ks.small',
             'SELECT * FROM ks.counts', 'SELECT k, siblings(v) FROM ks.carts',
             'SELECT * FROM ks.indexed WHERE v = 3']


def fill(c):
    """Creates tables of each kind, with two replicas."""
    draw = random.Random(1)
    c.query("CREATE KEYSPACE ks WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 2}")
    c.query('CREATE TABLE ks.series (k int, c bigint, v double, PRIMARY KEY (k, c)) '
            'WITH default_time_to_live = 1000000')
    c.query('CREATE TABLE ks.small (k int PRIMARY KEY, v int)')
    c.query('CREATE TABLE ks.counts (k int, c int, v counter, PRIMARY KEY (k, c))')
    c.query("CREATE TABLE ks.carts (k int PRIMARY KEY, v int) WITH siblings = 'v'")
    c.query('CREATE TABLE ks.indexed (k int, c int, v int, PRIMARY KEY (k, c))')
    c.query('CREATE INDEX ON ks.indexed (v)')
    point = c.prepare('INSERT INTO ks.series (k, c, v) VALUES (?, ?, ?)')
    for i in range(3000):
        c.execute(point, [int32(i % 3), int64(i), float64(draw.randrange(40) / 10)])
    c.query('DELETE FROM ks.series WHERE k = 0 AND c > 100 AND c < 200')
    for i in range(60):
        c.query(f'INSERT INTO ks.small (k, v) VALUES ({i}, {i})')
        c.query(f'UPDATE ks.counts SET v = v + {i} WHERE k = {i % 2} AND c = {i % 20}')
        c.query(f'UPDATE ks.carts USING CONTEXT null SET v = {i} WHERE k = {i % 20}')
        c.query(f'INSERT INTO ks.indexed (k, c, v) VALUES (0, {i}, {i % 5})')


def answers(cluster, node):
    c = cluster.wire(node)
    try:
        return [sorted(map(str, c.query(question).rows)) for question in QUESTIONS]
    finally:
        c.close()


def configure(cluster, node, *lines):
    path = cluster.directory / node / 'helenus.yaml'
    names = tuple(line.split(':')[0] + ':' for line in lines)
    kept = [line for line in path.read_text().splitlines() if not line.startswith(names)]
    path.write_text('\n'.join([*kept, *lines, '']))


def start_first(make_cluster, *settings, **options):
    cluster = make_cluster({'dc1': 2}, 'auto_repair.enabled=false', 'commitlog_sync=periodic',
                           *settings, start=False, **options)
    first, second = cluster.nodes
    cluster.expected_dead.add(second)
    cluster.start(first)
    return cluster, first, second


@pytest.mark.slow
@pytest.mark.parametrize('shards', [2, 3])
def test_a_series_arrives_packed(make_cluster, shards):
    cluster, first, second = start_first(make_cluster, 'shards=2')
    fill(cluster.wire(first))
    expected = answers(cluster, first)
    configure(cluster, second, f'shards: {shards}')
    cluster.start(second)
    moved = total(metrics(second, 7199), 'helenus_repair_bytes_moved_total')
    assert 0 < moved < 100_000  # the series alone has 150 KB as mutations
    nodetool(second, 'verify', '-f', 'ks')
    cluster.stop(first)
    assert answers(cluster, second) == expected


@pytest.mark.slow
def test_a_stream_within_a_datacenter_is_not_compressed(make_cluster):
    cluster, first, second = start_first(make_cluster, 'shards=2')
    c = cluster.wire(first)
    c.query("CREATE KEYSPACE ks WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 2}")
    c.query("CREATE TABLE ks.t (k int PRIMARY KEY, v blob) WITH compression = {'enabled': false}")
    insert = c.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    for k in range(200):
        c.execute(insert, [int32(k), bytes(10_000)])
    cluster.start(second)
    assert total(metrics(first, 7199), 'helenus_internode_bytes_sent_total') > 200 * 10_000


@pytest.mark.long
def test_the_time_left_is_shown(make_cluster):
    cluster, first, second = start_first(make_cluster, 'stream_throughput_outbound=1MiB/s')
    c, draw = cluster.wire(first), random.Random(1)
    fill(c)
    c.query('CREATE TABLE ks.large (k int PRIMARY KEY, v blob)')
    insert = c.prepare('INSERT INTO ks.large (k, v) VALUES (?, ?)')
    for k in range(40_000):
        c.execute(insert, [int32(k), draw.randbytes(1500)])
    nodetool(first, 'flush')
    cluster.run('start', '--timeout', '1', second, check=False)
    text = r'is joining and has about \d+% of its data; (less than|about) \d+ minutes left'
    for node in first, second:
        clusters.eventually(lambda: re.search(f'/{second} {text}', nodetool(node, 'netstats')),
                            limit_s=60, pause_s=0.5)
    assert re.search(f'this node {text}', cluster.log_text(second))
