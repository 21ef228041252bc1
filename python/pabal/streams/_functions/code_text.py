"""Describes a user's function in a text that changes when the function is edited."""

from __future__ import annotations

import contextlib
import inspect
import sys
from collections.abc import Iterator
from datetime import date, time, timedelta
from decimal import Decimal
from functools import cache, partial
from pathlib import Path
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, cast

__all__ = ["code_text", "project_text"]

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


def project_text(function: object) -> str:
    """Return the `code_text` of all that a function or a callable object uses of the user's code.

    That is in any module that is not installed, also in its classes.
    """
    found: dict[int, str] = {}
    reached: dict[int, object] = {}  # It keeps them alive, so that no id is used twice.
    waiting = [*_members(function, ["__call__"]), function]
    while waiting:
        if id(value := waiting.pop()) in reached:
            continue
        reached[id(value)] = value
        if isinstance(value, partial | MethodType | staticmethod | classmethod | property):
            waiting += (getattr(value, name, None) for name in ("func", "__func__", "fget"))
        elif wrapped := inspect.getattr_static(value, "__wrapped__", None):
            waiting.append(wrapped)
        if not isinstance(value, FunctionType) or not _is_users(value.__globals__.get("__name__")):
            continue
        if value.__code__.co_filename == "<string>":
            continue  # A dataclass has made it, and may gain fields.
        names = [*_names(value.__code__), "__init__", "__post_init__", "__call__"]
        owner = value.__globals__.get(value.__qualname__.partition(".")[0])
        used = [*_parts(value, value.__module__, set())[1:], owner]
        members = [member for one in used for member in _members(one, names)]
        found[id(value)] = code_text(value) + _text(tuple(filter(_is_constant, members)), "", set())
        waiting += used + members
    return "".join(found.values())


def _is_constant(value: object) -> bool:
    return isinstance(value, (*_CONSTANTS, tuple, frozenset))


def _is_users(module: object) -> bool:
    name = str(module).partition(".")[0]
    if name == "pabal" or name in sys.stdlib_module_names:
        return False
    package = vars(sys.modules[name]) if name in sys.modules else {}
    places = package.get("__path__") or filter(None, [package.get("__file__")])
    return not any(_has_installed_packages(Path(place).parent) for place in places)


@cache
def _has_installed_packages(folder: Path) -> bool:
    return folder.name.endswith("-packages") or any(folder.glob("*.dist-info"))


def _members(value: object, names: list[str]) -> Iterator[object]:
    """Yield what a module of the user, or a class or its instance, has under these names."""
    space = value if isinstance(value, type | ModuleType) else type(value)
    if _is_users(space.__module__ if isinstance(space, type) else space.__name__):
        for name in names:
            if (member := inspect.getattr_static(space, name, None)) is not None:
                yield member
                if isinstance(space, ModuleType):
                    yield from _members(member, [one for one in names if one != name])


def _text(value: object, module: str | None, seen: set[int]) -> str:
    if isinstance(value, _CONSTANTS):
        return repr(value)
    if isinstance(value, frozenset):
        return repr(sorted(_text(one, module, seen) for one in cast("frozenset[object]", value)))
    return f"({' '.join(_text(part, module, seen) for part in _parts(value, module, seen))})"


def _parts(value: object, module: str | None, seen: set[int]) -> list[object]:
    if isinstance(value, tuple):
        return list(cast("tuple[object, ...]", value))
    if isinstance(value, slice):  # Such as that of `text[:2]`.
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
