"""cql.sock is for the hour of need."""

import os
import resource
import socket
import subprocess
import time

import helenus


def cpu_s(pid):
    with open(f"/proc/{pid}/stat") as f:
        fields = f.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def test_no_descriptors_are_left(make_node, measured):
    """The owner is let in, and who waits costs nothing."""
    node = make_node("--authenticator", "PasswordAuthenticator").start()
    pid, path = node.process.pid, str(node.directory / "cql.sock")
    used = max(map(int, os.listdir(f"/proc/{pid}/fd"))) + 1
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (used, limits[1]))
    command = [helenus.binary().with_name("cqlsh"), path, "-e", "LIST ROLES"]
    # Whoever comes for the free numbers below the limit, and stays.
    others = [socket.create_connection((node.host, node.port)) for _ in range(used)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=30)
    assert "cassandra" in done.stdout, done.stderr
    with (
        socket.socket(socket.AF_UNIX) as first,
        socket.socket(socket.AF_UNIX) as second,
    ):
        first.connect(path)
        second.connect(path)
        if measured:
            time.sleep(0.2)
            before = cpu_s(pid)
            time.sleep(1)  # the time over which it is measured
            assert cpu_s(pid) - before < 0.3
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    for s in others:
        s.close()
    done = subprocess.run(command, capture_output=True, text=True, timeout=30)
    assert "cassandra" in done.stdout, done.stderr
