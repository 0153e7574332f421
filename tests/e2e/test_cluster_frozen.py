"""One of two nodes is silent: what does not need it is answered at once, also behind requests that
do, on whatever connection."""

import contextlib
import struct
import time

import pytest

import cqlwire
from clusters import eventually
from cqlwire import OP

SLOW = 100  # requests for the silent node, in front of the others
LIMIT_S = 0.1


def query(c, text):
    return cqlwire.long_string(text) + struct.pack('>HI' if c.version == 5 else '>HB', 1, 0)


def ask(c, opcode, body, stream):
    """How long the answer took; those of other streams are left aside."""
    began = time.monotonic()
    c.send(opcode, body, stream)
    while True:
        _, _, got, answer, body = c.receive()
        if got == stream:
            assert answer != OP['ERROR'], body
            return time.monotonic() - began


def measure(c, there, here):
    """Times of OPTIONS, and of a first and a later local read, behind SLOW requests."""
    for i in range(SLOW):
        c.send(OP['QUERY'], query(c, f'SELECT v FROM ks.t WHERE k = {there}'), 1000 + i)
    local = query(c, f'SELECT v FROM ks.t WHERE k = {here}')
    heartbeat = ask(c, OP['OPTIONS'], b'', 1)
    read = ask(c, OP['QUERY'], local, 2)
    again = ask(c, OP['QUERY'], local, 3)
    print(f'OPTIONS {heartbeat * 1000:.1f} ms, a local read {read * 1000:.1f} ms, later '
          f'{again * 1000:.1f} ms')
    return heartbeat, read, again


@pytest.mark.parametrize('version', [4, 5])
@pytest.mark.slow
def test_streams_are_independent(make_cluster, version):
    cluster = make_cluster({'dc': 2}, 'read_request_timeout=60s')
    first, silent = cluster.nodes
    s = cluster.session(first)
    s.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 1}")
    s.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v text) WITH speculative_retry = 'NEVER'")

    def owner(k):
        return s.cluster.metadata.get_replicas('ks', struct.pack('>i', k))[0].address
    eventually(lambda: {owner(k) for k in range(100)} == {first, silent}, what='the ring')
    here, there = (next(k for k in range(100) if owner(k) == node) for node in (first, silent))
    s.execute('INSERT INTO ks.t (k, v) VALUES (%s, %s)', (here, 'x' * 3_000_000))
    small = next(k for k in range(here + 1, 200) if owner(k) == first)
    s.execute('INSERT INTO ks.t (k, v) VALUES (%s, %s)', (small, 'x'))
    cluster.pause(silent)
    opened = []
    try:
        for had_large_answer in (False, True):
            best = (LIMIT_S,) * 3
            for _ in range(5):  # the least of a few: the machine may be busy with other things
                c = cqlwire.Connection(first, cluster.port, version)
                opened.append(c)
                if had_large_answer:
                    answer = c.query(f'SELECT v FROM ks.t WHERE k = {here}')
                    assert len(answer.rows[0][0]) == 3_000_000
                best = tuple(map(min, best, measure(c, there, small), strict=True))
                if max(best) < LIMIT_S:
                    break
            assert max(best) < LIMIT_S
    finally:
        cluster.resume()
        for c in opened:
            with contextlib.suppress(OSError):
                c.close()
