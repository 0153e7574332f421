"""The indexes, views and runs that release 1c597a3c has written (directories/record_runs.py)."""

import pathlib

from clusters import eventually
from directories.record_runs import OPTIONS, ROWS
from test_old_directory import extracted
from test_snapshots import nodetool

ARCHIVE = pathlib.Path(__file__).resolve().parent / 'directories' / 'runs-v4.tar.gz'


def test_they_answer_as_before_and_follow_writes(make_node, tmp_path):
    node = make_node(*OPTIONS, directory_of_node=extracted(ARCHIVE, tmp_path) / 'data')
    values = {k: k % 10 for k in range(ROWS)} | dict.fromkeys(range(5), 77) | {5: 88}

    def check(query):
        for table in 'early', 'late', 'early_by_n', 'late_by_n':
            for n in 1, 5, 77, 88:
                rows = query(f'SELECT k FROM ks.{table} WHERE n = {n}').rows
                assert sorted(int.from_bytes(k) for k, in rows) == [
                    k for k, own in values.items() if own == n], (table, n)
    for n, command in (1, 'flush'), (77, 'flush'), (1, 'compact'):
        query = node.start().connect().query
        check(query)
        eventually(lambda query=query: len(query('SELECT * FROM system."IndexInfo"').rows) == 2)
        values[1] = n
        for table in 'early', 'late':
            query(f'UPDATE ks.{table} SET n = {n} WHERE k = 1')
        nodetool(node, command)
        check(query)
        node.kill()
