"""Converts between the types of columns and those of Arrow. Importing this module needs pyarrow."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

from pabal import _core
from pabal._base.libraries import library
from pabal._rows.arrow_names import spelling_of, type_spelled
from pabal._rows.column_types import (
    ANY,
    BYTES,
    TEXT,
    Columns,
    Schema,
    Type,
    list_of,
    structure_of,
)
from pabal._rows.frames import library_of
from pabal._rows.inference import OF_CLASS, PLAIN, USUAL_DIGITS

pa = library("pyarrow", "pyarrow")
pc = library("pyarrow.compute", "pyarrow")


def arrow_type(kind: Type) -> Any:
    """Return Arrow's type, or raise a `ValueError`.

    Examples
    --------
    >>> print(arrow_type(list_of(Type("decimal", precision=8, scale=2))))
    list<item: decimal128(8, 2)>
    """
    if kind.is_category:
        return pa.dictionary(pa.int32(), arrow_type(kind.values), kind.categories is not None)
    match kind.kind, kind.storage:
        case "structure", _:
            return pa.struct({field.name: arrow_type(field.type) for field in kind.fields})
        case "list", "map":
            return pa.map_(*(arrow_type(field.type) for field in kind.item.fields))
        case "list", _:
            return pa.list_(arrow_type(kind.item), kind.size if kind.storage else -1)
        case "decimal", "":
            decimal = pa.decimal128 if kind.precision <= USUAL_DIGITS else pa.decimal256
            return decimal(kind.precision, kind.scale)
        case "timestamp", unit:
            return pa.timestamp(unit or "us", None if kind.form == "local" else kind.zone or "UTC")
        case "text" | "json", _:
            return pa.string()
    return pa.type_for_alias(spelling_of(kind))


def json_batch(
    schema: Schema, values: Any, markers: Sequence[bytes] = ()
) -> tuple[Any, dict[int, str]]:
    """Return JSON objects as a record batch, and the reasons for the rows that are of no use.

    These are the objects with another field, a value that would change, or one of the ``markers``.
    """
    capsule, reasons = _core.json_to_arrow(schema, values, markers)
    stream = SimpleNamespace(__arrow_c_stream__=lambda requested_schema=None: capsule)
    return pa.RecordBatchReader.from_stream(stream).read_next_batch(), reasons


def field_type(of: Any) -> Type:
    """Return the type of a field for one of Arrow, without its layout in memory."""
    is_a = pa.types
    if is_a.is_struct(of):
        if len({field.name for field in of}) < len(of):
            raise TypeError(f"two fields of {of} have the same name")
        return structure_of({field.name: field_type(field.type) for field in of})
    if is_a.is_map(of):
        entry = structure_of({"key": field_type(of.key_type), "value": field_type(of.item_type)})
        return replace(list_of(entry), storage="map")
    if is_a.is_fixed_size_list(of):
        return replace(list_of(field_type(of.value_type)), storage="array", size=of.list_size)
    if is_a.is_list(of) or is_a.is_large_list(of):
        return list_of(field_type(of.value_type))
    if is_a.is_dictionary(of):
        return replace(field_type(of.value_type), is_category=True)
    if is_a.is_decimal(of) and 0 <= of.scale <= of.precision:
        return Type("decimal", precision=of.precision, scale=of.scale)
    if of in (pa.string(), pa.large_string(), pa.string_view()):
        return TEXT
    if of in (pa.binary(), pa.large_binary(), pa.binary_view()) or is_a.is_fixed_size_binary(of):
        return BYTES
    if is_a.is_null(of) or (is_a.is_primitive(of) and not is_a.is_interval(of)):
        return type_spelled(str(of))
    raise TypeError(f"the type {of} has no form in JSON: cast it to a number or a text")


def column_type(column: Any) -> Type:
    """Return the type of an array. That of ordered categories lists them."""
    kind = field_type(column.type)
    if pa.types.is_dictionary(column.type) and column.type.ordered:
        if kind.values not in PLAIN.values():
            values = column.type.value_type
            raise TypeError(f"ordered categories of {values} are not supported: cast them to text")
        return replace(kind, categories=tuple(column.dictionary.to_pylist()))
    if kind.fields and not kind.is_category and "ordered=1" in str(column.type):
        members = iter(column.flatten() if kind.kind == "structure" else [column.values])
        return kind.with_members(lambda _: column_type(next(members)))
    return kind


def chosen_types(schema: Any) -> Columns:
    """Return the types in the option ``schema``, with `ANY` for text that takes every value."""
    if isinstance(schema, pa.Schema):
        schema = {field.name: field.type for field in schema}
    if not isinstance(schema, Mapping):
        raise TypeError(f"schema must be like {{'cups': int}}, not {schema!r}")
    types = {name: _chosen_type(name, given) for name, given in schema.items()}
    return {name: ANY if kind == TEXT else kind for name, kind in types.items()}


def _chosen_type(name: str, given: Any) -> Type:
    if isinstance(given, pa.DataType):
        return field_type(given)
    if library_of(type(given)) == "polars":
        return column_type(library("polars", "polars").Series([], dtype=given).to_arrow())
    if isinstance(given, type) and given in OF_CLASS:
        return OF_CLASS[given]
    raise TypeError(
        f"invalid type {given!r} for {name}: expected e.g. int, str, or a type of Polars or Arrow"
    )
