"""helenus-migrate between two clusters: each type and write time arrives, also through kills and
lost servers; later runs bring what changed; what TO cannot take is named first.

With HELENUS_MIGRATE_FROM=HOST:PORT the rows come from that server, such as a real Cassandra, and go
back to it.
"""

import os
import random
import signal
import subprocess
import time

import pytest

import access_cells
import helenus


class Pair:
    def __init__(self, source, target, state):
        self.source, self.target, self.state = source, target, state

    def command(self, *words, back=False, is_exact=False):
        if not is_exact:
            words = '--allow-changed-expiry', *words
        ends = [f'{s.host}:{s.port}' for s in (self.source, self.target)]
        if back:
            ends.reverse()
        return [str(helenus.binary().with_name('helenus-migrate')), '--state',
                f'{self.state}{back}', '-i', '1', *map(str, words[:-1]), *ends, words[-1]]

    def run(self, *words, status=0, **how):
        done = subprocess.run(self.command(*words, **how), capture_output=True, text=True,
                              timeout=200)
        assert done.returncode == status, done.stderr + done.stdout[-3000:]
        return done


@pytest.fixture
def pair(make_node, tmp_path):
    place = os.environ.get('HELENUS_MIGRATE_FROM')
    if place:
        host, _, port = place.partition(':')
        source = helenus.External(host, int(port))
    else:
        source = make_node().start()
    return Pair(source, make_node().start(), tmp_path / 'state')


@pytest.fixture
def sessions(pair, driver):
    """Drivers on both sides."""
    return driver(on=pair.source), driver(on=pair.target)


@pytest.fixture
def ks(pair, driver):
    name = f'tools_migrate_{os.getpid()}'
    yield name
    if not pair.source.controlled:
        driver(on=pair.source).execute(f'DROP KEYSPACE IF EXISTS {name}', timeout=60)


def keyspace(session, name):
    session.execute(f"CREATE KEYSPACE {name} WITH replication = "
                    "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    session.set_keyspace(name)


NATIVE = {
    'ascii': "'a'", 'bigint': '-9', 'blob': '0xcafe', 'boolean': 'true', 'date': "'2024-02-29'",
    'decimal': '12.50', 'double': '0.1', 'duration': '1mo2d3ns', 'float': '0.5', 'inet': "'::1'",
    'int': '7', 'smallint': '-3', 'text': "'it''s'", 'time': "'01:02:03.4'",
    'timestamp': "'2024-02-29 01:02:03.456Z'", 'timeuuid': 'fa3b3570-8b7a-11ee-b9d1-0242ac120002',
    'tinyint': '1', 'uuid': '6ab09bec-e68e-48d9-a5f8-97e6fb4c9b47',
    'varint': '123456789012345678901',
    'tuple<int, text>': "(1, null)", 'vector<float, 3>': '[1, 2, 3]',
    'frozen<map<text, frozen<set<int>>>>': "{'a': {1, 2}}", '"U"': "{a: 1, \"B\": {'x'}}",
    'frozen<"U">': "{a: 1, \"B\": {'x'}}", 'set<frozen<"U">>': "{{a: 3}, {a: 1}}",
    'map<inet, blob>': "{'::1': 0x, '127.0.0.1': 0x00}", 'list<text>': "['b', 'a', 'b']",
}


def every_type(session):
    session.execute('CREATE TYPE "U" (a int, "B" frozen<set<text>>)')
    columns = ', '.join(f'c{i} {t}' for i, t in enumerate(NATIVE))
    session.execute(f'CREATE TABLE "Types" (k int, c timeuuid, st list<int> static, {columns}, '
                    'PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC)')
    names = ', '.join(f'c{i}' for i in range(len(NATIVE)))
    for k in range(3):
        session.execute(f'INSERT INTO "Types" (k, c, st, {names}) VALUES ({k}, now(), [2, 1], '
                        f'{", ".join(NATIVE.values())}) USING TIMESTAMP {1000 + k} AND TTL 90000')
    for i, t in enumerate(NATIVE):  # each as a key
        if t.startswith(('duration', 'vector', 'set', 'map', 'list', '"')):
            continue
        session.execute(f'CREATE TABLE key{i} (k {t}, c {t}, PRIMARY KEY (k, c)) '
                        f'WITH CLUSTERING ORDER BY (c {"DESC" if i % 2 else "ASC"})')
        session.execute(f'INSERT INTO key{i} (k, c) VALUES ({NATIVE[t]}, {NATIVE[t]})')


def rows(session, table, columns):
    """Each row with the write times of its columns."""
    timed = ', '.join(f'{c}, writetime({c})' for c in columns.split())
    return sorted(map(repr, session.execute(f'SELECT {timed} FROM {table}')))


@pytest.mark.slow
def test_every_type_there_and_back(pair, sessions, ks):
    source, target = sessions
    keyspace(source, ks)
    every_type(source)
    pair.run(ks)
    target.set_keyspace(ks)
    columns = ' '.join(f'c{i}' for i in range(len(NATIVE))) + ' st'
    wanted = rows(source, '"Types"', columns)
    assert len(wanted) == 3 and rows(target, '"Types"', columns) == wanted
    assert all(89700 < row.ttl_c0 <= 90000 for row in target.execute('SELECT ttl(c0) FROM "Types"'))
    assert '0 missing or older at TO, 0 only at TO, 0 newer' in pair.run('--verify', ks).stderr

    source.execute(f'DROP KEYSPACE {ks}', timeout=60)
    pair.run(ks, back=True)
    source.set_keyspace(ks)
    assert rows(source, '"Types"', columns) == wanted
    pair.run('--verify', ks)


@pytest.mark.slow
def test_later_runs_bring_changes(pair, sessions, ks):
    source, target = sessions
    keyspace(source, ks)
    source.execute('CREATE TABLE t (k int, c int, st text static, v int, s set<int>, l list<int>, '
                   'PRIMARY KEY (k, c))')
    source.execute('CREATE TABLE n (k int PRIMARY KEY, a counter, b counter)')
    for k in range(6):
        for c in range(3):
            source.execute(f"INSERT INTO t (k, c, st, v, s, l) VALUES ({k}, {c}, 'st', {c}, "
                           f"{{1, 2, 3}}, [1, 2, 3])")
        source.execute(f'UPDATE n SET a = a + {k}, b = b - 1 WHERE k = {k}')
    pair.run(ks)
    target.set_keyspace(ks)

    source.execute('DELETE FROM t WHERE k = 0')
    source.execute('DELETE FROM t WHERE k = 1 AND c = 1')
    source.execute('DELETE v FROM t WHERE k = 2 AND c = 1')
    source.execute('DELETE st FROM t WHERE k = 2')
    source.execute('UPDATE t SET s = s - {1}, l = l - [2] WHERE k = 3 AND c = 0')
    source.execute('UPDATE t SET s = {9}, l = l + [4], v = 77 WHERE k = 3 AND c = 1')
    source.execute("INSERT INTO t (k, c, v) VALUES (100, 0, 1)")
    source.execute('UPDATE n SET a = a + 5 WHERE k = 3')
    source.execute('ALTER TABLE t ADD extra int')
    source.execute('UPDATE t SET extra = 5 WHERE k = 4 AND c = 0')
    # TO's own clients
    target.execute('INSERT INTO t (k, c, v) VALUES (4, 9, 9)')
    target.execute('UPDATE t SET v = 1000 WHERE k = 4 AND c = 2')

    def differ():
        wanted, got = ({tuple(r)[:2]: repr(r) for r in session.execute(
            'SELECT k, c, st, v, s, l, extra FROM t')} for session in (source, target))
        return sorted(k for k in wanted.keys() | got.keys() if wanted.get(k) != got.get(k))

    # Rows that were deleted are listed, and what TO's clients wrote stays.
    assert f'{ks}.t k = 1 AND c = 1: deleted at FROM\n' in pair.run(ks, status=1).stdout
    assert differ() == [(0, 0), (0, 1), (0, 2), (1, 1), (4, 2), (4, 9)]
    assert sorted(source.execute('SELECT * FROM n')) == sorted(target.execute('SELECT * FROM n'))

    done = pair.run('--mirror', ks, status=1)
    assert '6 deleted' in done.stderr
    assert done.stdout == f'{ks}.t k = 4 AND c = 2: changed or deleted at TO\n'
    assert differ() == [(4, 2)]
    assert pair.run('--verify', ks, status=1).stdout == f'{ks}.t k = 4 AND c = 2: v is newer\n'


def test_the_last_run_keeps_deletions_of_rows_without_a_time(pair, sessions, ks):
    """A row that is only a key has no write time that a run could read."""
    source, target = sessions
    keyspace(source, ks)
    source.execute('CREATE TABLE t (k int PRIMARY KEY)')
    for k in range(3):
        source.execute(f'INSERT INTO t (k) VALUES ({k})')
    pair.run(ks)
    source.execute('DELETE FROM t WHERE k = 0')
    pair.run('--mirror', ks)
    source.execute('INSERT INTO t (k) VALUES (0)')
    target.execute(f'DELETE FROM {ks}.t WHERE k = 1')
    pair.run(ks)
    assert {row.k for row in target.execute(f'SELECT k FROM {ks}.t')} == {0, 2}


def test_schema_only(pair, sessions, ks):
    source, target = sessions
    keyspace(source, ks)
    source.execute('CREATE TABLE t (k int PRIMARY KEY)')
    source.execute('INSERT INTO t (k) VALUES (1)')
    pair.run('--schema-only', '--mirror', ks, status=2)
    pair.run('--schema-only', ks)
    assert not list(target.execute(f'SELECT k FROM {ks}.t'))


@pytest.mark.parametrize('table', ['(k int PRIMARY KEY)',
                                   '(k int PRIMARY KEY, v int) WITH default_time_to_live = 900'])
def test_a_table_whose_expiry_is_unknown_is_refused(pair, sessions, ks, table):
    source, target = sessions
    keyspace(source, ks)
    source.execute(f'CREATE TABLE t {table}')
    source.execute('INSERT INTO t (k) VALUES (1) USING TTL 600')
    assert '--allow-changed-expiry' in pair.run(ks, status=1, is_exact=True).stderr
    assert not list(target.execute(f'SELECT k FROM {ks}.t'))
    pair.run(ks)
    assert 'not be fully compared' in pair.run('--verify', ks, status=1, is_exact=True).stderr


def test_rows_whose_expiry_is_unknown_wait_for_the_option(pair, sessions, ks):
    source, target = sessions
    keyspace(source, ks)
    source.execute('CREATE TABLE t (k int PRIMARY KEY, v int)')
    source.execute('INSERT INTO t (k, v) VALUES (0, 0)')
    source.execute('INSERT INTO t (k) VALUES (1) USING TTL 600')
    source.execute('INSERT INTO t (k) VALUES (2)')
    source.execute('UPDATE t USING TTL 600 SET v = 2 WHERE k = 2')
    for _ in range(2):
        assert '2 rows were not copied' in pair.run(ks, status=1, is_exact=True).stderr
        assert [row.k for row in target.execute(f'SELECT k FROM {ks}.t')] == [0]
    pair.run(ks)
    assert {row.k for row in target.execute(f'SELECT k FROM {ks}.t')} == {0, 1, 2}


def test_a_change_log_is_left_out_only_on_request(pair, sessions, ks):
    source, _ = sessions
    keyspace(source, ks)
    cdc = 'true' if os.environ.get('HELENUS_MIGRATE_FROM') else "{'enabled': true}"
    source.execute(f'CREATE TABLE t (k int PRIMARY KEY, v int) WITH cdc = {cdc}')
    for _ in range(2):
        assert 'cdc cannot be copied' in pair.run(ks, status=1).stderr
    pair.run('--leave-out', ks)
    pair.run(ks)


def test_timestamps_far_in_the_future_are_copied(make_node, tmp_path):
    pair = Pair(make_node('--maximum-timestamp-fail-threshold', '0s').start(), make_node().start(),
                tmp_path / 'state')
    source, target = pair.source.connect(), pair.target.connect()
    source.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                 "'replication_factor': 1}")
    source.query('CREATE TABLE k.t (k int PRIMARY KEY, v int)')
    source.query(f'INSERT INTO k.t (k, v) VALUES (1, 1) USING TIMESTAMP {2**61}')
    pair.run('k')
    assert target.query('SELECT writetime(v) FROM k.t').rows == [[(2**61).to_bytes(8)]]


def test_compact_storage(pair, ks):
    """system_schema lists columns of such tables that no statement can name."""
    source, target = pair.source.connect(), pair.target.connect()
    keyspace_options = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
    source.query(f'CREATE KEYSPACE {ks} WITH replication = {keyspace_options}')
    tables = {'thin': 'k', 'only_keys': 'k, v'}
    for name, key in tables.items():
        source.query(f'CREATE TABLE {ks}.{name} (k int, v int, PRIMARY KEY ({key})) '
                     'WITH COMPACT STORAGE')
        source.query(f'INSERT INTO {ks}.{name} (k, v) VALUES (1, 2)')
    pair.run(ks)
    for name in tables:
        query = f'SELECT * FROM {ks}.{name}'
        assert target.query(query).rows == source.query(query).rows != []


def test_verify_names_each_difference(pair, sessions, ks):
    source, target = sessions
    keyspace(source, ks)
    source.execute('CREATE TABLE t (k text PRIMARY KEY, v int, w int)')
    for k in range(5):
        source.execute(f"INSERT INTO t (k, v, w) VALUES ('{k}', 1, 1) USING TIMESTAMP 1000")
    pair.run(ks)
    target.set_keyspace(ks)
    source.execute("INSERT INTO t (k, v) VALUES ('new', 1)")
    source.execute("DELETE FROM t WHERE k = '1'")
    source.execute("UPDATE t SET v = 2 WHERE k = '2'")
    source.execute("DELETE w FROM t WHERE k = '2'")
    target.execute("UPDATE t USING TIMESTAMP 1000 SET v = 5 WHERE k = '3'")
    done = pair.run('--verify', ks, status=1)
    assert sorted(done.stdout.splitlines()) == [
        f"{ks}.t k = '1': only at TO",
        f"{ks}.t k = '2': v is older, w is only at TO",
        f"{ks}.t k = '3': v has a different value with the same timestamp",
        f"{ks}.t k = 'new': missing at TO"]
    assert '3 missing or older at TO, 2 only at TO' in done.stderr


def fill(session, count):
    session.execute('CREATE TABLE t (k int, c int, l list<int>, v text, PRIMARY KEY (k, c))')
    session.execute('CREATE TABLE n (k int PRIMARY KEY, a counter)')
    from cassandra.concurrent import execute_concurrent_with_args
    insert = session.prepare('INSERT INTO t (k, c, l, v) VALUES (?, ?, ?, ?)')
    execute_concurrent_with_args(session, insert, [(i // 3, i % 3, [i, 1, 2], 'x' * 50)
                                                   for i in range(count)])
    add = session.prepare('UPDATE n SET a = a + ? WHERE k = ?')
    execute_concurrent_with_args(session, add, [(i, i) for i in range(count)])


@pytest.mark.long
def test_killed_and_started_again(pair, sessions, ks):
    """Neither counters nor elements of lists come twice, whoever dies."""
    source, _ = sessions
    keyspace(source, ks)
    fill(source, 3000)
    rng = random.Random(5)
    for _ in range(3):
        running = subprocess.Popen(pair.command('--rate', 3000, ks), stderr=subprocess.PIPE,
                                   text=True)
        time.sleep(rng.uniform(0.2, 1.0))
        running.kill()
        running.communicate()
    running = subprocess.Popen(pair.command('--rate', 3000, ks), stderr=subprocess.PIPE, text=True)
    time.sleep(0.3)
    pair.target.kill()
    pair.target.start()
    _, said = running.communicate(timeout=200)
    assert running.returncode == ('rows could not be copied' in said), said
    assert 'did not finish: resuming it' in said
    # A write that the node took before it died, and that was sent again, is mended by a later run.
    pair.run('--mirror', ks)
    pair.run('--verify', ks)


@pytest.mark.slow
def test_interrupted(pair, sessions, ks):
    source, target = sessions
    keyspace(source, ks)
    fill(source, 1500)
    running = subprocess.Popen(pair.command('--rate', 500, ks), stderr=subprocess.PIPE, text=True)
    first = running.stderr.readline()
    assert f'{ks}.' in first and 'rows/s' in first and '\r' not in first
    other = subprocess.run(pair.command(ks), capture_output=True, text=True, timeout=60)
    assert other.returncode == 1 and 'another helenus-migrate' in other.stderr
    while not list(target.execute(f'SELECT k FROM {ks}.t LIMIT 1')):
        assert running.poll() is None
    running.send_signal(signal.SIGTERM)
    _, said = running.communicate(timeout=60)
    assert running.returncode == 1 and 'again to resume it' in said
    # What that run has copied was not mirrored: another one begins anew.
    copied = {row.k for row in target.execute(f'SELECT DISTINCT k FROM {ks}.t')}
    assert copied
    for k in copied:
        source.execute(f'DELETE FROM t WHERE k = {k}')
    assert 'did not finish: resuming it' not in pair.run('--mirror', ks).stderr
    assert not copied & {row.k for row in target.execute(f'SELECT DISTINCT k FROM {ks}.t')}


@pytest.mark.slow
def test_state_file_of_version_1(pair, sessions, ks):
    """The sample is from a copy that release 0.2 had begun."""
    source, target = sessions
    for session in sessions:
        keyspace(session, ks)
        fill(session, 100)
    [[table]] = target.execute('SELECT id FROM system_schema.tables WHERE keyspace_name = '
                               f"'{ks}' AND table_name = 'n'")
    heading, line = (helenus.HERE / 'sstables/state-1.txt').read_text().splitlines()
    name = f'migrate-{pair.command(ks)[-3]}-to-{pair.command(ks)[-2]}'
    path = pair.state / 'helenus' / name
    path.parent.mkdir(parents=True)
    path.write_text(f'{heading}\n{ks} n {table} {line.split(" ", 3)[3]}\n')
    source.execute('DROP TABLE t')
    # A resumed run also looks at the part that had been copied.
    [[first]] = source.execute('SELECT k FROM n LIMIT 1')
    source.execute(f'UPDATE n SET a = a + 1 WHERE k = {first}')
    for [k] in list(target.execute('SELECT k FROM n WHERE token(k) > 0')):
        target.execute(f'DELETE FROM n WHERE k = {k}')
    program, _, _, *words = pair.command(ks)
    done = subprocess.run([program, *words], capture_output=True, text=True,
                          env={**os.environ, 'XDG_STATE_HOME': str(pair.state)})
    assert done.returncode == 1 and 'resuming it' in done.stderr, done
    assert done.stdout == f'{ks}.n k = {first}: a differs, and it is not known which side changed it\n'
    target.execute(f'UPDATE n SET a = a + 1 WHERE k = {first}')
    pair.run('--verify', ks)


def test_what_cannot_be_taken_is_named_first(pair, sessions, ks):
    source, target = sessions
    keyspace(source, ks)
    source.execute('CREATE TABLE fine (k int PRIMARY KEY, v int)')
    source.execute('CREATE TABLE other (k int PRIMARY KEY, v int)')
    source.execute('INSERT INTO fine (k, v) VALUES (1, 1)')
    keyspace(target, ks)
    target.execute('CREATE TABLE other (k int PRIMARY KEY, v text)')
    done = pair.run(ks, status=1)
    assert f'table {ks}.other: v is int at FROM and text at TO' in done.stderr
    assert 'no row is copied' in done.stderr
    assert not list(target.execute('SELECT * FROM fine'))
    assert 'were left out' in pair.run('--leave-out', ks, status=1).stderr
    assert len(list(target.execute('SELECT * FROM fine'))) == 1


def test_nothing_is_passed_over_or_mixed_up(pair):
    source, target = pair.source.connect(), pair.target.connect()
    *command, first, second, _ = pair.command('')
    swapped = subprocess.run([*command, second, first], capture_output=True, text=True)
    assert swapped.returncode == 1 and 'FROM has only system keyspaces' in swapped.stderr
    for c, fields in (source, 'x int, y int'), (target, 'y int, x int'):
        c.query("CREATE KEYSPACE system_events WITH replication = "
                "{'class': 'SimpleStrategy', 'replication_factor': 1}")
        c.query(f'CREATE TYPE system_events.point ({fields})')
    source.query('CREATE TABLE system_events.t (k int PRIMARY KEY, v list<frozen<point>>)')
    done = subprocess.run([*command, first, second], capture_output=True, text=True)
    source.query('DROP KEYSPACE system_events')
    assert done.returncode == 1 and 'column v has different fields at TO' in done.stderr


@pytest.mark.slow
def test_masks_are_not_copied_for_values(make_node, tmp_path):
    """Who does not see what is behind them is told; at either end."""
    nodes = [make_node('--authenticator', 'PasswordAuthenticator', '--dynamic-data-masking-enabled',
                       'true').start() for _ in range(2)]
    source, target = (access_cells.connect(n.host, n.port, 'cassandra', 'cassandra') for n in nodes)
    keyspace(source, 'm')
    source.execute('CREATE TABLE t (k text PRIMARY KEY, v text MASKED WITH DEFAULT)')
    source.execute("INSERT INTO t (k, v) VALUES ('key', 'secret')")
    for s in (source, target):
        s.execute("CREATE ROLE bob WITH LOGIN = true AND PASSWORD = 'cassandra'")
        for p in ('CREATE', 'ALTER', 'SELECT', 'MODIFY'):
            s.execute(f'GRANT {p} ON ALL KEYSPACES TO bob')
    moves = Pair(*nodes, tmp_path / 'state')
    login = ('-u', 'cassandra', '-p', 'cassandra')
    refusal = 'masks its column v: the role that logs in there needs UNMASK on the table'
    assert f'FROM {refusal}' in moves.run(*login, '--from-username', 'bob', 'm', status=1).stderr
    assert not list(target.execute('SELECT * FROM m.t'))
    assert f'TO {refusal}' in moves.run(*login, '--to-username', 'bob', 'm', status=1).stderr
    source.execute('GRANT UNMASK ON KEYSPACE m TO bob')
    moves.run(*login, '--from-username', 'bob', 'm')
    assert [tuple(r) for r in target.execute('SELECT k, v FROM m.t')] == [('key', 'secret')]
    target.execute('ALTER TABLE m.t ALTER v DROP MASKED')
    assert 'v has a mask in the source' in moves.run(*login, 'm', status=1).stderr
    moves.run(*login, '--allow-unmasked-values', 'm')
    source.execute('ALTER TABLE t ADD w text MASKED WITH DEFAULT')
    assert 'add it with its mask' in moves.run(*login, 'm', status=1).stderr
    for s in (source, target):
        s.cluster.shutdown()


def test_refusals(pair):
    program = pair.command('x')[0]

    def refused(*words, status=2):
        done = subprocess.run([program, *words], capture_output=True, text=True, timeout=60)
        assert done.returncode == status
        return done.stderr

    source, target = (f'{s.host}:{s.port}' for s in (pair.source, pair.target))
    assert 'FROM and TO are missing' in refused(source)
    assert '"0" is not a whole number' in refused('--threads', '0', source, target)
    assert 'FROM and TO are the same cluster' in refused(source, source, status=1)
    assert 'FROM has no keyspace nope' in refused(source, target, 'nope', status=1)
    assert "system_auth is a system keyspace" in refused(source, target, 'system_auth', status=1)
    assert 'TO: ' in refused(source, f'127.0.0.1:{helenus.free_port()}', status=1)


def test_too_few_nodes_for_the_replicas(pair, ks):
    source, target = pair.source.connect(), pair.target.connect()
    source.query(f"CREATE KEYSPACE {ks} WITH replication = "
                 "{'class': 'SimpleStrategy', 'replication_factor': 3}")
    source.query(f'CREATE TABLE {ks}.t (k int PRIMARY KEY)')
    source.query(f'INSERT INTO {ks}.t (k) VALUES (1)')
    said = pair.run(ks, status=1).stderr
    assert f'keyspace {ks} needs 3 replicas, and TO has 1 node,' in said
    assert not target.query(f"SELECT * FROM system_schema.keyspaces WHERE keyspace_name = '{ks}'").rows
    pair.run('--replication', "{'class':'NetworkTopologyStrategy','datacenter1':2}", ks, status=1)
    advised = said.split('--replication "')[1].split('"')[0]
    pair.run('--consistency', 'ONE', '--replication', advised, ks)
    assert len(target.query(f'SELECT k FROM {ks}.t').rows) == 1
