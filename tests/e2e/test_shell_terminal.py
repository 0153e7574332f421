"""Our cqlsh on a terminal: a pseudo-terminal whose other end is a screen (pyte), keys, and what the
user then sees.

$CQLSH names the program; else it is the one beside helenusd.
"""

import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios
import time

import helenus
import pyte
import pytest

LIMIT_S = 20


def program():
    named = os.environ.get('CQLSH')
    if named:
        return named
    server = helenus.binary()
    beside = server.with_name('cqlsh') if server else None
    return str(beside) if beside and beside.exists() else None


pytestmark = pytest.mark.skipif(program() is None, reason='no cqlsh was built')


class Terminal:
    """A process on a pseudo-terminal, and its screen."""

    def __init__(self, command, env, columns=80, rows=24):
        self.screen = pyte.HistoryScreen(columns, rows, history=2000)
        self.stream = pyte.ByteStream(self.screen)
        self.raw = b''
        self.master, slave = pty.openpty()
        self.set_size(columns, rows)
        self.before = termios.tcgetattr(slave)
        self.process = subprocess.Popen(command, stdin=slave, stdout=slave, stderr=slave, env=env,
                                        close_fds=True,
                                        start_new_session=True,
                                        preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        self.slave = slave

    def set_size(self, columns, rows):
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, struct.pack('HHHH', rows, columns, 0, 0))

    def resize(self, columns, rows):
        self.screen.resize(rows, columns)
        self.set_size(columns, rows)  # the kernel sends SIGWINCH

    def send(self, keys):
        os.write(self.master, keys.encode() if isinstance(keys, str) else keys)

    def read(self, seconds):
        """Feeds the screen what comes within the time; False when nothing did."""
        ready, _, _ = select.select([self.master], [], [], seconds)
        if not ready:
            return False
        try:
            data = os.read(self.master, 65536)
        except OSError:
            return False
        self.raw += data
        self.stream.feed(data)
        return bool(data)

    def rows(self):
        return [row.rstrip() for row in self.screen.display]

    def current(self):
        """The row of the cursor."""
        return self.rows()[self.screen.cursor.y]

    def until(self, condition, what):
        """Waits until the condition holds for the screen, and returns its value."""
        limit = time.monotonic() + LIMIT_S
        while True:
            value = condition()
            if value:
                return value
            left = limit - time.monotonic()
            if left <= 0 or (not self.read(left) and self.process.poll() is not None
                             and not condition()):
                raise AssertionError(f'{what} did not come (status {self.process.poll()}); the '
                                     f'screen:\n'
                                     + '\n'.join(self.rows()))

    def until_row(self, pattern):
        """Waits until the cursor's row matches the whole pattern."""
        self.until(lambda: re.fullmatch(pattern, self.current()),
                   f'a row {pattern!r} at the cursor')

    def until_seen(self, pattern):
        self.until(lambda: re.search(pattern, '\n'.join(self.rows())), repr(pattern))

    def until_end(self):
        limit = time.monotonic() + LIMIT_S
        while self.process.poll() is None:
            self.read(0.01)
            assert time.monotonic() < limit, 'the process did not end'
        while self.read(0):
            pass
        return self.process.returncode

    def modes(self):
        return termios.tcgetattr(self.slave)

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        os.close(self.master)
        os.close(self.slave)


@pytest.fixture
def shell(server, tmp_path):
    """Starts our cqlsh on a terminal: shell(options...), with a home and a history of its own."""
    started = []

    def start(*options, columns=80, rows=24, under=()):
        env = {k: v for k, v in os.environ.items() if not k.startswith(('CQL', 'PYTHON'))}
        env.update(HOME=str(tmp_path), TERM='xterm-256color', LC_ALL='C.UTF-8',
                   CQL_HISTORY=str(tmp_path / 'history'))
        t = Terminal([*under, program(), *options, server.host, str(server.port)], env, columns,
                     rows)
        started.append(t)
        return t

    yield start
    for t in started:
        t.close()


@pytest.fixture
def t(shell, keyspace):
    """A shell at its first prompt, in a keyspace of its own."""
    t = shell('-k', keyspace)
    t.prompt = f'cqlsh:{keyspace}>'
    t.until_row(re.escape(t.prompt))
    return t


@pytest.fixture
def table(cql):
    cql.execute('CREATE TABLE people (id int, born int, name text, "Mixed" text, PRIMARY KEY (id, '
                'born))')
    return 'people'


def run(t, statement, answer):
    t.send(statement + '\r')
    t.until_seen(answer)
    t.until_row(re.escape(t.prompt))


def test_misspelled_words_get_a_suggestion(t, table):
    expected = {
        'SELCT * FROM people;': 'SELECT instead of SELCT',
        'select name form people;': 'FROM instead of form',
        'SELECT * /* all */ FROM people WERE id = 1;': 'WHERE instead of WERE',
        'SELECT DISTINT id FROM people;': 'DISTINCT instead of DISTINT',
        'CONSISTENCY QUORM;': 'QUORUM instead of QUORM',
        'SELECT * FROM peple;': 'people instead of peple',
        'DESCRIBE TABLE poeple;': 'people instead of poeple',
        'SELECT * FROM sytem.local;': 'system instead of sytem',
        'SELECT * FROM system.locl;': 'local instead of locl',
        'SELECT name, bron FROM people;': 'born instead of bron',
        'SELECT mixed FROM people;': '"Mixed" instead of mixed',
        "SELECT * FROM people WHERE nmae = '';": 'name instead of nmae',
        "INSERT INTO people (id, born, nam) VALUES (1, 1, '');": 'name instead of nam',
        "UPDATE people SET names = '' WHERE id = 1 AND born = 1;": 'name instead of names',
        'SELECT salary FROM people;': '',
        'SELECT * FROM people WHERE;': '',
        "SELECT * FROM people WHERE name = '';": '',
    }

    def suggestion(statement):
        t.raw = b''
        t.send(f'{statement} SHOW HOST;\r')
        t.until(lambda: b'Connected to' in t.raw, 'the end of the answer')
        t.until_row(re.escape(t.prompt))
        return b''.join(re.findall(rb'Did you mean (.*?)\?', t.raw)).decode()
    assert {statement: suggestion(statement) for statement in expected} == expected


def test_keys_edit_the_line(t):
    t.send('SELECT kay FROM system.local;')
    t.until_row(re.escape(t.prompt) + ' SELECT kay FROM system.local;')
    t.send('\x01\x1bf\x1bf\x02\x7fe\x05')  # C-a M-f M-f C-b backspace e C-e
    t.until_row(re.escape(t.prompt) + ' SELECT key FROM system.local;')
    t.send('\x17\x17\x19')  # C-w C-w C-y
    t.until_row(re.escape(t.prompt) + ' SELECT key FROM system.local;')
    t.send('\x1b[H\x1b[1;5C\x0b')  # Home ctrl-Right C-k
    t.until_row(re.escape(t.prompt) + ' SELECT')
    t.send('\x1f')  # undo
    run(t, '', r'local\n\n\(1 rows\)')


def test_statements_of_several_lines(t, table):
    t.send('INSERT INTO people (id, born)\r')
    t.until_row(r' +\.\.\.')
    t.send('VALUES (1, 1900);')
    t.send('\x1b[A\x05\x7f, name)\x1b[B\x05\x7f\x7f, \'Ada\');')  # Up, End; Down, End
    t.until_seen(r'born, name\)\n +\.\.\. VALUES \(1, 1900, \'Ada\'\);')
    t.send('\r')
    t.until_row(re.escape(t.prompt))
    run(t, 'SELECT name FROM people;', r'Ada\n\n\(1 rows\)')
    t.send('\x10\x10')  # the statement of two lines comes back as one entry
    t.until_seen(r'born, name\)\n +\.\.\. VALUES')
    t.send('\x03')
    t.until_row(re.escape(t.prompt))


def test_completion_with_the_live_schema(t, table, keyspace):
    t.send('sel\t')
    t.until_row(re.escape(t.prompt) + ' SELECT')
    t.send('* fr\t')
    t.until_row(re.escape(t.prompt) + r' SELECT \* FROM')
    t.send('peo\t')
    t.until_row(re.escape(t.prompt) + r' SELECT \* FROM people')
    t.send('whe\tbo\x7f\x7fi\t')
    t.until_row(re.escape(t.prompt) + r' SELECT \* FROM people WHERE id')
    t.send('= 1 \t\t')
    t.until_seen(r'ALLOW +AND +GROUP')
    t.send('\x15INSERT INTO people (id, born, \t\t')
    t.until_seen(r'"Mixed" +name')
    t.send('\x15SELECT * FROM system_schema.keysp\t')
    t.until_row(re.escape(t.prompt) + r' SELECT \* FROM system_schema.keyspaces')
    t.send(f'\x15USE {keyspace[:-1]}\t')
    t.until_row(re.escape(t.prompt) + rf' USE {keyspace}')
    t.send('\x15CONSISTENCY LOCAL_Q\t')
    t.until_row(re.escape(t.prompt) + r' CONSISTENCY LOCAL_QUORUM')
    t.send('\x03')
    # What is made afterwards is known too.
    run(t, 'CREATE TABLE later (k int PRIMARY KEY);', 'later')
    t.send('DROP TABLE la\t')
    t.until_row(re.escape(t.prompt) + r' DROP TABLE later')


def test_completion_of_files(t, tmp_path):
    (tmp_path / 'some').mkdir()
    (tmp_path / 'some' / 'script.cql').write_text("SELECT cluster_name FROM system.local;\n")
    t.send(f"SOURCE '{tmp_path}/so\t")
    t.until(lambda: t.current().endswith('some/') or '/some/' in ''.join(t.rows()), 'the folder')
    t.send('scr\t')
    t.until(lambda: "script.cql'" in ''.join(t.rows()).replace(' ', ''), 'the file')
    run(t, '', r'cluster_name')


def test_history_and_search(shell, t, keyspace):
    run(t, 'SELECT release_version FROM system.local;', 'release_version')
    run(t, 'CONSISTENCY;', 'Current consistency level is ONE')
    t.send('\x12rele')
    t.until_row(r"\(reverse-i-search\)`rele': SELECT release_version FROM system.local;")
    t.send('\x07')
    t.until_row(re.escape(t.prompt))
    t.send('\x12CONS\r')
    t.until_seen(r'(?s)Current consistency level is ONE.*Current consistency level is ONE')
    t.until_row(re.escape(t.prompt))
    t.send('\x1b[A\x1b[A')
    t.until_row(re.escape(t.prompt) + ' SELECT release_version FROM system.local;')
    t.send('\x03')
    t.until_row(re.escape(t.prompt))
    t.send('\x04')
    assert t.until_end() == 0
    # The next one starts with it.
    again = shell('-k', keyspace)
    again.until_row(re.escape(t.prompt))
    again.send('\x1b[A')
    again.until_row(re.escape(t.prompt) + ' CONSISTENCY;')


def test_ctrl_c_drops_the_input(t):
    t.send('SELECT\rnonsense')
    t.until_row(r' +\.\.\. nonsense')
    t.send('\x03')
    t.until_row(re.escape(t.prompt))
    run(t, 'SELECT key FROM system.local;', r'\(1 rows\)')
    assert 'SyntaxException' not in '\n'.join(t.rows())


def test_paging_waits_for_a_key(t, table, cql):
    insert = cql.prepare('INSERT INTO people (id, born) VALUES (1, ?)')
    for i in range(25):
        cql.execute(insert, (i,))
    run(t, 'PAGING 10', 'Page size: 10')
    t.send('SELECT born FROM people;\r')
    t.until_row('---MORE---')
    seen = '\n'.join(t.rows())
    assert re.search(r'^ +9$', seen, re.M) and not re.search(r'^ +10$', seen, re.M)
    t.send(' ')
    t.until_seen(r'(?m)^ +19$')
    t.until_row('---MORE---')
    t.send(' ')
    t.until_seen(r'\(25 rows\)')
    t.until_row(re.escape(t.prompt))
    t.send('\x0cSELECT born FROM people;\r')
    t.until_row('---MORE---')
    t.send('q')
    t.until_row(re.escape(t.prompt))
    assert '(25 rows)' not in '\n'.join(t.rows())
    t.send('\x0cSELECT born FROM people;\r')
    t.until_row('---MORE---')
    t.send('\x03')  # ctrl-C as well
    t.until_row(re.escape(t.prompt))


def test_resize_draws_again(t):
    keyspace = t.prompt
    text = 'SELECT key, cluster_name, data_center, release_version FROM system.local WHERE key = 1'
    t.send(text)
    # Rows lose the spaces at their ends, and a line may wrap at one.
    t.until(lambda: text.replace(' ', '') in ''.join(t.rows()).replace(' ', ''), 'the text')
    for columns in (60, 100, 40, 80):
        t.resize(columns, 24)
        def drawn():
            row, column = t.screen.cursor.y, t.screen.cursor.x
            whole = f'{keyspace} {text}'
            if row < len(whole) // columns or column != len(whole) % columns:
                return False
            first = row - len(whole) // columns
            return ''.join(r.ljust(columns) for r in t.rows()[first:row + 1]).startswith(whole)
        t.until(drawn, f'the text in {columns} columns')
    t.send('\x15DESCRIBE KEYSPACES\r')
    t.until_seen('system_schema')
    t.until_row(re.escape(t.prompt))


def test_a_paste_runs_each_statement(t):
    t.send('\x1b[200~SELECT key\nFROM system.local;\nCONSISTENCY QUORUM\nSELECT bootstrapped FROM '
           'system.local;\n'
           'SELECT rpc\x1b[201~')
    t.until_seen('COMPLETED')
    t.until_row(re.escape(t.prompt) + ' SELECT rpc')
    assert 'Consistency level set to QUORUM.' in '\n'.join(t.rows())
    # The newline inside of the first did not send it.
    assert re.search(r'SELECT key\n +\.\.\. FROM system.local;', '\n'.join(t.rows()))


def test_unicode_lines_up(t, table):
    run(t, "INSERT INTO people (id, born, name) VALUES (2, 1, 'Grüße 日本');", 'people')
    t.send('SELECT name FROM people;\x02\x02')
    t.until_row(re.escape(t.prompt) + r' SELECT name FROM people;')
    t.send("\x05\x15SELECT * FROM people WHERE name = '日本é'")
    t.until(lambda: "'日本é'" in t.current().replace('日 ', '日').replace('本 ', '本'), 'the characters')
    width = len(t.prompt) + len(" SELECT * FROM people WHERE name = '日本é'") + 2
    t.until(lambda: t.screen.cursor.x == width, 'the cursor behind them')
    t.send('\x02\x02\x02\x04')  # the wide character goes whole
    t.until(lambda: t.current().replace('日 ', '日').endswith("'日é'"), 'one character less')


@pytest.mark.parametrize('how', ['exit', 'ctrl-D', 'TERM'])
def test_the_terminal_is_put_back(t, how):
    t.send('SELECT')
    t.until_row(re.escape(t.prompt) + ' SELECT')
    assert t.modes()[3] & termios.ICANON == 0
    assert b'\x1b[?2004h' in t.raw
    if how == 'exit':
        t.send('\x15exit\r')
    elif how == 'ctrl-D':
        t.send('\x15\x04')
    else:
        os.kill(t.process.pid, signal.SIGTERM)
    status = t.until_end()
    assert status == (-signal.SIGTERM if how == 'TERM' else 0)
    assert t.modes()[3] & (termios.ICANON | termios.ECHO) == t.before[3] & (
        termios.ICANON | termios.ECHO)
    assert t.raw.rstrip(b'\r\n').endswith(b'\x1b[?2004l') or t.raw.rfind(b'2004l') > t.raw.rfind(
        b'2004h')


def test_suspend_and_resume(shell, keyspace):
    """Under a shell with job control, as users have it."""
    t = shell('-k', keyspace, under=['bash', '-c', 'set -m; "$@"; echo stopped; read x; fg', '-'])
    prompt = re.escape(f'cqlsh:{keyspace}>')
    t.until_row(prompt)
    t.send('SELECT key')
    t.until_row(prompt + ' SELECT key')
    t.send('\x1a')
    t.until_seen(r'(?m)^stopped$')
    assert t.modes()[3] & termios.ICANON
    t.send('\n')
    t.until_row(prompt + ' SELECT key')
    t.send(' FROM system.local;\r')
    t.until_seen(r'\(1 rows\)')
    t.until_row(prompt)
    t.send('\x04')
    assert t.until_end() == 0
