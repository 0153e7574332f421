"""ALTER KEYSPACE … replication while clients read and write: the data moves by itself, and what was
asked for comes into force when it is there."""

import pytest

import clusters
from test_cluster_join import ROWS, Load, delete_and_forget, replicate
from test_cluster_leave import check, fill

pytestmark = pytest.mark.timeout(300)


def shown(session):
    [row] = session.execute("SELECT replication FROM system_schema.keyspaces "
                            "WHERE keyspace_name = 'ks'")
    return row.replication['dc1']


@pytest.mark.long
def test_more_and_fewer_replicas(make_cluster):
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8')
    session = fill(cluster, dc1=1)
    load = Load(session, ROWS)
    load.start()
    for factor in 3, 2, 4:
        replicate(session, factor)
        assert shown(session) == str(factor)
        cluster.moved()
    check(cluster, cluster.nodes, load.stop())


def test_more_replicas_need_no_repair(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'num_tokens=4')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    result = session.execute("ALTER KEYSPACE ks WITH replication = "
                             "{'class': 'NetworkTopologyStrategy', 'dc1': 2}")
    assert 'repair' not in str(result.response_future.warnings)
    cluster.moved()


def test_what_was_deleted_stays_away(make_cluster):
    """Nodes that were replicas, and are again, have forgotten what they held."""
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8')
    session = fill(cluster, dc1=3)
    replicate(session, 1)
    cluster.moved()
    delete_and_forget(cluster, session, range(1, ROWS, 10))
    replicate(session, 3)
    cluster.moved()
    expected = {k for k in range(ROWS) if k % 10 > 1}
    for node in cluster.nodes:
        reader = cluster.session(node)
        for level in 'ALL', 'ONE':
            rows = reader.execute(clusters.statement('SELECT k FROM ks.t', level))
            assert {k for k, in rows} == expected, (node, level)


@pytest.mark.long
def test_killed_half_way(make_cluster):
    """Who is killed while ranges get other replicas goes on where it was; no request fails."""
    cluster = make_cluster({'dc1': 5}, 'num_tokens=8')
    session = fill(cluster, dc1=3)
    load = Load(session, ROWS)
    load.start()
    for factor, victim in (5, cluster.nodes[1]), (3, cluster.nodes[2]), (4, cluster.nodes[3]):
        replicate(session, factor)
        cluster.kill(victim)
        cluster.start(victim)
        cluster.moved()
    check(cluster, cluster.nodes, load.stop())
