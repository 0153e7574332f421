"""ALTER KEYSPACE … replication while clients read and write: the data moves by itself, and what was
asked for comes into force when it is there."""

import concurrent.futures
import contextlib
import random

import pytest
from cassandra import ConsistencyLevel, InvalidRequest, Unavailable
from cassandra.protocol import ConfigurationException

import clusters
from test_cluster_join import ROWS, Load, delete_and_forget, replicate
from test_cluster_leave import check, fill

pytestmark = pytest.mark.timeout(300)


def shown(session):
    [row] = session.execute("SELECT replication FROM system_schema.keyspaces "
                            "WHERE keyspace_name = 'ks'")
    return row.replication['dc1']


@pytest.mark.long
def test_more_and_fewer_replicas(make_cluster):
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8')
    session = fill(cluster, dc1=1)
    load = Load(session, ROWS)
    load.start()
    for factor in 3, 2, 4:
        replicate(session, factor)
        assert shown(session) == str(factor)
        cluster.moved()
    check(cluster, cluster.nodes, load.stop())


def test_more_replicas_need_no_repair(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'num_tokens=4')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    result = session.execute("ALTER KEYSPACE ks WITH replication = "
                             "{'class': 'NetworkTopologyStrategy', 'dc1': 2}")
    assert 'repair' not in str(result.response_future.warnings)
    cluster.moved()


@pytest.mark.slow
def test_a_keyspace_without_a_factor_follows_the_nodes(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'num_tokens=4', 'shards=1', start=False)
    cluster.start(*cluster.nodes[:2])
    session = cluster.session(cluster.nodes[0])
    session.execute("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy'}")
    assert shown(session) == '2'
    cluster.start(cluster.nodes[2])
    clusters.eventually(lambda: shown(session) == '3', 60)
    session.execute("CREATE KEYSPACE simple WITH replication = {'class': 'SimpleStrategy'}")
    assert "'replication_factor': '3'" in session.execute('DESCRIBE simple').one().create_statement


def alter(session, factors, strategy='NetworkTopologyStrategy'):
    """Returns the warnings."""
    text = f"ALTER KEYSPACE ks WITH replication = {{'class': '{strategy}', {factors}}}"
    return str(session.execute(text).response_future.warnings)


def count_rows(session):
    return session.execute(clusters.statement('SELECT count(*) FROM ks.t', 'ALL')).one()[0]


@pytest.mark.slow
def test_a_raise_from_one_replica_survives_a_lost_disk(make_cluster):
    """A node that is down keeps the change from ending, while another one loses its disk."""
    cluster = make_cluster({'dc1': 3}, 'num_tokens=4', 'shards=1')
    first, lost, down = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    session.execute('CREATE TABLE ks.c (k int PRIMARY KEY, n counter)')
    cluster.stop(down)
    replicate(session, 3)
    texts = ['INSERT INTO ks.t (k) VALUES (%d)', 'INSERT INTO ks.t (k) VALUES (%d) IF NOT EXISTS',
             'UPDATE ks.c SET n = n + 1 WHERE k = %d']

    def write(k):
        with contextlib.suppress(Unavailable):
            session.execute(clusters.statement(texts[k % 3] % k, 'QUORUM'))
            return True
    clusters.eventually(lambda: '\nDN' in cluster.run('nodetool', first, 'status'))
    written = set(filter(write, range(90)))
    assert {k % 3 for k in written} == {0, 1, 2}

    cluster.kill(lost)
    clusters.eventually(lambda: cluster.run('nodetool', first, 'status').count('\nDN') == 2)
    for k in range(90):
        with pytest.raises(Unavailable) as refusal:
            session.execute(clusters.statement(texts[2] % k, 'QUORUM'))
        assert refusal.value.consistency == ConsistencyLevel.QUORUM
    cluster.start(down)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        replaced = pool.submit(cluster.replace, lost)
        clusters.eventually(lambda: 'removenode force' in cluster.log_text(lost), 60)
        cluster.run('nodetool', first, 'removenode', 'force')
        replaced.result()
    assert written == {row.k for table in 'tc' for row in clusters.eventually(
        lambda: list(session.execute(clusters.statement(f'SELECT k FROM ks.{table}', 'QUORUM'))))}
    cluster.moved()


@pytest.mark.slow
def test_a_raise_that_waits_keeps_only_its_own_tombstones(make_cluster):
    """A spare sleeps through a break in the raise, in which its rows are deleted and purged."""
    cluster = make_cluster({'dc1': 4}, 'num_tokens=4', 'shards=1', 'hinted_handoff_enabled=false')
    first, _, sleeper, down = cluster.nodes
    session = cluster.session(first)
    for keyspace in 'ks', 'other':
        cluster.keyspace(session, keyspace, dc1=1)
        session.execute(f"CREATE TABLE {keyspace}.t (k int PRIMARY KEY) "
                        "WITH tombstone_gc = {'mode': 'immediate'}")
    keys = [k for k in range(40)
            if cluster.run('nodetool', first, 'getendpoints', 'ks', 't', str(k)).strip() == first]
    assert keys

    def run(text, level):
        for k in keys:
            session.execute(clusters.statement(text % k, level))

    def is_purged(keyspace):
        return 'kept' not in cluster.run('nodetool', first, 'garbagecollect', keyspace)

    cluster.stop(down)
    replicate(session, 4)
    run('INSERT INTO ks.t (k) VALUES (%d)', 'QUORUM')
    run('DELETE FROM ks.t WHERE k = %d', 'ONE')
    run('DELETE FROM other.t WHERE k = %d', 'ONE')
    clusters.eventually(lambda: is_purged('other'), 30, 'a purge', pause_s=0.5)
    assert not is_purged('ks')

    cluster.stop(sleeper)
    cluster.start(down)
    replicate(session, 1)
    clusters.eventually(lambda: is_purged('ks'), 30, 'a purge', pause_s=0.5)
    replicate(session, 4)
    cluster.start(sleeper)
    cluster.moved()
    assert clusters.eventually(lambda: [count_rows(session)]) == [0]


@pytest.mark.slow
def test_a_raise_need_not_wait_for_the_sessions_of_the_join_that_it_suspends(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'num_tokens=4', 'shards=1', 'auto_repair.enabled=false',
                           'stream_throughput_outbound=1MiB/s', start=False)
    first, second, late = cluster.nodes
    cluster.start(first, second)
    session = cluster.session(first)
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    insert = session.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)')
    for k in range(500):
        session.execute(insert, (k, random.Random(k).randbytes(30000)))
    cluster.run('start', '--timeout', '1', late, check=False)
    clusters.eventually(lambda: 'streaming their data' in cluster.log_text(first), 60)
    replicate(session, 2)
    for node in first, second:
        cluster.run('nodetool', node, 'setstreamthroughput', '0')
    # A session that nobody ends lasts for 60 s.
    clusters.eventually(lambda: 'keyspace ks has changed' in cluster.log_text(first), 45)


@pytest.mark.slow
def test_a_join_waits_for_a_node_that_gives_up_ranges(make_cluster):
    cluster = make_cluster({'dc1': 4}, 'num_tokens=4', 'shards=1', 'hinted_handoff_enabled=false',
                           'auto_repair.enabled=false', start=False)
    first, second, giver, late = cluster.nodes
    cluster.start(first, second, giver)
    session = cluster.session(giver)
    cluster.keyspace(session, 'ks', dc1=3)
    session.execute("CREATE TABLE ks.t (k int PRIMARY KEY) "
                    "WITH tombstone_gc = {'mode': 'immediate'}")
    cluster.stop(first, second)
    for k in range(50):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k) VALUES ({k})', 'ONE'))
    cluster.stop(giver)
    cluster.start(first, second)
    cluster.run('start', '--timeout', '1', late, check=False)
    clusters.eventually(lambda: f'wait for {giver}:7000' in cluster.log_text(first), 60)
    clusters.eventually(lambda: 'pending ranges wait for' in cluster.log_text(late), 60)

    session = cluster.session(first)
    session.execute(clusters.statement('DELETE FROM ks.t WHERE k = 50', 'QUORUM'))
    clusters.eventually(lambda: 'kept' not in cluster.run(
        'nodetool', first, 'garbagecollect', 'ks'), 30, 'a purge', pause_s=0.5)
    cluster.start(giver, late)
    cluster.moved()
    assert clusters.eventually(lambda: count_rows(session)) == 50


@pytest.mark.slow
def test_the_last_replica_stays(make_cluster):
    cluster = make_cluster({'dc1': 2, 'dc2': 1}, 'num_tokens=4',
                           'omitted_datacenters_enabled=false')
    session = fill(cluster, dc1=1, dc2=1)
    rows = count_rows(session)
    for zero in '0', '00', '0/0':
        with pytest.raises(ConfigurationException, match='without a replica'):
            alter(session, f"'replication_factor': '{zero}'", 'SimpleStrategy')
    with pytest.raises(ConfigurationException, match='without a replica'):
        alter(session, "'dc1': '00', 'dc2': 0")
    with pytest.raises(InvalidRequest, match='Omitting datacenter dc1, which has replicas'):
        alter(session, "'dc2': 1")

    # The only node of the pending replication dies.
    first, _, last = cluster.nodes
    host_id = cluster.session(last).execute('SELECT host_id FROM system.local').one()[0]
    cluster.stop(last)
    cluster.run('nodetool', first, 'setguardrailsconfig', '--',
                'minimum_replication_factor_threshold', '1', '1')
    assert '1 to 0 replicas in datacenter dc1' in alter(session, "'dc1': 0, 'dc2': 1")
    for command in ('removenode', str(host_id)), ('removedatacenter', '--force', 'dc2'):
        with pytest.raises(RuntimeError, match='alter the keyspace first'):
            cluster.run('nodetool', first, *command)
    alter(session, "'dc1': 1, 'dc2': 0")
    cluster.run('nodetool', first, 'removedatacenter', 'dc2')
    assert count_rows(session) == rows


@pytest.mark.parametrize('is_down', [False, True])
def test_writes_that_only_a_leaving_replica_has(make_cluster, is_down):
    cluster = make_cluster({'dc1': 2, 'dc2': 1}, 'num_tokens=4', 'hinted_handoff_enabled=false',
                           'auto_repair.enabled=false')
    *staying, leaving = cluster.nodes
    session = cluster.session(leaving)
    cluster.keyspace(session, 'ks', dc1=2, dc2=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    cluster.stop(*staying)
    for k in range(20):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k) VALUES ({k})', 'ONE'))
    if is_down:
        cluster.stop(leaving)
    cluster.start(*staying)
    session = cluster.session(staying[0])
    assert 'datacenter dc2: all nodes there will delete' in alter(session, "'dc1': 1")
    if is_down:
        cluster.start(leaving)
    cluster.moved()
    assert count_rows(session) == 20


@pytest.mark.slow
def test_what_was_deleted_stays_away(make_cluster):
    """Nodes that were replicas, and are again, have forgotten what they held."""
    cluster = make_cluster({'dc1': 4}, 'num_tokens=8')
    session = fill(cluster, dc1=3)
    replicate(session, 1)
    cluster.moved()
    delete_and_forget(cluster, session, range(1, ROWS, 10))
    replicate(session, 3)
    cluster.moved()
    expected = {k for k in range(ROWS) if k % 10 > 1}
    for node in cluster.nodes:
        reader = cluster.session(node)
        for level in 'ALL', 'ONE':
            rows = reader.execute(clusters.statement('SELECT k FROM ks.t', level))
            assert {k for k, in rows} == expected, (node, level)


@pytest.mark.long
def test_killed_half_way(make_cluster):
    """Who is killed while ranges get other replicas goes on where it was; no request fails."""
    cluster = make_cluster({'dc1': 5}, 'num_tokens=8')
    session = fill(cluster, dc1=3)
    load = Load(session, ROWS)
    load.start()
    for factor, victim in (5, cluster.nodes[1]), (3, cluster.nodes[2]), (4, cluster.nodes[3]):
        replicate(session, factor)
        cluster.kill(victim)
        cluster.start(victim)
        cluster.moved()
    check(cluster, cluster.nodes, load.stop())
