"""Chooses the columns for times with nanoseconds, which no table's type of times can hold."""

import re
from collections.abc import Collection, Container
from decimal import Decimal

from pabal._base.notices import log_once
from pabal._rows.changes import Change
from pabal._rows.column_types import Type
from pabal._rows.json_values import to_text

_BELOW_MICROSECONDS = re.compile(r"\.\d{6}0*[1-9]")


def keep_nanoseconds(changes: Collection[Change], existing: Container[str]) -> None:
    """Drop the type of each new column in which a frame has nanoseconds, so that it is inferred.

    pandas and Polars declare nanoseconds for times that have none, so the values decide.
    """
    layouts = {id(change.layout): change.layout for change in changes}
    names = {
        name
        for layout in layouts.values()
        for name, kind in layout.columns.items()
        if not layout.is_complete and name not in existing and _counts_nanoseconds(kind)
    }
    for name in names:
        if any(_has_nanoseconds(change.logged_row().get(name)) for change in changes):
            log_once(f"column {name} has nanoseconds, so the sink stores it as text or seconds")
            for change in changes:
                change.types = {own: kind for own, kind in change.types.items() if own != name}


def _counts_nanoseconds(kind: Type) -> bool:
    return _counts_nanoseconds(kind.item) if kind.kind == "list" else kind.storage == "ns"


def _has_nanoseconds(value: object) -> bool:
    if isinstance(value, list):
        return any(map(_has_nanoseconds, value))
    if isinstance(value, float):  # A duration in seconds, such as 1e-09.
        exponent = Decimal(to_text(value)).normalize().as_tuple().exponent
        return isinstance(exponent, int) and exponent < -6
    return isinstance(value, str) and _BELOW_MICROSECONDS.search(value) is not None
