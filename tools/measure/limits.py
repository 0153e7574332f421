#!/usr/bin/env python3
"""A node at its limits: a partition of 100 M rows, rows of 50 MiB, 20,000 tables, 10,000 client
connections, 100,000 statements prepared as fast as they are answered.

    tools/measure/limits.py --memory 4G
    tools/measure/limits.py --part 100 --only tables        a hundredth: 200 tables

Each is answered rightly, or refused with the name of its limit; else this program fails.
figures.md has the figures."""

import contextlib
import pathlib
import random
import resource
import sys
from collections.abc import Iterable
from typing import Any

sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])
from measure import course  # noqa: E402
from measure.course import Course, Node, cqlwire, expect  # noqa: E402
from measure.said import Failure  # noqa: E402

KEYSPACE = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
ROWS_OF_TABLE = 32  # so that most shards have some of each table
AT_ONCE = 100


def start(c: Course, *settings: str) -> Node:
    c.remove_nodes()
    node = c.add_node(*course.PATIENT, *settings)
    node.start()
    node.query(KEYSPACE)
    return node


def refusal(error: Any, limit: str) -> str:
    """A note for the table, if the error names the limit."""
    if limit not in error.message:
        raise Failure(f"refused without the name of {limit}: {error.message}")
    return f"refused: {error.message}"


def at_once(connection: Any, opcode: str, bodies: Iterable[bytes]) -> None:
    """Sends all, and then takes the answers, of which none may be an error."""
    frames = [
        cqlwire.envelope(4, cqlwire.OP[opcode], b, i) for i, b in enumerate(bodies)
    ]
    connection.sock.sendall(b"".join(frames))
    for _ in frames:
        *_, answer, body = connection.receive()
        if answer == cqlwire.OP["ERROR"]:
            raise connection.error(cqlwire.Reader(body), [])


def partition(c: Course) -> None:
    node, rows = start(c), 100_000_000 // c.options.part
    table = ("--keyspace", "k", "--keys", 1, "--rows", rows, "--value-size", 16)

    def count() -> int:
        return int(node.stress("count", *table, "--partition", 0)["counted"])

    with c.step("one partition: load", rows):
        node.stress("write", *table, "--connections", 2, "--in-flight", 256)
    with c.step("… slices of 100 rows", rows // 10_000) as step:
        expect(
            "rows",
            node.stress("slice", *table, "-n", step.work, "--verify")["rows"],
            100 * step.work,
        )
    with c.step("… scan", rows):
        expect("rows", node.stress("scan", *table, "--partition", 0)["rows"], rows)
    with c.step("… the first half deleted, flushed; count", rows):
        node.query(f"DELETE FROM k.data WHERE k = 0 AND c < {rows // 2}")
        node.nodetool("flush")
        expect("rows", count(), rows - rows // 2)
    with c.step("… all deleted, read, flushed", rows):
        node.query("DELETE FROM k.data WHERE k = 0")
        expect("rows", count(), 0)
        node.nodetool("flush")


def rows(c: Course) -> None:
    size = (50 << 20) // c.options.part
    value = random.Random(1).randbytes(size)
    pieces = [value[i * size // 10 : (i + 1) * size // 10] for i in range(10)]
    names = ", ".join(f"v{i}" for i in range(10))
    table = f"CREATE TABLE k.t (k int PRIMARY KEY, {names.replace(',', ' blob,')} blob)"

    def read(node: Node) -> None:
        found = node.query(f"SELECT {names} FROM k.t WHERE k = 1").rows[0]
        expect(
            "the row is as it was written",
            b"".join(v or b"" for v in found) == value,
            True,
        )

    def check(node: Node) -> None:
        """In memory, from the log, and from the file."""
        read(node)
        node.crash()
        node.start()
        read(node)
        node.nodetool("flush")
        read(node)

    def write(node: Node, column: int, what: bytes) -> None:
        with contextlib.closing(node.connect()) as connection:
            connection.query(f"UPDATE k.t SET v{column} = ? WHERE k = 1", [what])

    node = start(c)
    node.query(table)
    with c.step("a large row, in ten writes; three reads", size):
        for i, piece in enumerate(pieces):
            write(node, i, piece)
        check(node)
    with c.step("… in one write", size) as step:
        try:
            write(node, 0, value)
        except cqlwire.CqlError as e:
            step.note = refusal(e, "native_transport_max_frame_size")
    node = start(
        c, "native_transport_max_frame_size=64MiB"
    )
    node.query(table)
    with c.step("… with a larger limit; three reads", size):
        write(node, 0, value)
        check(node)


def tables(c: Course) -> None:
    node = start(c)
    with (
        c.step("tables: CREATE", 0) as step,
        contextlib.closing(node.connect()) as connection,
    ):
        try:
            while step.work < 20_000 // c.options.part:
                connection.query(
                    f"CREATE TABLE k.t{step.work} (k int PRIMARY KEY, v text)"
                )
                step.work += 1
        except cqlwire.CqlError as e:
            step.note = refusal(e, "tables")
    count = step.work
    with (
        c.step(f"… {ROWS_OF_TABLE} rows into each", count),
        contextlib.closing(node.connect()) as connection,
    ):
        for t in range(count):
            texts = (
                f"INSERT INTO k.t{t} (k, v) VALUES ({k}, 'v')"
                for k in range(ROWS_OF_TABLE)
            )
            at_once(
                connection,
                "QUERY",
                (cqlwire.long_string(s) + connection.params("ONE") for s in texts),
            )
    for command in ("flush", "garbagecollect", "compact", "tablestats"):
        with c.step(f"… nodetool {command}", count):
            node.nodetool(command)
    node.crash()
    with c.step("… start after kill -9", count):
        node.start()
    with (
        c.step("… count of each", count),
        contextlib.closing(node.connect()) as connection,
    ):
        for t in range(count):
            found = connection.query(f"SELECT COUNT(*) FROM k.t{t}").rows[0][0]
            expect(f"rows of t{t}", int.from_bytes(found), ROWS_OF_TABLE)
    with c.step("… DROP KEYSPACE, flush", count):
        node.query("DROP KEYSPACE k")
        node.nodetool("flush")


def connections(c: Course) -> None:
    node, count = start(c), 10_000 // c.options.part
    table = ("--keyspace", "k", "--keys", 1000)
    node.stress("write", *table)
    with c.step("connections, 20 reads and writes on each", count) as step:
        how = ("--connections", count, "--in-flight", 1, "-n", 20 * count, "--verify")
        step.note = course.p99(node.stress("mixed", *table, *how))


def prepared(c: Course) -> None:
    node, count = start(c), max(AT_ONCE, 100_000 // c.options.part)
    node.query("CREATE TABLE k.t (k int PRIMARY KEY, v int)")
    node.query("INSERT INTO k.t (k, v) VALUES (1, 2)")
    with contextlib.closing(node.connect()) as connection:
        in_use = connection.prepare("SELECT v FROM k.t WHERE k = 1")
        with c.step("statements prepared, all different", count) as step:
            for first in range(0, count, AT_ONCE):
                texts = (
                    f"SELECT v FROM k.t WHERE k = ? LIMIT {first + i + 1}"
                    for i in range(AT_ONCE)
                )
                at_once(connection, "PREPARE", map(cqlwire.long_string, texts))
                expect(
                    "one that is in use",
                    connection.execute(in_use).rows,
                    [[(2).to_bytes(4)]],
                )
            step.note = f"{node.metric('prepared_statements'):,} are kept"


LIMITS = {f.__name__: f for f in (partition, rows, tables, connections, prepared)}


def work(c: Course) -> None:
    for name in c.options.only or LIMITS:
        LIMITS[name](c)


if __name__ == "__main__":
    p = course.parser(__doc__)
    p.add_argument(
        "--part", type=int, default=1, metavar="N", help="of each size take an Nth"
    )
    p.add_argument(
        "--only", action="append", choices=list(LIMITS), help="may be given again"
    )
    options = p.parse_args()
    if not 1 <= options.part <= 10_000:
        p.error("--part from 1 to 10,000")
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    course.run(options, work)
