"""Anti-entropy repair over real processes: a node that was away is brought level, and only what
differs goes over the wire; ranges; values that were damaged on the disk; what Cassandra says
when it cannot be done."""

import collections
import concurrent.futures
import os
import re
import threading

import pytest
from cassandra import ConsistencyLevel
from cassandra.concurrent import execute_concurrent_with_args

import admin
import clusters

pytestmark = pytest.mark.timeout(900)

Size = collections.namedtuple('Size', 'rows changed deleted')
SIZES = [pytest.param(Size(3000, 1000, 200), id='small'),
         pytest.param(Size(200_000, 100_000, 10_000), id='100000',
                      marks=[pytest.mark.long, pytest.mark.timeout(3600)])]


def admin_of(cluster, node):
    return admin.Admin(node, cluster.directory / node / 'data')


def write_all(session, text, rows, level=ConsistencyLevel.QUORUM):
    prepared = session.prepare(text)
    prepared.consistency_level = level
    results = execute_concurrent_with_args(session, prepared, rows, concurrency=64,
                                           raise_on_first_error=True)
    assert len(results) == len(rows)


def write_partitions(session, text, rows, level):
    """Ten rows, which are of one partition, in a request. One that is late for a loaded machine is
    sent again."""
    left = [sum(rows[i:i + 10], ()) for i in range(0, len(rows), 10)]
    prepared = session.prepare(f'BEGIN UNLOGGED BATCH {(text + "; ") * 10} APPLY BATCH')
    prepared.consistency_level = level
    for _ in range(10):
        results = execute_concurrent_with_args(session, prepared, left, concurrency=32,
                                               raise_on_first_error=False)
        failed = [(args, r.result_or_exc) for args, r in zip(left, results) if not r.success]
        if not failed:
            return
        left = [args for args, _ in failed]
    raise failed[0][1]


def rows_of(cluster, node, columns='k, c, v, writetime(v)'):
    """All rows as this node alone has them: every node has a replica of everything, and without a
    dynamic snitch reads its own."""
    session = cluster.session(node)
    try:
        return sorted(tuple(r) for r in session.execute(clusters.statement(f'SELECT {columns} '
                                                                           f'FROM ks.t', 'ONE',
                                                                           fetch_size=5000)))
    finally:
        session.cluster.shutdown()


def all_rows(cluster):
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        return dict(zip(cluster.nodes, pool.map(lambda n: rows_of(cluster, n), cluster.nodes)))


def table(cluster, session):
    cluster.keyspace(session, 'ks')
    # Reads must not do what repair is to do.
    session.execute("CREATE TABLE ks.t (k int, c int, v text, PRIMARY KEY (k, c)) WITH "
                    "read_repair = 'NONE' AND speculative_retry = 'NEVER'")
    cluster.agree()


def leave_behind(cluster, session, away, size):
    """Rows everywhere, then changes and deletions that `away` does not see. What all others have
    afterwards."""
    insert = 'INSERT INTO ks.t (k, c, v) VALUES (?, ?, ?)'
    write_partitions(session, insert, [(i // 10, i % 10, f'old {i}') for i in range(size.rows)],
                     ConsistencyLevel.ALL)
    cluster.kill(away)
    cluster.sees(next(n for n in cluster.nodes if n != away), 'ks.t')
    write_partitions(session, insert, [(i // 10, i % 10, f'new {i}') for i in range(size.changed)],
                     ConsistencyLevel.EACH_QUORUM)
    deleted = [(i // 10, i % 10) for i in range(size.rows - size.deleted, size.rows)]
    write_partitions(session, 'DELETE FROM ks.t WHERE k = ? AND c = ?', deleted,
                     ConsistencyLevel.EACH_QUORUM)
    cluster.start(away)
    for n in cluster.nodes:
        cluster.sees(n, 'ks.t')


@pytest.mark.parametrize('size', SIZES)
@pytest.mark.slow
def test_a_node_that_was_away_is_brought_level(make_cluster, size):
    cluster = make_cluster(None, 'hinted_handoff_enabled=false', 'dynamic_snitch=false',
                           'auto_repair.enabled=false')
    first, away = cluster.nodes[0], cluster.nodes[-1]
    session = cluster.session(first)
    table(cluster, session)
    leave_behind(cluster, session, away, size)
    before = {n: {(k, c): (v, written) for k, c, v, written in rows}
              for n, rows in all_rows(cluster).items()}
    truth = {(i // 10, i % 10): max((before[n].get((i // 10, i % 10), ('', 0))
                                     for n in cluster.nodes), key=lambda cell: cell[1])
             for i in range(size.rows - size.deleted)}
    assert all(truth[i // 10, i % 10][0] == ('new' if i < size.changed else 'old') + f' {i}'
               for i in range(size.rows - size.deleted))
    # Of a node that was too slow for a write the others' quorum did not wait: it may lack a row,
    # too.
    stale = {n: {key for key in before[n].keys() | truth.keys()
                 if before[n].get(key) != truth.get(key)} for n in cluster.nodes}
    assert len(stale[away]) == size.changed + size.deleted

    done = admin_of(cluster, away).repair('ks', ['t'], incremental=True)
    assert done['state'] == 'completed' and done['error'] is None, done
    assert done['lines'][0].startswith(f'Starting repair command #{done["command"]} '
                                       f'({done["id"]}), repairing keyspace ks with repair '
                                       f'options (')
    assert 'Repair completed successfully' in done['lines']
    assert done['lines'][-1].startswith(f'Repair command #{done["command"]} finished in ')
    after = all_rows(cluster)
    level = sorted((k, c, v, written) for (k, c), (v, written) in truth.items())
    assert all(after[n] == level for n in cluster.nodes)
    # What differed went to the one that lacked it, once, and nothing else.
    progress = done['progress']
    assert progress['rows_differed'] == len(set().union(*stale.values()))
    assert progress['rows_moved'] == sum(map(len, stale.values()))
    assert progress['bytes_moved'] <= 200 * progress['rows_moved']

    for node in (away, first):
        again = admin_of(cluster, node).repair('ks', ['t'], incremental=False)
        assert again['state'] == 'completed', again
        moved = [again['progress'][what] for what in ('rows_differed', 'rows_moved', 'bytes_moved')]
        assert moved == [0, 0, 0]
    history = list(session.execute(clusters.statement(
        "SELECT status, coordinator, participants FROM system_distributed.repair_history WHERE "
        "keyspace_name = 'ks' AND columnfamily_name = 't'", 'ONE')))
    assert {r.status for r in history} == {'SUCCESS'} and len(history) == 3
    assert {away} == {r.coordinator for r in history} - {first} and all(set(r.participants) == set(
        cluster.nodes) for r in history)
    parents = list(session.execute(clusters.statement(
        'SELECT keyspace_name, columnfamily_names, finished_at, exception_message, options FROM '
        'system_distributed.parent_repair_history', 'ONE')))
    assert len(parents) == 3 and all(p.keyspace_name == 'ks' and set(p.columnfamily_names) == {'t'}
                                     and p.finished_at and not p.exception_message for p in parents)
    assert sorted(p.options['incremental'] for p in parents) == ['false', 'false', 'true']


@pytest.mark.slow
def test_a_range_and_nothing_else(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false',
                           'auto_repair.enabled=false')
    first, away = cluster.nodes[0], cluster.nodes[2]
    session = cluster.session(first)
    table(cluster, session)
    size = Size(2000, 800, 100)
    leave_behind(cluster, session, away, size)
    before = {n: rows_of(cluster, n, 'token(k), k, c, v') for n in (first, away)}
    begin, end = -3_000_000_000_000_000_000, 1_234_567_890_123_456_789
    done = admin_of(cluster, first).repair('ks', ['t'], ranges=f'{begin}:{end}')
    assert done['state'] == 'completed', done
    after = {n: rows_of(cluster, n, 'token(k), k, c, v') for n in (first, away)}
    assert after[first] == before[first]

    def within(rows):
        return [r for r in rows if begin < r[0] <= end]

    def without(rows):
        return [r for r in rows if not begin < r[0] <= end]
    assert within(after[away]) == within(before[first]) != within(before[away])
    assert without(after[away]) == without(before[away]) != without(before[first])
    # Over the end of the ring: the rest.
    done = admin_of(cluster, first).repair('ks', ['t'], ranges=f'{end}:{begin}')
    assert done['state'] == 'completed', done
    assert rows_of(cluster, away, 'token(k), k, c, v') == before[first]


def test_preview_and_refusals(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false',
                           'auto_repair.enabled=false')
    first, away = cluster.nodes[0], cluster.nodes[2]
    session = cluster.session(first)
    table(cluster, session)
    session.execute("CREATE KEYSPACE one WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 1}")
    session.execute('CREATE TABLE one.t (k int PRIMARY KEY)')
    leave_behind(cluster, session, away, Size(500, 100, 10))
    api = admin_of(cluster, first)
    before = rows_of(cluster, away)
    done = api.repair('ks', previewKind='ALL', repairPaxos=False)
    assert done['state'] == 'completed' and done['progress']['rows_differed'] == 110
    assert done['progress']['rows_moved'] == 0
    assert rows_of(cluster, away) == before
    assert api.repair_begin('one') == {'command': 0, 'message': "Replication factor is 1. No "
                                       "repair is needed for keyspace 'one'"}
    with pytest.raises(admin.Refused, match=r"Keyspace \[nope\] does not exist"):
        api.repair_begin('nope')
    with pytest.raises(admin.Refused, match=r'Unknown keyspace/cf pair \(ks.nope\)'):
        api.repair_begin('ks', ['nope'])
    with pytest.raises(admin.Refused, match='the local data center must be part of the repair'):
        api.repair_begin('ks', dataCenters='elsewhere')
    cluster.kill(away)
    cluster.sees(first, 'ks.t')
    refused = api.repair('ks')
    assert refused['state'] == 'failed', refused
    assert refused['error'] == f'Endpoint not alive: /{away}:7000', refused
    assert refused['lines'][-1] == f'Repair command #{refused["command"]} finished with error'
    forced = api.repair('ks', forceRepair=True)
    assert forced['state'] == 'completed' and forced['progress']['rows_differed'] == 0, forced
    assert [r['command'] for r in api.get('repair_list')['repairs']][:2] == [forced['command'],
                                                                             refused['command']]


@pytest.mark.long
def test_a_repair_whose_participant_dies(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false',
                           'auto_repair.enabled=false', 'stream_throughput_outbound=1MiB/s')
    first, away, other = cluster.nodes
    session = cluster.session(first)
    table(cluster, session)
    write_all(session, 'INSERT INTO ks.t (k, c, v) VALUES (?, ?, ?)',
              [(i, 0, 'x') for i in range(100)], ConsistencyLevel.ALL)
    cluster.kill(away)
    cluster.sees(first, 'ks.t')
    # More than goes through in a few seconds at 1 MiB a second.
    write_all(session, 'INSERT INTO ks.t (k, c, v) VALUES (?, ?, ?)',
              [(i, 0, 'y' * 4000) for i in range(3000)])
    cluster.start(away)
    for n in cluster.nodes:
        cluster.sees(n, 'ks.t')
    api = admin_of(cluster, first)
    begun = api.repair_begin('ks', ['t'])
    clusters.eventually(lambda: api.get('repair_status',
                                        command=begun['command'])['progress']['rows_moved'] > 0, 30,
                                        'rows moving')
    cluster.kill(away)
    done = api.repair_wait(begun['command'], 60)
    assert done['state'] == 'failed' and done['error'], done
    cluster.start(away)
    for n in cluster.nodes:
        cluster.sees(n, 'ks.t')
    # One that is cancelled, and whose coordinator dies; the last one finds nobody in its way.
    begun = api.repair_begin('ks', ['t'])
    assert api.post('repair_cancel', command=begun['command']) == {'cancelled': 1}
    assert api.repair_wait(begun['command'], 60)['state'] == 'cancelled'
    admin_of(cluster, other).post('repair', keyspace='ks', options={})
    cluster.kill(other)
    cluster.start(other)
    for n in cluster.nodes:
        cluster.sees(n, 'ks.t')

    def goes_through():
        again = api.repair('ks', ['t'])
        return again['state'] == 'completed' and again
    clusters.eventually(goes_through, 120, 'the lease of a session whose coordinator died to end',
                        1)
    assert len({tuple(rows) for rows in all_rows(cluster).values()}) == 1


def flip_in_files(cluster, node, needle):
    """Flips a bit behind each place where a file of that node has the text. How many."""
    flipped = 0
    for path in (cluster.directory / node / 'data' / 'shards').glob('*/data.mdb'):
        data = bytearray(path.read_bytes())
        at = data.find(needle)
        found = False
        while at >= 0:
            data[at + len(needle) - 1] ^= 4
            flipped, found = flipped + 1, True
            at = data.find(needle, at + 1)
        if found:
            path.write_bytes(data)
    return flipped


def is_whole(cluster, node, rows):
    """False while reading fails there."""
    try:
        found = rows_of(cluster, node, 'k, c, v')
    except Exception:
        return False
    assert found == rows
    return True


@pytest.mark.slow
def test_values_damaged_on_the_disk_are_healed(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false',
                           'auto_repair.enabled=false')
    first, damaged = cluster.nodes[0], cluster.nodes[1]
    session = cluster.session(first)
    table(cluster, session)
    session.execute("ALTER TABLE ks.t WITH compression = {'enabled': false}")
    # The first ones are damaged alone, as they are large; the others take their neighbours along.
    rows = [(i, 0, f'needle-{i:06d}!' + '.' * (5000 if i < 500 and i % 100 == 0 else 0))
            for i in range(1500)]
    write_all(session, 'INSERT INTO ks.t (k, c, v) VALUES (?, ?, ?)', rows, ConsistencyLevel.ALL)
    cluster.stop(damaged)
    bad = range(0, 1500, 100)
    assert sum(flip_in_files(cluster, damaged, f'needle-{i:06d}!'.encode())
               for i in bad) >= len(bad)
    cluster.start(damaged)
    for n in cluster.nodes:
        cluster.sees(n, 'ks.t')
    there = cluster.session(damaged)
    for i in bad:  # no answer, or the right one: never another
        for level in ('ONE', 'QUORUM'):
            try:
                got = [r.v
                       for r in there.execute(
                           clusters.statement(f'SELECT v FROM ks.t WHERE k = {i}', level))]
            except Exception:
                continue
            assert got == [rows[i][2]], (i, level, got)
    done = admin_of(cluster, first).repair('ks', ['t'], incremental=False)
    assert done['state'] == 'completed', done
    clusters.eventually(lambda: is_whole(cluster, damaged, sorted(rows)), 60, 'all rows are back')
    again = admin_of(cluster, damaged).repair('ks', ['t'], incremental=False)
    assert again['state'] == 'completed' and again['progress']['rows_differed'] == 0, again
    assert cluster.alive(damaged)


def spoil_pages(path):
    """Garbage over the headers of all pages but the first two, which say where everything begins.
    """
    with open(path, 'r+b') as f:
        for at in range(2 * 4096, path.stat().st_size, 4096):
            f.seek(at + 8)
            f.write(b'\xa5' * 16)


def cut_file(path):
    os.truncate(path, 4 * 4096)


class Reader(threading.Thread):
    """Reads rows whose values it knows until it is told to end: what it is told must be right, or
    an error."""

    def __init__(self, session, level, rows):
        super().__init__(daemon=True)
        self.session, self.level, self.rows = session, level, rows
        self.over, self.right, self.errors, self.wrong = threading.Event(), 0, 0, []
        self.start()

    def run(self):
        read = self.session.prepare('SELECT c, v FROM ks.t WHERE k = ?')
        read.consistency_level = self.level
        while not self.over.is_set():
            for k, c, v in self.rows:
                if self.over.is_set():
                    break
                try:
                    got = [tuple(r) for r in self.session.execute(read, (k,))]
                except Exception:
                    self.errors += 1
                    continue
                self.right += got == [(c, v)]
                if got != [(c, v)]:
                    self.wrong.append((self.level, k, got))

    def end(self):
        self.over.set()
        self.join(120)
        assert not self.wrong, self.wrong[:5]
        return self.right


@pytest.mark.parametrize('damage, shards', [
    pytest.param(spoil_pages, '0*[1-9]', marks=pytest.mark.long), (cut_file, '0*[1-9]'),
    (spoil_pages, '000')])
@pytest.mark.long
def test_a_damaged_file_is_rebuilt_by_itself(make_cluster, damage, shards):
    # Nothing here but the rebuilding repairs: not even the scheduler.
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false', 'dynamic_snitch=false',
                           'auto_repair.enabled=false')
    first, damaged, _ = cluster.nodes
    session = cluster.session(first)
    table(cluster, session)
    rows = [(i, 0, f'value {i}' + 'x' * 100) for i in range(6000)]
    write_all(session, 'INSERT INTO ks.t (k, c, v) VALUES (?, ?, ?)', rows, ConsistencyLevel.ALL)
    write_all(session, 'DELETE FROM ks.t WHERE k = ? AND c = ?',
              [(i, 0) for i in range(5000, 6000)], ConsistencyLevel.ALL)
    rows = rows[:5000]
    api = admin_of(cluster, damaged)
    # A log that begins anew, and is flushed, forgets what was before: that has to come from other
    # nodes.
    cluster.stop(damaged)
    cluster.start(damaged)
    for n in cluster.nodes:
        cluster.sees(n, 'ks.t')
    # Of these nobody else has a copy.
    session.execute("CREATE KEYSPACE one WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 1}")
    session.execute('CREATE TABLE one.t (k int PRIMARY KEY, v int)')
    cluster.agree()
    write_all(session, 'INSERT INTO one.t (k, v) VALUES (?, ?)', [(i, i) for i in range(1000)],
              ConsistencyLevel.ONE)
    api.post('flush')
    shard = max((cluster.directory / damaged / 'data' / 'shards').glob(f'{shards}/data.mdb'),
                key=lambda p: p.stat().st_size)
    readers = [Reader(cluster.session(first), ConsistencyLevel.QUORUM, rows),
               Reader(cluster.session(damaged), ConsistencyLevel.ONE, rows)]
    clusters.eventually(lambda: all(r.right > 100 for r in readers), 60, 'readers reading')
    cluster.expected_dead.add(damaged)
    damage(shard)
    clusters.eventually(lambda: not cluster.alive(damaged), 60, 'the node noticing the damage')
    assert (shard.parent / 'faulted').exists()
    cluster.start(damaged)  # as a supervisor does; the only time
    assert list(shard.parent.glob('data.mdb.damaged-*'))
    assert int(['0', *re.findall(r'replayed (\d+) records', cluster.log_text(damaged))][-1]) < 3000

    def is_whole():
        items = api.get('health')['items']
        assert 'shard_rebuilding' not in [i['name'] for i in items], items
        return not (shard.parent / 'rebuilding').exists()
    clusters.eventually(is_whole, 60, 'the shard being rebuilt', 0.2)
    for r in readers:
        r.end()
    assert cluster.alive(damaged)
    assert rows_of(cluster, damaged, 'k, c, v') == sorted(rows)
    assert 'it answers reads again' in cluster.log_text(damaged)

    def read_single():
        """Of each key its value, None, or that it cannot be read."""
        read = session.prepare('SELECT v FROM one.t WHERE k = ?')
        found = execute_concurrent_with_args(session, read, [(i,) for i in range(1000)],
                                             raise_on_first_error=False)
        return [rows.one() and rows.one().v if ok else 'error' for ok, rows in found]
    found = read_single()
    assert all(v in (i, 'error') for i, v in enumerate(found)) and 'error' in found
    assert 'rows_lost' in [i['name'] for i in api.get('health')['items']]
    assert 'no other node has a replica of all of one.t:' in cluster.log_text(damaged)
    api.post('acceptloss')
    assert all(v == i if found[i] == i else v in (i, None) for i, v in enumerate(read_single()))
    assert 'rows_lost' not in [i['name'] for i in api.get('health')['items']]
