"""A topic as an Arrow stream, which DuckDB reads in bounded memory.

A stream declares its columns before its first row, so a first pass has to learn them. DuckDB asks
for several streams in each query; only the records that are new since the last one are examined.
"""

from __future__ import annotations

from collections.abc import Iterator
from copy import copy
from typing import Any

from pabal.rows.arrow_types import pa
from pabal.rows.changes import Headers
from pabal.tables.frame_reading import FrameReader
from pabal.tables.scan import Scan


class TopicStreams:
    """The streams of one handle, and the columns that they have learned."""

    def __init__(self) -> None:
        self._reader: FrameReader | None = None
        self._source: object = None  # The topic's id, its registry, and where its logs start.
        self._learned: dict[int, int] = {}  # The offset after the examined records.
        self._planned: Any = None  # The schema of the last stream, if it was not read.

    def open(self, scan: Scan, topic_id: str, written: Headers) -> Any:
        """Return a ``pyarrow.RecordBatchReader`` for all records of a scan."""
        scan.locate()
        source = topic_id, scan.options, [one.start for one in scan.ranges.values()]
        if self._reader is None or source != self._source or not any(self._learned.values()):
            self._reader, self._source, self._learned = FrameReader(scan, written), source, {}
        reader, new = self._reader, copy(scan)
        new.ranges = {
            one: range(self._learned.get(one, at.start), at.stop) for one, at in scan.ranges.items()
        }
        reader.learn(new)
        self._learned = {one: at.stop for one, at in scan.ranges.items() if at}
        schema = reader.empty().schema
        planned, self._planned = self._planned or schema, schema

        def batches() -> Iterator[Any]:
            self._planned = None
            # DuckDB plans with one stream and reads the next, without comparing their types.
            if planned.types != schema.types[: len(planned)]:
                raise ValueError(
                    f"the types in {scan.topic} have just changed: run the query again"
                )
            yield from reader.stream(scan)

        return pa.RecordBatchReader.from_batches(schema, batches())
