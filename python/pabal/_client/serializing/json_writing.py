"""Tells the core's JSON encoder how to write the classes that it does not know.

The encoder calls a *hook* with such a class, and gets a `Reader` for its objects. There is a hook
for each spelling that other programs rely on: `SENT` for a producer, `STRICT` for the JSON
serializer, `ROW` for `pabal.Topic.write`, and that of `to_json` for change records.
"""

import binascii
import dataclasses
import json
import math
import sys
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, time, timedelta
from enum import Enum
from functools import lru_cache, partial
from operator import attrgetter
from typing import Any, Literal

from pabal import _core
from pabal._client.serializing.object_contents import content_of, field_names
lazy from pabal._client.serializing.frame_values import is_instance, is_missing, python_value

# The names of an object's fields, a type that the core spells, or a function. The function returns
# another value to write in the object's place, or bytes, which are the JSON itself. It may refuse
# the object with a message that begins with "$", which the core completes to the object's path.
Reader = tuple[str, ...] | Literal["uuid", "decimal"] | Callable[[Any], object]
Hook = Callable[[type], Reader]

_BINARY = (bytes, bytearray, memoryview)
# A subclass of these may be written like its base class.
_BASES = (str, int, float, bytes, list, tuple, Mapping, date, time, timedelta)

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


def spelled(value: Any) -> object:
    """Return the text or number that stands for a scalar which JSON lacks; otherwise None.

    Examples
    --------
    >>> from decimal import Decimal
    >>> spelled(Decimal("1E+3")), spelled(b"1"), spelled(timedelta(minutes=1.5))
    ('1000', 'MQ==', 90.0)
    """
    match value:
        case datetime() if value.tzinfo:
            return value.astimezone(UTC).isoformat().replace("+00:00", "Z")
        case date() | time():
            return value.isoformat()
        case bytes() | bytearray() | memoryview():
            return binascii.b2a_base64(value, newline=False).decode()
        case timedelta():
            seconds, fraction = divmod(abs(value) // timedelta.resolution, 10**6)
            digits = f"{fraction:06}".rstrip("0") or "0"
            return number_of(f"{'-' if value.days < 0 else ''}{seconds}.{digits}")
        case float() if not math.isfinite(value):
            return json.dumps(value)
    if is_instance(value, "decimal", "Decimal"):
        return f"{value:f}" if abs(value.adjusted()) <= MAX_SCALE else str(value)
    return str(value) if is_instance(value, "uuid", "UUID") else None


def _in_change(unknown: Callable[[object], object], value: Any) -> object:
    if isinstance(value, ExactNumber):
        return value.text.encode()
    if (scalar := spelled(value)) is not None:
        return to_json(scalar).encode()
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, int | float):
        return int.__int__(value) if isinstance(value, int) else float.__float__(value)
    if isinstance(value, dict | list | tuple):
        return dict(value.items()) if isinstance(value, dict) else list(value)
    return unknown(value)


def _in_row(value: object) -> object:
    content = content_of(value)
    is_scalar = content is value or isinstance(content, bytes)
    return _in_change(_refuse_in_row, content) if is_scalar else content


def _refuse_in_row(value: object) -> object:
    raise TypeError(f"$ is a {type(value).__name__}, which cannot be written as JSON")


def _as_sent(given: Any, *, takes_bytes: bool) -> object:
    value = python_value(given)
    if is_missing(value):
        return None
    if isinstance(value, float):
        if math.isinf(value):
            raise ValueError(
                f"$ is {value}, which JSON cannot express; replace it with None or a str"
            )
        return float.__float__(value)
    if isinstance(value, date | time):
        return value.isoformat()
    if not isinstance(value, str | int | tuple):
        try:
            content = content_of(value, keeps_nan=True)
        except ValueError as error:
            raise ValueError(f"$ cannot be written: {error}") from error
        if content is not value and not isinstance(content, bytes):
            return content
        value = content
    if isinstance(value, _BINARY) and not takes_bytes:
        return _refuse_as_sent(value)
    return value if isinstance(value, bool) else _in_change(_refuse_as_sent, value)


def _refuse_as_sent(value: object) -> object:
    raise TypeError(
        f"$ has the type {type(value).__name__}, which is not JSON serializable; convert it to a "
        "str or a number"
    )


def _hook(function: Callable[[Any], object], *, reads_enums: bool = True) -> Hook:
    """Return a hook that reads the commonest classes without a call of Python's code."""

    @lru_cache(maxsize=256)
    def reader_for(kind: type) -> Reader:
        if kind is getattr(sys.modules.get("uuid"), "UUID", None):
            return "uuid"
        if kind is getattr(sys.modules.get("decimal"), "Decimal", None):
            return "decimal"
        if reads_enums and issubclass(kind, Enum) and _stands_for_values(kind):
            return attrgetter("value")
        if dataclasses.is_dataclass(kind) and not issubclass(kind, (*_BASES, Enum)):
            return field_names(kind)
        return function

    return reader_for


def _stands_for_values(kind: type[Enum]) -> bool:
    """Return whether each member is a text or an integer, in every spelling."""
    is_mixed = issubclass(kind, _BASES)
    return all(type(one.value) in (str, int) and (not is_mixed or one == one.value) for one in kind)


SENT = _hook(partial(_as_sent, takes_bytes=True))
STRICT = _hook(partial(_as_sent, takes_bytes=False))
ROW = _hook(_in_row)


@lru_cache(maxsize=16)
def _hook_of_changes(unknown: Callable[[object], object]) -> Hook:
    return _hook(partial(_in_change, unknown), reads_enums=False)


def to_json(value: object, *, unknown: Callable[[object], object] = _refuse) -> str:
    """Return a value as in a change record. ``unknown`` replaces values of other classes.

    Examples
    --------
    >>> to_json({"day": date(2026, 1, 31), "limit": math.inf, "exact": number_of("9.50")})
    '{"day":"2026-01-31","limit":"Infinity","exact":9.50}'
    """
    return _core.json_text(value, _hook_of_changes(unknown))


def name_text(name: object) -> str:
    """Return the text for a key of a dict. The core calls this for all but texts and integers."""
    return to_text(python_value(name))


def to_text(value: object) -> str:
    """Return a value as JSON, but a string without its quotes and escapes."""
    if isinstance(value, str):
        return value
    text = to_json(value)
    return text[1:-1] if text[0] == '"' else text
