"""A slow disk for one server: a control group, of version 2 or 1, that limits and counts its I/O at
the device."""

import dataclasses
import os
import pathlib

from measure import memory


@dataclasses.dataclass
class Counts:
    written_bytes: int
    requests: int  # reads and writes

    def __sub__(self, other: Counts) -> Counts:
        return Counts(self.written_bytes - other.written_bytes, self.requests - other.requests)


def device_of(directory: pathlib.Path) -> str:
    """Returns "major:minor" of the whole disk. OSError: the directory is on none."""
    number = directory.stat().st_dev
    block = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    if not block.exists():
        raise OSError(f"{directory} is not on a block device")
    if (block / "partition").exists():
        block = block.resolve().parent
    return (block / "dev").read_text().strip()


def counts_of_io_stat(text: str, device: str) -> Counts:
    """Of version 2."""
    words = next((line.split() for line in text.splitlines() if line.split()[0] == device), [])
    n = dict(word.split("=") for word in words[1:])
    return Counts(int(n.get("wbytes", 0)), int(n.get("rios", 0)) + int(n.get("wios", 0)))


def sum_of_blkio(text: str, device: str, *ways: str) -> int:
    """Of version 1."""
    lines = (line.split() for line in text.splitlines())
    return sum(int(words[2]) for words in lines if words[0] == device and words[1] in ways)


class Group(memory.Group):
    """Limits the memory, too. Reads and writes each get the given rates."""

    def __init__(
        self, name: str, memory_bytes: int, directory: pathlib.Path, iops: int, bytes_per_s: int
    ) -> None:
        super().__init__(name, memory_bytes)
        self.blkio: pathlib.Path | None = None
        try:
            self.device = device_of(directory)
            if (self.path / "memory.max").exists():
                memory.enable_controller(self.path.parent, "io")
                (self.path / "io.max").write_text(
                    f"{self.device} riops={iops} wiops={iops} rbps={bytes_per_s} wbps={bytes_per_s}"
                )
                return
            self.blkio = pathlib.Path("/sys/fs/cgroup/blkio") / self.path.name
            self.blkio.mkdir()
            for way in ("read", "write"):
                for unit, rate in (("iops", iops), ("bps", bytes_per_s)):
                    path = self.blkio / f"blkio.throttle.{way}_{unit}_device"
                    path.write_text(f"{self.device} {rate}")
        except OSError:
            self.remove()
            raise

    def enter(self) -> None:
        super().enter()
        if self.blkio:
            (self.blkio / "cgroup.procs").write_text("0")

    def counts(self) -> Counts:
        """Version 1 does not see what the kernel writes back by itself, without a sync."""
        if not self.blkio:
            return counts_of_io_stat((self.path / "io.stat").read_text(), self.device)
        sizes, requests = (
            (self.blkio / f"blkio.throttle.{name}").read_text()
            for name in ("io_service_bytes", "io_serviced")
        )
        return Counts(
            sum_of_blkio(sizes, self.device, "Write"),
            sum_of_blkio(requests, self.device, "Read", "Write"),
        )

    def remove(self) -> None:
        super().remove()
        if self.blkio:
            memory.remove_group(self.blkio)
