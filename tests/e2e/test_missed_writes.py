"""A replica whose hints are lost is reported, avoided by reads, and repaired."""

import re
import time
import urllib.request

import pytest

from admin import Admin
from clusters import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]
KEYS = set(range(40))


def admin(cluster, node):
    return Admin(node, cluster.directory / node / 'data')


def behind(node):
    """The nodes that are behind, by this node's metrics."""
    with urllib.request.urlopen(f'http://{node}:7199/metrics', timeout=30) as answer:
        return set(re.findall(r'member_behind_since_seconds{address="(.*):\d+"} [1-9]',
                              answer.read().decode()))


def warns(cluster, node):
    return 'hints_lost' in str(admin(cluster, node).get('health'))


def read_at_one(cluster, node):
    wire = cluster.wire(node)
    return {k for k in KEYS if wire.query(f'SELECT k FROM ks.t WHERE k = {k}').rows}


def with_outage(make_cluster, *settings, grace_s=864000, datacenters=None):
    """The last node is down, and the first has coordinated writes."""
    cluster = make_cluster(datacenters or {'dc1': 3}, 'dynamic_snitch=false', *settings)
    wire = cluster.wire(cluster.nodes[0])
    wire.query("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', "
               "'dc1': 3}")
    wire.query("CREATE TABLE ks.t (k int PRIMARY KEY) WITH read_repair = 'NONE' AND "
               f"speculative_retry = 'NEVER' AND gc_grace_seconds = {grace_s}")
    cluster.agree()
    cluster.stop(cluster.nodes[-1])
    eventually(lambda: 'node_unreachable' in str(admin(cluster, cluster.nodes[0]).get('health')))
    for k in KEYS:
        wire.query(f'INSERT INTO ks.t (k) VALUES ({k})')
    return cluster


def announces_hints(cluster, node):
    return '1 members' in str(admin(cluster, node).get('gossipinfo'))


def test_a_node_repairs_itself_after_the_hint_window(make_cluster):
    cluster = with_outage(make_cluster, 'max_hint_window=0ms')
    first, second, victim = cluster.nodes
    eventually(lambda: behind(first) == {victim})
    cluster.start(victim)
    eventually(lambda: 'may lack writes' in cluster.log_text(victim))
    eventually(lambda: not any(warns(cluster, node) for node in cluster.nodes), 120, pause_s=0.5)
    assert not behind(first)
    cluster.stop(first, second)
    assert read_at_one(cluster, victim) == KEYS


def test_without_automatic_repair_it_is_behind_until_an_operator_repairs_it(make_cluster):
    cluster = with_outage(make_cluster, 'auto_repair={enabled: false}')
    first, second, victim = cluster.nodes
    admin(cluster, first).post('truncatehints')
    eventually(lambda: behind(first) == {victim})
    cluster.kill(first, second)
    cluster.start(first, second, victim)
    eventually(lambda: behind(second) == {victim})
    cluster.kill(victim)
    cluster.start(victim)
    eventually(lambda: read_at_one(cluster, victim) == KEYS)
    eventually(lambda: all(warns(cluster, node) for node in cluster.nodes))
    eventually(lambda: admin(cluster, second).repair('ks') and
               not any(behind(node) for node in cluster.nodes), pause_s=1)


@pytest.mark.parametrize('cause', ['expiry', 'lost file', 'none'])
def test_hints_disappear_while_their_keeper_is_down(make_cluster, cause):
    cluster = with_outage(make_cluster, 'auto_repair={enabled: false}',
                          grace_s=9 if cause == 'expiry' else 864000)
    first, second, victim = cluster.nodes
    expired = time.monotonic() + 10
    eventually(lambda: announces_hints(cluster, second), pause_s=0.2)
    cluster.stop(first)
    if cause == 'expiry':
        time.sleep(max(0, expired - time.monotonic()))
    if cause == 'lost file':
        for path in (cluster.directory / first).glob('data/shards/*/data.mdb'):
            path.unlink()
    cluster.start(first, victim)
    if cause == 'none':
        eventually(lambda: not announces_hints(cluster, first) and
                   not admin(cluster, first).get('listpendinghints')['hints'])
        assert not behind(first) and not behind(victim)
    elif cause == 'expiry':
        eventually(lambda: behind(second) == {victim})
    else:  # The repairs that rebuild the file can end the record before a metric shows it.
        eventually(lambda: 'may lack writes' in cluster.log_text(victim))


@pytest.mark.long
@pytest.mark.parametrize('returns', ['before', 'after'])
def test_the_coordinator_is_replaced_meanwhile(make_cluster, returns):
    """The replica returns before or after the replacement, which discards its hints."""
    cluster = with_outage(make_cluster, 'auto_repair={enabled: false}',
                          datacenters={'dc0': 3, 'dc1': 3})
    first, second, *_, victim = cluster.nodes
    eventually(lambda: announces_hints(cluster, second), pause_s=0.2)
    cluster.kill(first)
    if returns == 'before':
        cluster.start(victim)
    cluster.replace(first)
    eventually(lambda: victim in behind(second))
    if returns == 'after':
        cluster.start(victim)
    eventually(lambda: victim in behind(victim))


def test_hints_are_lost_with_their_keeper_before_it_has_announced_them(make_cluster):
    cluster = with_outage(make_cluster, 'auto_repair={enabled: false}',
                          datacenters={'dc0': 2, 'dc1': 3})
    first, second, *_, victim = cluster.nodes
    cluster.kill(first)
    cluster.start(victim)
    cluster.replace(first)
    eventually(lambda: victim in behind(second) and warns(cluster, victim))


@pytest.mark.parametrize('cause', ['expiry', 'lost file'])
def test_hints_disappear_in_their_first_seconds(make_cluster, cause):
    cluster = with_outage(make_cluster, 'auto_repair={enabled: false}',
                          grace_s=1 if cause == 'expiry' else 864000)
    first, _, victim = cluster.nodes
    if cause == 'lost file':
        cluster.stop(first)
        for path in (cluster.directory / first).glob('data/shards/*/data.mdb'):
            path.unlink()
        cluster.start(first)
    else:  # The keeper looks at the hints of a member when that member is up.
        eventually(lambda: not admin(cluster, first).get('listpendinghints')['hints'])
        cluster.start(victim)
    eventually(lambda: behind(first) == {victim})


def test_all_pending_hints_are_counted(make_cluster):
    def pending():
        with urllib.request.urlopen(f'http://{first}:7199/metrics', timeout=30) as answer:
            return re.findall(r'helenus_hints_pending{.*address="(.*):\d+"} (\d+)',
                              answer.read().decode())

    cluster = with_outage(make_cluster, 'auto_repair={enabled: false}')
    first, _, victim = cluster.nodes
    wire, count = cluster.wire(first), 12000
    for start in range(len(KEYS), count, 40):
        inserts = ''.join(f'INSERT INTO ks.t (k) VALUES ({k});' for k in range(start, start + 40))
        wire.query(f'BEGIN UNLOGGED BATCH {inserts} APPLY BATCH')
    eventually(lambda: pending() == [(victim, str(count))])
    cluster.stop(first)
    cluster.start(first)
    eventually(lambda: pending() == [(victim, str(count))])
    eventually(lambda: [(listed['hints'], listed['more']) for listed in admin(cluster, first).get(
        'listpendinghints')['hints']] == [(count, False)])
    cluster.start(victim)
    eventually(lambda: pending() == [])


def test_a_table_is_truncated_after_its_repair(make_cluster):
    """TRUNCATE forgets the table's repairs, but the scheduler will not repeat them."""
    cluster = with_outage(make_cluster, 'max_hint_window=0ms', 'auto_repair={enabled: false}')
    first, _, victim = cluster.nodes
    cluster.start(victim)
    cluster.wire(first).query('CREATE TABLE ks.other (k int PRIMARY KEY)')
    cluster.agree()
    eventually(lambda: behind(victim) == {victim})
    told_s = time.time()

    def is_repaired():
        admin(cluster, victim).repair('ks', ['t'])
        units = admin(cluster, victim).get('autorepairstatus', units='true', keyspace='ks')['units']
        return all((u['repaired_at'] or 0) > told_s for u in units if u['table'] == 't')
    eventually(is_repaired, pause_s=0.5)
    cluster.wire(first).query('TRUNCATE ks.t')
    assert behind(victim) == {victim}
    eventually(lambda: admin(cluster, victim).repair('ks', ['other']) and not behind(victim),
               pause_s=0.5)
