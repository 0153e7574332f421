"""DynamoDB's API on one node: tables, items, batches and transactions, and what CQL sees of them.
Expressions and the validation of values have unit tests in tests/unit/item."""

import json
import os
import random
import re
import subprocess
import sys

import pytest

import dynamo
import pages
from clusters import eventually
from dynamo import INVALID, N, S, column, create, definitions, index, key_schema, refused, values
from test_snapshots import nodetool

import cqlwire  # isort: skip (helenus.py finds it)

pytestmark = pytest.mark.sanitized
CANCELED = 'TransactionCanceledException'


@pytest.fixture(scope='module')
def node():
    with dynamo.own_node('--materialized-views-enabled', 'true',
                         '--dynamic-data-masking-enabled', 'true') as node:
        yield node


@pytest.fixture(scope='module')
def db(node):
    return dynamo.client(node.url)


def key(p, s=0):
    return {'p': S(p), 's': N(s)}


def get(db, table, *of):
    return db.get_item(TableName=table, Key=key(*of), ConsistentRead=True).get('Item')


def describe(db, table):
    return db.describe_table(TableName=table)['Table']


def views_of(node, table):
    rows = node.connect().query('SELECT view_name FROM system_schema.views WHERE keyspace_name = '
                                f"'dynamodb' AND base_table_name = '{table}' ALLOW FILTERING").rows
    return [name.decode() for name, in rows]


# --- Tables ---


@pytest.mark.parametrize('name', ['a-b.c', 'a_b_c', 'x' * 255, 'helenus_rounds', 'request-tokens',
                                  'orders_scylla_cdc_log', 'select', 'MiXed', '123'])
def test_any_name_is_a_table(db, name):
    create(db, name, {'p': 'S', 's': 'N', 'g': 'S'}, GlobalSecondaryIndexes=[index('i' * 255, 'g')],
           StreamSpecification={'StreamEnabled': True, 'StreamViewType': 'KEYS_ONLY'})
    db.put_item(TableName=name, Item={**key('a'), 'g': S('x')})
    arn = describe(db, name)['TableArn']
    assert db.scan(TableName=arn, IndexName='i' * 255)['Count'] == 1
    assert name in db.list_tables()['TableNames']
    refused('ResourceInUseException', create, db, name)
    db.delete_table(TableName=name)
    refused('ResourceNotFoundException', get, db, name, 'a')


def test_tables_are_listed_in_pages(db):
    names = sorted(create(db, name) for name in ('zz.a', 'zz_b', 'zz-c'))
    first = db.list_tables(ExclusiveStartTableName='zz-', Limit=2)
    rest = db.list_tables(ExclusiveStartTableName=first['LastEvaluatedTableName'])
    assert first['TableNames'] + rest['TableNames'] == names
    assert 'LastEvaluatedTableName' not in rest


@pytest.mark.parametrize('changes, message', [
    ({'AttributeDefinitions': definitions(p='S')}, 'Some index key attribute have no definition'),
    ({'AttributeDefinitions': definitions(p='S', s='N', x='S')}, 'does not exactly match'),
    ({'KeySchema': key_schema('', 'ps')}, 'first KeySchemaElement is not a HASH'),
    ({'KeySchema': key_schema('ps')}, 'second KeySchemaElement is not a RANGE'),
    ({'KeySchema': key_schema('p', 'p')}, 'have the same name'),
    ({'BillingMode': 'PROVISIONED'}, 'must both be specified'),
    ({'GlobalSecondaryIndexes': []}, 'List of GlobalSecondaryIndexes is empty'),
    ({'GlobalSecondaryIndexes': [index('one', 'g')]}, 'Keys: [g], AttributeDefinitions: [p, s]'),
    ({'GlobalSecondaryIndexes': [index('one', 's')] * 2}, 'Duplicate index name: one'),
    ({'GlobalSecondaryIndexes': [index(f'ix{i}', 's') for i in range(21)]}, 'limit of 20'),
    ({'GlobalSecondaryIndexes': [index('one', 's', '', 'ALL', ['a'])]}, 'ProjectionType is ALL'),
    ({'LocalSecondaryIndexes': [index('one', 's', 'p')]}, 'same leading hash key'),
    ({'LocalSecondaryIndexes': [index('one', 'p')]}, 'does not have a range key for index'),
    ({'ResourcePolicy': '{}'}, 'does not support the parameter ResourcePolicy'),
    ({'SSESpecification': {'Enabled': True}}, 'does not support SSESpecification'),
    ({'StreamSpecification': {'StreamEnabled': True}}, 'StreamViewType must be specified'),
    ({'Tags': [{'Key': f'k{i}', 'Value': ''} for i in range(51)]}, 'Number of Tags exceed'),
])
def test_invalid_tables(db, changes, message):
    request = {'TableName': 'invalid', 'KeySchema': key_schema('p', 's'),
               'AttributeDefinitions': definitions(p='S', s='N'), 'BillingMode': 'PAY_PER_REQUEST'}
    assert message in refused(INVALID, db.create_table, **request | changes)['Error']['Message']
    refused('ResourceNotFoundException', describe, db, 'invalid')


def test_settings_are_stored_and_changed(db):
    table = create(db, types={'p': 'S', 'g': 'S'}, GlobalSecondaryIndexes=[index('by_g', 'g')],
                   DeletionProtectionEnabled=True, Tags=[{'Key': "it's", 'Value': '"\\'}])
    units = {'ReadCapacityUnits': 3, 'WriteCapacityUnits': 4}
    refused(INVALID, db.delete_table, TableName=table)
    refused(INVALID, db.update_table, TableName=table, BillingMode='PROVISIONED',
            ProvisionedThroughput=units)
    db.update_table(TableName=table, BillingMode='PROVISIONED', ProvisionedThroughput=units,
                    DeletionProtectionEnabled=False, GlobalSecondaryIndexUpdates=[
                        {'Update': {'IndexName': 'by_g', 'ProvisionedThroughput': units}}])
    said = describe(db, table)
    for owner in said, said['GlobalSecondaryIndexes'][0]:
        assert owner['ProvisionedThroughput'] == units | {'NumberOfDecreasesToday': 0}
    refused(INVALID, db.update_table, TableName=table, ProvisionedThroughput=units)
    db.tag_resource(ResourceArn=said['TableArn'], Tags=[{'Key': 'a', 'Value': '1'},
                                                        {'Key': 'b', 'Value': '2'}])
    db.untag_resource(ResourceArn=said['TableArn'], TagKeys=['a', 'absent'])
    assert db.list_tags_of_resource(ResourceArn=said['TableArn'])['Tags'] == [
        {'Key': "it's", 'Value': '"\\'}, {'Key': 'b', 'Value': '2'}]
    db.delete_table(TableName=table)


def test_an_index_is_added_removed_and_added_with_another_type(node, db):
    table = create(db)
    for p, g in ('text', S('1')), ('number', N(1)), ('empty', S('')), ('long', S('x' * 2049)):
        db.put_item(TableName=table, Item={**key(p), 'g': g})
    for kind, found in ('S', 'text'), ('N', 'number'):
        db.update_table(TableName=table, AttributeDefinitions=definitions(g=kind),
                        GlobalSecondaryIndexUpdates=[{'Create': index('by_g', 'g')}])
        assert column(db.scan(TableName=table, IndexName='by_g')['Items'], 'p') == [found]
        assert len(views_of(node, table)) == 1
        refused(INVALID, db.put_item, TableName=table, Item={**key('new'), 'g': {'BOOL': True}})
        db.update_table(TableName=table,
                        GlobalSecondaryIndexUpdates=[{'Delete': {'IndexName': 'by_g'}}])
        assert describe(db, table)['AttributeDefinitions'] == definitions(p='S', s='N')
        assert views_of(node, table) == []


def test_an_index_is_active_when_it_is_built(db):
    def status():
        (x,) = describe(db, table)['GlobalSecondaryIndexes']
        return x['IndexStatus'], x.get('Backfilling')

    table = create(db, types={'p': 'S', 's': 'N', 'g': 'S'},
                   GlobalSecondaryIndexes=[index('first', 'g')])
    assert status() == ('ACTIVE', None)
    db.put_item(TableName=table, Item={**key('a'), 'h': S('x')})
    db.update_table(TableName=table,
                    GlobalSecondaryIndexUpdates=[{'Delete': {'IndexName': 'first'}}])
    db.update_table(TableName=table, AttributeDefinitions=definitions(h='S'),
                    GlobalSecondaryIndexUpdates=[{'Create': index('second', 'h')}])
    assert status() in [('CREATING', True), ('ACTIVE', None)]
    eventually(lambda: status() == ('ACTIVE', None))


def test_other_operations_are_refused_by_name(db):
    said = refused('UnknownOperationException', db.execute_statement, Statement='SELECT 1')
    assert 'ExecuteStatement' in said['Error']['Message']


# --- CQL ---


def test_cql_reads_truncates_and_drops(node, db):
    table = create(db, types={'p': 'S', 's': 'N', 'g': 'N'},
                   GlobalSecondaryIndexes=[index('by_g', 'g', 's')])
    item = {'g': N(7), 'p': S('a'), 's': N(1.5)}
    db.put_item(TableName=table, Item=item | {'s': N('15e-1')})
    c = node.connect()
    (view,) = views_of(node, table)
    for source in f'{table} WHERE sk = 1.50', f'{view} WHERE key1 > 6':
        (text, size), = c.query(f'SELECT item, size FROM dynamodb.{source} ALLOW FILTERING').rows
        assert (json.loads(text), int.from_bytes(size)) == (item, 9)
    c.query(f'TRUNCATE dynamodb.{table}')
    assert db.scan(TableName=table, IndexName='by_g')['Items'] == []
    c.query(f'DROP TABLE dynamodb.{table}')
    assert table not in db.list_tables()['TableNames'] and views_of(node, table) == []


@pytest.mark.parametrize('statement, message', [
    ("INSERT INTO {t} (pk, sk, item) VALUES ('a', 1, 'x')", 'Cannot directly modify'),
    ("BEGIN BATCH DELETE FROM {t} WHERE pk = 'a' APPLY BATCH", 'Cannot directly modify'),
    ("BEGIN TRANSACTION DELETE FROM {t} WHERE pk = 'a'; COMMIT TRANSACTION", 'Cannot directly'),
    ('SELECT * FROM dynamodb."request-tokens"', 'does not exist'),
    ('DROP TABLE dynamodb."request-tokens"', 'kept by Helenus itself'),
    ('ALTER TABLE {t} ADD more int', 'only the columns and indexes of its definition'),
    ('ALTER TABLE {t} RENAME sk TO other', 'only the columns and indexes of its definition'),
    ('ALTER TABLE {t} ALTER item MASKED WITH DEFAULT', 'only the columns and indexes'),
    ('CREATE INDEX ON {t} (size)', 'only the columns and indexes of its definition'),
    ('DROP MATERIALIZED VIEW dynamodb.{view}', 'only the columns and indexes of its definition'),
    ('CREATE MATERIALIZED VIEW dynamodb.own AS SELECT * FROM {t} WHERE pk IS NOT NULL AND sk IS '
     'NOT NULL PRIMARY KEY (sk, pk)', 'only the columns and indexes of its definition'),
    ("ALTER TABLE {t} WITH transactional_mode = 'off'", 'needs a transactional_mode'),
    ('ALTER TABLE {t} WITH default_time_to_live = 5', 'UpdateTimeToLive'),
    ("ALTER TABLE {t} WITH cdc = {{'enabled': false}}", 'while its stream is enabled'),
    ("ALTER TABLE {t} WITH dynamodb = '{{'", 'not valid JSON'),
    ("ALTER TABLE {t} WITH dynamodb = '{outdated}'", 'has changed meanwhile'),
    ("CREATE TABLE dynamodb.other (k int PRIMARY KEY) WITH dynamodb = '{outdated}'",
     'exactly the columns'),
])
def test_cql_cannot_break_a_table(node, db, statement, message):
    table = create(db, types={'p': 'S', 's': 'N', 'g': 'S'},
                   GlobalSecondaryIndexes=[index('by_g', 'g')],
                   StreamSpecification={'StreamEnabled': True, 'StreamViewType': 'KEYS_ONLY'})
    outdated = json.dumps({'KeySchema': key_schema('p', 's'), 'Revision': 1,
                           'AttributeDefinitions': definitions(p='S', s='N')})
    with pytest.raises(cqlwire.CqlError, match=message):
        node.connect().query(statement.format(t=f'dynamodb.{table}', outdated=outdated,
                                              view=views_of(node, table)[0]))
    db.delete_table(TableName=table)


def test_the_described_statement_creates_the_table_with_its_indexes(node, db):
    table = create(db, 'with.dot', {'p': 'S', 's': 'N', 'g': 'S'},
                   GlobalSecondaryIndexes=[index('by_g', 'g')])
    c = node.connect()
    (name,) = [x.decode() for x, in c.query('SELECT table_name FROM system_schema.tables').rows
               if x.startswith(b'with_dot_')]
    c.query(f"ALTER TABLE dynamodb.{name} WITH comment = 'kept'")
    (row,) = c.query(f'DESCRIBE TABLE dynamodb.{name}').rows
    c.query(row[-1].decode().replace(name, 'copied'))
    c.query(f'CREATE TABLE dynamodb.alike LIKE dynamodb.{name}')
    for copy in 'copied', 'alike':
        db.put_item(TableName=copy, Item={**key('a'), 'g': S('x')})
        assert db.scan(TableName=copy, IndexName='by_g')['Count'] == 1
        assert describe(db, copy)['TableName'] == copy
    assert db.scan(TableName=table)['Count'] == 0


def test_counts_and_sizes_are_estimated_after_six_hours(node, db):
    new = create(db, types={'p': 'S', 'g': 'S'}, GlobalSecondaryIndexes=[index('by_g', 'g')])
    c = node.connect()
    (row,) = c.query(f'DESCRIBE TABLE dynamodb.{new}').rows
    c.query(re.sub(r'("CreationDateTime":)[\d.]+', r'\g<1>1000000000',
                   row[-1].decode().replace(new, 'aged')))
    rng = random.Random(1)
    for first in range(0, 4000, 20):
        puts = [{'PutRequest': {'Item': {'p': S(str(p)), 'v': {'B': rng.randbytes(750)},
                                         **({'g': S('x')} if p % 2 else {})}}}
                for p in range(first, first + 20)]
        db.batch_write_item(RequestItems={'aged': puts})
    db.put_item(TableName=new, Item={'p': S('a'), 'g': S('x')})
    nodetool(node, 'flush', 'dynamodb')
    assert (describe(db, new)['ItemCount'], describe(db, new)['TableSizeBytes']) == (0, 0)
    aged = describe(db, 'aged')
    (by_g,) = aged['GlobalSecondaryIndexes']
    assert 3000 < aged['ItemCount'] < 5000 and 1400 < by_g['ItemCount'] < 2600
    assert 2e6 < aged['TableSizeBytes'] < 8e6 and 0 < by_g['IndexSizeBytes'] < 2e6


# --- Items ---


def test_an_unchanged_item_is_not_written(node, db):
    table = create(db)
    times = []
    for v in 1, '1.0', 2:
        db.put_item(TableName=table, Item={**key('a'), 'v': N(v)})
        times += node.connect().query(f'SELECT writetime(item) FROM dynamodb.{table}').rows
    assert times[0] == times[1] < times[2]


def test_consumed_capacity(db):
    table = create(db, types={'p': 'S', 's': 'N', 'g': 'S', 'l': 'S'},
                   GlobalSecondaryIndexes=[index('by_g', 'g', '', 'KEYS_ONLY')],
                   LocalSecondaryIndexes=[index('by_l', 'p', 'l')])
    ask = {'TableName': table, 'ReturnConsumedCapacity': 'INDEXES'}
    item = {**key('a'), 'g': S('x'), 'l': S('y'), 'v': S('v' * 5000)}
    said = db.put_item(Item=item, ReturnItemCollectionMetrics='SIZE', **ask)
    assert said['ConsumedCapacity'] == {
        'TableName': table, 'CapacityUnits': 11, 'Table': {'CapacityUnits': 5},
        'LocalSecondaryIndexes': {'by_l': {'CapacityUnits': 5}},
        'GlobalSecondaryIndexes': {'by_g': {'CapacityUnits': 1}}}
    assert said['ItemCollectionMetrics']['ItemCollectionKey'] == {'p': S('a')}
    moved = db.put_item(Item=item | {'g': S('z')}, **ask)['ConsumedCapacity']
    assert moved['GlobalSecondaryIndexes'] == {'by_g': {'CapacityUnits': 2}}
    for said, units in [(db.get_item(Key=key('a'), **ask), 1),
                        (db.get_item(Key=key('a'), ConsistentRead=True, **ask), 2),
                        (db.get_item(Key=key('absent'), **ask), 0.5),
                        (db.scan(IndexName='by_g', **ask), 0.5)]:
        assert said['ConsumedCapacity']['CapacityUnits'] == units


# --- Batches ---


def test_a_batch_spans_tables(db):
    a, b = create(db), create(db, types={'p': 'B'})
    db.put_item(TableName=a, Item=key('old'))
    said = db.batch_write_item(RequestItems={
        a: [{'PutRequest': {'Item': {**key('new'), 'v': N(1)}}},
            {'DeleteRequest': {'Key': key('old')}}],
        b: [{'PutRequest': {'Item': {'p': {'B': b'\0'}}}}]})
    assert said['UnprocessedItems'] == {}
    said = db.batch_get_item(RequestItems={
        a: {'Keys': [key('old'), key('new')], 'ProjectionExpression': 'v'},
        b: {'Keys': [{'p': {'B': b'\1'}}]}})
    assert (said['Responses'], said['UnprocessedKeys']) == ({a: [{'v': N(1)}], b: []}, {})


def test_an_invalid_batch_writes_nothing(db):
    a, b = create(db), create(db)
    puts = [{'PutRequest': {'Item': key('a', s)}} for s in range(13)]
    same = {'DeleteRequest': {'Key': key('a', '0.0')}}
    for items in {a: puts, b: puts}, {a: [*puts, same]}, {a: [*puts, {}]}, {
            a: puts[:1], describe(db, a)['TableArn']: puts[:1]}:
        refused(INVALID, db.batch_write_item, RequestItems=items)
    refused('ResourceNotFoundException', db.batch_write_item,
            RequestItems={a: puts, 'absent': puts[:1]})
    assert db.scan(TableName=a)['Count'] == 0


def test_a_batch_returns_at_most_16_mb(db):
    table = create(db)
    for s in range(45):
        db.put_item(TableName=table, Item={**key('a', s), 'v': S('x' * 400_000)})
    asked = {table: {'Keys': [key('a', s) for s in range(45)], 'ConsistentRead': True}}
    first = db.batch_get_item(RequestItems=asked)
    assert len(first['Responses'][table]) == 41
    assert first['UnprocessedKeys'][table]['ConsistentRead']
    rest = db.batch_get_item(RequestItems=first['UnprocessedKeys'])
    found = column(first['Responses'][table] + rest['Responses'][table], 's')
    assert sorted(map(int, found)) == list(range(45))


# --- Transactions ---


def test_all_reasons_of_a_cancellation_are_given(db):
    table = create(db)
    item = {**key('a', 1), 'v': S('text')}
    db.put_item(TableName=table, Item=item)
    db.put_item(TableName=table, Item=item | key('a', 2))
    said = refused(CANCELED, db.transact_write_items, TransactItems=[
        {'Put': {'TableName': table, 'Item': key('a', 0)}},
        {'Delete': {'TableName': table, 'Key': key('a', 1), 'ConditionExpression': 'v = s',
                    'ReturnValuesOnConditionCheckFailure': 'ALL_OLD'}},
        {'Update': {'TableName': table, 'Key': key('a', 2), 'UpdateExpression': 'ADD v :n',
                    **values(n=N(1))}}])
    reasons = said['CancellationReasons']
    assert [r['Code'] for r in reasons] == ['None', 'ConditionalCheckFailed', 'ValidationError']
    assert reasons[1]['Item'] == item and get(db, table, 'a', 0) is None


def test_a_transaction_mixes_actions_in_one_partition(db):
    table = create(db)
    for s in range(1, 4):
        db.put_item(TableName=table, Item=key('a', s))
    own = {'TableName': table}
    db.transact_write_items(TransactItems=[
        {'Put': {**own, 'Item': key('a', 0)}}, {'Delete': {**own, 'Key': key('a', 1)}},
        {'Put': {**own, 'Item': key('a', 2)}},
        {'ConditionCheck': {**own, 'Key': key('a', 3), 'ConditionExpression': 's > p OR s <> p'}},
        {'Update': {**own, 'Key': key('a', 4), 'UpdateExpression': 'SET v = s'}}])
    said = db.transact_get_items(TransactItems=[{'Get': {**own, 'Key': key('a', s)}}
                                                for s in range(5)])
    assert [r.get('Item') for r in said['Responses']] == [
        key('a', 0), None, key('a', 2), key('a', 3), {**key('a', 4), 'v': N(4)}]


def test_a_token_is_kept_only_by_a_success(db):
    table = create(db)
    request = {'ClientRequestToken': table, 'TransactItems': [{'Update': {
        'TableName': table, 'Key': key('a'), 'UpdateExpression': 'SET n = :n',
        'ConditionExpression': 'attribute_exists(p) AND attribute_not_exists(n)',
        **values(n=N(1))}}]}
    refused(CANCELED, db.transact_write_items, **request)
    db.put_item(TableName=table, Item=key('a'))
    db.transact_write_items(**request)
    db.transact_write_items(**request)  # its condition is false by now
    db.put_item(TableName=table, Item=key('a'))
    db.transact_write_items(**request)
    assert get(db, table, 'a') == key('a')


def test_a_transaction_has_at_most_4_mb(db):
    table = create(db)
    puts = [{'Put': {'TableName': table, 'Item': {**key(f'k{i}'), 'v': S('x' * 400_000)}}}
            for i in range(11)]
    refused(INVALID, db.transact_write_items, TransactItems=puts)
    db.transact_write_items(TransactItems=puts[:10])
    db.transact_write_items(TransactItems=puts[10:])
    gets = [{'Get': {'TableName': table, 'Key': key(f'k{i}')}} for i in range(11)]
    refused(INVALID, db.transact_get_items, TransactItems=gets)
    assert len(db.transact_get_items(TransactItems=gets[:10])['Responses']) == 10

    def updates(keys, text):
        return [{'Update': {'TableName': table, 'Key': key(k), 'UpdateExpression': 'SET w = :w',
                            **values(w=S(text))}} for k in keys]

    # Items count as they are stored, and as they would be.
    stored = [f'k{i}' for i in range(11)]
    for too_large in updates(stored, 'w'), updates([*stored[:10], 'new'], 'w' * 9000) + \
            updates(['newer'], 'w' * 200_000):
        said = refused(INVALID, db.transact_write_items, TransactItems=too_large)
        assert '4 MB' in said['Error']['Message']
    assert 'w' not in get(db, table, 'k0')
    # The retry of a committed transaction succeeds, although the items have grown since.
    retried = {'TransactItems': updates([*stored[:10], 'new'], 'w'), 'ClientRequestToken': table}
    db.transact_write_items(**retried)
    db.put_item(TableName=table, Item={**key('new'), 'v': S('x' * 400_000)})
    db.transact_write_items(**retried)


@pytest.mark.slow
def test_the_script_of_the_manual_copies_a_table(node, db, make_node, tmp_path):
    table = create(db, types={'p': 'S', 's': 'N', 'g': 'S'},
                   GlobalSecondaryIndexes=[index('by_g', 'g')],
                   LocalSecondaryIndexes=[index('local', 'p', 'g')])
    items = [{**key('a', s), 'g': S('x'), 'v': {'B': bytes(300_000)}} for s in range(6)]
    items += [{**key('a', 6), 'n': {'NS': ['-' + '9' * 38, '1E-130', '9' * 38 + 'E88']}}]
    for item in items:
        db.put_item(TableName=table, Item=item)
    other = make_node()
    url = dynamo.open_port(other)
    other.start()
    (tmp_path / 'config').write_text(''.join(
        f'[profile {name}]\nendpoint_url = {at}\nregion = us-east-1\naws_access_key_id = madeup\n'
        'aws_secret_access_key = madeup\n' for name, at in (('old', node.url), ('new', url))))
    script = pages.block((pages.MANUAL / 'moving-from-dynamodb.md').read_text(), 'import conc')

    def run():
        return subprocess.run(
            [sys.executable, '-c', script, table, 'old', 'new'], stdout=subprocess.PIPE, text=True,
            env={'AWS_CONFIG_FILE': tmp_path / 'config', 'AWS_EC2_METADATA_DISABLED': 'true',
                 'AWS_SHARED_CREDENTIALS_FILE': os.devnull})

    copy = dynamo.client(url)
    assert run().returncode == 0
    items = dynamo.items_of(db.scan, TableName=table)
    assert dynamo.items_of(copy.scan, TableName=table) == items and len(items) == 7
    assert len(dynamo.items_of(copy.scan, TableName=table, IndexName='by_g')) == 6
    # A second run brings what is missing, and names what the copy refuses.
    copy.delete_item(TableName=table, Key=key('a', 0))
    copy.update_table(TableName=table, AttributeDefinitions=definitions(h='S'),
                      GlobalSecondaryIndexUpdates=[{'Create': index('by_h', 'h')}])
    db.put_item(TableName=table, Item={**key('misfit'), 'h': N(1)})
    done = run()
    assert done.returncode == 1 and 'misfit' in done.stdout
    assert dynamo.items_of(copy.scan, TableName=table) == items
