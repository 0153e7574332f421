"""Nothing is deleted by a clock or a schema that the cluster has not confirmed. The simulator has
the races; these tests cover what only real processes have."""

import time

import pytest

import dynamo
from clusters import eventually
from dynamo import N, S, column, create, items_of, url_of
from faults import Faults
from test_backup import nodetool

SETTINGS = (f'dynamodb_port={dynamo.PORT}', 'dynamodb_ttl_interval=100ms', 'num_tokens=4')
HOUR_S = 3600


@pytest.mark.slow
def test_a_start_alone_with_a_wrong_clock_and_one_after_nine_days(make_cluster, tmp_path):
    """Each item has one replica, so no other replica could refuse its deletion."""
    cluster = make_cluster({'dc1': 3}, *SETTINGS)
    *others, wrong = cluster.nodes
    db, query = dynamo.client(url_of(others[0])), cluster.wire(others[0]).query
    query("CREATE KEYSPACE dynamodb WITH replication = {'class': 'SimpleStrategy', "
          "'replication_factor': 1}")
    table = create(db, types={'p': 'S'})
    db.update_time_to_live(TableName=table,
                           TimeToLiveSpecification={'Enabled': True, 'AttributeName': 't'})
    live = sorted(f'live {k}' for k in range(40))

    def put(keys, seconds):
        for p in keys:
            db.put_item(TableName=table, Item={'p': S(p), 't': N(int(time.time()) + seconds)})

    def left():
        return sorted(column(items_of(db.scan, TableName=table, ConsistentRead=True), 'p'))
    put(live, HOUR_S)
    nodetool(wrong, 'snapshot', '-t', 'brief', '--ttl', '1h', 'dynamodb')
    cluster.stop()

    faults = Faults(tmp_path)
    faults.set(clock_ahead_s=2 * HOUR_S)
    cluster.start(wrong, env=faults.environment)
    cluster.start(*others)
    eventually(lambda: 'this node is mistimed' in cluster.log_text(wrong))
    eventually(lambda: put([f'expired {k}' for k in range(40)], -1) is None)
    eventually(lambda: not any(p.startswith('expired') for p in left()), pause_s=0.1)
    assert left() == live
    assert 'brief' in nodetool(wrong, 'listsnapshots')

    # Only tables with several replicas can bar a start.
    cluster.wire(others[0]).query("ALTER KEYSPACE dynamodb WITH replication = {'class': "
                                  "'SimpleStrategy', 'replication_factor': 3}")
    cluster.moved()
    cluster.stop()
    faults.set(clock_ahead_s=9 * 24 * HOUR_S)
    cluster.start(env=faults.environment)
    eventually(lambda: left() == [], pause_s=0.1)
    eventually(lambda: 'brief' not in nodetool(wrong, 'listsnapshots'), pause_s=0.1)
