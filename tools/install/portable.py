#!/usr/bin/env python3
"""Writes the archive of `tools/package --portable`.

    portable.py PROGRAMS FOLDER    takes built programs; prints the archive's path

The programs come with all libraries that they load, the C library and its loader too. A static link
would be smaller, but loses what is loaded later: Snappy, libcurl, nodetool's TLS, OpenSSL's old
ciphers.

    bin/NAME          a script that has the loader run the program, wherever the folder lies
    bin/.loader       here, as helenus-cluster looks for helenusd beside the file that it runs from
    lib/loader/NAME   a link to it, which gives the process its name
    lib/programs/NAME, lib/*.so*, doc/

Python's standard library only.
"""
import gzip
import pathlib
import runpy
import sys
import tarfile

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
PROGRAMS = ('helenusd', 'cqlsh', 'nodetool', 'helenus-cluster', 'helenus-migrate', 'helenus-stress')
SCRIPT = """#!/bin/sh
self=$(readlink -f "$0") || exit
lib=${{self%/bin/*}}/lib
export OPENSSL_MODULES="$lib"
exec "$lib/loader/{name}" --library-path "$lib" --argv0 {name} "$lib/programs/{name}" "$@"
"""
# tools/image knows the libraries of programs, and their licences.
image = runpy.run_path(str(ROOT / 'tools/image'))


def pack(programs: pathlib.Path, top: str) -> bytes:
    tar = image['Layer']()
    system = image['system_of'](programs)
    for name in PROGRAMS:
        tar.add(f'{top}/lib/programs/{name}', data=image['stripped'](programs / name, system),
                mode=0o755)
        tar.add(f'{top}/lib/loader/{name}', tarfile.SYMTYPE, link='../../bin/.loader')
        tar.add(f'{top}/bin/{name}', data=SCRIPT.format(name=name).encode(), mode=0o755)
    libraries = image['libraries']([str(programs / name) for name in PROGRAMS], has_s3=True,
                                   system=system)
    for file in map(system.file, sorted(libraries)):
        place = 'bin/.loader' if file.name.startswith('ld-') else f'lib/{file.name}'
        tar.add(f'{top}/{place}', data=file.read_bytes(), mode=0o755)
    for path, file in sorted(image['licences'](libraries, system).items()):
        tar.add(f'{top}/doc/licences/{image["licence_name"](path)}', data=file.read_bytes())
    for file in (ROOT / 'LICENSE', ROOT / 'server/config/helenus.yaml',
                 *sorted((ROOT / 'tools/manual').glob('*.md'))):
        tar.add(f'{top}/doc/{file.name}', data=file.read_bytes())
    return gzip.compress(tar.close(), compresslevel=6, mtime=0)


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    programs, folder = map(pathlib.Path, sys.argv[1:])
    version = image['version_of'](programs)
    archive = folder / f'helenus-{version}-linux-{image["system_of"](programs).machine}.tar.gz'
    archive.write_bytes(pack(programs, f'helenus-{version}'))
    print(archive)


if __name__ == '__main__':
    try:
        main()
    except image['Failure'] as failure:
        sys.exit(f'tools/package: {failure}')
