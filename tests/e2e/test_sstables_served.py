"""An import gives the rows that Cassandra would serve from the same files, or it fails and names
what is wrong. The backups are real ones of Medusa's (sstables/record_medusa.py)."""

import json
import os
import pathlib
import random
import re
import shutil
import time
import types

import pytest
from cassandra import metadata

from sstables import write
from sstables.importing import (ONE, compare, migrate, nodetool, numbers, one_row, plain_table,
                                unpack)
from sstables.write import log_record

pytestmark = pytest.mark.sanitized

LOG = 'nb_txn_compaction_5bb35e60-0106-11f2-85d4-0b85ffe016d0.log'
# Directories whose ids are time UUIDs. By their text the newer one would be the first.
OLD, NEW = 't-ffffffff010611f285d40b85ffe016d0', 't-00000000010711f285d40b85ffe016d0'


@pytest.fixture
def node(make_node, tmp_path, monkeypatch):
    monkeypatch.setenv('XDG_STATE_HOME', str(tmp_path / 'state'))
    return make_node().start()


@pytest.fixture
def recorded(tmp_path):
    return unpack('medusa.tar.xz', tmp_path / 'recorded')


def take_keys(c):
    """Returns the keys in ks.t, and empties it."""
    keys = sorted(numbers(c, 'SELECT k FROM ks.t'))
    c.query('TRUNCATE ks.t')
    return keys


def sstable(directory, k):
    """Has the one row k."""
    return write.write(directory, k, one_row(k))


def remove(data):
    for path in data.parent.glob(data.name.replace('Data.db', '*')):
        path.unlink()


# --- Transaction logs ----------------------------------------------------------------------------

def compaction(root):
    """1 and 2 are compacted into 3, in two data directories; 10 is not part of it."""
    first, second = root / 'a/ks' / NEW, root / 'b/ks' / NEW
    files = {k: sstable(second if k == 2 else first, k) for k in (1, 2, 3, 10)}
    begun = (log_record('ADD', files[3]) + log_record('REMOVE', files[1])
             + log_record('REMOVE', files[2]))
    return first, second, files, begun


COMMIT = log_record('COMMIT')
# Of each case: the two copies of the log, from its first three records; an SSTable that is gone;
# and the keys that are imported, or the error.
LOGS = {
    'committed': (lambda x: (x + COMMIT, x + COMMIT), None, [3, 10]),
    'partly deleted': (lambda x: (x + COMMIT, x + COMMIT), 2, [3, 10]),
    'committed in one copy': (lambda x: (x, x + COMMIT), None, [3, 10]),
    'torn in one copy': (lambda x: (x + COMMIT, x + COMMIT[:9]), None, [3, 10]),
    'lower case, CR LF': (lambda x: (x.replace('ADD', 'add').replace('\n', '\r\n') + COMMIT,) * 2,
                          None, [3, 10]),
    'unfinished': (lambda x: (x, x), None, [1, 2, 10]),
    'aborted': (lambda x: (x + log_record('ABORT'),) * 2, None, [1, 2, 10]),
    'torn': (lambda x: (x + COMMIT[:-4], x), None, [1, 2, 10]),
    'last checksum': (lambda x: (x + 'COMMIT:[,0,0][1]\n', x), None, [1, 2, 10]),
    'empty': (lambda x: ('', ''), 3, [1, 2, 10]),
    'torn, input gone': (lambda x: (x + COMMIT[:-4], x), 2, 'files of nb-2-big- are missing'),
    'checksum': (lambda x: (x.replace('nb-1-', 'nb-7-') + COMMIT,) * 2, None,
                 'line 2 is malformed or fails its checksum'),
    'after the end': (lambda x: (COMMIT + x,) * 2, None, 'line 1 ends the transaction'),
    'copies differ': (lambda x: (x + COMMIT, x + log_record('ABORT')), None,
                      'differs from its copy')}


@pytest.mark.parametrize('program', ['helenus-migrate', 'nodetool'])
def test_transaction_logs(node, tmp_path, program):
    c = plain_table(node)
    for name, (copies, gone, wanted) in LOGS.items():
        first, second, files, begun = compaction(tmp_path / name)
        for directory, text in zip((first, second), copies(begun), strict=True):
            (directory / LOG).write_bytes(text.encode())
        if gone:
            remove(files[gone])
        before, fails = sorted((tmp_path / name).rglob('*')), isinstance(wanted, str)
        said = (nodetool(node, 'import', '-cd', 'ks', 't', first, second, status=fails)
                if program == 'nodetool' else migrate(node, tmp_path / name, status=fails))
        assert take_keys(c) == ([] if fails else wanted), name
        assert sorted((tmp_path / name).rglob('*')) == before
        if fails:
            assert wanted in said and LOG in said
        else:
            assert all((f'{path}: skipped' in said) == (k not in [*wanted, gone])
                       for k, path in files.items()), said


def test_log_of_a_real_compaction(node, recorded):
    c = node.connect()
    c.query(f'CREATE KEYSPACE shop WITH replication = {ONE}')
    c.query('CREATE TABLE shop.logged (k int PRIMARY KEY, v text)')
    assert 'nb-1-big-Data.db: skipped: obsolete' in migrate(node, recorded / 'compacting')
    compare(c, recorded, r'shop\.logged')


def test_files_restored_beside_an_old_log(node, tmp_path):
    c = plain_table(node)
    first, _, files, begun = compaction(tmp_path)
    (first / LOG).write_text(begun + COMMIT)
    os.utime(files[1], (0, files[1].stat().st_mtime + 5))
    migrate(node, first)  # as after a copy that does not keep times
    assert take_keys(c) == [3, 10]
    remove(files[3])
    assert 'is newer than the log says' in migrate(node, first, status=1)


def own_directory(node):
    return pathlib.Path(nodetool(node, 'refresh', 'ks', 't').split(' in ')[1].strip())


def test_refresh_removes_leftovers(node):
    """A half-written file is not called damaged, and the log does not disown later files."""
    c = plain_table(node)
    place = own_directory(node)
    sstable(place, 1)
    (half := place / 'nb-3-big-Data.db').write_bytes(one_row(3)[:9])
    (place / LOG).write_text(log_record('ADD', half))
    assert f'{half}: skipped: unfinished' in nodetool(node, 'refresh', 'ks', 't')
    assert take_keys(c) == [1] and not list(place.glob('nb*'))


def test_import_keeps_to_backup_throughput(make_node, tmp_path):
    node = make_node('--backup-throughput', '80B/s').start()
    c, place = plain_table(node), tmp_path / 'data/ks' / NEW
    for k in (1, 2):
        sstable(place, k)
    began = time.monotonic()
    nodetool(node, 'import', 'ks', 't', place)
    assert time.monotonic() - began >= 1  # the second file waits for the first one's row
    assert take_keys(c) == [1, 2]


# --- Directories ---------------------------------------------------------------------------------

def test_what_cassandra_ignores_in_a_directory(node, tmp_path):
    c, place = plain_table(node), tmp_path / 'data/ks' / NEW
    for k, folder in enumerate(('.', 'tmp', '.by_v', 'snapshots/one', 'backups')):
        sstable(place / folder, k)
    (place / 'nb-5-big-Data.db.tmp').touch()
    migrate(node, tmp_path / 'data', '--tag', 'live')
    assert take_keys(c) == [0]
    nodetool(node, 'import', '-cd', 'ks', 't', place)
    assert take_keys(c) == [0]


def test_nothing_is_skipped_with_status_0(node, tmp_path):
    c = plain_table(node)
    for i, (damage, text) in enumerate((
            (lambda d: sstable(d, 5).rename(d / 'nb-5-big-Data.db.gz'), 'nb-5-big-Data.db: it is'),
            (lambda d: (d / 'manifest.json').write_text('{"files": ["nb-9-big-Data.db"]}'),
             'nb-9-big-Data.db'),
            (lambda d: (d / 'manifest.json').write_text('{"files'), 'not valid JSON'),
            (lambda d: (d / 'schema.cql').symlink_to('nowhere'), 'schema.cql'))):
        good, bad = (tmp_path / f'{i}/{name}/ks/{NEW}/snapshots/one' for name in 'ab')
        sstable(good, 1)
        bad.mkdir(parents=True)
        damage(bad)
        assert text in migrate(node, tmp_path / str(i), status=1) and take_keys(c) == [1]
        data = sstable(bad, 2)
        assert text in nodetool(node, 'import', 'ks', 't', bad, status=1)
        assert data.exists() and take_keys(c) == []
    assert 'subdirectories are not' in nodetool(node, 'import', 'ks', 't', good.parent, status=1)
    # The same name on another node is another file.
    (good / 'schema.cql').touch()
    (bad / 'manifest.json').write_text('{"files": ["nb-1-big-Data.db"]}')
    assert 'nb-1-big-Data.db is listed' in nodetool(node, 'import', 'ks', 't', good, bad, status=1)
    for manifest, status in ('{"files": []}', 0), ('[]', 1):
        (tmp_path / 'manifest.json').write_text(manifest)
        nodetool(node, 'import', 'ks', 't', tmp_path, status=status)
    c.query('INSERT INTO ks.t (k, c) VALUES (1, 1)')
    nodetool(node, 'snapshot', '-t', 'own', 'ks')
    nodetool(node, 'import', 'ks', 't', own_directory(node) / 'snapshots/own', status=1)
    (good.parents[2] / 'unmounted').symlink_to('nowhere')
    assert 'unmounted: it is a broken link' in migrate(node, good.parents[2], status=1)


def test_a_schema_file_that_was_edited(node, tmp_path):
    c, place = plain_table(node), sstable(tmp_path / 'ks/t', 1).parent
    create = 'CREATE TABLE ks.{} (k int, c int, v blob, PRIMARY KEY (k, c))'
    text = f'{create.format("t")};\r\n  alter table ks.t drop v using timestamp {2 ** 60};\r\n'
    (place / 'schema.cql').write_text(text, encoding='utf-16')
    assert 'is not UTF-8' in nodetool(node, 'import', 'ks', 't', place, status=1)
    migrate(node, place)
    (place / 'schema.cql').write_text(text, encoding='utf-8-sig')
    nodetool(node, 'import', '-cd', 'ks', 't', place)
    assert c.query('SELECT v FROM ks.t').rows == [[None]]
    (place / 'schema.cql').write_text(
        f'/*\r\nWarning: Table ks.u omitted\r\n{create.format("u")} WITH COMPACT STORAGE;\r\n*/')
    migrate(node, place)
    assert c.query('SELECT v FROM ks.u').rows == [[b'v']]


def test_dropped_and_recreated_tables(node, tmp_path):
    c, keyspace = plain_table(node), tmp_path / 'data/ks'
    (keyspace / OLD).mkdir(parents=True)
    newer = sstable(keyspace / NEW, 2)
    migrate(node, keyspace)
    assert take_keys(c) == [2]
    sstable(keyspace / OLD, 1)
    remove(newer)
    assert f'{OLD} may belong to a dropped table' in migrate(node, keyspace, status=1)
    sstable(keyspace / NEW, 2)
    assert f'{OLD} may belong to a dropped table' in migrate(node, keyspace, status=1)
    assert take_keys(c) == []
    migrate(node, keyspace / OLD)  # the user's choice
    assert take_keys(c) == [1]

    (keyspace / OLD / 'snapshots/dropped-1700000000000-t').mkdir(parents=True)
    (keyspace / NEW / 'snapshots/truncated-1700000000001-t').mkdir(parents=True)
    for k, table in enumerate((OLD, NEW), 3):
        sstable(keyspace / table / 'backups', k)
        sstable(keyspace / table / 'snapshots/move', k + 2)
    assert 'could reappear' in migrate(node, keyspace, '--tag', 'live,backups', status=1)
    said = migrate(node, keyspace, '--tag', 'live,backups', '--allow-reappearing-rows')
    assert f'{OLD}: skipped: its table was dropped' in said and 'the table was truncated' in said
    assert take_keys(c) == [2, 4]
    assert f'has both {NEW} and {OLD}' in migrate(node, keyspace, '--tag', 'move', status=1)
    shutil.rmtree(keyspace / NEW)
    assert 'has the snapshot of a DROP' in migrate(node, keyspace, '--tag', 'live', status=1)
    assert 'a table that was dropped' in migrate(node, keyspace, '--tag', 'move', status=1)
    migrate(node, keyspace, '--tag', 'move', '--allow-reappearing-rows')
    assert take_keys(c) == [5]


def test_automatic_snapshots_must_be_asked_for(node, tmp_path):
    c, tag = plain_table(node), 'truncated-1700000000000-t'
    data = sstable(tmp_path / 'data/ks' / NEW / 'snapshots' / tag, 1)
    assert f'specify --tag {tag}' in migrate(node, tmp_path / 'data', status=1)
    for words in (tmp_path / 'data', '--tag', tag), (data.parent,):
        migrate(node, *words)
        assert take_keys(c) == [1]


def test_refresh_among_directories_of_other_ids(node):
    c = plain_table(node)
    keyspace = own_directory(node).parent
    for k, table in enumerate((OLD, NEW)):
        sstable(keyspace / table, k)
    assert 'may belong to a dropped table' in nodetool(node, 'refresh', 'ks', 't', status=1)
    (keyspace / OLD / 'snapshots/dropped-1700000000000-t').mkdir(parents=True)
    assert f'{OLD}: skipped' in nodetool(node, 'refresh', 'ks', 't')
    assert take_keys(c) == [1]


# --- Medusa --------------------------------------------------------------------------------------

@pytest.mark.parametrize('words', [('bucket', '--tag', 'monday'), ('bucket', '--tag', 'tuesday'),
                                   ('download',)])
def test_real_backups(node, recorded, words):
    """The first node still has rows that were deleted after it had given up their ranges."""
    words = recorded / words[0], *words[1:], '--replication', ONE
    assert 'does not record column masks' in migrate(node, *words, status=1)
    said = migrate(node, *words, '--allow-unmasked-values')
    assert re.search(r'127\.0\.0\.1/.*/orders-.*: skipped \d+ partitions of token ranges', said)
    compare(node.connect(), recorded, r'shop\.orders')


@pytest.mark.parametrize('words, first, second, meta', [
    (('bucket', '--tag', 'monday'), '127.0.0.1/data', '127.0.0.2', '127.0.0.1/monday/meta'),
    (('download',), '127.0.0.1', '127.0.0.2', '127.0.0.1')])
def test_incomplete_backups(node, recorded, words, first, second, meta):
    root = recorded / words[0]

    def without(path, instead=None, status=1):
        away = path.rename(recorded / 'away')
        if instead:
            path.write_text(instead)
        said = migrate(node, root, *words[1:], '--replication', ONE, '--allow-unmasked-values',
                       '--allow-reappearing-rows', status=status)
        away.rename(path)
        return said
    [orders] = (root / first).glob('shop/orders-*')
    for path in next(orders.glob('*-Data.db')), next(orders.glob('*-Index.db')), orders:
        assert f'{path}: it is missing' in without(path)
    assert 'lacks 1 of the 2 nodes of datacenter datacenter1 (not found: 127.0.0.2)' in without(
        root / second)
    assert 'the backup is not complete' in without(root / meta / 'manifest.json')
    assert 'not a list of tables' in without(root / meta / 'manifest.json', '{}')
    tokenmap = root / meta / 'tokenmap.json'
    assert 'does not list the nodes' in without(tokenmap, '{"a": {"tokens": ["x"]}}')
    assert 'not backups of the same ring' in without(tokenmap, tokenmap.read_text().replace(
        '{"127', '{"c": {"tokens": [1], "dc": "datacenter1", "rack": "r"}, "127'))


def download(directory, name, tokenmap, replication, data):
    """What `medusa download` makes of one node's backup of ks.t."""
    write.write(directory / 'ks' / NEW, 1, data)
    (directory / 'tokenmap.json').write_text(json.dumps(tokenmap))
    (directory / 'manifest.json').write_text(json.dumps([{
        'keyspace': 'ks', 'columnfamily': NEW,
        'objects': [{'path': f'prefix/{name}/monday/data/ks/{NEW}/nb-1-big-Data.db'}]}]))
    (directory / 'schema.cql').write_text(
        f'CREATE KEYSPACE ks WITH replication = {replication};\n'
        'CREATE TABLE ks.t (k int, c int, v blob, PRIMARY KEY (k, c));\n'
        f'CREATE KEYSPACE system_auth WITH replication = {ONE};\n'
        'CREATE TABLE system_auth.roles (role text PRIMARY KEY);\n')
    return directory


class Host(types.SimpleNamespace):
    __hash__ = object.__hash__


@pytest.mark.parametrize('strategy', ['SimpleStrategy', 'NetworkTopologyStrategy'])
def test_ranges_are_those_that_the_driver_computes(node, tmp_path, strategy):
    c, r, keys = plain_table(node), random.Random(strategy), range(200)
    for turn, (replicas, racks) in enumerate(((1, 'ab'), (2, 'aabbc'), (3, 'aaaab'), (3, 'abbbb'),
                                              (3, 'abcabc'), (4, 'aabbcc'), (3, 'aa'))):
        hosts = [Host(name=f'n{i}', rack=rack, datacenter='dc') for i, rack in enumerate(racks)]
        owners = {r.getrandbits(64) - 2 ** 63: host for host in hosts for _ in range(4)}
        options = {'replication_factor' if strategy == 'SimpleStrategy' else 'dc': str(replicas)}
        ring = sorted(owners)
        placed = getattr(metadata, strategy)(options).make_token_replica_map(owners, ring)
        tokenmap = {host.name: {'tokens': [t for t in ring if owners[t] is host], 'rack': host.rack,
                                'dc': 'dc'} for host in hosts}
        directory = download(tmp_path / str(turn), 'n0', tokenmap, {'class': strategy, **options},
                             b''.join(map(one_row, keys)))
        assert 'the backup is incomplete' in migrate(node, directory, status=1)
        tokens = [metadata.Murmur3Token.hash_fn(k.to_bytes(4, 'big')) for k in keys]
        ends = [next((t for t in ring if t >= token), ring[0]) for token in tokens]
        assert take_keys(c) == [k for k in keys if hosts[0] in placed[ends[k]]]


def test_a_skipped_partition_of_many_pieces(node, tmp_path):
    c = plain_table(node)
    tokenmap = {name: {'tokens': [metadata.Murmur3Token.hash_fn(k.to_bytes(4, 'big'))],
                       'rack': 'r', 'dc': 'dc'} for k, name in enumerate(('n0', 'n1'))}
    for name in tokenmap:
        rows = b''.join(write.row(i, name.encode() * 500) for i in range(600))
        download(tmp_path / 'all' / name, name, tokenmap, ONE,
                 b''.join(write.partition(k) + rows + write.END for k in (1, 0)))
    said = migrate(node, tmp_path / 'all')
    assert said.count('skipped 1 partitions') == 2 and '\n1200 rows' in said
    for k in 0, 1:
        assert c.query(f'SELECT v FROM ks.t WHERE k = {k}').rows == [[b'n%d' % k * 500]] * 600


def test_what_a_backup_does_not_tell(node, tmp_path):
    c = plain_table(node)
    tokenmap = {'n0': {'tokens': [0], 'rack': 'r', 'dc': 'dc'}}
    elsewhere = {'class': 'NetworkTopologyStrategy', 'other': '3'}
    said = migrate(node, download(tmp_path / 'a', 'n0', tokenmap, elsewhere, one_row(1)), status=1)
    assert 'keyspace ks has its replicas in other datacenters' in said and take_keys(c) == []
    said = migrate(node, download(tmp_path / 'b', 'alias', tokenmap, ONE, one_row(1)), status=1)
    assert 'does not list its node' in said and take_keys(c) == []
    migrate(node, tmp_path / 'b', '--allow-reappearing-rows')
    assert take_keys(c) == [1]
    (tmp_path / 'a/tokenmap.json').unlink()
    assert 'tokenmap.json: it is missing' in migrate(node, tmp_path / 'a', status=1)
    assert take_keys(c) == [1]


def test_a_table_that_differs_from_the_schema_file(node, tmp_path):
    c, tokenmap = plain_table(node), {'n0': {'tokens': [0], 'rack': 'r', 'dc': 'dc'}}
    backup = download(tmp_path / 'a', 'n0', tokenmap, ONE, one_row(1))
    for rest, text, keys in (('v blob, PRIMARY KEY (c, k)', 'k has another position at TO', []),
                             ('PRIMARY KEY (k, c)', 'TO has no column v', [1])):
        c.query('DROP TABLE ks.t')
        c.query(f'CREATE TABLE ks.t (k int, c int, {rest})')
        assert text in migrate(node, backup, status=1) and take_keys(c) == []
        migrate(node, backup, '--leave-out', status=0 if keys else 1)
        assert take_keys(c) == keys
