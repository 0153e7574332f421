"""The keyspace of DynamoDB's API: its automatic replication, and reads from other datacenters."""

import json

import pytest

import dynamo
from clusters import eventually
from dynamo import create, items_of, values, S
from faults import Faults
from test_admin import ask
from test_backup import nodetool
from test_cluster_lost_datacenter import lose, replication
from test_dynamodb_cluster import INDEXED, clients_of, key

PORT = f'dynamodb_port={dynamo.PORT}'
ITEMS = [{**key(p), 'g': S('x')} for p in range(20)]


def fill(db):
    table = create(db, **INDEXED)
    db.batch_write_item(RequestItems={table: [{'PutRequest': {'Item': item}} for item in ITEMS]})
    return table


def check_reads(db, table):
    assert db.get_item(TableName=table, Key=key(0))['Item'] == ITEMS[0]
    keys = {'Keys': [key(p) for p in range(len(ITEMS))]}
    assert db.batch_get_item(RequestItems={table: keys})['Responses'][table] == ITEMS
    assert db.query(TableName=table, KeyConditionExpression='p = :p',
                    **values(p=S('0')))['Items'] == ITEMS[:1]
    for found in (items_of(db.scan, TableName=table),
                  items_of(db.scan, TableName=table, IndexName='by_g'),
                  items_of(db.query, TableName=table, IndexName='by_g',
                           KeyConditionExpression='g = :g', **values(g=S('x')))):
        assert len(found) == len(ITEMS)


def described(cluster):
    rows = cluster.wire(cluster.nodes[0]).query('DESCRIBE ONLY KEYSPACE dynamodb').rows
    return rows[0][-1].decode()


def await_factor(cluster, factor):
    eventually(lambda: f"'dc1': '{factor}'" in described(cluster), 60, f'{factor} replicas', 0.1)
    cluster.moved()


def warns(cluster):
    return 'single_replica' in json.dumps(
        json.loads(ask(None, '/health', host=cluster.nodes[0], port=7199)[1]))


@pytest.mark.slow
def test_the_replication_follows_the_nodes(make_cluster):
    cluster = make_cluster({'dc1': 1}, PORT)
    db = clients_of(cluster)[0]
    table = fill(db)
    cluster.add('dc1:2')
    await_factor(cluster, 3)
    assert not warns(cluster)
    dead = cluster.nodes[2]
    (host_id,), = cluster.session(dead).execute('SELECT host_id FROM system.local')
    cluster.kill(dead)
    eventually(lambda: check_reads(db, table) or True)
    eventually(lambda: nodetool(cluster.nodes[0], 'removenode', str(host_id)) or True, 60,
               pause_s=0.2)
    await_factor(cluster, 2)
    cluster.decommission(cluster.nodes[1])
    assert "'dc1': '1'" in described(cluster)
    check_reads(db, table)


@pytest.mark.slow
def test_a_users_choice_stays_and_other_datacenters_read(make_cluster):
    cluster = make_cluster({'dc1': 1, 'dc2': 1}, PORT)
    near, far = clients_of(cluster)
    table = fill(near)
    check_reads(far, table)
    cql = cluster.wire(cluster.nodes[0]).query
    cql("CREATE KEYSPACE other WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1} "
        'AND automatic_replication = true')
    cql("ALTER KEYSPACE dynamodb WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1}")
    cluster.add('dc1')
    # Keyspaces are looked at in the order of their names.
    eventually(lambda: b"'dc1': '2'" in cql('DESCRIBE ONLY KEYSPACE other').rows[0][-1])
    assert "'dc1': '1'" in described(cluster) and warns(cluster)
    cql('ALTER KEYSPACE dynamodb WITH automatic_replication = true')
    await_factor(cluster, 2)
    assert not warns(cluster)
    check_reads(far, table)


def test_request_tokens_are_never_overdue_for_repair(make_cluster, tmp_path):
    """Their grace is three hours, and nothing can be repaired while a replica is down."""
    cluster = make_cluster({'dc1': 3}, PORT)
    create(dynamo.client(dynamo.url_of(cluster.nodes[0])))
    cluster.stop()
    clock = Faults(tmp_path)
    clock.set(clock_ahead_s=4 * 3600)
    cluster.start(*cluster.nodes[:2], env=clock.environment)
    assert 'request-tokens' not in nodetool(cluster.nodes[0], 'health', status=1)


def replicas_of(cluster, keyspace):
    return replication(cluster, cluster.nodes[0], keyspace)


@pytest.mark.slow
def test_a_retired_datacenter_hands_over_what_follows_the_members(make_cluster):
    cluster = make_cluster({'dc1': 2, 'old': 2}, PORT, 'num_tokens=4')
    table = fill(dynamo.client(dynamo.url_of(cluster.of('old')[0])))
    cql = cluster.wire(cluster.nodes[0])
    for name, factors in (('system_auth', "'dc1': 2, 'old': 2"), ('system_distributed', "'old': 2"),
                          ('system_traces', "'dc1': 1, 'old': 2")):
        cql.query(f"ALTER KEYSPACE {name} WITH replication = "
                  f"{{'class': 'NetworkTopologyStrategy', {factors}}}")
    cluster.moved()
    cql.query("INSERT INTO system_distributed.partition_denylist (ks_name, table_name, key) "
              "VALUES ('ks', 't', 0x01)", cl='ALL')
    for node in cluster.of('old'):
        cluster.decommission(node)
    wanted = {'dynamodb': 2, 'system_auth': 2, 'system_distributed': 2, 'system_traces': 1}
    for name, factor in wanted.items():
        eventually(lambda name=name, factor=factor: replicas_of(cluster, name) == {'dc1': factor})
    cluster.moved()
    check_reads(clients_of(cluster)[0], table)
    assert len(cql.query('SELECT key FROM system_distributed.partition_denylist', cl='ALL').rows) == 1


@pytest.mark.slow
def test_the_api_works_again_when_its_datacenter_is_removed(make_cluster):
    cluster = make_cluster({'dc1': 2, 'lost': 1}, PORT, 'num_tokens=4')
    table = fill(dynamo.client(dynamo.url_of(cluster.of('lost')[0])))
    lose(cluster, 'lost')
    with pytest.raises(RuntimeError, match='keyspace dynamodb has rows'):
        cluster.run('nodetool', cluster.nodes[0], 'removedatacenter', 'lost')
    cluster.run('nodetool', cluster.nodes[0], 'removedatacenter', '--force', 'lost')
    assert replicas_of(cluster, 'dynamodb') == {'dc1': 2}
    db = dynamo.client(dynamo.url_of(cluster.nodes[0]))
    assert items_of(db.scan, TableName=table) == []
    check_reads(db, fill(db))
