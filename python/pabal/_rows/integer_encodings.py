"""Converts between the text of times and decimals and the integers that binary formats hold."""

import re
from datetime import date
from decimal import Decimal

from pabal._rows.json_values import MAX_SCALE

__all__ = ["DAY", "day_count", "decimal_bytes", "decimal_text", "iso_time", "microsecond_count"]

DAY = 86_400 * 10**9  # Nanoseconds.
_EPOCH = date(1970, 1, 1).toordinal()
_DAYS_IN_400_YEARS = 146_097
_DATE = re.compile(r"([+-]?\d+)-(\d\d)-(\d\d)", re.ASCII)
_TIME = re.compile(r"(-?)(\d+):(\d\d):(\d\d)(?:\.(\d{1,6})0*)?", re.ASCII)


def iso_time(count: int, kind: str, unit: int) -> str:
    """Return a date, time or timestamp that is counted in ``unit`` nanoseconds as text.

    Examples
    --------
    >>> iso_time(-735160, "date", DAY), iso_time(1, "timestamptz", 1)
    ('-000043-03-15', '1970-01-01T00:00:00.000000001Z')
    """
    if kind == "time":  # It may be 24:00, and in MySQL even longer or negative.
        seconds, rest = divmod(abs(count) * unit, 10**9)
        fraction = f".{rest:09}".removesuffix("000") if rest else ""
        sign = "-" if count < 0 else ""
        return f"{sign}{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}{fraction}"
    days, rest = divmod(count * unit, DAY)
    if abs(days) > 2**31:
        raise OverflowError(f"the {kind} is {days} days from 1970")
    cycles, days = divmod(days + _EPOCH - 1, _DAYS_IN_400_YEARS)
    day = date.fromordinal(days + 1)
    year = day.year + 400 * cycles
    text = (f"{year:04}" if 0 <= year <= 9999 else f"{year:+07}") + day.isoformat()[4:]
    if kind == "date":
        return text
    return f"{text}T{iso_time(rest, 'time', 1)}{'Z' if kind == 'timestamptz' else ''}"


def day_count(text: str) -> int:
    """Return the days from 1970 to the date with which a text begins, in any year."""
    if not (match := _DATE.match(text)):
        raise ValueError(f"{text!r} is not a date")
    year, month, day = map(int, match.groups())
    cycles, year = divmod(-year if text.endswith("BC") else year - 1, 400)
    return date(year + 1, month, day).toordinal() + cycles * _DAYS_IN_400_YEARS - _EPOCH


def microsecond_count(time: str) -> int:
    """Return the microseconds from midnight to a time."""
    if not (match := _TIME.fullmatch(time)):
        raise ValueError(f"{time!r} is not a time in microseconds")
    sign, hours, minutes, seconds, fraction = match.groups("")
    total = ((int(hours) * 60 + int(minutes)) * 60 + int(seconds)) * 10**6
    total += int(fraction.ljust(6, "0"))
    return -total if sign else total


def decimal_text(unscaled: bytes, scale: int) -> str:
    """Return the decimal whose digits are the bytes of Java's BigInteger."""
    if abs(scale) > MAX_SCALE:
        raise ValueError(f"a decimal has the scale {scale}; the limit is {MAX_SCALE}")
    if len(unscaled) > 1 << 16:  # More than PostgreSQL's largest. The time grows quadratically.
        raise ValueError(f"a decimal has {len(unscaled)} bytes; the limit is {1 << 16}")
    sign, digits, _ = Decimal(int.from_bytes(unscaled, "big", signed=True)).as_tuple()
    return f"{Decimal((sign, digits, -scale)):f}"


def decimal_bytes(text: str) -> bytes:
    """Return the digits of a decimal, without its point, as the bytes of Java's BigInteger."""
    number = int(Decimal(text.replace(".", "")))  # `int` alone refuses very long texts.
    return number.to_bytes(max(number, ~number).bit_length() // 8 + 1, "big", signed=True)
