"""An approximate vector index has its recall for each kind of search from the first one on, reports
the kind with the least, and rebuilds itself when its lists no longer fit the rows."""

import heapq
import math
import random
import struct

import pytest

import clusters
from test_vectors import KEYSPACE, figures, files, health, nodetool, number

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized('it takes too long')]

ROWS, DIMENSION, TOPICS, TENANTS, SEARCHES = 110000, 16, 200, 20, 40
PACK = struct.Struct(f'>{DIMENSION}f').pack


class Tenants:
    """Each partition has topics of its own."""

    def __init__(self, node):
        self.node, self.c, self.random = node, node.connect(), random.Random(1)
        self.c.query(KEYSPACE % 1)
        self.c.query(f'CREATE TABLE k.t (p int, c int, v vector<float, {DIMENSION}>, '
                     'PRIMARY KEY (p, c))')
        self.c.query("CREATE INDEX x ON k.t (v) USING 'sai' WITH OPTIONS = "
                     "{'similarity_function': 'euclidean'}")
        self.embed(0)
        clusters.eventually(lambda: not figures(node)['exact'], 60, 'the tuning')

    def vector(self, topic):
        return [self.random.gauss(x, 0.6) for x in self.topics[topic % TOPICS]]

    def embed(self, shift):
        """Writes all rows with a new model."""
        self.topics = [[self.random.gauss(shift, 1) for _ in range(DIMENSION)]
                       for _ in range(TOPICS)]
        self.vectors = [self.vector(c) for c in range(ROWS)]
        insert = self.c.prepare('INSERT INTO k.t (p, c, v) VALUES (?, ?, ?)')
        for first in range(0, ROWS, 100):
            self.c.batch([(insert, [number(c % TENANTS), number(c), PACK(*self.vectors[c])])
                          for c in range(first, first + 100)], kind=1)

    def search(self, asked, tenant=None):
        where = '' if tenant is None else f'WHERE p = {tenant}'
        found = self.c.query(f'SELECT c FROM k.t {where} ORDER BY v ANN OF ? LIMIT 10',
                             [PACK(*asked)])
        return {int.from_bytes(c) for c, in found.rows}

    def any_vector(self):
        return self.vector(self.random.randrange(TOPICS))

    def recall(self, draw, is_restricted):
        hits = 0
        for i in range(SEARCHES):
            asked, tenant = draw(), i % TENANTS if is_restricted else None
            rows = range(tenant, ROWS, TENANTS) if is_restricted else range(ROWS)
            truth = heapq.nsmallest(10, rows, key=lambda c, a=asked: math.dist(a, self.vectors[c]))
            hits += len(self.search(asked, tenant) & set(truth))
        return hits / (10 * SEARCHES)


@pytest.fixture
def tenants(make_node):
    return Tenants(make_node('--shards=2').start())


def test_searches_unlike_the_calibrated_ones(tenants):
    """The node's random choices differ between runs, so the limits have a wide margin."""
    node = tenants.node
    assert figures(node)['measured_in'] == 'searches for stored vectors'
    assert tenants.recall(tenants.any_vector, True) >= 0.85

    def is_reported():
        tenants.search(tenants.any_vector(), tenants.random.randrange(TENANTS))
        return 'within a partition' in figures(node).get('measured_in', '')
    clusters.eventually(is_reported, 120, "the clients' searches in the report")
    assert 'in searches within a partition' in health(node)['vector_recall']['text']
    assert 'Measured in: searches within' in nodetool(node, 'tablestats', 'k.t')
    assert tenants.recall(lambda: [tenants.random.gauss(0, 1) for _ in range(DIMENSION)],
                          False) >= 0.85


@pytest.mark.long
def test_a_new_model_rebuilds_the_index(tenants):
    clusters.eventually(lambda: len(files(tenants.node, '*.codebook')) == 1, 30, 'one generation')
    before = files(tenants.node, '*.codebook')
    tenants.embed(3)

    def is_rebuilt():
        tenants.search(tenants.any_vector())
        return not before & files(tenants.node, '*.codebook')
    clusters.eventually(is_rebuilt, 240, 'a new generation')
