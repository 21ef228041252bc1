"""Passes Arrow's arrays to the JSON writer of the core, and takes them from its reader.

The core has 64-bit integers with a sign, and microseconds. Larger integers and nanoseconds pass
through it as their text, which has the same form in JSON.
"""

from collections.abc import Callable
from typing import Any

from pabal import _core
from pabal._rows.arrow_types import arrow_type, json_batch, pa, pc
from pabal._rows.column_types import (
    INTEGER,
    REAL,
    TEXT,
    VARIANT,
    Columns,
    Type,
    structure_of,
)

_NANOSECONDS = Type("decimal", precision=19, scale=9)


def write_json(batch: Any, types: Columns) -> list[bytes | None]:
    """Return a JSON object for each row of a record batch."""
    columns = [_for_core(batch[name], kind) for name, kind in types.items()]
    schema = core_type(structure_of(types), is_written=True).fields
    return _core.Frame.from_arrow(pa.record_batch(columns, list(types)), schema).encode("json")


def read_json(values: Any, types: Columns) -> tuple[dict[str, Any], dict[int, str]]:
    """Return the columns of JSON objects, and why some rows do not fit their types exactly."""
    batch, reasons = json_batch(core_type(structure_of(types)).fields, values)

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


def nulls(count: int, kind: Type) -> Any:
    """Return a column without values."""
    if kind.is_category:
        return _categories(nulls(count, kind.values), kind.categories)
    return pa.nulls(count, arrow_type(kind))


def core_type(kind: Type, *, is_written: bool = False) -> Type:
    """Return the type in which the core reads or writes a field."""
    match kind.kind, kind.storage:
        case (_, "uint64") | ("duration", "ns") if is_written:
            return VARIANT
        case _, "ns":
            return _NANOSECONDS if kind.kind == "duration" else TEXT
        case "integer", _:
            return INTEGER
        case "real", _ if is_written or kind.storage:
            return REAL
        case "timestamp", _:
            return Type("timestamp", form=kind.form)
    return kind.with_members(lambda member: core_type(member, is_written=is_written))


def _for_core(column: Any, kind: Type) -> Any:
    if kind.is_category:
        return column if kind.kind == "text" else _for_core(column.dictionary_decode(), kind.values)
    match kind.kind, kind.storage:
        case "structure" | "list", _:
            return _with_members(column, kind, _for_core)
        case (_, "uint64") | ("time", "ns"):
            return column.cast(pa.string())
        case "duration", "ns":
            count = column.view(pa.int64()).cast(pa.decimal128(19, 0))
            return count.view(pa.decimal128(19, 9)).cast(pa.string())
        case "timestamp", "ns":
            texts = pc.replace_substring(
                column.view(pa.timestamp("ns")).cast(pa.string()), " ", "T"
            )
            return pc.binary_join_element_wise(texts, "Z", "") if column.type.tz else texts
    return column


def _from_core(column: Any, kind: Type) -> Any:
    if kind.kind == "null" and not kind.is_category:
        return column
    if kind.is_category:
        return _categories(_from_core(column, kind.values), kind.categories)
    match kind.kind, kind.storage:
        case "list", "map":
            lists = _with_members(column, kind, _from_core)
            if lists.values.flatten()[0].null_count:
                raise ValueError("a key of the map is null")
            return pa.MapArray.from_arrays(
                lists.offsets, *lists.values.flatten(), mask=_mask(lists)
            )
        case "list" | "structure", "":
            return _with_members(column, kind, _from_core)
        case "list", "array":
            column = _with_members(column, kind, _from_core)
        case "duration", "ns":
            column = column.view(pa.decimal128(19, 0)).cast(pa.int64())
        case "time", "ns":
            texts = pc.binary_join_element_wise("1970-01-01T", column.cast(pa.string()), "")
            column = texts.cast(pa.timestamp("ns")).view(pa.int64())
    return column.cast(arrow_type(kind))


def _with_members(column: Any, kind: Type, convert: Callable[[Any, Type], Any]) -> Any:
    """Return a column of structures or lists whose fields or items are converted."""
    if kind.kind == "structure":
        if not kind.fields:
            return column
        members = list(map(convert, column.flatten(), kind.columns.values(), strict=False))
        return pa.StructArray.from_arrays(members, list(kind.columns), mask=_mask(column))
    if pa.types.is_map(column.type):
        column = column.cast(pa.list_(column.type.field(0)))
    sizes = pc.list_value_length(column).fill_null(0).cast(pa.int32())
    offsets = pa.concat_arrays([pa.array([0], pa.int32()), pc.cumulative_sum_checked(sizes)])
    items = convert(column.flatten(), kind.item)
    return pa.ListArray.from_arrays(offsets, items, mask=_mask(column))


def _mask(column: Any) -> Any:
    return column.is_null() if column.null_count else None


def _categories(column: Any, listed: tuple[object, ...] | None) -> Any:
    if listed is None:
        return column.dictionary_encode()
    values = pa.array(listed, column.type)
    indexes = pc.index_in(column, values)
    if indexes.null_count > column.null_count:
        raise ValueError("the value is not among the categories")
    return pa.DictionaryArray.from_arrays(indexes, values, ordered=True)
