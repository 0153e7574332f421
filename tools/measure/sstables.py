#!/usr/bin/env python3
"""How fast Cassandra's files come in.

    tools/measure/sstables.py [ROWS [DIRECTORY_OF_THE_PROGRAMS]]

Has Cassandra's own writer make SSTables of ROWS rows of 100 bytes (10,000,000), once with a row in
each partition and once with a hundred. They are kept in build/bench/sstables. Then helenus-migrate
brings each set into a new node. It needs a JDK, and the jars that
tools/cassandra/up has fetched."""

import json
import pathlib
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))
from measure.join import cpu_s, run  # noqa: E402
from measure.process import children_seconds  # noqa: E402

TABLE = "CREATE TABLE bench.t (k bigint, c int, v blob, PRIMARY KEY (k, c))"
REPLICATION = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
WRITER = """
import java.nio.ByteBuffer;
import org.apache.cassandra.io.sstable.CQLSSTableWriter;
import static org.apache.cassandra.utils.ByteBufferUtil.bytes;

public class Write {
    public static void main(String[] args) throws Exception {
        var random = new java.util.SplittableRandom(1);
        long rows = Long.parseLong(args[2]), width = Long.parseLong(args[3]);
        try (var writer = CQLSSTableWriter.builder().inDirectory(args[0]).forTable(args[1])
                .using("INSERT INTO bench.t (k, c, v) VALUES (?, ?, ?)").build()) {
            for (long i = 0; i < rows; i++) {
                byte[] value = new byte[100];
                random.nextBytes(value);
                writer.rawAddRow(bytes(i / width), bytes((int) (i % width)), ByteBuffer.wrap(value));
            }
        }
        System.exit(0);
    }
}
"""


def make_files(rows: int, width: int) -> pathlib.Path:
    directory = ROOT / f"build/bench/sstables/{rows}-{width}/bench/t"
    if not (directory / "schema.cql").exists():
        print(f"Cassandra writes {rows:,} rows, {width} a partition", file=sys.stderr)
        directory.mkdir(parents=True, exist_ok=True)
        for left_over in directory.iterdir():
            left_over.unlink()
        source = directory.with_name("Write.java")
        source.write_text(WRITER)
        java = '. "$0"; exec "$JAVA" -Xmx4g -XX:+UseSerialGC "${modules[@]}" -cp "$lib/*" "$@"'
        env = ROOT / "tools/cassandra/env.sh"
        run("bash", "-c", java, env, source, directory, TABLE, rows, width)
        (directory / "schema.cql").write_text(TABLE + ";\n")
    return directory


def measure(rows: int, width: int, programs: pathlib.Path, directory: pathlib.Path) -> None:
    files = make_files(rows, width)
    run(programs / "helenus-cluster", "create", "--dc", "dc1:1", "-d", directory)
    plan = json.loads((directory / "cluster.json").read_text())
    node = plan["nodes"][0]["address"]
    before, began = children_seconds(), time.monotonic()
    run(programs / "helenus-migrate", "--sstables", files, f"{node}:{plan['native_port']}",
        "--replication", REPLICATION, "--state", directory.with_name("state"))
    took, reader_s = time.monotonic() - began, children_seconds() - before
    run(programs / "nodetool", "-h", node, "flush")
    flushed, node_s = time.monotonic() - began, cpu_s(directory, node)
    count = [programs / "cqlsh", node, str(plan["native_port"]), "--request-timeout=600", "-e",
             "SELECT count(*) FROM bench.t USING TIMEOUT 10m"]
    if f" {rows}\n" not in subprocess.run(count, capture_output=True, text=True).stdout:
        sys.exit("the node does not have all rows")
    print(
        f"{rows:,} rows, {width} a partition: {took:.1f} s, {rows / took:,.0f} a second; flushed "
        f"after {flushed:.1f} s; CPU of helenus-migrate {reader_s:.1f} s, of the node {node_s:.1f} s"
    )


def main() -> None:
    if any(a.startswith("-") for a in sys.argv[1:]) or len(sys.argv) > 3:
        sys.exit(__doc__)
    rows = int(sys.argv[1]) if len(sys.argv) > 1 else 10_000_000
    programs = pathlib.Path(sys.argv[2] if len(sys.argv) > 2 else ROOT / "build/release/bin")
    for width in 1, 100:
        with tempfile.TemporaryDirectory(prefix="bench-sstables.") as made:
            directory = pathlib.Path(made) / "cluster"
            try:
                measure(rows, width, programs, directory)
            finally:
                if directory.exists():
                    run(programs / "helenus-cluster", "remove", "-d", directory)


if __name__ == "__main__":
    main()
