"""A team's whole move from DynamoDB, and its recovery from the loss of the cluster. It runs in a
network namespace that has only loopback."""

import contextlib
import itertools
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import boto3
import pytest
from botocore.config import Config

import dynamo
import dynamodb_exports
import helenus
import pages
from clusters import eventually
from dynamo import N, S, values
from test_backup import nodetool
from test_backup_time import OFTEN
from test_dynamodb_clients import PAGE, Terraform, environment_of, offline, run  # noqa: F401
from test_dynamodb_recovery import window

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
TABLE, URL = 'prod-orders', 'http://127.0.0.1:8000'
KEY, SECRET = 'AKIAMADEUP0000000000', 'made/up+' * 5
LOGIN = ('-u', 'cassandra', '-pw', 'cassandra')


def order(number, status='open'):
    return {'customer': S(f'c{number % 50}'), 'id': S(f'o{number}'), 'day': S('2026-03-01'),
            'status': S(status), 'total': N(number)}


def by_id(items):
    return {item['id']['S']: item for item in items}


def start_cluster(make_cluster):
    cluster = make_cluster({'datacenter1': 3}, 'authenticator=PasswordAuthenticator', OFTEN,
                           f'dynamodb_port={dynamo.PORT}')
    return cluster, cluster.wire(cluster.nodes[0], login=('cassandra', 'cassandra')).query


@contextlib.contextmanager
def haproxy(cluster, folder):
    text = pages.block(PAGE, 'listen dynamodb').replace('bind :', 'bind 127.0.0.1:')
    for number, node in enumerate(cluster.nodes, 1):
        text = text.replace(f' 10.0.0.{number}:', f' {node}:')
    (folder / 'haproxy.cfg').write_text(text)
    with subprocess.Popen(['haproxy', '-f', folder / 'haproxy.cfg']) as process:
        try:
            eventually(dynamo.client(URL, key=KEY, secret=SECRET).list_tables)
            yield
        finally:
            process.kill()


class Shop:
    """The application. It has one endpoint, one key, and the SDK's retries."""

    def __init__(self, expected):
        self.expected, self.numbers, self.sold = expected, itertools.count(10_000), 0
        self.db = boto3.client('dynamodb', endpoint_url=URL, region_name='us-east-1',
                               aws_access_key_id=KEY, aws_secret_access_key=SECRET,
                               config=Config(proxies={}))

    def sell(self):
        item = order(next(self.numbers))
        self.db.transact_write_items(TransactItems=[
            {'Put': {'TableName': TABLE, 'Item': item,
                     'ConditionExpression': 'attribute_not_exists(id)'}},
            {'Update': {'TableName': 'smallest', 'Key': {'id': S('sales')},
                        'UpdateExpression': 'ADD sold :one', **values(one=N(1))}}])
        self.expected |= by_id([item])
        self.sold += 1

    def sell_until(self, stop):
        while not stop.is_set():
            self.sell()

    def await_sales(self, selling):
        wanted = self.sold + 50
        eventually(lambda: selling.done() or self.sold >= wanted, 120)

    def check(self):
        assert by_id(dynamo.items_of(self.db.scan, TableName=TABLE,
                                     ConsistentRead=True)) == self.expected
        found = dynamo.items_of(self.db.query, TableName=TABLE, IndexName='by-status',
                                KeyConditionExpression='#s = :s', **values(s=S('open')),
                                ExpressionAttributeNames={'#s': 'status'})
        assert set(by_id(found)) == {name for name, item in self.expected.items()
                                     if item['status'] == S('open')}
        sales = self.db.get_item(TableName='smallest', Key={'id': S('sales')}, ConsistentRead=True)
        assert sales['Item']['sold'] == N(self.sold)


def test_a_move_and_a_disaster(offline, make_cluster, tmp_path):  # noqa: F811
    environment = environment_of(URL, KEY, SECRET) | {'HOME': str(tmp_path)}
    keep_key = f"CREATE ACCESS KEY '{KEY}' FOR app WITH PASSWORD = '{SECRET}'"
    amazon = dynamodb_exports.Table(tmp_path / 'exports', TABLE, keys=['customer', 'id'])
    items = [order(number) for number in range(2000)] + [order(2000) | {'status': N(1)}]
    shop = Shop(by_id(items))

    cluster, cql = start_cluster(make_cluster)
    steps = pages.block((pages.MANUAL / 'authentication.md').read_text(),
                        'CREATE KEYSPACE IF NOT EXISTS dynamodb')
    for statement in *steps.split(';')[:3], keep_key:
        cql(statement)
    nodetool(cluster.nodes[0], *LOGIN, 'backup', '--continuous', tmp_path / 'backups')

    def import_exports():
        run(str(helenus.binary().with_name('helenus-migrate')), '--dynamodb-export', amazon.root,
            '--allow-expiry', '-u', 'cassandra', '-p', 'cassandra',
            cluster.nodes[0], env=environment)

    with haproxy(cluster, tmp_path):
        terraform = Terraform(environment, tmp_path)
        terraform.apply(changed=False)
        amazon.full(items)
        import_exports()
        amazon.incremental([(order(1), order(1, 'paid')), (order(2), None), (None, order(3000))])
        import_exports()
        del shop.expected['o2']
        shop.expected |= by_id([order(1, 'paid'), order(3000)])

        with ThreadPoolExecutor() as pool:
            stop = threading.Event()
            selling = pool.submit(shop.sell_until, stop)
            try:
                for step in lambda node: None, cluster.kill, cluster.start:
                    step(cluster.nodes[1])
                    shop.await_sales(selling)
            finally:
                stop.set()
            selling.result()
        shop.check()
        window(shop.db, TABLE, until=time.time())
    cluster.kill(*cluster.nodes)

    cluster, cql = start_cluster(make_cluster)
    said = nodetool(cluster.nodes[0], *LOGIN, 'restorebackup', '--roles', tmp_path / 'backups')
    assert KEY in said
    cql(keep_key)
    nodetool(cluster.nodes[0], *LOGIN, 'backup', '--continuous', tmp_path / 'new-backups')
    with haproxy(cluster, tmp_path):
        shop.check()
        terraform.apply(changed=False)  # which enables the TTL and the stream again
        shop.sell()
        shop.check()
        assert 'LatestStreamArn' in shop.db.describe_table(TableName=TABLE)['Table']
