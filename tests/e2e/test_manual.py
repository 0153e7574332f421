"""The manual is true: what it quotes the programs say, and who copies its commands gets a cluster.

A block of commands begins with a line `# on db1, db2`, and is run there as it stands. The machines
are copies of this one on a network of their own. They have no systemd and no sshd: systemctl.py
stands in for the one, and what `scp` is given is carried when its block is done."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import uuid

import pytest

import helenus
import rooms
from clusters import eventually
from pages import MANUAL, block, blocks, follow_cqlsh
from test_install import build, packages  # noqa: F401


def section(page, title):
    """The text below a heading, up to the next heading of any level."""
    return re.search(rf'^##+ {re.escape(title)}\n(.*?)(?=^##+ |\Z)', (MANUAL / page).read_text(),
                     re.M | re.S)[1]


def table(text):
    """The rows of its tables but for their heads, as their cells."""
    return [row.split(' | ') for row in re.findall(r'^\| (.*) \|$(?!\n\|---)', text, re.M)]


def program(name):
    if not helenus.binary():
        pytest.skip('needs the programs')
    return helenus.binary().with_name(name)


# --- What it quotes ------------------------------------------------------------------------------

def texts(*folders):
    """The strings of the server's sources."""
    code = ''.join(path.read_text() for folder in folders
                   for path in sorted((helenus.ROOT / folder).rglob('*.c')))
    return re.findall(r'"((?:\\.|[^"\\\n])*)"', re.sub(r'(?<!\\)"\n +"', '', code))


# Texts with "not implemented" that no statement of its own leads to, and a warning.
GENERAL = {'%s is not implemented yet', 'The virtual table %.*s.%.*s is not implemented yet',
           'Pull repair is not implemented yet: rows are transferred in both directions',
           'Tracing of repairs is not implemented yet',
           'Repair of the Paxos state alone is not implemented yet',
           "Provider functionality not implemented. Provider '%.*s' will not be loaded or invoked."}


@pytest.fixture
def cqlsh(make_node):
    """Runs statements as a superuser on a node with all of CQL enabled. Returns the errors."""
    node = make_node('--user-defined-functions-enabled', '--materialized-views-enabled',
                     '--sasi-indexes-enabled', '--dynamic-data-masking-enabled',
                     '--authenticator', 'PasswordAuthenticator', '--auto-snapshot', 'false')
    node.start()
    return lambda statements: subprocess.run(
        [program('cqlsh'), node.directory / 'cql.sock', '-e', statements.strip()],
        capture_output=True, text=True, timeout=60,
        env={**os.environ, 'HOME': str(node.directory)}).stderr


@pytest.mark.slow
def test_the_examples_of_the_cql_reference(cqlsh):
    page = (MANUAL / 'cql-reference.md').read_text()
    schema, *examples = re.findall(r'^```cql\n(.*?)^```', page, re.M | re.S)
    assert len(examples) > 40
    reset = 'DROP KEYSPACE IF EXISTS shop; DROP ROLE IF EXISTS reports; DROP ROLE IF EXISTS app;'
    for example in examples:
        assert cqlsh(f'{reset}\n{schema}{example}') == '', example


def test_the_examples_of_cassandra_6(cqlsh):
    examples = re.findall(r'^```cql\n(.*?)^```', (MANUAL / 'cql6.md').read_text(), re.M | re.S)
    assert len(examples) > 2
    assert cqlsh("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                 "'replication_factor': 1}; USE k;" + ''.join(examples)) == ''


def test_the_examples_of_data_modeling_and_time_series(cqlsh):
    examples = [text for page in ('data-modeling.md', 'time-series.md')
                for text in blocks((MANUAL / page).read_text(), ('CREATE ', 'INSERT ', 'ALTER '))]
    assert len(examples) == 4
    assert cqlsh("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', "
                 "'replication_factor': 1};" + ''.join(examples)) == ''


def test_what_cql_refuses_is_what_it_lists(cqlsh):
    assert cqlsh("""
        CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
        USE k; CREATE TABLE t (id int PRIMARY KEY, n int, name text, l list<int>);
        INSERT INTO t (id, n, l) VALUES (1, 0, [0]);
        CREATE TABLE counts (id int PRIMARY KEY, n counter);
        CREATE TABLE compact (id int PRIMARY KEY, n int) WITH COMPACT STORAGE;
        CREATE TABLE carts (id int PRIMARY KEY, n int) WITH siblings = 'n';
        CREATE TABLE accounts (id int PRIMARY KEY, n int) WITH transactional_mode = 'full';
        CREATE TABLE based (id int PRIMARY KEY, n int);
        CREATE MATERIALIZED VIEW v AS SELECT * FROM based WHERE id IS NOT NULL AND n IS NOT NULL
            PRIMARY KEY (n, id);
        CREATE FUNCTION bits (n int) CALLED ON NULL INPUT RETURNS int LANGUAGE java
            AS 'return new BitSet(n).size();'""") == ''
    errors = []
    for _, statement, says in table(section('reference-cql-differences.md', 'Unsupported CQL')):
        errors.append(cqlsh('USE k; ' + statement.strip('`').replace(
            '<id>', str(uuid.uuid1()))))
        assert says.strip('`') in errors[-1], statement
    refusals = {text for text in texts('cql', 'server') if ' not implemented' in text}
    assert len(refusals) > 5
    for text in refusals - GENERAL:
        pattern = '.*'.join(map(re.escape, re.split(r'%[.*]*s', text)))
        assert any(re.search(pattern, error) for error in errors), f'the manual lacks: {text}'


def test_what_nodetool_refuses_is_what_it_lists(server):
    def nodetool(*words):
        return subprocess.run([program('nodetool'), '-h', server.host, '-p', str(server.admin_port),
                               *words], capture_output=True, text=True, timeout=60)
    if not server.controlled:
        pytest.skip('needs a node of our own')
    for names, why in table(section('nodetool.md', 'Refused')):
        for name in re.findall(r'`(\w+)`', names):
            tries = (nodetool(name, *words.split())
                     for words in ('', 'x', 'x x', 'x x x', '--cache-name x'))
            assert any(t.returncode == 1 and why in t.stderr for t in tries), name
    known = set(re.findall(r'^    (\w+)', nodetool('help').stdout, re.M))
    listed = re.findall(r'^\| (`.*?`) \|', (MANUAL / 'nodetool.md').read_text(), re.M)
    assert {name for cell in listed for name in re.findall(r'(?:^|, )`(\w+)', cell)} == known
    for page in MANUAL.glob('*.md'):
        named = re.findall(r'(?:`|^    |until |while )nodetool\s+([a-z_]+)\b(?!…)', page.read_text(),
                           re.M)
        assert set(named) <= known, page.name


def test_the_log_says_what_troubleshooting_quotes():
    said = '\n'.join(texts('server', 'storage'))
    rows = table(section('troubleshooting.md', 'The node does not start or does not join'))
    quotes = [quote for row in rows for quote in re.findall('`(.*?)`', row[0])]
    assert len(quotes) > 10 and [quote for quote in quotes if quote not in said] == []


# --- Its commands --------------------------------------------------------------------------------

@pytest.mark.slow
def test_the_tutorial(make_cluster, tmp_path):
    cluster = make_cluster({'us-east': 3, 'eu-west': 3})
    page = (MANUAL / 'tutorial.md').read_text()
    page = re.sub(r'127\.0(?=\.[12]\.\d)', cluster.base, page)
    typed = ''
    for text in blocks(page, ('cqlsh> ', '$ ')):
        if text.startswith('cqlsh> '):
            typed += follow_cqlsh(text, cluster, tmp_path)
            continue
        for command in re.findall(r'^\$ build/release/bin/(.*)', text, re.M):
            name, *words = command.replace(' --name try', '').split()
            if name == 'nodetool':
                subprocess.run([program(name), *words], check=True, capture_output=True, timeout=60)
            else:
                getattr(cluster, words[0])(*words[1:])
                if cluster.nodes[0] not in cluster.expected_dead:
                    cluster.sees(cluster.nodes[0], 'geo.cities')
    assert typed.count('SELECT') == 3
    done = subprocess.run([sys.executable, '-c', block(page, 'from cassandra')], text=True,
                          capture_output=True, timeout=60)
    assert done.stdout == 'Athens\n', done.stderr


def test_scripts_can_wait_for_a_new_replication(make_cluster):
    """They grep the output of nodetool health, for today's word or for that of older manuals."""
    cluster = make_cluster({'east': 2})
    first, second = cluster.nodes
    session = cluster.session(first)
    cluster.keyspace(session, 'shop', east=1)
    session.execute('CREATE TABLE shop.orders (id int PRIMARY KEY)')
    [word] = re.findall(r'grep -q (\w+)', section('replication.md', 'Remove a datacenter'))

    def matches():
        said = cluster.run('nodetool', first, 'health', check=False)
        assert said.startswith('Health: ')
        return [word in said, 'another replication' in said]
    cluster.kill(second)
    cluster.wire(first).query("ALTER KEYSPACE shop WITH replication = "
                              "{'class': 'NetworkTopologyStrategy', 'east': 2}")
    assert all(matches())
    cluster.start(second)
    eventually(lambda: not any(matches()), 60, 'the new replication', 0.2)


NAMES = [f'db{n}' for n in range(1, 6)]
SYSTEMCTL = (helenus.HERE / 'systemctl.py').read_text()
SCP = '''#!/bin/sh -e
[ "$1" = -r ] && [ $# = 3 ]
mkdir -p /run/scp
cp -r "$2" "/run/scp/$3"
'''


class Site:
    """Machines with the package in root's home directory, and a newer one in ~/new."""

    def __init__(self, stack, directory, old, new):
        self.machines = {}
        for name in ['switch', *NAMES]:
            (directory / name).mkdir()
            self.machines[name] = stack.enter_context(rooms.copy_of_this_machine(directory / name))
        switch = self.machines.pop('switch')
        switch.shell('ip link add lan type bridge && ip link set lan up')
        hosts = '127.0.0.1 localhost\n' + ''.join(f'198.18.0.{n[2:]} {n}\n' for n in NAMES)
        for name, room in self.machines.items():
            subprocess.run(['ip', 'link', 'add', name, 'netns', str(switch.first), 'type', 'veth',
                            'peer', 'name', 'lan', 'netns', str(room.first)], check=True)
            switch.shell(f'ip link set {name} master lan up')
            room.shell(f"""set -e; ip address add 198.18.0.{name[2:]}/24 dev lan; ip link set lan up
                rm -rf /etc/helenus /var/lib/helenus /var/lib/apt/lists/* /usr/sbin/policy-rc.d
                mkdir -p /run/systemd/system /root/new /etc/dpkg/dpkg.cfg.d
                echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/test""")
            self.path(name, '/etc/hosts').write_text(hosts)
            for file, text in ('scp', SCP), ('systemctl', SYSTEMCTL):
                self.path(name, f'/usr/bin/{file}').write_text(text)
                self.path(name, f'/usr/bin/{file}').chmod(0o755)
            shutil.copy(old, self.path(name, '/root/helenus_0.0.9.deb'))
            shutil.copy(new, self.path(name, '/root/new'))

    def path(self, name, path):
        return pathlib.Path(f'/proc/{self.machines[name].first}/root{path}')

    def run(self, name, commands):
        said = self.machines[name].run('bash', '-ec', f'cd\n{commands}',
                                       DEBIAN_FRONTEND='noninteractive')
        for sent in list(self.path(name, '/run').glob('scp/*')):
            to, path = sent.name.split(':')
            shutil.move(sent, self.path(to, f'/root/{path}'))
        return said

    def follow(self, page, title, on=None):
        """Runs the commands of a section. Returns what the last ones said."""
        found = blocks(section(page, title), '# on ')
        assert found
        for commands in found:
            for name in on or re.match('# on (.*)', commands)[1].split(', '):
                said = self.run(name, commands)
        return said

    def states(self, name):
        status = self.run(name, 'nodetool status')
        return sorted(re.findall(r'^([UD][NJLM]) +198\.18\.0\.(\d)', status, re.M))

    def orders(self, name, level):
        return self.run(name, f'cqlsh /var/lib/helenus/cql.sock --output csv '
                              f'-e "SELECT * FROM shop.orders USING CONSISTENCY {level}"')


@pytest.fixture
def site(packages, tmp_path):  # noqa: F811
    with contextlib.ExitStack() as stack:
        site = Site(stack, tmp_path, *packages)
        yield site
        for name in NAMES:
            print(name, site.run(name, 'tail -n 20 /var/log/helenus 2>&1 || true'))


SETUP = 'cluster-setup.md'
ORDERS = 'id,item\n1,a lamp\n'


def up(*numbers):
    return [('UN', str(n)) for n in numbers]


def prepare(site):
    site.follow(SETUP, '1. Create the keys')
    site.follow(SETUP, "2. Write each machine's configuration")


def use(site):
    assert site.states('db3') == up(1, 2, 3)
    site.follow(SETUP, '4. Create a keyspace and a role')
    assert 'a lamp' in site.follow(SETUP, '5. Connect')
    driver = block(section(SETUP, '5. Connect'), 'import ssl')
    assert site.run('db3', f"{sys.executable} - <<'END'\n{driver}END") == 'a lamp\n'


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.unsanitized('installs the release build')
def test_who_copies_its_commands(site):
    prepare(site)
    site.follow(SETUP, '3. Install and start')
    use(site)
    site.run('db1', 'SSL_CERTFILE=/etc/helenus/ca.pem cqlsh db2 --ssl -u cassandra '
                    '-p $(cat /var/lib/helenus/superuser.password) -e "LIST ROLES"')
    for refused in ('cqlsh db3 -u app -p choose-your-own', 'cqlsh db3 --ssl'):
        site.run('db2', f'! SSL_CERTFILE=/etc/helenus/ca.pem {refused} -e "DESC KEYSPACES"')

    before = site.run('db2', 'cat /run/helenus.pid')
    site.follow('upgrade-and-rollback.md', 'Rolling upgrade')
    assert site.run('db2', 'cat /run/helenus.pid') != before
    assert '0.0.9' not in site.run('db3', 'dpkg-query --show helenus')
    assert site.orders('db3', 'ALL') == ORDERS
    before = site.run('db2', 'cat /run/helenus.pid')
    site.follow('upgrade-and-rollback.md', 'Rolling restart')
    assert site.run('db2', 'cat /run/helenus.pid') != before
    site.follow('backup-and-restore.md', 'Copy a backup to another machine')

    site.follow('replication.md', 'Add the nodes')
    site.follow(SETUP, '3. Install and start', on=['db4'])
    site.follow('replication.md', 'Add replicas in the new datacenter')
    assert site.states('db1') == up(1, 2, 3, 4) and site.orders('db4', 'LOCAL_QUORUM') == ORDERS

    site.run('db3', 'kill -9 $(cat /run/helenus.pid)')
    site.follow('adding-and-removing-nodes.md', 'Replace a dead node')
    site.follow(SETUP, '3. Install and start', on=['db5'])
    assert site.states('db5') == up(1, 2, 4, 5) and site.orders('db5', 'ALL') == ORDERS

    site.follow('replication.md', 'Remove a datacenter')
    assert site.states('db1') == up(1, 2, 5)

    site.run('db1', 'cqlsh /var/lib/helenus/cql.sock -e "DROP KEYSPACE shop"')
    site.follow('backup-and-restore.md', 'Restore a cluster backup')
    assert site.orders('db5', 'ALL') == ORDERS


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.skipif(not shutil.which('ansible-playbook'), reason='there is no ansible-playbook')
@pytest.mark.unsanitized('installs the release build')
def test_who_copies_its_playbook(site, packages, tmp_path):  # noqa: F811
    prepare(site)
    here = shutil.copytree(site.path('db1', '/root/cluster'), tmp_path / 'cluster')
    shutil.copy(packages[1], here / 'helenus.deb')
    playbook, command = blocks((MANUAL / 'ansible.md').read_text(), '')
    (here / 'helenus.yml').write_text(playbook)
    # In place of ssh, which is given the machine and the command last.
    cases = ''.join(f'{name}) first={room.first};; ' for name, room in site.machines.items())
    (here / 'ssh').write_text(f'#!/bin/bash\ncase ${{@: -2:1}} in {cases}*) exit 255;; esac\n'
                              f'exec nsenter -t $first -m -n -p -r -w sh -c "${{@: -1}}"\n')
    (here / 'ssh').chmod(0o755)
    environment = {
        **os.environ, 'ANSIBLE_HOME': str(tmp_path / 'ansible'), 'LC_ALL': 'C.UTF-8',
        'ANSIBLE_SSH_EXECUTABLE': str(here / 'ssh'), 'ANSIBLE_SSH_TRANSFER_METHOD': 'piped',
        'ANSIBLE_PIPELINING': '1', 'ANSIBLE_PYTHON_INTERPRETER': '/usr/bin/python3'}

    def changes():
        done = subprocess.run(command.split(), cwd=here, capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, env=environment)
        assert done.returncode == 0, done.stdout + done.stderr
        return [int(n) for n in re.findall(r'changed=(\d+)', done.stdout)]
    assert all(changes())
    use(site)
    command = command.replace('-e create=yes', '')
    with open(here / 'db2/helenus.yaml', 'a') as file:
        file.write('log_level: debug\n')
    assert changes() == [0, 2, 0]
