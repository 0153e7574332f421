#!/usr/bin/env python3
"""A join, a repair, a snapshot and a backup of more data than a node has memory, under load.

    tools/measure/real_size.py --bytes 15G --memory 4G --cassandra 10

It runs once with a time series and once with random rows. In each step, clients write 2,000 new
rows and read 200 old ones a second. A step's totals include that. Its note has what the clients
alone cost in as much time, on the nodes that served them before the step. At the end, the node that
joined must have every row."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])
from measure import course, memory, process  # noqa: E402
from measure.course import Course, Node, Spent, Step, expect  # noqa: E402
from measure.said import Failure  # noqa: E402
from measure.servers import CASSANDRA, CASSANDRA_SETTINGS  # noqa: E402

MANY = ("--connections", 2, "--in-flight", 256)
WRITES_PER_S, READS_PER_S, WINDOW_S = 2000, 200, 5
# Rows are written in rounds of this many. A series gets one point in each round.
ROUND = WRITES_PER_S * WINDOW_S
ROW_OVERHEAD = 20
# An idle node writes less in a window.
STILL_BYTES = 4 << 20
# Two replicas, a snapshot or a backup, and the commit logs, runs and free pages.
COPIES_ON_DISK = 3.7
# What a node misses while it is down is left to the repair that is measured.
SETTINGS = [*course.PATIENT, "hinted_handoff_enabled=false", "auto_repair.enabled=false"]


@dataclasses.dataclass
class Table:
    name: str
    value_bytes: int
    is_series: bool
    rounds: int = 0  # that are written
    loaded: int = 0  # of those, before the clients began. No replica misses these.
    alone: Step | None = None  # the clients' last step without other work, and the rows they wrote

    def shape(self, rounds: int) -> tuple[object, ...]:
        """The options of helenus-stress for a table with so many rounds."""
        size = ("--value-size", self.value_bytes, "--replication", 2)
        if self.is_series:
            return *size, "--keys", ROUND, "--rows", max(rounds, 2)
        return *size, "--keys", rounds * ROUND

    def write(self, node: Node, rounds: int, *how: object) -> dict[str, Any]:
        first, end = self.rounds, self.rounds + rounds
        which = (
            ("--distribution", f"series:{first}")
            if self.is_series
            else ("--keys", f"{first * ROUND}..{end * ROUND - 1}")
        )
        found = node.stress("write", *self.shape(end), *which, "-n", rounds * ROUND, *how)
        self.rounds = end
        return found

    def read(self, node: Node) -> dict[str, Any]:
        how = ("-n", READS_PER_S * WINDOW_S, "--rate", READS_PER_S, "--seed", self.rounds)
        return node.stress("read", *self.shape(self.loaded), *how, "--verify")


class CassandraNode(Node):
    def __init__(self, c: Course, more_yaml: str = "") -> None:
        number = len(c.nodes) + 1
        super().__init__(c, number, [])
        self.address, self.pid = f"127.0.0.{number}", 0
        settings = c.directory / "cassandra.yaml"
        settings.write_text(CASSANDRA_SETTINGS + "hinted_handoff_enabled: false\n" + more_yaml)
        self.environment = {
            **os.environ,
            "CLUSTER": "real_size",
            "NODE": str(number),
            "NODE_DIR": str(self.directory),
            "CQL_PORT": str(c.ports["native-transport-port"]),
            "STORAGE_PORT": str(c.ports["storage-port"]),
            "JMX_PORT": str(process.free_port()),
            "HEAP": memory.cassandra_heap(c.options.memory or 4 << 30),
            "EXTRA_YAML": str(settings),
            "TIMEOUT": str(24 * 3600),
        }
        c.nodes.append(self)

    def tool(self, name: str, *words: object) -> str:
        done = subprocess.run(
            [CASSANDRA / name, *map(str, words)],
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            preexec_fn=self.group.enter if self.group and name == "up" else None,
        )
        if done.returncode:
            raise Failure(f"tools/cassandra/{name}:\n{(done.stdout + done.stderr)[-2000:]}")
        return done.stdout

    def start(self) -> None:
        self.pid = int(re.findall(r"pid (\d+)", self.tool("up"))[0])

    def kill(self) -> None:
        with contextlib.suppress(OSError):
            os.kill(int((self.directory / "pid").read_text()), 9)
        (self.directory / "pid").unlink(missing_ok=True)
        self.pid = 0

    def nodetool(self, *words: object) -> str:
        return self.tool("nodetool", *words)

    def spent(self) -> Spent:
        return self.before.plus(Spent.of_process(self.pid)) if self.pid else self.before

    def own_bytes(self) -> int:
        return process.status_bytes(self.pid, "RssAnon") if self.pid else 0


def latency(name: str, windows: list[dict[str, Any]]) -> str:
    p99 = [found["latency_us"]["p99"] / 1000 for found in windows]
    return f"{name} {statistics.median(p99):,.1f} ms, at worst {max(p99):,.0f}"


def clients_part(alone: Step, rows: int) -> str:
    """What the clients cost without a step, while they write so many rows."""
    times = rows / alone.work
    cpu_s, written_mb = alone.spent.cpu_s * times, alone.spent.written_bytes * times / 1e6
    return f"the clients alone: {cpu_s:,.1f} s CPU, {written_mb:,.0f} MB"


@contextlib.contextmanager
def under_load(c: Course, table: Table, node: Node, name: str) -> Iterator[Step]:
    """A step whose note has the clients' p99 in the median window, and in the worst one."""
    has_ended, rounds = False, table.rounds

    def repeat(is_writer: bool) -> list[dict[str, Any]]:
        windows: list[dict[str, Any]] = []
        while not (has_ended and windows):
            paced = ("--rate", WRITES_PER_S, "--in-flight", 256)
            windows.append(table.write(node, 1, *paced) if is_writer else table.read(node))
        return windows

    with c.step(name, table.rounds * ROUND) as step, ThreadPoolExecutor() as pool:
        writes, reads = pool.submit(repeat, True), pool.submit(repeat, False)
        begun = time.monotonic()
        try:
            yield step
        finally:
            has_ended, step.wall_s = True, time.monotonic() - begun
        step.note = f"p99 of {latency('writes', writes.result())}; {latency('reads', reads.result())}"
        if table.alone:
            step.note += f"; {clients_part(table.alone, (table.rounds - rounds) * ROUND)}"


def idle(c: Course, table: Table, node: Node, name: str) -> None:
    table.alone, rounds = None, table.rounds
    with under_load(c, table, node, name) as step:
        time.sleep(6 * WINDOW_S - 1)
    table.alone = dataclasses.replace(step, work=(table.rounds - rounds) * ROUND)


def wait_for_compactions(node: Node) -> None:
    """The compaction of a data file is no pending task before it begins, so the node must also have
    stopped writing."""
    while True:
        written = node.spent().written_bytes
        time.sleep(WINDOW_S)
        is_still = node.spent().written_bytes - written < STILL_BYTES
        if is_still and re.search(r"pending tasks:? +0\b", node.nodetool("compactionstats")):
            return


def wait_until_up(first: Node, count: int) -> None:
    while first.nodetool("status").count("\nUN") != count:
        time.sleep(1)


def move(c: Course, table: Table, title: str, size: int, is_cassandra: bool) -> list[Node]:
    """Loads so many bytes, adds a node, and repairs what that node then misses."""
    rounds = max(2, size // (ROUND * (table.value_bytes + ROW_OVERHEAD)))
    first = CassandraNode(c) if is_cassandra else c.add_node(*SETTINGS)
    first.start()
    with c.step(f"{title}: load", rounds * ROUND):
        table.write(first, rounds, *MANY)
        first.nodetool("flush")
        wait_for_compactions(first)
    table.loaded = rounds
    idle(c, table, first, f"{title}: the clients alone")
    if is_cassandra:
        second: Node = CassandraNode(c)
    else:
        second = c.add_peer(first, *SETTINGS)
    with under_load(c, table, first, f"{title}: join"):
        second.start()
        wait_until_up(first, 2)
    with c.step(f"{title}: compactions after the join", table.rounds * ROUND):
        wait_for_compactions(first)
        wait_for_compactions(second)
    idle(c, table, first, f"{title}: the clients alone, on two nodes")
    with under_load(c, table, first, f"{title}: first repair"):
        first.nodetool("repair", "stress")
    second.crash()
    wait_until_up(first, 1)
    table.write(first, max(1, rounds // 100), *MANY)
    second.start()
    wait_until_up(first, 2)
    with under_load(c, table, first, f"{title}: repair of the newest 1 %"):
        first.nodetool("repair", "stress")
    return [first, second]


def save(c: Course, table: Table, node: Node) -> None:
    with under_load(c, table, node, f"{table.name}: snapshot"):
        node.nodetool("snapshot", "-t", "all", "stress")
    node.nodetool("clearsnapshot", "-t", "all")
    with under_load(c, table, node, f"{table.name}: backup"):
        node.nodetool("backup", c.directory / "backups")
    for each in c.nodes:
        each.nodetool("clearsnapshot", "--all")
    with c.step(f"{table.name}: verifybackup", table.rounds * ROUND):
        node.nodetool("verifybackup", c.directory / "backups")
    shutil.rmtree(c.directory / "backups")


def work(c: Course) -> None:
    size, free = c.options.bytes, shutil.disk_usage(c.directory).free
    if free < COPIES_ON_DISK * size:
        raise Failure(
            f"{c.directory} needs {COPIES_ON_DISK * size / 1e9:,.0f} GB, and has {free / 1e9:,.0f}"
        )
    for table in Table("series", 200, True), Table("random", 500, False):
        if c.options.only not in (None, table.name):
            continue
        first, second = move(c, table, table.name, size, False)
        save(c, table, first)
        first.crash()
        with c.step(f"{table.name}: all rows on the second node", table.rounds * ROUND) as step:
            found = second.stress("scan", *table.shape(table.rounds), "--verify", "--in-flight", 4)
            expect("rows", found["rows"], step.work)
        c.remove_nodes()
        if c.options.cassandra:
            part = size * c.options.cassandra // 100
            move(c, dataclasses.replace(table, rounds=0), f"{table.name}, Cassandra", part, True)
            c.remove_nodes()


if __name__ == "__main__":
    p = course.parser(__doc__)
    p.add_argument("--bytes", type=memory.size, default="15G", help="of the table; default 15G")
    p.add_argument("--only", choices=["series", "random"], help="this table")
    p.add_argument(
        "--cassandra",
        type=int,
        default=0,
        choices=range(101),
        metavar="PERCENT",
        help="also join and repair Cassandra, with this part of the rows",
    )
    course.run(p.parse_args(), work)
