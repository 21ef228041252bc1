"""Draws the logs of replicas under their brokers. Equal offsets of a partition line up."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from pabal.display import WARNING_COLOR
from pabal.partitioning.drawing import (
    BAR_X,
    LANE_HEIGHT,
    MARGIN,
    Logs,
    Sheet,
    partition_number,
    reader_of,
)
from pabal.partitioning.lanes import Lane, Replica, by_broker
from pabal.partitioning.svg import BLUE, INK, box, caption, label

__all__ = ["draw_replicas"]

_HEADING_HEIGHT, _BROKER_GAP = 34, 8
_ROLE_WIDTH = 122


def draw_replicas(sheet: Sheet, lanes: Sequence[Lane], notes: Sequence[str]) -> str:
    """Return the SVG document with a frame for each broker that has a replica of these lanes."""
    logs = Logs([_aligned(lane, replica) for lane in lanes for replica in lane.replicas])
    sheet.add_headings("replica")
    for broker, hosted in by_broker(lanes).items():
        answers = any(replica.end is not None for _, replica in hosted)
        height = _HEADING_HEIGHT + len(hosted) * LANE_HEIGHT - 4
        sheet.add(_HEADING_HEIGHT, *_frame(broker, sheet.width, height, answers=answers))
        for lane, replica in hosted:
            reader = reader_of(lane) if sheet.group is not None and replica.is_leader else ()
            log = logs.draw(_aligned(lane, replica), replica, lane.high_watermark)
            sheet.add(LANE_HEIGHT, partition_number(lane), *log, *_role(lane, replica), *reader)
        sheet.add(_BROKER_GAP)
    legend = []
    if any(lane.high_watermark is not None for lane in lanes):
        legend.append(
            "▲ marks the high watermark: consumers read only the committed records before it."
        )
    if any(lane.position is not None for lane in lanes):
        legend.append("▼ marks the group's next offset.")
    if logs.has_gaps:
        legend.append("An empty box is compacted, a transaction marker, or could not be read.")
    return sheet.finished([*notes, " ".join(legend)])


def _aligned(lane: Lane, replica: Replica) -> Lane:
    """Returns the replica's keys on the offsets of all replicas together."""
    start = min((one.start for one in lane.replicas if one.start is not None), default=0)
    end = max(one.end or 0 for one in lane.replicas)
    return replace(lane, start=start, end=end, keys=replica.keys)


def _frame(broker: int, width: float, height: float, *, answers: bool) -> Iterator[str]:
    outline = {"stroke": INK, "stroke_opacity": 0.3, "stroke_dasharray": "none" if answers else 5}
    yield box(4, -8, width - 6, height + 4, INK, 0, rx=9, **outline)
    name = f"broker {broker}" if answers else f"broker {broker} does not answer"
    yield label(MARGIN + 2, 12, name, 13, font_weight=600, opacity=1 if answers else 0.6)


def _role(lane: Lane, replica: Replica) -> Iterator[str]:
    color = BLUE if replica.is_leader else INK if replica.is_in_sync else WARNING_COLOR
    yield box(BAR_X - 8, -2, _ROLE_WIDTH, 18, color, 0.08 if color == INK else 0.3, rx=9)
    weight = 600 if replica.is_leader else 400
    yield label(BAR_X, 11, replica.role, 11, font_weight=weight)
    for index, text in enumerate(lane.state_text(replica).split(", ")):
        yield caption(BAR_X, 28 + 12 * index, text)
