"""Backups in an object store. The long tier runs the tests that take `store` against SeaweedFS too,
which tools/setup installs for it."""

import collections
import contextlib
import itertools
import os
import pathlib
import random

import pytest

import clusters
import object_stores
from object_stores import BUCKET, KEY_ID, REGION, SECRET, Metadata, Mock, Proxy, error
from test_backup import begin_nodetool, digest, load, nodetool

pytestmark = pytest.mark.timeout(600)
CERTIFICATES = pathlib.Path(__file__).with_name('certificates')
CREDENTIALS = f'[default]\naws_access_key_id = {KEY_ID}\naws_secret_access_key = {SECRET}\n'
LOCATION = f's3://{BUCKET}/prod'
prefixes = itertools.count()


@pytest.fixture(autouse=True)
def own_environment(monkeypatch, tmp_path):
    """The nodes get neither the credentials nor the proxy of whoever runs the tests."""
    for name in list(os.environ):
        if name.startswith('AWS_') or name.lower().endswith('_proxy'):
            monkeypatch.delenv(name)
    monkeypatch.setenv('HOME', str(tmp_path))
    monkeypatch.setenv('AWS_EC2_METADATA_DISABLED', 'true')


@pytest.fixture
def mock():
    with contextlib.closing(Mock()) as server:
        yield server


@pytest.fixture
def metadata(mock, monkeypatch, own_environment):
    """Takes the place of the instance metadata service for all nodes of the test."""
    with contextlib.closing(Metadata(mock)) as server:
        monkeypatch.setenv('AWS_EC2_METADATA_SERVICE_ENDPOINT', server.url + '/')
        monkeypatch.delenv('AWS_EC2_METADATA_DISABLED')
        yield server


@pytest.fixture(scope='module', params=['mock', pytest.param('seaweed', marks=pytest.mark.long)])
def store(request, tmp_path_factory):
    if request.param == 'seaweed' and not object_stores.WEED.exists():
        pytest.skip('there is no SeaweedFS: tools/setup --tier long installs it')
    server = (Mock() if request.param == 'mock'
              else object_stores.Seaweed(tmp_path_factory.mktemp('seaweed')))
    with contextlib.closing(server):
        if request.param == 'seaweed':
            server.wait()
        yield server


@pytest.fixture
def proxy(store):
    with contextlib.closing(Proxy(store)) as server:
        yield server


@pytest.fixture
def make(make_cluster, tmp_path):
    """Makes a cluster that uses the endpoint, and has a table of so many megabytes."""
    (tmp_path / 'credentials').write_text(CREDENTIALS)

    def made(url, *settings, nodes=1, megabytes=1, has_file=True):
        file = [f'backup_s3_credentials_file={tmp_path}/credentials'] if has_file else []
        cluster = make_cluster({'dc1': nodes}, f'backup_s3_endpoint={url}',
                               f'backup_s3_region={REGION}', *file, *settings)
        session = cluster.session(cluster.nodes[0])
        cluster.keyspace(session, 'ks')
        load(session, 'ks.t', megabytes)
        return cluster, cluster.nodes[0], session
    return made


@pytest.mark.long
def test_a_store_that_fails_now_and_then(make, store, proxy):
    cluster, node, session = make(proxy.url, nodes=3, megabytes=12)
    prefix = f'größe {next(prefixes)}/a&b+c=<d>'
    location, tag = f's3://{BUCKET}/{prefix}', "Monday's 100% & more?"
    proxy.share = 0.15
    assert '3 nodes shared' in nodetool(node, 'backup', '-t', tag, location)
    assert '; 0 of ' in nodetool(cluster.nodes[1], 'backup', '-t', 'again', location + '/')
    listed = nodetool(node, 'listbackups', location)
    assert tag in listed and listed.count(' complete ') == 2 and len(listed.splitlines()) == 3
    assert nodetool(node, 'verifybackup', location).count('files are intact') == 2
    assert '3 nodes shared' in nodetool(node, 'restorebackup', '-t', tag, '--into', 'ks.copy',
                                        location, 'ks.t')
    assert digest(session, 'ks.copy') == digest(session, 'ks.t')
    assert ' 0 files' in nodetool(node, 'clearbackup', '-t', tag, location)
    assert proxy.met >= set(Proxy.FAULTS)

    proxy.share = 0
    *_, damaged, missing = sorted(store.keys(f'{prefix}/pieces/'),  # not lists, which are small
                                  key=lambda key: len(store.request('GET', key)))
    store.request('PUT', damaged, store.request('GET', damaged)[:-1])
    store.request('DELETE', missing)
    said = nodetool(node, 'verifybackup', location, status=2)
    assert f'{damaged} is damaged' in said and f'{missing} is missing' in said
    assert 'nothing was restored' in nodetool(node, 'restorebackup', location, status=1)
    nodetool(node, 'backup', '-t', 'mended', location)
    nodetool(node, 'verifybackup', location)
    for tag in 'again', 'mended':
        nodetool(node, 'clearbackup', '-t', tag, location)
    assert store.keys(f'{prefix}/') == []


@pytest.mark.long
def test_reused_files_are_checked_in_turn(make, store, proxy):
    cluster, node, session = make(proxy.url)
    cluster.keyspace(session, 'other')
    for i in range(40):  # a file each, whose name is the same in every run
        session.execute(f'CREATE TABLE ks.t{i} (k int PRIMARY KEY)')
        session.execute(f'INSERT INTO ks.t{i} (k) VALUES ({i}) USING TIMESTAMP 1')
    session.execute('DROP TABLE ks.t')
    prefix, fetched = f'turns{next(prefixes)}', []
    location = f's3://{BUCKET}/{prefix}'
    nodetool(node, 'backup', location, 'ks')
    for key in store.keys(f'{prefix}/pieces/'):
        store.request('PUT', key, b'damaged')
    proxy.always = lambda q: q.command == 'GET' and '/pieces/' in q.path and fetched.append(q.path)
    for _ in range(12):
        before = len(fetched)
        nodetool(node, 'backup', location, 'other')  # it must not use up a turn
        nodetool(node, 'backup', location, 'ks')
        assert len(fetched) - before <= 40 / 5
    assert len(fetched) == len(set(fetched)) == 40
    nodetool(node, 'verifybackup', location)


def test_a_refusal_is_not_damage(make, proxy):
    _, node, _ = make(proxy.url)
    location = f's3://{BUCKET}/archived{next(prefixes)}'
    for tag in 'yearly', 'daily':
        nodetool(node, 'backup', '-t', tag, location)
    refusal = object_stores.error(403, 'InvalidObjectState')
    for part, words, status in (('/yearly/', ('clearbackup', '-t', 'daily'), 1),
                                ('/yearly/', ('verifybackup',), 2),
                                ('/yearly/', ('restorebackup',), 1),
                                ('/pieces/', ('verifybackup',), 1),
                                ('/pieces/', ('restorebackup',), 1)):
        proxy.always = lambda q, part=part: q.command == 'GET' and part in q.path and refusal
        said = nodetool(node, *words, location, status=status)
        assert 'InvalidObjectState' in said
        assert 'damaged' not in said.lower() and 'remove it' not in said


@pytest.mark.long
def test_more_objects_than_one_request_takes(make, store, proxy):
    _, node, _ = make(proxy.url)
    prefix, noise = f'many{next(prefixes)}', random.Random(1)
    location = f's3://{BUCKET}/{prefix}'
    for name in (noise.randbytes(32).hex() for _ in range(1100)):
        store.request('PUT', f'{prefix}/pieces/{name[:2]}/{name}', b'unused')
    store.request('PUT', f'{prefix}/pieces/notes.txt', b'of the operator')
    for tag in 'ab':
        nodetool(node, 'backup', '-t', tag, location)
    assert ' 1100 files' in nodetool(node, 'clearbackup', '-t', 'a', location)
    nodetool(node, 'restorebackup', location)
    assert f'{prefix}/pieces/notes.txt' in store.keys(f'{prefix}/pieces/')


def test_the_response_to_the_manifest_is_lost(make, proxy):
    """The repeated request finds the manifest there, and must not take it for another's."""
    _, node, _ = make(proxy.url)
    faults = iter(['drop the response'])
    proxy.always = lambda q: next(faults, None) if 'If-None-Match' in q.headers else None
    location = f's3://{BUCKET}/lost{next(prefixes)}'
    nodetool(node, 'backup', '-t', 'a', location)
    assert 'drop the response' in proxy.met
    assert 'already exists' in nodetool(node, 'backup', '-t', 'a', location, status=1)


def test_a_store_without_extensions_at_a_virtual_host(make, mock):
    mock.lacks_extensions = True
    _, node, _ = make(f'http://localhost:{mock.port}/', 'backup_s3_addressing_style=virtual')
    nodetool(node, 'backup', '-t', 'a', f's3://{BUCKET}')
    nodetool(node, 'restorebackup', f's3://{BUCKET}')
    nodetool(node, 'clearbackup', '-t', 'a', f's3://{BUCKET}')
    assert mock.objects == {} and mock.hosts == {f'{BUCKET}.localhost'}


@pytest.mark.parametrize(('kind', 'key'), [
    ('AES256', None), ('aws:kms', f'arn:aws:kms:{REGION}:111122223333:key/1234abcd-12ab')])
@pytest.mark.slow
def test_object_lock_and_a_policy_that_demands_encryption(make, mock, kind, key):
    mock.has_object_lock = True
    mock.encryption = {'x-amz-server-side-encryption': kind}
    settings = [f'backup_s3_server_side_encryption={kind.swapcase()}']
    if key:
        mock.encryption['x-amz-server-side-encryption-aws-kms-key-id'] = key
        settings.append(f'backup_s3_kms_key_id={key}')
    _, node, session = make(mock.url, *settings)
    nodetool(node, 'backup', '-t', 'a', LOCATION)
    nodetool(node, 'restorebackup', '--into', 'ks.copy', LOCATION, 'ks.t')
    assert digest(session, 'ks.copy') == digest(session, 'ks.t')
    nodetool(node, 'clearbackup', '-t', 'a', LOCATION)
    assert mock.objects == {}
    nodetool(node, 'backup', '--continuous', LOCATION)  # it writes empty objects too


@pytest.mark.slow
def test_tls(make, mock):
    with contextlib.closing(Proxy(mock, CERTIFICATES / 'server.pem')) as proxy:
        _, node, _ = make(proxy.url)
        assert 'backup_s3_ca_file' in nodetool(node, 'backup', LOCATION, status=1)
        assert mock.objects == {}
        _, node, _ = make(proxy.url, f'backup_s3_ca_file={CERTIFICATES}/ca.pem')
        nodetool(node, 'backup', LOCATION)


def test_credentials_in_a_file_as_people_save_it(make, mock, tmp_path):
    cluster, node, session = make(mock.url)
    file, said = tmp_path / 'credentials', ''
    for text in ('\ufeff' + CREDENTIALS.replace('\n', '\r\n'),
                 f'# ours\n{CREDENTIALS}\n[other]\naws_secret_access_key = other',
                 f'export AWS_ACCESS_KEY_ID={KEY_ID}\nAWS_SECRET_ACCESS_KEY="{SECRET}"'):
        file.write_bytes(text.encode())
        said += nodetool(node, 'listbackups', LOCATION)
    for content, message in (
            (CREDENTIALS.encode('utf-16'), 'UTF-16'),
            (CREDENTIALS.replace('default', 'prod').encode(), 'the profile [default]'),
            (CREDENTIALS.replace(SECRET, SECRET + 'x').encode(), 'SignatureDoesNotMatch'),
            (CREDENTIALS.replace(KEY_ID, KEY_ID + 'X').encode(), 'InvalidAccessKeyId')):
        file.write_bytes(content)
        said += (refusal := nodetool(node, 'backup', LOCATION, status=1))
        assert message in refusal
    file.write_text(CREDENTIALS)
    for location, message in ((f's3://{KEY_ID}:{SECRET}@{BUCKET}', 'options of the node'),
                              ('s3://nosuch/prod', 'NoSuchBucket'), ('s3://', 's3://bucket'),
                              (f's3://{BUCKET}/a/../b', 'no part of it')):
        said += (refusal := nodetool(node, 'backup', location, status=1))
        assert message in refusal
    said += cluster.log_text(node)
    said += str(list(session.execute('SELECT * FROM system_views.settings')))
    assert SECRET not in said and KEY_ID not in said


def test_credentials_in_the_environment(make_cluster, mock, tmp_path):
    cluster = make_cluster({'dc1': 1}, start=False)
    (node,), token = cluster.nodes, tmp_path / 'token'

    def restart(**variables):
        cluster.run('stop', check=False)
        cluster.start(env=os.environ | {'AWS_ENDPOINT_URL': mock.url, 'AWS_REGION': REGION}
                      | variables)

    restart()
    assert 'backup_s3_credentials_file' in nodetool(node, 'backup', LOCATION, status=1)
    (tmp_path / '.aws').mkdir()
    (tmp_path / '.aws/credentials').write_text(CREDENTIALS)
    nodetool(node, 'backup', LOCATION)
    (tmp_path / '.aws/credentials').unlink()
    restart(AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET, AWS_REGION='us-other-2')
    assert f'the region {REGION}' in nodetool(node, 'backup', LOCATION, status=1)

    restart(AWS_WEB_IDENTITY_TOKEN_FILE=str(token), AWS_ROLE_ARN='arn:aws:iam::1:role/backups')
    token.write_text('a.wrong.token\n')
    said = nodetool(node, 'backup', LOCATION, status=1)
    assert 'InvalidIdentityToken' in said and 'a.wrong.token' not in said
    mock.identity_token = 'the.right+token'
    token.write_text(mock.identity_token + '\n')
    nodetool(node, 'backup', LOCATION)
    assert len(mock.secrets) == 2  # one session serves all requests
    mock.expired.update(mock.secrets)
    nodetool(node, 'restorebackup', LOCATION)
    assert len(mock.secrets) == 3


def test_credentials_of_a_container(make, mock, metadata, monkeypatch, tmp_path):
    token = tmp_path / 'token'
    monkeypatch.setenv('AWS_CONTAINER_CREDENTIALS_FULL_URI', f'{metadata.url}/v1/credentials?id=1')
    monkeypatch.setenv('AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE', str(token))
    monkeypatch.setenv('AWS_CONTAINER_AUTHORIZATION_TOKEN', 'the file takes precedence')
    cluster, node, _ = make(mock.url, has_file=False)
    for text, message in ('a.wrong.token', 'status 401'), ('a.wrong.token\nX: y', 'one line'):
        token.write_text(text)
        said = nodetool(node, 'backup', LOCATION, status=1)
        assert message in said and 'a.wrong.token' not in said + cluster.log_text(node)
    token.write_bytes(f'\ufeff{Metadata.TOKEN}\r\n'.encode())
    for body in b'', b'[]', b'{"AccessKeyId": "a\\nb", "SecretAccessKey": "c"}', bytes(2 << 20):
        metadata.failure = 200, body
        assert 'container' in nodetool(node, 'backup', LOCATION, status=1)
    metadata.failure = None
    nodetool(node, 'backup', LOCATION)
    assert len(mock.secrets) == 2  # one session serves all requests


def test_credentials_are_kept_if_their_renewal_fails(make, mock, metadata, monkeypatch):
    monkeypatch.setenv('AWS_CONTAINER_CREDENTIALS_FULL_URI', f'{metadata.url}/v1/credentials?id=1')
    monkeypatch.setenv('AWS_CONTAINER_AUTHORIZATION_TOKEN', Metadata.TOKEN)
    cluster, node, _ = make(mock.url, has_file=False)
    metadata.lifetime_s = 290  # so the renewal is due
    nodetool(node, 'backup', LOCATION)
    metadata.failure, before = (500, b''), metadata.requests
    while metadata.requests == before:
        nodetool(node, 'listbackups', LOCATION)
    nodetool(node, 'verifybackup', LOCATION)
    assert metadata.requests == before + 1
    assert 'cannot renew the credentials' in cluster.log_text(node)
    mock.expired.update(mock.secrets)
    assert 'status 500' in nodetool(node, 'listbackups', LOCATION, status=1)
    metadata.failure = None
    nodetool(node, 'verifybackup', LOCATION)


def test_credentials_of_an_instance_profile(make, mock, metadata):
    _, node, _ = make(mock.url, has_file=False)
    assert 'backup_s3_use_instance_profile' in nodetool(node, 'backup', LOCATION, status=1)
    assert metadata.requests == 0
    cluster, node, _ = make(f'http://localhost:{mock.port}', 'backup_s3_use_instance_profile=true',
                            has_file=False)
    # A request for metadata would fail if it went through this proxy.
    cluster.stop()
    cluster.start(env=os.environ | {'http_proxy': mock.url, 'no_proxy': f'localhost,{node}'})
    metadata.failure = 200, b'{"Code": "AssumeRoleUnauthorizedAccess"}'
    assert 'AssumeRoleUnauthorizedAccess' in nodetool(node, 'backup', LOCATION, status=1)
    metadata.failure = None
    nodetool(node, 'backup', LOCATION)
    assert len(mock.secrets) == 2


@pytest.mark.parametrize('status', [pytest.param(500, marks=pytest.mark.slow),
                                    pytest.param(503, marks=pytest.mark.long)])
def test_a_store_that_is_away_is_an_error(make, mock, status):
    with contextlib.closing(Proxy(mock)) as proxy:
        _, node, _ = make(proxy.url)
        proxy.always = lambda q: status
        assert f'answering with status {status}' in nodetool(node, 'backup', LOCATION, status=1)


@pytest.mark.slow
def test_throttling_does_not_use_up_the_attempts(make, proxy):
    _, node, _ = make(proxy.url)
    faults = [503, error(200, 'SlowDown'), error(400, 'KMS.ThrottlingException'), 503] * 2
    proxy.always = lambda q: faults.pop() if faults and 'pieces%2F' in q.path else None
    nodetool(node, 'backup', f's3://{BUCKET}/throttled{next(prefixes)}')
    assert not faults


def test_throttling_does_not_hold_up_a_stop(make, proxy):
    cluster, node, _ = make(proxy.url, 'audit_logging_options.enabled=true')
    proxy.always = lambda q: 503
    with begin_nodetool(node, 'backup', LOCATION) as backup:
        clusters.eventually(lambda: 503 in proxy.met)
        cluster.stop(node)
        assert backup.wait(30) != 0
    log = cluster.log_text(node)
    assert 'drained and closed' in log and 'did not finish in time' not in log
    assert 'backup failed' in log


@pytest.mark.slow
def test_errors_with_status_200_at_every_stage(make, mock):
    seen = collections.Counter()

    def fail_at_first(q):
        seen[q.command, q.path] += 1
        if seen[q.command, q.path] == 1:
            return error(503 if q.command == 'HEAD' else 200, 'SlowDown')
        return None

    with contextlib.closing(Proxy(mock)) as proxy:
        _, node, session = make(proxy.url, megabytes=3)
        proxy.always = fail_at_first
        nodetool(node, 'backup', '-t', 'a', LOCATION)
        seen.clear()
        nodetool(node, 'restorebackup', '--into', 'ks.copy', LOCATION, 'ks.t')
        assert digest(session, 'ks.copy') == digest(session, 'ks.t')
        piece, *others = mock.keys('prod/pieces/')
        mock.throttled = {piece}
        nodetool(node, 'clearbackup', '-t', 'a', LOCATION)
    assert others and mock.objects == {}
    alone = [path for method, path in seen if method == 'DELETE' and '/pieces/' in path]
    assert alone == [f'/{BUCKET}/{piece}']


def test_a_refused_head_request_is_reported_with_its_code(make, proxy):
    _, node, _ = make(proxy.url)
    proxy.always = lambda q: q.path.endswith('manifest.json') and error(403, 'AccessDenied')
    assert 'manifest.json: AccessDenied' in nodetool(node, 'backup', LOCATION, status=1)
