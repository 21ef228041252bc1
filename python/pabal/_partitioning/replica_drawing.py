"""Draws the logs of replicas under their brokers."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from pabal._base.display import WARNING_COLOR
from pabal._partitioning.drawing import LANE_HEIGHT, Logs, lane_title, reader_of
from pabal._partitioning.lanes import Lane, Replica, by_broker
from pabal._partitioning.sheet import MARGIN, SMALL, Sheet
from pabal._partitioning.svg import BLUE, INK, box, caption, label

__all__ = ["add_replicas"]

_HEADING_HEIGHT, _READER_HEIGHT, _BROKER_GAP = 30, 10, 8
_ROLE_X, _ROLE_WIDTH = 104, 108
_STATE_LETTER_WIDTH = 6.4


def add_replicas(
    sheet: Sheet,
    logs: Logs,
    lanes: Sequence[Lane],
    cut_off: Collection[int],
    racks: Mapping[int, str],
    *,
    has_group: bool,
) -> None:
    """Add a frame for each broker that has a replica of these lanes."""
    for broker, hosted in by_broker(lanes).items():
        rows = []
        for lane, replica in hosted:
            parts = [lane_title(lane), *_role(lane, replica), logs.draw(lane, replica)]
            if has_group and replica.is_leader:
                reader = reader_of(lane, sheet.width - MARGIN, LANE_HEIGHT + 2)
                rows.append((LANE_HEIGHT + _READER_HEIGHT, [*parts, reader]))
            else:
                rows.append((LANE_HEIGHT, parts))
        answers = any(replica.end is not None for _, replica in hosted)
        trouble = "does not answer" if not answers else "is cut off" if broker in cut_off else ""
        height = _HEADING_HEIGHT + sum(height for height, _ in rows)
        name = f"broker {broker}" + (f" in rack {racks[broker]}" if broker in racks else "")
        sheet.add(_HEADING_HEIGHT, *_frame(name, trouble, sheet.width, height))
        for height, parts in rows:
            sheet.add(height, *parts)
        sheet.add(_BROKER_GAP)


def _frame(name: str, trouble: str, width: float, height: float) -> Iterator[str]:
    if trouble:
        yield box(4, 0, width - 8, height, INK, 0, rx=9, stroke=WARNING_COLOR, stroke_dasharray=5)
    else:
        yield box(4, 0, width - 8, height, INK, 0, rx=9, stroke=INK, stroke_opacity=0.3)
    yield label(MARGIN, 20, f"{name} {trouble}".strip(), 13, font_weight=700)


def _role(lane: Lane, replica: Replica) -> Iterator[str]:
    color = BLUE if replica.is_leader else INK if replica.is_in_sync else WARNING_COLOR
    yield box(_ROLE_X, -1, _ROLE_WIDTH, 16, color, 0.08 if color == INK else 0.3, rx=8)
    weight, middle = 600 if replica.is_leader else 400, _ROLE_X + _ROLE_WIDTH / 2
    yield label(middle, 11, replica.role, SMALL, font_weight=weight, text_anchor="middle")
    x: float = _ROLE_X + _ROLE_WIDTH + 10
    for text in lane.state_text(replica).split(", "):
        yield caption(x, 11, text, SMALL)
        x += _STATE_LETTER_WIDTH * len(text) + 10
