"""What the node says about itself: queryable like any table."""

import struct
import uuid

import pytest

import admin
import cqlwire


def column(r, name):
    i = [c[2] for c in r.columns].index(name)
    return [row[i] for row in r.rows]


def test_local(server):
    c = server.connect()
    r = c.query("SELECT * FROM system.local WHERE key = 'local'")
    assert len(r.rows) == 1
    for name in ('cluster_name', 'partitioner', 'tokens', 'data_center', 'rack', 'host_id',
                 'release_version', 'schema_version',
                 'cql_version', 'native_protocol_version', 'rpc_address', 'rpc_port',
                 'broadcast_address', 'listen_address'):
        assert column(r, name)[0], name
    assert column(r, 'partitioner') == [b'org.apache.cassandra.dht.Murmur3Partitioner']
    assert column(r, 'bootstrapped') == [b'COMPLETED']
    assert int.from_bytes(column(r, 'rpc_port')[0], 'big') == server.port
    if server.controlled:
        assert column(r, 'release_version') == [b'5.0.0']
    host_id = uuid.UUID(bytes=column(r, 'host_id')[0])
    assert host_id.int
    assert c.query('SELECT host_id FROM system.local').rows[0][0] == host_id.bytes
    assert c.query('SELECT * FROM system.peers').rows == []
    assert c.query('SELECT * FROM system.peers_v2').rows == []


def test_schema_version_changes_with_the_schema(server, keyspace):
    c = server.connect()
    def version():
        return c.query('SELECT schema_version FROM system.local').rows[0][0]
    first = version()
    assert version() == first
    c.query(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY)')
    second = version()
    assert second != first
    c.query(f'INSERT INTO {keyspace}.t (k) VALUES (1)')
    assert version() == second


def test_host_id_and_schema_outlive_restarts(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TYPE ks.u (a int)')
    c.query("CREATE TABLE ks.t (p int, c text, v frozen<u>, PRIMARY KEY (p, c)) WITH CLUSTERING "
            "ORDER BY (c DESC) AND comment = 'x'")
    text = 'SELECT host_id, schema_version, tokens, cluster_name FROM system.local'
    before = c.query(text).rows, [r[3] for r in c.query('DESCRIBE KEYSPACE ks').rows]
    for restart in (node.kill, node.terminate):
        restart()
        node.start()
        c = node.connect()
        assert (c.query(text).rows, [r[3] for r in c.query('DESCRIBE KEYSPACE ks').rows]) == before


def test_schema_tables_are_tables(server, keyspace):
    c = server.connect()
    c.query(f'CREATE TABLE {keyspace}.a (k int, c int, v text, PRIMARY KEY (k, c))')
    c.query(f'CREATE TABLE {keyspace}.b (k int PRIMARY KEY)')
    q = f"FROM system_schema.columns WHERE keyspace_name = '{keyspace}'"
    want = [[b'a', b'c'], [b'a', b'k'], [b'a', b'v'], [b'b', b'k']]
    assert c.query(f'SELECT table_name, column_name {q}').rows == want
    assert c.query(f'SELECT table_name, column_name {q} LIMIT 2').rows == want[:2]
    assert c.query(
        f"SELECT table_name, column_name {q} AND table_name = 'a' AND column_name >= 'k'").rows == want[1:3]
    assert c.query(
        f'SELECT table_name, column_name {q} ORDER BY table_name DESC, column_name DESC').rows == want[::-1]
    assert c.query(f"SELECT column_name {q} AND kind = 'regular' ALLOW FILTERING").rows == [[b'v']]
    rows, state = [], None
    while True:
        r = c.query(f'SELECT table_name, column_name {q}', page_size=1, paging_state=state)
        rows, state = rows + r.rows, r.paging_state
        if state is None:
            break
    assert rows == want
    p = c.prepare('SELECT table_name FROM system_schema.tables WHERE keyspace_name = ?')
    assert c.execute(p, [keyspace.encode()]).rows == [[b'a'], [b'b']]
    everything = c.query('SELECT keyspace_name, table_name FROM system_schema.tables').rows
    assert [b'system', b'local'] in everything and [keyspace.encode(), b'a'] in everything
    rows, state = [], None
    while True:
        r = c.query('SELECT keyspace_name, table_name FROM system_schema.tables', page_size=3,
                    paging_state=state)
        rows, state = rows + r.rows, r.paging_state
        if state is None:
            break
    assert sorted(rows) == sorted(everything)


def test_virtual_tables(server):
    c = server.connect()
    keyspaces = column(c.query('SELECT keyspace_name FROM system_virtual_schema.keyspaces'),
                       'keyspace_name')
    assert b'system_views' in keyspaces and b'system_virtual_schema' in keyspaces
    settings = dict(c.query('SELECT name, value FROM system_views.settings').rows)
    assert settings[b'native_transport_port'] == str(server.port).encode()
    assert c.query(
        "SELECT value FROM system_views.settings WHERE name = 'native_transport_port'").rows == [
        [str(server.port).encode()]]
    rows, state = [], None
    while True:
        r = c.query('SELECT name FROM system_views.settings', page_size=10, paging_state=state)
        rows, state = rows + r.rows, r.paging_state
        assert len(r.rows) <= 10 or not server.controlled  # Cassandra gives 11
        if state is None:
            break
    assert sorted(r[0] for r in rows) == sorted(settings)


def test_every_system_table_answers(server):
    """Monitoring and tools select from them: where the node has nothing of the kind they are
    empty."""
    c = server.connect()
    count = 0
    for schema in ('system_schema', 'system_virtual_schema'):
        for keyspace, table in c.query(f'SELECT keyspace_name, table_name FROM {schema}.tables').rows:
            if not keyspace.startswith(b'system'):
                continue
            name = f'{keyspace.decode()}."{table.decode()}"'
            r = c.query(f'SELECT * FROM {name} LIMIT 3')
            described = c.query(f"SELECT column_name FROM {schema}.columns WHERE keyspace_name = "
                                f"'{keyspace.decode()}' AND table_name = '{table.decode()}'").rows
            assert sorted(x[2].encode() for x in r.columns) == sorted(d[0] for d in described), name
            n = int.from_bytes(c.query(f'SELECT count(*) FROM {name}').rows[0][0], 'big')
            assert n >= len(r.rows) or table == b'queries', name
            count += 1
    assert count > 90


def test_what_the_drivers_of_scylla_ask(server):
    """They take a node that tells its shards for ScyllaDB. Other drivers are not shown these."""
    c = server.connect()
    for text in ("SELECT * FROM system_schema.scylla_tables WHERE keyspace_name = 'system' AND "
                 "table_name = 'local' USING TIMEOUT 20s",
                 'SELECT keyspace_name, table_name, partitioner FROM system_schema.scylla_tables',
                 'SELECT keyspace_name, initial_tablets FROM system_schema.scylla_keyspaces'):
        assert c.query(text).rows == []
    listed = c.query("SELECT table_name FROM system_schema.tables WHERE keyspace_name = "
                     "'system_schema' BYPASS CACHE").rows
    assert [b'tables'] in listed and [b'scylla_tables'] not in listed


def double(value):
    return struct.unpack('>d', value)[0]


def number(value):
    return int.from_bytes(value, 'big', signed=True)


@pytest.mark.slow
def test_what_is_told_of_a_table(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c int, v blob, PRIMARY KEY (k, c))')
    c.query('CREATE TABLE ks.unused (k int PRIMARY KEY)')
    insert = c.prepare('INSERT INTO ks.t (k, c, v) VALUES (?, ?, ?)')
    for k in range(300):
        for i in range(3):
            c.execute(insert, [struct.pack('>i', k), struct.pack('>i', i), bytes(100)])
    for k in range(50):
        assert len(c.query(f'SELECT * FROM ks.t WHERE k = {k}').rows) == 3
    c.query('SELECT * FROM ks.t')

    def of(table, name='t'):
        r = c.query(f"SELECT * FROM system_views.{table} WHERE keyspace_name = 'ks' AND "
                    f"table_name = '{name}'")
        [row] = r.rows
        return dict(zip([x[2] for x in r.columns], row))

    for kind, count in (('read', 50), ('scan', 1), ('write', 900)):
        for where in ('coordinator', 'local'):
            row = of(f'{where}_{kind}_latency')
            assert (number(row['count']) == count or
                    (where, kind) == ('local', 'scan')), (where, kind)
            assert 0 <= double(row['p50th_ms']) <= double(row['p99th_ms']) <= double(row['max_ms'])
            assert number(of(f'{where}_{kind}_latency', 'unused')['count']) == 0
    assert double(of('rows_per_read')['p50th']) == 3
    assert number(of('tombstones_per_read')['count']) >= 50
    assert number(of('disk_usage')['mebibytes']) in (0, 1)
    names = c.query("SELECT table_name FROM system_views.disk_usage WHERE keyspace_name = 'ks' "
                    'ALLOW FILTERING').rows
    assert sorted(names) == [[b't'], [b'unused']]


@pytest.mark.parametrize('flushed', [False, True])
@pytest.mark.slow
def test_estimates_tell_how_to_split_a_table(make_node, flushed):
    """Spark, Presto and Beam divide the ring by these rows: together they are all of it."""
    node = make_node()
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int, c int, v blob, PRIMARY KEY (k, c))')
    c.query('CREATE TABLE ks.empty (k int PRIMARY KEY)')
    insert = c.prepare('INSERT INTO ks.t (k, c, v) VALUES (?, ?, ?)')
    for k in range(2000):
        c.execute(insert, [struct.pack('>i', k), bytes(4), bytes(100)])
    if flushed:
        admin.Admin(node.host, node.directory, node.admin_port).post('flush')
    for where in ("size_estimates WHERE keyspace_name = 'ks' AND table_name = 't'",
                  "table_estimates WHERE keyspace_name = 'ks' AND table_name = 't' AND "
                  "range_type = 'primary'",
                  "table_estimates WHERE keyspace_name = 'ks' AND table_name = 't' AND "
                  "range_type = 'local_primary'"):
        rows = c.query('SELECT range_start, range_end, partitions_count, mean_partition_size FROM '
                       f'system.{where}').rows
        ranges = sorted((int(a), int(b) if int(b) > -2**63 else 2**63) for a, b, _, _ in rows)
        assert ranges[0][0] == -2**63 and ranges[-1][1] == 2**63
        assert all(a[1] == b[0] for a, b in zip(ranges, ranges[1:]))
        assert 1000 < sum(number(r[2]) for r in rows) < 4000
        assert all(80 < number(r[3]) < 400 for r in rows)
    empty = c.query("SELECT partitions_count FROM system.size_estimates WHERE keyspace_name = 'ks' "
                    "AND table_name = 'empty'").rows
    assert len(empty) == len(ranges) and all(number(r[0]) == 0 for r in empty)
    everything = c.query('SELECT table_name, range_start FROM system.size_estimates').rows
    assert [b'sessions'] in [[r[0]] for r in everything] and len(everything) > 5 * len(ranges)


def test_clients(server):
    c = cqlwire.Connection(server.host, server.port, 4,
                           options={'DRIVER_NAME': 'a driver', 'DRIVER_VERSION': '1.2.3'})
    port = c.sock.getsockname()[1]
    c.query('SELECT key FROM system.local')
    r = c.query(f"SELECT * FROM system_views.clients WHERE address = '127.0.0.1' AND port = {port}")
    assert len(r.rows) == 1
    assert column(r, 'driver_name') == [b'a driver'] and column(r, 'driver_version') == [b'1.2.3']
    assert column(r, 'protocol_version') == [b'\0\0\0\4'] and column(r, 'connection_stage') == [
        b'ready']


@pytest.mark.parametrize('text', [
    'DROP TABLE system_views.settings', 'ALTER TABLE system_schema.tables ADD x int',
    'DROP KEYSPACE system_schema',
    'CREATE TABLE system.x (k int PRIMARY KEY)',
    "UPDATE system_views.settings SET value = 'x' WHERE name = 'y'"])
def test_system_tables_are_not_for_users_to_change(server, text):
    c = server.connect()
    with pytest.raises(cqlwire.CqlError) as e:
        c.query(text)
    assert e.value.code in (0x2100, 0x2200)


def test_the_nodes_own_rows_are_not_for_users_to_write(make_node):
    """Where Cassandra lets a client ruin the node (it does), we refuse."""
    node = make_node()
    node.start()
    c = node.connect()
    for text in ("INSERT INTO system_schema.keyspaces (keyspace_name) VALUES ('x')",
                 'TRUNCATE system.local',
                 "DELETE FROM system.local WHERE key = 'local'",
                 "UPDATE system.local SET rack = 'x' WHERE key = 'local'",
                 'TRUNCATE system_schema.tables',
                 "INSERT INTO system.peers (peer) VALUES ('127.0.0.9')"):
        with pytest.raises(cqlwire.CqlError) as e:
            c.query(text)
        assert e.value.code in (0x2100, 0x2200), text
    assert c.query('SELECT key FROM system.local').rows == [[b'local']]


def test_a_truncated_system_table_stays_empty(make_node):
    node = make_node()
    node.start()
    c = node.connect()
    count = 'SELECT COUNT(*) FROM system_distributed.view_build_status'
    c.query("INSERT INTO system_distributed.view_build_status (keyspace_name, view_name, host_id) "
            "VALUES ('k', 'v', uuid())")
    assert c.query(count).rows == [[(1).to_bytes(8, 'big')]]
    c.query('TRUNCATE system_distributed.view_build_status')
    assert c.query(count).rows == [[bytes(8)]]
    node.kill()
    node.start()
    assert node.connect().query(count).rows == [[bytes(8)]]
