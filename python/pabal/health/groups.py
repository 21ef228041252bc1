"""Reads all groups with their members and their lag."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from pabal import real_time
from pabal.admin_batches import GroupOffsets
from pabal.descriptions import GroupDescription, GroupMember, SharePartition, TopicPartition
from pabal.errors import KafkaError
from pabal.health.counting import Mark, Tally, ageless, count_records
from pabal.health.history import Figures
from pabal.health.lag import Groups, GroupState, Lag, Position, Rest
from pabal.health.layout import Layout, brokers_of
from pabal.health.members import describe_groups
from pabal.health.offsets import Offsets, Span, offsets_at
from pabal.share_progress import with_deliveries

if TYPE_CHECKING:
    from pabal.admin import Admin

__all__ = ["read_groups"]

_OFFSETS_TOPIC = "__consumer_offsets"
_MOST_TOPICS_WITH_HISTORY = 10
_NO_LAG = Lag(0)


def read_groups(
    admin: Admin,
    layout: Layout,
    timeout: float,
    previous: Groups | None = None,
    *,
    clock: Callable[[], float] = real_time.since_1970,
) -> Groups:
    """Ask the coordinators and the leaders, and wait ``timeout`` seconds for one that is silent.

    The ``previous`` reading contributes its history, and the records that it has counted. Ages are
    by ``clock``, which returns the cluster's seconds since 1970.

    Examples
    --------
    >>> from pabal.health.layout import read_layout
    >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
    2
    >>> admin.alter_group_offsets("kitchen", {("orders", 0): 1})
    >>> print(read_groups(admin, read_layout(admin, 5), 5).groups["kitchen"].lag)
    1 record
    """
    previous = previous or Groups({}, (), 0.0)
    brokers = brokers_of(admin, timeout)
    listed, failures = brokers.groups(layout.running)
    unknown = [str(error) for error in failures.values()]
    if (own := layout.topics.get(_OFFSETS_TOPIC)) and any(p.leader < 0 for p in own.partitions):
        unknown.append(f"a partition of {_OFFSETS_TOPIC} has no leader")
    described = describe_groups(brokers, listed.values())
    names = {topic.id: name for name, topic in layout.topics.items()}
    answers = brokers.group_offsets(listed.values(), names)

    # The ends are read after the committed offsets, so that they cannot be the older figures.
    committed = {name: one for name, one in answers.items() if not isinstance(one, KafkaError)}
    readers = {name: _readers(group) for name, (group, _) in described.items()}
    places = {name: _places(layout, own, committed.get(name, {})) for name, own in readers.items()}
    leaders = layout.leaders
    offsets = offsets_at(brokers, {at: leaders[at] for own in places.values() for at in own})
    marks = _marks(layout, offsets, committed)
    now = clock()
    tallies = count_records(brokers, layout, marks, previous.tallies, now)
    counts = {(mark.place, mark.offset): tally for mark, tally in tallies.items()}

    groups, rests = {}, dict(previous.rests)
    deadline = real_time.monotonic() + timeout
    for name, (group, undescribed) in described.items():
        stands, members, problem = committed.get(name, {}), readers[name], undescribed
        positions = [
            _position(offsets, counts, now, place, stands.get(place), members.get(place, ()))
            for place in places[name]
            if place in stands or place in members or _has_records(offsets.spans.get(place))
        ]
        if group.type == "share":
            positions = _with_work(admin, name, positions, stands, deadline)
        if name not in committed:
            problem = str(answers.get(name) or "the coordinator's response omits the group")
        groups[name] = GroupState(group, listed[name][1].protocol_type, tuple(positions), problem)
        if name in committed:
            rests[name] = _rest(groups[name], stands, rests.get(name), offsets.time)
    # A group does not vanish while its coordinator is away.
    answering = set(layout.running) - failures.keys()
    for name, old in previous.groups.items() if unknown else ():
        if name not in groups and old.description.coordinator not in answering:
            blank = [Position(one.place, one.committed, None, None) for one in old.positions]
            groups[name] = replace(old, positions=tuple(blank), problem=unknown[0])

    groups = dict(sorted(groups.items()))
    lags: dict[Hashable, Figures] = {name: _point(one.lag) for name, one in groups.items()}
    for name, state in groups.items():
        if 1 < len(state.topics) <= _MOST_TOPICS_WITH_HISTORY:
            lags |= {(name, topic): _point(lag) for topic, lag in state.topics.items()}
    history = previous.history.after(offsets.time, lags)
    silent = {broker: str(error) for broker, error in sorted(brokers.silent.items())}
    unread = ageless(marks, tallies)
    rests = {name: rests[name] for name in groups if name in rests}
    return Groups(groups, tuple(unknown), offsets.time, silent, unread, rests, history, tallies)


def _point(lag: Lag | None) -> Figures:
    return (lag.records, lag.seconds) if lag and lag.is_complete else (None, None)


def _readers(group: GroupDescription) -> dict[TopicPartition, tuple[GroupMember, ...]]:
    readers: dict[TopicPartition, tuple[GroupMember, ...]] = {}
    for member in group.members:
        for place in map(TopicPartition._make, member.assignment):
            readers[place] = (*readers.get(place, ()), member)
    return readers


def _places(layout: Layout, *known: Iterable[TopicPartition]) -> list[TopicPartition]:
    """All partitions of these topics. Offsets and assignments outlast a topic for a while."""
    topics = {topic for places in known for topic, _ in places}
    return [place for topic in sorted(topics) for place in layout.places.get(topic, ())]


def _has_records(span: Span | None) -> bool:
    return span is not None and span.start < span.end


def _marks(
    layout: Layout, offsets: Offsets, committed: Mapping[str, GroupOffsets]
) -> dict[Mark, int]:
    """The end for each unread range. Every group's longest range comes first, then its second."""
    turns: dict[int, list[tuple[int, TopicPartition, int]]] = defaultdict(list)
    for stands in committed.values():
        ranges = []
        for place, (offset, _) in stands.items():
            start, end = offsets.spans.get(place, (0, 0))
            if (first := max(offset, start)) < end:
                ranges.append((end - first, place, first))
        for turn, entry in enumerate(sorted(ranges, reverse=True)):
            turns[turn].append(entry)
    return {
        Mark(layout.topics[place.topic].id, place, first): first + length
        for entries in turns.values()
        for length, place, first in entries
    }


def _position(
    offsets: Offsets,
    counts: Mapping[tuple[TopicPartition, int], Tally],
    now: float,
    place: TopicPartition,
    stand: tuple[int, int | None] | None,
    members: tuple[GroupMember, ...],
) -> Position:
    committed, unfinished = stand or (None, None)
    span = offsets.spans.get(place)
    if span is None or committed is None:
        return Position(place, committed, span, None, members, offsets.unknown.get(place, ""))
    first = max(committed, span.start)
    if first >= span.end:
        note = "the committed offset lies beyond the end of the log" if first > span.end else ""
        return Position(place, committed, span, _NO_LAG, members, note)
    tally = counts.get((place, first)) or Tally(first, now)
    records = tally.records + span.end - tally.until
    is_exact = tally.is_exact and tally.until == span.end
    if unfinished is not None and unfinished < span.end - first:
        # A queue has finished records after its start offset. Its own figure includes markers.
        is_exact = is_exact and records == span.end - first
        records = min(records, unfinished)
    if not records:
        return Position(place, committed, span, _NO_LAG, members)
    time = tally.first_timestamp
    age = None if time is None else max(now - time / 1000, 0.0)
    return Position(place, committed, span, Lag(records, is_exact, age), members, tally.refusal)


def _with_work(
    admin: Admin, group: str, positions: list[Position], stands: GroupOffsets, deadline: float
) -> list[Position]:
    """Adds the records in flight. No request has them for several groups, so time is limited."""
    busy = [one for one in positions if one.lag and one.lag.records]
    asked = [(at.topic, at.partition, stands[at][0], 0, -1) for at in (one.place for one in busy)]
    left = real_time.time_until(deadline)
    try:
        if busy and not left:
            raise TimeoutError("there are too many busy queues to ask about all of them")
        results = admin._core.share_deliveries(group, asked, left) if busy else []
    except (KafkaError, TimeoutError) as error:
        results = [(str(error), False, [])] * len(busy)
    deliveries = {one.place: result for one, result in zip(busy, results, strict=True)}

    def completed(one: Position) -> Position:
        if one.lag is None or one.span is None:
            return one
        first = one.members[0] if one.members else None
        queue = SharePartition(
            *one.place, one.committed, one.span.end, first, one.members, one.lag.records
        )
        queue = with_deliveries(queue, *deliveries.get(one.place, (None, True, [])))
        return one._replace(queue=queue, note=one.note or queue.note)

    return list(map(completed, positions))


def _rest(state: GroupState, stands: GroupOffsets, old: Rest | None, now: float) -> Rest:
    offsets = {place: offset for place, (offset, _) in stands.items()}
    records, _ = _point(state.lag)
    if old is None or old.offsets != offsets:
        return Rest(now, old is not None, records, offsets)
    return old._replace(records=records) if old.records is None else old
