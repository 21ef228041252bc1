"""The methods of a consumer that return no records.

Those that wait for brokers are generators of `Steps`, so that the blocking consumer and the one for
asyncio can share them.
"""

import logging
import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import date, timedelta
from typing import Any

from pabal import errors
from pabal._base.arguments import (
    LOG_END,
    LOG_START,
    TopicHandle,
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
from pabal._base.real_time import monotonic, time_until
from pabal._client.consuming.holders import Worker
from pabal._client.consuming.offset_commits import positions_of
from pabal._client.consuming.offset_lookups import list_offsets, offsets_of
from pabal._client.consuming.poller import LONGEST_END, Partition, Poller
from pabal._client.consuming.read_positions import ReadPosition, finished, handed_out
from pabal._client.interruptions import is_from_handler
from pabal._client.steps import LONGEST_WAIT, Steps, answer
from pabal._protocol.partitions import OffsetAndMetadata, TopicPartition
lazy from pabal._protocol.positions import Position, bound, timestamp_of

# An argument that names one partition or several.
Partitions = Partition | Iterable[Partition]

# Seconds for leaving the group, even if the commit has used up the time.
_SHORTEST_LEAVE = 0.5
# Seconds for closing the connections, which needs no broker.
_LONGEST_STOP = 0.05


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
    yield from _rejoin(poller, [wanted])
    if target is None or isinstance(target, int):
        poller.seek(wanted, whole(offset, "an offset"))
    else:
        offsets = yield from offsets_of(poller.core, [wanted], target, poller.call_seconds)
        poller.seek(wanted, offsets[wanted])


def seek_to_beginning(poller: Poller, *partitions: Partitions) -> Steps[None]:
    """Move partitions to their log start offsets."""
    return _reset(poller, partitions, LOG_START)


def seek_to_end(poller: Poller, *partitions: Partitions) -> Steps[None]:
    """Move partitions to their ends."""
    return _reset(poller, partitions, LOG_END)


def _reset(poller: Poller, partitions: Sequence[Partitions], to: int) -> Steps[None]:
    wanted = yield from _seek_targets(poller, partitions)
    offsets = yield from list_offsets(poller.core, wanted, to, poller.call_seconds)
    for partition, offset in offsets.items():
        poller.seek(partition, offset, to)


def seek_to_time(poller: Poller, moment: Position, *partitions: Partitions) -> Steps[None]:
    """Move partitions to a time."""
    since = timestamp_of(moment)
    wanted = yield from _seek_targets(poller, partitions)
    # The ends come first, so that a record that arrives in between is not skipped.
    ends = yield from end_offsets(poller, wanted)
    found = yield from list_offsets(poller.core, list(ends), since, poller.call_seconds)
    for partition, end in ends.items():
        poller.seek(partition, end if found[partition] < 0 else found[partition])


def _these_or_all(poller: Poller, arguments: Sequence[Any]) -> list[Partition]:
    """Return the partitions that the user has named, or else all that are assigned."""
    poller.follow()
    return _named(arguments) if arguments else poller.core.assignment()


def _seek_targets(poller: Poller, arguments: Sequence[Partitions]) -> Steps[list[Partition]]:
    """Return the partitions of a seek, or raise an error if none are assigned yet."""
    named = _named(arguments) if arguments else []
    yield from _rejoin(poller, named)
    poller.follow()
    if arguments:
        return named
    if assigned := poller.core.assignment():
        return assigned
    if not poller.subscription.joins_group:
        raise RuntimeError(
            "cannot seek: the consumer has no partitions; subscribe() or assign() first"
        )
    raise RuntimeError(
        f"cannot seek: group {poller.group} has assigned no partitions to this consumer "
        "yet; seek in an on_assigned listener"
    )


def _rejoin(poller: Poller, partitions: Sequence[Partition]) -> Steps[None]:
    """Join the group again if the consumer has left it after a failed run.

    Waits until these partitions are assigned again, or any partition if none is named.
    """
    former, deadline = poller.of_failed_run, monotonic() + poller.call_seconds
    if not former or poller.in_listener or poller.taker is not None:
        return
    poller.core.expect_poll(math.inf)
    if poller.core.assignment():
        return
    wanted = former.intersection(topic_partitions(partitions))
    while not (assigned := poller.core.assignment()) or not wanted.issubset(assigned):
        if not (left := time_until(deadline)):
            topic, index = min(wanted.difference(assigned) or former)
            missing = (
                f"{topic}-{index} is not assigned to this consumer, which left group "
                f"{poller.group} after its failed run; if another member has it, stop that one"
            )
            raise ValueError(poller.core.outages.explain(missing))
        poller.core.expect_poll(math.inf)
        if not (yield from poller.rebalance()):
            yield min(left, LONGEST_WAIT)


def offsets_for_times(
    poller: Poller, moments: Mapping[Any, Position]
) -> Steps[dict[TopicPartition, int | None]]:
    """Look up the offsets of times."""
    given = mapping_of(moments, "times by partition")
    times = {topic_partition(partition): timestamp_of(time) for partition, time in given.items()}
    offsets = yield from _listed(poller, times)
    return {partition: None if offset < 0 else offset for partition, offset in offsets.items()}


def beginning_offsets(poller: Poller, *partitions: Partitions) -> Steps[dict[TopicPartition, int]]:
    """Look up log start offsets."""
    return _listed(poller, dict.fromkeys(_these_or_all(poller, partitions), LOG_START))


def end_offsets(poller: Poller, *partitions: Partitions) -> Steps[dict[TopicPartition, int]]:
    """Look up the ends of the readable records."""
    return _listed(poller, dict.fromkeys(_these_or_all(poller, partitions), LOG_END))


def _listed(poller: Poller, times: dict[Partition, int]) -> Steps[dict[TopicPartition, int]]:
    for topic in {topic for topic, _ in times}:
        yield from answer(poller.core.partitions(topic, poller.call_seconds))
    queries = [(*partition, time) for partition, time in times.items()]
    offsets = yield from answer(poller.core.list_offsets(queries, poller.call_seconds))
    poller.core.outages.warn()  # Waits log the client's events, but quick answers need no wait.
    return {TopicPartition(*partition): at for partition, at in zip(times, offsets, strict=True)}


def position(poller: Poller, partition: Partition, timeout: Duration) -> Steps[int]:
    """Wait until a position is known."""
    topic, index = wanted = topic_partition(partition)
    poller.follow()
    limit = seconds(timeout, "timeout")
    if poller.commits.are_automatic and _has_lost_partitions(poller):
        yield from _rejoin(poller, [wanted])  # A failed run has committed its position.
    deadline = monotonic() + limit
    while (offset := poller.core.state(wanted)[0]) < 0:
        if not (left := time_until(deadline)):
            late = f"the position in {topic}-{index} was not found within {limit:g} s"
            raise TimeoutError(poller.core.outages.explain(late))
        yield min(left, LONGEST_WAIT)
    return offset


def pause(poller: Poller, arguments: Sequence[Partitions], is_paused: bool) -> None:
    """Pause or resume partitions for the user."""
    poller.follow()
    partitions = _named(arguments) if arguments else []
    poller.core.pause(partitions, is_paused)
    poller.held.difference_update(partitions)


def _named(arguments: Sequence[Any]) -> list[Partition]:
    """Return the partitions that a call has named one by one, or as one list."""
    first, *others = arguments
    if others or isinstance(first, str | bytes | TopicHandle) or not isinstance(first, Iterable):
        return topic_partitions(arguments)
    entries = list(first)
    is_list = all(isinstance(entry, tuple | list) for entry in entries)
    return topic_partitions(entries if is_list else arguments)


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
    failed = poller.holders.failed_offsets() if offsets is None else {}
    if offsets is None and poller.taker is None and poller.subscription.joins_group and not failed:
        positions, on_success = commits.changed_positions()
    else:
        positions = _positions(poller) if offsets is None else positions_of(offsets)
        commits.reset_revisions()
        on_success = commits.reset_revisions  # Another thread may commit meanwhile.
    if offsets is None:
        positions = commits.described([_before(failed, row) for row in positions])
    # Lost partitions have no positions any more; the core reports that as an error.
    if positions or (_has_lost_partitions(poller) and not poller.in_listener):
        _finish_before(poller, positions)
        yield from commits.commit(positions, limit, on_success, wait=waits)
    else:
        yield from commits.finish(limit if waits else None)


def _before(failed: Mapping[Partition, int], position: ReadPosition) -> ReadPosition:
    """Hold a commit back. The consumer stays where it is, because the loop may still go on."""
    if (offset := failed.get(position.partition, position.offset)) >= position.offset:
        return position
    return position._replace(offset=offset, leader_epoch=-1)


def committed(
    poller: Poller, partition: Partition, *, timeout: Duration
) -> Steps[OffsetAndMetadata | None]:
    """Fetch a committed offset."""
    if poller.group is None:
        raise ValueError("committed() needs a consumer with a group_id")
    wanted, limit = topic_partition(partition), seconds(timeout, "timeout")
    deadline = monotonic() + limit
    yield from poller.commits.await_interrupted(limit)
    (found,) = yield from answer(poller.core.committed([wanted], time_until(deadline)))
    if found.offset < 0:
        return None
    return OffsetAndMetadata(found.offset, found.metadata, found.leader_epoch)


def _finish_before(poller: Poller, positions: list[ReadPosition]) -> None:
    """Note that the user has declared the records before these positions finished."""
    for position in positions:
        poller.finish_before(position.partition, position.offset)


def _positions(poller: Poller) -> list[ReadPosition]:
    """Return the positions that `commit` stores if the user passes no offsets.

    They cover all records that were returned to the user, or during a run the finished ones.
    """
    return handed_out(poller.core) if poller.taker is None else finished(poller.core)


def _has_lost_partitions(poller: Poller) -> bool:
    """Whether the group has removed the consumer since the last poll."""
    rebalance = poller.core.rebalance()
    return rebalance is not None and rebalance[0] == "lost"


def of_transaction(
    poller: Poller, offsets: Mapping[Any, int | OffsetAndMetadata] | None
) -> tuple[str, str, int, list[ReadPosition]]:
    """Return the group, member id, generation and offsets that a transaction commits."""
    if poller.group is None:
        raise ValueError("a transaction can only commit offsets of a consumer with a group_id")
    if poller.commits.are_automatic:
        raise ValueError(
            "the consumer commits its offsets itself: create it with enable_auto_commit=False "
            "to commit them with transactions"
        )
    if offsets is None and poller.taker is not None and not poller.in_listener:
        raise ValueError(
            "send_offsets() needs offsets during run(), whose current record is unfinished: "
            'use order="partition", and pass '
            "{(record.topic, record.partition): record.offset + 1}"
        )
    # The generation is read before the check below. If the member loses its partitions after that
    # check, the commit has the old generation, and the coordinator refuses it.
    member, generation = poller.core.member()
    if offsets is None:
        withheld = poller.holders.withheld_offsets()
        positions = [_before(withheld, row) for row in _positions(poller)]
    else:
        positions = positions_of(offsets)
    if _has_lost_partitions(poller) or (
        poller.subscription.joins_group and generation <= 0 and positions
    ):
        raise _removed(poller)
    if generation <= 0:
        member, generation = "", -1  # Partitions were assigned by hand, without membership.
    _finish_before(poller, positions)
    poller.commits.reset_revisions()
    return poller.group, member, generation, positions


@contextmanager
def sending_offsets(poller: Poller, limit: float) -> Iterator[None]:
    """Suspend renewals while a transaction sends its offsets, so that the two cannot overlap."""
    with poller.renewals.suspended(limit):
        if _has_lost_partitions(poller):  # This can follow a renewal that got no response.
            raise _removed(poller)
        yield


def _removed(poller: Poller) -> errors.UnknownMemberIdError:
    return errors.UnknownMemberIdError(
        f"the consumer was removed from group {poller.group}, and its partitions belong to "
        "other members: abort the transaction and poll again"
    )


def unsubscribe(poller: Poller, caller: Worker) -> Steps[None]:
    """Give up all partitions."""
    yield from _release(poller, LONGEST_END, caller)
    with poller.reassigning():
        yield from poller.subscription.end(math.inf)


def close(poller: Poller, limit: float, caller: Worker | None, *, is_nested: bool) -> Steps[None]:
    """Stop, commit what is finished, and leave the group.

    ``caller`` has finished its records, unless it is None. A nested call has interrupted
    another call of this consumer, and cannot wait for it.
    """
    deadline = monotonic() + limit
    if poller.is_closed:  # The process must not exit before another thread's commit.
        while not (poller.has_ended or is_nested) and (left := time_until(deadline)):
            yield min(left, LONGEST_WAIT)
        return
    try:
        poller.is_closed = True
        poller.stop()
        while poller.is_rebalancing and not is_nested and time_until(deadline) > limit / 2:
            yield LONGEST_WAIT
        try:
            yield from _release(poller, time_until(deadline), caller)
            yield from poller.commits.finish(time_until(deadline))
            poller.raise_rebalance_error()
        except Exception as error:
            if not is_from_handler(error):  # A time limit must not wait for the coordinator.
                yield from _leave(poller, deadline)
            raise
        yield from _leave(poller, deadline)
        _end(poller)
    except BaseException:  # Unlike `finally`, this also covers Ctrl-C within `_end`.
        if poller.is_closed:
            _end(poller)
        raise


def _end(poller: Poller) -> None:
    poller.has_ended = True
    poller.commits.close()
    # After Ctrl-C during the earlier steps, the core still has to leave.
    poller.core.stop(_SHORTEST_LEAVE if poller.subscription.joins_group else _LONGEST_STOP)
    poller.core.outages.warn()


def _leave(poller: Poller, deadline: float) -> Steps[None]:
    yield from poller.subscription.end(max(_SHORTEST_LEAVE, time_until(deadline)))


def _release(poller: Poller, limit: float, caller: Worker | None) -> Steps[None]:
    """Commit the finished records, and report the partitions as revoked or lost."""
    if poller.group is None:
        return
    deadline, poller.of_failed_run = monotonic() + limit, set()
    poller.holders.end(caller)
    poller.core.take_back(None)  # The listener may commit the positions.
    partitions = poller.core.assignment()
    is_normal = caller is not None and not poller.holders.has_exception
    yield from poller.commits.commit_at_end(partitions, limit, is_normal=is_normal)
    if _has_lost_partitions(poller) and poller.taker is None:  # A run reports the loss itself.
        yield from poller.carry_out_rebalance()
        try:
            poller.raise_rebalance_error()
        except Exception:
            # This may be `on_revoked`, whose usual commit cannot succeed any more.
            message = "the listener for the lost partitions of group %s has failed"
            logging.getLogger("pabal").exception(message, poller.group)
    elif poller.subscription.joins_group and partitions:
        yield from poller.notify("revoked", partitions)
    if not poller.has_ended:  # The listener may have closed the consumer.
        yield from poller.renewals.renew_last(partitions, time_until(deadline))
