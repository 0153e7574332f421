"""Every check on a statement, against every way to run one.

A cell of the table is a check, a way, a mode of the table, and a place. The client always asks the
first of two nodes, and only that node has the guardrails: so a statement that the second one judges
must be held to the thresholds of its coordinator."""

import contextlib
import dataclasses
import functools
import itertools
import json
import re
import struct
import time

import pytest

import clusters
from helenus import cqlwire
from test_nodetool import nodetool

pytestmark = pytest.mark.slow

INVALID, UNAUTHORIZED, READ_FAILURE, FUNCTION_FAILURE = 0x2200, 0x2100, 0x1300, 0x1400
WARNING = 'a warning'

SETTINGS = ('authenticator=PasswordAuthenticator', 'dynamic_data_masking_enabled=true',
            'user_defined_functions_enabled=true', 'partition_denylist_enabled=true',
            'audit_logging_options.enabled=true', 'commitlog_sync=periodic', 'num_tokens=8',
            'read_thresholds_enabled=true', 'coordinator_read_size_warn_threshold=2KiB',
            'coordinator_read_size_fail_threshold=4KiB', 'local_read_size_warn_threshold=8KiB',
            'local_read_size_fail_threshold=16KiB', 'tombstone_warn_threshold=5',
            'tombstone_failure_threshold=20', 'batch_size_warn_threshold=1KiB',
            'batch_size_fail_threshold=2KiB', 'data_disk_usage_max_disk_size=1KiB',
            'read_request_timeout=30s', 'write_request_timeout=30s')
COLUMNS = ('k int, c int, mark int, never int, v text, w text, l list<int>, n int CHECK n >= 0, '
           'term text, tuple frozen<list<int>>, vec vector<float, 3>, '
           'pin text MASKED WITH DEFAULT, PRIMARY KEY (k, c)')
MODES = 'off', 'full'
ROLES = {'writer': ('SELECT', 'MODIFY'), 'reader': ('SELECT',), 'stranger': ()}


@dataclasses.dataclass(frozen=True)
class Place:
    """Where a statement is judged, and partition keys that are there."""
    name: str
    keyspace: str
    keys: tuple

    def key(self, use):
        return self.keys[KEY_USES.index(use)]


KEY_USES = ('first', 'second', 'denied', 'sizes', 'tombstones')


class World:
    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster.nodes[0]
        self.root = cluster.wire(self.node, login=('cassandra', 'cassandra'))
        self.rows = itertools.count(1)
        for role in ROLES:
            self.root.query(f"CREATE ROLE {role} WITH LOGIN = true AND PASSWORD = '{role}'")
        self.make_keyspace('alone', 1)
        self.make_keyspace('both', 2)
        cluster.moved()
        own, others = (self.keys_of(node) for node in cluster.nodes)
        self.places = [Place('local', 'alone', own), Place('forwarded', 'alone', others),
                       Place('replicated', 'both', own)]
        for place, mode in itertools.product(self.places, MODES):
            self.fill(place, mode)
        nodetool(self.node, 'loadpartitiondenylist')
        self.clients = {role: cluster.wire(self.node, login=(role, role)) for role in ROLES}

    def make_keyspace(self, name, factor):
        self.root.query(f"CREATE KEYSPACE {name} WITH replication = "
                        f"{{'class': 'NetworkTopologyStrategy', 'dc1': {factor}}}")
        for function in 'fails', 'secret':
            self.root.query(f'CREATE FUNCTION {name}.{function} (x int) RETURNS NULL ON NULL INPUT '
                            "RETURNS int LANGUAGE java AS 'return 1 / (x - x);'")
        self.root.query(f'GRANT EXECUTE ON FUNCTION {name}.fails(int) TO writer')
        for mode in MODES:
            table = f'{name}.t_{mode}'
            self.root.query(f"CREATE TABLE {table} ({COLUMNS}) WITH transactional_mode = '{mode}'")
            for column in 'term', 'FULL(tuple)', 'vec':
                self.root.query(f"CREATE INDEX ON {table} ({column}) USING 'sai'")
        for role, permissions in ROLES.items():
            for permission in permissions:
                self.root.query(f'GRANT {permission} ON KEYSPACE {name} TO {role}')

    def keys_of(self, node):
        keys = (k for k in itertools.count()
                if nodetool(self.node, 'getendpoints', 'alone', 't_off', str(k)).split() == [node])
        return tuple(itertools.islice(keys, len(KEY_USES)))

    def fill(self, place, mode):
        """What the checks of reads look at."""
        def run(text):
            self.root.query(text, cl='QUORUM')

        table = f'{place.keyspace}.t_{mode}'
        run(f"INSERT INTO {table} (k, c, mark, pin) VALUES ({place.key('first')}, 0, 1, 'secret')")
        for c, size in enumerate((3000, 5000, 10_000, 20_000)):
            run(f"INSERT INTO {table} (k, c, v) VALUES ({place.key('sizes')}, {c}, '{'x' * size}')")
        run(f"DELETE FROM {table} WHERE k = {place.key('tombstones')} AND c IN {tuple(range(30))}")
        run('INSERT INTO system_distributed.partition_denylist (ks_name, table_name, key) VALUES '
            f"('{place.keyspace}', 't_{mode}', int_as_blob({place.key('denied')}))")

    @contextlib.contextmanager
    def guardrail(self, words):
        """Sets it on the coordinator, and switches it off afterwards."""
        if words:
            nodetool(self.node, 'setguardrailsconfig', '--', *words)
        yield
        if words:
            off = {'enabled': ['true'], 'threshold': ['null', 'null']}
            nodetool(self.node, 'setguardrailsconfig', words[0],
                     *off.get(words[0].rpartition('_')[2], ['null']))


@pytest.fixture(scope='module')
def world(make_shared_cluster):
    return World(make_shared_cluster({'dc1': 2}, *SETTINGS))


@dataclasses.dataclass(frozen=True)
class Check:
    """An outcome: the code of an error, WARNING, or None for an answer without warnings. `text` is
    a pattern for the error or for the only warning."""
    name: str
    outcome: object
    text: str = ''
    guardrail: tuple = ()
    role: str = 'writer'
    level: str = 'QUORUM'
    key: str = 'first'

    def complaint(self, run):
        """What is wrong with the outcome of run(), or None."""
        try:
            said = run().warnings
            outcome = WARNING if said else None
        except cqlwire.CqlError as e:
            outcome, said = e.code, [f'{e.message} {e.fields}']
        fits = outcome is None or (len(said) == 1 and re.search(self.text, said[0]))
        return None if outcome == self.outcome and fits else (outcome, said)


def both(name, option, limit, text, **more):
    """A guardrail with thresholds, as a warning and as a refusal."""
    return [dict(name=f'{name}, warned', outcome=WARNING, text=f'{text}.*warn',
                 guardrail=(option, 'null', limit), **more),
            dict(name=f'{name}, refused', outcome=INVALID, text=f'{text}.*fail',
                 guardrail=(option, limit, 'null'), **more)]


def cells(world, ways):
    """Transactions take only tables with a mode."""
    return [(place, mode, name, way) for place in world.places for mode in MODES
            for name, way in ways.items() if mode != 'off' or 'transaction' not in name]


def assert_no_complaints(complaints):
    wrong = [f'{cell}: {what}' for cell, what in complaints.items() if what]
    assert complaints and not wrong, '\n'.join(wrong)


# --- Writes ---------------------------------------------------------------------------------------

def serialized(value):
    if isinstance(value, str):
        return value.encode()
    if isinstance(value, int):
        return struct.pack('>i', value)
    if isinstance(value[0], float):
        return struct.pack(f'>{len(value)}f', *value)
    return struct.pack('>i', len(value)) + b''.join(struct.pack('>ii', 4, x) for x in value)


@dataclasses.dataclass(frozen=True)
class WriteCheck(Check):
    values: dict = dataclasses.field(default_factory=dict)  # by column
    assignment: str = ''  # what JSON cannot say
    timestamp_from_now_s: int = 0
    deletes: bool = False
    second_partition: bool = False  # the same is written there too; only batches can
    before: str = ''  # an assignment that prepares the row


class NoSuchStatement(Exception):
    """The way cannot express the write of this check."""


class Write:
    """The write of a check to a row of its own, as the statements that the ways are made of."""

    def __init__(self, world, check, place, mode):
        self.check, self.client = check, world.clients[check.role]
        self.keyspace, self.table = place.keyspace, f'{place.keyspace}.t_{mode}'
        self.is_transactional = mode != 'off'
        self.k, self.other, self.c = place.key(check.key), place.key('second'), next(world.rows)
        self.values = {'mark': 1, **check.values}
        self.using = ''
        if check.timestamp_from_now_s:
            self.using = f'USING TIMESTAMP {int(time.time() + check.timestamp_from_now_s) * 10**6}'

    def where(self, k=None):
        return f'WHERE k = {self.k if k is None else k} AND c = {self.c}'

    def update(self, bound=False, condition=False, k=None):
        if condition and self.using:
            raise NoSuchStatement
        tail = self.where(k) + ' IF never = null' * condition
        if self.check.deletes:
            return f'DELETE FROM {self.table} {self.using} {tail}'
        sets = [f'{column} = {"?" if bound else repr(v)}' for column, v in self.values.items()]
        sets += filter(None, [self.check.assignment.format(keyspace=self.keyspace)])
        return f'UPDATE {self.table} {self.using} SET {", ".join(sets)} {tail}'

    def insert_json(self, condition=False):
        if self.check.assignment or self.check.deletes or (condition and self.using):
            raise NoSuchStatement
        row = json.dumps({'k': self.k, 'c': self.c, **self.values})
        return (f"INSERT INTO {self.table} JSON '{row}' DEFAULT UNSET "
                f"{'IF NOT EXISTS' * condition} {self.using}")

    def alone(self, text):
        if self.check.second_partition:
            raise NoSuchStatement
        return text

    def parts(self, bound=False, condition=False):
        """Of a batch: the write, and one that meets no check."""
        if not self.check.second_partition:
            return [self.update(bound, condition),
                    f'UPDATE {self.table} SET mark = 1 WHERE k = {self.k} AND c = {-self.c - 10}']
        if condition and not self.is_transactional:
            raise NoSuchStatement
        return [self.update(bound, condition), self.update(bound, k=self.other)]

    def transaction(self, text, joint=False):
        if self.using:
            raise NoSuchStatement
        other = f'UPDATE {self.table} SET mark = 1 {self.where(self.other)};' * joint
        return self.alone(f'BEGIN TRANSACTION {text}; {other} COMMIT TRANSACTION')

    def binds(self, text):
        return [serialized(v) for v in self.values.values()] if '?' in text else []

    def query(self, text):
        return self.client.query(text, cl=self.check.level)

    def execute(self, text):
        return self.client.execute(self.client.prepare(text), self.binds(text), cl=self.check.level)

    def batch(self, parts):
        return self.query(f'BEGIN BATCH {"; ".join(parts)}; APPLY BATCH')

    def batch_message(self, parts):
        return self.client.batch([(self.client.prepare(p), self.binds(p)) for p in parts],
                                 cl=self.check.level)


WRITE_WAYS = {
    'plain': lambda w: w.query(w.alone(w.update())),
    'prepared': lambda w: w.execute(w.alone(w.update(bound=True))),
    'JSON': lambda w: w.query(w.alone(w.insert_json())),
    'batch': lambda w: w.batch(w.parts()),
    'batch message': lambda w: w.batch_message(w.parts(bound=True)),
    'conditional': lambda w: w.query(w.alone(w.update(condition=True))),
    'conditional, prepared': lambda w: w.execute(w.alone(w.update(bound=True, condition=True))),
    'conditional JSON': lambda w: w.query(w.alone(w.insert_json(condition=True))),
    'conditional batch': lambda w: w.batch(w.parts(condition=True)),
    'conditional batch message': lambda w: w.batch_message(w.parts(bound=True, condition=True)),
    'transaction': lambda w: w.query(w.transaction(w.update())),
    'transaction, prepared': lambda w: w.execute(w.transaction(w.update(bound=True))),
    'transaction, JSON': lambda w: w.query(w.transaction(w.insert_json())),
    'transaction of two partitions': lambda w: w.query(w.transaction(w.update(), joint=True)),
}

LONG, MANY = 'x' * 40, [1, 2, 3]
WRITE_CHECKS = [WriteCheck(**fields) for fields in [
    dict(name='nothing', outcome=None, values={'v': LONG, 'l': MANY, 'n': 0}),
    dict(name='MODIFY', outcome=UNAUTHORIZED, text='no MODIFY permission', role='reader'),
    dict(name='EXECUTE', outcome=UNAUTHORIZED, text='no EXECUTE permission',
         assignment='never = {keyspace}.secret(1)'),
    dict(name='constraint', outcome=INVALID, text="constraint for column 'n'", values={'n': -1}),
    dict(name='denylist', outcome=INVALID, text='write to denylisted partition', key='denied'),
    *both('value size', 'column_value_size_threshold', '30B', "column 'v' has size 40",
          values={'v': LONG}),
    *both('items', 'items_per_collection_threshold', '2', 'collection l with 3 items',
          values={'l': MANY}),
    *both('collection size', 'collection_size_threshold', '10B', 'collection l of size',
          values={'l': MANY}),
    *both('string term', 'sai_string_term_size_threshold', '30B', 'sai_string_term_size.*size 40',
          values={'term': LONG}),
    *both('frozen term', 'sai_frozen_term_size_threshold', '10B', 'sai_frozen_term_size.*size 28',
          values={'tuple': MANY}),
    *both('vector term', 'sai_vector_term_size_threshold', '10B', 'sai_vector_term_size.*size 12',
          values={'vec': [1.0, 2.0, 3.0]}),
    *both('late timestamp', 'maximum_timestamp_threshold', '1h', 'maximum_timestamp',
          timestamp_from_now_s=7200),
    *both('early timestamp', 'minimum_timestamp_threshold', '1h', 'minimum_timestamp',
          timestamp_from_now_s=-7200),
    dict(name='late deletion', outcome=None, text=None, timestamp_from_now_s=7200, deletes=True,
         guardrail=('maximum_timestamp_threshold', '1h', 'null'), before='mark = 0'),
    dict(name='user timestamps', outcome=INVALID, text='user_timestamps', timestamp_from_now_s=1,
         guardrail=('user_timestamps_enabled', 'false')),
    dict(name='read before write', outcome=INVALID, text='read_before_write', before='l = [1]',
         assignment='l[0] = 2', guardrail=('read_before_write_list_operations_enabled', 'false')),
    dict(name='write level, warned', outcome=WARNING, text=r'\[ALL\] are not recommended',
         level='ALL', guardrail=('write_consistency_levels_warned', 'ALL')),
    dict(name='write level, refused', outcome=INVALID, text=r'\[ALL\] are not allowed', level='ALL',
         guardrail=('write_consistency_levels_disallowed', 'ALL')),
    dict(name='batch size, warned', outcome=WARNING, text='exceeding specified threshold of 1024',
         values={'v': 'x' * 600}, second_partition=True),
    dict(name='batch size, refused', outcome=INVALID, text='Batch too large',
         values={'v': 'x' * 1100}, second_partition=True),
    # Errors keep their kind, text and fields, wherever they arise.
    dict(name='list index', outcome=INVALID, before='l = [1]', assignment='l[5] = 1',
         text='^List index 5 out of bound, list has size 1 '),
    dict(name='function failure', outcome=FUNCTION_FAILURE,
         assignment='never = {keyspace}.fails(1)',
         text=r"/ by zero .*'keyspace': '(alone|both)', 'function': 'fails', 'args': \['int'\]"),
]]


def write_complaint(world, check, place, mode, way):
    """Also holds the row to the outcome: it has changed if and only if there was no error."""
    write = Write(world, check, place, mode)
    if check.before:
        world.root.query(f'UPDATE {write.table} SET {check.before} {write.where()}', cl='ALL')
    complaint = check.complaint(lambda: way(write))
    if complaint or check.key == 'denied':
        return complaint
    rows = world.root.query(f'SELECT mark FROM {write.table} {write.where()}', cl='ALL').rows
    is_written = rows == ([] if check.deletes else [[serialized(1)]])
    return None if is_written == (check.outcome in (None, WARNING)) else ('the row is', rows)


def write_complaints(world, check):
    complaints = {}
    for place, mode, name, way in cells(world, WRITE_WAYS):
        with contextlib.suppress(NoSuchStatement):
            complaints[place.name, mode, name] = write_complaint(world, check, place, mode, way)
    return complaints


@pytest.mark.parametrize('check', WRITE_CHECKS, ids=lambda check: check.name)
def test_writes(world, check):
    with world.guardrail(check.guardrail):
        complaints = write_complaints(world, check)
    assert_no_complaints(complaints)


def test_values_that_a_transaction_computes(world):
    """No statement has the value that is too long. Only lists count as read before the write."""
    check = WriteCheck('sum', INVALID, "column 'v' has size 40", before=f"v = '{LONG[1:]}'",
                       assignment="v = v + 'x'")
    adds = WriteCheck('sum', None, before='n = 1', assignment='n += 1')
    ways = {name: way for name, way in WRITE_WAYS.items() if re.match('cond|trans', name)}
    complaints = {}
    with world.guardrail(('column_value_size_threshold', '39B', 'null')), \
            world.guardrail(('read_before_write_list_operations_enabled', 'false')):
        for (place, mode, name, way), c in itertools.product(cells(world, ways), (check, adds)):
            with contextlib.suppress(NoSuchStatement):
                complaints[place.name, mode, name, c.assignment] = write_complaint(
                    world, c, place, mode, way)
    assert_no_complaints(complaints)


def test_superusers_are_exempt(world):
    check = WriteCheck('long', None, role='root', values={'v': LONG})
    world.clients['root'] = world.root
    with world.guardrail(('column_value_size_threshold', '30B', 'null')):
        complaints = write_complaints(world, check)
    assert_no_complaints(complaints)


def test_audit(world):
    """A statement that succeeds has a line, and so has one that is refused."""
    folder = world.cluster.directory / world.node / 'data' / 'audit'

    def has_line(sizes, pattern):
        """Behind so many bytes of each file."""
        for path in folder.iterdir():
            with open(path, 'rb') as file:
                file.seek(sizes.get(path, 0))
                if re.search(pattern.encode(), file.read()):
                    return True
        return False

    for check, kinds in ((WriteCheck('done', None), 'DML|TRANSACTION'),
                         (WriteCheck('refused', UNAUTHORIZED, role='reader'), 'AUTH')):
        for place, mode, name, way in cells(world, WRITE_WAYS):
            sizes = {path: path.stat().st_size for path in folder.iterdir()}
            write = Write(world, check, place, mode)
            assert not check.complaint(functools.partial(way, write))
            line = rf'user:{check.role}\|.*category:({kinds})\|.*t_{mode}'
            clusters.eventually(functools.partial(has_line, sizes, line), 10,
                                f'the line of {check.name}, {place.name}, {mode}, {name}')


# --- Reads ----------------------------------------------------------------------------------------

@dataclasses.dataclass(frozen=True)
class ReadCheck(Check):
    column: str = 'mark'
    where: str = 'k = {k} AND c = 0'
    filters: bool = False
    shows: bytes = b''  # what the answer must have


class Read:
    def __init__(self, world, check, place, mode):
        self.check, self.client = check, world.clients[check.role]
        self.table = f'{place.keyspace}.t_{mode}'
        self.column = check.column.format(keyspace=place.keyspace)
        self.where = check.where.format(k=place.key(check.key), other=place.key('second'))

    def select(self, json='', limit=''):
        return (f'SELECT {json} {self.column} AS x FROM {self.table} WHERE {self.where} {limit} '
                + 'ALLOW FILTERING' * self.check.filters)

    def let(self):
        if '{other}' in self.check.where:
            raise NoSuchStatement
        return f'LET a = ({self.select(limit="LIMIT 1")}); SELECT a.x'

    def shown(self, result):
        assert not self.check.shows or self.check.shows in result.rows[0][0], result.rows
        return result

    def query(self, text):
        return self.shown(self.client.query(text, cl=self.check.level))

    def execute(self, text):
        return self.shown(self.client.execute(self.client.prepare(text), cl=self.check.level))


def transaction(text):
    return f'BEGIN TRANSACTION {text}; COMMIT TRANSACTION'


READ_WAYS = {
    'plain': lambda r: r.query(r.select()),
    'with a limit': lambda r: r.query(r.select(limit='LIMIT 1')),
    'prepared': lambda r: r.execute(r.select()),
    'JSON': lambda r: r.query(r.select(json='JSON')),
    'transaction': lambda r: r.query(transaction(r.select())),
    'transaction, prepared': lambda r: r.execute(transaction(r.select())),
    'transaction, JSON': lambda r: r.query(transaction(r.select(json='JSON'))),
    'transaction, LET': lambda r: r.query(transaction(r.let())),
    'transaction, after an empty LET': lambda r: r.query(transaction(
        f'LET e = (SELECT mark FROM {r.table} WHERE k = 0 AND c IN () LIMIT 1); {r.select()}')),
}

READ_CHECKS = [ReadCheck(**fields) for fields in [
    dict(name='nothing', outcome=None),
    dict(name='SELECT', outcome=UNAUTHORIZED, text='no SELECT permission', role='stranger'),
    dict(name='EXECUTE', outcome=UNAUTHORIZED, text='no EXECUTE permission',
         column='{keyspace}.secret(mark)'),
    dict(name='mask', outcome=None, column='pin', shows=b'****'),
    dict(name='mask in an error', outcome=INVALID, text=f'0x{b"****".hex()} ',
         column='blob_as_bigint(text_as_blob(pin))'),
    dict(name='masked column in WHERE', outcome=UNAUTHORIZED, text='cannot query masked columns',
         where="k = {k} AND pin = 'secret'", filters=True),
    dict(name='denylist', outcome=INVALID, text='read denylisted partition', key='denied'),
    dict(name='filtering', outcome=INVALID, text='allow_filtering violated', filters=True,
         where='k = {k} AND mark = 1', guardrail=('allow_filtering_enabled', 'false')),
    dict(name='intersection', outcome=INVALID, text='intersect_filtering_query', filters=True,
         where='k = {k} AND mark = 1 AND never = 1',
         guardrail=('intersect_filtering_query_enabled', 'false')),
    *both('keys in IN', 'partition_keys_in_select_threshold', '1', 'number of partition keys 2',
          where='k IN ({k}, {other}) AND c = 0'),
    *both('product of INs', 'in_select_cartesian_product_threshold', '2', 'produces 3 values',
          where='k = {k} AND c IN (-3, -2, 0)'),
    dict(name='read level, warned', outcome=WARNING, text=r'\[SERIAL\] are not recommended',
         level='SERIAL', guardrail=('read_consistency_levels_warned', 'SERIAL')),
    dict(name='read level, refused', outcome=INVALID, text=r'\[SERIAL\] are not allowed',
         level='SERIAL', guardrail=('read_consistency_levels_disallowed', 'SERIAL')),
    dict(name='answer size, warned', outcome=WARNING, text='size warning threshold of 2,048',
         key='sizes', column='v'),
    dict(name='answer size, refused', outcome=READ_FAILURE, key='sizes', column='v',
         where='k = {k} AND c = 1', text=r"size failure threshold of 4,096.*', 4\)"),
    dict(name='read size, warned', outcome=WARNING, text='local_read_size_warn_threshold',
         key='sizes', where="k = {k} AND c = 2 AND v = ''", filters=True),
    dict(name='read size, refused', outcome=READ_FAILURE, key='sizes', filters=True,
         where="k = {k} AND c = 3 AND v = ''", text=r"local_read_size_fail_threshold.*', 4\)"),
    dict(name='tombstones, warned', outcome=WARNING, text='0 live rows and 10 tombstone cells',
         key='tombstones', where='k = {k} AND c < 10'),
    dict(name='tombstones, refused', outcome=READ_FAILURE, text=r"'reasons': \[\('\w+', 1\)",
         key='tombstones', where='k = {k}'),
    dict(name='function failure', outcome=FUNCTION_FAILURE, column='{keyspace}.fails(mark)',
         text=r"/ by zero .*'keyspace': '(alone|both)', 'function': 'fails', 'args': \['int'\]"),
]]


@pytest.mark.parametrize('check', READ_CHECKS, ids=lambda check: check.name)
def test_reads(world, check):
    complaints = {}
    with world.guardrail(check.guardrail):
        for place, mode, name, way in cells(world, READ_WAYS):
            read = Read(world, check, place, mode)
            with contextlib.suppress(NoSuchStatement):
                complaints[place.name, mode, name] = check.complaint(functools.partial(way, read))
    assert_no_complaints(complaints)


def test_a_refused_read_stops_the_writes_of_its_transaction(world):
    for place in world.places:
        table, k = f'{place.keyspace}.t_full', place.key('sizes')
        with pytest.raises(cqlwire.CqlError, match='size failure threshold'):
            world.root.query(transaction(f'SELECT v FROM {table} WHERE k = {k} AND c = 1; '
                                         f'UPDATE {table} SET mark = 1 WHERE k = {k} AND c = 1'))
        assert world.root.query(f'SELECT mark FROM {table} WHERE k = {k} AND c = 1').rows == [[None]]


def test_full_disks(world):
    """The last test of the module, as nodes take a while to find their disks usable again."""
    check = WriteCheck('disk', INVALID, 'replica_disk_usage violated: Write request failed')
    for node in world.cluster.nodes:
        nodetool(node, 'setguardrailsconfig', 'data_disk_usage_percentage_threshold', '90', 'null')
    for place in world.places:
        clusters.eventually(lambda p=place: not write_complaint(
            world, check, p, 'off', WRITE_WAYS['plain']), 60, f'the refusal: {place.name}')
    assert_no_complaints(write_complaints(world, check))
