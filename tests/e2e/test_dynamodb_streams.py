"""Streams and TTL of DynamoDB's API, on one node."""

import json
import time

import pytest

import clusters
import dynamo
from dynamo import INVALID, N, Reader, S, column, create, refused

pytestmark = pytest.mark.sanitized
IMAGES = {'KEYS_ONLY': (), 'NEW_IMAGE': ('NewImage',), 'OLD_IMAGE': ('OldImage',),
          'NEW_AND_OLD_IMAGES': ('NewImage', 'OldImage')}


@pytest.fixture(scope='module')
def url():
    with dynamo.own_node('--dynamodb-ttl-interval', '200ms') as node:
        yield node.url


@pytest.fixture(scope='module')
def db(url):
    return dynamo.client(url)


def stream(view_type='NEW_AND_OLD_IMAGES'):
    return {'StreamSpecification': {'StreamEnabled': True, 'StreamViewType': view_type}}


def number_of(record):
    return record['dynamodb']['SequenceNumber']


def test_records_have_their_images(url, db):
    tables = {(view_type, keys): create(db, types=dict.fromkeys(keys, 'N'), **stream(view_type))
              for view_type in IMAGES for keys in ('p', 'ps')}
    for (_, keys), table in tables.items():
        key = dict.fromkeys(keys, N(100))
        db.delete_item(TableName=table, Key=key)  # neither this nor the repeated put is a change
        for v in 1, 1, 2:
            db.put_item(TableName=table, Item={**key, 'v': N(v)})
        db.delete_item(TableName=table, Key=key)
        db.put_item(TableName=table, Item={**key, 'v': N(3)})
    for (view_type, keys), table in tables.items():
        key = dict.fromkeys(keys, N(100))
        records = Reader(url, table).wait_for(4)
        assert [r['eventName'] for r in records] == ['INSERT', 'MODIFY', 'REMOVE', 'INSERT']
        for record, versions in zip(records, [(1, None), (2, 1), (None, 2), (3, None)],
                                    strict=True):
            images = {name: {**key, 'v': N(v)} for name, v in
                      zip(('NewImage', 'OldImage'), versions, strict=True)
                      if v and name in IMAGES[view_type]}
            change = record['dynamodb']
            assert {name: change[name] for name in change if 'Image' in name} == images
            assert change['Keys'] == key and 'userIdentity' not in record


def test_a_backlog_is_read_once_and_in_order(url, db):
    """Responses end within the writes of one transaction, by their limit and by their size."""
    table = create(db, **stream())
    for v in range(2):
        for p in range(12):
            db.transact_write_items(TransactItems=[{'Put': {'TableName': table, 'Item': {
                'p': S(f'k{p}'), 's': N(s), 'v': N(v), 'pad': S('x' * (40_000 if p == 0 else 1))}}}
                for s in range(30)])
    whole = Reader(url, table).wait_for(720)
    reader = Reader(url, table)
    assert reader.poll(Limit=7) == whole and len({r['eventID'] for r in whole}) == 720
    for records in reader.by_shard.values():
        assert [int(number_of(r)) for r in records] == sorted(int(number_of(r)) for r in records)
    for record in whole:
        old, new = record['dynamodb'].get('OldImage'), record['dynamodb']['NewImage']
        assert old == (new | {'v': N(0)} if new['v'] == N(1) else None)
    shard, records = max(reader.by_shard.items(), key=lambda pair: len(pair[1]))
    for start, first in ('AT_SEQUENCE_NUMBER', 5), ('AFTER_SEQUENCE_NUMBER', 6):
        iterator = reader.iterator(shard, start, SequenceNumber=number_of(records[5]))
        assert reader.streams.get_records(ShardIterator=iterator,
                                          Limit=1)['Records'] == [records[first]]


def test_a_stream_is_disabled_and_replaced(url, db):
    table = create(db, types={'p': 'S'})

    def put(p):
        db.put_item(TableName=table, Item={'p': S(p)})

    def keys(records):
        return sorted(r['dynamodb']['Keys']['p']['S'] for r in records)

    put('before')
    db.update_table(TableName=table, **stream())
    refused(INVALID, db.update_table, TableName=table, **stream())
    put('first')
    whole, latest = Reader(url, table), Reader(url, table, 'LATEST')
    put('second')
    db.update_table(TableName=table, StreamSpecification={'StreamEnabled': False})
    put('between')
    for reader, wanted in (whole, ['first', 'second']), (latest, ['second']):
        assert keys(reader.finish()) == wanted
    db.update_table(TableName=table, **stream('KEYS_ONLY'))
    put('third')
    assert keys(Reader(url, table).wait_for(1)) == ['third']
    first = Reader(url, arn=whole.arn).finish()
    assert keys(first) == ['first', 'second'] and all('NewImage' in r['dynamodb'] for r in first)


def test_an_iterator_starts_at_a_timestamp(url, db):
    table = create(db, types={'p': 'S'}, **stream())
    db.put_item(TableName=table, Item={'p': S('before')})
    moment = time.time() + 0.01
    clusters.eventually(lambda: time.time() > moment)
    db.put_item(TableName=table, Item={'p': S('after')})
    reader = Reader(url, table)

    def iterator(shard, **more):  # the parameter is newer than this botocore
        def add(request, **_):
            request.data = json.dumps(json.loads(request.data) | more).encode()
        streams = dynamo.client(url, 'dynamodbstreams')
        streams.meta.events.register('before-sign.*.GetShardIterator', add)
        return streams.get_shard_iterator(StreamArn=reader.arn, ShardId=shard,
                                          ShardIteratorType='AT_TIMESTAMP')['ShardIterator']

    for start, wanted in (moment, ['after']), (-1e30, ['after', 'before']):
        reader = Reader(url, table)
        reader.iterators = {shard: iterator(shard, Timestamp=start) for shard in reader.shards}
        assert sorted(r['dynamodb']['Keys']['p']['S'] for r in reader.poll()) == wanted
    for more in ({}, {'Timestamp': moment + 3600}, {'Timestamp': 1e300},
                 {'Timestamp': moment, 'ShardIteratorType': 'LATEST'}):
        refused(INVALID, iterator, reader.shards[0], **more)


def test_invalid_iterators(url, db):
    reader = Reader(url, create(db, **stream()))
    iterator = reader.iterators[reader.shards[0]]
    for text in 'x', iterator[:-1], iterator[:-1] + 'x', iterator.replace('|00|', '|16|'):
        refused(INVALID, reader.streams.get_records, ShardIterator=text)
    refused(INVALID, reader.streams.get_records, ShardIterator=iterator, Limit=1001)
    refused(INVALID, reader.iterator, reader.shards[0], 'AT_SEQUENCE_NUMBER')
    refused('ResourceNotFoundException', reader.iterator, 'shardId-' + '0' * 29, 'LATEST')
    far = reader.iterator(reader.shards[0], 'AT_SEQUENCE_NUMBER', SequenceNumber='9' * 35 + '0' * 5)
    assert reader.streams.get_records(ShardIterator=far)['Records'] == []


@pytest.mark.parametrize('types', [{'p': 'S'}, {'p': 'S', 's': 'N'}])
def test_expired_items_are_deleted_and_streamed(url, db, types):
    table = create(db, types=types, **stream())
    now = int(time.time())
    kept = {'future': N(now + 3600), 'text': S(str(now - 1)), 'ancient': N(1),
            'millis': N(now * 1000), 'set': {'NS': [str(now - 1)]}}
    expired = {f'gone{i}': N(now - 1 - i / 2) for i in range(40)}
    for p, ends in (kept | expired).items():
        db.put_item(TableName=table, Item={'p': S(p), 's': N(1), 'ends "at"': ends})
    assert db.scan(TableName=table)['Count'] == 45
    db.update_time_to_live(TableName=table, TimeToLiveSpecification={
        'Enabled': True, 'AttributeName': 'ends "at"'})
    removals = [r for r in Reader(url, table).wait_for(85) if r['eventName'] == 'REMOVE']
    assert sorted(r['dynamodb']['OldImage']['p']['S'] for r in removals) == sorted(expired)
    assert {r['userIdentity']['PrincipalId'] for r in removals} == {'dynamodb.amazonaws.com'}
    assert sorted(column(db.scan(TableName=table)['Items'], 'p')) == sorted(kept)


def test_expiry_goes_through_a_long_partition(db):
    table = create(db)
    for first in range(0, 2500, 100):
        db.transact_write_items(TransactItems=[{'Put': {'TableName': table, 'Item': {
            'p': S('p'), 's': N(s), 't': N(time.time() + (-9 if s % 500 == 499 else 3600))}}}
            for s in range(first, first + 100)])
    ttl = {'TableName': table, 'TimeToLiveSpecification': {'Enabled': True, 'AttributeName': 't'}}
    db.update_time_to_live(**ttl)
    refused(INVALID, db.update_time_to_live, **ttl)
    clusters.eventually(lambda: db.scan(TableName=table, Select='COUNT')['Count'] == 2495)
