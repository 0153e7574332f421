"""tools/bench and what it stands on: that it runs, finds what it looks for, and cleans up."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time
import types

import pytest

import helenus
import machines

sys.path.insert(0, str(helenus.ROOT / 'tools'))
from measure import warm as bench_warm  # noqa: E402
from measure.tables import Tables  # noqa: E402

BENCH = helenus.ROOT / 'tools/bench'
STRESS = pathlib.Path(os.environ.get('HELENUS_STRESS')
                      or (helenus.binary() or pathlib.Path()).with_name('helenus-stress'))
pytestmark = [pytest.mark.skipif(not STRESS.exists(), reason=f'{STRESS} is not built'),
              pytest.mark.unsanitized('measures times')]


def command(tmp_path, *arguments, only='helenus'):
    return [BENCH, '--only', only, '--directory', tmp_path / 'data', '--json',
            tmp_path / 'result.json',
            '--helenusd', helenus.binary(), '--stress', STRESS, *arguments]


def processes_of(path):
    """Processes whose command line names the path."""
    found = []
    for entry in pathlib.Path('/proc').iterdir():
        if entry.name.isdigit():
            try:
                if str(path).encode() in (entry / 'cmdline').read_bytes():
                    found.append(int(entry.name))
            except OSError:
                pass
    return found


@pytest.mark.long
def test_quick(tmp_path):
    done = subprocess.run(command(tmp_path, '--quick'), capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    result = json.loads((tmp_path / 'result.json').read_text())
    found = {(r['workload'], r['in_flight'], r['server']): r for r in result['results']}
    connections = {('read-connections', 32), ('write-connections', 32)}
    assert {(w, n) for w, n, s in found if s == 'echo'} == connections
    for server in ('helenus-durable', 'helenus-periodic'):
        assert {(w, n) for w, n, s in found if s == server} == (
            {('load', 128), ('scan', 1), ('count', 1), *connections}
            | {(w, n) for w in ('read', 'slice', 'mixed', 'write', 'counter', 'lwt')
               for n in (1, 32, 128)})
        assert found['load', 128, server]['operations'] == 20_000
        assert found['scan', 1, server]['rows'] == 2 * 20_000
    for r in result['results']:
        assert r['per_s'] > 0 and 0 < r['p50_us'] <= r['p99_us'] <= r['p999_us'], r
        assert r['resident_bytes'] > 1e6, r
    assert all(0 < s['launch_s'] < 30 for s in result['servers'])
    assert 'Reads of one row' in done.stdout and 'Helenus, durable' in done.stdout
    assert list((tmp_path / 'data').iterdir()) == [] and processes_of(tmp_path) == []


@pytest.mark.long
def test_large_in_small(tmp_path):
    done = subprocess.run(command(tmp_path, '--large', '--rows', '20000', '--minutes', '0',
                                  '--seconds', '1', only='helenus-durable'),
                          capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    write = next(r for r in json.loads((tmp_path / 'result.json').read_text())['results']
                 if r['workload'] == 'write')
    assert write['written_bytes_per_row'] > 100 and write['disk_bytes'] > 20_000 * 100
    assert 'bytes written to disk a row' in done.stdout


def scaled_down(tmp_path, *arguments):
    done = subprocess.run(command(tmp_path, '--large', '--scaled-down', *arguments,
                                  only='helenus-periodic'),
                          capture_output=True, text=True, timeout=280)
    if '--scaled-down needs root' in done.stderr:
        pytest.skip(done.stderr)
    assert (tmp_path / 'result.json').exists(), done.stdout + done.stderr
    return done, json.loads((tmp_path / 'result.json').read_text())['results']


@pytest.mark.long
def test_ttl_disk_fails_if_the_server_misses_its_rate(tmp_path):
    done, results = scaled_down(tmp_path, '--workload', 'ttl-disk', '--rows', '20000000',
                                '--minutes', '0.1')
    assert done.returncode == 1 and results == []
    assert 'needs 20,000,000 rows a second' in done.stderr


@pytest.mark.long
def test_scaled_down_in_small(tmp_path):
    done, results = scaled_down(tmp_path, '--rows', '50000', '--seconds', '1', '--minutes', '0.3')
    assert done.returncode == 0, done.stdout + done.stderr
    assert [r['workload'] for r in results] == [
        'reads', 'missing', 'overwrites', 'inserts', 'lwt', 'lwt-upd', 'series', 'index',
        'index-upd', 'view', 'view-upd', 'ttl', 'ttl-disk']
    assert 0 < results[-1]['mean_ratio'] <= results[-1]['peak_ratio']
    whole = [r for r in results if r['workload'] in ('overwrites', 'inserts', 'series')]
    assert [r['rows'] for r in whole] == [150_000, 50_000, 50_000]
    assert all(r['written_bytes_per_row'] > 50 for r in whole)
    assert all(r['per_s'] > 0 and r['errors'] == 0 for r in results[1:])


@pytest.mark.long
def test_threads(tmp_path):
    done = subprocess.run(command(tmp_path, '--threads', '--quick'), capture_output=True,
                          text=True, timeout=280)
    assert done.returncode == 0, done.stdout + done.stderr
    results = json.loads((tmp_path / 'result.json').read_text())['results']
    most = [r for r in results if r.get('loops') == 64]
    assert len(most) == 4 and all({'loop-63', 'jobs32'} <= set(r['thread_cpu_us']) for r in most)
    assert [r['threads'] for r in results if 'flush_s' in r] == [1, 2, 4, 8, 16]
    assert 'computed ceiling' in done.stdout and processes_of(tmp_path) == []


@pytest.mark.long
def test_transactions(tmp_path):
    done = subprocess.run(command(tmp_path, '--transactions', '--quick'), capture_output=True,
                          text=True, timeout=280)
    assert done.returncode == 0, done.stdout + done.stderr
    results = json.loads((tmp_path / 'result.json').read_text())['results']
    assert len(results) == 7 and all(r['per_s'] > 0 and r['alone_ms'] > 0 for r in results)
    assert '5 partitions' in done.stdout and processes_of(tmp_path) == []


@pytest.mark.long
@pytest.mark.parametrize('nodes', [(), ('--cluster',)])
def test_dynamodb(tmp_path, nodes):
    done = subprocess.run(command(tmp_path, '--dynamodb', '--quick', *nodes), capture_output=True,
                          text=True, timeout=280)
    assert done.returncode == 0, done.stdout + done.stderr
    disk, *results = json.loads((tmp_path / 'result.json').read_text())['results']
    assert disk['item_bytes'] > 400 and disk['plain_bytes'] > 400
    assert not nodes or disk['unrepaired_item_bytes'] > disk['item_bytes']
    assert len(results) == 8 and all(r['per_s'] > 0 and r['cpu_us'] > 0 for r in results)
    assert 'TransactWriteItems' in done.stdout and processes_of(tmp_path) == []


@pytest.mark.long
def test_round_trips(tmp_path):
    if reason := machines.why_not():
        pytest.skip(reason)
    done = subprocess.run(command(tmp_path, '--round-trips', '--quick'), capture_output=True,
                          text=True, timeout=280)
    assert done.returncode == 0, done.stdout + done.stderr
    *requests, contended = json.loads((tmp_path / 'result.json').read_text())['results']
    # Each needs another datacenter, so no machine is fast enough for less.
    assert len(requests) == 8 and all(r['round_trips'] >= 1 for r in requests)
    assert contended['per_s'] > 0
    assert 'consistent GetItem' in done.stdout and processes_of(tmp_path) == []


@pytest.mark.long
def test_tables(tmp_path):
    done = subprocess.run(command(tmp_path, '--tables', '--quick', '--rows', '5000'),
                          capture_output=True, text=True, timeout=280)
    assert done.returncode == 0, done.stdout + done.stderr
    found = {(r['workload'], r['server']): r
             for r in json.loads((tmp_path / 'result.json').read_text())['results']}
    tables = ('metrics', 'sensors', 'messages', 'documents', 'catalogue', 'features', 'random',
              'followers', 'files', 'queue')
    assert set(found) == {(t, s) for t in tables for s in ('Helenus', 'Helenus, Zstd')}
    for r in found.values():
        assert 0 < r['tree_bytes_per_row'] < r['bytes_per_row'] and r['cpu_us'], r
    metrics = found['metrics', 'Helenus']
    assert metrics['rows'] == 5000 and metrics['bytes_per_row'] < 30
    assert 'written_bytes_per_row' in metrics and found['random', 'Helenus']['bytes_per_row'] > 100
    assert 'Bytes per row' in done.stdout and 'metrics: an hour' in done.stdout
    assert list((tmp_path / 'data').iterdir()) == [] and processes_of(tmp_path) == []


def test_goals_of_tables():
    """Which are missed, when Cassandra's rows have 100 bytes and ours as many as given."""
    def missed(default=(), zstd=(), written=100):
        results = [{'workload': table, 'server': server, 'bytes_per_row': sizes.get(table, usual),
                    'written_bytes_per_row': 100 if server == 'Cassandra' else written}
                   for server, usual, sizes in (('Helenus', 35, dict(default)),
                                                ('Helenus, Zstd', 45, dict(zstd)),
                                                ('Cassandra', 100, {}))
                   for table in ('metrics', 'sensors', 'documents', 'features', 'random')]
        servers = [types.SimpleNamespace(kind=kind) for kind in ('helenus', 'cassandra')]
        bench = types.SimpleNamespace(options=None, servers=servers, results=results)
        return [goal.text for goal in Tables(bench).goals() if 'MISSED' in str(goal)]

    assert missed() == missed({'random': 170, 'features': 150}) == []
    assert missed({'random': 171}) == ['bytes a row of random values']
    assert missed({'features': 151}) == ['Helenus: the highest ratio, of features']
    assert missed({'features': 140, 'documents': 140}) == ['Helenus: geometric mean']
    assert missed({'sensors': 41}) == ['Helenus: sensors']
    assert missed(zstd={'metrics': 99}) == ['Helenus, Zstd: geometric mean']
    assert missed(written=101) == ['Helenus: written to disk for metrics']


@pytest.mark.long
def test_interrupted(tmp_path):
    process = subprocess.Popen(command(tmp_path), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                               text=True)
    for line in process.stderr:
        if 'load' in line and 'in flight' in line:
            break
    process.send_signal(signal.SIGTERM)
    assert process.wait(60) == 128 + signal.SIGTERM
    process.stderr.close()
    limit = time.monotonic() + 10
    while processes_of(tmp_path) and time.monotonic() < limit:
        time.sleep(0.05)
    assert processes_of(tmp_path) == [] and list((tmp_path / 'data').iterdir()) == []
    assert not (tmp_path / 'result.json').exists()


@pytest.mark.long
def test_refusals(tmp_path):
    for arguments, word in ((['--large', '--quick'], 'not both'), (['--rows', '5'], '--rows'),
                            (['--only', 'mysql'], 'mysql'), (['--short'], '--large'),
                            (['--scaled-down'], '--large'), (['--workload', 'reads'], 'has load'),
                            (['--large', '--workload', 'read'], '--scaled'),
                            (['--cluster', '--workload', 'scan'], 'read, mixed'),
                            (['--tables', '--cluster'], '--tables'),
                            (['--round-trips', '--cluster'], 'no other measurement'),
                            (['--distance', '30'], 'goes with --round-trips'),
                            (['--only', 'cassandra-durable', '--large'], 'one node')):
        done = subprocess.run([BENCH, *arguments], capture_output=True, text=True, timeout=60)
        assert done.returncode == 2 and word in done.stderr
    done = subprocess.run([BENCH, '--helenusd', tmp_path / 'nothing'], capture_output=True,
                          text=True, timeout=60)
    assert done.returncode == 1 and 'is no program' in done.stderr


def warm_up(rate, compiling, limit_s=1000):
    """How long a server is warmed up whose throughput and busy compilers are these functions of the
    time."""
    state = bench_warm.WarmUp(60, limit_s)
    while not state.done:
        state.add(5, rate(state.spent_s), 5 * compiling(state.spent_s))
    return state.spent_s, state.warm


def test_warm_means_that_nothing_grows_and_compilers_rest():
    grows_for_200_s = lambda t: 1000 + 10 * min(t, 200)  # noqa: E731
    assert warm_up(lambda t: 1000, lambda t: 0) == (65, True)
    assert warm_up(grows_for_200_s, lambda t: 0)[0] > 240
    # Growth that no single burst shows, and compilers that work on while nothing is gained yet.
    assert warm_up(lambda t: 1000 * 1.001 ** min(t, 300), lambda t: 0)[0] > 300
    assert warm_up(lambda t: 1000, lambda t: 0.4 if t < 120 else 0) == (125, True)
    assert warm_up(lambda t: 1000, lambda t: 0.4, limit_s=240) == (240, False)


@pytest.mark.slow
def test_compilers_are_seen(tmp_path):
    """A Java process that compiles as it starts; one that is no Java has no compilers."""
    if not shutil.which('java'):
        pytest.skip('no java')
    process = subprocess.Popen(['java', '-Xcomp', '-Xmx64m', '-version'], stdout=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL)
    compilers, used = bench_warm.Compilers([]), 0
    compilers.pids = [process.pid]
    while process.poll() is None:
        try:
            used = max(used, sum(compilers.read().values()))
        except OSError:
            break
    process.wait()
    assert used > 0.05
    assert bench_warm.Compilers([os.getpid()]).used_s() == 0
