"""The commands for snapshots exit with 0 only if they have done all that was asked."""

import json
import shutil
import subprocess

import pytest

import clusters
from test_snapshots import content, directory_of, fill, listed, nodetool, program


@pytest.fixture
def taken(make_node):
    """A node with the snapshot s of ks.t and ks.u, and a connection."""
    node = make_node('--materialized-views-enabled=true', '--auto-snapshot=false').start()
    c = node.connect()
    fill(c, tables=('t', 'u'), rows=20)
    nodetool(node, 'snapshot', '-t', 's', 'ks')
    return node, c


def test_what_cannot_be_done_is_refused_beforehand(taken):
    node, c = taken
    c.query('TRUNCATE ks.t')
    c.query('DROP TABLE ks.u')
    for words, message in ((('ks', 'typo'), 'typo is not among'), (('ks.t',), 'ks.t is not among'),
                           (('-kt', 'ks.t,ks.typo'), 'ks.typo is not among'),
                           (('-kt', ''), 'at least one')):
        assert message in nodetool(node, 'restoresnapshot', '-t', 's', *words, status=1)
    c.query("CREATE TABLE ks.u (k text PRIMARY KEY) WITH cdc = {'enabled': true}")
    assert 'different primary key' in nodetool(node, 'restoresnapshot', '-t', 's', status=1)
    assert content(c) == []
    assert 'change log' in nodetool(node, 'snapshot', '-kt', 'ks.u_scylla_cdc_log', status=1)


@pytest.mark.parametrize('statements, why', [
    (['ALTER TABLE ks.t DROP v'], 'was dropped,'),
    (['ALTER TABLE ks.t DROP v', 'ALTER TABLE ks.t ADD v text'], 'was dropped and added again'),
    (['DROP TABLE ks.t', 'CREATE TABLE ks.t (k int, c int, s set<int>, PRIMARY KEY (k, c))'],
     'does not exist')])
def test_columns_are_left_out_only_on_request(taken, tmp_path, statements, why):
    node, c = taken
    nodetool(node, 'backup', str(tmp_path / 'backup'))
    for statement in 'TRUNCATE ks.t', *statements:
        c.query(statement)
    commands = ('restoresnapshot', '-t', 's'), ('restorebackup', str(tmp_path / 'backup'))
    for words in commands:
        assert f'v of ks.t {why}' in nodetool(node, *words, status=1)
    assert not c.query('SELECT k FROM ks.t').rows
    for words in commands:
        assert f'v of ks.t {why}' in nodetool(node, *words, '--allow-missing-columns')
    assert c.query('SELECT k FROM ks.t').rows


def test_views_come_back_or_are_named(taken, make_node):
    node, c = taken
    c.query('CREATE MATERIALIZED VIEW ks.by_c AS SELECT k, c, v FROM ks.t '
            'WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k)')
    before = content(c)
    nodetool(node, 'snapshot', '-t', 'views', 'ks')
    c.query('DROP KEYSPACE ks')
    nodetool(node, 'restoresnapshot', '-t', 'views')
    assert len(c.query('SELECT k FROM ks.by_c WHERE c = 0').rows) == 2
    other = make_node().start()
    shutil.copytree(directory_of(node, 'views'), directory_of(other, 'views'))
    assert 'view by_c could not' in nodetool(other, 'restoresnapshot', '-t', 'views', status=2)
    assert content(other.connect()) == before


def test_an_unreadable_manifest_is_named(taken, make_node):
    node, c = taken
    other = make_node().start()
    shutil.copytree(node.directory / 'ks', other.directory / 'ks')
    manifest, = other.directory.glob('ks/u-*/snapshots/s/manifest.json')
    manifest.write_text('{')
    assert str(manifest) in nodetool(other, 'restoresnapshot', '-t', 's', status=2)
    assert content(other.connect()) == content(c)
    nodetool(other, 'clearsnapshot', '-t', 'another')
    assert str(manifest) in nodetool(other, 'clearsnapshot', '--all', status=1)
    assert not listed(other)


def test_an_incomplete_manifest_is_refused_and_keeps_its_rows(make_node):
    node = make_node().start()
    c = node.connect()
    fill(c, tables=('t', 'u'), rows=20)
    before = content(c), content(c, 'ks.u')
    c.query('DROP KEYSPACE ks')
    node.terminate()
    path, = node.directory.glob('snapshots/dropped-*/manifest.json')
    tag, good = path.parent.name, path.read_text()
    manifest = json.loads(good)
    del manifest['crc32c'], manifest['created_ms'], manifest['tables'][0]['shards']
    path.write_text(json.dumps(manifest))
    c = node.start().connect()
    assert '"created_ms" is missing' in nodetool(node, 'restoresnapshot', '-t', tag, status=1)
    assert len(c.query('SELECT * FROM system_views.snapshots').rows) == 2
    # A flush deletes the rows of dropped tables that no snapshot keeps.
    fill(c, 'other', rows=500)
    nodetool(node, 'flush')
    nodetool(node, 'compact')
    path.write_text(good)
    nodetool(node, 'restoresnapshot', '-t', tag)
    assert (content(c), content(c, 'ks.u')) == before


def test_clearing_a_keyspace_preserves_unknown_members(taken):
    node, c = taken
    fill(c, 'other', rows=20)
    nodetool(node, 'snapshot', '-t', 'both', '--ttl', '2000000000d', 'ks', 'other')
    path = directory_of(node, 'both') / 'manifest.json'
    manifest = json.loads(path.read_text())
    del manifest['crc32c']
    for part in manifest, *manifest['tables']:
        part['of_a_later_version'] = [1]
    path.write_text(json.dumps(manifest))
    nodetool(node, 'clearsnapshot', '-t', 'both', 'other')
    rewritten = json.loads(path.read_text())
    del rewritten['crc32c']
    manifest['tables'] = [t for t in manifest['tables'] if t['table'] != 'other.t']
    assert rewritten == manifest
    assert '40 rows' in nodetool(node, 'restoresnapshot', '-t', 'both')


def test_a_truncate_never_leaves_a_partial_snapshot(make_node):
    """The shards copy one after another, so the TRUNCATE usually comes between two of them."""
    node = make_node('--shards=32', '--auto-snapshot=false').start()
    c = node.connect()
    fill(c)
    before = content(c)
    with subprocess.Popen([program(), '-p', str(node.admin_port), 'snapshot', '-t', 's', 'ks'],
                          stderr=subprocess.PIPE, text=True) as snapshot:
        clusters.eventually(lambda: any(node.directory.glob('snapshots/*')), pause_s=0)
        c.query('TRUNCATE ks.t')
        said = snapshot.communicate()[1]
    if snapshot.returncode:
        assert 'truncated while' in said and not listed(node)
    else:
        nodetool(node, 'restoresnapshot', '-t', 's')
        assert content(c) == before
