"""What a pandas frame has beyond an Arrow table: an index, and several dtypes for one type."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from uuid import UUID

from pabal._base.libraries import library
from pabal._client.serializing.frame_values import is_missing, python_value
from pabal._rows.arrow_types import pa
from pabal._rows.json_values import to_json
from pabal._rows.pandas_columns import NULLABLE_DTYPES, series_of

MOST_CATEGORY_LETTERS = 500  # Each record repeats the list of categories.
_CHECKED_AT_ONCE = 128  # So few lists are freed before the garbage collector has to look at them.


def from_pandas(frame: Any) -> tuple[Any, dict[str, Any]]:
    """Return a table, and the notes that `to_pandas` needs. Row numbers are not a column."""
    notes: dict[str, Any] = {}
    labels = list(frame.index.names)
    if labels != [None] or frame.index.dtype.kind not in "iu":
        is_repeated = all(
            one in frame and (frame.index.get_level_values(one) == frame[one]).all()
            for one in labels
        )
        if is_repeated:
            notes["repeated_index"] = {str(one): one for one in labels}
        elif taken := [one for one in labels if one is not None and one in frame]:
            raise ValueError(
                f"the frame's index and a column are both named {taken[0]}: rename the index "
                "with rename_axis(), or drop it with frame.reset_index(drop=True)"
            )
        else:
            frame = frame.reset_index()
            notes["index"] = dict(zip(map(str, frame.columns), labels, strict=False))
    columns = [_array(str(name), column) for name, column in frame.items()]
    dtypes = {str(name): _noted_dtype(column) for name, column in frame.items()}
    if noted := {name: dtype for name, dtype in dtypes.items() if dtype}:
        notes["dtypes"] = noted
    return pa.table(columns, names=list(map(str, frame.columns))), notes


def _array(name: str, column: Any) -> Any:
    if _is_untyped(column):
        return pa.nulls(len(column))
    if column.dtype == "object" and isinstance(next(iter(column.dropna()), None), UUID):
        column = column.map(lambda cell: str(cell) if isinstance(cell, UUID) else cell)
    try:
        array = pa.array(column, from_pandas=True)
        if column.dtype == "object" and array.type != pa.string():
            cells = column.tolist()
            for start in range(0, len(cells), _CHECKED_AT_ONCE):
                part = slice(start, start + _CHECKED_AT_ONCE)
                _check_unchanged(cells[part], array[part].to_pylist())
    except (TypeError, ValueError, OverflowError, NotImplementedError) as error:
        raise TypeError(f"column {name}: {error}; convert it, e.g. with astype(str)") from None
    return array


def _is_untyped(column: Any) -> bool:
    """Return whether a column has floats only because pandas has found no value in it."""
    return str(column.dtype) == "float64" and len(column) > 0 and bool(column.isna().all())


def _check_unchanged(cell: Any, converted: Any) -> None:
    """Arrow forces objects into the type of the first: after a date, a datetime loses its time."""
    with suppress(TypeError, ValueError):  # An array or pandas.NA has no truth value.
        if type(cell) is type(converted) and cell == converted:  # Much faster than the walk.
            return
    if isinstance(converted, dict):
        for name, item in dict(cell).items():
            _check_unchanged(item, converted.get(name))
    elif isinstance(converted, list):
        for item, result in zip(cell, converted, strict=True):
            _check_unchanged(item, result)
    elif not is_missing(converted) and python_value(cell) != converted:
        raise ValueError(f"{cell!r} would become {converted!r}")


def _noted_dtype(column: Any) -> str | list[object] | None:
    """Return the name of a dtype or its categories, unless `to_pandas` would choose the same."""
    name = str(column.dtype)
    if name == "category" and not column.cat.ordered:
        listed = list(column.cat.categories)
        if listed == sorted(column.dropna().unique()):
            return None
        if len(to_json(listed, unknown=str)) <= MOST_CATEGORY_LETTERS:
            return listed
        return None
    if isinstance(column.dtype, library("pandas", "pandas").ArrowDtype):
        return "pyarrow"
    return name if name in (*NULLABLE_DTYPES, "object") or _is_untyped(column) else None


def to_pandas(table: Any, notes: Mapping[str, Any], *, has_index: bool) -> Any:
    """Return a frame. Integers with nulls get a nullable dtype, since floats would round them."""
    pandas = library("pandas", "pandas")
    dtypes, index = notes.get("dtypes", {}), notes.get("index") or notes.get("repeated_index")
    columns = {name: series_of(table[name], dtypes.get(name)) for name in table.column_names}
    frame = pandas.DataFrame(columns, index=range(len(table)), copy=False)
    if has_index and index and index.keys() <= columns.keys():
        return frame.set_index(list(index), drop="index" in notes).rename_axis(list(index.values()))
    return frame
