"""What runbooks, scripts, collectors and alerts do that were written for Cassandra."""

import concurrent.futures
import os
import re
import shutil
import socket
import struct
import subprocess
import urllib.error
import urllib.request

import pytest

import admin
import clusters
import helenus
import rooms
from helenus import cqlwire
from test_nodetool import nodetool as at
from test_snapshots import content, directory_of, fill, listed, nodetool
from test_tls import FILES, options as tls_options

SMALL = ('--shards', '2')
HEAD = r'[A-Z]+ +\[[^\]]+\] \d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3} \w+\.java:\d+ - '


def refusal(node, **environment):
    """What a node says that does not start."""
    done = subprocess.run(node.command(), capture_output=True, text=True, timeout=60,
                          env={**os.environ, **environment})
    assert done.returncode == 1, done.stderr
    return done.stderr


# --- nodetool ---

def test_commands_of_scripts(make_node):
    node = make_node('--concurrent-compactors', '2',
                     *SMALL, '--compaction-throughput', '32MiB/s').start()
    c = node.connect()
    fill(c, rows=10)
    c.query("ALTER TABLE ks.t WITH compaction = {'class': 'SizeTieredCompactionStrategy', "
            "'min_threshold': 6}")
    for command, printed in (
            ('cleanup -j 2 ks', 'Dropped 0 .*\n'), ('garbagecollect --jobs 0 ks', '(?s)ks.t: .*'),
            ('relocatesstables', ''),
            ('relocatesstables ks t u', ''),
            ('scrub -j 2 -n ks', 'Checked 1 table.*\n'), ('rebuild -- datacenter1', ''),
            ('getcompactionthroughput', 'Current compaction throughput: 32 MB/s\n'),
            ('getconcurrentcompactors', 'Current concurrent compactors in the system is: \n2\n'),
            ('getcompactionthreshold ks t',
             'Current compaction thresholds for ks/t: \n min = 6,  max = 32\n'),
            ('statusautocompaction', 'running\n'),
            ('statusautocompaction -a ks', 'Keyspace Table Status *\nks +t +running\n'),
            ('gcstats', r' +Interval \(ms\).*\n(?: +\d+){7}\n'),
            ('getbatchlogreplaythrottle', 'Batchlog replay throttle: 1024 KB/s\n'),
            ('setbatchlogreplaythrottle 1', ''), ('setinterdcstreamthroughput 80', ''),
            ('getinterdcstreamthroughput', 'Current inter-datacenter stream throughput: 80 Mb/s\n'),
            ('settimeout cascontention 900', ''), ('settimeout internodeconnect 900', ''),
            ('gettimeout cascontention', 'Current timeout for type cascontention: 900 ms\n'),
            ('gettimeout internodeconnect', 'Current timeout for type internodeconnect: 2000 ms\n'),
            ('getfullquerylog', 'enabled +false *\n(?:.*\n){7}'),
            ('getauditlog', 'enabled +false *\nlogger +BinAuditLogger *\n(?:.*\n){13}'),
            ('disableauditlog', ''), ('getdefaultrf', '1\n'), ('setdefaultrf 1', ''),
            ('getconcurrency ReadStage', 'Stage .*\nReadStage +32 +32\n'),
            ('getauthcacheconfig --cache-name RolesCache',
             'Validity Period: 2000\nUpdate Interval: 2000\nMax Entries: 1000\n'
             'Active Update: false\n')):
        assert re.fullmatch(printed, nodetool(node, *command.split())), command
    for command, said in (('cleanup -j many', 'can not convert "many"'),
                          ('rebuild nosuch', "'nosuch' is not a valid datacenter"),
                          ('rebuild -ks nosuch', 'does not exist'),
                          ('getcompactionthreshold ks nosuch', 'Unknown keyspace/cf pair'),
                          ('toppartitions -a LOCAL_READ_TIME 1', 'sampler is not available'),
                          ('toppartitions -s 5000 1', 'capacity')):
        assert said in nodetool(node, *command.split(), status=1)
    marks = dict(re.findall(r'(?m)^    (\w+) .*?(?: \[(.*)\])?$', nodetool(node, 'help')))
    assert [marks[x] for x in ('status', 'gcstats', 'setconcurrentcompactors', 'sjk')] == [
        '', 'no effect', 'no effect', 'not supported']


def test_the_partition_that_is_used_most(make_node):
    """Among more partitions than are counted."""
    node = make_node(*SMALL).start()
    c = node.connect()
    fill(c, tables=('t', 'other'), rows=0)

    def first_of_each():
        with concurrent.futures.ThreadPoolExecutor() as pool:
            said = pool.submit(nodetool, node, 'toppartitions', '-s', '4', '-k', '2', '-a',
                               'reads,writes', 'ks', 't', '300')
            k = 100
            while not said.done():
                k += 1
                for table, key in (('t', 7), ('t', k), ('t', 7), ('other', 1), ('other', 1)):
                    c.query(f'INSERT INTO ks.{table} (k, c) VALUES ({key}, 0)')
                    c.query(f'SELECT k FROM ks.{table} WHERE k = {key}')
        assert 'other' not in said.result() and said.result().count('ks.t') <= 4
        return re.findall(r'of (\w+) by partition:\n +Table +Partition +Count +\+/- *\n'
                          r' +(\S+) +(\S+)', said.result())
    wanted = [('reads', 'ks.t', '7'), ('writes', 'ks.t', '7')]
    clusters.eventually(lambda: first_of_each() == wanted, 60, 'the partition being named')


@pytest.mark.parametrize('rounds', [pytest.param(1, marks=pytest.mark.slow),
                                    pytest.param(12, marks=pytest.mark.long)])
def test_repair_and_rebuild_follow_alter_keyspace(make_cluster, rounds):
    cluster = make_cluster({'dc1': 2, 'dc2': 1}, 'shards=2', 'auto_repair.enabled=false')
    first, _, new = cluster.nodes
    c = cluster.wire(first)
    for i in range(rounds):
        for ks, command in ((f'a{i}', (first, 'repair', '-full', f'a{i}')),
                            (f'b{i}', (new, 'rebuild', '--', 'dc1'))):
            replication = f"{ks} WITH replication = {{'class': 'NetworkTopologyStrategy', 'dc1': 2"
            c.query(f'CREATE KEYSPACE {replication}}}')
            c.query(f'CREATE TABLE {ks}.t (k int PRIMARY KEY)')
            c.query(f'INSERT INTO {ks}.t (k) VALUES (1)', cl='ALL')
            c.query(f"ALTER KEYSPACE {replication}, 'dc2': 1}}")
            cluster.agree()
            at(*command)
            assert new in at(command[0], 'getendpoints', ks, 't', '1').split()
            cluster.moved()


# --- Snapshots ---

def places(node, tag):
    return sorted(node.directory.glob(f'*/*/snapshots/{tag}'))


def test_what_a_script_packs_is_restored(make_node, tmp_path):
    lost, fresh = make_node(*SMALL).start(), make_node(*SMALL).start()
    c = lost.connect()
    fill(c, tables=('t', 'empty'), rows=0)
    fill(c, 'shards', rows=100)
    c.query('CREATE TYPE ks.inner (a int)')
    c.query('CREATE TYPE ks.outer (i frozen<inner>)')
    c.query('ALTER TABLE ks.t ADD o frozen<outer>')
    c.query('CREATE INDEX ON ks.t (v)')
    c.query("INSERT INTO ks.t (k, c, v, o) VALUES (1, 2, 'x', {i: {a: 3}})")
    nodetool(lost, 'snapshot', '-t', 'monday', 'ks', 'shards')
    found = [str(p.relative_to(lost.directory)) for p in places(lost, 'monday')]
    assert [re.sub('-[0-9a-f]{32}/.*', '', p) for p in found] == [
        'ks/empty', 'ks/t', 'shards-keyspace/t']
    assert all(f.is_file() and not f.is_symlink() for p in places(lost, 'monday')
               for f in p.iterdir())
    assert len(listed(lost)) == 3
    subprocess.run(['tar', 'cf', tmp_path / 'pack', *found], cwd=lost.directory, check=True)

    subprocess.run(['tar', 'xf', tmp_path / 'pack'], cwd=fresh.directory, check=True)
    assert listed(fresh) == listed(lost)
    assert nodetool(fresh, 'restoresnapshot', '-t', 'monday').count('Made table') == 3
    d = fresh.connect()
    assert content(d, 'shards.t') == content(c, 'shards.t') and content(d) == content(c)
    for query in 'DESCRIBE KEYSPACE ks', 'SELECT * FROM ks.t':
        assert d.query(query).rows == c.query(query).rows
    for node in lost, fresh:
        nodetool(node, 'clearsnapshot', '-t', 'monday', 'shards')
        assert len(places(node, 'monday')) == 2
        nodetool(node, 'clearsnapshot', '--all')
        assert listed(node) == {} and not (node.directory / 'ks').exists()

    # Links do not keep the room of a snapshot that was moved away, nor its tag.
    nodetool(lost, 'snapshot', '-t', 'monday', 'ks')
    shutil.move(directory_of(lost, 'monday'), tmp_path / 'away')
    assert listed(lost) == {} and places(lost, 'monday') == []
    # What was unpacked in their place is not taken for them.
    nodetool(lost, 'snapshot', '-t', 'monday', 'ks')
    for directory in (directory_of(lost, 'monday'), *places(lost, 'monday')):
        shutil.rmtree(directory)
    subprocess.run(['tar', 'xf', tmp_path / 'pack'], cwd=lost.directory, check=True)
    assert len(listed(lost)) == 3


# --- Logs, metrics, passwords ---

def test_collectors_and_alerts_find_what_they_look_for(make_node):
    node = make_node(*SMALL, '--log-format', 'cassandra', '--audit-logging-options.enabled', 'true',
                     '--audit-logging-options.roll-cycle', 'DAILY', '--concurrent-reads', '9',
                     '--authenticator', 'PasswordAuthenticator')
    audit = node.directory / 'audit'
    audit.mkdir()
    (audit / 'audit.log').write_text("Cassandra's\n")
    c = node.start().connect(login=('cassandra', 'cassandra'))
    fill(c, rows=1)
    c.query('USE ks')
    c.query('CREATE INDEX by_v ON t (v)')
    c.query('USE system')
    c.query('CREATE TABLE IF NOT EXISTS ks.t (k int PRIMARY KEY)')
    c.query('CREATE ROLE anna')
    lines = [x for f in audit.glob('audit-*') for x in f.read_text().splitlines()]
    assert all(re.match(HEAD + 'user:', line) for line in lines)
    for part in ('CREATE_INDEX|category:DDL|ks:ks|scope:by_v|',
                 '|ks:ks|scope:t|operation:CREATE TABLE IF', 'CREATE_ROLE|category:DCL|ks:system|'):
        assert any(part in line for line in lines), part
    assert (audit / 'audit.log').samefile(max(audit.glob('audit-*')))
    assert [f.read_text() for f in audit.glob('audit.log.*')] == ["Cassandra's\n"]
    log = node.log_text().splitlines()
    assert log and all(re.match(HEAD, line) for line in log), log

    with pytest.raises(cqlwire.CqlError):
        c.query('SELECT k FROM ks.t WHERE k = 1', cl='THREE')
    with pytest.raises(cqlwire.CqlError):
        node.connect(login=('', ''))
    c.query('DELETE FROM ks.t WHERE k = -1 AND c IN (1, 2, 3)')
    c.query('SELECT * FROM ks.t WHERE k = -1')
    url = f'http://127.0.0.1:{node.admin_port}/metrics'
    assert b'\ncassandra_' not in urllib.request.urlopen(url, timeout=30).read()
    text = urllib.request.urlopen(url + '?names=cassandra', timeout=30).read().decode()
    for series, value in (
            ('cassandra_endpoint_active{', '1'),
            ('cassandra_table_estimated_pending_compactions{.*table="t"', '0'),
            ('cassandra_table_tombstones_scanned{.*table="t".*quantile="0.99"', '3'),
            ('cassandra_stats{.*:table:tombstonescannedhistogram:99thpercentile"', '3'),
            ('cassandra_client_request_unavailable_exceptions_total{.*operation="read"', '1'),
            ('cassandra_client_request_unavailable_exceptions_total{.*operation="write"', '0'),
            ('cassandra_stats{.*:clientrequest:read:unavailables:count"', '1'),
            ('cassandra_stats{.*:client:authfailure:count"', '1'),
            ('cassandra_stats{.*:keycache:hitrate:value"', 'NaN')):
        assert re.findall(f'(?m)^{series}.*}} (.*)', text) == [value], series
    checked = subprocess.run(['promtool', 'check', 'metrics'], input=text, capture_output=True,
                             text=True, timeout=60)
    assert 'pars' not in checked.stderr and checked.returncode in (0, 3), checked.stderr  # 3: style
    with pytest.raises(urllib.error.HTTPError):
        urllib.request.urlopen(url + '?names=other', timeout=30)

    # Cassandra's way back in after a lost password leads to ours.
    node.kill()
    node.options = [*SMALL, '--authenticator', 'AllowAllAuthenticator']
    c = node.start().connect()
    change = "ALTER ROLE anna WITH PASSWORD = 'found again'"
    for statement in "UPDATE system_auth.roles SET salted_hash = '' WHERE role = 'anna'", change:
        with pytest.raises(cqlwire.CqlError, match='cqlsh DIRECTORY/cql.sock -e "ALTER ROLE'):
            c.query(statement)
    subprocess.run([helenus.binary().with_name('cqlsh'), node.directory / 'cql.sock', '-e', change],
                   check=True, timeout=60)


# --- The protocol ---

def test_serial_batches_and_late_seconds(make_node):
    c = make_node(*SMALL).start().connect()
    fill(c, rows=0)
    insert = "INSERT INTO ks.t (k, c, v) VALUES ({}, 0, 'x')"
    c.query(f'BEGIN BATCH {insert.format(1)}; {insert.format(2)}; APPLY BATCH', cl='SERIAL')
    c.batch([(insert.format(3), [])], cl='LOCAL_SERIAL')
    assert len(content(c)) == 3

    def query_at(now_s, text):
        return c.call(cqlwire.OP['QUERY'], cqlwire.long_string(text)
                      + struct.pack('>HII', cqlwire.CL['ONE'], 0x100, now_s))
    c.query(insert.format(4) + ' USING TTL 1000')
    assert query_at(2**31 + 5, 'SELECT k FROM ks.t WHERE k = 4').rows == []
    query_at(2**31 + 5, insert.format(5) + ' USING TTL 100')
    assert len(query_at(2**31 + 50, 'SELECT k FROM ks.t WHERE k = 5').rows) == 1
    assert query_at(2**31 + 200, 'SELECT k FROM ks.t WHERE k = 5').rows == []
    query_at(2**32 - 2, 'DELETE FROM ks.t WHERE k = 1')
    assert c.query('SELECT k FROM ks.t WHERE k = 1').rows == []


# --- Files of keys ---

@pytest.mark.parametrize('damage', [lambda x: x[:200] + x[264:], lambda x: x[:300],
                                    lambda x: x[1:]], ids=['body', 'cut', 'begin'])
def test_a_damaged_certificate(make_node, tmp_path, damage):
    text = (FILES / 'server.pem').read_text() + damage((FILES / 'ca.pem').read_text())
    (tmp_path / 'keys.pem').write_text(text)
    (tmp_path / 'keys.pem').chmod(0o600)
    assert 'is damaged' in refusal(make_node(*SMALL, *tls_options(tmp_path / 'keys.pem')))
    assert 'no damaged certificate' in refusal(
        make_node(*SMALL, '--internode-key-file', tmp_path / 'keys.pem'))


def test_the_legacy_provider_is_missed(make_node, tmp_path):
    node = make_node(*tls_options('older.p12', keystore_password='secret'))
    assert "OpenSSL's legacy provider" in refusal(node, OPENSSL_MODULES=str(tmp_path))


# --- Starting ---

@pytest.mark.slow
def test_a_name_server_that_answers_late(tmp_path):
    """In a network of its own no name server is reached; then the name comes by /etc/hosts."""
    if problem := rooms.why_not():
        pytest.skip(problem)
    hosts, log = tmp_path / 'hosts', tmp_path / 'log'
    hosts.touch()
    (tmp_path / 'resolv').write_text('nameserver 127.0.0.1\n')
    (tmp_path / 'nsswitch').write_text('hosts: files dns\n')
    script = (f'ip link set lo up && mount --bind {hosts} /etc/hosts && mount --bind '
              f'{tmp_path}/resolv /etc/resolv.conf && mount --bind {tmp_path}/nsswitch '
              '/etc/nsswitch.conf && exec "$@"')
    with open(log, 'w') as out:
        process = subprocess.Popen(['unshare', '-mn', 'sh', '-c', script, 'sh', helenus.binary(),
                                    '--directory', tmp_path / 'data', *SMALL, '--seeds', 'late'],
                                   stdout=out, stderr=out)
    try:
        clusters.eventually(lambda: '; retrying' in log.read_text(), 30, 'a second try')
        hosts.write_text('127.0.0.1 late\n')
        clusters.eventually(lambda: 'serving CQL' in log.read_text(), 60, 'the start')
    finally:
        process.kill()
        process.wait()


@pytest.mark.long
def test_a_lost_disk_and_what_systemd_hears(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3}, 'shards=2')
    first, _, lost = cluster.nodes
    c = cluster.wire(first)
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 3}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY)')
    c.query('INSERT INTO ks.t (k) VALUES (1)', cl='ALL')
    cluster.kill(lost)
    data = cluster.directory / lost / 'data'
    key = (data / 'internode.key').read_bytes()
    shutil.rmtree(data)
    data.mkdir()
    (data / 'internode.key').write_bytes(key)

    def run_until(wanted, *options):
        """Returns what systemd has heard by then."""
        with (socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s,
              open(tmp_path / 'log', 'w') as log):
            s.bind(f'\0{tmp_path}')
            s.settimeout(60)
            process = subprocess.Popen(
                [helenus.binary(), '--config', data.with_name('helenus.yaml'), *options],
                stdout=log, stderr=log, env={**os.environ, 'NOTIFY_SOCKET': f'@{tmp_path}'})
            try:
                heard = [s.recv(4096).decode()]
                while not wanted(heard[-1]):
                    assert len(heard) < 30
                    heard.append(s.recv(4096).decode())
                return heard
            finally:
                process.kill()
                process.wait()

    heard = run_until(lambda _: f'replace_address_first_boot: {lost}'
                      in (tmp_path / 'log').read_text())
    assert all('EXTEND_TIMEOUT_USEC=' in x and 'READY' not in x for x in heard)
    assert not admin.Admin(first, cluster.directory / first).get('moves')['changes']
    heard = run_until(lambda x: x == 'READY=1\nSTATUS=', '--replace-address-first-boot', lost)
    assert heard[-2].startswith('READY=1\nSTATUS=joining the cluster')


def test_what_the_container_makes_of_cassandras_command(tmp_path):
    for name, text in ('id', 'echo 1000'), ('helenusd', 'printf "%s\\n" "$@"'):
        (tmp_path / name).write_text(f'#!/bin/sh\n{text}\n')
        (tmp_path / name).chmod(0o755)

    def run(*words, **variables):
        done = subprocess.run(
            ['sh', helenus.ROOT / 'tools/install/image/entrypoint.sh', *words], check=True,
            env={'PATH': f'{tmp_path}:/usr/bin:/bin', 'CASSANDRA_LISTEN_ADDRESS': '127.0.0.9',
                 **variables}, capture_output=True, text=True, timeout=60)
        return done.stdout.splitlines(), done.stderr

    plain, _ = run()
    assert run('cassandra', '-f') == run('-R') == run(JVM_OPTS='-Xmx1G *') == (plain, '')
    assert run('cassandra', '-f', '--rack', 'a b')[0] == [*plain, '--rack', 'a b']
    for words, _ in (run(JVM_EXTRA_OPTS='-Xss1m -Dcassandra.replace_address_first_boot=10.0.0.4'),
                     run(JVM_OPTS='-Dcassandra.replace_address=10.0.0.4'),
                     run('cassandra', '-Dcassandra.replace_address=10.0.0.4', '-f')):
        assert words[words.index('--replace-address-first-boot') + 1] == '10.0.0.4'
        assert len(words) == len(plain) + 2
    assert run(HELENUS_DYNAMODB_PORT='8000')[0] == ['--dynamodb-port', '8000', *plain]
    assert run(HELENUS_DYNAMODB_PORT='tcp://10.0.0.7:8000')[0] == plain
    assert 'cassandra.join_ring has no effect' in run(JVM_OPTS='-Dcassandra.join_ring=false')[1]


def test_the_container_needs_a_password_or_open_access(tmp_path):
    (tmp_path / 'id').write_text('#!/bin/sh\necho 1000\n')
    (tmp_path / 'id').chmod(0o755)
    (tmp_path / 'mktemp').write_text(f'#!/bin/sh\necho {tmp_path}/copy\n')
    (tmp_path / 'mktemp').chmod(0o755)
    (tmp_path / 'secret').write_text('from a file\n')

    def run(*words, **variables):
        done = subprocess.run(
            ['sh', helenus.ROOT / 'tools/install/image/entrypoint.sh', '--print-config', *words],
            env={'PATH': f'{tmp_path}:{helenus.binary().parent}:/usr/bin:/bin',
                 'CASSANDRA_LISTEN_ADDRESS': '127.0.0.9', **variables},
            capture_output=True, text=True, timeout=60)
        return done.stdout if done.returncode == 0 else f'refused: {done.stderr}'

    for variables in {}, {'HELENUS_PASSWORD': ''}, {'HELENUS_ALLOW_OPEN_ACCESS': 'false'}:
        assert 'refused: helenus: anyone who can reach' in run(**variables)
    assert 'true or false' in run(HELENUS_ALLOW_OPEN_ACCESS='no')
    assert 'never accepts' in run(HELENUS_PASSWORD='cassandra')
    assert 'only one of' in run(HELENUS_PASSWORD='a', HELENUS_PASSWORD_FILE='b')
    assert run(HELENUS_PASSWORD_FILE=str(tmp_path / 'missing')).startswith('refused')
    assert 'allow_open_access: true' in run(HELENUS_ALLOW_OPEN_ACCESS='true')
    for said in (run('--authenticator', 'PasswordAuthenticator'), run(HELENUS_PASSWORD='a'),
                 run(HELENUS_PASSWORD_FILE=str(tmp_path / 'secret'))):
        assert ': PasswordAuthenticator' in said and 'allow_open_access: true' not in said
    assert (tmp_path / 'copy').read_text() == 'from a file\n'
