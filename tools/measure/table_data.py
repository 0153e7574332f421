"""The tables of `tools/bench --tables`: their schemas, rows and requests, as applications have
them. Numbers are made from a seed; texts are real ones, those of Debian's list of packages."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import math
import pathlib
import struct
import subprocess
from collections.abc import Callable, Iterable, Iterator
from random import Random

from measure.said import Failure

FULL_ROWS = 1_000_000  # --rows at which the tables have the sizes that are written here
EPOCH_MS, HOUR_MS = 1_772_323_200_000, 3_600_000  # 1 March 2026
INSTALLED = pathlib.Path("/var/lib/dpkg/status")

Package = dict[str, str]
Values = list[bytes]
int32, int64, float32, float64 = (struct.Struct(f">{code}").pack for code in "iqfd")


@dataclasses.dataclass
class Request:
    name: str
    statement: str  # {} is the table
    in_flight: int
    rows: int  # of each answer
    values: Callable[[Random], Values]


@dataclasses.dataclass
class Table:
    name: str
    schema: str
    columns: str  # of a row; its timestamp follows them
    rows: Iterable[Values]  # in the order in which they are written
    batch: int  # rows that come together
    requests: list[Request]
    options: tuple[str, ...] = ()
    is_series: bool = False
    # After the load, the rows that this condition names with each of these values are deleted.
    deleted_where: str = ""
    deleted: list[Values] = dataclasses.field(default_factory=list)


def read_packages(installed_only: bool) -> list[Package]:
    """All that apt knows of; where it has no lists, those that are installed."""
    text = b""
    if not installed_only:
        with contextlib.suppress(OSError):
            text = subprocess.run(["apt-cache", "dumpavail"], capture_output=True).stdout
    with contextlib.suppress(OSError):
        text = text or INSTALLED.read_bytes()
    by_name = {}
    for record in text.decode(errors="replace").replace("\n ", " ").split("\n\n"):
        package = dict(line.split(": ", 1) for line in record.split("\n") if ": " in line)
        if "Package" in package:
            by_name[package["Package"]] = package
    if not by_name:
        raise Failure(f"--tables takes its texts from apt-cache or {INSTALLED}, and found none")
    return list(by_name.values())


def uuids(r: Random, count: int) -> list[bytes]:
    mask, version_4 = ~(0xF << 76 | 3 << 62), 4 << 76 | 2 << 62
    return [(r.getrandbits(128) & mask | version_4).to_bytes(16) for _ in range(count)]


def collection(texts: list[str]) -> bytes:
    return int32(len(texts)) + b"".join(int32(len(t)) + t for t in map(str.encode, texts))


def series(partitions: int, length: int) -> Iterator[tuple[int, int]]:
    """Partition and place in it: the partitions take turns, each with 50 rows."""
    for first in range(0, length, 50):
        for p in range(partitions):
            for i in range(first, first + 50):
                yield p, i


def every_10_s(i: int, r: Random) -> int:
    """When row i of a series was written, in microseconds."""
    return EPOCH_MS * 1000 + i * 10_000_000 + r.randrange(50_000)


def in_a_rush(i: int, r: Random) -> bytes:
    """The timestamp of row i of a load of 10,000 rows a second."""
    return int64(EPOCH_MS * 1000 + i * 100 + r.randrange(100))


def metrics(r: Random, count: int) -> Table:
    kinds = "cpu.user.percent", "memory.used.bytes", "nginx.requests.count", "disk.sda1.await.ms"
    day = struct.pack(">I", (1 << 31) + EPOCH_MS // (24 * HOUR_MS))
    keys = [[f"prod.eu-west-1.web-{p // 4:03}.{kinds[p % 4]}".encode(), day] for p in range(count)]

    def row(p: int, i: int) -> Values:
        value = round(500 + 200 * math.sin((i + p * 99) / 300) + r.gauss(0, 9)) / 10
        return [*keys[p], int64(EPOCH_MS + i * 10_000), float64(value), int64(every_10_s(i, r))]

    def hour(r: Random) -> Values:
        first = EPOCH_MS + r.randrange(12) * HOUR_MS
        return [*r.choice(keys), int64(first), int64(first + HOUR_MS)]

    def key(r: Random) -> Values:
        return r.choice(keys)

    of_one, too_high = "FROM {} WHERE name = ? AND day = ?", "value > 99 ALLOW FILTERING"
    return Table(
        "metrics",
        "name text, day date, at timestamp, value double, PRIMARY KEY ((name, day), at)",
        "name, day, at, value",
        (row(p, i) for p, i in series(count, 5000)),
        50,
        [
            Request("an hour", f"SELECT at, value {of_one} AND at >= ? AND at < ?", 16, 360, hour),
            Request(
                "the newest", f"SELECT at, value {of_one} ORDER BY at DESC LIMIT 1", 64, 1, key
            ),
            Request("avg and max of 5,000", f"SELECT avg(value), max(value) {of_one}", 4, 1, key),
            Request("filter of 5,000", f"SELECT at {of_one} AND {too_high}", 4, 0, key),
        ],
        ("default_time_to_live = 2592000",),
        is_series=True,
    )


def sensors(r: Random, count: int) -> Table:
    devices = uuids(r, count)

    def row(p: int, i: int) -> Values:
        return [
            devices[p],
            int64(EPOCH_MS + i * 10_000 + r.randrange(50)),
            float32((180 + p % 40 + r.randrange(8)) / 10),
            float32(40 + p % 20 + r.randrange(3)),
            int32(100 - i // 40),
            b"ok" if r.randrange(7) else b"warning",
            int64(every_10_s(i, r)),
        ]

    newest = "SELECT * FROM {} WHERE device = ? LIMIT 20"
    return Table(
        "sensors",
        "device uuid, at timestamp, celsius float, humidity float, battery int, state text, "
        "PRIMARY KEY (device, at)",
        "device, at, celsius, humidity, battery, state",
        (row(p, i) for p, i in series(count, 1000)),
        50,
        [Request("the newest 20", newest, 64, 20, lambda r: [r.choice(devices)])],
        ("CLUSTERING ORDER BY (at DESC)",),
        is_series=True,
    )


def messages(r: Random, count: int, packages: list[Package]) -> Table:
    keys = [[int64(p << 32 | 0x1234567), int32(412)] for p in range(count)]

    def row(p: int, i: int) -> Values:
        return [
            *keys[p],
            int64(every_10_s(i, r) // 1000 << 22 | r.randrange(4096)),
            int64((p * 16 + r.randrange(12)) * 7919 << 22),
            packages[(p * 200 + i) * 7919 % len(packages)].get("Description", "").encode(),
            int64(every_10_s(i, r)),
        ]

    last = "SELECT * FROM {} WHERE channel = ? AND bucket = ? LIMIT 50"
    return Table(
        "messages",
        "channel bigint, bucket int, id bigint, author bigint, body text, "
        "PRIMARY KEY ((channel, bucket), id)",
        "channel, bucket, id, author, body",
        (row(p, i) for p, i in series(count, 200)),
        50,
        [Request("the last 50", last, 32, 50, lambda r: r.choice(keys))],
        ("CLUSTERING ORDER BY (id DESC)",),
    )


def documents(r: Random, packages: list[Package]) -> Table:
    ids = uuids(r, len(packages))
    as_json = json.JSONEncoder(ensure_ascii=False, sort_keys=True, separators=(",", ":")).encode
    by_key = "SELECT body FROM {} WHERE id = ?"
    return Table(
        "documents",
        "id uuid PRIMARY KEY, body text",
        "id, body",
        ([ids[i], as_json(p).encode(), in_a_rush(i, r)] for i, p in enumerate(packages)),
        1,
        [Request("one by its key", by_key, 64, 1, lambda r: [r.choice(ids)])],
    )


def catalogue(r: Random, packages: list[Package]) -> Table:
    texts = "Package", "Version", "Section", "Maintainer", "Homepage", "Description"

    def row(i: int, p: Package) -> Values:
        return [
            *(p.get(field, "").encode() for field in texts),
            int32(int(p.get("Size", 0)) % (1 << 31)),
            collection(p.get("Depends", "").split(", ")),
            collection(sorted(set(p.get("Tag", "").split(", ")))),
            in_a_rush(i, r),
        ]

    def name(r: Random) -> Values:
        return [r.choice(packages)["Package"].encode()]

    return Table(
        "catalogue",
        "name text PRIMARY KEY, version text, section text, maintainer text, homepage text, "
        "size int, summary text, depends list<text>, tags set<text>",
        "name, version, section, maintainer, homepage, summary, size, depends, tags",
        (row(i, p) for i, p in enumerate(packages)),
        1,
        [Request("one by its key", "SELECT * FROM {} WHERE name = ?", 64, 1, name)],
    )


def features(r: Random, count: int) -> Table:
    names = [f"c{c}" for c in range(120)]
    choices = [[float64(v) for v in range(1 + c % 7 * c % 50)] for c in range(120)]

    def key(r: Random) -> Values:
        return [int64(r.randrange(count))]

    update = "UPDATE {} SET c60 = ? WHERE id = ?"
    return Table(
        "features",
        "id bigint PRIMARY KEY, " + ", ".join(f"{name} double" for name in names),
        ", ".join(["id", *names]),
        ([int64(i), *map(r.choice, choices), in_a_rush(i, r)] for i in range(count)),
        1,
        [
            Request("3 of 120 columns", "SELECT c3, c60, c119 FROM {} WHERE id = ?", 64, 1, key),
            Request("update 1 of 120", update, 64, 0, lambda r: [float64(r.random()), *key(r)]),
        ],
    )


def followers(r: Random, count: int) -> Table:
    text = b"some value of forty bytes, more or less"
    entries = (int32(4) + int32(i) + int32(len(text)) + text for i in range(count))
    seen = int32(count) + b"".join(entries)

    def key(r: Random) -> Values:
        return [int32(r.randrange(count))]

    return Table(
        "followers",
        "id int PRIMARY KEY, seen map<int, text>",
        "id, seen",
        [[int32(0), seen, in_a_rush(0, r)]],
        1,
        [
            Request("put into a map", "UPDATE {} SET seen[?] = 'new' WHERE id = 0", 32, 0, key),
            Request("one element", "SELECT seen[?] FROM {} WHERE id = 0", 32, 1, key),
        ],
    )


def files(r: Random, count: int) -> Table:
    def key(r: Random) -> Values:
        return [int32(r.randrange(count))]

    return Table(
        "files",
        "id int PRIMARY KEY, name text, body blob",
        "id, name, body",
        ([int32(i), b"a.jpg", r.randbytes(500_000), in_a_rush(i, r)] for i in range(count)),
        1,
        [
            Request("the blob", "SELECT body FROM {} WHERE id = ?", 4, 1, key),
            Request("the name beside it", "SELECT name FROM {} WHERE id = ?", 32, 1, key),
        ],
    )


def random_values(r: Random, count: int) -> Table:
    by_key = "SELECT value FROM {} WHERE id = ?"
    return Table(
        "random",
        "id bigint PRIMARY KEY, value blob",
        "id, value",
        ([int64(i), r.randbytes(100), in_a_rush(i, r)] for i in range(count)),
        10,
        [Request("one by its key", by_key, 64, 1, lambda r: [int64(r.randrange(count))])],
    )


def queue(r: Random, done: int) -> Table:
    """Cassandra fails a read that meets more than 100,000 tombstones."""
    jobs = [(b"old", i) for i in range(done + 20)] + [(b"new", i) for i in range(20)]
    head = "SELECT id, job FROM {} WHERE name = ? LIMIT 10"
    return Table(
        "queue",
        "name text, id bigint, job text, PRIMARY KEY (name, id)",
        "name, id, job",
        ([name, int64(i), b"job %d" % r.randrange(10**9), in_a_rush(i, r)] for name, i in jobs),
        50,
        [
            Request("head of a new one", head, 4, 10, lambda _: [b"new"]),
            Request("head behind the deleted", head, 4, 10, lambda _: [b"old"]),
        ],
        deleted_where="name = ? AND id = ?",
        deleted=[[b"old", int64(i)] for i in range(done)],
    )


def tables(rows: int, packages: list[Package]) -> list[Table]:
    """With too few packages the tables of texts are smaller: repeated ones would pack too well."""

    def scaled(count: int) -> int:
        return max(1, count * rows // FULL_ROWS)

    some = packages[: scaled(60_000)]
    return [
        metrics(Random(1), scaled(200)),
        sensors(Random(2), scaled(1000)),
        messages(Random(3), max(1, len(some) // 200), packages),
        documents(Random(4), some),
        catalogue(Random(5), some),
        features(Random(6), scaled(100_000)),
        random_values(Random(7), rows),
        followers(Random(8), scaled(10_000)),
        files(Random(9), scaled(200)),
        queue(Random(10), min(scaled(90_000), 90_000)),
    ]
