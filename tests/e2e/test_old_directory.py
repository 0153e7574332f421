"""Directories that earlier versions wrote open with this one and hold every row: one node's
(directories/v*.tar.gz) and those of three (directories/three-*.tar.gz). Those named v2 are of
commit 563ed6ae, and have the keyspace `more` of directories/record_features.py. Those named v3
are of commit 96b775a3, and also have the keyspace `packed` of directories/record_packed.py, as have
those that are named after their commit."""

import json
import pathlib
import re
import shutil
import subprocess

import pytest

import admin
import clusters
import releases
import shard_file
from test_snapshots import nodetool

DIRECTORIES = sorted((pathlib.Path(__file__).resolve().parent / 'directories').glob('v*.tar.gz'))


THREES = sorted(DIRECTORIES[0].parent.glob('three-*.tar.gz'))


def test_directories_are_recorded():
    assert DIRECTORIES and THREES


def extracted(archive, directory):
    subprocess.run(['tar', '--extract', '--file', archive, '-C', directory], check=True)
    return directory


@pytest.fixture(params=DIRECTORIES, ids=lambda p: p.name.split('.')[0])
def recorded(request, tmp_path):
    return extracted(request.param, tmp_path)


def differences(connection, answers):
    wrong = []
    for answer in answers:
        rows = [[v if v is None else v.hex() for v in row]
                for row in connection.query(answer['query']).rows]
        if rows != answer['rows']:
            wrong.append((answer['query'][:100], len(answer['rows']), len(rows),
                          [r for r in rows if r not in answer['rows']][:3]))
    return wrong


def has_keyspace(answers, name):
    return any(f' {name}.' in answer['query'] for answer in answers)


def test_every_row_is_there(make_node, recorded):
    answers = json.loads((recorded / 'answers.json').read_text())
    assert sum(len(a['rows']) for a in answers) > 300
    node = make_node('--cluster-name', 'recorded', directory_of_node=recorded / 'data')
    for restart in ('after a kill', 'after a flush', 'after another kill'):
        node.start()
        c = node.connect()
        assert not differences(c, answers), restart
        # It can be written to as well.
        c.query(f"INSERT INTO ks.truncated (k, v) VALUES (1000, {len(restart)})")
        assert c.query('SELECT v FROM ks.truncated WHERE k = 1000').rows == [
            [len(restart).to_bytes(4, 'big')]]
        c.query('DELETE FROM ks.truncated WHERE k = 1000')
        c.close()
        if restart == 'after a kill':
            assert node.terminate() == 0
        else:
            node.kill()


@pytest.mark.slow
def test_every_row_is_there_in_blocks(make_node, recorded):
    answers = json.loads((recorded / 'answers.json').read_text())
    node = make_node('--cluster-name', 'recorded', directory_of_node=recorded / 'data').start()
    nodetool(node, 'flush')
    ratios = r'Compression Ratio: (\S+)'
    nodetool(node, 'upgradesstables')
    assert any(0 < float(r) < 1 for r in re.findall(ratios, nodetool(node, 'tablestats', 'ks')))
    assert not differences(node.connect(), answers)
    node.kill()
    assert not differences(node.start().connect(), answers)
    assert 'no errors found' in nodetool(node, 'verify', '-f')
    if has_keyspace(answers, 'more'):
        work_goes_on(node.connect(), 'ONE')
    if has_keyspace(answers, 'packed'):
        transactions_go_on(node.connect(), 'ONE')


@pytest.mark.slow
def test_the_first_walk_gives_every_page_a_checksum(make_node, recorded):
    node = make_node('--cluster-name', 'recorded', directory_of_node=recorded / 'data').start()
    nodetool(node, 'garbagecollect')
    assert node.terminate() == 0
    for folder in (recorded / 'data' / 'shards').iterdir():
        assert not shard_file.without_checksum(folder)


def work_goes_on(c, level):
    """Writes into `more` that build on what was recorded there."""
    def ask(query):
        return c.query(query, cl=level).rows

    def numbers(query):
        return sorted(int.from_bytes(row[0], 'big') for row in ask(query))

    for k, owner in enumerate(('second', 'second', 'first')):
        serial = c.query(f'SELECT owner FROM more.locks WHERE k = {k}', cl='SERIAL')
        assert serial.rows == [[owner.encode()]]
        take = f"UPDATE more.locks SET owner = 'third' WHERE k = {k} IF owner = '{owner}'"
        assert [ask(take)[0][0], ask(take)[0][0]] == [b'\1', b'\0']
    ask('UPDATE more.counts SET n = n + 1 WHERE k = 0 AND c = 12')
    assert numbers('SELECT n FROM more.counts WHERE k = 0 AND c = 12') == [25]
    cart = 'SELECT collection_count(siblings(item)), context(item) FROM more.carts WHERE k = 1'
    assert numbers(cart) == [2]
    ask(f"UPDATE more.carts USING CONTEXT 0x{ask(cart)[0][1].hex()} SET item = 'both' WHERE k = 1")
    assert numbers(cart) == [1]
    had = numbers('SELECT c FROM more.indexed WHERE v = 1')
    ask(f'UPDATE more.indexed SET v = 7 WHERE k = {had[0] % 5} AND c = {had[0]}')
    for table in 'indexed', 'by_v':
        assert numbers(f'SELECT c FROM more.{table} WHERE v = 1') == had[1:]
        assert numbers(f'SELECT c FROM more.{table} WHERE v = 7') == had[:1]
    for a in 0, 11:  # below a range tombstone that was flushed, and one that was not
        ask(f'INSERT INTO more.groups (k, a, b) VALUES (0, {a}, 9) USING TIMESTAMP 99')
        assert 9 not in numbers(f'SELECT b FROM more.groups WHERE k = 0 AND a = {a}')


def transactions_go_on(c, level):
    """Writes into `packed` that build on what was recorded there."""
    def numbers(query):
        return sorted(int.from_bytes(row[0], 'big') for row in c.query(query, cl=level).rows)

    assert numbers('SELECT balance FROM packed.accounts') == [80, 100, 120]
    assert numbers('''BEGIN TRANSACTION LET a = (SELECT balance FROM packed.accounts WHERE k = 0);
        SELECT a.balance; IF a.balance = 80 THEN
            UPDATE packed.accounts SET balance -= 5 WHERE k = 0;
            UPDATE packed.accounts SET balance += 5 WHERE k = 2;
        END IF COMMIT TRANSACTION''') == [80]
    assert numbers('SELECT balance FROM packed.accounts') == [75, 100, 125]
    logged = 'SELECT "cdc$operation" FROM packed.orders_scylla_cdc_log'
    before = numbers(logged)
    c.query("INSERT INTO packed.orders (k, c, note) VALUES (9, 9, 'new')", cl=level)
    assert numbers(logged) == sorted([*before, 2, 9])  # an insert and its postimage


@pytest.fixture(params=['v3', 'v-e874b9a8', 'v-77b1b329'])
def packed(request, tmp_path):
    return extracted(DIRECTORIES[0].parent / f'{request.param}.tar.gz', tmp_path)


@pytest.mark.parametrize('packed', ['v3'], indirect=True)
def test_blocks_of_each_form_are_recorded(packed):
    forms = set()
    for path in packed.glob('data/shards/*/data.mdb'):
        with shard_file.ShardFile(path.parent) as f:
            forms.update(*(f.table(record).forms for record in f.records().values()))
    assert forms >= {'plain', 'lz4', 'zstd', 'lz4 with a dictionary', 'zstd with a dictionary',
                     'planes without rests', 'large', 'sections'}


def test_a_snapshot_is_restored(make_node, packed):
    saved = json.loads((packed / 'saved.json').read_text())
    node = make_node('--cluster-name', 'recorded', directory_of_node=packed / 'data').start()
    c = node.connect()
    c.query('DROP KEYSPACE packed')
    nodetool(node, 'restoresnapshot', '-t', 'recorded')
    assert not differences(c, saved)


def test_only_formats_after_the_previous_release_are_held_back(make_node, packed):
    node = make_node('--cluster-name', 'recorded', '--hold-new-formats', 'true',
                     directory_of_node=packed / 'data').start()
    node.connect().query('CREATE TABLE packed.later (k int PRIMARY KEY)')
    assert releases.format_of(node.directory) == releases.PREVIOUS_FORMAT
    nodetool(node, 'releaseformats')
    assert releases.format_of(node.directory) == releases.FORMAT


def test_an_idle_node_gets_all_features(make_node, packed):
    assert releases.format_of(make_node().start().directory) == releases.FORMAT
    node = make_node('--cluster-name', 'recorded', directory_of_node=packed / 'data').start()
    clusters.eventually(lambda: releases.format_of(node.directory) == releases.FORMAT)


def test_a_backup_is_restored(make_node, packed):
    node = make_node().start()
    nodetool(node, 'restorebackup', str(packed / 'backup'))
    assert not differences(node.connect(), json.loads((packed / 'saved.json').read_text()))


def test_work_goes_on(make_node, tmp_path):
    extracted(DIRECTORIES[0].parent / 'v2.tar.gz', tmp_path)
    node = make_node('--cluster-name', 'recorded', directory_of_node=tmp_path / 'data')
    work_goes_on(node.start().connect(), 'ONE')


def test_the_check_finds_a_lost_commit_log(make_node, recorded):
    """The proof that the test looks: without the log, what only it held is missed."""
    shutil.rmtree(recorded / 'data' / 'commitlog')
    node = make_node('--cluster-name', 'recorded', directory_of_node=recorded / 'data')
    try:
        node.start()
    except RuntimeError:
        return  # refused: as good
    assert differences(node.connect(), json.loads((recorded / 'answers.json').read_text()))


def test_a_later_format_is_refused(make_node, tmp_path):
    recorded = extracted(DIRECTORIES[0].parent / 'v3.tar.gz', tmp_path)  # without a checksum
    path = recorded / 'data' / 'format'
    path.write_text(re.sub(r'version \d+', 'version 999', path.read_text()))
    node = make_node(directory_of_node=recorded / 'data')
    with pytest.raises(RuntimeError) as e:
        node.start()
    assert 'version 999' in str(e.value)


def own_rows(cluster, node, query):
    """What a node answers by itself, as its own replica is the nearest."""
    c = cluster.wire(node)
    try:
        return sorted([None if v is None else v.hex() for v in row]
                      for row in c.query(f'{query} USING CONSISTENCY ONE').rows)
    finally:
        c.close()


def recorded_cluster(make_cluster, tmp_path, archive):
    extracted(archive, tmp_path)
    cluster = make_cluster({'dc1': 3}, 'dynamic_snitch=false', 'num_tokens=4', 'shards=2',
                           start=False)
    for number, node in enumerate(cluster.nodes, 1):
        data = cluster.directory / node / 'data'
        if data.exists():
            data.rmdir()
        shutil.move(tmp_path / str(number), data)
    return cluster


@pytest.mark.timeout(300)
@pytest.mark.parametrize('archive', THREES, ids=lambda p: p.name.split('.')[0])
@pytest.mark.slow
def test_three_nodes_come_back(make_cluster, tmp_path, archive):
    """At other addresses. The two that were last alive serve everything; what they kept for the
    third reaches it."""
    cluster = recorded_cluster(make_cluster, tmp_path, archive)
    first, second, third = cluster.nodes
    answers = json.loads((tmp_path / 'answers.json').read_text())
    assert sum(len(a['rows']) for a in answers) > 300
    cluster.expected_dead |= {third}
    cluster.start(first, second)
    for answer in answers:
        for node in first, second:
            assert own_rows(cluster, node,
                            answer['query']) == answer['rows'], (node, answer['query'])
    units = admin.Admin(first, cluster.directory / first / 'data').get(
        'autorepairstatus', units='true', keyspace='ks')['units']
    # all but what came after the repair
    assert {u['table'] for u in units if u['repaired_at']} == {'altered', 'rows', 'timed', 'wide'}
    cluster.start(third)
    for answer in answers:
        clusters.eventually(lambda a=answer: own_rows(cluster, third, a['query']) == a['rows'], 60,
                            f'{answer["query"]} on the third')
    if has_keyspace(answers, 'more'):
        for node in cluster.nodes:
            cluster.sees(node, 'ks.rows')
        c = cluster.wire(third)
        work_goes_on(c, 'QUORUM')
        if has_keyspace(answers, 'packed'):
            transactions_go_on(c, 'QUORUM')
        c.close()
