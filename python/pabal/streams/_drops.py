"""The account of the rows that are missing from a program's results."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from pabal._base.display import html_table
from pabal.streams._reports import Report, active_tasks

__all__ = ["Drops"]

DROP_COLUMNS = ("step", "reason", "rows")
# The program has not asked for these, so they are logged.
UNWANTED = ("failed", "late", "partly_late", "outdated", "lost")


class Drops(Mapping[tuple[str, str], int]):
    """The numbers of dropped rows, by step and reason. They count from the program's first start.

    Examples
    --------
    >>> from pabal.streams import Streams, TestDriver
    >>> text = Streams("text")
    >>> text.stream("words", str).unique("value", within=60).to("once")
    >>> test = TestDriver(text)
    >>> test.send_many("words", ["tea", "tea"])
    >>> test.dropped()
    {('unique(value)', 'duplicate'): 1}
    >>> test.dropped().total("late", "lost")
    0
    """

    def __init__(self, reports: Iterable[Report]) -> None:
        counts: Counter[tuple[str, str]] = Counter()
        for task in active_tasks(reports):
            for step in task["steps"]:
                reasons = step["dropped"]
                counts.update({(step["label"], reason): n for reason, n in reasons.items()})
        self._counts = dict(+counts)

    def total(self, *reasons: str) -> int:
        """Return the number of rows that were dropped for these reasons, or for any."""
        return sum(n for (_, reason), n in self.items() if reason in reasons or not reasons)

    def __getitem__(self, step_and_reason: tuple[str, str]) -> int:
        return self._counts[step_and_reason]

    def __iter__(self) -> Iterator[tuple[str, str]]:
        return iter(self._counts)

    def __len__(self) -> int:
        return len(self._counts)

    def __repr__(self) -> str:
        return repr(self._counts)

    def _repr_html_(self) -> str:
        return html_table("dropped rows", DROP_COLUMNS, drop_rows(self))


def drop_rows(drops: Drops) -> list[tuple[str, str, int]]:
    """Return the rows for `DROP_COLUMNS`."""
    return [(step, reason, count) for (step, reason), count in drops.items()]
