"""What is installed: the Debian package on a copy of this machine, and the container image in a
room of its own."""

import ctypes
import errno
import json
import os
import pathlib
import platform
import re
import shutil
import socket
import struct
import subprocess
import tarfile
import time

import pytest

import helenus
import rooms

pytestmark = [pytest.mark.timeout(300), pytest.mark.unsanitized('installs the release build')]
YAML = '/etc/helenus/helenus.yaml'
PAGES = {'helenusd': 8, 'cqlsh': 1, 'nodetool': 1, 'helenus-cluster': 1, 'helenus-migrate': 1,
         'helenus-stress': 1}


@pytest.fixture(scope='module')
def build():
    """The build that has the programs under test, with everything made that is installed."""
    problem = rooms.why_not()
    if problem:
        pytest.skip(problem)
    directory = helenus.binary().parent.parent
    if not (directory / 'CPackConfig.cmake').exists():
        pytest.skip(f'{directory} is no build directory')
    subprocess.run(['cmake', '--build', directory, '--target', 'programs'], check=True)
    return directory


@pytest.fixture(scope='module')
def packages(build, tmp_path_factory):
    """The package of the build, and before it the same as one of an older version."""
    directory = tmp_path_factory.mktemp('packages')
    subprocess.run(['cpack', '--config', build / 'CPackConfig.cmake', '-B', directory], check=True,
                   capture_output=True, cwd=directory)
    new, = directory.glob('helenus_*.deb')
    content, old = directory / 'content', directory / 'old.deb'
    subprocess.run(['dpkg-deb', '--raw-extract', new, content], check=True)
    control = content / 'DEBIAN/control'
    control.write_text(re.sub(r'(?m)^Version: .*', 'Version: 0.0.9', control.read_text()))
    subprocess.run(['dpkg-deb', '-Znone', '--build', content, old], check=True, capture_output=True)
    return old, new


@pytest.fixture
def machine(build, tmp_path):
    layers = tmp_path / 'machine'
    layers.mkdir()
    with rooms.copy_of_this_machine(layers) as room:
        # Packages that the machine happens to have do not matter, nor do its services.
        room.shell('rm -rf /etc/helenus /var/lib/helenus; mkdir -p /etc/dpkg/dpkg.cfg.d; printf '
                   '"no-triggers\\nforce-unsafe-io\\n" >/etc/dpkg/dpkg.cfg.d/test')
        yield room


def install(machine, package):
    machine.run('dpkg', '--install', str(package), DEBIAN_FRONTEND='noninteractive')


def wait_for(condition, what, limit_s=30):
    end = time.monotonic() + limit_s
    while not condition():
        assert time.monotonic() < end, what
        time.sleep(0.02)


@pytest.mark.slow
def test_package_serves_as_its_own_user(machine, packages):
    install(machine, packages[1])
    assert machine.shell('stat -c %U:%a /var/lib/helenus').strip() == 'helenus:750'
    verdict = machine.run('systemd-analyze', 'verify', '--man=no',
                          '/lib/systemd/system/helenus.service', check=False)
    assert 'helenus' not in verdict, verdict

    # As the unit starts it.
    unit = machine.run('cat', '/lib/systemd/system/helenus.service')
    start = next(line for line in unit.splitlines() if line.startswith('ExecStart=')).partition(
        '=')[2].replace('$HELENUS_OPTIONS', '')
    machine.shell(f'setpriv --reuid helenus --regid helenus --clear-groups {start} >/tmp/log 2>&1 '
                  f'& echo $! >/tmp/pid')
    wait_for(lambda: 'serving CQL' in machine.run('cat', '/tmp/log'), 'the server does not start')
    assert 'Test Cluster' in machine.run('cqlsh', '-e', 'SELECT cluster_name FROM system.local')
    machine.shell('kill $(cat /tmp/pid)')
    wait_for(lambda: 'drained and closed' in machine.run('cat', '/tmp/log'),
             'the server does not stop')

    # A mistake in the configuration is not tried again and again.
    machine.shell(f'echo "no_such_option: 1" >>{YAML}')
    status = int(machine.shell(f'{start} >/dev/null 2>&1; echo $?'))
    assert f'RestartPreventExitStatus={status}\n' in unit


@pytest.mark.slow
def test_package_lives_and_goes_as_debian_users_expect(machine, packages):
    old, new = packages
    install(machine, old)
    machine.shell(f'echo "# mine" >>{YAML}; echo row >/var/lib/helenus/data')
    install(machine, new)
    assert machine.run('helenusd', '--version').split() == [
        'helenusd', machine.run('dpkg-query', '--show', '--showformat', '${Version}', 'helenus')]
    assert machine.run('tail', '-n', '1', YAML) == '# mine\n'

    machine.run('dpkg', '--remove', 'helenus')
    assert not machine.shell('command -v helenusd || true').startswith('/usr/bin')
    assert machine.shell(f'tail -n 1 {YAML}; cat /var/lib/helenus/data') == '# mine\nrow\n'

    def purge(answer=None):
        if answer:
            machine.run('debconf-set-selections',
                        text=f'helenus helenus/purge_data boolean {answer}\n')
        machine.run('dpkg', '--purge', 'helenus', DEBIAN_FRONTEND='noninteractive')

    # A purge keeps the data unless debconf's question is answered with yes.
    for answer in (None, 'false'):
        install(machine, new)
        purge(answer)
        assert machine.shell(f'test ! -e {YAML} && cat /var/lib/helenus/data') == 'row\n'
    install(machine, new)
    purge('true')
    assert machine.shell('ls -d /etc/helenus /var/lib/helenus 2>/dev/null || true') == ''

    # Backups stay, wherever in it they are.
    install(machine, new)
    machine.shell("""cd /var/lib/helenus; mkdir -p backups shards/000 mine/a/monday snapshots/b
        echo '{"tables": [{"pieces": []}]}' >mine/a/monday/manifest.json
        echo '{"tables": []}' >snapshots/b/manifest.json; touch backups/saved.tar format""")
    purge('true')
    assert machine.shell('cd /var/lib/helenus; find . -type f | sort').split() == [
        './backups/saved.tar', './mine/a/monday/manifest.json']


def only_families(names):
    """For a child process: socket() refuses every other address family, as systemd's
    RestrictAddressFamilies has it."""
    libc = ctypes.CDLL(None, use_errno=True)
    number = {'x86_64': 41, 'aarch64': 198}[platform.machine()]
    # BPF: a word of the call's data, a comparison, the verdict
    load, equal, give = 0x20, 0x15, 0x06
    allow, refuse = 0x7FFF0000, 0x00050000 | errno.EAFNOSUPPORT
    families = [getattr(socket, name) for name in names]
    # What is allowed jumps to the last step: other calls, and socket() with one of the families.
    steps = [(load, 0, 0, 0), (equal, 0, len(families) + 2, number), (load, 0, 0, 16)]
    steps += [(equal, len(families) - i, 0, family) for i, family in enumerate(families)]
    steps += [(give, 0, 0, refuse), (give, 0, 0, allow)]
    code = b''.join(struct.pack('HBBI', *step) for step in steps)
    buffer = ctypes.create_string_buffer(code, len(code))
    program = struct.pack('HxxxxxxP', len(steps), ctypes.addressof(buffer))

    def restrict():
        # PR_SET_NO_NEW_PRIVS, PR_SET_SECCOMP
        if libc.prctl(38, 1, 0, 0, 0) or libc.prctl(22, 2, program, 0, 0):
            raise OSError(ctypes.get_errno(), 'no seccomp')
    restrict.keep = buffer
    return restrict


def test_unit_allows_the_sockets_that_options_need(tmp_path):
    unit = (helenus.ROOT / 'tools/install/helenus.service.in').read_text()
    families = re.search(r'^RestrictAddressFamilies=(.*)$', unit, re.MULTILINE)[1].split()

    def status(allowed):
        return subprocess.run([helenus.binary(), '--directory', tmp_path / 'data',
                               '--listen-interface', 'lo', '--print-config'],
                              preexec_fn=only_families(allowed), capture_output=True, text=True,
                              timeout=60)

    found = status(families)
    assert found.returncode == 0 and '\nlisten_interface: lo' in found.stdout, found.stderr
    assert status([f for f in families if f != 'AF_NETLINK']).returncode == 2


@pytest.mark.long
@pytest.mark.timeout(1000)
def test_from_a_clone_to_a_query(tmp_path):
    """tools/try in a new clone, with a network of its own; says how far it is, and paths are those
    of a release build."""
    if problem := rooms.why_not():
        pytest.skip(problem)
    subprocess.run(['git', 'clone', '--quiet', f'file://{helenus.ROOT}', tmp_path / 'clone'],
                   check=True)
    script = """ip link set lo up && tools/try --no-shell && tools/try -e 'SELECT key FROM system.local' &&
        build/release/bin/nodetool -h 127.0.1.1 status && build/release/bin/helenus-cluster status && tools/try --clean"""
    done = subprocess.run(['unshare', '--net', '--pid', '--fork', '--mount-proc', '--kill-child',
                           'sh', '-c', script],
                          cwd=tmp_path / 'clone', env={**os.environ, 'HOME': str(tmp_path)},
                          capture_output=True, text=True,
                          timeout=900, stdin=subprocess.DEVNULL)
    said = done.stdout + done.stderr
    assert done.returncode == 0, said
    steps = [tuple(map(int, m)) for m in re.findall(r'^building: (\d+) of (\d+) files', said,
                                                    re.MULTILINE)]
    assert len(steps) >= 8 and steps == sorted(steps) and steps[-1][0] == steps[-1][1]
    assert 'try: 6 of 6 nodes up' in said and '\n local\n' in said and said.count('\nUN ') == 6


@pytest.mark.slow
def test_manual_and_completion_say_what_the_programs_say(build):
    for program, section in PAGES.items():
        page = (build / f'man/{program}.{section}').read_text().replace('\\-', '-')
        said = subprocess.run([build / 'bin' / program, 'help' if program == 'nodetool'
                               else '--help'], capture_output=True,
                              text=True, check=True).stdout
        words = [line.split()[0].rstrip(',') for line in said.splitlines() if line.startswith('  ')
                 and line.split()[0][0] == '-']
        assert len(words) > 5 or program == 'nodetool'
        assert [w for w in words if f'\\fB{w}' not in page and f'\n{w}' not in page
                and f' {w}' not in page] == []

    def complete(*words):
        script = ('. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); '
                  '_helenus "$1" "${!#}" "${COMP_WORDS[COMP_CWORD - 1]}"; echo "${COMPREPLY[@]}"')
        return subprocess.run(['bash', '-c', script, helenus.ROOT / 'tools/install/completion.bash',
                               build / 'bin' / words[0], *words[1:]],
                              capture_output=True, text=True, check=True).stdout.split()

    assert complete('helenusd', '--num') == ['--num-tokens']
    assert complete('cqlsh', '--keys') == ['--keyspace']
    assert set(complete('nodetool', '-h', 'a.b', 'stat')) >= {'status', 'statusbinary'}
    assert complete('nodetool', 'repair', '--partitioner') == ['--partitioner-range']
    assert complete('helenus-cluster', 'sto') == ['stop']
    assert complete('helenusd', '--config',
                    '/etc/host-') == [] and complete('cqlsh', '-f', '/et') == ['/etc']


@pytest.fixture(scope='module')
def image(build, tmp_path_factory):
    """The unpacked root of the container image, and its configuration."""
    directory = tmp_path_factory.mktemp('image')
    file = directory / 'image.tar'
    subprocess.run([helenus.ROOT / 'tools/image', '--programs', build / 'bin', '--output', file],
                   check=True, capture_output=True)
    assert file.stat().st_size <= 27_000_000
    with tarfile.open(file) as tar:
        manifest, = json.load(tar.extractfile('manifest.json'))
        config = json.load(tar.extractfile(manifest['Config']))
        with tarfile.open(fileobj=tar.extractfile(manifest['Layers'][0])) as layer:
            layer.extractall(directory / 'root', numeric_owner=True)
    yield directory / 'root', config['config']
    shutil.rmtree(directory, ignore_errors=True)


@pytest.mark.long
def test_image_for_s3(build, tmp_path):
    subprocess.run([helenus.ROOT / 'tools/image', '--s3', '--programs', build / 'bin', '--output',
                    tmp_path / 'image.tar'], check=True, capture_output=True)
    with tarfile.open(tmp_path / 'image.tar') as tar:
        manifest, = json.load(tar.extractfile('manifest.json'))
        with tarfile.open(fileobj=tar.extractfile(manifest['Layers'][0])) as layer:
            names = {name.rpartition('/')[2] for name in layer.getnames()}
            assert b'BEGIN CERT' in layer.extractfile('etc/ssl/certs/ca-certificates.crt').read()
    assert any(name.startswith('libnghttp2') for name in names) and 'libcurl.so.4' in names


@pytest.mark.slow
def test_image_serves_and_stops(image, tmp_path):
    root, config = image
    environment = dict(line.split('=', 1) for line in config['Env'])
    variables = {
        'CASSANDRA_CLUSTER_NAME': "Anna's cluster", 'CASSANDRA_NUM_TOKENS': '3',
        'CASSANDRA_DC': 'eu', 'CASSANDRA_RACK': 'r7',
        'CASSANDRA_ENDPOINT_SNITCH': 'GossipingPropertyFileSnitch',
        'CASSANDRA_SEEDS': 'first,second', 'CASSANDRA_START_RPC': 'true',
        'HELENUS_PASSWORD': "it's mine"}
    (root / 'etc/hosts').write_text(f'127.0.0.1 localhost\n{rooms.ADDRESS} first\n{rooms.ADDRESS} '
                                    f'second\n')
    with open(tmp_path / 'log', 'w') as log:
        room = rooms.Room(root, config['Entrypoint'], {**environment, **variables}, log=log)
    try:
        health = config['Healthcheck']['Test']
        assert health[0] == 'CMD-SHELL'
        wait_for(lambda: room.run('sh', '-c', f'{health[1]} 2>/dev/null && echo yes || true')
                 == 'yes\n', 'the container is not healthy')
        assert 'Connected' not in room.run('cqlsh', '-e', 'SHOW HOST', check=False)
        row = room.run(
            'cqlsh', '-u', 'cassandra', '-p', "it's mine", '-e',
            'SELECT cluster_name, data_center, rack, broadcast_address FROM system.local')
        assert [w.strip() for w in row.splitlines()[-3].split('|')] == [
            "Anna's cluster", 'eu', 'r7', rooms.ADDRESS]
        assert room.run('nodetool', 'info', '-T').count('Token') == 3
        assert pathlib.Path(f'/proc/{room.first}/exe').readlink().name == 'helenusd'
        assert pathlib.Path(f'/proc/{room.first}').stat().st_uid == 999
        subprocess.run(['kill', '-TERM', str(room.first)], check=True)
        assert room.process.wait(30) == 0
    finally:
        room.close()
    said = (tmp_path / 'log').read_text()
    assert 'CASSANDRA_START_RPC' in said and 'drained and closed' in said


@pytest.mark.slow
def test_image_runs_other_programs_and_names_what_has_no_effect(image, tmp_path):
    root, config = image
    environment = dict(line.split('=', 1) for line in config['Env'])
    room = rooms.Room(root, [*config['Entrypoint'], 'sleep', '1000'], environment)
    try:
        assert room.run('docker-entrypoint.sh', 'cqlsh', '--version').startswith('cqlsh ')
        said = room.run('docker-entrypoint.sh', '--print-config', CASSANDRA_DC='eu',
                        CASSANDRA_LISTEN_ADDRESS='127.0.0.5', HELENUS_ALLOW_OPEN_ACCESS='true')
        assert 'CASSANDRA_DC and CASSANDRA_RACK count only with' in said
        assert '\ndata_center: datacenter1' in said and '\nlisten_address: 127.0.0.5' in said
    finally:
        room.close()


@pytest.mark.slow
def test_portable_archive_needs_nothing_of_its_machine(build, tmp_path):
    """In a room that has only busybox, and the C library for that."""
    archive = subprocess.run([helenus.ROOT / 'tools/install/portable.py', build / 'bin', tmp_path],
                             check=True, capture_output=True, text=True).stdout.strip()
    root = tmp_path / 'root'
    for folder in 'bin', 'tmp', 'root', 'my programs':
        (root / folder).mkdir(parents=True)
    needs = subprocess.run(['ldd', '/bin/busybox'], capture_output=True, text=True).stdout
    for file in ['/bin/busybox', *re.findall(r'(/\S+) \(0x', needs)]:
        (root / file[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, root / file[1:])
    for applet in 'sh', 'sleep', 'readlink', 'ln', 'cat':
        (root / 'bin' / applet).symlink_to('busybox')
    subprocess.run(['tar', 'xf', archive, '--strip-components=1'], cwd=root / 'my programs',
                   check=True)
    assert (root / 'my programs/doc/cluster-setup.md').exists()
    room = rooms.Room(root, ['sleep', '1000'])
    try:
        room.shell('ln -s "/my programs"/bin/* /bin')
        room.run('helenus-cluster', 'create', '--dc', 'east:2')
        assert room.run('nodetool', '-h', '127.0.1.1', 'status').count('\nUN ') == 2
        assert 'east' in room.run('cqlsh', '127.0.1.2', '-e', 'SELECT * FROM system.local')
        maps = room.shell('for p in /proc/[0-9]*; do if [ "$(cat $p/comm)" = helenusd ]; then '
                          'cat $p/maps; fi; done')
        assert set(re.findall(r' (/.*)/(?:lib|ld-)[^/\n]*\.so', maps)) == {'/my programs/lib'}
        room.run('helenus-cluster', 'stop')
        for program in PAGES:
            assert room.run(program, 'help' if program == 'nodetool' else '--help')
    finally:
        room.close()


@pytest.mark.long
def test_containers_of_a_compose_file(image, tmp_path):
    """As tools/manual/containers.md has them: each with its data, and one volume for the key. The
    second reads a keystore of an older Java, too."""
    root, config = image
    environment = dict(line.split('=', 1) for line in config['Env'])
    shutil.copy(helenus.HERE / 'certificates/older.p12', root / 'etc')
    (root / 'etc/hosts').write_text('127.0.0.1 node1\n')
    for name in 'var/lib/helenus-key', 'data1', 'data2':
        (root / name).mkdir()
    room = rooms.Room(root, ['sleep', '1000'], environment)
    try:
        room.shell('chown helenus /data1 /data2')
        tls = ' '.join(f'--client-encryption-options.{x}' for x in (
            'enabled', 'keystore /etc/older.p12', 'keystore-password secret'))
        for n, more in (1, ''), (2, tls):
            room.shell(f'docker-entrypoint.sh cassandra -f --directory /data{n} {more} '
                       f'>/tmp/log{n} 2>&1 &', CASSANDRA_SEEDS='node1', HELENUS_PASSWORD='secret',
                       CASSANDRA_LISTEN_ADDRESS=f'127.0.0.{n}',
                       CASSANDRA_RPC_ADDRESS=f'127.0.0.{n}')
            wait_for(lambda n=n: 'serving CQL' in room.run('cat', f'/tmp/log{n}', check=False),
                     f'node{n} does not serve')
        wait_for(lambda: room.run('nodetool', 'status').count('\nUN ') == 2, 'they are no cluster')
    finally:
        room.close()
        shutil.rmtree(root / 'var/lib/helenus-key')
