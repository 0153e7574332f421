"""Reads that cost their replica milliseconds and their client next to nothing, at a fixed rate
whatever comes back: so a few threads of Python overload a shard."""

from __future__ import annotations

import dataclasses
import pathlib
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from measure.said import say

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tests/golden"))
import cqlwire  # type: ignore[import-not-found]  # noqa: E402

CLIENT_LIMIT_S = 2  # the Java driver gives up then
STREAMS = 32_000


def make_partition(c: Any, table: str, key: int, deleted: int) -> str:
    """Puts one row behind so many deleted ones, in a table (k int, c int, PRIMARY KEY (k, c)).
    Returns the query that finds it, which is slow only if tombstone_failure_threshold is set."""
    for first in range(0, deleted, 500):
        rows = ", ".join(map(str, range(first, first + 500)))
        c.query(f"DELETE FROM {table} WHERE k = {key} AND c IN ({rows})", cl="ALL")
    c.query(f"INSERT INTO {table} (k, c) VALUES ({key}, {deleted})", cl="ALL")
    return f"SELECT c FROM {table} WHERE k = {key} LIMIT 1"


@dataclasses.dataclass
class Answer:
    sent: float  # time.monotonic()
    took_s: float
    error: Any  # a cqlwire.CqlError, or None


class Flood:
    """One query, asked again and again on one connection."""

    def __init__(self, host: str, port: int, query: str, cl: str = "ONE", **options: str) -> None:
        self.c = cqlwire.Connection(host, port, version=4, timeout_s=300, options=options)
        self.body = cqlwire.long_string(query) + self.c.params(cl)
        self.free = list(range(STREAMS))
        self.out: dict[int, float] = {}
        self.answers: list[Answer] = []

    def close(self) -> None:
        self.c.close()

    def send(self, count: int) -> None:
        now, data = time.monotonic(), b""
        for _ in range(min(count, len(self.free))):
            stream = self.free.pop()
            self.out[stream] = now
            data += cqlwire.envelope(4, cqlwire.OP["QUERY"], self.body, stream)
        self.c.sock.sendall(data)

    def receive(self) -> Answer:
        _, flags, stream, opcode, body = self.c.receive()
        error = None
        if opcode == cqlwire.OP["ERROR"]:
            reader = cqlwire.Reader(body)
            error = self.c.error(reader, reader.strings() if flags & 8 else [])
        sent = self.out.pop(stream)
        self.free.append(stream)
        self.answers.append(Answer(sent, time.monotonic() - sent, error))
        return self.answers[-1]

    def finish(self) -> list[Answer]:
        """Waits for all answers, and gives those since the last call."""
        while self.out:
            self.receive()
        answers, self.answers = self.answers, []
        return answers

    def at_a_time(self, count: int, seconds: float) -> list[Answer]:
        end = time.monotonic() + seconds
        self.send(count)
        while time.monotonic() < end:
            self.receive()
            self.send(1)
        return self.finish()

    def at_rate(self, per_s: float, seconds: float) -> list[Answer]:
        def ask() -> None:
            began, sent = time.monotonic(), 0
            while (passed := time.monotonic() - began) < seconds:
                due = int(passed * per_s) - sent
                self.send(due)
                sent += due
                time.sleep(0.002)

        asking = threading.Thread(target=ask, daemon=True)
        asking.start()
        while asking.is_alive():
            if self.out:
                self.receive()
            else:
                time.sleep(0.001)
        return self.finish()


def timed(c: Any, requests: list[str], goes_on: Callable[[], bool]) -> list[Answer]:
    """Sends one request after another, at QUORUM. A {0} in them stands for one of twenty keys."""
    answers: list[Answer] = []
    while goes_on() or not answers:
        for text in requests:
            began, error = time.monotonic(), None
            try:
                c.query(text.format(1 + len(answers) // len(requests) % 20), cl="QUORUM")
            except cqlwire.CqlError as e:
                error = e
                say(f"  {text}: {e}")
            answers.append(Answer(began, time.monotonic() - began, error))
    return answers


def goodput(answers: list[Answer], seconds: float) -> float:
    """Rows a second that came in time, and within so many seconds of the first request."""
    end = min(a.sent for a in answers) + seconds
    good = (a for a in answers if a.error is None and a.took_s <= CLIENT_LIMIT_S)
    return sum(a.sent + a.took_s <= end for a in good) / seconds


def p99_s(answers: list[Answer]) -> float:
    """Of those that were served."""
    times = sorted(a.took_s for a in answers if a.error is None)
    return times[len(times) * 99 // 100] if times else 0


def normal_after_s(flood: Flood, since: float, usual_s: float, limit_s: float = 120) -> float:
    """How long after `since` the first of three rounds of 8 reads began in which none failed, or
    took more than three times what is usual."""
    began, rounds = time.monotonic(), 0
    while rounds < 3 and time.monotonic() < since + limit_s:
        flood.send(8)
        rounds += 1
        if any(a.error or a.took_s > 3 * usual_s for a in flood.finish()):
            began, rounds = time.monotonic(), 0
    return began - since
