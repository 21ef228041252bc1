"""Compares keys by their values.

Each writer keeps its spelling, because the bytes of a key choose its partition: ``1`` or
``{"id":1}``, ``{"id":1,"shop":"a"}`` or ``[1,"a"]``.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, time, timedelta
from decimal import Decimal
from typing import Any

from pabal.rows.changes import Headers
from pabal.rows.decoding import decode, key_text, unwrapped
from pabal.rows.json_values import from_json, to_json, to_text
from pabal.rows.layout import Layout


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
    if isinstance(key, str) and key != wanted and key.startswith(("{", "[", '"')):
        with suppress(ValueError, LookupError, TypeError):
            if not (key[0] == '"' and isinstance(wanted, str)):  # A text may have quotes.
                key = unwrapped(from_json(key))[0]
    if _is_equal(wanted, key):
        return True
    if isinstance(key, dict):
        names, values = list(key), list(key.values())
    else:
        names, values = list(layout.key), key if isinstance(key, list) and key[1:] else [key]
    if isinstance(wanted, dict):
        is_named = wanted.keys() == set(names)
        return is_named and _is_equal([wanted[name] for name in names], values)
    return _is_equal(wanted if isinstance(wanted, list | tuple) else [wanted], values)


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
