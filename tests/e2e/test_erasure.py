"""Deleted means gone: after nodetool compact no file has the keys or values of purged data, and
tombstones do not pile up. tools/manual/erasing-data.md has the promises."""

import concurrent.futures
import http.server
import itertools
import json
import random
import re
import subprocess
import threading
import time

import pytest

from clusters import eventually
from test_nodetool import nodetool as at, program
from test_snapshots import nodetool

pytestmark = pytest.mark.timeout(600)
KEYSPACE = ("CREATE KEYSPACE %s WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': %d}")
# Every key and value that is to go has the first mark. The second one shows that a search works.
GONE, KEPT = 'ERASED', 'RETAIN'
PLAIN = "compression = {'enabled': false}"
# Views, hints and logged batches need a gc_grace_seconds above 0.
AT_ONCE = "gc_grace_seconds = 127 AND tombstone_gc = {'mode': 'immediate'}"


def files_with(directory, mark):
    found = []
    for path in directory.rglob('*'):
        try:
            if path.is_file() and mark.encode() in path.read_bytes():
                found.append(str(path.relative_to(directory)))
        except FileNotFoundError:
            pass  # the node has renamed or removed it meanwhile
    return sorted(found)


def write(c, text, rows, per_batch=50):
    prepared = c.prepare(text)
    rows = [[v.encode() for v in row] for row in rows]
    for start in range(0, len(rows), per_batch):
        c.batch([(prepared, row) for row in rows[start:start + per_batch]], kind=1)


def wait_until_purgeable(ttl_s=0):
    """Without a grace period, what is deleted can be purged when its second is over."""
    end = int(time.time()) + ttl_s + 1.05
    eventually(lambda: time.time() > end)


def fill_messages(c, rng, count):
    """Enough for a dictionary, which takes up what deleted rows have in common. Returns the keys
    to delete: nearly all, so that the bounds at the ends of blocks are among them."""
    c.query('CREATE TABLE k.messages (email text, at text, body text, PRIMARY KEY (email, at)) '
            'WITH gc_grace_seconds = 0')
    emails = [f'{GONE if i % 20 else KEPT}{rng.randbytes(6).hex()}' for i in range(count)]
    words = [rng.randbytes(5).hex() for _ in range(300)]
    write(c, 'INSERT INTO k.messages (email, at, body) VALUES (?, ?, ?)',
          [(e, str(i), ' '.join(e[:6] + w for w in rng.choices(words, k=25)))
           for e in emails for i in range(10)])
    return [e for e in emails if e.startswith(GONE)]


def fill_others(c, rng):
    """Returns the statements that delete, each with its rows of values."""
    def texts(mark, count, size=6):
        return [mark + rng.randbytes(size).hex() for _ in range(count)]

    for name in 'users', 'indexed':
        c.query(f'CREATE TABLE k.{name} (p text, c text, v text, s text STATIC, m map<text, text>, '
                f'old text, PRIMARY KEY (p, c)) WITH {PLAIN} AND {AT_ONCE}')
    c.query('CREATE INDEX ON k.indexed (v)')
    c.query('CREATE MATERIALIZED VIEW k.by_v AS SELECT p, c, v FROM k.indexed WHERE p IS NOT NULL '
            'AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, p, c)')
    deletions = []
    for t in 'k.users', 'k.indexed':
        insert = f'INSERT INTO {t} (p, c, v) VALUES (?, ?, ?)'
        keys = texts(GONE, 600) + texts(GONE, 5, 200)
        rows, long_rows = texts(GONE, 300), texts(GONE, 5, 400)
        write(c, insert, [(p, 'c', GONE) for p in keys] + [(p, 'c', p) for p in texts(KEPT, 100)])
        write(c, insert, [(p, ck, ck) for p in ('rows', 'range') for ck in rows + long_rows])
        write(c, insert, [('cells', str(n), *texts(GONE, 1, n)) for n in (6, 3000, 15000)], 1)
        write(c, insert + ' USING TTL 1', [(p, p, p) for p in texts(GONE, 50)])
        c.query(f"UPDATE {t} SET s = '{GONE}', m['{GONE}'] = '{GONE}' WHERE p = 'cells' AND c = '6'")
        deletions += [
            (f'DELETE FROM {t} WHERE p = ?', [(p,) for p in keys]),
            (f"DELETE FROM {t} WHERE p = 'rows' AND c = ?", [(ck,) for ck in rows + long_rows]),
            (f"DELETE FROM {t} WHERE p = 'range' AND c >= ?", [(GONE,)]),
            (f"DELETE v, s, m['{GONE}'] FROM {t} WHERE p = 'cells' AND c = ?",
             [('6',), ('3000',), ('15000',)])]
    c.query(f"UPDATE k.users SET old = '{GONE}' WHERE p = 'cells' AND c = '6'")
    c.query('CREATE TABLE k.vectors (p text PRIMARY KEY, v vector<float, 2>) '
            f'WITH gc_grace_seconds = 0 AND {PLAIN}')
    c.query("CREATE INDEX ON k.vectors (v) USING 'sai'")
    write(c, 'INSERT INTO k.vectors (p, v) VALUES (?, ?)', [(p, p + '..') for p in (GONE, KEPT)])
    return deletions + [('DELETE FROM k.vectors WHERE p = ?', [(GONE,)])]


def contents(c):
    return {t: sorted(map(repr, c.query(f'SELECT * FROM k.{t}', page_size=100000).rows))
            for t in ('messages', 'users', 'indexed', 'by_v', 'vectors')}


@pytest.mark.parametrize('sync, partitions', [
    ('group', 800), pytest.param('periodic', 800, marks=pytest.mark.slow),
    pytest.param('group', 20000, marks=pytest.mark.long)])
@pytest.mark.sanitized
def test_compact_leaves_nothing(make_node, sync, partitions):
    node = make_node('--shards', '2', '--commitlog-segment-size', '1MiB', '--disk-reserve', '0MiB',
                     '--commitlog-sync', sync, '--materialized-views-enabled', 'true')
    c, rng = node.start().connect(), random.Random(1)
    c.query(KEYSPACE % ('k', 1))
    emails = fill_messages(c, rng, partitions)
    deletions = fill_others(c, rng)
    nodetool(node, 'flush')
    nodetool(node, 'recompress_sstables')
    for name in 'data.mdb', 'commitlog-spare':
        eventually(lambda: name in ' '.join(files_with(node.directory, GONE)), 120, name)

    write(c, 'DELETE FROM k.messages WHERE email = ?', [(e,) for e in emails])
    for text, rows in deletions:
        write(c, text, rows)
    c.query('ALTER TABLE k.users DROP old')
    wait_until_purgeable(ttl_s=1)
    live = contents(c)
    assert GONE not in repr(live) and all(KEPT in repr(rows) for rows in live.values())
    nodetool(node, 'compact')
    assert files_with(node.directory, GONE) == []
    assert files_with(node.directory, KEPT) and contents(c) == live
    nodetool(node, 'verify', '-f')
    node.kill()
    assert contents(node.start().connect()) == live
    assert files_with(node.directory, GONE) == []


@pytest.mark.sanitized
def test_hints_batches_and_votes(make_cluster):
    """Delivered hints and finished batches go, and so does Paxos state after a repair. The key
    stays in its tombstone, which a keyspace with Paxos state keeps until a floor has passed it."""
    cluster = make_cluster({'dc1': 3}, 'auto_repair.enabled=false', 'commitlog_segment_size=1MiB',
                           'disk_reserve=0MiB', 'paxos_purge_grace_period=0s')
    first, second, third = cluster.nodes
    c = cluster.wire(first)
    for keyspace in 'k', 'voted':
        c.query(KEYSPACE % (keyspace, 3))
        c.query(f'CREATE TABLE {keyspace}.t (p text PRIMARY KEY, v text) WITH {PLAIN} AND {AT_ONCE}')
    cluster.agree()
    c.query(f"INSERT INTO voted.t (p, v) VALUES ('{KEPT}', '{GONE}') IF NOT EXISTS", cl='ALL')
    cluster.stop(third)
    keys = [f'{GONE}{i}' for i in range(20)]
    c.batch([(f"INSERT INTO k.t (p, v) VALUES ('{p}', '{p}')", []) for p in keys], cl='QUORUM')

    def has_hints(node):
        return 'does not have any pending hints' not in at(node, 'listpendinghints')

    eventually(lambda: has_hints(first), 120, 'hints')
    for node in first, second:
        at(node, 'flush')
    cluster.start(third)
    for node in cluster.nodes:
        cluster.sees(node, 'k.t')
    for w in map(cluster.wire, cluster.nodes):
        eventually(lambda: not w.query('SELECT id FROM system.batches').rows, 120, 'the batchlog')
    eventually(lambda: not any(map(has_hints, cluster.nodes)), 120, 'the delivery of hints')
    for p in keys:
        c.query(f"DELETE FROM k.t WHERE p = '{p}'", cl='ALL')
    c.query(f"DELETE FROM voted.t WHERE p = '{KEPT}'", cl='ALL')
    wait_until_purgeable()
    at(first, 'compact')
    assert files_with(cluster.directory / first, GONE)
    at(first, 'repair', 'voted')
    for node in cluster.nodes:
        at(node, 'compact')
    assert files_with(cluster.directory, GONE) == []
    assert files_with(cluster.directory, KEPT)


@pytest.mark.parametrize('sync', ['group', 'periodic'])
@pytest.mark.parametrize('rounds', [4, pytest.param(60, marks=pytest.mark.long)])
@pytest.mark.slow
def test_kills_during_compactions_lose_nothing(make_node, sync, rounds):
    node = make_node('--shards', '2', '--commitlog-segment-size', '1MiB', '--disk-reserve', '0MiB',
                     '--commitlog-sync', sync)
    c, rng = node.start().connect(), random.Random(2)
    c.query(KEYSPACE % ('k', 1))
    c.query('CREATE TABLE k.t (p int PRIMARY KEY, n int, v text)')
    numbers, acknowledged, compactions = itertools.count(), {}, []

    def keep_writing(c):
        with pytest.raises((OSError, EOFError)):
            for n in numbers:
                p = n % 2000  # a table that grew would make each compaction slower than the last
                c.query(f"INSERT INTO k.t (p, n, v) VALUES ({p}, {n}, '{'x' * 2000}')", timestamp=n)
                acknowledged[p] = n

    def keep_compacting():
        command = [program(), '-p', str(node.admin_port), 'compact']
        while subprocess.run(command, capture_output=True).returncode == 0:
            compactions.append(True)

    for _ in range(rounds):
        compactions.clear()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            tasks = pool.submit(keep_writing, c), pool.submit(keep_compacting)
            try:
                eventually(lambda: compactions, 120, 'a compaction')
                time.sleep(rng.random() / 5)
            finally:
                node.kill()
        for task in tasks:
            task.result()
        c = node.start().connect()
        stored = dict(map(int.from_bytes, row) for row in c.query('SELECT p, n FROM k.t').rows)
        assert [p for p, n in acknowledged.items() if stored.get(p, -1) < n] == []
    assert acknowledged and 'damage' not in node.log_text()


@pytest.mark.parametrize('where', [
    'p = ?', pytest.param("p = ? AND c > 'c'", marks=pytest.mark.slow)])
@pytest.mark.slow
def test_expired_tombstones_go_by_themselves(make_node, where):
    """Of 5 MB, all go but those that expire after the first 4 MiB have started the purge."""
    rng = random.Random(3)
    keys = [(rng.randbytes(125).hex(),) for _ in range(18000)]
    for grace_s in 3, 15, 100:  # they must reach the file before they expire
        node = make_node('--shards', '1')
        c = node.start().connect()
        c.query(KEYSPACE % ('k', 1))
        c.query('CREATE TABLE k.t (p text, c text, PRIMARY KEY (p, c)) '
                f'WITH gc_grace_seconds = {grace_s} AND {PLAIN}')
        began = int(time.time())
        write(c, f'DELETE FROM k.t WHERE {where}', keys, 100)
        nodetool(node, 'flush')
        if time.time() < began + grace_s:
            break

    def used():
        return int(re.search(r'used \(live\): (\d+)', nodetool(node, 'tablestats', 'k.t'))[1])

    eventually(lambda: used() < 2 << 20, grace_s + 120, 'the purge', pause_s=0.2)


@pytest.mark.slow
def test_a_long_compaction_shows_its_progress():
    """The node is a mock, whose compaction ends when nodetool has asked how far it is."""
    asked = threading.Event()

    class Admin(http.server.BaseHTTPRequestHandler):
        def answer(self, value):
            body = json.dumps(value).encode()
            self.send_response(200)
            self.send_header('Content-Length', str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_GET(self):
            self.answer({'active': [
                {'shard': 0, 'kind': 'Purge', 'table': 'k.t', 'completed': 64, 'total': 256},
                {'shard': 1, 'kind': 'Compaction', 'table': '', 'completed': 1, 'total': 2},
                {'shard': 2, 'kind': 'Purge', 'table': 'k.u', 'completed': 0, 'total': 0},
                {'shard': 3, 'kind': 'Compaction', 'table': '', 'completed': 5, 'total': 6}]})
            asked.set()

        def do_POST(self):
            self.rfile.read(int(self.headers['Content-Length']))
            asked.wait(60)
            self.answer({'bytes_before': 2 << 20, 'bytes_after': 1 << 20})

    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), Admin) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            done = subprocess.run([program(), '-p', str(server.server_port), '-pw', '0' * 64,
                                   'compact'], capture_output=True, text=True, timeout=120)
        finally:
            server.shutdown()
    assert done.stdout == 'Rewrote 2 MiB as 1 MiB: 1 MiB freed\n', done.stderr
    assert ('compact: shard 0: Purge of k.t, 25%; 2 shards: Compaction, 75%; '
            'shard 2: Purge of k.u\n') in done.stderr
