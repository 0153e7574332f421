"""Writes that lose to newer ones: their clients hear of it, and the table says who lost to whom."""

import time

import pytest

import admin
from clusters import eventually, statement


def warnings(session, text, *values):
    answer = session.execute_async(text, *values)
    answer.result()
    return answer.warnings or []


def late(timestamp_us):
    """A client whose clock is behind: its driver sends this as the default timestamp."""
    return lambda: timestamp_us


def test_a_client_hears_that_its_write_lost(driver, keyspace):
    now = int(time.time() * 1e6)
    fast = driver(timestamp_generator=late(now))
    slow = driver(timestamp_generator=late(now - 13000))
    for s in fast, slow:
        s.set_keyspace(keyspace)
    fast.execute("CREATE TABLE t (k int PRIMARY KEY, v text) WITH lost_writes = 'log'")
    fast.execute('CREATE TABLE quiet (k int PRIMARY KEY, v text) WITH lost_writes = \'count\'')
    assert warnings(fast, "INSERT INTO t (k, v) VALUES (1, 'new')") == []
    told, = warnings(slow, "INSERT INTO t (k, v) VALUES (1, 'old')")
    assert told == (f'This write lost: 127.0.0.1 has a value of {keyspace}.t that is 13 ms newer')
    # once a second: the others are counted
    for _ in range(3):
        assert warnings(slow, "INSERT INTO t (k, v) VALUES (1, 'older')") == []
    # what says its timestamp may mean it, and what is the same has lost nothing
    assert warnings(slow, "INSERT INTO t (k, v) VALUES (1, 'x') USING TIMESTAMP 5") == []
    assert warnings(slow, "INSERT INTO t (k, v) VALUES (1, 'new')") == []
    rows = list(fast.execute('SELECT * FROM system_views.lost_writes WHERE keyspace_name = %s',
                             [keyspace]))
    assert len(rows) == 4
    first = rows[0]
    assert (first.table_name, first.key, first.lost_value, first.won_value) == (
        't', '1', "v = 'old'", "v = 'new'")
    assert (first.won_timestamp - first.lost_timestamp, first.reason, first.node) == (
        13000, 'newer value', '127.0.0.1')
    assert 'Python' in first.driver
    time.sleep(1)  # the second is over
    fast.execute('DELETE FROM t WHERE k = 2')
    told, = warnings(slow, "INSERT INTO t (k, v) VALUES (2, 'old')")
    assert told == (f'This write lost: 127.0.0.1 has a deletion of {keyspace}.t that is 13 ms '
                    'newer, and 3 more')
    fast.execute("INSERT INTO quiet (k, v) VALUES (1, 'new')")
    time.sleep(1)
    assert warnings(slow, "INSERT INTO quiet (k, v) VALUES (1, 'old')") == []
    text = fast.execute('DESCRIBE TABLE t').one().create_statement
    assert "AND lost_writes = 'log'" in text
    with pytest.raises(Exception, match="only 'count', 'warn' and 'log' are allowed"):
        fast.execute("ALTER TABLE t WITH lost_writes = 'shout'")


@pytest.mark.slow
def test_a_loss_counts_once(make_cluster):
    """However many replicas tell of it, also one that hears of the write later."""
    cluster = make_cluster({'dc1': 3})
    first, _, third = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'k')
    session.execute("CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH lost_writes = 'log'")
    cluster.agree()
    slow = cluster.session(first, timestamp_generator=late(int(time.time() * 1e6) - 5_000_000))
    session.execute(statement('INSERT INTO k.t (k, v) VALUES (1, 1)', 'ALL'))
    slow.execute(statement('INSERT INTO k.t (k, v) VALUES (1, 2)', 'ALL'))
    cluster.kill(third)
    cluster.sees(first, 'k.t')
    slow.execute(statement('INSERT INTO k.t (k, v) VALUES (1, 3)', 'QUORUM'))
    cluster.start(third)
    back = cluster.session(third)
    marker = 'INSERT INTO k.t (k, v) VALUES (2, 1)'
    session.execute(statement(marker, 'ALL'))
    eventually(lambda: not [r for n in cluster.nodes
                            for r in admin.Admin(n, cluster.directory / n).get(
                                'listpendinghints')['hints']], what='hints delivered')
    text = 'SELECT lost_value FROM system_views.lost_writes'
    assert sorted(r.lost_value for r in session.execute(text)) == ['v = 2', 'v = 3']
    assert list(back.execute(text)) == []


def test_another_node_says_it(make_cluster):
    """The coordinator is no replica of the row: a replica's answer says what it had."""
    cluster = make_cluster({'dc1': 3})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'k', dc1=1)
    session.execute('CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH lost_writes = \'log\'')
    cluster.agree()
    slow = cluster.session(cluster.nodes[0],
                           timestamp_generator=late(int(time.time() * 1e6) - 5_000_000))
    lost = set()

    def all_of_them():
        for k in range(30):  # a replica does not notice or report every loss
            session.execute(f'INSERT INTO k.t (k, v) VALUES ({k}, 1)')
            slow.execute(f'INSERT INTO k.t (k, v) VALUES ({k}, 2)')
        lost.update(r.node for r in session.execute('SELECT node FROM system_views.lost_writes'))
        return len(lost) == 3
    eventually(all_of_them, what='losses on each node')
    assert lost == set(cluster.nodes)
    assert {r.v for r in session.execute('SELECT v FROM k.t')} == {1}
