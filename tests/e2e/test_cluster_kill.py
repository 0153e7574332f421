"""kill -9 of random nodes under load: no write acknowledged at QUORUM is lost, and no read at
QUORUM goes back in time."""

import random
import threading
import time

import pytest

import clusters

pytestmark = pytest.mark.timeout(1800)


class Load:
    """Threads that write and read registers at one level. Each key has one writer, which writes
    ever larger values: a value read at a level that overlaps with the writes' must be at least
    the last one acknowledged before the read began, and at most the last one tried."""

    def __init__(self, cluster, level, keys=40, threads=3, seed=1):
        self.cluster, self.level, self.keys = cluster, level, keys
        self.stop = threading.Event()
        self.acknowledged = [0] * keys
        self.tried = [0] * keys
        self.read = [0] * keys  # the largest value any reader saw
        self.wrong = []
        self.writes = self.reads = self.failures = 0
        dcs = sorted(set(cluster.datacenters.values()))
        self.threads = [threading.Thread(target=self.guard,
                                         args=(self.work, i, threads, dcs[i % len(dcs)],
                                               random.Random(seed * 1000 + i)))
                        for i in range(threads)]

    def __enter__(self):
        for t in self.threads:
            t.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for t in self.threads:
            t.join(60)

    def guard(self, work, *arguments):
        try:
            work(*arguments)
        except Exception as e:
            self.wrong.append(f'{type(e).__name__}: {e}')

    def work(self, number, threads, dc, rng):
        session = self.cluster.aware(dc)
        mine = [k for k in range(self.keys) if k % threads == number]
        write = session.prepare('INSERT INTO ks.registers (k, v) VALUES (?, ?)')
        read = session.prepare('SELECT v FROM ks.registers WHERE k = ?')
        import cassandra
        write.consistency_level = read.consistency_level = getattr(cassandra.ConsistencyLevel,
                                                                   self.level)
        while not self.stop.is_set():
            k = rng.choice(mine)
            try:
                if rng.random() < 0.5:
                    value = self.tried[k] = self.tried[k] + 1
                    session.execute(write, (k, value), timeout=5)
                    self.acknowledged[k] = value
                    self.writes += 1
                else:
                    self.check_read(session, read, rng.randrange(self.keys) if rng.random() < 0.3
                                    else k)
            except Exception:
                # Unavailable, time-outs, a connection that broke: the write may or may not have
                # happened.
                self.failures += 1
                time.sleep(0.01)
        session.cluster.shutdown()

    def check_read(self, session, read, k):
        least = max(self.acknowledged[k], self.read[k])
        row = session.execute(read, (k,), timeout=5).one()
        value = row[0] if row else 0
        if value < least or value > self.tried[k]:
            self.wrong.append(f'key {k}: read {value} where {least} was acknowledged or read '
                              f'before and {self.tried[k]} tried')
        self.read[k] = max(self.read[k], value)
        self.reads += 1


def prepare(cluster):
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.registers (k int PRIMARY KEY, v bigint)')
    cluster.agree()
    return session


def final_check(cluster, load):
    """All up: each key holds what was acknowledged last, or what was tried later."""
    session = cluster.session(cluster.nodes[-1])
    for k in range(load.keys):
        row = clusters.eventually(lambda k=k: [session.execute(
            clusters.statement(f'SELECT v FROM ks.registers WHERE k = {k}', load.level)).one()],
                                  30, 'the last read')[0]
        value = row[0] if row else 0
        if not load.acknowledged[k] <= value <= load.tried[k]:
            load.wrong.append(f'key {k} holds {value} at the end; {load.acknowledged[k]} was '
                              f'acknowledged, {load.tried[k]} tried')
    assert not load.wrong, load.wrong[:10]
    print(f'{load.writes} writes, {load.reads} reads, {load.failures} failed')


def kill_one_after_another(cluster, load, rounds, rng, at_once=1):
    for _ in range(rounds):
        victims = rng.sample(cluster.nodes, at_once)
        cluster.kill(*victims)
        time.sleep(rng.uniform(0, 1.5))
        cluster.start(*victims)
        before = load.writes
        clusters.eventually(lambda b=before: load.writes > b + 5 or load.wrong, 30,
                            'writes going on')
        assert not load.wrong, load.wrong[:10]


def run(cluster, level, rounds, seed, at_once=1):
    prepare(cluster)
    with Load(cluster, level, seed=seed) as load:
        clusters.eventually(lambda: load.writes > 50 or load.wrong, 60, 'the load')
        kill_one_after_another(cluster, load, rounds, random.Random(seed), at_once)
    final_check(cluster, load)
    assert load.writes > 50 and load.reads > 20


@pytest.mark.slow
def test_quorum_survives_kills(make_cluster):
    run(make_cluster({'dc1': 3}), 'QUORUM', rounds=6, seed=1)


@pytest.mark.long
def test_quorum_survives_kills_in_two_datacenters(cluster):
    run(cluster, 'QUORUM', rounds=4, seed=2, at_once=2)


@pytest.mark.slow
def test_the_checker_finds_stale_reads(make_cluster):
    """At ONE and without hints reads do go back in time: the load notices."""
    cluster = make_cluster({'dc1': 3}, 'hinted_handoff_enabled=false')
    with pytest.raises(AssertionError, match='was acknowledged'):
        run(cluster, 'ONE', rounds=30, seed=1)


def test_killed_all_at_once(make_cluster):
    """Power failure of everything: what was acknowledged was on disk."""
    cluster = make_cluster({'dc1': 3})
    prepare(cluster)
    with Load(cluster, 'QUORUM', seed=3) as load:
        for _ in range(2):
            before = load.writes
            clusters.eventually(lambda b=before: load.writes > b + 100 or load.wrong, 60,
                                'the load')
            cluster.kill()
            cluster.start()
        before = load.writes
        clusters.eventually(lambda: load.writes > before or load.wrong, 60, 'writes going on')
    final_check(cluster, load)


@pytest.mark.slow
def test_frozen_node_under_load(make_cluster):
    """A node that hangs and wakes up later has missed writes; quorum reads never show what it
    holds."""
    cluster = make_cluster({'dc1': 3}, 'read_request_timeout=500ms', 'write_request_timeout=500ms')
    prepare(cluster)
    rng = random.Random(4)
    with Load(cluster, 'QUORUM', seed=4) as load:
        clusters.eventually(lambda: load.writes > 50 or load.wrong, 60, 'the load')
        for _ in range(3):
            victim = rng.choice(cluster.nodes)
            cluster.pause(victim)
            time.sleep(rng.uniform(0.2, 2))
            cluster.resume(victim)
            before = load.writes
            clusters.eventually(lambda b=before: load.writes > b + 5 or load.wrong, 30,
                                'writes going on')
    final_check(cluster, load)


@pytest.mark.long
@pytest.mark.parametrize('seed', range(10, 14))
def test_many_kills(cluster, seed):
    run(cluster, 'QUORUM', rounds=40, seed=seed, at_once=1 + seed % 2)


@pytest.mark.long
def test_many_kills_at_local_quorum(make_cluster):
    """One client datacenter, so that reads and writes at LOCAL_QUORUM meet; the other one's nodes
    die, too."""
    cluster = make_cluster({'dc1': 3})
    run(cluster, 'LOCAL_QUORUM', rounds=60, seed=20)
