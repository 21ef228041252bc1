"""Durations as callers pass them: a `timedelta` or a number of seconds.

The core's fast paths call `seconds` for arguments that are no float.
"""

from __future__ import annotations

import re
from datetime import timedelta

Duration = timedelta | float


def seconds(duration: Duration, name: str) -> float:
    """Return ``duration`` in seconds.

    Raises
    ------
    TypeError
        If it is neither a `timedelta` nor a number.
    ValueError
        If it is negative or NaN.

    Examples
    --------
    >>> seconds(timedelta(minutes=1), "timeout")
    60.0
    >>> seconds(2, "timeout")
    2.0
    """
    if isinstance(duration, timedelta):
        value = duration.total_seconds()
    elif isinstance(duration, int | float) and not isinstance(duration, bool):
        value = float(duration)
    else:
        raise TypeError(
            f"{name} must be a timedelta or a number of seconds, not {type(duration).__name__}"
        )
    if not value >= 0:  # Also refuses NaN.
        raise ValueError(f"{name} must be 0 or more, not {value:g}")
    return value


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
