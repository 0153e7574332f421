"""Access keys, signatures and permissions in DynamoDB's API."""

import base64
import concurrent.futures
import datetime
import email.utils
import hashlib
import hmac
import json
import re
import socket
import urllib.parse
import urllib.request

import pytest

import cqlwire
import dynamo
import pages
from clusters import eventually
from dynamo import S, refused, values
from test_cidrs import ENFORCE, nodetool, options as cidr_options, run
from test_tls import FILES, options as tls_options

PASSWORDS = ('--authenticator', 'PasswordAuthenticator')
AUDITED = ('--audit-logging-options.enabled', 'true')
DENIED, WRONG, UNKNOWN = ('AccessDeniedException', 'InvalidSignatureException',
                          'UnrecognizedClientException')
INCOMPLETE = 'IncompleteSignatureException'
NO_KEY = ('AKIAIOSFODNN7EXAMPLE', 'x' * 40)
KEPT = ('AKIAMADEUPMADEUP0001', 'hush/Made+Up' + '0' * 28)
ITEM = {'p': S('a')}


class Site:
    """A node on which each role has its name as its password."""

    def __init__(self, node):
        self.node, self.url = node, dynamo.open_port(node)
        node.start()
        self.sessions = {}

    def cql(self, *texts, role='cassandra'):
        if role not in self.sessions:
            self.sessions[role] = self.node.connect(login=(role, role))
        return [self.sessions[role].query(text) for text in texts][-1]

    def key(self, of, role='cassandra'):
        (key, secret), = self.cql(f'CREATE ACCESS KEY FOR {of}', role=role).rows
        return key.decode(), secret.decode()

    def user(self, name, *grants):
        self.cql(f"CREATE ROLE {name} WITH LOGIN = true AND PASSWORD = '{name}'",
                 *(f'GRANT {grant} TO {name}' for grant in grants))
        return self.key(name)

    def listed(self, text='', role='cassandra'):
        return [(key.decode(), of.decode())
                for key, of, _ in self.cql(f'LIST ACCESS KEYS {text}', role=role).rows]

    def client(self, key, **options):
        return dynamo.client(self.url, key=key[0], secret=key[1], **options)

    def with_table(self):
        self.root = self.client(self.key('cassandra'))
        dynamo.create(self.root, 'things', {'p': 'S', 'g': 'S'},
                      GlobalSecondaryIndexes=[dynamo.index('by_g', 'g')])
        return self

    def audit(self, awaited):
        def read():
            text = ''.join(f.read_text() for f in sorted((self.node.directory / 'audit').iterdir()))
            return awaited in text and text
        return eventually(read)


@pytest.fixture
def make_site(make_node):
    return lambda *options: Site(make_node(*PASSWORDS, *options))


@pytest.fixture
def site(make_site):
    return make_site()


def sign(url, key, operation='ListTables', body=b'{}', *, minutes=0, more=(), unsigned=(),
         scope='{day}/eu-west-1/dynamodb/aws4_request', target='/\n', date_header='x-amz-date'):
    """Returns the headers of a request, signed independently of botocore and of the server."""
    at = datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=minutes)
    time = at.strftime('%Y%m%dT%H%M%SZ')
    scope = scope.format(day=time[:8])
    date = email.utils.format_datetime(at, True) if date_header == 'date' else time
    headers = [('host', urllib.parse.urlsplit(url).netloc), (date_header, date),
               ('x-amz-target', f'DynamoDB_20120810.{operation}'), *more]
    names = sorted({name.lower() for name, _ in headers} - set(unsigned))
    lines = ''.join(
        f"{name}:{','.join(' '.join(v.split()) for n, v in headers if n.lower() == name)}\n"
        for name in names)
    request = f"POST\n{target}\n{lines}\n{';'.join(names)}\n{hashlib.sha256(body).hexdigest()}"
    digest = f'AWS4{key[1]}'.encode()
    for part in (*scope.split('/'), f'AWS4-HMAC-SHA256\n{time}\n{scope}\n'
                 f'{hashlib.sha256(request.encode()).hexdigest()}'):
        digest = hmac.digest(digest, part.encode(), 'sha256')
    return [*headers, ('Authorization', f'AWS4-HMAC-SHA256 Credential={key[0]}/{scope}, '
                       f"SignedHeaders={';'.join(names)}, Signature={digest.hex()}")]


def send(connection, headers, body=b'{}', path='/'):
    """Returns the error's code or 'OK', its message, and the response."""
    connection.putrequest('POST', path, skip_host=True)
    for header in (*headers, ('Content-Length', len(body))):
        connection.putheader(*header)
    connection.endheaders(body)
    response = connection.getresponse()
    answer = json.loads(response.read())
    return answer.get('__type', '#OK').split('#')[1], answer.get('message', ''), response


def metrics_of(node, query=''):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            f'http://{node.host}:{node.admin_port}/metrics{query}') as page:
        return page.read().decode()


def edited(headers, old, new):
    return [(name, value.replace(old, new)) for name, value in headers]


def test_rotation_and_restart(site):
    first = site.user('app')
    assert re.fullmatch('AKIA[A-Z2-7]{16}', first[0])
    assert re.fullmatch('[A-Za-z0-9+/]{40}', first[1])
    second = site.key('app')
    assert site.listed() == site.listed('FOR app') == [(first[0], 'app'), (second[0], 'app')]
    old, new = site.client(first), site.client(second)
    assert old.list_tables()['TableNames'] == new.list_tables()['TableNames'] == []
    site.cql(f"DROP ACCESS KEY '{first[0]}'", f"DROP ACCESS KEY IF EXISTS '{first[0]}'")
    refused(UNKNOWN, old.list_tables)
    with pytest.raises(cqlwire.CqlError, match=f"Access key {first[0]} doesn't exist"):
        site.cql(f"DROP ACCESS KEY '{first[0]}'")
    for _ in range(9):
        site.key('app')
    with pytest.raises(cqlwire.CqlError, match='limit of 10 access keys'):
        site.key('app')
    with pytest.raises(cqlwire.CqlError, match="Role nobody doesn't exist"):
        site.key('nobody')

    site.node.kill()
    site.node.start()
    site.sessions.clear()
    site.client(second).list_tables()
    refused(UNKNOWN, site.client(first).list_tables)
    site.cql('DROP ROLE app', 'CREATE ROLE app WITH LOGIN = true')
    assert site.listed() == []
    refused(UNKNOWN, site.client(second).list_tables)


def test_keys_are_managed_like_passwords(site):
    root, ann, bob = site.key('cassandra'), site.user('ann'), site.user('bob', 'ALTER ON ALL ROLES')
    for role, of, key in ('ann', 'bob', bob), ('bob', 'cassandra', root):
        for text in (f'CREATE ACCESS KEY FOR {of}', f'LIST ACCESS KEYS FOR {of}',
                     f"DROP ACCESS KEY IF EXISTS '{key[0]}'"):
            with pytest.raises(cqlwire.CqlError, match='sufficient privileges|Only superusers'):
                site.cql(text, role=role)
    assert site.listed(role='ann') == [(ann[0], 'ann')]
    assert site.listed(role='bob') == [(ann[0], 'ann'), (bob[0], 'bob')]
    own, given = site.key('ann', role='ann'), site.key('ann', role='bob')
    site.cql(f"DROP ACCESS KEY '{given[0]}'", role='ann')
    site.cql(f"DROP ACCESS KEY '{own[0]}'", role='bob')
    assert site.listed('FOR ann') == [(ann[0], 'ann')]


def given(key, of):
    return f"CREATE ACCESS KEY '{key[0]}' FOR {of} WITH PASSWORD = '{key[1]}'"


def test_only_a_superuser_gives_a_role_a_key_that_nobody_has(make_site):
    site = make_site('--authorizer', 'AllowAllAuthorizer')
    ann, _ = site.user('ann'), site.user('bob')
    with pytest.raises(cqlwire.CqlError, match='Only superusers'):
        site.cql(given(KEPT, 'ann'), role='ann')
    for key, of, why in [
            ((ann[0], KEPT[1]), 'bob', f'Access key {ann[0]} already exists'),
            ((ann[0], KEPT[1]), 'ann', f'Access key {ann[0]} already exists'),
            (KEPT, 'nobody', "Role nobody doesn't exist"),
            *(((id, KEPT[1]), 'bob', '20 capital letters')
              for id in ('', KEPT[0][1:], KEPT[0] + 'A', KEPT[0].lower())),
            *(((KEPT[0], secret), 'bob', '40 characters')
              for secret in ('', KEPT[1][1:], KEPT[1] + 'a', KEPT[1][1:] + ' ', 'é' * 20))]:
        with pytest.raises(cqlwire.CqlError, match=why):
            site.cql(given(key, of))
    site.client(ann).list_tables()
    refused(WRONG, site.client((ann[0], KEPT[1])).list_tables)
    refused(UNKNOWN, site.client(KEPT).list_tables)
    assert not site.cql(given(KEPT, 'bob')).rows
    assert site.listed('FOR bob')[1:] == [(KEPT[0], 'bob')]
    site.node.kill()
    site.node.start()
    site.client(KEPT).list_tables()


def test_of_those_who_race_for_an_id_one_gets_it(make_cluster):
    cluster = make_cluster({'dc1': 3}, 'authenticator=PasswordAuthenticator',
                           f'dynamodb_port={dynamo.PORT}')
    roots = [cluster.wire(node, login=('cassandra', 'cassandra')) for node in cluster.nodes]
    for i in range(3):
        roots[0].query(f'CREATE ROLE r{i} WITH LOGIN = true')

    def create(key, i):
        try:
            return roots[i].query(given(key, f'r{i}')) is not None
        except cqlwire.CqlError as e:
            assert e.message == f'Access key {key[0]} already exists'
            return False

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        for turn in range(5):
            keys = [(f'{turn:020}', str(i) * 40) for i in range(3)]
            won = list(pool.map(create, keys, range(3)))
            assert won.count(True) == 1
            i = won.index(True)
            assert [row[1].decode() for row in roots[i].query('LIST ACCESS KEYS').rows
                    if row[0].decode() == keys[i][0]] == [f'r{i}']
            for key, has_won in zip(keys, won):
                db = dynamo.client(dynamo.url_of(cluster.nodes[i]), 'dynamodb', *key)
                db.list_tables() if has_won else refused(WRONG, db.list_tables)


def test_signatures(site):
    key, url = site.user('app'), site.url
    connection = dynamo.connect(url)
    good = sign(url, key)
    many = [(f'X-Header-With-A-Long-Name-{i:02}', 'v') for i in range(62)]
    for headers, *rest in [
            (good,), (sign(url, key, minutes=-14),), (sign(url, key, minutes=14),),
            (sign(url, key, date_header='date'),), (sign(url, key, more=many[:61]),),
            (sign(url, key, scope='{day}/local/dynamodb/aws4_request'),),
            (sign(url, key, more=[('X-Amz-Security-Token', 't' * 4000), ('User-Agent', 'a  b\tc '),
                                  ('Twice', '1'), ('Empty', ''), ('twice', '2')]),),
            (sign(url, key, target='/a%2520b/\na=1&b=%2F'), b'{}', '/a%20b/?b=%2f&a=1')]:
        assert send(connection, headers, *rest)[:2] == ('OK', ''), headers
    for code, message, headers, *rest in [
            (WRONG, 'does not match', sign(url, (key[0], 'x' * 40))),
            (WRONG, 'does not match', good, b'{ }'),
            (WRONG, 'does not match', good, b'not JSON'),
            (WRONG, 'does not match', good, b'{}', '/other'),
            (WRONG, 'does not match', good, b'{}', '/?a=1'),
            (WRONG, 'does not match', edited(good, 'ListTables', 'DescribeLimits')),
            (WRONG, 'does not match', edited(good, 'eu-west-1', 'eu-west-2')),
            (WRONG, 'does not match', edited(good, good[-1][1][-64:], good[-1][1][-64:-1])),
            (WRONG, r'^Signature expired: \w+ is now earlier than \w+ \(\w+ - 15 min\.\)$',
             sign(url, key, minutes=-16)),
            (WRONG, r'^Signature not yet current: \w+ is still later than \w+ \(\w+ \+ 15 min\.\)$',
             sign(url, key, minutes=16)),
            (WRONG, "'Host' must be", sign(url, key, unsigned=['host'])),
            (WRONG, "'X-Amz-Date' must be", sign(url, key, unsigned=['x-amz-date'])),
            (WRONG, "'X-Amz-Target' must be", sign(url, key, unsigned=['x-amz-target'])),
            (WRONG, 'correct service', sign(url, key, scope='{day}/a/s3/aws4_request')),
            (WRONG, 'valid terminator', sign(url, key, scope='{day}/a/dynamodb/x')),
            (WRONG, 'valid region', sign(url, key, scope='{day}/a"b/dynamodb/aws4_request')),
            (WRONG, 'valid region',
             sign(url, key, scope=f'{{day}}/{"a" * 33}/dynamodb/aws4_request')),
            (WRONG, 'Date in Credential', sign(url, key, scope='20200101/a/dynamodb/aws4_request')),
            (WRONG, 'query string', good[:-1], b'{}', '/?X-Amz-Algorithm=AWS4-HMAC-SHA256'),
            (INCOMPLETE, 'exactly 5', sign(url, key, scope='{day}/a/dynamodb')),
            (INCOMPLETE, 'at most 64', sign(url, key, more=many)),
            (INCOMPLETE, 'ascending', edited(good, '=host;', '=host;host;')),
            (INCOMPLETE, 'ISO-8601', edited(good, good[1][1], '20270230T000000Z')),
            (INCOMPLETE, 'algorithm', edited(good, 'SHA256', 'SHA1')),
            (INCOMPLETE, "requires 'Signature'", edited(good, 'Signature=', 'Other=')),
            (INCOMPLETE, "either a 'X-Amz-Date'", [good[0], *good[2:]]),
            (UNKNOWN, 'security token', sign(url, NO_KEY)),
            ('MissingAuthenticationTokenException', 'missing', good[:-1])]:
        got, text, response = send(connection, headers, *rest)
        assert got == code and re.search(message, text), (message, got, text)
        assert not response.will_close
        date = email.utils.parsedate_to_datetime(response.headers['Date'])
        assert email.utils.format_datetime(date, True) == response.headers['Date']
        assert abs((datetime.datetime.now(datetime.UTC) - date).total_seconds()) < 60


def test_without_an_authenticator_only_the_form_counts(make_node):
    node = make_node()
    url = dynamo.open_port(node)
    node.start()
    connection, headers = dynamo.connect(url), sign(url, NO_KEY, minutes=-1000)
    assert send(connection, headers, b'{ }')[0] == 'OK'
    assert send(connection, edited(headers, 'SignedHeaders', 'x'))[0] == INCOMPLETE
    assert send(connection, edited(headers, 'eu-west-1', 'a:b'))[0] == WRONG
    assert send(connection, headers[:-1])[0] == 'MissingAuthenticationTokenException'


def test_a_large_body_needs_a_known_key(site):
    site.with_table()
    address = urllib.parse.urlsplit(site.url)
    head = ''.join(f'{name}: {value}\r\n' for name, value in sign(site.url, NO_KEY))
    with socket.create_connection((address.hostname, address.port), 5) as s:
        s.sendall(f'POST / HTTP/1.1\r\n{head}Content-Length: 10000000\r\n\r\n'.encode())
        assert UNKNOWN.encode() in s.makefile('rb').read()
    large = {'TableName': 'things', 'Item': {**ITEM, 'v': S('x' * 300_000)}}
    refused(UNKNOWN, site.client(NO_KEY).put_item, **large)
    site.root.put_item(**large)


def test_roles_take_turns_on_one_connection(site):
    site.with_table()
    reader, other = site.user('reader', 'SELECT ON dynamodb.things'), site.user('other')
    site.cql("ALTER ROLE reader WITH OPTIONS = {'max_connections': '1'}")
    body = json.dumps({'TableName': 'things', 'Key': ITEM}).encode()

    def get(connection, key):
        return send(connection, sign(site.url, key, 'GetItem', body), body)[0]

    first, second = dynamo.connect(site.url), dynamo.connect(site.url)
    assert [get(first, key) for key in (reader, other, (reader[0], other[1]), reader)] == [
        'OK', DENIED, WRONG, 'OK']
    assert get(second, reader) == 'ThrottlingException'
    assert get(first, other) == DENIED
    assert get(second, reader) == 'OK'


def test_a_key_is_a_login(make_site):
    site = make_site(*cidr_options(ENFORCE)[2:])
    site.cql('CREATE ROLE app')
    result = site.cql('CREATE ACCESS KEY FOR app')
    assert 'LOGIN = true' in result.warnings[0]
    key = [value.decode() for value in result.rows[0]]

    def refusal():
        return refused(DENIED, site.client(key).list_tables)['Error']['Message']

    assert refusal() == 'app is not permitted to log in'
    nodetool(site.node, 'updatecidrgroup', 'office', '10.0.0.0/8')
    site.cql("ALTER ROLE app WITH LOGIN = true AND ACCESS FROM CIDRS {'office'}")
    assert 'from this IP' in refusal()
    site.cql("ALTER ROLE app WITH ACCESS FROM ALL CIDRS "
             "AND OPTIONS = {'max_requests_per_second': '1'}")
    connection = dynamo.connect(site.url)
    codes = [send(connection, sign(site.url, key))[0] for _ in range(10)]
    assert codes[0] == 'OK' and 'ThrottlingException' in codes


def test_permissions(site):
    site.with_table()
    writer = site.client(site.user('writer', 'MODIFY ON dynamodb.things'))
    reader = site.client(site.user('reader', 'SELECT ON dynamodb.things'))
    table, key = {'TableName': 'things'}, {'TableName': 'things', 'Key': ITEM}
    put = {**table, 'Item': {**ITEM, 'g': S('b')}}
    update = {**key, 'UpdateExpression': 'SET v = :v', **values(v=S('c'))}
    exists = {'ConditionExpression': 'attribute_exists(p)'}
    writes = [('delete_item', key), ('put_item', put), ('update_item', update),
              ('batch_write_item',
               {'RequestItems': {'things': [{'PutRequest': {'Item': put['Item']}}]}}),
              ('transact_write_items',
               {'TransactItems': [{'Put': put}], 'ClientRequestToken': 't'})]
    reads = [('get_item', key), ('get_item', {**key, 'ConsistentRead': True}), ('scan', table),
             ('query', {**table, 'IndexName': 'by_g', 'KeyConditionExpression': 'g = :g',
                        **values(g=S('b'))}),
             ('batch_get_item', {'RequestItems': {'things': {'Keys': [ITEM]}}}),
             ('transact_get_items', {'TransactItems': [{'Get': key}]})]
    both = [('put_item', {**put, **exists}), ('put_item', {**put, 'ReturnValues': 'ALL_OLD'}),
            ('update_item', {**update, 'ReturnValues': 'ALL_NEW'}),
            ('update_item', {**key, 'UpdateExpression': 'ADD n :n', **values(n=dynamo.N(1))}),
            ('transact_write_items',
             {'TransactItems': [{'Update': {**key, 'UpdateExpression': 'SET w = n'}}]}),
            ('transact_write_items', {'TransactItems': [{'Put': {**put, **exists}}]}),
            ('delete_item', {**key, 'ReturnValues': 'ALL_OLD'})]
    for allowed, denied, calls in (writer, reader, writes), (reader, writer, reads):
        for name, parameters in calls:
            getattr(allowed, name)(**parameters)
            refused(DENIED, getattr(denied, name), **parameters)
    for name, parameters in both:
        for db in reader, writer:
            refused(DENIED, getattr(db, name), **parameters)
    refused(DENIED, writer.transact_write_items,
            TransactItems=[{'ConditionCheck': {**key, **exists}}])
    refused(DENIED, writer.delete_table, **table)
    site.cql('GRANT SELECT ON dynamodb.things TO writer')
    for name, parameters in both:
        getattr(writer, name)(**parameters)

    refused(DENIED, dynamo.create, writer, 'own', {'p': 'S'})
    site.cql('GRANT CREATE ON KEYSPACE dynamodb TO writer')
    dynamo.create(writer, 'own', {'p': 'S'})
    writer.put_item(TableName='own', Item=ITEM)
    assert writer.get_item(TableName='own', Key=ITEM)['Item'] == ITEM
    refused(DENIED, reader.get_item, TableName='own', Key=ITEM)

    # A batch with one forbidden table writes nothing, wherever that table stands in it.
    site.cql('REVOKE MODIFY ON dynamodb.things FROM writer')
    new = [{'PutRequest': {'Item': {'p': S('new')}}}]
    for names in ('own', 'things'), ('things', 'own'):
        refused(DENIED, writer.batch_write_item, RequestItems=dict.fromkeys(names, new))
        assert 'Item' not in writer.get_item(TableName='own', Key={'p': S('new')},
                                             ConsistentRead=True)
    writer.delete_table(TableName='own')


def test_consumed_capacity_tells_nothing_without_select(site):
    site.with_table()
    writer = site.client(site.user('writer', 'MODIFY ON dynamodb.things'))
    key, asks = {'TableName': 'things', 'Key': ITEM}, {'ReturnConsumedCapacity': 'INDEXES'}
    update = {**key, 'UpdateExpression': 'SET g = :g', **values(g=S('guess'))}
    transaction = {'TransactItems': [{'Update': update}], 'ClientRequestToken': 't'}
    writer.transact_write_items(**transaction, **asks)
    for name, parameters in [
            ('update_item', update), ('delete_item', key), ('transact_write_items', transaction),
            ('put_item', {'TableName': 'things', 'Item': ITEM}),
            ('batch_write_item', {'RequestItems': {'things': [{'DeleteRequest': {'Key': ITEM}}]}})]:
        def consumed(db, stored):
            site.root.put_item(TableName='things', Item={**ITEM, **stored})
            return getattr(db, name)(**parameters, **asks)['ConsumedCapacity']
        small, large = {'g': S('guess')}, {'g': S('other'), 'v': S('x' * 9000)}
        assert consumed(writer, small) == consumed(writer, large)
        if name != 'transact_write_items':  # the token is the writer's
            assert consumed(site.root, small) != consumed(site.root, large)


def test_audit_log(make_site):
    site = make_site(*AUDITED).with_table()
    key = site.user('app')
    db = site.client(key)
    db.list_tables()
    refused(DENIED, db.get_item, TableName='things', Key=ITEM)
    refused(dynamo.INVALID, db.put_item, TableName='things')
    site.cql('GRANT SELECT ON dynamodb.things TO app')
    db.describe_table(TableName='things')
    refused(WRONG, site.client((key[0], 'wrong')).list_tables)
    site.listed()
    site.cql(f"DROP ACCESS KEY '{key[0]}'")
    refused(UNKNOWN, db.list_tables)
    lines = [dict(field.split(':', 1) for field in line.split('|'))
             for line in site.audit('does not exist').splitlines()]
    seen = [(x['user'], x['type'], x['category'], x['operation']) for x in lines]
    for line in [
            ('cassandra', 'CREATE_ACCESS_KEY', 'DCL', 'CREATE ACCESS KEY FOR app'),
            ('cassandra', 'LIST_ACCESS_KEYS', 'DCL', 'LIST ACCESS KEYS '),
            ('cassandra', 'DROP_ACCESS_KEY', 'DCL', f"DROP ACCESS KEY '{key[0]}'"),
            ('app', 'LOGIN_SUCCESS', 'AUTH', 'LOGIN SUCCESSFUL'),
            ('anonymous', 'LOGIN_ERROR', 'AUTH',
             f'LOGIN FAILURE; Wrong signature for access key {key[0]}'),
            ('anonymous', 'LOGIN_ERROR', 'AUTH',
             f'LOGIN FAILURE; Access key {key[0]} does not exist')]:
        assert seen.count(line) == 1, (line, seen)
    assert [(x['type'], x['api'], x['access_key'], x.get('scope'))
            for x in lines if x['user'] == 'app'] == [
        ('LOGIN_SUCCESS', 'ListTables', key[0], None), ('DESCRIBE', 'ListTables', key[0], None),
        ('UNAUTHORIZED_ATTEMPT', 'GetItem', key[0], 'things'),
        ('REQUEST_FAILURE', 'PutItem', key[0], 'things'),
        ('DESCRIBE', 'DescribeTable', key[0], 'things')]
    assert [(x['api'], x['access_key']) for x in lines if x['type'] == 'CREATE_TABLE'] == [
        ('CreateTable', site.listed('FOR cassandra')[0][0])]
    # A key that has not proved itself is not named as the request's key.
    assert not any('access_key' in x for x in lines if x['type'] == 'LOGIN_ERROR')
    assert not any('api' in x for x in lines if x['category'] == 'DCL')
    assert re.search(r':client:authfailure:count".*} 2\n',
                     metrics_of(site.node, '?names=cassandra'))


def give_with_mistakes(site, key, home):
    """Sends a key's secret in every way, and returns all that has come back."""
    right, said = given(key, 'app'), []
    c = site.node.connect(login=('cassandra', 'cassandra'))
    wrong = (given(key[::-1], 'app'), given((key[0], key[1] + '!'), 'app'), given(key, 'nobody'),
             right.replace('PASSWORD', 'SECRET'), right.replace(' =', ''), right.replace("'", '"'),
             right.replace("'", ''), right[:-1], right + ' AND', right.replace('ACCESS', 'ACESS'),
             f"CREATE ACCESS KEY '{key[0]}' '{key[1]}' FOR app", f'USE dynamodb; {right}',
             f'BEGIN BATCH {right}; APPLY BATCH')
    for send in c.query, lambda t: c.execute(c.prepare(t)), lambda t: c.batch([(t, [])]):
        for text in (*wrong, right, right):
            try:
                said.append(str(send(text).rows))
                assert text == right
            except cqlwire.CqlError as e:
                said.append(e.message)
        send(f"-- {right}\nINSERT INTO dynamodb.plain (k) VALUES (1)")
    with pytest.raises(cqlwire.CqlError, match='Only superusers'):
        site.cql(right, role='app')
    script = home / 'keys.cql'
    script.write_text(''.join(f'{text};\n' for text in wrong[:6]))
    said.append(run('cqlsh', site.node.directory / 'cql.sock', '-f', script, status=2))
    script.unlink()
    return '\n'.join(said)


@pytest.mark.parametrize('is_given', [False, True])
def test_secrets_stay_in_the_metadata(make_site, tmp_path, is_given):
    site = make_site(*AUDITED, '--slow-query-log-timeout', '1ms')
    node = site.node
    nodetool(node, 'enablefullquerylog', '--path', tmp_path / 'queries')
    nodetool(node, 'settraceprobability', '1')
    nodetool(node, 'backup', '--continuous', tmp_path / 'continuous')
    key = site.with_table().user('app', 'MODIFY ON dynamodb.things')
    if is_given:
        key = KEPT
        site.cql('CREATE TABLE dynamodb.plain (k int PRIMARY KEY)')
        assert key[1][:4] not in give_with_mistakes(site, key, tmp_path)
        site.audit(f"operation:{given((key[0], '*******'), 'app')}\n")
        eventually(lambda: '<invalid statement>' in str(
            site.cql('SELECT * FROM system_traces.sessions').rows))
    site.client(key).put_item(TableName='things', Item=ITEM)
    # The id and the secret are mixed up.
    assert send(dynamo.connect(site.url), sign(site.url, key[::-1]))[0] in (UNKNOWN, INCOMPLETE)
    with pytest.raises(cqlwire.CqlError, match='20 capital letters or digits$'):
        site.cql(f"DROP ACCESS KEY '{key[1]}'")
    nodetool(node, 'settraceprobability', '0')
    nodetool(node, 'backup', tmp_path / 'backup')
    nodetool(node, 'snapshot')
    nodetool(node, 'disablecontinuousbackup', '--force')
    secret = key[1][:12].encode()
    for schema in 'system_schema', 'system_virtual_schema':
        tables = site.cql(f'SELECT keyspace_name, table_name FROM {schema}.tables').rows
        for keyspace, table in tables:
            rows = site.cql(f'SELECT * FROM {keyspace.decode()}."{table.decode()}"').rows
            assert not any(secret in (value or b'') for row in rows for value in row), table
    node.terminate()
    roles = b''
    for file in (node.log, *node.directory.rglob('*'), *tmp_path.rglob('*')):
        if file.is_file() and file.parent != node.directory / 'node':
            content = file.read_bytes()
            assert secret not in content, file
            roles += b''.join(map(base64.b64decode, re.findall(rb'"roles": ?"([^"]+)"', content)))
    assert key[0].encode() in roles and secret not in roles

    other = make_site()
    said = nodetool(other.node, 'restorebackup', '--roles', tmp_path / 'backup', status=2)
    assert re.search(f'access keys of the role app were not restored.*{key[0]}.*CREATE ACCESS KEY',
                     said)
    assert other.listed() == []
    refused(UNKNOWN, other.client(key).list_tables)
    other.cql(given(key, 'app'))
    other.client(key).put_item(TableName='things', Item=ITEM)


def test_tls(make_site):
    site = make_site(*tls_options(optional='true'))
    key = site.user('app')
    site.url = site.url.replace('http:', 'https:')
    assert site.client(key, verify=str(FILES / 'ca.pem')).list_tables()['TableNames'] == []
    refused(WRONG, site.client((key[0], 'wrong'), verify=str(FILES / 'ca.pem')).list_tables)


def test_the_first_key_of_the_manual_can_create_a_table(make_cluster):
    cluster = make_cluster({'datacenter1': 3}, 'authenticator=PasswordAuthenticator',
                           f'dynamodb_port={dynamo.PORT}')
    root = cluster.wire(cluster.nodes[0], login=('cassandra', 'cassandra'))
    steps = pages.block((pages.MANUAL / 'authentication.md').read_text(),
                        'CREATE KEYSPACE IF NOT EXISTS dynamodb')
    results = [root.query(statement) for statement in steps.split(';')[:-1]]
    key, secret = (value.decode() for value in results[-1].rows[0])
    db = dynamo.client(dynamo.url_of(cluster.nodes[0]), key=key, secret=secret)
    table = db.create_table(
        TableName='Orders', BillingMode='PAY_PER_REQUEST',
        KeySchema=[{'AttributeName': 'id', 'KeyType': 'HASH'}],
        AttributeDefinitions=[{'AttributeName': 'id', 'AttributeType': 'S'}])['TableDescription']
    assert table['WarmThroughput']['ReadUnitsPerSecond'] == 12000
    assert db.describe_table(TableName='Orders')['Table']['WarmThroughput']['Status'] == 'ACTIVE'
    eventually(lambda: b"'datacenter1': '3'" in
               root.query('DESCRIBE ONLY KEYSPACE dynamodb').rows[0][-1])


def test_all_nodes_know_a_key(make_cluster):
    cluster = make_cluster({'dc1': 2, 'dc2': 1}, 'authenticator=PasswordAuthenticator',
                           f'dynamodb_port={dynamo.PORT}')
    root = cluster.wire(cluster.nodes[0], login=('cassandra', 'cassandra'))
    root.query("CREATE ROLE app WITH LOGIN = true AND ACCESS TO DATACENTERS {'dc1'}")
    key, secret = (value.decode() for value in root.query('CREATE ACCESS KEY FOR app').rows[0])
    first, second, far = (dynamo.client(dynamo.url_of(node), key=key, secret=secret)
                          for node in cluster.nodes)
    first.list_tables()
    second.list_tables()
    assert 'datacenter (dc2)' in refused(DENIED, far.list_tables)['Error']['Message']
    root.query(f"DROP ACCESS KEY '{key}'")
    for db in first, second, far:
        refused(UNKNOWN, db.list_tables)


def test_the_stream_of_a_deleted_table_needs_permissions_on_the_keyspace(site):
    root = site.client(site.key('cassandra'))
    stream = {'StreamSpecification': {'StreamEnabled': True, 'StreamViewType': 'NEW_IMAGE'}}
    dynamo.create(root, 'gone', {'p': 'S'}, **stream)
    arn = root.describe_table(TableName='gone')['Table']['LatestStreamArn']
    dropper = site.user('dropper', 'DROP ON dynamodb.gone', 'CREATE ON KEYSPACE dynamodb')
    reader = site.user('reader', 'SELECT ON KEYSPACE dynamodb')
    site.client(dropper).delete_table(TableName='gone')
    dynamo.create(site.client(dropper), 'gone', {'p': 'S'}, **stream)
    streams = site.client(reader, service='dynamodbstreams')
    shard = streams.describe_stream(StreamArn=arn)['StreamDescription']['Shards'][0]['ShardId']
    iterator = streams.get_shard_iterator(StreamArn=arn, ShardId=shard,
                                          ShardIteratorType='TRIM_HORIZON')['ShardIterator']
    assert streams.get_records(ShardIterator=iterator)['Records'] == []
    refused(DENIED, site.client(dropper, service='dynamodbstreams').get_records,
            ShardIterator=iterator)
    log, = (name.decode() for name, in site.cql(
        "SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'dynamodb'").rows
        if b'-dropped-' in name)
    with pytest.raises(cqlwire.CqlError, match='no DROP permission'):
        site.cql(f'DROP TABLE dynamodb."{log}"', role='dropper')
    site.cql('GRANT DROP ON KEYSPACE dynamodb TO dropper')
    site.cql(f'DROP TABLE dynamodb."{log}"', role='dropper')
    refused('ResourceNotFoundException', streams.get_records, ShardIterator=iterator)
