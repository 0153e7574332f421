"""Three nodes of an earlier version get this one, one by one, under load: no request fails, and
nothing is lost. Then the cluster grows and shrinks.

HELENUS_UPGRADE_FROM names the earlier helenusd, or the commit to build it from. Without it the test
runs once for each of RELEASES."""

import os
import pathlib
import shutil
import subprocess

import pytest
from cassandra.policies import RetryPolicy
from cassandra.protocol import ConfigurationException, SyntaxException

import clusters
import helenus
import ledger
from directories import record_cluster
from test_nodetool import nodetool

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

# The oldest that must work, and the latest.
RELEASES = ['aefcd1d4806b247e4a1cad69bf5d574a015612e9', '96b775a3f9d4784deaaf841e7dc25156056d9419']
WANTED = [os.environ['HELENUS_UPGRADE_FROM']] if 'HELENUS_UPGRADE_FROM' in os.environ else RELEASES


@pytest.fixture(scope='module', params=WANTED, ids=lambda wanted: pathlib.Path(wanted).name[:8])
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


def make_accounts(session):
    """False if the earlier version has no transactions."""
    try:
        session.execute("CREATE TABLE ks.accounts (k int PRIMARY KEY, balance int) WITH "
                        "transactional_mode = 'full' AND cdc = {'enabled': true}")
    except (SyntaxException, ConfigurationException):
        return False
    for k in range(2):
        session.execute(f'INSERT INTO ks.accounts (k, balance) VALUES ({k}, 100)')
    return True


def transfer_through_each(cluster):
    """Each node moves 1 between the accounts, and the next one sees it."""
    for node in cluster.nodes:
        cluster.sees(node, 'ks.rows')
    seen = []
    for node in cluster.nodes:
        c = cluster.wire(node)
        seen += c.query('BEGIN TRANSACTION SELECT balance FROM ks.accounts WHERE k = 0; '
                        'UPDATE ks.accounts SET balance -= 1 WHERE k = 0; '
                        'UPDATE ks.accounts SET balance += 1 WHERE k = 1; COMMIT TRANSACTION').rows
        assert sum(int.from_bytes(row[0], 'big')
                   for row in c.query('SELECT balance FROM ks.accounts').rows) == 200
        c.close()
    balances = [int.from_bytes(row[0], 'big') for row in seen]
    assert balances == [balances[0] - i for i in range(len(balances))]


def test_one_by_one(make_cluster, earlier):
    cluster = make_cluster({'dc1': 3}, 'dynamic_snitch=false', 'num_tokens=8', program=earlier)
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
    has_transactions = make_accounts(session)
    cluster.agree()
    with ledger.Ledger([session] * 3) as load:
        load.progress()
        cluster.use(helenus.binary())
        for node in cluster.nodes:
            cluster.stop(node)
            load.progress()
            cluster.start(node)
            cluster.reached_by(session)
            if has_transactions:
                transfer_through_each(cluster)
            load.progress()
        clusters.eventually(lambda: all_answers(cluster, cluster.nodes) == [expected] * 3, 60,
                            'what was kept for the third is there')
        added, = cluster.add('dc1:1')
        load.progress()
        cluster.decommission(second)
        load.progress()
    assert not load.failures, (len(load.failures), load.failures[:5])
    cluster.moved()
    for node in first, third, added:
        own = cluster.session(node)
        load.check(own, 'ONE', f'on {node}')
        load.check(own, 'ALL', f'through {node}')
    assert all_answers(cluster, [first, third, added]) == [expected] * 3
