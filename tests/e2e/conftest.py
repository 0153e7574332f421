import contextlib
import gc
import itertools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
import cpu_time  # noqa: E402
import helenus  # noqa: E402
from sanitizers import no_report_at_the_end, no_report_in_the_test  # noqa: E402, F401


def pytest_configure(config):
    config.pluginmanager.register(cpu_time)
    config.option.keyword = config.option.keyword or os.environ.get('HELENUS_TEST_FILTER', '')
    config.addinivalue_line('markers', 'measure: has a tight bound on time or memory; runs alone, '
                                       'in tools/test --tier rest')
    config.addinivalue_line('markers', 'slow: takes many seconds; tools/test --tier rest')
    config.addinivalue_line('markers', 'long: takes minutes; tools/test --tier long')
    config.addinivalue_line('markers', 'on_disk: make_node never keeps its data in memory')
    config.addinivalue_line('markers', 'arm64: needs qemu-user; tools/test --part arm64')
    config.addinivalue_line('markers', 'sanitized: tools/test --tier sanitized runs it too, unless '
                                       'it is slow')
    config.addinivalue_line('markers', 'unsanitized(reason): deselected if helenusd has a '
                                       'sanitizer, such as a test of time, size or memory')


def pytest_collection_modifyitems(config, items):
    marks = {item: mark for item in items if (mark := item.get_closest_marker('unsanitized'))}
    for item, mark in marks.items():
        if not mark.args:
            raise pytest.UsageError(f'{item.nodeid}: the marker unsanitized needs a reason')
    if helenus.binary() and helenus.sanitized(helenus.binary()):
        config.hook.pytest_deselected(items=list(marks))
        items[:] = [item for item in items if item not in marks]


def pytest_collection_finish():
    gc.freeze()  # the modules and tests stay, so the collector need not walk them again and again


def pytest_sessionfinish(session, exitstatus):
    # The filter may be meant for tests in C.
    if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and os.environ.get('HELENUS_TEST_FILTER'):
        session.exitstatus = pytest.ExitCode.OK


@pytest.fixture(params=[pytest.param(False, id='unmeasured'),
                        pytest.param(True, id='measured', marks=pytest.mark.measure)])
def measured(request):
    """Runs a test twice. It asserts its tight bounds on time or memory only if this is true."""
    return request.param


@pytest.fixture(scope='session')
def server():
    """A node that tests share; they keep to keyspaces of their own."""
    with helenus.target() as s:
        yield s


@pytest.fixture(autouse=True)
def still_alive(request):
    """No test may leave the shared server dead."""
    yield
    if 'server' in request.fixturenames or 'cql' in request.fixturenames:
        s = request.getfixturevalue('server')
        problems = s.problems()
        assert not problems, problems


@pytest.fixture
def make_node(request):
    """Makes stopped nodes, each in a directory of its own; ended and removed afterwards."""
    if os.environ.get('HELENUS_E2E_HOST'):
        pytest.skip('needs a process of its own')
    root = helenus.scratch_root(on_disk=bool(request.node.get_closest_marker('on_disk')))
    directory = pathlib.Path(tempfile.mkdtemp(prefix='helenus-e2e.', dir=root))
    nodes = []

    def make(*options, directory_of_node=None, **named):
        node = helenus.Node(directory_of_node or directory / f'node{len(nodes)}', options, **named)
        nodes.append(node)
        return node

    yield make
    problems = []
    for node in nodes:
        problems.append(node.problems())
        with contextlib.suppress(Exception):
            node.close()
    shutil.rmtree(directory, ignore_errors=True)
    problems = [p for p in problems if p]
    assert not problems, problems[0]


@pytest.fixture
def node(make_node):
    return make_node()


@contextlib.contextmanager
def clusters_made():
    if os.environ.get('HELENUS_E2E_HOST'):
        pytest.skip('needs processes of its own')
    import clusters
    directory = pathlib.Path(tempfile.mkdtemp(prefix='helenus-e2e.', dir=helenus.scratch_root()))
    made = []

    def make(datacenters=None, *settings, under=directory, **options):
        cluster = clusters.Cluster(under / f'cluster{len(made)}', datacenters
                                   or clusters.TWO_DATACENTERS, settings, **options)
        made.append(cluster)
        return cluster

    try:
        yield make
    finally:
        problems = []
        for cluster in made:
            problems.append(cluster.problems())
            with contextlib.suppress(Exception):
                cluster.remove()
        shutil.rmtree(directory, ignore_errors=True)
    problems = [p for p in problems if p]
    assert not problems, problems[0]


@pytest.fixture
def make_cluster():
    """Makes clusters of several nodes (clusters.Cluster), each in a directory of its own; killed
    and removed afterwards."""
    with clusters_made() as make:
        yield make


@pytest.fixture(scope='module')
def make_shared_cluster():
    """The same for all tests of a module."""
    with clusters_made() as make:
        yield make


@pytest.fixture
def cluster(make_cluster):
    """Two datacenters of three nodes, us-east and eu-west."""
    return make_cluster()


@pytest.fixture
def make_machines(tmp_path):
    """Makes clusters whose nodes have network namespaces of their own (machines.Machines)."""
    import machines
    reason = machines.why_not()
    if reason:
        pytest.skip(reason)
    made = []

    def make(datacenters, *options, start=True, **named):
        m = machines.Machines(tmp_path, datacenters, *options, **named)
        made.append(m)
        if start:
            m.start()
        return m
    yield make
    failed = [m for m in made for p in m.processes.values() if p.poll() is not None]
    for m in made:
        m.close()
    assert not failed, 'helenusd died:\n' + '\n'.join(
        p.read_text()[-2000:] for p in pathlib.Path(tmp_path).glob('*.log'))


_numbers = itertools.count(1)


def cluster_on(server, **options):
    from cassandra.cluster import Cluster, ExecutionProfile, EXEC_PROFILE_DEFAULT
    from cassandra.policies import RoundRobinPolicy
    profile = ExecutionProfile(load_balancing_policy=RoundRobinPolicy(), request_timeout=60)
    options.setdefault('protocol_version', 5)
    if options['protocol_version'] is None:
        del options['protocol_version']
    return Cluster([server.host], port=server.port,
                   execution_profiles={EXEC_PROFILE_DEFAULT: profile},
                   connect_timeout=30, control_connection_timeout=30, **options)


@pytest.fixture
def driver(server):
    """Opens Python driver clusters on the shared server; closed afterwards."""
    opened = []

    def open_(**options):
        cluster = cluster_on(options.pop('on', server), **options)
        opened.append(cluster)
        return cluster.connect()

    yield open_
    for cluster in opened:
        cluster.shutdown()


@pytest.fixture
def keyspace(server):
    """The name of a keyspace made for the test and dropped afterwards."""
    name = f'e2e_{os.getpid()}_{next(_numbers)}'
    c = server.connect()
    c.query(f"CREATE KEYSPACE {name} WITH replication = "
            f"{{'class': 'SimpleStrategy', 'replication_factor': 1}}")
    yield name
    if server.alive():
        c = server.connect()
        c.query(f'DROP KEYSPACE IF EXISTS {name}')
        c.close()


@pytest.fixture
def cql(driver, keyspace):
    """A Python driver session (protocol 5) in a keyspace of its own."""
    session = driver()
    session.set_keyspace(keyspace)
    return session


@pytest.fixture(scope='session')
def java17():
    """The `java` of a JDK 17, on which Cassandra 5.0 runs user-defined functions."""
    done = subprocess.run([helenus.ROOT / 'tools/cassandra/java17'], capture_output=True, text=True)
    if done.returncode != 0:
        pytest.skip(done.stderr.strip())
    return done.stdout.strip()
