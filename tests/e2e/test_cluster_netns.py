"""Real partitions: each node in a network namespace of its own (machines.py), so that links are cut
as cables are: packets vanish, nothing is refused."""

import contextlib
import time

import pytest

import clusters
import consistency_table as table

pytestmark = pytest.mark.timeout(300)


def outcome(session, text, level):
    return table.observe(lambda: session.execute(clusters.statement(text, level)))


def prepare(m, factors):
    sessions = [m.session(i) for i in range(len(m.addresses))]
    text = ', '.join(f"'{dc}': {n}" for dc, n in factors.items())
    sessions[0].execute(f"CREATE KEYSPACE ks WITH replication = "
                        f"{{'class': 'NetworkTopologyStrategy', {text}}}")
    sessions[0].execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH read_repair = 'NONE'")
    for s in sessions:
        clusters.eventually(lambda s=s: outcome(s, 'INSERT INTO ks.t (k, v) VALUES (0, 0)', 'ALL')
                            == table.OK, 30, 'all serving')
    return sessions


@pytest.mark.slow
def test_minority_is_cut_off(make_machines):
    """Two of three go on, the third is refused quorums, and gets what it missed after the cut is
    healed."""
    m = make_machines({'dc1': 3}, '--read-request-timeout', '1s', '--write-request-timeout', '1s')
    sessions = prepare(m, {'dc1': 3})
    m.cut(0, 2)
    m.cut(1, 2)
    begun = time.monotonic()
    # Before the silence is noticed a quorum of the minority times out; afterwards it is refused. It
    # never succeeds.
    while True:
        seen = outcome(sessions[2], 'INSERT INTO ks.t (k, v) VALUES (1, 666)', 'QUORUM')
        assert seen != table.OK
        if seen == table.unavailable((2, 1)):
            break
        assert time.monotonic() - begun < 15, seen
    print(f'a cut is noticed after {time.monotonic() - begun:.1f} s')
    for k in range(100, 150):
        assert outcome(sessions[0], f'INSERT INTO ks.t (k, v) VALUES ({k}, {k})',
                       'QUORUM') == table.OK
    assert outcome(sessions[2], 'SELECT v FROM ks.t WHERE k = 0', 'ONE') == table.OK
    m.heal()

    def arrived():
        return all(list(sessions[2].execute(clusters.statement(f'SELECT v FROM ks.t WHERE k = {k}',
                                                               'ONE'))) == [(k,)]
                                                               for k in range(100, 150))
    clusters.eventually(arrived, 60, 'the delivery of hints', pause_s=0.3)
    clusters.eventually(lambda: outcome(sessions[2], 'SELECT v FROM ks.t WHERE k = 0', 'ALL')
                        == table.OK, 30, 'all up again')


@pytest.mark.slow
def test_datacenters_are_cut_apart(make_machines):
    """Each goes on at LOCAL_QUORUM; EACH_QUORUM and ALL are refused; afterwards both have
    everything, the newest of each row."""
    m = make_machines({'us': 2, 'eu': 2}, '--read-request-timeout', '1s', '--write-request-timeout',
                 '1s')
    sessions = prepare(m, {'us': 2, 'eu': 2})
    for a in (0, 1):
        for b in (2, 3):
            m.cut(a, b)
    for s in (sessions[0], sessions[3]):
        clusters.eventually(lambda s=s: outcome(s, 'SELECT v FROM ks.t WHERE k = 0', 'ALL')
                            == table.unavailable((4, 2)), 20, 'noticing the cut')
    assert outcome(sessions[0], 'INSERT INTO ks.t (k, v) VALUES (1, 1)', 'LOCAL_QUORUM') == table.OK
    assert outcome(sessions[3], 'INSERT INTO ks.t (k, v) VALUES (2, 2)', 'LOCAL_QUORUM') == table.OK
    assert outcome(sessions[0], 'INSERT INTO ks.t (k, v) VALUES (3, 1) USING TIMESTAMP 1000',
                   'LOCAL_QUORUM') == table.OK
    assert outcome(sessions[3], 'INSERT INTO ks.t (k, v) VALUES (3, 2) USING TIMESTAMP 2000',
                   'LOCAL_QUORUM') == table.OK
    assert outcome(sessions[0], 'INSERT INTO ks.t (k, v) VALUES (4, 4)',
                   'EACH_QUORUM') == table.unavailable((2, 0))
    assert outcome(sessions[0], 'INSERT INTO ks.t (k, v) VALUES (4, 4)',
                   'QUORUM') == table.unavailable((3, 2))
    m.heal()

    def converged():
        return all([list(s.execute(clusters.statement(f'SELECT v FROM ks.t WHERE k = {k}', 'ONE')))
                    for k in (1, 2, 3, 4)] ==
                   [[(1,)], [(2,)], [(2,)], []] for s in sessions)
    clusters.eventually(converged, 60, 'all nodes having all', pause_s=0.3)


@pytest.mark.long
def test_one_way_cut(make_machines):
    """What one node sends to another is lost, and not the other way: no acknowledged quorum write
    is missed by a quorum read meanwhile."""
    m = make_machines({'dc1': 3}, '--read-request-timeout', '500ms', '--write-request-timeout',
                      '500ms')
    sessions = prepare(m, {'dc1': 3})
    m.cut(2, 0, both=False)
    until, value, last = time.monotonic() + 12, 0, 0
    while time.monotonic() < until:
        value += 1
        writer, reader = sessions[value % 3], sessions[(value // 3) % 3]
        if outcome(writer, f'INSERT INTO ks.t (k, v) VALUES (7, {value})', 'QUORUM') == table.OK:
            last = value
        with contextlib.suppress(Exception):
            read = [r[0]
                    for r in reader.execute(clusters.statement('SELECT v FROM ks.t WHERE k = 7',
                                                               'QUORUM'))]
            assert (read or [0])[0] >= last
    assert last > 20
    m.heal()
    clusters.eventually(lambda: outcome(sessions[2], 'SELECT v FROM ks.t WHERE k = 7', 'ALL')
                        == table.OK, 30, 'all up again')
