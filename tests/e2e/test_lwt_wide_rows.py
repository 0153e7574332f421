"""A conditional update reads only some cells of a row, and answers as if it had read all."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import eventually
from test_tombstones import KEYSPACE

COLUMNS = '(p int, c int, v int, b blob, m map<int, int>, s set<int>, PRIMARY KEY (p, c))'
CHANGES = ('v = #', 'v = null', 'b = 0x0#', 'b = null', 'm[#] = #', 'm[#] = null', 'm = {#: #}',
           'm = m + {#: #, 3: 0}', 'm = m - {#, 3}', 's = s + {#}', 's = s - {#, #}')
CONDITIONS = ('EXISTS', 'v = #', 'v = null', 'v != 9', 'b = null', 'm[#] = #', 'm[#] = null',
              's CONTAINS #')
FUTURE = 4 * 10**15


def make_tables(c, replicas):
    """A table with a change log reads whole rows."""
    c.query(KEYSPACE % replicas)
    c.query(f"CREATE TABLE k.picked {COLUMNS} WITH read_repair = 'NONE'")
    c.query(f"CREATE TABLE k.whole {COLUMNS} WITH cdc = {{'enabled': true}}")


def random_statement(rng, p):
    def update():
        return f'UPDATE k.TABLE SET {rng.choice(CHANGES)} WHERE p = {p} AND c = #'

    conditional = f'{update()} IF {rng.choice(CONDITIONS)}'
    text = rng.choice([update(), conditional, conditional,
                       f'BEGIN BATCH {conditional}; {update()}; APPLY BATCH',
                       f'DELETE FROM k.TABLE WHERE p = {p} AND c > #'])
    return ''.join(str(rng.randrange(2)) if x == '#' else x for x in text)


@pytest.mark.slow
@pytest.mark.sanitized
@pytest.mark.parametrize('replicas', [1, 2])
def test_answers_are_those_of_whole_rows(make_cluster, replicas):
    cluster = make_cluster({'dc1': replicas}, 'shards=2')
    c = cluster.wire(cluster.nodes[0])
    make_tables(c, replicas)
    rng = random.Random(replicas)
    for i in range(400):
        for text in random_statement(rng, i // 20), f'SELECT * FROM k.TABLE WHERE p = {i // 20}':
            picked, whole = (c.query(text.replace('TABLE', t), cl='ALL').rows
                             for t in ('picked', 'whole'))
            assert picked == whole, text
    # An update wins over the elements that it writes, whatever their timestamps are.
    for i, change in enumerate(('m[1] = 7', 'm = m + {1: 7}', 'm = {1: 7}')):
        where = f'WHERE p = -1 AND c = {i}'
        c.query(f'UPDATE k.picked SET v = 1 {where}', cl='ALL')
        c.query(f'DELETE m[1] FROM k.picked USING TIMESTAMP {FUTURE} {where}', cl='ALL')
        c.query(f'UPDATE k.picked SET {change} {where} IF v = 1', cl='ALL')
        assert c.query(f'SELECT m[1] FROM k.picked {where}').rows == [[(7).to_bytes(4)]]


@pytest.mark.slow
def test_replicas_that_differ_agree_on_whether_a_row_exists(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'shards=2', 'hinted_handoff_enabled=false',
                           'auto_repair.enabled=false')
    a, b = cluster.nodes
    make_tables(cluster.wire(a), 2)
    cluster.wire(a).query('UPDATE k.picked SET v = 1 WHERE p = 1 AND c IN (1, 2)', cl='ALL')
    cluster.wire(a).query('UPDATE k.picked SET m[1] = 1 WHERE p = 1 AND c = 2', cl='ALL')
    for node, other, changes in (a, b, ('m[1] = 1', 'm[1] = null')), (b, a, ('v = null',) * 2):
        cluster.stop(other)
        for row, change in enumerate(changes, 1):
            cluster.wire(node).query(f'UPDATE k.picked SET {change} WHERE p = 1 AND c = {row}',
                                     cl='ONE')
        cluster.start(other)
    eventually(lambda: all('DN' not in cluster.run('nodetool', n, 'status') for n in (a, b)))
    for row, exists in (1, b'\1'), (2, b'\0'):
        text = f'UPDATE k.picked SET v = 2 WHERE p = 1 AND c = {row} IF EXISTS'
        assert cluster.wire(a).query(text).rows == [[exists]]


def test_updates_that_run_together(make_cluster):
    """A failed condition on an element makes its whole batch read again."""
    cluster = make_cluster({'dc1': 2}, 'shards=2', 'cas_contention_timeout=30s',
                           'write_request_timeout=30s')
    c = cluster.wire(cluster.nodes[0])
    make_tables(c, 2)
    c.query('INSERT INTO k.picked (p, c) VALUES (1, 1) IF NOT EXISTS')

    def claim(client):
        own = cluster.wire(cluster.nodes[client % 2])
        return [(k, client) for k in range(40) if own.query(
            f'UPDATE k.picked SET m[{k}] = {client} WHERE p = 1 AND c = 1 IF m[{k}] = null',
            cl='ALL').rows[0][0] == b'\1']

    with ThreadPoolExecutor(8) as pool:
        won = sorted(pair for pairs in pool.map(claim, range(8)) for pair in pairs)
    elements = ', '.join(f'm[{k}]' for k in range(40))
    row, = c.query(f'SELECT {elements} FROM k.picked WHERE p = 1', cl='ALL').rows
    assert won == [(k, int.from_bytes(v)) for k, v in enumerate(row)]
