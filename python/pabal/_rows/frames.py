"""The methods of ``_core.Frame`` that are written in Python, and the tables of other libraries."""

from __future__ import annotations

from typing import Any

from pabal import _core
from pabal._base.display import html_table
from pabal._base.libraries import library
from pabal._base.plurals import counted
from pabal._rows.column_types import Type
from pabal._rows.value_types import of_column, raise_first, structure

__all__ = ["arrow_table", "column", "dicts", "html", "library_of", "summary"]

_SHOWN_ROWS = 20


def dicts(frame: _core.Frame) -> list[dict[str, Any]]:
    """Return a dict for each row."""
    rows, failures = _core.RowCodec(of_column(Type("structure", frame.schema)), False).objects(
        frame
    )
    raise_first(failures)
    return rows


def column(frame: _core.Frame, name: str) -> list[Any]:
    """Return the values of a column."""
    types = {field.name: field.type for field in frame.schema}
    if name not in types:
        raise KeyError(f"no column {name!r}: the frame has {', '.join(types)}")
    values, failures = _core.RowCodec(structure({name: of_column(types[name])}), True).objects(
        frame
    )
    raise_first(failures)
    return values


def summary(frame: _core.Frame) -> str:
    """Return the number of rows and the columns."""
    rows = counted(len(frame), "row")
    return f"<pabal.Frame of {rows} {Type('structure', frame.schema)}>"


def html(frame: _core.Frame) -> str:
    """Return a table of the first rows, for notebooks."""
    head = frame.take(range(min(len(frame), _SHOWN_ROWS)))
    title = f"{len(head)} of {len(frame)} rows" if len(head) < len(frame) else ""
    return html_table(title, frame.column_names, (list(row.values()) for row in dicts(head)))


def library_of(cls: type) -> str:
    """Return the top-level package that defines a class."""
    return cls.__module__.partition(".")[0]


def arrow_table(table: object) -> Any:
    """Return an object with Arrow's stream interface, or None if ``table`` is not a table."""
    if library_of(type(table)) == "pandas" and hasattr(table, "columns"):
        return library("pyarrow", "pyarrow").Table.from_pandas(table, preserve_index=False)
    return table if hasattr(table, "__arrow_c_stream__") else None
