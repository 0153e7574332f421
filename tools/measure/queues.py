#!/usr/bin/env python3
"""The CPU time of three nodes for a read at the head of a queue, behind deleted or expired rows.

    tools/measure/queues.py --rows 10000000

The table has three replicas, and reads use QUORUM, one at a time. The first read of a queue is a
step of its own, because the replicas pass all dead rows in it."""

import contextlib
import pathlib
import sys
import time
from typing import Any

sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])
from measure import course  # noqa: E402
from measure.course import Course, expect  # noqa: E402
from measure.real_size import wait_for_compactions, wait_until_up  # noqa: E402

NODES, BATCH_ROWS, HEAD_ROWS, READS, TTL_S = 3, 200, 10, 20_000, 1
# With more shards, some queues would be on the connection's shard, and cost less for that reason.
SETTINGS = [*course.PATIENT, "shards=1"]
SCHEMA = (
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    "CREATE TABLE k.jobs (queue text, id bigint, job text, PRIMARY KEY (queue, id))",
)
ADD = "INSERT INTO k.jobs (queue, id, job) VALUES ('{}', ?, 'job')"
# The statements that make the past of each queue.
PASTS = {
    "new": [],
    "deleted": [ADD, "DELETE FROM k.jobs WHERE queue = '{}' AND id = ?"],
    "expired": [f"{ADD} USING TTL {TTL_S}"],
}


def write(connection: Any, statement: str, ids: range) -> None:
    prepared = connection.prepare(statement)
    for at in range(0, len(ids), BATCH_ROWS):
        entries = [(prepared, [i.to_bytes(8)]) for i in ids[at : at + BATCH_ROWS]]
        connection.batch(entries, kind=1, cl="ALL")


def read(c: Course, connection: Any, queue: str, head: range) -> None:
    select = connection.prepare(f"SELECT id FROM k.jobs WHERE queue = '{queue}' LIMIT {len(head)}")
    for name, count in ("the first read", 1), ("later reads", READS):
        with c.step(f"{queue}: {name}", count):
            for _ in range(count):
                rows = connection.execute(select, cl="QUORUM").rows
                expect("the head", [int.from_bytes(row[0]) for row in rows], list(head))


def work(c: Course) -> None:
    first = c.add_node(*SETTINGS)
    first.start()
    for _ in range(1, NODES):
        c.add_peer(first, *SETTINGS).start()
    wait_until_up(first, NODES)
    past = range(c.options.rows)
    head = range(past.stop, past.stop + HEAD_ROWS)
    with contextlib.closing(first.connect()) as connection:
        for statement in SCHEMA:
            connection.query(statement)
        for queue, statements in PASTS.items():
            with c.step(f"{queue}: load", len(past) * len(statements) + len(head)):
                for statement in statements:
                    write(connection, statement.format(queue), past)
                write(connection, ADD.format(queue), head)
        time.sleep(TTL_S + 1)
        for node in c.nodes:
            node.nodetool("flush")
            wait_for_compactions(node)
        for queue in PASTS:
            read(c, connection, queue, head)


if __name__ == "__main__":
    p = course.parser(__doc__)
    p.add_argument("--rows", type=int, default=400_000, help="before the head; default 400000")
    course.run(p.parse_args(), work)
