"""Restores and imports after tombstones have been purged early."""

import time

import pytest

import clusters
from sstables import importing, write
from test_backup import begin_nodetool, load, nodetool
from test_backup_time import OFTEN, moment, rows, single, turn_on, wait_until  # noqa: F401

pytestmark = [pytest.mark.timeout(300), pytest.mark.slow]
CRAWL = 'backup_throughput=1KiB/s'


def purge_by_force(nodes, session):
    nodetool(nodes[0], 'forcecompact', 'ks', 'q', '1')


def purge_by_lower_grace(nodes, session):
    session.execute("ALTER TABLE ks.q WITH gc_grace_seconds = 0 AND "
                    "tombstone_gc = {'mode': 'timeout'}")
    wait_until(time.time() + 2)
    for node in nodes:
        nodetool(node, 'flush')
        nodetool(node, 'garbagecollect', 'ks', 'q')
    session.execute('ALTER TABLE ks.q WITH gc_grace_seconds = 864000')


@pytest.mark.parametrize('purge, cause', [(purge_by_force, 'forcecompact'),
                                          (purge_by_lower_grace, 'was lower')])
def test_a_copy_from_before_a_purge_warns(single, tmp_path, purge, cause):  # noqa: F811
    cluster, node, session = single()
    place, files = str(tmp_path / 'backups'), tmp_path / 'files'
    files.mkdir()
    write.write(files, 1, importing.one_row(1))
    session.execute('CREATE TABLE ks.q (k int, c int, v blob, PRIMARY KEY (k, c))')
    session.execute('UPDATE ks.q SET v = 0x00 WHERE k = 1 AND c IN (0, 1)')

    def save(tag):
        nodetool(node, 'snapshot', '-t', tag, 'ks')
        nodetool(node, 'backup', '-t', tag, place)

    def warnings(tag):
        said = (nodetool(node, 'restorebackup', '-t', tag, place),
                nodetool(node, 'restoresnapshot', '-t', tag),
                nodetool(node, 'import', '-cd', 'ks', 'q', str(files)))
        assert all(('reappear' in text) == (cause in text) for text in said)
        return ['reappear' in text for text in said]
    save('before')
    session.execute('DELETE FROM ks.q WHERE k = 1 AND c = 0')
    assert warnings('before') == [False, False, False]
    purge([node], session)
    save('after')
    assert warnings('after') == [False, False, True]
    assert warnings('before') == [True, True, True]

    # The table is created from a schema that has the record of the purge.
    session.execute('DROP TABLE ks.q')
    assert warnings('after') == warnings('before') == [False, False, False]
    save('again')
    schemas = {p.parent.name: p.read_bytes() for p in cluster.directory.rglob('snapshots/*/schema')}
    assert b'purged_' in schemas['after'] and b'purged_' not in schemas['again']


def test_a_purge_during_a_restore_warns(single, tmp_path):  # noqa: F811
    cluster, node, session = single(CRAWL)
    load(session, 'ks.q', 4)
    nodetool(node, 'setbackupthroughput', '0')
    nodetool(node, 'backup', str(tmp_path / 'backups'))
    cluster.stop(node)
    cluster.start(node)
    restore = begin_nodetool(node, 'restorebackup', str(tmp_path / 'backups'))
    clusters.eventually(lambda: 'writing rows' in nodetool(node, 'backupstatus'))
    purge_by_force([node], None)
    nodetool(node, 'setbackupthroughput', '0')
    assert 'reappeared, because nodetool forcecompact' in restore.communicate(timeout=60)[0]
