"""How soon expired data goes, and the tombstone_gc mode ttl: tools/manual/time-series.md."""

import re
import subprocess
import time

import pytest

import admin
import cqlwire
from clusters import eventually
from sstables import write
from sstables.importing import numbers
from test_nodetool import program
from test_snapshots import nodetool
from test_sstables_old import expiring_key
from test_tombstones import KEYSPACE

TABLE = 'CREATE TABLE k.t (k int, c int, v blob, PRIMARY KEY (k, c))'
INSERT = 'INSERT INTO k.t (k, c, v) VALUES (1, %d, 0x01)'


def options(mode, ttl, grace=864000):
    return (f"WITH default_time_to_live = {ttl} AND gc_grace_seconds = {grace} AND "
            f"tombstone_gc = {{'mode': '{mode}', 'propagation_delay_in_seconds': 0}}")


def create(c, with_options, factor=1):
    c.query(KEYSPACE % factor)
    c.query(f'{TABLE} {with_options}')
    return c


def rows(c, cl='ONE'):
    return [int.from_bytes(row[0]) for row in c.query('SELECT c FROM k.t', cl=cl).rows]


def refused(c, text, pattern='max_ttl_in_seconds'):
    with pytest.raises(cqlwire.CqlError, match=pattern):
        c.query(text)


def wait_s(seconds):
    end = int(time.time()) + seconds
    eventually(lambda: time.time() > end)


def purged(said):
    return sum(map(int, re.findall(r'k\.t: purged (\d+)', said)))


@pytest.mark.sanitized
def test_the_limit_refuses_longer_writes_until_it_is_raised(make_node):
    node = make_node().start()
    c = create(node.connect(), options('ttl', 1000))
    c.query(INSERT % 1)
    c.query('DELETE FROM k.t WHERE k = 2')
    for using in 'USING TTL 0', 'USING TTL 1001':
        refused(c, f'{INSERT % 2} {using}')
        refused(c, f'{INSERT % 2} IF NOT EXISTS {using}')
        refused(c, f'UPDATE k.t {using} SET v = 0x02 WHERE k = 1 AND c = 2')
        refused(c, f'BEGIN BATCH {INSERT % 3}; {INSERT % 2} {using}; APPLY BATCH')
    assert rows(c) == [1]
    c.query('ALTER TABLE k.t WITH default_time_to_live = 5000')
    c.query(INSERT % 2)
    assert numbers(c, 'SELECT TTL(v) FROM k.t WHERE k = 1 AND c = 2')[0] > 4900
    c.query("ALTER TABLE k.t WITH default_time_to_live = 0 AND "
            "tombstone_gc = {'mode': 'ttl', 'max_ttl_in_seconds': 50}")
    node.kill()
    c = node.start().connect()
    assert b"'max_ttl_in_seconds': '50', 'mode': 'ttl'" in bytes(c.query('DESC k.t').rows[0][-1])
    refused(c, INSERT % 3, 'without a TTL')
    refused(c, f'{INSERT % 3} USING TTL 51', 'at most 50 seconds')
    eventually(lambda: 'data with a longer TTL may still be live' in nodetool(node, 'health'))
    c.query("ALTER TABLE k.t WITH tombstone_gc = {'mode': 'repair'}")
    c.query(INSERT % 3)
    assert rows(c) == [1, 2, 3] and 'TTL limit' not in nodetool(node, 'health')


@pytest.mark.slow
def test_expired_rows_go_while_a_replica_is_down(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'auto_repair.enabled=false', 'hinted_handoff_enabled=false',
                           'tombstone_failure_threshold=20', 'materialized_views_enabled=true')
    a, b, down = cluster.nodes
    c = create(cluster.wire(a), options('ttl', 2, grace=100), factor=3)
    c.query('CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.t WHERE v IS NOT NULL AND k IS NOT '
            "NULL AND c IS NOT NULL PRIMARY KEY (v, k, c) WITH directory = 'on'")
    eventually(lambda: 'lookups use the new directory' in ''.join(map(cluster.log_text,
                                                                      cluster.nodes)))
    c.query(f'{INSERT % 0} IF NOT EXISTS')  # Paxos state does not hold the purge back either
    cluster.stop(down)
    cluster.sees(a, 'k.t')
    c.batch([(INSERT % i, []) for i in range(1, 100)], cl='QUORUM')
    refused(c, 'ALTER TABLE k.t WITH default_time_to_live = 3', 'All nodes must be up')
    wait_s(4)
    assert rows(c, 'QUORUM') == [] == c.query('SELECT * FROM k.by_v WHERE v = 0x01').rows
    for node in a, b:
        said = cluster.run('nodetool', node, 'garbagecollect', 'k', 't')
        assert 'kept' not in said
    cluster.start(down)
    cluster.sees(a, 'k.t')
    assert rows(c, 'ALL') == []


@pytest.mark.slow
def test_entering_the_mode_waits_for_stored_data(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'auto_repair.enabled=false')
    a, b = cluster.nodes
    c = create(cluster.wire(a), options('repair', 0, grace=2), factor=2)

    def health(node):
        return str(admin.Admin(node, cluster.directory / node).get('health'))

    def waits_for(text, node=a):
        eventually(lambda: text in health(node), what=text)

    c.query(INSERT % 1, cl='ALL')
    cluster.run('nodetool', a, 'flush')
    c.query(f"ALTER TABLE k.t {options('ttl', 1, grace=2)}")
    refused(c, f'{INSERT % 2} USING TTL 0')
    waits_for('this node has values without a TTL, such as in the row 1:1')
    waits_for('it waits for a repair', b)
    c.query('DELETE FROM k.t WHERE k = 1', cl='ALL')

    def is_in_force():
        cluster.run('nodetool', a, 'repair', 'k')
        assert 'ttl_limit_waits' not in health(a), health(a)
        return True

    eventually(is_in_force, pause_s=0.5)
    c.query('ALTER TABLE k.t WITH gc_grace_seconds = 100')
    c.query(INSERT % 3, cl='ALL')
    wait_s(3)
    assert 'kept' not in cluster.run('nodetool', a, 'garbagecollect', 'k', 't')


def import_rows(node, directory, data, status=0):
    write.write(directory, 1, write.partition(1) + data + write.END)
    return nodetool(node, 'import', 'k', 't', str(directory), status=status)


def test_an_import_obeys_the_limit(make_node, tmp_path):
    node = make_node().start()
    c = create(node.connect(), options('ttl', 1000))
    now = int(time.time())
    for name, data in (('cell', write.row(1, b'x')), ('marker', expiring_key(1, 1001, now + 500))):
        assert 'max_ttl_in_seconds' in import_rows(node, tmp_path / name, data, status=1)
    import_rows(node, tmp_path / 'good',
                expiring_key(2, 1000, now + 500) + expiring_key(3, 9000, now - 5))
    assert rows(c) == [2]


def test_an_imported_value_that_expires_waits_for_what_it_hides(make_node, tmp_path):
    """Its TTL is longer than the grace period, so it could otherwise go as soon as it expires."""
    node = make_node().start()
    c = create(node.connect(), options('repair', 0, grace=100000))
    now = int(time.time())
    import_rows(node, tmp_path / 'newer', expiring_key(1, 100000, now - 9000, at=1)
                + expiring_key(2, 100000, now - 30000, at=1))
    assert purged(nodetool(node, 'garbagecollect')) == 0
    import_rows(node, tmp_path / 'older',
                b''.join(expiring_key(i, 10 ** 7, now + 9000) for i in (1, 2, 3)))
    assert rows(c) == [3]


def test_restores_obey_the_limit(make_node, tmp_path):
    node = make_node().start()
    c = create(node.connect(), options('repair', 0))
    c.query(INSERT % 1)
    c.query(f"ALTER TABLE k.t {options('ttl', 1000)}")
    nodetool(node, 'snapshot', '-t', 's', 'k')
    nodetool(node, 'backup', str(tmp_path / 'backups'), 'k')
    c.query('TRUNCATE k.t')
    assert 'TTL limit' not in nodetool(node, 'health')
    restores = ('restoresnapshot', '-t', 's'), ('restorebackup', str(tmp_path / 'backups'), 'k.t')
    for words in restores:
        assert 'max_ttl_in_seconds' in nodetool(node, *words, status=1)
    assert rows(c) == []
    for words in restores:
        c.query('DROP TABLE k.t')
        done = subprocess.run([program(), '-p', str(node.admin_port), *words], check=True,
                              capture_output=True, text=True)
        assert 'with its earlier tombstone_gc' in done.stdout + done.stderr
        assert rows(c) == [1]
        assert b"'mode': 'repair'" in bytes(c.query('DESC k.t').rows[0][-1])


def test_health_names_the_row_that_blocks_the_limit(make_cluster):
    """Only its marker lacks a TTL, and it lies behind more rows than one step of the search reads."""
    cluster = make_cluster({'dc1': 1})
    node, = cluster.nodes
    c = create(cluster.wire(node), options('repair', 0, grace=2))
    c.query(INSERT % 2500)
    for first in range(0, 3000, 100):
        c.query('BEGIN UNLOGGED BATCH ' + ' '.join(
            f'UPDATE k.t USING TTL 600 SET v = 0x02 WHERE k = 1 AND c = {i};'
            for i in range(first, first + 100)) + ' APPLY BATCH')
    cluster.run('nodetool', node, 'flush')
    c.query(f"ALTER TABLE k.t {options('ttl', 600, grace=2)}")
    eventually(lambda: 'such as in the row 1:2500' in str(
        admin.Admin(node, cluster.directory / node).get('health')), what='the row in health')
    eventually(lambda: 'waits for the row 1:2500' in cluster.run('log', node), what='the log')
