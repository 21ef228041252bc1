"""What the headers of a batch of records say about their fields."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from pabal._base.notices import warn
from pabal.rows import changes
from pabal.rows.changes import Headers
from pabal.tables.arrow_types import field_type, pa, pc
from pabal.tables.core_columns import core_type, nulls
from pabal.tables.field_types import (
    IS_TEXT,
    PANDAS,
    TYPES,
    FieldType,
    FieldTypes,
    of_change_record,
    widened,
)
from pabal.tables.json_columns import json_object, mask_of

Lookalike = tuple[tuple[str, ...], str]  # The path of a field, and "binary" or "duration".

SCHEMA_IDS = {"key": "__key_schema_id", "value": "__value_schema_id"}
_NAMES = (TYPES, PANDAS, changes.COLUMNS, *SCHEMA_IDS.values())


def distinct_headers(batch: Any) -> Headers:
    """Return each header that matters for decoding once."""
    names, values = batch["headers"].flatten().flatten()
    found = []
    for name in (present := _distinct(names)):
        if name in _NAMES:
            own = values if len(present) == 1 else values.filter(pc.equal(names, name))
            found += [(name, value) for value in _distinct(own)]
    return found


def _distinct(column: Any) -> list[Any]:
    runs = pc.run_end_encode(column)  # Cheaper than hashing every value.
    return list(runs.values.unique().drop_null().to_pylist())


def declared_types(headers: Headers) -> FieldTypes:
    """Return the types that `pabal.Topic.write` or a source connector has declared."""
    types: FieldTypes = {}
    for name, text in headers:
        if name == changes.COLUMNS:
            with suppress(ValueError):  # Other producers have headers of this name too.
                named = json_object(text or b"").items()
                types = widened(types, {one: of_change_record(str(kind)) for one, kind in named})
        elif name == TYPES and (name, text) != IS_TEXT:
            try:
                core_type(declared := json_object(text or b""))
                for kind in declared.values():
                    nulls(0, kind)
                types = widened(types, declared)
            except (ValueError, TypeError, LookupError, OverflowError, RecursionError) as error:
                warn(f"an invalid header {TYPES} is ignored: {error}")
    return types


def pandas_notes(headers: Headers) -> dict[str, Any]:
    """Return the index and dtypes of the last pandas frame that was written."""
    with suppress(ValueError):
        notes = json_object(dict(headers).get(PANDAS) or b"")
        return {name: note for name, note in notes.items() if isinstance(note, dict)}
    return {}


def lookalikes(kind: FieldType, path: tuple[str, ...] = ()) -> Iterator[Lookalike]:
    """Yield the fields with bytes, which look like text, or durations, which look like numbers.

    Examples
    --------
    >>> list(lookalikes({"user": {"photos": ["list", "binary"], "name": "string"}}))
    [(('user', 'photos'), 'binary')]
    """
    if isinstance(kind, dict):
        for name, one in kind.items():
            yield from lookalikes(one, (*path, name))
    elif isinstance(kind, list):
        yield from lookalikes(kind[1], path)
    elif kind.startswith(("binary", "duration")):
        yield path, kind.partition("[")[0]


def declaring_rows(batch: Any, headers: Headers) -> dict[Lookalike, Any]:
    """Return which rows declare each of the `lookalikes` in a header, as truth values."""
    texts: dict[Lookalike, list[bytes | None]] = {}
    for name, text in headers:
        for field in lookalikes(declared_types([(name, text)])):
            texts.setdefault(field, []).append(text)
    masks = {}
    for field, own in texts.items():
        values = batch["headers"].flatten().flatten()[1]
        rows = pc.list_parent_indices(batch["headers"]).filter(
            pc.is_in(values, pa.array(own, values.type))
        )
        masks[field] = mask_of(rows.to_pylist(), len(batch))
    return masks


def mixed_types(columns: dict[str, Any], declaring: dict[Lookalike, Any]) -> dict[int, str]:
    """Return the rows that only seem to fit, because they disagree about the `lookalikes`."""
    present = [*lookalikes({name: field_type(one.type) for name, one in columns.items()})]
    reasons = {}
    for field in dict.fromkeys([*present, *declaring]):
        path, family = field
        if (column := columns.get(path[0])) is None:
            continue
        declares = declaring[field] if field in declaring else pa.repeat(False, len(column))
        differing = pc.indices_nonzero(pc.not_equal(declares, field in present))
        for row in _having(column, differing, path[1:]).to_pylist():
            reasons[row] = (
                f"does not fit the columns: only some records declare field '{'.'.join(path)}' "
                f"as {family}; schema={{name: type}} chooses its type"
            )
    return reasons


def _having(column: Any, rows: Any, path: tuple[str, ...]) -> Any:
    """Return those of the rows that have a value at a path, also within lists."""
    rows = rows.filter(column.is_valid().take(rows))
    if not len(rows) or not pa.types.is_nested(column.type):
        return rows
    column = column.take(rows)
    if pa.types.is_struct(column.type):
        if not path or column.type.get_field_index(path[0]) < 0:
            return rows
        return rows.take(_having(column.field(path[0]), pa.array(range(len(rows))), path[1:]))
    if pa.types.is_map(column.type):
        column = column.cast(pa.list_(column.type.field(0)))
    items = column.flatten()
    found = _having(items, pa.array(range(len(items)), pa.int64()), path)
    return rows.take(pc.list_parent_indices(column).take(found))
