"""Converts record batches to frames of Polars, which lacks some of Arrow's types."""

import re
from dataclasses import replace
from typing import Any

from pabal._base.libraries import library
from pabal._base.notices import warn
from pabal._rows.arrow_types import arrow_type, field_type
from pabal._rows.column_types import Type

_ODD_ZONE = re.compile(r"[+-]\d\d:(?!00)\d\d")  # Polars names only offsets of whole hours.


def to_polars(batch: Any) -> Any:
    """Return a frame, or raise a `ValueError` for a column at which Polars would panic."""
    for index, column in enumerate(batch.schema):
        if "decimal256(" in (name := str(column.type)):
            raise ValueError(
                f"column {column.name!r} has numbers with more than the 38 digits of Polars: "
                f"use schema={{{column.name!r}: str}}, to_pandas() or to_arrow()"
            )
        if _ODD_ZONE.search(name) and "tz=" in name:
            warn(f"column {column.name!r} is in UTC, since Polars lacks the zone of {name}")
            kind = _in_known_zone(field_type(column.type))
            batch = batch.set_column(index, column.name, batch[index].cast(arrow_type(kind)))
    frame = library("polars", "polars").from_arrow(batch)
    frame.columns = batch.schema.names  # Polars replaces an empty name.
    return frame


def with_enums(dtype: Any, kind: Type) -> Any:
    """Return a type of Polars with an enum wherever ``kind`` has ordered categories of text."""
    polars = library("polars", "polars")
    if isinstance(dtype, polars.Struct) and kind.kind == "structure":
        members = ((one.name, one.dtype) for one in dtype.fields)
        return polars.Struct({name: with_enums(own, kind.columns[name]) for name, own in members})
    if isinstance(dtype, polars.List | polars.Array) and kind.kind == "list":
        item = with_enums(dtype.inner, kind.item)
        return polars.Array(item, kind.size) if kind.storage == "array" else polars.List(item)
    is_enum = kind.kind == "text" and kind.categories is not None
    return polars.Enum(kind.categories) if is_enum else dtype


def _in_known_zone(kind: Type) -> Type:
    is_odd = _ODD_ZONE.fullmatch(kind.zone)
    return replace(kind, zone="") if is_odd else kind.with_members(_in_known_zone)
