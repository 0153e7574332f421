"""Hinted handoff: what a dead replica missed is delivered when it is back, without any read. Each
node's own rows are read from it alone: at ONE the nearest replica answers, which is the
coordinator, so a session on one node sees what that node holds."""

import time

import pytest
from cassandra import ConsistencyLevel
from cassandra.concurrent import execute_concurrent_with_args

import clusters

pytestmark = pytest.mark.timeout(300)

OWN_FIRST = 'dynamic_snitch=false'  # else a coordinator may find another replica faster than itself
TABLE = "CREATE TABLE ks.t (k int PRIMARY KEY, v text) WITH read_repair = 'NONE' AND speculative_retry = 'NEVER'"


def make(make_cluster, *settings, datacenters=None):
    cluster = make_cluster(datacenters or {'dc1': 3}, OWN_FIRST, *settings)
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute(TABLE)
    cluster.agree()
    return cluster, session


def holds(cluster, node):
    """What this node holds itself: by key, so that no range read asks another."""
    session = cluster.session(node)
    keys = [(k,) for k in range(400)]
    read = session.prepare('SELECT v FROM ks.t WHERE k = ?')
    read.consistency_level = ConsistencyLevel.ONE
    found = {}
    for (k,), (good, rows) in zip(keys,
                                  execute_concurrent_with_args(session, read, keys,
                                                               concurrency=32)):
        row = good and rows.one()
        if row:
            found[k] = row[0]
    session.cluster.shutdown()
    return found


def write(session, keys, level='QUORUM', text='INSERT INTO ks.t (v, k) VALUES (?, ?)', value='x'):
    prepared = session.prepare(text)
    prepared.consistency_level = getattr(ConsistencyLevel, level)
    arguments = [(value, k) for k in keys] if 'INSERT' in text else [(k,) for k in keys]
    for good, result in execute_concurrent_with_args(session, prepared, arguments, concurrency=32):
        assert good, result


@pytest.mark.slow
def test_missed_writes_arrive(make_cluster):
    cluster, session = make(make_cluster)
    victim = cluster.nodes[2]
    write(session, range(400), 'ALL', value='old')
    cluster.kill(victim)
    cluster.sees(cluster.nodes[0], 'ks.t')
    write(session, range(100, 200), value='new')
    write(session, range(300, 310), text='DELETE FROM ks.t WHERE k = ?')
    wanted = {k: 'new' if 100 <= k < 200 else 'old' for k in range(400) if not 300 <= k < 310}
    started = time.monotonic()
    cluster.start(victim)
    clusters.eventually(lambda: holds(cluster, victim) == wanted, 60, 'the delivery of hints',
                        pause_s=0.2)
    print(
        f'110 hints were delivered {time.monotonic() - started:.2f} s after the start of the node')


@pytest.mark.slow
def test_without_hints_nothing_arrives(make_cluster):
    """The test above can fail: what a node holds is not filled in by anything else."""
    cluster, session = make(make_cluster, 'hinted_handoff_enabled=false')
    victim = cluster.nodes[2]
    cluster.kill(victim)
    cluster.sees(cluster.nodes[0], 'ks.t')
    write(session, range(50))
    cluster.start(victim)
    cluster.sees(cluster.nodes[0], 'ks.t')
    write(session, range(100, 110), 'ALL')
    time.sleep(3)  # nothing to wait for: this is what does not happen
    assert set(holds(cluster, victim)) == set(range(100, 110))


def test_hints_outlive_the_coordinator(make_cluster):
    """A hint is stored durably: the node that keeps it may die, too."""
    cluster, session = make(make_cluster)
    first, _, victim = cluster.nodes
    cluster.kill(victim)
    cluster.sees(first, 'ks.t')
    write(session, range(80))
    cluster.kill(first)
    cluster.start(first)
    cluster.start(victim)
    clusters.eventually(lambda: set(holds(cluster, victim)) == set(range(80)), 60,
                        'the delivery of hints', pause_s=0.2)


@pytest.mark.slow
def test_any_is_a_hint_when_no_replica_lives(make_cluster):
    """At ANY a hint counts: the write is acknowledged with no replica alive, cannot be read, and
    arrives."""
    cluster = make_cluster({'us-east': 2, 'eu-west': 1}, OWN_FIRST)
    here, remote = cluster.nodes[0], cluster.of('eu-west')[0]
    session = cluster.session(here)
    cluster.keyspace(session, 'ks', eu_west=1)
    session.execute(TABLE)
    cluster.agree()
    cluster.kill(remote)

    def at_one():
        session.execute(clusters.statement("INSERT INTO ks.t (k, v) VALUES (399, 'x')", 'ONE'))
    with pytest.raises(Exception) as caught:
        clusters.eventually(at_one, 5)
    assert 'Unavailable' in repr(caught.value)
    write(session, range(30), 'ANY')
    cluster.start(remote)
    clusters.eventually(lambda: set(range(30)) <= set(holds(cluster, remote)), 60,
                        'the delivery of hints', pause_s=0.2)


@pytest.mark.long
def test_hints_to_the_other_datacenter(make_cluster):
    cluster, session = make(make_cluster, datacenters=clusters.TWO_DATACENTERS)
    victims = cluster.of('eu-west')
    cluster.kill(*victims)
    cluster.sees(cluster.nodes[0], 'ks.t')
    write(session, range(60), 'LOCAL_QUORUM')
    cluster.start(*victims)
    for victim in victims:
        clusters.eventually(lambda v=victim: set(holds(cluster, v)) == set(range(60)), 60,
                            'the delivery of hints', pause_s=0.2)


@pytest.mark.slow
def test_after_the_window_no_hints(make_cluster):
    """A node that is away for longer than max_hint_window gets none of what is written later."""
    cluster, session = make(make_cluster, 'max_hint_window=2s', 'ignore_missed_writes=true')
    victim = cluster.nodes[2]
    cluster.kill(victim)
    cluster.sees(cluster.nodes[0], 'ks.t')
    write(session, range(20))
    time.sleep(4)
    write(session, range(100, 120))
    cluster.start(victim)
    clusters.eventually(lambda: set(range(20)) <= set(holds(cluster, victim)), 60,
                        'the delivery of hints', pause_s=0.2)
    assert set(holds(cluster, victim)) == set(range(20))


@pytest.mark.slow
def test_dropped_table_ends_its_hints(make_cluster):
    """Hints of a table that is gone, or was emptied, are dropped and do not hold up others."""
    cluster, session = make(make_cluster)
    session.execute('CREATE TABLE ks.gone (k int PRIMARY KEY, v text)')
    cluster.agree()
    victim = cluster.nodes[2]
    cluster.kill(victim)
    cluster.sees(cluster.nodes[0], 'ks.t')
    write(session, range(30), text='INSERT INTO ks.gone (v, k) VALUES (?, ?)')
    write(session, range(40))
    session.execute('DROP TABLE ks.gone')
    cluster.start(victim)
    clusters.eventually(lambda: set(holds(cluster, victim)) == set(range(40)), 60,
                        'the delivery of hints', pause_s=0.2)
    assert cluster.alive(victim)
