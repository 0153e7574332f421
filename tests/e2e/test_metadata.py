"""The metadata log when its voters are lost: nothing changes until an operator recovers it, and who
comes back follows. And a node whose directory was put back from an older copy: the others
remember."""

import shutil
import subprocess
import time

import pytest
from cassandra import InvalidRequest, Unavailable

from clusters import eventually, statement
from test_nodetool import nodetool, program

pytestmark = pytest.mark.timeout(300)


def has_table(cluster, node, table):
    c = cluster.wire(node)
    try:
        return bool(c.query(f"SELECT table_name FROM system_schema.tables WHERE keyspace_name = "
                            f"'ks' AND table_name = '{table}'").rows)
    finally:
        c.close()


@pytest.mark.slow
def test_recover(make_cluster):
    cluster = make_cluster({'dc1': 5})
    *dead, survivor, other = cluster.nodes
    session = cluster.session(survivor)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.before (k int PRIMARY KEY)')
    cluster.agree()
    assert 'Generation: 0\n' in nodetool(survivor, 'metadata')
    assert 'there is nothing to recover' in nodetool(survivor, 'metadata', 'recover', status=1)

    cluster.kill(*dead)
    cluster.sees(survivor, 'ks.before')
    with pytest.raises(Unavailable):
        session.execute('CREATE TABLE ks.lost (k int PRIMARY KEY)')

    assert '3 of the 5 metadata voters are down' in health(survivor)
    told = nodetool(survivor, 'metadata', 'recover')
    assert 'generation 1 of the metadata log begins with 2 of 5 members, 1 of them voters' in told
    assert f'Generation: 1, begun by {survivor}' in told
    assert 'voters' not in health(survivor)
    for node, table in ((survivor, 'after'), (other, 'after2')):
        cluster.session(node).execute(f'CREATE TABLE ks.{table} (k int PRIMARY KEY)')
        assert has_table(cluster, survivor, table) and has_table(cluster, other, table)
    assert 'following generation 1 of the metadata log' in cluster.log_text(other)

    # Back from the dead: it follows, whatever majority it once belonged to.
    cluster.start(*dead)
    cluster.agree()
    for node in dead:
        assert has_table(cluster, node, 'after2') and not has_table(cluster, node, 'lost')
        assert 'following generation 1 of the metadata log' in cluster.log_text(node)
    cluster.session(dead[0]).execute('CREATE TABLE ks.all (k int PRIMARY KEY)')
    eventually(lambda: 'Behind: none' in nodetool(dead[1], 'metadata'), what='all at one epoch')
    with pytest.raises(InvalidRequest):
        cluster.session(dead[0]).execute('SELECT * FROM ks.lost')


def restart_fails(cluster, node):
    with pytest.raises(RuntimeError):
        cluster.start(node)
    cluster.expected_dead.add(node)
    return cluster.log_text(node)


def put_back(cluster, copies, options=''):
    """A node whose directory lacks its last writes, and has rows that were deleted since."""
    *others, node = cluster.nodes
    session = cluster.session(others[0])
    cluster.keyspace(session, 'ks')
    session.execute(f'CREATE TABLE ks.t (p int, k int, PRIMARY KEY (p, k)) {options}')
    for k in range(50):
        session.execute(statement(f'INSERT INTO ks.t (p, k) VALUES ({k % 10}, {k})', 'ALL'))
    cluster.stop(node)
    shutil.copytree(cluster.directory / node, copies)
    cluster.start(node)
    for k in range(25):
        session.execute(statement(f'DELETE FROM ks.t WHERE p = {k % 10} AND k = {k}', 'ALL'))
    session.execute(statement('INSERT INTO ks.t (p, k) VALUES (1, 100)', 'ALL'))
    deleted = time.time()
    eventually(lambda: time.time() > deleted + 2)  # a deletion of this very second is not forgotten
    for other in others:
        nodetool(other, 'flush')
        nodetool(other, 'garbagecollect', 'ks', 't')
    cluster.kill(node)
    shutil.rmtree(cluster.directory / node)
    shutil.copytree(copies, cluster.directory / node)
    return node


def set_option(cluster, node, line):
    with (cluster.directory / node / 'helenus.yaml').open('a') as f:
        f.write(line + '\n')


def health(node):
    return subprocess.run([program(), '-h', node, 'health'], capture_output=True, text=True,
                          timeout=60).stdout


def rows(node, cluster, level):
    session = cluster.session(node)
    try:
        return {r.k for r in session.execute(statement('SELECT k FROM ks.t', level))}
    finally:
        session.cluster.shutdown()


def test_rolled_back(make_cluster, tmp_path):
    """Others know it: it ends, and does not start again before somebody has decided."""
    cluster = make_cluster({'dc1': 3})
    node = put_back(cluster, tmp_path / 'copy')
    assert 'this node was rolled back: its data directory was restored' in restart_fails(cluster, node)
    assert 'Set rolled_back_start: rebuild' in restart_fails(cluster, node)
    set_option(cluster, node, 'rolled_back_start: allow')
    cluster.start(node)
    assert 'was rolled back and continues with its old data' in cluster.log_text(node)
    assert 'rolled_back' in nodetool(node, 'health', status=1)
    assert rows(node, cluster, 'ALL') == {*range(25, 50), 100}
    cluster.stop(node)
    cluster.start(node)  # it is not held for rolled back again


@pytest.mark.slow
def test_rolled_back_and_rebuilt(make_cluster, tmp_path):
    """Its rows go before they meet those of others, who have forgotten what was deleted: it does
    not come back."""
    cluster = make_cluster({'dc1': 3})
    node = put_back(cluster, tmp_path / 'copy',
                    "WITH gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'immediate'}")
    set_option(cluster, node, 'rolled_back_start: rebuild')
    restart_fails(cluster, node)
    cluster.start(node)
    assert 'its rows were dropped' in cluster.log_text(node)
    eventually(lambda: rows(node, cluster, 'ALL') == {*range(25, 50), 100}, 60,
               'the node has rows again')
    eventually(lambda: 'rebuilding' not in health(node), 60, 'the end of the rebuilding')
