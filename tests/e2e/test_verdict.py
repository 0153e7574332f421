"""tools/verdict.py, tools/cmake/run-test and tools/soak: what a test run says of its tests."""

import os
import re
import subprocess
import sys
import types

import pytest

import clusters
import helenus

TESTS = '''
import pathlib

def test_good():
    pass

def test_unsteady():
    mark = pathlib.Path(__file__).with_name('tried')
    was_tried = mark.exists()
    mark.touch()
    assert was_tried

def test_bad():
    assert False
'''
SKIPPING = '''
import pytest

@pytest.mark.parametrize('n', [1, 2])
def test_skipped(n):
    pytest.skip('no moon')
'''
# Its program is at fault in the first run only, and the test ignores the exit status.
REPORTING = '''
import os
import subprocess
from sanitizers import no_report_at_the_end, no_report_in_the_test

def test_careless():
    subprocess.run(['./faulty', *['again'] * os.path.exists('tried')])
    open('tried', 'w').close()
'''
ORPHANING = '''
import subprocess
import sys

def test_orphan():
    subprocess.run(['setsid', '--fork', sys.executable, '-c',
                    'import time\\nwhile time.process_time() < 0.5: pass'], stdout=subprocess.PIPE)
'''
FAULTY = '''
#include <stdlib.h>
int main(int count, char **words)
{
    char *volatile p = malloc(1);
    if (count == 1) {
        %s;
    }
    free(p);
}
'''


@pytest.fixture
def run(tmp_path):
    """Runs commands as ctest does, each with a second try. Gives the verdict's status and lines."""
    (tmp_path / 'test_some.py').write_text(TESTS)
    environment = {**os.environ, 'HELENUS_TEST_RETRIES': '1', 'PYTHONPATH': helenus.HERE,
                   'PYTEST_ADDOPTS': ''}

    def run_(*options, **commands):
        for name, command in commands.items():
            for _ in range(2 if command else 0):
                if not subprocess.run([helenus.ROOT / 'tools/cmake/run-test', f'logs/{name}.log',
                                       *command], cwd=tmp_path, env=environment).returncode:
                    break
        done = subprocess.run([sys.executable, helenus.ROOT / 'tools/verdict.py', *options,
                               *(f'logs/{name}.log' for name in commands)], cwd=tmp_path,
                              capture_output=True, text=True)
        return done.returncode, done.stdout.splitlines()
    return run_


def pytest_of(*arguments):
    return [sys.executable, '-m', 'pytest', '-rfEsx', *arguments]


def sh(script):
    return ['sh', '-c', script]


@pytest.mark.slow
def test_the_second_try_is_named(run):
    status, lines = run(e2e=pytest_of('test_some.py', '-k', 'not bad'))
    assert status == 0
    assert lines[-2:] == ['unsteady, passed only at the second try: test_some.py::test_unsteady',
                          '2 passed, 0 failed, 0 skipped, 1 unsteady']


def test_the_second_try_of_a_program_is_named(run):
    assert run(it=sh('[ -e tried ] || ! touch tried')) == (0, [
        '', 'unsteady, passed only at the second try: it',
        '1 passed, 0 failed, 0 skipped, 1 unsteady'])


@pytest.mark.parametrize('name', ['it', 'e2e'])
def test_a_crash_fails_in_spite_of_a_second_try(run, name):
    status, lines = run(**{name: sh('[ -e tried ] || { touch tried; kill -SEGV $$; }')})
    assert (status, lines[-1]) == (1, '0 passed, 1 failed, 0 skipped')


def test_a_death_in_a_cluster_fails_in_spite_of_a_second_try(run, tmp_path):
    cluster = types.SimpleNamespace(nodes=['a'], expected_dead=(), alive=lambda _: False,
                                    log_text=lambda _: '')
    (tmp_path / 'said').write_text(clusters.Cluster.problems(cluster))
    status, lines = run(it=sh('[ -e tried ] || { touch tried; cat said; false; }'))
    assert (status, lines[-1]) == (1, '0 passed, 1 failed, 0 skipped')


@pytest.mark.slow
def test_what_fails_twice_has_failed(run):
    status, lines = run(e2e=pytest_of('test_some.py'))
    assert status == 1
    assert lines[-2:] == ['failed: logs/e2e', '2 passed, 1 failed, 0 skipped, 1 unsteady']


@pytest.mark.slow
def test_many_tests_do_not_fail_by_accident(run, tmp_path):
    (tmp_path / 'test_many.py').write_text('import pytest' + TESTS.replace(
        'def test_unsteady():', "@pytest.mark.parametrize('n', 'abcdef')\ndef test_unsteady(n):"
    ).replace("'tried'", 'n'))
    status, lines = run(e2e=pytest_of('test_many.py', '-k', 'not bad'))
    assert (status, lines[-1]) == (1, '1 passed, 6 failed, 0 skipped')


@pytest.mark.slow
def test_expected_failures_are_counted_and_named(run, tmp_path):
    (tmp_path / 'test_known.py').write_text(SKIPPING.replace('pytest.skip', 'pytest.xfail'))
    status, lines = run(good=['true'], e2e=pytest_of('test_known.py'))
    assert (status, lines[-1]) == (0, '1 passed, 0 failed, 0 skipped, 2 xfailed')
    assert lines[-2].startswith('expected failure: test_known.py::test_skipped[2]')


@pytest.mark.parametrize('name, command', [
    ('it', ['false']), ('it', None), ('it', ['./missing']), ('it', sh('kill -SEGV $$')),
    ('build', ['false']), ('ctest', ['false']), ('golden', ['false']),
    ('golden', sh('echo 0 passed, 1 failed'))])
def test_each_kind_of_failure_counts(run, name, command):
    status, lines = run(good=['true'], **{name: command})
    assert status == 1 and lines[-2:] == [f'failed: logs/{name}', '1 passed, 1 failed, 0 skipped']


def test_a_test_that_was_killed_has_failed(run, tmp_path):
    (tmp_path / 'logs').mkdir()
    (tmp_path / 'logs/golden.log').write_text('5 passed, 0 failed\n')
    assert run(golden=None)[1][-1] == '5 passed, 1 failed, 0 skipped'


@pytest.mark.parametrize('options, failed', [([], 0), (['--no-skips'], 2)])
@pytest.mark.slow
def test_skipped_tests_are_counted_and_named(run, tmp_path, options, failed):
    (tmp_path / 'test_skipping.py').write_text(SKIPPING)
    status, lines = run(*options, good=['true'], e2e=pytest_of('test_skipping.py'))
    assert 'skipped 2: test_skipping.py:6: no moon' in lines
    assert (status, lines[-1]) == (bool(failed), f'1 passed, {failed} failed, 2 skipped')


@pytest.mark.slow
@pytest.mark.parametrize('fault, words', [
    ('free(p)', 'double-free'), ('count += 0x7fffffff', 'signed integer overflow'),
    ('for (int i = 0; i < 100; i++) p = malloc(1)', 'detected memory leaks')])
def test_a_sanitizers_report_fails_in_spite_of_a_second_try(run, tmp_path, fault, words):
    (tmp_path / 'test_reporting.py').write_text(REPORTING)
    subprocess.run(['gcc', '-fsanitize=address,undefined', '-static-libasan', '-static-libubsan',
                    '-o', tmp_path / 'faulty', '-xc', '-'], input=FAULTY % fault, text=True,
                   check=True)
    status, lines = run(e2e=pytest_of('test_reporting.py'))
    assert status == 1 and lines[-2:] == ['failed: logs/e2e', '1 passed, 1 failed, 0 skipped']
    assert words in '\n'.join(lines)


def test_no_test_is_a_failure(run):
    status, lines = run(build=['true'], golden=['true'])
    assert status == 1 and lines[-2:] == ['no test has run', '0 passed, 1 failed, 0 skipped']


@pytest.mark.slow
def test_the_cpu_time_of_a_test_includes_its_orphans(run, tmp_path):
    (tmp_path / 'test_orphan.py').write_text(ORPHANING)
    assert run(e2e=pytest_of('-v', '-p', 'cpu_time', 'test_orphan.py'))[0] == 0
    log = (tmp_path / 'logs/e2e.log').read_text()
    assert float(re.search(r'^CPU (\S+) s test_orphan', log, re.M)[1]) >= 0.45


def soak(*arguments):
    return subprocess.run([helenus.ROOT / 'tools/soak', *arguments], capture_output=True, text=True,
                          timeout=60)


@pytest.mark.parametrize('arguments', [[], ['soon'], ['0'], ['5', 'nosuch']])
def test_soak_refuses_bad_arguments(arguments):
    done = soak(*arguments)
    assert done.returncode == 2 and done.stderr.startswith('tools/soak: ') and not done.stdout


def test_soak_adds_up_its_logs(tmp_path):
    for turn in 1, 2:
        for step, text in {
            'sim': '100 seeds passed, 1 failed, 7 operations',
            'fuzz_key': 'stat::number_of_executed_units: 3000000000',
            'updates': '50 conditional updates, 9 of them without a known end, and 20 SERIAL '
                       'reads; 5 updates of counters, 9 without, and 2 reads\nok',
            'transactions': '30 transactions and 4 other operations, 9 of all without a known '
                            'end\n' + ('ok' if turn == 1 else '1 of 9 groups are wrong'),
            'damage': '40 damages of a lone node: whole\n10 damages of one node of three',
        }.items():
            (tmp_path / f'{step}-{turn}.log').write_text(text + '\n')
    assert soak('--summary', tmp_path).stdout.split('\n') == [
        'simulator: 200 seeds passed, 2 failed', 'fuzzers: 6000000000 executions',
        'Porcupine: 30 transactions and 158 other operations passed', 'damages: 100 passed', '']
