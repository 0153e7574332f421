"""Continuous backups, and restores to a point in time."""

import contextlib
import datetime
import random
import re
import shutil
import threading
import time

import pytest
from cassandra import DriverException, RequestExecutionException
from cassandra.cluster import NoHostAvailable
from cassandra.protocol import ErrorMessage

import clusters
from object_stores import BUCKET, REGION, Mock, Proxy
from test_backup import begin_nodetool, digest, load, nodetool
from test_backup_s3 import CREDENTIALS, own_environment  # noqa: F401

pytestmark = [pytest.mark.timeout(600), pytest.mark.slow]
OFTEN = 'backup_log_interval=200ms'
FAILURES = (DriverException, RequestExecutionException, NoHostAvailable, ErrorMessage)


def text_of(seconds):
    moment = datetime.datetime.fromtimestamp(seconds, datetime.UTC)
    return moment.isoformat(timespec='milliseconds').replace('+00:00', 'Z')


def wait_until(seconds):
    clusters.eventually(lambda: time.time() > seconds, 60, pause_s=0.005)


def moment():
    """Returns a time after all writes so far, and before all later ones."""
    now = time.time() + 0.005
    wait_until(now + 0.005)
    return text_of(now)


def turn_on(node, *words):
    """Returns when the first base can be used, which is a second after its end."""
    said = nodetool(node, 'backup', '--continuous', *words)
    wait_until(time.time() + 1)
    return said


def rows(session, table, columns='*'):
    return sorted(map(tuple, session.execute(
        clusters.statement(f'SELECT {columns} FROM {table}', 'QUORUM'))))


def bases(node, *words):
    return re.findall(r'^(\S+) +complete base', nodetool(node, 'listbackups', *words), re.M)


def wait_for_archive(node, seconds):
    """A restore needs the log of five more seconds."""
    def is_sent():
        found = re.search(r'archived up to (\d\S+)Z;', nodetool(node, 'backupstatus'))
        return found and found[1] > text_of(seconds + 5)
    clusters.eventually(is_sent, 60, 'the archive', 0.2)


@pytest.fixture
def single(make_cluster):
    def made(*settings):
        cluster = make_cluster({'dc1': 1}, OFTEN, *settings)
        session = cluster.session(cluster.nodes[0])
        cluster.keyspace(session, 'ks')
        session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v text)')
        return cluster, cluster.nodes[0], session
    return made


def test_turning_it_off_archives_the_last_writes(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 2}, 'backup_log_interval=30s')
    node, place = cluster.nodes[0], str(tmp_path)
    session = cluster.session(node)
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    turn_on(node, place)
    for k in range(50):
        session.execute(f'INSERT INTO ks.t (k) VALUES ({k})')
    nodetool(node, 'disablecontinuousbackup')
    nodetool(node, 'restorebackup', '--into', 'ks.copy', place, 'ks.t')
    assert len(rows(session, 'ks.copy')) == 50

    turn_on(node, place)
    cluster.kill(cluster.nodes[1])
    clusters.eventually(lambda: 'DN ' in nodetool(node, 'status'))
    assert '--force' in nodetool(node, 'disablecontinuousbackup', status=1)
    assert 'Continuous backup: off' not in nodetool(node, 'backupstatus')


def test_restored_tombstones_are_not_purged_at_once(single, tmp_path):
    """The inserts at the end stand for those that a later file of a long restore brings."""
    _, node, session = single()
    columns = '(k int, c int, v int, s set<int>, PRIMARY KEY (k, c))'
    session.execute(f'CREATE TABLE ks.old {columns}')
    session.execute(f'CREATE TABLE ks.new {columns} WITH gc_grace_seconds = 0')

    def delete(k):
        session.execute(f'DELETE FROM ks.old WHERE k = {k}')
        session.execute(f'DELETE FROM ks.old WHERE k = {k + 1} AND c < 5')
        session.execute(f'DELETE FROM ks.old WHERE k = {k + 2} AND c = 0')
        session.execute(f'DELETE v, s FROM ks.old WHERE k = {k + 3} AND c = 0')
        session.execute(f'UPDATE ks.old USING TTL 1 SET v = 2, s = s + {{1}} '
                        f'WHERE k = {k + 4} AND c = 0')
    delete(0)
    turn_on(node, str(tmp_path))
    delete(5)
    said = nodetool(node, 'restorebackup', '--time', moment(), '--into', 'ks.new', str(tmp_path),
                    'ks.old')
    assert 'reappeared' not in said
    nodetool(node, 'compact', 'ks', 'new')
    for k in range(11):
        session.execute(f'UPDATE ks.new USING TIMESTAMP 1 SET v = 1, s = s + {{1}} '
                        f'WHERE k = {k} AND c = 0')
    assert rows(session, 'ks.new', 'k') == [(10,)]


def test_the_log_before_a_gap_brings_no_deleted_row_back(single, tmp_path):
    _, node, session = single()
    place = str(tmp_path)
    session.execute('CREATE TABLE ks.q (k int PRIMARY KEY) WITH gc_grace_seconds = 0')
    turn_on(node, place)
    for k in 1, 2:
        session.execute(f'INSERT INTO ks.q (k) VALUES ({k})')
    wait_for_archive(node, time.time())
    nodetool(node, 'disablecontinuousbackup', '--force')
    # The same chunks again, as those of a node that has gone for good.
    logs, = tmp_path.glob('archive/*/logs/*')
    gone = logs.with_name('00000000-0000-4000-8000-000000000000')
    shutil.copytree(logs, gone, ignore=shutil.ignore_patterns('*.new*'))
    session.execute('DELETE FROM ks.q WHERE k = 1')
    wait_until(time.time() + 2)
    nodetool(node, 'compact')
    turn_on(node, place)
    nodetool(node, 'restorebackup', '--time', moment(), '--into', 'ks.copy', place, 'ks.q')
    assert rows(session, 'ks.copy') == [(2,)]


def test_mistakes_are_undone(single, tmp_path):
    cluster, node, session = single()
    place = str(tmp_path)
    session.execute('CREATE TABLE ks.n (k int PRIMARY KEY, n counter)')
    session.execute('CREATE TABLE ks.cut (k int PRIMARY KEY, l list<int>)')
    cluster.keyspace(session, 'quick', 'AND durable_writes = false')
    session.execute('CREATE TABLE quick.t (k int PRIMARY KEY)')
    for statement in ["INSERT INTO ks.t (k, v) VALUES (1, 'in the base')",
                      "INSERT INTO ks.t (k, v) VALUES (2, 'deleted later')",
                      'DELETE FROM ks.t WHERE k = 9', 'UPDATE ks.n SET n = n + 5 WHERE k = 1',
                      'INSERT INTO ks.cut (k, l) VALUES (1, [1])',
                      'INSERT INTO quick.t (k) VALUES (1)']:
        session.execute(statement)
    too_early = moment()
    assert 'quick has durable_writes = false' in turn_on(node, place)
    tomorrow = time.time_ns() // 1000 + 86400_000_000
    for statement in ["INSERT INTO ks.t (k, v) VALUES (3, 'in the log')",
                      'DELETE FROM ks.t WHERE k = 2',
                      "INSERT INTO ks.t (k, v) VALUES (9, 'stays deleted') USING TIMESTAMP 7",
                      f"INSERT INTO ks.t (k, v) VALUES (4, 'future') USING TIMESTAMP {tomorrow}",
                      'ALTER TABLE ks.t ADD w int', 'UPDATE ks.t SET w = 1 WHERE k = 1 IF EXISTS',
                      'UPDATE ks.n SET n = n + 2 WHERE k = 1', 'TRUNCATE ks.cut',
                      'UPDATE ks.cut SET l = l + [2] WHERE k = 2',
                      'CREATE TABLE ks.late (k int PRIMARY KEY)',
                      'INSERT INTO ks.late (k) VALUES (1)', 'INSERT INTO quick.t (k) VALUES (2)']:
        session.execute(statement)
    tables = ['ks.t', 'ks.n', 'ks.cut', 'ks.late']
    before, then = [rows(session, t) for t in tables], moment()
    for statement in ['DELETE FROM ks.t WHERE k IN (1, 3)', 'ALTER TABLE ks.t DROP w',
                      "INSERT INTO ks.t (k, v) VALUES (5, 'too late') USING TIMESTAMP 7",
                      'UPDATE ks.n SET n = n + 100 WHERE k = 1', 'TRUNCATE ks.cut',
                      'DROP TABLE ks.late', 'CREATE TABLE ks.later (k int PRIMARY KEY)']:
        session.execute(statement)

    def restore(*words, status=0, at=then):
        return nodetool(node, 'restorebackup', '--time', at, *words, status=status)
    restore('--into', 'ks.before', place, 'ks.t')
    assert rows(session, 'ks.before') == before[0]
    assert 'ks.n has rows or tombstones' in restore(place, 'ks.n', status=1)
    assert 'no base of a continuous backup' in restore(place, status=1, at=too_early)
    assert 'future' in restore(place, status=1, at=text_of(time.time() + 3600))
    assert '2027-01-05T14:03:00Z' in restore(place, status=1, at='yesterday')
    session.execute('TRUNCATE ks.t')
    assert 'column w of ks.t was dropped' in restore(place, 'ks.t', status=1)
    restore(place, 'ks.cut')
    assert rows(session, 'ks.cut') == before[2]

    session.execute('DROP KEYSPACE ks')
    session.execute('DROP KEYSPACE quick')
    assert 'quick has durable_writes = false' in restore(place, status=2)
    assert [rows(session, t) for t in tables] == before
    assert rows(session, 'quick.t') == [(1,)]
    assert len(session.execute(
        "SELECT * FROM system_schema.tables WHERE keyspace_name = 'ks'").all()) == len(tables)
    session.execute('UPDATE ks.n SET n = n + 1 WHERE k = 1')
    assert rows(session, 'ks.n') == [(1, 8)]
    assert 'can be restored' in nodetool(node, 'listbackups', place)
    assert re.search(r'archive/\S+: all [1-9]', nodetool(node, 'verifybackup', place))


def test_a_state_that_is_ahead_of_the_log_is_no_damage(single, make_cluster, tmp_path):
    """A node sends its states first. Each of these statements ends the log of a keyspace."""
    cluster, node, session = single()
    statements = {'dropped': 'DROP KEYSPACE dropped', 'emptied': 'DROP TABLE emptied.t',
                  'quick': 'ALTER KEYSPACE quick WITH durable_writes = false'}
    for keyspace in statements:
        cluster.keyspace(session, keyspace)
        session.execute(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY)')
    whole = tmp_path / 'whole'
    turn_on(node, str(whole))
    wait_for_archive(node, time.time() - 5)
    began = time.time()
    moment()
    for statement in statements.values():
        session.execute(statement)
    ended = time.time() + 0.005
    for _ in range(2):  # the second round begins after the statements
        wait_for_archive(node, time.time() + 0.01 - 5)
    nodetool(node, 'disablecontinuousbackup', '--force')

    def copy_without(name, until):
        """Leaves out the rounds that have a part of the time from `began` to `until`."""
        copy = shutil.copytree(whole, tmp_path / name, ignore=shutil.ignore_patterns('*.new*'))
        for chunk in list(copy.glob('archive/*/logs/*/*')):
            from_ms, to_ms = (int(n, 16) for n in chunk.name.split('-')[:2])
            if to_ms > began * 1000 and from_ms < until * 1000:
                chunk.unlink()
        return copy

    def damaged(copy):
        said = nodetool(node, 'verifybackup', str(copy), status=2)
        return set(re.findall(r'the commit logs of (\w+) from', said))
    unsent = copy_without('unsent', ended + 3600)
    nodetool(node, 'verifybackup', str(unsent))
    other = make_cluster({'dc1': 1}).nodes[0]
    assert 'incomplete' not in nodetool(other, 'restorebackup', str(unsent), 'dropped')

    # The log is lost if it goes on later, or if it ends long before the statements.
    assert damaged(copy_without('hole', ended)) == {'ks', *statements}
    for stamp in list(unsent.glob('archive/*/times/*')):
        epoch, ms, replicas = stamp.name.split('-')
        if int(ms, 16) > began * 1000:
            stamp.rename(stamp.with_name(f'{epoch}-{int(ms, 16) + 60_000:011x}-{replicas}'))
    assert damaged(unsent) == set(statements)


def test_a_base_is_due_when_the_logs_reach_half_its_size(make_cluster, tmp_path):
    """Each node's log stays below that, and only their sum does not."""
    cluster = make_cluster({'dc1': 2}, OFTEN)
    node, place = cluster.nodes[0], str(tmp_path)
    session = cluster.session(node)
    session.execute("CREATE KEYSPACE ks WITH replication = "
                    "{'class': 'SimpleStrategy', 'replication_factor': 2}")
    load(session, 'ks.first', 6)
    turn_on(node, '--keep', '5m', place)
    assert 'when the logs reach half its size, or after 5m' in nodetool(node, 'backupstatus')
    wait_for_archive(node, time.time() + 4)  # by then the other node has seen the base
    count = len(bases(node, place))
    load(session, 'ks.second', 1)
    wait_for_archive(node, time.time())
    assert len(bases(node, place)) == count
    load(session, 'ks.third', 1)
    clusters.eventually(lambda: len(bases(node, place)) > count, 60, 'another base', 0.2)
    wait_for_archive(node, time.time())
    assert len(bases(node, place)) == count + 1


def test_bases_come_and_go(single, tmp_path):
    cluster, node, session = single()
    place = str(tmp_path)
    assert 'need --continuous' in nodetool(node, 'backup', '--keep', '1d', place, status=1)
    assert 'all keyspaces' in nodetool(node, 'backup', '--continuous', place, 'ks', status=1)
    assert '14d' in nodetool(node, 'backup', '--continuous', '--keep', 'long', place, status=1)
    nodetool(node, 'backup', '-t', 'by hand', place)
    turn_on(node, '--keep', '8s', '--base-interval', '2s', place)
    first = bases(node, place)[0]
    chunk = clusters.eventually(lambda: sorted(tmp_path.glob('archive/*/logs/*/*[0-9a-f]')), 60)[0]
    chunk.with_name(chunk.name[:61] + '.new' + '0' * 16).write_bytes(b'left by a killed node')
    cluster.kill(node)
    cluster.start(node)
    session = cluster.session(node)
    assert 'kept for 8s, with a base every 2s' in nodetool(node, 'backupstatus')
    session.execute("INSERT INTO ks.t (k, v) VALUES (1, 'after the restart')")
    clusters.eventually(lambda: first not in bases(node, place), 60, 'expiry', 0.5)

    def keeps_longer():
        said, _ = begin_nodetool(node, 'backup', '--continuous', '--keep', '1h',
                                 place).communicate(timeout=120)
        assert 'continuous backup is on' in said or 'is being removed' in said, said
        return 'is being removed' not in said
    clusters.eventually(keeps_longer, 60)
    nodetool(node, 'restorebackup', '--time', moment(), '--into', 'ks.copy', place, 'ks.t')
    assert rows(session, 'ks.copy') == rows(session, 'ks.t')

    nodetool(node, 'disablecontinuousbackup', '--force')
    assert 'Continuous backup: off' in nodetool(node, 'backupstatus')
    clusters.eventually(lambda: 'running' not in nodetool(node, 'listbackups', place))
    for tag in bases(node, place):
        nodetool(node, 'clearbackup', '-t', tag, place)
    assert 'by hand' in nodetool(node, 'listbackups', place)
    assert not [p for p in tmp_path.glob('archive/*/logs/*/*')]


@pytest.mark.long
def test_an_unreachable_store(single, tmp_path):
    """The store is also the only one of these tests that is encrypted, and in S3."""
    (tmp_path / 'credentials').write_text(CREDENTIALS)
    (tmp_path / 'key').write_bytes(random.Random(1).randbytes(32))
    place = ('--key-file', str(tmp_path / 'key'), f's3://{BUCKET}/prod')
    with contextlib.closing(Mock()) as store, contextlib.closing(Proxy(store)) as proxy:
        cluster, node, session = single(
            f'backup_s3_endpoint={proxy.url}', f'backup_s3_region={REGION}',
            f'backup_s3_credentials_file={tmp_path}/credentials',
            'commitlog_segment_size=1MiB', 'backup_unsent_log_size=6MiB')

        def unsent():
            return sum(p.stat().st_size for p in cluster.directory.rglob('commitlog-unsent-*'))

        def during_outage(table, megabytes):
            proxy.always = lambda _: 500
            load(session, table, megabytes)
            nodetool(node, 'flush')
            clusters.eventually(lambda: 'cannot be archived' in nodetool(node, 'backupstatus'), 60)
            assert 'backup_behind' in nodetool(node, 'health', status=1)
            assert 0 < unsent() <= 6 << 20
            at = moment()
            proxy.always = None
            clusters.eventually(lambda: 'Problem' not in nodetool(node, 'backupstatus'), 90)
            return at

        def restore(at, table, status=0):
            return nodetool(node, 'restorebackup', '--time', at, '--into', f'{table}_copy', *place,
                            table, status=status)
        turn_on(node, *place)
        session.execute("INSERT INTO ks.t (k, v) VALUES (1, 'a secret')")
        restore(during_outage('ks.little', 3), 'ks.little')
        assert digest(session, 'ks.little_copy') == digest(session, 'ks.little')
        assert len(bases(node, *place)) == 1

        lost = during_outage('ks.much', 16)
        clusters.eventually(lambda: len(bases(node, *place)) == 2, 90, 'a new base', 0.2)
        wait_until(time.time() + 1)
        restore(moment(), 'ks.much')
        assert digest(session, 'ks.much_copy') == digest(session, 'ks.much')
        assert "no replica's commit log is archived from 20" in restore(lost, 'ks.t', status=1)
        assert not any(b'secret' in store.request('GET', key) for key in store.keys('prod/'))
        clusters.eventually(lambda: '; 0 bytes of older' in nodetool(node, 'backupstatus'))
        assert not unsent()

        # A request that the store never answers does not hold up the node's stop.
        is_asked, is_over = threading.Event(), threading.Event()
        proxy.always = lambda _: is_asked.set() or is_over.wait(120) and 'drop'
        assert is_asked.wait(60)
        cluster.stop(node)
        is_over.set()
        assert 'did not finish in time' not in cluster.log_text(node)
        assert 'drained and closed' in cluster.log_text(node)


def test_lost_archives(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3}, OFTEN, 'hinted_handoff_enabled=false')
    node, place = cluster.nodes[0], str(tmp_path / 'whole')
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY)')
    turn_on(node, place)
    cluster.kill(cluster.nodes[2])
    for k in range(50):
        session.execute(clusters.statement(f'INSERT INTO ks.t (k) VALUES ({k})', 'QUORUM'))
    then = moment()
    cluster.start(cluster.nodes[2])
    started = time.time()
    for each in cluster.nodes:
        wait_for_archive(each, started)
    nodetool(node, 'disablecontinuousbackup', '--force')

    def restore_without(lost, into, status=0):
        copy = shutil.copytree(place, tmp_path / into)
        for i, folder in enumerate(sorted(copy.glob('archive/*/logs/*'))):
            if i in lost:
                shutil.rmtree(folder)
        return nodetool(node, 'restorebackup', '--time', then, '--into', f'ks.{into}', str(copy),
                        'ks.t', status=status)
    for i in range(3):
        assert 'arning' not in restore_without([i], f'copy{i}')
        assert len(rows(session, f'ks.copy{i}')) == 50
    assert 'writes of that time may be missing' in restore_without([0, 1], 'doubtful', status=2)
    assert "no replica's commit log" in restore_without([0, 1, 2], 'none', status=1)
    chunk = max(tmp_path.glob('whole/archive/*/logs/*/*'), key=lambda p: p.stat().st_size)
    chunk.write_bytes(chunk.read_bytes()[:-1] + bytes([chunk.read_bytes()[-1] ^ 1]))
    assert f'{chunk.name} is damaged' in nodetool(node, 'verifybackup', place, status=2)
    words = 'restorebackup', '--time', then, '--into', 'ks.damaged', place, 'ks.t'
    assert f'{chunk.name} is damaged' in nodetool(node, *words, status=1)
    chunk.unlink()
    nodetool(node, *words)
    assert len(rows(session, 'ks.damaged')) == 50


class Bank:
    """Each transfer is a transaction that moves money and leaves a receipt."""

    ACCOUNTS = 10

    def __init__(self, session):
        self.session, self.transfers, self.is_closed = session, {}, False
        for table in 'accounts (k int PRIMARY KEY, balance int)', 'receipts (k int PRIMARY KEY)':
            session.execute(f"CREATE TABLE bank.{table} WITH transactional_mode = 'full'")
        for k in range(self.ACCOUNTS):
            session.execute(f'INSERT INTO bank.accounts (k, balance) VALUES ({k}, 0)')

    def work(self, first):
        noise = random.Random(first)
        for k in range(first, first + 10 ** 6):
            if self.is_closed:
                return
            payer, payee = noise.sample(range(self.ACCOUNTS), 2)
            t = self.transfers[k] = {'payer': payer, 'payee': payee, 'began': time.time()}
            with contextlib.suppress(*FAILURES):
                self.session.execute(
                    f'BEGIN TRANSACTION UPDATE bank.accounts SET balance -= 1 WHERE k = {payer}; '
                    f'UPDATE bank.accounts SET balance += 1 WHERE k = {payee}; '
                    f'INSERT INTO bank.receipts (k) VALUES ({k}); COMMIT TRANSACTION', timeout=5)
                t['acknowledged'] = time.time()
            time.sleep(0.005)

    def audit(self, session, keyspace, at):
        receipts = {k for k, in rows(session, f'{keyspace}.receipts')}
        balances = [0] * self.ACCOUNTS
        for k, t in self.transfers.items():
            assert k in receipts or t.get('acknowledged', at) > at - 0.002, (k, t, at)
            assert k not in receipts or t['began'] < at + 0.002, (k, t, at)
            balances[t['payer']] -= k in receipts
            balances[t['payee']] += k in receipts
        assert rows(session, f'{keyspace}.accounts') == list(enumerate(balances))


@pytest.mark.parametrize('moments', [4, pytest.param(20, marks=pytest.mark.long)])
def test_a_bank(make_cluster, tmp_path, moments):
    cluster = make_cluster({'dc1': 3}, OFTEN)
    node, place, noise = cluster.nodes[0], str(tmp_path), random.Random(moments)
    session = cluster.session(node)
    cluster.keyspace(session, 'bank')
    bank = Bank(session)
    tellers = [threading.Thread(target=bank.work, args=(i * 10 ** 6,)) for i in range(3)]

    def go_on():
        count = len(bank.transfers) + 20 * moments
        clusters.eventually(lambda: len(bank.transfers) > count, 120, 'transfers')
    for teller in tellers:
        teller.start()
    try:
        turn_on(node, '--base-interval', '10s', place)
        began = time.time()
        for victim in cluster.nodes[1:]:
            go_on()
            cluster.kill(victim)
            go_on()
            cluster.start(victim)
        (new,) = cluster.add('dc1:1')
        go_on()
    finally:
        bank.is_closed = True
        for teller in tellers:
            teller.join()
    ended = time.time()
    assert sum('acknowledged' in t for t in bank.transfers.values()) > 50 * moments
    assert place in nodetool(new, 'backupstatus')
    for each in cluster.nodes:
        wait_for_archive(each, ended)
    cluster.stop()

    other = make_cluster({'dc2': 2})
    session = other.session(other.nodes[0])
    for i in range(moments):
        at = round(noise.uniform(began, ended), 3)
        assert 'arning' not in nodetool(other.nodes[0], 'restorebackup', '--time', text_of(at),
                                        '--replication', '2', '--into', f'bank{i}', place, 'bank')
        bank.audit(session, f'bank{i}', at)


def test_writes_without_a_log_are_reported_as_missing(single, tmp_path):
    cluster, node, session = single()
    place = str(tmp_path)
    cluster.keyspace(session, 'quick', 'AND durable_writes = false')
    session.execute('CREATE TABLE quick.t (k int PRIMARY KEY)')
    turn_on(node, place)
    assert 'quick has durable_writes' in nodetool(node, 'disablecontinuousbackup', status=2)
    assert '--time latest' in nodetool(node, 'restorebackup', place, status=2)
