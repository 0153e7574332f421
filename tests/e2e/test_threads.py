"""Nodes with many event loops: their threads, their shards, and the move to a larger machine."""

import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import test_snapshots
from admin import Admin
from clusters import eventually
from faults import Faults
from test_addresses import site  # noqa: F401
from test_process import thread_names
from test_runs import Table, metric
from test_stress import stress

COUNTS = 'shards', 'loops', 'memtable_flush_writers', 'concurrent_compactors'


def nodetool(node, *words):
    return test_snapshots.nodetool(node, '-h', node.host, *words)


def counts(node):
    settings = dict(node.connect().query('SELECT name, value FROM system_views.settings').rows)
    return [int(settings[name.encode()]) for name in COUNTS]


def has_few_shards(node):
    return 'few_shards' in str(Admin(node.host, node.directory, node.admin_port).get('health'))


def job_threads(node):
    metric(node, 'helenus_mailbox_messages_total')  # each thread has named itself when it answers
    return {n for n in thread_names(node.process.pid) if re.match('jobs|merges|logsync', n)}


def test_a_new_directory_has_a_shard_for_each_loop(make_node):
    node = make_node('--loops', '20').start()
    assert counts(node) == [20, 20, 10, 10]
    assert len(job_threads(node)) == 21
    assert metric(node, 'helenus_mailbox_messages_total', thread='logsync') > 0
    assert not has_few_shards(node) and 'event loops instead' not in node.log_text()


def test_an_old_directory_limits_the_loops_and_says_so(make_node):
    node = make_node('--shards', '2', '--loops', '2').start()
    node.terminate()
    node.options = ['--shards', '64', '--loops', '64']
    node.start()
    assert counts(node) == [2, 2, 1, 2]
    assert job_threads(node) == {'jobs', 'merges', 'merges2'}
    assert re.search('WARN.*runs 2 event loops instead of 64', node.log_text())
    assert has_few_shards(node)


def test_a_stuck_flush_thread_leaves_work_to_the_others(make_node, tmp_path):
    """It also does not hold up the periodic sync of the commit log, which a flush waits for."""
    faults = Faults(tmp_path)
    node = make_node('--shards', '4', '--loops', '4', '--commitlog-sync', 'periodic',
                     '--memtable-flush-writers', '4').start(env=faults.environment)
    wire = node.connect()
    table = Table(wire, options='WITH memtable_flush_period_in_ms = 1')
    assert 'jobs' in job_threads(node)

    def flushed():
        return sum(f.stat().st_size > 100_000 for f in node.directory.glob('shards/*/data.mdb'))
    assert flushed() == 0
    with faults.stuck(node.process.pid, 'jobs'):
        eventually(lambda: faults.get('thread_has_stopped'))
        table.put(wire, range(800))
        eventually(lambda: flushed() == 3)
    eventually(lambda: flushed() == 4)
    table.check(wire)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_a_stop_waits_while_shards_flush(make_node, tmp_path):
    """The flush takes over a minute, and its rows are in no commit log."""
    faults = Faults(tmp_path)
    node = make_node('--shards', '16', '--loops', '1').start(env=faults.environment)
    wire = node.connect()
    table = Table(wire)
    wire.query('ALTER KEYSPACE ks WITH durable_writes = false')
    table.put(wire, range(800))
    faults.set(data_sync_delay_us=5_000_000)
    node.wanted_dead = True
    node.process.terminate()
    with pytest.raises(subprocess.TimeoutExpired):
        node.process.wait(70)
    faults.set(data_sync_delay_us=0)
    assert node.process.wait(120) == 0
    assert '1 of 16 shards have flushed' in node.log_text()
    table.check(node.start().connect())


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize('sync', ['group', 'periodic'])
def test_sixteen_loops_flush_merge_and_copy_at_once(make_node, sync):
    """The long tier runs it under the thread sanitizer too. The small segments make the syncs of
    the commit log overlap with its writes."""
    node = make_node('--loops', '16', '--memtable-heap-space', '8MiB', '--commitlog-sync', sync,
                     '--commitlog-segment-size', '1MiB', '--commitlog-total-space', '6MiB',
                     '--sorted-runs-from-size', '0MiB', '--write-request-timeout', '120s',
                     '--range-request-timeout', '120s').start()
    values = '--value-size', '1000', '--timeout', '120s'
    load = '--connections', '16', *values
    stress(node, 'write', '--keys', '30000', *load, limit_s=600)
    with ThreadPoolExecutor() as pool:
        writes = pool.submit(stress, node, 'write', '--keys', '30000..59999', *load, limit_s=600)
        for command in 'snapshot', 'compact', 'garbagecollect':
            nodetool(node, command)
        writes.result()
    stress(node, 'write', '--keys', '60000..64999', *load, limit_s=600)
    node.kill()
    found = stress(node.start(), 'scan', '--keys', '65000', '--verify', '--in-flight', '1',
                   '--page-size', '500', *values, limit_s=600)
    assert found['rows'] == 65000


@pytest.mark.slow
def test_a_larger_node_joins_and_the_old_one_leaves(site):  # noqa: F811
    """This and the next test follow tools/manual/larger-machines.md."""
    old = site.node(1, site.at(1)).start()
    table = Table(old.connect())
    table.put(old.connect(), range(200))
    new = site.node(2, site.at(1), '--shards', '20', '--loops', '20').start()
    old.wanted_dead = True
    nodetool(old, 'decommission', '--force')
    old.kill()
    new.terminate()
    new.options += ['--seeds', new.host]
    table.check(new.start().connect())
    assert counts(new)[:2] == [20, 20]


@pytest.mark.slow
def test_a_node_replaces_itself_to_get_more_shards(site):  # noqa: F811
    *others, node = (site.node(n, site.at(1)).start() for n in (1, 2, 3))
    table = Table(node.connect(), factor=3)
    table.put(node.connect(), range(200), cl='QUORUM')
    node.terminate()
    node.options += ['--shards', '20', '--loops', '20']
    assert has_few_shards(node.start())
    eventually(lambda: nodetool(node, 'status').count('\nUN ') == 3)
    nodetool(node, 'repair', '-full')
    node.terminate()
    eventually(lambda: all('\nDN ' in nodetool(other, 'status') for other in others))
    shutil.rmtree(node.directory)
    node.options += ['--replace-address-first-boot', node.host]
    assert counts(node.start())[:2] == [20, 20] and not has_few_shards(node)
    for other in others:
        other.terminate()
    table.check(node.connect())
