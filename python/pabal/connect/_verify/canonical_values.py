"""What is equal for all spellings of a value, in change records and in the columns of copies."""

import base64
import json
import math
import re
from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import partial
from typing import Any

from pabal._rows.json_values import MAX_SCALE, from_json, to_text
from pabal._rows.type_names import INTEGER_DIGITS
from pabal.connect._sinks.values import converter

Meaning = Callable[[Any], object]  # Two results count as equal if their `repr` is.
ABSENT = "(no such column)", None  # The value of a column that a copy lacks. It equals no other.

_UNFIT = (ValueError, TypeError, ArithmeticError, RecursionError)
_NUMBER = re.compile(r"-?(?:0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?", re.ASCII)
_IN_UTC = re.compile(r"(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d:\d\d)(?:\.(\d+))?(?:Z|\+00)?)?", re.ASCII)
_INTERVAL = re.compile(r"PT(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?", re.ASCII)
_MAX_DIGITS = 4000  # Python refuses to read much longer integers.
_TRUTHS = {"true": 1, "false": 0}
_to_moment, _to_duration, _to_float32 = map(converter, ("timestamp", "duration", "float32"))


def meaning(kind: str, stored: str) -> Meaning:
    """Return the function for the values of a column, given its types in the source and the copy.

    Examples
    --------
    >>> of_price = meaning("decimal(8,2)", "text")
    >>> of_price("9.50") == of_price(9.5), of_price("09.5") == of_price(9.5)
    (True, False)
    """
    if kind in ("text", "any") or (stored == "bytes" and kind != "bytes"):
        return _utf8 if stored == "bytes" else _meaning(stored)
    return _meaning(kind)


def meanings(of: Meaning, values: Sequence[Any]) -> Sequence[object]:
    """Return the meanings of a column's values. One that its type cannot hold means its text."""
    if set(map(type, values)) <= {_UNCHANGED_BY.get(of), type(None)}:
        return values
    if values[0] is ABSENT:
        return values
    try:
        return [None if value is None else of(value) for value in values]
    except _UNFIT:
        if len(values) == 1:
            return [(to_text(values[0]),)]
        return [meanings(of, [value])[0] for value in values]


def respelled(kind: str, value: object) -> object:
    """Return a number or a truth value as a change record has it; a copy may have it as text."""
    if kind in (*INTEGER_DIGITS, "boolean") and isinstance(number := _number(value), int):
        return bool(number) if kind == "boolean" and number in (0, 1) else number
    return value


def _meaning(kind: str) -> Meaning:
    if kind.endswith("[]"):
        return partial(_array, _meaning(kind.replace("[]", "")))
    if kind.startswith(("int", "decimal", "boolean")):
        return _number
    return _MEANINGS.get(kind, to_text)


def _number(value: Any) -> object:
    if isinstance(value, int):
        return int(value)
    text = to_text(value)
    if not (match := _NUMBER.fullmatch(text)):
        return _TRUTHS.get(text, text)
    if match[2] and abs(int(match[2][1:])) <= MAX_SCALE:
        return _number(f"{Decimal(text):f}")
    if match[1] and not match[2]:
        text = text.rstrip("0").removesuffix(".")
    return int(text) if len(text) < _MAX_DIGITS and "." not in text and not match[2] else text


def _real(value: Any) -> object:
    return float(value) + 0.0  # SQLite and MySQL have no negative zero.


def _real32(value: Any) -> object:
    return _real(_to_float32(value) if math.isfinite(float(value)) else value)


def _moment(value: str) -> object:
    if not (match := _IN_UTC.fullmatch(value)):
        text = _to_moment(value.replace(" (BC)", "") + " BC" if "(BC)" in value else value)
        if not (match := _IN_UTC.fullmatch(text)):
            return text
    day, clock, fraction = match.groups("")
    return f"{day} {clock or '00:00:00'}.{fraction.rstrip('0')}"


def _duration(value: Any) -> object:
    if isinstance(value, str):
        if match := _INTERVAL.fullmatch(value):
            hours, minutes, seconds = map(Decimal, match.groups("0"))
            value = from_json(f"{(hours * 60 + minutes) * 60 + seconds:f}")
        elif _NUMBER.fullmatch(value):
            value = from_json(value)
    return _to_duration(value)


def _bytes(value: Any) -> object:
    return value if isinstance(value, bytes) else base64.b64decode(value, validate=True)


def _utf8(value: object) -> object:
    return value if isinstance(value, bytes) else to_text(value).encode()


def _array(of: Meaning, value: Any) -> object:
    items = from_json(value) if isinstance(value, str) else value
    if not isinstance(items, list):
        raise TypeError("not an array")
    return [_array(of, one) if isinstance(one, list) else meanings(of, [one])[0] for one in items]


_decode_document = json.JSONDecoder(
    parse_int=lambda text: (_number(text),),
    parse_float=lambda text: (_number(text),),
    object_hook=lambda members: dict(sorted(members.items())),
).decode

# The class of the values that are their own meaning.
_UNCHANGED_BY: dict[Meaning, type] = {to_text: str, _number: int, _bytes: bytes}
_MEANINGS: dict[str, Meaning] = {
    "float32": _real32,
    "float64": _real,
    "bytes": _bytes,
    "json": lambda value: [_decode_document(to_text(value))],  # Its null is not SQL's.
    "uuid": lambda value: to_text(value).lower(),
    **dict.fromkeys(("date", "timestamp", "timestamptz"), _moment),
    **dict.fromkeys(("time", "duration"), _duration),
}
