"""Reads that meet many tombstones warn and fail; a node that was away for too long does not start
by itself; garbagecollect."""

import json
import time
import urllib.error
import urllib.request

import pytest

import cqlwire
from clusters import eventually
from test_snapshots import nodetool

READ_FAILURE = 0x1300
KEYSPACE = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': %d}"


def fill(c, options=''):
    c.query(KEYSPACE % 1)
    c.query('CREATE TABLE k.t (p int, c int, v int, PRIMARY KEY (p, c)) ' + options)
    for i in range(60):
        c.query(f'INSERT INTO k.t (p, c, v) VALUES (1, {i}, {i})')
    for i in range(50):
        c.query(f'DELETE FROM k.t WHERE p = 1 AND c = {i}')


def test_a_walk_gets_over_a_large_partition(make_node):
    """Another gc_grace_seconds needs another hash tree, whose leaves may take more than a step."""
    node = make_node('--shards', '1')
    c = node.start().connect()
    fill(c)
    for start in range(100, 5100, 250):
        c.query('BEGIN UNLOGGED BATCH ' + ' '.join(
            f'INSERT INTO k.t (p, c) VALUES (1, {i});' for i in range(start, start + 250))
            + ' APPLY BATCH')
    nodetool(node, 'flush')
    c.query('ALTER TABLE k.t WITH gc_grace_seconds = 100')
    nodetool(node, 'garbagecollect')
    rows = c.query('SELECT c FROM k.t WHERE p = 1').rows
    assert [int.from_bytes(row[0]) for row in rows] == [*range(50, 60), *range(100, 5100)]
    # The 50 deletions are within their grace period: they still hide an older write.
    c.query('INSERT INTO k.t (p, c) VALUES (1, 0) USING TIMESTAMP 1')
    assert c.query('SELECT c FROM k.t WHERE p = 1 AND c < 50').rows == []


def test_thresholds(make_node):
    node = make_node('--tombstone-warn-threshold', '20', '--tombstone-failure-threshold', '40')
    node.start()
    c = node.connect()
    fill(c)
    few = c.query('SELECT * FROM k.t WHERE p = 1 AND c >= 45')
    assert len(few.rows) == 10 and not few.warnings
    some = c.query('SELECT * FROM k.t WHERE p = 1 AND c >= 20')
    assert len(some.rows) == 10
    warning = ('Read 10 live rows and 30 tombstone cells for query SELECT %s ALLOW FILTERING%s '
               '(see tombstone_warn_threshold)')
    token = '; token -4069959284402364209'
    assert some.warnings == [warning % ('* FROM k.t WHERE p = 1 AND c >= 20', token)]
    assert c.query('SELECT v FROM k.t WHERE p IN (0, 1, 2) AND c >= 20 LIMIT 50').warnings == [
        warning % ('v FROM k.t WHERE p = 1 AND c >= 20 LIMIT 50', token)]
    assert c.query('SELECT * FROM k.t WHERE c >= 20 ALLOW FILTERING', page_size=99).warnings == [
        warning % ('* FROM k.t WHERE c >= 20 LIMIT 99', '')]
    for text in ('SELECT * FROM k.t WHERE p = 1', 'SELECT * FROM k.t', 'SELECT count(*) FROM k.t'):
        with pytest.raises(cqlwire.CqlError) as e:
            c.query(text)
        assert e.value.code == READ_FAILURE
        assert '1 failures: READ_TOO_MANY_TOMBSTONES from /127.0.0.1' in e.value.message
    assert len(c.query('SELECT * FROM k.t WHERE p = 1 AND c >= 45').rows) == 10


def test_rows_count_as_in_cassandra(make_cluster):
    """With Cassandra 5.0.9's numbers. A read of one replica and a read of two count separately."""
    cluster = make_cluster({'dc1': 2}, 'tombstone_warn_threshold=1')
    c = cluster.wire(cluster.nodes[0])
    c.query(KEYSPACE % 2)
    c.query('CREATE TABLE k.t (p int, c int, a int, b int, PRIMARY KEY (p, c))')
    deleted = 'DELETE FROM k.t USING TIMESTAMP 1 WHERE p = {} AND c = {}'
    expired = 'INSERT INTO k.t (p, c) VALUES ({}, {}) USING TTL 1'
    update = 'UPDATE k.t SET a = %s WHERE p = {} AND c = {}'
    cases = [(1, expired), (1, deleted), (1, deleted, expired), (1, deleted, update % 'null'),
             (0, deleted, update % 1), (0, expired, update % 1),
             (2, 'INSERT INTO k.t (p, c, a, b) VALUES ({}, {}, 1, 1) USING TTL 1')]
    c.batch([(text.format(p, row), []) for p, (_, *texts) in enumerate(cases)
             for text in texts for row in range(3)], cl='ALL')
    eventually(lambda: c.query('SELECT c FROM k.t WHERE p = 0').rows == [])
    for p, (count, *_) in enumerate(cases):
        for level in 'ONE', 'ALL':
            warnings = c.query(f'SELECT * FROM k.t WHERE p = {p}', cl=level).warnings
            assert f' {3 * count} tombstone cells' in warnings[0] if count else not warnings


@pytest.mark.slow
def test_the_limit_holds_when_replicas_take_turns(make_cluster):
    """The read takes several chunks, and constant speculation makes any replica answer first."""
    cluster = make_cluster({'dc1': 3}, 'read_request_timeout=60s', 'write_request_timeout=60s',
                           'tombstone_failure_threshold=100000')
    c = cluster.wire(cluster.nodes[0])
    c.query(KEYSPACE % 3)
    c.query("CREATE TABLE k.t (p int, c int, PRIMARY KEY (p, c)) WITH speculative_retry = 'ALWAYS'")
    for start in range(0, 102_000, 2000):
        c.query(f'DELETE FROM k.t WHERE p = 1 AND c IN {tuple(range(start, start + 2000))}', cl='ALL')
    for node in cluster.nodes * 3:
        for level, where in ('ONE', 'WHERE p = 1'), ('QUORUM', 'WHERE p = 1'), ('ONE', ''):
            with pytest.raises(cqlwire.CqlError, match='READ_TOO_MANY_TOMBSTONES'):
                cluster.wire(node).query(f'SELECT * FROM k.t {where}', cl=level)


def test_replicas_name_the_partition(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'tombstone_warn_threshold=20')
    c = cluster.wire(cluster.nodes[0])
    c.query(KEYSPACE % 2)
    c.query('CREATE TABLE k.t (p int, c int, PRIMARY KEY (p, c))')
    c.batch([(f'DELETE FROM k.t WHERE p = 1 AND c = {i}', []) for i in range(30)], cl='ALL')
    [warning] = c.query('SELECT * FROM k.t WHERE p IN (0, 1, 2)', cl='ALL').warnings
    assert 'FROM k.t WHERE p = 1 ALLOW FILTERING; token -4069959284402364209 ' in warning


def test_garbagecollect(make_node):
    """What expired goes when it is asked for; what a repair has to confirm first stays."""
    node = make_node()
    node.start()
    c = node.connect()
    fill(c, 'WITH gc_grace_seconds = 0')
    c.query(KEYSPACE.replace(' k ', ' r ') % 3)
    token = (node.directory / 'admin.token').read_text().strip()

    def collect(**arguments):
        request = urllib.request.Request(
            f'http://127.0.0.1:{node.admin_port}/api/v1/garbagecollect',
                                         json.dumps(arguments).encode(),
                                         {'Authorization': f'Bearer {token}',
                                          'Content-Type': 'application/json'})
        return json.load(urllib.request.urlopen(request))

    time.sleep(2)  # a deletion of this very second is not behind any horizon
    began = time.monotonic()
    assert collect(keyspace='k', tables=['t']) == {
        'tombstones': [{'name': 'k.t', 'purged': 50, 'kept': {}}]}
    assert time.monotonic() - began < 20
    with pytest.raises(urllib.error.HTTPError) as e:
        collect(keyspace='nosuch')
    assert e.value.code == 404
    assert len(c.query('SELECT * FROM k.t WHERE p = 1').rows) == 10


@pytest.mark.slow
def test_garbagecollect_takes_what_expired_since_the_last_flush(make_node):
    node = make_node('--shards', '1')
    c = node.start().connect()
    c.query(KEYSPACE % 1)
    c.query('CREATE TABLE k.t (p int PRIMARY KEY) WITH gc_grace_seconds = 0')
    c.query('CREATE TABLE k.u (p int PRIMARY KEY)')
    c.query('INSERT INTO k.t (p) VALUES (1) USING TTL 1')
    expired = time.time() + 2  # and its second is over
    nodetool(node, 'flush')
    c.query('INSERT INTO k.u (p) VALUES (1)')
    time.sleep(max(0, expired - time.time()))
    nodetool(node, 'garbagecollect')
    assert 'Space used (live): 0\n' in nodetool(node, 'tablestats', 'k.t')


def test_stale_start(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    c.query(KEYSPACE % 3)
    c.query("CREATE TABLE k.t (k int PRIMARY KEY) WITH gc_grace_seconds = 3600 AND tombstone_gc = "
            "{'mode': 'timeout'}")
    node.terminate()
    alive = node.directory / 'alive'
    assert abs(int(alive.read_text().split()[0]) - time.time()) < 120
    node.start()
    node.terminate()
    alive.write_text(f'{int(time.time()) - 3700:019d}\n')
    with pytest.raises(RuntimeError) as e:
        node.start()
    assert 'k.t' in str(e.value) and 'allow_stale_start' in str(e.value)
    assert int(alive.read_text().split()[0]) < time.time() - 3000  # it was not alive
    node.options += ['--allow-stale-start', 'true']
    node.start()
    assert len(node.connect().query('SELECT * FROM system.local').rows) == 1
    assert 'may reappear' in node.log_text()
