"""Lists what a signature does not show: the choices of arguments, and the names behind ``**``."""

from __future__ import annotations

import inspect
import re
import sys
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any, Literal, get_args, get_origin, get_type_hints


def accepted(path: str, function: Any) -> Iterator[str]:
    """Yields the values and keywords that the annotations of a function or class name."""
    try:
        parameters = inspect.signature(function).parameters
    except ValueError:
        return
    names = _visible_names(function)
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


def _visible_names(function: Any) -> dict[str, Any]:
    owners = reversed(function.__mro__) if inspect.isclass(function) else [inspect.unwrap(function)]
    modules = (sys.modules.get(getattr(owner, "__module__", "")) for owner in owners)
    return {name: value for module in modules if module for name, value in vars(module).items()}
