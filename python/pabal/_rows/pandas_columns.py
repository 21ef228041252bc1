"""Turns Arrow's columns into those of pandas, without rounding a value. It needs pyarrow."""

from typing import Any

from pabal._base.libraries import library
from pabal._rows.arrow_types import pa, pc

__all__ = ["NULLABLE_DTYPES", "numpy_frame", "python_values", "series_of"]

NULLABLE_DTYPES = (
    *(f"{sign}Int{bits}" for sign in ("", "U") for bits in (8, 16, 32, 64)),
    *("Float32", "Float64", "boolean", "string"),
)
_MOST_EXACT = 2**53  # Up to here, a float holds every integer.


def numpy_frame(table: Any) -> Any:
    """Return a frame with NumPy's dtypes, as models expect them, where these keep the values."""
    frame = table.to_pandas()
    for name in table.column_names:
        if _is_rounded_by_numpy(table[name]):
            frame[name] = series_of(table[name])
    return frame


def _is_rounded_by_numpy(column: Any) -> bool:
    """Return whether a column has long integers beside a null, which makes floats of them."""
    if pa.types.is_struct(column.type):
        return any(map(_is_rounded_by_numpy, column.flatten()))
    if pa.types.is_nested(column.type):
        return _is_rounded_by_numpy(pc.list_flatten(column))
    if not (pa.types.is_integer(column.type) and column.null_count):
        return False
    return any(abs(end or 0) > _MOST_EXACT for end in pc.min_max(column).as_py().values())


def series_of(column: Any, dtype: object = None) -> Any:
    """Return a series. ``dtype`` is the name or the categories that a written frame has noted."""
    pandas = library("pandas", "pandas")
    if dtype == "float64" and pa.types.is_null(column.type):
        column = column.cast(pa.float64())
    if dtype == "pyarrow":
        return column.to_pandas(types_mapper=pandas.ArrowDtype)
    # For nested values, Arrow would make arrays of NumPy, with floats for nulls.
    if dtype == "object" or pa.types.is_nested(column.type):
        return pandas.Series(python_values(column), dtype=object)
    if dtype in NULLABLE_DTYPES or (column.null_count and pa.types.is_integer(column.type)):
        nullable = {
            pa.type_for_alias(one): pandas.api.types.pandas_dtype(one) for one in NULLABLE_DTYPES
        }
        return column.to_pandas(types_mapper=nullable.get)
    series = column.to_pandas()
    if pa.types.is_dictionary(column.type) and not column.type.ordered:
        found = series.cat.categories.sort_values()
        is_listed = isinstance(dtype, list) and found.isin(dtype).all()
        return series.cat.set_categories(dtype if is_listed else found)
    return series


def python_values(column: Any) -> list[Any]:
    """Return the values of an array. A map becomes a dict, unless that would lose an entry."""
    values: list[Any] = column.to_pylist()
    has_maps = "map<" in str(column.type)
    return [_with_dicts(value, column.type) for value in values] if has_maps else values


def _with_dicts(value: Any, kind: Any) -> Any:
    if value is None or not pa.types.is_nested(kind):
        return value
    if pa.types.is_map(kind):
        if pa.types.is_nested(kind.key_type) or len(dict(value)) < len(value):
            return value
        return {key: _with_dicts(item, kind.item_type) for key, item in value}
    if pa.types.is_struct(kind):
        return {field.name: _with_dicts(value[field.name], field.type) for field in kind}
    return [_with_dicts(item, kind.value_type) for item in value]
