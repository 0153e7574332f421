"""Masked columns where we are stricter than Cassandra, or it is silent: tests/golden/masks.cql has
how they are declared, test_access.py what each query shows to whom."""

import re
import subprocess

import pytest
from cassandra import Unauthorized
from cassandra.query import BatchStatement, SimpleStatement

import access_cells
import clusters
from helenus import binary, cqlwire
from test_access import FEATURES, PASSWORDS, closed, connect
from test_snapshots import nodetool

KS = access_cells.KS


@pytest.fixture
def sessions(make_node):
    """A superuser's, and that of a user who may read and write, but not unmask."""
    node = make_node(*PASSWORDS, *FEATURES).start()
    root = connect(node)
    access_cells.prepare(root)
    root.execute(f'CREATE TABLE {KS}.m (k text MASKED WITH DEFAULT, c text MASKED WITH DEFAULT, '
                 'v text MASKED WITH mask_inner(1, 1), PRIMARY KEY (k, c))')
    root.execute(f'GRANT SELECT ON {KS}.m TO access_user')
    root.execute(f'GRANT MODIFY ON {KS}.m TO access_user')
    user = connect(node, 'access_user', 'user')
    yield root, user
    closed(user)
    closed(root)


def pages(session, state=None):
    """The paging states and rows of a table, a row at a time."""
    statement = SimpleStatement(f'SELECT k, c, v FROM {KS}.m', fetch_size=1)
    while True:
        page = session.execute(statement, paging_state=state)
        state = page.paging_state
        yield state, [tuple(r) for r in page.current_rows]
        if state is None:
            return


def test_paging_states_tell_nothing(sessions):
    """History 13: they hold the key of a row."""
    root, user = sessions
    for c in 'ab':
        root.execute(f"INSERT INTO {KS}.m (k, c, v) VALUES ('akeythatshows', %s, 'secret')", (c * 9,))
    found = list(pages(user))
    assert [row for _, rows in found for row in rows] == [('****', '****', 's****t')] * 2
    for state, _ in found[:-1]:
        assert b'akeythat' not in state and b'aaaaaaaaa' not in state
    # Who may see the values goes on where the other was; nobody goes on from a state of his own.
    rest = [rows for _, rows in pages(root, found[0][0])]
    assert rest[0] == [('akeythatshows', 'b' * 9, 'secret')]
    forged = bytes([1, 2, 13]) + b'akeythatshows' + bytes([10, 1]) + b'a' * 9 + bytes([0, 0])
    with pytest.raises(Exception, match='Invalid value for the paging state'):
        list(pages(user, forged))


def test_a_key_is_masked_between_two_pages(sessions):
    root, user = sessions
    for c in 'ab':
        root.execute(f"INSERT INTO {KS}.m (k, c, v) VALUES ('k', %s, 'secret')", (c,))
    sealed, _ = next(pages(user))
    for column in 'kc':
        root.execute(f'ALTER TABLE {KS}.m ALTER {column} DROP MASKED')
    plain, rows = next(pages(user))
    assert rows == [('k', 'a', 's****t')]
    assert next(pages(user, sealed))[1] == [('k', 'b', 's****t')]
    root.execute(f'ALTER TABLE {KS}.m ALTER c MASKED WITH DEFAULT')
    with pytest.raises(Exception, match='has got or lost its mask since the last page'):
        list(pages(user, plain))


def test_conditional_updates_show_masks(sessions):
    """In Cassandra they show the row as it is, to whoever lets one fail."""
    root, user = sessions
    insert = f"INSERT INTO {KS}.m (k, c, v) VALUES ('k', 'c', 'secret') IF NOT EXISTS"
    root.execute(insert)
    assert tuple(user.execute(insert).one()) == (False, '****', '****', 's****t')
    assert tuple(root.execute(insert).one()) == (False, 'k', 'c', 'secret')
    for statement in (insert, user.prepare(insert)):
        batch = BatchStatement()
        batch.add(statement)
        assert tuple(user.execute(batch).one()) == (False, '****', '****', 's****t')
        assert tuple(root.execute(batch).one()) == (False, 'k', 'c', 'secret')
    update = f"UPDATE {KS}.m SET v = 'x' WHERE k = 'k' AND c = 'c' IF v > 'm'"
    with pytest.raises(Unauthorized, match=r'cannot query masked columns \[v\]'):
        user.execute(update)
    root.execute(f'GRANT SELECT_MASKED ON {KS}.m TO access_user')
    assert user.execute(update).one().applied
    assert tuple(user.execute(update + " AND v = 'y'").one()) in [(False, 'x')]


def test_an_unmasked_column_shows_at_once(sessions):
    """Also by what was prepared before, and by the view of a role that changes."""
    root, user = sessions
    root.execute(f"INSERT INTO {KS}.m (k, c, v) VALUES ('k', 'c', 'secret')")
    query = user.prepare(f'SELECT v FROM {KS}.m')
    assert user.execute(query).one().v == 's****t'
    root.execute(f'GRANT UNMASK ON {KS}.m TO access_user')
    assert user.execute(query).one().v == 'secret'
    root.execute(f'REVOKE UNMASK ON {KS}.m FROM access_user')
    assert user.execute(query).one().v == 's****t'
    root.execute(f'ALTER TABLE {KS}.m ALTER v DROP MASKED')
    assert user.execute(query).one().v == 'secret'
    root.execute(f'ALTER TABLE {KS}.m ALTER v MASKED WITH DEFAULT')
    assert user.execute(query).one().v == '****'


@pytest.mark.parametrize('mask', ['DEFAULT', 'stars(1)', 'stars(99999)'])  # the last one pauses
@pytest.mark.slow
def test_another_node_judges(make_cluster, mask):
    """A conditional update goes to a replica of the row, which answers with what the asker may
    see."""
    cluster = make_cluster({'dc1': 2}, 'authenticator=PasswordAuthenticator',
                           'dynamic_data_masking_enabled=true',
                           'user_defined_functions_enabled=true')
    first = cluster.nodes[0]
    root = access_cells.connect(first, cluster.port, 'cassandra', 'cassandra')
    root.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                 "'replication_factor': 1}")
    root.execute('CREATE FUNCTION ks.stars (v text, n int) CALLED ON NULL INPUT RETURNS text '
                 'LANGUAGE java AS $$for (int i = 0; i < n; i++); return "****";$$')
    root.execute(f'CREATE TABLE ks.t (k int PRIMARY KEY, v text MASKED WITH {mask})')
    root.execute("CREATE ROLE bob WITH PASSWORD = 'bob' AND LOGIN = true")
    root.execute('GRANT SELECT ON ks.t TO bob')
    root.execute('GRANT MODIFY ON ks.t TO bob')
    bob = access_cells.connect(first, cluster.port, 'bob', 'bob')
    for k in range(20):
        insert = f"INSERT INTO ks.t (k, v) VALUES ({k}, 'secret') IF NOT EXISTS"
        assert bob.execute(insert).one().applied
        assert tuple(bob.execute(insert).one()) == (False, k, '****')
        assert tuple(root.execute(insert).one()) == (False, k, 'secret')
    closed(bob)
    closed(root)


def test_no_default_turns_a_mask_off(make_node):
    node = make_node(*PASSWORDS, '--dynamic-data-masking-enabled', 'true').start()
    root = node.connect(login=('cassandra', 'cassandra'))
    for statement in (
            "CREATE KEYSPACE s WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}",
            'CREATE TABLE s.t (k int PRIMARY KEY, v text MASKED WITH DEFAULT)',
            "INSERT INTO s.t (k, v) VALUES (1, 'secret')",
            "CREATE ROLE bob WITH PASSWORD = 'bob' AND LOGIN = true", 'GRANT SELECT ON s.t TO bob'):
        root.query(statement)

    def restart(*options):
        node.kill()
        node.options = list(options)
        return node.start()
    bob = restart(*PASSWORDS).connect(login=('bob', 'bob'))
    assert bob.query('SELECT v FROM s.t').rows == [[b'****']]
    with pytest.raises(cqlwire.CqlError, match='UNMASK'):
        bob.query("SELECT k FROM s.t WHERE v = 'secret' ALLOW FILTERING")
    # The option is not needed to undo a DROP either.
    node.connect(login=('cassandra', 'cassandra')).query('DROP TABLE s.t')
    nodetool(node, 'restoresnapshot', '-t',
             re.search(r'dropped-\S+', nodetool(node, 'listsnapshots'))[0])
    node.connect(login=('cassandra', 'cassandra')).query('GRANT SELECT ON s.t TO bob')
    assert bob.query('SELECT v FROM s.t').rows == [[b'****']]
    with pytest.raises(RuntimeError, match='the cluster has roles'):
        restart()
    anyone = restart('--authenticator', 'AllowAllAuthenticator').connect()
    assert anyone.query('SELECT v FROM s.t').rows == [[b'secret']]


def test_a_node_without_an_authenticator_does_not_join_roles(make_node):
    first = make_node().start()
    subprocess.run([binary().with_name('cqlsh'), first.directory / 'cql.sock', '-e',
                    'CREATE ROLE bob'], check=True, timeout=60)
    assert 'gives every client full access' in nodetool(first, 'health', status=1)
    second = make_node('--seeds', f'{first.host}:{first.storage_port}', '--internode-key-file',
                       str(first.directory / 'internode.key'), host='127.0.0.2')
    with pytest.raises(RuntimeError, match='the cluster has roles'):
        second.start()
    second.options += PASSWORDS
    second.start()


SECRET = 'secret-1234'
SECRETS = f'''
CREATE KEYSPACE s WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}
CREATE TABLE s.t (k int PRIMARY KEY, open text, pin text MASKED WITH DEFAULT, \
    short text MASKED WITH DEFAULT CHECK LENGTH() < 12, n int MASKED WITH DEFAULT CHECK n >= 0, \
    free int MASKED WITH DEFAULT, l list<int> MASKED WITH DEFAULT, \
    vec vector<float, 2> MASKED WITH DEFAULT) \
    WITH transactional_mode = 'full' AND cdc = {{'enabled': true, 'preimage': true}}
CREATE INDEX ON s.t (vec) USING 'sai'
CREATE TABLE s.keys (k int, c text MASKED WITH DEFAULT, v text, PRIMARY KEY (k, c)) \
    WITH siblings = 'v'
CREATE TABLE s.plain (k int PRIMARY KEY, pin text MASKED WITH DEFAULT)
CREATE TABLE s.open (k int PRIMARY KEY, v text)
CREATE MATERIALIZED VIEW s.by_pin AS SELECT * FROM s.plain \
    WHERE pin IS NOT NULL AND k IS NOT NULL PRIMARY KEY (pin, k)
CREATE FUNCTION s.parse (x text) CALLED ON NULL INPUT RETURNS int LANGUAGE java \
    AS 'return Integer.parseInt(x);'
CREATE FUNCTION s.step (n int, x text) CALLED ON NULL INPUT RETURNS int LANGUAGE java \
    AS 'return Integer.parseInt(x);'
CREATE AGGREGATE s.last (text) SFUNC step STYPE int INITCOND 0
INSERT INTO s.t (k, pin, short, n, free, l, vec) \
    VALUES (1, '{SECRET}', '{SECRET}', 1234, 1234, [1, 2, 3], [1, 2])
INSERT INTO s.keys (k, c, v) VALUES (1, '{SECRET}', 'v') USING CONTEXT null
INSERT INTO s.plain (k, pin) VALUES (1, '{SECRET}') USING TIMESTAMP 1000
'''
ROLES = {'blind': (), 'compares': ('SELECT_MASKED',), 'sees': ('UNMASK',)}


def let(selector, rest='SELECT x.a;'):
    return (f'BEGIN TRANSACTION LET x = (SELECT {selector} AS a FROM s.t WHERE k = 1); {rest} '
            'COMMIT TRANSACTION')


def update(assignment):
    return f'BEGIN TRANSACTION UPDATE s.t SET {assignment} WHERE k = 1; COMMIT TRANSACTION'


IN_HEX, COMPARES, UNMASK = SECRET.encode().hex(), 'cannot query masked', 'no UNMASK permission'
# What each of ROLES is told, as a pattern; one of None is that of the role before.
TOLD = {
    let('blob_as_int(text_as_blob(pin))'): (r"\[b'\*\*\*\*'\]", None, IN_HEX),
    let('s.parse(pin)'): (r'"\*\*\*\*"', None, SECRET),
    let('s.parse(pin)', "UPDATE s.t SET open = 'x' WHERE k = 1;"): (r'"\*\*\*\*"', None, SECRET),
    # Whether it fails must not depend on the value either.
    let('1 / (n - 1234)'): ('rows', None, '/ by zero'),
    let('pin', 'UPDATE s.t SET open = x.a WHERE k = 2;'): (UNMASK, None, 'rows'),
    let('n', "IF x.a > 5 THEN UPDATE s.t SET open = 'x' WHERE k = 1; END IF"):
        (UNMASK, None, 'rows'),
    'SELECT s.last(pin) FROM s.t WHERE k = 1': (r'"\*\*\*\*"', None, SECRET),
    'SELECT s.parse(pin) FROM s.by_pin': (r'"\*\*\*\*"', None, SECRET),
    'SELECT count(*) FROM s.keys WHERE k = 1 GROUP BY k, s.parse(c)':
        (COMPARES, 'failed on a value of masked column c', SECRET),
    'SELECT siblings(v), context(v) FROM s.keys WHERE k = 1': (COMPARES, 'rows', None),
    'SELECT k FROM s.t ORDER BY vec ANN OF [1, 1] LIMIT 1': (COMPARES, 'rows', None),
    'SELECT pin FROM s.t_scylla_cdc_log': (UNMASK, None, SECRET),
    'SELECT * FROM system.hints': (UNMASK, None, 'rows'),
    'SELECT * FROM system.batches': (UNMASK, None, 'rows'),
    update('n -= 2000'): (COMPARES, 'It should be n >= 0', None),
    update('free += 0'): ('rows', None, None),
    update("short += 'x'"): (COMPARES, 'Its length should be < 12', 'It has a length of 12'),
    update(f"pin += '{'x' * 10}'"): (r'has size \*\*\*\*, this', None, 'has size 21'),
    update('l[7] = 1'): ('List index 7 out of bound$', None, 'list has size 3'),
    'DELETE l[7] FROM s.t WHERE k = 1': ('List index 7 out of bound$', None, 'list has size 3'),
}


@pytest.fixture
def secrets(make_node):
    """A node with masked values, and a connection of each of ROLES."""
    node = make_node(*PASSWORDS, *FEATURES, '--column-value-size-fail-threshold', '20B').start()
    root = node.connect(login=('cassandra', 'cassandra'))
    for statement in SECRETS.strip().split('\n'):
        root.query(statement)
    for role, permissions in ROLES.items():
        root.query(f"CREATE ROLE {role} WITH LOGIN = true AND PASSWORD = '{role}'")
        root.query(f'GRANT EXECUTE ON ALL FUNCTIONS TO {role}')
        root.query(f'GRANT SELECT ON KEYSPACE system TO {role}')
        for permission in 'SELECT', 'MODIFY', *permissions:
            root.query(f'GRANT {permission} ON ALL KEYSPACES TO {role}')
    return node, {role: node.connect(login=(role, role)) for role in ROLES}


def test_errors_tell_no_masked_value(secrets):
    _, clients = secrets
    wrong = {}
    for statement, patterns in TOLD.items():
        wanted = None
        for (role, client), pattern in zip(clients.items(), patterns):
            wanted = pattern or wanted
            try:
                told = f'rows {client.query(statement).rows}'
            except cqlwire.CqlError as e:
                told = e.message
            shows = role != 'sees' and (SECRET in told or IN_HEX in told)
            if shows or not re.search(wanted, told):
                wrong[statement, role] = told
    assert not wrong, '\n'.join(map(str, wrong.items()))


def test_a_mask_by_a_function(secrets, tmp_path):
    node, clients = secrets
    root = node.connect(login=('cassandra', 'cassandra'))

    def define(body):
        root.query('CREATE OR REPLACE FUNCTION s."Tail" (x text, n int) CALLED ON NULL INPUT '
                   f'RETURNS text LANGUAGE java AS $${body}$$')
    define('for (int i = 0; i < 99999; i++); return x.substring(x.length() - n);')  # it pauses
    root.query('ALTER TABLE s.plain ALTER pin MASKED WITH "Tail"(2)')
    root.query('REVOKE EXECUTE ON ALL FUNCTIONS FROM compares')
    user, tail = clients['compares'], SECRET[-2:].encode()
    read = user.prepare('SELECT pin FROM s.plain')
    assert user.execute(read).rows == user.query('SELECT pin FROM s.by_pin').rows == [[tail]]
    assert user.query('INSERT INTO s.plain (k) VALUES (1) IF NOT EXISTS').rows[0][-1] == tail
    assert clients['sees'].query('SELECT pin FROM s.plain').rows == [[SECRET.encode()]]

    define('return "" + Integer.parseInt(x);')
    for ask in (lambda: user.execute(read),
                lambda: user.query('INSERT INTO s.plain (k) VALUES (1) IF NOT EXISTS')):
        with pytest.raises(cqlwire.CqlError, match='masking function s.Tail failed') as failure:
            ask()
        assert SECRET not in failure.value.message

    define('return "hidden";')
    nodetool(node, 'backup', str(tmp_path))
    root.query('DROP KEYSPACE s')
    nodetool(node, 'restorebackup', str(tmp_path))
    node.kill()
    user = node.start().connect(login=('blind', 'blind'))
    assert user.query('SELECT pin FROM s.plain').rows == [[b'hidden']]


def test_a_lost_tie_is_no_comparison(secrets):
    """Of two values with one timestamp the greater wins, so the warning would tell which is."""
    _, clients = secrets
    guess = "INSERT INTO s.plain (k, pin) VALUES (1, 'a guess')"
    assert not clients['blind'].query(guess, timestamp=1000).warnings
    assert 'same timestamp' in clients['sees'].query(guess, timestamp=1000).warnings[0]


def test_traces_have_no_values(secrets):
    """Every role may read them, whoever's statement was traced."""
    node, clients = secrets
    writer, reader = clients['sees'], clients['blind']
    nodetool(node, 'settraceprobability', '1')
    writer.query(f"INSERT INTO s.plain (k, pin) VALUES (2, '{SECRET}')")
    writer.query(f"BEGIN BATCH INSERT INTO s.plain (k, pin) VALUES (2, '{SECRET}'); "
                 'INSERT INTO s.open (k) VALUES (2); APPLY BATCH')
    writer.execute(writer.prepare('INSERT INTO s.plain (k, pin) VALUES (2, ?)'), [SECRET.encode()])
    writer.prepare(f"INSERT INTO s.plain (k, pin) VALUES (?, '{SECRET}')")
    for invalid in (f'INSERT INTO s.plain (k, pin) VALUES (2, "{SECRET}")',
                    f"INSERT INTO s.plain (k, pin) VALUES (2, 'it's {SECRET}')",
                    f'SELECT "{SECRET}" FROM s.plain'):
        for send in writer.query, writer.prepare:
            with pytest.raises(cqlwire.CqlError):
                send(invalid)
    writer.query("INSERT INTO s.open (k, v) VALUES (1, 'without masks')")
    nodetool(node, 'settraceprobability', '0')

    def traces():
        return [str(reader.query(f'SELECT JSON * FROM system_traces.{table}').rows)
                for table in ('sessions', 'events')]

    def counts():
        return [(t.count('INSERT INTO s.'), t.count('<invalid statement>')) for t in traces()]

    clusters.eventually(lambda: counts() == [(7, 6), (4, 3)], 30, 'the traces')
    for text in traces():
        assert SECRET not in text and 'without masks' not in text and 'pin) VALUES (?, ?)' in text


def test_the_log_names_no_masked_key(make_node):
    node = make_node(*FEATURES, '--partition-size-warn-threshold', '1000B').start()
    c = node.connect()
    c.query(SECRETS.strip().split('\n')[0])
    c.query('CREATE TABLE s.t (k text MASKED WITH DEFAULT PRIMARY KEY, v text)')
    c.query(f"INSERT INTO s.t (k, v) VALUES ('{SECRET}', '{'x' * 2000}')")
    nodetool(node, 'flush')
    clusters.eventually(lambda: re.search(r'Partition s\.t with token -?\d+ in', node.log_text()),
                        30, 'the line of the log')
    assert SECRET not in node.log_text()
