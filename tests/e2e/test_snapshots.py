"""Snapshots, taken back, and what checks and rewrites the files: nodetool snapshot, listsnapshots,
clearsnapshot, restoresnapshot, compact, verify, scrub."""

import collections
import json
import re
import shutil
import signal
import subprocess
import time

import pytest

import clusters
import dynamo
from faults import Faults
from helenus import cqlwire
from test_nodetool import nodetool as at, program

pytestmark = pytest.mark.timeout(300)
ROWS = 2000


def nodetool(node, *words, status=0):
    done = subprocess.run([program(), '-p', str(node.admin_port), *words], capture_output=True,
                          text=True, timeout=120)
    assert done.returncode == status, (words, done.returncode, done.stdout, done.stderr)
    return done.stdout if status == 0 else done.stdout + done.stderr


def fill(c, keyspace='ks', tables=('t',), rows=ROWS):
    """Not compressed: their texts can be found in the files, which are as large as the rows."""
    c.query(f"CREATE KEYSPACE {keyspace} WITH replication = "
            f"{{'class': 'SimpleStrategy', 'replication_factor': 1}}")
    for table in tables:
        c.query(f'CREATE TABLE {keyspace}.{table} (k int, c int, v text, s set<int>, PRIMARY KEY '
                f"(k, c)) WITH compression = {{'enabled': false}}")
        for start in range(0, rows, 100):
            c.query('BEGIN UNLOGGED BATCH ' + ' '.join(
                f"INSERT INTO {keyspace}.{table} (k, c, v, s) VALUES ({i // 10}, {i % 10}, "
                f"'value-{i:06d}!', {{1, {i}}});"
                for i in range(start, min(start + 100, rows))) + ' APPLY BATCH')


def content(c, table='ks.t'):
    return sorted(map(tuple, c.query(f'SELECT k, c, v, s, writetime(v) FROM {table}').rows))


def listed(node, *options):
    """(tag, keyspace, table): (size, creation, expiry)."""
    lines = nodetool(node, 'listsnapshots', *options).splitlines()
    assert lines[0] == 'Snapshot Details: '
    out = {}
    for line in lines[2:]:
        m = re.match(r'(\S+) +(\S+) +(\S+) +([\d.]+ \S+) +([\d.]+ \S+) +(\d{4}-\S+Z) *(\S*) *$',
                     line)
        if m:
            assert m[4] == m[5]
            out[m[1], m[2], m[3]] = (m[4], m[6], m[7])
    return out


def directory_of(node, tag):
    return node.directory / 'snapshots' / tag


def test_a_snapshot_is_taken_back(make_node):
    node = make_node().start()
    c = node.connect()
    fill(c, tables=('t', 'u'), rows=500)
    before = content(c)
    assert 'with snapshot name [first] and options {skipFlush=false}\nSnapshot directory: first\n' in nodetool(
        node, 'snapshot', '-t', 'first', 'ks')
    assert set(listed(node)) == {('first', 'ks', 't'), ('first', 'ks', 'u')}

    # What came later is newer, and stays; an emptied table is as it was.
    c.query("UPDATE ks.t SET v = 'later' WHERE k = 0 AND c = 0")
    c.query('DELETE FROM ks.t WHERE k = 1')
    assert 'Restored ks.t, ks.u from snapshot first: 1000 rows' in nodetool(node, 'restoresnapshot',
                                                                            '-t', 'first')
    later = content(c)
    assert len(later) == 490 and later[0][2] == b'later'
    c.query('TRUNCATE ks.t')
    assert content(c) == []
    assert 'Restored ks.t from' in nodetool(node, 'restoresnapshot', '-t', 'first', '-kt', 'ks.t')
    assert content(c) == before

    # A table that was dropped is made again by its statement, here with columns that come in
    # another order.
    c.query('DROP TABLE ks.t')
    assert 'Made table ks.t\n' in nodetool(node, 'restoresnapshot', '-t', 'first', 'ks')
    assert content(c) == before
    c.query('DROP TABLE ks.t')
    create = re.search(r'CREATE TABLE ks\.t .*?;',
                       (directory_of(node, 'first') / 'schema.cql').read_text(), re.S)[0]
    assert 'v text' in create
    c.query(create.replace('    v text,\n', ''))
    c.query('ALTER TABLE ks.t ADD v text')
    nodetool(node, 'restoresnapshot', '-t', 'first', '-kt', 'ks.t')
    assert content(c) == before
    node.terminate()
    node.start()
    assert content(node.connect()) == before


def test_a_lost_node_is_made_anew_of_a_snapshot(make_node):
    """As the manual says: an empty directory, the schema, the saved files, one command."""
    lost, fresh = make_node(), make_node()
    c = lost.start().connect()
    fill(c)
    before = content(c)
    nodetool(lost, 'snapshot', '-t', 'saved')
    lost.terminate()
    saved = lost.directory.parent / 'elsewhere'
    shutil.move(directory_of(lost, 'saved'), saved)
    shutil.rmtree(lost.directory)
    c = fresh.start().connect()
    for statement in re.findall(r'CREATE .*?;', (saved / 'schema.cql').read_text(), re.S):
        c.query(statement)
    shutil.copytree(saved, directory_of(fresh, 'saved'))
    nodetool(fresh, 'restoresnapshot', '-t', 'saved')
    assert content(c) == before
    fresh.kill()
    assert content(fresh.start().connect()) == before


@pytest.mark.slow
def test_what_is_dropped_is_kept(make_node):
    node = make_node('--auto-snapshot-ttl', '1d').start()
    c = node.connect()
    fill(c, tables=('t', 'u', 'empty'), rows=500)
    c.query('TRUNCATE ks.empty')
    nodetool(node, 'clearsnapshot', '--all')
    c.query('ALTER TABLE ks.u WITH allow_auto_snapshot = false')
    before = content(c)
    c.query('TRUNCATE ks.t')
    c.query('TRUNCATE ks.u')
    c.query('TRUNCATE ks.empty')
    (key, (size, _, expiry)), = listed(node).items()
    assert re.fullmatch(r'truncated-\d{13}-t',
                        key[0]) and key[1:] == ('ks', 't') and size != '0 bytes' and expiry
    c.query("INSERT INTO ks.t (k, c, v) VALUES (-1, 0, 'after')")
    node.kill()
    c = node.start().connect()
    assert len(content(c)) == 1
    nodetool(node, 'restoresnapshot', '-t', key[0])
    assert content(c)[:-1] == before

    # All of a keyspace, and back.
    c.query('DELETE FROM ks.t WHERE k = -1')
    c.query("INSERT INTO ks.empty (k, c) VALUES (1, 1)")
    c.query('DROP KEYSPACE ks')
    dropped, = {k[0] for k in listed(node) if k[0].startswith('dropped-')}
    assert re.fullmatch(r'dropped-\d{13}-ks', dropped)
    assert {k[2] for k in listed(node) if k[0] == dropped} == {'t', 'empty'}
    for statement in re.findall(r'CREATE .*?;',
                                (directory_of(node, dropped) / 'schema.cql').read_text(), re.S):
        c.query(statement)
    nodetool(node, 'compact')
    assert 'no rows of ks.u' in nodetool(node, 'restoresnapshot', '-t', dropped, status=2)
    assert content(c) == before

    # Cleared, its room is free again.
    nodetool(node, 'clearsnapshot', '--all')
    nodetool(node, 'flush')
    nodetool(node, 'compact')
    with_all = sum(f.stat().st_size for f in (node.directory / 'shards').glob('*/data.mdb'))
    c.query('TRUNCATE ks.t')
    nodetool(node, 'clearsnapshot', '--all')
    nodetool(node, 'compact')
    assert sum(f.stat().st_size for f in (node.directory / 'shards').glob('*/data.mdb')) < with_all
    assert 'There are no snapshots' in nodetool(node, 'listsnapshots')


@pytest.mark.parametrize('count', [pytest.param(300, marks=pytest.mark.slow),
                                   pytest.param(2600, marks=pytest.mark.long)])
def test_a_keyspace_of_many_tables_is_kept(make_node, count):
    node = make_node().start()
    c = node.connect()
    fill(c, 'other', rows=1)
    fill(c, tables=[f't{i}' for i in range(count)], rows=1)
    c.query('DROP KEYSPACE ks')
    c.query('TRUNCATE other.t')  # a later snapshot does not displace it
    nodetool(node, 'flush')
    node.kill()
    c = node.start().connect()
    tag, = {key[0] for key in listed(node) if key[1] == 'ks'}
    assert f': {count} rows' in nodetool(node, 'restoresnapshot', '-t', tag)
    assert len(content(c, f'ks.t{count - 1}')) == 1


def test_a_missing_volume_of_snapshots_frees_no_rows(make_node):
    node = make_node('--shards', '1').start()
    c = node.connect()
    fill(c, rows=10)
    before = content(c)
    c.query('TRUNCATE ks.t')
    (tag, *_), = listed(node)
    node.terminate()
    place = node.directory / 'snapshots'
    away = place.rename(node.directory / 'away')
    place.symlink_to(node.directory / 'volume')
    c = node.start().connect()
    fill(c, 'other', rows=1)
    nodetool(node, 'flush')  # it would empty a table that nothing keeps
    away.rename(node.directory / 'volume')
    nodetool(node, 'restoresnapshot', '-t', tag)
    assert content(c) == before


def is_overdue(node):
    return 'snapshot_overdue' in subprocess.run([program(), '-p', str(node.admin_port), 'health'],
                                                capture_output=True, text=True, timeout=60).stdout


def test_rows_stay_until_their_snapshot_can_be_written(make_node):
    node = make_node('--shards', '2').start()
    c = node.connect()
    fill(c, 'unwanted', rows=10)
    fill(c, 'older', rows=10)
    c.query('DROP TABLE older.t')
    fill(c, rows=100)
    nodetool(node, 'flush')
    obstacle = node.directory / 'snapshots'
    moved = obstacle.rename(node.directory / 'moved')
    obstacle.write_text('not a directory')
    c.query("INSERT INTO ks.t (k, c, v) VALUES (-1, 0, 'in memory')")
    first = content(c)
    c.query('TRUNCATE ks.t')
    assert content(c) == []
    c.query("INSERT INTO ks.t (k, c, v) VALUES (-2, 0, 'second')")
    second = content(c)
    c.query('DROP KEYSPACE ks')
    c.query('DROP TABLE unwanted.t')
    fill(c, rows=0)
    assert is_overdue(node) and not listed(node)
    nodetool(node, 'clearsnapshot', '--all', '--', 'unwanted')
    assert 'was given up by clearsnapshot' in node.log.read_text()
    node.kill()
    c = node.start().connect()
    assert is_overdue(node) and content(c) == []
    nodetool(node, 'flush')
    node.process.send_signal(signal.SIGSTOP)  # it must not see a directory that is empty
    obstacle.unlink()
    moved.rename(obstacle)
    node.process.send_signal(signal.SIGCONT)
    clusters.eventually(lambda: not is_overdue(node))
    older, dropped, truncated = sorted(key[0] for key in listed(node))
    assert ': 10 rows' in nodetool(node, 'restoresnapshot', '-t', older)
    nodetool(node, 'restoresnapshot', '-t', dropped)
    assert content(c) == second
    c.query('TRUNCATE ks.t')
    nodetool(node, 'restoresnapshot', '-t', truncated)
    assert content(c) == first


def test_delete_table_leaves_a_snapshot(make_cluster):
    cluster = make_cluster({'dc1': 1}, f'dynamodb_port={dynamo.PORT}')
    node, = cluster.nodes
    db = dynamo.client(dynamo.url_of(node))
    dynamo.create(db, 'items', {'p': 'S'},
                  StreamSpecification={'StreamEnabled': True, 'StreamViewType': 'KEYS_ONLY'})
    db.put_item(TableName='items', Item={'p': dynamo.S('before')})
    obstacle = cluster.directory / node / 'data/snapshots'
    obstacle.write_text('not a directory')
    db.delete_table(TableName='items')
    clusters.eventually(lambda: db.list_tables()['TableNames'] == [])
    obstacle.unlink()
    clusters.eventually(lambda: 'dropped-' in at(node, 'listsnapshots'))
    at(node, 'restoresnapshot', '-t', re.search(r'dropped-\S+', at(node, 'listsnapshots'))[0])
    assert db.scan(TableName='items')['Items'] == [{'p': dynamo.S('before')}]


@pytest.mark.slow
@pytest.mark.parametrize('is_killed', [False, True])
def test_a_flush_that_hangs_only_delays_the_snapshot(make_node, tmp_path, is_killed):
    faults = Faults(tmp_path)
    node = make_node('--shards', '2', '--loops', '1').start(env=faults.environment)
    c = node.connect()
    fill(c, rows=500)
    written = content(c)
    with faults.stuck(node.process.pid, 'jobs'):
        clusters.eventually(lambda: faults.get('thread_has_stopped'))
        c.query('DROP KEYSPACE ks')
        fill(c, rows=0)
        assert content(c) == [] and not listed(node)
        if is_killed:
            node.kill()
            c = node.start().connect()
    clusters.eventually(lambda: listed(node))
    tag, = {key[0] for key in listed(node)}
    nodetool(node, 'restoresnapshot', '-t', tag)
    assert content(c) == written


@pytest.mark.slow
def test_snapshots_displace_only_their_namesakes(make_node):
    node = make_node('--shards', '1').start()
    c = node.connect()
    fill(c, 'shop', rows=1)
    fill(c, tables=('scratch', 'other', 'last', 'empty'), rows=0)
    c.query('DROP TABLE shop.t')

    def truncate(table, times=1):
        for _ in range(times):
            c.query(f'INSERT INTO ks.{table} (k, c) VALUES (1, 1)')
            c.query(f'TRUNCATE ks.{table}')

    def counts():
        return collections.Counter(key[2] for key in listed(node))

    truncate('scratch')
    oldest, = {key[0] for key in listed(node) if key[2] == 'scratch'}
    truncate('scratch', 256)
    assert counts() == {'t': 1, 'scratch': 256}
    assert f'snapshot {oldest} was deleted' in node.log.read_text()
    truncate('other', 256)
    assert counts() == {'t': 1, 'scratch': 256, 'other': 255}
    with pytest.raises(cqlwire.CqlError, match='limit of 512 automatic snapshots.*clearsnapshot'):
        truncate('last')
    assert len(content(c, 'ks.last')) == 1
    c.query('DROP TABLE ks.empty')
    nodetool(node, 'clearsnapshot', '--all', '--', 'shop')
    c.query('DROP TABLE ks.last')


@pytest.mark.slow
def test_every_node_keeps_its_part(make_cluster):
    """TRUNCATE on three replicas is undone by one command, also for one without a snapshot."""
    cluster = make_cluster({'dc1': 3}, 'auto_repair.enabled=false')
    first, second, third = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v text)')
    for i in range(300):
        session.execute(clusters.statement(f"INSERT INTO ks.t (k, v) VALUES ({i}, 'v{i}')", 'ALL'))

    def count(node, level):
        return len(
            list(cluster.session(node).execute(clusters.statement('SELECT k, v FROM ks.t', level))))
    session.execute('TRUNCATE ks.t')
    assert count(second, 'ALL') == 0
    tag = re.search(r'^(truncated-\d+-t) ', at(second, 'listsnapshots'), re.M)[1]
    at(third, 'clearsnapshot', '--all')
    at(second, 'restoresnapshot', '-t', tag)
    cluster.stop(first, second)
    assert count(third, 'ONE') == 300


def test_nothing_is_kept_when_not_wanted(make_node):
    node = make_node('--auto-snapshot', 'false').start()
    c = node.connect()
    fill(c, rows=20)
    c.query('TRUNCATE ks.t')
    c.query('DROP TABLE ks.t')
    assert 'There are no snapshots' in nodetool(node, 'listsnapshots')


def test_what_is_listed_and_cleared(make_node):
    node = make_node().start()
    c = node.connect()
    fill(c, tables=('t', 'u'), rows=20)
    fill(c, 'other', rows=20)
    assert 'There are no snapshots' in nodetool(node, 'listsnapshots')
    named = re.search(r'Snapshot directory: (\d{13})\n', nodetool(node, 'snapshot'))[1]
    assert abs(int(named) / 1000 - time.time()) < 60
    tables = {('ks', 't'), ('ks', 'u'), ('other', 't')}
    assert {k[1:] for k in listed(node)} == tables
    nodetool(node, 'snapshot', '-t', 'a', '--table', 't', 'ks')
    assert 'Snapshot a already exists.' in nodetool(node, 'snapshot', '-t', 'a', 'ks', status=1)
    nodetool(node, 'snapshot', '-t', 'a', '-kt', 'ks.u,other.t', '--ttl', '1h')
    a = {k: v for k, v in listed(node).items() if k[0] == 'a'}
    assert {k[1:] for k in a} == tables
    assert a['a', 'ks', 't'][2] == '' and a['a', 'ks', 'u'][2].endswith('Z')
    assert set(listed(node, '-nt')) == {(named, *t) for t in tables} | {('a', 'ks', 't')}
    for words, said in ((('-t', 'b', 'nosuch'), 'Keyspace nosuch does not exist'),
                        (('-t', 'b', '-kt', 'ks.nosuch'), 'Unknown keyspace/cf pair (ks.nosuch)'),
                        (('-t', 'b/c'), 'Snapshot name cannot contain /'),
                        (('--ttl', '59s'), 'ttl for snapshot must be at least 60 seconds'),
                        (('--ttl', 'soon'), 'Invalid duration: soon')):
        assert said in nodetool(node, 'snapshot', *words, status=1)

    # The sizes are those of the files.
    def bytes_of(path):
        return sum(f.stat().st_size for f in path.rglob('shards.dump'))
    size, unit = listed(node)['a', 'ks', 't'][0].split()
    assert float(size) * {'KiB': 1024, 'MiB': 1 << 20}[unit] == pytest.approx(
        bytes_of(directory_of(node, 'a')), rel=0.01)

    both = int(re.search(r'Space used by snapshots \(total\): (\d+)',
                         nodetool(node, 'tablestats', 'ks.t'))[1])
    assert both == bytes_of(directory_of(node, 'a')) + bytes_of(
        directory_of(node, named) / 'ks' / 't')

    nodetool(node, 'clearsnapshot', '-t', named, 'ks')
    assert {k for k in listed(node) if k[0] == named} == {(named, 'other', 't')}
    assert not (directory_of(node, named) / 'ks').exists()
    nodetool(node, 'clearsnapshot', '--older-than', '1h')
    nodetool(node, 'clearsnapshot', '--older-than-timestamp', '2022-12-03T10:15:30Z')
    assert len(listed(node)) == 4
    nodetool(node, 'clearsnapshot', '-t', 'a')
    assert set(listed(node)) == {(named, 'other', 't')}
    nodetool(node, 'clearsnapshot', '--all')
    assert 'There are no snapshots' in nodetool(node, 'listsnapshots')
    assert list((node.directory / 'snapshots').iterdir()) == []


def test_unflushed_rows_are_left_out_when_asked(make_node):
    node = make_node().start()
    c = node.connect()
    fill(c, rows=20)
    nodetool(node, 'snapshot', '-t', 'nothing', '-sf', 'ks')
    assert listed(node)['nothing', 'ks', 't'][0] == '0 bytes'
    nodetool(node, 'snapshot', '-t', 'all', 'ks')
    assert listed(node)['all', 'ks', 't'][0] != '0 bytes'


@pytest.mark.slow
def test_an_expired_snapshot_goes_by_itself(make_node):
    node = make_node().start()
    fill(node.connect(), rows=20)
    nodetool(node, 'snapshot', '-t', 'short', '--ttl', '1h')
    nodetool(node, 'snapshot', '-t', 'long', '--ttl', '1d')
    node.terminate()
    path = directory_of(node, 'short') / 'manifest.json'
    manifest = json.loads(path.read_text())
    manifest['expires_ms'] = int(time.time() * 1000) + 2000
    path.write_text(json.dumps(manifest))
    node.start()
    clusters.eventually(lambda: {k[0] for k in listed(node)} == {'long'}, 60, 'the snapshot to go')
    assert not directory_of(node, 'short').exists() and directory_of(node, 'long').exists()


def test_a_half_made_snapshot_is_never_listed(make_node):
    node = make_node().start()
    c = node.connect()
    fill(c, tables=('t', 'u'))
    tops = node.directory / 'snapshots'
    for attempt in range(20):
        taking = subprocess.Popen([program(), '-p', str(node.admin_port), 'snapshot', '-t',
                                   f'half{attempt}'],
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        while taking.poll() is None and not list(tops.glob('.new-*')):
            pass
        node.kill()
        taking.wait(30)
        caught = list(tops.glob('.new-*'))
        node.start()
        clusters.eventually(lambda: not list(tops.glob('.*')), 30, 'the removal of what is left')
        if caught:
            break
    assert caught, 'the process was never killed in the middle'
    assert f'half{attempt}' not in {k[0] for k in listed(node)}
    assert len(content(node.connect())) == ROWS


def test_a_node_answers_while_it_deletes_a_snapshot(make_node, tmp_path):
    """The thread that answers nodetool also gossips."""
    faults = Faults(tmp_path)
    node = make_node().start(env=faults.environment)
    fill(node.connect(), rows=100)
    nodetool(node, 'snapshot', 'ks')
    faults.set(trash_is_stuck=1)
    clearing = subprocess.Popen([program(), '-p', str(node.admin_port), 'clearsnapshot', '--all'])
    clusters.eventually(lambda: faults.get('thread_has_stopped'))
    assert not listed(node) and clearing.poll() is None
    node.kill()
    assert clearing.wait(30) != 0
    assert len(content(node.start(env=faults.environment).connect())) == 100
    assert any((node.directory / 'snapshots').iterdir())
    faults.set(trash_is_stuck=0)
    clusters.eventually(lambda: not any((node.directory / 'snapshots').iterdir()))


def flip(node, needle):
    """Flips a bit of each stored place of that text. How many."""
    flipped = 0
    for path in (node.directory / 'shards').glob('*/data.mdb'):
        data = bytearray(path.read_bytes())
        at = data.find(needle)
        while at >= 0:
            data[at] ^= 4
            flipped += 1
            at = data.find(needle, at + 1)
        path.write_bytes(data)
    return flipped


@pytest.mark.slow
def test_damage_is_found(make_node):
    node = make_node().start()
    c = node.connect()
    fill(c, tables=('t', 'u'))
    before = content(c)
    nodetool(node, 'snapshot', '-t', 'good', 'ks')
    assert re.search(r'Checked 2 tables, 4000 entries, .* no errors found',
                     nodetool(node, 'verify', '-f', 'ks'))
    assert 'verify is disabled unless' in nodetool(node, 'verify', 'ks', status=1)
    node.terminate()
    assert flip(node, b'value-000123!') >= 2
    node.start()
    text = nodetool(node, 'verify', '-f', 'ks', status=2)
    lost = int(re.search(r'ks.t: (\d+) of 2000 entries cannot be read\n', text)[1])
    assert 1 <= lost <= 30  # a piece
    assert f'ks.u: {lost} of 2000 entries cannot be read\n' in text
    # It only looked: its tree still says what was there.
    assert 'in the Merkle tree are wrong' in text
    assert nodetool(node, 'verify', '-f', 'ks', status=2) == text
    scrubbed = nodetool(node, 'scrub', 'ks', status=2)
    assert 'were wrong, and have been corrected' in scrubbed
    assert f'{lost} of 2000 entries cannot be read' in scrubbed
    again = nodetool(node, 'verify', '-f', 'ks', status=2)
    assert f'{lost} of 2000 entries cannot be read' in again and 'Merkle tree' not in again

    # No other replica has it: dropped, the others can be read again, and a snapshot brings it back.
    c = node.connect()
    with pytest.raises(Exception, match='(?i)fail'):
        content(c)
    assert f'ks.t: {lost} damaged entries dropped\n' in nodetool(node, 'scrub', '-s', 'ks', 't')
    assert 'no errors found' in nodetool(node, 'verify', '-f', 'ks', 't')
    gone = set(before) - set(content(c))
    assert len(content(c)) == ROWS - lost == ROWS - len(gone)
    assert b'value-000123!' in {row[2] for row in gone}
    nodetool(node, 'restoresnapshot', '-t', 'good', '-kt', 'ks.t')
    assert content(c) == before


@pytest.mark.slow
def test_compact_gives_free_pages_back(make_node):
    node = make_node().start()
    c = node.connect()
    fill(c, tables=('t', 'u'), rows=4000)
    before = content(c)
    nodetool(node, 'flush')
    c.query('DROP TABLE ks.u')
    nodetool(node, 'clearsnapshot', '--all')
    nodetool(node, 'flush')

    def file_bytes():
        return sum(f.stat().st_size for f in (node.directory / 'shards').glob('*/data.mdb'))
    large = file_bytes()
    m = re.match(r'Rewrote ([\d.]+) MiB as ([\d.]+ \S+): ([\d.]+ \S+) freed\n'
                 r'ks.t: purged 0 tombstones\n  kept \d+: within gc_grace_seconds.*\n$',
                 nodetool(node, 'compact'))
    assert m and file_bytes() < 0.8 * large
    assert content(c) == before
    c.query("INSERT INTO ks.t (k, c, v) VALUES (-1, 0, 'after')")
    node.kill()
    assert len(content(node.start().connect())) == len(before) + 1
    assert 'Keyspace [nosuch] does not exist.' in nodetool(node, 'compact', 'nosuch', status=1)


def test_a_copy_older_than_tombstones_needs_an_option(make_node, tmp_path):
    node = make_node()
    c = node.start().connect()
    fill(c, tables=('old', 'young', 'at_once', 'never'), rows=10)
    c.query('ALTER TABLE ks.old WITH gc_grace_seconds = 0')
    c.query("ALTER TABLE ks.at_once WITH tombstone_gc = {'mode': 'immediate'}")
    c.query("ALTER TABLE ks.never WITH gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'disabled'}")
    for what, where in ('snapshot', ('-t', 'x')), ('backup', (str(tmp_path / 'backups'),)):
        nodetool(node, what, *where, 'ks')
        said = nodetool(node, f'restore{what}', *where, status=1)
        assert set(re.findall(r'ks\.(\w+)', said)) == {'at_once', 'old'}
        done, *lines = nodetool(node, f'restore{what}', *where,
                                '--allow-reappearing-rows').splitlines()
        assert done.startswith('Restored')
        assert sorted(line for line in lines if line.startswith('Warning')) == [
            f'Warning: rows that were deleted from ks.{table} since the {what} was made may have '
            f'reappeared, because its {cause}'
            for table, cause in [('at_once', 'tombstone_gc is immediate'),
                                 ('old', 'gc_grace_seconds have passed')]]
        c.query('DROP KEYSPACE ks')
        assert 'reappear' not in nodetool(node, f'restore{what}', *where)


def test_a_backup_in_the_data_directory_warns(make_node, tmp_path):
    node = make_node().start()
    (tmp_path / 'link').symlink_to(node.directory)
    assert 'inside the data directory' in nodetool(node, 'backup', str(tmp_path / 'link/backups'))
    assert 'Warning' not in nodetool(node, 'backup', f'{node.directory}-backups')
