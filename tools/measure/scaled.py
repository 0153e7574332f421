"""What `tools/bench --large --scaled-down` measures: a node of terabytes in small. Its data is 250
times its memtables and six times its memory, on a disk of 3,000 IOPS and 125 MB/s."""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import statistics
import sys
import time
from typing import TYPE_CHECKING, Any

from measure import disk, large, memory
from measure.said import Failure, number, say
from measure.servers import KEYSPACE, Cassandra, Server

if TYPE_CHECKING:
    from measure.run import Bench, Load

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tests/golden"))
import cqlwire  # type: ignore[import-not-found]  # noqa: E402

IOPS, BYTES_PER_S, PAGE_BYTES = 3000, 125_000_000, 4096
MEMORY_OF_ROW, ROWS_OF_MEMTABLE_MIB = 24, 1_750_000
MEMORY_MIN = 192 << 20  # a node with 16 shards needs more than half of this for itself
JVM_BYTES = 512 << 20  # beside the heap
PARTITIONS_OF_SERIES = 40_000
POINTS_MAX = 10_000_000  # more than a phase can add to a series
LIFETIMES = 6  # how many TTLs fit into --minutes
SAMPLES_OF_LIFETIME = 100
SHARE_OF_RATE_MIN = 0.98  # with less, the live data is not what the rate implies
OF_PLAIN_TABLE = ("reads", "missing", "overwrites", "inserts", "lwt")
WORKLOADS = (*OF_PLAIN_TABLE, "series", "index", "view", "ttl", "ttl-disk")
SCHEMAS = {
    "index": f"CREATE INDEX ON {KEYSPACE}.data (v0) USING 'sai'",
    "view": f"CREATE MATERIALIZED VIEW {KEYSPACE}.by_value AS SELECT * FROM {KEYSPACE}.data "
    "WHERE v0 IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v0, k)",
}
# Helenus does all the work of these, however long that takes. The others end after --minutes.
COMPLETED = ("overwrites", "inserts", "series")
STRATEGIES = {"STCS": "SizeTieredCompactionStrategy", "LCS": "LeveledCompactionStrategy"}
PATIENT = ("--timeout", "120s", "--max-errors", 0)
HOT = ("--table", "hot", "--keys", 2000, *PATIENT)


def wait_for_compactions(server: Server) -> None:
    """Helenus slows writes down to the pace of its sweeps. Cassandra falls behind instead, so the
    time that it needs to catch up counts."""
    while isinstance(server, Cassandra):
        if re.search(r"pending tasks:? +0\b", server.tool("nodetool", "compactionstats")):
            return
        time.sleep(5)


def options_of_expiring(server: Server, ttl_s: int) -> str:
    """Helenus gets the defaults of a table with a TTL of a week, scaled down to ttl_s. Cassandra
    gets the options with which it drops expired files soonest."""
    if isinstance(server, Cassandra):
        return (
            f"default_time_to_live = {ttl_s} AND gc_grace_seconds = 0 AND compaction = "
            "{'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'MINUTES', "
            "'compaction_window_size': 1, 'expired_sstable_check_frequency_seconds': 1}"
        )
    delay_s = max(1, ttl_s // (7 * 24))
    return (
        f"default_time_to_live = {ttl_s} AND gc_grace_seconds = {ttl_s * 10 // 7} AND "
        f"tombstone_gc = {{'mode': 'ttl', 'propagation_delay_in_seconds': '{delay_s}'}}"
    )


def file_bytes(server: Server) -> int:
    """Returns the disk space of the files that hold rows. The commit log does not count, nor does
    the copy that compacts a shard's file."""
    rows = f"data/{KEYSPACE}" if isinstance(server, Cassandra) else "shards"
    blocks = 0
    for folder, _, names in os.walk(server.directory / rows):
        for name in names if os.path.basename(folder) != "compact" else ():
            with contextlib.suppress(FileNotFoundError):
                blocks += os.stat(os.path.join(folder, name)).st_blocks
    return 512 * blocks


class ScaledDown:
    def __init__(self, bench: Bench) -> None:
        self.bench, self.rows = bench, int(bench.options.rows)
        self.wanted = bench.options.workloads
        self.apart = bench.server_cpus, bench.client_cpus
        bench.client_cpus = bench.server_cpus = bench.all_cpus

    def use_cpus(self, server: Server, of_server: set[int], of_clients: set[int]) -> None:
        self.bench.server_cpus, self.bench.client_cpus = of_server, of_clients
        server.settle()  # Helenus starts again, with an event loop for each of its cores
        server.pin(of_server)

    def record(self, result: dict[str, Any]) -> None:
        self.bench.results.append(result)
        say("\n".join(lines_of(result)))

    def limit(self, server: Server) -> disk.Group:
        memory_bytes = max(self.rows * MEMORY_OF_ROW, MEMORY_MIN)
        if isinstance(server, Cassandra):
            memory_bytes += memory.size(self.bench.options.heap) + JVM_BYTES
        try:
            return disk.Group(server.name, memory_bytes, self.bench.directory, IOPS, BYTES_PER_S)
        except OSError as e:
            raise Failure(
                f"--scaled-down needs root, and control groups that limit memory and I/O: {e}"
            ) from e

    def prepare(self, server: Server, title: str, *load: object, schema: str = "") -> disk.Group:
        """Loads the rows without any limit, and starts the server again with them. The
        statement `schema` is run after the first row."""
        say(f"{title}: loading {self.rows:,} rows.")
        self.end(server)
        self.limit(server).remove()  # to fail now, and not after the load
        server.restart(None, 2048 if server.kind == "helenus" else 256)
        if schema:
            self.bench.stress(server, "write", 1, "--operations", 1, *PATIENT, *load)
            connection = cqlwire.Connection("127.0.0.1", server.port, version=4)
            connection.query(schema)
            connection.close()
        self.bench.stress(server, "write", 128, "--operations", self.rows, *PATIENT, *load)
        self.bench.stress(server, "write", 32, *HOT)
        server.settle()
        wait_for_compactions(server)
        server.stop()
        memory.evict(server.directory)  # cached pages would not count against its memory
        return self.start_limited(server)

    def start_limited(self, server: Server) -> disk.Group:
        group = self.limit(server)
        server.restart(group, max(1, self.rows // ROWS_OF_MEMTABLE_MIB))
        self.bench.warm_up(server, "writes", "write", *HOT)
        return group

    def end(self, server: Server) -> None:
        server.stop(delete=True)
        if server.group:
            server.group.remove()
        server.group = None

    def write(
        self,
        server: Server,
        group: disk.Group,
        title: str,
        workload: str,
        *arguments: object,
        command: str = "write",
    ) -> None:
        say(f"{title}: {workload}.")
        if isinstance(server, Cassandra) or workload not in COMPLETED:
            arguments = (*arguments, "--duration", f"{self.bench.options.minutes * 60:.0f}s")
        before, begun = group.counts(), time.monotonic()
        found = self.bench.stress(
            server, command, 128, *PATIENT, *arguments, interval_s=large.INTERVAL_S
        )
        wait_for_compactions(server)
        used, rows = group.counts() - before, found["operations"]
        self.record(
            {
                "server": title,
                "workload": workload,
                "rows": rows,
                "errors": found["errors"],
                "per_s": rows / (time.monotonic() - begun),
                "catch_up_s": time.monotonic() - begun - found["elapsed_s"],
                "p99_us": found["latency_us"]["p99"],
                "written_bytes_per_row": used.written_bytes / rows,
                "requests_per_row": used.requests / rows,
                "over_time": large.over_time(found),
            }
        )

    def read(self, server: Server, group: disk.Group, title: str) -> None:
        """Cached rows, alone and beside 64 reads in flight that go to the disk. These last until
        they have replaced the page cache twice. The clients get a core of their own, because the
        time for which they wait for one would count as latency."""
        say(f"{title}: reads.")
        options = self.bench.options
        self.use_cpus(server, *self.apart)
        for_s = max(2 * options.seconds, 2 * self.rows * MEMORY_OF_ROW / (IOPS * PAGE_BYTES))
        paced = (*HOT, "--rate", 500, "--warmup", "1s", "--duration", f"{for_s:.1f}s")
        self.bench.stress(server, "read", 32, *HOT, "--operations", 6000)
        self.bench.warm_up(server, "reads", "read", *HOT)
        alone = self.bench.stress(server, "read", 32, *paced)
        before = group.counts()
        cold = self.bench.begin(
            server, "read", 64, "--keys", self.rows, "--duration", f"{for_s + 2:.1f}s", *PATIENT
        )
        beside = self.bench.stress(server, "read", 32, *paced)
        found = self.bench.end(cold)
        self.record(
            {
                "server": title,
                "workload": "reads",
                "per_s": found["operations_per_s"],
                "requests_per_s": (group.counts() - before).requests / found["elapsed_s"],
                "alone_p99_us": alone["latency_us"]["p99"],
                "beside_p99_us": beside["latency_us"]["p99"],
            }
        )
        self.use_cpus(server, self.bench.all_cpus, self.bench.all_cpus)

    def read_missing(self, server: Server, group: disk.Group, title: str) -> None:
        """The first run is not counted: it brings filters and inner pages into memory."""
        say(f"{title}: missing.")
        absent = ("--keys", f"{1 << 40}..{1 << 41}", *PATIENT)
        length = ("--duration", f"{4 * self.bench.options.seconds:.1f}s")
        self.bench.warm_up(server, "missing", "read", *absent)
        self.bench.stress(server, "read", 64, *absent, *length)
        before = group.counts()
        found = self.bench.stress(server, "read", 64, *absent, *length, "--seed", 2)
        self.record(
            {
                "server": title,
                "workload": "missing",
                "errors": found["errors"],
                "per_s": found["operations_per_s"],
                "p99_us": found["latency_us"]["p99"],
                "requests_per_read": (group.counts() - before).requests / found["operations"],
            }
        )

    def old_rows(self) -> tuple[object, ...]:
        return "--keys", self.rows, "--distribution", "uniform", "--operations", self.rows

    def new_rows(self, first: int) -> tuple[object, ...]:
        return "--keys", f"{first}..{first + self.rows - 1}", "--operations", self.rows

    def write_indexed(self, server: Server, title: str, kind: str, *table: object) -> None:
        text = ("--value-type", "text")  # SAI does not index blobs
        load = ("--keys", self.rows, *text, *table)
        group = self.prepare(server, title, *load, schema=SCHEMAS[kind])
        self.write(server, group, title, kind, *text, *self.new_rows(self.rows))
        old = (*text, *self.old_rows())
        self.write(server, group, title, f"{kind}-upd", *old, command="overwrite")

    def lifetime_s(self) -> int:
        return max(1, round(float(self.bench.options.minutes) * 60 / LIFETIMES))

    def shape_of_expiring(self) -> tuple[object, ...]:
        partitions = min(PARTITIONS_OF_SERIES, self.rows // 2)
        return "--keys", partitions, "--rows", POINTS_MAX, "--distribution"

    def steady_rate(self) -> int:
        """As many points in each lifetime as there are --rows."""
        return self.rows // self.lifetime_s()

    def kept_rate(self, title: str, found: dict[str, Any]) -> bool:
        if found["operations_per_s"] >= SHARE_OF_RATE_MIN * self.steady_rate():
            return True
        self.bench.unmeasured.append(
            f"ttl-disk of {title} needs {self.steady_rate():,} rows a second, and got "
            f"{found['operations_per_s']:,.0f}: give fewer --rows or more --minutes"
        )
        return False

    def write_paced(self, server: Server, ttl_s: int, for_s: int) -> Load:
        """Begins to write a new table at the steady rate."""
        self.end(server)
        server.restart(self.limit(server), max(1, self.rows // ROWS_OF_MEMTABLE_MIB), shards=1)
        table = (*self.shape_of_expiring(), "series", "--with", options_of_expiring(server, ttl_s))
        pace = ("--rate", self.steady_rate(), "--duration", f"{for_s}s")
        return self.bench.begin(server, "write", 128, *PATIENT, *table, *pace)

    def watch_expiring(self, server: Server, title: str) -> None:
        """Compares the files of a steady series with those of a series in which nothing expires.
        The first two lifetimes are not counted, because the files grow until the first purges."""
        say(f"{title}: ttl-disk.")
        ttl_s = self.lifetime_s()
        found = self.bench.end(self.write_paced(server, 7 * 24 * 3600, ttl_s))
        if not self.kept_rate(title, found):
            return
        server.settle()
        wait_for_compactions(server)
        point_bytes = file_bytes(server) / found["operations"]
        load = self.write_paced(server, ttl_s, (LIFETIMES - 1) * ttl_s)
        time.sleep(2 * ttl_s)
        sizes = [file_bytes(server)]
        while load.process.poll() is None:
            time.sleep(ttl_s / SAMPLES_OF_LIFETIME)
            sizes.append(file_bytes(server))
        found = self.bench.end(load)
        if not self.kept_rate(title, found):
            return
        live_bytes = point_bytes * found["operations_per_s"] * ttl_s
        self.record(
            {
                "server": title,
                "workload": "ttl-disk",
                "errors": found["errors"],
                "per_s": found["operations_per_s"],
                "live_bytes": live_bytes,
                "mean_ratio": statistics.mean(sizes) / live_bytes,
                "peak_ratio": max(sizes) / live_bytes,
            }
        )

    def write_expiring(self, server: Server, title: str) -> None:
        """The first lifetime is not counted, so that points expire as fast as they arrive."""
        ttl_s, shape = self.lifetime_s(), self.shape_of_expiring()
        options = options_of_expiring(server, ttl_s)
        group = self.prepare(server, title, *shape, "series", "--with", options)
        first = (f"series:{POINTS_MAX}", "--duration", f"{ttl_s}s")
        self.bench.stress(server, "write", 128, *PATIENT, *shape, *first)
        wait_for_compactions(server)
        self.write(server, group, title, "ttl", *shape, f"series:{2 * POINTS_MAX}")
        self.end(server)

    def measure(self, server: Server, title: str, *table: object) -> None:
        """A sweep takes in a quarter of the data, so doubling it takes three."""
        rows, wanted = self.rows, set(self.wanted)
        if wanted & set(OF_PLAIN_TABLE):
            group = self.prepare(server, title, "--keys", rows, *table)
        if "reads" in wanted:
            self.read(server, group, title)
        if "missing" in wanted:
            self.read_missing(server, group, title)
        if "overwrites" in wanted:
            keys = ("--keys", rows, "--distribution", "uniform")
            self.write(server, group, title, "overwrites", *keys, "--operations", 3 * rows)
        if "inserts" in wanted:
            self.write(server, group, title, "inserts", *self.new_rows(rows))
        if "lwt" in wanted:
            self.bench.warm_up(server, "lwt", "lwt", *HOT)
            self.write(server, group, title, "lwt", "--conditional", *self.new_rows(2 * rows))
            self.write(server, group, title, "lwt-upd", *self.old_rows(), command="lwt")
        if "series" in wanted:
            partitions = min(PARTITIONS_OF_SERIES, rows // 2)
            points = -(-rows // partitions)
            shape = ("--keys", partitions, "--rows", points, "--distribution")
            group = self.prepare(server, title, *shape, "series", *table)
            more = (f"series:{points}", "--operations", partitions * points)
            self.write(server, group, title, "series", *shape, *more)
        for kind in SCHEMAS:
            if kind in wanted:
                self.write_indexed(server, title, kind, *table)
        self.end(server)

    def run(self) -> str:
        for server in self.bench.servers:
            if not isinstance(server, Cassandra):
                self.measure(server, server.title)
                continue
            for name, strategy in STRATEGIES.items():
                options = f"compaction = {{'class': '{strategy}'}}"
                if self.bench.options.strategy in (None, name):
                    self.measure(server, f"Cassandra, {name}", "--with", options)
        for server in self.bench.servers:
            title = "Cassandra, TWCS" if isinstance(server, Cassandra) else server.title
            if "ttl" in self.wanted:
                self.write_expiring(server, title)
            if "ttl-disk" in self.wanted:
                self.watch_expiring(server, title)
                self.end(server)
        return "\n".join(line for r in self.bench.results for line in lines_of(r))


def lines_of(r: dict[str, Any]) -> list[str]:
    head = f"{r['workload']:11}{r['server']}: {number(r['per_s'])}"
    if r["workload"] == "reads":
        return [
            f"{head} cold reads and {number(r['requests_per_s'])} I/Os a second; p99 of cached "
            f"reads {r['alone_p99_us'] / 1000:.1f} ms alone, {r['beside_p99_us'] / 1000:.1f} ms "
            "beside them"
        ]
    if r["workload"] == "ttl-disk":
        return [
            f"{head} rows a second, {r['errors']:,} errors; {r['live_bytes'] / 1e6:,.0f} MB live; "
            f"files / live data {r['mean_ratio']:.2f} on average, {r['peak_ratio']:.2f} at the peak"
        ]
    if r["workload"] == "missing":
        return [
            f"{head} reads a second, p99 {r['p99_us'] / 1000:,.1f} ms, {r['errors']:,} errors; "
            f"{r['requests_per_read']:.3f} I/Os a read"
        ]
    return [
        f"{head} rows a second, p99 {r['p99_us'] / 1000:,.1f} ms, {r['errors']:,} errors; "
        f"{number(r['written_bytes_per_row'])} bytes written and {r['requests_per_row']:.3f} I/Os "
        "a row",
        f"{'':11}{r['rows']:,} rows; {r['catch_up_s']:,.0f} s of the time were after the last one",
        *large.worst(r),
    ]
