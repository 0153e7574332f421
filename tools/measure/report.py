"""What `tools/bench` found, for people and as JSON."""

from __future__ import annotations

import os
import platform
from typing import Any

from measure import large, process
from measure.run import CONNECTIONS, WITH_CONNECTIONS, Bench
from measure.said import number
from measure.servers import Echo

TITLES = {
    "load": "Load: rows written in the order of their keys",
    "read": "Reads of one row",
    "read-connections": "Reads of one row, each connection with one in flight",
    "slice": "Slices of 100 rows",
    "mixed": "Half reads, half overwrites",
    "write": "Overwrites at random",
    "write-connections": "Overwrites at random, each connection with one in flight",
    "counter": "Updates of counters at random",
    "lwt": "Updates at random, each IF EXISTS",
    "scan": "Scans of the whole table (a row)",
    "count": "COUNT(*) (a row)",
}
HEAD = (
    f"{'in flight':>9}  {'server':20} {'per s':>11} {'CPU us':>8} {'p50 ms':>9} "
    f"{'p99 ms':>9} {'p99.9 ms':>9} {'RSS MB':>8}"
)
# What of Cassandra's the durable Helenus may take at most: workload, in flight, field, its name,
# the divisor.
GOALS = (
    ("read", 128, "cpu_us", "server CPU of a read at 128 in flight", 6),
    ("write", 128, "cpu_us", "server CPU of a durable write at 128 in flight", 6),
    ("lwt", 32, "cpu_us", "server CPU of a conditional update at 32 in flight", 10),
    ("read", 32, "p99_us", "p99 of a read at 32 in flight", 4),
    ("write", 32, "p99_us", "p99 of a durable write at 32 in flight", 4),
)
CLUSTER_GOALS = tuple(
    (workload, 32, "cpu_us", f"CPU of all nodes for a {text} at QUORUM, 32 in flight", wanted)
    for workload, text, wanted in (
        ("read", "read", 15),
        ("write", "durable write", 15),
        ("lwt", "conditional update", 10),
    )
)
# The lines of ratios: whose figures are divided by whose.
COMPARED = (
    ("helenus-durable", "cassandra", "durable : periodic"),
    ("helenus-periodic", "cassandra", "both periodic"),
    ("helenus-durable", "cassandra-durable", "both durable"),
    ("helenus-durable", Echo.name, "durable : echo"),
)
ABOVE_FLOOR = 1.3  # the goal for the CPU time with many connections, in that of the echo server
STOLEN = 0.005  # of the time of all cores: less does not show in a p99


def ratio(ours: dict[str, Any], theirs: dict[str, Any], field: str, more: bool = False) -> str:
    """ "x5.2" of more, "1/5.2" of less."""
    a, b = ours[field], theirs[field]
    if not a or not b:
        return ""
    return f"x{a / b:.2f}" if more or a >= b else f"1/{b / a:.1f}"


class Report:
    def __init__(self, bench: Bench) -> None:
        self.bench, self.options = bench, bench.options
        self.titles = {s.name: s.title for s in bench.servers} | {Echo.name: Echo.title}

    def find(self, server: str, workload: str, in_flight: int) -> dict[str, Any] | None:
        wanted = (server, workload, in_flight)
        return next(
            (
                r
                for r in self.bench.results
                if (r["server"], r["workload"], r.get("in_flight")) == wanted
            ),
            None,
        )

    def goals(self) -> list[dict[str, Any]]:
        """What is aimed at, and the factor reached."""
        found = []
        for workload, in_flight, field, name, wanted in (
            CLUSTER_GOALS if self.options.cluster else GOALS
        ):
            ours = self.find("helenus-durable", workload, in_flight)
            theirs = self.find("cassandra", workload, in_flight)
            if ours and theirs and ours[field]:
                found.append(
                    {"goal": name, "factor": theirs[field] / ours[field], "wanted": wanted}
                )
        return found

    def row(self, r: dict[str, Any], in_flight: object) -> list[str]:
        cpu = f"{r['cpu_us']:.{2 if r['cpu_us'] >= 1 else 3}f}" if r["cpu_us"] else "-"
        title = self.titles[r["server"]]
        lines = [
            f"{in_flight:>9}  {title:20} {number(r['per_s']):>11} {cpu:>8} "
            f"{r['p50_us'] / 1000:9.3f} {r['p99_us'] / 1000:9.3f} "
            f"{r['p999_us'] / 1000:9.3f} {r['resident_bytes'] / 1e6:8.0f}"
        ]
        if r["errors"]:
            lines.append(f"{'':11}{number(r['errors'])} more of {title} ended with an error")
        if r["stolen_share"] > STOLEN:
            lines.append(
                f"{'':11}the machine's host held its cores back for {r['stolen_share']:.1%} of the "
                f"time"
            )
        if "written_bytes_per_row" in r:
            lines.append(
                f"{'':11}{r['written_bytes_per_row']:,.0f} bytes written to disk a row, "
                f"{r['disk_bytes'] / 1e9:.2f} GB on disk"
            )
        return lines + large.worst(r)

    def workload(self, title: str, rows: list[dict[str, Any]]) -> list[str]:
        lines = [title, HEAD]
        for in_flight in dict.fromkeys(r["in_flight"] for r in rows):
            some = [r for r in rows if r["in_flight"] == in_flight]
            for i, r in enumerate(some):
                lines += self.row(r, "" if i else in_flight)
            by_server = {r["server"]: r for r in some}
            for one, other, label in COMPARED:
                ours, theirs = by_server.get(one), by_server.get(other)
                if ours is None or theirs is None:
                    continue
                lines.append(
                    f"{'':13}{label:18} "
                    f"{ratio(ours, theirs, 'per_s', True):>11} "
                    f"{ratio(ours, theirs, 'cpu_us'):>8} "
                    f"{ratio(ours, theirs, 'p50_us'):>9} {ratio(ours, theirs, 'p99_us'):>9} "
                    f"{ratio(ours, theirs, 'p999_us'):>9} "
                    f"{ratio(ours, theirs, 'resident_bytes'):>8}"
                )
        return [*lines, ""]

    def text(self) -> str:
        lines = [""]
        if any(s.kind == "cassandra" for s in self.bench.servers):
            lines += [f"Cassandra is {self.options.cassandra_version}.", ""]
        for workload, title in TITLES.items():
            rows = [r for r in self.bench.results if r["workload"] == workload]
            if rows:
                lines += self.workload(title, rows)
        lines.append(f"{'':11}{'':20} {'launch ms':>11} {'idle MB':>9} {'loaded MB':>10}")
        for s in self.bench.servers:
            lines.append(
                f"{'':11}{s.title:20} {s.launch_s * 1000:>11,.0f} "
                f"{s.idle_bytes / 1e6:9.1f} {s.loaded_bytes / 1e6:10.1f}"
            )
        for g in [] if self.options.quick else self.goals():
            lines.append(
                f"{'met   ' if g['factor'] >= g['wanted'] else 'MISSED'}  "
                f"{g['goal']}: 1/{g['factor']:.1f} of Cassandra's, wanted 1/{g['wanted']}"
            )
        return "\n".join(lines + self.floor_goals() + self.doubts())

    def floor_goals(self) -> list[str]:
        lines = []
        for workload in [] if self.options.quick else WITH_CONNECTIONS:
            ours = self.find("helenus-durable", f"{workload}-connections", CONNECTIONS)
            floor = self.find(Echo.name, f"{workload}-connections", CONNECTIONS)
            if ours and floor and floor["cpu_us"]:
                times = ours["cpu_us"] / floor["cpu_us"]
                lines.append(
                    f"{'met   ' if times <= ABOVE_FLOOR else 'MISSED'}  server CPU of a {workload} "
                    f"with {CONNECTIONS} connections: {times:.2f} times the echo's, "
                    f"wanted {ABOVE_FLOOR}"
                )
        return lines

    def doubts(self) -> list[str]:
        lines = []
        cold = [w["workload"] for w in self.bench.warm_ups if not w["warm"]]
        if cold:
            lines.append(
                f"Cassandra was still getting faster after {self.options.warm_limit:.0f} s of "
                f"{', '.join(cold)}: it may do better than this."
            )
        if any(r["stolen_share"] > STOLEN for r in self.bench.results):
            lines.append(
                "Where the machine's host held its cores back, p99 and p99.9 are of that, not of "
                "the server."
            )
        if self.bench.foreign_share() > 0.1:
            lines.append(
                f"Other processes used {self.bench.foreign_share():.2f} of a core meanwhile: these "
                f"figures are not to be relied on."
            )
        return lines

    def as_json(self) -> dict[str, Any]:
        o, bench = self.options, self.bench
        is_special = o.repair or o.pressure or o.indexes or o.vectors or o.scaled_down or o.threads
        return {
            "machine": {
                "cpus": os.cpu_count(),
                "server_cpus": sorted(bench.server_cpus),
                "client_cpus": sorted(bench.client_cpus),
                "others_used_cores": round(bench.foreign_share(), 3),
                "model": process.cpu_model(),
                "kernel": platform.release(),
            },
            **{
                name: getattr(o, name)
                for name in (
                    *("rows", "value_size", "seconds", "large", "cluster", "memory_bytes"),
                    *("heap", "tls", "quick", "cassandra_version", "distance"),
                )
            },
            "servers": [
                {
                    "name": s.name,
                    "launch_s": s.launch_s,
                    "idle_bytes": s.idle_bytes,
                    "loaded_bytes": s.loaded_bytes,
                }
                for s in bench.servers
            ],
            "warm_ups": bench.warm_ups,
            "results": bench.results,
            "goals": [] if o.quick or o.dynamodb or o.round_trips or is_special else self.goals(),
        }
