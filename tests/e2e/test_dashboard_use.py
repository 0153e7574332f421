"""The web dashboard while it is used: by keyboard, on a phone, over HTTPS, and during outages and
repairs. What it shows follows the cluster, and what the user is doing is not disturbed."""

import random
import re
import urllib.request

import pytest
from cassandra.concurrent import execute_concurrent_with_args
from selenium.webdriver import ActionChains, Keys

from clusters import eventually
from test_admin_closed import node as closed_node  # noqa: F401
from test_backup import nodetool
from test_dashboard import page  # noqa: F401

pytestmark = pytest.mark.slow
# ruff: noqa: F811
TABLE = 'CREATE TABLE {} (k int PRIMARY KEY, v blob)'
NO_CATCHING_UP = 'ignore_missed_writes=true', 'hinted_handoff_enabled=false'


def open_page(page, cluster, node):
    page.visit(node)
    token = (cluster.directory / node / 'data/admin.token').read_text().strip()
    page.log_in(None, token, 'Logged in')


def start(make_cluster, page, nodes, *settings):
    """Returns a cluster with the table ks.things, and a session. The page is logged in."""
    cluster = make_cluster({'dc1': nodes}, *settings)
    node = cluster.nodes[0]
    session = cluster.session(node)
    cluster.keyspace(session, 'ks')
    session.execute(TABLE.format('ks.things'))
    open_page(page, cluster, node)
    return cluster, session


def refresh(page):
    page.execute_script('timeline.next_at = Math.min(timeline.next_at, 0); return refresh()')


def is_in_view(page, selector):
    return page.execute_script("""const e = document.querySelector(arguments[0]);
        const box = e.getBoundingClientRect();
        return e.contains(document.elementFromPoint(box.left + 5, box.top + box.height / 2))""",
                               selector)


@pytest.mark.long
def test_an_outage(make_cluster, page, tmp_path):
    cluster, session = start(make_cluster, page, 3)
    node, holder, third = cluster.nodes
    cluster.kill(third)
    page.awaits('#members tr.down', third)
    cluster.session(holder).execute('INSERT INTO ks.things (k) VALUES (1)')
    page.awaits('#hints tr', f'{third}{holder}1')
    assert page.texts('#missing-hints') == [f'No report from {third} (it is down).']

    cluster.kill(holder)
    page.awaits('#events tr.warn', 'LOCAL_QUORUM in datacenter dc1 is lost for keyspace ks')
    assert {'ONE', 'QUORUM fails'} <= set(page.texts('#replication .level'))
    page.awaits('#hints', 'No hints are pending on the nodes that report')
    page.awaits('#running', 'No operations are running on the nodes that report')
    page.check_layout(tmp_path / 'outage')
    page.execute_script('getSelection().selectAllChildren(document.querySelector(arguments[0]))',
                        f'tr[data-node="{third}"] .clipped')
    cluster.start(holder, third)
    for each in holder, third:
        page.awaits('#members tr.up', each)
    assert page.execute_script('return getSelection().toString()') == 'rack1'
    page.awaits('#events tr', 'LOCAL_QUORUM in datacenter dc1 is regained for keyspace ks')
    page.awaits('#events tr.gap', third)
    page.click('#events button[data-key*=replication]')
    assert sorted(page.texts('#events tr.gap td:last-child')) == [f'{holder}:7000', f'{third}:7000']
    assert len(page.texts('#events tr.warn')) == 1, 'a node that starts has lost no quorum'

    page.awaits('#status', 'healthy')
    cluster.kill(node)
    page.awaits('#status.error', 'no answer')
    page.click('#tables button')
    assert page.texts('body.stale #status.error')[0].startswith('no answer')
    cluster.start(node)
    page.awaits('body:not(.stale) #status', '')


def test_a_node_that_hangs(make_cluster, page):
    """The page does not claim health until its question times out, which here it never does."""
    cluster = make_cluster({'dc1': 1})
    page.visit(cluster.nodes[0])
    page.execute_script('AbortSignal.timeout = () => undefined; return refresh()')
    cluster.pause()
    eventually(lambda: page.texts('body.stale #status:not(.ok)') == ['waiting for an answer'])
    cluster.resume()
    eventually(lambda: page.texts('body:not(.stale) #status.ok'))


def test_following_the_repair_of_a_dropped_keyspace(make_cluster, page):
    """Its name is that of a property which all objects of JavaScript have."""
    page.visit(make_cluster({'dc1': 1}).nodes[0])
    assert 'has ended' in page.execute_script(
        "return forcedRepair('constructor', { units: 1 }).follow(last).text")


def test_the_node_dies_while_a_repair_is_followed(make_cluster, page):
    cluster = make_cluster({'dc1': 1})
    page.visit(cluster.nodes[0])
    page.execute_script("outcome = { follow: () => ({ fraction: 0.5, text: 'runs' }) }; show()")
    page.awaits('#outcome', 'runs')
    cluster.kill()
    page.awaits('#outcome.bad', 'cannot be followed')
    cluster.start()
    page.awaits('#outcome:not(.bad)', 'runs')


def test_keyspaces_with_equal_replication_share_a_row(make_cluster, page):
    """Also if a name comes before those of the older keyspaces."""
    cluster, session = start(make_cluster, page, 2)
    for name in 'first', 'third':
        cluster.keyspace(session, name)
    page.awaits('#replication', 'third')
    assert page.texts('#replication td:first-child') == ['first, ks, third']


def test_the_page_of_a_node_that_has_left(make_cluster, page, tmp_path):
    cluster = make_cluster({'dc1': 2})
    node = cluster.nodes[1]
    page.visit(node)
    nodetool(node, 'decommission', '--force')
    page.awaits(f'tr[data-node="{node}"]', 'has left')
    assert page.texts('#items li strong') == ['this node was decommissioned and has left the cluster']
    assert 'leaving' not in page.texts('main')[0]
    page.check_layout(tmp_path / 'left')
    for each, is_ready in zip(cluster.nodes, (1, 0), strict=True):
        with urllib.request.urlopen(f'http://{each}:7199/metrics') as answer:
            assert f'\nhelenus_ready {is_ready}\n' in answer.read().decode()


def test_tab_goes_on_from_a_button_that_is_gone(make_cluster, page):
    def tab():
        ActionChains(page).send_keys(Keys.TAB).perform()
        return page.texts(':focus')
    start(make_cluster, page, 2)
    assert tab() == ['Log out']
    page.awaits('[data-command=pause]', 'Pause')
    page.execute_script("document.querySelector('[data-command=pause]').focus()")
    ActionChains(page).send_keys(Keys.ENTER).perform()
    page.awaits('#repair p', 'Automatic repair: paused (2 nodes).')
    assert tab() == ['Resume']


def test_a_node_without_gossip(make_cluster, page):
    node, = make_cluster({'dc1': 1}).nodes
    page.visit(node)
    nodetool(node, 'disablegossip')
    page.awaits('#members tr.down', node)
    assert page.texts('#status') == ['warning'] and 'enablegossip' in page.texts('#items')[0]
    nodetool(node, 'enablegossip')
    page.awaits('#status', 'healthy')


def test_a_tab_that_was_hidden(make_cluster, page):
    """Its figures are marked as old from the moment at which it is shown."""
    page.visit(make_cluster({'dc1': 1}).nodes[0])
    page.minimize_window()
    eventually(lambda: page.execute_script(
        'return document.hidden && performance.now() - last.at > 11000'), pause_s=0.3)
    page.execute_script("""document.addEventListener('visibilitychange',
        () => { window.atFirst = [document.body.className, $('status').textContent]; })""")
    page.maximize_window()
    assert eventually(lambda: page.execute_script('return window.atFirst')) == [
        'stale', 'waiting for an answer']
    eventually(lambda: page.texts('body:not(.stale) #status.ok'))


# Begins a refresh and holds its result back. release() lets it succeed, or fail with an error, and
# returns the badge at that moment.
HELD_BACK = """
const real = askAll;
let answers, settle;
askAll = (...args) => {
  answers = real(...args);
  return new Promise((pass, fail) => { settle = e => e ? fail(new Error(e)) : pass(answers); });
};
const held = refresh();
askAll = real;
window.release = error => { settle(error); return held.then(() => $('status').textContent); };
return answers.then(() => null);
"""


def test_answers_out_of_order(make_cluster, page):
    cluster = make_cluster({'dc1': 1})
    page.visit(cluster.nodes[0])
    page.execute_script(HELD_BACK)
    refresh(page)
    assert page.execute_script("return release('timed out')") == 'healthy'
    page.execute_script(HELD_BACK)
    cluster.kill()
    page.awaits('#status', 'no answer')
    assert page.execute_script('return release()').startswith('no answer')


def test_keyboard_phone_and_links(make_cluster, page):
    cluster, session = start(make_cluster, page, 2)
    size = '#tables button:last-of-type'
    page.execute_script("document.querySelector('#tables button').focus()")
    ActionChains(page).send_keys(Keys.TAB).perform()
    session.execute(TABLE.format('ks.more'))
    page.awaits('#tables', 'ks.more')
    ActionChains(page).send_keys(Keys.ENTER).perform()
    assert page.texts(f'{size}[aria-pressed=true]:focus') == ['size']

    # A card comes before the one whose button has the focus.
    page.execute_script("document.querySelector('[data-command=repair]').focus()")
    cluster.keyspace(session, 'a_graceless')
    session.execute(TABLE.format('a_graceless.t') + ' WITH gc_grace_seconds = 0')
    page.awaits('[data-keyspace=a_graceless]', '1 table')
    assert page.texts('[data-keyspace=ks] :focus') == ['Repair this node']
    page.resize(390)
    page.execute_script('document.activeElement.scrollIntoView()')
    ActionChains(page).send_keys(Keys.ENTER).perform()
    page.awaits('#outcome', 'The repair of ks has completed')
    assert is_in_view(page, '#outcome') and is_in_view(page, '#status')
    assert page.texts('[data-keyspace=ks] :focus') == ['Repair this node']
    page.click('[data-keyspace=a_graceless] [data-command=repair]')
    page.awaits('#outcome', 'The repair of a_graceless has completed')
    assert len(page.texts('[data-keyspace=a_graceless] path.a0')) == 32
    assert 'a_graceless' not in nodetool(cluster.nodes[0], 'health')
    page.click('#outcome button')
    assert page.texts('#outcome') == ['']

    def is_at_section():
        return page.texts('#events table') and page.execute_script("""return Math.abs(
            $('traffic-section').getBoundingClientRect().top
            - parseFloat(getComputedStyle(document.documentElement).scrollPaddingTop)) < 2""")
    page.get('about:blank')
    page.get(f'http://{cluster.nodes[0]}:7199/#traffic-section')
    eventually(is_at_section)
    page.refresh()
    eventually(is_at_section)
    assert is_in_view(page, '#traffic-section h2')


def test_a_keyspace_with_many_tables(make_cluster, page):
    cluster, session = start(make_cluster, page, 2)
    for i in range(11):
        session.execute(TABLE.format(f'ks.t{i}'))
    nodetool(cluster.nodes[0], 'repair', 'ks')
    session.execute(TABLE.format('ks.unrepaired'))
    page.awaits('[data-keyspace=ks]', '13 tables')
    page.click('[data-keyspace=ks] button')
    rows = '#repair tr[data-table] td:first-child'
    assert len(page.texts(rows)) == 10
    page.awaits('#repair tr.head + tr', 'ks.unrepaired')
    page.click('#repair .heat button')
    assert len(page.texts(rows)) == 13


def fall_behind(cluster, session):
    """The second node, which is down, misses 2,000 rows. Their repair takes some seconds."""
    insert, draw = session.prepare('INSERT INTO ks.things (k, v) VALUES (?, ?)'), random.Random(1)
    execute_concurrent_with_args(session, insert, ((k, draw.randbytes(4000)) for k in range(2000)))
    cluster.start(cluster.nodes[1])
    for each in cluster.nodes:
        nodetool(each, 'setstreamthroughput', '8')
        eventually(lambda each=each: 'DN ' not in nodetool(each, 'status'))


def check_progress(page):
    seen = []

    def has_completed():
        refresh(page)
        (text, *running) = page.texts('#outcome') + page.texts('[data-fact=Running]')
        rows = re.findall(r'([\d,]+) rows', ' '.join(running))
        if rows and '%' in text:
            seen.append((int(text.split()[0]), int(rows[0].replace(',', ''))))
        return 'The repair of ks has completed' in text
    eventually(has_completed, 180, 'the end of the repair', 0.1)
    assert any(0 < rows < 2000 for _, rows in seen)
    assert all(abs(percent - rows / 20) <= 25 for percent, rows in seen), seen


@pytest.mark.long
def test_the_repair_of_all_nodes(make_cluster, page):
    """After a restart, automatic repair waits for a minute."""
    cluster, session = start(make_cluster, page, 2, *NO_CATCHING_UP)
    cluster.keyspace(session, 'off')
    session.execute(TABLE.format('off.t') + " WITH auto_repair = {'full_enabled': 'false', "
                    "'incremental_enabled': 'false'}")
    page.awaits('[data-keyspace=off]', 'nothing is scheduled')
    page.click('[data-keyspace=off] [data-command=force]')
    page.awaits('#outcome.bad', 'Nothing will be repaired')

    cluster.stop(cluster.nodes[1])
    page.click('[data-keyspace=ks] [data-command=repair]')
    page.awaits('#outcome.bad', 'The repair of ks has failed')
    assert page.texts('[data-keyspace=ks] .bad[data-fact=Manual]')
    fall_behind(cluster, session)
    page.click('[data-keyspace=ks] [data-command=force]')
    check_progress(page)
    assert not page.texts('[data-keyspace=ks] .bad')
    assert page.texts('[data-keyspace=ks] [data-fact=Manual]')[0].endswith('repaired since')


@pytest.mark.parametrize('coordinator', [0, 1])
@pytest.mark.long
def test_the_progress_of_a_repair(make_cluster, page, coordinator):
    """The node that has the rows compares them. The one that has none copies them in bulk."""
    cluster, session = start(make_cluster, page, 2, *NO_CATCHING_UP, 'shards=2')
    cluster.stop(cluster.nodes[1])
    fall_behind(cluster, session)
    open_page(page, cluster, cluster.nodes[coordinator])
    page.click('[data-keyspace=ks] [data-command=repair]')
    check_progress(page)


def test_https_with_a_login(closed_node, page):
    """The browser answers the node's challenge, and the console has a login of its own."""
    page.get(f'https://{closed_node.address}:7199/')
    assert not page.texts('#members')
    page.get(f'https://prometheus:p@{closed_node.address}:7199/')
    page.awaits('#members tr.up', closed_node.address)
    assert page.execute_script('return isSecureContext')
    page.execute_script("""const real = ask;
        ask = async command => {
          const x = JSON.parse(await real(command));
          if (command.startsWith('maintenance'))
            x.keyspaces = { system_auth: { parts: [null], oldest: { at: 0 } } };
          return JSON.stringify(x);
        }""")
    page.awaits('#who', 'Log in')
    page.log_in('prometheus', 'p', 'no EXECUTE permission')
    page.log_in('operator', 'o:o', 'Logged in as operator')
    page.click('[data-command=pause]')
    page.awaits('#repair p', 'Automatic repair: paused')
