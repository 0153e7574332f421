"""Operators name DynamoDB tables as applications do, and see the API's requests and clients."""

import gc
import hashlib
import re
import socket
import subprocess

import pytest

import cqlwire
import dynamo
import test_backup
from clusters import eventually
from dynamo import S, create, refused
from test_dynamodb_access import DENIED, make_site, metrics_of, site  # noqa: F401
from test_nodetool_views import COMMANDS, commands_with_tables
from test_snapshots import program

ITEM = {'p': S('a')}
# Each line is run with a table's own name and with its name in CQL.
TAKING = (
    'autorepair force dynamodb {t}', 'cleanup dynamodb {t}', 'compact dynamodb {t}',
    'datapaths dynamodb.{t}', 'disableautocompaction dynamodb {t}',
    'enableautocompaction dynamodb {t}', 'flush dynamodb {t}', 'forcecompact dynamodb {t} a',
    'garbagecollect dynamodb {t}', 'getcompactionthreshold dynamodb {t}',
    'getendpoints dynamodb {t} a', 'profileload dynamodb {t} 1',
    'rebuild_index dynamodb {t} {view}',
    'recompress_sstables dynamodb {t}', 'repair dynamodb {t}', 'scrub dynamodb {t}',
    'snapshot -t a{t} -cf {t} dynamodb', 'snapshot -t b{t} -kt dynamodb.{t}',
    'restoresnapshot -t b{t} -kt dynamodb.{t}',
    'restorebackup --allow-reappearing-rows {directory} dynamodb.{t}',
    'statusautocompaction -a dynamodb {t}', 'tablehistograms dynamodb {t}',
    'tablehistograms dynamodb.{t}', 'tablestats dynamodb.{t}', 'tablestats -F json dynamodb.{t}',
    'toppartitions dynamodb {t} 1', 'upgradesstables -a dynamodb {t}', 'verify -f dynamodb {t}',
    'invalidatepermissionscache --keyspace dynamodb --table {t} someone',
    'relocatesstables dynamodb {t}', 'setcompactionthreshold dynamodb {t} 4 32')
REFUSING = {'import dynamodb {t} {directory}': "dynamodb.{t} is a table of DynamoDB's API",
            'refresh dynamodb {t}': "dynamodb.{t} is a table of DynamoDB's API",
            'getsstables dynamodb {t} a': 'no SSTables',
            'sstablerepairedset dynamodb {t}': 'no SSTables'}
SHOWING = {'datapaths', 'listsnapshots', 'restoresnapshot', 'statusautocompaction',
           'tablehistograms', 'tablestats'}


def hashed(name):
    return re.sub(r'\W', '_', name)[:64] + '_' + hashlib.md5(name.encode()).hexdigest()[:16]


def run(node, *words):
    done = subprocess.run([program(), '-p', str(node.admin_port), *map(str, words)],
                          capture_output=True, text=True, timeout=120)
    return done.returncode, done.stdout + done.stderr


def nodetool(node, *words, status=0):
    code, said = run(node, *words)
    assert code == status, (words, said)
    return said


def fill(db, name, **options):
    create(db, name, {'p': 'S', 'g': 'S'}, GlobalSecondaryIndexes=[dynamo.index('by_g', 'g')],
           **options)
    db.put_item(TableName=name, Item={**ITEM, 'g': S(name)})


def origin_of(db, name):
    """Returns the name of the table into which the item of this one was put."""
    item, = db.scan(TableName=name, IndexName='by_g')['Items']
    return item['g']['S']


@pytest.fixture
def node(make_node):
    node = make_node()
    node.url = dynamo.open_port(node)
    node.db = dynamo.client(node.url)
    return node.start()


def test_no_command_is_forgotten():
    assert commands_with_tables() == {line.split()[0] for line in (*TAKING, *REFUSING)}


def test_nodetool_takes_both_names_and_shows_the_own_one(node, tmp_path):
    name, showing = 'prod-orders.v2', set()
    fill(node.db, name)
    (view,), = node.connect().query('SELECT view_name FROM system_schema.views').rows
    nodetool(node, 'backup', tmp_path)

    def check(command, said):
        # Paths and the tags of this test have the name in CQL.
        assert not re.search(rf'(?<![\w/]){hashed(name)}\b', said), (command, said)
        if re.search(rf'(?<!\w){name}', said):
            showing.add(command)

    for line in (*TAKING, *REFUSING):
        for given in name, hashed(name):
            words = line.format(t=given, directory=tmp_path, view=view.decode()).split()
            said = nodetool(node, *words, status=int(line in REFUSING))
            assert REFUSING.get(line, '').format(t=name) in said
            if words[0] != 'snapshot':  # it repeats its arguments
                check(words[0], said)
    # These take no table, but may print one.
    for command in re.findall(r'^COMMAND\((\w+), "[^"]*", 0, [^,]+, "(?:Show|List)',
                              COMMANDS.read_text(), re.M):
        check(command, run(node, command)[1])
    assert showing >= SHOWING, SHOWING - showing
    # Only the tags of this test have put the name into a path.
    assert {path.name[:len(name) + 1] for folder in (tmp_path, node.directory)
            for path in folder.rglob(f'*{name}*')} == {f'a{name}', f'b{name}'}
    nodetool(node, 'snapshot', '-t', hashed(name), 'dynamodb')
    assert re.search(f'^{hashed(name)} +dynamodb +{name} ', nodetool(node, 'listsnapshots'), re.M)
    assert name not in ''.join(re.findall(r'/\S+', nodetool(node, 'datapaths', 'dynamodb')))
    assert 'dynamodb.prod-typo' in nodetool(node, 'flush', 'dynamodb', 'prod-typo', status=1)


def test_repairs_of_two_nodes(make_cluster):
    cluster = make_cluster({'dc1': 2}, f'dynamodb_port={dynamo.PORT}')
    node = cluster.nodes[0]
    fill(dynamo.client(dynamo.url_of(node)), 'a.b')
    said = test_backup.nodetool(node, 'repair', 'dynamodb', 'a.b')
    said += test_backup.nodetool(node, 'autorepair', 'force', 'dynamodb', 'a.b')
    said += eventually(lambda: re.search(r'(?s).*\ba\.b\s.*', test_backup.nodetool(
        node, 'autorepairstatus', 'dynamodb')))[0]
    said += test_backup.nodetool(node, 'repair_admin', 'list', '--all')
    assert not re.search(rf'\b{hashed("a.b")}\b', said), said


def test_restores(node, tmp_path):
    db, c = node.db, node.connect()
    fill(db, 'prod-orders')
    fill(db, hashed('not-here'))
    c.query('CREATE TABLE dynamodb.plain (k int PRIMARY KEY)')
    nodetool(node, 'backup', tmp_path)

    def restore(source, into, status=0):
        return nodetool(node, 'restorebackup', '--into', into, tmp_path, f'dynamodb.{source}',
                        status=status)

    copies = {'copy': 'prod-orders', 'prod-orders-before': hashed('prod-orders'),
              'a.b': 'prod-orders', '...': 'prod-orders', 'x-' * 127 + 'x': 'prod-orders'}
    copies |= dict.fromkeys(('helenus_x', 'a_cdc_log', 'y' * 161, 'y' * 255, 'request-tokens'),
                            'prod-orders')
    for copy, source in copies.items():
        restore(source, f'dynamodb.{copy}')
        assert origin_of(db, copy) == 'prod-orders'
    names = sorted([*copies, 'prod-orders', hashed('not-here')])
    assert sorted(db.list_tables()['TableNames']) == names

    for into in 'dynamodb.../x', 'dynamodb.a-', 'dynamodb.' + 'x-' * 128, 'other.a-b':
        restore('prod-orders', into, status=1)
    said = restore('plain', 'dynamodb.a-b', 1)
    assert 'only a DynamoDB table can have the name dynamodb.a-b' in said
    # Another table has the name that CQL would give these.
    restore('prod-orders', 'dynamodb.not-here', status=1)
    assert sorted(db.list_tables()['TableNames']) == names
    db.delete_table(TableName=hashed('not-here'))
    assert 'there is no table dynamodb.not-here' in restore('not-here', 'dynamodb.other', 1)

    db.delete_table(TableName='prod-orders')
    tag = eventually(lambda: re.search(r'^(\S+) +dynamodb +prod-orders ',
                                       nodetool(node, 'listsnapshots'), re.M))[1]
    nodetool(node, 'restoresnapshot', '-t', tag, '-kt', 'dynamodb.prod-orders')
    assert origin_of(db, 'prod-orders') == 'prod-orders'
    db.delete_table(TableName='prod-orders')
    nodetool(node, 'restorebackup', tmp_path, 'dynamodb.prod-orders')
    assert origin_of(db, 'prod-orders') == 'prod-orders'


def test_grants(site):  # noqa: F811
    root, app = site.client(site.key('cassandra')), site.client(site.user('app'))
    log = 'things_scylla_cdc_log'
    fill(root, 'things', StreamSpecification={'StreamEnabled': True, 'StreamViewType': 'KEYS_ONLY'})
    tables = ('a.b', 'a-b', 'helenus_x', 'request-tokens', log, hashed('not-here'))
    for name in tables:
        fill(root, name)

    def listed(on=''):
        return [row[2].decode() for row in site.cql(f'LIST ALL PERMISSIONS {on} OF app').rows or ()]

    def readable():
        def reads(name):
            try:
                return app.get_item(TableName=name, Key=ITEM)
            except app.exceptions.ClientError as e:
                assert e.response['Error']['Code'] == DENIED
        return [name for name in tables if reads(name)]

    for name in tables[:3]:
        for grant, revoke in (name, hashed(name)), (hashed(name), name):
            site.cql(f'GRANT SELECT ON dynamodb."{grant}" TO app')
            assert readable() == [name]
            assert listed() == listed(f'ON dynamodb."{revoke}"') == [f'<table dynamodb.{name}>']
            site.cql(f'REVOKE SELECT ON dynamodb."{revoke}" FROM app')
            assert listed() == readable() == []
    assert '<table dynamodb.a-b>' in refused(DENIED, app.scan, TableName='a-b')['Error']['Message']

    with pytest.raises(cqlwire.CqlError, match="<table dynamodb.not-here> doesn't exist"):
        site.cql('GRANT SELECT ON dynamodb."not-here" TO app')
    # These are also the names of other tables in CQL, and keep meaning those.
    site.cql(f'GRANT SELECT ON dynamodb.{log} TO app')
    assert readable() == []
    site.cql(f'REVOKE SELECT ON dynamodb.{log} FROM app')
    for name in log, 'request-tokens':
        site.cql(f'GRANT SELECT ON dynamodb.{hashed(name)} TO app')
        assert name in readable() and f'<table dynamodb.{hashed(name)}>' in listed()

    # The right to grant is that on the table, whichever name is used.
    site.user('lead', 'ALL ON dynamodb."a-b"')
    site.cql('GRANT SELECT ON dynamodb."a-b" TO app', role='lead')
    with pytest.raises(cqlwire.CqlError, match='no AUTHORIZE permission on <table dynamodb.a.b>'):
        site.cql('GRANT SELECT ON dynamodb."a.b" TO app', role='lead')


def test_metrics_and_clients(site):  # noqa: F811
    key = site.user('app', 'ALL ON ALL KEYSPACES')
    db, other = site.client(key), site.client((key[0], 'wrong'))
    create(db, 'things', {'p': 'S'})
    for _ in range(3):
        db.put_item(TableName='things', Item=ITEM)
    refused('ConditionalCheckFailedException', db.put_item, TableName='things', Item=ITEM,
            ConditionExpression='attribute_not_exists(p)')
    refused('ResourceNotFoundException', db.get_item, TableName='nothing', Key=ITEM)
    refused('UnknownOperationException', db.execute_statement, Statement='SELECT')
    refused('InvalidSignatureException', other.get_item, TableName='things', Key=ITEM)
    with socket.create_connection(tuple(site.url.removeprefix('http://').split(':'))) as broken:
        broken.sendall(b'POST / HTTP/1.1\r\nX-Amz-Target: DynamoDB_20120810.GetItem\x01')
        assert broken.recv(100).startswith(b'HTTP/1.1 400 ')

    def samples(name):
        found = re.findall(rf'^helenus_dynamodb_{name}(?:{{(.*)}})? (\S+)$',
                           metrics_of(site.node), re.M)
        return {' '.join(re.findall('"(.*?)"', labels)): float(value) for labels, value in found}

    assert samples('requests_total') == samples('latency_seconds_count') == {
        'CreateTable': 1, 'PutItem': 4, 'GetItem': 2, 'Unknown': 2}
    assert samples('errors_total') == {
        'PutItem ConditionalCheckFailedException': 1, 'GetItem ResourceNotFoundException': 1,
        'GetItem InvalidSignatureException': 1, 'Unknown UnknownOperationException': 1,
        'Unknown MalformedHttpRequestException': 1}
    assert all(0 < seconds < 60 for seconds in samples('latency_seconds_sum').values())
    eventually(lambda: samples('connections') == {'': 2})
    said = nodetool(site.node, 'clientstats', '--all')
    assert re.search(rf' DynamoDB +app +7 +Boto3 +{dynamo.boto3.__version__}', said), said
    assert re.search(r' DynamoDB +anonymous +1 +Boto3 ', said), said
    assert nodetool(site.node, 'clientstats', '--by-protocol').count('DynamoDB') == 2
    assert [b'app', b'Boto3', None] in map(list, site.cql(
        'SELECT username, driver_name, protocol_version FROM system_views.clients').rows)
    db.close()
    other.close()
    gc.collect()  # urllib3 closes a pool when it is freed, and the exceptions above refer to it
    eventually(lambda: samples('connections') == {'': 0})
