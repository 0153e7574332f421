"""The alerts and the dashboard that are installed, by promtool and against a node's /metrics."""

import json
import re
import subprocess
import urllib.request

import pytest

import helenus


def file(name):
    path = helenus.binary().parent.parent / 'watching' / name
    if not path.exists():
        pytest.skip(f'{path} was not built: cmake --build DIR --target programs')
    return path


def promtool(*words):
    done = subprocess.run(['promtool', *map(str, words)], capture_output=True, text=True,
                          timeout=60)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def queries():
    """Every expression of the dashboard as Prometheus gets it."""
    found = []

    def look(panels):
        for panel in panels:
            found.extend(t['expr'] for t in panel.get('targets', []))
            look(panel.get('panels', []))
    look(json.loads(file('grafana-dashboard.json').read_text())['panels'])
    return [q.replace('$instance', '.*').replace('$__rate_interval', '1m') for q in found]


@pytest.fixture
def families(node):
    """Name and items of what a node tells."""
    node.start()
    url = f'http://127.0.0.1:{node.admin_port}/metrics'
    with urllib.request.urlopen(url, timeout=30) as answer:
        text = answer.read().decode()
    return (set(re.findall(r'^# TYPE (\S+)', text, re.MULTILINE)),
            dict(re.findall(r'^helenus_health\{item="(\w+)"\} (\d)', text, re.MULTILINE)))


def test_every_name_is_there(families):
    names, items = families
    alerts, asked = file('prometheus-alerts.yml').read_text(), '\n'.join(queries())
    used = {re.sub('_bucket$', '', n) for n in re.findall(r'\b(?:helenus|process)_\w+', asked)}
    assert used == names
    assert set(re.findall(r'\{item="(\w+)"\}', alerts)) == set(items)
    assert len(items) > 20 and items['disk_full'] == '0'


@pytest.mark.slow
def test_each_alert_fires(tmp_path):
    alerts = file('prometheus-alerts.yml')
    promtool('check', 'rules', alerts)
    items = sorted(set(re.findall(r'\{item="(\w+)"\}', alerts.read_text())))
    tests = []
    for value, severity in ((1, 'warning'), (2, 'critical')):
        series, checks = [], []
        for item in items:
            name = 'Helenus' + ''.join(w.capitalize() for w in item.split('_'))
            summary = re.search(rf'alert: {name}\n.*?summary: "(.*?)"\n', alerts.read_text(),
                                re.DOTALL)[1].replace('{{ $labels.instance }}', 'a:1')
            labels = {'item': item, 'instance': 'a:1', 'severity': severity}
            series.append({'series': f'helenus_health{{item="{item}",instance="a:1"}}',
                           'values': f'0 0 {value}x10'})
            checks += [
                {'eval_time': '1m', 'alertname': name, 'exp_alerts': []},
                {'eval_time': '9m', 'alertname': name, 'exp_alerts': [{
                    'exp_labels': labels, 'exp_annotations': {
                        'summary': summary, 'description':
                        'nodetool health says there what is wrong and what to do'}}]}]
        tests.append({'interval': '1m', 'input_series': series, 'alert_rule_test': checks})
    ages = {'restorable_age': '0+60x30', 'base_age': '0+60x30', 'base_interval': '500x30'}
    tests.append({
        'interval': '1m',
        'input_series': [{'series': f'helenus_backup_{name}_seconds', 'values': values}
                         for name, values in ages.items()],
        'promql_expr_test': [
            {'expr': 'count(ALERTS{alertstate="firing"}) or vector(0)', 'eval_time': at,
             'exp_samples': [{'value': count}]}
            for at, count in (('20m', 0), ('21m', 1), ('22m', 2))]})
    path = tmp_path / 'tests.yml'
    path.write_text(json.dumps({'rule_files': [str(alerts)], 'evaluation_interval': '1m',
                                'tests': tests}))
    assert 'SUCCESS' in promtool('test', 'rules', path)


@pytest.mark.slow
def test_each_query_of_the_dashboard_is_one(tmp_path):
    found = queries()
    assert len(found) > 80
    assert all(q.startswith('1000 * ') for q in found if re.search('_time(stamp)?_seconds', q))
    path = tmp_path / 'queries.yml'
    path.write_text(json.dumps({'groups': [{'name': 'dashboard', 'rules': [
        {'record': f'q{i}', 'expr': q} for i, q in enumerate(found)]}]}))
    promtool('check', 'rules', path)
