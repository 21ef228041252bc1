"""Compares keys by their values.

Each writer keeps its spelling, because the bytes of a key choose its partition: ``1`` or
``{"id":1}``, ``{"id":1,"shop":"a"}`` or ``[1,"a"]``.
"""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import datetime, time, timedelta
from decimal import MAX_PREC, Context, Decimal
from typing import Any

from pabal.rows.changes import Headers
from pabal.rows.column_types import NULL, Type
from pabal.rows.decoding import decode, key_text, unwrapped
from pabal.rows.json_values import from_json, to_json, to_text
from pabal.rows.layout import Layout

_EXACT = Context(MAX_PREC)
_LAST_ZEROS = re.compile(r"(?:\.|(\.\d*[1-9]))0*(?!\d)")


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
    >>> values.learn('{"id":1,"shop":"a"}', Layout())
    >>> values.of('[2,"b"]', Layout()) == values.of({"shop": "b", "id": 2.0}, Layout())
    True
    """

    def __init__(self) -> None:
        self._names: dict[int, dict[frozenset[str], list[str]]] = {}  # By the number of fields.
        self._types: dict[str, Type] = {}

    def learn(self, key: Any, layout: Layout) -> None:
        """Note the names and the types of a key's fields."""
        names, _ = _fields(_parsed(key), layout)
        self._names.setdefault(len(names), {}).setdefault(frozenset(names), names)
        self._types |= {name: kind for name in names if (kind := _type_in(layout, name))}

    def of(self, key: Any, layout: Layout) -> bytes:
        """Return what is equal for equal keys, given as text or as data."""
        names, values = _fields(_parsed(key), layout)
        if len(names) != len(values):
            known = self._names.get(len(values), {})
            names = min(known.values()) if len(known) == 1 else [*map(str, range(len(values)))]
        kinds = (_type_in(layout, name) or self._types.get(name, NULL) for name in names)
        return to_json(sorted(zip(names, map(_text_of, values, kinds), strict=True))).encode()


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
    if kind.kind in ("timestamp", "time"):
        text = _LAST_ZEROS.sub(r"\1", text.strip('"'))
    elif isinstance(value, float | Decimal) or kind.kind in ("decimal", "real", "duration"):
        with suppress(ArithmeticError):
            text = to_text(Decimal(text).normalize(_EXACT))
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
