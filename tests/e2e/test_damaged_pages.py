"""What one damaged leaf of a data file costs, at two sizes of the table."""

import random
import re

import pytest

import cqlwire
import shard_file
from clusters import eventually
from test_admin import metrics, total
from test_damage import LoneNode, Member

VALUE_BYTES = 1900
# A leaf leads to at most about 200 blocks of one page each.
LEAF_BYTES_MAX = 1 << 20
SIZES = [1500, pytest.param(15000, marks=pytest.mark.slow)]


def create(wire, factor):
    wire.query("CREATE KEYSPACE ks WITH replication = "
               f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
    wire.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')


def fill(wire, count):
    rng, insert = random.Random(1), wire.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    for at in range(0, count, 20):
        batch = [(insert, [k.to_bytes(4), rng.randbytes(VALUE_BYTES)]) for k in range(at, at + 20)]
        eventually(lambda batch=batch: wire.batch(batch, kind=1, cl='ALL'))


def tokens(wire, cl='ONE'):
    return {int.from_bytes(token, signed=True)
            for token, in wire.query('SELECT token(k) FROM ks.t', cl=cl).rows}


def stop_and_damage_a_leaf(node):
    assert node.nodetool('compact') == 0
    node.end(False)
    path = node.directory / 'shards' / '000' / 'data.mdb'
    data = bytearray(path.read_bytes())
    leaves = [at for tree, form, at, nodes in shard_file.pages_in_use(data)
              if (tree, form) == ('table', 'leaf') and len(nodes) > 50]
    at = leaves[len(leaves) // 2]
    data[at:at + 4096] = bytes(4096)
    path.write_bytes(data)
    return path


@pytest.mark.parametrize('count', SIZES)
def test_an_only_replica_loses_the_rows_that_the_log_names(make_node, count):
    node = LoneNode(make_node('--shards', '1').start())
    create(node.connect(), 1)
    fill(node.connect(), count)
    before = tokens(node.connect())
    path = stop_and_damage_a_leaf(node)
    path.with_name('faulted').write_bytes(b'\0')  # as an older release does when it meets the page
    node.start()
    with pytest.raises(cqlwire.CqlError):
        tokens(node.connect())
    named = eventually(lambda: re.search(r'ks\.t between the tokens (\S+) and (\S+)', node.log()))
    assert node.nodetool('snapshot', 'ks') != 0  # it could not be restored
    node.connect().query('CREATE TABLE ks.u (k int PRIMARY KEY)')
    assert node.nodetool('snapshot', '-t', 's', 'ks') != 0
    assert [p.name for p in node.directory.glob('snapshots/*/ks/*')] == ['u']
    assert node.nodetool('scrub', '-s', 'ks') == 0
    assert node.nodetool('snapshot', '-t', 's', '-kt', 'ks.t') == 0
    assert node.nodetool('restoresnapshot', '-t', 's', '-kt', 'ks.t,ks.u') == 0
    lost = before - tokens(node.connect())
    print(f'{len(lost)} of {count} rows are lost')
    assert 0 < len(lost) * VALUE_BYTES < LEAF_BYTES_MAX
    assert lost == {t for t in before if int(named[1]) < t < int(named[2])}


@pytest.mark.long
@pytest.mark.parametrize('count', SIZES)
def test_only_the_rows_of_the_leaf_are_streamed(make_cluster, count):
    cluster = make_cluster({'dc1': 2}, 'shards=1', 'auto_repair.enabled=false')
    other, damaged = cluster.nodes
    node = Member(cluster, damaged)
    create(node.connect(), 2)
    cluster.agree()
    fill(node.connect(), count)
    before = tokens(node.connect(), 'ALL')
    stop_and_damage_a_leaf(node)
    node.start()
    assert node.nodetool('verify', '-f') != 0
    eventually(lambda: 'rows of ks.t were restored from other replicas' in node.log(), 90)
    received = total(metrics(damaged, 7199), 'helenus_internode_bytes_received_total')
    print(f'{received} bytes were received for a table of {count * VALUE_BYTES}')
    assert received < 1.5 * LEAF_BYTES_MAX
    cluster.stop(other)
    assert eventually(lambda: tokens(node.connect())) == before
