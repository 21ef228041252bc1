"""The Python types of rows: which columns they have, and how their objects become records."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from pabal import _core
from pabal._base.guesses import nearest
from pabal._rows.annotated_types import value_type
from pabal._rows.checks import checking, record_reader, unchecked
from pabal._rows.column_types import Field, Format, Schema, Type
from pabal._rows.frames import arrow_table
from pabal._rows.rules import Rule
from pabal._rows.union_rows import Kinds
from pabal._rows.unions import kinds_of
from pabal._rows.value_types import ValueType, codec, of_column, raise_first, structure

__all__ = ["RowType", "column_type", "entering", "row_type", "typed", "untyped"]

# For the kind of a field, the other kinds of columns from which it can be read.
_STAND_INS = {
    "real": ("integer",),
    "decimal": ("integer", "text"),
    "date": ("text",),
    "time": ("text",),
    "text": ("decimal", "date", "time"),
}


@dataclass(frozen=True, eq=False)
class RowType:
    """The columns of a stream, and the objects that functions get for its rows.

    Examples
    --------
    >>> from typing import NamedTuple
    >>> class Order(NamedTuple):
    ...     item: str
    ...     cups: int = 1
    >>> row_type(Order).decode([b'{"item": "tea"}'])
    [Order(item='tea', cups=1)]
    """

    annotation: Any  # As the user gave it; None for rows that are dicts of their columns.
    name: str
    schema: Schema
    format: Format
    value: ValueType  # A structure. It may lack some of the columns; see `typed`.
    applied: frozenset[Rule] = frozenset()  # The rules that earlier steps have applied to the rows.
    is_unchecked: bool = False  # The rules of the class are applied when its objects are made.
    kinds: Kinds | None = None  # Of a union of classes. `value` then only has columns and rules.

    @property
    def reader(self) -> Callable[[bytes], object] | None:
        """The function that reads a record, if the class has rules that the engine cannot check."""
        return record_reader(self.value, self.format)

    def as_input(self) -> RowType:
        """Return the type that writes the records for a source, and leaves the rules to it."""
        if self.kinds is None:
            return replace(self, value=_as_input(self.value, self.format))
        values = tuple(_as_input(each, self.format) for each in self.kinds.values)
        return replace(self, kinds=replace(self.kinds, values=values))

    @property
    def codec(self) -> _core.RowCodec | Kinds:
        """The converter between frames and objects, which reports failures row by row."""
        return self.kinds or codec(self.value, self.format == "plain")

    def objects(self, frame: _core.Frame) -> list[Any]:
        """Return an object for each row.

        Raises
        ------
        TypeError
            If a value does not fit its field.
        """
        objects, failures = self.codec.objects(frame)
        raise_first(failures)
        return objects

    def frame(self, rows: Any) -> _core.Frame:
        """Return a frame of objects, dicts, or a table of pyarrow, polars or pandas.

        Raises
        ------
        TypeError, ValueError
            If a column or value does not fit its field.
        """
        if (table := arrow_table(rows)) is not None:
            schema = self.schema
            if self.kinds is not None:  # Each class has its own defaults for the missing columns.
                names = getattr(table, "column_names", None) or getattr(table, "columns", ())
                schema = tuple(each for each in schema if each.is_required or each.name in names)
            return _core.Frame.from_arrow(table, schema)
        frame, failures = self.codec.frame(rows)
        raise_first(failures)
        return frame

    def encode(self, rows: Sequence[object]) -> list[bytes | None]:
        """Return the values of records. A dict stands for an object, and None for a tombstone."""
        frame = self.frame([row for row in rows if row is not None])
        return _with_nones(rows, frame.encode(self.format))

    def decode(self, values: Sequence[bytes | None]) -> list[Any]:
        """Return the objects for the values of records; None for a tombstone."""
        present = [value for value in values if value is not None]
        frame = _core.Frame.decode(self.format, self.schema, present)
        return _with_nones(values, self.objects(frame))


def _as_input(value: ValueType, format: Format) -> ValueType:
    return value if record_reader(value, format) is None else unchecked(value)


def _with_nones(pattern: Iterable[object], others: Iterable[Any]) -> list[Any]:
    remaining = iter(others)
    return [None if each is None else next(remaining) for each in pattern]


def row_type(annotation: object) -> RowType:
    """Return the row type for an annotation.

    The fields of a class are columns, in the JSON format, and so are those of all classes of a
    union. Any other type, such as str or dict, is the column "value" in the plain format.

    Raises
    ------
    TypeError
        If the type, or that of a field, is not supported.
    """
    if (kinds := kinds_of(annotation)) is not None:
        rules = frozenset[Rule]().union(*(each.rules for each in kinds.values))
        value = replace(untyped(kinds.schema).value, own_rules=rules)
        return RowType(annotation, kinds.name, kinds.schema, "json", value, rules, kinds=kinds)
    value = value_type(annotation)
    if value.kind == "structure":
        value = replace(value, is_optional=False)
        return RowType(annotation, value.name, value.type.fields, "json", value, value.rules)
    # A record without a value passes through steps that do not call a function.
    schema = (Field("value", value.type, choices=value.choices),)
    row = structure({"value": value})
    return RowType(annotation, value.name, schema, "plain", row, row.rules)


def untyped(schema: Schema, applied: frozenset[Rule] = frozenset()) -> RowType:
    """Return the type of rows that are dicts of these columns, in the JSON format."""
    value = structure({field.name: of_column(field.type) for field in schema})
    return RowType(None, "dict", value.type.fields, "json", value, applied)


def typed(
    annotation: object, schema: Schema, where: str, applied: frozenset[Rule] = frozenset()
) -> RowType:
    """Return the row type for a stream that has the columns ``schema``, which it keeps.

    The stream may have more columns than the class, and integers where it has floats.
    ``applied`` are the rules that the rows have already passed.

    Raises
    ------
    TypeError
        If a column is missing or has another type.
    """
    wanted = row_type(annotation)
    if wanted.format == "plain" and [field.name for field in schema] != ["value"]:
        if wanted.schema[0].type.kind == "json":
            return untyped(schema, applied)
        names = ", ".join(field.name for field in schema)
        raise TypeError(
            f"rows of {wanted.name} need the single column 'value', but {where} has {names}"
        )
    if (reason := _mismatch(schema, wanted.schema, "")) is not None:
        raise TypeError(f"the rows of {where} are not of the type {wanted.name}: {reason}")
    return entering(replace(wanted, schema=schema), applied, where)


def entering(rows: RowType, applied: frozenset[Rule], where: str) -> RowType:
    """Return the type that applies the rules of a class to columns, but no validator twice.

    Raises
    ------
    TypeError
        If the rows have passed some of the class's validators, but not all of its rules.
    """
    rules = rows.value.rules
    if rows.kinds is not None:
        # Columns do not show whether a row has the fields that its own class requires.
        alone = (replace(rows, name=x.name, value=x, kinds=None) for x in rows.kinds.values)
        kinds = replace(rows.kinds, values=tuple(entering(x, applied, where).value for x in alone))
        return replace(rows, kinds=kinds, applied=applied | rules, is_unchecked=True)
    repeated = sorted(rule.name for rule in rules & applied if rule.kind == "change")
    if repeated and any(rule.kind != "native" for rule in rules - applied):
        raise TypeError(
            f"{rows.name} adds rules to {repeated[0]}, which the rows of {where} have already "
            "passed and which must not run twice; use a class that does not share it"
        )
    if repeated or not rules:
        return replace(rows, applied=applied | rules)
    return replace(rows, value=checking(rows.value), applied=applied | rules, is_unchecked=True)


def _mismatch(schema: Schema, wanted: Schema, prefix: str) -> str | None:
    types = {field.name: field.type for field in schema}
    for field in wanted:
        path = prefix + field.name
        if field.name not in types:
            unused = types.keys() - {each.name for each in wanted}
            near = nearest(field.name, unused)
            return f"there is no column {path!r}" + (f"; did you mean {near!r}?" if near else "")
        found, needed = types[field.name], field.type
        while found.kind == needed.kind == "list":
            found, needed = found.fields[0].type, needed.fields[0].type
        if found.kind == needed.kind == "structure":
            if (reason := _mismatch(found.fields, needed.fields, f"{path}.")) is not None:
                return reason
        elif found.kind not in (needed.kind, "null", *_STAND_INS.get(needed.kind, ())):
            return f"column {path!r} has the type {types[field.name]}; expected {field.type}"
    return None


def column_type(annotation: object) -> Type:
    """Return the type of the column for an annotation such as ``list[int]``."""
    return value_type(annotation).type
