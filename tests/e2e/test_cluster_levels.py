"""Every consistency level, read and write, with nodes down: the outcomes are those of
consistency_table.py. And nodes that are silent rather than down: then a request is sent, and
times out saying how many answered."""

import itertools
import time

import pytest

import clusters
import consistency_table as table

pytestmark = pytest.mark.timeout(600)


class Nodes:
    """What consistency_table.Run wants of a cluster."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.kill, self.start, self.session = cluster.kill, cluster.start, cluster.session


def run_table(cluster):
    run = table.Run(Nodes(cluster), cluster.datacenters)
    wrong = run.all()
    assert not wrong, f'{len(wrong)} of {run.checks} outcomes:\n' + '\n'.join(wrong)
    return run


def test_one_datacenter(make_cluster):
    run = run_table(make_cluster({'dc1': 3}))
    assert run.checks == 3 * 18 and len(run.refused) == 8


@pytest.mark.slow
def test_two_datacenters(cluster):
    run = run_table(cluster)
    # 9 sets of nodes leave coordinators in both datacenters, 3 + 3 in one only.
    assert run.checks == (9 * 2 + 6) * 18


@pytest.mark.slow
def test_keyspace_of_the_other_datacenter_only(cluster):
    """A coordinator without replicas in its own datacenter."""
    here, there = cluster.of('us-east')[0], cluster.of('eu-west')
    session = cluster.session(here)
    cluster.keyspace(session, 'remote', eu_west=3)
    session.execute('CREATE TABLE remote.t (k int PRIMARY KEY, v int)')
    for down in ((), there[2:], there[1:]):
        if down:
            cluster.kill(*[n for n in down if n not in cluster.expected_dead])
        replicas, live = {'eu-west': 3}, {'eu-west': 3 - len(down)}

        def at(level, text):
            return table.observe(lambda: session.execute(clusters.statement(text, level)))
        wanted = table.expected('read', 'ALL', replicas, live, 'us-east')
        clusters.eventually(lambda: table.agrees(at('ALL', 'SELECT v FROM remote.t WHERE k = 1'),
                                                 wanted), 60, 'knowing who lives')
        for level, operation in itertools.product(table.LEVELS, table.OPERATIONS):
            text = ('SELECT v FROM remote.t WHERE k = 1' if operation == 'read' else
                    'INSERT INTO remote.t (k, v) VALUES (1, 1)')
            rule = table.expected(operation, level, replicas, live, 'us-east')
            assert table.agrees(at(level, text), rule), (operation, level, live, at(level, text),
                                                         rule)


def test_levels_in_the_text(make_cluster):
    """USING CONSISTENCY wins over the protocol's level."""
    cluster = make_cluster({'dc1': 3})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.kill(cluster.nodes[2])
    cluster.sees(cluster.nodes[0], 'ks.t')
    for level, fits in (('QUORUM', True), ('ALL', False), ('LOCAL_QUORUM', True), ('THREE', False)):
        for text in (f'INSERT INTO ks.t (k, v) VALUES (1, 1) USING CONSISTENCY {level}',
                     f'SELECT v FROM ks.t WHERE k = 1 USING CONSISTENCY {level}'):
            for protocol in ('ONE', 'ALL'):
                outcome = table.observe(lambda: session.execute(clusters.statement(text, protocol)))
                assert outcome == (table.OK if fits else table.unavailable((3, 2))), (
                    text, protocol, outcome)


def test_serial_levels(make_cluster):
    """Writes without a condition are refused; reads of one partition, and of ranges, are not."""
    cluster = make_cluster({'dc1': 3})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    for level in ('SERIAL', 'LOCAL_SERIAL'):
        write = clusters.statement('INSERT INTO ks.t (k, v) VALUES (1, 1)', level)
        assert table.observe(lambda: session.execute(write))[0] == 'invalid', level
        for where in (' WHERE k = 1', ''):
            read = clusters.statement('SELECT v FROM ks.t' + where, level)
            assert table.observe(lambda: session.execute(read)) == table.OK, (level, where)


def test_batches_and_scans_at_levels(make_cluster):
    """A batch and a range read are judged as a write and a read are."""
    cluster = make_cluster({'dc1': 3})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    cluster.kill(cluster.nodes[1])
    cluster.sees(cluster.nodes[0], 'ks.t')
    rows = ''.join(f'INSERT INTO ks.t (k, v) VALUES ({k}, {k}); ' for k in range(20))
    for kind, level in itertools.product(('', 'UNLOGGED '), ('ONE', 'QUORUM', 'ALL')):
        rule = table.expected('write', level, {'dc1': 3}, {'dc1': 2}, 'dc1')
        text = f'BEGIN {kind}BATCH {rows} APPLY BATCH'
        assert table.agrees(table.observe(lambda: session.execute(clusters.statement(text, level))),
                            rule), (kind, level)
    for level in ('ONE', 'QUORUM', 'ALL'):
        rule = table.expected('read', level, {'dc1': 3}, {'dc1': 2}, 'dc1')
        assert table.agrees(table.observe(
            lambda: session.execute(clusters.statement('SELECT * FROM ks.t', level))), rule), level
        if rule == table.OK:
            assert len(list(session.execute(clusters.statement('SELECT * FROM ks.t', level,
                                                               fetch_size=7)))) == 20


@pytest.mark.slow
def test_silent_replicas_time_out(make_cluster):
    """A frozen node is up until its silence is noticed: what needs it is sent and times out with
    the number of answers."""
    cluster = make_cluster({'dc1': 3}, 'read_request_timeout=400ms', 'write_request_timeout=400ms')
    first = cluster.nodes[0]
    session = cluster.session(first)
    cluster.keyspace(session, 'ks')
    session.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH speculative_retry = 'NEVER'")
    session.execute(clusters.statement('INSERT INTO ks.t (k, v) VALUES (1, 1)', 'ALL'))

    def write(level):
        return table.observe(lambda: session.execute(clusters.statement('INSERT INTO ks.t (k, v) '
                                                                        'VALUES (1, 2)', level)))

    def read(level):
        return table.observe(lambda: session.execute(clusters.statement('SELECT v FROM ks.t WHERE '
                                                                        'k = 1', level)))
    cluster.pause(cluster.nodes[2])
    assert write('ONE') == write('QUORUM') == table.OK
    assert write('ALL') == ('timeout', 3, 2)
    assert read('ALL') == ('timeout', 3, 2)
    cluster.pause(cluster.nodes[1])
    assert write('ONE') == write('LOCAL_ONE') == table.OK
    assert write('QUORUM') == ('timeout', 2, 1)
    assert read('QUORUM') == ('timeout', 2, 1)
    assert read('ONE') == table.OK  # the nearest replica is the coordinator itself
    # In at most ten seconds they count as down.
    clusters.eventually(lambda: write('QUORUM') == table.unavailable((2, 1)), 15,
                        'noticing the silence')
    cluster.resume()
    clusters.eventually(lambda: write('ALL') == table.OK, 20, 'noticing that they are back')
    assert read('ALL') == table.OK


def test_killed_node_is_noticed_at_once(cluster, measured):
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    victim = cluster.nodes[4]
    cluster.kill(victim)
    started = time.monotonic()
    clusters.eventually(lambda: table.observe(
        lambda: session.execute(clusters.statement('SELECT v FROM ks.t WHERE k = 1', 'ALL'))) ==
                        table.unavailable((6, 5)), 10, 'seeing it down', pause_s=0.005)
    took = time.monotonic() - started
    print(f'a killed node was down for another after {took:.2f} s')
    assert not measured or took < 1
