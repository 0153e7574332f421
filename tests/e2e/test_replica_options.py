"""default_keyspace_rf, max_hints_size_per_host and ideal_consistency_level."""

import re
import urllib.request

import pytest

import clusters
from helenus import cqlwire
from test_nodetool import nodetool as at
from test_snapshots import nodetool

REACHED, MISSED = 'ideal_consistency_latency_seconds_count', 'ideal_consistency_missed_total'


def metric(host, name, port=7199):
    with urllib.request.urlopen(f'http://{host}:{port}/metrics', timeout=30) as answer:
        return float(re.search(rf'(?m)^helenus_{name} (.*)', answer.read().decode())[1])


def create(c, name, strategy='SimpleStrategy', more=''):
    c.query(f"CREATE KEYSPACE {name} WITH replication = {{'class': '{strategy}'{more}}}")
    return int(re.search(rb"'(\d+)'", c.query(f'DESCRIBE ONLY KEYSPACE {name}').rows[0][-1])[1])


def test_default_replication_factor(make_node):
    node = make_node('--default-keyspace-rf', '3', '--maximum-replication-factor-fail-threshold',
                     '4', '--ideal-consistency-level', 'ALL').start()
    c = node.connect()
    assert create(c, 'a') == create(c, 'b', 'NetworkTopologyStrategy') == 3
    assert create(c, 'c', more=", 'replication_factor': 1") == 1
    nodetool(node, 'setdefaultrf', '2')
    nodetool(node, 'setdefaultrf', '0', status=1)
    assert 'maximum_replication_factor' in nodetool(node, 'setdefaultrf', '5', status=1)
    assert nodetool(node, 'getdefaultrf') == '2\n' and create(c, 'd') == 2
    nodetool(node, 'setguardrailsconfig', 'minimum_replication_factor_threshold', '3', '3')
    with pytest.raises(cqlwire.CqlError, match='minimum_replication_factor'):
        create(c, 'e')
    for keyspace in 'abc':  # a single node reaches ALL only with one replica
        c.query(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY)')
        c.query(f'INSERT INTO {keyspace}.t (k) VALUES (1)')
    assert [metric(node.host, name, node.admin_port) for name in (REACHED, MISSED)] == [1, 2]


@pytest.mark.slow
def test_a_replica_is_down(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'max_hints_size_per_host=95KiB', 'default_keyspace_rf=3',
                           'ideal_consistency_level=ALL', 'shards=2')
    node, other, victim = cluster.nodes
    c = cluster.wire(node)
    assert create(c, 'ks') == 3
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    c.query('CREATE TABLE ks.brief (k int PRIMARY KEY, v blob) WITH gc_grace_seconds = 3')
    cluster.agree()

    def write(keys, table='t'):
        """Returns the number of hints that were stored. Connections take turns among shards."""
        def counts():
            return metric(node, REACHED) + metric(node, MISSED), metric(node, 'hints_stored_total')
        writes, hints = counts()
        wires = [cluster.wire(node) for _ in range(2)]
        for k in keys:
            wires[k % 2].query(f'INSERT INTO ks.{table} (k, v) VALUES ({k}, ?)', [bytes(10_000)])
            writes += 1
            clusters.eventually(lambda: counts()[0] == writes)
        return counts()[1] - hints

    assert write(range(5)) == 0
    cluster.stop(victim)
    assert write(range(30)) == 10
    assert [metric(node, x) for x in (REACHED, MISSED, 'hints_not_stored_total')] == [5, 30, 20]

    cluster.stop(node)
    cluster.start(node)
    clusters.eventually(lambda: write([0]) == 0, pause_s=0.5)
    assert metric(node, 'hints_stored_total') < 10  # the earlier hints count

    at(node, 'truncatehints')
    assert write(range(12), 'brief') >= 10
    clusters.eventually(lambda: write([0]) == 1, 60, 'room after the hints expired', 0.5)

    cluster.start(victim)
    at(victim, 'repair', 'ks', 't')
    cluster.stop(node, other)
    c = cluster.wire(victim)
    assert all(c.query(f'SELECT k FROM ks.t WHERE k = {k}').rows for k in range(30))
