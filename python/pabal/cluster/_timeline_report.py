"""The table of figures, with a column for each group of a timeline, or each compared option."""

import html
import statistics
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from pabal._base.display import html_table, text_table
from pabal.cluster._traffic.figures import Figures

__all__ = ["TITLES", "Report", "label_of", "values_of"]

TITLES = {
    "written": "records written",
    "lost": "acknowledged, but lost",
    "backlog_max": "largest backlog",
    "backlog_end": "backlog at the end",
    "unfetched_max": "most records not fetched",
    "fetch_delay_p50": "delay until fetched, median (s)",
    "fetch_delay_p99": "delay until fetched, p99 (s)",
    "fetch_delay_max": "delay until fetched, longest (s)",
    "commit_delay_p50": "delay until committed, median (s)",
    "commit_delay_p99": "delay until committed, p99 (s)",
    "commit_delay_max": "delay until committed, longest (s)",
    "no_reader_total": "no reader, all partitions (s)",
    "no_reader_max": "no reader, longest (s)",
    "refetched": "records fetched again",
    "skipped": "records skipped",
}


class Report(NamedTuple):
    """The figures of each column's runs, and the notes below the table."""

    columns: Mapping[str, Sequence[Figures]]
    notes: Sequence[str]

    def text(self) -> str:
        """Return it for a terminal."""
        table = [text_table(*self._cells(), capitals=False)] if self.columns else []
        return "\n".join([*table, *self.notes])

    def html(self) -> str:
        """Return it for a notebook or a file."""
        table = html_table("", *self._cells()) if self.columns else ""
        return table + "".join(f"<p>{html.escape(note)}</p>" for note in self.notes)

    def _cells(self) -> tuple[list[str], list[list[str]]]:
        heads = [
            f"{label} ({len(runs)} runs)" if runs[1:] else label
            for label, runs in self.columns.items()
        ]
        rows = []
        for field, title in TITLES.items():
            if any(values := [values_of(runs, field) for runs in self.columns.values()]):
                rows.append([title, *map(_spread, values)])
        return ["", *heads], rows


def label_of(row: Figures, rows: Iterable[Figures]) -> str:
    """Return the group, with the topic if other rows have other topics."""
    if row.group is None:
        return row.topic
    return row.group if all(one.topic == row.topic for one in rows) else f"{row.group}, {row.topic}"


def values_of(runs: Iterable[Figures], field: str) -> list[float]:
    """Return the known values of a figure."""
    return [value for run in runs if (value := getattr(run, field)) is not None]


def _spread(values: Sequence[float]) -> str:
    if not values:
        return "-"
    median, least, most = map(_number, (statistics.median(values), min(values), max(values)))
    return median if least == most else f"{median} ({least} to {most})"


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{round(value, 3):.3g}"
