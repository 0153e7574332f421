"""Clusters of several helenusd for tests, made with helenus-cluster. A test asks for `make_cluster`
(conftest.py), or `cluster`, which makes two datacenters of three; HELENUS_CLUSTER names the
launcher when it does not lie beside $HELENUSD."""

import contextlib
import json
import logging
import os
import pathlib
import re
import signal
import subprocess
import time

from cassandra import ConsistencyLevel
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster as Driver, ExecutionProfile
from cassandra.policies import (ConstantReconnectionPolicy, DCAwareRoundRobinPolicy,
                                FallthroughRetryPolicy, TokenAwarePolicy,
                                WhiteListRoundRobinPolicy)
from cassandra.query import SimpleStatement

import admin
import helenus
import cqlwire  # noqa: I001 (helenus puts it on the path)

TWO_DATACENTERS = {'us-east': 3, 'eu-west': 3}
# Each reconnection that fails is a warning; nodes die all the time here.
logging.getLogger('cassandra').setLevel(logging.ERROR)


def launcher():
    named = os.environ.get('HELENUS_CLUSTER')
    path = pathlib.Path(
        named) if named else helenus.binary() and helenus.binary().parent / 'helenus-cluster'
    if not path or not os.access(path, os.X_OK):
        raise FileNotFoundError(f'no helenus-cluster ({path}): build it or set HELENUS_CLUSTER')
    return str(path)


def is_silent(base):
    """Whether nobody listens on an address of 127.B."""
    tail = f'{int(base.split(".")[1]):02X}7F'  # as the kernel writes them: 127.1.2.3 is 0302017F
    rows = [line.split() for line in pathlib.Path('/proc/net/tcp').read_text().splitlines()[1:]]
    return not any(row[1].partition(':')[0].endswith(tail) and row[3] == '0A' for row in rows)


def free_base():
    """127.B for a cluster: nobody listens there, and no other test run gets it until
    helenus.release(), also while all nodes are down."""
    return helenus.claim_one((f'127.{b}' for b in range(16, 256)), is_silent)


def eventually(condition, limit_s=30, what='the condition', pause_s=0.02):
    """Waits until condition() returns something true, and returns it; its exceptions count as not
    yet."""
    until = time.monotonic() + limit_s
    last = None
    while True:
        try:
            last = condition()
            if last:
                return last
        except Exception as e:
            last = e
        if time.monotonic() > until:
            raise TimeoutError(f'{what} does not hold after {limit_s} s; last: {last!r}')
        time.sleep(pause_s)


def statement(text, level='ONE', **options):
    return SimpleStatement(text, consistency_level=getattr(ConsistencyLevel, level), **options)


class Cluster:
    """A cluster in a directory. Nodes are named by their addresses; `datacenters` maps each to its
    datacenter."""

    def __init__(self, directory, datacenters, settings=(), racks=1, start=True, timeout_s=60,
                 program=None):
        self.directory = pathlib.Path(directory)
        self.expected_dead = set()
        self.drivers = []
        self.timeout_s = timeout_s
        arguments = ['create', '--racks', str(racks), '--timeout', str(timeout_s), '--helenusd',
                     str(program or helenus.binary())]
        for dc, nodes in datacenters.items():
            arguments += ['--dc', f'{dc}:{nodes}']
        if 'hinted_handoff_enabled=false' in settings and program is None:
            # Such a test wants replicas that differ, and reads each of them.
            settings = ['ignore_missed_writes=true', *settings]
        for setting in settings:
            arguments += ['--set', setting]
        self.created = self.create(*arguments, *([] if start else ['--no-start']))
        self.look()

    def look(self):
        """Takes up which nodes there are."""
        plan = json.loads((self.directory / 'cluster.json').read_text())
        self.datacenters = {n['address']: n['dc'] for n in plan['nodes']}
        self.racks = {n['address']: n['rack'] for n in plan['nodes']}
        self.nodes = list(self.datacenters)
        self.port = plan['native_port']

    def create(self, *arguments):
        """On a base that create itself does not choose: others that make clusters here must not get
        it while all nodes of ours are down."""
        for attempt in range(20):
            try:
                self.base = free_base()
                return self.run(*arguments, '--base', self.base)
            except RuntimeError as e:
                helenus.release(self.base)
                if attempt == 19 or not ('in use' in str(e) or 'currently creating' in str(e)):
                    raise

    def run(self, command, *arguments, check=True, env=None):
        done = subprocess.run([launcher(), command, '--directory', str(self.directory), *arguments],
                              capture_output=True, text=True, env=env,
                              stdin=subprocess.DEVNULL, timeout=self.timeout_s + 240)
        if check and done.returncode:
            raise RuntimeError(f'helenus-cluster {command} {" ".join(arguments)}: status '
                               f'{done.returncode}\n{done.stdout}{done.stderr}')
        return done.stdout

    # --- nodes ---

    def of(self, dc):
        return [a for a in self.nodes if self.datacenters[a] == dc]

    def start(self, *nodes, env=None):
        self.expected_dead -= set(nodes or self.nodes)
        return self.run('start', '--timeout', str(self.timeout_s), *nodes, env=env)

    def launch(self, node):
        """Returns the process of a node that may never take clients. The caller ends it."""
        program = json.loads((self.directory / 'cluster.json').read_text())['helenusd']
        with open(self.directory / node / 'helenusd.log', 'a') as log:
            return subprocess.Popen([program, '--config', self.directory / node / 'helenus.yaml'],
                                    stdout=log, stderr=log)

    def stop(self, *nodes):
        self.expected_dead |= set(nodes or self.nodes)
        return self.run('stop', *nodes)

    def kill(self, *nodes):
        self.expected_dead |= set(nodes or self.nodes)
        return self.run('kill', *nodes)

    def use(self, program):
        """Nodes that are started from now on run this helenusd."""
        path = self.directory / 'cluster.json'
        path.write_text(json.dumps(json.loads(path.read_text()) | {'helenusd': str(program)}))

    def add(self, *wanted):
        """Adds nodes (`dc1:2`), and returns their addresses when they are members."""
        before = set(self.nodes)
        self.run('add', '--timeout', str(self.timeout_s), *wanted)
        self.look()
        return [n for n in self.nodes if n not in before]

    def replace(self, node):
        """Starts a new node in the place of one that was killed."""
        self.run('replace', '--timeout', str(self.timeout_s), node)
        self.expected_dead.discard(node)

    def decommission(self, node):
        """Has a node leave, and forgets it."""
        self.expected_dead.add(node)
        self.run('decommission', node)
        self.look()

    def pause(self, *nodes):
        return self.run('pause', *nodes)

    def resume(self, *nodes):
        return self.run('resume', *nodes)

    def pid(self, node):
        return int((self.directory / node / 'process').read_text().split()[0])

    def alive(self, node):
        """Whether its process runs (a zombie does not)."""
        try:
            return pathlib.Path(f'/proc/{self.pid(node)}/stat').read_text().rpartition(
                ')')[2].split()[0] not in 'ZX'
        except (FileNotFoundError, ProcessLookupError):
            return False

    def rss_bytes(self, node):
        text = pathlib.Path(f'/proc/{self.pid(node)}/status').read_text()
        return int(re.search(r'VmRSS:\s+(\d+)', text)[1]) * 1024

    def log_text(self, node):
        path = self.directory / node / 'helenusd.log'
        return path.read_text(errors='replace') if path.exists() else ''

    def problems(self):
        for node in self.nodes:
            if node not in self.expected_dead and not self.alive(node):
                return f'helenusd died on {node}:\n{self.log_text(node)[-3000:]}'
        return None

    def remove(self):
        for driver in self.drivers:
            with contextlib.suppress(Exception):
                driver.shutdown()
        with contextlib.suppress(Exception):
            self.resume()
        if helenus.sanitized(helenus.binary()):  # it looks for leaks only in a process that exits
            self.run('stop', check=False)
        self.run('remove')
        helenus.release(self.base)

    # --- clients ---

    def wire(self, node, version=5, **options):
        return cqlwire.Connection(node, self.port, version, **options)

    def driver(self, policy, contacts, retry=None, **options):
        profile = ExecutionProfile(load_balancing_policy=policy, retry_policy=retry
                                   or FallthroughRetryPolicy(), request_timeout=60)
        driver = Driver(contacts, port=self.port,
                        execution_profiles={EXEC_PROFILE_DEFAULT: profile}, connect_timeout=30,
                        control_connection_timeout=30, protocol_version=5,
                        reconnection_policy=ConstantReconnectionPolicy(0.1, None),
                        idle_heartbeat_interval=0, **options)
        self.drivers.append(driver)
        return driver

    def session(self, node, **options):
        """A session that speaks to this node only and does not retry."""
        return self.driver(WhiteListRoundRobinPolicy([node]), [node], **options).connect()

    def aware(self, dc, remote=0, **options):
        """A session as an application has one: the nearest replica, in its datacenter. The driver
        has tried to connect to every node, so a test may stop any of them at once."""
        policy = TokenAwarePolicy(DCAwareRoundRobinPolicy(local_dc=dc,
                                                          used_hosts_per_remote_dc=remote))
        return self.driver(policy, self.of(dc), **options).connect(wait_for_all_pools=True)

    def reached_by(self, session):
        """Waits until its driver is connected to each node."""
        def is_connected():
            pools = session.get_pool_state()
            hosts = {host.address: host.is_up for host in session.cluster.metadata.all_hosts()}
            opened = sum(p['open_count'] > 0 for p in pools.values())
            assert opened == len(self.nodes), f'up: {hosts}; pools: {pools}'
            return True
        eventually(is_connected, 60, 'connections to all nodes')

    def peers_of(self, node):
        c = self.wire(node)
        try:
            return [r for r in c.query('SELECT peer, data_center, rack, host_id, tokens, '
                                       'native_address, native_port FROM '
                                       'system.peers_v2').rows]
        finally:
            c.close()

    def schema_version(self, node):
        c = self.wire(node)
        try:
            return bytes(c.query('SELECT schema_version FROM system.local').rows[0][0])
        finally:
            c.close()

    def agree(self, nodes=None, limit_s=30):
        """Waits until these nodes have one schema version."""
        nodes = nodes or [n for n in self.nodes if n not in self.expected_dead]
        eventually(lambda: len({self.schema_version(n) for n in nodes}) == 1, limit_s,
                   'schema agreement')

    def keyspace(self, session, name, options='', **factors):
        """NetworkTopologyStrategy with as many replicas as nodes in each datacenter, unless factors
        say otherwise (dashes as underscores)."""
        if factors:
            factors = {dc.replace('_', '-'): n for dc, n in factors.items()}
        else:
            factors = {dc: len(self.of(dc)) for dc in self.datacenters.values()}
        text = ', '.join(f"'{dc}': {n}" for dc, n in factors.items())
        session.execute(f"CREATE KEYSPACE {name} WITH replication = "
                        f"{{'class': 'NetworkTopologyStrategy', {text}}} {options}")

    def moved(self, nodes=None, limit_s=60):
        """Waits until no node joins or leaves any more, and each keyspace has the replication that
        it asked for."""
        nodes = nodes or [n for n in self.nodes if n not in self.expected_dead]
        eventually(lambda: not any(admin.Admin(n, self.directory / n).get('moves')['changes']
                                   for n in nodes), limit_s, 'the end of changes')

    def sees(self, node, keyspace_table, limit_s=60):
        """Waits until node knows which of its replicas live: a read at ALL of a row that lies on
        every node tells how many it believes alive."""
        down = len([n for n in self.nodes if n in self.expected_dead])
        session = self.session(node)

        def seen():
            from cassandra import Unavailable
            try:
                session.execute(statement(f'SELECT * FROM {keyspace_table} LIMIT 1', 'ALL'))
                return down == 0
            except Unavailable as e:
                return e.alive_replicas == len(self.nodes) - down
        try:
            eventually(seen, limit_s, f'{node} seeing {down} nodes down')
        finally:
            session.cluster.shutdown()


def terminate(process):
    """Ends a process that a test started itself."""
    if process.poll() is None:
        process.send_signal(signal.SIGKILL)
    process.wait(30)
