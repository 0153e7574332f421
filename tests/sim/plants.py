#!/usr/bin/env python3
"""Proves the simulator's checks: each bug that it can plant must be found.

Without names, all bugs are tried. The seed that finds a bug must pass with --harmless, or it
proves nothing. The CPU time that is printed is that of the search, without this control run.
"""
import argparse
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

# A bug that needs more seeds than this should get options or faults that aim at it.
SEEDS_GOAL = 20


class Search(NamedTuple):
    bug: str
    seeds: int
    cpu_s: float
    proves: bool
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


def search(o, bug):
    status, output, cpu_s = simulate(o.program, "--plant", bug, "--seed", o.seed,
                                     "--seeds", o.seeds)
    failure = re.search(r"^seed (\d+) failed.*", output, re.M)
    if not failure:
        return Search(bug, o.seeds, cpu_s, False, "THE SIMULATOR FAILS" if status else "NOT FOUND")
    seed, flaw = int(failure[1]), ""
    if re.search(r"failed: signal (11|27)", failure[0]):
        flaw = "CRASH OR HANG: "
    elif simulate(o.program, "--plant", bug, "--seed", seed, "--harmless")[0]:
        flaw = "FAILS WITHOUT THE BUG: "
    return Search(bug, seed - o.seed + 1, cpu_s, not flaw, flaw + failure[0][:120])


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("program", help="the path of helenus-sim")
    p.add_argument("--seed", type=int, default=1, metavar="START", help="the first seed")
    p.add_argument("--seeds", type=int, default=500, help="the most seeds to try for each bug")
    p.add_argument("--jobs", type=int, default=2, help="how many bugs to search for at once")
    p.add_argument("bug", nargs="*")
    o = p.parse_intermixed_args()
    known = all_bugs(o.program)
    if unknown := [bug for bug in o.bug if bug not in known]:
        p.error(f"no such bug: {' '.join(unknown)}")

    searches = []
    with ThreadPoolExecutor(o.jobs) as pool:
        for s in pool.map(lambda bug: search(o, bug), o.bug or known):
            print(f"{s.bug:31} {s.seeds:3} seeds {s.cpu_s:5.1f} s  {s.message}", flush=True)
            searches.append(s)
    found = [s for s in searches if s.proves]
    cpu_s = sum(s.cpu_s for s in searches)
    print(f"{len(found)} of {len(searches)} bugs found with {sum(s.seeds for s in searches)} seeds "
          f"in {cpu_s:.0f} s of CPU: {60 * len(found) / cpu_s:.1f} per CPU minute")
    if slow := [f"{s.bug} ({s.seeds})" for s in found if s.seeds > SEEDS_GOAL]:
        print(f"needed more than {SEEDS_GOAL} seeds: {', '.join(slow)}")
    if failed := [s.bug for s in searches if not s.proves]:
        sys.exit(f"not proved: {' '.join(failed)}")


main()
