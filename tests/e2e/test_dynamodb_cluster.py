"""DynamoDB's API where it meets the cluster: contention, kills, ring changes, backups and
snapshots."""

import concurrent.futures
import contextlib
import itertools
import threading
import time

import pytest

import clusters
import dynamo
from dynamo import N, Reader, S, column, create, index, items_of, refused, url_of, values
from test_backup import nodetool
from test_backup_time import OFTEN, moment, turn_on

SETTINGS = (f'dynamodb_port={dynamo.PORT}', 'cdc_generation_delay=1s',
            'dynamodb_ttl_interval=200ms')
STREAM = {'StreamSpecification': {'StreamEnabled': True, 'StreamViewType': 'NEW_AND_OLD_IMAGES'}}
INDEXED = {'types': {'p': 'S', 's': 'N', 'g': 'S'}, 'GlobalSecondaryIndexes': [index('by_g', 'g')]}


def clients_of(cluster):
    return [dynamo.client(url_of(node)) for node in cluster.nodes]


def key(p, s=0):
    return {'p': S(str(p)), 's': N(s)}


def found_by_index(db, table, g):
    return sorted(column(items_of(db.query, TableName=table, IndexName='by_g', Limit=7,
                                  KeyConditionExpression='g = :g', **values(g=S(g))), 'p'))


@pytest.mark.sanitized
def test_contended_writes_are_applied_and_streamed_once(make_cluster):
    cluster = make_cluster({'dc1': 3}, *SETTINGS)
    nodes = clients_of(cluster)
    table = create(nodes[0], **STREAM)
    add = {'TableName': table, 'UpdateExpression': 'ADD n :n', **values(n=N(1))}

    def write(i):
        db = nodes[i % 3]
        try:
            if i % 4:
                db.update_item(Key=key('hot'), **add)
            else:
                db.transact_write_items(TransactItems=[{'Update': {'Key': key(p), **add}}
                                                       for p in ('hot', 'other')])
        except dynamo.ClientError as e:  # on a machine that is too busy
            return None if e.response['ResponseMetadata']['HTTPStatusCode'] == 500 else False
        return True

    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        outcomes = list(pool.map(write, range(240)))
    count = int(nodes[1].get_item(TableName=table, Key=key('hot'),
                                  ConsistentRead=True)['Item']['n']['N'])
    assert 120 < outcomes.count(True) <= count <= outcomes.count(True) + outcomes.count(None)

    def streamed():
        return [int(r['dynamodb']['NewImage']['n']['N'])
                for r in Reader(url_of(cluster.nodes[2]), table).poll()
                if r['dynamodb']['Keys'] == key('hot')]
    clusters.eventually(lambda: streamed() == list(range(1, count + 1)), pause_s=0.5)


def streamed_keys(reader):
    return sorted(r['dynamodb']['Keys']['p']['S'] for r in reader.poll())


def test_records_are_readable_at_once_and_idle_polls_write_nothing(make_cluster):
    cluster = make_cluster({'dc1': 3}, *SETTINGS)
    nodes = clients_of(cluster)
    table = create(nodes[0], **STREAM)
    reader = Reader(url_of(cluster.nodes[2]), table)
    for i in range(6):
        nodes[i % 3].put_item(TableName=table, Item=key(i))
        refused('ConditionalCheckFailedException', nodes[i % 2].put_item, TableName=table,
                Item=key(i), ConditionExpression='attribute_not_exists(p)')
    clusters.eventually(lambda: streamed_keys(reader) == list('012345'), 5)

    def is_unmoved():  # only a seal moves an iterator
        iterators = dict(reader.iterators)
        reader.poll()
        return reader.iterators == iterators
    clusters.eventually(is_unmoved, 5)


@pytest.mark.slow
def test_a_live_reader_gets_writes_that_are_decided_late(make_cluster):
    """A node freezes with writes under way. They are finished later, with their old times."""
    cluster = make_cluster({'dc1': 3}, *SETTINGS)
    first, *others = cluster.nodes
    db = dynamo.client(url_of(first))
    table = create(db, **STREAM)
    db.put_item(TableName=table, Item=key('first'))
    reader = Reader(url_of(others[0]), table)
    stop = threading.Event()

    def write(p):
        for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            with contextlib.suppress(dynamo.ClientError):
                db.put_item(TableName=table, Item=key(f'{p}-{n}'))

    def reads_past_the_freeze():
        names = {f'meanwhile-{n}' for n in range(64)}  # in all shards of the stream
        other = dynamo.client(url_of(others[1]))
        for name in names:
            other.put_item(TableName=table, Item=key(name))
        return names <= set(streamed_keys(reader))

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        try:
            writers = [pool.submit(write, p) for p in range(8)]
            clusters.eventually(lambda: len(db.scan(TableName=table)['Items']) > 50)
            cluster.pause(first)
            stop.set()
            clusters.eventually(reads_past_the_freeze, 60)
        finally:
            stop.set()
            cluster.resume(first)
        [w.result() for w in writers]
    clusters.eventually(lambda: streamed_keys(reader) == sorted(
        column(items_of(db.scan, TableName=table, ConsistentRead=True), 'p')), 60)


@pytest.mark.parametrize('count, header', [(1, 'aws-sdk-invocation-id'),
                                           (3, 'amz-sdk-invocation-id')])
def test_a_retry_of_an_sdk_gets_the_first_answer(make_cluster, count, header):
    cluster = make_cluster({'dc1': count}, *SETTINGS)
    table = create(clients_of(cluster)[0], **STREAM)

    attempts = {invocation: itertools.count() for invocation in 'abcd'}

    def invoke(node, invocation, operation, **parameters):
        def name(request, **_):
            del request.headers['amz-sdk-invocation-id'], request.headers['amz-sdk-request']
            request.headers[header] = invocation
            retries = next(attempts[invocation])
            if header.startswith('aws'):
                request.headers['aws-sdk-retry'] = f'{retries}/0'
            else:
                request.headers['amz-sdk-request'] = f'attempt={retries + 1}; max=20'
        db = dynamo.client(url_of(node))
        db.meta.events.register('before-send', name)
        return getattr(db, operation)(TableName=table, **parameters)

    def add(node, invocation, n=1):
        return int(invoke(node, invocation, 'update_item', Key=key('n'), ReturnValues='ALL_NEW',
                          UpdateExpression='ADD n :n', **values(n=N(n)))['Attributes']['n']['N'])

    first, last = cluster.nodes[0], cluster.nodes[-1]
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        assert set(pool.map(lambda node: add(node, 'a'), cluster.nodes * 2)) == {1}
    assert [add(last, 'b'), add(first, 'a'), add(last, 'a', 10)] == [2, 1, 12]
    for node in first, last:
        invoke(node, 'c', 'update_item', Key=key('lock'),
               ConditionExpression='attribute_not_exists(p)')
    cluster.kill(first)
    cluster.start(first)
    assert clusters.eventually(lambda: add(first, 'b')) == 2
    assert len(Reader(url_of(last), table).wait_for(4)) == 4
    # Two processes draw the same id, and each makes a first attempt. The second one then retries.
    for expected, node in enumerate([first, *cluster.nodes], 13):
        attempts['d'] = itertools.count()
        assert add(node, 'd') == expected
    assert add(first, 'd') == expected


@pytest.mark.slow
def test_the_largest_transaction_is_replicated(make_cluster):
    db = clients_of(make_cluster({'dc1': 3}, *SETTINGS, 'write_request_timeout=60s',
                                 'cas_contention_timeout=60s'))[0]
    table = create(db, **STREAM)

    def fill(keys, letter):
        db.transact_write_items(TransactItems=[{'Put': {'TableName': table, 'Item': {
            **k, 'v': S(letter * (4_000_000 // len(keys)))}}} for k in keys])

    one_partition = [key('one', s) for s in range(10)]
    for letter in 'xy':  # the second time, each also has a preimage
        fill([key(p) for p in range(100)], letter)
    fill(one_partition, 'y')
    said = dynamo.refused(dynamo.INVALID, fill, one_partition, 'z')
    assert 'at most 8384512 bytes' in said['Error']['Message']
    assert len(items_of(db.scan, TableName=table, FilterExpression='begins_with(v, :y)',
                        ProjectionExpression='s', ConsistentRead=True, **values(y=S('y')))) == 110


def test_writes_and_tokens_survive_kills(make_cluster):
    cluster = make_cluster({'dc1': 3}, *SETTINGS)
    db = clients_of(cluster)[0]
    table = create(db, **INDEXED)
    once = {'ClientRequestToken': 'once', 'TransactItems': [{'Update': {
        'TableName': table, 'Key': key('n'), 'UpdateExpression': 'ADD n :n', **values(n=N(1))}}]}
    db.transact_write_items(**once)
    cluster.kill(cluster.nodes[2])
    for p in range(20):
        db.put_item(TableName=table, Item={**key(p), 'g': S('x')})
    cluster.kill(cluster.nodes[1])
    clusters.eventually(lambda: refused('ServiceUnavailable', db.get_item, TableName=table,
                                        Key=key('n')))
    said = refused('ServiceUnavailable', db.batch_write_item,
                   RequestItems={table: [{'PutRequest': {'Item': key('never')}}]})
    assert said['ResponseMetadata']['HTTPStatusCode'] == 503
    cluster.kill(cluster.nodes[0])
    cluster.start()
    db = clients_of(cluster)[2]
    clusters.eventually(lambda: db.transact_write_items(**once))
    assert db.get_item(TableName=table, Key=key('n'), ConsistentRead=True)['Item']['n'] == N(1)
    assert found_by_index(db, table, 'x') == sorted(map(str, range(20)))
    assert db.scan(TableName=table, ConsistentRead=True)['Count'] == 21


@pytest.mark.slow
def test_a_stream_an_index_and_ttl_follow_the_ring(make_cluster):
    cluster = make_cluster({'dc1': 3}, *SETTINGS)
    db = clients_of(cluster)[0]
    table = create(db, **INDEXED, **STREAM)
    db.update_time_to_live(TableName=table,
                           TimeToLiveSpecification={'Enabled': True, 'AttributeName': 't'})
    session = cluster.session(cluster.nodes[0])
    (view,) = session.execute('SELECT view_name FROM system_schema.views').one()
    session.execute(f"ALTER MATERIALIZED VIEW dynamodb.{view} WITH directory = 'on'")
    reader, rounds = Reader(url_of(cluster.nodes[0]), table), 0

    def write_round():
        nonlocal rounds
        for p in range(30):
            clusters.eventually(lambda p=p: db.put_item(TableName=table, Item={
                **key(p), 'v': N(rounds), 'g': S(f'g{rounds}')}))
        rounds += 1
        reader.poll(Limit=5)

    def generations():
        return len(list(session.execute('SELECT time FROM system_distributed.'
                                        "cdc_generation_timestamps WHERE key = 'timestamps'")))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        change = pool.submit(lambda: (cluster.add('dc1'), cluster.decommission(cluster.nodes[1])))
        clusters.eventually(lambda: write_round() or change.done() and generations() > 2, 200)
        change.result()
    last_s = time.time() + 2
    clusters.eventually(lambda: write_round() or time.time() > last_s)
    records = reader.wait_for(30 * rounds, Limit=5)
    for p in range(30):
        assert [int(r['dynamodb']['NewImage']['v']['N']) for r in records
                if r['dynamodb']['Keys'] == key(p)] == list(range(rounds))
    assert [len(found_by_index(db, table, f'g{rounds - i}')) for i in (1, 2)] == [30, 0]
    for p in range(30):
        db.put_item(TableName=table, Item={**key(p), 't': N(last_s)})
    clusters.eventually(lambda: db.scan(TableName=table)['Count'] == 0)


def fill(db, name):
    table = create(db, name, **INDEXED, **STREAM, Tags=[{'Key': 'a', 'Value': "'"}])
    for p in range(20):
        db.put_item(TableName=table, Item={**key(p), 'g': S('x')})
    db.delete_item(TableName=table, Key=key(0))
    return table


def check_restored(db, table):
    assert found_by_index(db, table, 'x') == sorted(map(str, range(1, 20)))
    arn = db.describe_table(TableName=table)['Table']['TableArn']
    assert db.list_tags_of_resource(ResourceArn=arn)['Tags'] == [{'Key': 'a', 'Value': "'"}]
    db.transact_write_items(TransactItems=[{'Delete': {'TableName': table, 'Key': key(1)}}])
    assert len(found_by_index(db, table, 'x')) == 18


def test_a_backup_is_restored_on_a_new_cluster_and_under_another_name(make_cluster, tmp_path):
    old, new = make_cluster({'dc1': 3}, *SETTINGS), make_cluster({'dc1': 3}, *SETTINGS)
    tables = [fill(clients_of(old)[0], name) for name in ('Orders', 'with-hyphen')]
    nodetool(old.nodes[0], 'backup', tmp_path / 'backups')
    nodetool(new.nodes[0], 'restorebackup', tmp_path / 'backups')
    nodetool(new.nodes[0], 'restorebackup', '--into', 'dynamodb.Earlier', tmp_path / 'backups',
             'dynamodb.Orders')
    db = clients_of(new)[1]
    assert db.list_tables()['TableNames'] == ['Earlier', *tables]
    db.update_table(TableName='Earlier', **STREAM)
    for table in 'Earlier', *tables:
        check_restored(db, table)
    (record,) = Reader(url_of(new.nodes[0]), 'Earlier').wait_for(1)
    assert record['eventName'] == 'REMOVE'


@pytest.mark.slow
def test_a_point_in_time_is_restored(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3}, *SETTINGS, OFTEN)
    node, db = cluster.nodes[0], clients_of(cluster)[0]
    create(db)
    turn_on(node, tmp_path)
    table = fill(db, 'Orders')
    then = moment()
    db.delete_item(TableName=table, Key=key(5))
    db.put_item(TableName=table, Item={**key(0), 'g': S('x')})
    nodetool(node, 'restorebackup', '--time', then, '--into', 'dynamodb.Earlier', tmp_path,
             'dynamodb.Orders')
    check_restored(db, 'Earlier')
    cluster.wire(node).query('TRUNCATE dynamodb."Orders"')
    nodetool(node, 'restorebackup', '--time', then, tmp_path, 'dynamodb.Orders')
    check_restored(db, table)


def test_a_deleted_table_is_restored_from_a_snapshot(make_cluster):
    cluster = make_cluster({'dc1': 1}, *SETTINGS)
    db = clients_of(cluster)[0]
    table = fill(db, 'Orders')
    nodetool(cluster.nodes[0], 'snapshot', '-t', 'monday', 'dynamodb')
    db.delete_table(TableName=table)
    nodetool(cluster.nodes[0], 'restoresnapshot', '-t', 'monday')
    check_restored(db, table)


def test_a_node_that_misses_a_deletion_keeps_the_stream(make_cluster):
    cluster = make_cluster({'dc1': 3}, *SETTINGS)
    first, _, last = cluster.nodes
    db = clients_of(cluster)[0]
    table = create(db, **STREAM)
    for p in range(20):
        db.put_item(TableName=table, Item=key(p))
    arn = Reader(url_of(first), table).arn
    cluster.kill(last)
    db.delete_table(TableName=table)
    create(db, table, **STREAM)
    cluster.start(last)
    cluster.agree()
    nodetool(first, 'repair', '--full', 'dynamodb')
    cluster.kill(first)
    clusters.eventually(lambda: len(Reader(url_of(last), arn=arn).finish()) == 20)
