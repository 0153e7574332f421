#!/usr/bin/env python3
"""Records the directories of three nodes as the present programs write them, with what they answer
together.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_cluster.py three-v1

writes three-v1.tar.gz: `1/`, `2/`, `3/` (the nodes' data) and `answers.json`. All tables were
repaired; then the third node was killed, and the others keep hints for it, have changed the
schema and dropped a table meanwhile. The first was stopped, the second killed. As in record.py,
what was recorded stays.
"""

import json
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
import clusters  # noqa: E402

SETTINGS = ('shards=2', 'num_tokens=4', 'commitlog_segment_size=1MiB', 'dynamic_snitch=false')
# Hints live for gc_grace_seconds: as long as the recording is opened.
LASTING = "gc_grace_seconds = 2000000000 AND read_repair = 'NONE' AND speculative_retry = 'NEVER'"
TABLES = ('rows', 'timed', 'wide', 'altered', 'late')
QUESTIONS = [f'SELECT * FROM ks.{table}' for table in TABLES] + ['SELECT k, v, writetime(v) FROM '
                                                                 'ks.rows']


def answers(cluster, node):
    """Each question at QUORUM with its rows in order, values in hexadecimal digits."""
    c = cluster.wire(node)
    try:
        found = []
        for q in QUESTIONS:
            rows = c.query(f'{q} USING CONSISTENCY QUORUM').rows
            found.append({'query': q, 'rows': sorted([None if v is None else v.hex() for v in row]
                                                     for row in rows)})
        return found
    finally:
        c.close()


def before():
    """Reaches all three."""
    cluster_wide = "{'class': 'NetworkTopologyStrategy', 'dc1': 3}"
    yield f'CREATE KEYSPACE ks WITH replication = {cluster_wide}'
    yield f'CREATE TABLE ks.rows (k int PRIMARY KEY, v text) WITH {LASTING}'
    yield f"CREATE TABLE ks.timed (k int PRIMARY KEY, v text) WITH {LASTING} AND tombstone_gc = {{'mode': 'timeout'}}"
    yield f'CREATE TABLE ks.wide (k int, c int, s int static, v text, PRIMARY KEY (k, c)) WITH {LASTING}'
    yield f'CREATE TABLE ks.altered (k int PRIMARY KEY, gone text, stays text) WITH {LASTING}'
    yield f'CREATE TABLE ks.dropped (k int PRIMARY KEY, v text) WITH {LASTING}'
    for k in range(120):
        yield f"INSERT INTO ks.rows (k, v) VALUES ({k}, 'old {k}') USING TIMESTAMP {1000 + k}"
        yield f"INSERT INTO ks.wide (k, c, v) VALUES ({k % 7}, {k}, 'wide {k}')"
    for k in range(20):
        yield f"INSERT INTO ks.timed (k, v) VALUES ({k}, 'timed {k}')"
        yield f"INSERT INTO ks.altered (k, gone, stays) VALUES ({k}, 'gone {k}', 'stays {k}')"
        yield f"INSERT INTO ks.dropped (k, v) VALUES ({k}, 'dropped {k}')"
    yield 'DELETE FROM ks.rows WHERE k = 3'
    yield 'DELETE FROM ks.wide WHERE k = 3 AND c > 50'


def without_the_third():
    """Kept for it as hints."""
    for k in range(30, 60):
        yield f"UPDATE ks.rows SET v = 'new {k}' WHERE k = {k}"
    yield 'DELETE FROM ks.rows WHERE k = 5'
    yield 'DELETE FROM ks.wide WHERE k = 2'
    yield 'UPDATE ks.wide SET s = 7 WHERE k = 4'
    yield 'DELETE FROM ks.timed WHERE k = 7'
    yield 'ALTER TABLE ks.altered DROP gone'
    yield 'ALTER TABLE ks.altered ADD fresh int'
    yield 'INSERT INTO ks.altered (k, stays, fresh) VALUES (50, \'fifty\', 50)'
    yield 'DROP TABLE ks.dropped'
    yield f'CREATE TABLE ks.late (k int PRIMARY KEY, v int) WITH {LASTING}'
    yield 'INSERT INTO ks.late (k, v) VALUES (1, 1)'


def write(cluster, statements, level):
    session = cluster.session(cluster.nodes[0])
    for text in statements:
        schema = text.split()[0] in ('CREATE', 'ALTER', 'DROP')
        session.execute(text if schema else clusters.statement(text, level))
    session.cluster.shutdown()


def main(between=lambda cluster: None):
    """between() runs before the third node is killed."""
    out = HERE / f'{sys.argv[1]}.tar.gz'
    if out.exists():
        sys.exit(f'{out} exists: what was recorded stays')
    with tempfile.TemporaryDirectory() as scratch:
        # The directory's name is the cluster's.
        cluster = clusters.Cluster(pathlib.Path(scratch) / 'cluster0', {'dc1': 3}, SETTINGS)
        first, second, third = cluster.nodes
        try:
            write(cluster, before(), 'ALL')
            print(cluster.run('nodetool', first, 'repair', 'ks'))
            between(cluster)
            cluster.kill(third)
            cluster.sees(first, 'ks.rows')
            write(cluster, without_the_third(), 'QUORUM')
            found = answers(cluster, first)
            cluster.stop(first)
            cluster.kill(second)
            (pathlib.Path(scratch) / 'answers.json').write_text(json.dumps(found, indent=0))
            for number, node in enumerate(cluster.nodes, 1):
                (cluster.directory / node / 'data').rename(pathlib.Path(scratch) / str(number))
                (pathlib.Path(scratch) / str(number) / 'lock').unlink()
        finally:
            cluster.remove()
        subprocess.run(['tar', '--create', '--sparse', '--sort=name', '--owner=0', '--group=0',
                        '--numeric-owner', '--mtime=@0',
                        '--use-compress-program=gzip -9n', '--file', out, '-C', scratch,
                        'answers.json', '1', '2', '3'], check=True)
    print(f'{out}: {out.stat().st_size} bytes, {sum(len(a["rows"]) for a in found)} rows')


if __name__ == '__main__':
    main()
