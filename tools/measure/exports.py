#!/usr/bin/env python3
"""The CPU time of an import of a DynamoDB export, beside BatchWriteItem for the same items.

    tools/measure/exports.py [DIRECTORY_OF_THE_PROGRAMS]

Each way writes into a new cluster without an authenticator, of one node and of three. The servers'
time includes a flush. An item has its own partition, and values of random hexadecimal digits."""

import itertools
import json
import pathlib
import random
import sys
import tempfile
import time
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tools"), str(ROOT / "tests/e2e")]
import dynamodb_exports  # type: ignore[import-not-found]  # noqa: E402
from measure.dynamodb import CREATE_TABLE, IN_FLIGHT, TABLE  # noqa: E402
from measure.join import cpu_s, run  # noqa: E402
from measure.process import children_seconds  # noqa: E402
from measure.signed import Connections, Endpoint  # noqa: E402

BASE, PORT, BATCH = "127.69", 8000, 25
# The number of items, and the number and the bytes of their attributes beside the key.
SIZES = {"150 B": (50_000, 4, 16), "1 KB": (30_000, 10, 84), "100 KB": (500, 10, 10_000)}

type Item = dict[str, dict[str, str]]


def make_items(count: int, attributes: int, length: int) -> list[Item]:
    numbers = random.Random(1)
    return [
        {"p": {"S": f"{i:08}"}, "s": {"S": "0"}}
        | {f"a{k}": {"S": numbers.randbytes(length // 2).hex()} for k in range(attributes)}
        for i in range(count)
    ]


def write_batches(items: list[Item], address: str) -> None:
    endpoint = Endpoint(address, PORT)
    puts = itertools.batched(({"PutRequest": {"Item": i}} for i in items), BATCH, strict=True)
    signed = [endpoint.request("BatchWriteItem", {"RequestItems": {TABLE: p}}) for p in puts]
    with Connections(endpoint, IN_FLIGHT if len(items) > 10_000 else 2) as connections:
        connections.run(signed, b'"UnprocessedItems":{}')


def servers_s(programs: pathlib.Path, nodes: int, write: Callable[[str, int], None]) -> float:
    """Returns the CPU time of a new cluster while `write` is called with its address and port."""
    with tempfile.TemporaryDirectory(prefix="bench-exports.") as made:
        cluster = pathlib.Path(made) / "cluster"
        try:
            run(programs / "helenus-cluster", "create", "--dc", f"dc1:{nodes}", "-d", cluster,
                "--base", BASE, "--set", f"dynamodb_port={PORT}")
            plan = json.loads((cluster / "cluster.json").read_text())
            addresses = [node["address"] for node in plan["nodes"]]
            endpoint = Endpoint(addresses[0], PORT)
            with Connections(endpoint, 1) as connection:
                connection.run([endpoint.request("CreateTable", CREATE_TABLE)], b"TableName")
            before = sum(cpu_s(cluster, address) for address in addresses)
            write(addresses[0], plan["native_port"])
            for address in addresses:
                run(programs / "nodetool", "-h", address, "flush")
            return sum(cpu_s(cluster, address) for address in addresses) - before
        finally:
            if cluster.exists():
                run(programs / "helenus-cluster", "remove", "-d", cluster)


def measure(programs: pathlib.Path, size: str, directory: pathlib.Path) -> None:
    items = make_items(*SIZES[size])
    dynamodb_exports.Table(directory, TABLE, "ps").full(items)
    tool_s = took_s = 0.0

    def run_import(address: str, port: int) -> None:
        nonlocal tool_s, took_s
        before, began = children_seconds(), time.monotonic()
        run(programs / "helenus-migrate", "--dynamodb-export", directory, f"{address}:{port}",
            "--state", directory / "state")
        tool_s, took_s = children_seconds() - before, time.monotonic() - began

    for nodes in 1, 3:
        batches_s = servers_s(programs, nodes, lambda address, _: write_batches(items, address))
        import_s = servers_s(programs, nodes, run_import)
        us = 1e6 / len(items)
        print(f"{size:>6}, {nodes} node(s), CPU us an item: BatchWriteItem {batches_s * us:.1f}, "
              f"import {import_s * us:.1f} ({import_s / batches_s:.2f}), helenus-migrate "
              f"{tool_s * us:.1f} ({tool_s / batches_s:.2f}); {len(items) / took_s:,.0f} items/s",
              flush=True)


def main() -> None:
    if any(a.startswith("-") for a in sys.argv[1:]) or len(sys.argv) > 2:
        sys.exit(__doc__)
    programs = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else ROOT / "build/release/bin")
    for size in SIZES:
        with tempfile.TemporaryDirectory(prefix="bench-exports.") as made:
            measure(programs, size, pathlib.Path(made))


if __name__ == "__main__":
    main()
