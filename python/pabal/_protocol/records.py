"""Records as consumers return them: one by one, or in batches for Arrow."""

from __future__ import annotations

import copyreg
from collections.abc import Callable, Iterable, Mapping
from typing import Any
lazy import base64
lazy import datetime

from pabal._base.arguments import INT32, INT64, text, whole
from pabal._base.display import html_table, readable
from pabal._base.plurals import counted
from pabal._core import ArrowBatch, Record, bytes_of
from pabal._protocol.partitions import OffsetAndMetadata, TopicPartition

__all__ = ["ArrowBatch", "OffsetAndMetadata", "Record", "TopicPartition"]

_ROWS_SHOWN = 10
_TEXT_SHOWN = 60


def _checked_fields(
    topic: str,
    value: object = None,
    *,
    key: object = None,
    partition: int = 0,
    offset: int = 0,
    timestamp: int = 0,
    headers: Mapping[str, Any] | Iterable[tuple[str, Any]] | None = None,
    timestamp_type: str = "create",
    leader_epoch: int = -1,
) -> tuple[object, ...]:
    if timestamp_type not in ("create", "append"):
        raise ValueError(f"timestamp_type must be 'create' or 'append', not {timestamp_type!r}")
    pairs = headers.items() if isinstance(headers, Mapping) else headers or ()
    return (
        text(topic, "topic"),
        value,
        key,
        whole(partition, "partition", 0, INT32),
        whole(offset, "offset"),
        whole(timestamp, "timestamp", 0 if timestamp_type == "append" else -INT64 - 1),
        tuple((text(name, "a header's name"), bytes_of(data, "header")) for name, data in pairs),
        timestamp_type == "append",
        whole(leader_epoch, "leader_epoch", -1, INT32),
    )


_checked_fields.__qualname__ = "Record"  # For Python's errors about the arguments.


def record_fields(
    arguments: tuple[Any, ...], keywords: dict[str, Any] | None
) -> tuple[object, ...]:
    """Check the arguments of ``Record(...)``. The core calls this."""
    return _checked_fields(*arguments, **keywords or {})


def reduced_record(record: Record) -> tuple[object, ...]:
    """Return how `pickle` and `copy` build the record again. The core calls this."""
    keywords = {name: getattr(record, name) for name in _checked_fields.__kwdefaults__ or ()}
    build = copyreg.__newobj_ex__  # type: ignore[attr-defined]
    return build, (Record, (record.topic, record.value), keywords)


def record_text(record: Record, show: Callable[[object], str] = repr) -> str:
    """Return the `repr` of a record. The core calls this."""
    return (
        f"<pabal.Record {record.topic}-{record.partition} offset={record.offset} "
        f"key={show(record.key)} value={show(record.value)}>"
    )


def _repr_pretty_(record: Record, printer: Any, _is_cycle: bool) -> None:
    printer.text(record_text(record, readable))


Record._repr_pretty_ = _repr_pretty_  # type: ignore[attr-defined]


def batch_table(batch: ArrowBatch) -> str:
    """Return the first records of a batch as an HTML table, for notebooks.

    Examples
    --------
    >>> producer.send("orders", b"<tea>", key=b"ann").result().offset
    0
    >>> with cluster.consumer("orders", auto_offset_reset="earliest") as consumer:
    ...     batch = consumer.poll_arrow(timeout=10)
    >>> batch
    <pabal.ArrowBatch of 1 record>
    >>> "<td>&lt;tea&gt;</td>" in batch_table(batch)
    True
    """
    def cell(data: bytes | None) -> str:
        if data is None:
            return "–"
        text = data[: 4 * _TEXT_SHOWN + 1].decode(errors="replace")
        return f"{text[:_TEXT_SHOWN]}…" if len(text) > _TEXT_SHOWN else text

    table = html_table(
        counted(len(batch), "record", commas=True),
        ("topic", "partition", "offset", "timestamp", "key", "value"),
        [
            (topic, partition, offset, time_text(timestamp), cell(key), cell(value))
            for topic, partition, offset, timestamp, key, value in batch.head(_ROWS_SHOWN)
        ],
    )
    more = len(batch) - _ROWS_SHOWN
    return f"{table}<p>and {more:,} more</p>" if more > 0 else table


def time_text(timestamp: int) -> str:
    """Return a record's timestamp for a table, in UTC."""
    if timestamp == -1:
        return ""  # Records of magic 0 have no timestamp.
    try:
        at = datetime.datetime.fromtimestamp(timestamp / 1000, datetime.UTC)
    except (ValueError, OverflowError, OSError):
        return str(timestamp)
    return at.isoformat(sep=" ", timespec="milliseconds").replace("+00:00", "Z")


def json_of_record(record: Record) -> dict[str, Any]:
    """A record as a JSON object, which ``pabal produce --format json`` reads back."""
    return {
        "topic": record.topic,
        "partition": record.partition,
        "offset": record.offset,
        "timestamp": record.timestamp,
        "key": json_of_bytes(record.key),
        "value": json_of_bytes(record.value),
        "headers": [[name, json_of_bytes(value)] for name, value in record.headers],
    }


def json_of_bytes(data: bytes | None) -> object:
    """UTF-8 as text, other bytes as ``{"base64": …}``.

    Examples
    --------
    >>> json_of_bytes(b"tea"), json_of_bytes(b"\\xff")
    ('tea', {'base64': '/w=='})
    """
    if data is None:
        return None
    try:
        return data.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(data).decode()}
