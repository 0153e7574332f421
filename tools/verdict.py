#!/usr/bin/env python3
"""Adds up the logs that tools/cmake/run-test has written, and fails if a test failed or none ran.

A log is one test, unless it is that of pytest or of the goldens, which count their own. The log of
a build or of ctest counts only if it has failed. The last line is "N passed, N failed, N skipped".
"""
import argparse
import pathlib
import re
import signal
import sys
from collections import Counter

SUITES = ('e2e', 'golden')
STEPS = ('build', 'ctest')
UNSTEADY_MAX = 5  # more tests of one log do not fail by accident
PROGRESS = re.compile(r'\] PASSED |^CPU |^tests/\S+::|^\[\d+/\d+\] ')
# A sanitizer's report, a signal that cmocka has caught, or a node that has died.
FAULT = re.compile(r'(ERROR|WARNING): (Address|Leak|Thread)Sanitizer|runtime error:'
                   r'|Test failed with exception|helenusd died')


def status_of(text: str) -> int:
    """The exit status. A test that has left none was killed."""
    last = re.search(r'\nexit status (\d+) after .*\n\Z', text)
    return int(last[1]) if last else 128 + signal.SIGKILL


def counts_of(name: str, text: str) -> Counter[str]:
    counts: Counter[str] = Counter()
    is_good = status_of(text) == 0
    if name.startswith(SUITES):
        lines = re.findall(r'^(?:=+ )?\d+ (?:passed|failed|error).*', text, re.M)
        for n, word in re.findall(r'(\d+) (passed|failed|error)', lines[-1] if lines else ''):
            counts[word.replace('error', 'failed')] += int(n)
    elif is_good and not name.startswith(STEPS):
        counts['passed'] = 1
    if not is_good and not counts['failed']:
        counts['failed'] = 1
    return counts


def failed_in(text: str) -> set[str]:
    return set(re.findall(r'^(?:FAILED|ERROR) (.*?)(?: - .*)?$', text, re.M))


def judge(log: pathlib.Path, notes: list[str]) -> Counter[str]:
    """The counts of one log, together with its first try. Adds the lines that explain them."""
    text = log.read_text(errors='replace') if log.exists() else 'the test was not started\n'
    counts = counts_of(log.name, text)
    if (first_log := log.with_suffix('.log.first')).exists():
        first = first_log.read_text(errors='replace')
        unsteady = sorted(failed_in(first) - failed_in(text))
        if failed_in(first):  # pytest, which has repeated only these
            counts['passed'] += counts_of(log.name, first)['passed']
        elif not counts['failed']:
            unsteady = [log.stem]
        counts['unsteady'] = len(unsteady)
        notes += [f'unsteady, passed only at the second try: {name}' for name in unsteady]
        # A crash or a hang that occurs only now and then is still a fault.
        is_no_accident = (len(unsteady) > UNSTEADY_MAX or status_of(first) > 128
                          or FAULT.search(first))
        if is_no_accident and not counts['failed']:
            counts, log, text = counts_of(log.name, first), first_log, first
        else:
            text = first + text
    if counts['failed']:
        lines = [line for line in text.splitlines() if not PROGRESS.search(line)]
        print(f'---- the end of {log}', *lines[-80:], '----', sep='\n')
    skipped = re.findall(r'^SKIPPED \[(\d+)\] (.*)', text, re.M)
    skipped += [(1, f'{log.stem}: {name} called skip()')
                for name in sorted(set(re.findall(r'^\[  SKIPPED \] (\w+)$', text, re.M)))]
    expected = re.findall(r'^XFAIL (.*)', text, re.M)
    counts.update(skipped=sum(int(n) for n, _ in skipped), xfailed=len(expected))
    notes += [f'skipped {n}: {reason}' for n, reason in skipped]
    notes += [f'expected failure: {name}' for name in expected]
    return counts


def main() -> int:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument('--no-skips', action='store_true', help='a skipped test is a failure')
    p.add_argument('logs', nargs='*', type=pathlib.Path)
    o = p.parse_args()
    total: Counter[str] = Counter()
    notes: list[str] = []
    failures: list[str] = []
    for log in o.logs:
        if log.name.startswith('ctest') and failures:
            continue  # it fails with a test that is counted already
        counts = judge(log, notes)
        total += counts
        if counts['failed']:
            failures.append(f'{log.parent.name}/{log.stem}')
    if o.no_skips and total['skipped']:
        failures.append('skipped tests')
        total['failed'] += total['skipped']
    if failures:
        notes.append(f'failed: {" ".join(failures)}')
    elif not total['passed']:
        notes.append('no test has run')
        total['failed'] = 1
    words = ['passed', 'failed', 'skipped'] + [w for w in ('unsteady', 'xfailed') if total[w]]
    print('', *notes, ', '.join(f'{total[word]} {word}' for word in words), sep='\n')
    return bool(total['failed'])


if __name__ == '__main__':
    sys.exit(main())
