"""The types of columns, as the engine knows them; see ``cpp/columns/type.h``."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Literal

from pabal import _core

__all__ = ["Columns", "Field", "Schema", "Type", "hidden", "list_of", "structure_of", "type_named"]

Kind = str  # The name of a value of `columns::Kind`, such as "integer".
# How a record's value holds the columns: as a JSON object, or as the value of the only column.
Format = Literal["json", "plain"]


@dataclass(frozen=True)
class Type:
    """The type of a column. ``fields`` are those of a structure, or one for the items of a list.

    Examples
    --------
    >>> print(Type("structure", (Field("tags", list_of(Type("text"))),)))
    {tags: list[str]}
    """

    kind: Kind
    fields: tuple[Field, ...] = ()
    form: str = "usual"
    precision: int = 0
    scale: int = 0
    zone: str = ""
    # The others say how a data frame stores the values. The engine and the sinks ignore them.
    # A width such as "uint8", a unit other than microseconds, or "map" or "array" for a list.
    storage: str = field(default="", repr=False)
    size: int = field(default=0, repr=False)  # Of an array.
    is_category: bool = field(default=False, repr=False)
    categories: tuple[object, ...] | None = field(default=None, repr=False)  # If they are ordered.

    @property
    def columns(self) -> Columns:
        """The fields of a structure."""
        return {member.name: member.type for member in self.fields}

    @property
    def item(self) -> Type:
        """The type of a list's items."""
        return self.fields[0].type

    @property
    def values(self) -> Type:
        """The type of a category's values."""
        return replace(self, is_category=False, categories=None)

    @property
    def plain(self) -> Type:
        """This type as the engine sees it."""
        plain = Type(self.kind, self.fields, self.form, self.precision, self.scale, self.zone)
        return plain.with_members(lambda member: member.plain)

    def nested(self) -> Iterator[Type]:
        """Yield this type, and those of its fields or items at any depth."""
        yield self
        for member in self.fields:
            yield from member.type.nested()

    def with_members(self, change: Callable[[Type], Type]) -> Type:
        """Return this type with other types for its fields or items."""
        fields = tuple(replace(member, type=change(member.type)) for member in self.fields)
        return replace(self, fields=fields) if fields else self

    @property
    def name(self) -> str:
        """The name in change records and in the settings of sinks, such as ``decimal(8,2)``."""
        return _core.type_name(self)

    def __str__(self) -> str:
        return _core.type_text(self)


@dataclass(frozen=True)
class Field:
    """A column, or a field of a structure. Fields are equal if their names and types are."""

    name: str
    type: Type
    # The others matter only when records are decoded: a null is an error, the JSON that replaces
    # a missing value, and the JSON of each allowed value.
    is_required: bool = field(default=False, compare=False)
    default_json: str | None = field(default=None, compare=False)
    choices: tuple[str, ...] = field(default=(), compare=False)


Schema = tuple[Field, ...]
Columns = dict[str, Type]

NULL, BOOLEAN, INTEGER, REAL = Type("null"), Type("boolean"), Type("integer"), Type("real")
TEXT, BYTES, VARIANT, ANY = Type("text"), Type("bytes"), Type("json"), Type("json", form="untyped")


def structure_of(columns: Mapping[str, Type]) -> Type:
    """Return the type of structures with these fields."""
    return Type("structure", tuple(map(Field, columns, columns.values())))


def list_of(item: Type, *, is_required: bool = False) -> Type:
    """Return the type of lists of ``item``."""
    return Type("list", (Field("item", item, is_required),))


def type_named(name: str) -> Type:
    """Return the type that has this `Type.name`, or raise a `ValueError`.

    Examples
    --------
    >>> print(type_named("decimal(8,2)[]"))
    list[Decimal(8, 2)]
    """
    if (found := _core.type_named(name)) is None:
        raise ValueError(f"unknown type {name!r}: use one of {', '.join(_core.type_names())}")
    return found


def hidden(name: str) -> str:
    """Return the name of a column that belongs to the engine, such as the record's key."""
    return "\1" + name
