"""What release 7ad5839f has deleted and purged (directories/record_purges.py) stays deleted."""

import shutil

import pytest

import helenus
from clusters import eventually
from test_old_directory import extracted

TABLES = 'voted', 'lowered', 'forced'


@pytest.mark.slow
@pytest.mark.parametrize('holds', ['false', 'true'])
def test_deleted_rows_stay_deleted(make_cluster, tmp_path, holds):
    extracted(helenus.HERE / 'directories' / 'purges-v6.tar.gz', tmp_path)
    cluster = make_cluster({'dc1': 3}, 'num_tokens=4', 'shards=2', 'auto_repair.enabled=false',
                           f'hold_new_formats={holds}', start=False)
    for number, node in enumerate(cluster.nodes, 1):
        data = cluster.directory / node / 'data'
        data.rmdir()
        shutil.move(tmp_path / 'data' / str(number), data)
    cluster.start()
    first = cluster.nodes[0]
    eventually(lambda: 'completed successfully' in cluster.run(
        'nodetool', first, 'repair', '--paxos-only', 'ks', check=False), 60)
    query = cluster.wire(first).query
    for table in TABLES:
        assert query(f'SELECT p FROM ks.{table} WHERE p = 1', cl='SERIAL').rows == []
        assert query(f'SELECT p FROM ks.{table}', cl='ALL').rows == [[(2).to_bytes(4)]]
