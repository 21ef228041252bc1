"""What has happened to a cluster, found by comparing one layout with the next."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from pabal._base import real_time
from pabal._base.plurals import counted
from pabal._console.markup.parts import Tone
from pabal._console.source import Source
from pabal._health.layout import Layout
from pabal._protocol.partitions import PartitionState

__all__ = ["Change", "Changes", "differences"]

_MOST_KEPT = 200
_MOST_NAMED = 3


class Change(NamedTuple):
    """An event, with the seconds since 1970 at which it was noticed."""

    time: float
    tone: Tone
    text: str


class Changes:
    """The latest changes, newest first."""

    def __init__(self, source: Source | None = None) -> None:
        self._source = source
        self.latest: tuple[Change, ...] = ()
        self._layout: Layout | None = None

    def compare(self, layout: Layout) -> None:
        """Note how a layout differs from the last one, and tell the source of its brokers."""
        if self._source:
            self._source.learn(layout.brokers)
        before = self._layout
        if before is not None and layout.controller is None:  # It may only have been slow.
            layout = replace(layout, controller=before.controller)
        self._layout = layout
        if before is not None and before != layout:
            now = real_time.since_1970()
            found = [Change(now, *change) for change in differences(before, layout)]
            self.latest = (*found, *self.latest)[:_MOST_KEPT]


def differences(before: Layout, after: Layout) -> Iterator[tuple[Tone, str]]:
    """Yield a sentence for each kind of difference, however many partitions it concerns."""
    known, running = {broker.id for broker in before.brokers}, set(after.running)
    left = known - {broker.id for broker in after.brokers}
    for broker in sorted(set(before.running) - running - left):
        yield "bad", f"Broker {broker} is down"
    for broker in sorted(left):
        yield "info", f"Broker {broker} has left"
    for broker in sorted(running - set(before.running)):
        yield "good", f"Broker {broker} {'is up again' if broker in known else 'has joined'}"
    if before.controller is not None and after.controller not in (None, before.controller):
        yield "info", f"Broker {after.controller} is the active controller"
    subjects: dict[tuple[Tone, str, str], list[str]] = defaultdict(list)
    for name, topic in before.topics.items():
        if name not in after.topics or after.topics[name].id != topic.id:
            subjects["warn", "Deleted", "topic"].append(name)
    for name, topic in after.topics.items():
        old = before.topics.get(name)
        if old is None or old.id != topic.id:
            subjects["info", "Created", "topic"].append(name)
            continue
        if len(topic.partitions) > len(old.partitions):
            subjects["info", "More partitions in", "topic"].append(name)
        for was, now in zip(old.partitions, topic.partitions, strict=False):
            for tone, text in _of_partition(was, now, running) if was != now else ():
                subjects[tone, text, "partition"].append(f"{name}-{now.index}")
    for (tone, text, noun), names in subjects.items():
        few = len(names) <= _MOST_NAMED
        yield tone, f"{text} {', '.join(names) if few else counted(len(names), noun, commas=True)}"


def _of_partition(
    was: PartitionState, now: PartitionState, running: set[int]
) -> Iterator[tuple[Tone, str]]:
    if now.leader != was.leader:
        yield (
            ("bad", "No leader for")
            if now.leader < 0
            else ("info", f"Broker {now.leader} took over")
        )
    elif now.leader >= 0 and now.leader_epoch > was.leader_epoch and now.replicas == was.replicas:
        # A fail-over and its way back can both happen between two readings.
        yield "info", f"Broker {now.leader} began a new leader epoch in"
    for broker in set(now.replicas) - set(was.replicas):
        yield "info", f"Broker {broker} gets a replica of"
    for broker in set(was.replicas) - set(now.replicas):
        yield "info", f"Broker {broker} gave up its replica of"
    for broker in set(was.isr).intersection(now.replicas, running) - set(now.isr):
        yield "warn", f"Broker {broker} is out of sync in"
    for broker in set(now.isr) - set(was.isr):
        yield "good", f"Broker {broker} is in sync in"
