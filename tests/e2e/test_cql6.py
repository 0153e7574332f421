"""The CQL of Cassandra 6 beyond its recorded answers (tests/golden/cassandra6): bound values,
orders and pages against a model, restarts, other nodes, permissions."""

import itertools
import operator
import random

import pytest
from cassandra import InvalidRequest, Unauthorized
from cassandra.query import UNSET_VALUE, SimpleStatement

from test_access import PASSWORDS, closed, connect

REPLICATION = "{'class': 'SimpleStrategy', 'replication_factor': 1}"


def refused(cql, words, statement, values=None):
    with pytest.raises(InvalidRequest, match=words):
        cql.execute(statement, values)


def condition(r):
    """A text about (a, b), and what it means."""
    def some():
        return [r.randrange(-1, 5) for _ in range(r.randrange(4))]
    low, high, out, unequal = r.randrange(3), r.randrange(5), some(), some()
    pairs = list(zip(some(), some(), strict=False))
    sign, compare = r.choice([('>', operator.gt), ('<=', operator.le)])
    parts = [(f'a != {v}', lambda row, v=v: row[0] != v) for v in unequal]
    parts.append((f'a NOT IN ({str(out)[1:-1]})', lambda row: row[0] not in out))
    parts.append((f'(a, b) NOT IN ({str(pairs)[1:-1]})', lambda row: row not in pairs))
    parts.append(r.choice([
        (f'a BETWEEN {low} AND {high}', lambda row: low <= row[0] <= high),
        (f'(a, b) BETWEEN ({low}, 1) AND ({high}, 2)', lambda row: (low, 1) <= row <= (high, 2)),
        (f'a {sign} {low}', lambda row: compare(row[0], low))]))
    parts = r.sample(parts, r.randint(1, len(parts)))
    return ' AND '.join(text for text, _ in parts), lambda row: all(f(row) for _, f in parts)


@pytest.mark.parametrize('order', ['a ASC, b DESC', 'a DESC, b ASC'])
def test_what_is_left_out_is_neither_read_nor_deleted(cql, order):
    """No ALLOW FILTERING: so it is the slices of the read that leave the rows out."""
    cql.execute('CREATE TABLE t (k int, a int, b int, PRIMARY KEY (k, a, b)) '
                f'WITH CLUSTERING ORDER BY ({order})')
    sign = 1 if order.startswith('a ASC') else -1
    rows = sorted(itertools.product(range(4), repeat=2), key=lambda x: (sign * x[0], -sign * x[1]))
    back = 'a DESC' if sign == 1 else 'a ASC'
    r = random.Random(order)

    def read(where):
        paged = SimpleStatement(f'SELECT a, b FROM t WHERE {where}', fetch_size=7)
        return [tuple(row) for row in cql.execute(paged)]
    for k in range(25):
        cql.execute('BEGIN UNLOGGED BATCH ' + ' '.join(
            f'INSERT INTO t (k, a, b) VALUES ({k}, {a}, {b})' for a, b in rows) + ' APPLY BATCH')
        text, holds = condition(r)
        wanted = [row for row in rows if holds(row)]
        assert read(f'k = {k} AND {text}') == wanted, text
        assert read(f'k = {k} AND {text} ORDER BY {back}') == wanted[::-1], text
        cql.execute(f'DELETE FROM t WHERE k = {k} AND {text}')
        assert read(f'k = {k}') == [row for row in rows if not holds(row)], text


def test_bound_values_and_filters_beside_indexes(cql):
    cql.execute('CREATE TABLE t (k int PRIMARY KEY, n int, s text, f frozen<map<int, int>>)')
    cql.execute("CREATE INDEX by_s ON t (s) USING 'sai' WITH OPTIONS = {'case_sensitive': 'false'}")
    cql.execute('CREATE INDEX ON t (full(f))')
    for k, s in enumerate(['Ab', 'ab', 'cab']):
        cql.execute(f"INSERT INTO t (k, n, s, f) VALUES ({k}, {k}, '{s}', {{1: {k}, 2: 0}})")

    def keys(where, *values, options=''):
        prepared = cql.prepare(f'SELECT k FROM t WHERE {where} ALLOW FILTERING {options}')
        return sorted(row.k for row in cql.execute(prepared, values))
    assert keys('n BETWEEN ? AND ?', 1, 2) == [1, 2]
    assert keys('n NOT IN ? AND n != ?', [0, 7], 2) == [1]
    assert keys('f[?] = ?', 1, 2) == [2] and keys('f[?] != ?', 1, 2) == [0, 1]
    assert keys('s LIKE ?', 'a%') == [1] and keys('s LIKE ?', '%ab') == [1, 2]
    assert keys('s = ?', 'AB') == [0, 1]
    assert keys('s = ?', 'ab', options='WITH excluded_indexes = {by_s}') == [1]


def test_constraints_see_every_value(cql):
    cql.execute('CREATE TABLE t (k int CHECK k > 0, a int, b int CHECK b != 3, '
                'n int NOT NULL CHECK n >= 0, PRIMARY KEY (k, a, b))')
    insert = cql.prepare('INSERT INTO t (k, a, b, n) VALUES (?, ?, ?, ?)')
    cql.execute(insert, (1, 3, 1, 5))
    refused(cql, "'n' has to be specified", insert, (1, 1, 1, UNSET_VALUE))
    refused(cql, 'k > 0', 'UPDATE t SET n = 1 WHERE k IN (1, 0) AND a = 1 AND b = 1')
    refused(cql, 'b != 3', 'UPDATE t SET n = 1 WHERE k = 1 AND (a, b) IN ((3, 1), (1, 3))')
    take = cql.prepare('UPDATE t SET n -= ? WHERE k = 1 AND a = 3 AND b = 1 IF EXISTS')
    assert cql.execute(take, (5,)).was_applied
    refused(cql, 'n >= 0', take, (1,))
    assert [tuple(row) for row in cql.execute('SELECT * FROM t')] == [(1, 3, 1, 0)]
    cql.execute('ALTER TABLE t RENAME k TO id')
    refused(cql, 'id > 0', 'INSERT INTO t (id, a, b, n) VALUES (0, 1, 1, 1)')
    cql.execute('ALTER TABLE t DROP n')
    cql.execute('ALTER TABLE t ADD n int')
    cql.execute('INSERT INTO t (id, a, b, n) VALUES (1, 1, 1, -1)')
    refused(cql, 'siblings', "CREATE TABLE u (k int PRIMARY KEY, n int NOT NULL) WITH siblings = 'n'")


def test_a_pattern_gives_up(cql):
    cql.execute("CREATE TABLE t (k int PRIMARY KEY, s text CHECK REGEXP() != '(a+)+[bc]')")
    insert = cql.prepare('INSERT INTO t (k, s) VALUES (1, ?)')
    cql.execute(insert, ('aaa',))
    refused(cql, 'does match', insert, ('aaab',))
    refused(cql, 'too many steps', insert, ('a' * 5000,))


def test_costly_patterns_are_refused(cql):
    def column(name, ranges, flags='(?i)'):
        return f"{name} text CHECK REGEXP() = '{flags}" + r'[a-\x{10ffff}]' * ranges + "'"

    why = 'too many wide case-insensitive ranges'
    refused(cql, why, f"CREATE TABLE t (k int PRIMARY KEY, {column('a', 3)}, {column('b', 3)})")
    cql.execute(f"CREATE TABLE t (k int PRIMARY KEY, {column('a', 1)}, {column('b', 50, '')})")
    refused(cql, why, 'ALTER TABLE t ALTER ' + column('a', 50).replace(' text', ''))
    cql.execute("INSERT INTO t (k, a) VALUES (1, 'A')")
    refused(cql, 'does not match', "INSERT INTO t (k, a) VALUES (1, '1')")


def test_what_cassandra_6_describes_can_be_run(cql):
    cql.execute("CREATE TABLE t (k int PRIMARY KEY, j text CHECK JSON) WITH fast_path = 'keyspace' "
                "AND transactional_mode = 'off' AND transactional_migration_from = 'none'")
    refused(cql, 'not a valid JSON', "INSERT INTO t (k, j) VALUES (1, '{')")
    refused(cql, 'migration', "ALTER TABLE t WITH transactional_migration_from = 'off'")
    refused(cql, 'fast_path', "ALTER TABLE t WITH fast_path = {'size': 2}")


def test_notes_reach_other_nodes_and_outlive_a_restart(make_cluster):
    cluster = make_cluster({'dc1': 2})
    first, second = cluster.nodes
    c = cluster.wire(first)
    notes = ["COMMENT ON KEYSPACE k IS 'it''s';", "COMMENT ON FIELD k.u.f IS 'field';",
             "SECURITY LABEL ON COLUMN k.t.n IS 'top';"]
    for statement in [f'CREATE KEYSPACE k WITH replication = {REPLICATION}', 'CREATE TYPE k.u (e int)',
                      'CREATE TABLE k.t (k int PRIMARY KEY, n int CHECK n > 0)',
                      "SECURITY LABEL ON KEYSPACE k IS 'gone'", 'ALTER TYPE k.u ADD f int', *notes,
                      'SECURITY LABEL ON KEYSPACE k IS NULL', 'ALTER TYPE k.u ADD g int',
                      'ALTER KEYSPACE k WITH durable_writes = false']:
        c.query(statement)
    c.close()
    cluster.agree()
    for restarts in (True, False):
        c = cluster.wire(second)
        lines = b'\n'.join(row[3] for row in c.query('DESCRIBE k').rows).decode().split('\n')
        assert [line for line in lines if line.startswith(('COMMENT', 'SECURITY'))] == notes
        assert '    n int CHECK n > 0' in lines
        c.close()
        if restarts:
            cluster.kill(second)
            cluster.start(second)


def test_generated_roles_log_in_and_are_held_to_permissions(make_node):
    node = make_node(*PASSWORDS, '--authorizer', 'CassandraAuthorizer').start()
    root = connect(node)
    made = root.execute('CREATE GENERATED ROLE WITH GENERATED PASSWORD AND LOGIN = true').one()
    root.execute(f'CREATE KEYSPACE k WITH replication = {REPLICATION}')
    root.execute('CREATE TABLE k.t (k int PRIMARY KEY)')
    root.execute(f"GRANT CREATE ON KEYSPACE k TO '{made.generated_role_name}'")
    user = connect(node, made.generated_role_name, made.generated_password)
    for statement in ('CREATE TABLE k.u LIKE k.t', "COMMENT ON COLUMN k.t.k IS 'x'",
                      'LIST SUPERUSERS',
                      "SECURITY LABEL ON KEYSPACE k IS 'x'", 'CREATE GENERATED ROLE'):
        with pytest.raises(Unauthorized):
            user.execute(statement)
    root.execute(f"GRANT SELECT ON k.t TO '{made.generated_role_name}'")
    user.execute('CREATE TABLE k.u LIKE k.t')
    user.execute("COMMENT ON COLUMN k.u.k IS 'mine'")
    # A password that was not set is not told.
    assert not list(root.execute('CREATE ROLE IF NOT EXISTS cassandra WITH GENERATED PASSWORD'))
    closed(user)
    closed(root)
    assert made.generated_password not in node.log_text()
