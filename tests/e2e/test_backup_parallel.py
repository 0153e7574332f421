"""Backups keep many requests in flight, so that the latency of a store does not limit them."""

import contextlib
import threading
import time

import pytest

import clusters
from object_stores import Proxy, error
from test_backup import digest, load, nodetool
from test_backup_s3 import LOCATION, make, mock, own_environment  # noqa: F401
from test_backup_time import OFTEN, moment, turn_on, wait_for_archive

pytestmark = [pytest.mark.timeout(600), pytest.mark.slow]


@pytest.fixture
def proxy(mock):  # noqa: F811
    with contextlib.closing(Proxy(mock)) as server:
        yield server


@pytest.mark.long
def test_a_table_is_split_by_token_range(make, mock, proxy):  # noqa: F811
    _, node, session = make(proxy.url, 'loops=2', megabytes=100)
    puts, enough, waits = [], threading.Event(), []

    def refuse_later_pieces(q):
        if q.command != 'PUT' or '/pieces/' not in q.path:
            return None
        puts.append(q.path)
        if len(puts) > 17:  # the first piece, and the batches of two steps
            enough.set()
        elif len(puts) > 1:
            waits.append(enough.wait(25))
        return error(403, 'AccessDenied') if len(puts) > 50 else None
    proxy.always = refuse_later_pieces
    assert '--resume' in nodetool(node, 'backup', '-t', 'a', LOCATION, status=1)
    assert waits and all(waits)
    proxy.always = None
    assert ' 4000 rows' in nodetool(node, 'backup', '--resume', LOCATION)
    nodetool(node, 'restorebackup', '--into', 'ks.copy', LOCATION, 'ks.t')
    assert digest(session, 'ks.copy') == digest(session, 'ks.t')
    session.execute('DROP TABLE ks.copy')

    # The pieces and their list do not depend on how many steps run at once.
    nodetool(node, 'backup', LOCATION)
    stored = {key for key in mock.objects if '/pieces/' in key}
    nodetool(node, 'setbackupthroughput', '1000')
    assert '; 0 of ' in nodetool(node, 'backup', LOCATION)
    assert stored and stored == {key for key in mock.objects if '/pieces/' in key}


def test_chunks_of_the_log_are_sent_at_once(make, proxy):  # noqa: F811
    _, node, session = make(proxy.url, OFTEN, 'loops=2', 'commitlog_segment_size=1MiB')
    turn_on(node, LOCATION)
    refused, parts, last_parts = {0, 1}, [], []

    def refuse_parts(q):
        if q.command != 'PUT' or '/logs/' not in q.path:
            return None
        begin, end, part, *_ = (int(n, 16) for n in q.path.rpartition('/')[2].split('-'))
        (parts if begin == end else last_parts).append(part)
        return error(403, 'AccessDenied') if part in refused else None
    proxy.always = refuse_parts
    clusters.eventually(lambda: 'cannot be archived' in nodetool(node, 'backupstatus'), 60)
    last_parts.clear()
    load(session, 'ks.u', 5)
    at = moment()
    clusters.eventually(lambda: 3 in parts, 60, 'parts that do not wait for the first')
    refused, before = {1}, parts.count(1)
    clusters.eventually(lambda: parts.count(1) > before + 3, 60, 'further attempts')
    assert not any(last_parts)
    proxy.always = None
    wait_for_archive(node, time.time())
    nodetool(node, 'restorebackup', '--time', at, '--into', 'ks.copy', LOCATION, 'ks.u')
    assert digest(session, 'ks.copy') == digest(session, 'ks.u')
