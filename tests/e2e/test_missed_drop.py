"""A node that is stopped between storing a DROP and its automatic snapshot takes the snapshot at
its next start."""

import re

import pytest

import helenus
from clusters import eventually, terminate
from faults import Faults
from test_cluster_upgrade import earlier, program_of  # noqa: F401
from test_nodetool import nodetool

ROWS = 60


def keys(cluster, node, table):
    rows = cluster.wire(node).query(f'SELECT k FROM ks.{table}').rows
    return sorted(int.from_bytes(row[0], 'big') for row in rows)


def epoch(node):
    return re.search(r'[Ee]poch\D*(\d+)', nodetool(node, 'metadata'))[1]


def create(cluster, node):
    c = cluster.wire(node)
    c.query("CREATE KEYSPACE ks WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY)')
    cluster.agree()


def restore(node, *words):
    tag = re.search(r'^dropped-\S+', nodetool(node, 'listsnapshots'), re.M)
    assert tag, f'{node} has no automatic snapshot'
    nodetool(node, 'restoresnapshot', '-t', tag[0], *words)


def insert(cluster, node, table):
    c = cluster.wire(node)
    for k in range(ROWS):
        c.query(f'INSERT INTO ks.{table} (k) VALUES ({k})')


def interrupted(make_cluster, tmp_path, founder=None, program=None):
    """Returns a cluster and its node that was killed after it had stored the DROP of ks.t.
    Its flush hangs, so its rows are only in the commit log."""
    faults = Faults(tmp_path)
    cluster = make_cluster({'dc1': 3}, 'hold_new_formats=true', program=founder)
    first, _, node = cluster.nodes
    cluster.stop()
    cluster.use(program or helenus.binary())
    cluster.start(*cluster.nodes[:-1])
    cluster.start(node, env=faults.environment)
    create(cluster, node)
    nodetool(node, 'garbagecollect')  # a walk that got stuck would keep the flush from beginning
    insert(cluster, node, 't')
    with faults.stuck(cluster.pid(node), 'jobs'):
        eventually(lambda: faults.get('thread_has_stopped'))
        nodetool(node, 'disablegossip')
        eventually(lambda: 'DN ' in nodetool(first, 'status'))
        cluster.wire(first).query('DROP TABLE ks.t')
        cluster.wire(first).query('CREATE TABLE ks.later (k int PRIMARY KEY)')
        nodetool(node, 'enablegossip')
        eventually(lambda: epoch(node) == epoch(first))
        assert 'dropped-' not in nodetool(node, 'listsnapshots')
        cluster.kill(node)
    return cluster, node


@pytest.mark.slow
def test_the_next_start_takes_the_snapshot(make_cluster, tmp_path):
    cluster, node = interrupted(make_cluster, tmp_path)
    cluster.start(node)
    restore(node)
    assert keys(cluster, node, 't') == list(range(ROWS))


@pytest.mark.slow
def test_each_missed_drop_has_a_snapshot_name_of_its_own(make_cluster):
    """Otherwise restoring or clearing one by its name would take the others with it."""
    cluster = make_cluster({'dc1': 3})
    first, _, node = cluster.nodes
    c = cluster.wire(first)
    keyspaces = 'one', 'two', 'three'
    for ks in keyspaces:
        c.query(f"CREATE KEYSPACE {ks} WITH replication = "
                "{'class': 'SimpleStrategy', 'replication_factor': 3}")
        c.query(f'CREATE TABLE {ks}.t (k int PRIMARY KEY)')
        c.query(f'INSERT INTO {ks}.t (k) VALUES (1)', cl='ALL')
    cluster.stop(node)
    for ks in keyspaces:
        c.query(f'DROP TABLE {ks}.t')
    cluster.start(node)

    def tags():
        return re.findall(r'^dropped-\S+', nodetool(node, 'listsnapshots'), re.M)

    eventually(lambda: len(tags()) == len(keyspaces))
    assert len(set(tags())) == len(keyspaces)


@pytest.mark.long  # it builds an earlier release
def test_a_node_that_waits_to_finish_its_upgrade(make_cluster, tmp_path_factory):
    """Two of five voters are no majority, but one of them tells the other of the DROP."""
    cluster = make_cluster({'dc1': 5}, program=program_of('0.2.2', tmp_path_factory))
    first, *_, node = cluster.nodes
    create(cluster, node)
    insert(cluster, node, 't')
    cluster.kill(node)
    cluster.wire(first).query('DROP TABLE ks.t')
    cluster.stop(*cluster.nodes[:-1])
    cluster.use(helenus.binary())
    processes = [cluster.launch(first), cluster.launch(node)]
    try:
        for each in first, node:
            eventually(lambda n=each: 'waits to finish its upgrade' in cluster.log_text(n))
        eventually(lambda: epoch(node) == epoch(first))
    finally:
        for process in processes:
            terminate(process)
    cluster.start()
    for each in cluster.nodes:
        restore(each)
    assert keys(cluster, node, 't') == list(range(ROWS))


@pytest.mark.long
def test_the_previous_release_takes_the_snapshot_after_a_rollback(make_cluster, tmp_path,
                                                                  earlier):  # noqa: F811
    cluster, node = interrupted(make_cluster, tmp_path, founder=earlier)
    cluster.use(earlier)
    cluster.start(node)
    cluster.sees(node, 'ks.later')
    insert(cluster, node, 'later')
    cluster.kill(node)
    cluster.use(helenus.binary())
    cluster.start(node)
    assert keys(cluster, node, 'later') == list(range(ROWS))
    for each in cluster.nodes:
        restore(each)
    assert keys(cluster, node, 't') == list(range(ROWS))


@pytest.mark.long
def test_the_next_release_takes_the_snapshot_after_an_upgrade(make_cluster, tmp_path,
                                                              earlier):  # noqa: F811
    cluster, node = interrupted(make_cluster, tmp_path, founder=earlier, program=earlier)
    cluster.use(helenus.binary())
    cluster.start(node)
    for each in cluster.nodes:
        restore(each, '--local')  # the other nodes still run the earlier release
    assert keys(cluster, node, 't') == list(range(ROWS))


@pytest.mark.long
def test_a_rollback_waits_for_an_overdue_snapshot(make_cluster, earlier):  # noqa: F811
    """The previous release would delete the rows, so it must not start."""
    cluster = make_cluster({'dc1': 1}, 'hold_new_formats=true', program=earlier)
    node, = cluster.nodes
    cluster.stop()
    cluster.use(helenus.binary())
    cluster.start()
    create(cluster, node)
    insert(cluster, node, 't')
    obstacle = cluster.directory / node / 'data/snapshots'
    obstacle.write_text('not a directory')
    cluster.wire(node).query('DROP TABLE ks.t')
    cluster.stop()
    obstacle.unlink()
    cluster.use(earlier)
    assert cluster.launch(node).wait(60) != 0
    assert 'written by a newer version' in cluster.log_text(node)
    cluster.use(helenus.binary())
    cluster.start()
    cluster.stop()
    cluster.use(earlier)
    cluster.start()
    restore(node)
    assert keys(cluster, node, 't') == list(range(ROWS))


@pytest.mark.long
def test_an_earlier_rollback_loses_no_later_writes(make_cluster, tmp_path, tmp_path_factory):
    """Release 0.2.3 gives its shards the newer schema, so they must not get the older."""
    older = program_of('0.2.3', tmp_path_factory)
    cluster, node = interrupted(make_cluster, tmp_path, founder=older,
                                program=program_of('0.2.4', tmp_path_factory))
    cluster.use(older)
    cluster.start(node)
    cluster.sees(node, 'ks.later')
    insert(cluster, node, 'later')
    cluster.kill()
    cluster.use(helenus.binary())
    cluster.start()
    assert keys(cluster, node, 'later') == list(range(ROWS))
