"""What an object such as a dataclass, a model or a member of an enum stands for in JSON."""

from __future__ import annotations

import dataclasses
import sys
from collections import OrderedDict, defaultdict
from collections.abc import Callable, Mapping
from datetime import date, time, timedelta
from enum import Enum
from functools import lru_cache
from operator import attrgetter
from typing import Any, Literal

from pabal._base.frame_values import is_missing, python_value

# The names of an object's fields, a function that returns its content, or a type's own name.
Shortcut = tuple[str, ...] | Callable[[Any], object] | Literal["uuid", "decimal"] | None

# A subclass of these is written like its base class, by `send` or by `write`.
_BASES = (str, int, float, bytes, list, tuple, Mapping, date, time, timedelta)


def content_of(value: Any) -> Any:
    """Return the dict, list or scalar in an object, or else the object itself."""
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


@lru_cache(maxsize=256)
def shortcut_for(kind: type) -> Shortcut:
    """Return how the core's JSON encoder reads objects of a class; None leaves them to Python.

    Python may read an object again, so a model has no shortcut: its dump may use up an iterator.

    Examples
    --------
    >>> shortcut_for(dataclasses.make_dataclass("Order", ["guest", "cups"])), shortcut_for(set)
    (('guest', 'cups'), None)
    """
    if kind is getattr(sys.modules.get("uuid"), "UUID", None):
        return "uuid"
    if kind is getattr(sys.modules.get("decimal"), "Decimal", None):
        return "decimal"
    if kind in (OrderedDict, defaultdict):
        return dict
    if issubclass(kind, Enum):
        # `send` writes a member that is also a str or an int as such, and `write` its value.
        is_alike = not issubclass(kind, _BASES) or all(
            type(member.value) in (str, int) and member == member.value for member in kind
        )
        return attrgetter("value") if is_alike and not issubclass(kind, float) else None
    if dataclasses.is_dataclass(kind) and not issubclass(kind, _BASES):
        return tuple(field.name for field in dataclasses.fields(kind))
    return None


@lru_cache(maxsize=256)
def is_model(kind: type) -> bool:
    """Return whether the objects of a class are written as their ``model_dump()``."""
    is_other = issubclass(kind, (*_BASES, Enum)) or dataclasses.is_dataclass(kind)
    return hasattr(kind, "model_dump") and not (is_other or hasattr(kind, "_asdict"))
