"""Random statements give the same responses and leave the same data as in a real Cassandra, apart
from the documented differences. See tests/golden/README.md."""

import os
import pathlib
import re
import shutil

import pytest

from sstables import record
from test_manual import MANUAL

import intended  # isort: skip (helenus.py finds these)
import random_statements  # isort: skip

# Addresses that no other test uses.
NODES = {'5.0.9': 216, '6.0-alpha2': 217}
SEED = int(os.environ.get('RANDOM_SEED', 1))
STATEMENTS = int(os.environ.get('RANDOM_STATEMENTS', 3000))


def test_the_manual_lists_exactly_the_intended_differences():
    page = (MANUAL / 'reference-cql-differences.md').read_text()
    section = page.split('\n## CQL that behaves differently\n')[1].split('\n## ')[0]
    items = [' '.join(x.split()) for x in re.findall(r'^- .*(?:\n  .*)*', section, re.M)]
    quoted = []
    for name, entry in intended.INTENDED.items():
        found = [item for item in items if entry.manual in item]
        assert len(found) == 1, name
        quoted += found
    assert sorted(quoted) == sorted(items)


def test_each_expected_failure_of_the_goldens_is_an_intended_difference():
    text = pathlib.Path(intended.__file__).with_name('expected_failures.txt').read_text()
    for group in text.split('\n\n')[1:]:
        name = re.match(r'# \[([\w-]+)\]', group)
        assert name and name[1] in intended.INTENDED, group


@pytest.mark.parametrize('statement, theirs', [
    ('DELETE FROM t0 WHERE p0 = 1 AND c0 > null;', 'error WriteTimeout 0x1100'),
    ('BEGIN BATCH INSERT INTO t0 (p0, c0) VALUES (1, 1) IF NOT EXISTS; '
     'DELETE FROM t0 WHERE p0 = 1 AND c0 = 1; APPLY BATCH;', 'void')])
def test_no_rule_excuses_a_wrong_deletion(statement, theirs):
    case = intended.Case(5, statement, theirs, 'void', None, True, schema='', writes='')
    assert intended.name_of(case) is None


@pytest.mark.parametrize('kind', [random_statements.Generator, random_statements.Generator6])
def test_a_seed_repeats_its_statements(kind):
    def text(seed):
        generator = kind(seed)
        return random_statements.text_of(
            generator.schema() + [generator.statement() for _ in range(300)])
    assert text(1) == text(1) != text(2)


@pytest.fixture
def cassandra(release, tmp_path):
    if not shutil.which('mvn'):
        pytest.skip('needs Java and Maven')
    # The counter cache brings deleted counts back.
    real = record.Cassandra(tmp_path / 'cassandra', 'data', NODES[release], release=release,
                            settings='counter_cache_size: 0MiB\n')
    real.env |= {'HEAP': '1G', 'EXTRA_JVM': '-Dcassandra.unsafesystem=true -XX:TieredStopAtLevel=1 '
                                            '-Dcassandra.test.flush_local_schema_changes=false'}
    try:
        real.run('up')
        yield real
    finally:
        real.run('down')


@pytest.mark.long
@pytest.mark.unsanitized('most of the time is spent in Cassandra')
@pytest.mark.timeout(600 + STATEMENTS // 5)
@pytest.mark.parametrize('release', NODES)
def test_random_statements_agree_with_cassandra(cassandra, make_cluster, tmp_path):
    for nodes in 1, 3:
        cluster = make_cluster({'dc': nodes}, 'materialized_views_enabled=true',
                               'auto_snapshot=false')
        comparison = random_statements.Comparison(
            (cassandra.host, 9042), [(node, 9042) for node in cluster.of('dc')], tmp_path)
        comparison.run(SEED * 10 + nodes, STATEMENTS)
        print(comparison.summary())
        assert not comparison.found, '\n'.join(x.read_text() for x in tmp_path.glob('*.cql'))
        assert comparison.counts['refused'] < comparison.counts['statements'] / 2
