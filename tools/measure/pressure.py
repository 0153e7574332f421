"""What `tools/bench --pressure` measures: three nodes of which one is neither well nor dead. Each
situation is a function in SITUATIONS that takes a running cluster, leaves it well, and returns its
rows."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from measure import flood
from measure.flood import cqlwire  # type: ignore[attr-defined]
from measure.said import say
from measure.servers import Cluster

if TYPE_CHECKING:
    from measure.run import Bench


@dataclasses.dataclass
class Row:
    what: str
    value: float
    unit: str
    goal: str


def overload(bench: Bench, server: Cluster) -> list[Row]:
    """Reads of one partition that has one replica, through another node."""
    seconds = 4 * bench.options.seconds
    hosts = server.hosts.split(",")
    c = cqlwire.Connection(hosts[0], server.port, version=4, timeout_s=300)
    c.query(
        "CREATE KEYSPACE overload WITH replication = {'class': 'SimpleStrategy', "
        "'replication_factor': 1}"
    )
    c.query("CREATE TABLE overload.t (k int, c int, PRIMARY KEY (k, c))")
    time.sleep(1)  # all nodes are to know it
    query = flood.make_partition(c, "overload.t", 0, 40_000)
    c.close()
    replica = server.nodetool(0, "getendpoints", "overload", "t", "0").split()
    reads = flood.Flood(next(h for h in hosts if h not in replica), server.port, query)
    reads.at_a_time(8, bench.options.warmup + (seconds if server.kind == "cassandra" else 0))
    usual = reads.at_a_time(8, bench.options.seconds)
    peak = flood.goodput(usual, bench.options.seconds)
    rows = [Row("reads that one replica can serve", peak, "/s", "")]
    for times in (3, 10):
        end = time.monotonic() + seconds
        answers = reads.at_rate(times * peak, seconds)
        after_s = flood.normal_after_s(reads, end, flood.p99_s(usual))
        share = 100 * flood.goodput(answers, seconds) / peak
        rows += [
            Row(f"{times} times as many: served within 2 s", share, "% of that", "80 or more"),
            Row(f"{times} times as many: p99 of those served", flood.p99_s(answers), "s", ""),
            Row(f"{times} times as many: normal again after", after_s, "s", "2 at most"),
        ]
    reads.close()
    return rows


SITUATIONS: list[Callable[[Bench, Cluster], list[Row]]] = [overload]


class Pressure:
    def __init__(self, bench: Bench) -> None:
        self.bench = bench

    def run(self) -> str:
        lines: list[str] = []
        for server in self.bench.clusters():
            server.start()
            lines.append(server.title)
            for situation in SITUATIONS:
                say(f"{server.title}: {situation.__name__}.")
                for row in situation(self.bench, server):
                    self.bench.results.append(
                        {"workload": situation.__name__, "server": server.name}
                        | dataclasses.asdict(row)
                    )
                    goal = f"goal: {row.goal}" if row.goal else ""
                    lines.append(f"  {row.what:50} {row.value:8.1f} {row.unit:10} {goal}".rstrip())
            server.stop(delete=True)
        return "\n".join(lines)
