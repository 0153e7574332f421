"""What `tools/bench --transactions` measures: transactions over one, two and five partitions beside
an IF, on one node or, with --cluster, on three. Keys are taken in turn from so many that requests
do not meet, but for the hot row, which all of them want. The IF is of a table without a
transactional_mode."""

from __future__ import annotations

import dataclasses
import itertools
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from measure import warm
from measure.pipeline import Pipeline, encoded
from measure.said import number, say
from measure.servers import Server

if TYPE_CHECKING:
    from measure.run import Bench

CASSANDRA_WITH_TRANSACTIONS = "6.0-alpha2"
IN_FLIGHT, BURST_S = 32, 5
ADD = "UPDATE bench.accounts SET n += 1 WHERE k = ?; "
LET = "LET x = (SELECT n FROM bench.accounts WHERE k = ?); "


def transaction(body: str) -> str:
    return f"BEGIN TRANSACTION {body}COMMIT TRANSACTION"


@dataclasses.dataclass
class Work:
    name: str
    statement: str
    keys: tuple[int, ...] = (0,)  # which of a request's partitions each marker names
    rows: int = 0  # of an answer
    is_hot: bool = False


IF = Work("IF", "UPDATE bench.plain SET n = 1 WHERE k = ? IF n >= 0", rows=1)
WORKS = (
    IF,
    Work("plain, mode full", "UPDATE bench.accounts SET n = 1 WHERE k = ?"),
    Work("1 partition", transaction(ADD)),
    Work(
        "2 partitions",
        transaction(f"{LET}SELECT x.n; IF x.n >= 0 THEN {ADD}{ADD}END IF "),
        (0, 0, 1),
        1,
    ),
    Work("5 partitions", transaction(ADD * 5), (0, 1, 2, 3, 4)),
    Work("2, only read", transaction("SELECT n FROM bench.accounts WHERE k IN (?, ?); "), (0, 1), 2),
    Work("2, one is hot", transaction(ADD * 2), (0, 1), is_hot=True),
)


class Transactions:
    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.options = bench.options
        self.notes: list[str] = []
        self.turn = itertools.cycle(range(1, self.options.rows))

    def values(self, work: Work, seconds: float) -> Iterator[bytes]:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            keys = [next(self.turn) for _ in range(max(work.keys) + 1)]
            if work.is_hot:
                keys[0] = 0
            yield encoded([keys[i].to_bytes(4) for i in work.keys])

    def load(self, pipeline: Pipeline) -> None:
        factor = 3 if self.options.cluster else 1
        pipeline.query(
            "CREATE KEYSPACE bench WITH replication = "
            f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}"
        )
        for table, mode in (("plain", "off"), ("accounts", "full")):
            pipeline.query(
                f"CREATE TABLE bench.{table} (k int PRIMARY KEY, n int) "
                f"WITH transactional_mode = '{mode}'"
            )
            rows = (encoded([k.to_bytes(4)]) for k in range(self.options.rows))
            pipeline.execute(f"INSERT INTO bench.{table} (k, n) VALUES (?, 0)", rows, IN_FLIGHT, 0)

    def burst(self, p: Pipeline, work: Work, in_flight: int, seconds: float) -> tuple[int, float]:
        """Returns the answers, and the seconds that they took."""
        begun = time.monotonic()
        count = p.execute(work.statement, self.values(work, seconds), in_flight, work.rows)
        return count, time.monotonic() - begun

    def warm_up(self, server: Server, pipeline: Pipeline) -> None:
        """All kinds in turn, as they share most of their code: see warm.py."""
        state = warm.WarmUp(self.options.steady, self.options.warm_limit, len(server.pids))
        compilers = warm.Compilers(server.pids)
        server.pin(self.bench.all_cpus)
        while not state.done:
            bursts = [self.burst(pipeline, w, IN_FLIGHT, BURST_S / len(WORKS)) for w in WORKS]
            took = sum(seconds for _, seconds in bursts)
            per_s = sum(count for count, _ in bursts) / took
            state.add(took, per_s, compilers.used_s())
            say(f"  warming up {state.spent_s:5.0f} s  {server.title:20} {number(per_s):>12}/s")
        server.pin(self.bench.server_cpus)
        if not state.warm:
            self.notes.append(f"{server.title} was not warm yet: it can do better than this.")

    def measure(self, server: Server, pipeline: Pipeline, work: Work) -> dict[str, Any]:
        self.burst(pipeline, work, IN_FLIGHT, self.options.warmup)
        alone, alone_s = self.burst(pipeline, work, 1, self.options.seconds)
        cpu = server.cpu_s()
        count, seconds = self.burst(pipeline, work, IN_FLIGHT, self.options.seconds)
        return {
            "workload": work.name,
            "server": server.name,
            "alone_ms": alone_s * 1000 / alone,
            "per_s": count / seconds,
            "cpu_us": (server.cpu_s() - cpu) * 1e6 / count,
        }

    def text(self) -> str:
        lines = [
            f"{'':18} {'':16} {'alone ms':>9} {f'per s at {IN_FLIGHT}':>12} {'CPU us':>9} "
            f"{'CPU in IFs':>11}"
        ]
        results = self.bench.results
        of_if = {r["server"]: r["cpu_us"] for r in results if r["workload"] == IF.name}
        for work in WORKS:
            for r in (r for r in results if r["workload"] == work.name):
                lines.append(
                    f"{work.name:18} {r['server']:16} {r['alone_ms']:9.2f} {r['per_s']:12,.0f} "
                    f"{r['cpu_us']:9.1f} {r['cpu_us'] / max(of_if[r['server']], 1e-9):11.2f}"
                )
        return "\n".join(lines + self.notes)

    def run(self) -> str:
        for server in (s for s in self.bench.servers if s.name != "helenus-periodic"):
            say(f"{server.title}: {self.options.rows:,} accounts.")
            server.start()
            with Pipeline(server, "QUORUM") as pipeline:
                self.load(pipeline)
                if server.kind == "cassandra" and self.options.steady:
                    self.warm_up(server, pipeline)
                self.bench.results += [self.measure(server, pipeline, work) for work in WORKS]
            server.stop(delete=True)
        return self.text()
