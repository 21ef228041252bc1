"""Plots. Each function writes a small SVG and returns the Markdown that shows it."""

from __future__ import annotations

import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

import matplotlib
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from benchmarks.report import number

Rows = Mapping[str, Mapping[str, float]]  # Values by row and series.

WIDTH_INCHES = 8.5
STYLE: dict[Any, Any] = {
    "svg.fonttype": "none",  # Text stays text.
    "svg.hashsalt": "pabal",  # The same figures give the same file.
    "font.size": 9,
    "font.sans-serif": ["DejaVu Sans"],
    "axes.spines.top": False,
    "axes.spines.right": False,
    "legend.frameon": False,
    "figure.constrained_layout.use": True,
}
MARK: dict[str, Any] = {"color": "grey", "linestyle": "--", "linewidth": 1}
VERDICT_COLORS = {"ahead": "#2b7bba", "inconclusive": "#a0a0a0", "behind": "#e07b39"}


@dataclass(frozen=True)
class Range:
    """The ratios of several runs."""

    ratios: Sequence[float]
    label: str
    verdict: str  # A key of `VERDICT_COLORS`.


def _series(rows: Rows) -> list[str]:
    return list(dict.fromkeys(name for row in rows.values() for name in row))


def _save(figure: Figure, path: Path, title: str) -> str:
    handles, labels = figure.axes[0].get_legend_handles_labels()
    if handles:
        figure.legend(handles, labels, loc="outside upper center", ncols=4)
    figure.savefig(path, metadata={"Date": None, "Creator": None})
    return f"![{title}]({path.parent.name}/{path.name})"


@matplotlib.rc_context(STYLE)
def bars(path: Path, title: str, rows: Rows, *, mark: float) -> str:
    """Draws a group of bars for each row, and a line at ``mark``."""
    series = _series(rows)
    figure = Figure((WIDTH_INCHES, 1 + 0.2 * len(rows) * len(series)))
    axes = figure.subplots()
    height = 0.8 / len(series)
    for index, name in enumerate(series):
        shift = (index + 0.5) * height - 0.4
        values = {y + shift: row[name] for y, row in enumerate(rows.values()) if name in row}
        drawn = axes.barh(list(values), list(values.values()), height, label=name)
        axes.bar_label(drawn, fmt=number, padding=2)
    axes.axvline(mark, label="aim", **MARK)
    axes.set_yticks(range(len(rows)), list(rows))
    axes.invert_yaxis()
    axes.set_xlabel(title)
    return _save(figure, path, title)


@matplotlib.rc_context(STYLE)
def factors(path: Path, title: str, rows: Rows) -> str:
    """Draws a panel for each series, with bars from 1 on a logarithmic scale; red is below 1."""
    series = _series(rows)
    figure = Figure((WIDTH_INCHES, 1 + 0.18 * len(rows)))
    panels = figure.subplots(1, len(series), sharey=True, squeeze=False)[0]
    for axes, name in zip(panels, series, strict=True):
        values = [row[name] for row in rows.values()]
        colors = ["C0" if value >= 1 else "C3" for value in values]
        drawn = axes.barh(list(rows), [value - 1 for value in values], left=1, color=colors)
        axes.bar_label(drawn, [number(value) for value in values], padding=2, fontsize="small")
        axes.set_xscale("log")
        axes.minorticks_off()
        axes.set(title=name, xlim=(min(1, *values) / 3, max(1, *values) * 4))
        axes.set_ylim(len(rows) - 0.5, -0.5)
        axes.xaxis.set_major_formatter(lambda value, _: number(value))
        axes.tick_params(left=False)
        axes.axvline(1, **MARK)
    figure.supxlabel(title, fontsize="medium")
    return _save(figure, path, title)


@matplotlib.rc_context(STYLE)
def ranges(path: Path, titles: Sequence[str], rows: Mapping[str, Sequence[Range | None]]) -> None:
    """Draws a panel for each title: bars from 1 to the medians, on a logarithmic scale.

    A row without cells is a heading.
    """
    figure = Figure((WIDTH_INCHES, 0.9 + 0.23 * len(rows)))
    for index, axes in enumerate(figure.subplots(1, len(titles), squeeze=False)[0]):
        shown = {y: cell for y, row in enumerate(rows.values()) if row and (cell := row[index])}
        for y, cell in shown.items():
            least, middle, most = min(cell.ratios), median(cell.ratios), max(cell.ratios)
            axes.barh(y, middle - 1, 0.65, left=1, color=VERDICT_COLORS[cell.verdict])
            axes.plot((least, most), (y, y), color="black", linewidth=1)
            end, shift, side = (most, 4, "left") if middle >= 1 else (least, -4, "right")
            axes.annotate(
                cell.label, (end, y), (shift, 0), textcoords="offset points", ha=side, va="center"
            )
        ends = [1, *(ratio for cell in shown.values() for ratio in cell.ratios)]
        room = max(1.2, (max(ends) / min(ends)) ** 0.22)  # For the labels.
        axes.set(xscale="log", xlim=(min(ends) / room, max(ends) * room))
        axes.set_ylim(len(rows) - 0.5, -0.5)
        axes.set_title(titles[index], fontsize="medium", fontweight="bold")
        axes.minorticks_off()
        axes.set_xticks([1], ["1"])
        axes.set_yticks(*((range(len(rows)), list(rows)) if index == 0 else ([],)))
        axes.tick_params(left=False)
        axes.spines[["left", "bottom"]].set_visible(False)
        axes.axvline(1, color="black", linewidth=0.8)
        for y, row in enumerate(rows.values()):
            if row:
                axes.axhspan(y - 0.44, y + 0.44, color="#f3f3f3", zorder=0, linewidth=0)
            elif index == 0:
                axes.get_yticklabels()[y].set_fontweight("bold")
    labels = {"ahead": "pabal is ahead", "behind": "pabal is behind"}
    keys = [Patch(color=color, label=labels.get(one, one)) for one, color in VERDICT_COLORS.items()]
    figure.legend(handles=keys, loc="outside lower right", ncols=len(keys))
    figure.savefig(path, metadata={"Date": None, "Creator": None} if path.suffix == ".svg" else {})


@matplotlib.rc_context(STYLE)
def stacks(path: Path, title: str, panels: Mapping[str, Rows]) -> str:
    """Draws a stacked bar for each row."""
    figure = Figure((WIDTH_INCHES, 0.8 + 1.1 * len(panels)))
    series = dict.fromkeys(name for rows in panels.values() for name in _series(rows))
    for index, (heading, rows) in enumerate(panels.items(), 1):
        axes = figure.add_subplot(len(panels), 1, index)
        ends = [0.0] * len(rows)
        for name in series:
            values = [row.get(name, 0) for row in rows.values()]
            axes.barh(list(rows), values, left=ends, label=name)
            ends = [end + value for end, value in zip(ends, values, strict=True)]
        axes.set_title(heading, loc="left", fontsize="medium")
        axes.invert_yaxis()
    figure.supxlabel(title, fontsize="medium")
    return _save(figure, path, title)


@matplotlib.rc_context(STYLE)
def timelines(
    path: Path,
    title: str,
    labels: Mapping[str, str],
    series: Mapping[str, Sequence[Mapping[str, float]]],
) -> str:
    """Draws each figure in ``labels`` over the figure ``minute``, in a column for each series."""
    figure = Figure((WIDTH_INCHES, 0.6 + 1.3 * len(labels)))
    grid = figure.subplots(len(labels), len(series), sharex=True, squeeze=False)
    for column, (name, points) in zip(grid.T, series.items(), strict=True):
        for axes, (key, label) in zip(column, labels.items(), strict=True):
            values = [point[key] for point in points]
            axes.plot([point["minute"] for point in points], values)
            axes.set(ylabel=textwrap.fill(label, 12), ylim=(0, 1.15 * max(values) or 1))
        column[0].set_title(name)
        column[-1].set_xlabel("minutes")
    return _save(figure, path, title)
