"""Reads all groups with their members and their lag."""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from pabal import real_time
from pabal.admin_batches import GroupOffsets
from pabal.descriptions import GroupDescription, GroupMember, SharePartition, TopicPartition
from pabal.errors import KafkaError
from pabal.health.counting import Mark, Tally, count_records
from pabal.health.history import Figures
from pabal.health.lag import Groups, GroupState, Lag, Position
from pabal.health.layout import Layout, brokers_of
from pabal.health.members import describe_groups
from pabal.health.offsets import Offsets, offsets_at
from pabal.share_progress import with_deliveries

if TYPE_CHECKING:
    from pabal.admin import Admin

__all__ = ["read_groups"]

_OFFSETS_TOPIC = "__consumer_offsets"
_MOST_TOPICS_WITH_HISTORY = 10
_NO_LAG = Lag(0)


def read_groups(
    admin: Admin, layout: Layout, timeout: float, previous: Groups | None = None
) -> Groups:
    """Ask the coordinators and the leaders, and wait ``timeout`` seconds for one that is silent.

    The ``previous`` reading contributes its history, and the records that it has counted.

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
    places = {place for name, own in readers.items() for place in (*own, *committed.get(name, ()))}
    leaders = layout.leaders
    offsets = offsets_at(brokers, {place: leaders[place] for place in places if place in leaders})
    ends = _marks(layout, offsets, committed)
    tallies = count_records(brokers, layout, ends, previous.tallies, offsets.time)

    groups = {}
    deadline = real_time.monotonic() + timeout
    for name, (group, undescribed) in described.items():
        problem = undescribed
        stands = committed.get(name, {})
        positions = [
            _position(layout, offsets, tallies, place, stands, readers[name].get(place, ()))
            for place in sorted(stands.keys() | readers[name].keys())
            if place in leaders  # Offsets and assignments outlast a topic for a while.
        ]
        if group.type == "share":
            positions = _with_work(admin, name, positions, stands, deadline)
        if name not in committed:
            problem = str(answers.get(name) or "the coordinator's response omits the group")
        state = GroupState(group, listed[name][1].protocol_type, tuple(positions), problem)
        groups[name] = _continued(state, previous.groups.get(name), offsets.time)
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
    return Groups(groups, tuple(unknown), offsets.time, silent, history, tallies)


def _point(lag: Lag | None) -> Figures:
    return (lag.records, lag.seconds) if lag and lag.is_complete else (None, None)


def _readers(group: GroupDescription) -> dict[TopicPartition, tuple[GroupMember, ...]]:
    readers: dict[TopicPartition, tuple[GroupMember, ...]] = {}
    for member in group.members:
        for place in map(TopicPartition._make, member.assignment):
            readers[place] = (*readers.get(place, ()), member)
    return readers


def _marks(
    layout: Layout, offsets: Offsets, committed: Mapping[str, GroupOffsets]
) -> dict[Mark, int]:
    """The end for each unread range. Every group's longest range comes first, then its second."""
    ranked: list[tuple[int, tuple[int, Mark, int]]] = []
    for stands in committed.values():
        ranges = [
            (span.end - first, Mark(layout.topics[place.topic].id, place, first), span.end)
            for place, (offset, _) in stands.items()
            if (span := offsets.spans.get(place)) and (first := max(offset, span.start)) < span.end
        ]
        ranked += enumerate(sorted(ranges, reverse=True))
    ranked.sort(key=lambda entry: entry[0])
    return {mark: end for _, (_, mark, end) in ranked}


def _position(
    layout: Layout,
    offsets: Offsets,
    tallies: Mapping[Mark, Tally],
    place: TopicPartition,
    stands: GroupOffsets,
    members: tuple[GroupMember, ...],
) -> Position:
    committed, unfinished = stands.get(place, (None, None))
    span = offsets.spans.get(place)
    if span is None or committed is None:
        return Position(place, committed, span, None, members, offsets.unknown.get(place, ""))
    first = max(committed, span.start)
    if first >= span.end:
        note = "the committed offset lies beyond the end of the log" if first > span.end else ""
        return Position(place, committed, span, _NO_LAG, members, note)
    tally = tallies[Mark(layout.topics[place.topic].id, place, first)]
    records = tally.records + span.end - tally.until
    is_exact = tally.is_exact and tally.until == span.end
    if unfinished is not None and unfinished < span.end - first:
        # A queue has finished records after its start offset. Its own figure includes markers.
        is_exact = is_exact and records == span.end - first
        records = min(records, unfinished)
    if not records:
        return Position(place, committed, span, _NO_LAG, members)
    time = tally.first_timestamp
    age = None if time is None else max(offsets.time - time / 1000, 0.0)
    return Position(place, committed, span, Lag(records, is_exact, age), members, tally.refusal)


def _with_work(
    admin: Admin, group: str, positions: list[Position], stands: GroupOffsets, deadline: float
) -> list[Position]:
    """Adds the records in flight. No request has them for several groups, so time is limited."""
    busy = [one for one in positions if one.lag and one.lag.records]
    asked = [(*one.place, stands[one.place][0], 0, -1) for one in busy]
    try:
        if busy and not (left := real_time.time_until(deadline)):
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


def _continued(state: GroupState, old: GroupState | None, now: float) -> GroupState:
    """Notes since when the group has not committed."""

    def stands(group: GroupState) -> list[tuple[TopicPartition, int]]:
        return [(one.place, one.committed) for one in group.positions if one.committed is not None]

    if old and (state.problem or stands(old) == stands(state)):
        since, has_moved, then = old.still_since, old.has_moved, old.lag_when_still
    else:
        since, has_moved, then = now, old is not None, None
    if then is None:
        then, _ = _point(state.lag)
    return replace(state, still_since=since, has_moved=has_moved, lag_when_still=then)
