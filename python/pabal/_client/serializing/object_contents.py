"""What an object such as a dataclass, a model or a member of an enum stands for in a row."""

import dataclasses
import math
from collections.abc import Mapping
from datetime import timedelta
from enum import Enum
from functools import partial
from typing import Any

from pabal import _core
lazy from pabal._client.serializing.frame_values import is_missing, python_value


def field_names(kind: type) -> tuple[str, ...]:
    """Return the names of a dataclass's fields."""
    return tuple(field.name for field in dataclasses.fields(kind))


def content_of(value: Any, *, keeps_nan: bool = False) -> Any:
    """Return the dict, list or scalar in an object, or else the object itself.

    What pandas calls missing is None. The items of the result are left as they are.

    Examples
    --------
    >>> content_of(dataclasses.make_dataclass("Order", ["cups"])(2)), content_of(math.nan)
    ({'cups': 2}, None)
    """
    if type(value) is bytes:
        return value
    if isinstance(value, float):
        return None if math.isnan(value) and not keeps_nan else value
    if isinstance(value, Mapping):
        return dict(value.items())
    if isinstance(value, list | tuple) and not hasattr(value, "_asdict"):
        return list(value)
    if isinstance(value, Enum):
        return value.value
    if dataclasses.is_dataclass(type(value)):
        return {name: getattr(value, name) for name in field_names(type(value))}
    for method in ("model_dump", "_asdict"):  # Of pydantic, and of a named tuple.
        if hasattr(value, method) and not isinstance(value, type):
            return getattr(value, method)()
    return _scalar_in(value)


def _scalar_in(value: Any) -> Any:
    if type(content := python_value(value)) is not type(value):
        return content
    if is_missing(value):
        return None
    if isinstance(value, timedelta) and getattr(value, "nanoseconds", None):
        raise ValueError(f"the nanoseconds of {value} can only be written as a part of a frame")
    return str(value) if type(value).__name__ == "datetime64" else value


def as_data(value: object, *, keeps_nan: bool = False) -> Any:
    """Return a value with the `content_of` each object in it, to compare it or find its types.

    Examples
    --------
    >>> as_data({"sizes": (1, float("nan"))})
    {'sizes': [1, None]}
    """
    return _core.plain_data(value, partial(content_of, keeps_nan=True) if keeps_nan else content_of)
