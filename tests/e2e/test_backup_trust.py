"""A backup that reports success can be restored: damage, encryption, roles and new names."""

import json
import secrets
import subprocess

import pytest
from cassandra import Unauthorized
from cassandra.auth import PlainTextAuthProvider

import helenus
from test_backup import digest, load, nodetool, pieces

pytestmark = pytest.mark.timeout(600)
FEATURES = ('materialized_views_enabled=true', 'user_defined_functions_enabled=true',
            'dynamic_data_masking_enabled=true')


@pytest.fixture
def one(make_cluster):
    """A node with the keyspace ks, and a session."""
    cluster = make_cluster({'dc1': 1}, *FEATURES)
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks')
    return cluster.nodes[0], session


def flip(path, at):
    content = bytearray(path.read_bytes())
    content[at] ^= 1
    path.write_bytes(content)


def keyspaces(session):
    return {row[0] for row in session.execute('SELECT keyspace_name FROM system_schema.keyspaces')}


@pytest.mark.sanitized
def test_damage_is_named_and_mended(one, tmp_path):
    node, session = one
    load(session, 'ks.t', 5)
    before, directory = digest(session, 'ks.t'), str(tmp_path)
    nodetool(node, 'backup', '-t', 'a', directory)
    assert 'files are intact' in nodetool(node, 'verifybackup', directory)
    # The smallest file is the list of a section, which no restore needs.
    *_, flipped, emptied, missing = sorted(tmp_path.glob('pieces/*/*'),
                                           key=lambda p: p.stat().st_size)
    flip(flipped, 100)
    emptied.write_bytes(b'')
    missing.unlink()
    said = nodetool(node, 'verifybackup', '-t', 'a', directory, status=2)
    for line in f'{flipped} is damaged', f'{emptied} is damaged', f'{missing} is missing':
        assert f'ks.t: {line}' in said
    said = nodetool(node, 'restorebackup', '--into', 'other', directory, 'ks', status=1)
    assert f'{missing} is missing, so nothing was restored' in said
    assert 'other' not in keyspaces(session)

    assert '; 3 of ' in nodetool(node, 'backup', '-t', 'b', directory)
    assert nodetool(node, 'verifybackup', directory).count('files are intact') == 2
    session.execute('DROP KEYSPACE ks')
    nodetool(node, 'restorebackup', '-t', 'a', directory)
    assert digest(session, 'ks.t') == before

    # An editor does no harm to a manifest, but a lost name does.
    manifest = tmp_path / 'a/manifest.json'
    content = json.loads(manifest.read_text())
    manifest.write_text('\ufeff' + json.dumps(content, indent=4).replace('\n', '\r\n'))
    nodetool(node, 'verifybackup', '-t', 'a', directory)
    content['tables'][0]['pieces'].pop()
    manifest.write_text(json.dumps(content))
    assert f'{manifest} is damaged' in nodetool(node, 'verifybackup', directory, status=2)
    assert ' unreadable ' in nodetool(node, 'listbackups', directory)
    assert 'remove it first' in nodetool(node, 'clearbackup', '-t', 'b', directory, status=1)
    assert ' 0 files' in nodetool(node, 'clearbackup', '-t', 'a', directory)
    nodetool(node, 'verifybackup', directory)
    assert 'there is no backup a' in nodetool(node, 'verifybackup', '-t', 'a', directory, status=1)


@pytest.mark.long
def test_a_large_table_has_lists(one, tmp_path):
    node, session = one
    load(session, 'ks.t', 48)
    directory = str(tmp_path)
    for tag in 'ab':
        nodetool(node, 'backup', '-t', tag, directory)
    (table,) = json.loads((tmp_path / 'b/manifest.json').read_text())['tables']
    nodetool(node, 'clearbackup', '-t', 'a', directory)
    assert table['pieces'] == [] and len(pieces(tmp_path)) == table['files'] + len(table['lists'])
    assert f'all {table["files"]} files' in nodetool(node, 'verifybackup', directory)
    nodetool(node, 'restorebackup', '--into', 'ks.copy', directory, 'ks.t')
    assert digest(session, 'ks.copy') == digest(session, 'ks.t')
    (path,) = tmp_path.glob(f'pieces/*/{table["lists"][0]}')
    flip(path, 50)
    assert f'ks.t: {path} is damaged' in nodetool(node, 'verifybackup', directory, status=2)
    assert 'nothing was restored' in nodetool(node, 'restorebackup', directory, status=1)


@pytest.mark.sanitized
def test_encryption(one, tmp_path):
    node, session = one
    session.execute('CREATE TABLE ks.patients (k int PRIMARY KEY, v text)')
    session.execute("INSERT INTO ks.patients (k, v) VALUES (1, 'confidential')")
    key, plain, sealed = tmp_path / 'key', tmp_path / 'plain', tmp_path / 'sealed'
    secret, with_key = secrets.token_hex(32), ('--key-file', str(key), str(sealed))
    assert 'cannot read the key file' in nodetool(node, 'backup', *with_key, status=1)
    key.write_text('short\n')
    assert 'openssl rand' in nodetool(node, 'backup', *with_key, status=1)
    key.write_text(secret + '\n')
    nodetool(node, 'backup', '-t', 'a', *with_key)
    nodetool(node, 'backup', str(plain))
    assert pieces(sealed) and not pieces(sealed) & pieces(plain)
    stored = b''.join(p.read_bytes() for p in sealed.rglob('*') if p.is_file())
    assert b'confidential' not in stored and b'patients' not in stored

    for command in ('backup',), ('restorebackup',), ('listbackups',), ('clearbackup', '-t', 'a'):
        assert 'give its key with --key-file' in nodetool(node, *command, str(sealed), status=1)
        key.write_text(secrets.token_hex(32))
        assert 'with another key' in nodetool(node, *command, *with_key, status=1)
    assert 'is not encrypted' in nodetool(node, 'restorebackup', '--key-file', str(key), str(plain),
                                          status=1)
    key.write_text(f'\ufeff{secret}\r\n')
    assert '; 0 of 1 ' in nodetool(node, 'backup', '-t', 'b', *with_key)
    session.execute('DROP KEYSPACE ks')
    nodetool(node, 'restorebackup', *with_key)
    assert session.execute('SELECT v FROM ks.patients').one()[0] == 'confidential'

    (piece,) = sealed.glob('pieces/*/*')
    for at in 0, 1, 5, 10, 20, 50, -1:  # each part of the stored form
        flip(piece, at)
        assert f'{piece} is damaged' in nodetool(node, 'verifybackup', *with_key, status=2)
        flip(piece, at)
    for tag in 'ab':
        nodetool(node, 'clearbackup', '-t', tag, *with_key)
    assert not pieces(sealed)


SCHEMA = (
    'CREATE TYPE ks.address (street text, zip int)',
    "CREATE TABLE ks.orders (k int PRIMARY KEY, v int, card text MASKED WITH DEFAULT, "
    "a frozen<address>, l list<frozen<address>>) WITH comment = 'of the table'",
    "CREATE TABLE ks.other (k int PRIMARY KEY) WITH cdc = {'enabled': true}",
    'CREATE INDEX by_v ON ks.orders (v)',
    'CREATE MATERIALIZED VIEW ks.views AS SELECT k, v FROM ks.orders WHERE v IS NOT NULL '
    'AND k IS NOT NULL PRIMARY KEY (v, k)',
    'CREATE FUNCTION ks."Same" (a int) CALLED ON NULL INPUT RETURNS int LANGUAGE java '
    "AS 'return a;'",
    "COMMENT ON KEYSPACE ks IS 'it''s; a \"shop\"\n; really'",
    "COMMENT ON COLUMN ks.orders.card IS 'masked'",
    "COMMENT ON FIELD ks.address.zip IS 'five digits'",
    "SECURITY LABEL ON TABLE ks.orders IS 'pii'",
    "INSERT INTO ks.orders (k, v, card, a, l) VALUES (1, 2, '42', {street: 's', zip: 1}, "
    '[{zip: 2}])',
    'INSERT INTO ks.other (k) VALUES (1)')


def described(session, keyspace):
    return [r.create_statement for r in session.execute(f'DESCRIBE KEYSPACE {keyspace}')]


@pytest.mark.sanitized
def test_under_another_name(one, tmp_path):
    node, session = one
    for text in SCHEMA:
        session.execute(text)
    directory, rows = str(tmp_path), list(map(tuple, session.execute('SELECT * FROM ks.orders')))
    nodetool(node, 'backup', directory)
    session.execute('DELETE FROM ks.orders WHERE k = 1')

    assert 'Restored 1 tables' in nodetool(node, 'restorebackup', '--into', 'ks.Before', directory,
                                           'ks.orders')
    assert list(map(tuple, session.execute('SELECT * FROM ks."Before" WHERE v = 2'))) == rows
    assert not list(session.execute('SELECT * FROM ks.orders'))
    session.execute('DROP TABLE ks."Before"')

    assert 'Restored 2 tables' in nodetool(node, 'restorebackup', '--into', 'copy', directory, 'ks')
    assert described(session, 'copy') == [
        text.replace(' ks.', ' copy.').replace('KEYSPACE ks', 'KEYSPACE copy')
        for text in described(session, 'ks')]
    assert 'five digits' in str(described(session, 'copy'))
    assert list(map(tuple, session.execute('SELECT * FROM copy.orders'))) == rows
    assert session.execute('SELECT k FROM copy.views WHERE v = 2').one()[0] == 1

    for words, message in ((('--into', 'x', directory), 'exactly one'),
                           (('--into', 'x', directory, 'ks.orders'), 'keyspace.table'),
                           (('--into', 'system_auth.roles', directory, 'ks.orders'),
                            'system keyspace'),
                           (('--into', 'ks.other_scylla_cdc_log', directory, 'ks.orders'),
                            'cdc_log'),
                           ((directory, 'ks.nosuch'), 'there is no table ks.nosuch'),
                           (('--roles', directory), 'contains no roles')):
        assert message in nodetool(node, 'restorebackup', *words, status=1)


def test_other_replication(make_cluster, tmp_path):
    source, target = make_cluster({'east': 1}), make_cluster({'west': 1})
    session, directory = source.session(source.nodes[0]), str(tmp_path)
    session.execute("CREATE KEYSPACE three WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 3}")
    source.keyspace(session, 'ks')
    for keyspace in 'ks', 'three':
        session.execute(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY)')
        session.execute(f'INSERT INTO {keyspace}.t (k) VALUES (1)')
    assert 'three.t: Cannot achieve' in nodetool(source.nodes[0], 'backup', directory, status=1)
    nodetool(source.nodes[0], 'backup', '-cl', 'ONE', directory)
    node, session = target.nodes[0], target.session(target.nodes[0])
    for keyspace, replication in ('ks', 'west:1'), ('three', '1'):
        said = nodetool(node, 'restorebackup', directory, keyspace, status=1)
        assert '--replication west:1' in said and keyspace not in keyspaces(session)
        nodetool(node, 'restorebackup', '--replication', replication, directory, keyspace)
        assert "'west': '1'" in described(session, keyspace)[0]
        assert session.execute(f'SELECT k FROM {keyspace}.t').one()[0] == 1
    assert 'keeps its replication' in nodetool(node, 'restorebackup', '--replication', '2',
                                               directory)
    for wrong in 'west', "west:1'}", '1,2', '':
        assert 'such as dc1:3' in nodetool(node, 'restorebackup', '--replication', wrong, directory,
                                           status=1)


@pytest.mark.slow
def test_roles_and_grants(make_cluster, tmp_path):
    def make():
        cluster = make_cluster({'dc1': 1}, *FEATURES, 'authenticator=PasswordAuthenticator',
                               'authorizer=CassandraAuthorizer')
        return cluster, cluster.nodes[0], log_in(cluster, 'cassandra')

    def log_in(cluster, role):
        return cluster.session(cluster.nodes[0], auth_provider=PlainTextAuthProvider(role, role))

    def access(session):
        return [sorted(map(repr, session.execute(f'LIST {what}'))) for what in (
            'ROLES', 'ROLES OF app', 'ALL OF app', 'ALL OF operator')]

    cluster, node, session = make()
    cluster.keyspace(session, 'ks')
    for text in (*SCHEMA,
                 "CREATE ROLE app WITH PASSWORD = 'app' AND LOGIN = true AND OPTIONS = "
                 "{'shares': '100', 'max_connections': '20'} AND ACCESS TO DATACENTERS {'dc1'}",
                 "CREATE ROLE operator WITH PASSWORD = 'operator' AND LOGIN = true",
                 "CREATE ROLE 'It''s readers'", "GRANT 'It''s readers' TO app",
                 "GRANT SELECT ON ks.orders TO 'It''s readers'",
                 'GRANT MODIFY, ALTER ON ALL TABLES IN KEYSPACE ks TO app',
                 'GRANT CREATE ON KEYSPACE ks TO app', 'GRANT SELECT ON ks.views TO app',
                 'GRANT EXECUTE ON FUNCTION ks."Same"(int) TO app',
                 'GRANT DROP ON ALL FUNCTIONS IN KEYSPACE ks TO app',
                 'GRANT ALTER ON ROLE app TO operator', 'GRANT EXECUTE ON ALL MBEANS TO operator',
                 "GRANT SELECT ON MBEANS 'org.apache.cassandra.*:*' TO operator",
                 'GRANT DESCRIBE ON ALL ROLES TO operator',
                 'GRANT SELECT ON ALL KEYSPACES TO operator'):
        session.execute(text)
    before, directory = access(session), str(tmp_path)
    nodetool(node, 'backup', directory)
    assert '$2' not in next(tmp_path.glob('*/schema.cql')).read_text()

    session.execute('DROP KEYSPACE ks')
    nodetool(node, 'restorebackup', directory)
    assert access(session) == before
    assert log_in(cluster, 'app').execute('SELECT card FROM ks.orders').one()[0] == '****'
    # What exists is not altered, so a revoked permission stays revoked.
    session.execute("REVOKE SELECT ON ks.orders FROM 'It''s readers'")
    nodetool(node, 'restorebackup', '--roles', directory)
    with pytest.raises(Unauthorized):
        log_in(cluster, 'app').execute('SELECT card FROM ks.orders')
    assert 'Only superusers' in nodetool(node, '-u', 'operator', '-pw', 'operator', 'restorebackup',
                                         '--roles', directory, status=1)

    cluster, node, session = make()
    assert 'restorebackup --roles creates them' in nodetool(node, 'restorebackup', directory)
    assert len(list(session.execute('LIST ROLES'))) == 1
    nodetool(node, 'restorebackup', '--roles', directory)
    assert access(session) == before
    assert log_in(cluster, 'app').execute('SELECT v FROM ks.orders').one()[0] == 2


def test_a_private_tmp_is_refused(make_node, tmp_path):
    """The node has a mount as systemd makes it for PrivateTmp=yes."""
    if subprocess.run(['unshare', '--mount', 'true'], capture_output=True).returncode:
        pytest.skip('no mount namespaces here')
    private, seen = tmp_path / 'systemd-private-0f-helenus.service-x/tmp', tmp_path / 'tmp'
    private.mkdir(parents=True)
    seen.mkdir()
    (tmp_path / 'link').symlink_to(seen)
    program = tmp_path / 'helenusd'
    program.write_text(f"#!/bin/sh\nexec unshare --mount sh -c 'mount --bind {private} {seen} && "
                       f"exec {helenus.binary()} \"$@\"' sh \"$@\"\n")
    program.chmod(0o755)
    node = make_node(program=program).start()
    port = ('-p', str(node.admin_port))
    for directory in seen, seen / 'backups', tmp_path / 'link/backups':
        assert 'a restart deletes' in nodetool(node.host, *port, 'backup', str(directory), status=1)
    assert not list(private.iterdir())
    nodetool(node.host, *port, 'backup', f'{seen}2')
