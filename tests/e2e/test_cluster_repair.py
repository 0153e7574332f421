"""Read repair: replicas that differ (made so without hints) are brought together by a read at
QUORUM or ALL, with the writes' own timestamps; what each node holds is seen by reading ONE from
it."""

import contextlib
import itertools

import pytest
from cassandra import ConsistencyLevel, Unavailable

import clusters

pytestmark = pytest.mark.timeout(300)


@pytest.fixture
def three(make_cluster):
    """Three nodes without hints, and a keyspace on all of them."""
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false')
    cluster.sessions = {n: cluster.session(n) for n in cluster.nodes}
    cluster.keyspace(cluster.sessions[cluster.nodes[0]], 'ks')
    return cluster


def table(cluster, name, columns, options=''):
    cluster.sessions[cluster.nodes[0]].execute(f"CREATE TABLE ks.{name} ({columns}) WITH "
                                               f"speculative_retry = 'NEVER' {options}")
    cluster.agree()


def run(cluster, node, text, level='ONE'):
    return list(cluster.sessions[node].execute(clusters.statement(text, level)))


@contextlib.contextmanager
def alone(cluster, node, watched='ks.t'):
    """The others are down: what is written at ONE reaches this node only."""
    others = [n for n in cluster.nodes if n != node]
    cluster.kill(*others)

    def knows():
        try:
            run(cluster, node, f'SELECT * FROM {watched} LIMIT 1', 'TWO')
        except Unavailable as e:
            return e.alive_replicas == 1
    clusters.eventually(knows, 30, 'knowing that it is alone')
    yield
    cluster.start(*others)
    for n in others:
        cluster.sessions[n].cluster.shutdown()
        cluster.sessions[n] = cluster.session(n)
    for n in cluster.nodes:
        clusters.eventually(lambda n=n: run(cluster, n, f'SELECT * FROM {watched} LIMIT 1',
                                            'ALL') is not None, 30, 'all up again')


def on_each(cluster, text):
    return {n: run(cluster, n, text) for n in cluster.nodes}


@pytest.mark.parametrize('level', ['QUORUM', 'ALL'])
@pytest.mark.slow
def test_read_mends_the_replicas_it_asks(three, level):
    table(three, 't', 'k int PRIMARY KEY, v int')
    table(three, 'w', 'k int PRIMARY KEY, v int')
    first, second, third = three.nodes
    run(three, first, 'INSERT INTO ks.t (k, v) VALUES (1, 10) USING TIMESTAMP 1000', 'ALL')
    run(three, first, 'INSERT INTO ks.t (k, v) VALUES (2, 20) USING TIMESTAMP 1000', 'ALL')
    with alone(three, first, 'ks.w'):
        run(three, first, 'INSERT INTO ks.t (k, v) VALUES (1, 11) USING TIMESTAMP 2000')
        run(three, first, 'DELETE FROM ks.t USING TIMESTAMP 2000 WHERE k = 2')
        run(three, first, 'INSERT INTO ks.t (k, v) VALUES (3, 31) USING TIMESTAMP 2000')
    for k, old, new in ((1, [(10,)], [(11,)]), (2, [(20,)], []), (3, [], [(31,)])):
        text = f'SELECT v FROM ks.t WHERE k = {k}'
        assert on_each(three, text) == {first: new, second: old, third: old}
        # The first holds the newest, so it is one of those that any quorum of this coordinator
        # asks.
        assert run(three, first, text, level) == new
        held = on_each(three, text)
        mended = [n for n in (second, third) if held[n] == new]
        assert len(mended) >= (2 if level == 'ALL' else 1), held
        assert run(three, third, text, 'ALL') == new
        assert set(map(tuple, on_each(three, text).values())) == {tuple(new)}


@pytest.mark.slow
def test_repair_keeps_the_timestamps(three):
    """What read repair writes is as old as the write was: a later write with a timestamp in between
    wins over it."""
    table(three, 't', 'k int PRIMARY KEY, v int')
    table(three, 'w', 'k int PRIMARY KEY, v int')
    first, second, _ = three.nodes
    with alone(three, first, 'ks.w'):
        run(three, first, 'INSERT INTO ks.t (k, v) VALUES (1, 1) USING TIMESTAMP 1000 AND TTL '
                          '100000')
    assert run(three, second, 'SELECT v FROM ks.t WHERE k = 1', 'ALL') == [(1,)]
    for n in three.nodes:
        [(written, ttl)] = run(three, n, 'SELECT writetime(v), ttl(v) FROM ks.t WHERE k = 1')
        assert written == 1000 and 99000 < ttl <= 100000
    run(three, second, 'INSERT INTO ks.t (k, v) VALUES (1, 2) USING TIMESTAMP 1001', 'ALL')
    assert on_each(three, 'SELECT v FROM ks.t WHERE k = 1') == {n: [(2,)] for n in three.nodes}


@pytest.mark.slow
def test_each_replica_has_a_part(three):
    """Cells, collections, deletions of rows and slices that no replica has all of: the answer is
    the merge, and afterwards each has it."""
    table(three, 't', 'k int, c int, v int, w int, m map<text, int>, PRIMARY KEY (k, c)')
    table(three, 'u', 'k int PRIMARY KEY, v int')
    first, second, third = three.nodes
    for c in range(10):
        run(three, first, f"INSERT INTO ks.t (k, c, v, w, m) VALUES (1, {c}, 0, 0, {{'a': 0}}) "
                          f"USING TIMESTAMP 1000", 'ALL')
    changes = {first: ('UPDATE ks.t USING TIMESTAMP 2000 SET v = 1 WHERE k = 1 AND c = 1',
                       "UPDATE ks.t USING TIMESTAMP 2000 SET m['b'] = 1 WHERE k = 1 AND c = 2",
                       'DELETE FROM ks.t USING TIMESTAMP 1500 WHERE k = 1 AND c >= 6'),
               second: ('UPDATE ks.t USING TIMESTAMP 2000 SET w = 2 WHERE k = 1 AND c = 1',
                        "DELETE m['a'] FROM ks.t USING TIMESTAMP 2000 WHERE k = 1 AND c = 2",
                        'UPDATE ks.t USING TIMESTAMP 1600 SET v = 8 WHERE k = 1 AND c = 8'),
               third: ('DELETE FROM ks.t USING TIMESTAMP 2000 WHERE k = 1 AND c = 3',
                       'UPDATE ks.t USING TIMESTAMP 1400 SET v = 9 WHERE k = 1 AND c = 9')}
    for node, texts in changes.items():
        with alone(three, node, 'ks.u'):
            for text in texts:
                run(three, node, text)
    wanted = [(0, 0, 0, {'a': 0}), (1, 1, 2, {'a': 0}), (2, 0, 0, {'b': 1}), (4, 0, 0, {'a': 0}),
              (5, 0, 0, {'a': 0}), (8, 8, None, None)]

    def rows(node, level):
        return [(r[0], r[1], r[2], dict(r[3]) if r[3] is not None else None)
                for r in run(three, node, 'SELECT c, v, w, m FROM ks.t WHERE k = 1', level)]
    assert rows(first, 'ONE') != wanted and rows(second,
                                                 'ONE') != wanted and rows(third, 'ONE') != wanted
    assert rows(second, 'ALL') == wanted
    for n in three.nodes:
        assert rows(n, 'ONE') == wanted, n


def test_none_repairs_nothing(three):
    """read_repair = 'NONE': the answer is merged all the same, and the replicas stay as they are.
    """
    table(three, 't', 'k int PRIMARY KEY, v int', "AND read_repair = 'NONE'")
    table(three, 'w', 'k int PRIMARY KEY, v int')
    first, second, third = three.nodes
    with alone(three, first, 'ks.w'):
        run(three, first, 'INSERT INTO ks.t (k, v) VALUES (1, 1)')
    for _ in range(3):
        assert run(three, second, 'SELECT v FROM ks.t WHERE k = 1', 'ALL') == [(1,)]
    assert on_each(three, 'SELECT v FROM ks.t WHERE k = 1') == {first: [(1,)], second: [],
                                                                third: []}


@pytest.mark.slow
def test_scan_repairs_and_is_not_short(three):
    """A paged scan at ALL over replicas that differ in thousands of places: all rows once, in ring
    order; then each replica has all. Rows that one replica has and another knows as deleted must
    not make a page short (short-read protection)."""
    table(three, 't', 'k int, c int, v int, PRIMARY KEY (k, c)')
    table(three, 'w', 'k int PRIMARY KEY, v int')
    first, second, third = three.nodes
    for k, c in itertools.product(range(30), range(10)):
        run(three, first, f'INSERT INTO ks.t (k, c, v) VALUES ({k}, {c}, 0) USING TIMESTAMP 1000',
            'ALL')
    with alone(three, second, 'ks.w'):
        for k in range(30):
            run(three, second, f'DELETE FROM ks.t USING TIMESTAMP 2000 WHERE k = {k} AND c < 7')
    with alone(three, third, 'ks.w'):
        for k in range(0, 30, 3):
            run(three, third, f'INSERT INTO ks.t (k, c, v) VALUES ({k}, 100, 1) USING TIMESTAMP '
                              f'2000')
    wanted = {(k, c) for k in range(30) for c in (7, 8, 9)} | {(k, 100) for k in range(0, 30, 3)}
    # LIMIT and PER PARTITION LIMIT count rows that live, whoever has them.
    for k in (0, 1):
        c = [r[0] for r in run(three, first, f'SELECT c FROM ks.t WHERE k = {k} LIMIT 2', 'ALL')]
        assert c == [7, 8]
    for size in (1, 7, 50, 5000):
        text = clusters.statement('SELECT k, c FROM ks.t', 'ALL', fetch_size=size)
        seen = [tuple(r) for r in three.sessions[first].execute(text)]
        assert len(seen) == len(set(seen)) and set(seen) == wanted, size
    for n in three.nodes:
        for k in range(30):
            assert {(k, r[0]) for r in run(three, n, f'SELECT c FROM ks.t WHERE k = {k}')} == {
                w for w in wanted if w[0] == k}, (n, k)


@pytest.mark.slow
def test_quorum_is_monotonic_without_hints(three):
    """W + R > N: whoever coordinates, a value written at QUORUM is read at QUORUM, with any one
    node down at either time."""
    table(three, 't', 'k int PRIMARY KEY, v int')
    value = 0
    for down in three.nodes:
        others = [n for n in three.nodes if n != down]
        three.kill(down)
        for n in others:
            value += 1
            clusters.eventually(lambda n=n, v=value: run(three, n, f'INSERT INTO ks.t (k, v) '
                                                                   f'VALUES (1, {v})',
                                                                   'QUORUM') is not None, 30)
            for reader in others:
                assert run(three, reader, 'SELECT v FROM ks.t WHERE k = 1', 'QUORUM') == [(value,)]
        three.start(down)
        three.sessions[down].cluster.shutdown()
        three.sessions[down] = three.session(down)
        for reader in three.nodes:
            assert run(three, reader, 'SELECT v FROM ks.t WHERE k = 1', 'QUORUM') == [(value,)]


def test_consistency_level_of_the_session_is_used(three):
    table(three, 't', 'k int PRIMARY KEY, v int')
    insert = three.sessions[three.nodes[0]].prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    insert.consistency_level = ConsistencyLevel.ALL
    three.sessions[three.nodes[0]].execute(insert, (5, 6))
    assert on_each(three, 'SELECT v FROM ks.t WHERE k = 5') == {n: [(6,)] for n in three.nodes}
