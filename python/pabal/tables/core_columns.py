"""Passes Arrow's arrays to the JSON writer of the core, and takes them from its reader.

The core has 64-bit integers with a sign, and microseconds. Larger integers and nanoseconds pass
through it as their text, which has the same form in JSON.
"""

from __future__ import annotations

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from pabal import _core
from pabal.rows.column_types import Field, Type, list_of, type_named
from pabal.tables.arrow_types import arrow_type, pa, pc
from pabal.tables.field_types import FieldType, FieldTypes

_CORE_NAMES = {
    "bool": "boolean",
    "int": "int64",
    "uint": "int64",
    "halffloat": "float64",
    "float": "float64",
    "double": "float64",
    "string": "text",
    "binary": "bytes",
    "date": "date",
    "timestamp": "timestamp",
    "time": "time",
    "duration": "duration",
    "any": "any",
}
_LONG_NUMBERS = {"uint64": "decimal(20,0)", "duration[ns]": "decimal(19,9)"}


def write_json(batch: Any, types: FieldTypes) -> list[bytes | None]:
    """Return a JSON object for each row of a record batch."""
    columns = [_for_core(batch[name], kind) for name, kind in types.items()]
    schema = core_type(types, is_written=True).fields
    return _core.Frame.from_arrow(pa.record_batch(columns, list(types)), schema).encode("json")


def read_json(values: Any, types: FieldTypes) -> tuple[dict[str, Any], dict[int, str]]:
    """Return the columns of JSON objects, and why some rows do not fit their types exactly."""
    capsule, reasons = _core.json_to_arrow(core_type(types).fields, values, ())
    stream = SimpleNamespace(__arrow_c_stream__=lambda requested_schema=None: capsule)
    batch = pa.RecordBatchReader.from_stream(stream).read_next_batch()

    def converted(name: str, column: Any, first: int) -> Any:
        try:
            return _from_core(column, types[name])
        except ValueError as error:
            if half := len(column) // 2:
                halves = (column[:half], first), (column[half:], first + half)
                return pa.concat_arrays([converted(name, *one) for one in halves])
            reasons.setdefault(first, f"field '{name}': {error}")
            return nulls(1, types[name])

    columns = zip(types, batch.columns, strict=True)
    return {name: converted(name, column, 0) for name, column in columns}, reasons


def nulls(count: int, kind: FieldType) -> Any:
    """Return a column without values."""
    if isinstance(kind, list) and kind[0] == "category":
        return _categories(nulls(count, kind[1]), *kind[2:])
    return pa.nulls(count, arrow_type(kind))


def core_type(kind: FieldType, *, is_written: bool = False) -> Type:
    """Return the type in which the core reads or writes a field, or raise a `ValueError`."""
    if isinstance(kind, dict):
        fields = (Field(name, core_type(one, is_written=is_written)) for name, one in kind.items())
        return Type("structure", tuple(fields))
    if isinstance(kind, list):
        inner = core_type(kind[1], is_written=is_written)
        return inner if kind[0] == "category" else list_of(inner)
    if kind == "null":
        return Type("null")
    if kind in _LONG_NUMBERS:
        return type_named("variant" if is_written else _LONG_NUMBERS[kind])
    if "[ns" in kind:
        return type_named("text")
    if kind == "float" and not is_written:
        return type_named("float32")  # It refuses the numbers that would be rounded.
    family = kind.partition("[")[0].rstrip("0123456789")
    name = _CORE_NAMES.get(family, kind.replace(" ", ""))
    return type_named("timestamptz" if "tz=" in kind else name)


def _for_core(column: Any, kind: FieldType) -> Any:
    match kind:
        case ["category", values, *_]:
            return column if values == "string" else _for_core(column.dictionary_decode(), values)
        case dict() | list():
            return _with_members(column, kind, _for_core)
        case "uint64" | "time64[ns]":
            return column.cast(pa.string())
        case "duration[ns]":
            count = column.view(pa.int64()).cast(pa.decimal128(19, 0))
            return count.view(pa.decimal128(19, 9)).cast(pa.string())
        case str() if kind.startswith("timestamp[ns"):
            texts = pc.replace_substring(
                column.view(pa.timestamp("ns")).cast(pa.string()), " ", "T"
            )
            return pc.binary_join_element_wise(texts, "Z", "") if column.type.tz else texts
    return column


def _from_core(column: Any, kind: FieldType) -> Any:
    match kind:
        case ["category", values, is_ordered, listed]:
            return _categories(_from_core(column, values), is_ordered, listed)
        case ["map", _]:
            lists = _with_members(column, kind, _from_core)
            if lists.values.flatten()[0].null_count:
                raise ValueError("a key of the map is null")
            return pa.MapArray.from_arrays(
                lists.offsets, *lists.values.flatten(), mask=_mask(lists)
            )
        case ["list", _] | dict():
            return _with_members(column, kind, _from_core)
        case ["array", *_]:
            column = _with_members(column, kind, _from_core)
        case "duration[ns]":
            column = column.view(pa.decimal128(19, 0)).cast(pa.int64())
        case "time64[ns]":
            texts = pc.binary_join_element_wise("1970-01-01T", column.cast(pa.string()), "")
            column = texts.cast(pa.timestamp("ns")).view(pa.int64())
    return column.cast(arrow_type(kind))


def _with_members(column: Any, kind: FieldType, convert: Callable[[Any, FieldType], Any]) -> Any:
    """Return a column of structures or lists whose fields or items are converted."""
    if isinstance(kind, dict):
        members = list(map(convert, column.flatten(), kind.values()))
        return (
            pa.StructArray.from_arrays(members, list(kind), mask=_mask(column)) if kind else column
        )
    if pa.types.is_map(column.type):
        column = column.cast(pa.list_(column.type.field(0)))
    sizes = pc.list_value_length(column).fill_null(0).cast(pa.int32())
    offsets = pa.concat_arrays([pa.array([0], pa.int32()), pc.cumulative_sum_checked(sizes)])
    return pa.ListArray.from_arrays(offsets, convert(column.flatten(), kind[1]), mask=_mask(column))


def _mask(column: Any) -> Any:
    return column.is_null() if column.null_count else None


def _categories(column: Any, is_ordered: bool, listed: list[object] | None) -> Any:
    if listed is None:
        return column.dictionary_encode()
    values = pa.array(listed, column.type)
    indexes = pc.index_in(column, values)
    if indexes.null_count > column.null_count:
        raise ValueError("the value is not among the categories")
    return pa.DictionaryArray.from_arrays(indexes, values, ordered=is_ordered)
