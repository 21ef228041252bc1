"""The headers for a copy of a row, whose value the caller may have changed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pabal.rows.changes import UNCHANGED, Headers, names_in
from pabal.rows.column_types import NULL, VARIANT, Type
from pabal.rows.inference import shows_type, type_of
from pabal.rows.layout import COLUMNS, FRAME, IS_TEXT, TYPES, Layout, layout_of
from pabal.rows.type_names import is_real, type_for

_RANGES = {"int8": range(-128, 128), **{f"uint{bits}": range(2**bits) for bits in (8, 16, 32, 64)}}


def copied_headers(own: Headers, data: object, new: Headers = ()) -> Headers:
    """Return a row's ``own`` headers, with the types that ``data`` has now.

    ``new`` are the headers that it would get if it were no copy.

    Examples
    --------
    >>> copied_headers([("pabal.types", b'{"a":"int8","b":"int8"}')], {"a": 1, "b": "many"})
    [('pabal.types', b'{"a":"int8"}')]
    """
    if not own or data is None or isinstance(data, bytes):
        return own or new
    # Nothing shows that it still has the fields of its frame.
    own = [(name, b"" if name == FRAME else value) for name, value in own]
    own = [header for header in own if header != IS_TEXT or isinstance(data, str)]
    try:
        old, absent = layout_of(own), names_in(dict(own), UNCHANGED)
    except ValueError:  # Another producer has given these names another meaning.
        return [*own, *new]
    if not isinstance(data, dict):
        return [*own, *(header for header in new if header not in own)]
    columns = {**_kept_columns(old, data, absent), **layout_of(new).columns}
    if columns == old.columns:
        return own
    replaced = (TYPES, COLUMNS) if old.is_complete else (TYPES,)
    layout = Layout(columns, is_complete=old.is_complete)
    return [*(header for header in own if header[0] not in replaced), *layout.headers()]


def _kept_columns(old: Layout, row: Mapping[str, Any], absent: list[str]) -> dict[str, Type]:
    kept = {
        name: kind
        for name, kind in old.columns.items()
        if (_holds(kind, row[name]) if name in row else name in absent)
    }
    if not old.is_complete:
        return kept
    shown = {name: kept.get(name) or type_of(value) for name, value in row.items()}
    return {name: VARIANT if kind == NULL else kind for name, kind in shown.items()} | kept


def _holds(kind: Type, value: Any) -> bool:
    """Return whether a type holds a value, which is spelled as in JSON."""
    if value is None or kind.categories is not None:
        return value is None or value in (kind.categories or ())
    match kind.kind, value:
        case "structure", dict():
            fields = kind.columns
            holds = list(value) == list(fields) and all(
                map(_holds, fields.values(), value.values())
            )
        case "list", list():
            holds = kind.size in (0, len(value)) and all(_holds(kind.item, item) for item in value)
        case (("structure" | "list" | "null"), _):
            holds = False
        case "duration", str():
            holds = value.startswith(("P", "-P"))
        case "real", float():
            holds = is_real(value, kind.name)
        case _ if kind.storage in _RANGES:
            holds = type(value) is int and value in _RANGES[kind.storage]
        case _:
            holds = not shows_type(value) or type_for(kind.name, value) == kind.name
    return holds
