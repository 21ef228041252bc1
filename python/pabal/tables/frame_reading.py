"""Reads the records of a scan into a table with a column for each field.

A late record may add a column, or widen one, as 2.5 does after integers. The records are then read
again, so that every value is checked against its final type.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing
from operator import itemgetter
from typing import Any

from pabal._base.arguments import flag, items
from pabal._base.guesses import did_you_mean
from pabal._base.libraries import library
from pabal._base.notices import warn
from pabal.rows.arrow_types import arrow_type, chosen_types, pa, pc
from pabal.rows.changes import Headers
from pabal.rows.column_types import NULL, Columns
from pabal.search.decoding import Part
from pabal.tables.core_columns import nulls
from pabal.tables.declarations import distinct_headers, frame_columns, pandas_notes
from pabal.tables.decoding import RowDecoder
from pabal.tables.held_rows import HeldRows
from pabal.tables.json_columns import JsonColumns, mask_of
from pabal.tables.pandas_frames import to_pandas
from pabal.tables.part_columns import PartColumns
from pabal.tables.polars_frames import to_polars
from pabal.tables.record_batches import batch_of, batches_of, runs_of
from pabal.tables.row import METADATA, name_beside
from pabal.tables.scan import Scan

_SAMPLE_RECORDS = 16


def _same(rows: Any) -> Any:
    return rows


class FrameReader:
    """Learns the columns of a topic while it reads. The options are those of `FrameOptions`.

    ``written`` has the headers of the handle's last write, which say what an empty frame had.
    """

    def __init__(
        self,
        scan: Scan | HeldRows,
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
        names = METADATA * metadata if self._wanted is None else self._wanted
        self._needs_keys = "key" in [name.lstrip("_") for name in names]

    def to_arrow(self) -> Any:
        """Return the rows of a scan in order of partition and offset, and held ones as they are."""
        return pa.Table.from_batches(self._runs())

    def stored(self, store: Callable[[Any], int]) -> list[int]:
        """Hand each batch to ``store``, and return its results for the batches of `to_arrow`."""
        return self._runs(keep=store)

    def to_polars(self, keep: Callable[[Any], Any] = _same) -> Any:
        """Return a frame of Polars, made of what ``keep`` returns for each piece of it."""
        polars = library("polars", "polars")
        frame = polars.concat(self._runs(to_polars, keep), rechunk=False)
        for name, kind in self._values.types.items():
            if kind.kind == "text" and kind.categories is not None and name in frame:
                frame = frame.with_columns(frame[name].cast(polars.Enum(kind.categories)))
        return frame

    def to_pandas(self) -> Any:
        """Return the same as a frame of pandas. Only the bare fields get their index back."""
        library("pandas", "pandas")
        table = self.to_arrow()
        is_bare = not self._has_metadata and self._wanted is None
        return to_pandas(table, self._notes, has_index=is_bare)

    def learn(self, scan: Scan) -> None:
        """Make the columns fit these records, without keeping them."""
        for _ in self._decode(scan):
            pass
        self._complete_types(scan)

    def stream(self, scan: Scan) -> Iterator[Any]:
        """Yield record batches for records that `learn` has seen."""
        with closing(self._decode(scan)) as batches:
            yield from (rows for _, rows in batches)

    def empty(self) -> Any:
        """Return a record batch with the columns that are known, and no rows."""
        return self._assembled(batch_of([]), {}, {})

    def _runs(
        self, convert: Callable[[Any], Any] = _same, keep: Callable[[Any], Any] = _same
    ) -> list[Any]:
        """Return the rows in pieces. Each is converted at once, so that none is kept twice."""
        runs: list[tuple[int, Any]] = []
        knowledge: object = None
        while knowledge != self._knowledge():
            runs, knowledge = [], None
            for partitions, rows in self._decode(self._scan):
                knowledge = knowledge or self._knowledge()
                if knowledge == self._knowledge():
                    converted = convert(_compact(rows))
                    if isinstance(self._scan, HeldRows):
                        runs.append((0, keep(converted)))
                    else:
                        runs += [(one, keep(converted[at])) for one, at in runs_of(partitions)]
            self._complete_types(self._scan)
            knowledge = knowledge or self._knowledge()
        self._decoder.misfits.report()
        runs.sort(key=itemgetter(0))
        return [rows for _, rows in runs] or [keep(convert(self.empty()))]

    def _knowledge(self) -> object:
        return self._keys.knowledge, self._values.knowledge

    def _decode(self, scan: Scan | HeldRows) -> Generator[tuple[Any, Any], None, None]:
        """Yield the partitions and the rows of the records that fit, batch by batch."""
        self._decoder.misfits.clear()
        kept = 0
        if isinstance(scan, HeldRows):
            batches = scan.batches()
        else:
            batches = batches_of(scan, self._decoder, lambda: kept)
        with closing(batches):
            for batch in batches:
                headers, partitions = distinct_headers(batch), batch["partition"]
                self._notes = pandas_notes(headers) or self._notes
                keys, of_keys = self._keys.read(batch, headers) if self._needs_keys else ({}, {})
                fields, of_values = self._values.read(batch, headers)
                reasons = of_values | of_keys
                for row in sorted(reasons):
                    partition, offset = partitions[row].as_py(), batch["offset"][row].as_py()
                    part: Part = "key" if row in of_keys else "value"
                    self._decoder.misfits.add(scan.topic, partition, offset, part, reasons[row])
                rows = self._assembled(batch, keys, fields)
                if reasons:
                    fits = pc.invert(mask_of(reasons, len(rows)))
                    partitions, rows = partitions.filter(fits), rows.filter(fits)
                kept += len(partitions)
                yield partitions, rows

    def _complete_types(self, scan: Scan | HeldRows) -> None:
        """Add the columns that no chosen record has, so that queries work on an empty range."""
        if not self._values.types and isinstance(scan, Scan):
            sample = batch_of(scan.newest(_SAMPLE_RECORDS))
            self._values.read(sample, distinct_headers(sample))
        if not self._values.types:
            self._fields.declare(frame_columns(self._written))
            self._notes = pandas_notes(self._written)
        known = list(self._values.types)
        chosen = self._chosen_fields() if known else self._fields.chosen
        for name in chosen:
            if known and name not in known:
                way = "; key_deserializer= chooses the type of keys" * (name == "key")
                warn(f"schema has {name!r}, which no record has{way or did_you_mean(name, known)}")
        self._fields.declare(chosen)
        names = [*self._own_names(), *self._values.types]
        if known and (missing := [name for name in self._wanted or () if name not in names]):
            raise ValueError(f"{scan.topic} has no column {missing[0]!r}, only {', '.join(names)}")

    def _chosen_fields(self) -> Columns:
        """Return the caller's types. The schema of a whole frame also has the record's columns."""
        chosen = self._fields.chosen
        usual = {one.name: one.type for one in batch_of([]).schema}
        usual["key"] = arrow_type(self._keys.types.get("key", NULL))
        own = {name: usual[one] for name, one in self._own_names().items() if one in METADATA}
        is_whole = all(name in chosen and arrow_type(chosen[name]) == own[name] for name in own)
        return {name: kind for name, kind in chosen.items() if not (is_whole and name in own)}

    def _own_names(self) -> dict[str, str]:
        """Return the columns of a record, by their names in the frame."""
        return {name_beside(name, self._values.types): name for name in (*METADATA, "headers")}

    def _assembled(self, batch: Any, keys: dict[str, Any], fields: dict[str, Any]) -> Any:
        own = self._own_names()

        def column(name: str) -> Any:
            read, types = fields, self._values.types
            if own.get(name) == "key":
                name, read, types = "key", keys, self._keys.types
            elif name in own:
                return batch[own[name]]
            return read[name] if name in read else nulls(len(batch), types.get(name, NULL))

        shown = [name for name in own if self._has_metadata and own[name] in METADATA]
        names = [*shown, *self._values.types] if self._wanted is None else self._wanted
        # A batch without columns keeps its number of rows only this way.
        return (
            pa.record_batch({name: column(name) for name in names}) if names else batch.select([])
        )


def _compact(rows: Any) -> Any:
    """Return a copy, because each column from the core keeps all memory of its batch alive."""
    columns = [pa.concat_arrays([column]) for column in rows.columns]
    return pa.record_batch(columns, schema=rows.schema) if columns else rows
