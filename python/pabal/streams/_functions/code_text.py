"""Describes a user's function in a text that changes when the function is edited."""

from __future__ import annotations

import contextlib
import sys
from datetime import date, time, timedelta
from decimal import Decimal
from functools import partial
from types import CodeType, FunctionType, MethodType
from typing import Any, cast

__all__ = ["code_text"]

_CONSTANTS = (type(None), int, float, str, bytes, Decimal, date, time, timedelta)


def code_text(function: object) -> str:
    """Return the code of a function, with the constants and the functions of its module it uses.

    Comments and line numbers are left out, and so are objects that can change.

    Examples
    --------
    >>> code_text(lambda n: n + 1) == code_text(lambda n: n + 2)
    False
    """
    return _text(function, getattr(function, "__module__", None), set())


def _text(value: object, module: str | None, seen: set[int]) -> str:
    if isinstance(value, _CONSTANTS):
        return repr(value)
    if isinstance(value, frozenset):
        return repr(sorted(_text(one, module, seen) for one in cast("frozenset[object]", value)))
    return f"({' '.join(_text(part, module, seen) for part in _parts(value, module, seen))})"


def _parts(value: object, module: str | None, seen: set[int]) -> list[object]:
    if isinstance(value, tuple):
        return list(cast("tuple[object, ...]", value))
    if sys.version_info >= (3, 14) and isinstance(value, slice):  # Such as that of `text[:2]`.
        return [value.start, value.stop, value.step]
    if isinstance(value, CodeType):
        return [value.co_code, value.co_names, value.co_consts]
    if isinstance(value, MethodType):
        return [value.__func__]
    if isinstance(value, partial):
        bound = cast("Any", value)
        return [code_text(bound.func), bound.args, *sorted(bound.keywords.items())]
    if not isinstance(value, FunctionType) or value.__module__ != module or id(value) in seen:
        return []
    seen.add(id(value))
    parts: list[object] = [value.__code__, value.__defaults__]
    parts += sorted((value.__kwdefaults__ or {}).items())
    parts += (value.__globals__.get(name) for name in _names(value.__code__))
    for cell in value.__closure__ or ():
        with contextlib.suppress(ValueError):  # It has no value yet.
            parts.append(cell.cell_contents)
    return parts


def _names(code: CodeType) -> list[str]:
    inner = [one for one in code.co_consts if isinstance(one, CodeType)]
    return [*code.co_names, *(name for one in inner for name in _names(one))]
