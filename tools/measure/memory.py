"""As much memory for a server as `tools/bench --memory` says, page cache included: a control group
of its own, of version 2 or 1, whichever has the memory of this machine."""

import contextlib
import os
import pathlib
import re
import time
from collections.abc import Callable

UNITS = {"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30}
WAYS = {  # of limiting the memory and, where the machine has any, the swap; how often that killed
    "cgroup2": ("memory.max", "memory.swap.max", "0", "memory.events"),
    "cgroup": (
        "memory.limit_in_bytes",
        "memory.memsw.limit_in_bytes",
        None,
        "memory.oom_control",
    ),
}


def size(text: str) -> int:
    """Bytes: "3G" and "3GiB" are 3 · 2³⁰."""
    found = re.fullmatch(r"(\d+)([KMG]?)(i?B)?", text, re.I)
    if not found:
        raise ValueError(f"{text} is no size such as 3G")
    return int(found[1]) * UNITS[found[2].upper()]


def cassandra_heap(memory: int) -> str:
    """What cassandra-env.sh gives a machine with so much memory."""
    return f"{max(min(memory // 2, 1 << 30), min(memory // 4, 8 << 30)) >> 20}M"


def own_group(mounts: str, groups: str) -> tuple[str, pathlib.Path, pathlib.Path]:
    """The kind of file system, where the groups that share out memory are mounted, and the one of
    this process; of the texts of /proc/self/mountinfo and /proc/self/cgroup. OSError: none."""
    paths = {}
    for line in groups.splitlines():
        _, controllers, path = line.split(":", 2)
        if not controllers:
            paths["cgroup2"] = path
        elif "memory" in controllers.split(","):
            paths["cgroup"] = path
    found = {}
    for line in mounts.splitlines():
        fields = line.split()
        kind, options = fields[fields.index("-") + 1], fields[-1].split(",")
        if kind in paths and (kind == "cgroup2" or "memory" in options):
            found[kind] = fields[3], pathlib.Path(fields[4])
    # Where version 1 has the memory, version 2 may be there as well, without it.
    kind = "cgroup" if "cgroup" in found else "cgroup2"
    if kind not in found:
        raise OSError("no control groups that share out memory are mounted")
    root, mounted = found[kind]
    path = paths[kind]
    # Within a container the mount begins at the container's own group.
    inside = path[len(root) :] if root != "/" and path.startswith(root) else path
    own = mounted / inside.strip("/")
    return kind, mounted, own if own.is_dir() else mounted


def enable_controller(group: pathlib.Path, controller: str) -> None:
    """Makes a controller of version 2 available to the children of a group. Each group above it
    must pass the controller down, and by default systemd does not do that for `io`."""
    control = group / "cgroup.subtree_control"
    if controller in control.read_text().split():
        return
    if (group.parent / control.name).exists():
        enable_controller(group.parent, controller)
    control.write_text(f"+{controller}")


class Group:
    """A control group for one server."""

    def __init__(self, name: str, memory: int) -> None:
        """OSError: this process may not make one, or the machine has none."""
        kind, mounted, own = own_group(
            pathlib.Path("/proc/self/mountinfo").read_text(),
            pathlib.Path("/proc/self/cgroup").read_text(),
        )
        limit, swap, no_swap, self.events = WAYS[kind]
        parent = own
        if kind == "cgroup2":
            # Only a group without processes, or the root, shares out memory to others.
            parent = own if own == mounted else own.parent
            enable_controller(parent, "memory")
        self.path = parent / f"helenus-bench-{os.getpid()}-{name}"
        self.path.mkdir()
        try:
            (self.path / limit).write_text(str(memory))
            if (self.path / swap).exists():
                (self.path / swap).write_text(no_swap or str(memory))
        except OSError:
            self.path.rmdir()
            raise

    def enter(self) -> None:
        """In a child, before it runs its program: all that it starts is in the group too."""
        (self.path / "cgroup.procs").write_text("0")

    def killed(self) -> int:
        """How many processes were killed as the group had no memory left."""
        with contextlib.suppress(OSError):
            found = re.search(r"^oom_kill (\d+)", (self.path / self.events).read_text(), re.M)
            return int(found[1]) if found else 0
        return 0

    def remove(self) -> None:
        remove_group(self.path)


def remove_group(path: pathlib.Path) -> None:
    """When its processes have ended; they may take a moment for that."""
    for _ in range(100):
        with contextlib.suppress(OSError):
            path.rmdir()
        if not path.exists():
            return
        time.sleep(0.05)


def entering(group: Group | None, also: Callable[[], None]) -> Callable[[], None]:
    """For subprocess's preexec_fn."""

    def prepare() -> None:
        also()
        if group:
            group.enter()

    return prepare


def evict(directory: pathlib.Path) -> None:
    """Writes the files under the directory to the disk, and drops them from the page cache."""
    os.sync()
    for path in directory.rglob("*"):
        if path.is_file():
            with path.open("rb") as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
