"""A SERIAL read of many partitions in a cluster. The simple cases are in
tests/golden/serial_in.cql."""

import pytest

KEYS = ', '.join(map(str, range(230)))
WRITTEN = [0, 1, 99, 100, 229]


def pages(c, text, size):
    state = None
    while True:
        result = c.query(text, cl='SERIAL', page_size=size, paging_state=state)
        yield [int.from_bytes(row[0], 'big') for row in result.rows]
        if (state := result.paging_state) is None:
            return


@pytest.mark.sanitized
def test_pages_cover_all_partitions_also_without_one_replica(make_cluster):
    cluster = make_cluster({'dc': 3}, 'read_request_timeout=60s')
    first, _, last = cluster.of('dc')
    c = cluster.wire(first, timeout_s=120)
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'dc': 3}")
    c.query('CREATE TABLE ks.t (p int, c int, PRIMARY KEY (p, c))')
    cluster.agree()
    for p in WRITTEN:
        c.query(f'INSERT INTO ks.t (p, c) VALUES ({p}, 0) IF NOT EXISTS', cl='ALL')
    text = f'SELECT p FROM ks.t WHERE p IN ({KEYS})'
    assert list(pages(c, text, 5000)) == [[0, 1, 99], [100], [229]]
    assert sum(pages(c, text, 2), []) == WRITTEN
    assert list(pages(c, text.replace('p', 'count(*)', 1), 2)) == [[len(WRITTEN)]]
    cluster.pause(last)
    assert sum(pages(c, text, 5000), []) == WRITTEN
    cluster.resume(last)
    assert sum(pages(c, text, 5000), []) == WRITTEN
