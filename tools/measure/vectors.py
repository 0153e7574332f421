"""What `tools/bench --vectors` measures: ORDER BY … ANN OF … LIMIT 10 on real embeddings, beside
Cassandra and hnswlib. README.md describes the parts. This module needs the packages of
requirements-vectors.txt: see vector_options.py."""

from __future__ import annotations

import concurrent.futures
import dataclasses
import itertools
import statistics
import threading
import time
from collections.abc import Sequence
from typing import Any

import hnswlib  # type: ignore[import-untyped]
import numpy  # type: ignore[import-not-found]

from measure import memory, process
from measure.pipeline import Pipeline, cqlwire
from measure.run import Bench
from measure.said import Failure, say
from measure.servers import Server
from measure.vector_data import WANTED, Data
from measure.vector_table import TABLE, TAG_SHARES, Searches, Table, split

GROWTH = 8
TENANTS, TENANT_TOPICS = (20, 2000), 400
RECALL = 0.95  # to which hnswlib is tuned
RESTART_LIMIT_S, RESTART_SEARCHES = 120, 5
# Under a memory limit: what the kernel and the requests need beside the node's own memory.
SPARE_BYTES, MEMTABLE_MIB = 16 << 20, 16
HOT_ROWS, READ_PAUSE_S = 20, 0.002
READ_TIMEOUT = 0x1200
# The columns of the report: the key in a result, the heading and the format.
COLUMNS = (
    ("rows", "rows", ",d"),
    ("write_cpu_us", "write us", ",.1f"),
    ("queries", "queries", "d"),
    ("recall", "recall", ".3f"),
    ("cpu_ms", "CPU ms", ".3f"),
    ("p50_ms", "p50 ms", ".3f"),
)
NO_INDEX, INDEX, SEARCH = "write, no index", "write, with index", "search"
EXACT = "search, 'recall': '1'"
Case = tuple[str, str, int]  # the server, what was measured, and the rows


def read_points(server: Server, ids: list[int], stop: threading.Event) -> float:
    """Reads these rows by key until it is stopped. Returns the 99th percentile, in milliseconds."""
    times_s: list[float] = []
    with Pipeline(server) as client:
        read = client.connection.prepare(f"SELECT tag FROM {TABLE} WHERE id = ?")
        while len(times_s) <= len(ids) or not stop.wait(READ_PAUSE_S):
            began = time.monotonic()
            try:
                client.connection.execute(read, [ids[len(times_s) % len(ids)].to_bytes(4)])
            except cqlwire.CqlError as e:
                if e.code != READ_TIMEOUT:
                    raise
            times_s.append(time.monotonic() - began)
    # The first pass has brought the rows into memory.
    return 1000 * float(numpy.percentile(times_s[len(ids) :], 99))


class Vectors:
    def __init__(self, bench: Bench) -> None:
        self.bench, self.options = bench, bench.options
        self.parts = set(self.options.workloads)
        self.data = Data(self.options)
        self.rows: int = self.options.rows
        self.sizes = self.rows // GROWTH, self.rows
        self.notes: list[str] = []

    def record(self, name: str, case: str, rows: int, **figures: Any) -> None:
        entry = {"workload": case, "server": name, "rows": rows, **figures}
        self.bench.results.append(entry)
        say("  " + self.line(entry))

    def search(self, table: Table, case: str, tags: Sequence[int | None] = (None,)) -> Searches:
        found = table.measure(self.data.queries, tags)
        self.record(table.server.name, case, len(table.ids), **dataclasses.asdict(found))
        return found

    def record_writes(self, table: Table, case: str) -> None:
        rows = len(table.ids)
        self.record(table.server.name, case, rows, write_cpu_us=table.write_cpu_s * 1e6 / rows)

    # --- The parts ----------------------------------------------------------------------------

    def write_without_index(self, server: Server, sizes: tuple[int, ...]) -> None:
        """In the same steps as with the index, so that both have as many flushes."""
        with Table(server, self.data) as table:
            for size in sizes:
                table.insert(numpy.arange(len(table.ids), size))
            self.record_writes(table, NO_INDEX)

    def default_index(self, server: Server) -> None:
        """These parts share one table, because a load takes minutes."""
        with Table(server, self.data) as table:
            table.index("v")
            for size in self.sizes:
                table.insert(numpy.arange(len(table.ids), size))
                if "search" in self.parts or size == self.rows:
                    usual = self.search(table, SEARCH)
            self.record_writes(table, INDEX)
            if "restart" in self.parts:
                self.restart(table, usual)
            if "memory" in self.parts:
                self.little_memory(table)
            if "filters" in self.parts:
                table.index("tag")
                for tag, share in enumerate(TAG_SHARES):
                    self.search(table, f"search, filter of {100 * share:g} %", [tag])
            if "deleted" in self.parts:
                doomed = numpy.random.default_rng(3).permutation(self.rows)
                table.delete(doomed[: self.rows // 2])
                self.search(table, "search, half deleted")
                table.delete(doomed[self.rows // 2 : self.rows * 7 // 8])
                self.search(table, "search, 7/8 deleted")

    def restart(self, table: Table, usual: Searches) -> None:
        """A search is fast if it takes at most twice the usual time. That must also hold for the
        median of it and the next few, so that one easy query does not count."""
        table.server.stop()
        began = time.monotonic()
        table.server.restart(None, 0)
        table.connect()
        ends = [time.monotonic()]
        for query in itertools.cycle(split(self.data.queries)[1][: usual.queries]):
            table.search(query)
            ends.append(time.monotonic())
            times_ms = 1000 * numpy.diff(ends[-RESTART_SEARCHES - 1 :])
            slowest_ms = max(times_ms[0], numpy.median(times_ms))
            is_fast = len(times_ms) == RESTART_SEARCHES and slowest_ms <= 2 * usual.p50_ms
            if is_fast or ends[-1] - began > RESTART_LIMIT_S:
                break
        took_s = ends[-RESTART_SEARCHES] - began if is_fast else None
        self.record(table.server.name, "restart", self.rows, restart_s=took_s)
        self.notes.append(
            f"From a restart to a fast search: {took_s:.2f} s."
            if is_fast
            else f"Searches were still slow {RESTART_LIMIT_S} s after a restart."
        )

    def little_memory(self, table: Table) -> None:
        server = table.server
        files = (server.directory / "vectors").rglob("*")
        index_bytes = sum(f.stat().st_size for f in files if f.is_file())
        if index_bytes == 0:
            self.notes.append("Little memory: not measured, because the index has no files.")
            return
        self.start_again(table, None)
        table.warm_up(split(self.data.queries)[0])
        own_bytes = process.status_bytes(server.pids[0], "RssAnon")
        limit_bytes = own_bytes + SPARE_BYTES + index_bytes // 4
        try:
            group = memory.Group(server.name, limit_bytes)
        except OSError as e:
            self.notes.append(f"Little memory: not measured, for lack of a control group ({e}).")
            return
        try:
            self.start_again(table, group)
            found = self.search_beside_reads(table)
        except (Failure, OSError, EOFError):
            if not group.killed():
                raise
            self.notes.append(f"Little memory: the node was killed at {limit_bytes >> 20} MiB.")
        else:
            found |= {"index_bytes": index_bytes, "limit_bytes": limit_bytes}
            self.record(server.name, "search, little memory", self.rows, **found)
            self.notes.append(
                f"Little memory ({limit_bytes >> 20} MiB in all, for index files of "
                f"{index_bytes >> 20} MiB): {found['timeouts']} of {found['queries']} searches "
                f"timed out.\n  The p99 of point reads was {found['read_p99_ms']:.2f} ms beside "
                f"them, and {found['idle_read_p99_ms']:.2f} ms without them."
            )
        self.start_again(table, None)
        group.remove()

    def start_again(self, table: Table, group: memory.Group | None) -> None:
        table.server.stop()
        if group:  # cached pages would not count against its memory
            memory.evict(table.server.directory)
        table.server.restart(group, MEMTABLE_MIB if group else 0)
        table.connect()

    def search_beside_reads(self, table: Table) -> dict[str, Any]:
        hot = table.ids[:HOT_ROWS].tolist()
        queries, stop = split(self.data.queries)[1], threading.Event()
        found: list[list[int]] = []
        times_s, timeouts = [], 0
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            reads = pool.submit(read_points, table.server, hot, stop)
            before, end = table.cpu_s(), time.monotonic() + 5 * self.options.seconds
            try:
                while len(found) < len(queries) and (began := time.monotonic()) < end:
                    try:
                        found.append(table.search(queries[len(found)]))
                    except cqlwire.CqlError as e:
                        if e.code != READ_TIMEOUT:
                            raise
                        found.append([])
                        timeouts += 1
                    times_s.append(time.monotonic() - began)
            finally:
                stop.set()
            cpu_s, p99_ms = table.cpu_s() - before, reads.result()
        stop.clear()
        threading.Timer(self.options.seconds, stop.set).start()
        idle_p99_ms = read_points(table.server, hot, stop)
        return {
            "queries": len(found),
            "timeouts": timeouts,
            "recall": self.data.recall(table.ids, queries[: len(found)], found),
            "cpu_ms": 1000 * cpu_s / len(found),
            "p50_ms": 1000 * statistics.median(times_s),
            "read_p99_ms": p99_ms,
            "idle_read_p99_ms": idle_p99_ms,
        }

    def exact(self, server: Server) -> None:
        with Table(server, self.data) as table:
            try:
                table.index("v", "{'recall': '1'}")
            except cqlwire.CqlError as e:
                self.notes.append(f"This build refuses 'recall': '1': {e.message}")
                for size in self.sizes:
                    self.record(server.name, EXACT, size)
                return
            for size in self.sizes:
                table.insert(numpy.arange(len(table.ids), size))
                self.search(table, EXACT)

    def drift(self, server: Server) -> None:
        """The index first sees the rows and queries of half of the topics, and then the others."""
        of_rows, of_queries = self.data.topics()
        early, late = numpy.array_split(numpy.argsort(of_rows, kind="stable"), 2)
        is_late = of_queries > of_rows[early[-1]]
        with Table(server, self.data) as table:
            table.index("v")
            table.insert(early)
            table.warm_up(self.data.queries[~is_late])
            table.insert(late)
            found = table.measure(self.data.queries[is_late])
            self.record(server.name, "search, after drift", self.rows, **dataclasses.asdict(found))

    def tenants(self, server: Server, count: int) -> None:
        """Each tenant has topics of its own. Most queries are about those of others."""
        tenants = self.data.topics(max(count, TENANT_TOPICS))[0] % count
        with Table(server, self.data, tenants) as table:
            table.index("v")
            table.insert(numpy.arange(self.rows))
            askers = numpy.random.default_rng(5).permutation(numpy.unique(tenants)).tolist()
            self.search(table, f"search, {count:,} tenants", askers)

    def new_model(self, server: Server) -> None:
        with Table(server, self.data) as table:
            table.index("v")
            table.insert(numpy.arange(self.rows))
            table.warm_up(split(self.data.queries)[0])
            table.change_model()
            self.search(table, "search, new model")

    def hnswlib(self, sizes: tuple[int, ...]) -> None:
        """In this process, with the least effort (`ef`) that reaches the recall."""
        index = hnswlib.Index("ip", self.data.dimension)
        index.init_index(sizes[-1], M=16, ef_construction=100)
        queries, build_s = split(self.data.queries)[1], 0.0
        for size in sizes:
            say(f"  hnswlib: loading {size - index.element_count:,} rows.")
            ids, first, before = numpy.arange(size), index.element_count, time.process_time()
            index.add_items(self.data.rows[first:size], ids[first:])
            build_s += time.process_time() - before
            bars, recall, ef = self.data.bars(ids, queries), 0.0, WANTED
            while recall < RECALL and ef < size:
                index.set_ef(ef)
                before = time.thread_time()
                found = index.knn_query(queries, WANTED, num_threads=1)[0]
                cpu_ms = 1000 * (time.thread_time() - before) / len(queries)
                recall, ef = self.data.recall(ids, queries, found.tolist(), bars), ef + ef // 5
            self.record("hnswlib", SEARCH, size, queries=len(queries), recall=recall, cpu_ms=cpu_ms)
        self.record("hnswlib", INDEX, sizes[-1], write_cpu_us=build_s * 1e6 / sizes[-1])

    def compare(self, servers: list[Server]) -> None:
        rows = self.options.cassandra_rows
        for server in servers:
            with Table(server, self.data) as table:
                table.index("v")
                table.insert(numpy.arange(rows))
                self.record_writes(table, INDEX)
                self.search(table, SEARCH)
        self.hnswlib((rows,))
        self.notes.append(
            f"Cassandra indexes vectors slowly, so the servers are compared at {rows:,} rows "
            "(--cassandra-rows)."
        )
        if any(not w["warm"] for w in self.bench.warm_ups):
            self.notes.append("Cassandra was not yet warm when --warm-limit was reached.")
        elif not self.options.steady and any(s.kind == "cassandra" for s in servers):
            self.notes.append("Cassandra was not warmed up.")

    def run(self) -> str:
        helenus = [s for s in self.bench.servers if s.kind == "helenus"][:1]
        try:
            for server in helenus:
                if "write" in self.parts:
                    self.write_without_index(server, self.sizes)
                if self.parts & {"write", "search", "restart", "memory", "filters", "deleted"}:
                    self.default_index(server)
                if "exact" in self.parts:
                    self.exact(server)
                if "drift" in self.parts:
                    self.drift(server)
                for count in TENANTS if "tenants" in self.parts else ():
                    self.tenants(server, count)
                if "model" in self.parts:
                    self.new_model(server)
            if "hnswlib" in self.parts:
                self.hnswlib(self.sizes)
            if "compare" in self.parts:
                self.compare(helenus + [s for s in self.bench.servers if s.kind == "cassandra"])
        except cqlwire.CqlError as e:
            raise Failure(f"a request failed: {e}") from None
        return self.report(helenus[0].name if helenus else "")

    # --- The report ---------------------------------------------------------------------------

    @staticmethod
    def line(entry: dict[str, Any]) -> str:
        cells = (format(entry[key], form) if key in entry else "-" for key, _, form in COLUMNS)
        return f"{entry['server']:17}{entry['workload']:24}" + "".join(f"{c:>10}" for c in cells)

    def ratios(self, helenus: str) -> list[str]:
        # If `compare` has repeated a measurement, the first one counts.
        results = {(r["server"], r["workload"], r["rows"]): r for r in self.bench.results[::-1]}
        lines = []

        def add(text: str, key: str, one: Case, other: Case) -> None:
            if results.get(one, {}).get(key) and results.get(other, {}).get(key):
                lines.append(f"{text:71}{results[one][key] / results[other][key]:10.2f}")

        (few, rows), compared = self.sizes, self.options.cassandra_rows
        text = "CPU of a write: with the index / without it"
        add(text, "write_cpu_us", (helenus, INDEX, rows), (helenus, NO_INDEX, rows))
        for name, case in (helenus, SEARCH), (helenus, EXACT), ("hnswlib", SEARCH):
            text = f"CPU of a {case}, {name}: {GROWTH} times the rows"
            add(text, "cpu_ms", (name, case, rows), (name, case, few))
        peers = ("cassandra", compared), ("hnswlib", compared), ("hnswlib", rows)
        for name, size in dict.fromkeys(peers):
            text = f"CPU of a search of {size:,} rows: Helenus / {name}"
            add(text, "cpu_ms", (helenus, SEARCH, size), (name, SEARCH, size))
        return lines

    def report(self, helenus: str) -> str:
        lines = [
            f"The nearest {WANTED} rows by cosine, in {self.data.dimension} dimensions, of "
            f"{self.data.source}",
            " " * 41 + "".join(f"{heading:>10}" for _, heading, _ in COLUMNS),
            *(self.line(r) for r in self.bench.results if r["workload"] != "restart"),
        ]
        return "\n\n".join("\n".join(p) for p in (lines, self.ratios(helenus), self.notes) if p)
