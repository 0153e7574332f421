"""The servers that `tools/bench` measures: started, stopped, stood still, looked at."""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import shutil
import signal
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING

from measure import memory, process
from measure.said import Failure

if TYPE_CHECKING:
    from measure.run import Bench

ROOT = pathlib.Path(__file__).resolve().parents[2]
CASSANDRA = ROOT / "tools/cassandra"
KEYSPACE = "bench"
OPTIONS_FRAME, SUPPORTED = b"\4\0\0\0\5\0\0\0\0", b"\x84\0\0\0\6"
# Whole counts, and updates of many at once, take longer than Cassandra allows by itself while its
# code is cold.
CASSANDRA_SETTINGS = "cas_contention_timeout: 120000ms\n" + "".join(
    f"{kind}request_timeout: 120000ms\n"
    for kind in ("", "read_", "range_", "write_", "counter_write_")
)
# It syncs once in a window, and has none shorter than this; it refuses a period beside it.
CASSANDRA_DURABLE = """commitlog_sync: group
commitlog_sync_group_window: 1ms
commitlog_sync_period: 0ms
"""
# Without TLS as well: by that it is seen that the server answers.
CASSANDRA_TLS = """client_encryption_options:
  enabled: true
  optional: true
  keystore: {}
  ssl_context_factory:
    class_name: org.apache.cassandra.security.PEMBasedSslContextFactory
"""


def answers(port: int) -> bool:
    """Whether a server on the port answers an OPTIONS frame."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=2) as s:
            s.sendall(OPTIONS_FRAME)
            return s.recv(5) == SUPPORTED
    except OSError:
        return False


class Server:
    """One process or several; of these all figures are sums."""

    kind: str
    name: str
    title: str
    hosts = "127.0.0.1"
    port: int
    directory: pathlib.Path
    group: memory.Group | None = None  # that limits its memory

    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.pids: list[int] = []
        self.launch_s = 0.0
        self.idle_bytes = self.loaded_bytes = 0

    def start(self) -> None:
        """With an empty directory."""
        raise NotImplementedError

    def settle(self) -> None:
        """Everything written so far goes to the files, so that reads find it there."""
        raise NotImplementedError

    def restart(self, group: memory.Group | None, memtable_mib: int, shards: int = 0) -> None:
        """Starts a stopped server on the data that it has, in that control group. Helenus
        gets that many shards, and keeps its default for shards or memtables if they are 0."""
        raise NotImplementedError

    def stop(self, delete: bool = False) -> None:
        raise NotImplementedError

    def signal(self, number: int) -> None:
        for pid in self.pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def alive(self) -> bool:
        return any(pathlib.Path(f"/proc/{pid}").exists() for pid in self.pids)

    def cpu_s(self) -> float:
        return sum(process.cpu_seconds(pid) for pid in self.pids)

    def resident_bytes(self) -> int:
        return sum(process.status_bytes(pid, "VmRSS") for pid in self.pids)

    def pin(self, cpus: Iterable[int]) -> None:
        for pid in self.pids:
            process.pin(pid, cpus)

    def written_bytes(self) -> int:
        return sum(process.written_bytes(pid) for pid in self.pids)

    def disk_bytes(self) -> int:
        return sum(f.stat().st_blocks * 512 for f in self.directory.rglob("*") if f.is_file())

    def disk_written_bytes(self) -> int:
        """What was written to the disk that has the server's data; by its processes where the disk
        does not say."""
        device = self.directory.stat().st_dev
        path = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
        try:
            return int(path.read_text().split()[6]) * 512
        except OSError:
            return self.written_bytes()


class Helenus(Server):
    kind = "helenus"
    admin_port = 0  # none

    def __init__(self, bench: Bench, sync: str, name: str | None = None) -> None:
        super().__init__(bench)
        self.sync = sync
        self.name = name or ("helenus-durable" if sync == "group" else "helenus-periodic")
        self.title = f"Helenus, {'durable' if sync == 'group' else sync}"
        self.directory = bench.directory / self.name
        self.process: subprocess.Popen[bytes] | None = None
        self.settings: list[str] = []

    def configure(self, **options: object) -> None:
        """Adds options of helenusd for the next start with an empty directory."""
        self.settings += [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]

    def launch(self) -> float:
        """Starts the process; returns the seconds until it answered."""
        self.port = process.free_port()
        log_path = self.bench.directory / f"{self.name}.log"
        command = [
            self.bench.helenusd,
            *("--directory", str(self.directory)),
            *("--native-transport-port", str(self.port)),
            *("--commitlog-sync", self.sync),
            *("--loops", str(len(self.bench.server_cpus))),
            *("--native-shard-aware-transport-port", "0"),
            *("--storage-port", str(process.free_port())),
            *("--admin-port", str(self.admin_port)),
            *self.settings,
        ]
        if self.bench.certificate:
            command += [
                "--client-encryption-options.optional=true",
                f"--client-encryption-options.keystore={self.bench.certificate}",
            ]

        start = time.monotonic()
        with log_path.open("ab") as log:
            child = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=memory.entering(self.group, process.die_with_parent),
                start_new_session=True,
            )
        self.process, self.pids = child, [child.pid]
        while not answers(self.port):
            if child.poll() is not None or time.monotonic() > start + 60:
                raise Failure(f"helenusd did not start: see {log_path}")
            time.sleep(0.0005)
        took = time.monotonic() - start
        self.pin(self.bench.server_cpus)
        return took

    def start(self) -> None:
        times = []
        for _ in range(self.bench.options.launches):
            self.stop(delete=True)
            times.append(self.launch())
        self.launch_s = statistics.median(times)
        self.idle_bytes = self.resident_bytes()

    def nodetool(self, node: int, *arguments: str) -> str:
        """Runs nodetool, and returns its output. The node must have an admin_port."""
        beside = str(pathlib.Path(self.bench.helenusd).with_name("nodetool"))
        program = self.bench.find("nodetool", beside, "HELENUS_NODETOOL")
        done = subprocess.run(
            [program, "-h", self.hosts.split(",")[node], "-p", str(self.admin_port), *arguments],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        if done.returncode:
            raise Failure(f"nodetool {' '.join(arguments)} failed:\n{done.stdout}{done.stderr}")
        return done.stdout

    def settle(self) -> None:
        self.stop()
        self.launch()

    def restart(self, group: memory.Group | None, memtable_mib: int, shards: int = 0) -> None:
        self.group = group
        self.settings = ["--memtable-heap-space", f"{memtable_mib}MiB"] if memtable_mib else []
        self.settings += ["--materialized-views-enabled", "true"]
        self.settings += ["--shards", str(shards)] if shards else []
        self.launch()

    def stop(self, delete: bool = False) -> None:
        if self.process and self.process.poll() is None:
            self.signal(signal.SIGCONT)
            self.process.terminate()
            try:
                self.process.wait(120)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        self.process, self.pids = None, []
        if delete:
            shutil.rmtree(self.directory, ignore_errors=True)


class Echo(Server):
    """Answers without doing anything, or after a sync: see tools/echo."""

    kind = name = "echo"
    title = "an echo server"

    def __init__(self, bench: Bench, syncs: bool) -> None:
        super().__init__(bench)
        self.directory = bench.directory / self.name
        self.log = [str(self.directory / "log")] * syncs
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        beside = str(pathlib.Path(self.bench.stress_program).with_name("helenus-echo"))
        program = self.bench.find("helenus-echo", beside, "HELENUS_ECHO")
        self.port = process.free_port()
        self.directory.mkdir()
        self.process = subprocess.Popen(
            [program, str(self.port), str(self.bench.options.value_size), *self.log],
            stdin=subprocess.DEVNULL,
            preexec_fn=process.die_with_parent,
            start_new_session=True,
        )
        self.pids = [self.process.pid]
        while not answers(self.port):
            if self.process.poll() is not None:
                raise Failure("helenus-echo did not start")
            time.sleep(0.01)
        self.pin(self.bench.server_cpus)

    def stop(self, delete: bool = False) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process, self.pids = None, []
        shutil.rmtree(self.directory, ignore_errors=True)


class Cluster(Server):
    """Three nodes, of which the last can be away."""

    def stop_last(self) -> None:
        raise NotImplementedError

    def start_last(self) -> None:
        raise NotImplementedError

    def nodetool(self, node: int, *arguments: str) -> str:
        """What nodetool says of the node (0 to 2)."""
        raise NotImplementedError


class HelenusCluster(Helenus, Cluster):
    """By helenus-cluster; durable."""

    def __init__(self, bench: Bench) -> None:
        super().__init__(bench, "group")
        self.launcher = bench.find("helenus-cluster", None, "HELENUS_CLUSTER")
        self.title, self.port = "Helenus x 3, durable", 9042

    def tool(self, command: str, *arguments: str, check: bool = True) -> str:
        done = subprocess.run(
            [self.launcher, command, "--directory", str(self.directory), *arguments],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        if check and done.returncode:
            raise Failure(f"helenus-cluster {command} failed:\n{done.stdout}{done.stderr}")
        return done.stdout

    def configure(self, **options: object) -> None:
        for name, value in options.items():
            self.settings += ["--set", f"{name}={value}"]

    def launch(self) -> float:
        begun = time.monotonic()
        if self.directory.exists():
            self.tool("start")
        else:
            how = ["--helenusd", self.bench.helenusd, "--set", f"commitlog_sync={self.sync}"]
            how += ["--set", "user_defined_functions_enabled=true"]
            self.tool("create", "--dc", "dc1:3", *how, *self.settings)
        took = time.monotonic() - begun
        self.find_nodes()
        return took

    def find_nodes(self) -> None:
        nodes = re.findall(r"^\S+\s+\S+\s+([\d.]+)\s+(\d+)\s+up\b", self.tool("status"), re.M)
        if len(nodes) != 3:
            raise Failure("three nodes should be up:\n" + self.tool("status"))
        self.hosts, self.pids = ",".join(n[0] for n in nodes), [int(n[1]) for n in nodes]

    def stop(self, delete: bool = False) -> None:
        self.signal(signal.SIGCONT)
        if self.directory.exists():
            self.tool("remove" if delete else "stop", check=False)
        self.pids = []

    def stop_last(self) -> None:
        self.tool("stop", self.hosts.split(",")[-1])
        time.sleep(1)  # the others are to know

    def start_last(self) -> None:
        self.tool("start", self.hosts.split(",")[-1])
        self.find_nodes()
        time.sleep(3)

    def nodetool(self, node: int, *arguments: str) -> str:
        program = self.bench.find("nodetool", None, "HELENUS_NODETOOL")
        done = subprocess.run(
            [program, "-h", self.hosts.split(",")[node], *arguments],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        if done.returncode:
            raise Failure(f"nodetool {' '.join(arguments)} failed:\n{done.stdout}{done.stderr}")
        return done.stdout


class Cassandra(Server):
    kind = "cassandra"
    name, title = "cassandra", "Cassandra, periodic"
    settings = CASSANDRA_SETTINGS

    def __init__(self, bench: Bench) -> None:
        super().__init__(bench)
        self.directory = bench.directory / self.name
        self.port = process.free_port()
        settings = bench.directory / f"{self.name}.yaml"
        given = bench.options.cassandra_yaml
        extra = pathlib.Path(given).read_text() if given else ""
        if bench.certificate:
            extra += CASSANDRA_TLS.format(bench.certificate)
        self.yaml = self.settings + extra
        settings.write_text(self.yaml)
        self.environment = {
            **os.environ,
            "CASSANDRA_HOME": os.environ.get("CASSANDRA_HOME", str(ROOT / "build/cassandra")),
            "CASSANDRA_VERSION": bench.options.cassandra_version,
            "CLUSTER": "bench",
            "NODE": "1",
            "NODE_DIR": str(self.directory),
            "SEEDS": "127.0.0.1",
            "CQL_PORT": str(self.port),
            "STORAGE_PORT": str(process.free_port()),
            "JMX_PORT": str(process.free_port()),
            "HEAP": bench.options.heap,
            "AUTH": "none",
            "EXTRA_YAML": str(settings),
        }

    def tool(
        self,
        name: str,
        *arguments: str,
        check: bool = True,
        node: Mapping[str, str] | None = None,
        prepare: Callable[[], None] | None = None,
    ) -> str:
        done = subprocess.run(
            [str(CASSANDRA / name), *arguments],
            env={**self.environment, **(node or {})},
            preexec_fn=prepare,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        if check and done.returncode:
            raise Failure(f"tools/cassandra/{name} failed:\n{done.stdout}{done.stderr}")
        return done.stdout

    def up(self, node: Mapping[str, str] | None = None) -> float:
        """Seconds to the first answer."""
        said = self.tool("up", node=node, prepare=self.group.enter if self.group else None)
        found = re.search(r"pid (\d+), .* first answer after ([\d.]+) s", said)
        if not found:
            raise Failure(f"tools/cassandra/up said:\n{said}")
        self.pids.append(int(found[1]))
        return float(found[2])

    def start(self) -> None:
        self.tool("down", "--purge")
        self.launch_s = self.up()
        self.pin(self.bench.server_cpus)
        self.idle_bytes = self.resident_bytes()

    def settle(self) -> None:
        self.tool("nodetool", "flush", KEYSPACE)

    def restart(self, group: memory.Group | None, memtable_mib: int, shards: int = 0) -> None:
        """Compaction gets all that the disk can do, as in Helenus."""
        self.group = group
        pathlib.Path(self.environment["EXTRA_YAML"]).write_text(
            f"{self.yaml}\nmemtable_heap_space: {memtable_mib}MiB\ncompaction_throughput: 0MiB/s\n"
        )
        self.up()

    def stop(self, delete: bool = False) -> None:
        self.signal(signal.SIGCONT)
        if (self.directory / "pid").exists() or delete:
            self.tool("down", *(["--purge"] if delete else []), check=False)
        self.pids = []


class DurableCassandra(Cassandra):
    """As Helenus by default, it answers a write when that is on the disk."""

    name, title = "cassandra-durable", "Cassandra, durable"
    settings = CASSANDRA_SETTINGS + CASSANDRA_DURABLE


class CassandraCluster(Cassandra, Cluster):
    """127.0.0.1 to .3, one after another, as Cassandra wants it."""

    title, hosts = "Cassandra x 3", "127.0.0.1,127.0.0.2,127.0.0.3"

    def __init__(self, bench: Bench) -> None:
        super().__init__(bench)
        self.jmx_ports = [str(process.free_port()) for _ in range(3)]  # all on 127.0.0.1

    def nodes(self) -> Iterator[dict[str, str]]:
        for i in (1, 2, 3):
            yield {
                "NODE": str(i),
                "JMX_PORT": self.jmx_ports[i - 1],
                "NODE_DIR": str(self.directory / f"node{i}"),
                "RACK": "rack1",
            }

    def start(self) -> None:
        for node in self.nodes():
            self.tool("down", "--purge", node=node)
        self.launch_s = sum(self.up(node) for node in self.nodes())
        self.idle_bytes = self.resident_bytes()

    def settle(self) -> None:
        for node in self.nodes():
            self.tool("nodetool", "flush", KEYSPACE, node=node)

    def stop(self, delete: bool = False) -> None:
        self.signal(signal.SIGCONT)
        for node in self.nodes():
            self.tool("down", *(["--purge"] if delete else []), check=False, node=node)
        self.pids = []

    def stop_last(self) -> None:
        self.tool("down", node=list(self.nodes())[-1])
        self.pids.pop()
        time.sleep(30)  # until the others know

    def start_last(self) -> None:
        self.up(list(self.nodes())[-1])
        time.sleep(30)

    def nodetool(self, node: int, *arguments: str) -> str:
        return self.tool("nodetool", *arguments, node=list(self.nodes())[node])
