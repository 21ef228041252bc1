"""Reads the records of a scan into a table with a column for each field.

A late record may widen a column, as 2.5 does after integers. The records are then read again, so
that every value is checked against its final type, and none is converted twice.
"""

from __future__ import annotations

from collections.abc import Generator, Iterator, Sequence
from contextlib import closing
from operator import itemgetter
from typing import Any, NamedTuple

from pabal._base.arguments import flag, items
from pabal._base.guesses import did_you_mean
from pabal._base.libraries import library
from pabal._base.notices import warn
from pabal.rows.changes import Headers
from pabal.search.decoding import Part
from pabal.tables.arrow_types import chosen_types, pa, pc
from pabal.tables.declarations import declared_types, distinct_headers, pandas_notes
from pabal.tables.decoding import RowDecoder
from pabal.tables.json_columns import JsonColumns, mask_of
from pabal.tables.pandas_frames import to_pandas
from pabal.tables.part_columns import PartColumns, Piece
from pabal.tables.record_batches import batch_of, batches_of, runs_of
from pabal.tables.row import METADATA, name_beside
from pabal.tables.scan import Scan

_SAMPLE_RECORDS = 16
_NOTHING = Piece({}, "plain", {})


class _Decoded(NamedTuple):
    """The columns of a batch, and which of its rows are skipped."""

    records: Any  # Without keys and values.
    keys: Piece
    values: Piece
    skipped: Sequence[int]


class FrameReader:
    """Learns the columns of a topic while it reads. The options are those of `FrameOptions`.

    ``written`` has the headers of the handle's last write, which say what an empty frame had.
    """

    def __init__(
        self,
        scan: Scan,
        written: Headers = (),
        columns: Sequence[str] | None = None,
        schema: Any = None,
        metadata: bool = True,
    ) -> None:
        self._scan = scan
        self._written = written
        self._wanted = None if columns is None else items(columns, "columns")
        self._has_metadata = flag(metadata, "metadata")
        self._decoder = RowDecoder(scan.options)
        self._fields = JsonColumns({} if schema is None else chosen_types(schema), self._wanted)
        self._keys = PartColumns("key", self._decoder, JsonColumns({}, None))
        self._values = PartColumns("value", self._decoder, self._fields)
        self._notes: dict[str, Any] = {}
        self._kept = ["partition"]  # The columns of the records that are needed.
        shown = (
            METADATA * metadata
            if self._wanted is None
            else [one.lstrip("_") for one in self._wanted]
        )
        self._kept += [name for name in ("offset", "timestamp", "headers") if name in shown]
        self._needs_keys = "key" in shown

    def to_arrow(self) -> Any:
        """Return the rows in order of partition and offset."""
        parts = list(self._decode(self._scan))
        while not all(map(self._is_current, parts)):
            parts.clear()
            parts += self._decode(self._scan)
        self._decoder.misfits.report()
        self._complete_types(self._scan)
        runs = []
        for part in parts:
            batch, partitions = self._assembled(part), _without(part.records[0], part.skipped)
            runs += [(partition, batch[rows]) for partition, rows in runs_of(partitions)]
        ordered = [batch for _, batch in sorted(runs, key=itemgetter(0))]
        return pa.Table.from_batches(ordered or [self.empty()])

    def to_polars(self) -> Any:
        """Return the same as a frame of Polars."""
        polars = library("polars", "polars")
        frame = polars.from_arrow(self.to_arrow(), rechunk=False)
        for name, kind in self._values.types.items():
            match kind:
                case ["category", "string", True, listed] if name in frame:
                    frame = frame.cast({name: polars.Enum(listed)})
        return frame

    def to_pandas(self) -> Any:
        """Return the same as a frame of pandas. Only the bare fields get their index back."""
        library("pandas", "pandas")
        table = self.to_arrow()
        is_bare = not self._has_metadata and self._wanted is None
        return to_pandas(table, self._notes if is_bare else self._notes | {"index": {}})

    def learn(self, scan: Scan) -> None:
        """Make the columns fit these records, without keeping them."""
        for _ in self._decode(scan):
            pass
        self._complete_types(scan)

    def stream(self, scan: Scan) -> Iterator[Any]:
        """Yield record batches for records that `learn` has seen."""
        with closing(self._decode(scan)) as parts:
            yield from map(self._assembled, parts)

    def empty(self) -> Any:
        """Return a record batch with the columns that are known, and no rows."""
        return self._assembled(_Decoded(batch_of([]), _NOTHING, _NOTHING, ()))

    def _decode(self, scan: Scan) -> Generator[_Decoded, None, None]:
        self._decoder.misfits.clear()
        with closing(batches_of(scan, self._decoder)) as batches:
            for batch in batches:
                headers = distinct_headers(batch)
                self._notes = pandas_notes(headers) or self._notes
                keys, of_keys = (
                    self._keys.read(batch, headers) if self._needs_keys else (_NOTHING, {})
                )
                values, of_values = self._values.read(batch, headers)
                reasons = of_values | of_keys
                for row in sorted(reasons):
                    partition, offset = (
                        batch["partition"][row].as_py(),
                        batch["offset"][row].as_py(),
                    )
                    part: Part = "key" if row in of_keys else "value"
                    self._decoder.misfits.add(scan.topic, partition, offset, part, reasons[row])
                # These are copies, because each column of a poll keeps all its memory alive.
                records = {name: pa.concat_arrays([batch[name]]) for name in self._kept}
                keys.columns.update({n: pa.concat_arrays([one]) for n, one in keys.columns.items()})
                yield _Decoded(pa.record_batch(records), keys, values, list(reasons))

    def _is_current(self, part: _Decoded) -> bool:
        return self._keys.is_current(part.keys) and self._values.is_current(part.values)

    def _complete_types(self, scan: Scan) -> None:
        """Add the columns that no chosen record has, so that queries work on an empty range."""
        if not self._values.types:
            sample = batch_of(scan.newest(_SAMPLE_RECORDS))
            self._values.read(sample, distinct_headers(sample))
        if not self._values.types:
            self._fields.declare(declared_types(self._written))
            self._notes = pandas_notes(self._written)
        known = list(self._values.types)
        for name in self._fields.chosen:
            if known and name not in known:
                warn(f"schema has {name!r}, which no record has{did_you_mean(name, known)}")
        self._fields.declare(self._fields.chosen)

    def _assembled(self, part: _Decoded) -> Any:
        fields, count = self._values.types, len(part.records)
        own = {name_beside(name, fields): name for name in (*METADATA, "headers")}
        usual = [*list(own)[: len(METADATA) * self._has_metadata], *fields]
        columns = {}
        for name in usual if self._wanted is None else self._wanted:
            if own.get(name) == "key":
                columns[name] = self._keys.column(part.keys, "key", count)
            elif name in own:
                columns[name] = part.records[own[name]]
            elif name in fields or not fields:
                columns[name] = self._values.column(part.values, name, count)
            else:
                known = ", ".join([*own, *fields])
                raise ValueError(f"{self._scan.topic} has no column {name!r}, only {known}")
        # A batch without columns keeps its number of rows only this way.
        return _without(
            pa.record_batch(columns) if columns else part.records.select([]), part.skipped
        )


def _without(rows: Any, skipped: Sequence[int]) -> Any:
    return rows.filter(pc.invert(mask_of(skipped, len(rows)))) if skipped else rows
