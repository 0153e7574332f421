"""The courses of the manual's page "How large", at a thousandth and a hundredth of their sizes:
each step works, and what is counted of it grows no faster than its work."""

import json
import subprocess
import sys

import pytest

import helenus

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

# What a step may take whatever its work is: timers, the look at the counters, a flush that the
# step before has begun.
FLOORS = {'messages': 500, 'written_bytes': 16 << 20}
# A unit of work may cost so many times as much at the larger size. What grows with the square of
# the work would cost ten times as much.
FACTOR = 2


def course(tmp_path, script, memtables_mib, *arguments):
    """Memtables are smaller too: else nothing would be flushed."""
    out = tmp_path / 'result.json'
    done = subprocess.run(
        [sys.executable, helenus.ROOT / 'tools/measure' / script, *map(str, arguments),
         '--programs', helenus.binary().parent, '--directory', tmp_path, '--json', out,
         '--set', f'memtable_heap_space={memtables_mib}MiB'],
        capture_output=True, text=True)
    print(done.stdout)
    assert done.returncode == 0, done.stderr
    return json.loads(out.read_text())


def too_fast(small, large):
    assert [s['name'] for s in small] == [s['name'] for s in large]
    return [f'{a["name"]}: {a["spent"][what]:,} {what} for {a["work"]:,}, but '
            f'{b["spent"][what]:,} for {b["work"]:,}'
            for a, b in zip(small, large) for what, floor in FLOORS.items()
            if b['spent'][what] / b['work'] > FACTOR * max(floor, a['spent'][what]) / a['work']]


def test_a_square_is_found():
    def steps(work, cost):
        return [{'name': 'step', 'work': work, 'spent': dict.fromkeys(FLOORS, cost(work))}]

    assert not too_fast(*(steps(n, lambda n: 50 * n) for n in (10**5, 10**6)))
    assert len(too_fast(*(steps(n, lambda n: n * n) for n in (10**5, 10**6)))) == 2


def test_much_data(tmp_path):
    small, large = (course(tmp_path, 'much_data.py', 2 * n, '--rows', 100_000 * n,
                           '--set', f'commitlog_total_space={4 * n}MiB',
                           '--set', 'commitlog_segment_size=1MiB') for n in (1, 10))
    assert not too_fast(small, large)


def test_limits(tmp_path):
    small, large = (course(tmp_path, 'limits.py', 2 * n, '--part', 1000 // n) for n in (1, 10))
    assert not too_fast(small, large)


def test_waits(tmp_path):
    steps = course(tmp_path, 'waits.py', 64, '--rows', 200_000)
    half = len(steps) // 2
    assert half and not too_fast(steps[:half], steps[half:])
