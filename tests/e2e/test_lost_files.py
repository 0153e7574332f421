"""Files of a data directory that are damaged or missing at a start (server/run/lost_files.h): the
node has all rows, or rebuilds them from its peers, or refuses to start and says what to do."""

import os
import re
import shutil
import subprocess

import pytest

import admin
import cqlwire
import faults
from clusters import eventually
from test_format import nodetool

pytestmark = pytest.mark.sanitized

ROWS = 200
SMALL = ('--shards', '2', '--disk-reserve', '0MiB', '--commitlog-segment-size', '1MiB')
# These tests find a record by its value. test_commit_log.py damages compressed records.
OPTIONS = (*SMALL, '--commitlog-compression', 'NoopCompressor')
UNCOMPRESSED = 'commitlog_compression=NoopCompressor'
RECOVER = ['--recover-lost-files', 'true']


def value(k):
    return b'value-%06d' % k


def create(c, factor=1):
    c.query("CREATE KEYSPACE ks WITH replication = "
            f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')


def write(c, keys, cl='ONE'):
    """In batches, as each write waits for a sync."""
    insert, keys = c.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)'), list(keys)
    for at in range(0, len(keys), 10):
        c.batch([(insert, [k.to_bytes(4), value(k)]) for k in keys[at:at + 10]], kind=1, cl=cl)


def keys_of(c):
    rows = c.query('SELECT k, v FROM ks.t').rows
    assert all(v == value(int.from_bytes(k)) for k, v in rows)
    return {int.from_bytes(k) for k, _ in rows}


def api(node):
    return admin.Admin(node.host, node.directory, node.admin_port)


def segments(directory):
    return sorted((directory / 'commitlog').glob('commitlog-0*'))


def flip(path, at, bit=1):
    with open(path, 'r+b') as f:
        os.pwrite(f.fileno(), bytes([os.pread(f.fileno(), 1, at)[0] ^ bit]), at)


def flip_record(directory, k):
    [path] = [p for p in segments(directory) if value(k) in p.read_bytes()]
    flip(path, path.read_bytes().index(value(k)))


def refusal(node):
    """The one line with which a start ends."""
    done = subprocess.run(node.command(), capture_output=True, text=True, timeout=60)
    assert done.returncode == 1, done
    [line] = [x for x in done.stderr.splitlines() if x.startswith('helenusd: ')]
    return line


def empty(directory):
    shutil.rmtree(directory)
    directory.mkdir()


@pytest.fixture
def filled(make_node):
    """A node that runs, with one segment of flushed rows from an earlier start, and one of rows
    that are only in the log."""
    node = make_node(*OPTIONS).start()
    create(node.connect())
    write(node.connect(), range(ROWS))
    assert node.terminate() == 0
    write(node.start().connect(), range(ROWS, 2 * ROWS))
    return node


def is_whole(node, lost=()):
    """Also after more writes and another crash."""
    wanted = set(range(2 * ROWS)) - set(lost)
    assert keys_of(node.start().connect()) == wanted
    write(node.connect(), range(1000, 1020))
    node.kill()
    node.options = list(OPTIONS)
    assert keys_of(node.start().connect()) == wanted | set(range(1000, 1020))


# --- Small files ---

@pytest.mark.parametrize('damage', ['bit', 'removed'])
def test_format_is_restored_from_its_copy(filled, damage):
    filled.kill()
    path = filled.directory / 'format'
    good = path.read_bytes()
    if damage == 'bit':
        flip(path, good.index(b'ignore_msb ') + len('ignore_msb '))
    else:
        path.unlink()
    is_whole(filled)
    assert path.read_bytes() == good


def test_data_without_any_format_is_refused(filled):
    filled.kill()
    for name in 'format', 'format.copy':
        (filled.directory / name).unlink()
    assert 'format is missing' in refusal(filled)


@pytest.mark.parametrize('name', ['manifest.json', 'schema'])
def test_a_damaged_snapshot_is_not_restored(filled, name):
    nodetool(filled, 'snapshot', '-t', 'one', 'ks')
    filled.connect().query('TRUNCATE ks.t')
    path = filled.directory / 'snapshots/one' / name
    good = path.read_bytes()
    flip(path, re.search(rb'"shards": \[\s*(0)', good).start(1) if name == 'manifest.json' else 9)
    with pytest.raises(subprocess.CalledProcessError):
        nodetool(filled, 'restoresnapshot', '-t', 'one')
    path.write_bytes(good)
    nodetool(filled, 'restoresnapshot', '-t', 'one')
    assert keys_of(filled.connect()) == set(range(2 * ROWS))


def joining(make_node, first, *options):
    return make_node(*OPTIONS, '--seeds', f'{first.host}:{first.storage_port}',
                     '--internode-key-file', str(first.directory / 'internode.key'), *options)


def test_the_first_seed_draws_no_second_key(make_node):
    first = make_node(*OPTIONS).start()
    joining(make_node, first).start()
    first.kill()
    key = first.directory / 'internode.key'
    good = key.read_bytes()
    key.unlink()
    assert 'Copy it from another node' in refusal(first) and not key.exists()
    key.write_bytes(good)
    first.start()


# --- Missing is not empty ---

@pytest.mark.parametrize('name, option', [('commitlog', 'recover_lost_files'),
                                          ('shards', 'recover_lost_files'),
                                          ('node', 'replace_address_first_boot')])
def test_a_volume_that_is_not_mounted(filled, name, option):
    filled.kill()
    path, away = filled.directory / name, filled.directory.with_name('away')
    path.rename(away)
    for _ in 'missing', 'empty':
        line = refusal(filled)
        assert f'{path} is missing or empty' in line and option in line
        path.mkdir(exist_ok=True)
    path.rmdir()  # nothing was put there
    away.rename(path)
    is_whole(filled)


def test_alone_without_its_log(filled):
    filled.kill()
    log, away = filled.directory / 'commitlog', filled.directory.with_name('away')
    log.rename(away)
    filled.options += RECOVER
    is_whole(filled, lost=range(ROWS, 2 * ROWS))
    # The old log turns up again, and hides the one that has the newest writes.
    filled.kill()
    shutil.rmtree(log)
    away.rename(log)
    assert 'may be lost' in refusal(filled)


@pytest.mark.parametrize('damage', ['removed', 'empty', 'folder'])
def test_alone_without_a_shards_file(filled, damage):
    assert filled.terminate() == 0
    path = filled.directory / 'shards/001/data.mdb'
    {'removed': path.unlink, 'empty': lambda: path.write_bytes(b''),
     'folder': lambda: shutil.rmtree(path.parent)}[damage]()
    for _ in range(2):
        with pytest.raises(cqlwire.CqlError):
            keys_of(filled.start().connect())
        eventually(lambda: 'no other node has a replica' in filled.log_text())
        filled.kill()


def test_a_first_start_that_was_interrupted(make_node):
    """Nothing that it had not made yet counts as lost."""
    node = make_node(*OPTIONS)
    node.start().kill()
    (node.directory / 'create-cluster').touch()  # it is there until the node serves
    for name in 'format.copy', 'commitlog/checkpoint', 'node', 'shards/001', 'shards/000':
        path = node.directory / name
        shutil.rmtree(path) if path.is_dir() else path.unlink()
        again = make_node(*OPTIONS)
        shutil.copytree(node.directory, again.directory, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns('*.sock'))
        create(again.start().connect())
        assert keys_of(again.connect()) == set()
        assert 'missing' not in again.log_text()
        again.kill()


# --- The commit log ---

def cut(path, needle):
    os.truncate(path, path.read_bytes().index(needle))


OF_NEWEST = {
    'record': lambda d: flip_record(d, ROWS + 50),
    'cut': lambda d: cut(segments(d)[-1], value(ROWS + 50)),
    'zero length': lambda d: os.truncate(segments(d)[-1], 0),
    'removed': lambda d: segments(d)[-1].unlink(),
}
HARMLESS = {
    'header': lambda d: flip(segments(d)[-1], 20),
    'checkpoint': lambda d: flip(d / 'commitlog/checkpoint', 30),
    'no checkpoint': lambda d: (d / 'commitlog/checkpoint').unlink(),
    'old record': lambda d: flip_record(d, 50),
    'old segment cut': lambda d: cut(segments(d)[0], value(50)),
    'old segment removed': lambda d: segments(d)[0].unlink(),
}


@pytest.mark.parametrize('damage', HARMLESS)
def test_damage_that_loses_nothing(filled, damage):
    filled.kill()
    HARMLESS[damage](filled.directory)
    is_whole(filled)


@pytest.mark.parametrize('damage', OF_NEWEST)
def test_damage_after_an_orderly_stop(filled, damage):
    assert filled.terminate() == 0
    OF_NEWEST[damage](filled.directory)
    is_whole(filled)
    assert filled.log_text().count('Nothing is lost') == 1


def test_damage_of_flushed_records_after_a_crash(filled):
    """One shard has no later record that would tell what it had in the damaged stretch."""
    write(filled.connect(), [7] * 20)
    checkpoint = filled.directory / 'commitlog/checkpoint'
    before = checkpoint.read_bytes()
    api(filled).post('flush')
    eventually(lambda: checkpoint.read_bytes() != before)
    write(filled.connect(), [7])
    filled.kill()
    path = segments(filled.directory)[-1]
    flip(path, path.read_bytes().index(value(7)))
    is_whole(filled)


@pytest.mark.parametrize('damage', OF_NEWEST)
def test_alone_lost_writes_need_consent(filled, damage):
    filled.kill()
    OF_NEWEST[damage](filled.directory)
    line = refusal(filled)
    assert refusal(filled) == line and 'recover_lost_files' in line
    assert ('. 1 write is lost, in 1 of 2 shards' if damage == 'record' else 'may be lost') in line
    filled.options += RECOVER
    lost = set(range(2 * ROWS)) - keys_of(filled.start().connect())
    filled.kill()
    assert ROWS + 50 in lost and min(lost) >= ROWS and (damage != 'record' or len(lost) == 1)
    filled.options = list(OPTIONS)
    is_whole(filled, lost)


def test_the_log_of_another_node_is_refused(filled, make_node):
    filled.kill()
    other = make_node(*OPTIONS)
    other.start().kill()
    shutil.rmtree(filled.directory / 'commitlog')
    shutil.copytree(other.directory / 'commitlog', filled.directory / 'commitlog')
    assert 'belongs to another data directory' in refusal(filled)


# --- With peers ---

def test_rebuilt_from_peers(make_cluster):
    """One loss after the other, each of writes that the node had acknowledged."""
    cluster = make_cluster({'dc1': 2}, 'shards=2', 'disk_reserve=0MiB', 'dynamic_snitch=false',
                           'commitlog_segment_size=1MiB', 'hinted_handoff_enabled=false',
                           'auto_repair.enabled=false', UNCOMPRESSED)
    peer, node = cluster.nodes
    data = cluster.directory / node / 'data'
    create(cluster.wire(peer), 2)
    cluster.agree()

    def recover(name):
        empty(data / name)
        with pytest.raises(RuntimeError):
            cluster.start(node)
        with (cluster.directory / node / 'helenus.yaml').open('a') as f:
            f.write('recover_lost_files: true\n')

    losses = [lambda: flip_record(data, 50), (data / 'shards/001/data.mdb').unlink,
              lambda: recover('commitlog'), lambda: empty(data / 'shards')]
    for i, lose in enumerate(losses):
        wanted = set(range((i + 1) * ROWS))
        eventually(lambda: write(cluster.wire(peer), range(i * ROWS, (i + 1) * ROWS), 'ALL') or 1)
        cluster.kill(node)
        said = cluster.log_text(node).count('it answers reads again')
        lose()
        cluster.start(node)

        def is_back():
            """A wrong answer is a failure at once, and not a reason to wait."""
            try:
                if keys_of(cluster.wire(node)) != wanted:
                    pytest.fail(f'rows are missing after loss {i}')
            except cqlwire.CqlError:
                return False
            return (cluster.log_text(node).count('it answers reads again') > said and
                    not list(data.glob('shards/*/rebuilding')))
        eventually(is_back, 120, f'the rebuild after loss {i}')
    cluster.kill(peer)
    assert eventually(lambda: keys_of(cluster.wire(node))) == wanted


def test_replicas_that_lose_their_logs_at_once_keep_their_rows(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'shards=1', 'disk_reserve=0MiB',
                           'commitlog_segment_size=1MiB', UNCOMPRESSED)
    create(cluster.wire(cluster.nodes[0]), 2)
    cluster.agree()
    write(cluster.wire(cluster.nodes[0]), range(ROWS), 'ALL')
    cluster.kill()
    for k, node in enumerate(cluster.nodes, 50):
        flip_record(cluster.directory / node / 'data', k)
    cluster.start()
    for node in cluster.nodes:
        eventually(lambda: 'it answers reads again' in cluster.log_text(node), 120)
        assert keys_of(cluster.wire(node)) == set(range(ROWS))


def test_an_older_shard_file_spreads_no_deleted_rows(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 2}, 'shards=1', 'disk_reserve=0MiB', 'auto_repair.enabled=false')
    peer, node = cluster.nodes
    data = cluster.directory / node / 'data'
    c = cluster.wire(peer)
    create(c, 2)
    c.query("ALTER TABLE ks.t WITH gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'immediate'}")
    cluster.agree()
    write(c, range(20), 'ALL')
    cluster.stop(node)
    shutil.copy(data / 'shards/000/data.mdb', tmp_path)
    cluster.start(node)
    eventually(lambda: c.query('DELETE FROM ks.t WHERE k = 7', cl='ALL'))
    cluster.stop(node)
    cluster.start(node)
    eventually(lambda: write(c, [20], 'ALL') or 1)
    cluster.stop(node)
    for path in segments(data)[:-1]:  # as the log does with flushed segments
        path.unlink()
    shutil.copy(tmp_path / 'data.mdb', data / 'shards/000')
    of_peer = admin.Admin(peer, cluster.directory / peer / 'data')

    def is_purged():
        of_peer.post('flush')
        of_peer.post('garbagecollect', keyspace='ks')
        [table] = of_peer.post('verify', keyspace='ks', tables=['t'])['tables']
        return table['entries'] == 20
    eventually(is_purged, what='the purge of the tombstone', pause_s=0.2)
    cluster.start(node)
    eventually(lambda: 'it answers reads again' in cluster.log_text(node), 120)
    rows = eventually(lambda: c.query('SELECT k FROM ks.t', cl='ALL').rows)
    assert {int.from_bytes(k) for k, in rows} == set(range(21)) - {7}


# --- Exit codes, and file systems ---

def test_a_node_that_cannot_join_ends_with_1(make_node):
    first = make_node(*OPTIONS).start()
    node = joining(make_node, first, '--replace-address-first-boot',
                   f'{first.host}:{first.storage_port}')
    done = subprocess.run(node.command(), capture_output=True, text=True, timeout=60)
    assert 'cannot be a member' in done.stderr and done.returncode == 1, done


def test_a_log_that_cannot_be_written_ends_with_3(make_node):
    node = make_node(*OPTIONS).start()
    node.wanted_dead = True
    shutil.rmtree(node.directory / 'commitlog')
    with pytest.raises(OSError):
        create(node.connect())
        write(node.connect(), [1])
    assert node.process.wait(60) == 3


def test_a_file_system_without_a_size_takes_writes(make_node, tmp_path):
    bent = faults.Faults(tmp_path)
    bent.set(disk_has_no_size=1)
    node = make_node('--shards', '1').start(env=bent.environment)
    create(node.connect())
    write(node.connect(), range(ROWS))
    api(node).post('flush')
    assert keys_of(node.connect()) == set(range(ROWS))
    assert 'refused' not in node.log_text()
