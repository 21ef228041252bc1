"""What the pages of topics and brokers share: a topic's totals and state, and what is missing."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from pabal._console.markup.elements import Child, tag
from pabal._console.markup.parts import NOTHING, Tone, empty, link, muted, notice
from pabal._console.page_request import Visit, address
from pabal._console.pages.frame import Page, topic_page
from pabal._console.readings import subjects
from pabal._console.watch import Seen
from pabal._health.finding import named
from pabal._health.layout import Layout
from pabal._protocol.partitions import PartitionState, TopicDescription, TopicPartition

__all__ = [
    "STATES",
    "Total",
    "footnote",
    "missing",
    "numbers_text",
    "of_topic",
    "reasons",
    "state_of",
    "total_of",
]

# The states of a partition, the worst first.
STATES: dict[str, Tone] = {
    "no leader": "bad",
    "leader is out": "bad",
    "under-replicated": "warn",
    "moving": "info",
    "in sync": "good",
}

_MOST_NUMBERS = 6
_MOST_REASONS = 3


def of_topic(visit: Visit, topic: str, panels: Callable[[TopicDescription], Child]) -> Page:
    """Return a tab of a topic, or a page that says why the topic cannot be shown."""
    layout = visit.peek(subjects.layout).value
    if layout and topic in layout.topics:
        return topic_page(topic, panels(layout.topics[topic]))

    def absent() -> Child:
        visit.get(subjects.layout)
        way_out = link("See all topics.", address("topics"))
        return empty(f"There is no topic {topic}, or this user may not see it. ", way_out)

    return Page(topic, [visit.panel("", absent)])


def state_of(layout: Layout, topic: str, state: PartitionState, out: Collection[int]) -> str:
    """Return one of the `STATES`. ``out`` has brokers whose outage the cluster may not know."""
    if state.leader < 0:
        return "no leader"
    if state.leader in out:
        return "leader is out"
    move = layout.moves.get(TopicPartition(topic, state.index)) if layout.moves else None
    if move is None and not out:
        return "in sync" if len(state.isr) >= len(state.replicas) else "under-replicated"
    settled = (one for one in state.replicas if not (move and one in move.adding))
    if any(one in out or one not in state.isr for one in settled):
        return "under-replicated"
    return "moving" if move else "in sync"


class Total(NamedTuple):
    """A sum over the partitions that are known; None if none is."""

    value: float | None
    is_whole: bool

    def show(self, text: Callable[[Any], str]) -> Child:
        """Return the sum, with a question mark for the partitions that it lacks."""
        if self.value is None:
            return muted(NOTHING)
        return text(self.value), not self.is_whole and muted(" + ?")


def total_of(values: Iterable[float | None]) -> Total:
    """Add up the values of partitions."""
    listed = list(values)
    known = [value for value in listed if value is not None]
    return Total(sum(known) if known else None, len(known) == len(listed))


def numbers_text(numbers: Sequence[int]) -> str:
    """Return the first few numbers, and how many more there are."""
    rest = len(numbers) - _MOST_NUMBERS
    return ", ".join(map(str, numbers[:_MOST_NUMBERS])) + (f" and {rest:,} more" * (rest > 0))


def footnote(*text: Child) -> Child:
    """Return small print that explains the figures above it."""
    return tag("p", *text, class_="muted footnote")


def missing(what: str, seen: Seen[Any]) -> Child:
    """Return why some columns are empty or old, if they are."""
    if seen.error is None and not seen.is_overdue:
        return None
    state = "unknown" if seen.value is None else "out of date"
    return notice("warn", f"{what} are {state}: {seen.error or 'the cluster does not answer'}")


def reasons(noun: str, why: Mapping[Any, str], start: str) -> list[Child]:
    """Return a notice for each reason, with the partitions or brokers that it applies to."""
    affected: dict[str, list[object]] = {}
    for name, reason in sorted(why.items()):
        affected.setdefault(reason, []).append(name)
    notices: list[Child] = [
        notice("warn", f"{start} {noun}{'s' * (len(names) > 1)} {named(names)}: {reason}")
        for reason, names in list(affected.items())[:_MOST_REASONS]
    ]
    if others := [name for names in list(affected.values())[_MOST_REASONS:] for name in names]:
        notices.append(notice("warn", f"{start} {named(others)}, for other reasons."))
    return notices
