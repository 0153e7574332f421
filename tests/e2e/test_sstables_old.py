"""Importing the SSTables of Cassandra 3.x and ScyllaDB. Helenus must return what Cassandra 5.0 read
from the files that 3.x wrote (sstables/record_old.py). ScyllaDB's differences are written here, as
its documentation describes them."""

import struct
import time

import pytest

from sstables import record_old, write
from sstables.importing import (ONE, compare, migrate, nodetool, numbers, one_row, plain_table,
                                unpack)


@pytest.fixture
def files(tmp_path):
    return unpack('old.tar.xz', tmp_path / 'files')


@pytest.fixture
def node(make_node, tmp_path, monkeypatch):
    monkeypatch.setenv('XDG_STATE_HOME', str(tmp_path / 'state'))
    return make_node('--materialized-views-enabled', 'true').start()


def snapshot(files, version, table):
    [found] = files.glob(f'{version}/*/{table}-*/snapshots/one')
    return found


@pytest.mark.sanitized
@pytest.mark.parametrize('version', ['me', 'mc'])
def test_snapshots_with_their_schema(node, files, version):
    said = migrate(node, files / version, '--replication', ONE)
    assert said.count('read_repair_chance and dclocal_read_repair_chance are left out') == 1
    assert f'type {version}.phone: no schema.cql has it' in said
    c = node.connect()
    compare(c, files, rf'{version}\..*')
    [[comment, compaction]] = c.query('SELECT comment, compaction FROM system_schema.tables WHERE '
                                      f"keyspace_name = '{version}' AND table_name = 'tiered'").rows
    assert comment == b"it's AND read_repair_chance = 1" and b'TimeWindow' in compaction
    assert numbers(c, f'SELECT b."Zip" FROM {version}.typed WHERE k = 1') == [2]


def test_nodetool_import_and_another_partitioner(node, files):
    c = node.connect()
    for keyspace in 'ma', 'mc':
        c.query(f'CREATE KEYSPACE {keyspace} WITH replication = {ONE}')
    c.query(record_old.RANDOM_TABLE)
    nodetool(node, 'import', 'ma', 't', snapshot(files, 'ma', 't'))
    assert all(numbers(c, f'SELECT k FROM ma.t WHERE k = {k}') == [k] for k in range(20))
    c.query('CREATE TABLE mc.untyped (k int PRIMARY KEY, z int, zs set<int>)')
    nodetool(node, 'import', 'mc', 'untyped', snapshot(files, 'mc', 'untyped'))
    compare(c, files, r'mc\.untyped')


def test_files_without_crc_db(node, files):
    plain, packed = snapshot(files, 'me', 'c_none'), snapshot(files, 'me', 'c_lz4')
    next(plain.glob('*-CRC.db')).unlink()
    migrate(node, plain, '--replication', ONE)
    compare(node.connect(), files, r'me\.c_none')
    # The digest is then the only checksum, so it is verified even in a quick import.
    data = next(plain.glob('*-Data.db'))
    data.write_bytes(data.read_bytes().replace(b'words', b'wordz', 1))
    for said in (migrate(node, plain, status=1),
                 nodetool(node, 'import', '--quick', 'me', 'c_none', plain, status=1)):
        assert 'fails the checksum in Digest.crc32' in said
    next(packed.glob('*-CompressionInfo.db')).unlink()
    assert 'CompressionInfo.db is missing' in migrate(node, packed, status=1)


def test_transaction_logs_of_early_releases(node, tmp_path):
    """They name an SSTable without the final dash."""
    c, place = plain_table(node), tmp_path / 'ks/t'
    old, new, other = (write.write(place, k, one_row(k), version='me') for k in (1, 2, 10))
    (place / 'me_txn_compaction_1.log').write_text(
        write.log_record('ADD', new, '-Data.db') + write.log_record('REMOVE', old, '-Data.db')
        + write.log_record('COMMIT'))
    migrate(node, tmp_path / 'ks')
    assert sorted(numbers(c, 'SELECT k FROM ks.t')) == [2, 10]


def expiring_key(c, ttl, seconds, at=0):
    """A row that has only a marker. seconds: when it expires."""
    times = write.vint(at) + write.vint(ttl) + write.vint(seconds - write.EPOCH_US // 10 ** 6)
    return b'\x0c\0' + struct.pack('>i', c) + write.sized(b'\0' + times + b'\1')


def test_scylladb(node, tmp_path):
    place = tmp_path / 'ks/t-0123456789abcdef0123456789abcdef/snapshots/one'
    now = int(time.time())
    # Row 1 is alive, and a dead marker (TTL -1) with a later timestamp hides row 2.
    for generation, rows in (('3gqa_0abc_1', expiring_key(1, 9000, now + 9000)
                              + expiring_key(2, 9000, now + 9000)),
                             ('3gqa_0abc_2', expiring_key(2, 2 ** 32 - 1, now + 9000, at=1))):
        data = write.write(place, generation, write.partition(1) + rows + write.END, version='me',
                           compressor='org.apache.cassandra.io.compress.LZ4Compressor')
        data.with_name(data.name.replace('Data', 'Scylla')).write_bytes(b'ignored')
    (place / 'schema.cql').write_text("""CREATE TABLE ks.t (
        k int, c int, v blob, PRIMARY KEY (k, c)
    ) WITH CLUSTERING ORDER BY (c ASC)
        AND caching = {'keys': 'ALL','rows_per_partition': 'ALL'}
        AND compaction = {'class': 'IncrementalCompactionStrategy'}
        AND compression = {'sstable_compression': 'org.apache.cassandra.io.compress.LZ4Compressor'}
        AND dclocal_read_repair_chance = 0 AND read_repair_chance = 0
        AND speculative_retry = '99.0PERCENTILE'
        AND tombstone_gc = {'mode':'timeout','propagation_delay_in_seconds':'3600'};""")
    assert 'IncrementalCompactionStrategy is replaced' in migrate(node, place, '--replication', ONE)
    assert numbers(node.connect(), 'SELECT c FROM ks.t') == [1]
    nodetool(node, 'import', 'ks', 't', place)
    assert [path.name for path in place.iterdir()] == ['schema.cql']

    shadowable = b'\xa4\x80' + write.row(0, b'v')[1:]
    write.write(place, 1, write.partition(1) + shadowable + write.END, version='me')
    assert 'of a materialized view' in nodetool(node, 'import', 'ks', 't', place, status=1)


@pytest.mark.sanitized
def test_columns_in_the_order_of_either_writer(node, tmp_path):
    """ScyllaDB lists the columns by name, but its rows have the collections last."""
    c = plain_table(node)
    c.query('CREATE TABLE ks.o (k int, c int, a set<text>, b text, d text, sa set<text> static, '
            'sb text static, sd text static, PRIMARY KEY (k, c))')
    columns = [('b', 'UTF8Type'), ('d', 'UTF8Type'), ('a', f'SetType({write.MARSHAL}UTF8Type)')]
    cells = [b'\x08\1B', b'\x08\1D', b'\1\x0c\1A']
    values = [b'B', b'D', b'\0\0\0\1\0\0\0\1A']
    wanted = {}
    for number, order in enumerate((columns, sorted(columns))):
        data = b''
        for missing in range(7):
            body = write.sized(bytes([0, 0, missing]) + b''.join(
                cell for i, cell in enumerate(cells) if not missing >> i & 1))
            k = len(wanted)
            data += write.partition(k) + b'\x84\1' + body + b'\4' + bytes(5) + body + write.END
            wanted[k] = [None if missing >> i & 1 else v for i, v in enumerate(values)] * 2
        write.write(tmp_path / 'ks/o', number, data, version='me', regulars=order,
                    statics=[('s' + name, kind) for name, kind in order])
    migrate(node, tmp_path / 'ks')
    rows = c.query('SELECT k, b, d, a, sb, sd, sa FROM ks.o').rows
    assert {int.from_bytes(k, 'big'): rest for k, *rest in rows} == wanted


def counter_file(directory, number, rows):
    """rows: for each (k, c), the shards as (kind, id, clock, count)."""
    data = b''
    for (k, c), shards in rows.items():
        marks = [i - 32768 * (s[0] == 'global') for i, s in enumerate(shards) if s[0] != 'remote']
        value = struct.pack(f'>{len(marks) + 1}h', len(marks), *marks) + b''.join(
            struct.pack('>B15xqq', *s[1:]) for s in shards)
        body = b'\0\0' + write.vint(number) + write.sized(value)
        data += write.partition(k) + struct.pack('>BBi', 0x20, 0, c) + write.sized(body) + write.END
    write.write(directory, number, data, version='me', regulars=[('v', 'CounterColumnType')])


@pytest.mark.sanitized
def test_counters_with_local_and_unordered_shards(node, tmp_path):
    c = plain_table(node)
    c.query('CREATE TABLE ks.n (k int, c int, v counter, PRIMARY KEY (k, c))')

    def counters():
        return numbers(c, 'SELECT v FROM ks.n WHERE k IN (1, 2, 3, 4)')

    first, second, copy = (tmp_path / 'all' / name / 'ks/n' for name in 'abc')
    for place in first, copy:
        counter_file(place, 1, {(1, 0): [('local', 1, 2, 10)], (2, 0): [('local', 1, 1, 7)]})
    counter_file(first, 2, {(1, 0): [('local', 1, 2, 10), ('remote', 2, 1, 100)]})
    counter_file(first, 3, {(1, 1): [('local', 1, 1, -4)], (2, 0): [('global', 1, 10 ** 15, 8)]})
    counter_file(second, 4, {
        (1, 0): [('remote', 1, 3, 15), ('local', 2, 2, 300)],
        (3, 0): [('global', 200, 5, 1), ('global', 3, 6, 20), ('remote', 1, 1, 300)],
        (4, 0): [('global', 2, 5, 1), ('global', 1, 5, 20), ('global', 2, 4, 300)]})
    for directories in [first], [copy, second]:
        said = nodetool(node, 'import', 'ks', 'n', *directories, status=1)
        assert '`helenus-migrate --sstables`' in said and counters() == []
    nodetool(node, 'import', '-cd', 'ks', 'n', second)
    assert counters() == [315, 321, 321]
    for _ in range(2):
        migrate(node, tmp_path / 'all')
        assert counters() == [320, -4, 8, 321, 321]
    counter_file(first / 'snapshots/compacted', 5, {(1, 0): [('local', 1, 4, 20)]})
    assert 'one snapshot at a time' in migrate(node, first, '--tag', 'live,compacted', status=1)
    c.query('UPDATE ks.n SET v = v + 1 WHERE k = 1 AND c = 0')
    assert counters() == [321, -4, 8, 321, 321]


def test_scylladb_schema_imports_unedited(node, tmp_path):
    def add(table, statement):
        place = tmp_path / f'ks/{table}-{"1" * 32}/snapshots/one'
        write.write(place, 1, one_row(1), version='me')
        (place / 'schema.cql').write_text(statement + ';\n')

    options = {
        'paxos_grace_seconds': 'paxos_grace_seconds = 864000',
        'tablets': "tablets = {'min_tablet_count': '8'} AND cdc = {'enabled': 'true'}",
        'in_memory': "in_memory = true AND compaction = {'class': 'InMemoryCompactionStrategy'}",
        "'enabled' of caching": "caching = {'enabled': 'false', 'keys': 'NONE'}",
        'LZ4WithDictsCompressor': "compression = {'sstable_compression': 'LZ4WithDictsCompressor'}",
        'ZstdWithDictsCompressor': "compression = {'compression_level': '5', 'crc_check_chance': "
                                   "'1', 'sstable_compression': 'ZstdWithDictsCompressor'}"}
    create = 'CREATE TABLE ks.{} (k int, c int, v blob, PRIMARY KEY (k, c)) WITH {}'
    for i, option in enumerate(options.values()):
        add(f't{i}', create.format(f't{i}', option))
    limit = "per_partition_rate_limit = {'max_reads_per_second': 5}"
    add('limited', create.format('limited', limit))
    add('by_v_index', 'CREATE INDEX by_v ON ks.t0(v)')
    add('t2_scylla_cdc_log', "ALTER TABLE ks.t2_scylla_cdc_log WITH comment = 'CDC log'")
    add('by_c', 'CREATE MATERIALIZED VIEW ks.by_c AS SELECT * FROM ks.t1 WHERE k IS NOT null AND '
        'c IS NOT null PRIMARY KEY (c, k) WITH synchronous_updates = true')
    said = migrate(node, tmp_path / 'ks', '--replication', ONE)
    c = node.connect()
    for i, name in enumerate(options):
        assert said.count(f' {name} is ') == 1 and numbers(c, f'SELECT k FROM ks.t{i}') == [1]
    assert [b'by_v'] in c.query('SELECT index_name FROM system_schema.indexes').rows
    assert b'max_reads_per_second' in c.query('DESCRIBE TABLE ks.limited').rows[0][-1]
    add('secret', create.format('secret', "scylla_encryption_options = {'key_provider': 'x'}"))
    for _ in range(2):
        assert 'scylla_encryption_options' in migrate(node, tmp_path / 'ks', status=1)
