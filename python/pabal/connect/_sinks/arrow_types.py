"""The Arrow types of the columns in Parquet, Delta and Iceberg, and JSON values in those types.

Importing this module needs pyarrow.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

from pabal.connect._sinks.values import NOT_FINITE, converted
from pabal._rows import arrow_types
from pabal._rows.arrow_types import pa as pa
from pabal._rows.column_types import TEXT, Field, Type, type_named
from pabal._rows.inference import USUAL_DIGITS
from pabal._rows.json_values import from_json, to_text

MAX_PRECISION = USUAL_DIGITS
# What stands for the values that databases have and lakes lack.
_SUBSTITUTES: dict[str, Mapping[str, str | None]] = {
    "decimal": dict.fromkeys(NOT_FINITE),
    "date": {"infinity": "9999-12-31", "-infinity": "0001-01-01"},
    "timestamp": {"infinity": "9999-12-31T23:59:59.999999", "-infinity": "0001-01-01T00:00:00"},
}
TEXTS = (pa.string(), pa.large_string())
_CAST_ERRORS = (ValueError, TypeError, NotImplementedError, OverflowError)


@lru_cache
def arrow_type(kind: str) -> Any:
    """Return the Arrow type for a type of change records.

    Examples
    --------
    >>> print(arrow_type("decimal(8,2)[]"), arrow_type("decimal"))
    list<item: decimal128(8, 2)> string
    """
    return arrow_types.arrow_type(_in_lakes(type_named(kind)))


def _in_lakes(kind: Type) -> Type:
    if kind.kind in ("integer", "real"):  # With 64 bits, as a lake cannot always widen a column.
        return Type(kind.kind)
    is_long = kind.kind == "decimal" and not 0 < kind.precision <= MAX_PRECISION
    return TEXT if is_long or kind.kind in ("time", "duration") else kind.with_members(_in_lakes)


@lru_cache(maxsize=4096)
def field_to_read(field: Any, declared: str, is_item: bool = False) -> Field:
    """Return how values of a ``declared`` type are read, before Arrow casts them for a field."""
    column_type, is_a = field.type, pa.types
    if _has_map(column_type):
        read = type_named("variant")
    elif is_a.is_struct(column_type):
        read = Type("structure", tuple(field_to_read(one, "") for one in column_type))
    elif is_a.is_nested(column_type):
        read = Type("list", (field_to_read(column_type.value_field, declared, True),))
    elif is_a.is_decimal(column_type):
        read = Type("decimal", precision=column_type.precision, scale=column_type.scale)
    elif is_a.is_timestamp(column_type):
        read = type_named("timestamptz" if column_type.tz else "timestamp")
    elif is_a.is_binary(column_type) or is_a.is_large_binary(column_type):
        read = type_named("text" if declared == "text" else "bytes")
    else:
        names = {
            "boolean": is_a.is_boolean(column_type),
            "int64": is_a.is_integer(column_type),
            "float32": is_a.is_float32(column_type),
            "float64": is_a.is_floating(column_type),
            "date": is_a.is_date(column_type),
            "time": is_a.is_time(column_type),
            "variant": declared.startswith("variant"),  # A string keeps its quotes.
            "text": is_item,
        }
        read = type_named(next(filter(names.get, names), "any"))
    return Field(field.name, read, is_required=not field.nullable)


def has_more_digits(new: Any, old: Any) -> bool:
    """Return whether two types are decimals, and differ only in that the new one is longer."""
    are_decimals = pa.types.is_decimal(old) and pa.types.is_decimal(new)
    return bool(are_decimals and old.scale == new.scale and old.precision < new.precision)


def _has_map(column_type: Any) -> bool:
    inner = (column_type.field(index).type for index in range(column_type.num_fields))
    return pa.types.is_map(column_type) or any(map(_has_map, inner))


def with_substitutes(value: object, column_type: Type) -> object:
    """Return a value with a bound for each infinite time, and null for a decimal's NaN or infinity.

    Examples
    --------
    >>> with_substitutes(["2026-01-31", "infinity"], type_named("date[]"))
    ['2026-01-31', '9999-12-31']
    """
    if isinstance(value, list) and column_type.kind == "list":
        return [with_substitutes(item, column_type.fields[0].type) for item in value]
    substitutes = _SUBSTITUTES.get(column_type.kind, {})
    return substitutes.get(value, value) if isinstance(value, str) else value


def respelled(value: object, field: Field) -> object:
    """Return a value as `read_json` takes it, such as 3 for ``"3"``, or raise a `ValueError`."""
    kind = _name_of(field.type)
    return value if kind.startswith(("variant", "any")) else converted([value], field.name, kind)[0]


@lru_cache
def _name_of(column_type: Type) -> str:
    return column_type.name


def read_json(
    values: Any, fields: Sequence[Any], declared: Mapping[str, str], markers: Sequence[bytes] = ()
) -> tuple[list[Any], dict[int, str]]:
    """Return a column for each field, and the reasons for the rows that are of no use."""
    schema = tuple(field_to_read(field, declared.get(field.name, "")) for field in fields)
    read, reasons = arrow_types.json_batch(schema, values, markers)
    columns = []
    for column, field in zip(read.columns, fields, strict=True):
        try:
            columns.append(_narrowed(column, field))
        except _CAST_ERRORS:  # The user's table has a type that is narrower than all of pabal's.
            rows = []
            for row in range(len(column)):
                try:
                    rows.append(_narrowed(column[row : row + 1], field))
                except _CAST_ERRORS as error:
                    rows.append(pa.nulls(1, field.type))
                    reasons[row] = f"column {field.name} has the type {field.type}: {error}"
            columns.append(pa.concat_arrays(rows))
    return columns, reasons


def _narrowed(column: Any, field: Any) -> Any:
    if _has_map(field.type):
        return pa.array([text and from_json(text) for text in column.to_pylist()], field.type)
    return column.cast(field.type)


def widened_column(column: Any, field: Any) -> Any:
    """Return a column in the wider type of a field, or raise a `ValueError`."""
    try:
        if field.type in TEXTS and column.type not in (*TEXTS, pa.null()):
            # Arrow has other spellings, or none.
            texts = [None if value is None else to_text(value) for value in column.to_pylist()]
            return pa.array(texts, field.type)
        return column.cast(field.type)
    except _CAST_ERRORS as error:
        raise ValueError(f"column {field.name} cannot become {field.type}: {error}") from None
