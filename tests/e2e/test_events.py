"""An operator can reconstruct an incident from the server logs and from the timeline."""

import re

import pytest

from admin import Admin
from clusters import eventually

KEYSPACE = "KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': %d}"


def admin(cluster, node):
    return Admin(node, cluster.directory / node / 'data')


def named(node):
    return re.escape(f'{node}:7000 (dc1, rack1)')


def logged(cluster, node, pattern):
    """Waits for such a line, and returns what the pattern finds in the whole log."""
    return eventually(lambda: re.findall(pattern, cluster.log_text(node), re.M), what=pattern)


def timeline(cluster, node, pattern):
    events = admin(cluster, node).get('events', run_on='all')['events']
    assert [e['at_ms'] for e in events] == sorted((e['at_ms'] for e in events), reverse=True)
    return [e for e in events if re.search(pattern, e['text'])]


def with_table(make_cluster, factor, *settings):
    cluster = make_cluster({'dc1': 3}, *settings)
    wire = cluster.wire(cluster.nodes[0])
    wire.query('CREATE ' + KEYSPACE % factor)
    wire.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.agree()
    return cluster, wire


def insert(wire, keys):
    for k in keys:
        wire.query(f'INSERT INTO ks.t (k) VALUES ({k})')


@pytest.mark.slow
def test_an_outage(make_cluster):
    cluster, wire = with_table(make_cluster, 3, 'auto_repair={enabled: false}')
    first, second, victim = cluster.nodes
    cluster.stop(victim)
    logged(cluster, first, f'WARN .* node: {named(victim)} is down$')
    insert(wire, range(40))
    admin(cluster, first).post('disablehintsfordc', datacenter='dc1')
    insert(wire, range(40, 47))
    assert admin(cluster, second).repair('ks')['state'] == 'failed'
    logged(cluster, second, rf'WARN .* repair: repair #1 of ks.* has failed .*{victim}')
    cluster.start(victim)
    logged(cluster, first, f'INFO .* node: {named(victim)} is up again$')
    for verb, reason, count in (('stored', '', 40), ('delivered', '', 40),
                                ('did not store', ', because hints are disabled for its .*', 7)):
        line = rf'hints: {verb} (\d+) hints? for {named(victim)}{reason}$'
        eventually(lambda line=line, count=count:
                   sum(map(int, logged(cluster, first, line))) == count, what=line)
        assert len(logged(cluster, first, line)) <= 3
    logged(cluster, victim, 'WARN .* hints: this node may lack writes')
    admin(cluster, first).repair('ks')
    logged(cluster, first, rf'repair #1 of ks \(t\) with .*{victim}.* finished .* differed: 7;')

    down, = timeline(cluster, victim, 'is down$')
    assert (down['kind'], down['level'], down['nodes_count']) == ('node', 'warn', 2)
    assert [e['node'] for e in timeline(cluster, victim, '^repair #1')] == [
        f'{first}:7000', f'{second}:7000']


def test_deletions(make_cluster):
    cluster, wire = with_table(make_cluster, 3)
    first, _, last = cluster.nodes
    insert(wire, range(40))
    for text, line in (('ALTER TABLE ks.t DROP v', 'column v of table ks.t was dropped'),
                       ('TRUNCATE ks.t', 'table ks.t was truncated'),
                       ('DROP TABLE ks.t', 'table ks.t was dropped'),
                       ('DROP KEYSPACE ks', 'keyspace ks was dropped')):
        wire.query(text)
        for node in cluster.nodes:
            assert len(logged(cluster, node, f'deletion: {line}$')) == 1
        assert [e['nodes_count'] for e in timeline(cluster, last, '^' + line)] == [3]
    tag, = logged(cluster, first, r'deletion: the automatic snapshot (\S+) keeps the rows of ks.t$')
    admin(cluster, first).post('clearsnapshot', tag=tag)
    assert timeline(cluster, last, f'clearsnapshot, which discards snapshots, .*; tag {tag}$')


@pytest.mark.slow
def test_fewer_replicas_and_fewer_nodes(make_cluster):
    cluster, wire = with_table(make_cluster, 3)
    first, _, last = cluster.nodes
    insert(wire, range(100))
    wire.query('ALTER ' + KEYSPACE % 2)
    cluster.moved()
    for line in ('the replication of keyspace ks is changing from {dc1: 3} to {dc1: 2}',
                 'pending ranges for the new replication of ks: the new replicas are streaming',
                 'the replication of keyspace ks has changed from {dc1: 3} to {dc1: 2}'):
        logged(cluster, first, 'INFO .* replication: ' + re.escape(line))
    for node in cluster.nodes:
        admin(cluster, node).post('cleanup')
    line = r'deletion: shard \d+ has deleted (\d+) partitions .*: ks.t$'
    eventually(lambda: sum(int(n) for node in cluster.nodes
                           for n in logged(cluster, node, line)) == 100)
    logged(cluster, first, f'node: {named(last)} has joined the cluster$')
    admin(cluster, last).post('decommission', force=True)
    logged(cluster, first, f'pending ranges for the decommission of {named(last)}: ')
    logged(cluster, first, f'node: {named(last)} has left the cluster$')
