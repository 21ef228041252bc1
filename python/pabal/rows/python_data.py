"""Turns the objects that `pabal.Topic.write` takes into plain data, and keys into their bytes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pabal._base.frame_values import is_missing
from pabal._base.object_contents import content_of
from pabal.rows.json_values import to_text


def as_data(value: Any, *, keeps_nan: bool = False) -> Any:
    """Return a value as dicts, lists and Python's scalars, with None for what pandas calls missing.

    Examples
    --------
    >>> as_data({"sizes": (1, float("nan"))})
    {'sizes': [1, None]}
    """
    if value is None or type(value) in (str, int, bool, bytes):
        return value
    if isinstance(value, float):
        return None if is_missing(value) and not keeps_nan else value
    if isinstance(value, Mapping):
        return {name: as_data(item, keeps_nan=keeps_nan) for name, item in value.items()}
    if isinstance(value, list | tuple) and not hasattr(value, "_asdict"):
        return [as_data(item, keeps_nan=keeps_nan) for item in value]
    if type(content := content_of(value)) is not type(value):
        return as_data(content, keeps_nan=keeps_nan)
    return None if is_missing(value) else value


def key_data(key: object) -> Any:
    """Return a key as `as_data` does, but with Python's times for those of NumPy."""
    if isinstance(key, dict):
        key = {name: _as_time(item) for name, item in key.items()}
    return as_data(_as_time(key))


def key_bytes(key: object) -> bytes | None:
    """Return text as UTF-8, and a number or any other key as the text that it has in JSON.

    Examples
    --------
    >>> key_bytes("UA"), key_bytes(7), key_bytes({"day": 1, "gate": "B"})
    (b'UA', b'7', b'{"day":1,"gate":"B"}')
    """
    data = key_data(key)
    if isinstance(data, bytes | bytearray | memoryview):
        return bytes(data)
    if isinstance(data, dict):
        data = {name: _whole(item) for name, item in data.items()}
    return None if data is None else to_text(_whole(data)).encode()


def _as_time(value: Any) -> object:
    """Return a time of NumPy as a frame has it, so that its unit does not change the key."""
    if type(value).__name__ != "datetime64":
        return value
    coarse = value.astype("datetime64[us]") if isinstance(value.item(), int) else value
    return coarse.item() if coarse == value else value


def _whole(value: object) -> object:
    """Return 7 for 7.0, since pandas turns a column of integers into floats if one is missing."""
    return int(value) if isinstance(value, float) and value.is_integer() else value
