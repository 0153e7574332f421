"""helenus-stress against a node: every command, its checks, its rate, its errors; its JSON adds up.
"""

import json
import os
import pathlib
import signal
import subprocess
import time

import pytest

import helenus

SECOND = 1e6  # in microseconds


def program():
    """helenus-stress: $HELENUS_STRESS, or the one built beside the server that is tested."""
    named = os.environ.get('HELENUS_STRESS')
    if named:
        return named
    server = helenus.binary()
    found = server and server.with_name('helenus-stress')
    if not found or not found.exists():
        pytest.fail('no helenus-stress: build it, or set HELENUS_STRESS')
    return str(found)


def command(server, *words):
    return [program(), *[str(w) for w in words], '--host', f'{server.host}:{server.port}', '--json',
            '-', '-i', '0.2']


def stress(server, *words, status=0, limit_s=120):
    """Runs to the end; the parsed JSON, after checking that it adds up."""
    done = subprocess.run(command(server, *words), capture_output=True, text=True, timeout=limit_s)
    assert done.returncode == status, done.stderr + done.stdout[-2000:]
    return checked(done) if done.stdout else None


def checked(done):
    r = json.loads(done.stdout)
    r['text'] = done.stderr
    assert r['status'] == done.returncode
    latency = r['latency_us']
    if r['operations']:
        assert latency['count'] == r['operations']
        ascending = [latency[q] for q in ('min', 'p50', 'p95', 'p99', 'p99_9', 'max')]
        assert ascending == sorted(ascending)
        assert latency['min'] <= latency['mean'] <= latency['max']
        assert r['operations_per_s'] == pytest.approx(r['operations'] / r['elapsed_s'], rel=0.01)
    kinds = [r[k]['count'] for k in ('read_latency_us', 'write_latency_us') if r[k]]
    assert sum(kinds) == r['operations']
    counted = [i for i in r['intervals'] if i['counts']]
    for what in ('operations', 'errors', 'overloaded', 'rows'):
        total = sum(i[what] for i in counted)
        # The interval in which a warm-up ends holds operations of both.
        assert total == r[what] if len(counted) == len(r['intervals']) else total >= r[what], what
    assert sum(r['errors_by_code'].values()) == r['errors']
    return r


@pytest.fixture
def ks(server):
    name = f'stress_{os.getpid()}'
    yield name
    stress_drop = subprocess.run(command(server, 'drop', '-k', name), capture_output=True,
                                 text=True, timeout=60)
    assert stress_drop.returncode == 0, stress_drop.stderr


def test_write_read_scan_count(server, ks):
    table = ('-k', ks, '--keys', '5000', '-s', '5..300', '--columns', 3)
    r = stress(server, 'write', *table, '-f', 64)
    assert r['operations'] == 5000 and r['errors'] == 0
    r = stress(server, 'read', *table, '-n', 20000, '--verify')
    assert r['operations'] == r['rows'] == 20000 and r['verify_failures'] == 0
    r = stress(server, 'overwrite', *table, '-n', 3000, '-d', 'zipfian', '-c', 3, '-t', 2)
    assert r['operations'] == 3000
    r = stress(server, 'mixed', *table, '-n', 20000, '--ratio', '3:1', '--verify', '-d', 'gaussian')
    reads, writes = r['read_latency_us']['count'], r['write_latency_us']['count']
    assert 2.8 < reads / writes < 3.2 and r['rows'] == reads
    r = stress(server, 'scan', *table, '--verify', '--page-size', 100, '-n', 2, '-f', 8)
    assert r['rows'] == 10000 and r['operations'] >= 100
    r = stress(server, 'scan', *table, '--verify', '--ranges', 1)
    assert r['rows'] == 5000
    assert stress(server, 'count', *table, '--verify')['counted'] == 5000
    assert stress(server, 'count', *table, '--verify', '--ranges', 7, '-n', 3)['counted'] == 15000


def test_wide_partitions(server, ks):
    table = ('-k', ks, '--keys', '10', '--rows', 500, '--value-type', 'text')
    assert stress(server, 'write', *table)['operations'] == 5000
    r = stress(server, 'slice', *table, '--slice-rows', 50, '-n', 1000, '--verify')
    assert r['operations'] == 1000 and r['rows'] == 50000
    r = stress(server, 'scan', *table, '--partition', 7, '--page-size', 60, '--verify')
    assert r['rows'] == 500 and r['operations'] == 9
    assert stress(server, 'count', *table, '--partition', 7, '--verify')['counted'] == 500
    assert stress(server, 'scan', *table, '--verify')['rows'] == 5000
    assert stress(server, 'read', *table, '-n', 1000, '--verify')['rows'] == 1000


@pytest.mark.parametrize('version', [3, 4, 5])
@pytest.mark.parametrize('compression', ['none', 'lz4'])
def test_protocols(server, ks, version, compression):
    table = ('-k', ks, '--keys', 500, '--protocol-version', version, '--compression', compression)
    stress(server, 'write', *table)
    assert stress(server, 'read', *table, '-n', 1000, '--verify')['rows'] == 1000
    assert stress(server, 'scan', *table, '--verify', '--page-size', 50)['rows'] == 500


def test_setup_and_drop(server, ks):
    stress(server, 'setup', '-k', ks, '--with', "comment = 'mine'")
    c = server.connect()
    rows = c.query(f"SELECT comment FROM system_schema.tables WHERE keyspace_name = '{ks}'").rows
    assert rows == [[b'mine']]
    stress(server, 'drop', '-k', ks)
    assert c.query(
        f"SELECT comment FROM system_schema.tables WHERE keyspace_name = '{ks}'").rows == []


def test_verify_finds_what_is_wrong(server, ks):
    """A changed value, a missing row, a row too many: the reason of --verify."""
    table = ('-k', ks, '--keys', 100)
    stress(server, 'write', *table)
    c = server.connect()
    c.query(f'UPDATE {ks}.data SET v0 = 0x00 WHERE k = 42')
    c.query(f'DELETE FROM {ks}.data WHERE k = 43')
    r = stress(server, 'read', *table, '-d', 'sequential', '-n', 100, '--verify', status=1)
    assert (r['verify_wrong'], r['verify_missing']) == (1, 1)
    r = stress(server, 'scan', *table, '--verify', status=1)
    assert r['verify_wrong'] == 1 and r['verify_failures'] == 2
    stress(server, 'count', *table, '--verify', status=1)
    assert stress(server, 'read', *table, '-d', 'sequential', '-n', 100)['operations'] == 100


@pytest.mark.slow
def test_rate_is_held(server, ks):
    """An open loop starts what it promised, no more and no less, after a warm-up that does not
    count."""
    table = ('-k', ks, '--keys', 1000)
    stress(server, 'write', *table)
    r = stress(server, 'read', *table, '--rate', 2000, '--duration', '2s', '--warmup', '300ms',
               '-c', 2, '-f', 512, '-t', 2)
    assert r['operations'] + r['late'] == 4000
    if not helenus.sanitized(program()) and server.controlled:
        assert r['late'] == 0
        assert r['operations_per_s'] == pytest.approx(2000, rel=0.05)
    assert r['service_us']['count'] == r['operations']
    assert r['latency_us']['p50'] >= r['service_us']['p50'] * 0.99
    r = stress(server, 'read', *table, '--rate', 1000, '-n', 500)
    assert r['operations'] == 500


@pytest.mark.slow
def test_stall_is_charged_to_all_that_fell_due(make_node):
    """The server stands still for a second of three: a third of the operations waited, not just
    those in flight."""
    node = make_node()
    node.start()
    stress(node, 'write', '--keys', 1000)
    started = subprocess.Popen(command(node, 'read', '--keys', 1000, '--rate', 1000, '--duration',
                                       '3s', '-f', 16),
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    time.sleep(1)
    node.process.send_signal(signal.SIGSTOP)
    time.sleep(1)
    node.process.send_signal(signal.SIGCONT)
    out, err = started.communicate(timeout=60)
    assert started.returncode == 0, err
    r = json.loads(out)
    assert r['operations'] + r['late'] == 3000
    assert r['latency_us']['max'] > 0.9 * SECOND
    # the stall, seen by what should have been sent in it
    assert r['latency_us']['p95'] > 0.5 * SECOND
    assert r['service_us']['p95'] < 0.5 * SECOND      # what a closed loop would have said


@pytest.mark.slow
def test_server_clock_and_memory(make_node):
    node = make_node()
    node.start()
    stress(node, 'write', '--keys', 20000, '-f', 64)
    r = stress(node, 'read', '--keys', 20000, '--duration', '2s', '--server-pid', node.process.pid)
    s = r['servers'][0]
    assert s['pid'] == node.process.pid and s['seen']
    assert 0 < s['cpu_s'] < 20
    assert s['cpu_us_per_operation'] == pytest.approx(s['cpu_s'] * 1e6 / r['operations'], rel=0.01)
    assert 1e6 < s['resident_start_bytes'] <= s['resident_most_bytes']
    assert r['client_cpu_s'] > 0


@pytest.mark.slow
def test_killed_server(make_node):
    """Losing the server ends the run with its errors, soon; a restart within the time-out goes on.
    """
    node = make_node()
    node.start()
    stress(node, 'write', '--keys', 1000)
    read = command(node, 'read', '--keys', 1000, '--duration', '30s', '--timeout', '1s',
                   '--max-errors', 0)
    started = subprocess.Popen(read, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    time.sleep(0.5)
    node.kill()
    out, err = started.communicate(timeout=20)
    r = json.loads(out)
    assert started.returncode == 1 and r['status'] == 1
    assert 1 <= r['errors_by_code']['LOST'] <= 32 and r['errors_by_code']['CONNECT'] >= 1
    assert 'no connection' in r['failure']
    node.start()
    started = subprocess.Popen(command(node, 'read', '--keys', 1000, '--duration', '4s',
                                       '--timeout', '20s', '--verify'),
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    time.sleep(1)
    node.kill()
    node.start()
    out, err = started.communicate(timeout=60)
    r = json.loads(out)
    assert started.returncode == 1 and not r['failure']
    assert r['verify_failures'] == 0 and 'LOST' in r['errors_by_code']
    assert r['intervals'][-2]['operations'] > 0       # it went on


def test_silent_server_times_out(make_node, measured):
    node = make_node()
    node.start()
    stress(node, 'write', '--keys', 1000)
    started = subprocess.Popen(command(node, 'read', '--keys', 1000, '--duration', '1500ms',
                                       '--timeout', '300ms', '-f', 8),
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    time.sleep(0.7)
    node.process.send_signal(signal.SIGSTOP)
    out, err = started.communicate(timeout=30)
    node.process.send_signal(signal.SIGCONT)
    r = json.loads(out)
    assert started.returncode == 1
    assert r['errors_by_code']['CLIENT_TIMEOUT'] >= 8
    assert not measured or r['elapsed_s'] < 3


def test_interrupt_keeps_what_was_measured(server, ks):
    stress(server, 'write', '-k', ks, '--keys', 100)
    started = subprocess.Popen(command(server, 'read', '-k', ks, '--keys', 100, '--duration',
                                       '60s'),
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    time.sleep(1)
    started.send_signal(signal.SIGINT)
    out, err = started.communicate(timeout=20)
    r = json.loads(out)
    assert started.returncode == 1 and r['interrupted'] and r['operations'] > 0


def test_refusals(server, ks):
    def run(*words):
        return subprocess.run([program(), *words], capture_output=True, text=True, timeout=30)
    nobody = ('--port', str(helenus.free_port()))
    assert run('write', '--fast', *nobody).returncode == 2
    assert run('--help').returncode == 0
    done = run('read', *nobody)
    assert done.returncode == 3 and done.stderr.count('\n') == 1
    assert run('read', '--host', f'{server.host}:{server.port}', '-k', ks).returncode == 3


def test_json_file(server, ks, tmp_path):
    path = tmp_path / 'r.json'
    done = subprocess.run([program(), 'write', '-k', ks, '--keys', '100', '--host',
                           f'{server.host}:{server.port}',
                           '--json', str(path), '-i', '0'], capture_output=True, text=True,
                           timeout=60)
    assert done.returncode == 0 and 'write: 100 operations' in done.stdout
    assert json.loads(path.read_text())['operations'] == 100
    assert pathlib.Path(path).read_text().endswith('}\n')
