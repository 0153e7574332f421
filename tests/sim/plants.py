#!/usr/bin/env python3
"""Proves the simulator's checks: each bug that it can plant must be found.

Without names, all bugs of the tier are tried. The search for a bug begins with the seed that
plants.def records for it. The seed that finds a bug must pass with --harmless, or it proves
nothing. The CPU time that is printed includes this control run.
"""
import argparse
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

# A bug that needs more seeds than this should get options or faults that aim at it.
SEEDS_GOAL = 20
TABLE = Path(__file__).with_name("plants.def")
ROW = re.compile(r'^X\((?P<id>\w+), "(?P<bug>[^"]+)", (?P<tier>rest|long), (?P<seed>\d+),'
                 r'\s+(?P<mix>"[^"]*")\)$', re.M)
COLUMNS = 100


class Search(NamedTuple):
    bug: str
    seed: int  # that proves the bug, or 0
    seeds: int
    cpu_s: float
    message: str


def all_bugs(program):
    usage = subprocess.run([program, "--help"], capture_output=True, text=True).stderr
    return usage.split("planted:")[1].split()


def simulate(program, *flags):
    """Returns the exit status, the output and the CPU seconds of the simulator."""
    with subprocess.Popen([program, *map(str, flags)], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True, errors="replace") as process:
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    return status, output, usage.ru_utime + usage.ru_stime


def search(o, bug, first):
    status, output, cpu_s = simulate(o.program, "--plant", bug, "--seed", first,
                                     "--seeds", o.seeds)
    failure = re.search(r"^seed (\d+) failed.*", output, re.M)
    if not failure:
        return Search(bug, 0, o.seeds, cpu_s, "THE SIMULATOR FAILS" if status else "NOT FOUND")
    seed, flaw = int(failure[1]), ""
    if re.search(r"failed: signal (11|27)", failure[0]):
        flaw = "CRASH OR HANG: "
    else:
        status, _, control_s = simulate(o.program, "--plant", bug, "--seed", seed, "--harmless")
        flaw = "FAILS WITHOUT THE BUG: " if status else ""
        cpu_s += control_s
    return Search(bug, 0 if flaw else seed, seed - first + 1, cpu_s, flaw + failure[0][:120])


def record(found):
    """Writes the seed into the bug's row."""
    def rewrite(row):
        if row["bug"] != found.bug:
            return row[0]
        head = f'X({row["id"]}, "{row["bug"]}", {row["tier"]}, {found.seed},'
        tail = row["mix"] + ")"
        return head + (" " if len(head) + len(tail) < COLUMNS else "\n  ") + tail

    TABLE.write_text(ROW.sub(rewrite, TABLE.read_text()))


def report(searches, missed):
    found = [s for s in searches if s.seed]
    print(f"{len(found)} of {len(searches)} bugs found with {sum(s.seeds for s in searches)} seeds "
          f"in {sum(s.cpu_s for s in searches):.0f} s of CPU")
    if missed:
        print(f"the recorded seed has missed (--record replaces it): {' '.join(missed)}")
    if slow := [f"{s.bug} ({s.seeds})" for s in found if s.seeds > SEEDS_GOAL]:
        print(f"needed more than {SEEDS_GOAL} seeds: {', '.join(slow)}")
    if failed := [s.bug for s in searches if not s.seed]:
        sys.exit(f"not proved: {' '.join(failed)}")


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("program", help="the path of helenus-sim")
    p.add_argument("--tier", choices=("rest", "long"), default="long", help="long has all bugs")
    p.add_argument("--record", action="store_true", help="write the seeds found into plants.def")
    p.add_argument("--seed", type=int, metavar="START", help="begin here, not at recorded seeds")
    p.add_argument("--seeds", type=int, default=500, help="the most seeds to try for each bug")
    p.add_argument("--jobs", type=int, default=2, help="how many bugs to search for at once")
    p.add_argument("bug", nargs="*")
    o = p.parse_intermixed_args()
    if o.seeds < 2 or (o.seed is not None and o.seed < 1):
        p.error("--seeds must be at least 2, and --seed at least 1")
    rows = {row["bug"]: row for row in ROW.finditer(TABLE.read_text())}
    if differing := set(all_bugs(o.program)) ^ set(rows):
        p.error(f"plants.def and the program disagree about: {' '.join(sorted(differing))}")
    if unknown := [bug for bug in o.bug if bug not in rows]:
        p.error(f"no such bug: {' '.join(unknown)}")
    bugs = o.bug or [bug for bug, row in rows.items() if o.tier in ("long", row["tier"])]
    recorded = {bug: 0 if o.seed else int(rows[bug]["seed"]) for bug in bugs}

    searches, missed = [], []
    with ThreadPoolExecutor(o.jobs) as pool:
        for s in pool.map(lambda bug: search(o, bug, o.seed or recorded[bug] or 1), bugs):
            note = ""
            if recorded[s.bug] and s.seeds > 1:
                note = f"seed {recorded[s.bug]} has missed; "
                missed.append(s.bug)
            print(f"{s.bug:31} {s.seeds:3} seeds {s.cpu_s:5.1f} s  {note}{s.message}", flush=True)
            searches.append(s)
            if o.record and s.seed:
                record(s)
    report(searches, missed)


main()
