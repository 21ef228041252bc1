"""Positions in a partition, as callers pass them for ``since``, ``until`` and ``to``.

A position stands for one offset in each partition. For a time, that is the offset of the first
record with this timestamp or a later one. ``since`` includes its offset and ``until`` excludes it.
"""

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from typing import Literal

from pabal import _core
from pabal._base.arguments import INT64, InvalidTextError, timestamp, whole
from pabal._base.duration import duration_in
from pabal._base.real_time import since_1970

__all__ = [
    "ALL_TIMES",
    "OTHER_UNITS",
    "Bound",
    "Position",
    "bound",
    "bounds",
    "moment",
    "offsets_at",
    "parse_time",
    "position_in",
    "times_between",
    "timestamp_of",
]


Position = Literal["earliest", "latest"] | int | str | date | timedelta
Bound = Literal["earliest", "latest"] | int | datetime

ALL_TIMES = range(-INT64 - 1, INT64 + 1)
# The numbers that are dates of our time in other units than milliseconds since 1970.
OTHER_UNITS = {unit: range(*ends) for unit, ends in _core.other_epoch_units().items()}
_FORMS = (
    '"earliest", "latest", an offset, a time such as "2026-11-21T10:00:00Z", or a duration '
    'before now such as "30s", "5m", "1h" or "7d"'
)


def bound(position: object, name: str) -> Bound:
    """Return the argument ``name``, checked. A duration becomes the time that long ago.

    Raises
    ------
    TypeError, ValueError
        If it is no position.

    Examples
    --------
    >>> bound("earliest", "since"), bound(7, "since"), bound("2026-11-21", "until")
    ('earliest', 7, datetime.datetime(2026, 11, 21, 0, 0))
    """
    if isinstance(position, str):
        written = position_in(position)
        if written is None:
            raise InvalidTextError(f"invalid position {position!r} for {name}: expected {_FORMS}")
        if isinstance(written, str):
            return written
        position = written
    if isinstance(position, date | timedelta):
        return moment(position, name)
    try:
        return whole(position, name)
    except TypeError:
        raise TypeError(f"{name}: a position must be {_FORMS}, not {position!r}") from None


def bounds(since: object, until: object) -> tuple[Bound | None, Bound | None]:
    """Return the `bound` of both, each of which may be None.

    Examples
    --------
    >>> bounds("1h", "2h")
    Traceback (most recent call last):
    ValueError: since ('1h') is after until ('2h'): swap them
    """
    low = None if since is None else bound(since, "since")
    high = None if until is None else bound(until, "until")
    if isinstance(low, datetime) and isinstance(high, datetime):
        is_swapped = timestamp(low) > timestamp(high)
    else:
        is_swapped = isinstance(low, int) and isinstance(high, int) and low > high
    if is_swapped:
        raise ValueError(f"since ({since!r}) is after until ({until!r}): swap them")
    return low, high


def times_between(since: object, until: object) -> range:
    """Return the timestamps that two bounds allow. Records need not be in the order of time.

    Examples
    --------
    >>> times_between("earliest", 7) == ALL_TIMES
    True
    """
    return range(
        timestamp(since) if isinstance(since, datetime) else ALL_TIMES.start,
        timestamp(until) if isinstance(until, datetime) else ALL_TIMES.stop,
    )


def moment(given: date | timedelta, name: str) -> datetime:
    """Return a time, the midnight that begins a day, or the time that is a duration ago.

    Examples
    --------
    >>> moment(date(2026, 11, 21), "since")
    datetime.datetime(2026, 11, 21, 0, 0)
    """
    if isinstance(given, timedelta):
        return datetime.fromtimestamp(max(0.0, since_1970() - given.total_seconds()), UTC)
    found = given if isinstance(given, datetime) else datetime.combine(given, time())
    timestamp(found, name)
    return found


def timestamp_of(given: object, name: str = "a time") -> int:
    """Return milliseconds since 1970, for an argument that takes times but no offsets.

    Examples
    --------
    >>> timestamp_of("1970-01-01T00:00:02Z"), timestamp_of(2000)
    (2000, 2000)
    """
    place = position_in(given) if isinstance(given, str) else given
    return timestamp(moment(place, name) if isinstance(place, date | timedelta) else given, name)


def position_in(text: str) -> Bound | timedelta | None:
    """Return the position that a text names; None if it names none.

    Examples
    --------
    >>> position_in("42"), position_in("1m"), position_in("soon")
    (42, datetime.timedelta(seconds=60), None)
    """
    if text == "earliest":
        return "earliest"
    if text == "latest":
        return "latest"
    with suppress(ValueError):
        return int(text)
    with suppress(ValueError):
        return parse_time(text)
    return duration_in(text)


def offsets_at[P](
    place: Bound,
    starts: Mapping[P, int],
    ends: Mapping[P, int],
    look_up: Callable[[int], Mapping[P, int]],
) -> dict[P, int]:
    """Return the offset that ``place`` stands for in each partition, within its log.

    ``look_up`` sends ListOffsets for a timestamp. The result lacks the partitions that it omits.

    Examples
    --------
    >>> offsets_at(5, {0: 0, 1: 7, 2: 0}, {0: 9, 1: 9, 2: 3}, lambda timestamp: {})
    {0: 5, 1: 7, 2: 3}
    """
    if isinstance(place, datetime):
        found = look_up(timestamp(place))
        wanted = {one: ends[one] if at < 0 else at for one, at in found.items()}
    elif isinstance(place, int):
        if _is_like_time(place) and all(place > at for at in ends.values()):
            raise ValueError(
                f"{place} is beyond the last offset, and looks like a time; a number here is an "
                "offset, so pass a datetime, or a text such as 2026-11-21T10:00:00Z"
            )
        wanted = dict.fromkeys(starts, place)
    else:
        wanted = {one: starts[one] if place == "earliest" else ends[one] for one in starts}
    return {one: min(max(wanted[one], starts[one]), ends[one]) for one in starts if one in wanted}


def _is_like_time(offset: int) -> bool:
    """Round numbers such as ``10**9`` and ``2**31 - 1`` are how programs say "no limit"."""
    is_round = any(n.bit_count() == 1 or len(str(n).rstrip("0")) == 1 for n in (offset, offset + 1))
    return not is_round and any(n in OTHER_UNITS["seconds"] for n in (offset, offset // 1000))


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
    >>> parse_time("2026-11-21 10:00", UTC).isoformat()
    '2026-11-21T10:00:00+00:00'
    """
    # `fromisoformat` accepts no z, and no space between a fraction and the zone.
    strict = re.sub(r"([T ][\d:.,]+) (?=(?:Z|[+-][\d:]+)?$)", r"\1", text.upper())
    try:
        parsed = datetime.fromisoformat(strict)
    except ValueError:
        raise ValueError(f"invalid time {text!r}: expected e.g. 2026-11-21T10:00:00Z") from None
    return parsed.replace(tzinfo=zone) if parsed.tzinfo is None else parsed
