"""Answers a wrong name with the right one: the nearest in spelling, or a line of `habits`."""

import functools
from collections.abc import Callable, Collection, Iterable
from importlib import import_module
from types import FunctionType, ModuleType
from typing import Any, NoReturn, cast

from pabal._base.habits import LINES, SYNONYMS
lazy from pabal import _core

__all__ = [
    "GuidingModule",
    "checking_keywords",
    "did_you_mean",
    "guiding",
    "hint",
    "nearest",
    "refuse_keyword",
    "refuse_module_attribute",
]


_MOST_TYPOS = 2
_LONGEST_NAME = 256  # The time of a comparison grows with the product of the lengths.
_OPERATORS = {"__getitem__": "is not subscriptable", "__contains__": "does not support 'in'"}


def nearest(name: str, known: Iterable[str], likeness: float = 0.6) -> str | None:
    """Return the known name that a misspelled one is most like, if by ``likeness`` (0 to 1).

    Examples
    --------
    >>> nearest("order", ["orders", "payments"])
    'orders'
    """
    best = max(((_likeness(name, other), other) for other in known), default=None)
    return best[1] if best and best[0] >= likeness else None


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

    Besides the `habits`, it corrects only a typo or a shortened name. A name that is merely
    similar usually means something else.

    Examples
    --------
    >>> hint("Group", "rewind", ["reset"])
    '; write group.reset(to="earliest")'
    >>> hint("Topic.read", "offset", ["since", "until"])
    '; did you mean since?'
    """
    if way := _line(owner, name):
        return way
    for right, guesses in SYNONYMS.items():
        if right in known and name in guesses.split():
            return f"; did you mean {right}?"
    if name.startswith("get_") and (plain := name.removeprefix("get_")) in known:
        return f"; did you mean {plain}?"
    others, words = set(known) - {name}, set(name.split("_"))
    longer = [other for other in others if other.startswith(name) or words <= {*other.split("_")}]
    misspelled = [other for other in others if _is_typo(name, other)]
    return did_you_mean(name, longer) or did_you_mean(name, misspelled)


def _is_typo(name: str, other: str) -> bool:
    """`rate` is another word than `write`, and `deleted` asks where `delete` acts."""
    if name in (f"{other}d", f"{other}ed"):
        return False
    is_alike = name[:1].lower() == other[:1].lower() or sorted(name) == sorted(other)
    return _edit_distance(name.lower(), other.lower()) <= (_MOST_TYPOS if is_alike else 1)


def _likeness(one: str, other: str) -> float:
    """Return the share of their letters that two names have in common, from 0 to 1."""
    sizes = len(_encoded(one)), len(_encoded(other))
    # A letter that only one name has counts once, and a replaced one in both names.
    differing = 2 * _edit_distance(one, other) - abs(sizes[0] - sizes[1])
    return 1 - differing / (sum(sizes) or 1)


def _edit_distance(one: str, other: str) -> int:
    return _core.edit_distance(_encoded(one), _encoded(other))


def _encoded(name: str) -> bytes:
    return name[:_LONGEST_NAME].encode(errors="replace")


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


def refuse_module_attribute(module: str, known: Collection[str], name: str) -> NoReturn:
    """Raise the error for a name that a module does not have."""
    __tracebackhide__ = True
    way = "" if name.startswith("_") else hint(module, name, known)
    raise AttributeError(f"module {module!r} has no attribute {name!r}{way}", name=name)


def checking_keywords[F: Callable[..., Any]](function: F, shown_as: str | None = None) -> F:
    """Add a `hint` to the error of a function or method for an unknown keyword."""
    code = function.__code__
    arguments = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
    known = [name for name in arguments if name != "self"]

    @functools.wraps(function)
    def call(*values: Any, **keywords: Any) -> Any:
        __tracebackhide__ = True
        if not keywords:  # This saves a poll the loop, and a copy of the dict.
            return function(*values)
        for name in keywords:
            if name not in arguments:
                refuse_keyword(shown_as or function.__qualname__, name, known)
        return function(*values, **keywords)

    return cast(F, call)


def guiding[C: type](
    *, unwrapped: Collection[str] = (), known_as: str | None = None
) -> Callable[[C], C]:
    """Return a class decorator that adds a `hint` to errors for unknown attributes and keywords.

    Type checkers do not see the ``__getattr__`` that it adds, so they still report both mistakes.
    The ``unwrapped`` methods run once per record, and keep the error of Python for a keyword.
    It also explains the operators and assignments that `habits` lists. A base class gets the hints
    of the class that it is ``known_as``.

    Examples
    --------
    >>> cluster.list_topics()
    Traceback (most recent call last):
    AttributeError: 'Cluster' object has no attribute 'list_topics'; write cluster.topics()
    """

    def decorate(kind: C) -> C:
        owner = known_as or kind.__name__
        missing = vars(kind).get("__getattr__") or _explaining_attributes(kind, known_as)
        added: dict[str, object] = {"__getattr__": missing}
        for name, member in vars(kind).items():
            is_public = name in ("__init__", "__call__") or not name.startswith("_")
            if is_public and name not in unwrapped and _can_be_wrapped(member):
                added[name] = checking_keywords(member, f"{owner}.{name}")
        for name, complaint in _OPERATORS.items():
            if way := _line(owner, name):
                added[name] = _refusing(f"{owner!r} object {complaint}{way}")
        if "__getitem__" in added and not hasattr(kind, "__iter__"):
            added["__iter__"] = None  # Otherwise Python would iterate by index.
        if f"{owner}.__setattr__" in LINES:
            added["__setattr__"] = _checking_assignments(kind)
        if not hasattr(kind, "__aenter__") and _line(owner, "__aenter__"):
            # `async with` does not call __getattr__.
            added["__aenter__"] = property(lambda self: _refuse_attribute(self, "__aenter__"))
            added["__dir__"] = _readable_names
        for name, member in added.items():
            setattr(kind, name, member)
        return kind

    return decorate


class GuidingModule(ModuleType):
    """The class of a module whose name reads like a function. Calling it gets a `hint`."""

    def __call__(self, *_arguments: object, **_keywords: object) -> NoReturn:
        """Raise a `TypeError` with the right line."""
        __tracebackhide__ = True
        way = _line(self.__name__, "__call__")
        raise TypeError(f"{self.__name__} is a module, not a function{way}")

    def __reduce__(self) -> tuple[object, ...]:
        return import_module, (self.__name__,)  # As cloudpickle sends plain modules.


def _refusing(message: str) -> Callable[[object, object], NoReturn]:
    def refuse(_self: object, _operand: object) -> NoReturn:
        __tracebackhide__ = True
        raise TypeError(message)

    return refuse


def _checking_assignments(kind: Any) -> Callable[[Any, str, object], None]:
    def assign(self: Any, name: str, value: object) -> None:
        __tracebackhide__ = True
        owner = self.__class__.__name__
        if way := _line(f"{owner}.__setattr__", name):
            raise AttributeError(f"cannot assign to {name!r} of a {owner}{way}")
        super(kind, self).__setattr__(name, value)

    return assign


def _line(owner: str, name: str) -> str:
    for line, guesses in LINES.get(owner, {}).items():
        if name in guesses.split():
            return f"; write {line}"
    return ""


def _explaining_attributes(kind: Any, known_as: str | None) -> Callable[[Any, str], object]:
    def missing(self: Any, name: str) -> object:
        __tracebackhide__ = True
        if inherited := getattr(super(kind, self), "__getattr__", None):  # From a user's mixin.
            return inherited(name)
        if name.startswith("_") or hasattr(self.__class__, name):
            return object.__getattribute__(self, name)  # Raises Python's error, or a property's.
        return _refuse_attribute(self, name, known_as)

    return missing


def _readable_names(self: object) -> list[str]:
    return [name for name in object.__dir__(self) if name != "__aenter__" or hasattr(self, name)]


def _refuse_attribute(self: object, name: str, known_as: str | None = None) -> NoReturn:
    __tracebackhide__ = True
    owner = known_as or type(self).__name__
    way = hint(owner, name, [one for one in object.__dir__(self) if not one.startswith("_")])
    # Without `obj`, Python appends no second suggestion of its own.
    raise AttributeError(f"{owner!r} object has no attribute {name!r}{way}", name=name)


def _can_be_wrapped(member: object) -> bool:
    """Whether it is a plain function that does not pass unknown keywords on."""
    # CO_VARKEYWORDS, CO_GENERATOR, CO_COROUTINE and CO_ASYNC_GENERATOR: `inspect` loads slowly.
    special = 0x08 | 0x20 | 0x80 | 0x200
    return isinstance(member, FunctionType) and not member.__code__.co_flags & special
