"""Positions to reset a consumer group to, and the offsets that they stand for."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone, tzinfo
from typing import Literal

from pabal import _requests
from pabal._base.arguments import INT64, LOG_END, LOG_START, timestamp, whole
from pabal._base.duration import parse_duration
from pabal._requests import Client

__all__ = ["Shift", "new_offsets", "parse_place", "parse_time"]


@dataclass(frozen=True)
class Shift:
    """A number of records after the committed offset, or before it if negative.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> cluster.group("kitchen").reset("orders", to=Shift(-10))
    {('orders', 0): 0}
    """

    by: int


Place = Literal["earliest", "latest", "current"] | int | datetime | timedelta | Shift

_NAMED: dict[str, Place] = {"earliest": "earliest", "latest": "latest", "current": "current"}


def parse_place(text: str) -> Place:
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
    >>> parse_place("PT1H")
    datetime.timedelta(seconds=3600)
    """
    if text in _NAMED:
        return _NAMED[text]
    try:
        return Shift(int(text)) if text[:1] in {"+", "-"} else int(text)
    except ValueError:
        pass
    for parse in (parse_time, parse_duration):
        try:
            return parse(text)
        except ValueError:
            pass
    raise ValueError(
        f"invalid position {text!r}: expected earliest, latest, current, an offset, +N, -N, "
        "a time like 2026-11-21T10:00:00Z or a duration before now like PT1H"
    )


def parse_time(text: str, zone: tzinfo | None = None) -> datetime:
    """Return a time in ISO 8601; one without a time zone is in ``zone``, by default local.

    Raises
    ------
    ValueError
        If the text is no time.

    Examples
    --------
    >>> parse_time("2026-11-21T10:00:00.000+05").isoformat()
    '2026-11-21T10:00:00+05:00'
    >>> parse_time("2026-11-21 10:00", timezone.utc).isoformat()
    '2026-11-21T10:00:00+00:00'
    """
    given = text
    # Python 3.10 accepts no Z, no zone without minutes, and fractions of 3 or 6 digits only.
    if match := re.fullmatch(
        r"(.*[T ][\d:]+)(?:[.,](\d+))? ?(?:(Z)|([+-]\d\d):?(\d\d)?)?",
        text,
        re.ASCII | re.IGNORECASE,
    ):
        moment, fraction, utc, hours, minutes = match.groups()
        text = f"{moment}.{fraction[:6]:0<6}" if fraction else moment
        if utc or hours:
            text += f"{hours or '+00'}:{minutes or '00'}"
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError:
        raise ValueError(f"invalid time {given!r}: expected e.g. 2026-11-21T10:00:00Z") from None
    return parsed.replace(tzinfo=zone) if parsed.tzinfo is None else parsed


def new_offsets(
    admin: Client,
    topic: str,
    place: Place,
    *,
    partitions: Iterable[int] | None,
    committed: dict[int, int],
    timeout: float,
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
    admin = admin.within(timeout)
    count = len(_requests.topics.describe(admin, topic).partitions)
    chosen = sorted(range(count) if partitions is None else set(partitions))
    missing = [partition for partition in chosen if not 0 <= partition < count]
    if missing:
        raise ValueError(f"{topic} has no partition {missing[0]}; it has {count}")
    starts = _requests.offsets.of_topic(admin, topic, LOG_START, chosen)
    ends = _requests.offsets.of_topic(admin, topic, LOG_END, chosen)
    wanted = _places(admin, topic, place, chosen, starts, ends, committed)
    return {
        partition: min(max(offset, starts[partition]), ends[partition])
        for partition, offset in wanted.items()
    }


def _places(
    admin: Client,
    topic: str,
    place: Place,
    chosen: Sequence[int],
    starts: dict[int, int],
    ends: dict[int, int],
    committed: dict[int, int],
) -> dict[int, int]:
    if place == "earliest":
        return {partition: starts[partition] for partition in chosen}
    if place == "latest":
        return {partition: ends[partition] for partition in chosen}
    # Without a committed offset Kafka's tool uses the log's end, too.
    if place == "current":
        return {partition: committed.get(partition, ends[partition]) for partition in chosen}
    if isinstance(place, Shift):
        by = whole(place.by, "a shift", -INT64)
        return {partition: committed.get(partition, ends[partition]) + by for partition in chosen}
    if isinstance(place, timedelta):
        try:
            place = datetime.now(timezone.utc) - place
        except OverflowError:
            raise ValueError(f"the time must not be before 1970: {place} ago") from None
    if isinstance(place, datetime):
        at = _requests.offsets.of_topic(admin, topic, timestamp(place, "the time"), chosen)
        return {
            partition: ends[partition] if at[partition] < 0 else at[partition]
            for partition in chosen
        }
    if isinstance(place, int) and not isinstance(place, bool):
        if place < 0:
            raise ValueError(
                f"an offset must be 0 or more, not {place}; to go back, use Shift({place})"
            )
        return dict.fromkeys(chosen, whole(place, "an offset"))
    raise TypeError(
        'a position must be "earliest", "latest", "current", an offset, a datetime, a timedelta '
        f"before now or a Shift, not {place!r}"
    )
