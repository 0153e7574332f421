"""Each member and each enum value of server/dynamodb/shapes.def is used or refused.

A member counts as such if removing or changing it in one of the examples changes the answer, or
what the request leaves behind. An enum value does if it is always refused, or if no other value
has the same outcomes. A new row of shapes.def therefore needs an example here."""

import copy
import functools
import json
import math
import pathlib
import re
import time

import pytest

import dynamo
from clusters import eventually
from dynamo import INVALID, N, S, definitions, index, key_schema, values
from test_cidrs import nodetool

SHAPES = pathlib.Path(__file__).parents[2] / 'server/dynamodb/shapes.def'
# What cannot change an outcome, and why.
WITHOUT_EFFECT = {
    'ShardFilter.Type': 'it has one value, which is also its default',
    'ShardFilter.ShardId': 'no shard has children',
}
VARYING = {'TableId', 'CreationDateTime', 'LastUpdateToPayPerRequestDateTime', 'LatestStreamLabel',
           'LatestStreamArn', 'NextShardIterator', 'IndexStatus', 'Backfilling', 'Status',
           'EarliestRestorableDateTime', 'LatestRestorableDateTime'}
ABSENT = object()


# --- shapes.def ---

def read_shapes():
    """Returns the members of each structure, the values of each enum, and the element of each list
    or map."""
    text = re.sub(r'/\*.*?\*/', '', SHAPES.read_text(), flags=re.S).replace('\\\n', ' ')
    macros = re.findall(r'^#define (\w+)(?:\((\w+)\))? +(.*)', text, re.M)
    text = re.sub(r'^#.*', '', text, flags=re.M)
    for name, _, body in reversed(macros):
        text = re.sub(rf'(?<=[ (]){name}(\(\w+\))?(?=[,)])', body, text)
    structures, enums, elements = {}, {}, {}
    for kind, name, rest in re.findall(r'^([A-Z]+)\((\w+),(.*(?:\n +.*)*)', text, re.M):
        words = re.findall(r'\w+', re.sub(r'".*?"', '', rest))
        if kind in ('STRUCTURE', 'OPERATION'):
            structures[name] = dict(re.findall(r'\w+\((\w+), (\w+)\)', rest))
            assert len(words) == 3 * rest.count('(') or words == ['NO_MEMBERS'], name
        elif kind == 'ENUM':
            enums[name] = re.findall(r'\w+', rest)
        elif kind in ('LIST', 'MAP'):
            elements[name] = words[kind == 'MAP']
        else:
            assert kind in ('SCALAR', 'NUMBER', 'TEXT'), kind
    return structures, enums, elements


STRUCTURES, ENUMS, ELEMENTS = read_shapes()


def children(value):
    return (value.items() if isinstance(value, dict) else
            enumerate(value) if isinstance(value, list) else ())


def members_in(shape, value, path=()):
    """Yields the structure, the name, the path and the value of each member in a request."""
    for step, child in children(value):
        inner = ELEMENTS.get(shape) or STRUCTURES.get(shape, {}).get(step)
        if inner and shape in STRUCTURES:
            yield shape, step, (*path, step), child
        yield from members_in(inner, child, (*path, step))


def changes_of(path, value):
    """Yields paths at or below this one, each with another value for it."""
    yield path, ABSENT
    if isinstance(value, bool):
        yield path, not value
    elif isinstance(value, int):
        yield path, value + 1
    elif isinstance(value, str):
        others = [other for enum in ENUMS.values() if value in enum for other in enum]
        yield from ((path, other) for other in others or [value + 'x'] if other != value)
    for step, child in children(value):
        yield from changes_of((*path, step), child)


def changed(request, path, value):
    request = copy.deepcopy(request)
    parent = functools.reduce(lambda at, step: at[step], path[:-1], request)
    if value is ABSENT:
        del parent[path[-1]]
    else:
        parent[path[-1]] = value
    return request


# --- Examples ---

def arn(table):
    return f'arn:aws:dynamodb:us-east-1:000000000000:table/{table}'


UNITS = {'ProvisionedThroughput': {'ReadCapacityUnits': 1, 'WriteCapacityUnits': 1}}
THROUGHPUTS = {'ProvisionedThroughput': {'ReadCapacityUnits': 5, 'WriteCapacityUnits': 5},
               'OnDemandThroughput': {'MaxReadRequestUnits': 5, 'MaxWriteRequestUnits': 5},
               'WarmThroughput': {'ReadUnitsPerSecond': 5, 'WriteUnitsPerSecond': 5}}
STREAM = {'StreamSpecification': {'StreamEnabled': True, 'StreamViewType': 'KEYS_ONLY'}}
SETTINGS = {'BillingMode': 'PROVISIONED', **THROUGHPUTS, 'TableClass': 'STANDARD', **STREAM,
            'DeletionProtectionEnabled': True}
SMALL = {'KeySchema': key_schema('p'), 'AttributeDefinitions': definitions(p='S'), **UNITS}
INDEXED = {'KeySchema': key_schema('p', 's'), **UNITS, 'Tags': [{'Key': 'a', 'Value': 'b'}],
           'AttributeDefinitions': definitions(p='S', s='N', g='S'),
           'LocalSecondaryIndexes': [index('local', 'p', 'g')],
           'GlobalSecondaryIndexes': [{**index('global', 'g', '', 'INCLUDE', ['n']), **UNITS}]}
OLD, NEW, THINGS = {'TableName': 'old'}, {'TableName': 'new'}, {'TableName': 'things'}
KEY = {'p': S('a'), 's': N(1)}
ITEMS = [{'p': S('a'), 's': N(s), 'g': S('g'), 'n': N(s), 't': S('abc'), 'set': {'SS': ['a', 'b']}}
         for s in (1, 2, 3)]


def table_examples():
    unsupported = {'SSESpecification': {'Enabled': True},
                   'GlobalTableSettingsReplicationMode': 'ENABLED'}
    yield 'CreateTable', {**NEW, **SMALL, **SETTINGS}
    yield 'CreateTable', {**NEW, **INDEXED}
    yield 'CreateTable', {**NEW, **INDEXED,
                          'GlobalSecondaryIndexes': [{**index('global', 'g'), **THROUGHPUTS}]}
    yield 'CreateTable', {**NEW, **SMALL, 'SSESpecification': {'SSEType': 'KMS'}}
    yield 'CreateTable', {**NEW, **SMALL, 'SSESpecification': {'KMSMasterKeyId': 'a'}}
    yield 'CreateTable', {**NEW, 'KeySchema': key_schema('p'), 'BillingMode': 'PAY_PER_REQUEST',
                          'AttributeDefinitions': definitions(p='S')}
    for name, value in {**unsupported, 'ResourcePolicy': '{}', 'GlobalTableSourceArn': arn('a'),
                        'VectorIndexes': [{}]}.items():
        yield 'CreateTable', {**NEW, **SMALL, name: value}
    yield 'UpdateTable', {**OLD, **SETTINGS}
    yield 'UpdateTable', {**OLD, 'BillingMode': 'PAY_PER_REQUEST'}
    for name, value in {**unsupported, 'ReplicaUpdates': [{}], 'MultiRegionConsistency': 'STRONG',
                        'GlobalTableWitnessUpdates': [{}], 'VectorIndexUpdates': [{}],
                        'DisassociationProtectionEnabled': True}.items():
        yield 'UpdateTable', {**OLD, 'TableClass': 'STANDARD', name: value}
    for update in ({'Create': {**index('other', 'h'), **UNITS}},
                   {'Delete': {'IndexName': 'global'}},
                   {'Update': {'IndexName': 'global', **THROUGHPUTS}}):
        yield 'UpdateTable', {**OLD, 'AttributeDefinitions': definitions(h='S'),
                              'GlobalSecondaryIndexUpdates': [update]}
    yield 'DeleteTable', OLD
    yield 'UpdateTimeToLive', {**OLD,
                               'TimeToLiveSpecification': {'Enabled': True, 'AttributeName': 't'}}
    yield 'UpdateContinuousBackups', {**OLD, 'PointInTimeRecoverySpecification': {
        'PointInTimeRecoveryEnabled': True, 'RecoveryPeriodInDays': 14}}
    yield 'TagResource', {'ResourceArn': arn('old'), 'Tags': [{'Key': 'c', 'Value': 'd'}]}
    yield 'UntagResource', {'ResourceArn': arn('old'), 'TagKeys': ['a']}


def comparisons():
    """Conditions that tell all operators apart."""
    for name, operands in [('n', [N(0)]), ('n', [N(1)]), ('n', [N(2)]), ('t', [S('a')]),
                           ('t', [S('b')]), ('t', [S('aa')]), ('n', [N(0), N(2)]), ('n', [])]:
        yield {name: {'ComparisonOperator': 'EQ', 'AttributeValueList': operands}}


REPORTS = {'ReturnConsumedCapacity': 'TOTAL', 'ReturnItemCollectionMetrics': 'SIZE'}
PROJECTION = {'ProjectionExpression': '#n', 'ExpressionAttributeNames': {'#n': 'n'}}
FALSE = {'ConditionExpression': '#n > :n', 'ExpressionAttributeNames': {'#n': 'n'},
         **values(n=N(5)), 'ReturnValuesOnConditionCheckFailure': 'ALL_OLD'}


def write_examples():
    writes = {'Put': {**THINGS, 'Item': KEY}, 'Delete': {**THINGS, 'Key': KEY},
              'Update': {**THINGS, 'Key': KEY, 'UpdateExpression': 'SET n = s, m = n REMOVE t'}}
    either = {'ConditionalOperator': 'OR',
              'Expected': {'absent': {'Exists': False}, 'n': {'Exists': False}}}
    for kind, write in writes.items():
        yield f'{kind}Item', {**write, **REPORTS, 'ReturnValues': 'ALL_OLD'}
        yield f'{kind}Item', {**write, **FALSE}
        legacy = {name: value for name, value in write.items() if name != 'UpdateExpression'}
        yield f'{kind}Item', {**legacy, **either}
        yield 'TransactWriteItems', {'TransactItems': [{kind: write}], **REPORTS}
    for kind, write in {**writes, 'ConditionCheck': writes['Delete']}.items():
        yield 'TransactWriteItems', {'TransactItems': [{kind: {**write, **FALSE}}]}
    yield 'TransactWriteItems', {'TransactItems': [{'Put': writes['Put']}],
                                 'ClientRequestToken': 'used'}
    for expected in comparisons():
        yield 'DeleteItem', {**writes['Delete'], 'Expected': expected}
    yield 'UpdateItem', {**THINGS, 'Key': KEY,
                         'AttributeUpdates': {'set': {'Action': 'ADD', 'Value': {'SS': ['a']}}}}
    for request in {'PutRequest': {'Item': KEY}}, {'DeleteRequest': {'Key': KEY}}:
        yield 'BatchWriteItem', {'RequestItems': {'things': [request]}, **REPORTS}


def read_examples():
    capacity = {'ReturnConsumedCapacity': 'TOTAL'}
    for name in 'DescribeTable', 'DescribeTimeToLive', 'DescribeContinuousBackups':
        yield name, THINGS
    yield 'ListTables', {'Limit': 1, 'ExclusiveStartTableName': 'stream1'}
    yield 'ListTagsOfResource', {'ResourceArn': arn('things')}
    yield 'ListTagsOfResource', {'ResourceArn': arn('things'), 'NextToken': 'a'}
    yield 'TransactGetItems', {'TransactItems': [{'Get': {**THINGS, 'Key': KEY, **PROJECTION}}],
                               **capacity}
    reads = {**PROJECTION, 'ConsistentRead': True}, {'AttributesToGet': ['n']}
    for read in reads:
        yield 'GetItem', {**THINGS, 'Key': KEY, **read, **capacity}
        yield 'BatchGetItem', {'RequestItems': {'things': {'Keys': [KEY], **read}}, **capacity}
    equal = {name: {'ComparisonOperator': 'EQ', 'AttributeValueList': [value]}
             for name, value in {'p': S('a'), 'g': S('g'), 'n': N(1), 't': S('abc')}.items()}
    for name, legacy, modern in (('Scan', {}, {}), ('Query', {'KeyConditions': {'p': equal['p']}},
                                                    {'KeyConditionExpression': 'p = :a'})):
        base, given = {**THINGS, **modern}, values(a=S('a')) if modern else {}
        yield name, {**base, **given, **reads[0], **capacity, 'Limit': 1, 'ExclusiveStartKey': KEY}
        yield name, {**base, 'FilterExpression': 't = :a', **values(a=S('a'))}
        yield name, {**THINGS, **legacy, **reads[1], 'Select': 'SPECIFIC_ATTRIBUTES'}
        yield name, {**THINGS, **legacy, 'Select': 'ALL_ATTRIBUTES'}
        yield name, {**THINGS, **(legacy and {'KeyConditions': {'g': equal['g']}}),
                     'IndexName': 'global', 'Select': 'ALL_PROJECTED_ATTRIBUTES'}
        yield name, {**THINGS, **legacy, 'ConditionalOperator': 'OR',
                     f'{name}Filter': {'n': equal['n'], 't': equal['t']}}
    yield 'Query', {**THINGS, 'KeyConditions': {'p': equal['p']}, 'ScanIndexForward': False}
    yield 'Scan', {**THINGS, 'Segment': 0, 'TotalSegments': 1}
    for conditions in comparisons():
        yield 'Scan', {**THINGS, 'ScanFilter': conditions}


def stream_examples(reader, between_s):
    """The stream has one record before that time, and two after it, all in one shard."""
    shard = next(shard for shard, records in reader.by_shard.items() if records)
    stream = {'StreamArn': reader.arn}
    number = reader.by_shard[shard][1]['dynamodb']['SequenceNumber']
    yield 'ListStreams', {'TableName': 'stream2'}
    yield 'ListStreams', {'Limit': 1}
    yield 'ListStreams', {'ExclusiveStartStreamArn': reader.arn}
    yield 'DescribeStream', {**stream, 'Limit': 1, 'ExclusiveStartShardId': reader.shards[0]}
    yield 'DescribeStream', {**stream, 'ShardFilter': {'Type': 'CHILD_SHARDS', 'ShardId': shard}}
    for start in ({'ShardIteratorType': 'TRIM_HORIZON'},
                  {'ShardIteratorType': 'AT_SEQUENCE_NUMBER', 'SequenceNumber': number},
                  {'ShardIteratorType': 'AT_TIMESTAMP', 'Timestamp': between_s}):
        yield 'GetShardIterator', {**stream, 'ShardId': shard, **start}
    yield 'GetRecords', {'ShardIterator': reader.iterator(shard, 'TRIM_HORIZON'), 'Limit': 1}


# --- Outcomes ---

class Site:
    """Each of read(), write(), change() and stream() runs a request on the same state every time.
    It returns the answer, and what the request has left behind."""

    def __init__(self, url):
        self.connection = dynamo.connect(url)

    def ask(self, operation, request, service='DynamoDB'):
        headers = {**dynamo.headers_of(operation),
                   'X-Amz-Target': f'{service}_20120810.{operation}'}
        self.connection.request('POST', '/', json.dumps(request).encode(), headers)
        response = self.connection.getresponse()
        answer = json.loads(response.read(), object_hook=lambda members: {
            name: value for name, value in members.items() if name not in VARYING})
        assert response.status in (200, 400), answer
        return answer

    def must(self, operation, request):
        answer = self.ask(operation, request)
        assert '__type' not in answer, answer

    def fill(self):
        for item in ITEMS:
            self.must('PutItem', {**THINGS, 'Item': item})

    def read(self, operation, request):
        return self.ask(operation, request), None

    def write(self, operation, request):
        answer = self.ask(operation, request)
        left = self.ask('Scan', {**THINGS, 'ConsistentRead': True})['Items']
        if left != ITEMS:
            for item in left:
                self.must('DeleteItem', {**THINGS, 'Key': {name: item[name] for name in KEY}})
            self.fill()
        return answer, left

    def change(self, operation, request):
        if operation != 'CreateTable':
            self.must('CreateTable', {**OLD, **INDEXED})
        answer, left = self.ask(operation, request), []
        for name in self.ask('ListTables', {})['TableNames']:
            if name.startswith(('old', 'new')):
                table = {'TableName': name}
                left += [self.ask('DescribeTable', table), self.ask('DescribeTimeToLive', table),
                         self.ask('ListTagsOfResource', {'ResourceArn': arn(name)})]
                if left[-3]['Table']['DeletionProtectionEnabled']:
                    self.must('UpdateTable', {**table, 'DeletionProtectionEnabled': False})
                self.must('DeleteTable', table)
        return answer, left

    def stream(self, operation, request):
        answer = self.ask(operation, request, 'DynamoDBStreams')
        if 'ShardIterator' in answer:
            return self.stream('GetRecords', answer)
        return answer, None


def is_refusal(outcome):
    return outcome[0].get('__type', '').endswith(INVALID)


def breaks_shape(outcome):
    """Such a request has not reached its operation."""
    return ('failed to satisfy constraint' in json.dumps(outcome[0]) or
            outcome[0].get('__type', '').endswith('SerializationException'))


class Place:
    """A member in an example."""

    def __init__(self, run, request, path, value):
        self.run, self.request, self.path, self.value = run, request, path, value

    def matters(self):
        given = self.run(json.dumps(self.request))
        others = (self.run(json.dumps(changed(self.request, *change)))
                  for change in changes_of(self.path, self.value))
        return any(other != given and not breaks_shape(other) for other in others)

    def with_value(self, value):
        return self.run(json.dumps(changed(self.request, self.path, value)))


def is_distinct(value, others, places):
    def differ(a, b):
        return a != b and not (is_refusal(a) and is_refusal(b))

    return all(is_refusal(place.with_value(value)) for place in places) or all(
        any(differ(place.with_value(value), place.with_value(other)) for place in places)
        for other in others if other != value)


def find_ignored(examples):
    places = {(shape, name): [] for shape, members in STRUCTURES.items() for name in members}
    for perform, operation, request in examples:
        run = functools.cache(lambda text, f=perform, op=operation: f(op, json.loads(text)))
        outcome = run(json.dumps(request))
        assert not breaks_shape(outcome), (operation, request, outcome)
        assert outcome == perform(operation, request), 'outcomes must not differ by themselves'
        for shape, name, path, value in members_in(operation, request):
            places[shape, name].append(Place(run, request, path, value))
    for (shape, name), found in places.items():
        if not any(place.matters() for place in found):
            yield f'{shape}.{name}'
        enum = ENUMS.get(STRUCTURES[shape][name], [])
        yield from (f'{shape}.{name}={value}' for value in enum
                    if not is_distinct(value, enum, found))


@pytest.mark.slow
def test_every_member_and_enum_value_is_used_or_refused(tmp_path):
    with dynamo.own_node('--auto-snapshot', 'false') as node:
        nodetool(node, 'backup', '--continuous', tmp_path)
        site = Site(node.url)
        site.must('CreateTable', {**THINGS, **INDEXED})
        for name in 'stream1', 'stream2':
            site.must('CreateTable', {'TableName': name, **SMALL, **STREAM})
        site.fill()
        site.must('TransactWriteItems', {'TransactItems': [{'Put': {**THINGS, 'Item': ITEMS[0]}}],
                                         'ClientRequestToken': 'used'})
        put = {'TableName': 'stream1', 'Item': {'p': S('a')}}
        site.must('PutItem', put)
        between_s = math.ceil(time.time() + 0.01)
        eventually(lambda: time.time() > between_s + 0.01)
        site.must('DeleteItem', {'TableName': 'stream1', 'Key': put['Item']})
        site.must('PutItem', put)
        reader = dynamo.Reader(node.url, 'stream1')
        reader.wait_for(3)
        site = Site(node.url)
        kinds = ((site.change, table_examples()), (site.write, write_examples()),
                 (site.read, read_examples()), (site.stream, stream_examples(reader, between_s)))
        ignored = set(find_ignored((perform, *example) for perform, examples in kinds
                                   for example in examples))
    assert not ignored - set(WITHOUT_EFFECT), ' '.join(sorted(ignored - set(WITHOUT_EFFECT)))
    assert not set(WITHOUT_EFFECT) - ignored, 'these have an effect now'
