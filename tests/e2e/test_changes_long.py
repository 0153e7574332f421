"""ScyllaDB's libraries for Go and Rust, as they come and with their own timing, follow a table
while clients write to it, nodes are killed, one joins and one leaves: what they tell rebuilds the
table exactly. So do the queries of the Java library."""

import concurrent.futures
import json
import os
import random
import re
import shutil
import subprocess
import threading
import time

import pytest

import helenus
from clusters import eventually, statement, terminate
from test_backup import nodetool
from test_changes import (AFTER, DELETE, FROM, INSERT, ON, PARTITION, THROUGH, TIMES, UNTIL,
                          read_as_java)

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

WRITERS, PARTITIONS, ROWS = 4, 400, 12


def build(tmp_path):
    """The programs, by the names of their languages."""
    target = os.environ.get('CARGO_TARGET_DIR', helenus.HERE.parents[1] / 'build/cargo')
    programs = {}
    for name, command, program in [
            ('go', ['go', 'build', '-o', tmp_path / 'changes', '.'], tmp_path / 'changes'),
            ('rust', ['cargo', 'build', '--locked', '--target-dir', target],
             f'{target}/debug/changes')]:
        if not shutil.which(command[0]):
            pytest.skip(f'{command[0]} is not installed')
        subprocess.run(command, cwd=helenus.HERE / f'{name}-changes', check=True, timeout=1500)
        programs[name] = program
    return programs


def some_write(rng, p):
    c, n = rng.randrange(ROWS), rng.randrange(8)
    row = f'WHERE p = {p} AND c = {c}'
    return rng.choice([
        *[f'INSERT INTO k.t (p, c, v, s) VALUES ({p}, {c}, {n}, {{{n}, 9}})'] * 4,
        *[f'UPDATE k.t SET v = {n}, s = s + {{{n}}} {row}'] * 4,
        f'UPDATE k.t SET v = null, s = s - {{{n}, 9}} {row}',
        f'UPDATE k.t USING TTL 100000 SET s = {{{n}}} {row}',
        f'INSERT INTO k.t (p, c, v) VALUES ({p}, {c}, {n}) IF NOT EXISTS',
        f'DELETE FROM k.t {row} IF EXISTS',
        f'BEGIN BATCH DELETE FROM k.t {row}; '
        f'INSERT INTO k.t (p, c) VALUES ({(p + WRITERS) % PARTITIONS}, {c}); APPLY BATCH',
        rng.choice([f'DELETE FROM k.t WHERE p = {p} AND c > {c} AND c <= {c + 2}',
                    f'DELETE FROM k.t WHERE p = {p} AND c < {c // 3}',
                    f'DELETE FROM k.t WHERE p = {p}'])])


def write(session, number, stop):
    """Each write is sent until it is acknowledged. Returns how many there were."""
    rng, count = random.Random(number), 0
    while not stop.wait(0.005):
        text = some_write(rng, rng.randrange(number, PARTITIONS, WRITERS))
        eventually(lambda t=text: session.execute(statement(t, 'QUORUM')) is not None, 60, text)
        count += 1
    return count


def rebuild(changes):
    """{(p, c): (v, s)} after these rows of the log, in their order."""
    table, lower = {}, {}
    for operation, p, c, v, v_deleted, added, removed, reset in changes:
        rows = table.setdefault(p, {})
        if operation == PARTITION:
            rows.clear()
        elif operation == DELETE:
            rows.pop(c, None)
        elif operation in (FROM, AFTER):
            lower[p] = 0 if c is None else c + (operation == AFTER)
        elif operation in (THROUGH, UNTIL):
            for gone in range(lower.pop(p), ROWS if c is None else c + (operation == THROUGH)):
                rows.pop(gone, None)
        else:
            marked, was, s = rows.get(c, (False, None, set()))
            s = (set() if reset else s) - set(removed or ()) | set(added or ())
            rows[c] = marked or operation == INSERT, was if v is None and not v_deleted else v, s
    return {(p, c): (v, s) for p, rows in table.items() for c, (marked, v, s) in rows.items()
            if marked or v is not None or s}


def shake(cluster, session):
    """The pauses are for how long clients write in each state."""
    def kill(node):
        cluster.kill(node)
        time.sleep(4)
        cluster.start(node)
        time.sleep(4)

    kill(cluster.nodes[1])
    cluster.add('dc1:1')
    kill(cluster.nodes[0])
    cluster.decommission(cluster.nodes[2])
    kill(cluster.nodes[1])
    # The generation of the ring without that node is proposed when the one before has begun.
    eventually(lambda: len(session.execute(f'SELECT time FROM {TIMES}').all()) == 3, 300,
               pause_s=1)
    kill(cluster.nodes[-1])
    time.sleep(60)


def test_libraries_rebuild_a_table(make_cluster, tmp_path):
    programs = build(tmp_path)
    cluster = make_cluster({'dc1': 4}, 'num_tokens=4', 'shards=4')
    session = cluster.aware('dc1')
    cluster.keyspace(session, 'k', dc1=3)
    session.execute(f'CREATE TABLE k.t (p int, c int, v int, s set<int>, PRIMARY KEY (p, c)) '
                    f'WITH {ON}')
    cluster.agree()
    followers, stop = [], threading.Event()
    try:
        for name, program in programs.items():
            with open(tmp_path / f'{name}.out', 'w') as out, open(tmp_path / name, 'w') as log:
                followers.append(subprocess.Popen([program, cluster.nodes[0], str(cluster.port),
                                                   'k.t'], stdout=out, stderr=log))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, session, n, stop) for n in range(WRITERS)]
            try:
                shake(cluster, session)
            finally:
                stop.set()
            print(sum(w.result() for w in writers), 'writes')
        table = {(r.p, r.c): (r.v, set(r.s or ()))
                 for r in session.execute(statement('SELECT * FROM k.t', 'ALL'))}
        logged = [[r[f] for f in ('cdc$operation', 'p', 'c', 'v', 'cdc$deleted_v', 's',
                                  'cdc$deleted_elements_s', 'cdc$deleted_s')]
                  for r in read_as_java(session, 'k.t', 'QUORUM')]
        assert len(table) > PARTITIONS and rebuild(logged) == table
        for name, follower in zip(programs, followers):
            def lines(name=name):
                return (tmp_path / f'{name}.out').read_text().split('\n')[:-1]
            # A try that had failed may have reached one replica, which their quorum has missed.
            eventually(lambda f=follower: f.poll() is not None
                       or rebuild(map(json.loads, lines())) == table, 180, name, pause_s=2)
            assert follower.poll() is None, (tmp_path / name).read_text()[-4000:]
            print(f'{name}: {len(lines())} of {len(logged)} rows of the log')
    finally:
        for follower in followers:
            terminate(follower)


def test_expired_rows_leave_the_disk_without_a_repair(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'auto_repair.enabled=false')
    node, log = cluster.nodes[0], 't_scylla_cdc_log'
    session = cluster.session(node)
    cluster.keyspace(session, 'k')
    session.execute("CREATE TABLE k.t (p int PRIMARY KEY) WITH cdc = {'enabled': true, 'ttl': 20}")
    for p in range(500):
        session.execute(statement(f'INSERT INTO k.t (p) VALUES ({p})', 'ALL'))

    def stored():
        return int(re.search(r'Space used \(live\): (\d+)',
                             nodetool(node, 'tablestats', f'k.{log}'))[1])

    nodetool(node, 'flush')
    before = stored()
    assert before > 0
    eventually(lambda: (nodetool(node, 'garbagecollect', 'k', log), stored() < before / 2)[1], 300,
               pause_s=5)
