"""Functions and aggregates of users: kept through a kill, told to drivers, run within limits, and
refused if their Java is wrong. tests/golden/function_*.cql have what bodies compute."""

import itertools
import random
import re
import select
import subprocess

import cqlwire
import pytest

import helenus
from test_old_directory import extracted
from test_snapshots import nodetool

ON = ('--user-defined-functions-enabled', 'true')
PLUS = ("CREATE FUNCTION ks.plus (s int, a int) CALLED ON NULL INPUT RETURNS int LANGUAGE java "
        "AS 'return s + a;'")
SLOW = 'String s = "x".repeat(9999); for (int i = 0; i < 300; i++) s.trim();'  # 12 ms of steps


def message_of(connection, statement):
    with pytest.raises(cqlwire.CqlError) as e:
        connection.query(statement)
    return e.value.message


def describe(connection):
    return [row[3] for row in connection.query('DESCRIBE KEYSPACE ks').rows]


def test_functions_are_kept_and_run(make_node):
    node = make_node(*ON).start()
    c = node.connect()
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    c.query('INSERT INTO ks.t (k, v) VALUES (1, 2)')
    c.query(PLUS)
    c.query('CREATE AGGREGATE ks.total (int) SFUNC plus STYPE int INITCOND 0')
    kept = describe(c)
    assert len(kept) == 4
    node.kill()
    node.start()
    c = node.connect()
    assert describe(c) == kept
    assert c.query('SELECT ks.plus(v, 1) FROM ks.t').rows == [[b'\0\0\0\3']]
    assert c.query('SELECT total(v) FROM ks.t').rows == [[b'\0\0\0\2']]
    c.query('UPDATE ks.t SET v = plus(1, 1) WHERE k = 1')
    assert message_of(c, 'SELECT ks.plus(v) FROM ks.t') == (
        'Invalid number of arguments in call to function ks.plus: 2 required but 1 provided')
    assert message_of(c, "SELECT ks.plus(v, 'x') FROM ks.t") == (
        "Type error: 'x' cannot be passed as argument 1 of function ks.plus of type int")
    assert c.query('SELECT abs(v) FROM ks.t').rows == [[b'\0\0\0\2']]
    c.query('DROP AGGREGATE ks.total')
    c.query('DROP FUNCTION ks.plus')
    assert message_of(c, 'SELECT ks.plus(v, 1) FROM ks.t') == "Unknown function 'ks.plus'"


def test_functions_are_off_by_default(server, keyspace):
    if not server.controlled:
        pytest.skip('as it is set there')
    assert message_of(server.connect(), PLUS.replace('ks.', f'{keyspace}.')) == (
        'User-defined functions are disabled in cassandra.yaml - set '
        'user_defined_functions_enabled=true to enable')


def test_the_driver_reads_functions(make_node):
    from cassandra.cluster import Cluster
    node = make_node(*ON).start()
    cluster = Cluster([node.host], port=node.port)
    try:
        session = cluster.connect()
        session.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                        "'replication_factor': 1}")
        session.execute(PLUS)
        session.execute('CREATE AGGREGATE ks.total (int) SFUNC plus STYPE int INITCOND 7')
        meta = cluster.metadata.keyspaces['ks']
        plus, total = meta.functions['plus(int,int)'], meta.aggregates['total(int)']
        assert (plus.argument_names, plus.body, plus.language) == (['s', 'a'], 'return s + a;',
                                                                   'java')
        assert (total.state_func, total.initial_condition) == ('plus', '7')
        session.execute('DROP AGGREGATE ks.total')
        assert not meta.aggregates
    finally:
        cluster.shutdown()


def with_one_row(make_node, *options):
    c = make_node(*ON, *options).start().connect(timeout_s=300)
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY)')
    c.query('INSERT INTO ks.t (k) VALUES (1)')
    return c


def define(connection, body):
    return connection.query('CREATE OR REPLACE FUNCTION ks.f (k int) CALLED ON NULL INPUT '
                            f'RETURNS text LANGUAGE java AS $${body}$$')


WRONG_JAVA = [
    ('return "" + k + ;', 'syntax error at ;'),
    ('return "" + m;', 'm cannot be resolved'),
    ('Strng s = ""; return s;', 'Strng cannot be resolved'),
    ('array a = null; return a;', 'array cannot be resolved'),
    ('return k;', 'cannot convert from Integer to String'),
    ('return "a".substring(1)', '; is missing at the end'),
    ('return "a".toUppercase();', 'String.toUppercase() does not exist'),
    ('return "a".substring("b");', 'String.substring(String) does not exist'),
    ('return "" + Math.pi;', 'Math.pi does not exist'),
    ('return "a" - k;', 'the operator does not take String and Integer'),
    ('if (k > 0) return "";', 'a return statement is missing'),
    ('while (true) if (k > 0) break;', 'a return statement is missing'),
    ('return ""; k++;', 'this statement is unreachable'),
    ('int k = 1; return "";', 'the variable k is declared twice'),
    ('k + 1; return "";', 'this expression is not a statement'),
    ('break;', 'there is no statement to break'),
    ('return "a;', 'a quote is not closed')]


def test_wrong_java_replaces_nothing(make_node):
    c = with_one_row(make_node)
    define(c, 'return "works";')
    for body, why in WRONG_JAVA:
        with pytest.raises(cqlwire.CqlError) as refusal:
            define(c, body)
        assert refusal.value.message == f'Java source compilation failed:\nline 1: {why}\n'
    assert c.query('SELECT ks.f(k) FROM ks.t').rows == [[b'works']]


def test_a_restore_takes_wrong_java(make_node, tmp_path):
    """The backup is from a version that stored any body. What ran there still runs."""
    node = make_node(*ON).start()
    archive = helenus.HERE / 'directories/wrong-java-backup.tar.gz'
    nodetool(node, 'restorebackup', str(extracted(archive, tmp_path) / 'backups'))
    node.kill()
    c = node.start().connect()
    assert c.query('SELECT ks.unfinished(k) FROM ks.t').rows == [[b'\0\0\0\3']]
    assert 'line 1: m cannot be resolved' in message_of(c, 'SELECT ks.misspelled(k) FROM ks.t')


def test_unsupported_java_is_kept_and_named(make_node):
    c = with_one_row(make_node)
    for body, why in [
            ('return "" + new BitSet();', 'line 1: BitSet is not supported'),
            ('\nreturn "".intern();', 'line 2: String.intern() is not supported'),
            ('new java.io.File("x");', 'line 1: java.io.File is not supported'),
            ('class A {} return "";', 'line 1: class is not supported'),
            ('Runnable r = () -> {};',
             'line 1: lambda expressions and method references are not supported'),
            # Java infers the type String here.
            ('return Collections.<String>emptyList().get(0);',
             'line 1: cannot convert from Object to String'),
            ('return ' + '(' * 5000, 'line 1: it is nested more than 128 deep'),
            ('return ""' + '+k' * 5000, 'line 1: it is nested more than 128 deep'),
            (' ' * 70000, 'the body is longer than 65536 bytes')]:
        assert define(c, body).warnings == [
            f'Function ks.f is kept in the schema, but calls of it fail: {why}']
        assert message_of(c, 'SELECT ks.f(k) FROM ks.t') == (
            "Function 'ks.f : (int) -> text' exists but hasn't been loaded successfully for the "
            f'following reason: {why}. Please see the server log for details')
    assert not define(c, 'return "" + k;').warnings


@pytest.mark.slow
def test_a_body_ends_within_its_limits(make_node):
    too_long = 'the call takes more than 50000000 steps (see user_defined_functions_fail_timeout)'
    too_large = 'the function needs more than 32 MiB of memory'
    c = with_one_row(make_node, '--read-request-timeout', '5m', '--range-request-timeout', '5m')
    for body, why in [
            ('String s = "x".repeat(99999); for (;;) s.trim();',
             too_long),
            ('return "" + ("x".repeat(9999) + "!").matches("(x+x+)+");',
             too_long),
            ('String s = "x".repeat(1000).repeat(2000); StringBuilder b = new StringBuilder(); '
             'for (;;) { b.setLength(0); b.append(s); }', too_long),
            ('String s = "x"; for (;;) s += s;', too_large),
            ('return "" + new long[2000000000].length;', too_large),
            ('List l = new ArrayList(); l.add(l); return "" + l;', 'java.lang.StackOverflowError'),
            ('try { return "" + BigInteger.TEN.pow(30000); } catch (Exception e) { return ""; }',
             'a number has more than 20000 digits')]:
        define(c, body)
        assert message_of(c, 'SELECT ks.f(k) FROM ks.t') == why


def test_regular_expressions(make_node):
    c = with_one_row(make_node)
    for expression, answer in [
            (r'Arrays.asList(" a  b\tc ".split("\\s+"))', '[, a, b, c]'),
            (r'"".split(",").length + "/" + ",".split(",").length', '1/0'),
            (r'"2024-02-29".replaceAll("(\\d+)-(\\d+)-(\\d+)(x)?", "$3.$2.$10$4\\$")', '29.02.20240$'),
            (r'"äbä".replaceAll("b*", "-") + "aa".replaceFirst("a", "b")', '-ä--ä-ba'),
            (r'"one word, ".repeat(30000).split(",? ").length', '60000'),
            (r'"ab".matches("a|ab") + "/" + "abc".matches("b")', 'true/false')]:
        define(c, f'return "" + {expression} ;')
        assert c.query('SELECT ks.f(k) FROM ks.t').rows == [[answer.encode()]]
    define(c, 'return "a".replaceAll("(", "");')
    assert 'PatternSyntaxException' in message_of(c, 'SELECT ks.f(k) FROM ks.t')


def test_the_limit_is_for_a_call(make_node):
    """Only calls that must run within a round share it, because they cannot pause."""
    c = with_one_row(make_node, '--user-defined-functions-fail-timeout', '30ms')
    define(c, f'{SLOW} return "" + k;')
    c.query('CREATE TABLE ks.u (k int PRIMARY KEY, v list<text>)')
    c.query('UPDATE ks.u SET v = [f(1), f(2), f(3)] WHERE k = 1')
    c.query('BEGIN BATCH ' + 'UPDATE ks.u SET v = v + [f(4)] WHERE k = 1; ' * 3 + 'APPLY BATCH')
    assert c.query('SELECT collection_count(v) FROM ks.u').rows == [[(6).to_bytes(4, 'big')]]
    assert c.query('SELECT f(k), f(k + 1), f(k + 2) FROM ks.u').rows == [[b'1', b'2', b'3']]
    c.query('UPDATE ks.u SET v = [f(5), f(6), f(7)] WHERE k = 1 IF v != [f(1), f(2), f(3)]')
    assert c.query("SELECT k FROM ks.u WHERE v CONTAINS '7' ALLOW FILTERING").rows
    c.query('CREATE FUNCTION ks.g (u uuid) CALLED ON NULL INPUT RETURNS text LANGUAGE java '
            f'AS $${SLOW} return "";$$')
    c.query('UPDATE ks.u SET v = [g(uuid()), g(uuid())] WHERE k = 1 IF EXISTS')
    assert 'the functions of this request take more than 1000000 steps' in message_of(
        c, 'UPDATE ks.u SET v = [g(uuid()), g(uuid()), g(uuid())] WHERE k = 1 IF EXISTS')


IN_ROUNDS = [
    'UPDATE ks.t SET v = ks.f({k}) WHERE k = {k} IF EXISTS',
    "UPDATE ks.t SET v = '{k}' WHERE k = {k} IF v != ks.f(-1)",
    'UPDATE ks.t SET v = ks.f({k}) WHERE k = {k}',
    'BEGIN TRANSACTION LET a = (SELECT ks.f(k) AS x FROM ks.t WHERE k = {k}); SELECT a.x; '
    'UPDATE ks.t SET v = a.x WHERE k = {k}; UPDATE ks.t SET v = a.x WHERE k = 99; '
    'COMMIT TRANSACTION',
]


@pytest.mark.parametrize('replicas', [1, 2])
@pytest.mark.slow
def test_long_calls_stay_out_of_rounds(make_cluster, replicas):
    """With one replica, some of the keys are judged by the other node."""
    cluster = make_cluster({'dc1': 2}, 'user_defined_functions_enabled=true', 'num_tokens=8',
                           'user_defined_functions_warn_timeout=3ms', 'write_request_timeout=1h',
                           'user_defined_functions_fail_timeout=1h', 'range_request_timeout=30s')
    c = cluster.wire(cluster.nodes[0])
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            f"'replication_factor': {replicas}}}")
    c.query("CREATE TABLE ks.t (k int PRIMARY KEY, v text) WITH transactional_mode = 'full'")
    cluster.moved()
    define(c, f'{SLOW} return "" + k;')
    for statement, k in itertools.product(IN_ROUNDS, range(6)):
        c.query(f"UPDATE ks.t SET v = 'old' WHERE k = {k}")
        assert c.query(statement.format(k=k)).warnings == [
            'User defined function ks.f : (int) -> text ran longer than 3ms']
        assert c.query(f'SELECT v FROM ks.t WHERE k = {k}').rows == [[b'%d' % k]]
    define(c, f'{SLOW} return "" + k / 0;')
    for statement, k in itertools.product(IN_ROUNDS, range(6)):
        assert '/ by zero' in message_of(c, statement.format(k=k))

    define(c, 'for (;;);')
    waiting = []
    for statement, k in itertools.product(IN_ROUNDS, range(6)):
        other = cluster.wire(cluster.nodes[0])
        other.send(cqlwire.OP['QUERY'],
                   cqlwire.long_string(statement.format(k=k)) + other.params('QUORUM'))
        waiting.append(other.sock)
        assert len(c.query('SELECT * FROM ks.t', cl='ALL').rows) == 7  # each loop takes part
    assert select.select(waiting, [], [], 0)[0] == []


def test_the_timeouts_are_counted_in_steps(make_node):
    c = with_one_row(make_node, '--user-defined-functions-warn-timeout', '3ms',
                     '--user-defined-functions-fail-timeout', '30ms')
    define(c, 'for (int i = 0; i < k; i++); return "";')
    assert not c.query('SELECT ks.f(k * 1000) FROM ks.t').warnings
    assert c.query('SELECT ks.f(k * 20000), ks.f(k * 20001) FROM ks.t').warnings == [
        'User defined function ks.f : (int) -> text ran longer than 3ms']
    assert 'more than 1000000 steps' in message_of(c, 'SELECT ks.f(k * 200000) FROM ks.t')
    define(c, 'for (;;) try { k = k / 0; } catch (Throwable e) { } finally { continue; }')
    assert 'more than 1000000 steps' in message_of(c, 'SELECT ks.f(k) FROM ks.t')


# The answers are a JVM's.
COMMON_JAVA = [
    ('return "" + (java.time.ZoneOffset.ofHours(0) == java.time.ZoneOffset.UTC);', 'true'),
    ('return "title ıi".toUpperCase(new Locale("tr", "TR")) + '
     '"TITLE İI".toLowerCase(Locale.forLanguageTag("tr"));', 'TİTLE Iİtıtle iı'),
    ('try { return "" + Integer.parseInt("x"); } catch (ArithmeticException e) { return "no"; } '
     'catch (IllegalStateException | IllegalArgumentException e) { return e.getMessage(); }',
     'For input string: "x"'),
    ('String s = ""; try { try { s += "a,b".split(",")[2]; } finally { s += "f"; } } '
     'catch (ArrayIndexOutOfBoundsException e) { s += "c"; } return s;', 'fc'),
    ('try { return "a".charAt(k) + ""; } catch (StringIndexOutOfBoundsException e) { return "c"; }',
     'c'),
    ('int n = 0; for (int i = -2; i < 9; i++) try { if (i == 2) break; n += 6 / i; } '
     'catch (Exception e) { continue; } finally { n += 100; } return "" + n;', '497'),
    ('try { try { return "" + k / 0; } catch (RuntimeException e) { throw e; } } '
     'catch (java.lang.Exception e) { return "" + e; }', 'java.lang.ArithmeticException: / by zero'),
    ('List<Integer> l = new ArrayList<>(Arrays.asList(1, 2, 3, 4)); '
     'for (Iterator<Integer> i = l.iterator(); i.hasNext();) if (i.next() % 2 == 0) i.remove(); '
     'return "" + l;', '[1, 3]'),
    ('Map<String, Integer> m = new HashMap<>(); m.put("c", 3); m.put("a", 1); m.put("b", 2); '
     'Iterator<Map.Entry<String, Integer>> i = m.entrySet().iterator(); '
     'while (i.hasNext()) if (i.next().getValue() != 2) i.remove(); return "" + m;', '{b=2}'),
    ('List<Integer> l = new ArrayList<>(); Iterator<Integer> i = l.iterator(); String s = ""; '
     'try { i.next(); } catch (NoSuchElementException e) { s += 1; } '
     'try { i.remove(); } catch (IllegalStateException e) { s += 2; } l.add(1); '
     'try { i.next(); } catch (ConcurrentModificationException e) { s += 3; } return s;', '123'),
    ('return String.format("%s|%5s|%-5s|%.1s|%c|%b|%%|%2$s%n", null, "ä", k, "xy", \'z\', 0);',
     'null|    ä|1    |x|z|true|%|ä\n'),
    ('return String.format("%05d %,d %+d %x %04X %d", -42, -1234567L, 0, -1, 255, BigInteger.TEN);',
     '-0042 -1,234,567 +0 ffffffff 00FF 10'),
    ('return String.format("%.2f %f %.0f %,010.1f %.2f %.3f %f %.1f", 1.005, 0.1f, 2.5, 1234.56, '
     '-0.001, new BigDecimal("-0.0125"), 0.0 / 0, 1e20);',
     '1.01 0.100000 3 0001,234.6 -0.00 -0.013 NaN 100000000000000000000.0')]


def test_exceptions_iterators_and_formats(make_node):
    c = with_one_row(make_node)
    for body, answer in COMMON_JAVA:
        assert not define(c, body).warnings
        assert c.query('SELECT ks.f(k) FROM ks.t').rows == [[answer.encode()]], body
    for expression, why in [
            ('String.format("%a", 1.0)', '%a of String.format is not supported'),
            ('"" + new long[2000000000].length', 'the function needs more than 32 MiB of memory'),
            ('String.format("%d", "x")', 'java.lang.IllegalStateException: caught'),
            ('String.format("%s %s", 1)', 'java.lang.IllegalStateException: caught')]:
        define(c, f'try {{ return {expression}; }} '
                  'catch (Exception e) { throw new IllegalStateException("caught", e); }')
        assert message_of(c, 'SELECT ks.f(k) FROM ks.t') == why


ROWS, GROUPS = 20000, 5000
# The type of the state, its first value, the state function's body and the final function's.
GROWING = [
    ('map<text, int>', '{}', 's.put(v, s.getOrDefault(v, 0) + 1); return s;',
     's.size() + " " + s.get("7")', f'{GROUPS} {ROWS // GROUPS}'),
    ('set<text>', '{}', 'if (!s.remove(v)) s.add(v); s.add("+" + v); return s;', 's.size()', GROUPS),
    ('list<text>', '[]', 's.add(v); return s;', 's.size() + s.get(12345)', f'{ROWS}2345'),
    ('text', "''", 'return s + v.charAt(0);', 's.length()', ROWS),
    # The state stays the object that the function returned, as in Cassandra.
    ('map<text, int>', 'null', 'if (s == null) s = new TreeMap<>(Collections.reverseOrder()); '
     's.put(v, 1); return s;', 's.keySet().iterator().next()', 999),
    ('map<text, frozen<list<int>>>', '{}',
     'List<Integer> all = s.getOrDefault("0", new ArrayList<>()); all.add(1); '
     's.putIfAbsent(v, all); return s;', 's.get("77").size()', ROWS),
    ('list<text>', '[]', 's.add(0, v); return s.subList(0, Math.min(3, s.size()));', 's',
     '[4999, 4998, 4997]'),
    ('list<blob>', '[]', 'if (s.isEmpty()) s.add(ByteBuffer.allocate(4)); ByteBuffer b = s.get(0); '
     'b.putInt(0, b.getInt(0) + 1); return s;', 's.get(0).getInt()', ROWS),
    ('tuple<int, text>', "(0, '')", 'return s.setInt(0, s.getInt(0) + 1).setString(1, v);', 's',
     f"({ROWS},'4999')")]


@pytest.mark.sanitized
def test_a_row_costs_the_same_in_a_large_state(make_node):
    c = with_one_row(make_node, '--read-request-timeout', '5m')
    c.query('CREATE TABLE ks.log (k int, n int, v text, PRIMARY KEY (k, n))')
    for first in range(0, ROWS, 500):
        c.query('BEGIN UNLOGGED BATCH ' + ''.join(
            f"INSERT INTO ks.log (k, n, v) VALUES (1, {n}, '{n % GROUPS}'); "
            for n in range(first, first + 500)) + 'APPLY BATCH')
    c.query("INSERT INTO ks.log (k, n, v) VALUES (2, 0, '7')")
    for i, (state, initial, body, result, answer) in enumerate(GROWING):
        c.query(f'CREATE FUNCTION ks.step{i} (s {state}, v text) CALLED ON NULL INPUT '
                f'RETURNS {state} LANGUAGE java AS $${body}$$')
        c.query(f'CREATE FUNCTION ks.end{i} (s {state}) CALLED ON NULL INPUT RETURNS text '
                f'LANGUAGE java AS $$return "" + ({result});$$')
        c.query(f'CREATE AGGREGATE ks.all{i} (text) SFUNC step{i} STYPE {state} '
                f'FINALFUNC end{i} INITCOND {initial}')
        assert c.query(f'SELECT all{i}(v) FROM ks.log WHERE k = 1').rows == [[f'{answer}'.encode()]]
    assert c.query('SELECT all0(v) FROM ks.log WHERE k IN (1, 2) GROUP BY k').rows == [
        [b'5000 4'], [b'1 1']]
    c.query('CREATE OR REPLACE FUNCTION ks.step2 (s list<text>, v text) CALLED ON NULL INPUT '
            'RETURNS list<text> LANGUAGE java AS $$s.add(v.repeat(2000)); return s;$$')
    assert message_of(c, 'SELECT all2(v) FROM ks.log WHERE k = 1') == (
        'the function needs more than 32 MiB of memory')


def test_a_prepared_call_follows_the_body(make_node):
    from cassandra.cluster import Cluster
    node = make_node(*ON).start()
    with Cluster([node.host], port=node.port) as cluster:
        session = cluster.connect()
        session.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                        "'replication_factor': 1}")
        session.execute(PLUS)
        call = session.prepare('SELECT ks.plus(5, 2) FROM system.local')
        assert session.execute(call).one()[0] == 7
        session.execute(PLUS.replace('CREATE', 'CREATE OR REPLACE').replace('s + a', 's - a'))
        assert session.execute(call).one()[0] == 3


VARIABLES = ('byte b = -77; short s = 31000; char c = 50000; int i = -2147483648, j = 19; '
             'long l = 6364136223846793005L; float f = 0.1f; double d = -12345.678; Integer w = 300;')


def random_expression(r, depth, whole=False):
    """A numeric expression of Java, which is of an integer type if `whole`."""
    def below(whole=whole):
        return random_expression(r, depth - 1, whole)
    if depth == 0:
        return r.choice([*'bscijlw', '0', '-1', str(r.getrandbits(31)), f'{r.getrandbits(63)}L'] +
                        ([] if whole else ['f', 'd', '-0.0', '1e300', f'{r.random():.5f}f']))
    types = ['byte', 'short', 'char', 'int', 'long'] + ([] if whole else ['float', 'double'])
    return r.choice([
        lambda: f'({below()} {r.choice("+-*")} {below()} {r.choice("+-*")} {below()})',
        lambda: f'({below()} {r.choice("/%")} ' + (f'({below(True)} | 1))' if whole else
                                                   f'({below()} * 1f))'),
        lambda: f'({below(True)} {r.choice(["<<", ">>", ">>>", "&", "|", "^"])} {below(True)})',
        lambda: f'(({r.choice(types)}) +({below(False)}))',
        lambda: f'(-({below()}) + ~{below(True)})',
        lambda: f'(+({below()}) {r.choice(["<", "<=", "==", "!=", ">"])} {below()} ? '
                f'+({below()}) : +({below()}))',
        lambda: f'Math.{r.choice(["min", "max"])}({below()}, Math.abs({below()}))',
        lambda: f'Math.round({below(False)})',
        lambda: f'({r.choice("bscijl")} {r.choice(["+=", "-=", "*="])} {below(False)})',
        lambda: r.choice(['j++', '--b', 'c--', '++l', 'w++']),
    ])()


@pytest.mark.long
def test_random_expressions_give_what_java_gives(java17, make_node, tmp_path):
    r = random.Random(1)
    bodies = [VARIABLES + ' String all = "";' + ''.join(
        f'all += {random_expression(r, r.randint(1, 3))} * 1 + " ";' for _ in range(50)) +
        'return all;' for _ in range(200)]
    (tmp_path / 'All.java').write_text(
        'class All { public static void main(String[] a) {' +
        ''.join(f'System.out.println(f{n}());' for n in range(len(bodies))) + '}' +
        ''.join(f'static String f{n}() {{ {body} }}\n' for n, body in enumerate(bodies)) + '}')
    lines = subprocess.check_output([java17, '-XX:TieredStopAtLevel=1', tmp_path / 'All.java'],
                                    text=True).splitlines()
    c = with_one_row(make_node)
    for body, line in zip(bodies, lines, strict=True):
        define(c, body)
        assert c.query('SELECT ks.f(k) FROM ks.t').rows[0][0].decode().split() == line.split(), body


def mutated(r, body):
    """The body with one token removed, doubled, or replaced by another one of it."""
    tokens = re.findall(r""""(?:\\.|[^"])*"|'(?:\\.|[^'])*'|\w+|\s+|.""", body)
    words = [i for i, token in enumerate(tokens) if token.strip()]
    at, other = r.choice(words), tokens[r.choice(words)]
    tokens[at] = r.choice([' ', f'{tokens[at]} {tokens[at]}', f' {other} ', f' {other} '])
    return ''.join(tokens)


@pytest.mark.long
def test_only_what_javac_refuses_is_refused(java17, make_node):
    goldens = ''.join(p.read_text() for p in sorted(helenus.HERE.glob('../golden/function_*.cql')))
    bodies = re.findall(r'\(k int\) CALLED .* RETURNS text LANGUAGE java AS \$\$(.*)\$\$', goldens)
    r, c, refused = random.Random(1), with_one_row(make_node), []
    for body in sorted({mutated(r, r.choice(bodies)) for _ in range(10000)}):
        try:
            define(c, body)
        except cqlwire.CqlError as e:
            refused.append((body, e.message))
    verdicts = subprocess.run([java17, helenus.HERE / '../jdk/Compiles.java'], text=True,
                              input=''.join(body + '\n' for body, _ in refused),
                              stdout=subprocess.PIPE, check=True).stdout.split()
    assert len(refused) > 5000
    assert [x for x, compiles in zip(refused, verdicts, strict=True) if compiles != 'false'] == []
