"""Writes JSON in Python, with values spelled as in change records."""

from __future__ import annotations

import base64
import dataclasses
import json
import marshal
import math
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from json.encoder import encode_basestring
from uuid import UUID

MAX_SCALE = 16_383  # PostgreSQL's.


class ExactNumber(float):
    """A JSON number that a float would write with other digits. It is written as it was read.

    Examples
    --------
    >>> price = ExactNumber("9.50")
    >>> price * 2, price.text
    (19.0, '9.50')
    """

    __slots__ = ("text",)

    def __init__(self, text: str) -> None:
        self.text = text

    def __getnewargs__(self) -> tuple[str]:  # type: ignore[override]
        return (self.text,)


def number_of(text: str) -> float:
    """Return a JSON number as a float that is written with the same digits."""
    number = float(text)
    return number if repr(number) == text else ExactNumber(text)


def _refuse(value: object) -> object:
    raise TypeError(f"a {type(value).__name__} cannot be written as JSON")


def spelled(value: object, unknown: Callable[[object], object] = _refuse) -> object:
    """Return what stands in JSON for a value of a type that JSON lacks.

    Examples
    --------
    >>> spelled(Decimal("1E+3")), spelled(b"1"), spelled(timedelta(minutes=1.5))
    ('1000', 'MQ==', 90.0)
    """
    match value:
        case datetime() if value.tzinfo:
            return value.astimezone(timezone.utc).isoformat().replace("+00:00", "Z")
        case date() | time():
            return value.isoformat()
        case Decimal():
            return f"{value:f}" if abs(value.adjusted()) <= MAX_SCALE else str(value)
        case UUID():
            return str(value)
        case bytes() | bytearray() | memoryview():
            return base64.b64encode(value).decode()
        case timedelta():
            seconds, fraction = divmod(abs(value) // timedelta.resolution, 10**6)
            digits = f"{fraction:06}".rstrip("0") or "0"
            return number_of(f"{'-' if value.days < 0 else ''}{seconds}.{digits}")
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return unknown(value)


_pieces = json.encoder.c_make_encoder(  # type: ignore[attr-defined]
    markers=None,
    default=_refuse,
    encoder=encode_basestring,
    indent=None,
    key_separator=":",
    item_separator=",",
    sort_keys=False,
    skipkeys=False,
    allow_nan=False,
)


def to_json(value: object, *, unknown: Callable[[object], object] = _refuse) -> str:
    """Return a value as JSON without spaces. ``unknown`` replaces values of other classes.

    Examples
    --------
    >>> to_json({"day": date(2026, 1, 31), "limit": math.inf, "exact": number_of("9.50")})
    '{"day":"2026-01-31","limit":"Infinity","exact":9.50}'
    """
    try:
        # Python's encoder would round an `ExactNumber`. Marshal finds one fastest, since it
        # refuses all subclasses.
        marshal.dumps(value)  # type: ignore[arg-type]
        return "".join(_pieces(value, 0))
    except (ValueError, TypeError, RecursionError):
        pass
    try:
        return _written(value, unknown)
    except RecursionError:
        raise ValueError("a value is nested too deeply, or contains itself") from None


def _written(value: object, unknown: Callable[[object], object]) -> str:
    if isinstance(value, str):
        return encode_basestring(value)
    if isinstance(value, int):
        return "true" if value is True else "false" if value is False else int.__repr__(value)
    if isinstance(value, float):
        if isinstance(value, ExactNumber):
            return value.text
        return float.__repr__(value) if math.isfinite(value) else f'"{json.dumps(value)}"'
    if value is None:
        return "null"
    if isinstance(value, dict):
        members = [
            f"{encode_basestring(name if isinstance(name, str) else to_text(name))}:"
            f"{_written(item, unknown)}"
            for name, item in value.items()
        ]
        return "{" + ",".join(members) + "}"
    if isinstance(value, list | tuple):
        return "[" + ",".join([_written(item, unknown) for item in value]) + "]"
    return _written(spelled(value, unknown), unknown)


def to_text(value: object) -> str:
    """Return a value as JSON, but a string without its quotes and escapes."""
    if isinstance(value, str):
        return value
    text = to_json(value)
    return text[1:-1] if text[0] == '"' else text
