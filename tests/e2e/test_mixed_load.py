"""All features at once while nodes flush, compact, verify, repair and are killed, and one joins.
The long tier runs it under the thread sanitizer too.

MIXED_ROUNDS says how often a node is killed, HELENUS_SEED in which order. MIXED_LOOPS is the number
of shards and event loops of each node."""

import os
import random

import pytest

import ledger
import mixed
from test_admin import metrics, total
from test_nodetool import nodetool

ROUNDS = int(os.environ.get('MIXED_ROUNDS', 20))
LOOPS = int(os.environ.get('MIXED_LOOPS', 2))
JOBS = (['compact', 'ks'], ['verify', '-f'], ['repair', 'ks'], ['snapshot'], ['garbagecollect'])
COMPRESSORS = ('LZ4Compressor', 'ZstdCompressor')


@pytest.mark.long
@pytest.mark.timeout(600 + max(120, 25 * LOOPS) * ROUNDS)
def test_mixed_load_with_kills(make_cluster, monkeypatch):
    # A table gets sorted runs only in a shard that has more than 1 MiB of it.
    monkeypatch.setattr(mixed.SortedRuns, 'ROWS', 200 * LOOPS)
    rng = random.Random(int(os.environ.get('HELENUS_SEED', 1)))
    cluster = make_cluster({'dc1': 3}, f'shards={LOOPS}', f'loops={LOOPS}', 'num_tokens=4',
                           'commitlog_segment_size=1MiB', *mixed.settings(mixed.ALL), timeout_s=180)
    session = cluster.aware('dc1')
    cluster.keyspace(session, 'ks')
    session.execute(ledger.TABLE)
    features = mixed.Mixed(cluster, session, mixed.ALL)
    for node in cluster.nodes:
        nodetool(node, 'flush')
    runs_seen = 0
    with ledger.Ledger([session], pause_s=mixed.PAUSE_S) as rows, features:
        for turn in range(ROUNDS):
            working, victim = rng.choice(cluster.nodes), rng.choice(cluster.nodes)
            cluster.session(working).execute('ALTER TABLE ks.large WITH compression = '
                                             f"{{'class': '{COMPRESSORS[turn % 2]}'}}")
            for job in ['flush'], JOBS[turn % len(JOBS)]:
                features.progress()
                nodetool(working, *job)
                runs_seen += total(metrics(working, 7199), 'helenus_runs')
            cluster.kill(victim)
            features.progress()
            rows.progress()
            cluster.start(victim)
            cluster.reached_by(session)
            for node in cluster.nodes:
                cluster.sees(node, 'ks.ledger')
        cluster.add('dc1:1')
        features.progress()
    assert runs_seen >= ROUNDS
    cluster.moved()
    for node in cluster.nodes:
        own = cluster.session(node)
        rows.check(own, 'QUORUM', f'through {node}')
        features.check(own)
