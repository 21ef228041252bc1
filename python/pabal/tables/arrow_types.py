"""Converts between the types of fields and those of Arrow. Importing this module needs pyarrow."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pabal._base.libraries import library
from pabal.rows.frames import library_of
from pabal.tables.field_types import DECIMAL, OF_CLASS, TEMPORAL, FieldType, FieldTypes

pa = library("pyarrow", "pyarrow")
pc = library("pyarrow.compute", "pyarrow")


def arrow_type(kind: FieldType) -> Any:
    """Return Arrow's type, or raise a `ValueError`.

    Examples
    --------
    >>> print(arrow_type({"prices": ["list", "decimal(8, 2)"]}))
    struct<prices: list<item: decimal128(8, 2)>>
    """
    match kind:
        case dict():
            return pa.struct({name: arrow_type(one) for name, one in kind.items()})
        case ["list", item]:
            return pa.list_(arrow_type(item))
        case ["array", item, int(size)] if size >= 0:
            return pa.list_(arrow_type(item), size)
        case ["map", {"key": key, "value": value}]:
            return pa.map_(arrow_type(key), arrow_type(value))
        case ["category", values, bool(is_ordered), None | list()]:
            return pa.dictionary(pa.int32(), arrow_type(values), is_ordered)
        case str() if digits := DECIMAL.fullmatch(kind):
            precision, scale = map(int, digits.groups())
            return (pa.decimal128 if precision <= 38 else pa.decimal256)(precision, scale)
        case str() if (time := TEMPORAL.fullmatch(kind)) and time[3]:
            return pa.timestamp(time[2], time[3])
        case str():
            return pa.type_for_alias("string" if kind == "any" else kind)
    raise ValueError(f"unknown type {kind!r}")


def field_type(of: Any) -> FieldType:
    """Return the type of a field for one of Arrow, without its layout in memory."""
    is_a = pa.types
    if is_a.is_struct(of):
        if len({one.name for one in of}) < len(of):
            raise TypeError(f"two fields of {of} have the same name")
        return {one.name: field_type(one.type) for one in of}
    if is_a.is_map(of):
        return ["map", {"key": field_type(of.key_type), "value": field_type(of.item_type)}]
    if is_a.is_fixed_size_list(of):
        return ["array", field_type(of.value_type), of.list_size]
    if is_a.is_list(of) or is_a.is_large_list(of):
        return ["list", field_type(of.value_type)]
    if is_a.is_dictionary(of):
        return ["category", field_type(of.value_type), False, None]
    if is_a.is_decimal(of) and of.scale >= 0:
        return f"decimal({of.precision}, {of.scale})"
    if of in (pa.string(), pa.large_string(), pa.string_view()):
        return "string"
    if of in (pa.binary(), pa.large_binary(), pa.binary_view()) or is_a.is_fixed_size_binary(of):
        return "binary"
    if is_a.is_null(of) or (is_a.is_primitive(of) and not is_a.is_interval(of)):
        return str(of)
    raise TypeError(f"the type {of} has no form in JSON: cast it to a number or a text")


def column_type(column: Any) -> FieldType:
    """Return the type of an array. That of ordered categories lists them."""
    kind = field_type(column.type)
    if pa.types.is_dictionary(column.type) and column.type.ordered:
        if kind[1] not in ("string", "int64", "double", "bool"):
            raise TypeError(f"ordered categories of {kind[1]} are not supported: cast them to text")
        return ["category", kind[1], True, column.dictionary.to_pylist()]
    return kind


def chosen_types(schema: Any) -> FieldTypes:
    """Return the types in the option ``schema``, with ``"any"`` for text that takes every value."""
    if isinstance(schema, pa.Schema):
        schema = {one.name: one.type for one in schema}
    if not isinstance(schema, Mapping):
        raise TypeError(f"schema must be like {{'cups': int}}, not {schema!r}")
    types = {name: _chosen_type(name, given) for name, given in schema.items()}
    return {name: "any" if kind == "string" else kind for name, kind in types.items()}


def _chosen_type(name: str, given: Any) -> FieldType:
    if isinstance(given, pa.DataType):
        return field_type(given)
    if library_of(type(given)) == "polars":
        return column_type(library("polars", "polars").Series([], dtype=given).to_arrow())
    if isinstance(given, type) and given in OF_CLASS:
        return OF_CLASS[given]
    raise TypeError(
        f"invalid type {given!r} for {name}: expected e.g. int, str, or a type of Polars or Arrow"
    )
