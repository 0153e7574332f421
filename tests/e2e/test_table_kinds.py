"""What commands and the table guardrail do with each kind of table in
cql/schema/table_kinds.def."""

import json
import os
import pathlib
import re

import pytest

import clusters
import helenus
from sstables import write
from sstables.importing import ONE, nodetool, one_row, plain_table

import cqlwire  # isort: skip (helenus.py finds it)

IMPORT = 0x49
KINDS = re.findall(r'^X\((\w+),', (pathlib.Path(__file__).parents[2]
                                   / 'cql/schema/table_kinds.def').read_text(), re.M)
NOT_WRITTEN = 'only on tables that clients write'
# For each kind: a table, a partition key, and the reasons for which import and forcecompact refuse
# it. A directory is named after its slot.
EXAMPLES = {
    'USER': ('ks.t', '1', None, None),
    'VIEW': ('ks.by_c', '1', 'is a materialized view', 'is a materialized view'),
    'ENTRIES': ('ks.by_v', '01', 'Unknown keyspace/cf pair', 'Unknown table'),
    'DIRECTORY': ('ks.by_c-directory-134', '01', 'is the directory of a view', NOT_WRITTEN),
    'CHANGE_LOG': ('ks.t_scylla_cdc_log', '01' * 16, 'is a change log', NOT_WRITTEN),
    'ROUNDS': ('lwt.helenus_rounds', '01', 'is Paxos state', NOT_WRITTEN),
    'TOKENS': ('dyn.request-tokens', '1', 'is the table of request tokens', NOT_WRITTEN),
    'ITEMS': ('dyn.items', 'a', "is a table of DynamoDB's API", None),
    'LOCAL': ('system.hints', '1', 'is a system table', 'is not replicated'),
    'VIRTUAL': ('system_views.clients', '1', 'is a system table', 'is not replicated'),
    'MADE': ('system.local', 'local', 'is a system table', 'is not replicated'),
    'SYSTEM': ('system_distributed.partition_denylist', 'a:b', 'is a system table', NOT_WRITTEN),
}


@pytest.fixture(scope='module')
def node():
    if os.environ.get('HELENUS_E2E_HOST'):
        pytest.skip('needs a process of its own')
    with helenus.target(('--materialized-views-enabled', 'true')) as node:
        c = plain_table(node, "WITH cdc = {'enabled': true}")
        c.query(f'CREATE KEYSPACE lwt WITH replication = {ONE}')
        c.query('CREATE TABLE lwt.helenus_rounds (key blob, table_id uuid, promised blob, '
                'accepted blob, committed blob, PRIMARY KEY (key, table_id))')
        c.query('CREATE INDEX by_v ON ks.t (v)')
        c.query('CREATE MATERIALIZED VIEW ks.by_c AS SELECT * FROM ks.t WHERE k IS NOT NULL AND '
                "c IS NOT NULL PRIMARY KEY (c, k) WITH directory = 'on'")
        c.query('INSERT INTO ks.t (k, c, v) VALUES (1, 1, 0x01)')
        c.query('INSERT INTO system_distributed.partition_denylist (ks_name, table_name, key) '
                "VALUES ('other', 't', 0x01)")
        clusters.eventually(lambda: 'by_c-directory-' in nodetool(node, 'tablestats', 'ks'))
        definition = {'KeySchema': [{'AttributeName': 'p', 'KeyType': 'HASH'}],
                      'AttributeDefinitions': [{'AttributeName': 'p', 'AttributeType': 'S'}]}
        c.query(f'CREATE KEYSPACE dyn WITH replication = {ONE}')
        c.query('CREATE TABLE dyn.items (pk text PRIMARY KEY, item text, size int) WITH '
                f"transactional_mode = 'mixed_reads' AND dynamodb = '{json.dumps(definition)}'")
        yield node


def kinds_among(tables):
    return {kind for kind in KINDS if EXAMPLES[kind][0] in tables}


@pytest.mark.parametrize('kind', KINDS)
def test_import(node, tmp_path, kind):
    table, _, refusal, _ = EXAMPLES[kind]
    write.write(tmp_path / 't', 1, one_row(2))
    said = nodetool(node, 'import', *table.split('.'), tmp_path / 't', status=int(bool(refusal)))
    if refusal:
        assert refusal in said
    else:
        assert node.connect().query(f'SELECT * FROM {table} WHERE k = 2').rows


def test_a_client_cannot_import_into_a_change_log(node):
    with pytest.raises(cqlwire.CqlError, match='is a change log'):
        node.connect().call(IMPORT,
                            b'\0\1' + cqlwire.string('ks') + cqlwire.string('t_scylla_cdc_log'))


@pytest.mark.parametrize('kind', KINDS)
def test_forcecompact(node, kind):
    table, key, _, refusal = EXAMPLES[kind]
    said = nodetool(node, 'forcecompact', *table.split('.'), key, status=int(bool(refusal)))
    assert (refusal or 'Purging on all replicas') in said


def test_snapshot(node):
    nodetool(node, 'snapshot', '-t', 'all')
    listed = re.findall(r'^all +(\S+) +(\S+)', nodetool(node, 'listsnapshots'), re.M)
    assert kinds_among(['.'.join(names) for names in listed]) == {'USER', 'ITEMS', 'SYSTEM'}
    for kind in 'DIRECTORY', 'CHANGE_LOG', 'ROUNDS', 'TOKENS':
        assert 'cannot contain' in nodetool(node, 'snapshot', '-kt', EXAMPLES[kind][0], status=1)


def test_backup(node, tmp_path):
    nodetool(node, 'backup', '-t', 'all', tmp_path)
    manifest = json.loads((tmp_path / 'all/manifest.json').read_text())
    assert kinds_among([t['table'] for t in manifest['tables']]) == {'USER', 'ITEMS'}


def test_the_guardrail_counts_only_the_tables_and_the_change_log(node):
    nodetool(node, 'setguardrailsconfig', 'tables_threshold', '4', '4')
    c = node.connect()
    c.query('CREATE TABLE ks.last (k int PRIMARY KEY)')
    with pytest.raises(cqlwire.CqlError, match='more than 4 tables'):
        c.query('CREATE TABLE ks.more (k int PRIMARY KEY)')
