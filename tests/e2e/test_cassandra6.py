"""The CQL of Cassandra 6: our cqlsh must show what Python's showed of a real 6.0-alpha2."""

import os
import re
import subprocess

import pytest

from helenus import ROOT, binary, target

# Old statements answer as in 5.0: what 6.0 adds to every DESCRIBE is not compared.
ADDED = (r"\n    AND (fast_path|transactional_\w+) = '\w+'|  AND fast_path = 'simple'"
         r"| USING 'legacy_local_table'|\nCOMMENT ON TABLE .*")


def answers(name):
    """[(statement, answer)] of a file; lines that begin with -- are comments."""
    text = re.sub(r'(?m)^-- .*\n', '', (ROOT / 'tests/golden/cassandra6' / name).read_text())
    return [tuple(block.partition('\n')[::2]) for block in re.split(r'(?m)^> ', text)[1:]]


def plain(answer):
    """Without layout, and without what is another each time."""
    answer = re.sub(r'<stdin>:\d+:|\(\d+ rows\)|[-+]{4,}', '', re.sub(ADDED, '', answer))
    if 'object_type' in answer or 'SECURITY LABEL' in answer:  # in Java's order, or by token
        lines = answer.split('\n')
        listed = [line for line in lines if re.match(r'COMMENT|SECURITY| *[A-Z]+ \|', line)]
        answer = '\n'.join([line for line in lines if line not in listed] +
                           sorted(line.strip() for line in listed))
    answer = ' '.join(re.sub(r'\b\d{16}\b', 'TIME', answer).split())
    answer = re.sub(r'^(generated_password(?: \| \w+)?) \S{12,}', r'\1 PASSWORD', answer)
    return re.sub(r'(?<=[ _])[0-9a-f]{12,}', lambda digits: 'X' * len(digits[0]), answer)


@pytest.mark.slow
def test_the_recorded_answers(tmp_path):
    ours = dict(answers('differences.out'))
    wrong, differing = [], set()
    with target(['--materialized-views-enabled', 'true', '--dynamic-data-masking-enabled', 'true',
                 '--authenticator', 'PasswordAuthenticator']) as server:
        if not server.controlled:
            pytest.skip('needs a node of our own')
        keyspace = []
        for statement, recorded in answers('answers.out'):
            shown = subprocess.run(
                [binary().with_name('cqlsh'), server.directory / 'cql.sock', *keyspace,
                 '-e', statement],
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120,
                env={**os.environ, 'HOME': str(tmp_path), 'LANG': 'C.UTF-8'}).stdout
            keyspace = ['-k', 'six']
            if statement.startswith('ALTER USER'):  # too soon after CREATE, unless we are slow
                assert 'every 5000ms' in shown or 'generated_password' in shown
            elif plain(shown) != plain(recorded):
                differing.add(statement)
                if statement not in ours or plain(shown) != plain(ours[statement]):
                    wrong.append(f'> {statement}\n{shown.strip()}\n-- recorded: {plain(recorded)}')
    assert not wrong, '\n'.join(wrong)
    assert differing == set(ours)
