"""Seeded damage to every kind of file and page of one node. Each answer is right or an error, the
node neither hangs nor keeps crashing, and with other replicas it becomes whole again by itself.

HELENUS_DAMAGES sets the number of damages of each random test, and HELENUS_SEED the seed."""

import collections
import contextlib
import os
import random
import shutil
import struct
import subprocess

import pytest

import cqlwire
import helenus
import shard_file
from clusters import eventually

SEED = int(os.environ.get('HELENUS_SEED', 1))
WAYS = ['bit'] * 4 + ['older page'] * 3 + ['sector'] * 2 + ['older file', 'truncation', 'removal']
# Rows and bytes of a value: blocks under several leaves, and enough for sorted runs; large rows; a
# block within its leaf.
TABLES = {'blocks': (1900, 1500), 'large': (8, 20000), 'small': (6, 20)}
SETTINGS = ('shards=2', 'disk_reserve=0MiB', 'commitlog_segment_size=1MiB', 'dynamic_snitch=false',
            'commitlog_total_space=32MiB', 'sorted_runs_from_size=0MiB')
STARTS_MAX = 3


class Rows:
    """What was written, and the writing. Deletions are purged at once, so a row that comes back
    stays."""

    def __init__(self, rng):
        self.rng, self.tables = rng, {name: {} for name in TABLES}

    def create(self, wire, factor):
        wire.query("CREATE KEYSPACE ks WITH replication = "
                   f"{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}")
        for name in [*TABLES, 'last']:
            wire.query(f'CREATE TABLE ks.{name} (k int PRIMARY KEY, v blob) WITH '
                       "gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'immediate'}")

    def change(self, wire, share):
        for name, (count, size) in TABLES.items():
            keys = self.rng.sample(range(count), max(2, int(count * share)))
            values = {k: self.rng.randbytes(size) if self.rng.random() < 0.8 else None
                      for k in keys}
            self.tables[name].update(values)
            self.write(wire, name, keys)

    def write(self, wire, name, keys):
        insert = wire.prepare(f'INSERT INTO ks.{name} (k, v) VALUES (?, ?)')
        delete = wire.prepare(f'DELETE FROM ks.{name} WHERE k = ?')
        step, values = 2 if name == 'large' else 20, self.tables[name]
        for at in range(0, len(keys), step):
            batch = [(insert, [k.to_bytes(4), values[k]]) if values[k] else
                     (delete, [k.to_bytes(4)]) for k in keys[at:at + step]]
            eventually(lambda batch=batch: wire.batch(batch, kind=1, cl='ALL'))

    def count_errors(self, wire, cl):
        """Asks for each table as a whole, and for each key. A wrong answer fails the test."""
        errors = 0
        for name, (count, _) in TABLES.items():
            select = wire.prepare(f'SELECT k, v FROM ks.{name} WHERE k IN ?')
            groups = [range(at, min(at + 10, count)) for at in range(0, count, 10)]
            for keys in [None, *groups]:
                try:
                    rows = (wire.execute(select, [packed(keys)], cl=cl) if keys else
                            wire.query(f'SELECT k, v FROM ks.{name}', cl=cl)).rows
                except cqlwire.CqlError:
                    errors += 1
                    continue
                got = {int.from_bytes(k): v for k, v in rows}
                wrong = [k for k in keys or range(count) if got.get(k) != self.tables[name].get(k)]
                if wrong or len(rows) != len(got):
                    pytest.fail(f'wrong answers at {cl} for the keys {wrong[:10]} of {name}')
        return errors


def packed(keys):
    return struct.pack('>i', len(keys)) + b''.join(struct.pack('>ii', 4, k) for k in keys)


def copy_unless_gone(source, target):
    """A running node removes the runs that it has merged."""
    with contextlib.suppress(FileNotFoundError):
        shutil.copy2(source, target)


def copy(source, target):
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(source, target, ignore=shutil.ignore_patterns('*.sock'),
                    copy_function=copy_unless_gone)


def places_in(directory):
    """{kind: [(file, offset, length)]}, so that damage is drawn by kind and not by size. The key of
    the nodes is left out: only an operator can bring it back."""
    found = collections.defaultdict(list)
    for path in sorted(p for p in directory.rglob('*') if p.is_file()):
        top, data = path.relative_to(directory).parts[0], path.read_bytes()
        if '.damaged' in str(path) or path.name == 'internode.key' or not data:
            continue
        if path.name == 'data.mdb':
            for kind, parts in shard_file.pages(data).items():
                found[f'{top}: {kind}' if top == 'shards' else top] += [(path, *p) for p in parts]
        elif path.parent.name == 'runs':
            found['runs'].append((path, 0, len(data)))
        elif path.name.startswith('commitlog-0'):
            found['commit log'].append((path, 0, len(data.rstrip(b'\0'))))
        else:
            kind = path.name if top == 'shards' and 'sum' in path.name else f'small files of {top}'
            found[kind if path.parent != directory else 'small files'].append((path, 0, len(data)))
    return found


def damage(rng, directory, older, crashed):
    """Returns what it has done, and to which kind of place."""
    places = places_in(directory)
    newest = max(directory.glob('commitlog/commitlog-0*'))
    while True:
        kind, way = rng.choice(sorted(places)), rng.choice(WAYS)
        path, begin, length = rng.choice(places[kind])
        was = older / path.relative_to(directory)
        data, old = bytearray(path.read_bytes()), was.read_bytes() if was.exists() else b''
        at = begin + rng.randrange(length)
        page, sector = at // 4096 * 4096, at // 512 * 512
        # After a crash, a log that ends early cannot be told from one that was never longer.
        if crashed and path == newest and (way not in ('bit', 'sector') or at > length - 2048):
            continue
        if way == 'bit':
            data[at] ^= 1 << rng.randrange(8)
        elif way == 'sector':
            data[sector:sector + 512] = bytes(len(data[sector:sector + 512]))
        elif way == 'older page':
            n = len(data[page:page + 4096])
            data[page:page + n] = old[page:page + n].ljust(n, b'\0')
        elif way == 'older file':
            data = old or data
        elif way == 'truncation':
            del data[at:]
        if way == 'removal':
            path.unlink()
        elif data == path.read_bytes():
            continue
        else:
            path.write_bytes(data)
        return kind, f'{way} at {at} of {path.relative_to(directory)} ({kind}, crashed: {crashed})'


class Victim:
    """The node that is damaged, started again whenever it stops, as a service manager would."""

    def __init__(self, directory, host, admin_port):
        self.directory, self.starts = directory, 0
        self.tool = [helenus.binary().with_name('nodetool'), '-h', host, '-p', str(admin_port)]
        self.older, self.good = (directory.with_name(name) for name in ('older', 'good'))

    def nodetool(self, *words):
        return subprocess.run([*self.tool, *words], capture_output=True, timeout=120).returncode

    def revive(self):
        """Returns False if it refuses to start."""
        while not self.alive():
            self.starts += 1
            if self.starts > STARTS_MAX:
                pytest.fail(f'the node keeps stopping:\n{self.log()[-3000:]}')
            logged = len(self.log())
            with contextlib.suppress(RuntimeError):
                self.start()
                continue
            said = self.log()[logged:]
            if 'helenusd: ' in said and 'the node is stopping' not in said:
                return False
        return True

    def run(self, action):
        """Returns action(wire), which is repeated if the node stops meanwhile; None if it then
        refuses to start."""
        while self.revive():
            try:
                with contextlib.closing(self.connect()) as wire:
                    return action(wire)
            except (ConnectionError, EOFError):
                eventually(lambda: not self.alive(), 30, 'the end of a node that closed')
        return None

    def suffer(self, rng, rows):
        """Writes, stops, and is damaged."""
        self.starts = 0
        copy(self.directory, self.older)
        with contextlib.closing(self.connect()) as wire:
            for _ in range(rng.randrange(1, 4)):
                rows.change(wire, 0.03)
                assert self.nodetool('flush') == 0
            if rng.random() < 0.5:
                rows.change(wire, 0.03)
            wire.query(f'INSERT INTO ks.last (k, v) VALUES (0, 0x{"ab" * 3000})', cl='ALL')
            wire.query('INSERT INTO ks.last (k) VALUES (0)', cl='ALL')
        crashes = rng.random() < 0.5
        self.end(crashes)
        copy(self.directory, self.good)
        return damage(rng, self.directory, self.older, crashes)

    def use_all_pages(self, wire):
        """So that damage which reads do not meet is found now."""
        self.nodetool('garbagecollect')
        self.nodetool('flush')
        wire.query('SELECT key FROM system.local')
        if list(self.directory.glob('*/**/faulted')):
            self.see_off()
            raise ConnectionError

    def restore(self):
        self.end(True)
        copy(self.good, self.directory)
        self.start()


class LoneNode(Victim):
    def __init__(self, node):
        super().__init__(node.directory, node.host, node.admin_port)
        self.start, self.alive, self.log = node.start, node.alive, node.log_text
        self.connect, self.see_off = node.connect, node.kill
        self.end = lambda crashes: node.kill() if crashes else node.terminate()


class Member(Victim):
    def __init__(self, cluster, node):
        super().__init__(cluster.directory / node / 'data', node, 7199)
        self.start, self.alive = lambda: cluster.start(node), lambda: cluster.alive(node)
        self.log, self.connect = lambda: cluster.log_text(node), lambda: cluster.wire(node)
        self.end = lambda crashes: (cluster.kill if crashes else cluster.stop)(node)

    def see_off(self):
        eventually(lambda: not self.alive(), 30, 'the end of a node with a damaged file')


def lone_node(make_node, rng):
    options = [word for s in SETTINGS for word in ('--' + s.replace('_', '-')).split('=')]
    node, rows = LoneNode(make_node(*options).start()), Rows(rng)
    rows.create(node.connect(), 1)
    rows.change(node.connect(), 1)
    return node, rows


def damage_alone(make_node, seed, count):
    rng, outcomes = random.Random(seed), collections.Counter()
    node, rows = lone_node(make_node, rng)
    for _ in range(count):
        print(node.suffer(rng, rows)[1])
        node.run(lambda wire: rows.count_errors(wire, 'ONE'))
        node.run(node.use_all_pages)
        errors = node.run(lambda wire: rows.count_errors(wire, 'ONE'))
        outcomes['refused' if errors is None else 'errors' if errors else 'whole'] += 1
        node.restore()
    print(f'{count} damages of a lone node: {outcomes}')
    assert outcomes['errors'] and outcomes['whole']


def damage_one_of_three(make_cluster, seed, count):
    cluster = make_cluster({'dc1': 3}, *SETTINGS)
    rng = random.Random(seed)
    node, rows = Member(cluster, cluster.nodes[2]), Rows(rng)
    rows.create(node.connect(), 3)
    cluster.agree()
    rows.change(node.connect(), 1)
    for _ in range(count):
        kind, what = node.suffer(rng, rows)
        print(what)
        node.run(lambda wire: rows.count_errors(wire, 'ONE') + rows.count_errors(wire, 'QUORUM'))
        node.run(node.use_all_pages)
        if not node.revive():
            assert 'node' in kind or kind == 'small files', node.log()[-3000:]
            node.restore()
        # At ALL a row that has spread would be seen, and a part that the node still lacks fails.
        eventually(lambda: node.run(lambda wire: rows.count_errors(wire, 'ALL')) == 0, 120,
                   'the node being whole')
        eventually(lambda: not list(node.directory.glob('shards/*/rebuilding')), 120)
    print(f'{count} damages of one node of three')


def damages(usual):
    return int(os.environ.get('HELENUS_DAMAGES', usual))


@pytest.mark.long
def test_random_damage_of_a_lone_node(make_node):
    damage_alone(make_node, SEED, damages(30))


@pytest.mark.slow
def test_random_damage_of_one_node_of_three(make_cluster):
    damage_one_of_three(make_cluster, SEED, damages(10))


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_much_random_damage(make_node, make_cluster):
    damage_alone(make_node, SEED + 1, damages(500))
    damage_one_of_three(make_cluster, SEED + 1, damages(100))


@pytest.mark.parametrize('has_checksums', [True, False])
@pytest.mark.parametrize('kind', ['table leaf', 'table branch'])
@pytest.mark.sanitized
def test_verify_finds_a_damaged_tree(make_node, kind, has_checksums):
    """Also in a file of an older release, whose pages have no checksums yet."""
    node, rows = lone_node(make_node, random.Random(1))
    node.end(False)
    path = node.directory / 'shards' / '000' / 'data.mdb'
    data = bytearray(path.read_bytes())
    page = max(shard_file.pages(data)[kind][::2], key=lambda part: part[1])[0]
    if kind == 'table leaf':
        data[page + 12] -= 2  # its last entry is no longer counted
    else:
        data[page + struct.unpack_from('<H', data, page + 18)[0] + 8] ^= 0x10  # a key
    path.write_bytes(data)
    if not has_checksums:
        path.with_name('data.sum').unlink()
    node.start()
    verified = subprocess.run([*node.tool, 'verify', '-f'], capture_output=True, text=True)
    assert verified.returncode
    names_page = 'shard 0: a page of its data file is damaged' in verified.stderr
    if kind == 'table branch' and not has_checksums:  # no single page is to blame
        assert names_page
        eventually(lambda: 'export the readable data now' in node.log())
        assert node.nodetool('health') != 0
        # The second one finds a walk that has failed, and is tried again and again.
        assert node.nodetool('garbagecollect') and node.nodetool('garbagecollect')
        node.end(True)
        node.start()
        assert path.with_name('data.mdb.damaged-1').exists()
        return
    assert names_page or 'entries cannot be read' in verified.stdout  # a job may have met it first
    eventually(lambda: 'between the tokens' in node.log())
    assert rows.count_errors(node.connect(), 'ONE') > 0
    assert node.nodetool('health') != 0
    assert node.nodetool('garbagecollect') == 0
    node.end(True)
    node.start()
    assert rows.count_errors(node.connect(), 'ONE') > 0
    assert not path.with_name('data.mdb.damaged-1').exists()
