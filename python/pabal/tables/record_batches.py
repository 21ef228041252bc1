"""The records of a scan as record batches, with the columns of `pabal.Consumer.poll_arrow`."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing
from itertools import islice
from operator import attrgetter
from typing import Any

from pabal._base.positions import ALL_TIMES
from pabal.records import Record
from pabal.rows.arrow_types import pa, pc
from pabal.tables.chunks import CHUNK_ROWS
from pabal.tables.decoding import RowDecoder
from pabal.tables.row import Row
from pabal.tables.scan import Scan

_BYTES = pa.large_binary()
_SCHEMA = pa.schema(
    {
        "partition": pa.int32(),
        "offset": pa.int64(),
        "timestamp": pa.timestamp("ms", "UTC"),
        "key": _BYTES,
        "value": _BYTES,
        "headers": pa.large_list(pa.struct({"key": pa.large_string(), "value": _BYTES})),
    }
)


def batches_of(
    scan: Scan, decoder: RowDecoder, kept: Callable[[], int]
) -> Generator[Any, None, None]:
    """Yield exactly the chosen records, those of each partition in order.

    ``kept`` tells how many of them have become rows so far: only these count towards the limit.
    """

    def room() -> int:
        return CHUNK_ROWS if scan.limit is None else min(CHUNK_ROWS, scan.limit - kept())

    if scan.needs_records:
        with closing(scan.records(decoder)) as records:
            while some := list(islice(records, room())):
                yield batch_of(sorted(some, key=attrgetter("partition")))
        return
    stops = None
    with closing(scan.batches()) as polled:
        for batch in map(pa.record_batch, polled):
            if stops is None:
                indexes = range(max(scan.ranges) + 1)
                stops = pa.array([scan.ranges.get(one, range(0)).stop for one in indexes])
            is_chosen = pc.less(batch["offset"], stops.take(batch["partition"]))
            if scan.times != ALL_TIMES:
                times = batch["timestamp"].view(pa.int64()).fill_null(-1)
                is_chosen = pc.and_(is_chosen, pc.greater_equal(times, scan.times.start))
                is_chosen = pc.and_(is_chosen, pc.less_equal(times, scan.times.stop - 1))
            if is_chosen.true_count:
                yield batch.filter(is_chosen) if is_chosen.false_count else batch


def batch_of(records: Sequence[Record | Row]) -> Any:
    """Return records, or rows whose keys and values are bytes, as a batch."""
    columns = {name: list(map(attrgetter(name), records)) for name in _SCHEMA.names}
    columns["timestamp"] = [None if one == -1 else one for one in columns["timestamp"]]
    return pa.record_batch(columns, schema=_SCHEMA)


def runs_of(partitions: Any) -> Iterator[tuple[int, slice]]:
    """Yield each run of equal numbers in a column of partitions."""
    runs = pc.run_end_encode(partitions)
    ends = runs.run_ends.to_pylist()
    return zip(runs.values.to_pylist(), map(slice, [0, *ends], ends), strict=True)
