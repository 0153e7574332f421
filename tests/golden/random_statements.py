#!/usr/bin/env python3
"""Runs random statements on a real Cassandra and on Helenus, compares each response and the data
after each write, and shrinks each kind of difference to a small .cql file.

See README.md beside this file.
"""

import argparse
import collections
import difflib
import itertools
import pathlib
import random
import re
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).parent))
import intended  # noqa: E402
from cqlwire import CqlError  # noqa: E402
from random_cql import Generator  # noqa: E402
from random_cql6 import Generator6  # noqa: E402
from run import Runner, Statement, comparable  # noqa: E402

WORDS = re.compile(r'\b[A-Z]{2,}\b|\b[a-z_A-Z0-9]+(?=\()')
ERROR = re.compile(r'^(?:error|broken).*', re.M)
REFUSAL = re.compile(r'error (Invalid|SyntaxError|FunctionFailure|ConfigError|ProtocolError)')
ROUND = 600         # statements on one schema
DIFF_LINES = 30     # lines of a difference that its file shows
SHRINK_TRIES = 60

# `shown_by` is the statement whose responses differ: the statement itself, or a read after it.
Difference = collections.namedtuple('Difference', 'kind shown_by answers')


def error_of(answer):
    found = ERROR.search(answer)
    return found[0] if found else ''


def template(text):
    """The text without its values and the names of its columns."""
    text = re.sub(r"'[^']*'|\"[^\"]*\"|\(.*\)|<.*>|0x[0-9a-f]+|-?\d+(\.\d+)?", '#', text)
    return re.sub(r'\b[pcsvtuknrf]#x?', '@', text)[:90]


def tables_of(statement):
    return set(re.findall(r'\bt\d+', statement.text))


def is_read(statement):
    return not statement.text.startswith(('INSERT', 'UPDATE', 'DELETE', 'BEGIN', 'ALTER', 'TRUNC'))


def text_of(statements):
    return ''.join(''.join(f'--@ {name} {value}'.rstrip() + '\n' for name, value in s.directives)
                   + s.text + ';\n' for s in statements)


def with_values(statements):
    return text_of(Statement(getattr(s, 'with_values', s.text), s.directives, 0)
                   for s in statements)


class ReferenceFailed(Exception):
    """Cassandra can no longer read a table, so the round cannot go on."""


class Comparison:
    """Compares Cassandra at `reference` with the Helenus nodes at `hosts`, which take turns as the
    coordinator. Addresses are (host, port)."""

    def __init__(self, reference, hosts, out, messages=False):
        self.reference, self.hosts, self.out, self.messages = reference, hosts, out, messages
        self.counts = collections.Counter()
        self.excused = collections.Counter()    # by the name of the intended difference
        self.found = collections.Counter()      # by kind
        self.runners, self.schema, self.writes = [], [], []
        self.generator = self.seed = self.version = None

    def run(self, seed, statements, first_round=0):
        self.out.mkdir(parents=True, exist_ok=True)
        for number in itertools.count(first_round):
            if self.counts['statements'] >= statements:
                return
            self.begin_round(seed, number)
            try:
                for _ in range(ROUND):
                    self.step(self.generator.statement())
            except ReferenceFailed:
                self.counts['abandoned rounds'] += 1
            self.end_round()

    def end_round(self):
        # Cassandra does not drop transactional tables with their keyspace, and dropping them hangs
        # once a transaction has failed while it was applied.
        is_stuck = self.counts['abandoned rounds'] > 0
        for r in self.runners[is_stuck:]:
            for t in self.generator.tables:
                if t.transactional:
                    r.run(Statement(f'DROP TABLE {t.name}', [], 0))
            r.run(Statement(f'DROP KEYSPACE {r.keyspace}', [], 0))
        for r in self.runners:
            r.connection.close()

    def summary(self):
        return (f'{dict(self.counts)}; intended differences: {dict(self.excused)}; '
                f'{self.found.total()} other differences of {len(self.found)} kinds')

    def begin_round(self, seed, number):
        self.seed, keyspace = f'{seed}.{number}', f'random_{seed}_{number}'
        self.runners = [Runner(*address, 5, keyspace)
                        for address in (self.reference, self.hosts[number % len(self.hosts)])]
        factor = min(len(self.hosts), (3, 3, 2, 3, 1)[number % 5])
        # Without durable writes, Cassandra truncates a table without flushing it.
        for r, replicas, durable in zip(self.runners, (1, factor), (False, True)):
            r.open(False)
            r.connection.query(f'DROP KEYSPACE IF EXISTS {keyspace}')
            r.connection.query(
                f"CREATE KEYSPACE {keyspace} WITH replication = {{'class': 'SimpleStrategy', "
                f"'replication_factor': {replicas}}} AND durable_writes = {durable}")
            r.open(True)
        [[release]] = self.runners[0].connection.query(
            'SELECT release_version FROM system.local').rows
        self.version = int(release.split(b'.')[0])
        self.generator = (Generator6 if self.version >= 6 else Generator)(self.seed)
        self.schema, self.writes = [], []
        for s in self.generator.schema():
            self.step(s)
        self.wait_for_indexes()

    def wait_for_indexes(self):
        wanted = sum(s.text.startswith('CREATE INDEX') for s in self.schema)
        for r in self.runners:
            query = f'SELECT * FROM system."IndexInfo" WHERE table_name = \'{r.keyspace}\''
            deadline = time.monotonic() + 30
            while len(r.connection.query(query).rows) < wanted and time.monotonic() < deadline:
                time.sleep(0.02)

    def ask(self, statement):
        return [intended.normalized(comparable(r.run(statement)), self.version)
                for r in self.runners]

    def has_same_bytes(self, dump):
        """A quick check that spares rendering the rows."""
        mask = dump.get('mask', '').split()
        try:
            results = [r.connection.query(dump.text, cl='QUORUM', now_in_seconds=self.generator.now)
                       for r in self.runners]
        except (CqlError, OSError):
            return False
        theirs, ours = ([[v is None if c[2] in mask else v for c, v in zip(x.columns, row)]
                         for row in x.rows] for x in results)
        return theirs == ours

    def compare(self, s):
        """Runs a statement. Returns both responses, and a Difference or None."""
        answers = self.ask(s)
        errors = [error_of(a) for a in answers]
        words = ' '.join(sorted(set(WORDS.findall(s.text))))
        kind = ' / '.join(map(template, errors)) if any(errors) else words
        for t in self.generator.tables:
            if is_read(s) or t.name not in tables_of(s):
                continue
            for dump in self.generator.dumps(t):
                if not self.has_same_bytes(dump) and len(set(rows := self.ask(dump))) > 1:
                    if error_of(rows[0]):
                        raise ReferenceFailed
                    return answers, Difference(f'data after {kind}', dump, rows)
        both_refuse = errors[0] and REFUSAL.match(errors[1]) and not self.messages
        if answers[0] == answers[1] or both_refuse:
            return answers, None
        return answers, Difference(kind, s, answers)

    def excuse(self, s, answers, difference):
        unpaged = None
        if s.get('page'):
            directives = [d for d in s.directives if d[0] not in ('page', 'cl')]
            unpaged = self.ask(Statement(s.text, directives, 0))[0]
        return intended.name_of(intended.Case(
            self.version, with_values([s]), *answers, unpaged, difference.shown_by is not s,
            text_of(self.concerning(s, self.schema)), with_values(self.concerning(s, self.writes))))

    @staticmethod
    def concerning(s, statements):
        tables = tables_of(s)
        return [x for x in statements if tables & (tables_of(x) or tables)]

    def step(self, s):
        answers, difference = self.compare(s)
        is_refused = bool(error_of(answers[0]))
        self.counts.update(statements=1, refused=int(is_refused))
        if difference and (name := self.excuse(s, answers, difference)):
            self.excused[name] += 1
        elif difference:
            self.found[difference.kind] += 1
            if self.found[difference.kind] == 1:
                self.report(s, difference)
        if s.text.startswith(('CREATE', 'ALTER')):
            self.schema += [s] * (not is_refused)
        elif difference and not is_read(s):
            self.truncate(tables_of(s))     # the data or its tombstones may differ from here on
        elif not is_read(s) and not is_refused:
            self.writes.append(s)

    def truncate(self, tables):
        for name in sorted(tables):
            self.ask(Statement(f'TRUNCATE {name}', [], 0))
        self.writes = [s for s in self.writes if not tables_of(s) <= tables]

    def shrink(self, writes, last, kind):
        """Returns few of the writes after which `last` still differs, and that difference. It is
        None if a replay does not repeat it."""
        tables = tables_of(last).union(*map(tables_of, writes))

        def replay(some):
            self.truncate(tables_of(last))
            for s in some:
                self.ask(s)
            _, found = self.compare(last)
            return found if found and found.kind == kind else None

        for count in 0, 8, 32, len(writes):
            if best := replay(recent := writes[max(0, len(writes) - count):]):
                break
        writes, size, tries = recent, len(recent), 0
        while best and size > 1:
            size, i = (size + 1) // 2, 0
            while i < len(writes) and (tries := tries + 1) <= SHRINK_TRIES:
                fewer = writes[:i] + writes[i + size:]
                if found := replay(fewer):
                    writes, best = fewer, found
                else:
                    i += size
        self.truncate(tables)
        return writes, best

    def report(self, s, difference):
        writes, shrunk = self.shrink(self.concerning(s, self.writes), s, difference.kind)
        kind, shown_by, answers = shrunk or difference
        tables = tables_of(s).union(*map(tables_of, writes))
        statements = [*(x for x in self.schema if tables_of(x) <= tables), *writes, s,
                      *[shown_by] * (shown_by is not s)]
        diff = list(difflib.unified_diff(*(a.split('\n') for a in answers), 'Cassandra', 'Helenus',
                                         lineterm='', n=0))
        path = self.out / f'seed_{self.seed.replace(".", "_")}_{self.generator.steps}.cql'
        path.write_text(f"-- {kind}{'' if shrunk else ' (a replay did not repeat it)'}\n"
                        + text_of(statements) + ''.join(f'-- {x}\n' for x in diff[:DIFF_LINES]))
        print(f'{path}: {kind}', flush=True)


def address(text):
    host, _, port = text.partition(':')
    return host, int(port or 9042)


def main():
    p = argparse.ArgumentParser(description=__doc__.split('\n\n')[0])
    p.add_argument('--seed', type=int, default=random.randrange(10**6))
    p.add_argument('--statements', type=int, default=6000)
    p.add_argument('--first-round', type=int, default=0, help='skip the rounds before this one')
    p.add_argument('--reference', type=address, required=True, help='address of a real Cassandra')
    p.add_argument('--host', type=address, nargs='+', required=True,
                   help='addresses of all Helenus nodes')
    p.add_argument('--messages', action='store_true',
                   help='compare the errors of statements that both servers refuse')
    p.add_argument('--out', type=pathlib.Path, default=pathlib.Path('differences'),
                   help='directory for the .cql files that show the differences')
    a = p.parse_args()
    comparison = Comparison(a.reference, a.host, a.out, a.messages)
    try:
        comparison.run(a.seed, a.statements, a.first_round)
    finally:
        print(f'seed {a.seed}: {comparison.summary()}')
    return bool(comparison.found)


if __name__ == '__main__':
    sys.exit(main())
