"""Functions with state for each key: ``process`` and ``fold``."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pabal.streams.column_types import Schema
from pabal.streams.row_types import RowType


class KeyedCall:
    """The function of a ``Process`` or ``Fold``. ``keyed_function_from`` takes this object."""

    label: str
    result: RowType  # For a fold, its schema and format are those of the state.
    state_fields: Schema


def process_call(
    processor: type, rows: RowType, key: Schema, *, returns: object = None
) -> KeyedCall:
    raise NotImplementedError


def fold_call(
    initial: object, function: Callable[..., Any], rows: RowType, *, returns: object = None
) -> KeyedCall:
    raise NotImplementedError
