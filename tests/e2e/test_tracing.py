"""Tracing: what a driver and cqlsh are told of a request that they asked to have traced."""

import datetime
import os
import pathlib
import re
import subprocess
import sys
import uuid

import pytest
from cassandra import ConsistencyLevel

import clusters
from test_nodetool import nodetool

CQLSH = pathlib.Path(sys.executable).with_name('cqlsh')


@pytest.fixture
def table(cql):
    cql.execute('CREATE TABLE t (pk int, ck int, v text, PRIMARY KEY (pk, ck))')
    for i in range(30):
        cql.execute(f"INSERT INTO t (pk, ck, v) VALUES ({i % 3}, {i}, 'v{i}')")
    return cql


def traced(cql, statement, values=None):
    result = cql.execute(statement, values, trace=True)
    return result.get_query_trace(max_wait_sec=20)


def activities(trace):
    return [e.description for e in trace.events]


def test_a_write(table):
    trace = traced(table, "INSERT INTO t (pk, ck, v) VALUES (1, 100, 'x')")
    assert trace.trace_id.version == 1
    assert trace.request_type == 'Execute CQL3 query'
    assert trace.client == '127.0.0.1' and trace.coordinator == '127.0.0.1'
    assert trace.parameters == {'query': "INSERT INTO t (pk, ck, v) VALUES (1, 100, 'x')",
                                'consistency_level': 'LOCAL_ONE',
                                'serial_consistency_level': 'SERIAL', 'page_size': '5000'}
    assert trace.duration.total_seconds() > 0
    found = activities(trace)
    order = ["Parsing INSERT INTO t (pk, ck, v) VALUES (1, 100, 'x')", 'Preparing statement',
             'Determining replicas for mutation', 'Appending to commitlog', 'Adding to t memtable']
    assert [a for a in found if a in order] == order
    elapsed = [e.source_elapsed for e in trace.events]
    assert elapsed == sorted(elapsed) and elapsed[-1] <= trace.duration
    assert all(e.source == '127.0.0.1' and e.thread_name for e in trace.events)
    assert abs((datetime.datetime.utcnow() - trace.started_at).total_seconds()) < 3600


@pytest.mark.skipif('HELENUS_E2E_HOST' in os.environ, reason='Cassandra keeps them')
def test_passwords_are_not_kept(cql):
    for statement in ("CREATE ROLE traced_role WITH PASSWORD = 'hushhush'",
                      "ALTER ROLE traced_role WITH PASSWORD 'hushhush"):
        with pytest.raises(Exception):
            cql.execute(statement, trace=True)

    def kept():
        texts = [dict(r.parameters or {}).get('query', '') for r in cql.execute(
            'SELECT parameters FROM system_traces.sessions')]
        return [t for t in texts if 'traced_role' in t]
    clusters.eventually(lambda: len(kept()) == 2, 20, 'the traces')

    def events():
        rows = cql.execute('SELECT activity FROM system_traces.events')
        return [r.activity for r in rows if 'traced_role' in r.activity]
    clusters.eventually(lambda: len(events()) == 2, 20, 'the events')
    assert all(text.endswith(' *******') for text in kept() + events())
    assert 'hushhush' not in str(kept() + events())


@pytest.mark.parametrize('query, words', [
    ('SELECT * FROM t WHERE pk = 1 AND ck = 4', ['Executing single-partition query on t',
                                                 'Read 1 live rows and 0 tombstone cells']),
    ('SELECT * FROM t WHERE pk = 1 AND ck > 4 AND ck < 20',
     ['Executing single-partition query on t', 'Read 5 live rows and 0 tombstone cells']),
    ('SELECT * FROM t', ['Computing ranges to query']),
    ("BEGIN BATCH INSERT INTO t (pk, ck) VALUES (1, 1); INSERT INTO t (pk, ck) VALUES (2, 1); "
     "APPLY BATCH",
     ['Determining replicas for atomic batch', 'Adding to t memtable']),
    ('DELETE FROM t WHERE pk = 1', ['Determining replicas for mutation', 'Adding to t memtable']),
    ('CREATE TABLE u (a int PRIMARY KEY)', ['Preparing statement']),
    ('TRUNCATE t', ['Preparing statement']),
    ('SELECT * FROM system.local', ['Preparing statement']),
])
def test_other_statements(table, query, words):
    found = activities(traced(table, query))
    assert found[0] == f'Parsing {query}'
    at = 0
    for word in words:
        assert word in found[at:], found
        at = found.index(word, at)


def test_prepared_statements_show_their_values(table):
    statement = table.prepare('INSERT INTO t (pk, ck, v) VALUES (?, :c, ?)')
    trace = traced(table, statement, {'pk': 1, 'c': 2, 'v': "it's" + 'é' * 2000})
    p = trace.parameters
    assert trace.request_type == 'Execute CQL3 prepared query'
    assert p['query'] == 'INSERT INTO t (pk, ck, v) VALUES (?, :c, ?)'
    assert p['bound_var_0_pk'] == '1' and p['bound_var_1_c'] == '2'
    assert p['bound_var_2_v'].startswith("'it''sééé") and p['bound_var_2_v'].endswith("é...'")
    assert len(p['bound_var_2_v']) == 1004
    assert not any(a.startswith('Parsing') for a in activities(trace))


def test_batches_of_the_protocol(table):
    from cassandra.query import BatchStatement, BatchType
    batch = BatchStatement(BatchType.UNLOGGED)
    batch.add("INSERT INTO t (pk, ck) VALUES (1, 1)")
    batch.add("INSERT INTO t (pk, ck) VALUES (2, 1)")
    trace = table.execute(batch, trace=True).get_query_trace(max_wait_sec=20)
    assert trace.request_type == 'Execute batch of CQL3 queries'
    assert trace.parameters == {'consistency_level': 'LOCAL_ONE',
                                'serial_consistency_level': 'SERIAL'}
    assert activities(trace).count('Adding to t memtable') == 2


@pytest.mark.parametrize('query', ['SELEKT', 'SELECT * FROM nosuch',
                                   "INSERT INTO t (pk, ck, v) VALUES (1, 1, 1)"])
def test_failures_are_traced_too(table, query):
    future = table.execute_async(query, trace=True)
    with pytest.raises(Exception):
        future.result()
    assert activities(future.get_query_trace(max_wait=20))[0] == f'Parsing {query}'


def test_rows_expire_after_a_day(table):
    trace = traced(table, 'SELECT * FROM t WHERE pk = 0')
    session = table.execute('SELECT TTL(duration), TTL(request), TTL(started_at), command FROM '
                            'system_traces.sessions '
                            'WHERE session_id = %s', (trace.trace_id,)).one()
    assert all(86000 < x <= 86400 for x in session[:3]) and session[3] == 'QUERY'
    for row in table.execute('SELECT TTL(activity) FROM system_traces.events WHERE session_id = %s',
                             (trace.trace_id,)):
        assert 86000 < row[0] <= 86400


def test_untraced_requests_leave_nothing(table):
    assert table.execute('SELECT * FROM t').get_query_trace() is None
    marker = uuid.uuid4().hex
    table.execute(f"INSERT INTO t (pk, ck, v) VALUES (1, 1, '{marker}')")
    traced(table, 'SELECT * FROM t WHERE pk = 0')
    rows = table.execute('SELECT parameters FROM system_traces.sessions')
    assert not any(marker in (r.parameters or {}).get('query', '') for r in rows)


@pytest.mark.parametrize('version', [3, 4, 5])
def test_every_protocol_version(server, keyspace, version):
    """The id stands in front of warnings, whatever the version and the compression."""
    c = server.connect(version)
    c.query(f'CREATE TABLE {keyspace}.w (a int PRIMARY KEY, b blob)')
    c.close()
    from conftest import cluster_on
    cluster = cluster_on(server, protocol_version=version, compression=True)
    try:
        session = cluster.connect(keyspace)
        inserts = ' '.join(f'INSERT INTO w (a, b) VALUES ({i}, 0x{"00" * 500});' for i in range(20))
        result = session.execute(f'BEGIN UNLOGGED BATCH {inserts} APPLY BATCH', trace=True)
        assert result.get_query_trace(max_wait_sec=20).duration is not None
        if version >= 4:
            assert result.response_future.warnings
    finally:
        cluster.shutdown()


@pytest.mark.skipif(not CQLSH.exists(), reason=f'{CQLSH} is not installed')
@pytest.mark.slow
def test_cqlsh(server, keyspace, tmp_path):
    done = subprocess.run([CQLSH, '--no-color', '-k', keyspace, '--request-timeout=60', server.host,
                           str(server.port)],
                          input="CREATE TABLE t (a int PRIMARY KEY, b text);\nTRACING ON;\nINSERT "
                                "INTO t (a, b) VALUES (1, 'x');\n"
                                'SELECT * FROM t WHERE a = 1;\nTRACING OFF;\nSELECT b FROM '
                                't;\nTRACING\n',
                          capture_output=True, text=True, timeout=120,
                          env={'HOME': str(tmp_path), 'PATH': '/usr/bin:/bin', 'LANG': 'C.UTF-8',
                               'COLUMNS': '200'})
    out = done.stdout
    assert done.returncode == 0, out + done.stderr
    sessions = re.findall(r'Tracing session: ([0-9a-f-]{36})', out)
    assert len(sessions) == 2 and len(set(sessions)) == 2
    assert re.search(r' activity +\| timestamp +\| source +\| source_elapsed +\| client', out)
    for words in ('Execute CQL3 query', 'Adding to t memtable',
                  'Executing single-partition query on t', 'Request complete'):
        assert words in out, out
    shown = [int(x) for x in re.findall(r'\| 127\.0\.0\.1 \| +(\d+) \| 127\.0\.0\.1', out)]
    assert len(shown) > 8 and shown[0] == 0 and max(shown) > 0
    assert out.count('(1 rows)') == 2 and 'TRACING is OFF' in out


def test_system_traces_is_described(cql):
    text = '\n'.join(r.create_statement for r in cql.execute('DESCRIBE KEYSPACE system_traces'))
    for words in ("CREATE KEYSPACE system_traces WITH replication = {'class': 'SimpleStrategy', "
                  "'replication_factor': '2'}",
                  'CREATE TABLE system_traces.events (', 'CREATE TABLE system_traces.sessions (',
                  'parameters map<text, text>',
                  "comment = 'tracing events'"):
        assert words in text


@pytest.mark.slow
def test_a_cluster(cluster):
    """Each replica says what it did, also one of another datacenter that was written to through its
    neighbour."""
    here = cluster.of('us-east')[0]
    session = cluster.session(here)
    cluster.keyspace(session, 'ks')
    # Else a third replica is asked when one is slow.
    session.execute("CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH speculative_retry = 'NONE'")

    def sources(text, level):
        # Not at the default, LOCAL_ONE: both replicas of a trace may live in the other datacenter.
        future = session.execute_async(clusters.statement(text, level), trace=True)
        future.result()
        trace = future.get_query_trace(20, query_cl=ConsistencyLevel.ALL)
        assert trace.coordinator == here
        found = {}
        for event in trace.events:
            found.setdefault(event.source, []).append(event.description)
            assert event.source_elapsed.total_seconds() < 10
        return found

    writes = sources('INSERT INTO ks.t (k, v) VALUES (1, 1)', 'ALL')
    assert set(writes) == set(cluster.nodes)
    for node in cluster.nodes:
        assert 'Adding to t memtable' in writes[node]
        if node != here:
            assert any(d.startswith('MUTATION_REQ message received from /') for d in writes[node])
            assert any(d.startswith('Enqueuing response to /') for d in writes[node])
    assert any(d.startswith('Sending MUTATION_REQ message to /') for d in writes[here])
    reads = sources('SELECT v FROM ks.t WHERE k = 1', 'LOCAL_QUORUM')
    # A replica that has been slow before may get a probe.
    assert len(reads) >= 2 and set(reads) <= set(cluster.of('us-east'))
    assert all('Executing single-partition query on t' in steps for steps in reads.values())
    assert set(sources('SELECT v FROM ks.t', 'ALL')) == set(cluster.nodes)


@pytest.mark.slow
def test_a_digest_mismatch(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'num_tokens=4', 'hinted_handoff_enabled=false',
                           'auto_repair.enabled=false')
    here, other = cluster.nodes
    session = cluster.session(here)
    cluster.keyspace(session, 'ks')
    for name in 't', 'empty':
        session.execute(f'CREATE TABLE ks.{name} (k int PRIMARY KEY)')
    cluster.stop(other)
    cluster.sees(here, 'ks.empty')
    session.execute(clusters.statement('INSERT INTO ks.t (k) VALUES (1)', 'ONE'))
    cluster.start(other)
    cluster.sees(here, 'ks.empty')
    read = clusters.statement('SELECT * FROM ks.t WHERE k = 1', 'ALL')
    for mismatches in 1, 0:  # The first read repairs the row.
        trace = session.execute(read, trace=True).response_future.get_query_trace(
            20, query_cl=ConsistencyLevel.ALL)
        assert str(activities(trace)).count('Digest mismatch') == mismatches


@pytest.mark.slow
def test_system_keyspaces_do_not_hold_up_a_replacement(make_cluster):
    """The dead node and the one that is down are the only replicas of some of their ranges."""
    cluster = make_cluster({'dc1': 5}, 'num_tokens=16')
    first, *_, down, dead = cluster.nodes
    cluster.wire(first).query("ALTER KEYSPACE system_distributed WITH replication = "
                              "{'class': 'SimpleStrategy', 'replication_factor': 2}")
    cluster.moved()
    cluster.kill(down, dead)
    clusters.eventually(lambda: nodetool(first, 'status').count('\nDN ') == 2, pause_s=0.2)
    cluster.replace(dead)
    clusters.eventually(lambda: f'\nUN  {dead} ' in nodetool(first, 'status'), pause_s=0.2)
