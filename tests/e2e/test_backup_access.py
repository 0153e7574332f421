"""Backups, restores, snapshots and imports respect permissions and masks, and are logged."""

import json
import re

import pytest
from cassandra import Unauthorized
from cassandra.auth import PlainTextAuthProvider

import clusters
from test_backup import nodetool
from test_backup_time import OFTEN, moment, turn_on
from test_backup_trust import FEATURES

ONE = "WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"


def function(name, result, arguments='s text'):
    return (f'CREATE OR REPLACE FUNCTION {name} ({arguments}) CALLED ON NULL INPUT RETURNS text '
            f"LANGUAGE java AS 'return {result};'")


class Shop:
    """A node on which each role has its name as its password."""

    def __init__(self, cluster, place):
        self.cluster, self.node, self.place = cluster, cluster.nodes[0], place
        self.sessions = {}

    def cql(self, *texts, role='cassandra'):
        if role not in self.sessions:
            self.sessions[role] = self.cluster.session(
                self.node, auth_provider=PlainTextAuthProvider(role, role))
        return [self.sessions[role].execute(text) for text in texts][-1]

    def card(self, role, table):
        try:
            return self.cql(f'SELECT card FROM {table}', role=role).one()[0]
        except Unauthorized:
            return 'refused'

    def run(self, *words, role=None, status=0):
        login = ('-u', role, '-pw', role) if role else ()
        return nodetool(self.node, *login, *words, status=status)

    def into(self, target):
        """The command that copies the table or its keyspace."""
        source = 'shop.cards' if '.' in target else 'shop'
        return 'restorebackup', '--into', target, self.place, source

    def needs(self, command, *grants):
        """The role op is refused for each of these grants in turn, and then succeeds."""
        version = 'SELECT schema_version FROM system.local'
        before = self.cql(version).one()
        for grant in grants:
            assert f'no {grant.split()[0]} permission' in self.run(*command, role='op', status=1)
            self.cql(f'GRANT {grant} TO op')
        assert self.cql(version).one() == before
        self.run(*command, role='op')
        self.cql(*(f'REVOKE {grant} FROM op' for grant in grants))

    def log(self):
        return self.cluster.log_text(self.node)

    def audit(self, awaited):
        def read():
            files = sorted(self.cluster.directory.rglob('audit/audit-*'))
            text = ''.join(file.read_text() for file in files)
            return awaited in text and text
        return clusters.eventually(read)


@pytest.fixture
def make_shop(make_cluster, tmp_path):
    return lambda *settings: Shop(
        make_cluster({'dc1': 1}, *FEATURES, 'authenticator=PasswordAuthenticator',
                     'audit_logging_options.enabled=true', *settings), str(tmp_path / 'backups'))


@pytest.fixture
def shop(make_shop, request):
    made = make_shop(*getattr(request, 'param', ()))
    made.cql(f'CREATE KEYSPACE shop {ONE}', f'CREATE KEYSPACE scratch {ONE}',
             'CREATE TABLE shop.cards (id int PRIMARY KEY, card text)',
             "INSERT INTO shop.cards (id, card) VALUES (1, '4111')",
             *(f"CREATE ROLE {r} WITH LOGIN = true AND PASSWORD = '{r}'" for r in ('app', 'op')),
             'GRANT SELECT ON shop.cards TO app', 'GRANT EXECUTE ON ALL MBEANS TO op')
    return made


EVERYTHING = 'SELECT ON ALL KEYSPACES', 'UNMASK ON ALL KEYSPACES'
CARDS = 'SELECT ON shop.cards', 'UNMASK ON shop.cards'
SCRATCH = 'MODIFY ON KEYSPACE scratch', 'CREATE ON KEYSPACE scratch'
UNMASKED = '--allow-unmasked-values'
MASK = 'ALTER TABLE shop.cards ALTER card MASKED WITH '


@pytest.mark.sanitized
def test_a_copy_is_protected_as_its_original_is_now(shop):
    shop.cql('GRANT SELECT ON KEYSPACE shop TO app')
    shop.run('backup', shop.place)
    shop.cql('REVOKE SELECT ON shop.cards FROM app', 'REVOKE SELECT ON KEYSPACE shop FROM app',
             'GRANT SELECT ON shop.cards TO op', MASK + 'DEFAULT', 'TRUNCATE shop.cards')
    for target, table in ('shop.a', 'shop.a'), ('b.b', 'b.b'), ('c', 'c.cards'):
        shop.run(*shop.into(target))
        assert [shop.card(r, table) for r in ('app', 'op', 'cassandra')] == [
            'refused', '****', '4111']
    shop.cql('CREATE TABLE shop.plain (id int PRIMARY KEY, card text)')
    assert 'card of shop.plain has no mask' in shop.run(*shop.into('shop.plain'), status=1)
    shop.cql('CREATE TABLE shop.narrow (id int PRIMARY KEY)')
    assert 'card of shop.narrow does not exist' in shop.run(*shop.into('shop.narrow'), status=1)

    # Another table of the same name gives nobody access to the old rows, but its masks count.
    shop.cql('DROP TABLE shop.cards',
             'CREATE TABLE shop.cards (id int PRIMARY KEY, card int MASKED WITH mask_replace(0))',
             'GRANT SELECT ON shop.cards TO op', 'GRANT SELECT ON shop.cards TO app')
    shop.run(*shop.into('shop.d'), '--allow-unmasked-values')
    assert [shop.card(r, 'shop.d') for r in ('app', 'op')] == ['****', 'refused']


@pytest.mark.sanitized
def test_a_function_as_a_mask(shop):
    shop.cql(function('shop.hide', '"old"'), MASK + 'shop.hide()')
    shop.run('backup', shop.place)
    shop.run('snapshot', '-t', 's', 'shop')
    shop.cql(function('shop.hide', '"new"'), function('scratch.hide', 's'))
    assert 'a different function' in shop.run(*shop.into('scratch.cards'), status=1)
    for target in 'a.cards', 'b':
        shop.run(*shop.into(target))
        assert shop.card('app', f'{target[0]}.cards') == 'new'
    shop.cql('CREATE TYPE shop.style (n int)', function('shop.later', '"later"', 's text, t style'),
             MASK + 'shop.later({n: 1})')
    shop.run(*shop.into('c.cards'))
    assert shop.card('app', 'c.cards') == 'later'
    shop.cql('DROP KEYSPACE shop')
    shop.run(*shop.into('d.cards'))
    shop.run('restoresnapshot', '-t', 's')
    assert shop.card('app', 'd.cards') == shop.card('app', 'shop.cards') == 'later'


@pytest.mark.parametrize('drop', ['DROP TABLE shop.cards', 'DROP KEYSPACE shop'])
def test_a_dropped_table_comes_back_protected_as_it_was_at_the_drop(shop, drop):
    shop.cql("CREATE ROLE reused WITH LOGIN = true AND PASSWORD = 'reused'",
             'CREATE TABLE shop.empty (k int PRIMARY KEY)',
             'GRANT SELECT ON shop.cards TO reused', 'GRANT SELECT ON KEYSPACE shop TO app')
    shop.run('backup', shop.place)
    shop.cql('REVOKE SELECT ON shop.cards FROM app', 'REVOKE SELECT ON KEYSPACE shop FROM app',
             'GRANT SELECT ON shop.cards TO op', MASK + 'DEFAULT', drop, 'DROP ROLE reused',
             "CREATE ROLE reused WITH LOGIN = true AND PASSWORD = 'reused'")
    shop.run('restorebackup', shop.place)
    assert [shop.card(r, 'shop.cards') for r in ('app', 'reused', 'op', 'cassandra')] == [
        'refused', 'refused', '****', '4111']


def test_without_the_snapshot_of_the_drop_the_user_decides(shop):
    shop.run('backup', shop.place)
    shop.run('snapshot', '-t', 's', 'shop')
    shop.cql('ALTER TABLE shop.cards WITH allow_auto_snapshot = false', 'DROP TABLE shop.cards')
    assert UNMASKED in shop.run('restorebackup', shop.place, status=1)
    assert UNMASKED in shop.run('restoresnapshot', '-t', 's', status=1)
    assert '--grants none' in shop.run('restorebackup', shop.place, UNMASKED, status=1)
    for choice, card in ('none', 'refused'), ('backup', '4111'):
        shop.run(*shop.into(f'shop.{choice}_'), UNMASKED, '--grants', choice)
        assert shop.card('app', f'shop.{choice}_') == card


@pytest.mark.slow
def test_permissions_to_save_and_import(shop):
    shop.cql(MASK + 'DEFAULT', 'CREATE TABLE scratch.t (k int PRIMARY KEY)')
    roles = 'SELECT ON system_auth.roles'
    shop.needs(('snapshot', 'shop'), *CARDS)
    shop.needs(('backup', shop.place, 'shop'), *CARDS, roles)
    assert 'no SELECT' in shop.run('backup', '--resume', shop.place, role='op', status=1)
    shop.needs(('refresh', 'scratch', 't'), 'MODIFY ON scratch.t', *EVERYTHING)
    shop.needs(('backup', '--continuous', '--base-interval', '1s', shop.place), *EVERYTHING, roles)
    clusters.eventually(lambda: 'system at 127.0.0.1: backup finished' in shop.log())


def test_permissions_to_restore(shop):
    shop.cql(function('shop.hide', '"*"'), MASK + 'shop.hide()',
             'CREATE INDEX by_card ON shop.cards (card)')
    shop.run('backup', shop.place)
    shop.run('snapshot', '-t', 's', 'shop')
    shop.cql('ALTER TABLE shop.cards ALTER card DROP MASKED', 'DROP INDEX shop.by_card')
    shop.needs(shop.into('scratch.a'), *CARDS, *SCRATCH,
               'CREATE ON ALL FUNCTIONS IN KEYSPACE scratch')
    shop.needs(shop.into('b'), *CARDS, 'MODIFY ON ALL KEYSPACES', 'CREATE ON ALL KEYSPACES')
    shop.needs(('restorebackup', shop.place), *CARDS, 'MODIFY ON shop.cards', 'ALTER ON shop.cards')
    shop.needs(('restoresnapshot', '-t', 's'), *CARDS, 'MODIFY ON shop.cards')


def test_a_dropped_table_is_not_claimed_by_its_name_and_id(shop):
    shop.run('backup', shop.place)
    shop.run('snapshot', '-t', 's', 'shop')
    table_id, = shop.cql("SELECT id FROM system_schema.tables WHERE keyspace_name = 'shop'").one()
    shop.cql('DROP TABLE shop.cards')
    shop.needs(('restoresnapshot', '-t', 's'), *EVERYTHING, 'MODIFY ON KEYSPACE shop',
               'CREATE ON KEYSPACE shop')
    shop.cql('DROP TABLE shop.cards', 'GRANT CREATE ON KEYSPACE shop TO op')
    shop.cql(f'CREATE TABLE shop.cards (id int PRIMARY KEY, card text) WITH ID = {table_id}',
             role='op')
    shop.needs(('restorebackup', shop.place), *EVERYTHING)
    shop.needs(('restoresnapshot', '-t', 's'), *EVERYTHING)


@pytest.mark.parametrize('shop', [
    ['authorizer={class_name: CassandraAuthorizer, parameters: {mode: MONITOR}}']], indirect=True)
def test_the_monitor_mode_only_logs(shop):
    shop.run('snapshot', role='op')
    assert 'would refuse: User op has no SELECT permission on <table shop.cards>' in shop.log()


@pytest.mark.sanitized
@pytest.mark.parametrize('shop', [['audit_logging_options.included_keyspaces=shop']], indirect=True)
def test_both_logs(shop):
    shop.run('backup', shop.place, role='app', status=1)
    shop.run('backup', 's3://id:hush@bucket', status=1)
    shop.run('backup', shop.place)
    shop.run(*shop.into('shop.copy'), role='op', status=1)
    shop.run(*shop.into('shop.copy'), role='cassandra')
    shop.run('restoresnapshot', '-t', 'a|type:FORGED\nforged', status=1)
    audit, log = shop.audit('restoresnapshot failed'), shop.log()
    for user, kind, text in (
            ('app', 'UNAUTHORIZED_ATTEMPT|category:AUTH', 'backup refused'),
            ('owner', 'REQUEST_FAILURE|category:ERROR', 'backup failed'),
            ('owner', 'BACKUP|category:OTHER', 'backup finished'),
            ('op', 'UNAUTHORIZED_ATTEMPT|category:AUTH', 'restorebackup refused'),
            ('cassandra', 'RESTORE_BACKUP|category:OTHER', 'restorebackup started'),
            ('cassandra', 'RESTORE_BACKUP|category:DCL',
             "restorebackup restored: GRANT SELECT ON TABLE shop.copy TO 'app'"),
            ('cassandra', 'RESTORE_BACKUP|category:OTHER', 'restorebackup finished')):
        assert sum(f'user:{user}|' in line and f'|type:{kind}|operation:{text}' in line
                   for line in audit.splitlines()) == 1, text
        assert sum(f' {user} at ' in line and f': {text}' in line for line in log.splitlines()) == 1
    for text in audit, log:
        assert '"into":"shop.copy"' in text and 'hush' not in text and '\nforged' not in text
    assert 'a|type:FORGED' not in audit


@pytest.mark.slow
def test_the_superuser_is_restored_or_named(shop, make_shop):
    shop.cql("ALTER ROLE cassandra WITH PASSWORD = 'old'")
    shop.run('backup', shop.place)
    shop.cql('REVOKE SELECT ON shop.cards FROM app')
    restore = 'restorebackup', '--roles', shop.place
    assert 'app differs from the backup in: permissions' in shop.run(*restore)

    new = make_shop()
    said = new.run(*restore, role='cassandra')
    assert 'cassandra now has the password' in said and 'differs' not in said
    new.run('-u', 'cassandra', '-pw', 'old', 'flush')
    new.run('flush', role='cassandra', status=1)
    assert 'restored: the role app' in new.audit('restorebackup finished')
    assert '$2' not in new.audit('') + new.log()

    used = make_shop()
    used.cql("ALTER ROLE cassandra WITH PASSWORD = 'chosen'", 'CREATE ROLE app')
    said = used.run(*restore, status=2)
    assert 'cassandra differs from the backup in: password' in said
    assert 'app differs from the backup in: password, LOGIN' in said
    used.run('-u', 'cassandra', '-pw', 'chosen', 'flush')


def tag_of(shop, statement):
    """Returns the tag of the statement's automatic snapshot."""
    def tags():
        return set(re.findall(r'dropped-\S+', shop.run('listsnapshots')))
    before = tags()
    shop.cql(statement)
    return clusters.eventually(lambda: tags() - before).pop()


def test_only_a_drop_keyspace_stands_for_the_keyspace(shop):
    shop.cql('CREATE TABLE shop.shop (k int PRIMARY KEY)', 'INSERT INTO shop.shop (k) VALUES (1)')
    tag = tag_of(shop, 'DROP TABLE shop.shop')
    tag_of(shop, 'DROP TABLE shop.cards')
    assert 'cards' not in shop.run('restoresnapshot', '-t', tag)

    shop.cql('GRANT SELECT ON KEYSPACE shop TO op')
    shop.run('restoresnapshot', '-t', tag_of(shop, 'DROP KEYSPACE shop'))
    assert shop.cql('SELECT k FROM shop.shop', role='op').one() == (1,)


def test_a_dropped_keyspace_comes_back_whole(shop):
    shop.cql('CREATE TABLE shop.empty (k int PRIMARY KEY)', 'GRANT SELECT ON shop.empty TO app',
             'CREATE TYPE shop.unused (n int)',
             'CREATE TABLE shop.unsaved (k int PRIMARY KEY) WITH allow_auto_snapshot = false')
    said = shop.run('restoresnapshot', '-t', tag_of(shop, 'DROP KEYSPACE shop'), status=2)
    assert 'no rows of shop.unsaved' in said
    assert shop.cql('SELECT k FROM shop.empty', role='app').all() == []
    assert shop.card('app', 'shop.cards') == '4111'
    shop.cql('DROP TYPE shop.unused')


def test_snapshots_of_an_earlier_release_are_of_this_cluster(shop):
    shop.run('snapshot', '-t', 's', 'shop')
    shop.cql(MASK + 'DEFAULT')
    tag = tag_of(shop, 'DROP TABLE shop.cards')
    for path in shop.cluster.directory.rglob('snapshots/*/manifest.json'):
        path.write_text(json.dumps({k: v for k, v in json.loads(path.read_text()).items()
                                    if k not in ('cluster_id', 'grants', 'crc32c')}))
    assert UNMASKED in shop.run('restoresnapshot', '-t', 's', status=1)
    shop.run('restoresnapshot', '-t', tag)


def test_each_node_looks_for_the_masks_of_its_own_tables(make_cluster):
    shop = Shop(make_cluster({'dc1': 2}, *FEATURES, 'authenticator=PasswordAuthenticator'), None)
    shop.cql(f'CREATE KEYSPACE shop {ONE}', 'CREATE TABLE shop.t (k int PRIMARY KEY)',
             'CREATE TABLE shop.cards (id int PRIMARY KEY, card text) '
             'WITH allow_auto_snapshot = false')
    shop.run('snapshot', '-t', 's', '-kt', 'shop.t')
    nodetool(shop.cluster.nodes[1], 'snapshot', '-t', 's', 'shop')
    shop.cql(MASK + 'DEFAULT', 'DROP TABLE shop.cards')
    assert UNMASKED in shop.run('restoresnapshot', '-t', 's', status=1)


@pytest.mark.parametrize('keeps_second', [True, False])
def test_only_the_last_drop_of_a_name_is_trusted(shop, keeps_second):
    shop.run('backup', shop.place)
    restore = 'restoresnapshot', '-t', tag_of(shop, 'DROP TABLE shop.cards')
    shop.run(*restore)
    shop.cql('REVOKE SELECT ON shop.cards FROM app')
    second = tag_of(shop, 'DROP TABLE shop.cards')
    if not keeps_second:
        shop.run('clearsnapshot', '-t', second)
    assert '--grants none' in shop.run('restorebackup', shop.place, UNMASKED, status=1)
    assert UNMASKED in shop.run(*restore, status=1)
    assert 'grant them again' in shop.run(*restore, UNMASKED, status=2)
    assert [shop.card(r, 'shop.cards') for r in ('app', 'cassandra')] == ['refused', '4111']


def test_a_dropped_column_may_have_had_a_mask(shop):
    shop.run('backup', shop.place)
    shop.run('snapshot', '-t', 's', 'shop')
    shop.cql(MASK + 'DEFAULT', 'ALTER TABLE shop.cards DROP card')
    assert 'may have had a mask' in shop.run(*shop.into('shop.copy'), status=1)
    tag_of(shop, 'DROP TABLE shop.cards')
    assert 'may have had a mask' in shop.run('restoresnapshot', '-t', 's', status=1)
    shop.run('restoresnapshot', '-t', 's', UNMASKED)
    assert shop.card('app', 'shop.cards') == '4111'


@pytest.mark.slow
@pytest.mark.parametrize('shop', [[OFTEN]], indirect=True)
def test_the_moment_before_a_drop_needs_no_snapshot(shop):
    turn_on(shop.node, shop.place)
    earlier = moment()
    shop.cql('ALTER TABLE shop.cards WITH allow_auto_snapshot = false', MASK + 'DEFAULT',
             'REVOKE SELECT ON shop.cards FROM app', 'GRANT SELECT ON shop.cards TO op')
    shop.run('backupstatus')  # the node has noted these states by then
    moment()
    shop.cql('DROP TABLE shop.cards')
    said = shop.run('restorebackup', shop.place, 'shop.cards')
    assert [shop.card(r, 'shop.cards') for r in ('app', 'op')] == ['refused', '****']
    shop.run(*re.search(r'run: nodetool (.*)', said)[1].split())
    assert shop.card('app', 'shop.cards_before') == 'refused'
    assert UNMASKED in shop.run(*shop.into('shop.early'), '--time', earlier, status=1)
