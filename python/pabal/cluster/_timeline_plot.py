"""The picture of a timeline: a lane for each partition and group, a line for each broker event."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from pabal._base.display import COLORS, WARNING_COLOR, plot_axes
from pabal._base.plurals import counted
from pabal._partitioning.fonts import make_readable
from pabal.cluster._events import Acknowledgement, BrokerEvent, Event, GroupEvent, PartitionSpan

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["plot_timeline"]

_NO_LEADER = "black"
_ACKNOWLEDGED = "0.35"
_LANE_HEIGHT = 0.6
_LABEL_SIZE = 8  # Points.
_CHARACTER_WIDTH = 0.55 * _LABEL_SIZE


def plot_timeline(
    ax: Axes | None,
    events: Sequence[Event],
    spans: Sequence[PartitionSpan],
    acknowledgements: Sequence[Acknowledgement],
    *,
    duration: float,
) -> Axes:
    """Draw a timeline of this many seconds on ``ax``, or on a new figure of a fitting height."""
    group_events = [event for event in events if isinstance(event, GroupEvent)]
    partitions = sorted({(span.topic, span.partition) for span in spans})
    groups = sorted({event.group for event in group_events})
    rows = {key: row for row, key in enumerate([*partitions, *groups])}
    axes = plot_axes(ax, size=(10, 1.5 + 0.35 * len(rows)))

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
    outcomes: dict[tuple[int, bool], list[float]] = {}  # The times by row and failure.
    for one in acknowledgements:
        if (row := rows.get((one.topic, one.partition))) is not None:
            outcomes.setdefault((row, one.failed), []).append(one.seconds)
    for (row, failed), times in outcomes.items():
        axes.eventplot(
            times,
            lineoffsets=row + 0.41,
            linelengths=0.14,
            linewidths=0.7,
            colors=WARNING_COLOR if failed else _ACKNOWLEDGED,
        )

    axes.set_xlim(0, duration)
    axes.set_xlabel("seconds")
    axes.set_yticks(
        range(len(rows)), [*(f"{topic}-{partition}" for topic, partition in partitions), *groups]
    )
    axes.set_ylim(len(rows) - 0.4, -0.6)
    axes.tick_params(axis="y", length=0, labelsize=_LABEL_SIZE + 1)
    for side in ("top", "right", "left"):
        axes.spines[side].set_visible(False)
    _label_brokers(axes, [one for one in events if isinstance(one, BrokerEvent)])
    _add_legend(axes, spans, acknowledgements)
    make_readable(axes)
    return axes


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


def _label_brokers(axes: Axes, events: Sequence[BrokerEvent]) -> None:
    """A line for each change of a broker, with a label above the labels that it would cover."""
    labels: list[tuple[float, str]] = []
    down: dict[int, str] = {}  # The reason for each broker that is down, or cut off.
    for event in events:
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
        labels.append((event.seconds, f" broker {event.broker} {event.change}"))
    scale = _width_of(axes) / (axes.get_xlim()[1] or 1)
    placed: list[tuple[float, int]] = []  # Where the labels further right begin, and their rows.
    for seconds, text in reversed(labels):
        axes.axvline(seconds, color="0.4", linewidth=0.8, zorder=0)
        end = seconds * scale + len(text) * _CHARACTER_WIDTH
        row = 1 + max((row for begin, row in placed if begin < end), default=-1)
        placed.append((seconds * scale, row))
        axes.annotate(
            text,
            (seconds, 1),
            xycoords=("data", "axes fraction"),
            xytext=(0, 3 + row * 1.5 * _LABEL_SIZE),
            textcoords="offset points",
            fontsize=_LABEL_SIZE,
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
