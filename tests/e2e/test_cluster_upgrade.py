"""Three nodes of an earlier version get this one, one by one, under a load that uses its features:
no request that the driver may retry fails, and nothing is lost. Then the cluster grows and shrinks.

HELENUS_UPGRADE_FROM names the earlier helenusd, or the commit to build it from. Without it the test
runs once for each of RELEASES. What is none of these gets the load of the latest one."""

import os
import pathlib
import re
import shutil
import subprocess
import time

import pytest
from cassandra.policies import RetryPolicy

import clusters
import dynamo
import helenus
import ledger
import mixed
import test_cluster_stream as stream
import test_expiry as expiry
import test_vectors as vectors
from admin import Admin
from directories import record_cluster, record_pieces
from test_backup import digest, load as load_table
from test_backup_time import OFTEN, moment, turn_on
from test_nodetool import nodetool, program as nodetool_program
from test_view_directories import await_directory, state, view

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

# Each released commit, and the workloads that it can serve beside plain rows.
RELEASES = {
    'aefcd1d4806b247e4a1cad69bf5d574a015612e9': (mixed.LargeRows,),
    '563ed6ae5be721efed7d93fd601514f85ffe77aa': (
        mixed.LargeRows, mixed.Counters, mixed.Conditions, mixed.Indexes, mixed.Views,
        mixed.Siblings),
    '96b775a3f9d4784deaaf841e7dc25156056d9419': (
        mixed.LargeRows, mixed.Counters, mixed.Conditions, mixed.Indexes, mixed.Views,
        mixed.Siblings, mixed.Transactions, mixed.ChangeLogs),
}
WITH_BACKUPS = '1c597a3c582c55bac01c0ab9a46a232a60c471e9'  # the first with continuous ones
RELEASES[WITH_BACKUPS] = list(RELEASES.values())[-1]
WITH_PLANES = '7ad5839f6eaa8b0656bc6ee7ff72d06395a59e8f'  # the last that writes them
RELEASES[WITH_PLANES] = RELEASES[WITH_BACKUPS]
WITH_ITEMS = 'e874b9a8b777a9e981e00eb83bf46ccaea0dfcf8'  # the first with DynamoDB's API
RELEASES[WITH_ITEMS] = RELEASES[WITH_BACKUPS]
WANTED = [os.environ['HELENUS_UPGRADE_FROM']] if 'HELENUS_UPGRADE_FROM' in os.environ else RELEASES


@pytest.fixture(scope='module', params=list(WANTED),
                ids=lambda wanted: pathlib.Path(wanted).name[:8])
def earlier(request, tmp_path_factory):
    """The earlier helenusd. What is built is kept in build/earlier."""
    wanted = request.param
    if os.access(wanted, os.X_OK):
        return pathlib.Path(wanted).resolve()

    def git(*arguments, **options):
        return subprocess.run(['git', '-C', helenus.ROOT, *arguments], check=True, **options)
    try:
        found = git('rev-parse', '--verify', f'{wanted}^{{commit}}', capture_output=True, text=True)
    except (subprocess.CalledProcessError, FileNotFoundError):
        pytest.skip(f'no program and no commit: {wanted} (HELENUS_UPGRADE_FROM)')
    commit = found.stdout.strip()
    program = helenus.ROOT / 'build' / 'earlier' / commit / 'helenusd'
    if not program.exists():
        source = tmp_path_factory.mktemp('earlier')
        git('archive', '--output', source / 'source.tar', commit)
        subprocess.run(['tar', '--extract', '--file', 'source.tar'], cwd=source, check=True)
        subprocess.run(['cmake', '--preset', 'release', '-DCMAKE_BUILD_TYPE=None',
                        '-DCMAKE_C_FLAGS=-O1', '-DHELENUS_LTO=OFF', '-DHELENUS_WERROR=OFF',
                        '-DHELENUS_TESTS=OFF'], cwd=source, check=True)
        subprocess.run(['cmake', '--build', 'build/release', '--target', 'helenusd'], cwd=source,
                       check=True)
        program.parent.mkdir(parents=True, exist_ok=True)
        shutil.move(source / 'build/release/bin/helenusd', program)
    return program


def ask_earlier(cluster, node, *words):
    """nodetool's command on a node that may be too old to take the proof of its token."""
    return nodetool(node, '-pwf', str(cluster.directory / node / 'data' / 'admin.token'), *words)


def all_answers(cluster, nodes):
    """What each node has by itself of the tables that record_cluster.py fills."""
    def own(node, question):
        c = cluster.wire(node)
        try:
            return sorted(map(str, c.query(f'{question} USING CONSISTENCY ONE').rows))
        finally:
            c.close()
    return [[own(n, q) for q in record_cluster.QUESTIONS] for n in nodes]


@pytest.fixture
def workloads(request):
    wanted = request.node.callspec.params['earlier']
    return next((kinds for commit, kinds in RELEASES.items() if commit.startswith(wanted)),
                list(RELEASES.values())[-1])


def test_one_by_one(make_cluster, earlier, workloads):
    cluster = make_cluster({'dc1': 3}, 'dynamic_snitch=false', 'num_tokens=8',
                           *mixed.settings(workloads), program=earlier)
    first, second, third = cluster.nodes
    # Repaired data, a dropped table, and hints that the earlier version keeps for the third.
    record_cluster.write(cluster, record_cluster.before(), 'ALL')
    ask_earlier(cluster, first, 'repair', 'ks')
    cluster.kill(third)
    cluster.sees(first, 'ks.rows')
    record_cluster.write(cluster, record_cluster.without_the_third(), 'QUORUM')
    expected = all_answers(cluster, [first])[0]
    for node in first, second:
        ask_earlier(cluster, node, 'pausehandoff')
    cluster.start(third)
    assert all_answers(cluster, [third]) != [expected]

    session = cluster.aware('dc1', retry=RetryPolicy())
    session.execute(ledger.TABLE)
    unretried = cluster.aware('dc1')
    features = mixed.Mixed(cluster, unretried, workloads)
    with ledger.Ledger([session] * 3) as load, features:
        def progress():
            load.progress()
            features.progress()

        progress()
        cluster.use(helenus.binary())
        for node in cluster.nodes:
            cluster.stop(node)
            progress()
            cluster.start(node)
            cluster.reached_by(session)
            cluster.reached_by(unretried)
            progress()
        clusters.eventually(lambda: all_answers(cluster, cluster.nodes) == [expected] * 3, 60,
                            'what was kept for the third is there')
        added, = cluster.add('dc1:1')
        progress()
        cluster.decommission(second)
        progress()
    assert not load.failures, (len(load.failures), load.failures[:5])
    cluster.moved()
    for node in first, third, added:
        own = cluster.session(node)
        load.check(own, 'ONE', f'on {node}')
        load.check(own, 'ALL', f'through {node}')
        features.check(own)
    assert all_answers(cluster, [first, third, added]) == [expected] * 3


def test_all_nodes_go_back_while_new_formats_are_held(make_cluster, earlier):
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8', program=earlier)
    first = cluster.nodes[0]
    record_cluster.write(cluster, record_cluster.before(), 'ALL')
    files = {node: cluster.directory / node / 'helenus.yaml' for node in cluster.nodes}
    settings = {node: path.read_text() for node, path in files.items()}

    def restart(nodes, program, more=''):
        cluster.use(program)
        for node in nodes:
            cluster.stop(node)
            files[node].write_text(settings[node] + more)
            cluster.start(node)
            cluster.sees(node, 'ks.rows')
            cluster.sees(first, 'ks.rows')

    def ask(*words):
        done = subprocess.run([nodetool_program(), '-h', first, *words], capture_output=True,
                              text=True, check=False)
        return done.stdout + done.stderr
    hold = 'hold_new_formats: true\n'
    restart(cluster.nodes[:2], helenus.binary(), hold)
    version = '0.2.0' if earlier.parent.name in list(RELEASES)[3:] else '0.1.0'
    assert f'{cluster.nodes[2]}:7000 runs {version}' in ask('health')
    assert re.search(rf'{version}(\+\S+)?: \[{cluster.nodes[2]}:7000\]', ask('describecluster'))
    assert 'upgrade it first' in ask('releaseformats')
    restart(cluster.nodes[2:], helenus.binary(), hold)
    assert '0.1.0' not in ask('health') + ask('describecluster')

    cluster.session(first).execute('CREATE TABLE ks.later (k int PRIMARY KEY)')
    record_cluster.write(cluster, record_cluster.without_the_third(), 'ALL')
    ask('flush')
    expected = all_answers(cluster, cluster.nodes)
    restart(cluster.nodes, earlier)
    assert all_answers(cluster, cluster.nodes) == expected

    restart(cluster.nodes, helenus.binary(), hold)
    assert ask('releaseformats') == ''
    with pytest.raises(RuntimeError, match='format'):
        restart([first], earlier)
    cluster.expected_dead.add(first)


@pytest.mark.parametrize('earlier', [WITH_PLANES], ids=[WITH_PLANES[:8]], indirect=True)
def test_replicas_repair_however_their_rows_are_packed(make_cluster, earlier):
    cluster = make_cluster({'dc1': 2}, 'hinted_handoff_enabled=false', 'auto_repair.enabled=false',
                           program=earlier)
    old, new = cluster.nodes

    def ask(node, *words):
        return ask_earlier(cluster, node, *words)

    record_pieces.create(cluster.wire(old), 2)
    cluster.agree()
    cluster.stop(new)
    record_pieces.write(cluster.wire(old), lambda number: number % 50)
    ask(old, 'flush')
    cluster.use(helenus.binary())
    cluster.start(new)
    cluster.sees(new, 'ks.points')
    cluster.sees(old, 'ks.points')
    ask(new, 'repair', '-full', 'ks')
    ask(new, 'flush')

    # The first node is upgraded and keeps its planes. The second gets further rows, and columns.
    cluster.stop(old)
    record_pieces.write(cluster.wire(new), lambda number: number % 50 == 0)
    cluster.start(old)
    cluster.sees(new, 'ks.points')
    ask(new, 'releaseformats')
    clusters.eventually(lambda: 'Packed' in ask(new, 'recompress_sstables', 'ks'))
    ask(old, 'repair', '-full', 'ks')
    for node, other in (old, new), (new, old):
        cluster.stop(other)
        record_pieces.check(cluster.wire(node))
        cluster.start(other)


@pytest.mark.parametrize('earlier', [WITH_PLANES], ids=[WITH_PLANES[:8]], indirect=True)
@pytest.mark.parametrize('joiner', ['new', 'old'])
def test_both_versions_stream_to_each_other(make_cluster, earlier, joiner):
    cluster, first, second = stream.start_first(make_cluster, program=earlier)
    stream.fill(cluster.wire(first))
    expected = stream.answers(cluster, first)
    cluster.use(helenus.binary())
    if joiner == 'old':
        cluster.stop(first)
        stream.configure(cluster, first, 'hold_new_formats: true')
        cluster.start(first)
        cluster.use(earlier)
    cluster.start(second)
    cluster.stop(first)
    assert stream.answers(cluster, second) == expected


@pytest.mark.parametrize('earlier', [WITH_PLANES], ids=[WITH_PLANES[:8]], indirect=True)
def test_expired_rows_of_an_earlier_release_go_sooner(make_cluster, earlier):
    cluster = make_cluster({'dc1': 2}, 'auto_repair.enabled=false', program=earlier)
    a, b = cluster.nodes
    ttl_s = 40

    def ask(node, *words):
        return ask_earlier(cluster, node, *words)

    def upgrade(node):
        cluster.stop(node)
        cluster.start(node)
        cluster.sees(node, 'k.t')

    c = expiry.create(cluster.wire(a), expiry.options('repair', ttl_s, grace=ttl_s), factor=2)
    c.query(f'{expiry.INSERT % 0} USING TTL 9000', cl='ALL')
    c.batch([(expiry.INSERT % i, []) for i in range(1, 101)], cl='ALL')
    expired_s = time.time() + ttl_s
    ask(a, 'repair', 'k')
    cluster.use(helenus.binary())
    upgrade(b)
    c = cluster.wire(b)
    expiry.refused(c, "ALTER TABLE k.t WITH tombstone_gc = {'mode': 'ttl'}", 'upgrade it first')
    upgrade(a)
    ask(b, 'releaseformats')
    clusters.eventually(lambda: time.time() > expired_s + 3, ttl_s + 10)
    ask(b, 'repair', 'k')
    for node in a, b:
        assert expiry.purged(ask(node, 'garbagecollect')) == 200
        ask(node, 'verify', '-f', 'k')
    assert time.time() < expired_s + ttl_s and expiry.rows(c, 'ALL') == [0]


@pytest.mark.parametrize('earlier', [WITH_PLANES], ids=[WITH_PLANES[:8]], indirect=True)
def test_both_versions_answer_vector_searches(make_cluster, earlier):
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8', program=earlier)
    first = cluster.nodes[0]
    cluster.wire(first).query(vectors.KEYSPACE % 2)
    points = vectors.Points(cluster.wire(first), 'cosine')
    cluster.agree()

    def write_and_search():
        for node in cluster.nodes:
            cluster.sees(node, 'k.t')
        for node in cluster.nodes:
            points.c = cluster.wire(node)
            points.write(500, 'ALL')
            points.delete(10, 'ALL')
            for level in 'ONE', 'ALL':
                points.check(level)
                points.check(level, 'WHERE w > 1')

    def index_at(node):
        api = Admin(node, cluster.directory / node / 'data')
        table, = api.get('tablestats', name='k.t')['keyspaces'][0]['tables']
        return table['vector_indexes']['t_v_idx']

    write_and_search()
    cluster.use(helenus.binary())
    for node in cluster.nodes:
        cluster.stop(node)
        cluster.start(node)
        write_and_search()
    for node in cluster.nodes:
        clusters.eventually(lambda node=node: index_at(node)['state'] == 'ready', 30, 'the index')
        assert index_at(node)['wanted_recall'] == 1

    def new_index_is_approximate():
        cluster.wire(first).query('DROP INDEX k.t_v_idx')
        cluster.wire(first).query(vectors.INDEXES[0] % 'cosine')
        return index_at(first)['wanted_recall'] == 0.95
    clusters.eventually(new_index_is_approximate, 30, 'the features of this version', 0.5)


@pytest.mark.parametrize('earlier', [WITH_BACKUPS], ids=[WITH_BACKUPS[:8]], indirect=True)
def test_an_index_goes_back_and_forth(make_cluster, earlier):
    """The earlier release keeps entries exact, and knows no stamps."""
    cluster = make_cluster({'dc1': 1}, 'hold_new_formats=true', program=earlier)
    node, = cluster.nodes
    session = cluster.session(node)
    cluster.keyspace(session, 'ks', dc1=1)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute('CREATE INDEX ON ks.t (v)')
    values = {}
    for turn, program in enumerate([helenus.binary(), earlier] * 3):
        cluster.use(program)
        cluster.stop(node)
        cluster.start(node)
        query = cluster.wire(node).query
        for k in range(0, 60, 1 + turn % 3):
            values[k] = (k + turn) % 2
            query(f'INSERT INTO ks.t (k, v) VALUES ({k}, {values[k]})')
        ask_earlier(cluster, node, 'compact' if turn == 2 else 'flush')
        for v in 0, 1:
            rows = query(f'SELECT k FROM ks.t WHERE v = {v}').rows
            assert {int.from_bytes(k) for k, in rows} == {k for k in values if values[k] == v}


@pytest.mark.parametrize('earlier', [WITH_BACKUPS], ids=[WITH_BACKUPS[:8]], indirect=True)
def test_both_versions_share_a_backup(make_cluster, earlier, tmp_path):
    cluster = make_cluster({'dc1': 2}, OFTEN, program=earlier)
    old, new = cluster.nodes
    session, place = cluster.session(old), str(tmp_path)
    cluster.keyspace(session, 'ks', dc1=1)
    load_table(session, 'ks.before', 6)
    turn_on(old, place)
    cluster.use(helenus.binary())
    cluster.stop(new)
    cluster.start(new)
    cluster.sees(old, 'ks.before')
    cluster.sees(new, 'ks.before')
    load_table(session, 'ks.after', 6)
    then = moment()
    for i, (node, other) in enumerate(((old, new), (new, old))):
        nodetool(node, 'setbackupthroughput', '2')  # so that each range takes several steps
        said = [nodetool(node, 'backup', '-t', f'b{i}', place)]
        nodetool(node, 'setbackupthroughput', '0')
        for into, words in (f'tag{i}', ('-t', f'b{i}')), (f'time{i}', ('--time', then)):
            said.append(nodetool(other, 'restorebackup', *words, '--into', into, place, 'ks'))
            for table in 'before', 'after':
                assert digest(session, f'{into}.{table}') == digest(session, f'ks.{table}')
        assert all('2 nodes shared' in text and 'which failed' not in text for text in said), said
        nodetool(other, 'verifybackup', place)
        assert 'Problem' not in nodetool(node, 'backupstatus')


@pytest.mark.parametrize('earlier', [WITH_BACKUPS], ids=[WITH_BACKUPS[:8]], indirect=True)
def test_an_old_view_gets_a_directory_when_altered(make_cluster, earlier):
    cluster = make_cluster({'dc1': 7}, 'materialized_views_enabled=true', program=earlier)
    first, last = cluster.nodes[0], cluster.nodes[-1]
    session, alter = cluster.session(last), "ALTER MATERIALIZED VIEW ks.old WITH directory = 'on'"
    cluster.keyspace(session, 'ks', dc1=3)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute(view('old', 'v, k'))
    session.execute(clusters.statement(f'UPDATE ks.t SET v = 1 WHERE k IN {(*range(50),)}', 'ALL'))
    cluster.use(helenus.binary())

    def check(node):
        for name in 'old', 'new':
            assert len(cluster.wire(node).query(f'SELECT k FROM ks.{name} WHERE v = 1').rows) == 50

    for node in cluster.nodes:
        if node == last:
            cluster.wire(first).query(view('new', 'v, k'))
            with pytest.raises(Exception, match=last):
                cluster.wire(first).query(alter)
            check(first)
            check(last)
        cluster.stop(node)
        cluster.start(node)
    admin = Admin(first, cluster.directory / first / 'data')
    assert 'view ks.old asks' in str(admin.get('health'))
    cluster.run('nodetool', first, 'releaseformats')
    await_directory(admin, 'new')
    assert state(admin, 'old') is None
    cluster.wire(first).query(alter)
    await_directory(admin, 'old')
    check(last)
    assert 'view_without_directory' not in str(admin.get('health'))


@pytest.mark.parametrize('earlier', [WITH_PLANES], ids=[WITH_PLANES[:8]], indirect=True)
def test_dynamodb_tables_wait_for_the_last_node(make_cluster, earlier):
    cluster = make_cluster({'dc1': 2}, program=earlier)
    cluster.use(helenus.binary())
    db = dynamo.client(dynamo.url_of(cluster.nodes[0]))
    for node in cluster.nodes:
        if node == cluster.nodes[1]:
            assert node in dynamo.refused(dynamo.INVALID, dynamo.create, db)['Error']['Message']
        cluster.stop(node)
        with open(cluster.directory / node / 'helenus.yaml', 'a') as file:
            file.write(f'dynamodb_port: {dynamo.PORT}\n')
        cluster.start(node)
    table, item = clusters.eventually(lambda: dynamo.create(db)), {'p': {'S': 'a'}, 's': {'N': '1'}}
    db.put_item(TableName=table, Item=item)
    assert dynamo.client(dynamo.url_of(cluster.nodes[1])).scan(TableName=table)['Items'] == [item]


@pytest.mark.parametrize('earlier', [WITH_ITEMS], ids=[WITH_ITEMS[:8]], indirect=True)
def test_a_stream_is_read_through_an_upgrade_and_a_rollback(make_cluster, earlier):
    cluster = make_cluster({'dc1': 3}, f'dynamodb_port={dynamo.PORT}', 'hold_new_formats=true',
                           program=earlier)
    urls = [dynamo.url_of(node) for node in cluster.nodes]
    table = dynamo.create(dynamo.client(urls[0]), types={'p': 'S'}, StreamSpecification={
        'StreamEnabled': True, 'StreamViewType': 'NEW_IMAGE'})
    cluster.agree()
    reader, count = dynamo.Reader(urls[0], table), 0

    def counts():
        return [int(r['dynamodb']['NewImage']['n']['N']) for r in reader.poll()]

    for program in helenus.binary(), earlier, helenus.binary():
        cluster.use(program)
        for node in cluster.nodes:
            cluster.stop(node)
            cluster.start(node)
            for other in cluster.nodes:
                cluster.sees(other, f'dynamodb."{table}"')
            for url in urls * 5:
                dynamo.client(url).update_item(TableName=table, Key={'p': dynamo.S('p')},
                                               UpdateExpression='ADD n :n',
                                               **dynamo.values(n=dynamo.N(1)))
                count += 1
            reader.poll()
        clusters.eventually(lambda count=count: counts() == list(range(1, count + 1)), 60)


@pytest.mark.parametrize('earlier', [WITH_ITEMS], ids=[WITH_ITEMS[:8]], indirect=True)
def test_a_reader_that_is_ahead_of_the_clock_misses_nothing_after_a_rollback(make_cluster, earlier):
    cluster = make_cluster({'dc1': 3}, f'dynamodb_port={dynamo.PORT}', 'hold_new_formats=true',
                           program=earlier)
    url, keys = dynamo.url_of(cluster.nodes[0]), []
    table = dynamo.create(dynamo.client(url), types={'p': 'S'}, StreamSpecification={
        'StreamEnabled': True, 'StreamViewType': 'KEYS_ONLY'})
    cluster.agree()
    reader = dynamo.Reader(url, table)

    def write_and_read():
        db = dynamo.client(url)
        for key in map(str, range(len(keys), len(keys) + 50)):
            db.put_item(TableName=table, Item={'p': dynamo.S(key)})
            keys.append(key)
        assert len(reader.wait_for(len(keys))) == len(keys)

    # Records are dated ahead after a restart. Their times go back with the older version.
    for program in helenus.binary(), helenus.binary(), earlier:
        cluster.use(program)
        cluster.stop(*cluster.nodes)
        cluster.start(*cluster.nodes)
        for node in cluster.nodes:
            cluster.sees(node, f'dynamodb."{table}"')
        write_and_read()


def test_an_old_keyspace_needs_no_voters_for_its_first_conditional_write(make_cluster, earlier):
    cluster = make_cluster({'east': 2, 'west': 1}, program=earlier)
    (node,) = cluster.of('west')
    cluster.wire(node).query("CREATE KEYSPACE ks WITH replication = "
                             "{'class': 'NetworkTopologyStrategy', 'east': 2, 'west': 1}")
    cluster.wire(node).query('CREATE TABLE ks.t (k int PRIMARY KEY)')

    def has_paxos_table():
        """The statement is always refused, and its error tells."""
        with pytest.raises(Exception, match='is kept for a table|already existing') as refusal:
            cluster.wire(node).query('CREATE TABLE ks.helenus_rounds (k int PRIMARY KEY)')
        return 'already existing' in str(refusal.value)

    cluster.use(helenus.binary())
    for upgraded in cluster.nodes:
        cluster.stop(upgraded)
        cluster.start(upgraded)
    clusters.eventually(has_paxos_table, 60, 'the Paxos table', 0.2)
    cluster.kill(*cluster.of('east'))
    applied = cluster.wire(node).query('INSERT INTO ks.t (k) VALUES (1) IF NOT EXISTS',
                                       cl='LOCAL_QUORUM', serial='LOCAL_SERIAL')
    assert applied.rows == [[b'\1']]
