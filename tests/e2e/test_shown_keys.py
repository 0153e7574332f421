"""Marked keys and masked values must reach only those who may read them."""

import base64
import concurrent.futures
import contextlib
import json
import re
import time
import urllib.error
import urllib.request

import pytest
from cassandra import ReadFailure, Unauthorized, WriteFailure

import clusters
import helenus
from test_access import FEATURES, PASSWORDS, closed, connect
from test_snapshots import nodetool

pytestmark = pytest.mark.slow
KEY, MASKED = 'plainmark', 'maskedmark'
# Low limits, so that everything that can report a partition or a statement does.
LIMITS = ('--partition-size-warn-threshold=1B', '--partition-tombstones-warn-threshold=1',
          '--min-tracked-partition-size=1B', '--min-tracked-partition-tombstone-count=1',
          '--tombstone-warn-threshold=1', '--tombstone-failure-threshold=5',
          '--column-value-size-warn-threshold=1B', '--items-per-collection-warn-threshold=1',
          '--collection-size-warn-threshold=1B', '--batch-size-warn-threshold=1KiB',
          '--slow-query-log-timeout=1ms', '--log-level=debug')
SCHEMA = (
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'CREATE TABLE k.plain (p text, c int, v text MASKED WITH DEFAULT, s set<int>, '
    "PRIMARY KEY (p, c)) WITH cdc = {'enabled': true}",
    'CREATE TABLE k.masked (p text MASKED WITH DEFAULT, c int, v text MASKED WITH DEFAULT, '
    's set<int>, PRIMARY KEY (p, c))',
    'CREATE INDEX ON k.masked (v)',
    'CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.plain WHERE v IS NOT NULL AND '
    "p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, p, c) WITH directory = 'on'",
    *(f"CREATE ROLE {role} WITH LOGIN = true AND PASSWORD = '{role}'" for role in ('op', 'reader')),
    *(f'GRANT SELECT ON KEYSPACE system{end} TO op' for end in ('', '_views', '_distributed')),
    'GRANT ALL ON ALL MBEANS TO op',
    'GRANT op TO reader', 'GRANT SELECT ON KEYSPACE k TO reader')


def marks_in(text):
    return {mark for mark in (KEY, MASKED) if mark in text or mark.encode().hex() in text.lower()}


def use_tables(session, trace=False):
    began_us = time.time_ns() // 1000
    for table, key in ('k.plain', KEY), ('k.masked', MASKED):
        row = f"INSERT INTO {table} (p, c, v, s) VALUES ('{key}', %d, '{MASKED}%s', {{1, 2}})"
        for text in (row % (0, ''), row % (1, '') + ' IF NOT EXISTS',
                     row % (0, 'lost') + f' USING TIMESTAMP {began_us}',
                     f"BEGIN BATCH {row % (2, 'x' * 2000)}; DELETE FROM {table} WHERE p = '{key}2';"
                     ' APPLY BATCH',
                     *(f"DELETE FROM {table} WHERE p = '{key}' AND c = {c}" for c in range(3, 12)),
                     f"SELECT * FROM {table} WHERE p = '{key}' AND c < 5",
                     f"SELECT * FROM {table} WHERE p = '{key}'",
                     f"SELECT * FROM {table} WHERE v = '{MASKED}' ALLOW FILTERING"):
            with contextlib.suppress(ReadFailure, WriteFailure):
                session.execute_async(text, trace=trace).result()


@pytest.fixture(scope='module')
def planted(tmp_path_factory):
    node = helenus.Node(tmp_path_factory.mktemp('keys') / 'node', PASSWORDS + FEATURES + LIMITS)
    with contextlib.closing(node):
        root = connect(node.start())
        for text in SCHEMA:
            root.execute(text)
        clusters.eventually(lambda: json.loads(
            ask(node, 'viewbuildstatus?keyspace=k&view=by_v')).get('directory', {}).get('in_use'))
        writer = connect(node)
        use_tables(writer, trace=True)
        closed(writer)
        nodetool(node, 'flush')
        clusters.eventually(lambda: re.search(r'Partition k\.\S*by_v', node.log_text()))
        yield node, root
        closed(root)


def ask(node, target, role=None, **body):
    headers = {'Content-Type': 'application/json'}
    if role:
        headers['Authorization'] = 'Basic ' + base64.b64encode(f'{role}:{role}'.encode()).decode()
    path = target if target.startswith('/') else '/api/v1/' + target
    request = urllib.request.Request(f'http://{node.host}:{node.admin_port}{path}',
                                     json.dumps(body).encode() if body else None, headers)
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.read().decode()
    except urllib.error.HTTPError as e:
        return e.read().decode()


@pytest.mark.parametrize('role', [None, 'op', 'reader'])
def test_every_route_that_reads(planted, role):
    node, _ = planted
    rows = (helenus.ROOT / 'server/admin/routes.def').read_text()
    routes = re.findall(r'^X\("(.*?)", GET', rows, re.M) + ['/jolokia/read/*:*']
    assert len(routes) > 50
    for route in routes:
        for query in '', '?keyspace=k&table=plain', '?keyspace=k&table=masked':
            expected = {KEY} if (route, role) == ('tablestats', 'reader') else set()
            assert marks_in(ask(node, route + query, role)) == expected, route + query


def test_nodetool_shows_keys_to_the_owner_but_not_after_a_wrong_password(planted):
    node, _ = planted
    assert marks_in(nodetool(node, 'tablestats', 'k')) == {KEY}
    shown = nodetool(node, '-u', 'reader', '-pw', 'wrong', 'tablestats', 'k')
    assert 'token(' in shown and not marks_in(shown)


@pytest.mark.parametrize('role, expected', [('op', set()), ('reader', {KEY})])
def test_toppartitions(planted, role, expected):
    node, root = planted

    def sample():
        with concurrent.futures.ThreadPoolExecutor() as pool:
            answer = pool.submit(ask, node, 'toppartitions', role, ms=300, top=100)
            while not answer.done():
                use_tables(root)
        text = answer.result()
        return '"k.plain"' in text and '"k.masked"' in text and text
    assert marks_in(clusters.eventually(sample)) == expected


def test_forcecompact_needs_the_right_to_read_the_key(planted):
    node, _ = planted
    for role, table, missing in ('op', 'plain', 'SELECT'), ('reader', 'masked', 'UNMASK'):
        for route, more in ('forcecompact', {}), ('forcecompact_finish', {'run_on': 'all'}):
            answer = ask(node, route, role, keyspace='k', table=table, tokens=[1], **more)
            assert f'no {missing} permission' in answer
    assert 'error' not in ask(node, 'forcecompact', 'reader', keyspace='k', table='plain',
                              tokens=[1], check=True)
    clusters.eventually(lambda: 'op at 127.0.0.1: forcecompact refused' in node.log_text())


def test_every_system_table(planted):
    node, root = planted
    tables = [f'{row[0]}.{json.dumps(row[1])}' for schema in ('schema', 'virtual_schema')
              for row in root.execute(f'SELECT keyspace_name, table_name FROM system_{schema}.tables')
              if row[0] != 'k']
    op = connect(node, 'op')
    found = {}
    for table in tables:
        with contextlib.suppress(Unauthorized):
            found[table] = marks_in(str(list(op.execute(f'SELECT JSON * FROM {table}'))))
    closed(op)
    assert len(found) > 80
    assert not {table: marks for table, marks in found.items() if marks}


def test_maintenance_and_the_server_log(planted):
    node, _ = planted
    for route in 'verify', 'scrub', 'garbagecollect', 'cleanup', 'repair':
        assert not marks_in(ask(node, route, 'op', keyspace='k')), route
    assert KEY in node.log_text()
    assert [line for line in node.log_text().splitlines() if MASKED in marks_in(line)] == []
