"""The benchmark: servers measured in turns, each alone on the machine, by helenus-stress."""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from measure import process, warm
from measure.said import Failure, number, say
from measure.servers import (
    KEYSPACE,
    ROOT,
    Cassandra,
    CassandraCluster,
    Cluster,
    DurableCassandra,
    Echo,
    Helenus,
    HelenusCluster,
    Server,
)

ROWS_OF_PARTITION = 1000  # of the table that slices are read from
BURST_S = 5  # of a warm-up
# workloads that go through the whole table, and what they count
PASSES = {"scan": "rows", "count": "counted"}
# The measurements of the default benchmark, in the order in which they run.
OF_ONE_NODE = ("load", "read", "slice", "scan", "count", "mixed", "counter", "lwt", "write")
OF_CLUSTER = tuple(w for w in OF_ONE_NODE if w != "slice" and w not in PASSES)
# These are measured with many connections too, each of which has one request in flight.
WITH_CONNECTIONS, CONNECTIONS = ("read", "write"), 32
BUILD = "tools/build programs"
SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)


@dataclasses.dataclass
class Load:
    """A helenus-stress that runs."""

    process: subprocess.Popen[str]
    server: Server
    line: list[str]
    out: pathlib.Path
    begun: float
    stolen_before: float

    def stolen_share(self) -> float:
        """Of the time of all cores since it began: for so much the machine's host stopped them."""
        cores_s = (time.monotonic() - self.begun) * (os.cpu_count() or 1)
        return (process.stolen_seconds() - self.stolen_before) / cores_s


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.helenusd = self.find("helenusd", options.helenusd, "HELENUSD")
        self.stress_program = self.find("helenus-stress", options.stress, "HELENUS_STRESS")
        base = pathlib.Path(options.directory) if options.directory else ROOT / "build/bench"
        base.mkdir(parents=True, exist_ok=True)
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="run.", dir=base))
        self.certificate = self.make_certificate() if options.tls else None
        cpus = sorted(os.sched_getaffinity(0))
        pin = options.pin and len(cpus) > 1 and not options.cluster and not options.round_trips
        self.all_cpus = set(cpus)
        self.client_cpus = {cpus[-1]} if pin else set(cpus)
        self.server_cpus = set(cpus[:-1]) if pin else set(cpus)
        self.loads: list[Load] = []
        self.foreign_s = self.measured_s = 0.0  # CPU of other processes, and in what time
        self.results: list[dict[str, Any]] = []
        self.unmeasured: list[str] = []  # why results are missing; the run fails at its end
        self.warm_ups: list[dict[str, Any]] = []
        default = ["helenus-durable"] if options.dynamodb else ["helenus", "cassandra"]
        self.wanted = set(options.only or default)
        # --round-trips adds its nodes as it starts them.
        self.servers = [] if options.round_trips else self.wanted_servers(self.wanted)

    def wanted_servers(self, wanted: set[str]) -> list[Server]:
        found: list[Server] = []
        if self.options.cluster:
            if {"helenus", "helenus-durable"} & wanted:
                found.append(HelenusCluster(self))
            if "cassandra" in wanted:
                found.append(CassandraCluster(self))
            return found
        for sync, name in (("group", "helenus-durable"), ("periodic", "helenus-periodic")):
            if {"helenus", name} & wanted:
                found.append(Helenus(self, sync))
        if "cassandra" in wanted:
            found.append(Cassandra(self))
        return found

    def clusters(self) -> list[Cluster]:
        return [s for s in self.servers if isinstance(s, Cluster)]

    @staticmethod
    def find(name: str, given: str | None, variable: str) -> str:
        path = given or os.environ.get(variable) or str(ROOT / f"build/release/bin/{name}")
        if not os.access(path, os.X_OK):
            raise Failure(f"{path} is no program; build it: {BUILD}")
        if pathlib.Path(path).resolve().is_relative_to(ROOT / "build/check"):
            raise Failure(
                f"{path} is the quick build of tools/try, not what is installed; "
                f"build that: {BUILD}"
            )
        return path

    def make_certificate(self) -> pathlib.Path:
        """A file with a key and its certificate for 127.0.0.1, as both servers take it."""
        path, key = self.directory / "server.pem", self.directory / "key.pem"
        kind = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        name = ["-subj", "/CN=bench", "-addext", "subjectAltName=IP:127.0.0.1"]
        subprocess.run(
            ["openssl", "req", "-x509", *kind, *name, "-keyout", key, "-out", path],
            check=True,
            capture_output=True,
        )
        path.write_text(key.read_text() + path.read_text())
        return path

    def clean(self) -> None:
        signal.setitimer(signal.ITIMER_REAL, 0)
        for number_ in SIGNALS:
            signal.signal(number_, signal.SIG_IGN)
        for load in self.loads:
            with contextlib.suppress(ProcessLookupError):
                load.process.kill()
        for server in self.servers:
            with contextlib.suppress(Exception):
                server.stop(delete=True)
            if server.group:
                server.group.remove()
        shutil.rmtree(self.directory, ignore_errors=True)

    @contextlib.contextmanager
    def alone(self, server: Server) -> Iterator[None]:
        """The other servers stand still meanwhile."""
        others = [s for s in self.servers if s is not server and s.alive()]
        for s in others:
            s.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            for s in others:
                s.signal(signal.SIGCONT)

    # --- Requests -----------------------------------------------------------------------------

    def begin(
        self, server: Server, command: str, in_flight: int, *arguments: object, interval_s: int = 0
    ) -> Load:
        """Starts helenus-stress."""
        connections = min(in_flight, len(self.server_cpus))
        out = tempfile.NamedTemporaryFile(dir=self.directory, suffix=".json", delete=False).name
        line = [
            *(self.stress_program, command),
            *("--host", server.hosts, "--port", str(server.port), "--keyspace", KEYSPACE),
            *("--connections", str(connections)),
            *("--in-flight", str(max(1, in_flight // connections))),
            *("--interval", f"{interval_s}s", "--json", out),
            *("--server-pid", ",".join(map(str, server.pids))),
            *("--value-size", str(self.options.value_size)),
        ]
        if self.certificate:
            line += ["--ssl", "--ssl-ca", str(self.certificate)]
        if self.options.cluster:
            line += ["--replication", "3", "--consistency", "QUORUM"]
        line += map(str, arguments)  # last, so that they override the above

        def prepare() -> None:
            process.die_with_parent()
            os.sched_setaffinity(0, self.client_cpus)

        begun, stolen = time.monotonic(), process.stolen_seconds()
        child = subprocess.Popen(
            line,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            preexec_fn=prepare,
            start_new_session=True,
        )
        load = Load(child, server, line, pathlib.Path(out), begun, stolen)
        self.loads.append(load)
        return load

    def end(self, load: Load, may_fail: bool = False) -> dict[str, Any]:
        """Waits for its end; what it found. may_fail: some of its requests may have failed."""
        said = load.process.communicate()[0]
        self.loads.remove(load)
        stolen = load.stolen_share()
        text = load.out.read_text()
        load.out.unlink()
        # Cold or overloaded, Cassandra lets some operations time out: they are counted.
        server = load.server
        found: dict[str, Any] = json.loads(text) if text else {}
        failed = load.process.returncode and not found.get("interrupted")
        if not found or (failed and not may_fail and server.kind != "cassandra"):
            if server.group and server.group.killed():
                raise Failure(
                    f"{server.title} was killed: it needs more memory than "
                    + (f"--memory {self.options.memory}" if self.options.memory else "--rows gives")
                )
            log = server.directory.parent / f"{server.name}.log"
            raise Failure(
                f"{' '.join(load.line)}\nended with status {load.process.returncode}:\n{said}"
                + (log.read_text(errors="replace")[-2000:] if log.exists() else "")
            )
        if server.kind == "cassandra" and not server.alive():
            raise Failure(
                f"{server.title} has ended; it may need more than --heap {self.options.heap}"
            )
        found["stolen_share"] = stolen
        return found

    def stress(
        self, server: Server, command: str, in_flight: int, *arguments: object, interval_s: int = 0
    ) -> dict[str, Any]:
        def foreign_s() -> float:
            return process.busy_seconds() - server.cpu_s() - process.children_seconds()

        begun, before = time.monotonic(), foreign_s()
        found = self.end(self.begin(server, command, in_flight, *arguments, interval_s=interval_s))
        self.foreign_s += max(0, foreign_s() - before)
        self.measured_s += time.monotonic() - begun
        return found

    def foreign_share(self) -> float:
        """Cores that other processes kept busy during the measurements, on the average."""
        return self.foreign_s / self.measured_s if self.measured_s else 0

    def record(
        self, server: Server, workload: str, in_flight: int, found: dict[str, Any]
    ) -> dict[str, Any]:
        processes = found["servers"]
        latency = found["latency_us"] or {}
        items = found[PASSES.get(workload, "operations")]
        entry = {
            "workload": workload,
            "in_flight": in_flight,
            "server": server.name,
            "per_s": items / found["elapsed_s"] if found["elapsed_s"] else 0,
            "cpu_us": sum(p["cpu_s"] for p in processes) * 1e6 / items if items else 0,
            "client_cpu_us": found["client_cpu_s"] * 1e6 / items if items else 0,
            "p50_us": latency.get("p50", 0),
            "p99_us": latency.get("p99", 0),
            "p999_us": latency.get("p99_9", 0),
            "resident_bytes": sum(p["resident_most_bytes"] for p in processes),
            "elapsed_s": found["elapsed_s"],
            "operations": found["operations"],
            "rows": found["rows"],
            "errors": found["errors"],
            "stolen_share": found["stolen_share"],
        }
        self.results.append(entry)
        say(
            f"  {workload:6} {in_flight:4} in flight  {server.title:20} "
            f"{number(entry['per_s']):>12}/s "
            f"{entry['cpu_us']:9.2f} us CPU   p99 {entry['p99_us'] / 1000:9.3f} ms"
        )
        return entry

    # --- What all servers do in turns ---------------------------------------------------------

    def keys(self, table: str) -> list[object]:
        rows = self.options.rows
        if table != "slices":
            return ["--table", table, "--keys", rows]
        of_partition = min(rows, ROWS_OF_PARTITION)
        partitions = max(1, rows // ROWS_OF_PARTITION)
        return ["--table", "slices", "--keys", partitions, "--rows", of_partition]

    def load(self, table: str) -> None:
        say(f"Loading {number(self.options.rows)} rows into {table}.")
        measured = table == "data" and "load" in self.options.workloads
        if measured:
            self.warm_up_all("load", "write", "warm")
        for server in self.servers:
            with self.alone(server):
                found = self.stress(server, "write", 128, *self.keys(table))
                if measured:
                    self.record(server, "load", 128, found)
        for server in self.servers:
            server.loaded_bytes = server.resident_bytes()
            with self.alone(server):
                server.settle()

    def warm_up(self, server: Server, workload: str, command: str, *arguments: object) -> None:
        """Each kind of request is run on Cassandra, uncounted, until it is warm: see warm.py."""
        options = self.options
        if server.kind != "cassandra" or not options.steady:
            return
        once = ["--operations", 1, "--timeout", "120s"]
        length = once if workload in PASSES else ["--duration", f"{BURST_S}s"]
        in_flight = 1 if workload in PASSES else 128
        state = warm.WarmUp(options.steady, options.warm_limit, len(server.pids))
        server.pin(self.all_cpus)  # compilers on the client's core too
        compilers = warm.Compilers(server.pids)
        while not state.done:
            compilers.set_niceness(-20)
            found = self.stress(server, command, in_flight, *length, *arguments)
            per_s = found[PASSES.get(workload, "operations")] / found["elapsed_s"]
            state.add(found["elapsed_s"], per_s, compilers.used_s())
            say(
                f"  {workload:6}  warming up {state.spent_s:5.0f} s  {server.title:20} "
                f"{number(per_s):>12}/s   "
                f"compilers {state.compiling:.2f} cores, still for "
                f"{state.spent_s - state.grown_at_s:.0f} s"
            )
        compilers.set_niceness(0)
        server.pin(self.server_cpus)
        self.warm_ups.append(
            {
                "workload": workload,
                "seconds": state.spent_s,
                "per_s": state.per_s,
                "compiling_cores": state.compiling,
                "warm": state.warm,
            }
        )

    def warm_up_all(self, workload: str, command: str, table: str, *arguments: object) -> None:
        for server in (s for s in self.servers if s.kind == "cassandra" and self.options.steady):
            with self.alone(server):
                self.warm_up(server, workload, command, *self.keys(table), *arguments)

    def measure(self, workload: str, command: str, table: str, *arguments: object) -> None:
        """One workload, each server in turn at each number in flight."""
        if workload not in self.options.workloads:
            return
        self.warm_up_all(workload, command, table, *arguments)
        length = [
            *("--warmup", f"{self.options.warmup * 1000:.0f}ms"),
            *("--duration", f"{self.options.seconds * 1000:.0f}ms"),
        ]
        for in_flight in self.options.in_flight:
            for server in self.servers:
                with self.alone(server):
                    found = self.stress(
                        server, command, in_flight, *self.keys(table), *length, *arguments
                    )
                self.record(server, workload, in_flight, found)
        if workload in WITH_CONNECTIONS and not self.options.cluster:
            self.measure_connections(workload, command, *self.keys(table), *length, *arguments)

    def measure_connections(self, workload: str, command: str, *arguments: object) -> None:
        """The same with many connections, and beside an echo server, which speaks no TLS."""
        shape = "--connections", CONNECTIONS, "--in-flight", 1
        floors = [] if self.certificate else [Echo(self, syncs=workload == "write")]
        self.servers += floors
        for echo in floors:
            echo.start()
        for server in self.servers:
            with self.alone(server):
                found = self.stress(server, command, CONNECTIONS, *arguments, *shape)
            self.record(server, f"{workload}-connections", CONNECTIONS, found)
        for echo in floors:
            echo.stop()
            self.servers.remove(echo)

    def passes(self, workload: str) -> None:
        """Whole scans and counts, one after another. Once before, uncounted."""
        if workload not in self.options.workloads:
            return
        self.warm_up_all(workload, workload, "data")

        def run(server: Server, passes: int) -> dict[str, Any]:
            how = ["--operations", passes, "--timeout", "120s"]
            return self.stress(server, workload, 1, *self.keys("data"), *how)

        for server in self.servers:
            with self.alone(server):
                if not self.options.quick:
                    run(server, 1)
                found = run(server, 2)
            self.record(server, workload, 1, found)

    def start(self, server: Server) -> None:
        server.start()
        say(
            f"  {server.title:20} answers after {server.launch_s * 1000:,.0f} ms, "
            f"{server.idle_bytes / 1e6:,.1f} MB resident"
        )

    def add_durable_cassandra(self) -> None:
        """It comes in for the last measurement: warming it up for all would double the time."""
        only = self.options.only
        if self.options.cluster or (only and DurableCassandra.name not in only):
            return
        server = DurableCassandra(self)
        self.servers.append(server)
        with self.alone(server):
            self.start(server)
            self.stress(server, "write", 128, *self.keys("data"))
            server.loaded_bytes = server.resident_bytes()
            server.settle()

    def standard(self) -> None:
        say("Starting.")
        for server in self.servers:
            self.start(server)
        self.load("data")
        self.measure("read", "read", "data")
        if "slice" in self.options.workloads:
            self.load("slices")
        self.measure("slice", "slice", "slices", "--slice-rows", 100)
        self.passes("scan")
        self.passes("count")
        self.measure("mixed", "mixed", "data", "--ratio", "1:1")
        self.measure("counter", "counter_write", "counters")
        self.measure("lwt", "lwt", "data")
        if "write" in self.options.workloads:
            self.add_durable_cassandra()
        self.measure("write", "overwrite", "data", "--distribution", "uniform")
