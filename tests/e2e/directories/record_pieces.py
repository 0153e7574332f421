#!/usr/bin/env python3
"""Records a node with tables of numbers, for test_old_pieces.py.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_pieces.py pieces-v7

Release 7ad5839f stores these rows in planes and with strides. Shard files of version 7 have them in
columns. The script runs itself with a clock that is two years behind, as the test writes over the
recording.
"""

import pathlib
import random
import struct
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent)]

import helenus  # noqa: E402
from record_runs import main  # noqa: E402

OPTIONS = ['--shards', '1', '--cluster-name', 'recorded']
int32, int64, float32, float64 = (struct.Struct(f'>{code}').pack for code in 'iqfd')
TEN_YEARS_S = 10 * 365 * 86400


def tables():
    """By name: the types of the cells, the TTL, and the cells of each row. None is a null."""
    r = random.Random(61)

    def reading(i):
        return [float32(r.randrange(200, 230) / 10), int32(i * i - 5000),
                r.choice([b'ok', b'warning']), int64(r.choice([-2**63, 7, 2**40])),
                float64(r.random()) if i % 9 else None, b'note %d' % r.randrange(1000)]
    return {
        'points': (['double'], TEN_YEARS_S,
                   [[float64(r.randrange(999) / 100)] for _ in range(300)]),
        'readings': (['float', 'int', 'text', 'bigint', 'double', 'text'], 0,
                     [reading(i) for i in range(300)]),
        'wide': (['double'] * 120, 0,
                 [[float64(r.randrange(1 + c % 50)) for c in range(120)] for _ in range(24)]),
    }


def columns(types):
    return [f'v{i:03}' for i in range(len(types))]


def create(connection, replicas):
    connection.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                     f"'replication_factor': {replicas}}}")
    for name, (types, ttl_s, _) in tables().items():
        cells = ', '.join(f'{column} {kind}' for column, kind in zip(columns(types), types))
        connection.query(f'CREATE TABLE ks.{name} (k int, c bigint, {cells}, PRIMARY KEY (k, c)) '
                         f'WITH default_time_to_live = {ttl_s} AND gc_grace_seconds = 2000000000')


def write(connection, is_wanted=lambda number: True):
    for name, (types, _, rows) in tables().items():
        insert = connection.prepare(f'INSERT INTO ks.{name} (k, c, {", ".join(columns(types))}) '
                                    f'VALUES (0, ?{", ?" * len(types)})')
        for i, cells in enumerate(rows):
            if is_wanted(i):
                connection.execute(insert, [int64(i * 1000), *cells])


def check(connection):
    for name, (types, _, rows) in tables().items():
        select = f'SELECT {", ".join(columns(types))} FROM ks.{name} WHERE k = 0'
        assert connection.query(select).rows == rows, name
        assert connection.query(f'{select} ORDER BY c DESC').rows == rows[::-1], name
        assert connection.query(f'{select} AND c = 9000').rows == [rows[9]], name


def record(directory):
    node = helenus.Node(directory, OPTIONS).start()
    connection = node.connect()
    create(connection, 1)
    write(connection, lambda number: number % 2)
    time.sleep(1)  # so that the expiry times of a piece differ
    write(connection, lambda number: number % 2 == 0)
    assert node.terminate() == 0


if __name__ == '__main__':
    main(record)
