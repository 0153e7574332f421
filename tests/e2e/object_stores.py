"""Object stores for the tests of backups, all on loopback: a small S3 server that checks signatures
and sends short pages, SeaweedFS, and a proxy that injects faults in front of either."""

import base64
import contextlib
import hashlib
import hmac
import http.client
import http.server
import json
import random
import re
import shutil
import socket
import ssl
import subprocess
import threading
import time
import urllib.parse
from xml.etree import ElementTree
from xml.sax.saxutils import escape

import clusters
import helenus

KEY_ID, SECRET = 'AKIDOFTHETESTS', 'secret/of+the/tests'
BUCKET, REGION = 'bucket', 'eu-test-1'
WEED = helenus.ROOT / 'build/seaweedfs/bin/weed'


def quote(text, safe=''):
    return urllib.parse.quote(text, safe=safe)


def signature(secret, method, path, query, headers, scope):
    """Of AWS, version 4. `headers` has the signed ones."""
    names = sorted(headers)
    request = '\n'.join([
        method, quote(path, '/'),
        '&'.join(f'{quote(k)}={quote(v)}' for k, v in sorted(query.items())),
        *(f'{name}:{headers[name]}' for name in names), '', ';'.join(names),
        headers['x-amz-content-sha256']])
    key = f'AWS4{secret}'.encode()
    for part in scope.split('/'):
        key = hmac.digest(key, part.encode(), 'sha256')
    text = '\n'.join(['AWS4-HMAC-SHA256', headers['x-amz-date'], scope,
                      hashlib.sha256(request.encode()).hexdigest()])
    return hmac.digest(key, text.encode(), 'sha256').hex()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    disable_nagle_algorithm = True

    def serve(self):
        body = self.rfile.read(int(self.headers.get('Content-Length', 0)))
        response = self.server.answer(self, body)
        if response is None:
            self.close_connection = True
            return
        status, content, *headers = response
        self.send_response(status)
        for header in headers:
            self.send_header(*header)
        self.send_header('Content-Length', str(len(content)))
        self.end_headers()
        if self.command != 'HEAD':
            self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve  # noqa: N815

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, certificate=None, host='127.0.0.1'):
        super().__init__((host, helenus.free_port()), Handler)
        self.port = self.server_address[1]
        self.url = f'{"https" if certificate else "http"}://{host}:{self.port}'
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            self.socket = context.wrap_socket(self.socket, True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_):
        """Nodes are killed in the middle of their requests."""

    def close(self):
        self.shutdown()
        self.socket.close()


def error(status, code, message='', *headers):
    text = f'<Error><Code>{code}</Code><Message>{escape(message)}</Message></Error>'
    return status, text.encode(), *headers


class Client:
    """Lets a test look into a store at self.port."""

    def request(self, method, key, body=b'', **query):
        path = f'/{BUCKET}/{key}' if key else f'/{BUCKET}'
        date = time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())
        scope = f'{date[:8]}/{REGION}/s3/aws4_request'
        headers = {'host': f'127.0.0.1:{self.port}', 'x-amz-date': date,
                   'x-amz-content-sha256': hashlib.sha256(body).hexdigest()}
        headers['authorization'] = (
            f'AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, '
            f'SignedHeaders={";".join(sorted(headers))}, '
            f'Signature={signature(SECRET, method, path, query, headers, scope)}')
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.port, 60)) as c:
            encoded = '&'.join(f'{quote(k)}={quote(v)}' for k, v in query.items())
            c.request(method, f'{quote(path, "/")}?{encoded}', body, headers)
            response = c.getresponse()
            content = response.read()
        assert response.status < 300, (response.status, content)
        return content

    def keys(self, prefix):
        found, query = [], {'list-type': '2', 'prefix': prefix}
        while True:
            page = ElementTree.fromstring(self.request('GET', '', **query))
            found += [key.text for key in page.iterfind('{*}Contents/{*}Key')]
            if page.findtext('{*}IsTruncated') != 'true':
                return found
            query['continuation-token'] = page.findtext('{*}NextContinuationToken')


class Mock(Server, Client):
    """One bucket in memory, and the action AssumeRoleWithWebIdentity of STS."""

    PAGE = 7

    def __init__(self, host='127.0.0.1'):
        super().__init__(host=host)
        self.objects = {}
        self.lock = threading.Lock()
        self.secrets = {KEY_ID: (SECRET, None)}  # and the session's token
        self.expired = set()
        self.identity_token = None
        self.lacks_extensions = False  # conditional writes, and DeleteObjects
        self.ignores_ranges = False
        self.hosts = set()
        self.has_object_lock = False
        self.throttled = set()  # the keys for which DeleteObjects fails
        self.encryption = {}  # the headers that the bucket's policy demands

    def new_session(self, lifetime_s):
        key_id = f'ASIA{len(self.secrets)}'
        self.secrets[key_id] = secret, token = f'secret-of-{key_id}', f'token/of+{key_id}=='
        until = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + lifetime_s))
        return key_id, secret, token, until

    def assume_role(self, form):
        if form['WebIdentityToken'] != self.identity_token:
            return error(400, 'InvalidIdentityToken', f'Bad token {form["WebIdentityToken"]}')
        key_id, secret, token, until = self.new_session(3600)
        return 200, (f'<Response><Result><Credentials><AccessKeyId>{key_id}</AccessKeyId>'
                     f'<SecretAccessKey>{secret}</SecretAccessKey><SessionToken>{token}'
                     f'</SessionToken><Expiration>{until}</Expiration></Credentials></Result>'
                     '</Response>').encode()

    def refusal(self, q, path, query, body):
        key_id, scope, names, given = re.fullmatch(
            r'AWS4-HMAC-SHA256 Credential=(\w+)/(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)',
            q.headers['Authorization']).groups()
        if key_id not in self.secrets:
            return error(403, 'InvalidAccessKeyId', f'There is no key {key_id}')
        secret, token = self.secrets[key_id]
        signed = {name: q.headers[name] for name in names.split(';')}
        if scope.split('/')[1] != REGION:
            return error(400, 'AuthorizationHeaderMalformed', '', ('x-amz-bucket-region', REGION))
        if (given != signature(secret, q.command, path, query, signed, scope)
                or signed.get('x-amz-security-token') != token):
            return error(403, 'SignatureDoesNotMatch')
        if any(name.startswith('x-amz-') and name not in signed
               for name in map(str.lower, q.headers)):
            return error(403, 'AccessDenied', 'There are headers that are not signed')
        encryption = {name: value for name, value in signed.items() if 'encryption' in name}
        if encryption != (self.encryption if q.command == 'PUT' else {}):
            return error(403, 'AccessDenied') if q.command == 'PUT' else error(400, 'BadRequest')
        if digest := q.headers['Content-MD5']:
            if base64.b64decode(digest) != hashlib.md5(body).digest():
                return error(400, 'BadDigest')
        elif q.command == 'POST' or (q.command == 'PUT' and self.has_object_lock):
            return error(400, 'InvalidRequest', 'Content-MD5 is required')
        if signed['x-amz-content-sha256'] != hashlib.sha256(body).hexdigest():
            return error(400, 'XAmzContentSHA256Mismatch')
        return error(400, 'ExpiredToken') if key_id in self.expired else None

    def listing(self, query):
        prefix, after = query['prefix'], base64.b64decode(query.get('continuation-token', ''))
        names = {key for key in self.objects if key.startswith(prefix)}
        if 'delimiter' in query:
            names = {prefix + ''.join(key[len(prefix):].partition('/')[:2]) for key in names}
        names = sorted(name for name in names if name > after.decode())
        page, has_more = names[:self.PAGE], len(names) > self.PAGE
        text = ''.join(f'<CommonPrefixes><Prefix>{escape(name)}</Prefix></CommonPrefixes>'
                       if name.endswith('/') else f'<Contents><Key>{escape(name)}</Key></Contents>'
                       for name in page)
        if has_more:
            text += (f'<NextContinuationToken>{base64.b64encode(page[-1].encode()).decode()}'
                     '</NextContinuationToken>')
        return 200, (f'<ListBucketResult><Prefix>{escape(prefix)}</Prefix><IsTruncated>'
                     f'{str(has_more).lower()}</IsTruncated>{text}</ListBucketResult>').encode()

    def delete_all(self, body):
        keys = [key.text for key in ElementTree.fromstring(body).iter('Key')]
        if self.lacks_extensions:
            return error(501, 'NotImplemented')
        if len(keys) > 1000:
            return error(400, 'MalformedXML')
        for key in set(keys) - self.throttled:
            self.objects.pop(key, None)
        errors = ''.join(f'<Error><Key>{escape(key)}</Key><Code>SlowDown</Code></Error>'
                         for key in set(keys) & self.throttled)
        return 200, f'<DeleteResult>{errors}</DeleteResult>'.encode()

    def of_object(self, q, key, body):
        if q.command == 'PUT':
            if 'If-None-Match' in q.headers and self.lacks_extensions:
                return error(501, 'NotImplemented')
            if 'If-None-Match' in q.headers and key in self.objects:
                return error(412, 'PreconditionFailed')
            self.objects[key] = body
            return 200, b''
        if q.command == 'DELETE':
            self.objects.pop(key, None)
            return 204, b''
        if key in self.objects and 'Range' in q.headers and not self.ignores_ranges:
            first, last = map(int, q.headers['Range'].removeprefix('bytes=').split('-'))
            part = self.objects[key][first:last + 1]
            return (206, part) if part else error(416, 'InvalidRange')
        return (200, self.objects[key]) if key in self.objects else error(404, 'NoSuchKey')

    def answer(self, q, body):
        if 'Authorization' not in q.headers:
            return self.assume_role(dict(urllib.parse.parse_qsl(body.decode())))
        path, _, query = q.path.partition('?')
        path, query = urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query, True))
        if refusal := self.refusal(q, path, query, body):
            return refusal
        self.hosts.add(host := q.headers['Host'].partition(':')[0])
        is_virtual = host.endswith('.localhost')
        bucket, _, key = (host.partition('.')[0] + path if is_virtual else path[1:]).partition('/')
        if bucket != BUCKET:
            return error(404, 'NoSuchBucket', 'The specified bucket does not exist')
        with self.lock:
            if key:
                return self.of_object(q, key, body)
            return self.delete_all(body) if 'delete' in query else self.listing(query)


class Metadata(Server):
    """A container credentials endpoint and an instance metadata service (IMDSv2) for a Mock."""

    TOKEN, ROLES = 'the metadata token', '/latest/meta-data/iam/security-credentials/'

    def __init__(self, store):
        super().__init__()
        self.store = store
        self.lifetime_s = 3600
        self.failure = None  # the response that replaces the credentials
        self.requests = 0

    def answer(self, q, body):
        self.requests += 1
        if (q.command, q.path) == ('PUT', '/latest/api/token'):
            has_lifetime = 'x-aws-ec2-metadata-token-ttl-seconds' in q.headers
            return (200, self.TOKEN.encode()) if has_lifetime else (400, b'')
        is_container = q.path == '/v1/credentials?id=1'
        token = q.headers['Authorization' if is_container else 'x-aws-ec2-metadata-token']
        if token != self.TOKEN:
            return 401, f'Bad token {token}'.encode()
        if q.path == self.ROLES:
            return 200, b'backups+db@prod'
        if not is_container and q.path != f'{self.ROLES}backups+db@prod':
            return 404, b''
        if self.failure:
            return self.failure
        session = zip(('AccessKeyId', 'SecretAccessKey', 'Token', 'Expiration'),
                      self.store.new_session(self.lifetime_s), strict=True)
        return 200, json.dumps(dict(session)).encode()


class Seaweed(Client):
    """The S3 gateway of SeaweedFS, with its master, volume server and filer."""

    def __init__(self, directory):
        self.port = helenus.free_port()
        identities = directory / 'identities.json'
        identities.write_text(json.dumps({'identities': [{
            'name': 'tests', 'credentials': [{'accessKey': KEY_ID, 'secretKey': SECRET}],
            'actions': ['Admin', 'Read', 'Write', 'List']}]}))
        ports = [f'-{part}.port{kind}={helenus.free_port()}'
                 for part in ('master', 'volume', 'filer') for kind in ('', '.grpc')]
        with open(directory / 'weed.log', 'w') as log:
            self.process = subprocess.Popen(
                [WEED, 'server', f'-dir={directory}', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', *ports,
                 '-master.telemetry=false', '-master.volumeSizeLimitMB=256', '-volume.max=64',
                 '-s3', f'-s3.port={self.port}', f'-s3.port.grpc={helenus.free_port()}',
                 '-s3.port.iceberg=0', f'-s3.config={identities}'],
                cwd=directory, stdout=log, stderr=log)
        self.directory = directory

    def wait(self):
        clusters.eventually(lambda: self.request('PUT', '') is not None, 120, 'a bucket', 0.3)
        clusters.eventually(lambda: self.request('PUT', 'ready', bytes(1 << 20)) is not None, 120)

    def close(self):
        clusters.terminate(self.process)
        shutil.rmtree(self.directory)


class Proxy(Server):
    """Passes requests on to a store. A share of them meets one of the faults."""

    FAULTS = ('drop', 'drop the response', 'cut the response', 'delay', 500, 503)

    def __init__(self, store, certificate=None):
        super().__init__(certificate)
        self.store = store
        self.share = 0
        self.always = None  # a function of the request, which returns its fault or a response
        self.random = random.Random(1)
        self.met = set()

    def answer(self, q, body):
        fault = self.always and self.always(q)
        if self.random.random() < self.share:
            fault = self.random.choice(self.FAULTS)
        self.met.add(fault)
        if isinstance(fault, tuple):
            return fault
        if fault in (500, 503):
            return error(fault, 'InternalError' if fault == 500 else 'SlowDown')
        if fault == 'drop':
            return None
        time.sleep(0.3 if fault == 'delay' else 0)
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.store.port, 60)) as c:
            headers = {k: v for k, v in q.headers.items() if k != 'Expect'}
            c.request(q.command, q.path, body, headers)
            response = c.getresponse()
            content = response.read()
        if fault == 'cut the response' and content:
            q.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b'
                          % (len(content), content[:len(content) // 2]))
        if fault in ('drop the response', 'cut the response'):
            q.connection.shutdown(socket.SHUT_RDWR)
            return None
        return response.status, content, *(h for h in response.getheaders() if 'amz' in h[0])
