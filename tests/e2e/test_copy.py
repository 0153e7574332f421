"""COPY TO and COPY FROM of our cqlsh: against the real one's bytes, there and back, with files as
people save them, with errors, and with a million rows.

Ours is $CQLSH, or the cqlsh beside the helenusd that is tested; the real one is the venv's."""

import csv
import gzip
import io
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

import pytest

import helenus

REAL = pathlib.Path(sys.executable).with_name('cqlsh')


def ours_path():
    named = os.environ.get('CQLSH')
    if named:
        return pathlib.Path(named)
    server = helenus.binary()
    return server.with_name('cqlsh') if server else pathlib.Path('no-cqlsh')


OURS = ours_path()
pytestmark = pytest.mark.skipif(not OURS.exists(), reason=f'{OURS} is not built')


class Result:
    def __init__(self, done):
        self.status, self.out, self.err = done.returncode, done.stdout, done.stderr
        counts = re.search(rb'(-?\d+) rows imported from (\d+) files in [^(]* \((\d+) skipped\)',
                           self.out)
        self.imported, self.files, self.skipped = map(int,
                                                      counts.groups()) if counts else (
                                                          None, None, None)

    def __repr__(self):
        return f'status {self.status}\n{self.out.decode()}\n{self.err.decode()}'


@pytest.fixture
def shell(server, tmp_path):
    """Runs statements in a cqlsh whose working directory and home are the test's own."""
    def run(statement, binary=OURS, text=None, on=server, timeout=120, zone='UTC'):
        done = subprocess.run([binary, '--no-color', '--request-timeout=60', '--connect-timeout=30',
                               '-e', statement, on.host, str(on.port)],
                              input=text, capture_output=True, timeout=timeout, cwd=tmp_path,
                              env={'HOME': str(tmp_path), 'PATH': '/usr/bin:/bin',
                                   'LANG': 'C.UTF-8', 'TZ': zone})
        return Result(done)
    return run


def real(shell, statement, **options):
    if not REAL.exists():
        pytest.skip(f'{REAL} is not installed')
    return shell(statement, binary=REAL, **options)


@pytest.fixture
def table(cql, keyspace):
    cql.execute('CREATE TABLE t (a int PRIMARY KEY, b text, c text)')
    return f'{keyspace}.t'


def rows(cql, what='*', table='t'):
    return sorted(tuple(r) for r in cql.execute(f'SELECT {what} FROM {table}'))


ALL_COLUMNS = {
    'ascii': "'abc'", 'bigint': '-9223372036854775808', 'blob': '0xCAFE', 'boolean': 'true',
    'date': "'1969-07-20'", 'decimal': '-1234567.8900',
    'double': '1234567.891', 'duration': '1y2mo3d4h', 'float': '0.1', 'inet': "'fe80::1'",
    'int': '-5', 'smallint': '7', 'text': "'it''s \"a\", b/c'",
    'time': "'13:30:54.234567891'", 'timestamp': "'2015-05-03 13:30:54.234+0000'",
    'timeuuid': '50554d6e-29bb-11e5-b345-feff819cdc9f',
    'tinyint': '-128', 'uuid': '7a1c9a5e-0b3d-4a52-8f1c-3a9f7f0b1c2d',
    'varint': '123456789012345678901234567890',
    'list<int>': '[3, 1, 2]', 'set<text>': "{'b', 'a', 'c''d'}",
    'map<text, int>': "{'x': 1, 'a': 2}", 'frozen<list<frozen<list<int>>>>': '[[1, 2], [3]]',
    'tuple<int, text, boolean>': "(1, 'a, b', false)",
    'frozen<addr>': "{street: 'Main, 1', zip: 5}", 'vector<float, 3>': '[1, 2.5, -3]',
    'map<int, frozen<set<timestamp>>>': "{1: {'2015-05-03 13:30:54.234+0000'}}",
    'list<double>': '[0.1, 1e10, 1e-7]',
    'list<text>': "['', 'a']", 'set<uuid>': '{7a1c9a5e-0b3d-4a52-8f1c-3a9f7f0b1c2d}',
    'map<date, time>': "{'2015-05-03': '01:02:03'}",
}


@pytest.fixture
def all_types(cql, keyspace):
    """A table of every type: a row with all of them, one of nulls, one of empty and strange texts.
    """
    cql.execute('CREATE TYPE addr (street text, zip int)')
    for name in ('all_types', 'again'):
        cql.execute(f'CREATE TABLE {name} (k int PRIMARY KEY, %s)'
                    % ', '.join(f'c{i} {t}' for i, t in enumerate(ALL_COLUMNS)))
    cql.execute('INSERT INTO all_types (k, %s) VALUES (1, %s)'
                % (', '.join(f'c{i}' for i in range(len(ALL_COLUMNS))),
                   ', '.join(ALL_COLUMNS.values())))
    cql.execute('INSERT INTO all_types (k) VALUES (2)')
    cql.execute("INSERT INTO all_types (k, c0, c2, c3, c12, c19, c6) VALUES (3, '', 0x, false, "
                "'tab\t\"q\" back\\slash äöü €', [], 1e300)")
    for i, d in enumerate(('0.1', '123456.789012345678', '1e22', '-0.00001234', 'NaN', 'Infinity',
                           '100000.5')):
        cql.execute(f'INSERT INTO all_types (k, c6, c8) VALUES ({10 + i}, {d}, '
                    f'{d if i != 2 else 3.4e38})')
    for i, ts in enumerate(("'1950-01-02 03:04:05.678+0000'", '0', "'9999-12-31 23:59:59.999+0000'",
                            "'2015-05-03 13:30:54+0000'")):
        cql.execute(f'INSERT INTO all_types (k, c14) VALUES ({20 + i}, {ts})')
    return f'{keyspace}.all_types'


OPTIONS = ['', "WITH HEADER=true", "WITH DELIMITER='|' AND QUOTE='''' AND NULL='<null>'",
           "WITH ESCAPE='\"'", "WITH DECIMALSEP=',' AND THOUSANDSSEP='.'",
           "WITH BOOLSTYLE='yes,no' AND FLOATPRECISION=2 AND DOUBLEPRECISION=3",
           "WITH DATETIMEFORMAT='%Y/%m/%d %H-%M-%S.%f %z'", "WITH DELIMITER='\t'"]


# Rows of which cqlsh writes less than there is: escapes in texts, digits of floats and decimals, a
# millisecond of a far time.
LOSSY = {3, 11, 13, 16, 22}


@pytest.mark.parametrize('options', OPTIONS)
@pytest.mark.long
def test_what_is_written_is_what_cqlsh_writes(shell, all_types, options):
    command = f'COPY {all_types} TO STDOUT {options}'
    mine, theirs = shell(command), real(shell, command)
    assert mine.status == 0, mine

    def lines(out):
        return sorted(line for line in out.split(b'\r\n') if line)
    a, b = lines(mine.out), lines(re.sub(rb'WARNING: cqlsh was built against .*\n', b'',
                                         theirs.out))
    different = {int(re.match(rb'\d+', x).group()) for x, y in zip(a, b, strict=True) if x != y}
    assert different == ({3, 22} if 'PRECISION' in options else LOSSY ^ {1, 12, 16}
                         if 'THOUSANDSSEP' in options else LOSSY)


@pytest.mark.parametrize('options', [
    '', "DELIMITER='|' AND QUOTE='\'\'' AND NULL='<null>'", "ESCAPE='\"' AND HEADER=true",
    'MAXBATCHSIZE=1', 'PREPAREDSTATEMENTS=false',
    "DECIMALSEP=',' AND THOUSANDSSEP='.' AND BOOLSTYLE='ja,nein'", 'TEXTESCAPES=true',
    "DELIMITER='\\t'", "NULL='abc'",
    "DATETIMEFORMAT='%d.%m.%Y %H:%M:%S.%f %z'"])
@pytest.mark.slow
def test_every_type_comes_back(shell, cql, keyspace, all_types, options):
    with_ = f'WITH {options}' if options else ''
    assert shell(f"COPY {all_types} TO 'x.csv' {with_}").status == 0
    done = shell(f"COPY {keyspace}.again FROM 'x.csv' {with_}")
    assert done.status == 0 and done.imported == 14, done
    a, b = rows(cql, '*', 'all_types'), rows(cql, '*', 'again')
    # str(): NaN is not equal to itself.
    assert [pair for pair in zip(a, b, strict=True) if str(pair[0]) != str(pair[1])] == []


TEXTS = ['', 'C:\\temp', '\\\\server\\share\\', 'two\nlines', 'three\r\n\r\nlines', '\ttab', '"',
         '""', 'She said "yes"', "it's", 'a,b', ' ', '\\', '\\n', 'NULL', 'null',
         '=1+1', '@SUM(A1)', '-2+3', '\x00\x01\x7f\x85\xa0', '\ufeffmark', 'sep=;', '\n', '.',
         '\\.', '😀 ä']


def test_vectors_as_pandas_writes_them(shell, cql, keyspace, tmp_path):
    cql.execute('CREATE TABLE x (a int PRIMARY KEY, v vector<float, 3>)')
    (tmp_path / 'x.csv').write_bytes(b'1,[ 0.5   -0.25   1.  ]\r\n'
                                     b'2,"[ 5.00e-01 -2.50e-01\r\n  1.00e+00]"\r\n'
                                     b'3,[0.5 ... 1. ]\r\n4,[0.5 1. ]\r\n')
    done = shell(f"COPY {keyspace}.x FROM 'x.csv'")
    assert done.status != 0 and b'tolist()' in done.err and b"vector value '2'" in done.err, done
    assert {row[0]: list(row[1]) for row in cql.execute('SELECT * FROM x')} == {
        1: [0.5, -0.25, 1], 2: [0.5, -0.25, 1]}


def test_formulas_can_be_escaped(shell, cql, keyspace, tmp_path):
    """Python's reader doubles quotes and knows no escape character, like a spreadsheet."""
    table = f'{keyspace}.x'
    cql.execute('CREATE TABLE x (a int PRIMARY KEY, "=b" text)')
    formulas = ['=1+2', '+1', '-1', '@SUM(A1)', '\t=1', '\r=1', ' =1', "'=1"]
    others = ["'a", 'a=1', 'a",=1+2', 'a\\",=1+2']
    texts = {-i: text for i, text in enumerate(formulas + others)}
    for a, text in texts.items():
        cql.execute('INSERT INTO x (a, "=b") VALUES (%s, %s)', (a, text))
    options = 'WITH ESCAPEFORMULAS=true AND HEADER=true'
    assert shell(f"COPY {table} TO 'x.csv' {options}").status == 0
    with open(tmp_path / 'x.csv', newline='') as file:
        header, *cells = csv.reader(file)
    assert header == ['a', "'=b"]
    assert dict(cells) == {str(a): "'" * (text in formulas) + text for a, text in texts.items()}
    cql.execute('TRUNCATE x')
    done = shell(f"COPY {table} FROM 'x.csv' {options}")
    assert done.status == 0 and not done.err, done
    assert {row[0]: row[1] for row in cql.execute('SELECT * FROM x')} == texts
    assert b'cannot be used with ESCAPE' in shell(f"COPY {table} TO 'x.csv' {options} AND ESCAPE='^'").err


@pytest.mark.parametrize('options', ['', "WITH ESCAPE='\"'", "WITH NULL='NULL'",
                                     'WITH TEXTESCAPES=true', 'WITH ESCAPEFORMULAS=true',
                                     'WITH HEADER=true AND MAXOUTPUTSIZE=3'])
@pytest.mark.slow
def test_texts_come_back(shell, cql, keyspace, table, tmp_path, options):
    """Empty ones, too, and as keys; a formula stays the text that it is."""
    cql.execute('CREATE TABLE x (b text, c text, a int, PRIMARY KEY (a, b))')
    insert = cql.prepare('INSERT INTO x (a, b, c) VALUES (?, ?, ?)')
    for i, text in enumerate(TEXTS):
        cql.execute(insert, (i, text, text))
        cql.execute(insert, (i, text + '2', None))
    before = rows(cql, table='x')
    done = shell(f"COPY {keyspace}.x (b, a, c) TO 'x.csv' {options}")
    assert done.status == 0, done
    cql.execute('TRUNCATE x')
    done = shell(f"COPY {keyspace}.x (b, a, c) FROM 'x.csv*' {options}")
    assert done.status == 0 and done.imported == 2 * len(TEXTS), done
    assert rows(cql, table='x') == before


@pytest.mark.slow
def test_cqlsh_reads_what_is_written(shell, cql, table):
    # it takes empty texts for nulls, and hangs at a line break in quotes
    texts = [t for t in TEXTS if t and '\n' not in t]
    insert = cql.prepare('INSERT INTO t (a, b, c) VALUES (?, ?, ?)')
    for i, text in enumerate(texts):
        cql.execute(insert, (i, text, None))
    before = rows(cql)
    assert shell(f"COPY {table} TO 'x.csv'").status == 0
    cql.execute('TRUNCATE t')
    done = real(shell, f"COPY {table} FROM 'x.csv'")
    assert done.imported == len(texts) and rows(cql) == before, done


@pytest.mark.slow
def test_what_cqlsh_writes_is_read(shell, cql, table):
    """Its escapes inside of texts are only undone when asked: nothing tells them from backslashes
    that were there."""
    insert = cql.prepare('INSERT INTO t (a, b, c) VALUES (?, ?, ?)')
    for i, text in enumerate(TEXTS[1:]):
        cql.execute(insert, (i, text, None))
    before = rows(cql)
    assert b'rows exported' in real(shell, f"COPY {table} TO 'x.csv'").out
    cql.execute('TRUNCATE t')
    done = shell(f"COPY {table} FROM 'x.csv' WITH TEXTESCAPES=true")
    assert done.status == 0 and rows(cql) == before, done
    cql.execute('TRUNCATE t')
    done = shell(f"COPY {table} FROM 'x.csv'")
    assert done.status == 0 and [r for r in rows(cql) if '\\' not in r[1]] == [
        r for r in before if not re.search(r'[\\\x00-\x1f\x7f-\xa0]', r[1])], done


# --- files as people save them --------------------------------------------------------------------

PEOPLE = [(1, 'Ada', 'She said "yes"'), (2, 'Zoë', 'C:\\temp'), (3, 'Grace', 'two\nlines'),
          (4, 'Ann', None)]
PLAIN = 'a,b,c\n1,Ada,"She said ""yes"""\n2,Zoë,C:\\temp\n3,Grace,"two\nlines"\n4,Ann,\n'


@pytest.mark.parametrize('name, content, said', [
    ('plain', PLAIN.encode(), ''),
    ('mark', b'\xef\xbb\xbf' + PLAIN.encode(), ''),
    ('crlf', PLAIN.replace('\n', '\r\n').replace('two\r\n', 'two\n').encode(), ''),
    ('utf16', PLAIN.encode('utf-16'), "'x.csv' is encoded in UTF-16"),
    ('utf16be', b'\xfe\xff' + PLAIN.encode('utf-16-be'), "'x.csv' is encoded in UTF-16"),
    ('blank lines', ('\n' + PLAIN.replace('2,Zoë', '\n   \n,,\n2,Zoë') + '\n\n').encode(), ''),
    ('trailing delimiters', re.sub(r'([cp"])\n|(?<=Ann,)\n', r'\1,\n', PLAIN).encode(), ''),
    ('every field in quotes', b'"a","b","c"\n"1","Ada","She said '
                              b'""yes"""\n"2","Zo\xc3\xab","C:\\temp"\n"3","Grace","two\nlines"\n"4","Ann",""\n', ''),
    ('other case', PLAIN.replace('a,b,c', 'A, B ,C').encode(), ''),
    ('other order',
     b'c,a,b\n"She said ""yes""",1,Ada\nC:\\temp,2,Zo\xc3\xab\n"two\nlines",3,Grace\n,4,Ann\n', ''),
    ('semicolons', PLAIN.replace(',', ';').encode(), "'x.csv' uses ';' as its delimiter"),
    ('tabs', PLAIN.replace(',', '\t').encode('utf-16'), "'x.csv' uses '\\t' as its delimiter"),
    ('named delimiter', b'sep=;\r\n' + PLAIN.replace(',', ';').encode(), ''),
    ('a title', ('People,,\n,,\n' + PLAIN).encode(), "the header of 'x.csv' is in line 3"),
    ('comments', ('# a, b and c\n#made,by,hand\nb\n' + PLAIN).encode(), 'is in line 4'),
    ('a title and semicolons', ('People, all;;\n' + PLAIN.replace(',', ';')).encode('utf-16'),
     'is in line 2'),
    ('row numbers', re.sub(r'(?m)^(?=\d,)', '7,', ',' + PLAIN).encode(), ''),
])
def test_files_of_spreadsheets(shell, cql, table, tmp_path, name, content, said):
    (tmp_path / 'x.csv').write_bytes(content)
    done = shell(f"COPY {table} FROM 'x.csv' WITH HEADER=true")
    assert done.status == 0 and done.imported == 4, done
    assert rows(cql) == PEOPLE
    assert said in done.err.decode() and bool(said) == bool(done.err), done


def test_other_encodings_are_named(shell, cql, table, tmp_path):
    (tmp_path / 'x.csv').write_bytes('1,a,b\n2,Ann,"x\nZoë"\n3,ë,€\n'.encode('cp1252'))
    done = shell(f"COPY {table} FROM 'x.csv'")
    assert done.status == 2 and done.imported == 1, done
    assert b"Invalid UTF-8, first in line 3 of 'x.csv', byte 3 (0xeb); ENCODING = 'latin1'" in done.err and done.err.count(b'ParseError') == 1, done
    assert shell(f"COPY {table} FROM 'x.csv' WITH ENCODING='cp1252'").status == 0
    assert rows(cql) == [(1, 'a', 'b'), (2, 'Ann', 'x\nZoë'), (3, 'ë', '€')]
    (tmp_path / 'x.csv').write_bytes(b'\xff\xfe1\0,\0a\0,\0\0\xdc\n\0')
    done = shell(f"COPY {table} FROM 'x.csv'")
    assert done.status == 2 and b"'x.csv' has bytes that are not valid UTF-16" in done.err, done


@pytest.mark.parametrize('header, columns, expected', [
    ('a,c,b', '', (1, 'y', 'x')),
    ('b,a', '', (2, '1', None)),
    ('id,first,last', '(a, b, c)', (1, 'x', 'y')),
    ('a,c,b', '(a, c, b)', (1, 'y', 'x')),
])
def test_headers_and_lists(shell, cql, table, tmp_path, header, columns, expected):
    (tmp_path / 'x.csv').write_text(header + '\n' + ('1,2\n' if header == 'b,a' else '1,x,y\n'))
    done = shell(f"COPY {table} {columns} FROM 'x.csv' WITH HEADER=true")
    assert done.status == 0 and rows(cql) == [expected] and not done.err, done


def test_a_header_that_contradicts_the_list(shell, cql, table, tmp_path):
    (tmp_path / 'x.csv').write_text('a,c,b\n1,x,y\n')
    done = shell(f"COPY {table} (a, b, c) FROM 'x.csv' WITH HEADER=true")
    assert done.status == 2 and b"has 'c' where the column list has 'b'" in done.err, done
    assert rows(cql) == []
    done = shell(f"COPY {table} (a, b, c) FROM 'x.csv' WITH HEADER=false AND SKIPROWS=1")
    assert done.status == 0 and rows(cql) == [(1, 'x', 'y')], done


def test_a_header_with_a_column_that_the_list_lacks(shell, cql, table, tmp_path):
    (tmp_path / 'x.csv').write_text('a,b\n1,x\n')
    done = shell(f"COPY {table} (a, c) FROM 'x.csv' WITH HEADER=true")
    assert done.status == 2 and b"has 'b' where the column list has 'c'" in done.err, done
    assert b'HEADER = false AND SKIPROWS = 1' in done.err and rows(cql) == []
    done = shell(f"COPY {table} (a, c) FROM 'x.csv' WITH HEADER=true AND SKIPCOLS='c'")
    assert done.status == 0 and rows(cql) == [(1, None, None)], done


def test_headers_that_leave_doubt(shell, cql, table, tmp_path):
    for text, said in (('a,b,b\n1,x,y\n', b"its header has 'b' twice"),
                       ('a,c,name\n1,x,y\n', b"has 'name', and the table's columns are a, b, c"),
                       ('a,from,to\n1,x,y\n', b"its header has 'from', 'to'"),
                       ('i,j,k\n1,x,y\n', b'add a column list'),
                       ('a,b,c,z\n1,x,y,z\n', b'SKIPCOLS'),
                       ('i,j,k\n1,x,y\na,c,b\n2,x,y\n', b'the lines above it look like rows')):
        (tmp_path / 'x.csv').write_text(text)
        done = shell(f"COPY {table} FROM 'x.csv' WITH HEADER=true")
        assert done.status == 2 and said in done.err and rows(cql) == [], done
    # Who has passed over the header of a file with a title by SKIPROWS loses no row.
    done = shell(f'COPY {table} FROM STDIN WITH HEADER=true AND SKIPROWS=1',
                 text=b'People\na,c,b\n1,x,y\n.\n')
    assert done.status == 0 and rows(cql) == [(1, 'y', 'x')], done


def test_numbers_and_dates_of_other_countries(shell, cql, keyspace, tmp_path):
    cql.execute('CREATE TABLE o (id int PRIMARY KEY, day date, sum decimal, tags set<text>)')

    def load(text, options='', source="'x.csv'"):
        (tmp_path / 'x.csv').write_text(text)
        done = shell(f'TRUNCATE {keyspace}.o; COPY {keyspace}.o FROM {source} '
                     f'WITH HEADER=true {options}', text=f'{text}.\n'.encode())
        return done, sorted((r.id, str(r.day), str(r.sum)) for r in cql.execute('SELECT * FROM o'))

    # The cell that decides comes last, and far behind.
    filler = ''.join(f'3;;;{" " * 1000}{{}}\n' for _ in range(300))
    text = f'id;day;sum;tags\n1;02/11/2026;1.250; {{}}\n{filler}2;14/03/2026;7,25;\n'
    for source in "'x.csv'", 'STDIN':
        done, got = load(text, source=source)
        assert done.status == 0, done
        assert got == [(1, '2026-11-02', '1250'), (2, '2026-03-14', '7.25'), (3, 'None', 'None')]

    text = 'id,day,sum\n1,02/11/2026,1\n2,03/11/2026,2\n3,2026/01/02,"1,250"\n'
    done, got = load(text)
    assert done.status == 2 and got == [] and done.err.count(b'ParseError') == 2, done
    assert re.search(rb"2 rows: .*Column 'day' .*line 2 .*DATETIMEFORMAT = '%d/%m/%Y'", done.err)
    assert re.search(rb"1 rows: .*Column 'sum' .*line 4 .*THOUSANDSSEP = ','", done.err), done
    done, got = load(text, "AND DATETIMEFORMAT='%m/%d/%Y' AND THOUSANDSSEP=','")
    assert got == [(1, '2026-02-11', '1'), (2, '2026-03-11', '2'), (3, '2026-01-02', '1250')], done


def test_headers_without_a_key_and_headers_taken_for_rows(shell, cql, keyspace, table, tmp_path):
    (tmp_path / 'x.csv').write_text('b,c\n1,x\n')
    done = shell(f"COPY {table} FROM 'x.csv' WITH HEADER=true")
    assert done.status == 2 and b"Primary key column 'a' missing or skipped" in done.err, done
    cql.execute('CREATE TABLE names (id text PRIMARY KEY, name text)')
    (tmp_path / 'x.csv').write_text('id,name\n1,x\n')
    done = shell(f"COPY {keyspace}.names FROM 'x.csv'")
    assert done.status == 2 and b'its first line looks like a header' in done.err, done
    assert rows(cql, table='names') == []
    assert shell(f"COPY {keyspace}.names FROM 'x.csv' WITH HEADER=false").imported == 2
    (tmp_path / 'x.csv').write_text('id,name,other\n1,x,5\n')
    done = shell(f"COPY {keyspace}.names FROM 'x.csv' WITH HEADER=true AND SKIPCOLS='other'")
    assert done.status == 0 and done.err == b'' and ('1', 'x') in rows(cql, table='names'), done


def test_each_file_has_a_header_of_its_own(shell, cql, table, tmp_path):
    (tmp_path / '1.csv').write_text('a,b,c\n1,b,c\n')
    (tmp_path / '2.csv').write_text('c;b;a\nc;b;2\nbad;"";x\n')
    (tmp_path / '3.csv').write_text('a,b\n3,b\n')
    (tmp_path / '4.csv').write_text('a,b,c\n4,b,c\n')
    (tmp_path / '5.csv').write_text('a,from,to\n5,b,c\n')
    done = shell(f"COPY {table} FROM '*.csv' WITH HEADER=true AND ERRFILE='failed'")
    assert done.status == 2 and rows(cql) == [(i, 'b', 'c') for i in (1, 2, 4)], done
    assert b"'3.csv' was skipped: its header lacks a column of the first file" in done.err, done
    # What failed is there in the first file's order, with its header, to be read by the same
    # statement.
    assert (tmp_path / 'failed').read_bytes() == b'a,b,c\r\nx,"",bad\r\n'


def test_what_delimiters_and_escapes_may_be(shell, cql, table, tmp_path):
    (tmp_path / 'x.csv').write_text('1\tx\ty\n')
    assert shell(f"COPY {table} FROM 'x.csv' WITH DELIMITER='\\t'").imported == 1
    (tmp_path / 'x.csv').write_text('1;x;y\n')
    done = shell(f"COPY {table} FROM 'x.csv'")
    assert done.status == 2, done
    assert b"'x.csv' seems to use ';' as its delimiter: specify WITH DELIMITER = ';'" in done.err, done
    (tmp_path / 'x.csv').write_text('2,dir\\,y\n')
    done = shell(f"COPY {table} FROM 'x.csv'")
    assert done.status == 2 and b"in line 1 of 'x.csv', \\ escapes the character after it" in done.err, done
    assert shell(f"COPY {table} FROM 'x.csv' WITH ESCAPE='\"'").status == 0
    assert rows(cql) == [(1, 'x', 'y'), (2, 'dir\\', 'y')]


@pytest.mark.parametrize('text, said, meant', [
    ('1,x,"C:\\dir\\"\n2,x,"y"\n', 'Text follows the closing quote', ['C:\\dir\\', 'y']),
    ('1,x,"C:\\dir\\"\n2,x,y\n', 'ends inside a quoted field', ['C:\\dir\\', 'y']),
    ('1,x,\\\\host\\share\n', 'has two meanings', ['\\\\host\\share']),
])
def test_backslashes_that_are_no_escapes(shell, cql, table, tmp_path, text, said, meant):
    (tmp_path / 'x.csv').write_text(text)
    done = shell(f"COPY {table} FROM 'x.csv' WITH ERRFILE='failed'")
    assert done.status == 2 and rows(cql) == [], done
    for part in said, 'WITH ESCAPE = \'"\'', "(line 1 of 'x.csv', column 'c')":
        assert part in done.err.decode(), done
    assert (tmp_path / 'failed').read_text() == text
    done = shell(f"COPY {table} FROM 'failed' WITH ESCAPE='\"'")
    assert done.status == 0 and [c for _, _, c in rows(cql)] == meant, done


def test_naming_the_escape_accepts_only_its_two_meanings(shell, cql, table, tmp_path):
    (tmp_path / 'x.csv').write_text('1,x,a\\\\b\\c\n2,"x"y,z\n')
    done = shell(f"COPY {table} FROM 'x.csv' WITH ESCAPE='\\'")
    assert done.status == 2 and b"(line 2 of 'x.csv', column 'b')" in done.err, done
    assert rows(cql) == [(1, 'x', 'a\\b\\c')]


def test_times_without_a_zone_are_local(shell, cql, keyspace, tmp_path):
    """As in cqlsh with a DATETIMEFORMAT. (Without one it takes the zone's offset with the wrong
    sign.)"""
    cql.execute('CREATE TABLE times (k int PRIMARY KEY, t timestamp)')
    (tmp_path / 'x.csv').write_text('1,2021-07-04 05:06:07\n2,2021-01-04 05:06:07.5\n3,2021-07-04 '
                                    '05:06:07 UTC\n4,2021-07-04T05:06:07Z\n5,2021-07-04 '
                                    '05:06:07+0200\n')
    done = shell(f"COPY {keyspace}.times FROM 'x.csv'", zone='America/New_York')
    assert done.status == 0, done
    assert rows(cql, 'k, toUnixTimestamp(t)', 'times') == [(1, 1625389567000), (2, 1609754767500),
                                                           (3, 1625375167000), (4, 1625375167000),
                                                           (5, 1625367967000)]


@pytest.mark.parametrize('cell, form, ms', [
    ('20240102', '%Y%m%d', 1704153600000), ('202401020304', '%Y%m%d%H%M', 1704164640000),
    ('20240102030405', '%Y%m%d%H%M%S', 1704164645000), ('1704164645', '%s', 1704164645000),
    ('45293', '%Q', 45293), ('1704164645000123', '%Q', 1704164645000123),
    ('1704164645000123456', '%Q', 1704164645000123456), ('1704164645000', None, 1704164645000),
    ('86400000', None, 86400000), ('-1704164645', None, -1704164645), ('0', None, 0)])
def test_times_that_are_hardly_milliseconds(shell, cql, keyspace, tmp_path, cell, form, ms):
    cql.execute('CREATE TABLE when_ (a int PRIMARY KEY, b timestamp)')
    (tmp_path / 't.csv').write_text(f'1,{cell}\n2,2024-01-02 00:00Z\n')
    done = shell(f"COPY {keyspace}.when_ FROM 't.csv'", zone='UTC')
    if form:
        assert done.status != 0 and f"DATETIMEFORMAT = '{form}'" in done.err.decode(), done
        assert rows(cql, 'a', 'when_') == [(2,)]
        done = shell(f"COPY {keyspace}.when_ FROM 't.csv' WITH DATETIMEFORMAT = '{form}'",
                     zone='UTC')
    assert done.status == 0, done
    assert rows(cql, 'a, toUnixTimestamp(b)', 'when_') == [(1, ms), (2, 1704153600000)]


@pytest.mark.parametrize('form', ['%s', '%Q'])
def test_times_as_numbers_make_the_round_trip(shell, cql, keyspace, form):
    times = [-62135596801000, -1000, 0, 1704164645000, 253402300800000]
    for table in 'there', 'back':
        cql.execute(f'CREATE TABLE {table} (a int PRIMARY KEY, b timestamp, '
                    'c map<int, timestamp>)')
    for a, ms in enumerate(times):
        cql.execute(f'INSERT INTO there (a, b, c) VALUES ({a}, {ms}, {{0: {ms}}})')
    for words in 'there TO', 'back FROM':
        done = shell(f"COPY {keyspace}.{words} 't.csv' WITH DATETIMEFORMAT = '{form}'",
                     zone='America/New_York')
        assert done.status == 0 and b'time zone' not in done.err, done
    assert rows(cql, 'a, toUnixTimestamp(b), toUnixTimestamp(c[0])', 'back') == [
        (a, ms, ms) for a, ms in enumerate(times)]


@pytest.mark.parametrize('text, options, stored', [
    ('1, a,"[1, 2]"\n', '', []),
    ('1, a,\n2, b,\n', '', []),
    ('1,a,\n2, b,\n', '', [' b', 'a']),
    ('1, a, "[1, 2]"\n', 'WITH SKIPSPACES=true', ['a']),
    ('1, a,"[1, 2]"\n', 'WITH SKIPSPACES=false', [' a']),
    ('1," a","[1, 2]"\n', '', [' a']),
    ('1, a,\n2,b,\n', '', [' a', 'b'])])
def test_spaces_after_delimiters(shell, cql, keyspace, tmp_path, text, options, stored):
    cql.execute('CREATE TABLE s (a int PRIMARY KEY, b text, c list<int>)')
    (tmp_path / 't.csv').write_text(text)
    done = shell(f"COPY {keyspace}.s FROM 't.csv' {options}")
    assert [b for b, in rows(cql, 'b', 's')] == stored, done
    assert done.status == 0 if stored else done.status == 2 and b'SKIPSPACES' in done.err, done


def test_no_part_of_a_time_is_lost_unless_that_is_asked_for(shell, cql, keyspace, table, tmp_path):
    cql.execute('CREATE TABLE times (k int PRIMARY KEY, t list<timestamp>)')
    cql.execute('INSERT INTO times (k, t) VALUES (1, [1001])')
    options = "TO STDOUT WITH DATETIMEFORMAT='%Y-%m-%d %H:%M'"
    assert shell(f'COPY {table} {options}', zone='Asia/Tokyo').status == 0
    assert b"'1970-01-01 00:00'" in shell(f'COPY {keyspace}.times {options}').out
    done = shell(f'COPY {keyspace}.times {options}', zone='Asia/Tokyo')
    assert done.status == 2 and b'has no time zone' in done.err and not done.out, done
    (tmp_path / '.cassandra').mkdir()
    (tmp_path / '.cassandra' / 'cqlshrc').write_text('[ui]\ntime_format = %Y-%m-%d %H:%M:%S%z\n')
    assert b'00:00:01.001+0000' in shell(f'COPY {keyspace}.times TO STDOUT').out


def test_backslashes_in_collections(shell, cql, keyspace, tmp_path):
    """The escapes of CSV do not touch those of JSON, Python and PostgreSQL."""
    texts = ['C:\\new', 'a "b", c\\', 'two\nlines', "it's"]
    cql.execute('CREATE TABLE x (a int PRIMARY KEY, b list<text>)')
    with open(tmp_path / 'x.csv', 'w', newline='') as file:
        csv.writer(file).writerows([
            (1, json.dumps(texts)), (2, '{"C:\\\\new","a \\"b\\", c\\\\","two\nlines",it\'s}'),
            (3, texts[:1]), (4, texts[2:3])])
    done = shell(f"COPY {keyspace}.x FROM 'x.csv'")
    assert done.status == 2 and re.search(rb"json.dumps.*line 5 of 'x.csv', column 'b'", done.err)
    before = rows(cql, table='x')
    assert before == [(1, texts), (2, texts), (3, texts[:1])]
    done = shell(f"COPY {keyspace}.x TO 'x.csv'; TRUNCATE {keyspace}.x; "
                 f"COPY {keyspace}.x FROM 'x.csv'")
    assert done.status == 0 and rows(cql, table='x') == before, done


@pytest.mark.parametrize('options', ['', 'WITH MAXBATCHSIZE=1', 'WITH PREPAREDSTATEMENTS=false'])
def test_null_counters_stay_null(shell, cql, keyspace, tmp_path, options):
    cql.execute('CREATE TABLE n (a int, b text, x counter, y counter, PRIMARY KEY (a, b))')
    (tmp_path / 'x.csv').write_text("1,it's,,5\n2,b,0,\n3,b,,\n4,b,-1,2\n")
    done = shell(f"COPY {keyspace}.n FROM 'x.csv' {options}")
    assert done.status == 0 and done.imported == 4, done
    assert rows(cql, table='n') == [(1, "it's", None, 5), (2, 'b', 0, None), (4, 'b', -1, 2)]


def test_files_that_are_not_csv(shell, cql, table, tmp_path):
    for content, said in ((gzip.compress(b'1,a,b\n'), b'is compressed with gzip'),
                          (b'1,a,"cut', b'ends inside a quoted field')):
        (tmp_path / 'x').write_bytes(content)
        done = shell(f"COPY {table} FROM 'x'")
        assert done.status == 2 and said in done.err and rows(cql) == [], done
    for name in 'x.parquet', 'x.csv.GZ':
        done = shell(f"COPY {table} TO '{name}'")
        assert done.status == 2 and b'only CSV' in done.err and not (tmp_path / name).exists(), done


def test_nasty_fields_come_in(shell, cql, table, tmp_path):
    values = [(1, 'plain', 'x'), (2, 'comma, "quote"', "it's"), (3, 'line\nbreak', 'two\n\nbreaks'),
              (4, 'äöü €😀', '\t'), (5, ' leading and trailing ', '|;')]
    with open(tmp_path / 'nasty.csv', 'w', newline='') as f:
        csv.writer(f).writerows(values)
    assert shell(f"COPY {table} FROM 'nasty.csv' WITH ESCAPE='\"'").imported == 5
    assert rows(cql) == values
    with open(tmp_path / 'nasty2.csv', 'w', newline='') as f:
        csv.writer(f, doublequote=False, escapechar='\\', lineterminator='\n',
                   delimiter=';').writerows((k + 10, b, c) for k, b, c in values)
    assert shell(f"COPY {table} FROM 'nasty2.csv' WITH DELIMITER=';'").imported == 5
    assert rows(cql) == values + [(k + 10, b, c) for k, b, c in values]


def test_errors_are_counted_said_and_written(shell, cql, table, tmp_path):
    (tmp_path
     / 'bad.csv').write_text(
         '1,x,y\nfoo,1,2\n3,x\n\n4,a,b,c\n,k,k\n9999999999,a,b\n5,"m\nn",z\n6,\xff,q\n',
         encoding='latin1')
    done = shell(f"COPY {table} FROM 'bad.csv'")
    assert done.status == 2 and done.imported == 2, done
    err = done.err.decode()
    assert "Failed to import 1 rows: ParseError - Invalid row length 2 should be 3,  given up without retries" in err
    assert "ParseError - Failed to parse foo : invalid literal for int() with base 10: 'foo',  given up without retries" in err
    assert 'Invalid row length 4 should be 3' in err
    assert "Invalid UTF-8, first in line 10 of 'bad.csv', byte 3 (0xff)" in err
    assert "Cannot insert null value for primary key column 'a'. If you want to insert empty strings, consider using the WITH NULL=<marker> option for COPY." in err
    name = table.replace('.', '_')
    assert f'Failed to process 6 rows; failed rows written to import_{name}.err' in err
    assert rows(cql) == [(1, 'x', 'y'), (5, 'm\nn', 'z')]
    bad = (tmp_path / f'import_{name}.err').read_bytes()
    assert bad == b'foo,1,2\r\n3,x\r\n4,a,b,c\r\n,k,k\r\n9999999999,a,b\r\n6,\xff,q\r\n'
    # The next COPY moves the file away.
    (tmp_path / 'bad.csv').write_text('zzz,1,2\n')
    shell(f"COPY {table} FROM 'bad.csv'")
    old = list(tmp_path.glob(f'import_{name}.err.2*'))
    assert len(old) == 1 and old[0].read_bytes() == bad
    shell(f"COPY {table} FROM 'bad.csv' WITH ERRFILE='my.err'")
    assert (tmp_path / 'my.err').read_bytes() == b'zzz,1,2\r\n'


def test_rejected_values_are_named_by_line_and_column(shell, cql, table, tmp_path):
    (tmp_path / 'a.csv').write_text('b,c,a\n"two\nlines",y,1\n\nx,y,foo\nx,y\nx,y,bar\nz,z,bar\n')
    done = shell(f"COPY {table} FROM 'a.csv' WITH HEADER=true")
    assert done.status == 2 and done.imported == 1, done
    errors = [line for line in done.err.decode().splitlines() if 'ParseError' in line]
    assert [line.split('given up without retries ')[1] for line in errors] == [
        "(line 5 of 'a.csv', column 'a')", "(line 6 of 'a.csv')",
        "(first in line 7 of 'a.csv', column 'a')"]
    assert 'Failed to import 2 rows: ParseError - Failed to parse bar' in errors[2]


def test_the_file_of_errors_is_read_again(shell, cql, table, tmp_path):
    name = f"import_{table.replace('.', '_')}.err"
    (tmp_path / 'bad.csv').write_text('x1,a,b\n2,a,b\n')
    # All of them within a second or so: none takes another one's place.
    for _ in range(4):
        shell(f"COPY {table} FROM 'bad.csv'")
    assert len(list(tmp_path.glob(f'{name}*'))) == 4
    (tmp_path / name).write_text('3,a,b\nx4,a,b\n')
    done = shell(f"COPY {table} FROM './{name}'")
    assert done.status == 2 and done.imported == 1, done
    assert (tmp_path / name).read_bytes() == b'x4,a,b\r\n'
    # The file that is being written would never end.
    (tmp_path / name).unlink()
    done = shell(f"COPY {table} FROM 'bad.csv, import_*.err'")
    assert done.status == 2 and done.imported == 1, done
    assert f'{name} is skipped: this COPY writes its failed rows there' in done.err.decode()
    assert rows(cql, 'a') == [(2,), (3,)]


def test_files_do_not_control_the_terminal(shell, table, tmp_path):
    (tmp_path / 'a.csv').write_text('a,\033[31mred,\u009b2J\n\u009b31mx,ä\033[0m,c\n')
    done = shell(f"COPY {table} FROM 'a.csv' WITH HEADER=true")
    said = done.err.decode()
    assert done.status == 2 and r"its header has '\x1b[31mred'" in said, done
    done = shell(f"COPY {table} (a, b, c) FROM 'a.csv' WITH HEADER=true")
    said += done.err.decode()
    assert r'Failed to parse \u009b31mx' in said
    assert '\033' not in said + done.out.decode() and '\u009b' not in said + done.out.decode()


def test_limits_of_errors(shell, table, tmp_path):
    (tmp_path / 'bad.csv').write_text(''.join(f'x{i},1,2\n' for i in range(100)) + '1,a,b\n')
    done = shell(f"COPY {table} FROM 'bad.csv' WITH MAXPARSEERRORS=10")
    assert done.status == 2 and b'Exceeded maximum number of parse errors 10' in done.err, done
    assert done.imported == 0, done
    assert done.err.count(b'ParseError') == 11
    done = shell(f"COPY {table} FROM 'bad.csv' WITH MAXPARSEERRORS=-1")
    assert done.imported == 1 and done.err.count(b'ParseError') == 100
    (tmp_path / 'refused.csv').write_text(''.join(f'x{i},1,2\n' for i in range(100)))
    done = shell(f"COPY {table} FROM 'refused.csv' WITH PREPAREDSTATEMENTS=false AND "
                 f"MAXINSERTERRORS=5")
    assert done.status == 2 and b'Exceeded maximum number of insert errors 5' in done.err, done


def test_one_refused_row_of_a_batch_costs_one_row(shell, cql, keyspace, tmp_path):
    cql.execute('CREATE TABLE s (a text PRIMARY KEY, b text)')
    (tmp_path / 's.csv').write_text(''.join(f'k{i},v\n' for i in range(50)) + '\'\',v\n"",v\n')
    # an empty partition key is refused
    done = shell(f"COPY {keyspace}.s FROM 's.csv' WITH NULL='none'")
    assert done.status == 2 and done.imported == 51 and b'InvalidRequest - ' in done.err, done
    assert b'given up after 1 attempts' in done.err, done
    assert len(rows(cql, table='s')) == 51


def test_rows_to_skip_and_rows_at_most(shell, cql, table, tmp_path):
    (tmp_path / 'x.csv').write_text(''.join(f'{i},b{i},c\n' for i in range(20)))
    done = shell(f"COPY {table} FROM 'x.csv' WITH MAXROWS=5")
    assert done.imported == 5 and rows(cql, 'a') == [(i,) for i in range(5)], done
    done = shell(f"COPY {table} FROM 'x.csv' WITH SKIPROWS=15")
    assert done.imported == 5 and done.skipped == 15 and len(rows(cql)) == 10, done
    done = shell(f"COPY {table} FROM 'x.csv' WITH SKIPROWS=5 AND MAXROWS=7 AND CHUNKSIZE=1")
    assert done.imported == 2 and rows(cql, 'a')[5:7] == [(5,), (6,)], done
    done = shell(f"COPY {table} (a, c, b) FROM 'x.csv' WITH SKIPCOLS='c'")
    assert done.imported == 20 and rows(cql)[19] == (19, 'c', 'c'), done
    assert b'with columns [a, b].' in done.out


def test_several_files_and_patterns(shell, cql, table, tmp_path):
    (tmp_path / 'd').mkdir()
    for i in range(4):
        (tmp_path / 'd' / f'part{i}.csv').write_text(f'a,b,c\r\n{i},x,y\r\n')
    (tmp_path / 'one [1].csv').write_text('a,b,c\n100,x,"y"')  # no end, and a name like a pattern
    done = shell(f"COPY {table} FROM 'd/*.csv, one [1].csv' WITH HEADER=true")
    assert done.imported == 5 and done.files == 5 and rows(cql,
                                                           'a') == [(0,), (1,), (2,), (3,),
                                                                    (100,)], done
    done = shell(f"COPY {table} FROM 'nosuch.csv'")
    assert done.status == 2, done
    assert b"Failed to import 0 rows: OSError - Can't open 'nosuch.csv' for reading: no matching file found" in done.err, done


def test_quoted_names_and_column_lists(shell, cql, keyspace, tmp_path):
    cql.execute('CREATE TABLE "MyTable" ("Key" int, "order" int, v text, PRIMARY KEY (("Key", '
                '"order")))')
    (tmp_path / 'q.csv').write_text('1,x,2\n3,y,4\n')
    assert shell(f'COPY {keyspace}."MyTable" ("Key", v, "order") FROM \'q.csv\'').imported == 2
    assert rows(cql, '"Key", "order", v', '"MyTable"') == [(1, 2, 'x'), (3, 4, 'y')]
    out = shell(f'COPY {keyspace}."MyTable" (v, "Key") TO STDOUT WITH HEADER=true').out
    assert sorted(out.split(b'\r\n')) == [b'', b'v,Key', b'x,1', b'y,3']


def test_input_and_output_of_the_shell(shell, cql, table):
    assert shell(f'COPY {table} FROM STDIN', text=b'1,"a\nb",c\n2,x,y\n\\.\n').imported == 2
    assert rows(cql) == [(1, 'a\nb', 'c'), (2, 'x', 'y')]
    done = shell(f'COPY {table} TO STDOUT')
    assert done.err == b'' and len(list(csv.reader(io.StringIO(done.out.decode()),
                                                   escapechar='\\'))) == 2


@pytest.mark.parametrize('options', ['', 'WITH MAXBATCHSIZE=1',
                                     'WITH CHUNKSIZE=30 AND NUMPROCESSES=8',
                                     'WITH INGESTRATE=20000'])
@pytest.mark.slow
def test_of_lines_with_one_key_the_last_counts(shell, cql, keyspace, tmp_path, options):
    cql.execute('CREATE TABLE v (a int, b int, c text, PRIMARY KEY (a, b))')
    lines = [(i % 3, i * i % 7, f'{i * 7919 % 10007:05d}') for i in range(10000)]
    (tmp_path / 'x.csv').write_text(''.join(f'{a},{b},{c}\n' for a, b, c in lines))
    done = shell(f"COPY {keyspace}.v FROM 'x.csv' {options}")
    assert done.status == 0 and done.imported == 10000, done
    assert rows(cql, table='v') == sorted((*key, c)
                                          for key, c in {(a, b): c for a, b, c in lines}.items())


@pytest.mark.parametrize('options', ['', 'WITH MAXBATCHSIZE=1', 'WITH PREPAREDSTATEMENTS=false'])
@pytest.mark.slow
def test_partitions_without_rows_come_back(shell, cql, keyspace, options):
    cql.execute('CREATE TABLE s (a int, b int, c text, d text static, e set<int> static, PRIMARY '
                'KEY (a, b))')
    for i in range(30):
        cql.execute("INSERT INTO s (a, d, e) VALUES (%s, 'it''s', {1, 2})", (i,))
        if i % 2:
            cql.execute("INSERT INTO s (a, b, c) VALUES (%s, 1, 'x')", (i,))
    before = rows(cql, table='s')
    assert shell(f"COPY {keyspace}.s TO 'x.csv'").status == 0
    cql.execute('TRUNCATE s')
    done = shell(f"COPY {keyspace}.s FROM 'x.csv' {options}")
    assert done.status == 0 and done.imported == 30 and rows(cql, table='s') == before, done


def test_time_to_live(shell, cql, table, tmp_path):
    (tmp_path / 'x.csv').write_text('1,a,b\n')
    for options in ('TTL=1000', 'TTL=1000 AND PREPAREDSTATEMENTS=false'):
        shell(f"COPY {table} FROM 'x.csv' WITH {options}")
        assert 0 < cql.execute('SELECT TTL(b) FROM t').one()[0] <= 1000
        cql.execute('TRUNCATE t')


def test_output_in_several_files(shell, cql, table, tmp_path):
    (tmp_path / 'x.csv').write_text(''.join(f'{i},b,c\n' for i in range(25)))
    shell(f"COPY {table} FROM 'x.csv'")
    done = shell(f"COPY {table} TO 'o.csv' WITH MAXOUTPUTSIZE=10 AND HEADER=true AND PAGESIZE=3")
    assert b'25 rows exported to 3 files' in done.out, done
    sizes = [(tmp_path / n).read_bytes().count(b'\r\n') for n in ('o.csv', 'o.csv.1', 'o.csv.2')]
    assert sizes == [11, 10, 5]
    half = shell(f"COPY {table} TO STDOUT WITH ENDTOKEN='0'").out.count(b'\r\n')
    other = shell(f"COPY {table} TO STDOUT WITH BEGINTOKEN='0'").out.count(b'\r\n')
    assert half + other == 25 and half and other


def test_options_from_files(shell, cql, table, tmp_path):
    (tmp_path / '.cassandra').mkdir()
    (tmp_path / '.cassandra' / 'cqlshrc').write_text(f'[copy]\ndelimiter = '
                                                     f';\n[copy-from]\nmaxrows = '
                                                     f'2\n[copy-to:{table}]\nheader = true\n')
    (tmp_path / 'x.csv').write_text('1;a;b\n2;a;b\n3;a;b\n')
    assert shell(f"COPY {table} FROM 'x.csv'").imported == 2
    assert shell(f"COPY {table} FROM 'x.csv' WITH MAXROWS=3").imported == 3
    assert shell(f'COPY {table} TO STDOUT').out.startswith(b'a;b;c\r\n')
    (tmp_path / 'my.conf').write_text('[copy]\ndelimiter = |\n')
    assert b'1|a|b\r\n' in shell(f"COPY {table} TO STDOUT WITH CONFIGFILE='my.conf'").out
    done = shell(f"COPY {table} TO 'o.csv' WITH RATEFILE='rate' AND CONFIGFILE='my.conf'")
    assert re.match(r'Processed: 3 rows; Rate: +\d+ rows/s; Avg\. rate: +\d+ rows/s\n',
                    (tmp_path / 'rate').read_text()), done


@pytest.mark.parametrize('statement, message', [
    ("COPY {t} FRM 'x'", 'Improper COPY command.'),
    ("COPY {t} FROM 'x' WITH FOO=1 AND BAR=2", 'Unrecognized COPY FROM options: foo, bar'),
    ("COPY {t} TO 'x' WITH FOO=1", 'Unrecognized COPY TO options: foo'),
    ("COPY {t} (a, zz) TO 'x'", 'Invalid column name zz'),
    ("COPY {t} (b) FROM 'x'", "Primary key column 'a' missing or skipped"),
    ("COPY {t} FROM 'x' WITH SKIPCOLS='a'", "Primary key column 'a' missing or skipped"),
    ("COPY {t}x FROM 'x'", 'Column family tx not found'),
    ("COPY nosuch.t FROM 'x'", "Keyspace 'nosuch' not found."),
    ("COPY t FROM 'x'", 'Not in any keyspace.'),
    ("COPY {t} TO '/nonexistent/x'", "Can't open '/nonexistent/x' for writing: [Errno 2] No such "
                                     "file or directory: '/nonexistent/x'"),
    ("COPY {t} FROM 'x' WITH DELIMITER='ab'", '"delimiter" must be a 1-character string'),
    ("COPY {t} TO 'x' WITH BEGINTOKEN=5 AND ENDTOKEN=3", 'Begin token 5 must be smaller than end '
                                                         'token 3'),
])
def test_wrong_statements(shell, table, statement, message):
    done = shell(statement.replace('{t}', table))
    assert done.status == 2 and message in done.err.decode(), done


@pytest.mark.slow
def test_an_open_quote_does_not_fill_memory(shell, table, tmp_path):
    with open(tmp_path / 'open.csv', 'w') as f:
        f.write('1,a,b\n2,"')
        for _ in range(80):
            f.write('x' * 1024 * 1023 + '\n')
    done = shell(f"COPY {table} FROM 'open.csv'")
    assert done.status == 2 and b'larger than 64 MiB' in done.err and done.imported == 1, done


@pytest.mark.parametrize('line', [b'some text\n', b'a ""word"" of it\n'])
def test_an_open_quote_does_not_take_ages(shell, cql, table, line):
    """Lines of the shell's input come one by one."""
    done = shell(f'COPY {table} FROM STDIN', text=b'1,b,"' + line * 100000 + b'"\n2,x,y\n.\n',
                 timeout=30)
    assert done.imported == 2 and len(rows(cql, 'c')[0][0]) > 800000, done


def make_big(path, count):
    value = 'v' * 92
    with open(path, 'w') as f:
        for start in range(0, count, 10000):
            f.write(''.join(f'{i},{value}{i:08d}\n' for i in range(start, start + 10000)))


def start(shell_path, tmp_path, server, statement):
    return subprocess.Popen([shell_path, '--no-color', '-e', statement, server.host,
                             str(server.port)], cwd=tmp_path, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, env={'HOME': str(tmp_path),
                                                         'PATH': '/usr/bin:/bin', 'TZ': 'UTC'})


def wait_for_rows(cql, table, least):
    deadline = time.monotonic() + 60
    while cql.execute(f'SELECT count(*) FROM {table}').one()[0] < least:
        assert time.monotonic() < deadline


def test_ingestrate_limits_the_rows_a_second(shell, cql, keyspace, tmp_path):
    cql.execute('CREATE TABLE big (k bigint PRIMARY KEY, v text)')
    make_big(tmp_path / 'big.csv', 10000)
    began = time.monotonic()
    done = shell(f"COPY {keyspace}.big FROM 'big.csv' WITH INGESTRATE=12500")
    assert done.status == 0 and done.imported == 10000, done
    assert time.monotonic() - began > 0.6


@pytest.mark.slow
def test_interrupted_and_continued(shell, cql, keyspace, server, tmp_path):
    cql.execute('CREATE TABLE big (k bigint PRIMARY KEY, v text)')
    make_big(tmp_path / 'big.csv', 100000)
    process = start(OURS, tmp_path, server,
                    f"COPY {keyspace}.big FROM 'big.csv' WITH INGESTRATE=20000")
    wait_for_rows(cql, 'big', 1000)
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=30)
    counts = re.search(rb'(\d+) rows imported', out)
    again = re.search(rb'SKIPROWS=(\d+) to continue', out)
    assert counts and again, (out, err)
    assert int(counts.group(1)) == int(again.group(1)) < 100000
    done = shell(f"COPY {keyspace}.big FROM 'big.csv' WITH SKIPROWS={int(again.group(1))}")
    assert done.status == 0 and done.imported == 100000 - int(counts.group(1)), done
    assert cql.execute('SELECT count(*) FROM big').one()[0] == 100000


def start_on_its_own_node(node, tmp_path, rows, least, options):
    """COPY FROM of a file of so many rows, when at least some have arrived."""
    node.start()
    with_ = node.connect()
    with_.query("CREATE KEYSPACE c WITH replication = {'class': 'SimpleStrategy', "
                "'replication_factor': 1}")
    with_.query('CREATE TABLE c.big (k bigint PRIMARY KEY, v text)')
    make_big(tmp_path / 'big.csv', rows)
    process = start(OURS, tmp_path, node, f"COPY c.big FROM 'big.csv' WITH {options}")
    deadline = time.monotonic() + 60
    while len(with_.query(f'SELECT k FROM c.big LIMIT {least}').rows) < least:
        assert time.monotonic() < deadline
    return process


def test_the_server_dies_in_a_pause(node, tmp_path):
    """No request is under way that could be told as lost."""
    process = start_on_its_own_node(node, tmp_path, 1000, 1,
                                    'INGESTRATE=5 AND MAXATTEMPTS=2 AND MAXBATCHSIZE=1')
    node.kill()
    out, err = process.communicate(timeout=30)
    assert process.returncode == 2, (out, err)
    assert b'cannot be reached' in err, err


@pytest.mark.slow
def test_the_server_dies(shell, node, tmp_path):
    process = start_on_its_own_node(node, tmp_path, 100000, 1000,
                                    'INGESTRATE=20000 AND MAXATTEMPTS=2 AND MAXINSERTERRORS=-1')
    node.kill()
    out, err = process.communicate(timeout=90)
    assert process.returncode == 2, (out, err)
    assert b'cannot be reached' in err or b'ConnectionShutdown' in err, err
    imported, = map(int, re.findall(rb'(\d+) rows imported', out))
    taken, = map(int, re.findall(rb'SKIPROWS=(\d+) to continue', out))
    failed = len((tmp_path / 'import_c_big.err').read_bytes().splitlines()) if (
        tmp_path / 'import_c_big.err').exists() else 0
    assert imported + failed == taken, (imported, failed, taken)
    # What was said to be there is there, and the rest can follow.
    if failed:
        (tmp_path / 'import_c_big.err').rename(tmp_path / 'retry.csv')
    node.start()
    more = shell(f"COPY c.big FROM 'big.csv' WITH SKIPROWS={taken}", on=node)
    assert more.status == 0, more
    if failed:
        assert shell("COPY c.big FROM 'retry.csv'", on=node).imported == failed
    assert shell('COPY c.big (k) TO STDOUT', on=node).out.count(b'\r\n') == 100000


@pytest.mark.slow
def test_the_server_restarts(shell, node, tmp_path):
    """Connections are opened again, statements prepared again, and nothing is lost."""
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE c WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE c.big (k bigint PRIMARY KEY, v text)')
    make_big(tmp_path / 'big.csv', 60000)
    process = start(OURS, tmp_path, node,
                    "COPY c.big FROM 'big.csv' WITH INGESTRATE=20000 AND MAXATTEMPTS=20")
    deadline = time.monotonic() + 60
    while len(c.query('SELECT k FROM c.big LIMIT 1000').rows) < 1000:
        assert time.monotonic() < deadline
    node.kill()
    node.start()
    out, err = process.communicate(timeout=90)
    # What was under way when the node died is said to be retried; now and then nothing was.
    assert b'60000 rows imported' in out, (out, err)
    assert shell('COPY c.big (k) TO STDOUT', on=node).out.count(b'\r\n') == 60000
    # COPY TO goes on where it was: no row is missing or there twice.
    process = start(OURS, tmp_path, node, "COPY c.big (k) TO STDOUT WITH PAGESIZE=10 AND "
                                          "MAXATTEMPTS=20 AND NUMPROCESSES=1 AND MAXREQUESTS=1")
    first = os.read(process.stdout.fileno(), 1000)
    node.kill()
    node.start()
    rest, err = process.communicate(timeout=90)
    keys = sorted(int(k) for k in (first + rest).split())
    assert keys == list(range(60000)), (len(keys), err)


@pytest.mark.long
def test_a_million_rows(shell, cql, keyspace, tmp_path):
    cql.execute('CREATE TABLE big (k bigint PRIMARY KEY, v text)')
    make_big(tmp_path / 'big.csv', 1000000)
    done = shell(f"COPY {keyspace}.big FROM 'big.csv'", timeout=600)
    print(done.out.decode())
    assert done.status == 0 and done.imported == 1000000, done
    done = shell(f"COPY {keyspace}.big TO 'out.csv'", timeout=600)
    print(done.out.decode())
    assert done.status == 0 and b'1000000 rows exported to 1 files' in done.out, done
    with open(tmp_path / 'big.csv') as a, open(tmp_path / 'out.csv') as b:
        assert sorted(a) == sorted(b)
