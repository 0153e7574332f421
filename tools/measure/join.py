#!/usr/bin/env python3
"""What a node that joins a cluster spends on each row that it copies.

    tools/measure/join.py [ROWS [DIRECTORY_OF_THE_PROGRAMS]]

Starts a node, writes ROWS rows of 100 bytes (1,000,000), adds a second node that gets all of them,
and prints the CPU of both."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent


def run(*words: object) -> None:
    done = subprocess.run(
        [str(w) for w in words], capture_output=True, text=True, stdin=subprocess.DEVNULL
    )
    if done.returncode:
        sys.exit(f"{' '.join(map(str, words))}:\n{done.stdout}{done.stderr}")


def cpu_s(directory: pathlib.Path, node: str) -> float:
    pid = (directory / node / "process").read_text().split()[0]
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def file_bytes(directory: pathlib.Path, node: str) -> int:
    return sum(f.stat().st_blocks * 512 for f in (directory / node).rglob("data.mdb"))


def measure(rows: int, programs: pathlib.Path, directory: pathlib.Path) -> None:
    run(programs / "helenus-cluster", "create", "--dc", "dc1:1", "-d", directory)
    plan = json.loads((directory / "cluster.json").read_text())
    old = plan["nodes"][0]["address"]
    run(
        programs / "helenus-stress",
        "write",
        "--keys",
        rows,
        "--replication",
        2,
        "--in-flight",
        128,
        "-h",
        old,
        "--port",
        plan["native_port"],
    )
    run(programs / "nodetool", "-h", old, "flush")
    before, began = cpu_s(directory, old), time.monotonic()
    run(programs / "helenus-cluster", "add", "-d", directory, "dc1:1")
    took = time.monotonic() - began
    new = json.loads((directory / "cluster.json").read_text())["nodes"][1]["address"]
    print(
        f"{rows:,} rows in {took:.1f} s; for each, the node that joins took "
        f"{cpu_s(directory, new) / rows * 1e6:.2f} us of CPU, its source "
        f"{(cpu_s(directory, old) - before) / rows * 1e6:.2f}; files of "
        f"{file_bytes(directory, new) / 1e6:.0f} MB and {file_bytes(directory, old) / 1e6:.0f} MB"
    )


def main() -> None:
    if any(a.startswith("-") for a in sys.argv[1:]) or len(sys.argv) > 3:
        sys.exit(__doc__)
    rows = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    programs = pathlib.Path(
        sys.argv[2] if len(sys.argv) > 2 else HERE.parents[1] / "build/release/bin"
    )
    with tempfile.TemporaryDirectory(prefix="bench-join.") as made:
        directory = pathlib.Path(made) / "cluster"
        try:
            measure(rows, programs, directory)
        finally:
            if directory.exists():
                run(programs / "helenus-cluster", "remove", "-d", directory)


if __name__ == "__main__":
    main()
