"""One replica is asked for more reads than it can serve: what clients and operators are told, that
it goes on serving, and that it is itself again at once. Figures are printed (-rP)."""

import contextlib
import sys
import time

import pytest

import helenus
from admin import Admin
from clusters import eventually
from test_admin import metrics, total

sys.path.insert(0, str(helenus.ROOT / 'tools'))
from measure import flood  # noqa: E402

READ_TIMEOUT, OVERLOADED = 0x1200, 0x1001


def hot_partition(make_cluster, nodes, deleted, *settings):
    """A cluster, the query of a partition that is dear to read, its only replica, and the node to
    ask, which is another one if there is one."""
    cluster = make_cluster({'dc1': nodes}, 'tombstone_warn_threshold=100000',
                           'tombstone_failure_threshold=100000',
                           'write_request_timeout=60s', *settings)
    with contextlib.closing(cluster.wire(cluster.nodes[0])) as c:
        c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                "'replication_factor': 1}")
        c.query('CREATE TABLE ks.t (k int, c int, PRIMARY KEY (k, c))')
        cluster.agree()
        eventually(lambda: c.query('DELETE FROM ks.t WHERE k = 0 AND c = 0'), what='the replica')
        query = flood.make_partition(c, 'ks.t', 0, deleted)
    said = cluster.run('nodetool', cluster.nodes[0], 'getendpoints', 'ks', 't', '0')
    replica, = said.split()
    return cluster, query, replica, next((n for n in cluster.nodes if n != replica), replica)


def overloads(cluster, node):
    items = Admin(node, cluster.directory / node).get('health')['items']
    return [item['text'] for item in items if item['name'] == 'node_overloaded']


def keep_up_until(reads, is_it, what, every=1):
    """Keeps a thousand reads under way until one is answered so. What takes time to find out is
    asked only of every so-manieth, or the load would be none."""
    end = time.monotonic() + 60
    while True:
        reads.send(1000 - len(reads.out))
        answer = reads.receive()
        if len(reads.answers) % every == 0 and is_it(answer):
            return answer
        assert time.monotonic() < end, f'{what} has not come'


def is_refusal(answer):
    return answer.error is not None and 'Overloaded replicas' in answer.error.message


@pytest.mark.parametrize('nodes', [pytest.param(1, marks=pytest.mark.long), 2])
@pytest.mark.slow
def test_what_is_told(make_cluster, nodes):
    cluster, query, replica, asked = hot_partition(make_cluster, nodes, 20_000,
                                                   'read_request_timeout=2s')
    with contextlib.closing(flood.Flood(asked, cluster.port, query)) as reads:
        error = keep_up_until(reads, is_refusal, 'a refusal').error
        assert error.code == READ_TIMEOUT and error.message.endswith(f'/{replica}:7000')
        assert (error.fields['received'], error.fields['required']) == (0, 1)
        keep_up_until(reads, lambda _: any('% of its work is for ks.t' in text
                                           for text in overloads(cluster, asked)),
                      'health', every=1000)
        keep_up_until(reads, lambda _: total(metrics(asked, 7199), 'helenus_refused_total',
                                             by='limit'),
                      'a refusal by the coordinator', every=1000)
        with contextlib.closing(cluster.wire(asked)) as c:
            c.query('INSERT INTO ks.t (k, c) VALUES (0, 1000000)')
        assert {a.error.code for a in reads.finish() if a.error} == {READ_TIMEOUT}
    with contextlib.closing(flood.Flood(asked, cluster.port, query,
                                        THROW_ON_OVERLOAD='1')) as reads:
        assert keep_up_until(reads, is_refusal, 'a refusal').error.code == OVERLOADED
        reads.finish()
    eventually(lambda: 'this node is overloaded: shard' in cluster.log_text(replica))
    with contextlib.closing(cluster.wire(asked)) as c:
        assert eventually(lambda: c.query(query).rows) == [[(20_000).to_bytes(4, 'big')]]


@pytest.mark.slow
def test_counts_that_time_out_together_are_limited(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'range_request_timeout=1s', 'write_request_timeout=60s')
    node, query = cluster.nodes[0], 'SELECT COUNT(*) FROM ks.t'
    with contextlib.closing(cluster.wire(node)) as c:
        c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                "'replication_factor': 2}")
        c.query('CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c))')
        cluster.agree()
        for first in range(0, 200_000, 10_000):
            rows = ', '.join(map(str, range(first, first + 10_000)))
            eventually(lambda: c.query(f'UPDATE ks.t SET v = 1 WHERE k = 0 AND c IN ({rows})',
                                       cl='ALL'))
        with contextlib.closing(flood.Flood(node, cluster.port, query, cl='ALL')) as reads:
            error = keep_up_until(reads, lambda a: a.error and 'without paging' in a.error.message,
                                  'a refusal').error
            assert error.code == OVERLOADED
            reads.finish()
        count = eventually(lambda: c.query(f'{query} USING TIMEOUT 60s', cl='ALL').rows)
        assert count == [[(200_000).to_bytes(8, 'big')]]


@pytest.mark.parametrize('nodes', [1, 3])
@pytest.mark.long
@pytest.mark.unsanitized('measures time')
def test_goodput_and_recovery(make_cluster, nodes):
    """Each read takes two chunks, of which the second must not be refused."""
    cluster, query, replica, asked = hot_partition(make_cluster, nodes, 40_000)
    with contextlib.closing(flood.Flood(asked, cluster.port, query)) as reads:
        usual = reads.at_a_time(8, 3)
        peak = flood.goodput(usual, 3)
        assert not any(a.error for a in usual + reads.at_rate(0.5 * peak, 2))
        for times in (3, 10):
            end = time.monotonic() + 8
            answers = reads.at_rate(times * peak, 8)
            after_s = flood.normal_after_s(reads, end, flood.p99_s(usual))
            share = flood.goodput(answers, 8) / peak
            print(f'{times} times {peak:.0f}/s: {share:.0%} served, p99 '
                  f'{flood.p99_s(answers):.2f} s; normal after {after_s:.1f} s')
            assert share >= 0.8 and after_s <= 2
    eventually(lambda: not overloads(cluster, replica), 15, 'the end of the overload')
    assert 'this node is no longer overloaded, after' in cluster.log_text(replica)


@pytest.mark.long
@pytest.mark.unsanitized('measures time')
def test_what_has_waited_in_a_socket_is_late(make_cluster):
    cluster, query, replica, asked = hot_partition(make_cluster, 2, 500, 'read_request_timeout=1s')

    def late():
        return total(metrics(replica, 7199), 'helenus_late_total', where='lane')
    with contextlib.closing(flood.Flood(asked, cluster.port, query)) as reads:
        reads.at_a_time(2, 0.2)
        before = late()
        cluster.pause(replica)
        try:
            reads.send(20)
            assert {a.error.code for a in reads.finish()} == {READ_TIMEOUT}
            time.sleep(0.5)  # the clock of the other node is known no better than a trip takes
        finally:
            cluster.resume()
    eventually(lambda: late() == before + 20, what='late requests')
