"""Text that a user chose stays text wherever it is shown: it forges no field or line, sends no
command to a terminal, and leaves the output well-formed UTF-8."""

import contextlib
import json
import os
import pty
import re
import struct
import subprocess
import urllib.request

import pytest

import clusters
import helenus

import cqlwire  # isort: skip (helenus.py finds it)

ONE = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
# ESC and CSI as a terminal takes them, and what is shown in their place.
COMMANDS, SHOWN = '\x1b[2K\x9b2K', r'\x1b[2K\u009b2K'


def command(program, *words):
    return [helenus.binary().with_name(program), *map(str, words)]


def output(words):
    """Both streams, which must be UTF-8."""
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          timeout=60).stdout.decode()


def output_on_terminal(words):
    master, slave = pty.openpty()
    with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=slave, stderr=slave):
        os.close(slave)
        said = b''
        with contextlib.suppress(OSError):  # EIO, when the program has ended
            while more := os.read(master, 65536):
                said += more
    os.close(master)
    return said.decode()


def metrics(node):
    with urllib.request.urlopen(f'http://{node.host}:{node.admin_port}/metrics') as answer:
        return answer.read().decode()


def test_audit_log(make_node):
    node = make_node('--audit-logging-options.enabled', 'true').start()
    # C0 80 is ill-formed, but Cassandra takes it in a statement.
    text = f"SELECT key FROM system.local WHERE key = 'a\\|type:DROP_TABLE \\n\n{COMMANDS}é"
    statement = text.replace('system.local', 'k.t').encode() + b"\xc0\x80'"
    c = node.connect()
    c.query(f'CREATE KEYSPACE k WITH replication = {ONE}')
    c.query('CREATE TABLE k.t (key text PRIMARY KEY)')
    c.call(cqlwire.OP['QUERY'], cqlwire.value(statement) + struct.pack('>HI', 1, 0))

    def lines():
        return [line for path in node.directory.glob('audit/*')
                for line in path.read_text().splitlines() if 'DROP_TABLE' in line]
    clusters.eventually(lines)
    [line] = lines()
    fields = re.findall(r'(?:\\.|[^|\\])+', line)
    assert [field for field in fields if field.startswith('type:')] == ['type:SELECT']
    assert fields[-1].endswith(rf"'a\\\|type:DROP_TABLE \\n\n{SHOWN}é\xc0\x80'")


@pytest.mark.parametrize('line', [rb'dc=Z\u00fcrich', b'dc=Z\xfcrich'])
def test_datacenter_from_properties(make_node, tmp_path, line):
    (tmp_path / 'cassandra-rackdc.properties').write_bytes(line + b'\nrack=r1\n')
    (tmp_path / 'c.yaml').write_text('endpoint_snitch: GossipingPropertyFileSnitch\n')
    node = make_node('--config', tmp_path / 'c.yaml').start()
    [[name]] = node.connect().query('SELECT data_center FROM system.local').rows
    assert name.decode() == 'Zürich'
    assert '"Zürich"' in metrics(node)


@pytest.mark.parametrize('file, text, options, said', [
    ('rackdc', 'dc=east\nrack=r1\nprefer_local=true', '', '\nprefer_local: true\n'),
    ('rackdc', "dc=l'est\nrack=r1\nprefer_local=False", '', '\nprefer_local: false\n'),
    ('rackdc', 'dc="east"\nrack=r1', '--data-center=east', '\ndata_center: east\n'),
    ('rackdc', 'dc="east"\nrack=r1', '', 'data_center is ["east"]: the quotes are part'),
    ('rackdc', 'dc=east\nrack=\'r1\'', '', "rack is ['r1']: the quotes are part"),
    ('rackdc', 'dc=east  # primary\nrack=r1', '', 'data_center is [east  # primary]: what looks'),
    ('rackdc', 'dc=a\nrack=b\nprefer_local=true # yes', '', 'prefer_local is [true # yes], which'),
    ('topology', 'default=east:r1 ! all', '', 'rack is [r1 ! all]: what looks like a comment')])
def test_properties_that_may_be_misread(tmp_path, file, text, options, said):
    (tmp_path / f'cassandra-{file}.properties').write_text(text)
    snitch = 'GossipingPropertyFileSnitch' if file == 'rackdc' else 'PropertyFileSnitch'
    (tmp_path / 'c.yaml').write_text(f'endpoint_snitch: {snitch}\ndirectory: {tmp_path}/data\n')
    printed = output(command('helenusd', '--config', tmp_path / 'c.yaml', '--print-config',
                             *options.split()))
    assert said in printed
    assert printed.count('.properties:') == (' is [' in said)


@pytest.mark.parametrize('option', ['cluster_name', 'data_center', 'rack'])
def test_names_with_invisible_characters(tmp_path, option):
    (tmp_path / 'c.yaml').write_text(f'directory: {tmp_path}/data\n{option}: a\u00a0b\n')
    printed = output(command('helenusd', '--config', tmp_path / 'c.yaml', '--print-config'))
    assert f'{option} is [a\u00a0b], with a no-break space' in printed


def test_names_that_are_not_utf8(make_node):
    node = make_node('--data-center', os.fsdecode(b'Z\xfcrich"\xc2\x9b')).start()
    assert '"Z\ufffdrich\\""' in metrics(node)
    said = output(command('nodetool', '-h', node.host, '-p', node.admin_port, 'status'))
    assert 'Datacenter: Z\ufffdrich"\\u009b\n' in said


def test_server_log(make_node, tmp_path):
    """A warning quotes the path of the configuration."""
    folder = tmp_path / os.fsdecode(b'a\xfc\xc2\x9b\x7fz')
    folder.mkdir()
    (folder / 'cassandra-rackdc.properties').write_text('dc=d\nrack=r\nunknown=1\n')
    (folder / 'c.yaml').write_text('endpoint_snitch: GossipingPropertyFileSnitch\n')
    node = make_node('--config', folder / 'c.yaml').start()
    assert '/a?   z/cassandra-rackdc.properties:3: ' in node.log_text()


def test_names_of_drivers(make_node):
    node = make_node().start()
    with contextlib.ExitStack() as connections:
        for name in f'a{COMMANDS}\nforged'.encode(), b'b\0', b'c\xfc':
            c = connections.enter_context(contextlib.closing(node.connect(4, startup=False)))
            c.request(cqlwire.OP['STARTUP'],
                      b'\0\2' + b''.join(struct.pack('>H', len(word)) + word for word in
                                         (b'CQL_VERSION', b'3.0.0', b'DRIVER_NAME', name)))
        said = output(command('nodetool', '-h', node.host, '-p', node.admin_port, 'clientstats',
                              '--all'))
        assert rf'a{SHOWN}\nforged' in said
        rows = c.query('SELECT driver_name FROM system_views.clients').rows
        assert 'c\ufffd' in [name.decode() for [name] in rows if name]


def test_cqlsh(make_node):
    """A pipe gets data as it is, because a program reads it."""
    node = make_node().start()
    c = node.connect()
    c.query(f'CREATE KEYSPACE k WITH replication = {ONE}')
    c.query(f"CREATE TABLE k.t (k int PRIMARY KEY, v text) WITH comment = '{COMMANDS}'")
    c.query(f'CREATE TYPE k."u{COMMANDS}" (a int)')
    c.query(f"INSERT INTO k.t (k, v) VALUES (1, '{COMMANDS}')")

    def cqlsh(statement):
        return command('cqlsh', '--no-color', node.host, node.port, '-e', statement)
    for statement in 'DESCRIBE k.t', 'COPY k.t TO STDOUT', 'OUTPUT CSV; SELECT v FROM k.t':
        assert SHOWN in output_on_terminal(cqlsh(statement))
        assert COMMANDS in output(cqlsh(statement))
    for statement in 'DESCRIBE TYPES', f'SELECT "{COMMANDS}" FROM k.t':
        assert SHOWN in output(cqlsh(statement))
    said = output_on_terminal(cqlsh('OUTPUT JSON; SELECT v FROM k.t'))
    assert '\x9b' not in said and json.loads(said.splitlines()[-1]) == {'v': COMMANDS}


def test_migrate(make_node, tmp_path):
    nodes = [make_node().start() for _ in range(2)]
    for node in nodes:
        c = node.connect()
        c.query(f'CREATE KEYSPACE k WITH replication = {ONE}')
        c.query('CREATE TABLE k.t (k text PRIMARY KEY)')
    nodes[0].connect().query(f"INSERT INTO k.t (k) VALUES ('{COMMANDS}\nforged')")
    said = output(command('helenus-migrate', '--verify', '--state', tmp_path / 'state',
                          *(f'{node.host}:{node.port}' for node in nodes)))
    assert rf"k.t k = '{SHOWN}\nforged'" in said
