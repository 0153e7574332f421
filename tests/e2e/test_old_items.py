"""Tables of DynamoDB's API as release e874b9a8 stored them (directories/record_items.py). The
node's clock is set relative to the recording."""

import time

import pytest

import dynamo
import helenus
from clusters import eventually
from directories.record_items import HOUR_S, ITEMS, OPTIONS, STREAM, TABLES, count_once, item
from dynamo import Reader, S, column, items_of, refused, values
from faults import Faults
from test_old_directory import extracted


@pytest.fixture
def start_after(make_node, tmp_path):
    directory = extracted(helenus.HERE / 'directories' / 'items-e874b9a8.tar.gz', tmp_path) / 'data'
    recorded_s = int((directory / 'recorded_s').read_text())
    (directory / 'recorded_s').unlink()

    def start(seconds, *options):
        clock = Faults(tmp_path)
        clock.set(clock_ahead_s=recorded_s + seconds - int(time.time()))
        node = make_node(*OPTIONS, *options, directory_of_node=directory)
        node.url = dynamo.open_port(node)
        return node.start(env=clock.environment)
    return start


def keys(function, table, **parameters):
    return [int(s) for s in column(items_of(function, TableName=table, **parameters), 's')]


def count(db):
    return db.get_item(TableName='counted', Key={'p': S('count')})['Item']['n']['N']


@pytest.mark.parametrize('holds', ['false', 'true'])
def test_everything_is_there(start_after, holds):
    url = start_after(30, '--hold-new-formats', holds).url
    db, written = dynamo.client(url), [item(k) for k in range(ITEMS)]

    def in_order(items):
        return sorted(({name: x[name] for name in 'psgv'} for x in items),
                      key=lambda x: int(x['s']['N']))
    for table in TABLES:
        assert in_order(items_of(db.scan, TableName=table)) == written
    assert keys(db.query, 'indexed', IndexName='by_g', KeyConditionExpression='g = :g',
                **values(g=S('g1'))) == list(range(1, ITEMS, 3))
    assert keys(db.query, 'indexed', IndexName='by_v', KeyConditionExpression='p = :p',
                **values(p=S('p0'))) == list(range(0, ITEMS, 2))[::-1]
    for table in 'streamed', 'ended':
        records = Reader(url, table).wait_for(ITEMS)
        assert in_order(r['dynamodb']['NewImage'] for r in records) == written
    for token in 'flushed', 'logged':
        count_once(db, token)
    assert count(db) == '2'
    assert 'currently protected against deletion' in refused(
        dynamo.INVALID, db.delete_table, TableName='protected')['Error']['Message']


def test_cql_honours_deletion_protection(start_after):
    node = start_after(30, '--hold-new-formats', 'true')
    db, query = dynamo.client(node.url), node.connect().query
    statements = ('TRUNCATE dynamodb.protected', 'DROP TABLE IF EXISTS dynamodb.protected',
                  'DROP KEYSPACE dynamodb')
    for text in statements:
        with pytest.raises(helenus.cqlwire.CqlError, match='dynamodb.protected is protected'):
            query(text)
    assert len(keys(db.scan, 'protected')) == ITEMS
    db.update_table(TableName='protected', DeletionProtectionEnabled=False)
    for text in statements:
        query(text)


def test_streams_are_kept_when_they_end(start_after):
    node = start_after(30)
    db = dynamo.client(node.url)
    arns = [Reader(node.url, table).arn for table in ('streamed', 'ended')]
    db.delete_table(TableName='streamed')
    db.update_table(TableName='ended', StreamSpecification=STREAM)
    db.put_item(TableName='ended', Item=item(ITEMS))
    assert [len(Reader(node.url, arn=arn).finish()) for arn in arns] == [ITEMS, ITEMS]
    assert len(Reader(node.url, 'ended').wait_for(1)) == 1


def test_items_and_tokens_expire(start_after):
    db = dynamo.client(start_after(9 * 24 * HOUR_S, '--hold-new-formats', 'true').url)
    eventually(lambda: sorted(keys(db.scan, 'timed')) == list(range(0, ITEMS, 2)), pause_s=0.05)
    count_once(db, 'flushed')
    assert count(db) == '3'
