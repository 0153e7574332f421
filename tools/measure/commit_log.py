#!/usr/bin/env python3
"""What the commit log costs: its bytes for a row, the start after a crash, and the slowest writes.

    tools/measure/commit_log.py --only bytes
    tools/measure/commit_log.py --only start
    tools/measure/commit_log.py --only tail

For a start, a node is written to until it begins to flush, which is when it has the most to replay.
It is then killed, and started again with nothing in the page cache. figures.md has the figures."""

import contextlib
import mmap
import os
import pathlib
import re
import sys
import time
import types
from collections.abc import Callable, Iterator
from random import Random
from typing import Any

sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])
from measure import course, memory, table_data  # noqa: E402
from measure.course import Course, Node  # noqa: E402
from measure.pipeline import Pipeline, encoded  # noqa: E402

MANY = ("--connections", 2, "--in-flight", 256)
TAIL_S = 20
ROUND = 500_000  # writes, between two looks for a flush
KEYSPACE = (
    "CREATE KEYSPACE e WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
)


@contextlib.contextmanager
def new_node(c: Course, *settings: str) -> Iterator[Node]:
    node = c.add_node(*course.PATIENT, *settings)
    node.log.unlink(missing_ok=True)
    node.start()
    yield node
    c.remove_nodes()


def connect(node: Node) -> Pipeline:
    port = node.course.ports[course.PORTS[0]]
    server: Any = types.SimpleNamespace(title="Helenus", hosts=node.address, port=port)
    return Pipeline(server)


def create(p: Pipeline, table: table_data.Table) -> tuple[str, list[bytes]]:
    """Returns the statement that writes a row, and the rows."""
    p.query(KEYSPACE)
    p.query(f"CREATE TABLE e.t ({table.schema})")
    marks = ", ".join("?" for _ in table.columns.split(","))
    insert = f"INSERT INTO e.t ({table.columns}) VALUES ({marks}) USING TIMESTAMP ?"
    return insert, [encoded(row) for row in table.rows]


def segments(node: Node) -> list[pathlib.Path]:
    return sorted(node.directory.glob("commitlog/commitlog-0*"))


def measure_bytes(c: Course, name: str, table: table_data.Table, batch: int, at_once: int) -> None:
    with new_node(c) as node, connect(node) as p:
        insert, rows = create(p, table)
        if at_once == 1:
            del rows[len(rows) // 50 :]
        if batch == 1:  # neighbors are of different partitions, as when each device sends its own
            rows = [row for first in range(50) for row in rows[first::50]]
        with c.step(name, len(rows)) as step:
            if batch == 1:
                p.execute(insert, rows, at_once, 0)
            else:
                p.batches(insert, rows, batch, at_once)
            used = sum(len(path.read_bytes().rstrip(b"\0")) for path in segments(node))
            step.note = f"{used / len(rows):.1f} bytes of log a row"


def all_bytes(c: Course) -> None:
    for name, make, count in (
        ("metrics", table_data.metrics, 200),
        ("sensors", table_data.sensors, 1000),
    ):
        measure_bytes(c, f"{name}, batches of 50", make(Random(1), count), 50, 16)
        measure_bytes(c, f"{name}, single rows, 256 in flight", make(Random(1), count), 1, 256)
    measure_bytes(c, "sensors, one at a time", table_data.sensors(Random(1), 1000), 1, 1)
    values = table_data.random_values(Random(1), 1_000_000)
    measure_bytes(c, "random values of 100 bytes, 256 in flight", values, 1, 256)


def crash(c: Course, name: str, node: Node, write: Callable[[], object]) -> None:
    node.nodetool("flush")
    before, sizes = node.metric("flushes_total"), []
    while node.metric("flushes_total") == before:
        write()
        sizes.append(node.metric("commitlog_bytes"))
    if node.metric("commitlog_bytes") < max(sizes) / 2:  # the flush was quick: stop short of it
        node.nodetool("flush")
        for _ in sizes[1:]:
            write()
    held = node.metric("commitlog_bytes")
    node.crash()
    memory.evict(node.directory)
    with c.step(name, 1) as step:
        node.start()
        step.work = sum(map(int, re.findall(r"replayed (\d+) records", node.log.read_text())))
        step.note = f"{held / 1e6:,.0f} MB of log"


def start_after_stress(c: Course, name: str, keys: int, size: int, has_index: bool = False) -> None:
    with new_node(c, "commitlog_sync=periodic") as node:
        rows = ("--keys", keys, "--value-size", size, "--value-type", "text", *MANY)
        node.stress("write", "-n", 1, *rows)
        if has_index:
            node.query("CREATE INDEX ON stress.data (v0)")
            node.stress("write", "-n", ROUND // 10, *rows)  # while the build of the index flushes
        count, seeds = ROUND * 100 // max(100, size), iter(range(1, sys.maxsize))
        overwrite = ("overwrite", "-n", count, *rows)
        crash(c, name, node, lambda: node.stress(*overwrite, "--seed", next(seeds)))


def start_after_series(c: Course, name: str) -> None:
    with new_node(c, "commitlog_sync=periodic") as node, connect(node) as p:
        insert, rows = create(p, table_data.metrics(Random(1), 200))
        crash(c, name, node, lambda: p.batches(insert, rows, 50, 16))


STARTS: dict[str, Callable[[Course, str], None]] = {
    "new rows of 8 bytes": lambda c, name: start_after_stress(c, name, 10**12, 8),
    "new rows of 100 bytes": lambda c, name: start_after_stress(c, name, 10**12, 100),
    "new rows with an index": lambda c, name: start_after_stress(c, name, 10**12, 8, True),
    "overwrites of 1 row": lambda c, name: start_after_stress(c, name, 1, 8),
    "overwrites of 1,000 rows": lambda c, name: start_after_stress(c, name, 1000, 8),
    "overwrites of 5 M rows": lambda c, name: start_after_stress(c, name, 5_000_000, 8),
    "overwrites of 10 KB": lambda c, name: start_after_stress(c, name, 1000, 10_000),
    "overwrites of metrics, batches of 50": start_after_series,
}


def percentiles(p50_us: float, p99_us: float, p99_9_us: float) -> str:
    return f"p50 {p50_us / 1000:.2f}, p99 {p99_us / 1000:.2f}, p99.9 {p99_9_us / 1000:.2f} ms"


def tail_of_disk(c: Course) -> None:
    """Writes and syncs as the commit log does: directly, into a file that has its blocks."""
    path, size, block = c.directory / "syncs", 32 << 20, mmap.mmap(-1, 8192)
    path.write_bytes(bytes(size))
    file, took_us = os.open(path, os.O_WRONLY | os.O_DIRECT), list[float]()
    os.fsync(file)
    with c.step("the disk's write and sync alone", 0) as step:
        end = time.monotonic() + TAIL_S
        while (begun := time.monotonic()) < end:
            os.pwrite(file, block, len(took_us) * len(block) % size)
            os.fdatasync(file)
            took_us.append((time.monotonic() - begun) * 1e6)
        took_us.sort()
        step.work = len(took_us)
        step.note = percentiles(*(took_us[int(step.work * p)] for p in (0.5, 0.99, 0.999)))
    os.close(file)


def tail_of_writes(c: Course, name: str, keys: int) -> None:
    """All threads of the node share one core, and the client has the others."""
    cpus = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(cpus)})
    with new_node(c, "memtable_heap_space=128MiB") as node:
        os.sched_setaffinity(0, cpus - {min(cpus)} or cpus)
        node.stress("write", "--keys", keys, *MANY)
        load = ("--keys", keys, "--connections", 1, "--in-flight", 32, "--duration", f"{TAIL_S}s")
        with c.step(name, 0) as step:
            found = node.stress("overwrite", *load)
            step.work = found["operations"]
            step.note = percentiles(*(found["latency_us"][p] for p in ("p50", "p99", "p99_9")))
    os.sched_setaffinity(0, cpus)


def work(c: Course) -> None:
    only = c.options.only
    if only in (None, "tail"):
        tail_of_disk(c)
        tail_of_writes(c, "overwrites that need no flush", 1000)
        tail_of_writes(c, "overwrites during constant flushes", 1_000_000)
    if only in (None, "bytes"):
        all_bytes(c)
    for name, measure in STARTS.items():
        if only in (None, "start", name):
            measure(c, name)


if __name__ == "__main__":
    parser = course.parser(__doc__)
    parts = ["bytes", "start", "tail"]
    parser.add_argument("--only", choices=[*parts, *STARTS], metavar="|".join([*parts, "STEP"]))
    course.run(parser.parse_args(), work)
