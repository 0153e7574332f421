"""helenus-pod in its own network and mount namespaces, with a simulated API server."""

import concurrent.futures
import contextlib
import ctypes
import http.server
import json
import os
import signal
import ssl
import subprocess
import threading

import pytest

import clusters
import helenus
import machines
import networks

CLONE_NEWNET = 0x40000000
ENTER = """
mount -n -t tmpfs none /var/run
mount -n -t tmpfs none /var/lib
account=/var/run/secrets/kubernetes.io/serviceaccount
mkdir -p $account /var/lib/helenus
mount -n --bind volume /var/lib/helenus
cp ca.crt $account
printf token > $account/token
printf test > $account/namespace
exec helenus-pod --loops=1 --shards=1 --authenticator=PasswordAuthenticator
"""


def until(condition):
    return clusters.eventually(condition, 90)


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        sent = self.rfile.read(int(self.headers.get('Content-Length', 0)))
        status, answer = self.server.answer(self.path, sent)
        body = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header('Content-Length', len(body))
        self.end_headers()
        self.wfile.write(body)

    do_PUT = do_GET


class Pod:
    def __init__(self, directory, stack):
        self.directory, self.stack = directory, stack
        self.replicas, self.records, self.refusal = 1, {}, None
        for name in 'volume', 'scripts', 'bin':
            (directory / name).mkdir()
        # Only this thread is in the pod's network, so it makes the sockets and the processes.
        self.thread = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        assert self.inside(ctypes.CDLL(None).unshare, CLONE_NEWNET) == 0
        self.inside(networks.ip, 'link', 'set', 'lo', 'up')
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj',
                        '/CN=api', '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', 'key',
                        '-out', 'ca.crt'], cwd=directory, check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(directory / 'ca.crt', directory / 'key')
        self.serve(6443, self.answer_as_kubernetes, tls)

    def inside(self, function, *arguments, **options):
        return self.thread.submit(function, *arguments, **options).result()

    def serve(self, port, answer, tls=None):
        server = self.stack.enter_context(
            self.inside(http.server.HTTPServer, ('127.0.0.1', port), Handler))
        server.answer = answer
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        self.stack.callback(server.shutdown)

    def answer_as_kubernetes(self, path, sent):
        *_, kind, name = path.split('/')
        if self.refusal:
            return self.refusal, {'message': 'refused'}
        if sent:
            self.records = json.loads(sent)['data']
        return 200, {'configmaps': {'metadata': {'name': name}, 'data': self.records},
                     'pods': {'metadata': {'name': name, 'deletionTimestamp': 'now'}},
                     'statefulsets': {'spec': {'replicas': self.replicas}}}[kind]

    def start(self, name):
        environment = {
            **{k: v for k, v in os.environ.items() if k.endswith('SAN_OPTIONS')},
            'PATH': f'{self.directory}/bin:{helenus.binary().parent}:{os.environ["PATH"]}',
            'HOME': str(self.directory), 'POD_NAME': name, 'POD_IP': '127.0.0.1',
            'HELENUS_RACK': 'rack1', 'HELENUS_SEEDS': '127.0.0.1',
            'HELENUS_SCRIPTS': str(self.directory / 'scripts'),
            'KUBERNETES_SERVICE_HOST': '127.0.0.1', 'KUBERNETES_SERVICE_PORT': '6443'}
        with open(self.directory / 'log', 'w') as log:
            self.process = self.inside(
                subprocess.Popen, ['unshare', '--mount', 'sh', '-ec', ENTER], cwd=self.directory,
                env=environment, stdout=log, stderr=log, start_new_session=True)
        self.stack.callback(self.kill, self.process)

    @staticmethod
    def kill(process):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def stop(self):
        self.process.terminate()
        self.process.wait(60)

    def log(self):
        return (self.directory / 'log').read_text()


@pytest.fixture
def pod(tmp_path):
    if problem := machines.why_not():
        pytest.skip(problem)
    if any(path.resolve().is_relative_to(hidden) for path in (tmp_path, helenus.binary())
           for hidden in ('/var/lib', '/run')):
        pytest.skip("the pod's mounts would hide the files of this test")
    with contextlib.ExitStack() as stack:
        made = Pod(tmp_path, stack)
        yield made
        print(made.log())


@pytest.fixture
def surplus(pod, tmp_path):
    """The second of three pods, of which one is to remain. Its node is simulated."""
    for program in 'helenusd', 'nodetool':
        (tmp_path / 'bin' / program).write_text(f'#!/bin/sh\necho {program} "$1"; exec sleep 300\n')
        (tmp_path / 'bin' / program).chmod(0o755)
    ids = [f'00000000-0000-4000-8000-00000000000{n}' for n in range(3)]
    pod.records = {f'db-{n}': f'{host_id} rack1' for n, host_id in enumerate(ids)}
    pod.node = {'nodes': [{'host_id': i, 'up': True, 'state': 'NORMAL'} for i in ids],
                'left': False}
    pod.serve(7199, lambda *_: (200, pod.node))
    (tmp_path / 'volume/member').write_text(pod.records['db-1'])
    pod.start('db-1')
    until(lambda: 'helenusd --' in pod.log())
    return pod


@pytest.mark.parametrize('status', [401, 403])
@pytest.mark.slow
def test_a_refused_token_does_not_stop_a_decommission(surplus, tmp_path, status):
    surplus.process.terminate()
    until(lambda: 'waiting until db-2 has left' in surplus.log())
    surplus.refusal = status
    until(lambda: 'the API server refuses' in surplus.log())
    assert 'nodetool' not in surplus.log()
    surplus.node['nodes'].pop()
    until(lambda: 'nodetool decommission' in surplus.log())
    surplus.node['left'] = True
    surplus.process.wait(60)
    assert (tmp_path / 'volume/member').read_text() == ''


def test_uninstalling_decommissions_nothing(surplus):
    surplus.refusal = 401
    surplus.stop()
    assert 'nodetool' not in surplus.log()


@pytest.mark.long
def test_uninstalling_ends_a_decommission(surplus):
    surplus.node['nodes'].pop()
    surplus.process.terminate()
    until(lambda: 'nodetool decommission' in surplus.log())
    surplus.refusal = 401
    surplus.node['nodes'][0]['up'] = False
    surplus.process.wait(90)
    assert 'the other nodes are down' in surplus.log()


@pytest.mark.slow
def test_scripts_run_once_and_in_order(pod, tmp_path):
    scripts = tmp_path / 'scripts'
    (scripts / '2').write_text('CREATE TABLE ks.t (k int PRIMARY KEY);')
    (scripts / '1').write_text("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                               "'replication_factor': 1}; CREATE ROLE app;")

    def run_until(condition):
        pod.start('db-0')
        until(condition)
        pod.stop()
        return pod.log().count('running the script')

    pod.replicas = 2
    assert run_until(lambda: 'wait until all nodes are up' in pod.log()) == 0
    pod.replicas = 1
    run_until(lambda: pod.records['scripts'] == '1\n2\n')

    # The volume outlives the ConfigMap. The scripts would fail if they ran again.
    pod.records = {}
    assert run_until(lambda: pod.records['scripts'] == '1\n2\n') == 0

    # The ConfigMap restores the list on the volume, and a failed script does not enter it.
    (tmp_path / 'volume/scripts').unlink()
    (scripts / '3').write_text('SELECT missing FROM ks.t;')
    run_until(lambda: 'Undefined column name missing' in pod.log())
    assert (tmp_path / 'volume/scripts').read_text() == '1\n2\n'
