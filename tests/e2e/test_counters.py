"""Counters through the Python driver, on one node and on three; what was counted is there after
kill -9, once."""

import contextlib
import random
import threading
import time

import pytest
from cassandra import ConsistencyLevel, InvalidRequest, OperationTimedOut, WriteTimeout
from cassandra.cluster import NoHostAvailable
from cassandra.query import BatchStatement, BatchType

import clusters
import test_nodetool
from test_cluster_leave import replace
from test_repair import cut_file
from test_snapshots import nodetool

pytestmark = pytest.mark.timeout(600)


def test_driver(cql):
    cql.execute('CREATE TABLE hits (page text, day int, n counter, total counter static, '
                'PRIMARY KEY (page, day))')
    add = cql.prepare('UPDATE hits SET n = n + ?, total = total + ? WHERE page = ? AND day = ?')
    for day in range(10):
        cql.execute(add, (day, day, 'a', day % 3))
    rows = list(cql.execute("SELECT day, n, total FROM hits WHERE page = 'a'"))
    assert [tuple(r) for r in rows] == [(0, 18, 45), (1, 12, 45), (2, 15, 45)]
    batch = BatchStatement(batch_type=BatchType.COUNTER)
    for page in 'abca':
        batch.add(add, (1, 1, page, 0))
    cql.execute(batch)
    assert {r.page: r.n for r in cql.execute('SELECT page, n FROM hits WHERE day = 0 '
                                             'ALLOW FILTERING')} == {'a': 20, 'b': 1, 'c': 1}
    with pytest.raises(InvalidRequest, match='Cannot include a counter statement in a logged'):
        batch = BatchStatement(batch_type=BatchType.LOGGED)
        batch.add(add, (1, 1, 'a', 0))
        cql.execute(batch)
    cql.execute("DELETE FROM hits WHERE page = 'a' AND day = 0")
    cql.execute(add, (5, 0, 'a', 0))
    assert cql.execute("SELECT n, total FROM hits WHERE page = 'a' AND day = 0").one() == (5, 47)


def test_object_mapper(server, keyspace, cql):
    from cassandra.cqlengine import columns, connection
    from cassandra.cqlengine.models import Model
    from cassandra.cqlengine.query import BatchQuery
    from cassandra.cqlengine.query import BatchType as MapperBatch

    class Hits(Model):
        __keyspace__ = keyspace
        __table_name__ = 'hits'
        page = columns.Text(primary_key=True)
        n = columns.Counter()

    cql.execute('CREATE TABLE hits (page text PRIMARY KEY, n counter)')
    connection.setup([server.host], keyspace, port=server.port, protocol_version=5)
    try:
        hits = Hits.create(page='a', n=5)
        hits.n -= 2
        hits.save()
        with BatchQuery(batch_type=MapperBatch.Counter) as b:
            for page in 'ab':
                Hits.batch(b).create(page=page, n=10)
        assert {h.page: h.n for h in Hits.objects.all()} == {'a': 13, 'b': 10}
        hits.delete()
        assert [h.page for h in Hits.objects.all()] == ['b']
    finally:
        connection.unregister_connection('default')


def total(c):
    (row,) = c.query('SELECT n FROM ks.t').rows
    return int.from_bytes(row[0], 'big', signed=True)


def test_a_snapshot_adds_to_what_came_since(make_node):
    node = make_node().start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, n counter)')
    c.query('UPDATE ks.t SET n = n + 7 WHERE k = 1')
    nodetool(node, 'snapshot', '-t', 'seven', 'ks')
    c.query('TRUNCATE ks.t')
    c.query('UPDATE ks.t SET n = n + 100 WHERE k = 1')
    for _ in range(2):  # the second one changes nothing
        nodetool(node, 'restoresnapshot', '-t', 'seven', 'ks')
        assert total(c) == 107
    c.query('UPDATE ks.t SET n = n + 1000 WHERE k = 1')
    node.kill()
    node.start()
    assert total(node.connect()) == 1107


class Load:
    """Threads that add 1 to counters, and know between which bounds each must be."""
    KEYS = 8

    def __init__(self, cluster, level, threads=3):
        self.cluster, self.level = cluster, level
        self.lock = threading.Lock()
        self.acknowledged = [0] * self.KEYS
        self.unknown = [0] * self.KEYS
        self.wrong = []
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(random.Random(i),))
                        for i in range(threads)]

    def __enter__(self):
        for t in self.threads:
            t.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for t in self.threads:
            t.join(60)

    def add(self, session, statement, k):
        try:
            session.execute(statement, (k,), timeout=10)
            return self.acknowledged
        except (WriteTimeout, OperationTimedOut, NoHostAvailable):
            return self.unknown
        except Exception as e:
            # Unavailable, and connections that broke
            if 'Unavailable' not in repr(e) and 'onnection' not in repr(e):
                self.wrong.append(repr(e))
            return self.unknown

    def work(self, rng):
        session = self.cluster.aware(next(iter(self.cluster.datacenters.values())))
        add = session.prepare('UPDATE ks.counters SET n = n + 1 WHERE k = ?')
        add.consistency_level = getattr(ConsistencyLevel, self.level)
        while not self.stop.is_set():
            k = rng.randrange(self.KEYS)
            outcome = self.add(session, add, k)
            with self.lock:
                outcome[k] += 1
            if outcome is self.unknown:
                time.sleep(0.01)
        session.cluster.shutdown()


def totals(session, level):
    rows = session.execute(clusters.statement('SELECT k, n FROM ks.counters', level))
    return {r.k: r.n for r in rows}


def kill_under_load(make_cluster, mode, rounds):
    cluster = make_cluster({'dc1': 3}, f'commitlog_sync={mode}')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.counters (k int PRIMARY KEY, n counter)')
    cluster.agree()
    rng = random.Random(5)
    with Load(cluster, 'QUORUM') as load:
        for _ in range(rounds):
            before = sum(load.acknowledged)
            clusters.eventually(lambda before=before: sum(load.acknowledged) > before + 200)
            node = rng.choice(cluster.nodes)
            cluster.kill(node)
            cluster.start(node)
    assert not load.wrong, load.wrong[:5]
    session = cluster.session(cluster.nodes[-1])
    found = clusters.eventually(lambda: totals(session, 'ALL'))
    for k in range(load.KEYS):
        low, high = load.acknowledged[k], load.acknowledged[k] + load.unknown[k]
        assert low <= found.get(k, 0) <= high, (k, found, load.acknowledged, load.unknown)


@pytest.mark.slow
def test_kill_in_group_mode(make_cluster):
    kill_under_load(make_cluster, 'group', 3)


@pytest.mark.slow
def test_kill_in_periodic_mode(make_cluster):
    kill_under_load(make_cluster, 'periodic', 3)


@pytest.mark.parametrize('way', ['hints', 'repair', 'replacement'])
@pytest.mark.slow
def test_a_replica_that_missed_updates_gets_them_once(make_cluster, way):
    """Then every level shows the same through every node."""
    cluster = make_cluster({'dc1': 3}, 'dynamic_snitch=false', 'auto_repair.enabled=false',
                           f'hinted_handoff_enabled={str(way == "hints").lower()}')
    first, _, away = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'ks')
    session.execute("CREATE TABLE ks.counters (k int PRIMARY KEY, n counter) WITH "
                    "read_repair = 'NONE' AND speculative_retry = 'NEVER'")
    cluster.agree()

    def change(text, keys, level):
        for k in keys:
            session.execute(clusters.statement(f'{text} WHERE k = {k}', level))

    def shown(node, level):
        c = cluster.wire(node)
        rows = [c.query(f'SELECT n FROM ks.counters WHERE k = {k}', cl=level).rows
                for k in range(30)]
        return [int.from_bytes(row[0][0], 'big') if row else None for row in rows]

    change('UPDATE ks.counters SET n = n + 1', range(20), 'ALL')
    cluster.kill(away)
    cluster.sees(first, 'ks.counters')
    change('UPDATE ks.counters SET n = n + 10', range(10, 30), 'QUORUM')
    change('DELETE FROM ks.counters', [5, 15], 'QUORUM')
    wanted = [1] * 10 + [11] * 10 + [10] * 10
    wanted[5] = wanted[15] = None
    if way == 'replacement':
        replace(cluster, away, away)
        cluster.moved()
    else:
        cluster.start(away)
    if way == 'repair':
        assert shown(away, 'ONE') == [1] * 20 + [None] * 10
        cluster.sees(first, 'ks.counters')
        test_nodetool.nodetool(away, 'repair', 'ks')
    clusters.eventually(lambda: shown(away, 'ONE') == wanted, 60, 'what it had missed')
    change('UPDATE ks.counters SET n = n + 0', [0], 'ALL')
    for node in cluster.nodes:
        for level in ('ONE', 'TWO', 'THREE', 'QUORUM', 'ALL', 'LOCAL_ONE', 'LOCAL_QUORUM',
                      'EACH_QUORUM', 'SERIAL', 'LOCAL_SERIAL'):
            assert shown(node, level) == wanted, (node, level)


@pytest.mark.slow
def test_a_damaged_file_leads_nothing_until_it_is_rebuilt(make_cluster):
    """The node's own entries are gone with its file: it counts on under new ids, and what the
    others have of the old ones comes back."""
    cluster = make_cluster({'dc1': 3}, 'shards=2')
    first, damaged, _ = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.counters (k int PRIMARY KEY, n counter)')
    cluster.agree()

    def add(node, level):
        s = cluster.session(node)
        for k in range(30):
            s.execute(clusters.statement(f'UPDATE ks.counters SET n = n + 1 WHERE k = {k}', level))

    for node in cluster.nodes:
        add(node, 'ALL')
    cluster.stop(damaged)
    cut_file(cluster.directory / damaged / 'data' / 'shards' / '001' / 'data.mdb')
    with contextlib.suppress(RuntimeError):
        cluster.start(damaged)  # it notes the damage and ends, and is started again
    cluster.start(damaged)
    add(damaged, 'QUORUM')
    clusters.eventually(lambda: 'it answers reads again' in cluster.log_text(damaged), 60)
    add(damaged, 'QUORUM')
    found = clusters.eventually(lambda: totals(session, 'ALL'))
    assert found == {k: 5 for k in range(30)}


@pytest.mark.long
@pytest.mark.parametrize('mode', ['group', 'batch', 'periodic'])
def test_many_kills(make_cluster, mode):
    kill_under_load(make_cluster, mode, 40)
