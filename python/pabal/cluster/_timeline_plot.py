"""The picture of a timeline: lanes of partitions and groups, its samples, and a line per event."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Protocol

from pabal._base.display import COLORS, WARNING_COLOR, plot_axes
from pabal._base.libraries import library
from pabal._base.plurals import counted
lazy from pabal._partitioning.fonts import make_readable
from pabal.cluster._events import (
    Acknowledgement,
    BrokerEvent,
    Event,
    GroupEvent,
    Mark,
    PartitionSpan,
)
from pabal.cluster._timeline_panels import PANEL_INCHES, courses_of, draw_panel, panels_of
from pabal.cluster._traffic.figures import Figures, Sample

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

__all__ = ["Run", "new_figure", "picture_of", "plot_timeline"]

_NO_LEADER = "black"
_ACKNOWLEDGED = "0.35"
_LANE_HEIGHT = 0.6
_LABEL_SIZE = 8  # Points.
_CHARACTER_WIDTH = 0.55 * _LABEL_SIZE
_WIDTH_INCHES = 10
_MOST_LANE_INCHES = 12  # Of all lanes together.
_MOST_LABEL_ROWS = 8
_LONGEST_LABEL = 40  # Characters.
_MOST_TICKS = 2000  # In a lane. More would only cover each other.


class Run(Protocol):
    """What is drawn and compared of a `pabal.cluster.timeline.Timeline`."""

    name: str

    @property
    def duration(self) -> float: ...
    @property
    def timing(self) -> str: ...
    @property
    def events(self) -> Sequence[Event]: ...
    @property
    def marks(self) -> Sequence[Mark]: ...
    @property
    def spans(self) -> Sequence[PartitionSpan]: ...
    @property
    def acknowledgements(self) -> Sequence[Acknowledgement]: ...
    @property
    def figures(self) -> Sequence[Figures]: ...
    @property
    def samples(self) -> Sequence[Sample]: ...
    @property
    def notes(self) -> Sequence[str]: ...


def new_figure(size: tuple[float, float] | None = None) -> Figure:
    """Return a figure that pyplot does not show."""
    figure: Figure = library("matplotlib.figure", "matplotlib").Figure(size, layout="constrained")
    return figure


def picture_of(timeline: Run) -> Axes:
    """Draw a timeline for a file."""
    return plot_timeline(new_figure().subplots(), timeline, resizes=True)


def plot_timeline(ax: Axes | None, timeline: Run, *, resizes: bool = False) -> Axes:
    """Draw a timeline in the place of ``ax``, or on a new figure of a fitting height."""
    events, spans, duration = timeline.events, timeline.spans, timeline.duration
    courses = courses_of(timeline.samples, timeline.figures)
    panels = panels_of(courses)
    groups = {event.group for event in events if isinstance(event, GroupEvent)}
    lane_count = len({span[:2] for span in spans}) + len(groups)
    lane_inches = min(0.2 + (0.2 if panels else 0.35) * lane_count, _MOST_LANE_INCHES)
    heights = [max(lane_inches, PANEL_INCHES * bool(panels)), *[PANEL_INCHES] * len(panels)]
    lanes = plot_axes(ax)
    figure: Any = lanes.figure
    if ax is None or resizes:
        figure.set_size_inches(_WIDTH_INCHES, 1.3 + sum(heights))
    below: list[Axes] = []
    if panels and (place := lanes.get_subplotspec()) is not None:
        grid = place.subgridspec(len(heights), 1, height_ratios=heights)
        lanes.set_subplotspec(grid[0])
        below = [figure.add_subplot(grid[row], sharex=lanes) for row in range(1, len(heights))]
    _draw_lanes(lanes, events, spans, timeline.acknowledgements, duration=duration)
    labels = sorted([*_broker_labels(events), *timeline.marks])
    _draw_labels(lanes, labels)
    for axes, panel in zip(below, panels, strict=False):
        draw_panel(axes, panel, courses)
    for axes in (lanes, *below):
        for seconds, _ in labels:
            axes.axvline(seconds, color="0.6", linewidth=0.8, zorder=0)
        axes.tick_params(labelbottom=False)
    axes.tick_params(labelbottom=True)
    heading = f"{timeline.name}: " * bool(timeline.name)
    axes.set_xlabel(f"{heading}seconds, with {timeline.timing}'s timing", parse_math=False)
    for axes in (lanes, *below):
        make_readable(axes)
    return lanes


def _draw_lanes(
    axes: Axes,
    events: Sequence[Event],
    spans: Sequence[PartitionSpan],
    acknowledgements: Sequence[Acknowledgement],
    *,
    duration: float,
) -> None:
    group_events = [event for event in events if isinstance(event, GroupEvent)]
    partitions = sorted({(span.topic, span.partition) for span in spans})
    groups = sorted({event.group for event in group_events})
    rows = {key: row for row, key in enumerate([*partitions, *groups])}

    led = [span for span in spans if span.leader >= 0]
    axes.barh(
        [rows[span.topic, span.partition] for span in led],
        [span.duration for span in led],
        left=[span.begin for span in led],
        height=[_LANE_HEIGHT * len(span.isr) / len(span.replicas) for span in led],
        color=[COLORS[span.leader % len(COLORS)] for span in led],
    )
    gaps = [span for span in spans if span.leader < 0]
    axes.barh(
        [rows[span.topic, span.partition] for span in gaps],
        [span.duration for span in gaps],
        left=[span.begin for span in gaps],
        height=_LANE_HEIGHT,
        color=_NO_LEADER,
        edgecolor=_NO_LEADER,
        linewidth=1.5,  # A gap of a millisecond is still visible.
    )
    for group in groups:
        _draw_group(axes, rows[group], [e for e in group_events if e.group == group], duration)
    outcomes: dict[tuple[int, bool], dict[int, float]] = {}  # The times by row and failure.
    for one in acknowledgements:
        if (row := rows.get((one.topic, one.partition))) is not None:
            tick = int(one.seconds / duration * _MOST_TICKS)
            outcomes.setdefault((row, one.failed), {})[tick] = one.seconds
    for (row, failed), times in outcomes.items():
        axes.eventplot(
            list(times.values()),
            lineoffsets=row + 0.41,
            linelengths=0.14,
            linewidths=0.7,
            colors=WARNING_COLOR if failed else _ACKNOWLEDGED,
        )

    axes.set_xlim(0, duration)
    axes.set_yticks(
        range(len(rows)), [*(f"{topic}-{partition}" for topic, partition in partitions), *groups]
    )
    axes.set_ylim(len(rows) - 0.4, -0.6)
    axes.tick_params(axis="y", length=0, labelsize=_LABEL_SIZE + 1)
    for side in ("top", "right", "left"):
        axes.spines[side].set_visible(False)
    _add_legend(axes, spans, acknowledgements)


def _draw_group(axes: Axes, row: int, events: Sequence[GroupEvent], duration: float) -> None:
    """A grey lane with the number of members, cut at each rebalance."""
    ends = [*(event.seconds for event in events[1:]), duration]
    for event, end in zip(events, ends, strict=True):
        width = end - event.seconds
        axes.barh(
            row,
            width,
            left=event.seconds,
            height=_LANE_HEIGHT,
            color="0.85" if event.members else "white",
            edgecolor="0.4",
            linewidth=0.8,
        )
        count = len(event.members)
        text = counted(count, "member")
        for shown in (text, str(count)):
            if len(shown) * _CHARACTER_WIDTH < width / duration * _width_of(axes):
                axes.text(
                    event.seconds + width / 2,
                    row,
                    shown,
                    ha="center",
                    va="center",
                    fontsize=_LABEL_SIZE,
                )
                break


def _broker_labels(events: Sequence[Event]) -> list[Mark]:
    labels: list[Mark] = []
    down: dict[int, str] = {}  # The reason for each broker that is down, or cut off.
    for event in (one for one in events if isinstance(one, BrokerEvent)):
        reason = down.get(event.broker)
        if (
            event.change in ("killed", "stopped", "paused")
            or event.change == "fenced"
            and reason is None
        ):
            down[event.broker] = event.change
        elif event.change in ("started", "resumed") or reason == "fenced":
            down.pop(event.broker, None)
        else:
            continue  # The controller's reaction to what is labelled already.
        labels.append(Mark(event.seconds, f"broker {event.broker} {event.change}"))
    return labels


def _draw_labels(axes: Axes, labels: Sequence[Mark]) -> None:
    """Put each label above those that it would cover, or leave it out if there are too many."""
    scale = _width_of(axes) / (axes.get_xlim()[1] or 1)
    placed: list[tuple[float, int]] = []  # Where the labels further right begin, and their rows.
    for seconds, label in reversed(labels):
        text = " " + (label if len(label) <= _LONGEST_LABEL else f"{label[:_LONGEST_LABEL]}…")
        end = seconds * scale + len(text) * _CHARACTER_WIDTH
        row = 1 + max((row for begin, row in placed if begin < end), default=-1)
        if row >= _MOST_LABEL_ROWS:
            continue
        placed.append((seconds * scale, row))
        axes.annotate(
            text,
            (seconds, 1),
            xycoords=("data", "axes fraction"),
            xytext=(0, 3 + row * 1.5 * _LABEL_SIZE),
            textcoords="offset points",
            fontsize=_LABEL_SIZE,
            parse_math=False,
            arrowprops={
                "arrowstyle": "-",
                "color": "0.4",
                "linewidth": 0.8,
                "relpos": (0, 1),
                "shrinkA": 0,
                "shrinkB": 0,
            },
        )


def _add_legend(
    axes: Axes, spans: Sequence[PartitionSpan], acknowledgements: Sequence[Acknowledgement]
) -> None:
    from matplotlib.lines import Line2D
    from matplotlib.patches import Patch

    leaders = {span.leader for span in spans}
    handles: list[Any] = [
        Patch(color=COLORS[leader % len(COLORS)], label=f"led by broker {leader}")
        for leader in sorted(leaders - {-1})
    ]
    if -1 in leaders:
        handles.append(Patch(color=_NO_LEADER, label="no leader"))
    if any(len(span.isr) < len(span.replicas) for span in spans):
        handles.append(Line2D([], [], color="0.5", linewidth=2, label="thinner: out of sync"))
    failures = {one.failed for one in acknowledgements}
    for failed, colour, label in (
        (False, _ACKNOWLEDGED, "acknowledged"),
        (True, WARNING_COLOR, "failed"),
    ):
        if failed in failures:
            handles.append(Line2D([], [], color=colour, marker="|", linestyle="none", label=label))
    axes.legend(
        handles=handles,
        loc="upper left",
        bbox_to_anchor=(1.01, 1),
        fontsize=_LABEL_SIZE,
        frameon=False,
    )


def _width_of(axes: Axes) -> float:
    """About how many points wide the axes will be, beside their labels and legend."""
    return 0.75 * 72 * float(axes.get_figure().get_figwidth())  # type: ignore[union-attr]
