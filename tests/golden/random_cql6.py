"""Adds the CQL of Cassandra 6 to the random statements of random_cql.py: transactions, constraints,
and the new operators and functions."""

from random_cql import INTS, NATIVE, NUMBERS, Generator


class Generator6(Generator):
    ABSENT_JSON = ('null',)     # an invalid empty value blocks a transactional table in Cassandra

    def __init__(self, seed):
        super().__init__(seed)
        self.now = None     # transactions ignore the time that a request carries
        self.lets = None    # in a transaction: the table of each LET, by its name

    def table_options(self, t):
        if t.counter or t.compact or self.chance(0.25):
            return super().table_options(t)
        t.transactional, t.timed = True, False
        return [*super().table_options(t), "transactional_mode = 'full'"]

    def column_text(self, table, column):
        text, kind = super().column_text(table, column), column.type.kind
        # Cassandra ignores constraints in COMPACT STORAGE tables.
        if table.compact or column not in table.regular or self.chance(0.85):
            return text
        if kind in INTS:
            return text + self.pick(f' CHECK {column.name} < 20', ' CHECK NOT NULL')
        if kind in ('text', 'blob'):
            return text + f" CHECK {self.pick('LENGTH', 'OCTET_LENGTH')}() < 4"
        return text

    def slice(self, t, c):
        how = self.random.random()
        if how < 0.3:
            low, high = (self.put(self.hot(t, c), 0.1) for _ in range(2))
            return f'{c.name} BETWEEN {low} AND {high}'
        if how < 0.45:
            return f'{c.name} != {self.put(self.hot(t, c), 0.1)}'
        if how < 0.6:
            return f'{c.name} NOT IN {self.items(t, c)}'
        return super().slice(t, c)

    def relation(self, t, c):
        if c.type.kind in NATIVE and self.chance(0.5):
            return self.slice(t, c)
        text = super().relation(t, c)
        return self.pick(text, text.replace(' CONTAINS', ' NOT CONTAINS').replace('] =', '] !='))

    def selector(self, t, mask):
        c = self.one(t.columns())
        if c.type.kind in NATIVE and self.chance(0.1):
            return f"{self.pick('length', 'octet_length')}({c.name})"
        return super().selector(t, mask)

    def using(self, t, ttl=True, timestamp=True):
        # Cassandra loses the values of a conditional update with a TTL in such a table.
        return super().using(t, ttl and not t.transactional, timestamp)

    def items(self, t, column, most=3):
        # Cassandra fails on duplicates in the IN of a range deletion.
        return super().items(t, column, 1 if column in t.clustering[:-1] else most)

    def change_schema(self, t):
        text = super().change_schema(t)     # DESCRIBE shows the table options of 5.0
        return f'SELECT * FROM {t.name}' if text.startswith('DESCRIBE') else text

    def term(self, table, column):
        names = [f'{name}.{c.name}' for name, t in (self.lets or {}).items() for c in t.values()
                 if t is table and c == column]
        return self.one(names) if names and self.chance(0.2) else super().term(table, column)

    def assignment(self, t, c):
        if self.lets is not None and c.type.kind in NUMBERS and self.chance(0.3):
            return f"{c.name} {self.pick('+=', '-=')} {self.term(t, c)}"
        return super().assignment(t, c)

    def reference(self):
        """A reference to a column, element or field of a LET, and a value that it may have."""
        name, t = self.one(self.lets.items())
        c = self.one(t.values() or t.columns())
        name, (kind, args) = f'{name}.{c.name}', c.type
        if kind in ('map', 'set') and args[0].kind in NATIVE and self.chance(0.3):
            return f'{name}[{self.element(c)}]', self.value(args[-1])
        if kind == 'udt' and self.chance(0.3):
            field = self.one(args[1])
            return f'{name}.{field.name}', self.value(field.type)
        return name, self.hot(t, c)

    def test(self):
        name, value = self.reference()
        if self.chance(0.4):
            return f"{self.pick(name, self.one(self.lets))} IS {self.pick('', 'NOT ')}NULL"
        return f"{name} {self.pick('=', '!=', '!=', '<', '<=', '>', '>=')} {self.put(value, 0.1)}"

    def transaction(self, t):
        tables = [x for x in self.tables if x.transactional]
        self.lets = {name: self.pick(t, self.one(tables)) for name in 'xy'[:self.pick(0, 1, 1, 2)]}
        parts = []
        for name, x in self.lets.items():
            columns = self.pick(x.key(), x.key(), x.partition)
            where = ' AND '.join(f'{c.name} = {self.put(self.hot(x, c))}' for c in columns)
            limit = '' if columns == x.key() else f" LIMIT {self.number('int', 1)}"
            parts.append(f'LET {name} = (SELECT * FROM {x.name} WHERE {where}{limit});')
        if self.lets and self.chance(0.5):
            parts.append(f'SELECT {self.reference()[0]};')
        elif self.chance(0.5):
            where = self.where(t, self.random.randint(0, len(t.clustering)))
            parts.append(f'SELECT * FROM {t.name} WHERE {where};')
        tests = [self.test() for _ in range(self.pick(0, 1, 1, 2)) if self.lets]
        if self.chance(0.5):
            self.fix_partition(t)
            tables = [t]
        writes = ' '.join(self.write(self.one(tables), 0) + ';'
                          for _ in range(self.pick(1, 2, 2, 3)))
        parts.append(f"IF {' AND '.join(tests)} THEN {writes} END IF" if tests else writes)
        self.lets = None
        return f"BEGIN TRANSACTION {' '.join(parts)} COMMIT TRANSACTION"

    def any_text(self, t, directives):
        if t.transactional and self.chance(0.5):
            return self.transaction(t)
        return super().any_text(t, directives)
