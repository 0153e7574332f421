"""tools/steps.sh and tools/soak: what a test run says of its steps."""

import os
import subprocess
import sys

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
    """Runs steps, and gives the status and the lines that were printed."""
    (tmp_path / 'test_some.py').write_text(TESTS)

    def run_(steps, filter_=''):
        script = f'set -uo pipefail; . "$0"; steps_begin logs; {steps}; verdict'
        done = subprocess.run(['bash', '-c', script, helenus.ROOT / 'tools/steps.sh'], cwd=tmp_path,
                              env={**os.environ, 'python': sys.executable, 'filter': filter_},
                              capture_output=True, text=True, timeout=120)
        return done.returncode, done.stdout.splitlines()
    return run_


@pytest.mark.slow
def test_the_second_try_is_named(run):
    status, lines = run('run_pytest some 60 test_some.py', 'not bad')
    assert status == 0
    assert lines[-2:] == ['unsteady, passed only at the second try: test_some.py::test_unsteady',
                          '2 passed, 0 failed, 0 skipped, 1 unsteady']


@pytest.mark.slow
def test_a_strict_run_fails_on_a_second_try(run):
    status, lines = run('strict=true; run_pytest some 60 test_some.py', 'not bad')
    assert status == 1
    assert lines[-2:] == ['failed: unsteady tests', '1 passed, 1 failed, 0 skipped, 1 unsteady']


def test_a_test_that_is_unsteady_again_fails(run):
    steps = 'unsteady_before=list; run_one it 60 true; echo "%s" >>"$scratch/unsteady"'
    assert [run(steps % name)[0] for name in ('a[1]', 'a', 'a[1]')] == [0, 0, 1]


@pytest.mark.slow
def test_expected_failures_are_counted_and_named(run, tmp_path):
    (tmp_path / 'test_known.py').write_text(SKIPPING.replace('pytest.skip', 'pytest.xfail'))
    status, lines = run('run_one good 60 true; run_pytest some 60 test_known.py')
    assert (status, lines[-1]) == (0, '1 passed, 0 failed, 0 skipped, 2 xfailed')
    assert lines[-2].startswith('expected failure: test_known.py::test_skipped[2]')


def test_a_ctest_is_repeated_until_it_passes_and_when_it_changes(tmp_path):
    program = tmp_path / 'program'
    program.write_text('#!/bin/sh\nprintf x >>runs; exit $1\n')
    program.chmod(0o755)
    os.utime(program, (1, 1))

    def run_test(status, passed='.'):
        done = subprocess.run([helenus.ROOT / 'tools/cmake/run-test', 'it', program, str(status)],
                              cwd=tmp_path, env={**os.environ, 'HELENUS_PASSED': passed,
                                                 'HELENUS_UNSTEADY': 'unsteady'})
        return done.returncode, len((tmp_path / 'runs').read_text())
    assert [run_test(status) for status in (3, 3, 0, 0)] == [(3, 1), (3, 2), (0, 3), (0, 3)]
    assert (tmp_path / 'unsteady').read_text() == 'it\n'
    assert run_test(1, passed='') == (1, 4)
    program.touch()
    assert run_test(1) == (1, 5)


@pytest.mark.slow
def test_what_fails_twice_has_failed(run):
    status, lines = run('run_pytest some 60 test_some.py')
    assert status == 1
    assert lines[-2:] == ['failed: some', '2 passed, 1 failed, 0 skipped, 1 unsteady']


@pytest.mark.parametrize('step', ['run_one it 60 false', 'run_one it 0.1 sleep 60',
                                  'run_counting it 60 echo nothing',
                                  'run_counting it 60 sh -c "echo 0 passed, 1 failed"'])
def test_a_step_in_the_background_counts(run, step):
    status, lines = run(f'{step} & beside=$!; run_one good 60 true; wait $beside')
    assert status == 1 and lines[-2:] == ['failed: it', '1 passed, 1 failed, 0 skipped']


@pytest.mark.parametrize('strict, failed', [('false', 0), ('true', 2)])
@pytest.mark.slow
def test_skipped_tests_are_counted_and_named(run, tmp_path, strict, failed):
    (tmp_path / 'test_skipping.py').write_text(SKIPPING)
    status, lines = run(f'strict={strict}; run_one good 60 true; '
                        'run_pytest some 60 test_skipping.py')
    assert 'skipped 2: test_skipping.py:6: no moon' in lines
    assert (status, lines[-1]) == (bool(failed), f'1 passed, {failed} failed, 2 skipped')


@pytest.mark.slow
@pytest.mark.parametrize('fault, words', [
    ('free(p)', 'double-free'), ('count += 0x7fffffff', 'signed integer overflow'),
    ('for (int i = 0; i < 100; i++) p = malloc(1)', 'detected memory leaks')])
def test_a_sanitizers_report_fails_without_a_second_try(run, tmp_path, fault, words):
    (tmp_path / 'test_reporting.py').write_text(REPORTING)
    subprocess.run(['gcc', '-fsanitize=address,undefined', '-static-libasan', '-static-libubsan',
                    '-o', tmp_path / 'faulty', '-xc', '-'], input=FAULTY % fault, text=True,
                   check=True)
    status, lines = run(f'PYTHONPATH={helenus.HERE} run_pytest some 60 test_reporting.py')
    assert status == 1 and lines[-2:] == ['failed: some', '1 passed, 1 failed, 0 skipped']
    assert words in (tmp_path / 'logs/some.log').read_text()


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


@pytest.mark.slow
def test_no_test_is_a_failure(run):
    status, lines = run('run_pytest some 60 test_some.py', 'nosuch')
    assert status == 1 and lines[-1] == '0 passed, 1 failed, 0 skipped'


def test_nothing_runs_on_afterwards(run, tmp_path):
    status, _ = run('''ahead sh -c 'sleep 600 & echo $! >pid; wait'
                       run_one it 60 sh -c 'until [ -s pid ]; do sleep 0.01; done' ''')
    assert status == 0
    pid = (tmp_path / 'pid').read_text().strip()
    clusters.eventually(lambda: not os.path.exists(f'/proc/{pid}/cwd'), 10, 'its end')
