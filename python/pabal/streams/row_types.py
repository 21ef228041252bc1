"""The Python types of rows: which columns they have, and how their objects become records."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from pabal.streams.column_types import Format, Schema, Type

__all__ = ["RowType", "column_type", "row_type", "typed", "untyped"]


class RowType:
    """The columns of a stream, and the objects that functions get for its rows."""

    annotation: Any  # As the user gave it; None for rows that are dicts of their columns.
    name: str
    schema: Schema
    format: Format

    def encode(self, rows: Sequence[object]) -> list[bytes | None]:
        """Return the values of records. A dict stands for an object, and None for a tombstone."""
        raise NotImplementedError

    def decode(self, values: Sequence[bytes | None]) -> list[Any]:
        """Return the objects for the values of records; None for a tombstone."""
        raise NotImplementedError

    def frame(self, rows: Any) -> Any:
        """Return a ``_core.Frame`` of objects, dicts, or a table of pyarrow, polars or pandas."""
        raise NotImplementedError


def row_type(annotation: object) -> RowType:
    """Return the row type for a class of the user, or for str, bytes, int, float or dict."""
    raise NotImplementedError


def untyped(schema: Schema) -> RowType:
    """Return the type of rows that are dicts of these columns, in the JSON format."""
    raise NotImplementedError


def typed(annotation: object, schema: Schema, where: str) -> RowType:
    """Return the row type for a stream that has the columns ``schema``, which it keeps."""
    raise NotImplementedError


def column_type(annotation: object) -> Type:
    """Return the type of the column for an annotation such as ``list[int]``."""
    raise NotImplementedError
