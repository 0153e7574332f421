"""Guardrails that hold without being asked for, as in Cassandra."""

import subprocess

import pytest
from cassandra import InvalidRequest

import clusters
import helenus
from test_guardrails import nodetool, open_table


def test_a_full_disk_elsewhere(make_cluster):
    """Who coordinates refuses writes for a replica that is full, whatever he is configured to."""
    cluster = make_cluster({"dc": 2})
    full, other = cluster.nodes
    s = cluster.session(other)
    cluster.keyspace(s, "g", dc=1)
    s.execute("CREATE TABLE g.t (k int PRIMARY KEY, v int)")
    replicas = {
        k: [
            h.address
            for h in s.cluster.metadata.get_replicas("g", k.to_bytes(4, "big"))
        ]
        for k in range(40)
    }
    keys = {
        node: [k for k in replicas if replicas[k] == [node]] for node in cluster.nodes
    }
    assert all(keys.values())
    for option, *values in (
        ("data_disk_usage_max_disk_size", "1KiB"),
        ("data_disk_usage_percentage_threshold", "90", "-1"),
    ):
        done = subprocess.run(
            [
                str(helenus.binary().with_name("nodetool")),
                "-h",
                full,
                "setguardrailsconfig",
                "--",
                option,
                *values,
            ],
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, done.stdout + done.stderr
    insert = s.prepare("INSERT INTO g.t (k, v) VALUES (?, 1)")

    def refused(k):
        try:
            s.execute(insert, (k,))
        except InvalidRequest as e:
            return (
                "replica_disk_usage violated: Write request failed because disk"
                in str(e)
            )
        return False

    clusters.eventually(lambda: refused(keys[full][0]), 60, "the refusal")
    assert all(refused(k) for k in keys[full])
    assert not any(refused(k) for k in keys[other])
    with pytest.raises(InvalidRequest, match="replica_disk_usage"):
        s.execute(
            f"BEGIN BATCH INSERT INTO g.t (k, v) VALUES ({keys[other][0]}, 2); "
            f"INSERT INTO g.t (k, v) VALUES ({keys[full][0]}, 2); APPLY BATCH"
        )
    assert s.execute(f"SELECT v FROM g.t WHERE k = {keys[other][0]}").one().v == 1
    s.execute(f"SELECT * FROM g.t WHERE k = {keys[full][0]}")


def test_terms_of_indexes(make_node):
    node = make_node().start()
    s = open_table(node)
    s.execute(
        "CREATE TABLE g.s (k int PRIMARY KEY, v text, w text, f frozen<list<text>>)"
    )
    for column in ("v", "f"):
        s.execute(
            f"CREATE INDEX ON g.s ({column if column == 'v' else 'FULL(f)'}) USING 'sai'"
        )
    insert = s.prepare("INSERT INTO g.s (k, v, w, f) VALUES (?, ?, ?, ?)")

    def said(*values, how=insert):
        try:
            return s.execute(how, values).response_future.warnings
        except InvalidRequest as e:
            return str(e).partition('message="')[2]

    assert said(1, "x" * 1024, "x" * 100_000, ["x"]) is None
    assert said(1, "x" * 1025, "", []) == [
        "Guardrail sai_string_term_size violated: Value of column 'v' has size 1025, this exceeds "
        "the warning threshold of 1024."
    ]
    too_long = (
        "Guardrail sai_string_term_size violated: Value of column 'v' has size 8193, this "
        "exceeds the failure threshold of 8192."
    )
    assert said(1, "x" * 8193, "", []).startswith(too_long)
    assert said(1, "", "", ["x" * 8193]).startswith(
        "Guardrail sai_frozen_term_size violated"
    )
    once = s.prepare("UPDATE g.s SET v = ? WHERE k = 1 IF w = ''")
    assert said("x" * 8193, how=once).startswith(too_long)
    assert (
        nodetool(
            node,
            "setguardrailsconfig",
            "--",
            "sai_string_term_size_threshold",
            "null",
            "null",
        )
        == ""
    )
    assert said(1, "x" * 8193, "", []) is None
    s.cluster.shutdown()
