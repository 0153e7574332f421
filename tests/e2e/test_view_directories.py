"""Lookups in materialized views that ask only a few nodes: directories, and colocated views."""

import itertools
import random
import re

import pytest
from cassandra import Unavailable

import cqlwire
from admin import Admin
from clusters import eventually, statement
from test_admin import metrics, total
from test_gray import Faults
from test_snapshots import nodetool
from test_views import ON, paged

KEYSPACE = ("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")


def view(name, key, mode=None, table='t', more=''):
    where = ' AND '.join(f'{column} IS NOT NULL' for column in re.findall(r'\w+', key))
    return (f'CREATE MATERIALIZED VIEW ks.{name} AS SELECT * FROM ks.{table} WHERE {where} '
            f'PRIMARY KEY ({key})' + (f" WITH directory = '{mode}'{more}" if mode else ''))


def api(node):
    return Admin(node.host, node.directory, node.admin_port)


def state(admin, name='by_v'):
    return admin.get('viewbuildstatus', keyspace='ks', view=name).get('directory')


def await_directory(admin, name='by_v'):
    eventually(lambda: (s := state(admin, name))['in_use'] and not s['work'], 60, 'the directory')


def directories(node):
    return re.findall(r'Table: (\w+-directory-\d+)', nodetool(node, 'tablestats', 'ks'))


def lookup(c, v):
    return [k for k, in paged(c, f'SELECT k FROM ks.by_v WHERE v = {v}', 5000)]


def set_value(c, keys, v):
    c.query(f'UPDATE ks.t SET v = {v} WHERE k IN ({", ".join(map(str, keys))})')


@pytest.fixture
def lone(make_node):
    node = make_node(*ON, '--shards=1').start()
    c = node.connect()
    c.query(KEYSPACE)
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    set_value(c, range(10), 1)
    c.query(view('by_v', 'v, k', 'on'))
    await_directory(api(node))
    return node, c


def test_the_option(lone):
    node, c = lone
    assert nodetool(node, 'viewbuildstatus', 'ks.by_v').endswith('building\nDirectory: in use\n')
    described = b''.join(row[-1] for row in c.query('DESCRIBE KEYSPACE ks').rows)
    assert described.count(b'directory') == 1 and b"AND directory = 'on';" in described
    tables = c.query("SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'ks'").rows
    assert [row[0] for row in tables] == [b't']
    [hidden] = directories(node)
    for text, error in (
            ("ALTER MATERIALIZED VIEW ks.by_v WITH directory = 'yes'", "only 'auto', 'on' and"),
            ("ALTER TABLE ks.t WITH directory = 'on'", 'Unknown property'),
            (f'SELECT * FROM ks."{hidden}"', 'exist'), (f'TRUNCATE ks."{hidden}"', 'exist'),
            (f'DROP TABLE ks."{hidden}"', 'cannot be changed'),
            (view('of_hidden', 'pointer, key', table=f'"{hidden}"'), 'exist')):
        with pytest.raises(cqlwire.CqlError, match=error):
            c.query(text)
    assert 'need none' in str(c.query(view('both', '(v, k)', 'on')).warnings)
    c.query(view('automatic', 'v, k'))
    assert state(api(node), 'both') is None and state(api(node), 'automatic') is None
    for off, on in (("MATERIALIZED VIEW ks.by_v WITH directory = 'off'",
                     "MATERIALIZED VIEW ks.by_v WITH directory = 'ON'"),
                    ('TABLE ks.t WITH sloppy_quorum = true',
                     'TABLE ks.t WITH sloppy_quorum = false')):
        c.query(f'ALTER {off}')
        eventually(lambda: not directories(node))
        assert lookup(c, 1) == list(range(10))
        c.query(f'ALTER {on}')
        await_directory(api(node))
    c.query('DROP MATERIALIZED VIEW ks.by_v')
    assert not directories(node)


@pytest.mark.sanitized
def test_a_directory_changes_no_result(lone):
    node, c = lone
    c.query('CREATE TABLE ks.u (k int, c int, v int, w int, PRIMARY KEY (k, c))')
    r = random.Random(1)

    def write():
        for _ in range(200):
            where = f'WHERE k = {r.randrange(8)} AND c = {r.randrange(8)}'
            c.query(r.choice([
                f'UPDATE ks.u USING TTL {r.choice((0, 5000, 90000))} SET v = {r.randrange(3)} {where}',
                f'UPDATE ks.u SET v = {r.randrange(3)} {where} IF w != 1',
                f'UPDATE ks.u SET w = {r.randrange(3)} {where}', f'DELETE v FROM ks.u {where}']))

    write()
    for mode in 'on', 'off':
        c.query(view(f'v_{mode}', 'v, c, k', mode, 'u', ' AND CLUSTERING ORDER BY (c DESC, k ASC)'))
    await_directory(api(node), 'v_on')
    write()
    for rest, size in itertools.product((
            '= 1', 'IN (0, 2, 7)', '= 1 ORDER BY c ASC', '= 1 AND c > 2 AND c <= 6', '= 2 LIMIT 3',
            '= 0 AND c IN (1, 2, 3, 5) AND k IN (0, 1, 2, 3, 4)', '= 0 AND (c, k) > (3, 3)',
            '= 0 AND (c, k) <= (4, 4) ORDER BY c ASC', '= 1 AND w = 2 ALLOW FILTERING',
            'IN (0, 1) PER PARTITION LIMIT 2'), (1, 3, 1000)):
        for columns in ('*',) if 'PER' in rest else ('*', 'count(*)'):
            on, off = (paged(c, f'SELECT {columns} FROM ks.v_{mode} WHERE v {rest}', size)
                       for mode in ('on', 'off'))
            assert on == off and on, rest


@pytest.mark.sanitized
def test_unusual_keys(lone):
    """A pointer cannot name 1.50, is cut when it is too long, and may share its partition with the
    records of the build."""
    node, c = lone
    c.query('CREATE TABLE ks.u (k decimal, c blob, v text, PRIMARY KEY (k, c))')
    c.query(view('odd', 'v, k, c', 'on', 'u'))
    for step in 'written', 'built':
        await_directory(api(node), 'odd')
        for k, blob, v in (('1.50', '', 'a'), ('2', '00' * 60000, 'b'), ('3', '', 'build'),
                           ('4', '', '')):
            if step == 'written':
                c.query(f"INSERT INTO ks.u (k, c, v) VALUES ({k}, 0x{blob}, '{v}')")
            assert not v or len(c.query(f"SELECT k FROM ks.odd WHERE v = '{v}'").rows) == 1
        nodetool(node, 'rebuild_index', 'ks', 'u', 'odd')


def test_pages_that_end_between_equal_keys(lone):
    """The partitions 1 and 1.0 have one position, with a pointer for each expiry."""
    node, c = lone
    c.query('CREATE TABLE ks.u (k decimal PRIMARY KEY, v int)')
    c.query(view('equal', 'v, k', 'on', 'u'))
    await_directory(api(node), 'equal')
    keys = ['0', '1', '1.0', '1.00', '2', '3']
    queries = (
        'WHERE v = 7 ORDER BY k ASC',
        'WHERE v = 7 ORDER BY k DESC',
        'WHERE v IN (6, 7, 8)',
        'PER PARTITION LIMIT 6',
    )
    for ttl in 1000, 9000, 90000, 0:
        for k in keys:
            c.query(f'INSERT INTO ks.u (k, v) VALUES ({k}, 7) USING TTL {ttl}')
        for query in queries:
            text = f'SELECT toJson(k) FROM ks.equal {query}'
            for size in range(1, 10):
                pages = [c.query(text, page_size=size)]
                while position := pages[-1].paging_state:
                    pages.append(c.query(text, page_size=size, paging_state=position))
                found = sorted(k.decode() for page in pages for k, in page.rows)
                assert found == keys, (ttl, query, size)
                assert max(len(page.rows) for page in pages) <= size, (ttl, query, size)


@pytest.mark.sanitized
def test_large_writes_and_builds(lone):
    node, c = lone
    set_value(c, range(2500), 2)
    assert lookup(c, 2) == list(range(2500))
    set_value(c, range(2490), 3)  # the lookup of 2 gives up on its stale pointers
    assert lookup(c, 2) == list(range(2490, 2500))
    c.query('CREATE TABLE ks.wide (k int, c int, v int, PRIMARY KEY (k, c))')
    c.query(f'UPDATE ks.wide SET v = 1 WHERE k IN (1, 2) AND c IN {tuple(range(1300))}')
    c.query(view('of_wide', 'v, k, c', 'on', 'wide'))
    nodetool(node, 'rebuild_index', 'ks', 't', 'by_v')
    await_directory(api(node), 'of_wide')
    assert lookup(c, 3) == list(range(2490))
    assert len(paged(c, 'SELECT c FROM ks.of_wide WHERE v = 1', 1000)) == 2600


def test_restored_rows_are_found(lone, tmp_path):
    node, c = lone
    nodetool(node, 'snapshot', '-t', 's', 'ks')
    nodetool(node, 'backup', str(tmp_path / 'backup'))
    for restore in ('restoresnapshot', '-t', 's'), ('restorebackup', str(tmp_path / 'backup')):
        c.query('TRUNCATE ks.t')
        assert lookup(c, 1) == []
        nodetool(node, *restore)
        assert lookup(c, 1) == list(range(10))
        await_directory(api(node))
        assert lookup(c, 1) == list(range(10))
    assert '-directory-' not in nodetool(node, 'listsnapshots')
    assert 'directory' in nodetool(node, 'snapshot', '-kt', f'ks.{directories(node)[0]}', status=1)
    for command in ('acceptloss',), ('scrub', '-s', 'ks'):
        before = directories(node)
        nodetool(node, *command)
        await_directory(api(node))
        assert directories(node) != before


@pytest.mark.slow
def test_a_rebuild_erases_old_keys(lone):
    node, c = lone
    secret = 'zq7-Xk3@w9Jv.example'
    c.query('CREATE TABLE ks.u (k int PRIMARY KEY, v text)')
    c.query(view('mail', 'v, k', 'on', 'u'))
    await_directory(api(node), 'mail')
    for v in secret, 'other':
        c.query(f"INSERT INTO ks.u (k, v) VALUES (1, '{v}')")

    def is_stored():
        nodetool(node, 'compact')
        return any(secret.encode() in p.read_bytes() for p in node.directory.rglob('data.mdb'))

    assert is_stored()
    nodetool(node, 'rebuild_index', 'ks', 'u', 'mail')
    assert not is_stored()


@pytest.mark.slow
def test_cleaning_as_time_passes(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 1}, 'materialized_views_enabled=true', 'shards=1')
    [node] = cluster.nodes
    admin, faults = Admin(node, cluster.directory / node / 'data'), Faults(tmp_path)

    def restart(ahead_s):
        cluster.stop()
        faults.set(clock_ahead_s=ahead_s)
        cluster.start(env=faults.environment)
        return cluster.wire(node)

    def builds():
        return cluster.log_text(node).count('lookups use the new directory')

    c = cluster.wire(node)
    c.query(KEYSPACE)
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    c.query(view('by_v', 'v, k', 'on'))
    await_directory(admin)
    set_value(c, range(20), 1)
    set_value(c, range(15), 2)
    c = restart(2 * 86400)
    assert lookup(c, 1) == list(range(15, 20))
    eventually(lambda: total(metrics(node, 7199), 'helenus_view_pointers_removed_total') == 15)
    assert lookup(c, 1) == list(range(15, 20)) and builds() == 1
    for v in range(6):
        set_value(c, range(1000), v)
    admin.post('flush')
    c.query("ALTER TABLE ks.t WITH comment = 'a schema change makes the node look'")
    eventually(lambda: builds() == 2, what='a rebuild of the grown directory')
    await_directory(admin)
    c = restart(33 * 86400)
    eventually(lambda: builds() == 3, what='the monthly rebuild')
    assert lookup(c, 5) == list(range(1000))


@pytest.mark.slow
def test_lookups_survive_dead_nodes(make_cluster):
    cluster = make_cluster({'dc1': 7}, 'materialized_views_enabled=true')
    first, dead = cluster.nodes[0], cluster.nodes[-1]
    admin = Admin(first, cluster.directory / first / 'data')
    session = cluster.session(first)
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    for k in range(100):
        session.execute(f'INSERT INTO ks.t (k, v) VALUES ({k}, {k + 1000})')
    for name, key in ('by_v', 'v, k'), ('both', '(v, k)'):
        session.execute(view(name, key))
    await_directory(admin)
    eventually(lambda: cluster.run('nodetool', first, 'viewbuildstatus', 'ks.both'))
    for k in range(100, 110):
        assert session.execute(
            f'INSERT INTO ks.t (k, v) VALUES ({k}, {k + 1000}) IF NOT EXISTS').was_applied
    keys = range(110)

    def is_lost(key):
        return admin.get('getendpoints', keyspace='ks', table='t',
                         key=key)['endpoints'][0].startswith(f'{dead}:')

    def found(query):
        def is_found(k):
            try:
                return session.execute(statement(query.format(k=k, v=k + 1000))).one() == (k,)
            except Unavailable:
                return False
        return set(filter(is_found, keys))

    with_row = {k for k in keys if not is_lost(k)}
    with_pointer = {k for k in with_row if not is_lost(k + 1000)}
    assert with_pointer < with_row
    cluster.stop(dead)
    eventually(lambda: 'node_unreachable' in str(admin.get('health')))
    assert found('SELECT k FROM ks.both WHERE v = {v} AND k = {k}') == with_row
    assert found('SELECT k FROM ks.by_v WHERE v = {v}') == with_pointer
    k = min(with_pointer)
    for condition in '', ' IF EXISTS':
        with pytest.raises(Unavailable):
            session.execute(f'UPDATE ks.t SET v = {min(with_row - with_pointer) + 1000} '
                            f'WHERE k = {k}{condition}')
    with pytest.raises(RuntimeError, match='waits for the nodes that are down'):
        cluster.run('nodetool', first, 'rebuild_index', 'ks', 't', 'by_v')
    assert 'directory_stalled' in str(admin.get('health'))
    assert found('SELECT k FROM ks.by_v WHERE v = {v}') == with_pointer

    # The rows that survive get new pointers in place of those that were lost with the node.
    session.execute("ALTER MATERIALIZED VIEW ks.by_v WITH directory = 'on'")
    cluster.run('nodetool', first, 'assassinate', dead)
    await_directory(admin)
    assert found('SELECT k FROM ks.by_v WHERE v = {v}') == with_row
    assert 'directory_stalled' not in str(admin.get('health'))


@pytest.mark.slow
def test_a_repair_outlives_a_directory(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'materialized_views_enabled=true',
                           'hinted_handoff_enabled=false')
    first, stale = cluster.nodes
    admin, session = Admin(first, cluster.directory / first / 'data'), cluster.session(first)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.a (k int PRIMARY KEY, v int, b blob) '
                    "WITH auto_repair = {'enabled': 'false'}")
    session.execute(view('by_v', 'v, k', 'on', 'a'))
    await_directory(admin)
    cluster.stop(stale)
    for k in range(60):
        session.execute('INSERT INTO ks.a (k, v, b) VALUES (%s, 1, %s)',
                        (k, random.Random(k).randbytes(20_000)))
    cluster.start(stale)
    cluster.sees(first, 'ks.a')
    cluster.run('nodetool', first, 'setstreamthroughput', '2')
    command = admin.repair_begin('ks')['command']
    session.execute("ALTER MATERIALIZED VIEW ks.by_v WITH directory = 'off'")
    assert admin.repair_wait(command)['state'] == 'completed'
