"""What the tests of imports share: the programs, and what to ask of a node afterwards."""

import json
import pathlib
import re
import subprocess
import tarfile
import time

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


def aged(ttls, seconds):
    """Returns a recorded TTL, or a list of them, as it is so many seconds later."""
    def less(ttl):
        return f'{int(ttl, 16) - seconds:08x}'
    if ttls is None or len(ttls) == 8:
        return ttls and less(ttls)
    return ttls[:8] + re.sub('f{8}|00000004(.{8})', lambda m: m[0][:8] + (less(m[1]) if m[1] else ''),
                             ttls[8:])


def compare(connection, files, pattern):
    """Asks what Cassandra was asked about the tables "keyspace.table" that match. It asks about the
    present, because an import postpones the expiry of a row that expired long ago."""
    answers = json.loads((files / 'answers.json').read_text())
    asked = [q for q in answers if re.search(f' FROM ({pattern})( |$)', q.replace('"', ''))]
    assert asked
    for query in asked:
        now, at = int(time.time()), answers[query]['at']
        is_ttl = [c[2].lower().startswith('ttl(') for c in connection.query(query).columns]
        wanted = [[aged(v, now - at) if ttl else v for v, ttl in zip(row, is_ttl, strict=True)]
                  for row in answers[query]['rows']]
        assert record.ask(connection, query, now) == wanted and wanted, query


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
