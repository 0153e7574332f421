"""Conditional updates and SERIAL reads of data with three replicas, while nodes are killed."""

import concurrent.futures
import random
import struct
import threading
import time

import clusters
import cqlwire
import pytest
from cassandra import ConsistencyLevel, InvalidRequest, WriteTimeout, WriteType
from cassandra.concurrent import execute_concurrent_with_args
from cassandra.policies import FallthroughRetryPolicy
from test_admin import metrics, total
from test_cluster_join import replicate
from test_cluster_leave import replace
from test_nodetool import nodetool


def int4(n):
    return struct.pack('>i', n)


class History:
    """Clients append their own numbers to one list, each on the condition that they know its
    length; others read it. Every answer must fit one order of all updates."""

    def __init__(self, cluster, seconds):
        self.cluster = cluster
        self.until = time.monotonic() + seconds
        self.applied = []     # (length after it, number, began, ended)
        self.refused = set()
        self.unknown = set()  # clients that heard nothing, or that nobody knows
        self.reads = []       # (numbers, began, ended)
        self.failures = []

    def client(self, number):
        rng = random.Random(number)
        x = number
        n = 0
        c = None
        while time.monotonic() < self.until:
            try:
                if c is None:
                    c = self.cluster.wire(rng.choice(self.cluster.nodes))
                    append = c.prepare('UPDATE ks.t SET l = l + ?, n = ? WHERE k = 1 IF n = ?')
                began = time.monotonic()
                if rng.random() < 0.3:
                    numbers = self.read(c, 'SERIAL')
                    self.reads.append((numbers, began, time.monotonic()))
                    n = len(numbers)
                    continue
                x += 100
                self.unknown.add(x)
                values = [int4(1) + int4(4) + int4(x), int4(n + 1), int4(n)]
                row = c.execute(append, values, cl='QUORUM').rows[0]
                self.unknown.discard(x)
                if row[0] == b'\1':
                    n += 1
                    self.applied.append((n, x, began, time.monotonic()))
                else:
                    self.refused.add(x)
                    n = struct.unpack('>i', row[1])[0]
            except cqlwire.CqlError as e:
                if e.code not in (0x1000, 0x1001, 0x1100, 0x1200, 0x1300, 0x1500, 0x1700, 0x2500):
                    self.failures.append(repr(e))
                c = None
            except (OSError, EOFError, AssertionError):
                c = None
                time.sleep(0.01)

    @staticmethod
    def read(c, level):
        row = c.query('SELECT l FROM ks.t WHERE k = 1', cl=level).rows[0]
        return struct.unpack('>i' + 'ii' * (len(row[0] or b'1234') // 8), row[0]
                             or int4(0))[2::2]

    def run(self, clients, disturb):
        threads = [threading.Thread(target=self.client, args=(i,)) for i in range(clients)]
        for t in threads:
            t.start()
        while time.monotonic() < self.until:
            disturb()
        for t in threads:
            t.join()

    def check(self, last):
        assert not self.failures, self.failures[:3]
        assert len(set(last)) == len(last), 'applied twice'
        assert not self.refused & set(last), 'refused, and there'
        assert set(last) <= {x for _, x, _, _ in self.applied} | self.unknown
        for n, x, _, _ in self.applied:
            assert last[n - 1] == x, f'{x} was applied as number {n}'
        for numbers, _, _ in self.reads:
            assert numbers == last[:len(numbers)], 'what was seen is gone'
        places = [(began, ended, n) for n, _, began, ended in self.applied]
        places += [(began, ended, len(numbers)) for numbers, began, ended in self.reads]
        places.sort(key=lambda p: p[1])
        ends = sorted(places, key=lambda p: p[1])
        i = most = 0
        for began, _, n in sorted(places):
            while ends[i][1] < began:
                most = max(most, ends[i][2])
                i += 1
            assert n >= most, 'an operation does not see one that had ended'


def make(make_cluster, nodes=3, *options):
    cluster = make_cluster({'dc1': nodes}, *options)
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=3)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, n int, l list<int>)')
    assert session.execute('INSERT INTO ks.t (k, n, l) VALUES (1, 0, []) IF NOT EXISTS').was_applied
    return cluster


@pytest.mark.slow
def test_one_order_while_nodes_are_killed(make_cluster):
    cluster = make(make_cluster)
    history = History(cluster, 6)
    rng = random.Random(1)

    def disturb():
        node = rng.choice(cluster.nodes)
        cluster.kill(node)
        time.sleep(0.3)
        cluster.start(node)
        time.sleep(0.3)

    history.run(8, disturb)
    last = clusters.eventually(
        lambda: History.read(cluster.wire(cluster.nodes[0]), 'SERIAL'), what='a last read')
    history.check(last)
    assert len(history.applied) > 20 and len(history.reads) > 20
    print(f'{len(history.applied)} applied, {len(history.refused)} refused, '
          f'{len(history.unknown)} unknown, {len(history.reads)} reads')


def test_a_failed_condition_on_statics_shows_the_first_row(make_cluster):
    cluster = make(make_cluster)
    c = cluster.wire(cluster.nodes[1])
    c.query('CREATE TABLE ks.s (k int, c int, s int static, v int, PRIMARY KEY (k, c))')
    c.query('INSERT INTO ks.s (k, c, s, v) VALUES (1, 5, 7, 9)')
    c.query('INSERT INTO ks.s (k, s) VALUES (2, 8)')
    answer = c.query('UPDATE ks.s SET s = 1 WHERE k = 1 IF EXISTS')
    assert answer.rows == [[b'\1']]
    answer = c.query('INSERT INTO ks.s (k, s) VALUES (1, 3) IF NOT EXISTS')
    assert answer.rows == [[b'\0', int4(1), int4(5), int4(1), None]]
    answer = c.query('INSERT INTO ks.s (k, s) VALUES (2, 3) IF NOT EXISTS')
    assert answer.rows == [[b'\0', int4(2), None, int4(8), None]]


@pytest.mark.long
def test_one_order_while_replicas_go_and_come(make_cluster):
    """Three replicas vote, one alone judges without votes, and three vote again."""
    cluster = make(make_cluster)
    session = cluster.session(cluster.nodes[0])
    history = History(cluster, 1000)

    def disturb():
        for factor in 1, 3:
            time.sleep(1)
            replicate(session, factor)
            cluster.moved()
        time.sleep(1)
        history.until = 0

    history.run(8, disturb)
    history.check(History.read(cluster.wire(cluster.nodes[0]), 'SERIAL'))
    assert len(history.applied) > 20 and len(history.reads) > 20
    print(f'{len(history.applied)} applied, {len(history.unknown)} unknown')


def test_what_was_truncated_stays_away(make_cluster):
    """Also where replicas have started anew, and so look whether they have what was decided."""
    cluster = make(make_cluster)
    session = cluster.session(cluster.nodes[0])
    session.execute('TRUNCATE ks.t')
    cluster.kill()
    cluster.start()
    c = cluster.wire(cluster.nodes[0])
    answer = clusters.eventually(
        lambda: c.query('UPDATE ks.t SET n = 2 WHERE k = 1 IF n = null').rows)
    assert answer == [[b'\1']]
    assert c.query('SELECT k, n, l FROM ks.t', cl='ALL').rows == [[int4(1), int4(2), None]]


@pytest.mark.slow
def test_ranges_with_one_replica_move(make_cluster):
    """Each value is what was written as often as it was raised, while a node joins and one goes:
    meanwhile two replicas vote, and nobody did before."""
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8', start=False)
    first, second, third = cluster.nodes
    cluster.expected_dead.add(third)
    cluster.start(first, second)
    session = cluster.session(first)
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    for k in range(40):
        session.execute(f'INSERT INTO ks.t (k, v) VALUES ({k}, 0) IF NOT EXISTS')
    raised, unknown, failures, goes_on = [0] * 40, [0] * 40, [], [True]

    def client(number):
        rng = random.Random(number)
        c = cluster.wire(first)
        update = c.prepare('UPDATE ks.t SET v = ? WHERE k = ? IF v = ?')
        while goes_on[0]:
            k, v = rng.randrange(40), 0
            for _ in range(3):
                try:
                    row = c.execute(update, [int4(v + 1), int4(k), int4(v)], cl='ONE').rows[0]
                except cqlwire.CqlError as e:
                    unknown[k] += 1
                    failures.append(e.message)
                    break
                if row[0] == b'\1':
                    raised[k] += 1
                    break
                v = struct.unpack('>i', row[1])[0]

    threads = [threading.Thread(target=client, args=(i,)) for i in range(6)]
    for t in threads:
        t.start()
    cluster.start(third)
    clusters.eventually(lambda: len(cluster.peers_of(first)) == 2, 60)
    nodetool(second, 'decommission', '--force')
    clusters.eventually(lambda: len(cluster.peers_of(first)) == 1, 60)
    goes_on[0] = False
    for t in threads:
        t.join()
    for k in range(40):
        read = clusters.statement(f'SELECT v FROM ks.t WHERE k = {k}', 'SERIAL')
        v = session.execute(read).one().v
        assert raised[k] <= v <= raised[k] + unknown[k], (k, v, raised[k], unknown[k])
    print(f'{sum(raised)} raised, {len(failures)} failed: {failures[:3]}')
    assert sum(raised) > 100 and len(failures) < 10


def test_replicas_that_were_down_get_what_was_decided(make_cluster):
    """By hints: also a read at ONE there sees it."""
    cluster = make(make_cluster)
    down = cluster.nodes[2]
    cluster.kill(down)
    session = cluster.session(cluster.nodes[0])
    clusters.eventually(lambda: session.execute(
        clusters.statement('UPDATE ks.t SET n = 7 WHERE k = 1 IF n = 0', 'ONE')).was_applied)
    cluster.start(down)
    c = cluster.wire(down)
    clusters.eventually(
        lambda: c.query('SELECT n FROM ks.t WHERE k = 1', cl='ONE').rows == [[int4(7)]])


def test_a_serial_read_of_replicas_that_stay_different(make_cluster):
    """Each failed condition leaves an open promise, and so does the read that closes it."""
    cluster = make_cluster({'dc1': 2}, 'hinted_handoff_enabled=false', 'auto_repair.enabled=false')
    first, second = cluster.nodes
    cluster.keyspace(cluster.session(first), 'ks', dc1=2)
    c = cluster.wire(first)
    c.query("CREATE TABLE ks.t (k int, c int, PRIMARY KEY (k, c)) WITH read_repair = 'NONE'")
    insert = 'INSERT INTO ks.t (k, c) VALUES (1, 1) IF NOT EXISTS'
    c.query(insert, cl='ALL')
    cluster.kill(second)
    c.query('INSERT INTO ks.t (k, c) VALUES (1, 2)', cl='ONE')
    cluster.start(second)
    for node in cluster.nodes:  # one leads the partition, and the other forwards to it
        c = cluster.wire(node)
        clusters.eventually(lambda c=c: c.query(insert, cl='ALL').rows[0][0] == b'\0')
        assert c.query('SELECT c FROM ks.t WHERE k = 1', cl='SERIAL').rows == [[int4(1)], [int4(2)]]


def test_too_few_alive_is_told_before_anything_is_done(make_cluster):
    cluster = make(make_cluster)
    cluster.kill(*cluster.nodes[1:])
    cluster.sees(cluster.nodes[0], 'ks.t')
    c = cluster.wire(cluster.nodes[0])
    for text in ('UPDATE ks.t SET n = 7 WHERE k = 1 IF n = 0', 'SELECT n FROM ks.t WHERE k = 1'):
        try:
            c.query(text, cl='SERIAL' if text[0] == 'S' else 'ONE')
            raise AssertionError(text)
        except cqlwire.CqlError as e:
            assert (e.code, e.message) == (0x1000, 'Cannot achieve consistency level SERIAL')


@pytest.mark.slow
def test_a_retry_policy_is_told_that_it_was_a_conditional_update(make_cluster):
    """Two of three replicas are frozen, and nobody knows it yet: no majority answers in time.
    Policies do not try that again by themselves. Nothing of it is left behind."""
    cluster = make(make_cluster)
    told = []

    class Policy(FallthroughRetryPolicy):
        def on_write_timeout(self, query, consistency, write_type, *numbers, **more):
            told.append((consistency, write_type))
            return super().on_write_timeout(query, consistency, write_type, *numbers, **more)

    session = cluster.session(cluster.nodes[0], retry=Policy())
    update = 'UPDATE ks.t SET n = {} WHERE k = 1 IF n = {}'
    assert session.execute(update.format(1, 0)).was_applied
    cluster.pause(*cluster.nodes[1:])
    try:
        with pytest.raises(WriteTimeout) as e:
            session.execute(update.format(2, 1))
    finally:
        cluster.resume(*cluster.nodes[1:])
    assert e.value.write_type == WriteType.CAS
    assert e.value.required_responses == 2
    assert told == [(ConsistencyLevel.SERIAL, WriteType.CAS)]
    assert clusters.eventually(lambda: session.execute(update.format(3, 1))).was_applied


@pytest.mark.slow
def test_fewer_nodes_than_replicas_and_one_that_is_left(make_cluster):
    """All that there are decide; who is alone again goes on by the votes that there were."""
    cluster = make_cluster({'dc1': 2})
    first, second = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'wide', dc1=4)
    session.execute('CREATE TABLE wide.t (k int PRIMARY KEY, v int)')
    insert = clusters.statement('INSERT INTO wide.t (k, v) VALUES (1, 1) IF NOT EXISTS', 'ONE')
    assert session.execute(insert).was_applied
    assert not session.execute(insert).was_applied
    for level in 'SERIAL', 'LOCAL_SERIAL':
        read = clusters.statement('SELECT v FROM wide.t WHERE k = 1', level)
        assert session.execute(read).one() == (1,)
    session.execute('DROP KEYSPACE wide')

    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')

    def update(value, condition):
        for k in range(20):
            assert session.execute(
                f'UPDATE ks.t SET v = {value} WHERE k = {k} IF v = {condition}').was_applied

    update(1, 'null')
    nodetool(second, 'decommission', '--force')
    clusters.eventually(lambda: not cluster.peers_of(first), 60)
    update(2, 1)
    for k in range(20):
        read = clusters.statement(f'SELECT v FROM ks.t WHERE k = {k}', 'SERIAL')
        assert session.execute(read).one() == (2,)
    for text in 'SELECT * FROM ks.helenus_rounds', 'TRUNCATE ks.helenus_rounds':
        with pytest.raises(InvalidRequest, match='table helenus_rounds does not exist'):
            session.execute(text)
    nodetool(first, 'snapshot', '-t', 'all')
    snapshots = nodetool(first, 'listsnapshots')
    assert ' ks ' in snapshots and 'helenus_rounds' not in snapshots


def test_many_clients_on_one_partition(make_cluster):
    """64 clients through three nodes all want the same list: nobody is turned away."""
    cluster = make(make_cluster)
    failures, took = [], []
    together = threading.Barrier(64)

    def client(number):
        c = cluster.wire(cluster.nodes[number % 3])
        append = c.prepare('UPDATE ks.t SET l = l + ? WHERE k = 1 IF n = ?')
        together.wait()
        for i in range(5):
            began = time.monotonic()
            try:
                values = [int4(1) + int4(4) + int4(number * 100 + i), int4(0)]
                assert c.execute(append, values, cl='QUORUM').rows == [[b'\1']]
            except (cqlwire.CqlError, AssertionError) as e:
                failures.append(repr(e))
            took.append(time.monotonic() - began)

    threads = [threading.Thread(target=client, args=(i,)) for i in range(64)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    took.sort()
    print(f'median {took[160] * 1000:.0f} ms, slowest {took[-1] * 1000:.0f} ms')
    assert not failures, (len(failures), failures[:3])
    numbers = History.read(cluster.wire(cluster.nodes[0]), 'SERIAL')
    assert sorted(numbers) == [n * 100 + i for n in range(64) for i in range(5)]


@pytest.mark.long
def test_a_leader_that_stops_costs_little(make_cluster):
    """The node that leads for all is frozen, and later killed: others go on, and nothing that was
    acknowledged is lost or there twice."""
    cluster = make(make_cluster)
    first = nodetool(cluster.nodes[0], 'getendpoints', 'ks', 't', '1').split()[0]
    leader = next(n for n in cluster.nodes if first in str(n))
    others = [n for n in cluster.nodes if n != leader]
    history = History(cluster, 12)
    cluster.nodes, whole = others, cluster.nodes
    began = time.monotonic()
    broken = {}

    def disturb():
        if not broken:
            time.sleep(1)
            cluster.pause(leader)
            broken['paused'] = time.monotonic()
        elif 'killed' not in broken and time.monotonic() > broken['paused'] + 4:
            cluster.resume(leader)
            time.sleep(1.5)
            cluster.kill(leader)
            broken['killed'] = time.monotonic()
        time.sleep(0.05)

    history.run(16, disturb)
    cluster.nodes = whole
    history.check(History.read(cluster.wire(others[0]), 'SERIAL'))
    ended = sorted(e for _, _, _, e in history.applied)
    gap = max(b - a for a, b in zip(ended, ended[1:]))
    print(f'{len(ended)} applied, {len(history.unknown)} unknown; the longest time without any: '
          f'{gap * 1000:.0f} ms, of {time.monotonic() - began:.0f} s')
    assert gap < 3


@pytest.mark.slow
def test_the_first_update_after_the_leader_froze_is_served(make_cluster):
    cluster = make(make_cluster)
    first = nodetool(cluster.nodes[0], 'getendpoints', 'ks', 't', '1').split()[0]
    leader = next(n for n in cluster.nodes if first in str(n))
    others = [cluster.wire(n) for n in cluster.nodes if n != leader]
    History(cluster, 1).run(16, lambda: time.sleep(0.05))  # the partition is contended now
    time.sleep(0.1)  # for so long the leader has not answered
    cluster.pause(leader)

    def update(c):
        return c.query('UPDATE ks.t SET n = 0 WHERE k = 1 IF EXISTS', cl='QUORUM').rows[0][0]

    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert list(pool.map(update, others)) == [b'\1', b'\1']
    print(f'served after {time.monotonic() - began:.2f} s')
    cluster.resume(leader)


@pytest.mark.parametrize('nodes', [1, 3])
@pytest.mark.slow
def test_a_serial_read_shows_one_moment(make_cluster, nodes):
    """A partition of more rows than one answer of a replica has, whose first and last row always
    change together: also where a page or an aggregate needs all of them."""
    cluster = make_cluster({'dc1': nodes})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=nodes)
    session.execute('CREATE TABLE ks.w (k int, c int, v int, x text, PRIMARY KEY (k, c))')
    c = cluster.wire(cluster.nodes[0])
    rows, last = 4998, 4997
    insert = c.prepare('INSERT INTO ks.w (k, c, v, x) VALUES (1, ?, ?, ?)')
    for first in range(0, rows, 200):
        c.batch([(insert, [int4(i), int4(0) if i in (0, last) else None, b'x' * 120])
                 for i in range(first, min(first + 200, rows))], kind=1, cl='ALL')
    goes_on, written = [True], [0]

    def write():
        c = cluster.wire(cluster.nodes[-1])
        n = 0
        while goes_on[0]:
            batch = 'BEGIN BATCH ' + ''.join(
                f'UPDATE ks.w SET v = {n + 1} WHERE k = 1 AND c = {i} IF v = {n}; '
                for i in (0, last)) + 'APPLY BATCH'
            assert c.query(batch, cl='QUORUM').rows == [[b'\1']]
            n += 1
            written[0] = n

    writer = threading.Thread(target=write)
    writer.start()
    seen = set()
    try:
        for _ in range(25):
            all_rows = c.query('SELECT v FROM ks.w WHERE k = 1', cl='SERIAL').rows
            assert len(all_rows) == rows
            assert all_rows[0] == all_rows[-1]
            seen.add(all_rows[0][0])
            low, high, count = c.query(
                'SELECT min(v), max(v), count(*) FROM ks.w WHERE k = 1', cl='SERIAL').rows[0]
            assert low == high and count == struct.pack('>q', rows)
            page = c.query('SELECT v FROM ks.w WHERE k = 1', cl='SERIAL', page_size=rows).rows
            assert len(page) == rows and page[0] == page[-1]
    finally:
        goes_on[0] = False
        writer.join()
    print(f'{written[0]} updates, {len(seen)} of them seen')
    assert len(seen) > 3


def test_the_first_updates_of_a_keyspace(make_cluster):
    """They begin the votes, while others read already: no read shows half of an update, or less
    than was acknowledged or seen before it."""
    cluster = make_cluster({'dc1': 3})
    session = cluster.session(cluster.nodes[0])
    updates = 5
    seen = set()

    def read(keyspace, node, known):
        """Many at a time, so that some are under way when the votes begin."""
        c = cluster.wire(node)
        body = (cqlwire.long_string(f'SELECT v FROM {keyspace}.t WHERE k = 1')
                + c.params('SERIAL'))
        while known[0] < updates:
            least = []
            for stream in range(16):
                least.append(known[0])
                c.send(cqlwire.OP['QUERY'], body, stream)
            for _ in least:
                _, _, stream, opcode, answer = c.receive()
                assert opcode == cqlwire.OP['RESULT']
                first, second = c.result(cqlwire.Reader(answer), None).rows
                assert first == second
                n = struct.unpack('>i', first[0])[0]
                assert n >= least[stream]
                known[0] = max(known[0], n)
                seen.add(n)

    for i in range(6):
        cluster.keyspace(session, f'ks{i}', dc1=3)
        session.execute(f'CREATE TABLE ks{i}.t (k int, c int, v int, PRIMARY KEY (k, c))')
        for ck in 0, 1:
            session.execute(clusters.statement(
                f'INSERT INTO ks{i}.t (k, c, v) VALUES (1, {ck}, 0)', 'ALL'))
        known = [0]
        c = cluster.wire(cluster.nodes[i % 3])
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            readers = [pool.submit(read, f'ks{i}', node, known) for node in cluster.nodes]
            try:
                for n in range(updates):
                    both = ''.join(f'UPDATE ks{i}.t SET v = {n + 1} WHERE k = 1 AND c = {ck} '
                                   f'IF v = {n}; ' for ck in (0, 1))
                    answer = c.query(f'BEGIN BATCH {both}APPLY BATCH', cl='ONE')
                    assert answer.rows == [[b'\1']]
                    known[0] = max(known[0], n + 1)
            finally:
                known[0] = updates
            for reader in readers:
                reader.result()
    assert seen >= {0, 1, 2}


@pytest.mark.slow
def test_deletions_outlast_what_is_written_again(make_cluster):
    """Who has started anew does not know whether it has written the last decision, and writes it
    again: the row was deleted meanwhile, in a table that forgets deletions at once."""
    cluster = make(make_cluster)
    session = cluster.session(cluster.nodes[0])
    session.execute("ALTER TABLE ks.t WITH gc_grace_seconds = 0 AND "
                    "tombstone_gc = {'mode': 'immediate'}")
    session.execute(clusters.statement('DELETE FROM ks.t WHERE k = 1', 'ALL'))
    time.sleep(1.1)  # deletions have whole seconds
    for node in cluster.nodes:
        nodetool(node, 'flush', 'ks', 't')
        nodetool(node, 'compact', 'ks', 't')
    cluster.kill()
    cluster.start()
    c = cluster.wire(cluster.nodes[0])
    for level in 'SERIAL', 'ALL':
        assert clusters.eventually(
            lambda level=level: [c.query('SELECT * FROM ks.t WHERE k = 1', cl=level).rows]) == [[]]


def votes_bytes(node):
    """What the votes on updates take on the node's disk."""
    nodetool(node, 'flush')
    return total(metrics(node, 7199), 'helenus_table_bytes', keyspace='ks', table='helenus_rounds')


@pytest.mark.long
def test_nothing_is_kept_of_keys_that_never_were(make_cluster):
    """However often they are looked for, and also when the nodes have begun anew."""
    cluster = make(make_cluster)
    before = [votes_bytes(node) for node in cluster.nodes]
    keys = range(1000, 2000)

    def ask(node, text, some, level):
        session = cluster.session(node)
        statement = session.prepare(text)
        statement.consistency_level = getattr(ConsistencyLevel, level)
        values = [(k, ) for k in some]
        for answer in execute_concurrent_with_args(session, statement, values):
            assert not answer.result_or_exc.was_applied if 'IF' in text else \
                not answer.result_or_exc.one()

    for _ in range(2):
        ask(cluster.nodes[0], 'SELECT n FROM ks.t WHERE k = ?', keys, 'SERIAL')
        ask(cluster.nodes[1], 'DELETE FROM ks.t WHERE k = ? IF EXISTS', keys[::4], 'QUORUM')
        ask(cluster.nodes[2], 'SELECT n FROM ks.t WHERE k = ?', keys, 'SERIAL')
        # Some may be there, where a replica took long. The votes on a key take 190 bytes.
        after = [votes_bytes(node) for node in cluster.nodes]
        assert all(a - b < 100 * len(keys) for a, b in zip(after, before, strict=True)), after
        cluster.kill()
        cluster.start()


@pytest.mark.long
def test_large_updates_reach_a_replica_that_missed_one(make_cluster):
    """It gets two at once, each nearly as large as a write may be half, of a partition with a long
    key."""
    cluster = make(make_cluster, 3, 'cas_contention_timeout=20s', 'write_request_timeout=20s')
    first, second, third = cluster.nodes
    session = cluster.session(first)
    session.execute('CREATE TABLE ks.large (k text PRIMARY KEY, n int, v blob)')
    key, value = b'k' * 60000, 8 * 1024 * 1024 - 70000

    def update(n):
        c = cluster.wire(first)
        text = 'UPDATE ks.large SET n = ?, v = ? WHERE k = ? IF n = ?'
        values = [int4(n), bytes([n]) * value, key, int4(n - 1) if n > 1 else None]
        rows = c.execute(c.prepare(text), values, cl='ONE').rows
        return rows == [[b'\1']] or rows[0][1] == int4(n)

    cluster.kill(third)
    clusters.eventually(lambda: update(1), 30)
    cluster.kill(second)
    cluster.start(third)
    clusters.eventually(lambda: update(2), 30)
    cluster.start(second)
    c = cluster.wire(third)
    read = c.prepare('SELECT n, v FROM ks.large WHERE k = ?')
    assert clusters.eventually(lambda: c.execute(read, [key], cl='SERIAL').rows) == [
        [int4(2), b'\2' * value]]


@pytest.mark.slow
def test_a_disk_is_lost_of_two_replicas(make_cluster):
    """The votes of the other one are enough for a node that takes the dead one's place, and nothing
    that was decided is lost."""
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8')
    first, _, dead = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'ks', dc1=2)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')

    def update(value, condition):
        for k in range(40):
            text = f'UPDATE ks.t SET v = {value} WHERE k = {k} IF v = {condition}'
            assert clusters.eventually(lambda text=text: session.execute(text)).one().applied

    update(1, 'null')
    cluster.kill(dead)
    clusters.eventually(lambda: f'DN {dead}' in ' '.join(nodetool(first, 'status').split()))
    replace(cluster, dead, dead)
    update(2, 1)
    for k in range(40):
        read = clusters.statement(f'SELECT v FROM ks.t WHERE k = {k}', 'SERIAL')
        assert session.execute(read).one() == (2,)


@pytest.mark.parametrize('nodes', [1, 3])
@pytest.mark.slow
def test_serial_reads_give_what_others_do(make_cluster, nodes):
    """Whatever is selected, and in pages of any size."""
    cluster = make_cluster({'dc1': nodes})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=nodes)
    session.execute('CREATE TABLE ks.r (k int, c int, d int, s int static, v int, '
                    'PRIMARY KEY (k, c, d))')
    session.execute('INSERT INTO ks.r (k, s) VALUES (2, 7) IF NOT EXISTS')
    session.execute('INSERT INTO ks.r (k, s) VALUES (1, 8)')
    insert = session.prepare('INSERT INTO ks.r (k, c, d, v) VALUES (1, ?, ?, ?)')
    for i in range(120):
        session.execute(insert, (i // 10, i % 10, i))
    session.execute('DELETE FROM ks.r WHERE k = 1 AND c = 3')
    session.execute('DELETE FROM ks.r WHERE k = 1 AND c = 0 AND d < 5')
    for text in ('SELECT * FROM ks.r WHERE k = 1', 'SELECT * FROM ks.r WHERE k = 2',
                 'SELECT * FROM ks.r WHERE k = 3', 'SELECT DISTINCT k, s FROM ks.r WHERE k = 1',
                 'SELECT s FROM ks.r WHERE k = 2', 'SELECT count(*) FROM ks.r WHERE k = 1',
                 'SELECT v FROM ks.r WHERE k = 1 ORDER BY c DESC, d DESC LIMIT 33',
                 'SELECT c, max(v) FROM ks.r WHERE k = 1 GROUP BY c',
                 'SELECT v FROM ks.r WHERE k = 1 PER PARTITION LIMIT 9',
                 'SELECT v FROM ks.r WHERE k = 1 AND c IN (2, 5, 7) AND d > 4',
                 'SELECT v FROM ks.r WHERE k = 1 AND v > 40 ALLOW FILTERING',
                 'SELECT v FROM ks.r WHERE k = 1 AND v > 400 ALLOW FILTERING'):
        expected = list(session.execute(clusters.statement(text, 'ALL')))
        for size in (None, 1, 7, 40, 5000):
            statement = clusters.statement(text, 'SERIAL')
            statement.fetch_size = size
            assert list(session.execute(statement)) == expected, (text, size)
