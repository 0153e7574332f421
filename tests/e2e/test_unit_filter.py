"""A node under the system call filter of the systemd unit. If it ends with the status -31 (SIGSYS),
it has made a call that the unit denies: see unit_filter.py."""

import signal
import subprocess
import sys

import pytest

import unit_filter
from test_runs import KEYS, Table, add_runs, evict, metric
from test_snapshots import nodetool

pytestmark = pytest.mark.unsanitized('sanitizers make system calls of their own')
FILTERED = [sys.executable, unit_filter.__file__]


def test_a_denied_call_is_fatal_even_if_its_error_is_ignored(tmp_path):
    script = 'import ctypes; print("started", flush=True); ctypes.CDLL(None).chroot(b"")'
    done = subprocess.run([*FILTERED, sys.executable, '-c', script], cwd=tmp_path, timeout=60,
                          stdout=subprocess.PIPE, text=True)
    assert (done.stdout, done.returncode) == ('started\n', -signal.SIGSYS)


@pytest.mark.slow
@pytest.mark.on_disk
def test_a_node_makes_no_call_that_the_unit_denies(make_node, tmp_path):
    node = make_node('--shards', '2', '--sorted-runs-from-size', '0MiB')
    command = FILTERED + node.command()
    node.command = lambda: command
    wire = node.start().connect()
    table = Table(wire)
    table.put(wire, range(10 * KEYS))  # This is more than a start reads ahead.
    nodetool(node, 'flush')
    add_runs(node, wire, table, 1)
    file_system = subprocess.check_output(['stat', '-f', '-c', '%T', node.directory]).strip()
    can_park = file_system != b'tmpfs' and 'the file system ignores it' not in node.log_text()

    assert node.terminate() == 0
    evict(node)
    table.check(node.start().connect())
    assert metric(node, 'helenus_parked_reads_total') > 0 or not can_park

    nodetool(node, 'scrub')
    nodetool(node, 'snapshot', '-t', 'one', 'ks')
    nodetool(node, 'backup', str(tmp_path / 'backup'), 'ks')
    nodetool(node, 'compact')
    assert node.terminate() == 0
