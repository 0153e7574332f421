"""Partitions that clients may not use: system_distributed.partition_denylist."""

import re
import subprocess

import pytest
from cassandra import InvalidRequest

import clusters
import helenus

ENABLED = ("partition_denylist_enabled=true",)
TOKEN = -7509452495886106294  # of the int 5


def load(node):
    """How many partitions the node refuses then."""
    nodetool = str(helenus.binary().with_name("nodetool"))
    done = subprocess.run(
        [nodetool, "-h", node, "loadpartitiondenylist"], capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return int(re.fullmatch(r"Denylisted partitions on this node: (\d+)\n", done.stdout)[1])


def refusal(session, statement):
    try:
        session.execute(statement)
    except InvalidRequest as e:
        return str(e).partition('message="')[2].removesuffix('"')
    return None


def deny(session, key, table="t"):
    session.execute(
        "INSERT INTO system_distributed.partition_denylist (ks_name, table_name, key) VALUES "
        f"('k', '{table}', int_as_blob({key}))"
    )


@pytest.fixture(scope="module")
def cluster(make_shared_cluster):
    cluster = make_shared_cluster({"dc": 2}, *ENABLED)
    s = cluster.session(cluster.nodes[0])
    cluster.keyspace(s, "k", dc=2)
    s.execute("CREATE TABLE k.t (a int PRIMARY KEY, b int)")
    s.execute("CREATE TABLE k.other (a int PRIMARY KEY, b int)")
    return cluster


def test_what_is_refused(cluster):
    first, second = cluster.nodes
    s = cluster.session(first)
    deny(s, 5)
    deny(s, 6)
    assert refusal(s, "SELECT * FROM k.t WHERE a = 5") is None
    assert load(first) == load(second) == 2
    where = f"denylisted partition [0xDecoratedKey({TOKEN}, 00000005)] in k/t"
    for node in (first, second):
        s = cluster.session(node)
        assert refusal(s, "SELECT b FROM k.t WHERE a = 5") == f"Unable to read {where}"
        assert refusal(s, "SELECT b FROM k.t WHERE a IN (1, 5)") == f"Unable to read {where}"
        assert refusal(s, "INSERT INTO k.t (a, b) VALUES (5, 1)") == f"Unable to write to {where}"
        assert refusal(
            s, "BEGIN BATCH INSERT INTO k.t (a) VALUES (1) DELETE FROM k.t WHERE a = 5 APPLY BATCH"
        ) == f"Unable to write to {where}"
        assert refusal(
            s, "INSERT INTO k.t (a, b) VALUES (5, 1) IF NOT EXISTS"
        ) == f"Unable to CAS write to {where}"
        assert refusal(s, "SELECT * FROM k.t").startswith(
            "Attempted to read a range containing 2 denylisted keys in k/t. Range read: token range"
        )
        assert refusal(s, f"SELECT * FROM k.t WHERE token(a) = {TOKEN}").startswith(
            "Attempted to read a range containing 1 denylisted keys"
        )
        for allowed in (
            "SELECT * FROM k.t WHERE a = 1",
            "INSERT INTO k.t (a, b) VALUES (1, 1)",
            "INSERT INTO k.t (a, b) VALUES (1, 1) IF NOT EXISTS",
            f"SELECT * FROM k.t WHERE token(a) > {TOKEN} AND token(a) < {TOKEN + 1}",
            "SELECT * FROM k.other",
            "SELECT * FROM k.other WHERE a = 5",
            "SELECT * FROM system_distributed.partition_denylist",
        ):
            assert refusal(s, allowed) is None, allowed
    s.execute("TRUNCATE system_distributed.partition_denylist")
    assert load(first) == load(second) == 0
    assert refusal(s, "SELECT * FROM k.t") is None


@pytest.mark.slow
def test_a_list_that_cannot_be_read_holds_on(cluster):
    first, second = cluster.nodes
    s = cluster.session(first)
    deny(s, 7)
    assert load(first) == 1
    cluster.stop(second)
    nodetool = str(helenus.binary().with_name("nodetool"))
    done = subprocess.run(
        [nodetool, "-h", first, "loadpartitiondenylist"], capture_output=True, text=True
    )
    assert done.returncode == 1 and "QUORUM" in done.stdout + done.stderr
    assert refusal(s, "SELECT b FROM k.t WHERE a = 7").startswith("Unable to read")
    cluster.start(second)
    # A node that has just started reads the list by itself.
    s = cluster.session(second)
    clusters.eventually(lambda: refusal(s, "SELECT b FROM k.t WHERE a = 7"))


def test_bounds(make_node):
    """Of more keys than are allowed the first ones are refused, and the log says so."""
    node = make_node(
        *("--partition-denylist-enabled", "true", "--denylist-refresh", "1s"),
        *("--denylist-max-keys-per-table", "3", "--denylist-max-keys-total", "5"),
        *("--denylist-writes-enabled", "false", "--denylist-consistency-level", "ONE"),
    )
    node.start()
    s = node.connect()
    s.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    s.query("CREATE TABLE k.t (a int PRIMARY KEY)")
    for i in range(10):
        for table in ("t", "u"):
            s.query("INSERT INTO system_distributed.partition_denylist (ks_name, table_name, key) "
                    f"VALUES ('k', '{table}', int_as_blob({i}))")

    def refused():
        found = []
        for i in range(10):
            try:
                s.query(f"SELECT * FROM k.t WHERE a = {i}")
            except Exception as e:  # noqa: BLE001
                assert "denylisted partition" in str(e)
                found.append(i)
        return found
    clusters.eventually(lambda: refused() in ([0, 1, 2], [0, 1]))
    s.query("INSERT INTO k.t (a) VALUES (1)")
    assert "denylist_max_keys_per_table allows (3)" in node.log_text()
