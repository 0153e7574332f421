"""ScyllaDB's Python driver, which is shard-aware, in an environment of its own."""

import os
import subprocess

import pytest

import access_cells
import helenus
import test_tls

PYTHON = helenus.ROOT / '.venv-scylla/bin/python'


def run(host, port, keyspace, *more, **environment):
    done = subprocess.run([PYTHON, helenus.HERE / 'scylla_client.py', host, str(port), keyspace,
                           *more], capture_output=True, text=True, timeout=200,
                          env={**os.environ, **environment})
    print(done.stdout)
    assert done.returncode == 0 and done.stdout.endswith('ok\n'), done.stdout + done.stderr
    assert 'reconnect' not in done.stderr.lower(), done.stderr


@pytest.mark.skipif(not PYTHON.exists(), reason='no .venv-scylla: run tools/setup')
@pytest.mark.slow
def test_scylla_driver(server, keyspace):
    run(server.host, server.port, keyspace, *['sharded'] * server.controlled)


@pytest.mark.long
@pytest.mark.skipif(not PYTHON.exists(), reason='no .venv-scylla: run tools/setup')
def test_with_a_login_and_tls(make_node):
    node = make_node('--authenticator', 'PasswordAuthenticator', *test_tls.options()).start()
    root = access_cells.connect(node.host, node.port, 'cassandra', 'cassandra',
                                ssl_context=test_tls.context())
    root.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
                 "'replication_factor': 1}")
    root.cluster.shutdown()
    run(node.host, node.port, 'ks', CQL_ROLE='cassandra', CQL_PASSWORD='cassandra',
        CQL_CA=str(test_tls.FILES / 'ca.pem'))
