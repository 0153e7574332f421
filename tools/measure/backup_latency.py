"""How much the latency of an object store slows backups down. The store is the tests' mock of S3,
which keeps everything in memory.

    .venv/bin/python tools/measure/backup_latency.py --rows 4000000
"""

import contextlib
import pathlib
import sys
import threading
import time
from typing import Any

TOOLS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:1] = [str(TOOLS), str(TOOLS.parent / "tests/e2e"), str(TOOLS.parent / "tests/golden")]
import object_stores as stores  # type: ignore[import-not-found]  # noqa: E402

from measure import course  # noqa: E402
from measure.course import Course, Node  # noqa: E402

MANY = ("--connections", 2, "--in-flight", 128)
VALUE_BYTES, PAYLOAD_BYTES_MIN = 100, 100_000


class Store(stores.Mock):  # type: ignore[misc]
    PAGE = 1000

    def __init__(self) -> None:
        self.latency_s = 0.0
        self.refuses = False
        self.uploads: list[tuple[float, float, int]] = []  # beginning, end and bytes
        self.is_quiet = threading.Event()  # an empty chunk has followed the uploads
        super().__init__()

    def answer(self, q: Any, body: bytes) -> Any:
        began = time.monotonic()
        if self.refuses:
            return stores.error(403, "AccessDenied")
        time.sleep(self.latency_s)
        response = super().answer(q, body)
        if len(body) >= PAYLOAD_BYTES_MIN:
            self.uploads.append((began, time.monotonic(), len(body)))
        elif "/logs/" in q.path and "-00000000-00000000000-" in q.path and self.uploads:
            self.is_quiet.set()
        return response

    def take_mb_per_s(self) -> float:
        """Returns the rate from the first upload to the last, and forgets them."""
        begins, ends, sizes = zip(*self.uploads, strict=True)
        self.uploads = []
        self.is_quiet.clear()
        return float(sum(sizes) / 1e6 / (max(ends) - min(begins)))


def write(c: Course, node: Node) -> None:
    node.stress("write", "--keys", c.options.rows, "--value-size", VALUE_BYTES, *MANY)
    node.nodetool("flush")


def measure(c: Course, node: Node, store: Store, latency_ms: int) -> str:
    """The log is timed while the node catches up after an outage of the store."""
    store.latency_s = latency_ms / 1000
    with c.step(f"base, {latency_ms} ms", c.options.rows):
        node.nodetool("backup", "--continuous", f"s3://{stores.BUCKET}/{latency_ms}")
    base = store.take_mb_per_s()
    store.refuses = True
    write(c, node)
    store.refuses = False
    with c.step(f"commit log, {latency_ms} ms", c.options.rows):
        course.expect("the end of the log", store.is_quiet.wait(course.PATIENCE_S), True)
    node.nodetool("disablecontinuousbackup", "--force")
    store.objects.clear()
    return f"{latency_ms} ms: rows {base:.0f} MB/s, commit log {store.take_mb_per_s():.0f} MB/s"


def work(c: Course) -> None:
    credentials = c.directory / "credentials"
    credentials.write_text(
        f"[default]\naws_access_key_id = {stores.KEY_ID}\naws_secret_access_key = {stores.SECRET}\n"
    )
    with contextlib.closing(Store()) as store:
        node = c.add_node(
            *course.PATIENT,
            "backup_log_interval=1s",
            f"backup_s3_endpoint={store.url}",
            f"backup_s3_region={stores.REGION}",
            f"backup_s3_credentials_file={credentials}",
        )
        node.start()
        write(c, node)
        print("", *[measure(c, node, store, ms) for ms in (0, 100)], sep="\n")


if __name__ == "__main__":
    parser = course.parser(__doc__)
    parser.add_argument("--rows", type=int, default=4_000_000)
    course.run(parser.parse_args(), work)
