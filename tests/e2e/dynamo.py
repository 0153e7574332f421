"""Clients of DynamoDB's API for tests. They use loopback endpoints and made-up keys, and never read
the user's AWS configuration."""

import contextlib
import http.client
import json
import os
import urllib.parse
import uuid

os.environ.update(AWS_EC2_METADATA_DISABLED='true', AWS_CONFIG_FILE=os.devnull,
                  AWS_SHARED_CREDENTIALS_FILE=os.devnull)
os.environ.pop('AWS_PROFILE', None)

import boto3  # noqa: E402
import pytest  # noqa: E402
from botocore.config import Config  # noqa: E402
from botocore.exceptions import ClientError  # noqa: E402

import clusters  # noqa: E402
import helenus  # noqa: E402

# The port of the nodes of a cluster, which have addresses of their own.
PORT = 8000
INVALID = 'ValidationException'
AUTHORIZATION = ('AWS4-HMAC-SHA256 Credential=madeup/20270101/us-east-1/dynamodb/aws4_request, '
                 'SignedHeaders=host;x-amz-date;x-amz-target, Signature=' + '0' * 64)


def client(url, service='dynamodb', key='madeup', secret='madeup', **options):
    """A client that neither retries nor validates its parameters."""
    config = Config(retries={'total_max_attempts': 1}, proxies={}, read_timeout=60,
                    parameter_validation=False)
    return boto3.client(service, endpoint_url=url, region_name='us-east-1', aws_access_key_id=key,
                        aws_secret_access_key=secret, config=config, **options)


def open_port(node):
    """Gives a stopped helenus.Node the port, and returns its URL."""
    port = helenus.free_port(node.host)
    node.options += ['--dynamodb-port', str(port)]
    return f'http://{node.host}:{port}'


@contextlib.contextmanager
def own_node(*options):
    """A started node with the port, whose URL is `node.url`, for the tests of a module."""
    if os.environ.get('HELENUS_E2E_HOST'):
        pytest.skip('needs a process of its own')
    port = helenus.free_port()
    with helenus.target(('--dynamodb-port', str(port), *options)) as node:
        node.url = f'http://{node.host}:{port}'
        yield node
        assert not node.problems()


def url_of(address):
    return f'http://{address}:{PORT}'


def connect(url):
    return http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc, timeout=60)


def headers_of(operation):
    return {'X-Amz-Target': f'DynamoDB_20120810.{operation}', 'X-Amz-Date': '20270101T000000Z',
            'Authorization': AUTHORIZATION, 'Content-Type': 'application/x-amz-json-1.0'}


def post(url, operation, body):
    """Sends any bytes to a node without an authenticator. Returns the status and the JSON."""
    connection = connect(url)
    try:
        connection.request('POST', '/', body, headers_of(operation))
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    finally:
        connection.close()


def refused(code, function, *args, **parameters):
    """Returns the response of a call that must fail with this code."""
    with pytest.raises(ClientError) as caught:
        function(*args, **parameters)
    assert caught.value.response['Error']['Code'] == code, caught.value.response['Error']
    return caught.value.response


def S(text):
    return {'S': text}


def N(number):
    return {'N': str(number)}


def values(**named):
    return {'ExpressionAttributeValues': {f':{name}': value for name, value in named.items()}}


def key_schema(hashes, ranges=''):
    """Each letter is the name of an attribute."""
    return ([{'AttributeName': name, 'KeyType': 'HASH'} for name in hashes] +
            [{'AttributeName': name, 'KeyType': 'RANGE'} for name in ranges])


def definitions(**types):
    return [{'AttributeName': name, 'AttributeType': t} for name, t in types.items()]


def index(name, hashes, ranges='', projection='ALL', included=None):
    return {'IndexName': name, 'KeySchema': key_schema(hashes, ranges),
            'Projection': {'ProjectionType': projection,
                           **({'NonKeyAttributes': included} if included else {})}}


def create(db, name=None, types=None, **options):
    """Creates a table whose keys are p and, if `types` has it, s. Returns its name."""
    name = name or f't{uuid.uuid4().hex[:12]}'
    types = types or {'p': 'S', 's': 'N'}
    db.create_table(TableName=name, KeySchema=key_schema('p', 's' if 's' in types else ''),
                    AttributeDefinitions=definitions(**types), BillingMode='PAY_PER_REQUEST',
                    **options)
    return name


def items_of(function, **parameters):
    """Returns the items of all pages of a Query or Scan."""
    items = []
    while True:
        page = function(**parameters)
        items += page['Items']
        if 'LastEvaluatedKey' not in page:
            return items
        parameters['ExclusiveStartKey'] = page['LastEvaluatedKey']


def column(items, name):
    return [next(iter(item[name].values())) for item in items]


class Reader:
    """Reads all shards of a table's latest stream, or of the one with this ARN."""

    def __init__(self, url, table=None, start='TRIM_HORIZON', arn=None, key=()):
        """key: an access key and its secret."""
        self.streams = client(url, 'dynamodbstreams', *key)
        self.arn = arn or client(url, 'dynamodb', *key).describe_table(
            TableName=table)['Table']['LatestStreamArn']
        self.shards = [s['ShardId'] for s in self.streams.describe_stream(
            StreamArn=self.arn)['StreamDescription']['Shards']]
        self.iterators = {shard: self.iterator(shard, start) for shard in self.shards}
        self.by_shard = {shard: [] for shard in self.shards}

    def iterator(self, shard, start, **more):
        return self.streams.get_shard_iterator(StreamArn=self.arn, ShardId=shard,
                                               ShardIteratorType=start, **more)['ShardIterator']

    def poll(self, **options):
        """Reads each shard until it has nothing more. Returns all records so far."""
        for shard in self.shards:
            while self.iterators[shard]:
                page = self.streams.get_records(ShardIterator=self.iterators[shard], **options)
                assert len(page['Records']) <= options.get('Limit', 1000)
                self.iterators[shard] = page.get('NextShardIterator')
                self.by_shard[shard] += page['Records']
                if not page['Records']:
                    break
        return [record for shard in self.shards for record in self.by_shard[shard]]

    def finish(self, **options):
        """Reads until all shards are closed."""
        clusters.eventually(lambda: (self.poll(**options), not any(self.iterators.values()))[1])
        return self.poll()

    def wait_for(self, count, **options):
        clusters.eventually(lambda: len(self.poll(**options)) >= count, 60, f'{count} records', 0.1)
        return self.poll(**options)
