"""tools/steps.sh: what a test run says of its steps."""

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


def test_the_second_try_is_named(run):
    status, lines = run('run_pytest some 60 test_some.py', 'not bad')
    assert status == 0
    assert lines[-2:] == ['unsteady, passed only at the second try: test_some.py::test_unsteady',
                          '2 passed, 0 failed, 1 unsteady']


def test_what_fails_twice_has_failed(run):
    status, lines = run('run_pytest some 60 test_some.py')
    assert status == 1
    assert lines[-2:] == ['failed: some', '2 passed, 1 failed, 1 unsteady']


@pytest.mark.parametrize('step', ['run_one it 60 false', 'run_one it 0.1 sleep 60',
                                  'run_counting it 60 echo nothing',
                                  'run_counting it 60 sh -c "echo 0 passed, 1 failed"'])
def test_a_step_in_the_background_counts(run, step):
    status, lines = run(f'{step} & beside=$!; run_one good 60 true; wait $beside')
    assert status == 1 and lines[-2:] == ['failed: it', '1 passed, 1 failed']


def test_no_test_is_a_failure(run):
    status, lines = run('run_pytest some 60 test_some.py', 'nosuch')
    assert status == 1 and lines[-1] == '0 passed, 1 failed'


def test_nothing_runs_on_afterwards(run, tmp_path):
    status, _ = run('''ahead sh -c 'sleep 600 & echo $! >pid; wait'
                       run_one it 60 sh -c 'until [ -s pid ]; do sleep 0.01; done' ''')
    assert status == 0
    pid = (tmp_path / 'pid').read_text().strip()
    clusters.eventually(lambda: not os.path.exists(f'/proc/{pid}/cwd'), 10, 'its end')
