"""The programs for arm64, under qemu-user, together with those for x86-64: data directories move
between them, they form one cluster, and they are packaged. `tools/test --tier long --part arm64`
builds both and runs these tests."""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile

import pytest
from cassandra.policies import RetryPolicy

import admin
import clusters
import faults
import helenus
import ledger
import mixed
from test_old_directory import differences, extracted, transactions_go_on, work_goes_on
from test_snapshots import nodetool

pytestmark = [pytest.mark.long, pytest.mark.arm64, pytest.mark.timeout(1200)]
BUILD = helenus.ROOT / 'build/arm64'
EMULATED = helenus.HERE / 'arm64/helenusd'
QEMU = shutil.which('qemu-aarch64')
ELF_MACHINES = {'amd64': 62, 'arm64': 183}


@pytest.fixture(autouse=True)
def is_built():
    if not QEMU or not (BUILD / 'bin/helenusd').exists():
        pytest.skip('no programs for arm64: tools/test --tier long --part arm64 builds them')


def output(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


# --- Nodes ---

@pytest.fixture
def platforms(tmp_path):
    """The program of each, and its environment. qemu-user cannot run LMDB with larger pages than
    the machine has, so a native node is told that pages have 64 KiB."""
    large = faults.Faults(tmp_path)
    large.set(page_bytes=65536)
    return {'amd64': (helenus.binary(), {}), 'arm64': (EMULATED, {}),
            'large-pages': (helenus.binary(), large.environment)}


@pytest.mark.parametrize('writer, reader', [('amd64', 'arm64'), ('arm64', 'amd64'),
                                            ('amd64', 'large-pages'), ('large-pages', 'arm64')])
def test_a_directory_opens_on_another_platform(make_node, platforms, tmp_path, writer, reader):
    """It has all that record_packed.py writes, partly flushed and partly in the commit log."""
    program, environment = platforms[writer]
    output(sys.executable, '-c', 'import record_packed; record_packed.one()', tmp_path / 'written',
           cwd=helenus.HERE / 'directories',
           env={**os.environ, **environment, 'HELENUSD': str(program)})
    extracted(tmp_path / 'written.tar.gz', tmp_path)
    with open(tmp_path / 'data/shards/000/data.mdb', 'rb') as file:
        page_bytes = int.from_bytes(file.read(44)[40:], 'little')
    assert page_bytes == (32768 if writer == 'large-pages' else 4096)  # LMDB has no larger ones
    answers = json.loads((tmp_path / 'answers.json').read_text())
    assert sum(len(a['rows']) for a in answers) > 2000

    def start(platform):
        program, environment = platforms[platform]
        return make_node('--cluster-name', 'recorded', directory_of_node=tmp_path / 'data',
                         program=program).start(env=environment)

    node = start(reader)
    assert not differences(node.connect(), answers)
    nodetool(node, 'flush')
    nodetool(node, 'compact')
    assert 'no errors found' in nodetool(node, 'verify', '-f')
    node.kill()

    node = start(writer)
    assert not differences(node.connect(), answers)
    assert 'no errors found' in nodetool(node, 'verify', '-f')
    node.kill()

    c = start(reader).connect()
    work_goes_on(c, 'ONE')
    transactions_go_on(c, 'ONE')


def test_computed_values_have_the_same_bytes(make_node):
    numbers = ['0', '-0.0', '-1', '0.1', '1e30', 'Infinity', '-Infinity', 'NaN']
    selectors = ['token(k)', 'cast(x AS int)', 'cast(x AS bigint)', 'cast(x - x AS float)',
                 *(f'{a} {op} {b}' for op in '+-*/%' for a, b in ('xy', 'ff', 'xf')),
                 *(f'{name}({a})' for name in ('exp', 'log', 'log10', 'round') for a in 'xf'),
                 *(f'similarity_{name}(v, v)' for name in ('cosine', 'euclidean', 'dot_product')),
                 'ks.root(x, y)']
    questions = [*(f'SELECT {s} FROM ks.t' for s in selectors),
                 'SELECT sum(x), avg(x), sum(f) FROM ks.t GROUP BY k']

    def answers(program):
        c = make_node('--user-defined-functions-enabled', 'true', program=program).start().connect()
        c.query("CREATE KEYSPACE ks WITH replication = "
                "{'class': 'SimpleStrategy', 'replication_factor': 1}")
        c.query('CREATE TABLE ks.t (k text, c int, x double, y double, f float, '
                'v vector<float, 9>, PRIMARY KEY (k, c))')
        c.query('CREATE FUNCTION ks.root (x double, y double) RETURNS NULL ON NULL INPUT '
                "RETURNS double LANGUAGE java AS 'return Math.sqrt(x) / y;'")
        for i, x in enumerate(numbers):
            for j, y in enumerate(numbers):
                # Murmur3 takes the last bytes of a key as signed.
                c.query(f"INSERT INTO ks.t (k, c, x, y, f, v) VALUES ('{'é' * (i + 1)}', {j}, {x}, "
                        f"{y}, {y}, [{i}.3, 1e{5 * j}, {'0.7, ' * 6}{j}.1])")
        return {question: c.query(question).rows for question in questions}

    native = answers(helenus.binary())
    assert [bytes.fromhex('fff8000000000000')] in native['SELECT x / y FROM ks.t']
    assert answers(EMULATED) == native


def test_three_nodes_of_both_platforms(make_cluster):
    """Two run on arm64. One of them is killed under load, and returns on x86-64."""
    kinds = (mixed.LargeRows, mixed.Counters, mixed.Conditions, mixed.Indexes, mixed.Views,
             mixed.Siblings, mixed.Transactions, mixed.ChangeLogs)
    cluster = make_cluster({'dc1': 3}, 'dynamic_snitch=false', 'num_tokens=8', 'shards=2',
                           'auto_repair.enabled=false', *mixed.settings(kinds), start=False,
                           timeout_s=300)
    first, second, third = cluster.nodes
    cluster.start(first)
    cluster.use(EMULATED)
    cluster.start(second, third)
    assert [os.readlink(f'/proc/{cluster.pid(n)}/exe') == os.path.realpath(QEMU)
            for n in cluster.nodes] == [False, True, True]
    session = cluster.aware('dc1', retry=RetryPolicy())
    cluster.keyspace(session, 'ks')
    session.execute(ledger.TABLE)
    features = mixed.Mixed(cluster, cluster.aware('dc1'), kinds)
    with ledger.Ledger([session]) as load, features:
        def progress():
            load.progress()
            features.progress()

        progress()
        cluster.kill(third)
        progress()
        cluster.use(helenus.binary())
        cluster.start(third)
        cluster.reached_by(session)
        progress()
    for node in cluster.nodes:
        own = cluster.session(node)
        load.check(own, 'ALL', f'through {node}')
        features.check(own)

    # Equal rows have equal hashes on both platforms, so a second repair finds nothing.
    api = admin.Admin(second, cluster.directory / second / 'data')
    assert api.repair('ks')['state'] == 'completed'

    def is_in_sync():
        done = api.repair('ks', previewKind='ALL', repairPaxos=False)
        return done['state'] == 'completed' and done['progress']['rows_differed'] == 0
    clusters.eventually(is_in_sync, 120, 'equal replicas')


# --- Packages ---

def machines_in(folder):
    """The processors that the programs and libraries below a folder are for."""
    heads = [path.read_bytes()[:20] for path in folder.rglob('*')
             if path.is_file() and not path.is_symlink()]
    return {int.from_bytes(head[18:], 'little') for head in heads if head[:4] == b'\x7fELF'}


def serves(make_node, tmp_path, command):
    """Starts a node with command('helenusd'), and queries it with command('cqlsh')."""
    script = tmp_path / 'helenusd'
    script.write_text(f'#!/bin/sh\nexec {" ".join(map(str, command("helenusd")))} "$@"\n')
    script.chmod(0o755)
    node = make_node('--level-map-size', '1GiB', program=script).start()
    return 'Test Cluster' in output(*command('cqlsh'), node.host, str(node.port), '-e',
                                    'SELECT cluster_name FROM system.local')


def test_debian_package(make_node, tmp_path):
    def package_of(build):
        folder = tmp_path / build.name
        output('cpack', '--config', build / 'CPackConfig.cmake', '-B', folder, cwd=tmp_path)
        package, = folder.glob('helenus_*.deb')
        output('dpkg-deb', '--extract', package, folder / 'root')
        files = {str(path.relative_to(folder)) for path in (folder / 'root').rglob('*')}
        depends = output('dpkg-deb', '--field', package, 'Depends').strip().split(', ')
        return package, files, {each.split()[0] for each in depends}

    package, files, depends = package_of(BUILD)
    assert package.name.endswith('_arm64.deb')
    assert output('dpkg-deb', '--field', package, 'Architecture') == 'arm64\n'
    assert (files, depends) == package_of(helenus.binary().parent.parent)[1:]
    root = package.parent / 'root'
    assert machines_in(root) == {ELF_MACHINES['arm64']}
    assert 'num\\-tokens' in (root / 'usr/share/man/man8/helenusd.8').read_text()
    assert serves(make_node, tmp_path, lambda name: [
        QEMU, '-L', helenus.ROOT / 'build/sysroot-arm64', root / 'usr/bin' / name])


def test_portable_archive(make_node, tmp_path):
    archive = output(helenus.ROOT / 'tools/install/portable.py', BUILD / 'bin', tmp_path).strip()
    assert archive.endswith('-linux-aarch64.tar.gz')
    top, = (extracted(archive, tmp_path)).glob('helenus-*/')
    assert machines_in(top) == {ELF_MACHINES['arm64']}
    assert (top / 'doc/licences/liblmdb0').exists()

    def command(name):
        """What the script in bin/ does. It cannot run here, as it starts the loader itself."""
        return [QEMU, top / 'lib/loader' / name, '--library-path', top / 'lib',
                top / 'lib/programs' / name]
    assert serves(make_node, tmp_path, command)
    loader = command('helenusd')[:-1]
    for library in 'libcurl.so.4', 'libsnappy.so.1', 'legacy.so':
        found = re.findall(r'=> (\S+)', output(*loader, '--list', top / 'lib' / library))
        assert found and all(path.startswith(str(top)) for path in found)


def test_image_has_both_platforms(make_node, tmp_path):
    output(helenus.ROOT / 'tools/image', '--s3', '--programs', helenus.binary().parent,
           '--programs', BUILD / 'bin', '--output', tmp_path / 'image.tar')
    image = tmp_path / 'image'
    image.mkdir()
    extracted(tmp_path / 'image.tar', image)

    def path_of(descriptor):
        path = image / 'blobs' / descriptor['digest'].replace(':', '/')
        data = path.read_bytes()
        assert (hashlib.sha256(data).hexdigest(), len(data)) == (path.name, descriptor['size'])
        return path

    def read(path):
        return json.loads(path.read_text())

    assert read(image / 'oci-layout') == {'imageLayoutVersion': '1.0.0'}
    release, latest = read(image / 'index.json')['manifests']
    assert latest['annotations']['io.containerd.image.name'].endswith('/helenus:latest')
    assert release['digest'] == latest['digest']
    tag = 'helenus:' + release['annotations']['org.opencontainers.image.ref.name']
    classic = read(image / 'manifest.json')
    assert [entry['RepoTags'] for entry in classic] == [[tag, 'helenus:latest', f'{tag}-amd64'],
                                                        [f'{tag}-arm64']]
    names = {}
    for descriptor, entry in zip(read(path_of(latest))['manifests'], classic, strict=True):
        architecture = descriptor['platform']['architecture']
        manifest = read(path_of(descriptor))
        layer, = manifest['layers']
        config = read(path_of(manifest['config']))
        assert config['architecture'] == architecture
        assert config['rootfs']['diff_ids'] == [layer['digest']]
        assert [image / path for path in (entry['Config'], *entry['Layers'])] == [
            path_of(manifest['config']), path_of(layer)]
        with tarfile.open(path_of(layer)) as tar:
            tar.extractall(tmp_path / architecture)
            names[architecture] = {name for name in tar.getnames()
                                   if re.match(r'(usr/)?(bin|share)/', name)}
        assert machines_in(tmp_path / architecture) == {ELF_MACHINES[architecture]}
    assert list(names) == ['amd64', 'arm64'] and names['amd64'] == names['arm64']

    root = tmp_path / 'arm64'
    assert output(QEMU, '-L', root, root / 'bin/sh', '-c', 'echo $((6 * 7))') == '42\n'
    assert 'util-linux' in output(QEMU, '-L', root, root / 'usr/bin/setpriv', '--version')
    assert serves(make_node, tmp_path, lambda name: [QEMU, '-L', root, root / 'usr/bin' / name])


@pytest.mark.parametrize('folders, message', [(['bin', 'bin'], 'for the same platform'),
                                              (['none'], 'none/helenusd: No such file')])
def test_image_refuses_programs(tmp_path, folders, message):
    done = subprocess.run([helenus.ROOT / 'tools/image', '--output', tmp_path / 'image.tar',
                           *(f'--programs={BUILD / name}' for name in folders)],
                          capture_output=True, text=True)
    assert done.returncode == 1 and message in done.stderr
    assert not (tmp_path / 'image.tar').exists()
