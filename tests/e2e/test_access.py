"""Logins, roles and permissions, as clients meet them."""

import json
import os
import pathlib
import re
import subprocess
import sys
import threading
import time

import pytest
from cassandra import AuthenticationFailed, InvalidRequest, Unauthorized
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable
from cassandra.policies import RetryPolicy

import access_cells
import clusters
import cqlwire
import helenus

ANSWERS = json.loads(pathlib.Path(__file__).with_name('access.json').read_text())
PASSWORDS = ('--authenticator', 'PasswordAuthenticator')
CQLSH = pathlib.Path(sys.executable).with_name('cqlsh')
# What we do otherwise: nobody plants a role behind the log's back, not even a superuser.
OURS = {
    "60 INSERT INTO system_auth.roles (role) VALUES ('access_planted') | superuser":
        'code=2100 [Unauthorized] message="system_auth.roles shows the cluster\'s roles and cannot '
        'be written: use CREATE ROLE, ALTER ROLE, DROP ROLE, GRANT and REVOKE. If a password is '
        "lost, the owner of a node's data directory can reset it without logging in: cqlsh DIRECTORY/cql.sock -e "
        '"ALTER ROLE NAME WITH PASSWORD = \'...\'""',
    # A REVOKE that leaves the role with the permission is no success.
    **dict.fromkeys(
        ['56 REVOKE SELECT ON access_ks.t FROM access_a | superuser',
         '57 REVOKE ALL ON access_ks.t FROM access_a | superuser'],
        'code=2200 [Invalid query] message="Role \'access_a\' was not granted SELECT on <table '
        "access_ks.t>, but has it through the grant on <keyspace access_ks> to 'access_a'. "
        'Nothing was revoked: remove that first, or name only the other permissions"'),
    # Cassandra 6 has it.
    '62 root: LIST SUPERUSERS': {'rows': [['cassandra']], 'warnings': []},
    '65 user: LIST SUPERUSERS':
        'code=2100 [Unauthorized] message="You are not authorized to view superuser details"'}


def connect(node, role='cassandra', password=None):
    return access_cells.connect(node.host, node.port, role, password or role)


def closed(session):
    session.cluster.shutdown()


FEATURES = ('--dynamic-data-masking-enabled', 'true', '--user-defined-functions-enabled', 'true',
            '--materialized-views-enabled', 'true')


@pytest.mark.parametrize('parts', [('cells', 'texts'), ('masks',)], ids='-'.join)
@pytest.mark.slow
def test_the_matrix(make_node, parts):
    """Every cell as Cassandra answered it."""
    node = make_node(*PASSWORDS, *FEATURES).start()
    found = access_cells.all_of(node.host, node.port, parts)
    wrong = {}
    for part in parts:
        assert found[part].keys() == ANSWERS[part].keys()
        for name, wanted in ANSWERS[part].items():
            wanted = OURS.get(name, wanted)
            if found[part][name] != wanted:
                wrong[name] = {'wanted': wanted, 'found': found[part][name]}
    assert not wrong, json.dumps(wrong, indent=1)[:20000]


def test_steps(make_node):
    """Functions, views, options of roles, LIST: one after another, as Cassandra answered. We run no
    Java and say so; where Cassandra fails with an assertion we say what is missing."""
    node = make_node(*PASSWORDS, *FEATURES).start()
    found = access_cells.all_of(node.host, node.port, ('steps',))['steps']
    wrong = {}
    for name, wanted in ANSWERS['steps'].items():
        answer, wanted = found[name], OURS.get(name, wanted)
        if isinstance(answer, dict):
            answer['warnings'] = [w for w in answer['warnings'] if 'calls of it' not in w]
        fails = 'AssertionError' in wanted
        if not re.search("code=2200 .*doesn't exist", str(answer)) if fails else answer != wanted:
            wrong[name] = {'wanted': wanted, 'found': answer}
    assert not wrong, json.dumps(wrong, indent=1)


def test_permissions_on_a_table_need_its_keyspace(make_node):
    node = make_node(*PASSWORDS).start()
    root = connect(node)
    root.execute("CREATE ROLE clerk WITH LOGIN = true AND PASSWORD = 'clerk'")
    clerk = connect(node, 'clerk')
    statements = ('GRANT SELECT ON local TO clerk', 'LIST ALL PERMISSIONS ON local OF clerk',
                  'REVOKE SELECT ON TABLE local FROM clerk')
    for session in root, clerk:
        for statement in statements:
            with pytest.raises(InvalidRequest, match='No keyspace has been specified'):
                session.execute(statement)
    root.execute('USE system')
    for statement in statements:
        root.execute(statement)
        root.execute(root.prepare(statement))
    closed(root)
    closed(clerk)


def owner(node, *statements):
    """What our cqlsh says by the node's own socket."""
    done = subprocess.run([helenus.binary().with_name('cqlsh'), node.directory / 'cql.sock', '-e',
                           '; '.join(statements)], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_owner_is_never_locked_out(make_node):
    """Who has the data directory needs no password, and can make a superuser when none is left."""
    node = make_node(*PASSWORDS).start()
    assert (node.directory / 'cql.sock').stat().st_mode & 0o777 == 0o600
    owner(node, 'ALTER ROLE cassandra WITH LOGIN = false')
    with pytest.raises(NoHostAvailable, match='is not permitted to log in'):
        connect(node)
    owner(node, "CREATE ROLE root WITH PASSWORD = 'new' AND LOGIN = true AND SUPERUSER = true",
          'DROP ROLE cassandra')
    s = connect(node, 'root', 'new')
    assert [r.role for r in s.execute('LIST ROLES')] == ['root']
    closed(s)
    # The default superuser does not come back.
    node.terminate()
    node.start()
    with pytest.raises(NoHostAvailable, match='are incorrect'):
        connect(node)
    assert 'root' in owner(node, 'LIST ROLES')


def test_an_open_node_has_no_roles_for_strangers(make_node):
    """History 8: whoever reaches an open node cannot plant a superuser for later; its owner can."""
    node = make_node().start()
    s = access_cells.connect(node.host, node.port, None, None)
    for statement in ("CREATE ROLE evil WITH SUPERUSER = true AND LOGIN = true", 'LIST ROLES',
                      'GRANT evil TO good'):
        with pytest.raises(Unauthorized, match='logged in and not anonymous'):
            s.execute(statement)
    owner(node, "CREATE ROLE good WITH PASSWORD = 'good' AND LOGIN = true AND SUPERUSER = true")
    assert s.execute('SELECT key FROM system.local').one().key == 'local'
    closed(s)
    # A driver that gives a name and a password to an open node is let in as anybody.
    s = connect(node, 'anybody')
    assert s.execute('SELECT key FROM system.local').one().key == 'local'
    closed(s)
    node.terminate()
    node.options += PASSWORDS
    node.start()
    s = connect(node, 'good')
    assert [r.role for r in s.execute('LIST ROLES')] == ['good']
    closed(s)


@pytest.mark.slow
def test_tools_log_in(make_node, tmp_path):
    node = make_node(*PASSWORDS).start()
    environment = {**os.environ, 'HOME': str(tmp_path)}
    programs = helenus.binary().parent
    for program in (CQLSH, programs / 'cqlsh'):
        for password, status in (('cassandra', 0), ('wrong', 1)):
            done = subprocess.run([program, '--connect-timeout', '30', '-u', 'cassandra', '-p',
                                   password, node.host, str(node.port), '-e', 'LIST USERS'],
                                  env=environment,
                                  capture_output=True, text=True, timeout=60)
            assert done.returncode == status, (program, done)
            wanted = 'cassandra |  True' if status == 0 else 'incorrect'
            assert wanted in done.stdout + done.stderr
    stress = [programs / 'helenus-stress', 'write', '-h', f'{node.host}:{node.port}', '-n', '1000',
              '--keys', '1000', '-i', '0']
    assert subprocess.run([*stress, '-u', 'cassandra', '-p', 'cassandra'], capture_output=True,
                          timeout=60).returncode == 0
    assert subprocess.run(stress, capture_output=True, timeout=60).returncode != 0


def test_prepared_by_somebody_else(make_node):
    """History 1: a statement's id is the same for all, but not what they may do with it; and a
    grant that is taken back counts at once."""
    node = make_node(*PASSWORDS).start()
    root = connect(node)
    access_cells.prepare(root)
    user = connect(node, 'access_user', 'user')
    text = f'SELECT * FROM {access_cells.KS}.t'
    prepared = root.prepare(text)
    root.execute(prepared)
    with pytest.raises(Unauthorized):
        user.execute(prepared)
    root.execute(f'GRANT SELECT ON {access_cells.KS}.t TO access_user')
    for _ in range(3):
        user.execute(prepared)
    root.execute(f'REVOKE SELECT ON {access_cells.KS}.t FROM access_user')
    with pytest.raises(Unauthorized):
        user.execute(prepared)
    # History 4: a table that is made anew under the name has no grants.
    root.execute(f'GRANT SELECT ON {access_cells.KS}.t TO access_user')
    user.execute(text)
    root.execute(f'DROP TABLE {access_cells.KS}.t')
    root.execute(access_cells.TABLE)
    with pytest.raises(Unauthorized):
        user.execute(text)
    closed(user)
    closed(root)


def test_lost_writes_are_data(make_node):
    """They show keys and values: each reader gets those of the tables that he may read."""
    node = make_node(*PASSWORDS).start()
    root = connect(node)
    access_cells.prepare(root)
    for table in ('a', 'b', 'c'):
        root.execute(f'CREATE TABLE {access_cells.KS}.{table} (k int PRIMARY KEY, v int) '
                     "WITH lost_writes = 'log'")
        root.execute(f'INSERT INTO {access_cells.KS}.{table} (k, v) VALUES (1, 2)')
        clock, root.cluster.timestamp_generator = root.cluster.timestamp_generator, lambda: 1
        root.execute(f'INSERT INTO {access_cells.KS}.{table} (k, v) VALUES (1, 1)')
        root.cluster.timestamp_generator = clock
    user = connect(node, 'access_user', 'user')
    everything = 'SELECT table_name FROM system_views.lost_writes'
    assert {r.table_name for r in root.execute(everything)} == {'a', 'b', 'c'}
    assert list(user.execute(everything)) == []
    root.execute(f'GRANT SELECT ON {access_cells.KS}.b TO access_user')
    assert {r.table_name for r in user.execute(everything)} == {'b'}
    count = user.execute('SELECT count(*) FROM system_views.lost_writes').one()[0]
    assert count == len(list(user.execute(everything))) > 0
    names = user.execute('SELECT DISTINCT keyspace_name FROM system_views.lost_writes')
    assert [r.keyspace_name for r in names] == [access_cells.KS]
    assert [r.table_name for r in user.execute(everything + ' LIMIT 1')] == ['b']
    root.execute(f'GRANT SELECT ON KEYSPACE {access_cells.KS} TO access_user')
    assert {r.table_name for r in user.execute(everything)} == {'a', 'b', 'c'}
    closed(user)
    closed(root)


def test_a_directory_without_sockets(make_node):
    """Some file systems have none: a node that served there before goes on."""
    node = make_node().start()
    node.terminate()
    (node.directory / 'cql.sock').mkdir()
    node.start()
    s = access_cells.connect(node.host, node.port, None, None)
    assert s.execute('SELECT key FROM system.local').one().key == 'local'
    closed(s)


def test_a_view_or_index_is_its_table(make_node):
    node = make_node(*PASSWORDS, '--materialized-views-enabled', 'true').start()
    root = connect(node)
    access_cells.prepare(root)
    user = connect(node, 'access_user', 'user')
    ks = access_cells.KS
    root.execute(f'CREATE TABLE {ks}.base (a int PRIMARY KEY, b int)')
    root.execute(f'CREATE MATERIALIZED VIEW {ks}.shown AS SELECT * FROM {ks}.base WHERE a IS NOT '
                 'NULL AND b IS NOT NULL PRIMARY KEY (b, a)')
    root.execute(f'CREATE INDEX by_b ON {ks}.base (b)')
    for statement, permission in ((f'SELECT * FROM {ks}.shown', 'SELECT'),
                                  (f'DROP INDEX {ks}.by_b', 'ALTER'),
                                  (f'DROP MATERIALIZED VIEW {ks}.shown', 'ALTER')):
        with pytest.raises(Unauthorized, match=f'no {permission} permission on <table {ks}.base>'):
            user.execute(statement)
        root.execute(f'GRANT {permission} ON {ks}.base TO access_user')
        user.execute(statement)
        root.execute(f'REVOKE {permission} ON {ks}.base FROM access_user')
    closed(user)
    closed(root)


def test_superusers_are_the_superusers_own(make_node):
    """History 6: who may alter all roles cannot become a superuser by that."""
    node = make_node(*PASSWORDS).start()
    root = connect(node)
    root.execute("CREATE ROLE helpdesk WITH PASSWORD = 'helpdesk' AND LOGIN = true")
    root.execute('CREATE ROLE admins WITH SUPERUSER = true')
    for permission in ('ALTER', 'DROP', 'AUTHORIZE', 'CREATE'):
        root.execute(f'GRANT {permission} ON ALL ROLES TO helpdesk')
    helpdesk = connect(node, 'helpdesk')
    for statement in ("ALTER ROLE cassandra WITH PASSWORD = 'mine'", 'GRANT admins TO helpdesk',
                      'GRANT cassandra TO helpdesk', 'DROP ROLE cassandra',
                      'CREATE ROLE x WITH SUPERUSER = true',
                      'ALTER ROLE helpdesk WITH SUPERUSER = true',
                      "ALTER ROLE helpdesk WITH ACCESS TO DATACENTERS {'datacenter1'}"):
        with pytest.raises(Unauthorized):
            helpdesk.execute(statement)
    closed(helpdesk)
    closed(root)


def test_passwords_stay_secret(make_node):
    """History 12: neither the log nor the schema's way through the cluster has them."""
    node = make_node(*PASSWORDS).start()
    root = connect(node)
    root.execute("CREATE ROLE bob WITH PASSWORD = 'aVerySecretWord' AND LOGIN = true")
    closed(root)
    connect(node, 'bob', 'aVerySecretWord').cluster.shutdown()
    node.terminate()
    for path in [*node.directory.rglob('*'), node.log]:
        if path.is_file():
            assert b'aVerySecretWord' not in path.read_bytes(), path


def test_a_password_is_not_changed_all_the_time(make_node):
    """History 17: hashing takes the node's time."""
    node = make_node(*PASSWORDS).start()
    root = connect(node)
    root.execute("CREATE ROLE bob WITH PASSWORD = 'one' AND LOGIN = true")
    with pytest.raises(Exception, match='can only be changed every 5000ms'):
        root.execute("ALTER ROLE bob WITH PASSWORD = 'two'")
    connect(node, 'bob', 'one').cluster.shutdown()
    closed(root)


def test_all_come_back_at_once(make_node):
    """History 15: nobody waits for a thousand hashes."""
    node = make_node(*PASSWORDS).start()
    node.terminate()
    node.start()
    opened = []

    def enter():
        opened.append(node.connect(timeout_s=10, login=('cassandra', 'cassandra')))

    threads = [threading.Thread(target=enter) for _ in range(500)]
    for t in threads:
        t.start()
    for t in threads:
        t.join(60)
    assert len(opened) == 500
    for connection in opened:
        connection.close()


@pytest.mark.slow
def test_a_node_that_joins_brings_no_roles(make_cluster):
    """History 10: the default superuser stays dropped."""
    cluster = make_cluster({'dc1': 2}, 'authenticator=PasswordAuthenticator', start=False)
    first, second = cluster.nodes
    cluster.expected_dead.add(second)
    cluster.start(first)
    root = access_cells.connect(first, cluster.port, 'cassandra', 'cassandra')
    root.execute("CREATE ROLE root WITH PASSWORD = 'root' AND LOGIN = true AND SUPERUSER = true")
    closed(root)
    root = access_cells.connect(first, cluster.port, 'root', 'root')
    root.execute('DROP ROLE cassandra')
    closed(root)
    cluster.start(second)
    root = access_cells.connect(second, cluster.port, 'root', 'root')
    assert [r.role for r in root.execute('LIST ROLES')] == ['root']
    closed(root)
    for node in cluster.nodes:
        with pytest.raises(NoHostAvailable):
            access_cells.connect(node, cluster.port, 'cassandra', 'cassandra')


@pytest.mark.slow
def test_a_node_that_starts_alone_doubts_its_roles(make_cluster):
    cluster = make_cluster({'east': 2, 'west': 1}, 'authenticator=PasswordAuthenticator')
    first, late, west = cluster.nodes

    def login(node, role):
        return cluster.wire(node, 4, login=(role, role))

    root = login(first, 'cassandra')
    root.query("CREATE ROLE gone WITH PASSWORD = 'gone' AND LOGIN = true")
    cluster.stop(late)
    root.query('DROP ROLE gone')
    cluster.stop(first, west)
    for accepts in False, True:
        cluster.start(late)
        for role in 'gone', 'cassandra':
            with pytest.raises(cqlwire.CqlError, match='nodetool acceptroles') as refusal:
                login(late, role)
            assert refusal.value.code == 0x1001  # Overloaded, after which drivers try again
        if not accepts:
            with pytest.raises(RuntimeError, match='logins_wait'):
                cluster.run('nodetool', late, 'health')
        else:
            cluster.run('nodetool', late, 'acceptroles')
            login(late, 'gone')
        cluster.stop(late)

    cluster.start(west)  # it is the only node of its datacenter
    login(west, 'cassandra')
    cluster.start(late)
    login(late, 'cassandra')
    with pytest.raises(cqlwire.CqlError, match='incorrect'):
        login(late, 'gone')
    cluster.start(first)


def test_a_revoke_that_leaves_the_permission_fails(make_node):
    c = make_node(*PASSWORDS).start().connect(login=('cassandra', 'cassandra'))
    for text in ("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                 "'replication_factor': 1}", 'CREATE TABLE ks.t (k int PRIMARY KEY)',
                 'CREATE ROLE team', 'CREATE ROLE ann', 'GRANT team TO ann',
                 'GRANT SELECT ON KEYSPACE ks TO team'):
        c.query(text)
    for text in ('SELECT ON ks.t FROM team', 'ALL ON ks.t FROM team',
                 'SELECT ON KEYSPACE ks FROM ann'):
        with pytest.raises(cqlwire.CqlError, match='not granted SELECT .* but has it through'):
            c.query(f'REVOKE {text}')
    c.query('REVOKE MODIFY ON ks.t FROM team')
    c.query('REVOKE SELECT ON KEYSPACE ks FROM team')
    c.query('REVOKE SELECT ON ks.t FROM ann')

    def refused(text, remaining):
        before = c.query('LIST ALL PERMISSIONS OF ann').rows
        with pytest.raises(cqlwire.CqlError, match=f"the grant on {remaining} to 'ann'"):
            c.query(f'REVOKE {text} FROM ann')
        assert c.query('LIST ALL PERMISSIONS OF ann').rows == before

    c.query('GRANT SELECT ON ks.t TO ann')
    refused('SELECT ON KEYSPACE ks', '<table ks.t>')
    refused('ALL ON ALL KEYSPACES', '<table ks.t>')
    c.query('GRANT SELECT ON KEYSPACE ks TO ann')
    c.query('REVOKE ALL ON KEYSPACE ks FROM ann')  # This narrows the grant to the table.
    c.query('GRANT SELECT ON KEYSPACE ks TO ann')
    c.query('REVOKE SELECT ON ks.t FROM ann')
    c.query('GRANT MODIFY ON ks.t TO ann')
    refused('ALL ON ks.t', '<keyspace ks>')
    c.query('REVOKE MODIFY ON ks.t FROM ann')


def test_datacenters(make_cluster):
    """History 7: a role that may not use a datacenter can do nothing there, on any of its nodes."""
    cluster = make_cluster({'east': 1, 'west': 1}, 'authenticator=PasswordAuthenticator')
    east, west = cluster.nodes
    root = access_cells.connect(east, cluster.port, 'cassandra', 'cassandra')
    root.execute("CREATE ROLE bob WITH PASSWORD = 'bob' AND LOGIN = true AND "
                 "ACCESS TO DATACENTERS {'east'}")
    here = access_cells.connect(east, cluster.port, 'bob', 'bob')
    assert here.execute('SELECT key FROM system.local').one().key == 'local'
    with pytest.raises(Exception, match='You do not have access to this datacenter .west.'):
        there = access_cells.connect(west, cluster.port, 'bob', 'bob')
        there.execute("SELECT key FROM system.local")
    closed(here)
    closed(root)


@pytest.mark.parametrize('count', [3, pytest.param(6, marks=pytest.mark.long)])
@pytest.mark.slow
def test_from_open_to_closed_under_load(make_cluster, count):
    """The way that the README describes: roles by the owner's socket, names for the applications,
    then the nodes one by one. No request fails."""
    cluster = make_cluster({'dc1': count})
    first = cluster.nodes[0]
    root = cluster.session(first)
    cluster.keyspace(root, 'ks')
    root.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    sock = str(cluster.directory / first / 'data' / 'cql.sock')
    said = subprocess.run(
        [helenus.binary().with_name('cqlsh'), sock, '-e',
         "CREATE ROLE root WITH PASSWORD = 'root' AND LOGIN = true AND SUPERUSER = true; "
         "CREATE ROLE app WITH PASSWORD = 'app' AND LOGIN = true; GRANT SELECT ON ks.t TO app; "
         'GRANT MODIFY ON ks.t TO app'], capture_output=True, text=True, timeout=60)
    assert said.returncode == 0, said
    app = cluster.aware('dc1', retry=RetryPolicy(),
                        auth_provider=PlainTextAuthProvider('app', 'app'))
    write = app.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    write.consistency_level = clusters.ConsistencyLevel.QUORUM
    write.is_idempotent = True
    stop, failures, done = threading.Event(), [], [0]

    def load():
        while not stop.is_set():
            try:
                app.execute(write, (done[0] % 100, done[0]))
                done[0] += 1
            except Exception as e:
                failures.append(e)

    thread = threading.Thread(target=load)
    thread.start()
    try:
        for node in cluster.nodes:
            with open(cluster.directory / node / 'helenus.yaml', 'a') as f:
                f.write('authenticator: PasswordAuthenticator\n')
            cluster.stop(node)
            cluster.start(node)
            cluster.reached_by(app)
        clusters.eventually(lambda: done[0] > 100 or failures, 60)
    finally:
        stop.set()
        thread.join(60)
    assert not failures, failures[:3]
    for node in cluster.nodes:
        with pytest.raises(NoHostAvailable) as refused:
            access_cells.connect(node, cluster.port, 'cassandra', 'cassandra')
        assert isinstance(next(iter(refused.value.errors.values())), AuthenticationFailed)
        with pytest.raises(Unauthorized):
            s = access_cells.connect(node, cluster.port, 'app', 'app')
            s.execute('DROP TABLE ks.t')


def test_monitor(make_node):
    """It only tells what it would refuse."""
    node = make_node(*PASSWORDS, '--authorizer.parameters', '{mode: MONITOR}').start()
    root = connect(node)
    access_cells.prepare(root)
    user = connect(node, 'access_user', 'user')
    user.execute(f'SELECT * FROM {access_cells.KS}.t')
    until = time.monotonic() + 10
    while 'would refuse: User access_user has no SELECT permission' not in node.log_text():
        assert time.monotonic() < until
        time.sleep(0.02)
    closed(user)
    closed(root)


@pytest.mark.parametrize('kind, shown', [('Cassandra', 'n/a'), ('AllowAll', 'ALL')])
def test_datacenters_of_a_role_without_login(make_node, kind, shown):
    node = make_node(*PASSWORDS, '--network-authorizer', f'{kind}NetworkAuthorizer').start()
    root = connect(node)
    root.execute('CREATE ROLE readers')
    assert {r[0]: r[-1] for r in root.execute('LIST ROLES')} == {
        'cassandra': 'ALL', 'readers': shown}
    closed(root)
