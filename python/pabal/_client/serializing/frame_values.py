"""Turns the columns and cells of NumPy, pandas, Polars and Arrow into Python's own values.

None of these libraries is imported: if a value is theirs, the caller has imported it.
"""

import math
import sys
from collections.abc import Iterable, Mapping
from typing import Any

from pabal._base.arguments import items

__all__ = ["column_items", "is_instance", "is_missing", "python_value"]


def column_items(values: Iterable[object], name: str, *, keeps_nan: bool = False) -> list[Any]:
    """Return the items of a list or column in their order, with None for a missing cell.

    With ``keeps_nan``, NaN in a pandas column of floats counts as a number.

    Examples
    --------
    >>> import pandas
    >>> column_items(pandas.Series(["AA", None]), "keys")
    ['AA', None]
    """
    # Iterating over a mapping or a table would give its keys or its columns.
    if isinstance(values, Mapping) or hasattr(values, "columns"):
        hint = "; Topic.write() sends the rows of a table" if name == "values" else ""
        raise TypeError(f"{name} must be a list or one column, not {type(values).__name__}{hint}")
    column: Any = values
    if hasattr(column, "to_pylist"):
        return list(column.to_pylist())
    if is_instance(column, "numpy", "ndarray") and column.ndim == 1 and column.dtype.kind in "SU":
        return list(column.tolist())  # Much faster than iterating.
    pandas = sys.modules.get("pandas")
    # Another thread may be in the middle of importing pandas.
    if pandas and (
        any(is_instance(column, "pandas", name) for name in ("Series", "Index"))
        or is_instance(column, "pandas.api.extensions", "ExtensionArray")
    ):
        cells = list(column.tolist())
        has_nan = is_instance(column.dtype, "numpy", "dtype") and column.dtype.kind == "f"
        if not (keeps_nan and has_nan) and not isinstance(column, pandas.MultiIndex):
            for index in sys.modules["numpy"].flatnonzero(column.isna()).tolist():
                cells[index] = None
        return cells
    return items(values, name)


def python_value(value: Any) -> Any:
    """Return a scalar or array of these libraries as Python's, and other values as they are.

    Examples
    --------
    >>> import numpy
    >>> python_value(numpy.int64(7)), python_value(numpy.array([0.5]))
    (7, [0.5])
    """
    if is_instance(value, "numpy", "generic") or is_instance(value, "numpy", "ndarray"):
        if value.dtype.names and value.ndim:
            return list(map(python_value, value))
        if value.dtype.names:
            return {name: _field_value(value[name]) for name in value.dtype.names}
        if value.dtype.kind not in "mM":
            return value.tolist()
        # NumPy would turn a time in nanoseconds into an integer.
        return list(value) if value.ndim else value[()]
    return value.as_py() if is_instance(value, "pyarrow", "Scalar") else value


def _field_value(field: Any) -> Any:
    """Return a field of a NumPy record. A time becomes Python's, unless it has nanoseconds."""
    value = python_value(field)
    is_exact = is_instance(value, "numpy", "generic") and not isinstance(value.item(), int)
    return value.item() if is_exact else value


def is_missing(value: Any) -> bool:
    """Return whether a value is None, NaN, NaT or ``pandas.NA``.

    Examples
    --------
    >>> is_missing(float("nan")), is_missing("")
    (True, False)
    """
    if isinstance(value, float):
        return math.isnan(value)
    if is_instance(value, "numpy", "generic"):
        return bool(value != value)  # True for NaN and NaT of every width.
    pandas = sys.modules.get("pandas")
    if value is None or value is getattr(pandas, "NA", None):
        return True
    return value is getattr(pandas, "NaT", None)


def is_instance(value: object, library: str, class_name: str) -> bool:
    """Like `isinstance`, but without importing the library."""
    return isinstance(value, getattr(sys.modules.get(library), class_name, ()))
