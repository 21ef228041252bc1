"""Lists what a signature does not show: the choices of arguments, and the names behind ``**``."""

from __future__ import annotations

import ast
import inspect
import pkgutil
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from types import ModuleType, SimpleNamespace
from typing import Any, Literal, get_args, get_origin, get_type_hints


def accepted(path: str, function: Any) -> Iterator[str]:
    """Yields the values and keywords that the annotations of a function or class name."""
    try:
        parameters = inspect.signature(function).parameters
    except ValueError:
        return
    names = visible_names(function)
    for name, parameter in parameters.items():
        text = parameter.annotation
        if not isinstance(text, str):
            continue
        if unpacked := re.fullmatch(r"Unpack\[(\w+)\]", text):
            # The classes of settings are imported only for type checkers, and listed as settings.
            keywords = getattr(names.get(unpacked[1]), "__annotations__", ())
            yield from (f"argument {path} {keyword}" for keyword in keywords)
            continue
        try:
            hints = get_type_hints(SimpleNamespace(__annotations__={name: text}), names)
        except (NameError, AttributeError, TypeError):
            continue  # Only type checkers can resolve it.
        yield from (f"argument {path} {name} accepts {one}" for one in choices(hints[name]))


def choices(hint: Any) -> Iterator[object]:
    """Yields the values of each `Literal` in a type."""
    if get_origin(hint) is Literal:
        yield from get_args(hint)
    else:
        for part in get_args(hint):
            yield from choices(part)


def visible_names(function: Any) -> dict[str, Any]:
    """The names that the annotations of a function or class can use."""
    owners = reversed(function.__mro__) if inspect.isclass(function) else [inspect.unwrap(function)]
    modules = (sys.modules.get(getattr(owner, "__module__", "")) for owner in owners)
    return {name: value for one in modules if one for name, value in _names_in(one).items()}


@cache
def _names_in(module: ModuleType) -> dict[str, Any]:
    """Includes what it imports from pabal for type checkers, so that a function may move."""
    names = {}
    is_ours = module.__name__.startswith("pabal.") and str(module.__file__).endswith(".py")
    for node in ast.walk(ast.parse(inspect.getsource(module) if is_ours else "")):
        if isinstance(node, ast.ImportFrom) and re.match(r"pabal\.(?!settings)", node.module or ""):
            for one in node.names:
                with suppress(AttributeError):  # Only a stub has it.
                    value = pkgutil.resolve_name(f"{node.module}:{one.name}")
                    names[one.asname or one.name] = value
    return names | vars(module)
