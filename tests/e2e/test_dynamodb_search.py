"""Query and Scan of DynamoDB's API, compared with a model, for each type of key and kind of
index."""

import decimal
import itertools
import operator
import random

import pytest

import dynamo
from dynamo import INVALID, N, S, column, create, index, items_of, refused, values

pytestmark = pytest.mark.sanitized
# In ascending order.
SAMPLES = {
    'S': ['\0', 'a', 'a\0', 'ab', 'b', '\x7f', '\ud7ff', '\uffff', '\U0010ffff', '\U0010ffffa'],
    'N': ['-100', '-1.5', '0', '0.001', '1', '10', '100', '120', '1' * 38, '1' + '0' * 125],
    'B': [b'\0', b'\0\0', b'\1', b'\x7f', b'\x80', b'\xfe\xff', b'\xff', b'\xff\0', b'\xff\xff'],
}
# The partition key and the sort key of each index; None is the table.
KEYS = {None: ('p', 's'), 'local': ('p', 'r'), 'global': ('g', 'r'), 'inverted': ('s', 'p'),
        'hash_only': ('g', ''), 'several': ('gp', 'rs')}
COMPARISONS = {'=': operator.eq, '<': operator.lt, '<=': operator.le, '>': operator.gt,
               '>=': operator.ge}


@pytest.fixture(scope='module')
def db():
    with dynamo.own_node() as node:
        yield dynamo.client(node.url)


def order_of(value):
    ((kind, x),) = value.items()
    return decimal.Decimal(x) if kind == 'N' else x.encode() if kind == 'S' else x


def identities(items):
    return sorted((order_of(i['p']), order_of(i['s']), i['v']['N']) for i in items)


def fill(db, kind, rng):
    """Returns a table and its items, many of which were changed or deleted before."""
    table = create(db, types=dict.fromkeys('psgr', kind),
                   LocalSecondaryIndexes=[index('local', *KEYS['local'])],
                   GlobalSecondaryIndexes=[index(name, *KEYS[name]) for name in list(KEYS)[2:]])
    items = {}
    for v in range(250):
        item = {name: {kind: rng.choice(SAMPLES[kind][::3] if name in 'pg' else SAMPLES[kind])}
                for name in 'psgr' if name in 'ps' or rng.random() < 0.85} | {'v': N(v)}
        identity = order_of(item['p']), order_of(item['s'])
        if rng.random() < 0.1:
            db.delete_item(TableName=table, Key={name: item[name] for name in 'ps'})
            items.pop(identity, None)
        else:
            db.put_item(TableName=table, Item=item)
            items[identity] = item
    return table, list(items.values())


def draw_condition(rng, kind, name):
    """Returns the text of a condition on a sort key, its values, and the same as a function."""
    a, b = sorted(({kind: rng.choice(SAMPLES[kind])} for _ in 'ab'), key=order_of)
    form = rng.choice([*COMPARISONS, 'between', *(['prefix'] * 2 if kind != 'N' else [])])
    if form == 'between':
        return (f'{name} BETWEEN :a AND :b', {'a': a, 'b': b},
                lambda x: order_of(a) <= x <= order_of(b))
    if form == 'prefix':
        return f'begins_with({name}, :a)', {'a': a}, lambda x: x.startswith(order_of(a))
    return f'{name} {form} :a', {'a': a}, lambda x: COMPARISONS[form](x, order_of(a))


def check_query(db, rng, kind, table, name, items):
    hashes, ranges = KEYS[name]
    like = rng.choice(items)
    equal = hashes + ranges[:rng.randrange(len(ranges) or 1)]
    texts, named = [f'{a} = :{a}' for a in equal], {a: like[a] for a in equal}
    wanted = [i for i in items if all(i[a] == like[a] for a in equal)]
    if ranges and rng.random() < 0.8:
        last = (hashes + ranges)[len(equal)]
        text, more, holds = draw_condition(rng, kind, last)
        texts, named = [*texts, text], named | more
        wanted = [i for i in wanted if holds(order_of(i[last]))]
    forward = rng.random() < 0.5
    found = items_of(db.query, TableName=table, KeyConditionExpression=' AND '.join(texts),
                     ScanIndexForward=forward, Limit=rng.choice([1, 3, 100]), **values(**named),
                     **({'IndexName': name} if name else {}))
    assert identities(found) == identities(wanted), (name, texts, named)
    order = [[order_of(i[a]) for a in ranges] for i in found]
    assert order == sorted(order, reverse=not forward)


@pytest.mark.parametrize('kind', SAMPLES)
def test_queries_and_scans_equal_the_model(db, kind):
    rng = random.Random(kind)
    table, items = fill(db, kind, rng)
    for name, key in KEYS.items():
        indexed = [i for i in items if all(a in i for a in ''.join(key))]
        for _ in range(20):
            check_query(db, rng, kind, table, name, indexed)
        source = {'TableName': table, **({'IndexName': name} if name else {})}
        assert identities(items_of(db.scan, Limit=7, **source)) == identities(indexed)
        segments = [items_of(db.scan, Segment=i, TotalSegments=3, Limit=4, **source)
                    for i in range(3)]
        assert identities(itertools.chain(*segments)) == identities(indexed)


def test_a_table_without_a_sort_key_is_scanned_in_pages(db):
    table = create(db, types={'p': 'N'})
    for p in range(20):
        db.put_item(TableName=table, Item={'p': N(p)})
    found = column(items_of(db.scan, TableName=table, Limit=3), 'p')
    assert sorted(map(int, found)) == [*range(20)]
    assert items_of(db.query, TableName=table, KeyConditionExpression='p = :p', Limit=1,
                    **values(p=N(4))) == [{'p': N(4)}]


def test_projections_of_indexes(db):
    table = create(db, types={'p': 'S', 's': 'N', 'g': 'S'},
                   LocalSecondaryIndexes=[index('local', 'p', 'g', 'KEYS_ONLY')],
                   GlobalSecondaryIndexes=[index('global', 'g', '', 'INCLUDE', ['a'])])
    keys = {'p': S('p'), 's': N(1), 'g': S('g')}
    db.put_item(TableName=table, Item={**keys, 'a': N(1), 'b': N(2)})

    def scan(name, **more):
        return db.scan(TableName=table, IndexName=name, **more)['Items']

    assert scan('local') == scan('local', FilterExpression='a < b') == [keys]
    assert scan('local', Select='ALL_ATTRIBUTES') == [{**keys, 'a': N(1), 'b': N(2)}]
    assert scan('local', ProjectionExpression='b') == [{'b': N(2)}]
    assert scan('global') == [{**keys, 'a': N(1)}]
    assert scan('global', FilterExpression='a < b') == []
    for more in {'Select': 'ALL_ATTRIBUTES'}, {'ProjectionExpression': 'b'}, {
            'ConsistentRead': True}:
        refused(INVALID, scan, 'global', **more)
    assert 'Items' not in db.scan(TableName=table, Select='COUNT')


@pytest.mark.slow
def test_a_page_ends_by_the_size_of_items_and_not_of_their_text(db):
    table = create(db)
    for s in range(40):  # each is 30 kB, and has seven times as much text
        db.put_item(TableName=table, Item={'p': S('p'), 's': N(s),
                                           'v': {'L': [{'BOOL': True}] * 15_000}})
    page = db.scan(TableName=table, Select='COUNT')
    assert (page['Count'], page['LastEvaluatedKey']['s']) == (35, N(34))


def test_a_start_key_must_be_within_the_search(db):
    table = create(db)
    query = {'TableName': table, 'KeyConditionExpression': 'p = :p AND s > :s',
             **values(p=S('p'), s=N(5))}
    for p, s in ('p', 5), ('other', 6):
        refused(INVALID, db.query, ExclusiveStartKey={'p': S(p), 's': N(s)}, **query)
    outcomes = []
    for segment in 0, 1:
        try:
            db.scan(TableName=table, Segment=segment, TotalSegments=2,
                    ExclusiveStartKey={'p': S('p'), 's': N(1)})
            outcomes.append('accepted')
        except dynamo.ClientError as e:
            outcomes.append(e.response['Error']['Code'])
    assert sorted(outcomes) == [INVALID, 'accepted']
