"""Turns the user's functions into the calls that steps make for each batch."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pabal.duration import Duration
from pabal.serializers import Deserializer, Serializer
from pabal.streams.row_types import RowType


class Call:
    """The function of a ``Call`` step. ``function_from`` in the extension takes this object."""

    label: str  # E.g. "map(invoice)".
    result: RowType | None  # None if the step only selects rows.


def map_call(
    function: Callable[..., Any], rows: RowType, *, returns: object = None, processes: int = 0
) -> Call:
    raise NotImplementedError


def flat_map_call(function: Callable[..., Any], rows: RowType, *, returns: object = None) -> Call:
    raise NotImplementedError


def filter_call(function: Callable[..., Any], rows: RowType) -> Call:
    raise NotImplementedError


def peek_call(function: Callable[..., Any], rows: RowType) -> Call:
    raise NotImplementedError


def map_batches_call(
    function: Callable[..., Any], rows: RowType, *, returns: object = None, processes: int = 0
) -> Call:
    raise NotImplementedError


def map_async_call(
    function: Callable[..., Any],
    rows: RowType,
    *,
    returns: object = None,
    at_once: int = 100,
    timeout: Duration | None = None,
) -> Call:
    raise NotImplementedError


def deserializer_call(deserializer: Deserializer, result: RowType) -> Call:
    """The step behind a source of ``row_type(bytes)``."""
    raise NotImplementedError


def serializer_call(serializer: Serializer, rows: RowType, topic: str) -> Call:
    """The step before a sink in the plain format."""
    raise NotImplementedError
