"""What the tests of imports share: the programs, and what to ask of a node afterwards."""

import json
import pathlib
import re
import subprocess
import tarfile

import helenus
from sstables import record, write

ONE = "{'class': 'SimpleStrategy', 'replication_factor': 1}"


def unpack(name, to):
    with tarfile.open(pathlib.Path(__file__).with_name(name)) as archive:
        archive.extractall(to)
    return to


def run(program, *words, status=0):
    done = subprocess.run([helenus.binary().with_name(program), *map(str, words)],
                          capture_output=True, text=True, timeout=200)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def migrate(node, directory, *words, status=0):
    return run('helenus-migrate', '--sstables', directory, f'{node.host}:{node.port}', *words,
               status=status)


def nodetool(node, *words, status=0):
    return run('nodetool', '-h', node.host, '-p', node.admin_port, *words, status=status)


def compare(connection, files, pattern):
    """Asks what Cassandra was asked about the tables "keyspace.table" that match."""
    answers = json.loads((files / 'answers.json').read_text())
    asked = [q for q in answers if re.search(f' FROM ({pattern})( |$)', q.replace('"', ''))]
    assert asked
    for query in asked:
        rows, wanted = record.ask(connection, query, answers[query]['at']), answers[query]['rows']
        assert rows == wanted and wanted, query


def plain_table(node, options=''):
    """The table of sstables/write.py."""
    c = node.connect()
    c.query(f'CREATE KEYSPACE ks WITH replication = {ONE}')
    c.query(f'CREATE TABLE ks.t (k int, c int, v blob, PRIMARY KEY (k, c)) {options}')
    return c


def numbers(connection, query):
    return [int.from_bytes(row[0], 'big', signed=True) for row in connection.query(query).rows]


def one_row(k):
    return write.partition(k) + write.row(0, b'v') + write.END
