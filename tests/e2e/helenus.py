"""Finds, starts, kills and watches helenusd for the end-to-end tests.

A test asks for one of three things (conftest.py): `server`, a node that many tests share;
`node`, a stopped node of its own which it may start, kill and start again; `cql`, a Python
driver session on the shared node with a keyspace of its own. With HELENUS_E2E_HOST=host:port the
shared node is a server that runs already (to prove the tests on a real Cassandra); tests that
must control the process are then skipped.
"""

import contextlib
import functools
import os
import pathlib
import random
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
sys.path.insert(0, str(HERE.parent / 'golden'))
import cqlwire  # noqa: E402

START_LIMIT_S = 30


def binary():
    """The helenusd to test: $HELENUSD, or the newest of the builds check and release."""
    named = os.environ.get('HELENUSD')
    if named:
        if not os.access(named, os.X_OK):
            raise FileNotFoundError(f'HELENUSD={named} is not a program')
        return pathlib.Path(named)
    found = [*ROOT.glob('build/check/bin/helenusd'), *ROOT.glob('build/release/bin/helenusd')]
    return max(found, key=lambda p: p.stat().st_mtime).resolve() if found else None


@functools.cache
def sanitized(path):
    """Whether the program was built with a sanitizer: its times and sizes say nothing then."""
    data = pathlib.Path(path).read_bytes()
    return b'__asan_init' in data or b'__tsan_init' in data


_claims = {}


def claim(name):
    """Keeps ports or addresses from all other test runs in this network, until release() or our
    end; False if another has them. Only the kernel knows the name, so nothing is left behind."""
    s = socket.socket(socket.AF_UNIX)
    try:
        s.bind(f'\0helenus-e2e/{name}')
    except OSError:
        s.close()
        return False
    _claims[name] = s
    return True


def release(name):
    _claims.pop(name).close()


def claim_one(names, is_free=lambda name: True):
    """Claims any of the names that nobody has, and for which is_free holds then."""
    names = list(names)
    random.SystemRandom().shuffle(names)
    for name in names:
        if claim(name):
            if is_free(name):
                return name
            release(name)
    raise RuntimeError(f'{names[0]} and all others like it are taken')


PORTS = range(12_000, 32_000, 100)  # below those that outgoing connections take
_ports = []


def free_port(host='127.0.0.1'):
    """A port that nobody listens on, and that no other test run gets while we live: it stays ours
    through restarts of a node."""
    while True:
        if not _ports:
            first = int(claim_one(f'port {n}' for n in PORTS).split()[1])
            _ports.extend(range(first, first + PORTS.step))
        port = _ports.pop()
        with socket.socket() as s, contextlib.suppress(OSError):
            s.bind((host, port))
            return port


def raise_open_files():
    """As many open files for this process as the system lets it have."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard == resource.RLIM_INFINITY or hard < 65536:
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (65536, 65536))
            return 65536
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    return hard


class External:
    """A server that somebody else runs."""
    controlled = False

    def __init__(self, host, port):
        self.host, self.port = host, port

    def alive(self):
        return True

    def connect(self, version=5, **options):
        return cqlwire.Connection(self.host, self.port, version, **options)

    def problems(self):
        return None


class Node:
    """One helenusd: its directory outlives its process."""
    controlled = True
    host = '127.0.0.1'

    def __init__(self, directory, options=(), host='127.0.0.1', program=None):
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.options = list(options)
        self.host = host
        self.program = str(program or binary())
        self.log = self.directory.with_name(self.directory.name + '.log')
        self.process = None
        self.port = free_port(host)
        self.shard_port = free_port(host)
        self.storage_port = free_port(host)
        self.admin_port = free_port(host)
        self.lines = []
        self.started_s = None
        self.wanted_dead = True

    def command(self):
        command = [self.program, '--directory', str(self.directory), '--rpc-address', self.host,
                   '--native-transport-port', str(self.port), '--storage-port',
                   str(self.storage_port)]
        if shard_aware_option(self.program):
            command += ['--native-shard-aware-transport-port', str(self.shard_port)]
        if '--admin-port' in help_text(self.program):
            command += ['--admin-port', str(self.admin_port)]
        return command + self.options

    def start(self, wait=True, env=None):
        """Starts the process and returns when it says that it serves. Raises with the end of its
        log otherwise."""
        assert self.process is None or self.process.poll() is not None
        if self.process:
            self.kill()  # the reader of one that has ended by itself must not signal this start
        self.lines = []
        self.wanted_dead = False
        self.launched = time.monotonic()
        log = open(self.log, 'ab')
        self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=log,
                                        env={**os.environ, 'TZ': 'UTC', **(env or {})},
                                        start_new_session=True)
        log.close()
        self.serving = threading.Event()
        self.reader = threading.Thread(target=self.read_stdout, args=(self.process,), daemon=True)
        self.reader.start()
        if wait:
            if not self.serving.wait(START_LIMIT_S):
                self.wanted_dead = True
                status = self.process.poll()
                self.kill()
                raise RuntimeError(f'helenusd said nothing about serving (status {status}); the '
                                   f'end of its log:\n'
                                   + self.log_tail())
            if not self.lines or 'serv' not in self.lines[-1].lower():
                self.wanted_dead = True
                self.process.wait(START_LIMIT_S)
                raise RuntimeError(f'helenusd ended with status {self.process.poll()}:\n'
                                   + self.log_tail())
        return self

    def read_stdout(self, process):
        for line in process.stdout:
            text = line.decode(errors='replace').rstrip('\n')
            self.lines.append(text)
            if 'serv' in text.lower():
                self.started_s = time.monotonic() - self.launched
                self.serving.set()
        self.serving.set()  # the end: nobody need wait any longer

    def first_answer(self):
        """Starts the process without waiting and returns the seconds from launch to the first
        answered query."""
        self.start(wait=False)
        limit = time.monotonic() + START_LIMIT_S
        while True:
            try:
                c = cqlwire.Connection(self.host, self.port, 4, timeout_s=START_LIMIT_S)
                try:
                    c.query('SELECT release_version FROM system.local')
                    return time.monotonic() - self.launched
                finally:
                    c.close()
            except (ConnectionError, OSError):
                if self.process.poll() is not None or time.monotonic() > limit:
                    raise RuntimeError('helenusd did not answer:\n' + self.log_tail()) from None
                time.sleep(0.0005)

    def kill(self, sig=signal.SIGKILL, limit_s=60):
        """Ends the process with a signal and returns its exit status."""
        self.wanted_dead = True
        if self.process is None:
            return None
        if self.process.poll() is None:
            self.process.send_signal(sig)
        status = self.process.wait(limit_s)
        self.reader.join(5)
        self.process.stdout.close()
        return status

    def terminate(self, limit_s=60):
        return self.kill(signal.SIGTERM, limit_s)

    def close(self):
        """Ends it after a test. A sanitizer looks for leaks only in a process that exits."""
        try:
            if self.alive() and sanitized(self.program):
                self.process.send_signal(signal.SIGCONT)
                self.terminate()
        finally:
            self.kill()

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def connect(self, version=5, **options):
        return cqlwire.Connection(self.host, self.port, version, **options)

    def rss_bytes(self):
        for line in pathlib.Path(f'/proc/{self.process.pid}/status').read_text().split('\n'):
            if line.startswith('VmRSS:'):
                return int(line.split()[1]) * 1024
        raise ValueError('no VmRSS')

    def log_text(self):
        return self.log.read_text(errors='replace') if self.log.exists() else ''

    def log_tail(self, lines=40):
        return '\n'.join(self.log_text().split('\n')[-lines:] + self.lines[-5:])

    def problems(self):
        """What went wrong with the process, or None: it died without being told to."""
        if not self.wanted_dead and not self.alive():
            return f'helenusd died with status {self.process.poll()}:\n{self.log_tail(80)}'
        return None


_help = {}


def help_text(program):
    if program not in _help:
        _help[program] = subprocess.run([program, '--help'], capture_output=True, text=True,
                                        timeout=30).stdout
    return _help[program]


def shard_aware_option(program):
    return '--native-shard-aware-transport-port' in help_text(program)


def scratch_root(on_disk=False):
    """Where nodes keep their data: $HELENUS_MEMORY_DIRECTORY if it is set and no disk is needed,
    otherwise $TMPDIR or /tmp."""
    in_memory = not on_disk and os.environ.get('HELENUS_MEMORY_DIRECTORY')
    return pathlib.Path(in_memory or tempfile.gettempdir())


@contextlib.contextmanager
def target(options=()):
    """The shared server of a test run: the one that HELENUS_E2E_HOST names, or a node of our own.
    """
    named = os.environ.get('HELENUS_E2E_HOST')
    if named:
        host, _, port = named.rpartition(':')
        yield External(host, int(port))
        return
    if binary() is None:
        raise RuntimeError('no helenusd: build it (tools/build programs) or set HELENUSD')
    directory = pathlib.Path(tempfile.mkdtemp(prefix='helenus-e2e.', dir=scratch_root()))
    node = Node(directory / 'node', options)
    try:
        yield node.start()
    finally:
        node.terminate()
        problems = node.problems()
        shutil.rmtree(directory, ignore_errors=True)
        if problems:
            raise RuntimeError(problems)
