"""The text of a timeline: a line of leaders for each partition, and the events in words."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pabal._base.plurals import counted
from pabal.cluster._events import BrokerEvent, Event, GroupEvent, PartitionEvent, PartitionSpan

__all__ = ["described", "lanes"]

_LANE_WIDTH = 60  # Characters.
_LANES_SHOWN = 40


def lanes(spans: Sequence[PartitionSpan], duration: float) -> Iterator[str]:
    """For each partition a line of its leaders over time. It shows every gap, however short.

    Of very many partitions only those that changed their leader are shown.
    """
    found: dict[str, list[str]] = {}
    for span in spans:
        lane = found.setdefault(f"{span.topic}-{span.partition}", [" "] * _LANE_WIDTH)
        first = int(span.begin / duration * _LANE_WIDTH)
        last = min(int(span.end / duration * _LANE_WIDTH), _LANE_WIDTH - 1)
        for index in range(first, last + 1):
            if span.leader < 0:
                lane[index] = "×"
            elif lane[index] != "×":
                lane[index] = str(span.leader)[-1]
    steady = [name for name, lane in found.items() if len(set(lane)) == 1]
    hidden = steady if len(found) > _LANES_SHOWN else []
    for name in hidden:
        del found[name]
    width = max(map(len, found), default=0)
    for name, lane in found.items():
        yield f"{name:{width}}  {''.join(lane)}"
    if found:
        yield (
            f"{'':{width}}  each character is {duration / _LANE_WIDTH * 1000:.1f} ms: "
            "the leader's id, × for none"
        )
    if hidden:
        yield f"and {counted(len(hidden), 'partition')} without a change of leader"


def described(events: Sequence[Event]) -> Iterator[tuple[float, str]]:
    """The events after the beginning in words. Equal changes at the same time share a line."""
    before: dict[tuple[str, int], PartitionEvent] = {}
    same: dict[tuple[float, str, str], list[int]] = {}  # The partitions, where there are any.
    for event in events:
        if isinstance(event, BrokerEvent):
            subject, text = f"broker {event.broker}", event.change
        elif isinstance(event, GroupEvent):
            count = len(event.members)
            subject = f"group {event.group}"
            text = f"epoch {event.epoch}, {counted(count, 'member')}"
        else:
            old = before.get((event.topic, event.partition))
            before[event.topic, event.partition] = event
            subject, text = event.topic, _change(old, event)
        if event.seconds > 0 or isinstance(event, BrokerEvent):
            partitions = same.setdefault((round(event.seconds, 3), subject, text), [])
            if isinstance(event, PartitionEvent):
                partitions.append(event.partition)
    for (seconds, subject, text), partitions in same.items():
        yield seconds, f"{subject}{', '.join(f'-{one}' for one in sorted(partitions))}: {text}"


def _change(old: PartitionEvent | None, new: PartitionEvent) -> str:
    if not new.replicas:
        return "deleted"
    if old is None or not old.replicas:
        return f"created, leader {_leader(new)}, in sync {_ids(new.isr)}"
    changes = []
    if old.leader != new.leader:
        changes.append(f"leader {_leader(old)} → {_leader(new)}")
    if old.isr != new.isr:
        changes.append(f"in sync {_ids(old.isr)} → {_ids(new.isr)}")
    if old.replicas != new.replicas:
        changes.append(f"replicas {_ids(old.replicas)} → {_ids(new.replicas)}")
    return ", ".join(changes)


def _leader(event: PartitionEvent) -> str:
    return "none" if event.leader < 0 else str(event.leader)


def _ids(brokers: tuple[int, ...]) -> str:
    return " ".join(map(str, sorted(brokers))) or "none"
