"""Guardrails: what only superusers may do."""

import re
import subprocess
import time

import pytest
from cassandra import InvalidRequest, ReadFailure

import access_cells
import admin
import clusters
import helenus

OPTIONS = ('--allow-filtering-enabled', 'false', '--group-by-enabled', 'false',
           '--user-timestamps-enabled', 'false', '--alter-table-enabled', 'false',
           '--drop-truncate-table-enabled', 'false', '--drop-keyspace-enabled', 'false',
           '--compact-tables-enabled', 'false', '--tables-warn-threshold', '1',
           '--tables-fail-threshold', '2', '--columns-per-table-fail-threshold', '3',
           '--keyspaces-fail-threshold', '1', '--fields-per-udt-fail-threshold', '1')
REFUSED = {
    'SELECT * FROM k.t WHERE b = 1 ALLOW FILTERING':
        'allow_filtering violated: Querying with ALLOW FILTERING is not allowed. ALLOW FILTERING '
        'can potentially visit all the data in the table and have unpredictable performance.',
    'SELECT count(*) FROM k.t GROUP BY a':
        'group_by violated: GROUP BY functionality is not allowed',
    'INSERT INTO k.t (a, b) VALUES (1, 1) USING TIMESTAMP 1':
        'user_timestamps violated: User provided timestamps (USING TIMESTAMP) is not allowed',
    'BEGIN BATCH DELETE FROM k.t USING TIMESTAMP 1 WHERE a = 1; APPLY BATCH':
        'user_timestamps violated: User provided timestamps (USING TIMESTAMP) is not allowed',
    'ALTER TABLE k.t ADD c int':
        'alter_table violated: User access to ALTER TABLE statement for column mutation is not '
        'allowed',
    'TRUNCATE k.t': 'drop_truncate_table_enabled violated: DROP and TRUNCATE TABLE functionality '
                    'is not allowed',
    'DROP TABLE k.t': 'drop_truncate_table_enabled violated: DROP and TRUNCATE TABLE functionality '
                      'is not allowed',
    'DROP KEYSPACE k':
        'drop_keyspace_enabled violated: DROP KEYSPACE functionality is not allowed',
    'CREATE TABLE k.c (a int PRIMARY KEY, b int) WITH COMPACT STORAGE':
        'compact_tables violated: Creation of new COMPACT STORAGE tables is not allowed',
    'CREATE TABLE k.x (a int PRIMARY KEY)':
        'tables violated: Cannot have more than 2 tables, aborting the creation of table x',
    'CREATE TABLE k.x (a int PRIMARY KEY, b int, c int, d int)':
        'columns_per_table violated: Tables cannot have more than 3 columns, but 4 provided for '
        'table x',
    "CREATE KEYSPACE l WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}":
        'keyspaces violated: Cannot have more than 1 keyspaces, aborting the creation of keyspace '
        'l',
    'CREATE TYPE k.u (a int, b int)':
        'fields_per_udt violated: User types cannot have more than 1 columns, but 2 provided for '
        'user type u.',
}


def refusals(session):
    found = {}
    for statement in REFUSED:
        try:
            session.execute(statement)
        except InvalidRequest as e:
            found[statement] = str(e).partition('message="Guardrail ')[2].removesuffix('"')
    return found


def make_tables(session):
    session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 1}")
    session.execute('CREATE TABLE k.t (a int PRIMARY KEY, b int)')
    return session.execute('CREATE TABLE k.second (a int PRIMARY KEY)')


@pytest.mark.parametrize('closed', [False, True])
def test_guardrails(make_node, closed):
    options = ('--authenticator', 'PasswordAuthenticator') if closed else ()
    node = make_node(*OPTIONS, *options).start()
    root = access_cells.connect(node.host, node.port, closed and 'cassandra', 'cassandra')
    made = make_tables(root)
    session = root
    if closed:
        assert not made.response_future.warnings
        root.execute("CREATE ROLE bob WITH LOGIN = true AND PASSWORD = 'bob'")
        root.execute('GRANT ALL ON ALL KEYSPACES TO bob')
        session = access_cells.connect(node.host, node.port, 'bob', 'bob')
    else:
        assert made.response_future.warnings == [
            'Guardrail tables violated: Creating table second, current number of tables 2 exceeds '
            'warning threshold of 1.']
    assert refusals(session) == REFUSED
    shown = subprocess.run([str(helenus.binary().with_name('nodetool')), '-p', str(node.admin_port),
                            'getguardrailsconfig'], capture_output=True, text=True, check=True)
    rows = dict(line.split(None, 1) for line in shown.stdout.splitlines())
    assert rows['group_by_enabled'].strip() == 'false'
    assert rows['tables_threshold'].strip() == '[2, 1]'
    assert rows['table_properties_warned'].strip() == '[]'
    # What was prepared is no way around them; what they do not name goes on.
    with pytest.raises(InvalidRequest):
        session.execute(session.prepare('SELECT * FROM k.t WHERE b = ? ALLOW FILTERING'), (1,))
    session.execute('SELECT * FROM k.t')
    session.execute('SELECT * FROM system.local WHERE cluster_name = \'x\' ALLOW FILTERING')
    if closed:
        assert not any(refusals(root).values())
        session.cluster.shutdown()
    root.cluster.shutdown()


VALUES = ('--read-consistency-levels-disallowed', 'ALL', '--write-consistency-levels-warned', 'ANY',
          '--page-size-fail-threshold', '100', '--partition-keys-in-select-fail-threshold', '2',
          '--in-select-cartesian-product-warn-threshold', '1',
          '--column-value-size-fail-threshold', '16B', '--items-per-collection-warn-threshold', '1',
          '--collection-size-fail-threshold', '99B', '--maximum-timestamp-fail-threshold', '1h',
          '--minimum-timestamp-warn-threshold', '1h',
          '--read-before-write-list-operations-enabled', 'false',
          '--non-partition-restricted-index-query-enabled', 'false',
          '--intersect-filtering-query-enabled', 'false',
          '--secondary-indexes-per-table-fail-threshold', '1',
          '--uncompressed-tables-enabled', 'false', '--zero-ttl-on-twcs-enabled', 'false',
          '--vector-dimensions-fail-threshold', '2',
          '--minimum-replication-factor-fail-threshold', '1',
          '--maximum-replication-factor-fail-threshold', '3', '--use-statements-enabled', 'false',
          '--table-properties-disallowed', 'caching', '--table-properties-ignored', 'comment')
TABLE = ('CREATE TABLE g.t (k int, c int, v text, w text, l list<int>, m map<text, int>, '
         "PRIMARY KEY (k, c)) WITH comment = 'left out'")
# What is said to each statement, a warning or the error.
SAID = {
    'SELECT * FROM g.t WHERE k = 1 USING CONSISTENCY ALL':
        'read_consistency_levels violated: Provided values [ALL] are not allowed for read consistency '
        'levels (disallowed values are: [ALL])',
    'INSERT INTO g.t (k, c) VALUES (1, 1) USING CONSISTENCY ANY':
        'write_consistency_levels violated: Provided values [ANY] are not recommended for write '
        'consistency levels (warned values are: [ANY])',
    'SELECT * FROM g.t WHERE k IN (1, 2, 3)':
        'partition_keys_in_select violated: Aborting query with partition keys in IN clause on table '
        't, number of partition keys 3 exceeds fail threshold of 2.',
    'SELECT * FROM g.t WHERE k = 1 AND c IN (1, 2)':
        'in_select_cartesian_product violated: The cartesian product of the IN restrictions on '
        'clustering key produces 2 values, this exceeds warning threshold of 1.',
    "INSERT INTO g.t (k, c, v) VALUES (1, 1, 'a text that is long')":
        "column_value_size violated: Value of column 'v' has size 19, this exceeds the failure "
        'threshold of 16.',
    "UPDATE g.t SET v = 'a text that is long' WHERE k = 1 AND c = 1 IF w = 'x'": None,
    'UPDATE g.t SET l = l + [1, 2, 3] WHERE k = 1 AND c = 1': 'items_per_collection',
    'UPDATE g.t SET l[0] = 1 WHERE k = 1 AND c = 1':
        'read_before_write_list_operations violated: List operation requiring read before write is '
        'not allowed',
    'INSERT INTO g.t (k, c, v) VALUES (1, 1, \'x\') USING TIMESTAMP 9000000000000000': 'maximum_timestamp',
    'INSERT INTO g.t (k, c, v) VALUES (1, 1, \'x\') USING TIMESTAMP 1': 'minimum_timestamp',
    "SELECT * FROM g.t WHERE v = 'x'": 'non_partition_restricted_index_query_enabled',
    "SELECT * FROM g.t WHERE k = 1 AND v = 'x' AND w = 'y' ALLOW FILTERING USING CONSISTENCY QUORUM":
        'intersect_filtering_query',
    'CREATE INDEX ON g.t (w)':
        'secondary_indexes_per_table violated: Tables cannot have more than 1 secondary indexes, '
        'aborting the creation of secondary index t',
    "CREATE TABLE g.u (k int PRIMARY KEY) WITH compression = {'enabled': 'false'}":
        'uncompressed_tables_enabled violated: Uncompressed table is not allowed',
    "CREATE TABLE g.u (k int PRIMARY KEY) WITH compaction = {'class': 'TimeWindowCompactionStrategy'}":
        'zero_ttl_on_twcs',
    'CREATE TABLE g.u (k int PRIMARY KEY, v vector<float, 3>)':
        'vector_dimensions violated: Column v has a vector of 3 dimensions, this exceeds the failure '
        'threshold of 2.',
    "CREATE KEYSPACE h WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 4}":
        'maximum_replication_factor violated: The keyspace h has a replication factor of 4, above the '
        'failure threshold of 3.',
    "ALTER TABLE g.t WITH caching = {'keys': 'ALL'}":
        'table_properties violated: Provided values [caching] are not allowed for Table Properties '
        '(disallowed values are: [caching])',
}


def test_timestamps_in_nanoseconds(cql):
    cql.execute('CREATE TABLE t (k int PRIMARY KEY, v int)')
    ns, insert = time.time_ns(), 'INSERT INTO t (k, v) VALUES (1, 1)'
    for text in (f'{insert} USING TIMESTAMP {ns}',
                 f'BEGIN BATCH USING TIMESTAMP {ns} DELETE FROM t WHERE k = 2; {insert} APPLY BATCH'):
        with pytest.raises(InvalidRequest, match='maximum_timestamp.*in nanoseconds'):
            cql.execute(text)
    generator = cql.cluster.timestamp_generator
    cql.cluster.timestamp_generator = time.time_ns
    try:
        with pytest.raises(InvalidRequest, match='in nanoseconds'):
            cql.execute(insert)
    finally:
        cql.cluster.timestamp_generator = generator
    cql.execute(f'{insert} USING TIMESTAMP {ns // 1000 + 2 * 86400 * 10**6}')
    cql.execute(f'DELETE FROM t USING TIMESTAMP {ns} WHERE k = 1')
    assert not list(cql.execute('SELECT * FROM t'))


def test_values(make_node):
    """What depends on an execution, and on the properties of tables."""
    node = make_node(*VALUES).start()
    s = access_cells.connect(node.host, node.port, None, None)
    s.default_fetch_size = 50
    s.execute("CREATE KEYSPACE g WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 1}")
    made = s.execute(TABLE)
    assert made.response_future.warnings == [
        'Guardrail table_properties violated: Ignoring provided values [comment] as they are not '
        'supported for Table Properties (ignored values are: [comment])']
    assert 'left out' not in s.execute('DESCRIBE TABLE g.t').one().create_statement
    s.execute('CREATE INDEX ON g.t (v)')
    wrong = {}
    for statement, wanted in SAID.items():
        try:
            said = s.execute(statement).response_future.warnings or []
        except InvalidRequest as e:
            said = [str(e).partition('message="')[2].removesuffix('"')]
        if not any(t.startswith(f'Guardrail {wanted or ""}') for t in said) if wanted else said:
            wrong[statement] = said
    assert not wrong, wrong
    with pytest.raises(InvalidRequest, match='USE statements prohibited'):
        s.execute('USE g')
    with pytest.raises(InvalidRequest, match='column_value_size'):  # whose condition holds
        s.execute(s.prepare('UPDATE g.t SET v = ? WHERE k = 1 AND c = 1 IF w = null'), ('y' * 17,))
    s.default_fetch_size = 101
    with pytest.raises(InvalidRequest, match='page size 101 exceeds fail threshold of 100'):
        s.execute('SELECT * FROM g.t')
    s.cluster.shutdown()


def open_table(node):
    s = access_cells.connect(node.host, node.port, None, None)
    s.execute("CREATE KEYSPACE g WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 1}")
    s.execute('CREATE TABLE g.t (k int, p text, c int, v blob, PRIMARY KEY ((k, p), c))')
    return s


def test_large_partitions(make_node):
    """Told in the log when they are flushed, and as a whole when the node purges."""
    node = make_node('--partition-size-warn-threshold', '3000B', '--partition-size-fail-threshold',
                     '8000B', '--partition-tombstones-warn-threshold', '5').start()
    s, commands = open_table(node), admin.Admin(node.host, node.directory, node.admin_port)
    insert = s.prepare('INSERT INTO g.t (k, p, c, v) VALUES (?, ?, ?, ?)')
    for flush in range(5):
        for c in range(20):
            s.execute(insert, (1, 'a', 20 * flush + c, bytes(100)))
            s.execute(insert, (2, 'small', c, b'1'))
        commands.post('flush')
    assert 'Guardrail' not in node.log_text()
    commands.post('garbagecollect')
    line = re.compile(r'Guardrail partition_size violated: Partition g\.t:1:a in shard \d+ has size '
                      r'1\d{4}, this exceeds the failure threshold of 8000\. Too large partitions '
                      r'can cause performance problems\.')
    clusters.eventually(lambda: line.search(node.log_text()), 30, 'the line of the log')
    for c in range(6):
        s.execute('DELETE FROM g.t WHERE k = 2 AND p = %s AND c = %s', ('small', c))
    commands.post('flush')
    clusters.eventually(lambda: re.search(
        r'partition_tombstones violated: Partition g\.t:2:small in shard \d+ has 6 tombstones, this '
        r'exceeds the warning threshold of 5\.', node.log_text()), 30, 'the line of the log')
    assert node.log_text().count('partition_tombstones') == 1
    s.cluster.shutdown()


def nodetool(node, *arguments):
    done = subprocess.run([str(helenus.binary().with_name('nodetool')), '-h', node.host, '-p',
                           str(node.admin_port), *arguments], capture_output=True, text=True)
    return done.stdout + done.stderr


def test_full_disks(make_node):
    node = make_node('--data-disk-usage-percentage-fail-threshold', '90',
                     '--data-disk-usage-max-disk-size', '1KiB').start()
    s = open_table(node)
    insert = 'INSERT INTO g.t (k, p, c) VALUES (1, \'a\', 1)'

    def refusal():
        try:
            return str(s.execute(insert).response_future.warnings)
        except InvalidRequest as e:
            return str(e)

    clusters.eventually(lambda: 'replica_disk_usage violated: Write request failed because disk '
                                'usage exceeds failure threshold' in refusal(), 30, 'the refusal')
    assert re.search(r'Local data disk usage \d+%\(Full\) exceeds failure threshold of 90%, will stop '
                     'accepting writes', node.log_text())
    s.execute('SELECT * FROM g.t')
    assert nodetool(node, 'setguardrailsconfig', 'data_disk_usage_percentage_threshold', '-1',
                    '90') == ''
    clusters.eventually(lambda: 'Replica disk usage exceeds warning threshold' in refusal(), 30,
                        'the warning')
    assert refusal() == 'None'  # once in a while
    assert re.search(r'DISK_USAGE:\d+:STUFFED', nodetool(node, 'gossipinfo'))
    s.cluster.shutdown()


def test_size_of_reads(make_node):
    node = make_node('--read-thresholds-enabled', 'true', '--local-read-size-warn-threshold',
                     '10KiB', '--local-read-size-fail-threshold', '100KiB').start()
    s = open_table(node)
    insert = s.prepare('INSERT INTO g.t (k, p, c, v) VALUES (1, ?, ?, ?)')
    for p, size in (('s', 100), ('m', 5000), ('l', 50_000)):
        for c in range(4):
            s.execute(insert, (p, c, bytes(size)))
    query = "SELECT v FROM g.t WHERE k = 1 AND p = '%s'"
    assert not s.execute(query % 's').response_future.warnings
    warning, = s.execute(query % 'm').response_future.warnings
    assert re.fullmatch(r'1 nodes loaded over 20\d{3} bytes and issued local read size warnings for '
                        r'query SELECT \* FROM g\.t; token -?\d+ '
                        r'\(see local_read_size_warn_threshold\)', warning)
    for text in (query % 'l', 'SELECT * FROM g.t'):
        with pytest.raises(ReadFailure, match='see local_read_size_fail_threshold') as e:
            s.execute(text)
        assert list(e.value.error_code_map.values()) == [4]
    s.cluster.shutdown()


# As Cassandra's nodetool says it.
SETTINGS = {
    (): 'No arguments.',
    ('nothing_here', '1'): 'Guardrail nothing_here not found.',
    ('tables_threshold', '1'): 'tables_threshold is expecting 2 argument values. Getting 1 instead.',
    ('tables_threshold', 'x', 'y'):
        'Error occured when setting the config for setter tables_threshold with arguments [x, y]: '
        'For input string: "x"',
    ('tables_threshold', '10', '20'):
        'Error occured when setting the config for setter tables_threshold with arguments [10, 20]: '
        'The warn threshold 20 for tables_warn_threshold should be lower than the fail threshold 10',
    ('partition_size_threshold', '5', '7'):
        'Error occured when setting the config for setter partition_size_threshold with arguments '
        '[5, 7]: Invalid data storage: 7 Accepted units:[BYTES, KIBIBYTES, MEBIBYTES, GIBIBYTES] '
        'where case matters and only non-negative values are accepted',
    ('group_by_enabled', 'maybe'):
        'Error occured when setting the config for setter group_by_enabled with arguments [maybe]: '
        "Use 'true' or 'false' values for booleans",
    ('read_consistency_levels_disallowed', 'NONE'):
        'Error occured when setting the config for setter read_consistency_levels_disallowed with '
        'arguments [NONE]: No enum constant org.apache.cassandra.db.ConsistencyLevel.NONE',
    ('tables_threshold', '0', '0'):
        'Error occured when setting the config for setter tables_threshold with arguments [0, 0]: '
        'Invalid value for tables_warn_threshold: 0 is not allowed; if attempting to disable use -1',
}


def test_changes_while_it_runs(make_node):
    """They hold for those who are connected, and for what was permitted before."""
    node = make_node().start()
    s = open_table(node)
    prepared = s.prepare('SELECT * FROM g.t WHERE c = ? ALLOW FILTERING')
    s.execute(prepared, (1,))
    for arguments, wanted in SETTINGS.items():
        assert wanted in nodetool(node, 'setguardrailsconfig', '--', *arguments), arguments
    for arguments in (('allow_filtering_enabled', 'false'), ('tables_threshold', '1', 'null'),
                      ('column_value_size_threshold', '2KiB', '1KiB'),
                      ('write_consistency_levels_disallowed', 'ANY,TWO')):
        assert nodetool(node, 'setguardrailsconfig', *arguments) == ''
    with pytest.raises(InvalidRequest, match='allow_filtering violated'):
        s.execute(prepared, (1,))
    with pytest.raises(InvalidRequest, match='Cannot have more than 1 tables'):
        s.execute('CREATE TABLE g.u (k int PRIMARY KEY)')
    rows = dict(line.split(None, 1) for line in nodetool(node, 'getguardrailsconfig').splitlines())
    assert rows['column_value_size_threshold'].strip() == '[2KiB, 1KiB]'
    assert rows['partition_size_threshold'].strip() == '[null, null]'
    shown = {r.name: r.value for r in s.execute('SELECT * FROM system_views.settings')}
    assert shown['allow_filtering_enabled'] == 'false' and shown['tables_fail_threshold'] == '1'
    assert shown['write_consistency_levels_disallowed'] == '[ANY, TWO]'
    assert nodetool(node, 'setguardrailsconfig', 'allow_filtering_enabled', 'true') == ''
    s.execute(prepared, (1,))
    s.cluster.shutdown()


@pytest.mark.slow
def test_lists_while_guardrails_change(make_node):
    """An element is found in the list before the update is built: by then nothing may be guarded."""
    node = make_node().start()
    s, commands = open_table(node), admin.Admin(node.host, node.directory, node.admin_port)
    s.execute('CREATE TABLE g.l (k int PRIMARY KEY, l list<int>)')
    keys = range(50)
    for k in keys:
        s.execute('INSERT INTO g.l (k, l) VALUES (%s, [1, 2])', (k,))
    update = s.prepare('UPDATE g.l SET l[1] = ? WHERE k = ?')
    for n in range(15):
        updates = [s.execute_async(update, (n, k)) for k in keys]
        for most in ('100', '-1'):
            commands.post('setguardrails', name='items_per_collection_threshold',
                          values=[most, '-1'])
            updates += [s.execute_async(update, (n, k)) for k in keys]
        for u in updates:
            u.result()
    assert {tuple(r.l) for r in s.execute('SELECT l FROM g.l')} == {(1, 14)}
    s.cluster.shutdown()
