"""tools/bench --large --memory: each server has a control group of its own."""

import json
import os
import pathlib
import signal
import subprocess
import sys

import pytest

import helenus

sys.path.insert(0, str(helenus.ROOT / "tools"))
from measure import memory as bench_memory  # noqa: E402

BENCH = helenus.ROOT / "tools/bench"
STRESS = pathlib.Path(
    os.environ.get("HELENUS_STRESS")
    or pathlib.Path(helenus.binary() or "/none").with_name("helenus-stress")
)


def needs_disk(path):
    device = path.stat().st_dev
    if not pathlib.Path(
        f"/sys/dev/block/{os.major(device)}:{os.minor(device)}"
    ).exists():
        pytest.skip(f"{path} is in memory")


def group_or_skip(memory):
    """A control group, where this machine lets tests make one."""
    try:
        return bench_memory.Group("test", memory)
    except OSError as e:
        pytest.skip(f"no control groups here: {e}")


@pytest.mark.long
@pytest.mark.unsanitized("measures memory")
def test_each_server_has_so_much_memory(tmp_path):
    """Helenus sees the limit, its memtables follow, and it does not grow beyond."""
    if not STRESS.exists():
        pytest.skip(f"{STRESS} is not built")
    needs_disk(tmp_path)
    group_or_skip(64 << 20).remove()
    done = subprocess.run(
        [
            BENCH,
            "--directory",
            tmp_path / "data",
            "--json",
            tmp_path / "result.json",
            "--helenusd",
            helenus.binary(),
            "--stress",
            STRESS,
            "--large",
            "--rows",
            "1000000",
            "--minutes",
            "0",
            "--seconds",
            "6",
            "--load-minutes",
            "0.05",
            "--memory",
            "160M",
            "--only",
            "helenus-durable",
        ],
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    result = json.loads((tmp_path / "result.json").read_text())
    assert result["memory_bytes"] == 160 << 20
    load, write, read = (
        next(r for r in result["results"] if r["workload"] == w)
        for w in ("load", "write", "read")
    )
    assert 0 < load["operations"] < 1_000_000
    assert 0 < load["elapsed_s"] < 30
    for r in (write, read):
        assert r["over_time"] and r["resident_bytes"] < 160 << 20 and r["errors"] == 0
    assert "last third" in done.stdout
    assert not list(
        pathlib.Path("/sys/fs/cgroup").rglob("helenus-bench-*-helenus-durable")
    )


def test_memory_of_a_group_is_limited():
    group = group_or_skip(32 << 20)
    try:
        done = subprocess.run(
            [sys.executable, "-c", "x = bytes(range(256)) * (1 << 19)"],
            preexec_fn=bench_memory.entering(group, lambda: None),
        )
        assert done.returncode == -signal.SIGKILL and group.killed() == 1
    finally:
        group.remove()
    assert not group.path.exists()


def test_the_group_of_this_process(tmp_path):
    """Of both versions, on a machine and in a container."""
    one = tmp_path / "memory"
    (one / "own").mkdir(parents=True)
    both = (
        f"32 31 0:33 / {one} rw shared:9 - cgroup cgroup rw,memory\n"
        f"33 31 0:34 / {tmp_path}/unified rw - cgroup2 cgroup2 rw\n"
    )
    groups = "5:cpu,cpuacct:/\n4:memory:/own\n0::/\n"
    assert bench_memory.own_group(both, groups) == ("cgroup", one, one / "own")
    container = f"32 31 0:33 /docker/7 {one} ro - cgroup cgroup rw,memory\n"
    assert bench_memory.own_group(container, "4:memory:/docker/7\n") == (
        "cgroup",
        one,
        one,
    )
    assert (
        bench_memory.own_group(container, "4:memory:/docker/7/own\n")[2] == one / "own"
    )
    two = f"33 31 0:34 / {tmp_path} rw - cgroup2 cgroup2 rw\n"
    assert bench_memory.own_group(two, "0::/memory/own\n") == (
        "cgroup2",
        tmp_path,
        one / "own",
    )
    with pytest.raises(OSError, match="share out memory"):
        bench_memory.own_group("", "0::/\n")


def test_sizes():
    assert [bench_memory.size(t) for t in ("3G", "300MiB", "7")] == [
        3 << 30,
        300 << 20,
        7,
    ]
    with pytest.raises(ValueError, match="no size"):
        bench_memory.size("3 T")
    assert [bench_memory.cassandra_heap(n << 30) for n in (1, 3, 16, 64)] == [
        "512M",
        "1024M",
        "4096M",
        "8192M",
    ]


@pytest.mark.slow
def test_refusals():
    for arguments, word in (
        (["--memory", "3G"], "go with --large"),
        (["--large", "--memory", "much"], "no size"),
    ):
        done = subprocess.run(
            [BENCH, *arguments], capture_output=True, text=True, timeout=60
        )
        assert done.returncode == 2 and word in done.stderr


def test_a_controller_is_passed_down_from_the_root(tmp_path):
    """As under systemd, where the groups above a session have `memory` but not `io`."""
    groups = [tmp_path / "root", tmp_path / "root/user", tmp_path / "root/user/0"]
    for group in groups:
        group.mkdir()
        (group / "cgroup.subtree_control").write_text("memory pids\n")
    for controller, expected in (("memory", "memory pids\n"), ("io", "+io")):
        bench_memory.enable_controller(groups[-1], controller)
        for group in groups:
            assert (group / "cgroup.subtree_control").read_text() == expected
