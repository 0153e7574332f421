#!/usr/bin/python3
"""Stands in for systemctl in a room (rooms.py), which has no systemd: runs the command of
helenus.service as its user, and waits until that says it is ready. The log is /var/log/helenus."""

import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import time

PID = pathlib.Path('/run/helenus.pid')


def is_running():
    with contextlib.suppress(OSError):
        return ') Z ' not in pathlib.Path(f'/proc/{PID.read_text()}/stat').read_text()
    return False


def stop():
    if is_running():
        os.kill(int(PID.read_text()), signal.SIGTERM)
    while is_running():
        time.sleep(0.02)


def start():
    if is_running():
        return
    unit = dict(re.findall(r'(?m)^(\w+)=(.*)', pathlib.Path(
        '/lib/systemd/system/helenus.service').read_text()))
    notify, name = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), f'notify-{os.getpid()}'
    notify.bind(f'\0{name}')
    notify.settimeout(0.1)
    with open('/var/log/helenus', 'ab') as log:
        node = subprocess.Popen(
            f'exec setpriv --reuid {unit["User"]} --regid {unit["User"]} --clear-groups '
            f'{unit["ExecStart"]}', shell=True, cwd='/', stdin=subprocess.DEVNULL, stdout=log,
            stderr=log, start_new_session=True, umask=int(unit['UMask'], 8),
            env={'PATH': os.environ['PATH'], 'NOTIFY_SOCKET': f'@{name}'})
    PID.write_text(str(node.pid))
    while node.poll() is None:
        with contextlib.suppress(TimeoutError):
            if b'READY=1' in notify.recv(4096):
                return
    sys.exit(f'helenus.service has ended with {node.returncode}')


verb = next(word for word in sys.argv[1:] if not word.startswith('-'))
if verb in ('stop', 'restart') or (verb == 'disable' and '--now' in sys.argv):
    stop()
if verb in ('start', 'restart'):
    start()
if verb == 'is-enabled':
    print('enabled')
if verb == 'is-active':
    sys.exit(0 if is_running() else 3)
