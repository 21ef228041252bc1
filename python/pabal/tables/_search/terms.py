"""The tree of a condition, which ``cpp/columns/record_filter.cc`` evaluates for each record.

Functions without operands are constants and the parts of a record. ``json`` parses a text, and
``plain`` removes its JSON escapes. ``member``, ``item``, ``header``, ``matches`` and ``calculate``
have their name, index, pattern or operator as the term's value. As in Streams, null gives null.

``bytes`` decodes a field that is declared as bytes. ``maybe`` is true unless its operand is false.
``if_field`` is its first operand if the rows have the named field, and its second if they do not.
"""

import json
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from decimal import Decimal

from pabal._rows.column_types import REAL, Type
from pabal._rows.json_values import to_text

_SWAPPED = {"greater": "less", "greater_equal": "less_equal"}


class FilterError(ValueError):
    """A filter that is not understood, or that cannot work on the records.

    Attributes
    ----------
    position : int or None
        The index of the character at which the mistake begins.

    Examples
    --------
    >>> print(FilterError("expected a field", 4))
    invalid filter at character 5: expected a field
    """

    __module__ = "pabal.search"

    def __init__(self, reason: str, position: int | None = None) -> None:
        super().__init__(reason, position)
        self.position = position

    def __str__(self) -> str:
        where = "" if self.position is None else f" at character {self.position + 1}"
        return f"invalid filter{where}: {self.args[0]}"


@dataclass(frozen=True)
class Term:
    """A node. Its fields are named as in a Streams expression, so one binding reads both."""

    _function: str
    _arguments: tuple[Term, ...] = ()
    _value: str | bytes = ""
    _type: Type | None = None  # Of a text that stands for a time, or of a number with 64 bits.
    _is_optional: bool = field(default=False, compare=False)  # Every record may lack this name.


class _Bytes(Term):
    """A constant that was given as bytes."""


class Word(Term):
    """A field whose name may be a text that lacks its quotes."""


NULL = Term("null")
KEY = Term("key")
VALUE = Term("value")


def call(function: str, *operands: Term, value: str | bytes = "") -> Term:
    """Return the term that applies a function."""
    return Term(function, operands, value)


def constant(value: bool | float | Decimal | str | bytes | None) -> Term:
    """Return the term for a constant."""
    if value is None:
        return NULL
    if isinstance(value, str | bytes):
        return (
            Term("text", (), value.encode())
            if isinstance(value, str)
            else _Bytes("text", (), value)
        )
    digits = str(value) if isinstance(value, Decimal) else json.dumps(value)
    return call("boolean" if isinstance(value, bool) else "number", value=digits)


def listed(term: Term) -> Term:
    """Return a term as an item of a list. As in Polars, a 32-bit float does not round it."""
    return replace(term, _type=REAL) if term._function == "number" else term


def is_raw(term: Term) -> bool:
    """Return whether a term is the bytes of a key, a value or a header."""
    return term._function in ("key", "value", "header")


def _decoded(term: Term) -> Term:
    return term if term._function == "header" else call(f"decoded_{term._function}")


def plain(term: Term) -> Term:
    """Return a key, value or header as a person reads it: decoded, and without JSON's escapes."""
    return call("plain", _decoded(term)) if is_raw(term) else term


def parsed(term: Term) -> Term:
    """Return the JSON in a key, value or header."""
    return call("json", _decoded(term)) if is_raw(term) else term


def optional(term: Term) -> Term:
    """Return a field or header that no record needs to have, like the fields that it is within."""
    if len(term._arguments) > 1:
        return term
    return replace(term, _arguments=tuple(map(optional, term._arguments)), _is_optional=True)


def member(term: Term, name: str) -> Term:
    """Return a field of an object. Those within an optional one are optional too."""
    return Term("member", (parsed(term),), name.encode(), _is_optional=term._is_optional)


def item(term: Term, index: int) -> Term:
    """Return an item of a list; a negative index counts from the end."""
    return Term("item", (parsed(term),), str(index), _is_optional=term._is_optional)


def either_spelling(term: Term, test: Callable[[Term], Term], joint: str = "any") -> Term:
    """Test the bytes as they are, and as `plain` text. So "é" finds both é and its escape."""
    return call(joint, test(term), test(plain(term))) if is_raw(term) else test(term)


def compare(function: str, left: Term, right: Term) -> Term:
    """Return a comparison, or a test of a text such as ``starts_with``."""
    joint = "all" if function == "not_equal" else "any"
    if isinstance(left, _Bytes) or isinstance(right, _Bytes):
        decoded = (term if is_raw(term) else call("bytes", term) for term in (left, right))
        as_bytes = compare(function, *decoded)
        if function not in ("equal", "not_equal") or is_raw(left) or is_raw(right):
            return as_bytes
        # Nothing declares the bytes within a key, or in the result of a deserializer.
        return call(joint, as_bytes, call(function, _as_in_json(left), _as_in_json(right)))
    if function in _SWAPPED:
        function, left, right = _SWAPPED[function], right, left
    if function in ("equal", "not_equal") and is_raw(right):
        left, right = right, left
    if function.startswith("less") or right._function in ("number", "boolean"):
        return call(function, plain(left), plain(right))
    return either_spelling(left, lambda one: call(function, one, plain(right)), joint)


def _as_in_json(term: Term) -> Term:
    return constant(to_text(term._value)) if isinstance(term, _Bytes) else term


def matches(term: Term, pattern: str) -> Term:
    """Return whether a regular expression matches a part of a text."""
    return either_spelling(term, lambda one: call("matches", one, value=pattern))


def calculate(operator: str, left: Term, right: Term) -> Term:
    """Return the result of one of ``+ - * / %``."""
    return call("calculate", plain(left), plain(right), value=operator)


def paths_in(term: Term) -> list[tuple[str, ...]]:
    """Return the fields of the value that a condition reads, such as ("customer", "country")."""
    if term._function == "if_field":
        return paths_in(term._arguments[1])
    names, inner = [], term
    while inner._function == "member" and isinstance(inner._value, bytes):
        names.append(inner._value.decode())
        inner = inner._arguments[0]
    if names and inner == parsed(VALUE):
        return [tuple(reversed(names))]
    return list(dict.fromkeys(path for operand in inner._arguments for path in paths_in(operand)))


def walk(term: Term, *, skips_shared: bool = False) -> Iterator[Term]:
    """Yield a term and all within it. One that is used several times comes once.

    ``skips_shared`` leaves out what applies only if a name such as ``key`` is a field.
    """
    seen, waiting = set(), [term]
    while waiting:
        if id(term := waiting.pop()) not in seen:
            seen.add(id(term))
            waiting += term._arguments[skips_shared and term._function == "if_field" :]
            yield term


def all_of(terms: Iterable[Term]) -> Term:
    """Return whether all the terms are true."""
    listed = list(terms)
    return listed[0] if len(listed) == 1 else call("all", *listed)


def any_of(terms: Iterable[Term]) -> Term:
    """Return whether one of the terms is true."""
    return call("any", *terms)
