"""Upgrades with the real programs of earlier releases. From the previous one, nodes are upgraded
one by one, under a load that uses its features: no request that the driver may retry fails, and
nothing is lost. From older ones, a rolling upgrade is refused, and all nodes are stopped.

HELENUS_UPGRADE_FROM names the previous helenusd, or the commit to build it from."""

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
import releases
import test_cluster_stream as stream
import test_expiry as expiry
import test_runs as runs
import test_vectors as vectors
from admin import Admin
from directories import record_cluster, record_pieces
from releases import OLDER, PREVIOUS, PREVIOUS_FORMAT
from test_backup import digest, load as load_table
from test_backup_time import OFTEN, moment, turn_on
from test_nodetool import nodetool, program as nodetool_program
from test_view_directories import await_directory, state, view

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

WITH_BACKUPS, WITH_PLANES = '0.2.1', '0.2.2'  # the latter is the last that writes them
WORKLOADS = (mixed.LargeRows, mixed.Counters, mixed.Conditions, mixed.Indexes, mixed.Views,
             mixed.Siblings, mixed.Transactions, mixed.ChangeLogs)
HOLD = 'hold_new_formats: true\n'


def upgrades_from(*numbers):
    return pytest.mark.parametrize('earlier', numbers, indirect=True)


@pytest.fixture(scope='module')
def earlier(request, tmp_path_factory):
    return program_of(getattr(request, 'param', PREVIOUS), tmp_path_factory)


def program_of(wanted, tmp_path_factory):
    """The helenusd of the release with that number. What is built is kept in build/earlier."""
    commit = releases.COMMITS[wanted]
    wanted = os.environ.get('HELENUS_UPGRADE_FROM', commit) if wanted == PREVIOUS else commit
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


def format_of(cluster, node):
    return releases.format_of(cluster.directory / node / 'data')


def restart_all(cluster, program):
    cluster.stop(*cluster.nodes)
    cluster.use(program)
    cluster.start(*cluster.nodes)


def test_one_by_one(make_cluster, earlier):
    cluster = make_cluster({'dc1': 3}, 'dynamic_snitch=false', 'num_tokens=8',
                           *mixed.settings(WORKLOADS), program=earlier)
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
    features = mixed.Mixed(cluster, unretried, WORKLOADS)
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
    restart(cluster.nodes[:2], helenus.binary(), HOLD)
    version = subprocess.check_output([earlier, '--version'], text=True).split()[1]
    has_new_formats = releases.FORMAT > PREVIOUS_FORMAT
    assert f'{cluster.nodes[2]}:7000 runs {version}' in ask('health')
    assert f'{version}: [{cluster.nodes[2]}:7000]' in ask('describecluster')
    assert ('upgrade it first' in ask('releaseformats')) == has_new_formats
    restart(cluster.nodes[2:], helenus.binary(), HOLD)
    assert 'another version' not in ask('health')

    cluster.session(first).execute('CREATE TABLE ks.later (k int PRIMARY KEY)')
    record_cluster.write(cluster, record_cluster.without_the_third(), 'ALL')
    ask('flush')
    expected = all_answers(cluster, cluster.nodes)
    restart(cluster.nodes, earlier)
    assert all_answers(cluster, cluster.nodes) == expected

    restart(cluster.nodes, helenus.binary(), HOLD)
    assert ask('releaseformats') == ''
    if has_new_formats:
        with pytest.raises(RuntimeError, match='format'):
            restart([first], earlier)
        cluster.expected_dead.add(first)
    else:
        restart([first], earlier)
        assert all_answers(cluster, cluster.nodes) == expected


@pytest.mark.parametrize('founder', [PREVIOUS, OLDER[-1]])
def test_a_cluster_that_holds_its_formats_goes_there_and_back(make_cluster, earlier, founder,
                                                              tmp_path_factory):
    """If it has held them since an older release, the first upgraded node ends that under load."""
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8', 'hold_new_formats=true',
                           *mixed.settings(WORKLOADS),
                           program=program_of(founder, tmp_path_factory))
    record_cluster.write(cluster, [*record_cluster.before(), *record_cluster.without_the_third()],
                         'ALL')
    expected = all_answers(cluster, cluster.nodes)
    restart_all(cluster, earlier)
    first = cluster.nodes[0]
    session, unretried = cluster.aware('dc1', retry=RetryPolicy()), cluster.aware('dc1')
    session.execute(ledger.TABLE)
    features = mixed.Mixed(cluster, unretried, WORKLOADS)
    assert (format_of(cluster, first) < PREVIOUS_FORMAT) == (founder != PREVIOUS)
    with ledger.Ledger([session] * 3) as load, features:
        for program in helenus.binary(), earlier:
            cluster.use(program)
            for node in cluster.nodes:
                cluster.stop(node)
                cluster.start(node)
                cluster.reached_by(session)
                cluster.reached_by(unretried)
                load.progress()
                features.progress()
                assert {format_of(cluster, n) for n in cluster.nodes} == {PREVIOUS_FORMAT}
    assert not load.failures, (len(load.failures), load.failures[:5])
    load.check(cluster.session(first), 'ALL', 'after the rollback')
    features.check(cluster.session(first))
    assert all_answers(cluster, cluster.nodes) == expected


def test_runs_that_held_formats_have_left_are_repaired_and_saved(make_cluster, earlier,
                                                                 tmp_path_factory):
    """One node has run only while the formats were held, and is down when that ends. It returns
    with the previous release. Each release then reads what the other has written."""
    cluster = make_cluster({'dc1': 3}, 'hold_new_formats=true', 'hinted_handoff_enabled=false',
                           'dynamic_snitch=false', *runs.SETTINGS,
                           program=program_of(OLDER[-1], tmp_path_factory))
    new, old, absent = cluster.nodes
    table = runs.Table(cluster.wire(new), 3, "WITH read_repair = 'NONE'")
    cluster.agree()

    def start(program, *nodes):
        cluster.use(program)
        cluster.start(*nodes)
        for node in set(cluster.nodes) - cluster.expected_dead:
            cluster.sees(node, 'ks.t')

    def change(level):
        table.change(cluster.wire(old), level)
        for node in set(cluster.nodes) - cluster.expected_dead:
            ask_earlier(cluster, node, 'flush')

    table.put(cluster.wire(old), range(runs.KEYS), 'ALL')
    change('ALL')
    change('ALL')
    cluster.stop(*cluster.nodes)
    start(earlier, *cluster.nodes)
    change('ALL')
    assert format_of(cluster, absent) < PREVIOUS_FORMAT
    cluster.kill(absent)
    cluster.stop(new)
    start(helenus.binary(), new)
    change('QUORUM')
    start(earlier, absent)
    assert list((cluster.directory / absent).glob('data/shards/*/runs/*.mdb'))
    nodetool(new, 'repair', 'ks')
    for node in cluster.nodes:
        table.check(cluster.wire(node))
    nodetool(new, 'snapshot', '-t', 'saved', 'ks')
    assert list((cluster.directory / new).glob('data/snapshots/saved/**/*.run'))

    cluster.stop(new)
    start(earlier, new)
    table.check(cluster.wire(new))
    assert 'no errors found' in nodetool(new, 'verify', '-f')
    cluster.wire(new).query('DROP KEYSPACE ks')
    nodetool(new, 'restoresnapshot', '-t', 'saved', '--local')
    table.check(cluster.wire(new))


def test_a_new_node_joins_a_cluster_that_holds_its_formats(make_cluster, earlier, tmp_path_factory):
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8', 'hold_new_formats=true',
                           program=program_of(OLDER[-1], tmp_path_factory))
    record_cluster.write(cluster, [*record_cluster.before(), *record_cluster.without_the_third()],
                         'ALL')
    restart_all(cluster, earlier)
    expected = all_answers(cluster, cluster.nodes[:1])
    cluster.use(helenus.binary())
    added, = cluster.add('dc1:1')
    cluster.decommission(cluster.nodes[0])
    assert all_answers(cluster, [added]) == expected


def test_a_hold_does_not_end_while_an_older_member_is_hung(make_cluster, earlier, tmp_path_factory):
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8', 'hold_new_formats=true',
                           program=program_of(OLDER[-1], tmp_path_factory))
    first, second, third = cluster.nodes
    before = format_of(cluster, first)
    cluster.pause(third)
    cluster.stop(first, second)
    cluster.use(earlier)
    previous = cluster.launch(second)  # it knows nothing of the third node's program
    cluster.use(helenus.binary())
    upgraded = cluster.launch(first)
    try:
        clusters.eventually(lambda: f'because {third}:7000 is down' in cluster.log_text(first), 30)
        assert {format_of(cluster, n) for n in cluster.nodes} == {before}
        cluster.kill(third)
        cluster.use(earlier)
        cluster.start(third)
        clusters.eventually(lambda: {format_of(cluster, n) for n in cluster.nodes}
                            == {PREVIOUS_FORMAT}, 30)
    finally:
        clusters.terminate(upgraded)
        clusters.terminate(previous)


@upgrades_from(*OLDER)
def test_an_older_cluster_is_upgraded_only_with_all_nodes_stopped(make_cluster, earlier, request):
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8', program=earlier)
    first = cluster.nodes[0]
    record_cluster.write(cluster, [*record_cluster.before(), *record_cluster.without_the_third()],
                         'ALL')
    expected, before = all_answers(cluster, cluster.nodes), format_of(cluster, first)
    cluster.kill(first)
    cluster.use(helenus.binary())
    with pytest.raises(RuntimeError):
        cluster.start(first)
    assert re.search(f'runs Helenus {request.node.callspec.params["earlier"]}, .* upgrade all nodes '
                     f'to release {PREVIOUS} first, or stop all nodes', cluster.log_text(first))
    assert format_of(cluster, first) == before
    cluster.use(earlier)
    cluster.start(first)
    assert all_answers(cluster, cluster.nodes) == expected

    restart_all(cluster, helenus.binary())
    assert all_answers(cluster, cluster.nodes) == expected
    clusters.eventually(lambda: min(format_of(cluster, n) for n in cluster.nodes)
                        == releases.FORMAT)


@upgrades_from(*OLDER[1:])
def test_a_new_node_does_not_join_an_older_cluster(make_cluster, earlier):
    """The first release has no TLS between nodes, so a new node cannot even connect to it."""
    cluster = make_cluster({'dc1': 1}, program=earlier)
    first, = cluster.nodes
    cluster.use(helenus.binary())
    with pytest.raises(RuntimeError, match='stop all nodes'):
        cluster.add('dc1:1')
    assert cluster.wire(first).query('SELECT peer FROM system.peers').rows == []


@upgrades_from(*OLDER[1:])
def test_an_older_node_that_returns_counts_as_down(make_cluster, earlier):
    cluster = make_cluster({'dc1': 3}, 'num_tokens=8', program=earlier)
    first, second, third = cluster.nodes
    record_cluster.write(cluster, record_cluster.before(), 'ALL')
    cluster.stop(*cluster.nodes)
    cluster.use(helenus.binary())
    cluster.start(first, second)
    cluster.use(earlier)
    old = cluster.launch(third)
    try:
        clusters.eventually(lambda: re.search(f'{third}:7000 runs .*too old', cluster.run(
            'nodetool', first, 'health', check=False)))
        assert re.search(f'^DN +{third}', nodetool(first, 'status'), re.M)
        cluster.use(helenus.binary())
        cluster.stop(second)
        cluster.start(second)
        record_cluster.write(cluster, record_cluster.without_the_third(), 'QUORUM')
    finally:
        clusters.terminate(old)
    cluster.start(third)
    clusters.eventually(lambda: all_answers(cluster, [third]) == all_answers(cluster, [first]), 60)


@upgrades_from(WITH_PLANES)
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
    cluster.stop(old)
    cluster.use(helenus.binary())
    cluster.start(old, new)
    cluster.sees(new, 'ks.points')
    cluster.sees(old, 'ks.points')
    ask(new, 'repair', '-full', 'ks')
    ask(new, 'flush')

    # The first node keeps its planes. The second gets further rows, and columns.
    cluster.stop(old)
    record_pieces.write(cluster.wire(new), lambda number: number % 50 == 0)
    cluster.start(old)
    cluster.sees(new, 'ks.points')
    ask(new, 'recompress_sstables', 'ks')
    ask(old, 'repair', '-full', 'ks')
    for node, other in (old, new), (new, old):
        cluster.stop(other)
        record_pieces.check(cluster.wire(node))
        cluster.start(other)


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


@upgrades_from(WITH_PLANES)
def test_expired_rows_of_an_earlier_release_go_sooner(make_cluster, earlier):
    cluster = make_cluster({'dc1': 2}, 'auto_repair.enabled=false', program=earlier)
    a, b = cluster.nodes
    ttl_s = 40

    def ask(node, *words):
        return ask_earlier(cluster, node, *words)

    c = expiry.create(cluster.wire(a), expiry.options('repair', ttl_s, grace=ttl_s), factor=2)
    c.query(f'{expiry.INSERT % 0} USING TTL 9000', cl='ALL')
    c.batch([(expiry.INSERT % i, []) for i in range(1, 101)], cl='ALL')
    expired_s = time.time() + ttl_s
    ask(a, 'repair', 'k')
    restart_all(cluster, helenus.binary())
    c = cluster.wire(b)
    clusters.eventually(lambda: time.time() > expired_s + 3, ttl_s + 10)
    ask(b, 'repair', 'k')
    for node in a, b:
        assert expiry.purged(ask(node, 'garbagecollect')) == 200
        ask(node, 'verify', '-f', 'k')
    assert time.time() < expired_s + ttl_s and expiry.rows(c, 'ALL') == [0]


@upgrades_from(WITH_PLANES)
def test_an_old_vector_index_stays_exact(make_cluster, earlier):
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
    restart_all(cluster, helenus.binary())
    write_and_search()
    for node in cluster.nodes:
        clusters.eventually(lambda node=node: index_at(node)['state'] == 'ready', 30, 'the index')
        assert index_at(node)['wanted_recall'] == 1

    cluster.wire(first).query('DROP INDEX k.t_v_idx')
    cluster.wire(first).query(vectors.INDEXES[0] % 'cosine')
    assert index_at(first)['wanted_recall'] == 0.95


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


@upgrades_from(WITH_BACKUPS)
def test_an_old_view_gets_a_directory_when_altered(make_cluster, earlier):
    cluster = make_cluster({'dc1': 7}, 'materialized_views_enabled=true', program=earlier)
    first, last = cluster.nodes[0], cluster.nodes[-1]
    session, alter = cluster.session(last), "ALTER MATERIALIZED VIEW ks.old WITH directory = 'on'"
    cluster.keyspace(session, 'ks', dc1=3)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute(view('old', 'v, k'))
    session.execute(clusters.statement(f'UPDATE ks.t SET v = 1 WHERE k IN {(*range(50),)}', 'ALL'))
    restart_all(cluster, helenus.binary())

    def check(node):
        for name in 'old', 'new':
            assert len(cluster.wire(node).query(f'SELECT k FROM ks.{name} WHERE v = 1').rows) == 50

    cluster.wire(first).query(view('new', 'v, k'))
    admin = Admin(first, cluster.directory / first / 'data')
    assert 'view ks.old asks' in str(admin.get('health'))
    await_directory(admin, 'new')
    assert state(admin, 'old') is None
    cluster.wire(first).query(alter)
    await_directory(admin, 'old')
    check(last)
    assert 'view_without_directory' not in str(admin.get('health'))


@pytest.mark.parametrize('founder', [PREVIOUS, OLDER[-1]])
def test_a_stream_is_read_through_an_upgrade_and_a_rollback(make_cluster, earlier, founder,
                                                            tmp_path_factory):
    cluster = make_cluster({'dc1': 3}, f'dynamodb_port={dynamo.PORT}', 'hold_new_formats=true',
                           program=program_of(founder, tmp_path_factory))
    urls = [dynamo.url_of(node) for node in cluster.nodes]
    table = dynamo.create(dynamo.client(urls[0]), types={'p': 'S'}, StreamSpecification={
        'StreamEnabled': True, 'StreamViewType': 'NEW_IMAGE'})
    cluster.agree()
    reader, count = dynamo.Reader(urls[0], table), 0

    def counts():
        return [int(r['dynamodb']['NewImage']['n']['N']) for r in reader.poll()]

    for program in earlier, helenus.binary(), earlier:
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


def test_an_old_keyspace_needs_no_voters_for_its_first_conditional_write(make_cluster, earlier,
                                                                         tmp_path_factory):
    """It gets its Paxos table before the first upgraded node takes clients."""
    cluster = make_cluster({'east': 2, 'west': 1}, 'hold_new_formats=true',
                           program=program_of(OLDER[-1], tmp_path_factory))
    restart_all(cluster, earlier)
    (node,) = cluster.of('west')
    cluster.wire(node).query("CREATE KEYSPACE ks WITH replication = "
                             "{'class': 'NetworkTopologyStrategy', 'east': 2, 'west': 1}")
    cluster.wire(node).query('CREATE TABLE ks.t (k int PRIMARY KEY)')
    cluster.stop(node)
    cluster.use(helenus.binary())
    cluster.start(node)
    cluster.kill(*cluster.of('east'))
    applied = cluster.wire(node).query('INSERT INTO ks.t (k) VALUES (1) IF NOT EXISTS',
                                       cl='LOCAL_QUORUM', serial='LOCAL_SERIAL')
    assert applied.rows == [[b'\1']]
