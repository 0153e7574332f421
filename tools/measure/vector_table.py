"""The table of `tools/bench --vectors` on one server: its writes and searches, and their cost."""

from __future__ import annotations

import dataclasses
import itertools
import statistics
import time
from collections.abc import Iterator, Sequence

import numpy  # type: ignore[import-not-found]

from measure import process, warm
from measure.pipeline import Pipeline, cqlwire, encoded
from measure.run import BURST_S
from measure.said import Failure, say
from measure.servers import KEYSPACE, Helenus, Server
from measure.vector_data import WANTED, Data

TABLE = f"{KEYSPACE}.vectors"
# The share of the rows that have each value of the column `tag`. The other rows have the next one.
TAG_SHARES = 0.5, 0.05, 0.001
IN_FLIGHT = 250
QUIET_CORES, QUIET_LIMIT_S = 0.02, 1800
ROUND_QUERIES, ROUNDS_MIN = 50, 4


@dataclasses.dataclass
class Searches:
    queries: int
    recall: float
    cpu_ms: float
    p50_ms: float


def split(queries: numpy.ndarray) -> tuple[numpy.ndarray, numpy.ndarray]:
    """The queries that warm a server up, and those that count. They differ, because an index may
    tune itself to the queries that it has seen."""
    return queries[: len(queries) // 5], queries[len(queries) // 5 :]


class Table:
    """It starts the server with an empty directory, and removes that in the end. If the rows have
    tenants, these are their tags, and the table has a partition for each."""

    def __init__(self, server: Server, data: Data, tenants: numpy.ndarray | None = None) -> None:
        self.server, self.data, self.options = server, data, server.bench.options
        places = numpy.random.default_rng(2).permutation(len(data.rows)) / len(data.rows)
        self.tags = numpy.searchsorted(numpy.cumsum(TAG_SHARES), places, "right")
        self.key = "id"
        if tenants is not None:
            self.tags, self.key = tenants, "tag, id"
        self.axes = numpy.arange(data.dimension)
        self.ids = numpy.empty(0, int)  # of the rows that it has
        self.write_cpu_s = 0.0

    def __enter__(self) -> Table:
        if isinstance(self.server, Helenus):
            self.server.admin_port = process.free_port()
        self.server.start()
        self.connect()
        self.client.query(
            f"CREATE KEYSPACE {KEYSPACE} WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 1}"
        )
        self.client.query(
            f"CREATE TABLE {TABLE} "
            f"(id int, tag int, v vector<float, {self.data.dimension}>, PRIMARY KEY ({self.key}))"
        )
        return self

    def __exit__(self, *_: object) -> None:
        self.client.connection.close()
        self.server.stop(delete=True)

    def connect(self) -> None:
        self.client = Pipeline(self.server)
        self.prepared: dict[str, cqlwire.Result] = {}

    def index(self, column: str, options: str = "{}") -> None:
        self.client.query(
            f"CREATE INDEX ON {TABLE} ({column}) USING 'sai' WITH OPTIONS = {options}"
        )
        self.wait_until_quiet()

    def cpu_s(self) -> float:
        return sum(map(process.exact_cpu_seconds, self.server.pids))

    def wait_until_quiet(self) -> None:
        """Background work may begin after an idle second, so one quiet second is not enough."""
        step_s, steps = (0.1, 1) if self.options.quick else (1, 3)
        # An idle JVM is never quite quiet.
        cores = QUIET_CORES * (5 if self.server.kind == "cassandra" else 1)
        limit, quiet = time.monotonic() + QUIET_LIMIT_S, 0
        while quiet < steps:
            if time.monotonic() > limit:
                raise Failure(f"{self.server.title} is still busy after {QUIET_LIMIT_S} s")
            before = self.cpu_s()
            time.sleep(step_s)
            quiet = quiet + 1 if self.cpu_s() - before < cores * step_s else 0

    # --- Writes -------------------------------------------------------------------------------

    def flush(self) -> None:
        if isinstance(self.server, Helenus):
            self.server.nodetool(0, "flush")  # settle() would restart it, and hide the CPU time
        else:
            self.server.settle()

    def write(self, statement: str, values: Iterator[bytes]) -> None:
        # Cassandra's index fails writes of several vectors at the same time.
        in_flight = 1 if self.server.kind == "cassandra" else IN_FLIGHT
        before = self.cpu_s()
        self.client.execute(statement, values, in_flight, 0)
        self.flush()
        self.wait_until_quiet()
        self.write_cpu_s += self.cpu_s() - before

    def value(self, vector: numpy.ndarray) -> bytes:
        return bytes(vector[self.axes].astype(">f4").tobytes())

    def change_model(self) -> None:
        """Writes all rows again with their axes shuffled. Like those of another model, the vectors
        then have much the same neighbors, and nothing in common with their predecessors."""
        self.axes = numpy.random.default_rng(4).permutation(self.axes)
        self.insert(self.ids)

    def insert(self, ids: numpy.ndarray) -> None:
        say(f"  {self.server.title}: loading {len(ids):,} rows.")
        rows, tags = numpy.asarray(self.data.rows), self.tags.tolist()
        self.write(
            f"INSERT INTO {TABLE} (id, tag, v) VALUES (?, ?, ?)",
            (
                encoded([i.to_bytes(4), tags[i].to_bytes(4), self.value(rows[i])])
                for i in ids.tolist()
            ),
        )
        self.ids = numpy.union1d(self.ids, ids)

    def delete(self, ids: numpy.ndarray) -> None:
        keys = (encoded([i.to_bytes(4)]) for i in ids.tolist())
        self.write(f"DELETE FROM {TABLE} WHERE id = ?", keys)
        self.ids = numpy.setdiff1d(self.ids, ids)

    # --- Searches -----------------------------------------------------------------------------

    def search(self, query: numpy.ndarray, tag: int | None = None) -> list[int]:
        connection = self.client.connection
        where, tags = ("", []) if tag is None else ("WHERE tag = ? ", [tag.to_bytes(4)])
        if where not in self.prepared:
            self.prepared[where] = connection.prepare(
                f"SELECT id FROM {TABLE} {where}ORDER BY v ANN OF ? LIMIT {WANTED}"
            )
        answer = connection.execute(self.prepared[where], [*tags, self.value(query)])
        return [int.from_bytes(row[0]) for row in answer.rows]

    def warm_up(self, queries: numpy.ndarray, tags: Sequence[int | None] = (None,)) -> None:
        end = time.monotonic() + self.options.seconds
        for query, tag in zip(itertools.cycle(queries), itertools.cycle(tags)):
            if time.monotonic() >= end:
                break
            self.search(query, tag)
        if self.server.kind == "cassandra" and self.options.steady:
            self.warm_up_java(queries)
        self.wait_until_quiet()

    def warm_up_java(self, queries: numpy.ndarray) -> None:
        """See warm.py."""
        server, bench = self.server, self.server.bench
        state = warm.WarmUp(self.options.steady, self.options.warm_limit)
        server.pin(bench.all_cpus)
        compilers = warm.Compilers(server.pids)
        while not state.done:
            compilers.set_niceness(-20)
            began, count = time.monotonic(), 0
            while (took_s := time.monotonic() - began) < BURST_S:
                self.search(queries[count % len(queries)])
                count += 1
            state.add(took_s, count / took_s, compilers.used_s())
            say(f"  {server.title}: warming up, {state.spent_s:.0f} s, {count / took_s:,.0f}/s")
        compilers.set_niceness(0)
        server.pin(bench.server_cpus)
        bench.warm_ups.append(
            {"workload": "vectors", "seconds": state.spent_s, "per_s": state.per_s}
            | {"compiling_cores": state.compiling, "warm": state.warm}
        )

    def recall(self, queries: numpy.ndarray, found: list[list[int]], tag: int | None) -> float:
        ids = self.ids if tag is None else self.ids[self.tags[self.ids] == tag]
        return self.data.recall(ids, queries[: len(found)], found)

    def measure(self, queries: numpy.ndarray, tags: Sequence[int | None] = (None,)) -> Searches:
        """One search at a time, in rounds, until the queries or --seconds are used up. The tags
        take turns. The CPU time is that of the median round, which leaves out a burst of background
        work."""
        warming, counted = split(queries)
        self.warm_up(warming, tags)
        found: list[list[int]] = []
        costs_s: list[float] = []
        times_s = []
        end = time.monotonic() + self.options.seconds
        while len(found) < len(counted) and (len(costs_s) < ROUNDS_MIN or time.monotonic() < end):
            some, before = counted[len(found) :][:ROUND_QUERIES], self.cpu_s()
            for query in some:
                began = time.monotonic()
                found.append(self.search(query, tags[len(found) % len(tags)]))
                times_s.append(time.monotonic() - began)
            costs_s.append((self.cpu_s() - before) / len(some))
        recall = statistics.fmean(
            self.recall(counted[i :: len(tags)], found[i :: len(tags)], tag)
            for i, tag in enumerate(tags[: len(found)])
        )
        cpu_ms, p50_ms = (1000 * statistics.median(x) for x in (costs_s, times_s))
        return Searches(len(found), recall, cpu_ms, p50_ms)
