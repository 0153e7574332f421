"""storage/FORMAT.md is true and whole: shard_file.py, which is written from it, finds in a node's
file all that was written, in each form that blocks have."""

import random
import struct
import subprocess
import tarfile

import helenus
import shard_file

LZ4, ZSTD = "{'class': 'LZ4Compressor'}", "{'class': 'ZstdCompressor'}"
OFF = "{'enabled': false}"


def tables():
    """By name: compression, rows (partition key, clustering key, values), forms that they give."""
    r = random.Random(35)
    words = [bytes(r.choices(b'abcdefghijklmnopqrstuvwxyz', k=r.randrange(4, 12)))
             for _ in range(1000)]

    def texts(count, length, vocabulary=words):
        return [(b'p%d' % (i // 40), b'%d' % i, [b' '.join(r.choices(vocabulary, k=length))])
                for i in range(count)]

    def series(value):
        return [(b'sensor', b'%06d' % i, [value(i)]) for i in range(1000)]

    doubles = [(b'%d' % i, b'', [struct.pack('>d', r.randrange(1 + c % 50)) for c in range(120)])
               for i in range(40)]
    long_keys = [(b'k' * (250 + i % 10), b'c' * (230 + i * 7 % 400), [b'%d' % i])
                 for i in range(100)]
    return {
        'plain': (OFF, texts(100, 10), {'plain', 'rows'}),
        'lz4': (LZ4, texts(100, 30, words[:10]), {'lz4', 'rows'}),
        'zstd': (ZSTD, texts(100, 30, words[:10]), {'zstd', 'rows'}),
        'numbers': (LZ4, series(lambda i: struct.pack('>q', i * 1000)), {'columns', 'integer'}),
        'states': (LZ4, series(lambda i: r.choice([b'ok', b'warning'])), {'palette of texts'}),
        'doubles': (LZ4, doubles, {'double', 'next lead'}),
        'one_row': (LZ4, doubles[:1], {'stride'}),
        'large': (LZ4, texts(3, 1000), {'large'}),
        'sections': (LZ4, texts(3, 3000), {'sections', 'lz4'}),
        'extents': (LZ4, [(b'%d' % i, b'', [b'small', text, r.randbytes(70000)])
                          for i, (_, _, [text]) in enumerate(texts(2, 10000))], {'extents'}),
        'lz4_texts': (LZ4, texts(1100, 100), {'lz4 with a dictionary'}),
        'zstd_texts': (ZSTD, texts(1500, 100), {'zstd with a dictionary'}),
        'long_keys': (LZ4, long_keys, set()),
    }


def write(c, name, compression, rows):
    """Returns the table's id. Each row's timestamp is its number."""
    columns = [f'v{i:03}' for i in range(len(rows[0][2]))]
    c.query(f'CREATE TABLE ks.{name} (k blob, c blob, {" blob, ".join(columns)} blob, '
            f'PRIMARY KEY (k, c)) WITH compression = {compression}')
    insert = c.prepare(f'INSERT INTO ks.{name} (k, c, {", ".join(columns)}) '
                       f'VALUES (?, ?{", ?" * len(columns)}) USING TIMESTAMP ?')
    batches = {}
    for i, (k, clustering, values) in enumerate(rows):
        batches.setdefault(k, []).append((insert, [k, clustering, *values, i.to_bytes(8)]))
    for batch in batches.values():
        c.batch(batch, kind=1)
    return c.query("SELECT id FROM system_schema.tables WHERE keyspace_name = 'ks' AND "
                   f"table_name = '{name}'").rows[0][0]


def key_of(blob):
    """By cql/types/key.h, of bytes above 01."""
    return b'\x40' + blob + b'\0' if blob else b'\x10'


def content(body):
    """Timestamp and values of a row that one INSERT wrote, by cql/data/row.h."""
    c = shard_file.Cursor(body)
    flags, timestamp, marker, values = c.number(1), c.varint() // 2, c.varint(), []
    assert (flags, marker) == (1, 0)
    while c.left():
        _, flags, later = c.varint(), c.number(1), c.varint()
        assert (flags, later) == (0, 0)
        values.append(c.lstr())
    return timestamp, values


def nodetool(node, *arguments):
    subprocess.run([helenus.binary().with_name('nodetool'), '-h', node.host, '-p',
                    str(node.admin_port), *arguments], check=True, timeout=240)


def test_a_file_is_read_by_its_description(make_node):
    node = make_node('--shards', '1').start()
    c = node.connect(4, timeout_s=120)
    c.query("CREATE KEYSPACE ks WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    written = tables()
    ids = {name: write(c, name, *table[:2]) for name, table in written.items()}
    c.close()
    nodetool(node, 'flush', 'ks')
    nodetool(node, 'upgradesstables', 'ks')
    assert node.terminate() == 0

    [path] = node.directory.glob('shards/*/data.mdb')
    assert not shard_file.without_checksum(path.parent)
    with shard_file.ShardFile(path.parent) as f:
        assert struct.unpack('>IIQ', f.payloads(shard_file.META)[b'format'])[:2] == (8, 0)
        leaves, records = f.payloads(shard_file.TREES), f.records()
        assert all(len(key) == 6 and leaf[0] == 2 and len(leaf) % 24 == 21
                   for key, leaf in leaves.items())
        slots = {record.id: slot for slot, record in records.items()}
        for name, (compression, rows, forms) in written.items():
            slot = slots[ids[name]]
            record = records[slot]
            table = f.table(record)
            assert sorted((k, c, *content(body)) for k, c, body in table.rows()) == sorted(
                (k, key_of(c), i, values) for i, (k, c, values) in enumerate(rows)), name
            assert forms <= table.forms, name
            assert record.way == {OFF: 'plain', LZ4: 'lz4', ZSTD: 'zstd'}[compression]
            assert (record.rows, record.block_bytes, record.entry_bytes) == (
                len(rows), table.block_bytes, table.entry_bytes), name
            assert {record.dictionary} - {0} == {number for number, _ in table.dictionaries}, name
            assert {key for key in leaves if key[:4] == slot.to_bytes(4)} == {
                struct.pack('>IH', slot, int.from_bytes(key[:2]) >> 1) for key, _ in table.entries}


def test_so_are_those_without_blocks(tmp_path):
    with tarfile.open(helenus.HERE / 'directories/v2.tar.gz') as archive:
        archive.extractall(tmp_path)
    rows = 0
    for path in tmp_path.glob('**/shards/*/data.mdb'):
        with shard_file.ShardFile(path.parent) as f:
            assert f.payloads(shard_file.META)[b'format'][:4] == (1).to_bytes(4)
            for record in f.records().values():
                table = f.table(record)
                assert table.forms <= {'values'} and len(list(table.rows())) == record.rows
                rows += record.rows
    assert rows > 100
