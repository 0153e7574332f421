"""The situations of `tools/bench --pressure` in which clients ask for more than the nodes can do."""

from __future__ import annotations

import concurrent.futures
import contextlib
import time
from typing import TYPE_CHECKING, Any

from measure import flood, memory, process
from measure.flood import cqlwire  # type: ignore[attr-defined]
from measure.goals import Row
from measure.said import Failure, say
from measure.servers import KEYSPACE, Cluster, Helenus

if TYPE_CHECKING:
    from measure.run import Bench

ENDLESS = "while (c > -1) { c = (c + 1) % 1000; } return c;"
CONTAINER_MIB = 256
SMALL = "int x = c; for (int i = 0; i < 220; i++) x += i; return x;"


def percent(rate: float, peak: float) -> float:
    """A server may finish no request at all in the time of a measurement."""
    return 100 * rate / peak if peak else 0


def connect(server: Cluster) -> Any:
    """Connects to the first node, and creates a table whose partitions have one replica."""
    c = cqlwire.Connection(server.hosts.split(",")[0], server.port, version=4, timeout_s=300)
    c.query(
        "CREATE KEYSPACE IF NOT EXISTS overload WITH replication = {'class': 'SimpleStrategy', "
        "'replication_factor': 1}"
    )
    c.query("CREATE TABLE IF NOT EXISTS overload.t (k int, c int, PRIMARY KEY (k, c))")
    time.sleep(1)  # all nodes are to know it
    return c


def fill(c: Any, key: int, rows: int) -> None:
    for first in range(0, rows, 200):
        inserts = (
            f"INSERT INTO overload.t (k, c) VALUES ({key}, {i});" for i in range(first, first + 200)
        )
        c.query(f"BEGIN UNLOGGED BATCH {''.join(inserts)} APPLY BATCH")


def flooded(
    bench: Bench, server: Cluster, key: int, query: str, factors: list[int], p99_goal: str
) -> list[Row]:
    """Sends a query for one partition at multiples of its peak rate, through another node."""
    seconds = 4 * bench.options.seconds
    replica = server.nodetool(0, "getendpoints", "overload", "t", str(key)).split()
    host = next(h for h in server.hosts.split(",") if h not in replica)
    reads = flood.Flood(host, server.port, query)
    reads.at_a_time(8, bench.options.warmup + (seconds if server.kind == "cassandra" else 0))
    usual = reads.at_a_time(8, bench.options.seconds)
    peak = flood.goodput(usual, bench.options.seconds)
    rows = [Row("reads that one replica can serve", peak, "/s", "")]
    for times in factors:
        end = time.monotonic() + seconds
        answers = reads.at_rate(times * peak, seconds)
        after_s = flood.normal_after_s(reads, end, flood.p99_s(usual))
        share = percent(flood.goodput(answers, seconds), peak)
        p99_ms = 1000 * flood.p99_s(answers)
        rows += [
            Row(f"{times} times as many: served within 2 s", share, "% of that", "80 or more"),
            Row(f"{times} times as many: p99 of those served", p99_ms, "ms", p99_goal),
            Row(f"{times} times as many: normal again after", after_s, "s", "2 at most"),
        ]
    reads.close()
    return rows


def overload(bench: Bench, server: Cluster) -> list[Row]:
    """Reads of one row that lies behind many tombstones."""
    with contextlib.closing(connect(server)) as c:
        query = flood.make_partition(c, "overload.t", 0, 40_000)
    return flooded(bench, server, 0, query, [3, 10], "200 at most")


def aggregates(bench: Bench, server: Cluster) -> list[Row]:
    """Aggregates over a large partition."""
    with contextlib.closing(connect(server)) as c:
        fill(c, 1, bench.options.rows)
    return flooded(bench, server, 1, "SELECT max(c) FROM overload.t WHERE k = 1", [8], "")


def scans(bench: Bench, server: Cluster) -> list[Row]:
    """Point reads beside 16 concurrent COUNT(*), all on the first node."""
    keys = ["--keys", str(bench.options.rows)]
    bench.stress(server, "write", 128, *keys)
    server.settle()
    both = [*keys, "--host", server.hosts.split(",")[0], "--consistency", "ONE"]
    both += ["--max-errors", "0", "--duration", f"{4 * bench.options.seconds}s"]
    count, read = [*both, "-n", "1000000", "--timeout", "120s"], [*both, "--rate", "1000"]
    bench.stress(server, "read", 4, *read)  # to warm up
    alone = bench.stress(server, "count", 16, *count)
    running = bench.begin(server, "count", 16, *count)
    latency = bench.stress(server, "read", 4, *read)["latency_us"]
    beside = bench.end(running)
    rates = [found["operations"] / found["elapsed_s"] for found in (alone, beside)]
    return [
        Row("point reads beside 16 scans: median", latency["p50"] / 1000, "ms", "2 at most"),
        Row("point reads beside 16 scans: p99", latency["p99"] / 1000, "ms", "10 at most"),
        Row("the scans alone", rates[0], "/s", ""),
        Row("the scans beside the reads", percent(rates[1], rates[0]), "% of that", "80 or more"),
    ]


def writes(bench: Bench, server: Cluster) -> list[Row]:
    """Writes at three times the peak rate, with up to 16,384 in flight for each node."""
    keys, seconds = ["--keys", str(bench.options.rows)], bench.options.seconds
    bench.stress(server, "write", 128, *keys)
    usual = bench.stress(server, "overwrite", 256, *keys, "--duration", f"{seconds}s")
    peak = usual["operations"] / usual["elapsed_s"]
    too_many = [*keys, "--duration", f"{4 * seconds}s", "--rate", str(int(3 * peak))]
    found = bench.stress(server, "overwrite", 16_384, *too_many, "--max-errors", "0")
    end = time.monotonic() - (found["elapsed_s"] - 4 * seconds)
    probe = flood.Flood(
        server.hosts.split(",")[0], server.port, f"DELETE FROM {KEYSPACE}.data WHERE k = 0"
    )
    after_s = flood.normal_after_s(probe, end, usual["latency_us"]["p99"] / 1e6)
    probe.close()
    share = percent(found["operations"] / found["elapsed_s"], peak)
    most_mib = max(p["resident_most_bytes"] for p in found["servers"]) / 2**20
    return [
        Row("writes that the cluster can take", peak, "/s", ""),
        Row("3 times as many: served", share, "% of that", "80 or more"),
        Row("3 times as many: memory of a node", most_mib, "MiB", ""),
        Row("3 times as many: normal again after", after_s, "s", "2 at most"),
    ]


def functions(bench: Bench, server: Cluster) -> list[Row]:
    """Point reads beside an endless loop in a function, and beside many short calls."""
    if server.kind == "cassandra":  # it ends a node whose function does not return
        return []
    with (
        contextlib.closing(connect(server)) as c,
        contextlib.closing(connect(server)) as other,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        fill(c, 2, 4000)
        c.query("CREATE TABLE IF NOT EXISTS overload.u (k int PRIMARY KEY, v int)")
        for name, body in (("endless", ENDLESS), ("small", SMALL)):
            c.query(
                f"CREATE FUNCTION overload.{name}(c int) RETURNS NULL ON NULL INPUT RETURNS int "
                f"LANGUAGE java AS '{body}'"
            )
        calls = ", ".join(f"overload.small(overload.small(c)) AS a{i}" for i in range(20))
        point_read = "SELECT c FROM overload.t WHERE k = 2 AND c = 0"
        rows = []
        for name, statement in (
            ("an endless loop", "SELECT overload.endless(c) FROM overload.t WHERE k = 2"),
            ("many calls", f"SELECT {calls} FROM overload.t WHERE k = 2"),
            (
                "an endless loop in a conditional update",
                "INSERT INTO overload.u (k, v) VALUES (2, overload.endless(0)) IF NOT EXISTS",
            ),
        ):
            running = pool.submit(other.query, statement)
            answers = flood.timed(c, [point_read], lambda: not running.done())  # noqa: B023
            p99_ms = 1000 * flood.p99_s(answers)
            rows.append(Row(f"point reads beside {name}: p99", p99_ms, "ms", "10 at most"))
    return rows


def container(bench: Bench, server: Cluster) -> list[Row]:
    """Values of 1 MB on a separate node with 16 shards, in a control group of 256 MiB."""
    if server.kind == "cassandra":  # its heap alone is larger
        return []
    node = Helenus(bench, "group", "helenus-container")
    try:
        node.group = memory.Group(node.name, CONTAINER_MIB << 20)
    except OSError as e:
        say(f"  Skipped, because no control group can be created: {e}")
        return []
    node.settings = ["--shards", "16", "--loops", "1"]
    bench.servers.append(node)  # so that it is removed however the benchmark ends
    node.launch()
    alone = ["--replication", "1", "--timeout", "60s", "--max-errors", "0"]
    large = [*alone, "--table", "large", "--value-size", "1000000"]
    large += ["--keys", "40" if bench.options.quick else "400"]
    loads = {
        "small writes": ["write", *alone, "--keys", str(5 * bench.options.rows)],
        "writes of 1 MB": ["write", *large, "--connections", "8", "--in-flight", "16"],
        "reads of 1 MB": ["read", *large, "--connections", "32", "--in-flight", "32"],
        "scans of 1 MB rows": ["scan", *large, "--connections", "8", "--in-flight", "4"],
    }
    rows = []
    for name, (command, *arguments) in loads.items():
        load, most = bench.begin(node, command, 128, *arguments), 0
        while load.process.poll() is None:
            most = max(most, process.status_bytes(node.pids[0], "RssAnon"))
            time.sleep(0.01)
        found = bench.end(load, may_fail=True)
        if node.group.killed():
            raise Failure(f"{name} needed more than {CONTAINER_MIB} MiB")
        rows += [
            Row(f"{name}: own memory", most / 2**20, "MiB", f"under {CONTAINER_MIB}"),
            Row(f"{name}: served", found["operations"] / found["elapsed_s"], "/s", ""),
        ]
    node.stop(delete=True)
    return rows
