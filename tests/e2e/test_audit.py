"""The audit log: who did what, as the files tell it."""

import subprocess

import pytest
from cassandra import InvalidRequest, Unauthorized
from cassandra.cluster import NoHostAvailable
from cassandra.protocol import SyntaxException
from cassandra.query import BatchStatement

import access_cells
import admin
import clusters
import cqlwire
import helenus
from test_snapshots import nodetool

AUDITED = ('--authenticator', 'PasswordAuthenticator', '--audit-logging-options.enabled', 'true')


def connect(node, role, password=None):
    return access_cells.connect(node.host, node.port, role, password or role)


def lines(node):
    """Each line as a dict; what no field could hold makes it fail."""
    found = []
    for file in sorted((node.directory / 'audit').iterdir()):
        assert file.stat().st_mode & 0o777 == 0o600
        text = file.read_text()
        assert text.endswith('\n')
        for line in text.splitlines():
            fields = line.replace('\\|', '\0').split('|')
            found.append({k: v.replace('\0', '|') for k, v in (f.split(':', 1) for f in fields)})
            assert list(found[-1])[:3] == ['user', 'host', 'source']
    return found


def seen(node, user):
    return [(x['type'], x['category'], x.get('ks'), x.get('scope'), x.get('operation'))
            for x in lines(node) if x['user'] == user and x['type'] != 'LOGIN_SUCCESS']


def test_lines(make_node):
    node = make_node(*AUDITED).start()
    s = connect(node, 'cassandra')
    for statement in (
            "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}", 'CREATE TABLE k.t (a text PRIMARY KEY, b int)',
            "CREATE ROLE alice WITH LOGIN = true AND PASSWORD = 'alice'",
            'GRANT SELECT ON k.t TO alice'):
        s.execute(statement)
    with pytest.raises(SyntaxException):
        s.execute("CREATE ROLE x WITH PASSWORD = 'alice' AND AND")
    with pytest.raises(NoHostAvailable):
        connect(node, 'alice', 'wrong')

    a = connect(node, 'alice')
    forged = "SELECT b FROM k.t WHERE a = 'x\nuser:root|host:/9.9.9.9:1|source:/9.9.9.9'"
    a.execute(forged)
    with pytest.raises(Unauthorized):
        a.execute("INSERT INTO k.t (a, b) VALUES ('x', 1)")
    with pytest.raises(InvalidRequest):
        a.execute('SELECT c FROM k.t')
    a.execute(a.prepare('SELECT a FROM k.t'))
    assert seen(node, 'alice') == [
        ('SELECT', 'QUERY', 'k', 't', forged.replace('\n', '\\n')),
        ('UNAUTHORIZED_ATTEMPT', 'AUTH', 'k', 't',
         "INSERT INTO k.t (a, b) VALUES ('x', 1); User alice has no MODIFY permission on "
         '<table k.t> or any of its parents'),
        ('REQUEST_FAILURE', 'ERROR', None, None,
         'SELECT c FROM k.t; Undefined column name c in table k.t'),
        ('PREPARE_STATEMENT', 'PREPARE', 'k', 't', 'SELECT a FROM k.t'),
        ('SELECT', 'QUERY', 'k', 't', 'SELECT a FROM k.t')]

    batch = BatchStatement()
    batch.add("INSERT INTO k.t (a, b) VALUES ('x', 1)")
    batch.add("DELETE FROM k.t WHERE a = 'y'")
    s.execute(batch)
    everything = lines(node)
    batched = [x for x in everything if 'batch' in x]
    assert [x['type'] for x in batched] == ['BATCH', 'UPDATE', 'DELETE']
    assert len({x['batch'] for x in batched}) == 1
    assert 'BATCH of [2] statements' in batched[0]['operation']
    assert [x['type'] for x in everything if x['category'] == 'DDL'] == ['CREATE_KEYSPACE',
                                                                         'CREATE_TABLE']
    assert {'LOGIN_SUCCESS', 'LOGIN_ERROR', 'CREATE_ROLE', 'GRANT'} <= {
        x['type'] for x in everything}
    assert 'CREATE ROLE x WITH PASSWORD *******; it cannot be read' in [
        x.get('operation') for x in everything]
    # No password, right or wrong, and nothing of what drivers ask for themselves.
    assert not any("'alice'" in x.get('operation', '') for x in everything)
    assert not any(x.get('ks', '').startswith('system') for x in everything)
    for session in (a, s):
        session.cluster.shutdown()


def test_no_log_or_table_keeps_a_password(make_node):
    node = make_node(*AUDITED, '--shards', '1').start()
    c = node.connect(login=('cassandra', 'cassandra'))
    c.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE k.t (name text PRIMARY KEY, password text)')
    nodetool(node, 'enablefullquerylog', '--path', str(node.directory / 'queries'))
    nodetool(node, 'settraceprobability', '1')
    role = "ROLE app WITH PASSWORD = 'hush_pw'"
    data = "UPDATE k.t SET password = 'data' WHERE name = 'ann'"
    refused = (f'USE k; CREATE {role}', f'DROP TABLE k.t; CREATE {role}', f'ALTER {role}',
               f'CREATE OR REPLACE {role}', f'BEGIN BATCH CREATE {role}; APPLY BATCH',
               'CREATE ROLE app WITH PASSWORD = "hush_pw"',
               "CREATE ROLE app WITH HASHED PASSWORD = 'hush_pw'",
               "UPDATE system_auth.roles SET password = 'hush_pw' WHERE role = 'app'",
               """INSERT INTO system_auth.roles JSON '{"password": hush_pw}'""")
    for send in c.query, lambda t: c.execute(c.prepare(t)), lambda t: c.batch([(t, [])]):
        for text in refused:
            with pytest.raises(cqlwire.CqlError):
                send(text)
        send(f'-- CREATE {role};\n{data}')
    c.query(f'CREATE {role}')
    nodetool(node, 'settraceprobability', '0')

    def rows(table):
        return str(c.query(f'SELECT * FROM {table}').rows)

    # The application's own column stays whole, in the traces of QUERY, PREPARE and EXECUTE.
    clusters.eventually(lambda: rows('system_traces.sessions').count('WHERE name') == 3)
    clusters.eventually(lambda: 'WHERE name' in rows('system_traces.events'))
    views = c.query('SELECT keyspace_name, table_name FROM system_virtual_schema.tables').rows
    for table in ('system_traces.sessions', 'system_traces.events', 'system.prepared_statements',
                  *(b'.'.join(view).decode() for view in views)):
        assert 'hush_pw' not in rows(table), table
    for log, count in ('audit', 4), ('queries', 3):
        text = ''.join(file.read_text() for file in (node.directory / log).iterdir())
        assert 'hush_pw' not in text and text.count(data) == count, text
    assert 'hush_pw' not in node.log_text()


def test_who_is_left_out(make_node):
    node = make_node(*AUDITED, '--audit-logging-options.included-categories', 'DDL, DCL',
                     '--audit-logging-options.excluded-users', 'bob').start()
    s = connect(node, 'cassandra')
    s.execute("CREATE ROLE bob WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'bob'")
    s.execute('SELECT * FROM system_auth.roles')
    b = connect(node, 'bob')
    b.execute('CREATE ROLE carol')
    assert [x['type'] for x in lines(node)] == ['CREATE_ROLE']
    for session in (b, s):
        session.cluster.shutdown()


def test_no_command_comes_by_http(make_node, tmp_path):
    """What runs when a file is full only the configuration can say."""
    node = make_node(*AUDITED).start()
    commands = admin.Admin(node.host, node.directory, node.admin_port)
    for path in ('enableauditlog', 'audit', 'settings'):
        with pytest.raises(admin.Refused) as refused:
            commands.post(path, archive_command=f'touch {tmp_path}/made')
        assert refused.value.status in (404, 405)
    assert not (tmp_path / 'made').exists()


def test_finished_files_are_taken_away(make_node, tmp_path):
    """By a command that no shell reads and that has none of the node's files open; the file that is
    written to stays."""
    taken, script, files = tmp_path / '$(id);', tmp_path / 'script', tmp_path / 'files'
    script.write_text(f'readlink /proc/$$/fd/* >{files}; mv "$1" "$2"')
    node = make_node(*AUDITED, '--audit-logging-options.archive-command',
                     f'sh {script} %path {taken}')
    (node.directory / 'audit').mkdir(parents=True)
    (node.directory / 'audit' / 'audit-20200131-14.log').write_text('user:of before\n')
    node.start()
    clusters.eventually(taken.exists, 30, 'the file of an hour that is over being taken')
    assert taken.read_text() == 'user:of before\n'
    assert str(node.directory) + '/' not in files.read_text()
    connect(node, 'cassandra').cluster.shutdown()
    assert [x['type'] for x in lines(node)] == ['LOGIN_SUCCESS'] * len(lines(node)) != []


def test_a_file_that_is_not_taken(make_node, tmp_path):
    """It keeps no other waiting, and the node tells of it."""
    taken, script = tmp_path / 'taken', tmp_path / 'script'
    script.write_text('case $1 in *-20200131-*) exit 3; esac; mv $1 $2')
    node = make_node(*AUDITED, '--audit-logging-options.archive-command',
                     f'sh {script} %path {taken}')
    (node.directory / 'audit').mkdir(parents=True)
    for day in ('20200131', '20200201'):
        (node.directory / 'audit' / f'audit-{day}-14.log').write_text('user:of before\n')
    node.start()
    clusters.eventually(taken.exists, 30, 'the later file being taken')
    commands = admin.Admin(node.host, node.directory, node.admin_port)
    clusters.eventually(lambda: 'has failed: 1 (' in str(commands.get('health')), 30,
                        'the node telling of the other one')
    assert 'status 3; retrying in 5 min' in node.log_text()


@pytest.mark.parametrize('block', ['true', 'false'])
@pytest.mark.slow
def test_nothing_can_be_written(make_node, tmp_path, block):
    """With block nobody is answered but the owner, who can put it right."""
    (tmp_path / 'file').touch()
    node = make_node(*AUDITED, '--audit-logging-options.audit-logs-dir', str(tmp_path / 'file'),
                     '--audit-logging-options.block', block).start()
    if block == 'true':
        with pytest.raises(NoHostAvailable):
            access_cells.connect(node.host, node.port, 'cassandra', 'cassandra', connect_timeout=5)
    else:
        s = connect(node, 'cassandra')
        s.execute('LIST ROLES')
        s.cluster.shutdown()
    done = subprocess.run([helenus.binary().with_name('cqlsh'), node.directory / 'cql.sock', '-e',
                           'LIST ROLES'], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    assert 'the audit log cannot be written' in node.log_text()
