"""The rehearsal for the loss of a datacenter, with passwords on. While one of two is down, the
other uses each kind of table and request for the first time. The operator follows the manual to get
the datacenter back, and to remove it. tests/sim/rehearsal.c does the same in the simulator."""

import re
import time
import uuid

import pytest

import dynamo
import helenus
from clusters import eventually
from dynamo import S, N
from test_cluster_identity import health

SYSTEM = 'system_auth', 'system_distributed', 'system_traces'
ONE = [[(1).to_bytes(4, 'big')]]


def read_uses():
    """Returns the rows of rehearsal.def as tuples of texts."""
    source = (helenus.ROOT / 'tests' / 'sim' / 'rehearsal.def').read_text()
    macros = dict(re.findall(r'^#define (\w+) "(.*)"$', source, re.M))
    uses = []
    for row in re.findall(r'^X\((.*?)\)$', source, re.M | re.S):
        fields = ['']
        for text, word, comma in re.findall(r'"([^"]*)"|(\w+)|(,)', row):
            fields[-1] += text + macros.get(word, word)
            fields += [''] * len(comma)
        uses.append(tuple(fields))
    return uses


USES = read_uses()


def replication(**factors):
    named = ', '.join(f"'{dc}': {factor}" for dc, factor in factors.items())
    return f"WITH replication = {{'class': 'NetworkTopologyStrategy', {named}}}"


def log_in(cluster, node, role='cassandra'):
    return eventually(lambda: cluster.wire(node, login=(role, role)), 60, 'a login')


class Outage:
    """The keyspaces and the role of one outage, of which nothing is used before it."""

    def __init__(self, cluster, number, lost):
        self.cluster, self.number, self.lost = cluster, number, lost
        (self.left,) = set(cluster.datacenters.values()) - {lost}
        self.node = cluster.of(self.left)[0]
        self.role = f'app{number}'
        root = log_in(cluster, self.node)
        root.query(f"CREATE ROLE {self.role} WITH LOGIN = true AND PASSWORD = '{self.role}'")
        root.query(f'GRANT ALL ON ALL KEYSPACES TO {self.role}')
        self.key = [x.decode() for x in root.query(f'CREATE ACCESS KEY FOR {self.role}').rows[0]]
        root.query('DROP KEYSPACE IF EXISTS dynamodb')
        root.query(f'CREATE KEYSPACE dynamodb {replication(**{self.left: 2, lost: 1})}')
        db = self.client(self.node)
        dynamo.create(db, 'items', {'p': 'S', 'g': 'S'},
                      GlobalSecondaryIndexes=[dynamo.index('by_g', 'g')],
                      StreamSpecification={'StreamEnabled': True, 'StreamViewType': 'NEW_IMAGE'})
        db.update_time_to_live(TableName='items',
                               TimeToLiveSpecification={'Enabled': True, 'AttributeName': 't'})
        for name, scope, schema, _, _ in USES:
            factors = {self.left: 2, lost: 2 if scope == 'LOCAL' else 1}
            self.execute(root, name, f'CREATE KEYSPACE $ {replication(**factors)}; {schema}')
        for name, _, _, _, read in USES:
            eventually(lambda name=name, read=read: self.execute(root, name, read, 'ALL') == [], 60,
                       f'the index or view of {name}')

    def client(self, node, service='dynamodb'):
        return dynamo.client(dynamo.url_of(node), service, *self.key)

    def execute(self, connection, name, texts, level='LOCAL_QUORUM'):
        texts = texts.replace('$', f'{name}{self.number}').replace('@', str(uuid.uuid1()))
        return [connection.query(text, cl=level, serial='LOCAL_SERIAL').rows
                for text in texts.split('; ')][-1]

    def nodetool(self, *words):
        return self.cluster.run('nodetool', self.node, *words)

    def begin(self):
        self.cluster.kill(*self.cluster.of(self.lost))
        for node in self.cluster.of(self.left):
            eventually(lambda node=node: self.cluster.run('nodetool', node, 'status').count('\nDN')
                       == 2, 60, 'the datacenter being down')

    def use_all(self):
        self.nodetool('settraceprobability', '1')
        app = self.cluster.wire(self.node, login=(self.role, self.role))
        for name, _, _, writes, read in USES:
            self.execute(app, name, writes)
            assert self.execute(app, name, read) == ONE, name
        assert self.execute(app, USES[0][0], USES[0][-1], 'LOCAL_SERIAL') == ONE
        self.nodetool('settraceprobability', '0')
        self.use_items()

    def use_items(self):
        """Writes three items, of which one has expired."""
        db = self.client(self.node)
        db.transact_write_items(ClientRequestToken='first', TransactItems=[
            {'Put': {'TableName': 'items', 'Item': {'p': S(p), 'g': S(p)}}} for p in 'ab'])
        db.put_item(TableName='items', Item={'p': S('c'), 't': N(int(time.time()) - 60)})
        assert db.get_item(TableName='items', Key={'p': S('a')}, ConsistentRead=True)['Item']
        assert db.query(TableName='items', IndexName='by_g', KeyConditionExpression='g = :g',
                        **dynamo.values(g=S('b')))['Count'] == 1
        dynamo.Reader(dynamo.url_of(self.node), 'items', key=self.key).wait_for(3)

    def check_aftermath(self, node, level):
        app = log_in(self.cluster, node, self.role)
        for name, _, _, _, read in USES:
            eventually(lambda name=name, read=read: self.execute(app, name, read, level) == ONE, 90,
                       f'the write to {name}')
        db = self.client(node)
        eventually(lambda: db.scan(TableName='items', ConsistentRead=True)['Count'] == 2, 60,
                   'the expiry of an item')

    def bring_back(self):
        self.cluster.start(*self.cluster.of(self.lost))
        self.check_aftermath(self.cluster.of(self.lost)[0], 'LOCAL_QUORUM')

    def remove(self):
        assert f'Datacenter {self.lost} is removed' in self.nodetool('removedatacenter', self.lost)
        assert '\nDN' not in self.nodetool('status')
        self.check_aftermath(self.node, 'ALL')
        rows = log_in(self.cluster, self.node).query('SELECT replication FROM '
                                                     'system_schema.keyspaces').rows
        assert not any(self.lost.encode() in replicas for replicas, in rows)


@pytest.mark.parametrize('losses', [
    pytest.param(['most', 'most'], marks=pytest.mark.slow, id='most'),
    pytest.param(['fewest', 'most', 'most'], marks=pytest.mark.long, id='each-then-most'),
    pytest.param(['most', 'fewest', 'fewest'], marks=pytest.mark.long, id='each-then-fewest')])
def test_datacenters_are_lost(make_cluster, losses):
    """`losses` names the datacenters by their share of the voters. The last one is for good."""
    cluster = make_cluster({'east': 2, 'west': 2}, 'num_tokens=4', 'shards=2',
                           'authenticator=PasswordAuthenticator', 'authorizer=CassandraAuthorizer',
                           'materialized_views_enabled=true', f'dynamodb_port={dynamo.PORT}',
                           'dynamodb_ttl_interval=1s')
    first = cluster.nodes[0]
    for keyspace in SYSTEM:
        log_in(cluster, first).query(f'ALTER KEYSPACE {keyspace} {replication(east=2, west=2)}')
    for number, share in enumerate(losses):
        most = eventually(lambda: re.search(r'(\w+) has 2 of the 3', health(cluster, first)[
            'voters_in_one_datacenter']['text']), 60, 'the voters')[1]
        (fewest,) = {'east', 'west'} - {most}
        outage = Outage(cluster, number, most if share == 'most' else fewest)
        cluster.moved()
        outage.begin()
        outage.use_all()
        if number + 1 < len(losses):
            outage.bring_back()
        else:
            outage.remove()
