"""Nodes that are neither well nor dead, and what was acknowledged: threads that are stuck and
clocks that are wrong (faults.py), links of one direction, and a coordinator that is lost with most
of a batch."""

import json
import os
import re
import signal
import threading
import time
import urllib.error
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


def metric(node, name):
    with urllib.request.urlopen(f'http://{node}:7199/metrics', timeout=30) as answer:
        text = answer.read().decode()
    return sum(map(float, re.findall(rf'^{re.escape(name)}\S* (\S+)$', text, re.M)))


def pending_hints(node):
    return metric(node, 'helenus_hints_pending')


def health(node, item):
    """The texts of that item."""
    try:
        answer = urllib.request.urlopen(f'http://{node}:7199/health', timeout=30)
    except urllib.error.HTTPError as e:  # it takes no clients
        answer = e
    with answer:
        return ' '.join(i['text'] for i in json.load(answer)['items'] if i['name'] == item)


def with_faults(make_cluster, tmp_path, count, *settings):
    """A cluster, and the faults of its last node."""
    cluster = make_cluster({'dc1': count}, 'num_tokens=4', *settings, start=False)
    faults = Faults(tmp_path)
    if count > 1:  # start() without nodes would start all of them
        cluster.start(*cluster.nodes[:-1])
    cluster.start(cluster.nodes[-1], env=faults.environment)
    for node in cluster.nodes:
        wait_until_seen('UN', node, *cluster.nodes)
    return cluster, faults


def status_events(session):
    events = []
    session.cluster.control_connection._connection.register_watcher(
        'STATUS_CHANGE', lambda e: events.append((e['change_type'], e['address'][0])))
    return events


def requests():
    """One of each kind that may go by way of any replica."""
    for k in range(4):
        yield f'INSERT INTO ks.t (k, v) VALUES ({k}, 1)'
        yield f'SELECT v FROM ks.t WHERE k = {k}'
        yield (f'BEGIN BATCH INSERT INTO ks.t (k) VALUES ({k}); '
               f'INSERT INTO ks.t (k) VALUES ({k + 1}); APPLY BATCH')
        yield f'UPDATE ks.t SET v = 2 WHERE k = {k} IF v = 1'
    yield 'SELECT k FROM ks.t'


def with_table(cluster, **factors):
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', **factors)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    for text in requests():
        session.execute(statement(text, 'QUORUM'))
    return session


def test_compactionstats_lists_the_build_of_a_new_index(make_cluster, tmp_path):
    cluster, faults = with_faults(make_cluster, tmp_path, 1)
    node, = cluster.nodes
    session = cluster.session(node)
    cluster.keyspace(session, 'indexed')
    session.execute('CREATE TABLE indexed.t (k int PRIMARY KEY, v int)')
    for k in range(50):
        session.execute(f'INSERT INTO indexed.t (k, v) VALUES ({k}, {k})')
    nodetool(node, 'flush')
    with faults.stuck(cluster.pid(node), 'jobs'):
        session.execute_async('CREATE INDEX ON indexed.t (v)')
        eventually(lambda: 'Secondary index build' in nodetool(node, 'compactionstats'), 10)
        eventually(lambda: faults.get('thread_has_stopped'))


def test_compactionstats_does_not_wait_for_the_jobs(make_cluster, tmp_path):
    cluster, faults = with_faults(make_cluster, tmp_path, 1)
    node, = cluster.nodes
    with faults.stuck(cluster.pid(node), 'jobs'):
        for _ in range(2):  # the thread stops when it has answered the first
            assert 'pending tasks' in nodetool(node, 'compactionstats')


@pytest.mark.slow
@pytest.mark.parametrize('thread', ['loop-0', pytest.param('commitlog', marks=pytest.mark.long)])
def test_a_thread_is_stuck(make_cluster, tmp_path, thread):
    cluster, faults = with_faults(make_cluster, tmp_path, 3)
    first, _, stuck = cluster.nodes
    session = with_table(cluster)
    cause = f'its thread {thread} does not answer'
    with faults.stuck(cluster.pid(stuck), thread):
        for text in requests():  # before anybody knows
            session.execute(statement(text, 'QUORUM'))
        eventually(lambda: f'Note: /{stuck} is stuck: {cause}' in nodetool(first, 'status'))
        for node in cluster.nodes:
            eventually(lambda n=node: cause in health(n, 'node_stuck'))
            assert metric(node, f'helenus_node_state{{address="{stuck}:7000",state="stuck"') == 1
        for text in requests():
            session.execute(statement(text, 'QUORUM'))
        wait_until_seen('UN', stuck, first)
    eventually(lambda: stuck not in health(first, 'node_stuck'))
    eventually(lambda: 'this node is no longer stuck, after' in cluster.log_text(stuck))
    assert f'this node is stuck: {cause}' in cluster.log_text(stuck)


@pytest.mark.long
def test_clients_leave_a_loop_that_is_stuck(make_cluster, tmp_path):
    cluster, faults = with_faults(make_cluster, tmp_path, 3)
    first, _, stuck = cluster.nodes
    events = status_events(cluster.session(first))
    client = cluster.wire(stuck)
    with faults.stuck(cluster.pid(stuck), 'loop-0'):
        began = time.monotonic()
        eventually(lambda: events == [('DOWN', stuck)])
        assert client.sock.recv(1) == b''
        assert 9 < time.monotonic() - began < 20
    eventually(lambda: events == [('DOWN', stuck), ('UP', stuck)])
    assert ask(cluster, stuck, 'SELECT key FROM system.local')


@pytest.mark.long
@pytest.mark.parametrize('count', [3, 5])
@pytest.mark.unsanitized('measures time')
def test_nobody_waits_for_a_node_that_is_stuck(make_cluster, tmp_path, count):
    cluster, faults = with_faults(make_cluster, tmp_path, count)
    session = with_table(cluster, dc1=3)

    def times(seconds):
        until, found = time.monotonic() + seconds, []
        while time.monotonic() < until:
            for text in requests():
                began = time.monotonic()
                session.execute(statement(text, 'QUORUM'))
                found.append(time.monotonic() - began)
        return sorted(found)
    well = times(11)  # nodes that have just come are asked last for 10 s
    with faults.stuck(cluster.pid(cluster.nodes[-1]), 'loop-0'):
        first, later = times(1), times(8)
    p99 = [t[len(t) * 99 // 100] for t in (well, first, later)]
    print('p99 when well, in the first second, later:', p99)
    assert p99[1] < 0.1 + 2 * p99[0] and p99[2] < 2 * p99[0] + 0.005


@pytest.mark.slow
def test_a_link_of_one_direction(make_cluster):
    """A node listens at another address than it tells: it reaches the others, and they not it."""
    cluster = make_cluster({'dc1': 3}, 'num_tokens=4')
    first, second, hidden = cluster.nodes
    wait_until_seen('UN', hidden, first)
    events = status_events(cluster.session(first))
    path = cluster.directory / hidden / 'helenus.yaml'
    was = path.read_text()
    path.write_text(was.replace(f'listen_address: {hidden}',
                                f'listen_address: {hidden}3\nbroadcast_address: {hidden}'))
    cluster.stop(hidden)
    cluster.run('start', '--timeout', '1', hidden, check=False)
    for node in first, second:
        eventually(lambda n=node: f'2 nodes hear from {hidden}:7000' in health(n, 'not_reached'))
    assert [e for e, n in events if n == hidden] in ([], ['DOWN'], ['UP', 'DOWN'])
    assert f'{hidden}:7000 is not reachable' in cluster.log_text(first)
    cluster.stop(hidden)
    path.write_text(was)
    cluster.start(hidden)
    eventually(lambda: [e for e, n in events if n == hidden][-1] == 'UP')
    eventually(lambda: health(first, 'not_reached') == '')


@pytest.mark.long
def test_another_node_takes_the_address(make_cluster):
    """Nobody is refused there in between, and nobody waits for the failure detector."""
    cluster = make_cluster({'dc1': 3}, 'num_tokens=4')
    *others, dead = cluster.nodes
    with_table(cluster)
    cluster.pause(*others)
    cluster.kill(dead)
    for pid in map(cluster.pid, others):
        threading.Timer(1, os.kill, (pid, signal.SIGCONT)).start()
    began = time.monotonic()
    cluster.replace(dead)
    assert time.monotonic() - began < 5


def generation(cluster, node):
    return int.from_bytes(ask(cluster, node, 'SELECT gossip_generation FROM system.local')[0][0],
                          'big')


@pytest.mark.slow
def test_hints_wait_for_a_clock_that_is_ahead(make_cluster, tmp_path):
    """One of two nodes goes by the clock that it starts with."""
    cluster = make_cluster({'dc1': 2})
    first, wrong = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'ks')
    for table, grace_s in ('t', 3600), ('patient', 864000):
        session.execute(f'CREATE TABLE ks.{table} (k int PRIMARY KEY, v text) '
                        f'WITH gc_grace_seconds = {grace_s}')
    cluster.agree()
    cluster.stop(wrong)
    wait_until_seen('DN', wrong, first)
    write(session, range(200), 'ONE')
    write(session, range(200), 'ONE', text='INSERT INTO ks.patient (v, k) VALUES (?, ?)')
    eventually(lambda: pending_hints(first) == 400, what='hints for all writes')
    faults = Faults(tmp_path)
    faults.set(clock_ahead_s=7200)
    cluster.start(wrong, env=faults.environment)
    # Hints go in order: when the later ones are gone the first have been refused.
    eventually(lambda: pending_hints(first) == 200,
               what='the delivery of hints that are young by any clock')
    faults.set(clock_ahead_s=0)
    eventually(lambda: pending_hints(first) == 0, what='the delivery of the others')
    cluster.kill(first)
    wait_until_seen('DN', first, wrong)
    for table in 't', 'patient':
        assert len(ask(cluster, wrong, f'SELECT k FROM ks.{table}')) == 200


def stamps_rightly(cluster, node):
    """Whether a write to which the node gives the timestamp has one of this moment."""
    key, before = time.monotonic_ns() % 2**31, time.time()
    ask(cluster, node, f'INSERT INTO ks.t (k, v) VALUES ({key}, 1)')
    after = time.time()
    rows = eventually(lambda: ask(cluster, node, f'SELECT writetime(v) FROM ks.t WHERE k = {key}'))
    return before - 5 < int.from_bytes(rows[0][0], 'big') / 1e6 < after + 1


@pytest.mark.parametrize('for_s', [pytest.param(0, marks=pytest.mark.slow),
                                   pytest.param(20, marks=pytest.mark.long)])
def test_a_clock_steps(make_cluster, tmp_path, for_s):
    cluster, faults = with_faults(make_cluster, tmp_path, 3)
    first, _, wrong = cluster.nodes
    with_table(cluster)
    faults.set(clock_ahead_s=7210)
    until = time.monotonic() + for_s
    assert stamps_rightly(cluster, wrong)
    eventually(lambda: 'its clock is 2.0 h ahead' in health(first, 'clock_wrong'))
    assert -7211 < metric(wrong, 'helenus_clock_offset_seconds') < -7209
    while time.monotonic() < until:
        assert stamps_rightly(cluster, wrong)
        time.sleep(0.2)
    faults.set(clock_ahead_s=0)
    eventually(lambda: health(first, 'clock_wrong') == '')
    assert stamps_rightly(cluster, wrong)


@pytest.mark.slow
def test_a_new_machine_is_years_behind(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 2}, 'num_tokens=4', start=False)
    first, new = cluster.nodes
    cluster.start(first)
    with_table(cluster, dc1=1)
    faults = Faults(tmp_path)
    faults.set(clock_ahead_s=-20 * YEAR_S)
    cluster.start(new, env=faults.environment)
    eventually(lambda: re.search('this node is mistimed: its clock is 7300.0 days behind',
                                 cluster.log_text(new)))
    assert stamps_rightly(cluster, new)
    faults.set(clock_ahead_s=0)
    eventually(lambda: 'no longer mistimed' in cluster.log_text(new))
    wait_until_seen('UN', new, first)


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
