"""Cassandra's files come in, by helenus-migrate --sstables, nodetool import and refresh. What the
real Cassandra read from them (sstables/record.py) is what Helenus holds, byte for byte, with write
times and TTLs."""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

import pytest

import clusters
import helenus
from sstables import write
from sstables.importing import (ONE, compare, migrate, nodetool, numbers, one_row, plain_table, run,
                                unpack)

import cqlwire  # isort: skip (helenus.py finds it)

IMPORT = 0x49
VIEWS = ('--materialized-views-enabled', 'true')


@pytest.fixture
def files(tmp_path):
    """<version>/<keyspace>/<table>-<id>/snapshots/one: three nodes' data directories."""
    return unpack('cassandra.tar.xz', tmp_path / 'files')


@pytest.fixture
def node(make_node):
    return make_node(*VIEWS).start()


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv('XDG_STATE_HOME', str(tmp_path / 'state'))


def snapshot(files, version, table):
    [found] = files.glob(f'{version}/*/{table}-*/snapshots/one')
    return found


@pytest.mark.slow
def test_snapshots_of_three_nodes(node, files):
    assert 'do not record its replication' in migrate(node, files, '--schema-only', status=1)
    migrate(node, files, '--schema-only', '--replication', ONE)
    assert not node.connect().query('SELECT * FROM counted.n').rows
    # The three nodes were clusters of their own.
    assert '--allow-reappearing-rows' in migrate(node, files, status=1)
    said = migrate(node, files, '--allow-reappearing-rows')
    assert re.fullmatch(r'the files of counted.n come from tables with different ids .*\n'
                        r'\d+ rows in .* s; (\d+) of \1 SSTables are at TO\n', said)
    node.kill()
    node.start()
    migrate(node, files, 'counted', 'oa', '--allow-reappearing-rows')  # this changes nothing
    compare(node.connect(), files, '.*')


@pytest.mark.slow
def test_rows_reach_all_replicas(make_cluster, files):
    cluster = make_cluster({'dc1': 3}, 'materialized_views_enabled=true')
    first, last = cluster.nodes[0], cluster.nodes[-1]
    three = "{'class': 'NetworkTopologyStrategy', 'dc1': 3}"
    late = snapshot(files, 'da', 'n').rename(files.with_name('late'))
    run('helenus-migrate', '--sstables', files, f'{first}:{cluster.port}', '--replication', three,
        'oa', 'counted', '--allow-reappearing-rows')
    run('nodetool', '-h', first, 'import', 'counted', 'n', late)
    cluster.kill(*cluster.nodes[:-1])
    connection = cluster.wire(last)
    clusters.eventually(lambda: run('nodetool', '-h', last, 'status').count('\nDN') == 2)
    compare(connection, files, r'(oa|counted)\..*')


@pytest.mark.sanitized
def test_nodetool_import_and_refresh(node, files):
    """Into tables that the user has made, and that know nothing of dropped columns."""
    c = node.connect()
    for keyspace in 'da', 'counted':
        c.query(f'CREATE KEYSPACE {keyspace} WITH replication = {ONE}')
    c.query('CREATE TABLE da.dropped (k int PRIMARY KEY, a int, z int, again text)')
    c.query('CREATE TABLE counted.n (k int, c int, s counter static, a counter, b counter, '
            'PRIMARY KEY (k, c))')
    dropped = snapshot(files, 'da', 'dropped')
    said = nodetool(node, 'import', '-cd', '-e', '-c', '-t', '-l', '-r', 'da', 'dropped', dropped)
    assert said.endswith('Imported 2 of 2 SSTables into da.dropped: 3 rows\n')
    compare(c, files, r'da\.dropped')
    assert len(list(dropped.glob('*-Data.db'))) == 2

    older = [snapshot(files, version, 'n') for version in ('nb', 'oa')]
    nodetool(node, 'import', '-q', 'counted', 'n', *older)
    assert {p.name for d in older for p in d.iterdir()} == {'schema.cql'}
    said = nodetool(node, 'refresh', 'counted', 'n')
    place = pathlib.Path(re.fullmatch(r'No new SSTables were found for \S+ in (.*)\n', said)[1])
    shutil.copytree(snapshot(files, 'da', 'n'), place)
    nodetool(node, 'refresh', 'counted', 'n')
    assert not list(place.glob('*.db'))
    compare(c, files, r'counted\.n')
    # It goes on counting from there.
    [before] = numbers(c, 'SELECT a FROM counted.n WHERE k = 0 AND c = 2')
    c.query('UPDATE counted.n SET a = a + 5 WHERE k = 0 AND c = 2')
    assert numbers(c, 'SELECT a FROM counted.n WHERE k = 0 AND c = 2') == [before + 5]

    for words, text in ((('da', 'none', dropped), 'Unknown keyspace/cf pair (da.none)'),
                        (('da', 'dropped', 'here'), 'here is not an absolute path'),
                        (('da', 'dropped', dropped / 'none'), 'No such file or directory'),
                        (('system', 'local', dropped), "is a system table"),
                        (('-ri', 'da', 'dropped', dropped), 'index files are not read')):
        assert text in nodetool(node, 'import', *words, status=1)


def test_files_that_do_not_fit_the_table(node, tmp_path):
    c = plain_table(node)
    path = write.write(tmp_path / 'ks/t', 1, write.partition(1) + write.row(0, b'\xff') + write.END)
    for i, (columns, text) in enumerate((
            ('k text, c int, v blob, PRIMARY KEY (k, c))', 'another partition key'),
            ('k int PRIMARY KEY, v blob)', 'other clustering columns'),
            ('k int, c int, v blob, PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC)',
             'another order'),
            ('k int, c int, v text, PRIMARY KEY (k, c))', 'column v is blob, and that of the'),
            ('k int, c int, v blob static, PRIMARY KEY (k, c))', 'column v is a regular one'),
            ('k int, c int, PRIMARY KEY (k, c))', 'has the column v, which ks.t5 does not have'))):
        c.query(f'CREATE TABLE ks.t{i} ({columns}')
        said = nodetool(node, 'import', 'ks', f't{i}', path.parent, status=1)
        assert f'{path}: ' in said and text in said and path.exists()
    path.parent.rename(tmp_path / 'ks/t5')
    assert 'the table has no such column: v' in migrate(node, tmp_path / 'ks', '--leave-out')
    assert numbers(c, 'SELECT k FROM ks.t5') == [1]


def test_deletions_wait_for_what_they_delete(node, files):
    """Also where they could be purged at once, and the older file comes later."""
    older = files / 'older/nb/purged'
    older.mkdir(parents=True)
    newer = snapshot(files, 'nb', 'purged')
    (newer / 'manifest.json').unlink()
    for path in newer.glob('nb-1-*'):
        path.rename(older / path.name)
    migrate(node, newer, '--replication', ONE)
    time.sleep(1.01 - time.time() % 1)  # what was deleted in this second may not go yet
    nodetool(node, 'flush')
    nodetool(node, 'garbagecollect')
    migrate(node, older, '--allow-reappearing-rows')
    compare(node.connect(), files, r'nb\.purged')


def test_migrate_refuses_to_undo_deletions_and_masks(make_node, tmp_path):
    node = make_node('--dynamic-data-masking-enabled', 'true').start()
    c = plain_table(node)
    path = write.write(tmp_path / 'ks/t', 1, one_row(1))
    c.query("ALTER TABLE ks.t WITH tombstone_gc = {'mode': 'immediate'}")
    migrate(node, tmp_path / 'ks')
    c.query('DELETE FROM ks.t WHERE k = 1')
    nodetool(node, 'flush')
    said = migrate(node, tmp_path / 'ks', status=1)
    assert 'deleted from ks.t since the SSTable was made could reappear' in said
    (path.parent / 'schema.cql').write_text(
        'CREATE TABLE IF NOT EXISTS ks.t (k int, c int, v blob MASKED WITH DEFAULT, '
        'PRIMARY KEY (k, c));\n')
    allow = '--allow-reappearing-rows'
    assert 'v has a mask in the source' in migrate(node, tmp_path / 'ks', allow, status=1)
    assert numbers(c, 'SELECT k FROM ks.t') == []
    c.query('TRUNCATE ks.t')
    migrate(node, tmp_path / 'ks', '--allow-unmasked-values')
    assert numbers(c, 'SELECT k FROM ks.t') == [1]


def medusa_backup(files, version, root, name, differential):
    backup = root / 'prefix' / f'node-{version}' / name
    data = (backup.parent if differential else backup) / 'data'
    manifest = []
    for found in files.glob(f'{version}/*/*/snapshots/one'):
        keyspace, table = found.parts[-4:-2]
        shutil.copytree(found, data / keyspace / table, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns('schema.cql', 'manifest.json'))
        manifest.append({'keyspace': keyspace, 'columnfamily': table, 'objects': [
            {'path': str(p.relative_to(root)), 'MD5': '', 'size': p.stat().st_size}
            for p in (data / keyspace / table).rglob('*') if p.is_file()]})
    (backup / 'meta').mkdir(parents=True)
    shutil.copy(files / 'driver.cql', backup / 'meta/schema.cql')
    (backup / 'meta/manifest.json').write_text(json.dumps(manifest))
    (backup / 'meta/tokenmap.json').write_text(json.dumps(
        {f'node-{version}': {'tokens': [0], 'rack': 'r', 'dc': version}}))
    if differential:
        (backup / 'meta/differential').write_text('differential')
    return data


def test_cdc_is_left_out_only_on_request(node, tmp_path):
    directory = tmp_path / 'ks/t'
    write.write(directory, 1, one_row(1))
    (directory / 'schema.cql').write_text(
        "CREATE TABLE ks.t (k int, c int, v blob, PRIMARY KEY (k, c)) WITH comment = ''\n"
        '    AND cdc = true\n    AND gc_grace_seconds = 5000;')
    assert 'cdc cannot be copied' in migrate(node, directory, '--replication', ONE, status=1)
    migrate(node, directory, '--leave-out')
    assert 'cdc = true' not in str(node.connect().query('DESCRIBE TABLE ks.t').rows)


@pytest.mark.slow
def test_backups_of_medusa(node, files, tmp_path):
    root = tmp_path / 'bucket'
    data = medusa_backup(files, 'nb', root, 'monday', differential=True)
    # What only another backup names is no part of this one.
    write.write(next(data.glob('nb/base-*')), 99, one_row(1))
    for version in 'oa', 'da':
        medusa_backup(files, version, root, 'monday', differential=False)
    unfinished = root / 'prefix/node-nb/tuesday/meta'
    unfinished.mkdir(parents=True)
    shutil.copy(files / 'driver.cql', unfinished / 'schema.cql')
    assert 'choose with --tag: monday, tuesday' in migrate(node, root, status=1)
    assert 'no files with the tag sunday' in migrate(node, root, '--tag', 'monday,sunday', status=1)
    assert 'the backup is not complete' in migrate(node, root, '--tag', 'tuesday', status=1)
    said = migrate(node, root, '--tag', 'monday', 'nb', 'counted', '--allow-unmasked-values',
                   '--allow-reappearing-rows')
    assert 'the table has no such column: gone' in said
    # Medusa's schema does not tell that a column was dropped before it was added again.
    compare(node.connect(), files, r'nb\.(?!dropped).*|counted\.n')


@pytest.mark.sanitized
def test_damaged_and_foreign_files_are_named(node, files, tmp_path):
    c, place = plain_table(node), tmp_path / 'data/ks/t-0123'
    wanted = {}

    def add(text, data=None, **named):
        path = write.write(place, len(wanted), data or one_row(len(wanted)), **named)
        wanted[path] = text
        return lambda component: path.with_name(path.name.replace('Data.db', component))

    def change(path, at, new):
        old = path.read_bytes()
        at %= len(old)
        path.write_bytes(old[:at] + new + old[at + len(new):])

    change(add('Data.db fails the checksum in Digest.crc32', chunk=16)('Data.db'), -6, b'?')
    of = add('Data.db fails its checksum in the chunk at byte 0')
    change(of('Data.db'), 9, b'?')
    of('Digest.crc32').unlink()
    add('Statistics.db is missing')('Statistics.db').unlink()
    add('CompressionInfo.db or CRC.db is missing')('CompressionInfo.db').unlink()
    change(add('Statistics.db fails its checksums')('Statistics.db'), -9, b'?')
    change(add('it is encrypted')('Statistics.db'), 0, b'\x02\x05\x78')
    change(add('chunks of 2147483647 bytes')('CompressionInfo.db'), 19, b'\x7f\xff\xff\xff')
    change(add('CompressionInfo.db is damaged')('CompressionInfo.db'), 27, b'\x7f')
    change(add('has no chunk at byte')('CompressionInfo.db'), -8, b'\x7f')
    add('it belongs to a secondary index', partitioner='LocalPartitioner')
    change(add('Statistics.db is damaged', version='me')('Statistics.db'), 8, b'\x7f')
    add('it is encrypted (EncryptingLZ4Compressor)', compressor='EncryptingLZ4Compressor')
    add('compressor BrotliCompressor is not one', compressor='BrotliCompressor')
    add('its data is truncated in', write.partition(1) + write.row(0, b'v'))
    add('its data is damaged at byte 18', write.partition(1) + b'\x03')
    add('its data is damaged, in or after',
        write.partition(1) + b'\x24\0\0\0\0\0\2\0\0' + write.END)
    add('has more than 64 MiB', write.partition(1) + b'\x24\0\0\0\0\0' + write.vint(1 << 40)
        + bytes(70 << 20), chunk=1 << 20)
    for name, text in (('ms-1-big', 'it is of version ms (big)'),
                       ('la-1-big', '`nodetool upgradesstables` in Cassandra 3.0 or 3.11'),
                       ('ks-t-ka-1', 'before Cassandra 3'),
                       ('ca-1-bti', 'it is of version ca (bti)')):
        (place / f'{name}-Data.db').write_bytes(b'old')
        wanted[place / f'{name}-Data.db'] = text
    write.write(place, 100, one_row(100))
    for command in (lambda: migrate(node, tmp_path / 'data', status=1),
                    lambda: nodetool(node, 'import', 'ks', 't', place, status=1)):
        c.query('TRUNCATE ks.t')
        said = command()
        for path, text in wanted.items():
            assert re.search(f'^{re.escape(str(path))}: .*{re.escape(text)}', said, re.M), said
        assert f'1 of {len(wanted) + 1} SSTables' in said
        assert numbers(c, 'SELECT k FROM ks.t') == [100]
    assert set(place.glob('*-Data.db')) == set(wanted)
    gone = next(snapshot(files, 'nb', 'thin').glob('*-Data.db'))
    gone.unlink()
    assert f'{gone}: it is missing' in migrate(node, gone.parent, '--replication', ONE, status=1)


def test_a_partition_of_many_pieces(node, tmp_path):
    """Its deletions hold across their ends; a row may be larger than a piece."""
    c, value = plain_table(node), bytes(1000)
    old = write.partition(1) + b''.join(write.row(i, b'old') for i in range(0, 3000, 2)) + write.END
    new = (write.partition(1) + write.marker(1, 0, 5)
           + b''.join(write.row(i, value, 9) for i in range(1, 1000, 2))
           + write.marker(2, 1000, 5, 6)
           + b''.join(write.row(i, value, 9) for i in range(1001, 2000, 2))
           + write.marker(6, 2000, 6) + write.row(5000, bytes(3 << 20)) + write.END)
    for number, data in enumerate((old, new)):
        write.write(tmp_path / 'ks/t', number, data)
    assert migrate(node, tmp_path / 'ks').startswith('2501 rows')
    assert numbers(c, 'SELECT c FROM ks.t') == [*range(1, 2000, 2), *range(2002, 3000, 2), 5000]
    # A range that does not end deletes nothing.
    write.write(tmp_path / 'open', 1, write.partition(1) + write.marker(1, 2, 10) + write.END)
    assert 'do not pair up' in nodetool(node, 'import', 'ks', 't', tmp_path / 'open', status=1)
    assert len(numbers(c, 'SELECT c FROM ks.t')) == 1500


@pytest.mark.slow
def test_goes_on_where_it_was(node, tmp_path):
    """After a kill of itself, and of the node."""
    c, count = plain_table(node), 30_000
    write.write(tmp_path / 'ks/t', 1, b''.join(map(one_row, range(count))))
    state = tmp_path / 'noted'
    command = [helenus.binary().with_name('helenus-migrate'), '--sstables', tmp_path / 'ks',
               '--state', state, '-i', '1', f'{node.host}:{node.port}']
    with subprocess.Popen([*command, '--rate', '100'], stderr=subprocess.PIPE, text=True) as slow:
        try:
            while not re.match(r'\d+ %, 0 of 1 SSTables; [1-9]', line := slow.stderr.readline()):
                assert line
            clusters.eventually(lambda: 'Data.db' in state.read_text())
        finally:
            slow.send_signal(signal.SIGKILL)
    interrupted = state.read_text()
    with subprocess.Popen([*command, '--rate=20000'], stderr=subprocess.PIPE, text=True) as again:
        assert 'did not finish: resuming it' in again.stderr.readline()
        node.kill()
        node.start()
        said = again.stderr.read()
    assert again.returncode == 0, said
    assert 0 < int(re.search(r'(\d+) rows in', said)[1]) < count
    c = node.connect()
    assert numbers(c, 'SELECT count(*) FROM ks.t') == [count]
    assert 'Data.db' not in state.read_text()
    began = re.search(r'began (\d+)\n', interrupted)
    for line, status in ('', 0), (f'began {int(began[1]) - 25 * 3600}\n', 1):
        state.write_text(interrupted.replace(began[0], line))
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == status and 'resuming it' in done.stderr
        assert ('deleted rows may have reappeared' in done.stderr) == bool(status)
    state.write_text(interrupted)
    os.utime(state, (0, time.time() - 13 * 3600))
    assert f'{count} rows in' in migrate(node, tmp_path / 'ks', '--state', state)
    c.query('ALTER TABLE ks.t WITH gc_grace_seconds = 0')
    state.write_text(interrupted)
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode and '--allow-reappearing-rows' in done.stderr


def test_only_superusers_import(make_node, tmp_path):
    node = make_node('--authenticator', 'PasswordAuthenticator',
                     '--audit-logging-options.enabled', 'true').start()
    nodetool(node, 'settraceprobability', 1)
    c = node.connect(login=('cassandra', 'cassandra'))
    c.query(f'CREATE KEYSPACE ks WITH replication = {ONE}')
    c.query('CREATE TABLE ks.t (k int, c int, v blob, PRIMARY KEY (k, c))')
    c.query("CREATE ROLE bob WITH LOGIN = true AND PASSWORD = 'bob'")
    c.query('GRANT ALL ON KEYSPACE ks TO bob')
    write.write(tmp_path / 'ks/t', 1, one_row(1))
    assert 'Only superusers' in migrate(node, tmp_path / 'ks', '-u', 'bob', '-p', 'bob', status=1)
    assert numbers(c, 'SELECT k FROM ks.t') == []
    migrate(node, tmp_path / 'ks', '-u', 'cassandra', '-p', 'cassandra')
    assert numbers(c, 'SELECT k FROM ks.t') == [1]
    clusters.eventually(lambda: any('|ks:ks|scope:t|operation:IMPORT ks.t\n' in path.read_text()
                                    for path in node.directory.glob('audit/*')))
    # Requests that helenus-migrate would not send are refused, and the connection goes on.
    for keyspace, table, piece, text in (('system', 'local', b'', "is a system table"),
                                         ('k' * 60000, 't' * 60000, b'', 'table kkk'),
                                         ('ks', 't', b'\x09', 'does not support'),
                                         ('ks', 't', b'\1\0\1\0\0', 'list of columns is damaged')):
        with pytest.raises(cqlwire.CqlError, match=text):
            c.call(IMPORT, b'\0\1' + cqlwire.string(keyspace) + cqlwire.string(table) + piece)
