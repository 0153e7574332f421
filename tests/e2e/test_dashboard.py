"""The web dashboard in Chromium: its content, its layout and its repair console; and nodetool
canstop, which shares the replication panel's answer. Screenshots are left in pytest's tmp_path."""

import base64
import contextlib
import random
import re
import shutil

import pytest
from cassandra.auth import PlainTextAuthProvider
from cassandra.concurrent import execute_concurrent_with_args
from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.common.by import By

import admin
import dynamo
from clusters import eventually
from test_admin import ask, be_slow, slow_queries
from test_backup import nodetool


class Page(webdriver.Chrome):
    """The page changes every few seconds, so elements are found and used in one script."""

    def visit(self, node):
        self.get(f'http://{node}:7199/')
        eventually(lambda: self.texts('body[data-loaded]'), 30, 'the first answer')

    def texts(self, selector, what='textContent'):
        return self.execute_script('return [...document.querySelectorAll(arguments[0])]'
                                   '.map(e => e[arguments[1]])', selector, what)

    def click(self, selector):
        self.execute_script('document.querySelector(arguments[0]).click()', selector)

    def awaits(self, selector, text):
        def is_shown():
            self.execute_script('return refresh()')
            return any(text in shown for shown in self.texts(selector))
        eventually(is_shown, 60, f'{text!r} in {selector}', pause_s=0.3)

    def log_in(self, role, secret, outcome):
        if role:
            self.find_element(By.ID, 'role').clear()
            self.find_element(By.ID, 'role').send_keys(role)
        self.find_element(By.ID, 'secret').send_keys(secret + '\n')
        self.awaits('#operator, #outcome', outcome)

    def resize(self, width):
        self.execute_cdp_cmd('Emulation.setDeviceMetricsOverride', {
            'width': width, 'height': 900, 'deviceScaleFactor': 1, 'mobile': False})
        self.execute_script('show()')

    def check_layout(self, name):
        for width in 390, 1000, 1400, 1920:
            self.resize(width)
            shot = self.execute_cdp_cmd('Page.captureScreenshot', {'captureBeyondViewport': True})
            name.with_name(f'{name.name}-{width}.png').write_bytes(base64.b64decode(shot['data']))
            assert self.execute_script("""return [...document.querySelectorAll('section *')]
                .filter(e => !e.closest('svg') && e.getBoundingClientRect().right
                             > e.closest('section').getBoundingClientRect().right)
                .map(e => e.outerHTML.slice(0, 80))""") == [], width
            assert self.texts('html, .dc', 'scrollWidth') == self.texts('html, .dc', 'clientWidth')
            row, section = (130, 2200) if width == 390 else (50, 1400)
            assert max(self.texts('tr[data-node]', 'offsetHeight')) <= row, width
            assert max(self.texts('section', 'offsetHeight')) <= section, width


@pytest.fixture
def page(tmp_path):
    driver = shutil.which('chromedriver')
    assert driver, 'no Chromium: tools/setup installs it'
    options = webdriver.ChromeOptions()
    for argument in ('--headless=new', '--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage',
                     '--disable-background-networking', '--disable-component-update',
                     f'--user-data-dir={tmp_path}/profile', '--window-size=1300,1150',
                     '--hide-scrollbars'):
        options.add_argument(argument)
    options.accept_insecure_certs = True
    options.set_capability('goog:loggingPrefs', {'browser': 'ALL'})
    with Page(options=options, service=webdriver.ChromeService(executable_path=driver)) as browser:
        yield browser


def test_canstop(make_cluster):
    cluster = make_cluster({'dc1': 3})
    first, second, third = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'three')
    eventually(lambda: nodetool(first, 'status').count('UN ') == 3)
    assert f'{first} can be stopped' in nodetool(first, 'canstop')
    assert f'Do not stop {third}: keyspace three' in nodetool(first, 'canstop', second, third,
                                                              status=1)
    assert 'does not identify a node' in nodetool(first, 'canstop', 'nosuch', status=1)
    assert 'does not exist' in nodetool(first, 'canstop', '-k', 'nosuch', status=1)
    cluster.keyspace(session, 'two', dc1=2)
    said = nodetool(first, 'canstop', status=1)
    assert 'keyspace two' in said and 'it has replication factor 2 in dc1' in said
    assert 'Waiting will not help' in said and ' -k' in said
    assert 'stop fewer nodes' in nodetool(first, 'canstop', '-k', 'three', second, third, status=1)
    nodetool(first, 'canstop', '-k', 'three', '-k', 'system')
    nodetool(third, 'disablegossip')
    assert 'gossip is disabled' in nodetool(third, 'canstop', status=1)
    eventually(lambda: 'DN ' in nodetool(first, 'status'))
    said = nodetool(first, 'canstop', '-k', 'three', status=1)
    assert 'keyspace three' in said and 'Waiting will not help' not in said
    nodetool(first, 'canstop', '-k', 'three', third)


def test_canstop_with_more_ranges_than_one_turn_takes(make_cluster):
    cluster = make_cluster({'dc1': 1}, 'num_tokens=1024')
    node, = cluster.nodes
    session = cluster.session(node, schema_metadata_enabled=False, token_metadata_enabled=False)
    for factor in range(1, 23):
        cluster.keyspace(session, f'ks{factor}', dc1=factor)
    assert nodetool(node, 'canstop', status=1).count('Do not stop') == 22


@pytest.mark.slow
def test_the_page_of_two_datacenters(make_cluster, page, tmp_path):
    cluster = make_cluster({'a': 1, 'b': 1}, 'materialized_views_enabled=true')
    node, _ = cluster.nodes
    session = cluster.session(node)
    for factor in range(1, 10):  # more replications than the page offers
        session.execute(f"CREATE KEYSPACE b{factor} WITH replication = "
                        f"{{'class': 'NetworkTopologyStrategy', 'b': {factor}}}")
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v int)')
    session.execute('CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE k IS NOT NULL '
                    "AND v IS NOT NULL PRIMARY KEY (v, k) WITH directory = 'on'")
    session.execute('INSERT INTO ks.t (k) VALUES (1) IF NOT EXISTS')
    page.visit(node)
    assert page.texts('#ownership [aria-pressed=true]') == ['ks']
    assert page.texts(f'tr[data-node="{node}"] [data-label=owns]') == ['100.0 %']

    page.awaits('#tables', 'ks (Paxos state)')
    page.awaits('#tables', 'ks (view directory of by_v)')
    page.click('[data-keyspace=ks] button')
    page.awaits('#repair .heat', 'ks (Paxos state)')
    readable = page.texts('main')[0] + ' '.join(page.texts('main [title]', 'title'))
    assert 'helenus_rounds' not in readable and '-directory-' not in readable

    assert 'metadata voters' not in page.texts('#items')[0]
    page.click('#items .tools button:last-child')
    assert 'metadata voters' in page.texts('#items li.ok')[0]

    values, times = page.execute_script("""const { history } = last.o;
        history.at_s = [last.o.now_s - 900, last.o.now_s];
        for (const kind of KINDS)
          history[kind] = { rate: [0, 2700], p50_us: [90, 130], p99_us: [null, 1.5e6] };
        history.failures = history.hints = [0, 0];
        show();
        return [[...document.querySelectorAll('#charts .values')]
          .map(axis => [...axis.children].map(label => label.textContent.replace('\\xa0', ' '))),
          $('charts').querySelector('.times').innerText]""")
    assert values == [['3 k/s', '1.5 k/s', '0/s'], ['200 µs', '100 µs', '0 µs'],
                      ['2 s', '1 s', '0 µs'], ['2/s', '1/s', '0/s']]
    assert re.fullmatch(r'(\d\d:\d[05]\s*){3,4}', times)

    page.check_layout(tmp_path / '2-datacenters')
    page.resize(390)
    assert len(page.texts('nav a')) == len(page.texts('main section:not([data-total])'))
    for link in page.find_elements(By.CSS_SELECTOR, 'nav a'):
        link.click()
        top, links_end = page.execute_script("""return [
            document.querySelector(`${location.hash} h2`).getBoundingClientRect().top,
            $('bar').getBoundingClientRect().bottom]""")
        assert 0 < links_end <= top < 880, link.text


# Answers the request for events with window.answer, or fails it if that is null.
MOCKED_EVENTS = """
const real = ask;
window.asked = 0;
ask = async command => {
  if (command !== 'events?run_on=all') return real(command);
  asked++;
  if (!answer) throw new Error('status 503');
  return JSON.stringify(answer);
};
"""


@pytest.mark.long
def test_the_timeline_of_events(make_cluster, page, tmp_path):
    node, = make_cluster({'dc1': 1}).nodes
    page.visit(node)
    eventually(lambda: page.execute_script('return timeline.next_at < Infinity'))
    page.execute_script('window.answer = null;' + MOCKED_EVENTS)

    def answer_with(answer):
        page.execute_script('answer = arguments[0]; timeline.next_at = 0; return refreshEvents()',
                            answer)

    def event(kind, text, nodes_count=1):
        return {'at_ms': 1_700_000_000_000, 'node': '192.0.2.1:7000', 'nodes_count': nodes_count,
                'level': 'warn' if 'down' in text else 'info', 'kind': kind, 'text': text}

    def rows():
        return list(zip(page.texts('#events [data-label=event]'),
                        page.texts('#events [data-label="reported by"]')))
    answer_with({'events': [event('node', 'X is up'), event('node', 'X is down', 3),
                            *[event('repair', '<img src=x> ' + 'w' * 80)] * 20],
                 'nodes_count': 3, 'missing': [{'address': '192.0.2.4', 'error': '<img src=x>'}]})
    of_nodes = [('X is up', '192.0.2.1:7000'), ('X is down', '3 nodes')]
    assert rows()[:2] == of_nodes and len(rows()) == 15 and len(page.texts('#events .warn')) == 1
    assert page.texts('#missing-events') == ['No report from 192.0.2.4 (<img src=x>).']
    page.check_layout(tmp_path / 'events')
    page.click('#events table + .tools button')
    assert len(rows()) == 22 and not page.texts('img')
    assert page.texts('#events button')[:3] == ['all', 'node', 'repair']
    page.click('#events button:nth-child(2)')
    assert rows() == of_nodes

    answer_with(None)
    assert 'could not be updated: status 503' in page.texts('#events')[0] and rows() == of_nodes
    assert page.execute_script("""timeline.next_at = asked = 0;
        return refresh().then(refresh).then(refresh).then(() => asked)""") == 1
    assert not page.texts('body.stale')


# Turns the node's answers into those of a busy cluster of 60 nodes during an upgrade.
SIXTY_NODES = """
const real = ask;
window.elapsed_s = 0;
const start_s = last.o.now_s;
ask = async command => {
  const x = JSON.parse(await real(command)), done = 0.25 + elapsed_s / 2400;
  if (command === 'overview') {
    const own = x.members.find(m => m.self);
    x.now_s = start_s + elapsed_s;
    x.members = Array.from({ length: 60 }, (_, i) => ({ ...own, self: i === 0, up: i !== 58,
      host_id: `${i}`, address: `192.0.2.${100 + i}`, dc: `dc${1 + i % 3}`,
      rack: `eu-west-1${'abcd'[i % 4]}`, version: `1.${i % 2}.0+1234.g0123456789abcdef.modified`,
      load_bytes: 9e11, clock_behind_s: 0.012,
      free_bytes: 9e11, troubles: {}, vitals: { reads: 123456, writes: 65432, p99_us: 12000,
        rss_mib: 2e5, cores: 64, cpu_percent: 4000 },
      ...(i === 57 && { state: 'JOINING', progress: '<img src=x>', fraction: done }) }));
    x.ownership.forEach(k => { k.owns = x.members.map(() => 15); });
    x.repair = Array.from({ length: 40 }, (_, k) => ({ ...x.repair[0], keyspace: `tenant_${k}`,
      gc_grace_s: 864000, oldest_s: x.now_s - 31 * k * 800,
      bins: x.repair[0].bins.map((_, i) => i % 7 > 0 && x.now_s - i * k * 800) }));
  }
  if (command.startsWith('maintenance')) {
    const ks = x.keyspaces.ks, host_id = x.nodes[0].host_id;
    x.keyspaces = Object.fromEntries(Array.from({ length: 40 }, (_, k) => [`tenant_${k}`, {
      next: ks.next, forced: k % 2 * 960, oldest: { at: start_s - 31 * k * 800 },
      parts: ks.parts.map((_, i) => ['things', i * k * 800, 864000, true]) }]));
    x.keyspaces.tenant_1.failed = { table: 'things', at: start_s, error: '<img src=x>', host_id };
    x.tasks = { 'Secondary index build of ks.things': { fraction: done, shards: 1 } };
    x.missing = Array(20).fill({ address: '192.0.2.158', error: '<img src=x>' });
  }
  return JSON.stringify(x);
};
return refresh();
"""


@pytest.mark.long
def test_the_page_of_a_cluster(make_cluster, page, tmp_path):
    cluster = make_cluster({'dc1': 3, 'dc2': 3}, 'slow_query_log_timeout=1ms')
    address, second, *_, other = cluster.nodes
    session = cluster.session(address)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.things (k int PRIMARY KEY, v int)')
    eventually(lambda: be_slow(session, 'ks.things') or slow_queries(address), 30, 'a slow query')
    nodetool(address, 'repair', 'ks')
    cluster.kill(other)
    page.visit(address)
    texts = page.texts
    page.awaits('#members tr.down', other)
    assert texts(f'tr.up[data-node="{address}"]')
    version = admin.Admin(address, tmp_path).get('version')['version']
    assert texts('#members h3') == [f'dc1 3 nodes in 1 rack · version {version}',
                                    f'dc2 3 nodes in 1 rack · 1 down · version {version}']
    assert len(texts('#ring path')) == 6 and other in texts('#items')[0]
    page.awaits('#replication', 'any one node')
    assert texts('#replication .failed') == ['ALL fails', 'ALL fails']
    assert texts('#replication [data-label="can be stopped"]') == ['any one node', 'none']
    page.awaits('#repair p', 'Automatic repair: on (5 nodes)')
    assert texts('#missing') == [f'No report from {other} (it is down).']
    page.awaits('#events tr.warn', f'{other}:7000 (dc2, rack1) is down5 nodes')
    assert texts('#missing-events') == texts('#missing')
    assert texts('#trips td:first-child') == ['dc1 \u2013 dc2', 'within dc1', 'within dc2']
    assert len(texts('[data-keyspace=ks] path.a0')) == 32
    page.click('[data-keyspace=ks] button')
    assert len(texts('#repair tr[data-table="ks.things"] td.cell')) == 32
    assert len(texts('#charts .chart')) == 4
    eventually(lambda: texts('#charts path.read[d^=M]'), 60, 'a first sample', pause_s=0.3)

    def time_under_the_pointer():
        with contextlib.suppress(StaleElementReferenceException):
            webdriver.ActionChains(page).move_to_element(
                page.find_element(By.CSS_SELECTOR, '#charts svg')).perform()
            return ':' in texts('#charts h3 span')[0]
    eventually(time_under_the_pointer, 10, 'the time under the pointer')
    assert texts(f'tr[data-node="{second}"] a', 'href') == [f'http://{second}:7199/']
    assert texts('#members td[data-label=owns]') == ['100.0 %'] * 6
    assert texts('#ring-legend p')[:3] == ['dc1 (outer):rack1', 'dc2 (inner):rack1', 'node is down']
    page.awaits(f'tr[data-node="{second}"] [data-label=CPU]', '%')
    assert '/s' in texts('[data-total=reads] strong')[0]
    assert 'ks.things' in texts('#tables td') and 'Python' in texts('#clients')[0]
    assert any('"<img src=x>"' in text for text in texts('#slow code'))
    token = (cluster.directory / address / 'data/admin.token').read_text().strip()
    page.log_in(None, token, 'Logged in as owner')
    page.click('[data-keyspace=ks] [data-command=repair]')
    page.awaits('[data-keyspace=ks] .bad[data-fact=Manual]', other)
    page.check_layout(tmp_path / '6-nodes')

    page.execute_script(SIXTY_NODES)
    page.awaits('#running', '25\xa0%; <img src=x>')
    page.execute_script('elapsed_s = 600')
    page.awaits('#running', '50\xa0%, about 20\xa0min left; <img src=x>')
    page.awaits('#running', '50\xa0%, about 20\xa0min left; running on 1 shard')
    assert texts('[data-fact=Failed]')[0].endswith(': <img src=x>')
    page.check_layout(tmp_path / '60-nodes')
    assert len(texts('tr[data-node]')) == 30 and texts('#members tr.down')
    page.click('.dc button')
    assert len(texts('td[data-label=version]')) == 40 and not texts('img')
    assert [x for x in page.get_log('browser') if x['level'] in ('SEVERE', 'WARNING')] == []


@pytest.mark.slow
def test_the_page_of_one_node_with_a_backup(make_cluster, page, tmp_path):
    cluster = make_cluster({'dc1': 1}, f'dynamodb_port={dynamo.PORT}')
    node, = cluster.nodes
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.things (k int PRIMARY KEY, v int)')
    db = dynamo.client(dynamo.url_of(node))
    dynamo.create(db, 'prod-orders')
    nodetool(node, 'backup', '--continuous', str(tmp_path / '<img src=x>'))
    page.visit(node)
    page.awaits('[data-fact="Restorable up to"]', 'ago')
    assert '<img src=x>' in page.texts('#backups')[0] and not page.texts('img')
    db.list_tables()
    page.awaits('#clients tr', 'DynamoDB')
    assert any('DynamoDB' in row and 'Boto3' in row for row in page.texts('#clients tr'))
    page.awaits('#tables tr', 'prod-orders')
    page.check_layout(tmp_path / '1-node')
    nodetool(node, 'drain')
    page.awaits('#replication', 'this node is drained')


@pytest.mark.slow
def test_the_repair_console(make_cluster, page):
    cluster = make_cluster({'dc1': 2}, 'authenticator=PasswordAuthenticator',
                           'authorizer=CassandraAuthorizer', 'audit_logging_options.enabled=true',
                           'ignore_missed_writes=true')
    node, other = cluster.nodes
    session = cluster.session(node, auth_provider=PlainTextAuthProvider('cassandra', 'cassandra'))
    cluster.keyspace(session, 'ks')
    session.execute('CREATE TABLE ks.things (k int PRIMARY KEY, v blob)')
    session.execute("CREATE ROLE op WITH LOGIN = true AND PASSWORD = 'sésame'")
    page.visit(node)
    page.awaits('[data-keyspace=ks] [data-fact=Next]', 'things, due')
    page.log_in('op', 'sésame', 'no EXECUTE permission')
    page.log_in('nobody', 'wrong', 'incorrect')
    assert not page.texts('[data-command]')
    session.execute('GRANT EXECUTE ON ALL MBEANS TO op')
    page.log_in('op', 'sésame', 'Logged in as op')
    page.click('[data-command=pause]')
    page.awaits('#repair p', 'Automatic repair: paused (2 nodes)')
    page.click('[data-keyspace=ks] [data-command=force]')
    page.awaits('[data-keyspace=ks] [data-fact=Requested]', '1 range left')
    assert page.texts('[data-keyspace=ks] [data-fact=Next]')[0].endswith('(paused)')
    page.click('[data-keyspace=ks] [data-command=cancel]')
    page.awaits('#outcome', 'was cancelled')
    page.click('[data-command=resume]')
    page.awaits('#repair p', 'Automatic repair: on (2 nodes)')
    assert not page.texts('[data-fact=Requested]')
    start, manual = '[data-keyspace=ks] [data-command=repair]', '[data-fact=Manual]'
    page.click(start)
    page.awaits(manual, 'completed')

    # The other node coordinates a repair, which is throttled so that it lasts.
    nodetool(node, 'disablehandoff')
    cluster.stop(other)
    insert = session.prepare('INSERT INTO ks.things (k, v) VALUES (?, ?)')
    for k in range(200):
        session.execute(insert, (k, bytes(100_000)))
    cluster.start(other)
    nodetool(other, 'setstreamthroughput', '1')
    eventually(lambda: 'DN ' not in nodetool(other, 'status'))
    admin.Admin(other, cluster.directory / other / 'data').repair_begin('ks')
    page.awaits('[data-keyspace=ks] [data-fact=Running]', f'on {other}')
    page.click('[data-keyspace=ks] [data-command=repair_cancel]')
    page.awaits(manual, 'cancelled')
    eventually(lambda: f'op at {node}: repair_cancel finished' in cluster.log_text(other))

    # What another site can make a browser send is refused, even with the right password.
    login = {'Authorization': 'Basic ' + base64.b64encode('op:sésame'.encode()).decode()}
    for headers in ({'Content-Type': 'text/plain'},
                    {'Content-Type': 'application/json', 'Origin': 'http://other.example'}):
        for command in 'repair?keyspace=ks', 'repair_cancel?all', 'autorepair?action=pause':
            assert ask(None, f'/api/v1/{command}', 'POST', {**login, **headers}, host=node,
                       port=7199)[0] == 403
    session.execute('REVOKE EXECUTE ON ALL MBEANS FROM op')
    page.click(start)
    page.awaits('#outcome', 'no EXECUTE permission')
    page.click('#logout')
    assert not page.texts('[data-command]')

    def audited(user='op'):
        return {field for file in cluster.directory.rglob('audit/audit-*')
                for line in file.read_text().splitlines() if f'user:{user}|' in line
                for field in line.split('|')}
    eventually(lambda: audited() >= {'type:REPAIR', 'type:CANCEL_REPAIR', 'type:AUTO_REPAIR',
                                     'type:UNAUTHORIZED_ATTEMPT'})
    assert 'type:LOGIN_ERROR' in audited('nobody')


@pytest.mark.long
@pytest.mark.timeout(600)
def test_the_progress_of_a_join(make_cluster, page):
    """The rows compress to about 15 MiB, so the join takes a minute."""
    cluster = make_cluster({'dc1': 2}, 'stream_throughput_outbound=256KiB/s', 'shards=2',
                           'memtable_heap_space=8MiB', start=False)
    first, late = cluster.nodes
    cluster.start(first)
    session = cluster.session(first)
    session.execute("CREATE KEYSPACE ks WITH replication = "
                    "{'class': 'NetworkTopologyStrategy', 'dc1': 1}")
    session.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v blob)')
    insert, draw = session.prepare('INSERT INTO ks.t (k, v) VALUES (?, ?)'), random.Random(1)
    execute_concurrent_with_args(
        session, insert, ((k, draw.randbytes(200) + bytes(1300)) for k in range(80_000)))
    nodetool(first, 'flush')
    page.visit(first)
    cluster.run('start', '--timeout', '1', late, check=False)
    page.awaits('#running', 'left; its ranges are being streamed')
    fractions = []

    def has_joined():
        members = admin.Admin(first, cluster.directory).get('overview')['members']
        fractions.extend(m['fraction'] for m in members if m['fraction'] is not None)
        return all(m['state'] == 'NORMAL' for m in members)
    eventually(has_joined, 300, pause_s=1)
    # The last report is up to ten seconds old, and the new node's pages are fuller.
    assert len(set(fractions)) >= 3 and 0.4 < max(fractions) < 0.99
