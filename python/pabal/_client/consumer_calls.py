"""The methods of a consumer that wait for brokers, as steps. `pabal.Consumer` describes them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import date, timedelta
from typing import Any

from pabal._base.arguments import (
    LOG_END,
    LOG_START,
    TopicName,
    flag,
    mapping_of,
    text,
    topic_names,
    topic_partition,
    topic_partitions,
    whole,
)
from pabal._base.duration import Duration, seconds
from pabal._base.positions import Position, bound, timestamp_of
from pabal._base.real_time import monotonic, time_until
from pabal._client.offset_commits import positions_of
from pabal._client.offset_lookups import list_offsets, offsets_of
from pabal._client.poller import Partition, Poller
from pabal._client.steps import LONGEST_WAIT, Steps, answer
from pabal.descriptions import OffsetAndMetadata, TopicPartition


def subscribe(
    poller: Poller, *topics: TopicName | Iterable[TopicName], pattern: str | re.Pattern[str] | None
) -> Steps[None]:
    """Replace the subscription."""
    names = topic_names(topics)
    if bool(names) == (pattern is not None):
        raise TypeError("subscribe() takes either topics or a pattern")
    expression = pattern.pattern if isinstance(pattern, re.Pattern) else pattern
    if expression is not None and not text(expression, "pattern"):
        raise ValueError("pattern must not be empty")
    with poller.reassigning():
        yield from poller.subscription.replace(names, pattern)


def assign(poller: Poller, partitions: Iterable[Partition]) -> Steps[None]:
    """Replace the partitions."""
    wanted = topic_partitions(partitions)
    dropped = set(poller.core.assignment()).difference(wanted)
    yield from poller.renewals.renew_last(dropped, poller.call_seconds)
    with poller.reassigning():
        yield from poller.subscription.assign(wanted)
        poller.subscription.give_way()


def seek(poller: Poller, partition: Partition, offset: Position) -> Steps[None]:
    """Move one partition."""
    wanted = topic_partition(partition)
    target = bound(offset, "offset") if isinstance(offset, str | date | timedelta) else None
    yield from poller.rejoin([wanted])
    if target is None or isinstance(target, int):
        poller.seek(wanted, whole(offset, "an offset"))
    else:
        offsets = yield from offsets_of(poller.core, [wanted], target, poller.call_seconds)
        poller.seek(wanted, offsets[wanted])


def seek_to_beginning(poller: Poller, *partitions: Partition) -> Steps[None]:
    """Move partitions to their log start offsets."""
    return _reset(poller, partitions, LOG_START)


def seek_to_end(poller: Poller, *partitions: Partition) -> Steps[None]:
    """Move partitions to their ends."""
    return _reset(poller, partitions, LOG_END)


def _reset(poller: Poller, partitions: Sequence[Partition], to: int) -> Steps[None]:
    yield from poller.rejoin(partitions)
    wanted = poller.seek_targets(partitions)
    offsets = yield from list_offsets(poller.core, wanted, to, poller.call_seconds)
    for partition, offset in offsets.items():
        poller.seek(partition, offset, to)


def seek_to_time(poller: Poller, moment: Position, *partitions: Partition) -> Steps[None]:
    """Move partitions to a time."""
    since = timestamp_of(moment)
    yield from poller.rejoin(partitions)
    wanted = poller.seek_targets(partitions)
    # The ends come first, so that a record that arrives in between is not skipped.
    ends = yield from end_offsets(poller, *wanted)
    found = yield from list_offsets(poller.core, list(ends), since, poller.call_seconds)
    for partition, end in ends.items():
        poller.seek(partition, end if found[partition] < 0 else found[partition])


def offsets_for_times(
    poller: Poller, moments: Mapping[Any, Position]
) -> Steps[dict[TopicPartition, int | None]]:
    """Look up the offsets of times."""
    given = mapping_of(moments, "times by partition")
    times = {topic_partition(partition): timestamp_of(time) for partition, time in given.items()}
    offsets = yield from _listed(poller, times)
    return {partition: None if offset < 0 else offset for partition, offset in offsets.items()}


def beginning_offsets(poller: Poller, *partitions: Partition) -> Steps[dict[TopicPartition, int]]:
    """Look up log start offsets."""
    return _listed(poller, dict.fromkeys(poller.these_or_all(partitions), LOG_START))


def end_offsets(poller: Poller, *partitions: Partition) -> Steps[dict[TopicPartition, int]]:
    """Look up the ends of the readable records."""
    return _listed(poller, dict.fromkeys(poller.these_or_all(partitions), LOG_END))


def _listed(poller: Poller, times: dict[Partition, int]) -> Steps[dict[TopicPartition, int]]:
    for topic in {topic for topic, _ in times}:
        yield from answer(poller.core.partitions(topic, poller.call_seconds))
    queries = [(*partition, time) for partition, time in times.items()]
    offsets = yield from answer(poller.core.list_offsets(queries, poller.call_seconds))
    return {TopicPartition(*partition): at for partition, at in zip(times, offsets, strict=True)}


def position(poller: Poller, partition: Partition, timeout: Duration) -> Steps[int]:
    """Wait until a position is known."""
    topic, index = wanted = topic_partition(partition)
    poller.follow()
    limit = seconds(timeout, "timeout")
    if poller.commits.are_automatic and poller.has_lost_partitions():
        yield from poller.rejoin([wanted])  # A failed run has committed its position.
    deadline = monotonic() + limit
    while (offset := poller.core.state(wanted)[0]) < 0:
        if not (left := time_until(deadline)):
            late = f"the position in {topic}-{index} was not found within {limit:g} s"
            raise TimeoutError(poller.core.outages.explain(late))
        yield min(left, LONGEST_WAIT)
    return offset


def commit(
    poller: Poller,
    offsets: Mapping[Any, int | OffsetAndMetadata] | None,
    *,
    wait: bool,
    timeout: Duration,
) -> Steps[None]:
    """Commit for the user."""
    if poller.group is None:
        raise ValueError("commit() needs a consumer with a group_id")
    limit, waits = seconds(timeout, "timeout"), flag(wait, "wait")
    commits = poller.commits
    if offsets is None and poller.taker is None and poller.subscription.joins_group:
        positions, on_success = commits.changed_positions()
    else:
        positions = poller.positions() if offsets is None else positions_of(offsets)
        commits.reset_revisions()
        on_success = commits.reset_revisions  # Another thread may commit meanwhile.
    if offsets is None:
        positions = commits.described(positions)
    # Lost partitions have no positions any more; the core reports that as an error.
    if positions or (poller.has_lost_partitions() and not poller.in_listener):
        poller.finish_before(positions)
        yield from commits.commit(positions, limit, on_success, wait=waits)
    else:
        yield from commits.finish(limit if waits else None)


def committed(
    poller: Poller, partition: Partition, *, timeout: Duration
) -> Steps[OffsetAndMetadata | None]:
    """Fetch a committed offset."""
    if poller.group is None:
        raise ValueError("committed() needs a consumer with a group_id")
    call = poller.core.committed([topic_partition(partition)], seconds(timeout, "timeout"))
    (found,) = yield from answer(call)
    if found.offset < 0:
        return None
    return OffsetAndMetadata(found.offset, found.metadata, found.leader_epoch)
