"""Reads a shard's data.mdb as storage/FORMAT.md describes it, and knows nothing else of the node's
code: what this program needs and that page does not say is missing there. Every checksum is
checked. The node must not be running."""

import collections
import ctypes
import itertools
import struct
from ctypes import byref, c_char_p, c_size_t, c_uint, c_void_p

lmdb, lz4, zstd = map(ctypes.CDLL, ('liblmdb.so.0', 'liblz4.so.1', 'libzstd.so.1'))
zstd.ZSTD_createDCtx.restype = c_void_p
zstd.ZSTD_decompress_usingDict.restype = c_size_t
ZSTD_CONTEXT = c_void_p(zstd.ZSTD_createDCtx())
MDB_RDONLY, MDB_NOLOCK, MDB_NEXT, MDB_NOTFOUND = 0x20000, 0x400000, 8, -30798

META, TREES = 0, 4095
BLOCK, BLOCK_WITH_TIMES = 2, 3
PAGE_BYTES, PIECES_MAX = 4080, 48
OWN = bytes(11)
WAYS = {1: 'plain', 2: 'lz4', 3: 'zstd'}
PLANES, DICTIONARY, STRIDE, SECTIONS, EXTENTS, COLUMNS = 4, 8, 16, 32, 64, 128
HEADER, STATIC_ROW, RANGE_TOMBSTONE, ROW = 1, 2, 3, 4
KEY_BYTES_MAX = 511
ARRAYS = 'from zero', 'from the least', 'from a line', 'from the predecessor'
COLUMN_FORMS = {'columns', *ARRAYS, 'factor', 'palette', 'integer', 'varint', 'copy', 'double',
                'float', 'text', 'palette of texts', 'constant', 'some entries', 'next lead'}

Record = collections.namedtuple(
    'Record', 'database id rows statics deletions ranges way block_bytes entry_bytes dictionary')


def crc_of_byte(crc):
    for _ in range(8):
        crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc


CRC_TABLE = [crc_of_byte(b) for b in range(256)]


def crc32c(data, before=0):
    crc, table = before ^ 0xFFFFFFFF, CRC_TABLE
    for byte in data:
        crc = table[crc & 255 ^ byte] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def checked(key, data):
    """What follows the checksum with which data begins."""
    assert int.from_bytes(data[:4]) == crc32c(key + data[4:]), f'wrong checksum at {key.hex()}'
    return data[4:]


class Cursor:
    def __init__(self, data):
        self.data, self.at = data, 0

    def left(self):
        return len(self.data) - self.at

    def take(self, n):
        assert n <= self.left()
        self.at += n
        return self.data[self.at - n:self.at]

    def rest(self):
        return self.take(self.left())

    def number(self, n):
        return int.from_bytes(self.take(n))

    def varint(self):
        value = shift = 0
        while True:
            byte = self.data[self.at]
            self.at += 1
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value

    def zigzag(self):
        value = self.varint()
        return value >> 1 ^ -(value & 1)

    def lstr(self):
        return self.take(self.varint())


def sums(differences, first=0):
    """The first, and what it becomes as each of the differences is added."""
    return bytes(s & 255 for s in itertools.accumulate(differences, initial=first))


def decompress(way, content, size, dictionary):
    out = ctypes.create_string_buffer(size)
    if way == 'lz4':
        n = lz4.LZ4_decompress_safe_usingDict(content, out, len(content), size, dictionary,
                                              len(dictionary))
    else:
        n = zstd.ZSTD_decompress_usingDict(ZSTD_CONTEXT, out, c_size_t(size), content,
                                           c_size_t(len(content)), dictionary,
                                           c_size_t(len(dictionary)))
    assert n == size
    return out.raw


def without_stride(data, stride):
    c, laid = Cursor(sums(data)[1:]), bytearray(len(data))
    for first in range(stride):
        laid[first::stride] = c.take(len(range(first, len(data), stride)))
    return bytes(laid)


def of_rows(c, key, count):
    for _ in range(count):
        shared, rest, payload = c.varint(), c.varint(), c.varint()
        assert not payload & 1, 'damaged'
        key = key[:shared] + c.take(rest)
        yield key, c.take(payload >> 1)


def of_planes(c, bound, count, forms):
    assert 2 <= count <= 160
    key = bound[:c.varint()] + c.lstr()
    width, has_rests = divmod(c.varint(), 2)
    assert width <= 255
    forms.add('planes with rests' if has_rests else 'planes without rests')
    first = key + c.take(width)
    places = int.from_bytes(c.take((len(first) + 7) // 8), 'little')
    planes = [sums(c.take(count - 1), byte) if places >> i & 1 else bytes([byte]) * count
              for i, byte in enumerate(first)]
    lengths = [c.varint() if has_rests else 0 for _ in range(count)]
    for front, length in zip(map(bytes, zip(*planes)), lengths):
        yield front[:len(key)], front[len(key):] + c.take(length)


def of_bits(c, count, width):
    bits = int.from_bytes(c.take((count * width + 7) // 8), 'little')
    return [bits >> i * width & (1 << width) - 1 for i in range(count)]


def of_array(c, count, forms):
    head, factor = c.number(1), 1
    if head == 255:
        forms.add('factor')
        factor, head = c.zigzag(), c.number(1)
    elif head >= 232:
        forms.add('palette')
        palette = of_array(c, head - 231, forms)
        return [palette[i] for i in of_bits(c, count, (len(palette) - 1).bit_length())]
    form, width = divmod(head, 58)
    forms.add(ARRAYS[form])
    base, step = c.zigzag() if form >= 1 else 0, c.zigzag() if form >= 2 else 0
    packed = [factor * p for p in of_bits(c, count, 64 if width == 57 else width)]
    if form == 3:
        return [(base + s) % 2**64 for s in itertools.accumulate(step + p for p in packed)]
    return [(base + step * i + p) % 2**64 for i, p in enumerate(packed)]


def of_texts(c, kind, count, forms):
    def text():
        begin, content = c.at, c.lstr()
        return c.data[begin:c.at] if kind & 1 else content
    forms.add('palette of texts' if kind & 2 else 'text')
    size = c.number(1) if kind & 2 else count
    indexes = of_array(c, count, forms) if kind & 2 else range(count)
    texts = [text() for _ in range(size)]
    return [texts[i] for i in indexes]


def of_field(c, kind, strings, forms):
    """What a field appends to each of the strings, which have its lead already."""
    width, count = kind % 8 + 1, len(strings)
    if kind == 36:
        forms.add('constant')
        return [c.lstr()] * count
    if kind >= 32:
        return of_texts(c, kind, count, forms)
    if 16 <= kind < 24:
        forms.add('copy')
        distance = c.varint()
        return [s[-distance:][:width] for s in strings]
    numbers = of_array(c, count, forms)
    forms.add('integer' if kind < 8 else 'varint' if kind < 16 else
              'double' if kind < 28 else 'float')
    if kind < 8:
        return [n.to_bytes(8)[-width:] for n in numbers]
    if kind < 16:
        return [bytes(n >> 7 * i & 127 | 128 * (i < width - 1) for i in range(width))
                for n in numbers]
    return [struct.pack('>d' if kind < 28 else '>f', float(n - (n >> 63 << 64)) / 10 ** (kind % 4))
            for n in numbers]


def of_fields(c, start, count, forms):
    everyone = selected = [bytearray(start) for _ in range(count)]
    last_lead = b''
    while (head := c.number(1)) != 39:
        if head == 38:
            selected = everyone
        elif head == 37:
            forms.add('some entries')
            selected = list(itertools.compress(everyone, of_bits(c, count, 1)))
        else:
            lead = c.lstr() if head & 64 else b''
            if head & 128:
                forms.add('next lead')
                lead = bytes([last_lead[0] + 1 & 255]) + last_lead[1:]
            last_lead = lead if len(lead) > 1 else last_lead
            for s in selected:
                s += lead
            for s, more in zip(selected, of_field(c, head & 63, selected, forms)):
                s += more
    return list(map(bytes, everyone))


def of_columns(c, bound, count, forms):
    forms.add('columns')
    prefix, key_width, width = bound[:c.varint()] + c.lstr(), c.varint(), c.varint()
    assert 1 <= count <= 160 and key_width <= 511 and count * (key_width + width) <= 65536
    keys, payloads = of_fields(c, prefix, count, forms), of_fields(c, b'', count, forms)
    assert max(map(len, keys)) <= key_width and max(map(len, payloads)) <= width
    return zip(keys, payloads)


class Table:
    """The entries of a table's database, and the forms in which they were found."""

    def __init__(self, values):
        self.entries, self.forms, self.dictionaries = [], set(), {}
        self.block_bytes = self.entry_bytes = 0
        self.extents = {}
        for key, value in values:
            if value[4] >= BLOCK:
                self.block(key, value)
            elif not key.startswith(OWN):
                self.forms.add('values')
                self.entries.append((key, payload_of(key, value)))
            elif key[11:12] == b'd':
                dictionary = payload_of(key, value)
                assert int.from_bytes(key[12:16]) == crc32c(dictionary) | 1
                self.dictionaries[int.from_bytes(key[12:16]), key[16]] = dictionary
            elif key[11:12] == b'x':
                self.extents[key[12:]] = payload_of(key, value)
                self.block_bytes += len(value)
        assert not self.extents, 'an extent belongs to no row'
        assert all((name, 1 - copy) in self.dictionaries for name, copy in self.dictionaries)
        assert all(a[0] < b[0] for a, b in itertools.pairwise(self.entries))

    def block(self, key, value):
        end = 7 + int.from_bytes(value[5:7])
        heads, pieces = Cursor(checked(key, value[:end])[3:]), Cursor(value[end:])
        count, before = 0, b''
        while pieces.left():
            piece, what, lengths = pieces.take(heads.varint()), heads.varint(), heads.varint()
            assert not what & 2, 'a hole'
            if value[4] == BLOCK_WITH_TIMES:
                heads.lstr()
            bound = key[:heads.varint()] + heads.lstr() if pieces.left() else key
            entries = self.piece(bound, piece, what >> 2, what & 1)
            assert len(entries) == what >> 2 and all(before < k <= bound for k, _ in entries)
            assert sum(len(k) + len(payload) for k, payload in entries) == lengths
            self.entries += entries
            self.entry_bytes += lengths
            count, before = count + 1, bound
        for _ in range(count if value[4] >= BLOCK_WITH_TIMES else 0):
            heads.varint()  # newest
        assert not heads.left() and count <= PIECES_MAX and (count == 1 or len(value) <= PAGE_BYTES)
        self.block_bytes += len(value)

    def unpacked(self, packed):
        """The flags, and what was laid out, of what follows the checksum of a piece."""
        c = Cursor(packed)
        flags = c.number(1)
        way = WAYS[flags & 3]
        dictionary = self.dictionaries[c.number(4), 0] if flags & DICTIONARY else b''
        stride = c.number(1) if flags & STRIDE else 0
        self.forms.add(f'{way} with a dictionary' if dictionary else way)
        if way == 'plain':
            laid = c.rest()
        else:
            size = c.varint()
            laid = decompress(way, c.rest(), size, dictionary)
        if stride:
            self.forms.add('stride')
            laid = without_stride(laid, stride)
        return flags, laid

    def part(self, stored, length, crc):
        assert crc32c(stored) == crc
        return stored if len(stored) == length else self.unpacked(stored)[1]

    def of_sections(self, bound, piece):
        self.forms.add('sections')
        c = Cursor(piece)
        c.take(9 if piece[4] & DICTIONARY else 5)
        size, outline, payload, end = c.varint(), Cursor(c.lstr()), b'', 0
        listed = c.lstr() if piece[4] & EXTENTS else b''
        extents = {index: rest for index, *rest in struct.iter_unpack('>I8sII', listed)}
        places = [(c.number(4), c.number(4)) for _ in range(outline.number(4))]
        checked(bound, piece[:c.at])
        for index, (section_end, crc) in enumerate(places):
            section, end = c.take(section_end - end), section_end
            length = int.from_bytes(outline.take(13)[:4]) - len(payload)
            name, value_length, value_crc = extents.get(index, (b'', 0, 0))
            payload += self.part(section, length - value_length, crc)
            if name:
                self.forms.add('extents')
                payload += self.part(self.extents.pop(bound + name), value_length, value_crc)
        assert len(payload) == size and not c.left()
        return payload

    def piece(self, bound, piece, count, is_large):
        if piece[4] & SECTIONS:
            return [(bound, self.of_sections(bound, piece))]
        flags, laid = self.unpacked(checked(bound, piece))
        if is_large:
            self.forms.add('large')
            return [(bound, laid)]
        c = Cursor(laid)
        if flags & COLUMNS:
            entries = list(of_columns(c, bound, count, self.forms))
        elif flags & PLANES:
            entries = list(of_planes(c, bound, count, self.forms))
        else:
            self.forms.add('rows')
            entries = list(of_rows(c, bound, count))
        assert not c.left()
        return entries

    def rows(self):
        """Partition key, clustering key and body of each row."""
        long_keys = {}
        for key, payload in self.entries:
            c = Cursor(key[8:])
            length = c.number(2)
            partition, kind = c.take(length if length <= 255 else 128 + 16 + 2), c.number(1)
            name = key[:8 + c.at - 1]
            if kind == HEADER and payload[0] & 2:
                header = Cursor(payload[1:])
                if payload[0] & 1:
                    header.varint(), header.varint()
                long_keys[name] = header.lstr()
            elif kind == ROW:
                partition = long_keys.get(name, partition)
                if len(key) < KEY_BYTES_MAX:
                    yield partition, c.rest(), payload
                else:
                    chunk = Cursor(payload)
                    while chunk.left():
                        yield partition, chunk.lstr(), chunk.lstr()


def payload_of(key, value):
    rest = checked(key, value)
    assert rest[0] == 0, 'damaged'
    return rest[1:]


def record_of(payload):
    c = Cursor(payload)
    version, database, table_id = c.number(1), c.number(4), c.take(16)
    _, rows, statics, deletions, ranges, _ = struct.unpack('>6Q', c.take(48))
    if version >= 2:
        c.take(8 if c.take(1)[0] & 0x80 else 4)  # the tree's buckets and leaves
    blocks = None, 0, 0, 0
    if version >= 3:
        way = WAYS[c.take(4)[0]]
        blocks = way, *[c.varint() for _ in range(12)][:3]
    if version >= 4:  # the state of its Bloom filter
        c.take(2), c.varint(), c.varint()
    assert not c.left()
    return Record(database, table_id, rows, statics, deletions, ranges, *blocks)


class Value(ctypes.Structure):
    _fields_ = [('size', c_size_t), ('data', c_void_p)]


class Stat(ctypes.Structure):
    _fields_ = [('page_bytes', c_uint), ('depth', c_uint), ('pages', c_size_t * 3),
                ('entries', c_size_t)]


def must(status):
    if status:
        lmdb.mdb_strerror.restype = c_char_p
        raise OSError(lmdb.mdb_strerror(status).decode())


class ShardFile:
    def __init__(self, folder):
        self.env, self.txn = c_void_p(), c_void_p()
        must(lmdb.mdb_env_create(byref(self.env)))
        must(lmdb.mdb_env_set_maxdbs(self.env, 16384))
        must(lmdb.mdb_env_open(self.env, bytes(folder), MDB_RDONLY | MDB_NOLOCK, 0))
        must(lmdb.mdb_txn_begin(self.env, None, MDB_RDONLY, byref(self.txn)))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        lmdb.mdb_txn_abort(self.txn)
        lmdb.mdb_env_close(self.env)

    def database(self, number):
        """None if nothing was ever written there."""
        handle = c_uint()
        status = lmdb.mdb_dbi_open(self.txn, b's%d' % number, 0, byref(handle))
        if status == MDB_NOTFOUND:
            return None
        must(status)
        return handle

    def page_bytes(self, number):
        """Of the pages that a database has in use."""
        stat = Stat()
        if (handle := self.database(number)) is not None:
            must(lmdb.mdb_stat(self.txn, handle, byref(stat)))
        return sum(stat.pages) * stat.page_bytes

    def values(self, number):
        if (handle := self.database(number)) is None:
            return []
        found, cursor, key, value = [], c_void_p(), Value(), Value()
        must(lmdb.mdb_cursor_open(self.txn, handle, byref(cursor)))
        while not (status := lmdb.mdb_cursor_get(cursor, byref(key), byref(value), MDB_NEXT)):
            found.append(tuple(ctypes.string_at(v.data, v.size) for v in (key, value)))
        lmdb.mdb_cursor_close(cursor)
        must(status != MDB_NOTFOUND and status)
        return found

    def payloads(self, number):
        """Of a database that has no blocks."""
        return {key: payload_of(key, value) for key, value in self.values(number)}

    def records(self):
        """Of the tables, by their slots."""
        return {int.from_bytes(key[1:]): record_of(payload)
                for key, payload in self.payloads(META).items() if key[:1] == b't'}

    def table(self, record):
        return Table(self.values(record.database))


Page = collections.namedtuple('Page', 'tree form at nodes')
Node = collections.namedtuple('Node', 'at value size overflow')


def pages_in_use(data):
    """Of a data file's bytes. The `nodes` of a value's first page are the one that leads there."""
    meta = max((0, 4096), key=lambda at: struct.unpack_from('<Q', data, at + 144))

    def of_record(record, tree):
        if data[record + 40:record + 48] != b'\xff' * 8:
            yield from of_page(struct.unpack_from('<Q', data, record + 40)[0] * 4096, tree)

    def of_page(at, tree):
        flags, lower = struct.unpack_from('<HH', data, at + 10)
        nodes = []
        for place in struct.unpack_from(f'<{(lower - 16) // 2}H', data, at + 16):
            size, node_flags, key_bytes = struct.unpack_from('<IHH', data, at + place)
            value = at + place + 8 + key_bytes
            overflow = flags == 2 and node_flags == 1 and struct.unpack_from('<Q', data, value)[0]
            nodes.append(Node(at + place, value, size, overflow * 4096))
            if flags == 1:
                yield from of_page(size * 4096, tree)
            elif overflow:
                yield Page(tree, 'value', overflow * 4096, nodes[-1:])
            elif tree == 'names':
                slot = int(data[value - key_bytes + 1:value])
                yield from of_record(value,
                                     {META: 'meta slot', TREES: 'hash tree'}.get(slot, 'table'))
        yield Page(tree, 'branch' if flags == 1 else 'leaf', at, nodes)
    return [*of_record(meta + 40, 'free list'), *of_record(meta + 88, 'names')]


def pages(data):
    """{kind of page: [(offset, bytes that matter from there)]}, two for each page."""
    found = collections.defaultdict(list, meta=[(0, 152), (4096, 152)])
    for tree, form, at, nodes in pages_in_use(data):
        if form == 'value':
            form = 'value' if nodes[0].size <= PAGE_BYTES else 'large value'
            found[f'{tree} {form}'] += [(at, 40), (at, 16 + nodes[0].size)]
        else:
            lower, upper = struct.unpack_from('<HH', data, at + 12)
            found[f'{tree} {form}'] += [(at, lower), (at + upper, 4096 - upper)]
    return dict(found)


def version_of(value):
    version = int.from_bytes(value[:4])
    if value[4] >= BLOCK:
        rest = Cursor(value[5:])
        heads = Cursor(rest.take(rest.number(2)))
        while rest.left():
            piece = rest.take(heads.varint())
            version = (version * 0x9E3779B1 + int.from_bytes(piece[:4])) % 2**32
            is_hole = heads.varint() & 2
            for _ in range(1 + bool(is_hole)):
                heads.varint()
            if value[4] == BLOCK_WITH_TIMES:
                heads.lstr()
            if rest.left():
                heads.varint()
                heads.lstr()
    return version


def mix(a, b):
    return (a * 0x9E3779B97F4A7C15 + b) * 0xC2B2AE3D27D4EB4F % 2**64 >> 32


def checksum_of(data, page):
    tree, form, at, nodes = page
    if form == 'value':
        value = data[at + 16:at + 16 + nodes[0].size]
        return mix(struct.unpack_from('<I', data, at + 12)[0],
                   crc32c(value) if tree == 'free list' else version_of(value)) >> 8
    lower, upper = struct.unpack_from('<HH', data, at + 12)
    crc = crc32c(data[at + 10:at + lower])
    if form == 'branch' or tree in ('free list', 'names') or all(n.overflow for n in nodes):
        return crc32c(data[at + upper:at + 4096], crc) >> 8
    for n in nodes:
        crc = crc32c(data[n.at:n.value + 8 * bool(n.overflow)], crc)
        if not n.overflow:
            crc = mix(crc, version_of(data[n.value:n.value + n.size]))
    return crc >> 8


def without_checksum(folder):
    """The pages in use for which data.sum does not have the right entry."""
    data, sums = ((folder / name).read_bytes() for name in ('data.mdb', 'data.sum'))

    def entry(page):
        a, b, c = checksum_of(data, page).to_bytes(3)
        return bytes([a, b, c, a ^ b ^ c ^ 0xA5])
    return [page[:3] for page in pages_in_use(data) if sums[page.at // 1024:][:4] != entry(page)]
