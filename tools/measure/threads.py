"""What `tools/bench --threads` measures: the CPU time of each thread of a node for each operation,
with few and many event loops. The busiest thread gives the rate that the node could reach if each
thread had a core. That ceiling is computed, so a small machine can estimate it for a large one."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import re
import sys
import time
import unittest.mock
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from measure import process
from measure.said import say
from measure.servers import KEYSPACE, ROOT, Helenus

if TYPE_CHECKING:
    from measure.run import Bench

sys.path[:0] = [str(ROOT / "tests/golden"), str(ROOT / "tests/e2e")]
import cqlwire  # type: ignore[import-not-found]  # noqa: E402
from admin import Admin  # type: ignore[import-not-found]  # noqa: E402
from faults import Faults  # type: ignore[import-not-found]  # noqa: E402

LOOPS = (2, 16, 64)
# Each loop has one connection with so many writes in flight. The reads in flight are divided among
# the connections, because a node with a few cores would shed more.
IN_FLIGHT = 256
# The memtables hold about a third of the rows, so that flushes run throughout.
MEMTABLE_BYTES_PER_ROW = 100
FLUSH_THREADS, SYNC_DELAY_MS = (1, 2, 4, 8, 16), 20
KINDS = ("loop", "jobs", "merges", "commitlog", "logsync", "other")


@dataclasses.dataclass
class Use:
    """What a thread has used so far."""

    name: str
    cpu_ns: int = 0
    wake_ups: int = 0


def uses_of(pid: int) -> dict[int, Use]:
    """Returns the threads of a process by their ids."""
    found = {}
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
            status = dict(re.findall(r"^(\w+):\s*(.*)$", (task / "status").read_text(), re.M))
            cpu_ns = int((task / "schedstat").read_text().split()[0])
            found[int(task.name)] = Use(
                status["Name"], cpu_ns, int(status["voluntary_ctxt_switches"])
            )
    return found


def kind_of(name: str) -> str:
    kind = name.rstrip("-0123456789")
    return kind if kind in KINDS else "other"


class Threads:
    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.rows: int = bench.options.rows
        self.server = Helenus(bench, "group")
        self.server.admin_port = process.free_port()
        bench.servers = [self.server]

    @contextlib.contextmanager
    def node(self, loops: int, *settings: str) -> Iterator[None]:
        # Many loops on a few cores are slow, which must not fail their requests.
        patient = ["--write-request-timeout", "120s", "--read-request-timeout", "120s"]
        self.server.settings = ["--loops", str(loops), *patient, *settings]
        self.server.launch()
        self.bench.stress(self.server, "write", 1, "--keys", 1)  # which creates the table
        yield
        self.server.stop(delete=True)

    def send(self, command: str, loops: int) -> None:
        each = IN_FLIGHT // loops if command == "read" else IN_FLIGHT
        self.bench.stress(
            self.server,
            command,
            IN_FLIGHT,
            *("--keys", self.rows, "--operations", self.rows, "--timeout", "120s"),
            *("--connections", loops, "--in-flight", each),
        )

    def flush(self) -> None:
        Admin("127.0.0.1", self.server.directory, self.server.admin_port).post("flush")

    def measure(self, workload: str, command: str, loops: int) -> dict[str, Any]:
        say(f"{workload} with {loops} loops.")
        before = uses_of(self.server.pids[0])
        self.send(command, loops)
        self.flush()
        cpu_us: dict[str, float] = {}
        wake_ups = 0
        for thread, use in uses_of(self.server.pids[0]).items():
            was = before.get(thread, Use(use.name))
            us = (use.cpu_ns - was.cpu_ns) / 1000 / self.rows
            cpu_us[use.name] = cpu_us.get(use.name, 0) + us
            wake_ups += use.wake_ups - was.wake_ups
        return {
            "workload": workload,
            "loops": loops,
            "thread_cpu_us": cpu_us,
            "wake_ups": wake_ups / self.rows,
            "ceiling_per_s": 1e6 / max(cpu_us.values()),
        }

    def measure_loops(self, loops: int) -> Iterator[dict[str, Any]]:
        mib = max(32, self.rows * MEMTABLE_BYTES_PER_ROW >> 20)
        with self.node(loops, "--memtable-heap-space", f"{mib}MiB"):
            yield self.measure("insert", "write", loops)
            yield self.measure("read", "read", loops)
            # Only a flush that is much smaller than the table becomes a sorted run.
            self.server.settings += ["--memtable-heap-space", f"{mib // 4}MiB"]
            self.server.settle()
            yield self.measure("overwrite", "overwrite", loops)
        with self.node(loops, "--memtable-heap-space", f"{mib}MiB"):
            with contextlib.closing(cqlwire.Connection("127.0.0.1", self.server.port)) as c:
                c.query(f"CREATE INDEX ON {KEYSPACE}.data (v0)")
            yield self.measure("indexed", "write", loops)

    def measure_slow_syncs(self, faults: Faults, threads: int) -> dict[str, Any]:
        """Times one flush of all shards, which mostly waits for its syncs."""
        say(f"A flush with slow syncs on {threads} threads.")
        loops = max(FLUSH_THREADS)
        with (
            unittest.mock.patch.dict(os.environ, faults.environment),
            self.node(loops, "--memtable-flush-writers", str(threads)),
        ):
            self.bench.stress(self.server, "write", IN_FLIGHT, "--keys", min(self.rows, 10_000))
            faults.set(data_sync_delay_us=SYNC_DELAY_MS * 1000)
            began = time.monotonic()
            self.flush()
            took_s = time.monotonic() - began
            faults.set(data_sync_delay_us=0)
        return {"workload": "slow syncs", "threads": threads, "flush_s": took_s}

    def run(self) -> str:
        rates = [r for loops in LOOPS for r in self.measure_loops(loops)]
        faults = Faults(self.bench.directory)
        flushes = [self.measure_slow_syncs(faults, threads) for threads in FLUSH_THREADS]
        self.bench.results += rates + flushes
        return "\n".join(
            [
                "CPU time per operation in us, of the busiest thread of each kind and of all:",
                f"{'':10}loops{''.join(f'{k:>10}' for k in (*KINDS, 'all', 'wake-ups'))}"
                "  computed ceiling",
                *map(line_of, sorted(rates, key=lambda r: r["workload"])),
                f"\nA flush of all shards, with {SYNC_DELAY_MS} ms added to each sync:",
                *(f"{r['threads']:4} threads {r['flush_s']:6.2f} s" for r in flushes),
            ]
        )


def line_of(result: dict[str, Any]) -> str:
    cpu_us = result["thread_cpu_us"]
    busiest = [max((us for n, us in cpu_us.items() if kind_of(n) == k), default=0) for k in KINDS]
    figures = "".join(f"{x:10.3f}" for x in (*busiest, sum(cpu_us.values()), result["wake_ups"]))
    return f"{result['workload']:10}{result['loops']:5}{figures}{result['ceiling_per_s']:16,.0f}/s"
