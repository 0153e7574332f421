"""Tables of numbers as release 7ad5839f stored them, and as files of version 7 do
(directories/record_pieces.py)."""

import pathlib

import shard_file
from directories.record_pieces import OPTIONS, check
from test_old_directory import extracted
from test_snapshots import nodetool

HERE = pathlib.Path(__file__).resolve().parent
OLD_FORMS = {'planes with rests', 'planes without rests', 'stride'}


def recorded(name, directory):
    return extracted(HERE / 'directories' / f'pieces-{name}.tar.gz', directory) / 'data'


def version_and_forms(directory):
    [path] = directory.glob('shards/*/data.mdb')
    with shard_file.ShardFile(path.parent) as f:
        return (int.from_bytes(f.payloads(shard_file.META)[b'format'][:4]),
                set().union(*(f.table(record).forms for record in f.records().values())))


def test_planes_and_strides_are_read_and_converted(make_node, tmp_path):
    directory = recorded('7ad5839f', tmp_path)
    version, forms = version_and_forms(directory)
    assert version < 7 and forms >= OLD_FORMS
    node = make_node(*OPTIONS, directory_of_node=directory).start()
    check(node.connect())
    assert 'Packed' in nodetool(node, 'recompress_sstables', 'ks')
    check(node.connect())
    # The Merkle trees were made from the old pieces, and still match the rows.
    assert 'no errors found' in nodetool(node, 'verify', '-f')
    assert node.terminate() == 0
    version, forms = version_and_forms(directory)
    assert version >= 7 and 'columns' in forms and not forms & OLD_FORMS
    assert nodetool(node.start(), 'recompress_sstables', 'ks') == ''


def test_columns_of_each_form_are_recorded_and_read(make_node, tmp_path):
    directory = recorded('v7', tmp_path)
    assert version_and_forms(directory)[1] >= shard_file.COLUMN_FORMS
    check(make_node(*OPTIONS, directory_of_node=directory).start().connect())
