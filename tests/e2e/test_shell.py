"""Our cqlsh: options, commands, exit codes, scripts, login, a server that is slow or gone, and the
keys of a terminal.

Output byte by byte is tests/golden/cqlsh's. The program is $CQLSH, or stands beside helenusd."""

import contextlib
import csv
import fcntl
import io
import json
import os
import pathlib
import pty
import re
import select
import signal
import socket
import stat
import struct
import subprocess
import termios
import threading
import time

import pytest

import helenus


def program():
    named = os.environ.get('CQLSH')
    if named:
        return pathlib.Path(named)
    server = helenus.binary()
    return server.with_name('cqlsh') if server else helenus.ROOT / 'build/release/bin/cqlsh'


CQLSH = program()
pytestmark = pytest.mark.skipif(not CQLSH.exists(), reason=f'{CQLSH} is not built')
LIMIT_S = 60


def environment(home, **more):
    passed = {k: v for k, v in os.environ.items() if k.endswith('SAN_OPTIONS')}
    return {'HOME': str(home), 'PATH': '/usr/bin:/bin', 'LANG': 'C.UTF-8', 'TERM': 'xterm',
            **passed, **more}


class Result:
    def __init__(self, done):
        self.status, self.out, self.err = done.returncode, done.stdout, done.stderr


@pytest.fixture
def shell(server, tmp_path):
    def run(*arguments, on=None, text='', env=None, status=0):
        on = on or server
        done = subprocess.run([CQLSH, *arguments, on.host, str(on.port)], input=text,
                              capture_output=True, text=True,
                              timeout=LIMIT_S, env=environment(tmp_path, **(env or {})),
                              cwd=tmp_path)
        assert done.returncode == status, (done.returncode, done.stdout, done.stderr)
        return Result(done)
    return run


# --- command line --------------------------------------------------------------------------------

def test_command_line(tmp_path):
    port = helenus.free_port()
    nobody = {'CQLSH_HOST': '127.0.0.1', 'CQLSH_PORT': str(port)}

    def run(*arguments):
        return subprocess.run([CQLSH, *arguments], capture_output=True, text=True, timeout=LIMIT_S,
                              env=environment(tmp_path, **nobody), stdin=subprocess.DEVNULL)
    assert run('--version').stdout == 'cqlsh 6.2.2\n'
    assert '--request-timeout' in run('--help').stdout
    for arguments, says in [(['--bogus'], 'unrecognized arguments: --bogus'),
                            (['-p'], 'argument -p/--password: expected one argument'),
                            (['127.0.0.1', 'x1'], "'x1' is not a valid port number."),
                            (['127.0.0.1', '70000'], 'not a valid port number'),
                            (['--connect-timeout', 'x'], '"x" is not a valid connect timeout.'),
                            (['--encoding', 'latin-1'], 'unknown encoding: latin-1'),
                            (['--browser', 'x'], '--browser'),
                            (['--output', 'xml'], 'is not table, csv or json'),
                            (['--coverage'], '--coverage'),
                            (['--cqlversion', '2'], "'2.0.0' is not a supported CQL version."),
                            (['--protocol-version', '9'], '--protocol-version'),
                            (['--consistency-level', 'MANY'], 'MANY'),
                            (['--serial-consistency-level', 'ONE'], 'ONE')]:
        done = run(*arguments)
        assert done.returncode == 2 and says in done.stderr and done.stdout == '', (arguments, done)
    done = run('-f', '/nonexistent')
    assert (done.returncode, done.stderr) == (1, "Can't open '/nonexistent': [Errno 2] No such "
                                                 "file or directory: '/nonexistent'\n")
    done = run('127.0.0.1', str(port))
    assert done.returncode == 1 and done.stderr.startswith(f"Connection error: ('Unable to "
                                                           f"connect to any servers', "
                                                           f"{{'127.0.0.1:{port}'")
    assert f"'127.0.0.1:{port}'" in run().stderr
    assert 'certfile' in run('--ssl', '127.0.0.1', str(port)).stderr


def test_options(shell, keyspace):
    assert 'Native protocol v4' in shell('--protocol-version', '4', '-e', 'SHOW VERSION').out
    assert shell('-k', keyspace, '-e', 'CREATE TABLE t (k int PRIMARY KEY)').out == ''
    assert 'table' in shell('-k', keyspace, '-e', 'SELECT * FROM nosuch', status=2).err
    assert '"nosuch"' not in shell('-k', 'nosuch', '-e', 'SHOW HOST', status=1).err
    assert 'level is QUORUM.' in shell('--consistency-level', 'quorum', '-e', 'CONSISTENCY').out
    assert 'level is LOCAL_SERIAL.' in shell('--serial-consistency-level=local_serial', '-e',
                                             'SERIAL CONSISTENCY').out
    assert shell('-e', 'SHOW HOST').out == shell('-eSHOW HOST;').out
    for statement in "SOURCE 'x'", "CAPTURE 'x'", f"COPY {keyspace}.t TO 'x'":
        assert 'No file I/O permitted' in shell('--no-file-io', '-e', statement, status=2).err
    colored = shell('-C', '-k', keyspace, '-e', 'SELECT * FROM t; BOGUS', status=2)
    assert '\033[0;1;31mk\033[0m' in colored.out and colored.err.startswith(
        '\033[0;1;31m<stdin>:1:SyntaxException')
    assert '\033' not in shell('-k', keyspace, '-e', 'SELECT * FROM t').out


def test_timestamp_format_from_the_environment(shell, tmp_path):
    def shown(value):
        return shell('-e', 'SELECT (timestamp) 86400000 FROM system.local',
                     env={'TZ': 'UTC', 'CQLSH_DEFAULT_TIMESTAMP_FORMAT': value}).out
    assert ' 02.01.1970\n' in shown('%d.%m.%Y')
    assert ' 1970-01-02 00:00' in shown('')
    (tmp_path / '.cassandra').mkdir(exist_ok=True)
    (tmp_path / '.cassandra/cqlshrc').write_text('[ui]\ntime_format = in %Y\n')
    assert ' in 1970\n' in shown('%d.%m.%Y')


def test_what_may_follow_the_last_statement_of_execute(shell):
    for text in 'SELECT key FROM system.local', 'DESCRIBE CLUSTER':
        wanted = shell('-e', text).out
        for end in ';\n', '; ', '\n', '; /* done */', ' -- done':
            assert shell('-e', text + end).out == wanted


def test_invisible_characters_are_named(shell, tmp_path):
    for character, name in (('\u00a0', 'a no-break space (U+00A0)'),
                            ('\u200b', 'an invisible character (U+200B)')):
        text = f'-- {character}\nSELECT key\nFROM{character}system.local;\n'
        (tmp_path / 'a.cql').write_text(text)
        for arguments in [], ['-f', 'a.cql'], [f'--execute={text}']:
            assert f':3:Invalid syntax at char 5: {name}' in shell(*arguments, text=text,
                                                                   status=2).err


@pytest.mark.parametrize(('script', 'position'), [
    ('CREATE ROLE a WITH PASSWORD = "hush";', 'SyntaxException: line 1:'),
    ('CREATE ROLE a WITH PASSWORD =\n`hush`;', 'line 2, char 1'),
    ('LOGIN a `hush`;', 'line 1, char 9')])
def test_syntax_errors_of_scripts_quote_no_password(shell, script, position):
    errors = shell('-e', script, status=2).err
    assert position in errors and 'hush' not in errors


def test_scripts_get_no_suggestions(shell):
    assert 'Did you mean' not in shell('-e', 'SELECT * FORM system.local', status=2).err


def test_cqlshrc(shell, server, keyspace, tmp_path):
    rc = tmp_path / '.cassandra' / 'cqlshrc'
    rc.parent.mkdir()
    rc.write_text(f'; a comment\n[authentication]\nkeyspace = {keyspace}\n[ui]\ncolor = '
                  f'on\ntime_format = %Y\n'
                  'float_precision = 2\ntimezone = Asia/Tokyo\n[protocol]\nversion = 4\n')
    out = shell('-e', "CREATE TABLE t (k int PRIMARY KEY, f float, ts timestamp); INSERT INTO t "
                      "(k, f, ts) VALUES "
                "(1, 1.2345, '2019-12-31 20:00:00+0000'); SELECT f, ts FROM t; SHOW VERSION").out
    assert 'protocol v4' in out and '1.23\033' in out and '1.234' not in out and '2020\033' in out
    rc.write_text(f'[connection]\nhostname = 127.0.0.1\nport = {helenus.free_port()}\n')
    shell('-e', 'SHOW HOST')  # the command line wins
    for text, says in [('[ui]\ncolor = perhaps\n', 'not a boolean'),
                       ('x = 1\n', 'outside any section'),
                       ('[connection]\ntimeout = x\n', 'not a whole number'),
                       ('[ui]\ncompletekey = x\n', 'completekey'),
                       ('[auth_provider]\nmodule = m\nclassname = C\n', 'PlainTextAuthProvider')]:
        rc.write_text(text)
        assert says in shell('-e', 'SHOW HOST', status=1).err
    other = tmp_path / 'other'
    other.write_text('[protocol]\nversion = 3\n')
    rc.unlink()
    assert 'protocol v3' in shell('--cqlshrc', str(other), '-e', 'SHOW VERSION').out
    assert 'cannot read' in shell('--cqlshrc', 'none', '-e', 'SHOW VERSION', status=2).err
    if os.getuid() == 0:  # others can read what root reads anyway
        credentials = rc.with_name('credentials')
        credentials.write_text('[plain_text_auth]\nusername = a\npassword = b\n')
        credentials.chmod(0o644)
        assert 'exists but is not used' in shell('-e', 'SHOW HOST').err
        credentials.chmod(0o600)
        assert shell('-e', 'SHOW HOST').err == ''


def test_time_zones(shell):
    query = "SELECT toTimestamp(50554d6e-29bb-11e5-b345-feff819cdc9f) AS a FROM system.local"
    for zone, shown in [('America/New_York', '2015-07-13 20:00:18.805000-0400'),
                        ('EST5EDT', '20:00:18.805000-0400'),
                        ('<+03>-3', '03:00:18.805000+0300'), ('UTC', '00:00:18.805000+0000')]:
        done = shell('-e', query, env={'TZ': zone})
        assert shown in done.out and done.err == '', zone
    unknown = shell('-e', query, env={'TZ': 'Mars/Base'}, status=1)
    assert "TZ names the unknown time zone 'Mars/Base'" in unknown.err and unknown.out == ''


# --- scripts -------------------------------------------------------------------------------------

def test_scripts(shell, keyspace, tmp_path):
    script = tmp_path / 'a.cql'
    script.write_text(f"\ufeffUSE {keyspace};\n-- x;\nCREATE TABLE t (\n  k int PRIMARY KEY, v "
                      f"text);\nBEGIN BATCH\n"
                      "INSERT INTO t (k, v) VALUES (1, 'a;''b');\nINSERT INTO t (k, v) VALUES (2, "
                      "$$c;\nd$$);\nAPPLY BATCH;\n"
                      "SELECT bogus FROM t;\n\nSELECT * FROM t; -- end\nshow version",
                      encoding='utf-8')
    done = shell('-f', str(script), status=2)
    assert done.err.startswith(f'{script}:11:InvalidRequest: ')
    assert "a;'b" in done.out and 'c;\\nd' in done.out and '(2 rows)' in done.out
    assert '[cqlsh 6.2.2 |' in done.out
    script.write_bytes(f'SELECT v FROM {keyspace}.t WHERE k = 1;'.encode('utf-16'))
    assert "a;'b" in shell('-f', str(script)).out
    done = shell(text='SELECT 1;\n@\nEXIT\nSELECT 1;\n', status=2)
    assert [line.split(':')[1] for line in done.err.splitlines()] == ['2', '3', '3', '3']
    assert 'Incomplete statement at end of file' in shell(text="SELECT 'x", status=2).err
    assert shell(text='').out == ''
    assert 'Incomplete statement' in shell('-e', "SELECT 'abc", status=2).err
    done = shell('-t', text='show host\nselect key\nfrom system.local;\n')
    assert done.out.count(
        'cqlsh> ') == 3 and '   ... ' in done.out and 'Use HELP for help.' in done.out


def test_a_long_script_is_read_once(shell, keyspace, tmp_path):
    """A batch of many lines is not cut into tokens again with each of them."""
    script = tmp_path / 'long.cql'
    with script.open('w') as f:
        f.write(f'CREATE TABLE {keyspace}.t (k int PRIMARY KEY);\n/*\n' + 'x;\n' * 300_000 + '*/\n')
        f.write(f'SELECT k\n{"," * 0}\n' + '\n' * 300_000 + f'FROM {keyspace}.t;\n')
    started = time.monotonic()
    assert '(0 rows)' in shell('-f', str(script)).out
    assert time.monotonic() - started < 20


@pytest.mark.parametrize('failing', ['BOGUS;', 'SELECT ?? @;', "SOURCE 'inner.cql';",
                                     "COPY system.local FROM 'none';"])
def test_a_script_can_stop_at_its_first_error(shell, tmp_path, failing):
    (tmp_path / 'inner.cql').write_text('BOGUS;\nPAGING;\n')
    script = f'CONSISTENCY;\n{failing}\nPAGING;\n'
    (tmp_path / 'script.cql').write_text(script)
    assert 'PAGING' in shell('-f', 'script.cql', status=2).out.upper()
    for arguments in ['-f', 'script.cql'], ['-e', script.strip()], []:
        done = shell('--stop-on-error', *arguments, text=script, status=2)
        assert 'PAGING' not in done.out.upper()
    assert 'PAGING' in shell('--stop-on-error', '--tty', text=script).out.upper()
    assert 'PAGING' in shell('--stop-on-error', '-e', 'CONSISTENCY; PAGING').out.upper()


def test_source_and_capture(shell, keyspace, tmp_path):
    shell('-k', keyspace, '-e', 'CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t (k) VALUES (7)')
    (tmp_path / 'inner.cql').write_text('SELECT k FROM t;\nUSE system;\nEXPAND '
                                        'ON\nBOGUS;\nCONSISTENCY\nEXIT\nSELECT 1;\n')
    done = shell('-k', keyspace,
                 text="CONSISTENCY QUORUM\nSOURCE '~/inner.cql'\nSELECT k FROM t;\n", status=2)
    assert re.search(r'inner.cql:5:SyntaxException', done.err) and done.out.count('(1 rows)') == 2
    assert 'Current consistency level is QUORUM.' in done.out and '@ Row' not in done.out
    assert "Could not open 'none': [Errno 2]" in shell('-e', "SOURCE 'none'", status=2).err
    (tmp_path / 'self.cql').write_text("SOURCE 'self.cql'\n")
    assert 'nested too deep' in shell('-e', "SOURCE 'self.cql'", status=2).err

    done = shell('-k', keyspace, text="CAPTURE 'out'\nCAPTURE\nCAPTURE 'again'\nSELECT k FROM "
                                      "t;\nSHOW HOST\nBOGUS;\nCAPTURE OFF\n"
                 "CAPTURE OFF\nCAPTURE\nSELECT k FROM t;\n", status=2)
    assert (tmp_path / 'out').read_text() == '\n k\n---\n 7\n\n(1 rows)\n'
    assert "Now capturing query output to 'out'." in done.out
    assert 'Currently not capturing query output.' in done.out
    assert done.out.count('(1 rows)') == 1 and 'Connected to' in done.out
    assert 'Already capturing output to out.' in done.err
    assert 'Not currently capturing output.' in done.err
    assert 'SyntaxException' in done.err
    assert "Could not open '/nonexistent/x' for append" in shell('-e', "CAPTURE '/nonexistent/x'",
                                                                 status=2).err


@pytest.mark.parametrize('statement', [
    "SELECT key FROM system.local", "CAPTURE '/dev/full'; SELECT key FROM system.local",
    "CAPTURE '/dev/full'; SELECT key FROM system.local; CAPTURE OFF"])
def test_a_full_disk_is_an_error(server, tmp_path, statement):
    with open('/dev/full', 'w') as full:
        done = subprocess.run([CQLSH, '-e', statement, server.host, str(server.port)],
                              stdout=subprocess.DEVNULL if 'CAPTURE' in statement else full,
                              stderr=subprocess.PIPE, text=True, timeout=LIMIT_S,
                              env=environment(tmp_path))
    assert done.returncode and done.stderr.count('No space left on device') == 1, done


def test_reader_that_goes_away(server, keyspace, tmp_path):
    reader, writer = os.pipe()
    p = subprocess.Popen([CQLSH, server.host, str(server.port)], stdin=subprocess.PIPE,
                         stdout=writer, stderr=subprocess.PIPE,
                         env=environment(tmp_path))
    os.close(writer)
    os.close(reader)
    _, err = p.communicate(b'SHOW HOST\n' * 10, timeout=LIMIT_S)
    assert p.returncode == 1 and err == b''


def test_paging(shell, keyspace):
    shell('-k', keyspace, '-e', 'CREATE TABLE t (p int, c int, PRIMARY KEY (p, c)); '
          + ' '.join(f'INSERT INTO t (p, c) VALUES (1, {i});' for i in range(250)))
    for paging in '', 'PAGING OFF;', 'PAGING 7;', 'PAGING 0;':
        out = shell('-k', keyspace, '-e', f'{paging} SELECT c FROM t WHERE p = 1').out
        assert re.findall(r'^ +(\d+)$', out, re.M) == [str(i) for i in range(250)], paging
        assert '(250 rows)' in out
    assert '@ Row 250' in shell('-k', keyspace, '-e', 'EXPAND ON; SELECT c FROM t WHERE p = 1').out


def test_show_replicas(shell, keyspace, server):
    assert shell('-k', keyspace, '-e', 'SHOW REPLICAS -5').out == f"['{server.host}']\n"
    assert shell('-e',
                 f'SHOW REPLICAS 9223372036854775807 {keyspace}').out == f"['{server.host}']\n"
    assert shell('-e', 'SHOW REPLICAS 1 system').out == '[]\n'
    assert 'is not a token' in shell('-e', 'SHOW REPLICAS 9223372036854775808', status=2).err


def test_tracing(shell, keyspace):
    done = shell('-k', keyspace, '-e', 'CREATE TABLE t (k int PRIMARY KEY); TRACING ON; SELECT * '
                                       'FROM t; '
                 'SELECT session_id FROM system_traces.sessions LIMIT 1')
    assert done.out.count('Tracing session: ') == 1 and 'Request complete' in done.out
    session = re.search(r'Tracing session: (\S+)', done.out).group(1)
    assert 'Request complete' in shell('-e', f'SHOW SESSION {session}').out
    assert "wasn't found" in shell('-e', 'SHOW SESSION 01234567-89ab-1def-8123-456789abcdef',
                                   status=2).err


# --- a server that is slow or gone ---------------------------------------------------------------

@contextlib.contextmanager
def stopped(node):
    os.kill(node.process.pid, signal.SIGSTOP)
    # A thread runs on for a moment after kill() is back, long enough to answer.
    stats = [task / 'stat' for task in pathlib.Path(f'/proc/{node.process.pid}/task').iterdir()]
    limit = time.monotonic() + LIMIT_S
    while any(stat.read_text().rpartition(')')[2].split()[0] != 'T' for stat in stats):
        assert time.monotonic() < limit, 'the threads do not stand still'
    try:
        yield
    finally:
        os.kill(node.process.pid, signal.SIGCONT)


def test_request_timeout_and_connect_timeout(node, tmp_path):
    node.start()
    p = subprocess.Popen([CQLSH, '--request-timeout', '1', node.host, str(node.port)],
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                         stderr=subprocess.PIPE, env=environment(tmp_path))
    p.stdin.write(b'SHOW HOST\n')
    p.stdin.flush()
    assert b'Connected' in p.stdout.readline()
    with stopped(node):
        p.stdin.write(b'SELECT key FROM system.local;\n')
        p.stdin.flush()
        assert p.stderr.readline() == (f"<stdin>:3:OperationTimedOut: "
                                       f"errors={{'{node.host}:{node.port}': 'Client request timeout. See "
                                       f"Session.execute[_async](timeout)'}}, last_host={node.host}:{node.port}\n").encode()
        started = time.monotonic()
        done = subprocess.run([CQLSH, '--connect-timeout', '1', '-e', 'SHOW HOST', node.host,
                               str(node.port)], capture_output=True,
                              timeout=LIMIT_S, env=environment(tmp_path))
        assert done.returncode == 1 and done.stderr.startswith(
            b'Connection error: ') and time.monotonic() - started < 10
    out, err = p.communicate(b'SELECT key FROM system.local;\n', timeout=LIMIT_S)
    assert b'(1 rows)' in out and err == b'' and p.returncode == 2


def test_a_lost_server_comes_back(node, tmp_path):
    node.start()
    p = subprocess.Popen([CQLSH, node.host, str(node.port)], stdin=subprocess.PIPE,
                         stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                         env=environment(tmp_path))

    def send(text):
        p.stdin.write(text)
        p.stdin.flush()
    send(b'USE system; SHOW HOST\n')
    assert b'Connected' in p.stdout.readline()
    node.kill()
    send(b'SELECT key FROM local;\n')
    assert p.stderr.readline().startswith(b'<stdin>:3:NoHostAvailable: ')
    node.start()
    # in the keyspace as before
    out, err = p.communicate(b'SELECT key FROM local;\n', timeout=LIMIT_S)
    assert b'(1 rows)' in out and err == b'' and p.returncode == 2


def test_login(shell, server):
    """Helenus has no roles: a login is accepted. With AUTH=password on Cassandra it is refused."""
    done = shell('-u', 'somebody', '-p', 'wrong', '--insecure-password-without-warning', '-e',
                 'SHOW HOST')
    assert done.err == ''
    assert 'can be insecure' in shell('-u', 'a', '-p', 'b', '-e', 'SHOW HOST').err
    assert shell('-e', "LOGIN somebody 'x'; SELECT key FROM system.local").out.count(
        '(1 rows)') == 1
    assert shell('-u', 'a', '-e', 'SHOW HOST', text='secret\n').out.startswith('Connected')
    assert 'Improper LOGIN command.' in shell('-e', 'LOGIN', status=2).err


class Guarded:
    """A server that asks for a password: protocol 4, and one answer to every query."""
    host = '127.0.0.1'

    def __init__(self):
        self.listener = socket.create_server((self.host, 0))
        self.port = self.listener.getsockname()[1]
        self.attempts = []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],),
                                 daemon=True).start()

    def serve(self, s):
        def text(v):
            return struct.pack('>H', len(v)) + v
        row = {b'release_version': b'5.0.0', b'cql_version': b'3.4.7', b'cluster_name': b'guarded',
               b'data_center': b'dc'}
        rows = struct.pack('>iiI', 2, 1, len(row)) + text(b'system') + text(b'local')
        rows += b''.join(text(name) + b'\0\x0d' for name in row) + struct.pack('>i', 1)
        rows += b''.join(struct.pack('>i', len(v)) + v for v in row.values())
        with contextlib.suppress(OSError, ValueError), s, s.makefile('rb') as f:
            while header := f.read(9):
                stream, opcode, length = header[2:4], header[4], int.from_bytes(header[5:9], 'big')
                body = f.read(length)
                if header[0] != 4:
                    opcode, answer = 0, struct.pack('>i', 10) + text(b'Invalid or unsupported '
                                                                     b'protocol version (5); '
                                                                     b'supported versions are '
                                                                     b'(4/v4)')
                elif opcode == 5:
                    opcode, answer = 6, struct.pack('>H', 1) + text(b'CQL_VERSION') + struct.pack(
                        '>H', 1) + text(b'3.4.7')
                elif opcode == 1:
                    opcode, answer = 3, text(b'org.apache.cassandra.auth.PasswordAuthenticator')
                elif opcode == 15:
                    self.attempts.append(body[4:])
                    if body[4:] == b'\0bob\0s3cret':
                        opcode, answer = 16, struct.pack('>i', -1)
                    else:
                        opcode, answer = 0, struct.pack('>i', 0x100) + text(b'Provided username '
                                                                            b'and/or password are '
                                                                            b'incorrect')
                elif opcode == 7:
                    opcode, answer = 8, rows
                else:
                    opcode, answer = 2, b''
                s.sendall(bytes([0x84, 0]) + stream + bytes([opcode])
                          + struct.pack('>I', len(answer)) + answer)


@pytest.fixture
def guarded():
    server = Guarded()
    yield server
    server.listener.close()


def test_login_at_a_server_with_passwords(shell, guarded, tmp_path):
    quiet = '--insecure-password-without-warning'
    assert 'guarded' in shell('-u', 'bob', '-p', 's3cret', quiet, '-e', 'SHOW HOST', on=guarded).out
    done = shell('-u', 'bob', '-p', 'wrong', quiet, '-e', 'SHOW HOST', on=guarded, status=1)
    assert done.err.startswith(
        'Connection error: ') and 'incorrect' in done.err and 'wrong' not in done.err
    assert shell('-e', 'SHOW HOST', on=guarded, status=1).err.startswith('Connection error: ')
    assert 'guarded' in shell('-u', 'bob', '-e', 'SHOW HOST', on=guarded, text='s3cret\n').out
    # LOGIN that fails leaves the connection as it is.
    done = shell('-u', 'bob', '-p', 's3cret', quiet, '-e',
                 "LOGIN bob 'no'; SELECT * FROM system.local; LOGIN bob 's3cret'; SHOW HOST",
                 on=guarded, status=2)
    assert 'incorrect' in done.err and '(1 rows)' in done.out and 'guarded' in done.out
    # Files: credentials before cqlshrc, before that the command line.
    home = tmp_path / '.cassandra'
    home.mkdir(exist_ok=True)
    (home / 'cqlshrc').write_text('[authentication]\nusername = bob\npassword = of-cqlshrc\n')
    assert 'Notice: Credentials in the cqlshrc file is deprecated' in shell('-e', 'SHOW HOST',
                                                                            on=guarded,
                                                                            status=1).err
    assert guarded.attempts[-1] == b'\0bob\0of-cqlshrc'
    credentials = home / 'credentials'
    credentials.touch(0o600)
    credentials.write_text('[plain_text_auth]\nusername = bob\npassword = s3cret\n')
    assert 'guarded' in shell('-e', 'SHOW HOST', on=guarded).out
    shell('-p', 'wrong', '-e', 'SHOW HOST', on=guarded, status=1)
    (home / 'cqlshrc').write_text('[auth_provider]\nmodule = cassandra.auth\nclassname = '
                                  'PlainTextAuthProvider\nusername = bob\n')
    credentials.write_text('[PlainTextAuthProvider]\npassword = s3cret\n')
    assert 'guarded' in shell('-e', 'SHOW HOST', on=guarded).out


# --- a terminal ----------------------------------------------------------------------------------

def modes_of_a_new_terminal():
    master, slave = pty.openpty()
    modes = termios.tcgetattr(master)
    os.close(master)
    os.close(slave)
    return modes


class Terminal:
    def __init__(self, server, home, *arguments, env=None, program=None):
        self.modes = modes_of_a_new_terminal()  # the child may change its own at once
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            try:
                program = program or [str(CQLSH), *arguments, server.host, str(server.port)]
                os.execve(program[0], program, environment(home, **(env or {})))
            finally:
                os._exit(127)
        self.resize(24, 80)
        self.seen = ''

    def resize(self, rows, columns):
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack('HHHH', rows, columns, 0, 0))

    def send(self, text):
        os.write(self.fd, text.encode())

    def read(self):
        """What is there, without escapes; False at the end."""
        if not select.select([self.fd], [], [], 0.05)[0]:
            return True
        try:
            data = os.read(self.fd, 65536)
        except OSError:
            return False
        self.seen += re.sub(r'\033\[[0-9;?]*[A-Za-z]', '',
                            data.decode(errors='replace')).replace('\r', '')
        return bool(data)

    def expect(self, text):
        """Waits for text and takes everything up to its end."""
        limit = time.monotonic() + LIMIT_S
        while text not in self.seen:
            assert self.read() or text in self.seen, f'{text!r} did not come before the end: {self.seen!r}'
            assert time.monotonic() < limit, f'{text!r} did not come: {self.seen!r}'
        at = self.seen.index(text) + len(text)
        taken, self.seen = self.seen[:at], self.seen[at:]
        return taken

    def run(self, text, expected):
        self.send(text + '\r')
        return self.expect(expected)

    def is_cooked(self):
        return termios.tcgetattr(self.fd)[3] & (termios.ICANON
                                                | termios.ECHO) == termios.ICANON | termios.ECHO

    def end(self):
        """Waits for the end of the program; its exit status, negative for a signal."""
        limit = time.monotonic() + LIMIT_S
        while True:
            self.read()
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            if pid:
                self.pid = None
                return os.waitstatus_to_exitcode(status)
            assert time.monotonic() < limit

    def close(self):
        if self.pid:
            os.kill(self.pid, signal.SIGKILL)
            os.waitpid(self.pid, 0)
        os.close(self.fd)


@pytest.fixture
def terminal(server, tmp_path):
    opened = []

    def open_(*arguments, on=None, **named):
        opened.append(Terminal(on or server, tmp_path, *arguments, **named))
        return opened[-1]
    yield open_
    for t in opened:
        t.close()


def test_terminal_session(terminal, keyspace, tmp_path):
    t = terminal('-k', keyspace)
    banner = t.expect(f'cqlsh:{keyspace}> ')
    assert re.search(r'Connected to .* at \S+:\d+\n\[cqlsh 6\.2\.2 \| Cassandra .*\]\nUse HELP '
                     r'for help\.\n', banner)
    t.run('CREATE TABLE t (k int PRIMARY KEY, v text);', f'cqlsh:{keyspace}> ')
    t.send('INSERT INTO t (k, v)\r')
    t.expect('   ... ')
    t.send("VALUES (1, 'x');\r")
    t.expect(f'cqlsh:{keyspace}> ')
    out = t.run('SELECT * FROM t;', '(1 rows)')
    assert re.search(r'k \| v\n-+\+-+\n +1 \| x\n\n\(1 rows\)', out)
    t.run('USE system;', 'cqlsh:system> ')
    t.run('ALTER ROLE x WITH PASSWORD = \'hidden\';', 'cqlsh:system> ')
    for secret in "PASSWORD = 'hidden'", 'SECRET hidden':
        t.run(f"CREATE ACCESS KEY 'id' FOR x WITH {secret};", 'cqlsh:system> ')
    t.run('BOGUS;', 'cqlsh:system> ')
    out = t.run('HISTORY 3', 'cqlsh:system> ')
    assert 'SELECT * FROM t;\nUSE system;\nBOGUS;\n' in out
    t.send('\x04')
    assert t.end() == 0  # errors at a terminal do not count
    history = tmp_path / '.cassandra' / 'cqlsh_history'
    assert stat.S_IMODE(history.stat().st_mode) == 0o600 and stat.S_IMODE(
        history.parent.stat().st_mode) == 0o700
    text = history.read_text()
    assert 'USE system;' in text and 'hidden' not in text
    t = terminal()
    t.expect('cqlsh> ')
    t.send('\x1b[A')  # the last line of the last session
    t.expect('HISTORY 3')
    t.send('\x03')
    t.expect('cqlsh> ')
    t.run('EXIT', '\n')
    assert t.end() == 0


def test_results_for_programs(shell, keyspace):
    text = 'a, "b"\n\\'
    shell('-k', keyspace, '-e', f"""CREATE TABLE t (k int, c int, "A b" text, m map<text, double>,
        PRIMARY KEY (k, c)); INSERT INTO t (k, c) VALUES (1, 1);
        INSERT INTO t (k, c, "A b", m) VALUES (1, 2, '{text}', {{'x': 0.123456789}})""")
    # Pages, warnings, times and settings leave no trace in them.
    done = shell('-k', keyspace, '--output', 'csv', '-e', 'PAGING 1; TIMING ON; SELECT * FROM t')
    assert list(csv.reader(io.StringIO(done.out))) == [
        ['k', 'c', 'A b', 'm'], ['1', '1', '', ''], ['1', '2', text, "{'x': 0.123456789}"]]
    assert re.search(r'^Time: \d+\.\d{3} ms$', done.err, re.M)
    done = shell('-k', keyspace, text='OUTPUT json\nSELECT * FROM t;\nSELECT count(*) FROM t;\n')
    assert [json.loads(line) for line in done.out.splitlines()] == [
        {'k': 1, 'c': 1, 'A b': None, 'm': None},
        {'k': 1, 'c': 2, 'A b': text, 'm': {'x': 0.123456789}}, {'count': 2}]
    assert 'Aggregation query' in done.err
    done = shell('-k', keyspace, '--output=csv', '-e', 'OUTPUT TABLE; TIMING ON; SELECT c FROM t')
    assert re.search(r'\(2 rows\)\nTime: .* ms\n$', done.out)
    assert 'not xml' in shell('-e', 'OUTPUT xml', status=2).err


def test_help_has_every_topic_that_it_lists(shell):
    topics = re.findall(r'\b[A-Z_]{3,}\b', shell('-e', 'HELP').out.replace('CQL help', ''))
    assert {'TIMING', 'SIBLINGS', 'SELECT'} < set(topics) and len(topics) > 80
    done = shell(text=''.join(f'HELP {topic}\n' for topic in topics))
    assert done.err == ''
    assert set(re.findall(r'HELP ([A-Z_]+)\b', done.out)) < {*topics, 'CREATE'}
    assert '[PER PARTITION LIMIT <n>]' in shell('-e', 'HELP SELECT').out
    assert shell('-e', 'help create table').out == shell('-e', 'HELP CREATE_COLUMNFAMILY').out


def test_a_pager_gets_what_does_not_fit(terminal, shell, tmp_path):
    (tmp_path / '.cassandra').mkdir(exist_ok=True)
    (tmp_path / '.cassandra/cqlshrc').write_text(f'[ui]\npager = cat >>{tmp_path}/paged\n')
    t = terminal()
    t.expect('cqlsh> ')
    t.run('SELECT key FROM system.local;', '(1 rows)')
    assert not (tmp_path / 'paged').exists()
    t.run('SELECT table_name FROM system_schema.columns LIMIT 101; SHOW HOST', 'Connected to')
    assert '(101 rows)' in (tmp_path / 'paged').read_text()
    t.run('PAGER OFF', 'PAGER set to OFF')
    t.run('SELECT table_name FROM system_schema.columns;', '---MORE---')
    (tmp_path / '.cassandra/cqlshrc').write_text('[ui]\npager = no-such-pager\n')
    t = terminal()
    t.expect('cqlsh> ')
    t.run('SELECT table_name FROM system_schema.columns;', "Could not run the pager 'no-such")
    assert 'No file I/O' in shell('--no-file-io', '-e', 'PAGER ON', status=2).err


@pytest.mark.parametrize('paste', [True, False])
def test_a_statement_of_many_lines(terminal, keyspace, paste):
    """Each line is lexed once, not with all those before it."""
    t = terminal('-k', keyspace)
    t.run('CREATE TABLE t (k int PRIMARY KEY);', f'cqlsh:{keyspace}> ')
    lines = ['BEGIN BATCH', *(f'INSERT INTO t (k) VALUES ({k});' for k in range(10000)),
             'APPLY BATCH;']
    text = '\r'.join(lines)
    text = f'\033[200~{text}\033[201~\r' if paste else text + '\r'
    sender = threading.Thread(target=lambda: [t.send(text[i:i + 1000])
                                              for i in range(0, len(text), 1000)])
    sender.start()
    t.expect('Batch too large')
    sender.join()


def test_no_history(terminal, tmp_path):
    t = terminal('--disable-history')
    t.expect('cqlsh> ')
    t.run('SHOW HOST', 'cqlsh> ')
    t.send('\x04')
    t.end()
    assert not (tmp_path / '.cassandra' / 'cqlsh_history').exists()
    t = terminal(env={'CQL_HISTORY': str(tmp_path / 'a' / 'b')})
    t.expect('cqlsh> ')
    t.run('SHOW HOST', 'cqlsh> ')
    t.send('\x04')
    t.end()
    assert 'SHOW HOST' in (tmp_path / 'a' / 'b').read_text()


def test_pages_at_a_terminal(terminal, keyspace):
    t = terminal('-k', keyspace)
    t.expect('> ')
    t.run('CREATE TABLE t (p int, c int, PRIMARY KEY (p, c));', f'cqlsh:{keyspace}> ')
    for i in range(5):
        t.run(f'INSERT INTO t (p, c) VALUES (1, {i});', f'cqlsh:{keyspace}> ')
    t.run('PAGING 2', 'Page size: 2')
    t.run('SELECT c FROM t;', '---MORE---')
    assert not t.is_cooked()
    t.send(' ')
    out = t.expect('---MORE---')
    assert re.search(r' c\n---\n 2\n 3\n', out)
    t.send('\r')
    t.expect('(5 rows)')
    t.expect(f'cqlsh:{keyspace}> ')
    t.run('SELECT c FROM t;', '---MORE---')
    t.send('q')
    assert 'rows)' not in t.expect(f'cqlsh:{keyspace}> ')
    t.run('SELECT c FROM t;', '---MORE---')
    t.send('\x03')
    assert 'rows)' not in t.expect(f'cqlsh:{keyspace}> ')


def test_completion(terminal, keyspace):
    t = terminal('-k', keyspace)
    t.expect('> ')
    t.run('CREATE TABLE towns (k int PRIMARY KEY, population int);', f'cqlsh:{keyspace}> ')
    t.send('SELECT * FROM tow\t')
    t.expect('towns')
    t.send('\x15desc keysp\t')
    t.expect('KEYSPACE')
    t.send('\x15\x03')
    t.expect('> ')
    # What was made meanwhile is known at once.
    t.run('CREATE TABLE villages (k int PRIMARY KEY);', f'cqlsh:{keyspace}> ')
    t.send('SELECT * FROM vil\t')
    t.expect('villages')


def test_ctrl_c(terminal, node):
    node.start()
    t = terminal(on=node)
    t.expect('cqlsh> ')
    t.send('SELECT x\x03')
    t.expect('cqlsh> ')
    with stopped(node):
        t.run('SELECT key FROM system.local; SELECT key FROM system.local;', ';')
        while not t.is_cooked():
            t.read()
        t.read()
        t.send('\x03')
        assert 'Error' not in t.expect('cqlsh> ')
    assert t.run('SELECT key FROM system.local;', 'rows)').count('local\n') >= 1


@pytest.mark.parametrize('number', [signal.SIGTERM, signal.SIGHUP, pytest.param(
    signal.SIGSEGV, marks=pytest.mark.unsanitized('the sanitizer takes this signal'))])
def test_signals_leave_the_terminal_as_it_was(terminal, number):
    t = terminal()
    t.expect('cqlsh> ')
    t.send('SELECT')
    t.expect('SELECT')
    assert not t.is_cooked()
    os.kill(t.pid, number)
    assert t.end() == -number
    assert termios.tcgetattr(t.fd)[:4] == t.modes[:4]


def test_suspend_and_resize(terminal, server):
    """Under a shell with job control, as only there ctrl-Z stops anything."""
    t = terminal(program=['/bin/bash', '--norc', '--noprofile', '-i'], env={'PS1': 'bash# '})
    t.expect('bash# ')
    t.run(f'{CQLSH} {server.host} {server.port}', 'cqlsh> ')
    t.send('SHOW\x1a')
    t.expect('Stopped')
    t.expect('bash# ')
    t.resize(30, 20)
    t.run('fg', 'SHOW')
    t.run(' HOST', 'Connected to')
    t.expect('cqlsh> ')
    t.send('\x04')
    t.expect('bash# ')
    t.run('exit', 'exit')
    assert t.end() == 0


def test_lost_server_at_the_prompt(terminal, node):
    node.start()
    t = terminal(on=node)
    t.expect('cqlsh> ')
    node.kill()
    t.run('SELECT key FROM system.local;', 'NoHostAvailable: ')
    t.expect('cqlsh> ')
    node.start()
    t.run('SELECT key FROM system.local;', '(1 rows)')
    t.expect('cqlsh> ')
    t.send('\x04')
    assert t.end() == 0


def test_password_is_not_shown(terminal):
    t = terminal('-u', 'somebody')
    t.expect('Password: ')
    t.send('secret\r')
    assert 'secret' not in t.expect('somebody@cqlsh> ')
    t.run('LOGIN other', 'Password: ')
    assert not t.is_cooked()
    t.send('secret\r')
    assert 'secret' not in t.expect('other@cqlsh> ')


@pytest.mark.measure
def test_first_prompt_comes_soon(terminal):
    times = []
    for _ in range(5):
        started = time.monotonic()
        t = terminal()
        t.expect('cqlsh> ')
        times.append(time.monotonic() - started)
        t.send('\x04')
        t.end()
    print('first prompt after', ', '.join(f'{s * 1000:.1f}' for s in sorted(times)), 'ms')
    assert min(times) < 2


def test_a_signal_at_the_password(terminal):
    t = terminal('-u', 'somebody', '-e', 'SHOW HOST')
    t.expect('Password: ')
    assert not t.is_cooked()
    t.send('\x03')
    assert t.end() == -signal.SIGINT and t.is_cooked()


def test_prompt_of_several_lines(terminal):
    t = terminal(env={'CQLSH_PROMPT': 'here'})
    t.expect('here\n')
    t.expect('cqlsh> ')
    t.run('SHOW HOST', 'Connected')
