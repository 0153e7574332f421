"""A read of a view or of a DynamoDB index costs what it returns. Costs are counted in the rows that
replicas read, and in the messages and bytes between nodes."""

import itertools
import random

import pytest

import dynamo
from clusters import eventually, statement
from dynamo import N, S, create, index, items_of, url_of, values
from test_admin import metrics, total
from test_views import ON, paged, rows_read

VIEW = ('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND g IS NOT '
        'NULL AND k IS NOT NULL PRIMARY KEY (v, g, k)')
TABLE = 'CREATE TABLE ks.t (k int, g int, v int, w int, b blob, PRIMARY KEY (k, g))'
SOME = (1, 2, 3, 5, 8)


def batches(rows):
    for part in itertools.batched(rows, 200, strict=False):
        yield 'BEGIN UNLOGGED BATCH ' + ' '.join(
            f'INSERT INTO ks.t (v, g, k, w) VALUES {row};' for row in part) + ' APPLY BATCH'


def node_with_view(make_node, rows):
    node = make_node(*ON).start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query(TABLE)
    c.query(VIEW)
    for batch in batches(rows):
        c.query(batch)
    return node, c


def first_of_each(rows, columns, limit):
    """The first rows among those that agree in so many columns."""
    return [row for _, group in itertools.groupby(rows, lambda row: row[:columns])
            for row in itertools.islice(group, limit)]


def queries(rows, limit):
    """Yields queries with their results, given all rows of the view in its order."""
    every = 'SELECT v, g, k, w FROM ks.by_v'
    some = sorted(row for row in rows if row[0] in SOME)
    groups = first_of_each(rows, 2, 1)
    yield 'SELECT DISTINCT v FROM ks.by_v', [row[:1] for row in first_of_each(rows, 1, 1)]
    yield 'SELECT DISTINCT count(v) FROM ks.by_v', [(len({row[0] for row in rows}),)]
    yield f'{every} GROUP BY v', first_of_each(rows, 1, 1)
    yield f'{every} GROUP BY v, g LIMIT {limit}', groups[:limit]
    yield f'{every} PER PARTITION LIMIT {limit}', first_of_each(rows, 1, limit)
    yield f'{every} GROUP BY v, g PER PARTITION LIMIT {limit}', first_of_each(groups, 1, limit)
    yield (f'{every} WHERE w = 0 PER PARTITION LIMIT {limit} ALLOW FILTERING',
           first_of_each([row for row in rows if row[3] == 0], 1, limit))
    yield f'{every} WHERE v IN {SOME} PER PARTITION LIMIT {limit}', first_of_each(some, 1, limit)
    yield f'{every} WHERE v IN {SOME} LIMIT {limit}', some[:limit]
    yield (f'{every} WHERE v IN {SOME} ORDER BY g DESC, k DESC LIMIT {limit}',
           sorted(some, key=lambda row: row[1:3], reverse=True)[:limit])


def run(c, text, page_size):
    if 'ORDER BY' not in text:
        return paged(c, text, page_size)
    return [tuple(int.from_bytes(value) for value in row) for row in c.query(text).rows]


def test_first_rows_cost_what_they_show(make_node):
    node, c = node_with_view(make_node, ((k % 10, k // 30, k, k // 10 % 3) for k in range(20_000)))
    rows = paged(c, 'SELECT v, g, k, w FROM ks.by_v', 5000)
    assert len(rows) == 20_000
    for (text, expected), page_size in itertools.product(queries(rows, 2), (7, 5000)):
        def is_cheap(text=text, expected=expected, page_size=page_size):
            before = rows_read(node)
            assert run(c, text, page_size) == expected
            return rows_read(node) - before < 6000
        eventually(is_cheap, 30, f'a cheap {text}')  # once the view is built


def test_the_entries_of_a_large_partition_are_listed_about_once(make_node):
    """They are all on one shard, whose entries come before those of the others."""
    count = 4000
    node, c = node_with_view(make_node, itertools.chain(
        ((0, g, 0, 0) for g in range(count)), ((0, count, k, 0) for k in range(1, 40_000))))

    def is_cheap():
        before = rows_read(node)
        assert len(c.query('SELECT g FROM ks.by_v WHERE v = 0 LIMIT 1000').rows) == 1000
        return rows_read(node) - before < 5 * 1000
    eventually(is_cheap, 30, 'a cheap page')  # once the view is built


def test_unpaged_distinct_scans_a_view_of_small_partitions(make_node):
    """Reading each row by its entry would cost several times as much."""
    count = 20_000
    node, c = node_with_view(make_node, ((k, 0, k, 0) for k in range(count)))

    def reads():
        return total(metrics(node.host, node.admin_port), 'helenus_table_reads_total')

    def is_cheap():
        before = reads()
        assert len(c.query('SELECT DISTINCT v FROM ks.by_v').rows) == count
        return reads() - before < count / 4
    eventually(is_cheap, 30, 'a scan')  # once the node has estimated the table's size


@pytest.mark.parametrize('partitions', [12, 600])
@pytest.mark.slow
def test_first_rows_behind_stale_entries(make_node, partitions):
    r = random.Random(partitions)
    def drawn(keys):
        return ((min(r.randrange(partitions), r.randrange(partitions)), k // 40, k, r.randrange(4))
                for k in keys)
    _, c = node_with_view(make_node, drawn(range(3000)))
    for limit, page_size in (1, 5000), (2, 5), (3, 100), (40, 64):
        # The first entries of each partition become stale, and those of some partitions all.
        for batch in batches(drawn(range(0, r.randrange(3000)))):
            c.query(batch)
        for k, v in paged(c, 'SELECT k, v FROM ks.t', 5000):
            if v % 7 == limit % 7 or k < 100:
                c.query(f'DELETE FROM ks.t WHERE k = {k}')
        order = {v: token for v, token in paged(c, 'SELECT v, token(v) FROM ks.by_v', 5000)}
        rows = sorted(paged(c, 'SELECT v, g, k, w FROM ks.t', 5000),
                      key=lambda row: (order[row[0]], row))
        for text, expected in queries(rows, limit):
            assert run(c, text, page_size) == expected, text


def spent(cluster, name, work, nodes=slice(1)):
    def count():
        return sum(total(metrics(node, 7199), name) for node in cluster.nodes[nodes])
    before = count()
    work()
    return count() - before


@pytest.fixture
def cluster(make_cluster):
    return make_cluster({'dc1': 3}, 'materialized_views_enabled=true',
                        f'dynamodb_port={dynamo.PORT}', 'hinted_handoff_enabled=false')


def session_with_view(cluster):
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute(TABLE)
    session.execute(VIEW)
    return session


@pytest.mark.slow
def test_first_rows_of_many_partitions_need_few_requests(cluster):
    session = session_with_view(cluster)
    for batch in batches((k % 100, 0, k, 0) for k in range(20_000)):
        session.execute(statement(batch, 'ALL'))

    def read():
        rows = session.execute(statement('SELECT v, k FROM ks.by_v PER PARTITION LIMIT 1', 'ALL'))
        assert sorted(map(tuple, rows)) == [(v, v) for v in range(100)]

    # These metrics count the nodes' own work too, so a query is repeated until there is little.
    eventually(lambda: spent(cluster, 'helenus_rows_read_total', read) < 6000)
    eventually(lambda: spent(cluster, 'helenus_internode_messages_sent_total', read) < 30)


def test_unselected_blobs_stay_on_the_replicas(cluster):
    session = session_with_view(cluster)
    for k in range(60):
        session.execute(statement('INSERT INTO ks.t (k, g, v, w, b) VALUES (%s, 0, 1, %s, %s)',
                                  'ALL'), (k, -k, bytes(50_000)))
    session.execute(statement('UPDATE ks.t SET v = 1, b = 0x00 WHERE k = 60 AND g = 0', 'ALL'))

    def read():
        rows = session.execute(statement('SELECT k, w FROM ks.by_v WHERE v = 1', 'ALL'))
        assert list(map(tuple, rows)) == [(k, -k) for k in range(60)] + [(60, None)]

    # Large rows would end the read-ahead, and be requested one by one.
    eventually(lambda: spent(cluster, 'helenus_internode_messages_sent_total', read) <= 4)


def put_items(db, table, items):
    for part in itertools.batched(items, 25, strict=False):
        requests = {table: [{'PutRequest': {'Item': item}} for item in part]}
        while requests:
            requests = db.batch_write_item(RequestItems=requests)['UnprocessedItems']


@pytest.mark.slow
def test_an_index_leaves_unprojected_attributes_on_the_replicas(cluster):
    db = dynamo.client(url_of(cluster.nodes[0]))
    table = create(db, types={'p': 'S', 's': 'N', 'g': 'S'},
                   GlobalSecondaryIndexes=[index('some', 'g', 's', 'INCLUDE', ['a"}', 'z'])],
                   LocalSecondaryIndexes=[index('local', 'p', 'g', 'KEYS_ONLY')])

    def items(version):
        return [{'p': S(str(i)), 's': N(i), 'g': S('x'), 'a"}': {'M': {'z': S('},"\\')}},
                 'body': S(version * 50_000), 'z': S(version)} for i in range(60)]

    def read(version):
        assert items_of(db.query, TableName=table, IndexName='some',
                        KeyConditionExpression='g = :g', **values(g=S('x'))) == [
            {name: value for name, value in item.items() if name != 'body'}
            for item in items(version)]

    put_items(db, table, items('1'))
    # Whole items would end the read-ahead, and be requested one by one.
    eventually(lambda: spent(cluster, 'helenus_internode_messages_sent_total',
                             lambda: read('1')) <= 4)
    # A local index returns other attributes on request.
    local = {'TableName': table, 'IndexName': 'local', 'KeyConditionExpression': 'p = :p'}
    assert db.query(**local, **values(p=S('0')))['Items'] == [{'p': S('0'), 's': N(0), 'g': S('x')}]
    assert db.query(**local, Select='ALL_ATTRIBUTES', **values(p=S('0')))['Items'] == items('1')[:1]
    assert db.query(**local, FilterExpression='attribute_exists(body)',
                    **values(p=S('0')))['Count'] == 1

    # A read repair copies whole items.
    cluster.kill(cluster.nodes[2])
    put_items(db, table, items('2'))
    cluster.start(cluster.nodes[2])
    cluster.kill(cluster.nodes[1])
    eventually(lambda: read('2') is None)
    cluster.kill(cluster.nodes[0])
    texts = cluster.session(cluster.nodes[2]).execute(
        statement(f'SELECT item FROM dynamodb."{table}"', 'ONE'))
    assert ['2' * 50_000 in row.item for row in texts] == [True] * 60


@pytest.mark.slow
def test_a_scan_reads_each_item_about_once(cluster):
    count = 8000
    db = dynamo.client(url_of(cluster.nodes[0]))
    table = create(db, types={'p': 'S', 's': 'N', 'g': 'S'},
                   GlobalSecondaryIndexes=[index('by_g', 'g')])
    r = random.Random(1)
    put_items(db, table, ({'p': S(str(i // 100)), 's': N(i), 'g': S(str(i % 80)),
                           'body': S(r.randbytes(500).hex())} for i in range(count)))
    for node in cluster.nodes:
        cluster.run('nodetool', node, 'flush')

    def rows_for_each_item(**source):
        def scan():
            assert len(items_of(db.scan, TableName=table, **source)) == count
        return spent(cluster, 'helenus_rows_read_total', scan, slice(None)) / count

    # Two replicas read each item, and for an index also its entry.
    eventually(lambda: rows_for_each_item() < 2 * 1.4)
    eventually(lambda: rows_for_each_item(IndexName='by_g') < 4 * 2)
