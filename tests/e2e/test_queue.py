"""A queue in one partition, served by two datacenters: its first job is found in one trip behind
10,000 that are done, however they went. Times are printed (-rP); trips are asserted."""

import re
import time
import urllib.request

import pytest

import clusters

pytestmark = pytest.mark.timeout(300)

DONE = 10_000
PAYLOAD = 'x' * 60
ENDS = {
    'rows': 'DELETE FROM ks.jobs USING TIMESTAMP 2 WHERE queue = %r AND id IN (%s) AND part = 0',
    'cells': 'DELETE text, owner FROM ks.jobs USING TIMESTAMP 2 WHERE queue = %r AND id IN (%s) '
             'AND part = 0',
    'groups': 'DELETE FROM ks.jobs USING TIMESTAMP 2 WHERE queue = %r AND id IN (%s)',
    'ttl': f"UPDATE ks.jobs USING TIMESTAMP 2 AND TTL 1 SET text = '{PAYLOAD}', owner = 1 "
           'WHERE queue = %r AND id IN (%s) AND part = 0',
}


def run(session, text, level, **options):
    return list(session.execute(clusters.statement(text, level, **options)))


def first_job(cluster, queue, level):
    rows = run(cluster.east, f'SELECT id FROM ks.jobs WHERE queue = {queue!r} LIMIT 1', level)
    return rows[0].id if rows else None


def add(cluster, queue, ids, level='ALL'):
    run(cluster.east, f"UPDATE ks.jobs USING TIMESTAMP 1 SET text = '{PAYLOAD}', owner = 1 WHERE "
                      f'queue = {queue!r} AND id IN ({ids}) AND part = 0', level)


@pytest.fixture(scope='module')
def queues(make_shared_cluster):
    cluster = make_shared_cluster({'us-east': 3, 'eu-west': 3}, 'dynamic_snitch=false',
                                  'tombstone_warn_threshold=100000')
    cluster.east = cluster.session(cluster.of('us-east')[0])
    cluster.west = cluster.session(cluster.of('eu-west')[0])
    cluster.keyspace(cluster.east, 'ks')
    cluster.east.execute('CREATE TABLE ks.jobs (queue text, id int, part int, text text, owner int, '
                         "PRIMARY KEY (queue, id, part)) WITH speculative_retry = 'NEVER'")
    cluster.agree()
    for node in (cluster.of('us-east')[0], cluster.of('eu-west')[0]):
        cluster.sees(node, 'ks.jobs')
    for queue, end in ENDS.items():
        for begin in range(0, DONE, 500):
            ids = ', '.join(map(str, range(begin, begin + 500)))
            add(cluster, queue, ids)
            run(cluster.east, end % (queue, ids), 'ALL')
        add(cluster, queue, DONE)
    clusters.eventually(lambda: first_job(cluster, 'ttl', 'ONE') == DONE, 30, 'the end of the TTL')
    # Half of the replicas have them in their files, where what is covered is gone.
    for node in cluster.nodes[::2]:
        cluster.run('nodetool', node, 'flush')
    return cluster


def total(cluster, name):
    found = 0
    for node in cluster.nodes:
        with urllib.request.urlopen(f'http://{node}:7199/metrics') as answer:
            for value in re.findall(f'^{name} (\\d+)$', answer.read().decode(), re.M):
                found += int(value)
    return found


def costs(cluster):
    return (total(cluster, 'helenus_table_reads_total{keyspace="ks",table="jobs"}'),
            total(cluster, 'helenus_digest_mismatches_total'))


def best_ms(cluster, queue, level):
    times = []
    for _ in range(10):
        began = time.monotonic()
        first_job(cluster, queue, level)
        times.append(1000 * (time.monotonic() - began))
    return min(times)


@pytest.mark.parametrize('queue', ENDS)
@pytest.mark.long
def test_one_trip(queues, queue):
    for level, replicas in (('LOCAL_QUORUM', 2), ('QUORUM', 4), ('EACH_QUORUM', 4)):
        reads, mismatches = costs(queues)
        assert first_job(queues, queue, level) == DONE
        assert costs(queues) == (reads + replicas, mismatches), level
    print(queue, *(f'{level} {best_ms(queues, queue, level):.1f} ms'
                   for level in ('ONE', 'LOCAL_QUORUM', 'QUORUM')))


@pytest.mark.slow
def test_pages_and_scans(queues):
    for size in (1, 5000):
        rows = run(queues.west, 'SELECT queue, id FROM ks.jobs', 'QUORUM', fetch_size=size)
        assert sorted(map(tuple, rows)) == [(queue, DONE) for queue in sorted(ENDS)]
    assert len(run(queues.west, 'SELECT DISTINCT queue FROM ks.jobs', 'QUORUM')) == len(ENDS)


def test_both_datacenters_take_jobs_in_turn(queues):
    add(queues, 'rows', ', '.join(map(str, range(DONE, DONE + 20))), 'EACH_QUORUM')
    for job in range(DONE, DONE + 20):
        session, level = ((queues.east, 'QUORUM'), (queues.west, 'EACH_QUORUM'))[job % 2]
        assert run(session, "SELECT id FROM ks.jobs WHERE queue = 'rows' LIMIT 1", level)[0].id == job
        run(session, ENDS['rows'] % ('rows', job), level)
    assert first_job(queues, 'rows', 'QUORUM') is None
