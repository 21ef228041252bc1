"""Charts in SVG. They fill the width of their panel, and their text keeps its size."""

import math
from collections.abc import Callable, Container, Mapping, Sequence
from itertools import groupby

from pabal._console.markup.elements import Child, Element, tag
from pabal._console.markup.parts import NOTHING, Tone, empty, time_text

__all__ = ["bars", "lines", "meter", "sparkline"]

Points = Sequence[tuple[float, float]]  # Seconds since 1970, and a value; NaN is a gap.

_MOST_LABELS = 16


def _number(value: float) -> str:
    return f"{value:,.0f}" if value == round(value) else f"{value:,.1f}"


def meter(share: float, tone: Tone = "info") -> Element:
    """Return a small bar for a cell of a table, which stands beside its number."""
    filled = tag("rect", width=f"{min(max(share, 0), 1):.1%}", height="100%")
    return tag("svg", filled, class_=f"meter {tone}", aria_hidden="true")


def sparkline(points: Points) -> Child:
    """Return a small line without axes, for a cell of a table."""
    if len(points) < 2:
        return None
    top = _highest(points) or 1
    line = _line(points, points[0][0], points[-1][0], top, 0)
    return tag("svg", _stretched(line), class_="sparkline", aria_hidden="true")


def lines(
    title: str, series: Mapping[str, Points], *, text: Callable[[float], str] = _number
) -> Element:
    """Return values over time, from zero up. There are colours for six series."""
    points = [point for one in series.values() for point in one]
    times = sorted({time for time, _ in points})
    if len(times) < 2:
        return _figure(title, empty("The chart begins with the next reading."))
    top = _round_up(_highest(points))
    drawn = [
        _line(one, times[0], times[-1], top, index) for index, one in enumerate(series.values())
    ]
    ends = [
        tag("text", time_text(time, "%H:%M:%S"), x=x, y="100%", dy=16, text_anchor=anchor)
        for time, x, anchor in ((times[0], "0", "start"), (times[-1], "100%", "end"))
    ]
    newest = {name: one[-1][1] for name, one in series.items() if one}
    last = {name: NOTHING if math.isnan(value) else text(value) for name, value in newest.items()}
    legend = (
        tag("li", name, " ", tag("b", last[name]), class_=f"series-{index % 6}")
        for index, name in enumerate(series)
        if name in last
    )
    return _figure(
        title, _plot(title, top, text, _stretched(drawn), ends), tag("ul", legend, class_="key")
    )


def bars(
    title: str,
    values: Mapping[str, float],
    *,
    hot: Container[str] = (),
    text: Callable[[float], str] = _number,
    at_least: float = 0,
    mark: float | None = None,
) -> Element:
    """Return a bar for each name; those in ``hot`` stand out, and ``mark`` is a dashed line.

    The axis reaches ``at_least``, so that charts can have the same scale.
    """
    top, step = _round_up(max([at_least, *values.values()])), 100 / max(len(values), 1)
    label_count = _MOST_LABELS / (2 if any(len(name) > 2 for name in values) else 1)
    drawn: list[Child] = []
    for index, (name, value) in enumerate(values.items()):
        height = 100 * value / top
        drawn.append(
            tag(
                "rect",
                tag("title", f"{name}: {text(value)}"),
                x=f"{(index + 0.15) * step:.3f}%",
                y=f"{100 - height:.2f}%",
                width=f"{0.7 * step:.3f}%",
                height=f"{height:.2f}%",
                class_="bar hot" if name in hot else "bar",
            )
        )
        if index % math.ceil(len(values) / label_count) == 0:
            middle = f"{(index + 0.5) * step:.3f}%"
            drawn.append(tag("text", name, x=middle, y="100%", dy=16, text_anchor="middle"))
    if mark is not None:
        y = f"{100 - 100 * mark / top:.2f}%"
        drawn.append(tag("line", x1=0, x2="100%", y1=y, y2=y, class_="mark"))
    return _figure(title, _plot(title, top, text, drawn))


def _figure(title: str, *content: Child) -> Element:
    return tag("figure", tag("figcaption", title), content, class_="chart")


def _plot(title: str, top: float, text: Callable[[float], str], *content: Child) -> Element:
    rules = [
        (
            tag("line", x1=0, x2="100%", y1=y, y2=y, class_="rule"),
            tag("text", text(value), x=-8, y=y, dy=4, text_anchor="end"),
        )
        for y, value in (("0%", top), ("50%", top / 2), ("100%", 0))
    ]
    return tag("div", tag("svg", rules, content, role="img", aria_label=title), class_="plot")


def _stretched(content: Child) -> Element:
    return tag("svg", content, viewBox="0 0 1000 100", preserveAspectRatio="none")


def _highest(points: Points) -> float:
    return max((value for _, value in points if not math.isnan(value)), default=0)


def _line(points: Points, begin: float, end: float, top: float, index: int) -> Child:
    pieces = (
        " ".join(
            f"{1000 * (time - begin) / (end - begin or 1):.1f},{100 - 100 * value / top:.1f}"
            for time, value in piece
        )
        for is_gap, piece in groupby(points, lambda point: math.isnan(point[1]))
        if not is_gap
    )
    return [tag("polyline", points=places, class_=f"series-{index % 6}") for places in pieces]


def _round_up(value: float) -> float:
    """A number at least as large, whose half is round too."""
    if value <= 2:
        return 2
    unit = 10.0 ** math.floor(math.log10(value))
    return next(step * unit for step in (1, 2, 4, 6, 8, 10) if step * unit >= value)
