"""Limits of requests per second, of a node, a role and a partition; a role's connections and
shares."""

import itertools
import time

import access_cells
import clusters
import pytest
from cassandra import InvalidRequest, ReadFailure, Unauthorized
from cassandra.cluster import NoHostAvailable
from cassandra.protocol import ConfigurationException

PASSWORDS = ('--authenticator', 'PasswordAuthenticator')


def seconds_of(session, count):
    begin = time.monotonic()
    for f in [session.execute_async('SELECT key FROM system.local') for _ in range(count)]:
        f.result()
    return time.monotonic() - begin


def test_a_node(make_node):
    node = make_node('--native-transport-rate-limiting-enabled', 'true',
                     '--native-transport-max-requests-per-second', '200').start()
    s = access_cells.connect(node.host, node.port, None, None)
    # What may come ahead is a tenth of a second's.
    assert seconds_of(s, 320) > 1.4
    s.cluster.shutdown()


def test_a_role(make_node):
    node = make_node(*PASSWORDS).start()
    root = access_cells.connect(node.host, node.port, 'cassandra', 'cassandra')
    root.execute("CREATE ROLE bob WITH LOGIN = true AND PASSWORD = 'bob' "
                 "AND OPTIONS = {'max_requests_per_second': '100', 'max_connections': '2'}")
    root.execute('GRANT SELECT ON ALL KEYSPACES TO bob')
    bob = access_cells.connect(node.host, node.port, 'bob', 'bob')
    assert seconds_of(bob, 160) > 1.4
    # A change counts for who is there already.
    root.execute("ALTER ROLE bob WITH OPTIONS = {'max_connections': '2'}")
    clusters.eventually(lambda: seconds_of(bob, 160) < 1.4, 60, 'requests without a limit')
    with pytest.raises(NoHostAvailable, match='has reached its limit of'):
        access_cells.connect(node.host, node.port, 'bob', 'bob')
    bob.cluster.shutdown()
    deadline = time.monotonic() + 20
    while True:  # what they had is free again
        try:
            access_cells.connect(node.host, node.port, 'bob', 'bob').cluster.shutdown()
            break
        except NoHostAvailable:
            assert time.monotonic() < deadline
            time.sleep(0.1)
    root.cluster.shutdown()


def test_large_answers(make_node):
    node = make_node('--read-thresholds-enabled', 'true', '--coordinator-read-size-warn-threshold',
                     '1KiB', '--coordinator-read-size-fail-threshold', '4KiB').start()
    s = access_cells.connect(node.host, node.port, None, None)
    s.execute("CREATE KEYSPACE g WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 1}")
    s.execute('CREATE TABLE g.t (k int PRIMARY KEY, v text)')
    for k, n in enumerate((10, 2000, 5000)):
        s.execute('INSERT INTO g.t (k, v) VALUES (%s, %s)', (k, 'x' * n))
    assert not s.execute('SELECT * FROM g.t WHERE k = 0').response_future.warnings
    assert s.execute('SELECT * FROM g.t WHERE k = 1').response_future.warnings == [
        'Read on table g.t has exceeded the size warning threshold of 1,024 bytes with token: '
        '-4069959284402364209']
    with pytest.raises(ReadFailure, match='exceeded the size failure threshold of 4,096 bytes'):
        s.execute('SELECT * FROM g.t WHERE k = 2')
    s.cluster.shutdown()


def test_shares(make_node):
    """The simulator's --shares measures their effect."""
    node = make_node(*PASSWORDS).start()
    root = access_cells.connect(node.host, node.port, 'cassandra', 'cassandra')
    root.execute("CREATE ROLE bob WITH LOGIN = true AND PASSWORD = 'bob'")
    for wrong in ('0', '10001', '-1', 'many', ''):
        with pytest.raises(InvalidRequest, match='shares must be a number from 1 to 10000'):
            root.execute(f"ALTER ROLE bob WITH OPTIONS = {{'shares': '{wrong}'}}")
    root.execute("ALTER ROLE bob WITH OPTIONS = {'shares': '100', 'max_connections': '9'}")
    root.execute(
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
    )
    root.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    root.execute('INSERT INTO ks.t (k) VALUES (1)')
    root.execute('GRANT SELECT ON ks.t TO bob')
    root.cluster.shutdown()
    node.kill()
    node.start()
    bob = access_cells.connect(node.host, node.port, 'bob', 'bob')
    assert bob.execute('LIST ROLES OF bob').one().options == {
        'max_connections': '9',
        'shares': '100',
    }
    assert bob.execute('SELECT count(*) FROM ks.t').one()[0] == 1
    with pytest.raises(Unauthorized):
        bob.execute("ALTER ROLE bob WITH OPTIONS = {'shares': '10000'}")
    bob.cluster.shutdown()


@pytest.mark.slow
def test_a_hot_partition(make_node):
    node = make_node().start()
    s = access_cells.connect(node.host, node.port, None, None)
    s.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 1}")
    s.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH per_partition_rate_limit = "
              "{'max_reads_per_second': 3, 'max_writes_per_second': 2}")

    def refusal(query):
        """No more than the limit is admitted for each second that it has touched."""
        began = time.monotonic()
        for admitted in itertools.count():
            assert admitted <= 3 * (time.monotonic() - began + 2), query
            try:
                s.execute(query)
            except ConfigurationException as e:
                return e.message

    said = 'A partition of table ks.t has reached its per_partition_rate_limit: '
    for query in ('INSERT INTO ks.t (k) VALUES (1)',
                  'UPDATE ks.t SET v = 1 WHERE k = 2 IF v = 0',
                  'BEGIN BATCH DELETE v FROM ks.t WHERE k = 3; APPLY BATCH'):
        assert refusal(query) == said + 'max_writes_per_second is 2'
    for query in ('SELECT * FROM ks.t WHERE k = 1', 'SELECT * FROM ks.t WHERE k IN (4, 5)'):
        assert refusal(query) == said + 'max_reads_per_second is 3'
    for k in range(100, 200):
        s.execute(f'INSERT INTO ks.t (k) VALUES ({k})')
        s.execute(f'SELECT * FROM ks.t WHERE k = {k}')
        s.execute('SELECT count(*) FROM ks.t')

    s.execute("ALTER TABLE ks.t WITH per_partition_rate_limit = {'max_writes_per_second': '2'}")
    assert ("per_partition_rate_limit = {'max_writes_per_second': '2'}"
            in s.execute('DESCRIBE TABLE ks.t').one().create_statement)
    for _ in range(50):
        s.execute('SELECT * FROM ks.t WHERE k = 1')
    refusal('INSERT INTO ks.t (k) VALUES (1)')
    s.execute('ALTER TABLE ks.t WITH per_partition_rate_limit = {}')
    assert 'rate_limit' not in s.execute('DESCRIBE TABLE ks.t').one().create_statement
    for _ in range(50):
        s.execute('INSERT INTO ks.t (k) VALUES (1)')
    for wrong in ("'max_reads_per_second': 0", "'max_reads_per_second': 'x'", "'max_reads': 1"):
        with pytest.raises(ConfigurationException, match='per_partition_rate_limit sub-option'):
            s.execute(f'ALTER TABLE ks.t WITH per_partition_rate_limit = {{{wrong}}}')
    s.cluster.shutdown()
