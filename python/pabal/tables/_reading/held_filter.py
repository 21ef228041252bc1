"""Applies a Polars expression to the rows that a wait has read so far."""

from typing import TYPE_CHECKING, Literal

from pabal._base.libraries import library
from pabal._client.serializing.serializers import SerializationError
from pabal.tables._reading.frame_reading import FrameReader
from pabal.tables._reading.held_rows import HeldRows
from pabal.tables._row import Row

if TYPE_CHECKING:
    import polars


class HeldFilter:
    """Judges all rows again when they have changed, since the expression may compare them.

    An error of Polars is kept as ``failure``, because a later record may bring a missing column.
    The error for a row that fits no frame is kept as ``misfit``, and the other rows are judged.
    """

    def __init__(self, where: "polars.Expr", on_error: Literal["raise", "skip"]) -> None:
        self.fields = {name.removeprefix("value.") for name in where.meta.root_names()}
        self.failure: Exception | None = None
        self.misfit: SerializationError | None = None
        self._where = where
        self._on_error: Literal["raise", "skip"] = on_error
        self._judged: list[Row] = []
        self._positions: set[tuple[int, int]] = set()

    def matches(self, partitions: list[list[Row]]) -> list[list[Row]]:
        """Return the matching rows of each partition."""
        if (rows := [row for rows in partitions for row in rows]) != self._judged:
            self._judge(rows)
        return [
            [row for row in rows if (row.partition, row.offset) in self._positions]
            for rows in partitions
        ]

    def _judge(self, rows: list[Row]) -> None:
        try:
            self._positions, self.failure = self._matching_positions(rows), None
        except library("polars", "polars").exceptions.PolarsError as error:
            self._positions, self.failure = set(), error
        self._judged = rows

    def _matching_positions(self, rows: list[Row]) -> set[tuple[int, int]]:
        on_error = "skip" if self.misfit else self._on_error
        try:
            reader = FrameReader(HeldRows(rows, on_error), where=self._where)
            return set(reader.matching_positions().iter_rows())
        except SerializationError as error:
            if on_error == "skip":
                raise
            self.misfit = error
            return self._matching_positions(rows)
