#!/usr/bin/env python3
"""Records a node with tables of DynamoDB's API, for test_old_items.py.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_items.py items-e874b9a8

The items below FLUSHED are in the data file, and the others only in the commit log. Each half ends
with a transaction that has a request token. The clock is two years behind, as in record_runs.py,
and the file `recorded_s` has its last second."""

import pathlib
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent)]

import dynamo  # noqa: E402
import helenus  # noqa: E402
from dynamo import N, S  # noqa: E402
from record_runs import main  # noqa: E402

OPTIONS = ['--shards', '1', '--cluster-name', 'recorded', '--dynamodb-stream-delay', '0s']
FLUSHED, ITEMS = 10, 20
STREAM = {'StreamEnabled': True, 'StreamViewType': 'NEW_AND_OLD_IMAGES'}
TABLES = 'indexed', 'timed', 'streamed', 'ended', 'protected'
HOUR_S = 3600


def item(k):
    return {'p': S(f'p{k % 2}'), 's': N(k), 'g': S(f'g{k % 3}'), 'v': N(-k)}


def count_once(db, token):
    db.transact_write_items(ClientRequestToken=token, TransactItems=[{'Update': {
        'TableName': 'counted', 'Key': {'p': S('count')}, 'UpdateExpression': 'ADD n :n',
        **dynamo.values(n=N(1))}}])


def write(db, keys, token):
    """The odd items of `timed` expire after an hour, and the even ones never."""
    for k in keys:
        for table in TABLES:
            expires = {'t': N(int(time.time()) + HOUR_S)} if table == 'timed' and k % 2 else {}
            db.put_item(TableName=table, Item=item(k) | expires)
    count_once(db, token)


def record(directory):
    node = helenus.Node(directory, OPTIONS)
    db = dynamo.client(dynamo.open_port(node))
    node.start()
    dynamo.create(db, 'indexed', {'p': 'S', 's': 'N', 'g': 'S', 'v': 'N'},
                  GlobalSecondaryIndexes=[dynamo.index('by_g', 'g', 's')],
                  LocalSecondaryIndexes=[dynamo.index('by_v', 'p', 'v')])
    dynamo.create(db, 'timed')
    db.update_time_to_live(TableName='timed',
                           TimeToLiveSpecification={'Enabled': True, 'AttributeName': 't'})
    dynamo.create(db, 'streamed', StreamSpecification=STREAM)
    dynamo.create(db, 'ended', StreamSpecification=STREAM)
    dynamo.create(db, 'protected', DeletionProtectionEnabled=True)
    dynamo.create(db, 'counted', {'p': 'S'})
    write(db, range(FLUSHED), 'flushed')
    subprocess.run([helenus.binary().with_name('nodetool'), '-h', node.host, '-p',
                    str(node.admin_port), 'flush'], check=True)
    write(db, range(FLUSHED, ITEMS), 'logged')
    time.sleep(0.1)
    db.update_table(TableName='ended', StreamSpecification={'StreamEnabled': False})
    node.kill()
    (directory / 'recorded_s').write_text(str(int(time.time())))


if __name__ == '__main__':
    main(record)
