"""What shards do for a reader (rows put together, filters, aggregates, cells picked from large
rows) against the general way, which a read of a range at ALL takes: whole rows, merged by the
coordinator. Both must give the same, from memory, from files and from both."""

import random
import re

import pytest

import clusters

COLUMNS = [f'c{i}' for i in range(40)]
TABLE = ('(k int, at int, x double, t text, m map<int, text>, s set<text>, l list<int>, '
         + ''.join(f'{c} int, ' for c in COLUMNS) + 'PRIMARY KEY ({}))')


def a_map(r, count):
    return '{' + ', '.join(f"{k}: 'value {r.random()}'" for k in r.sample(range(900), count)) + '}'


def a_write(r, table, where):
    using = r.choice(['', '', 'USING TTL 9999'])
    column = r.choice(COLUMNS)
    change = r.choice([
        f'x = {r.choice([r.randrange(9), -0.0, "NaN", "null"])}', f"t = 'x{r.randrange(3)}'",
        f'{column} = {r.randrange(5)}', f'm = m + {a_map(r, r.choice([1, 1, 9, 600]))}',
        f'm = m - {{{r.randrange(900)}}}', f"s = {{'{r.randrange(3)}'}}", 'l = l + [1]',
        ', '.join(f'{c} = {r.randrange(5)}' for c in COLUMNS)])
    if r.random() < 0.03:
        return f'DELETE {r.choice(["", "m"])} FROM {table} WHERE {where}'
    return f'UPDATE {table} {using} SET {change} WHERE {where}'


def a_select(r, table):
    key, other = r.randrange(900), r.randrange(900)
    what = r.choice([
        'at, x', 'k, c3, c39, t', f'm[{key}]', f'm[{key}], m[{other}], x', f'm[{key}..{key + 30}]',
        f'writetime(m[{key}]), m[..5], m[895..]', f'm[{key}], m', "s['1'], l", 'at', 'writetime(x)',
        'avg(x), min(at), count(*), max(x), sum(c1), max(at)', f'count(m[{key}])', 'count(*)',
        'at, max(t)', f'JSON t, m[{key}]'])
    where = [r.choice([f'k = {r.randrange(3)}'] * 3 + ['k IN (0, 2)', 'token(k) > token(0)'])]
    if r.random() < 0.4:
        where.append(r.choice(['x > 3', 'x <= 0', "t = 'x1' AND c2 < 3", f'm CONTAINS KEY {other}',
                               "s CONTAINS '1'", 'c7 IN (1, 2)']))
    limit = r.choice(['', '', 'LIMIT 3'])
    return f'SELECT {what} FROM {table} WHERE {" AND ".join(where)} {limit} ALLOW FILTERING'


@pytest.mark.slow
def test_quick_ways_give_what_the_general_one_gives(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'dynamic_snitch=false')
    node = cluster.nodes[0]
    session = cluster.session(node)
    cluster.keyspace(session, 'ks', dc1=2)
    session.execute('CREATE TABLE ks.series ' + TABLE.format('k, at'))
    session.execute('CREATE TABLE ks.single ' + TABLE.format('k'))
    cluster.agree()
    cluster.sees(node, 'ks.single')
    r = random.Random(38)

    def rows(text, level, page):
        return repr(list(session.execute(clusters.statement(text, level, fetch_size=page))))

    answers = set()
    for step in range(5):
        if step == 3:
            session.execute('ALTER TABLE ks.series DROP c20')
            session.execute('ALTER TABLE ks.series ADD c20 int')
            cluster.agree()
        for _ in range(100 if step % 2 == 0 else 0):
            k = r.randrange(3)
            rows(a_write(r, 'ks.series', f'k = {k} AND at = {r.randrange(12)}'), 'ALL', 1)
            if r.random() < 0.3:
                rows(a_write(r, 'ks.single', f'k = {k}'), 'ALL', 1)
        if step % 2:
            cluster.run('nodetool', node, 'flush')
        for _ in range(60):
            text, page = a_select(r, r.choice(['ks.series'] * 2 + ['ks.single'])), r.choice([2, 99])
            expected = rows(re.sub(r' k = (\d)', r' token(k) = token(\1)', text), 'ALL', page)
            assert rows(text, r.choice(['ONE', 'ONE', 'ALL']), page) == expected, text
            answers.add(expected)
    assert len(answers) > 100


@pytest.mark.slow
def test_picked_cells_of_replicas_that_differ_are_not_merged(make_cluster):
    """Each replica has one element alive, which the other one has deleted: the row is gone."""
    cluster = make_cluster({'dc1': 2}, 'hinted_handoff_enabled=false')
    session = cluster.session(cluster.nodes[0])
    cluster.keyspace(session, 'ks', dc1=2)
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, m map<int, int>)')
    session.execute('CREATE TABLE ks.other (k int PRIMARY KEY)')  # to wait by, as reads repair
    cluster.agree()
    cluster.sees(cluster.nodes[0], 'ks.other')
    session.execute(clusters.statement(
        'UPDATE ks.t SET m = m + {0: 0, 1: 1} WHERE k IN (0, 1)', 'ALL'))
    for element, (node, other) in enumerate([cluster.nodes, cluster.nodes[::-1]]):
        cluster.kill(other)
        session = cluster.session(node)
        session.execute(clusters.statement(f'DELETE m[{element}] FROM ks.t WHERE k IN (0, 1)'))
        cluster.start(other)
        cluster.sees(node, 'ks.other')
    for k in (0, 1):
        assert list(session.execute(clusters.statement(
            f'SELECT m[{k}] FROM ks.t WHERE k = {k}', 'ALL'))) == []


def test_inserted_collections_are_no_tombstones(cql):
    cql.execute('CREATE TABLE tagged (k int, c int, tags set<int>, PRIMARY KEY (k, c))')
    cql.execute(f'UPDATE tagged SET tags = {{1}} WHERE k = 0 AND c IN {tuple(range(1200))}')
    result = cql.execute('SELECT tags FROM tagged WHERE k = 0')
    assert len(list(result)) == 1200 and not result.response_future.warnings
