"""A flipped bit in what a node stores beside the rows of its users: hints, votes,
counters, index entries, dictionaries. No answer is wrong, and the node goes on by itself."""

import random
import re
import urllib.request

import pytest

import admin
import cqlwire
import shard_file
from clusters import eventually
from test_format import nodetool

pytestmark = pytest.mark.sanitized

SETTINGS = ('shards=1', 'disk_reserve=0MiB', 'dynamic_snitch=false', 'auto_repair.enabled=false')


def blob(k, size=400):
    """Stands in a file as it is, however its table is packed."""
    return random.Random(k).randbytes(size + k % 50)


def spoil(directory, needle):
    """Flips a bit wherever a shard's file has the needle, which may be in free pages too."""
    [path] = directory.glob('shards/*/data.mdb')
    data = path.read_bytes()
    assert needle in data
    path.write_bytes(data.replace(needle, bytes([needle[0] ^ 1]) + needle[1:]))


def data_of(cluster, node):
    return cluster.directory / node / 'data'


def create(cluster, columns, options=''):
    c = cluster.wire(cluster.nodes[0])
    c.query("CREATE KEYSPACE ks WITH replication = "
            f"{{'class': 'SimpleStrategy', 'replication_factor': {len(cluster.nodes)}}}")
    c.query(f'CREATE TABLE ks.t (k int PRIMARY KEY, {columns}) {options}')
    cluster.agree()
    return c


def metric(node, name):
    with urllib.request.urlopen(f'http://{node}:7199/metrics', timeout=30) as answer:
        return float(re.search(rf'^{name}\S* (\S+)$', answer.read().decode(), re.M)[1])


def test_damaged_hints_are_skipped(make_cluster):
    cluster = make_cluster({'dc1': 2}, *SETTINGS)
    keeper, target = cluster.nodes
    c = create(cluster, 'v blob')
    cluster.stop(target)
    cluster.sees(keeper, 'ks.t')
    small, large = 30, 60  # in a piece with others; a piece by itself
    rows = {k: blob(k, 6000 if k == large else 400) for k in range(100)}
    for k, v in rows.items():
        c.query('INSERT INTO ks.t (k, v) VALUES (?, ?)', [k.to_bytes(4), v])
    eventually(lambda: metric(keeper, 'helenus_hints_stored_total') >= len(rows))
    for k in small, large:  # only the hints are to have these values
        c.query(f'UPDATE ks.t SET v = 0x WHERE k = {k}')
    cluster.stop(keeper)
    for k in small, large:
        spoil(data_of(cluster, keeper), rows[k][300:332])
    cluster.start(keeper, target)
    eventually(lambda: metric(keeper, 'helenus_damaged_entries_dropped_total') >= 2 and
               metric(keeper, 'helenus_hints_delivered_total') +
               metric(keeper, 'helenus_damaged_entries_dropped_total') >= len(rows) + 2, 120)
    assert 'damaged entries of system.hints were dropped' in cluster.log_text(keeper)
    cluster.kill(keeper)
    found = eventually(lambda: cluster.wire(target).query('SELECT k, v FROM ks.t').rows)
    assert len(found) >= len(rows) - 12
    assert all(v == (rows | {small: b'', large: b''})[int.from_bytes(k)] for k, v in found)


def insert_once(c, v):
    """Returns whether it was applied."""
    return c.query('INSERT INTO ks.t (k, v) VALUES (1, ?) IF NOT EXISTS', [v],
                   cl='QUORUM').rows[0][0] == b'\1'


@pytest.mark.slow
@pytest.mark.parametrize('loss', ['hole', 'log', pytest.param('file', marks=pytest.mark.long)])
def test_a_replica_that_lost_votes_does_not_vote(make_cluster, loss):
    """Two of three decide. One of them loses its vote and the other is down: with the third it
    would be a majority that knows of no decision."""
    cluster = make_cluster({'dc1': 3}, *SETTINGS, 'hinted_handoff_enabled=false')
    loser, witness, third = cluster.nodes
    data = data_of(cluster, loser)
    c = create(cluster, 'v blob')
    c.query('INSERT INTO ks.t (k) VALUES (0) IF NOT EXISTS')  # makes the table of votes
    cluster.agree()
    cluster.stop(third)
    cluster.sees(loser, 'ks.t')
    assert insert_once(c, blob(1))
    if loss == 'hole':
        c.query('UPDATE ks.t SET v = 0x WHERE k = 1', cl='QUORUM')  # only the vote has the value
        cluster.stop(loser, witness)
        spoil(data, blob(1)[300:332])
    else:
        cluster.kill(loser, witness)
        max(data.glob('commitlog/commitlog-0*' if loss == 'log' else 'shards/*/data.mdb')).unlink()
    cluster.start(loser, third)
    eventually(lambda: cluster.wire(third).query('INSERT INTO ks.t (k) VALUES (2)', cl='QUORUM'))

    def has_no_vote():
        for node in third, loser:
            with pytest.raises(cqlwire.CqlError):
                insert_once(cluster.wire(node), b'other')
    has_no_vote()
    if loss == 'hole':  # nor does an operator give the votes up
        admin.Admin(loser, data).post('scrub', keyspace='ks', drop_damaged=True)
        has_no_vote()
    cluster.start(witness)
    eventually(lambda: re.search('it answers reads again|helenus_rounds were restored',
                                 cluster.log_text(loser)), 120)
    assert eventually(lambda: [insert_once(cluster.wire(third), b'other')], 60) == [False]


def test_counters_go_on_after_a_hole(make_cluster):
    """The replica must not count on from less than it had counted."""
    cluster = make_cluster({'dc1': 2}, *SETTINGS)
    damaged = cluster.nodes[0]
    create(cluster, 'n counter', "WITH compression = {'enabled': false}")
    first = 0x1122334455667788

    def add(n):
        return cluster.wire(damaged).query(f'UPDATE ks.t SET n = n + {n} WHERE k = 1', cl='ALL')

    def total():
        return cluster.wire(damaged).query('SELECT n FROM ks.t WHERE k = 1', cl='ALL').rows[0][0]
    add(first)
    cluster.stop(damaged)
    spoil(data_of(cluster, damaged), first.to_bytes(8))
    cluster.start(damaged)
    assert eventually(total, 120) == first.to_bytes(8)
    add(5)
    assert total() == (first + 5).to_bytes(8)


@pytest.mark.parametrize('finder', ['search', 'scrub'])
def test_a_damaged_index_is_built_anew(make_node, finder):
    node = make_node('--shards', '1', '--disk-reserve', '0MiB').start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    c.query("CREATE TABLE ks.t (k int PRIMARY KEY, v text) WITH compression = {'enabled': false}")
    c.query("CREATE INDEX ON ks.t (v) USING 'sai' WITH OPTIONS = {'case_sensitive': false}")
    for k in range(20):  # only the index has the word in lower case
        c.query(f"INSERT INTO ks.t (k, v) VALUES ({k}, '{'NEEDLE' if k % 2 else 'HAY'}')")
    c.query("INSERT INTO ks.t (k, v) VALUES (20, 'STRAW')")  # this is the key of their block
    assert node.terminate() == 0
    spoil(node.directory, b'needle')
    c = node.start().connect()
    of_node = admin.Admin(node.host, node.directory, node.admin_port)

    def search():
        """Returns how many damaged values it met."""
        before = of_node.get('info')['corrupt_values']
        if len(c.query("SELECT k FROM ks.t WHERE v = 'Needle'").rows) != 10:
            pytest.fail('a wrong answer')
        return of_node.get('info')['corrupt_values'] - before
    [path] = node.directory.glob('shards/*/data.mdb')
    if finder == 'scrub':
        nodetool(node, 'garbagecollect')  # the first walk after a start ends with a scrub
        eventually(lambda: b'needle' in path.read_bytes(), what='the new index')
    search()
    eventually(lambda: search() == 0 and b'needle' in path.read_bytes(), what='the new index')


def test_a_dictionary_has_a_second_copy(make_node):
    node = make_node('--shards', '1', '--disk-reserve', '0MiB').start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c int, v blob, PRIMARY KEY (k, c))')
    r = random.Random(1)
    words = [bytes(r.choices(b'abcdefghijklmnopqrstuvwxyz', k=8)) for _ in range(1000)]
    rows = [b' '.join(r.choices(words, k=100)) for _ in range(1200)]
    insert = c.prepare('INSERT INTO ks.t (k, c, v) VALUES (1, ?, ?)')
    for at in range(0, len(rows), 40):
        c.batch([(insert, [i.to_bytes(4), rows[i]]) for i in range(at, at + 40)], kind=1)
    for command in 'flush', 'upgradesstables':
        nodetool(node, command, 'ks')
    assert node.terminate() == 0
    [path] = node.directory.glob('shards/*/data.mdb')
    with shard_file.ShardFile(path.parent) as f:
        [record] = [x for x in f.records().values() if x.dictionary]
        dictionary = next(iter(f.table(record).dictionaries.values()))
    data = path.read_bytes()
    places = [m.start() for m in re.finditer(re.escape(dictionary), data)]
    assert len(places) >= 2
    for at in places[:2]:
        path.write_bytes(data[:at] + bytes([data[at] ^ 1]) + data[at + 1:])
        assert [v for v, in node.start().connect().query('SELECT v FROM ks.t').rows] == rows
        node.kill()
