"""Columns that keep siblings, and writes that are tried again, as an application has them."""

import threading
import uuid

import pytest
from cassandra import ConsistencyLevel, InvalidRequest, Unavailable, WriteTimeout
from cassandra.query import BatchStatement

from clusters import eventually, statement
from test_drivers_long import run

CARTS = ("CREATE TABLE {}.carts (id uuid PRIMARY KEY, items frozen<set<text>>, note text) "
         "WITH siblings = 'items' AND gc_grace_seconds = 3600")


class Shop:
    """The shopping cart, in as many lines as an application has."""

    def __init__(self, s, keyspace):
        self.s = s
        self.read = s.prepare(f'SELECT siblings(items), context(items) FROM {keyspace}.carts '
                              'WHERE id = ?')
        self.write = s.prepare(f'UPDATE {keyspace}.carts USING CONTEXT ? SET items = ? WHERE id = ?')

    def add(self, cart, thing):
        versions, context = self.s.execute(self.read, [cart]).one() or ([], None)
        self.s.execute(self.write, [context, set().union(*versions) | {thing}, cart])

    def versions(self, cart):
        return [set(v) for v in self.s.execute(self.read, [cart]).one()[0]]


def test_the_cart_on_one_node(cql, keyspace):
    cql.execute(CARTS.format(keyspace))
    shop, cart = Shop(cql, keyspace), uuid.uuid4()
    for thing in 'milk', 'eggs':
        shop.add(cart, thing)
    assert shop.versions(cart) == [{'milk', 'eggs'}]
    cql.execute(shop.write, [None, {'bread'}, cart])  # by somebody who read nothing
    assert sorted(map(sorted, shop.versions(cart))) == [['bread'], ['eggs', 'milk']]
    answer = cql.execute(f'SELECT items FROM {keyspace}.carts')
    assert answer.response_future.warnings == ['1 row has concurrent values of items']
    assert [set(r[0]) for r in answer] == [{'bread'}]
    shop.add(cart, 'tea')
    assert shop.versions(cart) == [{'bread', 'eggs', 'milk', 'tea'}]
    with pytest.raises(InvalidRequest, match='Column items keeps siblings: say what is replaced'):
        cql.prepare(f'INSERT INTO {keyspace}.carts (id, items) VALUES (?, ?)')


def test_json_with_a_context(cql, keyspace):
    cql.execute(CARTS.format(keyspace))
    shop, cart = Shop(cql, keyspace), uuid.uuid4()
    shop.add(cart, 'milk')
    write = cql.prepare(f'INSERT INTO {keyspace}.carts JSON ? DEFAULT UNSET USING CONTEXT ?')
    context = cql.execute(shop.read, [cart]).one()[1]
    for thing in 'eggs', 'tea':  # the second does not know of the first
        cql.execute(write, [f'{{"id": "{cart}", "items": ["{thing}"]}}', context])
    assert sorted(map(sorted, shop.versions(cart))) == [['eggs'], ['tea']]


def test_the_option_is_described_and_stays(cql, keyspace, make_node):
    cql.execute(CARTS.format(keyspace))
    text = cql.execute(f'DESCRIBE TABLE {keyspace}.carts').one().create_statement
    assert "\n    AND siblings = 'items'\n" in text
    cql.execute(f"ALTER TABLE {keyspace}.carts WITH siblings = 'note, items'")
    cql.execute(f"ALTER TABLE {keyspace}.carts WITH comment = 'x'")
    with pytest.raises(Exception, match='Column note keeps siblings, and that cannot be undone'):
        cql.execute(f"ALTER TABLE {keyspace}.carts WITH siblings = 'items'")
    for wrong in 'id', 'nosuch', 'items,,note':
        with pytest.raises(Exception, match="cannot keep siblings|has no such column"):
            cql.execute(f"ALTER TABLE {keyspace}.carts WITH siblings = '{wrong}'")
    # dropped and made again it keeps what it had (history 9)
    shop, cart = Shop(cql, keyspace), uuid.uuid4()
    shop.add(cart, 'milk')
    cql.execute(f'ALTER TABLE {keyspace}.carts DROP items')
    cql.execute(f'ALTER TABLE {keyspace}.carts ADD items frozen<set<text>>')
    Shop(cql, keyspace).add(cart, 'eggs')
    assert Shop(cql, keyspace).versions(cart) == [{'eggs'}]


def test_values_outlive_kill_and_flush(node):
    from conftest import cluster_on
    node.start()
    cluster = cluster_on(node)
    s = cluster.connect()
    s.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 1}")
    s.execute(CARTS.format('k'))
    shop, cart = Shop(s, 'k'), uuid.uuid4()
    s.execute(shop.write, [None, {'a'}, cart])
    s.execute(shop.write, [None, {'b'}, cart])
    cluster.shutdown()
    node.kill()
    node.start()
    cluster = cluster_on(node)
    shop = Shop(cluster.connect(), 'k')
    assert sorted(map(sorted, shop.versions(cart))) == [['a'], ['b']]
    shop.add(cart, 'c')
    node.terminate()
    cluster.shutdown()
    node.start()
    cluster = cluster_on(node)
    assert Shop(cluster.connect(), 'k').versions(cart) == [{'a', 'b', 'c'}]
    cluster.shutdown()


def fill_in_python(cluster, node, name, carts):
    """Three customers at once put name/customer into each cart."""
    def work(shop, customer):
        for cart in carts:
            shop.add(cart, f'{name}/{customer}')
    threads = [threading.Thread(target=work, args=(Shop(cluster.session(node), 'shop'), customer))
               for customer in range(3)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()


def fill_in_java(cluster, node, name, carts):
    arguments = ' '.join([node, str(cluster.port), cluster.datacenters[node], name,
                          *map(str, carts)])
    run('java', [['mvn', '-q', '-B', 'compile', 'exec:java', '-Dmain=helenus.Cart',
                  f'-Dexec.args={arguments}']])


def fill_in_go(cluster, node, name, carts):
    client = str(cluster.directory / 'cart')
    run('go', [['go', 'build', '-o', client, './cart'],
               [client, node, str(cluster.port), cluster.datacenters[node], name,
                *map(str, carts)]])


@pytest.mark.parametrize('fill', [
    fill_in_python, pytest.param(fill_in_java, marks=pytest.mark.long),
    pytest.param(fill_in_go, marks=pytest.mark.long)])
@pytest.mark.slow
def test_a_cart_in_two_datacenters_that_are_cut_off(make_cluster, fill):
    """What goes into it on either side while nothing gets through is in it after the merge."""
    cluster = make_cluster({'us-east': 1, 'eu-west': 1})
    east, west = cluster.nodes
    session = cluster.session(east)
    cluster.keyspace(session, 'shop')
    session.execute(CARTS.format('shop'))
    cluster.agree()
    carts = [uuid.uuid4() for _ in range(5)]

    def down(node):
        s = cluster.session(node)
        try:
            s.execute(statement('SELECT id FROM shop.carts', 'ALL'))
        except Unavailable:
            return True
        finally:
            s.cluster.shutdown()

    cluster.pause(west)
    eventually(lambda: down(east), what='the east seeing that the west is gone')
    fill(cluster, east, 'east', carts)
    cluster.kill(east)  # with all that the west has missed
    cluster.resume(west)
    eventually(lambda: down(west), what='the west seeing that the east is gone')
    fill(cluster, west, 'west', carts)
    cluster.start(east)
    wanted = {f'{side}/{customer}' for side in ('east', 'west') for customer in range(3)}
    for node in cluster.nodes:
        shop = Shop(cluster.session(node), 'shop')
        eventually(lambda shop=shop: all(set().union(*shop.versions(c)) == wanted for c in carts),
                   what='every item on both sides')
    assert any(len(shop.versions(c)) > 1 for c in carts)
    for cart in carts:
        shop.add(cart, 'paid')
        assert shop.versions(cart) == [wanted | {'paid'}]


def test_a_write_that_is_tried_again_has_one_effect(make_cluster):
    """Through every node in turn, as a driver retries what timed out."""
    cluster = make_cluster({'us-east': 3})
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'k')
    session.execute('CREATE TABLE k.t (id uuid PRIMARY KEY, l list<int>, at timeuuid)')
    session.execute('CREATE TABLE k.one (id int PRIMARY KEY, l list<int>)')
    cluster.agree()
    session.execute('INSERT INTO k.one (id, l) VALUES (1, [0])')
    append, insert, batch = uuid.uuid1(), uuid.uuid1(), uuid.uuid1()
    for node in cluster.nodes:
        s = cluster.session(node)
        one = s.prepare('UPDATE k.one USING REQUEST_ID ? SET l = l + ? WHERE id = 1')
        s.execute(one, [append, [1, 2]])
        answer = s.execute_async(s.prepare('INSERT INTO k.t (id, at) VALUES (uuid(), now())'),
                                 custom_payload={'request-id': insert.bytes})
        answer.result()
        assert answer.custom_payload == {'request-id': insert.bytes}
        both = BatchStatement(consistency_level=ConsistencyLevel.QUORUM)
        both.add('UPDATE k.one SET l = l + [3] WHERE id = 1')
        both.add('INSERT INTO k.t (id, l) VALUES (uuid(), [1])')
        s.execute(both, custom_payload={'request-id': batch.bytes})
        s.execute('BEGIN BATCH USING REQUEST_ID %s UPDATE k.one SET l = l + [4] WHERE id = 1; '
                  'UPDATE k.one SET l = [9] + l WHERE id = 1; APPLY BATCH', [batch])
    row = session.execute(statement('SELECT l FROM k.one', 'ALL')).one()
    assert sorted(row.l) == [0, 1, 2, 3, 4, 9]
    assert row.l[0] == 9
    rows = list(session.execute(statement('SELECT * FROM k.t', 'ALL')))
    assert len(rows) == 2
    # what was removed meanwhile does not come back with another attempt
    session.execute(statement('UPDATE k.one SET l = l - [2] WHERE id = 1', 'ALL'))
    session.execute(session.prepare('UPDATE k.one USING REQUEST_ID ? SET l = l + ? WHERE id = 1'),
                    [append, [1, 2]])
    assert 2 not in session.execute(statement('SELECT l FROM k.one', 'ALL')).one().l
    # a removal takes what was there before its id, and nothing later
    removal = f'UPDATE k.one USING REQUEST_ID {uuid.uuid1()} SET l = l - [1] WHERE id = 1'
    for node in cluster.nodes:
        s = cluster.session(node)
        s.execute(statement(removal, 'ALL'))
        s.execute(statement('UPDATE k.one SET l = l + [1] WHERE id = 1', 'ALL'))
    assert session.execute(statement('SELECT l FROM k.one', 'ALL')).one().l.count(1) == 3


def test_a_write_whose_answer_was_lost(make_cluster):
    """The coordinator times out; the same statement through another node has one effect."""
    cluster = make_cluster({'us-east': 3})
    first, second, third = cluster.nodes
    session = cluster.session(second)
    cluster.keyspace(session, 'k')
    session.execute('CREATE TABLE k.one (id int PRIMARY KEY, l list<int>)')
    cluster.agree()
    request, text = uuid.uuid1(), 'UPDATE k.one USING REQUEST_ID {} AND TIMEOUT 300ms SET l = l + [7] '
    text = text.format(request) + 'WHERE id = 1'
    s = cluster.session(first)
    cluster.pause(second, third)
    try:
        with pytest.raises(WriteTimeout):
            s.execute(statement(text, 'QUORUM'))
    finally:
        cluster.resume(second, third)
    eventually(lambda: session.execute(statement(text, 'ALL')) is not None)
    assert session.execute(statement('SELECT l FROM k.one', 'ALL')).one().l == [7]

