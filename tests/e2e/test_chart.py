"""The Helm chart on real Kubernetes, with one worker in each of three zones."""

import base64
import contextlib
import json
import os
import re
import subprocess
import sys

import pytest

import clusters
import helenus
import kube
import object_stores
import pages

pytestmark = [pytest.mark.timeout(900), pytest.mark.unsanitized('packs the programs in an image')]
CHART = helenus.ROOT / 'tools/install/chart'
CERTIFICATES = helenus.ROOT / 'tests/e2e/certificates'
SOCKET = '/var/lib/helenus/data/cql.sock'


def test_the_chart_has_the_version_of_the_programs():
    said = subprocess.run([helenus.binary(), '--version'], capture_output=True, text=True).stdout
    version = said.split()[-1].partition('+')[0]
    assert f'\nversion: {version}\n' in (CHART / 'Chart.yaml').read_text()


@pytest.fixture(scope='module')
def k8s(tmp_path_factory):
    if problem := kube.why_not():
        pytest.skip(problem)
    directory = tmp_path_factory.mktemp('k8s')
    image = directory / 'image.tar'
    subprocess.run([helenus.ROOT / 'tools/image', '--s3', '--programs', helenus.binary().parent,
                    '--output', image], check=True)
    with contextlib.closing(kube.Kubernetes(directory)) as k:
        k.start(image, 'abc')
        yield k


def until(condition, what, limit_s=180):
    return clusters.eventually(condition, limit_s, what, 1)


class Release:
    def __init__(self, k8s, namespace, name):
        self.k8s, self.namespace, self.name = k8s, namespace, name
        self.set, self.values = f'{name}-helenus', {}

    def kubectl(self, *arguments, **options):
        return self.k8s.kubectl('-n', self.namespace, *arguments, **options)

    def helm(self, command, *arguments, **options):
        return self.k8s.helm(command, '-n', self.namespace, self.name, *arguments, **options)

    def apply(self, **values):
        self.values |= values
        return self.helm('upgrade', CHART, '--install', '-f', '-', stdin=json.dumps(self.values))

    def pod(self, n):
        return self.k8s.get('-n', self.namespace, 'pod', f'{self.set}-{n}')

    def run(self, n, *command, **options):
        return self.kubectl('exec', f'{self.set}-{n}', '--', *command, **options)

    def cql(self, n, statement):
        return self.run(n, 'cqlsh', SOCKET, '-e', statement)

    def log(self, n):
        return self.kubectl('logs', f'{self.set}-{n}', check=False)

    def wait_for_log(self, n, words):
        until(lambda: words in self.log(n), f'pod {n} logging "{words}"')

    def records(self):
        return self.k8s.get('-n', self.namespace, 'configmap', f'{self.set}-members')['data']

    def host_id(self, n):
        return re.search(r'^ID +: (\S+)', self.run(n, 'nodetool', 'info'), re.M)[1]

    def ring(self, n=0):
        """The state, host id and rack of each node."""
        return re.findall(r'^([UD][NJL]) .* (\S{36}) +(.*\S) *$', self.run(n, 'nodetool', 'status'),
                          re.M)

    def settle(self, nodes=None):
        """Waits until all pods are up to date and ready, and the ring has nothing but them."""
        replicas = self.values.get('replicas', 3)

        def is_settled():
            s = self.k8s.get('-n', self.namespace, 'statefulset', self.set)
            counts = [s['status'].get(f, 0) for f in ('replicas', 'readyReplicas',
                                                      'updatedReplicas')]
            assert s['status']['observedGeneration'] == s['metadata']['generation']
            assert counts == [replicas] * 3, counts
            for n in range(replicas):
                assert 'deletionTimestamp' not in self.pod(n)['metadata']
                assert [state for state, _, _ in self.ring(n)] == ['UN'] * (nodes or replicas)
                assert self.records()[f'{self.set}-{n}'].startswith(self.host_id(n))
            return True
        until(is_settled, f'{replicas} pods running', 300)

    def lose_volume(self, n):
        self.kubectl('delete', 'pvc', f'data-{self.set}-{n}', '--wait=false')
        self.kubectl('delete', 'pod', f'{self.set}-{n}', '--ignore-not-found')

    @contextlib.contextmanager
    def down(self, n):
        """Keeps a pod from running: its volume is on a machine that takes no pods."""
        worker = self.pod(n)['spec']['nodeName']
        self.kubectl('cordon', worker)
        try:
            self.kubectl('delete', 'pod', f'{self.set}-{n}')
            yield
        finally:
            self.kubectl('uncordon', worker)

    def password(self):
        secret = self.k8s.get('-n', self.namespace, 'secret', self.set)
        return base64.b64decode(secret['data']['password']).decode()

    @contextlib.contextmanager
    def load(self, *ca):
        """Requests at QUORUM through the Service. Calling the result asserts that none failed."""
        with client(self.k8s, 'load', f'{self.set}.{self.namespace}.svc.cluster.local',
                    self.password(), *ca) as process:
            def check():
                print(file=process.stdin, flush=True)
                assert process.stdout.readline() == '[]\n'
            check()
            yield check
            check()
            assert (process.communicate()[0], process.returncode) == ('[]\n', 0)


def client(k8s, *arguments):
    return subprocess.Popen(
        k8s.control.enter(sys.executable, helenus.ROOT / 'tests/e2e/kube_client.py', *arguments),
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
        env={**os.environ, 'PYTHONPATH': str(helenus.ROOT / 'tests/golden')})


@pytest.fixture
def db(k8s, request):
    """A release that is not yet installed, in a namespace with the strictest rules for pods."""
    namespace = request.node.name.replace('_', '-')[5:45].strip('-')
    k8s.create({'apiVersion': 'v1', 'kind': 'Namespace', 'metadata': {
        'name': namespace, 'labels': {'pod-security.kubernetes.io/enforce': 'restricted'}}})
    k8s.add_volumes(5)
    release = Release(k8s, namespace, 'db')
    yield release
    print(release.kubectl('get', 'pods,pvc', '-o', 'wide'))
    print(release.kubectl('logs', '-l', 'app.kubernetes.io/name', '--prefix', '--tail', '30',
                          check=False))
    for name in k8s.helm('list', '-qn', namespace).split():
        k8s.helm('uninstall', '-n', namespace, name)
    until(lambda: not k8s.get('-n', namespace, 'pods')['items'], 'all pods stopping', 60)


@pytest.mark.long
def test_install_with_no_values(k8s, db):
    notes = db.helm('install', CHART).partition('NOTES:')[2].replace('\\\n', '')
    commands = re.findall(r'^    (kubectl .*)', notes, re.M)
    waited, status, shell, password = (
        k8s.control.run('sh', '-c', command, stdin='LIST ROLES;') for command in commands)
    assert 'complete' in waited and status.count('\nUN ') == 3 and 'cassandra' in shell
    assert len(password) == 24 and f'{db.set}.{db.namespace}.svc:9042' in notes
    db.settle()
    zones = [db.pod(n)['spec']['nodeName'].removeprefix('worker-') for n in range(3)]
    assert sorted(zones) == ['a', 'b', 'c']
    assert {(db.host_id(n), zones[n]) for n in range(3)} == {node[1:] for node in db.ring()}

    login = 'cqlsh', f'{db.set}.{db.namespace}.svc', '-e', 'LIST ROLES', '-u', 'cassandra', '-p'
    assert 'cassandra' in db.run(1, *login, password)
    assert 'incorrect' in db.run(1, *login, 'cassandra', check=False)
    assert 'Failed to connect' in db.run(1, 'nodetool', '-h', db.pod(0)['status']['podIP'], 'info',
                                         check=False)
    assert db.run(0, 'id', '-u') == '999\n'
    assert 'Read-only' in db.run(0, 'touch', '/var/x', check=False)

    def evict(n):
        name = f'{db.set}-{n}'
        return db.kubectl('create', '--raw', f'/api/v1/namespaces/{db.namespace}/pods/{name}/'
                          'eviction', '-f', '-', check=False, stdin=json.dumps({
                              'apiVersion': 'policy/v1', 'kind': 'Eviction',
                              'metadata': {'name': name}}))
    with db.down(0):
        assert 'disruption budget' in evict(1)


@pytest.mark.long
def test_scaling_fails_no_request(db):
    db.apply()
    db.settle()
    with db.load() as check:
        db.apply(replicas=5)
        db.settle()
        check()
        gone = db.host_id(3)

        # Three nodes must stay for the replication factor, until the mistake is taken back.
        db.apply(replicas=2)
        db.wait_for_log(2, 'Not enough live nodes to maintain replication factor')
        until(lambda: len(db.ring()) == 3, 'two nodes leaving')
        check()
        db.run(2, 'killall', '-KILL', 'helenusd', check=False)
        until(lambda: db.log(2).count('serving CQL') == 2, 'a restart within the pod')
        db.apply(replicas=3)
        db.settle()
        check()

        db.values['replicas'] = 4
        db.kubectl('scale', 'statefulset', db.set, '--replicas', '4')
        db.settle()
        assert db.host_id(3) != gone and 'deleting its data' in db.log(3)
        db.apply()


@pytest.mark.long
def test_lost_volumes_fail_no_request(db):
    db.apply()
    db.settle()
    with db.load() as check:
        for n in 0, 2:
            lost = db.host_id(n)
            db.lose_volume(n)
            db.wait_for_log(n, f'its node replaces {lost}')
            db.settle()
            assert db.host_id(n) != lost
            check()
        db.run(1, 'killall', '-KILL', 'helenusd', check=False)
        until(lambda: db.pod(1)['status']['containerStatuses'][0]['restartCount'], 'a restart')
        db.settle()


@pytest.mark.long
def test_upgrades_fail_no_request(db):
    db.apply()
    db.settle()
    before = sorted(db.ring()), db.password()
    with db.load() as check:
        db.apply(config={'max_hint_window': '7h'})
        db.settle()
        check()
        for n in range(3):
            assert '7h' in db.cql(n, "SELECT value FROM system_views.settings "
                                     "WHERE name = 'max_hint_window'")

        with db.down(0):
            db.apply(config={'max_hint_window': '8h'})
            db.wait_for_log(2, 'the restart waits until the node')
            check()
        db.settle()
        check()

        # A mistake takes one node down, and reaches no other, even if that restarts.
        db.apply(config={'max_hint_windwo': '9h'})
        db.wait_for_log(2, 'max_hint_windwo')
        assert 'windwo' not in db.run(0, 'cat', '/etc/helenus/helenus.yaml')
        check()
        db.helm('rollback')
        db.settle()
    assert (sorted(db.ring()), db.password()) == before


@pytest.mark.long
def test_a_restart_that_waits_can_be_forced(db):
    db.apply(minReadySeconds=0)
    db.settle()
    with db.down(0):
        waiting = db.pod(2)['metadata']['uid']
        db.kubectl('rollout', 'restart', 'statefulset', db.set)
        db.wait_for_log(2, 'the restart waits until the node')
        db.kubectl('delete', 'pod', f'{db.set}-2', '--grace-period=1')
        until(lambda: db.pod(2)['metadata']['uid'] != waiting, 'a new pod')
    db.settle()


@pytest.mark.long
def test_only_the_first_install_creates_a_cluster(db):
    db.apply(authentication=False, rack='r 1', minReadySeconds=0)
    db.settle()
    db.cql(0, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
              "'replication_factor': 3}")
    db.cql(0, 'CREATE TABLE ks.t (k text PRIMARY KEY); CONSISTENCY ALL; '
              "INSERT INTO ks.t (k) VALUES ('kept')")
    records = db.records()
    assert all(record.endswith(' r 1') for record in records.values())

    def wait_for_row():
        until(lambda: 'kept' in db.run(1, 'cqlsh', '-e', 'CONSISTENCY ALL; SELECT * FROM ks.t'),
              'the row being read')

    def wait_for_no_pods():
        until(lambda: not db.k8s.get('-n', db.namespace, 'pods')['items'], 'all pods stopping')

    db.helm('uninstall')
    wait_for_no_pods()
    db.apply()
    wait_for_row()
    until(lambda: db.records() == records, 'the same members')

    # The first pod comes back alone, and without its volume.
    db.apply(replicas=0)
    wait_for_no_pods()
    db.lose_volume(0)
    db.apply(replicas=1)
    db.wait_for_log(0, 'this node waits to join the cluster')
    db.apply(replicas=3)
    wait_for_row()
    until(lambda: len(set(db.records().values()) - set(records.values())) == 1, 'a replacement')

    db.helm('uninstall')
    db.kubectl('delete', 'pvc,secret', '-l', 'app.kubernetes.io/instance=db')
    db.apply()
    until(lambda: 'system_schema' in db.cql(2, 'DESCRIBE KEYSPACES'), 'a new cluster')
    assert 'does not exist' in db.run(2, 'cqlsh', '-e', 'SELECT * FROM ks.t', check=False)


@pytest.mark.long
def test_a_pod_that_was_down_when_it_was_scaled_away(db):
    db.apply(replicas=4)
    db.settle()
    gone = db.host_id(3)
    with db.down(3):
        db.apply(replicas=3)
        until(lambda: ('DN', gone) in [node[:2] for node in db.ring()], 'a dead node')
    until(lambda: db.run(0, 'nodetool', 'removenode', gone) is not None, 'its removal')
    db.lose_volume(3)
    until(lambda: db.records()[f'{db.set}-3'] == '', 'its record being emptied')
    db.apply(replicas=4)
    db.settle()


@pytest.mark.long
def test_a_node_that_ended_before_its_pod_knew_that_it_had_left(db):
    db.apply(replicas=4, minReadySeconds=0)
    db.settle()
    gone, record = db.host_id(3), db.records()[f'{db.set}-3']
    until(lambda: db.run(3, 'nodetool', 'decommission') is not None, 'its decommission')
    until(lambda: db.records()[f'{db.set}-3'] == '', 'its record being emptied')
    db.run(3, 'sh', '-c', 'printf %s "$0" >/var/lib/helenus/member; killall -KILL helenusd', record,
           check=False)
    db.wait_for_log(3, 'deleting its data')
    db.settle()
    assert db.host_id(3) != gone


def tls_secret(db, file):
    text = (CERTIFICATES / file).read_text()
    parts = re.findall(r'-----BEGIN.*?-----END [^\n]*\n', text, re.S)
    db.kubectl('apply', '-f', '-', stdin=json.dumps({
        'apiVersion': 'v1', 'kind': 'Secret', 'metadata': {'name': 'tls'},
        'type': 'kubernetes.io/tls', 'stringData': {
            'tls.key': next(p for p in parts if 'PRIVATE' in p),
            'tls.crt': ''.join(p for p in parts if 'PRIVATE' not in p),
            'ca.crt': (CERTIFICATES / 'ca.pem').read_text()}}))
    return next(p for p in parts if 'PRIVATE' not in p)


@pytest.mark.long
def test_tls_and_prometheus(k8s, db):
    certificate = tls_secret(db, 'server.pem')
    db.apply(tls={'secretName': 'tls'}, prometheus={'enabled': True}, minReadySeconds=0)
    db.settle()

    def connect(*options):
        return k8s.control.run('openssl', 's_client', '-tls1_2', *options, '-connect',
                               f'{db.pod(1)["status"]["podIP"]}:9042', check=False)
    with db.load(CERTIFICATES / 'ca.pem'):
        assert certificate in connect()
        certificate = tls_secret(db, 'renewed.pem')
        until(lambda: certificate in connect(), 'the renewed certificate being used')

    pod = db.pod(2)
    url = (f'http://{pod["status"]["podIP"]}:'
           f'{pod["metadata"]["annotations"]["prometheus.io/port"]}')
    assert 'helenus_node_state' in k8s.control.run('busybox', 'wget', '-qO-', f'{url}/metrics')
    assert '401' in k8s.control.run('busybox', 'wget', '-O-', '--post-data', '{}',
                                    f'{url}/api/v1/flush', check=False)

    db.apply(tls={'secretName': 'tls', 'requireClientCertificates': True})
    db.settle()
    assert 'alert' in connect()
    assert 'alert' not in connect('-cert', CERTIFICATES / 'client.pem')


@pytest.mark.long
def test_backups_and_a_second_datacenter(k8s, db):
    db.kubectl('create', 'secret', 'generic', 'backups', f'--from-literal=backup.key={"5a" * 32}',
               f'--from-literal=credentials=[default]\naws_access_key_id={object_stores.KEY_ID}\n'
               f'aws_secret_access_key={object_stores.SECRET}\n')
    location = f's3://{object_stores.BUCKET}/prod'
    secrets = {'credentialsSecret': 'backups', 'keySecret': 'backups'}
    with client(k8s, 's3', kube.CONTROL) as store:
        config = {'backup_s3_endpoint': store.stdout.readline().strip(),
                  'backup_s3_region': object_stores.REGION, 'backup_log_interval': '1s'}
        db.apply(config=config, backup={'location': location, **secrets}, minReadySeconds=0)
        west = Release(k8s, db.namespace, 'west')
        west.apply(datacenter='west', seeds=[f'{db.set}-nodes'], existingSecret=db.set, replicas=2,
                   config=config, backup=secrets)
        db.settle(5)
        west.settle(5)
        until(lambda: 'backup' in db.records(), 'the backup being turned on')
        db.cql(0, "CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', "
                  "'datacenter1': 3, 'west': 2}; CREATE TABLE ks.t (k text PRIMARY KEY); "
                  "CONSISTENCY ALL; INSERT INTO ks.t (k) VALUES ('kept')")
        assert 'kept' in west.cql(1, 'CONSISTENCY LOCAL_ONE; SELECT * FROM ks.t')
        when = db.run(0, 'sh', '-c', 'sleep 1; date -u +%Y-%m-%dT%H:%M:%SZ').strip()
        db.cql(0, "DELETE FROM ks.t WHERE k = 'kept'")
        db.run(1, 'nodetool', 'restorebackup', '--key-file', '/etc/helenus-backup/backup.key',
               '--time', when, '--into', 'ks.before', location, 'ks.t')
        assert 'kept' in db.cql(2, 'CONSISTENCY QUORUM; SELECT * FROM ks.before')

        assert location in db.run(1, 'nodetool', 'backupstatus')
        db.apply(backup=secrets)
        until(lambda: db.records()['backup'] == '', 'the backup being turned off')
        assert location not in db.run(1, 'nodetool', 'backupstatus')


@pytest.mark.long
def test_disaster_recovery(k8s, db, tmp_path):
    """Runs the commands of the manual's page."""
    page = (pages.MANUAL / 'disaster-recovery.md').read_text()
    for text, ours in {'s3://bucket': f's3://{object_stores.BUCKET}',
                       'tools/install/chart': str(CHART), '-f ': f'-f {tmp_path}/',
                       '--from-file=': f'--from-file={tmp_path}/'}.items():
        page = page.replace(text, ours)
    *secrets, install = pages.block(page, 'kubectl create').splitlines()
    listing, restore, upgrade = pages.block(page, 'kubectl exec').splitlines()

    def follow(*commands):
        return ''.join(getattr(k8s, program)('-n', db.namespace, *words)
                       for program, *words in map(str.split, commands))
    (tmp_path / 'backup.key').write_text('5a' * 32)
    (tmp_path / 'credentials').write_text(f'aws_access_key_id={object_stores.KEY_ID}\n'
                                          f'aws_secret_access_key={object_stores.SECRET}\n')
    with client(k8s, 's3', kube.CONTROL) as store:
        follow(*secrets)
        db.apply(minReadySeconds=0,
                 config={'backup_s3_endpoint': store.stdout.readline().strip(),
                         'backup_s3_region': object_stores.REGION},
                 backup={'location': f's3://{object_stores.BUCKET}/prod',
                         'credentialsSecret': 's3-credentials', 'keySecret': 'backup-key'})
        (tmp_path / 'values.yaml').write_text(json.dumps(db.values))
        db.settle()
        until(lambda: 'backup' in db.records(), 'the backup being turned on')
        db.cql(0, "CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', "
                  "'datacenter1': 3}; CREATE TABLE ks.t (k text PRIMARY KEY); "
                  "CONSISTENCY QUORUM; INSERT INTO ks.t (k) VALUES ('kept')")
        password = db.password()
        db.helm('uninstall')
        until(lambda: not k8s.get('-n', db.namespace, 'pods')['items'], 'all pods stopping')
        db.kubectl('delete', 'pvc,secret', '--all')

        follow(*secrets, install)
        cluster_id = re.search(r' complete base .* ([0-9a-f]{8}) ', follow(listing))[1]
        follow(restore.replace('<id>', cluster_id), upgrade)
        db.settle()
        assert 'kept' in db.run(1, 'cqlsh', db.set, '-u', 'cassandra', '-p', password, '-e',
                                'CONSISTENCY QUORUM; SELECT * FROM ks.t')
        until(lambda: 'prod-2' in db.run(2, 'nodetool', 'backupstatus'), 'the new backup')


@pytest.mark.long
@pytest.mark.parametrize('setting, words', [
    ('replica=5', "'replica' not allowed"), ('replicas=-1', 'minimum'),
    ('storage.size=much', 'storage/size'), ('backup.location=backups', 'backup/location'),
    ('config.seeds=other', 'config.seeds cannot be used'), ('seeds={other}', 'existingSecret'),
    ('tls.requireClientCertificates=true', 'needs tls.secretName'),
    ('prometheus.podMonitor=true', 'needs prometheus.enabled')])
def test_wrong_values_are_refused(k8s, setting, words):
    assert words in k8s.helm('template', CHART, '--set', setting, check=False)


@pytest.mark.long
def test_the_api_server_accepts_the_other_values(k8s):
    k8s.helm('lint', '--strict', CHART)
    values = {
        'image': {'repository': 'example.com/db', 'tag': '1', 'pullSecrets': ['registry']},
        'clusterName': 'Anna\'s "cluster": #1', 'storage': {'size': '1Ti', 'className': 'fast'},
        'spread': {'zones': 'DoNotSchedule'}, 'podLabels': {'team': 'shop'},
        'podAnnotations': {'a': 'b: c'}, 'serviceAccountAnnotations': {'role': 'arn:1'},
        'nodeSelector': {'disk': 'ssd'}, 'tolerations': [{'operator': 'Exists'}],
        'affinity': {'podAntiAffinity': {}}, 'priorityClassName': 'high',
        'podSecurityContext': {'runAsUser': None}, 'extraEnv': [{'name': 'TZ', 'value': 'UTC'}],
        'extraVolumes': [{'name': 'more', 'emptyDir': {}}],
        'extraVolumeMounts': [{'name': 'more', 'mountPath': '/more'}]}
    objects = k8s.helm('template', CHART, '-f', '-', stdin=json.dumps(values))
    made = k8s.kubectl('create', '--dry-run=server', '-o', 'yaml', '-f', '-', stdin=objects)
    for words in ('example.com/db:1', 'name: registry', '1Ti', 'fast', 'DoNotSchedule', 'shop',
                  'b: c', 'arn:1', 'ssd', 'Exists', 'podAntiAffinity', 'high', 'TZ', '/more'):
        assert words in made
    assert 'runAsUser' not in made
    monitor = k8s.helm('template', CHART, '-s', 'templates/podmonitor.yaml', '--set',
                       'prometheus.enabled=true,prometheus.podMonitor=true,'
                       'prometheus.podMonitorLabels.release=watch')
    assert 'release: watch' in monitor
