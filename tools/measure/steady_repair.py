#!/usr/bin/env python3
"""The bytes that repair adds to steady random overwrites.

    tools/measure/steady_repair.py --bytes 500M --cassandra 20

Two replicas hold a table that is 64 times their memtables. Each step overwrites as many rows as the
table has, in ten intervals. In the second step, a repair of the table runs during each interval:
Helenus's automatic one, or Cassandra's incremental one. Commit logs are synced periodically."""

from __future__ import annotations

import json
import pathlib
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])
from measure import course, memory  # noqa: E402
from measure.course import Course, Node  # noqa: E402
from measure.real_size import MANY, ROW_OVERHEAD, CassandraNode, wait_until_up  # noqa: E402

VALUE_BYTES, INTERVALS, MEMTABLES_OF_TABLE = 500, 10, 64
SETTINGS = [*course.PATIENT, "shards=2", "commitlog_sync=periodic", "auto_repair.enabled=false"]


def has_forced_repairs(node: Node) -> bool:
    return any(unit["forced"] for unit in json.loads(node.get("/api/v1/autorepairstatus"))["units"])


def repair_automatically(node: Node) -> None:
    """Makes all ranges due, and waits until the scheduler has repaired them."""
    node.nodetool("autorepair", "--cluster", "force", "stress")
    while any(map(has_forced_repairs, node.course.nodes)):
        time.sleep(0.2)


def repair_incrementally(node: Node) -> None:
    node.nodetool("repair", "stress")


def overwrite(c: Course, title: str, rows: int, repair: Callable[[Node], None] | None) -> None:
    first, shape = c.nodes[0], ("--keys", rows, "--value-size", VALUE_BYTES, "--consistency", "ALL")
    with c.step(title, rows) as step, ThreadPoolExecutor() as pool:
        for interval in range(INTERVALS):
            repairing = pool.submit(repair, first) if repair else None
            seed = len(c.steps) * INTERVALS + interval
            first.stress("overwrite", *shape, *MANY, "-n", rows // INTERVALS, "--seed", seed)
            if repairing:
                repairing.result()
    print(f"{title}: {step.spent.written_bytes // (2 * rows):,} bytes for each row and replica")


def measure(c: Course, size: int, is_cassandra: bool) -> None:
    rows = size // (VALUE_BYTES + ROW_OVERHEAD)
    memtables = f"{max(2, size // MEMTABLES_OF_TABLE >> 20)}MiB"
    title = "Cassandra" if is_cassandra else "Helenus"
    for _ in range(2):
        if is_cassandra:
            node: Node = CassandraNode(c, f"memtable_heap_space: {memtables}\n")
        else:
            settings = (*SETTINGS, f"memtable_heap_space={memtables}")
            node = c.add_peer(c.nodes[0], *settings) if c.nodes else c.add_node(*settings)
        node.start()
    wait_until_up(c.nodes[0], 2)
    with c.step(f"{title}: load", rows):
        shape = ("--keys", rows, "--value-size", VALUE_BYTES, "--replication", 2)
        c.nodes[0].stress("write", *shape, *MANY, "--consistency", "ALL")
    overwrite(c, f"{title}: without repair", rows, None)
    for node in () if is_cassandra else c.nodes:
        node.nodetool("setautorepairconfig", "enabled", "true")
    repair = repair_incrementally if is_cassandra else repair_automatically
    repair(c.nodes[0])  # the first one has the whole table to do
    overwrite(c, f"{title}: with repair", rows, repair)
    c.remove_nodes()


def work(c: Course) -> None:
    measure(c, c.options.bytes, False)
    if c.options.cassandra:
        measure(c, c.options.bytes * c.options.cassandra // 100, True)


if __name__ == "__main__":
    p = course.parser(__doc__)
    p.add_argument("--bytes", type=memory.size, default="500M", help="of the table; default 500M")
    p.add_argument(
        "--cassandra",
        type=int,
        default=0,
        choices=range(101),
        metavar="PERCENT",
        help="also measure Cassandra, with this part of the rows",
    )
    course.run(p.parse_args(), work)
