"""What `tools/bench --round-trips` measures: how many round trips between datacenters a request
takes that meets no other, and how often clients in three datacenters can update one key. Each
datacenter is one node in a network namespace, where it serves clients on the loopback address."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
import random
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

from measure import process
from measure.dynamodb import CREATE_TABLE, TABLE, Item
from measure.pipeline import Pipeline, cqlwire, encoded
from measure.said import Failure, say
from measure.servers import CASSANDRA_SETTINGS, ROOT, Cassandra, Helenus, Server
from measure.signed import Connections, Endpoint
from measure.transactions import CASSANDRA_WITH_TRANSACTIONS, transaction

if TYPE_CHECKING:
    from measure.run import Bench

sys.path.append(str(ROOT / "tests/e2e"))
import networks  # type: ignore[import-not-found]  # noqa: E402

DATACENTERS, NET, STORAGE_PORT = ("dc1", "dc2", "dc3"), "198.18.0", 7000
IN_FLIGHT, WARM_UPS, SAMPLES, QUICK_SAMPLES, PATIENCE_S = 32, 256, 15, 3, 120
CONTENDED, CONTENDED_KEY, PAUSE_TRIPS_MAX = "updates of one key a second", -1, 10
ERRORS = "  requests that ended in an error"


@dataclasses.dataclass
class Work:
    name: str
    statement: str  # each marker is the request's key
    level: str = "QUORUM"
    rows: int = 1  # of an answer


PLAIN = Work("plain write at QUORUM", "INSERT INTO bench.plain (k, v) VALUES (?, 0)", rows=0)
# The last two find the rows that the first has written. The failed conditions come last, because
# they leave promises that a read would have to close.
OF_PAXOS = (
    Work("LWT at QUORUM", "INSERT INTO bench.lwt (k, v) VALUES (?, 0) IF NOT EXISTS"),
    Work(
        "LWT at LOCAL_QUORUM",
        "INSERT INTO bench.local (k, v) VALUES (?, 0) IF NOT EXISTS",
        "LOCAL_QUORUM",
    ),
    Work("SERIAL read of a row", "SELECT v FROM bench.lwt WHERE k = ?", "SERIAL"),
    Work("failed condition", "UPDATE bench.lwt SET v = 2 WHERE k = ? IF v = 1"),
)
TRANSACTION = Work(
    "transaction on two partitions",
    transaction(
        "LET x = (SELECT v FROM bench.accounts WHERE k = ? AND side = 0); SELECT x.v; "
        "IF x IS NULL THEN UPDATE bench.accounts SET v = 1 WHERE k = ? AND side = 0; "
        "UPDATE bench.accounts SET v = 1 WHERE k = ? AND side = 1; END IF "
    ),
)


def until_it_works[T](step: Callable[[], T], what: str) -> T:
    """Repeats a step that fails until the nodes know each other and the schema."""
    end = time.monotonic() + PATIENCE_S
    while True:
        try:
            return step()
        except (cqlwire.CqlError, Failure) as error:
            if time.monotonic() > end:
                raise Failure(f"{what} still fails after {PATIENCE_S} s: {error}") from None
        time.sleep(0.1)


class CassandraNode(Cassandra):
    def __init__(self, bench: Bench, version: str, datacenter: str, address: str) -> None:
        self.name, self.title = f"cassandra-{version}-{datacenter}", f"Cassandra {version}"
        self.settings = f"{CASSANDRA_SETTINGS}listen_address: {address}\npaxos_variant: v2\n"
        super().__init__(bench)
        self.environment |= {
            "CASSANDRA_VERSION": version,
            "DC": datacenter,
            "SEEDS": f"{NET}.1",
            "STORAGE_PORT": str(STORAGE_PORT),
        }

    def stop(self, delete: bool = False) -> None:
        """An orderly stop can take a minute for each node."""
        self.signal(signal.SIGKILL)
        super().stop(delete)


class RoundTrips:
    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.options = bench.options
        self.sites = [(dc, f"{NET}.{i + 1}") for i, dc in enumerate(DATACENTERS)]
        self.dynamodb_port = process.free_port()
        self.cells: dict[tuple[str, str], str] = {}  # by row and column of the report

    def helenus_node(self, datacenter: str, address: str) -> Helenus:
        node = Helenus(self.bench, "group", f"helenus-{datacenter}")
        node.title = "Helenus"
        node.configure(
            data_center=datacenter,
            listen_address=address,
            rpc_address=node.hosts,
            storage_port=STORAGE_PORT,
            seeds=f"{NET}.1",
            internode_key_file=self.bench.directory / "internode.key",
            dynamodb_port=self.dynamodb_port,
        )
        return node

    @contextlib.contextmanager
    def cluster(self, nodes: Sequence[Server]) -> Iterator[list[Pipeline]]:
        """Gives a connection to each node. Meanwhile this thread is on the first one's machine."""
        say(f"{nodes[0].title}: three datacenters, {self.options.distance:g} ms apart.")
        self.bench.servers += nodes
        with contextlib.ExitStack() as stack:
            stack.enter_context(networks.only_loopback())  # the bridges stay out of the host
            network = networks.Network(NET, dict.fromkeys(DATACENTERS, 1), self.options.distance)
            stack.callback(network.close)
            clients = []
            for i, node in enumerate(nodes):
                stack.callback(node.stop, delete=True)
                with network.inside(i):
                    node.start()
                    clients.append(stack.enter_context(Pipeline(node)))
            stack.enter_context(network.inside(0))
            yield clients

    def create(self, clients: list[Pipeline], keyspace: str, *tables: str) -> None:
        factors = ", ".join(f"'{dc}': 1" for dc in DATACENTERS)
        replication = f"{{'class': 'NetworkTopologyStrategy', {factors}}}"
        for text in (
            f"CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {replication}",
            *(f"CREATE TABLE IF NOT EXISTS {keyspace}.{table}" for table in tables),
        ):
            for client in clients:
                until_it_works(functools.partial(client.query, text), text)

    def create_in_cql(self, clients: list[Pipeline], works: Sequence[Work]) -> None:
        tables = [f"{name} (k int PRIMARY KEY, v int)" for name in ("lwt", "local")]
        if TRANSACTION in works:
            tables.append(
                "accounts (k int, side int, v int, PRIMARY KEY ((k, side))) "
                "WITH transactional_mode = 'full'"
            )
        self.create(clients, "bench", *tables, "plain (k int PRIMARY KEY, v int)")
        write = PLAIN.statement.replace("?", "-1")
        for client in clients:
            until_it_works(functools.partial(client.connection.query, write, cl="ALL"), write)

    def note(self, node: Server, row: str, cell: str, **figures: float) -> None:
        self.cells[row, node.title] = cell
        self.bench.results.append({"workload": row, "server": node.title, **figures})
        say(f"  {row:32} {cell:>6}")

    def measure(self, node: Server, row: str, send: Callable[[Iterable[int], int], int]) -> None:
        """send(keys, in_flight) makes a request for each key."""
        samples = QUICK_SAMPLES if self.options.quick else SAMPLES
        warm_ups = IN_FLIGHT if self.options.quick else WARM_UPS
        moments = []

        def timed_keys() -> Iterator[int]:
            """Each key is taken when the answer to the one before has come."""
            for key in range(samples):
                moments.append(time.monotonic())
                yield key
            moments.append(time.monotonic())

        send(range(samples, samples + warm_ups), IN_FLIGHT)
        send(timed_keys(), 1)
        ms = 1000 * statistics.median(b - a for a, b in itertools.pairwise(moments))
        trips = ms / self.options.distance
        self.note(node, row, f"{trips:.2f}", ms=ms, round_trips=trips)

    def measure_cql(self, node: Server, work: Work) -> None:
        def send(keys: Iterable[int], in_flight: int) -> int:
            values = (encoded([k.to_bytes(4)] * work.statement.count("?")) for k in keys)
            with Pipeline(node, work.level) as pipeline:
                return pipeline.execute(work.statement, values, in_flight, work.rows)

        self.measure(node, work.name, send)

    def measure_items(self, node: Server, clients: list[Pipeline]) -> None:
        endpoint = Endpoint(node.hosts, self.dynamodb_port)

        def send(requests: Iterable[bytes], in_flight: int, expected: bytes) -> int:
            with Connections(endpoint, in_flight) as connections:
                return connections.run(requests, expected)

        def put(keys: Iterable[int], in_flight: int) -> int:
            puts = (Item.make(k, 0, 0).put() for k in keys)
            return send((endpoint.request("PutItem", p) for p in puts), in_flight, b"{}")

        def get(keys: Iterable[int], in_flight: int) -> int:
            how = {"TableName": TABLE, "ConsistentRead": True}
            gets = ({**how, "Key": Item.make(k, 0, 0).key} for k in keys)
            return send((endpoint.request("GetItem", g) for g in gets), in_flight, b'"Item"')

        self.create(clients, "dynamodb")
        send([endpoint.request("CreateTable", CREATE_TABLE)], 1, b"TableDescription")
        self.measure(node, "PutItem", put)
        self.measure(node, "consistent GetItem", get)

    def measure_contention(self, node: Server, clients: list[Pipeline]) -> None:
        where, query = f"WHERE k = {CONTENDED_KEY}", clients[0].connection.query
        query(f"UPDATE bench.lwt SET v = 0 {where} IF v = null", cl="ALL")
        begun = time.monotonic()

        def increment(site: int) -> int:
            """Returns the number of errors."""
            connection, numbers = clients[site].connection, random.Random(site)
            value = errors = 0
            while time.monotonic() < begun + self.options.seconds:
                text = f"UPDATE bench.lwt SET v = {value + 1} {where} IF v = {value}"
                try:
                    row = connection.query(text, cl="QUORUM").rows[0]
                    value = value + 1 if row[0] == b"\1" else int.from_bytes(row[1])
                except cqlwire.CqlError:
                    errors += 1
                    # Without this, Cassandra's coordinators overtake each other for ever.
                    time.sleep(numbers.uniform(0, PAUSE_TRIPS_MAX * self.options.distance / 1000))
            return errors

        pool = ThreadPoolExecutor(len(clients))
        try:
            errors = sum(pool.map(increment, range(len(clients))))
        finally:
            pool.shutdown(wait=False)  # after a signal, the closed connections end the threads
        seconds = time.monotonic() - begun
        # An update that ended in an error may have been applied too.
        read = functools.partial(query, f"SELECT v FROM bench.lwt {where}", cl="SERIAL")
        per_s = int.from_bytes(until_it_works(read, "a SERIAL read").rows[0][0]) / seconds
        self.note(node, CONTENDED, f"{per_s:.2f}", per_s=per_s, errors=errors)
        self.cells[ERRORS, node.title] = str(errors)

    def run_cluster(self, nodes: Sequence[Server], works: Sequence[Work]) -> None:
        with self.cluster(nodes) as clients:
            self.create_in_cql(clients, works)
            for work in (PLAIN, *works):
                self.measure_cql(nodes[0], work)
            if nodes[0].kind == "helenus":
                self.measure_items(nodes[0], clients)
            if OF_PAXOS[0] in works:
                self.measure_contention(nodes[0], clients)

    def run_cassandras(self) -> None:
        works = {self.options.cassandra_version: list(OF_PAXOS)}
        works.setdefault(CASSANDRA_WITH_TRANSACTIONS, []).append(TRANSACTION)
        for version, of_version in works.items():
            nodes = [CassandraNode(self.bench, version, *site) for site in self.sites]
            nodes[0].tool("up", "--install")  # Maven cannot be reached from a namespace
            self.run_cluster(nodes, of_version)

    def text(self) -> str:
        rows = sorted(
            dict.fromkeys(row for row, _ in self.cells), key=lambda r: r in (CONTENDED, ERRORS)
        )
        columns = list(dict.fromkeys(column for _, column in self.cells))
        table = [[f"round trips of {self.options.distance:g} ms", *columns]]
        table += [[row, *(self.cells.get((row, c), "-") for c in columns)] for row in rows]
        return "\n".join(
            f"{name:34}" + "".join(f"{cell:>{len(c) + 3}}" for cell, c in zip(cells, columns))
            for name, *cells in table
        )

    def run(self) -> str:
        if reason := networks.why_not():
            raise Failure(f"--round-trips cannot run: {reason}")
        if self.bench.wanted & {"helenus", "helenus-durable"}:
            nodes = [self.helenus_node(*site) for site in self.sites]
            self.run_cluster(nodes, (*OF_PAXOS, TRANSACTION))
        if "cassandra" in self.bench.wanted:
            self.run_cassandras()
        return self.text()
