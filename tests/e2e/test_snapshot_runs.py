"""Snapshots of tables with sorted runs: they sweep nothing, and link what they can."""

import json
import os
import pathlib
import re
import shutil
import tempfile

import pytest

from admin import Admin
from test_runs import filled
from test_snapshot_files import put_back
from test_snapshots import directory_of, nodetool

pytestmark = pytest.mark.timeout(300)


def take(node, wire, table, tag):
    """Returns the rows of the snapshot, some of which are in memory until it is taken."""
    table.change(wire)
    nodetool(node, 'snapshot', '-t', tag, 'ks')
    return dict(table.rows)


def restored(node, wire, table, tag):
    wire.query('TRUNCATE ks.t')
    nodetool(node, 'restoresnapshot', '-t', tag)
    return table.read(wire)


def inodes(node, tag, pattern):
    return {f.stat().st_ino for f in directory_of(node, tag).rglob(pattern)}


def version_of(node, tag):
    return json.loads((directory_of(node, tag) / 'manifest.json').read_text())['version']


def sizes(node):
    listed = Admin(node.host, node.directory, node.admin_port).get('listsnapshots')['snapshots']
    return {s['tag']: (s['true_bytes'], s['disk_bytes']) for s in listed}


def test_later_snapshots_link_the_level(make_node):
    node, wire, table = filled(make_node, 'auto_snapshot=false')
    rows = {tag: take(node, wire, table, tag) for tag in 'ab'}
    live = {f.stat().st_ino for f in node.directory.glob('shards/*/runs/*')}
    assert live and inodes(node, 'b', '*-*.run') == live
    assert version_of(node, 'b') == 3
    if inodes(node, 'a', 'fingerprint'):  # or else the file system has reflinks
        assert inodes(node, 'a', 'data.mdb') == inodes(node, 'b', 'data.mdb')
        (true_a, disk_a), (true_b, disk_b) = map(sizes(node).get, 'ab')
        assert true_b < disk_a / 100 and disk_a / 2 < true_a < disk_a < disk_b

    nodetool(node, 'clearsnapshot', '-t', 'a')
    nodetool(node, 'garbagecollect', 'ks')
    nodetool(node, 'snapshot', '-t', 'c', 'ks')
    assert version_of(node, 'c') == 2
    assert not inodes(node, 'b', 'data.mdb') & inodes(node, 'c', 'data.mdb')
    assert sizes(node)['b'][0] == sizes(node)['b'][1]
    node.kill()
    wire = node.start().connect()
    assert restored(node, wire, table, 'b') == restored(node, wire, table, 'c') == rows['b']


def test_the_place_of_a_table_has_its_runs(make_node):
    node, wire, table = filled(make_node)
    other = make_node('--shards', '2').start()
    rows = take(node, wire, table, 'a')
    put_back('a', node, other)
    run = next(other.directory.glob('ks/*/snapshots/a/001-*-*.run'))
    run.rename(other.directory / 'aside')
    said = nodetool(other, 'restoresnapshot', '-t', 'a', status=1)
    assert re.search(run.name[4:] + ' is missing or damaged', said)
    (other.directory / 'aside').rename(run)
    nodetool(other, 'restoresnapshot', '-t', 'a')
    assert table.read(other.connect()) == rows


def test_independent_copies(make_node):
    node, wire, table = filled(make_node, 'snapshot_reflinks=false')
    rows = [take(node, wire, table, tag) for tag in 'ab']
    live = {f.stat().st_ino for f in node.directory.glob('shards/**/*')}
    assert inodes(node, 'b', '*-*.run')
    assert not inodes(node, 'b', '*') & (live | inodes(node, 'a', '*'))
    assert restored(node, wire, table, 'b') == rows[1]


def test_snapshots_on_another_file_system(make_node):
    node, wire, table = filled(make_node, 'auto_snapshot=false')
    device = node.directory.stat().st_dev
    tops = [top for top in ('/dev/shm', '/var/tmp') if os.stat(top).st_dev != device]
    if not tops or os.environ.get('HELENUS_E2E_HOST'):
        pytest.skip('needs a second file system')
    with tempfile.TemporaryDirectory(dir=tops[0]) as elsewhere:
        shutil.rmtree(node.directory / 'snapshots', ignore_errors=True)
        (node.directory / 'snapshots').symlink_to(elsewhere)
        rows = take(node, wire, table, 'a')
        assert list(pathlib.Path(elsewhere).rglob('*-*.run'))
        assert restored(node, wire, table, 'a') == rows
