"""Finds out how a user's value differs from the copy that pabal makes of its JSON.

Equality is not enough: ``{1: 2} == Counter({1: 2.0})``, but the two behave differently. The texts
name types and never values, because they go to logs.
"""

from __future__ import annotations

import dataclasses
import functools
from collections import abc, defaultdict, deque
from collections.abc import Iterator
from datetime import datetime
from decimal import Decimal
from types import FunctionType, MemberDescriptorType
from typing import Any, Literal, NamedTuple

from pabal._base.loaded import loaded
from pabal.rows.json_values import ExactNumber
from pabal.rows.rules import is_pydantic, pydantic_fields

__all__ = [
    "Cause",
    "Comparison",
    "Difference",
    "Path",
    "attribute_names",
    "is_same_factory",
    "is_same_number",
    "plain_type",
    "python_scalar",
    "slot_names",
]

Cause = Literal["type", "number", "container", "shared", "attribute", "zone", "digits", "value"]

_ABSENT = object()
_MUTABLE = (abc.MutableSequence, abc.MutableSet, abc.MutableMapping)
_LEAVES = frozenset({type(None), bool, int, str, bytes})


class Path(NamedTuple):
    """Where a part is in a value."""

    text: str  # E.g. "cart.items[...]".
    first_field: str | None = None  # Empty if the value is a container.
    last_field: str = ""  # E.g. "Cart.items". Its annotation says how the part is stored.
    last_value: object = None  # Of that field, or the whole value.
    last_owner: type | None = None  # The class that has that field.

    def of_items(self, text: str = "") -> Path:
        """Return the path of the items of a container."""
        return self._replace(text=text or f"{self.text}[...]", first_field=self.first_field or "")

    def of_attribute(self, owner: object, name: str) -> Path:
        """Return the path of an attribute."""
        first = name if self.first_field is None else self.first_field
        field = f"{type(owner).__name__}.{name}"
        return Path(f"{self.text}.{name}", first, field, getattr(owner, name, None), type(owner))


class Difference(NamedTuple):
    """A part of a value that comes back changed."""

    path: Path
    cause: Cause
    text: str  # A sentence that names the part.


class Comparison:
    """Compares one value with its copy.

    ``shared`` are mutable objects that other values hold too, which no copy can do.

    Examples
    --------
    >>> [each.text for each in Comparison().differences({"at": (1, 2)}, {"at": [1, 2]}, Path("x"))]
    ['x[...] has the type tuple, but comes back as list']
    """

    def __init__(self, shared: abc.Iterable[object] = ()) -> None:
        # By the id of each mutable part: the part, its copy and its path.
        self._met: dict[int, tuple[object, object, str]] = {
            id(each): (each, _ABSENT, "the default of every other key") for each in shared
        }

    def common_parts(self) -> list[object]:
        """Return the mutable objects that were found in both the value and its copy."""
        return [part for part, copy, _ in self._met.values() if part is copy]

    def differences(self, value: Any, copy: Any, path: Path) -> Iterator[Difference]:
        """Yield the differences, without those inside a part that differs as a whole."""
        if _is_mutable(value):
            if id(value) in self._met:
                _, first_copy, first_path = self._met[id(value)]
                if first_copy is not copy:
                    text = f"is the same object as {first_path}, but comes back as a copy"
                    yield Difference(path, "shared", f"{path.text} {text}")
                return
            self._met[id(value)] = value, copy, path.text
        if value is copy and not isinstance(value, tuple) and not _field_names(value.__class__):
            return
        if (found := _own_difference(value, copy)) is not None:
            yield Difference(path, found[0], f"{path.text} {found[1]}")
        elif _has_parts(value):
            yield from self._of_attributes(value, copy, path)
            if isinstance(value, abc.Mapping | abc.Set):
                yield from self._of_keys(value, copy, path)
            elif isinstance(value, abc.Sequence) and not hasattr(value, "_fields"):
                yield from self._of_items(zip(value, copy, strict=True), path)

    def _of_items(self, pairs: abc.Iterable[tuple[Any, Any]], path: Path) -> Iterator[Difference]:
        inner = path.of_items()
        for item, copy in pairs:
            if type(item) not in _LEAVES or type(item) is not type(copy) or item != copy:
                yield from self.differences(item, copy, inner)

    def _of_keys(self, value: Any, copy: Any, path: Path) -> Iterator[Difference]:
        is_mapping = isinstance(value, abc.Mapping)
        key_path = path.of_items(f"{'a key' if is_mapping else 'an item'} of {path.text}")
        copies = {key: key for key in copy}
        new = (key for key in copy if key not in value)
        for key in value:
            key_copy = copies[key] if key in copies else next(new, _ABSENT)
            if key_copy is _ABSENT:
                cause: Cause = "value" if type(key) is str else "type"
                yield Difference(path, cause, f"{key_path.text} is missing when it comes back")
                return
            yield from self.differences(key, key_copy, key_path)
        if len(copy) > len(value):
            yield Difference(path, "value", f"{path.text} comes back with further keys")
        elif is_mapping:
            yield from self._of_items(((value[x], copy[x]) for x in value if x in copies), path)

    def _of_attributes(self, value: Any, copy: object, path: Path) -> Iterator[Difference]:
        fields = _field_names(value.__class__)
        others = sorted((attribute_names(value) | attribute_names(copy)).difference(fields))
        for name in (*fields, *others):
            inner = path.of_attribute(value, name)
            pair = getattr(value, name, _ABSENT), getattr(copy, name, _ABSENT)
            if name in fields:
                yield from self.differences(*pair, inner)
            elif any(self.differences(*pair, inner)):
                text = f"{inner.text} is not a field, so it is not stored"
                yield Difference(inner, "attribute", text)


def _own_difference(value: Any, copy: Any) -> tuple[Cause, str] | None:
    """Compare without looking at attributes and items."""
    cls, copy_cls = plain_type(value), plain_type(copy)
    if cls is not copy_cls:
        text = f"has the type {cls.__name__}, but comes back as {copy_cls.__name__}"
        if is_same_number(value, copy):
            return "number", text
        are_alike = any(isinstance(value, base) and isinstance(copy, base) for base in _MUTABLE)
        return "container" if are_alike else "type", text
    if isinstance(value, deque) and value.maxlen != copy.maxlen:
        return "container", f"has maxlen={value.maxlen}, but comes back with maxlen={copy.maxlen}"
    if isinstance(value, defaultdict) and not is_same_factory(
        value.default_factory, copy.default_factory
    ):
        return "container", "comes back with another default_factory"
    if isinstance(value, datetime) and _zone(value) != _zone(copy):
        had = f"the time zone {value.tzinfo}" if value.tzinfo else "no time zone"
        return "zone", f"has {had}, but comes back in {copy.tzinfo}"
    if isinstance(value, Decimal) and str(value) != str(copy):
        return "digits", "is a Decimal that comes back with another exponent or sign"
    return None if _is_equal(value, copy) else ("value", "comes back with another value")


def _is_equal(value: Any, copy: Any) -> bool:
    if _has_parts(value):
        return not isinstance(value, abc.Sequence) or len(value) == len(copy)
    if isinstance(value, float | Decimal) and str(value) == str(copy):  # Also NaN.
        return True
    try:
        return bool(value == copy)
    except Exception:  # An array has no truth value.
        return False


def _zone(time: datetime) -> object:
    """The offset of a fixed zone, which has many spellings, or else the zone."""
    offset = time.tzinfo and time.tzinfo.utcoffset(None)
    return time.tzinfo if offset is None else offset


def plain_type(value: object) -> type:
    """Return the class of a value, but float for a number that was read from JSON."""
    return float if type(value) is ExactNumber else type(value)


def is_same_number(value: object, copy: object) -> bool:
    """Return whether a number or a scalar of NumPy equals its copy, and computes with it.

    Examples
    --------
    >>> is_same_number(0, 0.0), is_same_number(2**53 + 1, 2.0**53), is_same_number(Decimal(1), 1.0)
    (True, False, False)
    """
    value = python_scalar(value)
    classes = {plain_type(value), plain_type(copy)}
    is_number = classes <= {bool, int, float} or classes == {int, Decimal}
    return (is_number or classes == {str}) and _is_equal(value, copy)


def python_scalar(value: Any) -> Any:
    """Return a number, truth value or text of NumPy as Python's, and other values as they are."""
    is_scalar = isinstance(value, loaded("numpy", "generic", ())) and value.dtype.kind in "biufU"
    return value.item() if is_scalar else value


def is_same_factory(first: Any, second: Any) -> bool:
    """Return whether two functions are equal, or were made of the same code and values."""
    try:
        return first is second or _ingredients(first) == _ingredients(second)
    except Exception:  # An array has no truth value.
        return False


def _ingredients(function: Any) -> object:
    if isinstance(function, functools.partial):
        return _ingredients(function.func), function.args, function.keywords
    if isinstance(function, FunctionType):
        cells = [cell for cell in function.__closure__ or () if cell.cell_contents is not function]
        return function.__code__, function.__defaults__, cells
    return function


def _has_parts(value: object) -> bool:
    is_container = isinstance(value, abc.Sequence | abc.Set | abc.Mapping)
    is_class = dataclasses.is_dataclass(type(value)) or is_pydantic(type(value))
    return is_class or (is_container and not isinstance(value, str | bytes))


def _is_mutable(value: Any) -> bool:
    if dataclasses.is_dataclass(cls := type(value)):
        return not value.__dataclass_params__.frozen
    return not value.model_config.get("frozen") if is_pydantic(cls) else isinstance(value, _MUTABLE)


@functools.lru_cache(maxsize=256)
def _field_names(cls: Any) -> tuple[str, ...]:
    if dataclasses.is_dataclass(cls):
        return tuple(field.name for field in dataclasses.fields(cls))
    if is_pydantic(cls):
        return tuple(pydantic_fields(cls))
    return cls._fields if issubclass(cls, tuple) and hasattr(cls, "_fields") else ()


def attribute_names(value: Any) -> set[str]:
    """Return the names under which an object holds values of its own."""
    if hasattr(type(value), "__pydantic_private__"):
        return {*vars(value), *(value.__pydantic_private__ or ()), *(value.model_extra or ())}
    slots = (name for name in slot_names(value.__class__) if hasattr(value, name))
    return {*getattr(value, "__dict__", ()), *slots} - {"__orig_class__"}


@functools.lru_cache(maxsize=256)
def slot_names(cls: type) -> frozenset[str]:
    """Return the names of the ``__slots__`` of a class and of its bases."""
    return frozenset(
        name
        for base in cls.__mro__
        if "__slots__" in vars(base)
        for name, member in vars(base).items()
        if isinstance(member, MemberDescriptorType)
    )
