"""Compares keys by their values.

Each writer keeps its spelling, because the bytes of a key choose its partition: ``1`` or
``{"id":1}``, ``{"id":1,"shop":"a"}`` or ``[1,"a"]``.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress
from datetime import datetime, time, timedelta
from decimal import MAX_PREC, Context, Decimal
from typing import Any

from pabal import _core
from pabal.rows.changes import Headers
from pabal.rows.column_types import NULL, Type
from pabal.rows.decoding import decode, key_text, unwrapped
from pabal.rows.json_values import NUMBER, from_json, to_json, to_text
from pabal.rows.layout import Layout

_EXACT = Context(MAX_PREC)
_TIME = re.compile(r'"?(.*?:\d\d:\d\d)(?:\.(\d*?)0*)?(Z|[+-]\d\d:\d\d)?"?')
_NUMBERS, _TIMES = ("decimal", "real", "duration"), ("timestamp", "time")


def is_key(wanted: object, key: Any, layout: Layout) -> bool:
    """Return whether the bytes of a key, or a deserialized key, have the ``wanted`` value.

    That is a single value, a dict of the key's fields, or a list of their values.

    Examples
    --------
    >>> is_key(1, b'{"id":1}', Layout()), is_key([1, "a"], b'{"id":1,"shop":"a"}', Layout())
    (True, True)
    """
    if key is None or isinstance(wanted, bytes):
        return bool(key == wanted)
    if isinstance(key, bytes):
        key = key_text(key)
    if key != wanted:
        key = _parsed(key, keeps_quotes=isinstance(wanted, str))
    if _is_equal(wanted, key):
        return True
    names, values = _fields(key, layout)
    if isinstance(wanted, dict):
        is_named = wanted.keys() == set(names)
        return is_named and _is_equal([wanted[name] for name in names], values)
    return _is_equal(wanted if isinstance(wanted, list | tuple) else [wanted], values)


class KeyValues:
    """Spells the keys of one topic alike. A key without names or types has those of the others.

    Examples
    --------
    >>> values = KeyValues()
    >>> values.learn(b'{"id":1,"shop":"a"}', {"id": 1, "shop": "a"}, Layout())
    >>> values.of('[2,"b"]', Layout()) == values.of({"shop": "b", "id": 2.0}, Layout())
    True
    """

    def __init__(self) -> None:
        # By the number of fields, and by whether a layout has them for a key that is no object.
        self._names: dict[tuple[int, bool], dict[frozenset[str], list[str]]] = {}
        self._types: dict[str, Type] = {}
        self._forms: set[object] = set()
        self._classes: set[tuple[int, type]] = set()  # Of the values, by their index in the key.

    @property
    def has_one_spelling(self) -> bool:
        """Whether keys like the learned ones are equal only if their bytes are."""
        return len(self._forms) <= 1 and len(self._classes) == len(dict(self._classes))

    def learn(self, data: bytes, key: Any, layout: Layout) -> None:
        """Note a key that stands for all with its layout and its `_core.key_spelling`."""
        names, values = _fields(key := _parsed(key), layout)
        known = self._names.setdefault((len(names), not isinstance(key, dict)), {})
        known.setdefault(frozenset(names), names)
        self._types |= {name: kind for name in names if (kind := _type_in(layout, name))}
        kinds = {kind.kind for kind in self._typed(names, len(values), layout).values()}
        # pabal writes a float in one way, but a decimal with the digits that it was given.
        may_vary = not kinds.isdisjoint((*_NUMBERS, *_TIMES)) or any(
            isinstance(value, dict | list) or (isinstance(value, float) and not layout.key)
            for value in values
        )
        styles = [] if may_vary else [to_text(key), json.dumps(key, default=str)]
        if (text := key_text(data)) in styles:
            self._forms.add((styles.index(text), *(names if isinstance(key, dict) else ())))
            self._classes |= {
                (at, type(part)) for at, part in enumerate(values) if part is not None
            }
        else:
            self._forms.add(_core.key_spelling(data))

    def of(self, key: Any, layout: Layout) -> bytes:
        """Return what is equal for equal keys, given as text or as data."""
        names, values = _fields(_parsed(key), layout)
        types = self._typed(names, len(values), layout)
        texts = map(_text_of, values, types.values())
        return to_json(sorted(zip(types, texts, strict=True))).encode()

    def _typed(self, names: list[str], count: int, layout: Layout) -> dict[str, Type]:
        if len(names) != count:
            known = self._names.get((count, True)) or self._names.get((count, False), {})
            names = min(known.values()) if len(known) == 1 else [*map(str, range(count))]
        # A writer that names its key has declared each type that JSON does not show.
        others = {} if layout.key else self._types
        return {name: _type_in(layout, name) or others.get(name, NULL) for name in names}


def _parsed(key: Any, *, keeps_quotes: bool = True) -> Any:
    """Return the JSON in a text, without JsonConverter's schema. Quotes may belong to the text."""
    if isinstance(key, str) and key.startswith(("{", "[") if keeps_quotes else ("{", "[", '"')):
        with suppress(ValueError, LookupError, TypeError):
            return unwrapped(from_json(key))[0]
    return key


def _fields(key: Any, layout: Layout) -> tuple[list[str], list[Any]]:
    if isinstance(key, dict):
        return list(key), list(key.values())
    return list(layout.key), key if isinstance(key, list) and key[1:] else [key]


def _type_in(layout: Layout, name: str) -> Type | None:
    kind = layout.key.get(name) or layout.columns.get(name)
    return None if kind == NULL else kind


def _text_of(value: object, kind: Type) -> str | None:
    text = to_text(value)
    is_number = isinstance(value, float | Decimal) or kind.kind in _NUMBERS
    with suppress(ValueError, ArithmeticError):
        if is_number and NUMBER.fullmatch(text):
            text = to_text(Decimal(text).normalize(_EXACT))
        elif kind.kind in _TIMES and (match := _TIME.fullmatch(text)):
            seconds, fraction, zone = match.groups("")  # A datetime would lose nanoseconds.
            if zone:
                seconds = to_text(datetime.fromisoformat(seconds + zone.replace("Z", "+00:00")))
            text = f"{seconds} {fraction}"
    return None if value is None else text


def _is_equal(wanted: object, value: Any) -> bool:
    if isinstance(wanted, list | tuple):
        is_alike = isinstance(value, list) and len(value) == len(wanted)
        return is_alike and all(map(_is_equal, wanted, value))
    if wanted is None or value is None or isinstance(wanted, dict) or isinstance(value, dict):
        return bool(wanted == value)
    try:
        if isinstance(wanted, datetime | time) and isinstance(value, str):
            return wanted == type(wanted).fromisoformat(value.replace("Z", "+00:00"))
        # The text "7.0" is another key than the integer 7, but the same as the decimal.
        if isinstance(wanted, float | Decimal | timedelta) or isinstance(value, float | Decimal):
            return Decimal(to_text(wanted)) == Decimal(to_text(value))
        return to_text(wanted) == to_text(value)
    except (ValueError, TypeError, ArithmeticError):
        return bool(wanted == value)


def row_identity(key: bytes | None, value: bytes | None, headers: Headers) -> bytes | None:
    """Return what is equal in all versions of a row; None if the row stands for itself.

    Raises a `ValueError` if the record does not tell.
    """
    change = decode(key, value, headers, lazy_key=True)
    if change.layout.row_key is not None and change.row is None and not change.row_key:
        raise ValueError(
            "the key of the tombstone does not tell which row to delete; for sessions, keep the "
            "columns of their key and window_start, or use emit='final'"
        )
    if (names := change.row_key) is None:
        return key
    row = change.logged_row()
    return to_json({name: row[name] for name in names}).encode() if names else None
