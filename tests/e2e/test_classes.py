"""What schemas name by a Java class: SASI's analyzers that take texts apart, and custom types."""

import cqlwire
import pytest

SASI = 'org.apache.cassandra.index.sasi.'
MARSHAL = 'org.apache.cassandra.db.marshal.'


def started(make_node):
    node = make_node('--sasi-indexes-enabled', '--materialized-views-enabled').start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    return node, c


def refusal(c, statement):
    with pytest.raises(cqlwire.CqlError) as e:
        c.query(statement)
    return e.value.message


def index(column, options):
    return f"CREATE CUSTOM INDEX ON ks.t ({column}) USING '{SASI}SASIIndex' WITH OPTIONS = {options}"


def test_like_finds_words(make_node):
    def found(condition):
        return ''.join(sorted(r[0].decode()
                              for r in c.query(f'SELECT k FROM ks.t WHERE {condition}').rows))
    node, c = started(make_node)
    c.query('CREATE TABLE ks.t (k text PRIMARY KEY, notes text, bio text)')
    delimited = {'analyzer_class': SASI + 'analyzer.DelimiterAnalyzer', 'delimiter': '░'}
    assert 'single character' in refusal(c, index('notes', {**delimited, 'delimiter': 'ab'}))
    assert 'tokenization_skip_stop_words' in refusal(
        c, index('bio', {'analyzed': 'true', 'tokenization_skip_stop_words': 'true'}))
    c.query(index('notes', delimited))
    c.query(index('bio', {'analyzed': 'true', 'mode': 'CONTAINS',
                          'tokenization_normalize_lowercase': 'true'}))
    for row in [('a', '░error░path=/a░path=/ab░', "Don't PANIC: it costs 3.50, Ärger"),
                ('b', 'path=/b░░errors', 'panic, panicky 東京'), ('c', 'error', 'gone'),
                ('d', 'x░' * 70000 + 'last', '')]:
        c.query('INSERT INTO ks.t (k, notes, bio) VALUES ($$%s$$, $$%s$$, $$%s$$)' % row)
    c.query("UPDATE ks.t SET notes = '░', bio = 'costs' WHERE k = 'c'")
    for restarted in (False, True):
        for condition, keys in [
                ("notes LIKE 'error'", 'a'), ("notes LIKE 'err%'", 'ab'), ("notes LIKE 'rror'", ''),
                ("notes LIKE 'path=/a%'", 'a'), ("notes LIKE 'path=/a░error'", 'a'),
                ("notes LIKE 'last'", 'd'), ("notes LIKE 'la%'", 'd'), ("notes LIKE '░'", ''),
                ("notes = '░' ALLOW FILTERING", 'c'), ("notes > 'x' ALLOW FILTERING", 'acd'),
                ("bio LIKE 'Panic'", 'ab'), ("bio LIKE '%anic%'", 'ab'), ("bio LIKE '%icky'", 'b'),
                ("bio LIKE 'costs panic'", 'a'), ("bio LIKE 'don'", ''), ("bio LIKE 'gone'", ''),
                ("bio LIKE 'don''t 3.50 ärger'", 'a'), ("bio LIKE '京'", 'b')]:
            assert found(condition) == keys, condition
        if not restarted:
            node.kill()
            c = node.start().connect()
    assert 'ALLOW FILTERING' in refusal(c, "SELECT k FROM ks.t WHERE notes = 'error'")
    assert '64 words' in refusal(c, f"SELECT k FROM ks.t WHERE bio LIKE '{'a ' * 65}'")


def test_clustering_columns_have_the_order_of_their_class(make_node):
    """That it is Cassandra's order test_sstables.py shows."""
    node, c = started(make_node)
    c.query("CREATE TABLE ks.t (k int, c 'CompositeType(DecimalType, Int32Type)', v int, "
            'PRIMARY KEY (k, c))')
    c.query('CREATE INDEX ON ks.t (c)')
    c.query('CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t WHERE k IS NOT NULL AND c IS NOT '
            'NULL AND v IS NOT NULL PRIMARY KEY (v, c, k) WITH CLUSTERING ORDER BY (c DESC, k ASC)')
    for k, key in enumerate(['-1:5', '2', '2.00:-1', '2:0', '10:0']):
        c.query(f"INSERT INTO ks.t (k, c, v) VALUES (0, '{key}', {k})")
        c.query(f"INSERT INTO ks.t (k, c, v) VALUES ({k + 1}, '{key}', 9)")
    assert 'order of custom types' in refusal(
        c, "CREATE TABLE ks.u (k int, c frozen<list<'LexicalUUIDType'>>, PRIMARY KEY (k, c))")
    node.kill()
    c = node.start().connect()
    for query, wanted in [("v FROM ks.t WHERE k = 0", [0, 1, 2, 3, 4]),
                          ("v FROM ks.t WHERE k = 0 AND c > '2' AND c < '3'", [2, 3]),
                          ("v FROM ks.t WHERE k = 0 AND c IN ('10:0', '2.0:-1')", [2, 4]),
                          ("v FROM ks.t WHERE c > '9' AND v < 9 ALLOW FILTERING", [4]),
                          ("k FROM ks.t WHERE c = '2:0' AND v = 9 ALLOW FILTERING", [4]),
                          ('k FROM ks.v WHERE v = 9', [5, 4, 3, 2, 1])]:
        assert [r[0][3] for r in c.query('SELECT ' + query).rows] == wanted, query
    assert c.query("SELECT c FROM ks.t WHERE k = 3").rows == [
        [b'\0\6\0\0\0\2\0\xc8\0\0\4\xff\xff\xff\xff\0']]


def test_custom_types_keep_their_values(make_node):
    node, c = started(make_node)
    c.query("CREATE TABLE ks.t (k 'LexicalUUIDType' PRIMARY KEY, "
            f"c '{MARSHAL}CompositeType(AsciiType, Int32Type)', "
            "d 'DynamicCompositeType(s => UTF8Type, i => Int32Type)')")
    key = '00000000-0000-0000-0000-000000000001'
    c.query(f"INSERT INTO ks.t (k, c, d) VALUES ({key}, 'a\\:b:123', 's@x:i@32:ByteType@7')")
    for value, why in [("c = 'a:1:2'", 'Component 2'), ("c = 'a:b'", "'b'"),
                       ("d = 'x'", 'Component 0'), ("d = 'z@1'", 'Component 0'),
                       ('c = 0x000561', 'Not enough bytes'), ('d = 0x806900010000', '4 or 0 byte')]:
        assert why in refusal(c, f'UPDATE ks.t SET {value} WHERE k = {key}')
    assert '16 or 0 bytes' in refusal(c, 'SELECT * FROM ks.t WHERE k = 0x01')
    c.query("CREATE TABLE ks.base (k int PRIMARY KEY, v 'LexicalUUIDType')")
    view = ('CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.base '
            'WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY ')
    for statement in [view + '(k, v)',
                      "SELECT * FROM ks.t WHERE c > 'a' ALLOW FILTERING",
                      f"DELETE FROM ks.t WHERE k = {key} IF c > 'a'"]:
        assert refusal(c, statement) == 'The order of custom types is not implemented'
    c.query(view + '(v, k)')
    node.kill()
    c = node.start().connect()
    assert c.query(f'SELECT c, d FROM ks.t WHERE k = {key}').rows == [[
        b'\0\3a:b\0\0\4\0\0\0\x7b\0',
        b'\x80s\0\1x\0\x80i\0\4\0\0\0\x20\0\0\x08ByteType\0\1\7\0']]
    assert (f"d '{MARSHAL}DynamicCompositeType(s=>{MARSHAL}UTF8Type,i=>{MARSHAL}Int32Type)'"
            in c.query('DESCRIBE TABLE ks.t').rows[0][3].decode())
