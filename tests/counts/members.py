#!/usr/bin/env python3
"""Counts the instructions that control spends on what happens in clusters of 100 and of 400
members, and fails where they grow faster than the cluster.

    tests/counts/members.py build/check/tests/test_control_members
"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile

FEW, MANY = 100, 400
# Sorting and searching cost a little more for each of many.
GROWTH_MAX = 1.5 * MANY / FEW
# Callgrind would count each byte that glibc clears or copies with `rep`.
TUNABLES = 'glibc.cpu.x86_rep_stosb_threshold=0xfffffff:glibc.cpu.x86_rep_movsb_threshold=0xfffffff'


def count(program, members):
    """The instructions of each line that the program reports."""
    with tempfile.TemporaryDirectory() as directory:
        out = subprocess.run(
            ['valgrind', '--tool=callgrind', '--toggle-collect=take_step*', '--dump-before=report*',
             f'--callgrind-out-file={directory}/out', program],
            env={**os.environ, 'MEMBERS': str(members), 'GLIBC_TUNABLES': TUNABLES},
            capture_output=True, text=True, check=True).stdout
        names = re.findall(r'^cost: (.*?) +[\d.]+ ms, the', out, re.M)
        dumps = [pathlib.Path(directory, f'out.{i + 1}').read_text() for i in range(len(names))]
        return {name: int(re.search(r'^summary: (\d+)', dump, re.M)[1])
                for name, dump in zip(names, dumps, strict=True)}


def main():
    few, many = count(sys.argv[1], FEW), count(sys.argv[1], MANY)
    assert few and all(few.values()), few
    print(f'{"instructions with members":42} {FEW:>13,} {MANY:>13,}')
    for name in few:
        growth = many[name] / few[name]
        print(f'{name:42} {few[name]:13,} {many[name]:13,} {growth:5.1f} times',
              'TOO MANY' if growth > GROWTH_MAX else '')
    return any(many[name] > GROWTH_MAX * few[name] for name in few)


if __name__ == '__main__':
    sys.exit(main())
