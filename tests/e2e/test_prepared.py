"""Prepared statements and schema changes, over the raw protocol: an EXECUTE with what the client
was told before a change is answered with UNPREPARED, or it is right."""

import struct

import cqlwire
import pytest

VERSIONS = [3, 4, 5]
ONE = struct.pack('>i', 1)
UNPREPARED = 0x2500


def outcome(call, *arguments, **options):
    """The names of the result's columns as the client takes them, or the error's code."""
    try:
        return [column[2] for column in call(*arguments, **options).columns]
    except cqlwire.CqlError as e:
        return e.code


@pytest.fixture(params=VERSIONS)
def clients(request, server, keyspace):
    """Connections that come to different shards."""
    made = [server.connect(request.param) for _ in range(6)]
    made[0].query(f'CREATE TYPE {keyspace}.inner (x int)')
    made[0].query(f'CREATE TYPE {keyspace}.address (street text, more frozen<map<int, '
                  f'frozen<inner>>>)')
    made[0].query(f'CREATE TABLE {keyspace}.t (id int PRIMARY KEY, b text, d text, v int, a '
                  f'frozen<address>)')
    made[0].query(f"INSERT INTO {keyspace}.t (id, b, d, v) VALUES (1, 'b', 'd', 7)")
    yield made
    for c in made:
        c.close()


def everywhere(clients, prepared, *arguments):
    """What all connections are answered, which must be the same."""
    got = [outcome(c.execute, prepared, *arguments, skip_metadata=True) for c in clients]
    assert got == got[:1] * len(clients)
    return got[0]


CHANGES = {
    'column added': ['ALTER TABLE {0}.t ADD c text'],
    'column dropped': ['ALTER TABLE {0}.t DROP b'],
    'field added': ['ALTER TYPE {0}.address ADD zip int'],
    'nested field added': ['ALTER TYPE {0}.inner ADD y int'],
    'nested field renamed': ['ALTER TYPE {0}.inner RENAME x TO z'],
    'table dropped': ['DROP TABLE {0}.t'],
    'table made anew': ['DROP TABLE {0}.t',
                        'CREATE TABLE {0}.t (id int PRIMARY KEY, b text, d text, v int, a '
                        'frozen<address>)'],
    'table of other types': ['DROP TABLE {0}.t', 'CREATE TABLE {0}.t (id int PRIMARY KEY, b text, '
                                                 'v text, a text)'],
    'keyspace dropped': ['DROP KEYSPACE {0}'],
}


@pytest.mark.parametrize('change', CHANGES)
def test_stale_statements_are_unprepared(clients, keyspace, change):
    read = clients[0].prepare(f'SELECT * FROM {keyspace}.t')
    write = clients[1].prepare(f'INSERT INTO {keyspace}.t (id, v, a) VALUES (?, ?, ?)')
    address = struct.pack('>i', 4) + b'Main'
    assert everywhere(clients, read) == ['id', 'a', 'b', 'd', 'v']
    assert everywhere(clients, write, [ONE, ONE, address]) == []
    for text in CHANGES[change]:
        clients[2].query(text.format(keyspace))
    assert everywhere(clients, read) == UNPREPARED
    if 'column' not in change:  # which the write does not name; Cassandra forgets it nevertheless
        assert everywhere(clients, write, [ONE, ONE, address]) == UNPREPARED
        with pytest.raises(cqlwire.CqlError) as e:
            clients[3].batch([(write, [ONE, ONE, address])])
        assert (e.value.code, e.value.fields['id']) == (UNPREPARED, write.query_id.hex())
    if 'dropped' in change and 'column' not in change:
        assert outcome(clients[0].prepare, f'SELECT * FROM {keyspace}.t') == 0x2200
        return
    again = clients[0].prepare(f'SELECT * FROM {keyspace}.t')
    assert again.query_id == read.query_id
    wanted = [c[2] for c in clients[0].query(f'SELECT * FROM {keyspace}.t').columns]
    assert everywhere(clients, again) == wanted


def test_another_client_has_prepared_again(clients, keyspace, server):
    """The id is in force again, with other columns than this client was told."""
    if not server.controlled:
        pytest.skip('Cassandra sends rows without columns here before version 5')
    mine, others = clients[:2]
    read = mine.prepare(f'SELECT * FROM {keyspace}.t')
    assert outcome(others.execute, read) == ['id', 'a', 'b', 'd', 'v']
    others.query(f'ALTER TABLE {keyspace}.t ADD c text')
    others.prepare(f'SELECT * FROM {keyspace}.t')
    assert outcome(mine.execute, read, skip_metadata=True) == UNPREPARED
    # A driver that keeps what it was told first is told with the rows.
    mine.prepare(f'SELECT * FROM {keyspace}.t')
    result = mine.execute(read, skip_metadata=True)
    assert [c[2] for c in result.columns] == ['id', 'a', 'b', 'c', 'd', 'v']
    assert not result.no_metadata
    assert bool(result.new_metadata_id) == (mine.version >= 5)


def test_id_is_the_texts(clients, keyspace):
    plain, used = clients[:2]
    used.query(f'USE {keyspace}')
    text = f'SELECT * FROM {keyspace}.t'
    assert plain.prepare(text).query_id == used.prepare(text).query_id
    here = used.prepare('SELECT * FROM t')
    assert outcome(plain.execute, here) == ['id', 'a', 'b', 'd', 'v']


def test_use_is_warned_of_once(server, keyspace):
    """At a connection's first statement that depends on it and is new to the node."""
    first, second = server.connect(), server.connect()
    first.query(f'CREATE TABLE {keyspace}.w (k int PRIMARY KEY)')
    for c in first, second:
        c.query(f'USE {keyspace}')
    assert not first.prepare(f'SELECT k FROM {keyspace}.w').warnings
    made = first.prepare('SELECT k FROM w')
    [warning] = made.warnings
    assert warning.startswith('`USE <keyspace>` with prepared statements is considered to be an ')
    assert warning.endswith(f'Keyspace used: {keyspace}, statement keyspace: {keyspace}, '
                            f'statement id: {made.query_id.hex()}')
    assert not first.prepare('SELECT * FROM w').warnings
    assert not second.prepare('SELECT k FROM w').warnings


@pytest.mark.timeout(300)
def test_change_comes_through_another_node(make_cluster):
    cluster = make_cluster({'dc1': 3})
    for version in VERSIONS:
        nodes = [cqlwire.Connection(address, cluster.port, version) for address in cluster.nodes]
        nodes[0].query("CREATE KEYSPACE s WITH replication = {'class': 'NetworkTopologyStrategy', "
                       "'dc1': 3}")
        nodes[1].query('CREATE TYPE s.u (x int)')
        nodes[2].query('CREATE TABLE s.t (id int PRIMARY KEY, v int, u frozen<u>)')
        texts = ['SELECT * FROM s.t', 'INSERT INTO s.t (id, v, u) VALUES (?, ?, ?)']
        values = [None, [ONE, ONE, value_of_one_field()]]
        for i, change in enumerate(['ALTER TYPE s.u ADD y int',
                                    'DROP TABLE s.t; CREATE TABLE s.t (id int PRIMARY KEY, v '
                                    'text, u u)',
                                    'ALTER TYPE s.u RENAME y TO z']):
            prepared = [[node.prepare(text) for text in texts] for node in nodes]
            for text in change.split('; '):
                nodes[i].query(text)
            for node, mine in zip(nodes, prepared):
                assert [outcome(node.execute, p, v, skip_metadata=True)
                        for p, v in zip(mine, values)] == [UNPREPARED] * 2
                assert outcome(node.execute, node.prepare(texts[0]),
                               skip_metadata=True) == ['id', 'u', 'v']
        nodes[0].query('DROP KEYSPACE s')
        for node in nodes:
            node.close()


def value_of_one_field():
    return struct.pack('>i', 4) + ONE
