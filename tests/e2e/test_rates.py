"""Limits of requests per second, of a node and of a role, and of a role's connections."""

import time

import access_cells
import clusters
import pytest
from cassandra import ReadFailure
from cassandra import InvalidRequest, Unauthorized
from cassandra.cluster import NoHostAvailable

PASSWORDS = ("--authenticator", "PasswordAuthenticator")


def seconds_of(session, count):
    begin = time.monotonic()
    for f in [
        session.execute_async("SELECT key FROM system.local") for _ in range(count)
    ]:
        f.result()
    return time.monotonic() - begin


def test_a_node(make_node):
    node = make_node(
        "--native-transport-rate-limiting-enabled",
        "true",
        "--native-transport-max-requests-per-second",
        "200",
    ).start()
    s = access_cells.connect(node.host, node.port, None, None)
    # What may come ahead is a tenth of a second's.
    assert seconds_of(s, 320) > 1.4
    s.cluster.shutdown()


def test_a_role(make_node):
    node = make_node(*PASSWORDS).start()
    root = access_cells.connect(node.host, node.port, "cassandra", "cassandra")
    root.execute(
        "CREATE ROLE bob WITH LOGIN = true AND PASSWORD = 'bob' "
        "AND OPTIONS = {'max_requests_per_second': '100', 'max_connections': '2'}"
    )
    root.execute("GRANT SELECT ON ALL KEYSPACES TO bob")
    bob = access_cells.connect(node.host, node.port, "bob", "bob")
    assert seconds_of(bob, 160) > 1.4
    # A change counts for who is there already.
    root.execute("ALTER ROLE bob WITH OPTIONS = {'max_connections': '2'}")
    clusters.eventually(
        lambda: seconds_of(bob, 160) < 1.4, 60, "requests without a limit"
    )
    with pytest.raises(NoHostAvailable, match="has reached its limit of"):
        access_cells.connect(node.host, node.port, "bob", "bob")
    bob.cluster.shutdown()
    deadline = time.monotonic() + 20
    while True:  # what they had is free again
        try:
            access_cells.connect(node.host, node.port, "bob", "bob").cluster.shutdown()
            break
        except NoHostAvailable:
            assert time.monotonic() < deadline
            time.sleep(0.1)
    root.cluster.shutdown()


def test_large_answers(make_node):
    node = make_node(
        "--read-thresholds-enabled",
        "true",
        "--coordinator-read-size-warn-threshold",
        "1KiB",
        "--coordinator-read-size-fail-threshold",
        "4KiB",
    ).start()
    s = access_cells.connect(node.host, node.port, None, None)
    s.execute(
        "CREATE KEYSPACE g WITH replication = {'class': 'SimpleStrategy', "
        "'replication_factor': 1}"
    )
    s.execute("CREATE TABLE g.t (k int PRIMARY KEY, v text)")
    for k, n in enumerate((10, 2000, 5000)):
        s.execute("INSERT INTO g.t (k, v) VALUES (%s, %s)", (k, "x" * n))
    assert not s.execute("SELECT * FROM g.t WHERE k = 0").response_future.warnings
    assert s.execute("SELECT * FROM g.t WHERE k = 1").response_future.warnings == [
        "Read on table g.t has exceeded the size warning threshold of 1,024 bytes with token: "
        "-4069959284402364209"
    ]
    with pytest.raises(
        ReadFailure, match="exceeded the size failure threshold of 4,096 bytes"
    ):
        s.execute("SELECT * FROM g.t WHERE k = 2")
    s.cluster.shutdown()


def test_shares(make_node):
    """The simulator's --shares measures their effect."""
    node = make_node(*PASSWORDS).start()
    root = access_cells.connect(node.host, node.port, "cassandra", "cassandra")
    root.execute("CREATE ROLE bob WITH LOGIN = true AND PASSWORD = 'bob'")
    for wrong in ("0", "10001", "-1", "many", ""):
        with pytest.raises(
            InvalidRequest, match="shares must be a number from 1 to 10000"
        ):
            root.execute(f"ALTER ROLE bob WITH OPTIONS = {{'shares': '{wrong}'}}")
    root.execute(
        "ALTER ROLE bob WITH OPTIONS = {'shares': '100', 'max_connections': '9'}"
    )
    root.execute(
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
        "'replication_factor': 1}"
    )
    root.execute("CREATE TABLE ks.t (k int PRIMARY KEY)")
    root.execute("INSERT INTO ks.t (k) VALUES (1)")
    root.execute("GRANT SELECT ON ks.t TO bob")
    root.cluster.shutdown()
    node.kill()
    node.start()
    bob = access_cells.connect(node.host, node.port, "bob", "bob")
    assert bob.execute("LIST ROLES OF bob").one().options == {
        "max_connections": "9",
        "shares": "100",
    }
    assert bob.execute("SELECT count(*) FROM ks.t").one()[0] == 1
    with pytest.raises(Unauthorized):
        bob.execute("ALTER ROLE bob WITH OPTIONS = {'shares': '10000'}")
    bob.cluster.shutdown()
