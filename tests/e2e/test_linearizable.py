"""Registers, lists, counters and transactions while nodes are killed, frozen and cut off, join,
leave and are replaced, and while Paxos floors rise. The clients are Go's (go/judge), and Porcupine
judges what they were told.

JUDGE_SECONDS says for how long, JUDGE_CLIENTS how many there are, JUDGE_SEED in which order nodes
are disturbed."""

import concurrent.futures
import os
import random
import shutil
import signal
import subprocess
import time

import pytest

import admin
import clusters
import helenus
from test_nodetool import nodetool, program as nodetool_program

SECONDS = int(os.environ.get("JUDGE_SECONDS", "60"))
CLIENTS = os.environ.get("JUDGE_CLIENTS", "64")
LEAST, MOST = 3, 5  # nodes
LIST = "(k int PRIMARY KEY, n int, l list<int>)"
TABLES = (
    "register (k int PRIMARY KEY, v int)",
    "counter (k int PRIMARY KEY, n counter)",
    f"list {LIST}",
)
TRANSACTIONAL = (
    f"even {LIST} WITH transactional_mode = 'full'",
    f"odd {LIST} WITH transactional_mode = 'mixed_reads'",
)
pytestmark = pytest.mark.skipif(not shutil.which("go"), reason="there is no go command")


class Members:
    """The machines of m that are nodes of its cluster; others may join."""

    def __init__(self, m, count):
        self.m, self.options = m, m.options
        for i in range(count):
            m.launch(i)
            key = m.directory / "internode.key"
            clusters.eventually(key.exists, 30, "the first node drawing the key of all")
        self.settled()

    def __iter__(self):
        return iter(list(self.m.processes))

    def settled(self):
        """Waits until each node knows all others, and nobody joins or leaves any more."""

        def is_settled(i):
            with self.m.inside(i):
                moves = admin.Admin("127.0.0.1", self.m.directory / f"data{i}").get(
                    "moves"
                )
            return (
                not moves["changes"]
                and self.m.peers(self.m.addresses[i]) == len(list(self)) - 1
            )

        for i in self:
            clusters.eventually(
                lambda i=i: is_settled(i), 300, f"{i} knowing all others", pause_s=0.2
            )

    def join(self, i, *options):
        """With nothing on its disk; any of the others tells it what there is."""
        seeds = ",".join(self.m.addresses[k] for k in self if k != i)
        shutil.rmtree(self.m.directory / f"data{i}", ignore_errors=True)
        self.m.options = (*self.options, "--seeds", seeds, *options)
        self.m.launch(i)
        self.m.options = self.options

    def raise_floors(self, i):
        """Returns True if that has succeeded. It fails while some node still seems to be down."""
        with self.m.inside(i):
            done = subprocess.run(
                [nodetool_program(), "-h", "127.0.0.1", "repair", "--paxos-only", "judged"],
                capture_output=True, text=True, timeout=300)
        return "Repair completed successfully" in done.stdout

    def leave(self, i):
        with self.m.inside(i):
            nodetool("127.0.0.1", "decommission")
        clusters.terminate(self.m.processes.pop(i))


class Disturber:
    """What happens to the members, drawn from rng. But for kill_some, at most one is down or cut
    off at a time, so that there is a quorum of each key's replicas."""

    def __init__(self, members, rng):
        self.members, self.m, self.rng = members, members.m, rng
        self.done = dict.fromkeys(
            (self.kill, self.kill_some, self.freeze, self.cut), 0
        )

    def change_members(self):
        self.done |= dict.fromkeys((self.join, self.leave, self.replace), 0)

    def step(self):
        """What was done least, where it can be done now."""
        members = list(self.members)
        impossible = {
            self.join: len(members) == MOST,
            self.leave: len(members) == LEAST,
        }
        step = min(
            (s for s in self.done if not impossible.get(s)),
            key=lambda s: (self.done[s], self.rng.random()),
        )
        began = time.monotonic()
        also = step(self.rng.choice(members))
        self.members.settled()
        self.done[step] += 1
        what = f"{step.__name__} and {also}" if also else step.__name__
        print(f"{what}: {time.monotonic() - began:.1f} s", flush=True)

    def kill(self, i):
        self.m.processes[i].kill()
        self.m.processes[i].wait()
        time.sleep(self.rng.random())
        self.m.launch(i)

    def kill_some(self, _):
        """A majority or all at once: what they had in memory only is gone."""
        members = list(self.members)
        some = self.rng.sample(members, self.rng.randint(2, len(members)))
        for i in some:
            self.m.processes[i].kill()
        for i in some:
            self.m.processes[i].wait()
            self.m.launch(i)

    def freeze(self, i):
        self.m.processes[i].send_signal(signal.SIGSTOP)
        time.sleep(self.rng.random() * 3)
        self.m.processes[i].send_signal(signal.SIGCONT)

    def cut(self, i):
        """From some or all of the others, or one way only."""
        others = [k for k in self.members if k != i]
        for other in self.rng.sample(others, self.rng.randint(1, len(others))):
            self.m.cut(i, other, self.rng.random() < 0.7)
        time.sleep(self.rng.random() * 4)
        self.m.heal()

    def replace(self, i):
        self.m.processes[i].kill()
        self.m.processes[i].wait()
        self.members.join(i, "--replace-address-first-boot", self.m.addresses[i])

    def join(self, _):
        others = list(self.members)
        self.members.join(next(i for i in range(MOST) if i not in others))
        return self.disturbed(self.members.settled, others)

    def leave(self, i):
        return self.disturbed(
            lambda: self.members.leave(i), [k for k in self.members if k != i]
        )

    def disturbed(self, change, others):
        """In half of the changes something else happens to one of the others meanwhile."""
        also = self.rng.choice([self.kill, self.freeze, self.cut, None, None, None])
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            changing = pool.submit(change)
            if also:
                concurrent.futures.wait([changing], self.rng.uniform(0, 2))
                also(self.rng.choice(others))
            changing.result()
        return also and also.__name__


def judge(make_machines, directory, seconds, clients, members_change, *flags):
    """Returns the judge's last line."""
    program = directory / "judge"
    subprocess.run(
        ["go", "build", "-o", program, "./judge"], cwd=helenus.HERE / "go", check=True
    )
    m = make_machines(
        {"dc1": MOST if members_change else LEAST},
        "--write-request-timeout",
        "1s",
        "--read-request-timeout",
        "1s",
        "--counter-write-request-timeout",
        "1s",
        "--num-tokens",
        "8",
        "--paxos-purge-grace-period",
        "0s",
        start=False,
    )
    members = Members(m, LEAST)
    session = m.session(0)
    session.execute(
        "CREATE KEYSPACE judged WITH replication = "
        "{'class': 'NetworkTopologyStrategy', 'dc1': 3}"
    )
    for table in TRANSACTIONAL if flags else TABLES:
        session.execute(f"CREATE TABLE judged.{table}")
    until = time.monotonic() + seconds
    clients = subprocess.Popen(
        [program, *flags, "9042", str(seconds), clients, *m.addresses],
        cwd=directory,
        stdout=subprocess.PIPE,
        text=True,
    )
    disturber = Disturber(members, random.Random(os.environ.get("JUDGE_SEED", "1")))
    if members_change:
        disturber.change_members()
    floors = 0
    try:
        while time.monotonic() < until and clients.poll() is None:
            disturber.step()
            time.sleep(disturber.rng.random())
            floors += members.raise_floors(disturber.rng.choice(list(members)))
        said, _ = clients.communicate(timeout=seconds + 400)
    finally:
        clients.kill()
    print(said, ", ".join(f"{n} times {f.__name__}" for f, n in disturber.done.items()))
    print(f"floors rose {floors} times")
    assert floors or not members_change
    assert (clients.returncode == 0) == said.endswith("ok\n"), said
    return said.splitlines()[-1]


@pytest.mark.long
def test_one_order_fits_all_answers(make_machines, tmp_path):
    assert judge(make_machines, tmp_path, 6, "24", members_change=False) == "ok"


@pytest.mark.long
@pytest.mark.timeout(SECONDS * 2 + 900)
def test_one_order_while_members_change(make_machines, tmp_path):
    assert judge(make_machines, tmp_path, SECONDS, CLIENTS, members_change=True) == "ok"


@pytest.mark.long
@pytest.mark.timeout(SECONDS * 3 + 900)
def test_one_order_fits_all_transactions(make_machines, tmp_path):
    assert judge(make_machines, tmp_path, SECONDS, CLIENTS, True, "-transactions") == "ok"


@pytest.mark.long
def test_torn_transactions_are_found(make_machines, tmp_path):
    said = judge(make_machines, tmp_path, 10, "16", False, "-transactions", "-torn")
    assert said.endswith("groups are wrong")
