"""Patterns and dates in the bodies of functions, compared with the JDK: see tests/jdk."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

ROOT = Path(__file__).resolve().parents[2]


@pytest.mark.parametrize('subject', ['patterns', 'dates'])
def test_the_interpreter_answers_as_the_jdk(java17, subject):
    subprocess.run(['cmake', '--build', '--preset', 'check', '--target', 'jdk_answer'], cwd=ROOT,
                   check=True)
    done = subprocess.run([sys.executable, 'tests/jdk/compare.py', 'build/check/tests/jdk_answer',
                           '--subject', subject], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, f'{done.stdout[-8000:]}\n{done.stderr[-8000:]}'
    print(done.stdout)
