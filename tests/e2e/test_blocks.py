"""Rows in blocks, as users see them: `compression`, its ratio, and the commands that follow it."""

import random
import re
import urllib.request

import pytest

import clusters
from test_snapshots import nodetool

pytestmark = pytest.mark.timeout(300)
KEYSPACE = ("CREATE KEYSPACE ks WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 1}")


def write_texts(c, count):
    """Returns the rows, of texts of a few hundred words."""
    draw = random.Random(1)
    words = [draw.randbytes(5).hex() for _ in range(300)]
    rows = [(k, ' '.join(draw.choices(words, k=40))) for k in range(count)]
    for at in range(0, count, 10):
        c.query('BEGIN UNLOGGED BATCH ' + ' '.join(
            f"INSERT INTO ks.t (k, v) VALUES ({k}, '{v}');" for k, v in rows[at:at + 10])
            + ' APPLY BATCH')
    return [[k.to_bytes(4, 'big'), v.encode()] for k, v in rows]


def ratio(node):
    return float(re.search(r'Compression Ratio: (\S+)', nodetool(node, 'tablestats', 'ks.t'))[1])


def metric(node, name):
    with urllib.request.urlopen(f'http://127.0.0.1:{node.admin_port}/metrics', timeout=30) as page:
        text = page.read().decode()
    return float(re.search(rf'^{name}{{keyspace="ks",table="t"}} (\S+)', text, re.MULTILINE)[1])


def start(make_node, count, compression):
    node = make_node('--shards', '1').start()
    c = node.connect()
    c.query(KEYSPACE)
    c.query(f'CREATE TABLE ks.t (k int PRIMARY KEY, v text) WITH compression = {compression}')
    rows = write_texts(c, count)
    nodetool(node, 'flush')
    return node, c, rows


def test_compression_takes_effect(make_node):
    node, c, rows = start(make_node, 2500, "{'enabled': false}")
    assert ratio(node) > 0.9
    ratios = []
    for name in 'LZ4', 'Zstd':
        c.query(f"ALTER TABLE ks.t WITH compression = {{'class': '{name}Compressor'}}")
        nodetool(node, 'recompress_sstables', 'ks', 't')
        ratios.append(ratio(node))
        assert sorted(c.query('SELECT k, v FROM ks.t').rows) == rows
    assert 0.5 > ratios[0] > ratios[1]
    clusters.eventually(lambda: abs(metric(node, 'helenus_table_packed_bytes') / max(
        1, metric(node, 'helenus_table_unpacked_bytes')) - ratios[1]) < 0.001, 30, 'the metrics')
    assert nodetool(node, 'upgradesstables', '-j', '2', 'ks') == ''
    assert re.search(r'Packed [\d.]+ KiB into [\d.]+ KiB\n$',
                     nodetool(node, 'upgradesstables', '-a', 'ks'))
    assert 'does not exist' in nodetool(node, 'upgradesstables', 'none', status=1)


@pytest.mark.slow
def test_kills_while_a_table_is_packed_anew_lose_no_row(make_node):
    node, c, rows = start(make_node, 6000, "{'class': 'LZ4Compressor'}")
    for compression in ("{'class': 'ZstdCompressor', 'compression_level': 12}",
                        "{'class': 'LZ4Compressor', 'lz4_compressor_type': 'high'}"):
        c.query(f'ALTER TABLE ks.t WITH compression = {compression}')
        for _ in range(3):
            assert sorted(c.query('SELECT k, v FROM ks.t').rows) == rows
            node.kill()
            c = node.start().connect()
    nodetool(node, 'recompress_sstables')
    assert sorted(c.query('SELECT k, v FROM ks.t').rows) == rows
    assert 'no errors found' in nodetool(node, 'verify', '-f')
