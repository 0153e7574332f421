"""A cluster of a release before the previous one starts with this version after all its nodes were
stopped. Each node waits for a majority of the metadata voters before it touches its data."""

import contextlib
import hashlib
import http.client
import json
import select
import signal
import socket

import pytest

import helenus
from clusters import eventually, terminate
from test_cluster_stream import configure
from test_nodetool import nodetool
from test_old_directory import THREES, own_rows, recorded_cluster

pytestmark = pytest.mark.slow


def data_files(cluster, node):
    data = cluster.directory / node / 'data'
    return {path: hashlib.sha256(path.read_bytes()).hexdigest()
            for pattern in ('format', 'shards/*/data.mdb', 'commitlog/*')
            for path in data.glob(pattern)}


@pytest.fixture
def waiting(make_cluster, tmp_path):
    """The cluster, and a function that starts its second node alone. That has a log to replay."""
    cluster = recorded_cluster(make_cluster, tmp_path, THREES[0].with_name('three-7ad5839f.tar.gz'))
    cluster.expected_dead |= set(cluster.nodes)
    node, processes = cluster.nodes[1], []

    def start():
        processes.append(cluster.launch(node))
        eventually(lambda: 'waits to finish its upgrade' in cluster.log_text(node))
        return node, processes[-1]
    yield cluster, start
    for process in processes:
        terminate(process)


def test_a_node_without_a_majority_changes_nothing(waiting):
    cluster, start = waiting
    before = data_files(cluster, cluster.nodes[1])
    node, process = start()
    assert 'it needs 2 of 3 metadata voters' in cluster.log_text(node)
    assert 'finishing its upgrade' in nodetool(node, 'flush', status=1)
    with pytest.raises(ConnectionRefusedError):
        cluster.wire(node)
    process.send_signal(signal.SIGTERM)
    assert process.wait(30) == 0
    assert len(before) > 3 and data_files(cluster, node) == before


@pytest.mark.parametrize('way', ['another node', 'recovery'])
def test_it_serves_when_there_is_one(waiting, tmp_path, way):
    cluster, start = waiting
    node, _ = start()
    if way == 'recovery':
        nodetool(node, 'metadata', 'recover')
    else:
        cluster.start(cluster.nodes[0])
    for answer in json.loads((tmp_path / 'answers.json').read_text()):
        if way == 'recovery' and 'packed.accounts' in answer['query']:
            continue  # a transactional table is read by a quorum
        eventually(lambda a=answer: own_rows(cluster, node, a['query']) == a['rows'])
    assert 'a rollback to an earlier release is no longer possible' in cluster.log_text(node)


def test_the_first_request_can_be_a_conditional_write(make_cluster, tmp_path):
    """ks has no Paxos table. The nodes take no clients until the first voter has added it."""
    cluster = recorded_cluster(make_cluster, tmp_path, THREES[0].with_name('three-e874b9a8.tar.gz'))
    cluster.expected_dead |= set(cluster.nodes)
    processes = [cluster.launch(node) for node in cluster.nodes[:2]]

    def connect():
        with contextlib.suppress(ConnectionRefusedError):
            return cluster.wire(cluster.nodes[1])
    try:
        query = eventually(connect, pause_s=0.001).query
        assert query('INSERT INTO ks.late (k) VALUES (2) IF NOT EXISTS').rows == [[b'\1']]
    finally:
        for process in processes:
            terminate(process)


def test_probes_are_answered_during_the_replay_after_the_wait(waiting, tmp_path, monkeypatch):
    """The replay reports its progress to systemd's socket, and waits there while that is full."""
    cluster, start = waiting
    node, port, path = cluster.nodes[1], helenus.free_port(), str(tmp_path / 'notify')
    configure(cluster, node, f'probe_port: {port}')

    def ask(route):
        with contextlib.closing(http.client.HTTPConnection(node, port, timeout=2)) as c:
            c.request('GET', route)
            answer = c.getresponse()
            return answer.status, answer.read().decode()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path)
        systemd.settimeout(30)
        with monkeypatch.context() as environment:
            environment.setenv('NOTIFY_SOCKET', path)
            start()
        assert (ask('/live')[0], ask('/ready')[0]) == (200, 503)
        while select.select([systemd], [], [], 0)[0]:
            systemd.recv(4096)
        assert b'waiting for the cluster' in systemd.recv(4096)  # the next is due in 5 s
        with contextlib.suppress(BlockingIOError):
            while True:  # a new socket each time, so that the receiver's limit is the one reached
                with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
                    other.sendto(b'.', socket.MSG_DONTWAIT, path)
        cluster.start(cluster.nodes[0])
        eventually(lambda: 'not ready: replayed' in ask('/ready')[1], 10)
        assert ask('/live') == (200, 'ok\n')
    eventually(lambda: ask('/ready') == (200, 'ok\n'))
