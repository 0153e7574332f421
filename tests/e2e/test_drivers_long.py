"""The Java, Go and Node.js drivers: programs in java/, go/ and node/ that connect, read the schema
back, prepare, send every type to and fro, page, batch and provoke errors; and all drivers,
Python's too, with prepared statements that run while tables and types change; and programs that
notice nothing while nodes join, leave and are replaced. Their dependencies come from their
registries on first use."""

import os
import re
import shutil
import subprocess

import pytest

import alter
import clusters
import helenus
import test_tls
from test_cluster_leave import replace
from test_nodetool import nodetool

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


def without_colours(printed):
    """Maven has some."""
    return re.sub(r'\x1b\[[0-9;]*m', '', printed)


def run(directory, commands, **environment):
    for command in commands:
        if not shutil.which(command[0]):
            pytest.skip(f'{command[0]} is not installed')
        done = subprocess.run(command, cwd=helenus.HERE / directory, capture_output=True, text=True,
                              timeout=1000,
                              env={**os.environ, **environment})
        assert done.returncode == 0, f'{command}:\n{done.stdout[-8000:]}\n{done.stderr[-8000:]}'
    printed = without_colours(done.stdout)
    print(printed)
    assert 'ok' in printed.split('\n'), printed


@pytest.fixture(params=['open', 'with a login', 'with a login and TLS'])
def asked(request, make_node):
    """A node, and what its clients need in their environment."""
    if request.param == 'open':
        return make_node().start(), {}
    options, environment = ['--authenticator', 'PasswordAuthenticator'], {}
    if 'TLS' in request.param:
        options += test_tls.options()
        environment = {'CQL_CA': str(test_tls.FILES / 'ca.pem'),
                       'CQL_TRUST': str(test_tls.FILES / 'trust.p12')}
    node = make_node(*options).start()
    return node, {'CQL_ROLE': 'cassandra', 'CQL_PASSWORD': 'cassandra', **environment}


def test_java(asked):
    server, environment = asked
    run('java',
        [['mvn', '-q', '-B', 'compile', 'exec:java', f'-Dexec.args={server.host} {server.port}']],
        **environment)


def test_go(asked, tmp_path):
    server, environment = asked
    run('go', [['go', 'build', '-o', str(tmp_path / 'client'), '.'],
               [str(tmp_path / 'client'), server.host, str(server.port)]], **environment)


def test_node(asked):
    server, environment = asked
    run('node', [['npm', 'ci', '--no-audit', '--no-fund'], ['node', 'main.js', server.host,
                                                            str(server.port)]], **environment)


# --- Prepared statements while tables and types change

@pytest.fixture(params=['one node', 'another node of three'])
def changing(request):
    """Port, the node that executes, the one through which changes come, and the datacenter."""
    if request.param == 'one node':
        server = request.getfixturevalue('server')
        return str(server.port), server.host, server.host, 'datacenter1'
    cluster = request.getfixturevalue('make_cluster')({'dc1': 3})
    return str(cluster.port), cluster.nodes[0], cluster.nodes[1], 'dc1'


@pytest.mark.parametrize('driver, version', [('3', 4), ('4', 5)])
def test_java_while_tables_change(changing, driver, version):
    port, host, ddl_host, dc = changing
    run('java', [['mvn', '-q', '-B', 'compile', 'exec:java', '-Dmain=helenus.Alter',
                  f'-Dexec.args={driver} {version} {port} {host} {ddl_host}']], LOCAL_DC=dc)


@pytest.mark.parametrize('driver, version', [('gocql', 4), ('apache', 5)])
def test_go_while_tables_change(changing, tmp_path, driver, version):
    client = str(tmp_path / 'alter')
    run('go', [['go', 'build', '-o', client, './alter'], [client, driver, str(version),
                                                          *changing[:3]]])


def test_node_while_tables_change(changing):
    port, host, ddl_host, dc = changing
    run('node', [['npm', 'ci', '--no-audit', '--no-fund'], ['node', 'alter.js', '4', port, host,
                                                            ddl_host]], LOCAL_DC=dc)


@pytest.mark.parametrize('version', [3, 4, 5])
def test_python_while_tables_change(changing, version):
    port, host, ddl_host, _ = changing
    alter.run(version, int(port), host, ddl_host)


# --- Nodes that join, leave and are replaced

def client_of(driver, directory, name):
    """What builds it, and what runs it, PORT and HOST apart."""
    go = str(directory / name)
    java = ['mvn', '-q', '-B', 'exec:java', f'-Dmain=helenus.{name.title()}']
    return {'java': (['mvn', '-q', '-B', 'compile'], java),
            'go': (['go', 'build', '-o', go, f'./{name}'], [go]),
            'node': (['npm', 'ci', '--no-audit', '--no-fund'], ['node', f'{name}.js'])}[driver]


@pytest.mark.parametrize('driver', ['java', 'go', 'node'])
def test_members_change(make_cluster, tmp_path, driver):
    """The client knows one node at first, which is replaced in the end."""
    build, command = client_of(driver, tmp_path, 'follow')
    if not shutil.which(build[0]):
        pytest.skip(f'{build[0]} is not installed')
    subprocess.run(build, cwd=helenus.HERE / driver, check=True, timeout=600)
    cluster = make_cluster({'dc1': 6}, 'num_tokens=8', start=False)
    cluster.expected_dead |= set(cluster.nodes[4:])
    cluster.start(*cluster.nodes[:4])
    first, leaving, known, _, joining, replacing = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'follow', dc1=3)
    session.execute('CREATE TABLE follow.t (k int PRIMARY KEY, v int)')
    cluster.agree(cluster.nodes[:4])
    arguments = [str(cluster.port), known]
    if driver == 'java':
        arguments = [f'-Dexec.args={" ".join(arguments)}']
    said = tmp_path / 'said'
    with said.open('w') as out, subprocess.Popen(command + arguments, cwd=helenus.HERE / driver,
                                                 stdin=subprocess.PIPE, stdout=out,
                                                 stderr=subprocess.STDOUT) as client:
        def step(what):
            assert client.poll() is None, f'{what}:\n{said.read_text()[-8000:]}'

        clusters.eventually(lambda: 'running' in said.read_text(), 120, 'the client works')
        cluster.start(joining)
        clusters.eventually(lambda: len(cluster.peers_of(first)) == 4, 120, 'five members')
        step('one has joined')
        nodetool(leaving, 'decommission')
        cluster.stop(leaving)
        step('one has left')
        cluster.kill(known)
        replace(cluster, replacing, known)
        clusters.eventually(lambda: len(cluster.peers_of(first)) == 3, 120, 'four members')
        step('one was replaced')
        client.stdin.close()
        client.wait(60)
    printed = without_colours(said.read_text())
    print(printed)
    assert 'ok' in printed.split('\n'), printed


# --- Transactions

@pytest.mark.parametrize('driver', ['java', 'go', 'node'])
def test_transactions(make_cluster, tmp_path, driver):
    cluster = make_cluster({'us-east': 2, 'eu-west': 1})
    session = cluster.session(cluster.of('eu-west')[0])
    cluster.keyspace(session, 'bank')
    session.execute('CREATE TABLE bank.accounts (name text PRIMARY KEY, balance int) '
                    "WITH transactional_mode = 'full'")
    cluster.agree()
    build, command = client_of(driver, tmp_path, 'bank')
    arguments = [str(cluster.port), cluster.of('us-east')[0]]
    if driver == 'java':
        arguments = [f'-Dexec.args={" ".join(arguments)}']
    run(driver, [build, command + arguments])
    balances = dict(map(tuple, session.execute('SELECT * FROM bank.accounts')))
    assert balances == {'ada': 10, 'bob': 90}
