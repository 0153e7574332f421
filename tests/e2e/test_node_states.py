"""Every membership and repair command, in every state of a node and with changes under way. Each
works, waits and says for what, or is refused at once with the true reason.

One node of the cluster is dead. It has the only replica of a range that each change needs, so a
change stays under way for as long as the test wants."""

import contextlib
import subprocess
import threading

import pytest

import admin
import clusters
import helenus
from test_cluster_leave import check, fill, host_id
from test_cluster_move import UNIT, await_status, make_ring, running
from test_nodetool import nodetool

pytestmark = pytest.mark.timeout(300)

WORKS = 'works', ''
WAITS = 'waits', 'waits for {dead}'
STALLED = 'waits', 'it is drained or its gossip is disabled'


def refused(reason):
    return 'refused', reason


# What each command does on a normal node. They run in this order: the last ones end the states.
NORMAL = {
    'repair everywhere': refused('{dead}'),
    'repair --force everywhere': WORKS,
    'repair ks': WORKS,
    'repair --force ks': WORKS,
    'repair_admin list': WORKS,
    'cleanup': WORKS,
    'forcecompact everywhere t 1': refused('needs all nodes to be up'),
    'rebuild': WORKS,
    'bootstrap resume': WORKS,
    'metadata recover': refused('majority'),
    'removedatacenter dc1': refused('is up'),
    'assassinate {other}': refused('still alive'),
    'removenode status': WORKS,
    'removenode force': WORKS,
    'move --resume': refused('is not moving'),
    'move {token}': WAITS,
    'decommission --force': WAITS,
    'removenode {dead_id}': WAITS,
    'abortmove': refused('is not moving'),
    'abortdecommission': refused('is not leaving'),
    'abortbootstrap --ip {spare}': refused('is not joining'),
}
REPAIRS = [c for c in NORMAL if c.startswith('repair ')]
ABORTS = [c for c in NORMAL if c.startswith('abort')]
OWN_CHANGES = {'move {token}': 'abortmove', 'decommission --force': 'abortdecommission'}
CHANGES = [*OWN_CHANGES, 'metadata recover', 'removedatacenter dc1', 'assassinate {other}',
           'removenode {dead_id}', 'forcecompact everywhere t 1']
OF_MEMBERS = [*REPAIRS, *CHANGES, *ABORTS, 'cleanup', 'rebuild', 'removenode force']


def refusing(commands, reason):
    return dict.fromkeys(commands, refused(reason))


# How each state differs from that. Its name lists the methods of Scene that lead to it.
STATES = {
    'normal': {},
    'no_gossip': refusing(CHANGES, 'gossip is disabled'),
    'drained': refusing(CHANGES + REPAIRS, 'is drained'),
    'outside': refusing([*OF_MEMBERS, 'removenode status', 'move --resume'], 'has not joined') | {
        'bootstrap resume': ('waits', 'to join the cluster')},
    'joining': refusing([*REPAIRS, *OWN_CHANGES, 'cleanup', 'removedatacenter dc1',
                         'forcecompact everywhere t 1'], 'still joining') | {
        'rebuild': WAITS, 'bootstrap resume': WAITS, 'abortbootstrap --ip {spare}': WORKS},
    'leaving': {'move {token}': refused('is leaving'), 'abortdecommission': WORKS},
    'moving': {'decommission --force': refused('is moving'), 'move --resume': WAITS,
               'rebuild': WAITS, 'abortmove': WORKS},
    'left': refusing(OF_MEMBERS, 'was decommissioned') | {'decommission --force': WORKS},
    'other_joins': {'abortbootstrap --ip {spare}': WORKS},
    'other_moves': {},
    'removing': {},
    'altering': {'repair ks': refused('not in effect yet: waits for {dead}'), 'rebuild': WAITS,
                 'repair --force ks': ('works', 'not in effect yet'),
                 'cleanup': ('works', 'not in effect yet')},
}
STATES |= {
    'leaving drained': STATES['leaving'] | STATES['drained'] | {'decommission --force': STALLED},
    'moving no_gossip': STATES['moving'] | STATES['no_gossip'] | {
        'move --resume': STALLED, 'rebuild': STALLED},
    'altering drained': STATES['drained'] | {'rebuild': STALLED},
}
QUICK = 'drained', 'left'


def alter(session, **factors):
    replication = {'class': 'NetworkTopologyStrategy'} | factors
    session.execute(f'ALTER KEYSPACE ks WITH replication = {replication}')


class Scene:
    """A cluster, and the ways to bring `node` into each state."""

    def __init__(self, make_cluster, stack):
        self.cluster = make_ring(make_cluster, [-6, -3, 0, 6, 5], started=4)
        self.other, _, self.node, self.dead, self.spare = self.cluster.nodes
        self.stack = stack
        self.token = 2 * UNIT
        self.dead_id = host_id(self.other, self.dead)
        self.session = self.cluster.session(self.other)
        for name, factor in ('ks', 1), ('everywhere', 4):
            self.cluster.keyspace(self.session, name, dc1=factor)
            self.session.execute(f'CREATE TABLE {name}.t (k int PRIMARY KEY)')
        self.cluster.kill(self.dead)
        for node in self.cluster.nodes[:3]:
            await_status(node, self.dead, 'DN')

    def begin(self, node, words, subject, status):
        with running(node, *words.split()) as command:
            try:
                await_status(self.node, subject, status)
            finally:
                assert command.poll() is None, command.communicate()

    def start_spare(self):
        config = self.cluster.directory / self.spare / 'helenus.yaml'
        process = subprocess.Popen([helenus.binary(), '--config', config])
        self.stack.callback(clusters.terminate, process)
        clusters.eventually(lambda: nodetool(self.spare, 'version'))

    def normal(self):
        pass

    def no_gossip(self):
        nodetool(self.node, 'disablegossip')

    def drained(self):
        nodetool(self.node, 'drain')

    def outside(self):
        self.cluster.kill()
        self.node = self.spare
        self.start_spare()

    def joining(self):
        self.node = self.spare
        self.other_joins()
        await_status(self.node, self.other, 'UN')

    def leaving(self):
        self.begin(self.node, 'decommission --force', self.node, 'UL')

    def moving(self):
        self.begin(self.node, f'move {self.token}', self.node, 'UM')

    def left(self):
        self.cluster.start(self.dead)
        nodetool(self.node, 'decommission', '--force')
        assert 'Mode: DECOMMISSIONED' in nodetool(self.node, 'netstats')

    def other_joins(self):
        self.start_spare()
        await_status(self.node, self.spare, 'UJ')

    def other_moves(self):
        self.begin(self.other, f'move {4 * UNIT}', self.other, 'UM')

    def removing(self):
        self.begin(self.other, f'removenode {self.dead_id}', self.dead, 'DL')

    def altering(self):
        alter(self.session, dc1=2)


def outcome_of(node, words, awaited):
    """Runs a command until it ends, or says that it waits for `awaited`."""
    with running(node, *words) as process:
        text = ''
        timer = threading.Timer(20, process.kill)
        timer.start()
        try:
            for line in process.stderr:
                text += line
                if awaited and awaited in line and line.startswith(f'nodetool: {words[0]}: '):
                    return 'waits', text
            status = process.wait()
        finally:
            timer.cancel()
        kind = 'hangs' if status < 0 else 'refused' if status else 'works'
        return kind, text + process.stdout.read()


@pytest.mark.parametrize('state', [
    pytest.param(state, marks=() if state in QUICK else pytest.mark.long) for state in STATES])
def test_commands(make_cluster, state):
    wrong = []
    with contextlib.ExitStack() as stack:
        scene = Scene(make_cluster, stack)
        for step in state.split():
            getattr(scene, step)()
        table = NORMAL | STATES[state]
        if state == 'removing':  # this command ends the state, so it has to run last
            table['removenode force'] = table.pop('removenode force')
        for command, (kind, pattern) in table.items():
            reason = pattern.format_map(vars(scene))
            got, text = outcome_of(scene.node, command.format_map(vars(scene)).split(),
                                   reason if kind == 'waits' else None)
            if got != kind or reason not in text:
                wrong.append(f'{command}: expected {kind} ({reason}), but it {got}: {text}')
            abort = OWN_CHANGES.get(command)
            if got == 'waits' and abort and table[abort] != WORKS:  # it has begun a change
                nodetool(scene.node, abort)
    assert not wrong, '\n'.join(wrong)


@pytest.mark.long
def test_commands_right_after_alter_keyspace(make_cluster):
    """They go by the new replication, on another node too. The decommission must not overtake the
    change, because its node has the only replica until then."""
    cluster = make_cluster({'dc1': 3, 'dc2': 1}, 'num_tokens=1')
    *staying, leaving = cluster.nodes
    first, second, _ = staying
    session = fill(cluster, dc2=1)
    # The next two changes queue up behind this one.
    admin.Admin(first, cluster.directory / first / 'data').post('move', token=1)
    alter(session, dc1=2, dc2=0)
    nodetool(leaving, 'decommission')
    check(cluster, staying, [])
    alter(session, dc1=3)
    assert 'keyspace ks (RF = 3, N = 3)' in nodetool(second, 'decommission', status=1)
    nodetool(second, 'repair', 'ks')
    assert len(nodetool(second, 'getendpoints', 'ks', 't', '1').split()) == 3
    alter(session, dc1=1)
    nodetool(second, 'cleanup')
    assert len(nodetool(second, 'getendpoints', 'ks', 't', '1').split()) == 1
