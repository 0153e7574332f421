#!/usr/bin/env python3
"""Records a node with sorted runs, and a snapshot and backups of them, for test_old_runs.py.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_saved_runs.py runs-77b1b329

ks.t has an index on n. The first of STEPS is in the data file, the next three are in runs, and the
last is only in the commit log. The snapshot `recorded` and the backup `first` are taken after the
third step, and the backup `second` after the fourth. The archive has the backups in `backup/`.

The script runs itself with a clock that is two years behind, as the test writes over the recording.
"""

import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

import helenus  # noqa: E402
from directories.record_runs import OPTIONS, ROWS, main  # noqa: E402

# The n of each key that is written. None deletes the row.
STEPS = [{k: k % 10 for k in range(ROWS)}, {0: 77, 1: None, 2: None, ROWS: 77},
         {0: None, 1: 77, 3: 88}, {3: None, 4: 88}, {4: None, 5: 99}]


def text_of(k, n):
    return f'{k} {n}'.ljust(1000, 'v')


def rows_after(steps):
    values = {k: n for step in STEPS[:steps] for k, n in step.items()}
    return {k: (n, text_of(k, n)) for k, n in values.items() if n is not None}


def record(directory):
    node = helenus.Node(directory, OPTIONS).start()
    query, backup = node.connect().query, directory.with_name('backup')

    def nodetool(*words):
        subprocess.run([helenus.binary().with_name('nodetool'), '-h', node.host, '-p',
                        str(node.admin_port), *words], check=True)

    def write(step):
        for k, n in step.items():
            query(f'DELETE FROM ks.t WHERE k = {k}' if n is None else
                  f"INSERT INTO ks.t (k, n, v) VALUES ({k}, {n}, '{text_of(k, n)}')")
    query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
          "'replication_factor': 1}")
    query('CREATE TABLE ks.t (k int PRIMARY KEY, n int, v text) '
          "WITH compression = {'enabled': false} AND gc_grace_seconds = 2000000000")
    query('CREATE INDEX ON ks.t (n)')
    for step in STEPS[:3]:
        write(step)
        nodetool('flush')
    nodetool('snapshot', '-t', 'recorded', 'ks')
    nodetool('backup', '-t', 'first', backup, 'ks')
    write(STEPS[3])
    nodetool('flush')
    nodetool('backup', '-t', 'second', backup, 'ks')
    write(STEPS[4])
    node.kill()
    assert list(directory.glob('shards/*/runs/*.mdb'))
    assert list(directory.glob('snapshots/recorded/**/*.run'))


if __name__ == '__main__':
    main(record, 'backup')
