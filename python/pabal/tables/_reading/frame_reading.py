"""Reads the records of a scan into a table with a column for each field.

A late record may add a column, or widen one, as 2.5 does after integers. The records are then read
again, so that every value is checked against its final type.
"""

from collections.abc import Callable, Collection, Generator, Iterator, Sequence
from contextlib import closing
from copy import deepcopy
from operator import itemgetter
from typing import Any, NamedTuple

from pabal._base.arguments import flag, items
from pabal._base.guesses import did_you_mean
from pabal._base.libraries import library
from pabal._base.notices import warn
from pabal._protocol.records import Record
from pabal._rows.arrow_types import arrow_type, chosen_types, pa, pc
from pabal._rows.changes import Headers
from pabal._rows.column_types import ANY, NULL, Columns, Type, structure_of
from pabal._rows.inference import PLAIN, USUAL_DIGITS
from pabal.tables._core_columns import nulls
from pabal.tables._reading import change_notices
from pabal.tables._reading.declarations import distinct_headers, frame_columns, pandas_notes
from pabal.tables._reading.decoding import RowDecoder
from pabal.tables._reading.held_rows import HeldRows
from pabal.tables._reading.json_columns import JsonColumns, mask_of
from pabal.tables._reading.part_columns import PartColumns
from pabal.tables._reading.polars_filter import restrict, within_limit
from pabal.tables._reading.polars_frames import to_polars, with_enums
from pabal.tables._reading.record_batches import batch_of, runs_of
from pabal.tables._reading.scan import Scan
from pabal.tables._row import METADATA, name_beside
from pabal.tables._search.decoding import Part
from pabal.tables._search.terms import VALUE, Term, member
from pabal.tables._writing.pandas_frames import to_pandas

_SAMPLE_RECORDS = 16
_PARTS = (*METADATA, "headers")


def _same(rows: Any) -> Any:
    return rows


class _Decoded(NamedTuple):
    """A batch of records, with the columns of their keys and values."""

    records: Any
    keys: dict[str, Any]
    fields: dict[str, Any]

    def without(self, rows: Collection[int]) -> _Decoded:
        if not rows:
            return self
        stays = pc.invert(mask_of(rows, len(self.records)))
        parts = ({name: part[name].filter(stays) for name in part} for part in self[1:])
        return _Decoded(self.records.filter(stays), *parts)


class FrameReader:
    """Learns the columns of a topic while it reads. The options are those of `FrameOptions`.

    ``written`` has the headers of the handle's last write, which say what an empty frame had.
    ``where`` is an expression of Polars. It sees the chosen columns and any others that it names,
    with all their rows, since it may compare one with the others.

    If it ``takes_text``, `learn` makes a field of several types text, and adds it to ``mixed``.
    """

    def __init__(
        self,
        scan: Scan | HeldRows,
        written: Headers = (),
        columns: Sequence[str] | None = None,
        schema: Any = None,
        metadata: bool = True,
        where: Any = None,
    ) -> None:
        self.topic = scan.topic
        self.takes_text = False
        self.mixed: set[str] = set()
        self._scan = scan
        self._written = written
        self._where = where
        self._has_metadata = flag(metadata, "metadata")
        columns = None if columns is None else items(columns, "columns")
        named = [*(columns or ()), *(() if where is None else where.meta.root_names())]
        scan.fields |= {name.removeprefix("value.") for name in named if name not in _PARTS}
        self._decoder = RowDecoder(scan.options, scan.topic, scan.fields)
        chosen = {} if schema is None else chosen_types(schema)
        self._fields = JsonColumns(chosen, None, skips=self._decoder.misfits.skips)
        self._keys = PartColumns("key", self._decoder, JsonColumns({}, None))
        self._values = PartColumns("value", self._decoder, self._fields)
        self._notes: dict[str, Any] = {}
        self._select(columns)

    def _select(self, columns: list[str] | None) -> None:
        self._wanted = columns
        names = list(METADATA * self._has_metadata if columns is None else columns)
        names += [] if self._where is None else self._where.meta.root_names()
        self._needs_keys = "key" in [name.lstrip("_") for name in names]
        if columns and isinstance(self._scan, Scan):
            self._scan.columns = {name.removeprefix("value.") for name in names}
        if columns is not None:
            self._fields.select({*names, *(name.removeprefix("value.") for name in names)})

    def copy_for(self, scan: Scan, columns: list[str] | None = None) -> FrameReader:
        """Return a reader that starts with the same types, for some or all of the columns."""
        reader = deepcopy(self, {id(self._scan): scan, id(self._decoder): scan.decoder()})
        if columns is not None:
            reader._select(columns)
        return reader

    def to_arrow(self) -> Any:
        """Return the rows of a scan in order of partition and offset, and held ones as they are."""
        runs, matches = self._filtered_runs()
        table = pa.Table.from_batches(runs)
        return table if matches is None else table.filter(matches.to_arrow())

    def spooled(self, store: Callable[[Any], int], load: Callable[[int], Any]) -> Iterator[Any]:
        """Hand all batches to ``store``, and then yield those of `to_arrow`, at least one."""
        runs, matches = self._filtered_runs(keep=store)
        for table in map(load, runs):
            if matches is None:
                yield table
            else:
                yield table.filter(matches[: len(table)].to_arrow())
                matches = matches[len(table) :]

    def to_polars(self, keep: Callable[[Any], Any] = _same) -> Any:
        """Return a frame of Polars, made of what ``keep`` returns for each piece of it."""
        polars = library("polars", "polars")
        self._values.most_digits = USUAL_DIGITS
        runs, matches = self._filtered_runs(self.polars_frame, keep)
        frame = polars.concat(runs, rechunk=False)
        return frame if matches is None else frame.filter(matches)

    def polars_frame(self, batch: Any) -> Any:
        """Return a batch of this reader as a frame of Polars."""
        frame, enums = to_polars(batch), []
        for name in frame.columns:
            kind = NULL if (field := self._field(name)) is None else self._values.types[field]
            if any(part.categories is not None for part in kind.nested()):
                enums.append(frame[name].cast(with_enums(frame[name].dtype, kind)))
        return frame.with_columns(enums) if enums else frame

    def to_pandas(self) -> Any:
        """Return the same as a frame of pandas. Only the bare fields get their index back."""
        library("pandas", "pandas")
        table = self.to_arrow()
        is_bare = not self._has_metadata and self._wanted is None
        return to_pandas(table, self._notes, has_index=is_bare)

    def narrow(self, scan: Scan) -> None:
        """Restrict this reader's scan to the records that match ``where``."""
        restrict(scan, self.matching_positions())

    def matching_positions(self) -> Any:
        """Return a frame with the partition and offset of each record that matches ``where``."""
        if not self._where.meta.has_multiple_outputs():
            self._select([])
        _, positions, matches = self._judged_runs(len, _same)
        return positions.filter(matches)

    def learn(self, scan: Scan | HeldRows, examples: Sequence[Record] = ()) -> None:
        """Make the columns fit the records of a scan, or only some examples, without keeping them.

        A field of several types is refused only by a query that reads it.
        """
        for _ in self._decode(scan, examples, is_learning=True):
            pass
        self._complete_types(scan)

    def stream(self) -> Generator[Any]:
        """Yield record batches, whose columns may change for records that `learn` has not seen."""
        with closing(self._decode(self._scan)) as batches:
            yield from (_compact(self._assembled(batch, self._shown())) for batch in batches)
        self._decoder.misfits.report()

    def empty(self) -> Any:
        """Return a record batch with the columns that are known, and no rows."""
        return self._assembled(_Decoded(batch_of([]), {}, {}), self._shown())

    @property
    def row_type(self) -> Type:
        """The fields that are known."""
        return structure_of(self._values.types)

    @property
    def first_skipped(self) -> str:
        """Why the first record was left out, if one was."""
        return self._decoder.misfits.first

    def term_of(self, name: str) -> Term | None:
        """Return a column as a part of a condition, if the core sees the values of the frame."""
        if (field := self._field(name)) is None:
            part = name.lstrip("_")
            return Term(part) if part in ("partition", "offset") else None
        is_plain = self._values.types[field] in PLAIN.values() and field not in self._fields.chosen
        is_decoded = self._decoder.has_deserializer("value")
        return member(VALUE, field) if is_plain and not is_decoded else None

    def _filtered_runs(
        self, convert: Callable[[Any], Any] = _same, keep: Callable[[Any], Any] = _same
    ) -> tuple[list[Any], Any]:
        """Return the rows in pieces, and which of them match; None if all do."""
        if self._where is None or isinstance(scan := self._scan, HeldRows):
            return [rows for rows, _ in self._runs(convert, keep)], None
        runs, positions, matches = self._judged_runs(keep, convert)
        return runs, matches if scan.limit is None else within_limit(scan, positions, matches)

    def _judged_runs(
        self, keep: Callable[[Any], Any], convert: Callable[[Any], Any]
    ) -> tuple[list[Any], Any, Any]:
        """Return the pieces of all rows, their partitions and offsets, and which of them match."""
        limit, self._scan.limit = self._scan.limit, None
        runs, evidence = zip(*self._runs(convert, keep), strict=True)
        self._scan.limit = limit
        frame = library("polars", "polars").concat(evidence, rechunk=False)
        positions = frame[:, :2]
        positions.columns = ["partition", "offset"]
        # An empty topic has no fields to look up.
        where = self._where if self._values.types or len(frame) else False
        visible = frame[:, 2:] if frame.width > 2 else positions
        return list(runs), positions, visible.with_columns(matches=where)["matches"]

    def _evidence(self, batch: _Decoded) -> Any:
        """Return the partition, the offset, and the columns that ``where`` may look at."""
        meta = self._where.meta
        names = self._shown() * meta.has_multiple_outputs() + meta.root_names()
        known = [name for name in names if self._has_column(name)]
        position = [name_beside(f"_{part}", [*known, *self._values.types]) for part in METADATA[:2]]
        return self.polars_frame(_compact(self._assembled(batch, position + known)))

    def _runs(self, convert: Callable[[Any], Any], keep: Callable[[Any], Any]) -> list[Any]:
        """Return pieces of rows with their evidence. Each is converted at once, to save memory."""

        def pieces(batch: _Decoded) -> Iterator[tuple[int, Any]]:
            rows = convert(_compact(self._assembled(batch, self._shown())))
            evidence = () if self._where is None else self._evidence(batch)
            is_whole = isinstance(self._scan, HeldRows) or not len(batch.records)
            for index, at in (
                [(0, slice(None))] if is_whole else runs_of(batch.records["partition"])
            ):
                yield index, (keep(rows[at]), evidence[at])

        runs: list[tuple[int, Any]] = []
        knowledge: object = None
        while knowledge != self._knowledge():
            runs, knowledge = [], None
            for batch in self._decode(self._scan):
                knowledge = knowledge or self._knowledge()
                if knowledge == self._knowledge():
                    runs += pieces(batch)
            self._complete_types(self._scan)
            knowledge = knowledge or self._knowledge()
        self._decoder.misfits.report()
        runs.sort(key=itemgetter(0))
        return [piece for _, piece in runs or pieces(_Decoded(batch_of([]), {}, {}))]

    def _knowledge(self) -> object:
        return self._keys.knowledge, self._values.knowledge

    def _decode(
        self, scan: Scan | HeldRows, examples: Sequence[Record] = (), *, is_learning: bool = False
    ) -> Generator[_Decoded]:
        """Yield the records that fit, batch by batch."""
        self._decoder.misfits.clear()
        kept = 0
        if examples:
            batches = (batch for batch in [batch_of(examples)])
        elif isinstance(scan, HeldRows):
            batches = scan.batches()
        else:
            batches = scan.batches(self._decoder, lambda: kept)
        with closing(batches):
            for batch in map(pa.record_batch, batches):
                headers = distinct_headers(batch)
                self._notes = pandas_notes(headers) or self._notes
                keys, of_keys = self._keys.read(batch, headers) if self._needs_keys else ({}, {})
                fields, of_values = self._values.read(batch, headers)
                while is_learning and self.takes_text and self._take_as_text(of_values.values()):
                    fields, of_values = self._values.read(batch, headers)
                if is_learning:
                    blamed = self._fields.blamed
                    of_values = {row: why for row, why in of_values.items() if not blamed(why)}
                if scan is self._scan and not (examples or scan.options.get("latest")):
                    change_notices.log_unchanged(self.topic, headers, self._shown())
                reasons = of_values | of_keys
                for row in sorted(reasons):
                    part: Part = "key" if row in of_keys else "value"
                    self._decoder.misfits.add(
                        self.topic, *_position(batch, row), part, reasons[row]
                    )
                kept += len(batch) - len(reasons)
                yield _Decoded(batch, keys, fields).without(reasons)
        self._fields.follow_majority()

    def _take_as_text(self, reasons: Collection[str]) -> bool:
        """Make the fields text that these reasons blame; return whether there are any."""
        names = set(filter(None, map(self._fields.blamed, reasons)))
        self._fields.types = self._fields.types | dict.fromkeys(names, ANY)
        self.mixed |= names
        return bool(names)

    def _complete_types(self, scan: Scan | HeldRows) -> None:
        """Add the columns that no chosen record has, so that queries work on an empty range."""
        if not self._values.types and isinstance(scan, Scan):
            sample = batch_of(scan.newest(_SAMPLE_RECORDS))
            self._values.read(sample, distinct_headers(sample))
        if not self._values.types:
            self._fields.declare(frame_columns(self._written))
            self._notes = pandas_notes(self._written)
        known = list(self._values.types)
        if isinstance(scan, Scan) and "unwrap" not in scan.options:
            change_notices.log_envelopes(self.topic, known)
        chosen = self._chosen_fields() if known else self._fields.chosen
        for name in chosen:
            if known and name not in known:
                way = "; key_deserializer= chooses the type of keys" * (name == "key")
                warn(f"schema has {name!r}, which no record has{way or did_you_mean(name, known)}")
        self._fields.declare(chosen)
        names = [*self._own_names(), *self._values.types]
        missing = [name for name in self._wanted or () if not self._has_column(name)]
        if known and missing:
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
        return {name_beside(name, self._values.types): name for name in _PARTS}

    def _shown(self) -> list[str]:
        own = list(self._own_names())[: len(METADATA) * self._has_metadata]
        return [*own, *self._values.types] if self._wanted is None else self._wanted

    def _field(self, column: str) -> str | None:
        """Return the field that a column stands for, also if it is spelled like ``value.key``."""
        names = column, column.removeprefix("value.")
        return next((name for name in names if name in self._values.types), None)

    def _has_column(self, name: str) -> bool:
        return self._field(name) is not None or name.lstrip("_") in _PARTS

    def _assembled(self, batch: _Decoded, names: list[str]) -> Any:
        records = batch.records

        def column(name: str) -> Any:
            read, types, part = batch.fields, self._values.types, name.lstrip("_")
            if (field := self._field(name)) is not None:
                name = field
            elif part == "key":
                name, read, types = part, batch.keys, self._keys.types
            elif part in _PARTS:
                return records[part]
            return read[name] if name in read else nulls(len(records), types.get(name, NULL))

        columns = {name: column(name) for name in names}
        # A batch without columns keeps its number of rows only this way.
        return pa.record_batch(columns) if names else records.select([])


def _position(batch: Any, row: int) -> tuple[int, int]:
    return batch["partition"][row].as_py(), batch["offset"][row].as_py()


def _compact(rows: Any) -> Any:
    """Return a copy, because each column from the core keeps all memory of its batch alive."""
    columns = [pa.concat_arrays([column]) for column in rows.columns]
    return pa.record_batch(columns, schema=rows.schema) if columns else rows
