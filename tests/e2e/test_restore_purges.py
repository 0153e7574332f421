"""Restores and imports after tombstones have been purged early."""

import re
import time

import pytest

import clusters
from sstables import importing, write
from test_backup import begin_nodetool, load, nodetool, pieces
from test_backup_time import OFTEN, moment, rows, single, turn_on, wait_until  # noqa: F401

pytestmark = pytest.mark.timeout(300)
ALLOW = '--allow-reappearing-rows'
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


@pytest.mark.slow
@pytest.mark.parametrize('purge, cause', [(purge_by_force, 'forcecompact'),
                                          (purge_by_lower_grace, 'was lower')])
def test_a_copy_from_before_a_purge_is_refused(single, tmp_path, purge, cause):  # noqa: F811
    cluster, node, session = single()
    place, files = str(tmp_path / 'backups'), tmp_path / 'files'
    files.mkdir()
    write.write(files, 1, importing.one_row(1))
    session.execute('CREATE TABLE ks.q (k int, c int, v blob, PRIMARY KEY (k, c))')
    session.execute('UPDATE ks.q SET v = 0x00 WHERE k = 1 AND c IN (0, 1)')

    def save(tag):
        nodetool(node, 'snapshot', '-t', tag, 'ks')
        nodetool(node, 'backup', '-t', tag, place)

    def is_refused(*words):
        before = rows(session, 'ks.q', 'k, c')
        command = begin_nodetool(node, *words)
        said, _ = command.communicate(timeout=60)
        assert ('reappear' in said) == (cause in said) == (command.returncode != 0), said
        if command.returncode:
            assert 'new table' in said and rows(session, 'ks.q', 'k, c') == before
            assert 'may have reappeared' in nodetool(node, *words, ALLOW)
        return command.returncode != 0

    def refusals(tag):
        return [is_refused('restorebackup', '-t', tag, place),
                is_refused('restoresnapshot', '-t', tag),
                is_refused('import', '-cd', 'ks', 'q', str(files))]
    save('before')
    session.execute('DELETE FROM ks.q WHERE k = 1 AND c = 0')
    assert refusals('before') == [False, False, False]
    purge([node], session)
    save('after')
    assert refusals('after') == [False, False, True]
    assert refusals('before') == [True, True, True]

    # The table is created from a schema that has the record of the purge.
    session.execute('DROP TABLE ks.q')
    nodetool(node, 'restorebackup', '-t', 'after', place)
    assert refusals('after') == refusals('before') == [False, False, False]
    save('again')
    schemas = {p.parent.name: p.read_bytes() for p in cluster.directory.rglob('snapshots/*/schema')}
    record = re.compile(b'purged_(?!credit)')
    assert record.search(schemas['after']) and not record.search(schemas['again'])


@pytest.mark.slow
def test_a_purge_during_a_restore_fails_it(single, tmp_path):  # noqa: F811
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
    assert restore.returncode == 2


@pytest.mark.parametrize('cause', [pytest.param('forcecompact', marks=pytest.mark.slow),
                                   'immediate'])
def test_a_purge_between_two_attempts_is_refused(single, tmp_path, cause):  # noqa: F811
    cluster, node, session = single(CRAWL)
    load(session, 'ks.q', 4)
    count = len(rows(session, 'ks.q', 'k'))
    if cause == 'immediate':
        session.execute("ALTER TABLE ks.q WITH tombstone_gc = {'mode': 'immediate'}")
    nodetool(node, 'setbackupthroughput', '0')
    nodetool(node, 'backup', str(tmp_path / 'backups'))
    session.execute('DROP TABLE ks.q')
    cluster.stop(node)
    cluster.start(node)
    words = 'restorebackup', str(tmp_path / 'backups')
    restore = begin_nodetool(node, *words)
    clusters.eventually(lambda: 'writing rows' in nodetool(node, 'backupstatus'))
    cluster.stop(node)
    restore.communicate(timeout=60)
    cluster.start(node)
    nodetool(node, 'setbackupthroughput', '0')
    cluster.session(node).execute('DELETE FROM ks.q WHERE k = 1')
    if cause == 'forcecompact':
        purge_by_force([node], None)
    assert re.search(f'could reappear, because .*{cause}', nodetool(node, *words, status=1))
    if cause == 'forcecompact':
        assert 'may have reappeared' in nodetool(node, *words, ALLOW)
    else:
        cluster.session(node).execute('TRUNCATE ks.q')
        assert 'reappear' not in nodetool(node, *words)
        assert len(rows(cluster.session(node), 'ks.q', 'k')) == count


@pytest.mark.slow
def test_only_the_first_rows_of_a_table_need_no_option(make_cluster, tmp_path):
    """With tombstone_gc immediate, any copy is too old."""
    cluster = make_cluster({'dc1': 2})
    place, files = str(tmp_path / 'backups'), tmp_path / 'files'
    files.mkdir()
    write.write(files, 1, importing.one_row(1))
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=1)
    create = ('CREATE TABLE ks.q (k int, c int, v blob, PRIMARY KEY (k, c)) '
              "WITH tombstone_gc = {'mode': 'immediate'}")
    session.execute(create)
    session.execute('INSERT INTO ks.q (k, c) VALUES (1, 0)')
    nodetool(cluster.nodes[0], 'backup', place)
    for words in ('restorebackup', place), ('import', '-cd', 'ks', 'q', str(files)):
        session.execute('DROP TABLE ks.q')
        session.execute(create)
        assert 'reappear' not in nodetool(cluster.nodes[0], *words)
        session.execute('TRUNCATE ks.q')
        assert 'reappear' not in nodetool(cluster.nodes[1], *words)
        session.execute('DELETE FROM ks.q WHERE k = 1')
        for node in cluster.nodes:  # one of them has never held a row
            nodetool(node, 'flush')
            nodetool(node, 'garbagecollect', 'ks', 'q')
        for node in cluster.nodes:
            assert ALLOW in nodetool(node, *words, status=1)
        assert rows(session, 'ks.q', 'k') == []


@pytest.mark.slow
def test_a_drop_is_undone_without_an_option(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'auto_repair.enabled=false')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.q (k int PRIMARY KEY) WITH gc_grace_seconds = 0')
    session.execute(clusters.statement('INSERT INTO ks.q (k) VALUES (1)', 'ALL'))
    session.execute('DROP TABLE ks.q')
    tag = re.search(r'^dropped-\S+', nodetool(cluster.nodes[0], 'listsnapshots'), re.M)[0]
    assert '2 rows' in nodetool(cluster.nodes[0], 'restoresnapshot', '-t', tag)


@pytest.mark.slow
def test_masked_values_need_a_masked_column(single, tmp_path):  # noqa: F811
    _, node, session = single('dynamic_data_masking_enabled=true')
    place, files = str(tmp_path / 'backups'), tmp_path / 'files'
    files.mkdir()
    write.write(files, 1, importing.one_row(1))
    create = 'CREATE TABLE ks.q (\n k int,\n c int,\n v blob{},\n PRIMARY KEY (k, c)\n)'
    masked = create.format(' MASKED WITH system.mask_default()')
    (files / 'schema.cql').write_text(f"{masked} WITH comment = ';';\n")
    session.execute(masked)
    session.execute('UPDATE ks.q SET v = 0x00 WHERE k = 1 AND c = 0')
    nodetool(node, 'snapshot', '-t', 's', 'ks')
    nodetool(node, 'backup', place)
    for words in (('restorebackup', place), ('restoresnapshot', '-t', 's'),
                  ('import', '-cd', 'ks', 'q', str(files))):
        session.execute('DROP TABLE ks.q')
        session.execute(create.format(''))
        assert 'v of ks.q has no mask' in nodetool(node, *words, status=1)
        assert rows(session, 'ks.q', 'k') == []
        nodetool(node, *words, '--allow-unmasked-values')
        assert rows(session, 'ks.q', 'k') == [(1,)]
        session.execute('ALTER TABLE ks.q ALTER v MASKED WITH DEFAULT')
        nodetool(node, *words)


@pytest.mark.slow
@pytest.mark.parametrize('purge', [purge_by_force, purge_by_lower_grace])
def test_a_late_hint_in_the_log_stays_deleted(make_cluster, tmp_path, purge):
    cluster = make_cluster({'dc1': 2}, OFTEN, 'auto_repair.enabled=false')
    (node, other), place = cluster.nodes, tmp_path / 'backups'
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.q (k int, c int, v text, PRIMARY KEY (k, c)) '
                    "WITH tombstone_gc = {'propagation_delay_in_seconds': 1}")
    nodetool(node, 'pausehandoff')
    cluster.stop(other)
    session.execute("UPDATE ks.q SET v = 'hinted' WHERE k = 1 AND c IN (0, 1)")
    cluster.start(other)
    cluster.sees(node, 'ks.q')
    session.execute(clusters.statement('DELETE FROM ks.q WHERE k = 1 AND c = 0', 'ALL'))
    turn_on(node, str(place))
    nodetool(node, 'resumehandoff')
    clusters.eventually(lambda: 'does not have' in nodetool(node, 'listpendinghints'), 60,
                        'the delivery of the hint', 0.2)
    session.execute(clusters.statement('INSERT INTO ks.q (k, c) VALUES (1, 2)', 'ALL'))
    before = moment()
    purge(cluster.nodes, session)
    turn_on(node, str(place))
    for copy, when in ('ks.early', before), ('ks.late', moment()):
        nodetool(node, 'restorebackup', '--time', when, '--into', copy, str(place), 'ks.q')
        assert rows(session, copy, 'c') == [(1,), (2,)]


@pytest.mark.slow
def test_a_forced_purge_overlaps_a_base(single, tmp_path):  # noqa: F811
    """The base reads the first partitions before the writes, and the last after the purge."""
    _, node, session = single(CRAWL)
    place = tmp_path / 'backups'
    load(session, 'ks.q', 6)
    updated, deleted, emptied, *_, last = (k for k, in session.execute('SELECT k FROM ks.q'))
    session.execute(f'DELETE FROM ks.q WHERE k = {last}')
    base = begin_nodetool(node, 'backup', '--continuous', str(place))
    clusters.eventually(lambda: pieces(place))
    session.execute(f'INSERT INTO ks.q (k) VALUES ({last}) USING TIMESTAMP 1')
    session.execute(f'UPDATE ks.q SET v = 0x01 WHERE k = {updated}')
    session.execute(f'DELETE FROM ks.q WHERE k = {deleted}')
    session.execute(f'DELETE v FROM ks.q WHERE k = {emptied}')
    nodetool(node, 'forcecompact', 'ks', 'q', *map(str, (updated, deleted, emptied, last)))
    assert base.poll() is None
    nodetool(node, 'setbackupthroughput', '0')
    said, _ = base.communicate(timeout=60)
    assert base.returncode == 0, said
    wait_until(time.time() + 1)
    nodetool(node, 'restorebackup', '--time', moment(), '--into', 'ks.copy', str(place), 'ks.q')
    assert rows(session, 'ks.copy', 'k, writetime(v)') == rows(session, 'ks.q', 'k, writetime(v)')


@pytest.mark.slow
def test_rows_that_were_restored_just_before_a_base_warn(single, tmp_path):  # noqa: F811
    _, node, session = single()
    place = str(tmp_path / 'backups')
    session.execute('INSERT INTO ks.t (k) VALUES (1) USING TIMESTAMP 1')
    nodetool(node, 'snapshot', '-t', 'old', 'ks')
    turn_on(node, '-t', 'first', place)
    nodetool(node, 'restoresnapshot', '-t', 'old')
    turn_on(node, place)
    words = '--time', moment(), place, 'ks'
    assert 'name an earlier base' in nodetool(node, 'restorebackup', '--into', 'a', *words,
                                              status=2)
    assert 'reappear' not in nodetool(node, 'restorebackup', '--into', 'b', '-t', 'first', *words)
    assert rows(session, 'a.t', 'k') == rows(session, 'b.t', 'k') == [(1,)]
