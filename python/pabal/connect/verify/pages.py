"""Some rows of a table, with the hashes of their keys and their checksums.

Both are hashes of text: those of Python's numbers and tuples are too regular to be summed up.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from pabal.connect.verify.meanings import Meaning, meanings
from pabal.connect.verify.scans import Columns, postgres_columns

Row = tuple[object, ...]  # The meanings of its values.


class Page(Protocol):
    """Rows whose first columns are the key. Without a key, all are."""

    def key_hashes(self) -> list[int]:
        """Return a number for the key of each row."""
        ...

    def checksums(self) -> Iterable[int]:
        """Return a number for each row."""
        ...

    def select(self, indexes: Sequence[int]) -> ValuePage:
        """Return some of the rows."""
        ...


class ValuePage:
    """A `Page` that compares the meanings of values."""

    def __init__(self, columns: Columns, of: Sequence[Meaning], key_size: int) -> None:
        self.columns, self._of, self._key_size = columns, of, key_size
        self._keys = list(map(meanings, of[:key_size], columns))

    def rows(self) -> list[Row]:
        """Return the meanings of the rows."""
        size = self._key_size
        others = map(meanings, self._of[size:], self.columns[size:])
        return list(zip(*self._keys, *others, strict=True))

    def key_hashes(self) -> list[int]:
        return list(map(hash, map(repr, zip(*self._keys, strict=True))))

    def checksums(self) -> Iterable[int]:
        return map(hash, map(repr, self.rows()))

    def select(self, indexes: Sequence[int]) -> ValuePage:
        columns = [[values[at] for at in indexes] for values in self.columns]
        return ValuePage(columns, self._of, self._key_size)


@dataclass
class LinePage:
    """A `Page` for two tables of PostgreSQL that spell their values alike, which is much faster."""

    lines: Sequence[bytes]  # As COPY writes them.
    types: Mapping[str, str]
    of: Sequence[Meaning]
    key_size: int

    def key_hashes(self) -> list[int]:
        size = self.key_size
        return [hash(b"\t".join(line.split(b"\t", size)[:size])) for line in self.lines]

    def checksums(self) -> Iterable[int]:
        return map(hash, self.lines)

    def select(self, indexes: Sequence[int]) -> ValuePage:
        columns = postgres_columns([self.lines[at] for at in indexes], self.types)
        return ValuePage(columns, self.of, self.key_size)
