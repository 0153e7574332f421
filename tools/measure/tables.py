"""What `tools/bench --tables` measures: the bytes that a row takes in tables as applications have
them (table_data.py), what is written to disk for it, and the server's CPU for a few requests."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import os
import random
import re
import statistics
import sys
import time
from typing import TYPE_CHECKING, Any

from measure import process, table_data, warm
from measure.pipeline import Pipeline, encoded
from measure.run import BURST_S
from measure.said import number, say
from measure.servers import KEYSPACE, ROOT, Helenus, Server
from measure.table_data import Request, Table

if TYPE_CHECKING:
    from measure.run import Bench

sys.path.append(str(ROOT / "tests/e2e"))

FLUSHES, LOAD_IN_FLIGHT, REQUESTS = 4, 16, 50_000
DEFAULT, ZSTD, CASSANDRA = "Helenus", "Helenus, Zstd", "Cassandra"
RANDOM, SERIES = "random", "metrics"
MADE_UP = RANDOM, "followers", "files", "queue"  # their bytes say nothing of applications
RANDOM_BYTES_MAX = 170
# A shard trains a dictionary once it has half a megabyte of a table. The texts that are at hand
# would not fill the default 16 shards so far.
ONE_SHARD = ["--shards", "1"]
TWCS = "compaction = {'class': 'TimeWindowCompactionStrategy'}"
STILL_S = 3  # for so long Cassandra's folder must not change


class Store:
    """A server and a compression: a column of the report."""

    def __init__(self, title: str, server: Server, options: tuple[str, ...] = ()) -> None:
        self.title, self.server, self.options = title, server, options

    def options_of(self, table: Table) -> tuple[str, ...]:
        return table.options + self.options

    def begin(self) -> None:
        """Before each table."""
        raise NotImplementedError

    def flush(self) -> None:
        raise NotImplementedError

    def finish(self, table: str) -> None:
        """Waits for what the server does by itself with what it has flushed."""
        raise NotImplementedError

    def sizes(self, table: str) -> tuple[int, int]:
        """Bytes of the table, and of its hash trees."""
        raise NotImplementedError


class HelenusStore(Store):
    server: Helenus

    def nodetool(self, *arguments: str) -> str:
        return self.server.nodetool(0, *arguments)

    def begin(self) -> None:
        """A new node, so that all hash trees in its files are the table's."""
        self.server.stop(delete=True)
        self.server.settings = ONE_SHARD
        self.server.admin_port = process.free_port()
        self.server.launch()

    def flush(self) -> None:
        self.nodetool("flush", KEYSPACE)

    def finish(self, table: str) -> None:
        self.nodetool("upgradesstables", KEYSPACE, table)

    def sizes(self, table: str) -> tuple[int, int]:
        import shard_file  # type: ignore[import-not-found]  # loads LMDB, which only this needs

        said = self.nodetool("tablestats", f"{KEYSPACE}.{table}")
        used, trees = int(re.findall(r"Space used \(live\): (\d+)", said)[0]), 0
        self.server.stop()
        for path in self.server.directory.glob("shards/*/data.mdb"):
            with shard_file.ShardFile(path.parent) as f:
                trees += f.page_bytes(shard_file.TREES)
        self.server.launch()
        return used, trees


class CassandraStore(Store):
    def options_of(self, table: Table) -> tuple[str, ...]:
        return super().options_of(table) + ((TWCS,) if table.is_series else ())

    def begin(self) -> None:
        if not self.server.alive():
            self.server.start()

    def flush(self) -> None:
        self.server.settle()

    def files(self, table: str) -> dict[str, int]:
        found = {}
        for path in self.server.directory.glob(f"data/{KEYSPACE}/{table}-*/*.*"):
            with contextlib.suppress(FileNotFoundError):
                found[path.name] = path.stat().st_size
        return found

    def finish(self, table: str) -> None:
        """Four SSTables are compacted into one; meanwhile the log of that stands beside them."""
        before = None
        while (now := self.files(table)) != before or any("_txn_" in name for name in now):
            before = now
            time.sleep(STILL_S)

    def sizes(self, table: str) -> tuple[int, int]:
        return sum(self.files(table).values()), 0


@dataclasses.dataclass
class Goal:
    text: str
    found: float
    most: float

    def __str__(self) -> str:
        verdict = "met" if self.found <= self.most else "MISSED"
        return f"  {verdict:6}  {self.text}: {self.found:.3f}, at most {self.most:g}"


def written_bytes(server: Server) -> tuple[int, int]:
    """By what the disk says, and by what the process does. The first may be too much by what others
    write, the second by whole folios of the page cache."""
    os.sync()
    return server.disk_written_bytes(), server.written_bytes()


class Tables:
    def __init__(self, bench: Bench) -> None:
        self.bench, self.options = bench, bench.options
        self.stores: list[Store] = []
        # The periodic one if there is a choice: so Cassandra writes its log.
        for server in [s for s in bench.servers if s.kind == "helenus"][-1:]:
            zstd = "compression = {'class': 'ZstdCompressor'}"
            self.stores += [HelenusStore(DEFAULT, server), HelenusStore(ZSTD, server, (zstd,))]
        self.stores += [
            CassandraStore(CASSANDRA, s) for s in bench.servers if s.kind == "cassandra"
        ]
        self.titles = [store.title for store in self.stores]

    # --- Measuring ----------------------------------------------------------------------------

    def load(self, store: Store, table: Table, rows: list[bytes]) -> dict[str, Any]:
        name, options = f"{KEYSPACE}.{table.name}", " AND ".join(store.options_of(table))
        marks = ", ".join("?" for _ in table.columns.split(","))
        insert = f"INSERT INTO {name} ({table.columns}) VALUES ({marks}) USING TIMESTAMP ?"
        batches = -(-len(rows) // table.batch)
        ends = [batches * i // FLUSHES * table.batch for i in range(FLUSHES + 1)]
        found: dict[str, Any] = {"rows": len(rows)}
        with Pipeline(store.server) as c:
            c.query(
                f"CREATE KEYSPACE IF NOT EXISTS {KEYSPACE} WITH replication = "
                "{'class': 'SimpleStrategy', 'replication_factor': 1}"
            )
            c.query(f"CREATE TABLE {name} ({table.schema})" + (options and f" WITH {options}"))
            before = written_bytes(store.server) if table.name == SERIES else None
            for first, end in itertools.pairwise(ends):
                c.batches(insert, rows[first:end], table.batch, LOAD_IN_FLIGHT)
                store.flush()
            if table.deleted:
                delete = f"DELETE FROM {name} WHERE {table.deleted_where}"
                c.batches(delete, [encoded(v) for v in table.deleted], table.batch, LOAD_IN_FLIGHT)
                store.flush()
        store.finish(table.name)
        if before:
            written = [b - a for a, b in zip(before, written_bytes(store.server))]
            found["written_bytes_per_row"] = min(written) / len(rows)
        used, trees = store.sizes(table.name)
        found["bytes_per_row"] = (used + trees) / len(rows)
        found["tree_bytes_per_row"] = trees / len(rows)
        return found

    def ask(self, server: Server, table: Table, request: Request) -> float:
        """Microseconds of the server's CPU for the request."""
        o, r = self.options, random.Random(1)
        statement = request.statement.format(f"{KEYSPACE}.{table.name}")
        values = itertools.cycle(encoded(request.values(r)) for _ in range(REQUESTS))

        def run(seconds: float) -> int:
            end = time.monotonic() + seconds
            in_time = itertools.takewhile(lambda _: time.monotonic() < end, values)
            some = itertools.chain([next(values)], in_time)
            return c.execute(statement, some, request.in_flight, request.rows)

        with Pipeline(server) as c:
            if server.kind == "cassandra" and o.steady:
                state, compilers = warm.WarmUp(o.steady, o.warm_limit), warm.Compilers(server.pids)
                server.pin(self.bench.all_cpus)
                while not state.done:
                    compilers.set_niceness(-20)
                    state.add(BURST_S, run(BURST_S) / BURST_S, compilers.used_s())
                compilers.set_niceness(0)
                server.pin(self.bench.server_cpus)
                self.bench.warm_ups.append(
                    {
                        "workload": f"{table.name}: {request.name}",
                        "seconds": state.spent_s,
                        "warm": state.warm,
                    }
                )
            run(o.warmup)
            before = server.cpu_s()
            count = run(o.seconds)
            return (server.cpu_s() - before) * 1e6 / count

    def measure(self, table: Table) -> None:
        rows = [encoded(row) for row in table.rows]
        say(f"{table.name}: {number(len(rows))} rows.")
        for store in self.stores:
            with self.bench.alone(store.server):
                store.begin()
                found = self.load(store, table, rows)
                say(f"  {store.title:20} {found['bytes_per_row']:8.1f} bytes a row")
                found["cpu_us"] = {r.name: self.ask(store.server, table, r) for r in table.requests}
            self.bench.results.append({"workload": table.name, "server": store.title, **found})

    def run(self) -> str:
        packages = table_data.read_packages(installed_only=self.options.quick)
        for table in table_data.tables(self.options.rows, packages):
            self.measure(table)
        return self.text()

    # --- The report ---------------------------------------------------------------------------

    def of(self, title: str) -> dict[str, dict[str, Any]]:
        """The results of a store, by table."""
        return {r["workload"]: r for r in self.bench.results if r["server"] == title}

    def ratios(self, title: str) -> dict[str, float]:
        """Its bytes to Cassandra's, of the tables of applications."""
        return {
            table: r["bytes_per_row"] / self.of(CASSANDRA)[table]["bytes_per_row"]
            for table, r in self.of(title).items()
            if table not in MADE_UP
        }

    def goals(self) -> list[Goal]:
        if DEFAULT not in self.titles:
            return []
        random_bytes = self.of(DEFAULT)[RANDOM]["bytes_per_row"]
        goals = [Goal("bytes a row of random values", random_bytes, RANDOM_BYTES_MAX)]
        if CASSANDRA not in self.titles:
            return goals
        for title, mean, most in (DEFAULT, 0.55, 1.5), (ZSTD, 0.5, 1.0):
            ratios = self.ratios(title)
            worst = max(ratios, key=lambda table: ratios[table])
            goals += [
                Goal(f"{title}: geometric mean", statistics.geometric_mean(ratios.values()), mean),
                Goal(f"{title}: the highest ratio, of {worst}", ratios[worst], most),
            ]
        goals += [
            Goal(f"{DEFAULT}: {t}", self.ratios(DEFAULT)[t], 0.4) for t in (SERIES, "sensors")
        ]
        ours, theirs = (self.of(t)[SERIES]["written_bytes_per_row"] for t in (DEFAULT, CASSANDRA))
        return [*goals, Goal(f"{DEFAULT}: written to disk for {SERIES}", ours / theirs, 1.0)]

    def line(self, label: str, figures: list[float]) -> str:
        """A figure of each store, and the ratios to Cassandra's, which is the last."""
        ours = figures[:-1] if CASSANDRA in self.titles and figures[-1] else []
        cells = "".join(f"{figure:15,.1f}" for figure in figures)
        return f"  {label:32}{cells}" + "".join(f"{f'x{f / figures[-1]:.3f}':>8}" for f in ours)

    def text(self) -> str:
        columns = [self.of(title) for title in self.titles]

        def head(text: str) -> str:
            return f"\n{text:34}" + "".join(f"{title:>15}" for title in self.titles)

        def line(table: str, field: str) -> str:
            label = f"{table}, {number(columns[0][table]['rows'])} rows"
            return self.line(label, [column[table][field] for column in columns])

        lines = [head("Bytes per row"), *(line(table, "bytes_per_row") for table in columns[0])]
        lines += [head("Bytes written per row"), line(SERIES, "written_bytes_per_row")]
        lines.append(head("Server's CPU for a request, us"))
        for table, result in columns[0].items():
            for name in result["cpu_us"]:
                lines.append(
                    self.line(f"{table}: {name}", [c[table]["cpu_us"][name] for c in columns])
                )
        if CASSANDRA in self.titles and not (
            self.bench.warm_ups and all(w["warm"] for w in self.bench.warm_ups)
        ):
            lines.append("Cassandra was not warm for each request: it may need less CPU than this.")
        if not self.options.quick and (goals := self.goals()):
            lines += ["\nGoals (ratios are to Cassandra)", *map(str, goals)]
        return "\n".join(lines).lstrip("\n")
