#!/usr/bin/env python3
"""Proves the simulator's checks: each bug that it can plant is found.

    plants.py HELENUS_SIM [--seeds N] [--jobs N] [--update] [BUG ...]

Seeds 1 to N are tried, first the one that plants.def names, which finds its bug at once as long
as the simulator takes the same course. It must pass without the bug: else it proves nothing.
--update writes there which seed found it this time.
"""
import argparse
import pathlib
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

DEFINITIONS = pathlib.Path(__file__).with_name("plants.def")


def bugs(program):
    usage = subprocess.run([program, "--help"], capture_output=True, text=True).stderr
    return usage.split("planted:")[1].split()


def update(bug, seed):
    text = DEFINITIONS.read_text()
    DEFINITIONS.write_text(re.sub(rf'("{bug}", )\d+', rf"\g<1>{seed}", text))


def main():
    p = argparse.ArgumentParser()
    p.add_argument("program")
    p.add_argument("--seeds", default="500")
    p.add_argument("--jobs", type=int, default=2)
    p.add_argument("--update", action="store_true")
    p.add_argument("bug", nargs="*")
    o = p.parse_intermixed_args()
    missed, failing = [], []

    def look_for(bug):
        run = subprocess.run([o.program, "--seed", "1", "--seeds", o.seeds, "--plant", bug],
                             capture_output=True, text=True)
        found = run.returncode and re.search(r"^seed (\d+) failed.*", run.stdout, re.M)
        if not found:
            return bug, None, False
        if re.search(r"failed: signal (11|27)", found.group(0)):  # a crash or a hang
            return bug, found, False
        harmless = subprocess.run([o.program, "--seed", found.group(1), "--plant", bug,
                                   "--harmless"], stdout=subprocess.DEVNULL)
        return bug, found, harmless.returncode == 0

    with ThreadPoolExecutor(o.jobs) as pool:
        for bug, found, proves in pool.map(look_for, o.bug or bugs(o.program)):
            print(f"{bug}: {found.group(0)[:120] if found else 'not found'}", flush=True)
            if not found:
                missed.append(bug)
            elif not proves:
                failing.append(bug)
            elif o.update:
                update(bug, found.group(1))
    if missed:
        print(f"not found within {o.seeds} seeds: {' '.join(missed)}")
    if failing:
        print(f"found by a crash, a hang, or seeds that fail without them: {' '.join(failing)}")
    if missed or failing:
        sys.exit(1)


main()
