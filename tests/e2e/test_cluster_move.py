"""nodetool move: a node takes another token while the cluster holds data."""

import contextlib
import re
import subprocess

import pytest

import clusters
from test_cluster_join import ROWS, Load
from test_cluster_leave import check, fill
from test_cluster_topology import Events
from test_nodetool import nodetool, program

pytestmark = pytest.mark.timeout(300)

UNIT = 10 ** 18


def make_ring(make_cluster, units, started=None):
    """Makes a node for each of these multiples of UNIT, and starts so many of them."""
    cluster = make_cluster({'dc1': len(units)}, 'num_tokens=1', 'auto_repair.enabled=false',
                           'materialized_views_enabled=true', start=False)
    for node, unit in zip(cluster.nodes, units, strict=True):
        with open(cluster.directory / node / 'helenus.yaml', 'a') as config:
            config.write(f'initial_token: {unit * UNIT}\n')
    cluster.expected_dead |= set(cluster.nodes)
    cluster.start(*cluster.nodes[:started])
    return cluster


@contextlib.contextmanager
def running(node, *words):
    with subprocess.Popen([program(), '-h', node, *words], stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            clusters.terminate(process)


def await_status(observer, node, status):
    clusters.eventually(
        lambda: re.search(rf'^{status} +{node} ', nodetool(observer, 'status'), re.M),
        what=f'{node} being {status}')


def await_token(session, token, peer=None):
    table = f"peers WHERE peer = '{peer}'" if peer else 'local'
    clusters.eventually(
        lambda: set(session.execute(f'SELECT tokens FROM system.{table}').one()[0]) == {str(token)})


@pytest.mark.slow
def test_there_and_back(make_cluster):
    """The node gives up ranges, their rows change, and it regains them."""
    cluster = make_ring(make_cluster, [-6, -2, 2, 6])
    first, mover, *_ = cluster.nodes
    session = fill(cluster, dc1=2)
    session.execute('CREATE TABLE ks.c (k int PRIMARY KEY, n counter)')
    session.execute('CREATE TABLE ks.u (k int PRIMARY KEY, v int)')
    session.execute('CREATE INDEX ON ks.u (v)')
    session.execute('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.u '
                    'WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)')
    told = Events(cluster, first).told
    keys = list(range(30))

    def column(text):
        return sorted(row[0] for row in session.execute(clusters.statement(text, 'ALL')))

    load = Load(session, ROWS)
    load.start()
    for step, token in enumerate([4 * UNIT, -2 * UNIT], 1):
        for k in keys:
            column(f'UPDATE ks.c SET n = n + 1 WHERE k = {k}')
            assert column(f'UPDATE ks.u SET v = {step} WHERE k = {k} '
                          f'IF v = {step - 1 or "null"}') == [True]
        assert nodetool(mover, 'move', str(token)) == ''
        await_token(session, token, mover)
        assert column('SELECT n FROM ks.c') == [step] * len(keys)
        for table in 'u', 'by_v':
            assert column(f'SELECT k FROM ks.{table} WHERE v = {step}') == keys
            assert column(f'SELECT k FROM ks.{table} WHERE v = {step - 1}') == []
    check(cluster, cluster.nodes, load.stop())
    assert told == [('TOPOLOGY_CHANGE', 'MOVED_NODE', mover)] * 2
    assert 'already owned by another node' in nodetool(mover, 'move', str(2 * UNIT), status=2)


def test_arguments(make_cluster):
    cluster = make_ring(make_cluster, [0])
    (node,) = cluster.nodes
    for word in 'x', '', '1.5', '1,2', str(2 ** 63):
        assert 'a number from' in nodetool(node, 'move', word, status=2)
    for words in [], ['--resume', '1']:
        assert 'either <new token> or --resume' in nodetool(node, 'move', *words, status=1)
    assert 'already owned by this node' in nodetool(node, 'move', '0', status=2)
    nodetool(node, 'move', '--', str(-2 ** 63))
    cluster.kill(node)
    cluster.start(node)  # initial_token still names the old token
    await_token(cluster.session(node), -2 ** 63)
    (node,) = make_cluster({'dc1': 1}, 'num_tokens=2').nodes
    assert 'more than one token' in nodetool(node, 'move', '1', status=2)


@pytest.mark.long
def test_aborted_then_killed_half_way(make_cluster):
    cluster = make_ring(make_cluster, [-6, -2, 2, 6])
    first, mover, _, source = cluster.nodes
    session = fill(cluster, dc1=1)
    target = str(4 * UNIT)
    cluster.kill(source)
    with running(mover, 'move', target) as command:
        await_status(first, mover, 'UM')
        assert re.search(rf'^{mover} .* Moving .* {-2 * UNIT}', nodetool(first, 'ring'), re.M)
        assert 'Mode: MOVING' in nodetool(mover, 'netstats')
        assert 'Moving: 1' in nodetool(first, 'describecluster')
        assert 'one is moving to it' in nodetool(first, 'move', target, status=2)
        nodetool(first, 'abortmove', '--ip', mover)
        assert command.wait(30) == 2 and 'was aborted' in command.stderr.read()
    with running(mover, 'move', target):
        await_status(first, mover, 'UM')
    cluster.kill(mover)
    await_status(first, mover, 'DM')
    cluster.start(mover)
    with running(mover, 'move', '--resume') as command:
        assert f'waits for {source}' in command.stderr.readline()
        cluster.start(source)
        assert command.wait(60) == 0
    await_token(session, target, mover)
    check(cluster, cluster.nodes, [])


@pytest.mark.long
def test_a_node_that_dies_while_moving_is_replaced(make_cluster):
    cluster = make_ring(make_cluster, [-6, -2, 2, 6])
    first, _, mover, needed = cluster.nodes
    session = fill(cluster, dc1=2)
    cluster.kill(needed)
    with running(mover, 'move', str(8 * UNIT)):
        await_status(first, mover, 'UM')
    cluster.kill(mover)
    cluster.start(needed)
    await_status(first, mover, 'DM')
    cluster.replace(mover)
    cluster.moved()
    await_token(session, 2 * UNIT, mover)
    check(cluster, cluster.nodes, [])
