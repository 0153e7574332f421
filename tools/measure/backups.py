#!/usr/bin/env python3
"""What backups cost, beside a scan, a join and plain writes in the same run.

    tools/measure/backups.py --rows 2000000

figures.md has the figures."""

import pathlib
import statistics
import sys

sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])
from measure import course  # noqa: E402
from measure.course import Course, Node  # noqa: E402

MANY = ("--connections", 2, "--in-flight", 128)
ROUNDS = 5


def cpu_of(c: Course, name: str, node: Node, *words: object) -> float:
    """Of a nodetool command."""
    with c.step(name, c.options.rows) as step:
        node.nodetool(*words)
    return step.spent.cpu_s


def overwrite(c: Course, name: str, node: Node) -> float:
    with c.step(name, c.options.rows) as step:
        node.stress("overwrite", "--keys", c.options.rows, "-n", c.options.rows, *MANY)
        node.nodetool("flush")
    return step.spent.cpu_s


def compare_writes(c: Course, node: Node) -> float:
    ratios = []
    for _ in range(ROUNDS):
        plain = overwrite(c, "overwrites", node)
        node.nodetool("backup", "--continuous", c.directory / "continuous")
        ratios.append(overwrite(c, "overwrites, with a continuous backup", node) / plain)
        node.nodetool("disablecontinuousbackup", "--force")
    return statistics.median(ratios)


def work(c: Course) -> None:
    rows, location = c.options.rows, c.directory / "backups"
    node = c.add_node(*course.PATIENT, "backup_log_interval=1s", "auto_snapshot=false")
    node.start()
    node.stress("write", "--keys", rows, *MANY)
    node.nodetool("flush")
    with c.step("scan", rows) as scan:
        course.expect("rows", node.stress("scan")["rows"], rows)
    backup = cpu_of(c, "backup", node, "backup", location)
    cpu_of(c, "backup, unchanged", node, "backup", location)
    cpu_of(c, "verifybackup", node, "verifybackup", location)
    node.query("TRUNCATE stress.data")
    restore = cpu_of(c, "restorebackup", node, "restorebackup", location)
    restore += cpu_of(c, "its flush", node, "flush")
    writes = compare_writes(c, node)

    node.query(
        "ALTER KEYSPACE stress WITH replication = "
        "{'class': 'SimpleStrategy', 'replication_factor': 2}"
    )
    with c.step("join, on both nodes", rows) as join:
        other = c.add_peer(node, *course.PATIENT)
        other.start()
        other.nodetool("flush")
    print(
        f"\nCPU: a backup takes {backup / scan.spent.cpu_s:.2f} times that of a scan, a restore "
        f"{restore / join.spent.cpu_s:.2f} times that of a join, and writes with a continuous "
        f"backup {writes:.2f} times that without"
    )


if __name__ == "__main__":
    parser = course.parser(__doc__)
    parser.add_argument("--rows", type=int, default=2_000_000)
    course.run(parser.parse_args(), work)
