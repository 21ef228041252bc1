"""The headers for a copy of a row, whose value the caller may have changed."""

import re
from collections.abc import Mapping
from dataclasses import replace
from functools import reduce
from typing import Any
lazy import decimal

from pabal._rows.changes import UNCHANGED, Headers, names_in
from pabal._rows.column_types import NULL, VARIANT, Type, list_of, structure_of
from pabal._rows.inference import shows_type, type_of, widened
from pabal._rows.json_values import NUMBER
from pabal._rows.layout import COLUMNS, FRAME, IS_TEXT, TYPES, Layout, layout_of
lazy from pabal._rows.type_names import is_real, type_for

_RANGES = {"int8": range(-128, 128), **{f"uint{bits}": range(2**bits) for bits in (8, 16, 32, 64)}}
_PERIOD = re.compile(r"-?P[-\d.YMWDTHS]+")
_FINER_THAN = {"s": re.compile(r"\.0*[1-9]"), "ms": re.compile(r"\.\d{3}0*[1-9]")}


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
    columns = _kept_columns(old, data, absent)
    columns |= {name: kind for name, kind in layout_of(new).columns.items() if name not in columns}
    if columns == old.columns:
        return own
    replaced = (TYPES, COLUMNS) if old.is_complete else (TYPES,)
    layout = Layout(columns, is_complete=old.is_complete)
    return [*(header for header in own if header[0] not in replaced), *layout.headers()]


def _kept_columns(old: Layout, row: Mapping[str, Any], absent: list[str]) -> dict[str, Type]:
    kept = {name: kind for name, kind in old.columns.items() if name in row or name in absent}
    if old.is_complete:
        kept = {**dict.fromkeys(row, NULL), **kept}
    columns = {}
    for name, kind in kept.items():
        fitted = _fitted(kind, value := row.get(name))
        if old.is_complete:
            columns[name] = VARIANT if fitted == NULL else fitted
        elif fitted == kind or fitted != type_of(value):
            columns[name] = fitted
    return columns


def _fitted(kind: Type, value: Any) -> Type:
    """Return the type of a value that is spelled as in JSON, with all of ``kind`` that holds."""
    match kind.kind, value:
        case "structure", dict():
            fields = kind.columns
            return structure_of(
                {name: _fitted(fields.get(name, NULL), value[name]) for name in value}
            )
        case "list", [_, *_]:
            item = reduce(widened, (_fitted(kind.item, item) for item in value))
            return kind if item == kind.item and kind.size in (0, len(value)) else list_of(item)
    if not (shows_type(value) or kind.kind in ("real", "json")):
        shown = type_of(value)
        return widened(kind, shown, lambda *_: shown) if shown.kind == kind.kind else shown
    if value is None or _holds(kind, value):
        finer = _FINER_THAN.get(kind.storage)
        return replace(kind, storage="") if finer and finer.search(str(value)) else kind
    if kind.kind == "decimal" and isinstance(value, str) and NUMBER.fullmatch(value):
        return type_of(decimal.Decimal(value))
    return type_of(value)


def _holds(kind: Type, value: Any) -> bool:
    if kind.categories is not None:
        return value in kind.categories
    match kind.kind, value:
        case (("structure" | "list" | "null"), _):
            holds = kind.kind == "list" and value == [] and not kind.size
        case "duration", str():
            holds = bool(_PERIOD.fullmatch(value))
        case (("duration" | "real"), float()):
            holds = kind.kind == "duration" or is_real(value, kind.name)
        case _ if kind.storage in _RANGES:
            holds = type(value) is int and value in _RANGES[kind.storage]
        case _:
            holds = type_for(name := kind.name, value) == name
    return holds
