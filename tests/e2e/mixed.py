"""A load that uses many features at once, each in a thread and a table of its own in `ks`.

A request may fail while a node is down. Each workload therefore knows two bounds, what was
acknowledged and what was tried, and every read at QUORUM must lie between them."""

import collections
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from cassandra import CoordinationFailure, OperationTimedOut, Timeout, Unavailable
from cassandra.cluster import NoHostAvailable
from cassandra.connection import ConnectionException
from cassandra.protocol import IsBootstrappingErrorMessage, OverloadedErrorMessage

import clusters

TRANSIENT = (ConnectionException, CoordinationFailure, IsBootstrappingErrorMessage, NoHostAvailable,
             OperationTimedOut, OverloadedErrorMessage, Timeout, Unavailable)
CAS_WRITE_UNKNOWN = 0x1700  # protocol 5's form of a CAS timeout; the driver has no class for it
PAUSE_S = 0.01  # between two steps of a workload: it limits the load


class Workload:
    """Has SCHEMA, write(), and check(), which reads and asserts."""
    SETTINGS = ()

    def __init__(self, session):
        self.session, self.steps, self.failures = session, 0, collections.Counter()

    def ask(self, text, level='QUORUM'):
        return self.session.execute(clusters.statement(text, level))

    def check_at_the_end(self):
        self.check()


class Count(Workload):
    """A number that add() raises by one and read() returns."""
    acknowledged = tried = 0

    def write(self):
        self.tried += 1
        self.acknowledged += self.add()

    def check(self):
        assert self.acknowledged <= (n := self.read()) <= self.tried, \
            f'{n} is read, {self.acknowledged} were acknowledged, {self.tried} tried'


class Counters(Count):
    SCHEMA = ('CREATE TABLE ks.counts (k int PRIMARY KEY, n counter)',)

    def add(self):
        self.ask('UPDATE ks.counts SET n = n + 1 WHERE k = 0')
        return 1

    def read(self):
        return sum(row.n for row in self.ask('SELECT n FROM ks.counts WHERE k = 0'))


class Conditions(Count):
    SCHEMA = ('CREATE TABLE ks.locks (k int PRIMARY KEY, n int)',)

    def add(self):
        n = self.read()
        update = f'UPDATE ks.locks SET n = {n + 1} WHERE k = 0 IF n = {n or "null"}'
        return self.ask(update).was_applied

    def read(self):
        return sum(row.n for row in self.ask('SELECT n FROM ks.locks WHERE k = 0', 'SERIAL'))


class Transactions(Count):
    """Moves 1 from one account to another."""
    SCHEMA = ("CREATE TABLE ks.accounts (k int PRIMARY KEY, n int) WITH "
              "transactional_mode = 'full' AND cdc = {'enabled': true}",
              'INSERT INTO ks.accounts (k, n) VALUES (0, 0)',
              'INSERT INTO ks.accounts (k, n) VALUES (1, 0)')

    def add(self):
        self.ask('BEGIN TRANSACTION UPDATE ks.accounts SET n += 1 WHERE k = 0; '
                 'UPDATE ks.accounts SET n -= 1 WHERE k = 1; COMMIT TRANSACTION')
        return 1

    def read(self):
        to, out_of = self.ask(
            'BEGIN TRANSACTION LET a = (SELECT n FROM ks.accounts WHERE k = 0); '
            'LET b = (SELECT n FROM ks.accounts WHERE k = 1); SELECT a.n, b.n; '
            'COMMIT TRANSACTION').one()
        assert to + out_of == 0, f'half a transaction is read: {to} and {out_of}'
        return to


class Keys(Workload):
    """The keys 0, 1, … that add(k) writes and read() returns."""

    def __init__(self, session):
        super().__init__(session)
        self.acknowledged, self.tried = set(), 0

    def write(self):
        self.tried += 1
        self.add(self.tried - 1)
        self.acknowledged.add(self.tried - 1)

    def check(self):
        found = set(self.read())
        assert self.acknowledged <= found, f'missing: {sorted(self.acknowledged - found)}'
        assert found <= set(range(self.tried)), f'never written: {max(found)}'


class Indexes(Keys):
    SCHEMA = ('CREATE TABLE ks.indexed (k int PRIMARY KEY, v int, w int)',
              'CREATE INDEX ON ks.indexed (v)', "CREATE INDEX ON ks.indexed (w) USING 'sai'")

    def add(self, k):
        self.ask(f'INSERT INTO ks.indexed (k, v, w) VALUES ({k}, {k % 2}, {k % 2})')

    def read(self):
        return [row.k for where in ('v = 0', 'w = 1')
                for row in self.ask(f'SELECT k FROM ks.indexed WHERE {where}')]


class Views(Keys):
    SETTINGS = ('materialized_views_enabled=true',)
    SCHEMA = ('CREATE TABLE ks.viewed (k int PRIMARY KEY, v int)',
              'CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.viewed '
              'WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)')
    table = 'viewed'

    def add(self, k):
        self.ask(f'INSERT INTO ks.viewed (k, v) VALUES ({k}, {k % 7})')

    def read(self):
        return [row.k for row in self.ask(f'SELECT k FROM ks.{self.table}')]

    def check_at_the_end(self):
        """A view may lag behind its table."""
        self.table = 'by_v'
        clusters.eventually(lambda: self.check() is None, 120, 'the view being whole', pause_s=0.2)


class Siblings(Keys):
    """Two writes that know nothing of each other are both kept."""
    SCHEMA = ("CREATE TABLE ks.carts (k int PRIMARY KEY, item text) WITH siblings = 'item'",)

    def add(self, k):
        for item in 'ab':
            self.ask(f"INSERT INTO ks.carts (k, item) VALUES ({k}, '{item}') USING CONTEXT null")

    def read(self):
        return [k for k, items in self.ask('SELECT k, siblings(item) FROM ks.carts')
                if set(items) == {'a', 'b'}]


class LargeRows(Keys):
    """Every tenth row is larger than a page."""
    SCHEMA = ('CREATE TABLE ks.large (k int PRIMARY KEY, v blob)',)

    def add(self, k):
        self.ask(f'INSERT INTO ks.large (k, v) VALUES ({k}, 0x{self.value(k).hex()})')

    def read(self):
        return [k for k, v in self.ask('SELECT k, v FROM ks.large') if v == self.value(k)]

    @staticmethod
    def value(k):
        return random.Random(k).randbytes(100 if k % 10 else 20_000)


class ChangeLogs(Keys):
    SCHEMA = ("CREATE TABLE ks.logged (k int PRIMARY KEY, v int) WITH cdc = {'enabled': true}",)

    def add(self, k):
        self.ask(f'INSERT INTO ks.logged (k, v) VALUES ({k}, {k})')

    def read(self):
        return [k for k, v in self.ask('SELECT k, v FROM ks.logged_scylla_cdc_log') if v == k]


class SortedRuns(Workload):
    """Overwrites a few rows of a table that is large enough for its flushes to make sorted runs."""
    SETTINGS = ('sorted_runs_from_size=0MiB',)
    SCHEMA = ('CREATE TABLE ks.sparse (k int PRIMARY KEY, n int, padding blob)',)
    ROWS, PADDING_BYTES = 400, 10_000

    def __init__(self, session):
        super().__init__(session)
        self.rng = random.Random(1)
        self.acknowledged, self.tried = [0] * self.ROWS, [0] * self.ROWS
        inserts = (f'INSERT INTO ks.sparse (k, n, padding) VALUES ({k}, 0, '
                   f'0x{self.rng.randbytes(self.PADDING_BYTES).hex()})' for k in range(self.ROWS))
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self.ask, inserts))

    def write(self):
        k = self.rng.randrange(self.ROWS)
        self.tried[k] += 1
        self.ask(f'UPDATE ks.sparse SET n = {self.tried[k]} WHERE k = {k}')
        self.acknowledged[k] = self.tried[k]

    def check(self):
        scan = clusters.statement('SELECT k, n FROM ks.sparse', 'QUORUM', fetch_size=200)
        found = dict(self.session.execute(scan).all())
        for k, (least, most) in enumerate(zip(self.acknowledged, self.tried, strict=True)):
            assert least <= found[k] <= most, f'row {k} has {found[k]}, not {least} to {most}'


ALL = (LargeRows, Counters, Conditions, Indexes, Views, Siblings, Transactions, ChangeLogs,
       SortedRuns)


def settings(kinds):
    """What the nodes need for these workloads."""
    return [setting for kind in kinds for setting in kind.SETTINGS]


class Mixed:
    """Runs workloads until the end of the `with`. The session must not retry."""

    def __init__(self, cluster, session, kinds):
        for kind in kinds:
            for text in kind.SCHEMA:
                session.execute(clusters.statement(text, 'QUORUM'))
                cluster.agree()
        self.workloads = [kind(session) for kind in kinds]
        self.stop, self.wrong = threading.Event(), []
        self.threads = [threading.Thread(target=self.work, args=(w,), daemon=True)
                        for w in self.workloads]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join(120)
            assert not thread.is_alive(), 'a request has no end'
        for w in self.workloads:
            print(f'{type(w).__name__}: {w.steps} steps; failures: {dict(w.failures)}')

    def work(self, workload):
        while not self.stop.wait(PAUSE_S):
            try:
                workload.write()
                if workload.steps % 10 == 0:
                    workload.check()
                workload.steps += 1
            except Exception as e:
                if not isinstance(e, TRANSIENT) and getattr(e, 'code', None) != CAS_WRITE_UNKNOWN:
                    self.wrong.append(f'{type(workload).__name__}: {e!r}')
                    return
                workload.failures[type(e).__name__] += 1

    def progress(self):
        """Waits until each workload has written ten more times, and so has read too."""
        limit_s = max(120, SortedRuns.ROWS // 10)  # its scans grow with the number of loops
        for workload, goal in [(w, w.steps + 10) for w in self.workloads]:
            clusters.eventually(lambda w=workload, goal=goal: w.steps >= goal or self.wrong,
                                limit_s, f'{type(workload).__name__} going on')
        assert not self.wrong, self.wrong

    def check(self, session):
        """Everything once more through this session, when the load has ended."""
        assert not self.wrong, self.wrong
        for workload in self.workloads:
            workload.session = session
            workload.check_at_the_end()
