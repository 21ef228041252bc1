"""Finds the column type for what `Expr.cast` is given: a class, a name, or a dtype of Polars."""

from dataclasses import replace
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, get_origin

from pabal._base.deferred_annotations import annotations_of
from pabal._rows import row_types
from pabal._rows.column_types import Field, Type, type_named

# A class comes before its base class.
SCALAR_TYPES: dict[type, Type] = {
    bool: Type("boolean"),
    int: Type("integer"),
    Decimal: Type("decimal"),
    float: Type("real"),
    str: Type("text"),
    bytes: Type("bytes"),
    datetime: Type("timestamp"),
    date: Type("date"),
    time: Type("time"),
    timedelta: Type("duration"),
}
# The names in Polars that are not pabal's in another case.
_POLARS_NAMES = {"String": "text", "Binary": "bytes", "Datetime": "timestamp"}


def column_type(dtype: object) -> Type:
    """Return the type that ``dtype`` stands for.

    Examples
    --------
    >>> print(column_type("decimal(8,2)"), column_type(date))
    Decimal(8, 2) date
    """
    if isinstance(dtype, str):
        return type_named(dtype)
    cls = dtype if isinstance(dtype, type) else type(dtype)
    if cls.__module__.startswith("polars."):
        return _polars_type(cls.__name__, dtype)
    if get_origin(dtype) is list or (cls is dtype and any(map(annotations_of, cls.__mro__))):
        return row_types.column_type(dtype)
    if cls is not dtype or cls not in SCALAR_TYPES:
        raise TypeError(
            f"cannot cast to {dtype!r}: expected bool, int, Decimal, float, str, bytes, date, "
            'time, datetime, timedelta, a name such as "decimal(8,2)", or a dtype of Polars'
        )
    return SCALAR_TYPES[cls]


def _polars_type(name: str, dtype: Any) -> Type:
    if name == "List" and not isinstance(dtype, type):
        return Type("list", (Field("item", column_type(dtype.inner)),))
    if name == "Struct" and not isinstance(dtype, type):
        return Type("structure", tuple(Field(f.name, column_type(f.dtype)) for f in dtype.fields))
    if getattr(dtype, "time_unit", "us") != "us":
        raise ValueError(f'cannot cast to {dtype!r}: the time unit must be "us"')
    if name == "Decimal" and not isinstance(dtype, type):
        digits = getattr(dtype, "precision", None) or 38
        return type_named(f"decimal({digits},{getattr(dtype, 'scale', 0)})")
    if zone := getattr(dtype, "time_zone", None):
        return replace(SCALAR_TYPES[datetime], zone="" if zone == "UTC" else zone)
    return type_named(_POLARS_NAMES.get(name, name.lower()))
