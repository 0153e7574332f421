#!/usr/bin/env python3
"""Counts the instructions and allocations of a prepared one-row read and write, of requests to
tables as applications have them, and of CREATE TABLE, under callgrind.

    HELENUSD=build/release/bin/helenusd run.py             count, compare with baseline.json
    UPDATE=1 HELENUSD=... run.py                           count, write baseline.json
    HELENUSD=... run.py --loops                            print counts with 2, 16 and 64 loops

Times differ from machine to machine and run to run; these counts hardly do. So a count that grows
by more than TOLERANCE over baseline.json fails, and whoever makes it grow on purpose records it
anew and says why. One that falls is worth recording too.

The whole process is counted: event loop, parsing, storage, commit log, answer. No count includes
start-up costs; see measured(). Python's standard library only; needs valgrind.
"""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "golden"), str(HERE.parent / "e2e")]
from admin import Admin  # noqa: E402
from cqlwire import OP, Connection, string  # noqa: E402
from helenus import free_port, scratch_root  # noqa: E402

OPERATIONS = 1000
WARM_UP = 300
REQUESTS = 60
SLICE_ROWS, PARTITION_ROWS, ELEMENTS, BATCH_ROWS = 100, 1000, 10000, 50
# One shard with enough rows for sorted runs, which stay as they are written.
STORED_ROWS, RUNS, RUN_ROWS = 12000, 10, 300
WITH_RUNS = ["--shards", "1", "--sorted-runs-from-size", "0MiB",
             "--autocompaction-on-startup-enabled", "false"]
# So many changes of the schema are kept one by one before all of it is written.
CHANGES = 32
TRIES_MIN, TRIES_MAX = 3, 12
TOLERANCE = 0.05
# A change waits for the disk again and again, and what the node does meanwhile is counted too.
SCHEMA_TOLERANCE = 0.25
# The same holds for gossip, and for how the answers of other nodes fall into turns.
VARYING = "create_table", "quorum_"
START_LIMIT_S = 120
ALLOCATORS = {"malloc", "calloc", "realloc", "aligned_alloc", "posix_memalign", "memalign", "mmap",
              "reallocarray", "strdup", "strndup"}
# valgrind has no room for the address space that shards reserve.
SMALL_MAPS = ["--level-map-size", "16MiB"]
# The node is about 50 times slower under valgrind. No request may fail because of that.
LONG_TIMEOUTS = [word for kind in ("read-", "range-", "write-", "")
                 for word in (f"--{kind}request-timeout", "60s")]
# Where a small absolute difference is no news: a timer that happened to fire in between.
SLACK = {"instructions": 200, "allocations": 0.02}
BASELINE = HERE / "baseline.json"


class Node:
    """helenusd under callgrind, counting all the time; or by itself, to prepare data."""

    def __init__(self, helenusd, folder, options=(), counts=True):
        self.folder = folder
        self.port, self.storage_port = free_port(), free_port()
        self.log = open(folder / "node.log", "wb")
        # Each process counts its dumps from 1, and would write over those of another.
        valgrind = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={folder}/cg-{self.port}",
                    "--compress-strings=no", "--compress-pos=no"]
        self.process = subprocess.Popen(
            [*(valgrind if counts else []), helenusd, "--directory", str(folder / "data"),
             "--native-transport-port", str(self.port), "--storage-port", str(self.storage_port),
             "--admin-port", "0", "--loops", "2", *SMALL_MAPS, *LONG_TIMEOUTS, *options,
             *os.environ.get("HELENUSD_OPTIONS", "").split()],
            stdout=self.log, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)
        limit = time.monotonic() + START_LIMIT_S
        while True:
            try:
                socket.create_connection(("127.0.0.1", self.port), 1).close()
                return
            except OSError:
                if self.process.poll() is not None or time.monotonic() > limit:
                    self.stop()
                    sys.exit("helenusd under valgrind did not start:\n"
                             + (folder / "node.log").read_text(errors="replace")[-3000:])
                time.sleep(0.1)

    def control(self, option):
        subprocess.run(["callgrind_control", option, str(self.process.pid)], check=True,
                       stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL, timeout=60)

    def counted(self, work):
        """(instructions, allocations) of the process while work() runs."""
        self.control("--zero")
        work()
        before = set(self.folder.glob("cg*"))
        self.control("--dump")
        limit = time.monotonic() + 60
        while not (new := set(self.folder.glob("cg*")) - before):
            if time.monotonic() > limit:
                sys.exit("callgrind wrote no dump")
            time.sleep(0.05)
        return read_dump(new.pop())

    def stop(self):
        self.process.terminate()
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


def read_dump(path):
    """The format is in valgrind's manual, "Callgrind Format Specification"."""
    instructions, allocations, callee = None, 0, ""
    for line in path.read_text(errors="replace").splitlines():
        if line.startswith("cfn="):
            callee = line[4:].split("'")[0].split("@")[0]
        elif line.startswith("calls=") and callee in ALLOCATORS:
            allocations += int(line[6:].split()[0])
        elif m := re.match(r"(?:totals|summary):\s*(\d+)", line):
            instructions = int(m[1])
    if instructions is None:
        sys.exit(f"{path} has no total")
    return instructions, allocations


def execute(connection, prepared, values, level="LOCAL_ONE"):
    body = string(prepared.query_id)
    if connection.version >= 5:
        body += string(prepared.metadata_id)
    return body + connection.params(level, values, skip_metadata=True)


def batch(prepared, rows):
    """The body of an unlogged BATCH at LOCAL_ONE."""
    return struct.pack(">BH", 1, len(rows)) + b"".join(
        b"\1" + string(prepared.query_id) + struct.pack(">H", len(values))
        + b"".join(number(len(v)) + v for v in values) for values in rows) + struct.pack(">HI", 10, 0)


def number(n):
    return struct.pack(">i", n)


def run(connection, bodies, in_flight, kind="EXECUTE"):
    """Executes them all, so many at a time; every answer must be a RESULT."""
    for i in range(0, len(bodies), in_flight):
        chunk = bodies[i:i + in_flight]
        # They arrive together: else the speed of the machine would say how many share a turn.
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        for stream, body in enumerate(chunk):
            connection.send(OP[kind], body, stream)
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        for _ in chunk:
            _, _, _, opcode, answer = connection.receive()
            if opcode != OP["RESULT"]:
                sys.exit(f"an operation was answered with opcode {opcode}: {answer!r}")


def has_grown(name, now, baseline):
    then = baseline.get(name)
    tolerance = SCHEMA_TOLERANCE if name.startswith(VARYING) else TOLERANCE
    return then is None or now > max(then * (1 + tolerance), then + SLACK[name.rsplit("_", 1)[1]])


def settled(try_once, counts_of, baseline=None):
    """Returns counts_of() the lowest numbers of several tries.

    The node's timers add to a try, and the more so the slower the machine is. So there are more
    tries while a count is above its limit. What has really grown is above it in all of them."""
    baseline, tries = baseline or json.loads(BASELINE.read_text()), []
    while True:
        tries.append(try_once())
        counts = counts_of(*map(min, zip(*tries)))
        is_within = not any(has_grown(name, now, baseline) for name, now in counts.items())
        if len(tries) >= (TRIES_MIN if is_within else TRIES_MAX):
            return counts


def measured(node, connection, name, bodies, few, in_flight, kind="EXECUTE", allocations=False):
    """Returns the instructions of one operation by their name, and on request its allocations.

    After a warm-up it counts the first `few` operations, and all of them. The instructions are the
    difference between the two counts, which removes the cost of counting. The allocations come from
    the short run alone: on a slow machine, every long run includes a timer that allocates."""
    def counted(some):
        return node.counted(lambda: run(connection, some, in_flight, kind))

    def counts_of(base, allocated, full, _):
        counts = {f"{name}_instructions": round((full - base) / (len(bodies) - few), 2)}
        return counts | ({f"{name}_allocations": round(allocated / few, 2)} if allocations else {})

    run(connection, bodies, in_flight, kind)
    return settled(lambda: counted(bodies[:few]) + counted(bodies), counts_of)


def connect(node):
    login = os.environ.get("HELENUSD_LOGIN", "").split(":")
    return Connection("127.0.0.1", node.port, timeout_s=60, login=login if login[0] else None)


def write_tables(connection):
    connection.query("CREATE TABLE counts.slices (k int, c int, v blob, PRIMARY KEY (k, c))")
    connection.query("CREATE TABLE counts.series (k int, c int, v int, PRIMARY KEY (k, c)) "
                     "WITH default_time_to_live = 2592000")
    connection.query("CREATE TABLE counts.maps (k int PRIMARY KEY, m map<int, text>)")
    for table, value in (("slices", lambda i: bytes([i % 251]) * 100), ("series", number)):
        insert = connection.prepare(f"INSERT INTO counts.{table} (k, c, v) VALUES (0, ?, ?)")
        run(connection, [execute(connection, insert, [number(i), value(i)])
                         for i in range(PARTITION_ROWS)], 32)
    connection.query("UPDATE counts.maps SET m = m + {%s} WHERE k = 0"
                     % ", ".join(f"{i}: 'the value of {i}'" for i in range(ELEMENTS)))
    connection.query("CREATE TABLE counts.flows (k int PRIMARY KEY, v int, m map<int, text>)")
    for k in 0, 1:
        connection.query(f"INSERT INTO counts.flows (k, v) VALUES ({k}, 0)")
    connection.query("UPDATE counts.flows SET m = m - {%s} WHERE k = 1"
                     % ", ".join(map(str, range(ELEMENTS))))


def measure_tables(node):
    """One in flight, of rows that were written before the node started: it finds them in its
    files."""
    connection = connect(node)
    counts = {}

    def count_as(name, bodies, kind="EXECUTE"):
        # The others allocate, or let memtables grow.
        counts.update(measured(node, connection, name, bodies, REQUESTS, 1, kind, name == "slice"))

    after = f"WHERE k = 0 AND c >= ? LIMIT {SLICE_ROWS}"
    conditional = ("BEGIN BATCH UPDATE counts.flows SET m[?] = 'a task' WHERE k = {0}; "
                   "UPDATE counts.flows SET v = 0 WHERE k = {0} IF v = 0; APPLY BATCH")
    for name, text in (
            ("lwt", "UPDATE counts.flows SET v = ? WHERE k = 2 IF v != -1"),
            ("lwt_batch", conditional.format(0)),
            ("lwt_deleted_elements", conditional.format(1)),
            ("slice", f"SELECT c, v FROM counts.slices {after}"),
            ("slice_with_ttl", f"SELECT c, v FROM counts.series {after}"),
            ("filter", "SELECT c FROM counts.series WHERE k = 0 AND v = ? ALLOW FILTERING"),
            ("read_element", "SELECT m[?] FROM counts.maps WHERE k = 0"),
            ("write_element", "UPDATE counts.maps SET m[?] = 'another value' WHERE k = 0")):
        prepared = connection.prepare(text)
        count_as(name, [execute(connection, prepared, [number(i * 37 % 900)])
                        for i in range(2 * REQUESTS)])
    insert = connection.prepare("INSERT INTO counts.series (k, c, v) VALUES (?, ?, ?)")
    count_as("batch", [batch(insert, [[number(k + 1), number(c), number(c)]
                                      for c in range(BATCH_ROWS)])
                       for k in range(2 * REQUESTS)], "BATCH")
    connection.close()
    return counts


def measure_schema(node, connection):
    """What CREATE TABLE costs in a small schema and in one of a thousand tables more."""
    made = 0

    def create(count):
        nonlocal made
        for _ in range(count):
            made += 1
            connection.query(f"CREATE TABLE counts.made{made} (k int PRIMARY KEY, v text)")

    counts = {}
    create(2 * CHANGES)
    for among, more in (("few", 0), ("1000", 1000)):
        create(more)
        # The lowest count leaves out the timers that add up the figures of all tables.
        counts |= settled(
            lambda: node.counted(lambda: create(CHANGES)),
            lambda *costs: {f"create_table_among_{among}_{kind}": round(cost / CHANGES, 2)
                            for kind, cost in zip(("instructions", "allocations"), costs)})
    return counts


def measure_logged(node, connection):
    """A write to a table that logs its changes, with 32 in flight. Each has a timestamp of its own,
    and so adds a row to the log."""
    connection.query("CREATE TABLE counts.logged (k int PRIMARY KEY, v blob) "
                     "WITH cdc = {'enabled': true}")
    insert = connection.prepare("INSERT INTO counts.logged (k, v) VALUES (?, ?)")
    many = [execute(connection, insert, [number(i), bytes([i % 251]) * 100])
            for i in range(WARM_UP + OPERATIONS)]
    return measured(node, connection, "logged_write_32_in_flight", many, WARM_UP, 32)


def store_rows(helenusd, folder, keys):
    """Writes rows, and stops the node, which flushes them."""
    node, rng = Node(helenusd, folder, WITH_RUNS, counts=False), random.Random(keys[0])
    try:
        connection = connect(node)
        connection.query("CREATE KEYSPACE IF NOT EXISTS counts WITH replication = "
                         "{'class': 'SimpleStrategy', 'replication_factor': 1}")
        connection.query("CREATE TABLE IF NOT EXISTS counts.t (k int PRIMARY KEY, v blob)")
        insert = connection.prepare("INSERT INTO counts.t (k, v) VALUES (?, ?)")
        run(connection, [execute(connection, insert, [number(k), rng.randbytes(100)])
                         for k in keys], 100)
        connection.close()
    finally:
        node.stop()


def finish_upkeep(helenusd, folder):
    """New rows in the data file make a node walk through it, one step a second. Those steps would
    be counted with some of the reads."""
    port = free_port()
    node = Node(helenusd, folder, [*WITH_RUNS, "--admin-port", str(port)], counts=False)
    try:
        connect(node).close()
        admin = Admin("127.0.0.1", folder / "data", port)
        admin.post("garbagecollect", keyspace="counts")
    finally:
        node.stop()


def measure_stored_read(helenusd, folder, name):
    """A read of a row in the data file, with 32 in flight."""
    node = Node(helenusd, folder, WITH_RUNS)
    try:
        connection = connect(node)
        select = connection.prepare("SELECT v FROM counts.t WHERE k = ?")
        many = [execute(connection, select, [number(i)]) for i in range(WARM_UP + OPERATIONS)]
        return measured(node, connection, name, many, WARM_UP, 32)
    finally:
        node.stop()


def measure_runs(helenusd, folder):
    folder.mkdir()
    store_rows(helenusd, folder, range(STORED_ROWS))
    finish_upkeep(helenusd, folder)
    counts = measure_stored_read(helenusd, folder, "stored_read")
    for first in range(STORED_ROWS, STORED_ROWS + RUNS * RUN_ROWS, RUN_ROWS):
        store_rows(helenusd, folder, range(first, first + RUN_ROWS))
    if len(list(folder.glob("data/shards/*/runs/*.mdb"))) != RUNS:
        sys.exit(f"the table does not have {RUNS} runs")
    return counts | measure_stored_read(helenusd, folder, "stored_read_10_runs")


def measure_quorum(helenusd, folder):
    """The coordinator's part of requests to three replicas, of which it is one. One in flight."""
    options, counts = ["--shards", "2", "--loops", "1", "--auto-repair.enabled", "false"], {}
    with contextlib.ExitStack() as stack:
        for name in "seed", "replica", "coordinator":
            (folder / name).mkdir()
            node = Node(helenusd, folder / name, options, counts=name == "coordinator")
            stack.callback(node.stop)
            connection = connect(node)
            if name == "seed":
                options += ["--seeds", f"127.0.0.1:{node.storage_port}",
                            "--internode-key-file", str(folder / "seed/data/internode.key")]
        connection.query("CREATE KEYSPACE counts WITH replication = "
                         "{'class': 'SimpleStrategy', 'replication_factor': 3}")
        connection.query("CREATE TABLE counts.t (k int PRIMARY KEY, v int) "
                         "WITH speculative_retry = 'NEVER'")
        select = "SELECT v FROM counts.t WHERE k = ?"
        for name, text, level in (
                ("write", "INSERT INTO counts.t (k, v) VALUES (?, 1)", "QUORUM"),
                ("read", select, "QUORUM"),
                ("lwt", "UPDATE counts.t SET v = 1 WHERE k = ? IF v = 1", "QUORUM"),
                ("serial_read", select, "SERIAL")):
            prepared = connection.prepare(text)
            many = [execute(connection, prepared, [number(i)], level) for i in range(3 * REQUESTS)]
            counts |= measured(node, connection, f"quorum_{name}", many, REQUESTS, 1)
    return counts


def measure_rows(node, connection):
    connection.query("CREATE KEYSPACE counts WITH replication = "
                     "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    connection.query("CREATE TABLE counts.t (k int PRIMARY KEY, v blob)")
    statements = {
        "write": (connection.prepare("INSERT INTO counts.t (k, v) VALUES (?, ?)"),
                  lambda i: [struct.pack(">i", i), bytes([i % 251]) * 100]),
        "read": (connection.prepare("SELECT v FROM counts.t WHERE k = ?"),
                 lambda i: [struct.pack(">i", i)]),
    }
    counts = {}
    for name, (prepared, values) in statements.items():
        many = [execute(connection, prepared, values(i)) for i in range(WARM_UP + OPERATIONS)]
        for in_flight in (1, 32):
            counts |= measured(node, connection, f"{name}_{in_flight}_in_flight", many, WARM_UP,
                               in_flight, allocations=True)
    return counts


def measure(node):
    connection = connect(node)
    counts = measure_rows(node, connection)
    counts.update(measure_schema(node, connection))
    counts.update(measure_logged(node, connection))
    rows = connection.query("SELECT count(*) FROM counts.t").rows
    if struct.unpack(">q", rows[0][0])[0] != WARM_UP + OPERATIONS:
        sys.exit(f"the writes that were counted did not all happen: {rows}")
    write_tables(connection)
    connection.close()
    return counts


def compare(counts, baseline):
    """Prints the table; the names of the counts that grew."""
    grown = []
    print(f"{'a prepared operation':36} {'now':>10} {'baseline':>10}")
    for name, now in counts.items():
        then = baseline.get(name)
        mark = ""
        if has_grown(name, now, baseline):
            grown.append(name)
            mark = "  not recorded" if then is None else "  grew"
        print(f"{name:36} {now:10.2f} {then if then is not None else '-':>10}{mark}")
    return grown


def prove():
    """The comparison itself: a planted growth must be found, noise must not."""
    devnull = open(os.devnull, "w")
    stdout, sys.stdout = sys.stdout, devnull
    grew = compare({"x_instructions": 11000, "x_allocations": 1},
                   {"x_instructions": 10000, "x_allocations": 0})
    same = compare({"x_instructions": 10100, "x_allocations": 0},
                   {"x_instructions": 10000, "x_allocations": 0})
    sys.stdout = stdout
    if grew != ["x_instructions", "x_allocations"] or same:
        sys.exit("the comparison does not find what it is for")
    for tries, expected in ([11000] * 5 + [10000], 10000), ([11000] * TRIES_MAX, 11000):
        counts = settled(iter([n] for n in tries).__next__, lambda n: {"x_instructions": n},
                         {"x_instructions": 10000})
        if counts != {"x_instructions": expected}:
            sys.exit("more tries do not tell noise from growth")


def measure_one_node(helenusd, folder):
    counts = {}
    folder.mkdir()
    for measure_some in (measure, measure_tables):
        node = Node(helenusd, folder)
        try:
            counts.update(measure_some(node))
        finally:
            node.stop()
    return counts


def count(helenusd, jobs):
    """valgrind runs a node's threads one at a time, so a second core can count other nodes."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="helenus-counts.", dir=scratch_root()))
    try:
        with concurrent.futures.ProcessPoolExecutor(jobs) as pool:
            parts = [pool.submit(measure_one_node, helenusd, folder / "one"),
                     pool.submit(measure_runs, helenusd, folder / "runs"),
                     pool.submit(measure_quorum, helenusd, folder)]
            return {name: value for part in parts for name, value in part.result().items()}
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def print_by_loops(helenusd):
    """These counts have no baseline, because the timers of so many threads make them vary."""
    for loops in 2, 16, 64:
        with tempfile.TemporaryDirectory() as folder:
            node = Node(helenusd, pathlib.Path(folder), ["--loops", str(loops)])
            try:
                for name, count in measure_rows(node, connect(node)).items():
                    print(f"{loops:2} loops  {name:32} {count:10,.2f}", flush=True)
            finally:
                node.stop()


def main():
    prove()
    helenusd = os.environ.get("HELENUSD") or sys.exit("HELENUSD names no server")
    if "/build/check/" in os.path.realpath(helenusd):
        sys.exit(f"{helenusd} is the quick build of tools/try: tools/build programs makes the one "
                 f"to count")
    if sys.argv[1:] == ["--loops"]:
        print_by_loops(helenusd)
        return
    counts = count(helenusd, 1 if os.environ.get("UPDATE") else min(2, os.cpu_count()))
    if os.environ.get("UPDATE"):
        BASELINE.write_text(json.dumps(counts, indent=4) + "\n")
    grown = compare(counts, json.loads(BASELINE.read_text()))
    if grown:
        sys.exit(f"{', '.join(grown)}: record on purpose with UPDATE=1, and say why in the commit")


if __name__ == "__main__":
    main()
