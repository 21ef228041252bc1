"""The charts of a timeline's samples, for its own picture and for that of a comparison."""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import cycle
from typing import TYPE_CHECKING, Any, NamedTuple

from pabal._base.display import COLORS
from pabal.cluster._timeline_report import label_of
from pabal.cluster._traffic.figures import Figures, Sample

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["PANEL_INCHES", "Courses", "Panel", "courses_of", "draw_panel", "panels_of", "tidy"]

PANEL_INCHES = 1.15

type Courses = Mapping[str, Sequence[Sequence[Sample]]]  # The samples of each run, by a label.


class Panel(NamedTuple):
    """A chart with a line for a field of `Sample`, and perhaps a dashed one for a second field."""

    title: str
    field: str
    dashed_field: str | None = None
    keys: tuple[str, ...] = ()  # What the two lines are.
    is_shown_if_zero: bool = False


_PANELS = (
    Panel("backlog,\nrecords", "unfetched", "backlog", ("not fetched", "not committed"), True),
    Panel("delay,\nseconds", "fetch_delay", "commit_delay", ("until fetched", "until committed")),
    Panel("no reader,\npartitions", "no_reader"),
    Panel("records\nfetched again", "refetched"),
    Panel("acknowledged\nrecords lost", "lost"),
)


def courses_of(samples: Iterable[Sample], figures: Sequence[Figures]) -> Courses:
    """Return the samples of one timeline, by their group and topic."""
    found: dict[tuple[str, str | None], list[Sample]] = defaultdict(list)
    for sample in samples:
        found[sample.topic, sample.group].append(sample)
    return {label_of(row, figures): [found[row.topic, row.group]] for row in figures}


def panels_of(courses: Courses) -> list[Panel]:
    """Return the panels that have something to show."""

    def is_shown(panel: Panel) -> bool:
        field = panel.dashed_field or panel.field
        values = (getattr(one, field) for runs in courses.values() for run in runs for one in run)
        return any(value or (panel.is_shown_if_zero and value == 0) for value in values)

    return list(filter(is_shown, _PANELS))


def draw_panel(axes: "Axes", panel: Panel, courses: Courses) -> None:
    """Draw a line for each run, in the color of its label. The first panel names the colors."""
    from matplotlib.lines import Line2D

    styles: list[dict[str, Any]] = [{"linewidth": 1.3}, {"linewidth": 1, "linestyle": "--"}]
    handles = []
    for (label, runs), color in zip(courses.items(), cycle(COLORS)):
        for field, style in zip((panel.field, panel.dashed_field), styles, strict=True):
            for run in runs if field else ():
                points = [(one.seconds, getattr(one, field or "")) for one in run]
                axes.plot(*zip(*_joined(points), strict=True), color=color, **style)
        if panel is _PANELS[0] and len(courses) > 1:
            handles.append(Line2D([], [], color=color, label=label))
    color = COLORS[0] if len(courses) == 1 else "black"
    for key, style in zip(panel.keys, styles, strict=False):
        handles.append(Line2D([], [], color=color, label=key, **style))
    if handles:
        legend = axes.legend(
            handles=handles, loc="upper left", bbox_to_anchor=(1.01, 1), fontsize=8, frameon=False
        )
        for label_text in legend.get_texts():
            label_text.set_parse_math(False)
    axes.set_ylabel(panel.title, fontsize=9)
    axes.set_ylim(bottom=0)
    if panel.field != "fetch_delay":
        axes.yaxis.get_major_locator().set_params(integer=True)  # type: ignore[call-arg]
    tidy(axes)


def tidy(axes: "Axes") -> None:
    """Remove the frame, and make the numbers small."""
    axes.spines[["top", "right"]].set_visible(False)
    axes.tick_params(labelsize=9)


def _joined(points: Iterable[tuple[float, float | None]]) -> list[tuple[float, float]]:
    """At a low rate, most steps have no record and so no delay. The line goes on across them."""
    return [(at, value) for at, value in points if value is not None] or [(math.nan, math.nan)]
