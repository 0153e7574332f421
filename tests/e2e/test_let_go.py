"""Clients that a node lets go get the answers under way whole, and then the end of the stream."""

import select
import signal
import socket
import struct

import admin
import cqlwire

MEGABYTES = 8  # more than sockets hold


def ask(node):
    """A client that has begun to read a large answer, and goes on asking."""
    c = node.connect(4)
    c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    question = cqlwire.long_string('SELECT v FROM ks.t') + b'\0\1\0'
    c.send(cqlwire.OP['QUERY'], question)
    begun = select.poll()
    begun.register(c.sock, select.POLLIN)
    assert begun.poll(30_000)
    c.send(cqlwire.OP['QUERY'], question, stream=2)
    return c


def read_on(c):
    """The kinds of the answers until the end of the stream, which must all be whole."""
    kinds = []
    with c.sock, c.sock.makefile('rb') as stream:
        while header := stream.read(9):
            _, _, _, kind, length = struct.unpack('>BBhBi', header)
            assert len(stream.read(length)) == length
            kinds.append(kind)
    return kinds


def test_answers_under_way_are_whole(make_node):
    node = make_node().start()
    c = node.connect(4)
    c.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    c.query('INSERT INTO ks.t (k, v) VALUES (1, ?)', [bytes(MEGABYTES << 20)])
    c.close()
    api = admin.Admin(node.host, node.directory, node.admin_port)
    result, error = cqlwire.OP['RESULT'], cqlwire.OP['ERROR']

    c = ask(node)
    api.post('disablebinary')
    assert read_on(c)[0] == result
    api.post('enablebinary')

    c = ask(node)
    c.sock.sendall(b'\x63' + bytes(20))  # no version of the protocol
    kinds = read_on(c)
    assert kinds[0] == result and kinds[-1] == error

    c, silent = ask(node), ask(node)
    node.wanted_dead = True
    node.process.send_signal(signal.SIGTERM)
    assert read_on(c)[0] == result
    assert node.terminate() == 0  # who reads nothing is not waited for
    assert 'did not finish in time' not in node.log_text()
    silent.close()
