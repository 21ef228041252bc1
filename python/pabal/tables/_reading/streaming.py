"""A topic as an Arrow stream for DuckDB, or as a lazy frame of Polars.

Both state their columns before their first row. A first pass learns them from the records that are
new since the last query. If these declare their columns, it parses only a few `examples`.
"""

from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from threading import Lock
from typing import Any

from pabal._base.libraries import library
from pabal._base.notices import warn
from pabal._rows.arrow_types import pa
from pabal.tables._reading.examples import examples_of, is_fixed
from pabal.tables._reading.frame_reading import FrameReader
from pabal.tables._reading.polars_filter import precondition
from pabal.tables._reading.scan import Scan

_FEW_RECORDS = 50_000  # Reading so many costs little more than finding examples.
_MIXED = " (text: some have another type)"
_THOROUGH = "a new scan_polars(sample=False)"


class TopicStreams:
    """The streams of one handle, and the columns that they have learned."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._reader: FrameReader | None = None  # Each stream reads with a copy of it.
        self._source: object = None  # The topic's id, the options, and where the ranges start.
        self._learned: dict[int, int] = {}  # The offset after the examined records.
        self._trusts_samples = True
        self._planned: Any = None  # The schema of the last stream, if it was not read.

    def plan(self, reader: FrameReader, scan: Scan, source: object, sample: bool) -> FrameReader:
        """Return a reader like this one that knows the columns of its scan."""
        scan.locate()
        source = source, sample, scan.options, [span.start for span in scan.ranges.values()]
        with self._lock:
            if self._reader is None or source != self._source or not any(self._learned.values()):
                self._reader, self._source, self._learned = reader, source, {}
            reader = self._reader
            new = {
                partition: range(self._learned.get(partition, span.start), span.stop)
                for partition, span in scan.ranges.items()
            }
            if any(new.values()) or not self._learned:
                may_sample = self._trusts_samples and sum(map(len, new.values())) > _FEW_RECORDS
                part = scan.within(new)
                part.judges_names = False  # The query does, by all records.
                examples = examples_of(part) if sample and may_sample else None
                if examples:
                    reader.learn(scan, examples)
                if not (examples and is_fixed(reader.row_type)):
                    reader.learn(part)
            self._learned = {index: span.stop for index, span in scan.ranges.items() if span}
            return reader.copy_for(scan)

    def arrow_stream(self, reader: FrameReader) -> Any:
        """Return a ``pyarrow.RecordBatchReader`` for the result of `plan`.

        DuckDB does not tell which columns it uses, so a field of several types cannot be refused.
        It gets another name instead: only a query that would compare it as text fails.
        """
        empty = reader.empty()
        names = [name + _MIXED * (name in reader.mixed) for name in empty.schema.names]
        schema = empty.rename_columns(names).schema
        planned, self._planned = self._planned or schema, schema

        def batches() -> Iterator[Any]:
            self._planned = None
            # DuckDB plans with one stream and reads the next, without comparing their types.
            if planned.types != schema.types[: len(planned)]:
                raise ValueError(
                    f"the types in {reader.topic} have just changed: run the query again"
                )
            way_out = f"run the query again, or query {_THOROUGH}"
            with closing(self._batches(reader, way_out)) as unnamed:
                yield from (batch.rename_columns(names) for batch in unnamed)

        return pa.RecordBatchReader.from_batches(schema, batches())

    def lazy_frame(self, planned: FrameReader, new_scan: Callable[[], Scan]) -> Any:
        """Return a ``polars.LazyFrame`` for the result of `plan`."""

        def frames(columns: list[str] | None, predicate: Any, limit: int | None, _: object) -> Any:
            scan = new_scan()
            scan.is_sequential, scan.limit = True, limit
            reader = planned.copy_for(scan, columns)
            # The limit comes before the predicate, and the scan may have a filter of its own.
            if predicate is not None and limit is None and scan.where is None:
                scan.where = precondition(predicate, reader.term_of)
            with closing(self._batches(reader, f"use {_THOROUGH}")) as batches:
                for frame in map(reader.polars_frame, batches):
                    yield frame if predicate is None else frame.filter(predicate)

        schema = planned.polars_frame(planned.empty()).schema
        return library("polars.io.plugins", "polars").register_io_source(frames, schema=schema)

    def _batches(self, reader: FrameReader, way_out: str) -> Generator[Any]:
        schema, known = reader.empty().schema, reader.row_type.columns
        try:
            with closing(reader.stream()) as batches:
                for batch in batches:
                    for column in batch.schema if batch.schema != schema else ():
                        is_empty = column.type == pa.null() and column.name not in schema.names
                        if not is_empty and column not in schema:
                            raise ValueError(
                                f"a record in {reader.topic} adds or changes the column "
                                f"{column.name!r}, which the query did not expect: {way_out}"
                            )
                    # A query such as drop("key") selects only the columns that it knows.
                    fields = reader.row_type.columns
                    for name in fields.keys() - known.keys() - set(batch.schema.names):
                        self._trusts_samples, self._source = False, None
                        warn(f"{reader.topic} has a field {name!r} that the query lacks: {way_out}")
                    known = fields
                    yield batch.select(schema.names)
        except ValueError:
            self._trusts_samples, self._source = False, None
            raise
