"""A restore that exits with 0 has restored what the user meant: the right cluster, the newest
moment, and all keyspaces."""

import re
import shlex
import shutil
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from cassandra.auth import PlainTextAuthProvider

import clusters
from object_stores import BUCKET, REGION
from pages import MANUAL, block, blocks
from test_backup import nodetool
from test_backup_s3 import CREDENTIALS, mock, own_environment  # noqa: F401
from test_backup_time import OFTEN, bases, moment, single, text_of, turn_on  # noqa: F401
from test_backup_time import rows, wait_for_archive

pytestmark = pytest.mark.timeout(600)


def insert(session, table, *keys):
    for k in keys:
        session.execute(clusters.statement(f'INSERT INTO {table} (k) VALUES ({k})', 'QUORUM'))


def keys(session, table):
    return [k for k, in rows(session, table, 'k')]


def backup_metrics(node):
    with urllib.request.urlopen(f'http://{node}:7199/metrics', timeout=30) as answer:
        found = re.findall(r'^helenus_backup_(\w+)_seconds (\S+)', answer.read().decode(), re.M)
    return {name: float(value) for name, value in found}


@pytest.mark.sanitized
@pytest.mark.parametrize('sync', ['group', pytest.param('periodic', marks=pytest.mark.slow)])
def test_after_the_loss_of_a_cluster(single, tmp_path, sync):  # noqa: F811
    """Only the clean stop sends the log, because the interval is so long."""
    place = str(tmp_path)
    lost, node, session = single('backup_log_interval=30s', f'commitlog_sync={sync}')
    session.execute('CREATE TABLE ks.u (k int PRIMARY KEY)')
    insert(session, 'ks.t', 1)
    nodetool(node, 'backup', '--continuous', '-t', 'base', place)
    insert(session, 'ks.t', 2)
    insert(session, 'ks.u', 2)
    lost.stop()

    _, node, session = single()
    said = nodetool(node, 'restorebackup', place)
    assert keys(session, 'ks.t') == [1, 2] and keys(session, 'ks.u') == [2]
    assert 'arning' not in said and re.search(r'replayed up to 20\S+Z', said)
    (lost_id,) = re.findall(r'^Cluster: .*, id (\S+)$', said, re.M)
    (last,) = re.findall(r'to (\S+) can be restored', nodetool(node, 'listbackups', place))
    nodetool(node, 'restorebackup', '--time', last, '--into', 'listed', place, 'ks')
    assert keys(session, 'listed.t') == [1, 2]

    # Tables with rows get the log too, but -t gets only the base.
    assert 'has rows' in nodetool(node, 'restorebackup', '--time', 'latest', place, status=1)
    session.execute('TRUNCATE ks.t')
    insert(session, 'ks.t', 3)
    session.execute('TRUNCATE ks.u')
    assert 'arning' not in nodetool(node, 'restorebackup', place)
    assert keys(session, 'ks.t') == [1, 2, 3] and keys(session, 'ks.u') == [2]
    said = nodetool(node, 'restorebackup', '-t', 'base', '--into', 'tagged', place, 'ks')
    assert re.search('later writes from 20.* to 20.* are left out', said) and lost_id in said
    assert keys(session, 'tagged.t') == [1]

    # The successor uses the same location.
    assert f'also has backups of the cluster {lost_id}' in nodetool(node, 'backup', '--continuous',
                                                                   place)
    listed = nodetool(node, 'listbackups', place)
    assert re.search(rf'^base .* {lost_id[:8]} cluster', listed, re.M)
    (own_id,) = re.findall(r'id (\S+) \(this cluster\)', listed)
    words = '--into', 'again', place, 'ks'
    for when in (), ('--time', 'latest'), ('--time', moment()), ('--cluster', 'typo'):
        said = nodetool(node, 'restorebackup', *when, *words, status=1)
        assert '--cluster' in said and lost_id in said and f'{own_id} (this cluster' in said
    assert 'is not of the cluster' in nodetool(node, 'restorebackup', '--cluster', own_id, '-t',
                                               'base', *words, status=1)
    nodetool(node, 'restorebackup', '--cluster', lost_id[:8], *words)
    assert keys(session, 'again.t') == [1, 2]


@pytest.mark.slow
def test_the_manual_on_disaster_recovery(make_cluster, mock, tmp_path):  # noqa: F811
    """test_chart.py follows the page's last section."""
    page = (MANUAL / 'disaster-recovery.md').read_text().replace('/etc/helenus/', f'{tmp_path}/')
    page = page.replace('s3://bucket', f's3://{BUCKET}').replace('eu-central-1', REGION)
    (tmp_path / 's3-credentials').write_text(CREDENTIALS)
    (tmp_path / 'backup.key').write_text('5a' * 32)
    settings = (*block(page, 'backup_s3_').replace(': ', '=').split(),
                f'backup_s3_endpoint={mock.url}', 'authenticator=PasswordAuthenticator',
                'authorizer=CassandraAuthorizer')
    listing, restore, turn_on_again = blocks(page, 'nodetool ')

    def log_in(cluster, role, password):
        return cluster.session(cluster.nodes[0],
                               auth_provider=PlainTextAuthProvider(role, password))

    def follow(cluster, command, status=0):
        return nodetool(cluster.nodes[0], *command.split()[1:], status=status)
    lost = make_cluster({'east': 3}, OFTEN, *settings)
    session = log_in(lost, 'cassandra', 'cassandra')
    follow(lost, turn_on_again.replace('prod-2', 'prod'))
    for text in ("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', "
                 "'east': 3}", 'CREATE TABLE ks.t (k int PRIMARY KEY)',
                 "CREATE ROLE app WITH PASSWORD = 'app' AND LOGIN = true",
                 'GRANT SELECT ON ks.t TO app', "ALTER ROLE cassandra WITH PASSWORD = 'old'"):
        session.execute(text)
    insert(session, 'ks.t', *range(100))
    written = time.time() + 1
    for node in lost.nodes:
        wait_for_archive(node, written)
    lost.kill(*lost.nodes)

    new = make_cluster({'west': 2}, *settings)
    (cluster_id,) = re.findall(r' complete base .* ([0-9a-f]{8}) ', follow(new, listing))
    restore = restore.replace('<id>', cluster_id)
    (replication,) = re.findall(r'--replication \S+', follow(new, restore, status=1))
    assert f'id {cluster_id}' in follow(new, f'{restore} {replication}')
    for role, password in ('app', 'app'), ('cassandra', 'old'):
        assert keys(log_in(new, role, password), 'ks.t') == list(range(100))
    said = follow(new, turn_on_again)
    assert '100 rows' in said and 'arning' not in said


@pytest.mark.slow
def test_an_interrupted_restore_keeps_its_moment(single, tmp_path):  # noqa: F811
    """The rows of the first attempt must not turn the second one into a merge."""
    place = str(tmp_path / 'backups')
    lost, node, session = single()
    insert(session, 'ks.t', 1)
    turn_on(node, place)
    insert(session, 'ks.t', 2)
    wait_for_archive(node, time.time() - 5)
    lost.stop()
    chunk = max(tmp_path.glob('backups/archive/*/logs/*/*'), key=lambda p: p.stat().st_size)
    whole = chunk.read_bytes()
    chunk.write_bytes(whole[:-1])
    cluster, node, session = single('commitlog_sync=periodic')
    assert 'the same command continues it' in nodetool(node, 'restorebackup', place, status=1)
    assert keys(session, 'ks.t') == [1]
    chunk.write_bytes(whole)
    cluster.stop(node)
    cluster.start(node)
    session = cluster.session(node)
    assert 'arning' not in nodetool(node, 'restorebackup', '-cl', 'ONE', place)
    assert keys(session, 'ks.t') == [1, 2]

    # Without the chunk, that moment cannot be restored, and a new attempt chooses another.
    session.execute('TRUNCATE ks.t')
    chunk.write_bytes(whole[:-1])
    nodetool(node, 'restorebackup', place, status=1)
    chunk.unlink()
    assert "no replica's commit log" in nodetool(node, 'restorebackup', place, status=1)
    session.execute('DROP KEYSPACE ks')
    assert 'the archive is incomplete' in nodetool(node, 'restorebackup', place, status=2)
    assert keys(session, 'ks.t') == [1]


@pytest.mark.slow
def test_a_cluster_undoes_its_own_drop(single, tmp_path):  # noqa: F811
    _, node, session = single()
    place = str(tmp_path / 'backups')
    insert(session, 'ks.t', 1)
    turn_on(node, place)
    session.execute('CREATE TABLE ks.u (k int PRIMARY KEY)')
    insert(session, 'ks.u', 3)
    insert(session, 'ks.t', 2)
    session.execute('DROP TABLE ks.u')
    insert(session, 'ks.t', 4)
    wait_for_archive(node, time.time())
    nodetool(node, 'restorebackup', '--into', 'newest', place, 'ks')
    assert keys(session, 'newest.t') == [1, 2, 4]
    nodetool(node, 'restorebackup', place, 'ks')
    assert keys(session, 'ks.u') == [3]

    turn_on(node, place)
    session.execute('DELETE FROM ks.t WHERE k = 4')
    session.execute('TRUNCATE ks.t')
    session.execute('DROP KEYSPACE ks')
    assert 'dropped or truncated' in nodetool(node, 'restorebackup', '--into', 'copy', place, 'ks')
    assert keys(session, 'copy.t') == [1, 2] and keys(session, 'copy.u') == [3]
    nodetool(node, 'restorebackup', '--time', 'latest', place, 'ks')
    assert keys(session, 'ks.t') == [1, 2] and keys(session, 'ks.u') == [3]

    # In a copy of the location, the next DROP is made an hour later.
    session.execute('DROP KEYSPACE ks')
    wait_for_archive(node, time.time() - 5)
    copy = shutil.copytree(place, tmp_path / 'copy', ignore=shutil.ignore_patterns('*.new*'))
    stamp = max(copy.glob('archive/*/times/*'))
    epoch, ms, digest = stamp.name.split('-')
    stamp.rename(stamp.with_name(f'{epoch}-{int(ms, 16) + 3600_000:011x}-{digest}'))
    assert 'Give one of these times' in nodetool(node, 'restorebackup', str(copy), 'ks', status=1)


@pytest.mark.slow
def test_a_mistake_that_is_followed_by_writes(single, tmp_path):  # noqa: F811
    _, node, session = single()
    (tmp_path / 'key').write_text('5a' * 32)
    place = '--key-file', str(tmp_path / 'key'), str(tmp_path / "the shop's backups")
    mistakes = {'a': ('TRUNCATE', 'a.t'), 'b': ('DROP TABLE', 'b.t'), 'c': ('DROP KEYSPACE', 'c')}

    def write(keyspace, k):
        session.execute(f'CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = '
                        "{'class': 'SimpleStrategy', 'replication_factor': 1}")
        session.execute(f'CREATE TABLE IF NOT EXISTS {keyspace}.t (k int PRIMARY KEY)')
        insert(session, f'{keyspace}.t', k)

    def follow_advice(keyspace, *words, status):
        statement, name = mistakes[keyspace]
        said = nodetool(node, 'restorebackup', *words, *place, name, status=status)
        command, = re.findall(rf'{name} was \w+ \({statement}\) at 20.* run: nodetool (.*)', said)
        nodetool(node, *shlex.split(command))
        copy = re.search(r'--into (\S+)', command)[1]
        assert keys(session, copy if '.' in copy else f'{copy}.t') == [1, 2]

    for keyspace in mistakes:
        write(keyspace, 1)
    turn_on(node, '-t', 'first', *place)
    for keyspace, mistake in mistakes.items():
        write(keyspace, 2)
        session.execute(' '.join(mistake))
        write(keyspace, 3)
    wait_for_archive(node, time.time())
    for keyspace, (_, name) in mistakes.items():
        follow_advice(keyspace, '--time', 'latest', status=1)
        follow_advice(keyspace, '--into', f'{name}_before2', status=2)
        follow_advice(keyspace, '--time', 'latest', '--into', f'{name}_latest', status=2)
        follow_advice(keyspace, '-t', 'first', status=0)
        follow_advice(keyspace, status=0)
        assert keys(session, f'{keyspace}.t') == [1, 2, 3]

    # A newer base does not hide the statements.
    turn_on(node, *place)
    for keyspace in mistakes:
        follow_advice(keyspace, status=2)


@pytest.mark.slow
def test_an_interrupted_restore_is_repeated_on_another_node(single, make_cluster,  # noqa: F811
                                                            tmp_path):
    place = str(tmp_path / 'backups')
    lost, node, session = single()
    insert(session, 'ks.t', 1)
    turn_on(node, place)
    insert(session, 'ks.t', 2)
    wait_for_archive(node, time.time() - 5)
    lost.stop()
    chunk = max(tmp_path.glob('backups/archive/*/logs/*/*'), key=lambda p: p.stat().st_size)
    whole = chunk.read_bytes()
    cluster = make_cluster({'dc1': 2})
    first, second = cluster.nodes
    session = cluster.session(second)
    chunk.write_bytes(whole[:-1])
    nodetool(first, 'restorebackup', place, status=1)
    assert keys(session, 'ks.t') == [1]
    chunk.write_bytes(whole)
    assert 'leave out --time' in nodetool(second, 'restorebackup', '--time', 'latest', place,
                                          status=1)
    nodetool(second, 'restorebackup', place)
    assert keys(session, 'ks.t') == [1, 2]

    # The first node's record of its attempt does not block it for good.
    session.execute('TRUNCATE ks.t')
    insert(session, 'ks.t', 3)
    assert 'run the command again' in nodetool(first, 'restorebackup', place, status=1)
    nodetool(first, 'restorebackup', place)
    assert keys(session, 'ks.t') == [1, 2, 3]


@pytest.mark.slow
def test_writes_that_bypass_the_log(single, tmp_path):  # noqa: F811
    place = str(tmp_path)
    lost, node, session = single()
    for keyspace in 'quick', 'bulk':
        lost.keyspace(session, keyspace, 'AND durable_writes = false')
        session.execute(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY)')
    turn_on(node, '-t', 'first', place)
    insert(session, 'bulk.t', 1)
    session.execute('ALTER KEYSPACE bulk WITH durable_writes = true')
    switched = moment()
    clusters.eventually(lambda: len(bases(node, place)) == 2, 60, 'a new base', 0.2)
    for table in 'ks.t', 'quick.t':
        insert(session, table, 1)
    nodetool(node, 'backup', place)
    lost.stop()

    _, node, session = single()
    insert(session, 'ks.t', 2)
    nodetool(node, 'restorebackup', place, 'ks', 'bulk')
    nodetool(node, 'restorebackup', '--time', 'latest', place, 'quick')
    assert [keys(session, f'{ks}.t') for ks in ('ks', 'quick', 'bulk')] == [[1, 2], [1], [1]]
    assert 'may be missing' in nodetool(node, 'restorebackup', '--time', switched, '-t', 'first',
                                        '--into', 'early', place, 'bulk', status=2)


@pytest.mark.slow
def test_a_base_follows_the_removal_of_an_only_replica(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3}, OFTEN)
    node, _, dead = cluster.nodes
    session = cluster.session(dead)
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    host = session.execute('SELECT host_id FROM system.local').one()[0]
    turn_on(node, str(tmp_path))
    cluster.kill(dead)
    for each in cluster.nodes[:2]:
        clusters.eventually(lambda n=each: '\nDN ' in nodetool(n, 'status'))
    with ThreadPoolExecutor() as pool:
        removal = pool.submit(nodetool, node, 'removenode', str(host))
        clusters.eventually(lambda: any('nodetool removenode force' in cluster.log_text(each)
                                        for each in cluster.nodes[:2]), 30)
        nodetool(node, 'removenode', 'force')
        removal.result()
    clusters.eventually(lambda: len(bases(node, str(tmp_path))) > 1, 60, 'a new base', 0.2)


@pytest.mark.long
def test_one_unavailable_keyspace(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3}, OFTEN)
    node, place = cluster.nodes[0], str(tmp_path / 'backups')
    session = cluster.session(node)
    for keyspace, factor in ('ks', 3), ('scratch', 1):
        cluster.keyspace(session, keyspace, dc1=factor)
        session.execute(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY)')
        insert(session, f'{keyspace}.t', *range(10))
    turn_on(node, '-t', 'all', place)
    cluster.stop(cluster.nodes[2])
    stopped = time.time()
    cluster.sees(node, 'ks.t')
    said = nodetool(node, 'backup', '--continuous', '-t', 'part', place, status=2)
    assert 'lacks the keyspaces that are unavailable: scratch' in said
    clusters.eventually(
        lambda: 'unavailable: scratch' in nodetool(cluster.nodes[1], 'backupstatus'))

    def reaches_further():
        listed = nodetool(node, 'listbackups', place)
        found = re.search(r'keyspace ks alone can be restored from \S+ to (\S+)', listed)
        return found and found[1] > text_of(stopped + 9) and listed
    insert(session, 'ks.t', 10)
    assert 'ks without scratch' in clusters.eventually(reaches_further, 60, 'a span of ks', 0.3)
    assert backup_metrics(node)['restorable_age'] > 9
    insert(session, 'ks.t', 10)
    wait_for_archive(node, time.time() - 5)

    assert 'logs of scratch from 20' in nodetool(node, 'verifybackup', place, status=2)
    other = make_cluster({'dc1': 1})
    restored = other.session(other.nodes[0])

    def restore(*words, status=0):
        return nodetool(other.nodes[0], 'restorebackup', '--replication', '1', *words,
                        status=status)
    assert re.search('scratch can be restored only up to 20.*, but ks', restore(place, status=1))
    assert '/part: ' in restore(place, 'ks')
    assert 'the archive is incomplete' in restore(place, 'scratch', status=2)
    assert keys(restored, 'ks.t') == list(range(11))
    assert keys(restored, 'scratch.t') == list(range(10))
    assert 'unavailable: scratch' in restore('-t', 'part', place, status=2)

    cluster.start(cluster.nodes[2])
    clusters.eventually(lambda: len(bases(node, place)) > 2, 90, 'a base with all keyspaces', 0.3)
    assert nodetool(node, 'listbackups', place).count(' ks,scratch ') >= 2


@pytest.mark.slow
def test_any_node_reports_a_stalled_backup(make_cluster, tmp_path):
    """A file stands where the second node needs the folder of its log."""
    cluster = make_cluster({'dc1': 2}, OFTEN)
    node, stalled = cluster.nodes
    session = cluster.session(stalled)
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    assert backup_metrics(node) == {}
    turn_on(stalled, str(tmp_path / 'b'))
    clusters.eventually(lambda: 'can be restored up to 20' in nodetool(node, 'backupstatus'))
    assert backup_metrics(node)['base_interval'] == 14 * 86400
    host = session.execute('SELECT host_id FROM system.local').one()[0]
    (logs,) = tmp_path.glob(f'b/archive/*/logs/{host}')
    cluster.kill(stalled)
    logs.rename(tmp_path / 'aside')
    logs.touch()
    cluster.start(stalled)
    problem = f'on {stalled}:7000, the commit log cannot be archived'
    clusters.eventually(lambda: problem in cluster.run('nodetool', node, 'health', check=False))
    clusters.eventually(lambda: backup_metrics(node)['restorable_age'] > 7, pause_s=0.2)
    cluster.stop(stalled)
    assert 'the rest of the commit log is not archived' in cluster.log_text(stalled)
    logs.unlink()
    (tmp_path / 'aside').rename(logs)
    cluster.start(stalled)

    def has_caught_up():
        ages = backup_metrics(node)
        return ages['restorable_age'] < min(7, ages['base_age'])
    clusters.eventually(has_caught_up, pause_s=0.2)
    assert 'Problem' not in nodetool(node, 'backupstatus')

    nodetool(node, 'verifybackup', str(tmp_path / 'b'))
    clusters.eventually(lambda: len(list(logs.glob('*'))) > 3)
    wait_for_archive(stalled, time.time() - 4)
    sorted(p for p in logs.glob('*') if not p.suffix)[-2].unlink()
    assert 'the commit logs of ks from 20' in nodetool(node, 'verifybackup', str(tmp_path / 'b'),
                                                       status=2)


@pytest.mark.sanitized
def test_what_a_restore_leaves_out_is_named(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 1})
    node, place = cluster.nodes[0], str(tmp_path)
    session = cluster.session(node)
    for keyspace in 'ab':
        cluster.keyspace(session, keyspace)
        session.execute(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY, v int)')
        insert(session, f'{keyspace}.t', 1)
        nodetool(node, 'backup', '-t', f'of-{keyspace}', place, keyspace)
    session.execute('DROP KEYSPACE a')
    assert 'a is not in the newest backup, but in of-a' in nodetool(node, 'restorebackup', place,
                                                                    status=2)
    assert 'the backup that began at 20' in nodetool(node, 'restorebackup', '--time', 'latest',
                                                     place, 'a')
    assert keys(session, 'a.t') == [1]
    session.execute('CREATE TABLE b.narrow (k int PRIMARY KEY)')
    assert 'v of b.narrow does not exist' in nodetool(
        node, 'restorebackup', '--into', 'b.narrow', place, 'b.t', status=1)
    session.execute('ALTER TABLE b.t DROP v')
    assert 'v of b.t was dropped' in nodetool(node, 'restorebackup', '--allow-missing-columns',
                                              place, 'b')
    session.execute('TRUNCATE a.t')
    nodetool(node, 'backup', place, 'a')
    assert 'of-a has more rows' in nodetool(node, 'restorebackup', place, 'a', status=2)
    for keyspace in 'ab':
        session.execute(f'DROP KEYSPACE {keyspace}')
    nodetool(node, 'backup', place)
    assert 'had no keyspace' in nodetool(node, 'restorebackup', place, status=1)
