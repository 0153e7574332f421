#!/usr/bin/env python3
"""Runs a suite of goldens on a new node, which must stop cleanly afterwards.

    on_node.py golden|golden_cqlsh FOLDER_OF_PROGRAMS

HELENUS_TEST_FILTER selects the files that have it in their name.
"""
import os
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / 'e2e'))
import helenus  # noqa: E402

# These are off by default, but were on where the answers were recorded.
FEATURES = ('user-defined-functions', 'sasi-indexes', 'materialized-views', 'dynamic-data-masking')


def main():
    suite, programs = sys.argv[1], pathlib.Path(sys.argv[2]).absolute()
    if suite == 'golden':
        prefix, files = '', sorted(HERE.glob('*.cql')) + sorted(HERE.glob('cassandra6/*.cql'))
        options = [word for name in FEATURES for word in (f'--{name}-enabled', 'true')]
        command = [HERE / 'run.py']
    else:
        prefix, files, options = 'golden-cqlsh/', sorted(HERE.glob('cqlsh/*.cql')), []
        command = [HERE / 'cqlsh/run.py', '--shell', programs / 'cqlsh',
                   '--expected-failures', HERE / 'cqlsh/expected_failures.txt']
    files = [f for f in files if os.environ.get('HELENUS_TEST_FILTER', '') in prefix + f.name]
    if not files:
        return 0
    os.environ['HELENUSD'] = str(programs / 'helenusd')
    with helenus.target(options) as node:
        status = subprocess.call([sys.executable, *command, '--port', str(node.port), *files])
        if node.terminate() != 0:  # as after a sanitizer's report
            sys.exit(f'the node did not stop cleanly:\n{node.log_tail(80)}')
    return status


if __name__ == '__main__':
    sys.exit(main())
