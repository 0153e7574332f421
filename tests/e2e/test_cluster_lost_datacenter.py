"""A datacenter is lost for good: one command removes it, and commands that wait say for what."""

import subprocess

import pytest

import admin
import clusters
import cqlwire
from test_cluster_identity import ROWS, fill, has_rows, health, insert, peers, query
from test_cluster_leave import host_id
from test_nodetool import nodetool, program


def lose(cluster, dc):
    """Returns the nodes that are left, once they have the others as down."""
    dead = cluster.of(dc)
    left = [node for node in cluster.nodes if node not in dead]
    cluster.agree()
    cluster.kill(*dead)
    for node in left:
        clusters.eventually(lambda node=node: nodetool(node, 'status').count('\nDN') == len(dead),
                            60, 'the dead nodes being down')
    return left


def replication(cluster, node, keyspace):
    session = cluster.session(node)
    row = session.execute('SELECT replication FROM system_schema.keyspaces '
                          'WHERE keyspace_name = %s', [keyspace]).one()
    return {dc: int(factor) for dc, factor in row[0].items() if dc != 'class'}


@pytest.mark.slow
def test_an_application_starts_without_most_voters(make_cluster):
    cluster = make_cluster({'east': 2, 'west': 1}, 'num_tokens=4',
                           'authenticator=PasswordAuthenticator')
    (node,) = cluster.of('west')

    def connect(role, version=5):
        return clusters.eventually(lambda: cluster.wire(node, version, login=(role, role)), 60)

    def is_unavailable(connection, statement):
        with pytest.raises(cqlwire.CqlError) as refusal:
            connection.query(statement)
        return refusal.value.code in (0x1000, 0x1100)

    def is_unconfirmed(statement):
        return 'No majority of the metadata voters' in str(root.query(statement).warnings)

    start = ["CREATE KEYSPACE IF NOT EXISTS ks WITH replication = "
             "{'class': 'NetworkTopologyStrategy', 'east': 2, 'west': 1}",
             'CREATE TYPE IF NOT EXISTS ks.place (city text)',
             'CREATE TABLE IF NOT EXISTS ks.t (k int PRIMARY KEY, v int)',
             'CREATE INDEX IF NOT EXISTS ON ks.t (v)',
             'ALTER TABLE ks.t ADD IF NOT EXISTS w int',
             "ALTER TABLE ks.t WITH comment = 'orders'",
             'DROP TABLE IF EXISTS ks.old',
             "CREATE ROLE IF NOT EXISTS app WITH LOGIN = true AND PASSWORD = 'app'",
             'GRANT SELECT ON ks.t TO app']
    root = connect('cassandra')
    note = 'voters_in_one_datacenter'
    clusters.eventually(lambda: 'east has 2 of the 3' in health(cluster, node)[note]['text'], 60)
    assert health(cluster, node)[note]['status'] == 'ok'
    assert [s for s in start * 2 if is_unconfirmed(s)] == []

    cluster.kill(*cluster.of('east'))
    clusters.eventually(lambda: 'voters_lost' in health(cluster, node), 60)
    assert note not in health(cluster, node)
    assert is_unavailable(root, 'CREATE TABLE IF NOT EXISTS ks.new (k int PRIMARY KEY)')
    assert [s for s in start if not is_unconfirmed(s)] == []
    assert is_unavailable(root, 'GRANT MODIFY ON ks.t TO app')
    for takes_away in ('REVOKE MODIFY ON ks.t FROM app', 'DROP ROLE IF EXISTS unknown',
                       'ALTER ROLE app WITH SUPERUSER = false', 'DROP USER IF EXISTS unknown',
                       "DROP ACCESS KEY IF EXISTS 'AKIAIOSFODNN7EXAMPLE'",
                       'ALTER TABLE IF EXISTS ks.new ALTER v MASKED WITH DEFAULT'):
        assert is_unavailable(root, takes_away), takes_away
    assert is_unavailable(connect('cassandra', version=3), start[2])
    with pytest.raises(cqlwire.CqlError, match='no CREATE permission'):
        connect('app').query(start[2])


@pytest.mark.slow
def test_the_datacenter_with_most_voters_is_removed(make_cluster):
    cluster = make_cluster({'east': 3, 'west': 2}, 'num_tokens=4')
    fill(cluster)
    node = cluster.of('west')[0]
    assert 'of datacenter east is up' in nodetool(node, 'removedatacenter', 'east', status=1)
    assert 'of datacenter west is up' in nodetool(node, 'removedatacenter', 'west', status=1)
    assert 'no datacenter north' in nodetool(node, 'removedatacenter', 'north', status=1)
    left = lose(cluster, 'east')
    items = health(cluster, node)
    assert 'voters_lost' in items
    clusters.eventually(lambda: 'removedatacenter' in health(cluster, node)['node_unreachable']
                        ['action'], 60, 'the advice')

    said = nodetool(node, 'removedatacenter', 'east')
    assert 'generation 1 of the metadata log' in said and said.count('Removing node') == 3
    assert admin.Admin(node, cluster.directory).get('moves')['changes'] == []
    assert replication(cluster, node, 'ks') == {'west': 2}
    for n in left:
        has_rows(cluster, n, ROWS)
        clusters.eventually(lambda n=n: peers(cluster, n) == set(left) - {n}, 60, 'the members')
    clusters.eventually(lambda: insert(cluster, node, ROWS), 60, 'a write at ALL')


@pytest.mark.slow
def test_rows_are_given_up_only_by_force(make_cluster):
    cluster = make_cluster({'west': 2, 'east': 1}, 'num_tokens=4')
    fill(cluster)
    node, (dead,) = cluster.nodes[0], cluster.of('east')
    query(cluster, node, "CREATE KEYSPACE only_east WITH replication = "
                         "{'class': 'NetworkTopologyStrategy', 'east': 1}")
    query(cluster, node, 'CREATE TABLE only_east.t (k int PRIMARY KEY)')
    lose(cluster, 'east')
    assert 'keyspace only_east has rows' in nodetool(node, 'removedatacenter', 'east', status=1)
    assert replication(cluster, node, 'ks') == {'west': 2, 'east': 1}

    removal = subprocess.Popen([program(), '-h', node, 'removenode', host_id(node, dead)],
                               stderr=subprocess.PIPE, text=True)
    try:
        why = next(line for line in removal.stderr if 'removenode force' in line)
        assert f'waits for {dead}:' in why
        said = nodetool(node, 'removedatacenter', '--force', 'east')
        assert 'generation' not in said
        assert removal.wait(120) == 0
    finally:
        clusters.terminate(removal)
        removal.stderr.close()
    has_rows(cluster, node, ROWS)
    assert peers(cluster, node) == {cluster.nodes[1]}
