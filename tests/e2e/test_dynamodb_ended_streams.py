"""Streams stay readable for a day after they are replaced or their table is deleted."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

import dynamo
import helenus
from clusters import eventually
from dynamo import Reader, S, create, refused
from faults import Faults
from sstables.importing import nodetool

NOT_FOUND, HOUR_S = 'ResourceNotFoundException', 3600
STREAM = {'StreamSpecification': {'StreamEnabled': True, 'StreamViewType': 'KEYS_ONLY'}}


class Site:
    def __init__(self, make_node, tmp_path):
        self.node, self.clock = make_node(), Faults(tmp_path)
        self.url = dynamo.open_port(self.node)
        self.start(0)

    def start(self, ahead_s):
        self.clock.set(clock_ahead_s=ahead_s)
        self.node.start(env=self.clock.environment)
        self.db, self.streams = dynamo.client(self.url), dynamo.client(self.url, 'dynamodbstreams')

    def restart(self, ahead_s):
        self.node.kill()
        self.start(ahead_s)

    def create(self):
        create(self.db, 'things', {'p': 'S'}, **STREAM)

    def put(self, p):
        """Returns the ARN of the stream that gets the record."""
        self.db.put_item(TableName='things', Item={'p': S(p)})
        return self.db.describe_table(TableName='things')['Table']['LatestStreamArn']

    def replace(self):
        self.db.update_table(TableName='things', StreamSpecification={'StreamEnabled': False})
        self.db.update_table(TableName='things', **STREAM)

    def listed(self, **parameters):
        page = self.streams.list_streams(Limit=2, **parameters)
        last = page.get('LastEvaluatedStreamArn')
        return [s['StreamArn'] for s in page['Streams']] + (
            self.listed(**parameters | {'ExclusiveStartStreamArn': last}) if last else [])

    def kept_logs(self):
        rows = self.node.connect().query('SELECT table_name FROM system_schema.tables').rows
        return [name.decode() for name, in rows if b'-dropped-' in name]


@pytest.fixture
def site(make_node, tmp_path):
    return Site(make_node, tmp_path)


def keys(records):
    return sorted(r['dynamodb']['Keys']['p']['S'] for r in records)


def test_a_record_that_is_ahead_of_the_clock_stays_in_its_stream(site):
    site.create()
    site.put('a')
    assert keys(Reader(site.url, 'things').wait_for(1)) == ['a']
    site.restart(0)  # the seal of that read now lies some seconds ahead
    first = site.put('b')
    site.replace()
    second = site.put('c')
    assert keys(Reader(site.url, arn=first).wait_for(2)) == ['a', 'b']
    assert keys(Reader(site.url, arn=second).wait_for(1)) == ['c']


def test_the_streams_of_deleted_tables_last_for_a_day(site, tmp_path):
    arns, query = {}, site.node.connect().query
    for life in 'ab':
        site.create()
        arns[site.put(f'{life}1')] = [f'{life}1']
        site.replace()
        live = Reader(site.url, 'things')
        arns[site.put(f'{life}2')] = [f'{life}2']
        if life == 'a':
            site.db.delete_table(TableName='things')
        else:
            query('DROP TABLE dynamodb.things')
        assert keys(live.finish()) == [f'{life}2']
    assert site.db.list_tables()['TableNames'] == []
    assert Reader(site.url, arn=live.arn, start='LATEST').finish() == []
    assert site.streams.describe_stream(
        StreamArn=live.arn)['StreamDescription']['StreamStatus'] == 'DISABLED'
    query('DESCRIBE KEYSPACE dynamodb')
    for words in ('snapshot',), ('backup', '-t', 'all', tmp_path):
        nodetool(site.node, *words)
    site.create()
    unflushed = site.put('c')
    site.db.delete_table(TableName='things')
    arns[unflushed] = ['c']

    site.restart(23 * HOUR_S)
    assert site.listed() == site.listed(TableName='things') == list(arns)[::-1]
    assert {arn: keys(Reader(site.url, arn=arn).finish(Limit=1)) for arn in arns} == arns
    site.create()
    latest = site.put('d')
    site.restart(25 * HOUR_S)
    assert site.listed() == [latest]
    refused(NOT_FOUND, site.streams.describe_stream, StreamArn=live.arn)
    eventually(lambda: site.kept_logs() == [])


def test_a_restored_table_does_not_hide_its_former_stream(site, tmp_path):
    site.create()
    former = site.put('a')
    nodetool(site.node, 'backup', '-t', 'all', tmp_path)
    site.db.delete_table(TableName='things')
    nodetool(site.node, 'restorebackup', tmp_path)
    assert site.db.scan(TableName='things')['Count'] == 1
    assert site.listed().count(former) == 1
    assert keys(Reader(site.url, arn=former).finish()) == ['a']


def test_deletion_protection_covers_the_stream(make_node, tmp_path):
    site = Site(make_node, tmp_path)
    site.create()
    site.db.update_table(TableName='things', DeletionProtectionEnabled=True)
    with pytest.raises(helenus.cqlwire.CqlError, match='dynamodb.things is protected'):
        site.node.connect().query('TRUNCATE dynamodb.things_scylla_cdc_log')


def put(db, table, p):
    db.put_item(TableName=table, Item={'p': S(p)})


def transact(db, table, p):
    db.transact_write_items(TransactItems=[
        {'Put': {'TableName': table, 'Item': {'p': S(key)}}} for key in (p, f'{p}+')])


def transact_with_survivor(db, table, p):
    db.transact_write_items(TransactItems=[
        {'Put': {'TableName': name, 'Item': {'p': S(p)}}} for name in ('survivor', table)])


@pytest.mark.parametrize('send', [pytest.param(put, marks=pytest.mark.long),
                                  pytest.param(transact, marks=pytest.mark.long),
                                  pytest.param(transact_with_survivor, marks=pytest.mark.slow)])
def test_a_write_that_succeeds_during_a_deletion_has_its_record(make_cluster, send):
    cluster = make_cluster({'dc1': 3}, f'dynamodb_port={dynamo.PORT}')
    urls = [dynamo.url_of(node) for node in cluster.nodes]
    db, writers = dynamo.client(urls[0]), [dynamo.client(urls[k % 2]) for k in range(8)]
    create(db, 'survivor', {'p': 'S'})

    def write(k, table, done):
        for p in (f'{k}-{n}' for n in itertools.count()):
            try:
                send(writers[k], table, p)
            except ClientError:
                return
            done.append(p)

    def race(table, uses_cql):
        done: list[str] = []
        arn = Reader(urls[0], table).arn
        with ThreadPoolExecutor(len(writers)) as pool:
            runs = [pool.submit(write, k, table, done) for k in range(len(writers))]
            eventually(lambda: len(done) > 30)
            if uses_cql:
                cluster.wire(cluster.nodes[2]).query(f'DROP TABLE dynamodb.{table}')
            else:
                db.delete_table(TableName=table)
        assert [run.result() for run in runs] == [None] * len(runs)
        assert table not in db.list_tables()['TableNames']
        assert not set(done) - set(keys(Reader(urls[0], arn=arn).finish()))
    for k in range(5):
        race(create(db, f'raced{k}', {'p': 'S'}, **STREAM), k % 2)


@pytest.mark.long
def test_a_deletion_without_a_majority_ends_when_that_is_back(make_cluster):
    cluster = make_cluster({'dc1': 3}, f'dynamodb_port={dynamo.PORT}')
    nodes = cluster.nodes
    url, cql = dynamo.url_of(nodes[1]), cluster.wire(nodes[1])
    cql.query("CREATE KEYSPACE dynamodb WITH replication = "
              "{'class': 'NetworkTopologyStrategy', 'dc1': 2}")
    db = dynamo.client(url)
    create(db, 'things', {'p': 'S'}, **STREAM)
    put(db, 'things', 'a')
    arn = Reader(url, 'things').arn
    cluster.kill(nodes[0])
    with pytest.raises(helenus.cqlwire.CqlError, match='takes no more writes, but is not dropped'):
        cql.query('DROP TABLE dynamodb.things')
    assert db.delete_table(TableName='things')['TableDescription']['TableStatus'] == 'DELETING'
    assert db.describe_table(TableName='things')['Table']['TableStatus'] == 'DELETING'
    refused(NOT_FOUND, put, db, 'things', 'b')
    refused('ResourceInUseException', db.update_table, TableName='things',
            DeletionProtectionEnabled=True)
    assert 'dynamodb_deleting' not in str(cql.query('DESCRIBE TABLE dynamodb.things').rows)
    cluster.kill(*nodes[1:])
    cluster.start(*nodes)
    eventually(lambda: db.list_tables()['TableNames'] == [])
    assert keys(Reader(url, arn=arn).finish()) == ['a']
