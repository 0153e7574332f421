#!/usr/bin/env python3
"""Times the operations that something waits for with a timeout, at two sizes ten times apart.

    tools/measure/waits.py --rows 4000000

Rows have 1,000 random bytes. Each operation finds the same amount in the memtables, so only the
stored data differs."""

import contextlib
import pathlib
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])
from measure import course  # noqa: E402
from measure.course import Course, Node, Step, expect  # noqa: E402

LOAD = ("--value-size", 1000, "--connections", 2, "--in-flight", 128)
UNFLUSHED_ROWS = 50_000
SETTINGS = [*course.PATIENT, "auto_repair.enabled=false"]


@contextlib.contextmanager
def step_after_writes(c: Course, node: Node, name: str, rows: int) -> Iterator[Step]:
    node.nodetool("flush")
    node.stress("overwrite", "--keys", rows, "-n", UNFLUSHED_ROWS, *LOAD)
    with c.step(name, rows) as step:
        yield step


def clear_snapshots(node: Node) -> str:
    """Returns a note on the longest silence of the thread that also gossips."""
    longest_s = 0.0
    with ThreadPoolExecutor() as pool:
        clearing = pool.submit(node.nodetool, "clearsnapshot", "--all")
        while not clearing.done():
            began = time.monotonic()
            node.nodetool("version")
            longest_s = max(longest_s, time.monotonic() - began)
        clearing.result()
    return f"other commands waited up to {longest_s:.2f} s"


def measure(c: Course, rows: int) -> None:
    node = c.add_node(*SETTINGS)
    node.start()
    with c.step("load", rows):
        node.stress("write", "--keys", rows, *LOAD)
    with step_after_writes(c, node, "stop", rows):
        node.stop()
    node.start()
    with step_after_writes(c, node, "drain", rows):
        node.nodetool("drain")
    node.stop()
    node.start()
    second = c.add_peer(node, *SETTINGS)
    with step_after_writes(c, node, "join", rows) as step:
        step.note = f"the source had {node.metric('runs')} sorted runs"
        second.start()
        second.nodetool("rebuild")
    with step_after_writes(c, node, "snapshot", rows):
        node.nodetool("snapshot", "-t", "all", "stress")
    with step_after_writes(c, node, "TRUNCATE", rows):
        node.query("TRUNCATE stress.data")
    with c.step("restore", rows):
        node.nodetool("restoresnapshot", "-t", "all")
    with step_after_writes(c, node, "DROP", rows):
        node.query("DROP TABLE stress.data")
    expect("problems with automatic snapshots", node.log.read_text().count("auto_snapshot:"), 0)
    with c.step("clearsnapshot", rows) as step:
        step.note = clear_snapshots(node)
    c.remove_nodes()


def work(c: Course) -> None:
    measure(c, c.options.rows // 10)
    measure(c, c.options.rows)


if __name__ == "__main__":
    parser = course.parser(__doc__)
    parser.add_argument("--rows", type=int, default=4_000_000, help="of the larger size")
    course.run(parser.parse_args(), work)
