#!/usr/bin/env python3
"""Compares the Java interpreter with JDK 17 on generated cases. See README.md."""
import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from random import Random

import dates
import patterns

HERE = Path(__file__).resolve().parent
RECORDED = HERE / 'recorded.jsonl'
JAVA17 = HERE.parents[1] / 'tools/cassandra/java17'
SUBJECTS = {'patterns': patterns.case, 'dates': dates.case}
# The default time zone of both sides.
ZONE = 'America/New_York'
# More unsupported cases than this share of a subject are a failure.
UNSUPPORTED_MAX = 0.05
BODIES = dict(re.findall(r'^    static String (\w+)\(String a, .*?\{\n(.*?)^    \}',
                         (HERE / 'Answer.java').read_text(), re.M | re.S))

Case = list[str]


def run(command: list[str], cases: list[Case]) -> list[str]:
    """Returns the answers: "=" and a result, or "!" and the text of an error."""
    names = list(BODIES)
    lines = ''.join(','.join([str(names.index(name)), *(a.encode().hex() for a in args)]) + '\n'
                    for name, *args in cases)
    out = subprocess.run(command, input=lines.encode(), stdout=subprocess.PIPE, check=True,
                         env={**os.environ, 'TZ': ZONE}).stdout.decode(errors='replace')
    return [line if line.startswith('!') else '=' + bytes.fromhex(line).decode()
            for line in out.split('\n')[:-1]]


def ask_jdk(cases: list[Case]) -> list[str]:
    java = subprocess.check_output([JAVA17], text=True).strip()
    return run([java, f'-Duser.timezone={ZONE}', '-XX:TieredStopAtLevel=1',
                '-XX:+UseSerialGC', str(HERE / 'Answer.java'), *BODIES], cases)


def ask_interpreter(program: str, now: int, cases: list[Case]) -> list[str]:
    with tempfile.TemporaryDirectory() as directory:
        for name, body in BODIES.items():
            Path(directory, name).write_text(body)
        return run([program, str(now), *(f'{directory}/{name}' for name in BODIES)], cases)


def verdict(wanted: str, got: str) -> str:
    """Exceptions are compared by their class."""
    if got.startswith('='):
        return 'same result' if wanted == got else 'different'
    if not got.startswith('!java.'):
        return 'unsupported' if 'not supported' in got else 'different'
    return 'same exception' if wanted.split(':')[0] == got.split(':')[0] else 'different'


def compare(cases: list[Case], answers: list[str], ours: list[str]) -> Counter[str]:
    counts: Counter[str] = Counter()
    for case, wanted, got in zip(cases, answers, ours, strict=True):
        kind = verdict(wanted, got)
        counts[kind] += 1
        if kind == 'different' and counts[kind] <= 25:
            print(f'{case}\n    JDK:     {wanted!r}\n    Helenus: {got!r}')
    return counts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('program', help='the path of jdk_answer')
    parser.add_argument('--cases', type=int, default=100_000, help='for each subject')
    parser.add_argument('--seed', type=int, default=1)
    parser.add_argument('--subject', choices=SUBJECTS, help='default: all')
    parser.add_argument('--record', action='store_true', help=f'rewrite {RECORDED.name}')
    parser.add_argument('--recorded', action='store_true', help=f'use {RECORDED.name}, not a JDK')
    args = parser.parse_args()
    if args.recorded:
        now, *rows = [json.loads(line) for line in RECORDED.read_text().splitlines()]
        cases = [row[:-1] for row in rows]
        counts = compare(cases, [row[-1] for row in rows],
                         ask_interpreter(args.program, now, cases))
        print(dict(counts))
        return int(counts['different'] + counts['unsupported'] > 0)
    failed = False
    now = int(time.time())  # Two-digit years depend on it.
    lines = [f'{now}\n']
    for subject in [args.subject] if args.subject else SUBJECTS:
        r = Random(args.seed)
        cases = [SUBJECTS[subject](r) for _ in range(args.cases)]
        answers = ask_jdk(cases)
        ours = ask_interpreter(args.program, now, cases)
        counts = compare(cases, answers, ours)
        print(subject, dict(counts))
        failed |= counts['different'] > 0 or counts['unsupported'] > UNSUPPORTED_MAX * args.cases
        if args.record:
            lines += [json.dumps([*case, wanted]) + '\n'
                      for case, wanted, got in zip(cases, answers, ours, strict=True)
                      if verdict(wanted, got) != 'unsupported']
    if args.record:
        RECORDED.write_text(''.join(lines))
    return int(failed)


if __name__ == '__main__':
    sys.exit(main())
