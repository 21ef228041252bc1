"""Records as record batches, with the columns of `pabal.Consumer.poll_arrow`."""

from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import Any

from pabal._protocol.records import Record
from pabal._rows.arrow_types import pa, pc
from pabal.tables._row import Row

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


def batch_of(records: Sequence[Record | Row]) -> Any:
    """Return records, or rows whose keys and values are bytes, as a batch."""
    columns = {name: list(map(attrgetter(name), records)) for name in _SCHEMA.names}
    columns["timestamp"] = [None if one == -1 else one for one in columns["timestamp"]]
    return pa.record_batch(columns, schema=_SCHEMA)


def runs_of(partitions: Any) -> Iterator[tuple[int, slice]]:
    """Yield each run of equal numbers in a column of partitions."""
    runs = pc.run_end_encode(partitions)
    ends = runs.run_ends.to_pylist()
    return zip(runs.values.to_pylist(), map(slice, [0, *ends], ends, strict=False), strict=True)
