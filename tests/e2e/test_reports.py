"""Reports: who answered a request, how fast, and how fresh the answer is."""

import json
import re
import subprocess
import time
from datetime import datetime

import pytest
from cassandra import Unavailable, WriteTimeout

import helenus
from admin import Admin
from clusters import eventually, statement


def report(session, text, level='QUORUM'):
    answer = session.execute_async(statement(text, level), custom_payload={'report': b''})
    answer.result()
    return json.loads(answer.custom_payload['report'])


def nodes(answers, gave):
    return {a['node'] for a in answers if a['gave'] == gave}


def test_reports_of_a_cluster(make_cluster):
    cluster = make_cluster({'dc1': 3})
    first, second, third = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'k')
    session.execute('CREATE TABLE k.t (k int PRIMARY KEY, v int)')
    cluster.agree()

    r = report(session, 'INSERT INTO k.t (k, v) VALUES (1, 1)', 'ALL')
    assert (r['asked'], r['rule'], r['pending'], r['down']) == ('ALL', 'strict', [], [])
    assert nodes(r['answers'], 'ack') == {first, second, third}
    assert all(0 < a['us'] < 60e6 for a in r['answers'])

    r = report(session, 'SELECT * FROM k.t WHERE k = 1')
    assert len(nodes(r['answers'], 'rows')) == len(nodes(r['answers'], 'digest')) == 1
    assert (r['contains'], r['levelled_to'], r['lost']) == ('QUORUM', None, False)
    assert report(session, 'SELECT * FROM k.t WHERE k = 1', 'ONE')['contains'] == 'ALL'
    assert report(session, 'SELECT * FROM k.t WHERE k = 1', 'ALL')['contains'] == 'ONE'
    assert nodes(report(session, 'SELECT * FROM k.t')['answers'], 'rows')

    cluster.kill(third)
    eventually(lambda: report(session, 'SELECT * FROM k.t WHERE k = 1')['down'] == [third])
    r = report(session, 'INSERT INTO k.t (k, v) VALUES (1, 2)')
    assert (r['down'], r['kept']) == ([third], [third])
    # an error has its report too
    answer = session.execute_async(statement('SELECT * FROM k.t WHERE k = 1', 'ALL'),
                                   custom_payload={'report': b''})
    with pytest.raises(Unavailable):
        answer.result()
    assert json.loads(answer.custom_payload['report'])['down'] == [third]
    # a timeout does not hide who has stored the write
    cluster.pause(second)
    answer = session.execute_async(
        statement('INSERT INTO k.t (k, v) VALUES (1, 3) USING TIMEOUT 300ms', 'QUORUM'),
        custom_payload={'report': b''})
    with pytest.raises(WriteTimeout):
        answer.result()
    cluster.resume(second)
    r = json.loads(answer.custom_payload['report'])
    late = {a['node'] for a in r['answers'] if a['gave'] != 'ack'} | set(r['pending'])
    assert (nodes(r['answers'], 'ack'), late) == ({first}, {second})

    # the operator hears that no other node may fail
    tool = str(helenus.binary().parent / 'nodetool')
    health = subprocess.run([tool, '-h', first, 'health'], capture_output=True, text=True,
                            timeout=60).stdout
    assert 'if one more node fails' in health, health

    shell = str(helenus.binary().parent / 'cqlsh')
    text = subprocess.run([shell, first, str(cluster.port), '-e',
                           'REPORT ON; CONSISTENCY QUORUM; SELECT v FROM k.t WHERE k = 1;'],
                          capture_output=True, text=True, timeout=60)
    assert '"asked": "QUORUM"\n' in text.stdout, text
    assert f'"down": ["{third}"]\n' in text.stdout


def test_every_mode_of_tombstone_gc_reports_its_last_repair(make_cluster):
    rows = (helenus.ROOT / 'cql/schema/gc_modes.def').read_text()
    modes = re.findall(r'^X\(.*"(\w+)"', rows, re.M)
    cluster = make_cluster({'dc1': 2}, 'auto_repair={enabled: false}')
    first = cluster.nodes[0]
    session = cluster.session(first)
    cluster.keyspace(session, 'k', dc1=2)
    for mode in modes:
        session.execute(f'CREATE TABLE k.t_{mode} (k int PRIMARY KEY) WITH default_time_to_live = '
                        f"900000 AND tombstone_gc = {{'mode': '{mode}'}}")
    cluster.agree()

    def levelled():
        return [report(session, f'SELECT * FROM k.t_{mode} WHERE k = 1')['levelled_to']
                for mode in modes]

    assert 'ttl' in modes and levelled() == [None] * len(modes)
    began = time.time()
    Admin(first, cluster.directory / first / 'data').repair('k')
    for text in levelled():
        assert began - 2 < datetime.fromisoformat(text).timestamp() <= time.time()
