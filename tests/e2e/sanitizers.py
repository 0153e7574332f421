"""Fixtures that turn a sanitizer's report into a failure, whichever process of a test made it.

Processes inherit options that send their reports to files in one directory. A report thus counts
even if its process was expected to fail, or its log was removed with its data."""

import os
import pathlib
import re
import shutil
import tempfile

import pytest

OPTIONS = {'ASAN_OPTIONS': 'strict_string_checks=1', 'UBSAN_OPTIONS': 'print_stacktrace=1',
           'TSAN_OPTIONS': 'second_deadlock_stack=1'}
# A process that is killed during its leak check leaves other messages, which are not findings.
REPORT = re.compile(r'(ERROR|WARNING): (Address|Leak|Thread)Sanitizer|runtime error:')


def fail_on_reports(directory):
    reports = []
    for path in sorted(directory.iterdir()):
        text = path.read_text(errors='replace')
        if REPORT.search(text):
            reports.append(f'{path.name}:\n{text[:20000]}')
            path.unlink()
    if reports:
        pytest.fail('a sanitizer has reported in ' + '\n'.join(reports), pytrace=False)


@pytest.fixture(scope='session', autouse=True)
def no_report_at_the_end():
    """Ends after the nodes that tests share."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix='helenus-reports.'))
    directory.chmod(0o1777)  # some nodes run as another user
    for name, options in OPTIONS.items():
        os.environ[name] = (f'{options}:{os.environ.get(name, "")}:log_exe_name=1:'
                            f'log_path={directory}/report')
    yield directory
    try:
        fail_on_reports(directory)
    finally:
        shutil.rmtree(directory)


@pytest.fixture(autouse=True)
def no_report_in_the_test(no_report_at_the_end):
    """Ends after the test's own nodes."""
    yield
    fail_on_reports(no_report_at_the_end)
