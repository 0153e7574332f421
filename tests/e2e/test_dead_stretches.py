"""Queues with a long past: no read fails for its tombstones, and only the first one passes them.
The warning about tombstones tells what a read had to pass."""

import itertools
import json

import pytest

import dynamo
from clusters import eventually
from test_queue import total
import cqlwire  # noqa: I001 (helenus puts it on the path)

DEAD = 6000
CHUNK = 8192  # LOCAL_CHUNK_SCANNED_MAX
KEYSPACE = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': %d}"
TABLE = 'CREATE TABLE k.t (p int, c int, v int, PRIMARY KEY (p, c)) '
DELETE, EXPIRE = 'DELETE FROM k.t', 'UPDATE k.t USING TTL 1 SET v = 0'
# With a limit, which is never reached here, reads pass all dead rows each time.
NO_STRETCHES = 10**9


def write(c, statement, p, places, cl='ALL'):
    places = list(places)
    for start in range(0, len(places), 2000):
        keys = ', '.join(map(str, places[start:start + 2000]))
        c.query(f'{statement} WHERE p = {p} AND c IN ({keys})', cl=cl)


def add(c, p, places, cl='ALL'):
    write(c, 'UPDATE k.t SET v = 1', p, places, cl)


def head(c, p, cl, order='ASC'):
    """Returns the first three jobs, and whether the read has passed over a thousand tombstones."""
    answer = c.query(f'SELECT c FROM k.t WHERE p = {p} ORDER BY c {order} LIMIT 3', cl=cl)
    return [int.from_bytes(row[0], signed=True) for row in answer.rows], bool(answer.warnings)


def finds_cheaply(c, p, jobs, order='ASC'):
    """Each replica passes the dead rows when it is first asked."""
    def is_cheap():
        answers = [head(c, p, level, order) for level in ('ONE', 'QUORUM', 'ALL', 'SERIAL')]
        assert [found for found, _ in answers] == [jobs] * len(answers)
        return not any(has_passed_many for _, has_passed_many in answers)

    eventually(is_cheap, what='reads that skip the dead rows')


def test_no_read_fails_by_default(make_node):
    c = make_node().start().connect()
    c.query(KEYSPACE % 1)
    c.query(TABLE)
    write(c, DELETE, 1, range(102_000))
    add(c, 1, [200_000])
    assert len(c.query('SELECT * FROM k.t', page_size=10).rows) == 1
    assert head(c, 1, 'ONE') == ([200_000], True)
    finds_cheaply(c, 1, [200_000])
    c.query('TRUNCATE k.t')
    add(c, 1, [7])
    assert head(c, 1, 'ONE') == ([7], False)


def test_a_scan_keeps_its_order_when_a_chunk_ends_among_dead_rows(make_node):
    """A shard's chunk has live partitions, and ends in a later one of which it has nothing yet.
    Other shards have partitions between these."""
    c = make_node().start().connect()
    c.query(KEYSPACE % 1)
    c.query(TABLE)
    for p in range(4):
        write(c, DELETE, p, range(CHUNK))
    c.query(f'UPDATE k.t SET v = 1 WHERE p IN {tuple(range(200))} AND c = {CHUNK}')
    rows = c.query('SELECT token(p) FROM k.t').rows
    tokens = [int.from_bytes(row[0], signed=True) for row in rows]
    assert len(tokens) == 200 and tokens == sorted(tokens)


def hurried_pages(c, query, cl):
    """Reads each page with the shortest timeout that does."""
    pages, state = [], None
    while state or not pages:
        for ms in (2**i for i in itertools.count()):
            try:
                page = c.query(f'{query} USING TIMEOUT {ms}ms', cl=cl, page_size=1000,
                               paging_state=state)
                break
            except cqlwire.CqlError:
                if ms > 10_000:
                    raise
        pages.append(page.rows)
        state = page.paging_state
    return pages


@pytest.mark.parametrize('nodes', [1, 2])
def test_pages_end_among_dead_rows(make_cluster, nodes):
    cluster = make_cluster({'dc1': nodes}, f'tombstone_failure_threshold={NO_STRETCHES}')
    c = cluster.wire(cluster.nodes[0])
    c.query(KEYSPACE % nodes)
    c.query(TABLE)
    dead = 12 * CHUNK
    write(c, DELETE, 1, range(dead))
    add(c, 1, [-1, dead])
    c.query(f'UPDATE k.t SET v = 1 WHERE p IN {tuple(range(30))} AND c = {CHUNK}', cl='ALL')

    def ends_early(query, rows):
        pages = hurried_pages(c, query, 'ALL')
        if sum(pages, []) != rows or not all(pages[:-1]):  # eventually() would retry an assert
            pytest.fail(f'{query}: the pages {pages}, and not the rows {rows}')
        return len(pages) > 1

    for clause in ('', 'LIMIT 29', 'PER PARTITION LIMIT 3', 'WHERE p IN (0, 1, 2)',
                   'WHERE p = 1 ORDER BY c DESC LIMIT 2'):
        query = f'SELECT p, c FROM k.t {clause}'
        rows = c.query(query, cl='ALL').rows
        eventually(lambda: ends_early(query, rows), 60, f'an early end of {query}')


@pytest.mark.parametrize('options', ['', "WITH transactional_mode = 'full'"])
def test_the_past_is_passed_once(make_cluster, options):
    cluster = make_cluster({'dc1': 2})
    c = cluster.wire(cluster.nodes[0])
    c.query(KEYSPACE % 2)
    c.query(TABLE + options)
    queues = [(0, DELETE, 1, 'ASC'), (1, EXPIRE, 1, 'ASC'), (2, DELETE, -1, 'DESC')]
    for p, end, sign, _ in queues:
        write(c, end, p, range(0, sign * 2 * DEAD, sign * 2))
        add(c, p, [sign * (2 * DEAD + i) for i in range(3)])
    eventually(lambda: head(c, 1, 'ALL')[0][0] == 2 * DEAD)
    for p, _, sign, order in queues:
        jobs = [sign * (2 * DEAD + i) for i in range(3)]
        finds_cheaply(c, p, jobs, order)
        cluster.run('nodetool', cluster.nodes[0], 'flush')
        add(c, p, [sign * 4001])
        finds_cheaply(c, p, [sign * 4001, *jobs[:2]], order)


def test_a_stretch_behind_the_horizon_is_no_mismatch(make_cluster):
    """One replica remembers it. The other has nothing there, as after a purge and a restart."""
    cluster = make_cluster({'dc1': 2}, 'hinted_handoff_enabled=false', 'allow_stale_start=true',
                           'auto_repair.enabled=false')
    first, second = cluster.nodes
    c = cluster.wire(first)
    c.query(KEYSPACE % 2)
    c.query(TABLE + "WITH gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'timeout'} "
                    "AND read_repair = 'NONE'")
    add(c, 1, [DEAD])
    cluster.stop(second)
    write(c, DELETE, 1, range(DEAD), 'ONE')
    cluster.start(second)

    def digests_agree():
        before = total(cluster, 'helenus_digest_mismatches_total')
        assert [head(c, 1, 'ALL')[0] for _ in range(3)] == [[DEAD]] * 3
        return total(cluster, 'helenus_digest_mismatches_total') - before == 0

    eventually(digests_agree)


@pytest.mark.slow
def test_a_stale_replica_gets_the_tombstones_of_a_stretch(make_cluster):
    """It has missed the deletion of a row that it never had, and those of the newest jobs."""
    cluster = make_cluster({'dc1': 2}, 'hinted_handoff_enabled=false')
    first, stale = cluster.nodes
    c = cluster.wire(first)
    c.query(KEYSPACE % 2)
    c.query(TABLE)
    write(c, DELETE, 1, range(0, 80_000, 2))
    add(c, 1, range(80_000, 80_503))
    cluster.stop(stale)
    write(c, DELETE, 1, [30_001, *range(80_000, 80_500)], 'ONE')
    jobs = [80_500, 80_501, 80_502]
    assert head(c, 1, 'ONE')[0] == jobs
    cluster.start(stale)
    cluster.sees(first, 'k.t')
    assert head(c, 1, 'ALL')[0] == jobs
    cluster.stop(first)
    c = cluster.wire(stale)
    c.query('INSERT INTO k.t (p, c) VALUES (1, 30001) USING TIMESTAMP 1')
    assert head(c, 1, 'ONE')[0] == jobs


def test_items():
    with dynamo.own_node() as node:
        db = dynamo.client(node.url)
        db.create_table(TableName='jobs', BillingMode='PAY_PER_REQUEST',
                        AttributeDefinitions=[{'AttributeName': name, 'AttributeType': 'N'}
                                              for name in 'qn'],
                        KeySchema=[{'AttributeName': 'q', 'KeyType': 'HASH'},
                                   {'AttributeName': 'n', 'KeyType': 'RANGE'}])

        def key(n):
            return {'q': {'N': '1'}, 'n': {'N': str(n)}}

        def first(**options):
            return db.query(TableName='jobs', KeyConditionExpression='q = :q', Limit=1,
                            ExpressionAttributeValues={':q': {'N': '1'}}, **options)['Items']

        for start in range(0, 300, 25):
            for kind, member in ('PutRequest', 'Item'), ('DeleteRequest', 'Key'):
                db.batch_write_item(RequestItems={
                    'jobs': [{kind: {member: key(start + i)}} for i in range(25)]})
        for n in 1000, 100:
            db.put_item(TableName='jobs', Item=key(n))
            assert first() == first() == first(ConsistentRead=True) == [key(n)]


@pytest.mark.slow
def test_empty_pages_of_items(make_cluster):
    cluster = make_cluster({'dc1': 1}, f'tombstone_failure_threshold={NO_STRETCHES}',
                           f'dynamodb_port={dynamo.PORT}')
    node = cluster.nodes[0]
    url = dynamo.url_of(node)
    db = dynamo.client(url)
    table = dynamo.create(db)
    keys = [{'p': dynamo.S('q'), 's': dynamo.N(n)} for n in range(4 * CHUNK)]
    live = [keys[0], keys[-1]]
    for kind, member, some in ('PutRequest', 'Item', keys), ('DeleteRequest', 'Key', keys[1:-1]):
        for batch in itertools.batched(some, 25, strict=False):
            body = {'RequestItems': {table: [{kind: {member: key}} for key in batch]}}
            assert dynamo.post(url, 'BatchWriteItem', json.dumps(body))[0] == 200
    timeouts_ms = itertools.cycle(2**i for i in range(10))

    def has_empty_page(function, items, parameters):
        """A page that times out raises an error, and the next timeout is tried."""
        pages, ms = [], next(timeouts_ms)

        def read_page(**parameters):
            pages.append(function(**parameters))
            return pages[-1]

        for kind in 'read', 'range':
            cluster.run('nodetool', node, 'settimeout', kind, str(ms))
        if (found := dynamo.items_of(read_page, TableName=table, Limit=1, **parameters)) != items:
            pytest.fail(f'the items {found}, and not {items}')
        return not all(page['Items'] for page in pages[:-1])

    query = {'KeyConditionExpression': 'p = :p', **dynamo.values(p=dynamo.S('q'))}
    for case in ((db.scan, live, {}), (db.query, live, query),
                 (db.query, live[::-1], {**query, 'ScanIndexForward': False})):
        eventually(lambda: has_empty_page(*case), 60, 'an empty page')
