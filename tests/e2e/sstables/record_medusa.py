#!/usr/bin/env python3
"""Has the real Medusa back up two real Cassandra nodes, for test_sstables_served.py.

    MEDUSA=/path/to/venv/bin/medusa .venv/bin/python tests/e2e/sstables/record_medusa.py

Medusa is cassandra-medusa from PyPI (recorded with 0.31.0), and uses its local storage provider.
The second node joins after the rows are written, and nobody runs `nodetool cleanup`. Then rows are
deleted and their tombstones purged, so the first node still has rows that Cassandra does not serve.

medusa.tar.xz holds, without the SSTables of Cassandra's own keyspaces:
    bucket/              the differential backup `monday` and the full backup `tuesday`
    download/<address>/  what `medusa download` made of `monday` on each node
    compacting/          shop.logged as it is when a compaction has just committed
    answers.json         what Cassandra answered, as in record.py
"""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import time

from record import ROOT, T, Cassandra, ask, cqlwire, pack

SCHEMA = [
    "CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}",
    'CREATE TYPE shop.address (city text)',
    'CREATE TABLE shop.orders (k int PRIMARY KEY, item text, card text MASKED WITH DEFAULT, '
    'place frozen<address>, near vector<float, 2>) WITH gc_grace_seconds = 0',
    'CREATE INDEX by_item ON shop.orders (item)',
    "CREATE INDEX by_card ON shop.orders (card) USING 'sai'",
    'CREATE TABLE shop.logged (k int PRIMARY KEY, v text) WITH gc_grace_seconds = 0',
    'CREATE TABLE shop.empty (k int PRIMARY KEY)']


def medusa(node, out, *words):
    home = node.data.parent
    # Medusa wants the data directory named, which tools/cassandra leaves to the default.
    (home / 'medusa.yaml').write_text((home / 'conf/cassandra.yaml').read_text()
                                      + f'data_file_directories: [{node.data}]\n'
                                      f'commitlog_directory: {home}/commitlog\n'
                                      f'saved_caches_directory: {home}/saved_caches\n')
    (home / 'medusa.ini').write_text(f'''[cassandra]
config_file = {home}/medusa.yaml
nodetool_executable = {ROOT}/tools/cassandra/nodetool
nodetool_flags =
resolve_ip_addresses = False
use_sudo = False
[storage]
storage_provider = local
base_path = {out}
bucket_name = bucket
fqdn = {node.host}
''')
    subprocess.run([os.environ['MEDUSA'], '--config-file', home / 'medusa.ini', *words],
                   env=node.env, check=True)


def purge(node, table):
    node.run('nodetool', 'flush', 'shop')
    time.sleep(1.1)  # a tombstone is purged only after its second has passed
    node.run('nodetool', 'compact', 'shop', table)


def catch_compaction(node, c, out):
    """Hard links keep the compaction's input and its log after Cassandra has deleted them."""
    for k in range(4):
        c.query(f"INSERT INTO shop.logged (k, v) VALUES ({k}, 'v') USING TIMESTAMP {T}")
    node.run('nodetool', 'flush', 'shop')
    [live] = node.data.glob('shop/logged-*')
    kept = out / 'compacting/shop' / live.name
    kept.mkdir(parents=True)

    def link(pattern):
        for path in live.glob(pattern):
            with contextlib.suppress(FileExistsError, FileNotFoundError):
                os.link(path, kept / path.name)
    link('nb-*')
    c.query('DELETE FROM shop.logged WHERE k = 2')
    compaction = threading.Thread(target=purge, args=(node, 'logged'))
    compaction.start()
    while compaction.is_alive():
        link('*_txn_compaction_*.log')
    link('nb-*')
    assert 'COMMIT' in next(kept.glob('*.log')).read_text()


def record(first, second, out):
    first.run('up')
    c = cqlwire.Connection(first.host, 9042, timeout_s=120)
    for statement in SCHEMA:
        c.query(statement)
    catch_compaction(first, c, out)
    for k in range(40):
        c.query(f"INSERT INTO shop.orders (k, item, card, place, near) VALUES ({k}, 'item {k % 3}', "
                f"'card {k}', {{city: 'Troy'}}, [{k}, 1]) USING TIMESTAMP {T}")
    first.run('nodetool', 'flush')
    first.run('nodetool', 'disableautocompaction')
    second.run('up')
    while 'UN  ' + second.host not in subprocess.check_output(
            [ROOT / 'tools/cassandra/nodetool', 'status'], env=first.env, text=True):
        time.sleep(1)
    for k in range(0, 40, 2):
        c.query(f'DELETE FROM shop.orders WHERE k = {k}')
    purge(second, 'orders')
    for node in first, second:
        medusa(node, out, 'backup', '--backup-name', 'monday')
        medusa(node, out, 'backup', '--backup-name', 'tuesday', '--mode', 'full')
        (download := out / 'download' / node.host).mkdir(parents=True)
        medusa(node, out, 'download', '--backup-name', 'monday', '--download-destination', download)
    at = int(time.time())
    queries = ['SELECT k, item, card, place, near, writetime(item) FROM shop.orders',
               "SELECT k FROM shop.orders WHERE item = 'item 1'",
               "SELECT k FROM shop.orders WHERE card = 'card 7'", 'SELECT * FROM shop.logged']
    (out / 'answers.json').write_text(
        json.dumps({q: {'at': at, 'rows': ask(c, q, at)} for q in queries}))


def main():
    with tempfile.TemporaryDirectory() as name:
        scratch = pathlib.Path(name)
        nodes = [Cassandra(scratch / str(number), 'nb', number, seed=1) for number in (1, 2)]
        try:
            record(*nodes, scratch / 'out')
        finally:
            for node in nodes:
                node.run('down')
        for own in list((scratch / 'out').rglob('system*')):
            shutil.rmtree(own)
        pack(scratch / 'out', 'medusa.tar.xz')


if __name__ == '__main__':
    main()
