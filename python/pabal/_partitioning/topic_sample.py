"""The newest records of a topic as a `Dataset`, within a bound on memory."""

from contextlib import closing
from typing import Any

from pabal._base.display import percent
from pabal._client.serializing.serializers import SerializationError
from pabal._keys.placement import explain
from pabal._partitioning.dataset import Dataset, Live, mixed_fields, np
from pabal._partitioning.sampling import newest_share, offset_count
from pabal._rows.arrow_types import pa, pc
from pabal.tables._reading.frame_reading import FrameReader
from pabal.tables._reading.scan import Scan
from pabal.tables._row import METADATA, name_beside

_MOST_RECORDS = 500_000
_MOST_BYTES = 64 << 20
_MOST_CELLS = 8_000_000  # Records with different fields make a table that is larger than they are.
_AS_FRAME = [("partition", "ascending"), ("offset", "ascending")]
_PLACEMENT_RECORDS = 2000


def sample_of(whole: Scan, partitions: int) -> Dataset:
    """Return the fields of the records, with their timestamps and the bytes of their keys."""
    whole.locate()
    scan, records = _affordable(whole, _MOST_RECORDS)
    if not records:
        return Dataset(pa.table({}))
    notes, unusable, unread = [], {}, ""
    try:
        reader = FrameReader(scan, metadata=False)
        reader.takes_text = True
        reader.learn(scan)
        unusable = mixed_fields(reader)
        if len(records) * (width := len(reader.row_type.columns)) > _MOST_CELLS:
            scan, records = _affordable(whole, _MOST_CELLS // width)
        records, fields = _with_fields(records, reader, scan)
    except SerializationError as error:
        fields, unread = pa.table({}), str(error)
        notes.append(f"Only the present key was tried, because {error}.")
    if scan.ranges != whole.ranges:
        notes.append(
            f"The topic was sampled: all figures are for the newest {len(records):,} of about "
            f"{offset_count(whole.ranges):,} records. For an earlier peak, pass since= and until=."
        )
    probe = records[:: len(records) // _PLACEMENT_RECORDS + 1].to_pylist()
    placement = explain(
        sorted({(row["key"], row["partition"]) for row in probe if row["key"]}), partitions
    )
    if records["key"].null_count < len(records):
        notes.append(placement.cause(partitions))
    key, time = (name_beside(name, fields.column_names) for name in ("key", "timestamp"))
    columns = {key: records["key"], time: records["timestamp"]}
    columns |= zip(fields.column_names, fields.columns, strict=True)
    sizes = records["size"].to_numpy().astype(np.uint32)
    misplacement, rules = "", placement.rules
    hashes = {rule.partitioner for rule in rules if rule.partition_count > 1}
    if partitions > 1 and len(hashes) != 1 and any(row["key"] for row in probe):
        busiest = np.bincount(records["partition"].to_numpy()).max() / len(records)
        misplacement = (
            "no single partitioner has placed the present keys, and the busiest of "
            f"{partitions:,} partitions really has {percent(busiest)} of the records"
        )
    live = Live(
        scan.topic,
        partitions,
        placement.likeliest,
        key,
        time,
        sizes,
        records["partition"].to_numpy(),
        scan.ranges != whole.ranges,
        misplacement,
    )
    return Dataset(pa.table(columns), notes, unusable, live, unread=unread)


def _with_fields(records: Any, reader: FrameReader, scan: Scan) -> tuple[Any, Any]:
    """Return the records and their fields, without those that this pass skips or finds deleted."""
    names = list(reader.row_type.columns)
    position = [name_beside(part, names) for part in METADATA[:2]]
    table = reader.copy_for(scan, position + names).to_arrow()
    if len(table) < len(records):
        kept = table.select(position).rename_columns(METADATA[:2])
        records = records.join(kept, list(METADATA[:2]), join_type="left semi").sort_by(_AS_FRAME)
    return records, table.select(names)


def _affordable(whole: Scan, count: int) -> tuple[Scan, Any]:
    """Return a scan of the newest records that fit, and a table of them without their values."""
    scan = whole.within(newest_share(whole.ranges, count))
    batches, size_bytes = [], 0
    stored = scan.within(scan.ranges)  # Producers hash and send the envelopes.
    stored.options = stored.options | {"unwrap": False}
    with closing(stored.lists()) as lists:
        for records in filter(None, lists):
            size_bytes += records.size_bytes
            batches.append(_outline(pa.record_batch(records.to_arrow())))
            if size_bytes > _MOST_BYTES and count > 1:
                break
        else:
            return scan, batches and pa.Table.from_batches(batches).sort_by(_AS_FRAME)
    count = min(count, sum(map(len, batches))) * 9 // 10
    batches.clear()
    return _affordable(whole, count)


def _outline(batch: Any) -> Any:
    columns = {name: pa.concat_arrays([batch[name]]) for name in METADATA}  # Frees the values.
    return pa.record_batch(columns | {"size": pc.binary_length(batch["value"]).fill_null(0)})
