"""Finds the fields of a key. A dotted name is a path, unless a field has that whole name."""

from collections.abc import Container, Mapping, Sequence
from typing import Any

from pabal._client.serializing.object_contents import as_data


def column_of(name: str, columns: Container[str]) -> str:
    """Return the column that is this field, or contains it.

    Examples
    --------
    >>> column_of("data.id", ["data"]), column_of("data.id", ["data", "data.id"])
    ('data', 'data.id')
    """
    return name if name in columns else name.partition(".")[0]


def field_in(row: Mapping[str, Any], name: str) -> Any:
    """Return a field of a row, or raise a `ValueError`. Within a null, every field is null.

    Examples
    --------
    >>> field_in({"data": {"id": 7}}, "data.id")
    7
    """
    if name in row:
        return row[name]
    found: Any = row
    for step in name.split("."):
        if (found := found if isinstance(found, Mapping) else as_data(found)) is None:
            break
        if not isinstance(found, Mapping) or step not in found:
            raise _missing(name, found if isinstance(found, Mapping) else ())
        found = found[step]
    return found


def column_in(batch: Any, name: str) -> Any:
    """Return the same for all rows of a table or record batch of Arrow."""
    from pabal._rows.arrow_types import pa, pc  # Rows of Python need no pyarrow.

    if name in batch.schema.names:
        return batch[name]
    first, *steps = name.split(".")
    column = batch[first]
    for step in steps:
        if pa.types.is_null(column.type):
            break
        names = column.type.names if pa.types.is_struct(column.type) else ()
        if step not in names:
            raise _missing(name, names)
        column = pc.struct_field(column, [names.index(step)])
    return column


def selected(batch: Any, names: Sequence[str]) -> Any:
    """Return a table or record batch of Arrow with a column for each of these fields."""
    if set(names) <= set(batch.schema.names):
        return batch if batch.schema.names == list(names) else batch.select(list(names))
    return batch.from_arrays([column_in(batch, name) for name in names], list(names))


def _missing(name: str, beside: Any) -> ValueError:
    known = f" (fields there: {', '.join(map(str, beside))})" if beside else ""
    return ValueError(f"there is no field {name!r} for the key{known}")
