"""The sorted runs of release 0.2.4, and its snapshot and backups of them
(directories/record_saved_runs.py)."""

import json

import pytest

import helenus
from directories.record_runs import OPTIONS
from directories.record_saved_runs import STEPS, rows_after
from test_old_directory import extracted
from test_snapshots import nodetool


@pytest.fixture
def old(tmp_path):
    return extracted(helenus.HERE / 'directories' / 'runs-77b1b329.tar.gz', tmp_path)


def check(node, steps):
    query, rows = node.connect().query, rows_after(steps)
    assert {int.from_bytes(k): (int.from_bytes(n), v.decode())
            for k, n, v in query('SELECT k, n, v FROM ks.t').rows} == rows
    for n in 1, 77, 88, 99:
        found = query(f'SELECT k FROM ks.t WHERE n = {n}').rows
        assert {int.from_bytes(k) for k, in found} == {k for k in rows if rows[k][0] == n}


def test_the_directory_has_every_row(make_node, old):
    node = make_node(*OPTIONS, directory_of_node=old / 'data').start()
    assert list(node.directory.glob('shards/*/runs/*.mdb'))
    check(node, len(STEPS))
    for command in 'flush', 'compact':
        nodetool(node, command)
        node.kill()
        check(node.start(), len(STEPS))
    assert 'no errors found' in nodetool(node, 'verify', '-f')


def test_the_snapshot_is_restored(make_node, old):
    assert json.loads((old / 'data/snapshots/recorded/manifest.json').read_text())['version'] == 3
    node = make_node(*OPTIONS, directory_of_node=old / 'data').start()
    node.connect().query('DROP KEYSPACE ks')
    nodetool(node, 'restoresnapshot', '-t', 'recorded')
    check(node, 3)


@pytest.mark.parametrize(('tag', 'steps'), [('first', 3), ('second', 4)])
def test_a_backup_is_restored(make_node, old, tag, steps):
    node = make_node().start()
    nodetool(node, 'verifybackup', str(old / 'backup'))
    nodetool(node, 'restorebackup', '-t', tag, str(old / 'backup'))
    check(node, steps)
