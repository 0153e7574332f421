"""What `tools/bench --pressure` measures: three nodes of which one is neither well nor dead. Each
situation is a function in SITUATIONS that takes a running cluster, leaves it well, and returns its
rows."""

from __future__ import annotations

import concurrent.futures
import contextlib
import dataclasses
import itertools
import os
import signal
import sys
import time
import unittest.mock
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from measure import flood, overload
from measure.flood import cqlwire  # type: ignore[attr-defined]
from measure.goals import Row
from measure.said import say
from measure.servers import KEYSPACE, ROOT, Cluster, HelenusCluster

if TYPE_CHECKING:
    from measure.run import Bench

sys.path.insert(0, str(ROOT / "tests/e2e"))
from faults import Faults  # type: ignore[import-not-found]  # noqa: E402

WRITE = "INSERT INTO gray.t (k, v) VALUES ({0}, 1)"
REQUESTS = [
    WRITE,
    "SELECT v FROM gray.t WHERE k = {0}",
    f"BEGIN BATCH {WRITE}; INSERT INTO gray.t (k) VALUES (-{{0}}); APPLY BATCH",
    "UPDATE gray.t SET v = 2 WHERE k = {0} IF v = 1",
    "SELECT k FROM gray.t",
]


def connect(server: Cluster, node: int) -> Any:
    """A connection to that node, once the table of REQUESTS is there."""
    c = cqlwire.Connection(server.hosts.split(",")[node], server.port, version=4, timeout_s=300)
    c.query(
        "CREATE KEYSPACE IF NOT EXISTS gray WITH replication = {'class': 'SimpleStrategy', "
        "'replication_factor': 3}"
    )
    c.query("CREATE TABLE IF NOT EXISTS gray.t (k int PRIMARY KEY, v int)")
    return c


def for_s(seconds: float) -> Callable[[], bool]:
    end = time.monotonic() + seconds
    return lambda: time.monotonic() < end


@contextlib.contextmanager
def faults_of_last(bench: Bench, server: Cluster) -> Iterator[Any]:
    """The last node runs with the library of faults meanwhile, which bends Helenus only."""
    faults = Faults(bench.directory)
    server.stop_last()
    with unittest.mock.patch.dict(os.environ, faults.environment):
        server.start_last()
    time.sleep(0 if bench.options.quick else 10)  # until then it is asked last anyway
    yield faults
    server.stop_last()
    server.start_last()


def hung_thread(bench: Bench, server: Cluster) -> list[Row]:
    """Requests of all kinds through the first node, while a loop of the last one stands still."""
    if server.kind == "cassandra":
        return []
    with faults_of_last(bench, server) as faults, contextlib.closing(connect(server, 0)) as c:
        well_ms = 1000 * flood.p99_s(flood.timed(c, REQUESTS, for_s(bench.options.seconds)))
        with faults.stuck(server.pids[-1], "loop-0"):
            answers = flood.timed(c, REQUESTS, for_s(4 * bench.options.seconds))
    goal = f"{2 * well_ms + 5:.1f} at most"
    return [
        Row("all kinds of requests: p99", well_ms, "ms", ""),
        Row("a thread hangs: p99", 1000 * flood.p99_s(answers), "ms", goal),
        Row("a thread hangs: failed", sum(a.error is not None for a in answers), "requests", "0"),
    ]


def frozen_leader(bench: Bench, server: Cluster) -> list[Row]:
    """The first conditional update of a contended partition after its first replica has frozen."""
    last = server.hosts.split(",")[-1]
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(8) as pool:
        clients = [
            stack.enter_context(contextlib.closing(connect(server, i % 2))) for i in range(8)
        ]
        key = next(
            k
            for k in itertools.count(100)
            if server.nodetool(0, "getendpoints", "gray", "t", str(k)).split()[0] == last
        )
        update = [f"UPDATE gray.t SET v = 2 WHERE k = {key} IF EXISTS"]
        clients[0].query(WRITE.format(key), cl="ALL")
        goes_on = for_s(bench.options.seconds)
        list(pool.map(lambda c: flood.timed(c, update, goes_on), clients))
        time.sleep(0.1)  # an update that the leader may have received has an unknown result
        os.kill(server.pids[-1], signal.SIGSTOP)
        stack.callback(os.kill, server.pids[-1], signal.SIGCONT)
        [answer] = flood.timed(clients[0], update, lambda: False)
    return [
        Row("first conditional update after a freeze", answer.took_s, "s", "1 at most"),
        Row("first conditional update: failed", answer.error is not None, "requests", "0"),
    ]


def wrong_clock(bench: Bench, server: Cluster) -> list[Row]:
    """Writes through a node whose clock has stepped."""
    if server.kind == "cassandra":
        return []
    off_s = 0.0
    with faults_of_last(bench, server) as faults, contextlib.closing(connect(server, 2)) as c:
        faults.set(clock_ahead_s=7200)
        goes_on = for_s(5 * bench.options.seconds)
        while goes_on():
            c.query(WRITE.format(0), cl="QUORUM")
            [[written]] = c.query("SELECT writetime(v) FROM gray.t WHERE k = 0", cl="QUORUM").rows
            off_s = max(off_s, abs(int.from_bytes(written, "big") / 1e6 - time.time()))
            time.sleep(0.05)
        faults.set(clock_ahead_s=0)
    return [Row("a clock is 2 h ahead: timestamps are off by", off_s, "s", "1 at most")]


def copies(bench: Bench, server: Cluster) -> list[Row]:
    """Writes while all nodes copy, compact and drop a table of --rows rows."""

    def on_all(*arguments: str) -> None:
        for node in range(3):
            server.nodetool(node, *arguments)

    bench.stress(server, "write", 128, "--keys", bench.options.rows)
    on_all("flush")
    with (
        contextlib.closing(connect(server, 0)) as c,
        contextlib.closing(connect(server, 1)) as other,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        well_ms = 1000 * flood.p99_s(flood.timed(c, [WRITE], for_s(bench.options.seconds)))
        rows = [Row("writes: p99", well_ms, "ms", "")]
        jobs: dict[str, Callable[[], object]] = {
            "a snapshot": lambda: on_all("snapshot"),
            "a compaction": lambda: on_all("compact"),
            "a DROP": lambda: other.query(f"DROP KEYSPACE {KEYSPACE}"),
        }
        for name, job in jobs.items():
            running = pool.submit(job)
            p99_s = flood.p99_s(flood.timed(c, [WRITE], lambda: not running.done()))  # noqa: B023
            running.result()
            goal = f"{2 * well_ms:.1f} at most"
            rows.append(Row(f"writes during {name}: p99", 1000 * p99_s, "ms", goal))
    return rows


SITUATIONS: list[Callable[[Bench, Cluster], list[Row]]] = [
    overload.overload,
    overload.aggregates,
    overload.functions,
    overload.scans,
    overload.writes,
    overload.container,
    copies,
    frozen_leader,
    hung_thread,
    wrong_clock,
]


class Pressure:
    def __init__(self, bench: Bench) -> None:
        self.bench = bench

    def run(self) -> str:
        lines: list[str] = []
        for server in self.bench.clusters():
            if isinstance(server, HelenusCluster):  # as in Cassandra, so that it skips no dead rows
                server.configure(tombstone_failure_threshold=100_000)
            server.start()
            lines.append(server.title)
            for situation in SITUATIONS:
                say(f"{server.title}: {situation.__name__}.")
                lines.append(f" {situation.__name__}")
                for row in situation(self.bench, server):
                    self.bench.results.append(
                        {"workload": situation.__name__, "server": server.name}
                        | dataclasses.asdict(row)
                    )
                    goal = f"goal: {row.goal}" if row.goal else ""
                    lines.append(f"  {row.what:50} {row.value:8.1f} {row.unit:10} {goal}".rstrip())
                    say(lines[-1])
            server.stop(delete=True)
        return "\n".join(lines)
