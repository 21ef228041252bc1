"""Turns the objects that `pabal.Topic.write` takes into plain data, and keys into their bytes."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from datetime import timedelta
from enum import Enum
from typing import Any

from pabal._base.frame_values import is_missing, python_value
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
    if type(content := _content(value)) is not type(value):
        return as_data(content, keeps_nan=keeps_nan)
    return None if is_missing(value) else value


def _content(value: Any) -> Any:
    if type(value).__name__ == "datetime64" and not is_missing(value):
        return str(value)
    if isinstance(value, timedelta) and getattr(value, "nanoseconds", None):
        raise ValueError(f"the nanoseconds of {value} can only be written as a part of a frame")
    if isinstance(value, Enum):
        return value.value
    if dataclasses.is_dataclass(value):
        return {one.name: getattr(value, one.name) for one in dataclasses.fields(value)}
    for method in ("_asdict", "model_dump"):  # Of a named tuple, and of pydantic.
        if hasattr(value, method):
            return getattr(value, method)()
    return python_value(value)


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


def is_respelled(key: object) -> bool:
    """Return whether a key has a NumPy time whose bytes differ from its own text."""
    parts = key.values() if isinstance(key, dict) else [key]
    times = (part for part in parts if type(part).__name__ == "datetime64")
    return any(key_bytes(time) != key_bytes(as_data(time)) for time in times)


def _as_time(value: Any) -> object:
    """Return a time of NumPy as a frame has it, so that its unit does not change the key."""
    if type(value).__name__ != "datetime64":
        return value
    coarse = value.astype("datetime64[us]") if isinstance(value.item(), int) else value
    return coarse.item() if coarse == value else value


def _whole(value: object) -> object:
    """Return 7 for 7.0, since pandas turns a column of integers into floats if one is missing."""
    return int(value) if isinstance(value, float) and value.is_integer() else value
