"""Chooses records with an expression of Polars.

The expression may compare a row with all others, so it is evaluated on the whole frame.
"""

from __future__ import annotations

from collections.abc import Sequence
from copy import copy
from typing import TYPE_CHECKING

from pabal._base.arguments import items
from pabal.tables.frame_reading import FrameReader
from pabal.tables.row import METADATA
from pabal.tables.scan import Scan

if TYPE_CHECKING:
    import polars


def narrow(
    scan: Scan,
    expression: polars.Expr,
    columns: Sequence[str] | None = None,
    schema: object = None,
    metadata: bool = True,
) -> Scan:
    """Restrict a scan to the matching records, and return a scan of all that were examined.

    The expression sees the columns that the `FrameOptions` choose, and any others that it names.
    """
    scan.locate()
    examined = copy(scan)
    examined.limit = None
    frame = FrameReader(examined, schema=schema).to_polars()
    own, fields = frame.columns[: len(METADATA)], frame.columns[len(METADATA) :]
    if fields or len(frame):  # An empty topic has no fields to look up.
        shown = own * metadata + fields if columns is None else items(columns, "columns")
        names = dict.fromkeys([*shown, *expression.meta.root_names()])
        visible = frame[[name for name in names if name in frame]]
        frame = frame.filter(visible.with_columns(matches=expression)["matches"])
    scan.restrict(set(frame[own[:2]].iter_rows()))
    return examined
