"""Sorted runs on real nodes: what operators see and control, and the features that must find the
rows in runs. A table gets runs here as soon as it has more than 1 MiB in a shard."""

import json
import os
import random
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import cqlwire
from clusters import eventually
from faults import Faults
from test_admin import ask, metrics, total
from test_erasure import files_with, wait_until_purgeable
from test_lost_files import refusal, segments
from test_nodetool import nodetool as at
from test_snapshots import nodetool

pytestmark = pytest.mark.timeout(300)
KEYS, VALUE_BYTES, FEW = 2400, 1200, 8
SETTINGS = ('shards=2', 'sorted_runs_from_size=0MiB', 'auto_repair.enabled=false')


class Table:
    """ks.t, and what it should contain."""

    def __init__(self, wire, factor=1, options=''):
        self.rng, self.rows = random.Random(1), {}
        wire.query("CREATE KEYSPACE ks WITH replication = "
                   f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
        wire.query(f'CREATE TABLE ks.t (k int PRIMARY KEY, n int, v blob) {options}')

    def put(self, wire, keys, cl='ONE', mark=b''):
        insert = wire.prepare('INSERT INTO ks.t (k, n, v) VALUES (?, ?, ?)')
        rows = {k: mark + self.rng.randbytes(VALUE_BYTES) for k in keys}
        statements = [(insert, [k.to_bytes(4), v[-4:], v]) for k, v in rows.items()]
        for start in range(0, len(statements), 30):
            wire.batch(statements[start:start + 30], kind=1, cl=cl)
        self.rows.update(rows)
        return list(rows)

    def change(self, wire, cl='ONE'):
        """Too few rows for a flush into the data file, but some in each shard."""
        keys = self.rng.sample(sorted(self.rows), 3 * FEW)
        for k in keys[:FEW]:
            wire.query(f'DELETE FROM ks.t WHERE k = {k}', cl=cl)
            del self.rows[k]
        return self.put(wire, keys[FEW:], cl)

    @staticmethod
    def read(wire):
        return {int.from_bytes(k): v for k, v in wire.query('SELECT k, v FROM ks.t').rows}

    def check(self, wire):
        got = self.read(wire)
        assert [k for k in {*got, *self.rows} if got.get(k) != self.rows.get(k)] == []


def metric(node, name, **labels):
    return total(metrics(node.host, node.admin_port), name, **labels)


def evict(node):
    for path in node.directory.glob('shards/**/*.mdb'):
        with path.open('rb') as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def filled(make_node, *more, options='', env=None):
    words = [w for s in (*SETTINGS, *more) for w in ('--' + s.replace('_', '-')).split('=')]
    node = make_node(*words).start(env=env)
    wire = node.connect()
    table = Table(wire, options=options)
    table.put(wire, range(KEYS))
    nodetool(node, 'flush')
    return node, wire, table


def add_runs(node, wire, table, flushes):
    for _ in range(flushes):
        table.change(wire)
        nodetool(node, 'flush')


def run_files(node):
    return list(node.directory.glob('shards/*/runs/*.mdb'))


def test_a_node_whose_data_fits_in_memory_has_no_runs(make_node):
    node = make_node('--shards', '2').start()
    wire = node.connect()
    table = Table(wire)
    table.put(wire, range(KEYS))
    add_runs(node, wire, table, 3)
    assert not list(node.directory.glob('shards/*/runs'))


@pytest.mark.slow
def test_operators_see_and_control_compaction(make_node):
    node, wire, table = filled(make_node, 'autocompaction_on_startup_enabled=false')
    assert nodetool(node, 'statusautocompaction') == 'not running\n'
    nodetool(node, 'enableautocompaction')
    nodetool(node, 'disableautocompaction', 'ks', 't')
    assert nodetool(node, 'statusautocompaction') == 'partially running\n'
    assert re.search('ks +t +not running', nodetool(node, 'statusautocompaction', '-a', 'ks'))

    add_runs(node, wire, table, 9)
    assert metric(node, 'helenus_runs') == len(run_files(node)) == 18
    assert metric(node, 'helenus_runs_bytes') == sum(f.stat().st_size for f in run_files(node))
    assert metric(node, 'helenus_pending_compactions') == 2
    stats = nodetool(node, 'tablestats', 'ks.t')
    assert 'SSTable count: 18\n' in stats and re.search('Bloom filter space used: [1-9]', stats)
    # A flush or a purge is a pending task too, while it runs.
    expected = re.compile(r'pending tasks +2 .*sorted runs +18 .*write amplification +[1-9]', re.S)
    eventually(lambda: expected.search(nodetool(node, 'compactionstats')))

    def findings():
        return ask(node, '/health')[1].decode()

    assert 'compaction is behind' not in findings()
    add_runs(node, wire, table, 18)
    eventually(lambda: 'compaction is behind in 2 shards, and 0 of them slow' in findings())
    table.check(wire)

    nodetool(node, 'enableautocompaction', 'ks')
    eventually(lambda: metric(node, 'helenus_pending_compactions') == 0)
    eventually(lambda: len(run_files(node)) < 16)
    assert metric(node, 'helenus_compactions_total') > 0
    eventually(lambda: 'compaction is behind' not in findings())
    table.check(wire)


def test_operators_see_the_runs_that_reads_search(make_node):
    node, wire, table = filled(make_node)

    def largest_run_mib():
        return int.from_bytes(wire.query("SELECT mebibytes FROM system_views.max_sstable_size WHERE "
                                         "keyspace_name = 'ks' AND table_name = 't'").rows[0][0])

    assert largest_run_mib() == 0
    add_runs(node, wire, table, 3)
    assert largest_run_mib() == 1
    wire.query('SELECT * FROM ks.t WHERE k = -1')
    table.check(wire)
    histograms = nodetool(node, 'tablehistograms', 'ks.t')
    assert re.findall(r'(?m)^(?:Min|Max) +\S+ +\S+ +(\S+)', histograms) == ['0.00', '3.00']


def history(node):
    return json.loads(nodetool(node, 'compactionhistory', '-F', 'json'))['CompactionHistory']


def test_the_history_lists_compactions_and_sweeps(make_node):
    node, wire, table = filled(make_node, 'autocompaction_on_startup_enabled=false')

    def sums(kind, name):
        rows = [x for x in history(node) if f':{kind},' in x['compaction_properties']]
        assert [x['columnfamily_name'] for x in rows] == [name] * 2
        return sum(x['bytes_in'] for x in rows), sum(x['bytes_out'] for x in rows)

    nodetool(node, 'snapshot', 'ks')  # it copies the data files, but is no compaction
    add_runs(node, wire, table, 8)
    assert 'There is no compaction history' in nodetool(node, 'compactionhistory')
    flushed = metric(node, 'helenus_runs_bytes')
    nodetool(node, 'enableautocompaction')
    eventually(lambda: len(run_files(node)) == 2)
    compacted = sum(f.stat().st_size for f in run_files(node))
    assert sums('Compaction', 't') == (flushed, compacted)

    nodetool(node, 'compact')
    read, written = sums('Sweep', 't')
    assert compacted == read < written
    before, after = sums('Major compaction', '*')
    assert before > after > len(table.rows) * VALUE_BYTES

    rows = history(node)
    assert rows == sorted(rows, key=lambda x: x['compacted_at'], reverse=True)
    lines = [line.split() for line in nodetool(node, 'compactionhistory').splitlines()]
    assert lines[1] == ['id', 'keyspace_name', 'columnfamily_name', 'compacted_at', 'bytes_in',
                        'bytes_out', 'rows_merged', 'compaction_properties']
    assert lines[2:] == [' '.join(str(x[name]) for name in lines[1]).split() for x in rows]
    for x in rows:
        found = wire.query(f"SELECT JSON * FROM system.compaction_history WHERE id = {x['id']}")
        row = json.loads(found.rows[0][0])
        assert row['compaction_properties']['compaction_type'] in x['compaction_properties']
        for name in 'keyspace_name', 'columnfamily_name', 'bytes_in', 'bytes_out':
            assert row[name] == x[name]


def test_a_limited_compaction_is_listed_and_stopped(make_node):
    node, wire, table = filled(make_node, 'compaction_throughput=1KiB/s')
    nodetool(node, 'disableautocompaction')
    add_runs(node, wire, table, 8)
    nodetool(node, 'enableautocompaction')
    listed = r'shard-\d +Compaction +ks +t +\d+ +\d+ +bytes'
    eventually(lambda: re.search(listed, nodetool(node, 'compactionstats')))
    tasks = wire.query("SELECT kind FROM system_views.sstable_tasks").rows
    assert b'Compaction' in [kind for kind, in tasks]
    nodetool(node, 'disableautocompaction')
    nodetool(node, 'stop', '-id', 'shard-99')
    assert re.search(listed, nodetool(node, 'compactionstats'))
    nodetool(node, 'stop', 'COMPACTION')
    nodetool(node, 'setcompactionthroughput', '0')
    assert nodetool(node, 'getcompactionthroughput') == 'Current compaction throughput: 0 MB/s\n'
    eventually(lambda: not re.search(listed, nodetool(node, 'compactionstats')))
    assert re.search(r'compactions aborted +[12]\b', nodetool(node, 'compactionstats'))
    eventually(lambda: len(run_files(node)) == 16)
    nodetool(node, 'enableautocompaction')
    eventually(lambda: len(run_files(node)) == 2)
    table.check(wire)


def test_a_stuck_merge_thread_leaves_work_to_the_others(make_node, tmp_path):
    faults = Faults(tmp_path)
    node, wire, table = filled(make_node, 'concurrent_compactors=8', env=faults.environment)
    assert nodetool(node, 'getconcurrentcompactors').endswith('\n4\n')
    assert 'concurrent compactors 4' in nodetool(node, 'compactionstats')
    assert metric(node, 'helenus_mailbox_messages_total', thread='merges4') > 0
    with faults.stuck(node.process.pid, 'merges'):
        eventually(lambda: faults.get('thread_has_stopped'))
        add_runs(node, wire, table, 8)
        eventually(lambda: len(run_files(node)) == 8 + 1)
    eventually(lambda: len(run_files(node)) == 2)
    table.check(wire)


def test_a_run_outlives_a_start_with_an_older_data_file(make_node):
    """The disk has lost the commit that listed the run, and the commit log has been trimmed."""
    node, wire, table = filled(make_node)
    node.terminate()
    older = {f: f.read_bytes() for f in node.directory.glob('shards/000/data.*')}
    add_runs(node, node.start().connect(), table, 1)
    node.terminate()
    node.start().connect().query(f'UPDATE ks.t SET n = 0 WHERE k = {min(table.rows)}')
    node.terminate()
    for path in segments(node.directory)[:-1]:  # as the log does with flushed segments
        path.unlink()
    runs, newer = run_files(node), {f: f.read_bytes() for f in older}
    for f, content in older.items():
        f.write_bytes(content)
    assert 'recover_lost_files' in refusal(node)
    assert run_files(node) == runs
    for f, content in newer.items():
        f.write_bytes(content)
    table.check(node.start().connect())


@pytest.mark.slow
def test_kills_during_compactions_and_sweeps(make_node):
    node, wire, table = filled(make_node, 'concurrent_compactors=2')
    for flushes in range(3, 9):
        add_runs(node, wire, table, flushes)
        table.change(wire)
        node.kill()
        wire = node.start().connect()
        table.check(wire)
    eventually(lambda: metric(node, 'helenus_runs') == len(run_files(node)))


@pytest.mark.parametrize('how', ['snapshot', 'skip-flush', 'truncate', 'drop', 'backup'])
@pytest.mark.slow
def test_copies_have_the_rows_of_runs(make_node, tmp_path, how):
    node, wire, table = filled(make_node)
    add_runs(node, wire, table, 2)
    assert metric(node, 'helenus_runs') == 4
    if how == 'backup':
        nodetool(node, 'backup', str(tmp_path / 'backup'), 'ks')
    elif how in ('snapshot', 'skip-flush'):
        nodetool(node, 'snapshot', *['--skip-flush'] * (how == 'skip-flush'), '-t', 'tag', 'ks')
    wire.query('DROP TABLE ks.t' if how == 'drop' else 'TRUNCATE ks.t')
    nodetool(node, 'flush')
    node.terminate()
    wire = node.start().connect()
    if how == 'backup':
        nodetool(node, 'restorebackup', str(tmp_path / 'backup'))
    else:
        kept = re.search(r'^(truncated|dropped)\S+', nodetool(node, 'listsnapshots'), re.M)[0]
        tag = kept if how in ('truncate', 'drop') else 'tag'
        nodetool(node, 'restoresnapshot', '-t', tag, 'ks')
    table.check(wire)
    nodetool(node, 'clearsnapshot', '--all')
    nodetool(node, 'garbagecollect')
    eventually(lambda: not run_files(node))


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_snapshots_during_flushes_compactions_and_sweeps(make_node):
    """In a snapshot, each row must be as it was at some time
    between the start and the end of the command."""
    rng = random.Random(int(os.environ.get('HELENUS_SEED', 1)))
    node, wire, table = filled(make_node, 'concurrent_compactors=2', 'auto_snapshot=false')
    states = {}
    with ThreadPoolExecutor() as pool:
        for tag in map(str, range(30)):
            add_runs(node, wire, table, rng.randrange(10))
            table.put(wire, rng.sample(range(KEYS), rng.randrange(KEYS // 10)))
            states[tag] = [dict(table.rows)]
            beside = rng.choice([['flush'], ['compact'], ['garbagecollect'], ['verify', '-f']])
            jobs = [pool.submit(nodetool, node, *words)
                    for words in rng.sample([beside, ['snapshot', '-t', tag, 'ks']], 2)]
            while not all(job.done() for job in jobs):
                add_runs(node, wire, table, 1)
                states[tag].append(dict(table.rows))
            for job in jobs:
                job.result()
            if rng.random() < 0.3:
                node.kill()
                wire = node.start().connect()
            table.check(wire)
    for tag, allowed in states.items():
        wire.query('TRUNCATE ks.t')
        nodetool(node, 'restoresnapshot', '-t', tag, 'ks')
        got = table.read(wire)
        assert [k for k in range(KEYS) if all(got.get(k) != s.get(k) for s in allowed)] == [], tag


@pytest.mark.long  # it needs a file system whose pages can leave memory
def test_reads_of_pages_that_are_not_in_memory_are_parked(make_node):
    node, wire, table = filled(make_node)
    table.put(wire, range(KEYS, 10 * KEYS))  # more than the start reads ahead
    nodetool(node, 'flush')
    add_runs(node, wire, table, 3)
    node.terminate()
    evict(node)
    table.check(node.start().connect())
    assert metric(node, 'helenus_runs') > 0
    assert metric(node, 'helenus_parked_reads_total') > 0


@pytest.mark.long
def test_searches_use_runs_and_are_parked(make_node):
    node, wire, table = filled(make_node, 'materialized_views_enabled=true')
    table.put(wire, range(KEYS, 10 * KEYS))
    wire.query('ALTER TABLE ks.t ADD e vector<float, 2>')
    wire.query('CREATE MATERIALIZED VIEW ks.v AS SELECT k, n FROM ks.t '
               'WHERE k IS NOT NULL AND n IS NOT NULL PRIMARY KEY (n, k)')
    nodetool(node, 'garbagecollect')  # waits for the build
    for k in range(FEW):
        wire.query(f'UPDATE ks.t SET n = {k}, e = [1, {k}] WHERE k = {k}')
    node.terminate()
    evict(node)
    query, wanted = node.start().connect().query, [[(3).to_bytes(4)]]
    assert query('SELECT k FROM ks.v WHERE n = 3').rows == wanted
    assert metric(node, 'helenus_parked_reads_total') > 0
    # Only now, because the node reads the whole table for this index by itself.
    query("CREATE INDEX ON ks.t (e) USING 'sai'")
    assert query('SELECT k FROM ks.t ORDER BY e ANN OF [1, 3] LIMIT 1').rows == wanted
    assert metric(node, 'helenus_runs') > 0

    def parks_for_a_new_run():
        query('UPDATE ks.t SET e = [1, 3] WHERE k = 3')
        nodetool(node, 'flush')
        evict(node)
        before = metric(node, 'helenus_parked_reads_total')
        assert query('SELECT k FROM ks.t ORDER BY e ANN OF [1, 3] LIMIT 1').rows == wanted
        return metric(node, 'helenus_parked_reads_total') > before
    eventually(parks_for_a_new_run, 60)


@pytest.mark.on_disk
def test_no_read_is_parked_if_the_file_system_ignores_readahead(make_node, tmp_path):
    node, wire, table = filled(make_node)
    if subprocess.check_output(['stat', '-f', '-c', '%T', node.directory]).strip() == b'tmpfs':
        pytest.skip('pages of tmpfs do not leave memory')
    add_runs(node, wire, table, 1)
    node.terminate()
    evict(node)
    message = 'a read from disk blocks its event loop'
    faults = Faults(tmp_path)
    faults.set(readahead_is_ignored=1)
    said = node.log_text().count(message)
    table.check(node.start(env=faults.environment).connect())
    assert metric(node, 'helenus_parked_reads_total') == 0
    assert node.log_text().count(message) == said + 1


def test_a_new_index_finds_the_rows_of_runs(make_node):
    node, wire, table = filled(make_node)
    nodetool(node, 'disableautocompaction')
    keys = table.change(wire)
    nodetool(node, 'flush')
    wire.query('CREATE INDEX ON ks.t (n)')
    for _ in range(2):
        for k in keys:
            n = int.from_bytes(table.rows[k][-4:], signed=True)
            assert wire.query(f'SELECT k FROM ks.t WHERE n = {n}').rows[0][0] == k.to_bytes(4)
        nodetool(node, 'rebuild_index', 'ks', 't', 't_n_idx')
        assert run_files(node)


@pytest.mark.slow
def test_compact_erases_what_runs_had(make_node):
    node, wire, table = filled(make_node, options="WITH compression = {'enabled': false} AND "
                                                  "gc_grace_seconds = 0")
    keys = table.put(wire, range(FEW), mark=b'ERASED')
    nodetool(node, 'flush')
    assert any('runs' in path for path in files_with(node.directory, 'ERASED'))
    for k in keys:
        wire.query(f'DELETE FROM ks.t WHERE k = {k}')
        del table.rows[k]
    wait_until_purgeable()
    nodetool(node, 'compact')
    assert files_with(node.directory, 'ERASED') == []
    table.check(wire)


def test_a_lone_node_loses_a_run(make_node):
    node, wire, table = filled(make_node)
    add_runs(node, wire, table, 1)
    node.terminate()
    run_files(node)[0].unlink()
    wire = node.start().connect()
    with pytest.raises(cqlwire.CqlError):
        table.check(wire)
    eventually(lambda: 'damaged_values' in ask(node, '/health')[1].decode())
    nodetool(node, 'scrub', '--skip-corrupted', 'ks')
    assert KEYS - FEW <= len(wire.query('SELECT k FROM ks.t').rows) <= KEYS


def test_a_run_becomes_unreadable_under_a_running_node(make_node):
    """A mapped page that cannot be read raises SIGBUS, as behind the end of a file."""
    node, wire, table = filled(make_node)
    add_runs(node, wire, table, 1)
    damaged = run_files(node)[0]
    os.truncate(damaged, 0)
    with pytest.raises((ConnectionError, EOFError)):
        table.check(wire)
    eventually(lambda: not node.alive())
    assert node.kill() == 4 and str(damaged.parent) in node.log_text()
    wire = node.start().connect()
    eventually(lambda: not damaged.exists())
    nodetool(node, 'scrub', '--skip-corrupted', 'ks')
    assert KEYS - FEW <= len(wire.query('SELECT k FROM ks.t').rows) <= KEYS
    assert not list(node.directory.glob('shards/*/*.damaged-*'))


def two_nodes(make_cluster, options=''):
    cluster = make_cluster({'dc1': 2}, *SETTINGS, 'hinted_handoff_enabled=false')
    wire = cluster.wire(cluster.nodes[0])
    table = Table(wire, 2, options)
    cluster.agree()
    table.put(wire, range(KEYS), 'ALL')
    for node in cluster.nodes:
        at(node, 'flush')
    return cluster, table, *cluster.nodes


def check_alone(cluster, table, node):
    others = [n for n in cluster.nodes if n != node]
    cluster.stop(*others)
    eventually(lambda: table.check(cluster.wire(node)) is None)


@pytest.mark.slow
def test_repair_and_bootstrap_send_the_rows_of_runs(make_cluster):
    cluster, table, a, b = two_nodes(make_cluster)
    cluster.stop(b)
    table.change(cluster.wire(a))
    at(a, 'flush')
    assert total(metrics(a, 7199), 'helenus_runs') == 2
    cluster.start(b)
    cluster.sees(a, 'ks.t')
    at(b, 'repair', 'ks')
    assert total(metrics(a, 7199), 'helenus_runs') == 2
    check_alone(cluster, table, b)

    cluster.start(a)
    cluster.sees(a, 'ks.t')
    table.change(cluster.wire(a), 'ALL')
    for node in a, b:
        at(node, 'flush')
        assert total(metrics(node, 7199), 'helenus_runs') > 0
    cluster.add('dc1:1')
    cluster.moved()
    assert total(metrics(b, 7199), 'helenus_runs') > 0
    at(a, 'decommission', '--force')
    cluster.expected_dead.add(a)
    check_alone(cluster, table, cluster.nodes[-1])


@pytest.mark.slow
def test_a_dropped_column_stays_dropped_through_repair_and_bootstrap(make_cluster):
    """Its cells are in the level and in runs that were summed before the drop."""
    cluster, table, a, b = two_nodes(make_cluster)
    table.change(cluster.wire(a), 'ALL')
    at(a, 'repair', 'ks')
    cluster.stop(b)
    table.change(cluster.wire(a))
    at(a, 'flush')
    cluster.start(b)
    cluster.sees(a, 'ks.t')
    cluster.wire(a).query('ALTER TABLE ks.t DROP n')
    cluster.wire(a).query('ALTER TABLE ks.t ADD n int')
    cluster.agree()
    written = table.change(cluster.wire(a), 'ALL')
    at(b, 'repair', 'ks')
    assert total(metrics(a, 7199), 'helenus_runs') > 0
    cluster.add('dc1:1')
    cluster.moved()
    at(a, 'decommission', '--force')
    cluster.expected_dead.add(a)
    new = cluster.nodes[-1]
    for cl in 'ONE', 'ALL':
        rows = cluster.wire(new).query('SELECT k, n FROM ks.t', cl=cl).rows
        assert sorted(int.from_bytes(k) for k, n in rows if n is not None) == sorted(written)
    check_alone(cluster, table, new)


@pytest.mark.slow
def test_a_lost_run_brings_no_deleted_row_back(make_cluster):
    """The other replica has purged the tombstones that only the lost run had here."""
    cluster, table, a, b = two_nodes(
        make_cluster, "WITH gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'immediate'}")
    table.change(cluster.wire(a), 'ALL')
    at(b, 'flush')
    wait_until_purgeable()
    at(a, 'garbagecollect')
    cluster.stop(b)
    lost = list(cluster.directory.glob(f'{b}/data/shards/*/runs/*.mdb'))
    assert len(lost) == 2
    for path in lost:
        path.unlink()
    cluster.start(b)
    eventually(lambda: cluster.wire(a).query('SELECT count(*) FROM ks.t', cl='ALL'), 120)
    table.check(cluster.wire(a))
    check_alone(cluster, table, b)
