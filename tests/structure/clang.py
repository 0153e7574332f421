#!/usr/bin/env python3
"""Checks that clang compiles every C file, as the fuzzers need.

    clang.py ROOT BUILD

It takes the files and their flags from a build with gcc, and generates no code. Warnings count if
they do in that build. ccache remembers the files that have passed. A planted file that only clang
refuses proves the check at each run.
"""
import json
import os
import shlex
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PLANTED = 'int planted(int x);\nint planted(int x) { x = x; return x; }\n'


def flags_of(command):
    words = shlex.split(command)
    kept = [w for w in words if w.startswith(('-D', '-I', '-U', '-W', '-std='))]
    for option, value in zip(words, words[1:]):
        kept += [option, value] if option in ('-include', '-isystem') else []
    return kept


def complaints(root, build, file, flags):
    environment = {**os.environ, 'CCACHE_BASEDIR': root, 'CCACHE_DEPEND': '1',
                   'CCACHE_NOHASHDIR': '1'}
    with tempfile.NamedTemporaryFile(suffix='.d') as dependencies:
        done = subprocess.run(['ccache', 'clang-22', '-fsyntax-only', '-MD', '-MF',
                               dependencies.name, '-MT', 'x', '-Wno-unknown-warning-option', *flags,
                               file],
                              cwd=build, env=environment, capture_output=True, text=True)
    return (done.stderr or f'{file}: clang has failed\n') if done.returncode else ''


def main(root, build):
    entries = json.loads(Path(build, 'compile_commands.json').read_text())
    # Generated files and those of libraries are left out.
    files = {e['file']: flags_of(e['command']) for e in entries
             if e['file'].startswith(root + '/') and not e['file'].startswith(build + '/')}
    with tempfile.NamedTemporaryFile('w', suffix='.c') as planted:
        planted.write(PLANTED)
        planted.flush()
        if 'self-assign' not in complaints(root, build, planted.name, ['-Wall', '-Werror']):
            sys.exit('the planted warning was not found')
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        found = [text for text in pool.map(lambda f: complaints(root, build, *f), files.items())
                 if text]
    print(*found, f'{len(files)} files, {len(found)} that clang refuses', sep='')
    return bool(found)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
