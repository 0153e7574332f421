"""The backups and snapshots of earlier releases (directories/record_backups.py) are restored.
backups-v4 is from release 1c597a3c."""

import shutil

import pytest

import helenus
from test_old_directory import extracted
from test_snapshots import nodetool


@pytest.mark.parametrize('name', ['backups-v4', 'backups-7ad5839f', 'backups-77b1b329'])
def test_all_of_them_are_restored(make_node, tmp_path, name):
    old = extracted(helenus.HERE / f'directories/{name}.tar.gz', tmp_path)
    node = make_node('--shards', '2').start()
    query = node.connect().query
    continuous = '--key-file', str(old / 'key'), str(old / 'continuous')

    def keys(keyspace):
        return sorted(k[-1] for k, in query(f'SELECT k FROM {keyspace}.t').rows)

    def restored(into, *words):
        assert '"recorded"' in nodetool(node, 'restorebackup', '--into', into, *words, 'ks')
        return keys(into)
    assert 'can be restored' in nodetool(node, 'listbackups', *continuous)
    nodetool(node, 'verifybackup', *continuous)
    assert restored('newest', *continuous) == [1, 2, 3]
    assert restored('plain', str(old / 'plain')) == [1, 2, 3]
    assert restored('earlier', '--time', (old / 'time').read_text(), *continuous) == [1, 2]

    shutil.copytree(old / 'snapshot', node.directory / 'snapshots/whole')
    nodetool(node, 'restoresnapshot', '-t', 'whole')
    assert keys('ks') == [1, 2, 3]


def test_a_copy_without_the_logs_is_incomplete(make_node, tmp_path):
    old = extracted(helenus.HERE / 'directories/backups-v4.tar.gz', tmp_path)
    node, place = make_node().start(), ('--key-file', str(old / 'key'), str(old / 'continuous'))
    (logs,) = old.glob('continuous/archive/*/logs')
    shutil.rmtree(logs)
    assert 'all commit logs are missing' in nodetool(node, 'verifybackup', *place, status=2)
    assert 'the archive is incomplete' in nodetool(node, 'restorebackup', *place, status=2)
