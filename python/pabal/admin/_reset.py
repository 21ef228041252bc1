"""Positions to reset a consumer group to, and the offsets that they stand for."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

from pabal._base.arguments import INT64, LOG_END, LOG_START, InvalidTextError, whole
from pabal._base.duration import Duration, seconds
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.positions import Bound, Position, bound, offsets_at, position_in

__all__ = ["Shift"]


@dataclass(frozen=True)
class Shift:
    """A number of records after the committed offset, or before it if negative.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> cluster.group("kitchen").reset("orders", to=Shift(-10))
    {TopicPartition(topic='orders', partition=0): 0}
    """

    by: int


Place = Position | Literal["current"] | Shift


def parse_place(text: str) -> Bound | timedelta | Shift | Literal["current"]:
    """Return the position that a command line names.

    Raises
    ------
    ValueError
        If the text is no position.

    Examples
    --------
    >>> parse_place("earliest")
    'earliest'
    >>> parse_place("-10"), parse_place("+10"), parse_place("10")
    (Shift(by=-10), Shift(by=10), 10)
    >>> parse_place("2026-11-21T10:00:00Z")
    datetime.datetime(2026, 11, 21, 10, 0, tzinfo=datetime.timezone.utc)
    >>> parse_place("1h")
    datetime.timedelta(seconds=3600)
    """
    if text == "current":
        return "current"
    place = position_in(text)
    if place is not None:
        return Shift(place) if isinstance(place, int) and text[0] in "+-" else place
    raise InvalidTextError(
        f"invalid position {text!r}: expected earliest, latest, current, an offset, +N, -N, "
        "a time like 2026-11-21T10:00:00Z or a duration before now like 1h"
    )


def new_offsets(
    admin: Client,
    topic: str,
    place: Place,
    *,
    partitions: Iterable[int] | None,
    committed: dict[int, int],
    timeout: Duration,
) -> dict[int, int]:
    """Return the offset of each partition that ``place`` stands for, within the log.

    Parameters
    ----------
    partitions : iterable of int, optional
        By default all partitions of the topic.
    committed : dict of int to int
        The committed offsets of the group.

    Raises
    ------
    TypeError, ValueError
        If ``place`` has another type, or a partition does not exist.
    """
    if isinstance(place, str):
        place = Shift(0) if place == "current" else parse_place(place)
    if isinstance(place, int) and place < 0:
        raise ValueError(
            f"an offset must be 0 or more, not {place}; to go back, use Shift({place})"
        )
    admin = admin.within(seconds(timeout, "timeout"))
    count = len(requests.topics.describe(admin, topic).partitions)
    chosen = sorted(range(count) if partitions is None else set(partitions))
    missing = [partition for partition in chosen if not 0 <= partition < count]
    if missing:
        raise ValueError(f"{topic} has no partition {missing[0]}; it has {count}")
    starts = requests.offsets.of_topic(admin, topic, LOG_START, chosen)
    ends = requests.offsets.of_topic(admin, topic, LOG_END, chosen)
    if isinstance(place, Shift):
        by = whole(place.by, "a shift", -INT64)
        # Without a committed offset Kafka's tool uses the log's end, too.
        wanted = {one: committed.get(one, ends[one]) + by for one in chosen}
        return {one: min(max(wanted[one], starts[one]), ends[one]) for one in chosen}
    offsets = offsets_at(
        bound(place, "an offset" if isinstance(place, int) else "to"),
        starts,
        ends,
        lambda time: requests.offsets.of_topic(admin, topic, time, chosen),
    )
    return {one: offsets[one] for one in chosen}
