"""The vectors of `tools/bench --vectors`, and the true neighbors of its queries. All vectors have
unit length, so their dot product is their cosine similarity."""

from __future__ import annotations

import argparse
import pathlib
import subprocess
import sys
from collections.abc import Sequence

import numpy  # type: ignore[import-not-found]

from measure.said import Failure, say
from measure.servers import ROOT

WANTED, QUERIES, TOPICS = 10, 1000, 64
CHUNK_ROWS = 20_000
LATENT = 24  # the dimensions in which synthetic vectors vary
CACHE = ROOT / "build/embeddings"
TIE = 1e-6  # similarities that differ by less are equal


def computed(count: int) -> pathlib.Path:
    """Returns a file of that many real embeddings, which is computed on first use."""
    path = CACHE / f"{count}.npy"
    if not path.exists():
        say(f"Computing {count:,} embeddings into {path}.")
        CACHE.mkdir(parents=True, exist_ok=True)
        program = pathlib.Path(__file__).with_name("embeddings.py")
        command = [sys.executable, str(program), str(count), str(path)]
        if subprocess.run(command, stdout=sys.stderr).returncode:
            raise Failure("could not compute the embeddings; --embeddings takes an existing file")
    return path


def synthetic(count: int, dimension: int) -> numpy.ndarray:
    """Like embeddings, these lie in overlapping topics near a curved surface of few dimensions, so
    neighbors come closer as the rows grow. Random Fourier features give the surface."""
    random = numpy.random.default_rng(1)
    centers = random.standard_normal((TOPICS, LATENT), numpy.float32)
    waves = random.standard_normal((LATENT, dimension), numpy.float32) / 4
    phases = 2 * numpy.pi * random.random(dimension, numpy.float32)
    x = numpy.empty((count, dimension), numpy.float32)
    for part in numpy.split(x, range(CHUNK_ROWS, count, CHUNK_ROWS)):
        latent = centers[random.integers(TOPICS, size=len(part))]
        latent += 0.6 * random.standard_normal(latent.shape, numpy.float32)
        numpy.cos(latent @ waves + phases, out=part)
        part /= numpy.linalg.norm(part, axis=1, keepdims=True)
    return x


def read(path: pathlib.Path, count: int) -> numpy.ndarray:
    try:
        x = numpy.load(path, mmap_mode="r")
    except (OSError, ValueError, EOFError) as e:
        raise Failure(f"cannot read the embeddings in {path}: {e}") from None
    if getattr(x, "ndim", 0) != 2 or len(x) < count or x.dtype != numpy.float32:
        raise Failure(f"{path} must hold a float32 matrix with at least {count:,} rows")
    if not numpy.allclose(numpy.linalg.norm(x[-QUERIES:], axis=1), 1, atol=1e-3):
        raise Failure(f"the vectors in {path} must have unit length")
    return x


class Data:
    """A row's id is its index in `rows`. No query is among the rows."""

    def __init__(self, options: argparse.Namespace) -> None:
        count = options.rows + QUERIES
        if options.synthetic or (options.quick and not options.embeddings):
            x, self.source = synthetic(count, options.synthetic or 384), "synthetic vectors"
        else:
            path = pathlib.Path(options.embeddings) if options.embeddings else computed(count)
            x, self.source = read(path, count), f"the embeddings in {path.name}"
        self.rows, self.queries = x[: options.rows], numpy.array(x[-QUERIES:])
        self.dimension: int = x.shape[1]

    def bars(self, ids: numpy.ndarray, queries: numpy.ndarray) -> numpy.ndarray:
        """For each query, the similarity of the last of its true neighbors among these rows."""
        wanted = min(WANTED, len(ids))
        best = numpy.full((len(queries), wanted), -numpy.inf, numpy.float32)
        for at in range(0, len(ids), CHUNK_ROWS):
            some = queries @ self.rows[ids[at : at + CHUNK_ROWS]].T
            gain = some.max(axis=1) > best.min(axis=1)
            both = numpy.hstack([best[gain], some[gain]])
            best[gain] = numpy.partition(both, -wanted, axis=1)[:, -wanted:]
        return best.min(axis=1)

    def recall(
        self,
        ids: numpy.ndarray,
        queries: numpy.ndarray,
        found: Sequence[Sequence[int]],
        bars: numpy.ndarray | None = None,
    ) -> float:
        """The share of the true neighbors among the rows `ids` that the searches have found. A row
        that ties with a true neighbor counts as one."""
        is_allowed = numpy.zeros(len(self.rows), bool)
        is_allowed[ids] = True
        hits = 0
        for query, bar, some in zip(
            queries, self.bars(ids, queries) if bars is None else bars, found, strict=True
        ):
            rows = numpy.array(some, int)
            if not is_allowed[rows].all() or len(set(some)) != len(some):
                raise Failure("a search returned a row twice, or one that is deleted or filtered")
            hits += int((self.rows[rows] @ query >= bar - TIE).sum())
        return hits / (len(queries) * min(WANTED, len(ids)))

    def topics(self, count: int = TOPICS) -> tuple[numpy.ndarray, numpy.ndarray]:
        """The topic of each row and of each query: its cluster, by k-means on a sample."""
        sample = numpy.array(self.rows[:CHUNK_ROWS])
        centers = sample[:count].copy()
        for _ in range(10):
            numpy.add.at(centers, (sample @ centers.T).argmax(axis=1), sample)
            centers /= numpy.linalg.norm(centers, axis=1, keepdims=True)
        starts = range(0, len(self.rows), CHUNK_ROWS)
        of_rows = [(self.rows[at : at + CHUNK_ROWS] @ centers.T).argmax(axis=1) for at in starts]
        return numpy.concatenate(of_rows), (self.queries @ centers.T).argmax(axis=1)
