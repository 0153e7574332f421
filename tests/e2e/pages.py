"""The examples in the pages of the manual, for tests that run them."""

import re
import shlex
import subprocess
import sys
import textwrap

import helenus

MANUAL = helenus.ROOT / 'tools/manual'
PROMPTS = ('cqlsh> ', '   ... ')


def blocks(text, start):
    """The indented blocks that begin with `start`, without their indentation."""
    found = map(textwrap.dedent, re.findall(r'(?m)^    \S.*\n(?:\n*    .*\n)*', text))
    return [each for each in found if each.startswith(start)]


def block(text, start):
    [only] = blocks(text, start)
    return only


def python_with(pip_command, folder):
    """Runs a page's `pip install` in a new virtual environment, and returns its Python."""
    python = folder / 'venv/bin/python'
    subprocess.run([sys.executable, '-m', 'venv', folder / 'venv'], check=True)
    subprocess.run([python, '-m', *shlex.split(pip_command), '--quiet'], check=True)
    return python


def follow_cqlsh(session, cluster, home):
    """Types the input of a cqlsh session into the first node, and checks that cqlsh prints what the
    session shows. Returns the input."""
    lines = session.split('\n')
    typed = ''.join(line[len(PROMPTS[0]):] + '\n' for line in lines if line.startswith(PROMPTS))
    shown = ' '.join(line for line in lines if not line.startswith(PROMPTS))
    cqlsh = helenus.binary().with_name('cqlsh')
    done = subprocess.run([cqlsh, cluster.nodes[0], str(cluster.port)], input=typed, text=True,
                          capture_output=True, timeout=60, env={'HOME': str(home)})
    assert done.stderr == '' and done.stdout.split() == shown.split(), typed
    return typed
