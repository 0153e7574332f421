"""Runs a command under the SystemCallFilter of the systemd unit: unit_filter.py COMMAND...

Under systemd a denied call fails, which a program may tolerate. Here it kills the process with
SIGSYS. To see which call it was, run this script under `strace -f`."""

import ctypes
import os
import pathlib
import re
import subprocess
import sys

UNIT = pathlib.Path(__file__).parents[2] / 'tools/install/helenus.service.in'
KILL_PROCESS, ALLOW = ctypes.c_uint32(0x80000000), ctypes.c_uint32(0x7FFF0000)


def expand(names):
    """Returns the system calls that a list of calls and of systemd's groups stands for."""
    groups = {name for name in names if name.startswith('@')}
    if not groups:
        return set(names)
    listing = subprocess.check_output(['systemd-analyze', 'syscall-filter', *groups], text=True,
                                      env={**os.environ, 'SYSTEMD_COLORS': '0'})
    return set(names) - groups | expand(re.findall(r'^ +([@\w-]+)$', listing, re.M))


def allowed_calls():
    lines = re.findall(r'^SystemCallFilter=(.*)$', UNIT.read_text(), re.M)
    assert lines and all(re.fullmatch(r'[@\w -]+', x) for x in lines), 'allow lists are expected'
    return expand(['@default', *' '.join(lines).split()])


def main():
    seccomp = ctypes.CDLL('libseccomp.so.2')
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(KILL_PROCESS))
    for name in allowed_calls():
        number = seccomp.seccomp_syscall_resolve_name(name.encode())
        if number >= 0:  # The other calls belong to other architectures.
            assert seccomp.seccomp_rule_add(rules, ALLOW, number, 0) == 0, name
    assert seccomp.seccomp_load(rules) == 0
    os.execv(sys.argv[1], sys.argv[1:])


if __name__ == '__main__':
    main()
