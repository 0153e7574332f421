"""Finding a partition with too many tombstones, and curing it without bringing a row back."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

import admin
import cqlwire
from clusters import eventually
from test_snapshots import nodetool
from test_tombstones import KEYSPACE

TIME = r'\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ'
TABLE = 'CREATE TABLE k.t (p int, c int, v text, PRIMARY KEY (p, c))'


def delete_rows(c, p, count, table='t'):
    for start in range(0, count, 100):
        c.batch([(f'DELETE FROM k.{table} WHERE p = {p} AND c = {i}', [])
                 for i in range(start, min(count, start + 100))], cl='ALL')


def rows_of(c, p, cl='ALL'):
    """Returns None if the partition has too many tombstones."""
    try:
        rows = c.query(f'SELECT c FROM k.t WHERE p = {p}', cl=cl).rows
        return [int.from_bytes(row[0]) for row in rows]
    except cqlwire.CqlError as e:
        assert 'READ_TOO_MANY_TOMBSTONES' in e.message
        return None


class Hinted:
    """Two replicas. Row 0 of partition 1 is deleted, and its insert still waits as a hint."""

    def __init__(self, make_cluster, delay_s):
        self.cluster = cluster = make_cluster({'dc1': 2}, 'tombstone_failure_threshold=200',
                                              'auto_repair.enabled=false')
        self.a, self.b = cluster.nodes
        self.c = c = cluster.wire(self.a)
        c.query(KEYSPACE % 2)
        c.query(f"{TABLE} WITH tombstone_gc = {{'propagation_delay_in_seconds': {delay_s}}}")
        self.tool(self.a, 'pausehandoff')
        cluster.stop(self.b)
        eventually(lambda: 'DN' in self.tool(self.a, 'status'))
        for p, row in (1, 0), (1, 999), (2, 0):
            c.query(f'INSERT INTO k.t (p, c) VALUES ({p}, {row})', cl='ONE')
        with pytest.raises(RuntimeError, match='needs all nodes to be up'):
            self.tool(self.a, 'forcecompact', 'k', 't', '1')
        cluster.start(self.b)
        eventually(lambda: all('DN' not in self.tool(n, 'status') for n in cluster.nodes))
        delete_rows(c, 1, 300)
        assert rows_of(c, 1) is None and self.has_hints()

    def tool(self, node, *words):
        return self.cluster.run('nodetool', node, *words)

    def has_hints(self):
        return 'does not have any' not in self.tool(self.a, 'listpendinghints')

    def deliver_hints(self):
        assert self.has_hints()
        self.tool(self.a, 'resumehandoff')
        eventually(lambda: not self.has_hints(), 60)


@pytest.mark.slow
def test_the_usual_cure(make_cluster):
    x = Hinted(make_cluster, 3600)
    kept = f'k.t: purged 0 tombstones\n  kept 300: %s.* repaired after {TIME}\n'
    assert re.fullmatch(kept % 'within gc_grace_seconds', x.tool(x.a, 'garbagecollect'))
    x.tool(x.a, 'repair', 'k')
    x.c.query('ALTER TABLE k.t WITH gc_grace_seconds = 1')
    eventually(lambda: rows_of(x.c, 1) == rows_of(x.c, 1, 'ONE') == [999])
    eventually(lambda: re.search(kept % 'a replica may still lack', x.tool(x.a, 'compact', 'k')))

    # Without the margin for clocks they go, as those of more than an hour ago would.
    x.c.query("ALTER TABLE k.t WITH tombstone_gc = {'propagation_delay_in_seconds': 0}")
    x.tool(x.a, 'repair', 'k')
    for node in x.cluster.nodes:
        assert x.tool(node, 'garbagecollect') == 'k.t: purged 300 tombstones\n'
    x.c.query('ALTER TABLE k.t WITH gc_grace_seconds = 864000')
    x.deliver_hints()
    assert rows_of(x.c, 1) == [999]


@pytest.mark.slow
def test_forcecompact(make_cluster):
    x = Hinted(make_cluster, 0)
    delete_rows(x.c, 3, 300)
    printed = x.tool(x.a, 'forcecompact', 'k', 't', '1', '7', '1')
    assert printed.endswith(' has finished\nk.t: purged 300 tombstones\n')
    on_b = x.cluster.wire(x.b)
    assert rows_of(on_b, 1) == [999]
    x.deliver_hints()
    assert rows_of(x.c, 1) == [999]
    assert rows_of(x.c, 3) is None
    assert 'no errors found' in x.tool(x.b, 'verify', '-f', 'k')
    x.c.query('INSERT INTO k.t (p, c) VALUES (1, 5)', cl='ALL')
    x.cluster.stop(x.a)
    eventually(lambda: 'DN' in x.tool(x.b, 'status'))
    assert rows_of(on_b, 1, 'ONE') == [5, 999]
    assert rows_of(on_b, 2, 'ONE') == [0]  # the hints of other partitions are delivered


@pytest.mark.slow
def test_forcecompact_right_after_a_lightweight_transaction(make_cluster):
    x = Hinted(make_cluster, 0)
    x.c.query('INSERT INTO k.t (p, c) VALUES (1, 500) IF NOT EXISTS', cl='ALL')
    x.c.query('DELETE FROM k.t WHERE p = 1 AND c = 500', cl='ALL')
    assert 'k.t: purged 301 tombstones\n' in x.tool(x.a, 'forcecompact', 'k', 't', '1')
    assert x.tool(x.b, 'garbagecollect') == ''
    x.cluster.stop(x.b)
    x.cluster.start(x.b)  # it no longer remembers that it has written the decision
    eventually(lambda: all('DN' not in x.tool(n, 'status') for n in x.cluster.nodes))
    assert rows_of(x.c, 1, 'SERIAL') == [999]


@pytest.mark.slow
def test_forcecompact_fails_if_a_replica_stops(make_cluster):
    x = Hinted(make_cluster, 1)
    with ThreadPoolExecutor() as pool:
        forcing = pool.submit(x.tool, x.a, 'forcecompact', 'k', 't', '1')
        version = 'SELECT schema_version FROM system.local'
        before = x.c.query(version).rows
        eventually(lambda: x.c.query(version).rows != before, 60)  # the purge is recorded
        x.cluster.kill(x.b)
        with pytest.raises(RuntimeError, match='succeeded on 0 of 1 nodes'):
            forcing.result()


def test_immediate_takes_hints_with_a_default_ttl(make_cluster):
    x = Hinted(make_cluster, 0)
    warnings = x.c.query("ALTER TABLE k.t WITH tombstone_gc = {'mode': 'immediate'}").warnings
    assert 'k.t accepts no hints' in warnings[0]
    assert not x.c.query('ALTER TABLE k.t WITH default_time_to_live = 86400').warnings
    x.deliver_hints()
    x.cluster.stop(x.a)
    eventually(lambda: 'DN' in x.tool(x.b, 'status'))
    assert rows_of(x.cluster.wire(x.b), 2, 'ONE') == [0]


def listed(node, name):
    table = json.loads(nodetool(node, 'tablestats', '-F', 'json', 'k.t'))['k']['tables']['t']
    return list(table[f'top_{name}_partitions'].items())


@pytest.mark.slow
def test_tablestats_lists_partitions(make_node):
    node = make_node('--shards', '2', '--min-tracked-partition-tombstone-count', '10',
                     '--max-top-tombstone-partition-count', '3')
    c = node.start().connect()
    c.query(KEYSPACE % 1)
    c.query(TABLE)
    for p in range(9):
        delete_rows(c, p, 5 * p)
    delete_rows(c, 9, 3000)  # more than one step of the purge
    for i in range(3):  # no single flush writes a large partition
        c.query(f"INSERT INTO k.t (p, c, v) VALUES (42, {i}, '{'x' * 2**19}')")
        nodetool(node, 'flush')
    assert listed(node, 'tombstone') == [('9', 3000), ('8', 40), ('7', 35)]
    assert re.search(f'kept 3180: within gc_grace_seconds; all can be purged after {TIME}',
                     nodetool(node, 'garbagecollect'))
    assert re.search(rf'\t\tTop partitions by size \(last update: {TIME}\):\n'
                     r'\t\t  Key   Size\n\t\t  42    1.5 MiB\n',
                     nodetool(node, 'tablestats', 'k.t'))

    assert 'purged 3040 tombstones' in nodetool(node, 'forcecompact', 'k', 't', '9', '8')
    assert listed(node, 'tombstone')[0] == ('7', 35)
    c.query('DELETE FROM k.t WHERE p IN (42, 7)')
    nodetool(node, 'garbagecollect')
    assert listed(node, 'tombstone') == [('6', 30), ('5', 25), ('4', 20)]
    assert listed(node, 'size') == []
    c.query('TRUNCATE k.t')
    assert listed(node, 'tombstone') == []


def test_refusals(node):
    c = node.start().connect()
    c.query(KEYSPACE % 1)
    c.query(TABLE + " WITH tombstone_gc = {'mode': 'disabled'}")
    delete_rows(c, 1, 2)
    assert "kept 2: the table's tombstone_gc is disabled" in nodetool(node, 'garbagecollect')
    for words, why in (('k t 1', 'is disabled'), ('k nosuch 1', 'Unknown table'),
                       ('k t one', 'one'),
                       ('system_distributed view_build_status k:v', 'that clients write')):
        assert why in nodetool(node, 'forcecompact', *words.split(), status=1)


def test_the_limit_of_forced_partitions_survives_a_restart(node):
    c = node.start().connect()
    c.query(KEYSPACE % 1)
    c.query(TABLE)
    commands = admin.Admin(node.host, node.directory, node.admin_port)
    commands.post('forcecompact', keyspace='k', table='t', tokens=list(range(1024)))
    assert 'purged_' not in str(c.query('SELECT * FROM system_schema.tables').rows)
    node.kill()
    node.start()
    commands = admin.Admin(node.host, node.directory, node.admin_port)
    commands.post('forcecompact', keyspace='k', table='t', tokens=[5])
    for only_checks in True, False:
        with pytest.raises(admin.Refused, match='At most 1024 partitions'):
            commands.post('forcecompact', keyspace='k', table='t', tokens=[-1], check=only_checks)


@pytest.mark.slow
def test_every_kind_of_tombstone_stops_counting(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'tombstone_failure_threshold=20')
    c = cluster.wire(cluster.nodes[0])
    c.query(KEYSPACE % 2)
    c.query('CREATE TABLE k.t (p int, c int, v int, s set<int>, PRIMARY KEY (p, c))')
    kinds = ('DELETE FROM k.t WHERE p = {p} AND c > {i}0 AND c < {i}5',
             'DELETE v FROM k.t WHERE p = {p} AND c = {i}',
             'UPDATE k.t SET s = s - {{{i}}} WHERE p = {p} AND c = 0',
             'INSERT INTO k.t (p, c) VALUES ({p}, {i}) USING TTL 1')
    for p, text in enumerate(kinds):
        c.batch([(text.format(p=p, i=i), []) for i in range(30)], cl='ALL')
    eventually(lambda: all(rows_of(c, p) is None for p in range(len(kinds))))
    c.query('ALTER TABLE k.t WITH gc_grace_seconds = 0')
    eventually(lambda: all(rows_of(c, p, cl) == []
                           for p in range(len(kinds)) for cl in ('ONE', 'ALL')))


@pytest.mark.slow
def test_forcecompact_purges_beside_many_runs(make_node):
    """When a table has too many runs, a flush overtakes them and goes into the data file."""
    node = make_node('--shards', '1', '--sorted-runs-from-size', '0MiB',
                     '--autocompaction-on-startup-enabled', 'false')
    c = node.start().connect()
    c.query(KEYSPACE % 1)
    c.query(f"{TABLE} WITH compression = {{'enabled': false}}")
    delete_rows(c, 9999, 10)
    for flush in range(55):
        value = 'v' * (1 if flush else 1000)
        for p in range(5 if flush else 1200):
            c.query(f"INSERT INTO k.t (p, c, v) VALUES ({p}, {flush}, '{value}')")
        nodetool(node, 'flush')
    assert 'SSTable count: 48' in nodetool(node, 'tablestats', 'k.t')
    assert 'purged 10 tombstones' in nodetool(node, 'forcecompact', 'k', 't', '9999')
    assert 'SSTable count: 48' in nodetool(node, 'tablestats', 'k.t')
