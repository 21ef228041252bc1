"""Reads the annotations of the user's classes and functions, also if they are strings.

With ``from __future__ import annotations``, a class that is defined in a function may name another
local class. Python does not remember such names, so they are looked up in the calling frames.
"""

from __future__ import annotations

import builtins
import functools
import inspect
import sys
import types
import typing
from collections.abc import Callable
from typing import Any

__all__ = ["name_of", "resolve", "shown", "without_none"]


def resolve(annotation: object, owner: object) -> Any:
    """Return an annotation of a class or function, with types in the place of strings.

    Raises
    ------
    TypeError
        If it names something that cannot be found.

    Examples
    --------
    >>> resolve("list[int]", resolve)
    list[int]
    """
    if type(annotation) is type:
        return annotation
    holder = types.SimpleNamespace(__annotations__={"value": annotation})
    try:
        return typing.get_type_hints(holder, {}, _names(owner), include_extras=True)["value"]
    except (NameError, AttributeError, ImportError, SyntaxError) as error:
        raise TypeError(
            f"the annotation {annotation!r} cannot be resolved ({error}): define or import it first"
        ) from None


def without_none(annotation: object) -> tuple[Any, bool]:
    """Split an annotation into the rest of it and whether it allows None.

    Examples
    --------
    >>> without_none(int | None)
    (<class 'int'>, True)
    """
    if typing.get_origin(annotation) is not typing.Union:
        return annotation, False
    choices = typing.get_args(annotation)
    others = tuple(choice for choice in choices if choice is not types.NoneType)
    return typing.Union[others], len(others) < len(choices)  # noqa: UP007 - not an annotation


def shown(annotation: object) -> str:
    """Return an annotation as its author wrote it."""
    if isinstance(annotation, type) and not typing.get_args(annotation):
        return annotation.__name__
    return repr(annotation).replace("typing.", "").replace("collections.abc.", "")


def name_of(function: Callable[..., object]) -> str:
    """Return the name of a function, a partial function or a callable object."""
    while isinstance(function, functools.partial):
        function = function.func
    return str(getattr(function, "__name__", type(function).__name__))


def _names(owner: Any) -> dict[str, Any]:
    """The names that the annotations of ``owner`` can refer to. The nearest scope wins."""
    while isinstance(owner, functools.partial):
        owner = owner.func
    owner = inspect.unwrap(owner)
    if not hasattr(owner, "__qualname__"):
        owner = type(owner)
    enclosing = {part.rpartition(".")[2] for part in owner.__qualname__.split(".<locals>.")[:-1]}
    module = getattr(sys.modules.get(getattr(owner, "__module__", "")), "__dict__", {})
    near: list[Any] = []
    far: list[Any] = [vars(owner)] if isinstance(owner, type) else []
    frame: types.FrameType | None = sys._getframe()
    while frame is not None:
        if frame.f_code.co_name in enclosing:
            near.append(frame.f_locals)
        elif not str(frame.f_globals.get("__name__")).startswith(
            ("pabal._rows.", "pabal.streams.", "pabal.tables.")
        ):
            far += [frame.f_locals, frame.f_globals]
        frame = frame.f_back
    near += [getattr(owner, "__globals__", module), vars(builtins)]
    # Python copies the namespace, which for a ChainMap would search every scope for every name.
    names: dict[str, Any] = {}
    for scope in reversed(near + far):
        names.update(scope)
    return names
