"""All nodes share the work of a backup and a restore, and both go on after failures."""

import os
import re

import pytest

import clusters
import helenus
from test_backup import begin_nodetool, digest, load, nodetool, pieces

pytestmark = [pytest.mark.timeout(600), pytest.mark.slow]


def rows_so_far(node):
    found = re.search(r'(\d+) rows', nodetool(node, 'backupstatus'))
    return int(found[1]) if found else 0


def under_way(node, *words):
    """Returns a command that has done some of its work, and is held back from the rest."""
    nodetool(node, 'setbackupthroughput', '1')
    process = begin_nodetool(node, *words)
    clusters.eventually(lambda: rows_so_far(node), 60, 'progress', 0.1)
    return process


def finish(node, process):
    nodetool(node, 'setbackupthroughput', '0')
    said, _ = process.communicate(timeout=300)
    assert process.returncode == 0, said
    return said


@pytest.mark.long
def test_a_node_dies_meanwhile(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3})
    node, directory = cluster.nodes[0], str(tmp_path)
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    load(session, 'ks.t', 30)

    backup = under_way(node, 'backup', '-t', 'a', directory)
    assert 'running' in nodetool(cluster.nodes[1], 'listbackups', directory)
    assert 'a is running' in nodetool(cluster.nodes[1], 'clearbackup', '-t', 'a', directory,
                                      status=1)
    cluster.kill(cluster.nodes[2])
    assert ' 1200 rows' in finish(node, backup)
    cluster.start(cluster.nodes[2])
    cluster.sees(node, 'ks.t')
    # The files do not depend on who made them.
    said = nodetool(node, 'backup', '-t', 'b', directory)
    assert '; 0 of ' in said and '3 nodes shared the work' in said

    restore = under_way(node, 'restorebackup', '--into', 'ks.copy', directory, 'ks.t')
    cluster.kill(cluster.nodes[1])
    finish(node, restore)
    assert digest(session, 'ks.copy') == digest(session, 'ks.t')


@pytest.fixture
def loaded(make_cluster):
    cluster = make_cluster({'dc1': 1})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    load(session, 'ks.t', 20)
    return cluster, cluster.nodes[0], session


def test_an_interrupted_backup_is_resumed(loaded, tmp_path):
    cluster, node, session = loaded
    directory, before = str(tmp_path), digest(session, 'ks.t')
    assert 'no interrupted backup' in nodetool(node, 'backup', '--resume', directory, status=1)
    clusters.terminate(under_way(node, 'backup', '-t', 'night', directory))
    clusters.eventually(lambda: 'interrupted' in nodetool(node, 'listbackups', directory))
    assert 'there is no backup' in nodetool(node, 'restorebackup', directory, status=1)
    first = pieces(directory)

    backup = under_way(node, 'backup', '--resume', directory)
    cluster.kill(node)
    assert backup.wait(60) != 0
    cluster.start(node)
    session = cluster.session(node)
    load(session, 'ks.later', 1)
    # What was done is not read again, so this damage is not noticed.
    (kept,) = tmp_path.glob(f'pieces/*/{min(first)}')
    whole = kept.read_bytes()
    kept.write_bytes(b'')
    assert '/night: 2 tables, 840 rows' in nodetool(node, 'backup', '--resume', directory)
    assert kept.read_bytes() == b''
    kept.write_bytes(whole)
    assert len(nodetool(node, 'listbackups', directory).splitlines()) == 2
    session.execute('DROP KEYSPACE ks')
    nodetool(node, 'restorebackup', directory)
    assert digest(session, 'ks.t') == before


def test_a_resumed_backup_has_no_truncated_rows(loaded, make_cluster, tmp_path):
    _, node, session = loaded
    directory = str(tmp_path)
    clusters.terminate(under_way(node, 'backup', directory))
    clusters.eventually(lambda: 'interrupted' in nodetool(node, 'listbackups', directory))
    stranger = make_cluster({'dc1': 1}).nodes[0]
    assert 'no interrupted backup of this cluster' in nodetool(stranger, 'backup', '--resume',
                                                               directory, status=1)
    session.execute('TRUNCATE ks.t')
    assert '1 tables, 0 rows' in nodetool(node, 'backup', '--resume', directory)


@pytest.mark.long
def test_an_interrupted_restore_goes_on(loaded, tmp_path):
    cluster, node, session = loaded
    directory, before = str(tmp_path), digest(session, 'ks.t')
    nodetool(node, 'backup', directory)
    for truncates in False, True:
        session.execute('TRUNCATE ks.t')
        restore = under_way(node, 'restorebackup', directory)
        clusters.eventually(lambda: rows_so_far(node) > 250, 60)
        cluster.stop(node)
        assert restore.wait(60) != 0
        cluster.start(node)
        session = cluster.session(node)
        if truncates:
            session.execute('TRUNCATE ks.t')
        assert ('An earlier attempt' in nodetool(node, 'restorebackup', directory)) != truncates
        assert digest(session, 'ks.t') == before


def test_a_backup_fails_if_files_vanish_meanwhile(loaded, tmp_path):
    _, node, _ = loaded
    backup = under_way(node, 'backup', str(tmp_path))
    for piece in list(tmp_path.glob('pieces/*/' + '?' * 64)):
        piece.unlink()
    nodetool(node, 'setbackupthroughput', '0')
    assert 'missing: make a new backup' in backup.communicate(timeout=120)[0]
    assert backup.returncode == 1 and not list(tmp_path.glob('*/manifest.json'))


def test_what_only_one_node_has(make_cluster, tmp_path):
    """Each node has a working directory of its own, with a key of its own."""
    own, program = '/proc/self/cwd', tmp_path / 'helenusd'
    program.write_text(f'#!/bin/sh\ncd "$(mktemp -d {tmp_path}/own.XXXXXXXX)" && pwd >key &&\n'
                       f'exec {helenus.binary()} "$@"\n')
    program.chmod(0o755)
    cluster = make_cluster({'dc1': 2}, program=program)
    node, other = cluster.nodes
    assert os.readlink(f'/proc/{cluster.pid(node)}/cwd').startswith(str(tmp_path))
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    load(session, 'ks.t', 6)
    said = nodetool(node, 'backup', own + '/backups')
    assert 'shared' not in said and 'arning' not in said
    nodetool(node, 'restorebackup', '--into', 'ks.copy', own + '/backups', 'ks.t')
    assert digest(session, 'ks.copy') == digest(session, 'ks.t')
    assert len(list(tmp_path.glob('own.*/backups'))) == 1

    sealed = ('--key-file', own + '/key', str(tmp_path / 'shared'))
    assert f'other nodes did the work of {other}' in nodetool(node, 'backup', *sealed)
    nodetool(node, 'verifybackup', *sealed)
