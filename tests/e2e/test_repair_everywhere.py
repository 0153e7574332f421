"""Watching and controlling the repairs of a whole cluster through one node."""

import base64
import re

import pytest
from cassandra.auth import PlainTextAuthProvider

import admin
from clusters import eventually
from test_admin import ask
from test_backup import nodetool


def report_of(cluster, **arguments):
    return admin.Admin(cluster.nodes[0], cluster.directory).get('maintenance', **arguments)


@pytest.mark.slow
def test_through_a_node_that_is_no_replica(make_cluster):
    cluster = make_cluster({'dc1': 1, 'dc2': 3})
    first, *others = cluster.nodes
    c = cluster.wire(first)
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'dc2': 2}")
    for i in range(70):  # more than a shard is asked about at once
        c.query(f'CREATE TABLE ks.t{i} (k int PRIMARY KEY) WITH gc_grace_seconds = {999999 + i}')
    assert 'ks' not in report_of(cluster)['keyspaces']
    cluster.agree()
    overview = admin.Admin(others[0], cluster.directory).get('overview')
    assert ([t['table'] for t in overview['repair'] if t['keyspace'] == 'ks']
            == [name for keyspace, name, *_ in overview['tables'] if keyspace == 'ks']
            == sorted(f't{i}' for i in range(70)))
    for i in range(1, 70):
        c.query(f'DROP TABLE ks.t{i}')

    def whole():
        def complete():
            report = report_of(cluster, run_on='all')
            return not report['missing'] and report
        return eventually(complete)

    def autorepair(*words, **options):
        return nodetool(first, 'autorepair', '--cluster', *words, **options)

    def repaired():
        return [is_repaired for *_, is_repaired in whole()['keyspaces']['ks']['parts']]

    assert repaired() == [False] * 32
    assert 'all keyspaces' in autorepair('pause', 'ks', status=1)
    autorepair('pause')
    assert [node['paused'] for node in whole()['nodes']] == [True] * 4
    # Each pair of nodes shares ranges, which one of the two repairs.
    eventually(lambda: autorepair('force', 'ks') == '3 due now\n')
    assert autorepair('cancel', 'ks') == '3 cancelled\n'
    assert whole()['keyspaces']['ks']['forced'] == 0
    assert 'does not exist' in autorepair('force', 'nosuch', status=1)
    autorepair('resume')
    autorepair('force', 'ks')
    # A repair starts when it gets its permit, and not when that is renewed after 15 s.
    eventually(lambda: repaired() == [True] * 32, 14, pause_s=0.2)

    cluster.pause(others[0])
    assert others[0] in [node['address'] for node in report_of(cluster, run_on='all')['missing']]
    cluster.kill(others[0])
    assert f'succeeded on 3 of 4 nodes; {others[0]}: ' in autorepair('pause', status=1)


def test_a_role_of_one_datacenter(make_cluster):
    cluster = make_cluster({'dc1': 1, 'dc2': 1}, 'authenticator=PasswordAuthenticator',
                           'network_authorizer=CassandraNetworkAuthorizer')
    near, far = cluster.nodes
    session = cluster.session(near, auth_provider=PlainTextAuthProvider('cassandra', 'cassandra'))
    session.execute("CREATE ROLE op WITH LOGIN = true AND PASSWORD = 'p' "
                    "AND ACCESS TO DATACENTERS {'dc1'}")
    session.execute('GRANT EXECUTE ON ALL MBEANS TO op')
    headers = {'Authorization': 'Basic ' + base64.b64encode(b'op:p').decode(),
               'Content-Type': 'application/json'}
    answer = ask(None, '/api/v1/autorepair?action=pause&run_on=all', 'POST', headers, host=near,
                 port=7199)
    assert answer[0] == 503 and f'{far}: the role has no access' in str(answer)
    assert not admin.Admin(far, cluster.directory).get('autorepairstatus')['paused']


def test_autorepairstatus_shows_a_repair_at_once(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'materialized_views_enabled=true')
    first, second = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'z')
    session.execute('CREATE TABLE z.t (k int PRIMARY KEY, v int)')
    session.execute('CREATE MATERIALIZED VIEW z.by_v AS SELECT * FROM z.t WHERE k IS NOT NULL AND '
                    "v IS NOT NULL PRIMARY KEY (v, k) WITH directory = 'on'")
    session.execute('INSERT INTO z.t (k) VALUES (1) IF NOT EXISTS')

    def plan(node, *keyspace):
        return nodetool(node, 'autorepairstatus', *keyspace).split('\nPlan\n')[1].splitlines()[1:]
    for node in cluster.nodes:
        eventually(lambda node=node: len(plan(node, 'z')) == 3)
    assert all('never' in row for row in plan(second, 'z'))
    nodetool(first, 'repair', 'z')
    for node in cluster.nodes:
        rows = plan(node, 'z')
        assert not any('never' in row for row in rows), rows
        assert sorted(re.findall(r'^z +(t|\(.*\)) ', '\n'.join(rows), re.M)) == [
            '(Paxos state)', '(view directory of by_v)', 't']
        rows = plan(node)
        assert rows[0].split()[:2] == ['z', 't'] and rows[3].startswith('system')
    assert 'does not exist' in nodetool(first, 'autorepairstatus', 'nosuch', status=1)
