"""Many connections to the admin interface, of clients who do not say who they are."""

import base64
import contextlib
import pathlib
import re
import resource
import socket
import struct

import pytest

from test_guardrails import nodetool

UNFINISHED = b"GET /metrics HTTP/1.1\r\n"
# Each is answered late, and later each time.
WRONG = (
    b"POST /api/v1/flush HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\n"
    b"Authorization: Basic " + base64.b64encode(b"bob:wrong") + b"\r\n"
    b"Content-Length: 2\r\n\r\n{}"
)


@pytest.mark.parametrize(
    "request_text", [UNFINISHED, WRONG], ids=["unfinished", "wrong"]
)
def test_strangers_give_way(make_node, request_text):
    """They keep neither the owner out nor each other's addresses."""
    node = make_node("--authenticator", "PasswordAuthenticator").start()
    address = (node.host, node.admin_port)
    with contextlib.ExitStack() as crowd:
        for _ in range(80):
            s = crowd.enter_context(socket.create_connection(address, 10))
            s.sendall(
                request_text.replace(b"%s", b"%s:%d" % (node.host.encode(), address[1]))
            )
        assert nodetool(node, "flush") == ""


def memory_bytes(node, name):
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(rf"{name}:\s+(\d+) kB", status)[1]) << 10


@pytest.mark.unsanitized("it limits and measures memory")
@pytest.mark.parametrize("path", [b"/api/v1/flush", b"/jolokia"])
def test_large_bodies_under_a_memory_cap(make_node, path):
    """A body takes 6 MiB once it is parsed. Jolokia needs no login. The clients hang up, so the
    limit on connections does not limit their requests."""
    node = make_node("--authenticator", "PasswordAuthenticator").start()
    cap = memory_bytes(node, "VmData") + (256 << 20)
    resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (cap, cap))
    before = memory_bytes(node, "VmHWM")
    body = b'{"type":"read","mbean":"*:*","a":[' + b",".join([b"{}"] * 24000) + b"]}"
    request = (WRONG % b"localhost").replace(b"/api/v1/flush", path)
    request = request.replace(b"2\r\n\r\n{}", b"%d\r\n\r\n%s" % (len(body), body))
    for _ in range(3):
        with contextlib.ExitStack() as crowd:
            for _ in range(50):
                s = crowd.enter_context(socket.create_connection((node.host, node.admin_port), 30))
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                s.sendall(request)
            assert nodetool(node, "flush") == ""
    assert memory_bytes(node, "VmHWM") - before < 100 << 20
