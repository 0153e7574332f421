#!/usr/bin/env python3
"""Records the backups of a release, for test_backup_old.py.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_backups.py backups-v4

The archive has:

    continuous/   an encrypted continuous backup, whose key is the file `key`. Row 1 of ks.t is in
                  the base, and rows 2 and 3 are in the log. `time` is a moment between these two.
    plain/        the backup `whole`, with all three rows
    snapshot/     the snapshot `whole` of a node with two shards, with all three rows

The script runs itself with a clock that is two years behind, so that `time` is past everywhere.
"""

import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

import faults  # noqa: E402
import helenus  # noqa: E402
from test_backup_time import moment  # noqa: E402


def record(top):
    node = helenus.Node(top / 'data', ['--shards', '2', '--cluster-name', 'recorded',
                                       '--backup-log-interval', '2s']).start()
    query = node.connect().query

    def nodetool(*words):
        subprocess.run([helenus.binary().with_name('nodetool'), '-h', node.host, '-p',
                        str(node.admin_port), *words], check=True)
    (top / 'key').write_text('5a' * 32)
    query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
          "'replication_factor': 1}")
    query('CREATE TABLE ks.t (k int PRIMARY KEY)')
    query('INSERT INTO ks.t (k) VALUES (1)')
    nodetool('backup', '--continuous', '--key-file', top / 'key', top / 'continuous')
    time.sleep(2)
    query('INSERT INTO ks.t (k) VALUES (2)')
    (top / 'time').write_text(moment())
    query('INSERT INTO ks.t (k) VALUES (3)')
    nodetool('backup', '-t', 'whole', top / 'plain')
    nodetool('snapshot', '-t', 'whole', 'ks')
    time.sleep(10)
    node.terminate()
    (top / 'data/snapshots/whole').rename(top / 'snapshot')


if __name__ == '__main__':
    with tempfile.TemporaryDirectory() as scratch:
        if 'HELENUS_FAULTS' not in os.environ:
            clock = faults.Faults(pathlib.Path(scratch))
            clock.set(clock_ahead_s=-2 * 365 * 86400)
            sys.exit(subprocess.run([sys.executable, *sys.argv], env=clock.environment).returncode)
        record(pathlib.Path(scratch))
        with tarfile.open(HERE / f'{sys.argv[1]}.tar.gz', 'w:gz') as archive:
            for name in 'continuous', 'key', 'time', 'plain', 'snapshot':
                archive.add(pathlib.Path(scratch, name), name)
