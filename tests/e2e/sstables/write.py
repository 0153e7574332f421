"""SSTables of version nb or me for a table (k int, c int, v blob, PRIMARY KEY (k, c)), made here:
those that are too large to be kept, and those that no Cassandra would write."""

import struct
import zlib

import lz4.block

MARSHAL = 'org.apache.cassandra.db.marshal.'
EPOCH_US = 1_442_880_000_000_000
END = b'\1'


def vint(n):
    extra = next(e for e in range(8) if n < 1 << 7 * (e + 1))
    return (n | (0xff00 >> extra & 0xff) << 8 * extra).to_bytes(extra + 1, 'big')


def sized(b):
    return vint(len(b)) + b


def utf(text):
    return struct.pack('>H', len(text)) + text.encode()


def checked(b):
    return b + struct.pack('>I', zlib.crc32(b))


def partition(k):
    return struct.pack('>Hiiq', 4, k, 2 ** 31 - 1, -2 ** 63)


def row(c, v, at=0):
    """at: microseconds since EPOCH_US."""
    return b'\x24\0' + struct.pack('>i', c) + sized(b'\0' + vint(at) + b'\x08' + sized(v))


def marker(kind, c, *ats):
    """kind: 1 a range begins with c, 6 it ends with c, 2 one ends before and one begins with c."""
    return (struct.pack('>BBHBi', 2, kind, 1, 0, c)
            + sized(b'\0' + b''.join(vint(at) + b'\0' for at in ats)))


def listed(columns):
    return vint(len(columns)) + b''.join(sized(name.encode()) + sized((MARSHAL + kind).encode())
                                         for name, kind in columns)


def statistics(partitioner, version, statics, regulars):
    number = sized((MARSHAL + 'Int32Type').encode())
    parts = {0: utf('org.apache.cassandra.dht.' + partitioner),
             3: b'\0\0\0' + number + b'\1' + number + listed(statics) + listed(regulars)}
    count, places, rest = struct.pack('>i', len(parts)), b'', b''
    if version == 'me':  # without checksums, and listed in another order than they are stored
        first = 4 + 8 * len(parts)
        return count + struct.pack('>4i', 3, first + len(parts[0]), 0, first) + parts[0] + parts[3]
    for kind, part in parts.items():
        places += struct.pack('>ii', kind, 12 + 8 * len(parts) + len(rest))
        rest += checked(part)
    return checked(count) + checked(count + places)[4:] + rest


def write(directory, number, data, partitioner='Murmur3Partitioner', compressor='LZ4Compressor',
          chunk=16384, version='nb', statics=(), regulars=(('v', 'BytesType'),)):
    """Returns the path of Data.db. statics, regulars: the names and classes in the header."""
    stored, places = bytearray(), bytearray()
    for at in range(0, len(data), chunk):
        places += struct.pack('>q', len(stored))
        stored += checked(lz4.block.compress(data[at:at + chunk]))
    count = len(places) // 8
    raw_bytes = b'' if version == 'me' else struct.pack('>i', 2 ** 31 - 1)
    info = (utf(compressor) + struct.pack('>ii', 0, chunk) + raw_bytes
            + struct.pack('>qi', len(data), count))
    directory.mkdir(parents=True, exist_ok=True)
    for name, content in (('Statistics.db', statistics(partitioner, version, statics, regulars)),
                          ('CompressionInfo.db', info + places),
                          ('Digest.crc32', str(zlib.crc32(stored)).encode()), ('Data.db', stored)):
        path = directory / f'{version}-{number}-big-{name}'
        path.write_bytes(content)
    return path


def log_record(kind, data=None, suffix='Data.db'):
    """A line of a transaction log, about the SSTable whose Data.db has that path. The record
    has the file's name without the suffix."""
    stem = data.name.removesuffix(suffix) if data else ''
    path, count = (f'/var/lib/cassandra/data/ks/t/{stem}', 4) if data else ('', 0)
    ms = int(data.stat().st_mtime * 1000) if kind == 'REMOVE' else 0
    crc = zlib.crc32((path + kind).encode() + struct.pack('>III', ms % 2 ** 32, ms >> 32, count))
    return f'{kind}:[{path},{ms},{count}][{crc}]\n'
