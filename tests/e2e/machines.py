"""Helenus nodes in network namespaces (networks.py): links are cut as cables are, and datacenters
can be far apart. Needs root and the right to make namespaces; `machines` in conftest.py skips with
the reason elsewhere."""

import contextlib
import ipaddress
import json
import os
import subprocess

import clusters
import helenus
import networks
from networks import ip

# Reserved for tests of networks (RFC 2544): no machine elsewhere has such an address.
NETS = [f'198.18.{n}' for n in range(256)]


def why_not():
    if os.environ.get('HELENUS_E2E_HOST'):
        return 'needs processes of its own'
    return networks.why_not()


def is_unknown(net):
    """Whether the host has neither an address in that network nor a route there."""
    known = [f"{a['local']}/{a['prefixlen']}" for link in json.loads(ip('-4', '-j', 'addr'))
             for a in link.get('addr_info', ())]
    known += [r['dst'] for r in json.loads(ip('-4', '-j', 'route')) if r['dst'] != 'default']
    return not any(ipaddress.ip_network(k, strict=False).overlaps(
        ipaddress.ip_network(f'{net}.0/24')) for k in known)


class Machines(networks.Network):
    """A Helenus node on each machine of a network, whose addresses no other run has."""

    def __init__(self, directory, datacenters, *options, distance_ms=0):
        super().__init__(helenus.claim_one(NETS, is_unknown), datacenters, distance_ms)
        self.directory = directory
        self.options = options
        self.processes = {}
        self.drivers = []

    def launch(self, i):
        """Starts node i, also after it was killed."""
        key = self.directory / 'internode.key'
        with open(self.directory / f'{i}.log', 'ab') as log:
            self.processes[i] = subprocess.Popen(
                ['ip', 'netns', 'exec', self.space(i), str(helenus.binary()), '--directory',
                 str(self.directory / f'data{i}'),
                 '--cluster-name', 'partitions', '--data-center', self.datacenters[i],
                 '--listen-address', self.addresses[i], '--rpc-address', self.addresses[i],
                 '--allow-open-access', 'true', '--dynamic-snitch', 'false', '--seeds',
                 self.addresses[0], '--loops', '1', '--internode-key-file', str(key),
                 *self.options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def start(self):
        key = self.directory / 'internode.key'
        for i in range(len(self.addresses)):
            self.launch(i)
            clusters.eventually(key.exists, 30, 'the first node drawing the key of all')
        wanted = len(self.addresses) - 1
        for address in self.addresses:
            clusters.eventually(lambda a=address: self.peers(a) == wanted, 30,
                                f'{address} knowing the others')

    def peers(self, address):
        import cqlwire
        c = cqlwire.Connection(address, 9042, 5, timeout_s=5)
        try:
            return len(c.query('SELECT peer FROM system.peers_v2').rows)
        finally:
            c.close()

    def cut(self, a, b, both=True):
        """From now on what a sends to b, and with both what b sends to a, is lost without a word:
        it goes to an Ethernet address that nobody has."""
        for here, there in ((a, b), (b, a))[:2 if both else 1]:
            ip('-n', self.space(here), 'neigh', 'replace', self.addresses[there], 'lladdr',
               '02:00:00:00:00:01', 'dev', 'eth0', 'nud', 'permanent')

    def cut_apart(self, apart=True):
        """Cuts the line between the datacenters, or mends it."""
        for side in self.sides:
            master = ['nomaster'] if apart else ['master', self.bridge(side)]
            ip('link', 'set', f'{self.bridge(side)}t', *master)

    def heal(self):
        for i in range(len(self.addresses)):
            for address in self.addresses:
                ip('-n', self.space(i), 'neigh', 'del', address, 'dev', 'eth0', check=False)

    def session(self, i):
        from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
        from cassandra.policies import FallthroughRetryPolicy, WhiteListRoundRobinPolicy
        profile = ExecutionProfile(load_balancing_policy=WhiteListRoundRobinPolicy(
            [self.addresses[i]]), retry_policy=FallthroughRetryPolicy(),
                                   request_timeout=60)
        driver = Cluster([self.addresses[i]], execution_profiles={EXEC_PROFILE_DEFAULT: profile},
                         protocol_version=5, connect_timeout=20,
                         idle_heartbeat_interval=0)
        self.drivers.append(driver)
        return driver.connect()

    def close(self):
        for driver in self.drivers:
            with contextlib.suppress(Exception):
                driver.shutdown()
        for process in self.processes.values():
            clusters.terminate(process)
        super().close()
        helenus.release(self.net)
