"""Bytes that may not fit in memory."""

import contextlib
import sqlite3
from collections import defaultdict
from collections.abc import Generator, Iterator, Mapping

from pabal.streams._reports import StreamsError

__all__ = ["Spill", "temporary_spill"]

_TABLES = """
    pragma journal_mode = off;
    create table pages (name, bucket, page);
    create index places on pages (name, bucket);
    begin;
"""


class Spill:
    """Named groups of numbered buckets, which hold bytes. ``capacity`` bytes stay in memory."""

    def __init__(self, file: sqlite3.Connection, capacity: int) -> None:
        self._capacity = capacity
        self._file = file
        self._held: defaultdict[tuple[str, int], bytearray] = defaultdict(bytearray)
        self._held_bytes = 0
        file.executescript(_TABLES)

    def add(self, name: str, pages: Mapping[int, bytes]) -> None:
        """Append each page to its bucket."""
        for bucket, page in pages.items():
            self._held[name, bucket] += page
        self._held_bytes += sum(map(len, pages.values()))
        if self._held_bytes >= self._capacity:
            self._write()

    def pages(self, name: str, bucket: int) -> Iterator[bytes]:
        """Return the pages of a bucket in their order, some of them joined."""
        self._write()
        query = "select page from pages where name = ? and bucket = ? order by rowid"
        return (page for (page,) in self._file.execute(query, (name, bucket)))

    def _write(self) -> None:
        rows = ((*place, page) for place, page in self._held.items())
        self._file.executemany("insert into pages values (?, ?, ?)", rows)
        self._held.clear()
        self._held_bytes = 0


@contextlib.contextmanager
def temporary_spill(purpose: str, capacity: int) -> Generator[Spill]:
    """Yield a spill whose file has no name, so that a kill leaves nothing behind."""
    try:
        with contextlib.closing(sqlite3.connect("", isolation_level=None)) as file:
            yield Spill(file, capacity)
    except sqlite3.OperationalError as error:
        raise StreamsError(
            f"cannot use a temporary file for {purpose}: {error}; set TMPDIR to a folder with "
            "free space, and start again"
        ) from None
