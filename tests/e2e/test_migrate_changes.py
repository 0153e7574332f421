"""The rule of tools/migrate/decide.h, on running clusters that both take writes: no run leaves a
value that neither cluster had or undoes a client's write, and what is not copied is listed."""

import itertools
import random
import re
import shutil

import pytest

import clusters
from sstables.importing import ONE, numbers, run

# For each type of the column v, the assignments that change it. N stands for a new number.
CHANGES = {
    'int': ['v = N'],
    'int static': ['v = N'],
    'frozen<list<int>>': ['v = [N]'],
    'set<int>': ['v = {0, N}', 'v = {N}', 'v = v + {N}', 'v = v - {0}'],
    'map<int, int>': ['v = {0: N, N: 1}', 'v[0] = N', 'v[N] = 1', 'v = v - {0}'],
    'list<int>': ['v = [0, N]', 'v = v + [N]', 'v = [N] + v', 'v = v - [0]'],
    'list<int> static': ['v = [0, N]', 'v = v + [N]', 'v = v - [0]'],
    'point': ['v = {x: N, y: N}', 'v = {y: N}', 'v.x = N', 'v.x = null'],
    'counter': ['v = v + N', 'v = v + 1'],
}


class Table:
    """A table on both clusters, and a model of which side has changed which row."""

    def __init__(self, name, kind, sides, numbering):
        self.name, self.kind, self.sides, self.numbering = name, kind, sides, numbering
        sides[0].query(f'CREATE TABLE {name} (k int, c int, v {kind}, PRIMARY KEY (k, c))')
        where = 'WHERE k = ?' + ' AND c = 0' * ('static' not in kind)
        self.writes = [*(f'UPDATE {name} SET {change} {where}' for change in CHANGES[kind]),
                       f'DELETE v FROM {name} {where}', f'DELETE FROM {name} WHERE k = ?', None]
        # Every pair of writes, in both orders, to a row that was copied and to a new one.
        self.cases = list(itertools.product(self.writes, self.writes, (0, 1), (True, False)))
        # By key: the value after the first run, the one that was copied last, who wrote last.
        self.initial, self.copied, self.last = {}, {}, {}
        # The keys that were written at the source and at the target; those that get no more writes.
        self.written, self.touched, self.dead = set(), set(), set()
        for k, (*_, exists) in enumerate(self.cases):
            if exists:
                self.write(0, k, self.writes[0])

    def values(self, side, where=''):
        rows = self.sides[side].query(f'SELECT k, v FROM {self.name} {where}').rows
        return {int.from_bytes(k, 'big'): v for k, v in rows if v is not None}

    def write(self, side, k, statement):
        if statement is None or (side, k) in self.dead:
            return
        if side and not re.search(r'\bN\b|\+ 1', statement):
            # A deletion of what is not there cannot be seen through CQL.
            if k in self.touched or self.initial.get(k, 0) != self.copied.get(k):
                return
        if self.kind == 'counter' and 'DELETE' in statement:
            self.dead.add((side, k))  # Cassandra cannot use such a counter again
        text = re.sub(r'\bN\b', str(next(self.numbering)), statement)
        self.sides[side].query(text.replace('?', str(k)))
        self.last[k] = side
        if side:
            self.touched.add(k)
        else:
            self.written.add(k)

    def check(self, before, said):
        source, after = self.values(0), self.values(1)
        listed = set(map(int, re.findall(rf'^{self.name} k = (\d+)', said, re.M)))
        for k, case in enumerate(self.cases):
            theirs, ours, now = source.get(k), before.get(k), after.get(k)
            why = self.kind, k, case
            if k in listed:
                assert now == ours and (k in self.touched or theirs is None), why
                assert k in self.written, why
                if theirs is None and ours is None:
                    self.dead |= {(0, k), (1, k)}
            elif k not in self.touched:
                assert now == theirs, why
                self.copied[k] = theirs
            elif theirs == ours and (self.kind != 'counter' or ours is None):
                assert now == ours, why
                self.copied[k] = theirs
                self.touched.remove(k)
                self.dead |= {(0, k), (1, k)}
            elif theirs == self.copied.get(k):
                assert now == ours, why
            else:
                assert len(CHANGES[self.kind]) == 1 and theirs and ours, why
                assert now == (theirs, ours)[self.last[k]], why
                if now == theirs:
                    self.copied[k] = theirs
                    self.touched.remove(k)


def check_every_pair_of_writes(source, target, copy):
    """copy(*options, status) runs helenus-migrate and returns its output."""
    source.query(f'CREATE KEYSPACE pairs WITH replication = {ONE}')
    source.query('CREATE TYPE pairs.point (x int, y int)')
    r, numbering = random.Random(1), itertools.count(2)
    tables = [Table(f'pairs.t{i}', kind, (source, target), numbering)
              for i, kind in enumerate(CHANGES)]
    copy(status=0)
    copy('--mirror', status=0)
    for t in tables:
        t.initial, t.copied, t.written = t.values(0), t.values(0), set()
    for turn in range(4):  # the cases, nothing, and twice a random write
        for t in tables:
            for k, (*writes, first, _) in enumerate(t.cases):
                if turn == 0:
                    for side in first, 1 - first:
                        t.write(side, k, writes[side])
                elif turn > 1:
                    t.write(r.randrange(2), k, r.choice(t.writes))
        before = [t.values(1) for t in tables]
        said = copy(status=1)
        for t, values in zip(tables, before, strict=True):
            t.check(values, said)


@pytest.fixture
def moving(make_node, tmp_path, monkeypatch):
    """Connections to the source and the target, and a function that copies."""
    monkeypatch.setenv('XDG_STATE_HOME', str(tmp_path / 'state'))
    old, new = (make_node('--commitlog-sync', 'periodic').start() for _ in range(2))

    def copy(*words, status=0, source=f'{old.host}:{old.port}', repeat=1):
        return run('helenus-migrate', '--latency', 60000, '--allow-changed-expiry', *words,
                   ','.join([source] * repeat), f'{new.host}:{new.port}', status=status)

    source = old.connect()
    source.query(f'CREATE KEYSPACE ks WITH replication = {ONE}')
    return source, new.connect(), copy


@pytest.mark.slow
def test_every_pair_of_writes(moving):
    check_every_pair_of_writes(*moving)


@pytest.mark.sanitized
def test_the_state_belongs_to_the_clusters(moving, make_node, tmp_path):
    source, target, copy = moving
    source.query('CREATE TABLE ks.n (k int PRIMARY KEY, v counter)')
    count = 'UPDATE ks.n SET v = v + 5 WHERE k IN ({})'.format
    source.query(count('1, 2'))
    copy()
    target.query('DELETE FROM ks.n WHERE k = 2')
    source.query(count(1))
    copy(repeat=2)  # another spelling of the source
    assert numbers(target, 'SELECT v FROM ks.n') == [10]

    [baseline] = tmp_path.glob('state/helenus/*.baseline')
    other = make_node().start()
    other.connect().query(f'CREATE KEYSPACE ks WITH replication = {ONE}')
    assert 'from another cluster' in copy('--state', baseline.with_suffix(''), status=1,
                                          source=f'{other.host}:{other.port}')
    next(baseline.glob('*/[0-9]*')).write_bytes(b'\0\0\0\1 damaged')
    assert 'is damaged; delete its directory' in copy(status=1)
    shutil.rmtree(baseline)
    source.query(count(1))
    for words in (), (), ('--state', tmp_path / 'lost'):
        said = copy(*words, status=1)
        assert 'ks.n k = 1: v ' in said and 'ks.n k = 2: v ' in said
        assert numbers(target, 'SELECT v FROM ks.n') == [10]
    source.query('DELETE FROM ks.n WHERE k = 1')
    copy('--mirror')
    source.query(count(3))
    copy()
    copy('--verify')


def test_copies_that_have_no_effect_are_listed(moving):
    source, target, copy = moving
    source.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    for k in 1, 2:
        source.query(f'INSERT INTO ks.t (k, v) VALUES ({k}, 0)')
    copy()
    target.query('DELETE FROM ks.t WHERE k = 1')
    assert copy('--mirror', status=1).count('ks.t k = ') == 1
    target.query('TRUNCATE ks.t')
    assert copy(status=1).count('ks.t k = ') == 2
    copy('--mirror')
    copy('--verify')


@pytest.mark.slow
def test_expiry_is_not_a_change(moving):
    source, target, copy = moving
    source.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int, l list<int>)')
    insert = 'INSERT INTO ks.t (k, v, l) VALUES ({}, 1, [1]) USING TTL {}'.format
    source.query(insert(1, 2))
    source.query(insert(2, 1000))
    copy()
    clusters.eventually(lambda: numbers(target, 'SELECT k FROM ks.t') == [2])
    for k in 1, 2:
        source.query(insert(k, 0))
    copy()
    query = 'SELECT k, v, l, ttl(l) FROM ks.t'
    assert target.query(query).rows == source.query(query).rows
