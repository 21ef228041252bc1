"""Lists that may not fit in memory."""

from __future__ import annotations

import contextlib
import marshal
import sqlite3
from collections import defaultdict
from collections.abc import Generator, Iterator, Sequence
from itertools import chain
from typing import Any

from pabal.streams.reports import StreamsError

__all__ = ["Spill", "temporary_spill"]

_TABLES = """
    pragma journal_mode = off;
    create table pages (name, bucket, page);
    create index places on pages (name, bucket);
    begin;
"""
_FORMAT = 2  # Later formats of `marshal` look for repeated objects, which doubles the time.


class Spill:
    """Named groups of numbered buckets, which hold bytes or numbers.

    Attributes
    ----------
    capacity : int
        The number of items at which those in memory are written to the file.
    """

    def __init__(self, file: sqlite3.Connection, capacity: int) -> None:
        self.capacity = capacity
        self._file = file
        self._held: dict[str, defaultdict[int | None, list[Any]]] = {}
        self._held_count = 0
        file.executescript(_TABLES)

    def add(self, name: str, buckets: Sequence[int | None], items: Sequence[object]) -> None:
        """Append each item to its bucket, unless that is None."""
        pages = self._held.setdefault(name, defaultdict(list))
        for bucket, item in zip(buckets, items, strict=True):
            pages[bucket].append(item)
        pages.pop(None, None)
        self._held_count += len(items)
        if self._held_count >= self.capacity:
            self._write()

    def buckets(self, name: str) -> list[int]:
        """Return the buckets that have items, in ascending order."""
        self._write()
        query = "select distinct bucket from pages where name = ? order by bucket"
        return [bucket for (bucket,) in self._file.execute(query, (name,))]

    def items(self, name: str, bucket: int) -> Iterator[Any]:
        """Return the items of a bucket in the order in which they were added."""
        if name in self._held:
            self._write()
        query = "select page from pages where name = ? and bucket = ? order by rowid"
        pages = self._file.execute(query, (name, bucket))
        return chain.from_iterable(marshal.loads(page) for (page,) in pages)

    def _write(self) -> None:
        for name, pages in self._held.items():
            # Each page is freed while it is still in the processor's cache.
            rows = ((name, one, marshal.dumps(pages.pop(one), _FORMAT)) for one in [*pages])
            self._file.executemany("insert into pages values (?, ?, ?)", rows)
        self._held, self._held_count = {}, 0


@contextlib.contextmanager
def temporary_spill(purpose: str, capacity: int) -> Generator[Spill, None, None]:
    """Yield a spill whose file has no name, so that a kill leaves nothing behind."""
    try:
        with contextlib.closing(sqlite3.connect("", isolation_level=None)) as file:
            yield Spill(file, capacity)
    except sqlite3.OperationalError as error:
        raise StreamsError(
            f"cannot use a temporary file for {purpose}: {error}; set TMPDIR to a folder with "
            "free space, and start again"
        ) from None
