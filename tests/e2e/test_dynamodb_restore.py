"""The definition of a table of DynamoDB's API holds on every path by which rows get into it."""

import subprocess
import time

import pytest

import dynamo
import helenus
from dynamo import N, S, create, definitions, index, key_schema, values
from test_backup import nodetool
from test_dynamodb_cluster import STREAM

SETTINGS = (f'dynamodb_port={dynamo.PORT}', 'dynamodb_ttl_interval=100ms')
ITEM = {'p': S('a'), 's': S('b'), 'g': S('c')}
TYPES = {'p': 'S', 's': 'S'}
PLAIN = '(pk text, sk text, item text, size int, PRIMARY KEY (pk, sk))'


class Site:
    def __init__(self, cluster, directory):
        self.node, self.directory = cluster.nodes[0], directory
        self.db, self.cql = dynamo.client(dynamo.url_of(self.node)), cluster.wire(self.node).query

    def save(self, table):
        """Returns the commands that restore it."""
        nodetool(self.node, 'snapshot', '-t', table, '-kt', f'dynamodb.{table}')
        nodetool(self.node, 'backup', '-t', table, self.directory, 'dynamodb')
        return (('restoresnapshot', '-t', table),
                ('restorebackup', '-t', table, self.directory, f'dynamodb.{table}'))

    def refuses(self, commands, table, why):
        for command in commands:
            assert why in nodetool(self.node, *command, status=1)
            assert not self.cql(f'SELECT pk FROM dynamodb.{table}').rows

    def set_ttl(self, table, is_enabled):
        self.db.update_time_to_live(TableName=table, TimeToLiveSpecification={
            'Enabled': is_enabled, 'AttributeName': 't'})


@pytest.fixture(scope='module')
def site(make_shared_cluster, tmp_path_factory):
    return Site(make_shared_cluster({'dc1': 1}, *SETTINGS), tmp_path_factory.mktemp('backups'))


def test_a_table_with_other_key_attributes_or_of_another_kind_is_refused(site):
    site.db.put_item(TableName=create(site.db, 'keyed', TYPES), Item=ITEM)
    commands = site.save('keyed')
    for key, types in ('sp', TYPES), ('pg', {'p': 'S', 'g': 'S'}), ('ps', {'p': 'S', 's': 'B'}):
        site.db.delete_table(TableName='keyed')
        site.db.create_table(TableName='keyed', KeySchema=key_schema(*key),
                             AttributeDefinitions=definitions(**types),
                             BillingMode='PAY_PER_REQUEST')
        site.refuses(commands, 'keyed', 'different key attributes')
    site.db.delete_table(TableName='keyed')
    site.cql(f'CREATE TABLE dynamodb.keyed {PLAIN}')
    site.refuses(commands, 'keyed', "is not a table of DynamoDB's API")

    site.cql(f'CREATE TABLE dynamodb.plain {PLAIN}')
    site.cql("INSERT INTO dynamodb.plain (pk, sk, item) VALUES ('a', 'b', 'no JSON')")
    snapshot, backup = site.save('plain')
    site.cql('DROP TABLE dynamodb.plain')
    create(site.db, 'plain', TYPES)
    site.refuses([snapshot, backup, ('import', 'dynamodb', 'plain', site.directory),
                  ('refresh', 'dynamodb', 'plain')], 'plain', "is a table of DynamoDB's API")
    create(site.db, 'other', TYPES)
    site.refuses([(backup[0], '--into', 'dynamodb.other', *backup[1:])], 'other',
                 "is a table of DynamoDB's API")


def test_an_item_that_does_not_fit_an_index_is_only_left_out_of_it(site):
    create(site.db, 'indexed', TYPES)
    items = [ITEM, {**ITEM, 's': S('c'), 'g': N(1)}]
    for item in items:
        site.db.put_item(TableName='indexed', Item=item)
    for command in site.save('indexed'):
        site.db.delete_table(TableName='indexed')
        create(site.db, 'indexed', {**TYPES, 'g': 'N'}, GlobalSecondaryIndexes=[index('by_g', 'g')])
        nodetool(site.node, *command)
        assert site.db.scan(TableName='indexed')['Items'] == items
        assert site.db.scan(TableName='indexed', IndexName='by_g')['Items'] == items[1:]
        site.db.update_item(TableName='indexed', Key={'p': S('a'), 's': S('b')},
                            UpdateExpression='SET g = :g', **values(g=N(2)))
        assert site.db.scan(TableName='indexed', IndexName='by_g')['Count'] == 2


def test_no_restore_writes_into_a_table_with_a_ttl(site):
    create(site.db, 'timed', TYPES, **STREAM)
    site.set_ttl('timed', True)
    item = {**ITEM, 't': N(int(time.time()) + 3600)}
    site.db.put_item(TableName='timed', Item=item)
    commands = site.save('timed')
    site.cql('TRUNCATE dynamodb.timed')
    site.refuses(commands, 'timed', 'Enabled=false,AttributeName=t')
    for command in commands:
        site.db.delete_table(TableName='timed')
        said = nodetool(site.node, *command)
        assert 'Enabled=true,AttributeName=t' in said and 'StreamViewType=NEW_AND_OLD' in said
        assert site.db.scan(TableName='timed')['Items'] == [item]
        assert site.db.describe_time_to_live(TableName='timed')['TimeToLiveDescription'] == {
            'TimeToLiveStatus': 'DISABLED'}
        assert not {'StreamSpecification', 'LatestStreamArn'} & set(
            site.db.describe_table(TableName='timed')['Table'])
    site.set_ttl('timed', True)
    site.db.update_table(TableName='timed', **STREAM)


def test_a_copy_that_the_api_cannot_name_can_be_dropped(site):
    create(site.db, 'guarded', TYPES, DeletionProtectionEnabled=True, **STREAM)
    site.set_ttl('guarded', True)
    site.db.put_item(TableName='guarded', Item=ITEM)
    _, (command, *words) = site.save('guarded')
    for copy in 'elsewhere.guarded', 'dynamodb.g':
        said = nodetool(site.node, command, '--into', copy, *words)
        assert f'Only CQL can read {copy}' in said and 'aws dynamodb' not in said
        assert len(site.cql(f'SELECT pk FROM {copy}').rows) == 1
        site.cql(f'DROP TABLE {copy}')
    site.cql('CREATE TABLE elsewhere.alike LIKE dynamodb.guarded')
    site.cql('DROP KEYSPACE elsewhere')
    with pytest.raises(helenus.cqlwire.CqlError, match='is protected'):
        site.cql('DROP TABLE dynamodb.guarded')


def test_migrate_copies_no_rows_between_tables_of_different_kinds(make_cluster, tmp_path):
    items, plain = (Site(make_cluster({'dc1': 1}, *SETTINGS), tmp_path) for _ in range(2))
    items.db.put_item(TableName=create(items.db, 'things', TYPES), Item=ITEM)
    plain.cql("CREATE KEYSPACE dynamodb WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 1}")
    plain.cql(f'CREATE TABLE dynamodb.things {PLAIN}')
    plain.cql("INSERT INTO dynamodb.things (pk, sk, item) VALUES ('x', 'y', 'no JSON')")
    for source, target in (items, plain), (plain, items):
        program = helenus.binary().parent / 'helenus-migrate'
        done = subprocess.run([program, source.node, target.node],
                              capture_output=True, text=True, timeout=60, cwd=tmp_path,
                              env={'HOME': str(tmp_path)})
        assert done.returncode and "a table of DynamoDB's API" in done.stderr, done.stderr
        assert len(target.cql('SELECT pk FROM dynamodb.things').rows) == 1
