"""Automatic repair on real processes: three nodes whose tables fall due within seconds. One cluster
for all tests here; each has tables of its own, and leaves nothing paused."""

import collections
import contextlib
import datetime
import pathlib
import shutil
import tempfile

import pytest

import admin
import clusters
import helenus
from clusters import eventually, statement

pytestmark = pytest.mark.timeout(600)

SETTINGS = ['hinted_handoff_enabled=false', 'dynamic_snitch=false',
            'auto_repair.repair_check_interval=1s', 'auto_repair.repair_task_min_duration=0s',
            'auto_repair.global_settings.initial_scheduler_delay=0s',
            'auto_repair.global_settings.repair_retry_backoff=1s']
# a node that was started again lends no permits for a minute, and one that is gone has its permit
# for so long
FIRST_S = 90
NODES = 3


class Repaired(clusters.Cluster):
    """A cluster of three with its admin interfaces, and what its schedulers tell."""

    def api(self, node):
        return admin.Admin(node, self.directory / node / 'data')

    def running(self):
        return [n for n in self.nodes if n not in self.expected_dead]

    def everywhere(self, path, **arguments):
        for node in self.running():
            self.api(node).post(path, **arguments)

    def units(self, table, nodes=None):
        """What each node knows of a table: {node: unit}."""
        keyspace, name = table.split('.')
        found = {}
        for node in nodes or self.running():
            status = self.api(node).get('autorepairstatus', units='true', keyspace=keyspace)
            found[node] = next(u for u in status['units'] if u['table'] == name)
        return found

    def table(self, name, options=''):
        """Every node has a replica of everything; reads do not do what repair is to do."""
        self.session_of_first.execute(
            f"CREATE TABLE {name} (k int PRIMARY KEY, v text) WITH read_repair = 'NONE' AND "
            f"speculative_retry = 'NEVER' {options}")
        self.agree()

    def write(self, table, rows, node=None):
        session = self.session(node) if node else self.session_of_first
        insert = session.prepare(f'INSERT INTO {table} (k, v) VALUES (?, ?)')
        insert.consistency_level = clusters.ConsistencyLevel.ONE
        for result in [session.execute_async(insert, (k, v)) for k, v in rows]:
            result.result()
        if node:
            session.cluster.shutdown()

    def count(self, table, node):
        """As this node alone has it: it reads its own replica."""
        wire = self.wire(node)
        try:
            return wire.query(f'SELECT count(*) FROM {table}').rows[0][0]
        finally:
            wire.close()

    def history(self, table):
        """The sessions of a table, by their beginning."""
        keyspace, name = table.split('.')
        rows = self.session_of_first.execute(statement(
            f"SELECT * FROM system_distributed.repair_history WHERE keyspace_name = '{keyspace}' "
            f"AND columnfamily_name = '{name}'", 'QUORUM'))
        return sorted(rows, key=lambda r: r.started_at)

    def back(self, *nodes):
        self.start(*nodes)
        for n in self.running():
            self.sees(n, 'ks.seen')


@contextlib.contextmanager
def running(datacenters, *settings):
    directory = pathlib.Path(tempfile.mkdtemp(prefix='helenus-e2e.', dir=helenus.scratch_root()))
    c = Repaired(directory / 'cluster', datacenters, [*SETTINGS, *settings])
    try:
        c.session_of_first = c.session(c.nodes[0])
        yield c
        problems = c.problems()
        assert not problems, problems
    finally:
        c.remove()
        shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture(scope='module')
def cluster():
    with running({'dc1': NODES}, 'auto_repair.global_settings.parallel_repair_count=1') as c:
        c.keyspace(c.session_of_first, 'ks')
        c.table('ks.seen')
        yield c


def number_of(value):
    return int.from_bytes(value, 'big')


def level(cluster, table, rows):
    return all(number_of(cluster.count(table, n)) == rows for n in cluster.nodes)


def without_one(cluster, away, tables, rows):
    """Rows that `away` lacks, as nobody keeps hints; then it is back."""
    cluster.kill(away)
    cluster.sees(cluster.nodes[0], 'ks.seen')
    for table in tables:
        cluster.write(table, rows)
    cluster.back(away)


def overlapping(sessions):
    """Pairs of one table's sessions that ran at once."""
    return [(a, b) for a, b in zip(sessions, sessions[1:]) if a.finished_at is None
            or b.started_at < a.finished_at]


@pytest.mark.slow
def test_what_is_due_is_repaired_unasked(cluster):
    cluster.table('ks.due', 'AND gc_grace_seconds = 20')
    cluster.table('ks.never', "AND gc_grace_seconds = 20 AND auto_repair = {'enabled': 'false'}")
    away = cluster.nodes[2]
    without_one(cluster, away, ['ks.due', 'ks.never'], [(k, 'x') for k in range(500)])
    eventually(lambda: level(cluster, 'ks.due', 500), FIRST_S, 'all replicas having all rows')
    began = len(cluster.history('ks.due'))
    stamps = set()

    def has_three_more():
        stamps.add(cluster.units('ks.due')[away]['repaired_at'])
        return len([r for r in cluster.history('ks.due') if r.status == 'SUCCESS']) >= began + 3

    # And again and again: every ten seconds at the latest, by one node at a time.
    eventually(has_three_more, 60, 'three more repairs', 0.2)
    sessions = cluster.history('ks.due')
    assert not overlapping(sessions[:-1])
    whole = [r for r in sessions if r.status == 'SUCCESS']
    assert all(set(r.participants_v2) == {f'{n}:7000' for n in cluster.nodes} for r in whole)
    # The interval counts from the scheduler's timestamp. A stall can start a session much later.
    times = sorted(stamps - {None})
    assert min(b - a for a, b in zip(times, times[1:])) >= 6, times
    since = [r.started_at.replace(tzinfo=datetime.UTC).timestamp() - times[0] for r in whole]
    assert all(s >= 7 * i for i, s in enumerate(s for s in since if s >= 0)), since
    for node, unit in cluster.units('ks.due').items():
        assert unit['repaired_at'] and unit['unrepaired_s'] < 20 and not unit['overdue'], (
            node, unit)
    rows = list(cluster.session_of_first.execute("SELECT * FROM system_views.auto_repair WHERE "
                                                 "keyspace_name = 'ks' AND table_name = 'due'"))
    assert [(r.range_begin, r.range_end, r.overdue, r.failures, len(r.replicas))
            for r in rows] == [(-2**63, 2**63 - 1, False, 0, NODES)]
    assert rows[0].state in ('waiting', 'due', 'running') and rows[0].repaired_at < rows[0].due_at
    # The table that is left out is as it was.
    assert not cluster.history('ks.never')
    assert number_of(cluster.count('ks.never', away)) == 0
    assert {u['state'] for u in cluster.units('ks.never').values()} == {'disabled'}


def starts(cluster, table):
    return sum(u['sessions'] for u in cluster.units(table).values())


@pytest.mark.slow
def test_pause_resume_and_force(cluster):
    cluster.table('ks.p', 'AND gc_grace_seconds = 20')
    first = eventually(lambda: cluster.history('ks.p'), FIRST_S, 'the first repair')[0].coordinator
    for node in cluster.nodes:
        cluster.run('nodetool', node, 'autorepair', 'pause')
    eventually(lambda: all(u['state'] != 'running' for u in cluster.units('ks.p').values()), 30,
               'what ran to end')
    before = starts(cluster, 'ks.p')
    eventually(lambda: all(u['overdue'] for u in cluster.units('ks.p').values()), 40,
               'the table being overdue')
    assert starts(cluster, 'ks.p') == before
    assert 'Scheduler: paused' in cluster.run('nodetool', first, 'autorepairstatus')
    # Whoever goes on does it, whosever duty it was.
    other = next(n for n in cluster.nodes if n != first)
    cluster.run('nodetool', other, 'autorepair', 'resume')
    eventually(lambda: not any(u['overdue'] for u in cluster.units('ks.p').values()), 40,
               'the repair')
    assert cluster.history('ks.p')[-1].coordinator == other
    # Forced: what would not be due for days.
    cluster.table('ks.later')
    cluster.write('ks.later', [(1, 'x')])
    assert cluster.run('nodetool', other, 'autorepair', 'force', 'ks',
                       'later').strip() == '1 due now'
    eventually(lambda: [r for r in cluster.history('ks.later') if r.status == 'SUCCESS'], 30,
               'the forced repair')
    for node in cluster.nodes:
        cluster.run('nodetool', node, 'autorepair', 'resume')


def window(now, begin_hours, end_hours):
    day = ('mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun')
    at = [now + datetime.timedelta(hours=h) for h in (begin_hours, end_hours)]
    return f'{day[at[0].weekday()]} {at[0]:%H:%M}-{at[1]:%H:%M}'


@pytest.mark.long
def test_only_in_its_windows(cluster):
    cluster.table('ks.w', 'AND gc_grace_seconds = 20')
    now = datetime.datetime.now(datetime.UTC)
    for node in cluster.nodes:
        cluster.run('nodetool', node, 'setautorepairconfig', 'repair_windows', window(now, 2, 4))
    try:
        eventually(lambda: all(u['state'] != 'running' for u in cluster.units('ks.w').values()), 30,
                   'what ran to end')
        before = starts(cluster, 'ks.w')
        eventually(lambda: all(u['overdue'] for u in cluster.units('ks.w').values()), 40,
                   'the table being overdue')
        assert starts(cluster, 'ks.w') == before
        assert 'Scheduler: outside its windows' in cluster.run('nodetool', cluster.nodes[0],
                                                               'autorepairstatus')
        for node in cluster.nodes:
            cluster.run('nodetool', node, 'setautorepairconfig', 'repair_windows',
                        window(now, -1, 2))
        eventually(lambda: not any(u['overdue'] for u in cluster.units('ks.w').values()), FIRST_S,
                   'the repair in its window')
    finally:
        for node in cluster.nodes:
            cluster.run('nodetool', node, 'setautorepairconfig', 'repair_windows', '')


@pytest.mark.long
def test_after_an_outage_the_overdue_are_first(cluster):
    """Priority puts others before them as long as nothing is overdue."""
    late, due = ['ks.late1', 'ks.late2'], ['ks.due1', 'ks.due2']
    away = cluster.nodes[1]
    for table in late:
        cluster.table(table, 'AND gc_grace_seconds = 20')
    for table in due:
        cluster.table(table, "AND gc_grace_seconds = 100 AND auto_repair = {'priority': '100'}")
    cluster.kill(away)

    def waits():
        units = {t: cluster.units(t, cluster.nodes[:1])[cluster.nodes[0]] for t in late + due}
        return all(u['state'] == 'replica_down' and u['overdue'] == (t in late)
                   for t, u in units.items())
    eventually(waits, 80, 'all being due, and two overdue')
    since = datetime.datetime.now(datetime.UTC).replace(tzinfo=None)
    cluster.back(away)

    def first(table):
        return next((r.started_at for r in cluster.history(table) if r.started_at > since
                     and r.status == 'SUCCESS'), None)
    eventually(lambda: all(first(t) for t in late + due), FIRST_S, 'all being repaired')
    assert max(first(t) for t in late) < min(first(t) for t in due)


@pytest.mark.long
def test_a_node_dies_while_it_repairs(cluster):
    """The others do what it had begun, as soon as they know that it is gone for sure."""
    cluster.table('ks.k', 'AND gc_grace_seconds = 40')
    cluster.everywhere('setautorepairconfig', name='repair_throughput', value='100KiB')
    try:
        without_one(cluster, cluster.nodes[2], ['ks.k'], [(k, 'x' * 1000) for k in range(3000)])

        def at_work():
            return next((n for n, u in cluster.units('ks.k').items() if u['state'] == 'running'),
                        None)
        dead = eventually(at_work, FIRST_S, 'a repair of it')
        told = cluster.session(dead)
        repair = next(r for r in told.execute('SELECT * FROM system_views.repairs')
                      if 'k' in r.table_names)
        assert (repair.status, repair.completed, repair.type, set(repair.participants)) == (
            'repair_start', False, 'incremental', {f'{n}:7000' for n in cluster.nodes})
        assert [r.table_name for r in told.execute('SELECT * FROM system_views.repair_jobs')
                if r.repair_id == repair.id] == ['k']
        there = list(cluster.session_of_first.execute(
            'SELECT * FROM system_views.repair_participates'))
        assert [(r.id, r.initiator, r.tables)
                for r in there] == [(repair.id, f'{dead}:7000', {'ks.k'})]
        # it is not to do it itself when it is back
        cluster.run('nodetool', dead, 'autorepair', 'pause')
        assert not level(cluster, 'ks.k', 3000)
        cluster.kill(dead)
        cluster.back(dead)
        cluster.everywhere('setautorepairconfig', name='repair_throughput', value='0B')
        eventually(lambda: level(cluster, 'ks.k', 3000), 200, 'the others bringing it level')
        done = eventually(lambda: [r for r in cluster.history('ks.k') if r.status == 'SUCCESS'], 30,
                          'it being told')[-1]
        assert done.coordinator != dead
        cluster.run('nodetool', dead, 'autorepair', 'resume')
    finally:
        cluster.everywhere('setautorepairconfig', name='repair_throughput', value='0B')


def most_at_once(sessions):
    events = sorted([(r.started_at, 1) for r in sessions] + [(r.finished_at, -1) for r in sessions])
    running = most = 0
    for _, change in events:
        running += change
        most = max(most, running)
    return most


@pytest.mark.long
def test_six_nodes_share_the_work():
    """Ranges with nine sets of replicas, of two tables, every 30 seconds: nobody does what another
    is at or has done, and never more at once than allowed."""
    with running(clusters.TWO_DATACENTERS, 'auto_repair.global_settings.parallel_repair_count=4',
                 'auto_repair.global_settings.number_of_repair_threads=2') as c:
        c.keyspace(c.session_of_first, 'ks', us_east=2, eu_west=1)
        tables = ['ks.a', 'ks.b']
        for table in tables:
            c.table(table, 'AND gc_grace_seconds = 60')

        def units():
            found = collections.defaultdict(list)
            for table in tables:
                for r in c.history(table):
                    if r.finished_at:
                        found[table, tuple(r.participants_v2), r.range_begin].append(r)
            return found
        eventually(lambda: len(units()) == 18 and min(map(len, units().values())) >= 2, 120,
                   'everything being repaired twice', 0.5)
        done = units()
        sessions = [r for rows in done.values() for r in rows]
        assert not [pair for rows in done.values()
                    for pair in overlapping([r for r in rows if r.status == 'SUCCESS'])]
        assert most_at_once(sessions) <= 4
        # Two that begin at the very same time find out from each other.
        assert len([r for r in sessions if r.status != 'SUCCESS']) <= len(
            sessions) // 10, collections.Counter(r.exception_message for r in sessions)
        # Whose turn is first is drawn for each of the 18: one node, or two, may be left without.
        assert len({r.coordinator for r in sessions}) >= 4
