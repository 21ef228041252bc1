"""Draws an inquiry as SVG: all keys over the number of partitions, and one choice over time."""

import math
from collections.abc import Callable, Iterator, Sequence
from itertools import cycle
from typing import Any

from pabal._base.display import WARNING_COLOR, text_width
from pabal._base.plurals import counted
from pabal._partitioning.labels import distinct_labels, shortened
from pabal._partitioning.svg import (
    BLUE,
    INK,
    KEY_COLORS,
    box,
    caption,
    document,
    label,
    line,
    moved,
)
from pabal.explore._advising.choice import Candidate
from pabal.explore._advising.inquiry import Inquiry
from pabal.explore._advising.model import SECOND, Model, np
from pabal.explore._advising.results import Chart, Option, key_name, wait_text

# Lengths are in pixels.
_WIDTH, _LEFT, _MIDDLE, _RIGHT = 780, 60, 450, 765
_CURVES_WIDTH, _CURVES_HEIGHT = 315, 150
_LOAD_HEIGHT, _LAG_HEIGHT = 120, 70
_STEPS, _MOST_ROWS, _SHADES = 120, 40, 12
_TICKS = (1, 0.1, 0.01, 0.001, 10, 100, 0.3, 0.03, 3)  # Earlier ones win if there is no room.
_LOWEST = 0.0001  # A logarithmic axis has no zero.


def chart_of(inquiry: Inquiry, shown: Candidate, partitions: int, period: float | None) -> Chart:
    """Return the chart. ``period`` is the seconds around the longest wait; by default all."""
    model, keyed, chosen = inquiry.model, shown.keyed_in(partitions), shown.option(partitions)
    title = f"{shortened(key_name(chosen.key), 36)} in {counted(partitions, 'partition')}"
    verdict = "meets" if chosen.is_enough else "misses"
    summary = f"{verdict} the goal"
    if shown.pick.is_enough:
        summary += f"; the advice is {counted(shown.pick.partitions, 'partition')}"
    curves = [candidate.options for candidate in inquiry.candidates]
    legend, y = _legend([key_name(options[0].key) for options in curves])
    waits = model.waits(keyed.hashes, partitions, model.goal.work)
    edges = _edges(model, waits, period)
    loads, lags = timeline(model, keyed.hashes, partitions, waits, edges)
    moments = [inquiry.writer.arrivals.moment(edge) for edge in edges[:: _STEPS // 2]]
    load = _Curves(_LEFT, lambda one: one.load, curves, chosen, 1 - model.goal.headroom)
    late = _Curves(_MIDDLE, lambda one: 1 - one.on_time, curves, chosen, 1 - model.goal.on_time)
    queue = "consumer" if model.goal.members else "partition"
    parts = [
        label(12, 22, title, 15, font_weight=600),
        label(_RIGHT, 22, summary, 13, text_anchor="end"),
        *legend,
        moved(y + 40, *load.draw(f"Average load of the busiest {queue}, after growth")),
        moved(y + 40, *late.draw("Late records, after the growth")),
        moved(y + 255, *_load(loads, (edges[1] - edges[0]) / SECOND)),
        moved(y + 410, *_lag(lags, moments, queue, "" if model.weights is None else "average ")),
    ]
    return Chart(title, document(_WIDTH, y + 505, f"{title}: {summary}", parts))


def timeline(model: Model, hashes: Any, partitions: int, waits: Any, edges: Any) -> tuple[Any, Any]:
    """Return for each step of time the arrivals by partition, and a partition's largest lag."""
    bounds = [0, *model.times.searchsorted(edges)]
    loads, lags, busy_until = [], [], 0
    for begin, at in zip([0, *edges], map(slice, bounds, bounds[1:], strict=False), strict=False):
        loads.append(np.bincount(hashes[at] % partitions, minlength=partitions))
        lags.append(math.ceil(waits[at].max(initial=max(0, busy_until - begin)) / model.goal.work))
        busy_until = (model.times[at] + waits[at]).max(initial=busy_until)
    return np.array(loads[1:]), np.array(lags[1:])  # The first has all that came before.


def _edges(model: Model, waits: Any, period: float | None) -> Any:
    worst = waits.argmax()
    end = int(max(model.span + 1, model.times[worst] + waits[worst]))
    step = math.ceil(min(end, period * SECOND if period else end) / _STEPS)
    begin = max(0, min(model.times[worst] - step * _STEPS // 2, end - step * _STEPS))
    return begin + step * np.arange(_STEPS + 1)


def _legend(names: list[str]) -> tuple[list[str], int]:
    parts, x, y = [], _LEFT, 46
    for name, color in zip(distinct_labels(names, 28).values(), cycle(KEY_COLORS)):
        if x + (width := 34 + 7 * text_width(name)) > _WIDTH:
            x, y = _LEFT, y + 18
        parts += [box(x, y - 6, 14, 4, color, 1, rx=2), label(x + 19, y, name, 12)]
        x += width
    return parts, y


class _Curves:
    """A panel with one figure of the options over their partitions. Both axes are logarithmic."""

    def __init__(
        self,
        left: int,
        figure: Callable[[Option], float],
        curves: Sequence[Sequence[Option]],
        chosen: Option,
        goal: float,
    ) -> None:
        self._left, self._goal = left, max(goal, _LOWEST)
        *self._curves, (self._chosen,) = (
            [(option.partitions, max(figure(option), _LOWEST)) for option in options]
            for options in [*curves, [chosen]]
        )
        counts, values = zip(
            self._chosen, *(point for curve in self._curves for point in curve), strict=True
        )
        self._counts = sorted(set(counts))
        self._low, self._high = min(self._goal, *values) / 1.15, max(self._goal, *values) * 1.15

    def draw(self, title: str) -> Iterator[str]:
        yield label(self._left, -10, title, 12, font_weight=600)
        yield box(self._left, 0, _CURVES_WIDTH, _CURVES_HEIGHT, INK, 0.045)
        taken: list[float] = []
        yield self._level(self._goal, stroke_dasharray=4)
        ticks = [(tick, f"{100 * tick:,g}%") for tick in _TICKS]
        for value, text in [(self._goal, "goal"), (_LOWEST, f"≤{_LOWEST:.2%}"), *ticks]:
            if self._low <= value <= self._high and all(
                abs(self._y(value) - y) > 16 for y in taken
            ):
                taken.append(self._y(value))
                yield self._level(value, opacity=0.12)
                yield caption(self._left - 6, self._y(value) + 3, text, text_anchor="end")
        free = 0.0
        for count in self._counts:
            if (x := self._x(count)) >= free:
                yield caption(x, _CURVES_HEIGHT + 13, count, text_anchor="middle")
                free = x + 30
        yield caption(
            self._left + _CURVES_WIDTH / 2, _CURVES_HEIGHT + 27, "partitions", text_anchor="middle"
        )
        for curve, color in reversed(list(zip(self._curves, cycle(KEY_COLORS)))):
            points = [(self._x(count), self._y(value)) for count, value in [curve[0], *curve]]
            yield line(
                points, color, stroke_width=2, stroke_linecap="round", stroke_linejoin="round"
            )
        x, y = self._x(self._chosen[0]), self._y(self._chosen[1])
        yield box(x - 5, y - 5, 10, 10, INK, 0, rx=5, stroke=INK, stroke_width=2)

    def _level(self, value: float, **style: object) -> str:
        y = self._y(value)
        return line([(self._left, y), (self._left + _CURVES_WIDTH, y)], INK, **style)

    def _x(self, count: int) -> float:
        low, high = self._counts[0] / 1.15, self._counts[-1] * 1.15
        return self._left + _CURVES_WIDTH * math.log(count / low, high / low)

    def _y(self, value: float) -> float:
        return round(_CURVES_HEIGHT * math.log(self._high / value, self._high / self._low), 1)


def _load(loads: Any, step_seconds: float) -> Iterator[str]:
    partitions, most = loads.shape[1], max(1, loads.max())
    sharing = -(-partitions // _MOST_ROWS)
    rows = np.maximum.reduceat(loads, np.arange(0, partitions, sharing), axis=1)
    width, height = (_RIGHT - _LEFT) / _STEPS, _LOAD_HEIGHT / rows.shape[1]
    scale = f"full color is {counted(most, 'record', commas=True)} in {wait_text(step_seconds)}"
    yield label(_LEFT, -10, "Records of each partition, today", 12, font_weight=600)
    yield caption(
        _RIGHT,
        -10,
        scale + f"; a row is the busiest of {sharing}" * (sharing > 1),
        text_anchor="end",
    )
    yield box(_LEFT, 0, _RIGHT - _LEFT, _LOAD_HEIGHT, INK, 0.045, rx=0)
    shades = np.ceil(rows * _SHADES / most)
    for shade in range(1, _SHADES + 1):  # One path for each shade keeps a notebook small.
        cells = "".join(f"M{step} {row}.5h1" for step, row in np.argwhere(shades == shade))
        yield (
            f'<path transform="translate({_LEFT}) scale({width:.3f} {height:.3f})" d="{cells}" '
            f'stroke="{BLUE}" stroke-width=".9" opacity="{shade / _SHADES:.2f}" '
            'shape-rendering="crispEdges"/>'
        )
    for row in range(0, rows.shape[1], math.ceil(14 / height)):
        yield caption(_LEFT - 6, round((row + 0.5) * height + 3), row * sharing, text_anchor="end")


def _lag(lags: Any, moments: list[str], queue: str, kind: str) -> Iterator[str]:
    most, width = max(1, lags.max()), (_RIGHT - _LEFT) / _STEPS
    yield label(_LEFT, -10, f"Highest lag of a {queue}, in {kind}records", 12, font_weight=600)
    yield box(_LEFT, 0, _RIGHT - _LEFT, _LAG_HEIGHT, INK, 0.045, rx=0)
    tops = [
        (_LEFT + (step + side) * width, _LAG_HEIGHT * (1 - lag / most))
        for step, lag in enumerate(lags)
        for side in (0, 1)
    ]
    yield line(
        [(_LEFT, _LAG_HEIGHT), *tops, (_RIGHT, _LAG_HEIGHT)],
        "none",
        fill=WARNING_COLOR,
        opacity=0.75,
    )
    yield caption(_LEFT - 6, 7, f"{most:,}", text_anchor="end")
    yield caption(_LEFT - 6, _LAG_HEIGHT, 0, text_anchor="end")
    anchors = {"start": _LEFT, "middle": (_LEFT + _RIGHT) / 2, "end": _RIGHT}
    for (anchor, x), moment in zip(anchors.items(), moments, strict=True):
        yield caption(x, _LAG_HEIGHT + 14, moment, text_anchor=anchor)
