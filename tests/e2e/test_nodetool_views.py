"""Every nodetool command that takes a table takes a materialized view, or says why it does not."""

import pathlib
import re
import subprocess

import pytest

import admin
from test_snapshots import content, fill, listed, nodetool, program

COMMANDS = pathlib.Path(__file__).parents[2] / 'tools/nodetool/commands.def'
VIEW = ('CREATE MATERIALIZED VIEW ks.{} AS SELECT k, c, v FROM ks.t '
        'WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY ({})')
EXPLANATION = 'ks.by_v is a materialized view of ks.t '

ACCEPTED = (
    'autorepair force ks by_v', 'cleanup ks by_v', 'compact ks by_v', 'datapaths ks.by_v',
    'disableautocompaction ks by_v', 'enableautocompaction ks by_v', 'flush ks by_v',
    'garbagecollect ks by_v', 'getcompactionthreshold ks by_v', 'getendpoints ks by_v text',
    'profileload ks by_v 1', 'recompress_sstables ks by_v', 'repair ks by_v', 'scrub ks by_v',
    'snapshot -t a -cf by_v ks', 'snapshot -t b -kt ks.by_v', 'statusautocompaction ks by_v',
    'tablehistograms ks by_v', 'tablehistograms ks.by_v', 'tablestats ks.by_v',
    'toppartitions ks by_v 1', 'upgradesstables -a ks by_v', 'verify -f ks by_v')
REFUSED = (
    'import ks by_v {directory}', 'refresh ks by_v', 'restorebackup {directory} ks.by_v',
    'restoresnapshot -t s -kt ks.t,ks.by_v', 'scrub -s ks by_v', 'forcecompact ks by_v 1')
# These do nothing, or refuse every table.
INDIFFERENT = (
    'getsstables ks by_v 1',
    'invalidatepermissionscache --keyspace ks --table by_v someone', 'relocatesstables ks by_v',
    'setcompactionthreshold ks by_v 4 32', 'sstablerepairedset ks by_v')
# This command has a meaning of its own for the entries of a view.
NOT_RESOLVED = ('rebuild_index',)


def run(node, line, **values):
    words = [word.format(**values) for word in line.split()]
    return subprocess.run([program(), '-p', str(node.admin_port), *words], capture_output=True,
                          text=True, timeout=120)


@pytest.fixture
def with_view(make_node):
    node = make_node('--materialized-views-enabled=true', '--auto-snapshot=false').start()
    c = node.connect()
    fill(c, tables=('t', 'u'), rows=20)
    c.query(VIEW.format('by_v', 'v, k, c'))
    return node, c


def commands_with_tables():
    rows = re.findall(r'^([A-Z]+)\((.*?), (?:[A-Z]+, )?"(.*?)"', COMMANDS.read_text(), re.M)
    taking, command = set(), None
    for kind, name, arguments in rows:
        if kind != 'OPTION':
            command = name
        if 'FLAG' not in name and re.search(r'\b(tables?|cfnames?|ktlist)\b', arguments):
            taking.add(command)
    return taking


def test_no_command_is_forgotten():
    assert commands_with_tables() == {line.split()[0]
                                      for line in ACCEPTED + REFUSED + INDIFFERENT + NOT_RESOLVED}


def test_commands_apply_to_the_base_table(with_view):
    node, _ = with_view
    for line in ACCEPTED:
        done = run(node, line)
        assert done.returncode == 0 and done.stderr.count(EXPLANATION) == 1, done
    for line in INDIFFERENT:
        done, of_table = run(node, line), run(node, line.replace('by_v', 't'))
        assert done.returncode == of_table.returncode and 'Unknown' not in done.stderr, done
    assert set(listed(node)) == {('a', 'ks', 't'), ('b', 'ks', 't')}
    assert 'Checked 1 table,' in nodetool(node, 'verify', '-f', 'ks', 'by_v', 't')
    assert 'covers all tables of ks' in run(node, 'cleanup ks t').stderr
    assert 'ks.typo' in nodetool(node, 'flush', 'ks', 'by_v', 'typo', status=1)
    assert re.findall(r'Table: (\w+)', nodetool(node, 'tablestats', 'ks.by_v')) == ['t']
    assert 'Table: t\n' in nodetool(node, 'tablestats', '-i', 'ks.by_v')
    nodetool(node, 'disableautocompaction', 'ks', 'by_v')
    for name, state in ('by_v', 'not running'), ('t', 'not running'), ('u', 'running'):
        assert nodetool(node, 'statusautocompaction', 'ks', name).strip() == state


def test_commands_that_change_rows_refuse_a_view(with_view, tmp_path):
    node, c = with_view
    nodetool(node, 'snapshot', '-t', 's', 'ks')
    nodetool(node, 'backup', str(tmp_path / 'backup'))
    c.query('TRUNCATE ks.t')
    for line in REFUSED:
        done = run(node, line, directory=tmp_path / 'backup')
        assert done.returncode == 1 and EXPLANATION + 'and has no rows' in done.stderr, done
    assert content(c) == []


def test_endpoints_of_a_view(make_cluster):
    cluster = make_cluster({'dc1': 2}, 'materialized_views_enabled=true')
    node = cluster.of('dc1')[0]
    c = cluster.wire(node)
    fill(c, rows=0)
    c.query(VIEW.format('by_v', 'v, k, c'))
    c.query(VIEW.format('by_both', '(v, k), c'))
    api = admin.Admin(node, cluster.directory / node / 'data')

    def ask(table, key):
        return api.get('getendpoints', keyspace='ks', table=table, key=key)

    assert len(ask('by_v', 'text')['endpoints']) == 2
    for k in range(8):
        assert ask('by_both', f'text:{k}') == ask('t', k)
