"""What the standalone programs share: nodes that are started, killed and started again, and
steps of work, of each of which the nodes' time, memory, messages and bytes are counted."""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

from measure import memory, process
from measure.pipeline import cqlwire
from measure.said import Failure, say
from measure.servers import ROOT

PROGRESS_S = 30
PATIENCE_S = 600  # for one answer, on a machine that does other work too
PATIENT = [
    f"{kind}_request_timeout={PATIENCE_S}s" for kind in ("read", "write", "range")
]
PORTS = ("native-transport-port", "storage-port", "admin-port")


@dataclasses.dataclass
class Spent:
    """By nodes. Messages are those between their threads: each request, and each step of a job that
    its shard hears of. Bytes written are those that they handed to the system."""

    cpu_s: float = 0
    messages: int = 0
    written_bytes: int = 0

    @staticmethod
    def of_process(pid: int, messages: int = 0) -> Spent:
        io = pathlib.Path(f"/proc/{pid}/io").read_text().split()
        return Spent(process.cpu_seconds(pid), messages, int(io[io.index("wchar:") + 1]))

    def plus(self, other: Spent, sign: int = 1) -> Spent:
        mine, theirs = dataclasses.astuple(self), dataclasses.astuple(other)
        return Spent(*(a + sign * b for a, b in zip(mine, theirs, strict=True)))


class Node:
    """One helenusd. Its directory, and what it has spent, outlive its process."""

    def __init__(self, course: Course, number: int, settings: list[str]) -> None:
        self.course, self.settings = course, settings
        self.address = f"127.0.10.{number}"
        self.directory = course.directory / f"node{number}"
        self.directory.mkdir()
        self.log = course.directory / f"node{number}.log"
        self.process: subprocess.Popen[bytes] | None = None
        self.before = Spent()
        self.group = None
        if course.options.memory:
            try:
                self.group = memory.Group(f"node{number}", course.options.memory)
            except OSError as e:
                raise Failure(f"--memory wants root and control groups: {e}") from e

    def start(self) -> None:
        """Returns when the node takes clients."""
        c = self.course
        command = [
            c.program("helenusd"),
            f"--directory={self.directory}",
            f"--listen-address={self.address}",
            f"--rpc-address={self.address}",
            "--native-shard-aware-transport-port=0",
            *(f"--{name}={port}" for name, port in c.ports.items()),
            *(f"--{setting}" for setting in self.settings + c.options.set),
        ]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=memory.entering(self.group, process.die_with_parent),
                start_new_session=True,
            )
        while True:
            with contextlib.suppress(OSError):
                self.connect().close()
                return
            self.check()
            time.sleep(0.01)

    def check(self) -> None:
        """Fails if the process has ended by itself."""
        if self.process and self.process.poll() is not None:
            why = (
                "needs more memory"
                if self.group and self.group.killed()
                else "has ended"
            )
            raise Failure(
                f"{self.address} {why}:\n{self.log.read_text(errors='replace')[-2000:]}"
            )

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    def stop(self, cleanly: bool = True) -> None:
        """Ends a node that is to be started again, and keeps the count of what it has spent."""
        self.before = self.spent()
        if cleanly and self.process:
            self.process.terminate()
            expect("the exit status", self.process.wait(), 0)
        self.kill()

    def crash(self) -> None:
        self.stop(cleanly=False)

    def connect(self) -> Any:
        return cqlwire.Connection(
            self.address, self.course.ports[PORTS[0]], 4, PATIENCE_S
        )

    def query(self, statement: str) -> Any:
        with contextlib.closing(self.connect()) as c:
            return c.query(statement)

    def get(self, path: str) -> str:
        """From the admin port."""
        url = f"http://{self.address}:{self.course.ports['admin-port']}{path}"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(url, timeout=PATIENCE_S) as answer:
            return str(answer.read().decode())

    def metric(self, name: str) -> int:
        """The sum over its labels."""
        text = self.get("/metrics")
        return int(
            sum(
                map(
                    float, re.findall(rf"^helenus_{name}(?:{{.*}})? (\S+)$", text, re.M)
                )
            )
        )

    def spent(self) -> Spent:
        self.check()
        if self.process is None:
            return self.before
        messages = self.metric("mailbox_messages_total")
        return self.before.plus(Spent.of_process(self.process.pid, messages))

    def own_bytes(self) -> int:
        """Memory that the system cannot take back, as it can pages of files."""
        running = self.process
        return process.status_bytes(running.pid, "RssAnon") if running else 0

    def run(self, program: str, *words: object) -> str:
        command = [self.course.program(program), *map(str, words)]
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            preexec_fn=process.die_with_parent,
        )
        self.check()
        if done.returncode:
            raise Failure(
                f"{' '.join(command[:20])}:\n{(done.stdout + done.stderr)[-2000:]}"
            )
        return done.stdout

    def nodetool(self, *words: object) -> str:
        return self.run(
            "nodetool",
            "-h",
            self.address,
            "-p",
            self.course.ports["admin-port"],
            *words,
        )

    def stress(self, command: str, *words: object) -> dict[str, Any]:
        """What helenus-stress found; it fails at the first error."""
        where = ["--host", self.address, "--port", self.course.ports[PORTS[0]]]
        how = [
            "--timeout",
            PATIENCE_S,
            "--max-errors",
            1,
            "--interval",
            0,
            "--json",
            "-",
        ]
        return dict(
            json.loads(self.run("helenus-stress", command, *where, *how, *words))
        )


@dataclasses.dataclass
class Step:
    name: str
    work: int  # rows, tables, connections: what its cost should grow with
    note: str = ""
    wall_s: float = 0
    spent: Spent = dataclasses.field(default_factory=Spent)
    memory_bytes: int = 0  # the most of one node
    disk_bytes: int = 0  # the most of all nodes together

    def line(self) -> str:
        return (
            f"| {self.name} | {self.work:,} | {self.wall_s:,.1f} | {self.spent.cpu_s:,.1f} "
            f"| {self.spent.messages:,} | {self.spent.written_bytes / 1e6:,.0f} "
            f"| {self.memory_bytes / 1e6:,.0f} | {self.disk_bytes / 1e6:,.0f} | {self.note} |"
        )


HEAD = (
    "| step | of | wall s | CPU s | messages | written MB | memory MB | disk MB | |\n"
    "|---|---|---|---|---|---|---|---|---|"
)


class Course:
    def __init__(self, options: argparse.Namespace, directory: pathlib.Path) -> None:
        self.options, self.directory = options, directory
        self.ports = {name: process.free_port() for name in PORTS}
        self.nodes: list[Node] = []
        self.steps: list[Step] = []

    def program(self, name: str) -> str:
        path = pathlib.Path(self.options.programs, name)
        if not os.access(path, os.X_OK):
            raise Failure(f"{path} is no program; build it: tools/build programs")
        return str(path)

    def add_node(self, *settings: str) -> Node:
        """One that is not started yet. A setting is `option=value`."""
        self.nodes.append(Node(self, len(self.nodes) + 1, list(settings)))
        return self.nodes[-1]

    def add_peer(self, seed: Node, *settings: str) -> Node:
        """Adds a node that joins the seed's cluster when it is started."""
        node = self.add_node(*settings, f"seeds={seed.address}")
        shutil.copy(seed.directory / "internode.key", node.directory)
        return node

    def remove_nodes(self) -> None:
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.directory, ignore_errors=True)
            if node.group:
                node.group.remove()
        self.nodes = []

    def spent(self) -> Spent:
        total = Spent()
        for node in self.nodes:
            total = total.plus(node.spent())
        return total

    def disk_bytes(self) -> int:
        """Files that have several names count once."""
        blocks = {}
        for folder, _, names in os.walk(self.directory):
            for name in names:
                with contextlib.suppress(OSError):
                    status = os.stat(os.path.join(folder, name))
                    blocks[status.st_ino] = status.st_blocks
        return 512 * sum(blocks.values())

    def watch(self, step: Step, ended: threading.Event) -> None:
        begun = told = time.monotonic()
        is_last = False
        while not is_last:
            is_last = ended.wait(0.5)
            step.memory_bytes = max(
                [step.memory_bytes, *(n.own_bytes() for n in self.nodes)]
            )
            disk_bytes = self.disk_bytes()
            step.disk_bytes = max(step.disk_bytes, disk_bytes)
            if time.monotonic() > told + PROGRESS_S:
                told = time.monotonic()
                say(
                    f"  {step.name}: {told - begun:,.0f} s, {disk_bytes / 1e6:,.0f} MB on disk"
                )

    @contextlib.contextmanager
    def step(self, name: str, work: int) -> Iterator[Step]:
        step, ended = Step(name, work), threading.Event()
        watcher = threading.Thread(target=self.watch, args=(step, ended))
        before, begun = self.spent(), time.monotonic()
        watcher.start()
        try:
            yield step
            step.wall_s = step.wall_s or time.monotonic() - begun
        finally:
            ended.set()
            watcher.join()
        step.spent = self.spent().plus(before, -1)
        self.steps.append(step)
        print(step.line(), flush=True)


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}: {found}, and not {wanted}")


def p99(found: dict[str, Any]) -> str:
    """A note on what helenus-stress found."""
    return f"p99 {found['latency_us']['p99'] / 1000:,.0f} ms"


def parser(description: str | None) -> argparse.ArgumentParser:
    """With the options that every course has."""
    p = argparse.ArgumentParser(
        description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    p.add_argument(
        "--memory",
        type=memory.size,
        metavar="SIZE",
        help="of each node, what the system keeps of its files included; such as 4G; needs root",
    )
    p.add_argument(
        "--set",
        action="append",
        default=[],
        metavar="OPTION=VALUE",
        help="of the nodes",
    )
    p.add_argument(
        "--programs", default=ROOT / "build/release/bin", metavar="DIRECTORY"
    )
    p.add_argument(
        "--directory", default=ROOT / "build/bench", help="on the disk to be measured"
    )
    p.add_argument("--json", metavar="FILE", help="write the result there too")
    return p


def run(options: argparse.Namespace, work: Callable[[Course], None]) -> None:
    """Prints a line of a table for each step. However it ends, nodes and data are gone then."""
    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    os.makedirs(options.directory, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="course.", dir=options.directory) as made:
        course = Course(options, pathlib.Path(made))
        print(HEAD, flush=True)
        try:
            work(course)
        except (Failure, cqlwire.CqlError) as failure:
            sys.exit(f"{sys.argv[0]}: {failure}")
        finally:
            course.remove_nodes()
    if options.json:
        steps = [dataclasses.asdict(step) for step in course.steps]
        pathlib.Path(options.json).write_text(json.dumps(steps, indent=1) + "\n")
