"""What a picture knows about one partition."""

from __future__ import annotations

from dataclasses import dataclass

__all__ = ["MOST_LANES", "NEWEST_OFFSETS", "Lane", "fullest"]

MOST_LANES = 24
NEWEST_OFFSETS = 16


@dataclass(frozen=True)
class Lane:
    """A partition in a `Picture`.

    Attributes
    ----------
    partition : int
        Its number.
    start, end : int
        The log start offset and the log end offset.
    records : int
        The number of committed records.
    keys : dict of int to str
        The key at each of the last 16 offsets that has such a record. It is empty if the lane is
        not drawn.
    readers : tuple of str
        The members of the group that have the partition.
    position, lag : int or None
        The group's committed offset, and the number of records that it has yet to read.
    is_exact, is_lag_exact : bool
        False if ``records`` or ``lag`` is an upper bound, because offsets were counted.
    """

    partition: int
    start: int
    end: int
    records: int
    keys: dict[int, str]
    readers: tuple[str, ...] = ()
    position: int | None = None
    lag: int | None = None
    is_exact: bool = True
    is_lag_exact: bool = True

    @property
    def records_text(self) -> str:
        """The number of records, with a sign if it is an upper bound."""
        return f"{'' if self.is_exact else '≤'}{self.records:,}"

    @property
    def progress_text(self) -> str:
        """The group's position and lag."""
        position = "no commit" if self.position is None else f"at {self.position:,}"
        if self.lag is None:
            return position
        return f"{position}, lag {'' if self.is_lag_exact else '≤'}{self.lag:,}"


def fullest(counts: list[int]) -> tuple[int, ...]:
    """Return the partitions that are drawn by default, in order."""
    return tuple(sorted(sorted(range(len(counts)), key=lambda one: -counts[one])[:MOST_LANES]))
