#!/usr/bin/env python3
"""The life of a table that is larger than memory, one step after another.

    tools/measure/much_data.py --rows 100000000 --memory 4G

Rows have a bigint key and 100 random bytes. What is read is checked, and at the end all rows must
be on the node that joined."""

import pathlib
import re
import sys

sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])
from measure import course, memory  # noqa: E402
from measure.course import Course, Node, expect  # noqa: E402

TABLE = "stress.data"
MANY = ("--connections", 2, "--in-flight", 256)
RECORD_BYTES = 160  # of a row in the commit log, at least
# What a node misses while it is down is left to repair, and what is truncated is not kept.
SETTINGS = [
    *course.PATIENT,
    "hinted_handoff_enabled=false",
    "ignore_missed_writes=true",
    "auto_repair.enabled=false",
    "auto_snapshot=false",
    "stream_throughput_outbound=0B/s",
]


def read(node: Node, keys: int, reads: int) -> str:
    found = node.stress(
        "read", "--keys", keys, "-n", reads, "--verify", "--in-flight", 32
    )
    expect("rows that were found", found["rows"], reads)
    return course.p99(found)


def serve(c: Course, node: Node) -> None:
    rows = c.options.rows
    with c.step("load", rows):
        node.stress("write", "--keys", rows, *MANY)
    with c.step("random reads", rows // 1000) as step:
        step.note = read(node, rows, step.work)
    with c.step("random overwrites", rows // 100) as step:
        node.stress("overwrite", "--keys", rows, "-n", step.work, *MANY)
    with c.step("scan", rows):
        expect("rows", node.stress("scan", "--in-flight", 4)["rows"], rows)


def crash(c: Course, node: Node) -> None:
    """Overwrites of few rows fill the log before they fill the memtables: nothing is flushed, so
    there is the most to replay."""
    setting = (
        "SELECT value FROM system_views.settings WHERE name = 'commitlog_total_space'"
    )
    log_bytes = memory.size(node.query(setting).rows[0][0].decode())
    with c.step("flush", c.options.rows):
        node.nodetool("flush")
    with c.step(
        "overwrites that fill the log", log_bytes // RECORD_BYTES * 7 // 8
    ) as step:
        node.stress(
            "overwrite", "--keys", c.options.rows // 100, "-n", step.work, *MANY
        )
    held = node.metric("commitlog_bytes")
    node.crash()
    with c.step("start after kill -9, and a read", step.work) as step:
        node.start()
        read(node, c.options.rows, 1)
        replayed = re.findall(r"replayed (\d+) records", node.log.read_text())
        step.note = (
            f"{held / 1e6:,.0f} MB of log, {sum(map(int, replayed)):,} writes replayed"
        )


def copy(c: Course, node: Node) -> None:
    rows = c.options.rows
    with c.step("compaction", rows) as step:
        node.nodetool("compact")
        step.note = f"{node.metric('level_bytes') / rows:,.0f} bytes a row then"
    with c.step("snapshot", rows):
        node.nodetool("snapshot", "-t", "all", "stress")
    with c.step("TRUNCATE, and restore", rows):
        node.query(f"TRUNCATE {TABLE}")
        node.nodetool("restoresnapshot", "-t", "all")
        node.nodetool("clearsnapshot", "-t", "all")


def join(c: Course, first: Node) -> Node:
    second = c.add_peer(first, *SETTINGS)
    with c.step("a second node joins, and copies half", c.options.rows) as step:
        second.start()
        second.nodetool("rebuild")
        second.nodetool("flush")
        step.note = f"{second.metric('level_bytes') / 1e6:,.0f} MB"
    return second


def repair(c: Course, first: Node, second: Node) -> None:
    rows = c.options.rows
    with c.step("two replicas: each copies the other half", rows):
        first.query(
            "ALTER KEYSPACE stress WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 2}"
        )
        first.nodetool("rebuild")
        second.nodetool("rebuild")
    with c.step("repair, nothing differs", rows):
        first.nodetool("repair", "stress")
    second.crash()
    missed = rows // 10000
    first.stress("write", "--keys", f"{rows}..{rows + missed - 1}", *MANY)
    second.start()
    with c.step("repair, one row in 10,000 differs", rows):
        first.nodetool("repair", "stress")
    with c.step("full repair", rows):
        first.nodetool("repair", "--full", "stress")
    first.crash()
    with c.step("count on the second node alone", rows):
        found = second.stress("count", "--ranges", 64, "--in-flight", 4)
        expect("rows", found["counted"], rows + missed)


def work(c: Course) -> None:
    first = c.add_node(*SETTINGS)
    first.start()
    serve(c, first)
    crash(c, first)
    copy(c, first)
    repair(c, first, join(c, first))


if __name__ == "__main__":
    p = course.parser(__doc__)
    p.add_argument("--rows", type=int, default=1_000_000, help="default 1,000,000")
    options = p.parse_args()
    if options.rows < 10_000:
        p.error("--rows from 10,000")
    course.run(options, work)
