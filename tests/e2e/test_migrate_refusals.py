"""A row that the target refuses is listed with its key, and the copy goes on."""

import pathlib
import re
import subprocess
import time

import pytest

from clusters import eventually
from sstables import write
from sstables.importing import ONE, migrate, numbers, plain_table
from test_migrate import pair  # noqa: F401
from test_sstables_old import expiring_key

TTL_MODE = "default_time_to_live = 86400 AND tombstone_gc = {'mode': 'ttl'}"


@pytest.fixture
def sides(pair):  # noqa: F811
    both = pair.source.connect(), pair.target.connect()
    for side, options in zip(both, ('default_time_to_live = 86400', TTL_MODE), strict=True):
        side.query(f'CREATE KEYSPACE ks WITH replication = {ONE}')
        side.query(f'CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c)) WITH {options}')
    return both


def refused_keys(said):
    path = pathlib.Path(re.search(r'reasons are in (\S+)', said)[1])
    return sorted(int(re.fullmatch(r'ks\.t k = (\d+) AND c = 0: .*TTL.*', line)[1])
                  for line in path.read_text().splitlines())


def fill(source, count, lasting):
    for k in range(count):
        source.query(f'INSERT INTO ks.t (k, c, v) VALUES ({k}, 0, 1)' +
                     ' USING TTL 0' * (k in lasting))


def test_each_run_lists_them_until_they_are_mended(pair, sides):  # noqa: F811
    source, target = sides
    fill(source, 100, lasting={7, 50})
    for options in (), (), ('--mirror',):
        done = pair.run(*options, 'ks', status=1)
        assert refused_keys(done.stderr) == [7, 50]
        assert 'k = 50' in done.stderr and done.stdout == ''
        assert sorted(numbers(target, 'SELECT k FROM ks.t')) == sorted({*range(100)} - {7, 50})
    # One that was copied before keeps its baseline.
    source.query('UPDATE ks.t USING TTL 0 SET v = 2 WHERE k = 8 AND c = 0')
    assert refused_keys(pair.run('ks', status=1).stderr) == [7, 8, 50]
    target.query("ALTER TABLE ks.t WITH tombstone_gc = {'mode': 'repair'}")
    assert '3 written' in pair.run('ks').stderr
    pair.run('--verify', 'ks')
    assert not list(pair.state.parent.glob('*.refused'))


def test_a_resumed_run_lists_those_of_the_killed_one(pair, sides):  # noqa: F811
    lasting = range(0, 1200, 10)
    fill(sides[0], 1200, lasting)
    with subprocess.Popen(pair.command('--rate', 30, 'ks'), stderr=subprocess.DEVNULL) as process:
        try:
            eventually(lambda: list(pair.state.parent.glob('*.refused')), 60)
            state = pathlib.Path(f'{pair.state}False')
            before = state.read_text()
            eventually(lambda: state.read_text() != before, 60)
        finally:
            process.kill()
    done = pair.run('ks', status=1)
    assert 'resuming' in done.stderr and refused_keys(done.stderr) == list(lasting)


def test_the_rest_of_an_sstable_is_imported(node, tmp_path):
    connection = plain_table(node.start(), f'WITH {TTL_MODE}')
    until = int(time.time()) + 80000
    rows = (write.row(0, b'v') if k % 1000 == 7 else expiring_key(0, 86400, until)
            for k in range(5000))
    data = b''.join(write.partition(k) + row + write.END for k, row in enumerate(rows))
    write.write(tmp_path / 'ks/t', 1, data)
    words = node, tmp_path / 'ks', '--state', tmp_path / 'state', '--allow-reappearing-rows'
    for _ in range(2):
        assert refused_keys(migrate(*words, status=1)) == list(range(7, 5000, 1000))
        assert len(connection.query('SELECT k FROM ks.t').rows) == 4995
    connection.query("ALTER TABLE ks.t WITH tombstone_gc = {'mode': 'repair'}")
    migrate(*words)
    assert len(connection.query('SELECT k FROM ks.t').rows) == 5000
