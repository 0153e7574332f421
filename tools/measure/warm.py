"""When a Java server is warm: tools/bench measures it only then.

Its code is compiled while it runs, the busiest parts several times over, so a server that was
just started is several times slower than the same server some minutes later. It is warm for a
kind of request when its throughput has not grown for a minute and its compiler threads rest.
"""

import contextlib
import os
import pathlib
import re
from collections.abc import Iterable

GROWTH = 1.02  # less is how much one burst differs from the next
RESTING = 0.05  # of a core, for all compiler threads of one process together


class WarmUp:
    """Told what each burst reached, it says whether more are needed."""

    def __init__(self, still_s: float, limit_s: float, processes: int = 1) -> None:
        self.still_s, self.limit_s, self.processes = still_s, limit_s, processes
        self.spent_s = self.grown_at_s = self.per_s = self.compiling = 0.0

    def add(self, took_s: float, per_s: float, compiler_s: float) -> None:
        self.spent_s += took_s
        self.compiling = compiler_s / took_s
        # Slow growth adds up: it is the rate at the last growth that counts.
        if per_s > self.per_s * GROWTH:
            self.per_s, self.grown_at_s = per_s, self.spent_s

    @property
    def warm(self) -> bool:
        rest = self.compiling < RESTING * self.processes
        return rest and self.spent_s - self.grown_at_s >= self.still_s

    @property
    def done(self) -> bool:
        return self.warm or self.spent_s >= self.limit_s


class Compilers:
    """The time in which the compiler threads of Java processes run, or wait for a core."""

    def __init__(self, pids: Iterable[int]) -> None:
        self.pids = list(pids)
        self.before = self.read()

    def read(self) -> dict[tuple[int, str], float]:
        found = {}
        for pid in self.pids:
            for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
                with contextlib.suppress(OSError):
                    if re.match(r"C[12] Compiler", (task / "comm").read_text()):
                        running_ns, waiting_ns, _ = (task / "schedstat").read_text().split()
                        found[pid, task.name] = (int(running_ns) + int(waiting_ns)) / 1e9
        return found

    def set_niceness(self, niceness: int) -> None:
        """Among a hundred busy request threads, a compiler gets a tenth of a core unless it has a
        higher priority. Only root can give it one; for others the warm-up takes longer."""
        for _, thread in self.before:
            with contextlib.suppress(OSError):
                os.setpriority(os.PRIO_PROCESS, int(thread), niceness)

    def used_s(self) -> float:
        """Since this was asked last. Threads come and go as there is work."""
        now = self.read()
        used = sum(seconds - self.before.get(thread, 0) for thread, seconds in now.items())
        self.before = now
        return used
