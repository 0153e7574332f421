"""What the system tells of processes and of the machine, and does with them."""

import contextlib
import ctypes
import os
import pathlib
import platform
import re
import resource
import signal
import socket
import time
from collections.abc import Iterable

TICKS_A_SECOND = os.sysconf("SC_CLK_TCK")


def die_with_parent() -> None:
    """In a child: killed when this program is, even with SIGKILL."""
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


_ports_given: set[int] = set()


def free_port() -> int:
    """Never returns a port twice, as the kernel may while no server has taken it yet."""
    while True:
        with socket.socket() as s:
            s.bind(("127.0.0.1", 0))
            port = int(s.getsockname()[1])
        if port not in _ports_given:
            _ports_given.add(port)
            return port


def cpu_seconds(pid: int) -> float:
    """What the process used so far."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / TICKS_A_SECOND


def exact_cpu_seconds(pid: int) -> float:
    """The same to the nanosecond. Linux derives the id of a process's CPU clock in this way."""
    return time.clock_gettime(~pid << 3 | 2)


def children_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def _all_cores() -> list[float]:
    """Seconds so far: user, nice, system, idle, iowait, irq, softirq, steal."""
    total = pathlib.Path("/proc/stat").read_text().split("\n")[0]
    return [int(n) / TICKS_A_SECOND for n in total.split()[1:9]]


def busy_seconds() -> float:
    """What all cores of the machine did so far, waiting and what is stolen from it left out."""
    user, nice, system, _, _, irq, softirq, _ = _all_cores()
    return user + nice + system + irq + softirq


def stolen_seconds() -> float:
    """How long cores of this virtual machine have wanted to run and its host did not let them."""
    return _all_cores()[7]


def status_bytes(pid: int, field: str) -> int:
    with contextlib.suppress(OSError):
        text = pathlib.Path(f"/proc/{pid}/status").read_text()
        found = re.search(rf"^{field}:\s+(\d+)", text, re.M)
        if found:
            return int(found[1]) * 1024
    return 0


def written_bytes(pid: int) -> int:
    """Bytes that the process had the system write to the disk, or more: whole folios of the page
    cache count."""
    text = pathlib.Path(f"/proc/{pid}/io").read_text()
    return next(
        int(line.split()[1]) for line in text.splitlines() if line.startswith("write_bytes:")
    )


def pin(pid: int, cpus: Iterable[int]) -> None:
    """The process and all its threads run on these cores from now on."""
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(ProcessLookupError):
            os.sched_setaffinity(int(task.name), cpus)


def cpu_model() -> str:
    with contextlib.suppress(OSError):
        found = re.search(r"^model name\s*: (.*)$", pathlib.Path("/proc/cpuinfo").read_text(), re.M)
        if found:
            return found[1]
    return platform.machine()
