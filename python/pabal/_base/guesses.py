"""Answers a wrong name with the right one: the nearest in spelling, or a line of `habits`."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Collection, Iterable
from typing import Any, NoReturn, TypeVar

from pabal._base.habits import LINES, SYNONYMS

__all__ = ["did_you_mean", "guiding", "hint", "nearest", "refuse_keyword"]

C = TypeVar("C", bound=type)


def nearest(name: str, known: Iterable[str], likeness: float = 0.6) -> str | None:
    """Return the known name that a misspelled one is most like, if by ``likeness`` (0 to 1).

    Examples
    --------
    >>> nearest("order", ["orders", "payments"])
    'orders'
    """
    from difflib import get_close_matches  # Slow to import, and needed only after a mistake.

    return next(iter(get_close_matches(name, sorted(known), 1, likeness)), None)


def did_you_mean(name: str, known: Iterable[str], likeness: float = 0.6) -> str:
    """Return the end of an error message, with the `nearest` name; empty if none is near.

    Examples
    --------
    >>> did_you_mean("order", ["orders", "payments"]), did_you_mean("flights", ["orders"])
    ('; did you mean orders?', '')
    """
    near = nearest(name, known, likeness)
    return "" if near is None else f"; did you mean {near}?"


def hint(owner: str, name: str, known: Collection[str]) -> str:
    """Return the end of the message for an attribute or keyword that ``owner`` does not have.

    Examples
    --------
    >>> hint("Group", "rewind", ["reset"])
    '; write group.reset(to="earliest")'
    >>> hint("Topic.read", "offset", ["since", "until"])
    '; did you mean since?'
    """
    for line, guesses in LINES.get(owner, {}).items():
        if name in guesses.split():
            return f"; write {line}"
    for right, guesses in SYNONYMS.items():
        if right in known and name in guesses.split():
            return f"; did you mean {right}?"
    return did_you_mean(name, set(known) - {name})


def refuse_keyword(function: str, name: str, known: Collection[str]) -> NoReturn:
    """Raise the error for an unknown keyword. The core's ``send`` calls this, too.

    Examples
    --------
    >>> refuse_keyword("Topic.tail", "rows", ["n"])
    Traceback (most recent call last):
    TypeError: Topic.tail() got an unexpected keyword argument 'rows'; it takes n
    """
    __tracebackhide__ = True
    way = hint(function, name, known) or f"; it takes {', '.join(known) or 'none'}"
    raise TypeError(f"{function}() got an unexpected keyword argument {name!r}{way}") from None


def guiding(*, unwrapped: Collection[str] = ()) -> Callable[[C], C]:
    """Return a class decorator that adds a `hint` to errors for unknown attributes and keywords.

    Type checkers do not see the ``__getattr__`` that it adds, so they still report both mistakes.
    The ``unwrapped`` methods run once per record, and keep the error of Python for a keyword.

    Examples
    --------
    >>> cluster.list_topics()
    Traceback (most recent call last):
    AttributeError: 'Cluster' object has no attribute 'list_topics'; write cluster.topics()
    """

    def decorate(kind: C) -> C:
        added: dict[str, object] = {"__getattr__": _missing_attribute}
        for name, member in vars(kind).items():
            is_public = name == "__init__" or not name.startswith("_")
            if is_public and name not in unwrapped and _can_be_wrapped(member):
                added[name] = _checking_keywords(member)
        if not hasattr(kind, "__aenter__") and hint(kind.__name__, "__aenter__", ()):
            # `async with` does not call __getattr__.
            added["__aenter__"] = property(lambda self: _refuse_attribute(self, "__aenter__"))
        for name, member in added.items():
            setattr(kind, name, member)
        return kind

    return decorate


def _missing_attribute(self: object, name: str) -> object:
    __tracebackhide__ = True
    if name.startswith("_") or hasattr(type(self), name):
        return object.__getattribute__(self, name)  # Raises Python's error, or a property's own.
    return _refuse_attribute(self, name)


def _refuse_attribute(self: object, name: str) -> NoReturn:
    __tracebackhide__ = True
    owner = type(self).__name__
    way = hint(owner, name, [one for one in dir(self) if not one.startswith("_")])
    # Without `obj`, Python appends no second suggestion of its own.
    raise AttributeError(f"{owner!r} object has no attribute {name!r}{way}", name=name)


def _can_be_wrapped(member: object) -> bool:
    """Whether it is a plain function that does not pass unknown keywords on."""
    special = inspect.CO_COROUTINE | inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
    return inspect.isfunction(member) and not (
        member.__code__.co_flags & (special | inspect.CO_VARKEYWORDS)
    )


def _checking_keywords(method: Callable[..., Any]) -> Callable[..., Any]:
    code = method.__code__
    known = code.co_varnames[1 : code.co_argcount + code.co_kwonlyargcount]

    @functools.wraps(method)
    def call(self: object, *arguments: Any, **keywords: Any) -> Any:
        __tracebackhide__ = True
        for name in keywords:
            if name not in known:
                refuse_keyword(method.__qualname__, name, known)
        return method(self, *arguments, **keywords)

    return call
