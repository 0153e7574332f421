"""Roles that are restricted by client address. All clients here come from a loopback address."""

import contextlib
import re
import socket
import subprocess

import pytest

import cqlwire
import helenus
from clusters import eventually

ROOT = ('cassandra', 'cassandra')
APP = ('app', 'app')
CREATE_APP = "CREATE ROLE app WITH PASSWORD = 'app' AND LOGIN = true AND ACCESS FROM CIDRS {'here'}"
PASSWORDS = ('--authenticator', 'PasswordAuthenticator')
ENFORCE = 'cidr_authorizer_mode: ENFORCE'


def options(parameters):
    return (*PASSWORDS, '--cidr-authorizer', 'CassandraCIDRAuthorizer',
            '--cidr-authorizer.parameters', f'{{{parameters}}}')


def run(program, *words, status=0):
    done = subprocess.run([helenus.binary().with_name(program), *map(str, words)],
                          capture_output=True, text=True, timeout=120)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def nodetool(node, *words, status=0):
    return run('nodetool', '-h', node.host, '-p', node.admin_port, *words, status=status)


def as_owner(node, statement):
    return run('cqlsh', node.directory / 'cql.sock', '-e', statement)


def is_admitted(host, port, login=APP):
    try:
        with contextlib.closing(cqlwire.Connection(host, port, login=login)) as c:
            return bool(c.query('SELECT key FROM system.local').rows)
    except cqlwire.CqlError as e:
        assert e.message.startswith('You do not have access from this IP ')
        return False


def admits(node, login=APP):
    return is_admitted(node.host, node.port, login)


def test_groups_decide_who_logs_in(make_node):
    node = make_node(*options('cidr_checks_for_superusers: false')).start()
    root = node.connect(login=ROOT)
    with pytest.raises(cqlwire.CqlError, match=r'Invalid CIDR group\(s\): \[here\]. Available'):
        root.query(CREATE_APP)
    assert nodetool(node, 'updatecidrgroup', 'here', '127.1.2.3/8', '2001:db8::/32') == ''
    assert root.query(CREATE_APP).warnings == []
    assert nodetool(node, 'listcidrgroups') == 'CIDR Groups: \nhere         \n'
    assert nodetool(node, 'listcidrgroups', 'here').split() == [
        'CIDRs:', '2001:db8:0:0:0:0:0:0/32', '127.0.0.0/8']
    assert "('127.0.0.0', 8)" in as_owner(node, 'SELECT * FROM system_auth.cidr_groups')
    assert "{'here'}" in as_owner(node, 'SELECT * FROM system_auth.cidr_permissions')

    # A longer prefix takes the address away, also from an open connection.
    app = node.connect(login=APP)
    nodetool(node, 'updatecidrgroup', "it's", '10.0.0.0/8')
    app.query('SELECT key FROM system.local')
    nodetool(node, 'updatecidrgroup', "it's", '127.0.0.0/24')
    with pytest.raises(ConnectionError):
        app.query('SELECT key FROM system.local')
    assert not admits(node)
    assert nodetool(node, 'getcidrgroupsofip', '::ffff:127.0.0.1').split()[2:] == ["it's"]
    for text in (nodetool(node, 'cidrfilteringstats'),
                 as_owner(node, 'SELECT * FROM system_views.cidr_filtering_metrics_counts')):
        assert sorted(re.findall(r'accesses (\w+) from CIDR group - (\S+)[ |]+(\d+)', text)) == [
            ('accepted', 'here', '1'), ('rejected', "it's", '1')]
    assert root.query('SELECT * FROM system_views.cidr_filtering_metrics_latencies').rows

    assert 'would let role app connect' in nodetool(node, 'dropcidrgroup', "it's", status=1)
    nodetool(node, 'updatecidrgroup', 'here', '127.0.0.0/8', '127.0.0.0/24')
    assert nodetool(node, 'dropcidrgroup', "it's") == "Deleted CIDR group it's\n"
    assert admits(node)
    warning, = root.query("ALTER ROLE cassandra WITH ACCESS FROM CIDRS {'here'}").warnings
    assert 'cidr_checks_for_superusers' in warning
    assert 'still name this group' in nodetool(node, 'dropcidrgroup', 'here')
    node.kill()
    node.start()
    assert not admits(node) and admits(node, ROOT)

    for words, error in ((('updatecidrgroup', 'g', '::/0', '10.1/16'), "'10.1/16' is not a CIDR"),
                         (('updatecidrgroup', 'g' * 129, '::/0'), '1 to 128 bytes'),
                         (('updatecidrgroup', '\udcff', '::/0'), 'UTF-8'),
                         (('dropcidrgroup', 'g'), 'does not exist'),
                         (('listcidrgroups', 'g'), 'does not exist'),
                         (('getcidrgroupsofip', '10.0.0.1'), 'in no CIDR group'),
                         (('getcidrgroupsofip', 'g'), 'address is required')):
        assert error in nodetool(node, *words, status=1)


def test_admin_logins_and_a_lockout(make_node):
    node = make_node(*PASSWORDS).start()
    as_root, as_app = ('-u', 'cassandra', '-pw', 'cassandra'), ('-u', 'app', '-pw', 'app')
    nodetool(node, *as_root, 'updatecidrgroup', 'here', '127.0.0.0/8')
    as_owner(node, CREATE_APP + '; GRANT SELECT, EXECUTE ON ALL MBEANS TO app; '
             "ALTER ROLE cassandra WITH ACCESS FROM CIDRS {'here'}")
    nodetool(node, *as_app, 'flush')
    for words in ('updatecidrgroup', 'here', '0.0.0.0/0'), ('dropcidrgroup', 'here'):
        assert 'Only superusers' in nodetool(node, *as_app, *words, status=1)
    with pytest.raises(cqlwire.CqlError, match='Only superusers'):
        node.connect(login=APP).query('ALTER ROLE app WITH ACCESS FROM ALL CIDRS')

    nodetool(node, 'updatecidrgroup', 'here', '::/0')
    assert not admits(node, ROOT)
    assert 'access from this IP' in nodetool(node, *as_root, 'dropcidrgroup', 'here', status=1)
    as_owner(node, 'ALTER ROLE cassandra WITH ACCESS FROM ALL CIDRS')
    assert admits(node, ROOT)
    eventually(lambda: 'cassandra at 127.0.0.1: updatecidrgroup finished' in node.log_text())


def test_an_ipv6_client(make_node):
    try:
        socket.create_server(('::1', 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip('no IPv6 here')
    node = make_node(*options(ENFORCE))
    node.host = '::1'
    node.start()
    nodetool(node, 'updatecidrgroup', 'here', '0.0.0.0/0', '::2/127')
    as_owner(node, CREATE_APP)
    assert not admits(node)
    nodetool(node, 'updatecidrgroup', 'here', '::/127')
    assert admits(node)


def test_monitoring_and_a_restore(make_node, tmp_path):
    node = make_node(*options('ip_cache_max_size: 100, cidr_authorizer_mode: MONITOR')).start()
    root, backup = node.connect(login=ROOT), tmp_path / 'backup'
    for group, cidr in ('here', '127.0.0.0/8'), ('inner', '127.0.0.0/24'), ('gone', '::/0'):
        nodetool(node, 'updatecidrgroup', group, cidr)
    assert 'MONITOR' in root.query(CREATE_APP.replace("'here'", "'here', 'gone'")).warnings[0]
    assert admits(node)
    eventually(lambda: '(MONITOR) would refuse role app from 127.0.0.1' in node.log_text())
    nodetool(node, 'dropcidrgroup', 'gone')
    root.query("CREATE KEYSPACE ks WITH replication = "
               "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    root.query('CREATE TABLE ks.t (k int PRIMARY KEY)')
    nodetool(node, 'backup', backup)

    other = make_node(*options(ENFORCE)).start()
    nodetool(other, 'restorebackup', '--roles', backup)
    tables = 'SELECT * FROM system_auth.cidr_groups; SELECT * FROM system_auth.cidr_permissions'
    assert as_owner(other, tables) == as_owner(node, tables)
    assert not admits(other)

    nodetool(node, 'dropcidrgroup', 'here')
    said = nodetool(node, 'restorebackup', '--roles', backup, status=2)
    assert 'group here was not created again' in said and 'does not enforce' in said


def test_without_the_authorizer(make_node):
    node = make_node().start()
    assert 'has none' in nodetool(node, 'updatecidrgroup', 'here', '::/0', status=1)
    assert node.terminate() == 0
    node.options += (*PASSWORDS, '--cidr-authorizer', 'AllowAllCIDRAuthorizer')
    node.start()
    nodetool(node, 'updatecidrgroup', 'here', '::/0')
    assert 'AllowAllCIDRAuthorizer' in node.connect(login=ROOT).query(CREATE_APP).warnings[0]
    assert admits(node)


def test_wrong_parameters(tmp_path):
    for parameters, error in (('mode: ENFORCE', 'unknown parameter "mode"'),
                              ('cidr_authorizer_mode: ENFORCED', 'ENFORCE or MONITOR'),
                              ('cidr_authorizer_mode: [ENFORCE]', 'ENFORCE or MONITOR'),
                              ('cidr_checks_for_superusers: 2', 'true or false')):
        assert error in run(helenus.binary().name, '--directory', tmp_path, *options(parameters),
                            '--print-config', status=2)


def test_changes_reach_all_nodes(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'authenticator=PasswordAuthenticator')
    first, second, third = cluster.nodes
    cluster.run('nodetool', first, 'updatecidrgroup', 'here', '127.0.0.0/8')
    cluster.wire(second, login=ROOT).query(CREATE_APP)
    assert is_admitted(second, cluster.port)
    cluster.stop(third)
    cluster.run('nodetool', first, 'updatecidrgroup', 'here',
                *(f'10.{i // 256}.{i % 256}.0/24' for i in range(10000)))
    cluster.start(third)
    for node in cluster.nodes:
        eventually(lambda node=node: is_excluded(node, cluster.port))


def is_excluded(host, port):
    """The change may arrive between the login and the query."""
    with contextlib.suppress(ConnectionError):
        return not is_admitted(host, port)
