#!/usr/bin/env python3
"""Records what record_features.py does, and beside it the keyspace `packed`: blocks of each form
(LZ4 and Zstd, with and without dictionaries, planes, large rows), transactions with their votes,
and a change log. Of each a part is flushed, and a part is only in the commit log.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_packed.py v3
    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_packed.py three-v3

The single node also takes a snapshot and a backup of the flushed part of `packed`. The archive has
the backup in `backup/`, and the rows of that moment in `saved.json`.

The script runs itself with a clock that is two years behind, as the test writes over the recording.
"""

import json
import os
import pathlib
import random
import subprocess
import sys
import tempfile

import record
import record_cluster
import record_features

import faults
import helenus

ZSTD = "compression = {'class': 'ZstdCompressor'}"
TEXTS = '(k int, c int, v text, PRIMARY KEY (k, c)) WITH'
TABLES = {
    'plain': f"{TEXTS} compression = {{'enabled': false}} AND",
    'lz4': TEXTS,
    'zstd': f'{TEXTS} {ZSTD} AND',
    'series': '(k int, c int, n bigint, PRIMARY KEY (k, c)) WITH',
    'large': f'(k int PRIMARY KEY, v text, m map<int, text>) WITH {ZSTD} AND',
    'accounts': "(k int PRIMARY KEY, balance int) WITH transactional_mode = 'full' AND",
    'orders': '(k int, c int, note text, tags set<text>, PRIMARY KEY (k, c)) WITH cdc = '
              "{'enabled': true, 'preimage': 'full', 'postimage': true, 'ttl': 0} AND",
}
# A table gets a dictionary from half a megabyte in a shard on: only the single node has these.
# They are first flushed uncompressed, which reaches that size soonest and keeps the archive small.
WITH_DICTIONARIES = {'lz4_texts': "compression = {'class': 'LZ4Compressor'}", 'zstd_texts': ZSTD}
LOG = 'SELECT * FROM packed.orders_scylla_cdc_log'

RANDOM = random.Random(3)
PHRASES = [''.join(RANDOM.choices('abcdefghijklmnopqrstuvwxyz ', k=200)) for _ in range(12)]


def text(phrases):
    """Compresses well, and better with a dictionary."""
    return ''.join(RANDOM.choices(PHRASES, k=phrases))


def questions():
    return [f'SELECT * FROM packed.{name}' for name in TABLES]


def schema(replication):
    yield f'CREATE KEYSPACE packed WITH replication = {replication}'
    for name, definition in TABLES.items():
        yield f'CREATE TABLE packed.{name} {definition} {record_cluster.LASTING}'
    for k in range(3):
        yield f'INSERT INTO packed.accounts (k, balance) VALUES ({k}, 100)'


def rows(part):
    """Part 0 is flushed. Part 1 is not: it changes some of that, and adds more."""
    for name in 'plain', 'lz4', 'zstd':
        for c in range(30 * part, 40 + 10 * part):
            yield f"INSERT INTO packed.{name} (k, c, v) VALUES ({c % 2}, {c}, '{f'{part} ' * 40}')"
        yield f'DELETE FROM packed.{name} WHERE k = {part} AND c > 10 AND c < 15'
    for name in TABLES.keys() & WITH_DICTIONARIES.keys():
        for c in range(5 if part else 700):
            yield f"INSERT INTO packed.{name} (k, c, v) VALUES (0, {c}, '{text(4)}')"
    for c in range(190 * part, 200 + 10 * part):
        yield (f'INSERT INTO packed.series (k, c, n) VALUES (0, {c}, {1000 * c + part}) '
               f'USING TIMESTAMP {1000 * (part + 1) + c}')
    yield f"INSERT INTO packed.large (k, v) VALUES ({part}, '{text(40)}')"
    for key in range(20 * part, 24 + 2 * part):
        yield f"UPDATE packed.large SET m[{key}] = '{text(8)}' WHERE k = 2"
    for k in range(2):
        yield (f'BEGIN TRANSACTION LET a = (SELECT balance FROM packed.accounts WHERE k = {k}); '
               'IF a.balance >= 10 THEN '
               f'UPDATE packed.accounts SET balance -= 10 WHERE k = {k}; '
               f'UPDATE packed.accounts SET balance += 10 WHERE k = {k + 1}; '
               'END IF COMMIT TRANSACTION')
    if part:
        yield 'ALTER TABLE packed.orders ADD extra int'
        yield 'UPDATE packed.orders SET extra = 7 WHERE k = 0 AND c = 0'
    for c in range(3):
        yield f"INSERT INTO packed.orders (k, c, note, tags) VALUES ({part}, {c}, 'n', {{'a', 'b'}})"
    yield f"UPDATE packed.orders SET tags = tags - {{'a'}}, note = null WHERE k = {part} AND c = 0"
    yield f'DELETE FROM packed.orders WHERE k = {part} AND c > 1'


def pack_and_save(node, scratch):
    def nodetool(*words):
        subprocess.run([helenus.binary().with_name('nodetool'), '-p', str(node.admin_port), *words],
                       check=True)

    c = node.connect()
    nodetool('flush')
    nodetool('upgradesstables')
    for name, compression in WITH_DICTIONARIES.items():
        c.query(f'ALTER TABLE packed.{name} WITH {compression}')
    nodetool('upgradesstables')
    nodetool('snapshot', '-t', 'recorded', 'packed')
    nodetool('backup', '-t', 'recorded', scratch / 'backup', 'packed')
    saved = record.answers(c, questions())
    (scratch / 'saved.json').write_text(json.dumps(saved, indent=0))
    return 'backup', 'saved.json'


def pack(cluster):
    for node in cluster.nodes:
        cluster.run('nodetool', node, 'flush')
        cluster.run('nodetool', node, 'upgradesstables')


def one():
    first, second = record.first_half, record.second_half
    replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
    TABLES.update(dict.fromkeys(WITH_DICTIONARIES, TABLES['plain']))
    record.first_half = lambda: [*first(), *schema(replication), *rows(0)]
    record.second_half = lambda: [*second(), *rows(1)]
    record.QUESTIONS += [*questions(), LOG]
    record_features.one(between=pack_and_save)


def three():
    before, without = record_cluster.before, record_cluster.without_the_third
    replication = "{'class': 'NetworkTopologyStrategy', 'dc1': 3}"
    record_cluster.before = lambda: [*before(), *schema(replication), *rows(0)]
    record_cluster.without_the_third = lambda: [*without(), *rows(1)]
    record_cluster.QUESTIONS += [*questions(), LOG]
    record_features.three(between=pack)


def main():
    if 'HELENUS_FAULTS' in os.environ:
        return three() if sys.argv[1].startswith('three') else one()
    with tempfile.TemporaryDirectory() as scratch:
        clock = faults.Faults(pathlib.Path(scratch))
        clock.set(clock_ahead_s=-2 * 365 * 86400)
        return subprocess.run([sys.executable, *sys.argv], env=clock.environment).returncode


if __name__ == '__main__':
    sys.exit(main())
