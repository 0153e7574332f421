"""Faults for nodes that are started with faults.c preloaded:

    faults = Faults(tmp_path)
    faults.set(clock_ahead_s=7200)
    cluster.start(node, env=faults.environment)
    faults.set(clock_ahead_s=0)
"""

import contextlib
import mmap
import os
import pathlib
import subprocess

import helenus

# The members of struct faults, 64 bits each.
NAMES = ['clock_ahead_s', 'stuck_thread', 'disk_has_no_size', 'thread_has_stopped', 'page_bytes',
         'readahead_is_ignored', 'lmdb_version', 'data_sync_delay_us', 'trash_is_stuck']


class Faults:
    def __init__(self, directory):
        library, path = directory / 'faults.so', directory / 'faults'
        subprocess.run(['cc', '-shared', '-fPIC', '-O1', '-o', library, helenus.HERE / 'faults.c'],
                       check=True)
        path.write_bytes(bytes(8 * len(NAMES)))
        with open(path, 'r+b') as f:
            self.values = memoryview(mmap.mmap(f.fileno(), 0)).cast('q')
        # The address sanitizer wants to be the first library, and works as the second.
        sanitizer = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        self.environment = os.environ | {'LD_PRELOAD': str(library), 'HELENUS_FAULTS': str(path),
                                         'ASAN_OPTIONS': sanitizer}

    def set(self, **faults):
        for name, value in faults.items():
            self.values[NAMES.index(name)] = value

    def get(self, name):
        return self.values[NAMES.index(name)]

    @contextlib.contextmanager
    def stuck(self, pid, name):
        """That thread of the process stops meanwhile, and the others go on."""
        self.set(stuck_thread=next(int(t.name) for t in pathlib.Path(f'/proc/{pid}/task').iterdir()
                                   if (t / 'comm').read_text().strip() == name))
        try:
            yield
        finally:
            self.set(stuck_thread=0, thread_has_stopped=0)
