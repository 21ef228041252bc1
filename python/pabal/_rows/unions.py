"""Finds the classes of a union such as ``Click | Purchase``, and what tells them apart."""

import types
import typing
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from pabal._rows.annotated_types import unwrapped, value_type
from pabal._rows.class_fields import class_fields
from pabal._rows.column_types import Field, Schema, Type
from pabal._rows.rules import metadata_rules
from pabal._rows.union_rows import Kinds
from pabal._rows.value_types import Member, ValueType

__all__ = ["classes_of", "kinds_of"]


def classes_of(annotation: object) -> tuple[type, ...]:
    """Return the classes with fields that an annotation allows, or none if it allows other types.

    Examples
    --------
    >>> classes_of(Field | Type | None) == (Field, Type), classes_of(Field | int)
    (True, ())
    """
    choices = _choices(annotation, [])
    has_fields = all(class_fields(each) is not None for each in choices)
    return tuple(dict.fromkeys(choices)) if has_fields else ()


def kinds_of(annotation: object) -> Kinds | None:
    """Return the kinds of a union of classes, or None for any other annotation.

    Raises
    ------
    TypeError
        If no field tells the classes apart.

    Examples
    --------
    >>> from typing import Literal, TypedDict
    >>> On = TypedDict("On", {"type": Literal["on"], "watts": int})
    >>> Off = TypedDict("Off", {"type": Literal["off"]})
    >>> [field.name for field in kinds_of(On | Off).schema]
    ['type', 'watts']
    """
    classes = classes_of(annotation)
    if len(classes) < 2:
        return None
    values = tuple(value_type(each) for each in classes)
    name = " | ".join(each.name for each in values)
    metadata: list[object] = []
    _choices(annotation, metadata)
    if metadata_rules(each for each in metadata if type(each).__name__ != "Discriminator"):
        raise TypeError(f"the union {name} cannot have validators; move them into its classes")
    named = [getattr(each, "discriminator", None) for each in metadata]
    named = [getattr(each, "discriminator", each) for each in named if each is not None]
    if any(map(callable, named)):
        raise TypeError(f"the discriminator of {name} must be the name of a field, not a function")
    return Kinds(classes, values, _tag(name, values, named), _columns(values))


def _choices(annotation: object, metadata: list[object]) -> list[Any]:
    annotation = unwrapped(annotation, metadata)
    if typing.get_origin(annotation) is not typing.Union:
        return [] if annotation is types.NoneType else [annotation]
    return [each for part in typing.get_args(annotation) for each in _choices(part, metadata)]


def _tag(name: str, values: Sequence[ValueType], named: Sequence[object]) -> str:
    """Return the first column that tells the classes apart, of those ``named`` if there are any."""
    reason = ""
    for member in values[0].members:
        if named and member.attribute not in named:
            continue
        found = [each for value in values for each in value.members if each.column == member.column]
        if (flaw := _flaw(found, len(values))) is None:
            return member.column
        if any(each.value.choices for each in found):
            reason = reason or f" ({member.column!r} {flaw})"
    field = named[0] if named else "type"
    examples = " and ".join(
        f'{field}: Literal["{each.name.lower()}"] in {each.name}' for each in values[:2]
    )
    raise TypeError(
        f"the classes of {name} cannot be told apart{reason}; give each a field of the same name "
        f"with a Literal of its own, such as {examples}"
    )


def _flaw(members: Sequence[Member], class_count: int) -> str | None:
    choices = [choice for each in members for choice in each.value.choices]
    if len(members) < class_count or not all(each.value.choices for each in members):
        return "is not a Literal in all of them"
    if any(each.value.is_optional for each in members):
        return "may be missing or None"
    if len({each.value.kind for each in members}) > 1:
        return "has values of different types"
    shared = [choice for choice in choices if choices.count(choice) > 1]
    return f"can be {shared[0]} in several of them" if shared else None


def _columns(values: Sequence[ValueType]) -> Schema:
    by_name: dict[str, list[Field]] = {}
    for value in values:
        for field in value.type.fields:
            by_name.setdefault(field.name, []).append(field)
    return tuple(_column(fields, len(fields) == len(values)) for fields in by_name.values())


def _column(fields: Sequence[Field], is_in_all: bool) -> Field:
    """Return the column that holds the values of all these fields, and only demands what all do."""
    first = fields[0]
    if any(each.type != first.type for each in fields):
        return Field(first.name, Type("json"))
    # Types are equal even if their fields have other defaults or choices, but do not print alike.
    kind = first.type if len({repr(each.type) for each in fields}) == 1 else _lenient(first.type)
    if not is_in_all:
        return Field(first.name, kind)
    has_one_default = all(each.default_json == first.default_json for each in fields)
    choices = dict.fromkeys(choice for each in fields for choice in each.choices)
    return Field(
        first.name,
        kind,
        all(each.is_required for each in fields) and has_one_default,
        first.default_json if has_one_default else None,
        tuple(choices) if all(each.choices for each in fields) else (),
    )


def _lenient(kind: Type) -> Type:
    return replace(kind, fields=tuple(Field(x.name, _lenient(x.type)) for x in kind.fields))
