"""Paxos in fewer round trips: offers between datacenters, and SERIAL reads that take their row from
the voters' first answers."""

import concurrent.futures
import struct

import clusters
import pytest
from test_admin import metrics, total
from test_nodetool import nodetool


def counted(cluster, name):
    return sum(total(metrics(node, 7199), name) for node in cluster.nodes)


def offers_decided(cluster):
    return counted(cluster, "helenus_paxos_offers_total") - counted(
        cluster, "helenus_paxos_offers_failed_total"
    )


def numbers(answer):
    return [
        [value and struct.unpack(">i", value)[0] for value in row]
        for row in answer.rows
    ]


def start(make_cluster, datacenters, *settings):
    cluster = make_cluster(datacenters, *settings)
    cluster.keyspace(cluster.session(cluster.nodes[0]), "ks", **datacenters)
    c = cluster.wire(cluster.nodes[0])
    c.query(
        "CREATE TABLE ks.t (k int, c int, s int STATIC, v int, b blob, m map<int, int>,"
        " PRIMARY KEY (k, c))"
    )
    c.query("INSERT INTO ks.t (k, c, v) VALUES (0, 0, 0) IF NOT EXISTS", cl="ALL")
    return cluster, c


@pytest.mark.slow
def test_updates_and_transactions_are_offered(make_cluster):
    cluster, c = start(make_cluster, {"a": 1, "b": 1, "c": 1})
    c.query(
        "CREATE TABLE ks.x (k int PRIMARY KEY, v int) WITH transactional_mode = 'full'"
    )
    keys = iter(range(1, 100_000))

    def is_offered(statement):
        before, k = offers_decided(cluster), next(keys)
        c.query(statement.format(k=k), cl="ALL")
        return offers_decided(cluster) > before and k

    insert = "INSERT INTO ks.t (k, c, v) VALUES ({k}, 0, 7) IF NOT EXISTS"
    k = clusters.eventually(lambda: is_offered(insert))
    both = (
        "BEGIN TRANSACTION UPDATE ks.x SET v = 7 WHERE k = {k};"
        " UPDATE ks.x SET v = 7 WHERE k = -{k}; COMMIT TRANSACTION"
    )
    x = clusters.eventually(lambda: is_offered(both))
    cluster.kill(cluster.nodes[0])
    other = cluster.wire(cluster.nodes[1])
    for text in (f"ks.t WHERE k = {k}", f"ks.x WHERE k = {x}", f"ks.x WHERE k = -{x}"):
        assert numbers(other.query(f"SELECT v FROM {text}", cl="SERIAL")) == [[7]]


def test_a_serial_read_of_a_row_asks_no_replica_again(make_cluster):
    cluster, c = start(make_cluster, {"dc1": 3}, "tombstone_warn_threshold=50")
    for statement in (
        "INSERT INTO ks.t (k, c, s, v) VALUES (1, 1, 5, 6)",
        "INSERT INTO ks.t (k, c, v) VALUES (1, 2, 6)",
        "DELETE FROM ks.t WHERE k = 1 AND c >= 2",
        "INSERT INTO ks.t (k, c, v) VALUES (2, 1, 6) USING TTL 1000",
        "INSERT INTO ks.t (k, c, v) VALUES (3, 1, null)",
        f"INSERT INTO ks.t (k, c, v, b) VALUES (4, 1, 6, 0x{'ab' * 100_000})",
        f"DELETE {', '.join(f'm[{i}]' for i in range(100))} FROM ks.t WHERE k = 5 AND c = 1",
    ):
        c.query(statement, cl="ALL")

    session = cluster.session(cluster.nodes[0])

    def asks_replicas(text, rows):
        result = session.execute(clusters.statement(text, "SERIAL"), trace=True)
        assert [list(row) for row in result] == rows
        events = result.get_query_trace(30).events
        return any("READ_REQ" in event.description for event in events)

    def check(text, rows):
        assert numbers(c.query(text, cl="SERIAL")) == rows
        clusters.eventually(lambda: not asks_replicas(text, rows), what=text)

    assert asks_replicas("SELECT v FROM ks.t WHERE k = 1", [[6]])
    check("SELECT s, v FROM ks.t WHERE k = 1 AND c = 1", [[5, 6]])
    check("SELECT v FROM ks.t WHERE k = 1 AND c = 1 AND v = 5 ALLOW FILTERING", [])
    check("SELECT v FROM ks.t WHERE k = 1 AND c = 2", [])
    check("SELECT v FROM ks.t WHERE k = 2 AND c = 1", [[6]])
    check("SELECT v FROM ks.t WHERE k = 3 AND c = 1", [[None]])
    check("SELECT v FROM ks.t WHERE k = 4 AND c = 1", [[6]])
    check("SELECT v FROM ks.t WHERE k = 9 AND c = 1", [])

    dead = c.query("SELECT m FROM ks.t WHERE k = 5 AND c = 1", cl="SERIAL")
    assert dead.rows == [] and "tombstone" in dead.warnings[0]
    large = c.query("SELECT b FROM ks.t WHERE k = 4 AND c = 1", cl="SERIAL")
    assert large.rows == [[b"\xab" * 100_000]]


@pytest.mark.slow
def test_rows_of_voters_count_for_toppartitions(make_cluster):
    cluster, c = start(make_cluster, {"dc1": 3})

    def is_sampled():
        with concurrent.futures.ThreadPoolExecutor() as pool:
            said = pool.submit(nodetool, cluster.nodes[1], "toppartitions", "ks", "t", "200")
            while not said.done():
                c.query("SELECT v FROM ks.t WHERE k = 4711 AND c = 1", cl="SERIAL")
        return "4711" in said.result()

    clusters.eventually(is_sampled)


def test_a_serial_read_repairs_replicas_that_differ(make_cluster):
    cluster, c = start(
        make_cluster,
        {"dc1": 2},
        "hinted_handoff_enabled=false",
        "auto_repair.enabled=false",
    )
    for k, (writer, absent) in enumerate((cluster.nodes, cluster.nodes[::-1]), 1):
        cluster.kill(absent)
        cluster.wire(writer).query(
            f"INSERT INTO ks.t (k, c, v) VALUES ({k}, 1, 6)", cl="ONE"
        )
        cluster.start(absent)
    read = "SELECT v FROM ks.t WHERE k = {} AND c = 1"
    c = cluster.wire(cluster.nodes[0])
    for k in 1, 2:
        answer = clusters.eventually(lambda k=k: c.query(read.format(k), cl="SERIAL"))
        assert numbers(answer) == [[6]]
    assert counted(cluster, "helenus_read_repairs_total") == 2
