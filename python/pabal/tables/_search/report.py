"""What a search has read and found, and what it could not."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Literal

from pabal._base.plurals import counted
from pabal._protocol.records import Record

__all__ = ["Found", "Report"]

Ending = Literal["end", "limit", "max_bytes", "cancelled"]

_ENDINGS = {
    None: "still reading",
    "end": "incomplete",
    "limit": "stopped at the limit",
    "max_bytes": "stopped at the size limit",
    "cancelled": "cancelled",
}


@dataclass(frozen=True)
class Report:
    """The state of a search at one moment.

    Attributes
    ----------
    match_count : int
        Records that were returned.
    read_count, read_bytes : int
        Records that were examined, and their size without compression.
    undecoded_count : int
        Records whose fields the filter needed, but which are not JSON and have no known schema.
    incomparable_count : int
        Records in which a field had a type that the filter cannot use, as in ``"n/a" > 100``.
    fraction : float
        The part of the chosen offsets that was read, from 0 to 1.
    ending : str or None
        ``"end"``, ``"limit"``, ``"max_bytes"`` or ``"cancelled"``; None while the search runs.
    rest : mapping of int to int
        The next offset of each partition that may have more. Pass it as ``start`` to continue.
    problems : mapping of int to str
        The partitions that could not be read, each with the reason.
    filter_error : str or None
        Why the filter could not work, such as an unknown field. `pabal.Topic.read` raises this.
    notes : tuple of str
        A sentence for everything that may hide a match, including the counts and problems above.

    Examples
    --------
    >>> print(Report(match_count=2, read_count=1500, ending="end"))
    2 matches in 1,500 records; complete
    """

    match_count: int = 0
    read_count: int = 0
    read_bytes: int = 0
    undecoded_count: int = 0
    incomparable_count: int = 0
    fraction: float = 0.0
    ending: Ending | None = None
    rest: Mapping[int, int] = field(default_factory=dict)
    problems: Mapping[int, str] = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    filter_error: str | None = None

    @property
    def is_complete(self) -> bool:
        """Whether all chosen records were read and judged, and all matches returned."""
        return self.ending == "end" and not (self.problems or self.filter_error)

    def __str__(self) -> str:
        matches = counted(self.match_count, "match", "matches", commas=True)
        read = counted(self.read_count, "record", commas=True)
        state = "complete" if self.is_complete else _ENDINGS[self.ending]
        if self.ending == "end" and self.problems:
            state = "some partitions could not be read"
        elif self.ending != "end" and self.filter_error:
            state += ", incomplete"
        return "\n".join([f"{matches} in {read}; {state}", *self.notes])


class Found(list[Record]):
    """The records that a search returned, as a list, and its `Report` as ``report``.

    Examples
    --------
    >>> found = Found([], Report(ending="end"))
    >>> found, found.report.is_complete
    ([], True)
    """

    def __init__(self, records: Iterable[Record], report: Report) -> None:
        super().__init__(records)
        self.report = report
