"""A plug-in of pytest that prints the CPU time of each test, with that of all its processes.

The launcher's nodes outlive their parent. Each process of pytest therefore adopts its orphans, and
leaves those that have ended as zombies, whose times can still be read, until the session ends."""

import contextlib
import ctypes
import os
import pathlib

import pytest

PR_SET_CHILD_SUBREAPER = 36
_of_zombies = {}
_until_now = 0
_terminal = None


def ticks_of(pid):
    """The time of a process, of the children that it has waited for, and of its other ones."""
    if pid in _of_zombies:
        return _of_zombies[pid]
    try:
        fields = pathlib.Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
    except OSError:
        return 0
    ticks = sum(map(int, fields[11:15]))
    if fields[0] == 'Z':
        _of_zombies[pid] = ticks
    for path in pathlib.Path(f'/proc/{pid}/task').glob('*/children'):
        with contextlib.suppress(OSError):
            ticks += sum(map(ticks_of, path.read_text().split()))
    return ticks


def pytest_collection_finish():
    global _until_now
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    _until_now = ticks_of(os.getpid())


def pytest_sessionstart(session):
    global _terminal
    _terminal = session.config.option.verbose > 0 and session.config.get_terminal_writer()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(call):
    global _until_now
    report = yield
    if call.when == 'teardown':
        before, _until_now = _until_now, ticks_of(os.getpid())
        report.cpu_s = (_until_now - before) / os.sysconf('SC_CLK_TCK')
    return report


def pytest_runtest_logreport(report):
    if _terminal and hasattr(report, 'cpu_s'):
        _terminal.write(f'\nCPU {report.cpu_s:.2f} s {report.nodeid}')


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish():
    """Waiting for the zombies adds their time to that of pytest."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
