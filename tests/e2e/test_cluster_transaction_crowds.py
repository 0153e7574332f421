"""64 clients, through all nodes, whose transactions want the same few rows: nobody is turned away,
and the money stays whole."""

import concurrent.futures
import random
import struct
import threading
import time

import clusters  # noqa: F401, I001 (it puts cqlwire on the path)
import cqlwire
import pytest

CLIENTS = 64
MOVE = ('BEGIN TRANSACTION UPDATE ks.t SET v -= 1 WHERE k = ?; UPDATE ks.t SET v += 1 WHERE k = ?; '
        'COMMIT TRANSACTION')


def int4(n):
    return struct.pack('>i', n)


def one_row(client, _):
    return 0, 1 + client


def eight_rows(_, rng):
    return rng.sample(range(8), 2)


def make_accounts(c, replication):
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', "
            f"{replication}}}")
    c.query("CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH transactional_mode = 'full'")


def balances(c):
    keys = ', '.join(str(k) for k in range(CLIENTS + 1))
    rows = c.query(f'BEGIN TRANSACTION SELECT k, v FROM ks.t WHERE k IN ({keys}); '
                   'COMMIT TRANSACTION', cl='QUORUM').rows
    return {struct.unpack('>i', k)[0]: struct.unpack('>i', v)[0] for k, v in rows}


def crowd(connections, pair_of, turns):
    """Returns the median and the longest wait, in seconds."""
    inserts = ' '.join(f'INSERT INTO ks.t (k, v) VALUES ({k}, 0);' for k in range(CLIENTS + 1))
    connections[0].query(f'BEGIN TRANSACTION {inserts} COMMIT TRANSACTION', cl='QUORUM')
    together = threading.Barrier(CLIENTS)

    def client(number):
        c, rng, done = connections[number], random.Random(number), []
        move = c.prepare(MOVE)
        together.wait()
        for _ in range(turns):
            pair, began = pair_of(number, rng), time.monotonic()
            c.execute(move, [int4(k) for k in pair], cl='QUORUM')
            done.append((time.monotonic() - began, *pair))
        return done

    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        moves = sorted(m for done in pool.map(client, range(CLIENTS)) for m in done)
    median, longest = moves[len(moves) // 2][0], moves[-1][0]
    print(f'{pair_of.__name__}: {len(moves) / (time.monotonic() - began):.0f} a second, '
          f'median {median * 1000:.0f} ms, longest {longest * 1000:.0f} ms')
    expected = dict.fromkeys(range(CLIENTS + 1), 0)
    for _, source, target in moves:
        expected[source] -= 1
        expected[target] += 1
    assert balances(connections[-1]) == expected
    return median, longest


@pytest.mark.slow
def test_crowds_in_one_datacenter(make_cluster):
    # The time limits leave room for a machine that is busy with other tests.
    cluster = make_cluster({'dc1': 3}, 'cas_contention_timeout=20s', 'write_request_timeout=20s')
    connections = [cluster.wire(cluster.nodes[i % 3]) for i in range(CLIENTS)]
    make_accounts(connections[0], "'dc1': 3")
    for pair_of in one_row, eight_rows:
        crowd(connections, pair_of, 8)


@pytest.mark.long
@pytest.mark.unsanitized('measures time')
def test_crowds_in_datacenters_80_ms_apart(make_machines):
    m = make_machines({'us': 2, 'eu': 2}, '--cas-contention-timeout', '20s',
                      '--write-request-timeout', '20s', distance_ms=80)
    connections = []
    for i in range(CLIENTS):
        with m.inside(i % 4):
            connections.append(cqlwire.Connection(m.addresses[i % 4], 9042, 5, timeout_s=30))
    make_accounts(connections[0], "'us': 2, 'eu': 2")
    for pair_of, most_s in (one_row, 3), (eight_rows, 8):
        assert crowd(connections, pair_of, 8)[1] < most_s
