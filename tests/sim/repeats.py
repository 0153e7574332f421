#!/usr/bin/env python3
"""Checks that a seed's history depends neither on its process nor on the seeds before it.

    repeats.py PROGRAM [OTHER_COMMAND...]

Each mix runs its seeds in one command, and then each seed alone in another environment. Another
command, such as the simulator for another processor, is compared with the program instead.
"""
import os
import re
import subprocess
import sys
import tempfile

CLUSTER = "--only --small --no-faults --no-one-node --no-datacenters"
# The flags of each mix, and its number of seeds.
MIXES = {f"{CLUSTER} --dynamodb --no-runs": 1,
         f"{CLUSTER} --backups --snapshots --runs --cold-pages --kills": 1,
         "--deletions --source archived_log": 2}


def course(command, **how):
    """Returns the sum of the hashes of the command's histories."""
    run = subprocess.run(command, stdout=subprocess.PIPE, text=True, errors="replace", **how)
    if run.returncode:
        sys.exit(run.stdout)
    return int(re.search(r"course (\w+)", run.stdout)[1], 16)


def main():
    program = os.path.abspath(sys.argv[1])
    if other_command := sys.argv[2:]:
        flags = ["--seed=1", "--seeds=40", f"--jobs={os.cpu_count()}"]
        if course([program, *flags]) != course([*other_command, *flags]):
            sys.exit("the histories differ")
        return
    differing = []
    # On a disk, the syncs would take minutes.
    memory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
    parent = os.environ.get("HELENUS_SIM_DIRECTORY", memory)
    with tempfile.TemporaryDirectory(prefix="helenus-" + "x" * 100, dir=parent) as other:
        env = os.environ | {"HELENUS_SIM_DIRECTORY": ".", "TMPDIR": other, "TZ": "Asia/Tokyo"}
        for mix, seeds in MIXES.items():
            command = [program, *mix.split()]
            together = course([*command, "--seed=1", f"--seeds={seeds}"])
            alone = sum(course([*command, f"--seed={1 + i}"], cwd=other, env=env)
                        for i in range(seeds)) % 2**64
            print(f"{together:016x} {alone:016x} {mix}")
            if together != alone:
                differing.append(mix)
    if differing:
        sys.exit("the histories differ with: " + "; ".join(differing))


main()
