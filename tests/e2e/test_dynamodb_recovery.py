"""DynamoDB's operations on point-in-time recovery report the cluster's continuous backup."""

import datetime
import re
import time

import pytest

import dynamo
from clusters import eventually
from dynamo import INVALID, N, S, create, refused
from test_backup import nodetool
from test_backup_time import OFTEN, text_of, wait_until
from test_dynamodb_access import DENIED, make_site  # noqa: F401

DISABLED = {'PointInTimeRecoveryStatus': 'DISABLED'}
EARLIEST, LATEST, DAYS = ('EarliestRestorableDateTime', 'LatestRestorableDateTime',
                          'RecoveryPeriodInDays')


def recovery_in(response):
    return response['ContinuousBackupsDescription']['PointInTimeRecoveryDescription']


def recovery(db, table='things'):
    return recovery_in(db.describe_continuous_backups(TableName=table))


def update(db, enabled=True, table='things', **more):
    return recovery_in(db.update_continuous_backups(
        TableName=table,
        PointInTimeRecoverySpecification={'PointInTimeRecoveryEnabled': enabled, **more}))


def why_not(db, *args, **more):
    return refused(INVALID, update, db, *args, **more)['Error']['Message']


def window(db, table='things', since=0, until=0):
    """Returns the restorable times in seconds, once they are at least these."""
    def times():
        found = recovery(db, table)
        both = [found[name].timestamp() for name in (EARLIEST, LATEST) if name in found]
        return both and both[0] >= since and both[1] >= until and both
    return eventually(times, 60, 'the restorable times', 0.1)


def test_a_request_succeeds_only_if_the_backup_does_what_it_asks(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 1}, f'dynamodb_port={dynamo.PORT}')
    node, = cluster.nodes
    db, cql = dynamo.client(dynamo.url_of(node)), cluster.wire(node).query
    for name in 'things', 'other':
        create(db, name)
    refused('TableNotFoundException', update, db, table='absent')
    assert recovery(db) == update(db, False) == DISABLED
    assert 'nodetool backup --continuous' in why_not(db)

    nodetool(node, 'backup', '--continuous', '--keep', '10d', str(tmp_path))
    assert recovery(db)['PointInTimeRecoveryStatus'] == 'ENABLED'
    assert update(db)[DAYS] == 10
    assert update(db, RecoveryPeriodInDays=10)[DAYS] == recovery(db, 'other')[DAYS] == 10
    for days in 9, 11:
        assert f'--keep {days}d' in why_not(db, RecoveryPeriodInDays=days)
    assert 'nodetool disablecontinuousbackup' in why_not(db, False)
    for keep, days in ('3d', [3, 3]), ('100d', [100, 100]), ('1h', [None, None]):
        nodetool(node, 'backup', '--continuous', '--keep', keep, str(tmp_path))
        assert [recovery(db, name).get(DAYS) for name in ('things', 'other')] == days

    cql('ALTER KEYSPACE dynamodb WITH durable_writes = false')
    assert recovery(db) == DISABLED
    assert 'durable_writes = true' in why_not(db)
    cql('ALTER KEYSPACE dynamodb WITH durable_writes = true')
    nodetool(node, 'disablecontinuousbackup', '--force')
    assert recovery(db) == DISABLED
    assert DAYS in why_not(db, False, RecoveryPeriodInDays=7)
    assert not cql('SELECT * FROM system_views.continuous_backup').rows


def test_anyone_may_ask_and_a_change_needs_alter(make_site):  # noqa: F811
    site = make_site().with_table()
    db = site.client(site.user('app'))
    assert recovery(db) == DISABLED
    refused(DENIED, update, db, False)
    site.cql('GRANT ALTER ON dynamodb.things TO app')
    assert update(db, False) == DISABLED


@pytest.mark.slow
def test_the_reported_times_can_be_restored(make_cluster, tmp_path):
    cluster = make_cluster({'dc1': 3}, f'dynamodb_port={dynamo.PORT}', OFTEN)
    node, place = cluster.nodes[0], str(tmp_path)
    db, *others = (dynamo.client(dynamo.url_of(each)) for each in cluster.nodes)

    def put(table, number):
        db.put_item(TableName=table, Item={'p': S('a'), 's': N(number)})

    def restored(table, seconds):
        copy = f'{table}_{int(seconds)}'
        nodetool(node, 'restorebackup', '--time', text_of(seconds), '--into', f'dynamodb.{copy}',
                 place, f'dynamodb.{table}')
        return [int(item['s']['N']) for item in db.scan(TableName=copy)['Items']]

    put(create(db, 'things'), 1)
    nodetool(node, 'backup', '--continuous', place)
    wait_until(time.time() + 2)
    put('things', 2)
    put(create(db, 'later'), 3)
    now = time.time()
    first, last = window(others[0], until=now)
    listed, = re.findall(r'(\d\S+Z) to \S+ can be restored', nodetool(node, 'listbackups', place))
    assert 0 <= first - datetime.datetime.fromisoformat(listed).timestamp() < 1
    assert (restored('things', first), restored('things', last)) == ([1], [1, 2])
    since, _ = window(others[1], 'later')
    assert since > first and restored('later', since) in ([], [3])

    # A later base continues the span, also after a restart.
    nodetool(cluster.nodes[1], 'backup', '--continuous', place)
    cluster.stop(node)
    cluster.start(node)
    assert window(db, until=last)[0] == first

    # Writes that bypass the commit log end it.
    cql = cluster.wire(node).query
    cql('ALTER KEYSPACE dynamodb WITH durable_writes = false')
    put('things', 4)
    cql('ALTER KEYSPACE dynamodb WITH durable_writes = true')
    first, _ = window(db, since=time.time())
    assert restored('things', first) == [1, 2, 4]
