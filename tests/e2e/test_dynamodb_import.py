"""helenus-migrate --dynamodb-export, with the exports of dynamodb_exports.py. The parsers and the
order of exports have unit tests in tests/unit/migrate."""

import contextlib
import gzip
import json
import os
import pathlib
import random
import re
import select
import socket
import subprocess
import threading
import uuid

import pytest

import dynamo
import dynamodb_exports
import helenus
import object_stores
from clusters import eventually
from dynamo import N, S, definitions, index, key_schema
from test_backup_s3 import store  # noqa: F401

SHAPE = {'KeySchema': key_schema('p', 's'), 'AttributeDefinitions': definitions(p='S', s='N')}
STREAM = {'StreamEnabled': True, 'StreamViewType': 'NEW_AND_OLD_IMAGES'}


def item(i, v='first', **more):
    return {'p': S(f'k{i // 7}'), 's': N(i), 'v': S(v), **more}


def items(count):
    return [item(i) for i in range(count)]


class Move:
    """A table at Amazon, and the commands that import it."""

    def __init__(self, hosts, url, directory):
        self.hosts, self.url, self.directory = hosts, url, directory
        self.db = dynamo.client(url)
        self.name = f'prod-{uuid.uuid4().hex[:8]}'
        self.location = directory / 'exports'
        self.amazon = dynamodb_exports.Table(self.location, self.name, 'ps')
        self.env = {'HOME': str(directory), 'AWS_EC2_METADATA_DISABLED': 'true',
                    **{k: v for k, v in os.environ.items() if k.endswith('SAN_OPTIONS')}}

    def create(self, **options):
        dynamo.create(self.db, self.name, **options)

    def describe(self, encoding='utf-8', **members):
        path = self.directory / 'table.json'
        path.write_text(self.amazon.described(**SHAPE | members), encoding, newline='\r\n')
        return '--describe-table', path

    def command(self, *words, location=None):
        return [helenus.binary().with_name('helenus-migrate'), '--dynamodb-export',
                location or self.location, *map(str, words), self.hosts]

    def run(self, *words, status=0, location=None):
        done = subprocess.run(self.command(*words, location=location), env=self.env, text=True,
                              capture_output=True, timeout=200)
        assert done.returncode == status, done.stderr
        return done.stderr

    @contextlib.contextmanager
    def running(self, *words):
        """Gives the process once its state file shows that some items are in the table."""
        def has_begun():
            return any(any(json.loads(path.read_text())['done']) for path in
                       self.directory.glob('.local/state/helenus/migrate-dynamodb-' + '?' * 36))
        with subprocess.Popen(self.command(*words), env=self.env, text=True,
                              stderr=subprocess.PIPE) as process:
            try:
                eventually(lambda: has_begun() or process.poll() is not None, 60)
                yield process
            finally:
                process.kill()

    def items(self, **options):
        found = dynamo.items_of(self.db.scan, **{'TableName': self.name, **options},
                                ConsistentRead='IndexName' not in options)
        return sorted(found, key=lambda each: int(each['s']['N']))

    def refusals(self, said):
        return pathlib.Path(re.search(r'reasons are in (\S+)', said)[1]).read_text().splitlines()


@pytest.fixture(scope='module')
def node():
    with dynamo.own_node() as started:
        yield started


@pytest.fixture
def move(node, tmp_path):
    return Move(f'{node.host}:{node.port}', node.url, tmp_path)


def test_a_table_is_created_and_follows_its_exports(move):
    every_type = {'n': N('9' * 38), 'b': {'B': bytes(range(256))}, 'u': S('é\n"😀'),
                  'm': {'M': {'l': {'L': [{'NULL': True}, {'BOOL': False}, S('')]}}},
                  'ss': {'SS': ['a', 'b']}, 'ns': {'NS': ['1', '2']}, 'bs': {'BS': [b'x']}}
    table = dict(enumerate(items(500))) | {
        0: item(0, g=S('x'), **every_type), 1: item(1, 'x' * 400_000),
        2: item(2, g=N(5)), 3: item(3, g=S('')), 4: item(4, g=S('x' * 3000))}
    move.amazon.full(table.values(), files=20)
    described = move.describe(
        AttributeDefinitions=definitions(p='S', s='N', g='S'), StreamSpecification=STREAM,
        GlobalSecondaryIndexes=[{**index('by_g', 'g'), 'IndexStatus': 'ACTIVE', 'ItemCount': 1}],
        LocalSecondaryIndexes=[index('local', 'p', 'g', 'INCLUDE', ['v'])])
    assert 'without stream, TTL' in move.run(*described)
    assert move.items() == list(table.values())
    assert move.items(IndexName='by_g') == [table[0]]
    assert move.items(IndexName='local') == [item(0, g=S('x'))]
    move.db.update_table(TableName=move.name, DeletionProtectionEnabled=True)

    r = random.Random(1)
    for exports in 1, 3:
        for turn in range(exports):
            changes = []
            for i in r.sample(range(5, 600), 200):
                old, new = table.pop(i, None), item(i, f'{exports} {turn}')
                if old is None or r.random() < 0.6:
                    table[i] = new
                changes.append((old, table.get(i)))
            move.amazon.incremental(changes)
        said = move.run(*described)
        assert f'{200 * exports} items written' in said
        assert f'up to {dynamodb_exports.time_at(move.amazon.minute)}' in said
        assert move.items() == [table[i] for i in sorted(table)]
    assert move.run().startswith('0 items written')


@pytest.mark.parametrize('encoding', ['utf-8-sig', 'utf-16'])
def test_a_description_as_people_save_it(move, encoding):
    move.amazon.keys = 'é'
    move.amazon.full([{'é': S('a'), 's': N(1)}])
    shape = {'KeySchema': key_schema('é'), 'AttributeDefinitions': definitions(é='S')}
    assert 'UTF-16 without' in move.run(*move.describe('utf-16-le', **shape), status=1)
    assert 'not JSON in UTF-8' in move.run(*move.describe('cp1252', **shape), status=1)
    move.run(*move.describe(encoding, **shape), '--table', f'{move.name}.copy')
    assert move.items(TableName=f'{move.name}.copy') == [{'é': S('a'), 's': N(1)}]


def test_exports_that_do_not_follow_each_other(move):
    def refused(folder, words):
        assert words in move.run(status=1, location=folder)
        assert move.items() == before

    move.create()
    before, amazon = [], move.amazon
    full = amazon.full(items(3))
    first = amazon.incremental([(item(0), item(0, 'second'))])
    second = amazon.incremental([(item(0, 'second'), None)])
    refused(first, 'import the full export first')
    first.rename(hidden := move.directory / 'hidden')
    refused(move.location, 'there is a gap')
    move.run(location=full)
    before = items(3)
    refused(second, 'there is a gap')
    hidden.rename(first)
    move.run(location=move.location / 'AWSDynamoDB')
    before = items(3)[1:]
    refused(first, 'has already been imported up to')
    refused(full, 'has already been imported up to')
    refused(amazon.incremental([(None, item(9))], period=(20, 45)), 'there is an overlap')
    refused(amazon.full(items(9), at=60), 'a second full export')
    recreated = dynamodb_exports.Table(move.directory / 'other', move.name, 'ps', 'another-id')
    refused(recreated.incremental([(None, item(9))], period=(30, 45)), 'of another table')


def test_what_is_refused_before_the_first_write(move, node):
    def refused(words, *options, **named):
        assert words in move.run(*options, status=1, **named)

    ion = dynamodb_exports.Table(move.directory / 'ion', move.name, 'ps')
    refused('the format ION', *move.describe(), location=ion.full(items(1), outputFormat='ION'))
    refused('neither a manifest-summary.json', location=move.directory)
    folder = move.amazon.full(items(100))
    refused('TO has no table')
    refused('describes another', *move.describe(TableId='another-id'))
    for name in 'manifest-summary.json', 'manifest-files.json':
        sound = (folder / name).read_bytes()
        (folder / name).write_bytes(sound + b'\n')
        refused(f'{name} does not match its checksum', *move.describe())
        (folder / name).write_bytes(sound)
    (unfinished := folder.with_name('0123-unfinished')).mkdir()
    refused('0123-unfinished has no manifest-summary.json', *move.describe())
    unfinished.rmdir()
    assert move.name not in move.db.list_tables()['TableNames']

    move.create(types={'p': 'S', 's': 'S'})
    refused('its key has other attributes', *move.describe())
    refused('do not have the key of the table')
    move.db.delete_table(TableName=move.name)
    move.create(types={'p': 'S'})  # only the first write can show that this key is too short
    refused('refused 85 of the items', '--overwrite')
    move.db.delete_table(TableName=move.name)
    move.create()
    move.db.put_item(TableName=move.name, Item=item(1000))
    refused('has items')
    assert move.items() == [item(1000)]
    assert 'cannot be given with' in move.run('--mirror', status=2)

    (folder / 'manifest-files.md5').rename(folder / 'manifest-files.checksum')
    for _ in range(2):  # the state file knows of the truncation
        node.connect().query(f'TRUNCATE dynamodb."{cql_name(node, move.name)}"')
        move.run()
        assert move.items() == items(100)


def cql_name(node, name):
    rows = node.connect().query("SELECT table_name FROM system_schema.tables "
                                "WHERE keyspace_name = 'dynamodb'").rows
    [found] = [each for each, in rows if each.decode().startswith(name.replace('-', '_'))]
    return found.decode()


def test_damaged_files_are_named_and_the_others_imported(move):
    move.create()
    folder = move.amazon.full(items(50), files=5)
    move.amazon.incremental([(item(49), None)])
    files = sorted((folder / 'data').iterdir())
    sound = {path: path.read_bytes() for path in [*files, folder / 'manifest-files.json']}
    files[0].unlink()
    files[1].write_bytes(gzip.compress(b'{"Item":{"p":{"S":"wrong"},"s":{"N":"99"}}}\n'))
    files[2].write_bytes(sound[files[2]][:-20])
    files[3].write_bytes(gzip.compress(gzip.decompress(sound[files[3]]).partition(b'\n')[2]))
    listed = sound[folder / 'manifest-files.json'].decode()
    for path in files[2:4]:
        listed = listed.replace(*map(dynamodb_exports.md5, (sound[path], path.read_bytes())))
    dynamodb_exports.write_manifest(folder / 'manifest-files.json', listed.encode())
    for options in (), ('--leave-out',):
        said = move.run(*options, status=1)
        for path, words in zip(files, (' is missing', ': it does not match its checksum',
                                       ': it cannot be decompressed', ': it has 9 items'),
                               strict=False):
            assert f'{path}{words}' in said
        assert move.items() == items(50)[31:]
    for path, content in sound.items():
        dynamodb_exports.write_manifest(path, content)
    assert 'clients have deleted since' in move.run(status=1)
    move.run('--overwrite')
    assert move.items() == items(49)


def test_refused_items_are_listed_and_hold_back_later_exports(move):
    move.create()
    bad = [item(900, 'x' * 500_000), item(901, n=N('1' * 39)), {'p': S('keyless')}, b'{"Item":',
           b'[]', b'\xff']
    move.amazon.full([*items(30)[:10], *bad, *items(30)[10:]], files=1)
    move.amazon.incremental([(item(0), None)])
    for options, expected in ((), items(30)), ((), items(30)), (('--leave-out',), items(30)[1:]), \
            ((), items(30)[1:]):
        lines = move.refusals(move.run(*options, status=1))
        assert move.items() == expected
        for line, words in zip(lines, (
                r'{"p":{"S":"k128"},"s":{"N":"900"}} \(record 11 of .*gz\): Item size',
                r'"901"}} .*38 significant digits', r'"keyless"}} .*Missing the key s',
                'record 14 .*not JSON', 'neither Item nor Keys', 'not JSON'), strict=True):
            assert re.search(words, line)


def test_a_further_run_sends_only_the_refused_records(move):
    move.create()
    records = items(30)
    move.amazon.full([{'p': S('keyless')}, *records[:11], b'[]', b'[]', *records[11:]], files=1)
    assert len(move.refusals(move.run(status=1))) == 3
    for each in records:
        move.db.delete_item(TableName=move.name, Key={name: each[name] for name in 'ps'})
    for _ in range(2):
        assert len(move.refusals(move.run(status=1))) == 3
        assert move.items() == []


@pytest.mark.unsanitized('measures memory')
@pytest.mark.slow
def test_memory_is_bounded(move):
    move.create()
    move.amazon.full([item(0), b'x' * (80 << 20), item(1)], files=1)
    limited = ['prlimit', f'--data={80 << 20}', *move.command('--threads', 1)]
    done = subprocess.run(limited, env=move.env, capture_output=True, text=True, timeout=100)
    assert done.returncode == 1 and 'far too large' in done.stderr, done.stderr
    assert move.items() == items(2)


def test_writes_of_clients_are_kept_and_the_stream_has_each_change_once(move):
    move.create(StreamSpecification=STREAM, DeletionProtectionEnabled=True)
    move.amazon.full(items(5))
    move.run()
    theirs = [item(0, 'client'), item(1, 'client'), item(5, 'client')]
    for each in theirs:
        move.db.put_item(TableName=move.name, Item=each)
    move.db.delete_item(TableName=move.name, Key={k: item(2)[k] for k in 'ps'})
    move.amazon.incremental([(item(0), item(0, 'amazon')), (item(1), None), (None, item(5)),
                             (item(2), item(2, 'amazon')), (item(3), item(3, 'amazon')),
                             (item(4), None)], files=1)
    for _ in range(2):
        lines = move.refusals(move.run(status=1))
        assert [re.search(r'"N":"(\d)', line)[1] for line in lines] == list('0152')
        assert move.items() == [*theirs[:2], item(3, 'amazon'), theirs[2]]
    move.run('--overwrite')
    assert move.items() == [item(0, 'amazon'), item(2, 'amazon'), item(3, 'amazon'), item(5)]

    move.amazon.incremental([(item(5), None)], view='NEW_IMAGE')
    assert 'has no old images' in move.run(status=1)
    move.run('--overwrite')
    events = {}
    for record in dynamo.Reader(move.url, move.name).wait_for(16):
        key = record['dynamodb']['Keys']['s']['N']
        events[key] = events.get(key, '') + record['eventName'][0]
    assert events == {'0': 'IMM', '1': 'IMR', '2': 'IRI', '3': 'IM', '4': 'IR', '5': 'IMR'}


def test_a_ttl(make_node, tmp_path):
    node = make_node('--dynamodb-ttl-interval', '1s')
    url = dynamo.open_port(node)
    node.start()
    move = Move(f'{node.host}:{node.port}', url, tmp_path)
    move.create()
    move.db.update_time_to_live(TableName=move.name,
                                TimeToLiveSpecification={'AttributeName': 't', 'Enabled': True})
    expired = item(0, t=N(int(node.directory.stat().st_mtime) - 3600))
    move.amazon.full([expired, item(1)])
    assert 'has a TTL' in move.run(status=1)
    assert move.items() == []
    move.run('--allow-expiry')
    eventually(lambda: move.items() == [item(1)], 60)
    move.amazon.incremental([(expired, item(0, 'extended'))])
    move.run('--allow-expiry')
    assert move.items() == [item(0, 'extended'), item(1)]


def test_permissions(make_node, tmp_path):
    node = make_node('--authenticator', 'PasswordAuthenticator',
                     '--authorizer', 'CassandraAuthorizer',
                     '--audit-logging-options.enabled', 'true')
    url = dynamo.open_port(node)
    root = node.start().connect(login=('cassandra', 'cassandra'))
    root.query("CREATE ROLE mover WITH LOGIN = true AND PASSWORD = 'mover'")
    move, login = Move(f'{node.host}:{node.port}', url, tmp_path), ('-u', 'mover', '-p', 'mover')
    move.amazon.full(items(3))
    table = (*move.describe(), '--table', 'orders')
    assert 'no CREATE permission' in move.run(*table, *login, status=1)
    move.run(*table, '--schema-only', '-u', 'cassandra', '-p', 'cassandra')
    for permission in 'MODIFY', 'SELECT':
        assert f'no {permission} permission' in move.run(*table, *login, status=1)
        assert root.query('SELECT pk FROM dynamodb.orders').rows == []
        root.query(f'GRANT {permission} ON dynamodb.orders TO mover')
    move.run(*table, *login)
    assert len(root.query('SELECT pk FROM dynamodb.orders').rows) == 3
    eventually(lambda: sum(len(re.findall(r'user:mover.*type:UPDATE.*scope:orders', f.read_text()))
                           for f in (node.directory / 'audit').iterdir()) >= 3)


def test_a_killed_import_resumes_and_remembers_its_refusals(move):
    move.create()
    move.amazon.full([{'p': S('keyless')}, *items(3000)], files=3)
    with move.running('--rate', 50, '--threads', 2, '-i', 1) as process:
        assert any(re.match(r'\d+ % of export 1 of 1; .* of 3001', line) for line in process.stderr)
    said = move.run(status=1)
    assert 'resuming' in said and int(re.search(r'(\d+) items written', said)[1]) < 3000
    assert len(move.refusals(said)) == 1 and move.items() == items(3000)


class Stall:
    """A relay to a node. It holds up the first request that has the word, as a stopped node does."""

    def __init__(self, node, word):
        self.node, self.word = node, word
        self.has_held = threading.Event()
        self.listener = socket.create_server(('127.0.0.1', 0))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while client := self.listener.accept()[0]:
                threading.Thread(target=self.relay, args=(client,), daemon=True).start()

    def relay(self, client):
        server = socket.create_connection((self.node.host, self.node.port), 60)
        with contextlib.suppress(OSError):
            while data := (ready := select.select([client, server], [], [])[0][0]).recv(65536):
                if ready is client and self.word in data and not self.has_held.is_set():
                    self.held = client, server, data
                    return self.has_held.set()
                (server if ready is client else client).sendall(data)
        client.close()
        server.close()

    def release(self):
        """Returns when the node has answered."""
        client, server, data = self.held
        with self.listener, client, server:
            server.sendall(data)
            assert server.recv(1)
            self.listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize('ending', ['timeout', 'lost connection', 'kill'])
def test_a_record_that_was_held_up_brings_no_item_back(move, node, ending):
    move.create()
    move.amazon.full([item(0, 'held up')], files=1)
    move.amazon.incremental([(item(0, 'held up'), None)])
    stall = Stall(node, b'held up')
    move.hosts = f'127.0.0.1:{stall.listener.getsockname()[1]}'
    with subprocess.Popen(move.command('--request-timeout', 3), env=move.env) as process:
        assert stall.has_held.wait(60)
        if ending == 'lost connection':
            stall.held[0].shutdown(socket.SHUT_RDWR)
        if ending == 'kill':
            process.kill()
    if ending == 'kill':
        move.run()
    else:
        assert process.returncode == 0
    stall.release()
    assert move.items() == []


def test_hosts_that_are_down_are_passed_over(move):
    move.create()
    move.amazon.full(items(40), files=8)
    with socket.socket() as down:
        down.bind(('127.0.0.1', 0))
        move.hosts = f'127.0.0.1:{down.getsockname()[1]},{move.hosts}'
        move.run()
    assert move.items() == items(40)


def test_a_truncation_ends_the_import(move, node):
    move.create()
    move.amazon.full(items(10_000), files=1)
    with move.running('--rate', 100) as process:
        node.connect().query(f'TRUNCATE dynamodb."{cql_name(node, move.name)}"')
        assert 'truncated during the import' in process.stderr.read() and process.wait() == 1


def test_a_cluster_that_loses_a_node(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3}, f'dynamodb_port={dynamo.PORT}')
    move = Move(','.join(f'{node}:{cluster.port}' for node in cluster.nodes),
                dynamo.url_of(cluster.nodes[0]), tmp_path)
    # The nodes compete for one partition, and so forward these writes to each other.
    table = [item(i, p=S('hot'), g=N(i)) for i in range(3000)]
    move.amazon.full(table, files=6)
    move.amazon.incremental([(each, None) for each in table[:300]], files=6)
    described = move.describe(AttributeDefinitions=definitions(p='S', s='N', g='S'),
                              GlobalSecondaryIndexes=[index('by_g', 'g')])
    with move.running(*described, '--rate', 900) as process:
        cluster.kill(cluster.nodes[1])
        said = process.stderr.read()
        assert process.wait() == 0, said
    assert move.items() == table[300:]
    assert b"'dc1': '3'" in cluster.wire(cluster.nodes[0]).query(
        'DESCRIBE ONLY KEYSPACE dynamodb').rows[0][-1]


@pytest.mark.parametrize('ignores_ranges', [False, True])
def test_a_bucket(move, store, monkeypatch, ignores_ranges):  # noqa: F811
    monkeypatch.setattr(store, 'ignores_ranges', ignores_ranges, raising=False)
    r = random.Random(1)
    table = [item(i, b={'B': r.randbytes(300_000)}) for i in range(30)]  # two parts of a download
    move.amazon.full(table, files=1)
    move.amazon.incremental([(table[0], None)])
    dynamodb_exports.Table(move.location, 'another', 'ps').full(items(1))
    for path in move.location.rglob('*.*'):
        store.request('PUT', f'{move.name}/{path.relative_to(move.location)}', path.read_bytes())
    location = f's3://{object_stores.BUCKET}/{move.name}/'
    move.env |= {'AWS_ENDPOINT_URL_S3': f'http://127.0.0.1:{store.port}',
                 'AWS_REGION': object_stores.REGION}
    assert 'set AWS_ACCESS_KEY_ID' in move.run(status=1, location=location)
    move.env |= {'AWS_ACCESS_KEY_ID': object_stores.KEY_ID,
                 'AWS_SECRET_ACCESS_KEY': object_stores.SECRET}
    assert 'of different tables' in move.run(status=1, location=location)
    move.run(*move.describe(), location=location)
    assert move.items() == table[1:]
    assert not list(move.directory.rglob('download-*'))
