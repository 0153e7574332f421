#!/usr/bin/env python3
"""Records what record.py or record_cluster.py do, and beside it the keyspace `more`: indexes, a
view, conditional updates with their votes, counters, siblings and range tombstones. Of each a part
is flushed, and a part is only in the commit log.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_features.py v2
    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_features.py three-v2

The test writes over what was recorded, so its clock must be the later one: record with a clock that
is behind.
"""

import sys

import record
import record_cluster

TABLES = {
    'indexed': '(k int, c int, v int, w text, tags set<text>, PRIMARY KEY (k, c)) WITH',
    'locks': '(k int PRIMARY KEY, owner text) WITH',
    'counts': '(k int, c int, n counter, PRIMARY KEY (k, c)) WITH',
    'carts': "(k int PRIMARY KEY, item text) WITH siblings = 'item' AND",
    'groups': '(k int, a int, b int, v int, PRIMARY KEY (k, a, b)) WITH',
}
QUESTIONS = [
    'SELECT * FROM more.indexed', 'SELECT k, c FROM more.indexed WHERE v = 1',
    "SELECT k, c FROM more.indexed WHERE w = 'w2'",
    "SELECT k, c FROM more.indexed WHERE tags CONTAINS 't3'",
    'SELECT * FROM more.by_v WHERE v = 2', 'SELECT * FROM more.by_v', 'SELECT * FROM more.locks',
    'SELECT * FROM more.counts', 'SELECT k, siblings(item), context(item) FROM more.carts',
    'SELECT * FROM more.groups', 'SELECT * FROM more.groups WHERE k = 0 ORDER BY a DESC',
]


def schema(replication):
    yield f'CREATE KEYSPACE more WITH replication = {replication}'
    for name, definition in TABLES.items():
        yield f'CREATE TABLE more.{name} {definition} {record_cluster.LASTING}'
    yield 'CREATE INDEX ON more.indexed (v)'
    yield "CREATE INDEX ON more.indexed (w) USING 'sai'"
    yield 'CREATE INDEX ON more.indexed (tags)'
    yield ('CREATE MATERIALIZED VIEW more.by_v AS SELECT k, c, v, w FROM more.indexed WHERE '
           'v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)')


def rows(part):
    """Part 0 is flushed. Part 1 is not: it changes half of that, and adds as much."""
    for i in range(10 * part, 20 + 10 * part):
        yield (f'INSERT INTO more.indexed (k, c, v, w, tags) VALUES ({i % 5}, {i}, '
               f"{(i + part) % 3}, 'w{(i + part) % 4}', {{'t{i % 4}', 't{part}'}})")
        yield f'UPDATE more.counts SET n = n + {i} WHERE k = {i % 3} AND c = {i}'
    yield f'DELETE FROM more.indexed WHERE k = {part} AND c < 12'
    for k in (part, part + 1):
        yield f"INSERT INTO more.locks (k, owner) VALUES ({k}, 'first') IF NOT EXISTS"
        yield f"INSERT INTO more.carts (k, item) VALUES ({k}, 'item {part}') USING CONTEXT null"
    yield f"UPDATE more.locks SET owner = 'second' WHERE k = {part} IF owner = 'first'"
    for a in range(4 * part, 8 + 4 * part):
        yield f'DELETE FROM more.groups USING TIMESTAMP {100 + 100 * part} WHERE k = 0 AND a = {a}'
        for b in range(part, 3):
            yield (f'INSERT INTO more.groups (k, a, b, v) VALUES (0, {a}, {b}, {part}) '
                   f'USING TIMESTAMP {101 + 100 * part}')
    yield (f'DELETE FROM more.groups USING TIMESTAMP {150 + 100 * part} WHERE k = 0 AND '
           f'(a, b) > ({1 + 5 * part}, 1) AND (a, b) < ({3 + 5 * part}, 1)')


def one(**hooks):
    first, second = record.first_half, record.second_half
    replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
    record.OPTIONS += ('--materialized-views-enabled', 'true')
    record.first_half = lambda: [*first(), *schema(replication), *rows(0)]
    record.second_half = lambda: [*second(), *rows(1)]
    record.QUESTIONS += QUESTIONS
    record.main(**hooks)


def three(**hooks):
    before, without = record_cluster.before, record_cluster.without_the_third
    replication = "{'class': 'NetworkTopologyStrategy', 'dc1': 3}"
    record_cluster.SETTINGS += ('materialized_views_enabled=true',)
    record_cluster.before = lambda: [*before(), *schema(replication), *rows(0)]
    record_cluster.without_the_third = lambda: [*without(), *rows(1)]
    record_cluster.QUESTIONS += QUESTIONS
    record_cluster.main(**hooks)


if __name__ == '__main__':
    three() if sys.argv[1].startswith('three') else one()
