"""Nodes that are neither well nor dead, and what was acknowledged: clocks that are wrong
(faults.py), and a coordinator that is lost with most of a batch."""

import re
import urllib.request

import pytest

from clusters import eventually, statement
from faults import Faults
from test_cluster_hints import write
from test_cluster_leave import host_id
from test_nodetool import nodetool

YEAR_S = 365 * 86400


def wait_until_seen(state, node, *by):
    for other in by:
        eventually(lambda: re.search(rf'^{state} +{node} ', nodetool(other, 'status'), re.M),
                   what=f'{node} being {state} for {other}')


def ask(cluster, node, question):
    c = cluster.wire(node)
    try:
        return c.query(question).rows
    finally:
        c.close()


def pending_hints(node):
    with urllib.request.urlopen(f'http://{node}:7199/metrics', timeout=30) as answer:
        text = answer.read().decode()
    return sum(map(float, re.findall(r'^helenus_hints_pending\S* (\S+)$', text, re.M)))


def generation(cluster, node):
    return int.from_bytes(ask(cluster, node, 'SELECT gossip_generation FROM system.local')[0][0],
                          'big')


@pytest.mark.slow
def test_hints_wait_for_a_clock_that_is_ahead(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3})
    first, second, wrong = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'ks')
    for table, grace_s in ('t', 3600), ('patient', 864000):
        session.execute(f'CREATE TABLE ks.{table} (k int PRIMARY KEY, v text) '
                        f'WITH gc_grace_seconds = {grace_s}')
    cluster.agree()
    cluster.stop(wrong)
    wait_until_seen('DN', wrong, first)
    write(session, range(200))
    write(session, range(200), text='INSERT INTO ks.patient (v, k) VALUES (?, ?)')
    eventually(lambda: pending_hints(first) == 400, what='hints for all writes')
    faults = Faults(tmp_path)
    faults.set(clock_ahead_s=7200)
    cluster.start(wrong, env=faults.environment)
    # Hints go in order: when the later ones are gone the first have been refused.
    eventually(lambda: pending_hints(first) == 200,
               what='the delivery of hints that are young by any clock')
    faults.set(clock_ahead_s=0)
    eventually(lambda: pending_hints(first) == 0, what='the delivery of the others')
    cluster.kill(first, second)
    wait_until_seen('DN', first, wrong)
    wait_until_seen('DN', second, wrong)
    for table in 't', 'patient':
        assert len(ask(cluster, wrong, f'SELECT k FROM ks.{table}')) == 200


def test_one_start_years_ahead(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3})
    *others, wrong = cluster.nodes
    before = generation(cluster, wrong)
    faults = Faults(tmp_path)
    faults.set(clock_ahead_s=2 * YEAR_S)
    for env in faults.environment, None:
        cluster.stop(wrong)
        wait_until_seen('DN', wrong, *others)
        cluster.start(wrong, env=env)
        wait_until_seen('UN', wrong, *others)
        wait_until_seen('UN', others[0], wrong)
        assert before < generation(cluster, wrong) < before + 3600


@pytest.mark.slow
def test_a_batch_outlives_its_coordinator(make_cluster):
    """Of one of its rows the coordinator is the only replica that is up."""
    cluster = make_cluster({'dc1': 5}, 'num_tokens=8')
    coordinator = cluster.nodes[-1]
    session = cluster.session(coordinator)
    cluster.keyspace(session, 'ks', dc1=3)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    cluster.agree()

    def find(is_wanted):
        for k in range(1000):
            replicas = set(nodetool(coordinator, 'getendpoints', 'ks', 't', str(k)).split())
            if is_wanted(replicas):
                return k, replicas
    lonely, replicas = find(lambda r: coordinator in r)
    down = sorted(replicas - {coordinator})
    other, _ = find(lambda r: r != replicas)
    keeper = next(n for n in cluster.nodes if n not in replicas)
    cluster.kill(*down)
    for node in down:
        wait_until_seen('DN', node, coordinator)
    session.execute(statement(f'BEGIN BATCH INSERT INTO ks.t (k) VALUES ({lonely}); '
                              f'INSERT INTO ks.t (k) VALUES ({other}); APPLY BATCH', 'LOCAL_ONE'))
    gone = host_id(keeper, coordinator)
    cluster.kill(coordinator)
    cluster.start(*down)
    wait_until_seen('DN', coordinator, keeper)
    for node in down:
        wait_until_seen('UN', node, keeper)
    nodetool(keeper, 'removenode', gone)
    session = cluster.session(keeper)
    eventually(lambda: {r.k for r in session.execute(statement('SELECT k FROM ks.t', 'ALL'))}
               == {lonely, other}, 90, 'the whole batch', pause_s=0.2)
