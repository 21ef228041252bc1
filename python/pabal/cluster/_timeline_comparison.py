"""Several timelines in one table and one picture."""

import os
import statistics
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import cycle
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pabal._base.display import COLORS
from pabal._base.libraries import library
from pabal.cluster._timeline_panels import PANEL_INCHES, draw_panel, panels_of, tidy
from pabal.cluster._timeline_plot import Run, new_figure, picture_of
from pabal.cluster._timeline_report import TITLES, Report, label_of, values_of
from pabal.cluster._traffic.figures import Figures, Sample
lazy from pabal._partitioning.fonts import make_readable
lazy from pabal._partitioning.reports import saved_as

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

__all__ = ["Comparison"]

_COLUMNS = ("name", "run", "timing", *Figures._fields)
_DRAWN = (
    *("fetch_delay_max", "commit_delay_max", "backlog_max"),
    *("no_reader_total", "refetched", "lost"),
)


class Comparison:
    """The result of `compare`. It shows each figure as its median, with the range of the runs."""

    __module__ = "pabal.cluster.timeline"

    def __init__(self, options: Mapping[str, Sequence[Run]]) -> None:
        self._options = options
        self._figures: dict[str, list[Figures]] = defaultdict(list)
        self._courses: dict[str, list[list[Sample]]] = defaultdict(list)
        for name, _, run in self._runs():
            rows, samples = run.figures, run.samples
            for row in rows:
                label = f"{name}: {label_of(row, rows)}" if rows[1:] else name
                self._figures[label].append(row)
                self._courses[label].append([one for one in samples if one[1:3] == row[:2]])

    def to_pandas(self) -> Any:
        """A frame of pandas with the `Figures` of each run, and its name, number and timing."""
        return library("pandas", "pandas").DataFrame(self._rows(), columns=_COLUMNS)

    def to_polars(self) -> Any:
        """The same as a frame of Polars."""
        polars = library("polars", "polars")
        return polars.DataFrame(
            self._rows(), schema=_COLUMNS, orient="row", infer_schema_length=None
        )

    def plot(self) -> "Figure":
        """Draw the main figures, with a dot for each run, and all runs on one time axis.

        Needs matplotlib.
        """
        return self._draw(library("matplotlib.pyplot", "matplotlib").figure(layout="constrained"))

    def save(self, path: str | os.PathLike[str], *more: object) -> Path:
        """Write the table, the picture, and the picture of each run to one HTML file.

        ``more`` are further results, charts and paragraphs. Needs matplotlib.
        """
        runs = [(f"# {name}, run {number}", picture_of(run)) for name, number, run in self._runs()]
        parts = [part for pair in runs for part in pair]
        return saved_as(path, self, self._draw(new_figure()), *more, *parts)

    def __repr__(self) -> str:
        return self._report().text()

    def _repr_html_(self) -> str:
        return self._report().html()

    def _runs(self) -> Iterator[tuple[str, int, Run]]:
        for name, runs in self._options.items():
            yield from ((name, number, run) for number, run in enumerate(runs, 1))

    def _rows(self) -> list[tuple[object, ...]]:
        return [
            (name, at, run.timing, *row) for name, at, run in self._runs() for row in run.figures
        ]

    def _report(self) -> Report:
        names: dict[str, dict[str, None]] = defaultdict(dict)  # Of the options with each note.
        for name, _, run in self._runs():
            for note in run.notes:
                names[note][name] = None
        notes = [
            note if len(own) == len(self._options) else f"{', '.join(own)}: {note}"
            for note, own in names.items()
        ]
        return Report(self._figures, notes)

    def _draw(self, figure: "Figure") -> "Figure":
        panels = panels_of(self._courses)
        heights = [2 * (0.6 + 0.25 * len(self._figures)), 0.5 + PANEL_INCHES * len(panels)]
        figure.set_size_inches(10, sum(heights))
        above, below = figure.subfigures(2, height_ratios=heights, squeeze=False)[:, 0]
        for axes, field in zip(above.subplots(2, 3, sharey=True).flat, _DRAWN, strict=True):
            self._draw_spread(axes, field)
        if panels:
            column = below.subplots(len(panels), sharex=True, squeeze=False)[:, 0]
            for axes, panel in zip(column, panels, strict=True):
                draw_panel(axes, panel, self._courses)
            timings = " and ".join(sorted({f"{run.timing}'s" for _, _, run in self._runs()}))
            axes.set_xlabel(f"seconds, with {timings} timing")
            axes.set_xlim(left=0)
        for axes in figure.axes:
            make_readable(axes)
        return figure

    def _draw_spread(self, axes: "Axes", field: str) -> None:
        """A bar for each option's median, and a dot for each of its runs."""
        most = 0.0
        for row, (runs, color) in enumerate(zip(self._figures.values(), cycle(COLORS))):
            if values := values_of(runs, field):
                axes.barh(row, statistics.median(values), height=0.7, color=color, alpha=0.6)
                axes.plot(values, [row] * len(values), ".", color="black", clip_on=False)
                most = max(most, *values)
        axes.set_title(TITLES[field], fontsize=9, loc="left")
        axes.set_yticks(range(len(self._figures)), list(self._figures), parse_math=False)
        axes.set_ylim(len(self._figures) - 0.4, -0.6)
        axes.set_xlim(0, 1.05 * most or 1)
        if not most:
            axes.set_xticks([0])
        tidy(axes)
