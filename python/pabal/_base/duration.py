"""Durations as callers pass them: a text such as ``"1h30m"``, a `timedelta`, or seconds.

The core's fast paths call `seconds` for arguments that are no float.
"""

from __future__ import annotations

import re
from datetime import timedelta

lazy from pabal._base.arguments import InvalidTextError

Duration = timedelta | float | str

_UNITS = {
    "us": timedelta(microseconds=1),
    "ms": timedelta(milliseconds=1),
    "s": timedelta(seconds=1),
    "m": timedelta(minutes=1),
    "h": timedelta(hours=1),
    "d": timedelta(days=1),
    "w": timedelta(weeks=1),
}
_PART = rf"([0-9]+(?:\.[0-9]+)?)({'|'.join(_UNITS)})"
DURATION_TEXTS = 'a text such as "500ms", "30s", "5m", "1h30m" or "7d"'


def seconds(duration: Duration, name: str) -> float:
    """Return ``duration`` in seconds.

    Raises
    ------
    TypeError
        If it is no `timedelta`, number or text.
    ValueError
        If it is negative or NaN, or a text that is no duration.

    Examples
    --------
    >>> seconds(timedelta(minutes=1), "timeout")
    60.0
    >>> seconds(2, "timeout"), seconds("1m30s", "timeout")
    (2.0, 90.0)
    """
    if isinstance(duration, str) and (written := duration_in(duration)) is not None:
        duration = written
    if isinstance(duration, timedelta):
        value = duration.total_seconds()
    elif isinstance(duration, int | float) and not isinstance(duration, bool):
        value = float(duration)
    elif isinstance(duration, str):
        raise InvalidTextError(f"{name} must be {DURATION_TEXTS}, not {duration!r}")
    else:
        wanted = f"{name} must be a timedelta or a number of seconds, or {DURATION_TEXTS}"
        raise TypeError(f"{wanted}, not {type(duration).__name__}")
    if not value >= 0:  # Also refuses NaN.
        raise ValueError(f"{name} must be 0 or more, not {value:g}")
    return value


def duration_in(text: str) -> timedelta | None:
    """Return the duration that a text with units, or in ISO 8601, stands for; None for others.

    Examples
    --------
    >>> print(duration_in("1h30m"), duration_in("1.5h"), duration_in("PT90M"), duration_in("90"))
    1:30:00 1:30:00 1:30:00 None
    """
    try:
        if not re.fullmatch(f"(?:{_PART})+", text):
            return parse_duration(text)
        parts = re.findall(_PART, text)
        return sum((float(count) * _UNITS[unit] for count, unit in parts), timedelta())
    except (ValueError, OverflowError):
        return None


def parse_duration(text: str) -> timedelta:
    """Return an ISO 8601 duration of days, hours, minutes and seconds, as Java reads it.

    Raises
    ------
    ValueError
        If the text is no such duration.

    Examples
    --------
    >>> parse_duration("P1DT2H"), parse_duration("PT0.5S")
    (datetime.timedelta(days=1, seconds=7200), datetime.timedelta(microseconds=500000))
    """
    match = re.fullmatch(
        r"([+-]?)P(?:([+-]?\d+)D)?"
        r"(?:T(?:([+-]?\d+)H)?(?:([+-]?\d+)M)?(?:([+-]?\d+(?:[.,]\d*)?)S)?)?(?<!T)",
        text,
        re.ASCII | re.IGNORECASE,
    )
    try:
        if match and any(match.groups()[1:]):
            numbers = [float((part or "0").replace(",", ".")) for part in match.groups()[1:]]
            days, hours, minutes, seconds = numbers
            duration = timedelta(days, hours=hours, minutes=minutes, seconds=seconds)
            return -duration if match[1] == "-" else duration
    except OverflowError:
        pass
    raise ValueError(f"invalid duration {text!r}: expected e.g. P1D, PT2H30M or PT10S")
