"""How the values of a Python type are kept in a column. ``_core.RowCodec`` converts them."""

from __future__ import annotations

import functools
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any
lazy import uuid

from pabal import _core
from pabal._rows.column_types import Field, Kind, Type
from pabal._rows.json_values import from_json, to_json
from pabal._rows.rules import Rule, Validator

__all__ = ["FieldError", "Member", "ValueType", "codec", "of_column", "raise_first", "structure"]


@dataclass(frozen=True, eq=False)
class Member:
    """A field of a structure, or the items of a list."""

    column: str
    attribute: str
    value: ValueType
    make_default: Callable[[], object] | None = None
    default_json: str | None = None
    default_varies: bool = False  # From call to call, so the engine cannot fill it in.

    @property
    def field(self) -> Field:
        """The column, with the rules that the engine checks when it decodes a record."""
        value = self.value
        is_required = not value.is_optional
        return Field(self.column, value.type, is_required, self.default_json, value.choices)


@dataclass(frozen=True, eq=False)
class ValueType:
    """A Python type and its column. It can be pickled if the user's classes can."""

    name: str  # For errors.
    kind: Kind
    is_optional: bool = False
    members: tuple[Member, ...] = ()
    # Makes a structure's object of the values of its members. Without it, the object is a dict.
    build: Callable[..., object] | None = None
    by_keyword: bool = False
    # Convert from and to the value in the column, e.g. the text of a UUID. Neither gets None.
    load: Callable[[Any], object] | None = None
    dump: Callable[[Any], object] | None = None
    exact: Type | None = None  # The type of the column, if its kind does not say everything.
    choices: tuple[str, ...] = ()  # The JSON of each allowed value; empty if all are.
    own_rules: frozenset[Rule] = frozenset()  # Without those of the members.
    # These make an object of values that have not been checked yet; see
    # `pabal._rows.checks`.
    validator: Validator | None = None
    construct: Callable[..., object] | None = None  # In the place of `build`.
    first_load: Callable[[Any], object] | None = None  # In the place of `load`.

    def parts(self) -> Iterator[ValueType]:
        """Yield this type and those of its members, at any depth."""
        yield self
        for member in self.members:
            yield from member.value.parts()

    @functools.cached_property
    def rules(self) -> frozenset[Rule]:
        """The rules of this type and of its members, each with the innermost field's name."""
        is_named = self.kind == "structure"
        return self.own_rules.union(
            rule._replace(field=member.column) if is_named and not rule.field else rule
            for member in self.members
            for rule in (member.value.rules - member.value.class_rules)
        ).union(*(member.value.class_rules for member in self.members))

    @property
    def class_rules(self) -> frozenset[Rule]:
        """The rules that belong to classes, whichever field holds their objects."""
        if self.kind == "structure":
            return self.rules
        return frozenset().union(*(member.value.class_rules for member in self.members))

    @functools.cached_property
    def type(self) -> Type:
        """The type of the column."""
        return self.exact or Type(self.kind, tuple(each.field for each in self.members))

    def to_json_data(self, value: object) -> Any:
        """Return ``value`` as `from_json` would read it from a record."""
        frame, failures = codec(self._as_row, False).frame([{"value": value}])
        raise_first(failures, "value")
        return from_json(frame.encode("json")[0] or "").get("value")

    def from_json_data(self, data: object) -> Any:
        """Reverse `to_json_data`."""
        record = to_json({"value": data}).encode()
        frame = _core.Frame.decode("json", self._as_row.type.fields, [record])
        rows, failures = codec(self._as_row, False).objects(frame)
        raise_first(failures, "value")
        return rows[0]["value"]

    @functools.cached_property
    def _as_row(self) -> ValueType:
        return structure({"value": self})


class FieldError(TypeError):
    """A value that does not fit the type of its field."""

    def __init__(self, field: str, reason: str) -> None:
        super().__init__(f"field {field}: {reason}" if field else reason)
        self.field = field
        self.reason = reason


def raise_first(failures: Sequence[tuple[int, str, Exception]], within: str = "") -> None:
    """Raise the first failure of a codec, if there is one, with a field relative to ``within``."""
    for _, field, error in failures:
        raise FieldError(field.removeprefix(within).removeprefix("."), str(error)) from error


@functools.lru_cache(maxsize=256)
def codec(row: ValueType, is_bare: bool) -> _core.RowCodec:
    """Return the converter for a structure. Bare rows are the values of its only member."""
    return _core.RowCodec(row, is_bare)


def structure(members: dict[str, ValueType]) -> ValueType:
    """Return the type of dicts that have these keys."""
    fields = tuple(Member(name, name, value) for name, value in members.items())
    return ValueType("dict", "structure", members=fields)


def of_column(column: Type) -> ValueType:
    """Return the type of the plain values of a column: lists, dicts, numbers and so on."""
    if column.kind == "json":
        return replace(JSON, is_optional=True, exact=column)
    if column.form == "uuid":
        return replace(UUID, is_optional=True)
    members = tuple(Member(each.name, each.name, of_column(each.type)) for each in column.fields)
    exact = None if members else column
    return ValueType(str(column), column.kind, is_optional=True, members=members, exact=exact)


def _uuid(value: object) -> object:
    if isinstance(value, uuid.UUID):
        return value
    if not isinstance(value, str):
        raise TypeError(f"expected UUID, got {type(value).__name__}")
    try:
        return uuid.UUID(value)
    except ValueError:
        raise ValueError(f"{value!r} is not a valid UUID") from None


def _uuid_text(value: object) -> str:
    return str(_uuid(value))


UUID = ValueType(
    "UUID",
    "text",
    load=_uuid,
    dump=_uuid_text,
    exact=Type("text", form="uuid"),
    own_rules=frozenset([Rule("native", "UUID")]),
)


def _items_of(value: object) -> object:
    """Write the containers that typed columns keep as lists in the same way."""
    if isinstance(value, set | frozenset):
        return sorted(value, key=None if set(map(type, value)) in ({int}, {str}) else repr)
    if isinstance(value, deque):
        return list(value)
    raise TypeError(f"a {type(value).__name__} cannot be written as JSON")


JSON = ValueType(
    "JSON data", "json", load=from_json, dump=functools.partial(to_json, unknown=_items_of)
)
