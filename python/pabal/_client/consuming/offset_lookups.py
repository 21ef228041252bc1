"""A consumer's requests for the offsets of times and of the ends of logs."""

from collections.abc import Mapping, Sequence
from datetime import datetime

from pabal import _core, errors
from pabal._base.arguments import LOG_END, LOG_START
from pabal._base.real_time import monotonic, time_until
from pabal._client.steps import Steps, answer
lazy from pabal._protocol.explanations import with_cause
lazy from pabal._protocol.positions import Bound, offsets_at, timestamp_of

__all__ = ["MARKER_SECONDS", "Partition", "list_offsets", "offsets_of", "settled_ends"]

Partition = tuple[str, int]

# Brokers answer a commit before they write its markers, so its records stay hidden for a moment.
# A reader that stops at the end waits this long for them.
MARKER_SECONDS = 0.5
_MARKER_PAUSE = 0.01


def list_offsets(
    core: _core.Consumer,
    partitions: Sequence[Partition],
    what: int,
    limit: float,
    *,
    includes_open: bool = False,
) -> Steps[dict[Partition, int]]:
    """Return ``LOG_START``, ``LOG_END`` or the offset of a timestamp, for each partition.

    With ``includes_open``, the end lies behind open transactions, whatever the isolation level is.
    """
    queries = [(*partition, what) for partition in partitions]
    try:
        offsets = yield from answer(core.list_offsets(queries, limit, includes_open))
    except errors.OffsetNotAvailableError as error:
        raise with_cause(error) from None
    return dict(zip(partitions, offsets, strict=True))


def settled_ends(
    core: _core.Consumer, written: Mapping[Partition, int], limit: float
) -> Steps[dict[Partition, int]]:
    """Return the ends of the readable records, after a short wait for them to reach ``written``."""
    partitions = list(written)
    deadline = monotonic() + MARKER_SECONDS
    while True:
        ends = yield from list_offsets(core, partitions, LOG_END, limit)
        if all(ends[one] >= written[one] for one in partitions) or not time_until(deadline):
            return ends
        yield _MARKER_PAUSE


def offsets_of(
    core: _core.Consumer, partitions: Sequence[Partition], target: Bound, limit: float
) -> Steps[dict[Partition, int]]:
    """Return the offset that ``target`` stands for in each partition, within its log."""
    starts = yield from list_offsets(core, partitions, LOG_START, limit)
    ends = yield from list_offsets(core, partitions, LOG_END, limit)
    by_time: dict[Partition, int] = {}
    if isinstance(target, datetime):
        by_time = yield from list_offsets(core, partitions, timestamp_of(target), limit)
    return offsets_at(target, starts, ends, lambda _: by_time)
