"""tools/setup and CMake's search for libraries, on imitations of other systems, and the files that
repeat what they need. tests/systems runs them on real systems."""

import json
import os
import re
import runpy
import shlex
import shutil
import subprocess

import pytest

import helenus

pytestmark = pytest.mark.unsanitized('runs no program of the build')
TABLE = """
# name   tier  kind    look for            minimum      apt           dnf        pacman zypper
libfoo   try   library foo/foo.h,foo-1     1.2...<2.0   libfoo-dev    foo-devel  foo    libfoo-devel
frob     try   program frob                3.1          frob2|frob1   frob-d     frob-p frob-z
debtool  try   program debtool             -            debtool       -          -      -
tester   quick program tester              -            tester        tester     tester tester
"""
ROWS = [line.split() for line in (helenus.ROOT / 'tools/dependencies.txt').read_text().splitlines()
        if line and not line.startswith('#')]


class System:
    """A copy of tools/setup with TABLE, and a PATH without a package manager or a compiler."""

    def __init__(self, folder):
        self.folder = folder
        self.bin = folder / 'bin'
        self.bin.mkdir()
        (folder / 'tools').mkdir()
        shutil.copy(helenus.ROOT / 'tools/setup', folder / 'tools')
        (folder / 'tools/dependencies.txt').write_text(TABLE)
        for name in 'bash dirname basename sed mktemp tail env rm mkdir cp true'.split():
            (self.bin / name).symlink_to(shutil.which(name))
        self.script('uname', '[ "$1" = -s ] && echo Linux || echo x86_64')
        self.script('id', 'echo 0')

    def script(self, name, text):
        (self.bin / name).write_text(f'#!/bin/sh\n{text}\n')
        (self.bin / name).chmod(0o755)

    def manager(self, name):
        """It notes its arguments, and installs all that the tier `try` needs."""
        self.script(name, f"""cd {self.folder}; echo "$*" >>asked; mkdir -p prefix/include/foo
            : >prefix/include/foo/foo.h; cp bin/id bin/frob; cp bin/id bin/debtool""")

    def setup(self, *options, **variables):
        done = subprocess.run([self.folder / 'tools/setup', '--tier', 'try', *options], text=True,
                              env={'PATH': str(self.bin), 'TMPDIR': str(self.folder),
                                   'CMAKE_PREFIX_PATH': str(self.folder / 'prefix'), **variables},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60)
        assert 'not found' not in done.stdout
        return done.returncode, done.stdout

    def asked(self):
        return (self.folder / 'asked').read_text().splitlines()


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


@pytest.mark.parametrize('manager, packages', [
    ('dnf', 'foo-devel frob-d'), ('pacman', 'foo frob-p'), ('zypper', 'libfoo-devel frob-z')])
def test_setup_installs_the_packages_of_the_system_once(system, manager, packages):
    system.manager(manager)
    assert system.setup('--check') == (1, f'missing: {packages}\n')
    assert system.setup() == (0, f'setup: installing {packages}\n')
    assert system.setup() == (0, '')
    asked, = system.asked()
    assert asked.endswith(f' {packages}')


@pytest.mark.skipif(not os.path.exists('/var/lib/dpkg/status'), reason='this is not Debian')
@pytest.mark.parametrize('candidate, package', [('2.0-1', 'frob2'), ('(none)', 'frob1')])
def test_setup_takes_the_first_package_that_apt_has(system, candidate, package):
    system.script('apt-cache', f'echo "  Candidate: {candidate}"')
    system.manager('apt-get')
    assert system.setup() == (0, f'setup: installing libfoo-dev {package} debtool\n')
    assert [line.split()[0] for line in system.asked()] == ['update', 'install']


def test_setup_lists_what_is_missing_on_another_system(system):
    status, said = system.setup()
    assert status == 1 and 'no apt, dnf, pacman or zypper' in said
    assert re.findall(r'^    (.*)', said, re.MULTILINE) == [
        'libfoo 1.2 or later, but before 2.0', 'frob 3.1 or later']


def test_setup_without_root_names_the_command_or_uses_sudo(system):
    system.manager('dnf')
    system.script('id', 'echo 1000')
    status, said = system.setup()
    assert status == 1 and re.search(r'can run: dnf install .* foo-devel frob-d', said), said
    system.script('sudo', 'exit 1')
    assert system.setup() == (status, said)
    system.script('sudo', f'echo sudo >>{system.folder}/asked; exec "$@"')
    assert system.setup()[0] == 0 and system.asked()[-2] == 'sudo'


def test_setup_fails_if_the_packages_do_not_help(system):
    system.script('dnf', 'echo no such package; exit 1')
    status, said = system.setup()
    assert status == 1 and 'no such package' in said and 'dnf failed' in said
    system.script('dnf', 'exit 0')
    status, said = system.setup()
    assert status == 1 and '\n    frob 3.1' in said


@pytest.mark.parametrize('version, is_old', [
    ('2.9.9', True), ('3.0.12', True), ('3.1', False), ('3.10.0', False), ('10.0', False)])
def test_setup_installs_nothing_if_a_program_is_too_old(system, version, is_old):
    system.manager('dnf')
    system.script('frob', f'echo "frob (x86_64) {version}"')
    status, said = system.setup()
    assert status == is_old and (system.folder / 'asked').exists() != is_old
    assert (f'frob 3.1 or later is needed, but {system.bin}/frob is {version}.' in said) == is_old


def test_setup_says_how_to_get_gcc_and_cmake_if_the_packages_are_too_old(system):
    (system.folder / 'tools/dependencies.txt').write_text(
        ''.join(' '.join(row) + '\n' for row in ROWS if row[0] in ('gcc', 'cmake')))
    system.script('old', 'echo 3.25.1')
    system.script('dnf', f'cd {system.bin}; cp old gcc; cp old cmake')
    status, said = system.setup()
    assert status == 1 and 'pipx install cmake' in said and 'tools/compilers' in said


def test_setup_finds_a_library_through_pkg_config(system):
    system.script('frob', '')
    system.script('pkg-config', '[ "$*" = "--exists foo-1" ]')
    assert system.setup() == (0, '')


def test_setup_finds_the_programs_of_the_administrator(system):
    (system.folder / 'tools/dependencies.txt').write_text('x try program ldconfig - x x x x\n')
    assert system.setup() == (0, '')


def test_setup_on_macos_names_the_containerfile(system):
    system.script('uname', '[ "$1" = -s ] && echo Darwin || echo arm64')
    status, said = system.setup()
    assert status == 1 and 'Helenus needs Linux, and this is macOS' in said
    assert (helenus.ROOT / re.search(r'docker build -f (\S+)', said)[1]).exists()


def test_the_table_is_well_formed_and_the_manual_has_its_versions():
    page = (helenus.ROOT / 'tools/manual/install.md').read_text().replace('\n', ' ')
    for name, tier, kind, sought, minimum, *packages in ROWS:
        assert tier in ('try', 'package', 'quick', 'long', 'cross') and len(packages) == 4, name
        assert re.fullmatch(r'(program|file) \S+|library \S+\.h,\S+', f'{kind} {sought}'), name
        if tier == 'try':
            assert '-' not in packages, name
            version = '' if minimum == '-' else f' {minimum.partition("...")[0]}'
            assert f'`{name}`{version}' in page


def test_the_containerfile_has_the_settings_of_the_image():
    image = runpy.run_path(str(helenus.ROOT / 'tools/image'))
    config = image['configuration'](b'', '', '')['config']
    text = (helenus.ROOT / 'tools/install/Containerfile').read_text().partition('FROM scratch')[2]
    steps = dict(re.findall(r'^([A-Z]+) (.*)', text.replace('\\\n', ''), re.MULTILINE))
    limits, _, check = steps['HEALTHCHECK'].partition(' CMD ')
    limit = {name: int(value) for name, value in re.findall(r'--([a-z-]+)=(\d+)', limits)}
    assert config == {
        'Entrypoint': json.loads(steps['ENTRYPOINT']), 'Env': steps['ENV'].split(),
        'ExposedPorts': {f'{port}/tcp': {} for port in steps['EXPOSE'].split()},
        'Volumes': {steps['VOLUME']: {}}, 'StopSignal': steps['STOPSIGNAL'],
        'Healthcheck': {'Test': ['CMD-SHELL', check], 'Interval': limit['interval'] * 10**9,
                        'Timeout': limit['timeout'] * 10**9, 'Retries': limit['retries'],
                        'StartPeriod': limit['start-period'] * 10**9},
        'Labels': dict(label.split('=') for label in steps['LABEL'].split())}


def install_library(prefix, name, header, text='', module=None, version=None):
    """Enough of a library for CMake to find it."""
    for folder in 'include', 'lib/pkgconfig':
        (prefix / folder).mkdir(parents=True, exist_ok=True)
    (prefix / 'include' / header).write_text(text)
    subprocess.run(['cc', '-shared', '-xc', os.devnull, f'-Wl,-soname,lib{name}.so', '-o',
                    prefix / f'lib/lib{name}.so'], check=True)
    if module:
        (prefix / f'lib/pkgconfig/{module}.pc').write_text(
            f'includedir={prefix}/include\nlibdir={prefix}/lib\nName: {name}\nDescription: test\n'
            f'Version: {version}\nLibs: -L${{libdir}} -l{name}\nCflags: -I${{includedir}}\n')


def install_lmdb(prefix, version):
    install_library(prefix, 'lmdb', 'lmdb.h', ''.join(
        f'#define MDB_VERSION_{part}\t{number}\n'
        for part, number in zip(('MAJOR', 'MINOR', 'PATCH'), version.split('.'))))


def configure(build, *options, **folders):
    """The folders come first in the variables that they are named after."""
    variables = {name: f'{folder}:{os.environ.get(name, "")}'.rstrip(':')
                 for name, folder in folders.items()}
    done = subprocess.run(['cmake', '--preset', 'check', '-DHELENUS_TESTS=OFF',
                           '-B', build, *options], cwd=helenus.ROOT,
                          env={**os.environ, **variables}, text=True, capture_output=True,
                          timeout=240)
    return done.returncode, ' '.join(done.stderr.split())


@pytest.mark.long
def test_cmake_names_wrong_versions_and_then_takes_libraries_under_other_prefixes(tmp_path):
    build, one, other = tmp_path / 'build', tmp_path / 'one', tmp_path / 'other'
    folders = {'CMAKE_PREFIX_PATH': one, 'PKG_CONFIG_PATH': other / 'lib/pkgconfig'}
    install_library(other, 'xxhash', 'xxhash.h', module='libxxhash', version='0.7.4')
    for version in '1.0.2', '0.9.90', '0.9.23':
        install_lmdb(one, version)
        status, said = configure(build, **folders)
        assert status != 0 and f'is LMDB {version}, but Helenus supports only 0.9.24 to' in said
        assert f'{other}/lib/libxxhash.so is version 0.7.4, but 0.8.0 or later is needed' in said

    install_lmdb(one, '0.9.24')
    install_library(other, 'xxhash', 'xxhash.h', module='libxxhash', version='0.8.0')
    assert configure(build, **folders) == (0, '')
    commands = subprocess.run(['ninja', '-C', build, '-t', 'commands', 'helenusd'], check=True,
                              capture_output=True, text=True).stdout.splitlines()
    link = next(shlex.split(line) for line in commands if '-o bin/helenusd' in line)
    run_path = next(word for word in link if word.startswith('-Wl,-rpath,'))
    assert f'{one}/lib/liblmdb.so' in link and f'{other}/lib/libxxhash.so' in link
    assert f'{one}/lib' in run_path and f'{other}/lib' in run_path
    assert any(f'-isystem {one}/include' in line for line in commands if 'kv_open.c' in line)


@pytest.mark.slow
def test_cmake_needs_no_pkg_config(tmp_path):
    """A cross build has none."""
    assert configure(tmp_path, '-DCMAKE_DISABLE_FIND_PACKAGE_PkgConfig=ON') == (0, '')


def test_the_table_has_the_oldest_lmdb_that_the_server_accepts():
    header = (helenus.ROOT / 'storage/kv/kv_version.h').read_text()
    oldest = '.'.join(re.findall(r'KV_LMDB_(?:MAJOR|MINOR|PATCH_MIN) +(\d+)', header))
    assert [row[4].partition('...')[0] for row in ROWS if row[0] == 'liblmdb'] == [oldest]
