"""The keys that have different partitions in several placements."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import compress
from typing import Any

__all__ = ["Differences"]


@dataclass(frozen=True, eq=False)
class Differences:  # noqa: PLW1641 (like a dict, it has no hash)
    """Columns with a row for each key. Few callers read `by_key`, which is slow to make."""

    keys: Sequence[Any]
    partitions: Sequence[Sequence[int | None]]  # A column for each placement.
    differs: Sequence[bool]

    @classmethod
    def of(cls, by_key: Mapping[Any, Sequence[int | None]]) -> Differences:
        """Return those of keys that all differ."""
        return cls(list(by_key), list(zip(*by_key.values(), strict=True)), [True] * len(by_key))

    def of_row(self, row: int) -> tuple[int | None, ...]:
        """Return the partitions of a key."""
        return tuple(column[row] for column in self.partitions)

    @cached_property
    def count(self) -> int:
        """The number of keys that differ."""
        return self.differs.count(True)

    @cached_property
    def by_key(self) -> dict[Any, Any]:
        """The partitions of each key that differs."""
        rows = zip(self.keys, zip(*self.partitions, strict=True), strict=True)
        return dict(compress(rows, self.differs))

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Differences) and self.by_key == other.by_key
