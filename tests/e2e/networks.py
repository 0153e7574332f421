"""Machines that are network namespaces (ip netns, veth pairs on bridges), in datacenters that can
be far apart. Needs root. `tools/bench` uses it too, so it imports only the standard library."""

import collections
import contextlib
import ctypes
import fcntl
import os
import select
import shutil
import struct
import subprocess
import time


def ip(*arguments, check=True):
    done = subprocess.run(['ip', *arguments], capture_output=True, text=True)
    if check and done.returncode:
        raise RuntimeError(f'ip {" ".join(arguments)}: {done.stderr.strip()}')
    return done.stdout


def why_not():
    if os.geteuid() != 0:
        return 'not root: no network namespaces'
    if not shutil.which('ip'):
        return 'there is no ip command'
    name = f'hx{os.getpid()}'
    try:
        ip('netns', 'add', name)
        try:
            ip('link', 'add', name, 'type', 'bridge')
            ip('link', 'del', name)
            ip('link', 'add', f'{name}a', 'type', 'veth', 'peer', 'name', f'{name}b', 'netns', name)
        finally:
            ip('link', 'del', f'{name}a', check=False)
            ip('netns', 'del', name, check=False)
    except RuntimeError as e:
        return f'no network namespaces here: {e}'
    return None


def enter(namespace):
    if ctypes.CDLL(None, use_errno=True).setns(namespace, 0x40000000):  # CLONE_NEWNET
        raise OSError(ctypes.get_errno(), 'setns')


@contextlib.contextmanager
def only_loopback():
    """Moves this thread, and the processes that it starts, into a new network namespace."""
    with open('/proc/thread-self/ns/net') as own:
        if ctypes.CDLL(None, use_errno=True).unshare(0x40000000):  # CLONE_NEWNET
            raise OSError(ctypes.get_errno(), 'unshare')
        try:
            ip('link', 'set', 'lo', 'up')
            yield
        finally:
            enter(own.fileno())


class DelayLine:
    """Joins bridges: a frame of one comes out on the others so many seconds later, in order.
    (Where the kernel has netem, that does the same.)"""

    def __init__(self, bridges, delay_s):
        self.delay_s = delay_s
        self.ends = [self.tap(bridge) for bridge in bridges]
        self.process = os.fork()
        if self.process == 0:
            try:
                ctypes.CDLL(None).prctl(1, 9)  # PR_SET_PDEATHSIG: it is killed with its parent
                self.run()
            finally:  # a signal must not run the parent's cleanup here
                os._exit(0)

    @staticmethod
    def tap(bridge):
        """A device of that bridge, whose frames are read and written here."""
        end = os.open('/dev/net/tun', os.O_RDWR | os.O_NONBLOCK)
        name = f'{bridge}t'
        fcntl.ioctl(end, 0x400454CA, struct.pack('16sH22x', name.encode(), 0x1002))  # TAP, bare
        ip('link', 'set', name, 'master', bridge, 'up')
        return end

    def run(self):
        waiting = {end: collections.deque() for end in self.ends}
        while True:
            now = time.monotonic()
            due = [q[0][0] for q in waiting.values() if q]
            left = max(0.0, min(due) - now) if due else None
            for end in select.select(self.ends, [], [], left)[0]:
                with contextlib.suppress(BlockingIOError):
                    for _ in range(256):
                        frame = os.read(end, 65536)
                        for other in waiting.keys() - {end}:
                            waiting[other].append((time.monotonic() + self.delay_s, frame))
            now = time.monotonic()
            for end, frames in waiting.items():
                while frames and frames[0][0] <= now:
                    with contextlib.suppress(OSError):  # a full queue loses frames, as any does
                        os.write(end, frames.popleft()[1])

    def close(self):
        os.kill(self.process, 9)
        os.waitpid(self.process, 0)
        for end in self.ends:
            os.close(end)


class Network:
    """Machines n = 0, 1, … at net.(n + 1), each in a namespace behind a bridge of the host, which
    has net.254. With distance_ms, the round trip between any two datacenters, each has a bridge of
    its own and a line joins them that takes so long."""

    def __init__(self, net, datacenters, distance_ms=0):
        self.prefix = f'h{os.getpid() % 100000}'
        self.datacenters = [dc for dc, n in datacenters.items() for _ in range(n)]
        self.net = net
        self.addresses = [f'{self.net}.{i + 1}' for i in range(len(self.datacenters))]
        self.sides = list(dict.fromkeys(self.datacenters)) if distance_ms else [None]
        self.line = None
        for side in self.sides:
            ip('link', 'add', self.bridge(side), 'type', 'bridge')
            ip('link', 'set', self.bridge(side), 'up')
        ip('addr', 'add', f'{self.net}.254/24', 'dev', self.bridge(self.sides[0]))
        for i, address in enumerate(self.addresses):
            space = self.space(i)
            ip('netns', 'add', space)
            ip('link', 'add', self.link(i), 'type', 'veth', 'peer', 'name', 'eth0', 'netns', space)
            ip('link', 'set', self.link(i), 'master',
               self.bridge(self.datacenters[i] if distance_ms else None), 'up')
            ip('-n', space, 'addr', 'add', f'{address}/24', 'dev', 'eth0')
            ip('-n', space, 'link', 'set', 'eth0', 'up')
            ip('-n', space, 'link', 'set', 'lo', 'up')
        if distance_ms:
            self.line = DelayLine([self.bridge(side) for side in self.sides], distance_ms / 2000)

    def bridge(self, side):
        return self.prefix + (str(self.sides.index(side)) if side else '')

    def space(self, i):
        return f'{self.prefix}n{i}'

    def link(self, i):
        return f'{self.prefix}v{i}'

    @contextlib.contextmanager
    def inside(self, i):
        """What this thread connects meanwhile, it connects from node i's machine."""
        here = os.open('/proc/thread-self/ns/net', os.O_RDONLY)
        there = os.open(f'/var/run/netns/{self.space(i)}', os.O_RDONLY)
        try:
            enter(there)
            yield
        finally:
            enter(here)
            os.close(here)
            os.close(there)

    def close(self):
        if self.line:
            self.line.close()
        for i in range(len(self.addresses)):
            ip('netns', 'del', self.space(i), check=False)
            ip('link', 'del', self.link(i), check=False)
        for side in self.sides:
            ip('link', 'del', self.bridge(side), check=False)
