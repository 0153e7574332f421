"""Builds the wheel of helenus-testing, with helenusd, cqlsh and the libraries that they load.

pip calls it (PEP 517) for the folder and for a git URL alike. It builds the programs of the tree
around it (tools/build), or takes those of HELENUS_PROGRAMS, a folder such as build/release/bin.
Python's standard library only.
"""
import base64
import hashlib
import importlib.machinery
import importlib.util
import os
import pathlib
import platform
import re
import subprocess
import types
import zipfile

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
PROGRAMS = ('helenusd', 'cqlsh')
# Every system has its own of these.
SYSTEM = re.compile(r'/(ld-linux[-.\w]*|lib(c|m|pthread|dl|rt|resolv)\.so[.\d]*)$')


def metadata() -> tuple[str, str]:
    """The version, and the file METADATA."""
    version = re.search(r'project\(helenus VERSION ([\d.]+)', (ROOT / 'CMakeLists.txt').read_text())
    assert version
    project = (HERE / 'pyproject.toml').read_text()

    def value(name: str) -> str:
        found = re.search(rf'^{name} = (.+)$', project, re.MULTILINE)
        assert found, name
        return found[1]

    lines = ['Metadata-Version: 2.1', f'Name: {value("name")[1:-1]}', f'Version: {version[1]}',
             f'Summary: {value("description")[1:-1]}', 'License: Apache-2.0',
             f'Requires-Python: {value("requires-python")[1:-1]}',
             *(f'Requires-Dist: {d}' for d in re.findall('"([^"]+)"', value('dependencies'))),
             'Description-Content-Type: text/markdown', '', (HERE / 'README.md').read_text()]
    return version[1], '\n'.join(lines)


def platform_tag() -> str:
    """The wheel works where the C library is that of this machine or newer."""
    libc = os.confstr('CS_GNU_LIBC_VERSION') if hasattr(os, 'confstr') else None
    found = re.fullmatch(r'glibc (\d+)\.(\d+)', libc or '')
    if not found:
        raise SystemExit('helenus-testing needs Linux with the GNU C library')
    return f'manylinux_{found[1]}_{found[2]}_{platform.machine()}'


def image() -> types.ModuleType:
    """tools/image, which knows the libraries of programs and their licences."""
    loader = importlib.machinery.SourceFileLoader('image', str(ROOT / 'tools' / 'image'))
    spec = importlib.util.spec_from_loader('image', loader)
    assert spec
    module = importlib.util.module_from_spec(spec)
    loader.exec_module(module)
    return module


def programs() -> pathlib.Path:
    named = os.environ.get('HELENUS_PROGRAMS')
    if named:
        # pip runs this in its own folder. The shell's PWD still says where the user was.
        for base in (os.environ.get('PWD', ROOT), ROOT, HERE):
            if (folder := pathlib.Path(base, named).resolve()).joinpath(PROGRAMS[0]).exists():
                return folder
        raise SystemExit(f'HELENUS_PROGRAMS: there is no {PROGRAMS[0]} in {named}')
    subprocess.run([ROOT / 'tools' / 'build', '--preset', 'check', *PROGRAMS], check=True)
    return ROOT / 'build' / 'check' / 'bin'


class Wheel:
    """A wheel that is being written: a zip file that lists itself."""

    def __init__(self, path: pathlib.Path) -> None:
        self.zip = zipfile.ZipFile(path, 'w', zipfile.ZIP_DEFLATED)
        self.record: list[str] = []

    def add(self, name: str, content: bytes, mode: int = 0o644) -> None:
        entry = zipfile.ZipInfo(name, (2020, 1, 1, 0, 0, 0))
        entry.external_attr = (0o100000 | mode) << 16
        entry.compress_type = zipfile.ZIP_DEFLATED
        self.zip.writestr(entry, content)
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b'=').decode()
        self.record.append(f'{name},sha256={digest},{len(content)}')

    def close(self, info: str) -> None:
        self.add(f'{info}/RECORD', '\n'.join([*self.record, f'{info}/RECORD,,', '']).encode())
        self.zip.close()


def build_wheel(wheel_directory: str, config_settings: object = None,
                metadata_directory: object = None) -> str:
    version, text = metadata()
    tag = f'py3-none-{platform_tag()}'
    info = f'helenus_testing-{version}.dist-info'
    name = f'helenus_testing-{version}-{tag}.whl'
    made = [programs() / p for p in PROGRAMS]
    tools = image()
    libraries = {f for f in tools.libraries([str(p) for p in made]) if not SYSTEM.search(f)}
    wheel = Wheel(pathlib.Path(wheel_directory) / name)
    for path in sorted((HERE / 'helenus_testing').glob('*.py')):
        wheel.add(f'helenus_testing/{path.name}', path.read_bytes())
    for path in made:
        wheel.add(f'helenus_testing/bin/{path.name}', path.read_bytes(), 0o755)
    for library in sorted(libraries):
        wheel.add(f'helenus_testing/lib/{pathlib.Path(library).name}',
                  pathlib.Path(library).read_bytes(), 0o755)
    wheel.add(f'{info}/licenses/LICENSE', (ROOT / 'LICENSE').read_bytes())
    for place, licence in sorted(tools.licences(libraries).items()):
        wheel.add(f'{info}/licenses/{tools.licence_name(place)}.txt', licence.read_bytes())
    wheel.add(f'{info}/entry_points.txt', b'[pytest11]\nhelenus = helenus_testing.plugin\n')
    wheel.add(f'{info}/METADATA', text.encode())
    wheel.add(f'{info}/WHEEL', f'Wheel-Version: 1.0\nGenerator: build_wheel.py\n'
                               f'Root-Is-Purelib: false\nTag: {tag}\n'.encode())
    wheel.close(info)
    return name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise SystemExit('helenus-testing is built from the whole source tree: pip wheel client/python')
