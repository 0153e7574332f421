#!/usr/bin/env python3
"""Records a node with sorted runs, an index and a view, for test_old_indexes.py.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_runs.py runs-v4

ks.late got its index and its view while some rows were in a run, so these rows have no entries.
ks.early has had them from the start. In both tables n is k % 10, but 77 where k < 5 and 88 where k
is 5, which is only in the commit log.

The script runs itself with a clock that is two years behind, as the test writes over the recording.
"""

import os
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

import faults  # noqa: E402
import helenus  # noqa: E402

ROWS = 1200
OPTIONS = ['--shards', '1', '--cluster-name', 'recorded', '--sorted-runs-from-size', '0MiB',
           '--materialized-views-enabled', 'true', '--autocompaction-on-startup-enabled', 'false']


def record(directory):
    node = helenus.Node(directory, OPTIONS).start()
    query = node.connect().query

    def nodetool(*words):
        subprocess.run([helenus.binary().with_name('nodetool'), '-h', node.host, '-p',
                        str(node.admin_port), *words], check=True)

    def add_indexes(table):
        query(f'CREATE INDEX ON ks.{table} (n)')
        query(f'CREATE MATERIALIZED VIEW ks.{table}_by_n AS SELECT k, n FROM ks.{table} '
              'WHERE k IS NOT NULL AND n IS NOT NULL PRIMARY KEY (n, k)')

    def write(timestamp, values):
        for table in 'early', 'late':
            for k, n in values.items():
                query(f"INSERT INTO ks.{table} (k, n, v) VALUES ({k}, {n}, '{'v' * 1000}') "
                      f'USING TIMESTAMP {timestamp}')
    query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
          "'replication_factor': 1}")
    for table in 'early', 'late':
        query(f'CREATE TABLE ks.{table} (k int PRIMARY KEY, n int, v text) '
              "WITH compression = {'enabled': false}")
    add_indexes('early')
    write(1, {k: k % 10 for k in range(ROWS)})
    nodetool('flush')
    write(2, dict.fromkeys(range(5), 77))
    nodetool('flush')
    add_indexes('late')
    nodetool('rebuild_index', 'ks', 'late', 'late_n_idx')  # waits for the build of the level
    write(3, {5: 88})
    node.kill()
    assert list(directory.glob('shards/*/runs/*.mdb'))


def main(write_node, *others):
    """others: what write_node() puts beside the directory."""
    with tempfile.TemporaryDirectory() as scratch:
        if 'HELENUS_FAULTS' not in os.environ:
            clock = faults.Faults(pathlib.Path(scratch))
            clock.set(clock_ahead_s=-2 * 365 * 86400)
            sys.exit(subprocess.run([sys.executable, *sys.argv], env=clock.environment).returncode)
        write_node(pathlib.Path(scratch) / 'data')
        subprocess.run(['tar', '--create', '--sparse', '--gzip', '--owner=0', '--group=0',
                        '--numeric-owner', '--mtime=@0', '--exclude=lock', '--exclude=*.sock',
                        '--file', HERE / f'{sys.argv[1]}.tar.gz', '-C', scratch, 'data',
                        *others], check=True)


if __name__ == '__main__':
    main(record)
