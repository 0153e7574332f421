"""A replica that loses a part of its files hides the rows that the part may have deleted, until
undamaged replicas have refilled them or the operator decides."""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

import cqlwire
from clusters import eventually, terminate
from test_cluster_identity import health
from test_erasure import wait_until_purgeable
from test_lost_files import UNCOMPRESSED, flip, segments
from test_nodetool import nodetool
from test_runs import KEYS, Table

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]
SETTINGS = ('shards=1', 'sorted_runs_from_size=0MiB', 'auto_repair.enabled=false',
            'hinted_handoff_enabled=false', 'disk_reserve=0MiB', 'commitlog_segment_size=1MiB',
            UNCOMPRESSED)
RESTORED, STUCK = 'were restored from other replicas', 'another replica is damaged in the same'


def filled(make_cluster, nodes, options='', factor=None, settings=()):
    cluster = make_cluster({'dc1': nodes}, *SETTINGS, *settings)
    wire = cluster.wire(cluster.nodes[0])
    table = Table(wire, factor or nodes, options)
    cluster.agree()
    table.put(wire, range(KEYS // 2), 'ALL')
    flush(cluster.nodes)
    return cluster, table


def flush(nodes):
    for node in nodes:
        nodetool(node, 'flush')


def runs_of(cluster, node):
    return list(cluster.directory.glob(f'{node}/data/shards/*/runs/*.mdb'))


def await_line(cluster, node, text):
    eventually(lambda: text in cluster.log_text(node), 120, text)


def lose_newest_run(cluster, node, write):
    """Leaves the node stopped, without the run that has these writes."""
    kept = runs_of(cluster, node)
    write()
    flush([node])
    cluster.stop(node)
    [newest] = set(runs_of(cluster, node)) - set(kept)
    newest.unlink()


def await_advice(cluster, node):
    eventually(lambda: 'scrub -s' in health(cluster, node).get('rows_lost', {}).get('action', ''))


def check_each_replica(cluster, table):
    for node in cluster.nodes:
        eventually(lambda: table.check(cluster.wire(node)) is None)


def test_two_damaged_replicas_wait_for_the_operator(make_cluster):
    """Only they have a write at QUORUM, below the runs that they lose."""
    cluster, table = filled(make_cluster, 3)
    a, b, c = cluster.nodes
    cluster.stop(c)
    table.put(cluster.wire(a), [KEYS], 'QUORUM')
    flush([a, b])
    cluster.start(c)
    cluster.sees(a, 'ks.t')
    kept = {node: runs_of(cluster, node) for node in (a, b)}
    table.put(cluster.wire(a), [KEYS + 1], 'ALL')
    flush(cluster.nodes)
    cluster.stop(a, b)
    for node in a, b:
        [newest] = set(runs_of(cluster, node)) - set(kept[node])
        newest.unlink()
    cluster.start(a, b)
    for node in a, b:
        await_line(cluster, node, STUCK)
        assert RESTORED not in cluster.log_text(node)
    assert 'another replica is damaged too' in nodetool(c, 'repair', 'ks', status=2)
    with pytest.raises(cqlwire.CqlError):
        cluster.wire(c).query(f'SELECT k FROM ks.t WHERE k = {KEYS}', cl='QUORUM')

    nodetool(a, 'scrub', '-s', 'ks')
    eventually(lambda: nodetool(c, 'repair', 'ks'))
    await_line(cluster, b, RESTORED)
    check_each_replica(cluster, table)


def test_the_other_copy_of_a_hidden_write_is_replaced(make_cluster):
    """The replacement waits for the hidden rows, and their refill for the replacement."""
    cluster, table = filled(make_cluster, 3)
    a, b, c = cluster.nodes
    cluster.stop(c)
    table.put(cluster.wire(a), [KEYS], 'QUORUM')
    flush([a])
    cluster.start(c)
    cluster.sees(a, 'ks.t')
    lose_newest_run(cluster, a, lambda: table.put(cluster.wire(a), [KEYS + 1], 'ALL'))
    cluster.kill(b)
    cluster.start(a)
    data = cluster.directory / b / 'data'
    shutil.rmtree(data)
    data.mkdir()
    shutil.copy(cluster.directory / a / 'data/internode.key', data)
    with open(cluster.directory / b / 'helenus.yaml', 'a') as f:
        f.write(f'replace_address_first_boot: {b}\n')
    process = cluster.launch(b)
    try:
        await_line(cluster, b, 'whose only other copies may be on absent')
        await_advice(cluster, a)
        nodetool(a, 'scrub', '-s', 'ks')
        cluster.moved([a, c])
        eventually(lambda: table.check(cluster.wire(b)) is None, 60)
    finally:
        terminate(process)


def test_new_replicas_do_not_refill_the_only_one(make_cluster):
    cluster = make_cluster({'dc1': 2}, *SETTINGS)
    a, b = cluster.nodes
    table = Table(cluster.wire(a))
    cluster.agree()
    table.put(cluster.wire(a), range(KEYS))
    flush([a])
    lose_newest_run(cluster, a, lambda: table.change(cluster.wire(a)))
    cluster.start(a)
    await_advice(cluster, a)
    eventually(lambda: cluster.wire(b).query(
        "ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}"))
    await_line(cluster, b, 'whose only other copies may be on absent')
    cluster.stop(a)
    cluster.start(a)
    await_advice(cluster, a)
    assert RESTORED not in cluster.log_text(a)
    nodetool(a, 'scrub', '-s', 'ks')
    cluster.moved()


def test_holes_on_all_replicas_wait_for_the_operator(make_cluster):
    cluster, table = filled(make_cluster, 2)
    cluster.stop()
    for node in cluster.nodes:
        level = cluster.directory / node / 'data/shards/000/data.mdb'
        flip(level, level.read_bytes().index(table.rows[7][100:120]))
    a, b = cluster.nodes
    cluster.start(a)
    nodetool(a, 'scrub', 'ks', status=2)
    cluster.stop(a)
    cluster.start(b)
    nodetool(b, 'scrub', 'ks', status=2)
    cluster.start(a)
    for node in a, b:
        await_advice(cluster, node)
        assert RESTORED not in cluster.log_text(node)
    nodetool(a, 'scrub', '-s', 'ks')
    eventually(lambda: nodetool(b, 'repair', 'ks'))
    await_line(cluster, b, RESTORED)


def test_older_files_keep_their_rows_until_a_refill(make_cluster, tmp_path):
    cluster, table = filled(make_cluster, 2)
    levels = {n: cluster.directory / n / 'data/shards/000/data.mdb' for n in cluster.nodes}
    cluster.stop()
    for node, level in levels.items():
        shutil.copy(level, tmp_path / node)
    for _ in range(2):
        cluster.start()
        eventually(lambda: cluster.wire(cluster.nodes[0]).query(
            f'DELETE FROM ks.t WHERE k = {KEYS}', cl='ALL'))
        cluster.stop()
    for node, level in levels.items():
        for path in segments(cluster.directory / node / 'data')[:-1]:
            path.unlink()
        shutil.copy(tmp_path / node, level)
    processes = [cluster.launch(node) for node in cluster.nodes]
    try:
        for node in cluster.nodes:
            await_line(cluster, node, STUCK)
        for node in cluster.nodes:
            nodetool(node, 'scrub', '-s', 'ks')
        eventually(lambda: nodetool(cluster.nodes[0], 'repair', 'ks'))
        check_each_replica(cluster, table)
    finally:
        for process in processes:
            terminate(process)


def test_replicas_with_damage_at_different_tokens_refill_each_other(make_cluster):
    cluster, table = filled(make_cluster, 2)
    wire = cluster.wire(cluster.nodes[0])
    keys = table.put(wire, range(40), 'ALL')
    tokens = {int.from_bytes(k): int.from_bytes(token, signed=True)
              for k, token in wire.query('SELECT k, token(k) FROM ks.t').rows}
    keys.sort(key=tokens.get)
    flush(cluster.nodes)
    cluster.stop()
    for node, k in zip(cluster.nodes, (keys[5], keys[-5])):
        [run] = runs_of(cluster, node)
        flip(run, run.read_bytes().index(table.rows[k][100:120]))
    cluster.start()
    for node in cluster.nodes:
        eventually(lambda: nodetool(node, 'garbagecollect', 'ks') is not None)
    for node in cluster.nodes:
        await_line(cluster, node, RESTORED)
    check_each_replica(cluster, table)


IMMEDIATE = "WITH gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'immediate'}"


@pytest.mark.parametrize('is_altered_later', [False, True])
def test_a_damaged_log_brings_no_deleted_row_back(make_cluster, is_altered_later):
    """The write after the damage has no other copy. A scrub cannot overtake the refill."""
    cluster, table = filled(make_cluster, 3, '' if is_altered_later else IMMEDIATE)
    a, b, c = cluster.nodes
    wire = cluster.wire(a)
    table.put(wire, [KEYS], 'ALL', mark=b'<before>')
    wire.query('DELETE FROM ks.t WHERE k = 7', cl='ALL')
    del table.rows[7]
    table.put(wire, [KEYS + 1], 'ALL', mark=b'<after>')
    table.put(wire, [KEYS + 2], 'ALL')
    cluster.kill(c)
    if is_altered_later:
        eventually(lambda: wire.query(f'ALTER TABLE ks.t {IMMEDIATE}'))
        cluster.agree([a, b])
    wait_until_purgeable()
    for node in a, b:
        nodetool(node, 'garbagecollect')
    cluster.stop(a, b)
    [path] = [p for p in segments(cluster.directory / c / 'data') if b'<after>' in p.read_bytes()]
    content = path.read_bytes()
    begin, end = content.index(b'<before>'), content.index(b'<after>')
    path.write_bytes(content[:begin] + b'?' * (end - begin) + content[end:])

    cluster.start(c)
    eventually(lambda: table.put(cluster.wire(c), [KEYS + 3]))
    if not is_altered_later:
        flush([c])
    cluster.start(a)
    eventually(lambda: len(nodetool(c, 'status').split('\nUN ')) == 3)
    await_line(cluster, c, 'are damaged, and reads of them fail')
    assert 'dropped' not in nodetool(c, 'scrub', '-s', 'ks', status=2)
    cluster.start(b)
    await_line(cluster, c, RESTORED)
    check_each_replica(cluster, table)


DELETIONS = ('UPDATE ks.t SET n = null WHERE k = 1', 'UPDATE ks.t SET m = {2: 2} WHERE k = 2',
             'DELETE m[1] FROM ks.t WHERE k = 3', 'DELETE FROM ks.t WHERE k = 4')


@pytest.mark.parametrize('way', ['write', 'hint', 'read', 'repair'])
def test_no_kind_of_deletion_is_undone(make_cluster, way):
    """The deletions reach the damaged replica in that way."""
    cluster, _ = filled(make_cluster, 2)
    a, b = cluster.nodes
    wire = cluster.wire(a)
    wire.query('ALTER TABLE ks.t ADD m map<int, int>')
    cluster.agree()
    wire.query('UPDATE ks.t SET m = {1: 1} WHERE k IN (2, 3)', cl='ALL')
    flush(cluster.nodes)
    select = 'SELECT k, n, m FROM ks.t WHERE k IN (1, 2, 3, 4)'

    def delete():
        if way == 'hint':
            nodetool(a, 'enablehandoff')
        if way != 'write':
            cluster.stop(b)
        for statement in DELETIONS:
            wire.query(statement, cl='ALL' if way == 'write' else 'ONE')
        if way != 'write':
            cluster.start(b)
            if way == 'repair':
                eventually(lambda: nodetool(a, 'repair', 'ks'))
            elif way == 'read':
                eventually(lambda: wire.query(select, cl='ALL'))
            eventually(lambda: cluster.wire(b).query(select).rows == wire.query(select).rows)
        wire.query(f'ALTER TABLE ks.t {IMMEDIATE}')
        cluster.agree()
    lose_newest_run(cluster, b, delete)
    wanted = eventually(lambda: wire.query(select).rows)
    wait_until_purgeable()
    nodetool(a, 'garbagecollect')
    cluster.start(b)
    await_line(cluster, b, RESTORED)
    assert len(wanted) == 3 and wire.query(select, cl='ALL').rows == wanted


@pytest.mark.parametrize('change', ['decommission', 'join', 'move', 'lowering'])
def test_a_change_of_replicas_spreads_no_hidden_row(make_cluster, change):
    """The refill needs a node that is down, and races with the change when that is back."""
    cluster, table = filled(make_cluster, 3, IMMEDIATE, 2, ['num_tokens=1'])
    a, b, c = cluster.nodes
    table.put(cluster.wire(a), range(KEYS // 2, 2 * KEYS), 'ALL')
    flush(cluster.nodes)
    lose_newest_run(cluster, c, lambda: table.change(cluster.wire(a), 'ALL'))
    wait_until_purgeable()
    for node in a, b:
        nodetool(node, 'garbagecollect')
    cluster.stop(b)
    cluster.start(c)
    await_line(cluster, c, 'are damaged, and reads of them fail')
    told = len(cluster.log_text(a))
    with ThreadPoolExecutor() as pool:
        if change == 'decommission':
            done = pool.submit(cluster.decommission, c)
        elif change == 'join':
            done = pool.submit(cluster.add, 'dc1:1')
        elif change == 'move':
            done = pool.submit(nodetool, c, 'move', '12345')
        else:
            done = pool.submit(eventually, lambda: cluster.wire(a).query(
                "ALTER KEYSPACE ks WITH replication = "
                "{'class': 'SimpleStrategy', 'replication_factor': 1}"))
        try:
            eventually(lambda: done.done() or 'pending ranges' in cluster.log_text(a)[told:])
        finally:
            cluster.start(b)
        done.result()
    cluster.moved()
    eventually(lambda: nodetool(a, 'repair', 'ks'))
    check_each_replica(cluster, table)


def test_a_counter_leader_with_hidden_rows_loses_no_update(make_cluster):
    """Its hidden cells have older clocks than those that the others have of it."""
    cluster, table = filled(make_cluster, 3)
    a, b, c = cluster.nodes
    cluster.wire(a).query('CREATE TABLE ks.c (k blob PRIMARY KEY, n counter)')
    cluster.agree()
    keys = list(table.rows.values())  # large enough for the table to get runs

    def add(cl, count=5):
        wire = cluster.wire(c)
        for k in keys[:count]:
            wire.query(f'UPDATE ks.c SET n = n + 1 WHERE k = 0x{k.hex()}', cl=cl)
    add('ALL', len(keys))
    flush(cluster.nodes)
    lose_newest_run(cluster, c, lambda: [add('ALL') for _ in range(3)])
    cluster.stop(b)
    cluster.start(c)
    await_line(cluster, c, 'are damaged, and reads of them fail')
    eventually(lambda: len(nodetool(c, 'status').split('\nUN ')) == 3)
    add('QUORUM')
    cluster.start(b)
    await_line(cluster, c, RESTORED)
    cluster.sees(c, 'ks.t')
    add('ALL')
    rows = cluster.wire(a).query('SELECT n FROM ks.c', cl='ALL').rows
    assert sorted(int.from_bytes(n) for n, in rows) == [1] * (len(keys) - 5) + [6] * 5
