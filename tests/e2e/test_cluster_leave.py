"""Nodes leave a cluster that holds data, or are taken out when they are dead, while clients read
and write: no request fails because of it, and nothing that was written or deleted is missed."""

import re
import shutil
import subprocess
import threading

import pytest

import clusters
import helenus
from test_cluster_join import ROWS, Load
from test_nodetool import nodetool

pytestmark = pytest.mark.timeout(300)


def fill(cluster, **factors):
    """ROWS rows, of which every tenth is deleted."""
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', **factors)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.agree()
    for k in range(ROWS):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k, v) VALUES ({k}, {k})', 'ALL'))
    for k in range(0, ROWS, 10):
        session.execute(clusters.statement(f'DELETE FROM ks.t WHERE k = {k}', 'QUORUM'))
    return session


def check(cluster, nodes, written):
    """Each of the nodes, which are all that there are, knows that, and has everything."""
    clusters.eventually(lambda: all(len(cluster.peers_of(n)) == len(nodes) - 1 for n in nodes), 60,
                        f'{len(nodes)} members')
    expected = {k for k in range(ROWS) if k % 10} | set(written)
    for node in nodes:
        session = cluster.session(node)
        for level in 'ALL', 'ONE':
            rows = session.execute(clusters.statement('SELECT k, v FROM ks.t', level))
            assert {k for k, v in rows if k == v} == expected, (node, level)


def host_id(node, of):
    return re.search(rf'^\S+ +{of} .* ([0-9a-f-]{{36}}) ', nodetool(node, 'status'), re.M)[1]


def test_decommission(make_cluster):
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8')
    *staying, leaving = cluster.nodes
    load = Load(fill(cluster, dc1=3), ROWS)
    load.start()
    assert nodetool(leaving, 'decommission') == ''
    written = load.stop()
    assert len(written) > 10
    check(cluster, staying, written)
    assert leaving not in nodetool(staying[0], 'status')
    assert nodetool(leaving, 'decommission') == 'Node was already decommissioned.\n'
    assert 'Not enough live nodes' in nodetool(staying[0], 'decommission', status=1)
    cluster.stop(leaving)
    again = subprocess.run([helenus.binary(), '--config', cluster.directory / leaving /
                            'helenus.yaml'], capture_output=True, text=True, timeout=60)
    assert again.returncode == 5 and 'was decommissioned' in again.stderr


@pytest.mark.long
def test_large_hints_are_handed_over(make_cluster):
    """Rows that are small enough each, and too large together, do not keep a node from leaving."""
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8', 'write_request_timeout=30s')
    leaving, *_, late = cluster.nodes
    session = cluster.session(leaving)
    cluster.keyspace(session, 'ks', dc1=2)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    cluster.agree()
    large = next(k for k in range(60, 200)
                 if late in nodetool(leaving, 'getendpoints', 'ks', 't', str(k)))
    cluster.kill(late)
    clusters.eventually(lambda: re.search(rf'^DN +{late} ', nodetool(leaving, 'status'), re.M))
    insert = session.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    sizes = {k: 2000 for k in range(60)} | {large: (16 << 20) - 30000}
    for k, size in sizes.items():
        session.execute(insert, (k, bytes(size)), timeout=60)
    nodetool(leaving, 'pausehandoff')
    cluster.start(late)
    assert nodetool(leaving, 'decommission') == ''
    reader = cluster.session(late)
    found = reader.execute(clusters.statement('SELECT k, v FROM ks.t', 'ALL', fetch_size=10))
    assert {k: len(v) for k, v in found} == sizes


@pytest.mark.slow
def test_removenode(make_cluster):
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8')
    *staying, dead = cluster.nodes
    session = fill(cluster, dc1=3)
    load = Load(session, ROWS)
    load.start()
    gone = host_id(staying[0], dead)
    refused = nodetool(staying[0], 'removenode', gone, status=2)
    assert f'Node /{dead}:' in refused and 'is alive and owns this ID. Use decommission' in refused
    nobody = '00000000-0000-4000-8000-000000000000'
    assert 'Host ID not found.' in nodetool(staying[0], 'removenode', nobody, status=2)
    assert 'Cannot remove self' in nodetool(
        staying[0], 'removenode', host_id(staying[0], staying[0]), status=2)
    assert nodetool(staying[0], 'removenode',
                    'status') == 'RemovalStatus: No token removals in process.\n'
    cluster.kill(dead)
    clusters.eventually(lambda: re.search(rf'^DN +{dead} ', nodetool(staying[0], 'status'), re.M))
    assert nodetool(staying[0], 'removenode', gone) == ''
    check(cluster, staying, load.stop())
    session.execute('TRUNCATE ks.t')
    # It learns that it was removed, and takes no part.
    cluster.run('start', '--timeout', '10', dead, check=False)
    clusters.eventually(lambda: 'was removed from the cluster' in cluster.log_text(dead), 20)
    clusters.eventually(lambda: not cluster.alive(dead), 10)


@pytest.mark.slow
def test_decommission_waits(make_cluster):
    """It says for whom, and goes on when that node is back."""
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8')
    first, dead, third, leaving = cluster.nodes
    fill(cluster, dc1=2)
    cluster.kill(dead)
    clusters.eventually(lambda: re.search(rf'^DN +{dead} ', nodetool(first, 'status'), re.M))
    asking = threading.Thread(target=nodetool_again, args=(leaving,))
    asking.start()
    waits = f'waits for {dead}:7000, which is down and is a replica of pending ranges'
    clusters.eventually(lambda: f'/{leaving} {waits}\n    Start that node, or remove it'
                        in nodetool(third, 'netstats'), 20)
    program = str(helenus.binary().parent / 'nodetool')
    assert waits in subprocess.run([program, '-h', first, 'health'], capture_output=True,
                                   text=True).stdout
    cluster.start(dead)
    asking.join()
    check(cluster, [first, dead, third], [])


@pytest.mark.long
def test_passed_over(make_cluster):
    """A node that is down for long keeps nobody from leaving. It copies what it gains when it is
    back, and others answer for it until then, whatever the level."""
    cluster = make_cluster({'dc1': 5}, 'num_tokens=8')
    first, second, third, down, leaving = cluster.nodes
    session = fill(cluster, dc1=3)
    load = Load(session, ROWS)
    load.start()
    cluster.kill(down)
    assert nodetool(leaving, 'decommission') == ''
    words = f'/{down} has missed ranges: it is down, and token ranges are being reassigned without it'
    assert f'Note: {words}' in nodetool(first, 'status')
    assert f'/{down} it is down, and token ranges' in nodetool(first, 'netstats')
    assert f'{down}:7000 has missed ranges' in nodetool(second, 'health', status=1)
    for k in range(1, ROWS, 10):
        session.execute(clusters.statement(f'DELETE FROM ks.t WHERE k = {k}', 'QUORUM'))
    written = load.stop()
    kept = {k for k in range(ROWS) if k % 10 > 1}
    cluster.stop(leaving)
    cluster.start(down)
    reader = cluster.session(down)
    for _ in range(20):  # whatever it has copied by then
        for level in 'ONE', 'QUORUM':
            rows = reader.execute(clusters.statement('SELECT k FROM ks.t', level))
            assert {k for k, in rows} >= kept, level
    cluster.moved([first, second, third, down])
    assert 'missed' not in nodetool(first, 'status')
    for node in first, second, third, down:
        for level in 'ALL', 'ONE':
            rows = cluster.session(node).execute(clusters.statement('SELECT k FROM ks.t', level))
            assert {k for k, in rows} == kept | set(written), (node, level)


@pytest.mark.long
def test_killed_half_way(make_cluster):
    """Whoever is killed, the leaving node too, goes on where it was."""
    # One is never started: else a start would wait until it has the leaving node as a peer, which
    # may have let its clients go by then.
    cluster = make_cluster({'dc1': 6}, 'num_tokens=8', start=False)
    *staying, leaving, spare = cluster.nodes
    cluster.expected_dead.add(spare)
    cluster.start(*staying, leaving)
    load = Load(fill(cluster, dc1=3), ROWS)
    load.start()
    asking = []
    for victim in leaving, staying[1], staying[2]:
        asking.append(threading.Thread(target=nodetool_again, args=(leaving,)))
        asking[-1].start()
        clusters.eventually(lambda: 'pending ranges' in cluster.log_text(victim), 20)
        cluster.kill(victim)
        cluster.start(victim)
        clusters.eventually(lambda: not re.search('^D[NL] |missed ranges',
                                                  nodetool(staying[0], 'status'), re.M),
                            60, 'all being up and whole')
    for thread in asking:
        thread.join()
    clusters.eventually(lambda: len(cluster.peers_of(staying[0])) == 3, 60, 'it has left')
    check(cluster, staying, load.stop())


def nodetool_again(node):
    """It may be killed meanwhile."""
    program = str(helenus.binary().parent / 'nodetool')
    subprocess.run([program, '-h', node, 'decommission'], capture_output=True, timeout=120)


def replace(cluster, node, dead):
    """Starts a node with an empty directory in the place of a dead one."""
    directory = cluster.directory / node
    shutil.rmtree(directory / 'data', ignore_errors=True)
    with open(directory / 'helenus.yaml', 'a') as f:
        f.write(f'replace_address_first_boot: {dead}\n')
    cluster.start(node)


def tokens_of(node):
    return {line.split()[-1] for line in nodetool(node, 'ring').splitlines()
            if line.startswith(f'{node} ')}


@pytest.mark.long
def test_replaced(make_cluster):
    """A dead node's place is taken by a new one, at its own address or another."""
    cluster = make_cluster({'dc1': 5}, 'num_tokens=8', start=False)
    first, second, third, fourth, spare = cluster.nodes
    cluster.expected_dead.add(spare)
    cluster.start(first, second, third, fourth)
    load = Load(fill(cluster, dc1=3), ROWS)
    load.start()
    for dead, new in (fourth, fourth), (second, spare):
        was, tokens = host_id(first, dead), tokens_of(dead)
        cluster.kill(dead)
        clusters.eventually(lambda: re.search(rf'^DN +{dead} ', nodetool(first, 'status'), re.M))
        replace(cluster, new, dead)
        assert host_id(first, new) != was and was not in nodetool(first, 'status')
        assert tokens_of(new) == tokens
    cluster.kill(spare)  # its option changes nothing now
    cluster.start(spare)
    check(cluster, [first, third, fourth, spare], load.stop())


@pytest.mark.long
def test_what_only_the_dead_had(make_cluster):
    """Where nobody else has a row the removal waits, until the node is back or that is given up."""
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8')
    first, second, dead = cluster.nodes
    session = fill(cluster, dc1=1)
    gone = host_id(first, dead)
    cluster.kill(dead)
    clusters.eventually(lambda: re.search(rf'^DN +{dead} ', nodetool(first, 'status'), re.M))
    removing = threading.Thread(target=nodetool, args=(first, 'removenode', gone))
    removing.start()
    clusters.eventually(lambda: 'nodetool removenode force' in cluster.log_text(first)
                        + cluster.log_text(second), 30, 'being told what to do')
    assert 'RemovalStatus: Removing token (' in nodetool(second, 'removenode', 'status')
    assert 'RemovalStatus: Removing token (' in nodetool(second, 'removenode', 'force')
    removing.join()
    cluster.moved([first, second])
    rows = {k for k, in session.execute(clusters.statement('SELECT k FROM ks.t', 'ALL'))}
    assert 0 < len(rows) < ROWS * 9 // 10
    session.execute(clusters.statement('INSERT INTO ks.t (k, v) VALUES (1, 1)', 'ALL'))


@pytest.mark.long
def test_changed_minds(make_cluster):
    """A node that leaves may stay after all; one that is dead is given up at once."""
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8')
    first, second, third, fourth = cluster.nodes
    fill(cluster, dc1=2)
    assert 'is not leaving the cluster' in nodetool(first, 'abortdecommission', status=2)
    assert 'is not joining the cluster' in nodetool(first, 'abortbootstrap', status=2)
    cluster.pause(third)  # it gains ranges, so nobody can leave without it
    clusters.eventually(lambda: re.search(rf'^DN +{third} ', nodetool(first, 'status'), re.M))
    leaving = threading.Thread(target=nodetool, args=(fourth, 'decommission'),
                               kwargs={'status': 2})
    leaving.start()
    clusters.eventually(lambda: nodetool(first, 'abortdecommission', '--ip', fourth) == '', 20)
    leaving.join()
    cluster.resume(third)
    check(cluster, cluster.nodes, [])
    cluster.kill(fourth)
    clusters.eventually(lambda: re.search(rf'^DN +{fourth} ', nodetool(first, 'status'), re.M))
    assert 'Endpoint still alive: /' in nodetool(first, 'assassinate', second, status=2)
    assert nodetool(first, 'assassinate', fourth) == ''
    check(cluster, [first, second, third], [])
