"""Requests that arrive together are all answered, although a session pauses between them."""

import threading

import cqlwire
import pytest


@pytest.mark.sanitized
@pytest.mark.parametrize('version', [4, 5])
@pytest.mark.parametrize('kinds', ['w', 'r', 'e', 'wre'])
def test_each_request_is_answered(server, keyspace, version, kinds):
    """The kinds are writes, reads and errors. An error is answered without any message, so only
    the pause itself can make the session go on."""
    c = server.connect(version)
    c.query(f'CREATE TABLE IF NOT EXISTS {keyspace}.t (k int PRIMARY KEY)')
    texts = {'w': f'INSERT INTO {keyspace}.t (k) VALUES (%d)', 'e': 'NONSENSE %d',
             'r': f'SELECT k FROM {keyspace}.t WHERE k = %d'}
    asked = {n: kinds[n % len(kinds)] for n in range(1, 1001)}
    data = b''.join(
        cqlwire.envelope(version, cqlwire.OP['QUERY'],
                         cqlwire.long_string(texts[kind] % n) + c.params('ONE'), n)
        for n, kind in asked.items())
    c.sock.sendall(cqlwire.frame_v5(data) if version == 5 else data)
    answers = {stream: opcode for _, _, stream, opcode, _ in (c.receive() for _ in asked)}
    assert answers == {n: cqlwire.OP['ERROR' if kind == 'e' else 'RESULT']
                       for n, kind in asked.items()}
    c.close()


@pytest.mark.sanitized
@pytest.mark.parametrize('version', [4, 5])
def test_a_pause_at_a_heartbeat_ends(server, version):
    """Each request has a frame of its own, and more of them wait than a session keeps."""
    c = server.connect(version)
    streams = range(1, 20001)
    frame = cqlwire.frame_v5 if version == 5 else bytes
    data = b''.join(frame(cqlwire.envelope(version, cqlwire.OP['OPTIONS'], b'', n))
                    for n in streams)
    sender = threading.Thread(target=c.sock.sendall, args=[data], daemon=True)
    sender.start()
    assert sorted(c.receive()[2] for _ in streams) == list(streams)
    sender.join()
    c.close()
