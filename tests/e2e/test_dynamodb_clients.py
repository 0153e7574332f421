"""Unmodified clients of DynamoDB's API, and public test suites, against three nodes that check
signatures. They are installed from their registries first, and then run in a network namespace that
has only loopback, so that none can turn to Amazon."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tarfile
import urllib.parse

import pytest

import clusters
import dynamo
import generated_requests
import helenus
import machines
import networks
import pages
from test_backup import nodetool

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
FILES = helenus.HERE / 'dynamodb'
PAGE = (pages.MANUAL / 'dynamodb.md').read_text()


def run(*command, **options):
    if not shutil.which(command[0]):
        pytest.skip(f'{command[0]} is not installed')
    done = subprocess.run(command, capture_output=True, text=True, **options)
    assert done.returncode == 0, f'{command}:\n{done.stdout[-8000:]}\n{done.stderr[-8000:]}'
    return done.stdout


@pytest.fixture(scope='module')
def python(tmp_path_factory):
    return pages.python_with(f'pip install -r {FILES / "requirements.txt"}',
                             tmp_path_factory.mktemp('clients'))


@pytest.fixture(scope='module')
def node_modules():
    run('npm', 'ci', '--no-audit', '--no-fund', cwd=FILES)
    return FILES / 'node_modules'


@pytest.fixture(scope='module')
def class_path(tmp_path_factory):
    file = tmp_path_factory.mktemp('java') / 'class-path'
    run('mvn', '-q', '-B', 'dependency:build-classpath', f'-Dmdep.outputFile={file}', cwd=FILES)
    return file.read_text()


@pytest.fixture(scope='module')
def guregu(tmp_path_factory):
    """The test program of the Go library guregu/dynamo, which uses the AWS SDK for Go."""
    folder = tmp_path_factory.mktemp('go')
    module = json.loads(run('go', 'mod', 'download', '-json', 'github.com/guregu/dynamo/v2@v2.1.1',
                            cwd=folder))
    run('go', 'test', '-c', '-o', folder / 'tests', cwd=module['Dir'])
    return folder / 'tests'


@pytest.fixture(scope='module')
def moto_source(tmp_path_factory):
    folder = tmp_path_factory.mktemp('moto')
    run(sys.executable, '-m', 'pip', 'download', '--no-deps', '--no-binary', 'moto', 'moto==5.2.7',
        cwd=folder)
    with tarfile.open(folder / 'moto-5.2.7.tar.gz') as archive:
        archive.extractall(folder, filter='data')
    return folder / 'moto-5.2.7'


@pytest.fixture
def offline():
    if reason := machines.why_not():
        pytest.skip(reason)
    with networks.only_loopback():
        yield


@pytest.fixture
def environment(offline, make_cluster):
    """Starts the cluster, and returns the environment of its clients."""
    cluster = make_cluster({'dc1': 3}, 'authenticator=PasswordAuthenticator',
                           f'dynamodb_port={dynamo.PORT}')
    root = cluster.wire(cluster.nodes[0], login=('cassandra', 'cassandra'))
    (key, secret), = root.query('CREATE ACCESS KEY FOR cassandra').rows
    return environment_of(dynamo.url_of(cluster.nodes[0]), key.decode(), secret.decode())


def environment_of(url, key, secret):
    inherited = {name: value for name, value in os.environ.items()
                 if not name.lower().endswith('_proxy') and name != 'AWS_SESSION_TOKEN'}
    return inherited | {'AWS_ENDPOINT_URL': url, 'AWS_REGION': 'us-east-1',
                        'AWS_DEFAULT_REGION': 'us-east-1', 'AWS_ACCESS_KEY_ID': key,
                        'AWS_SECRET_ACCESS_KEY': secret}


class Terraform:
    """OpenTofu with the AWS provider and dynamodb/tables.tf, whose state is in `folder`."""
    INSTALLED = helenus.ROOT / 'build/opentofu'

    def __init__(self, environment, folder):
        self.folder = folder
        self.environment = environment | {
            'TF_VAR_endpoint': environment['AWS_ENDPOINT_URL'], 'HOME': str(folder),
            'AWS_EC2_METADATA_DISABLED': 'true'}
        shutil.copy(FILES / 'tables.tf', folder)
        self.run('init', f'-plugin-dir={self.INSTALLED / "plugins"}')

    def run(self, *words):
        run(str(self.INSTALLED / 'bin/tofu'), *words, '-no-color', cwd=self.folder,
            env=self.environment)

    def apply(self, changed):
        self.environment['TF_VAR_changed'] = json.dumps(changed)
        self.run('apply', '-auto-approve')
        self.run('plan', '-detailed-exitcode')  # its status is 2 unless the plan is empty


def test_java(class_path, environment):
    run('java', '-cp', class_path, FILES / 'Main.java', env=environment)


def test_javascript(node_modules, environment):
    run('node', FILES / 'main.js', env=environment)


def test_terraform(environment, tmp_path):
    db = dynamo.client(environment['AWS_ENDPOINT_URL'], key=environment['AWS_ACCESS_KEY_ID'],
                       secret=environment['AWS_SECRET_ACCESS_KEY'])
    nodetool(urllib.parse.urlsplit(db.meta.endpoint_url).hostname, '-u', 'cassandra', '-pw',
             'cassandra', 'backup', '--continuous', tmp_path / 'backups')
    terraform, tables = Terraform(environment, tmp_path), []
    for changed in False, True:
        terraform.apply(changed)
        tables.append(db.describe_table(TableName='prod-orders')['Table'])
    assert tables[0]['TableId'] == tables[1]['TableId']
    assert [x['IndexName'] for t in tables for x in t['GlobalSecondaryIndexes']] == [
        'by-status', 'by-product']
    terraform.run('destroy', '-auto-approve')
    assert db.list_tables()['TableNames'] == []


def test_pynamodb(python, environment, tmp_path):
    run(python, '-m', 'pytest', shutil.copy(FILES / 'models.py', tmp_path), cwd=tmp_path,
        env=environment)


def test_guregu(guregu, environment):
    printed = run(guregu, '-test.v',
                  env=environment | {'DYNAMO_TEST_ENDPOINT': environment['AWS_ENDPOINT_URL']})
    assert '--- PASS: TestTx ' in printed


def test_what_moto_has_verified_on_aws(python, moto_source, environment):
    left_out = [f'--ignore=tests/test_dynamodb/test_dynamodb_{name}.py'
                for name in ('statements', 'import_table', 'export_table', 'resource_policy')]
    by_hash_order = 'test_scan_with_alternating_hash_keys or test_scan_with_numeric_range_key'
    printed = run(python, '-m', 'pytest', '-q', '-m', 'aws_verified', '-k',
                  f'not ({by_hash_order})', *left_out, 'tests/test_dynamodb',
                  'tests/test_dynamodbstreams', cwd=moto_source,
                  env=environment | {'MOTO_TEST_ALLOW_AWS_REQUEST': 'true'})
    assert '140 passed' in printed


def test_the_commands_of_the_manual(python, offline, make_node):
    make_node('--dynamodb-port', '8000').start()
    printed = run('sh', '-ec', pages.block(PAGE, 'export AWS_ENDPOINT_URL'),
                  env={'PATH': f'{python.parent}:{os.defpath}', 'AWS_CONFIG_FILE': os.devnull})
    assert '"N": "42"' in printed


@contextlib.contextmanager
def served(*command, port):
    url = f'http://127.0.0.1:{port}'
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            clusters.eventually(dynamo.client(url).list_tables, 120)
            yield url
        finally:
            process.kill()


def test_generated_requests(python, node_modules, offline, make_node):
    node = make_node()
    url = dynamo.open_port(node)
    node.start()
    with (served('node', node_modules / 'dynalite/cli.js', '--host', '127.0.0.1', '--port', '4567',
                 '--createTableMs', '0', port=4567) as dynalite,
          served(python.with_name('moto_server'), '-p', '4568', port=4568) as moto):
        generated_requests.compare(url, dynalite, moto, int(os.environ.get('REQUESTS', 100_000)))
