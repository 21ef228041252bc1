"""Some rows of a table, with the hashes of their keys and their checksums.

Checksums are hashes of text: those of Python's numbers and tuples are too regular to be summed up.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from operator import itemgetter
from typing import Protocol

from pabal.connect._verify.canonical_values import Meaning, meanings
from pabal.connect._verify.copy_format import Columns, Lines, columns_of_copy

Row = tuple[object, ...]  # The meanings of its values.


class Page(Protocol):
    """Some rows. In a table without a key, all columns take its place."""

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

    def __init__(self, columns: Columns, of: Sequence[Meaning], key_places: Sequence[int]) -> None:
        self.columns, self._of = columns, of
        self._keys = {place: meanings(of[place], columns[place]) for place in key_places}

    def rows(self) -> list[Row]:
        """Return the meanings of the rows."""
        columns = [
            self._keys.get(place) or meanings(self._of[place], values)
            for place, values in enumerate(self.columns)
        ]
        return list(zip(*columns, strict=True))

    def key_hashes(self) -> list[int]:
        return list(map(hash, map(repr, zip(*self._keys.values(), strict=True))))

    def checksums(self) -> Iterable[int]:
        return map(hash, map(repr, self.rows()))

    def select(self, indexes: Sequence[int]) -> ValuePage:
        columns = [[values[at] for at in indexes] for values in self.columns]
        return ValuePage(columns, self._of, list(self._keys))


@dataclass
class LinePage:
    """A `Page` that compares lines of COPY, which is much faster. Equal rows may differ in it."""

    lines: Lines
    types: Mapping[str, str]
    of: Sequence[Meaning]
    key_places: Sequence[int]

    def key_hashes(self) -> list[int]:
        key_of, splits = itemgetter(*self.key_places), max(self.key_places) + 1
        return [hash(key_of(line.split(b"\t", splits))) for line in self.lines]

    def checksums(self) -> Iterable[int]:
        return map(hash, self.lines)

    def select(self, indexes: Sequence[int]) -> ValuePage:
        columns = columns_of_copy([self.lines[at] for at in indexes], self.types)
        return ValuePage(columns, self.of, self.key_places)
