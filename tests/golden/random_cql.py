"""Random statements such as applications and people at a shell send, from a seed: tables with keys,
columns and indexes of all types, and writes and reads that fit them, now and then with a mistake.
Used by random_statements.py.

Two correct servers give the same responses: timestamps are given or grow, and what depends on the
clock is either masked or fixed by the time that the request carries.
"""

import collections
import json
import random
import re
import struct

from run import Statement

# A value in its three forms: in a statement, in JSON, and in the directives `bind` and `execute`.
Value = collections.namedtuple('Value', 'cql json bind')
Type = collections.namedtuple('Type', 'kind args')  # args: types, or (name, fields) of a UDT
NULL = Value('null', 'null', 'null')
Column = collections.namedtuple('Column', 'name type')

INTS = {'tinyint': 8, 'smallint': 16, 'int': 32, 'bigint': 64}
NATIVE = ('ascii bigint blob boolean date decimal double duration float inet int smallint text '
          'time timestamp timeuuid tinyint uuid varint').split()
COMMON = 'int int int text text text bigint uuid timestamp boolean double decimal blob'.split()
MAY_BE_EMPTY = 'bigint boolean decimal double float inet int timestamp uuid varint'.split()
TIME_FUNCTIONS = 'to_date to_timestamp to_unix_timestamp toDate toTimestamp'.split()
COLLECTION_FUNCTIONS = ('collection_count collection_min collection_max collection_sum '
                        'collection_avg map_keys map_values').split()
NUMBERS = set(INTS) | {'float', 'double', 'decimal', 'varint'}
TEXTS = ['', 'a', 'b', 'ab', 'B', 'é', '日本', "it's", 'a b', '😀', 'say "x"', '10', 'Z', '\\n', '%a_']
UUIDS = ['00000000-0000-0000-0000-000000000000', '11111111-1111-4111-8111-111111111111',
         'ffffffff-ffff-4fff-bfff-ffffffffffff', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11']
TIMEUUIDS = ['50554d6e-29bb-11e5-b345-feff819cdc9f', '00000000-0000-1000-8080-808080808080',
             'd2177dd0-eaa2-11de-a572-001b779c76e3', 'd2177dd0-eaa2-11de-a572-001b779c76e4',
             '13813fff-1dd2-11b2-8080-808080808080', '12345678-1234-1123-9234-123456789abc']
INETS = {'127.0.0.1': '7f000001', '10.0.0.255': '0a0000ff', '::1': '0' * 31 + '1',
         '2001:db8::ff': '20010db80000000000000000000000ff'}
DATES = {'1970-01-01': 0, '1969-12-31': -1, '2024-02-29': 19782, '1582-10-15': -141427,
         '0001-01-01': -719162, '9999-12-31': 2932896}
TIMESTAMPS = {'1970-01-01T00:00:00Z': 0, '1969-12-31 23:59:59.999+0000': -1,
              '2024-02-29 12:30:45.123+0000': 1709209845123,
              '2024-02-29T14:30:45+0200': 1709209845000,
              '1900-01-01': -2208988800000, '9999-12-31 23:59:59Z': 253402300799000}
TIMES = {'00:00:00': 0, '12:34:56.789': 45296789000000, '23:59:59.999999999': 86399999999999,
         '08:00:00.000000001': 28800000000001}
DURATIONS = {'1h': (0, 0, 3600 * 10**9), '2d': (0, 2, 0), '1y2mo3d4h5m6s': (14, 3, 14706 * 10**9),
             '-1d': (0, -1, 0), 'P1M': (1, 0, 0), 'PT5S': (0, 0, 5 * 10**9)}


def varint(n):
    return n.to_bytes((n if n >= 0 else ~n).bit_length() // 8 + 1, 'big', signed=True)


def vint(n):
    """The variable-length form of a signed number in a duration."""
    n = (n << 1) ^ (n >> 63)
    extra = max(0, (n.bit_length() - 1) // 7)
    if extra >= 8:
        return b'\xff' + n.to_bytes(8, 'big')
    head = 0xff & ~(0xff >> extra)
    data = bytearray(n.to_bytes(extra + 1, 'big'))
    data[0] |= head
    return bytes(data)


def quote(text):
    return "'" + text.replace("'", "''") + "'"


def marker(bind):
    """A bind marker with its value. Generator.statement() moves the value to a directive."""
    return f'«{bind}»'


def type_text(t, frozen=False):
    if t.kind in ('list', 'set', 'map', 'tuple', 'vector'):
        inside = ', '.join(x if isinstance(x, str) else type_text(x) for x in t.args)
        text = f'{t.kind}<{inside}>'
    elif t.kind == 'frozen':
        return type_text(t.args[0], True)
    else:
        text = t.args[0] if t.kind == 'udt' else t.kind
    return f'frozen<{text}>' if frozen else text


class Generated(Statement):
    def __init__(self, text, directives):
        super().__init__(re.sub('«.*?»', '?', text), directives, 0)
        self.with_values = re.sub('[«»]', '', text)


class Table:
    def __init__(self, name):
        self.name = name
        self.partition, self.clustering, self.static, self.regular = [], [], [], []
        self.descending = set()     # names of clustering columns
        self.frozen = set()         # names of columns
        self.indexed = {}           # column name: 'sai' or 'legacy'
        self.counter = self.compact = self.transactional = False
        self.expires = False        # it has a default TTL
        self.views = []             # Tables
        self.timed = False          # all writes name their timestamp, none has conditions
        self.hot = {}               # column name: values that most statements use

    def key(self):
        return self.partition + self.clustering

    def values(self):
        return self.static + self.regular

    def columns(self):
        return self.key() + self.values()


class Generator:
    ABSENT_JSON = 'null', '""'

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.types, self.tables = [], []
        self.binds = False          # the statement in the making has markers
        self.partition = None       # in a batch for one partition: its values, by column name
        self.steps = 0
        # The time that requests carry, so that TTLs expire without waiting; or None.
        self.now = 2_100_000_000 if self.chance(0.4) else None
        self.erred = False          # the statement in the making has a mistake
        self.ttls = 0
        self.names = 0

    # ---- chance

    def chance(self, p):
        return self.random.random() < p

    def pick(self, *items):
        return self.random.choice(items)

    def one(self, items):
        return self.random.choice(list(items))

    def some(self, items, least=1, most=None):
        items = list(items)
        most = min(len(items), most or len(items))
        return self.random.sample(items, self.random.randint(min(least, most), most))

    # ---- types and values

    def native(self, key=False):
        kind = self.one(COMMON if self.chance(0.6) else NATIVE)
        return Type('int' if key and kind == 'duration' else kind, ())

    def type(self, depth=2, key=False):
        if depth == 0 or self.chance(0.55):
            return self.native(key)
        kind = self.pick('list', 'set', 'map', 'tuple', 'udt', 'list', 'set', 'map', 'vector')
        if kind == 'udt' and self.types:
            name, fields = self.one(self.types)
            if not key or not any(f.type.kind == 'duration' for f in fields):
                return Type('udt', (name, fields))
        if kind == 'vector':
            return Type('vector', (Type('float', ()), str(self.random.randint(1, 3))))
        if kind == 'map':
            keys = self.inner(depth, True)
            return Type('map', (keys, self.pick(keys, self.inner(depth, key))))
        if kind in ('list', 'set'):
            return Type(kind, (self.inner(depth, key or kind == 'set'),))
        return Type('tuple', tuple(self.inner(depth, key)
                                   for _ in range(self.random.randint(1, 3))))

    def inner(self, depth, key):
        t = self.type(depth - 1 if self.chance(0.4) else 0, key)
        return t if t.kind in NATIVE or t.kind in ('vector', 'tuple') else Type(
            'frozen', (t,))

    def value(self, t):
        kind, args = t
        if kind == 'frozen':
            return self.value(args[0])
        if kind in ('list', 'set', 'vector'):
            count = int(args[1]) if kind == 'vector' else self.pick(0, 1, 2, 2, 3)
            items = [self.value(args[0]) for _ in range(count)]
            if kind == 'set':
                items = list({i.cql: i for i in items}.values())
            text = ', '.join(i.cql for i in items)
            bind = (f"0x{''.join(self.float_hex(i.cql) for i in items)}" if kind == 'vector'
                    else f"[{', '.join(str(i.bind) for i in items)}]")
            # Cassandra keeps the order of a set that is bound, and then does not find it.
            if kind == 'set' and len(items) > 1 or any(i.bind is None for i in items):
                bind = None
            return Value(f'{{{text}}}' if kind == 'set' else f'[{text}]',
                         f"[{', '.join(i.json for i in items)}]", bind)
        if kind == 'map':
            items = {k.bind: (k, self.value(args[1]))
                     for k in (self.value(args[0]) for _ in range(self.pick(0, 1, 2, 2)))}.values()
            return Value(f"{{{', '.join(f'{k.cql}: {v.cql}' for k, v in items)}}}",
                         f"{{{', '.join(f'{self.json_key(k.json)}: {v.json}' for k, v in items)}}}",
                         None if len(items) > 1 or any(None in (k.bind, v.bind) for k, v in items)
                         else f"{{{', '.join(f'{k.bind}={v.bind}' for k, v in items)}}}")
        if kind in ('tuple', 'udt'):
            names = [f.name for f in args[1]] if kind == 'udt' else None
            items = [Value('null', 'null', 'null') if self.chance(0.08) else self.value(x)
                     for x in ([f.type for f in args[1]] if names else args)]
            bind = (None if any(i.bind is None for i in items)
                    else f"({', '.join(i.bind for i in items)})")
            if not names:
                return Value(f"({', '.join(i.cql for i in items)})",
                             f"[{', '.join(i.json for i in items)}]", bind)
            pairs = list(zip(names, items))
            return Value(f"{{{', '.join(f'{n}: {i.cql}' for n, i in pairs)}}}",
                         f"{{{', '.join(f'{json.dumps(n)}: {i.json}' for n, i in pairs)}}}", bind)
        return self.native_value(kind)

    @staticmethod
    def json_key(text):
        return text if text[0] == '"' else json.dumps(text)

    @staticmethod
    def float_hex(text):
        return struct.pack('>f', float(text)).hex()

    def native_value(self, kind):
        r = self.random
        if kind in INTS or kind == 'varint':
            bits = INTS.get(kind, 100)
            n = r.randint(0, self.pick(4, 4, 30)) if self.chance(0.85) else self.pick(
                -1, 2**(bits - 1) - 1, -2**(bits - 1), 100)
            return Value(str(n), str(n), f'{kind}:{n}')
        if kind in ('text', 'ascii'):
            text = self.one(TEXTS)
            text = text if kind == 'text' or text.isascii() else 'c'
            return Value(quote(text), json.dumps(text, ensure_ascii=False), f'text:{quote(text)}')
        if kind == 'blob':
            text = self.pick('0x', '0x00', '0xff', '0x0102', '0xCAFE', '0x' + 'ab' * 40)
            return Value(text, f'"{text}"', text)
        if kind == 'boolean':
            text = self.pick('true', 'false')
            return Value(text, text, f'boolean:{text}')
        if kind in ('uuid', 'timeuuid'):
            text = self.one(UUIDS if kind == 'uuid' else TIMEUUIDS)
            return Value(text, f'"{text}"', f'uuid:{quote(text)}')
        if kind == 'inet':
            text = self.one(INETS)
            return Value(quote(text), f'"{text}"', f'0x{INETS[text]}')
        if kind == 'date':
            text = self.one(DATES)
            return Value(quote(text), f'"{text}"', f'0x{DATES[text] + 2**31:08x}')
        if kind == 'time':
            text = self.one(TIMES)
            return Value(quote(text), f'"{text}"', f'time:{TIMES[text]}')
        if kind == 'timestamp':
            text = self.one(TIMESTAMPS)
            n = TIMESTAMPS[text]
            if self.chance(0.2):
                return Value(str(n), str(n), f'timestamp:{n}')
            return Value(quote(text), f'"{text}"', f'timestamp:{n}')
        if kind == 'duration':
            text = self.one(DURATIONS)
            return Value(text, f'"{text}"', '0x' + b''.join(map(vint, DURATIONS[text])).hex())
        if kind == 'decimal':
            # No two are equal but for their scale: which of those a row keeps is not defined.
            unscaled, scale = self.pick((0, 0), (1, 0), (15, 1), (-15, 1), (2, 0), (1, -10),
                                        (12345678901234567891, 5), (1, 2))
            text = f'{unscaled}e{-scale}' if scale < 0 else (
                str(unscaled) if not scale else '123456789012345.67891' if scale == 5
                else f'{unscaled / 10**scale}')
            # As a string: in JSON a number with a point loses digits in Cassandra.
            data = struct.pack('>i', scale) + varint(unscaled)
            return Value(text, f'"{text}"', f'0x{data.hex()}')
        text = self.pick('0.0', '1.5', '-1.5', '1.0', '2.25', '3', 'NaN', 'Infinity', '-Infinity',
                         '-0.0', '1e30', '0.1')
        return Value(text, text if text[-1].isdigit() else f'"{text}"', f"{kind}:{text}")

    def value_or_empty(self, t):
        if t.kind in MAY_BE_EMPTY and self.chance(0.03):
            return Value(f'blob_as_{t.kind}(0x)', '""', '0x')
        return self.value(t)

    def hot(self, table, column):
        """A value of a column, mostly one that other statements use as well."""
        if self.partition and column.name in self.partition:
            return self.partition[column.name]
        is_key = [column] == table.partition
        if column.name not in table.hot:
            count = (2 if column in table.partition else
                     max(2, 5 - len(table.clustering)) if column in table.clustering else
                     self.pick(3, 8))
            values = (self.value_or_empty(column.type) for _ in range(30))
            table.hot[column.name] = [v for v in values
                                      if not is_key or v.bind not in ("text:''", '0x')][:count]
        return (self.one(table.hot[column.name]) if self.chance(0.97)
                else self.value_or_empty(column.type))

    def number(self, kind, *choices):
        n = self.one(choices)
        return self.put(Value(str(n), str(n), f'{kind}:{n}'))

    def term(self, table, column):
        """A value of a column, sometimes computed or with markers inside."""
        kind, args = column.type
        if kind == 'tuple' and self.chance(0.2):
            return f"({', '.join(self.put(self.value(x)) for x in args)})"
        if kind == 'udt' and self.chance(0.2):
            fields = (f'{f.name}: {self.put(self.value(f.type))}' for f in self.some(args[1]))
            return f"{{{', '.join(fields)}}}"
        value = self.hot(table, column)
        if self.chance(0.05):
            return self.call(column.type, value)
        if self.binds and column in table.values() and self.chance(0.1):
            return marker(self.pick('null', 'unset'))
        return self.put(value)

    def mistake(self, p=0.005):
        """Whether to err here. A statement has one mistake at most: of two, either may be told."""
        if self.erred or not self.chance(p):
            return False
        self.erred = True
        return True

    def call(self, t, value):
        """A function that makes a value of the type."""
        if self.chance(0.4) or t.kind not in NATIVE or t.kind == 'blob':
            return f'from_json({self.text(value.json)})'
        argument = f'({t.kind}) {self.put(value, 0.2)}'
        forms = [f'blob_as_{t.kind}({t.kind}_as_blob({argument}))', argument]
        if t.kind in NUMBERS:
            forms += [f'abs({argument})', f'{argument} + ({t.kind}) 1']
        elif t.kind in ('timestamp', 'date'):
            forms += [f'to_timestamp(to_date({argument}))' if t.kind == 'timestamp' else
                      f'to_date(to_timestamp({argument}))', f'{argument} - 1d']
        elif t.kind == 'timeuuid':
            forms += [f"{self.pick('min', 'max')}_timeuuid(to_timestamp({argument}))"]
        return self.one(forms)

    def text(self, text):
        return self.put(Value(quote(text), None, f'text:{quote(text)}'))

    def put(self, value, absent=0.04):
        """A value as a literal or a marker. `absent` is the chance of null, unset or empty."""
        if self.binds and self.mistake(absent):
            return marker(self.pick('null', 'unset', '0x'))
        if self.mistake(0.004):
            return self.value(self.one(Type(x, ()) for x in ('int', 'uuid', 'boolean', 'date'))).cql
        if self.mistake(absent / 8):
            return 'null'
        if not self.binds or value.bind is None or self.chance(0.15):
            return value.cql
        return marker(value.bind)

    def name(self, column):
        return 'nosuch' if self.mistake(0.001) else column.name

    # ---- schema

    def create_types(self):
        for i in range(self.random.randint(0, 2)):
            fields = [Column(f'f{j}', self.inner(1, False))
                      for j in range(self.random.randint(1, 3))]
            self.types.append((f'u{i}', fields))
            yield f"CREATE TYPE u{i} ({', '.join(f'{f.name} {type_text(f.type)}' for f in fields)})"

    def column_text(self, table, column):
        static = ' static' * (column in table.static)
        return f'{column.name} {type_text(column.type, column.name in table.frozen)}{static}'

    def key_column(self, name):
        return Column(name, self.type(1, True) if self.chance(0.2) else self.native(True))

    def create_table(self, name):
        t = Table(name)
        self.tables.append(t)
        t.counter = self.chance(0.1)
        t.timed = not t.counter and self.chance(0.35)
        t.partition = [self.key_column(f'p{i}') for i in range(self.pick(1, 1, 1, 2, 3))]
        t.clustering = [self.key_column(f'c{i}') for i in range(self.pick(0, 1, 1, 2, 2, 3))]
        t.frozen = {c.name for c in t.key() if c.type.kind not in NATIVE}
        # Descending collections and vectors are none to Cassandra's functions and operators.
        t.descending = {c.name for c in t.clustering
                        if c.type.kind in NATIVE and self.chance(0.35)}
        kind = (lambda: Type('counter', ())) if t.counter else self.type
        t.static = [Column(f's{i}', kind()) for i in range(self.pick(0, 0, 1, 2))
                    if t.clustering]
        t.regular = [Column(f'v{i}', kind()) for i in range(self.random.randint(
            1 if t.counter else 0, 5))]
        t.frozen |= {c.name for c in t.values() if c.type.kind not in (*NATIVE, 'counter')
                     and self.chance(0.4)}
        if self.chance(0.06):
            t.compact, t.static = True, []
            t.regular = t.regular[:1] if t.clustering else t.regular or [Column('v0', kind())]
            t.frozen |= {c.name for c in t.regular if c.type.args}
        columns = [self.column_text(t, c) for c in t.columns()]
        key = ', '.join(c.name for c in t.partition)
        key = f'({key})' if len(t.partition) > 1 or self.chance(0.3) else key
        key = ', '.join([key, *(c.name for c in t.clustering)])
        text = f"CREATE TABLE {name} ({', '.join(columns)}, PRIMARY KEY ({key}))"
        options = self.table_options(t)
        return text + (f" WITH {' AND '.join(options)}" if options else '')

    def table_options(self, t):
        options = ['COMPACT STORAGE'] * t.compact
        if t.descending:
            order = ', '.join(f"{c.name} {'DESC' if c.name in t.descending else 'ASC'}"
                              for c in t.clustering)
            options.append(f'CLUSTERING ORDER BY ({order})')
        if self.now and not t.counter and self.chance(0.2):
            t.expires = True
            options.append('default_time_to_live = 40')
        return options

    def create_view(self, t):
        view = Table(f'{t.name}_view')
        key = t.key() + self.some([c for c in t.regular if c.type.kind in COMMON], 0, 1)
        self.random.shuffle(key)
        split = self.random.randint(1, min(2, len(key)))
        view.partition, view.clustering = key[:split], key[split:]
        view.regular = [c for c in t.regular if c not in key and self.chance(0.8)]
        view.hot, view.frozen = t.hot, t.frozen
        view.descending = {c.name for c in view.clustering
                           if c.type.kind in NATIVE and self.chance(0.3)}
        t.views.append(view)
        where = [f'{c.name} IS NOT NULL' for c in key]
        where += [f'{c.name} >= {self.value(c.type).cql}' for c in t.clustering[:1]
                  if c.type.kind in INTS and self.chance(0.4)]
        primary = [f"({', '.join(c.name for c in view.partition)})",
                   *(c.name for c in view.clustering)]
        order = ', '.join(f"{c.name} {'DESC' if c.name in view.descending else 'ASC'}"
                          for c in view.clustering)
        return (f'CREATE MATERIALIZED VIEW {view.name} AS '
                f"SELECT {', '.join(c.name for c in view.columns())} FROM {t.name} "
                f"WHERE {' AND '.join(where)} PRIMARY KEY ({', '.join(primary)})"
                + (f' WITH CLUSTERING ORDER BY ({order})' if order else ''))

    def create_index(self, t):
        column = self.one(t.columns())
        target = column.name
        if column.type.kind in ('list', 'set', 'map'):
            target = (f'full({target})' if target in t.frozen else
                      f"{self.pick('values', 'keys', 'entries')}({target})"
                      if column.type.kind == 'map' else self.pick(target, f'values({target})'))
        # Vector indexes are approximate, so their results cannot be compared.
        has_vector = 'vector' in type_text(column.type)
        how = 'legacy' if has_vector else self.pick('sai', 'sai', 'legacy')
        t.indexed.setdefault(column.name, how)
        return f"CREATE INDEX ON {t.name} ({target})" + (" USING 'sai'" if how == 'sai' else '')

    def change_schema(self, t):
        kind = self.pick('add', 'add', 'drop', 'rename', 'type', 'type', 'truncate', 'describe')
        if t.views or t.indexed or t.compact:   # most changes of these would be refused
            kind = 'describe'
        for table in self.tables:               # values name the fields of their types
            table.hot.clear()
        if kind == 'type' and self.types:
            name, fields = self.one(self.types)
            if self.chance(0.3):
                i = self.random.randrange(len(fields))
                self.names += 1
                old = fields[i].name
                fields[i] = Column(f'r{self.names}', fields[i].type)
                return f'ALTER TYPE {name} RENAME {old} TO {fields[i].name}'
            self.names += 1
            fields.append(Column(f'f{self.names}x', self.native()))
            return f'ALTER TYPE {name} ADD {fields[-1].name} {fields[-1].type.kind}'
        if kind == 'drop' and len(t.regular) > 1:
            column = self.one(t.values())
            (t.static if column in t.static else t.regular).remove(column)
            return f'ALTER TABLE {t.name} DROP {column.name}'
        if kind == 'rename':
            columns = self.pick(t.partition, t.clustering or t.partition)
            i = self.random.randrange(len(columns))
            self.names += 1
            old, columns[i] = columns[i].name, Column(f'k{self.names}', columns[i].type)
            for names in (t.frozen, t.descending):
                if old in names:
                    names.add(columns[i].name)
            return f'ALTER TABLE {t.name} RENAME {old} TO {columns[i].name}'
        if kind == 'truncate':
            return f'TRUNCATE {t.name}'
        if kind == 'describe':
            return f'DESCRIBE TABLE {t.name}'
        self.names += 1
        column = Column(f'n{self.names}', Type('counter', ()) if t.counter else self.type())
        static = bool(t.clustering) and self.chance(0.2)
        (t.static if static else t.regular).append(column)
        return f"ALTER TABLE {t.name} ADD {self.column_text(t, column)}"

    # ---- writes

    def timestamp(self):
        """Timestamps grow slowly, so that they often tie or come out of order."""
        return self.steps // 10 + self.random.randint(1, 12)

    def using(self, t, ttl=True, timestamp=True):
        parts = []
        if t.timed and timestamp and self.chance(0.8):
            parts.append(f"TIMESTAMP {self.number('bigint', self.timestamp())}")
        if ttl and not t.counter and self.chance(0.25):
            self.ttls += 1
            seconds = [0, 100000 + 7919 * self.ttls % 40000 * 1000]
            if self.now:    # Cassandra maintains views and indexes by its own clock
                seconds = [0] if t.views or t.indexed else [0, 1, 3, 10, 30]
            parts.append(f"TTL {self.number('int', *seconds)}")
        self.random.shuffle(parts)
        return f" USING {' AND '.join(parts)}" if parts else ''

    def where_row(self, t, static=False):
        columns = t.partition if static else t.key()
        if self.mistake():
            columns = columns[:-1]
        parts = [f'{self.name(c)} = {self.put(self.hot(t, c))}' for c in columns]
        if self.chance(0.01 if self.partition else 0.08) and columns:
            i = self.random.randrange(len(columns))
            parts[i] = f'{columns[i].name} IN {self.items(t, columns[i])}'
        return ' AND '.join(parts)

    def items(self, t, column, most=3):
        """What follows IN."""
        count = self.random.randint(0 if self.chance(0.1) else 1, most)
        values = [self.hot(t, column) for _ in range(count)]
        if self.binds and self.chance(0.4) and all(v.bind for v in values):
            if self.mistake(0.08):
                return marker(self.pick('null', 'unset', '0x', '[null]', '[0x]'))
            return marker(f"[{', '.join(v.bind for v in values)}]")
        return f"({', '.join(map(self.put, values))})"

    def insert(self, t, conditional, timestamp):
        if t.counter:
            return self.update(t, conditional, timestamp)
        static = t.static and self.chance(0.15)
        columns = (t.partition if static else t.key()) + self.some(
            t.static if static else t.values(), self.pick(0, 1, 9))
        if self.mistake():
            columns = columns[1:]
        if self.chance(0.15):
            fields = ', '.join(
                f'{json.dumps(self.name(c))}: '
                + (self.one(self.ABSENT_JSON) if self.mistake(0.04) else self.hot(t, c).json)
                for c in columns)
            text = f"INSERT INTO {t.name} JSON {self.text('{' + fields + '}')}"
            text += self.pick('', '', ' DEFAULT UNSET', ' DEFAULT NULL')
        else:
            names = ', '.join(self.name(c) for c in columns)
            values = ', '.join('null' if c in t.values() and self.chance(0.05)
                               else self.term(t, c) for c in columns)
            text = f'INSERT INTO {t.name} ({names}) VALUES ({values})'
        return text + ' IF NOT EXISTS' * conditional + self.using(t, timestamp=timestamp)

    def element(self, c):
        """An index of a list, an element of a set or a key of a map."""
        if c.type.kind == 'list':
            return self.number('int', 0, 0, 0, 1, 1, 2, -1)
        return self.put(self.value(c.type.args[0]))

    def assignment(self, t, c):
        name, kind, args = self.name(c), c.type.kind, c.type.args
        if t.counter:
            n = self.number('bigint', *range(-3, 4), 2**63 - 1)
            return self.pick(f'{name} = {name} + {n}', f'{name} = {name} - {n}', f'{name} += {n}')
        if self.chance(0.05):
            return f'{name} = null'
        if kind == 'udt' and c.name not in t.frozen and self.chance(0.6):
            field = self.one(args[1])
            return f'{name}.{field.name} = {self.put(self.value(field.type))}'
        if kind in ('list', 'set', 'map') and self.chance(0.05 if c.name in t.frozen else 0.6):
            how = self.random.random()
            if kind == 'map' and how < 0.3:
                keys = self.put(self.value(Type('set', (args[0],))))
                return self.pick(f'{name} = {name} - {keys}', f'{name} -= {keys}')
            if kind != 'set' and how < 0.6:
                return f'{name}[{self.element(c)}] = {self.put(self.value(args[-1]), 0.2)}'
            value = self.term(t, c)
            forms = [f'{name} = {name} + {value}', f'{name} += {value}']
            if kind != 'map':
                forms += [f'{name} = {name} - {value}', f'{name} -= {value}']
            if kind == 'list':
                forms.append(f'{name} = {value} + {name}')
            return self.one(forms)
        return f'{name} = {self.term(t, c)}'

    def comparison(self, t, c):
        name, kind, args = c.name, c.type.kind, c.type.args
        element = None
        if kind in ('list', 'set', 'map') and self.chance(0.15):
            if kind == 'map' and self.chance(0.5):
                return f'{name} CONTAINS KEY {self.put(self.value(args[0]))}'
            return f'{name} CONTAINS {self.put(self.value(args[-1]))}'
        if kind in ('list', 'map') and self.chance(0.5):
            name, element = f'{name}[{self.element(c)}]', args[-1]
            if kind == 'map' and args[0] != args[1]:    # see the difference map-conditions
                return f"{name} {self.pick('=', '!=')} null"
        elif kind == 'udt' and self.chance(0.4):
            field = self.one(args[1])
            name, element = f'{name}.{field.name}', field.type

        def value():
            return self.put(self.value(element) if element else self.hot(t, c), 0.1)
        if self.chance(0.15):
            return f"{name} IN {f'({value()}, {value()})' if element else self.items(t, c)}"
        if self.chance(0.2):
            return f"{name} {self.pick('=', '!=')} {self.put(NULL)}"
        return f"{name} {self.pick('=', '=', '!=', '!=', '!=', '<', '>', '<=', '>=')} {value()}"

    def condition(self, t, static):
        columns = t.static if static and self.chance(0.95) else t.values()
        if self.chance(0.25) or not columns:
            return ' IF EXISTS'
        return ' IF ' + ' AND '.join(self.comparison(t, self.one(columns))
                                     for _ in range(self.pick(1, 1, 1, 2, 3)))

    def update(self, t, conditional, timestamp):
        if not t.values():
            return self.insert(t, conditional, timestamp)
        columns = self.some(t.static if t.static and self.chance(0.15) else t.values(), most=3)
        columns += [c for c in columns if c.type.args and self.chance(0.05)]
        static = all(c in t.static for c in columns) and self.chance(0.9)
        sets = ', '.join(self.assignment(t, c) for c in columns)
        return (f'UPDATE {t.name}{self.using(t, timestamp=timestamp)} SET {sets} '
                f'WHERE {self.where_row(t, static)}'
                + (self.condition(t, static) if conditional else ''))

    def delete(self, t, conditional, timestamp):
        what, where, static = '', None, False
        # The difference deleted-counter can hide others, so only one table deletes counters.
        if t.counter and (t is not self.tables[0] or self.chance(0.5)):
            return self.update(t, conditional, timestamp)
        if t.values() and self.chance(0.45):
            parts = []
            columns = self.some(t.values(), most=2)
            for c in columns:
                name, kind, args = c.name, c.type.kind, c.type.args
                part = self.chance(0.03 if name in t.frozen else 0.6)
                if kind in ('list', 'map', 'set') and part:
                    name += f'[{self.element(c)}]'
                elif kind == 'udt' and part:
                    name += f'.{self.one(args[1]).name}'
                parts.append(name)
            what, static = ' ' + ', '.join(parts), all(c in t.static for c in columns)
        using = self.using(t, self.chance(0.01), timestamp)
        if t.clustering and self.chance(0.02 if what else 0.2 if conditional else 0.6):
            where, static = self.where(t, self.random.randint(0, len(t.clustering))), True
        return (f'DELETE{what} FROM {t.name}{using} WHERE {where or self.where_row(t, static)}'
                + (self.condition(t, static) if conditional else ''))

    def write(self, t, conditions=0.3, timestamp=True):
        """`conditions` is the chance of an IF, in tables that can have one."""
        conditional = not t.timed and not t.counter and self.chance(conditions)
        return self.pick(self.insert, self.update, self.delete)(t, conditional, timestamp)

    def fix_partition(self, t):
        """Makes the rest of the statement use one partition, and sometimes one row."""
        self.partition = {c.name: self.hot(t, c) for c in self.pick(t.partition, t.key())}

    def batch(self, t):
        kind = 'COUNTER ' if t.counter else self.pick('', '', 'UNLOGGED ')
        if self.mistake(0.02):
            kind = self.pick('', 'COUNTER ', 'UNLOGGED ')
        timed = t.timed and self.chance(0.3)
        using = f" USING TIMESTAMP {self.number('bigint', self.timestamp())}" if timed else ''
        count = self.random.randint(1, 4)
        if self.chance(0.6):
            self.fix_partition(t)
            lines = [self.write(t, p, not timed) for p in [0.8] + [0.1] * count]
            self.random.shuffle(lines)
        else:
            same = [x for x in self.tables if (x.timed, x.counter, x.transactional)
                    == (t.timed, t.counter, t.transactional)]
            lines = [self.write(self.one(same), 0.02, not timed) for _ in range(count)]
        return f"BEGIN {kind}BATCH{using} {'; '.join(lines)}; APPLY BATCH"

    # ---- reads

    def where(self, t, clustering):
        """Restrictions of the partition key and of the first clustering columns; the last of them
        may be a slice."""
        # Cassandra fails on an empty token range of a transactional table.
        if not self.partition and not t.transactional and self.chance(0.05):
            names = ', '.join(c.name for c in t.partition)
            values = ', '.join(self.put(self.hot(t, c)) for c in t.partition)
            value = self.pick(f'token({values})', self.number('bigint', 0, -2**63))
            return f"token({names}) {self.pick('>', '<=', '>=', '<', '=')} {value}"
        parts = [f'{self.name(c)} IN {self.items(t, c)}' if not self.partition and self.chance(0.15)
                 else f'{self.name(c)} = {self.term(t, c)}' for c in t.partition]
        columns = t.clustering[:clustering]
        for i, c in enumerate(columns):
            if self.chance(0.15):
                parts.append(self.tuple_relation(t, columns[i:]))
                break
            if i == len(columns) - 1 and self.chance(0.6):
                parts.append(self.slice(t, c))
            elif self.chance(0.12):
                parts.append(f'{c.name} IN {self.items(t, c)}')
            else:
                parts.append(f'{c.name} = {self.term(t, c)}')
        return ' AND '.join(parts)

    def bounds(self):
        return self.some([self.pick('>', '>='), self.pick('<', '<=')])

    def slice(self, t, c):
        return ' AND '.join(f'{c.name} {operator} {self.put(self.hot(t, c), 0.2)}'
                            for operator in self.bounds())

    def tuple_relation(self, t, columns):
        def row(some):
            values = [self.hot(t, c) for c in some]
            if not (self.binds and self.chance(0.4) and all(v.bind for v in values)):
                return f"({', '.join(map(self.put, values))})"
            if self.mistake(0.15):
                return marker(self.pick('null', 'unset', '0x', '(null)', f'({values[0].bind})'))
            return marker(f"({', '.join(v.bind for v in values)})")

        def names(some):
            return f"({', '.join(c.name for c in some)})"
        if self.chance(0.25):
            return f'{names(columns)} IN ({row(columns)}, {row(columns)})'
        if self.chance(0.2):
            return f'{names(columns)} = {row(columns)}'
        shorter = columns[:self.random.randint(1, len(columns))]
        return ' AND '.join(f'{names(some)} {operator} {row(some)}'
                            for some, operator in zip((columns, shorter), self.bounds()))

    def relation(self, t, c):
        """A restriction of any column, such as indexes and filtering answer."""
        name, kind, args = self.name(c), c.type.kind, c.type.args
        frozen = c.name in t.frozen
        if kind in ('list', 'set', 'map') and self.chance(0.1 if frozen else 0.75):
            if kind == 'map' and self.chance(0.5):
                if self.chance(0.5):
                    return f'{name} CONTAINS KEY {self.put(self.value(args[0]))}'
                return (f"{name}[{self.put(self.value(args[0]))}] {self.pick('=', '=', '>', '<=')} "
                        f'{self.put(self.value(args[1]))}')
            return f'{name} CONTAINS {self.put(self.value(args[-1]))}'
        if self.chance(0.08):
            return f'{name} IN {self.items(t, c)}'
        if self.chance(0.02):
            return f'{name} IS NOT NULL'
        operator = self.pick('=', '=', '=', '>', '>=', '<', '<=')   # 5.0 refuses !=
        return f'{name} {operator} {self.put(self.hot(t, c))}'

    def cast(self, name, kind, targets):
        """Not to its own type: Cassandra refuses that of a descending column."""
        return f'cast({name} AS {self.one(x for x in targets if x != kind)})'

    def selector(self, t, mask):
        c = self.one(t.columns())
        name, kind, args = c.name, c.type.kind, c.type.args
        choices = [name, name, name]
        if c in t.values():
            if t.timed:
                choices += [f'writetime({name})', f'maxwritetime({name})']
                if kind in ('set', 'map') and args[0].kind in NATIVE:
                    choices += [f'writetime({name}[{self.value(args[0]).cql}])']
                if kind == 'udt':
                    choices += [f'writetime({name}.{self.one(args[1]).name})']
            if kind != 'counter':
                choices += [f'ttl({name})']
        if kind in NUMBERS:
            other = self.one([x.name for x in t.columns() if x.type.kind in NUMBERS])
            choices += [f'{name} {self.pick(*"+-*%/")} {self.pick("1", "2", "1.5", other)}',
                        f'-{name}', f'{self.pick("abs", "round", "exp", "log")}({name})',
                        f'sum({name})', f'avg({name})',
                        self.cast(name, kind, [*sorted(NUMBERS), 'text'])]
        elif kind in ('timestamp', 'date', 'timeuuid'):
            choices += [f'{self.one(TIME_FUNCTIONS)}({name})',
                        self.cast(name, kind, ['text', 'date', 'timestamp']),
                        f'floor({name}, {self.pick("1d", "1h", "2mo", "1y", "30m")})',
                        f'{name} {self.pick("+", "-")} {self.pick("1d", "2mo", "1h")}']
        elif kind in ('text', 'ascii', 'boolean', 'uuid', 'inet', 'time', 'counter', 'duration'):
            choices += [self.cast(name, kind, ['text', 'int', 'ascii'])]
        elif kind in ('list', 'set', 'map'):
            choices += [f'{self.one(COLLECTION_FUNCTIONS)}({name})',
                        f'{name}[0]']
            if args[0].kind in NATIVE:
                keys = self.put(self.value(args[0]), 0.2), self.put(self.value(args[0]), 0.2)
                choices += [f'{name}[{keys[0]}]', f"{name}[{'..'.join(keys)}]"]
        elif kind == 'udt':
            choices += [f'{name}.{self.one(args[1]).name}'] * 3
        elif kind == 'vector':
            how = self.pick('cosine', 'euclidean', 'dot_product')
            choices += [f'similarity_{how}({name}, {self.value(c.type).cql})']
        if kind != 'timeuuid':      # of which Cassandra's drivers do not know the result's type
            choices += [f'{self.pick("min", "max", "mask_default", "mask_null")}({name})']
        choices += [f'count({name})', f'to_json({name})', 'count(*)',
                    f"token({', '.join(x.name for x in t.partition)})",
                    f'{kind}_as_blob({name})' if kind in NATIVE else name]
        text = self.one(choices)
        if text.startswith('ttl(') and not self.now:
            alias = f'ttl_{name}'
            mask.append(alias)
            return f'{text} AS {alias}'
        return text + (self.pick(' AS x', ' AS "X y"') if self.chance(0.06) else '')

    def select(self, t, directives):
        mask = []
        what = self.random.random()
        distinct = what < 0.07
        if distinct:
            columns = 'DISTINCT ' + ', '.join(
                c.name for c in t.partition + self.some(t.static, 0))
        elif what < 0.45:
            columns = '*'
        elif what < 0.6:
            columns = ', '.join(self.name(c) for c in self.some(t.columns()))
        else:
            columns = ', '.join(self.selector(t, mask) for _ in range(self.random.randint(1, 3)))
        json_rows = not mask and self.chance(0.08)
        text = f"SELECT {'JSON ' * json_rows}{columns} FROM {t.name}"
        how, filtering = self.random.random(), self.chance(0.03)
        depth = 0
        if how < 0.2:
            parts = []
        elif how < 0.65 or distinct:
            depth = 0 if distinct else self.random.randint(0, len(t.clustering))
            parts = [self.where(t, depth)]
            if self.chance(0.12):
                parts.append(self.relation(t, self.one(t.columns())))
                filtering = self.chance(0.8)
        else:
            indexed = [c for c in t.columns() if c.name in t.indexed]
            columns = self.some(indexed if indexed and self.chance(0.7) else t.columns(), most=3)
            parts = [self.relation(t, c) for c in columns]
            filtering = self.chance(0.4 if indexed else 0.85)
        if parts:
            text += ' WHERE ' + ' AND '.join(parts)
        if self.chance(0.08):
            columns = t.key()[:self.random.randint(
                1 if self.chance(0.1) else len(t.partition), len(t.key()))]
            names = [c.name for c in columns]
            if columns[-1] in t.clustering and columns[-1].type.kind in ('timestamp', 'date'):
                names[-1] = f'floor({names[-1]}, {self.pick("1d", "1mo", "1y")})'
            text += f" GROUP BY {', '.join(names)}"
        # Rows of several partitions that are JSON stay unsorted in Cassandra.
        if t.clustering and not json_rows and self.chance(0.2 if how >= 0.2 else 0.03):
            turn = self.chance(0.5)
            columns = t.clustering[:self.random.randint(1, len(t.clustering))]
            text += ' ORDER BY ' + ', '.join(
                c.name + (' DESC' if (c.name in t.descending) != turn else self.pick('', ' ASC'))
                for c in columns)
        if self.chance(0.08):
            text += f" PER PARTITION LIMIT {self.number('int', 1, 1, 2, 3, 0)}"
        if self.chance(0.15):
            text += f" LIMIT {self.number('int', 1, 2, 3, 5, 10, 10, 0)}"
        if filtering:
            text += ' ALLOW FILTERING'
        if mask:
            directives.append(('mask', ' '.join(mask)))
        if 0.2 <= how < 0.65 and self.chance(0.2):
            directives.append(('cl', self.pick('SERIAL', 'LOCAL_SERIAL')))
        if self.chance(0.5):
            directives.append(('page', str(self.pick(1, 1, 2, 3, 5, 100))))
        return text

    # ---- a round

    def any_text(self, t, directives):
        what = self.random.random()
        if what < 0.002:
            return self.change_schema(t)
        if what < 0.1:
            return self.insert(t, False, True)
        if what < 0.42:
            return self.write(t)
        if what < 0.57:
            return self.batch(t)
        text = self.select(self.one([t, *t.views]), directives)
        is_plain = not self.erred and not self.binds and not directives
        return self.mistyped(text) if is_plain and self.chance(0.05) else text

    def statement(self):
        """The next statement, with its directives."""
        self.binds, self.erred, self.partition = self.chance(0.5), False, None
        self.steps += 1
        t, directives = self.one(self.tables), []
        text = self.any_text(t, directives)
        values = ', '.join(re.findall('«(.*?)»', text))
        if re.match(r'BEGIN \w* ?BATCH (?!USING)', text) and self.chance(0.4):
            directives.append(('batch', values))
        elif values:
            directives += self.pick([('prepare', ''), ('execute', values)], [('bind', values)])
        if t.timed:
            directives.append(('timestamp', str(self.timestamp())))
        if self.now:
            self.now += self.chance(0.1)
            directives.append(('now', str(self.now)))
        return Generated(text, [*directives, ('cl', 'QUORUM')])

    def dumps(self, t):
        """The statements that read all data of a table and of its views."""
        columns, mask = [c.name for c in t.columns()], []
        for c in [] if t.counter else t.values():
            columns += [f'writetime({c.name})'] * t.timed + [f'ttl({c.name})']
            mask.append(f'ttl({c.name})')
        directives = [('cl', 'QUORUM'),
                      ('now', str(self.now)) if self.now else ('mask', ' '.join(mask))]
        return [Statement(f"SELECT {', '.join(columns)} FROM {t.name}", directives, 0),
                *(Statement(f'SELECT * FROM {v.name}', directives, 0) for v in t.views)]

    def mistyped(self, text):
        """The statement without one of its words or signs, or with one twice."""
        words = re.findall(r"'(?:[^']|'')*'|\w+|\s+|.", text)
        i = self.one(i for i, word in enumerate(words) if not word.isspace())
        words[i] = self.pick('', '', f'{words[i]} {words[i]}', words[i][:-1])
        return ''.join(words)

    def schema(self):
        """The statements that make the types and tables."""
        out = [Statement(text, [], 0) for text in self.create_types()]
        for i in range(3):
            out.append(Statement(self.create_table(f't{i}'), [], 0))
        for t in self.tables:
            if t.counter or t.compact or t.transactional or t.expires:
                continue
            if not t.static and self.chance(0.35):
                out.append(Statement(self.create_view(t), [], 0))
            elif self.chance(0.4):
                out += [Statement(self.create_index(t), [], 0)
                        for _ in range(self.random.randint(1, 3))]
        return out
